//! Claims: a row names the router that works on it, and until when. Jobs, errands, the eraser and replication slots all use them.
//!
//! The time only decides when another router may take over. Safety does not rest on it: every write of a holder is conditional on the
//! row still naming its router, and a router never holds two claims on one row.

use super::failure;
use catalog::job::{Errand, Job};
use catalog::slot::Slot;
use kv::{Bytes, Key, Timestamp};
use parking_lot::Mutex;
use prost::Message;
use runtime::beat;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlError, SqlResult};
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use txn::{Db, TxnError};

/// How long a claim holds without renewal.
pub const CLAIM_NS: u64 = 10_000_000_000;
const RENEW_EVERY: Duration = Duration::from_secs(1);
/// Conditional writes of one change that may lose against others.
const WRITES_MAX: usize = 100;

/// A row that can be claimed.
pub trait Claimable: Message + Default + Clone + PartialEq {
    /// The router, or 0, and the end of its claim.
    fn holder(&self) -> (u64, Timestamp);

    fn set_holder(&mut self, router_id: u64, expiration: Timestamp);

    fn is_free(&self, now: Timestamp) -> bool {
        let (router_id, expiration) = self.holder();
        router_id == 0 || now > expiration
    }
}

impl Claimable for Job {
    fn holder(&self) -> (u64, Timestamp) {
        (self.claimed_by, self.claim_expiration)
    }

    fn set_holder(&mut self, router_id: u64, expiration: Timestamp) {
        (self.claimed_by, self.claim_expiration) = (router_id, expiration);
    }
}

impl Claimable for Errand {
    fn holder(&self) -> (u64, Timestamp) {
        (self.claimed_by, self.claim_expiration)
    }

    fn set_holder(&mut self, router_id: u64, expiration: Timestamp) {
        (self.claimed_by, self.claim_expiration) = (router_id, expiration);
    }
}

impl Claimable for Slot {
    fn holder(&self) -> (u64, Timestamp) {
        (self.claimed_by, self.claim_expiration)
    }

    fn set_holder(&mut self, router_id: u64, expiration: Timestamp) {
        (self.claimed_by, self.claim_expiration) = (router_id, expiration);
    }
}

pub fn decode<R: Message + Default>(bytes: &[u8]) -> SqlResult<R> {
    R::decode(bytes).map_err(|e| SqlError::internal(format!("a row of the system's jobs is malformed: {e}")))
}

pub async fn read_row<R: Message + Default>(db: &Db, key: Key) -> SqlResult<Option<R>> {
    db.get(key).await?.map(|bytes| decode(&bytes)).transpose()
}

/// Changes a row and returns it, if it exists. `change` may be called again. A row that is still as it was `seen` costs no read.
///
/// It uses no transaction, because the frequent readers of these rows would keep pushing one from a distant region.
pub async fn change_row<R: Claimable>(
    db: &Db,
    key: &Key,
    mut seen: Option<R>,
    change: impl Fn(&mut R),
) -> SqlResult<Option<R>> {
    for _ in 0..WRITES_MAX {
        let is_guess = seen.is_some();
        let stored = match seen.take() {
            Some(row) => Some(Bytes::from(row.encode_to_vec())),
            None => db.get(key.clone()).await?,
        };
        let Some(stored) = stored else { return Ok(None) };

        let old: R = decode(&stored)?;
        let mut row = old.clone();
        change(&mut row);
        if row != old {
            match db.cput(key.clone(), row.encode_to_vec(), Some(stored)).await {
                Ok(()) => return Ok(Some(row)),
                // Somebody else has written, or the answer to a first attempt was lost.
                Err(TxnError::ConditionFailed { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        } else if !is_guess {
            return Ok(Some(row));
        }
    }
    Err(failure::try_again(format!("others have changed the row of a job {WRITES_MAX} times in a row")))
}

pub async fn delete_rows(db: &Db, keys: &[Key]) -> SqlResult<()> {
    if keys.is_empty() {
        return Ok(());
    }

    let deleted = db.run(Default::default(), |txn| async move {
        for key in keys {
            txn.delete(key.clone()).await?;
        }
        Ok(())
    });
    Ok(deleted.await?)
}

/// The claims of one router.
pub struct Claims {
    db: Db,
    router_id: u64,
    held: Mutex<BTreeSet<Key>>,
    /// Signals that this router has changed a row, so that its holder or an adopter need not wait for the next look.
    pub changed: watch::Sender<()>,
}

impl Claims {
    pub fn new(db: Db, router_id: u64) -> Arc<Claims> {
        Arc::new(Claims { db, router_id, held: Mutex::default(), changed: watch::Sender::new(()) })
    }

    /// The claim on a row that names this router already, or is about to. `None`: a task of this router has it.
    pub fn reserve<R>(self: &Arc<Self>, key: Key, row: R) -> Option<Claim<R>> {
        let is_first = self.held.lock().insert(key.clone());
        is_first.then(|| Claim { claims: self.clone(), key, seen: Mutex::new(row) })
    }

    /// Claims a row if it is `wanted` and nobody else holds it.
    pub async fn take<R: Claimable>(
        self: &Arc<Self>,
        key: Key,
        seen: R,
        wanted: impl Fn(&R) -> bool,
    ) -> SqlResult<Option<Claim<R>>> {
        let Some(claim) = self.reserve(key, seen.clone()) else { return Ok(None) };
        let now = self.db.clock().now().to_timestamp();
        let take = |row: &mut R| {
            if wanted(row) && (row.is_free(now) || claim.is_named_by(row)) {
                row.set_holder(self.router_id, now.add_ns(CLAIM_NS));
            }
        };

        let row = change_row(&self.db, &claim.key, Some(seen), take).await?;
        let Some(row) = row.filter(|row| wanted(row) && claim.is_named_by(row)) else { return Ok(None) };
        *claim.seen.lock() = row;
        Ok(Some(claim))
    }
}

/// This router's claim on one row. When it is dropped, the claim lapses by itself.
pub struct Claim<R> {
    claims: Arc<Claims>,
    key: Key,
    seen: Mutex<R>,
}

impl<R> Drop for Claim<R> {
    fn drop(&mut self) {
        self.claims.held.lock().remove(&self.key);
    }
}

impl<R: Claimable> Claim<R> {
    pub fn key(&self) -> &Key {
        &self.key
    }

    /// The row as it was last read or written.
    pub fn seen(&self) -> R {
        self.seen.lock().clone()
    }

    fn is_named_by(&self, row: &R) -> bool {
        row.holder().0 == self.claims.router_id
    }

    /// Changes the row if the claim still holds, and returns it if the claim holds afterwards.
    pub async fn update(&self, change: impl Fn(&mut R)) -> SqlResult<Option<R>> {
        let if_held = |row: &mut R| {
            if self.is_named_by(row) {
                change(row);
            }
        };
        let row = change_row(&self.claims.db, &self.key, Some(self.seen()), if_held).await?;
        Ok(row.filter(|row| self.is_named_by(row)).inspect(|row| self.seen.lock().clone_from(row)))
    }

    pub async fn release(&self) -> SqlResult<()> {
        self.update(|row| row.set_holder(0, Timestamp::ZERO)).await.map(drop)
    }

    /// Runs `work` and renews the claim meanwhile, each time with a `report`. `None`: the work was dropped, because the claim is lost or
    /// `goes_on` has refused the row.
    pub async fn hold<T>(
        &self,
        goes_on: impl Fn(&R) -> bool,
        report: impl Fn(&mut R),
        work: impl Future<Output = T>,
    ) -> Option<T> {
        tokio::select! {
            biased;
            () = self.renew_while(goes_on, report) => None,
            done = work => Some(done),
        }
    }

    async fn renew_while(&self, goes_on: impl Fn(&R) -> bool, report: impl Fn(&mut R)) {
        let (mut changed, mut renewed) = (self.claims.changed.subscribe(), Instant::now());
        loop {
            timeout_at(beat::after(RENEW_EVERY), changed.changed()).await.ok();

            let expiration = self.claims.db.clock().now().to_timestamp().add_ns(CLAIM_NS);
            let renew = |row: &mut R| {
                row.set_holder(self.claims.router_id, expiration);
                report(row);
            };
            match self.update(renew).await {
                Ok(Some(row)) if goes_on(&row) => renewed = Instant::now(),
                Err(_) if renewed.elapsed() < Duration::from_nanos(CLAIM_NS) => {}
                _ => return,
            }
        }
    }
}
