//! Runs REINDEX SCHEMA and REINDEX DATABASE as one transaction for each table, so that the other tables can be changed meanwhile.

use crate::session::Session;
use planner::parse::ddl::Ddl;
use planner::parse::reindex::{Reindex, Reindexed};
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::{Retry, SqlResult};
use tables::snapshot::Lack;

/// The ids of the indexed tables that the statement may mean. Partitions share the group of their root.
fn table_groups(catalog: &SessionCatalog, statement: &Reindex) -> Vec<Vec<u32>> {
    let schema = match &statement.object {
        Reindexed::Schema(name) => Some(name.as_str()),
        Reindexed::Database(_) => None,
        Reindexed::Index(_) | Reindexed::Table(_) | Reindexed::System(_) => return Vec::new(),
    };

    let snapshot = &catalog.snapshot;
    let mut groups: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for (id, table) in snapshot.tables(catalog.database_id) {
        let is_in_schema = schema.is_none() || snapshot.schema_name(table.schema_id).as_deref() == schema;
        if is_in_schema && table.all_indexes().any(|index| index.is_named()) {
            let ancestors = std::iter::successors(Some(id), |id| snapshot.table(*id)?.descriptor.parent_id());
            groups.entry(ancestors.last().unwrap_or(id)).or_default().push(id);
        }
    }
    groups.into_values().collect()
}

impl Session {
    /// Says whether it has run the statement, which must be a transaction by itself. A single table is left to the caller.
    ///
    /// # Errors
    /// For the client. The tables before the failed one stay rebuilt.
    pub(super) async fn reindex_each(&mut self, statement: &Reindex, text: &Arc<str>) -> SqlResult<bool> {
        let (_, groups) = self.look_up(None, |catalog| table_groups(catalog, statement)).await?;
        if groups.len() < 2 {
            return Ok(false);
        }

        for table_ids in groups {
            let ddl = Ddl::Reindex(Reindex { table_ids: Some(table_ids), ..statement.clone() });
            self.shield.reopen()?;

            let mut attempt = 1;
            while let Err(error) = self.reindex_group(&ddl, text).await {
                if attempt >= self.attempts_max() {
                    return Err(error.with_retry(Retry::Never));
                }
                attempt += 1;
                self.recover(error, true).await?;
            }
        }
        Ok(true)
    }

    async fn reindex_group(&mut self, ddl: &Ddl, text: &Arc<str>) -> SqlResult<()> {
        let database = self.database_id;
        let (catalog, ()) =
            self.look_up(None, |catalog| catalog.snapshot.need(Lack::Database(database))).await?;
        Box::pin(self.use_catalog(&catalog.snapshot)).await?;
        Box::pin(self.ddl(&catalog, text, ddl)).await?;
        Box::pin(self.commit()).await
    }
}
