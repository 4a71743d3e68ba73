//! The controller on one simulated core: each statement moves the paused clock by its cost.

use super::*;
use futures::FutureExt;
use kv::TxnId;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use tokio::task::JoinSet;
use tokio::time::{Duration, Instant, advance, sleep, sleep_until};

const COST: Duration = Duration::from_millis(1);
const WARM_UP: Duration = Duration::from_secs(2);
const MEASURED: Duration = Duration::from_secs(4);

/// Clients that send one statement after the other.
struct Load {
    admission: Arc<Admission>,
    /// By database.
    served: Arc<[AtomicU32; 2]>,
    clients: JoinSet<()>,
}

impl Load {
    fn new(pacing: Pacing) -> Load {
        Load { admission: Admission::new(pacing), served: Arc::default(), clients: JoinSet::new() }
    }

    fn add(&mut self, clients: usize, database: u32, class: Class, timeout: Option<Duration>) {
        for _ in 0..clients {
            let (admission, served) = (self.admission.clone(), self.served.clone());
            self.clients.spawn(async move {
                loop {
                    let deadline = timeout.map(|timeout| Instant::now() + timeout);
                    let ticket = Ticket { class, tenant: Tenant::Database(database), deadline, txn: None };
                    if !admission.passes() && admission.admit(ticket).await.is_err() {
                        sleep(100 * COST).await;
                        continue;
                    }

                    let is_in_time = deadline.is_none_or(|deadline| Instant::now() < deadline);
                    advance(COST).await;
                    served[database as usize].fetch_add(is_in_time.into(), Relaxed);
                }
            });
        }
    }

    /// The percentage of the time that has gone to statements of each database in time, and the worst lateness of a chore.
    async fn measure(&self) -> ([u128; 2], Duration) {
        sleep(WARM_UP).await;
        let (began, served) = (Instant::now(), self.served.clone());
        served.iter().for_each(|count| count.store(0, Relaxed));

        // As a task it stands in the runtime's queue, which the future of a test does not.
        let chore = tokio::spawn(async move {
            let mut worst = Duration::ZERO;
            while began.elapsed() < MEASURED {
                let due = Instant::now() + 50 * COST;
                sleep_until(due).await;
                worst = worst.max(due.elapsed());
            }
            worst
        });
        let worst = chore.await.unwrap();
        let percent =
            |count: &AtomicU32| (COST * count.load(Relaxed)).as_millis() * 100 / began.elapsed().as_millis();
        ([percent(&served[0]), percent(&served[1])], worst)
    }
}

#[tokio::test(start_paused = true)]
async fn under_overload_the_core_stays_busy_and_chores_run_in_time() {
    let measure = async |pacing| {
        let mut load = Load::new(pacing);
        // Cores for which the runtime has no workers do not help.
        load.admission.note_share(64.0, 0.0);
        load.add(500, 0, Class::Short, None);
        load.measure().await
    };
    let ([busy, _], late) = measure(Pacing::default()).await;
    assert!(busy >= 95 && late < 150 * COST, "{busy} %, {late:?} late");

    let (_, late) = measure(Pacing { lateness_min: Duration::MAX, ..Pacing::default() }).await;
    assert!(late > 300 * COST, "without admission only {late:?} late");
}

#[test]
fn rounds_of_costly_statements_are_small() {
    let settled = |cost: Duration| {
        (0..200).fold(16, |starts: usize, _| Pacing::default().next_starts(starts, cost * starts as u32))
    };
    assert_eq!([COST / 100, 5 * COST, 20 * COST, 500 * COST].map(settled), [128, 16, 4, 1]);
}

#[tokio::test(start_paused = true)]
async fn a_database_with_few_clients_gets_as_much_as_one_with_many() {
    let mut load = Load::new(Pacing::default());
    load.add(450, 0, Class::Short, None);
    load.add(50, 1, Class::Short, None);
    let (shares, _) = load.measure().await;
    assert!(shares.iter().all(|share| (45..=55).contains(share)), "{shares:?}");
}

#[tokio::test(start_paused = true)]
async fn short_statements_go_first_and_long_ones_go_on() {
    let mut load = Load::new(Pacing::default());
    load.add(100, 0, Class::Short, None);
    load.add(400, 1, Class::Long, None);
    let ([short, long], _) = load.measure().await;
    assert!(short >= 85 && long >= 5, "{short} % and {long} %");
}

#[tokio::test(start_paused = true)]
async fn a_transaction_is_shown_until_it_gives_up_its_place() {
    let mut load = Load::new(Pacing::default());
    load.add(500, 0, Class::Short, None);
    sleep(WARM_UP).await;

    let txn = TxnId([7; 16]);
    let ticket = Ticket { class: Class::Long, tenant: Tenant::Database(1), deadline: None, txn: Some(txn) };
    let mut admitted = Box::pin(load.admission.admit(ticket));
    assert!(admitted.as_mut().now_or_never().is_none());
    assert_eq!(load.admission.waiting_txns(), [(txn, Class::Long)]);

    drop(admitted);
    assert!(load.admission.waiting_txns().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_transaction_is_shown_while_any_of_its_scans_waits_for_a_core() {
    let (admission, txn) = (Admission::new(Pacing::default()), TxnId([7; 16]));
    let begin = || {
        let mut wait = Box::pin(admission.show_scan_wait(Some(txn), std::future::pending::<()>()));
        assert!(wait.as_mut().now_or_never().is_none());
        wait
    };
    let (first, second) = (begin(), begin());

    drop(first);
    assert_eq!(admission.waiting_txns(), [(txn, Class::Long)]);
    drop(second);
    assert!(admission.waiting_txns().is_empty());
    assert_eq!(admission.report().classes[Class::Long as usize].waits, 2);
}

#[tokio::test(start_paused = true)]
async fn early_refusals_leave_the_core_to_statements_that_end_in_time() {
    let mut load = Load::new(Pacing::default());
    load.add(500, 0, Class::Short, Some(250 * COST));
    let ([in_time, _], _) = load.measure().await;
    assert!(in_time >= 80, "{in_time} %");
    assert!(load.admission.report().classes[Class::Short as usize].refused > 0);
}

#[tokio::test(start_paused = true)]
async fn background_work_gives_way_to_overload_and_all_is_forgotten_afterwards() {
    let mut load = Load::new(Pacing::default());
    load.add(100, 0, Class::Short, None);
    sleep(WARM_UP).await;
    let admission = load.admission.clone();
    assert_eq!(admission.report().background_share, BACKGROUND_SHARE_MIN);

    let began = Instant::now();
    admission.charge(40 * COST, began);
    admission.take_turn(None).await;
    assert!(began.elapsed() >= 199 * COST);

    // The clients go while most of them wait.
    load.clients.shutdown().await;
    sleep(WARM_UP).await;
    let report = admission.report();
    assert_eq!((report.background_share, report.lateness), (1.0, Duration::ZERO));
    assert!(report.classes.iter().all(|tally| tally.waiting == 0) && admission.passes());
    assert_eq!(Arc::strong_count(&admission), 2, "the watcher has ended");
}

#[tokio::test(start_paused = true)]
async fn throttling_holds_background_work_back_only_beside_statements() {
    let share_after = async |requests: u32, throttled: f64| {
        let admission = Admission::new(Pacing::default());
        admission.note_share(1.0, throttled);
        for _ in 0..50 {
            assert!((0..requests).all(|_| admission.passes()));
            sleep(20 * COST).await;
        }
        admission.report().background_share
    };
    assert_eq!(share_after(10, 0.5).await, BACKGROUND_SHARE_MIN);
    assert_eq!([share_after(10, 0.0).await, share_after(2, 0.5).await], [1.0; 2]);
}
