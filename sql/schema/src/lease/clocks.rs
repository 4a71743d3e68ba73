//! Asks the routers what their clocks read at an earlier moment. A router acknowledges a commit only once its clock has reached it.
//!
//! Only a clock that was provably ahead counts. Otherwise the delay of a message alone would make a snapshot see later commits. A lead
//! below that delay goes unnoticed, but so does the commit: a client would have to carry the news of it faster than the routers do.

use super::ask;
use super::holder::Lease;
use super::message::Question;
use super::roster::{self, Member};
use futures::future::{BoxFuture, join_all};
use kv::Timestamp;
use tokio::time::{Duration, Instant, timeout};
use txn::{ClockBounds, RouterClocks};

impl RouterClocks for Lease {
    fn bounds_at(&self, moment: Instant) -> BoxFuture<'_, ClockBounds> {
        Box::pin(async move {
            let patience = Duration::from_nanos(self.db.clock().max_offset_ns());
            let mut members = match timeout(patience, roster::read(&self.db)).await {
                Ok(Ok(members)) => members,
                _ => self.state.lock().members.clone(),
            };
            members.retain(|member| ![roster::PREPARED, self.me].contains(member));
            members.push(self.me);

            let asked = members.into_iter().map(|member| timeout(patience, bounds_of(self, member, moment)));
            let mut fastest = ClockBounds::default();
            for bounds in join_all(asked.collect::<Vec<_>>()).await.into_iter().flatten().flatten() {
                fastest.lower.forward(bounds.lower);
                fastest.upper.forward(bounds.upper);
            }
            fastest
        })
    }
}

/// The router answers for a moment that is later by the time which the question has travelled. `None`: it does not answer, or the
/// answer does not prove that its clock was ahead of this router's wall clock.
async fn bounds_of(lease: &Lease, member: Member, moment: Instant) -> Option<ClockBounds> {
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
    (lowest > own).then_some(ClockBounds { lower: lowest.min(upper), upper })
}
