//! Fits restored tables into an existing database, which may have changed since the backup.
//!
//! Nothing here changes how rows are encoded. A restore therefore computes it twice: before it reads any row, to fail early, and when
//! it publishes the tables. Existing objects only gain links to their new dependents.

use super::lost::follow_regions;
use super::numbers::Sort;
use super::selection::{Selection, lasting_objects};
use super::settle::{self, Objects, identity, name_of};
use super::target::Transplant;
use super::walk::{Visitor, walk};
use crate::failure::not_now;
use crate::options::NAME_BYTES_MAX;
use crate::remarks::listing;
use catalog::collation::Rules;
use catalog::descriptor::TypeDefinition;
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, ForeignKey, TableDescriptor, names};
use datum::TypeId;
use planner::parse::stored::rename_relations;
use std::collections::{BTreeMap, BTreeSet};
use tables::error::{SqlError, SqlResult, SqlState};
use tables::names::{qualified, split_relation};
use tables::residency;
use tables::snapshot::CatalogSnapshot;

/// The arguments of `Restoring::publish`, and remarks on them.
pub struct Graft {
    pub new: Vec<Descriptor>,
    pub existing: Vec<Descriptor>,
    pub notes: Vec<String>,
}

/// `existing` are the database and all its objects. `new_name` is that of the only named table, or empty.
///
/// # Errors
/// 42P07: the name of a table is taken. 55000: an object that the tables need has changed. 42P16: a materialized view would store
/// restricted rows abroad, or a key would cross a border.
pub fn graft(
    selection: &Selection,
    transplant: &Transplant,
    existing: &[Descriptor],
    new_name: &str,
) -> SqlResult<Graft> {
    let live = lasting_objects(existing, transplant.database_id());
    let Some(DescriptorKind::Database(database)) = live.get(&transplant.database_id()).cloned() else {
        return Err(schema::dropped_meanwhile());
    };
    let new = transplant.descriptors.iter().filter_map(|own| Some((own.id, own.kind.clone()?))).collect();
    let mut grafting = Grafting { transplant, database, live, new, notes: Vec::new() };

    grafting.check_shared(selection)?;
    grafting.fit_tables(selection.database())?;
    grafting.choose_names(selection, new_name)?;
    grafting.follow_sequence_names(selection);
    grafting.link();
    let sources = grafting.check_materialized_views()?;

    let Grafting { mut live, new, notes, .. } = grafting;
    assert!(new.keys().all(|id| !live.contains_key(id)), "a restore replaces no object");
    let relied_on =
        existing.iter().filter(|own| transplant.shared.contains_key(&own.id) || sources.contains(&own.id));
    Ok(Graft {
        new: new.into_iter().map(|(id, object)| Descriptor::new(id, object)).collect(),
        existing: relied_on
            .filter_map(|own| Some(Descriptor { kind: Some(live.remove(&own.id)?), ..*own }))
            .collect(),
        notes,
    })
}

struct Grafting<'t> {
    transplant: &'t Transplant,
    database: DatabaseDescriptor,
    live: Objects,
    new: Objects,
    notes: Vec<String>,
}

impl Grafting<'_> {
    fn mismatch(&self, what: &str) -> SqlError {
        not_now(format!(
            "{what} is missing in database \"{}\", is being changed, or differs from the backup; \
             make it as it was, or restore with new_db_name and copy the rows",
            self.database.name
        ))
    }

    fn check_shared(&self, selection: &Selection) -> SqlResult<()> {
        let version = selection.database().postgres_version();
        if version > self.database.postgres_version() {
            return Err(self.mismatch(&format!("POSTGRES_VERSION {version}")));
        }
        if let Some(own) =
            selection.database().extensions.iter().find(|own| self.database.extension(&own.name).is_none())
        {
            return Err(self.mismatch(&format!("extension \"{}\"", own.name)));
        }
        if let Some(own) = self.new.values().find(|own| matches!(own, DescriptorKind::PolicyModule(_))) {
            return Err(self.mismatch(&format!("policy module \"{}\"", name_of(own))));
        }

        let copies = settle::tables(&self.new).flat_map(|(_, table)| table.all_routine_copies());
        let copied: BTreeSet<u32> = copies.flat_map(|own| own.routine_ids()).collect();
        for old_id in &selection.required {
            // The id of a type encodes its kind, so a type of another kind is not found.
            let (id, old) = (
                self.transplant.numbers.object(*old_id),
                &self.transplant.shared[&selection.counterparts[old_id]],
            );
            let fits = match (old, self.live.get(&id)) {
                (DescriptorKind::Enum(old), Some(DescriptorKind::Enum(new))) => {
                    old.members.iter().all(|member| new.members.contains(member))
                        && without_oids(&old.definition) == without_oids(&new.definition)
                }
                (DescriptorKind::Routine(old), Some(DescriptorKind::Routine(new))) => {
                    (old.signature(), &old.result) == (new.signature(), &new.result)
                        && (!copied.contains(&id) || old.meaning() == new.meaning())
                }
                (DescriptorKind::PolicyModule(old), Some(DescriptorKind::PolicyModule(new))) => {
                    (old.kind, &old.sha256, &old.settings) == (new.kind, &new.sha256, &new.settings)
                        && new.other.is_none()
                }
                (DescriptorKind::Table(old), Some(DescriptorKind::Table(new))) => {
                    old.primary.columns == new.primary.columns
                        && keeps_columns(old, new, old.columns.iter().map(|own| own.id))
                }
                (_, found) => found.is_some(),
            };
            if !fits {
                let (kind, _, name) = identity(old);
                return Err(self.mismatch(&format!("{kind} \"{name}\"")));
            }
        }
        Ok(())
    }

    /// `original` is the database in the backup.
    fn fit_tables(&mut self, original: &DatabaseDescriptor) -> SqlResult<()> {
        let has_super_regions = !original.super_regions.is_empty() || !self.database.super_regions.is_empty();
        let (mut unchecked, mut omitted, mut ungrouped) = (Vec::new(), Vec::new(), Vec::new());
        let tables: Vec<_> = settle::tables(&self.new).map(|(id, table)| (id, table.clone())).collect();
        for (id, mut table) in tables {
            self.refresh_copies(&mut table)?;
            follow_regions(&mut table, &self.database);
            if has_super_regions && self.database.has_inner_border() {
                schema::settle_unique_keys(catalog::ClusterVersion::CURRENT, &self.database, &mut table)?;
            }

            for key in std::mem::take(&mut table.foreign_keys) {
                let name = format!("{}.{}", table.name, key.name);
                if let Some(parent) = settle::table(&self.new, key.parent_id) {
                    self.check_confinement(&table, parent, &key)?;
                    table.foreign_keys.push(key);
                } else if !table.is_in_partition_tree() && self.has_parent(&table, &key) {
                    unchecked.push(name);
                    table.foreign_keys.push(key);
                } else {
                    omitted.push(name);
                }
            }
            if !self.fits_group(&table)
                && let Some(together) = &mut table.primary.together
            {
                (together.group, together.parent_id) = (id, 0);
                ungrouped.push(table.name.clone());
            }
            self.new.insert(id, DescriptorKind::Table(table));
        }

        self.notes.extend(listing("foreign keys to existing tables are NOT VALID", unchecked));
        self.notes.extend(listing("foreign keys of changed or partitioned tables are left out", omitted));
        self.notes.extend(listing("tables are no longer colocated with their groups", ungrouped));
        Ok(())
    }

    /// A table's descriptor repeats the types, collations and text search objects that it uses.
    fn refresh_copies(&self, table: &mut TableDescriptor) -> SqlResult<()> {
        for used in &mut table.enums {
            match self.live.get(&TypeId(used.type_id).descriptor_id()) {
                Some(DescriptorKind::Enum(ty)) => *used = ty.used(used.type_id),
                Some(DescriptorKind::Table(own)) if used.definition != Some(own.row_definition()) => {
                    return Err(self.mismatch(&format!("the row type of \"{}\"", own.name)));
                }
                _ => {}
            }
        }

        let database = &self.database;
        let has_rules =
            |rules: &Rules| database.collation(rules.oid).is_some_and(|own| Rules::of(&own) == *rules);
        if table.has_own_collation() != database.has_own_collation()
            || !table.collations.iter().all(has_rules)
        {
            return Err(self.mismatch(&format!("a collation of table \"{}\"", table.name)));
        }
        if !table
            .search_objects
            .iter()
            .all(|used| database.search_objects.iter().any(|own| own.copy() == *used))
        {
            return Err(self.mismatch(&format!("a text search object of table \"{}\"", table.name)));
        }
        Ok(())
    }

    /// A foreign key that stayed within one border in the backup may cross a border now.
    fn check_confinement(
        &self,
        child: &TableDescriptor,
        parent: &TableDescriptor,
        key: &ForeignKey,
    ) -> SqlResult<()> {
        if !self.database.has_inner_border() {
            return Ok(());
        }
        if !parent.is_partitioned() {
            return schema::check_key_confinement(&self.database, child, parent, key);
        }

        for partition in parent.members().iter().filter_map(|own| settle::table(&self.new, own.table_id)) {
            let in_partition = |id: &u32| Some(partition.shared_column(parent.column(*id)?)?.id);
            let parent_column_ids = key.parent_column_ids.iter().filter_map(in_partition).collect();
            self.check_confinement(child, partition, &ForeignKey { parent_column_ids, ..key.clone() })?;
        }
        Ok(())
    }

    /// Applies the residency rule of REFRESH to the rows of the restored views, whose sources may have moved since the backup.
    /// Returns these sources, which must not change before the views are published.
    fn check_materialized_views(&self) -> SqlResult<BTreeSet<u32>> {
        let is_populated =
            |table: &&TableDescriptor| table.view.as_ref().is_some_and(|view| view.is_populated);
        let views: Vec<_> = settle::tables(&self.new).map(|(_, table)| table).filter(is_populated).collect();
        let mut sources = BTreeSet::new();
        if views.is_empty() || self.database.regions.len() < 2 {
            return Ok(sources);
        }

        let objects = self.live.iter().chain(&self.new);
        let catalog =
            CatalogSnapshot::new(0, objects.map(|(id, object)| Descriptor::new(*id, object.clone())));
        for view in views {
            sources.extend(residency::sources_of_view(&catalog, &self.database, view).map_err(|leak| {
                let text = format!(
                    "materialized view \"{}\" would store {leak}; restore without it, or move its sources back first",
                    view.name
                );
                SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text)
            })?);
        }
        Ok(sources)
    }

    fn has_parent(&self, child: &TableDescriptor, key: &ForeignKey) -> bool {
        let [old, new] =
            [&self.transplant.shared, &self.live].map(|objects| settle::table(objects, key.parent_id));
        old.zip(new).is_some_and(|(old, new)| {
            keeps_columns(old, new, key.parent_column_ids.iter().copied())
                && !old.is_partitioned()
                && !new.is_partitioned()
                && new.index_of_key(key).is_some()
                && self.check_confinement(child, new, key).is_ok()
        })
    }

    fn fits_group(&self, table: &TableDescriptor) -> bool {
        let Some(together) = table.primary.together.filter(|_| table.group().is_some()) else { return true };
        let layout = |own: &TableDescriptor| {
            let keys = own.primary.key_columns().take(together.columns as usize);
            let types: Vec<_> = keys.map(|key| key.sql_type(own).id).collect();
            (
                own.primary.together.map(|own| (own.group, own.columns)),
                own.primary.buckets.map(|own| own.count),
                types,
            )
        };
        settle::tables(&self.live)
            .filter(|(id, own)| {
                *id == together.parent_id
                    || own.primary.together.is_some_and(|own| own.group == together.group)
            })
            .all(|(_, own)| layout(own) == layout(table))
    }

    /// The named tables must get their names. Their indexes, sequences and partitions are numbered if theirs are taken.
    fn choose_names(&mut self, selection: &Selection, new_name: &str) -> SqlResult<()> {
        let mut namer = Namer::default();
        namer.taken.extend(self.live.values().flat_map(names::of).map(|name| (name.schema, name.name)));
        for (_, table) in settle::tables(&self.live) {
            namer
                .taken
                .extend(table.defined_statistics.iter().map(|own| (table.schema_id, own.name.clone())));
        }

        let asked: BTreeSet<u32> =
            selection.asked.iter().filter_map(|id| self.transplant.new_id(*id)).collect();
        for (id, object) in &mut self.new {
            match object {
                DescriptorKind::Table(table) if asked.contains(id) && !new_name.is_empty() => {
                    namer.prefixes =
                        (std::mem::replace(&mut table.name, new_name.to_owned()), new_name.to_owned());
                }
                DescriptorKind::Table(_) | DescriptorKind::Sequence(_) if !asked.contains(id) => continue,
                _ => {}
            }
            let (kind, schema_id, name) = identity(object);
            let claimed = match &*object {
                DescriptorKind::Routine(own) => names::Name::routine(own).name,
                _ => name.to_owned(),
            };
            if !namer.taken.insert((schema_id, claimed)) {
                let text = format!(
                    "{kind} \"{name}\" already exists, and a restore overwrites nothing; rename it, or give the option new_table_name"
                );
                return Err(SqlError::new(SqlState::DUPLICATE_TABLE, text));
            }
        }

        for (id, object) in &mut self.new {
            match object {
                DescriptorKind::Sequence(own) => namer.claim(own.schema_id, &mut own.name),
                DescriptorKind::Table(table) => {
                    let indexes = std::iter::once(&mut table.primary).chain(&mut table.indexes);
                    let names = indexes.filter(|index| index.is_named()).map(|index| &mut index.name);
                    let names = names.chain(table.defined_statistics.iter_mut().map(|own| &mut own.name));
                    for name in names.chain((!asked.contains(id)).then_some(&mut table.name)) {
                        namer.claim(table.schema_id, name);
                    }
                }
                _ => {}
            }
        }
        self.notes.extend(listing("objects have new names", namer.renamed));
        Ok(())
    }

    fn follow_sequence_names(&mut self, selection: &Selection) {
        let object = |id: u32| self.new.get(&id).or_else(|| self.live.get(&id));
        let mut renamed = SequenceNames::default();
        for (old, id) in &selection.sequence_names {
            let Some((_, schema_id, name)) = object(self.transplant.numbers.object(*id)).map(identity) else {
                continue;
            };
            let schema = object(schema_id).map_or("", name_of);
            if (schema, name) != (old.0.as_str(), old.1.as_str()) {
                renamed.0.insert(old.clone(), qualified(schema, name));
            }
        }
        for object in self.new.values_mut().filter(|own| !matches!(own, DescriptorKind::Routine(_))) {
            walk(object, &mut renamed);
        }

        let shared = self.transplant.shared.values().filter(|own| matches!(own, DescriptorKind::Sequence(_)));
        self.notes.extend(listing("existing sequences keep their values", shared.map(name_of)));
    }

    /// Lists the new tables in the existing ones that they depend on.
    fn link(&mut self) {
        for (old_id, old) in settle::tables(&self.transplant.shared) {
            let Some(DescriptorKind::Table(live)) = self.live.get_mut(&old_id) else { continue };
            live.lends_row_type |= old.lends_row_type;
            for (id, table) in settle::tables(&self.new) {
                let uses: [(_, Vec<u32>); 4] = [
                    (&mut live.referenced_by, table.foreign_keys.iter().map(|key| key.parent_id).collect()),
                    (&mut live.used_by_views, table.view.iter().flat_map(|own| own.relation_ids()).collect()),
                    (
                        &mut live.used_by_row_policies,
                        table.row_policies().iter().flat_map(|own| own.other_relation_ids()).collect(),
                    ),
                    (
                        &mut live.used_by_triggers,
                        table.triggers.iter().flat_map(|own| own.other_relation_ids()).collect(),
                    ),
                ];
                for (users, used) in uses {
                    users.extend(used.contains(&old_id).then_some(id));
                }
            }
        }
    }
}

fn without_oids(definition: &Option<TypeDefinition>) -> Option<TypeDefinition> {
    let mut definition = definition.clone()?;
    definition.checks.iter_mut().for_each(|check| check.oid = 0);
    Some(definition)
}

/// Whether a table is at rest, and has these columns as they were.
fn keeps_columns(old: &TableDescriptor, new: &TableDescriptor, mut ids: impl Iterator<Item = u32>) -> bool {
    let shape = |table: &TableDescriptor, id: u32| {
        table.column(id).map(|own| (own.name.clone(), own.type_oid, own.collation_id))
    };
    new.job_ids.is_empty()
        && new.rewrite.is_none()
        && new.scaffolds.is_empty()
        && ids.all(|id| shape(old, id) == shape(new, id))
}

/// Finds free names for the parts of restored tables.
#[derive(Default)]
struct Namer {
    /// Each name with its schema.
    taken: BTreeSet<(u32, String)>,
    /// The old and the new name of a renamed table, with which those of its parts usually begin.
    prefixes: (String, String),
    renamed: Vec<String>,
}

impl Namer {
    fn claim(&mut self, schema_id: u32, name: &mut String) {
        let (old, new) = &self.prefixes;
        let stem =
            name.strip_prefix(old.as_str()).map_or_else(|| name.clone(), |rest| format!("{new}{rest}"));
        let numbered = |number: usize| {
            let suffix = if number == 0 { String::new() } else { number.to_string() };
            format!("{}{suffix}", &stem[..stem.floor_char_boundary(NAME_BYTES_MAX - suffix.len())])
        };
        let free =
            (0..=self.taken.len()).map(numbered).find(|name| self.taken.insert((schema_id, name.clone())));
        let free = free.expect("there are more candidates than taken names");
        if free != *name {
            self.renamed.push(free.clone());
            *name = free;
        }
    }
}

/// Defaults refer to sequences by name. This has the new qualified names by the old schemas and names.
#[derive(Default)]
struct SequenceNames(BTreeMap<(String, String), String>);

impl Visitor for SequenceNames {
    fn id(&mut self, _: Sort, id: u32) -> u32 {
        id
    }

    fn text(&mut self, sql: &mut String, _: Option<u32>) {
        *sql = rename_relations(sql, |written| {
            let (schema, name) = split_relation(written)?;
            self.0.get(&(schema.unwrap_or_else(|| "public".to_owned()), name)).cloned()
        });
    }
}
