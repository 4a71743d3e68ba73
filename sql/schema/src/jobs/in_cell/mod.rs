//! Runs the pages of a pass in the cell that holds most of their leases, so that neither rows nor entries travel to the job's router.
//!
//! ```text
//! router (`send`)                                      cell (`serve`)
//! keeps the claim and the position   --- run ------>   reads, sorts and ingests, for as long as the call is open
//!                                    --- look ----->   hears that the router lives
//!                                    <-- report ----   rows so far, and the key up to which all is written
//! ```
//! A cell says only whether it has finished. If it is busy, older or dead, or meets any error, the router goes on by itself from the
//! last report. So this needs no gate, and a duplicate key reaches the client with its value.

mod message;
mod send;
mod serve;

pub use send::try_run;
pub use serve::CellPasses;
