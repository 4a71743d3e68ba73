//! What a statement does first if one of its tables is being rewritten.
//!
//! A conversion has no inverse, so writers of the new shape cannot keep the old one right for routers that are a version behind.
//! In the last stage before the switch, each statement therefore reads the table's descriptor in its transaction. Serializability
//! then orders the transaction before the switch, or the statement sees the switch and is planned again.

use super::Session;
use crate::compiled::rewrite::conversion::Conversion;
use crate::compiled::rewrite::draft::{copy_rows, not_before_commit};
use crate::error::SqlResult;
use crate::snapshot::CatalogSnapshot;
use catalog::rewrite::RewriteStage;
use catalog::{Descriptor, DescriptorKind, reserved};
use planner::{Plan, TableRef};
use std::sync::Arc;

/// Rows of a draft that a transaction copies at most. It holds up other schema changes meanwhile.
const DRAFT_ROWS_MAX: usize = 100_000;

impl Session {
    /// As `use_catalog`, for a statement that reads or writes rows.
    ///
    /// # Errors
    /// 40001, which asks for another attempt: a table has switched to its new shape. 0A000: a draft cannot be used.
    pub(super) async fn use_tables(&mut self, plan: &Plan, snapshot: &Arc<CatalogSnapshot>) -> SqlResult<()> {
        self.use_catalog(snapshot).await?;
        // A read of the past goes by the catalog of its time.
        if self.txn.as_of.is_some() {
            return Ok(());
        }

        for table in snapshot.rewritten_tables() {
            if !plan.versions.iter().any(|(id, _)| *id == table.id) {
                continue;
            }
            match table.descriptor.rewrite_stage() {
                Some(RewriteStage::Draft) => Box::pin(self.copy_draft(&table, snapshot)).await?,
                Some(RewriteStage::Switching) => Box::pin(self.confirm_shape(&table)).await?,
                _ => {}
            }
        }
        Ok(())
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

        self.services.catalog.refresh().await?;
        self.txn.overlay = None;
        self.catalog = None;
        Err(txn.retry(format!("table \"{}\" has been rewritten", table.descriptor.name)).into())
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
