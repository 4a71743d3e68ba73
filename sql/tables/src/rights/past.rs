//! Makes the catalog by which the past is read: the definitions of that time, with the privileges of the present.
//! `past_access` also requires those of that time.

use crate::snapshot::{CatalogSnapshot, Entry, History, Object, Superseded};
use catalog::rights::Acl;
use catalog::view::ViewDefinition;
use catalog::{Descriptor, DescriptorKind, RoutineDescriptor, TableDescriptor};
use std::collections::HashMap;
use std::sync::Arc;

impl CatalogSnapshot {
    /// Returns this earlier catalog as statements use it. `present` must have loaded all its objects that still exist.
    pub fn seen_from(&self, present: &CatalogSnapshot) -> CatalogSnapshot {
        let mut shown = self.clone();
        shown.take_privileges(present);
        shown.close_dropped(present);
        shown.history = Some(Arc::new(History { then: self.clone(), present: present.clone() }));
        shown
    }

    /// Who was allowed to read then may not be now: roles, and the owners, grants and row-level security of what is still
    /// there, are those of `present`.
    pub fn take_privileges(&mut self, present: &CatalogSnapshot) {
        self.privileges_version = Some(present.version);
        let old: Vec<u32> = self.roles().map(|(id, _)| id).collect();
        old.into_iter().for_each(|id| self.remove(id));

        for (id, role) in present.roles() {
            self.put(Descriptor::new(id, DescriptorKind::Role((**role).clone())));
        }

        // A module would lose its loaded code, and has no grants.
        let own = self.clone();
        let changed = own.all_loaded().filter(|entry| present.loaded(entry.id) != Some(*entry));
        for entry in changed.filter(|entry| !matches!(entry.object, Object::PolicyModule(_))) {
            let now = present.guarded(entry.id).map(Acl::of);
            if now != own.guarded(entry.id).map(Acl::of)
                && let Some(now) = now
            {
                self.set_acl(entry.id, now);
            }
            self.take_row_security(entry.id, present);
            self.take_function_grants(entry, present);
        }
    }

    /// The descriptor of a database lists the grants on the functions of its extensions.
    fn take_function_grants(&mut self, entry: &Entry, present: &CatalogSnapshot) {
        let Some((old, now)) = self.database_by_id(entry.id).zip(present.database_by_id(entry.id)) else {
            return;
        };
        let mut new = (**old).clone();
        for extension in &mut new.extensions {
            if let Some(now) = now.extension(&extension.name) {
                extension.function_grants.clone_from(&now.function_grants);
            }
        }
        if new != **old {
            let descriptor = Descriptor::new(entry.id, DescriptorKind::Database(new));
            self.put(Descriptor { version: entry.version, ..descriptor });
        }
    }

    fn take_row_security(&mut self, id: u32, present: &CatalogSnapshot) {
        let Some(old) = self.table(id) else { return };
        let Some(now) =
            present.table(id).filter(|now| now.descriptor.row_security != old.descriptor.row_security)
        else {
            return;
        };
        let table = TableDescriptor {
            row_security: now.descriptor.row_security.clone(),
            ..(*old.descriptor).clone()
        };
        self.put(Descriptor { version: old.version, ..Descriptor::new(id, DescriptorKind::Table(table)) });
    }

    /// Leaves tables and sequences that are gone to their owners. The catalog does not keep what was revoked before the drop.
    ///
    /// A view that has been redefined counts as gone: its present grants were given for its present query and options.
    /// Calls of routines run their present definitions, for the same reason.
    fn close_dropped(&mut self, present: &CatalogSnapshot) {
        let is_gone =
            |old: &Entry| present.entry(old.id).is_none_or(|now| plain_view(now) != plain_view(old));
        let gone = self.all_loaded().filter(|e| e.schema_id().is_some() && is_gone(e));
        let owners: Vec<_> = gone.filter_map(|e| Some((e.id, self.guarded(e.id)?.owner))).collect();
        let relation_ids = owners.iter().map(|(id, _)| *id).filter(|id| self.table(*id).is_some()).collect();
        let bordered = present.databases().filter(|(_, database)| !database.super_regions.is_empty());
        let databases = bordered.map(|(id, database)| (id, Arc::clone(database))).collect();
        self.superseded = Arc::new(Superseded { relation_ids, databases, ..self.changed_routines(present) });

        for (id, owner) in owners {
            self.set_acl(id, Acl::initial(owner, 0));
        }
    }

    fn changed_routines(&self, present: &CatalogSnapshot) -> Superseded {
        let name_of = |own: &RoutineDescriptor| (own.schema_id, own.name.clone(), own.signature());
        let named = present.all_loaded().filter_map(routine).filter(|(_, now)| now.cast.is_none());
        let by_name: HashMap<_, _> = named.map(|(id, now)| (name_of(now), (id, now))).collect();

        let mut changed = Superseded::default();
        for (id, old) in self.all_loaded().filter_map(routine) {
            // A routine that its owner has dropped and created again counts as replaced.
            let namesake = by_name.get(&name_of(old)).copied();
            let recreated = namesake.filter(|(_, new)| new.owner == old.owner && new.result == old.result);
            let successor = present.loaded(id).and_then(routine).or(recreated);

            if successor.is_none_or(|(own_id, _)| namesake.is_some_and(|(other_id, _)| other_id != own_id)) {
                changed.unnamed_routine_ids.insert(id);
            }
            if let Some((_, now)) = successor.filter(|(_, now)| *now != old) {
                let (name, schema_id) = (old.name.clone(), old.schema_id);
                changed.routines.insert(id, Arc::new(RoutineDescriptor { name, schema_id, ..now.clone() }));
            }
        }
        changed
    }

    fn set_acl(&mut self, id: u32, acl: Acl) {
        if let Some((version, kind)) = self.entry(id).and_then(|e| Some((e.version, e.with_acl(acl)?))) {
            self.put(Descriptor { version, ..Descriptor::new(id, kind) });
        }
    }
}

fn routine(entry: &Entry) -> Option<(u32, &RoutineDescriptor)> {
    if let Object::Routine(routine) = &entry.object { Some((entry.id, routine)) } else { None }
}

fn plain_view(entry: &Entry) -> Option<&ViewDefinition> {
    match &entry.object {
        Object::Table(table) if table.is_plain_view() => table.view.as_deref(),
        _ => None,
    }
}
