//! Real routers and sessions on simulated cells, in virtual time.
//!
//! ```text
//! seams     what a router needs of its process          client   a session over a stream in memory
//! world     cells and routers; faults of routers        script   the statements of `changes.txt`
//! writer    writes rows and knows what they may hold    changer  changes the schema and notes what it was told
//! verdict   what must hold in the end                   story    one seed: load, faults, healing, verdict
//! ```

mod planted;
mod seams;
mod client;
mod world;
mod script;
mod writer;
mod changer;
mod verdict;
mod story;

mod seeds;
mod check_table;
mod deferrable;
mod strict_definitions;
mod two_changes;
mod large_values;
mod leases;
mod names;
mod long_commits;
mod in_transaction;
mod jobs;
mod cache;
mod restriction;
mod super_region_changes;
mod explain;
mod statistics;
mod races;
mod prepared;
mod large_tables;
mod truncate;
mod in_cell;
mod replica_lag;
mod changes_read;
mod change_logs;
mod service_jobs;
mod lost_home;
mod exported;
mod listening;
mod listening_faults;
mod round_trips;
mod everyday_trips;
mod border_commits;
mod regional_state;
mod reaches;
mod index_lookups;
mod work_counts;
mod lone_updates;
mod used_columns;
mod reshards;
mod reshard_faults;
mod merges;
mod merges_read;
