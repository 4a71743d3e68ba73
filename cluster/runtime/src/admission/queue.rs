//! The order in which waiters start, and who is refused. Pure.
//!
//! ```text
//! lanes, in this order:  Awaited | Short batches, whose statements have begun | Short statements | Long
//! within a lane:         a line for each tenant; the lines take turns
//! ```
//! One start in [`OLDEST_EVERY`] goes to the lane whose next waiter is the oldest, so no lane starves.

use super::class::{Class, Tenant};
use kv::{KvError, StoreId, TxnId, error::Message};
use std::collections::{BTreeMap, VecDeque};
use tokio::time::{Duration, Instant};

/// Of one tenant in one lane.
pub const WAITERS_MAX: usize = 1_024;
const OLDEST_EVERY: u32 = 16;
/// The speed of a line is known when so many have left it.
const LEFT_MIN: u32 = 16;
/// Older starts count half for that speed.
const SPEED_HALF_LIFE: Duration = Duration::from_secs(1);
/// Once it has started, a short write passes the queue of a runtime about so often. The wait must leave it the time for that.
const PASSES: u32 = 6;
/// Marks a cell's refusal. It travels as an error that all releases know.
const TOO_BUSY: &str = "is too busy for the request";

/// What asks to start.
#[derive(Clone, Copy, Debug)]
pub struct Ticket {
    pub class: Class,
    pub tenant: Tenant,
    /// When its caller gives up.
    pub deadline: Option<Instant>,
    /// Of a batch. The wait is shown at the session that runs it.
    pub txn: Option<TxnId>,
}

/// Why work was not queued. None of it has been done.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error(
        "it would wait about {wait_ms} ms for its turn, and then lack the time to run: it has {left_ms} ms left"
    )]
    Late { wait_ms: u128, left_ms: u128 },
    #[error("{waiting} others of its class and database wait already, which is the limit")]
    Full { waiting: usize },
}

impl Refusal {
    /// As the sender of a batch hears it: `DeadlineExceeded`, or `Overloaded`, after which it tries again.
    pub fn by_cell(self, store: StoreId) -> KvError {
        let text = Message::new(format!("{store} {TOO_BUSY}: {self}"));
        match self {
            Refusal::Late { .. } => KvError::DeadlineExceeded(text),
            Refusal::Full { .. } => KvError::Overloaded(text),
        }
    }

    /// The words of a timeout that a cell's refusal has caused.
    pub fn told_by(error: &KvError) -> Option<&str> {
        match error {
            KvError::DeadlineExceeded(message) if message.text.contains(TOO_BUSY) => Some(&message.text),
            _ => None,
        }
    }
}

struct Line<T> {
    waiters: VecDeque<(Instant, T)>,
    /// So many have left it since that time.
    left: u32,
    since: Instant,
}

impl<T> Line<T> {
    fn check_room(&self, ticket: &Ticket, now: Instant, lateness: Duration) -> Result<(), Refusal> {
        let waiting = self.waiters.len();
        if waiting >= WAITERS_MAX {
            return Err(Refusal::Full { waiting });
        }

        // Those who wait for it gain nothing if it gives up.
        let may_give_up = ticket.class != Class::Awaited && self.left >= LEFT_MIN;
        let Some(deadline) = ticket.deadline.filter(|_| may_give_up) else { return Ok(()) };
        let (wait, left) = ((now - self.since) * waiting as u32 / self.left, deadline - now);
        if wait > left.saturating_sub(lateness * PASSES).clamp(left / 4, left / 4 * 3) {
            return Err(Refusal::Late { wait_ms: wait.as_millis(), left_ms: left.as_millis() });
        }
        Ok(())
    }

    fn pop(&mut self, now: Instant) -> Option<T> {
        self.left += 1;
        let age = now - self.since;
        if age > 2 * SPEED_HALF_LIFE && self.left >= 2 * LEFT_MIN {
            (self.left, self.since) = (self.left / 2, self.since + age / 2);
        }
        self.waiters.pop_front().map(|(_, waiter)| waiter)
    }
}

/// No line is empty, and each is named once in `turns`.
struct Lane<T> {
    lines: BTreeMap<Tenant, Line<T>>,
    turns: VecDeque<Tenant>,
}

impl<T> Lane<T> {
    /// When its next waiter came.
    fn next_came(&self) -> Option<Instant> {
        self.lines.get(self.turns.front()?)?.waiters.front().map(|(came, _)| *came)
    }

    fn pop(&mut self, now: Instant) -> Option<T> {
        let tenant = self.turns.pop_front()?;
        let line = self.lines.get_mut(&tenant)?;
        let waiter = line.pop(now);
        if line.waiters.is_empty() {
            self.lines.remove(&tenant);
        } else {
            self.turns.push_back(tenant);
        }
        waiter
    }
}

pub(super) struct Queue<T> {
    lanes: [Lane<T>; 4],
    starts: u32,
    /// How long after their time tasks have run lately.
    pub lateness: Duration,
}

impl<T> Queue<T> {
    pub fn new() -> Queue<T> {
        Queue {
            lanes: std::array::from_fn(|_| Lane { lines: BTreeMap::new(), turns: VecDeque::new() }),
            starts: 0,
            lateness: Duration::ZERO,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.lanes.iter().all(|lane| lane.turns.is_empty())
    }

    pub fn waiters(&self) -> impl Iterator<Item = &T> {
        let lines = self.lanes.iter().flat_map(|lane| lane.lines.values());
        lines.flat_map(|line| &line.waiters).map(|(_, waiter)| waiter)
    }

    pub fn push(&mut self, ticket: &Ticket, now: Instant, waiter: T) -> Result<(), Refusal> {
        let place = match (ticket.class, ticket.tenant) {
            (Class::Liveness | Class::Awaited, _) => 0,
            (Class::Short, Tenant::Domicile(_)) => 1,
            (Class::Short, Tenant::Database(_)) => 2,
            (Class::Long | Class::Background, _) => 3,
        };
        let Lane { lines, turns } = &mut self.lanes[place];
        let line = lines.entry(ticket.tenant).or_insert_with(|| {
            turns.push_back(ticket.tenant);
            Line { waiters: VecDeque::new(), left: 0, since: now }
        });

        // A new line refuses nobody, and so does not stay empty.
        line.check_room(ticket, now, self.lateness)?;
        line.waiters.push_back((now, waiter));
        Ok(())
    }

    pub fn pop(&mut self, now: Instant) -> Option<T> {
        let starts = self.starts.wrapping_add(1);
        let mut waiting = self.lanes.iter_mut().filter(|lane| !lane.turns.is_empty());
        let lane = match starts.is_multiple_of(OLDEST_EVERY) {
            true => waiting.min_by_key(|lane| lane.next_came()),
            false => waiting.next(),
        };

        let waiter = lane?.pop(now);
        self.starts = starts;
        waiter
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kv::DomicileId;

    const MS: Duration = Duration::from_millis(1);

    fn ticket(class: Class, database: u32) -> Ticket {
        Ticket { class, tenant: Tenant::Database(database), deadline: None, txn: None }
    }

    fn order(waiters: &[(Ticket, char)]) -> String {
        let (mut queue, now) = (Queue::new(), Instant::now());
        for (at, (ticket, name)) in (0u32..).zip(waiters) {
            queue.push(ticket, now + MS * at, *name).unwrap();
        }
        let order = std::iter::from_fn(|| queue.pop(now + MS * 100)).collect();
        assert!(queue.is_empty());
        order
    }

    #[test]
    fn classes_start_in_their_order_and_begun_statements_before_new_ones() {
        let batch = Ticket { tenant: Tenant::Domicile(DomicileId(16)), ..ticket(Class::Short, 1) };
        let [long, short, awaited] =
            [Class::Long, Class::Short, Class::Awaited].map(|class| ticket(class, 1));
        assert_eq!(order(&[(long, 'l'), (short, 's'), (batch, 'b'), (awaited, 'a')]), "absl");
    }

    #[test]
    fn databases_take_turns_however_many_wait_of_each() {
        let [a, b, c] = [(1, 'a'), (2, 'b'), (3, 'c')].map(|(id, name)| (ticket(Class::Short, id), name));
        assert_eq!(order(&[a, a, a, a, b, b, c]), "abcabaa");
    }

    #[test]
    fn the_refusal_of_a_cell_is_told_from_other_timeouts() {
        let refused = Refusal::Late { wait_ms: 90, left_ms: 100 }.by_cell(StoreId(2));
        assert!(Refusal::told_by(&refused).is_some_and(|text| text.ends_with("has 100 ms left")));
        assert_eq!(Refusal::told_by(&KvError::DeadlineExceeded(Message::new("a lock"))), None);
    }

    #[test]
    fn no_class_starves() {
        let mut waiters = vec![(ticket(Class::Long, 1), 'l')];
        waiters.extend([(ticket(Class::Awaited, 1), 'a'); 50]);
        assert_eq!(order(&waiters).find('l'), Some(OLDEST_EVERY as usize - 1));
    }

    #[test]
    fn a_full_line_refuses_only_its_own_database() {
        let (mut queue, now) = (Queue::new(), Instant::now());
        (0..WAITERS_MAX).for_each(|_| queue.push(&ticket(Class::Short, 1), now, ()).unwrap());

        assert_eq!(
            queue.push(&ticket(Class::Short, 1), now, ()),
            Err(Refusal::Full { waiting: WAITERS_MAX })
        );
        assert_eq!(queue.push(&ticket(Class::Short, 2), now, ()), Ok(()));
    }

    #[test]
    fn who_would_wait_for_most_of_its_time_is_refused_at_once_unless_it_is_awaited() {
        let answer = |class, left_ms: u32, lateness_ms: u32| {
            // One has started in each of 20 ms, and 100 are left.
            let (mut queue, began) = (Queue::new(), Instant::now());
            (0..120).for_each(|_| queue.push(&ticket(class, 1), began, ()).unwrap());
            (1..=20u32).for_each(|ms| queue.pop(began + MS * ms).unwrap());

            let now = began + MS * 20;
            queue.lateness = MS * lateness_ms;
            queue.push(&Ticket { deadline: Some(now + MS * left_ms), ..ticket(class, 1) }, now, ())
        };
        assert_eq!(answer(Class::Short, 120, 0), Err(Refusal::Late { wait_ms: 100, left_ms: 120 }));
        assert_eq!([answer(Class::Short, 140, 0), answer(Class::Awaited, 1, 0)], [Ok(()); 2]);

        // Late tasks make the work itself slow, but a quarter of the time is always there for the wait.
        let fits =
            [(200, 10), (200, 20), (400, 1_000)].map(|(left, late)| answer(Class::Short, left, late).is_ok());
        assert_eq!(fits, [true, false, true]);
    }
}
