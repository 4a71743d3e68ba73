//! Sequences: a counter in the sequence's domicile, and blocks of its values that a session holds.
//!
//! The counter is moved without a transaction (PostgreSQL's sequences do not roll back either). It holds the value that
//! was given out last; a sequence that was never used needs no row, the first use makes it. Its leaseholder does that by
//! `kv::draw`. Until an upgrade from 0.8 is finished, the router does it by increments.
//!
//! A function cannot wait for the counter. It fails with `SequenceEmpty`, and its statement runs again after `fetch`.
//!
//! ```text
//! counter c                 (absent: start - increment)
//! nextval of a block of n   c += n * increment; the block is  old c + increment, ..., new c
//! setval(v, called)         c = v, with a mark unless called (`row`)
//! RESTART WITH v            c = v - increment
//! ```

mod row;
pub mod alter;
mod ordered;

pub use ordered::give_back_unused;
pub use row::position;

use crate::error::{SqlError, SqlResult, SqlState};
use crate::rights::{Allowed, SequenceId};
use catalog::version::ClusterVersion;
use catalog::{Feature, SequenceDescriptor, reserved};
use datum::DatumError;
use kv::draw::Series;
use kv::{Key, Timestamp};
use ordered::Newest;
use row::Stand;
use std::collections::{HashMap, HashSet, VecDeque};
use txn::{Db, Taken, TxnError};

/// The cache of a sequence without that clause: a session holds no value between its statements.
pub const CACHE_DEFAULT: i64 = 1;
/// What it was before 0.9.
const CACHE_OF_0_8: i64 = 32;

/// Most values that one request takes.
const BLOCK_VALUES_MAX: i64 = 1 << 20;
/// The same for a statement that gets more without starting over.
const STREAM_BLOCK_VALUES_MAX: i64 = 1 << 14;
/// The second block of a statement whose rows cannot be counted beforehand, and its greatest size if earlier ones have taken more.
const SECOND_BLOCK_VALUES: i64 = 8;
const SECOND_BLOCK_VALUES_MAX: i64 = 1_024;
/// Each further block is so many times as large as the one before.
const BLOCK_GROWTH: i64 = 4;
/// Values that a leaseholder stores ahead, and skips if it is lost.
const AHEAD_VALUES_MAX: u64 = 4_096;
/// Nor are they more than this share of all values of the sequence.
const AHEAD_SHARE_DIVISOR: u64 = 1_024;
/// How often a session reads and replaces a counter that others change meanwhile.
const SWAPS_MAX: usize = 64;

/// The counter's key.
pub fn key(id: u32, sequence: &SequenceDescriptor) -> Key {
    reserved::sequence_key(kv::DomicileId(sequence.domicile_id), id)
}

/// Values that a session may give out.
#[derive(Clone, Debug)]
struct Block {
    next: i64,
    left: i64,
    increment: i64,
}

impl Block {
    /// Up to `count` values from `first` on; `None`: that lies beyond the limits.
    fn starting(sequence: &SequenceDescriptor, first: i128, count: i64) -> Option<Block> {
        let next = i64::try_from(first).ok().filter(|first| (sequence.min..=sequence.max).contains(first))?;
        let end = if sequence.increment > 0 { sequence.max } else { sequence.min };
        let further = (next.abs_diff(end) / sequence.increment.unsigned_abs()).min(count.unsigned_abs() - 1);
        Some(Block { next, left: further as i64 + 1, increment: sequence.increment })
    }

    /// The product may leave 64 bits, but the sum does not.
    fn last(&self) -> i64 {
        self.next.wrapping_add((self.left - 1).wrapping_mul(self.increment))
    }
}

/// A session's blocks, and the values it has seen.
#[derive(Debug, Default)]
pub struct Sequences {
    blocks: HashMap<u32, VecDeque<Block>>,
    /// When the newest block of each sequence was taken.
    fetched_at: HashMap<u32, Timestamp>,
    /// What DISCARD has set aside of those blocks, for `resume`.
    discarded: HashMap<u32, (Block, Timestamp)>,
    /// The generation of each sequence from which its blocks were taken.
    generations: HashMap<u32, u64>,
    /// The counters that this transaction has restarted, by sequence and generation.
    restarted: HashMap<(u32, u64), alter::Restarted>,
    current: HashMap<u32, i64>,
    last: Option<u32>,
    /// What the running statement took, in order: it comes back if the statement is tried again.
    taken: Vec<(u32, Block)>,
    /// For each of those and each `setval`: the sequence, and its entry in `current` and `last` as they were before.
    replaced: Vec<(u32, Option<i64>, Option<u32>)>,
    /// Size of the next block, for statements that need many values.
    wanted: HashMap<u32, i64>,
    /// The rows that the running statement is known to have; 0: not known.
    rows: i64,
    /// The running statement does not start over for more values.
    is_stream: bool,
    /// How many values the last statement took that had several rows and did not know how many.
    usual: HashMap<u32, i64>,
    /// The sequences without a cache from which the running statement has blocks.
    ordered: HashMap<u32, Newest>,
    /// Sequences whose counter is known to have its row.
    used: HashSet<u32>,
    /// A `setval` that a function asked for: (sequence, value, is_called).
    to_set: Option<(u32, i64, bool)>,
    /// Those of this statement that are done: evaluated again, they have their result.
    set: HashSet<(u32, i64, bool)>,
}

impl Sequences {
    /// # Errors
    /// `SequenceEmpty`: `fetch` first.
    pub fn nextval(&mut self, sequence: Allowed<SequenceId>) -> Result<i64, DatumError> {
        let id = sequence.id;
        let blocks = self.blocks.get_mut(&id).ok_or(DatumError::SequenceEmpty(id))?;
        while blocks.front().is_some_and(|b| b.left == 0) {
            blocks.pop_front();
        }
        let block = blocks.front_mut().ok_or(DatumError::SequenceEmpty(id))?;
        let (value, increment) = (block.next, block.increment);
        block.left -= 1;
        block.next = block.next.wrapping_add(increment);
        match self.taken.last_mut() {
            Some((last, b))
                if *last == id && b.next.wrapping_add(b.left.wrapping_mul(increment)) == value =>
            {
                b.left += 1
            }
            _ => {
                self.taken.push((id, Block { next: value, left: 1, increment }));
                self.replaced.push((id, self.current.get(&id).copied(), self.last));
            }
        }
        self.current.insert(id, value);
        self.last = Some(id);
        Ok(value)
    }
    /// # Errors
    /// 55000 before the first `nextval`.
    pub fn currval(&self, sequence: Allowed<SequenceId>, name: &str) -> Result<i64, DatumError> {
        let id = sequence.id;
        self.current.get(&id).copied().ok_or_else(|| {
            DatumError::ObjectNotInPrerequisiteState(format!(
                "currval of sequence \"{name}\" is not yet defined in this session"
            ))
        })
    }
    /// # Errors
    /// 55000 before the first `nextval`.
    pub fn lastval(&self) -> Result<i64, DatumError> {
        self.last.and_then(|id| self.current.get(&id)).copied().ok_or_else(|| {
            DatumError::ObjectNotInPrerequisiteState("lastval is not yet defined in this session".to_owned())
        })
    }

    /// Whether the running statement has taken a value.
    pub fn has_drawn(&self) -> bool {
        !self.taken.is_empty()
    }

    /// The sequence that `lastval` answers for.
    pub fn last_used(&self) -> Option<u32> {
        self.last
    }

    /// The first call of a statement asks (and gets `SequenceEmpty`, upon which `fetch` sets it); the second has it done.
    ///
    /// # Errors
    /// `SequenceEmpty`: `fetch`, then evaluate again.
    pub fn setval(
        &mut self,
        sequence: Allowed<SequenceId>,
        value: i64,
        called: bool,
    ) -> Result<i64, DatumError> {
        let id = sequence.id;
        if !self.set.contains(&(id, value, called)) {
            // The values that the statement has taken so far come back, so that it computes the same arguments again.
            self.blocks.remove(&id);
            self.to_set = Some((id, value, called));
            return Err(DatumError::SequenceEmpty(id));
        }
        if called {
            self.replaced.push((id, self.current.insert(id, value), self.last));
            self.last = Some(id);
        }
        Ok(value)
    }
    /// DISCARD SEQUENCES.
    pub fn clear(&mut self) {
        let Sequences { blocks, fetched_at, mut discarded, generations, restarted, .. } =
            std::mem::take(self);
        for (id, mut blocks) in blocks {
            let rest = blocks.pop_back().filter(|block| block.left > 0).zip(fetched_at.get(&id).copied());
            discarded.extend(rest.map(|rest| (id, rest)));
        }
        (self.discarded, self.generations, self.restarted) = (discarded, generations, restarted);
    }
    /// The statement is tried again: what it took went to nobody, and `currval` and `lastval` forget it.
    pub fn give_back(&mut self) {
        for (id, block) in self.taken.drain(..).rev() {
            self.blocks.entry(id).or_default().push_front(block);
        }
        for (id, current, last) in self.replaced.drain(..).rev() {
            match current {
                Some(value) => self.current.insert(id, value),
                None => self.current.remove(&id),
            };
            self.last = last;
        }
    }

    /// Says how many rows the running statement has, each of which probably takes one value.
    pub fn expect_rows(&mut self, rows: usize) {
        self.rows = i64::try_from(rows).unwrap_or(i64::MAX);
    }

    /// For a statement that tries only its current row again: the values so far stay taken.
    pub fn begin_row(&mut self) {
        self.taken.clear();
        self.replaced.clear();
        self.is_stream = true;
    }

    /// Ends a statement within the running one. Its values stay taken, and the same `setval` must be done again.
    pub fn end_nested(&mut self) {
        self.set.clear();
    }

    /// The size of the next block.
    fn next_count(&mut self, id: u32, sequence: &SequenceDescriptor) -> i64 {
        let wanted = self.wanted.get(&id).copied();
        let most = if self.is_stream { STREAM_BLOCK_VALUES_MAX } else { BLOCK_VALUES_MAX };
        let count = wanted.unwrap_or(self.rows).min(most).max(sequence.cache).clamp(1, BLOCK_VALUES_MAX);

        let second =
            self.usual.get(&id).map_or(SECOND_BLOCK_VALUES, |usual| SECOND_BLOCK_VALUES_MAX.min(usual - 1));
        self.wanted.insert(id, if wanted.is_none() && count == 1 { second } else { count * BLOCK_GROWTH });
        count
    }

    /// Drops what is left of sequences without a cache.
    pub fn end_statement(&mut self) {
        for (id, _) in self.ordered.drain() {
            self.blocks.remove(&id);
            let used: i64 = self.taken.iter().filter(|(of, _)| *of == id).map(|(_, block)| block.left).sum();
            if used > self.rows.max(1) {
                self.usual.insert(id, used);
            }
        }

        self.taken.clear();
        self.replaced.clear();
        self.wanted.clear();
        (self.rows, self.is_stream) = (0, false);
        self.set.clear();
        self.to_set = None;
    }
}

fn limit_reached(sequence: &SequenceDescriptor) -> SqlError {
    let (what, limit) =
        if sequence.increment > 0 { ("maximum", sequence.max) } else { ("minimum", sequence.min) };
    SqlError::new(
        SqlState::SEQUENCE_LIMIT_EXCEEDED,
        format!("nextval: reached {what} value of sequence \"{}\" ({limit})", sequence.name),
    )
}

/// Goes on with a discarded block if nobody has touched the counter since it was taken; says whether it did. Pools discard after
/// every use, which would otherwise cost a whole block each time.
async fn resume(
    db: &Db,
    sequences: &parking_lot::Mutex<Sequences>,
    id: u32,
    sequence: &SequenceDescriptor,
) -> bool {
    let Some((block, fetched_at)) = sequences.lock().discarded.remove(&id) else { return false };
    let after = block.next.wrapping_add(block.left.wrapping_mul(block.increment));
    let bounds = sequence.min..=sequence.max;
    let fits =
        block.increment == sequence.increment && bounds.contains(&block.next) && bounds.contains(&after);
    if !fits
        || db.get_if_unchanged(key(id, sequence), fetched_at).await != Some(Stand::After(block.last()).row())
    {
        return false;
    }

    let mut sequences = sequences.lock();
    sequences.fetched_at.insert(id, fetched_at);
    sequences.blocks.entry(id).or_default().push_back(block);
    true
}

/// Does what a `SequenceEmpty` asks for: takes a block of values, or sets the counter.
///
/// # Errors
/// 2200H at the limit of a sequence that does not cycle.
pub async fn fetch(
    db: &Db,
    sequences: &parking_lot::Mutex<Sequences>,
    id: u32,
    sequence: &SequenceDescriptor,
    version: ClusterVersion,
) -> SqlResult<()> {
    let counter = alter::Counter { db, sequences, id, sequence };
    sequences.lock().generations.insert(id, sequence.generation);

    let pending = sequences.lock().to_set.take();
    if let Some((_, value, called)) = pending.filter(|p| p.0 == id) {
        if value < sequence.min || value > sequence.max {
            return Err(SqlError::new(
                SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
                format!(
                    "setval: value {value} is out of bounds for sequence \"{}\" ({}..{})",
                    sequence.name, sequence.min, sequence.max
                ),
            ));
        }
        let stand = match called {
            true => Stand::After(value),
            false if version.allows(Feature::UncalledSequences) => Stand::At(value),
            false => Stand::before(sequence, value),
        };
        counter.set(stand).await?;
        let mut s = sequences.lock();
        s.set.insert((id, value, called));
        s.wanted.remove(&id);
        s.discarded.remove(&id);
        return Ok(());
    }
    if !counter.is_private() && resume(db, sequences, id, sequence).await {
        return Ok(());
    }

    let count = sequences.lock().next_count(id, sequence);
    add_block(&counter, count).await
}

/// Takes blocks until the session holds `count` values.
///
/// # Errors
/// As `fetch`.
pub(crate) async fn fetch_at_least(
    db: &Db,
    sequences: &parking_lot::Mutex<Sequences>,
    id: u32,
    sequence: &SequenceDescriptor,
    count: i64,
) -> SqlResult<()> {
    let counter = alter::Counter { db, sequences, id, sequence };
    sequences.lock().generations.insert(id, sequence.generation);

    // Each round brings a value at least.
    loop {
        let held: i64 =
            sequences.lock().blocks.get(&id).map_or(0, |all| all.iter().map(|block| block.left).sum());
        if held >= count {
            return Ok(());
        }
        if counter.is_private() || !resume(db, sequences, id, sequence).await {
            add_block(&counter, (count - held).max(sequence.cache).min(BLOCK_VALUES_MAX)).await?;
        }
    }
}

/// Gives the session a block of up to `count` values.
async fn add_block(counter: &alter::Counter<'_>, count: i64) -> SqlResult<()> {
    let &alter::Counter { db, sequences, id, sequence } = counter;
    let fetched = if db.allows_draws() && !counter.is_private() {
        draw_block(counter, count).await.map(|(block, taken)| (block, Some(taken)))
    } else {
        Box::pin(take_block(counter, count)).await.map(|block| (block, None))
    };

    let mut sequences = sequences.lock();
    // The statement fails, and uses up the values that it had.
    let (block, taken) = fetched.inspect_err(|_| drop(sequences.blocks.remove(&id)))?;
    if sequence.cache <= CACHE_DEFAULT {
        sequences.ordered.insert(id, Newest { last: block.last(), taken });
    }
    sequences.blocks.entry(id).or_default().push_back(block);
    sequences.fetched_at.insert(id, db.clock().now().to_timestamp());
    Ok(())
}

/// Has the leaseholder take up to `count` values.
async fn draw_block(counter: &alter::Counter<'_>, count: i64) -> SqlResult<(Block, Taken)> {
    let sequence = counter.sequence;
    let &SequenceDescriptor { increment, min, max, cycle: cycles, .. } = sequence;
    let series =
        Series { first: sequence.restarted_at.unwrap_or(sequence.start), increment, min, max, cycles };

    // A session that caches values compares the stored counter with them (`resume`), so nothing is stored ahead of those.
    let share = max.abs_diff(min) / increment.unsigned_abs() / AHEAD_SHARE_DIVISOR;
    let ahead_max = if sequence.cache > CACHE_DEFAULT { 0 } else { share.min(AHEAD_VALUES_MAX) as u32 };

    let drawn_from = txn::Counter { key: key(counter.id, sequence), series, ahead_max };
    let taken = counter.db.draw(drawn_from, u32::try_from(count).unwrap_or(u32::MAX)).await?;
    match taken.values.count {
        0 => Err(limit_reached(sequence)),
        left => Ok((Block { next: taken.values.first, left: left.into(), increment }, taken)),
    }
}

/// Makes the row of a shared counter that has none, because an increment would begin at 0.
async fn create_row(counter: &alter::Counter<'_>) -> SqlResult<()> {
    let &alter::Counter { db, sequences, id, sequence } = counter;
    if counter.is_private() || sequences.lock().used.contains(&id) {
        return Ok(());
    }

    if db.get(key(id, sequence)).await?.is_none() {
        let first = Stand::before(sequence, sequence.restarted_at.unwrap_or(sequence.start));
        match db.cput(key(id, sequence), first.row(), None).await {
            // Another session was first; or this was, and the answer was lost.
            Ok(()) | Err(TxnError::ConditionFailed { .. } | TxnError::Ambiguous { .. }) => {}
            Err(e) => return Err(e.into()),
        }
    }
    sequences.lock().used.insert(id);
    Ok(())
}

/// Where a sequence that cycles begins again.
fn cycle_start(sequence: &SequenceDescriptor) -> i64 {
    if sequence.increment > 0 { sequence.min } else { sequence.max }
}

fn no_answer() -> SqlError {
    SqlError::new(SqlState::STATEMENT_COMPLETION_UNKNOWN, "the sequence's counter did not answer")
}

/// Takes up to `count` values by one increment of the counter.
async fn take_block(counter: &alter::Counter<'_>, count: i64) -> SqlResult<Block> {
    create_row(counter).await?;
    let sequence = counter.sequence;
    let Some(step) = count.checked_mul(sequence.increment).filter(|step| *step != i64::MIN) else {
        return Box::pin(swap_block(counter, count)).await;
    };

    for _ in 0..3 {
        let new = match counter.add(step).await {
            // A gap is harmless.
            Err(TxnError::Ambiguous { .. }) => continue,
            Err(TxnError::CounterOverflow { .. } | TxnError::InvalidRequest { .. }) => {
                return Box::pin(swap_block(counter, count)).await;
            }
            other => other?,
        };
        let first = i128::from(new) - i128::from(step) + i128::from(sequence.increment);
        if let Some(block) = Block::starting(sequence, first, count) {
            return Ok(block);
        }

        // Beyond the end: go back to the other one, or stay there.
        if !sequence.cycle {
            let _ = counter.add(-step).await;
            return Err(limit_reached(sequence));
        }
        return Box::pin(swap_block(counter, count)).await;
    }
    Err(no_answer())
}

/// As `take_block`, where the counter cannot be incremented: it has a mark, begins again, or would leave 64 bits.
async fn swap_block(counter: &alter::Counter<'_>, count: i64) -> SqlResult<Block> {
    let sequence = counter.sequence;
    for _ in 0..SWAPS_MAX {
        let row = counter.row().await?;
        let anew =
            || Block::starting(sequence, cycle_start(sequence).into(), count).filter(|_| sequence.cycle);
        let block = Block::starting(sequence, Stand::of(sequence, row.as_deref()).next(sequence), count);
        let block = block.or_else(anew).ok_or_else(|| limit_reached(sequence))?;

        match counter.swap(row, Stand::After(block.last())).await {
            Ok(()) => return Ok(block),
            Err(TxnError::ConditionFailed { .. } | TxnError::Ambiguous { .. }) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Err(no_answer())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seven() -> Allowed<SequenceId> {
        Allowed::for_test(SequenceId { id: 7 })
    }

    #[test]
    fn a_statement_that_is_tried_again_gets_its_values_back() {
        let mut s = Sequences::default();
        assert_eq!(s.nextval(seven()), Err(DatumError::SequenceEmpty(7)));
        s.blocks.entry(7).or_default().push_back(Block { next: 1, left: 2, increment: 1 });
        assert_eq!(s.nextval(seven()), Ok(1));
        assert_eq!(s.nextval(seven()), Ok(2));
        assert!(s.nextval(seven()).is_err());
        s.blocks.entry(7).or_default().push_back(Block { next: 3, left: 4, increment: 1 });
        s.give_back();
        assert_eq!((1..=5).map(|_| s.nextval(seven()).unwrap()).collect::<Vec<_>>(), [1, 2, 3, 4, 5]);
        assert_eq!(s.lastval(), Ok(5));
        s.end_statement();
        s.give_back();
        assert_eq!(s.nextval(seven()), Ok(6));
    }

    #[test]
    fn a_statement_that_is_tried_again_sees_the_current_value_from_before_it() {
        let mut s = Sequences::default();
        s.blocks.entry(7).or_default().push_back(Block { next: 1, left: 3, increment: 1 });
        assert_eq!(s.nextval(seven()), Ok(1));
        s.give_back();
        assert!(s.currval(seven(), "s").is_err() && s.lastval().is_err());

        assert_eq!(s.nextval(seven()), Ok(1));
        s.end_statement();
        assert_eq!([(); 2].map(|()| s.nextval(seven())), [Ok(2), Ok(3)]);
        s.give_back();
        assert_eq!((s.currval(seven(), "s"), s.lastval()), (Ok(1), Ok(1)));

        s.set.insert((7, 42, true));
        assert_eq!(s.setval(seven(), 42, true), Ok(42));
        s.give_back();
        assert_eq!(s.currval(seven(), "s"), Ok(1), "the arguments of setval must come out the same");
    }

    #[test]
    fn a_statement_asks_for_as_many_values_as_the_one_before_has_used() {
        let (mut s, sequence) = (Sequences::default(), SequenceDescriptor { cache: 1, ..Default::default() });
        assert_eq!([(); 3].map(|()| s.next_count(7, &sequence)), [1, 8, 32]);
        s.ordered.insert(7, Newest { last: 41, taken: None });
        s.blocks.entry(7).or_default().push_back(Block { next: 1, left: 41, increment: 1 });
        (1..=20).for_each(|value| assert_eq!(s.nextval(seven()), Ok(value)));
        assert!(s.has_unused());

        s.end_statement();
        assert_eq!(
            s.nextval(seven()),
            Err(DatumError::SequenceEmpty(7)),
            "nothing is left for a later statement"
        );
        assert_eq!([(); 2].map(|()| s.next_count(7, &sequence)), [1, 19]);
        s.end_statement();
        s.expect_rows(3);
        assert_eq!(s.next_count(7, &sequence), 3);
    }

    #[test]
    fn setval_is_asked_for_and_then_done() {
        let mut s = Sequences::default();
        assert!(s.setval(seven(), 42, true).is_err());
        assert_eq!(s.to_set, Some((7, 42, true)));
        s.set.insert((7, 42, true));
        assert_eq!(s.setval(seven(), 42, true), Ok(42));
        assert_eq!(s.currval(seven(), "s"), Ok(42));
        assert_eq!(s.setval(seven(), 42, true), Ok(42), "evaluated again in the same statement");
        s.end_statement();
        assert!(s.setval(seven(), 42, true).is_err(), "the next statement sets anew");
    }
}
