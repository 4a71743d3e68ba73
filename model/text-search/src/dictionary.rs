//! Dictionaries, which turn a token into a lexeme. Those of PostgreSQL's templates that read files of the server are absent.

use crate::characters::Letters;
use crate::error::{Error, Result};
use crate::language::{LANGUAGES, Language};
use crate::unaccent::unaccent;
use std::borrow::Cow;
use std::collections::HashSet;
use std::sync::OnceLock;

/// A longer token is no word of any language, and is not stemmed.
const STEMMED_BYTES_MAX: usize = 1000;

/// The words that are too common to be searched.
#[derive(Clone, Copy, Debug, Default)]
pub struct StopWords(Option<&'static HashSet<&'static str>>);

#[derive(Clone, Copy, Debug)]
pub enum Dictionary {
    /// Gives the word in lower case; or, unless it `accepts`, leaves all but stop words to the next dictionary.
    Simple {
        stop_words: StopWords,
        accepts: bool,
    },
    Snowball {
        language: &'static Language,
        stop_words: StopWords,
    },
    Unaccent,
}

/// What a dictionary says of a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    Unknown,
    StopWord,
    Lexeme(String),
    /// The next dictionary gets this text in its place.
    Filtered(String),
}

impl StopWords {
    /// `None`: there is no list of that name.
    pub fn named(name: &str) -> Option<StopWords> {
        static LISTS: [OnceLock<HashSet<&str>>; 28] = [const { OnceLock::new() }; 28];
        let at = LANGUAGES.iter().position(|language| language.name == name && language.has_stop_words())?;
        Some(StopWords(Some(LISTS[at].get_or_init(|| LANGUAGES[at].stop_words.split_whitespace().collect()))))
    }

    fn contain(self, word: &str) -> bool {
        word.is_empty() || self.0.is_some_and(|words| words.contains(word))
    }
}

impl Dictionary {
    pub const SIMPLE: Dictionary = Dictionary::Simple { stop_words: StopWords(None), accepts: true };

    /// The stemmer of a language with its own stop words.
    pub fn of_language(language: &'static Language) -> Dictionary {
        Dictionary::Snowball { language, stop_words: StopWords::named(language.name).unwrap_or_default() }
    }

    /// A dictionary of the template `simple`.
    ///
    /// # Errors
    /// `InvalidParameter`; `Syntax` if `accept` is no Boolean value.
    pub fn simple(options: &[(&str, &str)]) -> Result<Dictionary> {
        let [stop_words, accept] = values(options, ["StopWords", "Accept"], "simple dictionary")?;
        let accepts = match accept.map(str::to_ascii_lowercase).as_deref() {
            None | Some("true" | "on" | "1") => true,
            Some("false" | "off" | "0") => false,
            Some(_) => return Err(Error::Syntax("accept requires a Boolean value".to_owned())),
        };
        Ok(Dictionary::Simple { stop_words: listed(stop_words)?, accepts })
    }

    /// A dictionary of the template `snowball`.
    ///
    /// # Errors
    /// `InvalidParameter`.
    pub fn snowball(options: &[(&str, &str)]) -> Result<Dictionary> {
        let [stop_words, name] = values(options, ["StopWords", "Language"], "Snowball")?;
        let name = name.ok_or_else(|| invalid("missing Language parameter"))?;
        let language = Language::named(name).ok_or_else(|| {
            invalid(format!("no Snowball stemmer available for language \"{name}\" and encoding \"UTF8\""))
        })?;
        Ok(Dictionary::Snowball { language, stop_words: listed(stop_words)? })
    }

    /// A dictionary of the template `unaccent`.
    ///
    /// # Errors
    /// `InvalidParameter`.
    pub fn unaccent(options: &[(&str, &str)]) -> Result<Dictionary> {
        match values(options, ["Rules"], "Unaccent")? {
            [Some("unaccent")] => Ok(Dictionary::Unaccent),
            [Some(name)] => Err(invalid(format!("there are no rules \"{name}\", only \"unaccent\""))),
            [None] => Err(invalid("missing Rules parameter")),
        }
    }

    pub fn lexize(&self, token: &str) -> Outcome {
        self.lexize_with(Letters::Unicode, token)
    }

    pub fn lexize_with(&self, letters: Letters, token: &str) -> Outcome {
        let stop_words = match self {
            Dictionary::Simple { stop_words, .. } | Dictionary::Snowball { stop_words, .. } => stop_words,
            Dictionary::Unaccent => {
                return match unaccent(token) {
                    Cow::Borrowed(_) => Outcome::Unknown,
                    Cow::Owned(plain) => Outcome::Filtered(plain),
                };
            }
        };

        let word = letters.lower(token);
        match self {
            _ if stop_words.contain(&word) => Outcome::StopWord,
            Dictionary::Simple { accepts: false, .. } => Outcome::Unknown,
            Dictionary::Snowball { language, .. } if token.len() <= STEMMED_BYTES_MAX => {
                Outcome::Lexeme(language.stem(&word))
            }
            _ => Outcome::Lexeme(word),
        }
    }
}

fn invalid(text: impl Into<String>) -> Error {
    Error::InvalidParameter(text.into())
}

fn listed(name: Option<&str>) -> Result<StopWords> {
    let Some(name) = name else { return Ok(StopWords::default()) };
    StopWords::named(name).ok_or_else(|| invalid(format!("there is no list of stop words \"{name}\"")))
}

/// The values of the options with these names, which the options have in lower case.
fn values<'a, const N: usize>(
    options: &[(&str, &'a str)],
    names: [&str; N],
    template: &str,
) -> Result<[Option<&'a str>; N]> {
    let mut values = [None; N];
    for (name, value) in options {
        let at = names.iter().position(|known| known.to_ascii_lowercase() == *name);
        let at = at.ok_or_else(|| invalid(format!("unrecognized {template} parameter: \"{name}\"")))?;
        if values[at].replace(*value).is_some() {
            return Err(invalid(format!("multiple {} parameters", names[at])));
        }
    }
    Ok(values)
}
