//! Cuts the indexes that a transaction has made, once it has committed. A transaction that is rolled back leaves no range behind.

use super::align::{align, members, until_cold};
use super::send::split;
use crate::cache::CatalogCache;
use crate::change::DescriptorChange;
use catalog::row::bucket::key_in_bucket;
use catalog::{Descriptor, IndexDescriptor, TableDescriptor};
use kv::Key;
use kv::key::index_prefix;
use std::collections::BTreeSet;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::Lack;
use txn::Db;

#[derive(Default)]
pub struct NewCuts {
    keys: BTreeSet<Key>,
    /// The tables that have joined a group or are cut in one, each with its database.
    members: Vec<(u32, u32)>,
}

fn live_table(descriptor: Option<&Descriptor>) -> Option<&TableDescriptor> {
    descriptor?.table().filter(|table| !table.dropped)
}

/// The boundaries between the first ranges of an index with buckets.
fn between_buckets(prefix: &[u8], index: &IndexDescriptor) -> Vec<Key> {
    let Some(buckets) = index.buckets else { return Vec::new() };
    (1..buckets.ranges).map(|n| key_in_bucket(prefix, (n * buckets.count / buckets.ranges) as u16)).collect()
}

fn after_commit(error: SqlError) -> SqlError {
    SqlError::warning(SqlState::WARNING, "the change is committed, but not all of its ranges were cut")
        .with_detail(error.to_string())
        .with_hint("The tables can be used. ALTER TABLE ... SPLIT AT cuts them, and so does their growth.")
}

impl NewCuts {
    /// `wanted`: what SPLIT AT has asked for. It counts only in indexes that the commit has kept. `is_temporary` takes a schema.
    pub fn of(
        changes: &[DescriptorChange],
        wanted: &imbl::OrdSet<Key>,
        is_temporary: impl Fn(u32) -> bool,
    ) -> NewCuts {
        let mut cuts = NewCuts::default();
        for DescriptorChange { id, before, after } in changes {
            let Some(table) = live_table(after.as_ref()) else { continue };
            let before = live_table(before.as_ref());
            let count = cuts.keys.len();

            let mut has_joined = false;
            for index in table.all_indexes().chain(table.other_indexes()) {
                let is_same = |old: &&IndexDescriptor| old.id == index.id;
                let old = before
                    .and_then(|before| before.all_indexes().chain(before.other_indexes()).find(is_same));
                has_joined |=
                    index.together.is_some() && old.is_none_or(|old| old.together != index.together);
                for prefix in
                    index.domiciles().into_iter().map(|domicile| index_prefix(domicile, *id, index.id))
                {
                    cuts.keys.extend(wanted.iter().filter(|key| key.starts_with(&prefix)).cloned());
                    if old.is_none() && index.buckets.is_some() && !is_temporary(table.schema_id) {
                        cuts.keys.extend(between_buckets(&prefix, index));
                    }
                }
            }
            if has_joined || table.primary.together.is_some() && cuts.keys.len() > count {
                cuts.members.push((table.database_id, *id));
            }
        }
        cuts
    }

    /// What is left of the cuts of a prepared transaction at its commit: its `grouped_ids`.
    pub fn of_grouped(database_id: u32, ids: &[u32]) -> NewCuts {
        NewCuts { keys: BTreeSet::new(), members: ids.iter().map(|id| (database_id, *id)).collect() }
    }

    pub fn into_keys(self) -> BTreeSet<Key> {
        self.keys
    }

    /// As `grouped_ids`, each with its database in front.
    pub fn members(&self) -> &[(u32, u32)] {
        &self.members
    }

    /// The tables for which `align` has work.
    pub fn grouped_ids(&self) -> Vec<u32> {
        self.members.iter().map(|(_, id)| *id).collect()
    }

    /// # Errors
    /// A warning for the client: a range does not answer.
    pub async fn split(&self, db: &Db) -> SqlResult<()> {
        split(db, &self.keys).await.map_err(after_commit)
    }

    /// Gives new members the boundaries of their groups. Their jobs must have ended, so that they have their new shapes.
    ///
    /// # Errors
    /// As `split`.
    pub async fn align(&self, db: &Db, cache: &CatalogCache) -> SqlResult<()> {
        if self.members.is_empty() {
            return Ok(());
        }
        let aligned = async {
            cache.refresh().await?;
            let mut seen = BTreeSet::new();
            for (database, id) in &self.members {
                let snapshot = cache.provide(&[Lack::Database(*database)]).await?;
                let group = snapshot.table(*id).and_then(|table| table.descriptor.group());
                let Some(group) = group.filter(|group| seen.insert(group.clone())) else { continue };
                let members = members(snapshot.tables(*database).map(|(id, table)| (id, &**table)), &group)?;
                align(db, &members, &self.keys, until_cold(snapshot.cluster_version)).await?;
            }
            Ok(())
        };
        aligned.await.map_err(after_commit)
    }
}
