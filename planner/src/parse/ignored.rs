//! Warns of clauses that ask for something which does not happen. Released versions accept them, so they are no errors.

use super::parser::Parser;
use crate::error::Result;

impl Parser<'_> {
    /// Takes the name after TABLESPACE.
    pub(super) fn tablespace(&mut self) -> Result<()> {
        let name = self.name()?;
        self.ignore_tablespace(&name);
        Ok(())
    }

    fn ignore_tablespace(&mut self, name: &str) {
        if !matches!(name, "pg_default" | "default") {
            self.warnings.push(format!(
                "tablespace \"{name}\" is ignored: a table's locality says where its rows lie"
            ));
        }
    }

    /// Takes a `WITH (..)` between the name of a new table and its columns, where PostgreSQL allows none.
    pub(super) fn ignore_early_parameters(&mut self) -> Result<()> {
        let start = self.pos;
        self.storage_parameters()?;

        if self.pos > start && (self.is_punct('(') || self.is("of") || self.is("partition")) {
            self.warnings.push("WITH (...) before the columns is ignored; put it after them".to_owned());
        } else {
            self.pos = start;
        }
        Ok(())
    }

    /// Warns of an option of CREATE DATABASE, unless its value says what holds anyway.
    pub(super) fn ignore_database_option(&mut self, option: &str, value: &str) {
        match (option, value.to_ascii_lowercase().as_str()) {
            ("tablespace", _) => self.ignore_tablespace(value),
            ("allow_connections", "false" | "off" | "0") => {
                self.warnings.push(format!("{} {value} is ignored", option.to_ascii_uppercase()));
            }
            _ => {}
        }
    }
}
