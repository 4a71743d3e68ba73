//! Storage parameters, CLUSTER, and the actions of ALTER TABLE and ALTER INDEX about PostgreSQL's storage (`catalog::storage`).

use super::ddl::{Ddl, ObjectName};
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanErrorKind, Result};
use catalog::storage::ReplicaIdentity;

/// Names with their values, which are empty where none is written.
pub type Parameters = Vec<(String, String)>;

#[derive(Clone, Debug, PartialEq)]
pub enum ParameterChange {
    Set(Parameters),
    Reset(Vec<String>),
}

#[derive(Clone, Debug, PartialEq)]
pub enum StorageAction {
    Parameters(ParameterChange),
    /// `None`: SET WITHOUT CLUSTER.
    ClusterOn(Option<String>),
    /// With the name of the index, for that kind.
    ReplicaIdentity(ReplicaIdentity, Option<String>),
    Column(String, ColumnOption),
    SetLogged,
    SetUnlogged,
    /// SET WITHOUT OIDS and SET ACCESS METHOD heap.
    NoEffect,
}

#[derive(Clone, Debug, PartialEq)]
pub enum ColumnOption {
    Statistics(i64),
    Strategy(String),
    Compression(String),
    Parameters(ParameterChange),
}

#[derive(Clone, Debug, PartialEq)]
pub enum IndexAction {
    Parameters(ParameterChange),
    Statistics {
        column: IndexColumnName,
        target: i64,
    },
    /// SET CELL CLASS and SET COPIES; `None`: DEFAULT.
    CellClass(Option<String>),
    Copies(Option<i64>),
}

impl IndexAction {
    /// Whether it says where the index lies.
    pub fn is_wish(&self) -> bool {
        matches!(self, IndexAction::CellClass(_) | IndexAction::Copies(_))
    }
}

#[derive(Clone, Debug, PartialEq)]
pub enum IndexColumnName {
    /// From 1.
    Number(i64),
    Name(String),
}

/// CLUSTER of one table.
#[derive(Clone, Debug)]
pub struct Cluster {
    pub table: ObjectName,
    /// `None`: the one that is marked.
    pub index: Option<String>,
}

impl Parser<'_> {
    /// What follows CLUSTER: `[VERBOSE] [table [USING index]]`, or the older `index ON table`.
    pub(super) fn cluster(&mut self) -> Result<Option<Cluster>> {
        if self.is_punct('(') {
            self.paren_list(|p| {
                p.expect("verbose")?;
                p.reindex_flag("verbose")
            })?;
        } else {
            self.eat("verbose");
        }
        if matches!(self.peek(), Tok::End | Tok::Punct(';')) {
            return Ok(None);
        }

        if self.is_at(1, "on") {
            let index = Some(self.name()?);
            self.expect("on")?;
            return Ok(Some(Cluster { table: self.object_name()?, index }));
        }
        let table = self.object_name()?;
        let index = if self.eat("using") { Some(self.name()?) } else { None };
        Ok(Some(Cluster { table, index }))
    }

    /// `[WITH (name = value, ...)]`
    pub(super) fn storage_parameters(&mut self) -> Result<Parameters> {
        if !self.is("with") || *self.peek_at(1) != Tok::Punct('(') {
            return Ok(vec![]);
        }
        self.pos += 1;
        self.parameter_list()
    }

    pub(super) fn parameter_list(&mut self) -> Result<Parameters> {
        self.paren_list(|p| {
            let mut name = p.label()?;
            if p.eat_punct('.') {
                name = format!("{name}.{}", p.label()?);
            }
            Ok((name, if p.eat_op("=") { p.parameter_value()? } else { String::new() }))
        })
    }

    pub(super) fn parameter_value(&mut self) -> Result<String> {
        let sign = if !self.eat_op("+") && self.eat_op("-") { "-" } else { "" };
        let value = match self.peek() {
            Tok::Number(number) => format!("{sign}{number}"),
            Tok::Ident { name: text, .. } | Tok::String(text) if sign.is_empty() => text.clone(),
            _ => return self.unexpected(),
        };
        self.pos += 1;
        Ok(value)
    }

    /// An action about a table's storage, if one follows.
    pub(super) fn table_storage_action(&mut self) -> Result<Option<StorageAction>> {
        const WITHOUT_EFFECT: [&[&str]; 2] =
            [&["set", "without", "oids"], &["set", "access", "method", "heap"]];
        if self.are(&["set", "with"]) {
            return Err(self.unexpected_at(self.pos + 1));
        }

        Ok(if self.eat_all(&["cluster", "on"]) {
            Some(StorageAction::ClusterOn(Some(self.name()?)))
        } else if self.eat_all(&["set", "without", "cluster"]) {
            Some(StorageAction::ClusterOn(None))
        } else if self.eat_all(&["replica", "identity"]) {
            Some(self.replica_identity()?)
        } else if self.eat_all(&["set", "logged"]) {
            Some(StorageAction::SetLogged)
        } else if self.eat_all(&["set", "unlogged"]) {
            Some(StorageAction::SetUnlogged)
        } else if WITHOUT_EFFECT.iter().any(|words| self.eat_all(words)) {
            Some(StorageAction::NoEffect)
        } else {
            self.parameter_change()?.map(StorageAction::Parameters)
        })
    }

    fn replica_identity(&mut self) -> Result<StorageAction> {
        let kinds = [
            ("default", ReplicaIdentity::PrimaryKey),
            ("full", ReplicaIdentity::Full),
            ("nothing", ReplicaIdentity::Nothing),
        ];
        if let Some((_, kind)) = kinds.into_iter().find(|(word, _)| self.eat(word)) {
            return Ok(StorageAction::ReplicaIdentity(kind, None));
        }
        self.expect_all(&["using", "index"])?;
        Ok(StorageAction::ReplicaIdentity(ReplicaIdentity::Index, Some(self.name()?)))
    }

    /// An option about a column's storage or statistics, if one follows.
    pub(super) fn column_option(&mut self) -> Result<Option<ColumnOption>> {
        Ok(if self.eat_all(&["set", "statistics"]) {
            Some(ColumnOption::Statistics(self.statistics_target()?))
        } else if self.eat_all(&["set", "storage"]) {
            Some(ColumnOption::Strategy(self.label()?))
        } else if self.eat_all(&["set", "compression"]) {
            Some(ColumnOption::Compression(self.label()?))
        } else {
            self.parameter_change()?.map(ColumnOption::Parameters)
        })
    }

    /// `SET (name = value, ...)` or `RESET (name, ...)`, if one follows.
    fn parameter_change(&mut self) -> Result<Option<ParameterChange>> {
        if !self.is_any(&["set", "reset"]) || *self.peek_at(1) != Tok::Punct('(') {
            return Ok(None);
        }
        if self.eat("set") {
            return Ok(Some(ParameterChange::Set(self.parameter_list()?)));
        }

        self.pos += 1;
        let list = self.parameter_list()?;
        if list.iter().any(|(_, value)| !value.is_empty()) {
            return Err(
                PlanErrorKind::SyntaxError("RESET must not include values for parameters".into()).into()
            );
        }
        Ok(Some(ParameterChange::Reset(list.into_iter().map(|(name, _)| name).collect())))
    }

    /// What follows the name in an ALTER INDEX that neither renames nor attaches.
    pub(super) fn alter_index(&mut self, name: ObjectName, if_exists: bool) -> Result<Ddl> {
        Ok(Ddl::AlterIndex { name, if_exists, actions: self.comma_list(Self::index_action)? })
    }

    fn index_action(&mut self) -> Result<IndexAction> {
        if let Some(change) = self.parameter_change()? {
            return Ok(IndexAction::Parameters(change));
        }
        if self.eat_all(&["set", "cell", "class"]) {
            return Ok(IndexAction::CellClass(if self.eat("default") { None } else { Some(self.string()?) }));
        }
        if self.eat_all(&["set", "copies"]) {
            return Ok(IndexAction::Copies(if self.eat("default") { None } else { Some(self.integer()?) }));
        }

        self.expect("alter")?;
        self.eat("column");
        let column = match self.is_name() {
            true => IndexColumnName::Name(self.name()?),
            false => IndexColumnName::Number(self.integer()?),
        };
        self.expect_all(&["set", "statistics"])?;
        Ok(IndexAction::Statistics { column, target: self.statistics_target()? })
    }

    /// Reads the value after SET STATISTICS.
    pub(super) fn statistics_target(&mut self) -> Result<i64> {
        if self.eat("default") { Ok(-1) } else { self.integer() }
    }
}
