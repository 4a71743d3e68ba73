//! Stores the exact positions of a range's sequences before another replica may serve them.
//!
//! Only the leaseholder knows which of the values that it has stored ahead are unused (`concurrency::reserves`). It settles them
//! before a lease transfer, a merge, sleep and shutdown. A failure leaves a gap, so it never prevents any of these.

use super::Replica;
use crate::concurrency::reserves::Settling;
use futures::StreamExt;
use kv::{
    Request,
    draw::{Draw, DrawKind},
};
use std::time::Duration;

const SETTLE_WAIT_MAX: Duration = Duration::from_secs(1);
const SETTLED_AT_ONCE_MAX: usize = 512;

impl Replica {
    /// Settles all counters, and keeps them exact until the result is dropped. It may renew the lease, so the caller must not hold
    /// `acquiring`.
    pub(crate) async fn settle_sequences(&self) -> Settling<'_> {
        let (settling, keys) = self.concurrency.reserves().begin_settling();
        let Some(host) = self.shared.host().filter(|_| !keys.is_empty() && self.keeps_lease()) else {
            return settling;
        };

        let all = futures::stream::iter(keys).for_each_concurrent(SETTLED_AT_ONCE_MAX, |key| {
            let settle = Draw { key, kind: DrawKind::Settle as i32, ..Default::default() };
            host.evaluate_own(self.range_id, Request::Draw(settle))
        });
        if tokio::time::timeout(SETTLE_WAIT_MAX, all).await.is_err() {
            tracing::info!(range = %self.range_id, "sequences were not settled in time, and may skip values");
        }
        settling
    }

    /// Makes one attempt to settle the counters of an idle range.
    pub(super) async fn settle_sequences_for_sleep(&self) {
        let reserves = self.concurrency.reserves();
        if !reserves.is_settling() {
            let _settling = self.settle_sequences().await;
            reserves.forget_unused_values();
        }
    }
}
