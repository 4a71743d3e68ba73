//! The command and the text of a statement, without its values.

use super::format::quote;
use planner::parse::lexer::{Tok, tokenize};
use planner::parse::normal_form::normal_text;
use std::collections::BTreeSet;

/// The part of a statement that a line holds.
const TEXT_BYTES_MAX: usize = 8 << 10;

/// A statement as its lines show it.
pub struct Description {
    pub command: String,
    /// Its normal form, which has no literals and no comments, as a quoted string.
    pub sql: String,
}

impl Description {
    pub fn new(text: &str) -> Description {
        const MODIFIERS: [&str; 7] =
            ["OR", "REPLACE", "UNIQUE", "TEMP", "TEMPORARY", "UNLOGGED", "CONSTRAINT"];

        let normal = normal_text(&with_plain_literals(text), TEXT_BYTES_MAX);
        let words =
            normal.split(|c: char| !c.is_ascii_alphabetic() && c != '_').filter(|word| !word.is_empty());
        let mut words = words.map(str::to_ascii_uppercase).filter(|word| !MODIFIERS.contains(&word.as_str()));
        let mut command = words.next().unwrap_or_default();
        let mut goes_on = matches!(command.as_str(), "CREATE" | "ALTER" | "DROP" | "REFRESH");
        while goes_on && let Some(word) = words.next() {
            goes_on = word == "MATERIALIZED";
            command = format!("{command} {word}");
        }

        let mut sql = String::new();
        quote(&mut sql, &normal);
        Description { command, sql }
    }

    pub fn of_replication(text: &str) -> Description {
        // SQL's lexer refuses a position such as 1A/2B.
        let is_position =
            |word: &str| word.contains('/') && word.chars().all(|c| c == '/' || c.is_ascii_hexdigit());
        let words: Vec<&str> =
            text.split_whitespace().map(|word| if is_position(word) { "0" } else { word }).collect();
        let keyword = text.trim_start().split(|c: char| !c.is_ascii_alphabetic() && c != '_').next();
        Description {
            command: keyword.unwrap_or_default().to_ascii_uppercase(),
            ..Description::new(&words.join(" "))
        }
    }
}

/// Replaces the values that the normal form would keep by literals that it removes. These are numbers that look like positions in
/// ORDER BY, and words without quotes in a routine's SET clause or among a trigger's arguments.
fn with_plain_literals(text: &str) -> String {
    let tokens = tokenize(text).unwrap_or_default();
    let tok = |at: usize| tokens.get(at).map(|token| &token.tok);
    let word = |at: usize| match tok(at) {
        Some(Tok::Ident { name, quoted: false }) => name.as_str(),
        _ => "",
    };
    let is = |at: usize, sign: char| matches!(tok(at), Some(Tok::Punct(own)) if *own == sign);
    let defines =
        |kinds: &[&str]| matches!(word(0), "create" | "alter") && (1..5).any(|at| kinds.contains(&word(at)));

    let mut values = BTreeSet::new();
    if defines(&["function", "procedure", "routine"]) {
        for set in (0..tokens.len()).filter(|at| word(*at) == "set") {
            let mut at = set + 2;
            while is(at, '.') {
                at += 2;
            }
            let mut has_value = word(at) == "to" || matches!(tok(at), Some(Tok::Op(op)) if op == "=");
            while has_value {
                values.insert(at + 1);
                at += 2;
                has_value = is(at, ',');
            }
        }
    }
    if defines(&["trigger"])
        && let Some(call) = (0..tokens.len()).find(|at| word(*at) == "execute")
    {
        values.extend((call..tokens.len()).skip_while(|at| !is(*at, '(')));
    }

    let (mut plain, mut copied) = (String::with_capacity(text.len()), 0);
    for (at, token) in tokens.iter().enumerate() {
        let literal = match token.tok {
            Tok::Number(_) => "99999",
            Tok::Ident { .. } if values.contains(&at) => "''",
            _ => continue,
        };
        plain.extend([&text[copied..token.start], literal]);
        copied = token.end;
    }
    plain.push_str(&text[copied..]);
    plain
}
