//! Set-returning functions over the catalogs. The session has their rows.

use super::{Rows, TableFunction, stable, t};
use crate::functions::args::{get, session};
use crate::{Array, Datum, DatumError, EvalContext, TypeId as T};

/// Asks the session, which answers with an array of records, or with NULL about what is not of this database.
pub(super) fn ask(ctx: &EvalContext, name: &str, args: &[Datum]) -> Result<Box<dyn Rows>, DatumError> {
    rows_of(name, &[session(ctx)?.catalog_function(name, args)?])
}

/// Unpacks the session's answer, which is the only element of `answer`.
pub(super) fn rows_of(name: &str, answer: &[Datum]) -> Result<Box<dyn Rows>, DatumError> {
    if answer.iter().all(Datum::is_null) {
        return Ok(Box::new(Vec::<Vec<Datum>>::new().into_iter()));
    }

    let fields = |row: &Datum| match row {
        Datum::Record(fields) => Ok(fields.to_vec()),
        _ => Err(DatumError::Internal(format!("a row of {name} is not a record"))),
    };
    let rows = get::<&Array>(answer, 0)?.values.iter().map(fields).collect::<Result<Vec<_>, _>>()?;
    Ok(Box::new(rows.into_iter()))
}

macro_rules! asked {
    ($oid:literal, $name:literal, $args:expr, $($column:ident $ty:ident),*) => {
        TableFunction {
            columns: &[$((stringify!($column), T::$ty)),*],
            ..stable(t($oid, $name, $args, T::RECORD, |ctx, args| ask(ctx, $name, args)))
        }
    };
}

/// A function about a part of PostgreSQL that Meridian does not have. Monitoring tools call it, and find nothing.
macro_rules! empty {
    ($oid:literal, $name:literal, $args:expr, $($column:ident $ty:ident),*) => {
        TableFunction {
            columns: &[$((stringify!($column), T::$ty)),*],
            ..stable(t($oid, $name, $args, T::RECORD, |_, _| rows_of($name, &[]))).since(crate::Release::V0_10)
        }
    };
}

pub(super) static FUNCTIONS: &[TableFunction] = &[
    empty!(3354, "pg_ls_waldir", &[], name TEXT, size INT8, modification TIMESTAMPTZ),
    empty!(3318, "pg_stat_get_progress_info", &[T::TEXT], pid INT4, datid OID, relid OID, param1 INT8, param2 INT8,
        param3 INT8, param4 INT8, param5 INT8, param6 INT8, param7 INT8, param8 INT8, param9 INT8, param10 INT8,
        param11 INT8, param12 INT8, param13 INT8, param14 INT8, param15 INT8, param16 INT8, param17 INT8, param18 INT8,
        param19 INT8, param20 INT8),
    TableFunction {
        optional: 1,
        ..asked!(9976, "meridian_explain_login", &[T::TEXT, T::TEXT, T::INET, T::BOOL], line_number INT4, rule TEXT,
            matches BOOL, reason TEXT).since(crate::Release::V0_10)
    },
    asked!(9983, "meridian_auth_query", &[T::TEXT], usename NAME, passwd TEXT).since(crate::Release::V0_11),
    asked!(1689, "aclexplode", &[T::ACLITEM_ARRAY], grantor OID, grantee OID, privilege_type TEXT, is_grantable BOOL),
    asked!(3082, "pg_available_extensions", &[], name NAME, default_version TEXT, comment TEXT),
    asked!(3083, "pg_available_extension_versions", &[], name NAME, version TEXT, superuser BOOL, trusted BOOL,
        relocatable BOOL, schema NAME, requires NAME_ARRAY, comment TEXT),
    asked!(2084, "pg_show_all_settings", &[], name TEXT, setting TEXT, unit TEXT, category TEXT, short_desc TEXT,
        extra_desc TEXT, context TEXT, vartype TEXT, source TEXT, min_val TEXT, max_val TEXT, enumvals TEXT_ARRAY,
        boot_val TEXT, reset_val TEXT, sourcefile TEXT, sourceline INT4, pending_restart BOOL),
    asked!(2599, "pg_timezone_abbrevs", &[], abbrev TEXT, utc_offset INTERVAL, is_dst BOOL),
    asked!(2856, "pg_timezone_names", &[], name TEXT, abbrev TEXT, utc_offset INTERVAL, is_dst BOOL),
];
