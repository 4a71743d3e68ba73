//! What the commit of a weakly isolated transaction must find unchanged, each since the timestamp at which it was read.
//!
//! Locked keys are kept exactly. A span around them would also cover rows that others are free to write.

use super::key_block::KeyBlock;
use kv::{
    DomicileId, Key, Span, Timestamp,
    key::{self, INDEX_PREFIX_LEN},
    request::Refresh,
    transaction::SequenceRange,
};
use kv_client::spans::SpanSet;
use std::collections::BTreeMap;

/// Memory for keys that can be looked up. Further ones are packed into blocks.
const KEYS_BYTES_MAX: usize = 64 << 20;
/// Memory for these blocks. Further keys are kept as spans, in which a write to another row fails the commit.
const BLOCKS_BYTES_MAX: usize = 128 << 20;
/// The newest blocks that a key may join. A statement can lock keys of several indexes in turn.
const OPEN_BLOCKS_MAX: usize = 8;
/// What a key costs besides its bytes, about.
const KEY_OVERHEAD_BYTES: usize = 96;
/// Keys that one span proves together, if nothing between them has changed.
const GROUP_KEYS_MAX: usize = 1_024;
/// Lots of spans; further spans join the newest lot of their kind.
const LOTS_MAX: usize = 1_024;
const LOT_BYTES_MAX: usize = 32 << 10;
/// Memory for rechecks. With more, a change in a searched span fails the commit.
const RECHECKS_BYTES_MAX: usize = 64 << 20;
/// What a recheck costs besides the bytes that its owner names, about.
const RECHECK_OVERHEAD_BYTES: usize = 512;

/// What was read of a key or a span.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Value,
    Presence,
    Search,
}

/// When something was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Origin {
    pub at: Timestamp,
    pub statement: u64,
}

struct Lot {
    kind: Kind,
    origin: Origin,
    spans: SpanSet,
}

struct Block {
    kind: Kind,
    origin: Origin,
    keys: KeyBlock,
}

#[derive(Clone, Copy)]
struct Locked {
    origin: Origin,
    /// The sequence number of the newest write since; 0: none.
    written: u32,
}

#[derive(Default)]
pub(super) struct Proofs {
    values: BTreeMap<Key, Locked>,
    presences: BTreeMap<Key, Locked>,
    keys_bytes: usize,
    blocks: Vec<Block>,
    blocks_bytes: usize,
    lots: Vec<Lot>,
    /// The statement of each of the coordinator's `Rechecks`, in ascending order.
    rechecks: Vec<u64>,
    rechecks_bytes: usize,
    newest_statement: u64,
    /// The first statement that has locked a key which another transaction has locked since.
    lost_lock_of: Option<u64>,
    /// All of it is known to hold up to here.
    pub proved_at: Timestamp,
    /// A renewal has passed over a change in a searched span, so the commit must run the rechecks.
    pub has_changed_searches: bool,
    /// The running renewal covers the proofs from below this timestamp. Later ones may have been added since it began.
    renewable_below: Timestamp,
}

impl Proofs {
    pub fn is_empty(&self) -> bool {
        self.values.is_empty() && self.presences.is_empty() && self.blocks.is_empty() && self.lots.is_empty()
    }

    /// Whether ordinary read spans of `bytes` can take all of it over.
    pub fn fit_into(&self, bytes: usize) -> bool {
        let lots_bytes: usize = self.lots.iter().map(|lot| lot.spans.bytes()).sum();
        self.rechecks_bytes == 0 && self.blocks.is_empty() && self.keys_bytes + lots_bytes <= bytes
    }

    pub fn has_value_of(&self, key: &Key) -> bool {
        self.values.contains_key(key)
    }

    pub fn note_write(&mut self, key: &[u8], sequence: u32) {
        if let Some(locked) = self.values.get_mut(key) {
            locked.written = sequence;
        }
    }

    pub fn note_lost_lock(&mut self, key: &[u8]) {
        if let Some(locked) = self.values.get(key) {
            let statement = locked.origin.statement;
            self.lost_lock_of = Some(self.lost_lock_of.map_or(statement, |first| first.min(statement)));
        }
    }

    pub fn has_lost_lock(&self) -> bool {
        self.lost_lock_of.is_some()
    }

    /// The sorted keys whose write is not among `ignored`, by their domicile and the timestamp of their read.
    pub fn written(&self, ignored: &[SequenceRange]) -> BTreeMap<(Option<DomicileId>, Timestamp), Vec<Key>> {
        let mut written: BTreeMap<_, Vec<Key>> = BTreeMap::new();
        for (key, locked) in &self.values {
            let next = ignored.get(ignored.partition_point(|range| range.last < locked.written));
            if locked.written != 0 && !next.is_some_and(|range| range.contains(locked.written)) {
                written.entry((key::domicile_of(key).ok(), locked.origin.at)).or_default().push(key.clone());
            }
        }
        written
    }

    /// Forgets keys that were unchanged when their intents had been laid.
    pub fn settle(&mut self, keys: &[Key]) {
        for key in keys {
            self.values.remove(key);
        }
    }

    /// Notes a locked key. Its first read counts.
    pub fn add_key(&mut self, kind: Kind, key: &Key, origin: Origin) {
        let keys = if kind == Kind::Presence { &mut self.presences } else { &mut self.values };
        if keys.contains_key(key) {
            return;
        }

        // The key may be a slice of a whole page of rows.
        let key = Key::copy_from_slice(key);
        self.newest_statement = origin.statement;
        self.renewable_below = self.renewable_below.min(origin.at);
        if self.keys_bytes >= KEYS_BYTES_MAX {
            return self.pack_key(kind, key, origin);
        }
        self.keys_bytes += key.len() + KEY_OVERHEAD_BYTES;
        keys.insert(key, Locked { origin, written: 0 });
    }

    fn pack_key(&mut self, kind: Kind, key: Key, origin: Origin) {
        if self.blocks_bytes >= BLOCKS_BYTES_MAX {
            return self.add_span(kind, Span::point(key), origin);
        }

        let mut open = self.blocks.iter_mut().rev().take(OPEN_BLOCKS_MAX);
        if let Some(block) =
            open.find(|block| block.kind == kind && block.origin == origin && block.keys.accepts(&key))
        {
            self.blocks_bytes -= block.keys.bytes();
            block.keys.push(key);
            self.blocks_bytes += block.keys.bytes();
        } else {
            let keys = KeyBlock::new(key);
            self.blocks_bytes += keys.bytes();
            self.blocks.push(Block { kind, origin, keys });
        }
    }

    pub fn add_span(&mut self, kind: Kind, span: Span, origin: Origin) {
        self.newest_statement = origin.statement;
        self.renewable_below = self.renewable_below.min(origin.at);
        let is_full = self.lots.len() >= LOTS_MAX;
        match self.lots.iter_mut().rfind(|lot| lot.kind == kind) {
            Some(lot) if is_full || lot.origin == origin => {
                lot.origin.at = lot.origin.at.min(origin.at);
                self.renewable_below = self.renewable_below.min(lot.origin.at);
                lot.spans.insert(span);
            }
            _ => {
                let mut spans = SpanSet::new(LOT_BYTES_MAX);
                spans.insert(span);
                self.lots.push(Lot { kind, origin, spans });
            }
        }
    }

    /// Counts a recheck, and returns whether there is room to keep it.
    pub fn admit_recheck(&mut self, bytes: usize, statement: u64) -> bool {
        self.newest_statement = statement;
        self.rechecks_bytes += bytes + RECHECK_OVERHEAD_BYTES;
        if !self.has_dropped_rechecks() {
            self.rechecks.push(statement);
        }
        !self.has_dropped_rechecks()
    }

    pub fn recheck_count(&self) -> usize {
        self.rechecks.len()
    }

    pub fn has_rechecks(&self) -> bool {
        !self.rechecks.is_empty()
    }

    fn has_dropped_rechecks(&self) -> bool {
        self.rechecks_bytes > RECHECKS_BYTES_MAX
    }

    /// Whether the rechecks cover all searches.
    pub fn are_rechecks_complete(&self) -> bool {
        self.has_rechecks() && !self.has_dropped_rechecks()
    }

    pub fn begin_renewal(&mut self) {
        self.renewable_below = Timestamp::MAX;
    }

    /// Lets the proofs that existed at `begin_renewal` start from `at`, up to which the caller has validated them.
    pub fn finish_renewal(&mut self, at: Timestamp) {
        let keys =
            self.values.values_mut().chain(self.presences.values_mut()).map(|locked| &mut locked.origin);
        let blocks = self.blocks.iter_mut().map(|block| &mut block.origin);
        let lots = self.lots.iter_mut().map(|lot| &mut lot.origin);
        for origin in keys.chain(blocks).chain(lots).filter(|origin| origin.at < self.renewable_below) {
            origin.at.forward(at);
        }
    }

    pub fn forget_statements(&mut self, first: u64) {
        self.lost_lock_of = self.lost_lock_of.filter(|statement| *statement < first);
        if self.newest_statement < first {
            return;
        }

        self.retain_keys(|_, origin| origin.statement < first);
        self.retain_blocks(|block| block.origin.statement < first);
        self.lots.retain(|lot| lot.origin.statement < first);
        self.rechecks.retain(|statement| *statement < first);
        self.has_changed_searches &= self.lots.iter().any(|lot| lot.kind == Kind::Search);
        if self.rechecks.is_empty() && self.lots.is_empty() {
            self.rechecks_bytes = 0;
        }
    }

    pub fn subtract(&mut self, exclusive: &SpanSet) {
        self.retain_keys(|key, _| !exclusive.covers(&Span::point(key.clone())));
        self.retain_blocks(|block| !exclusive.covers(&block.keys.span()));
        self.lots.iter_mut().for_each(|lot| lot.spans.subtract(exclusive));
    }

    fn retain_blocks(&mut self, is_kept: impl Fn(&Block) -> bool) {
        if !self.blocks.iter().all(&is_kept) {
            // A running renewal knows the blocks by their numbers.
            self.renewable_below = Timestamp::ZERO;
        }
        self.blocks.retain(is_kept);
        self.blocks_bytes = self.blocks.iter().map(|block| block.keys.bytes()).sum();
    }

    fn retain_keys(&mut self, is_kept: impl Fn(&Key, Origin) -> bool) {
        self.values.retain(|key, locked| is_kept(key, locked.origin));
        self.presences.retain(|key, locked| is_kept(key, locked.origin));
        let keys = self.values.keys().chain(self.presences.keys());
        self.keys_bytes = keys.map(|key| key.len() + KEY_OVERHEAD_BYTES).sum();
    }

    fn refresh(&self, kind: Kind, span: Span, origin: Origin) -> Refresh {
        Refresh {
            span,
            from: origin.at.max(self.proved_at),
            presence_only: kind == Kind::Presence,
            columns: None,
        }
    }

    /// The proofs of the keys, sorted within their kind.
    pub fn of_keys(&self) -> impl Iterator<Item = Refresh> + '_ {
        [(Kind::Value, &self.values), (Kind::Presence, &self.presences)].into_iter().flat_map(
            move |(kind, keys)| {
                keys.iter()
                    .map(move |(key, locked)| self.refresh(kind, Span::point(key.clone()), locked.origin))
            },
        )
    }

    /// For each block, one proof that implies those of all its keys.
    pub fn of_blocks(&self) -> impl Iterator<Item = Refresh> + '_ {
        self.blocks.iter().map(|block| self.refresh(block.kind, block.keys.span(), block.origin))
    }

    pub fn of_keys_in_block(&self, number: usize) -> Vec<Refresh> {
        let Some(Block { kind, origin, keys }) = self.blocks.get(number) else { return Vec::new() };
        keys.keys().map(|key| self.refresh(*kind, Span::point(key), *origin)).collect()
    }

    /// The proofs of the spans of one kind.
    pub fn of_spans(&self, kind: Kind) -> impl Iterator<Item = Refresh> + '_ {
        let lots = self.lots.iter().filter(move |lot| lot.kind == kind);
        lots.flat_map(move |lot| lot.spans.iter().map(move |span| self.refresh(kind, span, lot.origin)))
    }
}

/// Cuts the proofs of sorted keys into groups of one index, and gives each with the one proof that implies all of its own.
pub(super) fn groups(keys: &[Refresh]) -> impl Iterator<Item = (Refresh, &[Refresh])> {
    let are_kin = |a: &Refresh, b: &Refresh| {
        a.presence_only == b.presence_only
            && a.span.start.get(..INDEX_PREFIX_LEN).is_some_and(|index| b.span.start.starts_with(index))
    };
    keys.chunk_by(are_kin).flat_map(|index| index.chunks(GROUP_KEYS_MAX)).map(|group| {
        let (first, last) = (&group[0], &group[group.len() - 1]);
        let from = group.iter().fold(first.from, |from, key| from.min(key.from));
        let span = Span::new(first.span.start.clone(), last.span.end_key());
        (Refresh { span, from, presence_only: first.presence_only, columns: None }, group)
    })
}

/// Joins proofs whose spans overlap, so that no span is read twice. Each result implies the proofs whose numbers come with it.
pub(super) fn overlapping(proofs: Vec<Refresh>) -> Vec<(Refresh, Vec<usize>)> {
    let mut proofs: Vec<_> = proofs.into_iter().enumerate().collect();
    proofs.sort_by(|(_, a), (_, b)| a.span.start.cmp(&b.span.start));

    let mut joined: Vec<(Refresh, Vec<usize>)> = Vec::new();
    for (number, proof) in proofs {
        match joined.last_mut().filter(|(all, _)| all.span.overlaps(&proof.span)) {
            Some((all, numbers)) => {
                all.span.end = all.span.end_key().max(proof.span.end_key());
                all.from = all.from.min(proof.from);
                all.presence_only &= proof.presence_only;
                numbers.push(number);
            }
            None => joined.push((proof, vec![number])),
        }
    }
    joined
}

#[cfg(test)]
mod tests {
    use super::*;
    use kv::key::index_prefix;

    fn row(table: u32, n: u8) -> Key {
        [&index_prefix(DomicileId(16), table, 1)[..], &[n]].concat().into()
    }

    fn origin(statement: u64) -> Origin {
        Origin { at: Timestamp::new(statement, 0), statement }
    }

    #[test]
    fn the_first_read_of_a_key_outlives_the_rollback_of_a_later_one() {
        let mut proofs = Proofs::default();
        proofs.add_key(Kind::Value, &row(100, 1), origin(1));
        proofs.add_key(Kind::Value, &row(100, 1), origin(2));
        proofs.add_key(Kind::Value, &row(100, 2), origin(2));
        proofs.add_span(Kind::Search, Span::prefix(&row(101, 1)), origin(2));

        proofs.forget_statements(2);
        let left: Vec<_> = proofs.of_keys().map(|proof| (proof.span.start, proof.from)).collect();
        assert_eq!(left, [(row(100, 1), origin(1).at)]);
        assert_eq!(proofs.of_spans(Kind::Search).count(), 0);
    }

    #[test]
    fn a_renewal_leaves_out_what_was_added_while_it_ran() {
        let mut proofs = Proofs::default();
        proofs.add_key(Kind::Value, &row(100, 1), origin(1));
        proofs.begin_renewal();
        proofs.add_key(Kind::Value, &row(100, 2), origin(2));
        proofs.finish_renewal(origin(9).at);

        let starts: Vec<_> = proofs.of_keys().map(|proof| proof.from).collect();
        assert_eq!(starts, [origin(9).at, origin(2).at]);
    }

    #[test]
    fn a_write_that_was_rolled_back_protects_no_key() {
        let mut proofs = Proofs::default();
        for n in 1..=3 {
            proofs.add_key(Kind::Value, &row(100, n), origin(1));
        }
        proofs.note_write(&row(100, 1), 5);
        proofs.note_write(&row(100, 2), 6);

        let written =
            proofs.written(&[SequenceRange { first: 1, last: 2 }, SequenceRange { first: 4, last: 5 }]);
        assert_eq!(written.into_values().collect::<Vec<_>>(), [[row(100, 2)]]);
    }

    #[test]
    fn a_group_stays_in_its_index_and_begins_at_its_oldest_read() {
        let mut proofs = Proofs::default();
        for (table, n, statement) in [(100, 9, 1), (100, 1, 2), (101, 1, 3)] {
            proofs.add_key(Kind::Value, &row(table, n), origin(statement));
        }

        let keys: Vec<_> = proofs.of_keys().collect();
        let found: Vec<_> = groups(&keys).map(|(all, group)| (all.from, group.len())).collect();
        assert_eq!(found, [(origin(1).at, 2), (origin(3).at, 1)]);
    }
}
