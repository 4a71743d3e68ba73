//! Every counter of a cell by name, for the metrics.

use super::Cell;
use crate::{
    dead::ScanCounters, large::LargeValueCounters, raft::network::NetworkCounters, replica::Counters,
    trail::TrailCounters,
};
use std::sync::atomic::Ordering;

/// A total since the cell started.
pub struct Count {
    pub name: &'static str,
    pub help: &'static str,
    pub value: u64,
}

/// Reads all fields of a struct of counters. The pattern has no `..`, so a counter that is left out does not compile.
macro_rules! read_all {
    ($from:expr => $kind:ident { $($field:ident: $help:literal,)* }) => {{
        let $kind { $($field),* } = $from;
        [$(Count { name: stringify!($field), help: $help, value: $field.load(Ordering::Relaxed) }),*]
    }};
}

impl Cell {
    /// docs/reference/metrics.md lists each as `meridian_cell_NAME_total`.
    pub fn counts(&self) -> impl Iterator<Item = Count> {
        let replicas = read_all!(self.counters() => Counters {
            proposals: "commands proposed to Raft groups",
            proposals_dropped: "commands dropped at apply for a stale lease or order",
            proposals_retried: "proposals tried again because the replica did not lead",
            proposals_overtaken: "empty commands proposed to decide the outcome of earlier proposals",
            entries_applied: "log entries applied",
            runs_applied: "batches in which log entries were applied",
            leases_acquired: "leases acquired",
            leases_taken_over: "leases in use that another store had and did not hand over",
            leases_extended: "leases extended by a command",
            leases_renewed: "leases renewed without a command",
            leases_transferred: "leases given to another store",
            early_elections: "elections called because a majority missed the leader",
            splits: "ranges split",
            splits_by_load: "splits that this cell made to divide a range's load",
            merges: "ranges merged into their neighbours",
            merges_given_up: "frozen ranges that this cell thawed, because their merge did not happen",
            snapshots_installed: "snapshots installed",
            versions_collected: "old versions removed",
            follower_reads_served: "reads served without the lease",
            follower_reads_missed: "reads sent on to the leaseholder",
            batches_forwarded: "requests passed on for a sender that cannot reach the leaseholder",
            persists: "times that the state was made durable",
            writes_shed: "writes turned away because the store was behind",
            assertions_failed: "safety checks that failed and stopped a replica",
            replicas_restarted: "stopped replicas that were started again",
            replicas_given_up: "damaged replicas that left their ranges to be made anew",
            bytes_scrubbed: "bytes of files that were held against their checksums",
            files_damaged: "files that did not match their checksums",
            ranges_compared: "comparisons of a range's replicas that this cell has led",
            comparisons_incomplete: "comparisons in which a replica did not take part",
            replica_differences: "comparisons that have found replicas with different data",
            sleeps: "times that a replica fell asleep",
            wakes: "times that a replica woke",
            columnar_rows_read: "rows that scans have taken from columnar copies",
            columnar_reads_declined: "scans that a columnar copy has left to the rows",
            columnar_segments_built: "segments of columnar copies that were built",
            columnar_segments_lost: "segments whose files were missing or damaged",
        });
        let network = read_all!(self.network_counters() => NetworkCounters {
            messages_sent: "Raft messages sent",
            messages_bundled: "heartbeats and lease messages that were sent as parts of a bundle",
            snapshots_sent: "snapshots sent",
        });
        let scans = read_all!(self.scan_counters() => ScanCounters {
            versions_scanned: "versions that scans and refreshes have read",
            dead_spans_skipped: "spans of deleted rows that scans and refreshes have skipped",
        });
        let large = read_all!(&self.inner.shared.large_values.counters => LargeValueCounters {
            large_values_read: "large values that reads and writes of rows have read",
            large_values_written: "large values that leaseholders have added to commands",
            large_values_collected: "large values removed by garbage collection",
        });
        let changes = read_all!(&self.inner.shared.trails.counters => TrailCounters {
            changes_from_trail: "pages of followed changes that were found by the keys that a range has noted",
            changes_scanned: "pages of followed changes that were found by a scan",
        });
        replicas.into_iter().chain(network).chain(scans).chain(changes).chain(large)
    }
}
