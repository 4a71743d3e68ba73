//! The work of planning grows in step with the text, and what does not ends at the statement's budget.

use crate::catalog_view::Small;
use datum::DatumError;
use datum::budget::{Budget, within};
use planner::{PlanError, PlanErrorKind, bind, parse};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// About five million nodes. Work that doubles at each of 30 levels needs far more.
const CHECKS_MAX: usize = 20_000;

/// Passes so many checks, and then fails.
struct Countdown(AtomicUsize, DatumError);

impl Budget for Countdown {
    fn check(&self, _: usize) -> Result<(), DatumError> {
        if self.0.fetch_sub(1, Ordering::Relaxed).cast_signed() > 0 { Ok(()) } else { Err(self.1.clone()) }
    }
}

fn cancelled() -> DatumError {
    DatumError::QueryCanceled("statement timeout".to_owned())
}

/// Plans on a thread with the stack of the program's threads.
fn plan(sql: String, checks: usize, error: DatumError) -> Result<(), PlanError> {
    let budget = Arc::new(Countdown(checks.into(), error));
    let work = move || within(budget, || bind(&parse(&sql)?[0], &Small::new(), &[]).map(drop));
    std::thread::Builder::new().stack_size(128 << 20).spawn(work).unwrap().join().unwrap()
}

fn nested(core: &str, levels: usize, around: impl Fn(&str, usize) -> String) -> String {
    (0..levels).fold(core.to_owned(), |inner, level| around(&inner, level))
}

fn chain(links: usize) -> String {
    let links: Vec<String> = (1..=links).map(|n| format!("w{n} as (select a from w{})", n - 1)).collect();
    format!("with w0 as (select a from t), {} select a from w{}", links.join(", "), links.len())
}

/// Each level copies a row of two fields, which is compared field by field.
fn doubling() -> String {
    format!("select {} from t", nested("true", 40, |x, _| format!("({x}, a) in ((true, 1), (false, 2))")))
}

#[test]
fn nesting_does_not_multiply_the_work() {
    let arms: String = (0..25).map(|n| format!(" when {n} then {n}")).collect();
    let select = |item: String| format!("select {item} from t t30");
    let correlated = |inner: &str, n: usize| format!("from t t{n} where t{n}.c > t{}.c and {inner}", n + 1);
    for sql in [
        select(nested("a", 5, |x, _| format!("case {x}{arms} end"))),
        select(nested("a", 40, |x, _| format!("case {x} when 1 then 2 when 2 then 1 end"))),
        select(nested("a > 0", 40, |x, _| format!("({x}) between symmetric false and true"))),
        select(nested("a > 0", 40, |x, _| format!("({x}) in (a = 1, a = 2)"))),
        select(nested("true", 30, |x, n| format!("(select count(*) {}) > 0", correlated(x, n)))),
        select(nested("true", 30, |x, n| format!("exists (select {} offset 1)", correlated(x, n)))),
        format!(
            "select a from {} where a > 0",
            nested("t", 40, |x, _| format!("(select a + a as a from {x}) s"))
        ),
        chain(3_000),
    ] {
        assert_eq!(plan(sql.clone(), CHECKS_MAX, cancelled()), Ok(()), "{sql:.200}");
    }
}

#[test]
fn parsing_and_planning_see_a_cancellation() {
    for sql in [doubling(), chain(3_000), format!("select 1 in (1{})", ", 1".repeat(100_000))] {
        assert_eq!(plan(sql, 200, cancelled()), Err(cancelled().into()));
    }
}

#[test]
fn what_outgrows_its_memory_or_the_stack_is_too_complex() {
    let full = || DatumError::OutOfMemory { message: "out of memory".into(), hint: "" };
    let cube = "cube (a, a, a, a, a, a, a, a, a, a, a, a)";
    let deep = nested("a", 190, |x, _| format!("({x}{})", " + a".repeat(700)));
    for (sql, checks) in [
        (doubling(), 1_000),
        (format!("select 1 from t group by {cube}, {cube}"), CHECKS_MAX),
        (format!("select {deep} from t"), CHECKS_MAX),
    ] {
        let error = plan(sql, checks, full()).unwrap_err();
        assert!(matches!(error.kind(), PlanErrorKind::StatementTooComplex(_)), "{error}");
    }

    // A small statement is not to blame for a process that is full.
    assert_eq!(plan("select 1".to_owned(), 0, full()), Err(full().into()));
}
