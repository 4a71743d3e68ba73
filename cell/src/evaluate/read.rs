//! Get, Scan and Refresh.

use super::{Evaluator, LockChange, Mode, Stop};
use crate::{
    concurrency::{
        lock_runs::{RUN_KEYS_MIN, SortedKeys},
        lock_table::Want,
    },
    mvcc::{
        Conflict, MvccError, ReadAt, Times, packed, presence, read, refresh,
        scan::{self, Held, Limits, ScanLocks, Scanned},
        used_columns::UsedColumns,
    },
};
use kv::{
    Bytes, Key, KvError, Reply,
    error::TxnRetry,
    mvcc::LockStrength,
    reply::{DoneReply, GetReply, Row, ScanReply},
    request::{Get, Refresh, Scan},
};
use std::cell::RefCell;

/// Skipped locks that one batch reports at most, so that the executor can ask whether their holders live.
const SKIPPED_MAX: usize = 256;

impl<'a> Evaluator<'a> {
    /// The lock that a read takes: only a transaction can hold one, and an unknown strength counts as the strongest.
    pub(super) fn strength(&self, asked: i32) -> LockStrength {
        match self.input.txn {
            Some(_) => LockStrength::try_from(asked).unwrap_or(LockStrength::Exclusive),
            None => LockStrength::None,
        }
    }

    /// A lock that keeps the value must read the newest one. KEY SHARE reads as a plain read does.
    fn read_under(&self, strength: LockStrength) -> ReadAt<'a> {
        self.read_at(strength.covers(LockStrength::Share))
    }

    /// What is in the way of a lock of `strength`, besides what its read meets in the store.
    pub(super) fn lock_conflict(
        &self,
        key: &Key,
        strength: LockStrength,
    ) -> Result<Option<Conflict>, MvccError> {
        let Some(txn) = self.input.txn.filter(|_| strength != LockStrength::None) else { return Ok(None) };
        let in_memory = self.input.locks.conflict(key, self.input.asker, Want::Lock(strength));
        if in_memory.is_some() || strength != LockStrength::KeyShare {
            return Ok(in_memory);
        }

        let intent = presence::deleting_intent(&self.workspace, key, txn.id)?;
        Ok(intent.map(|lock| Conflict::with_intent(key, &lock)).transpose()?)
    }

    /// As `lock_conflict`. A row that was deleted after the read timestamp cannot be locked: that is `TooOld`.
    fn row_conflict(&self, key: &Key, strength: LockStrength) -> Result<Option<Conflict>, MvccError> {
        let conflict = self.lock_conflict(key, strength)?;
        if conflict.is_none() && strength == LockStrength::KeyShare {
            presence::is_present(&self.workspace, key, &self.read_at(true))?;
        }
        Ok(conflict)
    }

    /// Whether the row is left out. An intent that allows the lock is no reason for that, nor is a holder that has ended.
    fn leaves_out(&self, conflict: &Conflict, strength: LockStrength) -> bool {
        self.skips()
            && (strength == LockStrength::None || conflict.forbids(strength))
            && conflict
                .holder
                .as_ref()
                .is_none_or(|holder| self.input.locks.finished(holder.txn_id).is_none())
    }

    pub(super) fn get(&mut self, r: &Get) -> Result<Reply, Stop> {
        let strength = self.strength(r.lock);
        let found = self.row_conflict(&r.key, strength).and_then(|held| match held {
            Some(conflict) => Err(MvccError::Conflict(vec![conflict])),
            None => self.read_key(&r.key, &self.read_under(strength)),
        });
        let value = match found {
            Ok(value) => value,
            Err(MvccError::Conflict(met)) if met.iter().all(|c| self.leaves_out(c, strength)) => {
                met.iter().for_each(|conflict| note_skipped(&mut self.out.skipped, conflict));
                return Ok(Reply::Get(GetReply { value: None, skipped: true, deferral: None }));
            }
            Err(e) => return Err(self.stop(e, strength)),
        };
        self.finish_get(r, value)
    }

    fn read_key(&self, key: &Key, at: &ReadAt<'_>) -> Result<Option<Bytes>, MvccError> {
        match read::get(&self.workspace, key, at) {
            Err(MvccError::Conflict(met)) => self.read_through(met, at),
            found => found,
        }
    }

    /// Reports the table of a key that has no value now, if the transaction's snapshot still sees one.
    pub(super) fn note_if_in_snapshot(&mut self, key: &[u8]) -> Result<(), Stop> {
        let Some(read_ts) = self.input.header.snapshot_ts else { return Ok(()) };
        let Ok((_, table_id, ..)) = kv::key::split_prefix(key) else { return Ok(()) };
        if self.out.deleted_in_tables.contains(&table_id) {
            return Ok(());
        }

        let at = ReadAt { read_ts, uncertainty_limit: read_ts, commit_limit: read_ts, ..self.read_at(false) };
        let seen = self.read_key(&Key::copy_from_slice(key), &at);
        if seen.map_err(|e| self.stop(e, LockStrength::NoKeyUpdate))?.is_some() {
            self.out.deleted_in_tables.push(table_id);
        }
        Ok(())
    }

    /// Records the read and the lock of a Get that has found `value`, and makes its reply.
    pub(super) fn finish_get(&mut self, r: &Get, mut value: Option<Bytes>) -> Result<Reply, Stop> {
        let strength = self.strength(r.lock);
        self.out.reads.push(kv::Span::point(r.key.clone()));
        if strength != LockStrength::None && !(self.input.header.locks_only_absent && value.is_some()) {
            self.out.locks.push(LockChange::Locked(r.key.clone(), strength));
        }
        if value.is_none() && strength.covers(LockStrength::NoKeyUpdate) {
            self.note_if_in_snapshot(&r.key)?;
        }
        if let Some(value) = &mut value {
            self.fill_row(&r.key, value)?;
            self.limits.admit(r.key.len() + value.len());
        }
        let header = self.input.header;
        // Who has the lock already has read the value.
        let value = value.filter(|_| !header.locks_again);
        let value = if header.shows_values() { value } else { value.map(|_| Bytes::new()) };
        Ok(Reply::Get(GetReply { value, skipped: false, deferral: None }))
    }

    pub(super) fn scan(&mut self, r: &Scan) -> Result<Reply, Stop> {
        let strength = self.strength(r.lock);
        let mut limits = Limits { unfilled: self.unfilled_columns(), ..self.limits };
        // The rows of the batch's limit that are kept back for its later scans.
        let reserved = match self.input.header.span_keys_max {
            0 => 0,
            span_keys_max => limits.keys.unwrap_or(0).saturating_sub(span_keys_max),
        };
        limits.keys = limits.keys.map(|keys| keys - reserved);
        let skipped = RefCell::new(std::mem::take(&mut self.out.skipped));
        let skip = |conflict: &Conflict| {
            let is_left_out = self.leaves_out(conflict, strength);
            if is_left_out {
                note_skipped(&mut skipped.borrow_mut(), conflict);
            }
            is_left_out
        };
        // The latch keeps new holders out, so one look spares one for each row.
        let is_free = strength == LockStrength::None
            || strength.covers(LockStrength::Share)
                && self.input.txn.is_some_and(|txn| !self.input.locks.has_others(&r.span, txn.id));
        let row_conflict = |key: &Key| self.row_conflict(key, strength);
        let held: Option<Held<'_>> = if is_free { None } else { Some(&row_conflict) };
        let ended = |id| self.ended(id);
        let skips_newer = self.skips() && self.input.header.skips_newer;
        let locks = ScanLocks { skip: &skip, skips_newer, held, ended: &ended };
        let (mut scanned, output) =
            self.read_page(r, &mut limits, &locks).map_err(|e| self.stop(e, strength))?;
        limits.keys = limits.keys.map(|keys| keys + reserved);
        self.limits = self.fill_page(r, &mut scanned)?.unwrap_or(limits);
        self.out.skipped = skipped.into_inner();

        let read = scan::scanned_part(&r.span, scanned.resume.as_ref(), r.reverse);
        if read.is_point() || read.start < read.end {
            self.out.reads.push(read);
        }
        if strength != LockStrength::None && scanned.rows.len() >= RUN_KEYS_MIN {
            let keys = SortedKeys::new(scanned.rows.iter().map(|row| &row.key));
            self.out.locks.push(LockChange::LockedRun(keys.into(), strength));
        } else if strength != LockStrength::None {
            self.out
                .locks
                .extend(scanned.rows.iter().map(|row| LockChange::Locked(row.key.clone(), strength)));
        }
        if !self.input.header.shows_values() {
            scanned.rows.iter_mut().for_each(|row| row.value = Bytes::new());
        }
        Ok(Reply::Scan(ScanReply {
            rows: scanned.rows,
            resume: scanned.resume,
            output,
            ..Default::default()
        }))
    }

    /// Reads the rows of a scan. For a program (`node::programs`) it returns a packed page in their place, unless a row refers to
    /// large values, which must be filled in.
    fn read_page(
        &self,
        r: &Scan,
        limits: &mut Limits,
        locks: &ScanLocks<'_>,
    ) -> Result<(Scanned, Option<Bytes>), MvccError> {
        let (header, strength) = (self.input.header, self.strength(r.lock));
        let at = self.read_under(strength);
        if header.program.is_none() || strength != LockStrength::None || !header.shows_values() {
            return Ok((scan::scan(&self.workspace, &r.span, r.reverse, &at, limits, locks)?, None));
        }

        let (page, resume) = scan::scan_packed(&self.workspace, &r.span, r.reverse, &at, limits, locks)?;
        if !packed::rows(&page).any(|row| kv::large::has_references(row.key, row.value)) {
            return Ok((Scanned { rows: Vec::new(), resume }, Some(page)));
        }
        let rows = packed::rows(&page)
            .map(|row| Row { key: page.slice_ref(row.key), value: page.slice_ref(row.value) })
            .collect();
        Ok((Scanned { rows, resume }, None))
    }

    /// Stops short in a long span; `execute::refresh` goes on from there.
    pub(super) fn refresh(&mut self, r: &Refresh) -> Result<Reply, Stop> {
        let txn = self.txn()?;
        if r.from >= self.input.read_ts && self.input.mode == Mode::Version {
            return Ok(Reply::Done(DoneReply::default())); // the commit has not moved
        }

        if self.is_untouched(r)? {
            let proved = if r.presence_only { &mut self.out.presences } else { &mut self.out.reads };
            proved.push(r.span.clone());
            return Ok(Reply::Done(DoneReply::default()));
        }

        let times = Times { dead_at: r.from, limit: self.input.read_ts };
        let resume = refresh::rest_after(&self.workspace, &r.span, times, &mut self.refreshes_left)
            .map_err(Self::bad_row)?;
        if resume.is_some() && self.input.mode == Mode::Version {
            // Too much for the latches of a commit: the coordinator refreshes by itself.
            return Err(Stop::NotOnePhase(self.write_ts));
        }

        let span = scan::scanned_part(&r.span, resume.as_ref(), false);
        let (state, to) = (&self.workspace, self.input.read_ts);
        let changed = if r.presence_only {
            presence::gone_between(state, &span, r.from, to, txn.id, &|id| self.ended(id))
        } else {
            let columns = r.columns.as_ref().filter(|columns| columns.ids.is_sorted());
            let columns = columns
                .zip(self.input.row_format)
                .map(|(columns, row_format)| UsedColumns { ids: &columns.ids, row_format });
            refresh::changed_between(state, &span, (r.from, to), txn.id, &|id| self.ended(id), columns)
        };
        if let Some((key, at)) = changed.map_err(|e| self.stop(e, LockStrength::None))? {
            return Err(self.failed_refresh(r.from, key, at).unwrap_or_else(Self::bad_row));
        }

        let proved = if r.presence_only { &mut self.out.presences } else { &mut self.out.reads };
        proved.push(span);
        Ok(Reply::Done(DoneReply { resume, ..Default::default() }))
    }

    /// An intent from before the read lies at a key that was not really read, as between two spans that were merged. Its transaction
    /// may have ended long ago.
    fn failed_refresh(&self, from: kv::Timestamp, key: Key, at: kv::Timestamp) -> Result<Stop, MvccError> {
        let old = if at <= from { read::lock_of(&self.workspace, &key)? } else { None };
        let conflict = old.map(|lock| Conflict::with_intent(&key, &lock)).transpose()?;

        let reason = format!("what it has read was written at {at}");
        let error = KvError::TxnRetry(TxnRetry { key, ..TxnRetry::new(self.input.read_ts.max(at), reason) });
        Ok(match conflict {
            Some(conflict) => {
                Stop::FailedUnlessEnded { conflict: Box::new(conflict), error: Box::new(error) }
            }
            None => error.into(),
        })
    }

    /// Whether a span has no intent of others, and its table no later version. Only at a leaseholder do latches keep writes away meanwhile.
    fn is_untouched(&self, r: &Refresh) -> Result<bool, Stop> {
        Ok(self.is_unwritten_since(&r.span, r.from)?
            && !self.input.reader.may_have_locks(&r.span, self.txn()?.id).map_err(Self::bad_row)?)
    }

    pub(super) fn is_unwritten_since(&self, span: &kv::Span, since: kv::Timestamp) -> Result<bool, Stop> {
        let input = self.input;
        // The store knows only the writes since it was opened, and earlier writers may have had fast clocks.
        let offset_ns = input.uncertainty_limit.wall_ns.saturating_sub(self.txn()?.start_ts.wall_ns);
        let latest = input.now.add_ns(offset_ns.saturating_mul(3));

        Ok(span.start < span.end
            && !input.lease_start.is_zero()
            && input.reader.is_unwritten_since(span, since, latest))
    }
}

fn note_skipped(skipped: &mut Vec<Conflict>, conflict: &Conflict) {
    if skipped.len() < SKIPPED_MAX {
        skipped.push(conflict.clone());
    }
}
