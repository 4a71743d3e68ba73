//! Makes the rows of the tables of functions and operators, with the release that has brought text search.

use crate::function::{EvalFn, Function, Operator};
use crate::{Release, TypeId as T, functions, operators};

pub(crate) const fn f(oid: u32, name: &'static str, args: &'static [T], result: T, eval: EvalFn) -> Function {
    functions::f(oid, name, args, result, eval).since(Release::V0_9)
}

/// Depends on a setting.
pub(crate) const fn fs(
    oid: u32,
    name: &'static str,
    args: &'static [T],
    result: T,
    eval: EvalFn,
) -> Function {
    functions::fs(oid, name, args, result, eval).since(Release::V0_9)
}

pub(crate) const fn op(
    oid: u32,
    name: &'static str,
    [left, right]: [T; 2],
    result: T,
    eval: EvalFn,
) -> Operator {
    operators::op(oid, name, Some(left), right, result, eval).since(Release::V0_9)
}

/// A test that depends on a setting.
pub(crate) const fn ops(oid: u32, name: &'static str, [left, right]: [T; 2], eval: EvalFn) -> Operator {
    operators::ops(oid, name, Some(left), right, T::BOOL, eval).since(Release::V0_9)
}
