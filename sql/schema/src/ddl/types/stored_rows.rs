//! Asks stored rows to meet conditions that no table keeps.
//!
//! Each condition is a CHECK constraint for the time of the statement. So it is checked as those are: no other writer gets a row past
//! it, and rows that may not leave their region are read there.

use crate::attached::{self, Effects, Need};
use crate::ddl::alter::being_built;
use crate::editor::{Editor, rewrite_must_rest};
use catalog::ConstraintDescriptor;
use tables::error::{SqlResult, SqlState};

/// The position of a condition that some row of its table violates. `conditions`: a table's id, and SQL text over its columns.
///
/// After `Some` the statement must fail, since the tables still have the constraints.
pub async fn violated(edit: &mut Editor<'_>, conditions: &[(u32, String)]) -> SqlResult<Option<usize>> {
    attached::run_declared(edit, Effects::Several).await?;
    let mut added = Vec::new();
    for (table_id, sql) in conditions {
        // With one of these at work, the rows would be checked only after the commit.
        edit.let_jobs_end(*table_id)?;
        let mut table = edit.table_to_edit(*table_id)?;
        rewrite_must_rest(&table)?;
        if table.new_primary.is_some() {
            return Err(being_built(&table, "primary key"));
        }

        let oid = edit.new_id().await?;
        let name = format!("constraint {oid} of a domain");
        table.checks.push(ConstraintDescriptor {
            oid,
            name: name.clone(),
            check_sql: sql.clone(),
            ..Default::default()
        });
        attached::declare(edit, *table_id, table, Need::Check(oid)).await?;
        added.push((*table_id, oid, name));
    }

    if let Err(error) = attached::run_declared(edit, Effects::Several).await {
        let named = added.iter().position(|(_, _, name)| error.0.message.contains(name));
        return named.filter(|_| error.code() == SqlState::CHECK_VIOLATION).map(Some).ok_or(error);
    }
    for (table_id, oid, _) in added {
        let mut table = edit.table_to_edit(table_id)?;
        table.checks.retain(|check| check.oid != oid);
        edit.put_table(table_id, table).await?;
    }
    Ok(None)
}

/// As `violated`, of a condition that no row meets.
pub async fn has_rows(edit: &mut Editor<'_>, table_id: u32) -> SqlResult<bool> {
    Ok(violated(edit, &[(table_id, "false".to_owned())]).await?.is_some())
}
