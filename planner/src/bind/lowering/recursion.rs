//! A call of a pure routine within its own body, directly or through other routines. It recurses on the thread's stack.

use crate::pure::{Body, OpenRoutine};
use datum::{Datum, DatumError, EvalContext};
use std::cell::Cell;
use std::sync::{Arc, Weak};

/// As many calls as a session nests.
const DEPTH_MAX: usize = 1_000;
/// Bodies with deeply nested expressions reach this bound first.
const STACK_BYTES_MAX: usize = 32 << 20;
const STATEMENT_TOO_COMPLEX: [u8; 5] = *b"54001";

thread_local! {
    /// The number of recursive calls that are running, and the stack's address in the outermost one.
    static RUNNING: Cell<(usize, usize)> = const { Cell::new((0, 0)) };
}

/// Restores `RUNNING` when a call ends, also by unwinding.
struct Restore((usize, usize));

impl Drop for Restore {
    fn drop(&mut self) {
        RUNNING.set(self.0);
    }
}

pub struct RecursiveCall(pub Arc<OpenRoutine>);

impl Body for RecursiveCall {
    fn call(&self, args: &[Datum], ctx: &EvalContext) -> Result<Datum, DatumError> {
        let outer = Restore(RUNNING.get());
        let (depth, address) = (outer.0.0, std::ptr::from_ref(&outer).addr());
        let base = if depth == 0 { address } else { outer.0.1 };
        if depth >= DEPTH_MAX || base.abs_diff(address) > STACK_BYTES_MAX {
            return Err(DatumError::raised(STATEMENT_TOO_COMPLEX, "stack depth limit exceeded"));
        }
        RUNNING.set((depth + 1, base));

        let routine = self.0.finished.get().and_then(Weak::upgrade);
        let gone = || DatumError::Internal("a recursive call has outlived its routine".to_owned());
        routine.ok_or_else(gone)?.body.call(args, ctx)
    }
}
