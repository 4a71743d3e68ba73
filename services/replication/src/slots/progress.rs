//! Tracks what a consumer was sent and has confirmed, and decides how far its slot may move.
//!
//! Some consumers confirm only transactions. On a quiet database their slot would stand still until it expired. A slot therefore has
//! a second position, which follows the stream for as long as every sent transaction is confirmed:
//!
//! ```text
//! ---- commit ---- confirmed .......................... quiet_until ---- commit ---- sent
//!                            no changes, so no history is needed       unconfirmed
//! ```
//! That holds only for the publications that were read. A reader of others starts from the confirmed position.

use crate::changes::Tick;
use crate::pgoutput::Lsn;
use catalog::slot::{Reached, Slot, StreamStatus};
use kv::Timestamp;

/// A stream that has once been this close to the present has caught up.
const CAUGHT_UP_WITHIN_NS: u64 = 15_000_000_000;
/// A slot lists this many publications besides those of its last reader.
const EARLIER_PUBLICATIONS_MAX: usize = 16;

pub struct Progress {
    confirmed: Lsn,
    quiet_until: Lsn,
    quiet_publications: Vec<String>,
    reading: Option<Reading>,
}

/// One stream from a slot.
struct Reading {
    publications: Vec<String>,
    /// False for a SQL function.
    is_stream: bool,
    from: Lsn,
    sent: Lsn,
    /// The consumer must confirm this position before the slot counts as quiet.
    last_commit: Lsn,
    has_caught_up: bool,
    /// The positions that the consumer has written, flushed and applied.
    reported: [Lsn; 3],
    replied_at: Option<Timestamp>,
}

fn time_of(position: Lsn) -> Timestamp {
    Tick::before(position).end()
}

impl Progress {
    pub fn of(slot: &Slot) -> Progress {
        Progress {
            confirmed: Lsn(slot.confirmed),
            quiet_until: Lsn(slot.quiet_until),
            quiet_publications: slot.quiet_publications.clone(),
            reading: None,
        }
    }

    pub fn confirmed(&self) -> Lsn {
        self.confirmed
    }

    fn needed_from(&self) -> Lsn {
        self.confirmed.max(self.quiet_until)
    }

    /// Whether the stream reads history that the slot no longer protects.
    pub fn is_unprotected(&self) -> bool {
        self.reading.as_ref().is_some_and(|reading| reading.sent < self.needed_from())
    }

    /// Returns the position from which to stream.
    pub fn start(&mut self, requested: Lsn, publications: &[String]) -> Lsn {
        let mut publications = publications.to_vec();
        publications.sort();
        publications.dedup();

        let stored =
            if publications == self.quiet_publications { self.needed_from() } else { self.confirmed };
        let from = requested.max(stored);
        self.reading = Some(Reading {
            publications,
            is_stream: true,
            from,
            sent: from,
            // A consumer that skips changes has not confirmed them by that.
            last_commit: if requested > stored { requested } else { Lsn::ZERO },
            has_caught_up: false,
            reported: [Lsn::ZERO; 3],
            replied_at: None,
        });
        from
    }

    /// As `start`, but the slot moves only by `confirm`. A peek at quiet publications must not give up the changes of others.
    pub fn start_in_place(&mut self, publications: &[String]) -> Lsn {
        let from = self.start(Lsn::ZERO, publications);
        if let Some(reading) = &mut self.reading {
            reading.is_stream = false;
        }
        from
    }

    pub fn sent_commit(&mut self, end: Lsn) {
        if let Some(reading) = &mut self.reading {
            reading.last_commit = reading.last_commit.max(end);
        }
        self.sent_through(end);
    }

    pub fn sent_through(&mut self, position: Lsn) {
        let Some(reading) = &mut self.reading else { return };
        reading.sent = reading.sent.max(position);

        if reading.is_stream && reading.last_commit <= self.confirmed && reading.sent > self.quiet_until {
            self.quiet_until = reading.sent;
            self.quiet_publications.clone_from(&reading.publications);
        }
    }

    /// Takes a consumer's written, flushed and applied positions. It cannot confirm more than it was sent, nor the future.
    pub fn feedback(&mut self, positions: [Lsn; 3], now: Timestamp) {
        let Some(reading) = &mut self.reading else { return };
        let limit = reading.sent.min(Tick::of(now).prev().end_lsn());
        for (reported, position) in reading.reported.iter_mut().zip(positions) {
            *reported = position.min(limit).max(*reported);
        }
        reading.replied_at = Some(now);

        let [_, flushed, _] = reading.reported;
        self.confirm(flushed);
    }

    pub fn confirm(&mut self, position: Lsn) {
        self.confirmed = self.confirmed.max(position);
    }

    /// Writes the progress into the slot's row. A lost slot stays as it is, because its history is no longer protected.
    pub fn store(&mut self, slot: &mut Slot, now: Timestamp) {
        if slot.loss(now).is_some() {
            return;
        }
        (slot.confirmed, slot.quiet_until) = (self.confirmed.0, self.quiet_until.0);
        slot.quiet_publications.clone_from(&self.quiet_publications);
        slot.needed_from = time_of(self.needed_from());

        let Some(reading) = &mut self.reading else { return };
        slot.stream = reading.is_stream.then(|| reading.status(self.quiet_until, now));
        // Only a stream that makes progress has valid publications.
        if reading.sent > reading.from {
            slot.publications.retain(|name| !reading.publications.contains(name));
            slot.publications.truncate(EARLIER_PUBLICATIONS_MAX);
            slot.publications = [&reading.publications[..], &slot.publications[..]].concat();
        }
    }
}

impl Reading {
    fn status(&mut self, quiet_until: Lsn, now: Timestamp) -> StreamStatus {
        let age_ns = |position: Lsn| now.wall_ns.saturating_sub(time_of(position).wall_ns);
        self.has_caught_up |= age_ns(self.sent) <= CAUGHT_UP_WITHIN_NS;

        let [written, flushed, applied] = self.reported.map(|position| {
            let complete = if position >= self.last_commit { self.sent } else { position.max(quiet_until) };
            (position > Lsn::ZERO).then(|| Reached { position: position.0, lag_ns: age_ns(complete) })
        });
        let (sent, has_caught_up, replied_at) = (self.sent.0, self.has_caught_up, self.replied_at);
        StreamStatus { sent, has_caught_up, written, flushed, applied, replied_at }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(tick: u64) -> Lsn {
        Tick(tick).end_lsn()
    }

    fn time(tick: u64) -> Timestamp {
        Tick(tick).end()
    }

    /// A slot at tick 10 with a retention of 100 ticks, and a stream of the publication `p` from it.
    fn streaming(requested: Lsn) -> (Slot, Progress) {
        let retention_ns = time(110).wall_ns - time(10).wall_ns;
        let slot = Slot { confirmed: at(10).0, needed_from: time(10), retention_ns, ..Default::default() };
        let mut progress = Progress::of(&slot);
        progress.start(requested, &["p".into()]);
        (slot, progress)
    }

    fn restart(slot: &Slot, publication: &str) -> Lsn {
        Progress::of(slot).start(Lsn::ZERO, &[publication.into()])
    }

    #[test]
    fn a_quiet_slot_moves_without_confirmations_but_only_for_its_publications() {
        let (mut slot, mut progress) = streaming(Lsn::ZERO);
        for tick in (50..=500).step_by(50) {
            progress.sent_through(at(tick));
            progress.store(&mut slot, time(tick));
        }
        assert_eq!((slot.loss(time(500)), Lsn(slot.confirmed)), (None, at(10)));
        assert_eq!((restart(&slot, "p"), restart(&slot, "q")), (at(500), at(10)));
    }

    #[test]
    fn a_peek_neither_moves_the_slot_nor_hides_its_publications() {
        let (mut slot, mut progress) = streaming(Lsn::ZERO);
        slot.publications.push("p".into());
        progress.start_in_place(&["q".into()]);
        progress.sent_through(at(50));
        progress.store(&mut slot, time(50));
        assert_eq!(slot.needed_from, time(10));
        assert_eq!(slot.publications, ["q", "p"]);
    }

    #[test]
    fn an_unconfirmed_transaction_is_sent_again() {
        let (mut slot, mut progress) = streaming(Lsn::ZERO);
        progress.sent_through(at(19));
        progress.sent_commit(at(20));
        progress.feedback([at(20), Lsn(at(20).0 - 1), at(20)], time(30));
        progress.sent_through(at(30));
        progress.store(&mut slot, time(30));
        assert_eq!((Tick::before(restart(&slot, "p")), slot.needed_from), (Tick(19), time(19)));

        progress.feedback([at(20); 3], time(40));
        progress.sent_through(at(40));
        progress.store(&mut slot, time(40));
        assert_eq!(restart(&slot, "p"), at(40));
    }

    #[test]
    fn skipped_changes_stay_available_until_they_are_confirmed() {
        let (mut slot, mut progress) = streaming(at(20));
        progress.sent_through(at(30));
        progress.store(&mut slot, time(30));
        assert_eq!(restart(&slot, "p"), at(10));
    }

    #[test]
    fn feedback_neither_goes_back_nor_beyond_what_was_sent() {
        let (_, mut progress) = streaming(Lsn::ZERO);
        progress.sent_commit(at(20));
        for position in [Lsn::MAX, at(15), Lsn::ZERO] {
            progress.feedback([position; 3], time(30));
            assert_eq!(progress.confirmed(), at(20));
        }
    }

    #[test]
    fn a_consumer_cannot_move_its_slot_into_the_future() {
        let (mut slot, mut progress) = streaming(at(9_000));
        progress.feedback([at(9_000); 3], time(30));
        progress.sent_through(at(30));
        progress.store(&mut slot, time(30));
        assert!(restart(&slot, "p") <= at(30));
    }

    #[test]
    fn a_late_confirmation_does_not_revive_a_lost_slot() {
        let (mut slot, mut progress) = streaming(Lsn::ZERO);
        progress.confirm(at(110));
        progress.store(&mut slot, time(111));
        assert!(slot.loss(time(111)).is_some());
    }
}
