//! How a running statement asks its session to run a routine, or to wait on behalf of a built-in function.
//!
//! Rows may be computed in other tasks, so a call is a message. The session serves the messages of a `Host` while it waits for the
//! work that sends them, one at a time. If a routine fails, the session drops that work and reports the error itself.

use crate::error::{SqlError, SqlResult, SqlState, cancelled};
use crate::origin::Origin;
use crate::reads::{SharedReads, SharedRowSources};
use datum::{Datum, EvalContext};
use futures::channel::oneshot;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use planner::callee::Callee;
use planner::calls::{Answers, Evaluated, Wait, Wanted};
use planner::routine::{Firing, Returned};
use planner::{Env, Plan, Scalar};
use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Waker};
use txn::{Transaction, Watch};

pub enum Ask {
    Call(Arc<Callee>, Vec<Datum>),
    Trigger(Box<TriggerCall>),
    Wait(Wait),
}

/// One firing of one trigger.
pub struct TriggerCall {
    pub callee: Arc<Callee>,
    pub firing: Firing,
    /// Of its rows.
    pub origin: Option<Arc<Origin>>,
    /// Present if no guard has checked the row yet.
    pub sources: Option<SharedRowSources>,
    /// The role as which it runs, if that need not be the current one.
    pub role_id: Option<u32>,
}

/// 27000: a routine has changed a row that its statement was about to change. `verb`: what was to become of it.
pub fn already_modified(verb: &str) -> SqlError {
    let text =
        format!("tuple to be {verb} was already modified by an operation triggered by the current command");
    SqlError::new(SqlState::TRIGGERED_DATA_CHANGE_VIOLATION, text).with_hint(
        "Consider using an AFTER trigger instead of a BEFORE trigger to propagate changes to other rows.",
    )
}

pub struct Request {
    pub ask: Ask,
    pub reply: oneshot::Sender<Returned>,
}

/// What routines need to know of the statement that calls them.
pub struct Caller {
    pub plan: Arc<Plan>,
    /// The handle that it reads with. A STABLE routine sees the same.
    pub reading: OnceLock<Transaction>,
    /// Over the primary keys of the tables whose rows it changes.
    pub watch: OnceLock<Watch>,
    /// The reads of its routines so far.
    pub reads: SharedReads,
    /// The part of `reads` that can reach the results of the routines.
    pub values: SharedReads,
    /// A handler may keep its rows after a routine has failed, so each row must arrive before the next call.
    pub keeps_partial_rows: bool,
}

/// See the module.
pub struct Host {
    pub caller: Arc<Caller>,
    queue: Mutex<Queue>,
}

#[derive(Default)]
struct Queue {
    /// Each sender waits for its reply, which bounds them.
    requests: VecDeque<Request>,
    session: Option<Waker>,
    is_paused: bool,
    role_id: Option<u32>,
}

/// While this lives, the calls of a host run as another role than its statement does.
pub struct ActingAs<'a>(&'a Host);

impl Drop for ActingAs<'_> {
    fn drop(&mut self) {
        self.0.queue.lock().role_id = None;
    }
}

impl Host {
    pub fn new(caller: Arc<Caller>) -> Arc<Host> {
        Arc::new(Host { caller, queue: Mutex::default() })
    }

    /// Has calls and BEFORE triggers run as a role. The statement must compute nothing else meanwhile.
    pub fn act_as(&self, role_id: u32) -> ActingAs<'_> {
        self.queue.lock().role_id = Some(role_id);
        ActingAs(self)
    }

    /// The role of `act_as`.
    pub fn role_id(&self) -> Option<u32> {
        self.queue.lock().role_id
    }

    pub fn of(ctx: &EvalContext) -> Option<&Host> {
        ctx.host.as_deref()?.downcast_ref()
    }

    /// # Errors
    /// The session has given the statement up.
    pub async fn ask(&self, ask: Ask) -> SqlResult<Returned> {
        let (reply, answer) = oneshot::channel();
        let session = {
            let mut queue = self.queue.lock();
            queue.requests.push_back(Request { ask, reply });
            queue.session.take()
        };
        session.into_iter().for_each(Waker::wake);
        answer.await.map_err(|_| cancelled())
    }

    /// What `Answers::give` takes.
    ///
    /// # Errors
    /// As `ask`.
    pub async fn answer(&self, wanted: Wanted) -> SqlResult<Datum> {
        let ask = match wanted {
            Wanted::Call(callee, arguments) => Ask::Call(callee, arguments),
            Wanted::Wait(wait) => Ask::Wait(wait),
        };
        Ok(match self.ask(ask).await? {
            Returned::Value(value) => value,
            Returned::Set(members) => Datum::Record(members.into()),
        })
    }

    /// A query reads ahead, and no routine must run for rows that nobody has fetched. So its host is paused between fetches.
    pub fn set_paused(&self, is_paused: bool) {
        self.queue.lock().is_paused = is_paused;
    }

    /// Ready when `take` has a request.
    pub fn poll_request(&self, cx: &Context<'_>) -> Poll<()> {
        let mut queue = self.queue.lock();
        if !queue.is_paused && !queue.requests.is_empty() {
            return Poll::Ready(());
        }
        queue.session = Some(cx.waker().clone());
        Poll::Pending
    }

    pub fn take(&self) -> Option<Request> {
        let mut queue = self.queue.lock();
        if queue.is_paused { None } else { queue.requests.pop_front() }
    }

    /// Keeps a request of the session's own task from waking it. That would poll all enclosing statements once more.
    pub fn forget_waker(&self) {
        self.queue.lock().session = None;
    }

    /// Evaluates an expression as far as it gets without the session.
    pub(crate) fn evaluate<'a>(
        &'a self,
        scalar: &'a Scalar,
        row: &'a [Datum],
        env: Env<'a>,
    ) -> SqlResult<Evaluation<'a>> {
        let answers = Answers::default();
        let mut wanted = match answers.evaluate(scalar, row, &env)? {
            Evaluated::Value(value) => return Ok(Evaluation::Done(value)),
            Evaluated::Wants(wanted) => wanted,
        };

        // Each answer takes the expression past one more of its calls.
        Ok(Evaluation::Suspended(Box::pin(async move {
            loop {
                answers.give(self.answer(wanted).await?);
                wanted = match answers.evaluate(scalar, row, &env)? {
                    Evaluated::Value(value) => return Ok(value),
                    Evaluated::Wants(wanted) => wanted,
                };
            }
        })))
    }
}

/// Most expressions of a bulk insert never wait, so only a suspended one allocates a future.
pub(crate) enum Evaluation<'a> {
    Done(Datum),
    Suspended(BoxFuture<'a, SqlResult<Datum>>),
}
