//! Collects a transaction's change logs (`kv::change_log`), and commits them with its rows.
//!
//! ```text
//! open      steps are appended in memory, to one log for each domicile and table
//! sealed    a statement, a savepoint, a flush or their size turns the open logs into ordinary writes of log keys
//! carried   a commit without intents joins the sealed parts of a short log, and attaches them to a write of the primary index
//! ```
//! Rollbacks, flushes, remote tasks and prepared transactions thus treat a log like any other write.

use crate::{Transaction, buffer::BufferedWrite, coordinator::Coordinator};
use kv::{
    Bytes, DomicileId,
    change_log::{self, ChangeLog, HEAD_BYTES, RawStep, is_log_key},
    key::{self, INDEX_PREFIX_LEN, TableId},
};
use std::collections::BTreeMap;

/// The open logs are sealed when they have so many bytes together.
const OPEN_BYTES_MAX: usize = 256 << 10;
/// The longest log that a row carries. Every read of that row passes it until garbage collection.
const CARRIED_BYTES_MAX: usize = 256 << 10;
/// Bytes of `/ domicile / table`.
const TABLE_PREFIX_LEN: usize = 8;

impl Transaction {
    /// The number of a change whose first write has just been made. It exceeds those of all earlier changes, in remote tasks too.
    pub fn number_change(&self) -> u32 {
        let state = &mut *self.inner.state.lock();
        if let Some(reserved) = state.logs.next_number.take() {
            return reserved;
        }

        // Most changes share the number of their write, so that a statement's writes can still be counted by sequence numbers.
        if state.sequences.last() <= state.logs.last_number {
            state.sequences.next();
        }
        state.logs.last_number = state.sequences.last();
        state.logs.last_number
    }

    /// Reserves consecutive numbers for changes that will be written in another order, and returns the first.
    pub fn reserve_change_numbers(&self, count: u32) -> u32 {
        let state = &mut *self.inner.state.lock();
        let first = state.sequences.last() + 1;
        state.sequences.reserve_to(first - 1 + count);
        state.logs.last_number = state.sequences.last();
        first
    }

    /// Makes the next `number_change` return a reserved number. The caller withdraws that if no change follows.
    pub fn number_next_change(&self, reserved: Option<u32>) {
        self.inner.state.lock().logs.next_number = reserved;
    }

    /// Appends to the change log of a table. `put` is told whether the table's descriptor must come first: the transaction has changed
    /// it, and the log begins a new part. It must not use the transaction.
    pub fn log_change(&self, domicile: DomicileId, table: TableId, put: impl FnOnce(&mut Vec<u8>, bool)) {
        let state = &mut *self.inner.state.lock();
        let logs = &mut state.logs;
        logs.count += 1;
        let steps = logs.steps.entry((domicile, table)).or_default();
        let before = steps.len();
        put(steps, before == 0 && logs.altered.contains(&table));
        logs.bytes += steps.len() - before;

        if logs.bytes >= OPEN_BYTES_MAX {
            state.seal_logs(self.inner.id, &self.inner.services.clock);
        }
    }

    /// Grows with every logged step, and with every remote task that may have logged one. A rollback does not lower it.
    pub fn logged_count(&self) -> u64 {
        self.inner.state.lock().logs.count
    }

    /// Logs changes that have no write of their own. `log` gets their number, and calls `log_change`.
    pub fn log_without_writes(&self, log: impl FnOnce(u32)) {
        let number = self.inner.state.lock().sequences.next();
        log(number);

        let state = &mut *self.inner.state.lock();
        state.raise_to_write_floor();
        state.seal_logs(self.inner.id, &self.inner.services.clock);
    }

    /// Says that the transaction changes the descriptor of a table, so readers of its log cannot find that in the catalog.
    pub fn note_altered(&self, table: TableId) {
        let state = &mut *self.inner.state.lock();
        state.seal_logs(self.inner.id, &self.inner.services.clock);
        state.logs.altered.insert(table);
    }
}

impl Coordinator {
    /// Moves short logs into writes of their tables, so that the commit needs no further range. Nothing may be written afterwards.
    pub fn find_carriers(&self) {
        let state = &mut *self.state.lock();
        state.buffer.join_logs(state.statement_start.sequence);
        // A range that has got a write already would take its carrier for a repetition.
        if state.footprint.has_intents() {
            return;
        }

        let writes = state.buffer.writes();
        let mut parts = BTreeMap::<&[u8], Vec<&Bytes>>::new();
        // A reader across a border asks only for the primary indexes that were committed, and an altered table may have had others.
        let is_altered = |key: &[u8]| {
            key::split_prefix(key).is_ok_and(|(_, table, ..)| state.logs.altered.contains(&table))
        };
        for write in writes.iter().filter(|write| is_log_key(&write.key) && !is_altered(&write.key)) {
            parts.entry(&write.key[..TABLE_PREFIX_LEN]).or_default().extend(write.kind.value());
        }
        let carried: Vec<_> = parts.values().filter_map(|parts| carry(writes, parts)).collect();

        let tables: Vec<Bytes> =
            carried.iter().map(|(at, _)| writes[*at].key.slice(..TABLE_PREFIX_LEN)).collect();
        for (carrier, log) in carried {
            state.buffer.carry(carrier, log);
        }
        if !tables.is_empty() {
            let is_carried = |key: &Bytes| is_log_key(key) && tables.contains(&key.slice(..TABLE_PREFIX_LEN));
            state.buffer.keep(|write| !is_carried(&write.key));
        }
    }
}

/// Joins the parts of a table's log, and returns it with the position of its carrier, which is the last write of its key.
/// `None`: the log is too long, or the primary index has no write.
fn carry(writes: &[BufferedWrite], parts: &[&Bytes]) -> Option<(usize, Bytes)> {
    let (newest, earlier) = parts.split_last()?;
    let log = ChangeLog::parse(newest)?;
    let (before_last, last) = RawStep::split_last(&log.steps)?;

    let of_last = writes.iter().rposition(|write| write.key[..] == *last.key);
    let primary = last.key.get(..INDEX_PREFIX_LEN)?;
    let of_primary = || writes.iter().rposition(|write| write.key.starts_with(primary));
    let carrier = of_last.or_else(of_primary)?;
    let has_row = of_last.is_some() && writes[carrier].kind.value().is_some_and(|row| row[..] == *last.row);

    let bytes = parts.iter().map(|part| part.len()).sum::<usize>() - if has_row { last.row.len() } else { 0 };
    if bytes > CARRIED_BYTES_MAX {
        return None;
    }

    let mut steps = Vec::with_capacity(bytes);
    earlier.iter().for_each(|part| steps.extend_from_slice(&part[HEAD_BYTES..]));
    steps.extend_from_slice(before_last);
    match has_row {
        true => last.put_without_row(&mut steps),
        false => last.put(&mut steps),
    }
    Some((carrier, change_log::encode(log.txn_id, log.clock, &steps)))
}
