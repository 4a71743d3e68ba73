//! The keys of a computed table, and the values that a scan wants of them. Other rows need not be made.

use std::collections::BTreeSet;
use std::sync::Arc;

/// A column by which a computed table can be searched.
#[derive(Clone, Debug)]
pub struct Key {
    /// Its position in the table.
    pub column: usize,
    pub name: Arc<str>,
    pub reach: Reach,
}

/// How many rows one value of a key stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// Those of a few objects, however many the database has.
    Object,
    /// Those of a schema, or of a kind of object.
    Group,
}

/// A value that a key may have.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sought {
    Oid(u32),
    Letter(u8),
    Name(Arc<str>),
    /// Any name that begins so. It is not empty.
    Prefix(Arc<str>),
}

/// What one condition says: each row that passes has one of these values in that value's column.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pin {
    pub values: BTreeSet<(usize, Sought)>,
    /// It is known before the statement runs, when the router can still load what it leads to.
    pub is_early: bool,
}

/// What one reading of a computed table asks for.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pinned {
    /// Each wanted row meets all of them.
    pub pins: Vec<Pin>,
    /// Nobody reads the others, so what is costly to learn may be missing from them.
    pub columns: Vec<usize>,
}
