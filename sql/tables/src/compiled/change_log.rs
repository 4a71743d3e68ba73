//! Writes the changes of a table's rows to its change log (`catalog::change_log`).

use super::rewrite::draft::is_same;
use super::row_entries::RowEntries;
use super::table::TableCodec;
use catalog::TableDescriptor;
use catalog::change_log::{OldColumns, StepKind, put_descriptor, put_step};
use catalog::publication::lineage;
use datum::Datum;
use kv::{DomicileId, key};
use planner::TableRef;
use std::collections::BTreeMap;
use txn::Transaction;

/// Identifies a change in the change log of its table.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LoggedChange {
    pub domicile: DomicileId,
    pub number: u32,
}

impl TableCodec {
    /// For writes that change no row of the table as its users see it.
    pub fn without_log(mut self) -> TableCodec {
        self.logged = None;
        self
    }

    pub(super) fn logs_whole_old_rows(&self) -> bool {
        matches!(self.logged, Some(OldColumns::All))
    }

    /// Logs a change after its first write. An old row comes with the keys of its primary index, and a new one with the entries.
    /// Returns where the new row was logged.
    pub(super) fn log(
        &self,
        txn: &Transaction,
        old: Option<(&[Datum], &RowEntries)>,
        new: Option<(&[Datum], &RowEntries)>,
    ) -> Option<LoggedChange> {
        let old_columns = self.logged.as_ref()?;
        let old = old.and_then(|(row, entries)| Some((row, entries.keys().next()?)));
        let new = new.and_then(|(row, entries)| Some((row, entries.iter().next()?)));

        let number = txn.number_change();
        let log = |home: &[u8], kind: StepKind, key: &[u8], row: &[u8]| {
            log_step(txn, &self.table, domicile_of(home), |out| put_step(out, kind, number, key, row));
        };
        match (old, new) {
            (None, None) => {}
            (None, Some((_, (key, value)))) => log(key, StepKind::Insert, key, value),
            (Some((row, key)), None) => log(key, StepKind::Delete, key, &self.old_value(old_columns, row)),
            (Some((old, old_key)), Some((new, (key, value)))) => {
                let has_moved = domicile_of(old_key) != domicile_of(key);
                let old_columns = match old_columns {
                    // A job moves rows that no statement could update in a published table, and consumers must find them.
                    OldColumns::Identity(positions) if has_moved && positions.is_empty() => &OldColumns::All,
                    other => other,
                };
                let keeps_identity = matches!(old_columns, OldColumns::Identity(positions)
                    if old_key == key && positions.iter().all(|at| is_same(&old[*at], &new[*at])));

                if !keeps_identity {
                    log(old_key, StepKind::Before, old_key, &self.old_value(old_columns, old));
                }
                if has_moved {
                    log(key, StepKind::Before, &[], &[]);
                }
                log(key, StepKind::Update, key, value);
            }
        }
        new.map(|(_, (key, _))| LoggedChange { domicile: domicile_of(key), number })
    }

    fn old_value(&self, columns: &OldColumns, row: &[Datum]) -> kv::Bytes {
        let OldColumns::Identity(positions) = columns else { return self.primary().encode_value(row) };
        let mut identity = vec![Datum::Null; row.len()];
        positions.iter().for_each(|at| identity[*at] = row[*at].clone());
        self.primary().encode_value(&identity)
    }
}

/// Logs that one statement has emptied these tables. `kind` is a truncation.
pub fn log_truncation(txn: &Transaction, tables: &[TableRef], kind: StepKind) {
    if tables.iter().all(|table| !table.descriptor.logs_changes) {
        return;
    }

    let by_id: BTreeMap<u32, (u32, &TableDescriptor)> = tables
        .iter()
        .zip(0u32..)
        .map(|(table, position)| (table.id, (position, &*table.descriptor)))
        .collect();
    txn.log_without_writes(|number| {
        for table in tables.iter().filter(|table| table.descriptor.logs_changes) {
            let mut key = by_id[&table.id].0.to_be_bytes().to_vec();
            for (id, _) in lineage(table.id, |id| by_id.get(&id).map(|(_, own)| *own)).into_iter().skip(1) {
                key.extend(by_id[&id].0.to_be_bytes());
                key.extend(id.to_be_bytes());
            }
            for domicile in table.descriptor.primary.domiciles() {
                log_step(txn, table, domicile, |out| put_step(out, kind, number, &key, &[]));
            }
        }
    });
}

pub(super) fn log_step(
    txn: &Transaction,
    table: &TableRef,
    domicile: DomicileId,
    put: impl FnOnce(&mut Vec<u8>),
) {
    txn.log_change(domicile, table.id, |out, needs_descriptor| {
        if needs_descriptor {
            put_descriptor(out, &table.descriptor);
        }
        put(out);
    });
}

fn domicile_of(entry: &[u8]) -> DomicileId {
    key::domicile_of(entry).expect("the row codec has made the key")
}
