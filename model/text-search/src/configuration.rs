//! A configuration says which dictionaries get the tokens of each type, and so turns a text into lexemes.

use crate::characters::Letters;
use crate::dictionary::{Dictionary, Outcome};
use crate::error::{Host, Notice, Result};
use crate::parser::{Kind, Token, tokens_with};
use crate::vector::{Builder, LEXEME_BYTES_MAX, Position, Weight};
use std::borrow::Cow;

/// What the work for a token counts for, beside its bytes.
const TOKEN_STEPS: usize = 32;

#[derive(Clone, Debug, Default)]
pub struct Configuration {
    /// By the number of the tokens' type, from 1.
    dictionaries: [Vec<Dictionary>; Kind::ALL.len()],
    letters: Letters,
}

/// A token, and what a configuration makes of it.
pub(crate) struct Reading<'a> {
    pub token: Token<'a>,
    /// Whether some dictionary knows it. Only such tokens have a position, stop words too.
    pub is_counted: bool,
    pub lexeme: Option<String>,
}

impl Configuration {
    /// Appends a dictionary to those of a type of tokens.
    pub fn map(&mut self, kind: Kind, dictionary: Dictionary) {
        self.dictionaries[kind as usize - 1].push(dictionary);
    }

    /// The same configuration in a database with these letters.
    pub fn with(&self, letters: Letters) -> Cow<'_, Configuration> {
        if letters == self.letters {
            Cow::Borrowed(self)
        } else {
            Cow::Owned(Configuration { letters, ..self.clone() })
        }
    }

    /// Calls `each` for the tokens of a text, except for those that are too long.
    pub(crate) fn read<'a>(
        &self,
        text: &'a str,
        host: &dyn Host,
        mut each: impl FnMut(Reading<'a>) -> Result<()>,
    ) -> Result<()> {
        for token in tokens_with(self.letters, text, host) {
            let token = token?;
            host.spend(TOKEN_STEPS + token.text.len())?;
            if token.text.len() > LEXEME_BYTES_MAX {
                host.notice(Notice::WordTooLong);
                continue;
            }

            let outcome = self.lexize(token);
            let is_counted = outcome != Outcome::Unknown;
            // Lower case can take more bytes, and a stemmer can leave none.
            let fits = |lexeme: &String| (1..=LEXEME_BYTES_MAX).contains(&lexeme.len());
            let lexeme = if let Outcome::Lexeme(lexeme) = outcome { Some(lexeme).filter(fits) } else { None };
            each(Reading { token, is_counted, lexeme })?;
        }
        Ok(())
    }

    fn lexize(&self, token: Token<'_>) -> Outcome {
        let mut text = Cow::Borrowed(token.text);
        for dictionary in &self.dictionaries[token.kind as usize - 1] {
            match dictionary.lexize_with(self.letters, &text) {
                Outcome::Unknown => {}
                Outcome::Filtered(other) => text = Cow::Owned(other),
                known => return known,
            }
        }
        Outcome::Unknown
    }
}

/// Makes a vector of one text or of several.
pub struct Document<'a> {
    configuration: &'a Configuration,
    lexemes: Builder,
    /// Of the last word.
    position: u32,
    has_lexemes: bool,
}

impl Document<'_> {
    pub fn new(configuration: &Configuration) -> Document<'_> {
        Document { configuration, lexemes: Builder::default(), position: 0, has_lexemes: false }
    }

    /// # Errors
    /// `Interrupted`.
    pub fn add(&mut self, text: &str, host: &dyn Host) -> Result<()> {
        let configuration = self.configuration;
        configuration.read(text, host, |reading| {
            self.position = self.position.saturating_add(u32::from(reading.is_counted));
            if let Some(lexeme) = reading.lexeme {
                self.has_lexemes = true;
                self.lexemes.append(lexeme, Position::new(self.position, Weight::D));
            }
            Ok(())
        })
    }

    /// As `add`, so that no phrase runs from this text into the next.
    ///
    /// # Errors
    /// `Interrupted`.
    pub fn add_apart(&mut self, text: &str, host: &dyn Host) -> Result<()> {
        self.has_lexemes = false;
        self.add(text, host)?;
        self.position = self.position.saturating_add(u32::from(self.has_lexemes));
        Ok(())
    }

    /// The packed vector.
    ///
    /// # Errors
    /// `TooLarge`.
    pub fn finish(self) -> Result<Vec<u8>> {
        self.lexemes.finish()
    }
}
