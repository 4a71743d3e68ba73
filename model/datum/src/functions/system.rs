//! Functions over access lists, transaction ids and the catalogs, and those of PostgreSQL's that Meridian refuses by name.

use super::args::{Oid, eval, get, pure, session};
use super::{fs, fv};
use crate::function::{Function, Operator};
use crate::operators::op;
use crate::packed::xid8::Xid8;
use crate::system_types::AclItem;
use crate::{Array, Datum, DatumError, EvalContext, Release, SqlType, TypeId as T};

/// Hands the call to the session.
macro_rules! catalog {
    ($name:literal) => {
        |ctx: &EvalContext, args: &[Datum]| session(ctx)?.catalog_function($name, args)
    };
}

const LARGE_OBJECT_FUNCTIONS: [&str; 18] = [
    "lo_close",
    "lo_creat",
    "lo_create",
    "lo_export",
    "lo_from_bytea",
    "lo_get",
    "lo_import",
    "lo_lseek",
    "lo_lseek64",
    "lo_open",
    "lo_put",
    "lo_tell",
    "lo_tell64",
    "lo_truncate",
    "lo_truncate64",
    "lo_unlink",
    "loread",
    "lowrite",
];

pub fn is_of_large_objects(function: &str) -> bool {
    LARGE_OBJECT_FUNCTIONS.contains(&function)
}

/// Whether a function is registered only to be refused by name.
pub fn is_refused(function: &str) -> bool {
    function == "to_ascii"
}

fn list_includes(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let wanted = AclItem::parse(get(args, 1)?)?;
    for item in get::<&Array>(args, 0)?.values.iter().filter_map(Datum::as_str) {
        if AclItem::parse(item)?.includes(&wanted) {
            return Ok(Datum::Bool(true));
        }
    }
    Ok(Datum::Bool(false))
}

/// The names of the types in a list of a routine's arguments.
fn type_names(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let name = |ty: &Datum| crate::text_format::output(ty, T::REGTYPE, ctx);
    let names: Vec<String> = get::<&Array>(args, 0)?.values.iter().map(name).collect();
    Ok(Datum::text(names.join(", ")))
}

/// Gives as `xid8` what the function of that name gives as `bigint`.
fn transaction_id(ctx: &EvalContext, function: &str) -> Result<Option<Xid8>, DatumError> {
    Ok(session(ctx)?.catalog_function(function, &[])?.as_i64().map(|id| Xid8(id.cast_unsigned())))
}

/// A field of a row of `pg_attribute` or `pg_type`.
fn catalog_field(row: &Datum, name: &str) -> Result<Datum, DatumError> {
    let field = || {
        let Datum::Record(row) = row else { return None };
        row.get(row.names()?.iter().position(|own| **own == *name)?).cloned()
    };
    field().ok_or_else(|| {
        DatumError::raised(*b"42804", "the arguments must be rows of pg_attribute and pg_type")
    })
}

/// Takes the rows of a column and of its type. Gives the second field of a domain, and else the first field of the column.
fn below_domain(args: &[Datum], [of_column, of_domain]: [&str; 2]) -> Result<Datum, DatumError> {
    let is_domain = matches!(catalog_field(&args[1], "typtype")?, Datum::Char(b'd'));
    if is_domain { catalog_field(&args[1], of_domain) } else { catalog_field(&args[0], of_column) }
}

/// The fields to which a type's modifier restricts an interval, such as `DAY TO SECOND(3)`.
fn interval_fields(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let [Datum::Oid(oid), Datum::Int4(typmod)] = args else { return Ok(Datum::Null) };
    let name = SqlType::new(T(*oid), *typmod).to_string();
    Ok(name.strip_prefix("interval ").map_or(Datum::Null, |fields| Datum::text(fields.to_uppercase())))
}

fn no_recovery() -> Result<bool, DatumError> {
    Err(DatumError::ObjectNotInPrerequisiteState("recovery is not in progress".into()))
}

pub static OPERATORS: &[Operator] =
    &[op(968, "@>", Some(T::ACLITEM_ARRAY), T::ACLITEM, T::BOOL, list_includes)];

const FACET: &[T] = &[T::OID, T::INT4];
const COLUMN_AND_TYPE: &[T] = &[T::RECORD, T::RECORD];

pub static FUNCTIONS: &[Function] = &[
    fs(5059, "pg_current_xact_id", &[], T::XID8, eval!(ctx, || transaction_id(ctx, "txid_current"))),
    fs(
        5060,
        "pg_current_xact_id_if_assigned",
        &[],
        T::XID8,
        eval!(ctx, || transaction_id(ctx, "txid_current_if_assigned")),
    ),
    // Nothing is frozen and nothing wraps around, so no transaction is old.
    fs(1181, "age", &[T::XID], T::INT4, pure!(|_id: Oid| 0i32)),
    fs(3939, "mxid_age", &[T::XID], T::INT4, pure!(|_id: Oid| 0i32)),
    fv(3073, "pg_is_wal_replay_paused", &[], T::BOOL, eval!(|| no_recovery())),
    fv(3820, "pg_last_wal_receive_lsn", &[], T::PG_LSN, pure!(|| Datum::Null)),
    fv(3821, "pg_last_wal_replay_lsn", &[], T::PG_LSN, pure!(|| Datum::Null)),
    fv(3830, "pg_last_xact_replay_timestamp", &[], T::TIMESTAMPTZ, pure!(|| Datum::Null)),
    fs(1349, "oidvectortypes", &[T::OIDVECTOR], T::TEXT, type_names),
    fs(1365, "makeaclitem", &[T::OID, T::OID, T::TEXT, T::BOOL], T::ACLITEM, catalog!("makeaclitem")),
    fv(338, "amvalidate", &[T::OID], T::BOOL, catalog!("amvalidate")).since(Release::V0_10),
    fs(636, "pg_indexam_has_property", &[T::OID, T::TEXT], T::BOOL, catalog!("pg_indexam_has_property")),
    fs(637, "pg_index_has_property", &[T::REGCLASS, T::TEXT], T::BOOL, catalog!("pg_index_has_property")),
    fs(13210, "_pg_truetypid", COLUMN_AND_TYPE, T::OID, |_, args| {
        below_domain(args, ["atttypid", "typbasetype"])
    })
    .since(Release::V0_10),
    fs(13211, "_pg_truetypmod", COLUMN_AND_TYPE, T::INT4, |_, args| {
        below_domain(args, ["atttypmod", "typtypmod"])
    })
    .since(Release::V0_10),
    fs(13219, "_pg_interval_type", FACET, T::TEXT, interval_fields).since(Release::V0_10),
    fs(13212, "_pg_char_max_length", FACET, T::INT4, catalog!("_pg_char_max_length")),
    fs(13213, "_pg_char_octet_length", FACET, T::INT4, catalog!("_pg_char_octet_length")),
    fs(13215, "_pg_numeric_precision", FACET, T::INT4, catalog!("_pg_numeric_precision")),
    fs(13216, "_pg_numeric_precision_radix", FACET, T::INT4, catalog!("_pg_numeric_precision_radix")),
    fs(13217, "_pg_numeric_scale", FACET, T::INT4, catalog!("_pg_numeric_scale")),
    fs(13218, "_pg_datetime_precision", FACET, T::INT4, catalog!("_pg_datetime_precision")),
];
