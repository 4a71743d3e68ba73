//! The steps of a change log (`kv::change_log`): one for each row that a statement has written, with its entry in the primary index.
//!
//! A step of the kind `DESCRIPTOR` is no change: its row is the descriptor by which the following steps were written.

use crate::storage::ReplicaIdentity;
use crate::{CatalogError, TableDescriptor, row};
use kv::change_log::{ChangeLog, HEAD_BYTES, RawStep};
use kv::large::RowView;
use kv::{Bytes, Key};
use prost::Message;

const DESCRIPTOR: u8 = 0;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StepKind {
    /// The row before the update of the same number. It is absent if that keeps the key and a replica identity other than FULL.
    /// If the row moves to another domicile, the step is in the log of the old one, and the new one has it without key and row.
    Before,
    Insert,
    Update,
    Delete,
    /// The update of the same number takes a unique value that a later one frees. The key is the number from which it is free.
    Postponed,
    /// All tables of the statement have the same number.
    Truncate {
        cascades: bool,
        restarts_identity: bool,
    },
}

impl StepKind {
    fn tag(self) -> u8 {
        match self {
            StepKind::Before => 1,
            StepKind::Insert => 2,
            StepKind::Update => 3,
            StepKind::Delete => 4,
            StepKind::Postponed => 5,
            StepKind::Truncate { cascades, restarts_identity } => {
                8 + u8::from(cascades) + 2 * u8::from(restarts_identity)
            }
        }
    }

    fn of_tag(tag: u8) -> Option<StepKind> {
        Some(match tag {
            1 => StepKind::Before,
            2 => StepKind::Insert,
            3 => StepKind::Update,
            4 => StepKind::Delete,
            5 => StepKind::Postponed,
            8..=11 => StepKind::Truncate { cascades: tag & 1 != 0, restarts_identity: tag & 2 != 0 },
            _ => return None,
        })
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    pub kind: StepKind,
    /// Ascends with the changes of a transaction, over all tables and domiciles.
    pub number: u32,
    /// The key in the primary index. For a truncation, the table's position in the statement, and `truncated_ancestors`.
    pub key: Key,
    /// The value in the primary index. An old row has only the columns of the replica identity. A new row may have
    /// references (`kv::large`).
    pub row: Bytes,
    /// The table as the statement saw it (`decode_descriptor`), if the transaction had changed it by then. Otherwise the statement saw
    /// the table as it was just before the commit.
    pub descriptor: Option<Bytes>,
}

impl Step {
    /// The number that `Postponed` and `Truncate` have in place of a key.
    pub fn argument(&self) -> Option<u32> {
        self.key.first_chunk::<4>().copied().map(u32::from_be_bytes)
    }

    /// For a truncation, the position and id of each partitioned table above this one that the statement has also truncated.
    pub fn truncated_ancestors(&self) -> Vec<(u32, u32)> {
        let (numbers, _) = self.key.get(4..).unwrap_or_default().as_chunks::<4>();
        numbers
            .chunks_exact(2)
            .map(|pair| (u32::from_be_bytes(pair[0]), u32::from_be_bytes(pair[1])))
            .collect()
    }
}

/// The columns that the log keeps of an old row, besides its key.
pub enum OldColumns {
    All,
    /// The positions of the replica identity.
    Identity(Vec<usize>),
}

impl OldColumns {
    /// `None`: the table logs nothing.
    pub fn of(table: &TableDescriptor) -> Option<OldColumns> {
        let position = |id: u32| table.columns.iter().position(|column| column.id == id);
        table.logs_changes.then(|| match table.replica_identity() {
            ReplicaIdentity::Full => OldColumns::All,
            _ => OldColumns::Identity(table.identity_columns().filter_map(|key| position(key.id)).collect()),
        })
    }
}

/// Iterates over the steps of a log.
pub struct Steps {
    table_id: u32,
    rest: Bytes,
    descriptor: Option<Bytes>,
}

impl Steps {
    pub fn of(table_id: u32, log: &ChangeLog) -> Steps {
        Steps { table_id, rest: log.steps.clone(), descriptor: None }
    }

    fn next_step(&mut self) -> Option<Step> {
        loop {
            let all = std::mem::take(&mut self.rest);
            let (raw, rest) = RawStep::split(&all)?;
            let kind = StepKind::of_tag(raw.tag);
            if kind.is_none() && raw.tag != DESCRIPTOR {
                return None;
            }

            let (key, row) = (all.slice_ref(raw.key), all.slice_ref(raw.row));
            self.rest = all.slice_ref(rest);
            match kind {
                Some(kind) => {
                    return Some(Step {
                        kind,
                        number: raw.number,
                        key,
                        row,
                        descriptor: self.descriptor.clone(),
                    });
                }
                None => self.descriptor = Some(row),
            }
        }
    }
}

impl Iterator for Steps {
    type Item = Result<Step, CatalogError>;

    fn next(&mut self) -> Option<Self::Item> {
        let table = self.table_id;
        let malformed = || CatalogError::MalformedRow { table, why: "its change log is torn".to_owned() };
        (!self.rest.is_empty()).then(|| self.next_step().ok_or_else(malformed))
    }
}

/// # Errors
/// `MalformedDescriptor`: the log is corrupt.
pub fn decode_descriptor(id: u32, bytes: &[u8]) -> Result<TableDescriptor, CatalogError> {
    TableDescriptor::decode(bytes)
        .map_err(|error| CatalogError::MalformedDescriptor { id, why: error.to_string() })
}

pub fn put_step(out: &mut Vec<u8>, kind: StepKind, number: u32, key: &[u8], row: &[u8]) {
    RawStep { tag: kind.tag(), number, key, row }.put(out);
}

/// Another step must follow.
pub fn put_descriptor(out: &mut Vec<u8>, table: &TableDescriptor) {
    let row = table.encode_to_vec();
    RawStep { tag: DESCRIPTOR, number: 0, key: &[], row: &row }.put(out);
}

/// The only step of a transaction that leaves its row to the carrier.
pub fn lone_step(kind: StepKind, key: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    RawStep { tag: kind.tag(), number: 0, key, row: &[] }.put_without_row(&mut out);
    out
}

/// A log whose rows have no other columns than these (ids, ascending); `None`: it is no log.
pub fn keep_columns(log: &[u8], ids: &[u32]) -> Option<Bytes> {
    let (head, mut rest) = log.split_at_checked(HEAD_BYTES)?;
    let mut out = head.to_vec();
    while !rest.is_empty() {
        let raw;
        (raw, rest) = RawStep::split(rest)?;
        let row = match raw.tag == DESCRIPTOR || raw.row.is_empty() {
            true => Bytes::copy_from_slice(raw.row),
            false => row::keep_columns_and_references(&RowView::of(raw.key, raw.row), ids)?,
        };
        RawStep { row: &row, ..raw }.put(&mut out);
    }
    Some(out.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use kv::{Timestamp, TxnId};

    /// A row whose columns 1 and 2 are both 7.
    fn two_columns() -> Vec<u8> {
        let mut row = vec![1];
        for _ in 0..2 {
            row.push(1);
            datum::value_format::encode(&mut row, &datum::Datum::Int4(7));
        }
        row
    }

    fn read(log: &Bytes) -> Result<Vec<Step>, CatalogError> {
        Steps::of(100, &ChangeLog::parse(log).unwrap()).collect()
    }

    #[test]
    fn steps_come_back_in_order_and_without_the_columns_that_must_stay() {
        let (row, table) = (two_columns(), TableDescriptor { name: "t".into(), ..Default::default() });
        let truncate = StepKind::Truncate { cascades: false, restarts_identity: true };
        let mut steps = Vec::new();
        put_step(&mut steps, StepKind::Insert, 4, b"key", &row);
        put_descriptor(&mut steps, &table);
        put_step(&mut steps, truncate, 5, b"k", &[]);
        steps.extend(lone_step(StepKind::Update, b"key"));
        steps.extend(&row);
        assert_eq!(steps[..8], [2, 0, 0, 0, 4, 0, 3, 0], "golden bytes");

        let log = kv::change_log::encode(TxnId([1; 16]), Timestamp::ZERO, &steps);
        let whole = read(&log).unwrap();
        let heads: Vec<_> = whole.iter().map(|step| (step.kind, step.number, step.row.len())).collect();
        assert_eq!(
            heads,
            [(StepKind::Insert, 4, row.len()), (truncate, 5, 0), (StepKind::Update, 0, row.len())]
        );
        assert_eq!(whole[0].descriptor, None);
        assert_eq!(decode_descriptor(100, whole[2].descriptor.as_ref().unwrap()).unwrap(), table);

        let (trimmed, kept) =
            (read(&keep_columns(&log, &[2]).unwrap()).unwrap(), row::keep_columns(&row, &[2]));
        assert_eq!([Some(trimmed[0].row.clone()), Some(trimmed[2].row.clone())], [kept.clone(), kept]);
        assert!(read(&log.slice(..HEAD_BYTES + 12)).is_err());
    }
}
