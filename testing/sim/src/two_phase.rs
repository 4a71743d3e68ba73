//! Ends a transaction as a transaction manager does: it prepares, may lose its process or sleep past every expiry, and then decides.

use crate::{client::SimClient, tally::Tally};
use kv::Bytes;
use rand::{RngExt, rngs::StdRng};
use std::time::Duration;
use tokio::time::{sleep, timeout};
use txn::{Db, PrepareError, Progress, Transaction, TxnError, TxnErrorKind, Verdict};

/// When a death hits the preparation at the latest.
const PREPARE_MS_MAX: u64 = 120;
const PAUSE_MS_MAX: u64 = 300;
/// Longer than a record lives without heartbeats.
const LONG_PAUSE: Duration = Duration::from_secs(6);
const AGAIN: Duration = Duration::from_millis(100);

/// Says whether the transaction has committed.
///
/// # Errors
/// A broken promise.
pub async fn end(
    client: &mut SimClient,
    txn: &Transaction,
    rng: &mut StdRng,
    tally: &Tally,
) -> Result<bool, String> {
    let name = txn.id().to_string();
    txn.begin_statement();
    let preparing = async {
        txn.hold_for(&name, |_| false).await?;
        txn.enter(&name, Bytes::new()).await?;
        txn.prepare().await
    };
    let prepared = if rng.random_ratio(1, 40) {
        timeout(Duration::from_millis(rng.random_range(0..PREPARE_MS_MAX)), preparing).await.ok()
    } else {
        Some(preparing.await)
    };

    match prepared {
        Some(Ok(())) => tally.count("prepared transactions"),
        Some(Err(PrepareError::Txn(error))) if !is_fatal(&error) => {
            txn.rollback().await;
            return recover(&client.process.db, &name).await.map(|()| false);
        }
        Some(Err(error)) => return Err(format!("{name} was not prepared: {error:?}")),
        None => {
            tally.count("deaths while preparing");
            client.die();
            return recover(&client.process.db, &name).await.map(|()| false);
        }
    }

    if rng.random_ratio(1, 5) {
        tally.count("deaths after preparing");
        client.die();
    }
    if rng.random_ratio(1, 15) {
        tally.count("prepared past the expiry");
        sleep(LONG_PAUSE).await;
    }
    sleep(Duration::from_millis(rng.random_range(0..PAUSE_MS_MAX))).await;

    let verdict = if rng.random_ratio(1, 6) { Verdict::RollBack } else { Verdict::Commit };
    decide(&client.process.db, &name, verdict).await.map(|()| verdict == Verdict::Commit)
}

fn is_fatal(error: &TxnError) -> bool {
    matches!(error.kind(), TxnErrorKind::Corrupt | TxnErrorKind::Bug)
}

/// The verdict on a prepared transaction must be accepted, unless an attempt before may have carried it out.
async fn decide(db: &Db, name: &str, verdict: Verdict) -> Result<(), String> {
    let mut may_be_done = false;
    loop {
        let ended = match db.prepared_txn(name).await {
            Ok(Some(entry)) => db.end_prepared(&entry, verdict).await.inspect_err(|_| may_be_done = true),
            other => other.map(|_| false),
        };
        match ended {
            Ok(false) if !may_be_done => return Err(format!("the prepared transaction {name} is lost")),
            Ok(_) => return Ok(()),
            Err(error) if is_fatal(&error) => return Err(format!("{name} cannot end: {error:?}")),
            Err(_) => sleep(AGAIN).await,
        }
    }
}

/// Rolls back a transaction whose preparation was not acknowledged, if it has come about.
async fn recover(db: &Db, name: &str) -> Result<(), String> {
    loop {
        let is_over = async {
            let Some(entry) = db.prepared_txn(name).await? else { return Ok(true) };
            db.end_prepared(&entry, Verdict::RollBack).await?;
            Ok::<_, TxnError>(db.progress(&entry).await? == Progress::Ended)
        };
        match is_over.await {
            Ok(true) => return Ok(()),
            Err(error) if is_fatal(&error) => return Err(format!("{name} cannot end: {error:?}")),
            Ok(false) | Err(_) => sleep(AGAIN).await,
        }
    }
}
