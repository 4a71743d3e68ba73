//! The result of a comparison: what other regions may newly do with the rows of one home.

use catalog::moves::{array, object};
use catalog::{DatabaseDescriptor, Reach};
use datum::json::quoted;
use std::collections::BTreeSet;
use std::fmt;

/// A message names at most this many tables.
const NAMED_TABLES_MAX: usize = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Access {
    /// The regions get the rows, or replicas of them.
    Store,
    /// A policy, a column or a client may make one of the regions the home of a row.
    Place,
    /// The regions may read protected columns.
    Read,
    /// The regions may read further aggregates of protected columns, or those of smaller groups.
    Aggregate,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Regions {
    Listed(BTreeSet<String>),
    /// This includes regions that the database does not have yet.
    All,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Gain {
    pub access: Access,
    /// The home region of the rows before the change.
    pub home: String,
    pub regions: Regions,
    /// Empty unless the access is `Read` or `Aggregate`.
    pub columns: BTreeSet<String>,
}

#[derive(Clone, Debug)]
pub struct Widening {
    pub gain: Gain,
    /// Empty if it affects only future tables, and the old rows of moved and dropped ones.
    pub tables: BTreeSet<String>,
}

/// A database before and after a change.
#[derive(Clone, Copy)]
pub(super) struct Borders<'a> {
    pub old: &'a DatabaseDescriptor,
    pub new: &'a DatabaseDescriptor,
}

impl<'a> Borders<'a> {
    pub fn old_regions(self) -> impl Iterator<Item = &'a str> {
        self.old.regions.iter().map(|region| region.name.as_str())
    }

    pub fn new_regions(self) -> impl Iterator<Item = &'a str> {
        self.new.regions.iter().map(|region| region.name.as_str())
    }

    /// The regions that the database has before and after. DROP REGION fails while a region has rows.
    pub fn staying(self) -> impl Iterator<Item = &'a str> {
        self.old_regions().filter(move |region| self.new.region(region).is_some())
    }

    /// Returns the gain if rows of `home` get one of `new_homes`, which may be the same region.
    pub fn moved<'h>(
        self,
        access: Access,
        home: &str,
        new_homes: impl IntoIterator<Item = &'h str>,
    ) -> Option<Gain> {
        let (old, mut gained) = (self.old.reach_of_region(home), BTreeSet::new());
        for new_home in new_homes {
            match self.new.reach_of_region(new_home) {
                Reach::Unconfined => return self.unconfined(home).map(|gain| Gain { access, ..gain }),
                Reach::Within(regions) => gained.extend(regions.iter().filter(|it| !old.allows(it)).cloned()),
            }
        }
        (!gained.is_empty()).then(|| stored(access, home, Regions::Listed(gained)))
    }

    /// Returns the gain if every region stores the rows of `home`.
    pub fn unconfined(self, home: &str) -> Option<Gain> {
        self.old.reach_of_region(home).is_confined().then(|| stored(Access::Store, home, Regions::All))
    }
}

fn stored(access: Access, home: &str, regions: Regions) -> Gain {
    Gain { access, home: home.to_owned(), regions, columns: BTreeSet::new() }
}

impl Widening {
    /// An element of `Widenings` in EXPLAIN (FORMAT JSON).
    pub fn json(&self) -> String {
        let Gain { access, home, regions, columns } = &self.gain;
        let list = |names: &BTreeSet<String>| array(names.iter().map(|name| quoted(name)));
        let access = match access {
            Access::Store => "store",
            Access::Place => "place",
            Access::Read => "read",
            Access::Aggregate => "aggregate",
        };
        let regions = match regions {
            Regions::Listed(regions) => list(regions),
            Regions::All => "null".to_owned(),
        };
        object([
            ("Access", quoted(access)),
            ("Home", quoted(home)),
            ("Regions", regions),
            ("Columns", list(columns)),
            ("Tables", list(&self.tables)),
        ])
    }
}

impl fmt::Display for Widening {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Gain { access, home, regions, columns } = &self.gain;
        let columns = listed(columns);
        match access {
            Access::Store => write!(f, "{regions} may store rows of {home}"),
            Access::Place => write!(f, "rows of {home} may move to {regions}"),
            Access::Read => write!(f, "{regions} may read {columns} in rows of {home}"),
            Access::Aggregate => {
                write!(f, "{regions} may read more aggregates of {columns} in rows of {home}")
            }
        }?;
        named_tables(&self.tables).map_or(Ok(()), |tables| write!(f, " ({tables})"))
    }
}

impl fmt::Display for Regions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Regions::Listed(regions) => f.write_str(&listed(regions)),
            Regions::All => f.write_str("every region"),
        }
    }
}

fn listed(names: &BTreeSet<String>) -> String {
    names.iter().map(String::as_str).collect::<Vec<_>>().join(", ")
}

/// Names the first tables for a message. `None`: there is no table.
pub fn named_tables(tables: &BTreeSet<String>) -> Option<String> {
    let mut names: Vec<String> =
        tables.iter().take(NAMED_TABLES_MAX).map(|name| format!("\"{name}\"")).collect();
    let unnamed = tables.len() - names.len();
    names.extend((unnamed > 0).then(|| format!("and {unnamed} more")));
    (!names.is_empty()).then(|| format!("tables {}", names.join(", ")))
}
