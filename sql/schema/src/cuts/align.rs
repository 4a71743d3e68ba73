//! Gives the tables of a group each other's boundaries, as far as these lie between shared prefixes.
//!
//! Each call compares all boundaries, so it also makes up for one that was cut off.
//!
//! A copy is no cut by hand: the placement driver keeps a boundary in all tables as long as one of them needs it. Only the starts of
//! tables and of buckets are kept for themselves.

use super::send::{boundaries, split, split_until};
use catalog::group::Group;
use catalog::row::IndexCodec;
use catalog::{ClusterVersion, Feature, TableDescriptor};
use kv::key::INDEX_PREFIX_LEN;
use kv::{Key, Timestamp};
use std::collections::BTreeSet;
use tables::error::SqlResult;
use txn::Db;

/// Cuts of one call at most. The next one goes on.
const ALIGNED_MAX: usize = 4_096;

/// The primary index of a table in a group.
pub struct Member {
    codec: IndexCodec,
    shared_columns: usize,
}

impl Member {
    pub fn new(id: u32, table: &TableDescriptor) -> SqlResult<Member> {
        Ok(Member {
            codec: IndexCodec::new(id, table, &table.primary)?,
            shared_columns: table.shared_columns().len(),
        })
    }

    /// `None`: the key is of another index.
    pub fn shared_prefix<'k>(&self, key: &'k [u8]) -> Option<&'k [u8]> {
        self.codec.key_prefix(key, self.shared_columns)
    }
}

/// Those of `tables` that are in the group.
pub fn members<'t>(
    tables: impl Iterator<Item = (u32, &'t TableDescriptor)>,
    group: &Group,
) -> SqlResult<Vec<Member>> {
    let within = tables.filter(|(_, table)| table.group().as_ref() == Some(group));
    within.map(|(id, table)| Member::new(id, table)).collect()
}

/// Until when a cut is kept that nobody has asked for by hand. Release 0.8 knows only cuts for ever.
pub fn until_cold(version: ClusterVersion) -> Option<Timestamp> {
    version.allows(Feature::Of0_9("merges")).then_some(Timestamp::ZERO)
}

/// `fresh`: boundaries that were just made, which their ranges may not have published yet. `kept_until`: see `until_cold`.
pub async fn align(
    db: &Db,
    members: &[Member],
    fresh: &BTreeSet<Key>,
    kept_until: Option<Timestamp>,
) -> SqlResult<()> {
    let [first, _, ..] = members else { return Ok(()) };
    let mut missing: BTreeSet<Key> = BTreeSet::new();
    for part in 0..first.codec.parts().len() {
        let mut own = Vec::with_capacity(members.len());
        for member in members {
            own.push(shared_boundaries(db, member, part, fresh).await?);
        }

        // A group that is cut at all begins each of its tables with a range, so that no range matches two others.
        let mut all: BTreeSet<&[u8]> = own.iter().flatten().map(|columns| &columns[..]).collect();
        if all.iter().all(|columns| columns.is_empty()) {
            continue;
        }
        all.insert(&[]);

        for (member, own) in members.iter().zip(&own) {
            let prefix = &member.codec.parts()[part].prefix[..];
            let lacked = all.iter().filter(|columns| !own.contains(**columns));
            let room = ALIGNED_MAX - missing.len();
            missing.extend(lacked.take(room).map(|columns| Key::from([prefix, *columns].concat())));
        }
    }

    let (starts, copies): (BTreeSet<Key>, BTreeSet<Key>) =
        missing.into_iter().partition(|key| key.len() <= first.codec.columns_at());
    split(db, &starts).await?;
    split_until(db, &copies, kept_until).await
}

/// The boundaries of a member in one part that the others should have too, without the prefix of its index.
async fn shared_boundaries(
    db: &Db,
    member: &Member,
    part: usize,
    fresh: &BTreeSet<Key>,
) -> SqlResult<BTreeSet<Key>> {
    let prefix = &member.codec.parts()[part].prefix;
    let published = boundaries(db, prefix).await?;
    let all = published.iter().chain(fresh).filter(|key| key.starts_with(prefix));
    Ok(all
        .filter(|key| member.shared_prefix(key) == Some(&key[..]))
        .map(|key| key.slice(INDEX_PREFIX_LEN..))
        .collect())
}
