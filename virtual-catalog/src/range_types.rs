//! `pg_range`.

use super::definition::{Rows, row};
use datum::operator_class::OperatorClass;
use datum::range_types::BUILT_IN;

/// For each of `BUILT_IN`, the OIDs of the functions that PostgreSQL names for its canonical form and for the distance of two bounds.
const FUNCTIONS: [(u32, u32); 6] =
    [(3914, 3922), (0, 3924), (0, 3929), (0, 3930), (3915, 3925), (3928, 3923)];

pub fn pg_range(rows: &mut Rows<'_>) {
    for (kind, (canonical, distance)) in BUILT_IN.into_iter().zip(FUNCTIONS) {
        let class = OperatorClass::default_for(kind.subtype).map_or(0, |class| class.oid);
        row!(rows, {
            rngtypid: kind.range, rngsubtype: kind.subtype, rngmultitypid: kind.multirange, rngsubopc: class,
            rngcanonical: canonical, rngsubdiff: distance,
        });
    }
}
