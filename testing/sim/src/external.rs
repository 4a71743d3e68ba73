//! External consistency: a transaction has a later timestamp than all that were acknowledged before it began, and sees them.
//!
//! Each node's clock is off by up to the error that it claims. Writers share no key, so only the wait can order them. Processes take
//! turns, because the hybrid clock of a busy one follows the fastest clock of the cluster and would hide a wrong order.

use crate::{
    calls,
    clock::Time,
    cluster::{Cluster, HOME, Layout, OPEN, Process},
    conductor::{Act, Phase},
    network::Network,
    story::Failure,
    trace::Trace,
    wires::{FIRST_CLIENT, Node},
};
use futures::future::try_join_all;
use kv::{DomicileDescriptor, DomicileId, Key, Timestamp, key};
use parking_lot::Mutex;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::time::Duration;
use tokio::time::{Instant, timeout};
use txn::{TxnError, TxnErrorKind, TxnOptions};

/// Ordered pairs of one seed.
pub const PAIRS: u64 = LANES * TURNS;

/// Chains of transactions that run side by side.
const LANES: u64 = 8;
const TURNS: u64 = 250;
const PROCESSES_PER_LANE: u64 = 3;
/// From this turn on one process has no source of time.
const SOURCE_GOES_AT: u64 = TURNS - 15;
const DOMICILES: u32 = 3;
const ERROR_MS_MAX: i64 = 40;
const RUN_MAX: Duration = Duration::from_secs(600);
const LAYOUT: Layout = Layout { regions: &[HOME; 4], lost_after: RUN_MAX, collect_after: RUN_MAX };

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    Kept,
    /// Planted fault: a transaction begins at its clock's `latest`, but is acknowledged before `earliest` has passed that.
    TakenOut,
}

struct Story<'a> {
    cluster: &'a Cluster,
    wait: Wait,
    /// The latest timestamp that a client has heard of.
    acknowledged: Mutex<Timestamp>,
    violations: Mutex<Vec<String>>,
}

/// Returns the violations of the order.
///
/// # Errors
/// Anything else has gone wrong.
pub fn run(seed: u64, wait: Wait) -> Result<Vec<String>, Failure> {
    calls::in_virtual_time(seed, async move {
        let told = timeout(RUN_MAX, tell(seed, wait)).await;
        told.unwrap_or_else(|_| Err(Failure::Stuck("the story does not end".to_owned())))
    })
}

async fn tell(seed: u64, wait: Wait) -> Result<Vec<String>, Failure> {
    let mut rng = StdRng::seed_from_u64(seed);
    let time = Time::OneRuntime(Instant::now());
    let trace = Trace::new(time.clone());
    let cluster = Cluster::new(rng.random(), LAYOUT, false, time, trace.clone());
    let clients = LANES * PROCESSES_PER_LANE;
    for node in cluster.hosts().into_iter().map(|host| host.0).chain(FIRST_CLIENT..FIRST_CLIENT + clients) {
        skew_within_error(&cluster, node, &mut rng);
    }

    let (network, act) = (Network::new(rng.random(), trace), Act::default());
    act.set(Phase::Calm);
    calls::conduct(cluster.clone(), network.clone(), act.clone(), rng.random());
    let domicile = |at: u32| DomicileDescriptor {
        domicile_id: OPEN.0 + at,
        name: format!("home {at}"),
        voters: 3,
        ..Default::default()
    };
    let admin = cluster.process(&network, clients, HOME);
    cluster.boot(&network, &admin, (0..DOMICILES).map(domicile).collect()).await.map_err(Failure::Wrong)?;

    let processes: Vec<Process> =
        (0..clients).map(|number| cluster.process(&network, number, HOME)).collect();
    let story =
        Story { cluster: &cluster, wait, acknowledged: Mutex::default(), violations: Mutex::default() };
    let lanes = processes.chunks(PROCESSES_PER_LANE as usize).zip(0..);
    try_join_all(lanes.map(|(processes, lane)| story.lane(lane, processes))).await?;

    act.set(Phase::End);
    let violations = story.violations.into_inner();
    cluster.failure().map_or(Ok(violations), |failure| Err(Failure::Wrong(failure)))
}

/// Most clocks are as wrong as they may be.
fn skew_within_error(cluster: &Cluster, node: Node, rng: &mut StdRng) {
    let error_ms = rng.random_range(1..=ERROR_MS_MAX);
    let skews_ms = [-error_ms, error_ms, rng.random_range(-error_ms..=error_ms)];
    cluster.clocks.set_error_ms(node, skews_ms[rng.random_range(0..skews_ms.len())]);
    cluster.clocks.claim_ms(node, Some(error_ms.unsigned_abs()));
}

fn key_of(lane: u64, turn: u64) -> Key {
    let mut key = key::index_prefix(DomicileId(OPEN.0 + (lane + turn / 2) as u32 % DOMICILES), 1, 1);
    key.extend([lane, turn].into_iter().flat_map(u64::to_be_bytes));
    key.into()
}

impl Story<'_> {
    /// Each transaction but the first makes a pair with the one before it. Every fifth only reads what that one has written.
    async fn lane(&self, lane: u64, processes: &[Process]) -> Result<(), Failure> {
        for (turn, process) in (0..=TURNS).zip(processes.iter().cycle()) {
            if lane == 0 && turn == SOURCE_GOES_AT {
                self.cluster.clocks.claim_ms(FIRST_CLIENT, None);
            }

            let before = *self.acknowledged.lock();
            let mut done = self.transact(process, lane, turn).await;
            while done.as_ref().is_err_and(|error| error.kind() == TxnErrorKind::Restart) {
                done = self.transact(process, lane, turn).await;
            }
            let at = done.map_err(|error| Failure::Wrong(format!("lane {lane}, turn {turn}: {error}")))?;
            if at <= before {
                self.violations.lock().push(format!("lane {lane}, turn {turn}: {at} follows {before}"));
            }
            self.acknowledged.lock().forward(at);
        }
        Ok(())
    }

    async fn transact(&self, process: &Process, lane: u64, turn: u64) -> Result<Timestamp, TxnError> {
        let options = match self.wait {
            Wait::Kept => TxnOptions { is_external: true, ..Default::default() },
            Wait::TakenOut => TxnOptions { not_before: process.db.clock().latest(), ..Default::default() },
        };
        let txn = process.db.begin(options);
        if turn % 5 != 4 {
            txn.put(key_of(lane, turn), vec![1u8]).await?;
        } else if txn.get(key_of(lane, turn - 1)).await?.is_none() {
            self.violations.lock().push(format!("lane {lane}, turn {turn}: the write before it is missing"));
        }
        Ok(txn.commit().await?.commit_ts)
    }
}
