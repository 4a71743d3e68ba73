//! Which other objects a descriptor needs.

use catalog::rights::{self, predefined};
use catalog::{Descriptor, DescriptorKind, reserved};
use datum::TypeId;
use std::collections::BTreeSet;

/// The object of a descriptor, unless it is dropped.
pub fn living(descriptor: Option<&Descriptor>) -> Option<&DescriptorKind> {
    descriptor?.kind.as_ref().filter(|kind| match kind {
        DescriptorKind::Table(table) => !table.dropped,
        DescriptorKind::Sequence(sequence) => !sequence.dropped,
        DescriptorKind::Database(database) => !database.dropped,
        _ => true,
    })
}

/// The databases, schemas, roles, types, routines and modules without which an object cannot be, except those that nobody can drop.
pub fn needed_by(object: &DescriptorKind) -> BTreeSet<u32> {
    let mut ids = BTreeSet::new();
    let mut add = |guarded: rights::Object<'_>, holders: &[u32]| {
        ids.extend(guarded.roles());
        ids.extend(holders.iter().copied());
    };
    match object {
        DescriptorKind::Database(d) => {
            add(rights::Object::database(d), &d.named_by_listed().collect::<Vec<_>>())
        }
        DescriptorKind::Schema(d) => add(rights::Object::schema(d), &[d.database_id]),
        DescriptorKind::Sequence(d) => add(rights::Object::sequence(d), &[d.database_id, d.schema_id]),
        DescriptorKind::Table(d) => {
            add(rights::Object::table(d), &[d.database_id, d.schema_id]);
            let types = d.columns.iter().filter(|c| !c.is_leaving()).filter_map(|c| c.declared_type());
            ids.extend(types.map(TypeId::descriptor_id).chain([d.of_type]));
            ids.extend(tables::policy::all_uses(d).map(|used| used.module));
            ids.extend(d.called_routine_ids());
            for policy in d.row_policies() {
                ids.extend(policy.roles.iter().copied().chain(policy.other_relation_ids()));
                ids.extend(
                    policy
                        .expressions()
                        .flat_map(|query| query.enum_ids())
                        .map(|id| TypeId(id).descriptor_id()),
                );
            }
            for trigger in &d.triggers {
                let types = trigger.condition.iter().flat_map(|query| query.enum_ids());
                ids.extend(trigger.routine_ids().chain(types.map(|id| TypeId(id).descriptor_id())));
            }
            for view in d.view.iter() {
                ids.extend(view.relation_ids().chain(view.enum_ids().map(|id| TypeId(id).descriptor_id())));
            }
        }
        DescriptorKind::Enum(d) => {
            add(rights::Object::user_type(d), &[d.database_id, d.schema_id]);
            ids.extend(d.definition.iter().flat_map(|own| own.named_types()).map(TypeId::descriptor_id));
            ids.extend(d.called_routine_ids());
        }
        DescriptorKind::Routine(d) => {
            add(rights::Object::routine(d), &[d.database_id, d.schema_id]);
            ids.extend(d.needed_ids());
        }
        DescriptorKind::PolicyModule(d) => ids.extend([d.database_id, d.owner]),
        DescriptorKind::Role(d) => ids.extend(d.member_of.iter().copied()),
        DescriptorKind::Cluster(_) => {}
    }

    ids.retain(|id: &u32| ![0, reserved::ROOT_ROLE_ID].contains(id) && !predefined::contains(*id));
    ids
}
