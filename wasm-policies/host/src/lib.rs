//! Runs policy modules: WebAssembly that says where in a table a row lies, and where on Earth it may live.
//!
//! A module is loaded with [`Host::load`], which refuses what imports anything but a log or does not keep its word. It is then
//! called with blocks of rows, each on an instance that has seen no other row, within limits that are the same everywhere
//! ([`limits`]). Calls are short and block the thread; nothing here is async.
//!
//! The contract is `wasm-policies/wit/policy.wit` with `policy-1.1.wit`; how to write a module is in `docs/guides/policies.md`.
//!
//! The same host runs SQL functions of `LANGUAGE wasm` ([`Host::load_functions`]), by `wasm-policies/wit/function.wit`.

pub mod limits;
mod error;
mod contract;
mod value;
mod component;
mod clock;
mod engine;
mod cache;
mod block;
mod module;
mod check;
mod shard_key;
mod residency;
mod functions;
mod host;
mod builtin;

pub use builtin::{BUILTINS, builtin};
pub use cache::is_cached_module;
pub use component::component_from_core;
pub use error::{Error, Fault, Kind, Result};
pub use functions::{Calls, FunctionError, Functions};
pub use host::{Host, Loaded, Policy};
pub use residency::{Aggregate, Decision, Grouping, Residency, Unmatched, Verdict};
pub use shard_key::{Keys, Shape, ShardKey};
pub use value::{Column, Value, ValueKind};
