//! The layout of an audit line, as text and as JSON, and the hash that chains the lines.
//!
//! ```text
//! 2027-01-04T05:12:00.123456Z  INFO pgaudit: chain="5f0c…" line=7 pid=3 … hash="9a41…"
//! {"timestamp":"2027-01-04T05:12:00.123456Z","level":"INFO","target":"pgaudit","fields":{"chain":"5f0c…","line":7,"pid":3,…,"hash":"9a41…"}}
//! ```
//! The *body* of a line runs from its first byte to the separator before `hash`. With `H` as the first 16 bytes of SHA-256, the hash is
//! `H(hash of the previous line ‖ H(body))`, and that of line 0 is zero.
//!
//! Both formats write strings as JSON does. A name thus holds neither a line break nor a bare quote, and cannot imitate a field or a line.

use sha2::{Digest as _, Sha256};
use std::borrow::Cow;
use std::fmt::Write;

pub type Digest = [u8; 16];

/// The field of the last line that a process writes when it stops in good order.
pub const CLOSED: (&str, &str) = ("event", "log closed");

/// A timestamp has a fixed length.
pub(super) const TIMESTAMP_BYTES: usize = "2027-01-04T05:12:00.123456".len();

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Format {
    #[default]
    Text,
    Json,
}

/// The fixed parts of a line, in their order.
pub(super) struct Layout {
    pub before_timestamp: &'static str,
    /// It has a bare quote, so that no escaped string holds it. That of text can only be the end of one.
    pub before_chain: &'static str,
    pub before_number: &'static str,
    pub before_hash: &'static str,
    pub end: &'static str,
}

impl Format {
    pub(super) fn layout(self) -> Layout {
        match self {
            Format::Text => Layout {
                before_timestamp: "",
                before_chain: "Z  INFO pgaudit: chain=\"",
                before_number: "\" line=",
                before_hash: " hash=\"",
                end: "\"",
            },
            Format::Json => Layout {
                before_timestamp: "{\"timestamp\":\"",
                before_chain: "Z\",\"level\":\"INFO\",\"target\":\"pgaudit\",\"fields\":{\"chain\":\"",
                before_number: "\",\"line\":",
                before_hash: ",\"hash\":\"",
                end: "\"}}",
            },
        }
    }
}

/// Alters any imitation of an audit line in another event of the log, which may print a user's text as it is.
pub fn without_imitations(event: &str) -> Cow<'_, str> {
    let mut event = Cow::Borrowed(event);
    for head in [Format::Text, Format::Json].map(|format| format.layout().before_chain) {
        if event.contains(head) {
            event = Cow::Owned(event.replace(head, &head.replace('"', "'")));
        }
    }
    event
}

/// The fields of one line. Each begins with its separator.
pub struct Fields {
    format: Format,
    text: String,
}

impl Fields {
    pub fn new(format: Format) -> Fields {
        Fields { format, text: String::new() }
    }

    pub fn as_str(&self) -> &str {
        &self.text
    }

    pub fn clear(&mut self) {
        self.text.clear();
    }

    pub fn append(&mut self, other: &Fields) {
        self.text.push_str(&other.text);
    }

    fn key(&mut self, key: &str) {
        let (before, after) = if self.format == Format::Json { (",\"", "\":") } else { (" ", "=") };
        self.text.extend([before, key, after]);
    }

    pub fn number(&mut self, key: &str, value: u64) {
        self.key(key);
        let _ = write!(self.text, "{value}");
    }

    pub fn text(&mut self, key: &str, value: &str) {
        self.key(key);
        quote(&mut self.text, value);
    }

    /// Adds a string that `quote` has written.
    pub fn quoted(&mut self, key: &str, value: &str) {
        self.key(key);
        self.text.push_str(value);
    }

    /// An empty list is left out.
    pub fn list<'v>(&mut self, key: &str, values: impl IntoIterator<Item = &'v str>) {
        let mut values = values.into_iter();
        let Some(first) = values.next() else { return };
        self.key(key);
        self.text.push('[');
        quote(&mut self.text, first);
        for value in values {
            self.text.push(',');
            quote(&mut self.text, value);
        }
        self.text.push(']');
    }
}

/// Appends a JSON string. It also escapes the characters that move a terminal's cursor or turn the direction of text.
pub fn quote(out: &mut String, value: &str) {
    out.push('"');
    if value.bytes().all(|byte| matches!(byte, b' '..=b'~') && byte != b'"' && byte != b'\\') {
        out.push_str(value);
    } else {
        for c in value.chars() {
            match c {
                '"' | '\\' => out.extend(['\\', c]),
                '\0'..='\u{1f}' | '\u{7f}'..='\u{9f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
                    let _ = write!(out, "\\u{:04x}", u32::from(c));
                }
                _ => out.push(c),
            }
        }
    }
    out.push('"');
}

pub(super) fn digest(bytes: &[u8]) -> Digest {
    let mut short = Digest::default();
    short.copy_from_slice(&Sha256::digest(bytes)[..size_of::<Digest>()]);
    short
}

pub(super) fn link(previous: &Digest, body: &Digest) -> Digest {
    digest([*previous, *body].as_flattened())
}

/// The lines of one process.
pub(super) struct Chain {
    id: String,
    lines: u64,
    hash: Digest,
}

impl Chain {
    pub fn new(id: u64) -> Chain {
        Chain { id: format!("{id:016x}"), lines: 0, hash: Digest::default() }
    }

    pub fn is_empty(&self) -> bool {
        self.lines == 0
    }

    /// Appends the next line to `out`. `micros` counts from 1970.
    pub fn append(&mut self, out: &mut String, format: Format, micros: u64, fields: &str) {
        let (layout, start) = (format.layout(), out.len());
        self.lines += 1;
        out.push_str(layout.before_timestamp);
        write_timestamp(out, micros);
        out.extend([layout.before_chain, self.id.as_str(), layout.before_number]);
        let _ = write!(out, "{}", self.lines);
        out.push_str(fields);

        self.hash = link(&self.hash, &digest(&out.as_bytes()[start..]));
        out.push_str(layout.before_hash);
        let _ = write!(out, "{:032x}", u128::from_be_bytes(self.hash));
        out.extend([layout.end, "\n"]);
    }
}

/// Source: Howard Hinnant, "chrono-Compatible Low-Level Date Algorithms", `civil_from_days`.
fn write_timestamp(out: &mut String, micros: u64) {
    let (days, second) = (micros / 86_400_000_000 + 719_468, micros / 1_000_000 % 86_400);
    let day_of_era = days % 146_097;
    let year_of_era = (day_of_era - day_of_era / 1_460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_from_march = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let month_from_march = (5 * day_from_march + 2) / 153;
    let (month, day) =
        ((month_from_march + 2) % 12 + 1, day_from_march - (153 * month_from_march + 2) / 5 + 1);
    let year = days / 146_097 * 400 + year_of_era + u64::from(month <= 2);

    let mut digits = |before: &str, value: u64, width: u32| {
        out.push_str(before);
        out.extend((0..width).rev().map(|place| char::from(b'0' + (value / 10u64.pow(place) % 10) as u8)));
    };
    digits("", year, 4);
    digits("-", month, 2);
    digits("-", day, 2);
    digits("T", second / 3_600, 2);
    digits(":", second / 60 % 60, 2);
    digits(":", second % 60, 2);
    digits(".", micros % 1_000_000, 6);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_are_in_utc() {
        for (micros, wanted) in [
            (0, "1970-01-01T00:00:00.000000"),
            (951_868_799_000_001, "2000-02-29T23:59:59.000001"),
            (1_798_761_600_000_000, "2027-01-01T00:00:00.000000"),
        ] {
            let mut text = String::new();
            write_timestamp(&mut text, micros);
            assert_eq!(text, wanted);
        }
    }

    #[test]
    fn a_string_holds_no_line_break_and_no_bare_quote() {
        let mut text = String::new();
        quote(&mut text, "ä\"\\\r\n\u{1b}\u{2028}");
        assert_eq!(text, r#""ä\"\\\u000d\u000a\u001b\u2028""#);
    }
}
