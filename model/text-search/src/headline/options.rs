//! The options of `ts_headline`, such as `StartSel=<em>, StopSel=</em>, MaxFragments=2`.

use crate::error::{Error, Result};
use crate::scanner::Scanner;

const MARKER_BYTES_MAX: usize = 32_767;

pub struct Options {
    pub(super) start: String,
    pub(super) stop: String,
    pub(super) delimiter: String,
    pub(super) words_min: usize,
    pub(super) words_max: usize,
    /// A word of so many bytes or fewer should not end a headline.
    pub(super) short_word_bytes: usize,
    /// 0: one excerpt, chosen in another way.
    pub(super) fragments_max: usize,
    pub(super) shows_all: bool,
}

impl Options {
    /// # Errors
    /// `Syntax`, `InvalidParameter`, `NotAnInteger`.
    pub fn parse(text: &str) -> Result<Options> {
        let (mut start, mut stop, mut delimiter) = ("<b>".to_owned(), "</b>".to_owned(), " ... ".to_owned());
        let (mut words_min, mut words_max, mut short_word, mut fragments, mut shows_all) =
            (15, 35, 3, 0, false);
        for (name, value) in pairs(text)? {
            let number = || value.trim().parse::<i32>().map_err(|_| Error::NotAnInteger(value.clone()));
            match name.to_ascii_lowercase().as_str() {
                "minwords" => words_min = number()?,
                "maxwords" => words_max = number()?,
                "shortword" => short_word = number()?,
                "maxfragments" => fragments = number()?,
                "startsel" => start = value,
                "stopsel" => stop = value,
                "fragmentdelimiter" => delimiter = value,
                "highlightall" => {
                    shows_all =
                        matches!(&*value.to_ascii_lowercase(), "1" | "on" | "true" | "t" | "y" | "yes")
                }
                _ => {
                    return Err(Error::InvalidParameter(format!(
                        "unrecognized headline parameter: \"{name}\""
                    )));
                }
            }
        }

        let faults = [
            (!shows_all && words_min >= words_max, "MinWords should be less than MaxWords"),
            (!shows_all && words_min <= 0, "MinWords should be positive"),
            (!shows_all && short_word < 0, "ShortWord should be >= 0"),
            (!shows_all && fragments < 0, "MaxFragments should be >= 0"),
            (start.len() > MARKER_BYTES_MAX, "value for \"StartSel\" is too long"),
            (stop.len() > MARKER_BYTES_MAX, "value for \"StopSel\" is too long"),
            (delimiter.len() > MARKER_BYTES_MAX, "value for \"FragmentDelimiter\" is too long"),
        ];
        if let Some((_, text)) = faults.into_iter().find(|(is_wrong, _)| *is_wrong) {
            return Err(Error::InvalidParameter(text.to_owned()));
        }

        let [words_min, words_max, short_word_bytes, fragments_max] =
            [words_min, words_max.max(1), short_word, fragments]
                .map(|number| usize::try_from(number).unwrap_or(0));
        Ok(Options {
            start,
            stop,
            delimiter,
            words_min,
            words_max,
            short_word_bytes,
            fragments_max,
            shows_all,
        })
    }
}

/// Names and values. Commas or spaces part the pairs, and quotes let a value have those.
fn pairs(text: &str) -> Result<Vec<(String, String)>> {
    let malformed = || Error::Syntax(format!("invalid parameter list format: \"{text}\""));
    let is_separator = |c: char| c == ',' || c.is_ascii_whitespace();
    let (mut scanner, mut pairs) = (Scanner::new(text, "options"), Vec::new());
    loop {
        scanner.take_while(is_separator);
        let name = match scanner.take() {
            None => return Ok(pairs),
            Some('"') => quoted(&mut scanner, '"').ok_or_else(malformed)?,
            Some(first) => format!("{first}{}", scanner.take_while(|c| c != '=' && !c.is_ascii_whitespace())),
        };

        scanner.skip_spaces();
        if !scanner.eat('=') {
            return Err(malformed());
        }
        scanner.skip_spaces();
        let value = match scanner.take().ok_or_else(malformed)? {
            'E' if scanner.eat('\'') => quoted(&mut scanner, '\''),
            quote @ ('\'' | '"') => quoted(&mut scanner, quote),
            first => Some(format!("{first}{}", scanner.take_while(|c| !is_separator(c)))),
        };
        pairs.push((name, value.ok_or_else(malformed)?));
    }
}

/// A doubled quote stands for one, and so does a doubled backslash in single quotes.
fn quoted(scanner: &mut Scanner<'_>, quote: char) -> Option<String> {
    let mut text = String::new();
    loop {
        let c = scanner.take()?;
        let is_doubled = (c == quote || c == '\\' && quote == '\'') && scanner.eat(c);
        if c == quote && !is_doubled {
            return Some(text);
        }
        text.push(c);
    }
}
