//! The text of a cube. The parser does not recurse, and stops at the first coordinate beyond the limit of dimensions.
//!
//! ```text
//! cube     numbers  |  corner  |  corner , corner  |  [ corner , corner ]
//! corner   ( )  |  ( numbers )
//! ```

use super::value::{Cube, CubeBytes, Side, check_dimensions};
use crate::members::detailed;
use datum::text_format::{parse_f64, write_f64};
use datum::{DatumError, EvalContext};

const INVALID_CODE: [u8; 5] = *b"22P02";
const INVALID_MESSAGE: &str = "invalid input syntax for cube";

/// The length of the number that a text begins with, if it does.
fn number_length(text: &[u8]) -> Option<usize> {
    let digits = |from: usize| text.iter().skip(from).take_while(|byte| byte.is_ascii_digit()).count();
    let after =
        |at: usize, bytes: &[u8]| at + usize::from(text.get(at).is_some_and(|byte| bytes.contains(byte)));

    let start = after(0, b"+-");
    for (at, word) in [(start, "infinity"), (start, "inf"), (0, "nan")] {
        if text.get(at..at + word.len()).is_some_and(|part| part.eq_ignore_ascii_case(word.as_bytes())) {
            return Some(at + word.len());
        }
    }

    let whole = digits(start);
    let fraction_start = after(start + whole, b".");
    let fraction = digits(fraction_start);
    let end = fraction_start + fraction;

    let exponent_start = after(end + 1, b"+-");
    let exponent = if after(end, b"eE") > end { digits(exponent_start) } else { 0 };
    (whole + fraction > 0).then_some(if exponent > 0 { exponent_start + exponent } else { end })
}

/// The text that has not been read. It never begins with white space.
struct Tokens<'a>(&'a str);

impl<'a> Tokens<'a> {
    fn take(&mut self, length: usize) -> &'a str {
        let (token, rest) = self.0.split_at(length);
        self.0 = rest.trim_ascii_start();
        token
    }

    fn accept(&mut self, symbol: char) -> bool {
        let is_next = self.0.starts_with(symbol);
        if is_next {
            self.take(symbol.len_utf8());
        }
        is_next
    }

    fn expect(&mut self, symbol: char) -> Result<(), DatumError> {
        if self.accept(symbol) { Ok(()) } else { Err(self.unexpected()) }
    }

    fn unexpected(&self) -> DatumError {
        let detail =
            match number_length(self.0.as_bytes()).or_else(|| self.0.chars().next().map(char::len_utf8)) {
                Some(length) => format!("syntax error at or near \"{}\"", &self.0[..length]),
                None => "syntax error at end of input".to_owned(),
            };
        detailed(INVALID_CODE, INVALID_MESSAGE, detail)
    }

    fn numbers(&mut self) -> Result<Vec<&'a str>, DatumError> {
        let mut numbers = Vec::new();
        while numbers.is_empty() || self.accept(',') {
            let length = number_length(self.0.as_bytes()).ok_or_else(|| self.unexpected())?;
            numbers.push(self.take(length));
            check_dimensions(numbers.len(), INVALID_CODE, INVALID_MESSAGE)?;
        }
        Ok(numbers)
    }

    fn corner(&mut self) -> Result<Vec<&'a str>, DatumError> {
        self.expect('(')?;
        let numbers = if self.0.starts_with(')') { Vec::new() } else { self.numbers()? };
        self.expect(')').map(|()| numbers)
    }

    /// The second corner is absent in a point.
    fn corners(&mut self) -> Result<(Vec<&'a str>, Option<Vec<&'a str>>), DatumError> {
        if self.accept('[') {
            let first = self.corner()?;
            self.expect(',')?;
            let second = self.corner()?;
            self.expect(']')?;
            Ok((first, Some(second)))
        } else if self.0.starts_with('(') {
            let first = self.corner()?;
            Ok((first, if self.accept(',') { Some(self.corner()?) } else { None }))
        } else {
            Ok((self.numbers()?, None))
        }
    }
}

pub(super) fn parse(text: &str) -> Result<Vec<u8>, DatumError> {
    let mut tokens = Tokens(text.trim_ascii_start());
    let (first, second) = tokens.corners()?;
    let second = second.as_ref().unwrap_or(&first);
    if first.len() != second.len() {
        let detail =
            format!("Different point dimensions in ({}) and ({}).", first.join(","), second.join(","));
        return Err(detailed(INVALID_CODE, INVALID_MESSAGE, detail));
    }

    let sides = first.iter().zip(second).map(|(a, b)| Ok(Side::new(parse_f64(a)?, parse_f64(b)?)));
    let cube = sides.collect::<Result<CubeBytes, DatumError>>()?;
    if tokens.0.is_empty() { Ok(cube.0) } else { Err(tokens.unexpected()) }
}

pub(super) fn write(out: &mut String, bytes: &[u8], ctx: &EvalContext) {
    let Some(cube) = Cube::read(bytes) else { return };
    let mut write_corner = |opening: &str, coordinate: fn(Side) -> f64| {
        out.push_str(opening);
        for (index, side) in cube.sides().enumerate() {
            out.push_str(if index == 0 { "" } else { ", " });
            write_f64(out, coordinate(side), ctx.extra_float_digits);
        }
        out.push(')');
    };

    write_corner("(", |side| side.first);
    if !cube.is_point() {
        write_corner(",(", |side| side.second);
    }
}
