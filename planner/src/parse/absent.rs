//! DROP of the kinds of objects that cannot be created here, such as triggers. Migrations drop them "if they exist".

use super::ddl::ObjectName;
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::Result;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// `name ON table`
    OfTable,
    /// `name [(arguments)], ...`
    Routine,
    /// `name, ...`
    Named,
}

/// The words after DROP, and what messages call the kind.
const KINDS: [(&[&str], &str, Form); 14] = [
    (&["trigger"], "trigger", Form::OfTable),
    (&["rule"], "rule", Form::OfTable),
    (&["function"], "function", Form::Routine),
    (&["procedure"], "procedure", Form::Routine),
    (&["routine"], "routine", Form::Routine),
    (&["aggregate"], "aggregate", Form::Routine),
    (&["conversion"], "conversion", Form::Named),
    (&["event", "trigger"], "event trigger", Form::Named),
    (&["foreign", "data", "wrapper"], "foreign-data wrapper", Form::Named),
    (&["publication"], "publication", Form::Named),
    (&["server"], "server", Form::Named),
    (&["subscription"], "subscription", Form::Named),
    (&["text", "search", "parser"], "text search parser", Form::Named),
    (&["text", "search", "template"], "text search template", Form::Named),
];

#[derive(Clone, Debug)]
pub struct DropAbsent {
    /// The command tag.
    pub tag: String,
    pub kind: &'static str,
    pub form: Form,
    pub if_exists: bool,
    /// Each with its arguments as they are written, in their parentheses.
    pub objects: Vec<(ObjectName, Option<String>)>,
    pub table: Option<ObjectName>,
}

impl Parser<'_> {
    /// Takes such a statement, if one follows.
    pub(super) fn drop_absent(&mut self) -> Result<Option<DropAbsent>> {
        let follows =
            |words: &[&str]| self.is("drop") && words.iter().zip(1..).all(|(word, at)| self.is_at(at, word));
        let Some((words, kind, form)) = KINDS.into_iter().find(|(words, ..)| follows(words)) else {
            return Ok(None);
        };
        self.pos += 1 + words.len();
        let if_exists = self.eat_if_exists();

        let (objects, table) = match form {
            Form::OfTable => {
                let name = self.object_name()?;
                self.expect("on")?;
                (vec![(name, None)], Some(self.object_name()?))
            }
            Form::Routine => (self.comma_list(|p| Ok((p.object_name()?, p.written_arguments()?)))?, None),
            Form::Named => (self.comma_list(|p| Ok((p.object_name()?, None)))?, None),
        };
        self.cascade();
        let tag = format!("DROP {}", words.join(" ").to_uppercase());
        Ok(Some(DropAbsent { tag, kind, form, if_exists, objects, table }))
    }

    /// No routine has these arguments, whatever they are, so they are only passed over.
    fn written_arguments(&mut self) -> Result<Option<String>> {
        let start = self.start();
        if !self.eat_punct('(') {
            return Ok(None);
        }
        let mut depth = 1usize;
        while depth > 0 {
            match self.peek() {
                Tok::Punct('(') => depth += 1,
                Tok::Punct(')') => depth -= 1,
                Tok::Punct(';') | Tok::End => return self.unexpected(),
                _ => {}
            }
            self.pos += 1;
        }
        Ok(Some(self.text_since(start)))
    }
}
