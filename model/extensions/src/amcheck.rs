//! The extension amcheck. Its functions ask the session to check one index as CHECK TABLE does.
//!
//! That check always compares the entries with the rows, so the options that make PostgreSQL's check more thorough change nothing.

use datum::extensions::Extension;
use datum::functions::args::{Oid, get};
use datum::functions::{Parameter, fv};
use datum::{Datum, DatumError, EvalContext, TypeId as T};

const OF_CHECK: &[Parameter] = &[("index", None), ("heapallindexed", None), ("checkunique", None)];
const OF_PARENT_CHECK: &[Parameter] =
    &[("index", None), ("heapallindexed", None), ("rootdescend", None), ("checkunique", None)];

fn check(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Err(DatumError::IndexCheckWanted(get::<Oid>(args, 0)?.0))
}

pub const EXTENSION: Extension = Extension {
    functions: &[
        fv(15_850, "bt_index_check", &[T::REGCLASS], T::VOID, check),
        fv(15_851, "bt_index_check", &[T::REGCLASS, T::BOOL], T::VOID, check),
        fv(15_852, "bt_index_parent_check", &[T::REGCLASS], T::VOID, check),
        fv(15_853, "bt_index_parent_check", &[T::REGCLASS, T::BOOL], T::VOID, check),
        fv(15_854, "bt_index_parent_check", &[T::REGCLASS, T::BOOL, T::BOOL], T::VOID, check),
        fv(15_855, "bt_index_check", &[T::REGCLASS, T::BOOL, T::BOOL], T::VOID, check),
        fv(15_856, "bt_index_parent_check", &[T::REGCLASS, T::BOOL, T::BOOL, T::BOOL], T::VOID, check),
    ],
    parameters: &[("bt_index_check", OF_CHECK), ("bt_index_parent_check", OF_PARENT_CHECK)],
    ..Extension::new("amcheck", "1.3", "functions that verify indexes")
};
