//! The languages of routines, PL/pgSQL and SQL, behind the contract of `planner::routine`. Pure: no clock, no I/O.
//!
//! ```text
//! body --parse--> Code: flat instructions, variables, and sites (the SQL within the body)
//!      --bind---> Layout: the types of the variables;  Bindings: each site's expression or statement, when first reached
//!      --machine> runs the instructions, evaluates simple expressions, and asks its host for the rest
//! ```
//! Both languages become the same instructions. Nothing is bound before it runs, so a body may create a table and then use it.

mod error;
mod conditions;
mod code;
mod parse;
mod bind;
mod machine;
mod check;
mod trigger_fields;
mod program;

pub use error::Describe;
pub use program::Interpreter;
