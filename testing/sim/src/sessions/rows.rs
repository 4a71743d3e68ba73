//! The few rows that all sessions fight over, and the receipts that tell whether and when a transaction has committed.

use crate::cluster::{HIDDEN, OPEN};
use kv::{Bytes, DomicileId, Key, Span, key};
use rand::{RngExt, rngs::StdRng};

pub const DOMICILES: [DomicileId; 2] = [OPEN, HIDDEN];
/// Rows in each domicile.
const ROWS: u8 = 4;
const TABLE: key::TableId = 150;
const RECEIPTS: key::TableId = 151;

/// What a row holds. Each write has a value of its own.
pub type Value = Option<u64>;

pub fn encode(value: u64) -> Bytes {
    Bytes::copy_from_slice(&value.to_be_bytes())
}

/// The number in the last eight bytes.
pub fn decode(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Row(pub DomicileId, u8);

impl Row {
    pub fn all() -> impl Iterator<Item = Row> {
        DOMICILES.into_iter().flat_map(|domicile| (0..ROWS).map(move |id| Row(domicile, id)))
    }

    pub fn draw(rng: &mut StdRng) -> Row {
        Row(DOMICILES[rng.random_range(0..DOMICILES.len())], rng.random_range(0..ROWS))
    }

    pub fn twins(self) -> [Row; 2] {
        DOMICILES.map(|domicile| Row(domicile, self.1))
    }

    pub fn key(self) -> Key {
        let mut key = key::index_prefix(self.0, TABLE, 1);
        key.extend(u64::from(self.1).to_be_bytes());
        key.into()
    }

    /// All rows of its domicile.
    pub fn table(self) -> Span {
        key::index_span(self.0, TABLE, 1)
    }
}

pub fn receipt(domicile: DomicileId, number: u64) -> Key {
    let mut key = key::index_prefix(domicile, RECEIPTS, 1);
    key.extend(number.to_be_bytes());
    key.into()
}

/// The rows and the receipts of a domicile.
pub fn span(domicile: DomicileId) -> Span {
    Span::new(key::index_prefix(domicile, TABLE, 1), receipts(domicile).end)
}

pub fn receipts(domicile: DomicileId) -> Span {
    key::index_span(domicile, RECEIPTS, 1)
}
