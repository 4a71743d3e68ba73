//! The rights by which the past is read: those of the present.

use crate::snapshot::{CatalogSnapshot, Entry, Object};
use catalog::rights::Acl;
use catalog::view::ViewDefinition;
use catalog::{Descriptor, DescriptorKind, TableDescriptor};

impl CatalogSnapshot {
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
    pub fn close_dropped(&mut self, present: &CatalogSnapshot) {
        let is_gone =
            |old: &Entry| present.entry(old.id).is_none_or(|now| plain_view(now) != plain_view(old));
        let gone = self.all_loaded().filter(|e| e.schema_id().is_some() && is_gone(e));
        let owners: Vec<_> = gone.filter_map(|e| Some((e.id, self.guarded(e.id)?.owner))).collect();
        for (id, owner) in owners {
            self.set_acl(id, Acl::initial(owner, 0));
        }
    }

    fn set_acl(&mut self, id: u32, acl: Acl) {
        if let Some((version, kind)) = self.entry(id).and_then(|e| Some((e.version, e.with_acl(acl)?))) {
            self.put(Descriptor { version, ..Descriptor::new(id, kind) });
        }
    }
}

fn plain_view(entry: &Entry) -> Option<&ViewDefinition> {
    match &entry.object {
        Object::Table(table) if table.is_plain_view() => table.view.as_deref(),
        _ => None,
    }
}
