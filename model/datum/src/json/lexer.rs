//! Cuts JSON text into tokens. Source: RFC 8259.

use super::error::{Condition, JsonError};
use crate::DatumError;

/// Bytes before an error that its context shows.
const CONTEXT_BYTES_MAX: usize = 49;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Token {
    ObjectStart,
    ObjectEnd,
    ArrayStart,
    ArrayEnd,
    Comma,
    Colon,
    String,
    Number,
    True,
    False,
    Null,
    End,
}

/// What becomes of the escapes in strings.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Escapes {
    /// Only their form counts, so `\u0000` and a lone surrogate pass.
    Checked,
    /// They must stand for characters that a text can hold.
    Decoded,
}

pub(crate) struct Lexer<'a> {
    text: &'a str,
    escapes: Escapes,
    pub token: Token,
    /// The bytes of the token are `start..end`.
    pub start: usize,
    pub end: usize,
    /// The value of a string token, if escapes are decoded.
    pub string: String,
}

impl<'a> Lexer<'a> {
    /// Reads the first token.
    pub fn new(text: &'a str, escapes: Escapes) -> Result<Lexer<'a>, DatumError> {
        let mut lexer = Lexer { text, escapes, token: Token::End, start: 0, end: 0, string: String::new() };
        lexer.advance()?;
        Ok(lexer)
    }

    /// The token as it is written.
    pub fn written(&self) -> &'a str {
        &self.text[self.start..self.end]
    }

    pub fn advance(&mut self) -> Result<(), DatumError> {
        self.skip(|byte| matches!(byte, b' ' | b'\t' | b'\n' | b'\r'));
        self.start = self.end;
        let Some(first) = self.peek() else {
            self.token = Token::End;
            return Ok(());
        };

        self.token = match first {
            b'"' => self.quoted()?,
            b'-' | b'0'..=b'9' => self.number()?,
            _ if is_word_byte(first) => self.word()?,
            _ => self.punctuation(first)?,
        };
        Ok(())
    }

    /// The error for a token that the grammar does not allow here.
    pub fn unexpected(&self, expected: &str) -> DatumError {
        self.malformed(match self.token {
            Token::End => "The input string ended unexpectedly.".to_owned(),
            _ => format!("Expected {expected}, but found \"{}\".", self.written()),
        })
    }

    fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.end).copied()
    }

    /// Passes the bytes that fit, and says whether there was one.
    fn skip(&mut self, fits: impl Fn(u8) -> bool) -> bool {
        let count = self.text.as_bytes()[self.end..].iter().take_while(|byte| fits(**byte)).count();
        self.end += count;
        count > 0
    }

    fn eat(&mut self, any_of: &[u8]) -> bool {
        let is_there = self.peek().is_some_and(|byte| any_of.contains(&byte));
        self.end += usize::from(is_there);
        is_there
    }

    fn punctuation(&mut self, byte: u8) -> Result<Token, DatumError> {
        self.end += 1;
        Ok(match byte {
            b'{' => Token::ObjectStart,
            b'}' => Token::ObjectEnd,
            b'[' => Token::ArrayStart,
            b']' => Token::ArrayEnd,
            b',' => Token::Comma,
            b':' => Token::Colon,
            _ => return Err(self.invalid_token()),
        })
    }

    fn word(&mut self) -> Result<Token, DatumError> {
        self.skip(is_word_byte);
        match self.written() {
            "true" => Ok(Token::True),
            "false" => Ok(Token::False),
            "null" => Ok(Token::Null),
            _ => Err(self.invalid_token()),
        }
    }

    fn number(&mut self) -> Result<Token, DatumError> {
        let is_digit = |byte: u8| byte.is_ascii_digit();
        self.eat(b"-");
        let mut is_valid = self.eat(b"0") || self.skip(is_digit);
        if self.eat(b".") {
            is_valid &= self.skip(is_digit);
        }
        if self.eat(b"eE") {
            self.eat(b"+-");
            is_valid &= self.skip(is_digit);
        }

        let has_junk = self.skip(is_word_byte);
        if is_valid && !has_junk { Ok(Token::Number) } else { Err(self.invalid_token()) }
    }

    fn quoted(&mut self) -> Result<Token, DatumError> {
        self.string.clear();
        self.end += 1;
        loop {
            let from = self.end;
            self.skip(|byte| byte >= b' ' && byte != b'"' && byte != b'\\');
            if self.escapes == Escapes::Decoded {
                self.string.push_str(&self.text[from..self.end]);
            }

            if self.eat(b"\"") {
                return Ok(Token::String);
            }
            match self.peek() {
                Some(b'\\') => self.escape()?,
                Some(byte) => {
                    return Err(self.malformed(format!("Character with value 0x{byte:02x} must be escaped.")));
                }
                None => return Err(self.invalid_token()),
            }
        }
    }

    /// The next character of a string.
    fn character(&mut self) -> Result<char, DatumError> {
        let next = self.text[self.end..].chars().next().ok_or_else(|| self.invalid_token())?;
        self.end += next.len_utf8();
        Ok(next)
    }

    fn escape(&mut self) -> Result<(), DatumError> {
        self.end += 1;
        let meant = match self.character()? {
            same @ ('"' | '\\' | '/') => same,
            'b' => '\u{8}',
            'f' => '\u{c}',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'u' if self.escapes == Escapes::Checked => return self.code_unit().map(drop),
            'u' => self.code_point()?,
            other => return Err(self.malformed(format!("Escape sequence \"\\{other}\" is invalid."))),
        };
        self.string.push(meant);
        Ok(())
    }

    /// The four digits after `\u`.
    fn code_unit(&mut self) -> Result<u16, DatumError> {
        let mut unit = 0;
        for _ in 0..4 {
            let Some(digit) = self.character()?.to_digit(16) else {
                return Err(self.malformed("\"\\u\" must be followed by four hexadecimal digits."));
            };
            unit = (unit << 4) | digit as u16;
        }
        Ok(unit)
    }

    /// What follows `\u`: one code unit, or a pair of surrogates.
    fn code_point(&mut self) -> Result<char, DatumError> {
        let first = self.code_unit()?;
        let mut second = None;
        if is_high_surrogate(first) && self.character()? == '\\' && self.character()? == 'u' {
            second = Some(self.code_unit()?);
        }
        code_point(first, second, "json").map_err(|error| self.located(error))
    }

    fn invalid_token(&self) -> DatumError {
        self.malformed(format!("Token \"{}\" is invalid.", self.written()))
    }

    fn malformed(&self, detail: impl Into<String>) -> DatumError {
        let error = Condition::InvalidTextRepresentation.error("invalid input syntax for type json");
        self.located(error.with_detail(detail))
    }

    /// Adds the line up to the end of the token.
    fn located(&self, error: JsonError) -> DatumError {
        let before = &self.text[..self.start];
        let line = 1 + before.matches('\n').count();
        let line_start = before.rfind('\n').map_or(0, |at| at + 1);

        let mut from = self.text.ceil_char_boundary(self.end.saturating_sub(CONTEXT_BYTES_MAX));
        // Three dots would be no shorter than what they leave out.
        if from <= line_start + 3 {
            from = line_start;
        }
        let prefix = if from > line_start { "..." } else { "" };
        let suffix = if matches!(self.peek(), None | Some(b'\n' | b'\r')) { "" } else { "..." };

        let context = format!("JSON data, line {line}: {prefix}{}{suffix}", &self.text[from..self.end]);
        JsonError { context: Some(context), ..error }.into()
    }
}

fn is_word_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || !byte.is_ascii()
}

pub(crate) fn is_high_surrogate(unit: u16) -> bool {
    (0xD800..0xDC00).contains(&unit)
}

/// The character of a UTF-16 code unit. `second` is the unit that follows a high surrogate.
pub(crate) fn code_point(first: u16, second: Option<u16>, type_name: &str) -> Result<char, JsonError> {
    let detail = match char::decode_utf16([first].into_iter().chain(second)).next() {
        Some(Ok('\0')) => {
            let error = Condition::UntranslatableCharacter.error("unsupported Unicode escape sequence");
            return Err(error.with_detail("\\u0000 cannot be converted to text."));
        }
        Some(Ok(character)) => return Ok(character),
        _ if second.is_some_and(is_high_surrogate) => {
            "Unicode high surrogate must not follow a high surrogate."
        }
        _ => "Unicode low surrogate must follow a high surrogate.",
    };
    let message = format!("invalid input syntax for type {type_name}");
    Err(Condition::InvalidTextRepresentation.error(message).with_detail(detail))
}
