//! The extensions that come with the program. Their functions exist in a database only once CREATE EXTENSION has named them.

mod ciphers;
pub mod citext;
pub mod citext_support;
mod des_passwords;
mod passwords;
pub mod pg_trgm;
mod pgp;
pub(crate) mod pgcrypto;
pub mod unaccent;
pub(crate) mod uuid_ossp;

use crate::table_functions::TableFunction;
use crate::{Function, Operator, Release, TypeId};

/// What CREATE EXTENSION can name.
pub struct Extension {
    pub name: &'static str,
    /// The only one that there is.
    pub version: &'static str,
    pub comment: &'static str,
    pub home: Home,
    pub functions: &'static [Function],
    pub table_functions: &'static [TableFunction],
    /// Functions of `pg_catalog`, without arguments, that may be called by the extension's schema too.
    pub aliases: &'static [&'static str],
    pub operators: &'static [Operator],
    pub since: Release,
}

impl Extension {
    /// The OIDs and names of its functions of both kinds.
    pub fn routines(&self) -> impl Iterator<Item = (u32, &'static str)> {
        let sets = self.table_functions.iter().map(|function| (function.oid, function.name));
        self.functions.iter().map(|function| (function.oid, function.name)).chain(sets)
    }

    /// The names and argument types of its functions and operators. No routine in its schema may have the same.
    pub fn signatures(&self) -> impl Iterator<Item = (&'static str, Vec<TypeId>)> {
        let functions = self.functions.iter().map(|own| (own.name, own.args.to_vec()));
        let sets = self.table_functions.iter().map(|own| (own.name, own.args.to_vec()));
        let aliases = self.aliases.iter().map(|name| (*name, Vec::new()));
        let operators =
            self.operators.iter().map(|own| (own.name, own.left.into_iter().chain([own.right]).collect()));
        functions.chain(sets).chain(aliases).chain(operators)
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
    Extension {
        name,
        version,
        comment,
        home,
        functions: &[],
        table_functions: &[],
        aliases: &[],
        operators: &[],
        since: Release::Earlier,
    }
}

/// Every database of PostgreSQL has this extension, and dumps and tools ask for it. No routine can be written in its language.
pub const PLPGSQL_OID: u32 = 13_004;

pub static EXTENSIONS: &[Extension] = &[
    Extension {
        since: Release::V0_9,
        ..extension("btree_gin", "1.3", Home::AnySchema, "the types of btree as keys of GIN indexes")
    },
    extension("btree_gist", "1.7", Home::AnySchema, "the types of btree as keys of GiST indexes"),
    Extension {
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

pub fn by_name(name: &str) -> Option<&'static Extension> {
    EXTENSIONS.iter().find(|extension| extension.name == name)
}

/// The extension without which no function of this name exists.
pub fn of_function(name: &str) -> Option<&'static Extension> {
    EXTENSIONS.iter().find(|extension| extension.routines().any(|(_, routine)| routine == name))
}

/// The extension without which the operator with this OID does not exist.
pub fn of_operator(oid: u32) -> Option<&'static Extension> {
    EXTENSIONS.iter().find(|extension| extension.operators.iter().any(|operator| operator.oid == oid))
}

/// The extension in whose schema a function of `pg_catalog` is found too.
pub fn of_alias(name: &str) -> Option<&'static Extension> {
    EXTENSIONS.iter().find(|extension| extension.aliases.contains(&name))
}
