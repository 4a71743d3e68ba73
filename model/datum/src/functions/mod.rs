//! The registry of scalar functions: one file for each section of PostgreSQL's manual, one row for each overload.
//!
//! Names, argument types, OIDs, strictness and volatility are those of `pg_proc` in PostgreSQL 15. The binder finds a
//! name's overloads here and chooses by PostgreSQL's resolution rules; polymorphic results (anyelement, anyarray) are
//! its to resolve.

pub mod args;
pub mod advisory;
pub mod array;
pub mod array_order;
pub mod array_syntax;
pub mod bits;
pub mod cluster;
pub mod ctid;
pub mod xmin;
pub mod datetime;
pub mod defined_row;
pub(crate) mod encode;
pub mod enums;
pub(crate) mod float;
pub mod formatting;
mod hash;
pub mod json;
pub mod json_access;
pub mod json_path;
pub mod lsn;
pub mod math;
pub mod math_numeric;
pub mod money;
pub mod network;
pub mod normalize;
pub mod of_18;
pub mod of_operators;
pub(crate) mod output;
pub mod partitions;
pub mod pattern;
pub mod range_values;
pub mod sample;
pub mod search;
pub mod send;
pub mod session;
pub mod sql_json;
mod statistical;
pub mod storage;
pub mod string;
mod string_18;
pub mod string_any;
pub mod superseded;
pub mod system;
pub mod text;
pub mod time;
mod transitions;
pub mod uuid;

pub use encode::decode_base64;

use crate::Release;
use crate::TypeId;
use crate::function::{EvalFn, Function, Volatility};
use std::collections::HashMap;
use std::sync::OnceLock;

const fn function(
    oid: u32,
    name: &'static str,
    args: &'static [TypeId],
    result: TypeId,
    strict: bool,
    volatility: Volatility,
    eval: EvalFn,
) -> Function {
    Function {
        oid,
        name,
        args,
        variadic: false,
        optional: 0,
        result,
        strict,
        volatility,
        eval,
        since: Release::Earlier,
    }
}

macro_rules! constructors {
    ($($(#[$doc:meta])* $name:ident $strict:literal $volatility:ident;)*) => {
        $($(#[$doc])*
        pub const fn $name(
            oid: u32, name: &'static str, args: &'static [TypeId], result: TypeId, eval: EvalFn,
        ) -> Function {
            function(oid, name, args, result, $strict, Volatility::$volatility, eval)
        })*
    };
}
constructors! {
    /// Strict and immutable.
    f true Immutable;
    /// Strict and stable.
    fs true Stable;
    /// Strict and volatile.
    fv true Volatile;
    /// Sees NULLs; immutable.
    n false Immutable;
    /// Sees NULLs; stable.
    ns false Stable;
    /// Sees NULLs; volatile.
    nv false Volatile;
}
/// The last declared argument may repeat.
pub const fn variadic(function: Function) -> Function {
    Function { variadic: true, ..function }
}
/// The last `count` arguments may be left out.
pub const fn optional(count: u8, function: Function) -> Function {
    Function { optional: count, ..function }
}

/// Every chapter, in the manual's order.
static CHAPTERS: &[&[Function]] = &[
    math::FUNCTIONS,
    math_numeric::FUNCTIONS,
    statistical::FUNCTIONS,
    string::FUNCTIONS,
    string_any::FUNCTIONS,
    string_18::FUNCTIONS,
    partitions::FUNCTIONS,
    normalize::FUNCTIONS,
    pattern::FUNCTIONS,
    formatting::FUNCTIONS,
    datetime::FUNCTIONS,
    time::FUNCTIONS,
    bits::FUNCTIONS,
    money::FUNCTIONS,
    lsn::FUNCTIONS,
    crate::packed::snapshot::FUNCTIONS,
    crate::packed::point::FUNCTIONS,
    crate::packed::xml::FUNCTIONS,
    network::FUNCTIONS,
    search::values::FUNCTIONS,
    search::texts::FUNCTIONS,
    search::ranks::FUNCTIONS,
    search::trigger::FUNCTIONS,
    uuid::FUNCTIONS,
    enums::FUNCTIONS,
    array::FUNCTIONS,
    array_order::FUNCTIONS,
    range_values::FUNCTIONS,
    crate::operators::range_values::FUNCTIONS,
    json::FUNCTIONS,
    json_access::FUNCTIONS,
    json_path::FUNCTIONS,
    session::FUNCTIONS,
    system::FUNCTIONS,
    advisory::FUNCTIONS,
    storage::FUNCTIONS,
    hash::FUNCTIONS,
    cluster::FUNCTIONS,
    send::FUNCTIONS,
    transitions::FUNCTIONS,
    crate::extensions::citext_support::FUNCTIONS,
    crate::extensions::pg_trgm::FUNCTIONS,
    crate::extensions::pgcrypto::FUNCTIONS,
    crate::extensions::unaccent::FUNCTIONS,
    crate::extensions::uuid_ossp::FUNCTIONS,
];

/// All scalar functions but those of `extensions::added`.
pub fn all() -> impl Iterator<Item = &'static Function> {
    let listed = || CHAPTERS.iter().flat_map(|chapter| chapter.iter());
    listed().chain(of_operators::all(listed()))
}

/// Whether a function may ask the session or the catalog for more than the settings in `EvalContext`.
pub fn asks_session(function: &Function) -> bool {
    let mut asking = [session::FUNCTIONS, cluster::FUNCTIONS, enums::FUNCTIONS, partitions::FUNCTIONS]
        .into_iter()
        .flatten();
    function.volatility == Volatility::Volatile
        || asking.any(|other| other.name == function.name)
        || system::FUNCTIONS.iter().any(|other| other.oid == function.oid)
        || search::reads_setting(function)
}

/// The overloads of a (lower-case) name; empty if there is none.
pub fn by_name(name: &str) -> &'static [&'static Function] {
    static NAMES: OnceLock<HashMap<&'static str, Vec<&'static Function>>> = OnceLock::new();
    let names = NAMES.get_or_init(|| {
        let mut names: HashMap<_, Vec<_>> = HashMap::new();
        for function in all() {
            names.entry(function.name).or_default().push(function);
        }
        names
    });
    names.get(name).map_or(&[], Vec::as_slice)
}

/// A function that stands for syntax or for another version's form, which programs and fragments may call and SQL cannot.
pub fn unlisted(name: &str) -> Option<&'static Function> {
    array_syntax::by_name(name)
        .or_else(|| sql_json::by_name(name))
        .or_else(|| superseded::by_name(name))
        .or_else(|| of_18::by_name(name))
        .or_else(|| {
            [&sample::FRACTION, &sample::SEED, &sample::IS_TAKEN, &ctid::OF_KEY, &ctid::KEY_COLUMN]
                .into_iter()
                .find(|f| f.name == name)
        })
}

/// The function of a `pg_proc` OID.
pub fn by_oid(oid: u32) -> Option<&'static Function> {
    static OIDS: OnceLock<HashMap<u32, &'static Function>> = OnceLock::new();
    OIDS.get_or_init(|| all().filter(|f| f.oid != 0).map(|f| (f.oid, f)).collect()).get(&oid).copied()
}

/// A parameter that a call may name, and the text of its default.
pub type Parameter = (&'static str, Option<&'static str>);

/// As the text of a default, it stands for NULL.
pub const NULL_DEFAULT: &str = "NULL";

/// The parameters of the functions whose arguments PostgreSQL lets a call name (`make_interval(days => 10)`).
pub fn parameters(name: &str) -> &'static [Parameter] {
    const ZERO: Option<&str> = Some("0");
    match name {
        "make_interval" => &[
            ("years", ZERO),
            ("months", ZERO),
            ("weeks", ZERO),
            ("days", ZERO),
            ("hours", ZERO),
            ("mins", ZERO),
            ("secs", ZERO),
        ],
        "make_date" => &[("year", None), ("month", None), ("day", None)],
        "make_time" => &[("hour", None), ("min", None), ("sec", None)],
        "make_timestamp" => {
            &[("year", None), ("month", None), ("mday", None), ("hour", None), ("min", None), ("sec", None)]
        }
        "make_timestamptz" => &[
            ("year", None),
            ("month", None),
            ("mday", None),
            ("hour", None),
            ("min", None),
            ("sec", None),
            ("timezone", None),
        ],
        "pg_stat_statements_reset" => &[("userid", ZERO), ("dbid", ZERO), ("queryid", ZERO)],
        "pg_create_logical_replication_slot" => &[
            ("slot_name", None),
            ("plugin", None),
            ("temporary", Some("false")),
            ("twophase", Some("false")),
        ],
        "pg_replication_slot_advance" => &[("slot_name", None), ("upto_lsn", None)],
        _ if name.starts_with("pg_logical_slot_") => {
            &[("slot_name", None), ("upto_lsn", None), ("upto_nchanges", None), ("options", Some("{}"))]
        }
        "meridian_explain_login" => {
            &[("role_name", None), ("database", None), ("address", None), ("tls", Some("true"))]
        }
        "meridian_auth_query" => &[("role_name", None)],
        "meridian_whatif" => &[("lose", None)],
        "meridian_decommission_plan" => &[("cells", None)],
        "get_rebalance_table_shards_plan" => &[
            ("relation", Some(NULL_DEFAULT)),
            ("threshold", Some(NULL_DEFAULT)),
            ("max_shard_moves", Some("1000000")),
            ("excluded_shard_list", Some("{}")),
            ("drain_only", Some("false")),
            ("rebalance_strategy", Some(NULL_DEFAULT)),
            ("improvement_threshold", Some(NULL_DEFAULT)),
        ],
        "citus_rebalance_status" => &[("raw", Some("false"))],
        "random_normal" => &[("mean", ZERO), ("stddev", Some("1"))],
        "array_sort" => &[("array", None), ("descending", None), ("nulls_first", None)],
        "uuidv7" => &[("shift", None)],
        "pg_input_error_info" => &[("value", None), ("type_name", None)],
        "parse_ident" => &[("str", None), ("strict", Some("true"))],
        "jsonb_set" | "jsonb_set_lax" => &[
            ("jsonb_in", None),
            ("path", None),
            ("replacement", None),
            ("create_if_missing", Some("true")),
            ("null_value_treatment", Some("use_json_null")),
        ],
        "jsonb_insert" => {
            &[("jsonb_in", None), ("path", None), ("replacement", None), ("insert_after", Some("false"))]
        }
        _ if name.starts_with("jsonb_path_") => {
            &[("target", None), ("path", None), ("vars", Some("{}")), ("silent", Some("false"))]
        }
        _ => {
            let mut listed =
                crate::extensions::called(name).iter().flat_map(|extension| extension.parameters);
            listed.find(|(function, _)| *function == name).map_or(&[], |(_, parameters)| *parameters)
        }
    }
}

/// As `parameters`, with the names that PostgreSQL 16 to 18 gave to older functions. The catalog of version 15 must not show these.
/// `is_named` tells whether the call names a parameter, which decides between the overloads of `regexp_replace`.
pub fn parameters_of_call(name: &str, count: usize, is_named: impl Fn(&str) -> bool) -> Vec<Parameter> {
    let names = match name {
        "regexp_replace" if count == 4 && is_named("flags") => "string pattern replacement flags",
        "regexp_replace" => "string pattern replacement start N flags",
        "regexp_count" => "string pattern start flags",
        "regexp_instr" => "string pattern start N endoption flags subexpr",
        "regexp_substr" => "string pattern start N flags subexpr",
        _ if name.starts_with("regexp_") => "string pattern flags",
        "random" => "min max",
        "string_agg" => "value delimiter",
        "json_strip_nulls" | "jsonb_strip_nulls" => "target strip_in_arrays",
        _ if name.starts_with("json") && name.contains("_object_agg") => "key value",
        _ => return parameters(name).to_vec(),
    };
    names.split(' ').map(|name| (name, None)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;

    #[test]
    fn each_overload_has_its_own_oid_and_arguments() {
        let mut oids = HashSet::new();
        let mut signatures = HashSet::new();
        let functions = all().map(|f| (f.oid, f.name, f.args));
        let aggregates = crate::aggregates::all().map(|a| (a.oid, a.name, a.args));
        let windows = crate::window::FUNCTIONS.iter().map(|w| (w.oid, w.name, w.args));
        let tables = crate::table_functions::all().map(|t| (t.oid, t.name, t.args));
        for (oid, name, args) in functions.chain(aggregates).chain(windows).chain(tables) {
            assert!(oids.insert(oid), "oid {oid} of {name} is there twice");
            assert!(signatures.insert((name, args)), "{name} {args:?} is there twice");
        }
        assert!(oids.len() > 500);
    }

    #[test]
    fn each_operator_has_its_own_oid_and_operands() {
        let mut oids = HashSet::new();
        let mut signatures = HashSet::new();
        for o in crate::operators::all() {
            assert!(oids.insert(o.oid), "oid {} of {} is there twice", o.oid, o.name);
            assert!(signatures.insert((o.name, o.left, o.right)), "{} {:?} {:?}", o.name, o.left, o.right);
        }
    }

    #[test]
    fn volatility_is_that_of_postgresql() {
        let volatility = |name: &str| by_name(name)[0].volatility;
        assert_eq!(volatility("now"), Volatility::Stable);
        assert_eq!(volatility("random"), Volatility::Volatile);
        assert_eq!(volatility("nextval"), Volatility::Volatile);
        assert_eq!(volatility("lower"), Volatility::Immutable);
        assert!(by_name("no_such_function").is_empty());
    }
}
