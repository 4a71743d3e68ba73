//! The stream of a leader's appends to one follower: merged, paced, pipelined, and answered in order.
//!
//! ```text
//! openraft's requests --> held (merged into one) --when due--> in flight --> answers
//! ```
//! A follower learns a new commit index once in `pace::LAG`, so it applies in batches and no commit costs a message of its own. A spare
//! follower gets entries as seldom, unless a commit waits for them. The first of each goes at once, unless the cell has several
//! active groups: then it waits for theirs. Among many groups a commit index goes only with entries or with a heartbeat.
//!
//! A follower that is not known to be in step may have no replica yet, or may have the entries from a snapshot. So a large append is
//! *withheld*: an empty one goes in its place, with its last entry as the previous one. A follower accepts that only if it has this entry
//! on disk, and then by log matching all before it, so its success stands for the whole append. After a conflict the entries go,
//! without those that the follower says it has.
//!
//! Source: Ongaro and Ousterhout, In Search of an Understandable Consensus Algorithm (2014), section 5.3.

use super::{
    Appended, LogId, Types,
    codec::{self, entry_bytes},
    pace::{Pace, ROUND_TRIP_MAX, RoundTrip, Urgent},
    unreachable,
};
use crate::transport::TransportError;
use bytes::Bytes;
use futures::{
    FutureExt, Stream, StreamExt,
    future::{BoxFuture, MaybeDone},
    stream::Fuse,
};
use kv::StoreId;
use openraft::{
    error::RPCError,
    raft::{AppendEntriesRequest, AppendError},
};
use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    task::{Context, Poll},
    time::Duration,
};
use tokio::time::{Instant, Sleep};

/// Appends that wait for their answer.
const IN_FLIGHT_MAX: usize = 32;
/// How long an append waits for its answer: longer than a slow sync, shorter than an election.
const ANSWER_WAIT: Duration = Duration::from_millis(2_000);
/// An append with so many entries or bytes is worth a sync of its own.
const HELD_ENTRIES_MAX: usize = 48;
const HELD_BYTES_MAX: usize = 128 << 10;
/// A smaller append is not worth the round trip that withholding it may cost.
const WITHHELD_BYTES_MIN: usize = 16 << 10;
/// For so long a spare follower is served at once after a commit has waited for it.
const STANDS_IN: Duration = Duration::from_millis(100);

type Request = AppendEntriesRequest<Types>;
type Reply = BoxFuture<'static, Result<Bytes, TransportError>>;
pub(super) type Answer = Result<Appended, RPCError<Types>>;

pub(super) fn last_of(request: &Request) -> Option<LogId> {
    request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id)
}

struct Held {
    request: Request,
    bytes: usize,
    /// One of its entries that is not committed, and the time from which that commit is late.
    awaited: Option<(LogId, Instant)>,
}

impl Held {
    fn is_full(&self) -> bool {
        self.request.entries.len() >= HELD_ENTRIES_MAX || self.bytes >= HELD_BYTES_MAX
    }

    /// Watches the newest entry once the one before is committed.
    fn watch(&mut self, late: Instant) {
        let is_open = |(entry, _): &(LogId, Instant)| Some(*entry) > self.request.leader_commit;
        let newest = self.request.entries.last().map(|entry| (entry.log_id, late));
        self.awaited = self.awaited.filter(is_open).or(newest.filter(is_open));
    }

    /// Whether the other replicas have had time to commit one of its entries, and have not.
    fn delays_commit(&self, now: Instant) -> bool {
        self.awaited.is_some_and(|(_, late)| now >= late)
    }
}

struct InFlight {
    reply: MaybeDone<Reply>,
    prev: Option<LogId>,
    last: Option<LogId>,
    sent: Instant,
    /// The request, if only an empty append at `last` has gone.
    withheld: Option<Request>,
    /// It has gone without its first entries, so with a later previous entry than `prev`.
    is_shortened: bool,
    /// A follower that accepts it has all that was committed.
    reaches_commit: bool,
}

pub(super) struct Appends<S, F> {
    requests: Fuse<S>,
    /// Queues a message.
    call: F,
    to: StoreId,
    pace: Arc<Pace>,
    round_trip: Arc<Mutex<RoundTrip>>,
    /// The follower has reached the commit index or lacks what comes next, and nothing has failed since. It outlasts the stream.
    is_in_step: Arc<AtomicBool>,
    held: Option<Held>,
    in_flight: VecDeque<InFlight>,
    /// The last entry that the follower has accepted on this stream.
    accepted: Option<LogId>,
    /// The commit index of the last message.
    told_commit: Option<LogId>,
    /// When the next new commit index, and the next batch of entries, may go.
    commit_due: Instant,
    entries_due: Instant,
    stands_in_until: Instant,
    /// Rings no later than anything is due. It is not moved for each message.
    timer: Pin<Box<Sleep>>,
}

impl<S: Stream<Item = Request> + Unpin, F: FnMut(&Request) -> Reply> Appends<S, F> {
    pub(super) fn new(
        requests: S,
        to: StoreId,
        pace: Arc<Pace>,
        is_in_step: Arc<AtomicBool>,
        call: F,
    ) -> Self {
        let now = Instant::now();
        Appends {
            requests: requests.fuse(),
            call,
            to,
            round_trip: pace.round_trip(to),
            pace,
            is_in_step,
            held: None,
            in_flight: VecDeque::new(),
            accepted: None,
            told_commit: None,
            commit_due: now,
            entries_due: now,
            stands_in_until: now,
            timer: Box::pin(tokio::time::sleep_until(now + ANSWER_WAIT)),
        }
    }

    fn hold(&mut self, mut request: Request, now: Instant) {
        let bytes = request.entries.iter().map(entry_bytes).sum();
        let late = now + 2 * self.pace.round_time();
        let Some(held) = self.held.as_mut().filter(|held| !held.request.entries.is_empty()) else {
            return self.held.insert(Held { request, bytes, awaited: None }).watch(late);
        };

        assert_eq!(
            (held.request.vote, last_of(&held.request)),
            (request.vote, request.prev_log_id),
            "the appends of one stream follow each other"
        );
        held.request.entries.append(&mut request.entries);
        held.request.leader_commit = request.leader_commit;
        held.bytes += bytes;
        held.watch(late);
    }

    /// Sends what is due, and says when the rest is.
    fn send_due(&mut self, cx: &mut Context<'_>, now: Instant) -> Option<Instant> {
        if self.in_flight.len() >= IN_FLIGHT_MAX {
            return None;
        }
        let was_idle = self.held.is_none();
        while !self.held.as_ref().is_some_and(Held::is_full)
            && let Poll::Ready(Some(request)) = self.requests.poll_next_unpin(cx)
        {
            self.hold(request, now);
        }

        let held = self.held.take()?;
        if was_idle {
            self.join_shared_lag(now);
        }

        let urgent = self.pace.urgent_for(self.to, now);
        if urgent == Urgent::EntriesAndCommits || self.requests.is_done() {
            (self.commit_due, self.entries_due) = (now, now);
        }
        if held.is_full() {
            // More may be ready. The group's other tasks run first, because a follower that catches up reads the disk.
            cx.waker().wake_by_ref();
        }

        let lone_commit_wait = self.lone_commit_wait(urgent);
        let due = if held.request.entries.is_empty() {
            self.commit_due + lone_commit_wait
        } else if urgent == Urgent::Nothing && now >= self.stands_in_until && !held.is_full() {
            held.awaited
                .map_or(self.entries_due, |(_, late)| self.pace.end_of_slot(late).min(self.entries_due))
        } else {
            now
        };
        if now < due {
            self.held = Some(held);
            return Some(due);
        }

        if held.delays_commit(now) {
            self.stands_in_until = now + STANDS_IN;
        }
        self.send(held, now);
        self.held.as_ref().map(|_| self.commit_due + lone_commit_wait)
    }

    /// A heartbeat is a new stream that ends at once, so it never waits. A spare follower gets the index with its batches.
    fn lone_commit_wait(&self, urgent: Urgent) -> Duration {
        if urgent != Urgent::Entries || self.accepted.is_none() || self.requests.is_done() {
            return Duration::ZERO;
        }
        self.pace.lone_commit_wait(self.to)
    }

    /// A new stream does not wait: its first appends only look for the end of the follower's log.
    fn join_shared_lag(&mut self, now: Instant) {
        let Some(end) = self.accepted.and_then(|_| self.pace.end_of_shared_lag(self.to, now)) else { return };
        for due in [&mut self.commit_due, &mut self.entries_due] {
            if *due <= now {
                *due = end;
            }
        }
    }

    fn send(&mut self, held: Held, now: Instant) {
        let (is_withheld, mut request) = (self.withholds(&held), held.request);
        let (prev, last) = (request.prev_log_id, last_of(&request));
        let reaches_commit = last >= request.leader_commit;
        if prev != last && now >= self.entries_due {
            self.entries_due = self.pace.end_of_lag(self.to, now);
        }

        if request.leader_commit > self.told_commit {
            if now >= self.commit_due {
                (self.told_commit, self.commit_due) =
                    (request.leader_commit, self.pace.end_of_lag(self.to, now));
            } else {
                // openraft takes this index for delivered, so it is kept for a later message.
                let leader_commit = std::mem::replace(&mut request.leader_commit, self.told_commit);
                let vote = request.vote;
                self.hold(Request { vote, prev_log_id: last, entries: Vec::new(), leader_commit }, now);
            }
        }

        let reply = MaybeDone::Future(if is_withheld {
            let (vote, leader_commit) = (request.vote, request.leader_commit);
            (self.call)(&Request { vote, prev_log_id: last, entries: Vec::new(), leader_commit })
        } else {
            (self.call)(&request)
        });
        let withheld = is_withheld.then_some(request);
        self.in_flight.push_back(InFlight {
            reply,
            prev,
            last,
            sent: now,
            withheld,
            is_shortened: false,
            reaches_commit,
        });
    }

    /// What follows a withheld append is withheld too, or it would arrive before the entries that it builds on.
    fn withholds(&self, held: &Held) -> bool {
        let is_in_doubt = held.bytes >= WITHHELD_BYTES_MIN && !self.is_in_step.load(Relaxed);
        let follows_withheld = self.in_flight.back().is_some_and(|newest| newest.withheld.is_some());

        // A deposed leader can read its successor's entries. The follower must see these in order to refuse them.
        let sender = &held.request.vote.leader_id;
        (is_in_doubt || follows_withheld)
            && last_of(&held.request).is_none_or(|last| last.committed_leader_id() <= sender)
    }

    /// Sends the withheld appends in their order, without the entries up to `tail`, at which the follower's log ends. The answers to the
    /// empty ones are dropped.
    fn send_withheld(&mut self, tail: Option<LogId>, now: Instant) {
        self.is_in_step.store(true, Relaxed);
        for append in &mut self.in_flight {
            let Some(mut request) = append.withheld.take() else { continue };
            if let Some(at) = request.entries.iter().position(|entry| Some(entry.log_id) == tail) {
                request.entries.drain(..=at);
                (request.prev_log_id, append.is_shortened) = (tail, true);
            }
            (append.reply, append.sent) = (MaybeDone::Future((self.call)(&request)), now);
        }
    }

    /// The answer to the oldest append, if it has come or is overdue.
    fn take_answer(&mut self, cx: &mut Context<'_>, now: Instant) -> Option<Answer> {
        // A transport may carry a message only while its reply is polled.
        for append in &mut self.in_flight {
            let _ = append.reply.poll_unpin(cx);
        }

        let oldest = self.in_flight.front_mut()?;
        let reply = match Pin::new(&mut oldest.reply).take_output() {
            Some(reply) => reply.map_err(unreachable),
            None if now < oldest.sent + ANSWER_WAIT => return None,
            None => Err(unreachable(format_args!("no answer within {} ms", ANSWER_WAIT.as_millis()))),
        };
        let InFlight { last, sent, is_shortened, reaches_commit, .. } = *oldest;
        let is_withheld = oldest.withheld.is_some();
        let prev = if is_withheld { last } else { oldest.prev };
        if prev != last {
            self.round_trip.lock().note(if reply.is_ok() { now - sent } else { ROUND_TRIP_MAX });
        }

        let mut answer =
            reply.and_then(|reply| codec::decode_append_reply(reply, prev, last).map_err(unreachable));

        // openraft must not hear of a conflict at an entry that it has not asked about.
        if let Ok(Err(AppendError::Conflict { hint, .. })) = &answer {
            if is_withheld {
                self.send_withheld(hint.as_ref().and_then(|hint| hint.log_ids.last().copied()), now);
                return self.take_answer(cx, now);
            }
            if is_shortened {
                answer = Err(unreachable("the follower's log no longer ends where it has said"));
            }
        }

        self.in_flight.pop_front();
        let is_accepted = matches!(answer, Ok(Ok(_)));
        if reaches_commit || !is_accepted {
            self.is_in_step.store(is_accepted, Relaxed);
        }
        Some(answer.and_then(|answer| self.check_order(answer)))
    }

    /// An append that waits for its follower's group to start can be overtaken by the next one, which then conflicts with an entry
    /// that is accepted a moment later. openraft would take that for a follower that has lost its log, so the stream begins anew.
    fn check_order(&mut self, answer: Appended) -> Answer {
        match &answer {
            Ok(accepted) => self.accepted = *accepted,
            Err(AppendError::Conflict { log_id, .. }) if Some(*log_id) <= self.accepted => {
                return Err(unreachable("an append has overtaken the one before it"));
            }
            Err(_) => {}
        }
        Ok(answer)
    }

    fn wake_at(&mut self, cx: &mut Context<'_>, due: Instant, now: Instant) {
        if !(now..=due).contains(&self.timer.deadline()) || self.timer.is_elapsed() {
            self.timer.as_mut().reset(due);
        }
        if self.timer.poll_unpin(cx).is_ready() {
            cx.waker().wake_by_ref();
        }
    }
}

impl<S: Stream<Item = Request> + Unpin, F: FnMut(&Request) -> Reply + Unpin> Stream for Appends<S, F> {
    type Item = Answer;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Answer>> {
        let now = Instant::now();
        let send_at = self.send_due(cx, now);
        if let Some(answer) = self.take_answer(cx, now) {
            return Poll::Ready(Some(answer));
        }

        let give_up_at = self.in_flight.front().map(|oldest| oldest.sent + ANSWER_WAIT);
        match send_at.into_iter().chain(give_up_at).min() {
            Some(due) => self.wake_at(cx, due, now),
            None if self.requests.is_done() => return Poll::Ready(None),
            None => {}
        }
        Poll::Pending
    }
}

#[cfg(test)]
mod tests;
