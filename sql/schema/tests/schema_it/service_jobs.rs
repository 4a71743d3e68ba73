//! The jobs of a service: its errands, its hold, and a standing job that follows changes while routers die.

use crate::changes_read::{Rows, now, row, scan_at, table, write};
use crate::world::{ROUTERS, THREE_REGIONS, World, in_peace, simulate, think};
use catalog::job::{Job, JobState, ServiceJob, ServiceKind};
use catalog::reserved;
use futures::{future::BoxFuture, join};
use kv::{Bytes, Key, Timestamp};
use parking_lot::Mutex;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use schema::{JobService, Report, ServiceWorker};
use sim::cluster::OPEN;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};
use txn::{ChangesReader, ChangesSource, Db, ReaderOptions, TxnOptions, history};

const USUAL_SEEDS: u64 = 2;
const FAULTS_FOR: Duration = Duration::from_secs(40);
/// That of router 1.
const REGION: &str = "us";
const WAIT: &[u8] = b"wait";
const FAIL: &[u8] = b"fail";

/// What the services of all routers share.
#[derive(Default)]
struct Outside {
    /// The regions besides `REGION` that may do the one order of a job.
    members: Vec<String>,
    /// The region of each router that has begun an order.
    begun: Mutex<Vec<&'static str>>,
    /// Each order that waits holds a clone.
    waiting: Arc<()>,
    go_on: Notify,
    /// How many orders were waiting at each `take_back`.
    taken_back: Mutex<Vec<usize>>,
    versions: Mutex<BTreeMap<(Key, Timestamp), Option<Bytes>>>,
}

/// A job's state is its one order, and then the answer. That of a standing job is its frontier.
struct Service {
    region: &'static str,
    db: Db,
    outside: Arc<Outside>,
}

fn state_of(job: &Job) -> Bytes {
    job.service().unwrap().state.clone()
}

fn frontier_of(job: &Job) -> Timestamp {
    Timestamp::decode(&state_of(job)).unwrap()
}

impl Service {
    async fn follow(&self, worker: &ServiceWorker) -> SqlResult<()> {
        loop {
            let from = frontier_of(&worker.job());
            worker.hold(&[OPEN], from, history::AGE_MAX).await?;
            sleep(Duration::from_secs(1)).await;

            let to = now(&self.db).max(from);
            let order = [from.encode(), to.encode()].concat();
            worker.ask(&[REGION.to_owned()], 0, order.into(), &worker.new_report()).await?;
            worker.save(to.encode().to_vec().into()).await?;
        }
    }

    async fn copy(&self, window: &[u8], report: &Report) -> SqlResult<()> {
        let (from, to) = window.split_at(Timestamp::ENCODED_LEN);
        let [from, to] = [from, to].map(|bytes| Timestamp::decode(bytes).unwrap());
        let options = ReaderOptions { source: ChangesSource::NearReplicas, ..Default::default() };

        let mut reader = ChangesReader::new(self.db.clone(), vec![table()], from, to, options);
        while let Some(page) = reader.next_page().await? {
            report.advance(page.len() as u64);
            self.outside.versions.lock().extend(page.into_iter().map(|v| ((v.key, v.at), v.value)));
        }
        Ok(())
    }
}

impl JobService for Service {
    fn run<'a>(&'a self, worker: &'a ServiceWorker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let job = worker.job();
            if job.service().is_some_and(|service| service.is_standing) {
                let again = |error: SqlError| SqlError::new(SqlState::SERIALIZATION_FAILURE, error.0.message);
                return self.follow(worker).await.map_err(again);
            }

            worker.hold(&[OPEN], job.created, history::AGE_MAX).await?;
            let regions = [vec![REGION.to_owned()], self.outside.members.clone()].concat();
            let answer = worker.ask(&regions, 1, state_of(&job), &worker.new_report()).await?;
            worker.save(answer).await
        })
    }

    fn take_back<'a>(&'a self, _worker: &'a ServiceWorker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            self.outside.taken_back.lock().push(Arc::strong_count(&self.outside.waiting) - 1);
            Ok(())
        })
    }

    fn work<'a>(&'a self, order: Bytes, report: &'a Report) -> BoxFuture<'a, SqlResult<Bytes>> {
        Box::pin(async move {
            self.outside.begun.lock().push(self.region);
            match &order[..] {
                FAIL => return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, "no such option")),
                WAIT => {
                    let _waiting = self.outside.waiting.clone();
                    report.advance(7);
                    self.outside.go_on.notified().await;
                }
                window => self.copy(window, report).await?,
            }
            Ok(Bytes::from("done"))
        })
    }
}

fn serve(world: &World, router: u64, outside: &Arc<Outside>) {
    let ((store, db), region) = (world.store(router), THREE_REGIONS[router as usize]);
    store.serve(ServiceKind::Backup, Arc::new(Service { region, db, outside: outside.clone() }));
}

/// Files a job, and returns its id when router 0 works on it. No other router has the service yet.
async fn begin(world: &World, outside: &Arc<Outside>, is_standing: bool, state: &[u8]) -> u64 {
    serve(world, 0, outside);
    let (jobs, details) = (
        world.store(0).0.service_jobs(),
        ServiceJob { is_standing, state: state.to_vec().into(), ..Default::default() },
    );
    let job = jobs.new_job(details, "a test's", reserved::ROOT_ROLE_ID).await.unwrap();

    let txn = world.db.begin(TxnOptions::default());
    jobs.file(&txn, &job).await.unwrap();
    txn.commit().await.unwrap();
    jobs.wake();
    until(async || !world.scan(reserved::all_errands_span()).await.is_empty()).await;
    job.id
}

/// The simulation bounds the wait.
async fn until(holds: impl AsyncFn() -> bool) {
    while !holds().await {
        sleep(Duration::from_millis(200)).await;
    }
}

/// Waits until the job's row, as router 2 reads it, is as `wanted`.
async fn becomes(world: &World, id: u64, wanted: impl Fn(&Job) -> bool) -> Job {
    loop {
        if let Ok(Some(job)) = world.store(2).0.service_jobs().read(id).await
            && wanted(&job)
        {
            return job;
        }
        sleep(Duration::from_millis(200)).await;
    }
}

/// Waits until no hold and no errand is left.
async fn until_tidy(world: &World) {
    until(async || history::all(&world.db).await.unwrap().is_empty()).await;
    until(async || world.scan(reserved::all_errands_span()).await.is_empty()).await;
}

#[test]
fn another_member_takes_an_order_over_only_when_its_router_dies() {
    in_peace(THREE_REGIONS, async |world| {
        let outside = Arc::new(Outside { members: vec!["ap".to_owned()], ..Default::default() });
        let id = begin(world, &outside, false, WAIT).await;
        serve(world, 1, &outside);
        becomes(world, id, |job| job.rows_done == 7).await;
        serve(world, 2, &outside);
        sleep(Duration::from_secs(5)).await;
        assert_eq!(*outside.begun.lock(), [REGION]);

        world.router(1).1.end();
        until(async || outside.begun.lock().len() > 1).await;
        outside.go_on.notify_waiters();
        becomes(world, id, |job| job.state() == JobState::Succeeded).await;
        assert_eq!(*outside.begun.lock(), [REGION, "ap"]);
        until_tidy(world).await;
    });
}

#[test]
fn an_order_is_done_once_in_its_region_although_the_worker_dies() {
    in_peace(THREE_REGIONS, async |world| {
        let outside = Arc::<Outside>::default();
        let id = begin(world, &outside, false, WAIT).await;
        (1..ROUTERS).for_each(|router| serve(world, router, &outside));
        let first = becomes(world, id, |job| job.rows_done == 7).await;
        let holds = history::all(&world.db).await.unwrap();
        assert_eq!(
            Vec::from_iter(holds.into_iter().map(|hold| (hold.owner, hold.at))),
            [(first.hold_owner(), first.created)]
        );

        world.router(0).1.end();
        let taken_over = becomes(world, id, |job| job.claimed_by != first.claimed_by).await;
        let has_worked_a_while =
            |job: &Job| job.claim_expiration > taken_over.claim_expiration.add_ns(3_000_000_000);
        becomes(world, id, has_worked_a_while).await;
        outside.go_on.notify_one();

        let ended = becomes(world, id, |job| job.state().has_ended()).await;
        assert_eq!((ended.state(), state_of(&ended)), (JobState::Succeeded, Bytes::from("done")));
        assert_eq!(*outside.begun.lock(), [REGION]);
        until_tidy(world).await;
    });
}

#[test]
fn the_error_of_an_order_fails_the_job() {
    in_peace(THREE_REGIONS, async |world| {
        let outside = Arc::<Outside>::default();
        let id = begin(world, &outside, false, FAIL).await;
        serve(world, 1, &outside);

        let ended = becomes(world, id, |job| job.state().has_ended()).await;
        assert_eq!(
            (ended.state(), &*ended.error_code, &*ended.error),
            (JobState::Failed, "22023", "no such option")
        );
        until_tidy(world).await;
    });
}

#[test]
fn a_cancelled_job_is_taken_back_after_its_errand_has_stopped() {
    in_peace(THREE_REGIONS, async |world| {
        let outside = Arc::<Outside>::default();
        let id = begin(world, &outside, false, WAIT).await;
        serve(world, 1, &outside);
        becomes(world, id, |job| job.rows_done == 7).await;

        world.store(2).0.service_jobs().cancel(id).await.unwrap();
        assert_eq!(becomes(world, id, |job| job.state().has_ended()).await.state(), JobState::Cancelled);
        assert_eq!(*outside.taken_back.lock(), [0]);
        until_tidy(world).await;
    });
}

async fn story(world: &World, seed: u64) {
    world.start_routers();
    let (db, outside) = (&world.db, Arc::<Outside>::default());
    let id = begin(world, &outside, true, &now(db).encode()).await;
    (1..ROUTERS).for_each(|router| serve(world, router, &outside));

    let calm_from = Instant::now() + FAULTS_FOR;
    let writer = async {
        let (mut rng, mut moments) = (StdRng::seed_from_u64(seed), Vec::new());
        db.put(row(0), "first").await.unwrap();
        while Instant::now() < calm_from {
            think(&mut rng, 1_000).await;
            drop(write(db, &mut rng).await);
            moments.push(now(db));
        }
        moments
    };
    let harm = async {
        let mut rng = StdRng::seed_from_u64(seed + 1_000);
        while Instant::now() < calm_from {
            think(&mut rng, 6_000).await;
            let router = rng.random_range(0..ROUTERS);
            world.harm_router(router, &mut rng).await;
            serve(world, router, &outside);
        }
    };
    let (moments, ()) = join!(writer, harm);

    let end = now(db);
    let job = becomes(world, id, |job| job.state().has_ended() || frontier_of(job) >= end).await;
    assert!(!job.state().has_ended(), "{}", job.error);
    assert!(outside.begun.lock().iter().all(|region| *region == REGION));
    for at in moments.into_iter().step_by(5).chain([end]) {
        let mut rows = Rows::new();
        for ((key, _), value) in outside.versions.lock().iter().filter(|((_, written), _)| *written <= at) {
            match value {
                Some(value) => rows.insert(key.clone(), value.clone()),
                None => rows.remove(key),
            };
        }
        assert!(rows == scan_at(db, at).await, "the changes up to {at} do not add up to the rows");
    }

    while world.store(2).0.service_jobs().cancel(id).await.is_err() {
        sleep(Duration::from_secs(1)).await;
    }
    until_tidy(world).await;
}

#[test]
fn a_standing_job_misses_no_change_whatever_happens_to_routers() {
    for seed in sim::seeds::asked(USUAL_SEEDS) {
        let ran = simulate(seed, THREE_REGIONS, move |world| {
            Box::pin(async move {
                story(world, seed).await;
                Ok(())
            })
        });
        ran.unwrap_or_else(|failure| panic!("seed {seed}: {failure}"));
    }
}
