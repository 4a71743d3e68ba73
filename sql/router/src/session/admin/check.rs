//! CHECK TABLE, and the functions of amcheck. They read beside the session's transaction, so they neither take a lease nor restart.

use super::context::AdminContext;
use catalog::index::Method;
use catalog::rights::Need;
use datum::Datum;
use planner::parse::ddl::ObjectName;
use planner::{CatalogView, Relation};
use schema::Inspector;
use tables::{SessionCatalog, SqlError, SqlResult, SqlState};

fn require_committed(admin: &AdminContext<'_>, catalog: &SessionCatalog, command: &str) -> SqlResult<()> {
    if admin.txn.as_of.is_some() {
        return Err(SqlError::unsupported(format!("{command} is not supported AS OF SYSTEM TIME")));
    }
    if catalog.snapshot.uncommitted || admin.txn.txn.as_ref().is_some_and(|txn| txn.has_writes()) {
        let text = format!("{command} cannot run in a transaction that has made changes");
        return Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, text)
            .with_hint("It checks committed rows. Commit first."));
    }
    Ok(())
}

/// # Errors
/// 25001 after a write, whose intents the check would wait for. 42P01, 42809.
pub(crate) async fn check_tables(
    admin: &AdminContext<'_>,
    catalog: &SessionCatalog,
    names: &[ObjectName],
) -> SqlResult<Vec<Vec<Datum>>> {
    require_committed(admin, catalog, "CHECK TABLE")?;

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

/// `bt_index_check` and `bt_index_parent_check`. Both always compare the index with the rows.
///
/// # Errors
/// XX002: the index is damaged. 42501 unless the role owns the table. Otherwise as `check_tables`.
pub(crate) async fn check_index(
    admin: &AdminContext<'_>,
    catalog: &SessionCatalog,
    oid: u32,
) -> SqlResult<()> {
    let (table_id, name) = checkable_index(catalog, oid)?;
    require_committed(admin, catalog, "bt_index_check")?;

    let inspector = Inspector { db: &admin.services.db, catalog };
    let problems = schema::check_index(&inspector, table_id, oid, &admin.eval).await?;
    if problems.is_empty() {
        return Ok(());
    }
    Err(SqlError::new(SqlState::INDEX_CORRUPTED, format!("index \"{name}\" does not match its table"))
        .with_detail(format!("Entries: {}.", problems.join(", ")))
        .with_hint("CHECK TABLE examines the whole table, and REINDEX rebuilds the index."))
}

/// The id of an index's table, and the index's name.
fn checkable_index(catalog: &SessionCatalog, oid: u32) -> SqlResult<(u32, String)> {
    let Some((table, index)) = catalog.snapshot.index_by_oid(oid).filter(|_| !catalog.is_foreign(oid)) else {
        return Err(match catalog.virtuals.reg_out(catalog, datum::TypeId::REGCLASS.0, oid) {
            Some(name) => SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{name}\" is not an index")),
            None => {
                SqlError::new(SqlState::UNDEFINED_TABLE, format!("relation with OID {oid} does not exist"))
            }
        });
    };

    // No role can be granted the function of an extension, so it takes what CHECK TABLE takes.
    if catalog.snapshot.guarded(table.id).is_none_or(|object| catalog.may(Need::Own(object)).is_err()) {
        let text = format!("permission denied to check index \"{}\"", index.name);
        return Err(
            SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text).with_hint("Only the table's owner may.")
        );
    }
    if index.method() != Method::Btree || table.descriptor.is_partitioned() {
        return Err(SqlError::unsupported("only B-Tree indexes are supported as targets for verification")
            .with_detail(format!("Relation \"{}\" is not a B-Tree index.", index.name)));
    }
    if index.is_invalid() || (index.id != table.descriptor.primary.id && !index.is_public()) {
        return Err(SqlError::unsupported(format!("cannot check index \"{}\"", index.name))
            .with_detail("Index is not valid."));
    }
    Ok((table.id, index.name.clone()))
}
