//! The actions of ALTER TABLE that set options: those of PostgreSQL's storage, which have no effect here, and those of identities.

use super::ddl::{AlterTable, SequenceOptions};
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::Result;

impl Parser<'_> {
    /// An action about a table's storage, if one follows.
    pub(super) fn table_storage_action(&mut self) -> Result<Option<AlterTable>> {
        const PHRASES: [&[&str]; 7] = [
            &["set", "logged"],
            &["set", "unlogged"],
            &["set", "without", "oids"],
            &["set", "without", "cluster"],
            &["replica", "identity", "default"],
            &["replica", "identity", "full"],
            &["replica", "identity", "nothing"],
        ];
        if self.are(&["cluster", "on"]) {
            self.ignore_cluster();
        }
        if self.eat_all(&["cluster", "on"]) || self.eat_all(&["replica", "identity", "using", "index"]) {
            return Ok(Some(AlterTable::NoEffect { column: None, index: Some(self.name()?) }));
        }
        if self.are(&["set", "with"]) {
            return Err(self.unexpected_at(self.pos + 1));
        }
        let found = PHRASES.iter().any(|words| self.eat_all(words)) || self.parameter_change()?;
        Ok(found.then_some(AlterTable::NoEffect { column: None, index: None }))
    }

    /// Takes an action about a column's storage or statistics, if one follows.
    pub(super) fn column_storage_action(&mut self) -> Result<bool> {
        if self.eat_all(&["set", "statistics"]) {
            return self.integer().map(|_| true);
        }
        if self.eat_all(&["set", "storage"]) || self.eat_all(&["set", "compression"]) {
            return self.label().map(|_| true);
        }
        self.parameter_change()
    }

    /// Takes `SET (name = value, ...)` or `RESET (name, ...)`, if one follows.
    fn parameter_change(&mut self) -> Result<bool> {
        if !self.is_any(&["set", "reset"]) || *self.peek_at(1) != Tok::Punct('(') {
            return Ok(false);
        }
        self.pos += 1;
        self.parameter_list().map(|_| true)
    }

    /// One or more of `SET GENERATED ...`, `SET sequence_option` and `RESTART [[WITH] value]`.
    pub(super) fn alter_identity(&mut self, column: String) -> Result<AlterTable> {
        const OPTIONS: [&str; 7] = ["start", "increment", "minvalue", "maxvalue", "cache", "cycle", "no"];
        let (mut always, mut options) = (None, SequenceOptions::default());
        loop {
            if self.eat_all(&["set", "generated", "always"]) {
                always = Some(true);
            } else if self.eat_all(&["set", "generated", "by", "default"]) {
                always = Some(false);
            } else if self.is("restart") || self.eat("set") && self.is_any(&OPTIONS) {
                options = self.more_sequence_options(options)?;
            } else {
                return self.unexpected();
            }
            if !self.is_any(&["set", "restart"]) {
                return Ok(AlterTable::AlterIdentity { column, always, options });
            }
        }
    }
}
