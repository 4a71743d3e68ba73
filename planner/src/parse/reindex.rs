//! REINDEX.

use super::ddl::{Ddl, ObjectName};
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};

#[derive(Clone, Debug)]
pub struct Reindex {
    pub object: Reindexed,
    pub concurrently: bool,
    pub verbose: bool,
    /// Narrows a schema or a database to the tables of one transaction. The session sets it.
    pub table_ids: Option<Vec<u32>>,
}

#[derive(Clone, Debug)]
pub enum Reindexed {
    Index(ObjectName),
    Table(ObjectName),
    Schema(String),
    /// `None`: the session's.
    Database(Option<String>),
    /// The catalogs of that database.
    System(Option<String>),
}

impl Reindex {
    /// What the statement is called, if PostgreSQL refuses it in a transaction block.
    pub fn standing_alone(&self) -> Option<&'static str> {
        match self.object {
            _ if self.concurrently => Some("REINDEX CONCURRENTLY"),
            Reindexed::Index(_) | Reindexed::Table(_) => None,
            Reindexed::Schema(_) => Some("REINDEX SCHEMA"),
            Reindexed::Database(_) => Some("REINDEX DATABASE"),
            Reindexed::System(_) => Some("REINDEX SYSTEM"),
        }
    }
}

impl Parser<'_> {
    pub(super) fn reindex(&mut self) -> Result<Ddl> {
        let (mut concurrently, mut verbose) = (false, false);
        if self.is_punct('(') {
            self.paren_list(|p| {
                let at = p.at();
                match p.label()?.as_str() {
                    "concurrently" => concurrently = p.reindex_flag("concurrently")?,
                    "verbose" => verbose = p.reindex_flag("verbose")?,
                    "tablespace" => p.tablespace()?,
                    other => {
                        let what = format!("unrecognized REINDEX option \"{other}\"");
                        return Err(PlanError::new(PlanErrorKind::SyntaxError(what)).at(at));
                    }
                }
                Ok(())
            })?;
        }

        let kinds = ["index", "table", "schema", "database", "system"];
        let Some(kind) = kinds.into_iter().find(|kind| self.eat(kind)) else { return self.unexpected() };
        concurrently |= self.eat("concurrently");
        let object = match kind {
            "index" => Reindexed::Index(self.object_name()?),
            "table" => Reindexed::Table(self.object_name()?),
            "schema" => Reindexed::Schema(self.name()?),
            _ => {
                let name = if self.is_name() { Some(self.name()?) } else { None };
                if kind == "database" { Reindexed::Database(name) } else { Reindexed::System(name) }
            }
        };
        Ok(Ddl::Reindex(Reindex { object, concurrently, verbose, table_ids: None }))
    }

    pub(super) fn reindex_flag(&mut self, option: &str) -> Result<bool> {
        if self.is_punct(',') || self.is_punct(')') {
            return Ok(true);
        }
        let value = match self.next() {
            Tok::Ident { name: value, .. } | Tok::String(value) | Tok::Number(value) => {
                value.to_ascii_lowercase()
            }
            _ => String::new(),
        };
        match value.as_str() {
            "true" | "on" | "1" => Ok(true),
            "false" | "off" | "0" => Ok(false),
            _ => Err(PlanErrorKind::SyntaxError(format!("{option} requires a Boolean value")).into()),
        }
    }
}
