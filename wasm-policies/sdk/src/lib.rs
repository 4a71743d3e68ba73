//! Write policy modules for Meridian: small functions that say where a row lies ([`ShardKey`]) or where it may live
//! ([`Residency`]).
//!
//! A module implements [`Policy`] and one of these two, and hands itself over with [`export_shard_key!`] or
//! [`export_residency!`]. Everything can be tested without WebAssembly: [`key`], [`place`], [`transfer`] and [`aggregate`] do what the
//! database does, and `self_test` of either trait runs the examples that the module carries.
//!
//! ```
//! use meridian_policy::{Column, KeyExample, Policy, Settings, Shape, ShardKey, Value};
//!
//! /// Rows lie by the parity of a number.
//! struct Parity;
//!
//! impl Policy for Parity {
//!     fn configure(_: &mut Settings<'_>) -> Result<Self, String> {
//!         Ok(Parity)
//!     }
//! }
//!
//! impl ShardKey for Parity {
//!     const EXAMPLES: &'static [KeyExample] = &[KeyExample { settings: &[], row: &[Value::Int64(7)], key: Ok(&[1]) }];
//!
//!     fn shape(&self) -> Shape {
//!         Shape { width: 1, unique: false, ordered: false, buckets: 2 }
//!     }
//!
//!     fn key(&self, row: &[Value<'_>], key: &mut [u8]) -> Result<(), String> {
//!         let Value::Int64(number) = row[0] else { return Err("needs a whole number".into()) };
//!         key[0] = (number & 1) as u8;
//!         Ok(())
//!     }
//! }
//!
//! meridian_policy::export_shard_key!(Parity);
//!
//! assert_eq!(meridian_policy::key::<Parity>(&[], &[Value::Int64(8)]), Ok(vec![0]));
//! assert_eq!(Parity::self_test(), Ok(1));
//! ```
//!
//! SQL functions of `LANGUAGE wasm` are written with [`functions!`].

#![no_std]

extern crate alloc;

mod value;
mod settings;
mod hash;
mod policy;
mod examples;
#[doc(hidden)]
pub mod abi;
pub mod function;
#[cfg(target_arch = "wasm32")]
mod memory;

pub use abi::log;
pub use examples::{KeyExample, PlaceExample, aggregate, key, place, transfer};
pub use hash::hash;
pub use policy::{Aggregate, Policy, Residency, Shape, ShardKey, domicile};
pub use settings::Settings;
pub use value::{Bytes, Column, Kind, Text, Value};
