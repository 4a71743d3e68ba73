//! Read-only transactions that must get to their end whatever others do meanwhile, such as pg_dump's.
//!
//! Two things move a reader's timestamp, which fails once rows that it has read have changed: a newer catalog, and a value within
//! its uncertainty. A READ ONLY block that names REPEATABLE READ or SERIALIZABLE keeps the catalog of its first query, and its
//! LOCK TABLE waits the uncertainty out. From then on it reads like AS OF SYSTEM TIME: old versions by the catalog of their time,
//! with the privileges of the present, and without need of a lease.

use super::Session;
use crate::error::{SqlError, SqlResult, SqlState};
use crate::policy;
use crate::seam::SessionCatalog;
use crate::snapshot::CatalogSnapshot;
use catalog::descriptor::privilege;
use catalog::{ColumnDescriptor, TableDescriptor};
use planner::parse::ddl::ObjectName;
use planner::{CatalogView, Relation};
use std::sync::Arc;

impl Session {
    /// Whether the transaction is of this kind.
    pub(super) fn is_long_read(&self) -> bool {
        self.txn.read_only && self.txn.wants_snapshot && self.txn.as_of.is_none() && !self.txn.catalog_changed
    }

    /// The catalog that the transaction keeps, with the privileges of `newest`; `newest` itself if it keeps none.
    pub(super) fn kept_or(&mut self, newest: Arc<CatalogSnapshot>) -> Arc<CatalogSnapshot> {
        let is_long_read = self.is_long_read();
        let Some(kept) = self.txn.kept_catalog.as_mut().filter(|_| is_long_read) else { return newest };

        if kept.privileges_version.unwrap_or(kept.version) != newest.version {
            Arc::make_mut(kept).take_privileges(&newest);
        }
        if let Some(txn) = &self.txn.txn {
            // The present policies decide whether rows may leave their region.
            txn.set_catalog_version(newest.version);
        }
        kept.clone()
    }

    /// LOCK TABLE IN ACCESS SHARE MODE. It locks nothing, since a snapshot stays readable when its tables are changed or dropped.
    ///
    /// # Errors
    /// 42809, 42501.
    pub(super) async fn lock_for_reading(
        &mut self,
        catalog: &SessionCatalog,
        names: &[ObjectName],
    ) -> SqlResult<()> {
        for name in names {
            match catalog.relation(name.schema.as_deref(), &name.name) {
                Some(Relation::Table(table)) => {
                    catalog.need(table.id, privilege::SELECT)?;
                    if self.is_long_read()
                        && let Some(warning) = left_out_of_dump(catalog, name, &table.descriptor)
                    {
                        self.notice(warning);
                    }
                }
                // The binder has refused unknown names.
                Some(Relation::Virtual(_)) | None => {}
                Some(Relation::Sequence { .. }) => {
                    let text = format!("cannot lock relation \"{}\"", name.name);
                    return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, text));
                }
            }
        }

        if self.is_long_read() {
            self.use_catalog(&catalog.snapshot).await?;
            self.transaction().outwait_uncertainty().await;
        }
        Ok(())
    }
}

/// A warning of what pg_catalog cannot say about a table. pg_dump locks each table that it dumps, and prints the warnings.
fn left_out_of_dump(
    catalog: &SessionCatalog,
    name: &ObjectName,
    table: &TableDescriptor,
) -> Option<SqlError> {
    let mut lost = Vec::new();
    if catalog.snapshot.database_by_id(table.database_id).is_some_and(|d| !d.regions.is_empty()) {
        lost.push("its locality".to_owned());
    }
    if policy::all_uses(table).next().is_some() {
        lost.push("its policies".to_owned());
    }
    let is_hidden = |c: &&ColumnDescriptor| c.hidden && c.is_public() && Some(c.id) != table.row_id();
    lost.extend(table.columns.iter().filter(is_hidden).map(|c| format!("hidden column \"{}\"", c.name)));

    (!lost.is_empty()).then(|| {
        let text = format!("a dump of table \"{name}\" leaves out {}", lost.join(", "));
        SqlError::warning(SqlState::WARNING, text)
            .with_hint("Keep the output of SHOW CREATE TABLE, and COPY hidden columns by name.")
    })
}
