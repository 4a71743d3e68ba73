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
    /// Tables that are being rewritten, other than by a reshard: every statement asks for them.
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
    /// Relations of a database that have this name, or an index or a constraint with it.
    Called(u32, Arc<str>),
    /// The table or view with a default, a rule, a row-security policy, a trigger or a statistics object of this OID.
    HasPart(u32),
    /// Tables that refer to this table or are its partitions, or whose column owns this sequence.
    Uses(u32),
    RoutinesOf(u32),
    /// Those among them that are operators.
    OperatorsOf(u32),
    /// The routines that cannot be without this object.
    RoutineNeeds(u32),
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

    /// All that is filed under this key and under later ones.
    pub fn starting_at(&self, key: Key) -> impl Iterator<Item = &(Key, u32)> {
        self.0.range((key, 0)..)
    }
}

/// `pg_attrdef.oid`: there is no other number for a default.
pub fn default_oid(table: u32, column: u32) -> u32 {
    table.wrapping_shl(11).wrapping_add(column)
}

/// Sorted.
fn keys(entry: &Entry) -> Vec<Key> {
    let (place, _) = entry.place();
    let mut keys: Vec<Key> = entry.names().map(|name| Key::Name(place, name.into())).collect();
    keys.extend(entry.database_id().map(Key::InDatabase));
    keys.extend(entry.schema_id().map(Key::InSchema));
    if entry.is_relation() {
        keys.extend(entry.names().map(|name| Key::Called(place.0, name.into())));
    }

    match &entry.object {
        Object::Database(_) => keys.push(Key::Databases),
        Object::Role(_) => keys.push(Key::Roles),
        Object::PolicyModule(_) => keys.push(Key::Modules),
        Object::Schema(schema) => keys.push(Key::SchemasOf(schema.database_id)),
        Object::Enum(ty) => keys.push(Key::EnumsOf(ty.database_id)),
        Object::Routine(routine) => {
            keys.push(Key::RoutinesOf(routine.database_id));
            keys.extend(routine.operator.as_ref().map(|_| Key::OperatorsOf(routine.database_id)));
            keys.extend(routine.needed_ids().map(Key::RoutineNeeds));
        }
        Object::Sequence(sequence) => keys.extend(Mention::of_sequence(sequence).map(Key::Has)),
        Object::Table(table) => {
            add_table_keys(&mut keys, table);
            add_search_keys(&mut keys, entry.id, table);
        }
    }
    keys.sort_unstable();
    keys.dedup();
    keys
}

fn add_table_keys(keys: &mut Vec<Key>, table: &TableDescriptor) {
    keys.extend(table.rewrite.as_ref().filter(|own| own.reshard.is_none()).map(|_| Key::Rewritten));
    keys.extend(table.enums.iter().map(|used| Key::UsesEnum(used.type_id)));
    keys.extend(table.all_indexes().map(|index| Key::HasElement(index.oid)));
    for (name, oid) in table.constraints() {
        keys.extend([Key::HasElement(oid), Key::HasConstraint(table.schema_id, name.as_str().into())]);
    }
    keys.extend(Mention::of_table(table).map(Key::Has));
}

fn add_search_keys(keys: &mut Vec<Key>, id: u32, table: &TableDescriptor) {
    let of_not_nulls =
        table.not_null_options.values().map(|options| &options.name).filter(|name| !name.is_empty());
    let names = table.constraints().map(|(name, _)| name).chain(of_not_nulls);
    keys.extend(names.map(|name| Key::Called(table.database_id, name.as_str().into())));

    let computed =
        table.columns.iter().filter(|column| column.default_sql.is_some() || column.generated_sql.is_some());
    keys.extend(computed.map(|column| Key::HasPart(default_oid(id, column.id))));
    keys.extend(table.view.iter().map(|view| Key::HasPart(view.rule_oid)));
    keys.extend(table.row_policies().iter().map(|policy| Key::HasPart(policy.oid)));
    keys.extend(table.triggers.iter().map(|trigger| Key::HasPart(trigger.oid)));
    keys.extend(table.statistics_objects().map(|object| Key::HasPart(object.oid)));

    keys.extend(table.all_parent_ids().map(Key::Uses));
    keys.extend(table.triggers.iter().flat_map(|trigger| trigger.other_relation_ids()).map(Key::Uses));
    keys.extend(
        table.columns.iter().map(|column| column.owned_sequence).filter(|id| *id != 0).map(Key::Uses),
    );
    for key in &table.foreign_keys {
        keys.extend(
            key.derived.iter().map(|derived| derived.partition_id).chain([key.parent_id]).map(Key::Uses),
        );
    }
}
