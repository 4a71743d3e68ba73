//! The operator classes that extensions declare. Their OIDs are fixed, because indexes store them.

use crate::terms::{Groups, Term};
use crate::{Datum, DatumError, Function, TypeId};

/// An operator class. It is the only member of a family with the same name and OID.
pub struct Class {
    pub oid: u32,
    pub name: &'static str,
    /// The name of its access method.
    pub method: &'static str,
    pub input: TypeId,
    pub is_default: bool,
    pub options: &'static [ClassOption],
    /// The operators that an exclusion constraint of GiST may name, of `=`, `<>` and `&&`. Its index is never inverted.
    pub exclusion_operators: &'static [&'static str],
    /// A class of GIN needs it. A class of GiST without it makes a btree, in the type's own order.
    pub inverted: Option<Inverted>,
    /// A class of `hnsw` or `ivfflat` needs it.
    pub nearest: Option<Nearest>,
}

impl Class {
    /// The default class of a method for a type.
    pub const fn new(oid: u32, name: &'static str, method: &'static str, input: TypeId) -> Class {
        Class {
            oid,
            name,
            method,
            input,
            is_default: true,
            options: &[],
            exclusion_operators: &[],
            inverted: None,
            nearest: None,
        }
    }
}

/// An integer option that tunes PostgreSQL's index. It is checked and forgotten.
pub struct ClassOption {
    pub name: &'static str,
    pub min: i64,
    pub max: i64,
    pub multiple_of: i64,
}

/// The length of GiST's signatures.
pub const SIGLEN: ClassOption = ClassOption { name: "siglen", min: 1, max: 2024, multiple_of: 1 };

/// How a vector index encodes values, and orders them by their distance from a query.
pub struct Nearest {
    /// The operator of the distance.
    pub operator: &'static str,
    pub dimensions_max: i32,
    /// The code of a value that is not NULL. Its bytes are on disk.
    pub code: fn(&Datum) -> Result<Vec<u8>, DatumError>,
    /// Takes a query and `operator`, and prepares the query for `estimate`. SQL can call neither function.
    pub probe: &'static Function,
    /// Takes a code and a prepared query, and returns a float8 that orders values roughly as their distances do.
    pub estimate: &'static Function,
}

/// How an inverted index lists and finds values. A search may find more values than meet its condition, never fewer.
pub struct Inverted {
    /// The terms of a value that is not NULL, in any order. Their bytes are on disk.
    pub terms: fn(&Datum) -> Result<Vec<Term>, DatumError>,
    /// The operators that `search` serves. Each has the indexed value on its left, and an operand of this type on its right.
    pub operators: &'static [(&'static str, TypeId)],
    /// Operators with the indexed value on their right, each with the operator that says the same of exchanged operands.
    /// The pairs that `inverted::Class::commutator` knows, such as `@>` and `<@`, need no entry.
    pub commutators: &'static [(&'static str, &'static str)],
    /// The terms that a value must have to meet an operator with an operand that is not NULL.
    pub search: fn(&str, &Datum) -> Result<Groups, DatumError>,
}
