//! A cursor over the tokens of a body. PL/pgSQL has the lexical rules of SQL.

use crate::error::{Error, Result, SYNTAX_ERROR};
use planner::parse::lexer::{Tok, Token, tokenize};
use std::ops::Range;

/// No variable or label can have these names, unless it is quoted.
const RESERVED: [&str; 24] = [
    "all", "begin", "by", "case", "declare", "else", "end", "execute", "for", "foreach", "from", "if", "in",
    "into", "loop", "not", "null", "or", "strict", "then", "to", "using", "when", "while",
];

pub struct Tokens<'a> {
    pub text: &'a str,
    /// Ends with `Tok::End`.
    list: Vec<Token>,
    /// Of each token, from 1.
    lines: Vec<u32>,
    /// The number of the token at hand.
    pub next: usize,
}

/// The name that a token could give a variable. `$1` is one.
pub fn name_of(token: &Token) -> Option<String> {
    match &token.tok {
        Tok::Ident { name, .. } => Some(name.clone()),
        Tok::Param(number) => Some(format!("${number}")),
        _ => None,
    }
}

/// The dotted name at the start of `tokens`. It takes twice as many tokens as it has parts, less one.
pub fn dotted_name(tokens: &[Token]) -> Vec<String> {
    let mut parts: Vec<String> = tokens.first().and_then(name_of).into_iter().collect();
    while !parts.is_empty()
        && let [dot, part, ..] = &tokens[2 * parts.len() - 1..]
        && let (Tok::Punct('.'), Tok::Ident { name, .. }) = (&dot.tok, &part.tok)
    {
        parts.push(name.clone());
    }
    parts
}

impl<'a> Tokens<'a> {
    /// Stands at the end until `read` is called.
    pub fn new(text: &'a str) -> Tokens<'a> {
        Tokens { text, list: vec![Token { tok: Tok::End, at: 1, start: 0, end: 0 }], lines: vec![1], next: 0 }
    }

    pub fn read(&mut self) -> Result<()> {
        self.list = tokenize(self.text)?;
        let (mut line, mut counted) = (1, 0);
        let line_of = |token: &Token| {
            line += self.text[counted..token.start].matches('\n').count() as u32;
            counted = token.start;
            line
        };
        self.lines = self.list.iter().map(line_of).collect();
        Ok(())
    }

    pub fn get(&self, number: usize) -> &Token {
        &self.list[number.min(self.list.len() - 1)]
    }

    pub fn peek(&self) -> &Tok {
        &self.get(self.next).tok
    }

    pub fn is_at_end(&self) -> bool {
        *self.peek() == Tok::End
    }

    /// In characters from 1.
    pub fn at(&self) -> usize {
        self.get(self.next).at
    }

    pub fn line(&self) -> u32 {
        self.lines[self.next]
    }

    /// Of the token that was taken last.
    pub fn last_line(&self) -> u32 {
        self.lines[self.next.saturating_sub(1)]
    }

    pub fn skip(&mut self, count: usize) {
        self.next = (self.next + count).min(self.list.len() - 1);
    }

    /// Whether the token of this number is that key word, operator or punctuation.
    pub fn spells(&self, number: usize, text: &str) -> bool {
        match &self.get(number).tok {
            Tok::Ident { name: own, quoted: false } | Tok::Op(own) => own == text,
            Tok::Punct(own) => text.len() == 1 && text.starts_with(*own),
            _ => false,
        }
    }

    pub fn is(&self, text: &str) -> bool {
        self.spells(self.next, text)
    }

    pub fn is_any(&self, texts: &[&str]) -> bool {
        texts.iter().any(|text| self.is(text))
    }

    pub fn eat(&mut self, text: &str) -> bool {
        self.eat_any(&[text])
    }

    pub fn eat_any(&mut self, texts: &[&str]) -> bool {
        let is_there = self.is_any(texts);
        self.skip(usize::from(is_there));
        is_there
    }

    /// Takes the first key word of a table that stands here, and returns what the table has for it.
    pub fn choose<T: Copy>(&mut self, table: &[(&str, T)]) -> Option<T> {
        table.iter().find(|(word, _)| self.eat(word)).map(|(_, value)| *value)
    }

    pub fn expect(&mut self, text: &str) -> Result<()> {
        if self.eat(text) { Ok(()) } else { Err(self.unexpected()) }
    }

    pub fn is_name(&self) -> bool {
        matches!(self.peek(), Tok::Ident { .. } | Tok::Param(_)) && !self.is_any(&RESERVED)
    }

    pub fn name(&mut self) -> Result<String> {
        let name =
            name_of(self.get(self.next)).filter(|_| self.is_name()).ok_or_else(|| self.unexpected())?;
        self.skip(1);
        Ok(name)
    }

    /// The dotted name that stands here, without taking it. Empty: there is none.
    pub fn peek_dotted(&self) -> Vec<String> {
        if self.is_name() { dotted_name(&self.list[self.next..]) } else { Vec::new() }
    }

    pub fn dotted(&mut self) -> Result<Vec<String>> {
        let parts = self.peek_dotted();
        self.skip((2 * parts.len()).checked_sub(1).ok_or_else(|| self.unexpected())?);
        Ok(parts)
    }

    pub fn string(&mut self) -> Option<String> {
        let Tok::String(text) = self.peek().clone() else { return None };
        self.skip(1);
        Some(text)
    }

    /// The text of some tokens, with all that stands between them.
    pub fn text_of(&self, span: &Range<usize>) -> &'a str {
        if span.is_empty() { "" } else { &self.text[self.get(span.start).start..self.get(span.end - 1).end] }
    }

    pub fn unexpected(&self) -> Error {
        self.wrong("syntax error")
    }

    /// An error about the token at hand.
    pub fn wrong(&self, what: &str) -> Error {
        self.wrong_at(self.next, what)
    }

    pub fn wrong_at(&self, number: usize, what: &str) -> Error {
        let token = self.get(number);
        let message = match token.tok {
            Tok::End => format!("{what} at end of input"),
            _ => format!("{what} at or near \"{}\"", &self.text[token.start..token.end]),
        };
        Error::new(SYNTAX_ERROR, message).at(token.at)
    }
}
