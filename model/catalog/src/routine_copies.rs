//! Routines in the expressions of tables and domains: how the text names them, and the copies by which it is bound without a catalog.
//!
//! The text names a routine by a *mark* with its id, and so outlives a new name, a new overload and another search path. The names in
//! the routine's body are looked up when the copies are made, and mean the same ever after.
//!
//! An index keeps its copies until it is built again, because a writer must compute the entries that earlier writers have stored. A
//! table's own copies follow the routines.
//!
//! A dump may define a table before an object that one of these bodies names. The routine's copy is then *unresolved*: every call
//! fails, so no stored value depends on it, and the statement that creates the missing object completes the copies.

use crate::collation_rules::Rules;
use crate::routine::RoutineDescriptor;
use crate::view::NamedType;
use datum::TypeId;
use prost::Message;
use std::borrow::Cow;

const MARK: &str = "‹routine";
const MARK_END: char = '›';

/// To the parser it is an identifier.
pub fn mark(id: u32) -> String {
    format!("{MARK}{id}{MARK_END}")
}

pub fn from_mark(name: &str) -> Option<u32> {
    name.strip_prefix(MARK)?.strip_suffix(MARK_END)?.parse().ok()
}

/// The routines that have a mark in a text.
pub fn marked(text: &str) -> impl Iterator<Item = u32> + '_ {
    text.split(MARK).skip(1).filter_map(|rest| rest.split_once(MARK_END)?.0.parse().ok())
}

/// Puts names in the place of the marks.
pub fn name_marked<'t>(text: Cow<'t, str>, name: impl Fn(u32) -> Option<String>) -> Cow<'t, str> {
    let ids: Vec<u32> = marked(&text).collect();
    ids.into_iter().fold(text, |text, id| match name(id) {
        Some(name) => Cow::Owned(text.replace(&mark(id), &name)),
        None => text,
    })
}

#[derive(Clone, PartialEq, Message)]
pub struct RoutineCopy {
    #[prost(uint32, tag = "1")]
    pub id: u32,
    /// The schema in which a body has found it by name; empty if it was only named by its id.
    #[prost(string, tag = "2")]
    pub schema: String,
    #[prost(message, required, tag = "3")]
    pub routine: RoutineDescriptor,
    /// A key or a generated column calls it, and its body names an object that does not exist yet.
    #[prost(bool, tag = "4")]
    pub is_unresolved: bool,
}

/// The part of a catalog that some expressions need for their calls. A `qualifier` in it is the name of a schema.
#[derive(Clone, PartialEq, Message)]
pub struct RoutineCopies {
    #[prost(string, repeated, tag = "1")]
    pub search_path: Vec<String>,
    /// Those that are called, at any depth, and the other overloads of the names in their bodies.
    #[prost(message, repeated, tag = "2")]
    pub routines: Vec<RoutineCopy>,
    #[prost(message, repeated, tag = "3")]
    pub types: Vec<NamedType>,
    /// They have no `oid`.
    #[prost(message, repeated, tag = "4")]
    pub extensions: Vec<NamedType>,
    #[prost(message, repeated, tag = "5")]
    pub collations: Vec<NamedType>,
    #[prost(message, repeated, tag = "6")]
    pub collation_rules: Vec<Rules>,
    /// That of the session which made the first copies. Keys are computed in it, and so are generated columns without a writer.
    #[prost(string, tag = "7")]
    pub time_zone: String,
    /// The configurations and dictionaries of text search that literals name. Each `qualifier` is the type of its literal.
    #[prost(message, repeated, tag = "8")]
    pub search_objects: Vec<NamedType>,
    /// The version of PostgreSQL whose built-in functions the bodies have found (`PostgresVersion::stored`).
    #[prost(uint32, tag = "1818")]
    pub stored_version: u32,
    /// A key or a generated column needs the extended evaluator (`planner::bind::lowering`), which release 0.9 lacks.
    #[prost(bool, tag = "790")]
    pub is_extended: bool,
}

impl RoutineCopies {
    pub fn routine(&self, id: u32) -> Option<&RoutineDescriptor> {
        self.routines.iter().find(|copy| copy.id == id).map(|copy| &copy.routine)
    }

    pub fn routine_ids(&self) -> impl Iterator<Item = u32> {
        self.routines.iter().map(|copy| copy.id)
    }

    pub fn unresolved_ids(&self) -> Vec<u32> {
        self.routines.iter().filter(|copy| copy.is_unresolved).map(|copy| copy.id).collect()
    }

    /// The text search configuration that the routines use where they name none. It is the search object without a name.
    pub fn default_configuration(&self) -> Option<u32> {
        self.search_objects.iter().find(|named| named.name.is_empty()).map(|named| named.oid)
    }

    /// Notes that the routines need the extended evaluator, which runs them with this default configuration.
    pub fn set_extended(&mut self, default_configuration: Option<u32>) {
        self.is_extended = true;
        self.search_objects
            .extend(default_configuration.map(|oid| NamedType { oid, ..NamedType::default() }));
    }

    /// Marks exactly these routines as unresolved.
    pub fn with_unresolved(mut self, ids: &[u32]) -> RoutineCopies {
        self.routines.iter_mut().for_each(|copy| copy.is_unresolved = ids.contains(&copy.id));
        self
    }

    /// The types of the catalog that the routines need. One may come several times.
    pub fn named_types(&self) -> impl Iterator<Item = TypeId> {
        let of_bodies = self.types.iter().filter_map(|named| TypeId(named.oid).catalog_type());
        self.routines.iter().flat_map(|copy| copy.routine.named_types()).chain(of_bodies)
    }

    /// Adds a routine, unless it is there.
    pub fn add_routine(&mut self, id: u32, schema: &str, routine: &RoutineDescriptor) {
        match self.routines.iter_mut().find(|copy| copy.id == id) {
            Some(copy) if copy.schema.is_empty() => schema.clone_into(&mut copy.schema),
            Some(_) => {}
            None => self.routines.push(RoutineCopy {
                id,
                schema: schema.to_owned(),
                routine: routine.without_rights(),
                is_unresolved: false,
            }),
        }
    }

    /// Adds what only `other` has.
    pub fn merge(&mut self, other: &RoutineCopies) {
        self.is_extended |= other.is_extended;
        other.routines.iter().for_each(|copy| self.add_routine(copy.id, &copy.schema, &copy.routine));
        other.types.iter().for_each(|named| add_once(&mut self.types, named.clone()));
        other.extensions.iter().for_each(|named| add_once(&mut self.extensions, named.clone()));
        other.search_objects.iter().for_each(|named| add_once(&mut self.search_objects, named.clone()));
        other.collations.iter().for_each(|named| add_once(&mut self.collations, named.clone()));
        other.collation_rules.iter().for_each(|rules| add_once(&mut self.collation_rules, rules.clone()));
    }
}

pub fn add_once<T: PartialEq>(list: &mut Vec<T>, item: T) {
    if !list.contains(&item) {
        list.push(item);
    }
}
