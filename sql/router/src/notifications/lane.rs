//! Where notifications lie, and their stored form.
//!
//! ```text
//! / domicile / 6 / audience / database / date / transaction / number  ->  the sender's process id, channels and payloads
//! ```
//! A *lane* is all up to the date, and the rest is the key of a dated row (`txn::DatedRow`). A database has an open lane in each of
//! its domiciles but the GLOBAL one, so a transaction that notifies stays within the domicile that it writes.

use catalog::DatabaseDescriptor;
use kv::{Bytes, DomicileId, Key, Span, encoding, key};
use prost::Message;
use std::collections::BTreeSet;
use txn::DatedRow;

/// Bytes of one row, about.
const ROW_BYTES_MAX: usize = 256 << 10;
/// What a notification costs in memory beside its texts.
const OVERHEAD_BYTES: usize = 64;

/// Which routers read a lane. It is the index in the key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Audience {
    All = 1,
    /// Those of the regions in which the domicile's rows may be shown.
    Confined = 2,
}

/// See the module.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Lane {
    pub database_id: u32,
    pub domicile: DomicileId,
    pub audience: Audience,
}

impl Lane {
    /// The lanes that a router of `region` reads.
    pub fn all_for(database_id: u32, database: &DatabaseDescriptor, region: &str) -> Vec<Lane> {
        let lanes = domiciles(database).flat_map(|domicile| {
            [Audience::All, Audience::Confined].map(|audience| Lane { database_id, domicile, audience })
        });
        let is_written =
            |lane: &Lane| lane.audience == Audience::All || database.reach(lane.domicile).is_confined();
        lanes.filter(|lane| is_written(lane) && lane.is_readable(database, region)).collect()
    }

    pub fn is_readable(&self, database: &DatabaseDescriptor, region: &str) -> bool {
        domiciles(database).any(|domicile| domicile == self.domicile)
            && (self.audience == Audience::All || !database.hides(self.domicile, region))
    }

    /// The open lane for a transaction that has `written` some domiciles at a router of `region`.
    pub fn for_writer(
        database_id: u32,
        database: &DatabaseDescriptor,
        written: &BTreeSet<DomicileId>,
        region: &str,
    ) -> Lane {
        let (primary, open) =
            (DomicileId(database.domicile_id), database.regions.iter().filter(|r| !r.closed));
        let mut usable = std::iter::once(primary).chain(open.clone().map(|r| DomicileId(r.domicile_id)));
        let near = open.filter(|r| r.name == region).map(|r| DomicileId(r.domicile_id)).next();

        let domicile = usable.find(|domicile| written.contains(domicile)).or(near).unwrap_or(primary);
        Lane { database_id, domicile, audience: Audience::All }
    }

    fn prefix(&self) -> Vec<u8> {
        let mut out = key::index_prefix(self.domicile, key::TABLE_NOTIFICATION, self.audience as u32);
        encoding::put_u32(&mut out, self.database_id);
        out
    }

    /// The rows whose dates lie in `dates_ns`.
    pub fn span(&self, dates_ns: std::ops::Range<u64>) -> Span {
        let at = |date_ns: u64| Key::from([&self.prefix()[..], &date_ns.to_be_bytes()].concat());
        Span::new(at(dates_ns.start), at(dates_ns.end))
    }
}

fn domiciles(database: &DatabaseDescriptor) -> impl Iterator<Item = DomicileId> {
    std::iter::once(database.domicile_id)
        .chain(database.regions.iter().map(|r| r.domicile_id))
        .map(DomicileId)
}

/// The date in a key of a lane, and what follows it: the transaction and the row's number in it.
pub fn split_key(key: &Key) -> Option<(u64, Bytes)> {
    const LANE_BYTES: usize = key::INDEX_PREFIX_LEN + 4;
    let date = key.get(LANE_BYTES..)?.first_chunk::<8>()?;
    Some((u64::from_be_bytes(*date), key.slice(LANE_BYTES + 8..)))
}

/// What NOTIFY says.
#[derive(Clone, PartialEq, Eq, Hash, Message)]
pub struct Notification {
    #[prost(string, tag = 1)]
    pub channel: String,
    #[prost(string, tag = 2)]
    pub payload: String,
}

impl Notification {
    pub fn bytes(&self) -> usize {
        self.channel.len() + self.payload.len() + OVERHEAD_BYTES
    }
}

/// The value of a row.
#[derive(Clone, PartialEq, Message)]
pub struct Stored {
    #[prost(int32, tag = 1)]
    pub pid: i32,
    #[prost(message, repeated, tag = 2)]
    pub notifications: Vec<Notification>,
}

impl Stored {
    pub fn bytes(&self) -> usize {
        self.notifications.iter().map(Notification::bytes).sum()
    }
}

/// The rows for the notifications of one transaction. Their numbers keep its order over all lanes.
pub fn rows_of(pid: i32, notifications: impl Iterator<Item = (Lane, Notification)>) -> Vec<DatedRow> {
    let mut rows: Vec<(Lane, Stored)> = Vec::new();
    let mut bytes = 0;
    for (lane, notification) in notifications {
        bytes += notification.bytes();
        match rows.last_mut() {
            Some((last, row)) if *last == lane && bytes <= ROW_BYTES_MAX => {
                row.notifications.push(notification)
            }
            _ => {
                bytes = notification.bytes();
                rows.push((lane, Stored { pid, notifications: vec![notification] }));
            }
        }
    }

    let dated = |(lane, row): (Lane, Stored)| DatedRow {
        prefix: lane.prefix().into(),
        value: row.encode_to_vec().into(),
    };
    rows.into_iter().map(dated).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use catalog::{DatabaseRegion, SuperRegion};

    #[test]
    fn only_members_read_the_confined_lanes_of_a_super_region() {
        for (is_placement_restricted, of_outsider) in [(false, vec![]), (true, vec![13])] {
            let region = |name: &str, domicile_id| DatabaseRegion {
                name: name.into(),
                domicile_id,
                ..Default::default()
            };
            let members = vec!["de".to_owned(), "fr".to_owned()];
            let database = DatabaseDescriptor {
                domicile_id: 10,
                primary_region: "de".into(),
                regions: vec![region("de", 11), region("fr", 12), region("us", 13)],
                super_regions: vec![SuperRegion { regions: members, ..Default::default() }],
                is_placement_restricted,
                ..Default::default()
            };

            let confined = |region: &str| -> Vec<u32> {
                let lanes = Lane::all_for(1, &database, region).into_iter();
                lanes.filter(|lane| lane.audience == Audience::Confined).map(|lane| lane.domicile.0).collect()
            };
            assert_eq!(confined("fr"), [10, 11, 12]);
            assert_eq!(confined("us"), of_outsider);
        }
    }
}
