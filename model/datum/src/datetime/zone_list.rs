//! Lists the names and abbreviations of time zones that input accepts, with what they mean at an instant.

use super::abbreviations::{self, Abbreviation};
use super::zone::{TRANSITIONS_MAX, database, instant};

/// The abbreviations with a fixed offset that stand for daylight saving time.
const DAYLIGHT: &str = "\
    acdt acsst adt aedt aesst akdt almst awsst azost bdst brst bst cadt cdt cest cetdst chadt clst edt \
    eest eetdst egst fjst fnst idt kdt kgst mdt mest mesz metdst msd must ndt nzdt pdt pkst pmdt pyst \
    sadt ulast uyst uzst wadt wdt wetdst wgst yekst";

/// How a clock stands.
pub struct Reading {
    pub abbreviation: String,
    /// Seconds east of UTC.
    pub seconds: i32,
    pub is_dst: bool,
}

/// All zones of the tz database at an instant (microseconds since 2000-01-01 UTC).
pub fn names(utc_micros: i64) -> Vec<(String, Reading)> {
    let read = |name: String| {
        let zone = database().get(&name).ok()?;
        let info = zone.to_offset_info(instant(utc_micros));
        let abbreviation = info.abbreviation().to_owned();
        Some((name, Reading { abbreviation, seconds: info.offset().seconds(), is_dst: info.dst().is_dst() }))
    };
    database().available().map(|name| name.to_string()).filter_map(read).collect()
}

/// All abbreviations, each with the meaning that it had last before an instant.
pub fn abbreviations(utc_micros: i64) -> Vec<Reading> {
    let read = |(name, meaning): (&str, Abbreviation)| {
        let (seconds, is_dst) = match meaning {
            Abbreviation::Fixed(seconds) => (seconds, DAYLIGHT.split(' ').any(|daylight| daylight == name)),
            Abbreviation::Dynamic(zone) => last_meaning(name, zone, utc_micros)?,
        };
        Some(Reading { abbreviation: name.to_ascii_uppercase(), seconds, is_dst })
    };
    abbreviations::all().filter_map(read).collect()
}

/// An abbreviation that its zone never used means the zone itself.
fn last_meaning(abbreviation: &str, zone: &str, utc_micros: i64) -> Option<(i32, bool)> {
    let (zone, now) = (database().get(zone).ok()?, instant(utc_micros));
    let used = zone
        .preceding(now)
        .take(TRANSITIONS_MAX)
        .find(|t| t.abbreviation().eq_ignore_ascii_case(abbreviation));
    let info = zone.to_offset_info(used.map_or(now, |transition| transition.timestamp()));
    Some((info.offset().seconds(), info.dst().is_dst()))
}
