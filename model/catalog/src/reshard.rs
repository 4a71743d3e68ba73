//! A reshard: a rewrite that changes only the keys under which rows lie, and can therefore be taken back.
//!
//! ```text
//! fill -> verify -> (rests) -> verify -> switch -> (rests, reversible) -> complete
//!                      ^                               |
//!                      `----------- reverse -----------'
//! ```
//! Writers keep both shapes right from the fill to the end, whichever is in force. So the way back is a second switch.
//!
//! The descriptors of the tables say where a reshard stands. Each statement files one job, which takes it to a `Goal` and ends.
//! A reshard that rests has no job.

use crate::policy::PolicyVersion;
use kv::Timestamp;
use prost::Message;

/// Where a job takes a reshard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum Goal {
    /// Both shapes are filled and found equal. The one in force stays so.
    Verify = 0,
    /// The new shape is in force, and writers keep the old one right.
    Switch = 1,
    /// Only the new shape is left.
    Complete = 2,
    /// The old shape is in force, and writers keep the new one right.
    Reverse = 3,
    /// Only the old shape is left.
    Cancel = 4,
}

impl Goal {
    pub fn goes_back(self) -> bool {
        matches!(self, Goal::Reverse | Goal::Cancel)
    }

    pub fn switches(self) -> bool {
        matches!(self, Goal::Switch | Goal::Complete)
    }

    /// Whether the table has one shape afterwards.
    pub fn ends(self) -> bool {
        matches!(self, Goal::Complete | Goal::Cancel)
    }

    /// Whether `other` lies on the way to this goal.
    pub fn includes(self, other: Goal) -> bool {
        match other {
            Goal::Verify => !self.goes_back(),
            Goal::Switch => self.switches(),
            Goal::Reverse => self.goes_back(),
            Goal::Complete | Goal::Cancel => self == other,
        }
    }
}

/// One of the two shapes of a reshard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    Old,
    New,
}

/// What stands in front of the keys of one shape.
#[derive(Clone, PartialEq, Message)]
pub struct ShardKey {
    /// As people read it; empty: nothing.
    #[prost(string, tag = "1")]
    pub text: String,
    /// Of the module that computes it, if one does.
    #[prost(string, tag = "2")]
    pub module_name: String,
    /// Writers go by this, since the module's descriptor may have another version in force.
    #[prost(message, optional, tag = "3")]
    pub version: Option<PolicyVersion>,
}

/// The part of a table's `Rewrite` that makes it a reshard.
#[derive(Clone, PartialEq, Message)]
pub struct Reshard {
    /// That of the job which began it. All its tables have the same.
    #[prost(uint64, tag = "1")]
    pub id: u64,
    /// That of the latest job.
    #[prost(enumeration = "Goal", tag = "2")]
    pub goal: i32,
    #[prost(message, required, tag = "3")]
    pub old: ShardKey,
    #[prost(message, required, tag = "4")]
    pub new: ShardKey,
    /// The new shape is in force.
    #[prost(bool, tag = "5")]
    pub is_switched: bool,
    /// A time shortly after the switch; zero until a job has noted it.
    #[prost(message, required, tag = "6")]
    pub switched_at: Timestamp,
    /// The module whose new version is the cause, and which switches with the tables; 0: none.
    #[prost(uint32, tag = "7")]
    pub module_id: u32,
}

impl Reshard {
    pub fn in_force(&self) -> Side {
        if self.is_switched { Side::New } else { Side::Old }
    }

    /// That of the shape which is not in force.
    pub fn other_key(&self) -> &ShardKey {
        if self.is_switched { &self.old } else { &self.new }
    }
}

/// The job that takes a reshard to a goal.
#[derive(Clone, PartialEq, Message)]
pub struct ReshardTables {
    /// `Reshard::id`; 0: this job begins the reshard.
    #[prost(uint64, tag = "1")]
    pub reshard_id: u64,
    #[prost(uint32, tag = "2")]
    pub database_id: u32,
    #[prost(enumeration = "Goal", tag = "3")]
    pub goal: i32,
    /// The new shape was in force when it began.
    #[prost(bool, tag = "4")]
    pub was_switched: bool,
    /// Its statement does not wait for it.
    #[prost(bool, tag = "5")]
    pub is_detached: bool,
    /// A job that begins the reshard of a module's users finds them itself, and notes them here.
    #[prost(message, repeated, tag = "6")]
    pub tables: Vec<ReshardedTable>,
    #[prost(message, optional, tag = "7")]
    pub module: Option<ModuleChange>,
    /// Of its last comparison, as far as that has come.
    #[prost(message, repeated, tag = "8")]
    pub comparisons: Vec<Comparison>,
    /// That comparison has ended, and found no difference.
    #[prost(bool, tag = "9")]
    pub is_verified: bool,
    /// The table that its latest pass fills; 0: that pass compares all tables.
    #[prost(uint32, tag = "10")]
    pub filled_table_id: u32,
    /// `Job::rows_done` when that pass began.
    #[prost(uint64, tag = "11")]
    pub rows_before_pass: u64,
}

impl ReshardTables {
    pub fn begins(&self) -> bool {
        self.reshard_id == 0
    }

    /// `Reshard::id`, if this is the job `job_id`.
    pub fn id_of_reshard(&self, job_id: u64) -> u64 {
        if self.begins() { job_id } else { self.reshard_id }
    }

    /// Keeps a result, and forgets those of other timestamps.
    pub fn note(&mut self, new: Comparison) {
        let place = |own: &Comparison| (own.table_id, own.domicile_id);
        self.comparisons.retain(|own| own.at == new.at && place(own) != place(&new));
        self.comparisons.push(new);
    }

    /// The sum of the results of one table, without a domicile.
    pub fn comparison_of(&self, table_id: u32) -> Option<Comparison> {
        let parts = self.comparisons.iter().filter(|own| own.table_id == table_id).cloned();
        parts.reduce(|sum, part| Comparison {
            domicile_id: 0,
            old: sum.old.plus(&part.old),
            new: sum.new.plus(&part.new),
            ..sum
        })
    }
}

#[derive(Clone, PartialEq, Message)]
pub struct ReshardedTable {
    #[prost(uint32, tag = "1")]
    pub id: u32,
    /// Both are `ShardKey::text`.
    #[prost(string, tag = "2")]
    pub old_key: String,
    #[prost(string, tag = "3")]
    pub new_key: String,
}

impl ReshardedTable {
    pub fn of(id: u32, reshard: &Reshard) -> ReshardedTable {
        ReshardedTable { id, old_key: reshard.old.text.clone(), new_key: reshard.new.text.clone() }
    }
}

#[derive(Clone, PartialEq, Message)]
pub struct ModuleChange {
    #[prost(uint32, tag = "1")]
    pub id: u32,
    #[prost(message, required, tag = "2")]
    pub old: PolicyVersion,
    #[prost(message, required, tag = "3")]
    pub new: PolicyVersion,
}

/// The rows of both shapes of a table in one domicile, as of one timestamp.
#[derive(Clone, PartialEq, Message)]
pub struct Comparison {
    #[prost(uint32, tag = "1")]
    pub table_id: u32,
    #[prost(uint32, tag = "2")]
    pub domicile_id: u32,
    #[prost(message, required, tag = "3")]
    pub at: Timestamp,
    #[prost(message, required, tag = "4")]
    pub old: Checksum,
    #[prost(message, required, tag = "5")]
    pub new: Checksum,
}

#[derive(Clone, PartialEq, Message)]
pub struct Checksum {
    #[prost(uint64, tag = "1")]
    pub rows: u64,
    /// Of the hashes of the rows. Absent if they must stay in their region: the sum of few rows would confirm a guess.
    #[prost(fixed64, optional, tag = "2")]
    pub sum: Option<u64>,
}

impl Checksum {
    fn plus(&self, other: &Checksum) -> Checksum {
        let sum = self.sum.zip(other.sum).map(|(own, other)| own.wrapping_add(other));
        Checksum { rows: self.rows + other.rows, sum }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn part(domicile_id: u32, at: Timestamp, sum: Option<u64>) -> Comparison {
        let checksum = Checksum { rows: 2, sum };
        Comparison { table_id: 100, domicile_id, at, old: checksum.clone(), new: checksum }
    }

    #[test]
    fn a_comparison_sums_each_domicile_of_one_timestamp_once() {
        let (first, second) = (Timestamp::ZERO.add_ns(1), Timestamp::ZERO.add_ns(2));
        let mut job = ReshardTables::default();
        for (domicile, at) in [(18, first), (16, second), (17, second), (17, second)] {
            job.note(part(domicile, at, Some(u64::MAX)));
        }
        assert_eq!(job.comparison_of(100).unwrap().new, Checksum { rows: 4, sum: Some(u64::MAX - 1) });
        assert_eq!(job.comparison_of(101), None);

        job.note(part(18, second, None));
        assert_eq!(job.comparison_of(100).unwrap().old, Checksum { rows: 6, sum: None });
    }

    #[test]
    fn a_goal_includes_those_on_its_way() {
        assert!(Goal::Complete.includes(Goal::Switch) && Goal::Switch.includes(Goal::Verify));
        assert!(Goal::Cancel.includes(Goal::Reverse) && !Goal::Reverse.includes(Goal::Cancel));
        assert!(!Goal::Switch.includes(Goal::Complete) && !Goal::Reverse.includes(Goal::Verify));
    }
}
