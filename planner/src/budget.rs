//! Holds parsing and planning to the budget of their statement (`datum::budget`): its memory, its timeout and its cancellation.
//!
//! Each token, and each node that is bound, copied or visited, is a [`step`]. Copies and most rules cannot return an error, so a step
//! beyond the budget unwinds to the outermost [`bounded`], as queries of the salsa library do when they are cancelled. That is no
//! panic: no hook runs. The planner is pure, so nothing that outlives the call is left half changed.

use crate::error::{PlanError, PlanErrorKind, Result};
use datum::DatumError;
use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

/// Half of the stack of the program's threads. The parser bounds each kind of nesting, but not their product.
const STACK_BYTES_MAX: usize = 64 << 20;
/// Memory that runs out after so many steps has run out for the statement's own trees, and not for others' work.
const LARGE_STATEMENT_STEPS: u64 = 100_000;

thread_local! {
    /// Where the stack stood in the outermost `bounded`; 0 outside of it.
    static STACK_BASE: Cell<usize> = const { Cell::new(0) };
    /// Since then.
    static STEPS: Cell<u64> = const { Cell::new(0) };
}

fn stack_position() -> usize {
    let marker = 0u8;
    std::ptr::from_ref(std::hint::black_box(&marker)).addr()
}

/// Runs `work`, whose steps end it once the budget is spent.
///
/// # Errors
/// Those of `work`; `StatementTooComplex`; or the statement was cancelled.
pub(crate) fn bounded<T>(work: impl FnOnce() -> Result<T>) -> Result<T> {
    if STACK_BASE.get() != 0 {
        step();
        return work();
    }

    STACK_BASE.set(stack_position());
    STEPS.set(0);
    let outcome = catch_unwind(AssertUnwindSafe(work));
    STACK_BASE.set(0);

    let result = outcome.unwrap_or_else(|payload| match payload.downcast::<PlanError>() {
        Ok(error) => Err(*error),
        Err(panic) => resume_unwind(panic),
    });
    result.map_err(|error| match error.kind() {
        PlanErrorKind::Datum(DatumError::OutOfMemory { message, .. })
            if STEPS.get() >= LARGE_STATEMENT_STEPS =>
        {
            too_complex("statement is too large to be planned within its memory".to_owned())
                .with_detail(message)
        }
        _ => error,
    })
}

/// Counts the work for one node. Outside of `bounded`, as in the executors, it does nothing.
#[inline]
pub(crate) fn step() {
    let base = STACK_BASE.get();
    if base == 0 {
        return;
    }

    STEPS.set(STEPS.get() + 1);
    if let Err(error) = datum::budget::poll() {
        stop(error.into());
    }
    if base.abs_diff(stack_position()) > STACK_BYTES_MAX {
        stop(too_complex(format!("statement nests too deeply for {STACK_BYTES_MAX} bytes of stack")));
    }
}

#[cold]
fn stop(error: PlanError) -> ! {
    resume_unwind(Box::new(error))
}

pub(crate) fn too_complex(what: String) -> PlanError {
    PlanError::new(PlanErrorKind::StatementTooComplex(what))
        .with_hint("Split it into several statements, or load many rows by COPY.")
}
