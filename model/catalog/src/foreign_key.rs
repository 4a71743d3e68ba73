//! Foreign keys as descriptors hold them.
//!
//! The *child* table owns the constraint. The *parent* table only lists the tables that refer to it. A constraint is enforced by its
//! columns, because jobs replace indexes. It names an index only to keep that from being dropped.
//!
//! Each partition of a child has a copy of the constraint. The partitions of a parent only note that it is referenced.

/// What happens to the children of a parent that is deleted or gets another key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum Action {
    NoAction = 0,
    Restrict = 1,
    Cascade = 2,
    SetNull = 3,
    SetDefault = 4,
}

impl Action {
    /// As SQL spells it.
    pub fn sql(self) -> &'static str {
        match self {
            Action::NoAction => "NO ACTION",
            Action::Restrict => "RESTRICT",
            Action::Cascade => "CASCADE",
            Action::SetNull => "SET NULL",
            Action::SetDefault => "SET DEFAULT",
        }
    }
}

/// When a constraint is checked unless SET CONSTRAINTS says otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum Timing {
    NotDeferrable = 0,
    InitiallyImmediate = 1,
    InitiallyDeferred = 2,
}

#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct ForeignKey {
    /// OID in pg_constraint.
    #[prost(uint32, tag = "1")]
    pub oid: u32,
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(uint32, repeated, tag = "3")]
    pub column_ids: Vec<u32>,
    #[prost(uint32, tag = "4")]
    pub parent_id: u32,
    /// One for each of `column_ids`.
    #[prost(uint32, repeated, tag = "5")]
    pub parent_column_ids: Vec<u32>,
    /// MATCH FULL: a key is NULL in all of its columns or in none.
    #[prost(bool, tag = "6")]
    pub match_full: bool,
    #[prost(enumeration = "Action", tag = "7")]
    pub on_delete: i32,
    #[prost(enumeration = "Action", tag = "8")]
    pub on_update: i32,
    /// The columns that ON DELETE SET NULL or SET DEFAULT sets; empty: all of `column_ids`.
    #[prost(uint32, repeated, tag = "9")]
    pub delete_set_column_ids: Vec<u32>,
    #[prost(enumeration = "Timing", tag = "10")]
    pub timing: i32,
    /// Writers enforce it, but older rows may violate it.
    #[prost(bool, tag = "11")]
    pub not_valid: bool,
    /// One for each partition of the parent, at all levels. Empty in the copies that the child's partitions have.
    #[prost(message, repeated, tag = "120")]
    pub derived: Vec<DerivedKey>,
    /// The parent's index to which it belongs. Releases before 0.9 leave it out: see `TableDescriptor::index_of_key`.
    #[prost(uint32, tag = "12")]
    pub parent_index_oid: u32,
    /// NOT ENFORCED: writers of both tables ignore it. It implies `not_valid`.
    #[prost(bool, tag = "1818")]
    pub not_enforced: bool,
    /// PERIOD: the last column holds ranges, and the parents that agree in the other columns must together cover a child's range.
    #[prost(bool, tag = "1819")]
    pub has_period: bool,
}

/// The constraint that PostgreSQL derives from a foreign key for one partition of its parent. Catalogs and errors name it.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct DerivedKey {
    #[prost(uint32, tag = "1")]
    pub oid: u32,
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(uint32, tag = "3")]
    pub partition_id: u32,
}

impl ForeignKey {
    pub fn derived_for(&self, partition_id: u32) -> Option<&DerivedKey> {
        self.derived.iter().find(|derived| derived.partition_id == partition_id)
    }

    pub fn has_derived(&self, name: &str) -> bool {
        self.derived.iter().any(|derived| derived.name == name)
    }

    pub fn without_derived(&self) -> ForeignKey {
        ForeignKey { derived: Vec::new(), ..self.clone() }
    }
}
