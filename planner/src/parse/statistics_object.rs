//! CREATE, ALTER and DROP STATISTICS.

use super::ddl::{Ddl, IndexKey, ObjectName};
use super::parser::Parser;
use crate::error::{PlanErrorKind, Result};

#[derive(Clone, Debug, PartialEq)]
pub enum StatisticsStatement {
    Create(Box<CreateStatistics>),
    Alter { name: ObjectName, if_exists: bool, action: AlterStatistics },
    Drop { names: Vec<ObjectName>, if_exists: bool },
}

#[derive(Clone, Debug, PartialEq)]
pub struct CreateStatistics {
    /// `None`: derived from the table and the keys.
    pub name: Option<ObjectName>,
    pub if_not_exists: bool,
    pub kinds: Vec<String>,
    pub keys: Vec<IndexKey>,
    pub table: ObjectName,
}

#[derive(Clone, Debug, PartialEq)]
pub enum AlterStatistics {
    Rename(String),
    Owner(String),
    SetSchema(String),
    SetTarget(i64),
}

impl Parser<'_> {
    /// What follows CREATE STATISTICS.
    pub(super) fn create_statistics(&mut self) -> Result<Ddl> {
        let if_not_exists = self.eat_if_not_exists();
        let is_named = if_not_exists || !(self.is_punct('(') || self.is("on"));
        let name = if is_named { Some(self.object_name()?) } else { None };
        let kinds = if self.is_punct('(') { self.paren_names()? } else { Vec::new() };
        self.expect("on")?;
        let keys = self.comma_list(|p| Ok(p.index_key()?.0))?;

        self.expect("from")?;
        let table = self.object_name()?;
        if self.is_punct(',') || self.is_any(&["join", "inner", "left", "right", "full", "cross", "natural"])
        {
            let text = "only a single relation is allowed in CREATE STATISTICS".to_owned();
            return Err(PlanErrorKind::FeatureNotSupported(text).into());
        }
        let create = CreateStatistics { name, if_not_exists, kinds, keys, table };
        Ok(Ddl::Statistics(StatisticsStatement::Create(Box::new(create))))
    }

    /// What follows ALTER STATISTICS.
    pub(super) fn alter_statistics(&mut self) -> Result<Ddl> {
        let (if_exists, name) = (self.eat_if_exists(), self.object_name()?);
        let action = if self.eat_all(&["rename", "to"]) {
            AlterStatistics::Rename(self.name()?)
        } else if self.eat_all(&["owner", "to"]) {
            AlterStatistics::Owner(self.role()?)
        } else if self.eat_all(&["set", "schema"]) {
            AlterStatistics::SetSchema(self.name()?)
        } else {
            self.expect_all(&["set", "statistics"])?;
            AlterStatistics::SetTarget(self.statistics_target()?)
        };
        Ok(Ddl::Statistics(StatisticsStatement::Alter { name, if_exists, action }))
    }

    /// What follows DROP STATISTICS. Nothing depends on one, so CASCADE says nothing.
    pub(super) fn drop_statistics(&mut self) -> Result<Ddl> {
        let (if_exists, names) = (self.eat_if_exists(), self.object_names()?);
        self.cascade();
        Ok(Ddl::Statistics(StatisticsStatement::Drop { names, if_exists }))
    }
}
