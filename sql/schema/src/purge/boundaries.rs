//! Moves range boundaries off the keys of deleted rows.
//!
//! A boundary is a row's key, or a prefix of one, and stays in descriptors and addressing rows after that row is deleted.
//!
//! ```text
//! before    [ ann ... | bob (deleted) ... eve ... )
//! split     [ ann ... | bob (deleted) ... | eve ... )     at the next live key
//! merged    [ ann ...                     | eve ... )     the placement driver merges the retired range into its left neighbour
//! ```
//! The tables of a group share their boundaries, so these move together. A manual split point or an isolated tenant is only named.
//!
//! Deleted rows count towards a range's size until they are collected, so a merged range may split at another deleted key at once.
//! A round therefore moves only the boundaries that it has found at first. The second round, after garbage collection, moves the rest.

use super::task::{Answer, Task};
use crate::cuts::{self, Member};
use crate::jobs::claim;
use crate::rows;
use catalog::TableDescriptor;
use catalog::group::Group;
use catalog::row::bucket::key_in_bucket;
use kv::key::{self, INDEX_PREFIX_LEN};
use kv::reshape::{Order, Reshape};
use kv::{DomicileId, Key, RangeDescriptor, Request, Span, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use tables::error::SqlResult;
use txn::{Db, ScanOptions, TxnError, Values};

/// Live boundaries that a purge remembers. Forgetting one only risks a second round.
const CHECKED_MAX: usize = 4_096;
/// How long a range may take to retire.
const RETIRE_MS: u64 = 30_000;

/// Identifies the boundaries that must move together.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Set {
    Alone(Key),
    /// A group, and the shared columns that follow the index prefix in each of its tables.
    Shared(Group, Key),
}

/// A key at which a range may begin.
struct Boundary<'a> {
    key: Key,
    table_id: u32,
    index_id: u32,
    /// `None`: its index was dropped.
    table: Option<&'a TableDescriptor>,
}

struct Mover<'a> {
    db: &'a Db,
    task: &'a Task,
    /// The ranges of the domicile, as its addressing rows show them.
    ranges: Vec<RangeDescriptor>,
    checked: BTreeSet<u64>,
    answer: Answer,
}

/// Takes each boundary of a domicile one step further.
pub async fn move_boundaries(db: &Db, task: &Task) -> SqlResult<Answer> {
    let descriptors = rows::read_all(&rows::reader_at_present(db)).await?;
    let tables: BTreeMap<u32, &TableDescriptor> =
        descriptors.iter().filter_map(|descriptor| Some((descriptor.id, descriptor.table()?))).collect();
    let ranges = addressed_ranges(db, DomicileId(task.domicile_id)).await?;
    let sets = sets_of(&ranges, &tables, task)?;

    let checked = task.checked_range_ids.iter().copied().collect();
    let mut mover = Mover { db, task, ranges, checked, answer: Answer::default() };
    mover.name_empty_tenants(&tables).await?;
    for (set, boundaries) in &sets {
        mover.advance(set, boundaries).await?;
    }
    Ok(mover.answer)
}

async fn addressed_ranges(db: &Db, domicile: DomicileId) -> SqlResult<Vec<RangeDescriptor>> {
    let (mut ranges, mut unread) = (Vec::new(), Some(key::index_span(domicile, key::TABLE_META, 1)));
    while let Some(span) = unread {
        let page = db.scan(span, ScanOptions::default()).await?;
        for row in &page.rows {
            ranges.push(claim::decode(&row.value)?);
        }
        unread = page.resume;
    }
    Ok(ranges)
}

/// The boundaries that hold values of the database's rows. A shared set has one for each table of its group, even if no range begins there.
fn sets_of<'a>(
    ranges: &[RangeDescriptor],
    tables: &BTreeMap<u32, &'a TableDescriptor>,
    task: &Task,
) -> SqlResult<BTreeMap<Set, Vec<Boundary<'a>>>> {
    let keys: BTreeSet<&Key> = ranges.iter().flat_map(|range| [&range.span.start, &range.span.end]).collect();
    let mut sets = BTreeMap::new();
    for key in keys {
        let Ok((domicile, table_id @ key::TABLE_FIRST_USER.., index_id, _)) = key::split_prefix(key) else {
            continue;
        };
        let table = tables.get(&table_id).copied();
        if table.is_some_and(|table| table.database_id != task.database_id) {
            continue;
        }

        let table = table.filter(|table| !table.dropped);
        let index = table.and_then(|table| table.occupied_indexes().find(|index| index.id == index_id));
        let prefix = key::index_prefix(domicile, table_id, index_id);
        let has_buckets = index.is_some_and(|index| index.buckets.is_some());
        let columns_at = if has_buckets { key_in_bucket(&prefix, 0).len() } else { prefix.len() };
        if key.len() <= columns_at {
            continue;
        }

        let table = table.filter(|_| index.is_some());
        match shared_group(table_id, table, key)? {
            Some(group) => {
                let columns = key.slice(INDEX_PREFIX_LEN..);
                let members = || shared_boundaries(tables, &group, domicile, &columns);
                sets.entry(Set::Shared(group.clone(), columns.clone())).or_insert_with(members);
            }
            None => {
                sets.insert(
                    Set::Alone(key.clone()),
                    vec![Boundary { key: key.clone(), table_id, index_id, table }],
                );
            }
        }
    }
    Ok(sets)
}

/// The group of a table, if `key` lies between two of its shared prefixes.
fn shared_group(table_id: u32, table: Option<&TableDescriptor>, key: &[u8]) -> SqlResult<Option<Group>> {
    let Some((table, group)) = table.and_then(|table| Some((table, table.group()?))) else { return Ok(None) };
    Ok((Member::new(table_id, table)?.shared_prefix(key) == Some(key)).then_some(group))
}

fn shared_boundaries<'a>(
    tables: &BTreeMap<u32, &'a TableDescriptor>,
    group: &Group,
    domicile: DomicileId,
    columns: &[u8],
) -> Vec<Boundary<'a>> {
    let mut boundaries = Vec::new();
    for (&table_id, &table) in tables {
        if table.group().as_ref() == Some(group) {
            let index_id = table.primary.id;
            let key = Key::from([&key::index_prefix(domicile, table_id, index_id)[..], columns].concat());
            boundaries.push(Boundary { key, table_id, index_id, table: Some(table) });
        }
    }
    boundaries
}

async fn first_live_key(db: &Db, span: Span) -> SqlResult<Option<Key>> {
    let mut unread = Some(span);
    while let Some(span) = unread {
        let mut page =
            db.scan(span, ScanOptions { keys_max: 1, values: Values::None, ..Default::default() }).await?;
        if let Some(row) = page.rows.pop() {
            return Ok(Some(row.key));
        }
        unread = page.resume;
    }
    Ok(None)
}

impl Mover<'_> {
    /// The ranges that end and begin at a key, by the addressing rows. These are sorted by their ends.
    fn neighbours(&self, key: &Key) -> (Option<&RangeDescriptor>, Option<&RangeDescriptor>) {
        let at = self.ranges.partition_point(|range| range.span.end <= *key);
        let left = self.ranges[..at].last().filter(|range| range.span.end == *key);
        (left, self.ranges.get(at).filter(|range| range.span.start == *key))
    }

    fn index_prefix(&self, boundary: &Boundary<'_>, index_id: u32) -> Vec<u8> {
        key::index_prefix(DomicileId(self.task.domicile_id), boundary.table_id, index_id)
    }

    /// The record of an isolated tenant holds its key, and so do the boundaries of its ranges.
    async fn name_empty_tenants(&mut self, tables: &BTreeMap<u32, &TableDescriptor>) -> SqlResult<()> {
        let (mut empty, mut filled) = (BTreeMap::new(), BTreeSet::new());
        for range in &self.ranges {
            let Some(number) = range.tenant().map(|tenant| tenant.number) else { continue };
            let table = key::split_prefix(&range.span.start).ok().and_then(|(_, id, ..)| tables.get(&id));
            let Some(table) = table.filter(|table| table.database_id == self.task.database_id) else {
                continue;
            };
            if filled.contains(&number) || first_live_key(self.db, range.span.clone()).await?.is_some() {
                filled.insert(number);
                empty.remove(&number);
            } else {
                let name = format!(
                    "an isolated tenant without rows in table \"{}\" (range {}); release it",
                    table.name, range.range_id
                );
                empty.insert(number, name);
            }
        }
        self.answer.exceptions.extend(empty.into_values());
        Ok(())
    }

    async fn advance(&mut self, set: &Set, boundaries: &[Boundary<'_>]) -> SqlResult<()> {
        let (mut range_ids, mut is_retired, mut is_of_tenant) = (Vec::new(), false, false);
        for boundary in boundaries {
            let (left, right) = self.neighbours(&boundary.key);
            range_ids.extend(right.map(|range| range.range_id));
            is_retired |= right.is_some_and(RangeDescriptor::is_retired);
            is_of_tenant |= left.zip(right).is_some_and(|(left, right)| left.tenant() != right.tenant());
        }
        if is_of_tenant || !is_retired && range_ids.iter().any(|id| self.checked.contains(id)) {
            return Ok(());
        }
        let moving = &self.task.moving_range_ids;
        if !moving.is_empty() && !range_ids.is_empty() && !range_ids.iter().any(|id| moving.contains(id)) {
            return Ok(());
        }
        if !is_retired && self.is_live(boundaries).await? {
            if self.checked.len() < CHECKED_MAX {
                self.note_checked(range_ids);
            }
            return Ok(());
        }

        let Some(ranges) = self.movable_ranges(boundaries).await? else { return Ok(()) };
        self.answer.moving_range_ids.extend(range_ids);
        for (_, range) in &ranges {
            self.answer.moving_range_ids.push(range.range_id);
            self.answer.waiting_for.push(format!("the merge of range {} into its neighbour", range.range_id));
            self.answer.needed_store_ids.extend(range.replicas.iter().map(|replica| replica.store_id));
        }
        if ranges.is_empty() {
            self.answer.waiting_for.push("the addressing rows of merged ranges".to_owned());
        }
        if self.task.is_dry_run || ranges.iter().all(|(_, range)| range.is_retired()) {
            return Ok(());
        }

        let next = self.next_live_columns(set, boundaries).await?;
        for (boundary, range) in &ranges {
            self.retire(boundary, range, next.as_deref()).await?;
        }
        Ok(())
    }

    fn note_checked(&mut self, range_ids: Vec<u64>) {
        self.checked.extend(range_ids.iter().copied());
        self.answer.checked_range_ids.extend(range_ids);
    }

    async fn is_live(&self, boundaries: &[Boundary<'_>]) -> SqlResult<bool> {
        for boundary in boundaries {
            if first_live_key(self.db, Span::prefix(&boundary.key)).await?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The ranges that begin at the boundaries now. `None`: one is a manual split point, which is named in the answer.
    async fn movable_ranges<'b, 't>(
        &mut self,
        boundaries: &'b [Boundary<'t>],
    ) -> SqlResult<Option<Vec<(&'b Boundary<'t>, RangeDescriptor)>>> {
        let mut ranges = Vec::new();
        for boundary in boundaries {
            let range = cuts::range_at(self.db, &boundary.key).await?;
            if range.span.start != boundary.key {
                continue;
            }
            if let Some(table) = boundary.table
                && range.is_kept_at(self.db.clock().now().to_timestamp())
            {
                self.answer.exceptions.push(format!(
                    "a manual split point without a row in table \"{}\" (range {}); remove it with UNSPLIT",
                    table.name, range.range_id
                ));
                return Ok(None);
            }
            ranges.push((boundary, range));
        }
        Ok(Some(ranges))
    }

    /// The new boundary without its index prefix. `None`: no live key follows in the index.
    async fn next_live_columns(&self, set: &Set, boundaries: &[Boundary<'_>]) -> SqlResult<Option<Vec<u8>>> {
        let mut candidates = Vec::new();
        for boundary in boundaries {
            let index_end = key::prefix_end(&self.index_prefix(boundary, boundary.index_id));
            let Some(next) = first_live_key(self.db, Span::new(boundary.key.clone(), index_end)).await?
            else {
                continue;
            };
            let next = match (set, boundary.table) {
                (Set::Shared(..), Some(table)) => {
                    Member::new(boundary.table_id, table)?.shared_prefix(&next).unwrap_or(&next[..])
                }
                _ => &next[..],
            };
            candidates.push(next[INDEX_PREFIX_LEN..].to_vec());
        }
        Ok(candidates.into_iter().min())
    }

    /// Splits the live rows off a range, and marks the rest for its merge.
    async fn retire(
        &mut self,
        boundary: &Boundary<'_>,
        range: &RangeDescriptor,
        next: Option<&[u8]>,
    ) -> SqlResult<()> {
        // Nobody can run UNSPLIT on a dropped index.
        if boundary.table.is_none() {
            cuts::release(self.db, vec![boundary.key.clone()]).await?;
        }

        let end = Key::from(match next {
            Some(columns) => [&self.index_prefix(boundary, boundary.index_id)[..], columns].concat(),
            None => self.index_prefix(boundary, boundary.index_id + 1),
        });
        // A row has been inserted at the boundary meanwhile.
        if end == boundary.key {
            self.note_checked(vec![range.range_id]);
            return Ok(());
        }
        if end < range.span.end {
            cuts::split_until(self.db, &BTreeSet::from([end.clone()]), Some(Timestamp::ZERO)).await?;
            // In a queue, the row at the new boundary is the next to be deleted. It must not be moved for ever.
            let right = cuts::range_at(self.db, &end).await?;
            self.note_checked(vec![right.range_id]);
        }

        // An ordinary merge may have come in between.
        let rest = cuts::range_at(self.db, &boundary.key).await?;
        if rest.span.start == boundary.key && rest.span.end <= end {
            let order = Request::Reshape(Reshape::new(boundary.key.clone(), Order::Retire(rest.generation)));
            self.db.send(vec![order], RETIRE_MS).await.map_err(TxnError::from)?;
        }
        Ok(())
    }
}
