//! A foreign key with both of its tables at one version of the catalog, and the errors that it raises.

use super::compare;
use super::end::End;
use super::keys::KeyValues;
use crate::compiled::levels::Levels;
use crate::compiled::rewrite::references::Reach;
use crate::compiled::stored::of_table;
use crate::compiled::table::{TableCodec, Tables, show};
use crate::error::{SqlError, SqlResult, SqlState};
use crate::snapshot::CatalogSnapshot;
use catalog::foreign_key::Action;
use catalog::{ForeignKey, TableDescriptor};
use datum::collation::Order;
use datum::{Datum, EvalContext, RangeValue};
use parking_lot::Mutex;
use planner::TableRef;
use planner::calls::mentions_waiting_function;
use std::collections::HashMap;
use std::sync::Arc;
use txn::Transaction;

/// The table that a key comes from, and whose types its values have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
    Parent,
    Child,
}

/// Why a parent loses a key.
#[derive(Clone, Copy)]
pub(super) enum Cause {
    Write,
    /// A write under ON DELETE or ON UPDATE RESTRICT.
    Restricted,
    Detach,
}

pub struct Link {
    pub key: ForeignKey,
    pub child: End,
    /// The table that the key refers to, or one of its partitions (`Links::through`).
    pub parent: End,
    /// For each column: the parent's order, if unlike values can be equal under it.
    equal_by: Vec<Option<Order>>,
}

/// The foreign keys of one catalog, each prepared when it is first needed.
pub struct Links {
    pub catalog: Arc<CatalogSnapshot>,
    /// By OID, and by the id of a partition of the parent, or 0.
    prepared: Mutex<(HashMap<(u32, u32), Arc<Link>>, Tables)>,
    pub(super) levels: Levels,
    /// The answers of `reaches_triggers`, by the id of the table.
    reaching: Mutex<HashMap<u32, bool>>,
}

/// What checks and actions run with.
#[derive(Clone)]
pub struct Scope {
    pub links: Arc<Links>,
    pub txn: Transaction,
    pub eval: EvalContext,
    /// Checks and actions need no rights, but an error shows a key only if this role may read it.
    pub role_id: u32,
}

/// A `Scope` that its transaction may keep for a recheck. It lacks the transaction, and also the statement's host, which holds a
/// handle of it. A recheck only reads, so it calls no routine.
pub(super) struct DetachedScope {
    links: Arc<Links>,
    eval: EvalContext,
    role_id: u32,
}

impl DetachedScope {
    pub fn of(scope: &Scope) -> DetachedScope {
        let eval = EvalContext { host: None, ..scope.eval.clone() };
        DetachedScope { links: scope.links.clone(), eval, role_id: scope.role_id }
    }

    pub fn attach(&self, txn: Transaction) -> Scope {
        Scope { links: self.links.clone(), txn, eval: self.eval.clone(), role_id: self.role_id }
    }
}

impl Links {
    pub fn new(catalog: Arc<CatalogSnapshot>) -> Arc<Links> {
        Arc::new(Links {
            catalog,
            prepared: Mutex::default(),
            levels: Levels::default(),
            reaching: Mutex::default(),
        })
    }

    /// Whether a table has triggers or calls routines, or one that the actions of its children reach.
    pub(super) fn reaches_triggers(&self, table: &TableRef) -> bool {
        if let Some(known) = self.reaching.lock().get(&table.id) {
            return *known;
        }

        // An action on a partition counts as a statement on a table above it, and may move rows to any other.
        let mut reach = Reach::default();
        reach.change(&self.catalog, table);
        let has_triggers = |table: TableRef| {
            let above = |below: &TableRef| self.catalog.table(below.descriptor.parent_id()?);
            std::iter::successors(Some(table), above).any(|table| needs_session(&table.descriptor))
        };
        let reaches = reach.written.iter().filter_map(|id| self.catalog.table(*id)).any(has_triggers);
        if self.catalog.check_answered().is_ok() {
            self.reaching.lock().insert(table.id, reaches);
        }
        reaches
    }

    /// `None`: the constraint is gone, or a job has taken back a column that came with it, or has yet to give one its type.
    ///
    /// # Errors
    /// A descriptor is malformed.
    pub fn get(&self, child_id: u32, oid: u32) -> SqlResult<Option<Arc<Link>>> {
        let (links, tables) = &mut *self.prepared.lock();
        if let Some(link) = links.get(&(oid, 0)) {
            return Ok(Some(link.clone()));
        }

        let gone = || self.catalog.check_answered().map(|()| None);
        let Some(child) = self.catalog.table(child_id) else { return gone() };
        let key = child.descriptor.enforced_foreign_keys().find(|key| key.oid == oid);
        let Some(key) = key else { return Ok(None) };
        let Some(parent) = self.catalog.table(key.parent_id) else { return gone() };
        let (child, parent) = (tables.codec(&child)?, tables.codec(&parent)?);

        let link = Link::new(key.without_derived(), child, parent, &key.parent_column_ids).map(Arc::new);
        links.extend(link.clone().map(|link| ((oid, 0), link)));
        Ok(link)
    }

    /// The same foreign key with another table of its parent's partition tree in the place of the parent.
    ///
    /// # Errors
    /// That table is not loaded, or a descriptor is malformed.
    pub fn through(&self, link: &Arc<Link>, table_id: u32) -> SqlResult<Arc<Link>> {
        if link.parent_id() == table_id {
            return Ok(link.clone());
        }
        let (links, tables) = &mut *self.prepared.lock();
        if let Some(link) = links.get(&(link.key.oid, table_id)) {
            return Ok(link.clone());
        }

        let unfit = || {
            let text = format!("foreign key {} does not fit partition {table_id}", link.key.oid);
            self.catalog.check_answered().err().unwrap_or_else(|| SqlError::internal(text))
        };
        let table = self.catalog.table(table_id).ok_or_else(unfit)?;
        let columns = self.catalog.referenced_columns(&link.key, &table).ok_or_else(unfit)?;
        let made = Link::new(link.key.clone(), link.child.codec.clone(), tables.codec(&table)?, &columns);

        let made = Arc::new(made.ok_or_else(unfit)?);
        links.insert((link.key.oid, table_id), made.clone());
        Ok(made)
    }

    /// The foreign keys that the writers of a table enforce as a parent, in the order of their OIDs.
    ///
    /// # Errors
    /// As `get` and `through`.
    pub fn referring_to(&self, table: &TableRef) -> SqlResult<Vec<Arc<Link>>> {
        let above = table.descriptor.referenced_above().iter().filter_map(|id| self.catalog.table(*id));

        let mut found = Vec::new();
        for parent in above.chain([table.clone()]) {
            for child in parent.descriptor.referenced_by.iter().filter_map(|id| self.catalog.table(*id)) {
                for key in child.descriptor.enforced_foreign_keys().filter(|key| key.parent_id == parent.id) {
                    let Some(link) = self.get(child.id, key.oid)? else { continue };
                    found.push(self.through(&link, table.id)?);
                }
            }
        }
        found.sort_by_key(|link| link.key.oid);
        Ok(found)
    }

    /// # Errors
    /// The descriptor is malformed.
    pub(super) fn codec(&self, table: &TableRef) -> SqlResult<Arc<TableCodec>> {
        self.prepared.lock().1.codec(table)
    }
}

impl Link {
    /// `None`: a column is missing, or the types of two cannot be compared.
    fn new(
        key: ForeignKey,
        child: Arc<TableCodec>,
        parent: Arc<TableCodec>,
        parent_column_ids: &[u32],
    ) -> Option<Link> {
        let of_child = child.positions(&key.column_ids).ok()?;
        let of_parent = parent.positions(parent_column_ids).ok()?;

        let order = |at: &usize| parent.descriptor().inexact_order(&parent.descriptor().columns[*at]);
        let equal_by: Vec<_> = of_parent.iter().map(order).collect();
        let compared = of_child.len() - usize::from(key.has_period);
        let mut searchable: Vec<bool> = (0..of_child.len()).map(|n| n < compared).collect();
        let parent = End::new(parent, of_parent, &searchable, &equal_by);
        let child_types = of_child.iter().map(|at| child.descriptor().columns[*at].sql_type());
        if !child_types.clone().zip(&parent.types).all(|(c, p)| compare::are_comparable(c.id, p.id)) {
            return None;
        }

        for (is_searchable, (c, p)) in searchable.iter_mut().zip(child_types.zip(&parent.types)) {
            *is_searchable &= compare::is_reversible(c.id, p.id);
        }
        Some(Link { key, child: End::new(child, of_child, &searchable, &equal_by), parent, equal_by })
    }

    /// The id of the table at the parent's end.
    pub fn parent_id(&self) -> u32 {
        self.parent.codec.table.id
    }

    pub fn end(&self, side: Side) -> &End {
        match side {
            Side::Parent => &self.parent,
            Side::Child => &self.child,
        }
    }

    pub fn width(&self) -> usize {
        self.key.column_ids.len()
    }

    /// Keys are compared in UTC, and PostgreSQL compares them in the writer's time zone.
    ///
    /// # Errors
    /// 0A000: the two would differ.
    pub(super) fn check_time_zone(&self, ctx: &EvalContext) -> SqlResult<()> {
        let mut types = self.child.types.iter().zip(&self.parent.types);
        if !types.any(|(child, parent)| compare::is_shifted(child.id, parent.id, ctx)) {
            return Ok(());
        }
        let text = format!("foreign key \"{}\" can compare its columns only in UTC", self.key.name);
        Err(SqlError::unsupported(text)
            .with_hint("Give both columns the same type, or write under SET TIME ZONE 'UTC'."))
    }

    /// Whether the index of the parent's key is built.
    pub fn has_parent_index(&self) -> bool {
        if self.key.has_period { self.parent.is_by_temporal_key() } else { self.parent.is_point() }
    }

    /// The `identity` of the columns before the period, and the period. `None`: the constraint has none, or it is NULL.
    pub fn split_period<'k>(&self, side: Side, key: &'k [Datum]) -> Option<(Vec<u8>, &'k RangeValue)> {
        match key.get(..self.width())? {
            [others @ .., Datum::Range(period)] if self.key.has_period => {
                Some((self.identity(side, others), &**period))
            }
            _ => None,
        }
    }

    /// Whether a child with this key violates the constraint unless it has a parent.
    pub fn needs_parent<'v>(&self, key: impl IntoIterator<Item = &'v Datum>) -> bool {
        let nulls = key.into_iter().filter(|value| value.is_null()).count();
        nulls == 0 || self.key.match_full && nulls < self.width()
    }

    /// The key in the parent's types; `None`: no parent can have it.
    pub fn as_parent(&self, side: Side, key: &[Datum]) -> Option<KeyValues> {
        let types = self.end(side).types.iter().zip(&self.parent.types);
        let values = key.iter().zip(types);
        values
            .map(|(value, (from, to))| compare::as_parent(value, from.id, to.id).filter(|v| !v.is_null()))
            .collect()
    }

    /// Whether `as_child` keeps every value of a parent's key.
    pub fn is_reversible(&self) -> bool {
        let mut types = self.child.types.iter().zip(&self.parent.types);
        types.all(|(child, parent)| compare::is_reversible(child.id, parent.id))
    }

    /// The values by which the child's index is searched for the key; `None`: no child can have it.
    pub fn as_child(&self, side: Side, key: &[Datum]) -> Option<KeyValues> {
        let types = self.end(side).types.iter().zip(&self.child.types);
        let values =
            key.iter().zip(types).map(|(value, (from, to))| match compare::is_reversible(to.id, from.id) {
                true => compare::cast(value, from.id, to.id).ok(),
                // The search does not use this column.
                false => Some(Datum::Null),
            });
        values.collect()
    }

    /// Bytes that are equal for equal keys, from whichever side they come.
    pub fn identity(&self, side: Side, key: &[Datum]) -> Vec<u8> {
        let converted = self.as_parent(side, key);
        let (side, key) = converted.as_deref().map_or((side, key), |key| (Side::Parent, key));

        let mut out = vec![side as u8];
        for ((value, ty), order) in key.iter().zip(&self.end(side).types).zip(&self.equal_by) {
            match order.as_ref().and_then(|order| order.key(value).ok()) {
                Some(key) => datum::key::encode(&mut out, key.natural_type(), &key),
                None => datum::key::encode(&mut out, ty.id, value),
            }
        }
        out
    }

    /// 23503 for a key that a child has and no parent. `side`: whose change has caused that.
    pub fn violation(&self, scope: &Scope, side: Side, key: &[Datum]) -> SqlError {
        if side == Side::Parent {
            return self.still_referenced(scope, Cause::Write, key);
        }
        let (name, child, parent) = (&self.key.name, self.child.name(), self.parent.name());
        let text =
            format!("insert or update on table \"{child}\" violates foreign key constraint \"{name}\"");
        let detail = if key.iter().any(Datum::is_null) {
            "MATCH FULL does not allow mixing of null and nonnull key values.".to_owned()
        } else {
            format!("{} is not present in table \"{parent}\".", self.describe(scope, side, key))
        };

        let error = SqlError::new(SqlState::FOREIGN_KEY_VIOLATION, text);
        self.child.codec.name_table(error.with_detail(detail).with_constraint(name))
    }

    /// 23503 or 23001 for a key that the parent loses. As in PostgreSQL, it names the table that has declared the constraint.
    pub(super) fn still_referenced(&self, scope: &Scope, cause: Cause, key: &[Datum]) -> SqlError {
        let (table, oid) = scope.links.catalog.declaration(&self.child.codec.table, self.key.oid);
        let declared = table.descriptor.foreign_key(oid).unwrap_or(&self.key);
        let name = declared.derived_for(self.parent_id()).map_or(&declared.name, |derived| &derived.name);

        let (child, parent) = (&table.descriptor.name, self.parent.name());
        let database = scope.links.catalog.database_by_id(table.descriptor.database_id);
        let is_18 = database.is_some_and(|database| database.postgres_version().is_18());
        let (code, setting, still) = match cause {
            Cause::Restricted if is_18 => (SqlState::RESTRICT_VIOLATION, "RESTRICT setting of ", ""),
            _ => (SqlState::FOREIGN_KEY_VIOLATION, "", "still "),
        };
        let text = match cause {
            Cause::Write | Cause::Restricted => format!(
                "update or delete on table \"{parent}\" violates {setting}foreign key constraint \"{name}\" on table \"{child}\""
            ),
            Cause::Detach => {
                format!("removing partition \"{parent}\" violates foreign key constraint \"{name}\"")
            }
        };
        let shown = self.describe(scope, Side::Parent, key);
        let error = SqlError::new(code, text)
            .with_detail(format!("{shown} is {still}referenced from table \"{child}\"."))
            .with_constraint(name);
        of_table(&table.descriptor, error)
    }

    fn describe(&self, scope: &Scope, side: Side, key: &[Datum]) -> String {
        let end = self.end(side);
        let table = end.codec.descriptor();
        let is_shown =
            |at: &usize| scope.links.catalog.shows_values(scope.role_id, table, table.columns[*at].id);
        if !end.positions.iter().all(is_shown) {
            return "Key".to_owned();
        }

        let names: Vec<&str> = end.positions.iter().map(|at| table.columns[*at].name.as_str()).collect();
        let values: Vec<String> =
            key.iter().zip(&end.types).map(|(value, ty)| show(value, ty.id, &scope.eval)).collect();
        format!("Key ({})=({})", names.join(", "), values.join(", "))
    }
}

/// Whether an action on a table's rows may fire a trigger, call a routine, or wait in a check or a default.
fn needs_session(table: &TableDescriptor) -> bool {
    let default_waits = |key: &ForeignKey| {
        let mut columns = table.columns.iter().filter(|column| key.column_ids.contains(&column.id));
        [key.on_delete(), key.on_update()].contains(&Action::SetDefault)
            && columns.any(|own| {
                own.identity != 0 || own.default_sql.as_deref().is_some_and(mentions_waiting_function)
            })
    };
    let mut of_domains =
        table.enums.iter().flat_map(|used| &used.definition).flat_map(|own| own.expressions());
    !table.triggers.is_empty()
        || of_domains.any(|sql| mentions_waiting_function(sql))
        || table.calls_routines()
        || table.enforced_checks().any(|check| mentions_waiting_function(&check.check_sql))
        || table.enforced_foreign_keys().any(default_waits)
}
