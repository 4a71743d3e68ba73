//! The mark of the stored expressions that bind as strictly as statements do.
//!
//! Releases before 0.11 bound the expressions of tables and domains by looser rules. No collation reached a function's body, `"C"` knew
//! the case of all of Unicode, and arrays and rows could be compared by their bytes. Some functions had other results
//! (`datum::functions::superseded`). Index entries, partitions and validated checks rest on those rules, so the texts of those releases
//! keep them.
//!
//! A new text gets the mark if the rules could matter to it. The mark is a comment, so it survives every copy and edit of the text,
//! and the bound of a partition has it if the key has.

const MARK: &str = "/*‹strict›*/";

pub fn is_strict(sql: &str) -> bool {
    !marks(sql).is_empty()
}

pub fn with_mark(sql: &str) -> String {
    format!("{MARK}{}", without_marks(sql))
}

pub fn without_marks(text: &str) -> String {
    let mut plain = text.to_owned();
    for at in marks(text).into_iter().rev() {
        plain.replace_range(at..at + MARK.len(), "");
    }
    plain
}

/// The positions of the marks. The same characters within a literal, a quoted name or another comment are a user's text.
fn marks(sql: &str) -> Vec<usize> {
    let (mut found, mut at) = (Vec::new(), 0);
    let Some(last) = sql.rfind(MARK) else { return found };
    while at <= last {
        found.extend(sql[at..].starts_with(MARK).then_some(at));
        at += token_length(&sql[at..]);
    }
    found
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
    sql.strip_prefix(MARK).unwrap_or(sql)
}
