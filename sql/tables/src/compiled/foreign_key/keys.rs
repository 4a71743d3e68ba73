//! Lists of keys that wait for a check or an action, packed into a few bytes each.

use crate::error::{SqlError, SqlResult, SqlState};
use datum::{Datum, value_format};
use kv::DomicileId;
use std::ops::Range;
use txn::{Ticket, Transaction};

/// The values of a foreign key's columns in one row, in the constraint's order.
pub type KeyValues = Vec<Datum>;

/// Bytes of one list: some 15 million uuids, or 50 million integers.
const LIST_BYTES_MAX: usize = 256 << 20;
/// Packed bytes that are unpacked at once. A child table without an index is read once for each such batch.
const BATCH_BYTES: usize = 256 << 10;
/// No value begins with this byte. Domicile and sequence number of a ticket follow it.
const TICKET: u8 = 0xFF;

/// Keys of one width, in the order in which they came. A position in it is a count of bytes.
///
/// A ticket in the list stands for a batch of keys that are parked in another region.
#[derive(Clone)]
pub struct KeyList {
    width: usize,
    bytes: Vec<u8>,
}

impl KeyList {
    pub fn new(width: usize) -> KeyList {
        KeyList { width, bytes: Vec::new() }
    }

    /// A list that holds only tickets.
    pub fn of_tickets(tickets: &[Ticket]) -> KeyList {
        let mut list = KeyList::new(1);
        tickets.iter().for_each(|ticket| list.push_ticket(*ticket));
        list
    }

    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// The position behind the last key.
    pub fn end(&self) -> usize {
        self.bytes.len()
    }

    /// # Errors
    /// 54000: the list is full.
    pub fn push<'v>(&mut self, key: impl IntoIterator<Item = &'v Datum>) -> SqlResult<()> {
        key.into_iter().for_each(|value| value_format::encode_named(&mut self.bytes, value));
        check_size(self.bytes.len())
    }

    /// # Errors
    /// As `push`.
    pub fn append(&mut self, other: &KeyList) -> SqlResult<()> {
        self.append_packed(&other.bytes)
    }

    /// # Errors
    /// As `push`.
    pub fn append_packed(&mut self, packed: &[u8]) -> SqlResult<()> {
        check_size(self.bytes.len() + packed.len())?;
        self.bytes.extend_from_slice(packed);
        Ok(())
    }

    pub fn into_packed(self) -> Vec<u8> {
        self.bytes
    }

    /// The keys and tickets of a short packed list.
    ///
    /// # Errors
    /// As `Batches::unpack`.
    pub fn unpack_all(width: usize, packed: &[u8]) -> SqlResult<(Vec<KeyValues>, Vec<Ticket>)> {
        let (mut batches, mut keys) = (Batches { width, rest: packed, tickets: Vec::new() }, Vec::new());
        while let Some(batch) = batches.unpack()? {
            keys.extend(batch);
        }
        Ok((keys, batches.tickets))
    }

    pub fn push_ticket(&mut self, ticket: Ticket) {
        self.bytes.push(TICKET);
        kv::encoding::put_u32(&mut self.bytes, ticket.domicile.0);
        kv::encoding::put_u32(&mut self.bytes, ticket.sequence);
    }

    /// Parks the keys in a domicile, and gives a list that holds only tickets.
    ///
    /// # Errors
    /// As writes of the transaction.
    pub async fn park(&self, txn: &Transaction, domicile: DomicileId) -> SqlResult<KeyList> {
        let (mut tickets, mut batches) = (KeyList::new(self.width), self.batches());
        while let Some(keys) = batches.unpack()? {
            let mut batch = KeyList::new(self.width);
            keys.iter().try_for_each(|key| batch.push(key))?;
            tickets.push_ticket(txn.park(domicile, batch.bytes.into()).await?);
        }

        batches.tickets.into_iter().for_each(|ticket| tickets.push_ticket(ticket));
        Ok(tickets)
    }

    /// A copy of the keys from a position on.
    pub fn since(&self, position: usize) -> KeyList {
        KeyList { width: self.width, bytes: self.bytes[position..].to_vec() }
    }

    /// A copy of the keys between two positions.
    pub fn part(&self, positions: Range<usize>) -> KeyList {
        KeyList { width: self.width, bytes: self.bytes[positions].to_vec() }
    }

    pub fn truncate(&mut self, position: usize) {
        self.bytes.truncate(position);
    }

    pub fn batches(&self) -> Batches<'_> {
        Batches { width: self.width, rest: &self.bytes, tickets: Vec::new() }
    }
}

fn check_size(bytes: usize) -> SqlResult<()> {
    if bytes <= LIST_BYTES_MAX {
        return Ok(());
    }
    let text = format!("keys that wait for a foreign key take {bytes} bytes, more than {LIST_BYTES_MAX}");
    Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text).with_hint(
        "Change fewer rows in one statement, and check deferred constraints earlier by SET CONSTRAINTS ... IMMEDIATE.",
    ))
}

/// Unpacks a list batch by batch.
pub struct Batches<'l> {
    width: usize,
    rest: &'l [u8],
    /// The tickets that it has passed. The caller must see to them after the last batch.
    pub tickets: Vec<Ticket>,
}

impl Batches<'_> {
    /// # Errors
    /// The bytes are no values: a bug.
    pub fn unpack(&mut self) -> SqlResult<Option<Vec<KeyValues>>> {
        let stop = self.rest.len().saturating_sub(BATCH_BYTES);
        let mut batch = Vec::new();
        while self.rest.len() > stop || batch.is_empty() && !self.rest.is_empty() {
            if let Some(rest) = self.rest.strip_prefix(&[TICKET]) {
                self.rest = rest;
                let mut number = || kv::encoding::take_u32(&mut self.rest).map_err(SqlError::internal);
                self.tickets.push(Ticket { domicile: DomicileId(number()?), sequence: number()? });
                continue;
            }
            batch.push(
                (0..self.width).map(|_| value_format::decode(&mut self.rest)).collect::<Result<_, _>>()?,
            );
        }
        Ok((!batch.is_empty()).then_some(batch))
    }
}
