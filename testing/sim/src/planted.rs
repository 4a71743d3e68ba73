//! Faults that a run puts in on purpose, one at a time, to show that the simulator finds them.

use crate::cluster::Cluster;

/// What is done wrongly. `cell::faults` describes those that lie in a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Planted {
    Nothing,
    SkippedSync,
    ReadWithoutLease,
    ReadPastLowerWrites,
    WriteBelowTimestampCache,
    WriteBelowClosed,
    DeleteBelowPresence,
    ProposeEveryIntent,
    WriteBelowOwnRead,
    WriteBlocksBlindly,
    RepeatWithoutTimestamp,
    SkipWithoutAsking,
    VoteAlone,
    TallyFirstPart,
    AskWithoutRefusing,
    TrustLocks,
    ForgetStoredLocks,
    HoldNoReads,
    ReleaseWithoutRead,
    KeepOutdatedReserves,
    RepeatUpdates,
    KeepDeadSpans,
    ScanCachePastNewer,
    ForgetPrefetchedReads,
    /// A session drops a commit and tells its client that it was cancelled.
    CancelWithoutSettling,
    /// A cursor reads each page as the statement does that runs then.
    CursorWithoutView,
    /// REPEATABLE READ takes a new snapshot for each statement.
    SnapshotPerStatement,
    /// Below SERIALIZABLE, the remover of a parent looks for its children as a query would.
    SearchInSnapshot,
    /// Every process believes its wall clock.
    UnguardedClocks,
    TrustNewVoters,
    TrustMissingRecords,
    MergeWithoutAsking,
    ThawWithoutAsking,
    MergeDropsReadSummary,
    WitnessPurgesEarly,
    /// A repair revives each range from the worst surviving log.
    RepairFromShortestLog,
    IgnoreMovedIntents,
    IgnoreFutureWrites,
    IgnoreInheritedWrites,
}

impl Planted {
    /// Puts in the faults that last for the whole run, before any process starts.
    pub fn prepare(self, cluster: &Cluster) {
        let faults = &cluster.faults;
        match self {
            Planted::ProposeEveryIntent => faults.set_propose_every_intent(true),
            Planted::WriteBelowOwnRead => faults.set_write_below_own_read(true),
            Planted::WriteBlocksBlindly => faults.set_write_blocks_blindly(true),
            Planted::RepeatWithoutTimestamp => faults.set_repeat_without_timestamp(true),
            Planted::SkipWithoutAsking => faults.set_skip_without_asking(true),
            Planted::VoteAlone => faults.set_vote_alone(true),
            Planted::TallyFirstPart => faults.set_tally_first_part(true),
            Planted::AskWithoutRefusing => faults.set_ask_without_refusing(true),
            Planted::TrustLocks => faults.set_trust_locks(true),
            Planted::ForgetStoredLocks => faults.set_forget_stored_locks(true),
            Planted::ReleaseWithoutRead => faults.set_release_without_read(true),
            Planted::HoldNoReads => faults.set_hold_no_reads(true),
            Planted::KeepOutdatedReserves => faults.set_keep_outdated_reserves(true),
            Planted::RepeatUpdates => faults.set_repeat_updates(true),
            Planted::KeepDeadSpans => faults.set_keep_dead_spans(true),
            Planted::ForgetPrefetchedReads => faults.set_forget_prefetched_reads(true),
            Planted::ScanCachePastNewer => faults.set_scan_cache_past_newer(true),
            Planted::TrustNewVoters => faults.set_trust_new_voters(true),
            Planted::TrustMissingRecords => faults.set_trust_missing_records(true),
            Planted::MergeWithoutAsking => faults.set_merge_without_asking(true),
            Planted::ThawWithoutAsking => faults.set_thaw_without_asking(true),
            Planted::MergeDropsReadSummary => faults.set_merge_drops_read_summary(true),
            Planted::WitnessPurgesEarly => faults.set_witness_purges_early(true),
            Planted::IgnoreMovedIntents => faults.set_ignore_moved_intents(true),
            Planted::IgnoreFutureWrites => faults.set_ignore_future_writes(true),
            Planted::IgnoreInheritedWrites => faults.set_ignore_inherited_writes(true),
            Planted::UnguardedClocks => cluster.clocks.leave_unguarded(),
            _ => {}
        }
    }

    /// Switches the faults that last only until the healing.
    pub fn switch(self, cluster: &Cluster, on: bool) {
        let faults = &cluster.faults;
        match self {
            Planted::SkippedSync => {
                cluster.hosts().into_iter().for_each(|s| cluster.disk(s).set_skip_sync(on))
            }
            Planted::ReadWithoutLease => faults.set_read_without_lease(on),
            Planted::WriteBelowTimestampCache => faults.set_write_below_timestamp_cache(on),
            Planted::ReadPastLowerWrites => faults.set_read_past_lower_writes(on),
            Planted::WriteBelowClosed => faults.set_write_below_closed(on),
            Planted::DeleteBelowPresence => faults.set_delete_below_presence(on),
            _ => {}
        }
    }
}
