//! Draw: hands out the values of a counter, from memory where its stored value lies ahead.
//!
//! A counter stores 32 values ahead, as in PostgreSQL, and more if it is written in quick succession. Only its first write at a
//! leaseholder is exact: a range that wakes for a single value would otherwise need a second command to settle it.

use super::{Evaluator, Stop};
use crate::{concurrency::reserves::Reserve, mvcc::write::KeyState};
use kv::{
    Bytes, Reply,
    draw::{Draw, DrawKind},
    mvcc::LockStrength::NoKeyUpdate,
    reply::{DoneReply, GetReply},
};

/// A write that comes within this time after the one before is quick.
const QUICK_NS: u64 = 1_000_000_000;
/// After so many quick writes in a row a counter is busy, and stores twice as far ahead with each further one.
const BUSY_WRITES_MIN: u32 = 16;
/// The values that any counter stores ahead.
const AHEAD_VALUES_MIN: u32 = 32;
/// At most this share of the remaining values is stored ahead. A restore takes a step of half of them for a `setval`.
const REMAINING_SHARE_DIVISOR: u32 = 4;

impl Evaluator<'_> {
    pub(super) fn draw(&mut self, index: usize, r: &Draw) -> Result<Reply, Stop> {
        let state = self.load(index, &r.key, NoKeyUpdate)?;
        let stored = state.value_before(&self.read_at(true), 0).map_err(|e| self.stop(e, NoKeyUpdate))?;
        let is_newest = |reserve: &Reserve| state.newest().is_some_and(|(at, _)| *at == reserve.version);
        let reserve = self.input.reserves.get(&r.key);
        let reserve =
            reserve.filter(|reserve| is_newest(reserve) || self.input.faults.keep_outdated_reserves());
        let exact = reserve.map(|reserve| encoded(reserve.last)).or(stored);

        match r.kind() {
            DrawKind::Take => return self.take_values(r, state, reserve, exact),
            DrawKind::GiveBack => {
                self.give_values_back(r, state, reserve)?;
                return Ok(Reply::Done(DoneReply::default()));
            }
            DrawKind::Look => {}
            DrawKind::Settle => {
                if let Some(reserve) = reserve.filter(Reserve::has_unused_values) {
                    self.store_counter(r, state, Reserve { bound: reserve.last, ..reserve })?;
                }
            }
        }
        Ok(Reply::Get(GetReply { value: exact, skipped: false, deferral: None }))
    }

    fn take_values(
        &mut self,
        r: &Draw,
        state: KeyState,
        reserve: Option<Reserve>,
        exact: Option<Bytes>,
    ) -> Result<Reply, Stop> {
        let drawn = r.series.take(r.series.next_after(exact.as_deref()), r.count);
        let Some(further) = drawn.count.checked_sub(1) else { return Ok(Reply::Drawn(drawn)) };
        let (last, taker) = (r.series.advance(drawn.first, further), Some(r.id));

        if let Some(reserve) = reserve.filter(|reserve| lies_within(r, reserve.last, last, reserve.bound)) {
            self.input.reserves.set(&r.key, Reserve { last, taker, ..reserve });
            return Ok(Reply::Drawn(drawn));
        }

        let quick = reserve.filter(|reserve| self.input.now < reserve.version.add_ns(QUICK_NS));
        let quick_writes = quick.map_or(0, |reserve| reserve.quick_writes.saturating_add(1));
        let bound = if reserve.is_some() { self.bound_after(r, last, quick_writes) } else { last };
        let version = self.input.write_ts;
        self.store_counter(r, state, Reserve { version, bound, last, taker, quick_writes })?;
        Ok(Reply::Drawn(drawn))
    }

    fn give_values_back(&mut self, r: &Draw, state: KeyState, reserve: Option<Reserve>) -> Result<(), Stop> {
        let unmoved = reserve.filter(|reserve| reserve.taker == Some(r.id) && reserve.last == r.last);
        let last = i128::from(r.last) - i128::from(r.count) * i128::from(r.series.increment);
        let (Some(reserve), Ok(last)) = (unmoved, i64::try_from(last)) else { return Ok(()) };

        let returned = Reserve { last, taker: None, ..reserve };
        let bound = self.bound_after(r, last, reserve.quick_writes);
        if lies_within(r, last, reserve.bound, bound) {
            self.input.reserves.set(&r.key, returned);
            return Ok(());
        }
        self.store_counter(r, state, Reserve { bound, ..returned })
    }

    /// The value to store when `last` has been handed out.
    fn bound_after(&self, r: &Draw, last: i64, quick_writes: u32) -> i64 {
        if self.input.reserves.is_settling() {
            return last;
        }

        let usual = if self.input.reserves.is_crowded() { 0 } else { AHEAD_VALUES_MIN };
        let busy =
            quick_writes.checked_sub(BUSY_WRITES_MIN).map_or(0, |doublings| 2u32.saturating_pow(doublings));
        let remaining = r.series.take(last.into(), u32::MAX).count;
        r.series.advance(last, usual.max(busy).min(r.ahead_max).min(remaining / REMAINING_SHARE_DIVISOR))
    }

    /// Writes the reserve's bound. The reserve counts once that is applied.
    fn store_counter(&mut self, r: &Draw, state: KeyState, reserve: Reserve) -> Result<(), Stop> {
        self.store(&r.key, state, Some(encoded(reserve.bound)), 0)?;
        self.out.reserve = Some((r.key.clone(), Reserve { version: self.input.write_ts, ..reserve }));
        Ok(())
    }
}

/// Whether `value` comes after `after` in the series, and not after `bound`.
fn lies_within(r: &Draw, after: i64, value: i64, bound: i64) -> bool {
    if r.series.increment > 0 { after < value && value <= bound } else { after > value && value >= bound }
}

fn encoded(value: i64) -> Bytes {
    Bytes::copy_from_slice(&value.to_be_bytes())
}
