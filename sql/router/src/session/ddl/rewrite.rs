//! What a statement does first if one of its tables is being rewritten by a change from before the upgrade to 0.4.
//!
//! A conversion has no inverse, so writers of the new shape cannot keep the old one right for routers that are a version behind.
//! In the last stage before the switch, each statement therefore reads the table's descriptor in its transaction. Serializability
//! then orders the transaction before the switch, or the statement sees the switch and is planned again.

use crate::session::Session;
use catalog::rewrite::RewriteStage;
use catalog::{Descriptor, DescriptorKind, reserved};
use planner::{Plan, PlanKind, TableRef};
use std::sync::Arc;
use std::time::Duration;
use tables::compiled::rewrite::conversion::Conversion;
use tables::compiled::rewrite::draft::{copy_rows, not_before_commit};
use tables::compiled::rewrite::references::{Reach, endangered, foreign_keys_of};
use tables::error::{SqlError, SqlResult};
use tables::snapshot::CatalogSnapshot;

/// Rows of a draft that a transaction copies at most. It holds up other schema changes meanwhile.
const DRAFT_ROWS_MAX: usize = 100_000;
/// How often a writer that waits for a switch looks at the catalog of its router.
const SWITCH_POLL: Duration = Duration::from_millis(20);

impl Session {
    /// As `use_plan`, for a statement that reads or writes rows.
    ///
    /// # Errors
    /// 40001, which asks for another attempt: a table has switched to its new shape. 0A000: a draft cannot be used.
    pub(crate) async fn use_tables(&mut self, plan: &Plan, snapshot: &Arc<CatalogSnapshot>) -> SqlResult<()> {
        self.use_plan(plan, snapshot).await?;
        let tables = snapshot.rewritten_tables();
        // A read of the past goes by the catalog of its time.
        if tables.is_empty() || self.txn.as_of.is_some() {
            return Ok(());
        }
        Box::pin(self.use_rewritten(&tables, &reach(plan, snapshot), snapshot)).await
    }

    /// As `use_tables`, for the deferred checks of foreign keys.
    pub(crate) async fn use_deferred_tables(&mut self, snapshot: &Arc<CatalogSnapshot>) -> SqlResult<()> {
        self.use_catalog(snapshot).await?;
        // The statements that deferred them have seen to all tables but those that became drafts since.
        for table in snapshot.rewritten_tables() {
            let is_pending = |id| self.txn.deferred.is_pending_on(id);
            let keys = foreign_keys_of(snapshot, &table);
            if table.descriptor.is_draft()
                && keys.iter().any(|(child, key)| is_pending(child.id) || is_pending(key.parent_id))
            {
                Box::pin(self.copy_draft(&table, snapshot)).await?;
            }
        }
        Ok(())
    }

    async fn use_rewritten(
        &mut self,
        tables: &[TableRef],
        reach: &Reach,
        snapshot: &CatalogSnapshot,
    ) -> SqlResult<()> {
        for table in tables {
            let is_read = reach.read.contains(&table.id);
            let is_written = |id| reach.written.contains(&id);
            let may_orphan = endangered(snapshot, table)
                .iter()
                .any(|(child, key)| is_written(child.id) || is_written(key.parent_id));

            match table.descriptor.rewrite_stage() {
                Some(RewriteStage::Draft) if may_orphan => {
                    return Err(not_before_commit(
                        &Conversion::new(table)?,
                        "values of a foreign key may change",
                    ));
                }
                Some(RewriteStage::Draft) if is_read => self.copy_draft(table, snapshot).await?,
                Some(RewriteStage::Switching) if may_orphan => return self.wait_for_switch(table).await,
                Some(RewriteStage::Switching) if is_read => self.confirm_shape(table).await?,
                _ => {}
            }
        }
        Ok(())
    }

    /// Holds a writer back while the job checks foreign keys over the converted values. A cancellation or a timeout ends the wait.
    async fn wait_for_switch(&mut self, table: &TableRef) -> SqlResult<()> {
        // The job may need what this transaction has written.
        if self.transaction().has_writes() {
            let text = format!(
                "the foreign keys of table \"{}\" are being checked for its new types",
                table.descriptor.name
            );
            return Err(SqlError::schema_conflict(text).with_hint("Run the transaction again."));
        }
        while self.newest_snapshot().await?.table(table.id).is_some_and(|now| now.version == table.version) {
            tokio::time::sleep(SWITCH_POLL).await;
        }
        self.plan_again(table).await
    }

    async fn confirm_shape(&mut self, table: &TableRef) -> SqlResult<()> {
        let txn = self.transaction();
        let stored = txn.get(reserved::descriptor_key(table.id)).await?;
        let stored = stored.map(|bytes| Descriptor::decode_checked(table.id, &bytes)).transpose()?;
        if let Some(DescriptorKind::Table(stored)) = stored.and_then(|descriptor| descriptor.kind)
            && stored.primary.id == table.descriptor.primary.id
        {
            return Ok(());
        }
        self.plan_again(table).await
    }

    /// Always fails, with an error that asks for another attempt at the statement by the newest catalog.
    async fn plan_again(&mut self, table: &TableRef) -> SqlResult<()> {
        self.services.catalog.refresh().await?;
        self.catalog = None;
        Err(self
            .transaction()
            .retry(format!("table \"{}\" has been rewritten", table.descriptor.name))
            .by_schema_change()
            .into())
    }

    /// Gives the transaction its copy of the rows, once for each version of the draft.
    async fn copy_draft(&mut self, table: &TableRef, snapshot: &CatalogSnapshot) -> SqlResult<()> {
        if self.txn.copied_drafts.contains(&(table.id, table.version)) {
            return Ok(());
        }
        let (txn, conversion) = (self.transaction(), Conversion::new(table)?);
        let old = conversion.old.codec.descriptor();

        let database = snapshot.database_by_id(old.database_id);
        let is_hidden = |domicile| database.is_some_and(|d| d.hides(domicile, txn.gateway_region()));
        if old.primary.domiciles().into_iter().any(is_hidden) {
            return Err(not_before_commit(&conversion, "its rows may not leave their regions"));
        }
        if !conversion.volatile_columns().is_empty() || old.filling_column().is_some() {
            return Err(not_before_commit(&conversion, "the values of a column are not known yet"));
        }

        copy_rows(&txn, &conversion, DRAFT_ROWS_MAX).await?;
        // The statement must see the copy, and another attempt at it must not take the copy back.
        txn.begin_statement();
        self.txn.copied_drafts.push((table.id, table.version));
        Ok(())
    }
}

pub(crate) fn reach(plan: &Plan, snapshot: &CatalogSnapshot) -> Reach {
    let mut reach = Reach::default();
    reach.read.extend(plan.versions.iter().map(|(id, _)| *id));
    for part in plan.parts() {
        match part {
            PlanKind::CopyFrom(copy) => reach.insert_into(snapshot, &copy.table),
            PlanKind::Insert(insert) if insert.on_conflict.is_none() => {
                reach.insert_into(snapshot, &insert.table)
            }
            PlanKind::Insert(insert) => reach.change(snapshot, &insert.table),
            PlanKind::Update(update) => reach.change(snapshot, &update.table),
            PlanKind::Delete(delete) => reach.change(snapshot, &delete.table),
            _ => {}
        }
    }
    let only_inserts = plan.parts().all(|part| match part {
        PlanKind::Insert(insert) => insert.on_conflict.is_none(),
        other => other.written_table().is_none(),
    });
    for leaf in plan.partitions.iter().flat_map(|tree| &tree.leaves) {
        if only_inserts {
            reach.insert_into(snapshot, &leaf.table)
        } else {
            reach.change(snapshot, &leaf.table)
        }
    }
    reach
}
