//! What CREATE STATISTICS defines. The catalog keeps it for tools and dumps; ANALYZE and the planner do not look at it.
//!
//! It is a part of its table's descriptor, so it lies in the table's schema and belongs to the table's owner.

use crate::descriptor::{IndexColumn, TableDescriptor};

/// The kinds that a statement may name, with their letters in `pg_statistic_ext.stxkind`.
pub const KINDS: [(&str, char); 3] = [("ndistinct", 'd'), ("dependencies", 'f'), ("mcv", 'm')];

#[derive(Clone, PartialEq, prost::Message)]
pub struct StatisticsObject {
    #[prost(uint32, tag = "1")]
    pub oid: u32,
    #[prost(string, tag = "2")]
    pub name: String,
    /// The columns by ascending id, then the expressions.
    #[prost(message, repeated, tag = "3")]
    pub keys: Vec<IndexColumn>,
    /// Letters of `KINDS`, in that order.
    #[prost(string, tag = "4")]
    pub kinds: String,
    /// SET STATISTICS; -1: the default.
    #[prost(sint32, tag = "5")]
    pub target: i32,
    #[prost(string, optional, tag = "125")]
    pub comment: Option<String>,
}

impl StatisticsObject {
    pub fn column_ids(&self) -> impl Iterator<Item = u32> {
        self.keys.iter().flat_map(|key| match &key.expression {
            Some(expression) => expression.column_ids.clone(),
            None => vec![key.column_id],
        })
    }
}

impl TableDescriptor {
    /// Those that exist: one is gone as soon as one of its columns is.
    pub fn statistics_objects(&self) -> impl Iterator<Item = &StatisticsObject> {
        let is_there = |id| self.column(id).is_some_and(|column| !column.is_leaving());
        self.defined_statistics.iter().filter(move |object| object.column_ids().all(is_there))
    }

    /// The text of its checks and of the expressions of its statistics objects. Besides defaults, only these can name a sequence: all
    /// other expressions must be immutable.
    pub fn checks_and_statistics_sql(&self) -> impl Iterator<Item = &str> {
        let keys = self.statistics_objects().flat_map(|object| &object.keys);
        let computed =
            keys.filter_map(|key| key.expression.as_ref()).map(|expression| expression.sql.as_str());
        self.declared_checks().map(|check| check.check_sql.as_str()).chain(computed)
    }
}
