//! Adds tables and schemas to a publication, and removes them.

use crate::editor::{Editor, undefined_table};
use catalog::TableDescriptor;
use catalog::publication::{ListedTable, Publication};
use planner::CatalogView;
use planner::bind::index::{Place, define};
use planner::parse::ddl::ObjectName;
use planner::parse::ddl::publication::{ListChange, Objects, WrittenTable};
use std::collections::BTreeMap;
use tables::error::{SqlError, SqlResult, SqlState};

const SYSTEM_COLUMNS: [&str; 6] = ["tableoid", "cmax", "xmax", "cmin", "xmin", "ctid"];

fn invalid(text: String, detail: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text).with_detail(detail)
}

pub async fn change(
    edit: &mut Editor<'_>,
    publication: &mut Publication,
    change: ListChange,
    objects: &Objects,
) -> SqlResult<()> {
    if publication.is_for_all_tables {
        let text = format!("publication \"{}\" is defined as FOR ALL TABLES", publication.name);
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
            .with_hint("Create another publication to list tables or schemas."));
    }

    match change {
        ListChange::Add => add(edit, publication, objects).await,
        ListChange::Set => {
            (publication.tables, publication.schemas) = Default::default();
            add(edit, publication, objects).await
        }
        ListChange::Drop => remove(edit, publication, objects),
    }
}

pub async fn add(edit: &mut Editor<'_>, publication: &mut Publication, objects: &Objects) -> SqlResult<()> {
    let is_member = |kind: &str, name: &str| {
        let text = format!("{kind} \"{name}\" is already member of publication \"{}\"", publication.name);
        SqlError::new(SqlState::DUPLICATE_OBJECT, text)
    };

    let mut with_columns = Vec::new();
    for (id, written) in find_tables(edit, &objects.tables)? {
        if let Some(child) =
            edit.snapshot().table(id).filter(|table| !table.descriptor.inherits_from.is_empty())
        {
            edit.catalog
                .may(catalog::rights::Need::Own(catalog::rights::Object::table(&child.descriptor)))?;
            edit.cascade_to(id);
        }
        edit.covered(id)?;
        let table = edit.snapshot().table(id).map(|table| table.descriptor);
        let table = table
            .filter(|table| edit.snapshot().is_publishable(table))
            .ok_or_else(|| unpublishable(&written.name))?;

        let mut listed = restriction(edit, &table, written)?;
        listed.oid = edit.new_id().await?;
        with_columns.extend(listed.used_column_ids().next().map(|_| id));
        if publication.tables.insert(id, listed).is_some() {
            return Err(is_member("relation", &table.name));
        }
    }
    for (id, name) in find_schemas(edit, &objects.schemas)? {
        if publication.schemas.insert(id, edit.new_id().await?).is_some() {
            return Err(is_member("schema", &name));
        }
    }

    if !publication.has_hidden_columns {
        warn_of_hidden_columns(edit, publication);
    }

    // The tables' descriptors stay unchanged, so only their locks keep other transactions from dropping these columns.
    if with_columns.is_empty() { Ok(()) } else { edit.lock(&with_columns).await }
}

/// Consumers learn the columns of a table from `pg_attribute`, which omits those declared NOT VISIBLE.
fn warn_of_hidden_columns(edit: &mut Editor<'_>, publication: &Publication) {
    let snapshot = edit.catalog.snapshot.clone();
    for (_, table) in publication.named_tables(&snapshot.permanent_tables(edit.session.database_id)) {
        let internal = [table.row_id().unwrap_or(0), table.primary.region_column_id];
        let stored =
            table.columns.iter().filter(|column| column.is_public() && column.generated_sql.is_none());
        for column in stored.filter(|column| column.hidden && !internal.contains(&column.id)) {
            let text =
                format!("hidden column \"{}\" of table \"{}\" is not published", column.name, table.name);
            edit.warn(text, "Keep the values that consumers need in visible columns.");
        }
    }
}

fn remove(edit: &Editor<'_>, publication: &mut Publication, objects: &Objects) -> SqlResult<()> {
    for (id, written) in find_tables(edit, &objects.tables)? {
        if is_restricted(written) {
            let text = "ALTER PUBLICATION ... DROP takes no column list or WHERE clause";
            return Err(SqlError::new(SqlState::SYNTAX_ERROR, text));
        }
        if publication.tables.remove(&id).is_none() {
            let text = format!("relation \"{}\" is not part of the publication", written.name.name);
            return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text));
        }
    }
    for (id, name) in find_schemas(edit, &objects.schemas)? {
        if publication.schemas.remove(&id).is_none() {
            let text = format!("tables from schema \"{name}\" are not part of the publication");
            return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text));
        }
    }
    Ok(())
}

/// Refuses the column lists and row filters that would have no effect.
pub fn check(edit: &Editor<'_>, publication: &Publication) -> SqlResult<()> {
    for (id, listed) in &publication.tables {
        let has_list = !listed.column_ids.is_empty();
        if !has_list && listed.filter_sql.is_none() {
            continue;
        }
        let Some(table) = edit.snapshot().table(*id).map(|table| table.descriptor) else { continue };

        let detail = if has_list && !publication.schemas.is_empty() {
            "A publication with TABLES IN SCHEMA allows no column lists."
        } else if table.is_partitioned() && !publication.is_via_root {
            "On a partitioned table, it requires publish_via_partition_root."
        } else {
            continue;
        };
        let clause = if has_list { "column list" } else { "WHERE clause" };
        let text = format!(
            "cannot use {clause} for relation \"{}\" in publication \"{}\"",
            table.name, publication.name
        );
        return Err(invalid(text, detail));
    }
    Ok(())
}

fn is_restricted(written: &WrittenTable) -> bool {
    !written.columns.is_empty() || written.filter.is_some()
}

fn unpublishable(name: &ObjectName) -> SqlError {
    invalid(
        format!("cannot add relation \"{}\" to publication", name.name),
        "Only permanent user tables can be published.",
    )
}

/// Resolves the names of relations. One may be named twice, unless it has a column list or a filter.
fn find_tables<'w>(
    edit: &Editor<'_>,
    tables: &'w [WrittenTable],
) -> SqlResult<BTreeMap<u32, &'w WrittenTable>> {
    let mut found = BTreeMap::new();
    for written in tables {
        let name = &written.name;
        let Some((_, id)) = edit.catalog.find_relation(name)? else {
            // This reports an index as the wrong kind of relation.
            edit.find_relation(name)?;
            let is_system = edit.catalog.relation(name.schema.as_deref(), &name.name).is_some();
            return Err(if is_system { unpublishable(name) } else { undefined_table(name) });
        };
        if found.insert(id, written).is_some_and(|earlier| is_restricted(earlier) || is_restricted(written)) {
            let text =
                format!("conflicting or redundant column lists or WHERE clauses for table \"{}\"", name.name);
            return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, text));
        }
    }

    // A table that is named itself keeps its own column list and filter.
    for (id, written) in found.clone() {
        let parent =
            edit.snapshot().table(id).filter(|table| table.descriptor.has_children() && !written.name.only);
        for child in parent.iter().flat_map(|parent| planner::partitions::descendants(parent, &edit.catalog))
        {
            if !edit.snapshot().is_temporary(child.descriptor.schema_id) {
                found.entry(child.id).or_insert(written);
            }
        }
    }
    edit.check_answered().map(|()| found)
}

fn find_schemas(edit: &Editor<'_>, names: &[Option<String>]) -> SqlResult<BTreeMap<u32, String>> {
    let mut found = BTreeMap::new();
    for name in names {
        let Some(name) = name.clone().or_else(|| edit.catalog.schemas(false).into_iter().next()) else {
            return Err(SqlError::new(
                SqlState::INVALID_SCHEMA_NAME,
                "no schema has been selected for CURRENT_SCHEMA",
            ));
        };
        match edit.schema(&name) {
            Ok((id, schema)) if schema.temporary.is_none() => found.insert(id, name),
            Err(missing) if !edit.catalog.schema_exists(&name) => return Err(missing),
            _ => {
                let text = format!("cannot add schema \"{name}\" to publication");
                return Err(invalid(text, "System schemas and temporary schemas cannot be published."));
            }
        };
    }
    Ok(found)
}

fn restriction(edit: &Editor<'_>, table: &TableDescriptor, written: &WrittenTable) -> SqlResult<ListedTable> {
    let mut listed = ListedTable::default();
    if let Some(filter) = &written.filter {
        let filter = define(&edit.catalog, table, filter, Place::RowFilter, &edit.session.eval)?;
        (listed.filter_sql, listed.filter_column_ids) = (Some(filter.sql), filter.column_ids);
    }

    for name in &written.columns {
        let id = listable_column(table, name)?;
        let Err(position) = listed.column_ids.binary_search(&id) else {
            let text = format!("duplicate column \"{name}\" in publication column list");
            return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, text));
        };
        listed.column_ids.insert(position, id);
    }
    Ok(listed)
}

fn listable_column(table: &TableDescriptor, name: &str) -> SqlResult<u32> {
    let kind = match table.column_by_name(name) {
        Some(column) if column.hidden => "hidden",
        Some(column) if column.generated_sql.is_some() => "generated",
        Some(column) => return Ok(column.id),
        None if SYSTEM_COLUMNS.contains(&name) => "system",
        None => {
            let text = format!("column \"{name}\" of relation \"{}\" does not exist", table.name);
            return Err(SqlError::new(SqlState::UNDEFINED_COLUMN, text));
        }
    };
    let text = format!("cannot use {kind} column \"{name}\" in publication column list");
    Err(SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, text))
}
