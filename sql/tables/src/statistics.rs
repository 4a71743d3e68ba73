//! The statistics of a table as a router holds them, and which of their values it may hold.

use crate::residency;
use catalog::statistics::{PartValues, Spread, TableCounts};
use catalog::{DatabaseDescriptor, TableDescriptor};
use kv::DomicileId;
use parking_lot::Mutex;
use planner::statistics::{ColumnStatistics, TableStatistics};
use prost::Message;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Whether values of a table's rows in `domicile` may come to `region`.
pub fn may_travel(
    database: &DatabaseDescriptor,
    table: &TableDescriptor,
    domicile: DomicileId,
    region: &str,
) -> bool {
    residency::rule_against(database, table, domicile, region).is_none()
}

/// The values of parts, by their domicile.
pub type ValuesByPart = BTreeMap<DomicileId, PartValues>;

/// Statistics by table id.
pub type Analyses = BTreeMap<u32, Arc<Analysis>>;

/// What one ANALYZE has found in a table.
pub struct Analysis {
    pub counts: TableCounts,
    /// Those that have come to this router.
    pub values: ValuesByPart,
    /// The router's.
    region: String,
    last_fitted: Mutex<Option<Fitted>>,
}

/// Statistics as they apply to one version of a table and its database.
struct Fitted {
    database: Arc<DatabaseDescriptor>,
    table: Arc<TableDescriptor>,
    statistics: Arc<TableStatistics>,
}

impl Analysis {
    pub fn new(counts: TableCounts, values: ValuesByPart, region: &str) -> Analysis {
        Analysis { counts, values, region: region.to_owned(), last_fitted: Mutex::default() }
    }

    pub fn stored_bytes(&self) -> usize {
        self.counts.encoded_len() + self.values.values().map(Message::encoded_len).sum::<usize>()
    }

    /// What holds for the table as it is now. The same descriptors get the same `Arc`, by which plans tell a change.
    pub fn fit(
        &self,
        database: &Arc<DatabaseDescriptor>,
        table: &Arc<TableDescriptor>,
    ) -> Option<Arc<TableStatistics>> {
        if !self.counts.describe(table) {
            return None;
        }

        let mut last = self.last_fitted.lock();
        last.take_if(|last| !Arc::ptr_eq(&last.table, table) || !Arc::ptr_eq(&last.database, database));
        let fitted = last.get_or_insert_with(|| Fitted {
            database: database.clone(),
            table: table.clone(),
            statistics: Arc::new(self.decode(database, table)),
        });
        Some(fitted.statistics.clone())
    }

    fn decode(&self, database: &DatabaseDescriptor, table: &TableDescriptor) -> TableStatistics {
        // The values of some regions would mislead about the others, so it takes those of all or none.
        let filled = self.counts.parts.iter().filter(|part| part.rows > 0);
        let parts: Option<Vec<_>> = filled
            .map(|part| {
                let domicile = DomicileId(part.domicile_id);
                let is_shown = table.primary.domiciles().contains(&domicile)
                    && may_travel(database, table, domicile, &self.region);
                Some((part.rows, self.values.get(&domicile).filter(|_| is_shown)?))
            })
            .collect();

        let rows = self.counts.rows();
        let columns = table.columns.iter().filter(|column| column.is_public()).filter_map(|column| {
            let counts = self.counts.of(column)?;
            let spread =
                parts.as_ref().and_then(|parts| Spread::of(table, column, parts)).unwrap_or_default();
            let statistics = ColumnStatistics {
                null_fraction: rows.saturating_sub(counts.present) as f64 / rows.max(1) as f64,
                distinct: counts.distinct.max(spread.common.len() as u64) as f64,
                width_bytes: counts.bytes as f64 / counts.present.max(1) as f64,
                common: spread.common,
                histogram: spread.histogram,
            };
            Some((column.id, statistics))
        });
        TableStatistics { rows: rows as f64, columns: columns.collect() }
    }
}
