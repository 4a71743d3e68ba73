//! The text of a vector, and its binary format on the wire.

use super::packed::{Builder, POSITIONS_MAX, Vector};
use super::position::{Position, Weight};
use crate::characters::is_space;
use crate::error::{Error, Host, Result};
use crate::scanner::{Scanner, write_quoted};
use crate::wire::{Reader, put_terminated};
use std::fmt::Write;

/// Reads a text such as `'fat':2A,4 cat`, and packs it.
///
/// # Errors
/// `Syntax`, `TooLarge`, `Interrupted`.
pub fn parse(text: &str, host: &dyn Host) -> Result<Vec<u8>> {
    let (mut scanner, mut builder) = (Scanner::new(text, "tsvector"), Builder::default());
    while scanner.skip_spaces().is_some() {
        let lexeme = scanner.lexeme("")?;
        let positions = if scanner.eat(':') { positions(&mut scanner)? } else { Vec::new() };
        host.spend(32 + lexeme.len() + positions.len())?;
        builder.add(lexeme, positions)?;
    }
    builder.finish()
}

fn positions(scanner: &mut Scanner<'_>) -> Result<Vec<Position>> {
    let mut positions = Vec::new();
    loop {
        let at = match scanner.take_while(|c| c.is_ascii_digit()) {
            "" => return Err(scanner.syntax_error()),
            digits => digits.parse().unwrap_or(u32::MAX),
        };
        if at == 0 {
            return Err(scanner.error("wrong position info"));
        }

        let mut weight = Weight::D;
        for c in scanner.take_while(|c| c != ',' && !is_space(c)).chars().filter(|c| !c.is_ascii_digit()) {
            let named = if c == '*' { Some(Weight::A) } else { Weight::of_letter(c) };
            weight = named.filter(|_| weight == Weight::D).ok_or_else(|| scanner.syntax_error())?;
        }
        positions.push(Position::new(at, weight));
        if !scanner.eat(',') {
            return Ok(positions);
        }
    }
}

/// Reads the binary format, and packs it.
///
/// # Errors
/// `Malformed`, `TooLarge`.
pub fn receive(bytes: &[u8]) -> Result<Vec<u8>> {
    let (mut reader, mut builder) = (Reader(bytes), Builder::default());
    for _ in 0..reader.u32()? {
        let (lexeme, count) = (reader.text()?, usize::from(reader.u16()?));
        if lexeme.is_empty() || count > POSITIONS_MAX {
            return Err(Error::Malformed("a lexeme is empty or has too many positions"));
        }

        let position =
            |bits: u16| Position { at: bits & Position::LAST, weight: Weight::ALL[usize::from(bits >> 14)] };
        let positions = (0..count).map(|_| reader.u16().map(position)).collect::<Result<Vec<_>>>()?;
        if !positions.is_sorted_by(|a, b| a.at < b.at) || positions.first().is_some_and(|first| first.at == 0)
        {
            return Err(Error::Malformed("position information is misordered"));
        }
        builder.add(lexeme.to_owned(), positions)?;
    }
    reader.finish()?;
    builder.finish()
}

impl Vector<'_> {
    pub fn write(self, out: &mut String) {
        for (number, entry) in self.entries().enumerate() {
            out.extend((number > 0).then_some(' '));
            write_quoted(out, entry.lexeme());
            for (number, Position { at, weight }) in entry.positions().enumerate() {
                _ = write!(out, "{}{at}", if number == 0 { ':' } else { ',' });
                out.extend((weight != Weight::D).then(|| weight.letter()));
            }
        }
    }

    pub fn send(self, out: &mut Vec<u8>) {
        out.extend((self.len() as u32).to_be_bytes());
        for entry in self.entries() {
            put_terminated(out, entry.bytes);
            out.extend((entry.positions().len() as u16).to_be_bytes());
            out.extend(
                entry
                    .positions()
                    .flat_map(|Position { at, weight }| (((weight as u16) << 14) | at).to_be_bytes()),
            );
        }
    }
}
