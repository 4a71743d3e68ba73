//! Triggers as the descriptor of a table or a view stores them. `tables::compiled::triggers` fires them.
//!
//! A WHEN condition is stored like a view, as `SELECT FROM table AS old, table AS new WHERE condition`, so its names keep their
//! meaning. The first source of that query is the trigger's own table. Each partition has a copy of its parent's row triggers.

use crate::foreign_key::Timing;
use crate::view::ViewDefinition;
use prost::{Enumeration, Message};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Enumeration)]
#[repr(i32)]
pub enum Moment {
    Before = 0,
    After = 1,
    InsteadOf = 2,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Enumeration)]
#[repr(i32)]
pub enum Level {
    Statement = 0,
    Row = 1,
}

/// The numbers are bits of `pg_trigger.tgtype`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Operation {
    Insert = 4,
    Delete = 8,
    Update = 16,
    Truncate = 32,
}

/// Under which values of `session_replication_role` a trigger fires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum Enabled {
    /// `origin` and `local`.
    Origin = 0,
    Never = 1,
    Replica = 2,
    Always = 3,
}

/// The trigger functions that need no descriptor. The numbers are their OIDs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BuiltIn {
    SuppressRedundantUpdates = 1291,
    TsvectorUpdate = 3752,
    TsvectorUpdateByColumn = 3753,
}

/// What CREATE CONSTRAINT TRIGGER adds.
#[derive(Clone, PartialEq, Message)]
pub struct Constraint {
    /// OID in pg_constraint.
    #[prost(uint32, tag = "1")]
    pub oid: u32,
    /// The trigger's, until one of the two is renamed.
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(enumeration = "Timing", tag = "3")]
    pub timing: i32,
    /// The table of FROM, with which the trigger is dropped; 0: none.
    #[prost(uint32, tag = "4")]
    pub other_table_id: u32,
    /// In the copy of a partition: the OID of the parent's constraint.
    #[prost(uint32, tag = "5")]
    pub parent_oid: u32,
}

#[derive(Clone, PartialEq, Message)]
pub struct Trigger {
    /// OID in pg_trigger.
    #[prost(uint32, tag = "1")]
    pub oid: u32,
    #[prost(string, tag = "2")]
    pub name: String,
    /// The id of a routine, or the OID of a `BuiltIn`.
    #[prost(uint32, tag = "3")]
    pub routine_id: u32,
    #[prost(string, repeated, tag = "4")]
    pub arguments: Vec<String>,
    #[prost(enumeration = "Moment", tag = "5")]
    pub moment: i32,
    #[prost(enumeration = "Level", tag = "6")]
    pub level: i32,
    /// The bits of its `Operation`s.
    #[prost(uint32, tag = "7")]
    pub operations: u32,
    /// UPDATE OF; empty: any column.
    #[prost(uint32, repeated, tag = "8")]
    pub column_ids: Vec<u32>,
    #[prost(message, optional, tag = "9")]
    pub condition: Option<ViewDefinition>,
    /// The names of its transition tables.
    #[prost(string, optional, tag = "10")]
    pub old_table: Option<String>,
    #[prost(string, optional, tag = "11")]
    pub new_table: Option<String>,
    #[prost(enumeration = "Enabled", tag = "12")]
    pub enabled: i32,
    #[prost(message, optional, tag = "13")]
    pub constraint: Option<Constraint>,
    /// In the copy of a partition: the OID of the parent's trigger.
    #[prost(uint32, tag = "14")]
    pub parent_oid: u32,
    #[prost(string, optional, tag = "15")]
    pub comment: Option<String>,
}

impl Moment {
    pub fn keyword(self) -> &'static str {
        match self {
            Moment::Before => "BEFORE",
            Moment::After => "AFTER",
            Moment::InsteadOf => "INSTEAD OF",
        }
    }
}

impl Level {
    pub fn keyword(self) -> &'static str {
        match self {
            Level::Statement => "STATEMENT",
            Level::Row => "ROW",
        }
    }
}

impl Operation {
    /// In the order in which PostgreSQL prints them.
    pub const ALL: [Operation; 4] =
        [Operation::Insert, Operation::Delete, Operation::Update, Operation::Truncate];

    pub fn keyword(self) -> &'static str {
        match self {
            Operation::Insert => "INSERT",
            Operation::Delete => "DELETE",
            Operation::Update => "UPDATE",
            Operation::Truncate => "TRUNCATE",
        }
    }
}

impl BuiltIn {
    pub const ALL: [BuiltIn; 3] =
        [BuiltIn::SuppressRedundantUpdates, BuiltIn::TsvectorUpdate, BuiltIn::TsvectorUpdateByColumn];

    pub fn name(self) -> &'static str {
        match self {
            BuiltIn::SuppressRedundantUpdates => "suppress_redundant_updates_trigger",
            BuiltIn::TsvectorUpdate => "tsvector_update_trigger",
            BuiltIn::TsvectorUpdateByColumn => "tsvector_update_trigger_column",
        }
    }
}

impl Trigger {
    pub fn is_on(&self, operation: Operation) -> bool {
        self.operations & operation as u32 != 0
    }

    pub fn is(&self, moment: Moment, level: Level, operation: Operation) -> bool {
        self.moment() == moment && self.level() == level && self.is_on(operation)
    }

    pub fn each_operation(&self) -> impl Iterator<Item = Operation> {
        Operation::ALL.into_iter().filter(|operation| self.is_on(*operation))
    }

    pub fn built_in(&self) -> Option<BuiltIn> {
        BuiltIn::ALL.into_iter().find(|function| *function as u32 == self.routine_id)
    }

    pub fn has_transition_tables(&self) -> bool {
        self.old_table.is_some() || self.new_table.is_some()
    }

    /// Whether it is a partition's copy of its parent's trigger.
    pub fn is_inherited(&self) -> bool {
        self.parent_oid != 0
    }

    pub fn timing(&self) -> Timing {
        self.constraint.as_ref().map_or(Timing::NotDeferrable, Constraint::timing)
    }

    /// Whether UPDATE OF or WHEN names a column of its own table.
    pub fn names_column(&self, column_id: u32) -> bool {
        let own = self.condition.iter().filter_map(|condition| condition.sources.first());
        self.column_ids.contains(&column_id)
            || own.flat_map(|table| &table.columns).any(|column| column.is_read && column.id == column_id)
    }

    /// The routines that it calls, in its condition too.
    pub fn routine_ids(&self) -> impl Iterator<Item = u32> {
        let own = self.built_in().is_none().then_some(self.routine_id);
        own.into_iter().chain(self.condition.iter().flat_map(ViewDefinition::routine_ids))
    }

    /// The relations that it names besides its own table. One may come several times.
    pub fn other_relation_ids(&self) -> impl Iterator<Item = u32> {
        let from = self.constraint.iter().map(|constraint| constraint.other_table_id).filter(|id| *id != 0);
        from.chain(self.condition.iter().flat_map(|condition| condition.relation_ids().skip(1)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trigger_keeps_its_stored_bytes() {
        let constraint = Constraint { oid: 8, name: "c".into(), timing: 2, other_table_id: 6, parent_oid: 5 };
        let trigger = Trigger {
            oid: 9,
            name: "t".into(),
            routine_id: 7,
            arguments: vec!["a".into()],
            moment: Moment::After as i32,
            level: Level::Row as i32,
            operations: Operation::Insert as u32 | Operation::Update as u32,
            column_ids: vec![2],
            condition: None,
            old_table: Some("o".into()),
            new_table: Some("n".into()),
            enabled: Enabled::Always as i32,
            constraint: Some(constraint),
            parent_oid: 4,
            comment: Some("x".into()),
        };

        let stored: &[u8] =
            b"\x08\x09\x12\x01t\x18\x07\x22\x01a\x28\x01\x30\x01\x38\x14\x42\x01\x02\x52\x01o\x5a\x01n\
            \x60\x03\x6a\x0b\x08\x08\x12\x01c\x18\x02\x20\x06\x28\x05\x70\x04\x7a\x01x";
        assert_eq!(trigger.encode_to_vec(), stored);
    }
}
