//! A run-time parameter as `pg_settings` shows it: numbers in the parameter's unit, with the values that it takes.

use super::parameter::{Kind, Parameter, Unit, delay_ms, int_value};
use tables::SettingRow;

const ISOLATION_LEVELS: &[&str] = &["serializable", "repeatable read", "read committed", "read uncommitted"];

pub(crate) fn describe(p: &Parameter, value: &str, reset_value: &str, source: &'static str) -> SettingRow {
    let shown = |value: &str| match p.kind {
        Kind::Int { .. } => int_value(p, value).to_string(),
        Kind::Delay => delay_ms(value).unwrap_or_default().to_string(),
        _ => value.to_owned(),
    };
    let (kind, bounds, choices) = match p.kind {
        Kind::Bool => ("bool", None, None),
        Kind::Int { min, max, .. } => ("integer", Some((min.to_string(), max.to_string())), None),
        Kind::Real { min, max } => ("real", Some((min.to_string(), format!("{max:e}"))), None),
        Kind::Delay => ("real", Some(("0".to_owned(), i32::MAX.to_string())), None),
        Kind::Enum(names) | Kind::Database { choices: names, .. } => ("enum", None, Some(names)),
        Kind::Isolation => ("enum", None, Some(ISOLATION_LEVELS)),
        Kind::Fixed | Kind::Only if matches!(value, "on" | "off") => ("bool", None, None),
        Kind::Fixed | Kind::Only if value.parse::<i64>().is_ok() => ("integer", None, None),
        _ => ("string", None, None),
    };
    let unit = match p.kind {
        Kind::Int { unit: Unit::Ms, .. } | Kind::Delay => Some("ms"),
        Kind::Int { unit: Unit::Seconds, .. } => Some("s"),
        Kind::Int { unit: Unit::Kib, .. } => Some("kB"),
        Kind::Int { unit: Unit::Blocks, .. } => Some("8kB"),
        _ => None,
    };

    SettingRow {
        name: p.name,
        value: shown(value),
        reset_value: shown(reset_value),
        default: shown(p.default),
        description: p.description,
        is_fixed: matches!(p.kind, Kind::Fixed),
        unit,
        kind,
        bounds,
        choices,
        source,
    }
}
