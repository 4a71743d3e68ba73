//! ALTER TABLE ... ALTER COLUMN and RENAME COLUMN: defaults, NOT NULL, identity and names. New types are in `column_type`.

use super::alter::{position, says_region};
use super::defaults::{self, Dropped};
use super::views::{self, Going};
use super::{sequence, table as create_table};
use crate::attached::{self, Need};
use crate::editor::Editor;
use catalog::rights::Dependents;
use catalog::{ColumnDescriptor, DescriptorKind, LocalityKind, SequenceDescriptor, TableDescriptor};
use datum::TypeId;
use planner::parse::ddl::{Identity, SequenceOptions};
use planner::parse::stored::rename_columns;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::policy;

pub async fn set_default(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    column: &str,
    sql: &str,
) -> SqlResult<()> {
    let at = position(&table, column)?;
    not_identity(&table, at)?;
    not_generated(&table, at)?;
    table.columns[at].default_sql = Some(sql.to_owned());
    edit.put_table(id, table).await
}

pub async fn drop_default(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    column: &str,
) -> SqlResult<()> {
    let at = position(&table, column)?;
    not_identity(&table, at)
        .map_err(|e| e.with_hint("Use ALTER TABLE ... ALTER COLUMN ... DROP IDENTITY instead."))?;
    not_generated(&table, at)
        .map_err(|e| e.with_hint("Use ALTER TABLE ... ALTER COLUMN ... DROP EXPRESSION instead."))?;
    table.columns[at].default_sql = None;
    edit.put_table(id, table).await
}

pub async fn drop_expression(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    column: &str,
    if_exists: bool,
) -> SqlResult<()> {
    let at = position(&table, column)?;
    if tables::policy::uses(&table).any(|(filled, _)| filled.id == table.columns[at].id) {
        let what = format!("column \"{column}\" of relation \"{}\" is filled by a policy", table.name);
        return Err(SqlError::unsupported(format!("{what}, which this does not take away"))
            .with_hint("ALTER TABLE ... DROP RESIDENCY takes it away."));
    }

    // Until a job has ended that makes it something else, the rows lie as they did.
    let column_id = table.columns[at].id;
    let is_by_row = table.locality.kind == LocalityKind::ByRow as i32;
    let says_region =
        is_by_row && column_id == table.locality.column_id || column_id == table.primary.region_column_id;
    if says_region && table.columns[at].generated_sql.is_some() {
        // Who goes by the expression to find rows would miss those that others put elsewhere.
        let text = format!("column \"{column}\" says where rows of table \"{}\" live", table.name);
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text).with_hint(
            "ALTER TABLE ... SET LOCALITY first: another column can say it, or the table live in one region.",
        ));
    }

    if table.columns[at].is_virtual {
        let text = "ALTER TABLE / DROP EXPRESSION is not supported for virtual generated columns";
        return Err(of_virtual(text, &table, column));
    }
    if table.columns[at].generated_sql.take().is_none() {
        let kind = if edit.catalog.postgres_version().is_18() { "generated" } else { "stored generated" };
        let what = format!("column \"{column}\" of relation \"{}\" is not a {kind} column", table.name);
        if if_exists {
            edit.notice(format!("{what}, skipping"));
            return Ok(());
        }
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, what));
    }

    edit.put_table(id, table).await
}

/// SET EXPRESSION. For a stored column `alter_statement` has made the table a draft, whose conversion computes the new values.
pub async fn set_expression(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    column: &str,
    sql: &str,
) -> SqlResult<()> {
    let at = position(&table, column)?;
    let (column_id, it) =
        (table.columns[at].id, format!("column \"{column}\" of relation \"{}\"", table.name));
    if table.columns[at].generated_sql.is_none() {
        let text = format!("{it} is not a generated column");
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
    }

    if table.columns[at].is_virtual {
        return set_virtual_expression(edit, id, table, at, sql).await;
    }

    // A rewrite leaves every row in its region.
    let is_filled_by_policy = policy::uses(&table).any(|(filled, _)| filled.id == column_id);
    let is_read_by_policy =
        policy::all_uses(&table).any(|used| used.columns.iter().any(|read| read == column));
    if is_filled_by_policy || is_read_by_policy || says_region(&table, column_id) {
        return Err(SqlError::unsupported(format!(
            "cannot set the expression of {it}, which decides where rows are stored"
        ))
        .with_hint("First run ALTER TABLE ... DROP RESIDENCY, or SET LOCALITY REGIONAL BY TABLE."));
    }

    table.columns[at].generated_sql = Some(sql.to_owned());
    if let Some(rewrite) = &mut table.rewrite {
        rewrite.changed_column_ids.push(column_id);
    }
    super::draft::fill_column(edit, &mut table, column_id)?;
    edit.put_table(id, table).await
}

async fn set_virtual_expression(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    at: usize,
    sql: &str,
) -> SqlResult<()> {
    let column = &table.columns[at];
    let refusal = |tables: &str| {
        let text = format!(
            "ALTER TABLE / SET EXPRESSION is not supported for virtual generated columns in tables with {tables}"
        );
        Err(of_virtual(&text, &table, &column.name))
    };
    if table.declared_checks().next().is_some() {
        return refusal("check constraints");
    }
    // A scan of another parent would go on computing the old expression.
    if table.inherits_from.len() > 1 {
        return refusal("several parents");
    }

    let need = column.not_null.then_some(Need::NotNull(column.id));
    table.columns[at].generated_sql = Some(sql.to_owned());
    match need {
        Some(need) => attached::declare(edit, id, table, need).await,
        None => edit.put_table(id, table).await,
    }
}

fn of_virtual(text: &str, table: &TableDescriptor, column: &str) -> SqlError {
    let detail = format!("Column \"{column}\" of relation \"{}\" is a virtual generated column.", table.name);
    SqlError::unsupported(text).with_detail(detail)
}

pub async fn set_not_null(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    column: &str,
) -> SqlResult<()> {
    let at = position(&table, column)?;
    if !table.columns[at].not_null {
        table.columns[at].not_null = true;
        let need = Need::NotNull(table.columns[at].id);
        return attached::declare(edit, id, table, need).await;
    }

    edit.put_table(id, table).await
}

pub async fn drop_not_null(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    column: &str,
) -> SqlResult<()> {
    let at = position(&table, column)?;
    let column_id = table.columns[at].id;
    if table.primary_key().is_some_and(|key| key.columns.iter().any(|c| c.declared_column_id() == column_id))
    {
        return Err(SqlError::new(
            SqlState::INVALID_TABLE_DEFINITION,
            format!("column \"{column}\" is in a primary key"),
        ));
    }
    if table.identity_columns().any(|key| key.id == column_id) {
        return Err(SqlError::new(
            SqlState::INVALID_TABLE_DEFINITION,
            format!("column \"{column}\" is in index used as replica identity"),
        ));
    }
    not_identity(&table, at)?;
    if says_region(&table, column_id) {
        return Err(SqlError::new(
            SqlState::INVALID_TABLE_DEFINITION,
            format!("column \"{column}\" says where a row lives, so it must be NOT NULL"),
        ));
    }

    table.columns[at].not_null = false;
    table.not_null_options.remove(&column_id);
    edit.put_table(id, table).await
}

pub async fn add_identity(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    column: &str,
    identity: &Identity,
) -> SqlResult<()> {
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
        domicile_id: super::sequence_home::domicile_id(edit, &table.locality)?,
        ..sequence::descriptor(edit, table.schema_id, ty, &identity.options)?
    };
    let sequence_id = edit.new_id().await?;
    edit.put(sequence_id, DescriptorKind::Sequence(made)).await?;

    let default_sql = sequence::default_sql(edit, table.schema_id, &name);
    let c = &mut table.columns[at];
    c.owned_sequence = sequence_id;
    c.identity = if identity.always { 1 } else { 2 };
    c.default_sql = Some(default_sql);
    edit.put_table(id, table).await
}

pub async fn drop_identity(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    column: &str,
    if_exists: bool,
) -> SqlResult<()> {
    let at = position(&table, column)?;
    if table.columns[at].identity == 0 {
        if if_exists {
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
    create_table::forget(edit, sequence).await
}

pub async fn alter_identity(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    column: &str,
    always: Option<bool>,
    options: &SequenceOptions,
) -> SqlResult<()> {
    let at = position(&table, column)?;
    let ColumnDescriptor { identity, owned_sequence, .. } = table.columns[at];
    let Some((_, owned)) = edit.snapshot().sequence(owned_sequence).filter(|_| identity != 0) else {
        let text = format!("column \"{column}\" of relation \"{}\" is not an identity column", table.name);
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
    };

    let owned = (**owned).clone();
    sequence::set_options(edit, owned_sequence, owned, options).await?;
    table.columns[at].identity = always.map_or(identity, |always| if always { 1 } else { 2 });
    edit.put_table(id, table).await
}

pub async fn rename(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    from: &str,
    to: &str,
) -> SqlResult<()> {
    let at = position(&table, from)
        .map_err(|e| SqlError::new(e.code(), format!("column \"{from}\" does not exist")))?;
    if table.columns.iter().any(|c| c.name == to) {
        return Err(SqlError::new(
            SqlState::DUPLICATE_COLUMN,
            format!("column \"{to}\" of relation \"{}\" already exists", table.name),
        ));
    }

    if let Some(module) =
        policy::residency(&table).and_then(|used| edit.snapshot().policy_module(used.module))
    {
        let database = edit.database()?;
        let regions: Vec<&str> = database.regions.iter().map(|region| &*region.name).collect();
        policy::check_rename(module, &regions, from, to)?;
    }

    let checks = table.checks.iter_mut().map(|c| &mut c.check_sql);
    let generated = table.columns.iter_mut().filter_map(|c| c.generated_sql.as_mut());
    let rename = |sql: &mut String| -> SqlResult<()> {
        *sql = rename_columns(sql, |name| (name == from).then(|| to.to_owned()))?;
        Ok(())
    };
    checks.chain(generated).try_for_each(rename)?;
    table.residency_calls_mut().try_for_each(rename)?;
    table.columns[at].name = to.to_owned();
    super::expiry::follow_rename(&mut table, from, to)?;

    if let Some(attribute) = super::types::Attribute::of_column(id, &table, from) {
        let followers = attribute.followers(edit, to)?;
        Box::pin(followers.put(edit)).await?;
        // Its own policies and triggers may read its rows as values of their type.
        let followed = edit.table_to_edit(id)?;
        (table.row_security, table.triggers) = (followed.row_security, followed.triggers);
    }
    edit.put_table(id, table).await
}

fn not_identity(table: &TableDescriptor, at: usize) -> SqlResult<()> {
    let c = &table.columns[at];
    if c.identity == 0 {
        return Ok(());
    }
    let what = format!("column \"{}\" of relation \"{}\" is an identity column", c.name, table.name);
    Err(SqlError::new(SqlState::SYNTAX_ERROR, what))
}

fn not_generated(table: &TableDescriptor, at: usize) -> SqlResult<()> {
    let c = &table.columns[at];
    if c.generated_sql.is_none() {
        return Ok(());
    }
    let what = format!("column \"{}\" of relation \"{}\" is a generated column", c.name, table.name);
    Err(SqlError::new(SqlState::SYNTAX_ERROR, what))
}
