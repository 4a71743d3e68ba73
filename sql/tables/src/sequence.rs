//! Sequences: a counter in the sequence's domicile, and blocks of its values that a session holds.
//!
//! The counter is moved without a transaction (PostgreSQL's sequences do not roll back either). It holds the value that
//! was given out last; a sequence that was never used needs no row, the first use makes it. Its leaseholder does that by
//! `kv::draw`. Until an upgrade from 0.8 is finished, the router does it by increments.
//!
//! A function cannot wait for the counter. It returns `SequenceEmpty`, which suspends its expression until `fetch` has run.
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
use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::sync::Arc;
use txn::{Db, Taken, TxnError};

/// The cache of a sequence without that clause: a session holds no value between its statements.
pub const CACHE_DEFAULT: i64 = 1;
/// What it was before 0.9.
const CACHE_OF_0_8: i64 = 32;

/// Most values that one request takes.
const BLOCK_VALUES_MAX: i64 = 1 << 20;
/// The same for COPY.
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
/// How often an increment is sent if its answer is lost.
const INCREMENTS_MAX: usize = 3;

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

/// The state to which a retry returns.
pub struct Mark {
    current: Arc<HashMap<u32, i64>>,
    last: Option<u32>,
    /// The statement had already taken values, which remain in use.
    had_taken: bool,
    reached_sets: usize,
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
    /// The shared counters whose limit the running statement has narrowed.
    narrowed: Vec<alter::Narrowed>,
    current: Arc<HashMap<u32, i64>>,
    last: Option<u32>,
    /// The values that the running statement has taken of each sequence, in order. A retry uses them again.
    taken: BTreeMap<u32, Vec<Block>>,
    /// Size of the next block, for statements that need many values.
    wanted: HashMap<u32, i64>,
    /// The rows that the running statement is known to have; 0: not known.
    rows: i64,
    /// The running statement is a COPY.
    is_stream: bool,
    /// How many values the last statement took that had several rows and did not know how many.
    usual: HashMap<u32, i64>,
    /// The sequences without a cache from which the running statement has blocks.
    ordered: HashMap<u32, Newest>,
    /// Sequences whose counter is known to have its row.
    used: HashSet<u32>,
    /// A `setval` that a function asked for: (sequence, value, is_called).
    to_set: Option<(u32, i64, bool)>,
    /// The calls of `setval` that have been carried out, and whose expressions have not resumed yet.
    set: HashSet<(u32, i64, bool)>,
    /// The statement's calls of `setval`, in order. Repeating one in a retry would rewind the counter below other sessions' values.
    completed_sets: Vec<(u32, i64, bool)>,
    /// How many of these the present attempt has reached.
    reached_sets: usize,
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

        let taken = self.taken.entry(id).or_default();
        match taken.last_mut() {
            Some(run) if run.increment == increment && run.last().wrapping_add(increment) == value => {
                run.left += 1
            }
            _ => taken.push(Block { next: value, left: 1, increment }),
        }
        Arc::make_mut(&mut self.current).insert(id, value);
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
        self.last.and_then(|id| self.current.get(&id)).copied().ok_or_else(no_last_value)
    }

    /// The sequence that `lastval` answers for.
    pub fn last_used(&self) -> Option<u32> {
        self.last
    }

    /// Suspends its expression until `fetch` has set the counter, and succeeds when it is evaluated again.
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
        let call = (id, value, called);
        if self.completed_sets.get(self.reached_sets) != Some(&call) {
            self.completed_sets.truncate(self.reached_sets);
            if !self.set.remove(&call) {
                self.blocks.remove(&id);
                self.to_set = Some(call);
                return Err(DatumError::SequenceEmpty(id));
            }
            self.completed_sets.push(call);
        }

        self.reached_sets += 1;
        if called {
            Arc::make_mut(&mut self.current).insert(id, value);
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

    pub fn mark(&self) -> Mark {
        Mark {
            current: self.current.clone(),
            last: self.last,
            had_taken: !self.taken.is_empty(),
            reached_sets: self.reached_sets,
        }
    }

    /// Restores `currval` and `lastval`.
    pub fn return_to(&mut self, mark: &Mark) {
        (self.current, self.last) = (mark.current.clone(), mark.last);
    }

    /// Lets a retry use the values that were taken since `mark`. The caller guarantees that none of them is still in use.
    pub fn give_back(&mut self, mark: &Mark) {
        self.set.clear();
        self.to_set = None;
        if mark.had_taken {
            return;
        }
        self.reached_sets = self.reached_sets.min(mark.reached_sets);
        for (id, taken) in std::mem::take(&mut self.taken) {
            let blocks = self.blocks.entry(id).or_default();
            taken.into_iter().rev().for_each(|block| blocks.push_front(block));
        }
    }

    /// Says how many rows the running statement has, each of which probably takes one value.
    pub fn expect_rows(&mut self, rows: usize) {
        self.rows = i64::try_from(rows).unwrap_or(i64::MAX);
    }

    /// Says that the running statement is a COPY, whose client may stop at any row.
    pub fn expect_stream(&mut self) {
        self.is_stream = true;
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
            let used: i64 = self.taken.get(&id).into_iter().flatten().map(|block| block.left).sum();
            if used > self.rows.max(1) && !self.is_stream {
                self.usual.insert(id, used);
            }
        }

        self.taken.clear();
        (self.completed_sets, self.reached_sets) = (Vec::new(), 0);
        self.wanted.clear();
        (self.rows, self.is_stream) = (0, false);
        self.set.clear();
        self.to_set = None;
    }
}

/// The error of `lastval` before the first `nextval`, and after its sequence was dropped.
pub fn no_last_value() -> DatumError {
    DatumError::ObjectNotInPrerequisiteState("lastval is not yet defined in this session".to_owned())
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

/// Takes blocks until the session holds `count` values, or the sequence has reached its limit.
///
/// # Errors
/// The counter does not answer.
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
            match add_block(&counter, (count - held).max(sequence.cache).min(BLOCK_VALUES_MAX)).await {
                // The row that finds no value reports the limit.
                Err(error) if error.code() == SqlState::SEQUENCE_LIMIT_EXCEEDED => return Ok(()),
                added => added?,
            }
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

    let (block, taken) = fetched?;
    let mut sequences = sequences.lock();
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

    for _ in 0..INCREMENTS_MAX {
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
        let mark = s.mark();
        assert_eq!(s.nextval(seven()), Err(DatumError::SequenceEmpty(7)));
        s.blocks.entry(7).or_default().push_back(Block { next: 1, left: 2, increment: 1 });
        assert_eq!(s.nextval(seven()), Ok(1));
        assert_eq!(s.nextval(seven()), Ok(2));
        assert!(s.nextval(seven()).is_err());
        s.blocks.entry(7).or_default().push_back(Block { next: 3, left: 4, increment: 1 });
        s.return_to(&mark);
        s.give_back(&mark);
        assert_eq!((1..=5).map(|_| s.nextval(seven()).unwrap()).collect::<Vec<_>>(), [1, 2, 3, 4, 5]);
        assert_eq!(s.lastval(), Ok(5));
        s.end_statement();
        s.return_to(&mark);
        s.give_back(&mark);
        assert_eq!(s.nextval(seven()), Ok(6));
    }

    #[test]
    fn a_statement_that_is_tried_again_sees_the_current_value_from_before_it() {
        let mut s = Sequences::default();
        let mark = s.mark();
        s.blocks.entry(7).or_default().push_back(Block { next: 1, left: 3, increment: 1 });
        assert_eq!(s.nextval(seven()), Ok(1));
        s.return_to(&mark);
        s.give_back(&mark);
        assert!(s.currval(seven(), "s").is_err() && s.lastval().is_err());

        assert_eq!(s.nextval(seven()), Ok(1));
        s.end_statement();
        let mark = s.mark();
        assert_eq!([(); 2].map(|()| s.nextval(seven())), [Ok(2), Ok(3)]);
        s.return_to(&mark);
        s.give_back(&mark);
        assert_eq!((s.currval(seven(), "s"), s.lastval()), (Ok(1), Ok(1)));

        s.set.insert((7, 42, true));
        assert_eq!(s.setval(seven(), 42, true), Ok(42));
        s.return_to(&mark);
        s.give_back(&mark);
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
        assert!(s.setval(seven(), 42, true).is_err(), "the next call sets the counter again");
    }
}
