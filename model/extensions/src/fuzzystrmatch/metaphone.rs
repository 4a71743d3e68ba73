//! Metaphone: a code for the English pronunciation of a text, in PostgreSQL's variant. `X` stands for "sh", and `0` for "th".
//!
//! Source: Lawrence Philips, "Hanging on the Metaphone", Computer Language 7 (12), 1990.

use super::cursor::Cursor;

const VOWELS: &str = "AEIOU";
/// The vowels that soften a preceding C or G.
const FRONT_VOWELS: &str = "EIY";

/// The sounds of the letters at a position, and how many letters they account for.
type Step = (&'static str, usize);

/// Encodes the ASCII letters of a text in at most `length_max` characters.
pub(super) fn metaphone(text: &str, length_max: usize) -> String {
    let first = text.bytes().position(|byte| byte.is_ascii_alphabetic()).unwrap_or(text.len());
    let mut cursor = Cursor::new(text, first);
    let mut code = String::new();

    while cursor.remaining() > 0 && code.len() < length_max {
        let initial = if cursor.position == first { initial_step(cursor) } else { None };
        let (sounds, letters) = initial.unwrap_or_else(|| step(cursor));
        code.push_str(sounds);
        cursor.position += letters;
    }
    code.truncate(length_max);
    code
}

/// The rules that apply only to the first letter.
fn initial_step(cursor: Cursor) -> Option<Step> {
    Some(match (cursor.letter(0), cursor.letter(1)) {
        (b'A', b'E') => ("E", 2),
        (b'A', _) => ("A", 1),
        (b'E', _) => ("E", 1),
        (b'I', _) => ("I", 1),
        (b'O', _) => ("O", 1),
        (b'U', _) => ("U", 1),
        (b'G' | b'K' | b'P', b'N') => ("N", 2),
        (b'W', b'H') => ("H", 2),
        (b'W', b'R') => ("R", 2),
        (b'X', _) => ("S", 1),
        _ => return None,
    })
}

fn step(cursor: Cursor) -> Step {
    const SILENT: Step = ("", 1);
    let (previous, next) = (cursor.letter(-1), cursor.letter(1));

    match cursor.letter(0) {
        b'C' if cursor.has(1, &["IA"]) => ("X", 2),
        b'C' if cursor.is(1, FRONT_VOWELS) => (if previous == b'S' { "" } else { "S" }, 1),
        b'C' if next == b'H' => (if previous == b'S' || cursor.is(2, "R") { "K" } else { "X" }, 2),
        b'C' => ("K", 1),
        letter if letter == previous => SILENT,
        b'B' if previous != b'M' => ("B", 1),
        b'D' if next == b'G' && cursor.is(2, FRONT_VOWELS) => ("J", 2),
        b'D' => ("T", 1),
        b'F' | b'V' => ("F", 1),
        b'G' if next == b'H' && (cursor.is(-3, "BDH") || cursor.is(-4, "H")) => SILENT,
        b'G' if next == b'H' => ("F", 2),
        b'G' if next == b'N' && (!cursor.letter(2).is_ascii_alphabetic() || cursor.has(2, &["ED"])) => SILENT,
        b'G' if cursor.is(1, FRONT_VOWELS) => ("J", 1),
        b'G' | b'Q' => ("K", 1),
        b'H' if cursor.is(1, VOWELS) && !cursor.is(-1, "CGPST") => ("H", 1),
        b'J' => ("J", 1),
        b'K' if previous != b'C' => ("K", 1),
        b'L' => ("L", 1),
        b'M' => ("M", 1),
        b'N' => ("N", 1),
        b'P' => (if next == b'H' { "F" } else { "P" }, 1),
        b'R' => ("R", 1),
        b'S' | b'T' if cursor.has(1, &["IA", "IO"]) => ("X", 1),
        b'S' if next == b'H' => ("X", 2),
        b'S' if cursor.has(1, &["CHW"]) => ("X", 3),
        b'S' | b'Z' => ("S", 1),
        b'T' if next == b'H' => ("0", 2),
        b'T' => ("T", 1),
        b'W' if cursor.is(1, VOWELS) => ("W", 1),
        b'X' => ("KS", 1),
        b'Y' if cursor.is(1, VOWELS) => ("Y", 1),
        _ => SILENT,
    }
}
