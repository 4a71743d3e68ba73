//! Calls of the routines that users define.
//!
//! ```text
//! polymorphism  the types for which `anyelement` and its kin stand in one call
//! candidates    the overloads that a call may mean, built-in ones among them, and the choice of one
//! resolution    from a written call to a routine with all its arguments
//! calls         what such a call becomes in an expression, in FROM and in CALL
//! support       the functions from which aggregates, operators and casts are built
//! folds         an aggregate whose functions need the session, as a recursive subquery
//! aggregates    CREATE AGGREGATE
//! operators     CREATE OPERATOR
//! casts         CREATE CAST
//! declaration   the types and defaults in the definition of a routine
//! ```
//! A call whose name no routine has costs one look-up here.

mod polymorphism;
mod candidates;
mod resolution;
mod calls;
mod support;
mod folds;
mod aggregates;
mod operators;
mod casts;
mod declaration;

pub use calls::procedure_outputs;
pub use declaration::{default_query, is_built_in, is_visible, written_type};
pub use support::{FoundSupport, find_support, functions_named, listed_type};
