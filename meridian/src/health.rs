//! `/metrics`, `/healthz` and `/readyz` on a listener of their own, in every long-running role.
//!
//! They have a thread of their own, so a process that is merely busy answers its probes, and one that is stuck says why.

use crate::watchdog;
use axum::{Router, extract::State, http::StatusCode, routing::get};
use parking_lot::Mutex;
use prometheus::{Encoder, Registry, TextEncoder, proto::MetricFamily};
use runtime::{Clock, watch};
use std::collections::BTreeMap;
use std::{
    net::SocketAddr,
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};
use tokio::{net::TcpListener, runtime::Builder};
use tokio_util::sync::CancellationToken;

/// Threads that gather metrics or check readiness at one time.
const READERS_MAX: usize = 4;

/// Says whether the process can serve, and why not.
pub type Ready = Arc<dyn Fn() -> Result<(), String> + Send + Sync>;

#[derive(Clone)]
struct Shared {
    registries: Arc<[Registry]>,
    ready: Ready,
}

/// Serves what all registries hold until `stop`; returns the bound address at once.
///
/// # Errors
/// The address cannot be bound.
pub async fn serve(
    address: SocketAddr,
    registries: Vec<Registry>,
    ready: Ready,
    stop: CancellationToken,
) -> anyhow::Result<SocketAddr> {
    let listener = TcpListener::bind(address).await.map_err(|e| {
        anyhow::anyhow!("cannot listen on {address} for metrics: {e}; choose another --listen-http")
    })?;
    let bound = listener.local_addr()?;
    let app = Router::new()
        .route("/metrics", get(metrics))
        .route("/healthz", get(healthz))
        .route("/readyz", get(readyz))
        .with_state(Shared { registries: registries.into(), ready });

    let listener = listener.into_std()?;
    let serve = move || {
        let runtime = Builder::new_current_thread().max_blocking_threads(READERS_MAX).enable_all().build()?;
        runtime.block_on(async {
            axum::serve(TcpListener::from_std(listener)?, app)
                .with_graceful_shutdown(stop.cancelled_owned())
                .await
        })
    };
    watch::thread("http", || serve().unwrap_or_else(|error: std::io::Error| watch::died("http", error)))?;
    Ok(bound)
}

/// Metrics and readiness read the state of cells, which may be locked by a thread that is stuck.
async fn aside<T: Send + 'static>(read: impl FnOnce() -> T + Send + 'static) -> Result<T, String> {
    tokio::task::spawn_blocking(read).await.map_err(|error| error.to_string())
}

async fn metrics(State(shared): State<Shared>) -> Result<Vec<u8>, (StatusCode, String)> {
    let text = aside(move || gather(&shared.registries)).await.flatten();
    text.map_err(|why| (StatusCode::INTERNAL_SERVER_ERROR, format!("{why}\n")))
}

fn gather(registries: &[Registry]) -> Result<Vec<u8>, String> {
    let mut out = Vec::new();
    // Routers of several regions have the same families, told apart by labels: each family is printed once.
    let mut families: BTreeMap<String, MetricFamily> = BTreeMap::new();
    let of_process = watchdog::metrics().into_iter().chain(crate::admission_metrics::families());
    for mut family in registries.iter().flat_map(Registry::gather).chain(of_process) {
        match families.get_mut(family.name()) {
            Some(known) => known.mut_metric().extend(family.take_metric()),
            None => drop(families.insert(family.name().to_owned(), family)),
        }
    }
    let families: Vec<MetricFamily> = families.into_values().collect();
    TextEncoder::new().encode(&families, &mut out).map_err(|e| e.to_string())?;
    Ok(out)
}

async fn healthz() -> (StatusCode, String) {
    match watchdog::found().health() {
        Ok(()) => (StatusCode::OK, "ok\n".to_owned()),
        Err(why) => (StatusCode::SERVICE_UNAVAILABLE, format!("unhealthy: {why}\n")),
    }
}

async fn readyz(State(shared): State<Shared>) -> (StatusCode, String) {
    let ready = async {
        watchdog::found().readiness()?;
        aside(move || (shared.ready)()).await?
    };
    match ready.await {
        Ok(()) => (StatusCode::OK, "ready\n".to_owned()),
        Err(why) => (StatusCode::SERVICE_UNAVAILABLE, format!("not ready: {why}\n")),
    }
}

/// How long a proof that the process can serve holds.
const PROOF_LASTS: Duration = Duration::from_secs(10);

enum Proof {
    /// None yet, and why.
    Missing(String),
    Given(Instant),
    /// All that it needs is in this process.
    Lasting,
}

/// Whether a process can serve, by what it last proved.
pub struct Readiness {
    proof: Mutex<Proof>,
    clock: OnceLock<Arc<Clock>>,
    stopping: CancellationToken,
}

impl Readiness {
    /// Not ready, for the reason given; never again once `stopping` is cancelled.
    pub fn new(why: &str, stopping: CancellationToken) -> Arc<Readiness> {
        Arc::new(Readiness {
            proof: Mutex::new(Proof::Missing(why.to_owned())),
            clock: OnceLock::new(),
            stopping,
        })
    }

    /// From now on the process is not ready while it distrusts this clock.
    pub fn needs_clock(&self, clock: &Arc<Clock>) {
        self.clock.get_or_init(|| clock.clone());
    }

    /// Says what the process waits for before the first proof.
    pub fn waits_for(&self, why: &str) {
        *self.proof.lock() = Proof::Missing(why.to_owned());
    }
    /// It has just done what needs a working cluster.
    pub fn proved(&self) {
        *self.proof.lock() = Proof::Given(Instant::now());
    }
    /// It is ready until it stops.
    pub fn lasts(&self) {
        *self.proof.lock() = Proof::Lasting;
    }
    /// # Errors
    /// Why it is not ready.
    pub fn check(&self) -> Result<(), String> {
        if self.stopping.is_cancelled() {
            return Err("stopping".to_owned());
        }
        if let Some(clock) = self.clock.get() {
            clock.check().map_err(|fault| fault.to_string())?;
        }
        match &*self.proof.lock() {
            Proof::Missing(why) => Err(why.clone()),
            Proof::Given(at) if at.elapsed() > PROOF_LASTS => {
                Err(format!("the system domicile has not answered for {} s", at.elapsed().as_secs()))
            }
            Proof::Given(_) | Proof::Lasting => Ok(()),
        }
    }
}
