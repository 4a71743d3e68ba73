//! The normal form of a statement: its tokens without comments and values, and the fingerprint of these.
//!
//! Statements that differ only in constants, in the length of lists, in spacing or in the case of key words have one normal form.
//! Routers compare fingerprints, so the hash has no seed. It works on tokens, so a new clause of the grammar cannot bring a literal in.

use super::lexer::{Tok, Token, tokenize};
use std::fmt::Write;

/// After these words a minus is the sign of a number.
const BEFORE_OPERAND: [&str; 12] =
    ["and", "between", "case", "default", "else", "limit", "not", "or", "select", "then", "when", "where"];
/// No select list has so many columns that a position needs more.
const POSITION_DIGITS_MAX: usize = 4;

/// The text with `$n` for each constant, of `bytes_max` at most. Of malformed text nothing is left.
pub fn normal_text(text: &str, bytes_max: usize) -> String {
    let tokens = tokenize(text).unwrap_or_default();
    let pieces = pieces(&tokens);
    let number_of = |piece: &Piece<'_>| if let Tok::Param(number) = piece.token.tok { number } else { 0 };
    let mut last_number = pieces.iter().map(number_of).max().unwrap_or(0);

    let mut out = String::new();
    for piece in &pieces {
        let Token { tok, start, end, .. } = piece.token;
        let before = text[..*start].bytes().next_back();
        if !out.is_empty() && before.is_some_and(|byte| byte.is_ascii_whitespace() || byte == b'/') {
            out.push(' ');
        }

        if piece.is_value && !matches!(tok, Tok::Param(_)) {
            last_number += 1;
            let _ = write!(out, "${last_number}");
        } else {
            out.push_str(&text[*start..*end]);
        }
        if piece.has_repeats {
            out.push_str(" /*, ... */");
        }
        if out.len() >= bytes_max {
            break;
        }
    }
    out.truncate(out.floor_char_boundary(bytes_max));
    out
}

/// Source: FNV-1a, 64 bits.
pub(super) fn fingerprint(tokens: &[Token]) -> u64 {
    let add = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    pieces(tokens).iter().fold(0xcbf2_9ce4_8422_2325, |hash, piece| {
        let (name, end) = match &piece.token.tok {
            _ if piece.is_value => ("", b'$'),
            Tok::Ident { name, quoted } => (name.as_str(), u8::from(*quoted)),
            Tok::Op(text) | Tok::Number(text) => (text.as_str(), 2),
            Tok::Punct(sign) => ("", *sign as u8),
            Tok::String(_) | Tok::BitString(_) | Tok::Param(_) | Tok::End => ("", b'$'),
        };
        add(name.bytes().fold(hash, add), end)
    })
}

/// A token of the normal form.
struct Piece<'a> {
    token: &'a Token,
    /// A constant or a parameter. They are all alike.
    is_value: bool,
    /// It ends an element of a list, and further ones of the same form were left out.
    has_repeats: bool,
}

impl PartialEq for Piece<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.is_value == other.is_value && (self.is_value || self.token.tok == other.token.tok)
    }
}

impl Piece<'_> {
    fn word(&self) -> &str {
        word(&self.token.tok)
    }

    fn is(&self, sign: char) -> bool {
        matches!(self.token.tok, Tok::Punct(own) if own == sign)
    }

    fn ends_operand(&self) -> bool {
        let is_name = matches!(self.token.tok, Tok::Ident { .. }) && !BEFORE_OPERAND.contains(&self.word());
        self.is_value || is_name || self.is(')') || self.is(']')
    }
}

/// Empty unless the token could be a key word.
fn word(tok: &Tok) -> &str {
    if let Tok::Ident { name, quoted: false } = tok { name } else { "" }
}

/// The statement itself, or a bracket in it.
#[derive(Clone, Copy, Default)]
struct Level {
    /// The first piece inside.
    start: usize,
    /// Of IN or ARRAY.
    is_list: bool,
    /// Behind GROUP BY or ORDER BY, where a lone number names a column.
    has_positions: bool,
}

fn pieces(tokens: &[Token]) -> Vec<Piece<'_>> {
    let tokens = &tokens[..tokens.partition_point(|token| token.tok != Tok::End)];
    let setting = value_of_setting(tokens);
    let mut out: Vec<Piece<'_>> = Vec::with_capacity(tokens.len().min(256));
    let (mut level, mut outer) = (Level::default(), Vec::new());

    let mut rest = tokens[..setting.unwrap_or(tokens.len())].iter().peekable();
    while let Some(token) = rest.next() {
        let next = rest.peek().map_or(&Tok::End, |next| &next.tok);
        let is_sign = matches!((&token.tok, next), (Tok::Op(op), Tok::Number(_)) if op == "-")
            && !out.last().is_some_and(Piece::ends_operand);
        let is_value = is_sign || is_value(&token.tok, next, &out, level);
        if is_sign {
            rest.next();
        }

        if level.is_list && matches!(token.tok, Tok::Punct(',' | ')' | ']')) {
            let (start, length) = (level.start, (out.len() - level.start) / 2);
            drop_repeat(&mut out, start, length);
        }
        out.push(Piece { token, is_value, has_repeats: false });

        match (&token.tok, word(&token.tok)) {
            (Tok::Punct('(' | '['), _) => {
                let is_list = matches!(&out[..], [.., before, _] if matches!(before.word(), "in" | "array"));
                outer.push(level);
                level = Level { start: out.len(), is_list, has_positions: false };
            }
            (Tok::Punct(')' | ']'), _) => {
                drop_repeated_row(&mut out, level.start);
                level = outer.pop().unwrap_or_default();
            }
            (_, "by") => {
                level.has_positions =
                    matches!(&out[..], [.., before, _] if matches!(before.word(), "group" | "order"));
            }
            (_, "select" | "values" | "returning" | "set" | "limit") => level.has_positions = false,
            _ => {}
        }
    }

    out.extend(setting.map(|at| Piece { token: &tokens[at], is_value: true, has_repeats: false }));
    out
}

/// Where the value begins in `SET name = value` and `ALTER ROLE ... SET name TO value`. It needs no quotes there.
fn value_of_setting(tokens: &[Token]) -> Option<usize> {
    let set = match (word(&tokens.first()?.tok), word(&tokens.get(1)?.tok)) {
        ("set", _) => 0,
        ("alter", "role" | "user" | "database" | "system") => {
            tokens.iter().position(|token| word(&token.tok) == "set")?
        }
        _ => return None,
    };
    let assigns = |token: &Token| word(&token.tok) == "to" || matches!(&token.tok, Tok::Op(op) if op == "=");
    let value = set + tokens[set..].iter().position(assigns)? + 1;
    (value < tokens.len()).then_some(value)
}

fn is_value(tok: &Tok, next: &Tok, before: &[Piece<'_>], level: Level) -> bool {
    let back = |steps: usize| before.len().checked_sub(steps).map_or("", |at| before[at].word());
    match tok {
        Tok::String(_) | Tok::BitString(_) | Tok::Param(_) => true,
        Tok::Number(digits) => {
            let is_position = level.has_positions
                && (back(1) == "by" || before.last().is_some_and(|last| last.is(',')))
                && !matches!(next, Tok::Op(_))
                && digits.len() <= POSITION_DIGITS_MAX;
            !is_position
        }
        Tok::Ident { .. } if follows_custom_setting(before) => true,
        _ => match word(tok) {
            "null" => !matches!(back(1), "is" | "not" | "set") && !matches!(next, Tok::String(_)),
            "true" | "false" => !matches!((back(2), back(1)), (_, "is") | ("is", "not")),
            _ => false,
        },
    }
}

/// Whether the SET clause of a routine has just named an application's own setting, whose value needs no quotes.
fn follows_custom_setting(before: &[Piece<'_>]) -> bool {
    let [first, .., set, _, dot, _, assigns] = before else { return false };
    dot.is('.')
        && set.word() == "set"
        && matches!(first.word(), "create" | "alter")
        && (assigns.word() == "to" || matches!(&assigns.token.tok, Tok::Op(op) if op == "="))
}

/// Drops the last row of VALUES if it has the form of the first. Its bracket has just closed, and `inside` is the first piece in it.
fn drop_repeated_row(out: &mut Vec<Piece<'_>>, inside: usize) {
    let length = out.len() + 1 - inside;
    if let Some(values) = out.len().checked_sub(2 * length + 2)
        && out[values].word() == "values"
    {
        drop_repeat(out, values + 1, length);
    }
}

/// If all from `start` on is `x, x`, where `x` has `length` pieces, leaves one `x`.
fn drop_repeat(out: &mut Vec<Piece<'_>>, start: usize, length: usize) {
    let comma = start + length;
    if length > 0 && out[comma].is(',') && out[start..comma] == out[comma + 1..] {
        out.truncate(comma);
        out[comma - 1].has_repeats = true;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(text: &str) -> u64 {
        crate::parse(text).unwrap().last().unwrap().fingerprint
    }

    #[test]
    fn no_value_and_no_comment_is_left() {
        for (text, wanted) in [
            ("SELECT a-1, -2.5e3,\n\tb*-3 FROM t WHERE c=-4", "SELECT a-$1, $2, b*$3 FROM t WHERE c=$4"),
            ("select $2, E'a\\'b', $x$c$x$, x'1f', u&'d' -- e", "select $2, $3, $4, $5, $6"),
            ("/* a */ select/* b /* c */ */true, null", "select $1, $2"),
            ("select a is not null, b is true, not false", "select a is not null, b is true, not $1"),
            (
                "select 1 in (2, -3, null), array['a','b']",
                "select $1 in ($2 /*, ... */), array[$3 /*, ... */]",
            ),
            (
                "select (a, b) in ((1, 2), (3, 4)), f(5, 6)",
                "select (a, b) in (($1, $2) /*, ... */), f($3, $4)",
            ),
            ("insert into t values (1, now()), (2, now())", "insert into t values ($1, now()) /*, ... */"),
            ("values (1), (default), (2)", "values ($1), (default), ($2)"),
            (
                "select a, 7 group by 1, 2 order by 2, 3 + a limit 4",
                "select a, $1 group by 1, 2 order by 2, $2 + a limit $3",
            ),
            ("select a order by 1 union select 5, 6", "select a order by 1 union select $1, $2"),
            ("alter sequence s increment by 7", "alter sequence s increment by $1"),
            ("create role r password 'hush'", "create role r password $1"),
            ("set app.tenant = acme, \"other\"", "set app.tenant = $1"),
            ("alter role r set app.tenant to acme", "alter role r set app.tenant to $1"),
            ("alter function f set app.tenant = acme stable", "alter function f set app.tenant = $1 stable"),
            ("select 'unfinished", ""),
            (") ], in ()", ") ], in ()"),
        ] {
            assert_eq!(normal_text(text, 100), wanted);
        }
        assert_eq!(normal_text("select ää", 10), "select ä");
    }

    #[test]
    fn the_fingerprint_follows_the_normal_form() {
        for (one, other) in [
            ("select a from t where b = 1", "begin; SELECT a  FROM t WHERE b = -2;"),
            ("select a in (1)", "select a in ($1, $2, 'x') -- c"),
            ("insert into t values (1, 'a')", "insert into t values (2, null), (3, 'b'), (4, '')"),
        ] {
            assert_eq!(of(one), of(other), "{other}");
        }

        let others = [
            "select a",
            "select b",
            "select \"A\"",
            "select a b",
            "select ab",
            "select a order by 1",
            "select a order by 2",
        ];
        let fingerprints: std::collections::BTreeSet<_> = others.into_iter().map(of).collect();
        assert_eq!(fingerprints.len(), others.len());
    }
}
