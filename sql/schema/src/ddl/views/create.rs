//! CREATE [OR REPLACE] VIEW and CREATE MATERIALIZED VIEW. The session fills the latter.

use super::alter::check_options;
use super::dependents::views_of;
use crate::ddl::storage_parameters::Holder;
use crate::ddl::{schema, table};
use crate::editor::Editor;
use catalog::rights::{Need, Object};
use catalog::view::{Source, ViewDefinition, ViewKind};
use catalog::{ColumnDescriptor, Feature, IndexDescriptor, TableDescriptor};
use datum::TypeId;
use planner::bind::literals::{Site, settled};
use planner::bind::views::{Described, describe_view};
use planner::parse::ddl::{ObjectName, TEMPORARY_SCHEMA};
use planner::parse::stored::rename_relations;
use planner::parse::view::CreateView;
use planner::plan::Column;
use std::collections::BTreeSet;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::Entry;

pub async fn create(edit: &mut Editor<'_>, create: &CreateView) -> SqlResult<()> {
    edit.snapshot().cluster_version.require(Feature::Views)?;
    let described = describe_view(&create.query, &edit.catalog)?;
    let mut columns = columns_of(create, &described.columns)?;
    columns.iter_mut().zip(&described.column_collations).for_each(|(column, oid)| column.collation_id = *oid);
    let definition = ViewDefinition {
        kind: create.kind as i32,
        options: create.options,
        rule_oid: edit.new_id().await?,
        is_populated: create.with_data,
        ..definition_of(edit, &create.sql, described)?
    };

    let named: BTreeSet<u32> = definition.relation_ids().collect();

    let (schema_id, name) = (schema_for(edit, create, &named).await?, &create.name.name);
    let old = edit.snapshot().relation(edit.session.database_id, schema_id, name).map(|entry| entry.id);
    let (id, mut view) = match old {
        Some(id) if create.or_replace => (id, replaced(edit, id, name, columns, definition)?),
        _ if create.if_not_exists && edit.name_taken(schema_id, name) => {
            edit.notice_exists(SqlState::DUPLICATE_TABLE, &format!("relation \"{name}\""));
            return Ok(());
        }
        _ => {
            table::check_name(edit, schema_id, name)?;
            (edit.new_id().await?, new(edit, schema_id, name, columns, definition)?)
        }
    };
    crate::ddl::storage::set_parameters(&mut view, Holder::Table, &create.storage_parameters)?;
    edit.put_table(id, view).await?;
    check_options(edit, id)?;

    for source_id in named {
        let Some(source) = edit.snapshot().table(source_id) else { continue };
        let used_by_views =
            views_of(edit, source_id).iter().map(|view| view.id).chain([id]).collect::<BTreeSet<_>>();
        let used_by_views = used_by_views.into_iter().collect();
        edit.put_table(source_id, TableDescriptor { used_by_views, ..(*source.descriptor).clone() }).await?;
    }
    Ok(())
}

/// A query as it is stored, with what its names and literals mean now.
pub fn definition_of(edit: &Editor<'_>, sql: &str, described: Described) -> SqlResult<ViewDefinition> {
    let mut definition = ViewDefinition { binds_strictly: true, ..described.into_names() };
    let sql = settled(&edit.catalog, &edit.session.eval, sql, Site::Query(&definition))?;
    definition.sql = with_oids(edit, &sql, &mut definition.sources)?;

    // Without them a type keeps its attributes, as routers of 0.7 need.
    if !edit.snapshot().cluster_version.allows(Feature::ExpressionsOf0_8) {
        definition.row_shapes.clear();
    }
    Ok(definition)
}

fn columns_of(create: &CreateView, query: &[Column]) -> SqlResult<Vec<ColumnDescriptor>> {
    if create.column_names.len() > query.len() {
        let text = match create.kind {
            ViewKind::Plain => "CREATE VIEW specifies more column names than columns",
            ViewKind::Materialized => "too many column names were specified",
        };
        return Err(SqlError::new(SqlState::SYNTAX_ERROR, text));
    }
    if query.len() > table::COLUMNS_MAX {
        let text = format!("tables can have at most {} columns", table::COLUMNS_MAX);
        return Err(SqlError::new(SqlState::TOO_MANY_COLUMNS, text));
    }

    let mut columns: Vec<ColumnDescriptor> = Vec::new();
    for (column, id) in query.iter().zip(1..) {
        let name = create.column_names.get(columns.len()).cloned().unwrap_or_else(|| column.name.to_string());
        if columns.iter().any(|earlier| earlier.name == name) {
            let text = format!("column \"{name}\" specified more than once");
            return Err(SqlError::new(SqlState::DUPLICATE_COLUMN, text));
        }
        if matches!(column.ty.id.category(), 'P' | 'X') {
            let text = format!("column \"{name}\" has pseudo-type {}", column.ty);
            return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text));
        }
        columns.push(ColumnDescriptor::of_type(id, &name, column.ty));
    }
    Ok(columns)
}

/// Puts OIDs into the `regclass` literals, and adds their relations to the sources.
pub fn with_oids(edit: &Editor<'_>, sql: &str, sources: &mut Vec<Source>) -> SqlResult<String> {
    let mut failure = None;
    let sql = rename_relations(sql, |name| {
        let missing =
            || SqlError::new(SqlState::UNDEFINED_TABLE, format!("relation \"{name}\" does not exist"));
        let found = edit.catalog.virtuals.reg_in(&edit.catalog, TypeId::REGCLASS.0, name);
        let found = found.map_err(SqlError::from).and_then(|id| id.ok_or_else(missing));
        let id = found.map_err(|error| failure = Some(error)).ok()?;
        let entry =
            edit.snapshot().entry(id).filter(|entry| entry.database_id() == Some(edit.session.database_id));
        sources
            .extend(entry.filter(|entry| entry.is_relation()).map(|_| Source { id, ..Default::default() }));
        Some(id.to_string())
    });
    failure.map_or(Ok(sql), Err)
}

/// A view of a temporary relation is temporary itself, so that it goes with the session.
async fn schema_for(edit: &mut Editor<'_>, create: &CreateView, named: &BTreeSet<u32>) -> SqlResult<u32> {
    let mut name: ObjectName = create.name.clone();
    let schemas = named.iter().filter_map(|id| edit.snapshot().entry(*id).and_then(Entry::schema_id));
    let temporary: Vec<u32> = schemas.filter(|schema| edit.snapshot().is_temporary(*schema)).collect();
    if create.kind == ViewKind::Materialized && !temporary.is_empty() {
        return Err(SqlError::unsupported("materialized views must not use temporary tables or views"));
    }
    if create.kind == ViewKind::Materialized && name.schema.as_deref() == Some(TEMPORARY_SCHEMA) {
        let text = "cannot create a materialized view in a temporary schema";
        return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text)
            .with_hint("Name another schema, or use CREATE TEMPORARY TABLE ... AS."));
    }
    if !temporary.is_empty() && name.schema.is_none() {
        edit.catalog.check_unrestricted("create temporary table")?;
        edit.notice(format!("view \"{}\" will be a temporary view", name.name));
        name.schema = Some(TEMPORARY_SCHEMA.into());
    }
    if name.schema.as_deref() == Some(TEMPORARY_SCHEMA) && edit.catalog.temporary_schema.is_some() {
        schema::create_temporary(edit).await?;
    }

    let (id, _) = edit.catalog.creation_schema(&name)?;
    match temporary.iter().all(|schema| *schema == id) {
        true => Ok(id),
        false if edit.snapshot().is_temporary(id) => {
            Err(SqlError::unsupported("cannot access temporary tables of other sessions"))
        }
        false => {
            let text = "cannot create temporary relation in non-temporary schema";
            Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text))
        }
    }
}

fn new(
    edit: &Editor<'_>,
    schema_id: u32,
    name: &str,
    columns: Vec<ColumnDescriptor>,
    definition: ViewDefinition,
) -> SqlResult<TableDescriptor> {
    let mut view = TableDescriptor {
        name: name.to_owned(),
        database_id: edit.session.database_id,
        schema_id,
        owner: edit.session.role_id,
        next_column_id: columns.last().map_or(1, |last| last.id + 1),
        next_index_id: 1,
        columns,
        view: Some(Box::new(definition)),
        ..Default::default()
    };
    view.primary = match view.is_plain_view() {
        true => IndexDescriptor {
            over_row_ids: true,
            domicile_id: edit.database()?.domicile_id,
            ..Default::default()
        },
        false => table::hidden_primary(edit, &mut view)?,
    };
    view.domicile_id = view.primary.domicile_id;
    Ok(view)
}

/// Other views and prepared statements rely on the columns, so a view may only gain some.
fn replaced(
    edit: &Editor<'_>,
    id: u32,
    name: &str,
    columns: Vec<ColumnDescriptor>,
    definition: ViewDefinition,
) -> SqlResult<TableDescriptor> {
    let Some(old) = edit.snapshot().table(id).map(|old| old.descriptor).filter(|old| old.is_plain_view())
    else {
        return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{name}\" is not a view")));
    };
    edit.catalog.may(Need::Own(Object::table(&old)))?;

    let invalid = |text: String| SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text);
    if columns.len() < old.columns.len() {
        return Err(invalid("cannot drop columns from view".into()));
    }
    for (old, new) in old.columns.iter().zip(&columns) {
        if old.name != new.name {
            return Err(invalid(format!(
                "cannot change name of view column \"{}\" to \"{}\"",
                old.name, new.name
            ))
            .with_hint("Use ALTER VIEW ... RENAME COLUMN ... to change name of view column instead."));
        }
        let (from, to) = (old.sql_type(), new.sql_type());
        if from == to && old.collation_id != new.collation_id {
            let name = |column: &ColumnDescriptor| {
                let oid =
                    if column.collation_id == 0 { datum::collation::DEFAULT } else { column.collation_id };
                edit.catalog.collation_by_oid(oid).map(|collation| collation.name).unwrap_or_default()
            };
            return Err(invalid(format!(
                "cannot change collation of view column \"{}\" from \"{}\" to \"{}\"",
                old.name,
                name(old),
                name(new)
            )));
        }
        if from != to {
            return Err(invalid(format!(
                "cannot change data type of view column \"{}\" from {from} to {to}",
                old.name
            )));
        }
    }

    let mut view = (*old).clone();
    view.columns.extend(columns.into_iter().skip(old.columns.len()));
    view.next_column_id = view.columns.last().map_or(1, |last| last.id + 1);
    let rule_oid = old.view.as_ref().map_or(definition.rule_oid, |old| old.rule_oid);
    view.view = Some(Box::new(ViewDefinition { rule_oid, ..definition }));
    Ok(view)
}
