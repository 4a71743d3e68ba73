//! The change log: what a transaction has done to the rows of one table in one domicile, in order. Since release 0.11.
//!
//! Versions hold only the net effect of a commit, but a change stream must repeat every statement. The coordinator therefore commits
//! a log together with the rows. Its steps are opaque here (`catalog::change_log`).
//!
//! ```text
//! log       MAGIC, transaction id (16 bytes), the coordinator's clock (12 bytes), steps
//! log key   / domicile / table / INDEX / transaction id / sequence u32
//! ```
//! A short log is stored inside the version of one of its rows, its *carrier*, so the commit touches no further range. A long one is
//! stored in parts under log keys. Garbage collection removes both kinds, and only `Changes::logs_only` returns them.

use crate::{
    Bytes, DomicileId, Key, Timestamp, TxnId, encoding,
    key::{self, IndexId, TableId},
};

/// The index of a table under which parts of logs are stored. No descriptor has it.
pub const INDEX: IndexId = 0x7FFF_FFFF;
/// No row begins with this byte.
const MAGIC: u8 = 0xFD;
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
