//! Checks that no object has a key twice, for `WITH UNIQUE KEYS`.

use super::grammar::{self, Role, Sink};
use super::lexer::{Escapes, Lexer};
use crate::{DatumError, budget};
use std::collections::HashSet;

/// The keys of one object so far.
#[derive(Default)]
pub(crate) struct Keys {
    all: HashSet<String>,
    bytes: usize,
}

impl Keys {
    /// # Errors
    /// 22030: the object has that key already.
    pub fn add(&mut self, key: &str) -> Result<(), DatumError> {
        budget::spend(budget::CALL_STEPS + key.len())?;
        self.bytes += size_of::<String>() + key.len();
        if self.all.insert(key.to_owned()) {
            return Ok(());
        }
        Err(DatumError::raised(
            DUPLICATE_KEY,
            format!("duplicate JSON object key value: {}", super::quoted(key)),
        ))
    }

    pub fn iter(&self) -> impl Iterator<Item = &str> {
        self.all.iter().map(String::as_str)
    }

    /// Bytes in memory, an estimate.
    pub fn size(&self) -> usize {
        self.bytes
    }
}

/// The SQLSTATE `duplicate_json_object_key_value`.
pub(crate) const DUPLICATE_KEY: [u8; 5] = *b"22030";

/// The keys of the open containers, the innermost last.
impl Sink for Vec<Keys> {
    fn take(&mut self, lexer: &Lexer<'_>, role: Role) -> Result<(), DatumError> {
        match role {
            Role::Open => self.push(Keys::default()),
            Role::Close => drop(self.pop()),
            Role::Key => self.last_mut().map_or(Ok(()), |keys| keys.add(&lexer.string))?,
            Role::Scalar => {}
        }
        Ok(())
    }
}

/// Checks the grammar of a text, and the keys of all its objects.
pub(crate) fn check(text: &str) -> Result<(), DatumError> {
    budget::reserve(text.len())?;
    grammar::parse(text, Escapes::Decoded, &mut Vec::<Keys>::new())
}
