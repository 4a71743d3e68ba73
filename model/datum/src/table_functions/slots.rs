//! The functions on replication slots that return rows (manual 9.27.6).
//!
//! They wait for the cluster, and only a scalar expression can wait. The binder therefore turns `f(a, b)` into
//! `f(CALL('f', a, b))`: the inner call gets all rows from the session, and `f` only unpacks them.

use super::system::rows_of;
use super::{TableFunction, t};
use crate::function::{Function, Volatility};
use crate::functions::args::session;
use crate::functions::{nv, variadic};
use crate::{Release, TypeId as T};

pub const CREATE: &str = "pg_create_logical_replication_slot";
pub const ADVANCE: &str = "pg_replication_slot_advance";
pub const GET: &str = "pg_logical_slot_get_changes";
pub const GET_BINARY: &str = "pg_logical_slot_get_binary_changes";
pub const PEEK: &str = "pg_logical_slot_peek_changes";
pub const PEEK_BINARY: &str = "pg_logical_slot_peek_binary_changes";

pub const CALL_NAME: &str = "call_slot_function";

/// Takes the name of a function of this module, followed by its arguments. SQL cannot name it.
pub static CALL: Function = variadic(nv(0, CALL_NAME, &[T::ANY], T::RECORD_ARRAY, |ctx, args| {
    session(ctx)?.catalog_function(CALL_NAME, args)
}));

type Columns = &'static [(&'static str, T)];

const TEXT_CHANGES: Columns = &[("lsn", T::PG_LSN), ("xid", T::XID), ("data", T::TEXT)];
const BINARY_CHANGES: Columns = &[("lsn", T::PG_LSN), ("xid", T::XID), ("data", T::BYTEA)];

const fn unpacking(oid: u32, name: &'static str, args: &'static [T], columns: Columns) -> TableFunction {
    let function = t(oid, name, args, T::RECORD, |_, answer| rows_of(CALL_NAME, answer));
    TableFunction { columns, volatility: Volatility::Volatile, ..function }.since(Release::V0_10)
}

const fn changes(oid: u32, name: &'static str, columns: Columns) -> TableFunction {
    let function = unpacking(oid, name, &[T::NAME, T::PG_LSN, T::INT4, T::TEXT_ARRAY], columns);
    TableFunction { optional: 1, strict: false, ..function }
}

pub(super) static FUNCTIONS: &[TableFunction] = &[
    TableFunction {
        optional: 2,
        ..unpacking(
            3786,
            CREATE,
            &[T::NAME, T::NAME, T::BOOL, T::BOOL],
            &[("slot_name", T::NAME), ("lsn", T::PG_LSN)],
        )
    },
    unpacking(3878, ADVANCE, &[T::NAME, T::PG_LSN], &[("slot_name", T::NAME), ("end_lsn", T::PG_LSN)]),
    changes(3782, GET, TEXT_CHANGES),
    changes(3783, GET_BINARY, BINARY_CHANGES),
    changes(3784, PEEK, TEXT_CHANGES),
    changes(3785, PEEK_BINARY, BINARY_CHANGES),
];

impl TableFunction {
    /// Whether its arguments must be wrapped in `CALL`.
    pub fn is_on_slots(&self) -> bool {
        FUNCTIONS.iter().any(|function| function.oid == self.oid)
    }

    /// Whether its last argument may repeat.
    pub fn is_variadic(&self) -> bool {
        [GET, GET_BINARY, PEEK, PEEK_BINARY].contains(&self.name)
            || self.oid == super::PUBLICATION_TABLES_OF_18
    }
}
