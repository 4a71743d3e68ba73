//! Checks the options and the lists of publications in statements on subscriptions.

use super::source_log;
use crate::pgoutput::Lsn;
use catalog::DatabaseDescriptor;
use catalog::subscription::Subscription;
use planner::parse::ddl::subscription::{ListEdit, Options};
use std::collections::{BTreeMap, BTreeSet};
use tables::error::{SqlError, SqlResult, SqlState};

/// PostgreSQL's options of which only one value is supported, with that value and the hint for any other.
const FIXED: [(&str, bool, &str); 5] = [
    ("binary", false, "Values are transferred as text."),
    ("streaming", false, "A transaction is transferred after its commit."),
    ("two_phase", false, "A prepared transaction is transferred after its commit."),
    // PostgreSQL 15 lacks this option, but newer versions of pg_dump write it.
    ("run_as_owner", true, "Changes are applied as the subscription's owner."),
    ("disable_on_error", true, "A subscription retries after outages, and stops at all other errors."),
];

/// The options that have not been taken yet.
pub struct Given<'a>(BTreeMap<&'a str, &'a str>);

/// The steps that CREATE SUBSCRIPTION is to take.
#[derive(Debug, PartialEq, Eq)]
pub struct Creation {
    pub connect: bool,
    pub enabled: bool,
    pub create_slot: bool,
    pub copy_data: bool,
}

fn syntax_error(text: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::SYNTAX_ERROR, text)
}

fn boolean(text: &str) -> Option<bool> {
    datum::text_format::parse_bool(text).ok()
}

pub fn parse_lsn(text: &str) -> SqlResult<Lsn> {
    let message = || format!("invalid input syntax for type pg_lsn: \"{text}\"");
    text.parse().map_err(|_| SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, message()))
}

impl<'a> Given<'a> {
    /// Lets `take` take the options that it knows, and refuses all others.
    pub fn check<T>(options: &'a Options, take: impl FnOnce(&mut Given<'a>) -> SqlResult<T>) -> SqlResult<T> {
        let mut given = Given(options.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect());
        if given.0.len() < options.len() {
            return Err(syntax_error("conflicting or redundant options"));
        }

        let taken = take(&mut given)?;
        match given.0.keys().next() {
            Some(name) => Err(syntax_error(format!("unrecognized subscription parameter: \"{name}\""))),
            None => Ok(taken),
        }
    }

    pub fn flag(&mut self, name: &str, default: bool) -> SqlResult<bool> {
        let value = self.0.remove(name).map_or(Some(default), boolean);
        value.ok_or_else(|| syntax_error(format!("{name} requires a Boolean value")))
    }

    /// The position of SKIP.
    pub fn lsn(&mut self) -> SqlResult<Option<Lsn>> {
        match self.0.remove("lsn").filter(|text| *text != "none").map(parse_lsn).transpose()? {
            Some(Lsn(0)) => {
                Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, "invalid WAL location (LSN): 0/0"))
            }
            lsn => Ok(lsn),
        }
    }

    /// The name of the log that SET accepts.
    pub fn source_log(&mut self) -> SqlResult<Option<String>> {
        self.0.remove("source_log").map(source_log::parse_name).transpose()
    }

    /// Applies the options that both CREATE and ALTER ... SET have.
    pub fn settings(
        &mut self,
        database: &DatabaseDescriptor,
        subscription: &mut Subscription,
    ) -> SqlResult<()> {
        for (name, supported, hint) in FIXED {
            if self.0.remove(name).is_some_and(|value| boolean(value) != Some(supported)) {
                return Err(
                    SqlError::unsupported(format!("only {name} = {supported} is supported")).with_hint(hint)
                );
            }
        }
        // Every commit is durable, which satisfies each level.
        let is_level = |value: &str| {
            boolean(value).is_some() || matches!(value, "local" | "remote_write" | "remote_apply")
        };
        if let Some(value) = self.0.remove("synchronous_commit").filter(|value| !is_level(value)) {
            let text = format!("invalid value for parameter \"synchronous_commit\": \"{value}\"");
            return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text));
        }

        if self.0.contains_key("failover") {
            subscription.failover = Some(self.flag("failover", false)?);
        }
        match self.0.remove("region") {
            None => {}
            Some(name) if database.region(name).is_some() => name.clone_into(&mut subscription.region),
            Some("none") => subscription.region.clear(),
            Some(name) => {
                let text = format!("database \"{}\" has no region \"{name}\"", database.name);
                return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text));
            }
        }
        if let Some(name) = self.0.remove("slot_name") {
            subscription.slot_name = (name != "none").then(|| name.to_owned());
        }
        subscription.slot_name.as_deref().map_or(Ok(()), crate::slots::check_name)
    }

    pub fn creation(
        &mut self,
        database: &DatabaseDescriptor,
        subscription: &mut Subscription,
    ) -> SqlResult<Creation> {
        self.settings(database, subscription)?;
        let connect = self.flag("connect", true)?;
        let mut step = |name: &str| match self.flag(name, connect)? {
            true if !connect => {
                Err(syntax_error(format!("connect = false and {name} = true are mutually exclusive options")))
            }
            true if subscription.slot_name.is_none() && name != "copy_data" => {
                Err(syntax_error(format!("subscription with slot_name = NONE must also set {name} = false")))
            }
            is_taken => Ok(is_taken),
        };
        Ok(Creation {
            connect,
            enabled: step("enabled")?,
            create_slot: step("create_slot")?,
            copy_data: step("copy_data")?,
        })
    }
}

pub fn edit_publications(subscription: &mut Subscription, edit: ListEdit, names: &[String]) -> SqlResult<()> {
    let Subscription { name: own, publications, .. } = subscription;
    if edit == ListEdit::Set {
        publications.clear();
    }

    let mut seen = BTreeSet::new();
    for name in names {
        let refuse = |code, why: &str| {
            Err(SqlError::new(code, format!("publication \"{name}\" {why} subscription \"{own}\"")))
        };
        if !seen.insert(name) {
            return refuse(SqlState::DUPLICATE_OBJECT, "is named more than once for");
        }
        match (edit, publications.contains(name)) {
            (ListEdit::Drop, true) => publications.retain(|listed| listed != name),
            (ListEdit::Drop, false) => return refuse(SqlState::INVALID_OBJECT_DEFINITION, "is not in"),
            (_, true) => return refuse(SqlState::DUPLICATE_OBJECT, "is already in"),
            (_, false) => publications.push(name.clone()),
        }
    }

    if publications.is_empty() {
        let text = "cannot drop all the publications from a subscription";
        return Err(SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, text));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn creation(text: &str) -> SqlResult<Creation> {
        let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
        let options: Options = pairs.map(|(name, value)| (name.into(), value.into())).collect();
        let mut subscription = Subscription { slot_name: Some("s".into()), ..Default::default() };
        Given::check(&options, |given| given.creation(&DatabaseDescriptor::default(), &mut subscription))
    }

    #[test]
    fn connect_is_the_default_of_the_other_steps() {
        let all = |value| Creation { connect: value, enabled: value, create_slot: value, copy_data: value };
        assert_eq!(creation("").unwrap(), all(true));
        assert_eq!(creation("connect=off slot_name=none").unwrap(), all(false));
    }

    #[test]
    fn an_option_without_effect_is_refused() {
        for text in ["binary=true", "streaming=parallel", "two_phase=on", "disable_on_error=false"] {
            assert_eq!(creation(text).unwrap_err().code(), SqlState::FEATURE_NOT_SUPPORTED, "{text}");
        }
    }
}
