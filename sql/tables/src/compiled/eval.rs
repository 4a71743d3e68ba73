//! Expressions of the compiled road: the planner's evaluator, without outer rows.

use crate::error::SqlResult;
use crate::host::{Evaluation, Host};
use datum::{Datum, DatumError, EvalContext};
use planner::Scalar;

/// What an expression may refer to besides its row.
#[derive(Clone, Copy)]
pub struct Env<'a> {
    pub ctx: &'a EvalContext,
    pub params: &'a [Datum],
    pub slots: &'a [Datum],
}

impl<'a> Env<'a> {
    pub fn of_planner(self) -> planner::Env<'a> {
        planner::Env { params: self.params, slots: self.slots, outer: &[], answers: None, ctx: self.ctx }
    }
}

/// Evaluates `scalar` over `row`.
///
/// # Errors
/// For the client.
pub fn eval(scalar: &Scalar, row: &[Datum], env: Env<'_>) -> Result<Datum, DatumError> {
    planner::eval_in(scalar, row, &env.of_planner())
}

/// Evaluates a condition: whether it lets a row pass.
///
/// # Errors
/// As `eval`.
pub fn passes(condition: Option<&Scalar>, row: &[Datum], env: Env<'_>) -> Result<bool, DatumError> {
    match condition {
        // Unlike AND itself, a filter stops at a part that is NULL.
        Some(Scalar::And(parts)) => {
            parts.iter().try_fold(true, |all, part| Ok(all && passes(Some(part), row, env)?))
        }
        Some(c) => Ok(matches!(eval(c, row, env)?, Datum::Bool(true))),
        None => Ok(true),
    }
}

/// As `eval`, but waits for routines, sequences and locks if the statement has a host.
///
/// # Errors
/// As `eval`.
pub async fn eval_hosted(scalar: &Scalar, row: &[Datum], env: Env<'_>) -> SqlResult<Datum> {
    let is_plain = matches!(scalar, Scalar::Column { .. } | Scalar::Param { .. } | Scalar::Const { .. });
    let host = if is_plain { None } else { Host::of(env.ctx) };
    let Some(host) = host else { return Ok(eval(scalar, row, env)?) };
    let suspended = match host.evaluate(scalar, row, env.of_planner())? {
        Evaluation::Done(value) => return Ok(value),
        Evaluation::Suspended(rest) => rest,
    };
    suspended.await
}

/// `eval_hosted` of each expression, in their order.
///
/// # Errors
/// As `eval`.
pub async fn eval_all_hosted(scalars: &[Scalar], row: &[Datum], env: Env<'_>) -> SqlResult<Vec<Datum>> {
    let mut values = Vec::with_capacity(scalars.len());
    for scalar in scalars {
        values.push(eval_hosted(scalar, row, env).await?);
    }
    Ok(values)
}

/// As `passes`, by `eval_hosted`.
///
/// # Errors
/// As `eval`.
pub async fn passes_hosted(condition: Option<&Scalar>, row: &[Datum], env: Env<'_>) -> SqlResult<bool> {
    let parts = match condition {
        Some(Scalar::And(parts)) if env.ctx.host.is_some() => &parts[..],
        Some(whole) if env.ctx.host.is_some() => std::slice::from_ref(whole),
        _ => return Ok(passes(condition, row, env)?),
    };
    for part in parts {
        if !matches!(eval_hosted(part, row, env).await?, Datum::Bool(true)) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Whether an expression depends on nothing but its row, parameters and slots.
pub fn is_compilable(scalar: &Scalar) -> bool {
    !scalar.any(&mut |s| matches!(s, Scalar::Outer { .. } | Scalar::Subquery(_) | Scalar::Placeholder { .. }))
}
