//! The change log: what a transaction has done to the rows of one table in one domicile, in order. Since release 0.11.
//!
//! Versions hold only the net effect of a commit, but a change stream must repeat every statement. The coordinator therefore commits
//! a log together with the rows. `catalog::change_log` gives the steps their meaning.
//!
//! ```text
//! log       MAGIC, transaction id (16 bytes), the coordinator's clock (12 bytes), steps
//! step      tag u8, number u32, length of the key u16, length of the row u32, key, row        big-endian
//! log key   / domicile / table / INDEX / transaction id / sequence u32
//! ```
//! A short log is stored inside the version of one of its rows, its *carrier*, so the commit touches no further range. A long one is
//! stored in parts under log keys. Garbage collection removes both kinds, and only `Changes::logs_only` returns them.
//! If the row of the last step is the carrier's own, it is not stored twice: the step has the length `REST`, and the row follows it.

use crate::{
    Bytes, DomicileId, Key, Timestamp, TxnId, encoding,
    key::{self, IndexId, TableId},
};

/// The index of a table under which parts of logs are stored. No descriptor has it.
pub const INDEX: IndexId = 0x7FFF_FFFF;
/// No row begins with this byte.
const MAGIC: u8 = 0xFD;
/// The length of a row that reaches to the end of the log.
const REST: u32 = u32::MAX;
pub const HEAD_BYTES: usize = 1 + 16 + Timestamp::ENCODED_LEN;

/// A parsed log, or a part of one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeLog {
    pub txn_id: TxnId,
    /// The coordinator's clock after the last step. If a step depends on another commit of the same timestamp, this is later than
    /// in all logs of that commit.
    pub clock: Timestamp,
    pub steps: Bytes,
}

impl ChangeLog {
    /// `None`: it is no log.
    pub fn parse(log: &Bytes) -> Option<ChangeLog> {
        let (txn_id, rest) = log.strip_prefix(&[MAGIC])?.split_first_chunk::<16>()?;
        let clock = Timestamp::decode(rest.get(..Timestamp::ENCODED_LEN)?).ok()?;
        Some(ChangeLog { txn_id: TxnId(*txn_id), clock, steps: log.slice(HEAD_BYTES..) })
    }
}

pub fn encode(txn_id: TxnId, clock: Timestamp, steps: &[u8]) -> Bytes {
    [&[MAGIC][..], &txn_id.0[..], &clock.encode()[..], steps].concat().into()
}

/// A step, as far as cells and coordinators know it.
#[derive(Clone, Copy)]
pub struct RawStep<'a> {
    pub tag: u8,
    pub number: u32,
    pub key: &'a [u8],
    pub row: &'a [u8],
}

impl<'a> RawStep<'a> {
    pub fn put(&self, out: &mut Vec<u8>) {
        self.put_head(out, self.row.len() as u32);
        out.extend_from_slice(self.row);
    }

    /// Appends the last step of a log, whose row is that of the carrier.
    pub fn put_without_row(&self, out: &mut Vec<u8>) {
        self.put_head(out, REST);
    }

    fn put_head(&self, out: &mut Vec<u8>, row_len: u32) {
        out.push(self.tag);
        out.extend_from_slice(&self.number.to_be_bytes());
        out.extend_from_slice(&(self.key.len() as u16).to_be_bytes());
        out.extend_from_slice(&row_len.to_be_bytes());
        out.extend_from_slice(self.key);
    }

    /// Returns the first step, and the bytes behind it.
    pub fn split(steps: &'a [u8]) -> Option<(RawStep<'a>, &'a [u8])> {
        let (step, row_len, rest) = RawStep::split_head(steps)?;
        let (row, rest) =
            rest.split_at_checked(if row_len == REST { rest.len() } else { row_len as usize })?;
        Some((RawStep { row, ..step }, rest))
    }

    fn split_head(steps: &'a [u8]) -> Option<(RawStep<'a>, u32, &'a [u8])> {
        let (&tag, rest) = steps.split_first()?;
        let (number, rest) = rest.split_first_chunk::<4>()?;
        let (key_len, rest) = rest.split_first_chunk::<2>()?;
        let (row_len, rest) = rest.split_first_chunk::<4>()?;
        let (key, rest) = rest.split_at_checked(usize::from(u16::from_be_bytes(*key_len)))?;
        Some((
            RawStep { tag, number: u32::from_be_bytes(*number), key, row: &[] },
            u32::from_be_bytes(*row_len),
            rest,
        ))
    }

    /// Returns the bytes before the last step, and that step.
    pub fn split_last(steps: &'a [u8]) -> Option<(&'a [u8], RawStep<'a>)> {
        let mut from = steps;
        loop {
            let (step, rest) = RawStep::split(from)?;
            if rest.is_empty() {
                return Some((&steps[..steps.len() - from.len()], step));
            }
            from = rest;
        }
    }
}

/// A carried log as readers get it: with the carrier's row, if the last step has left that out.
pub fn complete(log: Bytes, row: Option<&[u8]>) -> Bytes {
    let last_head = log.get(HEAD_BYTES..).and_then(|steps| {
        let (before, _) = RawStep::split_last(steps)?;
        RawStep::split_head(&steps[before.len()..])
    });
    let lacks_row = matches!(last_head, Some((_, REST, _)));
    match row {
        Some(row) if lacks_row => [&log[..], row].concat().into(),
        _ => log,
    }
}

pub fn is_log(value: &[u8]) -> bool {
    value.len() >= HEAD_BYTES && value[0] == MAGIC
}

/// The key of the part that a transaction writes with this sequence number.
pub fn log_key(domicile: DomicileId, table: TableId, txn_id: TxnId, sequence: u32) -> Key {
    let mut out = key::index_prefix(domicile, table, INDEX);
    out.extend_from_slice(&txn_id.0);
    encoding::put_u32(&mut out, sequence);
    out.into()
}

#[inline]
pub fn is_log_key(key: &[u8]) -> bool {
    key.get(8..key::INDEX_PREFIX_LEN) == Some(&INDEX.to_be_bytes()[..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_log_that_lacks_its_last_row_gets_that_of_the_carrier() {
        let (step, mut steps) = (RawStep { tag: 2, number: 1, key: b"key", row: b"row" }, Vec::new());
        step.put(&mut steps);
        let whole = encode(TxnId([7; 16]), Timestamp::ZERO, &steps);
        assert_eq!(complete(whole.clone(), Some(b"other")), whole);

        step.put_without_row(&mut steps);
        let completed = complete(encode(TxnId([7; 16]), Timestamp::ZERO, &steps), Some(b"other"));
        let (before, last) = RawStep::split_last(&completed[HEAD_BYTES..]).unwrap();
        assert_eq!((before, last.row), (&whole[HEAD_BYTES..], &b"other"[..]));
    }

    #[test]
    fn a_log_names_its_transaction() {
        let (txn_id, clock) = (TxnId([7; 16]), Timestamp::new(5, 1));
        let log = encode(txn_id, clock, b"steps");
        assert_eq!(log[..2], [0xFD, 7], "golden bytes");
        assert_eq!(ChangeLog::parse(&log), Some(ChangeLog { txn_id, clock, steps: "steps".into() }));
        assert_eq!(ChangeLog::parse(&log.slice(..HEAD_BYTES - 1)), None);

        assert!(is_log_key(&log_key(DomicileId(16), 100, txn_id, 3)));
        assert!(!is_log_key(&key::index_prefix(DomicileId(16), 100, 1)));
    }
}
