//! Refuses a read of the past that later changes of rows forbid: a marked erasure, or a change of the data by which a
//! row-security policy decides. `tables::rights` covers the changes of the catalog.
//!
//! Each table is checked once, for the changes before the transaction's first read. Later ones are concurrent with the transaction,
//! which keeps its snapshot as any other does. So a parallel dump survives them.

use crate::backends::ask;
use crate::session::Session;
use catalog::TableDescriptor;
use catalog::view::FillSources;
use kv::{DomicileId, Timestamp};
use planner::{Plan, TableRef};
use std::collections::BTreeSet;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::{CatalogSnapshot, Object};

/// The checks that a transaction in the past has passed.
#[derive(Default)]
pub(crate) struct Checked {
    /// The time up to which the ledger must be read.
    pub erasures_until: Option<Timestamp>,
    not_erased: BTreeSet<u32>,
    unchanged: BTreeSet<u32>,
}

/// The erasures whose rows a table may show.
struct Exposure {
    /// `None`: those of any table.
    table_ids: Option<Vec<u32>>,
    after: Timestamp,
}

/// The tables among these objects that store rows.
fn stored_tables(ids: impl Iterator<Item = u32>, snapshot: &CatalogSnapshot) -> Vec<TableRef> {
    let is_stored = |id: &u32| matches!(snapshot.loaded(*id).map(|entry| &entry.object), Some(Object::Table(own)) if !own.is_plain_view());
    ids.filter(is_stored).filter_map(|id| snapshot.table(id)).collect()
}

fn fill_of(view: &TableDescriptor) -> Option<&FillSources> {
    view.view.as_ref()?.filled_from.as_deref()
}

/// Whether a materialized view no longer has the rows that it has in `snapshot`.
fn is_refreshed(table: &TableRef, snapshot: &CatalogSnapshot) -> bool {
    let Some(history) = snapshot.history().filter(|_| table.descriptor.view.is_some()) else { return false };
    history.present.table(table.id).is_none_or(|now| fill_of(&now.descriptor) != fill_of(&table.descriptor))
}

fn exposure(at: Timestamp, table: &TableRef, snapshot: &CatalogSnapshot) -> Exposure {
    if !is_refreshed(table, snapshot) {
        return Exposure { table_ids: Some(vec![table.id]), after: at };
    }

    // A materialized view among the sources may have been filled at any earlier time.
    let is_live = |id: &u32| {
        snapshot.table(*id).is_some_and(|own| own.descriptor.view.is_none() || own.descriptor.is_plain_view())
    };
    let fill = fill_of(&table.descriptor).filter(|fill| fill.table_ids.iter().all(is_live));
    Exposure {
        table_ids: fill.map(|fill| fill.table_ids.clone()),
        after: fill.and_then(|fill| fill.read_at).unwrap_or_default(),
    }
}

impl Session {
    /// Whether `check_past_rows` would have to ask leaseholders about a plan, even for the time of a follower read.
    pub(crate) fn depends_on_later_rows(&self, plan: &Plan, snapshot: &CatalogSnapshot) -> bool {
        let read = || stored_tables(plan.versions.iter().map(|(id, _)| *id), snapshot);
        plan.policy_inputs.are_unknown
            || !stored_tables(plan.policy_inputs.ids.iter().copied(), snapshot).is_empty()
            || self.services.erasures.is_in_use() && read().iter().any(|table| is_refreshed(table, snapshot))
    }

    /// Call it before a plan reads as of `at`.
    ///
    /// # Errors
    /// 42501 for a policy, 55000 for an erasure; others if the ledger cannot be read.
    pub(crate) async fn check_past_rows(
        &mut self,
        at: Timestamp,
        plan: &Plan,
        snapshot: &CatalogSnapshot,
    ) -> SqlResult<()> {
        self.check_policy_inputs(at, plan, snapshot).await?;

        let (erasures, now) = (&self.services.erasures, self.shared.clock.now().to_timestamp());
        let known = erasures.unannounced_until(now).max(erasures.last_announced(self.database_id));
        let until = *self.txn.past.erasures_until.get_or_insert(known);
        let ids = plan.versions.iter().map(|(id, _)| *id).filter(|id| !self.txn.past.not_erased.contains(id));
        let tables = stored_tables(ids, snapshot);

        self.check_erasures(&tables, snapshot, at, until).await?;
        self.txn.past.not_erased.extend(tables.iter().map(|table| table.id));
        Ok(())
    }

    /// A policy's subquery reads the past like the rest of the statement, so it must give the same rows in the present.
    async fn check_policy_inputs(
        &mut self,
        at: Timestamp,
        plan: &Plan,
        snapshot: &CatalogSnapshot,
    ) -> SqlResult<()> {
        let refuse = |detail: String| {
            SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, "row-level security forbids reading that time")
                .with_detail(detail)
                .with_hint("Read the present, or write AS OF SYSTEM TIME follower_read_timestamp() in the query itself.")
        };
        if plan.policy_inputs.are_unknown {
            return Err(refuse(
                "A policy depends on the clock, or calls a function that may read tables.".to_owned(),
            ));
        }
        let ids = plan.policy_inputs.ids.difference(&self.txn.past.unchanged).copied();
        let tables = stored_tables(ids, snapshot);
        if tables.is_empty() {
            return Ok(());
        }

        // An acknowledged change may lie ahead of this router's clock.
        let (db, clock) = (&self.services.db, self.services.db.clock());
        let now = clock.now().to_timestamp().add_ns(clock.max_offset_ns());
        clock.reach(now).await;

        for table in tables {
            let mut is_unchanged = snapshot.history().is_none_or(|history| {
                history.present.loaded(table.id).is_some_and(|entry| entry.version == table.version)
            });
            for domicile in table.descriptor.domiciles() {
                let span = kv::key::table_span(domicile, table.id);
                is_unchanged = is_unchanged && db.is_unchanged(span, at, now).await;
            }
            if !is_unchanged {
                let name = &table.descriptor.name;
                return Err(refuse(format!("A policy reads \"{name}\", which may have changed since.")));
            }
            self.txn.past.unchanged.insert(table.id);
        }
        Ok(())
    }

    async fn check_erasures(
        &self,
        tables: &[TableRef],
        snapshot: &CatalogSnapshot,
        at: Timestamp,
        until: Timestamp,
    ) -> SqlResult<()> {
        let mut exposed: Vec<_> = tables.iter().map(|table| (table, exposure(at, table, snapshot))).collect();
        exposed.retain(|(_, exposure)| exposure.after < until);
        if exposed.is_empty() || !self.services.erasures.was_in_use(&self.services.db, until).await? {
            return Ok(());
        }

        // A view may have been filled before the threshold of garbage collection, and the ledger's keys are never overwritten.
        let has_views = exposed.iter().any(|(table, _)| is_refreshed(table, snapshot));
        let window = (if has_views { Timestamp::ZERO } else { at }, until);
        for domicile in self.domiciles_of(tables, snapshot) {
            let (db, erasures) = (&self.services.db, &self.services.erasures);
            for erasure in erasures.read(db, self.database_id, domicile, window).await? {
                let is_shown = |exposure: &Exposure| {
                    let named = exposure.table_ids.as_ref().zip(erasure.table_id);
                    erasure.at > exposure.after && named.is_none_or(|(ids, id)| ids.contains(&id))
                };
                if let Some((table, _)) = exposed.iter().find(|(_, exposure)| is_shown(exposure)) {
                    // A router that has just started has missed the announcement. Its next follower read chooses a later time.
                    erasures.note_announced(self.database_id, erasure.at);
                    let name = &table.descriptor.name;
                    let text =
                        format!("\"{name}\" cannot be read at that time, because it may show erased rows");
                    return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text).with_hint(
                        "Read a time after those in meridian_catalog.erasures, or clone the database AS OF SYSTEM TIME, which leaves erased rows out.",
                    ));
                }
            }
        }
        Ok(())
    }

    /// The domiciles whose ledgers may have entries for the rows of these tables.
    fn domiciles_of(&self, tables: &[TableRef], snapshot: &CatalogSnapshot) -> Vec<DomicileId> {
        let present = snapshot.history().map_or(snapshot, |history| &history.present);
        let Some(database) = present.database_by_id(self.database_id) else { return Vec::new() };
        let has_rows = |table: &TableRef, domicile: &DomicileId| {
            // An altered table may have been anywhere in between.
            present.loaded(table.id).is_none_or(|now| now.version != table.version)
                || is_refreshed(table, snapshot)
                || table.descriptor.domiciles().contains(domicile)
        };
        let all = database.homes().into_iter().map(|home| database.domicile(home, 0).id());
        all.filter(|domicile| tables.iter().any(|table| has_rows(table, domicile))).collect()
    }

    /// Call it after a marked transaction has committed, and before its client is told.
    pub(crate) async fn announce_erasure(&self, committed: Option<Timestamp>) {
        let at = self.shared.clock.now().to_timestamp().max(committed.unwrap_or_default());
        ask::announce_erasure(&self.services, self.database_id, at).await;
    }
}
