//! The mark of the stored expressions that bind as strictly as statements do.
//!
//! Releases before 0.11 bound the expressions of tables and domains by looser rules. No collation reached a function's body, `"C"` knew
//! the case of all of Unicode, and arrays and rows could be compared by their bytes. Some functions had other results
//! (`datum::functions::superseded`). Index entries, partitions and validated checks rest on those rules, so the texts of those releases
//! keep them.
//!
//! A new text gets the mark if the rules could matter to it. The mark is a comment, so it survives every copy and edit of the text,
//! and the bound of a partition has it if the key has. A second form of the mark also asks for the results of PostgreSQL 18
//! (`datum::functions::of_18`), whatever the database's version becomes.

const MARK: &str = "/*‹strict›*/";
const MARK_OF_18: &str = "/*‹strict18›*/";
/// The beginning of both.
const MARK_START: &str = "/*‹strict";

pub fn is_strict(sql: &str) -> bool {
    !marks(sql).is_empty()
}

pub fn with_mark(sql: &str) -> String {
    format!("{MARK}{}", without_marks(sql))
}

pub fn is_of_18(sql: &str) -> bool {
    marks(sql).iter().any(|(_, mark)| *mark == MARK_OF_18)
}

pub fn with_mark_of_18(sql: &str) -> String {
    format!("{MARK_OF_18}{}", without_marks(sql))
}

/// Gives a text that was printed anew the mark of the original, if that has one.
pub fn marked_like(printed: String, original: &str) -> String {
    if is_of_18(original) {
        with_mark_of_18(&printed)
    } else if is_strict(original) {
        with_mark(&printed)
    } else {
        printed
    }
}

pub fn without_marks(text: &str) -> String {
    let mut plain = text.to_owned();
    for (at, mark) in marks(text).into_iter().rev() {
        plain.replace_range(at..at + mark.len(), "");
    }
    plain
}

/// The marks with their positions. The same characters within a literal, a quoted name or another comment are a user's text.
fn marks(sql: &str) -> Vec<(usize, &'static str)> {
    let (mut found, mut at) = (Vec::new(), 0);
    let Some(last) = sql.rfind(MARK_START) else { return found };
    while at <= last {
        found.extend(leading_mark(&sql[at..]).map(|mark| (at, mark)));
        at += token_length(&sql[at..]);
    }
    found
}

fn leading_mark(text: &str) -> Option<&'static str> {
    [MARK, MARK_OF_18].into_iter().find(|mark| text.starts_with(*mark))
}

/// The bytes of the first literal, name, comment or other character. A quote that is never closed, as in a message, is such a character.
fn token_length(text: &str) -> usize {
    let is_of_word = |c: char| c.is_alphanumeric() || c == '_';
    let until = |start: usize, end: &str| Some(start + text[start..].find(end)? + end.len());

    let length = match text.as_bytes() {
        [b'\'' | b'"', ..] => until(1, &text[..1]),
        [b'E' | b'e', b'\'', ..] => escaped_literal_length(text.as_bytes()),
        [b'-', b'-', ..] => until(2, "\n"),
        [b'/', b'*', ..] => until(2, "*/"),
        [b'$', ..] => until(1, "$")
            .filter(|end| text[1..end - 1].chars().all(is_of_word))
            .and_then(|end| until(end, &text[..end])),
        _ => text.find(|c: char| !is_of_word(c) && c != '$').filter(|end| *end > 0),
    };
    length.unwrap_or_else(|| text.chars().next().map_or(1, char::len_utf8))
}

fn escaped_literal_length(text: &[u8]) -> Option<usize> {
    let mut at = 2;
    loop {
        match text.get(at..)? {
            [b'\\', ..] | [b'\'', b'\'', ..] => at += 2,
            [b'\'', ..] => return Some(at + 1),
            _ => at += 1,
        }
    }
}

/// The text behind a leading mark.
pub fn after_mark(sql: &str) -> &str {
    &sql[leading_mark(sql).map_or(0, str::len)..]
}
