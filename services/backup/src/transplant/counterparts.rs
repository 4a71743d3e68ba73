//! Matches the objects of a backup with those of the existing database that receives some of its tables.
//!
//! Objects match by kind, schema and name. In the database that the backup was made from, a renamed object also matches by its id.
//! `graft` checks that the restored tables can work with the counterparts that they need.

use super::numbers::Numbers;
use super::selection::{lasting_objects, named_tables};
use super::settle::{self, Objects, identity};
use catalog::backup::RestoreOptions;
use catalog::{Descriptor, DescriptorKind, rights};
use std::collections::{BTreeMap, BTreeSet};
use tables::error::SqlResult;

/// Whether an id in the backup means the same object in this cluster.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Lineage {
    SameCluster,
    OtherCluster,
}

/// Decides whose objects may stand in for those of the backup. Any role can take the name of a dropped table or routine, and would then
/// control the row-security policies and triggers that use it.
pub struct Owners {
    /// From the ids of roles in the backup to those here.
    pub ids: BTreeMap<u32, u32>,
    /// The superusers, and the owner of the existing database.
    pub administrators: BTreeSet<u32>,
}

impl Owners {
    fn trusts(&self, old: &DescriptorKind, namesake: &DescriptorKind) -> bool {
        // A schema gives no access to rows, and `graft` compares the code of modules.
        matches!(old, DescriptorKind::Schema(_) | DescriptorKind::PolicyModule(_))
            || rights::Object::of(old).zip(rights::Object::of(namesake)).is_some_and(|(old, new)| {
                self.ids.get(&old.owner) == Some(&new.owner) || self.administrators.contains(&new.owner)
            })
    }
}

/// From ids in the backup to ids in the existing database. Each side is given by its descriptors and the id of its database.
///
/// # Errors
/// 42P01: the backup lacks a named table.
pub fn counterparts(
    backup: (&[Descriptor], u32),
    existing: (&[Descriptor], u32),
    options: &RestoreOptions,
    lineage: Lineage,
    owners: &Owners,
) -> SqlResult<BTreeMap<u32, u32>> {
    let (old, live) = (lasting_objects(backup.0, backup.1), lasting_objects(existing.0, existing.1));
    let mut matching =
        Matching { old: &old, live: &live, lineage, owners, found: BTreeMap::from([(backup.1, existing.1)]) };

    // Names are relative to schemas, and signatures consist of types.
    matching.add(|own| matches!(own, DescriptorKind::Schema(_) | DescriptorKind::PolicyModule(_)));
    matching.add(|own| {
        matches!(own, DescriptorKind::Table(_) | DescriptorKind::Sequence(_) | DescriptorKind::Enum(_))
    });
    matching.add(|own| matches!(own, DescriptorKind::Routine(_)));
    matching.exclude(named_tables(&old, options)?);
    matching.add_parts();
    Ok(matching.found)
}

struct Matching<'o> {
    old: &'o Objects,
    live: &'o Objects,
    lineage: Lineage,
    owners: &'o Owners,
    found: BTreeMap<u32, u32>,
}

impl Matching<'_> {
    fn add(&mut self, is_due: fn(&DescriptorKind) -> bool) {
        let (same, mapped) = (Numbers::default(), Numbers::of_counterparts(&self.found));
        let by_name: BTreeMap<_, u32> =
            self.live.iter().map(|(id, object)| (key(object, &same), *id)).collect();

        let (mut matches, mut renamed) = (BTreeMap::new(), Vec::new());
        for (id, object) in self.old.iter().filter(|(_, object)| is_due(object)) {
            let itself =
                Some(id).filter(|id| self.lineage == Lineage::SameCluster && self.live.contains_key(id));
            let namesake = by_name.get(&key(object, &mapped));
            match namesake.filter(|new| namesake == itself || self.owners.trusts(object, &self.live[*new])) {
                Some(new) => matches.extend([(*new, *id)]),
                None => renamed.extend(itself.copied()),
            }
        }
        // An existing object stands for only one of the backup, since `graft` compares it with only one.
        for id in renamed {
            matches.entry(id).or_insert(id);
        }

        for (new, id) in matches {
            self.found.insert(id, new);
            if matches!(self.old[&id], DescriptorKind::Enum(_)) {
                // The next id is that of the type's arrays.
                self.found.insert(id + 1, new + 1);
            }
        }
    }

    /// A table that is restored brings its own partitions, children and sequences, whatever has their names now.
    fn exclude(&mut self, mut pending: Vec<u32>) {
        pending.extend(settle::tables(self.old).map(|(id, _)| id).filter(|id| !self.found.contains_key(id)));
        let mut restored = BTreeSet::new();
        while let Some(id) = pending.pop() {
            if restored.insert(id)
                && let Some(table) = settle::table(self.old, id)
            {
                pending.extend(table.all_child_ids());
            }
        }

        self.found.retain(|id, _| match self.old.get(id) {
            Some(DescriptorKind::Sequence(own)) => !restored.contains(&own.owned_by_table),
            _ => !restored.contains(id),
        });
    }

    /// Matches what has an id and no descriptor of its own.
    fn add_parts(&mut self) {
        let (numbers, mut parts) = (Numbers::of_counterparts(&self.found), Vec::new());
        for (old, new) in &self.found {
            match (self.old.get(old), self.live.get(new)) {
                (Some(DescriptorKind::Table(old)), Some(DescriptorKind::Table(new))) => {
                    for index in old.all_indexes() {
                        let same = new.all_indexes().find(|own| own.name == index.name);
                        parts.extend(same.map(|own| (index.oid, own.oid)));
                    }
                    let groups = old
                        .primary
                        .together
                        .zip(new.primary.together)
                        .map(|(old, new)| (old.group, new.group));
                    parts.extend(groups.filter(|(group, _)| !self.old.contains_key(group)));
                }
                (Some(DescriptorKind::Database(old)), Some(DescriptorKind::Database(new))) => {
                    for wanted in &old.collations {
                        let name = (&wanted.name, numbers.object(wanted.schema_id));
                        let same = new.collations.iter().find(|own| (&own.name, own.schema_id) == name);
                        parts.extend(same.map(|own| (wanted.rules.oid, own.rules.oid)));
                    }
                    for wanted in &old.search_objects {
                        let name =
                            (&wanted.name, numbers.object(wanted.schema_id), wanted.mappings.is_empty());
                        let same = new
                            .search_objects
                            .iter()
                            .find(|own| (&own.name, own.schema_id, own.mappings.is_empty()) == name);
                        parts.extend(same.map(|own| (wanted.oid, own.oid)));
                    }
                }
                _ => {}
            }
        }
        self.found.extend(parts);
    }
}

/// The kind, the schema, the name and the signature.
fn key<'o>(object: &'o DescriptorKind, numbers: &Numbers) -> (&'static str, u32, &'o str, Vec<u32>) {
    let (kind, schema_id, name) = identity(object);
    let signature = match object {
        DescriptorKind::Routine(own) => own.signature().iter().map(|ty| numbers.object(ty.0)).collect(),
        _ => Vec::new(),
    };
    (kind, numbers.object(schema_id), name, signature)
}
