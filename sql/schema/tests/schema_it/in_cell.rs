//! Index builds whose pages run at the leaseholder, and what the router does when that cell does not finish.

use crate::client::Client;
use crate::jobs::{assert_indexes, newest, tell};
use crate::large_tables::keep_cells_busy;
use crate::world::{ONE_REGION, World, in_peace};
use async_trait::async_trait;
use kv::task::{Task, TaskOrder};
use kv::{BatchReply, BatchRequest, DomicileId, KvError, Request, Span, StoreId, Timestamp, error::Message};
use kv_client::Sender;
use std::cell::{Cell, OnceCell};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Each is a page.
const ROWS: u32 = 600;
/// What each scan of a cell takes in these tests. A pass writes what it has gathered after 20 s, and so once before half of the rows.
const PAGE_TIME: Duration = Duration::from_millis(100);
const PRIMARY_KEY: &str = "ALTER TABLE t ADD PRIMARY KEY (id)";
const INDEX: &str = "CREATE UNIQUE INDEX ON t (v)";

/// What becomes of the router's tasks.
#[derive(Clone, Copy)]
enum Fate {
    Served,
    /// The cell finds no order that it knows, as one of an earlier release does.
    Unknown,
    /// The connection breaks after this time.
    CutOff(Duration),
    /// The first one arrives, and then neither side hears the other.
    Silence,
    /// They are served, but the rows at the timestamp of the first pass are gone.
    Collected,
}

// A simulation has its thread to itself.
thread_local! {
    static FATE: Cell<Option<Fate>> = const { Cell::new(None) };
    static FIRST_PASS_AT: OnceCell<Timestamp> = const { OnceCell::new() };
    static TASKS: Cell<u32> = const { Cell::new(0) };
    static ROUTER_PAGES: Cell<u32> = const { Cell::new(0) };
    static CELL_PAGES: Cell<u32> = const { Cell::new(0) };
}

fn reads_page(batch: &BatchRequest) -> bool {
    batch.header.is_background
        && batch.header.shows_values()
        && batch.iter().any(crate::seams::reads_many_rows)
}

fn reads_collected_rows(batch: &BatchRequest) -> bool {
    let at = batch.header.txn.as_ref().map_or(batch.header.timestamp, |txn| txn.read_ts);
    matches!(FATE.get(), Some(Fate::Collected))
        && batch.header.is_background
        && batch.iter().any(crate::seams::reads_many_rows)
        && FIRST_PASS_AT.with(|first| *first.get_or_init(|| at) == at)
}

/// Counts and slows the pages of a cell during these tests.
pub struct OfCell(pub Arc<dyn Sender>);

#[async_trait]
impl Sender for OfCell {
    async fn send(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        if FATE.get().is_some() && reads_page(&batch) {
            CELL_PAGES.set(CELL_PAGES.get() + 1);
            sleep(PAGE_TIME).await;
        }
        self.0.send(batch).await
    }

    async fn cut_by_ranges(&self, span: Span, timeout_ms: u64) -> Result<Vec<Span>, KvError> {
        self.0.cut_by_ranges(span, timeout_ms).await
    }

    fn end_of_part(&self, key: &kv::Key) -> Option<kv::Key> {
        self.0.end_of_part(key)
    }

    fn transport(&self) -> Option<&dyn kv_client::CellTransport> {
        self.0.transport()
    }
}

struct OfRouter(Arc<dyn Sender>);

#[async_trait]
impl Sender for OfRouter {
    async fn send(&self, mut batch: BatchRequest) -> Result<BatchReply, KvError> {
        if reads_collected_rows(&batch) {
            // The job records the timestamp meanwhile.
            sleep(Duration::from_secs(2)).await;
            return Err(KvError::BelowCollection(Default::default()));
        }

        ROUTER_PAGES.set(ROUTER_PAGES.get() + u32::from(reads_page(&batch)));
        let first = batch.requests.first_mut().and_then(|first| first.request.as_mut());
        let Some(Request::Task(Task { order: Some(TaskOrder::Run(run)), .. })) = first else {
            return self.0.send(batch).await;
        };

        let is_first = TASKS.replace(TASKS.get() + 1) == 0;
        match FATE.get().unwrap() {
            Fate::Served | Fate::Collected => self.0.send(batch).await,
            Fate::Unknown => {
                run.work.clear();
                self.0.send(batch).await
            }
            Fate::CutOff(after) => timeout(after, self.0.send(batch))
                .await
                .unwrap_or_else(|_| Err(KvError::Ambiguous(Message::new("cut off")))),
            Fate::Silence => {
                if is_first {
                    let sender = self.0.clone();
                    tokio::spawn(async move { sender.send(batch).await });
                }
                std::future::pending().await
            }
        }
    }

    async fn leaseholders(&self, span: &Span) -> Result<Vec<(Span, StoreId)>, KvError> {
        self.0.leaseholders(span).await
    }

    async fn task_cells(&self, domicile: DomicileId) -> Vec<StoreId> {
        self.0.task_cells(domicile).await
    }
}

/// A session at a router whose tasks meet `fate`, and a filled table `t`.
async fn changer(world: &World, fate: Fate) -> Client {
    changer_of(world, fate, "CREATE TABLE t (id int PRIMARY KEY, v int)").await
}

async fn changer_of(world: &World, fate: Fate, create_table: &str) -> Client {
    FATE.set(Some(fate));
    world.tuning.lock().wrap_sender = Some(|sender| Arc::new(OfRouter(sender)));
    world.tuning.lock().options = Some(|_, options| {
        (options.page_rows, options.cell_page_rows, options.small_table_rows_max) = (1, 1, 0);
    });
    world.router(0).1.end();
    world.start_router(0, 1);

    let changer = world.connect(0, "changer").await;
    let rows: Vec<String> = (0..ROWS).map(|id| format!("({id}, {id})")).collect();
    changer.lines(create_table).await;
    changer.lines(&format!("INSERT INTO t VALUES {}", rows.join(", "))).await;
    changer
}

/// Builds an index and checks it. Returns the pages that cells and that the router have read for it.
async fn build(world: &World, fate: Fate, sql: &str) -> (u32, u32) {
    let changer = changer(world, fate).await;
    changer.lines(sql).await;
    // A cell that has not stopped would reach the end meanwhile.
    sleep(2 * ROWS * PAGE_TIME).await;

    let pages = (CELL_PAGES.get(), ROUTER_PAGES.get());
    assert_indexes(world, &changer, "t", 1).await;
    assert_eq!(newest(&changer, "rows_done").await, ROWS.to_string());
    pages
}

#[test]
fn the_leaseholder_reads_the_rows_with_those_of_the_open_transaction() {
    in_peace(ONE_REGION, async |world| {
        let block = "BEGIN; UPDATE t SET v = -v WHERE id = 7; CREATE UNIQUE INDEX ON t ((v + 1)); COMMIT";
        let (in_cell, in_router) = build(world, Fate::Served, block).await;
        assert!(in_cell >= ROWS && in_router == 0, "{in_cell} and {in_router}");
    });
}

#[test]
fn the_router_does_it_all_if_the_cell_does_not_know_the_order() {
    in_peace(ONE_REGION, async |world| {
        let (in_cell, in_router) = build(world, Fate::Unknown, INDEX).await;
        assert!(TASKS.get() > 0 && in_cell == 0 && in_router >= ROWS, "{in_cell} and {in_router}");
    });
}

#[test]
fn the_router_goes_on_behind_what_a_lost_cell_has_written() {
    in_peace(ONE_REGION, async |world| {
        let (_, in_router) = build(world, Fate::CutOff(ROWS / 2 * PAGE_TIME), INDEX).await;
        assert!((1..ROWS - 50).contains(&in_router), "{in_router}");
    });
}

#[test]
fn the_router_reads_again_what_a_lost_cell_has_only_gathered() {
    in_peace(ONE_REGION, async |world| {
        let (in_cell, in_router) = build(world, Fate::CutOff(ROWS / 10 * PAGE_TIME), INDEX).await;
        assert!(in_cell > 0 && in_router >= ROWS, "{in_cell} and {in_router}");
    });
}

#[test]
fn a_cell_and_a_router_that_hear_nothing_give_each_other_up() {
    in_peace(ONE_REGION, async |world| {
        let (in_cell, in_router) = build(world, Fate::Silence, INDEX).await;
        assert!((1..ROWS / 2).contains(&in_cell) && in_router >= ROWS, "{in_cell} and {in_router}");
    });
}

#[test]
fn a_pass_whose_first_rows_were_collected_begins_anew() {
    in_peace(ONE_REGION, async |world| {
        let (in_cell, _) = build(world, Fate::Collected, INDEX).await;
        assert!(FIRST_PASS_AT.with(|first| first.get().is_some()) && in_cell >= ROWS, "{in_cell}");
    });
}

#[test]
fn a_duplicate_that_the_cell_meets_fails_the_statement() {
    in_peace(ONE_REGION, async |world| {
        let changer = changer(world, Fate::Served).await;
        changer.lines("UPDATE t SET v = 5 WHERE id = 590").await;

        assert_eq!(changer.refusal(INDEX).await, "23505");
        assert!((1..ROWS / 2).contains(&ROUTER_PAGES.get()), "{}", ROUTER_PAGES.get());
        assert_indexes(world, &changer, "t", 0).await;
    });
}

/// As `changer`, but `t` has an index and no primary key.
async fn changer_without_key(world: &World, fate: Fate) -> Client {
    changer_of(world, fate, "CREATE TABLE t (id int, v int UNIQUE)").await
}

#[test]
fn the_leaseholder_fills_a_new_primary_key() {
    in_peace(ONE_REGION, async |world| {
        let changer = changer_without_key(world, Fate::Served).await;
        changer.lines(PRIMARY_KEY).await;

        assert!(
            CELL_PAGES.get() >= ROWS && ROUTER_PAGES.get() == 0,
            "{} and {}",
            CELL_PAGES.get(),
            ROUTER_PAGES.get()
        );
        assert_indexes(world, &changer, "t", 1).await;
    });
}

#[test]
fn the_router_finishes_a_primary_key_that_a_lost_cell_has_begun() {
    in_peace(ONE_REGION, async |world| {
        let changer = changer_without_key(world, Fate::CutOff(ROWS / 2 * PAGE_TIME)).await;
        changer.lines(PRIMARY_KEY).await;

        assert!(CELL_PAGES.get() > 0 && ROUTER_PAGES.get() > 0);
        assert_indexes(world, &changer, "t", 1).await;
        assert_eq!(changer.lines("SELECT id FROM t LIMIT 1000").await.len(), ROWS as usize);
    });
}

#[test]
fn a_duplicate_or_a_null_that_the_cell_meets_forbids_the_primary_key() {
    in_peace(ONE_REGION, async |world| {
        let changer = changer_without_key(world, Fate::Served).await;
        for (id, code) in [("5", "23505"), ("NULL", "23502")] {
            changer.lines(&format!("UPDATE t SET id = {id} WHERE v = 590")).await;
            assert_eq!(changer.refusal(PRIMARY_KEY).await, code);
            assert!(CELL_PAGES.replace(0) > 0);
        }
    });
}

#[test]
fn a_cell_leaves_entries_that_outgrow_their_page_to_the_router() {
    in_peace(ONE_REGION, async |world| {
        let changer = changer(world, Fate::Served).await;
        changer.lines("ALTER TABLE t ADD note text").await;
        changer.lines("UPDATE t SET note = repeat('x', 4300000) WHERE id = 3").await;

        changer.lines("CREATE INDEX ON t (v) INCLUDE (note)").await;
        assert!((1..ROWS / 10).contains(&CELL_PAGES.get()), "{}", CELL_PAGES.get());
        assert_indexes(world, &changer, "t", 1).await;
    });
}

#[test]
fn a_cancelled_job_stops_in_the_cell() {
    in_peace(ONE_REGION, async |world| {
        let (changer, admin) = (changer(world, Fate::Served).await, world.connect(1, "admin").await);
        let cancel = async {
            while newest(&admin, "rows_done").await.parse().unwrap_or(0) < ROWS / 10 {
                sleep(PAGE_TIME).await;
            }
            tell(&admin, "CANCEL").await;
        };
        assert_eq!(tokio::join!(changer.refusal(INDEX), cancel).0, "57014");

        sleep(ROWS * PAGE_TIME).await;
        assert!((1..ROWS / 2).contains(&CELL_PAGES.get()), "{}", CELL_PAGES.get());
        assert_indexes(world, &changer, "t", 0).await;
    });
}

#[test]
fn each_page_of_a_busy_cell_waits_for_its_turn_but_not_for_long() {
    in_peace(ONE_REGION, async |world| {
        let changer = changer(world, Fate::Served).await;
        let timed = async || {
            let begun = Instant::now();
            changer.lines(INDEX).await;
            begun.elapsed()
        };

        let alone = timed().await;
        let beside = tokio::select! {
            biased;
            beside = timed() => beside,
            never = keep_cells_busy(world) => match never {},
        };
        let turns = runtime::admission::TURN_WAIT_MAX * ROWS;
        assert!(
            (alone + turns * 9 / 10..alone + turns * 11 / 10).contains(&beside),
            "{beside:?} after {alone:?}"
        );
        assert_eq!(ROUTER_PAGES.get(), 0);
    });
}
