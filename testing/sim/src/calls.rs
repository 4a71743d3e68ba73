//! Runs a seed with function calls for a network, on one runtime whose clock jumps to the next timer when nobody can go on.

use crate::{
    clock::Time,
    cluster::Cluster,
    conductor::{Act, Conductor, Harm, Phase},
    network::Network,
    story::{CLIENTS, Failure, Options, Play, Report},
    trace::Trace,
    wires::{Host, Node, Stage, Weather, Wires, address_book},
};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::sync::Arc;
use tokio::{runtime::RngSeed, task::JoinHandle, time::Instant};

struct Calls {
    cluster: Arc<Cluster>,
    network: Network,
}

impl Stage for Calls {
    fn start(&mut self, host: Host) {
        let life = self.cluster.begin(host);
        let (cluster, network) = (self.cluster.clone(), self.network.clone());
        tokio::spawn(async move {
            let port = network.seen_from(host.0, life.clone(), address_book());
            let clock = cluster.clock_of(host);
            if let Some(node) = cluster.open(host, &life, clock, port).await {
                network.join(host, node.clone(), life.clone());
                cluster.live(host, &life, &node).await;
            }
        });
    }
    fn bury(&mut self, host: Host) {
        self.network.leave(host);
    }
    fn part(&mut self, from: Node, to: Node) {
        self.network.part(from, to);
    }
    fn heal(&mut self) {
        self.network.heal();
    }
    fn set_weather(&mut self, weather: Weather) {
        self.network.set_weather(weather);
    }
}

/// # Errors
/// What was wrong.
pub fn run(seed: u64, options: &Options) -> Result<Report, Failure> {
    in_virtual_time(seed, play(seed, *options))
}

/// Runs a story on a runtime of its own, whose randomness comes from the seed.
pub fn in_virtual_time<T>(seed: u64, story: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .rng_seed(RngSeed::from_bytes(&seed.to_be_bytes()))
        .build()
        .map_err(|e| Failure::Wrong(format!("tokio does not start: {e}")))?;
    runtime.block_on(cell::raft::scope(seed, Box::pin(story)))
}

async fn play(seed: u64, options: Options) -> Result<Report, Failure> {
    let mut rng = StdRng::seed_from_u64(seed ^ 0x5EED);
    let time = Time::OneRuntime(Instant::now());
    let trace = Trace::new(time.clone());
    let cluster =
        Cluster::new(rng.random(), options.layout(seed), Play::is_skewed(seed), time, trace.clone());
    let network = Network::new(rng.random(), trace).with_pauses(cluster.pauses.clone());
    let play = Play::new(cluster.clone(), options);

    let conducting = conduct(cluster, network.clone(), play.act.clone(), rng.random());
    let wires: Arc<dyn Wires> = Arc::new(network);
    for number in 0..CLIENTS {
        tokio::spawn(play.clone().work(wires.clone(), number, rng.random()));
    }
    play.tell(wires, rng.random()).await?;
    play.act.set(Phase::End);
    let harm = conducting.await.map_err(|e| Failure::Wrong(format!("the conductor panicked: {e}")))?;
    play.report(harm)
}

/// Starts the cells and harms them as `act` says, until its end. Call it before any virtual time has passed.
pub fn conduct(cluster: Arc<Cluster>, network: Network, act: Act, seed: u64) -> JoinHandle<Harm> {
    let started = Instant::now();
    let mut conductor = Conductor::new(cluster.clone(), CLIENTS, act.clone(), seed);
    let mut stage = Calls { cluster, network };
    tokio::spawn(async move {
        while act.phase() != Phase::End {
            let next = conductor.turn(&mut stage);
            tokio::time::sleep_until(started + next).await;
        }
        conductor.harm
    })
}
