//! Makes, validates and alters foreign keys. What drops them is in `references`.

use super::{in_steps, keys, referenced};
use crate::attached::{self, Need};
use crate::editor::{Editor, rewrite_must_rest};
use catalog::descriptor::privilege;
use catalog::foreign_key::Action;
use catalog::job::{JobDetails, ValidateForeignKey};
use catalog::{ForeignKey, TableDescriptor};
use datum::CastContext;
use datum::cast::find_cast;
use datum::functions::string_any::quote_ident;
use planner::bind::system_columns::SYSTEM_COLUMNS;
use planner::parse::ddl::{ConstraintChange, ForeignKeyDef};
use std::sync::Arc;
use tables::compiled::foreign_key::{Link, Links, Scope, are_comparable, is_shifted, verify_table};
use tables::error::{SqlError, SqlResult, SqlState};

/// Columns of a foreign key at most, as in PostgreSQL.
const COLUMNS_MAX: usize = 32;

/// Why stored rows are checked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Occasion {
    /// The constraint is new, and goes again if a row violates it.
    Add,
    /// The constraint stays, NOT VALID, if a row violates it.
    Validate,
}

/// Adds a foreign key to a table that the catalog has.
///
/// # Errors
/// For the client, as PostgreSQL words them.
pub async fn add(edit: &mut Editor<'_>, table_id: u32, def: &ForeignKeyDef) -> SqlResult<()> {
    let mut table = edit.table_to_edit(table_id)?;
    let key = define(edit, &table, def).await?;
    let (oid, parent_id) = (key.oid, key.parent_id);
    table.foreign_keys.push(key);
    edit.put_table(table_id, table).await?;
    announce(edit, table_id, parent_id).await?;
    if def.not_enforced {
        return Ok(());
    }

    let (_, link) = prepare(edit, table_id, oid)?;
    advise_index(edit, &link);
    if !def.not_valid {
        return validate(edit, table_id, oid, Occasion::Add).await;
    }
    if !is_complete(&link) {
        let details = ValidateForeignKey { table_id, constraint_oid: oid, is_new: true, skips_rows: true };
        edit.add_job(JobDetails::ValidateForeignKey(details)).await?;
    }
    Ok(())
}

/// Lists a child in its parent. The parent is written even if it lists the child already, so that the commit waits until its writers
/// know the constraint.
async fn announce(edit: &mut Editor<'_>, table_id: u32, parent_id: u32) -> SqlResult<()> {
    let mut parent = edit.table_to_edit(parent_id)?;
    if !parent.referenced_by.contains(&table_id) {
        parent.referenced_by.push(table_id);
    }
    let is_partitioned = parent.is_partitioned();
    edit.put_table(parent_id, parent).await?;

    if is_partitioned {
        referenced::mark(edit, parent_id).await?;
        referenced::derive(edit, table_id).await?;
        Box::pin(super::partitions::lock_subtree(edit, parent_id)).await?;
    }
    super::foreign_key_regions::check_confinement(edit)
}

async fn define(edit: &Editor<'_>, table: &TableDescriptor, def: &ForeignKeyDef) -> SqlResult<ForeignKey> {
    let name = name(edit, table, def)?;
    let missing =
        || SqlError::new(SqlState::UNDEFINED_TABLE, format!("relation \"{}\" does not exist", def.parent));
    let (parent_id, parent) = super::views::find(edit, &def.parent, None)?.ok_or_else(missing)?;
    check_persistence(edit, table, &parent)?;
    [table, &*parent].into_iter().filter(|t| !t.is_draft()).try_for_each(rewrite_must_rest)?;

    let column_ids = columns(table, &def.columns)?;
    let delete_set_column_ids = delete_set_columns(table, def, &column_ids)?;
    check_periods(def, &parent)?;
    let parent_column_ids = parent_columns(&parent, &def.parent_columns)?;
    if parent.is_partitioned()
        && !parent
            .key_indexes(&parent_column_ids)
            .any(|index| referenced::reaches_all_rows(edit, parent_id, &parent, index))
    {
        return Err(no_key(&parent, &def.parent_columns));
    }
    // An earlier action of the statement may have dropped what the name meant when the rights were asked.
    edit.catalog.need_on_columns(parent_id, privilege::REFERENCES, &parent_column_ids)?;
    check_generated(table, def, &column_ids)?;
    if column_ids.len() != parent_column_ids.len() {
        return Err(invalid("number of referencing and referenced columns for foreign key disagree"));
    }

    let mut key = ForeignKey {
        parent_index_oid: 0,
        oid: edit.new_id().await?,
        name,
        column_ids,
        parent_id,
        parent_column_ids,
        match_full: def.match_full,
        on_delete: def.on_delete as i32,
        on_update: def.on_update as i32,
        delete_set_column_ids,
        timing: def.timing as i32,
        not_valid: true,
        not_enforced: def.not_enforced,
        has_period: def.has_period,
        derived: Vec::new(),
    };
    key.parent_index_oid = choose_index(edit, &key, &parent, def)?;
    check_types(&key, table, &parent)?;
    check_time_zone(edit, &key, table, &parent)?;
    Ok(key)
}

/// The OID of the index to which a new foreign key belongs. As in PostgreSQL, that is the primary key if it names no columns, and
/// otherwise the oldest index that serves.
fn choose_index(
    edit: &Editor<'_>,
    key: &ForeignKey,
    parent: &TableDescriptor,
    def: &ForeignKeyDef,
) -> SqlResult<u32> {
    let reaches_all_rows = |index: &&catalog::IndexDescriptor| {
        !parent.is_partitioned() || referenced::reaches_all_rows(edit, key.parent_id, parent, index)
    };
    let mut serving = parent.indexes_serving(key).filter(reaches_all_rows).map(|index| index.oid);
    match if def.parent_columns.is_empty() { serving.next() } else { serving.min() } {
        Some(oid) => Ok(oid),
        None if key.has_period && def.parent_columns.is_empty() => Err(one_sided_period(def)),
        None if key.has_period => Err(no_key(parent, &def.parent_columns)),
        None if parent.key_indexes(&key.parent_column_ids).any(|index| index.without_overlaps) => {
            Err(invalid("foreign key must use PERIOD when referencing a primary key using WITHOUT OVERLAPS"))
        }
        None => Ok(0),
    }
}

/// Checks that both sides have a period or neither has, and that a key with a period has no action.
fn check_periods(def: &ForeignKeyDef, parent: &TableDescriptor) -> SqlResult<()> {
    let is_one_sided = match def.parent_columns.is_empty() {
        true => !def.has_period && parent.primary_key().is_some_and(|key| key.without_overlaps),
        false => def.has_period != def.parent_has_period,
    };
    if is_one_sided {
        return Err(one_sided_period(def));
    }

    let actions = [("UPDATE", def.on_update), ("DELETE", def.on_delete)];
    match actions.into_iter().find(|(_, action)| def.has_period && *action != Action::NoAction) {
        Some((event, _)) => Err(SqlError::unsupported(format!(
            "unsupported ON {event} action for foreign key constraint using PERIOD"
        ))),
        None => Ok(()),
    }
}

fn one_sided_period(def: &ForeignKeyDef) -> SqlError {
    let (with, without) =
        if def.has_period { ("referencing", "referenced") } else { ("referenced", "referencing") };
    invalid(format!("foreign key uses PERIOD on the {with} table but not the {without} table"))
}

/// The error for a parent without a key over the named columns, or without a primary key if none are named.
fn no_key(parent: &TableDescriptor, names: &[String]) -> SqlError {
    let of_table = format!("for referenced table \"{}\"", parent.name);
    match names {
        [] => SqlError::new(SqlState::UNDEFINED_OBJECT, format!("there is no primary key {of_table}")),
        _ => invalid(format!("there is no unique constraint matching given keys {of_table}")),
    }
}

fn invalid(text: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_FOREIGN_KEY, text)
}

fn name(edit: &Editor<'_>, table: &TableDescriptor, def: &ForeignKeyDef) -> SqlResult<String> {
    if let Some(name) = &def.name {
        return keys::must_be_free(table, name).map(|()| name.clone());
    }

    let mut taken = Vec::new();
    loop {
        let name = edit.choose_name(table.schema_id, &table.name, &def.columns.join("_"), "fkey", &taken);
        if edit.snapshot().tables_with_constraint(table.schema_id, &name).next().is_none() {
            return Ok(name);
        }
        taken.push(name);
    }
}

fn check_persistence(edit: &Editor<'_>, table: &TableDescriptor, parent: &TableDescriptor) -> SqlResult<()> {
    let is_temporary = |t: &TableDescriptor| edit.snapshot().is_temporary(t.schema_id);
    let text = match (is_temporary(table), is_temporary(parent)) {
        (false, true) => "constraints on permanent tables may reference only permanent tables",
        (true, false) => "constraints on temporary tables may reference only temporary tables",
        (true, true) if table.schema_id != parent.schema_id => {
            "constraints on temporary tables must involve temporary tables of this session"
        }
        _ => return Ok(()),
    };
    Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text))
}

fn columns(table: &TableDescriptor, names: &[String]) -> SqlResult<Vec<u32>> {
    if names.len() > COLUMNS_MAX {
        let text = format!("cannot have more than {COLUMNS_MAX} keys in a foreign key");
        return Err(SqlError::new(SqlState::TOO_MANY_COLUMNS, text));
    }
    let id = |name: &String| {
        // A column that this transaction has added may not be public yet.
        let column =
            planner::column_named(table, name).or_else(|| table.columns.iter().find(|c| c.name == *name));
        match column.filter(|c| Some(c.id) != table.row_id() && c.id != table.primary.policy_column_id()) {
            Some(column) => Ok(column.id),
            None if SYSTEM_COLUMNS.contains(&name.as_str()) => {
                Err(SqlError::unsupported("system columns cannot be used in foreign keys"))
            }
            None => Err(SqlError::new(
                SqlState::UNDEFINED_COLUMN,
                format!("column \"{name}\" referenced in foreign key constraint does not exist"),
            )),
        }
    };
    names.iter().map(id).collect()
}

fn delete_set_columns(table: &TableDescriptor, def: &ForeignKeyDef, key: &[u32]) -> SqlResult<Vec<u32>> {
    let mut distinct = Vec::new();
    for (id, name) in columns(table, &def.delete_set_columns)?.into_iter().zip(&def.delete_set_columns) {
        if !key.contains(&id) {
            let text =
                format!("column \"{name}\" referenced in ON DELETE SET action must be part of foreign key");
            return Err(SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, text));
        }
        if !distinct.contains(&id) {
            distinct.push(id);
        }
    }
    Ok(distinct)
}

/// The named columns, or those of the primary key.
fn parent_columns(parent: &TableDescriptor, names: &[String]) -> SqlResult<Vec<u32>> {
    let deferrable = |what: &str| {
        let text = format!("cannot use a deferrable {what} for referenced table \"{}\"", parent.name);
        SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
    };
    if names.is_empty() {
        if parent.primary_key().is_some_and(|key| key.is_deferrable()) {
            return Err(deferrable("primary key"));
        }
        let primary = parent
            .new_primary
            .as_deref()
            .into_iter()
            .chain(parent.indexes.iter().filter(|index| index.stands_for_primary))
            .chain([&parent.primary])
            .find(|i| i.constraint && !i.is_leaving());
        return primary
            .map(|index| index.columns.iter().map(|c| c.declared_column_id()).collect())
            .ok_or_else(|| no_key(parent, names));
    }

    let ids = columns(parent, names)?;
    if ids.iter().enumerate().any(|(at, id)| ids[..at].contains(id)) {
        return Err(invalid("foreign key referenced-columns list must not contain duplicates"));
    }
    if parent.key_indexes(&ids).next().is_none() {
        let mut keys =
            parent.indexes.iter().filter(|index| index.is_deferrable()).map(|index| &index.columns);
        if keys.any(|key| key.len() == ids.len() && key.iter().all(|c| ids.contains(&c.column_id))) {
            return Err(deferrable("unique constraint"));
        }
        return Err(no_key(parent, names));
    }
    Ok(ids)
}

/// No action may set a generated column.
fn check_generated(table: &TableDescriptor, def: &ForeignKeyDef, key: &[u32]) -> SqlResult<()> {
    let Some(column) = table.columns.iter().find(|c| c.generated_sql.is_some() && key.contains(&c.id)) else {
        return Ok(());
    };
    let event = match (def.on_update, def.on_delete) {
        (Action::Cascade | Action::SetNull | Action::SetDefault, _) => "UPDATE",
        (_, Action::SetNull | Action::SetDefault) => "DELETE",
        _ => return Ok(()),
    };
    let text = format!("invalid ON {event} action for foreign key constraint containing generated column");
    let error = SqlError::new(SqlState::SYNTAX_ERROR, text);
    if planner::policy::used_by(column).is_none() {
        return Err(error);
    }
    Err(error.with_detail(format!("A policy computes column \"{}\".", column.name)).with_hint(
        "Omit the action, and make the key DEFERRABLE INITIALLY DEFERRED. Then update both tables in one transaction.",
    ))
}

/// # Errors
/// 42804: a column of the child cannot be compared with the parent's.
pub fn check_types(key: &ForeignKey, child: &TableDescriptor, parent: &TableDescriptor) -> SqlResult<()> {
    let pairs = key.column_ids.iter().zip(&key.parent_column_ids);
    for (own, other) in pairs.filter_map(|(own, other)| child.column(*own).zip(parent.column(*other))) {
        let (own_type, other_type) = (own.sql_type().id, other.sql_type().id);
        // The operator classes of GiST, which PostgreSQL uses for a temporal key, compare one type only.
        let is_implicit =
            find_cast(own_type, other_type).is_some_and(|cast| cast.context == CastContext::Implicit);
        if !are_comparable(own_type, other_type) || key.has_period && own_type != other_type && !is_implicit {
            let text = format!("foreign key constraint \"{}\" cannot be implemented", key.name);
            return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, text).with_detail(format!(
                "Key columns \"{}\" and \"{}\" are of incompatible types: {own_type} and {other_type}.",
                own.name, other.name
            )));
        }
    }
    Ok(())
}

/// PostgreSQL compares a `timestamptz` with a date or a timestamp in each session's time zone, and Meridian in UTC.
fn check_time_zone(
    edit: &Editor<'_>,
    key: &ForeignKey,
    child: &TableDescriptor,
    parent: &TableDescriptor,
) -> SqlResult<()> {
    let pairs = key.column_ids.iter().zip(&key.parent_column_ids);
    let mut columns = pairs.filter_map(|(own, other)| child.column(*own).zip(parent.column(*other)));
    let Some((own, other)) =
        columns.find(|(own, other)| is_shifted(own.sql_type().id, other.sql_type().id, &edit.session.eval))
    else {
        return Ok(());
    };

    let text = format!("a foreign key can compare \"{}\" with \"{}\" only in UTC", own.name, other.name);
    Err(SqlError::unsupported(text)
        .with_hint("Give both columns the same type, or add the key under SET TIME ZONE 'UTC'."))
}

pub fn prepare(edit: &Editor<'_>, table_id: u32, oid: u32) -> SqlResult<(Scope, Arc<Link>)> {
    let links = Links::new(edit.catalog.snapshot.clone());
    let link =
        links.get(table_id, oid)?.ok_or_else(|| SqlError::internal(format!("foreign key {oid} is gone")))?;
    Ok((
        Scope {
            links,
            txn: edit.txn.clone(),
            eval: edit.session.eval.clone(),
            role_id: edit.session.role_id,
        },
        link,
    ))
}

/// Whether no job is still adding a column of the constraint, or the index that it refers to, or has to rewrite a table.
pub fn is_complete(link: &Link) -> bool {
    let columns = &link.child.codec.descriptor().columns;
    let is_rewritten = [&link.child, &link.parent].iter().any(|end| end.codec.descriptor().rewrite.is_some());
    !is_rewritten && link.has_parent_index() && link.child.positions.iter().all(|at| columns[*at].is_public())
}

fn advise_index(edit: &mut Editor<'_>, link: &Link) {
    let (key, child) = (&link.key, link.child.codec.descriptor());
    let mut building = child.all_indexes().filter(|index| index.is_coming() && index.is_named());
    if link.child.is_indexed() || building.any(|index| key.column_ids.contains(&index.columns[0].column_id)) {
        return;
    }

    let columns: Vec<String> =
        link.child.positions.iter().map(|at| quote_ident(&child.columns[*at].name)).collect();
    let text = format!(
        "foreign key constraint \"{}\" has no index: deleting a row of \"{}\" reads all of \"{}\"",
        key.name,
        link.parent.name(),
        child.name
    );
    let hint = format!("CREATE INDEX ON {} ({});", quote_ident(&child.name), columns.join(", "));
    edit.outcome.notices.push(SqlError::notice(text).with_hint(hint));
}

/// Has the stored rows checked.
///
/// # Errors
/// 23503.
pub async fn validate(edit: &mut Editor<'_>, table_id: u32, oid: u32, occasion: Occasion) -> SqlResult<()> {
    if !attached::is_allowed(edit) {
        return in_steps::validate_foreign_key(edit, table_id, oid, occasion).await;
    }

    let mut table = edit.table_to_edit(table_id)?;
    table.foreign_keys.iter_mut().filter(|key| key.oid == oid).for_each(|key| key.not_valid = false);
    attached::declare(edit, table_id, table, Need::ForeignKey(oid)).await
}

/// Checks the stored rows again after this statement has converted those of one of the tables.
///
/// # Errors
/// 23503.
pub async fn revalidate(edit: &mut Editor<'_>, table_id: u32, oid: u32) -> SqlResult<()> {
    let (scope, link) = prepare(edit, table_id, oid)?;
    if !is_complete(&link) {
        return validate(edit, table_id, oid, Occasion::Validate).await;
    }
    edit.txn.see_own_writes();
    verify_table(&scope, &link).await
}

/// ALTER CONSTRAINT of the table's foreign key at position `at`. ENFORCED validates it.
///
/// # Errors
/// 23503; 55000: one of the tables is being rewritten.
pub async fn alter(
    edit: &mut Editor<'_>,
    table_id: u32,
    mut table: TableDescriptor,
    at: usize,
    change: ConstraintChange,
) -> SqlResult<()> {
    let key = &mut table.foreign_keys[at];
    if let Some(timing) = change.timing {
        key.set_timing(timing);
    }
    let (oid, parent_id) = (key.oid, key.parent_id);
    let begins = key.not_enforced && change.is_enforced == Some(true);
    key.not_enforced = change.is_enforced.map_or(key.not_enforced, |is_enforced| !is_enforced);
    if !begins {
        return edit.put_table(table_id, table).await;
    }

    [&table, &edit.table_to_edit(parent_id)?]
        .into_iter()
        .filter(|t| !t.is_draft())
        .try_for_each(rewrite_must_rest)?;
    edit.put_table(table_id, table).await?;
    announce(edit, table_id, parent_id).await?;
    validate(edit, table_id, oid, Occasion::Validate).await
}

/// 55000 for ALTER CONSTRAINT of a constraint that is derived from another. Each comes with its table.
pub fn cannot_alter_derived(
    (table, name): (&TableDescriptor, &str),
    (above, declared): (&TableDescriptor, &str),
) -> SqlError {
    let text = format!("cannot alter constraint \"{name}\" on relation \"{}\"", table.name);
    SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
        .with_detail(format!(
            "Constraint \"{name}\" is derived from constraint \"{declared}\" of relation \"{}\".",
            above.name
        ))
        .with_hint("You may alter the constraint it derives from, instead.")
}
