//! Indexes: makes, drops and renames them.

use super::index_keys::Keys;
use super::keys::NewKey;
use super::storage_parameters::{Holder, checked};
use super::{distribution, gist, in_steps, index_keys, key_layout, locality, references, vector_index};
use crate::attached::{self, Need};
use crate::editor::{Editor, rewrite_must_rest, undefined_table};
use catalog::exclusion::Comparison;
use catalog::foreign_key::Timing;
use catalog::index::{IndexExpression, KeyForm, Method};
use catalog::rights::Dependents;
use catalog::{IndexColumn, IndexDescriptor, TableDescriptor, descriptor::ElementState};
use futures::future::try_join_all;
use planner::bind::collate::index::Serves;
use planner::parse::ast::OperatorName;
use planner::parse::ddl::{CreateIndex, ObjectName};
use planner::parse::layout::KeyLayout;
use tables::error::{SqlError, SqlResult, SqlState};
use txn::{ScanOptions, TxnError, Values};

/// Columns of an index key at most, as in PostgreSQL.
const KEY_COLUMNS_MAX: usize = 32;

fn column_id(table: &TableDescriptor, name: &str) -> SqlResult<u32> {
    let declared = || super::alter::position(table, name).ok().map(|at| &table.columns[at]);
    let column =
        planner::column_named(table, name).filter(|c| Some(c.id) != table.row_id()).or_else(declared);
    let column = column.ok_or_else(|| {
        SqlError::new(SqlState::UNDEFINED_COLUMN, format!("column \"{name}\" does not exist"))
    })?;
    Ok(column.id)
}

/// As `column_id`, for a column of a primary key or unique constraint.
fn key_column_id(table: &TableDescriptor, name: &str) -> SqlResult<u32> {
    column_id(table, name).map_err(|mut error| {
        if error.code() == SqlState::UNDEFINED_COLUMN {
            error.0.message = format!("column \"{name}\" named in key does not exist");
        }
        error
    })
}

/// The keys of a primary key or unique constraint, which errors call `what`.
fn constraint_keys(table: &TableDescriptor, columns: &[String], what: &str) -> SqlResult<Vec<IndexColumn>> {
    let mut keys: Vec<IndexColumn> = Vec::new();
    for column in columns {
        let key = IndexColumn { column_id: key_column_id(table, column)?, ..Default::default() };
        if keys.contains(&key) {
            return Err(twice(column, what));
        }
        index_keys::check_type(table, &key, Method::Btree)?;
        keys.push(key);
    }
    Ok(keys)
}

async fn new_index(
    edit: &Editor<'_>,
    table: &mut TableDescriptor,
    name: String,
    unique: bool,
    columns: Vec<IndexColumn>,
    stored: Vec<u32>,
) -> SqlResult<IndexDescriptor> {
    if columns.len() > KEY_COLUMNS_MAX {
        return Err(SqlError::new(
            SqlState::TOO_MANY_COLUMNS,
            format!("cannot use more than {KEY_COLUMNS_MAX} columns in an index"),
        ));
    }
    if unique {
        index_keys::check_unique_keys(table, &columns)?;
    }

    let id = table.next_index_id;
    table.next_index_id += 1;
    let mut index = IndexDescriptor {
        id,
        oid: edit.new_id().await?,
        name,
        unique,
        columns,
        state: ElementState::Public as i32,
        constraint: false,
        stored_column_ids: stored,
        ..Default::default()
    };
    let database = edit.database()?;
    locality::place(&database, &table.locality, table, &mut index)?;
    Ok(index)
}

/// What goes through all rows, or changes what such a job goes by, waits until the job has ended.
///
/// # Errors
/// 55000: an index or generated column of the table is being built, or its primary index replaced.
pub fn must_rest(table: &TableDescriptor) -> SqlResult<()> {
    policy_must_rest(table)?;
    rewrite_must_rest(table)?;
    let building = table.indexes.iter().find(|i| i.is_coming());
    let filling = table.filling_column();
    let text = match (building, filling, &table.new_primary) {
        (Some(index), ..) => format!("index \"{}\" of table \"{}\" is being built", index.name, table.name),
        (_, Some(c), _) => {
            format!("generated column \"{}\" of table \"{}\" is being built", c.name, table.name)
        }
        (_, _, Some(_)) => format!("the primary index of table \"{}\" is being replaced", table.name),
        (None, None, None) => return Ok(()),
    };
    Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
        .with_hint("Wait for its job (SHOW JOBS), then try again."))
}
/// # Errors
/// 55006: a job changes the table's residency policy.
pub fn policy_must_rest(table: &TableDescriptor) -> SqlResult<()> {
    if table.residency_change.is_none() {
        return Ok(());
    }
    let text = format!("the residency policy of table \"{}\" is being changed", table.name);
    Err(SqlError::new(SqlState::OBJECT_IN_USE, text)
        .with_hint("Wait for its job (SHOW JOBS), or cancel it, then try again."))
}

/// Entries of an index refer to rows by the primary key: each index of the table gets a successor whose entries refer to the
/// new one, and which takes its place together with it.
pub async fn refer_to_new_primary(
    edit: &Editor<'_>,
    table: &mut TableDescriptor,
    primary_id: u32,
) -> SqlResult<()> {
    for old in table.indexes.clone().into_iter().filter(|i| i.is_public()) {
        let name = edit.choose_name(table.schema_id, &old.name, "", "ccnew", &names_of(table));
        let (columns, stored) = (old.columns.clone(), old.stored_column_ids.clone());
        let index = new_index(edit, table, name, old.unique, columns, stored).await?;
        table.indexes.push(IndexDescriptor {
            state: ElementState::DeleteOnly as i32,
            replaces: old.id,
            buckets: old.buckets,
            primary_id,
            predicate: old.predicate,
            nulls_not_distinct: old.nulls_not_distinct,
            method: old.method,
            timing: old.timing,
            key_form: old.key_form,
            stands_for_primary: old.stands_for_primary,
            is_exclusion: old.is_exclusion,
            without_overlaps: old.without_overlaps,
            parameters: old.parameters,
            statistics_targets: old.statistics_targets,
            wish: old.wish,
            ..index
        });
    }
    Ok(())
}

/// Says when an index without entries is checked, and gives it the form of keys that goes with that.
pub fn set_timing(edit: &Editor<'_>, index: &mut IndexDescriptor, timing: Timing) {
    index.set_timing(timing);
    let is_marked = index.unique
        && index.is_deferrable()
        && edit.snapshot().cluster_version.allows(catalog::Feature::MARKED_KEYS);
    index.set_key_form(if is_marked { KeyForm::Marked } else { KeyForm::Plain });
}

/// Gives an index without entries the form of keys that a new one would have.
pub fn renew_key_form(edit: &Editor<'_>, index: &mut IndexDescriptor) {
    let timing = index.timing();
    set_timing(edit, index, timing);
}

/// The warning about an index that exists only as a definition.
pub fn invalid_index(name: &str) -> SqlError {
    let text =
        format!("index \"{name}\" is invalid and will not be used, because its function is not immutable");
    SqlError::warning(SqlState::WARNING, text)
        .with_hint("Make the function depend only on its arguments, and then run REINDEX.")
}

/// Gives an index that is about to be built the routines of today. An invalid index becomes valid if these are immutable.
pub fn renew_routines(edit: &Editor<'_>, table: &mut TableDescriptor, index_id: u32) -> SqlResult<()> {
    use planner::bind::index::{Place, check, copy_routines};

    let old = table.clone();
    let chosen = table.indexes.iter_mut().filter(|index| index.id == index_id);
    for key in chosen.flat_map(IndexDescriptor::expressions_mut).filter(|key| key.routines.is_some()) {
        copy_routines(&edit.catalog, &old, key, &edit.session.eval)?;
        // Its type stays, and may be that of sort keys.
        let mut valid = IndexExpression { is_mutable: false, ..key.clone() };
        match check(&edit.catalog, &old, &mut valid, Place::Key) {
            Err(refusal) if !key.is_mutable => return Err(refusal.into()),
            checked => key.is_mutable = checked.is_err(),
        }
    }
    Ok(())
}

/// Gives a secondary index of `table` a new id and the newest form of keys, and declares that it must be filled.
pub async fn refill(
    edit: &mut Editor<'_>,
    table_id: u32,
    mut table: TableDescriptor,
    old_id: u32,
) -> SqlResult<()> {
    if !table.primary.partitions.is_empty() {
        locality::regions_must_rest(&*edit.database()?)?;
    }

    let new_id = table.next_index_id;
    table.next_index_id += 1;
    for index in table.indexes.iter_mut().filter(|index| index.id == old_id) {
        index.id = new_id;
        renew_key_form(edit, index);
    }
    attached::declare(edit, table_id, table, Need::Index(new_id)).await
}

pub fn taken(name: &str) -> SqlError {
    SqlError::new(SqlState::DUPLICATE_TABLE, format!("relation \"{name}\" already exists"))
}

fn names_of(table: &TableDescriptor) -> Vec<String> {
    table.all_indexes().map(|i| i.name.clone()).chain([table.name.clone()]).collect()
}

/// The primary key's index; its columns become NOT NULL.
pub async fn primary_key(
    edit: &Editor<'_>,
    table: &mut TableDescriptor,
    name: Option<&str>,
    columns: &[String],
    include: &[String],
) -> SqlResult<IndexDescriptor> {
    let name = constraint_name(edit, table, name, "", "pkey")?;
    let key = constraint_keys(table, columns, "primary key")?;
    let stored = include.iter().map(|c| key_column_id(table, c)).collect::<SqlResult<_>>()?;
    for part in &key {
        table.columns.iter_mut().filter(|c| c.id == part.column_id).for_each(|c| c.not_null = true);
    }
    let index = new_index(edit, table, name, true, key, stored).await?;
    distribution::pass_on(table, IndexDescriptor { constraint: true, ..index })
}

/// Gives a table without rows, or a draft, a primary key that does not hold the rows: a deferrable or temporal one, or one of
/// sort keys.
pub async fn add_deferrable_primary_key(
    edit: &mut Editor<'_>,
    table: &mut TableDescriptor,
    NewKey { name, columns, layout, include, timing }: NewKey<'_>,
) -> SqlResult<()> {
    let mut index = primary_key(edit, table, name, columns, include).await?;
    index_keys::collate(edit, table, &mut index)?;
    if layout.without_overlaps {
        make_temporal(edit, table, &mut index, layout)?;
    }
    key_layout::refuse(layout, index_keys::separate_key(timing))?;
    set_timing(edit, &mut index, timing);
    table.indexes.push(IndexDescriptor {
        stands_for_primary: true,
        parameters: checked(Holder::Index(index.method()), &layout.parameters)?,
        // The distribution stays with the hidden primary index, which holds the rows.
        shard_column_id: 0,
        buckets: None,
        together: None,
        ..index
    });
    Ok(())
}

fn twice(column: &str, what: &str) -> SqlError {
    SqlError::new(
        SqlState::DUPLICATE_COLUMN,
        format!("column \"{column}\" appears twice in {what} constraint"),
    )
}

pub fn constraint_name(
    edit: &Editor<'_>,
    table: &TableDescriptor,
    name: Option<&str>,
    columns: &str,
    suffix: &str,
) -> SqlResult<String> {
    let also = names_of(table);
    match name {
        Some(n) if edit.name_taken(table.schema_id, n) || also.iter().any(|a| a == n) => Err(taken(n)),
        Some(n) => super::keys::must_be_free(table, n).map(|()| n.to_owned()),
        None => {
            let also = [also, table.constraints().map(|(name, _)| name.clone()).collect()].concat();
            Ok(edit.choose_name(table.schema_id, &table.name, columns, suffix, &also))
        }
    }
}

/// The index of a UNIQUE constraint.
pub async fn unique(
    edit: &Editor<'_>,
    table: &mut TableDescriptor,
    NewKey { name, columns, layout, include, timing }: NewKey<'_>,
    nulls_not_distinct: bool,
) -> SqlResult<IndexDescriptor> {
    let mut key = constraint_keys(table, columns, "unique")?;
    let stored = include.iter().map(|c| key_column_id(table, c)).collect::<SqlResult<_>>()?;
    let name =
        constraint_name(edit, table, name, &index_keys::names(table, &mut key, include).join("_"), "key")?;
    let mut index = new_index(edit, table, name, true, key, stored).await?;
    index_keys::collate(edit, table, &mut index)?;

    (index.constraint, index.nulls_not_distinct) = (true, nulls_not_distinct);
    if layout.without_overlaps {
        make_temporal(edit, table, &mut index, layout)?;
    }
    set_timing(edit, &mut index, timing);
    key_layout::apply(&mut index, layout)?;
    Ok(index)
}

/// Turns the new index of a primary key or unique constraint into the exclusion constraint that WITHOUT OVERLAPS stands for.
fn make_temporal(
    edit: &Editor<'_>,
    table: &TableDescriptor,
    index: &mut IndexDescriptor,
    layout: &KeyLayout,
) -> SqlResult<()> {
    // The catalogs of 15 cannot show it, so pg_dump would write an ordinary key.
    if !edit.catalog.postgres_version().is_18() {
        return Err(SqlError::unsupported(
            "WITHOUT OVERLAPS is not supported in a database of PostgreSQL 15",
        )
        .with_hint("Run ALTER DATABASE ... POSTGRES_VERSION 18, or use an exclusion constraint."));
    }
    key_layout::refuse(layout, "a key with WITHOUT OVERLAPS")?;
    if index.nulls_not_distinct {
        return Err(SqlError::unsupported("NULLS NOT DISTINCT is not supported with WITHOUT OVERLAPS")
            .with_hint("Declare the columns NOT NULL."));
    }

    (index.unique, index.is_exclusion, index.without_overlaps) = (false, true, true);
    index.set_method(Method::Gist);
    index_keys::check_period(table, index)?;

    let last = index.columns.len() - 1;
    for (position, key) in index.columns.iter_mut().enumerate() {
        let wanted = if position == last { Comparison::Overlaps } else { Comparison::Equal };
        index_keys::check_type(table, key, Method::Gist)?;
        gist::settle_class(edit, table, key, Method::Gist)?;
        let operator = OperatorName::plain(wanted.operator());
        key.comparison = gist::comparison(table, key, Method::Gist, &operator)? as i32;
    }
    locality::place(&*edit.database()?, &table.locality, table, index)
}

/// The index of an EXCLUDE constraint.
pub async fn exclusion(
    edit: &mut Editor<'_>,
    table: &mut TableDescriptor,
    written: &CreateIndex,
    timing: Timing,
) -> SqlResult<IndexDescriptor> {
    edit.snapshot().cluster_version.require(catalog::Feature::ComputedIndexes)?;
    if table.is_partitioned() {
        gist::allow_partitioned_exclusion(edit)?;
    }
    let Keys { columns: mut key, predicate, refusal } =
        index_keys::of_statement(edit, table, written, |name| key_column_id(table, name))?;
    refusal.map_or(Ok(()), Err)?;
    let stored = written.include.iter().map(|c| key_column_id(table, c)).collect::<SqlResult<_>>()?;
    let columns = index_keys::names(table, &mut key, &written.include).join("_");
    let name = constraint_name(edit, table, written.name.as_deref(), &columns, "excl")?;

    let unique = key.iter().all(|key| key.comparison() == Comparison::Equal);
    let mut index = IndexDescriptor {
        constraint: true,
        is_exclusion: true,
        predicate: predicate.map(Box::new),
        method: written.method as i32,
        parameters: checked(Holder::Index(written.method), &written.layout.parameters)?,
        ..new_index(edit, table, name, unique, key, stored).await?
    };
    index_keys::check_time_zone(edit, table, &index)?;
    set_timing(edit, &mut index, timing);
    index_keys::collate(edit, table, &mut index)?;
    Ok(index)
}

pub async fn create(edit: &mut Editor<'_>, create: &CreateIndex) -> SqlResult<()> {
    let (table_id, old) = edit.owned_table(&create.table)?;
    edit.let_jobs_end(table_id)?;
    let mut table = (*old).clone();
    let Keys { columns: mut key, predicate, mut refusal } =
        index_keys::of_statement(edit, &table, create, |name| column_id(&table, name))?;
    refusal.take_if(|_| create.unique).map_or(Ok(()), Err)?;
    let stored = create.include.iter().map(|c| column_id(&table, c)).collect::<SqlResult<_>>()?;

    let column_names = index_keys::names(&table, &mut key, &create.include);
    let name = match &create.name {
        Some(n) if edit.name_taken(table.schema_id, n) => {
            if create.if_not_exists {
                edit.notice_exists(SqlState::DUPLICATE_TABLE, &format!("relation \"{n}\""));
                return Ok(());
            }
            return Err(taken(n));
        }
        Some(n) => n.clone(),
        None => edit.choose_name(table.schema_id, &table.name, &column_names.join("_"), "idx", &[]),
    };

    if let Some(refusal) = refusal {
        let mut warning = invalid_index(&name);
        warning.0.detail.clone_from(&refusal.0.detail);
        edit.outcome.notices.push(warning);
    }

    let mut index = IndexDescriptor {
        predicate: predicate.map(Box::new),
        nulls_not_distinct: create.nulls_not_distinct,
        method: create.method as i32,
        ..new_index(edit, &mut table, name, create.unique, key, stored).await?
    };
    index_keys::check_time_zone(edit, &table, &index)?;
    let serves = if create.layout.is_plain() { index_keys::serves(&index) } else { Serves::Equality };
    index_keys::collate_for(edit, &table, &mut index, serves)?;
    key_layout::apply(&mut index, &create.layout)?;
    if index.is_vector() {
        key_layout::refuse(&create.layout, "a vector index")?;
        vector_index::check_keys(edit, &table, &index)?;
        edit.outcome.notices.push(vector_index::notice(&index));
    }
    key_layout::note_cuts(edit, (table_id, &table), &index, &create.layout.split_at).await?;
    add(edit, table_id, table, index).await?;
    super::draft::end_statement(edit, table_id).await
}

/// Adds an index, and declares that it must be filled.
pub async fn add(
    edit: &mut Editor<'_>,
    table_id: u32,
    mut table: TableDescriptor,
    index: IndexDescriptor,
) -> SqlResult<()> {
    if index.is_gated() {
        edit.snapshot().cluster_version.require(catalog::Feature::ComputedIndexes)?;
    }
    distribution::check_unique(&table, &index)?;
    if table.columns.iter().any(|column| !column.is_public() && index.holds_column(column.id)) {
        edit.snapshot().cluster_version.require(catalog::Feature::IndexOnNewColumn)?;
    }

    if table.new_primary.is_some() {
        must_rest(&table)?; // it would refer to the one that goes
    }
    if !index.partitions.is_empty() && !edit.schema.has_made(table_id) {
        locality::regions_must_rest(&*edit.database()?)?;
    }

    let need = Need::Index(index.id);
    table.indexes.push(index);
    attached::declare(edit, table_id, table, need).await
}

/// What a transaction knows of a table's rows.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rows {
    None,
    /// It sees none, but others may have put some where this region must not look.
    Hidden,
    Some,
}

/// Whether a change of the table needs no job of its own: it is a draft, or this transaction made it and left it empty.
pub async fn is_unfilled(edit: &Editor<'_>, table: &TableDescriptor, table_id: u32) -> SqlResult<bool> {
    Ok(table.is_draft() || edit.schema.has_made(table_id) && is_empty(edit, table, table_id).await?)
}
/// Whether the transaction sees no row in the table. Where others have put rows that may not be read here, there are some.
pub async fn is_empty(edit: &Editor<'_>, table: &TableDescriptor, table_id: u32) -> SqlResult<bool> {
    Ok(stored_rows(edit, table, table_id).await? == Rows::None)
}

pub fn may_have_written(edit: &Editor<'_>, table: &TableDescriptor, table_id: u32) -> bool {
    table.domiciles().into_iter().any(|d| edit.txn.may_have_written(&kv::key::table_span(d, table_id)))
}

pub async fn stored_rows(edit: &Editor<'_>, table: &TableDescriptor, table_id: u32) -> SqlResult<Rows> {
    let (database, region) = (edit.database()?, edit.txn.gateway_region());
    let is_new = edit.schema.has_made(table_id);
    let table = table.rewrite.as_ref().filter(|_| table.is_draft()).map_or(table, |rewrite| &rewrite.other);
    // It must see what it has written itself.
    let reader = if is_new || may_have_written(edit, table, table_id) {
        edit.txn.clone()
    } else {
        edit.outside_reader()
    };
    let looks = table.primary.domiciles().into_iter().map(|domicile| {
        let (reader, is_hidden) = (&reader, !is_new && database.hides(domicile, region));
        let span = kv::key::index_span(domicile, table_id, table.primary.id);
        async move {
            if is_hidden {
                return Ok(Rows::Hidden);
            }
            let one = ScanOptions { keys_max: 1, values: Values::None, ..Default::default() };
            match reader.scan(span, one).await {
                Ok(page) => Ok(if page.rows.is_empty() { Rows::None } else { Rows::Some }),
                // The table's policy keeps even their keys there.
                Err(TxnError::TravelRefused(_)) => Ok(Rows::Hidden),
                Err(error) => Err(error),
            }
        }
    });
    Ok(try_join_all(looks).await?.into_iter().max().unwrap_or(Rows::None))
}

pub async fn drop_all(
    edit: &mut Editor<'_>,
    names: &[ObjectName],
    if_exists: bool,
    dependents: Dependents,
) -> SqlResult<()> {
    for name in names {
        let Some((table_id, old, index_id)) = edit.find_index(name)? else {
            if if_exists {
                edit.notice(format!("index \"{}\" does not exist, skipping", name.name));
                continue;
            }
            return Err(SqlError::new(
                SqlState::UNDEFINED_OBJECT,
                format!("index \"{}\" does not exist", name.name),
            ));
        };
        edit.covered(table_id)?;
        edit.let_jobs_end(table_id)?;
        let index = old.index(index_id).ok_or_else(|| undefined_table(name))?;
        super::partitions::check_dropped_index(edit, &old, index)?;
        if index.constraint {
            return Err(SqlError::new(
                SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                format!(
                    "cannot drop index {0} because constraint {0} on table {1} requires it",
                    name.name, old.name
                ),
            )
            .with_hint(format!("You can drop constraint {} on table {} instead.", name.name, old.name)));
        }
        references::release_index(edit, table_id, index_id, dependents).await?;
        remove(edit, table_id, edit.table_to_edit(table_id)?, index_id).await?;
        Box::pin(super::partitions::drop_index_below(edit, table_id, index.oid, dependents)).await?;
    }
    Ok(())
}

/// Takes an index out of its table.
pub async fn remove(
    edit: &mut Editor<'_>,
    table_id: u32,
    mut table: TableDescriptor,
    index_id: u32,
) -> SqlResult<()> {
    if table.new_primary.is_some() {
        must_rest(&table)?; // its successor would come back in its place
    }
    if in_steps::is_needed(edit, table_id, &table) {
        return in_steps::drop_index(edit, table_id, table, index_id).await;
    }
    table.indexes.retain(|i| i.id != index_id);
    edit.put_table(table_id, table).await
}

pub async fn rename(edit: &mut Editor<'_>, name: &ObjectName, if_exists: bool, to: &str) -> SqlResult<()> {
    let Some((table_id, old, index_id)) = edit.find_index(name)? else {
        if if_exists {
            edit.notice(format!("relation \"{}\" does not exist, skipping", name.name));
            return Ok(());
        }
        return Err(undefined_table(name));
    };
    edit.covered(table_id)?;
    if edit.name_taken(old.schema_id, to) {
        return Err(taken(to));
    }
    let mut table = (*old).clone();
    if table.primary.id == index_id {
        table.primary.name = to.to_owned();
    }
    table.indexes.iter_mut().filter(|i| i.id == index_id).for_each(|i| i.name = to.to_owned());
    edit.put_table(table_id, table).await
}
