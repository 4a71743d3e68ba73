//! Gives the query of a cursor the keys of its rows, and finds a row by them for WHERE CURRENT OF (`crate::cursor`).

use super::Binder;
use super::ctid::identity_column_ids;
use super::query::{Target, filter};
use super::views::WriteTarget;
use crate::cursor::{Identity, TableKey};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{OperatorName, Query, Select, SetExpr, Statement, StatementKind, TableExpr};
use crate::parse::cursor::CurrentOf;
use crate::partitions::{CTID_ID, TABLEOID_ID, spans_children, widened};
use crate::plan::{ApplyKind, Column, PlanKind, Rel, RelKind};
use crate::scalar::Scalar;
use crate::view::TableRef;
use catalog::TableDescriptor;
use std::collections::HashSet;

/// The columns that tell the rows of a table apart.
fn key_column_ids(table: &TableDescriptor) -> Vec<u32> {
    if spans_children(table) {
        return vec![TABLEOID_ID, CTID_ID];
    }
    if table.is_partitioned() && table.has_hidden_primary() {
        return table.row_id().into_iter().chain([TABLEOID_ID]).collect();
    }
    let primary = &table.primary;
    let mut ids: Vec<u32> = primary.key_columns().map(|key| key.column_id).collect();
    if !primary.partitions.is_empty() && !ids.contains(&primary.region_column_id) {
        ids.push(primary.region_column_id);
    }
    ids.extend(table.is_partitioned().then_some(TABLEOID_ID));
    ids
}

fn table_key(table: &TableRef, position: usize, column_ids: Vec<u32>) -> TableKey {
    let place = |id: u32| column_ids.iter().position(|own| *own == id);
    let of_key = || identity_column_ids(&table.descriptor).into_iter().map(place).collect::<Option<_>>();
    let identity = place(CTID_ID).map(Identity::Carried).or_else(|| of_key().map(Identity::Key));
    let tableoid = place(TABLEOID_ID);
    TableKey {
        table_id: table.id,
        position,
        column_ids,
        tableoid,
        identity: identity.unwrap_or(Identity::Unknown),
    }
}

/// The locked tables whose keys reach the top of a query.
#[derive(Default)]
struct Locked {
    /// Each with the ids of its key's columns, and these columns.
    tables: Vec<(TableRef, Vec<u32>, Vec<Column>)>,
    /// See `CursorKeys::limit_rows`. It is 0 if the count is unknown.
    limit_rows: Option<u64>,
}

/// The place of the lock relative to an operator.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LockPlace {
    Above,
    Below,
}

/// `Locked::limit_rows` of an operator, given that of its inputs.
fn limit_rows(rel: &Rel, below: Option<u64>) -> Option<u64> {
    match &rel.kind {
        RelKind::Limit { limit: Some(limit), .. } if below.is_none() => {
            let mut limit = limit.clone();
            crate::rules::fold(&mut limit);
            limit.as_const().map_or(Some(0), |rows| rows.as_i64().map(i64::unsigned_abs))
        }
        RelKind::Limit { .. } | RelKind::Filter { .. } | RelKind::Join(_) => below.and(Some(0)),
        _ => below,
    }
}

impl Binder<'_> {
    /// Binds the query of DECLARE.
    pub(super) fn cursor_query(&mut self, statement: &Statement) -> Result<PlanKind> {
        let StatementKind::Query(query) = &statement.kind else {
            return Err(PlanError::internal("a cursor without a query"));
        };
        self.declared = super::steps::Declared::of(&statement.kind);
        if let Some(with) = &query.with {
            self.with(with)?;
        }

        self.is_cursor = true;
        self.is_cursor_next = matches!(query.body, SetExpr::Select(_));
        let rel = self.query(&Query { with: None, ..(**query).clone() })?;
        Ok(PlanKind::Query(Box::new(self.add_locked_keys(rel, query))))
    }

    /// The ids of the columns by which a cursor knows the rows of a table. Empty if its partitions have keys of their own.
    fn cursor_key_ids(&mut self, table: &TableRef) -> Vec<u32> {
        let has_own_keys = table.descriptor.has_hidden_primary()
            && table.descriptor.is_partitioned()
            && self.require_same_key_below(table).is_err();
        if has_own_keys { Vec::new() } else { key_column_ids(&table.descriptor) }
    }

    /// Adds the key to the select list of a query that reads one table without a lock. Reading it takes no privilege.
    pub(super) fn add_cursor_keys(&mut self, select: &Select, query: &Query, targets: &mut Vec<Target>) {
        if !query.locks.is_empty() || !matches!(select.from[..], [TableExpr::Table { .. }]) {
            return;
        }
        let Some(table) = self.scopes.last().and_then(|scope| scope.tables.first()).cloned() else { return };
        let Some(stored) = self.stored_table(&table).filter(|stored| stored.descriptor.view.is_none()) else {
            return;
        };

        let named = if super::ctid::carried_ctid(&table).is_some() { widened(&stored) } else { stored };
        let column_ids = self.cursor_key_ids(&named);
        let value = |id: &u32| {
            let column = table.columns.iter().find(|c| c.column.source == Some((table.oid, *id)))?;
            Some(Target { expr: column.scalar(), name: "key".to_owned(), at: 0, group: None })
        };
        let Some(key) = column_ids.iter().map(value).collect::<Option<Vec<_>>>() else { return };

        self.cursor_keys.tables.push(table_key(&named, targets.len(), column_ids));
        targets.extend(key);
    }

    /// Adds the keys of the tables that a query locks, also through its views and subqueries.
    fn add_locked_keys(&mut self, mut rel: Rel, query: &Query) -> Rel {
        let (shown, mut locked) = (rel.columns.clone(), Locked::default());
        let place = if query.locks.is_empty() { LockPlace::Below } else { LockPlace::Above };
        self.pass_keys_up(&mut rel, place, &mut locked);
        self.cursor_keys.is_locking = place == LockPlace::Above || !locked.tables.is_empty();
        if locked.tables.is_empty() {
            return rel;
        }

        self.cursor_keys.limit_rows = locked.limit_rows;
        let mut keys = Vec::new();
        for (table, column_ids, columns) in locked.tables {
            self.cursor_keys.tables.push(table_key(&table, shown.len() + keys.len(), column_ids));
            for Column { id, ty, .. } in columns {
                keys.push((
                    Column { id: self.fresh(), name: "key".into(), ty, source: None },
                    Scalar::column(id, ty),
                ));
            }
        }
        rel.project(shown, keys)
    }

    /// Makes a tree yield the keys of the rows that it locks as they are fetched. A sort has locked all rows below it beforehand.
    fn pass_keys_up(&mut self, rel: &mut Rel, place: LockPlace, locked: &mut Locked) {
        let place = match &rel.kind {
            RelKind::Scan(scan) if scan.lock.is_some() => {
                let column_ids = self.cursor_key_ids(&scan.table);
                let column =
                    |id: &u32| rel.columns.get(scan.fetch.iter().position(|own| own == id)?).cloned();
                let columns: Option<Vec<Column>> = column_ids.iter().map(column).collect();
                return locked
                    .tables
                    .extend(columns.map(|columns| (scan.table.clone(), column_ids, columns)));
            }
            RelKind::Apply(apply) if matches!(apply.kind, ApplyKind::Lock(_)) => LockPlace::Above,
            RelKind::Sort { .. } if place == LockPlace::Above => place,
            RelKind::Filter { .. } | RelKind::Project { .. } | RelKind::Limit { .. } | RelKind::Join(_) => {
                place
            }
            _ => return,
        };

        let first = locked.tables.len();
        rel.inputs_mut().into_iter().for_each(|input| self.pass_keys_up(input, place, locked));
        if locked.tables.len() > first {
            let keys = locked.tables[first..].iter().flat_map(|(_, _, columns)| columns);
            crate::rules::pass_on(rel, &keys.map(|column| column.id).collect::<HashSet<_>>());
            locked.limit_rows = limit_rows(rel, locked.limit_rows);
        }
    }

    /// Narrows the rows of an UPDATE or DELETE, whose first columns are its table's, to the row of a cursor.
    pub(super) fn at_cursor(
        &mut self,
        clause: Option<&CurrentOf>,
        into: &WriteTarget,
        rows: Rel,
    ) -> Result<Rel> {
        let Some(clause) = clause else { return Ok(rows) };
        if into.is_view() {
            let what = "WHERE CURRENT OF on a view is not implemented".to_owned();
            return Err(PlanErrorKind::FeatureNotSupported(what).into());
        }

        let key = clause.key.as_deref().unwrap_or_default();
        let key_ids = key.iter().map(|(id, _)| *id);
        if !key.is_empty() && !key_ids.eq(key_column_ids(&into.table.descriptor)) {
            let what = "WHERE CURRENT OF after a change of the table's primary key";
            return Err(PlanError::not_supported(what).with_hint("Declare the cursor again."));
        }

        let mut conditions = Vec::new();
        for (id, encoded) in key {
            let column = rows.columns.iter().find(|column| column.source == Some((into.table.id, *id)));
            let column =
                column.ok_or_else(|| PlanError::internal("a write does not read its table's key"))?;
            let value = Scalar::constant(datum::value_format::decode(&mut &encoded[..])?, column.ty);
            let own = Scalar::column(column.id, column.ty);
            conditions.push(self.operator(&OperatorName::plain("="), Some(own), value, 0)?);
        }
        Ok(filter(rows, Scalar::conjunction(conditions).unwrap_or(Scalar::bool(false))))
    }
}
