//! Watched tasks and waits.

use kv::RangeId;
use runtime::watch::LockWait;
use runtime::watch::{self, Death, Detector, Kind, Stall, Subject, Waits};
use std::sync::Arc;

fn has_died(task: &str) -> bool {
    watch::deaths().iter().any(|death| death.task == task)
}

#[tokio::test]
async fn only_a_panic_is_a_death() {
    watch::spawn("returns", async {}).await.unwrap();
    let aborted = watch::spawn("aborted", std::future::pending::<()>());
    aborted.abort();
    assert!(aborted.await.unwrap_err().is_cancelled());
    assert!(!has_died("returns") && !has_died("aborted"));

    assert!(watch::spawn("task", async { panic!("planted") }).await.is_err_and(|e| e.is_panic()));
    assert!(watch::thread("thread", || panic!("planted")).unwrap().join().is_err());
    assert!(has_died("task") && has_died("thread"));
}

#[test]
fn overdue_waits_for_one_thing_are_one_stall_until_they_end() {
    let (waits, kind, subject) = (Waits::default(), Kind::Lease, Subject::Range(RangeId(7)));
    let first = waits.begin(kind, subject);
    assert_eq!(waits.look(), []);
    let second = waits.begin(kind, Subject::Range(RangeId(8)));
    (1..kind.patience_s()).for_each(|_| assert_eq!(waits.look(), []));

    let stall = Stall { kind, subject, waiters: 1, new_waiters: 1, seconds: kind.patience_s() };
    assert_eq!(waits.look(), [stall]);
    second.now_for(subject);
    assert_eq!(waits.look(), [Stall { waiters: 2, seconds: stall.seconds + 1, ..stall }]);

    drop((first, second));
    let _in_a_used_slot = waits.begin(kind, subject);
    assert_eq!(waits.look(), []);
    assert_eq!(waits.latencies(kind).count, 2);
    assert_eq!(waits.latencies(Kind::Latch).count, 0);
}

#[tokio::test]
async fn a_simulation_sees_no_lock_waits_of_another() {
    let waits = Waits::default();
    let wait_in = |table_id: u32| {
        let wait = waits.begin(Kind::Lock, Subject::Range(RangeId(7)));
        let shown = move || LockWait { table_id, holders: vec![kv::Bytes::new()], ..Default::default() };
        wait.describe_by(Arc::new(move || Some(shown())));
        wait
    };
    let _own = wait_in(1);
    let _other = std::thread::scope(|scope| scope.spawn(|| wait_in(2)).join().unwrap());

    assert_eq!(waits.lock_waits().iter().map(|wait| wait.table_id).collect::<Vec<_>>(), [1]);
    assert_eq!(std::thread::scope(|scope| scope.spawn(|| waits.lock_waits().len()).join().unwrap()), 2);
}

/// Whether a process is healthy and whether it is ready, once one wait has lasted so long.
fn verdict(kind: Kind, seconds: u32) -> (bool, bool) {
    let (waits, mut detector) = (Waits::default(), Detector::default());
    let wait = waits.begin(kind, RangeId(7).into());
    (0..=seconds).for_each(|_| detector.note(waits.look(), Vec::new()));
    let verdict = (detector.health().is_ok(), detector.readiness().is_ok());

    drop(wait);
    detector.note(waits.look(), Vec::new());
    assert_eq!((detector.readiness(), detector.total(kind)), (Ok(()), 1));
    verdict
}

#[test]
fn only_its_own_faults_make_a_process_unhealthy() {
    assert_eq!(verdict(Kind::LogSync, watch::UNREADY_AFTER_S - 1), (true, true));
    assert_eq!(verdict(Kind::LogSync, watch::UNREADY_AFTER_S), (true, false));
    assert_eq!(verdict(Kind::LogSync, watch::UNHEALTHY_AFTER_S), (false, false));
    assert_eq!(verdict(Kind::Catalog, 600), (true, false));
    assert_eq!(verdict(Kind::Range, 600), (true, true));
    assert_eq!(verdict(Kind::Lock, 600), (true, true));

    let mut detector = Detector::default();
    detector.note(Vec::new(), vec![Death { task: "closing", count: 1 }]);
    assert_eq!(detector.health().unwrap_err(), "the task \"closing\" has died");
}
