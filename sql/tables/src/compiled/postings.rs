//! Searches an inverted index: unites the entries of each group's terms, and intersects the groups.
//!
//! The entries of one term are its *posting list*, sorted by the primary key. All lists are read side by side, a page at a time, so
//! memory does not grow with their length. A list skips ahead to the first row that every group may still have. The list of a
//! common term is only asked for the rows of the rarest group.

use super::entries::{Entry, get};
use super::eval::{Env, eval};
use super::row_entries::{inverted_class, stored_term, with_room_for_terms};
use super::skip_locked::SEARCH;
use super::table::{IndexEntry, TableCodec};
use crate::error::SqlResult;
use datum::Datum;
use datum::inverted::Groups;
use kv::{Key, Span};
use planner::plan::{ColumnConstraint, IndexSpan};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use txn::{ScanOptions, Transaction};

/// Further groups, and a group with more terms, are left to the filter.
const GROUPS_MAX: usize = 16;
const GROUP_TERMS_MAX: usize = 10_000;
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
    /// Terms in their key form.
    terms: Groups,
    /// Of the part at hand, by group; empty between parts.
    lists: Vec<Vec<List>>,
}

struct List {
    /// What its keys begin with. The rest of a key tells the row.
    prefix: Vec<u8>,
    /// Read, and not yet compared.
    entries: VecDeque<Entry>,
    unread: Option<Span>,
}

/// The groups of one search, with their terms in key form. `None`: it is no search.
fn groups_of(
    table: &TableCodec,
    index: &IndexEntry,
    search: &ColumnConstraint,
    env: Env<'_>,
) -> SqlResult<Option<Groups>> {
    let ColumnConstraint::Search { key, operator, operand, .. } = search else { return Ok(None) };
    let Some(descriptor) = table.descriptor().index(index.id) else { return Ok(None) };
    let class = inverted_class(table.descriptor(), descriptor, *key)?;
    let encoded = |term: &Vec<u8>| {
        let mut out = Vec::new();
        index.codec.key_columns[0].encode(&mut out, &Datum::bytea(stored_term(*key, term)));
        out
    };
    let groups = class.search(operator, &with_room_for_terms(eval(operand, &[], env)?)?);
    Ok(Some(groups.iter().map(|group| group.iter().map(encoded).collect::<Vec<_>>()).collect()))
}

/// What a row has that meets one of several searches: any choice of one group from each search, united, is a group of all.
/// The choices here pair the first groups, then the second ones, and so on, as they belong together in searches of one form.
fn any_of(alternatives: &[Groups]) -> Groups {
    if alternatives.iter().any(Vec::is_empty) {
        return Groups::new();
    }
    let united = |at: usize| {
        let terms: BTreeSet<&Vec<u8>> =
            alternatives.iter().flat_map(|groups| &groups[at % groups.len()]).collect();
        terms.into_iter().cloned().collect::<Vec<_>>()
    };
    (0..alternatives.iter().map(Vec::len).max().unwrap_or(0).min(GROUPS_MAX)).map(united).collect()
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
        let mut terms = Groups::new();
        for searches in
            spans.iter().flat_map(|span| span.columns.chunk_by(ColumnConstraint::is_alternative_to))
        {
            let mut alternatives = Vec::new();
            for search in searches {
                let Some(groups) = groups_of(table, index, search, env)? else { return Ok(None) };
                alternatives.push(groups);
            }
            terms.extend(any_of(&alternatives));
        }

        terms.retain(|group| group.len() <= GROUP_TERMS_MAX);
        terms.sort_unstable();
        terms.dedup();
        terms.truncate(GROUPS_MAX);
        Ok((!terms.is_empty()).then(|| Box::new(Postings { terms, lists: Vec::new() })))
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
        if self.lists.is_empty() {
            let lists =
                |group: &Vec<Vec<u8>>| group.iter().map(|term| List::new([part, term].concat())).collect();
            self.lists = self.terms.iter().map(lists).collect();
            if self.lists.len() > 1 {
                // It is enough to tell common terms from rare ones.
                options.keys_max = PAGE_ROWS_MIN;
            }
        }
        if !self.skip_ahead() {
            self.lists.clear();
            return Ok(None);
        }
        self.read(txn, options.clone()).await?;
        self.probe(txn, &options).await?;
        Ok(Some(self.take_common()))
    }

    /// Drops what lies before the first row that every group may have. Says whether there may be one.
    fn skip_ahead(&mut self) -> bool {
        let firsts = self.lists.iter().map(|group| group.iter().filter_map(List::first_row).min());
        let Some(row) = firsts.collect::<Option<Vec<_>>>().and_then(|rows| rows.into_iter().max()) else {
            return false;
        };
        self.lists.iter_mut().flatten().for_each(|list| list.skip_to(&row));
        true
    }

    /// Reads a page of each list that has few entries at hand.
    async fn read(&mut self, txn: &Transaction, mut options: ScanOptions) -> SqlResult<()> {
        let count = self.lists.iter().map(Vec::len).sum::<usize>() as u64;
        options.keys_max = options.keys_max.min(ROUND_ROWS_MAX / count).max(PAGE_ROWS_MIN);

        let mut reads = Vec::new();
        for list in self.lists.iter_mut().flatten() {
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
        // `None` lies behind all rows.
        let read_to = |group: &Vec<List>| group.iter().filter_map(List::first_unread_row).min();
        let ends = self.lists.iter().map(read_to).enumerate();
        let farthest = ends.max_by(|(_, a), (_, b)| (a.is_none(), a).cmp(&(b.is_none(), b)));
        let Some((rarest, end)) = farthest.filter(|_| self.lists.len() > 1) else { return Ok(()) };

        let rows =
            self.lists[rarest].iter().flat_map(|list| list.entries.iter().map(|(key, _)| list.row_of(key)));
        let mut rows: Vec<Key> = rows.filter(|row| end.as_ref().is_none_or(|end| row < end)).collect();
        rows.sort_unstable();
        rows.dedup();

        let (mut probes, mut room) = (Vec::new(), ROUND_KEYS_MAX);
        let lock = (options.wait == SEARCH.wait).then_some(SEARCH);
        let others = self.lists.iter_mut().enumerate().filter(|(at, _)| *at != rarest);
        for list in others.flat_map(|(_, group)| group) {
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
        let end = self.lists.iter().flatten().filter_map(List::first_unread_row).min();
        let mut groups = self.lists.iter_mut().map(|group| {
            group.iter_mut().flat_map(|list| list.take_before(end.as_ref())).collect::<BTreeMap<Key, Entry>>()
        });

        let mut common = groups.next().unwrap_or_default();
        for group in groups {
            common.retain(|row, _| group.contains_key(row));
        }
        common.into_values().collect()
    }
}

impl List {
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
