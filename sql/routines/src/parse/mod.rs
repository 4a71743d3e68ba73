//! Bodies to instructions, in one pass. The SQL within a body is parsed by the planner, and nothing is looked up.
//!
//! ```text
//! tokens        the cursor over the body
//! names         blocks and loops, their labels, and the variables in force
//! sql           finds the SQL within PL/pgSQL
//! parser        the state, and what all parts of the grammar share
//! declarations, diagnostics, cursors, statements, control     the grammar
//! sql_body      LANGUAGE sql
//! ```

mod tokens;
mod names;
mod parser;
mod sql;
mod declarations;
mod diagnostics;
mod cursors;
mod statements;
mod control;
mod sql_body;

use crate::code::Code;
use crate::error::Describe;
use planner::routine::{Definition, Failure, Language, Report};

pub use parser::{Options, Strictness};

/// Returns the warnings too.
///
/// # Errors
/// For the client, with a position in the body or a line of context.
pub fn parse(
    definition: Definition,
    options: Options,
    describe: Describe,
) -> Result<(Code, Vec<Report>), Failure> {
    let (body, language) = (definition.body.clone(), definition.language);
    let mut parser = parser::Parser::new(&body, definition, options);
    let parsed = match language {
        Language::Sql => parser.sql_body(),
        Language::PlPgSql => parser.routine(),
    };

    match parsed {
        Ok(()) => Ok((parser.code, parser.warnings)),
        Err(error) => Err(parser.code.faulted(error, parser.tokens.last_line(), describe)),
    }
}
