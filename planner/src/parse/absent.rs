//! DROP of the kinds of objects that cannot be created here, such as rules. Migrations drop them "if they exist".

use super::ddl::ObjectName;
use super::parser::Parser;
use crate::error::Result;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    /// `name ON table`
    OfTable,
    /// `name, ...`
    Named,
}

/// The words after DROP, and what messages call the kind.
const KINDS: &[(&[&str], &str, Form)] = &[
    (&["rule"], "rule", Form::OfTable),
    (&["conversion"], "conversion", Form::Named),
    (&["event", "trigger"], "event trigger", Form::Named),
    (&["foreign", "data", "wrapper"], "foreign-data wrapper", Form::Named),
    (&["server"], "server", Form::Named),
    (&["text", "search", "parser"], "text search parser", Form::Named),
    (&["text", "search", "template"], "text search template", Form::Named),
];

#[derive(Clone, Debug)]
pub struct DropAbsent {
    /// The command tag.
    pub tag: String,
    pub kind: &'static str,
    pub if_exists: bool,
    pub objects: Vec<ObjectName>,
    pub table: Option<ObjectName>,
}

impl Parser<'_> {
    /// Takes such a statement, if one follows.
    pub(super) fn drop_absent(&mut self) -> Result<Option<DropAbsent>> {
        let follows =
            |words: &[&str]| self.is("drop") && words.iter().zip(1..).all(|(word, at)| self.is_at(at, word));
        let Some((words, kind, form)) = KINDS.iter().copied().find(|(words, ..)| follows(words)) else {
            return Ok(None);
        };
        self.pos += 1 + words.len();
        let if_exists = self.eat_if_exists();

        let (objects, table) = match form {
            Form::OfTable => {
                let name = self.object_name()?;
                self.expect("on")?;
                (vec![name], Some(self.object_name()?))
            }
            Form::Named => (self.object_names()?, None),
        };
        self.cascade();
        let tag = format!("DROP {}", words.join(" ").to_uppercase());
        Ok(Some(DropAbsent { tag, kind, if_exists, objects, table }))
    }
}
