//! Jobs that write in bulk, beside followers that are slow, stalled or silent. The tests edit what the cells report of their replicas.

use crate::client::Client;
use crate::jobs::{assert_indexes, becomes, newest, tell};
use crate::world::{ONE_REGION, World, simulate};
use async_trait::async_trait;
use kv::{
    BatchReply, BatchRequest, CellDescriptor, DomicileId, Key, KvError, RangeDescriptor, Reply, Request,
    Span, StoreId,
};
use kv_client::{CellTransport, Sender};
use std::cell::Cell;
use std::sync::Arc;
use tokio::time::{Duration, Instant, sleep};

/// The simulated time of each page and each block, as if the table were large.
const STEP: Duration = Duration::from_secs(1);
const SLOW_LAG_MS: u64 = 60_000;
const LAG_WAIT: &str = "replicas on cell";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Followers {
    Current,
    Slow,
    Stalled,
    /// One cell answers no survey.
    Silent,
}

// A simulation has its thread to itself.
thread_local! {
    /// Their state, and since when. `None` in all other tests.
    static FOLLOWERS: Cell<Option<(Followers, Instant)>> = const { Cell::new(None) };
    static POLLS: Cell<u32> = const { Cell::new(0) };
}

/// The sender of a router or of a cell's passes, to which the replicas appear as `FOLLOWERS` says.
pub struct EditedReports(pub Arc<dyn Sender>);

impl EditedReports {
    fn real(&self) -> &dyn CellTransport {
        self.0.transport().expect("the wrapped sender routes to cells")
    }
}

#[async_trait]
impl Sender for EditedReports {
    async fn send(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        let is_page = batch.header.is_background && batch.iter().any(crate::seams::reads_many_rows);
        let is_block = batch.iter().any(|request| matches!(request, Request::Ingest(_)));
        if FOLLOWERS.get().is_some() && (is_page || is_block) {
            sleep(STEP).await;
        }
        self.0.send(batch).await
    }

    fn end_of_part(&self, key: &Key) -> Option<Key> {
        self.0.end_of_part(key)
    }

    async fn cut_by_ranges(&self, span: Span, timeout_ms: u64) -> Result<Vec<Span>, KvError> {
        self.0.cut_by_ranges(span, timeout_ms).await
    }

    async fn leaseholders(&self, span: &Span) -> Result<Vec<(Span, StoreId)>, KvError> {
        self.0.leaseholders(span).await
    }

    async fn task_cells(&self, domicile: DomicileId) -> Vec<StoreId> {
        self.0.task_cells(domicile).await
    }

    fn transport(&self) -> Option<&dyn CellTransport> {
        Some(self)
    }
}

#[async_trait]
impl CellTransport for EditedReports {
    async fn send(&self, store: StoreId, batch: BatchRequest) -> Result<BatchReply, KvError> {
        POLLS.set(POLLS.get() + u32::from(batch.header.wants_positions));
        let mut answer = self.real().send(store, batch).await?;
        let Some((followers, since)) = FOLLOWERS.get() else { return Ok(answer) };
        if followers == Followers::Silent && self.cells()[0].store_id == store.0 {
            return std::future::pending().await;
        }

        // Each leaseholder applies one command in a millisecond.
        let newest = SLOW_LAG_MS + since.elapsed().as_millis() as u64;
        if let Some(Reply::Report(report)) = answer.replies.last_mut().and_then(|last| last.reply.as_mut()) {
            for replica in &mut report.positions {
                replica.applied_index = match followers {
                    Followers::Slow if replica.lease_store != store.0 => newest - SLOW_LAG_MS,
                    Followers::Stalled if replica.lease_store != store.0 => 0,
                    _ => newest,
                };
            }
        }
        Ok(answer)
    }

    fn cells(&self) -> Vec<CellDescriptor> {
        self.real().cells()
    }

    fn root_range(&self) -> Option<RangeDescriptor> {
        self.real().root_range()
    }
}

/// Runs a test with two sessions, in a cluster in which every change needs a job and every row is a page.
fn with_sessions(test: impl AsyncFnOnce(&World, &Client, &Client) + Send + 'static) {
    let ran = simulate(1, ONE_REGION, move |world| {
        Box::pin(async move {
            world.tuning.lock().wrap_sender = Some(|sender| Arc::new(EditedReports(sender)));
            world.tuning.lock().options = Some(|_, options| {
                (options.page_rows, options.cell_page_rows, options.small_table_rows_max) = (1, 1, 0);
            });
            world.start_routers();

            let (changer, admin) = (world.connect(0, "changer").await, world.connect(1, "admin").await);
            test(world, &changer, &admin).await;
            Ok(())
        })
    });
    ran.unwrap();
}

/// Each index is a block when the table is rewritten or gets its primary key.
const INDEXES: usize = 7;

async fn create_table(client: &Client, name: &str) {
    FOLLOWERS.set(None);
    let columns: Vec<String> = (0..INDEXES).map(|n| format!("c{n} int UNIQUE")).collect();
    client.lines(&format!("CREATE TABLE {name} (id int, {})", columns.join(", "))).await;

    let rows: Vec<String> = (0..8).map(|id| format!("({id}{})", format!(", {id}").repeat(INDEXES))).collect();
    client.lines(&format!("INSERT INTO {name} VALUES {}", rows.join(", "))).await;
}

/// Runs a change. Returns the steps that it took, and at how many of them SHOW JOBS named lagging replicas.
async fn steps_and_waits(changer: &Client, admin: &Client, sql: &str) -> (u32, u32) {
    let is_done = Cell::new(false);
    let change = async {
        changer.lines(sql).await;
        is_done.set(true);
    };
    let count = async {
        let (mut steps, mut waits) = (0, 0);
        while !is_done.get() {
            sleep(STEP).await;
            steps += 1;
            waits += u32::from(newest(admin, "waiting_for").await.starts_with(LAG_WAIT));
        }
        (steps, waits)
    };
    tokio::join!(change, count).1
}

fn assert_waits_only_for_slow_followers(action: &'static str) {
    with_sessions(async move |world, changer, admin| {
        let run = async |name: &str, followers: Followers| {
            create_table(changer, name).await;
            FOLLOWERS.set(Some((followers, Instant::now())));
            let counts = steps_and_waits(changer, admin, &format!("ALTER TABLE {name} {action}")).await;

            FOLLOWERS.set(None);
            assert_indexes(world, changer, name, INDEXES).await;
            counts
        };

        let (usual, waits) = run("healthy", Followers::Current).await;
        assert_eq!(waits, 0);

        let (steps, waits) = run("slow", Followers::Slow).await;
        assert!(steps > usual + 10 && waits > 10, "{steps} steps instead of {usual}, {waits} waits");

        let (steps, waits) = run("stalled", Followers::Stalled).await;
        assert!(steps < usual + 10 && waits <= 6, "{steps} steps instead of {usual}, {waits} waits");

        let (steps, waits) = run("silent", Followers::Silent).await;
        assert!(steps < usual + 5 && waits == 0, "{steps} steps instead of {usual}, {waits} waits");
    });
}

#[test]
fn an_index_build_in_a_cell_waits_only_for_slow_followers() {
    assert_waits_only_for_slow_followers("ADD PRIMARY KEY (id)");
}

#[test]
fn a_rewrite_waits_only_for_slow_followers() {
    assert_waits_only_for_slow_followers("ALTER id TYPE numeric");
}

#[test]
fn a_column_backfill_waits_only_for_slow_followers() {
    assert_waits_only_for_slow_followers("ADD twice int GENERATED ALWAYS AS (id * 2) STORED");
}

#[test]
fn a_job_that_waits_for_followers_can_be_paused_and_cancelled() {
    with_sessions(async |world, changer, admin| {
        create_table(changer, "t").await;
        FOLLOWERS.set(Some((Followers::Slow, Instant::now())));

        let interrupt = async {
            becomes(admin, "waiting_for", LAG_WAIT).await;
            tell(admin, "PAUSE").await;
            becomes(admin, "status", "paused").await;
            assert_eq!(newest(admin, "waiting_for").await, "");

            tell(admin, "RESUME").await;
            becomes(admin, "waiting_for", LAG_WAIT).await;
            tell(admin, "CANCEL").await;
            becomes(admin, "status", "cancelled").await;
        };
        tokio::join!(changer.refusal("ALTER TABLE t ADD PRIMARY KEY (id)"), interrupt);

        FOLLOWERS.set(None);
        assert_indexes(world, changer, "t", INDEXES).await;
    });
}

#[test]
fn a_short_job_polls_no_cell() {
    with_sessions(async |_, changer, _| {
        create_table(changer, "t").await;
        POLLS.set(0);
        changer.lines("CREATE INDEX ON t (id)").await;
        changer.lines("ALTER TABLE t ALTER id TYPE numeric").await;
        assert_eq!(POLLS.get(), 0);
    });
}
