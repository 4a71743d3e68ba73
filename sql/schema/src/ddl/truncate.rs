//! TRUNCATE, which names tables like schema changes do, and changes no table's descriptor.
//!
//! TRUNCATE deletes every entry of every index inside the transaction: it is serializable with all other statements and can
//! be rolled back, as in PostgreSQL, at the price of one tombstone for each row.

use crate::editor::{Editor, undefined_table};
use crate::seam::DdlSession;
use catalog::SequenceDescriptor;
use catalog::descriptor::ElementState;
use catalog::rewrite::RewriteStage;
use catalog::rights::Dependents;
use datum::Datum;
use kv::mvcc::LockStrength;
use planner::parse::ddl::{Ddl, ObjectName, SequenceOptions};
use planner::{CatalogView, Relation, TableRef};
use tables::compiled::rewrite::draft::Pages;
use tables::compiled::table::TableCodec;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::CatalogSnapshot;
use txn::{ScanOptions, Transaction, TxnError, Values};

/// Entries that are read at once.
const PAGE_ENTRIES: u64 = 5_000;

fn table(session: &DdlSession, name: &ObjectName) -> SqlResult<TableRef> {
    session.catalog.use_schema_of(name)?;
    match session.catalog.relation(name.schema.as_deref(), &name.name) {
        Some(Relation::Table(table)) if name.only && table.descriptor.is_partitioned() => {
            Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, "cannot truncate only a partitioned table")
                .with_hint(
                    "Do not specify the ONLY keyword, or use TRUNCATE ONLY on the partitions directly.",
                ))
        }
        Some(Relation::Table(table)) if table.descriptor.view.is_none() => Ok(table),
        Some(Relation::Table(_) | Relation::View(_)) => {
            Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{}\" is not a table", name.name)))
        }
        _ => Err(undefined_table(name)),
    }
}

/// Runs the statement if it is of this kind; the command's tag. There is none yet if `restart_identities` has to follow.
///
/// # Errors
/// 42P01, 42501; as writes of the transaction.
pub async fn run(
    txn: &Transaction,
    session: &DdlSession,
    statement: &Ddl,
    notices: &mut Vec<SqlError>,
) -> SqlResult<Option<&'static str>> {
    match statement {
        Ddl::Truncate { restart_identity, .. } => {
            let tables = tables_of(session, statement, notices)?;
            for table in &tables {
                let emptying = Box::pin(truncate(txn, table));
                Box::pin(session.waiter.behind_writers(&table.descriptor.name, emptying)).await?;
            }
            let restarts =
                *restart_identity && !owned_sequences(&session.catalog.snapshot, &tables).is_empty();
            Ok((!restarts).then_some("TRUNCATE TABLE"))
        }
        _ => Ok(None),
    }
}

/// The tables that a statement empties.
///
/// # Errors
/// 42P01, 42501, 0A000.
pub fn tables_of(
    session: &DdlSession,
    statement: &Ddl,
    notices: &mut Vec<SqlError>,
) -> SqlResult<Vec<TableRef>> {
    let Ddl::Truncate { names, cascade, .. } = statement else { return Ok(Vec::new()) };
    let allowed = session.catalog.allow_change(statement)?;
    let named = names.iter().map(|name| table(session, name)).collect::<SqlResult<_>>()?;
    let tables = with_children(session, named, Dependents::of(*cascade), notices)?;
    tables.iter().try_for_each(|table| allowed.covers(&session.catalog.snapshot, table.id))?;
    Ok(tables)
}

/// The tables with their partitions, and under CASCADE all that refer to them.
fn with_children(
    session: &DdlSession,
    mut tables: Vec<TableRef>,
    children: Dependents,
    notices: &mut Vec<SqlError>,
) -> SqlResult<Vec<TableRef>> {
    let partitions: Vec<TableRef> =
        tables.iter().flat_map(|table| planner::partitions::below(table, &*session.catalog)).collect();
    let mut seen: std::collections::BTreeSet<u32> = tables.iter().map(|table| table.id).collect();
    tables.extend(partitions.into_iter().filter(|partition| seen.insert(partition.id)));

    let mut next = 0;
    while let Some(parent) = tables.get(next).cloned() {
        next += 1;
        for (child, _) in session.catalog.snapshot.references_to_rows(parent.id) {
            if tables.iter().any(|table| table.id == child.id) {
                continue;
            }
            let name = &child.descriptor.name;
            if children == Dependents::Restrict {
                return Err(SqlError::unsupported(
                    "cannot truncate a table referenced in a foreign key constraint",
                )
                .with_detail(format!("Table \"{name}\" references \"{}\".", parent.descriptor.name))
                .with_hint(format!(
                    "Truncate table \"{name}\" at the same time, or use TRUNCATE ... CASCADE."
                )));
            }
            notices.push(SqlError::notice(format!("truncate cascades to table \"{name}\"")));
            tables.push(child);
        }
    }
    Ok(tables)
}

/// Whether a job may yet write entries for the rows that the table has now.
fn is_being_filled(table: &TableRef) -> bool {
    let table = &table.descriptor;
    table.rewritten_versions().any(|version| version.rewrite_stage() == Some(RewriteStage::WriteOnly))
        || table
            .written_indexes()
            .any(|index| index.element_state() == ElementState::WriteOnly && !index.is_leaving())
}

/// Deletes row by row, as DELETE does. That leaves a tombstone also where a job has yet to put the row's entry.
async fn delete_rows(txn: &Transaction, table: &TableRef) -> SqlResult<()> {
    let codec = TableCodec::new(table)?;
    let all = vec![true; codec.columns_len()];

    let mut pages = Pages::of_rows(codec.primary().spans()).locking();
    while let Some(page) = pages.next(txn).await? {
        for stored in page {
            let mut row = vec![Datum::Null; all.len()];
            codec.primary().decode(&stored.key, &stored.value, &all, &mut row)?;
            codec.delete(txn, &row).await?;
        }
    }
    Ok(())
}

async fn truncate(txn: &Transaction, table: &TableRef) -> SqlResult<()> {
    if is_being_filled(table) {
        Box::pin(delete_rows(txn, table)).await?;
    }

    for index in table.descriptor.occupied_indexes() {
        // A write alone would pass the locks of a lease that has just moved. Only locking reads wait until their holders are known.
        let is_primary = index.id == table.descriptor.primary.id;
        let lock = if is_primary { LockStrength::Exclusive } else { LockStrength::None };

        for domicile in index.domiciles() {
            let mut span = Some(kv::key::index_span(domicile, table.id, index.id));
            while let Some(next) = span {
                let options =
                    ScanOptions { lock, keys_max: PAGE_ENTRIES, values: Values::None, ..Default::default() };
                let page = txn.scan(next, options).await.map_err(|error| match error {
                    // It looks into all regions, so no other one is a better place.
                    TxnError::TravelRefused(_) => SqlError::from(error).with_hint(
                        "TRUNCATE reads the keys of all regions. DELETE the rows of each region there instead.",
                    ),
                    other => other.into(),
                })?;
                for row in page.rows {
                    txn.delete(row.key).await?;
                }
                span = page.resume;
            }
        }
    }
    Ok(txn.flush().await?)
}

fn owned_sequences(catalog: &CatalogSnapshot, tables: &[TableRef]) -> Vec<(u32, SequenceDescriptor)> {
    let ids = tables.iter().flat_map(|table| catalog.sequences_of(table.id));
    ids.filter_map(|id| Some((id, (**catalog.sequence(id)?.1).clone()))).collect()
}

/// RESTART IDENTITY. It changes the catalog, since every session has to give up the values that it holds.
pub async fn restart_identities(
    edit: &mut Editor<'_>,
    names: &[ObjectName],
    children: Dependents,
) -> SqlResult<()> {
    let session = edit.session;
    let named = names.iter().map(|name| table(session, name)).collect::<SqlResult<_>>()?;
    let tables = with_children(session, named, children, &mut edit.outcome.notices)?;

    let restart = SequenceOptions { restart: Some(None), ..Default::default() };
    for (id, sequence) in owned_sequences(edit.snapshot(), &tables) {
        edit.covered(id)?;
        super::sequence::set_options(edit, id, sequence, &restart).await?;
    }
    Ok(())
}
