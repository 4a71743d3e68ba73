//! Searches an inverted index: unites the entries of each group's terms, and intersects the groups.
//!
//! The entries of one term are its *posting list*, sorted by the primary key. All lists are read side by side, a page at a time, so
//! memory does not grow with their length. A list skips ahead to the first row that every group may still have. The list of a
//! common term is only asked for the rows of the rarest group. A range of terms becomes the lists of those that the index has.

mod term_ranges;

use super::entries::{Entry, get};
use super::eval::{Env, eval};
use super::row_entries::{inverted_class, stored_term, with_room_for_terms};
use super::table::{IndexEntry, TableCodec};
use crate::error::SqlResult;
use datum::inverted::{Class, Group, Groups, TermRange, any_of};
use datum::{Datum, TypeId};
use kv::{Key, Span};
use planner::plan::{ColumnConstraint, IndexSpan, RowLock};
use std::collections::{BTreeMap, VecDeque};
use term_ranges::{Allowance, Beginning, Sweep, terms_in};
use txn::{ScanOptions, Transaction};

/// So many groups get a first page, and the second number of the rarest are read on. The others are left to the filter.
const GROUPS_SAMPLED_MAX: usize = 128;
const GROUPS_MAX: usize = 16;
/// A group with more terms is left to the filter too.
const GROUP_TERMS_MAX: usize = 10_000;
/// The entries that are read to find the terms of a group's ranges: if the search depends on that group, and if not.
const RANGE_ENTRIES_MAX: usize = 65_536;
const FURTHER_RANGE_ENTRIES_MAX: usize = 8_192;
/// The pages of all lists share so many rows, but each has the second number at least.
const ROUND_ROWS_MAX: u64 = 16_384;
const PAGE_ROWS_MIN: u64 = 16;
/// Lists that are read at the same time.
const READS_MAX: usize = 64;
/// A list with so many entries for each of the rarest group is asked by keys, up to the second number in one round.
const COMMON_TERM_RATIO: usize = 8;
const ROUND_KEYS_MAX: usize = 65_536;

/// A search, in one part of the index after the other.
pub struct Postings {
    /// Their terms are stored ones. Those without ranges come first.
    groups: Groups,
    /// The keys of the index, by their positions, of which no row has two terms.
    scalar_keys: Vec<u8>,
    /// Of the part at hand; empty between parts.
    lists: Vec<Lists>,
    /// Takes the place of `lists` if all groups are ranges with too many terms.
    sweep: Option<Sweep>,
}

/// The lists of one group.
struct Lists {
    all: Vec<List>,
    /// A row must be in so many.
    needed: usize,
}

struct List {
    /// What its keys begin with. The rest of a key tells the row.
    prefix: Vec<u8>,
    /// Read, and not yet compared.
    entries: VecDeque<Entry>,
    unread: Option<Span>,
}

/// The groups of one search, with their terms as they are stored. `None`: it is no search.
fn groups_of(
    table: &TableCodec,
    index: &IndexEntry,
    search: &ColumnConstraint,
    env: Env<'_>,
) -> SqlResult<Option<Groups>> {
    let ColumnConstraint::Search { key, operator, operand, .. } = search else { return Ok(None) };
    let Some(descriptor) = table.descriptor().index(index.id) else { return Ok(None) };
    let class = inverted_class(table.descriptor(), descriptor, *key)?;

    let mut groups = class.search(operator, &with_room_for_terms(eval(operand, &[], env)?)?, env.ctx)?;
    for Group { terms, ranges, .. } in &mut groups {
        let bounds = ranges.iter_mut().flat_map(|range| [&mut range.first, &mut range.through]);
        terms.iter_mut().chain(bounds).for_each(|term| *term = stored_term(*key, term));
    }
    Ok(Some(groups))
}

/// What the keys of a stored term's entries begin with.
fn prefix_of(part: &[u8], term: &[u8]) -> Vec<u8> {
    let mut prefix = part.to_vec();
    datum::key::encode(&mut prefix, TypeId::BYTEA, &Datum::bytea(term));
    prefix
}

fn span_of(part: &[u8], range: &TermRange) -> Span {
    Span::new(prefix_of(part, &range.first), prefix_of(part, &Span::prefix(&range.through).end))
}

impl Postings {
    /// `None`: the index is not inverted, or the conditions rule out no row by its terms.
    ///
    /// # Errors
    /// An operand fails.
    pub fn of(
        table: &TableCodec,
        index: &IndexEntry,
        spans: &[IndexSpan],
        env: Env<'_>,
    ) -> SqlResult<Option<Box<Postings>>> {
        let mut groups = Groups::new();
        for searches in
            spans.iter().flat_map(|span| span.columns.chunk_by(ColumnConstraint::is_alternative_to))
        {
            let mut alternatives = Vec::new();
            for search in searches {
                let Some(groups) = groups_of(table, index, search, env)? else { return Ok(None) };
                alternatives.push(groups);
            }
            groups.extend(any_of(alternatives));
        }

        groups.retain(|group| group.terms.len() + group.ranges.len() <= GROUP_TERMS_MAX);
        groups.sort_unstable_by(|a, b| {
            (a.ranges.len(), a.terms.len(), a).cmp(&(b.ranges.len(), b.terms.len(), b))
        });
        groups.dedup();
        groups.truncate(GROUPS_SAMPLED_MAX);
        let Some(descriptor) = table.descriptor().index(index.id).filter(|_| !groups.is_empty()) else {
            return Ok(None);
        };

        let keys = descriptor.columns.iter().zip(0..);
        let scalars =
            keys.filter(|(key, _)| matches!(key.inverted_class(table.descriptor()), Class::Scalar(_)));
        let scalar_keys = scalars.map(|(_, at)| at).collect();
        let mut postings = Postings { groups, scalar_keys, lists: Vec::new(), sweep: None };
        postings.join_bounds();
        Ok(Some(Box::new(postings)))
    }

    /// The range of a group that is one comparison of a scalar key.
    fn comparison<'g>(&self, group: &'g Group) -> Option<&'g TermRange> {
        let ([], [range]) = (&group.terms[..], &group.ranges[..]) else { return None };
        self.scalar_keys.contains(&range.first[0]).then_some(range)
    }

    /// Makes one range of `a > 1 AND a < 9`.
    fn join_bounds(&mut self) {
        let (mut others, mut bounds) = (Groups::new(), BTreeMap::<u8, TermRange>::new());
        for group in std::mem::take(&mut self.groups) {
            let Some(new) = self.comparison(&group).cloned() else {
                others.push(group);
                continue;
            };
            let range = bounds.entry(new.first[0]).or_insert_with(|| new.clone());
            if Span::prefix(&new.through).end < Span::prefix(&range.through).end {
                range.through = new.through;
            }
            if new.first > range.first {
                range.first = new.first;
            }
        }
        others.extend(bounds.into_values().map(|range| Group::between(range.first, range.through)));
        self.groups = others;
    }

    /// One entry for each of the next rows in the part with this prefix, perhaps none. After `None` it can search another part.
    ///
    /// # Errors
    /// As reads of the transaction.
    pub async fn next(
        &mut self,
        txn: &Transaction,
        part: &[u8],
        mut options: ScanOptions,
    ) -> SqlResult<Option<Vec<Entry>>> {
        if self.lists.is_empty() && self.sweep.is_none() {
            self.begin(txn, part, &options).await?;
            if self.lists.len() > 1 {
                // It is enough to tell common terms from rare ones.
                options.keys_max = PAGE_ROWS_MIN;
            }
        }
        if let Some(sweep) = &mut self.sweep {
            let found = sweep.next(txn, options).await?;
            self.sweep.take_if(|_| found.is_none());
            return Ok(found);
        }

        if !self.skip_ahead() {
            self.lists.clear();
            return Ok(None);
        }
        self.read(txn, options.clone()).await?;
        self.keep_rarest();
        self.probe(txn, &options).await?;
        Ok(Some(self.take_common()))
    }

    /// Makes the lists of a part, or its sweep.
    async fn begin(&mut self, txn: &Transaction, part: &[u8], options: &ScanOptions) -> SqlResult<()> {
        let first = &self.groups[0];
        let is_comparison = self.comparison(first).is_some();

        // A comparison that stands alone needs no lists.
        let listed = if is_comparison && self.groups.len() == 1 { &[][..] } else { &self.groups[..] };
        let mut terms_left = GROUP_TERMS_MAX * 2;
        for group in listed {
            let entries = if self.lists.is_empty() { RANGE_ENTRIES_MAX } else { FURTHER_RANGE_ENTRIES_MAX };
            let Some(terms) = terms_left.min(GROUP_TERMS_MAX).checked_sub(group.terms.len()) else {
                continue;
            };
            let lists = Lists::of(txn, part, group, options, Allowance { terms, entries }).await?;
            terms_left -= lists.as_ref().map_or(0, |lists| lists.all.len());
            self.lists.extend(lists);
        }

        if self.lists.is_empty() {
            let ranges =
                first.ranges.iter().map(|range| span_of(part, range)).filter(|span| span.start < span.end);
            let terms = first.terms.iter().map(|term| Span::prefix(&prefix_of(part, term)));
            let sweep = if is_comparison { Sweep::of_single_terms } else { Sweep::new };
            self.sweep = Some(sweep(ranges.chain(terms).collect(), part.len()));
        }
        Ok(())
    }

    /// Drops what lies before the first row that every group may have. Says whether there may be one.
    fn skip_ahead(&mut self) -> bool {
        let firsts = self.lists.iter().map(Lists::first_row);
        let Some(row) = firsts.collect::<Option<Vec<_>>>().and_then(|rows| rows.into_iter().max()) else {
            return false;
        };
        self.lists.iter_mut().flat_map(|group| &mut group.all).for_each(|list| list.skip_to(&row));
        true
    }

    /// With pages of one size, the rarest groups have been read farthest.
    fn keep_rarest(&mut self) {
        if self.lists.len() > GROUPS_MAX {
            self.lists.sort_by_cached_key(|group| group.read_to().map(std::cmp::Reverse));
            self.lists.truncate(GROUPS_MAX);
        }
    }

    /// Reads a page of each list that has few entries at hand.
    async fn read(&mut self, txn: &Transaction, mut options: ScanOptions) -> SqlResult<()> {
        let count = self.lists.iter().map(|group| group.all.len()).sum::<usize>() as u64;
        options.keys_max = options.keys_max.min(ROUND_ROWS_MAX / count).max(PAGE_ROWS_MIN);

        let mut reads = Vec::new();
        for list in self.lists.iter_mut().flat_map(|group| &mut group.all) {
            if list.unread.is_some() && (list.entries.len() as u64) < options.keys_max / 2 {
                reads.push(list.read(txn, options.clone()));
            }
        }
        while !reads.is_empty() {
            futures::future::try_join_all(reads.split_off(reads.len().saturating_sub(READS_MAX))).await?;
        }
        Ok(())
    }

    /// Brings the lists of common terms as far as the rarest group has been read, by asking them for just its rows.
    async fn probe(&mut self, txn: &Transaction, options: &ScanOptions) -> SqlResult<()> {
        let ends = self.lists.iter().map(Lists::read_to).enumerate();
        let farthest = ends.max_by(|(_, a), (_, b)| (a.is_none(), a).cmp(&(b.is_none(), b)));
        let Some((rarest, end)) = farthest.filter(|_| self.lists.len() > 1) else { return Ok(()) };

        let rows = self.lists[rarest]
            .all
            .iter()
            .flat_map(|list| list.entries.iter().map(|(key, _)| list.row_of(key)));
        let mut rows: Vec<Key> = rows.filter(|row| end.as_ref().is_none_or(|end| row < end)).collect();
        rows.sort_unstable();
        rows.dedup();

        let (mut probes, mut room) = (Vec::new(), ROUND_KEYS_MAX);
        let lock = (options.wait == RowLock::SEARCH.wait).then_some(RowLock::SEARCH);
        let others = self.lists.iter_mut().enumerate().filter(|(at, _)| *at != rarest);
        for list in others.flat_map(|(_, group)| &mut group.all) {
            let Some(from) = list.first_unread_row() else { continue };
            let (compared, unread) = rows.split_at(rows.partition_point(|row| *row < from));
            let is_behind = end.as_ref().is_none_or(|end| from < *end);
            if is_behind && compared.len() * COMMON_TERM_RATIO <= list.entries.len() && unread.len() <= room {
                room -= unread.len();
                let (keys, end) = (unread.iter().map(|row| list.key_of(row)).collect(), end.as_ref());
                probes.push(async move {
                    list.entries.extend(get(txn, keys, &options.values, lock).await?);
                    let rest = end.map(|end| list.key_of(end)).zip(list.unread.take());
                    list.unread = rest.map(|(start, span)| Span::new(start, span.end));
                    SqlResult::Ok(())
                });
            }
        }
        while !probes.is_empty() {
            futures::future::try_join_all(probes.split_off(probes.len().saturating_sub(READS_MAX))).await?;
        }
        Ok(())
    }

    /// Compares the lists as far as all of them have been read.
    fn take_common(&mut self) -> Vec<Entry> {
        let end = self.lists.iter().filter_map(Lists::read_to).min();
        let mut groups = self.lists.iter_mut().map(|group| group.take_before(end.as_ref()));

        let mut common = groups.next().unwrap_or_default();
        for group in groups {
            common.retain(|row, _| group.contains_key(row));
        }
        common.into_values().map(|(entry, _)| entry).collect()
    }
}

impl Lists {
    /// `None`: the ranges of the group exceed the allowance.
    async fn of(
        txn: &Transaction,
        part: &[u8],
        group: &Group,
        options: &ScanOptions,
        mut allowance: Allowance,
    ) -> SqlResult<Option<Lists>> {
        let mut all: Vec<List> = group.terms.iter().map(|term| List::new(prefix_of(part, term))).collect();
        for range in &group.ranges {
            let found = terms_in(txn, span_of(part, range), part.len(), options, &mut allowance).await?;
            let Some(terms) = found else { return Ok(None) };
            all.extend(terms.into_iter().map(List::begun));
        }
        Ok(Some(Lists { all, needed: group.needed }))
    }

    /// No row of the group lies before it. `None`: the group has ended.
    fn first_row(&self) -> Option<Key> {
        let mut firsts: Vec<Key> = self.all.iter().filter_map(List::first_row).collect();
        (self.needed <= firsts.len()).then(|| firsts.select_nth_unstable(self.needed - 1).1.clone())
    }

    /// All lists have been read up to this row. `None` lies behind all rows.
    fn read_to(&self) -> Option<Key> {
        self.all.iter().filter_map(List::first_unread_row).min()
    }

    /// The rows before one, or all, that are in enough lists; each with an entry and the number of its lists.
    fn take_before(&mut self, end: Option<&Key>) -> BTreeMap<Key, (Entry, usize)> {
        let mut rows = BTreeMap::new();
        for (row, entry) in self.all.iter_mut().flat_map(|list| list.take_before(end)) {
            rows.entry(row).or_insert((entry, 0)).1 += 1;
        }
        rows.retain(|_, (_, count)| *count >= self.needed);
        rows
    }
}

impl List {
    fn begun(Beginning { prefix, entries, is_cut }: Beginning) -> List {
        let start = entries.last().filter(|_| is_cut).map(|(key, _)| kv::key::next(key));
        let unread = start.map(|start| Span::new(start, Span::prefix(&prefix).end));
        List { prefix, entries: entries.into(), unread }
    }

    fn new(prefix: Vec<u8>) -> List {
        List { unread: Some(Span::prefix(&prefix)), prefix, entries: VecDeque::new() }
    }

    fn row_of(&self, key: &Key) -> Key {
        key.slice(self.prefix.len()..)
    }

    fn key_of(&self, row: &Key) -> Key {
        [&self.prefix[..], &row[..]].concat().into()
    }

    fn first_unread_row(&self) -> Option<Key> {
        self.unread.as_ref().map(|span| self.row_of(&span.start))
    }

    /// No row of the list lies before it. `None`: the list has ended.
    fn first_row(&self) -> Option<Key> {
        self.entries.front().map(|(key, _)| self.row_of(key)).or_else(|| self.first_unread_row())
    }

    fn skip_to(&mut self, row: &Key) {
        self.take_before(Some(row));
        if let Some(span) = self.unread.as_mut().filter(|span| span.start[self.prefix.len()..] < row[..]) {
            span.start = [&self.prefix[..], &row[..]].concat().into();
        }
    }

    /// The entries before a row, or all, each with its row.
    fn take_before(&mut self, end: Option<&Key>) -> Vec<(Key, Entry)> {
        let start = self.prefix.len();
        let count = self.entries.partition_point(|(key, _)| end.is_none_or(|end| key[start..] < end[..]));
        self.entries.drain(..count).map(|entry| (entry.0.slice(start..), entry)).collect()
    }

    async fn read(&mut self, txn: &Transaction, options: ScanOptions) -> SqlResult<()> {
        let Some(span) = self.unread.take() else { return Ok(()) };
        let page = txn.scan(span, options).await?;
        self.unread = page.resume.filter(|rest| rest.start < rest.end);
        self.entries.extend(page.rows.into_iter().map(|row| (row.key, row.value)));
        Ok(())
    }
}
