//! The command and the text of a statement, without its values.

use super::format::quote;
use planner::parse::normal_form::normal_text;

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

        let normal = normal_text(text, TEXT_BYTES_MAX);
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
