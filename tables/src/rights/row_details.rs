//! The DETAIL of a violated constraint shows stored values. A role without SELECT on the table sees only those that it gave.

use crate::SessionCatalog;
use crate::error::{SqlError, SqlState};
use catalog::descriptor::privilege::SELECT;
use planner::parse::ast::{Insert, SetExpr, StatementKind};
use planner::parse::ddl::CopySource;

/// Foreign keys are not among these: they word their DETAIL by the role's rights.
const SHOWING_VALUES: [SqlState; 5] = [
    SqlState::NOT_NULL_VIOLATION,
    SqlState::CHECK_VIOLATION,
    SqlState::UNIQUE_VIOLATION,
    SqlState::EXCLUSION_VIOLATION,
    SqlState::WITH_CHECK_OPTION_VIOLATION,
];

/// The DETAIL that the current role may see.
pub fn visible<'e>(catalog: &SessionCatalog, error: &'e SqlError) -> Option<&'e str> {
    let name = error.0.table.as_deref().filter(|_| SHOWING_VALUES.contains(&error.code()));
    match name.and_then(|name| catalog.snapshot.relation(catalog.database_id, error.0.schema_id, name)) {
        Some(table) if catalog.need(table.id, SELECT).is_err() => error.0.detail_for_writer.as_deref(),
        _ => error.0.detail.as_deref(),
    }
}

/// Adds the DETAIL for a role without SELECT to an error about one of the statement's own rows.
pub fn with_given_values(mut error: SqlError, statement: &StatementKind) -> SqlError {
    let given = error.0.failing_row.iter().enumerate().filter(|(at, (name, _))| gives(statement, *at, name));
    let (names, values): (Vec<String>, Vec<String>) = given.map(|(_, column)| column.clone()).unzip();

    if !names.is_empty() {
        let detail = format!("Failing row contains ({}) = ({}).", names.join(", "), values.join(", "));
        error.0.detail_for_writer = Some(detail);
    }
    error
}

/// Whether the statement gives the whole value of the column with this position and name.
fn gives(statement: &StatementKind, at: usize, name: &str) -> bool {
    let is_in = |columns: &[(String, usize)]| columns.iter().any(|(column, _)| column == name);
    match statement {
        StatementKind::Insert(insert) if insert.columns.is_empty() => at < width(insert),
        StatementKind::Insert(insert) => is_in(&insert.columns),
        StatementKind::Update(update) => {
            update.assignments.iter().any(|a| a.part.is_none() && is_in(&a.columns))
        }
        StatementKind::Copy(copy) => {
            matches!(&copy.source, CopySource::Table { columns, .. } if columns.is_empty() || is_in(columns))
        }
        _ => false,
    }
}

/// How many columns an INSERT without a list of them fills at most.
fn width(insert: &Insert) -> usize {
    match insert.source.as_ref().map(|query| &query.body) {
        None => 0,
        Some(SetExpr::Values(rows)) => rows.first().map_or(0, Vec::len),
        Some(_) => usize::MAX,
    }
}
