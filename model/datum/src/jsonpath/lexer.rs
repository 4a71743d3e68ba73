//! Cuts the text of a path into tokens.

use crate::json::error::Condition;
use crate::json::lexer::{code_point, is_high_surrogate};
use crate::text_format::number_forms;
use crate::{DatumError, Numeric};

/// Tokens of one path. Evaluation recurses once for each step and operator, so this bounds its depth too.
/// Stored paths are parsed again when they are read, so this may never shrink.
const TOKENS_MAX: usize = 10_000;

/// Longer ones stand before their beginnings.
const SYMBOLS: [&str; 32] = [
    "&&", "||", "**", "<=", ">=", "==", "!=", "<>", "?", "%", "$", ".", "[", "]", "{", "}", "(", ")", "|",
    "&", "!", "=", "<", ">", "@", "#", ",", "*", ":", "-", "+", "/",
];

#[derive(Clone, PartialEq)]
pub(super) enum Token {
    Symbol(&'static str),
    /// A key or a keyword without quotes.
    Word(String),
    String(String),
    Variable(String),
    Number(Numeric),
    End,
}

/// The tokens, each as it is written. The last one is `End`.
pub(super) fn tokenize(text: &str) -> Result<Vec<(Token, &str)>, DatumError> {
    let mut lexer = Lexer { rest: text };
    let mut tokens = Vec::new();
    while tokens.len() <= TOKENS_MAX {
        lexer.skip_blanks()?;
        let from = lexer.rest;
        let token = lexer.token()?;
        tokens.push((token, lexer.since(from)));
        if from.is_empty() {
            return Ok(tokens);
        }
    }
    Err(Condition::StatementTooComplex.error(format!("jsonpath has more than {TOKENS_MAX} tokens")).into())
}

/// `near` is empty at the end of the text.
pub(super) fn syntax_error(what: &str, near: &str) -> DatumError {
    DatumError::SyntaxError(match near {
        "" => format!("{what} at end of jsonpath input"),
        _ => format!("{what} at or near \"{near}\" of jsonpath input"),
    })
}

fn is_blank(c: char) -> bool {
    matches!(c, ' ' | '\t' | '\n' | '\r' | '\u{c}')
}

fn is_word_char(c: char) -> bool {
    !is_blank(c) && !"?%$.[]{}()|&!=<>@#,*:-+/\\\"".contains(c)
}

fn is_digit(c: char) -> bool {
    c.is_ascii_digit()
}

struct Lexer<'a> {
    rest: &'a str,
}

impl<'a> Lexer<'a> {
    /// What has been read since `from` was the rest.
    fn since(&self, from: &'a str) -> &'a str {
        &from[..from.len() - self.rest.len()]
    }

    fn eat(&mut self, prefix: &str) -> bool {
        self.rest.strip_prefix(prefix).map(|rest| self.rest = rest).is_some()
    }

    /// Takes at most `limit` characters that fit.
    fn take(&mut self, limit: usize, fits: impl Fn(char) -> bool) -> &'a str {
        let bytes = self.rest.chars().take(limit).take_while(|c| fits(*c)).map(char::len_utf8).sum();
        let (taken, rest) = self.rest.split_at(bytes);
        self.rest = rest;
        taken
    }

    fn take_all(&mut self, fits: impl Fn(char) -> bool) -> &'a str {
        self.take(usize::MAX, fits)
    }

    fn skip_blanks(&mut self) -> Result<(), DatumError> {
        self.take_all(is_blank);
        while self.eat("/*") {
            let (_, rest) =
                self.rest.split_once("*/").ok_or_else(|| syntax_error("unexpected end of comment", ""))?;
            self.rest = rest.trim_start_matches(is_blank);
        }
        Ok(())
    }

    fn token(&mut self) -> Result<Token, DatumError> {
        if self.rest.is_empty() {
            return Ok(Token::End);
        }
        if self.rest.strip_prefix('.').unwrap_or(self.rest).starts_with(is_digit) {
            return self.number().map(Token::Number);
        }
        if self.eat("\"") {
            return self.quoted().map(Token::String);
        }
        if self.eat("$\"") {
            return self.quoted().map(Token::Variable);
        }

        match SYMBOLS.into_iter().find(|symbol| self.eat(symbol)) {
            Some("$") if self.rest.starts_with(is_word_char) => {
                Ok(Token::Variable(self.take_all(is_word_char).into()))
            }
            Some("<>") => Ok(Token::Symbol("!=")),
            Some(symbol) => Ok(Token::Symbol(symbol)),
            None => self.escaped_text(is_word_char).map(Token::Word),
        }
    }

    fn number(&mut self) -> Result<Numeric, DatumError> {
        let from = self.rest;
        let (literal, after) = from.split_at(number_forms::literal_len(from.as_bytes()));
        if number_forms::is_new_form(literal) && !after.starts_with(is_word_char) {
            self.rest = after;
            return number_forms::to_decimal(literal)?.parse();
        }

        if !self.eat("0") {
            self.take_all(is_digit);
        }
        if self.eat(".") {
            self.take_all(is_digit);
        }

        let before_exponent = self.rest;
        if self.eat("e") || self.eat("E") {
            let is_signed = self.eat("+") || self.eat("-");
            match self.take_all(is_digit) {
                "" if is_signed => return Err(syntax_error("invalid numeric literal", self.since(from))),
                "" => self.rest = before_exponent,
                _ => {}
            }
        }

        match self.take(1, is_word_char) {
            "" => self.since(from).parse(),
            _ => Err(syntax_error("trailing junk after numeric literal", self.since(from))),
        }
    }

    /// What follows the opening quote.
    fn quoted(&mut self) -> Result<String, DatumError> {
        let text = self.escaped_text(|c| c != '"' && c != '\\')?;
        if self.eat("\"") { Ok(text) } else { Err(syntax_error("unexpected end of quoted string", "")) }
    }

    /// Characters that fit, and escapes among them.
    fn escaped_text(&mut self, fits: fn(char) -> bool) -> Result<String, DatumError> {
        let mut text = self.take_all(fits).to_owned();
        while self.rest.starts_with('\\') {
            text.push(self.escape()?);
            text.push_str(self.take_all(fits));
        }
        Ok(text)
    }

    fn escape(&mut self) -> Result<char, DatumError> {
        if self.rest.starts_with("\\u") || self.rest.starts_with("\\x") {
            return self.coded_character();
        }
        self.eat("\\");
        Ok(match self.take(1, |_| true).chars().next() {
            Some('b') => '\u{8}',
            Some('f') => '\u{c}',
            Some('n') => '\n',
            Some('r') => '\r',
            Some('t') => '\t',
            Some('v') => '\u{b}',
            Some(other) => other,
            None => return Err(syntax_error("unexpected end after backslash", "\\")),
        })
    }

    fn coded_character(&mut self) -> Result<char, DatumError> {
        let code = self.code()?;
        let Ok(first) = u16::try_from(code) else {
            return char::from_u32(code)
                .ok_or_else(|| DatumError::SyntaxError("invalid Unicode code point".into()));
        };
        let is_pair = is_high_surrogate(first) && self.rest.starts_with("\\u");
        let second = if is_pair { u16::try_from(self.code()?).ok() } else { None };
        Ok(code_point(first, second, "jsonpath")?)
    }

    /// The number in `\xHH`, `\uHHHH` or `\u{H...}`.
    fn code(&mut self) -> Result<u32, DatumError> {
        let from = self.rest;
        let (digits, close, what) = if self.eat("\\x") {
            (2..=2, "", "invalid hex character sequence")
        } else if self.eat("\\u{") {
            (1..=6, "}", "invalid unicode sequence")
        } else {
            self.eat("\\u");
            (4..=4, "", "invalid unicode sequence")
        };

        let written = self.take(*digits.end(), |c| c.is_ascii_hexdigit());
        let is_complete = digits.contains(&written.len()) && self.eat(close);
        u32::from_str_radix(written, 16)
            .ok()
            .filter(|_| is_complete)
            .ok_or_else(|| syntax_error(what, self.since(from)))
    }
}
