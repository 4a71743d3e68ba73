//! Cells, the transaction layer and clients from one seed: simulated time, network and disk faults.
//!
//! ```text
//! story      the story of a seed: boot, faults, healing, checks       conductor  who does the harm, and heals it
//! cluster    cells and client processes, over their crashes           disk       stores whose handles die in a crash
//! calls      network of function calls: `network`'s links             steps      traps between two steps on a disk
//! streams    network of turmoil, with the product's streams           clock      virtual time with skews that jump
//! member     a cell's process, with the product's control plane       boot       founds the cluster, makes the domiciles
//! regions    another story: cells join and leave, domiciles change, a region dies
//! external   a third: transactions on distinct keys, whose timestamps must agree with real time
//! uncertainty  a fourth: reads directly after commits from a fast clock, while leases move
//! no_aborts  a story without faults, in which no READ COMMITTED transaction may fail while ranges move, split and merge
//! load       what clients do and how it is judged: `client`, `ledger`, `past`, `family`, `orphans`, `mutex`, `counters`, `additions`, `sessions`
//! strain     wrong clocks, tasks that run late, disks that hang       recovery   how soon all answers afterwards
//! lossy      answers that are lost on live connections                planted    faults that the simulator must find
//! programs   a program for scans, and how clients read by it          merges     ranges are cut and merged all the time
//! columns    columnar copies for that program                         bad_files  damaged files on a disk
//! trace      what happened, in order                                  idle       ranges that sleep, domiciles that go
//! ```
//! The code of `control`, `cell` and `txn` is the product's own, and on streams that of `proto` and `cell::server` too, without TLS.
//! Everything runs on one thread in virtual time, so a run of a minute takes seconds and the same seed takes the same steps.

pub mod clock;
pub mod tally;
pub mod steps;
pub mod bad_files;
pub mod disk;
pub mod trace;
pub mod wires;
pub mod pauses;
pub mod network;
pub mod lossy;
pub mod cluster;
pub mod planted;
pub mod strain;
pub mod recovery;
pub mod columns;
pub mod programs;
pub mod prefetch;
pub mod member;
pub mod boot;
pub mod conductor;
pub mod client;
pub mod ledger;
pub mod past;
pub mod family;
pub mod orphans;
pub mod two_phase;
pub mod mutex;
pub mod counters;
pub mod additions;
pub mod sessions;
pub mod load;
pub mod idle;
pub mod merges;
pub mod story;
pub mod calls;
pub mod streams;
pub mod regions;
pub mod external;
pub mod no_aborts;
pub mod uncertainty;
pub mod scenario;
pub mod seeds;
