//! Reads times of day. A date may stand in front, and then decides which offset a zone has.

use super::{DATE, DAYLIGHT, Decoder, Parts, TIME, ZONE};
use crate::datetime::words::{DateWord, Field, Kind, date_word, split};
use crate::datetime::{DAY_MICROS, DateError, Timetz, Zone, abbreviations, current_date};
use crate::{DatumError, EvalContext};

/// Microseconds since midnight; a zone in the text is read and ignored.
///
/// # Errors
/// For the client.
pub fn parse_time(text: &str, ctx: &EvalContext) -> Result<i64, DatumError> {
    decode(text, ctx).map(|time| time.micros).map_err(|e| e.of("time", text))
}

/// Without a zone in the text the session's counts.
///
/// # Errors
/// For the client.
pub fn parse_timetz(text: &str, ctx: &EvalContext) -> Result<Timetz, DatumError> {
    decode(text, ctx).map_err(|e| e.of("time with time zone", text))
}

fn decode(text: &str, ctx: &EvalContext) -> Result<Timetz, DateError> {
    let fields = split(text)?;
    let mut decoder = Decoder::new(ctx);
    for at in 0..fields.len() {
        let parts = decoder.time_field(&fields, at)?;
        if decoder.known & parts != 0 {
            return Err(DateError::Format);
        }
        decoder.known |= parts;
    }
    decoder.finish_time()
}

impl Decoder<'_> {
    fn time_field(&mut self, fields: &[Field], at: usize) -> Result<Parts, DateError> {
        let Field { kind, text } = &fields[at];
        let ends_in_zone = fields.len() > 1 && fields[fields.len() - 1].kind == Kind::Date;
        let is_before_time = fields.get(1).is_some_and(|next| next.kind == Kind::Time);
        match kind {
            Kind::Date if at == 0 && (ends_in_zone || is_before_time) => self.date(text),
            Kind::Number if at == 0 && ends_in_zone && text.contains('.') => self.date(text),
            Kind::Date => self.as_if_dated(|decoder| decoder.date_field(text)),
            Kind::Number if self.label.is_none() => self.run_together(text, self.known | DATE),
            Kind::Word | Kind::SignedWord if abbreviations::find(text).is_none() => {
                self.time_word(fields, at)
            }
            _ => self.field(fields, at),
        }
    }

    /// Reads a field as it would be read behind a date.
    fn as_if_dated(
        &mut self,
        read: impl FnOnce(&mut Self) -> Result<Parts, DateError>,
    ) -> Result<Parts, DateError> {
        let known = self.known;
        self.known |= DATE;
        let parts = read(self);
        self.known = known;
        parts
    }

    fn time_word(&mut self, fields: &[Field], at: usize) -> Result<Parts, DateError> {
        use DateWord as W;
        match date_word(&fields[at].text) {
            Some(W::Now) => self.word(fields, at).map(|_| TIME),
            Some(W::IsoTime) => self.as_if_dated(|decoder| decoder.word(fields, at)),
            None | Some(W::Zulu | W::Am | W::Pm | W::Ad | W::Bc | W::Daylight | W::Unit(_) | W::Ignore) => {
                self.word(fields, at)
            }
            Some(_) => Err(DateError::Format),
        }
    }

    fn finish_time(mut self) -> Result<Timetz, DateError> {
        self.check_date()?;
        self.apply_meridiem()?;
        self.check_time()?;
        if self.known & TIME != TIME {
            return Err(DateError::Format);
        }

        let micros = self.civil().time_micros();
        let offset = match (&self.zone, self.offset) {
            (None, Some(offset)) if self.known & ZONE != 0 => offset,
            _ if self.known & DAYLIGHT != 0 => return Err(DateError::Format),
            (Some(zone), _) if zone.needs_date() && self.known & DATE != DATE => {
                return Err(DateError::Format);
            }
            (Some(zone), _) => zone.offset_for_local(self.local(micros)?),
            (None, _) => Zone::of_session(self.ctx).offset_for_local(self.local(micros)?),
        };
        Ok(Timetz { micros, offset })
    }

    /// The time on the date of the text, or else today.
    fn local(&self, micros: i64) -> Result<i64, DateError> {
        match self.known & DATE {
            0 => Ok(i64::from(current_date(self.ctx)) * DAY_MICROS + micros),
            DATE => self.civil().to_micros().ok_or(DateError::FieldOverflow),
            _ => Err(DateError::Format),
        }
    }
}
