//! The newest snapshot that a router knows, and how it catches up: by an announcement, by the change log, or by loading anew.

use super::load;
use super::log::{self, CatalogUpdate, Changed, Position};
use crate::rows;
use catalog::reserved;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use runtime::watch::{self, Kind, Subject};
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tables::error::{SqlError, SqlResult};
use tables::policy::{PolicyModules, Reader};
use tables::snapshot::{CatalogSnapshot, Lack};
use tokio::sync::{
    Mutex as AsyncMutex, Semaphore,
    watch::{Receiver, Sender},
};
use tokio::time::Instant;
use txn::Db;

/// Checks for a newer version that run side by side. Further callers share the next one.
const CHECKS_AT_ONCE: usize = 4;
/// How long an update waits for the one before it until the log is read.
const OVERTAKEN_WAIT: Duration = Duration::from_millis(2);
/// How often a step is repeated because the snapshot was replaced under it.
pub(super) const ROUNDS_MAX: usize = 16;

/// What has changed while a load was under way. `None`: the snapshot was replaced or evicted from, and the load is void.
pub(super) type Meanwhile = Mutex<Option<Changed>>;

pub struct CatalogCache {
    pub(super) db: Db,
    policies: PolicyModules,
    current: Mutex<Option<Arc<CatalogSnapshot>>>,
    /// The loads under way. Whoever replaces `current` holds this lock, and awaits nothing meanwhile.
    pub(super) loads: AsyncMutex<Vec<Weak<Meanwhile>>>,
    versions: Sender<u64>,
    checks: Mutex<Checks>,
    checking: Semaphore,
    reloading: AsyncMutex<()>,
    compiling: AsyncMutex<()>,
    /// Loads of a database come one at a time, so that a crowd of sessions reads it once.
    pub(super) turns: Mutex<BTreeMap<Lack, Weak<AsyncMutex<()>>>>,
    pub(super) evicted: Mutex<Instant>,
    /// Snapshots of the past as they were stored, each with a copy that has newer privileges.
    pub(super) past: Mutex<VecDeque<(Arc<CatalogSnapshot>, Arc<CatalogSnapshot>)>>,
}

#[derive(Default)]
struct Checks {
    begun: u64,
    /// The highest number of a check that has succeeded.
    answered: u64,
    /// The last check found a version that nobody had announced.
    was_behind: bool,
}

impl CatalogCache {
    pub fn new(db: Db) -> CatalogCache {
        CatalogCache {
            db,
            policies: PolicyModules::default(),
            current: Mutex::default(),
            loads: AsyncMutex::default(),
            versions: Sender::new(0),
            checks: Mutex::default(),
            checking: Semaphore::new(CHECKS_AT_ONCE),
            reloading: AsyncMutex::default(),
            compiling: AsyncMutex::default(),
            turns: Mutex::default(),
            evicted: Mutex::new(Instant::now()),
            past: Mutex::default(),
        }
    }

    /// The newest snapshot in memory. Its version never falls.
    pub fn current(&self) -> Option<Arc<CatalogSnapshot>> {
        self.current.lock().clone()
    }

    pub fn policies(&self) -> &PolicyModules {
        &self.policies
    }

    /// Tells the version of the current snapshot whenever it rises.
    pub fn versions(&self) -> Receiver<u64> {
        self.versions.subscribe()
    }

    /// A snapshot with every change that had committed when the call began.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub async fn refresh(&self) -> SqlResult<Arc<CatalogSnapshot>> {
        let _wait = watch::begin(Kind::Catalog, "the newest version");
        let begun_before = self.checks.lock().begun;
        let _turn = self.checking.acquire().await;
        let (number, was_behind) = {
            // A check that began after this call answers it too.
            let mut checks = self.checks.lock();
            if checks.answered > begun_before
                && let Some(current) = self.current()
            {
                return Ok(current);
            }
            checks.begun += 1;
            (checks.begun, checks.was_behind)
        };

        // Changes come in bursts. During one the log is read beside the counter, which saves a round trip.
        let known = self.current().map(|current| current.version);
        let counter =
            Box::pin(log::newest_version(&self.db, self.current().map(|current| current.cluster_version)));
        let ahead = async { if was_behind { self.catch_up().await } else { Ok(()) } };
        let (version, ()) = tokio::try_join!(biased; counter, ahead)?;
        let newest = self.reach(version).await?;

        let mut checks = self.checks.lock();
        checks.answered = checks.answered.max(number);
        checks.was_behind = known.is_some_and(|known| known < version);
        Ok(newest)
    }

    /// A snapshot of a version that has committed, or of a newer one.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub async fn reach(&self, version: u64) -> SqlResult<Arc<CatalogSnapshot>> {
        for round in 0..ROUNDS_MAX {
            if let Some(current) = self.current().filter(|current| current.version >= version) {
                return Ok(current);
            }

            let _wait = watch::begin(Kind::Catalog, Subject::Version(version));
            if round > 0 {
                // The commit lies ahead of this clock. A read of the newest value moves the clock there.
                self.db.get(reserved::catalog_version_key()).await?;
            }
            self.catch_up().await?;
        }
        Err(SqlError::internal(format!(
            "version {version} of the catalog is not there after {ROUNDS_MAX} reads"
        )))
    }

    /// Takes in a commit, and gives a snapshot that has it. A small change that is next in order needs no read.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub async fn apply(&self, update: &CatalogUpdate) -> SqlResult<Arc<CatalogSnapshot>> {
        if update.version == 0 {
            return self.refresh().await;
        }

        // The version before may be announced a moment later, or be read by a call that began earlier.
        let mut versions = self.versions();
        let predecessor = async { drop(versions.wait_for(|version| version + 1 >= update.version).await) };
        let read = async {
            tokio::time::sleep(OVERTAKEN_WAIT).await;
            self.reach(update.version).await
        };
        tokio::select! {
            biased;
            () = predecessor => {}
            reached = read => return reached,
        }

        if self.current().is_some_and(|current| current.version + 1 == update.version) {
            let changed =
                log::combine(&log::reader(&self.db, update.at), std::slice::from_ref(update)).await?;
            self.advance(Position { version: update.version, at: update.at }, &changed).await?;
        }
        self.reach(update.version).await
    }

    fn catch_up(&self) -> BoxFuture<'_, SqlResult<()>> {
        Box::pin(async move {
            let Some(known) = self.current() else { return self.reload(0).await };
            if !load::has_names(known.cluster_version) {
                let counter = self.db.get(reserved::catalog_version_key()).await?;
                return self.reload(rows::counter_value(counter.as_deref())?).await;
            }

            match log::read_since(&self.db, Position { version: known.version, at: known.loaded_at }).await? {
                (now, Some(changed)) => self.advance(now, &changed).await,
                (now, None) => self.reload(now.version).await,
            }
        })
    }

    /// Moves on to `to`. `changed` holds at least what has changed since the current version.
    async fn advance(&self, to: Position, changed: &Changed) -> SqlResult<()> {
        let moved = |current: Option<&CatalogSnapshot>| {
            let mut next = current.filter(|current| current.version < to.version)?.clone();
            (next.version, next.loaded_at) = (to.version, to.at);
            apply_all(&mut next, changed);
            Some(next)
        };
        let tell = |meanwhile: &mut Option<Changed>| {
            meanwhile.iter_mut().for_each(|all| all.extend(changed.clone()))
        };
        self.install(moved, tell).await
    }

    /// Begins anew with roles and databases, unless another caller has reached `version` meanwhile.
    async fn reload(&self, version: u64) -> SqlResult<()> {
        let _one_at_a_time = self.reloading.lock().await;
        if self.current().is_some_and(|current| current.version >= version) {
            return Ok(());
        }

        let root = load::root(&log::reader(&self.db, self.db.clock().now().to_timestamp())).await?;
        tracing::debug!(version = root.version, "the catalog was loaded anew");
        let newer = |current: Option<&CatalogSnapshot>| {
            current.is_none_or(|c| c.version < root.version).then(|| root.clone())
        };
        self.install(newer, |meanwhile| *meanwhile = None).await
    }

    /// Replaces the current snapshot by what `make` makes of it, if anything, and tells the loads that are under way.
    pub(super) async fn install(
        &self,
        make: impl Fn(Option<&CatalogSnapshot>) -> Option<CatalogSnapshot>,
        tell: impl Fn(&mut Option<Changed>),
    ) -> SqlResult<()> {
        for _ in 0..ROUNDS_MAX {
            let mut loads = self.loads.lock().await;
            let Some(next) = make(self.current().as_deref()) else { return Ok(()) };
            if self.policies.provide_known(&next) {
                loads.retain(|load| load.upgrade().map(|meanwhile| tell(&mut meanwhile.lock())).is_some());
                self.set_current(next);
                return Ok(());
            }

            // Compiling takes long, and other databases must not wait for it.
            drop(loads);
            let _one_at_a_time = self.compiling.lock().await;
            self.policies.provide(&next, Reader::Db(&self.db)).await?;
        }
        Err(SqlError::internal(format!(
            "policy modules have changed {ROUNDS_MAX} times while they were loaded"
        )))
    }

    /// Stops this process from looking up the ranges of newly restricted domiciles, before any statement sees the restriction.
    fn follow_restrictions(&self, next: &CatalogSnapshot) {
        let Some(previous) = self.current().filter(|previous| previous.version < next.version) else {
            return;
        };
        for (id, database) in next.databases().filter(|(_, database)| !database.regions.is_empty()) {
            if previous.database_by_id(id).is_some_and(|old| !Arc::ptr_eq(old, database)) {
                for home in database.homes() {
                    self.db.sender().follow_restriction(&database.domicile(home, 0));
                }
            }
        }
    }

    /// The caller holds `loads`.
    pub(super) fn set_current(&self, next: CatalogSnapshot) {
        if self.compiling.try_lock().is_ok() {
            self.policies.retain(&next);
        }

        if next.cluster_version.allows(catalog::Feature::FastWrites) {
            self.db.allow_fast_writes();
        }
        if next.cluster_version.allows(catalog::Feature::Of0_9("counters in the memory of cells")) {
            self.db.allow_draws();
        }
        if next.cluster_version.allows(catalog::Feature::Of0_10("unanimous commits")) {
            self.db.allow_unanimous_commits();
        }

        self.follow_restrictions(&next);

        let version = next.version;
        let _dropped_outside_the_lock = self.current.lock().replace(Arc::new(next));
        self.versions.send_if_modified(|told| std::mem::replace(told, version) != version);
    }
}

/// Puts committed changes into a snapshot of their version. A new database stays closed until somebody uses it.
pub(super) fn apply_all(snapshot: &mut CatalogSnapshot, changed: &Changed) {
    let mut new = Vec::new();
    for (id, descriptor) in changed {
        new.extend(snapshot.loaded(*id).is_none().then_some(*id));
        snapshot.apply(*id, descriptor.clone(), snapshot.loaded_at);
    }

    for id in new {
        if snapshot.database_by_id(id).is_some() && load::has_names(snapshot.cluster_version) {
            snapshot.close(id);
        }
    }
}
