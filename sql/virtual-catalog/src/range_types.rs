//! `pg_range`, and the rows of `pg_type` for the range types that users make.

use super::definition::{Rows, row};
use super::types;
use catalog::EnumDescriptor;
use datum::operator_class::OperatorClass;
use datum::range_types::{BUILT_IN, RangeType};
use datum::{TypeId, collation};
use tables::SessionCatalog;

/// For each of `BUILT_IN`, the OIDs of the functions that PostgreSQL names for its canonical form and for the distance of two bounds.
const FUNCTIONS: [(u32, u32); 6] =
    [(3914, 3922), (0, 3924), (0, 3929), (0, 3930), (3915, 3925), (3928, 3923)];

/// The range types and multirange types of the session's database.
fn of_users(catalog: &SessionCatalog) -> impl Iterator<Item = (TypeId, RangeType, &EnumDescriptor)> {
    let all = catalog.snapshot.enum_descriptors(catalog.database_id);
    all.filter_map(|(id, descriptor)| Some((TypeId(id), TypeId(id).range_type()?, &**descriptor)))
}

pub fn pg_range(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let mut add =
        |kind: RangeType, subtype: TypeId, named_collation: u32, (canonical, distance): (u32, u32)| {
            let class = OperatorClass::default_for(kind.subtype).map_or(0, |class| class.oid);
            let collation =
                Some(named_collation).filter(|oid| *oid != 0).or(collation::of_type(kind.subtype));
            row!(rows, {
                rngtypid: kind.range, rngsubtype: subtype, rngmultitypid: kind.multirange, rngsubopc: class,
                rngcollation: collation.unwrap_or(0), rngcanonical: canonical, rngsubdiff: distance,
            });
        };

    for (kind, functions) in BUILT_IN.into_iter().zip(FUNCTIONS) {
        add(kind, kind.subtype, 0, functions);
    }
    for (id, kind, descriptor) in of_users(catalog) {
        let Some(definition) = descriptor.definition.as_ref().filter(|_| id == kind.range) else { continue };
        let Some(bound) = definition.columns.first() else { continue };
        add(kind, bound.sql_type().declared().id, bound.collation_id, (0, definition.distance_function));
    }
}

pub fn pg_type(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, _, EnumDescriptor { name, schema_id, owner, .. }) in of_users(catalog) {
        let kind = if id.is_range() { b'r' } else { b'm' };
        types::type_row(rows, id, &types::Named { name, schema: *schema_id, owner: *owner, kind });
        types::array_row(rows, catalog, id, name, *schema_id, *owner);
    }
}
