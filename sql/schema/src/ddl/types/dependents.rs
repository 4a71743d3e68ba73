//! What needs a type, apart from views: it refuses the drop of the type, or goes with it.

use super::shown;
use super::texts::Part;
use crate::ddl::{
    alter_statement, enums, index, partitions, row_security, statistics_object, table, triggers,
};
use crate::editor::{Editor, rewrite_must_rest};
use catalog::rights::Dependents;
use catalog::{DescriptorKind, EnumDescriptor, TableDescriptor};
use datum::{TypeId, TypeKind, types};
use planner::parse::ddl::AlterTable;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::{CatalogSnapshot, Object};

struct Dependent {
    id: u32,
    part: Part,
    /// As PostgreSQL describes it, and the type that it needs.
    what: String,
    on: TypeId,
}

fn names(sql: &str, ty: TypeId) -> bool {
    types::marked(sql).any(|marked| marked == ty)
}

fn of_type(edit: &Editor<'_>, id: u32, other: &EnumDescriptor, ty: TypeId) -> Vec<Dependent> {
    let Some(definition) = other.definition.as_ref().filter(|own| own.named_types().any(|named| named == ty))
    else {
        return Vec::new();
    };
    let (name, mut found) = (shown(edit, TypeId(id)), Vec::new());
    let mut add = |part, what, on| found.push(Dependent { id, part, what, on });
    for column in &definition.columns {
        let on = column.sql_type().declared().id;
        if column.declared_type() == Some(ty) && TypeId(id).is_composite() {
            add(
                Part::Column(column.name.clone()),
                format!("column {} of composite type {name}", column.name),
                on,
            );
        } else if column.declared_type() == Some(ty) {
            return vec![Dependent { id, part: Part::Whole, what: format!("type {name}"), on }];
        } else if column.default_sql.as_ref().is_some_and(|sql| names(sql, ty)) {
            // As in PostgreSQL, a default is no object of its own.
            return vec![Dependent { id, part: Part::Whole, what: format!("type {name}"), on: ty }];
        }
    }
    for check in definition.checks.iter().filter(|check| names(&check.check_sql, ty)) {
        add(Part::Check(check.name.clone()), format!("constraint {}", check.name), ty);
    }
    found
}

/// Whether a partition key needs the type. The table cannot do without its key.
fn is_partitioned_by(table: &TableDescriptor, ty: TypeId) -> bool {
    let mut expressions = table.partition_keys().iter().filter_map(|key| key.expression.as_ref());
    expressions.any(|key| names(&key.sql, ty))
        || table.columns.iter().any(|c| c.declared_type() == Some(ty) && table.is_partitioned_by(c.id))
}

fn of_table(id: u32, table: &TableDescriptor, ty: TypeId) -> Vec<Dependent> {
    let (name, mut found) = (&table.name, Vec::new());
    let mut add = |part, what, on| found.push(Dependent { id, part, what, on });
    if table.of_type == ty.0 || is_partitioned_by(table, ty) {
        add(Part::Whole, format!("table {name}"), ty);
        return found;
    }
    if table.rewrite.is_some() && !table.is_draft() {
        add(Part::Rewrite, format!("the running rewrite of table {name}"), ty);
    }

    let is_named = |sql: &Option<String>| sql.as_ref().is_some_and(|sql| names(sql, ty));
    for column in table.columns.iter().filter(|column| !column.is_leaving()) {
        let what = format!("column {} of table {name}", column.name);
        if column.declared_type() == Some(ty) {
            add(Part::Column(column.name.clone()), what, column.sql_type().declared().id);
        } else if is_named(&column.generated_sql) {
            add(Part::Column(column.name.clone()), what, ty);
        } else if is_named(&column.default_sql) {
            add(Part::Default(column.name.clone()), format!("default value for {what}"), ty);
        }
    }
    for index in table.indexes.iter().filter(|index| index.expressions().any(|key| names(&key.sql, ty))) {
        add(Part::Index(index.id), format!("index {}", index.name), ty);
    }
    for check in table.checks.iter().filter(|check| names(&check.check_sql, ty)) {
        add(Part::Check(check.name.clone()), format!("constraint {} on table {name}", check.name), ty);
    }
    for object in table.statistics_objects() {
        if object.keys.iter().filter_map(|key| key.expression.as_ref()).any(|key| names(&key.sql, ty)) {
            add(Part::Statistics(object.oid), format!("statistics object {}", object.name), ty);
        }
    }
    found
}

/// Drops, under CASCADE, what needs one of these types or the row type of one of these tables, whoever owns it.
///
/// # Errors
/// 2BP01 without CASCADE.
pub async fn release(edit: &mut Editor<'_>, ids: &[u32], dependents: Dependents) -> SqlResult<()> {
    let (mut found, mut going) = (Vec::<Dependent>::new(), String::new());
    for id in ids {
        let (ty, kind) = match edit.snapshot().entry(*id).map(|entry| &entry.object) {
            Some(Object::Enum(_)) => (TypeId(*id), "type"),
            Some(Object::Table(table)) if table.lends_row_type => {
                (TypeKind::TableRow.type_id(*id), table.kind_name())
            }
            _ => continue,
        };
        going = format!("{kind} {}", shown(edit, ty));
        let others = edit.snapshot().enum_descriptors(edit.session.database_id);
        found.extend(others.flat_map(|(id, other)| of_type(edit, id, other, ty)));
        let tables = edit.snapshot().tables_using_enum(ty.0).filter(|(_, table)| table.view.is_none());
        found.extend(tables.flat_map(|(id, table)| of_table(id, table, ty)));
    }
    // Partitions go with their table.
    let whole = found.iter().filter(|one| matches!(one.part, Part::Whole));
    let below: Vec<u32> =
        whole.flat_map(|one| edit.snapshot().subtree(one.id).into_iter().skip(1)).map(|t| t.id).collect();
    found.retain(|dependent| !ids.contains(&dependent.id) && !below.contains(&dependent.id));

    if dependents == Dependents::Restrict && !found.is_empty() {
        let text = match ids {
            [_] => format!("cannot drop {going} because other objects depend on it"),
            [range, other] if TypeId(*range).range_type().is_some_and(|kind| kind.multirange.0 == *other) => {
                format!("cannot drop type {} because other objects depend on it", shown(edit, TypeId(*range)))
            }
            _ => "cannot drop desired object(s) because other objects depend on them".to_owned(),
        };
        let lines: Vec<_> =
            found.iter().map(|one| format!("{} depends on type {}", one.what, shown(edit, one.on))).collect();
        return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
            .with_detail(lines.join("\n"))
            .with_hint("Use DROP ... CASCADE to drop the dependent objects too."));
    }

    for Dependent { id, part, what, .. } in found {
        drop_part(edit, id, part, &what).await?;
    }
    Ok(())
}

/// Whether a part of a partition goes with one of the `going` parts of a table above it.
pub fn follows_parent(catalog: &CatalogSnapshot, going: &[(u32, Part)], id: u32, part: &Part) -> bool {
    going.iter().any(|(other, own)| {
        let goes_along = match (own, part) {
            (Part::Whole, _) => true,
            (Part::Index(_), Part::Index(index_id)) => is_inherited(catalog, id, *index_id),
            // `drop_part` takes these from one table alone.
            (Part::Column(_) | Part::Default(_) | Part::Check(_), _) => false,
            _ => own == part,
        };
        *other != id && goes_along && catalog.subtree(*other).iter().any(|below| below.id == id)
    })
}

/// Whether an index of a partition belongs to an index of its parent.
fn is_inherited(catalog: &CatalogSnapshot, table_id: u32, index_id: u32) -> bool {
    let Some(table) = catalog.table(table_id).map(|table| table.descriptor) else { return false };
    table.index(index_id).is_some_and(|index| table.inherited_from(index.oid).is_some())
}

/// Drops a part of a table or of a type under CASCADE. `what`: its name in the notice.
pub async fn drop_part(edit: &mut Editor<'_>, id: u32, part: Part, what: &str) -> SqlResult<()> {
    // An earlier one may have taken it along.
    let Some(object) = edit.snapshot().loaded(id).map(|entry| entry.object.clone()) else { return Ok(()) };
    edit.notice(format!("drop cascades to {what}"));
    edit.cascade_to(id);
    match object {
        Object::Enum(ty) => Box::pin(drop_of_type(edit, id, (*ty).clone(), part)).await,
        Object::Table(table) => Box::pin(drop_of_table(edit, id, (*table).clone(), part)).await,
        _ => Ok(()),
    }
}

async fn drop_of_type(edit: &mut Editor<'_>, id: u32, mut ty: EnumDescriptor, part: Part) -> SqlResult<()> {
    let definition = ty.definition.get_or_insert_default();
    match part {
        Part::Column(name) => {
            definition.columns.retain(|column| column.name != name);
            edit.put(id, DescriptorKind::Enum(ty)).await?;
            return super::follow::refresh_users(edit, TypeId(id)).await;
        }
        Part::Check(name) => definition.checks.retain(|check| check.name != name),
        Part::Whole
        | Part::Default(_)
        | Part::Index(_)
        | Part::Statistics(_)
        | Part::Policy(_)
        | Part::Trigger(_)
        | Part::Rewrite => {
            return enums::drop_one(edit, id, Dependents::Cascade).await;
        }
    }
    enums::put(edit, id, ty).await
}

async fn drop_of_table(edit: &mut Editor<'_>, id: u32, own: TableDescriptor, part: Part) -> SqlResult<()> {
    edit.let_jobs_end(id)?;
    let has_column = |name: &String| own.column_by_name(name).is_some();
    let action = match part {
        Part::Whole => return table::drop_by_ids(edit, &[id], Dependents::Cascade).await,
        Part::Statistics(oid) => return statistics_object::remove(edit, id, oid).await,
        Part::Policy(oid) => return row_security::remove(edit, id, oid).await,
        Part::Trigger(oid) => return triggers::store::remove(edit, id, oid).await,
        Part::Rewrite => return rewrite_must_rest(&own),
        Part::Index(index_id) => {
            let Some(oid) = own.index(index_id).map(|index| index.oid) else { return Ok(()) };
            index::remove(edit, id, own, index_id).await?;
            return Box::pin(partitions::drop_index_below(edit, id, oid, Dependents::Cascade)).await;
        }
        Part::Column(name) if has_column(&name) => {
            AlterTable::DropColumn { name, if_exists: false, cascade: true }
        }
        Part::Default(column) if has_column(&column) => AlterTable::DropDefault { column },
        Part::Check(name) if own.checks.iter().any(|check| check.name == name) => {
            AlterTable::DropConstraint { name, if_exists: false, cascade: true }
        }
        // It has gone with a column.
        _ => return Ok(()),
    };
    alter_statement::run_together(edit, id, &[action]).await
}
