//! The version of PostgreSQL that a database presents, and which built-ins exist in it.
//!
//! A built-in of PostgreSQL 18 would hide an application's own function of the same name, so a database of 15 must not have it.
//! Built-ins have PostgreSQL's OIDs, and the OID tells the version: the rows of the registries need no mark.
//!
//! The binder decides by the version, and evaluation never does, because cells run programs without a session. A function whose
//! signature differs between the versions therefore has two rows.

use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

/// The OIDs of the functions and operators that PostgreSQL 16 to 18 added. Those from 6900 on are our own, for changed signatures.
const ONLY_IN_18: [RangeInclusive<u32>; 7] =
    [3813..=3813, 4549..=4549, 6099..=6099, 6105..=6105, 6107..=6107, 6208..=6223, 6273..=6999];
/// `pg_get_publication_tables(text)`.
const ONLY_IN_15: [u32; 1] = [6119];
/// `pg_c_utf8`, `unicode` and `pg_unicode_fast`.
const COLLATIONS_OF_18: [u32; 3] = [811, 963, 6411];

/// Later versions are greater.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PostgresVersion {
    #[default]
    V15,
    V18,
}

impl PostgresVersion {
    pub const ALL: [PostgresVersion; 2] = [PostgresVersion::V15, PostgresVersion::V18];

    pub fn major(self) -> u32 {
        if self.is_18() { 18 } else { 15 }
    }

    pub fn is_18(self) -> bool {
        self == PostgresVersion::V18
    }

    /// The number that descriptors and messages hold. It is 0 for 15, which is what earlier releases have stored.
    pub fn stored(self) -> u32 {
        if self.is_18() { self.major() } else { 0 }
    }

    pub fn from_stored(number: u32) -> PostgresVersion {
        if number == 0 { PostgresVersion::V15 } else { PostgresVersion::V18 }
    }

    /// The values of `server_version` and `server_version_num`.
    pub fn server_version(self) -> (&'static str, &'static str) {
        if self.is_18() { ("18.6", "180006") } else { ("15.8", "150008") }
    }

    /// Whether the built-in function, aggregate or operator with this OID exists in the version.
    pub fn has(self, oid: u32) -> bool {
        match self {
            PostgresVersion::V15 => !ONLY_IN_18.iter().any(|oids| oids.contains(&oid)),
            PostgresVersion::V18 => !ONLY_IN_15.contains(&oid),
        }
    }

    pub fn has_collation(self, oid: u32) -> bool {
        self.is_18() || !COLLATIONS_OF_18.contains(&oid)
    }
}

impl FromStr for PostgresVersion {
    type Err = String;

    fn from_str(text: &str) -> Result<PostgresVersion, String> {
        let found = PostgresVersion::ALL.into_iter().find(|version| version.to_string() == text);
        found.ok_or_else(|| format!("PostgreSQL version \"{text}\" is not available; choose 15 or 18"))
    }
}

impl fmt::Display for PostgresVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.major())
    }
}
