//! The items that `.datetime()` makes: how they are recognised, printed and compared.

use crate::datetime::{Civil, DAY_MICROS, SECOND_MICROS, Zone, civil_from_days};
use crate::format::parse::standard::{Moment, Parts, Template};
use crate::json::error::Condition;
use crate::{DatumError, EvalContext};
use std::cmp::Ordering;
use std::sync::LazyLock;

/// Bytes beyond which no text is a date or a time of ISO 8601.
const ISO_BYTES_MAX: usize = 256;

/// What `.datetime()` tries when it has no template.
static ISO_TEMPLATES: LazyLock<Vec<Template>> = LazyLock::new(|| {
    let mut templates = vec!["yyyy-mm-dd".to_owned()];
    for date in ["yyyy-mm-dd\"T\"", "yyyy-mm-dd ", ""] {
        for fraction in ["", ".US"] {
            templates.extend(["", "TZH", "TZH:TZM"].map(|zone| format!("{date}HH24:MI:SS{fraction}{zone}")));
        }
    }
    templates.iter().map(|text| Template::new(text).expect("the separators are the standard's")).collect()
});

impl Moment {
    pub(super) fn of_iso(text: &str) -> Result<Moment, DatumError> {
        let in_utc = text.strip_suffix('Z').map(|local| format!("{local}+00"));
        let mut templates = ISO_TEMPLATES.iter().filter(|_| text.len() <= ISO_BYTES_MAX);
        templates.find_map(|template| template.read(in_utc.as_deref().unwrap_or(text)).ok()).ok_or_else(
            || {
                let error = Condition::InvalidDatetimeArgument
                    .error(format!("datetime format is not recognized: \"{text}\""));
                error.with_hint("Use a datetime template argument to specify the input data format.").into()
            },
        )
    }

    pub(super) fn type_name(self) -> &'static str {
        match (self.parts, self.offset) {
            (Parts::Date, _) => "date",
            (Parts::Time, None) => "time without time zone",
            (Parts::Time, Some(_)) => "time with time zone",
            (Parts::DateAndTime, None) => "timestamp without time zone",
            (Parts::DateAndTime, Some(_)) => "timestamp with time zone",
        }
    }

    /// As ISO 8601 has it, with its own offset.
    pub(super) fn text(self) -> String {
        let (year, month, day) = civil_from_days(self.days().into());
        let Civil { hour, minute, second, micros, .. } = Civil::from_micros(self.micros());
        let (year, era) = if year > 0 { (year, "") } else { (1 - year, " BC") };
        let date = format!("{year:04}-{month:02}-{day:02}");
        let fraction = format!(".{micros:06}");
        let time = format!("{hour:02}:{minute:02}:{second:02}{}", fraction.trim_end_matches(['0', '.']));
        let zone = self.offset.map_or(String::new(), |seconds| {
            let minutes = seconds.abs() / 60;
            format!("{}{:02}:{:02}", if seconds < 0 { '-' } else { '+' }, minutes / 60, minutes % 60)
        });

        match self.parts {
            Parts::Date => format!("{date}{era}"),
            Parts::Time => format!("{time}{zone}"),
            Parts::DateAndTime => format!("{date}T{time}{zone}{era}"),
        }
    }

    /// `None`: only one of them has a date. `session` is there if the function may use the session's time zone.
    pub(super) fn compare(
        self,
        other: Moment,
        session: Option<&EvalContext>,
    ) -> Result<Option<Ordering>, DatumError> {
        if (self.parts == Parts::Time) != (other.parts == Parts::Time) {
            return Ok(None);
        }
        if self.offset.is_none() && other.offset.is_none() {
            return Ok(Some(self.local.cmp(&other.local)));
        }

        let (own_offset, other_offset) = (self.offset_in(session)?, other.offset_in(session)?);
        let utc = |moment: Moment, offset: i32| moment.local - i128::from(i64::from(offset) * SECOND_MICROS);
        let order = utc(self, own_offset).cmp(&utc(other, other_offset));
        // Times of day are equal only in the same zone.
        Ok(Some(if self.parts == Parts::Time { order.then(other_offset.cmp(&own_offset)) } else { order }))
    }

    /// Requires the session, whose time zone the conversion to the type `to` needs.
    pub(super) fn session_for<'s>(
        self,
        to: &str,
        session: Option<&'s EvalContext>,
    ) -> Result<&'s EvalContext, DatumError> {
        session.ok_or_else(|| {
            let from = match self.parts {
                Parts::Date => "date",
                Parts::Time => "time",
                Parts::DateAndTime => "timestamp",
            };
            let zone = if self.offset.is_some() { "tz" } else { "" };
            let what = format!("cannot convert value from {from}{zone} to {to} without time zone usage");
            Condition::FeatureNotSupported
                .error(what)
                .with_hint("Use *_tz() function for time zone support.")
                .into()
        })
    }

    /// Its own offset, or the session's. A time of day is taken to be of today.
    pub(super) fn offset_in(self, session: Option<&EvalContext>) -> Result<i32, DatumError> {
        if let Some(offset) = self.offset {
            return Ok(offset);
        }
        let ctx =
            self.session_for(if self.parts == Parts::Time { "timetz" } else { "timestamptz" }, session)?;
        let days = if self.parts == Parts::Time { crate::datetime::current_date(ctx) } else { 0 };
        Ok(Zone::of_session(ctx).offset_for_local(i64::from(days) * DAY_MICROS + self.micros()))
    }
}
