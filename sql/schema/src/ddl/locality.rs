//! LOCALITY of a table: where its rows live, and the column that says so row by row.
//!
//! Another locality is another place in the keyspace: a table with rows gets a new primary index there, which is built while others
//! write and takes the old one's place (`jobs::kinds::build_index`).

use super::index::{self, Rows};
use super::{bordered_keys, borders, draft};
use crate::attached;
use crate::domiciles::home_region_sql;
use crate::editor::Editor;
use crate::inspect::Inspector;
use crate::jobs::kinds::left_rows::Sides;
use catalog::{
    ClusterVersion, ColumnDescriptor, DatabaseDescriptor, Feature, IndexDescriptor, Locality, LocalityKind,
    TableDescriptor,
    descriptor::ElementState,
    job::{BuildIndex, JobDetails},
    partitioning::PartitionsByRow,
};
use datum::functions::string_any::quote_ident;
use datum::{Datum, EnumType, TypeId};
use planner::parse::ddl::LocalityClause;
use planner::{REGION_COLUMN, REGION_COLUMN_ELSEWHERE, REGION_TYPE};
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::policy;
use tables::residency::Rule;

/// The locality that a clause asks for. Adds the hidden region column, in `state`, if it needs one and there is none.
///
/// `region_type`: that of the database's regions, if it has one.
///
/// # Errors
/// The database has no regions, or not that one; the column cannot say a region.
pub fn resolve(
    database: &DatabaseDescriptor,
    region_type: Option<&EnumType>,
    table: &mut TableDescriptor,
    clause: &LocalityClause,
    state: ElementState,
) -> SqlResult<Locality> {
    if database.regions.is_empty() {
        let text =
            format!("LOCALITY of table \"{}\": database \"{}\" has no regions", table.name, database.name);
        return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text).with_hint(format!(
            "ALTER DATABASE {} SET PRIMARY REGION \"...\" gives it the first one.",
            database.name
        )));
    }
    match clause {
        LocalityClause::Global => Ok(Locality::global()),
        LocalityClause::ByTable { region: None } => Ok(Locality::by_table("")),
        LocalityClause::ByTable { region: Some(name) } => match database.region(database.home_named(name)) {
            Some(region) if !region.closed => Ok(Locality::by_table(&region.name)),
            _ => Err(unknown_region(database, name)),
        },
        LocalityClause::ByRow { column: Some(name) } => {
            named_column(table, region_type, name).map(Locality::by_row)
        }
        LocalityClause::ByRow { column: None } => {
            // It may have another name by now, and a policy that fills it.
            let is_hidden = |c: &&ColumnDescriptor| c.hidden && c.id == table.locality.column_id;
            if let Some(column) = table.columns.iter().find(is_hidden) {
                return Ok(Locality::by_row(column.id));
            }
            // Whoever comes from CockroachDB makes a column of that name first, if it is to be computed.
            let own = [REGION_COLUMN, REGION_COLUMN_ELSEWHERE];
            let own = own.into_iter().find(|name| table.columns.iter().any(|c| c.name == *name));
            if let Some(name) = own {
                return named_column(table, region_type, name).map(Locality::by_row);
            }
            let id = table.take_column_id();
            // Rows from before the column stay where they are.
            let home = match &*table.locality.region {
                "" => &database.primary_region,
                region => region,
            };
            let (ty, home) = match region_type {
                Some(ty) => (ty.id(), ty.value(home)?),
                None => (TypeId::TEXT, Datum::text(home)),
            };
            let mut missing_value = Vec::new();
            datum::value_format::encode(&mut missing_value, &home);
            table.columns.push(ColumnDescriptor {
                id,
                name: REGION_COLUMN.to_owned(),
                type_oid: ty.0,
                typmod: -1,
                not_null: true,
                default_sql: Some(home_region_sql(ty)),
                hidden: true,
                state: state as i32,
                missing_value: (state != ElementState::Public).then(|| missing_value.into()),
                ..Default::default()
            });
            Ok(Locality::by_row(id))
        }
    }
}

/// Where a new table of this schema lives unless it says otherwise: a temporary one in its router's region, if the database has it.
pub fn of_temporary(edit: &Editor<'_>, schema_id: u32) -> SqlResult<Option<LocalityClause>> {
    if !edit.snapshot().is_temporary(schema_id) {
        return Ok(None);
    }

    // In the primary region it shares the domicile of the other tables there, so that one commit covers them.
    let (database, own) = (edit.database()?, edit.txn.gateway_region());
    let region =
        database.region(own).filter(|region| !region.closed && region.name != database.primary_region);
    Ok(region.map(|region| LocalityClause::ByTable { region: Some(region.name.clone()) }))
}

fn unknown_region(database: &DatabaseDescriptor, region: &str) -> SqlError {
    let known: Vec<&str> = database.regions.iter().filter(|r| !r.closed).map(|r| &*r.name).collect();
    let hint = format!("Its regions: {}. ALTER DATABASE ... ADD REGION adds one.", known.join(", "));
    SqlError::new(
        SqlState::UNDEFINED_OBJECT,
        format!("region \"{region}\" is none of database \"{}\"", database.name),
    )
    .with_hint(hint)
}

fn named_column(table: &TableDescriptor, region_type: Option<&EnumType>, name: &str) -> SqlResult<u32> {
    let refuse = |code, text: String| Err(SqlError::new(code, text));
    let Some(column) = planner::column_named(table, name) else {
        return refuse(SqlState::UNDEFINED_COLUMN, format!("column \"{name}\" does not exist"));
    };
    let ty = TypeId(column.type_oid);
    if ty != TypeId::TEXT && region_type.is_none_or(|r| r.id() != ty) {
        let text = format!(
            "column \"{name}\" cannot say a region: it is of type {}, not {REGION_TYPE} or text",
            column.sql_type()
        );
        return refuse(SqlState::DATATYPE_MISMATCH, text);
    }
    if !column.not_null {
        let text = format!("column \"{name}\" says where a row lives, so it must be NOT NULL");
        return refuse(SqlState::INVALID_TABLE_DEFINITION, text);
    }
    Ok(column.id)
}

/// Puts a new index of a table where the table lives, and says how far its uniqueness reaches.
///
/// # Errors
/// The region is gone; the constraint would need a look abroad that the database forbids.
pub fn place(
    database: &DatabaseDescriptor,
    locality: &Locality,
    table: &TableDescriptor,
    index: &mut IndexDescriptor,
) -> SqlResult<()> {
    database.place(locality, index).ok_or_else(|| unknown_region(database, &locality.region))?;
    settle_uniqueness(database, locality, &table.columns, &table.name, index)
}

/// Marks an index whose parts may repeat keys. `bordered_keys` decides which unique keys a border allows.
///
/// # Errors
/// 42P16: an exclusion constraint would have to search across a border.
fn settle_uniqueness(
    database: &DatabaseDescriptor,
    locality: &Locality,
    columns: &[ColumnDescriptor],
    table: &str,
    index: &mut IndexDescriptor,
) -> SqlResult<()> {
    let is_by_row = locality.kind == LocalityKind::ByRow as i32;
    index.may_repeat_keys &= is_by_row;
    if !index.keeps_rows_apart() || !is_by_row || !index.is_unique_over_regions() {
        return Ok(());
    }
    let region = columns.iter().find(|c| c.id == locality.column_id).map_or(REGION_COLUMN, |c| &c.name);
    let border = Rule::between_regions(database);
    if index.is_searched() && !index.unique && !index.is_leaving() {
        let Some(rule) = border else { return Ok(()) };
        let operator = if index.without_overlaps { "" } else { " WITH =" };
        let text = format!(
            "exclusion constraint \"{}\" of REGIONAL BY ROW table \"{table}\" would need a look into other regions, which {rule} forbids",
            index.name
        );
        return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text)
            .with_hint(format!("Add \"{region}\"{operator} to it.")));
    }

    // Row ids are never given by hand, and an index that leaves promises nothing.
    index.may_repeat_keys |= index.over_row_ids || index.is_leaving() || border.is_some();
    Ok(())
}

/// As `settle_uniqueness` for all indexes of a table whose database has changed.
///
/// # Errors
/// As `settle_uniqueness`.
pub fn settle_all(database: &DatabaseDescriptor, table: &mut TableDescriptor) -> SqlResult<()> {
    let TableDescriptor { locality, columns, name, primary, new_primary, indexes, .. } = table;
    let mut parted = std::iter::once(primary)
        .chain(new_primary.as_deref_mut())
        .chain(indexes)
        .filter(|i| !i.partitions.is_empty());
    parted.try_for_each(|index| settle_uniqueness(database, locality, columns, name, index))
}

/// As `settle_all`, for a table that no statement has checked against the borders of its new database.
///
/// # Errors
/// 42P16: a border does not allow one of its keys.
pub fn settle_and_check(
    version: ClusterVersion,
    database: &DatabaseDescriptor,
    table: &mut TableDescriptor,
) -> SqlResult<()> {
    settle_all(database, table)?;
    refuse_unfit_keys(version, database, table, bordered_keys::final_region_sql(table))
}

fn refuse_unfit_keys(
    version: ClusterVersion,
    database: &DatabaseDescriptor,
    table: &TableDescriptor,
    region_sql: Option<&str>,
) -> SqlResult<()> {
    match Rule::between_regions(database).zip(bordered_keys::unfit_keys(version, table, region_sql).next()) {
        Some((rule, index)) => Err(bordered_keys::refusal(rule, table, index)),
        None => Ok(()),
    }
}

/// # Errors
/// 55000: a region comes or goes, and a job over all rows would miss it.
pub fn regions_must_rest(database: &DatabaseDescriptor) -> SqlResult<()> {
    let Some(region) = database.regions.iter().find(|r| r.closed) else { return Ok(()) };
    let text =
        format!("region \"{}\" of database \"{}\" is being added or dropped", region.name, database.name);
    Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
        .with_hint("Wait for its job (SHOW JOBS), then try again."))
}

/// Checks whether a table can be REGIONAL BY ROW, with a region that `region_sql` computes.
///
/// # Errors
/// As `resolve` and `place`; 42P16 for a key that a border does not allow.
pub fn check_by_row(
    version: ClusterVersion,
    database: &DatabaseDescriptor,
    table: &TableDescriptor,
    region_sql: &str,
) -> SqlResult<()> {
    let mut placed = table.clone();
    if table.locality.kind != LocalityKind::ByRow as i32 {
        let clause = LocalityClause::ByRow { column: None };
        placed.locality = resolve(database, None, &mut placed, &clause, ElementState::Public)?;
        for index in std::iter::once(&mut placed.primary).chain(&mut placed.indexes) {
            place(database, &placed.locality, table, index)?;
        }
    }
    refuse_unfit_keys(version, database, &placed, Some(region_sql))
}

/// The type of the database's regions.
pub fn region_type(edit: &Editor<'_>, database: &DatabaseDescriptor) -> Option<Arc<EnumType>> {
    edit.snapshot().enums().get(TypeId(database.region_type_id)).ok().cloned()
}

/// When the rows of a table move to its new locality.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Move {
    WithStatement,
    AfterCommit,
}

impl Move {
    /// A job follows the commit only if its failure leaves nothing of the transaction behind.
    pub fn of(edit: &Editor<'_>) -> Move {
        let is_all = attached::is_lone(edit) && !edit.run.has_several_actions && !edit.schema.has_changes();
        if is_all || !attached::is_allowed(edit) { Move::AfterCommit } else { Move::WithStatement }
    }
}

/// Notes in a partitioned table whether its new partitions are REGIONAL BY ROW.
///
/// # Errors
/// As `resolve`; 55000 during an upgrade.
pub fn set_for_partitions(
    edit: &Editor<'_>,
    table: &mut TableDescriptor,
    clause: &LocalityClause,
) -> SqlResult<()> {
    let mut by_row = None;
    if let LocalityClause::ByRow { .. } = clause {
        edit.snapshot().cluster_version.require(Feature::PartitionsByRow)?;
        let database = edit.database()?;
        let region_type = region_type(edit, &database);
        let resolved =
            resolve(&database, region_type.as_deref(), &mut table.clone(), clause, ElementState::Public)?;
        by_row = Some(PartitionsByRow {
            column_id: table.column(resolved.column_id).map_or(0, |column| column.id),
            residency_sql: table.partitions_by_row().and_then(|old| old.residency_sql.clone()),
        });
    }
    if let Some(partitioning) = &mut table.partitioning {
        partitioning.by_row = by_row;
    }
    Ok(())
}

/// ALTER TABLE ... SET LOCALITY.
pub async fn set(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    clause: &LocalityClause,
    when: Move,
) -> SqlResult<()> {
    if policy::residency(&table).is_some() && !matches!(clause, LocalityClause::ByRow { column: None }) {
        let text = format!("a policy says where rows of table \"{}\" live", table.name);
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
            .with_hint(format!("ALTER TABLE {} DROP RESIDENCY first.", quote_ident(&table.name))));
    }
    if table.is_partitioned() {
        let was_by_row = table.partitions_by_row().is_some();
        set_for_partitions(edit, &mut table, clause)?;
        if table.partitions_by_row().is_some() {
            return edit.put_table(id, table).await;
        }
        if was_by_row {
            edit.put_table(id, table.clone()).await?;
        }
    }

    let database = edit.database()?;
    let fresh = edit.schema.has_made(id) && index::is_empty(edit, &table, id).await?;
    if !fresh {
        index::must_rest(&table)?;
        regions_must_rest(&database)?;
    }
    let columns_before = table.columns.len();
    let state = if fresh { ElementState::Public } else { ElementState::WriteOnly };
    let region_type = region_type(edit, &database);
    let locality = resolve(&database, region_type.as_deref(), &mut table, clause, state)?;
    Box::pin(super::sequence_home::follow_table(edit, id, &locality)).await?;
    if locality == table.locality {
        return Ok(());
    }
    super::foreign_key_regions::check_keys_outlast_locality(edit, id, &table)?;

    if fresh {
        return put_in(edit, id, table, locality).await;
    }
    if when == Move::WithStatement {
        // The old shape gets a new region column too: its rows read the missing value.
        table.columns[columns_before..].iter_mut().for_each(|column| column.set_state(ElementState::Public));
        edit.put_table(id, table).await?;
        let old = edit.table_to_edit(id)?;
        let sides = match old.columns.len() == columns_before {
            true => Box::pin(crossed_sides(edit, id, &old, &locality)).await?,
            false => Sides::default(),
        };

        draft::begin(edit, id).await?;
        put_in(edit, id, edit.table_to_edit(id)?, locality).await?;
        borders::check(edit)?;
        Box::pin(mark_move(edit, id, sides)).await?;
        return draft::end_statement(edit, id).await;
    }

    let old_locality = std::mem::replace(&mut table.locality, locality.clone());
    let added_column_id = match table.columns.len() > columns_before {
        true => locality.column_id,
        false => 0,
    };
    let mut primary = IndexDescriptor {
        id: table.next_index_id,
        oid: edit.new_id().await?,
        state: ElementState::DeleteOnly as i32,
        ..table.primary.clone()
    };
    table.next_index_id += 1;
    place(&database, &locality, &table, &mut primary)?;
    let index_id = primary.id;
    table.new_primary = Some(Box::new(primary));
    index::refer_to_new_primary(edit, &mut table, index_id).await?;
    let details = BuildIndex {
        table_id: id,
        index_id,
        new_primary: true,
        old_locality: Some(old_locality),
        added_column_id,
        ..Default::default()
    };
    let job = edit.add_job(JobDetails::BuildIndex(details)).await?;
    table.job_ids.push(job);
    edit.put_table(id, table).await
}

/// The domiciles between which a move takes rows across a border. An empty table has none, and is held so that it stays empty.
async fn crossed_sides(
    edit: &mut Editor<'_>,
    id: u32,
    table: &TableDescriptor,
    to: &Locality,
) -> SqlResult<Sides> {
    let (database, mut moved) = (edit.database()?, table.primary.clone());
    place(&database, to, table, &mut moved)?;
    let sides = Sides::between(&database, table, &table.primary, &moved);
    if edit.run.is_dry || sides.left.is_empty() && sides.entered.is_empty() {
        return Ok(Sides::default());
    }
    if has_rows(edit, id, table).await? {
        return Ok(sides);
    }

    attached::hold(edit, &[id]).await?;
    Ok(if has_rows(edit, id, table).await? { sides } else { Sides::default() })
}

/// Rows that this region may not read are counted in their own.
async fn has_rows(edit: &Editor<'_>, id: u32, table: &TableDescriptor) -> SqlResult<bool> {
    match index::stored_rows(edit, table, id).await? {
        Rows::None => Ok(false),
        Rows::Some => Ok(true),
        Rows::Hidden if index::may_have_written(edit, table, id) => Ok(true),
        Rows::Hidden => {
            let inspector = Inspector { db: edit.db, catalog: &edit.catalog };
            Ok(inspector.estimate(id, &table.primary).await?.iter().any(|rows| *rows > 0))
        }
    }
}

/// Marks both sides of a move across a border, because a commit leaves old rows on one and a rollback on the other.
async fn mark_move(edit: &Editor<'_>, id: u32, Sides { left, entered }: Sides) -> SqlResult<()> {
    for marks in left {
        marks.add(edit.txn, id).await?;
    }
    for marks in entered {
        marks.commit(edit.db, id).await?;
    }
    Ok(())
}

/// Gives a locality to a table whose indexes have no entries yet.
async fn put_in(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    locality: Locality,
) -> SqlResult<()> {
    let (database, described) = (edit.database()?, table.clone());
    for index in std::iter::once(&mut table.primary).chain(&mut table.indexes) {
        place(&database, &locality, &described, index)?;
    }
    (table.locality, table.domicile_id) = (locality, table.primary.domicile_id);
    edit.put_table(id, table).await?;

    // No row may move before this is known.
    super::foreign_key_regions::check_confinement(edit)
}
