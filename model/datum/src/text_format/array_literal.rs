//! Reads the text of an array: `{a,b}`, `{{a},{b}}`, or either behind its bounds, as in `[0:1][1:1]={{a},{b}}`.

use super::{input, scalar};
use crate::array::{DIMENSIONS_MAX, Dimension, check_dimension_count, subscript_error};
use crate::{Array, Datum, DatumError, EvalContext, SqlType};
use std::iter::Peekable;
use std::str::Chars;

const ENDS_EARLY: &str = "Unexpected end of input.";
const UNEXPECTED_ELEMENT: &str = "Unexpected array element.";
const UNEXPECTED_OPENING: &str = "Unexpected \"{\" character.";
const RAGGED: &str = "Multidimensional arrays must have sub-arrays with matching dimensions.";

pub(super) fn parse(element: SqlType, text: &str, ctx: &EvalContext) -> Result<Datum, DatumError> {
    let (stated, body) = bounds(text)?;
    let mut reader = Reader {
        literal: body,
        chars: body[1..].chars().peekable(),
        element,
        ctx,
        lengths: [None; DIMENSIONS_MAX],
        element_depth: None,
        item: String::new(),
        values: Vec::new(),
        first_error: None,
    };
    reader.braces(0)?;
    if reader.chars.any(|c| !is_space(c)) {
        return Err(malformed(body, "Junk after closing right brace."));
    }

    let count = reader.element_depth.map_or(0, |depth| depth + 1);
    let found = reader.lengths.map(|length| Dimension::from_one(length.unwrap_or(0)));
    let dimensions = if stated.is_empty() { &found[..count] } else { &stated[..] };
    if !dimensions.iter().map(|d| d.length).eq(found[..count].iter().map(|d| d.length)) {
        return Err(malformed(text, "Specified array dimensions do not match array contents."));
    }
    match reader.first_error {
        Some(error) => Err(error),
        None => Array::shaped(element.id, dimensions, reader.values).map(Datum::from),
    }
}

fn malformed(literal: &str, detail: &'static str) -> DatumError {
    DatumError::MalformedArray { literal: literal.into(), detail }
}

fn is_space(c: char) -> bool {
    c.is_ascii_whitespace() || c == '\x0b'
}

/// The dimensions that the text states, and the rest from its first brace on.
fn bounds(text: &str) -> Result<(Vec<Dimension>, &str), DatumError> {
    let mut dimensions = Vec::new();
    let mut rest = text.trim_start_matches(is_space);
    while let Some(after) = rest.strip_prefix('[') {
        check_dimension_count(dimensions.len() + 1)?;
        let (inside, after) =
            after.split_once(']').ok_or_else(|| malformed(text, "Missing \"]\" after array dimensions."))?;
        let number = |digits: &str| {
            let parsed = scalar::trim_space(digits).parse::<i32>();
            parsed.map_err(|_| malformed(text, "\"[\" must introduce explicitly-specified array dimensions."))
        };
        let (lower, upper) = inside.split_once(':').unwrap_or(("1", inside));
        let (lower, upper) = (number(lower)?, number(upper)?);
        if upper < lower {
            return Err(subscript_error("upper bound cannot be less than lower bound"));
        }
        dimensions.push(Dimension { lower, length: upper.abs_diff(lower) as usize + 1 });
        rest = after.trim_start_matches(is_space);
    }

    let mut no_brace = "Array value must start with \"{\" or dimension information.";
    if !dimensions.is_empty() {
        let after =
            rest.strip_prefix('=').ok_or_else(|| malformed(text, "Missing \"=\" after array dimensions."))?;
        (rest, no_brace) = (after.trim_start_matches(is_space), "Array contents must start with \"{\".");
    }
    if rest.starts_with('{') { Ok((dimensions, rest)) } else { Err(malformed(text, no_brace)) }
}

struct Reader<'a> {
    literal: &'a str,
    chars: Peekable<Chars<'a>>,
    element: SqlType,
    ctx: &'a EvalContext,
    /// How many items the braces of each depth have, once the first of them have closed.
    lengths: [Option<usize>; DIMENSIONS_MAX],
    element_depth: Option<usize>,
    /// The text of the element at hand.
    item: String,
    values: Vec<Datum>,
    /// Of an element. An error in the structure goes before it.
    first_error: Option<DatumError>,
}

impl Reader<'_> {
    fn fail<V>(&self, detail: &'static str) -> Result<V, DatumError> {
        Err(malformed(self.literal, detail))
    }

    fn take(&mut self) -> Result<char, DatumError> {
        self.chars.next().ok_or_else(|| malformed(self.literal, ENDS_EARLY))
    }

    fn skip_space(&mut self) {
        while self.chars.next_if(|c| is_space(*c)).is_some() {}
    }

    /// Reads from behind an opening brace to behind its closing one.
    fn braces(&mut self, depth: usize) -> Result<(), DatumError> {
        check_dimension_count(depth + 1)?;
        self.skip_space();
        let has_arrays = self.chars.peek() == Some(&'{');

        let mut length = 0;
        let mut is_closed = depth == 0 && self.chars.next_if_eq(&'}').is_some();
        while !is_closed {
            self.skip_space();
            match (self.chars.peek().copied(), has_arrays) {
                (None, _) => return self.fail(ENDS_EARLY),
                (Some(','), _) => return self.fail("Unexpected \",\" character."),
                (Some('}'), _) => return self.fail("Unexpected \"}\" character."),
                (Some('{'), true) => {
                    self.chars.next();
                    self.braces(depth + 1)?;
                }
                (Some('{'), false) => return self.fail(UNEXPECTED_OPENING),
                (Some(_), true) => return self.fail(UNEXPECTED_ELEMENT),
                (Some(_), false) => self.value(depth)?,
            }
            length += 1;

            self.skip_space();
            is_closed = match self.take()? {
                '}' => true,
                ',' => false,
                '{' => return self.fail(UNEXPECTED_OPENING),
                '\\' => return self.fail("Unexpected \"\\\" character."),
                _ => return self.fail(UNEXPECTED_ELEMENT),
            };
        }

        if *self.lengths[depth].get_or_insert(length) == length { Ok(()) } else { self.fail(RAGGED) }
    }

    fn value(&mut self, depth: usize) -> Result<(), DatumError> {
        if *self.element_depth.get_or_insert(depth) != depth {
            return self.fail(RAGGED);
        }

        crate::budget::spend(crate::budget::CALL_STEPS)?;
        self.item.clear();
        let is_null = if self.chars.next_if_eq(&'"').is_some() {
            self.quoted()?;
            false
        } else {
            self.bare()?
        };
        let value = if is_null || self.first_error.is_some() {
            Ok(Datum::Null)
        } else {
            input(self.element, &self.item, self.ctx)
        };
        match value {
            Ok(value) => self.values.push(value),
            Err(error) if error.is_of_budget() => return Err(error),
            Err(error) => self.first_error = Some(error),
        }
        Ok(())
    }

    fn quoted(&mut self) -> Result<(), DatumError> {
        loop {
            let c = match self.take()? {
                '"' => return Ok(()),
                '\\' => self.take()?,
                c => c,
            };
            self.item.push(c);
        }
    }

    /// Reads an element without quotes, and says whether it is NULL. Spaces at its end count only if they are escaped.
    fn bare(&mut self) -> Result<bool, DatumError> {
        let (mut kept, mut has_escape) = (0, false);
        while let Some(c) = self.chars.next_if(|c| !matches!(c, ',' | '{' | '}' | '"')) {
            let meant = if c == '\\' { self.take()? } else { c };
            has_escape |= c == '\\';
            self.item.push(meant);
            if !is_space(c) {
                kept = self.item.len();
            }
        }
        self.item.truncate(kept);
        Ok(!has_escape && self.item.eq_ignore_ascii_case("null"))
    }
}
