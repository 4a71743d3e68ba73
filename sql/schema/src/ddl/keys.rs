//! Primary keys that come and go, constraints that take over an index, and the names that a table's constraints share.

use super::alter::position;
use super::{index, index_keys, key_layout, locality, not_null, table::hidden_primary};
use crate::attached;
use crate::editor::Editor;
use catalog::descriptor::ElementState;
use catalog::foreign_key::Timing;
use catalog::job::{BuildIndex, JobDetails};
use catalog::{ForeignKey, IndexDescriptor, TableDescriptor};
use planner::parse::layout::KeyLayout;
use tables::error::{SqlError, SqlResult, SqlState};

/// Whether a statement that only adds a primary key leaves it to the job for indexes, which is quicker than a rewrite.
pub fn is_built_after_commit(edit: &Editor<'_>, id: u32) -> SqlResult<bool> {
    // The tables of a partition tree get a key together or not at all, and children get its NOT NULL constraints.
    let is_alone = |table: &TableDescriptor| !table.is_in_partition_tree() && !table.has_children();
    let Some(table) = edit.snapshot().table(id).filter(|table| is_alone(&table.descriptor)) else {
        return Ok(false);
    };
    Ok(attached::is_lone(edit) && !attached::owns(edit, id) && !attached::tries_in_place(edit, &table)?)
}

pub struct NewKey<'a> {
    pub name: Option<&'a str>,
    pub columns: &'a [String],
    pub layout: &'a KeyLayout,
    pub include: &'a [String],
    pub timing: Timing,
}

/// A new primary index is built and swapped in; the hidden row id goes with the old one.
pub async fn add_primary_key(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    NewKey { name, columns, layout, include, timing }: NewKey<'_>,
) -> SqlResult<()> {
    if table.primary_key().is_some() {
        return Err(SqlError::new(
            SqlState::INVALID_TABLE_DEFINITION,
            format!("multiple primary keys for table \"{}\" are not allowed", table.name),
        ));
    }
    for column in columns.iter().filter(|name| planner::column_named(&table, name).is_none()) {
        position(&table, column)?;
    }
    columns.iter().try_for_each(|column| not_null::check_under_primary_key(edit, &table, column))?;

    if timing != Timing::NotDeferrable
        || layout.without_overlaps
        || index_keys::need_sort_keys(edit, &table, columns)
    {
        // `alter_statement` has made the table a draft.
        index::add_deferrable_primary_key(
            edit,
            &mut table,
            NewKey { name, columns, layout, include, timing },
        )
        .await?;
        return edit.put_table(id, table).await;
    }
    if !table.is_draft() {
        index::must_rest(&table)?;
    }
    locality::regions_must_rest(&*edit.database()?)?;
    if index::is_unfilled(edit, &table, id).await? {
        let hidden: Vec<u32> = table.primary.columns.iter().map(|c| c.column_id).collect();
        let mut primary = index::primary_key(edit, &mut table, name, columns, include).await?;
        key_layout::apply(&mut primary, layout)?;
        table.columns.retain(|c| !hidden.contains(&c.id));
        table.primary = primary;
        return edit.put_table(id, table).await;
    }
    let nullable: Vec<u32> = table.columns.iter().filter(|c| !c.not_null).map(|c| c.id).collect();
    let mut primary = index::primary_key(edit, &mut table, name, columns, include).await?;
    key_layout::apply(&mut primary, layout)?;
    let made_not_null: Vec<u32> =
        nullable.into_iter().filter(|id| table.column(*id).is_some_and(|c| c.not_null)).collect();
    primary.state = ElementState::DeleteOnly as i32;
    let index_id = primary.id;
    table.new_primary = Some(Box::new(primary));
    index::refer_to_new_primary(edit, &mut table, index_id).await?;
    let details = BuildIndex {
        table_id: id,
        index_id,
        new_primary: true,
        made_not_null: made_not_null.clone(),
        ..Default::default()
    };
    let job = edit.add_job(JobDetails::BuildIndex(details)).await?;
    table.job_ids.push(job);
    table.unproven_not_null.extend(made_not_null.into_iter().map(|column_id| (column_id, job)));
    edit.put_table(id, table).await
}

/// Gives a draft hidden row ids in place of its primary key. The key's columns stay NOT NULL.
pub fn drop_primary_key(edit: &Editor<'_>, draft: &mut TableDescriptor) -> SqlResult<()> {
    if !draft.is_draft() {
        let text =
            format!("the primary key of table \"{}\" cannot be dropped as part of this change", draft.name);
        return Err(
            SqlError::unsupported(text).with_hint("Drop its constraint in a statement of its own first.")
        );
    }
    if draft.primary.policy_column_id() != 0 {
        return Err(SqlError::unsupported(
            "dropping the primary key of a table with SHARD BY is not supported",
        )
        .with_hint("ALTER TABLE ... DROP SHARD BY must come first."));
    }
    draft.primary = hidden_primary(edit, draft)?;
    Ok(())
}

/// ADD PRIMARY KEY USING INDEX, in a draft. The primary index holds the rows, so it is built anew.
pub async fn primary_key_using(
    edit: &mut Editor<'_>,
    id: u32,
    mut draft: TableDescriptor,
    name: &str,
    index: &str,
    timing: Timing,
) -> SqlResult<()> {
    let index = adoptable(&draft, index)?.clone();
    let name_of = |id: u32| draft.column(id).map(|column| column.name.clone());
    let columns: Vec<String> =
        index.columns.iter().filter_map(|key| name_of(key.declared_column_id())).collect();
    let include: Vec<String> = index.stored_column_ids.iter().filter_map(|id| name_of(*id)).collect();

    draft.indexes.retain(|other| other.id != index.id);
    edit.put_table(id, draft.clone()).await?;
    let mut layout = KeyLayout::with_buckets(index.buckets);
    let parameters = index.parameters.iter().filter_map(|parameter| parameter.split_once('='));
    layout.parameters = parameters.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    add_primary_key(
        edit,
        id,
        draft,
        NewKey { name: Some(name), columns: &columns, layout: &layout, include: &include, timing },
    )
    .await
}

/// ADD UNIQUE USING INDEX: the index takes the constraint's name.
pub async fn unique_using(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    name: &str,
    index: &str,
    timing: Timing,
) -> SqlResult<()> {
    let adopted = adoptable(&table, index)?;
    let index_id = adopted.id;
    if timing != Timing::NotDeferrable {
        key_layout::refuse(&KeyLayout::with_buckets(adopted.buckets), "a deferrable key")?;
    }
    let needs_it = |key: &ForeignKey| table.indexes_serving(key).any(|index| index.id == index_id);
    if timing != Timing::NotDeferrable
        && edit.snapshot().references_to(id).iter().any(|(_, key)| needs_it(key))
    {
        let text = format!("index \"{index}\" cannot become deferrable while a foreign key refers to it");
        return Err(SqlError::unsupported(text).with_hint("Drop the foreign key first."));
    }
    must_be_free(&table, name)?;
    if name != index {
        if edit.name_taken(table.schema_id, name) {
            return Err(index::taken(name));
        }
        edit.notice(format!(
            "ALTER TABLE / ADD CONSTRAINT USING INDEX will rename index \"{index}\" to \"{name}\""
        ));
    }

    let mut is_refilled = false;
    for index in table.indexes.iter_mut().filter(|index| index.id == index_id) {
        let key_form = index.key_form;
        (index.name, index.constraint) = (name.to_owned(), true);
        index::set_timing(edit, index, timing);
        is_refilled = index.key_form != key_form;
    }
    if !is_refilled || table.is_draft() {
        return edit.put_table(id, table).await;
    }

    // The keys of a deferrable index have another form, so it is built anew.
    edit.let_jobs_end(id)?;
    index::must_rest(&table)?;
    index::refill(edit, id, table, index_id).await
}

/// An index that a constraint can take over.
fn adoptable<'t>(table: &'t TableDescriptor, name: &str) -> SqlResult<&'t IndexDescriptor> {
    let index = index_named(table, name)?;
    if index.constraint {
        let text = format!("index \"{name}\" is already associated with a constraint");
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
    }
    let text = match index.columns.iter().position(|key| {
        key.descending || key.nulls_reversed || key.operator_class != 0 || key.collation_id != 0
    }) {
        _ if !index.unique => format!("\"{name}\" is not a unique index"),
        _ if index.columns.iter().any(|key| key.declared_column_id() == 0) => {
            format!("index \"{name}\" contains expressions")
        }
        _ if index.predicate.is_some() => format!("\"{name}\" is a partial index"),
        Some(at) => {
            format!("index \"{name}\" column number {} does not have default sorting behavior", at + 1)
        }
        None => return Ok(index),
    };
    Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, text)
        .with_detail("Cannot create a primary key or unique constraint using such an index."))
}

pub fn index_named<'t>(table: &'t TableDescriptor, name: &str) -> SqlResult<&'t IndexDescriptor> {
    table.all_indexes().find(|index| index.name == name).ok_or_else(|| {
        let text = format!("index \"{name}\" for table \"{}\" does not exist", table.name);
        SqlError::new(SqlState::UNDEFINED_OBJECT, text)
    })
}

/// # Errors
/// 42704: the table has no such constraint.
pub fn constraint_oid(table: &TableDescriptor, name: &str) -> SqlResult<u32> {
    table.constraints().find(|(own, _)| *own == name).map(|(_, oid)| oid).ok_or_else(|| {
        let text = format!("constraint \"{name}\" for table \"{}\" does not exist", table.name);
        SqlError::new(SqlState::UNDEFINED_OBJECT, text)
    })
}

/// # Errors
/// 42710: a constraint of the table has the name.
pub fn must_be_free(table: &TableDescriptor, name: &str) -> SqlResult<()> {
    if table.constraints().all(|(own, _)| own != name) {
        return Ok(());
    }
    let text = format!("constraint \"{name}\" for relation \"{}\" already exists", table.name);
    Err(SqlError::new(SqlState::DUPLICATE_OBJECT, text))
}

/// RENAME CONSTRAINT: the new name must be free, and for a key also among the schema's relations.
pub fn check_rename(edit: &Editor<'_>, table: &TableDescriptor, from: &str, to: &str) -> SqlResult<()> {
    let oid = constraint_oid(table, from)?;
    if table.all_indexes().any(|index| index.oid == oid) && edit.name_taken(table.schema_id, to) {
        return Err(index::taken(to));
    }
    must_be_free(table, to)
}
