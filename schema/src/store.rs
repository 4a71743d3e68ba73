//! The catalog as a router keeps it: loaded in one transaction, promised by a lease row, replaced when it moves.

use super::editor::{self, Desk, IdAllocator};
use super::lease::{self, Due};
use super::{ddl, erase, errands, jobs, past::Past, promises::Promises};
use crate::seam::{CatalogPin, CatalogStore, DdlOutcome, DdlSession};
use crate::{statement::Statement, transaction::SchemaTransaction};
use async_trait::async_trait;
use catalog::{RoleDescriptor, reserved};
use kv::{DomicileDescriptor, DomicileId, Timestamp, key};
use parking_lot::Mutex;
use planner::parse::ddl::Ddl;
use prost::Message;
use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::policy::{PolicyModules, Reader};
use tables::snapshot::CatalogSnapshot;
use tokio::sync::{Mutex as AsyncMutex, Notify};
use txn::watch::{self, Kind, Subject};
use txn::{Db, Transaction, TxnOptions};

/// Makes domiciles and their first ranges; wired by `meridian`.
#[async_trait]
pub trait DomicileMaker: Send + Sync {
    /// A new domicile as `wanted` says (its id is chosen here) with its first range, ready to be written.
    ///
    /// # Errors
    /// The cells cannot be reached, or there are not enough of them.
    async fn make(&self, wanted: DomicileDescriptor) -> SqlResult<DomicileId>;
    /// What there is to live in.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    async fn premises(&self) -> SqlResult<Premises>;
    /// Whether each copy of a domicile's ranges lies in a region that it permits, and none comes or goes now.
    ///
    /// # Errors
    /// One of the ranges does not answer.
    async fn is_at_home(&self, domicile: DomicileId) -> SqlResult<bool>;
    /// The regions among these of which no cell answers now. Heartbeats would tell only after seconds.
    async fn missing_regions(&self, among: &[String]) -> Vec<String>;
}

/// The cluster as far as databases depend on it.
#[derive(Clone, Debug, Default)]
pub struct Premises {
    /// Regions with cells.
    pub regions: BTreeSet<String>,
    /// Voters of a range that survives the failure of a zone.
    pub voters: u32,
}

#[derive(Clone, Debug)]
pub struct CatalogOptions {
    /// Unique among routers, random.
    pub router_id: u64,
    /// Where it stands: rows that may not leave another region are left to the routers there.
    pub region: String,
    /// How often a router in use asks whether the catalog moved.
    pub poll: Duration,
    /// A router that nobody used for so long lets its promises lapse, and asks nothing.
    pub idle_after: Duration,
}

impl CatalogOptions {
    pub fn new(router_id: u64, region: String) -> Self {
        let (poll, idle_after) = (Duration::from_millis(500), Duration::from_secs(30));
        CatalogOptions { router_id, region, poll, idle_after }
    }
}

pub struct KvCatalogStore {
    pub(super) db: Db,
    pub(super) options: CatalogOptions,
    pub(super) domiciles: Arc<dyn DomicileMaker>,
    state: Mutex<State>,
    /// Loads come one at a time; who waited finds the result of the one before.
    loading: AsyncMutex<()>,
    /// Held while promises are published.
    promising: AsyncMutex<()>,
    /// Another version is the current one.
    moved: Notify,
    /// Somebody has asked this router to pause, resume or cancel a job: its worker, or one who may adopt it, looks at once.
    pub(super) wishes: Notify,
    /// The jobs for which `jobs::run_to_end` has a worker here.
    pub(super) working: Mutex<BTreeSet<u64>>,
    ids: IdAllocator,
    pub(super) past: Mutex<Past>,
    me: Weak<KvCatalogStore>,
    pub(super) policies: PolicyModules,
}

#[derive(Default)]
struct State {
    current: Option<Arc<CatalogSnapshot>>,
    last_used: Option<tokio::time::Instant>,
    /// When a session was last handed a version before the current one.
    handed: Option<tokio::time::Instant>,
    promises: Promises,
    /// When the current version took the place of the one before.
    since: Option<tokio::time::Instant>,
    /// The newest version by which a session here has changed or dropped what was there before it, and the version that all
    /// routers are known to have reached.
    changed: u64,
    settled: u64,
    /// How often `refresh` has begun to check for a newer version, and the number of the last check that succeeded.
    checks: u64,
    last_good_check: u64,
}

/// A session that was handed a version has at least this long to pin it.
const PIN_GRACE: Duration = Duration::from_millis(100);
/// A change of the catalog is often the first of several, each of which waits until all routers have taken up the one before.
const CHANGES_FOLLOW: Duration = Duration::from_secs(10);
/// So many times as often a router asks meanwhile.
const ASKS_MEANWHILE: u32 = 10;
/// How often a router looks whether an older version is still used.
const LOOK_AT_PINS: Duration = Duration::from_millis(10);

impl KvCatalogStore {
    /// Call `run` too: it keeps the promises alive.
    pub fn new(db: Db, domiciles: Arc<dyn DomicileMaker>, options: CatalogOptions) -> Arc<KvCatalogStore> {
        Arc::new_cyclic(|me| KvCatalogStore {
            db,
            me: me.clone(),
            options,
            domiciles,
            state: Mutex::new(State::default()),
            loading: AsyncMutex::new(()),
            promising: AsyncMutex::new(()),
            moved: Notify::new(),
            wishes: Notify::new(),
            working: Mutex::default(),
            ids: IdAllocator::default(),
            past: Mutex::default(),
            policies: PolicyModules::default(),
        })
    }

    /// Keeps the catalog fresh while it is used, and adopts jobs whose worker died. Ends when the returned future is dropped.
    pub async fn run(self: Arc<Self>) {
        let adopt = jobs::adopt_forever(self.clone());
        let refresh = async {
            loop {
                let often = self.has_changed_within(CHANGES_FOLLOW);
                tokio::time::sleep(self.options.poll / if often { ASKS_MEANWHILE } else { 1 }).await;
                if let Err(error) = self.tick().await {
                    tracing::warn!(error = %error.0.message, "the catalog could not be refreshed");
                }
            }
        };
        let promise = async {
            loop {
                let has_older = self.state.lock().promises.has_older();
                tokio::select! {
                    () = tokio::time::sleep(if has_older { LOOK_AT_PINS } else { self.options.poll }) => {}
                    () = self.moved.notified() => {}
                }
                if let Err(error) = self.keep_promises().await {
                    tracing::warn!(error = %error.0.message, "what this router uses of the catalog could not be promised");
                    tokio::time::sleep(self.options.poll).await;
                }
            }
        };
        tokio::join!(refresh, promise, adopt, errands::forever(self.clone()), erase::forever(self.clone()));
    }

    async fn tick(&self) -> SqlResult<()> {
        let known = {
            let mut state = self.state.lock();
            if state.last_used.is_none_or(|t| t.elapsed() > self.options.idle_after) {
                // The next use loads and promises anew.
                state.current = None;
            }
            state.current.as_ref().map(|s| s.version)
        };
        if known.is_some() && known != Some(self.newest_version().await?) {
            self.load().await?;
        }
        Ok(())
    }

    async fn newest_version(&self) -> SqlResult<u64> {
        let counter = self.db.get(reserved::catalog_version_key()).await?;
        counter.map_or(Ok(0), |b| editor::counter_value(&b))
    }

    /// A domicile's row: `is_hidden_from` says whether routers of its regions must do what needs its rows.
    pub(super) async fn domicile(&self, domicile: DomicileId) -> SqlResult<Option<DomicileDescriptor>> {
        let Some(row) = self.db.get(key::domicile_row(domicile)).await? else { return Ok(None) };
        let row = DomicileDescriptor::decode(row);
        row.map(Some)
            .map_err(|e| SqlError::internal(format!("the row of domicile {domicile} is malformed: {e}")))
    }
    /// Whether the catalog has changed within `time`, as far as this router has noticed.
    pub(super) fn has_changed_within(&self, time: Duration) -> bool {
        self.state.lock().since.is_some_and(|t| t.elapsed() < time)
    }

    /// Publishes what is due of this router's promises.
    async fn keep_promises(&self) -> SqlResult<()> {
        let _one_at_a_time = self.promising.lock().await;
        let now = self.db.clock().now().to_timestamp();
        let (due, ends) = {
            let state = &mut *self.state.lock();
            let current = state.current.as_ref().map(|s| s.version);
            let ends = current.map_or(Timestamp::MAX, |version| state.promises.expiration(version));
            let may_withdraw = state.handed.is_none_or(|t| t.elapsed() > PIN_GRACE);
            let ends_soon = now.add_ns(lease::RENEW_BEFORE_NS) > ends;
            (state.promises.due(current, ends_soon, may_withdraw), ends)
        };
        if due == Due::default() {
            return Ok(());
        }
        let expiration = lease::publish(&self.db, self.options.router_id, &due).await?;
        let Some(version) = due.promise else { return Ok(()) };
        // Between the end of the last promise and this one the catalog may have moved unseen.
        let is_late = self.db.clock().now().to_timestamp() > ends;
        let has_moved = is_late && self.newest_version().await? != version;
        let state = &mut *self.state.lock();
        state.promises.published(version, expiration);
        if has_moved {
            state.current = None;
            return Ok(());
        }
        state.promises.take_up(version, expiration);
        if let Some(current) = state.current.as_mut().filter(|c| c.version == version) {
            Arc::make_mut(current).expiration = expiration;
        }
        Ok(())
    }

    /// A promise that holds for whatever is read from now on, pinned, and its end.
    async fn promise(&self) -> SqlResult<(Option<CatalogPin>, Timestamp)> {
        let newest = || {
            let now = self.db.clock().now().to_timestamp();
            let newest = self.state.lock().promises.newest(now);
            newest.map(|(pin, expiration)| (Some(pin), expiration))
        };
        if let Some(newest) = newest() {
            return Ok(newest);
        }
        let _one_at_a_time = self.promising.lock().await;
        if let Some(newest) = newest() {
            return Ok(newest);
        }
        let version = self.newest_version().await?;
        let due = Due { promise: Some(version), ..Default::default() };
        let expiration = lease::publish(&self.db, self.options.router_id, &due).await?;
        let promises = &mut self.state.lock().promises;
        promises.published(version, expiration);
        Ok((promises.pin(version), expiration))
    }

    /// Promises first, then reads: the catalog is never used without a promise on its version or an older one.
    async fn load(&self) -> SqlResult<Arc<CatalogSnapshot>> {
        let (_promise, expiration) = self.promise().await?;
        // Later than whatever this router has seen of the catalog, so it does not go back.
        let loaded_at = self.db.clock().now().to_timestamp();
        let options = TxnOptions { name: "catalog".to_owned(), start: Some(loaded_at), ..Default::default() };
        let (version, descriptors) = editor::load(&self.db.begin(options), false).await?;
        let mut snapshot = CatalogSnapshot::new(version, expiration, descriptors);
        snapshot.loaded_at = loaded_at;
        self.policies.provide(&snapshot, Reader::Db(&self.db)).await?;
        let state = &mut *self.state.lock();
        // Who has read later may have been faster.
        if let Some(newer) = state.current.as_ref().filter(|c| c.version > version) {
            return Ok(newer.clone());
        }
        snapshot.expiration = state.promises.take_up(version, expiration);
        let snapshot = Arc::new(snapshot);
        self.policies.retain(&snapshot);
        state.current = Some(snapshot.clone());
        state.since = Some(tokio::time::Instant::now());
        state.handed = state.last_used;
        self.moved.notify_one();
        Ok(snapshot)
    }

    /// Waits until no router uses a version below `version`, this one's own promises included.
    pub(super) async fn wait_for_older(&self, version: u64) -> SqlResult<()> {
        let own = async { self.refresh_to(version).await.map(|_| ()) };
        tokio::try_join!(lease::wait_for_older(&self.db, version), own)?;
        let mut state = self.state.lock();
        state.settled = state.settled.max(version);
        Ok(())
    }

    /// Waits until all routers have taken up what sessions here have changed or dropped: others could still write to a table after the
    /// client was told that it is gone.
    pub(super) async fn settle(&self) -> SqlResult<()> {
        let is_settled = {
            let state = self.state.lock();
            state.changed <= state.settled
        };
        match is_settled {
            true => Ok(()),
            false => self.wait_for_older(self.newest_known().await?).await,
        }
    }
    /// Waits until the jobs of a transaction are done, or until everybody goes by what it has changed if it has none.
    async fn finish(&self, jobs: &[u64]) -> SqlResult<()> {
        if jobs.is_empty() {
            return self.settle().await;
        }
        let me = self.me.upgrade().ok_or_else(|| SqlError::internal("the catalog store has stopped"))?;
        for (at, &job) in jobs.iter().enumerate() {
            let ended = jobs::run_to_end(me.clone(), job).await;
            if ended.is_err() {
                // Nobody waits for those that were to follow: they see for themselves whether they still can.
                jobs[at + 1..]
                    .iter()
                    .for_each(|&next| drop(tokio::spawn(jobs::run_to_end(me.clone(), next))));
                return ended;
            }
        }
        Ok(())
    }
    async fn newest_known(&self) -> SqlResult<u64> {
        let known = self.state.lock().current.as_ref().map(|s| s.version);
        match known {
            Some(version) => Ok(version),
            None => self.refresh().await.map(|s| s.version),
        }
    }

    /// The newest catalog. The caller holds `loading`.
    async fn check_newest(&self) -> SqlResult<Arc<CatalogSnapshot>> {
        self.state.lock().last_used = Some(tokio::time::Instant::now());
        let known = self.state.lock().current.as_ref().map(|s| s.version);
        if known.is_some() && known == Some(self.newest_version().await?) {
            if self.current().is_none() {
                self.keep_promises().await?;
            }
            if let Some(current) = self.current() {
                return Ok(current);
            }
        }
        self.load().await
    }

    async fn refresh_to(&self, version: u64) -> SqlResult<Arc<CatalogSnapshot>> {
        let _wait = watch::begin(Kind::Catalog, Subject::Version(version));
        let _one_at_a_time = self.loading.lock().await;
        if let Some(current) = self.state.lock().current.clone().filter(|c| c.version >= version) {
            return Ok(current);
        }
        self.load().await
    }
}

#[async_trait]
impl CatalogStore for KvCatalogStore {
    fn current(&self) -> Option<Arc<CatalogSnapshot>> {
        let now = self.db.clock().now().to_timestamp();
        let mut state = self.state.lock();
        state.last_used = Some(tokio::time::Instant::now());
        state.current.clone().filter(|s| lease::is_good(s.expiration, now))
    }

    async fn refresh(&self) -> SqlResult<Arc<CatalogSnapshot>> {
        let _wait = watch::begin(Kind::Catalog, "the newest version");
        let checks_before = self.state.lock().checks;
        let _one_at_a_time = self.loading.lock().await;

        // A check that began after this call answers it too, so a crowd of log-ins costs two reads and not one each.
        let is_answered = self.state.lock().last_good_check > checks_before;
        if is_answered && let Some(current) = self.current() {
            return Ok(current);
        }

        self.state.lock().checks += 1;
        let newest = self.check_newest().await?;
        let state = &mut *self.state.lock();
        state.last_good_check = state.checks;
        Ok(newest)
    }

    async fn at(&self, time: Timestamp) -> SqlResult<Arc<CatalogSnapshot>> {
        let present = match self.current() {
            Some(present) => present,
            None => self.refresh().await?,
        };
        self.load_past(present, time).await
    }

    fn pin(&self, version: u64) -> Option<CatalogPin> {
        self.state.lock().promises.pin(version)
    }

    fn expiration(&self, version: u64) -> Timestamp {
        self.state.lock().promises.expiration(version)
    }

    async fn execute_ddl(
        &self,
        txn: &Transaction,
        schema: &mut SchemaTransaction,
        session: &DdlSession,
        statement: &Ddl,
    ) -> SqlResult<DdlOutcome> {
        let mut notices = Vec::new();
        if let Some(tag) = ddl::truncate::run(txn, session, statement, &mut notices).await? {
            return Ok(DdlOutcome { tag: tag.to_owned(), notices, ..Default::default() });
        }
        let desk = Desk {
            db: &self.db,
            router_id: self.options.router_id,
            ids: &self.ids,
            store: self,
            domiciles: &*self.domiciles,
            policies: &self.policies,
        };
        Statement { desk, txn, session, ddl: statement }.execute(schema).await
    }

    async fn committed(&self, schema: &SchemaTransaction) -> SqlResult<()> {
        let snapshot = self.refresh().await?;
        self.state.lock().changed = snapshot.version;
        let finished = self.finish(&schema.jobs.keys().copied().collect::<Vec<_>>()).await;
        for database in
            schema.come_home.iter().filter_map(|id| snapshot.database_by_id(*id)).collect::<Vec<_>>()
        {
            ddl::come_home(&*self.domiciles, database).await?;
        }
        finished
    }

    async fn role_for_login(&self, name: &str) -> SqlResult<Option<(u32, Arc<RoleDescriptor>)>> {
        let snapshot = self.refresh().await?;
        Ok(snapshot.role(name).map(|(id, r)| (id, r.clone())))
    }

    async fn session_command(
        &self,
        session: &DdlSession,
        command: &planner::parse::ddl::Session,
    ) -> SqlResult<DdlOutcome> {
        use planner::parse::ddl::Session;
        match command {
            Session::ShowJobs => jobs::show(&self.db, session).await,
            Session::PauseJob { id } => jobs::request(self, session, *id, jobs::Wish::Pause).await,
            Session::ResumeJob { id } => jobs::request(self, session, *id, jobs::Wish::Resume).await,
            Session::CancelJob { id } => jobs::request(self, session, *id, jobs::Wish::Cancel).await,
            _ => Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, "this command is not supported")),
        }
    }
}
