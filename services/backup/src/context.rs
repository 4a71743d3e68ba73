//! The parts of a router that backups work with.

use crate::failure::of_bucket;
use crate::history::Histories;
use crate::order::Expected;
use catalog::DatabaseDescriptor;
use catalog::backup::Site;
use kv::Timestamp;
use layers::{Connector, Location, Repository, Series};
use parking_lot::Mutex;
use schema::{DomicileMaker, Premises, ServiceJobs};
use std::sync::{Arc, OnceLock, Weak};
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use txn::Db;

/// Domiciles that one router copies or restores at once. Each takes some tens of MiB.
const LARGE_TASKS_MAX: usize = 2;

pub struct Context {
    pub db: Db,
    pub region: String,
    pub jobs: ServiceJobs,
    pub domiciles: Arc<dyn DomicileMaker>,
    pub histories: Histories,
    /// Bound the memory. Each bucket has its own, so that one that hangs holds up no other; the log's small pieces need none.
    turns: Mutex<Vec<(Site, Weak<Semaphore>)>>,
    connector: Arc<dyn Connector>,
    epoch: OnceLock<u64>,
}

impl Context {
    pub fn new(
        db: Db,
        region: String,
        jobs: ServiceJobs,
        domiciles: Arc<dyn DomicileMaker>,
        connector: Arc<dyn Connector>,
    ) -> Context {
        Context {
            db,
            region,
            jobs,
            domiciles,
            histories: Histories::default(),
            turns: Default::default(),
            connector,
            epoch: OnceLock::new(),
        }
    }

    pub fn now(&self) -> Timestamp {
        self.db.clock().now().to_timestamp()
    }

    /// Returns the cluster's epoch. A router restarts when that changes, so it is read once.
    pub async fn epoch(&self) -> SqlResult<u64> {
        if let Some(epoch) = self.epoch.get() {
            return Ok(*epoch);
        }
        let epoch = schema::epoch::current(&self.db).await?;
        Ok(*self.epoch.get_or_init(|| epoch))
    }

    /// Returns the cells for a new database. The `doubtful` regions and the members of its super regions must also answer, since their
    /// loss may be too recent for the heartbeats.
    pub async fn live_cells(
        &self,
        database: &DatabaseDescriptor,
        mut doubtful: Vec<String>,
    ) -> SqlResult<Premises> {
        let mut live = self.domiciles.premises().await?;
        doubtful.extend(database.super_regions.iter().flat_map(|own| own.regions.clone()));
        doubtful.retain(|region| live.regions.contains(region));
        if !doubtful.is_empty() {
            let missing = self.domiciles.missing_regions(&doubtful).await;
            live.regions.retain(|region| !missing.contains(region));
            live.zones.retain(|(region, _), _| !missing.contains(region));
        }
        Ok(live)
    }

    /// # Errors
    /// 58P01: the site is a folder that has held backups and is gone.
    pub async fn require_folder(&self, site: &Site, expected: &Expected) -> SqlResult<()> {
        let location = location_of(site)?;
        if expected.site_urls.contains(&site.url) && self.connector.is_missing(&location).await {
            let text = format!(
                "the backup folder {} has vanished; mount its volume, or create the folder if its files are lost",
                site.url
            );
            return Err(SqlError::new(SqlState::UNDEFINED_FILE, text));
        }
        Ok(())
    }

    /// Waits until this router has room for another large task at a site. The task keeps the result while it works.
    pub async fn turn_at(&self, site: &Site) -> OwnedSemaphorePermit {
        self.turns_at(site).acquire_owned().await.expect("nobody closes the semaphore")
    }

    fn turns_at(&self, site: &Site) -> Arc<Semaphore> {
        let mut all = self.turns.lock();
        all.retain(|(_, turns)| turns.strong_count() > 0);
        if let Some(turns) = all.iter().filter(|(own, _)| own == site).find_map(|(_, turns)| turns.upgrade())
        {
            return turns;
        }

        let turns = Arc::new(Semaphore::new(LARGE_TASKS_MAX));
        all.push((site.clone(), Arc::downgrade(&turns)));
        turns
    }

    /// # Panics
    /// The site is that of another region. Its rows must not pass through this router.
    pub async fn open(&self, site: &Site) -> SqlResult<Repository> {
        assert!(
            site.regions().is_empty() || site.has_region(&self.region),
            "a router opens the site of {}",
            site.id()
        );
        let location = location_of(site)?;
        self.connector.open(&location).await.map_err(of_bucket)
    }

    pub fn series_in(&self, repository: &Repository, name: &str) -> SqlResult<Series> {
        repository.series(name, self.db.entropy().clone()).map_err(of_bucket)
    }

    pub async fn series(&self, site: &Site, name: &str) -> SqlResult<Series> {
        self.series_in(&self.open(site).await?, name)
    }
}

/// # Errors
/// 22023.
pub fn location_of(site: &Site) -> SqlResult<Location> {
    let options: Vec<(String, String)> = site.options.clone().into_iter().collect();
    Location::parse(&site.url, &options).map_err(of_bucket)
}
