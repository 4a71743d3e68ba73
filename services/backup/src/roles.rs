//! Matches the roles of a backup with those of this cluster. A restore creates missing roles, and never changes existing ones.

use crate::history::bare_role;
use crate::options::NAME_BYTES_MAX;
use crate::remarks::listing;
use crate::transplant::{Lineage, Owners, Selection};
use catalog::access::AccessConfig;
use catalog::backup::RestoreOptions;
use catalog::descriptor::StoredSetting;
use catalog::{Descriptor, DescriptorKind, RoleDescriptor, reserved, rights};
use std::collections::{BTreeMap, BTreeSet};

pub type RolesById = BTreeMap<u32, RoleDescriptor>;

pub struct Roles {
    /// The roles of the backup. A role that was renamed since has its present name, and no two have the same name.
    pub backup: RolesById,
    /// The names that the renamed ones had.
    former_names: BTreeMap<u32, String>,
    present: RolesById,
    lineage: Lineage,
}

impl rights::Roles for Roles {
    fn find_role(&self, id: u32) -> Option<&RoleDescriptor> {
        self.present.get(&id)
    }
}

impl Roles {
    pub fn new(backup: &[Descriptor], present: &[Descriptor], lineage: Lineage) -> Roles {
        let (mut backup, present, mut former_names) = (roles_in(backup), roles_in(present), BTreeMap::new());
        for (id, role) in backup.iter_mut().filter(|_| lineage == Lineage::SameCluster) {
            if let Some(same) = present.get(id).filter(|own| own.name != role.name) {
                former_names.insert(*id, std::mem::replace(&mut role.name, same.name.clone()));
            }
        }

        let mut roles = Roles { backup, former_names, present, lineage };
        roles.rename_displaced();
        roles
    }

    /// Renames each dropped role whose name another role of the backup has taken, since that one would get its objects and privileges.
    /// The new name depends on the old id, so a repeated step or a later restore finds the role that this one creates.
    fn rename_displaced(&mut self) {
        let taken: BTreeSet<String> =
            self.former_names.keys().map(|id| self.backup[id].name.clone()).collect();
        let mut names: BTreeSet<String> = self.backup.values().map(|role| role.name.clone()).collect();
        for (id, role) in &mut self.backup {
            if self.present.contains_key(id) || !taken.contains(&role.name) {
                continue;
            }
            let numbered = |attempt: usize| {
                let suffix = format!("_dropped_{}", *id as usize + attempt);
                format!(
                    "{}{suffix}",
                    &role.name[..role.name.floor_char_boundary(NAME_BYTES_MAX - suffix.len())]
                )
            };
            let free = (0..=names.len()).map(numbered).find(|name| names.insert(name.clone()));
            let free = free.expect("there are more candidates than taken names");
            self.former_names.insert(*id, std::mem::replace(&mut role.name, free));
        }
    }

    /// From the ids in the backup to those of the existing roles. The first superuser is this cluster's, if no other has its name.
    pub fn existing_ids(&self) -> BTreeMap<u32, u32> {
        let by_name: BTreeMap<&str, u32> =
            self.present.iter().map(|(id, role)| (role.name.as_str(), *id)).collect();
        let here = |(id, role): (&u32, &RoleDescriptor)| {
            Some((*id, *by_name.get(role.name.as_str()).or((*id == reserved::ROOT_ROLE_ID).then_some(id))?))
        };
        self.backup.iter().filter_map(here).collect()
    }

    pub fn owners(&self, database_owner: u32) -> Owners {
        let superusers =
            self.present.keys().copied().filter(|id| rights::may(self, *id, rights::Need::Superuser).is_ok());
        Owners { ids: self.existing_ids(), administrators: superusers.chain([database_owner]).collect() }
    }

    /// The roles that a part of one database needs, without any attribute.
    pub fn needed_by(&self, database_id: u32, selection: &Selection) -> RolesById {
        let named = selection.role_ids();
        let bare = self.backup.iter().map(|(id, role)| (*id, bare_role(role, database_id)));
        bare.filter(|(id, role)| named.contains(id) || !role.settings.is_empty()).collect()
    }

    pub fn remarks_for_database(&self, needed: &RolesById) -> Vec<String> {
        let ids = self.existing_ids();
        let missing = needed.iter().filter(|(id, _)| !ids.contains_key(id)).map(|(_, role)| &role.name);
        let created = listing("roles are created without login, password or memberships", missing);
        created.into_iter().chain(self.name_changes(needed)).collect()
    }

    pub fn remarks_for_cluster(&self) -> Vec<String> {
        let (ids, mut remarks) = (self.existing_ids(), self.name_changes(&self.backup));
        for (old_id, id) in &ids {
            let (old, Some(role)) = (&self.backup[old_id], self.present.get(id)) else { continue };
            let mut lacking = Vec::new();
            let groups = rights::memberships(&Members(&self.present), *id);
            for group in &rights::memberships(&Members(&self.backup), *old_id) {
                let here = if rights::predefined::contains(*group) { Some(group) } else { ids.get(group) };
                if here.is_none_or(|id| !groups.contains(id)) {
                    lacking.push(self.backup.get(group).map_or("a predefined role", |own| own.name.as_str()));
                }
            }
            let settings =
                old.settings.iter().filter(|own| own.database_id == 0 && !role.settings.contains(own));

            let exists = format!("role \"{}\" already exists", role.name);
            if attributes(old) != attributes(role) {
                remarks.push(format!("{exists}, and keeps its present password and attributes"));
            }
            remarks.extend(listing(&format!("{exists}, and is not made a member of"), lacking));
            let names = settings.map(|own| &own.name);
            remarks.extend(listing(&format!("{exists}, and these settings of it are not restored"), names));
        }
        remarks
    }

    /// The login rules of the backup, unless this cluster has the same.
    pub fn other_login_rules(&self) -> Option<&AccessConfig> {
        login_rules(&self.backup).filter(|old| Some(*old) != login_rules(&self.present))
    }

    /// Says whether the login rules of the backup are restored. They name addresses, which may differ in this cluster.
    pub fn remark_on_login_rules(&self, options: &RestoreOptions) -> Option<String> {
        self.other_login_rules()?;
        let outcome = match login_rules(&self.present).and_then(|own| own.hba.as_ref()) {
            Some(_) => "are not restored, because this cluster has its own",
            None if options.restores_login_rules => "apply to all new connections",
            None => "are not restored, because login_rules is off, so every role logs in with its password",
        };
        Some(format!("the login rules and token providers of the backup {outcome}"))
    }

    /// Names the audit settings of the backup that this cluster has set differently.
    pub fn remark_on_audit_settings(&self) -> Option<String> {
        let present = audit_settings(&self.present);
        let mut differing = audit_settings(&self.backup);
        differing.retain(|old| present.iter().any(|own| own.name == old.name && own.value != old.value));
        listing("this cluster keeps its own audit settings", differing.iter().map(|old| &old.name))
    }

    /// Remarks on the roles that have other names now, and on the names that belong to other roles now.
    fn name_changes(&self, among: &RolesById) -> Vec<String> {
        let renaming = |(id, old): (&u32, &String)| {
            Some(format!("role \"{old}\" is now called \"{}\"", among.get(id)?.name))
        };
        let ids = self.existing_ids();
        let is_replaced =
            |id: &u32| self.lineage == Lineage::SameCluster && ids.get(id).is_some_and(|new| new != id);
        let replaced = among.iter().filter(|(id, _)| is_replaced(id)).map(|(_, role)| &role.name);
        let replaced = listing(
            "newer roles get the objects and privileges of the dropped roles of their names",
            replaced,
        );
        self.former_names.iter().filter_map(renaming).chain(replaced).collect()
    }
}

fn login_rules(roles: &RolesById) -> Option<&AccessConfig> {
    roles.get(&reserved::ROOT_ROLE_ID)?.access.as_deref()
}

/// The settings of ALTER SYSTEM, all of which belong to the audit log.
pub fn audit_settings(roles: &RolesById) -> Vec<StoredSetting> {
    let of_root = roles.get(&reserved::ROOT_ROLE_ID).into_iter().flat_map(|root| &root.settings);
    of_root.filter(|setting| setting.database_id == StoredSetting::WHOLE_CLUSTER).cloned().collect()
}

struct Members<'r>(&'r RolesById);

impl rights::Roles for Members<'_> {
    fn find_role(&self, id: u32) -> Option<&RoleDescriptor> {
        self.0.get(&id)
    }
}

fn attributes(role: &RoleDescriptor) -> RoleDescriptor {
    let mut bare = RoleDescriptor {
        name: String::new(),
        settings: Vec::new(),
        access: None,
        declaration: None,
        ..role.clone()
    };
    bare.map_memberships(|_| None);
    bare
}

pub fn roles_in(descriptors: &[Descriptor]) -> RolesById {
    let role = |own: &Descriptor| match &own.kind {
        Some(DescriptorKind::Role(role)) => Some((own.id, role.clone())),
        _ => None,
    };
    descriptors.iter().filter_map(role).collect()
}
