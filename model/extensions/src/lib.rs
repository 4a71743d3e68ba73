//! The extensions that need no more than `datum::extensions::Extension` lets them declare: types, functions, operators, casts and
//! operator classes. Pure: no clock, no I/O.
//!
//! Only the binary depends on this crate, so an edit here rebuilds neither `datum` nor the planner. Stored data holds the OIDs of
//! types and operator classes, the bytes of values, and their sort keys and terms, so none of these may change.

mod boolean_query;
mod function_operator;
mod held_text;
mod members;
mod strict_array;
#[cfg(test)]
mod search_check;

mod amcheck;
mod cube;
mod earthdistance;
mod fuzzystrmatch;
mod hstore;
mod intarray;
mod ltree;
mod pg_cron;
mod vector;

use datum::extensions::Extension;

/// The binary gives these to `datum::extensions::install`.
pub static ALL: &[Extension] = &[
    amcheck::EXTENSION,
    cube::EXTENSION,
    earthdistance::EXTENSION,
    fuzzystrmatch::EXTENSION,
    hstore::EXTENSION,
    intarray::EXTENSION,
    ltree::EXTENSION,
    pg_cron::EXTENSION,
    vector::EXTENSION,
];

#[cfg(test)]
mod tests {
    use super::*;
    use datum::extensions::TYPE_OIDS;
    use datum::operator_class::OperatorClass;
    use datum::{aggregates, functions, operators, table_functions};
    use std::collections::HashSet;

    fn assert_distinct<T: std::hash::Hash + Eq + Clone + std::fmt::Debug>(
        items: impl IntoIterator<Item = T>,
    ) {
        let mut seen = HashSet::new();
        for item in items {
            assert!(seen.insert(item.clone()), "{item:?} is there twice");
        }
    }

    #[test]
    fn members_have_their_own_oids_and_signatures() {
        datum::extensions::install(ALL);

        let built_in = functions::all().map(|own| own.oid).chain(aggregates::all().map(|own| own.oid));
        let built_in = built_in.chain(table_functions::all().map(|own| own.oid));
        assert_distinct(built_in.chain(ALL.iter().flat_map(Extension::routines).map(|(oid, _)| oid)));
        assert_distinct(operators::all().map(|own| own.oid));
        assert_distinct(operators::all().map(|own| (own.name, own.left, own.right)));
        assert_distinct(ALL.iter().flat_map(Extension::signatures));
        assert_distinct(datum::extensions::all().flat_map(Extension::type_infos).map(|info| info.id.0));

        for class in ALL.iter().flat_map(|extension| extension.classes) {
            assert_eq!(OperatorClass::by_oid(class.oid).map(|found| found.name), Some(class.name));
            assert!(class.method != "gin" || class.inverted.is_some(), "{}", class.name);
        }
        for ty in ALL.iter().flat_map(|extension| extension.types) {
            assert!(TYPE_OIDS.contains(&ty.info.id.0) && ty.info.id.0.is_multiple_of(2), "{}", ty.info.name);
        }
    }

    /// A stored expression finds every extension, so an overload of a built-in scalar function could change its meaning.
    #[test]
    fn no_scalar_function_has_the_name_of_a_built_in_one() {
        for function in ALL.iter().flat_map(|extension| extension.functions) {
            assert!(functions::by_name(function.name).is_empty(), "{}", function.name);
        }
    }
}
