//! The rows that CASCADE, SET NULL and SET DEFAULT make of children, and their moves to other partitions.
//!
//! As in PostgreSQL, such an action is an update of the table that has declared the foreign key. It takes that table's defaults, and
//! moves rows among that table's partitions.

use super::changes::{Changes, Event};
use super::compare;
use super::fired::Fired;
use super::link::{Link, Scope};
use super::rules::RowRules;
use crate::compiled::eval::{Env, eval, eval_hosted};
use crate::compiled::levels::{Routed, no_partition};
use crate::compiled::table::TableCodec;
use crate::error::{SqlError, SqlResult};
use catalog::foreign_key::Action;
use catalog::{ColumnDescriptor, TableDescriptor};
use datum::Datum;
use planner::TableRef;
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;
use txn::Transaction;

/// Rows that wait to be written to their new partitions.
const ARRIVALS_MAX: usize = 4_096;

/// What a pass of an action has done so far.
pub struct Effects {
    pub changes: Changes,
    /// `None`: no row may leave its partition, since a remote task writes one table.
    pub arrivals: Option<Arrivals>,
    /// Of the child table at hand, if the statement fires triggers.
    pub fired: Option<Fired>,
}

/// Rows that have left their partitions. They are written when the pass ends, so that one may take a key which another gives up.
#[derive(Default)]
pub struct Arrivals(Vec<(Arc<TableCodec>, Vec<Datum>)>);

impl Arrivals {
    /// # Errors
    /// As `write`.
    pub async fn push(&mut self, txn: &Transaction, to: Arc<TableCodec>, row: Vec<Datum>) -> SqlResult<()> {
        self.0.push((to, row));
        if self.0.len() < ARRIVALS_MAX { Ok(()) } else { self.write(txn).await }
    }

    /// # Errors
    /// As `TableCodec::insert`.
    pub async fn write(&mut self, txn: &Transaction) -> SqlResult<()> {
        for (to, row) in std::mem::take(&mut self.0) {
            Box::pin(to.insert(txn, &row, &[])).await?;
        }
        Ok(())
    }
}

/// Whether the action updates a column by which the child's rows were put into their partition.
pub fn may_move(scope: &Scope, link: &Link, event: Event) -> bool {
    let child = &link.child.codec;
    let decides = |above: &TableDescriptor| {
        let mut shared = link
            .child
            .positions
            .iter()
            .filter_map(|at| above.shared_column(&child.descriptor().columns[*at]));
        shared.any(|column| above.is_partitioned_by(column.id))
    };
    let tables = scope.links.catalog.inheritance(&child.table, link.key.oid);
    !event.deletes(link) && tables.iter().any(|(table, _)| decides(&table.descriptor))
}

/// One action that updates the rows of one child table.
pub struct Updates<'a> {
    scope: &'a Scope,
    link: &'a Link,
    event: Event,
    pub own: RowRules,
    /// The table that has declared the foreign key.
    pub declared: TableRef,
    /// Of the other tables in its tree, by id.
    others: HashMap<u32, RowRules>,
}

impl<'a> Updates<'a> {
    /// # Errors
    /// The descriptor holds an expression that does not bind.
    pub fn of(scope: &'a Scope, link: &'a Link, event: Event) -> SqlResult<Updates<'a>> {
        let (declared, _) = scope.links.catalog.declaration(&link.child.codec.table, link.key.oid);
        let own = RowRules::of(link.child.codec.clone())?;
        Ok(Updates { scope, link, event, own, declared, others: HashMap::new() })
    }

    pub fn rules_of(&mut self, table: &TableRef) -> SqlResult<&RowRules> {
        if table.id == self.own.codec.table.id {
            return Ok(&self.own);
        }
        Ok(match self.others.entry(table.id) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(RowRules::of(self.scope.links.codec(table)?)?),
        })
    }

    /// The row with its new key, before generated columns and checks. `key`: one of `Removals`.
    ///
    /// # Errors
    /// A value does not fit its column.
    pub async fn follow(&mut self, key: &[Datum], old: &[Datum]) -> SqlResult<Vec<Datum>> {
        let (link, event, scope) = (self.link, self.event, self.scope);
        let listed = &link.key.delete_set_column_ids;

        let mut new = old.to_vec();
        for (n, (&at, &ty)) in link.child.positions.iter().zip(&link.child.types).enumerate() {
            if event == Event::Delete && !listed.is_empty() && !listed.contains(&link.key.column_ids[n]) {
                continue;
            }
            new[at] = if event.hands_down(link) {
                let value = compare::cast(&key[link.width() + n], link.parent.types[n].id, ty.id)?;
                datum::cast::coerce_typmod(value, ty, false)?
            } else if event.action(link) == Action::SetDefault {
                eval_hosted(self.default_of(at)?, &[], Env { ctx: &scope.eval, params: &[], slots: &[] })
                    .await?
            } else {
                Datum::Null
            };
            self.own.check_domain(at, &new[at], &scope.eval).await?;
        }

        // Under `ttl_expire_after`, each update renews the row.
        let renewed = link.child.codec.descriptor().renewed_column();
        let mut columns = link.child.codec.descriptor().columns.iter();
        if let Some(at) = renewed.and_then(|id| columns.position(|column| column.id == id))
            && !link.child.positions.contains(&at)
        {
            let env = Env { ctx: &scope.eval, params: &[], slots: &[] };
            new[at] = eval_hosted(self.own.default_of(at)?, &[], env).await?;
        }
        Ok(new)
    }

    fn default_of(&mut self, position: usize) -> SqlResult<&planner::Scalar> {
        let (link, declared) = (self.link, self.declared.clone());
        match declared.descriptor.shared_position(&link.child.codec.descriptor().columns[position]) {
            Some(at) => self.rules_of(&declared)?.default_of(at),
            None => self.own.default_of(position),
        }
    }

    /// The partition to which a row of `follow` must move, and the row there before generated columns and checks. `None`: it stays.
    ///
    /// # Errors
    /// 23514: no partition takes it.
    pub fn moved(&mut self, new: &[Datum]) -> SqlResult<Option<(Arc<TableCodec>, Vec<Datum>)>> {
        let (link, scope) = (self.link, self.scope);
        let (from, links) = (&link.child.codec, &scope.links);
        let value_of =
            |column: &ColumnDescriptor| from.descriptor().shared_position(column).map(|at| new[at].clone());
        let to = match links.levels.route(&links.catalog, &self.declared, &value_of, &scope.eval)? {
            Routed::Leaf(to) if to.id == from.table.id => return Ok(None),
            Routed::Leaf(to) => to,
            Routed::Nowhere(table, keys) => return Err(no_partition(&table, &keys, &scope.eval)),
        };

        let rules = self.rules_of(&to)?;
        let mut row = Vec::with_capacity(rules.codec.columns_len());
        for (at, column) in to.descriptor.columns.iter().enumerate() {
            row.push(match value_of(column) {
                Some(value) => value,
                None => own_value(scope, rules, at, from.primary().region().map(|at| &new[at]))?,
            });
        }
        Ok(Some((rules.codec.clone(), row)))
    }
}

/// What a moved row gets in a column that only its new partition has. `region`: the one that the row has named so far.
fn own_value(scope: &Scope, to: &RowRules, position: usize, region: Option<&Datum>) -> SqlResult<Datum> {
    let column = &to.codec.descriptor().columns[position];
    if to.codec.row_id == Some(position) {
        let refused =
            || SqlError::unsupported("a job cannot move a row to a partition without a primary key");
        return Ok(Datum::Int8(scope.eval.session.as_ref().ok_or_else(refused)?.unique_row_id()));
    }
    match region.filter(|_| to.codec.primary().region() == Some(position)) {
        Some(region) => Ok(region.clone()),
        None if column.is_leaving() || column.generated_sql.is_some() => Ok(Datum::Null),
        None => Ok(eval(to.default_of(position)?, &[], Env { ctx: &scope.eval, params: &[], slots: &[] })?),
    }
}
