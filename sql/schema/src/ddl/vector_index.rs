//! The checks of a vector index (`catalog::vector_index`). They are pgvector's, so that a dump restores there.

use crate::editor::Editor;
use catalog::{IndexDescriptor, TableDescriptor};
use planner::bind::index::BoundIndex;
use tables::error::{SqlError, SqlResult, SqlState};

/// Checks that only the last key of a vector index has a class of its method, and that its type states its dimensions.
///
/// # Errors
/// 0A000, 22023, 54000.
pub fn check_keys(edit: &Editor<'_>, table: &TableDescriptor, index: &IndexDescriptor) -> SqlResult<()> {
    let Some(class) = index.nearest_class(table).filter(|_| !index.is_invalid()) else { return Ok(()) };
    let method = index.method();
    let mut leading = index.columns.iter().rev().skip(1);
    if leading.any(|key| key.operator_class != 0 && key.tree_class(table, method).is_some()) {
        let text = format!("an index of access method \"{}\" can search only its last column", method.name());
        return Err(SqlError::unsupported(text).with_hint("Create an index for each vector."));
    }

    let bound = BoundIndex::new(&edit.catalog, table, index)?;
    let dimensions = bound.keys.last().map_or(-1, |key| key.ty().typmod);
    if dimensions < 0 {
        return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, "column does not have dimensions")
            .with_hint(
                "State them in the column's type, or index a cast such as (embedding::vector(384)).",
            ));
    }
    if dimensions > class.dimensions_max {
        let text = format!(
            "column cannot have more than {} dimensions for {} index",
            class.dimensions_max,
            method.name()
        );
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text)
            .with_hint("Index a cast to halfvec, a subvector, or the result of binary_quantize."));
    }
    Ok(())
}

/// Checks the storage parameters of an index against each other. Only `hnsw` has these two.
///
/// # Errors
/// 22023.
pub fn check_parameters(parameters: &[String]) -> SqlResult<()> {
    let value = |name: &str, default: f64| {
        let written = parameters.iter().find_map(|parameter| parameter.strip_prefix(name)?.strip_prefix('='));
        written.and_then(|value| value.trim().parse().ok()).unwrap_or(default)
    };
    if value("ef_construction", 64.0) < 2.0 * value("m", 16.0) {
        let text = "ef_construction must be greater than or equal to 2 * m";
        return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text));
    }
    Ok(())
}

/// Tells the client what is built in place of the method that it named.
pub fn notice(index: &IndexDescriptor) -> SqlError {
    let text = format!(
        "index \"{}\" is a list of quantized vectors, not pgvector's {}",
        index.name,
        index.method().name()
    );
    SqlError::notice(text)
        .with_detail("A search scans the list, and ranks the best rows exactly. The options m, ef_construction and lists have no effect.")
        .with_hint("Raise hnsw.ef_search for a better recall. It applies to both methods.")
}
