//! Finds the local table for each relation of the stream, and decides whether a change applies to it.
//!
//! A relation is checked only when one of its changes applies. Its definition may well differ before the table's copy, or in a
//! skipped transaction.

use super::context::Context;
use super::publisher::Publisher;
use super::table::{Mapping, Order, REFRESH, Table, definition, mismatch, qualified};
use super::target::Target;
use crate::pgoutput::{Lsn, Relation};
use crate::subscription::state::{Progress, TableState};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::error::{SqlError, SqlResult};

#[derive(Clone)]
pub enum Route {
    Apply(Arc<Mapping>),
    /// The table's copy includes the changes below this position. `Lsn::MAX`: the table has left the subscription.
    SkipBelow(Lsn),
}

pub struct Relations<'a> {
    cx: &'a Context,
    /// The tables whose changes must not be folded.
    ordered: BTreeSet<String>,
    /// By the source's id, as are the routes.
    announced: BTreeMap<u32, Relation>,
    routes: BTreeMap<u32, Route>,
    catalog_version: Option<u64>,
    /// The committed states, by local id.
    states: BTreeMap<u32, TableState>,
    /// The states whose definitions the open batch changes.
    changed: BTreeMap<u32, TableState>,
}

impl<'a> Relations<'a> {
    pub fn new(cx: &'a Context, tables: Vec<TableState>, ordered: BTreeSet<String>) -> Relations<'a> {
        let states = tables.into_iter().map(|state| (state.table_id, state)).collect();
        let (announced, routes, changed) = Default::default();
        Relations { cx, ordered, announced, routes, catalog_version: None, states, changed }
    }

    pub fn announce(&mut self, relation: Relation) {
        if self.announced.get(&relation.id) != Some(&relation)
            || matches!(self.routes.get(&relation.id), Some(Route::SkipBelow(_)))
        {
            self.routes.remove(&relation.id);
            self.announced.insert(relation.id, relation);
        }
    }

    /// Forgets the routes if a local table may have changed.
    pub fn follow_catalog(&mut self) {
        let version = self.cx.services.catalog.current().map(|catalog| catalog.version);
        if std::mem::replace(&mut self.catalog_version, version) != version || version.is_none() {
            self.routes.clear();
        }
    }

    pub fn name(&self, id: u32) -> Option<String> {
        self.announced.get(&id).map(|relation| qualified(&relation.schema, &relation.name))
    }

    /// The route of a change that commits at `commit`, if it is known.
    pub fn cached(&self, id: u32, commit: Lsn) -> Option<Route> {
        self.routes
            .get(&id)
            .filter(|route| !matches!(route, Route::SkipBelow(end) if commit >= *end))
            .cloned()
    }

    /// # Errors
    /// 55000: the table is missing, is not subscribed, or does not fit the relation.
    pub async fn resolve(&mut self, target: &mut Target, id: u32, commit: Lsn) -> SqlResult<Route> {
        let Some(relation) = self.announced.get(&id) else {
            return Err(SqlError::protocol(format!("the source has not described relation {id}")));
        };
        let Some(table) = Table::named(target, &relation.schema, &relation.name).await? else {
            return Err(mismatch(
                "the table does not exist here",
                format!("Create or rename it, and then run {REFRESH}."),
            ));
        };

        let route = match self.states.get(&table.id) {
            None => self.unsubscribed(target, &table, id).await?,
            Some(state) if commit.0 < state.copied_at => Route::SkipBelow(Lsn(state.copied_at)),
            Some(state) => {
                let order = if self.ordered.contains(&table.qualified()) {
                    Order::WithinTable
                } else {
                    Order::Folded
                };
                let (mapping, new) = (Mapping::new(&table, relation, order)?, definition(relation));
                if let Some(old) = &state.source
                    && let Err(error) = table.check_follows(old, &new)
                {
                    let tables = vec![TableState { has_mismatch: true, ..state.clone() }];
                    self.cx.record(&Progress { position: None, tables }).await?;
                    return Err(error);
                }
                let followed = TableState { source: Some(new), has_mismatch: false, ..state.clone() };
                self.changed.insert(table.id, followed);
                Route::Apply(Arc::new(mapping))
            }
        };
        self.routes.insert(id, route.clone());
        Ok(route)
    }

    /// The stream may still hold changes of a table that has left both the publication and the subscription.
    async fn unsubscribed(&self, target: &mut Target, table: &Table, source_id: u32) -> SqlResult<Route> {
        let mut publisher = Publisher::connect(self.cx).await?;
        let published = publisher.published(self.cx, table).await?;
        publisher.connection.close().await;
        if published.is_some() {
            return Err(mismatch(
                "the table is published, but not yet part of the subscription",
                format!("Run {REFRESH}."),
            ));
        }

        let relatives = table.relatives(target).await?;
        let shares_rows = |state: &TableState| {
            relatives.contains(&state.table_id)
                || state.source.as_ref().is_some_and(|source| source.oid == source_id)
        };
        if self.states.values().any(shares_rows) {
            return Err(mismatch(
                "the source now publishes these rows under another table's name",
                format!(
                    "Undo that until the subscription has caught up, and run {REFRESH} WITH (copy_data = false) both times."
                ),
            ));
        }

        tracing::warn!(
            subscription = self.cx.name(),
            table = table.qualified(),
            "skipping the changes of a table that is no longer published"
        );
        Ok(Route::SkipBelow(Lsn::MAX))
    }

    /// Returns the states that must commit with the open batch. If that fails, `self` must be dropped.
    pub fn take_changed(&mut self) -> Vec<TableState> {
        let mut changed: Vec<TableState> = std::mem::take(&mut self.changed).into_values().collect();
        changed.retain(|state| self.states.insert(state.table_id, state.clone()).as_ref() != Some(state));
        changed
    }
}
