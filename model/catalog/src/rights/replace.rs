//! Gives the rights on an object to other roles, for a cluster in which the same roles have other ids.

use crate::descriptor::{DescriptorKind, Grant};

/// Replaces every owner, grantee and grantor of an object of a database, and the roles of its row-security policies. `new` is also
/// asked about PUBLIC.
pub fn replace_roles(object: &mut DescriptorKind, new: &mut dyn FnMut(u32) -> u32) {
    let mut roles: Vec<&mut u32> = Vec::new();
    let mut lists: Vec<&mut Vec<Grant>> = Vec::new();
    match object {
        DescriptorKind::Database(d) => {
            for set in &mut d.default_privileges {
                set.replace_roles(new);
            }
            roles.push(&mut d.owner);
            for extension in &mut d.extensions {
                roles.push(&mut extension.owner);
                lists.extend(extension.function_grants.values_mut().map(|list| &mut list.grants));
            }
            roles.extend(d.collations.iter_mut().chain(d.locale.as_deref_mut()).map(|own| &mut own.owner));
            roles.extend(d.search_objects.iter_mut().map(|own| &mut own.owner));
            roles.extend(d.publications.iter_mut().map(|own| &mut own.owner));
            roles.extend(d.subscriptions.iter_mut().map(|own| &mut own.owner));

            let languages = d.language_grants.iter_mut().chain(d.other_language_grants.values_mut());
            lists.extend(languages.map(|usage| &mut usage.grants));
            lists.push(&mut d.grants);
        }
        DescriptorKind::Schema(d) => (roles, lists) = (vec![&mut d.owner], vec![&mut d.grants]),
        DescriptorKind::Sequence(d) => (roles, lists) = (vec![&mut d.owner], vec![&mut d.grants]),
        DescriptorKind::Routine(d) => (roles, lists) = (vec![&mut d.owner], vec![&mut d.grants]),
        DescriptorKind::Table(d) => {
            (roles, lists) = (vec![&mut d.owner], vec![&mut d.grants]);
            let policies = d.row_security.iter_mut().flat_map(|security| &mut security.policies);
            roles.extend(policies.flat_map(|policy| &mut policy.roles));
        }
        DescriptorKind::Enum(d) => {
            roles.push(&mut d.owner);
            lists.extend(d.usage_grants.iter_mut().map(|usage| &mut usage.grants));
        }
        DescriptorKind::PolicyModule(d) => roles.push(&mut d.owner),
        DescriptorKind::Role(_) | DescriptorKind::Cluster(_) => {}
    }

    let granted = lists.into_iter().flatten().flat_map(|grant| [&mut grant.grantee, &mut grant.grantor]);
    for role in roles.into_iter().chain(granted) {
        *role = new(*role);
    }
}
