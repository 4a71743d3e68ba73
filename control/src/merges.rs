//! Chooses the neighbours that merge, has their replicas brought together, and gives the order.
//!
//! Cells name the small, cold ranges whose cuts are not kept, so an idle cluster is not asked about all its ranges. Whatever is chosen here,
//! the leaseholders check it again (`cell::node`), and nothing here outlasts the driver.
//!
//! The matching ranges of a group merge only if all of them can. So one cut by hand keeps the border in all tables of the group.

use crate::pins::Pins;
use crate::registry;
use crate::view::{Health, View};
use cell::node::MergeLimits;
use futures::future::join_all;
use kv::{
    DomicileId, RangeDescriptor, RangeId, Request, Timestamp,
    request::AdminWish,
    reshape::{Absorb, Order, Reshape},
};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;
use txn::Db;

/// With so many merges in hand, no further one is chosen.
const PAIRS_MAX: usize = 32;
/// How long the replicas of a pair may take to meet.
const ALIGN_MAX: Duration = Duration::from_secs(600);
/// The pause before the merge of a retired range is tried again. A purge waits for it.
const RETIRED_RETRY: Duration = Duration::from_secs(2);
/// How long a merge may take.
const ORDER_MS: u64 = 8_000;

#[derive(Default)]
pub(crate) struct Merges {
    /// By the right range: the left one, and when they were chosen.
    pairs: BTreeMap<RangeId, (RangeId, Instant)>,
    /// The right ranges that did not merge, and when.
    declined: BTreeMap<RangeId, Instant>,
}

/// Two neighbours of a view.
#[derive(Clone, Copy)]
struct Pair<'a> {
    left: &'a RangeDescriptor,
    right: &'a RangeDescriptor,
}

/// A view, sorted for the search of pairs.
struct Neighbours<'a> {
    view: &'a View,
    now: Timestamp,
    positions: BTreeMap<RangeId, usize>,
    sets: BTreeMap<RangeId, &'a [RangeId]>,
    hot: BTreeSet<RangeId>,
}

impl Merges {
    /// For `Steering::merging`.
    pub(crate) fn right_ranges(&self) -> BTreeSet<RangeId> {
        self.pairs.keys().copied().collect()
    }

    /// Whether a round may find anything to do.
    pub(crate) fn has_work(&self, view: &View) -> bool {
        !self.pairs.is_empty() || view.loads().any(|(_, load)| !load.mergeable.is_empty())
    }

    /// Takes each merge a step further. The view must know the groups.
    pub(crate) async fn round(&mut self, db: &Db, view: &View, pins: &Pins, limits: MergeLimits) {
        let retired: BTreeSet<RangeId> =
            view.ranges.iter().filter(|range| range.is_retired()).map(|range| range.id()).collect();
        let pause =
            |right: &RangeId| if retired.contains(right) { RETIRED_RETRY } else { limits.cold_for / 2 };
        self.declined.retain(|right, at| at.elapsed() < pause(right));
        let mut named: BTreeSet<RangeId> = BTreeSet::new();
        for (_, load) in view.loads() {
            named.extend(load.mergeable.iter().copied().map(RangeId));
        }
        named.retain(|right| !self.declined.contains_key(right) && pins.of(*right).is_none());
        if named.is_empty() && self.pairs.is_empty() {
            return;
        }

        let neighbours = Neighbours::new(view, db.clock().now().to_timestamp());
        self.pairs.retain(|right, (left, since)| {
            since.elapsed() < ALIGN_MAX && neighbours.pair(*right).is_some_and(|pair| pair.left.id() == *left)
        });
        self.choose(db, &neighbours, named, limits).await;

        let pairs: Vec<Pair<'_>> = self.pairs.keys().filter_map(|right| neighbours.pair(*right)).collect();
        let steps: Vec<_> = pairs.iter().map(|pair| pair.advance(db, view)).collect();
        let ended = join_all(steps).await;
        for (pair, _) in pairs.iter().zip(ended).filter(|(_, has_ended)| *has_ended) {
            self.pairs.remove(&pair.right.id());
            self.declined.insert(pair.right.id(), Instant::now());
        }
    }

    async fn choose(
        &mut self,
        db: &Db,
        neighbours: &Neighbours<'_>,
        named: BTreeSet<RangeId>,
        limits: MergeLimits,
    ) {
        let mut taken: BTreeSet<RangeId> =
            self.pairs.iter().flat_map(|(right, (left, _))| [*left, *right]).collect();
        let (mut chosen, mut count) = (Vec::new(), self.pairs.len());
        for right in named {
            let Some(together) = neighbours.together_with(right).filter(|_| count < PAIRS_MAX) else {
                continue;
            };
            let ranges: Vec<RangeId> =
                together.iter().flat_map(|pair| [pair.left.id(), pair.right.id()]).collect();
            if ranges.iter().all(|range| !taken.contains(range)) {
                taken.extend(ranges);
                count += together.len();
                chosen.push(together);
            }
        }

        let asked: Vec<_> = chosen.iter().map(|together| are_small(db, together, limits)).collect();
        let answers = join_all(asked).await;
        for (together, is_small) in chosen.iter().zip(answers) {
            for pair in together {
                if is_small {
                    self.pairs.insert(pair.right.id(), (pair.left.id(), Instant::now()));
                } else {
                    self.declined.insert(pair.right.id(), Instant::now());
                }
            }
        }
    }
}

/// It wakes no range. One that does not answer counts as large.
async fn are_small(db: &Db, pairs: &[Pair<'_>], limits: MergeLimits) -> bool {
    for pair in pairs.iter().filter(|pair| !pair.right.is_retired()) {
        let left = registry::peek_at_range(db, pair.left.span.start.clone());
        let right = registry::peek_at_range(db, pair.right.span.start.clone());
        let Ok((left, right)) = futures::try_join!(left, right) else { return false };
        if left.bytes.saturating_add(right.bytes) > limits.bytes_max {
            return false;
        }
    }
    true
}

impl<'a> Neighbours<'a> {
    fn new(view: &'a View, now: Timestamp) -> Neighbours<'a> {
        let sets = view.matching.iter().flat_map(|set| set.iter().map(move |range| (*range, set.as_slice())));
        let hot = view.loads().flat_map(|(_, load)| &load.hot).map(|load| RangeId(load.range_id));
        let positions = view.ranges.iter().enumerate().map(|(at, range)| (range.id(), at)).collect();
        Neighbours { view, now, positions, sets: sets.collect(), hot: hot.collect() }
    }

    /// A range with its left neighbour, if all that the view knows lets them merge.
    fn pair(&self, right: RangeId) -> Option<Pair<'a>> {
        let (ranges, at) = (&self.view.ranges, *self.positions.get(&right)?);
        let (left, right) = (&ranges[at.checked_sub(1)?], &ranges[at]);
        let copies = |range: &RangeDescriptor| {
            range.columnar().map(|wish| (wish.table_id, wish.index_id, wish.copies))
        };

        let may_merge = left.domicile() == right.domicile()
            && left.domicile() != DomicileId::SYSTEM
            && !left.is_first()
            // Every replica must confirm the freeze, non-voters included.
            && left.replicas.iter().chain(&right.replicas).all(|replica| self.view.is_up(replica.store()))
            && !right.is_kept_at(self.now)
            && left.wishes_voters_as(right)
            && copies(left) == copies(right)
            && (right.is_retired() || !self.hot.contains(&left.id()) && !self.hot.contains(&right.id()));
        may_merge.then_some(Pair { left, right })
    }

    /// The pairs of a range and of all that match it, if each may merge.
    fn together_with(&self, right: RangeId) -> Option<Vec<Pair<'a>>> {
        match self.sets.get(&right) {
            Some(set) => set.iter().map(|member| self.pair(*member)).collect(),
            None => Some(vec![self.pair(right)?]),
        }
    }
}

impl Pair<'_> {
    /// Gives the order that is due, if any. Says whether that was the one to merge, which is given once.
    async fn advance(self, db: &Db, view: &View) -> bool {
        let Pair { left, right } = self;
        let is_at_rest = |range: &RangeDescriptor| !range.is_changing() && view.health(range) == Health::Ok;
        let has_voters = left.replicas.iter().all(|r| !r.votes() || right.replica_on(r.store()).is_some());
        if !is_at_rest(left) || !is_at_rest(right) || !has_voters {
            return false;
        }

        if !left.wishes_as(right) {
            // They differ only in the keepers of their columnar copies.
            let wish = AdminWish { columnar: left.columnar().cloned(), ..AdminWish::of(right) };
            if let Err(error) = db.send(vec![Request::AdminWish(wish)], ORDER_MS).await {
                tracing::info!(range = %right.id(), %error, "a range does not get its neighbour's keepers yet");
            }
            return false;
        }
        if !left.lies_as(right) {
            return false;
        }

        let absorb = Order::Absorb(Absorb { generation: left.generation, right_id: right.range_id });
        let order = Request::Reshape(Reshape::new(left.span.start.clone(), absorb));
        if let Err(error) = db.send(vec![order], ORDER_MS).await {
            tracing::info!(left = %left.id(), right = %right.id(), %error, "two ranges do not merge yet");
        }
        true
    }
}
