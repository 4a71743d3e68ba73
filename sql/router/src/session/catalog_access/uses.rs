//! Registers the objects that a statement uses, so that changes of them wait for its transaction.

use crate::session::Session;
use crate::session::ddl::rewrite::reach;
use crate::session::plans::prepared::{Portal, PortalState};
use planner::plan::AccessObject;
use planner::{Plan, PlanKind, policy};
use schema::{Entered, Use};
use std::sync::Arc;
use tables::error::SqlResult;
use tables::snapshot::{CatalogSnapshot, Object};
use txn::Isolation;

impl Session {
    /// Call it before the plan reads or writes anything.
    ///
    /// # Errors
    /// As `use_objects`.
    pub(crate) async fn use_plan(&mut self, plan: &Plan, snapshot: &Arc<CatalogSnapshot>) -> SqlResult<()> {
        if self.txn.schema.has_changes() {
            Box::pin(self.hold_altered(plan, snapshot)).await?;
        }

        if let Some(at) = self.txn.as_of {
            Box::pin(self.check_past_rows(at, plan, snapshot)).await?;
        }

        self.use_objects(named_by(plan, snapshot), snapshot).await
    }

    /// For a statement that needs no objects besides those that its transaction has.
    ///
    /// # Errors
    /// As `use_objects`.
    pub(crate) async fn use_catalog(&mut self, snapshot: &Arc<CatalogSnapshot>) -> SqlResult<()> {
        self.use_objects(Vec::new(), snapshot).await
    }

    /// The transaction then reads above the commits of the descriptors: a new index has no entries of the time before.
    ///
    /// # Errors
    /// 40001: an object has changed since the statement was planned, which asks for another attempt; or what was read has changed.
    pub(crate) async fn use_objects(
        &mut self,
        mut uses: Vec<Use>,
        snapshot: &Arc<CatalogSnapshot>,
    ) -> SqlResult<()> {
        // A read of the past goes by the catalog of its time.
        if self.txn.as_of.is_some() {
            return Ok(());
        }
        if self.services.catalog.lease().is_some_and(|lease| lease.stands_still()) {
            // `SELECT 1` needs no lease. Any other statement fails here, unless the majority is back.
            if uses.is_empty() && self.txn.uses.held().is_empty() {
                return Ok(());
            }
            self.services.catalog.refresh().await?;
        }
        if self.is_long_read() {
            return Box::pin(self.use_in_long_read(uses, snapshot)).await;
        }

        self.txn.copies.note_uses(&uses, &self.txn.schema, snapshot);
        add_dependencies(&mut uses, snapshot, self.database_id);
        self.wait_for_holders(&uses, snapshot).await?;
        self.enter(&uses, snapshot).await?;

        // Deferred checks of foreign keys will read the tables of earlier statements by this catalog.
        if self.txn.deferred.is_pending() && self.txn.catalog_version < snapshot.version {
            uses = self.txn.uses.held();
        }
        self.read_from(readable_since(&uses, snapshot), snapshot).await?;
        if self.txn.schema.has_changes() {
            let altered = self.altered_since(&uses);
            self.txn.reading.since.forward(altered);
        }
        Ok(())
    }

    /// Lets others add children to the parents that a finished statement has read. READ COMMITTED need not repeat its reads, and its
    /// next statement finds the new children. A cursor still reads by its old plan.
    pub(crate) fn release_children(&mut self) {
        let is_open = |portal: &Portal| {
            !portal.is_held() && matches!(portal.state, PortalState::Ready | PortalState::Suspended(_))
        };
        if self.txn.uses.has_read_children()
            && self.isolation() == Isolation::ReadCommitted
            && !self.txn.schema.has_changes()
            && !self.portals.values().any(is_open)
        {
            self.txn.uses.release_children();
        }
    }

    pub(crate) async fn enter(&mut self, uses: &[Use], snapshot: &CatalogSnapshot) -> SqlResult<()> {
        let mut granted = Vec::new();
        loop {
            let Some(lease) = self.services.catalog.lease() else { return Ok(()) };
            match self.txn.uses.enter(lease, self.handle.pid, snapshot, uses, &granted) {
                Entered::Yes => return Ok(()),
                Entered::Stale => return Err(crate::session::ddl::held_tables::stale(&self.transaction())),
                Entered::Marked(used) => {
                    if Box::pin(self.pass_table_locks(used)).await? {
                        granted.push(used);
                        self.txn.opening.iter_mut().for_each(|view| view.has_waited = true);
                    }
                }
                Entered::Fenced => {
                    let (waiter, own) = (self.waiter(), &self.txn.uses);
                    Box::pin(waiter.behind_fence(own.unfenced(uses))).await?;
                }
            }
        }
    }

    pub(crate) async fn read_from(
        &mut self,
        since: kv::Timestamp,
        snapshot: &CatalogSnapshot,
    ) -> SqlResult<()> {
        self.txn.not_before.forward(since);
        self.txn.reading.since = since;
        if self.may_take_block_snapshot() {
            Box::pin(self.prepare_block_snapshot()).await;
        }

        let txn = self.transaction();
        txn.set_catalog_version(snapshot.version);
        self.keep_uncertainty(&txn, snapshot);
        if txn.read_ts() < since {
            self.services.db.clock().reach(since).await;
            Box::pin(txn.refresh("the schema has changed since the transaction began"))
                .await
                .map_err(txn::TxnError::by_schema_change)?;
        }
        self.txn.catalog_version = snapshot.version;
        Ok(())
    }
}

/// The objects that a plan names, and the tables that its foreign keys reach.
pub(crate) fn named_by(plan: &Plan, snapshot: &CatalogSnapshot) -> Vec<Use> {
    let accessed = plan.access.iter().filter_map(|access| access.object.descriptor_id());
    let mut uses: Vec<_> = plan.versions.iter().map(|(id, _)| *id).chain(accessed).map(Use::read).collect();
    uses.extend(read_parents(plan, snapshot).map(Use::read_children));
    if !plan.read_only {
        let reach = reach(plan, snapshot);
        uses.extend(row_locked(plan).filter(|id| !reach.written.contains(id)).map(Use::lock_rows));
        uses.extend(reach.read.into_iter().map(Use::read));
        uses.extend(reach.written.into_iter().map(Use::write));
    }
    uses
}

/// The parents whose children a plan may read. It reads none of a parent that it only inserts into, so a trigger can create
/// the next child while other transactions insert.
fn read_parents<'a>(plan: &'a Plan, snapshot: &'a CatalogSnapshot) -> impl Iterator<Item = u32> + 'a {
    plan.versions.iter().map(|(id, _)| *id).filter(move |id| {
        let Some(Object::Table(table)) = snapshot.loaded(*id).map(|entry| &entry.object) else {
            return false;
        };
        let inserts = |part: &PlanKind| match part {
            PlanKind::Insert(insert) => insert.table.id == *id,
            PlanKind::CopyFrom(copy) => copy.table.id == *id,
            _ => false,
        };
        let names_child =
            || plan.versions.iter().any(|(used, _)| table.inherited_by.binary_search(used).is_ok());
        table.has_children() && (!plan.parts().any(inserts) || names_child())
    })
}

/// The tables of FOR UPDATE and its weaker forms, and the parents of new rows.
fn row_locked(plan: &Plan) -> impl Iterator<Item = u32> {
    let children = plan.parts().filter_map(|part| match part {
        PlanKind::Insert(insert) => Some(&insert.table.descriptor),
        PlanKind::CopyFrom(copy) => Some(&copy.table.descriptor),
        _ => None,
    });
    let parents = children.flat_map(|child| child.enforced_foreign_keys()).map(|key| key.parent_id);
    parents.chain(plan.access.iter().filter_map(|access| match access.object {
        AccessObject::Table(id) if access.privileges & catalog::descriptor::privilege::UPDATE != 0 => {
            Some(id)
        }
        _ => None,
    }))
}

/// The timestamp from which all these objects can be read.
pub(crate) fn readable_since(uses: &[Use], snapshot: &CatalogSnapshot) -> kv::Timestamp {
    uses.iter().filter_map(|used| snapshot.loaded(used.id)).map(|entry| entry.since).max().unwrap_or_default()
}

/// Adds the database with its regions, the policy modules of tables, and the sequences of written ones.
pub(crate) fn add_dependencies(uses: &mut Vec<Use>, snapshot: &CatalogSnapshot, database_id: u32) {
    uses.sort_unstable();
    uses.dedup();
    for at in 0..uses.len() {
        let used = uses[at];
        let Some(Object::Table(table)) = snapshot.loaded(used.id).map(|entry| &entry.object) else {
            continue;
        };
        if used == Use::write(used.id) {
            uses.extend(table.columns.iter().map(|c| c.owned_sequence).filter(|id| *id != 0).map(Use::read));
        } else {
            uses.extend(policy::module_ids(table).map(Use::read));
        }
    }

    if !uses.is_empty() {
        uses.push(Use::read(database_id));
    }
}
