//! Name rows: they keep names unique, and let a router find a descriptor without reading the others.
//!
//! ```text
//! /system/65/1/ database, kind, schema, name   -> id of the descriptor (of its table, for an index)
//! ```
//! They follow from the descriptors, and exist from `Feature::IndependentChanges` on.

use crate::{DescriptorKind, RoutineDescriptor};
use kv::{DomicileId, Key, Span, encoding, key};
use std::collections::BTreeSet;
use std::fmt;

pub const TABLE_NAMES: u32 = 65;

/// As a TEMPLATE these names mean an empty database, so no new database may have them.
pub const EMPTY_TEMPLATES: [&str; 2] = ["template0", "template1"];

/// Objects of one kind share their names. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum NameKind {
    Database = 1,
    Role = 2,
    Schema = 3,
    Type = 4,
    Module = 5,
    Routine = 6,
    /// Tables, sequences and indexes. They come last, so that one span holds all else of a database.
    Relation = 100,
}

/// A name in its scope. `database` and `schema` are 0 for an object that lies in none.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Name {
    pub database: u32,
    pub kind: NameKind,
    pub schema: u32,
    pub name: String,
}

impl Name {
    fn new(database: u32, kind: NameKind, schema: u32, name: &str) -> Name {
        Name { database, kind, schema, name: name.to_owned() }
    }

    pub fn database(name: &str) -> Name {
        Name::new(0, NameKind::Database, 0, name)
    }

    pub fn role(name: &str) -> Name {
        Name::new(0, NameKind::Role, 0, name)
    }

    pub fn schema(database: u32, name: &str) -> Name {
        Name::new(database, NameKind::Schema, 0, name)
    }

    pub fn module(database: u32, name: &str) -> Name {
        Name::new(database, NameKind::Module, 0, name)
    }

    pub fn of_type(database: u32, schema: u32, name: &str) -> Name {
        Name::new(database, NameKind::Type, schema, name)
    }

    /// Overloads share a name, so the numbers of the types of the inputs follow it.
    pub fn routine(routine: &RoutineDescriptor) -> Name {
        let types: Vec<String> = routine.signature().iter().map(|ty| ty.0.to_string()).collect();
        let name = format!("{}({})", routine.name, types.join(","));
        Name { database: routine.database_id, kind: NameKind::Routine, schema: routine.schema_id, name }
    }

    pub fn relation(database: u32, schema: u32, name: &str) -> Name {
        Name::new(database, NameKind::Relation, schema, name)
    }

    pub fn key(&self) -> Key {
        let mut out = prefix(&[self.database, self.kind as u32, self.schema]);
        encoding::put_bytes(&mut out, self.name.as_bytes());
        out.into()
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            NameKind::Database => "database",
            NameKind::Role => "role",
            NameKind::Schema => "schema",
            NameKind::Type => "type",
            NameKind::Module => "policy module",
            NameKind::Routine => "routine",
            NameKind::Relation => "relation",
        };
        write!(f, "{kind} \"{}\"", self.name)
    }
}

/// The names that a descriptor claims. An index that a job builds has its name already.
pub fn of(descriptor: &DescriptorKind) -> BTreeSet<Name> {
    use DescriptorKind as Kind;
    let name = match descriptor {
        Kind::Table(table) if !table.dropped => {
            let coming = table.other_indexes().filter(|_| !table.is_draft());
            let indexes = table.all_indexes().chain(coming).filter(|index| index.is_named());
            let names = indexes.map(|index| &index.name).chain([&table.name]);
            return names.map(|name| Name::relation(table.database_id, table.schema_id, name)).collect();
        }
        Kind::Sequence(d) if !d.dropped => Name::relation(d.database_id, d.schema_id, &d.name),
        Kind::Database(d) if !d.dropped => Name::database(&d.name),
        Kind::Schema(d) => Name::schema(d.database_id, &d.name),
        Kind::Role(d) => Name::role(&d.name),
        Kind::Enum(d) => Name::of_type(d.database_id, d.schema_id, &d.name),
        Kind::PolicyModule(d) => Name::module(d.database_id, &d.name),
        Kind::Routine(d) => Name::routine(d),
        Kind::Table(_) | Kind::Sequence(_) | Kind::Database(_) | Kind::Cluster(_) => return BTreeSet::new(),
    };
    BTreeSet::from([name])
}

pub fn encode_id(id: u32) -> Vec<u8> {
    id.to_be_bytes().to_vec()
}

/// The id in a name row; `None` if the value is malformed.
pub fn decode_id(value: &[u8]) -> Option<u32> {
    value.try_into().ok().map(u32::from_be_bytes)
}

pub fn all_span() -> Span {
    Span::prefix(&prefix(&[]))
}

/// The names in a database; for 0, those of roles and databases.
pub fn database_span(database: u32) -> Span {
    Span::prefix(&prefix(&[database]))
}

/// The names in a database but those of its relations.
pub fn span_without_relations(database: u32) -> Span {
    Span::new(prefix(&[database]), prefix(&[database, NameKind::Relation as u32]))
}

/// The names of the routines in all schemas of a database.
pub fn routines_span(database: u32) -> Span {
    Span::prefix(&prefix(&[database, NameKind::Routine as u32]))
}

/// The names of one kind in one scope.
pub fn span(database: u32, kind: NameKind, schema: u32) -> Span {
    Span::prefix(&prefix(&[database, kind as u32, schema]))
}

fn prefix(parts: &[u32]) -> Vec<u8> {
    let mut out = key::index_prefix(DomicileId::SYSTEM, TABLE_NAMES, 1);
    parts.iter().for_each(|part| encoding::put_u32(&mut out, *part));
    out
}
