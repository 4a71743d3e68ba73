//! The storage parameters that PostgreSQL 15 knows, and the values that it allows. A dump must restore there.
//!
//! Other names are refused, as in PostgreSQL: they may be misspelt, or ask for a safeguard of another database.
//!
//! Source: PostgreSQL's manual, "Storage Parameters" of CREATE TABLE and of CREATE INDEX.

use super::vector_index;
use catalog::expiry;
use catalog::index::Method;
use datum::text_format::parse_bool;
use planner::parse::storage::ParameterChange;
use tables::crossings;
use tables::error::{SqlError, SqlResult, SqlState};

/// Parameters of vacuum that PostgreSQL 18 has added. Its dumps name them, so they are accepted, but not kept.
const OF_18: [&str; 2] = ["autovacuum_vacuum_max_threshold", "vacuum_max_eager_freeze_failure_rate"];

/// What has parameters.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Holder {
    Table,
    PartitionedTable,
    /// The namespace `toast`. As in PostgreSQL for a table without a TOAST table, its parameters are checked and not kept.
    Toast,
    Column,
    Index(Method),
}

enum Values {
    Boolean,
    /// A Boolean or `auto`.
    Switch,
    Integer(i32, i32),
    Real(f64, f64),
}

fn invalid(text: String) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text)
}

fn unrecognized(name: &str) -> SqlError {
    let hint = if name.starts_with(expiry::TTL) {
        format!("The options of expiry are {}.", expiry::OPTIONS.join(", "))
    } else {
        "Correct the name, or leave the parameter out.".to_owned()
    };
    invalid(format!("unrecognized parameter \"{name}\"")).with_hint(hint)
}

fn values_of(holder: Holder, name: &str) -> Option<Values> {
    use Holder::{Column, Index, Table, Toast};
    use Values::{Boolean, Integer, Real, Switch};
    Some(match (holder, name) {
        (Table | Index(Method::Btree | Method::Hash | Method::Gist | Method::SpGist), "fillfactor") => {
            Integer(10, 100)
        }
        (Table, "toast_tuple_target") => Integer(128, 8160),
        (Table, "parallel_workers") => Integer(0, 1024),
        (Table, "user_catalog_table" | crossings::ACKNOWLEDGED) => Boolean,
        (Table, "autovacuum_analyze_threshold") => Integer(0, i32::MAX),
        (Table, "autovacuum_analyze_scale_factor") => Real(0.0, 100.0),

        (Table | Toast, "autovacuum_enabled" | "vacuum_truncate") => Boolean,
        (Table | Toast, "vacuum_index_cleanup") => Switch,
        (Table | Toast, "autovacuum_vacuum_threshold") => Integer(0, i32::MAX),
        (Table | Toast, "autovacuum_vacuum_insert_threshold" | "log_autovacuum_min_duration") => {
            Integer(-1, i32::MAX)
        }
        (Table | Toast, "autovacuum_vacuum_cost_limit") => Integer(1, 10_000),
        (
            Table | Toast,
            "autovacuum_vacuum_cost_delay"
            | "autovacuum_vacuum_scale_factor"
            | "autovacuum_vacuum_insert_scale_factor",
        ) => Real(0.0, 100.0),
        (Table | Toast, "autovacuum_freeze_min_age" | "autovacuum_multixact_freeze_min_age") => {
            Integer(0, 1_000_000_000)
        }
        (Table | Toast, "autovacuum_freeze_max_age") => Integer(100_000, 2_000_000_000),
        (Table | Toast, "autovacuum_multixact_freeze_max_age") => Integer(10_000, 2_000_000_000),
        (Table | Toast, "autovacuum_freeze_table_age" | "autovacuum_multixact_freeze_table_age") => {
            Integer(0, 2_000_000_000)
        }

        (Column, "n_distinct" | "n_distinct_inherited") => Real(-1.0, f64::MAX),
        (Index(Method::Btree), "deduplicate_items") => Boolean,
        (Index(Method::Btree), "vacuum_cleanup_index_scale_factor") => Real(0.0, 1e10),
        (Index(Method::Gin), "fastupdate") => Boolean,
        (Index(Method::Gin), "gin_pending_list_limit") => Integer(64, i32::MAX),
        (Index(Method::Brin), "autosummarize") => Boolean,
        (Index(Method::Brin), "pages_per_range") => Integer(1, 131_072),
        (Index(Method::Gist), "buffering") => Switch,
        (Index(Method::Hnsw), "m") => Integer(2, 100),
        (Index(Method::Hnsw), "ef_construction") => Integer(4, 1000),
        (Index(Method::Ivfflat), "lists") => Integer(1, 32_768),
        _ => return None,
    })
}

fn check(values: Values, name: &str, value: &str) -> SqlResult<()> {
    let malformed = |kind: &str| invalid(format!("invalid value for {kind} option \"{name}\": {value}"));
    let outside = |least: String, most: String| {
        invalid(format!("value {value} out of bounds for option \"{name}\""))
            .with_detail(format!("Valid values are between \"{least}\" and \"{most}\"."))
    };

    let number = value.trim().parse::<f64>().ok().filter(|number| !number.is_nan());
    match values {
        Values::Boolean => parse_bool(value).map(drop).map_err(|_| malformed("boolean")),
        Values::Switch if value.eq_ignore_ascii_case("auto") || parse_bool(value).is_ok() => Ok(()),
        Values::Switch => {
            Err(malformed("enum").with_detail("Valid values are \"on\", \"off\", and \"auto\"."))
        }
        Values::Integer(least, most) => match number.map(f64::round_ties_even) {
            Some(whole) if (f64::from(least)..=f64::from(most)).contains(&whole) => Ok(()),
            Some(whole) if whole.abs() <= f64::from(i32::MAX) => {
                Err(outside(least.to_string(), most.to_string()))
            }
            _ => Err(malformed("integer")),
        },
        Values::Real(least, most) => match number {
            Some(number) if (least..=most).contains(&number) => Ok(()),
            Some(_) => Err(outside(format!("{least:.6}"), format!("{most:.6}"))),
            None => Err(malformed("floating point")),
        },
    }
}

/// The parameters of a new object as they are stored.
///
/// # Errors
/// 22023; 0A000 for `oids`.
pub fn checked(holder: Holder, written: &[(String, String)]) -> SqlResult<Vec<String>> {
    let kept = each_checked(holder, written)?;
    vector_index::check_parameters(&kept).map(|()| kept)
}

fn each_checked(holder: Holder, written: &[(String, String)]) -> SqlResult<Vec<String>> {
    let is_table = matches!(holder, Holder::Table | Holder::PartitionedTable);
    let mut kept = Vec::new();
    for (at, (name, value)) in written.iter().enumerate() {
        if written[..at].iter().any(|(earlier, _)| earlier == name) {
            return Err(invalid(format!("parameter \"{name}\" specified more than once")));
        }

        let value = if value.is_empty() { "true" } else { value.as_str() };
        if is_table && name == "oids" {
            if parse_bool(value)? {
                return Err(SqlError::unsupported("tables declared WITH OIDS are not supported"));
            }
            continue;
        }

        let of_toast = name.strip_prefix("toast.").filter(|_| is_table);
        let (holder, short_name) = of_toast.map_or((holder, name.as_str()), |short| (Holder::Toast, short));
        if is_table && OF_18.contains(&short_name) {
            continue;
        }
        let values = values_of(holder, short_name).ok_or_else(|| unrecognized(name))?;
        check(values, short_name, value)?;
        kept.extend((holder != Holder::Toast).then(|| format!("{name}={value}")));
    }
    Ok(kept)
}

/// The stored parameters after SET or RESET. Those that are set come last.
///
/// # Errors
/// As `checked`.
pub fn changed(holder: Holder, stored: &[String], change: &ParameterChange) -> SqlResult<Vec<String>> {
    let (named, new): (Vec<&String>, Vec<String>) = match change {
        ParameterChange::Set(written) => {
            (written.iter().map(|(name, _)| name).collect(), each_checked(holder, written)?)
        }
        // PostgreSQL resets any name, but after a misspelt option of expiry the deletions would go on.
        ParameterChange::Reset(names) => match names.iter().find(|name| name.starts_with(expiry::TTL)) {
            Some(misspelt) => return Err(unrecognized(misspelt)),
            None => (names.iter().collect(), Vec::new()),
        },
    };
    let stays = |old: &&String| named.iter().all(|name| old.split('=').next() != Some(name.as_str()));
    let kept: Vec<String> = stored.iter().filter(stays).cloned().chain(new).collect();
    vector_index::check_parameters(&kept).map(|()| kept)
}
