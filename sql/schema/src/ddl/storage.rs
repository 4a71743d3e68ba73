//! The actions of ALTER TABLE and ALTER INDEX about PostgreSQL's storage (`catalog::storage`).

use super::alter::position;
use super::keys::index_named;
use super::storage_parameters::{Holder, changed, checked};
use super::wishes;
use crate::editor::{Editor, undefined_table};
use catalog::index::Method;
use catalog::storage::{COMPRESSIONS, STRATEGIES, letter};
use catalog::{Feature, IndexDescriptor, TableDescriptor};
use planner::parse::ddl::ObjectName;
use planner::parse::storage::{ColumnOption, IndexAction, IndexColumnName, StorageAction};
use tables::error::{SqlError, SqlResult, SqlState};

/// As in PostgreSQL.
const STATISTICS_TARGET_MAX: i64 = 10_000;

fn invalid(text: String) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text)
}

/// Gives a new table or materialised view its parameters.
///
/// # Errors
/// For the client.
pub fn set_parameters(
    table: &mut TableDescriptor,
    holder: Holder,
    written: &[(String, String)],
) -> SqlResult<()> {
    let parameters = checked(holder, written)?;
    table.edit_storage(|storage| storage.parameters = parameters);
    Ok(())
}

/// # Errors
/// For the client.
pub fn alter_table(
    edit: &mut Editor<'_>,
    table: &mut TableDescriptor,
    action: &StorageAction,
) -> SqlResult<()> {
    match action {
        StorageAction::Parameters(change) => {
            let holder = if table.is_partitioned() { Holder::PartitionedTable } else { Holder::Table };
            let stored = table.storage.as_ref().map_or(&[][..], |storage| &storage.parameters[..]);
            let parameters = changed(holder, stored, change)?;
            table.edit_storage(|storage| storage.parameters = parameters);
        }
        StorageAction::ClusterOn(index) => {
            let oid = index.as_ref().map_or(Ok(0), |name| clusterable(table, name))?;
            table.edit_storage(|storage| storage.clustered_oid = oid);
        }
        StorageAction::ReplicaIdentity(kind, index) => {
            let oid = index.as_ref().map_or(Ok(0), |name| identifying(table, name))?;
            table.edit_storage(|storage| {
                (storage.replica_identity, storage.identity_oid) = (*kind as i32, oid)
            });
        }
        StorageAction::Column(name, option) => return alter_column(edit, table, name, option),
        StorageAction::SetLogged => table.edit_storage(|storage| storage.is_unlogged = false),
        StorageAction::SetUnlogged if table.is_partitioned() || table.view.is_some() => {}
        StorageAction::SetUnlogged => {
            refuse_listed(edit, table)?;
            set_unlogged(edit, table, table.parent_id())?;
        }
        StorageAction::NoEffect => {}
    }
    Ok(())
}

/// Records UNLOGGED for a table with rows of its own. `parent_id`: of a partition.
///
/// The clause only keeps a table out of publications, and cannot be recorded until an upgrade is finished. Release 0.10 has accepted it,
/// so until then it is refused only where it would have acted.
///
/// # Errors
/// 55000: a publication would cover the table.
pub fn set_unlogged(
    edit: &mut Editor<'_>,
    table: &mut TableDescriptor,
    parent_id: Option<u32>,
) -> SqlResult<()> {
    let catalog = edit.snapshot();
    let Err(refusal) = catalog.cluster_version.require(Feature::UnloggedTables) else {
        table.edit_storage(|storage| storage.is_unlogged = true);
        return Ok(());
    };

    let mut lineage = vec![(0, &*table)];
    lineage.extend(parent_id.into_iter().flat_map(|id| catalog.lineage(id)));
    if catalog.publications(table.database_id).iter().any(|own| own.level_in(&lineage).is_some()) {
        return Err(
            SqlError::from(refusal).with_detail(format!("Table \"{}\" would be published.", table.name))
        );
    }

    edit.warn(
        format!("table \"{}\" stays logged, because the cluster's upgrade is not finished", table.name),
        "Run ALTER TABLE ... SET UNLOGGED afterwards, to keep it out of later publications.",
    );
    Ok(())
}

/// A publication that lists a table must not lose it unnoticed.
fn refuse_listed(edit: &Editor<'_>, table: &TableDescriptor) -> SqlResult<()> {
    let catalog = edit.snapshot();
    let id = catalog.relation(table.database_id, table.schema_id, &table.name).map_or(0, |entry| entry.id);
    if catalog.publications(table.database_id).iter().all(|own| !own.tables.contains_key(&id)) {
        return Ok(());
    }
    let text =
        format!("cannot change table \"{}\" to unlogged because it is part of a publication", table.name);
    Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
        .with_detail("Unlogged relations cannot be replicated."))
}

/// The OID of the index of CLUSTER ON.
fn clusterable(table: &TableDescriptor, name: &str) -> SqlResult<u32> {
    let index = index_named(table, name)?;
    Err(SqlError::unsupported(if table.is_partitioned() {
        "cannot mark index clustered in partitioned table".to_owned()
    } else if !matches!(index.method(), Method::Btree | Method::Gist) {
        format!("cannot cluster on index \"{name}\" because access method does not support clustering")
    } else if index.predicate.is_some() {
        format!("cannot cluster on partial index \"{name}\"")
    } else {
        return Ok(index.oid);
    }))
}

/// The OID of the index of REPLICA IDENTITY.
fn identifying(table: &TableDescriptor, name: &str) -> SqlResult<u32> {
    let index = index_named(table, name)?;
    let refusal = |kind: &str| format!("cannot use {kind} index \"{name}\" as replica identity");
    if !index.is_declared_unique() {
        return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, refusal("non-unique")));
    }
    let unfit = [
        (index.is_deferrable(), "non-immediate"),
        (index.columns.iter().any(|key| key.declared_column_id() == 0), "expression"),
        (index.predicate.is_some(), "partial"),
    ];
    if let Some((_, kind)) = unfit.into_iter().find(|(is_it, _)| *is_it) {
        return Err(SqlError::unsupported(refusal(kind)));
    }

    let mut columns = index.columns.iter().filter_map(|key| table.column(key.declared_column_id()));
    let Some(nullable) = columns.find(|column| !column.not_null) else { return Ok(index.oid) };
    let why = format!("column \"{}\" is nullable", nullable.name);
    let text = format!("index \"{name}\" cannot be used as replica identity because {why}");
    Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, text))
}

fn alter_column(
    edit: &mut Editor<'_>,
    table: &mut TableDescriptor,
    name: &str,
    option: &ColumnOption,
) -> SqlResult<()> {
    let column = &table.columns[position(table, name)?];
    let (id, ty) = (column.id, column.sql_type().id);
    let has_fixed_size = ty.width() != -1;

    let mut own = table.column_storage(id).cloned().unwrap_or_default();
    match option {
        ColumnOption::Statistics(_) if column.is_virtual => {
            let text = format!("cannot alter statistics on virtual generated column \"{name}\"");
            return Err(SqlError::unsupported(text));
        }
        ColumnOption::Statistics(target) => own.statistics_target = statistics_target(edit, *target)?,
        ColumnOption::Parameters(change) => {
            own.parameters = changed(Holder::Column, &own.parameters, change)?
        }
        ColumnOption::Strategy(strategy) if strategy == "default" => own.strategy.clear(),
        ColumnOption::Strategy(strategy) if letter(&STRATEGIES, strategy).is_none() => {
            return Err(invalid(format!("invalid storage type \"{strategy}\"")));
        }
        ColumnOption::Strategy(strategy) if has_fixed_size && strategy != "plain" => {
            return Err(SqlError::unsupported(format!("column data type {ty} can only have storage PLAIN")));
        }
        ColumnOption::Strategy(strategy) => own.strategy.clone_from(strategy),
        ColumnOption::Compression(method) if method == "default" => own.compression.clear(),
        ColumnOption::Compression(_) if has_fixed_size => {
            return Err(SqlError::unsupported(format!("column data type {ty} does not support compression")));
        }
        ColumnOption::Compression(method) if letter(&COMPRESSIONS, method).is_none() => {
            return Err(invalid(format!("invalid compression method \"{method}\"")));
        }
        ColumnOption::Compression(method) => own.compression.clone_from(method),
    }
    table.edit_storage(|storage| drop(storage.columns.insert(id, own)));
    Ok(())
}

/// What SET STATISTICS stores; `None`: the default.
///
/// # Errors
/// 22023.
pub fn statistics_target(edit: &mut Editor<'_>, target: i64) -> SqlResult<Option<i32>> {
    if target < -1 {
        return Err(invalid(format!("statistics target {target} is too low")));
    }
    if target > STATISTICS_TARGET_MAX {
        edit.warn(
            format!("lowering statistics target to {STATISTICS_TARGET_MAX}"),
            "That is the highest one.",
        );
    }
    Ok((target >= 0).then_some(target.min(STATISTICS_TARGET_MAX) as i32))
}

/// A column that gets a new type loses its storage strategy and its compression.
///
/// # Errors
/// As `Editor::put_table`.
pub async fn follow_type(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    column: &str,
) -> SqlResult<()> {
    let column_id = table.column_by_name(column).map(|column| column.id);
    let Some(column_id) = column_id.filter(|id| table.column_storage(*id).is_some()) else { return Ok(()) };
    table.edit_storage(|storage| {
        let own = storage.columns.entry(column_id).or_default();
        own.strategy.clear();
        own.compression.clear();
    });
    edit.put_table(id, table).await
}

/// # Errors
/// For the client.
pub async fn alter_index(
    edit: &mut Editor<'_>,
    name: &ObjectName,
    if_exists: bool,
    actions: &[IndexAction],
) -> SqlResult<()> {
    let Some((table_id, old, index_id)) = edit.find_index(name)? else {
        if edit.catalog.find_relation(name)?.is_some() {
            return Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!("\"{}\" is not an index", name.name),
            ));
        }
        if !if_exists {
            return Err(undefined_table(name));
        }
        edit.notice(format!("relation \"{}\" does not exist, skipping", name.name));
        return Ok(());
    };
    edit.covered(table_id)?;
    edit.let_jobs_end(table_id)?;

    let mut table = (*old).clone();
    let mut indexes = std::iter::once(&mut table.primary).chain(&mut table.indexes);
    let index = indexes.find(|index| index.id == index_id).ok_or_else(|| undefined_table(name))?;
    for action in actions {
        match action {
            IndexAction::Parameters(change) => {
                index.parameters = changed(Holder::Index(index.method()), &index.parameters, change)?;
            }
            IndexAction::Statistics { column, target } => {
                let number = computed_key(&old, index, column)?;
                index.statistics_targets.remove(&number);
                index
                    .statistics_targets
                    .extend(statistics_target(edit, *target)?.map(|target| (number, target)));
            }
            IndexAction::CellClass(class) => {
                let class = wishes::checked_class(class.as_deref())?;
                wishes::edit_index(edit, &old, index, |wish| wish.cell_class = class)?;
            }
            IndexAction::Copies(count) => {
                let copies = wishes::checked_copies(*count)?;
                wishes::edit_index(edit, &old, index, |wish| wish.copies = copies)?;
            }
        }
    }
    edit.put_table(table_id, table).await
}

/// The number of an index's column, which must be an expression.
fn computed_key(
    table: &TableDescriptor,
    index: &IndexDescriptor,
    column: &IndexColumnName,
) -> SqlResult<u32> {
    let name_of = |id: u32| table.column(id).map_or("", |column| column.name.as_str());
    let keys = index.columns.iter().map(|key| match (&key.expression, key.declared_column_id()) {
        (Some(expression), 0) => (expression.name.as_str(), None),
        (_, id) => (name_of(id), Some("non-expression")),
    });
    let included = index.stored_column_ids.iter().map(|id| (name_of(*id), Some("included")));

    let found = keys.chain(included).zip(1u32..).find(|((name, _), number)| match column {
        IndexColumnName::Number(wanted) => i64::from(*number) == *wanted,
        IndexColumnName::Name(wanted) => *name == wanted.as_str(),
    });
    let missing = match (found, column) {
        (Some(((_, None), number)), _) => return Ok(number),
        (Some(((name, Some(kind)), _)), _) => {
            let text =
                format!("cannot alter statistics on {kind} column \"{name}\" of index \"{}\"", index.name);
            return Err(SqlError::unsupported(text));
        }
        (None, IndexColumnName::Number(number)) => format!("number {number}"),
        (None, IndexColumnName::Name(name)) => format!("\"{name}\""),
    };
    let text = format!("column {missing} of relation \"{}\" does not exist", index.name);
    Err(SqlError::new(SqlState::UNDEFINED_COLUMN, text))
}
