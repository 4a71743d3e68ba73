//! The indexes of a snapshot: one ordered set that files the id of each entry under several keys.

use super::entry::{Entry, Object, Place};
use super::mention::Mention;
use catalog::TableDescriptor;
use imbl::OrdSet;
use std::sync::Arc;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Key {
    Name(Place, Arc<str>),
    Databases,
    Roles,
    Modules,
    /// Tables that are being rewritten: every statement asks for them.
    Rewritten,
    InDatabase(u32),
    InSchema(u32),
    SchemasOf(u32),
    EnumsOf(u32),
    UsesEnum(u32),
    /// The table with an index or a constraint of this OID.
    HasElement(u32),
    /// Tables of a schema with a constraint of this name.
    HasConstraint(u32, Arc<str>),
    Has(Mention),
}

#[derive(Clone, Default)]
pub(super) struct Index(OrdSet<(Key, u32)>);

impl Index {
    /// Files `new` in the place of `old`. Most changes of a table leave most of its keys alone.
    pub fn replace(&mut self, id: u32, old: Option<&Entry>, new: Option<&Entry>) {
        let [old, new] = [old, new].map(|entry| entry.map(keys).unwrap_or_default());
        for key in old.iter().filter(|key| new.binary_search(key).is_err()) {
            self.0.remove(&(key.clone(), id));
        }
        for key in new.into_iter().filter(|key| old.binary_search(key).is_err()) {
            self.0.insert((key, id));
        }
    }

    /// In ascending order.
    pub fn ids(&self, key: Key) -> impl Iterator<Item = u32> {
        self.0.range((key.clone(), 0)..=(key, u32::MAX)).map(|(_, id)| *id)
    }
}

/// Sorted.
fn keys(entry: &Entry) -> Vec<Key> {
    let (place, _) = entry.place();
    let mut keys: Vec<Key> = entry.names().map(|name| Key::Name(place, name.into())).collect();
    keys.extend(entry.database_id().map(Key::InDatabase));
    keys.extend(entry.schema_id().map(Key::InSchema));

    match &entry.object {
        Object::Database(_) => keys.push(Key::Databases),
        Object::Role(_) => keys.push(Key::Roles),
        Object::PolicyModule(_) => keys.push(Key::Modules),
        Object::Schema(schema) => keys.push(Key::SchemasOf(schema.database_id)),
        Object::Enum(ty) => keys.push(Key::EnumsOf(ty.database_id)),
        Object::Sequence(sequence) => keys.extend(Mention::of_sequence(sequence).map(Key::Has)),
        Object::Table(table) => add_table_keys(&mut keys, table),
    }
    keys.sort_unstable();
    keys.dedup();
    keys
}

fn add_table_keys(keys: &mut Vec<Key>, table: &TableDescriptor) {
    keys.extend(table.rewrite.as_ref().map(|_| Key::Rewritten));
    keys.extend(table.enums.iter().map(|used| Key::UsesEnum(used.type_id)));
    keys.extend(table.all_indexes().map(|index| Key::HasElement(index.oid)));
    for (name, oid) in table.constraints() {
        keys.extend([Key::HasElement(oid), Key::HasConstraint(table.schema_id, name.as_str().into())]);
    }
    keys.extend(Mention::of_table(table).map(Key::Has));
}
