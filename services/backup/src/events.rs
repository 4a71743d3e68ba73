//! Finds the commits that have destroyed data, so that an administrator can choose the moment to restore.
//!
//! Drops and truncations follow from the history of the catalog. Deletions are counted while a site writes its layers, as the tombstones
//! that one timestamp has in a primary index. TRUNCATE of a small table writes the same tombstones, so it appears as a deletion. The worker
//! adds up the counts of all sites, and stores the events in every site's root, where they last as long as the backup.

use crate::history::{History, is_open};
use crate::order::{Deletion, Event};
use catalog::{DescriptorKind, TableDescriptor};
use datum::functions::string_any::quote_ident;
use kv::changes::Version;
use kv::{Timestamp, key};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A root records this many drops, as many truncations, and as many deletions.
const EVENTS_MAX: usize = 500;
/// A root records this many deletions of one table, so that a busy queue does not displace those of other tables.
const TABLE_DELETIONS_MAX: usize = 20;
/// A counter that tracks more commits forgets the smaller half of them. Its counts are lower bounds from then on.
const TRACKED_MAX: usize = 1 << 16;

/// Counts deleted rows by table and timestamp.
#[derive(Default)]
pub struct DeletionCounter(BTreeMap<(u32, Timestamp), u64>);

impl DeletionCounter {
    pub fn count(&mut self, history: &History, versions: &[Version]) {
        for version in versions.iter().filter(|version| version.value.is_none()) {
            if let Ok((_, table_id, index_id, _)) = key::split_prefix(&version.key)
                && let Some(DescriptorKind::Table(table)) = history.object_at(table_id, version.at)
                && table.primary.id == index_id
            {
                self.add(Deletion { table_id, at: version.at, rows: 1 });
            }
        }
    }

    pub fn add(&mut self, deletion: Deletion) {
        *self.0.entry((deletion.table_id, deletion.at)).or_default() += deletion.rows;
        if self.0.len() > TRACKED_MAX {
            let kept = self.by_size().into_iter().take(TRACKED_MAX / 2);
            self.0 = kept.map(|own| ((own.table_id, own.at), own.rows)).collect();
        }
    }

    fn by_size(&self) -> Vec<Deletion> {
        let mut all: Vec<Deletion> =
            self.0.iter().map(|(&(table_id, at), &rows)| Deletion { table_id, at, rows }).collect();
        all.sort_by_key(|own| (Reverse(own.rows), own.at));
        all
    }

    /// Returns the deletions that a root has room for, the largest first.
    pub fn largest(&self) -> Vec<Deletion> {
        let (mut all, mut by_table) = (self.by_size(), BTreeMap::<u32, usize>::new());
        all.retain(|own| {
            let count = by_table.entry(own.table_id).or_default();
            *count += 1;
            *count <= TABLE_DELETIONS_MAX
        });
        all.truncate(EVENTS_MAX);
        all
    }

    pub fn events(&self, history: &History) -> Vec<Event> {
        let event = |Deletion { table_id, at, rows }| {
            let event = describe(history, history.object_at(table_id, at)?, at)?;
            Some(Event { kind: "delete".to_owned(), rows, ..event })
        };
        self.largest().into_iter().filter_map(event).collect()
    }
}

/// Lists the objects and columns that are dropped within a history, the earliest first. A dropped database stands for its contents.
pub fn drops(history: &History) -> Vec<Event> {
    let mut events = Vec::new();
    for (at, old, new) in history.changes().filter(|(_, old, _)| is_live(old)) {
        let Some(event) = describe(history, old, at) else { continue };
        match (old, new.filter(|new| is_live(new))) {
            (_, None) => events.push(event),
            (DescriptorKind::Table(old), Some(DescriptorKind::Table(new))) => {
                events.extend(dropped_columns(old, new).into_iter().map(|column| Event {
                    kind: "drop column".to_owned(),
                    object: format!("{}.{}", event.object, quote_ident(column)),
                    ..event.clone()
                }));
            }
            _ => {}
        }
    }
    events.sort();
    events.truncate(EVENTS_MAX);
    events
}

/// Lists the tables whose indexes TRUNCATE has replaced within a history. If there are too many, each table's earliest come first.
pub fn truncations(history: &History) -> Vec<Event> {
    let (mut ranked, mut counts) = (Vec::new(), BTreeMap::<(String, String), usize>::new());
    for (at, old, new) in history.changes() {
        if let (DescriptorKind::Table(before), Some(DescriptorKind::Table(after))) = (old, new)
            && before.truncations != after.truncations
            && let Some(event) = describe(history, old, at)
        {
            let count = counts.entry((event.database.clone(), event.object.clone())).or_default();
            *count += 1;
            ranked.push((*count, Event { kind: "truncate".to_owned(), ..event }));
        }
    }
    ranked.sort();
    ranked.into_iter().take(EVENTS_MAX).map(|(_, event)| event).collect()
}

fn is_live(object: &DescriptorKind) -> bool {
    match object {
        DescriptorKind::Database(own) => is_open(own),
        DescriptorKind::Table(own) => !own.dropped,
        DescriptorKind::Sequence(own) => !own.dropped,
        _ => true,
    }
}

fn dropped_columns<'a>(old: &'a TableDescriptor, new: &TableDescriptor) -> Vec<&'a str> {
    let stays = |id: u32| new.columns.iter().any(|own| own.id == id && own.is_public());
    let dropped = old.columns.iter().filter(|own| own.is_public() && !own.hidden && !stays(own.id));
    dropped.map(|own| own.name.as_str()).collect()
}

/// Describes the drop of an object. Returns `None` if it is temporary, or if its database is not open after that commit.
fn describe(history: &History, object: &DescriptorKind, at: Timestamp) -> Option<Event> {
    let event = |database: &str, noun: &str, object: String| {
        Some(Event { at, database: database.to_owned(), kind: format!("drop {noun}"), object, rows: 0 })
    };
    let qualified = |schema_id: u32, name: &str| match history
        .object_at(schema_id, at.prev())
        .or_else(|| history.object_at(schema_id, at))?
    {
        DescriptorKind::Schema(schema) if schema.temporary.is_none() => {
            Some(format!("{}.{}", quote_ident(&schema.name), quote_ident(name)))
        }
        _ => None,
    };

    let (noun, database_id, name) = match object {
        DescriptorKind::Database(own) => {
            return event(&own.name, "database", quote_ident(&own.name).to_string());
        }
        DescriptorKind::Schema(own) if own.temporary.is_none() => {
            ("schema", own.database_id, quote_ident(&own.name).to_string())
        }
        DescriptorKind::Table(own) => {
            let noun = if own.view.is_some() { "view" } else { "table" };
            (noun, own.database_id, qualified(own.schema_id, &own.name)?)
        }
        DescriptorKind::Sequence(own) => ("sequence", own.database_id, qualified(own.schema_id, &own.name)?),
        DescriptorKind::Routine(own) => ("routine", own.database_id, qualified(own.schema_id, &own.name)?),
        _ => return None,
    };
    match history.object_at(database_id, at)? {
        DescriptorKind::Database(database) if is_open(database) => event(&database.name, noun, name),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_queue_displaces_neither_a_large_deletion_nor_another_table() {
        let deletion = |table_id, wall_ns, rows| Deletion { table_id, at: Timestamp::new(wall_ns, 0), rows };
        let (mut counter, commits) = (DeletionCounter::default(), TRACKED_MAX as u64 + 100);
        for commit in 0..commits {
            counter.add(deletion(1, 10 + commit, 2));
            counter.add(deletion(1, 5, 1));
        }
        counter.add(deletion(2, 7, 1));

        let largest = counter.largest();
        assert!(counter.0.len() <= TRACKED_MAX);
        assert_eq!(largest[0], deletion(1, 5, commits));
        assert_eq!(largest[TABLE_DELETIONS_MAX..], [deletion(2, 7, 1)]);
    }
}
