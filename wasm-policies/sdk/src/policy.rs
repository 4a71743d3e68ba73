//! What an author writes: one of these traits, and `Policy` for both.

use alloc::string::String;

use crate::Settings;
use crate::examples::{self, KeyExample, PlaceExample};
use crate::value::{Column, Value};

/// What every policy has.
pub trait Policy: Sized {
    /// Makes the policy from its settings. Settings that are not taken are refused.
    ///
    /// # Errors
    /// A text for whoever creates the module: which setting, its value, what is allowed.
    fn configure(settings: &mut Settings<'_>) -> Result<Self, String>;

    /// Whether the policy works on these columns; asked when a table is to use it. Any, if not said otherwise.
    ///
    /// # Errors
    /// A text for whoever creates the table: what the policy takes instead.
    fn check_columns(&self, columns: &[Column<'_>]) -> Result<(), String> {
        let _ = columns;
        Ok(())
    }
}

/// What the planner relies on. The database tries it on generated rows when it loads the module.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(C)]
pub struct Shape {
    /// Bytes of every key, 1 to 32.
    pub width: u8,
    /// Different rows have different keys.
    pub unique: bool,
    /// Rows in order have keys in order, so that a range of rows is a range of keys.
    pub ordered: bool,
    /// If not 0: every key is a number below this, most significant byte first.
    pub buckets: u32,
}

/// Says where in a table's key space a row lies.
pub trait ShardKey: Policy {
    /// Cases that hold for ever; the database runs them each time it loads the module.
    const EXAMPLES: &'static [KeyExample];

    fn shape(&self) -> Shape;

    /// Writes the key of one row, which has a value for each column that was checked. `key` is as wide as the shape says, and
    /// zero.
    ///
    /// # Errors
    /// A text for whoever writes the row: why it can have no key.
    fn key(&self, row: &[Value<'_>], key: &mut [u8]) -> Result<(), String>;

    /// Runs the examples: how many hold, or which does not. For tests, and for the database.
    ///
    /// # Errors
    /// The first example that does not hold, with both answers.
    fn self_test() -> Result<u32, String> {
        examples::keys_hold::<Self>()
    }
}

/// A call of an aggregate function over rows that may not leave their region.
#[derive(Debug, Clone, Copy)]
pub struct Aggregate<'a> {
    /// Its name in SQL, such as `sum`.
    pub function: &'a str,
    /// The columns of its arguments, which are sums and products in which each occurs once. `count(*)` has none.
    pub columns: &'a [&'a str],
    /// The columns that choose the rows or form the groups. Their values show in the result, or can be found by asking again.
    pub keys: &'a [&'a str],
}

/// Says where a row may live, and where its columns may travel.
pub trait Residency: Policy {
    /// Cases that hold for ever; the database runs them each time it loads the module.
    const EXAMPLES: &'static [PlaceExample];

    /// The one of `domiciles` where the row lives; [`domicile`] finds it by name.
    ///
    /// # Errors
    /// A text for whoever writes the row: why it is refused.
    fn place<'a>(&self, row: &[Value<'_>], domiciles: &[&'a str]) -> Result<&'a str, String>;

    /// Whether a query may carry these columns from one region to another. It may, if not said otherwise.
    ///
    /// # Errors
    /// A text for whoever runs the query: why not.
    fn transfer(&self, columns: &[&str], source: &str, destination: &str) -> Result<(), String> {
        let _ = (columns, source, destination);
        Ok(())
    }

    /// Whether an aggregate may leave where `transfer` has refused its rows: the least number of rows that each group must have
    /// in `source`. None may, if not said otherwise.
    ///
    /// The database first asks about `count` without columns, and then about each call with a column that may not be transferred.
    ///
    /// # Errors
    /// Why not.
    fn aggregate(&self, aggregate: Aggregate<'_>, source: &str, destination: &str) -> Result<u32, String> {
        let _ = (aggregate, destination);
        Err(["no aggregate leaves ", source].concat())
    }

    /// Runs the examples: how many hold, or which does not. For tests, and for the database.
    ///
    /// # Errors
    /// The first example that does not hold, with both answers.
    fn self_test() -> Result<u32, String> {
        examples::places_hold::<Self>()
    }
}

/// The domicile of this name.
///
/// # Errors
/// If the database does not declare it.
pub fn domicile<'a>(name: &str, domiciles: &[&'a str]) -> Result<&'a str, String> {
    match domiciles.iter().find(|d| **d == name) {
        Some(domicile) => Ok(domicile),
        None => Err(["the database has no region '", name, "'; it has ", &domiciles.join(", ")].concat()),
    }
}
