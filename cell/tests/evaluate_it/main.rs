//! The executor of one range over a store in a map and a replica that applies at once: golden scripts, waiting under a
//! paused clock, and versions against a naive model.

mod blocks;
mod bounds;
mod harness;
mod latches;
mod model;
mod passing;
mod scripts;
mod shared_state;
mod speed;
mod staged_clean_up;
mod waiting;
