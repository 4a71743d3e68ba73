//! Functions, procedures, and what is built from functions.
//!
//! ```text
//! signature  parameters and the result
//! options    the clauses that CREATE and ALTER share
//! body       the text of a routine, and its check
//! create     CREATE [OR REPLACE]
//! clauses    the lists of the next two
//! aggregate  CREATE AGGREGATE
//! operator   CREATE OPERATOR
//! cast       CREATE CAST
//! alter      ALTER and DROP
//! callers    the copies that tables keep of a routine
//! follow     at the end of each statement: what routines and their callers rely on
//! ```
//! `views::release` finds what needs a routine, and the routines that need another object.

mod signature;
mod options;
mod body;
mod create;
mod clauses;
mod aggregate;
mod operator;
mod cast;
mod alter;
mod callers;
mod follow;

pub use follow::follow;

use crate::editor::Editor;
use catalog::rights::Dependents;
use catalog::routine::RoutineKind;
use planner::parse::routine::{RoutineStatement, RoutineWord};
use tables::error::{SqlError, SqlResult, SqlState};

/// Returns the command's tag.
pub async fn execute(edit: &mut Editor<'_>, statement: &RoutineStatement) -> SqlResult<&'static str> {
    let tag = |word: RoutineWord, tags: [&'static str; 6]| tags[word as usize];
    Ok(match statement {
        RoutineStatement::Create(create) => {
            create::create(edit, create).await?;
            if create.kind == RoutineKind::Procedure { "CREATE PROCEDURE" } else { "CREATE FUNCTION" }
        }
        RoutineStatement::CreateAggregate(create) => {
            aggregate::create(edit, create).await.map(|()| "CREATE AGGREGATE")?
        }
        RoutineStatement::CreateOperator(create) => {
            operator::create(edit, create).await.map(|()| "CREATE OPERATOR")?
        }
        RoutineStatement::CreateCast(create) => cast::create(edit, create).await.map(|()| "CREATE CAST")?,
        RoutineStatement::Alter { routine, action } => {
            alter::alter(edit, routine, action).await?;
            tag(
                routine.word,
                [
                    "ALTER FUNCTION",
                    "ALTER PROCEDURE",
                    "ALTER ROUTINE",
                    "ALTER AGGREGATE",
                    "ALTER OPERATOR",
                    "ALTER CAST",
                ],
            )
        }
        RoutineStatement::Drop { word, routines, if_exists, cascade } => {
            alter::drop_all(edit, routines, *if_exists, Dependents::of(*cascade)).await?;
            tag(
                *word,
                [
                    "DROP FUNCTION",
                    "DROP PROCEDURE",
                    "DROP ROUTINE",
                    "DROP AGGREGATE",
                    "DROP OPERATOR",
                    "DROP CAST",
                ],
            )
        }
    })
}

fn invalid(text: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_FUNCTION_DEFINITION, text)
}
