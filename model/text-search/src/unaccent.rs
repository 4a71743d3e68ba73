//! Replaces letters with accents, ligatures and some signs by plain text.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// A line has a character, and then its replacement unless that is empty.
static RULES: LazyLock<BTreeMap<char, &str>> = LazyLock::new(|| {
    let rule = |line: &'static str| {
        let mut chars = line.chars();
        Some((chars.next()?, chars.as_str().trim()))
    };
    include_str!("../data/unaccent.txt").lines().filter_map(rule).collect()
});

/// The result is borrowed if no rule applies. It has at most three times the bytes of `text`.
pub fn unaccent(text: &str) -> Cow<'_, str> {
    let replacement = |c: char| if c.is_ascii() { None } else { RULES.get(&c) };
    let Some(first) = text.find(|c| replacement(c).is_some()) else { return Cow::Borrowed(text) };

    let mut plain = String::with_capacity(text.len());
    plain.push_str(&text[..first]);
    for c in text[first..].chars() {
        match replacement(c) {
            Some(other) => plain.push_str(other),
            None => plain.push(c),
        }
    }
    Cow::Owned(plain)
}
