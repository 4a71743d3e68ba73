//! Says which relations may be cut. The ranges of rows that soon go would stay behind empty for hours.

use catalog::TableDescriptor;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::CatalogSnapshot;

/// `what` names the feature that would cut the relation.
///
/// # Errors
/// 42809 for a view of either kind, 0A000 for a temporary table.
pub fn must_last(snapshot: &CatalogSnapshot, table: &TableDescriptor, what: &str) -> SqlResult<()> {
    let name = &table.name;
    if table.view.is_some() {
        let text = format!("{what} is not supported for {} \"{name}\"", table.kind_name());
        return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, text));
    }
    if snapshot.is_temporary(table.schema_id) {
        return Err(SqlError::unsupported(format!("{what} is not supported for temporary table \"{name}\""))
            .with_hint("Its ranges would outlast the session. Use a permanent table."));
    }
    Ok(())
}
