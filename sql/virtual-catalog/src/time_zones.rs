//! pg_timezone_names and pg_timezone_abbrevs, as of now.

use super::definition::{Rows, row};
use datum::datetime::zone_list;
use datum::{Datum, Interval};
use tables::SessionCatalog;

fn now(catalog: &SessionCatalog) -> i64 {
    catalog.session().map_or(0, |session| session.clock_micros())
}

fn offset(seconds: i32) -> Datum {
    Datum::Interval(Interval::new(0, 0, i64::from(seconds) * 1_000_000))
}

pub fn pg_timezone_names(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (name, r) in zone_list::names(now(catalog)) {
        row!(rows, { name: name, abbrev: r.abbreviation, utc_offset: offset(r.seconds), is_dst: r.is_dst });
    }
}

pub fn pg_timezone_abbrevs(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for r in zone_list::abbreviations(now(catalog)) {
        row!(rows, { abbrev: r.abbreviation, utc_offset: offset(r.seconds), is_dst: r.is_dst });
    }
}
