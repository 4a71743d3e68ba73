//! Gives the query of a cursor the keys of its rows, and finds a row by them for WHERE CURRENT OF (`crate::cursor`).

use super::Binder;
use super::ctid::identity_column_ids;
use super::query::{Target, filter};
use super::scope::ScopeTable;
use super::views::WriteTarget;
use crate::cursor::{Identity, TableKey};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{OperatorName, Query, Select, SetExpr, Statement, StatementKind, TableExpr};
use crate::parse::cursor::CurrentOf;
use crate::partitions::{CTID_ID, TABLEOID_ID, spans_children, widened};
use crate::plan::{PlanKind, Rel};
use crate::scalar::Scalar;
use crate::view::TableRef;
use catalog::TableDescriptor;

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
        Ok(PlanKind::Query(Box::new(rel)))
    }

    /// Adds the keys to the select list of a query whose rows are rows of its tables. Reading them takes no privilege.
    pub(super) fn add_cursor_keys(&mut self, select: &Select, query: &Query, targets: &mut Vec<Target>) {
        self.cursor_keys.is_locking = !query.locks.is_empty();
        let is_lone = query.locks.is_empty() && matches!(select.from[..], [TableExpr::Table { .. }]);
        let is_locked = |table: &ScopeTable| {
            query
                .locks
                .iter()
                .any(|lock| lock.of.is_empty() || lock.of.iter().any(|name| *name.name == *table.alias))
        };

        let tables = self.scopes.last().map_or_else(Vec::new, |scope| scope.tables.clone());
        for table in tables.iter().filter(|table| is_lone || is_locked(table)) {
            let Some(stored) = self.stored_table(table).filter(|stored| stored.descriptor.view.is_none())
            else {
                continue;
            };
            let named = if super::ctid::carried_ctid(table).is_some() { widened(&stored) } else { stored };
            let has_own_keys = named.descriptor.has_hidden_primary()
                && named.descriptor.is_partitioned()
                && self.require_same_key_below(&named).is_err();
            let column_ids = if has_own_keys { Vec::new() } else { key_column_ids(&named.descriptor) };
            let value = |id: &u32| {
                let column = table.columns.iter().find(|c| c.column.source == Some((table.oid, *id)))?;
                Some(Target { expr: column.scalar(), name: "key".to_owned(), at: 0, group: None })
            };
            let Some(key) = column_ids.iter().map(value).collect::<Option<Vec<_>>>() else { continue };

            self.cursor_keys.tables.push(table_key(&named, targets.len(), column_ids));
            targets.extend(key);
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
