//! The declaration of an extension, and the extensions of this crate. The crate `extensions` has the others.
//!
//! All come with the program. Their members exist in a database only once CREATE EXTENSION has named them.

mod ciphers;
pub mod citext;
pub mod citext_support;
mod classes;
mod des_passwords;
mod passwords;
pub mod pg_trgm;
mod pgp;
pub(crate) mod pgcrypto;
mod registry;
mod types;
pub mod unaccent;
pub(crate) mod uuid_ossp;

pub use classes::{Class, ClassOption, Inverted, Nearest, SIGLEN};
pub(crate) use registry::Lookup;
pub use registry::{
    added, aggregates, all, by_name, called, casts, class, functions, install, nearest, of_alias,
    of_function, of_operator, of_routine, row_function, type_named,
};
pub use types::{Codec, Modifier, Order, TYPE_OIDS, Type, Wire, WireTexts};

use crate::functions::Parameter;
use crate::table_functions::TableFunction;
use crate::types::TypeInfo;
use crate::{Aggregate, Cast, Function, Operator, Release, TypeId};

/// What CREATE EXTENSION can name.
pub struct Extension {
    pub name: &'static str,
    /// The only one that there is.
    pub version: &'static str,
    pub comment: &'static str,
    pub home: Home,
    /// The extensions that a database must have first.
    pub requires: &'static [&'static str],
    pub types: &'static [Type],
    pub functions: &'static [Function],
    /// The OIDs of those functions whose first argument is a row. A NULL does not know its fields, so where the binder does, it adds
    /// a last argument for `RowType::from_datum`. It also checks the domains in a resulting row. An operator with such an OID
    /// becomes a call of the function.
    pub row_functions: &'static [u32],
    pub table_functions: &'static [TableFunction],
    pub aggregates: &'static [Aggregate],
    /// The names of functions whose arguments a call may name, each with its parameters.
    pub parameters: &'static [(&'static str, &'static [Parameter])],
    /// Functions of `pg_catalog`, without arguments, that may be called by the extension's schema too.
    pub aliases: &'static [&'static str],
    /// The catalog shows the function with the same OID, if there is one, as that of an operator.
    pub operators: &'static [Operator],
    /// Each is from or to one of its types. Casts through text and between arrays need no entry.
    pub casts: &'static [Cast],
    pub classes: &'static [Class],
    /// It counts for all members, which need no `since` of their own.
    pub since: Release,
}

impl Extension {
    /// An extension of release 0.10 without members, which any schema can take.
    pub const fn new(name: &'static str, version: &'static str, comment: &'static str) -> Extension {
        Extension {
            name,
            version,
            comment,
            home: Home::AnySchema,
            requires: &[],
            types: &[],
            functions: &[],
            row_functions: &[],
            table_functions: &[],
            aggregates: &[],
            parameters: &[],
            aliases: &[],
            operators: &[],
            casts: &[],
            classes: &[],
            since: Release::V0_10,
        }
    }

    /// The OIDs and names of its functions of all kinds.
    pub fn routines(&self) -> impl Iterator<Item = (u32, &'static str)> {
        let sets = self.table_functions.iter().map(|own| (own.oid, own.name));
        let aggregates = self.aggregates.iter().map(|own| (own.oid, own.name));
        self.functions.iter().map(|own| (own.oid, own.name)).chain(sets).chain(aggregates)
    }

    /// The names and argument types of its functions and operators. No routine in its schema may have the same.
    pub fn signatures(&self) -> impl Iterator<Item = (&'static str, Vec<TypeId>)> {
        let functions = self.functions.iter().map(|own| (own.name, own.args.to_vec()));
        let sets = self.table_functions.iter().map(|own| (own.name, own.args.to_vec()));
        let aggregates = self.aggregates.iter().map(|own| (own.name, own.args.to_vec()));
        let aliases = self.aliases.iter().map(|name| (*name, Vec::new()));
        let operators =
            self.operators.iter().map(|own| (own.name, own.left.into_iter().chain([own.right]).collect()));
        functions.chain(sets).chain(aggregates).chain(aliases).chain(operators)
    }

    /// Its types, and those of their arrays.
    pub fn type_infos(&self) -> impl Iterator<Item = &'static TypeInfo> {
        let types: &'static [Type] = self.types;
        types.iter().flat_map(|own| [&own.info, &own.array])
    }
}

/// Where an extension lies.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Home {
    AnySchema,
    /// In `pg_catalog`, once it is created.
    Catalog,
    /// In `pg_catalog` of every database from the start, with this OID. It cannot be changed or dropped.
    BuiltIn(u32),
    /// What it brings is always there. CREATE EXTENSION records nothing, so no dump names it and no tool takes it for installed.
    Nowhere,
}

const fn extension(
    name: &'static str,
    version: &'static str,
    home: Home,
    comment: &'static str,
) -> Extension {
    Extension { home, since: Release::Earlier, ..Extension::new(name, version, comment) }
}

/// Every database of PostgreSQL has this extension, and dumps and tools ask for it. No routine can be written in its language.
pub const PLPGSQL_OID: u32 = 13_004;

static OWN: &[Extension] = &[
    Extension {
        since: Release::V0_9,
        ..extension("btree_gin", "1.3", Home::AnySchema, "the types of btree as keys of GIN indexes")
    },
    extension("btree_gist", "1.7", Home::AnySchema, "the types of btree as keys of GiST indexes"),
    Extension {
        types: citext::TYPES,
        functions: citext_support::FUNCTIONS,
        ..extension(citext::NAME, "1.6", Home::AnySchema, "text that compares without regard to case")
    },
    extension("citus", "12.1", Home::Nowhere, "distributed and reference tables, which need no extension"),
    extension(
        "pg_stat_statements",
        "1.10",
        Home::BuiltIn(13_003),
        "statistics of the statements that have run",
    ),
    Extension {
        functions: pg_trgm::FUNCTIONS,
        operators: pg_trgm::OPERATORS,
        since: Release::V0_9,
        ..extension(
            pg_trgm::NAME,
            "1.6",
            Home::AnySchema,
            "similarity of texts, and indexes for LIKE, by trigrams",
        )
    },
    Extension {
        since: Release::V0_10,
        ..extension("pgaudit", "1.7", Home::AnySchema, "the audit log, whose settings also work without it")
    },
    Extension {
        functions: pgcrypto::FUNCTIONS,
        table_functions: pgcrypto::TABLE_FUNCTIONS,
        aliases: &["gen_random_uuid"],
        ..extension("pgcrypto", "1.3", Home::AnySchema, "hashes, password hashes and ciphers")
    },
    extension("plpgsql", "1.0", Home::BuiltIn(PLPGSQL_OID), "PL/pgSQL procedural language"),
    Extension {
        functions: unaccent::FUNCTIONS,
        since: Release::V0_9,
        ..extension(
            unaccent::NAME,
            "1.1",
            Home::AnySchema,
            "a dictionary of text search that removes accents",
        )
    },
    Extension {
        functions: uuid_ossp::FUNCTIONS,
        ..extension("uuid-ossp", "1.1", Home::AnySchema, "UUIDs of versions 1, 3, 4 and 5")
    },
];
