//! Asks the routers what their clocks read at an earlier moment. A router acknowledges a commit only once its clock has reached it.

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
            // Waiting out the uncertainty takes no longer than this.
            let patience = Duration::from_nanos(self.db.clock().max_offset_ns());
            let Ok(Ok(mut members)) = timeout(patience, roster::read(&self.db)).await else {
                return ClockBounds::UNKNOWN;
            };
            members.retain(|member| ![roster::PREPARED, self.me].contains(member));
            members.push(self.me);

            let asked = members.into_iter().map(|member| timeout(patience, bounds_of(self, member, moment)));
            let mut fastest = ClockBounds { lower: Timestamp::ZERO, upper: Timestamp::ZERO };
            for answer in join_all(asked.collect::<Vec<_>>()).await {
                let bounds = answer.ok().flatten().unwrap_or(ClockBounds::UNKNOWN);
                fastest.lower.forward(bounds.lower);
                fastest.upper.forward(bounds.upper);
            }
            fastest
        })
    }
}

/// The router answers for a moment that is later by the time which the question has travelled. `None`: it does not tell.
async fn bounds_of(lease: &Lease, member: Member, moment: Instant) -> Option<ClockBounds> {
    let sent = Instant::now();
    let question = Question { clock_age_ns: Some((sent - moment).as_nanos() as u64), ..Default::default() };
    let answer = if member == lease.me {
        lease.answer(&question, 0).await
    } else {
        ask::relayed(lease, member, &question).await?
    };

    // The clock of a router that has acknowledged nothing lately does not matter.
    let clock = answer.earlier_clock?;
    let upper = clock.min(Timestamp::new(answer.acknowledged_ns, 0));
    let lower = clock.saturating_sub_ns(sent.elapsed().as_nanos() as u64 + 1).min(upper);
    Some(ClockBounds { lower, upper })
}
