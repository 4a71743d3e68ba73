//! What the database knows of itself: descriptors of databases, schemas, tables, indexes, sequences, enum types and roles, their
//! reserved places in the keyspace, and the row codec that turns a table's values into keys and values. Pure.

pub mod reserved;
pub mod error;
pub mod policy;
pub mod reshard;
pub mod foreign_key;
pub mod together;
pub mod view;
pub mod row_security;
pub mod search;
pub mod trigger;
pub mod subscription;
pub mod cron;
pub mod expiry;
mod stored_publication;
mod grant;
mod setting;
mod collation_rules;
pub mod built_routines;
pub mod routine;
pub mod routine_copies;
pub mod access;
pub mod descriptor;
pub mod collation;
pub mod types;
pub mod extension;
pub mod pg_cron;
pub mod scaffold;
pub mod rewrite;
mod standby;
pub mod index;
pub mod vector_index;
pub mod exclusion;
mod range_types;
pub mod statistics_object;
pub mod storage;
pub mod partitioning;
mod partition_order;
pub mod inheritance;
pub mod publication;
pub mod group;
mod reshard_shapes;
pub mod wishes;
pub mod copies;
pub mod moves;
pub mod losses;
pub mod layout;
mod stored_sql;
pub mod strict;
mod callers;
mod legacy;
pub mod names;
pub mod locks;
pub mod rights;
pub mod backup;
pub mod erasure;
pub mod slot;
pub mod scheduler;
pub mod purge;
pub mod job;
pub mod not_null;
pub mod version;
pub mod super_region;
pub mod region;
pub mod row;
pub mod change_log;
pub mod statistics;

pub use descriptor::{
    ColumnDescriptor, ConstraintDescriptor, DatabaseDescriptor, DatabaseRegion, Descriptor, DescriptorKind,
    EnumDescriptor, EnumMember, IndexColumn, IndexDescriptor, Locality, LocalityKind, Partition,
    RoleDescriptor, SchemaDescriptor, SequenceDescriptor, SuperRegion, TableDescriptor,
};
pub use error::CatalogError;
pub use foreign_key::ForeignKey;
pub use policy::{
    PolicyKind, PolicyModuleDescriptor, PolicySetting, PolicyVersion, ResidencyChange, ResidencyStage,
    WatchedWrites,
};
pub use routine::RoutineDescriptor;
pub use super_region::Reach;
pub use version::{ClusterVersion, Feature};
