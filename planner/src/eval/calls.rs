//! Suspends an expression while the client's session runs a routine, or gets what a built-in function waits for.
//!
//! The evaluator cannot wait. At a call without an answer it stops, and its caller gets the answer from the session and evaluates
//! the expression for that row again. Built-in functions that are not immutable keep their first values too, so each runs once.
//! CASE, AND and COALESCE thus stay lazy.
//!
//! `rules::lift_calls` leaves calls only where the executors evaluate in this way.

use super::{Env, eval_in};
use crate::callee::Callee;
use crate::checked::Rules;
use crate::plan::Plan;
use crate::pure::fails_in_jobs;
use crate::scalar::Scalar;
use datum::function::Volatility;
use datum::functions::advisory::{AdvisoryLock, Patience, scope_of};
use datum::functions::datetime::reads_time_zone;
use datum::{Datum, DatumError, Function, TypeId};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

type Result<T> = std::result::Result<T, DatumError>;

/// The built-in functions that may wait, besides `nextval` and the advisory locks.
const WAITING: [&str; 13] = [
    "bt_index_check",
    "bt_index_parent_check",
    "setval",
    "pg_sleep",
    "pg_sleep_for",
    "pg_sleep_until",
    "pg_export_snapshot",
    "meridian_residency_report",
    "pg_current_wal_lsn",
    "pg_current_wal_insert_lsn",
    "pg_current_wal_flush_lsn",
    "pg_drop_replication_slot",
    datum::table_functions::slots::CALL_NAME,
];

/// What an expression or a plan asks of the session while it runs. Each includes those before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Calls {
    #[default]
    None,
    /// `nextval`, which may be computed for many rows at once.
    Sequence,
    /// Other built-in functions that may have to wait.
    Waiting,
    Stable,
    Volatile,
}

impl Calls {
    /// Does not look into subqueries.
    pub fn of(scalar: &Scalar) -> Calls {
        let own = match scalar {
            Scalar::Const { .. } | Scalar::Column { .. } | Scalar::Param { .. } => return Calls::None,
            Scalar::Routine { callee, .. } if callee.descriptor().volatility() == Volatility::Volatile => {
                return Calls::Volatile;
            }
            Scalar::Routine { .. } => Calls::Stable,
            Scalar::Call { function, .. } if function.name == "nextval" => Calls::Sequence,
            Scalar::Call { function, .. } if may_wait(function) => Calls::Waiting,
            Scalar::Call { function, args, .. } if awaits_end(function, args) => Calls::Waiting,
            Scalar::Checked { rules, .. } => Calls::of_rules(rules),
            _ => Calls::None,
        };
        own.max(Calls::of_all(scalar.children()))
    }

    pub fn of_all<'s>(scalars: impl IntoIterator<Item = &'s Scalar>) -> Calls {
        scalars.into_iter().map(Calls::of).max().unwrap_or_default()
    }

    fn of_rules(rules: &Rules) -> Calls {
        match rules {
            Rules::Domain { parts, checks, .. } => {
                let own = Calls::of_all(checks.iter().map(|(_, condition)| condition));
                own.max(parts.as_deref().map_or(Calls::None, Calls::of_rules))
            }
            Rules::Elements(rules) | Rules::Bounds(rules) => Calls::of_rules(rules),
            Rules::Fields(fields) => {
                fields.iter().map(|(_, rules)| Calls::of_rules(rules)).max().unwrap_or_default()
            }
        }
    }

    pub fn has_routines(self) -> bool {
        self >= Calls::Stable
    }
}

fn may_wait(function: &'static Function) -> bool {
    function.volatility == Volatility::Volatile
        && (WAITING.contains(&function.name) || scope_of(function).is_some())
}

/// Whether it is a call of `pg_terminate_backend` that may have a timeout.
fn awaits_end(function: &Function, args: &[Scalar]) -> bool {
    let may_be_positive = |timeout: &Scalar| timeout.as_const().and_then(Datum::as_i64) != Some(0);
    function.name == "pg_terminate_backend" && args.get(1).is_some_and(may_be_positive)
}

/// Whether an expression calls a routine in the session.
pub fn has_calls(scalar: &Scalar) -> bool {
    Calls::of(scalar).has_routines()
}

/// Whether other statements may run within a plan's own.
pub fn runs_routines(plan: &Plan) -> bool {
    plan.calls.has_routines() || plan.fires_triggers
}

/// Whether an expression may wait for the session, because of a routine or a built-in function.
pub fn suspends(scalar: &Scalar) -> bool {
    Calls::of(scalar) != Calls::None
}

/// Whether an expression calls something that only a session can answer, so that no job can compute it.
pub fn needs_session(scalar: &Scalar) -> bool {
    suspends(scalar)
        || scalar.any(&mut prints_name)
        || scalar.any(&mut |part| match part {
            Scalar::Call { function, .. } => fails_in_jobs(function),
            Scalar::Pure { routine, .. } => routine.fails_in_jobs,
            _ => false,
        })
}

/// Whether an expression calls a built-in function that counts as immutable, but reads the session's time zone.
pub fn follows_time_zone(scalar: &Scalar) -> bool {
    scalar.any(&mut |part| matches!(part, Scalar::Call { function, .. } if reads_time_zone(function)))
}

/// Whether a node may print a `reg*` value, whose name only a session's catalog knows.
fn prints_name(node: &Scalar) -> bool {
    let is_reg = |ty: &TypeId| ty.innermost().is_reg();
    let takes_object = matches!(node, Scalar::Call { function, .. } if function.args.iter().any(is_reg));
    let holds_no_text = matches!(node.ty().id.innermost().category(), 'B' | 'N');
    !takes_object && !holds_no_text && node.children().into_iter().any(|child| is_reg(&child.ty().id))
}

/// Whether the text of a stored expression may name a built-in function that waits. False positives are possible.
pub fn mentions_waiting_function(sql: &str) -> bool {
    let sql = sql.to_ascii_lowercase();
    WAITING.iter().chain(&["nextval", "_advisory_"]).any(|name| sql.contains(name))
}

/// A request to the session, other than to run a routine.
#[derive(Clone, Copy, Debug)]
pub enum Wait {
    /// Allocates a block of this sequence's values, or carries out a `setval`.
    Sequence(u32),
    /// Registers the transaction as a user of this sequence, before an operator allocates values by itself.
    SequenceUse(u32),
    Sleep {
        micros: u64,
    },
    Lock(AdvisoryLock, Patience),
    /// Chooses the timestamp that `pg_export_snapshot` exports.
    Snapshot,
    /// Makes the residency report of this database.
    Report(u32),
    /// Ends as soon as the session wants more rows, so that a query does not read ahead.
    Demand,
    /// Runs the function on replication slots that the expression has left with the session.
    SlotCall,
    /// Checks the index with this OID, and fails if it is damaged.
    IndexCheck(u32),
    /// Waits for the end of the terminated session with this process id.
    End(i32),
}

impl Wait {
    fn of(error: &DatumError) -> Option<Wait> {
        Some(match *error {
            DatumError::SequenceEmpty(id) => Wait::Sequence(id),
            DatumError::Sleep(micros) => Wait::Sleep { micros },
            DatumError::LockWanted(lock, patience) => Wait::Lock(lock, patience),
            DatumError::SnapshotWanted => Wait::Snapshot,
            DatumError::ReportWanted(database_id) => Wait::Report(database_id),
            DatumError::SlotCallWanted => Wait::SlotCall,
            DatumError::IndexCheckWanted(oid) => Wait::IndexCheck(oid),
            DatumError::EndWanted(pid) => Wait::End(pid),
            _ => return None,
        })
    }
}

/// The request that has suspended an expression.
pub enum Wanted {
    Call(Arc<Callee>, Vec<Datum>),
    Wait(Wait),
}

pub enum Evaluated {
    Value(Datum),
    /// Pass the session's answer to `Answers::give`, and evaluate again.
    Wants(Wanted),
}

/// The calls that one expression has made for one row.
#[derive(Default)]
pub struct Answers(Mutex<Log>);

#[derive(Default)]
struct Log {
    /// In the order in which they ended, each with the address of its node. A domain's check may run several times.
    given: Vec<(usize, Datum)>,
    /// The first that the present evaluation has not passed.
    next: usize,
    /// The node whose value the next answer is.
    open: Option<usize>,
    call: Option<Wanted>,
}

fn site_of(node: &Scalar) -> usize {
    std::ptr::from_ref(node).addr()
}

impl Answers {
    fn log(&self) -> MutexGuard<'_, Log> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Always takes the same expression and row.
    ///
    /// # Errors
    /// For the client.
    pub fn evaluate(&self, scalar: &Scalar, row: &[Datum], env: &Env<'_>) -> Result<Evaluated> {
        self.log().next = 0;
        match eval_in(scalar, row, &Env { answers: Some(self), ..*env }) {
            Ok(value) => Ok(Evaluated::Value(value)),
            Err(error) => {
                let wanted = Wait::of(&error).map(Wanted::Wait).or_else(|| self.log().call.take());
                wanted.map(Evaluated::Wants).ok_or(error)
            }
        }
    }

    /// The answer to a `Wait` is `Datum::Void`.
    pub fn give(&self, answer: Datum) {
        let mut log = self.log();
        if let Some(site) = log.open.take() {
            log.given.push((site, answer));
        }
    }

    fn known(&self, node: &Scalar) -> Option<Datum> {
        let mut log = self.log();
        let at = log.next + log.given[log.next..].iter().position(|(site, _)| *site == site_of(node))?;
        log.next = at + 1;
        Some(log.given[at].1.clone())
    }

    /// The value that a built-in function has had, or else has now.
    pub(crate) fn once(&self, node: &Scalar, compute: &dyn Fn() -> Result<Datum>) -> Result<Datum> {
        if let Some(value) = self.known(node) {
            return Ok(value);
        }

        let computed = compute();
        let mut log = self.log();
        match &computed {
            Ok(value) => {
                log.given.push((site_of(node), value.clone()));
                log.next = log.given.len();
            }
            // A sleep or a check is over once it was waited for. Other functions are called again.
            Err(DatumError::Sleep(_) | DatumError::IndexCheckWanted(_)) if log.open.is_none() => {
                log.open = Some(site_of(node))
            }
            Err(_) => {}
        }
        computed
    }
}

/// The value of the call `node`.
pub(crate) fn answer(
    node: &Scalar,
    callee: &Arc<Callee>,
    args: &[Scalar],
    row: &[Datum],
    env: &Env<'_>,
) -> Result<Datum> {
    if let Some(value) = env.answers.and_then(|answers| answers.known(node)) {
        return Ok(value);
    }

    let args = args.iter().map(|arg| eval_in(arg, row, env)).collect::<Result<Vec<_>>>()?;
    let routine = callee.descriptor();
    if routine.is_strict && args.iter().any(Datum::is_null) {
        return Ok(Datum::Null);
    }

    if let Some(answers) = env.answers {
        let mut log = answers.log();
        (log.open, log.call) = (Some(site_of(node)), Some(Wanted::Call(callee.clone(), args)));
    }
    Err(DatumError::Call(routine.name.as_str().into()))
}
