//! CREATE TABLE and DROP TABLE.

use super::defaults::{self, Dropped};
use super::inheritance::{links, merge::Inherited};
use super::keys::NewKey;
use super::references;
use super::storage_parameters::Holder;
use super::{
    distribution, foreign_key, index, index_keys, interleave, key_layout, like, locality, policy_column,
    sequence, views,
};
use crate::editor::{Editor, undefined_table};
use catalog::foreign_key::Timing;
use catalog::rights::Dependents;
use catalog::{
    ColumnDescriptor, ConstraintDescriptor, DescriptorKind, IndexColumn, IndexDescriptor, SequenceDescriptor,
    TableDescriptor, descriptor::ElementState,
};
use datum::TypeId;
use planner::parse::ddl::{
    ColumnDef, CreateTable, ForeignKeyDef, LocalityClause, ObjectName, TableConstraint,
};
use planner::parse::storage::ParameterChange;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::Object;

/// Columns of a table at most, as in PostgreSQL.
pub const COLUMNS_MAX: usize = 1_600;
/// Name of the hidden primary key of a table without one.
pub const ROW_ID: &str = "rowid";

pub async fn create(edit: &mut Editor<'_>, create: &CreateTable) -> SqlResult<()> {
    let (schema_id, _) = edit.catalog.creation_schema(&create.name)?;
    let name = &create.name.name;
    if create.if_not_exists && edit.name_taken(schema_id, name) {
        edit.notice_exists(SqlState::DUPLICATE_TABLE, &format!("relation \"{name}\""));
        return Ok(());
    }
    check_name(edit, schema_id, name)?;
    check_width(create.columns.len())?;
    let id = edit.new_id().await?;
    let mut table = TableDescriptor {
        name: name.clone(),
        database_id: edit.session.database_id,
        schema_id,
        owner: edit.session.role_id,
        next_column_id: 1,
        next_index_id: 1,
        of_type: super::types::type_of_table(edit, create.of_type.as_ref())?,
        ..Default::default()
    };
    let holder = if create.partitioning.by.is_some() { Holder::PartitionedTable } else { Holder::Table };
    let (of_expiry, parameters) = super::expiry::partition(&create.storage_parameters);
    super::storage::set_parameters(&mut table, holder, &parameters)?;
    if create.is_unlogged && create.partitioning.by.is_none() {
        let parent = create.partitioning.of.as_ref().map(|of| edit.catalog.find_relation(&of.parent));
        let parent_id = parent.transpose()?.flatten().map(|(_, id)| id);
        super::storage::set_unlogged(edit, &mut table, parent_id)?;
    }
    edit.schema.created.insert(id);
    let parents = Inherited::of(edit, create, &mut table)?;
    let mut copied = Vec::new();
    for position in 0..=create.columns.len() {
        for clause in create.likes.iter().filter(|clause| clause.position == position) {
            copied.push(like::copy_columns(edit, id, &mut table, clause, &parents).await?);
            check_width(table.columns.len() + create.columns.len() - position)?;
        }

        let Some(column) = create.columns.get(position) else { break };
        if table.columns.iter().any(|c| c.name == column.name) {
            return Err(SqlError::new(
                SqlState::DUPLICATE_COLUMN,
                format!("column \"{}\" specified more than once", column.name),
            )
            .with_position(column.at));
        }
        let column_id = parents.column_id(&mut table, &column.name);
        add_column(edit, id, &mut table, (column_id, column), ElementState::Public).await?;
    }
    parents.merge_columns(edit, &mut table)?;
    check_width(table.visible_columns().count())?;
    super::not_null::declare(edit, &mut table, &create.constraints)?;
    let model = like::model_of_placement(create).filter(|_| create.partitioning.by.is_none());
    let placement = match copied.iter_mut().find(|copied| model.is_some_and(|model| copied.is_of(model))) {
        Some(copied) => copied.copy_placement(edit, &mut table),
        None => parents.placement(edit)?,
    };
    let of_interleaving = interleave::residency(edit, create)?;
    let residency = create.residency.as_ref().or(of_interleaving.as_ref()).or(placement.residency.as_ref());
    let by_row = residency.is_some().then_some(LocalityClause::ByRow { column: None });
    // A partition follows its parent, also into the primary region.
    let at_router = locality::of_temporary(edit, schema_id)?.filter(|_| create.partitioning.of.is_none());
    let inherited = interleave::locality(edit, create)?.or(placement.locality.clone()).or(at_router);
    if let Some(clause) = create.locality.as_ref().or(by_row.as_ref()).or(inherited.as_ref()) {
        let database = edit.database()?;
        table.locality = {
            let region_type = locality::region_type(edit, &database);
            locality::resolve(&database, region_type.as_deref(), &mut table, clause, ElementState::Public)?
        };
        Box::pin(super::sequence_home::place_new(edit, id, &table)).await?;
    }
    if let Some(call) = residency {
        policy_column::residency(edit, &mut table, call)?;
    }
    // The primary key first: other indexes name its columns.
    let primary =
        create.constraints.iter().filter(|c| matches!(c, TableConstraint::PrimaryKey { .. })).count();
    if primary + copied.iter().filter(|copied| copied.has_primary_key()).count() > 1 {
        return Err(SqlError::new(
            SqlState::INVALID_TABLE_DEFINITION,
            format!("multiple primary keys for table \"{name}\" are not allowed"),
        ));
    }
    let is_primary = |c: &&TableConstraint| matches!(c, TableConstraint::PrimaryKey { .. });
    match create.constraints.iter().find(is_primary) {
        Some(TableConstraint::PrimaryKey { name, columns, layout, include, timing })
            if *timing != Timing::NotDeferrable
                || layout.without_overlaps
                || index_keys::need_sort_keys(edit, &table, columns) =>
        {
            table.primary = hidden_primary(edit, &mut table)?;
            let layout = if layout.without_overlaps { layout } else { &create.layout.primary };
            let key = NewKey { name: name.as_deref(), columns, layout, include, timing: *timing };
            index::add_deferrable_primary_key(edit, &mut table, key).await?;
        }
        Some(TableConstraint::PrimaryKey { name, columns, include, .. }) => {
            let index = index::primary_key(edit, &mut table, name.as_deref(), columns, include).await?;
            table.primary = index;
        }
        _ => match copied.iter().find(|copied| copied.has_primary_index()) {
            Some(copied) => table.primary = copied.primary_key(edit, &mut table).await?,
            None => table.primary = hidden_primary(edit, &mut table)?,
        },
    }
    key_layout::apply(&mut table.primary, &create.layout.primary)?;
    index_keys::advise_order(edit, &table);
    if let Some(call) = &create.shard_by {
        policy_column::shard_key(edit, &mut table, call)?;
    }
    index_keys::advise_hashing(edit, &table);
    table.domicile_id = table.primary.domicile_id;
    for constraint in create.constraints.iter().filter(|c| !is_primary(c)) {
        match constraint {
            TableConstraint::Unique { name, columns, layout, include, nulls_not_distinct, timing } => {
                let key = NewKey { name: name.as_deref(), columns, layout, include, timing: *timing };
                let index = index::unique(edit, &mut table, key, *nulls_not_distinct).await?;
                table.indexes.push(index);
            }
            TableConstraint::Exclude { index: written, timing } => {
                let index = index::exclusion(edit, &mut table, written, *timing).await?;
                table.indexes.push(index);
            }
            TableConstraint::ForeignKey(_) | TableConstraint::NotNull(_) => {}
            other => {
                let check = check_constraint(edit, &table, other).await?;
                // A new table has no row that could violate it.
                table.checks.push(ConstraintDescriptor { not_valid: false, ..check });
            }
        }
    }
    for copied in &copied {
        copied.add_rest(edit, &mut table).await?;
    }
    parents.merge_checks(edit, &mut table).await?;
    edit.put_table(id, table).await?;
    parents.link(edit, id).await?;
    if !of_expiry.is_empty() {
        Box::pin(super::alter::change_expiry(edit, id, &ParameterChange::Set(of_expiry))).await?;
    }
    if let Some(clause) = &create.layout.interleave {
        interleave::join(edit, id, clause).await?;
    }
    if !create.layout.primary.split_at.is_empty() {
        let table = edit.table_to_edit(id)?;
        key_layout::note_cuts(edit, (id, &table), &table.primary, &create.layout.primary.split_at).await?;
    }

    // Foreign keys come last, since they may refer to the table itself. An empty table leaves nothing to validate later.
    for constraint in &create.constraints {
        if let TableConstraint::ForeignKey(def) = constraint {
            foreign_key::add(edit, id, &ForeignKeyDef { not_valid: false, ..def.clone() }).await?;
        }
    }
    Ok(())
}

fn check_width(columns: usize) -> SqlResult<()> {
    if columns <= COLUMNS_MAX {
        return Ok(());
    }
    Err(SqlError::new(SqlState::TOO_MANY_COLUMNS, format!("tables can have at most {COLUMNS_MAX} columns")))
}

/// Refuses a name for a new table or view that a relation or a type has.
pub fn check_name(edit: &Editor<'_>, schema_id: u32, name: &str) -> SqlResult<()> {
    if edit.name_taken(schema_id, name)
        || edit.snapshot().enum_named(schema_id, name).is_some_and(|id| TypeId(id).is_composite())
    {
        return Err(SqlError::new(SqlState::DUPLICATE_TABLE, format!("relation \"{name}\" already exists")));
    }
    if edit.snapshot().enum_named(schema_id, name).is_some()
        || edit.catalog.has_extension_type(schema_id, name)
    {
        return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, format!("type \"{name}\" already exists"))
            .with_hint("A relation has an associated type of the same name, so you must use a name that doesn't conflict with any existing type."));
    }
    Ok(())
}

/// Adds a column, with the sequence that SERIAL or IDENTITY makes for it.
pub async fn add_column(
    edit: &mut Editor<'_>,
    table_id: u32,
    table: &mut TableDescriptor,
    (id, def): (u32, &ColumnDef),
    state: ElementState,
) -> SqlResult<()> {
    let mut column = ColumnDescriptor {
        id,
        name: def.name.clone(),
        type_oid: def.ty.id.0,
        typmod: def.ty.typmod,
        collation_id: super::collation::stored_id(edit, &def.collate),
        domain_oid: def.ty.domain.0,
        not_null: def.not_null || def.serial || def.identity.is_some(),
        default_sql: def.default_sql.clone(),
        generated_sql: def.generated.as_ref().map(|g| g.sql.clone()),
        is_virtual: def.generated.as_ref().is_some_and(|g| g.is_virtual),
        hidden: def.hidden,
        state: state as i32,
        ..Default::default()
    };
    if def.serial || def.identity.is_some() {
        let options = def.identity.as_ref().map(|i| i.options.clone()).unwrap_or_default();
        let name = sequence::name_for_column(edit, table, &def.name, &options)?;
        let sequence = SequenceDescriptor {
            name: name.clone(),
            owner: table.owner,
            owned_by_table: table_id,
            owned_by_column: id,
            domicile_id: super::sequence_home::domicile_id(edit, &table.locality)?,
            ..sequence::descriptor(edit, table.schema_id, def.ty.id, &options)?
        };
        let sequence_id = edit.new_id().await?;
        edit.put(sequence_id, DescriptorKind::Sequence(sequence)).await?;
        column.owned_sequence = sequence_id;
        column.identity = def.identity.as_ref().map_or(0, |i| if i.always { 1 } else { 2 });
        column.default_sql = Some(sequence::default_sql(edit, table.schema_id, &name));
    }
    table.columns.push(column);
    Ok(())
}

/// The primary index over a hidden row id, for a table without a primary key.
pub fn hidden_primary(edit: &Editor<'_>, table: &mut TableDescriptor) -> SqlResult<IndexDescriptor> {
    let column_id = table.take_column_id();
    let mut name = ROW_ID.to_owned();
    while table.columns.iter().any(|c| c.name == name) {
        name.push('_');
    }
    table.columns.push(ColumnDescriptor {
        id: column_id,
        name,
        type_oid: TypeId::INT8.0,
        typmod: -1,
        not_null: true,
        hidden: true,
        ..Default::default()
    });
    let id = table.next_index_id;
    table.next_index_id += 1;
    let mut index = IndexDescriptor {
        id,
        unique: true,
        over_row_ids: true,
        columns: vec![IndexColumn { column_id, ..Default::default() }],
        ..Default::default()
    };
    let database = edit.database()?;
    locality::place(&database, &table.locality, table, &mut index)?;
    distribution::pass_on(table, index)
}

/// A CHECK constraint's descriptor; anything else is refused by name.
pub async fn check_constraint(
    edit: &Editor<'_>,
    table: &TableDescriptor,
    constraint: &TableConstraint,
) -> SqlResult<ConstraintDescriptor> {
    match constraint {
        TableConstraint::Check { name, sql, not_valid, not_enforced, not_inherited, columns, .. } => {
            let name = match name {
                Some(n) => super::keys::must_be_free(table, n).map(|()| n.clone())?,
                None => {
                    let also: Vec<String> = table.checks.iter().map(|c| c.name.clone()).collect();
                    let column = match columns.as_slice() {
                        // The table's name stands for its whole row, unless a column has it too.
                        [only] if *only != table.name || table.column_by_name(only).is_some() => {
                            only.as_str()
                        }
                        _ => "",
                    };
                    edit.choose_name(table.schema_id, &table.name, column, "check", &also)
                }
            };
            let oid = edit.new_id().await?;
            Ok(ConstraintDescriptor {
                oid,
                name,
                check_sql: sql.clone(),
                not_valid: *not_valid,
                not_enforced: *not_enforced,
                not_inherited: *not_inherited,
            })
        }
        TableConstraint::UsingIndex { .. } => {
            Err(SqlError::unsupported("constraints USING INDEX are not supported"))
        }
        TableConstraint::PrimaryKey { .. }
        | TableConstraint::Unique { .. }
        | TableConstraint::Exclude { .. }
        | TableConstraint::NotNull(_)
        | TableConstraint::ForeignKey(_) => Err(SqlError::internal("the constraint is not a check")),
    }
}

pub async fn drop_all(
    edit: &mut Editor<'_>,
    names: &[ObjectName],
    if_exists: bool,
    dependents: Dependents,
) -> SqlResult<()> {
    let mut ids = Vec::new();
    for name in names {
        let Some(id) = views::find_to_drop(edit, name, None)? else {
            if if_exists {
                edit.notice(format!("table \"{}\" does not exist, skipping", name.name));
                continue;
            }
            let mut error = undefined_table(name);
            error.0.message = format!("table \"{}\" does not exist", name.name);
            error.0.position = None;
            return Err(error);
        };
        if !ids.contains(&id) {
            ids.push(id);
        }
    }

    drop_by_ids(edit, &ids, dependents).await
}

pub async fn drop_by_ids(edit: &mut Editor<'_>, ids: &[u32], dependents: Dependents) -> SqlResult<()> {
    let ids = &super::partitions::with_partitions(edit, ids.to_vec())?;
    views::release(edit, views::Going::Objects(ids), dependents).await?;
    references::release_tables(edit, ids, dependents).await?;
    defaults::release(edit, Dropped::Relations(ids), dependents).await?;
    for id in ids {
        forget(edit, *id).await?;
    }
    Ok(())
}

/// Marks a table (with the sequences it owns) or a sequence dropped, or removes a schema. The rows stay until they are
/// collected; the descriptor stays to say which they are.
pub async fn forget(edit: &mut Editor<'_>, id: u32) -> SqlResult<()> {
    let Some(entry) = edit.snapshot().entry(id).cloned() else { return Ok(()) };
    match entry.object {
        Object::Table(t) => {
            let others = t.rewrite.iter().flat_map(|rewrite| &rewrite.other.columns);
            for column in t.columns.iter().chain(others).filter(|c| c.owned_sequence != 0) {
                forget_sequence(edit, column.owned_sequence).await?;
            }
            references::detach(edit, id).await?;
            Box::pin(super::triggers::store::follow_drop(edit, id, &t)).await?;
            edit.put_table(id, TableDescriptor { dropped: true, ..edit.table_to_edit(id)? }).await?;
            Box::pin(super::policy::follow_drop(edit, &t)).await?;
            Box::pin(links::forget(edit, id, &t)).await?;
            if t.is_in_partition_tree() {
                Box::pin(super::partitions::forget(edit, id, t)).await
            } else {
                Ok(())
            }
        }
        Object::Sequence(_) if super::draft::keeps_sequence(edit, id) => Ok(()),
        Object::Sequence(_) => forget_sequence(edit, id).await,
        Object::Schema(_) | Object::Enum(_) | Object::Routine(_) => edit.remove(id).await,
        Object::PolicyModule(_) => super::policy::forget(edit, id).await,
        Object::Database(_) | Object::Role(_) => Ok(()),
    }
}

async fn forget_sequence(edit: &mut Editor<'_>, id: u32) -> SqlResult<()> {
    let Some((_, sequence)) = edit.snapshot().sequence(id).map(|(v, s)| (v, s.clone())) else {
        return Ok(());
    };
    edit.put(id, DescriptorKind::Sequence(SequenceDescriptor { dropped: true, ..(*sequence).clone() })).await
}
