//! PURGE DATABASE, and the schedule of purges in ALTER DATABASE.

use super::ddl::{Ddl, PurgeDatabase};
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};
use datum::{Datum, EvalContext, TypeId, text_format};
use std::ops::RangeInclusive;

/// From one minute to ten years.
const INTERVAL_SECONDS: RangeInclusive<u64> = 60..=3_660 * 86_400;

pub(super) fn interval_seconds(text: &str) -> Option<u64> {
    // A number without a unit would mean seconds, which is more likely a mistake.
    if text.trim().parse::<f64>().is_ok() {
        return None;
    }
    let parsed = text_format::input(TypeId::INTERVAL.plain(), text, &EvalContext::default());
    let Ok(Datum::Interval(interval)) = parsed else { return None };
    let micros: u64 = interval.comparison_value().try_into().ok()?;
    Some(micros / 1_000_000).filter(|seconds| INTERVAL_SECONDS.contains(seconds))
}

impl Parser<'_> {
    /// After PURGE.
    pub(super) fn purge_statement(&mut self) -> Result<Ddl> {
        self.expect("database")?;
        let database = self.name()?;

        let is_detached = self.eat("with");
        if is_detached {
            let is_listed = self.eat_punct('(');
            self.expect("detached")?;
            if is_listed {
                self.expect_punct(')')?;
            }
        }
        Ok(Ddl::Purge(PurgeDatabase { database, is_detached }))
    }

    /// After ALTER DATABASE and its name. `None`: the statement changes something else, such as the setting `purge.x`.
    pub(super) fn purge_schedule(&mut self, database: &str) -> Result<Option<Ddl>> {
        let database = database.to_owned();
        if *self.peek_at(2) != Tok::Punct('.') && self.eat_all(&["reset", "purge"]) {
            return Ok(Some(Ddl::SchedulePurges { database, every_seconds: None }));
        }
        if *self.peek_at(2) == Tok::Punct('.') || !self.eat_all(&["set", "purge"]) {
            return Ok(None);
        }
        self.expect("every").map_err(|error| {
            error.with_hint("Use SET PURGE EVERY '7 days' to schedule purges, and RESET PURGE to end them.")
        })?;

        let (at, text) = (self.at(), self.string()?);
        let invalid = || {
            PlanError::new(PlanErrorKind::InvalidParameterValue(format!(
                "invalid interval for PURGE EVERY: \"{text}\""
            )))
            .at(at)
            .with_hint("Give an interval between 1 minute and 10 years, such as '7 days'.")
        };
        let every_seconds = Some(interval_seconds(&text).ok_or_else(invalid)?);
        Ok(Some(Ddl::SchedulePurges { database, every_seconds }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_interval_needs_a_unit_and_a_sensible_length() {
        assert_eq!(interval_seconds("7 days"), Some(604_800));
        assert_eq!(interval_seconds("60 seconds"), Some(60));
        for text in ["600", "59 seconds", "-1 day", "11 years", "weekly", ""] {
            assert_eq!(interval_seconds(text), None, "{text}");
        }
    }
}
