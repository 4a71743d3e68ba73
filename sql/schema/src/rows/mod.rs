//! The catalog's rows in the system domicile: descriptors, names, mentions, wishes, and the keys that schema changes lock.

mod read;
mod references;
pub mod locks;
pub mod garbage;
pub mod statistics;
pub mod mentions;
mod wishes;
mod expiry;
mod write;
mod verify;

pub use read::{
    counter_value, ids_in, locked_version, read, read_all, read_database, read_named, reader_at_present,
    scan_all, stored_cluster_version,
};
pub use verify::check_catalog;
pub use write::{replaced_keys, write, write_over};
