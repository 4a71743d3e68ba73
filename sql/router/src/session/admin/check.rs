//! CHECK TABLE. It reads beside the session's transaction, so it neither takes a lease nor restarts.

use super::context::AdminContext;
use datum::Datum;
use planner::parse::ddl::ObjectName;
use planner::{CatalogView, Relation};
use schema::Inspector;
use tables::{SessionCatalog, SqlError, SqlResult, SqlState};

/// # Errors
/// 25001 after a write, whose intents the check would wait for. 42P01, 42809.
pub(crate) async fn check_tables(
    admin: &AdminContext<'_>,
    catalog: &SessionCatalog,
    names: &[ObjectName],
) -> SqlResult<Vec<Vec<Datum>>> {
    if admin.txn.as_of.is_some() {
        return Err(SqlError::unsupported("CHECK TABLE is not supported AS OF SYSTEM TIME"));
    }
    if catalog.snapshot.uncommitted || admin.txn.txn.as_ref().is_some_and(|txn| txn.has_writes()) {
        let text = "CHECK TABLE cannot run in a transaction that has made changes";
        return Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, text)
            .with_hint("It checks committed rows. Commit first."));
    }

    let id_of = |name: &ObjectName| match catalog.relation(name.schema.as_deref(), &name.name) {
        Some(Relation::Table(table)) => {
            let partitions = planner::partitions::below(&table, catalog);
            Ok([table.id].into_iter().chain(partitions.iter().map(|partition| partition.id)).collect())
        }
        None if catalog.find_index(name)?.is_none() => {
            let text = format!("relation \"{name}\" does not exist");
            Err(SqlError::new(SqlState::UNDEFINED_TABLE, text).with_position(name.at))
        }
        _ => Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{}\" is not a table", name.name))),
    };
    let ids = names.iter().map(id_of).collect::<SqlResult<Vec<Vec<u32>>>>()?.concat();

    schema::check_tables(&Inspector { db: &admin.services.db, catalog }, &ids, &admin.eval).await
}
