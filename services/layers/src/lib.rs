//! The stored form of backups: how versions lie in a bucket, how they merge to the rows of one moment, and what may be deleted.
//!
//! ```text
//! series      all backups of one database
//!   root      one backup: a window of time, and the layers that cover it. Written last. Holds no row data.
//!     layer   the versions of some spans of one domicile in a window: a manifest and data files, in that region's bucket
//! ```
//! No object is ever changed, and a layer's name is random. So an attempt that dies or is overtaken harms no other: it leaves
//! objects that no root names, and [`sweep`] deletes them.
//!
//! There is no SQL, socket or disk here. `connectors` implements [`Bucket`], and [`memory`] does so for tests.
//! docs/internals/backup-format.md has the bytes.

mod window;
mod names;
mod error;
mod location;
mod bucket;
mod keys;
pub mod object;
mod entries;
mod references;
mod repository;
mod data;
mod manifest;
mod write;
mod stack;
mod merge;
mod versions;
mod check;
mod root;
mod timeline;
mod inspect;
mod retention;
mod ledger;
pub mod memory;

pub use bucket::Bucket;
pub use check::{Checked, Depth, check};
pub use error::{Error, ErrorKind, Result};
pub use keys::Keys;
pub use ledger::{Ledger, LedgerFile};
pub use location::{Credentials, Location, Service};
pub use merge::{Page, Rows};
pub use names::{Kind, LayerRef, RootName};
pub use repository::{Connector, Repository, Series, Sizes};
pub use retention::{Needed, Retention, needed, sweep};
pub use root::Root;
pub use stack::Stack;
pub use timeline::{Period, Timeline};
pub use window::Window;
pub use write::LayerWriter;
