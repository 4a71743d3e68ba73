//! What every text begins with that matches a pattern of LIKE or a regular expression.

use datum::function::Volatility;
use datum::pattern::{ascii, like, regex};
use datum::{Datum, Function, TypeId};
use std::iter::Peekable;
use std::str::Chars;

/// Takes a pattern, which may be known only at execution, and then TRUE if it ignores case.
pub(super) static OF_LIKE: Function = Function {
    oid: 0,
    name: "like_prefix",
    args: &[TypeId::TEXT, TypeId::BOOL],
    variadic: false,
    optional: 1,
    result: TypeId::TEXT,
    strict: true,
    volatility: Volatility::Immutable,
    eval: |_, args| Ok(evaluate(like::prefix, args)),
    since: datum::Release::Earlier,
};

/// As `OF_LIKE`.
pub(super) static OF_REGEX: Function =
    Function { name: "regex_prefix", eval: |_, args| Ok(evaluate(of_regex, args)), ..OF_LIKE };

fn evaluate(prefix_of: fn(&str) -> (String, bool), args: &[Datum]) -> Datum {
    let Some((mut prefix, _)) = args.first().and_then(Datum::as_str).map(prefix_of) else {
        return Datum::Null;
    };
    if args.len() > 1 {
        prefix.truncate(prefix.find(|c: char| !c.is_ascii() || c.is_alphabetic()).unwrap_or(prefix.len()));
    }
    Datum::text(prefix)
}

/// With whether no other text matches. A faulty expression has no prefix, so that a row meets it and the error is raised.
pub(super) fn of_regex(pattern: &str) -> (String, bool) {
    let found = ascii::unmarked(pattern).0.strip_prefix('^').and_then(literal_start);
    found.filter(|_| regex::compile(pattern, regex::Flags::default()).is_ok()).unwrap_or_default()
}

/// Collects plain characters until anything else comes. It reads on from there, since a later `|` or quantifier takes back what it
/// applies to.
fn literal_start(pattern: &str) -> Option<(String, bool)> {
    let (mut prefix, mut chars) = (String::new(), pattern.chars().peekable());
    // How long the prefix was where each open group began, and where the last atom did.
    let (mut groups, mut atom) = (Vec::new(), 0);
    let mut is_plain = true;

    while let Some(c) = chars.next() {
        let before = std::mem::replace(&mut atom, prefix.len());
        match c {
            '(' => {
                if chars.next_if_eq(&'?').is_some() {
                    is_plain &= chars.next().filter(|kind| ":=!<".contains(*kind))? == ':';
                }
                groups.push(prefix.len());
            }
            ')' => atom = groups.pop()?,
            '$' if chars.peek().is_none() => return Some((prefix, is_plain)),
            '\\' => match chars.next().filter(|escaped| *escaped != 'c')? {
                escaped if is_plain && escaped.is_ascii_punctuation() => prefix.push(escaped),
                _ => is_plain = false,
            },
            '|' | '*' | '?' | '{' | '+' | '.' | '^' | '$' | '[' => {
                is_plain = false;
                match c {
                    '|' => prefix.truncate(groups.last().copied().unwrap_or(0)),
                    '*' | '?' | '{' => prefix.truncate(before),
                    '[' => skip_bracket(&mut chars)?,
                    _ => {}
                }
            }
            _ if is_plain => prefix.push(c),
            _ => {}
        }
    }
    Some((prefix, false))
}

/// Reads up to the end of a bracket expression.
fn skip_bracket(chars: &mut Peekable<Chars<'_>>) -> Option<()> {
    chars.next_if_eq(&'^');
    chars.next_if_eq(&']');
    loop {
        match chars.next()? {
            ']' => return Some(()),
            '\\' => _ = chars.next().filter(|escaped| *escaped != 'c')?,
            '[' => {
                if let Some(kind) = chars.next_if(|kind| ":.=".contains(*kind)) {
                    while chars.next()? != kind || chars.next_if_eq(&']').is_none() {}
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_prefix_of_a_regular_expression_ends_where_a_choice_begins() {
        let cases = [
            ("^/77/5", "/77/5"),
            ("/77/5", ""),
            (r"^a\.b\d", "a.b"),
            ("^abc*", "ab"),
            ("^abc+", "abc"),
            ("^abc{0,2}", "ab"),
            ("^a(bc)?d", "a"),
            ("^a(b.c)*d", "a"),
            ("^a(b|c)", "a"),
            ("^ab.*|c", ""),
            ("^ab[|]", "ab"),
            ("^ab[]([:alpha:]]|c", ""),
            ("^(?:abc.*)$", "abc"),
            ("^a(?!b)c", "a"),
            ("^ab(?#note)*", ""),
            ("^ab(", ""),
        ];
        for (pattern, prefix) in cases {
            assert_eq!(of_regex(pattern), (prefix.to_owned(), false), "{pattern}");
        }
        assert_eq!(of_regex("^(a)é$"), ("aé".to_owned(), true));
    }
}
