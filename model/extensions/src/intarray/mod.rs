//! The extension intarray: arrays of integers as lists and sets, and boolean queries for them.

mod query;
mod index;
mod functions;
#[cfg(test)]
mod tests;

use crate::held_text;
use datum::extensions::{Class, ClassOption, Codec, Extension, Inverted, SIGLEN, Type};
use datum::{TypeId, extension_type};
use query::QUERY_INT;

const INTS: TypeId = TypeId::INT4_ARRAY;

const TYPES: &[Type] =
    &[extension_type!(12914, "query_int", Codec::new(query::parse, held_text::write, held_text::is_valid))];

const fn class(oid: u32, name: &'static str, method: &'static str) -> Class {
    let inverted = Inverted {
        terms: index::terms,
        operators: &[("&&", INTS), ("@>", INTS), ("<@", INTS), ("=", INTS), ("@@", QUERY_INT)],
        commutators: &[("~~", "@@")],
        search: index::search,
    };
    Class {
        is_default: false,
        exclusion_operators: &["&&"],
        inverted: Some(inverted),
        ..Class::new(oid, name, method, INTS)
    }
}

const CLASSES: &[Class] = &[
    Class {
        is_default: true,
        options: &[ClassOption { name: "numranges", min: 1, max: 252, multiple_of: 1 }],
        ..class(15_390, "gist__int_ops", "gist")
    },
    Class { options: &[SIGLEN], ..class(15_391, "gist__intbig_ops", "gist") },
    class(15_392, "gin__int_ops", "gin"),
];

pub const EXTENSION: Extension = Extension {
    types: TYPES,
    functions: functions::FUNCTIONS,
    operators: functions::OPERATORS,
    classes: CLASSES,
    ..Extension::new("intarray", "1.5", "functions, operators and indexes for arrays of integers")
};
