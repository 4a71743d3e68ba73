//! The names of conditions, and which errors a handler catches.
//!
//! Source: appendix A of PostgreSQL 15's manual.

use crate::error::{ASSERT_FAILURE, Error, QUERY_CANCELED, Result, State, UNDEFINED_OBJECT};

/// A code and its name in each line. A few names have two codes.
const NAMES: &str = include_str!("conditions.txt");

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    Others,
    /// One that ends in `000` stands for its whole class.
    Code(State),
}

impl Condition {
    pub fn catches(self, code: State) -> bool {
        match self {
            Condition::Others => code != QUERY_CANCELED && code != ASSERT_FAILURE,
            Condition::Code(own) => own == code || own.ends_with(b"000") && own[..2] == code[..2],
        }
    }
}

/// The code that a text spells out, if it does.
pub fn spelled(text: &str) -> Option<State> {
    let code = State::try_from(text.as_bytes()).ok()?;
    code.iter().all(|byte| byte.is_ascii_digit() || byte.is_ascii_uppercase()).then_some(code)
}

pub fn text_of(code: State) -> String {
    code.into_iter().map(char::from).collect()
}

/// The codes of a name; at least one.
///
/// # Errors
/// 42704.
pub fn named(name: &str) -> Result<Vec<State>> {
    let lines = NAMES.lines().filter_map(|line| line.split_once(' '));
    let codes: Vec<State> =
        lines.filter(|(_, own)| *own == name).filter_map(|(code, _)| spelled(code)).collect();
    if codes.is_empty() {
        return Err(Error::new(UNDEFINED_OBJECT, format!("unrecognized exception condition \"{name}\"")));
    }
    Ok(codes)
}
