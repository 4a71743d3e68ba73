//! Advisory locks (manual 9.27.10). The session keeps them; these functions only say what a call means.

use super::args::{get, session};
use super::fv;
use crate::function::Function;
use crate::{Datum, DatumError, EvalContext, TypeId as T};

/// The lock that a call names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AdvisoryLock {
    pub key: i64,
    /// The key was given as two integers. Such locks never meet those of one `bigint`.
    pub is_pair: bool,
    pub is_shared: bool,
}

/// What a call does about a lock that somebody else has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Patience {
    Wait,
    GiveUp,
}

/// What a lock ends with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    Session,
    Transaction,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdvisoryCall {
    Lock(AdvisoryLock, Scope, Patience),
    Unlock(AdvisoryLock),
    UnlockAll,
}

fn named<const IS_SHARED: bool>(args: &[Datum]) -> Result<AdvisoryLock, DatumError> {
    let is_pair = args.len() == 2;
    let key = match is_pair {
        true => (i64::from(get::<i32>(args, 0)?) << 32) | i64::from(get::<i32>(args, 1)?.cast_unsigned()),
        false => get(args, 0)?,
    };
    Ok(AdvisoryLock { key, is_pair, is_shared: IS_SHARED })
}

fn wait(ctx: &EvalContext, lock: AdvisoryLock, scope: Scope) -> Result<Datum, DatumError> {
    session(ctx)?.advisory(AdvisoryCall::Lock(lock, scope, Patience::Wait)).map(|_| Datum::Void)
}

fn attempt(ctx: &EvalContext, lock: AdvisoryLock, scope: Scope) -> Result<Datum, DatumError> {
    session(ctx)?.advisory(AdvisoryCall::Lock(lock, scope, Patience::GiveUp)).map(Datum::Bool)
}

fn unlock(ctx: &EvalContext, lock: AdvisoryLock, _: Scope) -> Result<Datum, DatumError> {
    session(ctx)?.advisory(AdvisoryCall::Unlock(lock)).map(Datum::Bool)
}

fn unlock_all(ctx: &EvalContext, _: &[Datum]) -> Result<Datum, DatumError> {
    session(ctx)?.advisory(AdvisoryCall::UnlockAll).map(|_| Datum::Void)
}

/// Each line makes four functions, with the OIDs of: a `bigint`, a pair, and the same two in shared mode.
macro_rules! functions {
    ($($name:literal $result:ident $body:ident $scope:ident [$a:literal $b:literal $c:literal $d:literal];)*) => {
        &[
            fv(2892, "pg_advisory_unlock_all", &[], T::VOID, unlock_all),
            $(
                fv($a, $name, &[T::INT8], T::$result, |ctx, args| {
                    $body(ctx, named::<false>(args)?, Scope::$scope)
                }),
                fv($b, $name, &[T::INT4, T::INT4], T::$result, |ctx, args| {
                    $body(ctx, named::<false>(args)?, Scope::$scope)
                }),
                fv($c, concat!($name, "_shared"), &[T::INT8], T::$result, |ctx, args| {
                    $body(ctx, named::<true>(args)?, Scope::$scope)
                }),
                fv($d, concat!($name, "_shared"), &[T::INT4, T::INT4], T::$result, |ctx, args| {
                    $body(ctx, named::<true>(args)?, Scope::$scope)
                }),
            )*
        ]
    };
}

pub static FUNCTIONS: &[Function] = functions! {
    "pg_advisory_lock" VOID wait Session [2880 2886 2881 2887];
    "pg_advisory_xact_lock" VOID wait Transaction [3089 3093 3090 3094];
    "pg_try_advisory_lock" BOOL attempt Session [2882 2888 2883 2889];
    "pg_try_advisory_xact_lock" BOOL attempt Transaction [3091 3095 3092 3096];
    "pg_advisory_unlock" BOOL unlock Session [2884 2890 2885 2891];
};

/// What the locks end with that a function takes or gives up; `None` for all other functions.
pub fn scope_of(function: &Function) -> Option<Scope> {
    match function.oid {
        2880..=2892 => Some(Scope::Session),
        3089..=3096 => Some(Scope::Transaction),
        _ => None,
    }
}
