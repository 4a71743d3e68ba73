//! The DETAIL of a violated constraint shows stored values. A role sees those of the columns that it may read or that it gave,
//! and none if row-level security binds it.

use crate::SessionCatalog;
use crate::error::{SqlError, SqlState};
use catalog::TableDescriptor;
use catalog::rights::rows;
use planner::parse::ast::{Assignment, Insert, SetExpr, StatementKind};
use planner::parse::ddl::CopySource;
use std::borrow::Cow;

/// Foreign keys are not among these: they word their DETAIL by the role's rights.
const SHOWING_VALUES: [SqlState; 5] = [
    SqlState::NOT_NULL_VIOLATION,
    SqlState::CHECK_VIOLATION,
    SqlState::UNIQUE_VIOLATION,
    SqlState::EXCLUSION_VIOLATION,
    SqlState::WITH_CHECK_OPTION_VIOLATION,
];

/// An error with the names of its types, and without the values that the catalog's role or its router's region may not see.
pub fn shown(catalog: &SessionCatalog, error: &SqlError) -> SqlError {
    let mut named = error.clone();
    if error.0.schema.is_none() && error.0.schema_id != 0 {
        named.0.schema = catalog.snapshot.schema_name(error.0.schema_id);
    }
    named.0.message = catalog.name_types(&error.0.message).into_owned();

    let is_hidden = catalog.hides(error.0.domicile, &catalog.gateway_region);
    let detail = visible(catalog, error).filter(|_| !is_hidden);
    named.0.detail = detail.map(|detail| catalog.name_types(&detail).into_owned());
    // Nobody further out may make another DETAIL of the row.
    named.0.failing_row.clear();
    named.0.schema_id = 0;
    named
}

/// The DETAIL that the current role may see.
fn visible<'e>(catalog: &SessionCatalog, error: &'e SqlError) -> Option<Cow<'e, str>> {
    let (snapshot, whole) = (&*catalog.snapshot, error.0.detail.as_deref().map(Cow::Borrowed));
    let name = error.0.table.as_deref().filter(|_| SHOWING_VALUES.contains(&error.code()));
    let entry = name.and_then(|name| snapshot.relation(catalog.database_id, error.0.schema_id, name));
    let Some(table) = entry.and_then(|entry| snapshot.table(entry.id)).map(|table| table.descriptor) else {
        return whole;
    };

    let shows = |column_id: u32| snapshot.shows_values(catalog.user_id, &table, column_id);
    if shows(0) {
        return whole;
    }
    if rows::is_bound(snapshot, catalog.user_id, &table) {
        return None;
    }
    if error.0.failing_row.is_empty() {
        return whole.filter(|_| key_of(&table, error).is_some_and(|key| key.into_iter().all(shows)));
    }

    let is_shown = |name: &String| {
        error.0.given_columns.contains(name)
            || table.column_by_name(name).is_some_and(|column| shows(column.id))
    };
    let (names, values): (Vec<String>, Vec<String>) =
        error.0.failing_row.iter().filter(|(name, _)| is_shown(name)).cloned().unzip();
    (!names.is_empty())
        .then(|| format!("Failing row contains ({}) = ({}).", names.join(", "), values.join(", ")).into())
}

/// The columns of the index that an error names; 0 for an expression.
fn key_of(table: &TableDescriptor, error: &SqlError) -> Option<Vec<u32>> {
    let index = table.all_indexes().find(|index| Some(&index.name) == error.0.constraint.as_ref())?;
    Some(index.columns.iter().map(|key| key.column_id).collect())
}

/// Notes in an error about one of the statement's own rows which values the statement gave.
pub fn with_given_values(mut error: SqlError, statement: &StatementKind) -> SqlError {
    let given = error.0.failing_row.iter().enumerate().filter(|(at, (name, _))| gives(statement, *at, name));
    error.0.given_columns = given.map(|(_, (name, _))| name.clone()).collect();
    error
}

/// Whether the statement gives the whole value of the column with this position and name.
fn gives(statement: &StatementKind, at: usize, name: &str) -> bool {
    let is_in = |columns: &[(String, usize)]| columns.iter().any(|(column, _)| column == name);
    let assigns = |list: &[Assignment]| {
        let mut targets = list.iter().flat_map(|a| a.columns.iter().zip(&a.parts));
        targets.any(|((column, _), part)| column == name && part.is_none())
    };
    match statement {
        // The failing row may be a stored one, which has none of the inserted values.
        StatementKind::Insert(insert) if conflict_assignments(insert).is_some() => {
            conflict_assignments(insert).is_some_and(assigns)
        }
        StatementKind::Insert(insert) if insert.columns.is_empty() => at < width(insert),
        StatementKind::Insert(insert) => is_in(&insert.columns),
        StatementKind::Update(update) => assigns(&update.assignments),
        StatementKind::Copy(copy) => {
            matches!(&copy.source, CopySource::Table { columns, .. } if columns.is_empty() || is_in(columns))
        }
        _ => false,
    }
}

/// The SET clause of ON CONFLICT DO UPDATE.
fn conflict_assignments(insert: &Insert) -> Option<&[Assignment]> {
    let (list, _) = insert.on_conflict.as_ref()?.update.as_ref()?;
    Some(list.as_slice())
}

/// How many columns an INSERT without a list of them fills at most.
fn width(insert: &Insert) -> usize {
    match insert.source.as_ref().map(|query| &query.body) {
        None => 0,
        Some(SetExpr::Values(rows)) => rows.first().map_or(0, Vec::len),
        Some(_) => usize::MAX,
    }
}
