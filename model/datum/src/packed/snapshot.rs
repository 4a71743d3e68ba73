//! The types `pg_snapshot` and `txid_snapshot`: which transactions of a PostgreSQL had ended at some moment.
//!
//! Applications store and examine them. Meridian's own transactions read at a timestamp, and so have no such value.

use super::Codec;
use super::xid8::Xid8;
use crate::function::Function;
use crate::functions::args::{FromDatum, pure};
use crate::functions::f;
use crate::{Datum, TypeId as T};

pub(super) static CODEC: Codec = Codec {
    parse: |text| Snapshot::parse(text)?.pack(),
    receive: |body| Snapshot::unpack(body)?.pack(),
    text: |bytes| Some(Snapshot::unpack(bytes)?.text()),
    name: "pg_snapshot",
};

pub(crate) struct Snapshot {
    /// All transactions below it have ended.
    xmin: u64,
    /// None from it on has.
    xmax: u64,
    /// Those in between that have not, ascending.
    pub running: Vec<u64>,
}

impl Snapshot {
    fn parse(text: &str) -> Option<Snapshot> {
        let (xmin, rest) = text.split_once(':')?;
        let (xmax, list) = rest.split_once(':')?;
        let number = |digits: &str| digits.trim_start().parse::<u64>().ok();
        let running = list.split_terminator(',').map(number).collect::<Option<Vec<u64>>>()?;
        Some(Snapshot { xmin: number(xmin)?, xmax: number(xmax)?, running })
    }

    fn text(&self) -> String {
        let running: Vec<String> = self.running.iter().map(u64::to_string).collect();
        format!("{}:{}:{}", self.xmin, self.xmax, running.join(","))
    }

    /// The count of the running ones, then all numbers. `None`: they are out of order.
    fn pack(mut self) -> Option<Vec<u8>> {
        self.running.dedup();
        let is_ordered = (1..=self.xmax).contains(&self.xmin)
            && self.running.is_sorted()
            && self.running.iter().all(|id| (self.xmin..self.xmax).contains(id));

        let mut bytes = u32::try_from(self.running.len()).ok()?.to_be_bytes().to_vec();
        bytes.extend([self.xmin, self.xmax].into_iter().chain(self.running).flat_map(u64::to_be_bytes));
        is_ordered.then_some(bytes)
    }

    fn unpack(bytes: &[u8]) -> Option<Snapshot> {
        let (count, numbers) = bytes.split_first_chunk::<4>()?;
        let ([xmin, xmax, running @ ..], []) = numbers.as_chunks::<8>() else { return None };
        (running.len() == u32::from_be_bytes(*count) as usize).then(|| Snapshot {
            xmin: u64::from_be_bytes(*xmin),
            xmax: u64::from_be_bytes(*xmax),
            running: running.iter().copied().map(u64::from_be_bytes).collect(),
        })
    }

    fn sees(&self, id: u64) -> bool {
        id < self.xmax && self.running.binary_search(&id).is_err()
    }
}

impl FromDatum<'_> for Snapshot {
    fn from_datum(datum: &Datum) -> Option<Self> {
        match datum {
            Datum::Packed(T::PG_SNAPSHOT | T::TXID_SNAPSHOT, bytes) => Snapshot::unpack(bytes),
            _ => None,
        }
    }
}

pub(crate) static FUNCTIONS: &[Function] = &[
    f(5062, "pg_snapshot_xmin", &[T::PG_SNAPSHOT], T::XID8, pure!(|s: Snapshot| Xid8(s.xmin))),
    f(5063, "pg_snapshot_xmax", &[T::PG_SNAPSHOT], T::XID8, pure!(|s: Snapshot| Xid8(s.xmax))),
    f(
        5065,
        "pg_visible_in_snapshot",
        &[T::XID8, T::PG_SNAPSHOT],
        T::BOOL,
        pure!(|id: Xid8, s: Snapshot| s.sees(id.0)),
    ),
    f(2945, "txid_snapshot_xmin", &[T::TXID_SNAPSHOT], T::INT8, pure!(|s: Snapshot| s.xmin.cast_signed())),
    f(2946, "txid_snapshot_xmax", &[T::TXID_SNAPSHOT], T::INT8, pure!(|s: Snapshot| s.xmax.cast_signed())),
    f(
        2948,
        "txid_visible_in_snapshot",
        &[T::INT8, T::TXID_SNAPSHOT],
        T::BOOL,
        pure!(|id: i64, s: Snapshot| s.sees(id.cast_unsigned())),
    ),
];
