//! SQL text to our own plan: parse, bind, rewrite. Pure: no clock, no I/O, no executor.
//!
//! ```text
//! text --parse--> ast::Statement --bind--> Rel, Scalar (columns by identity) --rules--> Plan (columns by position)
//! ```

pub mod bind;
mod budget;
pub mod callee;
pub mod checked;
pub mod distribute;
pub mod cursor;
pub mod error;

pub mod eval;
pub mod explain;
pub mod interval;
pub mod needs;
mod outline;
pub mod parse;
pub mod partitions;
mod pins;
pub mod plan;
pub mod routine;
pub mod row_check;
pub mod row_query;
pub mod policy;
pub mod program;
pub mod pure;
pub mod rules;
pub mod scalar;
pub mod statistics;
pub mod steps;
pub mod tenant;
pub mod triggers;
pub mod values;
pub mod variables;
pub mod view;
pub mod wire;

pub use bind::{REGION_COLUMN, REGION_COLUMN_ELSEWHERE, REGION_TYPE, REGION_TYPE_ELSEWHERE, column_named};
pub use bind::{bind, constant, execute_arguments};
pub use error::{PlanError, PlanErrorKind, Result};
pub use eval::{Env, calls, computed_regions, eval, eval_in};
pub use explain::{explain, with_regions};
pub use outline::outline;
pub use parse::ddl;
pub use parse::parse;
pub use plan::{Plan, PlanKind, Rel, RelKind, Road};
pub use scalar::Scalar;
pub use view::{CatalogView, Methods, Relation, RoutineRef, TableRef, VirtualTable};
