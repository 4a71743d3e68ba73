//! The OIDs of primary keys, unique and exclusion constraints.
//!
//! A descriptor has one number for such a constraint and its index. Tools join `pg_depend` and `pg_description` to several catalogs by the
//! OID alone, and would take the one for the other. So the catalog shows the constraint under a number that follows from the index's.

use catalog::TableDescriptor;
use datum::Datum;
use datum::catalog_types::OBJECT_IDS_END;

/// No type has a number from here to the next multiple (`datum::catalog_types`).
const FIRST: u32 = 5 * OBJECT_IDS_END;

/// The OID of the constraint that an index belongs to.
pub fn of_index(index_oid: u32) -> u32 {
    FIRST + index_oid
}

/// The inverse of `of_index`.
pub fn index_of(oid: u32) -> Option<u32> {
    oid.checked_sub(FIRST).filter(|oid| *oid < OBJECT_IDS_END)
}

/// The OID that the catalog shows for one of `TableDescriptor::constraints`.
pub fn shown(table: &TableDescriptor, oid: u32) -> u32 {
    if table.all_indexes().any(|index| index.oid == oid) { of_index(oid) } else { oid }
}

/// If a call asks about such a constraint: its arguments with the number that the descriptor has.
pub fn stored_arguments(function: &str, args: &[Datum]) -> Option<Vec<Datum>> {
    let [Datum::Oid(oid), rest @ ..] = args else { return None };
    let stored = Datum::Oid(index_of(*oid)?);
    match (function, rest.first().and_then(Datum::as_str)) {
        ("pg_get_constraintdef", _) => Some([&[stored][..], rest].concat()),
        ("obj_description", None | Some("pg_constraint")) => Some(vec![stored, Datum::text("pg_constraint")]),
        _ => None,
    }
}
