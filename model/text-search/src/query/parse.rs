//! Reads queries: with operators, as plain words, as a phrase, or as people type them into a search engine.

use super::assemble::{Assembler, Piece};
use super::tree::{Operand, Operator, Query};
use crate::characters::{is_alphanumeric, is_space};
use crate::configuration::Configuration;
use crate::error::{Error, Host, Notice, Result};
use crate::scanner::Scanner;
use crate::vector::{LEXEME_BYTES_MAX, Weight};

/// The characters with which operators begin.
const OPERATORS: &str = "!&|()<";
const NEXT_WORD: Operator = Operator::Phrase(1);

/// Each function can fail with `TooLarge` and `Interrupted`.
impl Query {
    /// The text of a `tsquery`, whose operands are lexemes already.
    ///
    /// # Errors
    /// `Syntax`, `InvalidParameter`.
    pub fn parse(text: &str, host: &dyn Host) -> Result<Query> {
        with_operators(text, host, |operand| match operand.lexeme.len() <= LEXEME_BYTES_MAX {
            true => Ok(Piece::operand(operand)),
            false => Err(Error::TooLarge(format!("word is too long in tsquery: \"{text}\""))),
        })
    }

    /// `to_tsquery`: as `parse`, but each operand is a text.
    ///
    /// # Errors
    /// As `parse`.
    pub fn normalized(configuration: &Configuration, text: &str, host: &dyn Host) -> Result<Query> {
        with_operators(text, host, |operand| words(configuration, &operand, NEXT_WORD, host))
    }

    /// `plainto_tsquery` with `Operator::And`, and `phraseto_tsquery` with a phrase.
    pub fn of_words(
        configuration: &Configuration,
        text: &str,
        operator: Operator,
        host: &dyn Host,
    ) -> Result<Query> {
        if text.is_empty() {
            return Ok(empty(text, host));
        }
        Ok(finished(words(configuration, &plain(text), operator, host)?, host))
    }

    /// `websearch_to_tsquery`: words, `"phrases"`, `or`, and `-` for NOT. No text is wrong.
    pub fn of_web_search(configuration: &Configuration, text: &str, host: &dyn Host) -> Result<Query> {
        let (mut scanner, mut assembler) = (Scanner::new(text, "tsquery"), Assembler::default());
        let is_ignored = |c: char| is_space(c) || OPERATORS.contains(c);
        if scanner.skip_spaces().is_none() {
            return Ok(empty(text, host));
        }

        loop {
            scanner.take_while(is_ignored);
            if scanner.eat('-') {
                assembler.negate()?;
                continue;
            }
            let piece = words(configuration, &plain(web_operand(&mut scanner, is_ignored)), NEXT_WORD, host)?;

            scanner.take_while(is_ignored);
            if scanner.rest.is_empty() {
                return Ok(finished(assembler.finish(piece)?.unwrap_or_default(), host));
            }
            assembler.join(piece, if eat_or(&mut scanner) { Operator::Or } else { Operator::And })?;
        }
    }
}

fn plain(text: &str) -> Operand {
    Operand { lexeme: text.to_owned(), is_prefix: false, weights: 0 }
}

fn empty(text: &str, host: &dyn Host) -> Query {
    host.notice(Notice::NoLexemes(text.to_owned()));
    Query::default()
}

fn finished(whole: Piece, host: &dyn Host) -> Query {
    let query = whole.query();
    if query.root().is_none() {
        host.notice(Notice::OnlyStopWords);
    }
    query
}

/// The lexemes of an operand's text, each with its weights and its prefix. Only stop words between them count.
fn words(
    configuration: &Configuration,
    operand: &Operand,
    operator: Operator,
    host: &dyn Host,
) -> Result<Piece> {
    let (mut whole, mut stop_words) = (None::<Piece>, 0);
    configuration.read(&operand.lexeme, host, |reading| {
        let Some(lexeme) = reading.lexeme else {
            stop_words += i64::from(reading.is_counted);
            return Ok(());
        };

        let next = Piece::operand(Operand { lexeme, is_prefix: operand.is_prefix, weights: operand.weights });
        let distance = std::mem::take(&mut stop_words) + 1;
        whole = Some(match whole.take() {
            Some(before) if operator == Operator::And => before.joined(operator, next)?,
            Some(before) => before.joined(Operator::Phrase(distance.try_into().unwrap_or(u16::MAX)), next)?,
            None => next,
        });
        Ok(())
    })?;
    Ok(whole.unwrap_or_default())
}

fn with_operators(text: &str, host: &dyn Host, piece_of: impl Fn(Operand) -> Result<Piece>) -> Result<Query> {
    let (mut scanner, mut assembler) = (Scanner::new(text, "tsquery"), Assembler::default());
    if scanner.skip_spaces().is_none() {
        return Ok(empty(text, host));
    }

    loop {
        host.spend(32)?;
        match scanner.skip_spaces() {
            Some('!') => assembler.negate()?,
            Some('(') => assembler.open()?,
            Some(c) if c == ':' || OPERATORS.contains(c) => return Err(scanner.syntax_error()),
            None => return Err(scanner.error("no operand")),
            Some(_) => {
                let mut piece = piece_of(operand(&mut scanner)?)?;
                while scanner.skip_spaces().is_some() && scanner.eat(')') {
                    piece = assembler.close(piece)?.ok_or_else(|| scanner.syntax_error())?;
                }
                if scanner.rest.is_empty() {
                    return Ok(finished(
                        assembler.finish(piece)?.ok_or_else(|| scanner.syntax_error())?,
                        host,
                    ));
                }
                assembler.join(piece, operator(&mut scanner)?)?;
                continue;
            }
        }
        scanner.take();
    }
}

fn operand(scanner: &mut Scanner<'_>) -> Result<Operand> {
    let lexeme = scanner.lexeme(OPERATORS)?;
    let modifiers = if scanner.eat(':') { scanner.take_while(|c| "abcdABCD*".contains(c)) } else { "" };
    let weights = modifiers.chars().filter_map(Weight::of_letter).fold(0, |set, weight| set | weight.bit());
    Ok(Operand { lexeme, is_prefix: modifiers.contains('*'), weights })
}

fn operator(scanner: &mut Scanner<'_>) -> Result<Operator> {
    let phrase = match scanner.take() {
        Some('&') => return Ok(Operator::And),
        Some('|') => return Ok(Operator::Or),
        Some('<') if scanner.eat('-') => NEXT_WORD,
        Some('<') if scanner.peek().is_some_and(|c| c.is_ascii_digit()) => {
            Operator::phrase(scanner.take_while(|c| c.is_ascii_digit()).parse().unwrap_or(i64::MAX))?
        }
        _ => return Err(scanner.syntax_error()),
    };
    if scanner.eat('>') && !scanner.rest.is_empty() { Ok(phrase) } else { Err(scanner.syntax_error()) }
}

/// What stands in double quotes, or one word; empty at the end of the text.
fn web_operand<'a>(scanner: &mut Scanner<'a>, is_ignored: impl Fn(char) -> bool) -> &'a str {
    if scanner.eat('"') {
        let phrase = scanner.take_while(|c| c != '"');
        scanner.take();
        return phrase;
    }

    let start = scanner.rest;
    scanner.take();
    scanner.take_while(|c| !is_ignored(c) && c != ':' && c != '"');
    &start[..start.len() - scanner.rest.len()]
}

/// `or` is an operator if it is a word of its own, and something follows the character that ends it.
fn eat_or(scanner: &mut Scanner<'_>) -> bool {
    let Some((word, rest)) = scanner.rest.split_at_checked(2) else { return false };
    let mut following = rest.chars();
    let is_operator = word.eq_ignore_ascii_case("or")
        && following.next().is_some_and(|c| !is_alphanumeric(c) && c != '-' && c != '_')
        && following.any(|c| !is_space(c));
    if is_operator {
        scanner.rest = rest;
    }
    is_operator
}
