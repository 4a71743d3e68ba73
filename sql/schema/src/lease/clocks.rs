//! Asks the routers what their clocks read at an earlier moment. A router acknowledges a commit only once its clock has reached it.
//!
//! Only a clock that was provably ahead counts. Otherwise the delay of a message alone would make a snapshot see later commits. A lead
//! below that delay goes unnoticed, but so does the commit: a client would have to carry the news of it faster than the routers do.
//! A router that has its lease and does not answer may have been ahead by the whole maximum offset.

use super::ask;
use super::holder::Lease;
use super::message::Question;
use super::roster::{self, Member};
use futures::future::{BoxFuture, join_all};
use kv::Timestamp;
use tokio::time::{Duration, Instant, timeout};
use txn::{ClockBounds, RouterClocks};

/// A router counts as silent after this time. It exceeds any round trip, because silence can fail a statement.
const PATIENCE: Duration = Duration::from_secs(1);

const UNKNOWN: ClockBounds = ClockBounds { lower: Timestamp::MAX, upper: Timestamp::MAX };

impl RouterClocks for Lease {
    fn bounds_at(&self, moment: Instant) -> BoxFuture<'_, ClockBounds> {
        Box::pin(async move {
            let offset = Duration::from_nanos(self.db.clock().max_offset_ns());
            let mut members = match timeout(offset, roster::read(&self.db)).await {
                Ok(Ok(members)) => members,
                _ => self.state.lock().members.clone(),
            };
            members.retain(|member| ![roster::PREPARED, self.me].contains(member));
            members.push(self.me);

            let asked = members.into_iter().map(|member| bounds_of(self, member, moment));
            let mut fastest = ClockBounds::default();
            for bounds in join_all(asked.collect::<Vec<_>>()).await {
                fastest.lower.forward(bounds.lower);
                fastest.upper.forward(bounds.upper);
            }
            fastest
        })
    }
}

async fn bounds_of(lease: &Lease, member: Member, moment: Instant) -> ClockBounds {
    if let Ok(Some(bounds)) = timeout(PATIENCE, answered_bounds(lease, member, moment)).await {
        return bounds;
    }

    // A router commits nothing after the end of its lease.
    let is_gone = timeout(PATIENCE, Box::pin(roster::remove_if_lapsed(&lease.db, member))).await;
    if matches!(is_gone, Ok(Ok(true))) { ClockBounds::default() } else { UNKNOWN }
}

/// The router answers for a moment that is later by the time which the question has travelled. The bounds are zero unless the answer
/// proves that its clock was ahead of this router's wall clock. `None`: it does not answer.
async fn answered_bounds(lease: &Lease, member: Member, moment: Instant) -> Option<ClockBounds> {
    let sent = Instant::now();
    let age_ns = (sent - moment).as_nanos() as u64;
    let own = Timestamp::new(lease.db.clock().report().wall_ns.saturating_sub(age_ns), 0);

    let question = Question { clock_age_ns: Some(age_ns), ..Default::default() };
    let answer = if member == lease.me {
        lease.answer(&question, 0).await
    } else {
        ask::relayed(lease, member, &question).await?
    };
    let highest = answer.earlier_clock?;
    let lowest = highest.saturating_sub_ns(sent.elapsed().as_nanos() as u64 + 1);

    // The clock of a router that has acknowledged nothing lately does not matter.
    let upper = highest.min(Timestamp::new(answer.acknowledged_ns, 0));
    Some(if lowest > own { ClockBounds { lower: lowest.min(upper), upper } } else { ClockBounds::default() })
}
