//! The actions of ALTER TABLE. Each edits the descriptor, and declares what it needs of the stored rows.

use super::defaults::{self, Dropped};
use super::foreign_key::{self, Occasion};
use super::views::{self, Going};
use super::{
    add_column, distribution, in_steps, index, key_layout, keys, locality, policy_column, references,
    sequence, table as create_table,
};
use crate::attached::{self, Need};
use crate::editor::{Editor, rewrite_must_rest};
use catalog::rights::Dependents;
use catalog::{ColumnDescriptor, DescriptorKind, LocalityKind, SequenceDescriptor, TableDescriptor};
use datum::TypeId;
use planner::parse::ddl::{AlterTable, TableConstraint};
use planner::parse::stored::{names_column, rename_columns};
use tables::error::{SqlError, SqlResult, SqlState};
use tables::policy::{self, Purpose};

fn no_column(table: &TableDescriptor, column: &str) -> SqlError {
    SqlError::new(
        SqlState::UNDEFINED_COLUMN,
        format!("column \"{column}\" of relation \"{}\" does not exist", table.name),
    )
}

/// Finds a column that a schema change may name. One that is being added counts, unless a job has yet to compute it.
pub fn position(table: &TableDescriptor, column: &str) -> SqlResult<usize> {
    let own = |id: u32| Some(id) == table.row_id() || id == table.primary.policy_column_id();
    let shown =
        |c: &ColumnDescriptor| (c.is_public() || !c.is_leaving() && c.generated_sql.is_none()) && !own(c.id);
    let found = table.columns.iter().position(|c| shown(c) && c.name == column);
    found.ok_or_else(|| no_column(table, column))
}

pub async fn one(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    action: &AlterTable,
) -> SqlResult<()> {
    let concerns_policy = match action {
        AlterTable::AddColumn { column, .. } => column.generated.is_some(),
        AlterTable::DropColumn { .. }
        | AlterTable::AlterColumnType { .. }
        | AlterTable::RenameColumn { .. }
        | AlterTable::SetResidency { monitor: false, .. }
        | AlterTable::DropResidency(_) => true,
        _ => false,
    };
    if concerns_policy {
        index::policy_must_rest(&table)?;
    }
    if matches!(
        action,
        AlterTable::SetLocality(_) | AlterTable::SetResidency { .. } | AlterTable::DropResidency(_)
    ) {
        rewrite_must_rest(&table)?;
    }
    match action {
        // `alter_statement` makes its constraints actions of their own.
        AlterTable::AddColumn { column, if_not_exists, .. } => {
            let Some(taken) = add_column::name_taken(&table, column) else {
                return add_column::add(edit, id, table, column).await;
            };
            if !if_not_exists {
                return Err(taken);
            }
            edit.notice(format!("{}, skipping", taken.0.message));
            return Ok(());
        }
        AlterTable::DropColumn { name, if_exists, cascade } => {
            return drop_column(edit, id, table, name, *if_exists, *cascade).await;
        }
        // `column_type` changes all types of a statement together.
        AlterTable::AlterColumnType { name, .. } => {
            return super::storage::follow_type(edit, id, table, name).await;
        }
        AlterTable::SetDefault { column, sql } => {
            let at = position(&table, column)?;
            not_generated(&table, at)?;
            table.columns[at].default_sql = Some(sql.clone());
            locality::settle_all(&*edit.database()?, &mut table)?;
        }
        AlterTable::DropDefault { column } => {
            let at = position(&table, column)?;
            not_generated(&table, at)
                .map_err(|e| e.with_hint("Use ALTER TABLE ... ALTER COLUMN ... DROP EXPRESSION instead."))?;
            table.columns[at].default_sql = None;
            locality::settle_all(&*edit.database()?, &mut table)?;
        }
        AlterTable::DropExpression { column, if_exists } => {
            let at = position(&table, column)?;
            if tables::policy::uses(&table).any(|(filled, _)| filled.id == table.columns[at].id) {
                let what =
                    format!("column \"{column}\" of relation \"{}\" is filled by a policy", table.name);
                return Err(SqlError::unsupported(format!("{what}, which this does not take away"))
                    .with_hint("ALTER TABLE ... DROP RESIDENCY takes it away."));
            }
            // Until a job has ended that makes it something else, the rows lie as they did.
            let column_id = table.columns[at].id;
            let is_by_row = table.locality.kind == LocalityKind::ByRow as i32;
            let says_region = is_by_row && column_id == table.locality.column_id
                || column_id == table.primary.region_column_id;
            if says_region && table.columns[at].generated_sql.is_some() {
                // Who goes by the expression to find rows would miss those that others put elsewhere.
                let text = format!("column \"{column}\" says where rows of table \"{}\" live", table.name);
                return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text).with_hint(
                    "ALTER TABLE ... SET LOCALITY first: another column can say it, or the table live in one region.",
                ));
            }
            if table.columns[at].generated_sql.take().is_none() {
                let what = format!(
                    "column \"{column}\" of relation \"{}\" is not a stored generated column",
                    table.name
                );
                if *if_exists {
                    edit.notice(format!("{what}, skipping"));
                    return Ok(());
                }
                return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, what));
            }
        }
        AlterTable::SetNotNull { column } => {
            let at = position(&table, column)?;
            if !table.columns[at].not_null {
                table.columns[at].not_null = true;
                let need = Need::NotNull(table.columns[at].id);
                return attached::declare(edit, id, table, need).await;
            }
        }
        AlterTable::DropNotNull { column } => {
            let at = position(&table, column)?;
            let column_id = table.columns[at].id;
            if table
                .primary_key()
                .is_some_and(|key| key.columns.iter().any(|c| c.declared_column_id() == column_id))
            {
                return Err(SqlError::new(
                    SqlState::INVALID_TABLE_DEFINITION,
                    format!("column \"{column}\" is in a primary key"),
                ));
            }
            if table.columns[at].identity != 0 {
                return Err(SqlError::new(
                    SqlState::SYNTAX_ERROR,
                    format!("column \"{column}\" of relation \"{}\" is an identity column", table.name),
                ));
            }
            if says_region(&table, column_id) {
                return Err(SqlError::new(
                    SqlState::INVALID_TABLE_DEFINITION,
                    format!("column \"{column}\" says where a row lives, so it must be NOT NULL"),
                ));
            }
            table.columns[at].not_null = false;
        }
        AlterTable::AddIdentity { column, identity } => {
            let at = position(&table, column)?;
            let c = &table.columns[at];
            if !c.not_null || c.default_sql.is_some() || c.generated_sql.is_some() {
                return Err(SqlError::new(
                    SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                    format!(
                        "column \"{column}\" of relation \"{}\" must be declared NOT NULL, without a default, before identity can be added",
                        table.name
                    ),
                ));
            }
            let (column_id, ty) = (c.id, TypeId(c.type_oid));
            let name = sequence::name_for_column(edit, &table, column, &identity.options)?;
            let made = SequenceDescriptor {
                name: name.clone(),
                owner: table.owner,
                owned_by_table: id,
                owned_by_column: column_id,
                ..sequence::descriptor(edit, table.schema_id, ty, &identity.options)?
            };
            let sequence_id = edit.new_id().await?;
            edit.put(sequence_id, DescriptorKind::Sequence(made)).await?;
            let default_sql = sequence::default_sql(edit, table.schema_id, &name);
            let c = &mut table.columns[at];
            c.owned_sequence = sequence_id;
            c.identity = if identity.always { 1 } else { 2 };
            c.default_sql = Some(default_sql);
        }
        AlterTable::DropIdentity { column, if_exists } => {
            let at = position(&table, column)?;
            if table.columns[at].identity == 0 {
                if *if_exists {
                    edit.notice(format!(
                        "column \"{column}\" of relation \"{}\" is not an identity column, skipping",
                        table.name
                    ));
                    return Ok(());
                }
                return Err(SqlError::new(
                    SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                    format!("column \"{column}\" of relation \"{}\" is not an identity column", table.name),
                ));
            }
            let sequence = std::mem::take(&mut table.columns[at].owned_sequence);
            views::release(edit, Going::Objects(&[sequence]), Dependents::Restrict).await?;
            defaults::release(edit, Dropped::Identity(sequence), Dependents::Restrict).await?;
            table.columns[at].identity = 0;
            table.columns[at].default_sql = None;
            edit.put_table(id, table).await?;
            return create_table::forget(edit, sequence).await;
        }
        AlterTable::AlterIdentity { column, always, options } => {
            let at = position(&table, column)?;
            let ColumnDescriptor { identity, owned_sequence, .. } = table.columns[at];
            let Some((_, owned)) = edit.snapshot().sequence(owned_sequence).filter(|_| identity != 0) else {
                let text =
                    format!("column \"{column}\" of relation \"{}\" is not an identity column", table.name);
                return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
            };
            let owned = (**owned).clone();
            sequence::set_options(edit, owned_sequence, owned, options).await?;
            table.columns[at].identity = always.map_or(identity, |always| if always { 1 } else { 2 });
        }
        AlterTable::AddConstraint(constraint) => return add_constraint(edit, id, table, constraint).await,
        AlterTable::DropConstraint { name, if_exists, cascade } => {
            if let Some(key) = table.foreign_keys.iter().find(|key| key.name == *name) {
                return references::remove(edit, id, key).await;
            }
            if table.foreign_keys.iter().any(|key| key.has_derived(name)) {
                let text =
                    format!("cannot drop inherited constraint \"{name}\" of relation \"{}\"", table.name);
                return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text));
            }
            let index = table.all_indexes().find(|index| index.constraint && index.name == *name);
            if let Some(index) = index {
                if index.id == table.primary.id {
                    views::release(edit, Going::PrimaryKey { table: id }, Dependents::of(*cascade)).await?;
                }
                references::release_index(edit, id, index.id, Dependents::of(*cascade)).await?;
            }
            return drop_constraint(edit, id, edit.table_to_edit(id)?, name, *if_exists).await;
        }
        AlterTable::AlterConstraint { name, timing } => foreign_key::set_timing(&mut table, name, *timing)?,
        AlterTable::ValidateConstraint { name } => {
            match table.foreign_keys.iter().find(|key| key.name == *name || key.has_derived(name)) {
                Some(key) if key.not_valid => {
                    return foreign_key::validate(edit, id, key.oid, Occasion::Validate).await;
                }
                Some(_) => return Ok(()),
                None => {}
            }
            if table.all_indexes().any(|index| index.constraint && index.name == *name) {
                let what = format!("constraint \"{name}\" of relation \"{}\"", table.name);
                let text = format!("{what} is not a foreign key or check constraint");
                return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, text));
            }
            let Some(check) = table.checks.iter_mut().find(|c| c.name == *name) else {
                return Err(no_constraint(&table, name));
            };
            if std::mem::take(&mut check.not_valid) {
                let need = Need::Check(check.oid);
                return attached::declare(edit, id, table, need).await;
            }
        }
        AlterTable::RenameColumn { from, to } => {
            let at = position(&table, from)
                .map_err(|e| SqlError::new(e.code(), format!("column \"{from}\" does not exist")))?;
            if table.columns.iter().any(|c| c.name == *to) {
                return Err(SqlError::new(
                    SqlState::DUPLICATE_COLUMN,
                    format!("column \"{to}\" of relation \"{}\" already exists", table.name),
                ));
            }
            let policy = policy::uses(&table).find(|(_, used)| used.purpose == Purpose::Region);
            if let Some(module) = policy.and_then(|(_, used)| edit.snapshot().policy_module(used.module)) {
                let regions: Vec<&str> = table.primary.partitions.iter().map(|p| &*p.region).collect();
                policy::check_rename(module, &regions, from, to)?;
            }
            let checks = table.checks.iter_mut().map(|c| &mut c.check_sql);
            let generated = table.columns.iter_mut().filter_map(|c| c.generated_sql.as_mut());
            for sql in checks.chain(generated).chain(&mut table.watched_residency) {
                *sql = rename_columns(sql, |name| (name == from).then(|| to.clone()))?;
            }
            table.columns[at].name.clone_from(to);
            if let Some(attribute) = super::types::Attribute::of_column(id, &table, from) {
                let followers = attribute.followers(edit, to)?;
                Box::pin(followers.put(edit)).await?;
                // Its own policies may read its rows out of another table.
                table.row_security = edit.table_to_edit(id)?.row_security;
            }
        }
        AlterTable::RenameConstraint { from, to } => {
            keys::check_rename(edit, &table, from, to)?;
            let names = table.checks.iter_mut().map(|c| &mut c.name);
            let names = names.chain(table.foreign_keys.iter_mut().flat_map(|key| {
                std::iter::once(&mut key.name).chain(key.derived.iter_mut().map(|derived| &mut derived.name))
            }));
            let indexes =
                std::iter::once(&mut table.primary).chain(&mut table.indexes).filter(|i| i.constraint);
            let found = names.chain(indexes.map(|i| &mut i.name)).find(|n| *n == from);
            match found {
                Some(name) => name.clone_from(to),
                None => return Err(no_constraint(&table, from)),
            }
        }
        AlterTable::RenameTable { to } => {
            if edit.name_taken(table.schema_id, to) {
                return Err(SqlError::new(
                    SqlState::DUPLICATE_TABLE,
                    format!("relation \"{to}\" already exists"),
                ));
            }
            table.name.clone_from(to);
        }
        AlterTable::SetSchema { to } => return super::moving::move_table(edit, id, table, to).await,
        AlterTable::SetLocality(clause) => {
            return locality::set(edit, id, table, clause, locality::Move::of(edit)).await;
        }
        AlterTable::RowSecurity(switch) => super::row_security::switch(&mut table, *switch),
        AlterTable::Distribute(wanted) => return distribution::set(edit, id, table, wanted).await,
        AlterTable::SetResidency { call, monitor } => {
            return policy_column::set_residency(edit, id, table, call, *monitor).await;
        }
        AlterTable::DropResidency(call) => {
            return policy_column::drop_residency(edit, id, table, call.as_ref()).await;
        }
        AlterTable::Owner { to } => return super::owner::set_by_id(edit, id, to).await,
        AlterTable::Storage(action) => super::storage::alter_table(edit, &mut table, action)?,
    }
    edit.put_table(id, table).await
}

/// Whether a column says where a row lives, or will when a new primary index is there.
pub fn says_region(table: &TableDescriptor, column_id: u32) -> bool {
    table.all_indexes().any(|i| !i.partitions.is_empty() && i.region_column_id == column_id)
}

/// Names of the generated columns that are computed from `column`.
pub fn generated_from(table: &TableDescriptor, column: &str) -> SqlResult<Vec<String>> {
    let mut out = Vec::new();
    for c in &table.columns {
        if let Some(sql) = &c.generated_sql
            && names_column(sql, column)?
        {
            out.push(c.name.clone());
        }
    }
    Ok(out)
}
fn not_generated(table: &TableDescriptor, at: usize) -> SqlResult<()> {
    let c = &table.columns[at];
    if c.generated_sql.is_none() {
        return Ok(());
    }
    let what = format!("column \"{}\" of relation \"{}\" is a generated column", c.name, table.name);
    Err(SqlError::new(SqlState::SYNTAX_ERROR, what))
}

pub async fn drop_column(
    edit: &mut Editor<'_>,
    id: u32,
    table: TableDescriptor,
    name: &str,
    if_exists: bool,
    cascade: bool,
) -> SqlResult<()> {
    if position(&table, name).is_err() {
        if if_exists {
            edit.notice(format!("column \"{name}\" of relation \"{}\" does not exist, skipping", table.name));
            return Ok(());
        }
        return Err(no_column(&table, name));
    }
    references::release_column(edit, id, table.columns[position(&table, name)?].id, Dependents::of(cascade))
        .await?;
    let column = droppable(&table, name)?.id;
    views::release(edit, Going::Column { table: id, column }, Dependents::of(cascade)).await?;
    defaults::release(edit, Dropped::Column { table: id, column }, Dependents::of(cascade)).await?;
    if let Some(attribute) = super::types::Attribute::of_column(id, &table, name) {
        Box::pin(attribute.release(edit, Dependents::of(cascade))).await?;
    }
    let (of_table, readers) = (&table.name, generated_from(&table, name)?);
    if !readers.is_empty() && !cascade {
        let depends = |r: &String| {
            format!("column {r} of table {of_table} depends on column {name} of table {of_table}")
        };
        let details: Vec<String> = readers.iter().map(depends).collect();
        return Err(SqlError::new(
            SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
            format!("cannot drop column {name} of table {of_table} because other objects depend on it"),
        )
        .with_detail(details.join("\n"))
        .with_hint("Use DROP ... CASCADE to drop the dependent objects too."));
    }
    // No generated column reads another: there are no readers of readers.
    for reader in &readers {
        if table.column_by_name(reader).is_none() {
            return Err(being_built(&table, &format!("generated column \"{reader}\"")));
        }
        edit.notice(format!("drop cascades to column {reader} of table {of_table}"));
        let column = table.columns[position(&table, reader)?].id;
        views::release(edit, Going::Column { table: id, column }, Dependents::Cascade).await?;
        references::release_column(edit, id, column, Dependents::Cascade).await?;
        drop_alone(edit, id, reader).await?;
    }
    drop_alone(edit, id, name).await
}

/// The column, if it can go.
fn droppable(table: &TableDescriptor, name: &str) -> SqlResult<ColumnDescriptor> {
    let column = table.columns[position(table, name)?].clone();
    super::partitions::check_dropped_column(table, name)?;
    let refuse = |why: &str, hint: &str| {
        let text = format!("cannot drop column \"{name}\": {why} of table \"{}\"", table.name);
        Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text).with_hint(hint))
    };
    if says_region(table, column.id) {
        return refuse(
            "it says the region of rows",
            "ALTER TABLE ... SET LOCALITY REGIONAL BY TABLE first; before that DROP RESIDENCY, if it has one.",
        );
    }
    if table.distribution_column() == Some(column.id) {
        return refuse("it is the distribution column", "SELECT undistribute_table(...) first.");
    }
    let says_where =
        |used: &policy::Use| used.purpose == Purpose::Region && used.columns.iter().any(|c| c == name);
    if policy::all_uses(table).any(|used| says_where(&used)) {
        return refuse("a policy is asked about it for rows", "ALTER TABLE ... DROP RESIDENCY first.");
    }
    Ok(column)
}

/// Drops a column that no generated one reads.
async fn drop_alone(edit: &mut Editor<'_>, id: u32, name: &str) -> SqlResult<()> {
    let mut table = (*edit.snapshot().table(id).expect("its column is being dropped").descriptor).clone();
    let column = droppable(&table, name)?;
    // Constraints over the column go with it, as in PostgreSQL.
    if table.primary.holds_column(column.id) {
        keys::drop_primary_key(edit, &mut table)?;
    }
    let mut kept = Vec::new();
    for check in std::mem::take(&mut table.checks) {
        if !names_column(&check.check_sql, name)? {
            kept.push(check);
        }
    }
    table.checks = kept;
    let with_it: Vec<u32> =
        table.indexes.iter().filter(|i| i.holds_column(column.id)).map(|i| i.id).collect();
    edit.put_table(id, table).await?;
    for index_id in with_it {
        let table = edit.snapshot().table(id).expect("it was just written");
        index::remove(edit, id, (*table.descriptor).clone(), index_id).await?;
    }
    if column.owned_sequence != 0 {
        create_table::forget(edit, column.owned_sequence).await?;
    }
    super::grant::forget_column(edit, id, column.id).await?;
    let mut table = (*edit.snapshot().table(id).expect("it was just written").descriptor).clone();
    if in_steps::is_needed(edit, id, &table) {
        return in_steps::drop_column(edit, id, table, column.id).await;
    }
    table.columns.retain(|c| c.id != column.id);
    edit.put_table(id, table).await
}

async fn add_constraint(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    constraint: &TableConstraint,
) -> SqlResult<()> {
    match constraint {
        TableConstraint::PrimaryKey { name, columns, layout, include, timing } => {
            keys::add_primary_key(
                edit,
                id,
                table,
                keys::NewKey { name: name.as_deref(), columns, layout, include, timing: *timing },
            )
            .await
        }
        TableConstraint::UsingIndex { name, primary: true, index, timing } => {
            keys::primary_key_using(edit, id, table, name.as_deref().unwrap_or(index), index, *timing).await
        }
        TableConstraint::UsingIndex { name, primary: false, index, timing } => {
            keys::unique_using(edit, id, table, name.as_deref().unwrap_or(index), index, *timing).await
        }
        TableConstraint::Unique { name, columns, layout, include, nulls_not_distinct, timing } => {
            let mut index = index::unique(edit, &mut table, name.as_deref(), columns, include).await?;
            (index.nulls_not_distinct, index.timing) = (*nulls_not_distinct, *timing as i32);
            key_layout::apply(edit, &mut index, layout)?;
            index::add(edit, id, table, index).await
        }
        TableConstraint::Exclude { index: written, timing } => {
            let index = index::exclusion(edit, &mut table, written, *timing).await?;
            index::add(edit, id, table, index).await
        }
        TableConstraint::ForeignKey(def) => foreign_key::add(edit, id, def).await,
        other => {
            let check = create_table::check_constraint(edit, &table, other).await?;
            let need = (!check.not_valid).then_some(Need::Check(check.oid));
            table.checks.push(check);
            match need {
                Some(need) => attached::declare(edit, id, table, need).await,
                None => edit.put_table(id, table).await,
            }
        }
    }
}

/// 55000: a change that goes through all rows would miss what the job at work writes.
pub fn being_built(table: &TableDescriptor, what: &str) -> SqlError {
    let text = format!("{what} of table \"{}\" is being built", table.name);
    SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
        .with_hint("Wait for its job (SHOW JOBS), then try again.")
}

fn no_constraint(table: &TableDescriptor, name: &str) -> SqlError {
    SqlError::new(
        SqlState::UNDEFINED_OBJECT,
        format!("constraint \"{name}\" of relation \"{}\" does not exist", table.name),
    )
}

async fn drop_constraint(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    name: &str,
    if_exists: bool,
) -> SqlResult<()> {
    if let Some(at) = table.checks.iter().position(|c| c.name == name) {
        table.checks.remove(at);
        return edit.put_table(id, table).await;
    }
    if let Some(index) = table.indexes.iter().find(|i| i.constraint && i.name == name) {
        let index_id = index.id;
        return index::remove(edit, id, table, index_id).await;
    }
    if table.primary.constraint && table.primary.name == name {
        keys::drop_primary_key(edit, &mut table)?;
        return edit.put_table(id, table).await;
    }
    if if_exists {
        edit.notice(format!("constraint \"{name}\" of relation \"{}\" does not exist, skipping", table.name));
        return Ok(());
    }
    Err(no_constraint(&table, name))
}
