//! Parses RETURNING, and finds the names by which it calls the old and the new row.

use super::ast::{RowName, RowNames, SelectItem};
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};

impl Parser<'_> {
    /// The list is empty if the statement has no such clause.
    pub(super) fn returning(&mut self) -> Result<(Vec<SelectItem>, RowNames)> {
        let mut names = RowNames::default();
        if !self.eat("returning") {
            return Ok((Vec::new(), names));
        }
        if self.eat("with") {
            self.paren_list(|p| p.row_name(&mut names))?;
        }
        let first = self.pos;
        let items = self.select_items()?;

        // A default name counts only if the list mentions it, and the other row has not taken it.
        let default_name = |word: &str, other: &Option<RowName>| {
            let mut tokens = self.tokens[first..self.pos].iter();
            let mention =
                tokens.find(|token| matches!(&token.tok, Tok::Ident { name, .. } if name == word))?;
            let is_free = other.as_ref().is_none_or(|other| other.name != word);
            is_free.then(|| RowName { name: word.to_owned(), at: mention.at, is_explicit: false })
        };
        let old = names.old.or_else(|| default_name("old", &names.new));
        let new = names.new.or_else(|| default_name("new", &old));
        Ok((items, RowNames { old, new }))
    }

    /// Parses `OLD AS name` or `NEW AS name`.
    fn row_name(&mut self, names: &mut RowNames) -> Result<()> {
        let at = self.at();
        let (slot, word) = if self.eat("old") {
            (&mut names.old, "OLD")
        } else {
            self.expect("new")?;
            (&mut names.new, "NEW")
        };
        self.expect("as")?;

        if slot.replace(RowName { name: self.name()?, at, is_explicit: true }).is_some() {
            let what = format!("{word} cannot be specified multiple times");
            return Err(PlanError::new(PlanErrorKind::SyntaxError(what)).at(at));
        }
        Ok(())
    }
}
