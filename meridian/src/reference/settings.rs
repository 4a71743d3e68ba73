//! The page of settings, from the table of run-time parameters.

use super::markdown::{code, codes, table};
use router::session::config::parameter::{Kind, Parameter, Unit, show_int};

/// How the description of a setting without effect begins.
const IGNORED: &str = "Accepted; of no effect";

pub fn page(parameters: &[Parameter]) -> String {
    let (ignored, others): (Vec<_>, Vec<_>) =
        parameters.iter().partition(|p| p.description.starts_with(IGNORED));
    let (fixed, others): (Vec<_>, Vec<_>) = others.into_iter().partition(|p| matches!(p.kind, Kind::Fixed));
    let (own, shared): (Vec<_>, Vec<_>) = others.into_iter().partition(|p| p.name.starts_with("meridian."));

    let mut page = "# Settings\n\n`SET name = value` changes a setting for a session, and `ALTER ROLE` or `ALTER DATABASE ... SET` for later ones.\n\
        `SHOW ALL` and `pg_settings` list them.\n"
        .to_owned();
    for (title, parameters) in [("Meridian's own", own), ("PostgreSQL's", shared)] {
        let row = |p: &Parameter| [code(p.name), code(p.default), values(p), p.description.to_owned()];
        page += &format!("\n## {title}\n");
        page += &table(["setting", "default", "values", "meaning"], parameters.into_iter().map(row));
    }

    page +=
        "\n## Shown, but not set\n\nSome of these follow the role, the database or a flag of the router.\n";
    page += &table(
        ["setting", "default", "meaning"],
        fixed.iter().map(|p| [code(p.name), code(p.default), p.description.to_owned()]),
    );

    page += "\n## Accepted without effect\n\nTools and dumps set these, so Meridian takes them and shows them again.\n\n";
    page + &codes(ignored.iter().map(|p| p.name)) + "\n"
}

fn values(parameter: &Parameter) -> String {
    match parameter.kind {
        Kind::Bool => codes(["on", "off"]),
        Kind::Int { min, max, unit } if max >= i32::MAX.into() => {
            format!("{} from {}", quantity(unit), show_int(min, unit))
        }
        Kind::Int { min, max, unit } => format!("{} to {}", show_int(min, unit), show_int(max, unit)),
        Kind::Real { min, max } if max <= 1.0 => format!("{min} to {max}"),
        Kind::Real { min, .. } => format!("a number from {min}"),
        Kind::Delay => "milliseconds, or a time with its unit".to_owned(),
        Kind::Enum(names) => codes(names),
        Kind::Database { choices, .. } => format!("{}; only by `ALTER DATABASE`", codes(choices)),
        Kind::Several(names) => format!("any of {}", codes(names)),
        Kind::AuditClasses => "a list of classes".to_owned(),
        Kind::Text => "text".to_owned(),
        Kind::SearchConfiguration => "the name of a configuration".to_owned(),
        Kind::Path => "a list of names".to_owned(),
        Kind::DateStyle => "a style and an order".to_owned(),
        Kind::TimeZone => "a time zone".to_owned(),
        Kind::Encoding => "an encoding".to_owned(),
        Kind::Isolation => "an isolation level".to_owned(),
        Kind::Fixed | Kind::Only => "only the default".to_owned(),
    }
}

fn quantity(unit: Unit) -> &'static str {
    match unit {
        Unit::None => "an integer",
        Unit::Ms => "milliseconds, or a time with its unit,",
        Unit::Seconds => "seconds, or a time with its unit,",
        Unit::Kib | Unit::Blocks => "a size",
    }
}
