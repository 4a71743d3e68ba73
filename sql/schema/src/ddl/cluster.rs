//! CLUSTER. It moves no row, because rows always lie in the order of the primary key. As in PostgreSQL, it marks the index that it names.

use super::{alter_statement, keys};
use crate::editor::{Editor, undefined_table};
use planner::parse::ddl::{AlterTable, ObjectName};
use planner::parse::storage::{Cluster, StorageAction};
use planner::{CatalogView, Relation};
use tables::error::{SqlError, SqlResult, SqlState};

pub async fn execute(edit: &mut Editor<'_>, statement: Option<&Cluster>) -> SqlResult<()> {
    let Some(Cluster { table: name, index }) = statement else { return Ok(()) };
    edit.catalog.use_schema_of(name)?;
    let table = match edit.catalog.relation(name.schema.as_deref(), &name.name) {
        Some(Relation::Table(table)) => table.descriptor,
        Some(_) => return Err(has_no_rows(name)),
        None => return Err(undefined_table(name)),
    };

    match index {
        // A partitioned table keeps no mark.
        Some(index) if table.is_partitioned() => keys::index_named(&table, index).map(drop),
        Some(index) => {
            let actions = [AlterTable::Storage(StorageAction::ClusterOn(Some(index.clone())))];
            Box::pin(alter_statement::alter(edit, name, false, &actions)).await
        }
        None => {
            let marked = table.storage.as_ref().map_or(0, |storage| storage.clustered_oid);
            if marked != 0 && table.all_indexes().any(|index| index.oid == marked) {
                return Ok(());
            }
            let text = format!("there is no previously clustered index for table \"{}\"", name.name);
            Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text))
        }
    }
}

fn has_no_rows(name: &ObjectName) -> SqlError {
    let text = format!("\"{}\" is not a table or materialized view", name.name);
    SqlError::new(SqlState::WRONG_OBJECT_TYPE, text)
}
