//! Where a transaction may have locks, and in which domiciles it has a record.

use crate::{
    unlock::LockLayers,
    upgrades::{Upgrades, weaken},
};
use kv::{DomicileId, Key, Span, Timestamp, key, mvcc::LockStrength};
use kv_client::spans::{LOCK_SPANS_BYTES_MAX, SpanSet};
use std::collections::{BTreeMap, BTreeSet};

/// Unreplicated locks that are taken again from a new leaseholder; of more it may lose some, and then the transaction restarts.
const UNREPLICATED_MAX: usize = 256;

#[derive(Clone, Debug)]
pub(crate) struct DomicileFootprint {
    pub locks: SpanSet,
    /// Whether a write has been sent there (otherwise there are only locks, which need no decision).
    pub has_intents: bool,
    /// Whether a heartbeat has made a record.
    pub has_record: bool,
}

/// The state of a transaction's one attempt at a unanimous commit.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Proposal {
    #[default]
    Possible,
    RuledOut,
    UnderWay,
    /// The deciding record was pushed or aborted first.
    Rejected,
}

/// By domicile, in the order of their ids.
#[derive(Default)]
pub(crate) struct Footprint {
    pub domiciles: BTreeMap<DomicileId, DomicileFootprint>,
    /// Whether a heartbeat has made the deciding record of several domiciles.
    pub has_deciding_record: bool,
    pub proposal: Proposal,
    /// The domiciles that its delegated records list, from the first delegation on. Empty if it will make no proposal.
    pub participants: Option<Vec<u32>>,
    /// For each domicile that needs a record: a time before the first request that made it need one.
    pub records_needed_since: BTreeMap<DomicileId, Timestamp>,
    /// An end has been sent to a record. If it fails, the records must hear of the abort before any intent goes: a copy of
    /// it may still be on its way.
    pub end_sent: bool,
    /// Keys whose locks only the memory of a leaseholder holds.
    unreplicated: BTreeMap<Key, LockStrength>,
    /// Where it has asked for stored locks, including deferred ones.
    pub with_stored_locks: BTreeSet<DomicileId>,
    /// Batches that may have stored a lock. A batch counts from before it is sent, until a reply says that its locks were all deferred.
    pub storing_batches: usize,
    /// The locks once more, by savepoint; from the first savepoint on.
    pub layers: Option<LockLayers>,
    upgrades: Upgrades,
}

impl Footprint {
    /// To be called before the request leaves: from then on there may be a lock.
    pub fn lock(&mut self, span: Span, intent: bool) {
        let Ok(domicile) = key::domicile_of(&span.start) else { return }; // the sender refuses such a key
        let at = self.domiciles.entry(domicile).or_insert_with(|| DomicileFootprint {
            locks: SpanSet::new(LOCK_SPANS_BYTES_MAX),
            has_intents: false,
            has_record: false,
        });
        at.has_intents |= intent;
        if let Some(layers) = &mut self.layers {
            layers.lock(span.clone());
        }
        at.locks.insert(span);
    }

    /// As `lock`, for a statement's locks that are no intents. `layer`: as `View::lock_layer`.
    pub fn lock_rows(&mut self, span: Span, strength: LockStrength, layer: Option<u64>) {
        let newest = self.newest_layer();
        let layer = layer.unwrap_or(newest);
        self.upgrades.note(&span, strength, layer);
        if let Some(layers) = self.layers.as_mut().filter(|_| layer < newest) {
            layers.lock_in(layer, span.clone());
        }
        self.lock(span, false);
    }

    /// The number of the newest savepoint so far, or 0.
    pub fn newest_layer(&self) -> u64 {
        self.layers.as_ref().map_or(0, LockLayers::newest)
    }

    /// Forgets a domicile whose first request, for `span`, has locked nothing. It stays if another request has gone there meanwhile.
    pub fn forget_unlocked(&mut self, domicile: DomicileId, span: &Span) {
        let is_unused = |own: &DomicileFootprint| {
            !own.has_intents && !own.has_record && own.locks.iter().all(|asked| span.contains_span(&asked))
        };
        if self.domiciles.get(&domicile).is_some_and(is_unused) {
            self.domiciles.remove(&domicile);
            self.records_needed_since.remove(&domicile);
        }
    }

    /// Begins the layer of a savepoint, and returns its number.
    pub fn begin_layer(&mut self) -> u64 {
        let held = self.domiciles.values().flat_map(|d| d.locks.iter());
        self.layers.get_or_insert_with(|| LockLayers::new(held)).begin()
    }

    /// Gives up the locks that were first taken in `layer` or later, and returns where they are. The end of the transaction still
    /// looks there.
    pub fn give_up_since(&mut self, layer: u64) -> Vec<Span> {
        let freed = self.layers.as_mut().map(|layers| layers.take_since(layer)).unwrap_or_default();
        self.unreplicated.retain(|key, _| !freed.iter().any(|span| span.contains(key)));
        freed
    }

    /// Undoes the upgrades from `layer` on. Returns where they are, with the strength that stays.
    pub fn weaken_since(&mut self, layer: u64) -> Vec<(Span, LockStrength)> {
        let weakened = self.upgrades.take_since(layer);
        self.unreplicated.iter_mut().for_each(|(key, held)| weaken(key, held, &weakened));
        weakened
    }

    pub fn is_empty(&self) -> bool {
        self.domiciles.is_empty()
    }
    /// Unreplicated locks were granted.
    pub fn granted(&mut self, locks: impl IntoIterator<Item = (Key, LockStrength)>) {
        for (key, strength) in locks.into_iter().take(UNREPLICATED_MAX) {
            if let Some(held) = self.unreplicated.get_mut(&key) {
                *held = held.strongest(strength);
            } else if self.unreplicated.len() < UNREPLICATED_MAX {
                self.unreplicated.insert(key, strength);
            }
        }
    }

    /// Intents were laid, which outlive the leaseholder. A lock that is stronger than its intent is still needed.
    pub fn laid<'a>(&mut self, intents: impl IntoIterator<Item = (&'a Key, LockStrength)>) {
        for (key, strength) in intents {
            if self.unreplicated.get(key).is_some_and(|held| strength.covers(*held)) {
                self.unreplicated.remove(key);
            }
        }
    }

    pub fn unreplicated(&self) -> &BTreeMap<Key, LockStrength> {
        &self.unreplicated
    }
    /// Makes the records of the domiciles with stored locks take part in the decision.
    pub fn decide_stored_locks(&mut self) {
        for (id, domicile) in &mut self.domiciles {
            domicile.has_intents |= self.with_stored_locks.contains(id);
        }
    }

    /// Whether a lock may need a resolution. A commit releases only locks in memory.
    ///
    /// If a reply was lost and only the repeated request was deferred, a stored lock is missed. It is then removed like a lock whose
    /// coordinator has died after its commit.
    pub fn may_have_stored_locks(&self) -> bool {
        self.storing_batches > 0
    }

    /// Where locks may be left after the commit of `written`.
    pub fn locks_besides<'a>(
        &self,
        written: impl Iterator<Item = &'a Key>,
    ) -> BTreeMap<DomicileId, Vec<Span>> {
        if self.is_empty() {
            return BTreeMap::new(); // of most transactions: the keys need not be sorted
        }
        let written: BTreeSet<&Key> = written.filter(|_| !self.may_have_stored_locks()).collect();
        let rest = |d: &DomicileFootprint| {
            d.locks.iter().filter(|s| !(s.is_point() && written.contains(&s.start))).collect::<Vec<_>>()
        };
        self.domiciles.iter().map(|(id, d)| (*id, rest(d))).collect()
    }
    pub fn has_intents(&self) -> bool {
        self.domiciles.values().any(|d| d.has_intents)
    }
    /// Domiciles whose record takes part in the decision.
    pub fn written(&self) -> impl Iterator<Item = DomicileId> + '_ {
        self.domiciles.iter().filter(|(_, d)| d.has_intents || d.has_record).map(|(id, _)| *id)
    }
    pub fn has_record(&self, domicile: DomicileId) -> bool {
        let local = self.domiciles.get(&domicile).is_some_and(|d| d.has_record);
        local || (domicile == DomicileId::SYSTEM && self.has_deciding_record)
    }
    pub fn set_record(&mut self, domicile: DomicileId) {
        if let Some(d) = self.domiciles.get_mut(&domicile) {
            d.has_record = true;
        }
        if domicile == DomicileId::SYSTEM {
            self.has_deciding_record = true;
        }
    }
    /// Where the decision is written: in the only domicile, or in the system domicile.
    pub fn deciding_domicile(&self) -> DomicileId {
        let mut written = self.written();
        match (written.next(), written.next()) {
            (Some(only), None) => only,
            _ => DomicileId::SYSTEM,
        }
    }
    /// Every domicile that needs a live record: those with locks, and the deciding one.
    pub fn record_domiciles(&self) -> Vec<DomicileId> {
        let mut all: Vec<_> = self.domiciles.keys().copied().collect();
        let deciding = self.deciding_domicile();
        if self.has_intents() && !all.contains(&deciding) {
            all.push(deciding);
        }
        all
    }

    /// Returns the domiciles that get a heartbeat now. A heartbeat at the deciding record and a proposal exclude each other.
    pub fn begin_heartbeats(&mut self) -> Vec<DomicileId> {
        let mut domiciles = self.record_domiciles();
        if self.proposal == Proposal::UnderWay {
            domiciles.retain(|domicile| *domicile != DomicileId::SYSTEM);
        } else if domiciles.contains(&DomicileId::SYSTEM) {
            self.rule_out_proposal();
        }
        domiciles
    }

    /// Whether others can reach the deciding record only through a delegated one.
    pub fn may_propose(&self) -> bool {
        self.proposal == Proposal::Possible && !self.domiciles.contains_key(&DomicileId::SYSTEM)
    }

    pub fn rule_out_proposal(&mut self) {
        if self.proposal == Proposal::Possible {
            self.proposal = Proposal::RuledOut;
        }
    }

    /// Dates the domiciles that have come to need a record. To be called before a request leaves.
    pub fn note_needed_records(&mut self, now: impl Fn() -> Timestamp) {
        for domicile in self.record_domiciles() {
            self.records_needed_since.entry(domicile).or_insert_with(&now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(domicile: u32, n: u32) -> Span {
        let mut k = key::index_prefix(DomicileId(domicile), 100, 1);
        k.extend_from_slice(&n.to_be_bytes());
        Span::point(k)
    }

    #[test]
    fn one_domicile_decides_for_itself_and_several_in_the_system_domicile() {
        let mut f = Footprint::default();
        f.lock(row(16, 1), true);
        f.lock(row(17, 1), false);
        assert_eq!(f.deciding_domicile(), DomicileId(16), "a lock that is no intent needs no decision");
        assert_eq!(f.record_domiciles(), [DomicileId(16), DomicileId(17)]);
        f.lock(row(17, 2), true);
        assert_eq!(f.deciding_domicile(), DomicileId::SYSTEM);
        assert_eq!(f.record_domiciles(), [DomicileId(16), DomicileId(17), DomicileId::SYSTEM]);
    }

    #[test]
    fn a_domicile_is_forgotten_only_if_nothing_else_is_there() {
        let mut f = Footprint::default();
        (16..20).for_each(|domicile| f.lock(row(domicile, 1), false));
        f.lock(row(17, 2), false);
        f.lock(row(18, 1), true);
        f.set_record(DomicileId(19));
        (16..20).for_each(|domicile| f.forget_unlocked(DomicileId(domicile), &row(domicile, 1)));
        assert_eq!(f.domiciles.keys().map(|id| id.0).collect::<Vec<_>>(), [17, 18, 19]);
    }

    #[test]
    fn locks_at_written_keys_are_left_out() {
        let mut f = Footprint::default();
        let written = [row(16, 1).start, row(16, 3).start];
        assert!(f.locks_besides(written.iter()).is_empty());
        (1..=2).for_each(|n| f.lock(row(16, n), false));
        assert_eq!(f.locks_besides(written.iter()), BTreeMap::from([(DomicileId(16), vec![row(16, 2)])]));
    }

    #[test]
    fn a_large_transaction_has_a_bounded_record() {
        let mut f = Footprint::default();
        for n in 0..100_000 {
            f.lock(row(16, n * 2), true);
        }
        let locks = &f.domiciles[&DomicileId(16)].locks;
        assert!(locks.bytes() <= LOCK_SPANS_BYTES_MAX + 256);
        assert!(locks.covers(&row(16, 77_776)));
    }
}
