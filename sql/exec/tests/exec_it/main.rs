//! The engine's operators on plans that are built by hand.

mod plans;
mod joins;
