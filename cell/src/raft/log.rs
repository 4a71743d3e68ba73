//! A group's log and vote over the cell's log store, with the newest entries in memory.
//!
//! Invariant: everything of one group goes through `LogStore::submit` in the order in which openraft asked, so that a
//! vote and an append are never reordered. An append is readable when it returns and reports later that it is synced;
//! vote, truncation and purge return when they are synced.
//! Invariant: nothing is purged above the durable index of the state, for the log is what a lost state is rebuilt from.

use super::{
    Data, Entry, EntryPayload, LogId, Types, Vote, codec, log_id,
    memory::{LogMemory, Recent},
    outline::{BACKLOG_BYTES_MIN, Outline},
    traced::TracedCommands,
};
use crate::{
    blocking::Blocking,
    seam::{LogChange, LogEntry, LogStore, StateStore, StoreError},
};
use futures::{Stream, stream};
use kv::RangeId;
use openraft::{
    LogState, OptionalSend, RaftLogReader,
    entry::RaftEntry,
    storage::{IOFlushed, RaftLogStorage},
};
use parking_lot::Mutex;
use std::{
    fmt::Debug,
    io,
    ops::{Bound, Range, RangeBounds},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

/// Names of a group's small values in the log store.
pub const VOTE: &str = "vote";
pub const PURGED: &str = "purged";
pub const DURABLE: &str = "durable";
pub const OUTLINE: &str = "outline";

/// Marks the errors of failed assertions on terms and indexes.
pub(crate) const VIOLATION: &str = "assertion failed";

/// Bytes of one answer to `limited_get_log_entries`, and of one read of the store.
pub(crate) const READ_BYTES_MAX: usize = 1 << 20;
/// With so many bytes queued in the log store, a group waits for each append before it makes the next.
pub const QUEUED_BYTES_MAX: usize = 64 << 20;
/// So many bytes are worth a purge, however few entries hold them.
const PURGE_BYTES_MIN: u64 = 4 << 20;

/// How long an append waits for the snapshot before it: longer than any installation.
/// This bound is fixed, while the time that `replica::snapshot` allows grows with the size of the range.
const GAP_WAIT: std::time::Duration = std::time::Duration::from_secs(600);

pub fn io_error(e: StoreError) -> io::Error {
    io::Error::other(e)
}
fn corrupt(e: codec::CodecError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, e)
}

/// The entries that this process has appended, and that openraft has not passed to apply yet. A proposer may wait for them.
#[derive(Default)]
struct Awaited {
    /// No earlier entry is among them.
    first: Option<u64>,
    memberships: Vec<Entry>,
}

impl Awaited {
    fn note(&mut self, appended: &[Entry]) {
        let Some(first) = appended.first().map(RaftEntry::index) else { return };
        self.first = Some(self.first.map_or(first, |earlier| earlier.min(first)));
        self.memberships.retain(|entry| entry.index() < first);
        let is_membership = |entry: &&Entry| matches!(entry.payload, EntryPayload::Membership(_));
        self.memberships.extend(appended.iter().filter(is_membership).cloned());
    }

    /// One placeholder for each awaited entry among `indexes`, and one for the last. openraft needs the contents only of a membership.
    fn placeholders(&mut self, Range { start, end }: Range<u64>) -> impl Iterator<Item = Entry> + use<> {
        self.memberships.retain(|entry| entry.index() >= start);
        let memberships = self.memberships.clone();
        let first = self.first.unwrap_or(end).min(end.saturating_sub(1)).max(start);
        (first..end).map(move |index| {
            let membership = memberships.iter().find(|entry| entry.index() == index).cloned();
            membership.unwrap_or(Entry { log_id: log_id(0, 0, index), payload: EntryPayload::Blank })
        })
    }
}

struct Shared {
    recent: Mutex<Recent>,
    awaited: Mutex<Awaited>,
    outline: Mutex<Outline>,
    vote: Mutex<Option<Vote>>,
    purged: Mutex<Option<LogId>>,
    /// Applied index up to which the state is known to be on the disk.
    durable_index: AtomicU64,
    /// Told when it grows.
    durable: tokio::sync::Notify,
    /// Bytes appended since the group started.
    appended_bytes: AtomicU64,
    /// The entry with which they last passed a multiple of `PURGE_BYTES_MIN`.
    heavy_through: AtomicU64,
}

/// The log of one group. Clones share everything.
#[derive(Clone)]
pub struct GroupLog {
    group: RangeId,
    store: Arc<dyn LogStore>,
    state: Arc<dyn StateStore>,
    blocking: Blocking,
    shared: Arc<Shared>,
    pub(crate) memory: Arc<LogMemory>,
    pub(crate) traced: TracedCommands,
}

impl GroupLog {
    /// Loads vote and purged log id.
    ///
    /// # Errors
    /// The log store is corrupt.
    pub fn open(
        group: RangeId,
        store: Arc<dyn LogStore>,
        state: Arc<dyn StateStore>,
        blocking: Blocking,
        memory: Arc<LogMemory>,
    ) -> Result<GroupLog, StoreError> {
        let bad = |e: codec::CodecError| StoreError::Corrupt(format!("log of range {group}: {e}"));
        let vote = store.get(group, VOTE)?.map(|b| codec::decode_vote(&b)).transpose().map_err(bad)?;
        let purged = store.get(group, PURGED)?.map(|b| codec::decode_log_id(&b)).transpose().map_err(bad)?;
        let durable =
            store.get(group, DURABLE)?.map(|b| codec::decode_log_id(&b)).transpose().map_err(bad)?;
        let shared = Shared {
            recent: Mutex::new(Recent::new(memory.clone())),
            awaited: Mutex::default(),
            outline: Mutex::default(),
            vote: Mutex::new(vote),
            purged: Mutex::new(purged),
            durable_index: AtomicU64::new(durable.map_or(0, |d| d.index)),
            durable: tokio::sync::Notify::new(),
            appended_bytes: AtomicU64::new(0),
            heavy_through: AtomicU64::new(0),
        };
        Ok(GroupLog {
            group,
            store,
            state,
            blocking,
            shared: Arc::new(shared),
            memory,
            traced: TracedCommands::default(),
        })
    }
    pub fn vote(&self) -> Option<Vote> {
        *self.shared.vote.lock()
    }

    /// Makes a group that is about to start owe nothing to the leader that it last followed.
    ///
    /// openraft would refuse to vote for two seconds, to protect reads under that leader's lease. Our reads use leases of their own,
    /// and a range that wakes needs a leader at once. The replica still remembers whom it voted for, and the stored vote stays.
    pub(super) fn forget_leader(&self) {
        if let Some(vote) = self.shared.vote.lock().as_mut() {
            vote.committed = false;
        }
    }

    pub fn purged(&self) -> Option<LogId> {
        *self.shared.purged.lock()
    }
    pub fn durable_index(&self) -> u64 {
        self.shared.durable_index.load(Ordering::Acquire)
    }

    /// The index up to which a purge frees many bytes; 0: there is none.
    pub fn heavy_through(&self) -> u64 {
        self.shared.heavy_through.load(Ordering::Relaxed)
    }

    /// The log id of the last entry, or of the purged one if there is none.
    ///
    /// # Errors
    /// The log store is corrupt.
    pub fn last(&self) -> io::Result<Option<LogId>> {
        if let Some(e) = self.shared.recent.lock().last() {
            return Ok(Some(e.log_id()));
        }
        let purged = self.purged();
        let Some(index) = self.store.last_index(self.group) else { return Ok(purged) };
        if purged.is_some_and(|p| p.index >= index) {
            return Ok(purged);
        }
        Ok(self.read_without_commands(index, index + 1)?.last().map(RaftEntry::log_id).or(purged))
    }

    /// Discards a log that the applied state contradicts. It must run before the group starts.
    ///
    /// A crash between the installation of a snapshot and the purge leaves the uncommitted tail that the snapshot has replaced.
    /// openraft 0.10.2 notices that only if the tail has both a lower index and a lower term. Source: its later commit da57e448e.
    pub(crate) async fn discard_if_superseded(&self, applied: LogId) -> io::Result<()> {
        let Some(last) = self.last()? else { return Ok(()) };
        let is_superseded = if last.index < applied.index {
            last > applied
        } else if last.committed_leader_id() > applied.committed_leader_id() {
            let found = self.read_from(applied.index, applied.index + 1, READ_BYTES_MAX).await?;
            found.first().is_some_and(|entry| entry.log_id != applied)
        } else {
            last < applied
        };

        if is_superseded {
            let mut log = self.clone();
            log.truncate_after(Some(applied)).await?;
            log.purge(applied).await?;
        }
        Ok(())
    }

    /// Outlines the unapplied entries before the group starts. Returns the last index if they are a backlog.
    pub(crate) async fn find_backlog(&self, applied: u64) -> io::Result<Option<u64>> {
        let Some(last) = self.store.last_index(self.group).filter(|last| applied < *last) else {
            return Ok(None);
        };

        let mut outline = self.stored_outline(applied + 1..last + 1).await?.unwrap_or_default();
        let mut outlined = outline.last().map_or(applied, |id| id.index);
        while outlined < last {
            let entries = self.read_from(outlined + 1, last + 1, READ_BYTES_MAX).await?;
            entries.iter().for_each(|entry| outline.push(entry));
            outlined = entries.last().map_or(last, RaftEntry::index);
        }

        let is_backlog = outline.shows_backlog(applied) || {
            let head = self.read_from(applied + 1, last + 1, BACKLOG_BYTES_MIN).await?;
            head.last().is_some_and(|entry| entry.index() < last)
        };
        *self.shared.outline.lock() = outline;
        Ok(is_backlog.then_some(last))
    }

    /// The stored outline, if it ends at one of the `unapplied` entries and still describes the log.
    async fn stored_outline(&self, unapplied: Range<u64>) -> io::Result<Option<Outline>> {
        let value = self.store.get(self.group, OUTLINE).map_err(io_error)?;
        let Some(outline) = value.and_then(|value| Outline::from_stored(&value)) else { return Ok(None) };
        let Some(last) = outline.last().filter(|id| unapplied.contains(&id.index)) else { return Ok(None) };

        // Only a later leader replaces an entry, and its vote is stored before that.
        if self
            .vote()
            .is_some_and(|vote| log_id(vote.leader_id.term, vote.leader_id.node_id, last.index) == last)
        {
            return Ok(Some(outline));
        }
        let found = self.read_from(last.index, last.index + 1, READ_BYTES_MAX).await?;
        Ok((found.first().map(RaftEntry::log_id) == Some(last)).then_some(outline))
    }

    /// Adds entries to the outline, and returns the change that stores it if that is due.
    fn extend_outline(&self, appended: &[Entry]) -> Option<LogChange> {
        let mut outline = self.shared.outline.lock();
        appended.iter().for_each(|entry| outline.push(entry));
        outline.is_due().then(|| LogChange::Put { name: OUTLINE, value: outline.checkpoint() })
    }

    /// Writes changes and waits until they are synced.
    ///
    /// # Errors
    /// The log store failed; the cell must stop.
    pub async fn write(&self, changes: Vec<LogChange>) -> io::Result<()> {
        write_synced(&self.store, self.group, changes).await.map_err(io_error)
    }
    /// Records that the state is durable up to `applied` and allows purges up to there.
    ///
    /// # Errors
    /// The log store failed; the cell must stop.
    pub async fn record_durable(&self, applied: LogId) -> io::Result<()> {
        self.write(vec![LogChange::Put { name: DURABLE, value: codec::encode_log_id(&applied) }]).await?;
        self.shared.durable_index.fetch_max(applied.index, Ordering::AcqRel);
        self.shared.durable.notify_waiters();
        self.shared.recent.lock().trim(applied.index);
        Ok(())
    }
    /// openraft appends behind a snapshot while that is still being installed. The log may follow only when the state is
    /// durable, for what lies between is in neither; then everything before `first` goes. Nothing to do without a gap.
    ///
    /// # Errors
    /// The snapshot was not installed in time: the group must stop.
    async fn close_gap(&self, first: u64) -> io::Result<Option<LogChange>> {
        let last = {
            let recent = self.shared.recent.lock().last().map(RaftEntry::index);
            let purged = self.purged().map_or(0, |p| p.index);
            recent.or_else(|| self.store.last_index(self.group)).unwrap_or(0).max(purged)
        };
        if first <= last + 1 {
            return Ok(None);
        }
        let until = tokio::time::Instant::now() + GAP_WAIT;
        loop {
            let durable = self.shared.durable.notified();
            tokio::pin!(durable);
            durable.as_mut().enable();
            if self.durable_index() + 1 >= first {
                return Ok(Some(LogChange::PurgeThrough { through: first - 1 }));
            }
            if tokio::time::timeout_at(until, durable).await.is_err() {
                let why =
                    format!("range {}: the snapshot before entry {first} was not installed", self.group);
                return Err(io::Error::other(why));
            }
        }
    }
    /// Writes what a group starts from, if it has not been written: never lowers a vote, never touches a log.
    ///
    /// # Errors
    /// The log store failed; the cell must stop.
    pub async fn seed(&self, vote: Vote, purged: LogId) -> io::Result<()> {
        let mut changes = Vec::new();
        if self.vote().is_none_or(|v| v < vote) {
            changes.push(LogChange::Put { name: VOTE, value: codec::encode_vote(&vote) });
        }
        if self.purged().is_none() && self.store.last_index(self.group).is_none() {
            changes.push(LogChange::Put { name: PURGED, value: codec::encode_log_id(&purged) });
        }
        if changes.is_empty() {
            return Ok(());
        }
        self.write(changes.clone()).await?;
        for change in changes {
            match change {
                LogChange::Put { name: VOTE, .. } => *self.shared.vote.lock() = Some(vote),
                _ => *self.shared.purged.lock() = Some(purged),
            }
        }
        Ok(())
    }

    /// Forgets the entries up to one that is durable in the state.
    pub(crate) async fn purge_durable(&self, through: LogId) -> io::Result<()> {
        self.write(vec![
            LogChange::Put { name: PURGED, value: codec::encode_log_id(&through) },
            LogChange::PurgeThrough { through: through.index },
        ])
        .await?;
        *self.shared.purged.lock() = Some(through);
        self.shared.outline.lock().purge_through(through.index);

        // After a snapshot, the entries in memory would make the log seem to end before its purged part.
        let mut recent = self.shared.recent.lock();
        if recent.last().is_some_and(|last| last.index() <= through.index) {
            recent.clear();
        }
        Ok(())
    }

    /// Frees the entries in memory.
    pub(crate) fn forget_recent(&self) {
        self.shared.recent.lock().clear();
    }

    fn weigh(&self, appended: &[LogEntry]) {
        let Some(last) = appended.last() else { return };
        let bytes: u64 = appended.iter().map(|entry| entry.data.len() as u64).sum();
        let before = self.shared.appended_bytes.fetch_add(bytes, Ordering::Relaxed);
        if before % PURGE_BYTES_MIN + bytes >= PURGE_BYTES_MIN {
            self.shared.heavy_through.store(last.index, Ordering::Relaxed);
        }
    }

    /// The error with which a failed assertion on terms and indexes stops the group.
    fn violation(&self, what: std::fmt::Arguments<'_>) -> io::Error {
        io::Error::other(format!("log of range {}: {VIOLATION}: {what}", self.group))
    }

    fn indexes(&self, range: &impl RangeBounds<u64>) -> Range<u64> {
        let start = match range.start_bound() {
            Bound::Included(s) => *s,
            Bound::Excluded(s) => s + 1,
            Bound::Unbounded => self.store.first_index(self.group).unwrap_or(0),
        };
        let end = match range.end_bound() {
            Bound::Included(e) => e.saturating_add(1),
            Bound::Excluded(e) => *e,
            Bound::Unbounded => self.store.last_index(self.group).map_or(0, |last| last + 1),
        };
        start..end
    }

    /// The entries of `[start, end)`, up to about `bytes_max`, if they are in memory.
    pub(crate) fn recent(&self, start: u64, end: u64, bytes_max: usize) -> Option<Vec<Entry>> {
        self.shared.recent.lock().get(start, end, bytes_max)
    }

    /// Like `read`, but nothing if the entry at `start` is purged: later entries must not take its place.
    pub(crate) async fn read_from(&self, start: u64, end: u64, bytes_max: usize) -> io::Result<Vec<Entry>> {
        if let Some(found) = self.recent(start, end, bytes_max) {
            return Ok(found);
        }

        let log = self.clone();
        let found = self.blocking.run(move || log.read(start, end, bytes_max)).await?;
        Ok(if found.first().is_some_and(|first| first.index() == start) { found } else { Vec::new() })
    }

    fn read(&self, start: u64, end: u64, bytes_max: usize) -> io::Result<Vec<Entry>> {
        if start >= end {
            return Ok(Vec::new());
        }
        if let Some(found) = self.shared.recent.lock().get(start, end, bytes_max) {
            return Ok(found);
        }
        let found = self.store.read(self.group, start, end, bytes_max).map_err(io_error)?;
        let entries = found.iter().map(|e| decode(self.group, e)).collect::<io::Result<Vec<_>>>()?;
        Ok(entries)
    }

    /// All entries of `[start, end)` that exist, with blanks in place of their commands. The outline answers for those that it can.
    fn read_without_commands(&self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        let blank = |index: u64| self.shared.outline.lock().blank(index);
        let stored = self.indexes(&(..));
        let (mut start, end) = (start.max(stored.start), end.min(stored.end));

        let mut out = Vec::new();
        while start < end {
            if let Some(entry) = blank(start) {
                out.push(entry);
                start += 1;
                continue;
            }

            let next_blank = (start + 1..end).find(|index| blank(*index).is_some());
            let part = self.read(start, next_blank.unwrap_or(end), READ_BYTES_MAX)?;
            let Some(last) = part.last() else { break };
            start = last.index() + 1;
            out.extend(part.into_iter().map(|entry| match entry.payload {
                EntryPayload::Normal(_) => Entry { log_id: entry.log_id, payload: EntryPayload::Blank },
                _ => entry,
            }));
        }
        Ok(out)
    }
}

fn decode(group: RangeId, e: &LogEntry) -> io::Result<Entry> {
    let entry = codec::decode_entry(&e.data).map_err(corrupt)?;
    if entry.index() != e.index {
        let why = format!("log of range {group}: entry {} lies at index {}", entry.index(), e.index);
        return Err(io::Error::new(io::ErrorKind::InvalidData, why));
    }
    Ok(entry)
}

/// Submits changes and waits until they are synced.
///
/// # Errors
/// The log store failed; the cell must stop.
pub async fn write_synced(
    store: &Arc<dyn LogStore>,
    group: RangeId,
    changes: Vec<LogChange>,
) -> Result<(), StoreError> {
    let (tx, rx) = tokio::sync::oneshot::channel();
    store.submit(group, changes, Box::new(move |result| drop(tx.send(result))));
    rx.await.unwrap_or_else(|_| Err(StoreError::Io("the log writer has stopped".to_owned())))
}

impl RaftLogReader<Types> for GroupLog {
    /// openraft calls this when a group starts, to find terms and memberships. It asks for 64 entries at once, whatever their size.
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<Entry>> {
        let Range { start, end } = self.indexes(&range);
        self.read_without_commands(start, end)
    }

    /// Yields placeholders for `Machine::apply`, which has the replica read the entries run by run. openraft collects this stream in
    /// memory, and after a restart one stream covers the whole backlog.
    async fn entries_stream<RB>(&mut self, range: RB) -> impl Stream<Item = io::Result<Entry>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let indexes = self.indexes(&range);
        let placeholders = self.shared.awaited.lock().placeholders(indexes);
        stream::iter(placeholders.map(Ok))
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.vote())
    }
    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        // openraft sends a heartbeat for an empty answer.
        self.read_from(start, end, READ_BYTES_MAX).await
    }
}

impl RaftLogStorage<Types> for GroupLog {
    type LogReader = GroupLog;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        Ok(LogState { last_purged_log_id: self.purged(), last_log_id: self.last()? })
    }
    async fn get_log_reader(&mut self) -> GroupLog {
        self.clone()
    }
    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        if let Some(saved) = self.vote().filter(|saved| vote.leader_id < saved.leader_id) {
            return Err(self.violation(format_args!("the vote goes back from {saved} to {vote}")));
        }

        self.write(vec![LogChange::Put { name: VOTE, value: codec::encode_vote(vote) }]).await?;
        *self.shared.vote.lock() = Some(*vote);
        Ok(())
    }
    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        if let (Some(last), Some(vote)) = (entries.last().map(RaftEntry::log_id), self.vote())
            && last.committed_leader_id().term > vote.leader_id.term
        {
            return Err(self.violation(format_args!("entry {last} is of a later term than the vote {vote}")));
        }

        let mut changes: Vec<LogChange> = match entries.first() {
            Some(first) => self.close_gap(first.index()).await?.into_iter().collect(),
            None => Vec::new(),
        };
        let syncs = self.traced.begin_syncs(&entries);
        self.shared.awaited.lock().note(&entries);
        let outline = self.extend_outline(&entries);
        let mut changed = Vec::with_capacity(entries.len());
        {
            let mut recent = self.shared.recent.lock();
            for mut e in entries {
                let data = codec::encode_entry(&e);
                // The entry shares the log store's bytes. Its own may be a slice that keeps a whole network frame in memory.
                if let Some(command) = codec::command_in(&data) {
                    e.payload = EntryPayload::Normal(Data(command));
                }
                changed.push(LogEntry { index: e.index(), data });
                recent.push(e);
            }
        }
        self.weigh(&changed);
        changes.push(LogChange::Append(changed));
        changes.extend(outline);

        if self.store.queued_bytes() >= QUEUED_BYTES_MAX {
            callback.io_completed(self.write(changes).await);
            return Ok(());
        }
        let done = Box::new(move |result: Result<(), StoreError>| {
            drop(syncs);
            callback.io_completed(result.map_err(io_error));
        });
        self.store.submit(self.group, changes, done);
        Ok(())
    }
    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        let last = last.map_or(0, |l| l.index);
        let durable = self.durable_index();
        if last < durable {
            return Err(self.violation(format_args!("it is cut after {last}, and {durable} is applied")));
        }

        self.shared.recent.lock().truncate_after(last);
        self.shared.outline.lock().truncate_after(last);
        let value = self.shared.outline.lock().checkpoint();
        self.write(vec![LogChange::TruncateAfter { last }, LogChange::Put { name: OUTLINE, value }]).await
    }
    async fn purge(&mut self, through: LogId) -> io::Result<()> {
        if through.index > self.durable_index() {
            // Only at a start whose log ends below the applied state: make that state durable first.
            let state = self.state.clone();
            self.blocking.run(move || state.persist()).await.map_err(io_error)?;
            self.record_durable(through).await?;
        }
        self.purge_durable(through).await
    }
}

#[cfg(test)]
mod tests;
