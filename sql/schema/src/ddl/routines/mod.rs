//! Functions and procedures.
//!
//! ```text
//! signature  parameters and the result
//! options    the clauses that CREATE and ALTER share
//! body       the text of a routine, and its check
//! create     CREATE [OR REPLACE]
//! alter      ALTER and DROP
//! follow     at the end of each statement: what routines and their callers rely on
//! ```
//! `views::release` finds what needs a routine, and the routines that need another object.

mod signature;
mod options;
mod body;
mod create;
mod alter;
mod follow;

pub use follow::follow;

use crate::editor::Editor;
use catalog::rights::Dependents;
use catalog::routine::RoutineKind;
use planner::parse::routine::{RoutineStatement, RoutineWord};
use tables::error::{SqlError, SqlResult, SqlState};

/// Returns the command's tag.
pub async fn execute(edit: &mut Editor<'_>, statement: &RoutineStatement) -> SqlResult<&'static str> {
    let tag = |word: RoutineWord, tags: [&'static str; 4]| tags[word as usize];
    Ok(match statement {
        RoutineStatement::Create(create) => {
            create::create(edit, create).await?;
            if create.kind == RoutineKind::Procedure { "CREATE PROCEDURE" } else { "CREATE FUNCTION" }
        }
        RoutineStatement::Alter { routine, action } => {
            alter::alter(edit, routine, action).await?;
            tag(routine.word, ["ALTER FUNCTION", "ALTER PROCEDURE", "ALTER ROUTINE", "ALTER AGGREGATE"])
        }
        RoutineStatement::Drop { word, routines, if_exists, cascade } => {
            alter::drop_all(edit, routines, *if_exists, Dependents::of(*cascade)).await?;
            tag(*word, ["DROP FUNCTION", "DROP PROCEDURE", "DROP ROUTINE", "DROP AGGREGATE"])
        }
    })
}

fn invalid(text: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_FUNCTION_DEFINITION, text)
}
