//! Judges what sessions saw and were told: the order of the commit timestamps must explain every read.

use super::rows::{Row, Value};
use kv::Timestamp;
use std::{collections::BTreeMap, time::Duration};

/// What the client was told at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Told {
    Committed(Timestamp),
    /// It was prepared and then committed, at a timestamp that only its receipt tells.
    CommittedLater,
    Cancelled,
    Failed,
    Unknown,
}

/// A transaction that tried to commit.
#[derive(Clone, Debug)]
pub struct Record {
    pub number: u64,
    /// What it saw of other transactions, also in parts that it rolled back.
    pub reads: Vec<(Row, Value)>,
    pub writes: BTreeMap<Row, Value>,
    pub told: Told,
    /// Virtual time.
    pub began: Duration,
    pub ended: Duration,
}

type Versions<'a> = BTreeMap<(Row, Timestamp), &'a Record>;

/// `receipts`: the commit timestamps of the transactions whose writes are stored, by number.
///
/// # Errors
/// The first broken promise.
pub fn check(records: &[Record], receipts: &BTreeMap<u64, Timestamp>) -> Result<(), String> {
    let mut committed = Vec::new();
    for record in records {
        committed.extend(commit_ts(record, receipts.get(&record.number).copied())?.map(|at| (at, record)));
    }

    let mut versions = Versions::new();
    for (at, record) in &committed {
        for row in record.writes.keys() {
            if let Some(other) = versions.insert((*row, *at), record) {
                return Err(format!("not serializable: {record:?} and {other:?} both wrote {row:?} at {at}"));
            }
        }
    }
    committed.iter().try_for_each(|(at, record)| check_reads(record, *at, &versions))
}

fn commit_ts(record: &Record, receipt: Option<Timestamp>) -> Result<Option<Timestamp>, String> {
    match (record.told, receipt) {
        (Told::Committed(at), _) if record.writes.is_empty() || receipt == Some(at) => Ok(Some(at)),
        (Told::CommittedLater, Some(at)) => Ok(Some(at)),
        (Told::Committed(_) | Told::CommittedLater, _) => {
            Err(format!("an acknowledged commit is stored at {receipt:?}: {record:?}"))
        }
        (Told::Cancelled, Some(at)) => Err(format!("a cancelled transaction committed at {at}: {record:?}")),
        (Told::Failed, Some(at)) => Err(format!("a failed transaction committed at {at}: {record:?}")),
        (Told::Cancelled | Told::Failed | Told::Unknown, _) => Ok(receipt),
    }
}

fn check_reads(reader: &Record, at: Timestamp, versions: &Versions<'_>) -> Result<(), String> {
    for &(row, seen) in &reader.reads {
        let mut earlier = versions.range((row, Timestamp::ZERO)..=(row, at)).map(|(_, writer)| writer);
        let writer = earlier.rfind(|writer| writer.number != reader.number);
        if seen != writer.and_then(|writer| writer.writes[&row]) {
            return Err(format!(
                "not serializable: at {at}, {reader:?} saw {seen:?} in {row:?} after {writer:?}"
            ));
        }

        let mut later = versions.range((row, at.next())..=(row, Timestamp::MAX)).map(|(_, writer)| writer);
        if let Some(missed) = later
            .find(|w| matches!(w.told, Told::Committed(_) | Told::CommittedLater) && w.ended < reader.began)
        {
            return Err(format!("a stale read of {row:?}: {reader:?} began after {missed:?}"));
        }
    }
    Ok(())
}
