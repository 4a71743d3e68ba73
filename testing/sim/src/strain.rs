//! Faults that break nothing and then pass: a wrong clock, tasks that run late, disks that hang, processes that stand still.

use crate::{clock::Time, cluster::Cluster, disk::SYNC_US_MAX, steps::Crash, wires::FIRST_CLIENT};
use kv::transaction::{ENDED_KEPT_MS, HEARTBEAT_EXPIRY_MS};
use rand::{RngExt, rngs::StdRng, seq::SliceRandom};
use std::{ops::Range, time::Duration};
use tokio::time::{Instant, advance, sleep};

/// By how much a clock is wrong, either way.
const CLOCK_ERRORS_MS: [i64; 3] = [3_000, 60_000, 3_600_000];
/// How late a round of the scheduler may end in a spell of overload.
const LATENESS_MS_MAX: [u64; 4] = [5, 50, 400, 6_000];
/// How long disks hang: more than a thousand ticks of a Raft group.
const HANG_S: Range<u64> = 110..140;
/// The collector has passed several times after it may take what the pause began with.
const PAUSE: Duration = Duration::from_millis(ENDED_KEPT_MS + 60_000);
/// Time for a client to come to a commit, and for others to take it for dead.
const ABORTED_WITHIN: Duration = Duration::from_millis(HEARTBEAT_EXPIRY_MS + 2_000);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strain {
    None,
    /// One clock after the other, of a cell or a client, is far out of bounds for some seconds.
    WrongClocks,
    /// All tasks of all processes run late, as on a starved machine, and disks are slow.
    Overload,
    /// The logs of several cells finish no sync for minutes.
    HungDisks,
    /// The clients and a cell stand still for longer than records, markers, votes and old versions are kept.
    LongPauses,
}

impl Strain {
    /// Strains the cluster for at least `time`, and leaves everything sound.
    pub async fn apply(self, cluster: &Cluster, clients: u64, time: Duration, rng: &mut StdRng) {
        let until = Instant::now() + time;
        while Instant::now() < until {
            sleep(Duration::from_millis(rng.random_range(100..1_500))).await;
            match self {
                Strain::None => tokio::time::sleep_until(until).await,
                Strain::WrongClocks => set_clock_wrong(cluster, clients, rng).await,
                Strain::Overload => overload(cluster, rng).await,
                Strain::HungDisks => hang_disks(cluster, rng).await,
                Strain::LongPauses => pause_long(cluster, clients, rng).await,
            }
        }
    }
}

async fn set_clock_wrong(cluster: &Cluster, clients: u64, rng: &mut StdRng) {
    let hosts = cluster.hosts();
    let host = rng.random_ratio(2, 3).then(|| hosts[rng.random_range(0..hosts.len())]);
    let node = host.map_or_else(|| FIRST_CLIENT + rng.random_range(0..clients), |host| host.0);
    let sign = if rng.random() { 1 } else { -1 };
    let error_ms = sign * CLOCK_ERRORS_MS[rng.random_range(0..CLOCK_ERRORS_MS.len())];

    cluster.trace.event(format_args!("clock of {node} is wrong by {error_ms} ms"));
    cluster.tally.count("wrong clocks");
    cluster.clocks.set_error_ms(node, error_ms);
    if let Some(host) = host.filter(|_| rng.random_ratio(1, 3)) {
        // It starts again with the wrong time, so it sees no step.
        cluster.crash(host, Crash::Process);
    }

    sleep(Duration::from_millis(rng.random_range(50..5_000))).await;
    cluster.trace.event(format_args!("clock of {node} is right"));
    cluster.clocks.set_error_ms(node, 0);
}

async fn overload(cluster: &Cluster, rng: &mut StdRng) {
    let late_ms_max = LATENESS_MS_MAX[rng.random_range(0..LATENESS_MS_MAX.len())];
    let until =
        Instant::now() + Duration::from_millis(rng.random_range(1_000..3_000 + 25 * late_ms_max.min(1_000)));
    cluster.trace.event(format_args!("tasks run up to {late_ms_max} ms late"));
    cluster.tally.count("overloads");

    let set_syncs = |us| cluster.hosts().into_iter().for_each(|host| cluster.disk(host).set_sync_us_max(us));
    set_syncs(SYNC_US_MAX + late_ms_max.min(1_000) * 1_000);
    while Instant::now() < until {
        let late = Duration::from_millis(rng.random_range(1..=late_ms_max));
        match cluster.time() {
            // Time passes although tasks are ready: timers fire before the work that they bound has had its turn.
            Time::OneRuntime(_) => advance(late).await,
            // turmoil owns the time of its hosts, so only the disks are slow.
            Time::Hosts(_) => sleep(late).await,
        }
    }
    set_syncs(SYNC_US_MAX);
}

async fn hang_disks(cluster: &Cluster, rng: &mut StdRng) {
    let mut hosts = cluster.hosts();
    hosts.shuffle(rng);
    hosts.truncate(rng.random_range(hosts.len() / 2..=hosts.len()));
    let time = Duration::from_secs(rng.random_range(HANG_S));

    cluster.trace.event(format_args!("syncs of {hosts:?} hang for {time:?}"));
    for host in hosts {
        cluster.tally.count("hung disks");
        cluster.disk(host).hang(cluster.time(), time);
    }

    // The groups that these cells lead must elect, and a replica does nothing else while it saves a vote.
    for host in cluster.hosts().into_iter().filter(|_| rng.random_ratio(2, 3)) {
        cluster.crash(host, Crash::Process);
    }
    sleep(time).await;
}

/// Stops one client after the other, so that those who still work meet the locks of the others and abort their transactions.
async fn pause_long(cluster: &Cluster, clients: u64, rng: &mut StdRng) {
    // The cell stops when it can no longer keep the first clients from their commits, and while a client still sends to it.
    let (hosts, with_client) = (cluster.hosts(), rng.random_range(clients / 2..clients - 1));
    for client in 0..clients {
        cluster.trace.event(format_args!("client {client} stands still"));
        cluster.tally.count("paused clients");
        let pause = cluster.pauses.of_client(client);
        pause.make_due(PAUSE);
        // The first ones stop just before a commit, where it is most harmful. The others stop wherever they are.
        if client < clients / 2 {
            sleep(ABORTED_WITHIN).await;
        }
        pause.begin_if_due();

        if client == with_client {
            let host = hosts[rng.random_range(0..hosts.len())];
            cluster.trace.event(format_args!("{host} stands still"));
            cluster.tally.count("paused cells");
            cluster.pauses.pause_cell(host.0, PAUSE);
        }
        sleep(Duration::from_millis(rng.random_range(100..3_000))).await;
    }
    sleep(PAUSE).await;
}
