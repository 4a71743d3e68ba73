//! Random transactions that are cut off everywhere: cancelled, timed out, rolled back in part, left by their client or by
//! their process.
//!
//! Every transaction that writes adds a *receipt*, a row of its own. At the end the receipts tell which transactions have
//! committed and at which timestamp, whatever their clients were told, and `history` judges all of them.

mod rows;
mod mix;
mod history;
mod session;

use crate::{
    client::{SimClient, before_commit},
    cluster::Cluster,
    planted::Planted,
};
use cell::seam::StateReader;
use history::{Record, Told};
use kv::{Key, Timestamp, command::Keyspace, mvcc::split_version_key, request::WaitPolicy};
pub use mix::Mix;
use parking_lot::Mutex;
use rand::{RngExt, rngs::StdRng};
pub use rows::{DOMICILES, Row, receipts, span};
use session::{Session, Stop};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, timeout};
use txn::{Db, ScanOptions, Transaction, TxnError, TxnErrorKind, TxnOptions};
use workload::ClientError;

/// The longest pause of a client before a statement.
const THINK_MS_MAX: u64 = 25;
/// The longest pause between two transactions while a disk hangs.
const IDLE_MS_MAX: u64 = 8_000;
/// When a cancellation or a death hits a commit at the latest.
const COMMIT_MS_MAX: u64 = 40;
const PREPARE_TIMEOUT_MS: u64 = 8_000;
/// Three times the intents of the largest transaction.
const COMMAND_BYTES_MAX: usize = 32 << 10;
/// The locks of the dead expire after five seconds.
const FREE_WITHIN: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(200);

pub struct Sessions {
    cluster: Arc<Cluster>,
    planted: Planted,
    records: Mutex<Vec<Record>>,
}

impl Sessions {
    pub fn new(cluster: Arc<Cluster>, planted: Planted) -> Sessions {
        Sessions { cluster, planted, records: Mutex::default() }
    }

    /// Gives every row a value, as transaction 0.
    ///
    /// # Errors
    /// Unless it is fatal, try again.
    pub async fn fill(&self, db: &Db) -> Result<(), ClientError> {
        let mut session = self.begin(db, 0);
        let filled = async {
            for row in Row::all() {
                session.effects.writes.insert(row, Some(0));
                session.txn.put(row.key(), rows::encode(0)).await?;
            }
            add_receipt(&session, 0).await?;
            session.txn.commit().await
        };

        let commit = filled.await.map_err(|e| before_commit(&e))?;
        self.record(session, 0, Duration::ZERO, Told::Committed(commit.commit_ts));
        Ok(())
    }

    /// Gives each row of the first domicile a range, and its receipts another.
    ///
    /// # Errors
    /// Try again.
    pub async fn spread(&self, db: &Db) -> Result<(), ClientError> {
        let domicile = rows::DOMICILES[0];
        let keys = Row::all().filter(|row| row.0 == domicile).skip(1).map(Row::key);
        for key in keys.chain([rows::receipts(domicile).start]) {
            let split = kv::Request::AdminSplit(kv::request::AdminSplit { key });
            db.send(vec![split], 0).await.map_err(|e| ClientError::Retry(e.to_string()))?;
        }
        Ok(())
    }

    /// Runs one transaction; `number` is unique and above 0.
    ///
    /// # Errors
    /// A broken promise that shows at once.
    pub async fn step(
        &self,
        mix: Mix,
        client: &mut SimClient,
        rng: &mut StdRng,
        number: u64,
    ) -> Result<(), String> {
        if self.cluster.hosts().into_iter().any(|at| self.cluster.disk(at).hangs()) {
            // Minutes at full speed would cost as much as ten other seeds.
            sleep(Duration::from_millis(rng.random_range(0..IDLE_MS_MAX))).await;
        }

        match self.transact(mix, client, rng, number).await {
            Err(Stop::Wrong(text)) => Err(format!("transaction {number}: {text}")),
            _ => Ok(()),
        }
    }

    async fn transact(
        &self,
        mix: Mix,
        client: &mut SimClient,
        rng: &mut StdRng,
        number: u64,
    ) -> Result<(), Stop> {
        let Cluster { tally, trace, .. } = &*self.cluster;
        let (began, mut session) = (self.cluster.time().elapsed(), self.begin(&client.process.db, number));
        for statement in mix.draw(rng) {
            sleep(Duration::from_millis(rng.random_range(0..=THINK_MS_MAX))).await;
            trace.event(format_args!("transaction {number} ({}): {statement:?}", session.txn.id()));
            session.run(statement, rng).await?;
        }
        session.begin_statement(rng);
        add_receipt(&session, number).await?;

        let soon = Duration::from_millis(rng.random_range(0..=COMMIT_MS_MAX));
        let told = if rng.random_ratio(mix.deaths_per_mille(), 1_000) {
            if rng.random() {
                drop(timeout(soon, session.txn.commit()).await);
            }
            tally.count("dead processes");
            client.die();
            Told::Unknown
        } else if mix == Mix::Prepared && rng.random() {
            session.txn.set_statement_timeout_ms(PREPARE_TIMEOUT_MS);
            match crate::two_phase::end(client, &session.txn, rng, tally).await.map_err(Stop::Wrong)? {
                false => Told::Failed,
                true if session.effects.writes.is_empty() => Told::Committed(session.txn.read_ts()),
                true => Told::CommittedLater,
            }
        } else {
            self.end(mix, &session.txn, soon, rng).await?
        };

        trace.event(format_args!("transaction {number}: {told:?}"));
        self.record(session, number, began, told);
        Ok(())
    }

    /// Commits, unless the client vanishes or cancels `soon`.
    async fn end(&self, mix: Mix, txn: &Transaction, soon: Duration, rng: &mut StdRng) -> Result<Told, Stop> {
        let outcome = match rng.random_range(0..20) {
            0 => {
                self.cluster.tally.count("vanished clients");
                // A commit that is dropped holds its rows up as a death does.
                if mix.deaths_per_mille() == 0 || rng.random() {
                    return Ok(Told::Failed);
                }
                let Ok(outcome) = timeout(soon, txn.commit()).await else { return Ok(Told::Unknown) };
                outcome
            }
            1..5 if self.planted == Planted::CancelWithoutSettling => {
                timeout(soon, txn.commit()).await.unwrap_or(Err(TxnError::Cancelled))
            }
            1..5 => txn.commit_unless(sleep(soon)).await,
            _ => txn.commit().await,
        };

        match outcome.map_err(Stop::from) {
            Ok(commit) => Ok(Told::Committed(commit.commit_ts)),
            Err(Stop::Failed(TxnError::Cancelled | TxnError::StatementTimeout { .. })) => Ok(Told::Cancelled),
            Err(Stop::Failed(error)) if error.kind() == TxnErrorKind::Ambiguous => Ok(Told::Unknown),
            Err(Stop::Failed(_)) => Ok(Told::Failed),
            Err(stop) => Err(stop),
        }
    }

    fn begin(&self, db: &Db, number: u64) -> Session {
        Session::new(db.begin(TxnOptions::default()), number, self.planted, self.cluster.tally.clone())
    }

    fn record(&self, session: Session, number: u64, began: Duration, told: Told) {
        self.cluster.tally.count(match told {
            Told::Committed(_) => "commits",
            Told::CommittedLater => "commits of prepared transactions",
            Told::Cancelled => "cancelled commits",
            Told::Failed => "failed commits",
            Told::Unknown => "commits of unknown fate",
        });

        let Session { mut reads, effects, .. } = session;
        reads.extend(effects.inserted.into_iter().map(|row| (row, None)));
        let ended = self.cluster.time().elapsed();
        self.records.lock().push(Record { number, reads, writes: effects.writes, told, began, ended });
    }

    /// Judges the run once all clients have ended.
    ///
    /// # Errors
    /// `Fatal` names the broken promise; after another error, try again.
    pub async fn judge(&self, db: &Db) -> Result<(), ClientError> {
        let disks = self.cluster.hosts().into_iter().map(|host| self.cluster.disk(host));
        let largest = disks.map(|disk| disk.entry_bytes_max()).max().unwrap_or_default();
        if largest > COMMAND_BYTES_MAX {
            return Err(ClientError::Fatal(format!(
                "a command of {largest} bytes exceeds {COMMAND_BYTES_MAX}"
            )));
        }

        let last = self.read_unlocked(db).await?;
        let receipts = self.receipts(db).await?;
        let mut records = self.records.lock().clone();
        records.push(last);
        history::check(&records, &receipts).map_err(ClientError::Fatal)
    }

    /// Reads all rows with SKIP LOCKED until none is left out.
    async fn read_unlocked(&self, db: &Db) -> Result<Record, ClientError> {
        let (keys, until): (Vec<Key>, _) = (Row::all().map(Row::key).collect(), Instant::now() + FREE_WITHIN);
        loop {
            let (began, txn) = (self.cluster.time().elapsed(), db.begin(TxnOptions::default()));
            let replies =
                txn.get_many_for_update(&keys, WaitPolicy::Skip).await.map_err(|e| before_commit(&e))?;
            txn.rollback().await;

            let Some((row, _)) = Row::all().zip(&replies).find(|(_, reply)| reply.skipped) else {
                let values = replies.iter().map(|reply| reply.value.as_deref().map(rows::decode));
                let (reads, told) = (Row::all().zip(values).collect(), Told::Committed(txn.read_ts()));
                return Ok(Record {
                    number: u64::MAX,
                    reads,
                    writes: BTreeMap::new(),
                    told,
                    began,
                    ended: began,
                });
            };
            if Instant::now() > until {
                return Err(ClientError::Fatal(format!(
                    "{row:?} is still skipped {FREE_WITHIN:?} after the last client"
                )));
            }
            sleep(LOOK_EVERY).await;
        }
    }

    /// The receipts that a reader finds, with the timestamps of their versions.
    async fn receipts(&self, db: &Db) -> Result<BTreeMap<u64, Timestamp>, ClientError> {
        let mut receipts = BTreeMap::new();
        for domicile in rows::DOMICILES {
            let mut rest = Some(rows::receipts(domicile));
            while let Some(span) = rest {
                let page = db.scan(span, ScanOptions::default()).await.map_err(|e| before_commit(&e))?;
                for row in page.rows {
                    if self.stored_at(&row.key).is_none() {
                        // A scan reads through the intent of an ended transaction; this resolves it.
                        db.get(row.key.clone()).await.map_err(|e| before_commit(&e))?;
                    }
                    let unresolved = || ClientError::Retry("a receipt is still an intent".to_owned());
                    receipts.insert(rows::decode(&row.key), self.stored_at(&row.key).ok_or_else(unresolved)?);
                }
                rest = page.resume;
            }
        }
        Ok(receipts)
    }

    /// The timestamp of a key's newest version on any disk; no request tells it.
    fn stored_at(&self, key: &Key) -> Option<Timestamp> {
        let [start, end] = [Timestamp::MAX, Timestamp::ZERO].map(|at| kv::mvcc::version_key(key, at));
        let newest = |host| {
            let (version, _) =
                self.cluster.disk(host).state.first(Keyspace::Versions, &start, &end).ok()??;
            Some(split_version_key(&version).ok()?.1)
        };
        self.cluster.hosts().into_iter().filter_map(newest).max()
    }
}

/// The receipt lies in a domicile that is written anyway, so that commits take all their paths.
async fn add_receipt(session: &Session, number: u64) -> Result<(), TxnError> {
    let Some(row) = session.effects.writes.keys().next() else { return Ok(()) };
    session.txn.put(rows::receipt(row.0, number), Vec::new()).await
}
