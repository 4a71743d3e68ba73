//! meridian_catalog.columnar_replicas: how far the columnar copies of tables are.

use super::definition::{Rows, row, texts};
use catalog::TableDescriptor;
use catalog::copies::CopySurvey;
use catalog::wishes::WishRow;
use datum::Datum;
use std::collections::BTreeMap;
use tables::SessionCatalog;

/// Whether the cluster needs to be asked.
pub(super) fn are_wished(catalog: &SessionCatalog) -> bool {
    let snapshot = &catalog.snapshot;
    snapshot.databases().any(|(id, _)| snapshot.tables(id).any(|(_, table)| table.has_columnar_copy()))
}

/// A partitioned table shows the sum of its partitions.
pub(super) fn columnar_replicas(rows: &mut Rows<'_>, catalog: &SessionCatalog, survey: &CopySurvey) {
    let snapshot = &catalog.snapshot;
    let bigint = |number: u64| i64::try_from(number).unwrap_or(i64::MAX);
    for (database_id, database) in snapshot.databases() {
        let tables: BTreeMap<u32, &TableDescriptor> =
            snapshot.tables(database_id).map(|(id, table)| (id, &**table)).collect();
        for (id, table) in tables.iter().filter(|(_, table)| table.has_columnar_copy()) {
            let progress = survey.progress(&leaves(&tables, *id));
            let (share, schema) =
                (progress.share(), snapshot.schema_name(table.schema_id).unwrap_or_default());
            row!(rows, {
                database_name: &database.name, schema_name: &schema, table_name: &table.name,
                replicas: table.columnar_replicas() as i32, available: !progress.has_gap, progress: Datum::Float8(share),
                stores: texts(progress.stores.iter().map(ToString::to_string)), rows: bigint(progress.rows),
                bytes: bigint(progress.file_bytes), waiting_for: progress.waiting_for,
            });
        }
    }
}

/// The wishes of the tables that hold the rows of one.
fn leaves(tables: &BTreeMap<u32, &TableDescriptor>, id: u32) -> Vec<WishRow> {
    let (mut found, mut next) = (Vec::new(), vec![id]);
    while let Some(id) = next.pop() {
        let Some(table) = tables.get(&id) else { continue };
        found.extend(WishRow::of(id, table));
        next.extend(table.members().iter().map(|member| member.table_id));
    }
    found
}
