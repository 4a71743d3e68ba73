//! Draws values from the counters of sequences (`kv::draw`), without a transaction.

use crate::{Db, Transaction, TxnError, db::wrong_reply};
use futures::future::BoxFuture;
use kv::{
    Bytes, Key, Reply, Request,
    draw::{Draw, DrawKind, Drawn, Series},
};
use std::sync::atomic::Ordering;

/// A counter, and how to draw from it.
#[derive(Clone, Debug)]
pub struct Counter {
    pub key: Key,
    pub series: Series,
    /// How many values the leaseholder may store ahead. They are skipped if it loses them.
    pub ahead_max: u32,
}

/// The values of one draw.
#[derive(Clone, Debug)]
pub struct Taken {
    pub values: Drawn,
    request: Draw,
}

impl Transaction {
    /// For requests that no rollback takes back.
    pub fn db(&self) -> Db {
        Db { services: self.inner.services.clone() }
    }
}

impl Db {
    /// Says that every cell of the cluster understands `Request::Draw`. There is no way back.
    pub fn allow_draws(&self) {
        self.services.draws.store(true, Ordering::Relaxed);
    }

    /// Whether `allow_draws` has been called.
    pub fn allows_draws(&self) -> bool {
        self.services.draws.load(Ordering::Relaxed)
    }

    /// Takes up to `count` values, which come after all that were taken before the call. Only if `allows_draws`.
    pub fn draw(&self, counter: Counter, count: u32) -> BoxFuture<'_, Result<Taken, TxnError>> {
        Box::pin(async move {
            let Counter { key, series, ahead_max } = counter;
            let (kind, id) = (DrawKind::Take as i32, self.entropy().below(u64::MAX));
            let request = Draw { key, kind, id, count, series, ahead_max, last: 0 };

            match self.single(Request::Draw(request.clone())).await? {
                Reply::Drawn(values) => Ok(Taken { values, request }),
                _ => Err(wrong_reply()),
            }
        })
    }

    /// Lets the last `unused` values of a draw come again, unless the counter has moved since.
    pub fn give_back(&self, taken: Taken, unused: u32) -> BoxFuture<'_, Result<(), TxnError>> {
        Box::pin(async move {
            let Taken { values, request } = taken;
            let last = request.series.advance(values.first, values.count.saturating_sub(1));
            let (kind, count) = (DrawKind::GiveBack as i32, unused.min(values.count));
            self.single(Request::Draw(Draw { kind, count, last, ..request })).await.map(drop)
        })
    }

    /// The value of a counter, without what is stored ahead.
    pub fn counter(&self, key: Key) -> BoxFuture<'_, Result<Option<Bytes>, TxnError>> {
        Box::pin(self.read_counter(key, DrawKind::Look))
    }

    /// As `counter`, and makes that the stored value. Any later draw then changes it.
    pub fn settle_counter(&self, key: Key) -> BoxFuture<'_, Result<Option<Bytes>, TxnError>> {
        Box::pin(self.read_counter(key, DrawKind::Settle))
    }

    async fn read_counter(&self, key: Key, kind: DrawKind) -> Result<Option<Bytes>, TxnError> {
        if !self.allows_draws() {
            return self.get(key).await;
        }
        match self.single(Request::Draw(Draw { key, kind: kind as i32, ..Default::default() })).await? {
            Reply::Get(found) => Ok(found.value),
            _ => Err(wrong_reply()),
        }
    }
}
