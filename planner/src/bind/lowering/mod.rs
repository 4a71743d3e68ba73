//! What a call of a user's routine becomes.
//!
//! | form | when | runs |
//! |---|---|---|
//! | its body | a SQL function that is one expression | anywhere, also in the cells |
//! | `Scalar::Pure` | the body touches no table and changes nothing | within the evaluator |
//! | `Scalar::Routine` | all else | in the client's session |
//!
//! The first two rest on what the body is found to do, and not on what its routine declares.
//!
//! Indexes, generated columns and aggregates cannot fall back on a session. For them, the *extended evaluator* runs more bodies
//! of functions that are declared IMMUTABLE: queries in PL/pgSQL, WITH, windows, recursion, notices, and text search without a
//! constant configuration. Other calls of such functions stay in the session, which sends their notices and knows all names.
//!
//! ```text
//! names     the catalog as such a body sees it
//! purity    what its expressions read
//! rows      runs a query without tables
//! sql       a body in SQL
//! host      runs the queries of a body in PL/pgSQL
//! machine   a body in PL/pgSQL
//! inline    puts a body in the place of a call
//! recursion a call of a routine within itself
//! lower     chooses among the forms
//! unresolved  stands in for a body that names a missing object
//! calls     gives the calls of a statement their forms
//! queries   makes subqueries of the functions that read tables
//! stored    calls in the expressions of tables and domains
//! ```

mod names;
mod purity;
mod rows;
mod sql;
mod host;
mod machine;
mod inline;
mod recursion;
mod lower;
mod unresolved;
mod calls;
mod queries;
mod stored;

pub(super) use calls::Lowering;
pub use lower::load_wasm;
pub use stored::{Copier, is_computed_alike, is_steady};
