//! The names and options of the output plug-ins.

use router::session::config::parameter::parse_bool;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::names::split_idents;

pub const PGOUTPUT: &str = "pgoutput";
pub const TEST_DECODING: &str = "test_decoding";
/// Versions 2 to 4 only add messages for streamed and prepared transactions, which are never sent.
const PROTOCOL_VERSION_MAX: u32 = 4;

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Options {
    Pgoutput { publications: Vec<String>, values: ValueFormat },
    TestDecoding(TextOptions),
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum ValueFormat {
    Text,
    Binary,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct TextOptions {
    pub has_xids: bool,
    pub has_timestamps: bool,
    pub is_binary: bool,
}

/// # Errors
/// 58P01, as PostgreSQL reports a library that is not installed.
pub fn check_name(plugin: &str) -> SqlResult<()> {
    if [PGOUTPUT, TEST_DECODING].contains(&plugin) {
        return Ok(());
    }
    Err(SqlError::new(SqlState::UNDEFINED_FILE, format!("output plugin \"{plugin}\" does not exist"))
        .with_hint("Use pgoutput or test_decoding."))
}

/// # Errors
/// 42601: an option is given twice.
pub fn check_distinct(options: &[(String, Option<String>)]) -> SqlResult<()> {
    let mut seen = std::collections::BTreeSet::new();
    if options.iter().all(|(name, _)| seen.insert(name)) {
        return Ok(());
    }
    Err(SqlError::new(SqlState::SYNTAX_ERROR, "conflicting or redundant options"))
}

/// Reads a Boolean option, which is true without a value.
///
/// # Errors
/// 22023.
pub fn boolean(name: &str, value: Option<&str>) -> SqlResult<bool> {
    value.map_or(Some(true), parse_bool).ok_or_else(|| invalid(format!("{name} requires a Boolean value")))
}

fn invalid(text: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text)
}

fn refuse_if_on(name: &str, value: Option<&str>) -> SqlResult<()> {
    if boolean(name, value)? {
        return Err(
            SqlError::unsupported(format!("option \"{name}\" is not supported")).with_hint("Turn it off.")
        );
    }
    Ok(())
}

impl Options {
    pub fn parse(plugin: &str, options: &[(String, Option<String>)]) -> SqlResult<Options> {
        check_name(plugin)?;
        if plugin == PGOUTPUT { of_pgoutput(options) } else { of_test_decoding(options) }
    }
}

fn of_pgoutput(options: &[(String, Option<String>)]) -> SqlResult<Options> {
    check_distinct(options)?;
    let (mut version, mut publications, mut values) = (0, Vec::new(), ValueFormat::Text);
    for (name, value) in options {
        let value = value.as_deref();
        match name.as_str() {
            "proto_version" => {
                version = value
                    .and_then(|text| text.parse().ok())
                    .ok_or_else(|| invalid("invalid proto_version"))?;
            }
            "publication_names" => publications = split_idents(value.unwrap_or_default()),
            "binary" => values = if boolean(name, value)? { ValueFormat::Binary } else { ValueFormat::Text },
            // These only permit further messages.
            "streaming" if value.is_some_and(|mode| mode.eq_ignore_ascii_case("parallel")) => {}
            "messages" | "streaming" => _ = boolean(name, value)?,
            "origin" => check_origin(value.unwrap_or_default())?,
            "two_phase" => refuse_if_on(name, value)?,
            _ => return Err(invalid(format!("unrecognized pgoutput option: {name}"))),
        }
    }

    if !(1..=PROTOCOL_VERSION_MAX).contains(&version) {
        return Err(SqlError::unsupported(format!(
            "proto_version must be between 1 and {PROTOCOL_VERSION_MAX}"
        )));
    }
    if publications.is_empty() {
        return Err(invalid("publication_names parameter missing"));
    }
    Ok(Options::Pgoutput { publications, values })
}

/// A stored version does not say whether a subscription has written it, so no stream can leave those out.
fn check_origin(value: &str) -> SqlResult<()> {
    match value.to_ascii_lowercase().as_str() {
        "any" => Ok(()),
        "none" => Err(SqlError::unsupported("origin = none is not supported")
            .with_hint("Use origin = any, and do not replicate a table in both directions.")),
        _ => Err(invalid(format!("unrecognized origin value: \"{value}\""))),
    }
}

fn of_test_decoding(options: &[(String, Option<String>)]) -> SqlResult<Options> {
    let mut parsed = TextOptions { has_xids: true, has_timestamps: false, is_binary: false };
    for (name, value) in options {
        let value = value.as_deref();
        match name.as_str() {
            "include-xids" => parsed.has_xids = boolean(name, value)?,
            "include-timestamp" => parsed.has_timestamps = boolean(name, value)?,
            "force-binary" => parsed.is_binary = boolean(name, value)?,
            // No transaction is empty, and none is sent before its commit.
            "skip-empty-xacts" | "stream-changes" => _ = boolean(name, value)?,
            "only-local" | "include-rewrites" => refuse_if_on(name, value)?,
            _ => return Err(invalid(format!("unrecognized test_decoding option: {name}"))),
        }
    }
    Ok(Options::TestDecoding(parsed))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(plugin: &str, options: &str) -> Result<Options, &'static str> {
        let pair = |option: &str| match option.split_once('=') {
            Some((name, value)) => (name.to_owned(), Some(value.to_owned())),
            None => (option.to_owned(), None),
        };
        let options: Vec<_> = options.split_whitespace().map(pair).collect();
        Options::parse(plugin, &options).map_err(|error| error.code().label())
    }

    #[test]
    fn publication_names_are_identifiers() {
        let publications = vec!["a".to_owned(), "B,c".to_owned()];
        assert_eq!(
            parse(
                PGOUTPUT,
                "proto_version=4 streaming=parallel origin=any binary publication_names=A,\"B,c\""
            ),
            Ok(Options::Pgoutput { publications, values: ValueFormat::Binary })
        );
    }

    #[test]
    fn options_that_cannot_be_honoured_are_refused() {
        for (plugin, options, code) in [
            ("wal2json", "", "58P01"),
            (PGOUTPUT, "publication_names=p", "0A000"),
            (PGOUTPUT, "proto_version=5 publication_names=p", "0A000"),
            (PGOUTPUT, "proto_version=1", "22023"),
            (PGOUTPUT, "proto_version=1 proto_version=1", "42601"),
            (PGOUTPUT, "proto_version=3 publication_names=p two_phase", "0A000"),
            (PGOUTPUT, "proto_version=3 publication_names=p origin=none", "0A000"),
            (PGOUTPUT, "proto_version=3 publication_names=p origin=some", "22023"),
            (TEST_DECODING, "only-local=1", "0A000"),
            (TEST_DECODING, "include-xids=perhaps", "22023"),
        ] {
            assert_eq!(parse(plugin, options), Err(code), "{plugin} {options}");
        }
    }
}
