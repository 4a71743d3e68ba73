//! Where the rows of a table lie.

use prost::Message;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, prost::Enumeration)]
#[repr(i32)]
pub enum LocalityKind {
    /// REGIONAL BY TABLE: all rows in one region.
    ByTable = 0,
    /// REGIONAL BY ROW: each row says its region.
    ByRow = 1,
    /// GLOBAL: every region reads all rows nearby.
    Global = 2,
}

/// LOCALITY of a table.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Locality {
    #[prost(enumeration = "LocalityKind", tag = "1")]
    pub kind: i32,
    /// Of `ByTable`: the region; empty: the database's primary one, whichever that is.
    #[prost(string, tag = "2")]
    pub region: String,
    /// Of `ByRow`: the column that says the region.
    #[prost(uint32, tag = "3")]
    pub column_id: u32,
}

impl Locality {
    pub fn by_row(column_id: u32) -> Locality {
        Locality { kind: LocalityKind::ByRow as i32, column_id, ..Default::default() }
    }
    /// `region` empty: the primary one.
    pub fn by_table(region: &str) -> Locality {
        Locality { region: region.to_owned(), ..Default::default() }
    }
    pub fn global() -> Locality {
        Locality { kind: LocalityKind::Global as i32, ..Default::default() }
    }
}

/// The part of an index that lies in one region.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Partition {
    #[prost(string, tag = "1")]
    pub region: String,
    #[prost(uint32, tag = "2")]
    pub domicile_id: u32,
    /// As `DatabaseRegion::closed`.
    #[prost(bool, tag = "3")]
    pub closed: bool,
}
