//! The text format of range values (`[1,5)`, `empty`) and of multiranges (`{[1,5),[7,)}`).

use super::kind::RangeType;
use super::piece::{Cut, Piece};
use super::value::RangeValue;
use crate::{Datum, DatumError, EvalContext, TypeId, text_format};

const EMPTY: &str = "empty";
const ENDS_EARLY: &str = "Unexpected end of input.";

/// Why a text is malformed, as the DETAIL of the error.
type Fault = &'static str;

/// The brackets and the texts of two bounds. A bound without a text is absent.
struct Written {
    opening: char,
    bounds: [Option<String>; 2],
    closing: char,
}

fn is_space(c: char) -> bool {
    matches!(c, ' ' | '\t'..='\r')
}

/// What is left of a text.
struct Reader<'a>(&'a str);

impl Reader<'_> {
    fn next(&mut self) -> Option<char> {
        let mut chars = self.0.chars();
        let next = chars.next();
        self.0 = chars.as_str();
        next
    }

    fn skip_spaces(&mut self) {
        self.0 = self.0.trim_start_matches(is_space);
    }

    fn eat(&mut self, word: &str) -> bool {
        let is_next = self.0.get(..word.len()).is_some_and(|head| head.eq_ignore_ascii_case(word));
        if is_next {
            self.0 = &self.0[word.len()..];
        }
        is_next
    }

    fn end(&mut self, otherwise: Fault) -> Result<(), Fault> {
        self.skip_spaces();
        if self.0.is_empty() { Ok(()) } else { Err(otherwise) }
    }

    fn bound(&mut self) -> Result<Option<String>, Fault> {
        const DELIMITERS: [char; 3] = [',', ')', ']'];
        if self.0.starts_with(DELIMITERS) {
            return Ok(None);
        }

        let (mut text, mut is_quoted) = (String::new(), false);
        while is_quoted || !self.0.starts_with(DELIMITERS) {
            match self.next().ok_or(ENDS_EARLY)? {
                '\\' => text.push(self.next().ok_or(ENDS_EARLY)?),
                '"' if is_quoted && self.eat("\"") => text.push('"'),
                '"' => is_quoted = !is_quoted,
                other => text.push(other),
            }
        }
        Ok(Some(text))
    }

    /// A whole text. `None`: it says `empty`.
    fn range(&mut self) -> Result<Option<Written>, Fault> {
        self.skip_spaces();
        if self.eat(EMPTY) {
            return self.end("Junk after \"empty\" key word.").map(|()| None);
        }

        let opening =
            self.next().filter(|c| "[(".contains(*c)).ok_or("Missing left parenthesis or bracket.")?;
        let lower = self.bound()?;
        if !self.eat(",") {
            return Err("Missing comma after lower bound.");
        }
        let upper = self.bound()?;
        let closing = self.next().filter(|c| "])".contains(*c)).ok_or("Too many commas.")?;
        self.end("Junk after right parenthesis or bracket.")?;
        Ok(Some(Written { opening, bounds: [lower, upper], closing }))
    }

    /// Moves past the first closing bracket that is neither quoted nor escaped.
    fn skip_range(&mut self) -> Result<(), Fault> {
        let mut is_quoted = false;
        loop {
            match self.next().ok_or(ENDS_EARLY)? {
                '\\' => _ = self.next(),
                '"' => is_quoted = !is_quoted,
                ')' | ']' if !is_quoted => return Ok(()),
                _ => {}
            }
        }
    }
}

fn parse_piece(kind: RangeType, text: &str, ctx: &EvalContext) -> Result<Option<Piece>, DatumError> {
    let malformed = |detail| DatumError::MalformedRangeText { what: "range", text: text.to_owned(), detail };
    let Some(Written { opening, bounds: [lower, upper], closing }) =
        Reader(text).range().map_err(malformed)?
    else {
        return Ok(None);
    };

    let value = |bound: Option<String>| {
        bound.map_or(Ok(Datum::Null), |text| text_format::input(kind.subtype.plain(), &text, ctx))
    };
    Piece::between(kind, Cut::lower(value(lower)?, opening), Cut::upper(value(upper)?, closing))
}

fn parse_pieces(kind: RangeType, text: &str, ctx: &EvalContext) -> Result<Vec<Piece>, DatumError> {
    let malformed =
        |detail| DatumError::MalformedRangeText { what: "multirange", text: text.to_owned(), detail };
    let (mut reader, mut pieces) = (Reader(text), Vec::new());
    reader.skip_spaces();
    if !reader.eat("{") {
        return Err(malformed("Missing left brace."));
    }

    reader.skip_spaces();
    let mut is_closed = reader.eat("}");
    while !is_closed {
        crate::budget::poll()?;
        reader.skip_spaces();
        let from = reader.0;
        if from.starts_with(['[', '(']) {
            reader.skip_range().map_err(malformed)?;
            pieces.extend(parse_piece(kind, &from[..from.len() - reader.0.len()], ctx)?);
        } else if !reader.eat(EMPTY) {
            return Err(malformed(if from.is_empty() { ENDS_EARLY } else { "Expected range start." }));
        }

        reader.skip_spaces();
        is_closed = match reader.next() {
            Some('}') => true,
            Some(',') => false,
            Some(_) => return Err(malformed("Expected comma or end of multirange.")),
            None => return Err(malformed(ENDS_EARLY)),
        };
    }
    reader.end("Junk after closing right brace.").map_err(malformed)?;
    Ok(pieces)
}

/// Reads a value of `ty`, which is one of the two types of `kind`.
pub(crate) fn parse(kind: RangeType, ty: TypeId, text: &str, ctx: &EvalContext) -> Result<Datum, DatumError> {
    Ok(match ty == kind.range {
        true => RangeValue::range(kind, parse_piece(kind, text, ctx)?).into(),
        false => RangeValue::multirange(kind, parse_pieces(kind, text, ctx)?).into(),
    })
}

pub(crate) fn write(
    out: &mut String,
    value: &RangeValue,
    ctx: &EvalContext,
    room: text_format::Room,
) -> Result<(), DatumError> {
    let (before, after) = match (value.is_multirange(), value.is_empty()) {
        (true, _) => ("{", "}"),
        (false, true) => (EMPTY, ""),
        (false, false) => ("", ""),
    };

    out.push_str(before);
    for (at, piece) in value.pieces().iter().enumerate() {
        if at > 0 {
            out.push(',');
        }
        room(out.len())?;
        out.push(if piece.includes_lower() { '[' } else { '(' });
        write_bound(out, &piece.lower, value.kind().subtype, ctx);
        out.push(',');
        write_bound(out, &piece.upper, value.kind().subtype, ctx);
        out.push(if piece.includes_upper() { ']' } else { ')' });
    }
    out.push_str(after);
    Ok(())
}

fn write_bound(out: &mut String, cut: &Cut, subtype: TypeId, ctx: &EvalContext) {
    let Some(value) = cut.value() else { return };
    let text = text_format::output(value, subtype, ctx);
    if !text.is_empty() && !text.contains(|c| is_space(c) || "\"\\()[],".contains(c)) {
        return out.push_str(&text);
    }

    out.push('"');
    for c in text.chars() {
        out.extend(std::iter::repeat_n(c, if matches!(c, '"' | '\\') { 2 } else { 1 }));
    }
    out.push('"');
}
