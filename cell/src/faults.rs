//! Faults that the simulator plants, to see that it finds them. Set at run time, and out of reach of any command line.

use std::sync::atomic::{AtomicBool, Ordering};

/// What to do wrongly.
#[derive(Debug, Default)]
pub struct Faults {
    read_without_lease: AtomicBool,
    read_past_lower_writes: AtomicBool,
    write_below_timestamp_cache: AtomicBool,
    write_blocks_blindly: AtomicBool,
    write_below_closed: AtomicBool,
    trust_new_voters: AtomicBool,
    delete_below_presence: AtomicBool,
    write_below_own_read: AtomicBool,
    repeat_without_timestamp: AtomicBool,
    skip_without_asking: AtomicBool,
    propose_every_intent: AtomicBool,
    trust_locks: AtomicBool,
    ask_without_refusing: AtomicBool,
    vote_alone: AtomicBool,
    tally_first_part: AtomicBool,
    forget_stored_locks: AtomicBool,
    hold_no_reads: AtomicBool,
    release_without_read: AtomicBool,
    keep_outdated_reserves: AtomicBool,
    repeat_updates: AtomicBool,
    trust_missing_records: AtomicBool,
    keep_dead_spans: AtomicBool,
    forget_prefetched_reads: AtomicBool,
    scan_cache_past_newer: AtomicBool,
    learn_beside_writes: AtomicBool,
    changes_past_intents: AtomicBool,
    trail_misses_blocks: AtomicBool,
    merge_without_asking: AtomicBool,
    thaw_without_asking: AtomicBool,
    merge_keeps_trail: AtomicBool,
    merge_drops_read_summary: AtomicBool,
    witness_purges_early: AtomicBool,
    ignore_moved_intents: AtomicBool,
    ignore_future_writes: AtomicBool,
    ignore_inherited_writes: AtomicBool,
}

impl Faults {
    /// Reads are served whoever holds the lease.
    pub fn set_read_without_lease(&self, on: bool) {
        self.read_without_lease.store(on, Ordering::Relaxed);
    }
    /// Writes do not look at what has been read.
    pub fn set_write_below_timestamp_cache(&self, on: bool) {
        self.write_below_timestamp_cache.store(on, Ordering::Relaxed);
    }
    /// Writes do not look at what is closed, where followers serve reads already.
    pub fn set_write_below_closed(&self, on: bool) {
        self.write_below_closed.store(on, Ordering::Relaxed);
    }
    /// Deletions do not look at when their key was found present.
    pub fn set_delete_below_presence(&self, on: bool) {
        self.delete_below_presence.store(on, Ordering::Relaxed);
    }

    /// A read passes the latch of a replicating write at or below its timestamp.
    pub fn set_read_past_lower_writes(&self, on: bool) {
        self.read_past_lower_writes.store(on, Ordering::Relaxed);
    }

    pub(crate) fn read_past_lower_writes(&self) -> bool {
        self.read_past_lower_writes.load(Ordering::Relaxed)
    }

    /// A block of writes does not look at the versions of its keys.
    pub fn set_write_blocks_blindly(&self, on: bool) {
        self.write_blocks_blindly.store(on, Ordering::Relaxed);
    }

    pub(crate) fn write_blocks_blindly(&self) -> bool {
        self.write_blocks_blindly.load(Ordering::Relaxed)
    }

    /// A write is not moved if the newest read of its key is of its own transaction.
    pub fn set_write_below_own_read(&self, on: bool) {
        self.write_below_own_read.store(on, Ordering::Relaxed);
    }

    pub(crate) fn write_below_own_read(&self) -> bool {
        self.write_below_own_read.load(Ordering::Relaxed)
    }

    /// The answer to a repeated write does not say where its intent lies.
    pub fn set_repeat_without_timestamp(&self, on: bool) {
        self.repeat_without_timestamp.store(on, Ordering::Relaxed);
    }

    pub(crate) fn repeat_without_timestamp(&self) -> bool {
        self.repeat_without_timestamp.load(Ordering::Relaxed)
    }

    /// A new leaseholder does not read the stored locks of its range, and ignores the locks that are handed over.
    pub fn set_forget_stored_locks(&self, on: bool) {
        self.forget_stored_locks.store(on, Ordering::Relaxed);
    }

    pub(crate) fn forget_stored_locks(&self) -> bool {
        self.forget_stored_locks.load(Ordering::Relaxed)
    }

    /// What a prepared transaction has read is not locked.
    pub fn set_hold_no_reads(&self, on: bool) {
        self.hold_no_reads.store(on, Ordering::Relaxed);
    }

    pub(crate) fn hold_no_reads(&self) -> bool {
        self.hold_no_reads.load(Ordering::Relaxed)
    }

    /// A commit releases the lock of a parent without noting that the parent was read at the commit timestamp.
    pub fn set_release_without_read(&self, on: bool) {
        self.release_without_read.store(on, Ordering::Relaxed);
    }

    pub(crate) fn release_without_read(&self) -> bool {
        self.release_without_read.load(Ordering::Relaxed)
    }

    /// A vote does not name the other parts of its commit.
    pub fn set_vote_alone(&self, on: bool) {
        self.vote_alone.store(on, Ordering::Relaxed);
    }

    pub(crate) fn vote_alone(&self) -> bool {
        self.vote_alone.load(Ordering::Relaxed)
    }

    /// A cell announces a commit when its first part has voted.
    pub fn set_tally_first_part(&self, on: bool) {
        self.tally_first_part.store(on, Ordering::Relaxed);
    }

    pub(crate) fn tally_first_part(&self) -> bool {
        self.tally_first_part.load(Ordering::Relaxed)
    }

    /// A part may still vote after somebody has found its vote missing.
    pub fn set_ask_without_refusing(&self, on: bool) {
        self.ask_without_refusing.store(on, Ordering::Relaxed);
    }

    pub(crate) fn ask_without_refusing(&self) -> bool {
        self.ask_without_refusing.load(Ordering::Relaxed)
    }

    /// A part votes without checking that its rows are as they were read.
    pub fn set_trust_locks(&self, on: bool) {
        self.trust_locks.store(on, Ordering::Relaxed);
    }

    pub(crate) fn trust_locks(&self) -> bool {
        self.trust_locks.load(Ordering::Relaxed)
    }

    /// A range makes a record for a transaction however long that has been silent.
    pub fn set_trust_missing_records(&self, on: bool) {
        self.trust_missing_records.store(on, Ordering::Relaxed);
    }

    pub(crate) fn trust_missing_records(&self) -> bool {
        self.trust_missing_records.load(Ordering::Relaxed)
    }

    /// A leader hands its range to new voters without checking that they answer.
    pub fn set_trust_new_voters(&self, on: bool) {
        self.trust_new_voters.store(on, Ordering::Relaxed);
    }

    pub(crate) fn trust_new_voters(&self) -> bool {
        self.trust_new_voters.load(Ordering::Relaxed)
    }

    /// SKIP LOCKED never asks whether the holder of a lock lives.
    pub fn set_skip_without_asking(&self, on: bool) {
        self.skip_without_asking.store(on, Ordering::Relaxed);
    }

    pub(crate) fn skip_without_asking(&self) -> bool {
        self.skip_without_asking.load(Ordering::Relaxed)
    }

    /// A command carries each state of an intent that its batch has passed through.
    pub fn set_propose_every_intent(&self, on: bool) {
        self.propose_every_intent.store(on, Ordering::Relaxed);
    }

    pub(crate) fn propose_every_intent(&self) -> bool {
        self.propose_every_intent.load(Ordering::Relaxed)
    }

    /// An update is evaluated again although an earlier copy of its call has committed.
    pub fn set_repeat_updates(&self, on: bool) {
        self.repeat_updates.store(on, Ordering::Relaxed);
    }

    pub(crate) fn repeat_updates(&self) -> bool {
        self.repeat_updates.load(Ordering::Relaxed)
    }

    /// A leaseholder hands out the values that it has stored ahead, although another has written the counter since.
    pub fn set_keep_outdated_reserves(&self, on: bool) {
        self.keep_outdated_reserves.store(on, Ordering::Relaxed);
    }

    pub(crate) fn keep_outdated_reserves(&self) -> bool {
        self.keep_outdated_reserves.load(Ordering::Relaxed)
    }

    /// The rows that a cell returns with their index entries do not enter the timestamp cache.
    pub fn set_forget_prefetched_reads(&self, on: bool) {
        self.forget_prefetched_reads.store(on, Ordering::Relaxed);
    }

    pub(crate) fn forget_prefetched_reads(&self) -> bool {
        self.forget_prefetched_reads.load(Ordering::Relaxed)
    }

    /// A write leaves its key in a span that scans skip as dead.
    pub fn set_keep_dead_spans(&self, on: bool) {
        self.keep_dead_spans.store(on, Ordering::Relaxed);
    }

    pub(crate) fn keep_dead_spans(&self) -> bool {
        self.keep_dead_spans.load(Ordering::Relaxed)
    }

    /// A scan uses the cache of newest versions although a row there is newer than the scan's timestamp.
    pub fn set_scan_cache_past_newer(&self, on: bool) {
        self.scan_cache_past_newer.store(on, Ordering::Relaxed);
    }

    pub(crate) fn scan_cache_past_newer(&self) -> bool {
        self.scan_cache_past_newer.load(Ordering::Relaxed)
    }

    /// A span counts as dead as a scan has seen it, whatever was written there meanwhile.
    pub fn set_learn_beside_writes(&self, on: bool) {
        self.learn_beside_writes.store(on, Ordering::Relaxed);
    }

    pub(crate) fn learn_beside_writes(&self) -> bool {
        self.learn_beside_writes.load(Ordering::Relaxed)
    }

    /// A request for changes takes its answer for final although an intent lies below.
    pub fn set_changes_past_intents(&self, on: bool) {
        self.changes_past_intents.store(on, Ordering::Relaxed);
    }

    pub(crate) fn changes_past_intents(&self) -> bool {
        self.changes_past_intents.load(Ordering::Relaxed)
    }

    /// The trail of a range does not note the versions that come as blocks.
    pub fn set_trail_misses_blocks(&self, on: bool) {
        self.trail_misses_blocks.store(on, Ordering::Relaxed);
    }

    pub(crate) fn trail_misses_blocks(&self) -> bool {
        self.trail_misses_blocks.load(Ordering::Relaxed)
    }

    /// A range absorbs its neighbour without asking whether all replicas of that one are frozen.
    pub fn set_merge_without_asking(&self, on: bool) {
        self.merge_without_asking.store(on, Ordering::Relaxed);
    }

    pub(crate) fn merge_without_asking(&self) -> bool {
        self.merge_without_asking.load(Ordering::Relaxed)
    }

    /// A frozen range thaws although its neighbour may still absorb it.
    pub fn set_thaw_without_asking(&self, on: bool) {
        self.thaw_without_asking.store(on, Ordering::Relaxed);
    }

    pub(crate) fn thaw_without_asking(&self) -> bool {
        self.thaw_without_asking.load(Ordering::Relaxed)
    }

    /// A merged range goes on with its trail, which lacks the writes of the range that it has absorbed.
    pub fn set_merge_keeps_trail(&self, on: bool) {
        self.merge_keeps_trail.store(on, Ordering::Relaxed);
    }

    pub(crate) fn merge_keeps_trail(&self) -> bool {
        self.merge_keeps_trail.load(Ordering::Relaxed)
    }

    /// A merged range forgets the reads that its right half has served.
    pub fn set_merge_drops_read_summary(&self, on: bool) {
        self.merge_drops_read_summary.store(on, Ordering::Relaxed);
    }

    pub(crate) fn merge_drops_read_summary(&self) -> bool {
        self.merge_drops_read_summary.load(Ordering::Relaxed)
    }

    /// A witness purges log entries that a silent full voter still lacks.
    pub fn set_witness_purges_early(&self, on: bool) {
        self.witness_purges_early.store(on, Ordering::Relaxed);
    }

    pub(crate) fn witness_purges_early(&self) -> bool {
        self.witness_purges_early.load(Ordering::Relaxed)
    }

    /// A leaseholder narrows uncertainty past intents that have committed above their timestamps.
    pub fn set_ignore_moved_intents(&self, on: bool) {
        self.ignore_moved_intents.store(on, Ordering::Relaxed);
    }

    pub(crate) fn ignore_moved_intents(&self) -> bool {
        self.ignore_moved_intents.load(Ordering::Relaxed)
    }

    /// A leaseholder narrows uncertainty past writes that were ahead of its clock.
    pub fn set_ignore_future_writes(&self, on: bool) {
        self.ignore_future_writes.store(on, Ordering::Relaxed);
    }

    pub(crate) fn ignore_future_writes(&self) -> bool {
        self.ignore_future_writes.load(Ordering::Relaxed)
    }

    /// A new leaseholder narrows uncertainty past the writes of its predecessors.
    pub fn set_ignore_inherited_writes(&self, on: bool) {
        self.ignore_inherited_writes.store(on, Ordering::Relaxed);
    }

    pub(crate) fn ignore_inherited_writes(&self) -> bool {
        self.ignore_inherited_writes.load(Ordering::Relaxed)
    }

    pub(crate) fn delete_below_presence(&self) -> bool {
        self.delete_below_presence.load(Ordering::Relaxed)
    }
    pub(crate) fn write_below_closed(&self) -> bool {
        self.write_below_closed.load(Ordering::Relaxed)
    }
    pub(crate) fn read_without_lease(&self) -> bool {
        self.read_without_lease.load(Ordering::Relaxed)
    }
    pub(crate) fn write_below_timestamp_cache(&self) -> bool {
        self.write_below_timestamp_cache.load(Ordering::Relaxed)
    }
}
