//! Adapts a catalog to a restore without the rows of some regions.
//!
//! Index entries are stored in the domicile of their rows, even those of an index that is unique across regions, so the remaining
//! indexes are complete. Foreign keys can cross domiciles, and become NOT VALID where their parents may be missing. Tables keep their
//! definitions, because views and routines depend on them.

use super::settle::{self, Objects, has_rows};
use crate::remarks::listing;
use catalog::{DatabaseDescriptor, DescriptorKind, ForeignKey, Locality, TableDescriptor};
use std::collections::BTreeSet;

/// Notes what lacks the rows of the `lost` domiciles, and returns the tables that lack all of theirs.
pub fn without_rows(objects: &mut Objects, lost: &[u32], notes: &mut Vec<String>) -> BTreeSet<u32> {
    let (mut empty, mut partial) = (BTreeSet::new(), BTreeSet::new());
    for (id, table) in settle::tables(objects).filter(|(_, table)| has_rows(table)) {
        let domiciles = table.primary.domiciles();
        if domiciles.iter().all(|own| lost.contains(&own.0)) {
            empty.insert(id);
        } else if domiciles.iter().any(|own| lost.contains(&own.0)) {
            partial.insert(id);
        }
    }
    for (what, ids) in
        [("tables are empty", &empty), ("tables lack the rows of the omitted regions", &partial)]
    {
        notes.extend(listing(what, ids.iter().map(|id| settle::name_of(&objects[id]))));
    }

    let restarted = objects
        .values()
        .filter(|own| matches!(own, DescriptorKind::Sequence(own) if lost.contains(&own.domicile_id)));
    notes.extend(listing(
        "sequences start again, so advance them with setval",
        restarted.map(settle::name_of),
    ));

    let (mut doubtful, mut names) = (BTreeSet::new(), Vec::new());
    for (_, child) in settle::tables(objects).filter(|(id, _)| !empty.contains(id)) {
        for key in child.foreign_keys.iter().filter(|key| !key.not_valid) {
            if lacks_rows(objects, key.parent_id, lost) && !stays_in_region(objects, child, key) {
                doubtful.insert(key.oid);
                names.push(format!("{}.{}", child.name, key.name));
            }
        }
    }
    for (id, object) in objects {
        let DescriptorKind::Table(table) = object else { continue };
        if let Some(view) = table.view.as_mut().filter(|_| empty.contains(id)) {
            (view.is_populated, view.filled_from) = (false, None);
        }
        table.foreign_keys.iter_mut().for_each(|key| key.not_valid |= doubtful.contains(&key.oid));
    }
    notes.extend(listing("foreign keys are NOT VALID, because their parents lack rows", names));
    empty
}

fn lacks_rows(objects: &Objects, id: u32, lost: &[u32]) -> bool {
    settle::table(objects, id).is_some_and(|table| match table.is_partitioned() {
        true => table.members().iter().any(|member| lacks_rows(objects, member.table_id, lost)),
        false => table.primary.domiciles().iter().any(|own| lost.contains(&own.0)),
    })
}

/// Whether the key pairs the region columns, so that a child is lost together with its parent.
fn stays_in_region(objects: &Objects, child: &TableDescriptor, key: &ForeignKey) -> bool {
    settle::table(objects, key.parent_id).is_some_and(|parent| {
        let regions = (&child.primary.region_column_id, &parent.primary.region_column_id);
        key.column_ids.iter().zip(&key.parent_column_ids).any(|pair| pair == regions)
    })
}

/// Removes regions whose rows are lost. As after DROP REGION, their labels stay in the type of regions.
pub fn drop_regions(objects: &mut Objects, database_id: u32, dropped: &[String], notes: &mut Vec<String>) {
    let Some(DescriptorKind::Database(database)) = objects.get_mut(&database_id) else { return };
    let gone = database.regions.extract_if(.., |region| dropped.contains(&region.name));
    let gone: Vec<u32> = gone.map(|region| region.domicile_id).collect();
    if gone.is_empty() {
        return;
    }

    notes.extend(listing("regions are dropped", dropped));
    let mut lost_names = dropped.to_vec();
    for own in database.super_regions.iter().filter(|own| database.region(&own.name).is_none()) {
        lost_names
            .extend(own.regions.iter().all(|member| dropped.contains(member)).then(|| own.name.clone()));
    }
    let regional = database.publications.extract_if(.., |own| lost_names.contains(&own.region));
    let names: Vec<String> = regional.map(|own| own.name).collect();
    notes.extend(listing("publications of dropped regions are left out", names));
    for subscription in database.subscriptions.iter_mut().filter(|own| dropped.contains(&own.region)) {
        subscription.region.clear();
    }

    if dropped.contains(&database.primary_region) {
        // The tables of the primary region keep their rows if another member remains, and must stay within the border.
        let members = database.super_region_of(&database.primary_region);
        let member =
            database.regions.iter().find(|region| members.is_some_and(|it| it.contains(&region.name)));
        let first =
            member.or(database.regions.first()).expect("the restore has checked that a region remains");
        database.primary_region = first.name.clone();
        notes.push(format!("the primary region is now \"{}\"", database.primary_region));
    }
    for super_region in &mut database.super_regions {
        super_region.regions.retain(|member| !dropped.contains(member));
    }
    database.super_regions.retain(|super_region| !super_region.regions.is_empty());

    let (database, mut moved) = (database.clone(), Vec::new());
    for object in objects.values_mut() {
        match object {
            DescriptorKind::Table(table) => {
                if dropped.contains(&table.locality.region) {
                    table.locality = Locality::by_table("");
                    moved.push(table.name.clone());
                }
                follow_regions(table, &database);
                let indexes = std::iter::once(&mut table.primary).chain(&mut table.indexes);
                let homes = indexes.map(|index| &mut index.domicile_id).chain([&mut table.domicile_id]);
                homes.filter(|id| gone.contains(id)).for_each(|id| *id = database.domicile_id);
            }
            DescriptorKind::Sequence(own) if gone.contains(&own.domicile_id) => {
                own.domicile_id = database.domicile_id
            }
            _ => {}
        }
    }
    notes.extend(listing("tables now store new rows in the primary region", moved));
}

/// Gives a REGIONAL BY ROW table a part for each region of `database`.
pub fn follow_regions(table: &mut TableDescriptor, database: &DatabaseDescriptor) {
    let parts = database.partitions();
    let Some(first) = parts.first().filter(|_| !table.primary.partitions.is_empty()) else { return };

    // A residency policy may choose otherwise among other regions.
    table.placed &= table.primary.partitions == parts;
    table.domicile_id = first.domicile_id;
    for index in std::iter::once(&mut table.primary).chain(&mut table.indexes) {
        (index.partitions, index.domicile_id) = (parts.clone(), first.domicile_id);
    }
}
