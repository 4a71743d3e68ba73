//! The router: accepts connections, knows its sessions, cancels statements, stops in order.

pub use crate::access::proxy::Endpoints;
use crate::access::proxy::Proxies;
use crate::access::{KeyAccess, Login, Policies};
use crate::admission::{Admission, RESERVED_SLOTS};
use crate::auth;
use crate::backends::{Backend, Relays, Signal, ask};
use crate::distances::Distances;
use crate::driver::Driver;
use crate::faults::FaultInjector;
use crate::history::History;
use crate::metrics::Metrics;
use crate::residency::ResidencyReports;
use crate::session::Session;
use crate::session::shared::SessionShared;
use crate::signals::{Demand, Signals};
use crate::wire::Socket;
use catalog::descriptor::TemporarySession;
use futures::future::BoxFuture;
use kv::figures::{FigureSource, Topics};
use parking_lot::Mutex;
use schema::CatalogStore;
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use tables::VirtualCatalog;
use tables::activity::RouterReport;
use tables::activity::statistics::Statistics;
use tables::activity::tenants::TenantLoad;
use tables::compiled::row_ids::RowIds;
use tables::error::{SqlError, SqlState};
use tables::policy::Monitor;
use tables::query::QueryRunner;
use tokio::io::DuplexStream;
use tokio::net::TcpListener;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use txn::Db;

/// How a router is set up.
pub struct RouterOptions {
    /// Of this router in the cluster; in cancel keys.
    pub router_id: u64,
    /// Where it stands (`gateway_region()`); empty: not told.
    pub region: String,
    /// Its clients may as well have reached a router of another region, so its region says nothing about their rows.
    pub has_shared_address: bool,
    /// Absent: no TLS.
    pub tls: Option<Arc<proto::TlsFiles>>,
    /// Refuse clients without TLS.
    pub tls_required: bool,
    /// A superuser must show an admin certificate of this cluster besides the password.
    pub superuser_certificate_required: bool,
    pub log_connections: bool,
    /// The places from which it may load the keys of token providers.
    pub key_access: KeyAccess,
    /// Whether `statistics::upkeep` analyses the tables that sessions change.
    pub auto_analyze: bool,
    /// The `log_min_duration_statement` with which sessions begin; `None`: off.
    pub slow_statement_ms: Option<u32>,
    /// Unknown to clients and the same in all routers of a cluster: roles that do not exist get their salts from it.
    pub salt_seed: Vec<u8>,
    /// Sessions at most, the slots that are kept for superusers included.
    pub connections_max: usize,
    /// From the connection to the end of authentication.
    pub authentication_timeout: Duration,
    /// How long transactions in progress may take after a request to stop.
    pub drain_timeout: Duration,
    /// Absent: statements on backups are refused.
    pub backups: Option<Arc<dyn schema::Backups>>,
    /// Absent: PURGE DATABASE is refused.
    pub purges: Option<schema::purge::Purges>,
    /// Absent: statements on subscriptions are refused.
    pub subscriptions: Option<Arc<dyn crate::subscriptions::Subscriptions>>,
    /// `None`: replication connections are refused.
    pub replication: Option<Arc<dyn crate::session::ReplicationCommands>>,
    /// `None`: the functions on replication slots are refused.
    pub slots: Option<Arc<dyn crate::session::SlotFunctions>>,
    /// `None`: `meridian_inject_fault` is refused.
    pub faults: Option<Arc<dyn FaultInjector>>,
    /// `None`: `meridian_residency_report` is refused.
    pub residency: Option<Arc<dyn ResidencyReports>>,
}

impl Default for RouterOptions {
    fn default() -> Self {
        RouterOptions {
            router_id: 1,
            region: String::new(),
            has_shared_address: false,
            tls: None,
            tls_required: false,
            superuser_certificate_required: false,
            log_connections: false,
            key_access: KeyAccess::default(),
            auto_analyze: false,
            slow_statement_ms: None,
            salt_seed: rand::random::<[u8; 16]>().to_vec(),
            connections_max: 500 + RESERVED_SLOTS,
            authentication_timeout: Duration::from_secs(60),
            drain_timeout: Duration::from_secs(10),
            backups: None,
            purges: None,
            subscriptions: None,
            replication: None,
            slots: None,
            faults: None,
            residency: None,
        }
    }
}

/// What all sessions of a router share.
pub struct Services {
    pub db: Db,
    pub catalog: Arc<dyn CatalogStore>,
    pub runner: Arc<dyn QueryRunner>,
    pub virtuals: Arc<dyn VirtualCatalog>,
    pub metrics: Arc<Metrics>,
    pub monitor: Monitor,
    pub statistics: Statistics,
    pub distances: Distances,
    /// Set by whoever samples the load of this router.
    pub figures: OnceLock<FigureSource>,
    pub(crate) history: History,
    pub(crate) erasures: crate::erasures::Erasures,
    pub(crate) tenant_loads: crate::tenant_loads::TenantLoads,
    pub row_ids: Arc<RowIds>,
    pub(crate) analyses: Arc<crate::statistics::Cache>,
    pub(crate) changes: crate::statistics::Changes,
    pub(crate) notifications: Arc<crate::notifications::hub::Hub>,
    pub admission: Admission,
    pub policies: Policies,
    /// Admits statements, as `admission` does connections.
    pub controller: Arc<runtime::admission::Admission>,
    pub options: RouterOptions,
    /// Microseconds since 2000-01-01.
    pub started_micros: i64,
    sessions: Mutex<HashMap<i32, Arc<SessionHandle>>>,
    next_session: AtomicU32,
    /// The way to other routers; `backends::listen` sets it.
    pub(crate) relays: OnceLock<Arc<dyn Relays>>,
    pub(crate) passing_cancels: Semaphore,
    stop: CancellationToken,
}

/// A client that has reached another port of this process, such as that of the console.
#[derive(Clone, Copy)]
pub struct Proxied {
    pub endpoints: Endpoints,
    /// On its way to that port.
    pub is_encrypted: bool,
}

/// The source from which a router learns the address of a connection's client.
#[derive(Clone)]
enum Origin {
    Direct,
    OtherPort(Proxied),
    /// The connection begins with a PROXY header.
    LoadBalancer(Arc<Proxies>),
}

/// A session as others reach it: cancel requests, `pg_terminate_backend`.
pub struct SessionHandle {
    pub pid: i32,
    pub user_id: u32,
    secret: Vec<u8>,
    pub(crate) endpoints: Option<Endpoints>,
    /// `None` for the session of a job.
    pub(crate) login: Option<Login>,
    /// It has been terminated for the `session_max` of its token provider.
    has_expired: AtomicBool,
    is_of_console: AtomicBool,
    pub(crate) signals: Arc<Signals>,
    /// Of its session, once it runs.
    shared: OnceLock<Weak<SessionShared>>,
    /// Set if a job drives the session, instead of a client.
    pub(crate) driver: OnceLock<Arc<dyn Driver>>,
}

impl SessionHandle {
    pub(crate) fn secret(&self) -> &[u8] {
        &self.secret
    }
    /// Lets others see what the session does.
    pub(crate) fn show(&self, shared: &Arc<SessionShared>) {
        // A handle has one session.
        let _ = self.shared.set(Arc::downgrade(shared));
    }

    /// The error with which the session ends, if it has reached the `session_max` of its token provider.
    pub(crate) fn expiry(&self) -> Option<SqlError> {
        self.has_expired.load(Ordering::SeqCst).then(|| {
            SqlError::fatal(
                SqlState::ADMIN_SHUTDOWN,
                "terminating connection due to the session_max of its token provider",
            )
            .with_hint("Connect again with a new token.")
        })
    }

    pub fn is_terminated(&self) -> bool {
        self.signals.has(Demand::Terminate)
    }
}

/// Makes a session known; forgets it when dropped.
pub struct Registration {
    services: Arc<Services>,
    pub handle: Arc<SessionHandle>,
}

impl Drop for Registration {
    fn drop(&mut self) {
        self.services.sessions.lock().remove(&self.handle.pid);
        self.services.metrics.connections.dec();
    }
}

/// Bits of a process id that number the session; those above number the router (its low bits).
pub(crate) const PID_SESSION_BITS: u32 = 20;
pub(crate) const PID_ROUTER_MASK: u64 = 0x7FF;
/// Bytes of secret in a cancel key of protocol 3.2, after the router's 8.
const SECRET_BYTES: usize = 24;
/// How long a router that stops tries to give up its lease on the catalog.
const RELEASE_WAIT: Duration = Duration::from_secs(1);
/// Between two looks whether the last client has gone.
const LINGER_POLL: Duration = Duration::from_millis(100);

impl Services {
    /// What a survey learns of this router itself.
    pub(crate) fn report(&self, wanted: Option<Topics>) -> RouterReport {
        let micros = |(region, took): (String, Duration)| (region, took.as_micros() as u64);
        RouterReport {
            router_id: self.options.router_id,
            region: self.options.region.clone(),
            clock: self.db.clock().report(),
            round_trips_us: self.distances.measured().into_iter().map(micros).collect(),
            figures: wanted.zip(self.figures.get()).map(|(topics, source)| source(topics)),
        }
    }

    /// The busiest of the tenants that it has worked for.
    pub(crate) fn tenants(&self) -> Vec<TenantLoad> {
        let own = |load: TenantLoad| TenantLoad {
            router_id: self.options.router_id,
            router_region: self.options.region.clone(),
            ..load
        };
        self.tenant_loads
            .report(SessionShared::micros(self.db.clock().now().wall_ns))
            .into_iter()
            .map(own)
            .collect()
    }

    /// Makes a session known. `minor`: of the protocol, which decides how long a cancel key may be.
    pub(crate) fn register(
        self: &Arc<Self>,
        user_id: u32,
        minor: u16,
        endpoints: Option<Endpoints>,
        login: Option<Login>,
    ) -> Registration {
        let router = ((self.options.router_id & PID_ROUTER_MASK) as u32) << PID_SESSION_BITS;
        let secret = if minor >= 2 {
            let mut secret = self.options.router_id.to_be_bytes().to_vec();
            secret.extend_from_slice(&rand::random::<[u8; SECRET_BYTES]>());
            secret
        } else {
            rand::random::<[u8; 4]>().to_vec()
        };
        let mut sessions = self.sessions.lock();
        let pid = loop {
            let n = self.next_session.fetch_add(1, Ordering::Relaxed) & ((1 << PID_SESSION_BITS) - 1);
            let pid = (router | n) as i32;
            if n != 0 && !sessions.contains_key(&pid) {
                break pid;
            }
        };
        let handle = Arc::new(SessionHandle {
            pid,
            user_id,
            secret,
            endpoints,
            login,
            has_expired: AtomicBool::new(false),
            is_of_console: AtomicBool::new(false),
            signals: Arc::default(),
            shared: OnceLock::new(),
            driver: OnceLock::new(),
        });
        if self.stop.is_cancelled() {
            handle.signals.raise(Demand::Drain);
        }
        sessions.insert(pid, handle.clone());
        self.metrics.connections.inc();
        Registration { services: self.clone(), handle }
    }

    /// Cancels the statement that a session of any router runs now, if the key is right. The client waits for the end of its
    /// connection before it sends its next statement, so await this first.
    pub async fn cancel(&self, pid: i32, secret: &[u8]) {
        if !self.cancel_here(pid, secret) {
            ask::cancel(self, pid, secret).await;
        }
    }

    /// Says whether this router has a session with that key.
    pub(crate) fn cancel_here(&self, pid: i32, secret: &[u8]) -> bool {
        let handle = self.sessions.lock().get(&pid).cloned();
        let Some(handle) = handle.filter(|h| constant_time_eq(&h.secret, secret)) else { return false };
        self.metrics.cancels.inc();
        handle.signals.raise(Demand::Cancel);
        true
    }

    /// Names a session for its temporary schema: no other session, before or after, has this name.
    pub fn temporary_session(&self, pid: i32) -> TemporarySession {
        let pid = pid & ((1 << PID_SESSION_BITS) - 1);
        TemporarySession { router_id: self.options.router_id, started_micros: self.started_micros, pid }
    }
    /// What the sessions of this router do.
    pub fn backends(&self) -> Vec<Backend> {
        let handles: Vec<_> = self.sessions.lock().values().cloned().collect();
        let backend = |handle: &Arc<SessionHandle>| {
            let shared = handle.shared.get()?.upgrade()?;
            let client = handle.endpoints.map(|ends| ends.client.to_string()).unwrap_or_default();
            let login = handle.login.as_ref();
            Some(Backend {
                router_id: self.options.router_id,
                client,
                auth_method: login.map(|login| login.method.name().to_owned()),
                identity: login.and_then(Login::identity).map(str::to_owned),
                rule_line: login.and_then(|login| login.rule_line),
                is_of_console: handle.is_of_console.load(Ordering::SeqCst),
                ..shared.backend(handle.user_id)
            })
        };
        handles.iter().filter_map(backend).collect()
    }

    /// The sessions of this router, by process id.
    pub fn sessions(&self) -> Vec<Arc<SessionShared>> {
        let mut all: Vec<_> =
            self.sessions.lock().values().filter_map(|h| h.shared.get()?.upgrade()).collect();
        all.sort_by_key(|session| session.pid);
        all
    }

    /// The connection of a session of this router.
    pub fn endpoints_of(&self, pid: i32) -> Option<Endpoints> {
        self.sessions.lock().get(&pid)?.endpoints
    }

    /// Who logged in to a session of this router.
    pub fn user_of(&self, pid: i32) -> Option<u32> {
        self.sessions.lock().get(&pid).map(|h| h.user_id)
    }
    /// `pg_cancel_backend`, `pg_terminate_backend`: for whoever may.
    pub fn signal(&self, pid: i32, signal: Signal) -> bool {
        let Some(handle) = self.sessions.lock().get(&pid).cloned() else { return false };
        handle.signals.raise(if signal == Signal::Terminate { Demand::Terminate } else { Demand::Cancel });
        true
    }

    /// Fails the statement that began at `query_start` with 40P01, and says whether this router has the session.
    pub(crate) fn abort(&self, pid: i32, query_start: i64) -> bool {
        let Some(handle) = self.sessions.lock().get(&pid).cloned() else { return false };
        let shared = handle.shared.get().and_then(Weak::upgrade);
        if shared.is_some_and(|shared| shared.activity.lock().query_start == query_start) {
            handle.signals.raise(Demand::Abort);
        }
        true
    }

    fn tell_all(&self, demand: Demand) {
        self.sessions.lock().values().for_each(|handle| handle.signals.raise(demand));
    }

    fn has_client_sessions(&self) -> bool {
        self.sessions.lock().values().any(|handle| handle.driver.get().is_none())
    }

    fn sessions_len(&self) -> usize {
        self.sessions.lock().len()
    }
}

fn constant_time_eq(a: &[u8], b: &[u8]) -> bool {
    a.len() == b.len() && a.iter().zip(b).fold(0, |acc, (x, y)| acc | (x ^ y)) == 0
}

/// A router. Cheap to clone.
#[derive(Clone)]
pub struct Router {
    services: Arc<Services>,
}

impl Router {
    pub fn new(
        db: Db,
        catalog: Arc<dyn CatalogStore>,
        runner: Arc<dyn QueryRunner>,
        virtuals: Arc<dyn VirtualCatalog>,
        metrics: Arc<Metrics>,
        options: RouterOptions,
    ) -> Router {
        let row_ids =
            Arc::new(RowIds::new(options.router_id, db.entropy().below(u64::MAX), db.clock().clone()));
        let started_micros = SessionShared::micros(db.clock().now().wall_ns);
        let first_session = db.entropy().below(1 << PID_SESSION_BITS) as u32;
        metrics.caches.lock().extend(catalog.cache().map(Arc::downgrade));
        metrics.transactions.follow(db.counts().clone());
        let erasures = crate::erasures::Erasures::new(db.clock().now().to_timestamp());
        let monitor = Monitor::new(db.clone(), metrics.watched_rows.clone());
        Router {
            services: Arc::new(Services {
                db,
                catalog,
                runner,
                virtuals,
                metrics,
                monitor,
                statistics: Statistics::default(),
                distances: Distances::default(),
                figures: OnceLock::new(),
                history: History::new(started_micros),
                erasures,
                tenant_loads: Default::default(),
                row_ids,
                analyses: Arc::default(),
                changes: Default::default(),
                notifications: Arc::default(),
                admission: Admission::new(options.connections_max),
                policies: Policies::new(options.key_access.clone()),
                controller: runtime::admission::Admission::of_process(),
                options,
                started_micros,
                sessions: Mutex::new(HashMap::new()),
                // Two routers whose ids end alike then still give different process ids.
                next_session: AtomicU32::new(first_session),
                relays: OnceLock::new(),
                passing_cancels: Semaphore::new(ask::CANCELS_MAX),
                stop: CancellationToken::new(),
            }),
        }
    }
    pub fn services(&self) -> &Arc<Services> {
        &self.services
    }

    /// Accepts and serves connections until `shutdown` is called; returns when all sessions have ended, or have been made
    /// to after `drain_timeout`.
    ///
    /// # Errors
    /// The listener is broken.
    pub fn serve(&self, listener: TcpListener) -> BoxFuture<'_, std::io::Result<()>> {
        Box::pin(async move {
            self.accept(listener, Origin::Direct).await?;
            self.drained().await;
            if let Some(lease) = self.services.catalog.lease() {
                // If this fails, schema changes wait until the lease ends.
                let _ = tokio::time::timeout(RELEASE_WAIT, lease.release()).await;
            }
            Ok(())
        })
    }

    /// Accepts the connections of load balancers until `shutdown` is called. `serve` waits for their sessions too.
    ///
    /// # Errors
    /// The listener is broken.
    pub fn serve_behind(
        &self,
        listener: TcpListener,
        proxies: Arc<Proxies>,
    ) -> BoxFuture<'_, std::io::Result<()>> {
        Box::pin(self.accept(listener, Origin::LoadBalancer(proxies)))
    }

    async fn accept(&self, listener: TcpListener, origin: Origin) -> std::io::Result<()> {
        let services = &self.services;
        loop {
            let stream = tokio::select! {
                biased;
                () = services.stop.cancelled() => return Ok(()),
                accepted = listener.accept() => match accepted {
                    Ok((stream, _)) => stream,
                    // Out of descriptors, or the client went: the next may be fine.
                    Err(e) if is_transient(&e) => {
                        tracing::warn!(error = %e, "could not accept a connection");
                        tokio::time::sleep(Duration::from_millis(50)).await;
                        continue;
                    }
                    Err(e) => return Err(e),
                },
            };
            let logging_in = services.admission.begin_log_in().await;
            let _ = stream.set_nodelay(true);
            tokio::spawn(connection(services.clone(), Socket::Plain(stream), origin.clone(), logging_in));
        }
    }

    /// Serves one client of this process until it leaves. It logs in like any other, without TLS.
    pub fn serve_in_memory(&self, stream: DuplexStream) -> BoxFuture<'static, ()> {
        let services = self.services.clone();
        Box::pin(async move {
            let logging_in = services.admission.begin_log_in().await;
            connection(services, Socket::Memory(stream), Origin::Direct, logging_in).await;
        })
    }

    /// As `serve_in_memory`, on behalf of a client elsewhere. The log and `pg_stat_activity` name that one's address.
    pub fn serve_proxied(&self, stream: DuplexStream, client: Proxied) -> BoxFuture<'static, ()> {
        let services = self.services.clone();
        Box::pin(async move {
            let logging_in = services.admission.begin_log_in().await;
            connection(services, Socket::Memory(stream), Origin::OtherPort(client), logging_in).await;
        })
    }

    /// Ends when no client is connected, or after `timeout`. The router serves as always meanwhile.
    ///
    /// The protocol cannot ask a client to move, and one whose session is ended may just be sending its next statement. So a router
    /// that is to stop without an error waits here first, until the clients' pools have replaced their connections.
    pub fn linger(&self, timeout: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let (services, begun) = (&self.services, tokio::time::Instant::now());
            // In this order, because a log-in ends only after its session is registered.
            let has_clients = || services.admission.has_log_ins() || services.has_client_sessions();
            while has_clients() && begun.elapsed() < timeout {
                tokio::time::sleep(LINGER_POLL).await;
            }
        })
    }

    /// Asks the router to stop: no new connections, idle ones end, transactions may finish within `drain_timeout`.
    pub fn shutdown(&self) {
        self.services.stop.cancel();
        self.services.tell_all(Demand::Drain);
    }

    async fn drained(&self) {
        let services = &self.services;
        let deadline = tokio::time::Instant::now() + services.options.drain_timeout;
        let poll = Duration::from_millis(20);
        while services.sessions_len() > 0 && tokio::time::Instant::now() < deadline {
            tokio::time::sleep(poll).await;
        }
        services.tell_all(Demand::Stop);
        services.tell_all(Demand::Cancel);
        let last = tokio::time::Instant::now() + Duration::from_secs(2);
        while services.sessions_len() > 0 && tokio::time::Instant::now() < last {
            tokio::time::sleep(poll).await;
        }
    }
}

fn is_transient(e: &std::io::Error) -> bool {
    // ENFILE, EMFILE, ECONNABORTED and what a client's death looks like.
    matches!(e.raw_os_error(), Some(23 | 24 | 103 | 104)) || e.kind() == std::io::ErrorKind::Interrupted
}

/// One connection from its first byte to its last. It holds `logging_in` until it is a session.
async fn connection(
    services: Arc<Services>,
    mut stream: Socket,
    origin: Origin,
    logging_in: OwnedSemaphorePermit,
) {
    services.metrics.connections_total.inc();
    let is_of_console = matches!(origin, Origin::OtherPort(_));

    let opening = tokio::time::timeout(services.options.authentication_timeout, async {
        let proxied = match (origin, &mut stream) {
            (Origin::OtherPort(client), _) => Some(client),
            (Origin::LoadBalancer(proxies), Socket::Plain(tcp)) => {
                Some(Proxied { endpoints: proxies.accept(tcp).await?, is_encrypted: false })
            }
            _ => None,
        };
        auth::open(&services, stream, proxied).await
    });
    let opened = tokio::select! {
        opened = opening => opened.ok().flatten(),
        () = services.admission.crowded_out() => {
            services.metrics.connections_refused.inc();
            None
        }
    };
    drop(logging_in);
    let Some((wire, registration, log_in, _slot)) = opened else { return };

    let handle = registration.handle.clone();
    handle.is_of_console.store(is_of_console, Ordering::SeqCst);
    let _expiry = registration.handle.login.as_ref().and_then(Login::session_max).map(|session_max| {
        AbortOnDropHandle::new(tokio::spawn(async move {
            tokio::time::sleep(session_max).await;
            handle.has_expired.store(true, Ordering::SeqCst);
            handle.signals.raise(Demand::Terminate);
        }))
    });

    // On the heap, so that a connection that never logs in does not pay for a session's state.
    let session = Session::new(services, registration.handle.clone(), log_in);
    Box::pin(session.serve(wire)).await;
    drop(registration);
}
