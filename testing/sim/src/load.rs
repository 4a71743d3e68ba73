//! What clients do during a run, and how it is judged at the end.

use crate::{
    additions::{self, Additions},
    client::{SimClient, cell_key},
    cluster::Cluster,
    counters::{self, Counters},
    family::Family,
    ledger::{self, Ledger},
    mutex,
    orphans::Orphans,
    past,
    planted::Planted,
    sessions::{Mix, Row, Sessions},
};
use kv::{
    Key, ReplicaChange, ReplicaKind, Reply, Request, StoreId,
    request::{AdminChangeReplicas, AdminSplit, AdminTransferLease, RangeInfo},
};
use parking_lot::Mutex;
use rand::{RngExt, rngs::StdRng};
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI64, AtomicU32, Ordering},
    },
    time::Duration,
};
use txn::Isolation;
use workload::{
    Client, ClientError,
    bank::{Bank, Counts},
    history::History,
    linearizable,
    lists::{Lists, Transactions},
    register::Registers,
    tokens::Tokens,
};

/// How long a split or the transfer of a lease is waited for, milliseconds.
const ADMIN_MS: u64 = 3_000;

/// What clients do besides moving ranges.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Work {
    /// Bank, registers, lists, tokens and the ledger.
    Mixed,
    /// Tables with foreign keys, and the ledger.
    Families,
    /// Rows that serve as mutexes under READ COMMITTED, and the ledger.
    Mutexes,
    /// The counters of sequences, and the ledger.
    Counters,
    /// Hot rows that their leaseholders update, and the ledger.
    Additions,
    /// Random statements that are cut off.
    Sessions(Mix),
}

/// The workloads of one run.
pub struct Load {
    cluster: Arc<Cluster>,
    work: Work,
    weakest: Isolation,
    pub orphans: Orphans,
    counters: Counters,
    additions: Additions,
    sessions: Sessions,
    bank: Bank,
    tokens: Tokens,
    lists: Lists,
    registers: [Registers; 3],
    pub ledger: Ledger,
    pub counts: Counts,
    pub history: History,
    pub transactions: Transactions,
    pub moves: AtomicU32,
    pub splits: AtomicU32,
    pub transfers: AtomicU32,
    pub stop: AtomicBool,
    numbers: AtomicI64,
    /// How each client has ended.
    pub ended: Mutex<Vec<Result<SimClient, String>>>,
}

const REGISTERS: [&str; 3] = ["register", "register_hidden", "register_global"];

fn both(table: &str) -> Vec<String> {
    vec![table.to_owned(), format!("{table}_hidden")]
}
fn all(table: &str) -> Vec<String> {
    [both(table), vec![format!("{table}_global")]].concat()
}

/// One of the voters of the range with a key, and the range's generation, if it answers.
async fn voter(client: &SimClient, rng: &mut StdRng, key: &Key) -> Option<(StoreId, u64)> {
    let ask = Request::RangeInfo(RangeInfo { key: key.clone() });
    let reply = client.process.db.send(vec![ask], ADMIN_MS).await.ok()?;
    let Some(Reply::RangeInfo(info)) = reply.replies.into_iter().next()?.reply else { return None };
    let voters: Vec<StoreId> = info.range.replicas.iter().filter(|r| r.votes()).map(|r| r.store()).collect();
    let voter = *voters.get(rng.random_range(0..voters.len().max(1)))?;
    Some((voter, info.range.generation))
}

impl Load {
    pub fn new(cluster: Arc<Cluster>, work: Work, planted: Planted, weakest: Isolation) -> Arc<Load> {
        Arc::new(Load {
            sessions: Sessions::new(cluster.clone(), planted),
            cluster,
            work,
            weakest,
            orphans: Orphans::default(),
            counters: Counters::default(),
            additions: Additions::default(),
            bank: Bank { tables: both("bank"), accounts: 6, initial: 50 },
            tokens: Tokens { tables: both("token"), count: 6 },
            lists: Lists { tables: all("list"), lists: 3 },
            registers: REGISTERS.map(|t| Registers { table: t.to_owned(), keys: 2 }),
            ledger: Ledger::default(),
            counts: Counts::default(),
            history: History::default(),
            transactions: Transactions::default(),
            moves: AtomicU32::new(0),
            splits: AtomicU32::new(0),
            transfers: AtomicU32::new(0),
            stop: AtomicBool::new(false),
            numbers: AtomicI64::new(1),
            ended: Mutex::default(),
        })
    }

    /// Acknowledged commits to the ledger and to families.
    pub fn acknowledged(&self) -> usize {
        self.ledger.counts().0 + self.orphans.checked.lock().commits
    }

    /// Fills accounts and tokens.
    ///
    /// # Errors
    /// A fatal error of the client, as text.
    pub async fn fill(&self, client: &mut SimClient) -> Result<(), String> {
        if self.work == Work::Sessions(Mix::Transfers) {
            retry(async || self.sessions.spread(&client.process.db).await).await?;
        }
        if matches!(self.work, Work::Sessions(_)) {
            return retry(async || self.sessions.fill(&client.process.db).await).await;
        }
        retry(async || self.bank.load(client).await).await?;
        retry(async || self.tokens.load(client).await).await
    }
    /// One client's work, until `stop`.
    pub async fn work(&self, id: u64, mut client: SimClient, mut rng: StdRng) {
        let mut outcome = Ok(());
        while outcome.is_ok() && !self.stop.load(Ordering::Relaxed) {
            outcome = self.turn(id, &mut client, &mut rng).await;
            tokio::time::sleep(Duration::from_millis(rng.random_range(1..30))).await;
        }
        client.weakest = Isolation::Serializable;
        self.ended.lock().push(outcome.map(|()| client));
    }
    async fn turn(&self, id: u64, client: &mut SimClient, rng: &mut StdRng) -> Result<(), String> {
        let number = self.numbers.fetch_add(1, Ordering::Relaxed);
        let turn = rng.random_range(0..40);
        self.cluster.trace.event(format_args!("client {id} turn {turn} number {number}"));
        if let Work::Sessions(mix) = self.work {
            // Seldom, because a new leaseholder grants no lock for a second.
            // Prepared transactions must meet such changes.
            if (turn == 0 && rng.random_ratio(1, 3)) || (mix == Mix::Prepared && turn < 8) {
                self.administer(client, rng).await;
            }
            return self.sessions.step(mix, client, rng, number.cast_unsigned()).await;
        }

        let is_family = self.work == Work::Families && turn < 33;
        client.weakest =
            if is_family || matches!(turn, 0..9 | 19..29) { self.weakest } else { Isolation::Serializable };
        match turn {
            _ if self.work == Work::Mutexes && turn < 28 => {
                mutex::Mutex::draw(rng).step(client, rng, number.cast_unsigned(), &self.cluster.tally).await
            }
            _ if self.work == Work::Additions && turn < 31 => {
                self.additions.step(&client.process.db, rng, &self.cluster.tally).await
            }
            _ if self.work == Work::Counters && turn < 28 => {
                self.counters.step(client, rng, &self.cluster.tally).await
            }
            _ if matches!(self.work, Work::Mutexes | Work::Counters | Work::Additions) && turn < 34 => {
                self.administer(client, rng).await;
                Ok(())
            }
            _ if is_family => self.orphans.step(client, rng, &self.cluster.trace).await,
            0..9 => {
                let mut once = false;
                let stop = move || std::mem::replace(&mut once, true);
                let audit_every = match self.weakest {
                    // An audit has several statements, so it needs a snapshot for all of them.
                    Isolation::ReadCommitted if turn < 3 => {
                        client.weakest = Isolation::RepeatableRead;
                        1
                    }
                    Isolation::ReadCommitted => u32::MAX,
                    _ => 3,
                };
                self.bank.run(client, rng, &self.counts, audit_every, stop).await
            }
            9..18 => self.register(id, client, rng, number, turn % 3).await,
            18 => self.look_back(client, rng).await,
            19..29 => self.lists.step(client, rng, number, &self.transactions).await,
            29..32 => match self.tokens.step(client, rng).await {
                Err(ClientError::Fatal(m)) => Err(m),
                done => {
                    self.moves.fetch_add(u32::from(done.is_ok()), Ordering::Relaxed);
                    Ok(())
                }
            },
            32 => match self.tokens.audit(client).await {
                Ok(seen) => seen,
                Err(ClientError::Fatal(m)) => Err(m),
                Err(_) => Ok(()),
            },
            33..38 => self.ledger.write(client, rng, number).await,
            _ => {
                self.administer(client, rng).await;
                Ok(())
            }
        }
    }
    async fn register(
        &self,
        id: u64,
        client: &mut SimClient,
        rng: &mut StdRng,
        number: i64,
        table: usize,
    ) -> Result<(), String> {
        // One history for all tables: the keys of one come after those of the one before.
        let registers = &self.registers[table];
        let (own, time) = (History::default(), self.cluster.time().clone());
        registers.step(id, client, rng, number, &own, &move || time.elapsed_ns()).await?;
        for mut operation in own.take() {
            operation.key += registers.keys * i64::try_from(table).expect("few tables");
            self.history.record(operation);
        }
        Ok(())
    }
    /// Reads what was there a moment ago.
    async fn look_back(&self, client: &SimClient, rng: &mut StdRng) -> Result<(), String> {
        if rng.random() {
            let table = REGISTERS[rng.random_range(0..REGISTERS.len())].to_owned();
            return past::compare(client, rng, &[table]).await.map(drop);
        }
        let Some((at, rows)) = past::compare(client, rng, &self.bank.tables).await? else { return Ok(()) };
        let total: i64 =
            rows.iter().filter_map(|(_, v)| Some(i64::from_be_bytes(v[..].try_into().ok()?))).sum();
        // Before the accounts were filled there were none.
        if !rows.is_empty() && total != self.bank.total() {
            return Err(format!("as of {at} there were {total} instead of {}", self.bank.total()));
        }
        Ok(())
    }
    /// A key among the rows of the workloads.
    pub fn draw_key(&self, rng: &mut StdRng) -> Key {
        let tables: Vec<String> =
            ["bank", "register", "ledger", "list", "token"].into_iter().flat_map(all).collect();
        let table = &tables[rng.random_range(0..tables.len())];
        let far = [1, 1 << 12, 1 << 20][rng.random_range(0..3)];
        match self.work {
            Work::Mixed => cell_key(table, rng.random_range(0..6) * far),
            Work::Families => Family::draw(rng).draw_key(rng),
            Work::Mutexes => mutex::Mutex::draw(rng).row(),
            Work::Counters => counters::draw_key(rng),
            Work::Additions => additions::draw_key(rng),
            Work::Sessions(_) => Row::draw(rng).key(),
        }
    }
    /// Cuts a range, gives its lease away or moves a replica. It may fail, or be done already: the run goes on.
    async fn administer(&self, client: &SimClient, rng: &mut StdRng) {
        let key = self.draw_key(rng);
        let stores = self.cluster.stores();
        let one = stores[rng.random_range(0..stores.len())].0;
        let request = match rng.random_range(0..4) {
            0 => {
                self.splits.fetch_add(1, Ordering::Relaxed);
                Request::AdminSplit(AdminSplit { key })
            }
            1 => {
                self.transfers.fetch_add(1, Ordering::Relaxed);
                Request::AdminTransferLease(AdminTransferLease { key, target_store: one })
            }
            // One votes in the place of another, which goes, or stays as a non-voter. Refused if that one votes already.
            kind => {
                let Some((voter, seen)) = voter(client, rng, &key).await else { return };
                // Who has seen that it is changing may change that too.
                let generation = if rng.random() { seen } else { 0 };
                let to = if kind == 2 { ReplicaKind::Leaving } else { ReplicaKind::NonVoter };
                let changes = [(StoreId(one), ReplicaKind::Voter), (voter, to)];
                let changes = changes.map(|(store, to)| ReplicaChange::new(store, to)).to_vec();
                Request::AdminChangeReplicas(AdminChangeReplicas { key, generation, changes })
            }
        };
        drop(client.process.db.send(vec![request], ADMIN_MS).await);
    }

    /// Reads all that is there and judges it, and what clients saw before.
    ///
    /// # Errors
    /// What was wrong.
    pub async fn judge(&self, client: &mut SimClient) -> Result<(), String> {
        if matches!(self.work, Work::Sessions(_)) {
            return retry(async || self.sessions.judge(&client.process.db).await).await;
        }
        retry(async || self.bank.audit(client).await)
            .await?
            .map_err(|w| format!("the last audit saw {} instead of {}", w.seen, w.expected))?;
        retry(async || self.tokens.audit(client).await).await??;
        if self.work == Work::Families {
            retry(async || self.orphans.audit_all(client).await).await?;
        }
        if self.work == Work::Additions {
            retry(async || self.additions.judge(&client.process.db).await).await??;
        }
        if self.work == Work::Mutexes {
            retry(async || mutex::judge(&client.process.db).await).await?;
        }
        let mut found = [Vec::new(), Vec::new()];
        for (table, found) in ledger::TABLES.iter().zip(&mut found) {
            *found = retry(async || {
                let mut txn = client.begin().await?;
                txn.scan(table, 0, i64::MAX - 1).await
            })
            .await?;
        }
        self.ledger.check(&found)
    }
    /// Judges what clients saw during the run. `strict`: also against the order in real time over several keys, which holds
    /// without commit wait only where clocks agree.
    ///
    /// # Errors
    /// What was wrong.
    pub fn judge_histories(&self, strict: bool) -> Result<(), String> {
        linearizable::check(self.history.take()).map_err(|v| v.to_string())?;
        match self.weakest {
            Isolation::Serializable => self.transactions.check(strict),
            Isolation::RepeatableRead => self.transactions.check_as("snapshot-isolation"),
            Isolation::ReadCommitted => self.transactions.check_as("read-committed"),
        }
    }
}

/// Repeats what may be repeated.
async fn retry<T>(mut what: impl AsyncFnMut() -> Result<T, ClientError>) -> Result<T, String> {
    loop {
        match what().await {
            Ok(value) => return Ok(value),
            Err(ClientError::Fatal(m)) => return Err(m),
            Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
        }
    }
}
