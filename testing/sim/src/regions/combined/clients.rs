//! The clients of the combined scenario. They run the transactions of [`crate::sessions`], whose history is checked for serializability.

use crate::{
    client::SimClient,
    cluster::Cluster,
    disk::Life,
    network::Network,
    planted::Planted,
    sessions::{Mix, Sessions},
};
use parking_lot::Mutex;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::{
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::{task::JoinHandle, time::sleep};

/// The region of each client.
const REGIONS: [&str; 3] = ["eu", "us", "ap"];
const MIXES: [Mix; 4] = [Mix::Everything, Mix::Conflicts, Mix::Transfers, Mix::Cursors];
/// A run lasts for minutes of virtual time. To keep it cheap, clients work together in short bursts, and slowly in between.
const BURST_EVERY: Duration = Duration::from_secs(2);
const BURST: Duration = Duration::from_millis(150);
const PAUSE_MS: Range<u64> = 0..6_000;

pub struct Clients {
    cluster: Arc<Cluster>,
    network: Network,
    sessions: Mutex<Arc<Sessions>>,
    tasks: Mutex<Vec<JoinHandle<()>>>,
    /// Every process that a client has started, since a process outlives its client's task.
    processes: Mutex<Vec<Life>>,
    is_stopping: AtomicBool,
    next_number: AtomicU64,
}

impl Clients {
    pub fn new(cluster: Arc<Cluster>, network: Network) -> Arc<Clients> {
        Arc::new(Clients {
            sessions: Mutex::new(Arc::new(Sessions::new(cluster.clone(), Planted::Nothing))),
            cluster,
            network,
            tasks: Mutex::default(),
            processes: Mutex::default(),
            is_stopping: AtomicBool::new(false),
            next_number: AtomicU64::new(1),
        })
    }

    pub fn sessions(&self) -> Arc<Sessions> {
        self.sessions.lock().clone()
    }

    pub fn start(self: &Arc<Self>) {
        self.is_stopping.store(false, Ordering::Relaxed);
        let tasks =
            (0..).zip(REGIONS).map(|(number, region)| tokio::spawn(self.clone().work(number, region)));
        *self.tasks.lock() = tasks.collect();
    }

    /// Tells the clients to stop after their transactions, and returns whether all have stopped.
    pub fn stop(&self) -> bool {
        self.is_stopping.store(true, Ordering::Relaxed);
        self.tasks.lock().iter().all(JoinHandle::is_finished)
    }

    /// Ends all client processes in the middle of their transactions, and forgets their history.
    pub fn kill(&self) {
        self.processes.lock().drain(..).for_each(|life| life.end());
        self.tasks.lock().drain(..).for_each(|task| task.abort());
        *self.sessions.lock() = Arc::new(Sessions::new(self.cluster.clone(), Planted::Nothing));
    }

    async fn work(self: Arc<Self>, number: u64, region: &'static str) {
        let mut rng = StdRng::seed_from_u64(self.cluster.draw(|rng| rng.random()));
        let clients = self.clone();
        let start_process = move || {
            let process = clients.cluster.process(&clients.network, number, region);
            clients.processes.lock().push(process.life.clone());
            process
        };
        let (mut client, sessions) =
            (SimClient::new(Box::new(start_process), rng.random(), true), self.sessions());

        while !self.is_stopping.load(Ordering::Relaxed) {
            let mix = MIXES[rng.random_range(0..MIXES.len())];
            let number = self.next_number.fetch_add(1, Ordering::Relaxed);
            if let Err(violation) = sessions.step(mix, &mut client, &mut rng, number).await {
                return self.cluster.fail(violation);
            }

            let since_burst = since_burst(&self.cluster);
            if since_burst > BURST {
                sleep(Duration::from_millis(rng.random_range(PAUSE_MS)).min(BURST_EVERY - since_burst)).await;
            }
        }
    }
}

fn since_burst(cluster: &Cluster) -> Duration {
    Duration::from_nanos(cluster.time().elapsed_ns() % BURST_EVERY.as_nanos() as u64)
}

/// Waits for a random moment of the next burst, so that the caller's next action meets concurrent transactions.
pub async fn await_burst(cluster: &Cluster) {
    let offset = cluster.draw(|rng| rng.random_range(Duration::ZERO..BURST));
    sleep(BURST_EVERY - since_burst(cluster) + offset).await;
}
