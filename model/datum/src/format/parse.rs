//! Dates and times read by template: `to_date` and `to_timestamp(text, text)`.
//!
//! ```text
//! reader     takes the numbers and names out of the text
//! fields     combines them into a day and a time
//! standard   the strict templates of JSON paths
//! ```

mod fields;
mod reader;
pub(crate) mod standard;

use super::datetime::parse;
use crate::DatumError;
use crate::datetime::{Zone, coerce_timestamp};
use reader::{Strictness, read};

/// # Errors
/// For the client.
pub(crate) fn to_date(text: &str, template: &str) -> Result<i32, DatumError> {
    read(text, &parse(template), Strictness::Lenient)?.resolve(text)?.date(text)
}

/// # Errors
/// For the client.
pub(crate) fn to_timestamp(text: &str, template: &str, zone: &Zone) -> Result<i64, DatumError> {
    let fields = read(text, &parse(template), Strictness::Lenient)?;
    let reading = fields.resolve(text)?;
    let local = reading.local()?;
    let utc = reading.offset.map_or_else(|| zone.to_utc(local), |seconds| Zone::Fixed(seconds).to_utc(local));
    coerce_timestamp(utc, fields.precision.unwrap_or(-1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::datetime::days_from_civil;

    #[test]
    fn dates_are_read_by_template() {
        for (text, template, (y, m, d)) in [
            ("2024-02-09", "YYYY-MM-DD", (2024, 2, 9)),
            ("05 Dec 2000", "DD Mon YYYY", (2000, 12, 5)),
            ("20240209", "YYYYMMDD", (2024, 2, 9)),
            ("2024/2/9", "YYYY-MM-DD", (2024, 2, 9)),
            ("9 february 24", "DD month YY", (2024, 2, 9)),
            ("2024-040", "YYYY-DDD", (2024, 2, 9)),
            ("2024-06-5", "IYYY-IW-ID", (2024, 2, 9)),
        ] {
            assert_eq!(
                to_date(text, template).map(i64::from),
                Ok(days_from_civil(y, m, d)),
                "{text} by {template}"
            );
        }
        assert!(to_date("2024-02-30", "YYYY-MM-DD").is_err());
        assert!(to_date("2024-xx-01", "YYYY-MM-DD").is_err());
    }
}
