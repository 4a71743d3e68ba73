//! Runs a body's instructions.
//!
//! ```text
//! state        all that a machine is between two steps
//! runner       one step: the state with the program and the host
//! outdated     rows whose type has changed meanwhile
//! values       evaluating, converting and printing
//! assignments  variables, their fields and their elements
//! statements   SQL, EXECUTE, CALL and COMMIT
//! cursors, loops, results, errors      the other instructions
//! step         the loop over instructions
//! ```

mod state;
mod runner;
mod outdated;
mod values;
mod assignments;
mod statements;
mod cursors;
mod loops;
mod results;
mod errors;
mod step;

pub use results::sql_result;
pub use runner::Compiled;
pub use statements::refusal_in_sql;
pub use step::Running;
