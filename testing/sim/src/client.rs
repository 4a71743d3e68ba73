//! The workloads' client over `txn::Db`: a cell is a key of one domicile, its value eight bytes. It does what sessions do:
//! statements with reads that lock or do not, writes that are sent at once or with the commit, savepoints; and it dies
//! now and then with a transaction open or a commit under way.

use crate::{
    cluster::{GLOBAL, HIDDEN, OPEN, Process},
    pauses::ClientPause,
    planted::Planted,
    programs::{self, Scans},
};
use async_trait::async_trait;
use kv::{Bytes, DomicileId, Key, Span, key, request::WaitPolicy};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::{sync::Arc, time::Duration};
use txn::{Isolation, Savepoint, ScanOptions, TxnError, TxnErrorKind, TxnOptions};
use workload::{Client, ClientError};

/// Longest wait for one lock, milliseconds.
const LOCK_TIMEOUT_MS: u64 = 4_000;
/// Longest time of one statement, milliseconds.
const STATEMENT_TIMEOUT_MS: u64 = 8_000;
/// Of so many transactions one is left behind by its process.
const DEATHS_ONE_IN: u32 = 40;
/// How often a statement is tried again in its transaction.
const STATEMENT_RESTARTS_MAX: u32 = 3;

/// Where a table's keys are: tables whose name ends in `_hidden` or `_global` are in that domicile.
fn place(table: &str) -> (DomicileId, kv::key::TableId) {
    let domicile = match table {
        t if t.ends_with("_hidden") => HIDDEN,
        t if t.ends_with("_global") => GLOBAL,
        _ => OPEN,
    };
    let number = match table.split('_').next() {
        Some("bank") => 100,
        Some("register") => 101,
        Some("ledger") => 102,
        Some("list") => 103,
        _ => 104,
    };
    (domicile, number)
}

/// The key of a cell of a table.
pub fn cell_key(table: &str, number: i64) -> Key {
    let (domicile, table) = place(table);
    let mut key = key::index_prefix(domicile, table, 1);
    key.extend(number.cast_unsigned().to_be_bytes());
    key.into()
}

/// Makes the client's next process.
pub type MakeProcess = Box<dyn Fn() -> Process + Send + Sync>;

/// A client, over all its processes.
pub struct SimClient {
    pub process: Process,
    make: MakeProcess,
    rng: StdRng,
    /// Whether processes die.
    pub mortal: bool,
    pub has_statement_timeout: bool,
    pub pause: Arc<ClientPause>,
    pub scans: Scans,
    /// Each transaction draws its level from this one upwards.
    pub weakest: Isolation,
    pub planted: Planted,
}

impl SimClient {
    pub fn new(make: MakeProcess, seed: u64, mortal: bool) -> SimClient {
        SimClient {
            process: make(),
            make,
            rng: StdRng::seed_from_u64(seed),
            mortal,
            has_statement_timeout: true,
            pause: Arc::default(),
            scans: Scans::Rows,
            weakest: Isolation::Serializable,
            planted: Planted::Nothing,
        }
    }
    pub fn region(&self) -> &str {
        self.process.region
    }
    /// A transaction; `bulk`: its writes are sent when the buffer is full.
    pub fn begin_bulk(&mut self, bulk: bool) -> Box<dyn workload::Transaction + '_> {
        let mut txn = self.transaction();
        txn.flushes &= !bulk;
        Box::new(txn)
    }

    /// The level that the next transaction asks for. The weakest comes most often.
    fn draw_level(&mut self) -> Isolation {
        if self.weakest == Isolation::Serializable {
            return self.weakest;
        }
        let stronger = [
            Isolation::ReadCommitted,
            Isolation::ReadCommitted,
            Isolation::RepeatableRead,
            Isolation::Serializable,
        ];
        stronger[self.rng.random_range(0..stronger.len())].max(self.weakest)
    }

    pub(crate) fn transaction(&mut self) -> SimTransaction<'_> {
        let level = self.draw_level();
        let is_lowered = self.planted == Planted::SnapshotPerStatement && level == Isolation::RepeatableRead;
        let level = if is_lowered { Isolation::ReadCommitted } else { level };
        let options = TxnOptions {
            lock_timeout_ms: LOCK_TIMEOUT_MS,
            statement_timeout_ms: if self.has_statement_timeout { STATEMENT_TIMEOUT_MS } else { 0 },
            ..Default::default()
        };
        let rng = &mut self.rng;
        let death = match rng.random_range(0..DEATHS_ONE_IN) {
            _ if !self.mortal => None,
            0 if rng.random_range(0..2) == 0 => Some(Death::BeforeCommit),
            0 => Some(Death::DuringCommit(Duration::from_micros(rng.random_range(0..60_000)))),
            _ => None,
        };
        let by_statements = rng.random_range(0..2) == 0;
        let txn = self.process.db.begin(options).with_isolation(level);
        if txn.id().0[0].is_multiple_of(2) {
            txn.store_locks(); // as in a transaction block
            if txn.allows_fast_writes() {
                txn.store_locks_later();
                txn.keep_short_locks_in_memory();
            }
        }
        SimTransaction {
            txn,
            flushes: by_statements || rng.random_range(0..2) == 0,
            // Under READ COMMITTED only a lock keeps what was read.
            locks: rng.random_range(0..3) == 0 || level == Isolation::ReadCommitted,
            by_statements: by_statements || level != Isolation::Serializable,
            last_intent: None,
            death,
            savepoint: None,
            client: self,
        }
    }
    pub(crate) fn die(&mut self) {
        self.process.life.end();
        self.process = (self.make)();
    }
}

/// When the process of a transaction dies.
#[derive(Clone, Copy)]
enum Death {
    BeforeCommit,
    DuringCommit(Duration),
}

#[async_trait]
impl Client for SimClient {
    async fn begin(&mut self) -> Result<Box<dyn workload::Transaction + '_>, ClientError> {
        Ok(Box::new(self.transaction()))
    }
}

pub(crate) struct SimTransaction<'a> {
    pub txn: txn::Transaction,
    /// Sends each write by itself: a commit of two phases.
    flushes: bool,
    /// Locks what it reads by key.
    locks: bool,
    /// Each call is a statement, which may be tried again alone.
    by_statements: bool,
    /// The last write, if it has been sent and still holds.
    last_intent: Option<(Key, i64)>,
    death: Option<Death>,
    savepoint: Option<Savepoint>,
    client: &'a mut SimClient,
}

fn number(value: &[u8]) -> Result<i64, ClientError> {
    let bytes =
        value.try_into().map_err(|_| ClientError::Fatal(format!("a value of {} bytes", value.len())))?;
    Ok(i64::from_be_bytes(bytes))
}

/// Before the commit was sent nothing can have happened.
pub(crate) fn before_commit(error: &TxnError) -> ClientError {
    match error.kind() {
        TxnErrorKind::Corrupt | TxnErrorKind::Bug => ClientError::Fatal(format!("{error:?}")),
        _ => ClientError::Retry(error.to_string()),
    }
}

/// Checks that a write is there at the time of its commit, if that can be read. No audit would miss a transfer that is lost whole.
async fn confirm(
    db: &txn::Db,
    (key, value): (Key, i64),
    commit_ts: kv::Timestamp,
) -> Result<(), ClientError> {
    let reader = db.begin(TxnOptions { start: Some(commit_ts), ..Default::default() });
    let Ok(found) = reader.get(key).await else { return Ok(()) };
    if found.as_deref().map(number).transpose()? == Some(value) {
        return Ok(());
    }
    Err(ClientError::Fatal(format!(
        "a commit at {commit_ts} was acknowledged, and its write of {value} is lost"
    )))
}

/// A read, as a statement.
enum Statement {
    Get(Key),
    /// Reads a row that has been prefetched, with itself as the index entry.
    Lookup(Key),
    GetForUpdate(Key),
    Scan(Span),
    Program(Span),
}

impl Statement {
    async fn run(&self, txn: &txn::Transaction) -> Result<Vec<(Key, Bytes)>, TxnError> {
        let row = |key: &Key, value: Option<Bytes>| value.map(|v| (key.clone(), v)).into_iter().collect();
        match self {
            Statement::Get(key) => Ok(row(key, txn.get(key.clone()).await?)),
            Statement::Lookup(key) => {
                match crate::prefetch::get_entry(txn, key.clone(), key.clone()).await? {
                    Some(_) => Ok(row(key, txn.get(key.clone()).await?)),
                    None => Ok(Vec::new()),
                }
            }
            Statement::GetForUpdate(key) => {
                Ok(row(key, txn.get_for_update(key.clone(), WaitPolicy::Block).await?.value))
            }
            Statement::Scan(span) => {
                let (mut rows, mut rest) = (Vec::new(), Some(span.clone()));
                while let Some(span) = rest {
                    let page = txn.scan(span, ScanOptions::default()).await?;
                    rows.extend(page.rows.into_iter().map(|r| (r.key, r.value)));
                    rest = page.resume;
                }
                Ok(rows)
            }
            Statement::Program(span) => programs::scan(txn, span.clone()).await,
        }
    }
}

impl SimTransaction<'_> {
    /// Runs a read; again by itself where a statement may be tried again.
    async fn statement(&self, read: Statement) -> Result<Vec<(Key, Bytes)>, ClientError> {
        let mut restarts = 0;
        loop {
            if self.by_statements {
                self.txn.begin_statement();
            }
            match read.run(&self.txn.clone().at_snapshot(kv::Timestamp::ZERO)).await {
                Ok(rows) => {
                    self.txn.fix_snapshot();
                    return Ok(rows);
                }
                Err(e @ TxnError::Restart { .. })
                    if self.by_statements && restarts < STATEMENT_RESTARTS_MAX =>
                {
                    restarts += 1;
                    self.txn.restart_statement(e).await.map_err(|e| before_commit(&e))?;
                }
                Err(e) => return Err(before_commit(&e)),
            }
        }
    }
    async fn flush(&self) -> Result<(), ClientError> {
        if self.flushes { self.txn.flush().await.map_err(|e| before_commit(&e)) } else { Ok(()) }
    }
}

#[async_trait]
impl workload::Transaction for SimTransaction<'_> {
    fn is_serializable(&self) -> bool {
        !self.txn.is_weak()
    }

    async fn read(&mut self, table: &str, key: i64) -> Result<Option<i64>, ClientError> {
        let key = cell_key(table, key);
        let read = match self.client.scans {
            _ if self.locks => Statement::GetForUpdate(key),
            Scans::Rows => Statement::Get(key),
            Scans::Programs => Statement::Lookup(key),
        };
        self.statement(read).await?.first().map(|(_, value)| number(value)).transpose()
    }
    async fn scan(&mut self, table: &str, first: i64, last: i64) -> Result<Vec<(i64, i64)>, ClientError> {
        let span = Span::new(cell_key(table, first), cell_key(table, last + 1));
        let read = match self.client.scans {
            Scans::Rows => Statement::Scan(span),
            Scans::Programs => Statement::Program(span),
        };
        let rows = self.statement(read).await?;
        let cell = |(key, value): &(Key, Bytes)| {
            Ok((number(key.get(key::INDEX_PREFIX_LEN..).unwrap_or_default())?, number(value)?))
        };
        rows.iter().map(cell).collect()
    }
    async fn write(&mut self, table: &str, key: i64, value: i64) -> Result<(), ClientError> {
        if self.txn.is_weak() {
            self.statement(Statement::GetForUpdate(cell_key(table, key))).await?; // as UPDATE does
        }
        let bytes = value.to_be_bytes().to_vec();
        self.txn.put(cell_key(table, key), bytes).await.map_err(|e| before_commit(&e))?;
        self.last_intent = self.flushes.then(|| (cell_key(table, key), value));
        self.flush().await
    }
    async fn insert(&mut self, table: &str, key: i64, value: i64) -> Result<bool, ClientError> {
        // What was written before must not fail with this one.
        self.txn.flush().await.map_err(|e| before_commit(&e))?;
        let before = self.txn.savepoint();
        let bytes = value.to_be_bytes().to_vec();
        self.txn.insert(cell_key(table, key), bytes, 1).await.map_err(|e| before_commit(&e))?;
        match self.txn.flush().await {
            Ok(()) => Ok(true),
            Err(TxnError::ConditionFailed { .. }) => {
                self.txn.rollback_to(before).map_err(|e| before_commit(&e))?;
                Ok(false)
            }
            Err(e) => Err(before_commit(&e)),
        }
    }
    async fn delete(&mut self, table: &str, key: i64) -> Result<(), ClientError> {
        self.last_intent = None;
        self.txn.delete(cell_key(table, key)).await.map_err(|e| before_commit(&e))?;
        self.flush().await
    }
    async fn savepoint(&mut self) -> Result<(), ClientError> {
        self.savepoint = Some(self.txn.savepoint());
        Ok(())
    }
    async fn rollback_to_savepoint(&mut self) -> Result<(), ClientError> {
        let Some(savepoint) = self.savepoint else {
            return Err(ClientError::Fatal("no savepoint".to_owned()));
        };
        self.last_intent = None;
        self.txn.rollback_to(savepoint).map_err(|e| before_commit(&e))
    }
    async fn commit(self: Box<Self>) -> Result<(), ClientError> {
        let is_paused =
            self.last_intent.is_some() && self.death.is_none() && self.client.pause.begin_if_due();
        if is_paused {
            // The work stands still from its next poll on.
            tokio::task::yield_now().await;
        }

        let committed = match self.death {
            None => self.txn.commit().await,
            Some(Death::BeforeCommit) => {
                // Its intents stay behind.
                drop(self.txn.flush().await);
                self.client.die();
                return Err(ClientError::Retry("the process died before it committed".to_owned()));
            }
            Some(Death::DuringCommit(after)) => match tokio::time::timeout(after, self.txn.commit()).await {
                Ok(committed) => committed,
                Err(_) => {
                    self.client.die();
                    return Err(ClientError::Unknown("the process died while it committed".to_owned()));
                }
            },
        };
        match committed {
            Ok(info) => match self.last_intent.clone().filter(|_| is_paused) {
                Some(intent) => confirm(&self.client.process.db, intent, info.commit_ts).await,
                None => Ok(()),
            },
            Err(e) if e.kind() == TxnErrorKind::Ambiguous => Err(ClientError::Unknown(e.to_string())),
            Err(e) => Err(before_commit(&e)),
        }
    }
}
