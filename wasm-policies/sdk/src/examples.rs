//! Examples that a module carries, and the functions that tests call: they do what the database does.

use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use crate::Settings;
use crate::policy::{Aggregate, Policy, Residency, ShardKey};
use crate::settings::digits;
use crate::value::Value;

/// With these settings, this row has this key; or is refused with this text.
pub struct KeyExample {
    pub settings: &'static [(&'static str, &'static str)],
    pub row: &'static [Value<'static>],
    pub key: Result<&'static [u8], &'static str>,
}

/// With these settings and domiciles, this row lives here; or is refused with this text.
pub struct PlaceExample {
    pub settings: &'static [(&'static str, &'static str)],
    pub domiciles: &'static [&'static str],
    pub row: &'static [Value<'static>],
    pub place: Result<&'static str, &'static str>,
}

/// A policy with these settings, as the database makes it.
///
/// # Errors
/// The policy's own text, or that it does not know a setting.
pub fn configure<P: Policy>(settings: &[(&str, &str)]) -> Result<P, String> {
    let mut settings = Settings::new(settings.iter().copied());
    let policy = P::configure(&mut settings)?;
    settings.finish()?;
    Ok(policy)
}

/// The key of a row.
///
/// # Errors
/// The policy's own text.
pub fn key<P: ShardKey>(settings: &[(&str, &str)], row: &[Value<'_>]) -> Result<Vec<u8>, String> {
    let policy = configure::<P>(settings)?;
    let mut key = vec![0; policy.shape().width.into()];
    policy.key(row, &mut key)?;
    Ok(key)
}

/// Where a row lives.
///
/// # Errors
/// The policy's own text.
pub fn place<'a, P: Residency>(
    settings: &[(&str, &str)],
    row: &[Value<'_>],
    domiciles: &[&'a str],
) -> Result<&'a str, String> {
    configure::<P>(settings)?.place(row, domiciles)
}

/// Whether columns may travel.
///
/// # Errors
/// The policy's own text.
pub fn transfer<P: Residency>(
    settings: &[(&str, &str)],
    columns: &[&str],
    source: &str,
    destination: &str,
) -> Result<(), String> {
    configure::<P>(settings)?.transfer(columns, source, destination)
}

/// The least number of rows of a group with which an aggregate may leave.
///
/// # Errors
/// The policy's own text.
pub fn aggregate<P: Residency>(
    settings: &[(&str, &str)],
    aggregate: Aggregate<'_>,
    source: &str,
    destination: &str,
) -> Result<u32, String> {
    configure::<P>(settings)?.aggregate(aggregate, source, destination)
}

pub(crate) fn keys_hold<P: ShardKey>() -> Result<u32, String> {
    hold(P::EXAMPLES, |example| {
        let (found, wanted) = (key::<P>(example.settings, example.row), example.key);
        differ(found.as_deref().map(hex), wanted.map(hex))
    })
}

pub(crate) fn places_hold<P: Residency>() -> Result<u32, String> {
    hold(P::EXAMPLES, |example| {
        let found = place::<P>(example.settings, example.row, example.domiciles);
        differ(found.map(String::from), example.place.map(String::from))
    })
}

/// How many examples there are, or which of them does not hold.
fn hold<E>(examples: &[E], fault: impl Fn(&E) -> Option<String>) -> Result<u32, String> {
    for (number, example) in (1..).zip(examples) {
        if let Some(fault) = fault(example) {
            return Err(["example ", &digits(number), " gives ", &fault].concat());
        }
    }
    Ok(examples.len() as u32)
}

fn differ(found: Result<String, impl AsRef<str>>, wanted: Result<String, &str>) -> Option<String> {
    let text = |answer: Result<&String, &str>| match answer {
        Ok(answer) => answer.clone(),
        Err(reason) => ["the refusal '", reason, "'"].concat(),
    };
    let found = text(found.as_ref().map_err(|reason| reason.as_ref()));
    let wanted = text(wanted.as_ref().map_err(|reason| *reason));
    (found != wanted).then(|| [&found, " instead of ", &wanted].concat())
}

fn hex(key: &[u8]) -> String {
    let digit = |n: u8| char::from(b"0123456789abcdef"[usize::from(n)]);
    key.iter().flat_map(|byte| [digit(byte >> 4), digit(byte & 15)]).collect()
}
