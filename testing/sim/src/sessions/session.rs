//! Runs the statements of one transaction as a router does, and keeps a model of its own writes.

use super::{
    mix::Statement,
    rows::{Row, Value, decode, encode},
};
use crate::{bad_files::BAD_BLOCK, planted::Planted, tally::Tally};
use kv::{Span, mvcc::LockStrength, request::WaitPolicy};
use rand::{RngExt, rngs::StdRng};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::timeout;
use txn::{Savepoint, ScanOptions, ScanPage, Transaction, TxnError, TxnErrorKind, Values};

/// Updates of a `Rewrite`.
const REWRITES: usize = 100;
/// Values that one transaction may write.
const VALUES_MAX: u64 = 1_000;
/// One of so many statements gets a cancellation, and one a short time-out; either may come too late.
const CUT_OFF_ONE_IN: u32 = 10;
const CUT_OFF_MS_MAX: u64 = 20;
const STATEMENT_TIMEOUT_MS: u64 = 8_000;

/// Why a statement has no result.
pub enum Stop {
    Cancelled,
    Failed(TxnError),
    /// A promise is broken.
    Wrong(String),
}

impl From<TxnError> for Stop {
    fn from(error: TxnError) -> Stop {
        match error.kind() {
            TxnErrorKind::Corrupt if error.to_string().contains(BAD_BLOCK) => Stop::Failed(error),
            TxnErrorKind::Corrupt | TxnErrorKind::Bug => Stop::Wrong(format!("{error:?}")),
            _ => Stop::Failed(error),
        }
    }
}

/// What a rollback undoes.
#[derive(Clone, Default)]
pub struct Effects {
    pub writes: BTreeMap<Row, Value>,
    /// Rows that an insert found absent.
    pub inserted: Vec<Row>,
}

struct Cursor {
    view: Transaction,
    rest: Span,
    /// The own writes when it was opened.
    writes: BTreeMap<Row, Value>,
    /// How many savepoints there were then.
    depth: usize,
}

pub struct Session {
    pub txn: Transaction,
    pub reads: Vec<(Row, Value)>,
    pub effects: Effects,
    savepoints: Vec<(Savepoint, Effects)>,
    cursor: Option<Cursor>,
    last_value: u64,
    planted: Planted,
    tally: Tally,
}

impl Session {
    pub fn new(txn: Transaction, number: u64, planted: Planted, tally: Tally) -> Session {
        txn.allow_weak_locks();
        Session {
            txn,
            reads: Vec::new(),
            effects: Effects::default(),
            savepoints: Vec::new(),
            cursor: None,
            last_value: number * VALUES_MAX,
            planted,
            tally,
        }
    }

    /// Runs a statement under a savepoint, and goes on after any error that leaves the transaction alive.
    pub async fn run(&mut self, statement: Statement, rng: &mut StdRng) -> Result<(), Stop> {
        let (savepoint, effects, read_count) = (self.txn.savepoint(), self.effects.clone(), self.reads.len());
        self.begin_statement(rng);
        let outcome = match draw_cut_off(rng) {
            None => self.execute(statement, rng).await,
            Some(after) => timeout(after, self.execute(statement, rng)).await.unwrap_or(Err(Stop::Cancelled)),
        };

        let kind = match outcome {
            Ok(()) => {
                self.txn.release(savepoint);
                self.tally.count(statement.name());
                return Ok(());
            }
            Err(wrong @ Stop::Wrong(_)) => return Err(wrong),
            Err(Stop::Cancelled) => "cancelled statements",
            Err(Stop::Failed(error @ TxnError::Restart { .. })) if rng.random_ratio(1, 4) => {
                self.txn.restart_statement(error).await?;
                "restarted statements"
            }
            Err(Stop::Failed(TxnError::Restart { .. })) => "rollbacks after restart errors",
            Err(Stop::Failed(TxnError::StatementTimeout { .. } | TxnError::LockTimeout { .. })) => {
                "time-outs"
            }
            Err(Stop::Failed(_)) => "other failed statements",
        };

        self.tally.count(kind);
        self.effects = effects;
        self.reads.truncate(read_count);
        Ok(self.txn.rollback_to(savepoint)?)
    }

    pub fn begin_statement(&self, rng: &mut StdRng) {
        let timeout_ms = draw_cut_off(rng).map_or(STATEMENT_TIMEOUT_MS, |after| after.as_millis() as u64);
        self.txn.set_statement_timeout_ms(timeout_ms);
        self.txn.set_lock_timeout_ms([30, 300, 0][rng.random_range(0..3)]);
        self.txn.begin_statement();
    }

    async fn execute(&mut self, statement: Statement, rng: &mut StdRng) -> Result<(), Stop> {
        let row = self.draw_row(statement, rng);
        match statement {
            Statement::Get => {
                let value = self.txn.get(row.key()).await?;
                self.saw(row, value.as_deref().map(decode))?;
            }
            Statement::GetTwins => {
                let values = self.txn.get_many(&row.twins().map(Row::key)).await?;
                for (row, value) in row.twins().into_iter().zip(values) {
                    self.saw(row, value.as_deref().map(decode))?;
                }
            }
            Statement::Lookup => {
                let entry = Row::draw(rng).twins().into_iter().find(|twin| twin.0 == row.0).unwrap_or(row);
                let value = crate::prefetch::get_entry(&self.txn, entry.key(), row.key()).await?;
                self.saw(entry, value.as_deref().map(decode))?;
                let value = self.txn.get(row.key()).await?;
                self.saw(row, value.as_deref().map(decode))?;
            }
            Statement::Scan => {
                let page = self.txn.scan(row.table(), ScanOptions::default()).await?;
                covered(&row.table(), &page).into_iter().try_for_each(|(row, value)| self.saw(row, value))?;
            }
            Statement::Lock => self.lock(row, rng).await?,
            Statement::Claim => self.claim(row.table()).await?,
            Statement::Put => self.put(row).await?,
            Statement::Update => return self.update(row.twins()[0], rng).await,
            Statement::Insert => return self.insert(row, rng).await,
            Statement::Delete => {
                self.txn.delete(row.key()).await?;
                self.effects.writes.insert(row, None);
            }
            Statement::Rewrite => {
                for _ in 0..REWRITES {
                    self.txn.savepoint();
                    self.put(row).await?;
                }
            }
            Statement::Savepoint => {
                self.savepoints.push((self.txn.savepoint(), self.effects.clone()));
                return Ok(());
            }
            Statement::RollbackTo => return self.roll_back(rng),
            Statement::Fetch => return self.fetch(row.table()).await,
        }
        self.end_statement(rng).await
    }

    /// As applications do, it mostly locks and updates rows that it has read.
    fn draw_row(&self, statement: Statement, rng: &mut StdRng) -> Row {
        let goes_back = matches!(statement, Statement::Lock | Statement::Put) && self.cursor.is_none();
        if goes_back && !self.reads.is_empty() && rng.random_ratio(7, 8) {
            return self.reads[rng.random_range(0..self.reads.len())].0;
        }
        Row::draw(rng)
    }

    async fn end_statement(&self, rng: &mut StdRng) -> Result<(), Stop> {
        if rng.random() {
            self.txn.flush().await?; // as a statement with many rows does
        }
        Ok(self.txn.end_statement().await?)
    }

    fn saw(&mut self, row: Row, value: Value) -> Result<(), Stop> {
        match self.effects.writes.get(&row) {
            None => self.reads.push((row, value)),
            Some(own) if *own == value => {}
            Some(own) => {
                return Err(Stop::Wrong(format!("{row:?} shows {value:?} to the writer of {own:?}")));
            }
        }
        Ok(())
    }

    async fn put(&mut self, row: Row) -> Result<(), Stop> {
        self.last_value += 1;
        self.effects.writes.insert(row, Some(self.last_value));
        Ok(self.txn.put(row.key(), encode(self.last_value)).await?)
    }

    async fn update(&mut self, row: Row, rng: &mut StdRng) -> Result<(), Stop> {
        let strength = if rng.random() { LockStrength::NoKeyUpdate } else { LockStrength::None };
        for reply in self.txn.lock_many(&[row.key()], Values::All, strength, WaitPolicy::Block).await? {
            self.saw(row, reply.value.as_deref().map(decode))?;
        }
        self.put(row).await
    }

    async fn insert(&mut self, row: Row, rng: &mut StdRng) -> Result<(), Stop> {
        self.last_value += 1;
        self.txn.insert(row.key(), encode(self.last_value), 0).await?;
        self.end_statement(rng).await?;

        match self.effects.writes.insert(row, Some(self.last_value)) {
            None => self.effects.inserted.push(row),
            Some(None) => {}
            Some(Some(own)) => return Err(Stop::Wrong(format!("{row:?} was inserted over the own {own}"))),
        }
        Ok(())
    }

    async fn lock(&mut self, row: Row, rng: &mut StdRng) -> Result<(), Stop> {
        use LockStrength::{Exclusive, KeyShare, NoKeyUpdate, Share};
        let strength = [Exclusive, NoKeyUpdate, Share, KeyShare][rng.random_range(0..4)];
        let wait = [WaitPolicy::Block, WaitPolicy::Error, WaitPolicy::Skip][rng.random_range(0..3)];

        let replies = self.txn.lock_many(&[row.key()], Values::All, strength, wait).await?;
        let mut locked = replies.iter().filter(|reply| !reply.skipped);
        locked.try_for_each(|reply| self.saw(row, reply.value.as_deref().map(decode)))
    }

    async fn claim(&mut self, table: Span) -> Result<(), Stop> {
        let (lock, wait) = (LockStrength::Exclusive, WaitPolicy::Skip);
        let page = self
            .txn
            .scan(table.clone(), ScanOptions { lock, wait, keys_max: 1, ..Default::default() })
            .await?;

        let Some((row, value)) = covered(&table, &page).into_iter().find(|(_, value)| value.is_some()) else {
            return Ok(());
        };
        self.saw(row, value)?;
        self.put(row).await
    }

    fn roll_back(&mut self, rng: &mut StdRng) -> Result<(), Stop> {
        let depth = rng.random_range(1..=self.savepoints.len().max(1));
        self.savepoints.truncate(depth);
        let Some((savepoint, effects)) = self.savepoints.last() else { return Ok(()) };

        self.cursor.take_if(|cursor| cursor.depth >= depth);
        self.effects = effects.clone();
        Ok(self.txn.rollback_to(*savepoint)?)
    }

    /// A fetch that fails closes the cursor.
    async fn fetch(&mut self, table: Span) -> Result<(), Stop> {
        let cursor = self.cursor.take().unwrap_or_else(|| Cursor {
            view: if self.planted == Planted::CursorWithoutView {
                self.txn.clone()
            } else {
                self.txn.cursor()
            },
            rest: table,
            writes: self.effects.writes.clone(),
            depth: self.savepoints.len(),
        });
        let page =
            cursor.view.scan(cursor.rest.clone(), ScanOptions { keys_max: 1, ..Default::default() }).await?;

        for (row, value) in covered(&cursor.rest, &page) {
            let is_own = value.is_some_and(|value| value / VALUES_MAX == self.last_value / VALUES_MAX);
            match cursor.writes.get(&row) {
                None if !is_own => self.reads.push((row, value)),
                Some(own) if *own == value => {}
                own => {
                    return Err(Stop::Wrong(format!(
                        "a cursor shows {value:?} in {row:?}; the own write before it was {own:?}"
                    )));
                }
            }
        }
        self.cursor = page.resume.map(|rest| Cursor { rest, ..cursor });
        Ok(())
    }
}

fn draw_cut_off(rng: &mut StdRng) -> Option<Duration> {
    rng.random_ratio(1, CUT_OFF_ONE_IN).then(|| Duration::from_millis(rng.random_range(1..=CUT_OFF_MS_MAX)))
}

/// The rows that a page of `span` speaks of, the absent ones too.
fn covered(span: &Span, page: &ScanPage) -> Vec<(Row, Value)> {
    let is_left = |row: &Row| page.resume.as_ref().is_some_and(|rest| rest.contains(&row.key()));
    let value =
        |row: Row| page.rows.iter().find(|found| found.key == row.key()).map(|found| decode(&found.value));
    Row::all().filter(|row| span.contains(&row.key()) && !is_left(row)).map(|row| (row, value(row))).collect()
}
