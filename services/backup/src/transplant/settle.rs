//! Takes unfinished schema changes out of the catalog of a moment. No job comes along that could finish them, and a backup has only
//! public indexes.
//!
//! What was coming is left out, and what was leaving is gone. A check or a foreign key that was still being verified is stored as
//! NOT VALID, and stays so.

use crate::remarks::listing;
use catalog::{DatabaseDescriptor, DescriptorKind, IndexDescriptor, Locality, TableDescriptor, partitioning};
use planner::parse::stored::names_column;
use std::collections::{BTreeMap, BTreeSet};

/// The objects of one database by id, the database among them.
pub type Objects = BTreeMap<u32, DescriptorKind>;

pub fn tables(objects: &Objects) -> impl Iterator<Item = (u32, &TableDescriptor)> {
    objects.iter().filter_map(|(id, object)| match object {
        DescriptorKind::Table(table) => Some((*id, table)),
        _ => None,
    })
}

pub fn table(objects: &Objects, id: u32) -> Option<&TableDescriptor> {
    match objects.get(&id)? {
        DescriptorKind::Table(table) => Some(table),
        _ => None,
    }
}

/// The kind of an object as messages call it, its schema (0 if it has none), and its name.
pub fn identity(object: &DescriptorKind) -> (&'static str, u32, &str) {
    match object {
        DescriptorKind::Database(own) => ("database", 0, &own.name),
        DescriptorKind::Schema(own) => ("schema", 0, &own.name),
        DescriptorKind::Table(own) => (own.kind_name(), own.schema_id, &own.name),
        DescriptorKind::Sequence(own) => ("sequence", own.schema_id, &own.name),
        DescriptorKind::Enum(own) => ("type", own.schema_id, &own.name),
        DescriptorKind::Routine(own) => ("routine", own.schema_id, &own.name),
        DescriptorKind::PolicyModule(own) => ("policy module", 0, &own.name),
        DescriptorKind::Role(own) => ("role", 0, &own.name),
        DescriptorKind::Cluster(_) => ("cluster", 0, ""),
    }
}

pub fn name_of(object: &DescriptorKind) -> &str {
    identity(object).2
}

pub fn has_rows(table: &TableDescriptor) -> bool {
    !table.is_plain_view() && !table.is_partitioned()
}

/// `notes` gets a sentence for each table whose change is left out.
pub fn unfinished_changes(objects: &mut Objects, database: &DatabaseDescriptor, notes: &mut Vec<String>) {
    let unborn: BTreeSet<u32> =
        tables(objects).flat_map(|(_, table)| table.sequences_of_other_shape()).collect();
    objects.retain(|id, _| !unborn.contains(id));

    for object in objects.values_mut() {
        match object {
            DescriptorKind::Database(own) => {
                own.regions.iter_mut().for_each(|region| (region.closed, region.leaving) = (false, false));
                own.former_domicile_ids.clear();
                own.dropped_super_regions.clear();
                own.super_regions.iter_mut().for_each(|super_region| super_region.leaving.clear());
            }
            DescriptorKind::Table(table) => {
                // After its switch a reshard leaves out only the way back.
                if table.reshard().map_or(!table.job_ids.is_empty(), |reshard| !reshard.is_switched) {
                    notes.push(format!("an unfinished change of table \"{}\" is left out", table.name));
                }
                settle_table(table, database);
            }
            DescriptorKind::PolicyModule(module) => *module = module.with(module.version()),
            _ => {}
        }
    }
}

/// A restored subscription must not consume or drop the slot of the original.
pub fn detach_subscriptions(objects: &mut Objects, database_id: u32, notes: &mut Vec<String>) {
    let Some(DescriptorKind::Database(database)) = objects.get_mut(&database_id) else { return };
    for subscription in &mut database.subscriptions {
        subscription.detach();
    }
    let names = database.subscriptions.iter().map(|own| &own.name);
    notes.extend(listing("subscriptions are disabled, and have no slot or password", names));
}

/// Restored cron jobs would change the restored rows, or those of the original database, which they still name.
pub fn pause_cron_jobs(objects: &mut Objects, database_id: u32, notes: &mut Vec<String>) {
    if let Some(DescriptorKind::Database(database)) = objects.get_mut(&database_id)
        && database.extension(catalog::pg_cron::NAME).is_some()
    {
        catalog::pg_cron::pause(database);
        let remedy = "check cron.job.database, then run ALTER DATABASE ... RESET cron.launch_active_jobs";
        notes.push(format!("cron jobs are paused: {remedy}"));
    }
}

/// Expiry would delete the rows that the restore was for.
pub fn pause_expiry(objects: &mut Objects, notes: &mut Vec<String>) {
    let mut names = Vec::new();
    for object in objects.values_mut() {
        if let DescriptorKind::Table(table) = object
            && let Some(expiry) = table.storage.as_mut().and_then(|storage| storage.expiry.as_mut())
        {
            expiry.set(catalog::expiry::PAUSE, "true");
            names.push(table.name.clone());
        }
    }
    notes.extend(listing("expiry is paused until ALTER TABLE ... RESET (ttl_pause)", names));
}

/// Marks those of the materialized views that are restored as unpopulated, and returns their ids.
pub fn unpopulate_views(objects: &mut Objects, ids: &[u32], notes: &mut Vec<String>) -> Vec<u32> {
    let (mut found, mut names) = (Vec::new(), Vec::new());
    for id in ids {
        if let Some(DescriptorKind::Table(table)) = objects.get_mut(id)
            && let Some(view) = table.view.as_mut()
        {
            (view.is_populated, view.filled_from) = (false, None);
            found.push(*id);
            names.push(table.name.clone());
        }
    }
    notes.extend(listing(
        "materialized views could hold erased rows, and are unpopulated until REFRESH",
        names,
    ));
    found
}

fn settle_table(table: &mut TableDescriptor, database: &DatabaseDescriptor) {
    table.remove_scaffolds(|_| true);
    for (id, job_id) in std::mem::take(&mut table.unproven_not_null) {
        // The job of a new primary key goes on for a while after it has proven the key's columns.
        if table.job_ids.contains(&job_id) && !table.primary.columns.iter().any(|key| key.column_id == id) {
            table
                .columns
                .iter_mut()
                .filter(|column| column.id == id)
                .for_each(|column| column.not_null = false);
        }
    }
    (table.rewrite, table.job_ids, table.residency_job_id) = (None, Vec::new(), 0);
    table.standby_job_id = 0;
    if let Some(other) = table.new_primary.take() {
        forget_other_primary(table, &other, database);
    }

    let (columns, gone): (Vec<_>, Vec<_>) =
        std::mem::take(&mut table.columns).into_iter().partition(|column| column.is_public());
    table.columns = columns;
    table
        .indexes
        .retain(|index| index.is_public() && !gone.iter().any(|column| index.holds_column(column.id)));
    for column in &gone {
        table.checks.retain(|check| !names_column(&check.check_sql, &column.name).unwrap_or(false));
        table.comments.retain(|comment| comment.column_id != column.id);
    }

    // Rows may have been on their way to where a policy wants them, and a region that opens may change what it wants.
    let is_moving = table.residency_change.take().is_some();
    table.placed &= !is_moving && database.regions.iter().all(|region| !region.closed);
    for index in std::iter::once(&mut table.primary).chain(&mut table.indexes) {
        index.partitions.iter_mut().for_each(|part| part.closed = false);
        // Beside parts it means nothing, and may be that of a region that is gone.
        index.domicile_id = index.partitions.first().map_or(index.domicile_id, |part| part.domicile_id);
    }
    if !table.primary.partitions.is_empty() {
        table.domicile_id = table.primary.domicile_id;
    }
}

fn forget_other_primary(table: &mut TableDescriptor, other: &IndexDescriptor, database: &DatabaseDescriptor) {
    let primary = &table.primary;
    if other.id < primary.id {
        // It has been replaced, and takes its hidden row ids with it.
        let in_key = |index: &IndexDescriptor, id: u32| index.columns.iter().any(|key| key.column_id == id);
        table
            .columns
            .retain(|c| !c.hidden || other.constraint || !in_key(other, c.id) || in_key(primary, c.id));
        return;
    }

    // SET LOCALITY names the new locality before any row lies there.
    let region = database.regions.iter().find(|region| region.domicile_id == primary.domicile_id);
    table.locality = match region {
        _ if !primary.partitions.is_empty() => Locality::by_row(primary.region_column_id),
        _ if primary.domicile_id == database.global_domicile_id => Locality::global(),
        Some(region) => Locality::by_table(&region.name),
        None => Locality::by_table(""),
    };
}

/// Cuts the links to what is not among `objects`, and notes each foreign key that goes with them.
pub fn loose_ends(objects: &mut Objects, notes: &mut Vec<String>) {
    let (mut broken_keys, mut names) = (BTreeSet::new(), Vec::new());
    for (_, child) in tables(objects) {
        for key in &child.foreign_keys {
            let parent = table(objects, key.parent_id);
            let has_parent = parent.is_some_and(|parent| parent.index_of_key(key).is_some());
            if !has_parent || key.column_ids.iter().any(|id| child.column(*id).is_none()) {
                names.push(format!("{}.{}", child.name, key.name));
                broken_keys.insert(key.oid);
            }
        }
    }

    notes.extend(listing("foreign keys are left out", names));
    let detached =
        tables(objects).filter(|(_, own)| own.parent_id().is_some_and(|id| !objects.contains_key(&id)));
    notes.extend(listing("partitions are restored detached", detached.map(|(_, own)| &own.name)));
    let orphans =
        tables(objects).filter(|(_, own)| own.inherits_from.iter().any(|id| !objects.contains_key(id)));
    notes.extend(listing("children are restored without a parent", orphans.map(|(_, own)| &own.name)));

    let ids: BTreeSet<u32> = objects.keys().copied().collect();
    let columns: BTreeSet<(u32, u32)> = tables(objects)
        .flat_map(|(id, table)| table.columns.iter().map(move |column| (id, column.id)))
        .collect();
    let is_referenced = |table: &TableDescriptor| table.referenced_by.iter().any(|id| ids.contains(id));
    let referenced: BTreeSet<u32> =
        tables(objects).filter(|(_, own)| is_referenced(own)).map(|(id, _)| id).collect();

    for object in objects.values_mut() {
        match object {
            DescriptorKind::Table(table) => {
                table.foreign_keys.retain(|key| !broken_keys.contains(&key.oid));
                // The restore sets it again where it is needed (`schema::change_logs`).
                table.logs_changes = false;
                unlink(table, &ids, &referenced);
            }
            DescriptorKind::Sequence(own)
                if !columns.contains(&(own.owned_by_table, own.owned_by_column)) =>
            {
                (own.owned_by_table, own.owned_by_column) = (0, 0);
            }
            DescriptorKind::Database(database) => {
                let is_there =
                    |schema_id: u32| schema_id < catalog::reserved::FIRST_USER_ID || ids.contains(&schema_id);
                database.logs_all_changes = false; // slots are not restored
                database.earlier_publications.clear();
                database.extensions.retain(|own| is_there(own.schema_id));
                database.collations.retain(|own| is_there(own.schema_id));
                database.search_objects.retain(|own| is_there(own.schema_id));
                database.default_privileges.retain(|set| is_there(set.schema_id));
                for publication in &mut database.publications {
                    publication.schemas.retain(|id, _| ids.contains(id));
                    publication.tables.retain(|id, listed| {
                        ids.contains(id) && listed.used_column_ids().all(|own| columns.contains(&(*id, own)))
                    });
                }
            }
            _ => {}
        }
    }
}

fn unlink(table: &mut TableDescriptor, ids: &BTreeSet<u32>, referenced: &BTreeSet<u32>) {
    let users = [&mut table.used_by_views, &mut table.used_by_row_policies, &mut table.used_by_triggers];
    for users in
        users.into_iter().chain([&mut table.referenced_by, &mut table.inherits_from, &mut table.inherited_by])
    {
        users.retain(|id| ids.contains(id));
    }
    if let Some(of) = &mut table.partition_of {
        of.referenced_above.retain(|id| referenced.contains(id));
    }

    // A partition without its parent is a table of its own, as after DETACH PARTITION.
    if table.partition_of.take_if(|of| !ids.contains(&of.parent_id)).is_some() {
        table.checks.retain(|check| !partitioning::is_bound_check(&check.name));
        for trigger in &mut table.triggers {
            trigger.parent_oid = 0;
            trigger.constraint.iter_mut().for_each(|own| own.parent_oid = 0);
        }
    }
}
