//! The isolation level of a transaction: who chooses it, and which snapshot each statement reads.
//!
//! A statement restarts unseen only while none of its rows has left. So the weaker levels keep the first rows back, and fix the
//! snapshot before they give them out. Only a lock can ask for a restart after that, so READ COMMITTED takes all of them first.

use super::transaction::Block;
use crate::session::Session;
use crate::session::config::parameter;
use crate::session::config::settings::Settings;
use catalog::{DatabaseDescriptor, RoleDescriptor};
use kv::Timestamp;
use planner::parse::ddl::IsolationLevel;
use planner::plan::{Plan, PlanKind, Rel};
use schema::{Publisher, Use};
use tables::compiled::{CompiledKind, Reader};
use tables::error::{SqlError, SqlResult, SqlState};
use tables::host::Host;
use tables::snapshot::CatalogSnapshot;
use txn::{Isolation, Transaction};

/// The names of the two settings.
pub(crate) const CURRENT: &str = "transaction_isolation";
pub(crate) const DEFAULT: &str = "default_transaction_isolation";

/// Memory of the rows that a query keeps back while an uncertain value may still restart it.
pub(crate) const KEPT_BACK_BYTES: usize = 256 << 10;

/// What the settings know of levels, besides their default.
#[derive(Default)]
pub(crate) struct Levels {
    /// Otherwise every level runs as SERIALIZABLE, and SHOW says so.
    are_distinct: bool,
    pub of_block: Option<IsolationLevel>,
    /// Whether the open block began as DEFERRABLE, by the default or by its chain.
    pub began_deferrable: Option<bool>,
}

/// What a transaction knows about the snapshots of its statements.
#[derive(Default)]
pub(crate) struct Reading {
    /// The objects of the running statement can be read from here on.
    pub since: Timestamp,
    /// When its last schema change has ended.
    pub altered_at: Timestamp,
    /// The running query takes all its locks before it gives out a row.
    pub locks_first: bool,
    /// It was READ ONLY DEFERRABLE when it began to read.
    pub is_deferred: bool,
    /// Such a transaction has waited for the end of its uncertainty.
    pub has_safe_snapshot: bool,
    /// The snapshot of the block lies above all commits that were acknowledged before its first query.
    pub has_passed_commits: bool,
}

impl Settings {
    /// Begins with the level of the client's start-up options, else with that of the role, else with that of the database.
    pub fn begin_isolation(&mut self, role: &RoleDescriptor, database: &DatabaseDescriptor) {
        self.levels.are_distinct = database.has_isolation_levels;
        let stored =
            [&role.default_isolation, &database.default_isolation].into_iter().find(|l| !l.is_empty());
        if let (Some(level), None) = (stored, self.initial(DEFAULT)) {
            self.set_initial(DEFAULT, level.clone());
        }
    }

    /// The level at which a transaction runs that asks for `level`.
    fn granted(&self, level: IsolationLevel) -> IsolationLevel {
        if self.levels.are_distinct { level } else { IsolationLevel::Serializable }
    }

    pub(crate) fn default_isolation(&self) -> IsolationLevel {
        self.granted(self.derived().default_isolation)
    }

    /// Of the present transaction. A statement outside of a block is one by the default.
    pub(crate) fn isolation(&self) -> IsolationLevel {
        self.levels.of_block.unwrap_or_else(|| self.default_isolation())
    }

    /// The level that SET transaction_isolation names; `None`: DEFAULT.
    pub(crate) fn named_isolation(&self, values: Option<&[String]>) -> SqlResult<IsolationLevel> {
        let checked =
            parameter::find(CURRENT).zip(values).map(|(p, values)| p.check(values, "")).transpose()?;
        Ok(checked.and_then(|name| IsolationLevel::named(&name)).unwrap_or_else(|| self.default_isolation()))
    }

    /// `set_config` of the level, which comes within a query.
    pub(crate) fn keep_isolation(&self, values: Option<&[String]>) -> SqlResult<()> {
        let is_same = self.granted(self.named_isolation(values)?) == self.isolation();
        if is_same { Ok(()) } else { Err(too_late("must be called before any query")) }
    }
}

fn too_late(rule: &str) -> SqlError {
    SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, format!("SET TRANSACTION ISOLATION LEVEL {rule}"))
}

impl Session {
    /// Chooses the level of the open block.
    ///
    /// # Errors
    /// 25001.
    pub(crate) fn set_isolation(&mut self, asked: IsolationLevel) -> SqlResult<()> {
        if self.txn.block == Block::None {
            return Ok(());
        }

        let mut settings = self.shared.settings.lock();
        let level = settings.granted(asked);
        if level != settings.isolation() {
            if self.has_savepoints() {
                return Err(too_late("must not be called in a subtransaction"));
            }
            if self.txn.txn.is_some() {
                return Err(too_late("must be called before any query"));
            }
        }
        settings.levels.of_block = Some(level);
        self.txn.wants_snapshot =
            matches!(asked, IsolationLevel::RepeatableRead | IsolationLevel::Serializable);
        Ok(())
    }

    pub(crate) fn isolation(&self) -> Isolation {
        match self.shared.settings.lock().isolation() {
            IsolationLevel::Serializable => Isolation::Serializable,
            IsolationLevel::RepeatableRead => Isolation::RepeatableRead,
            IsolationLevel::ReadCommitted | IsolationLevel::ReadUncommitted => Isolation::ReadCommitted,
        }
    }

    /// A statement outside of a block runs again if it has lost a lock, so only a block pays for stored ones.
    pub(crate) fn store_locks_in_block(&self, txn: &Transaction, catalog: &tables::SessionCatalog) {
        let version = catalog.snapshot.cluster_version;
        if self.in_block() && version.allows(catalog::Feature::ReplicatedLocks) {
            txn.store_locks();
            if version.allows(catalog::Feature::Of0_9("locks that are stored later")) {
                txn.store_locks_later();
            }
            if version.allows(catalog::Feature::Of0_10("short transactions without stored locks")) {
                txn.keep_short_locks_in_memory();
            }
        }
    }

    /// Whether a REPEATABLE READ block has no snapshot yet, and clocks may differ.
    pub(crate) fn may_take_block_snapshot(&self) -> bool {
        self.txn.block == Block::Explicit
            && self.txn.txn.as_ref().is_none_or(|txn| txn.is_weak() && !txn.has_snapshot())
            && self.txn.as_of.is_none()
            && self.services.db.clock().max_offset_ns() > 0
            && self.isolation() == Isolation::RepeatableRead
    }

    /// Moves the clock above all commits that any router has acknowledged, if the block looks like a report or begins without a read.
    /// That costs a round trip, but no uncertain value can then fail or move its snapshot. Other blocks ask only if they meet one.
    pub(crate) async fn prepare_block_snapshot(&mut self) {
        let is_worthwhile = self.txn.read_only
            || self.ran.as_ref().is_some_and(|planned| match &planned.compiled.kind {
                CompiledKind::Query(Reader::Runner) | CompiledKind::CopyTo(_) => {
                    planned.compiled.plan.read_only
                }
                CompiledKind::Query(Reader::Pipeline(_)) => self.txn.uses.held().is_empty(),
                _ => false,
            });
        if is_worthwhile && let Some(lease) = self.services.catalog.lease() {
            Publisher::new(lease.clone()).after_acknowledged_commits().await;
        }
        self.txn.reading.has_passed_commits = is_worthwhile;
    }

    /// Lets the snapshots of `txn` find the commits of faster clocks in their later reads, unless they lie above these already.
    pub(crate) fn keep_uncertainty(&self, txn: &Transaction, catalog: &CatalogSnapshot) {
        if txn.is_weak()
            && !self.txn.reading.has_passed_commits
            && self.services.db.clock().max_offset_ns() > 0
            && catalog.cluster_version.allows(catalog::Feature::EarlierClocks)
            && let Some(lease) = self.services.catalog.lease()
        {
            txn.keep_uncertainty(lease);
        }
    }

    /// Says that the statement has ended whose snapshot is open, if there is one.
    pub(crate) fn fix_snapshot(&self) {
        self.txn.txn.iter().for_each(Transaction::fix_snapshot);
    }

    /// Says that the client's statement cannot run again, so the snapshots of its routines must not ask for that.
    pub(crate) fn forbid_restart(&self) {
        self.txn.txn.iter().for_each(Transaction::forbid_restart);
    }

    /// Gives the handle of a statement its snapshot. `declared`: the handle of its cursor or portal.
    pub(crate) fn with_snapshot(
        &mut self,
        txn: Transaction,
        plan: &Plan,
        declared: Option<&Transaction>,
    ) -> Transaction {
        if !txn.is_weak() {
            return txn;
        }

        // A snapshot of an earlier statement could not start over.
        let locks_first = txn.isolation() == Isolation::ReadCommitted && is_locking_query(plan);
        self.txn.reading.locks_first = locks_first;
        txn.at_snapshot_of(declared.filter(|_| !locks_first), self.txn.reading.since)
    }

    /// From when on a snapshot finds what the transaction's own schema changes have built for these objects.
    pub(crate) fn altered_since(&self, uses: &[Use]) -> Timestamp {
        let schema = &self.txn.schema;
        let is_altered = uses.iter().any(|used| schema.has_changed(used.id) && !schema.has_made(used.id));
        if is_altered { self.txn.reading.altered_at } else { Timestamp::ZERO }
    }

    /// Whether a query reads on before it gives out its first rows, which take `bytes`.
    pub(crate) fn keeps_rows_back(&self, bytes: usize) -> bool {
        self.txn.txn.as_ref().is_some_and(Transaction::has_open_snapshot)
            && (self.txn.reading.locks_first || bytes < KEPT_BACK_BYTES)
    }

    /// Call it before the first rows of a query leave.
    ///
    /// # Errors
    /// One that asks for another attempt.
    pub(crate) fn show_snapshot(&self) -> SqlResult<()> {
        Ok(self.txn.txn.iter().filter(|txn| txn.is_weak()).try_for_each(Transaction::show_snapshot)?)
    }
}

/// As `Session::forbid_restart`, while the session is busy serving the routines of `host`.
pub(crate) fn forbid_restart_of(host: Option<&Host>) {
    if let Some(txn) = host.and_then(|host| host.caller.reading.get()) {
        txn.forbid_restart();
    }
}

fn is_locking_query(plan: &Plan) -> bool {
    let source: &Rel = match &plan.kind {
        PlanKind::Query(rel) if !plan.read_only => rel,
        PlanKind::CopyTo(copy) if !plan.read_only => &copy.source,
        _ => return false,
    };
    source.locks_rows() || plan.ctes.iter().any(|cte| cte.rel.locks_rows())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_database_of_an_earlier_release_runs_every_level_as_serializable() {
        let role = RoleDescriptor { default_isolation: "read committed".into(), ..Default::default() };
        for (has_isolation_levels, shown) in [(false, "serializable"), (true, "read committed")] {
            let mut settings = Settings::new();
            settings
                .begin_isolation(&role, &DatabaseDescriptor { has_isolation_levels, ..Default::default() });
            assert_eq!([CURRENT, DEFAULT].map(|name| settings.get(name).unwrap()), [shown; 2]);
            assert_eq!(settings.granted(IsolationLevel::ReadCommitted).name(), shown);
        }
    }
}
