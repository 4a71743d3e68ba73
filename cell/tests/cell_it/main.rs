//! Whole cells in one process: groups, leases, splits, crashes.

mod relay;
mod raft_cluster;
mod raft_evaluator;
mod hooked_store;

mod assertions;
mod back_sooner;
mod backlog;
mod births;
mod collect;
mod columnar;
mod columnar_toy;
mod comparison;
mod dead_rows;
mod injected;
mod loads;
mod merges;
mod placement;
mod placement_leases;
mod placement_load;
mod placement_rebuild;
mod quarantine;
mod past_reads;
mod quiet;
mod raft_executor;
mod raft_leases;
mod raft_log;
mod raft_members;
mod raft_restart;
mod raft_splits;
mod raft_stops;
mod rebuild;
mod sleep;
mod slow_disks;
mod wishes;
mod witnesses;
