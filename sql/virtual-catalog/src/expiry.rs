//! meridian_catalog.row_expiry: the tables whose rows expire, and the status of their passes in each region.

use super::definition::{Rows, row};
use catalog::scheduler::Passes;
use datum::Datum;
use datum::datetime::civil::UNIX_EPOCH_MICROS;
use kv::Timestamp;
use tables::SessionCatalog;

fn time(at: Timestamp) -> Option<Datum> {
    (!at.is_zero()).then(|| Datum::Timestamptz((at.wall_ns / 1000).cast_signed() + UNIX_EPOCH_MICROS))
}

pub(super) fn row_expiry(rows: &mut Rows<'_>, catalog: &SessionCatalog, all: &[Passes], now: Timestamp) {
    let (snapshot, none) = (&catalog.snapshot, Passes::default());
    let Some(database) = snapshot.database_by_id(catalog.database_id) else { return };
    for (id, table) in snapshot.tables(catalog.database_id) {
        let Some(expiry) = table.expiry() else { continue };
        for domicile in table.primary.domiciles() {
            let passes = all.iter().find(|own| (own.table_id, own.domicile_id) == (id, domicile.0));
            let passes = passes.unwrap_or(&none);
            let is_planned = !expiry.is_paused() && passes.schedule == expiry.schedule();
            let state = match is_planned {
                _ if expiry.is_paused() => "paused",
                true if passes.has_failed => "failing",
                true if passes.due <= now => "due",
                _ => "waiting",
            };
            let overdue_seconds = if is_planned { passes.overdue_seconds(now) } else { 0 };

            rows.owners.push(table.owner);
            row!(rows, {
                schema_name: snapshot.schema_name(table.schema_id).unwrap_or_default(), table_name: &table.name,
                region: database.region_of(domicile), expression: expiry.expression(), schedule: expiry.schedule(),
                state: state, next_pass: time(passes.due).filter(|_| is_planned), last_pass: time(passes.succeeded),
                rows_deleted: passes.rows_deleted.cast_signed(), rows_left: passes.left.count.cast_signed(),
                oldest_row_seconds: passes.oldest_row_seconds(now).cast_signed(),
                overdue_seconds: overdue_seconds.cast_signed(), error: Some(&passes.error).filter(|text| !text.is_empty()),
            });
        }
    }
}
