//! Enum types. A table holds the members of those that it uses, so a change of a type is one of these tables too.

use super::types::texts;
use crate::editor::{Editor, rewrite_must_rest};
use catalog::rights::Dependents;
use catalog::view::ViewDefinition;
use catalog::{DatabaseDescriptor, DescriptorKind, EnumDescriptor, EnumMember, TableDescriptor};
use datum::{DatumError, TypeId, enums, types};
use planner::bind::views::{check_body, check_query};
use planner::parse::ddl::{AlterType, ObjectName, ValuePlace};
use planner::parse::types::replace_label;
use planner::{PlanError, PlanErrorKind, RoutineRef};
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::policy;
use tables::snapshot::Object;

/// Bytes of a label at most, as in PostgreSQL.
const LABEL_BYTES_MAX: usize = 63;

/// CREATE TYPE ... AS ENUM.
pub async fn create_named(edit: &mut Editor<'_>, name: &ObjectName, labels: &[String]) -> SqlResult<()> {
    let schema_id = super::types::schema_for(edit, name).await?;
    let owner = edit.session.role_id;
    create(edit, schema_id, &name.name, labels, owner).await.map(|_| ())
}

/// A new enum type with its labels in order; gives its id.
///
/// # Errors
/// 42710, 42602, 23505: the name is taken, a label is too long or there twice.
pub async fn create(
    edit: &mut Editor<'_>,
    schema_id: u32,
    name: &str,
    labels: &[String],
    owner: u32,
) -> SqlResult<u32> {
    let schema = edit.snapshot().schema_by_id(schema_id).cloned();
    let database_id = schema.ok_or_else(|| SqlError::internal(format!("no schema {schema_id}")))?.database_id;
    check_free(edit, database_id, schema_id, name)?;
    for (i, label) in labels.iter().enumerate() {
        check_length(label)?;
        if labels[..i].contains(label) {
            return Err(SqlError::new(
                SqlState::UNIQUE_VIOLATION,
                format!("enum label \"{label}\" is there more than once"),
            ));
        }
    }
    let places = enums::places(labels.len());
    let members =
        places.into_iter().zip(labels).map(|(place, label)| EnumMember { place, label: label.clone() });
    let ty = EnumDescriptor {
        name: name.to_owned(),
        database_id,
        schema_id,
        owner,
        members: members.collect(),
        ..Default::default()
    };
    let id = edit.new_type_id(datum::TypeKind::Enum).await?;
    edit.put(id, DescriptorKind::Enum(ty)).await?;
    Ok(id)
}

fn check_length(label: &str) -> SqlResult<()> {
    if label.len() <= LABEL_BYTES_MAX {
        return Ok(());
    }
    Err(SqlError::new(SqlState::INVALID_NAME, format!("invalid enum label \"{label}\""))
        .with_detail(format!("Labels must be {LABEL_BYTES_MAX} bytes or less.")))
}
/// A table has a type of its name, so neither may be there.
pub fn check_free(edit: &Editor<'_>, database_id: u32, schema_id: u32, name: &str) -> SqlResult<()> {
    let relation = edit.snapshot().relation(database_id, schema_id, name);
    let is_table = relation.is_some_and(|e| matches!(e.object, Object::Table(_)));
    if is_table
        || edit.snapshot().enum_named(schema_id, name).is_some()
        || edit.catalog.has_extension_type(schema_id, name)
    {
        return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, format!("type \"{name}\" already exists")));
    }
    Ok(())
}
pub fn undefined(name: &ObjectName) -> SqlError {
    SqlError::new(SqlState::UNDEFINED_OBJECT, format!("type \"{name}\" does not exist"))
}
fn not_a_label(label: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, format!("\"{label}\" is not an existing enum label"))
}
fn taken(label: &str) -> SqlError {
    SqlError::new(SqlState::DUPLICATE_OBJECT, format!("enum label \"{label}\" already exists"))
}

/// An enum type by name; `None`: no type has the name.
pub fn find(edit: &Editor<'_>, name: &ObjectName) -> Option<(u32, Arc<EnumDescriptor>)> {
    let id = planner::CatalogView::enum_named(&edit.catalog, name.schema.as_deref(), &name.name)?.0;
    Some((id, edit.snapshot().enum_by_id(id)?.clone()))
}

/// The name of the extension that has a type of this name.
fn extension_of(edit: &Editor<'_>, name: &ObjectName) -> Option<&'static str> {
    let ty = planner::CatalogView::extension_type_named(&edit.catalog, name.schema.as_deref(), &name.name)?;
    Some(ty.extension()?.name)
}

/// Whether a type of any kind has the name.
pub fn exists(edit: &Editor<'_>, name: &ObjectName) -> bool {
    builtin(name).is_some()
        || planner::CatalogView::type_named(&edit.catalog, name.schema.as_deref(), &name.name).is_some()
}

/// As SQL spells a built-in type of that name.
fn builtin(name: &ObjectName) -> Option<&'static str> {
    let fits = name.schema.as_deref().is_none_or(|s| s == "pg_catalog");
    types::TYPES.iter().find(|t| fits && t.name == name.name).map(|t| t.sql_name)
}
/// # Errors
/// 42704; 42809: it is a type of another kind.
pub fn named(edit: &Editor<'_>, name: &ObjectName) -> SqlResult<(u32, Arc<EnumDescriptor>)> {
    find(edit, name).ok_or_else(|| match builtin(name) {
        Some(other) => SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("{other} is not an enum")),
        None if exists(edit, name) => {
            SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("{name} is a table's row type"))
                .with_hint("Use ALTER TABLE instead.")
        }
        None => undefined(name),
    })
}

pub async fn alter(edit: &mut Editor<'_>, name: &ObjectName, action: &AlterType) -> SqlResult<()> {
    let (id, ty) = named(edit, name)?;
    must_not_name_regions(edit, id, &ty.name)?;
    match action {
        AlterType::AddValue { .. } | AlterType::RenameValue { .. } if !TypeId(id).is_enum() => {
            Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("{name} is not an enum")))
        }
        AlterType::AddValue { label, if_not_exists: true, .. }
            if ty.members.iter().any(|m| m.label == *label) =>
        {
            edit.notice_exists(SqlState::DUPLICATE_OBJECT, &format!("enum label \"{label}\""));
            Ok(())
        }
        AlterType::AddValue { label, place, .. } => add_value(edit, id, label, place).await,
        AlterType::RenameValue { from, to } => rename_value(edit, id, from, to).await,
        AlterType::Rename { to } => {
            check_free(edit, ty.database_id, ty.schema_id, to)?;
            put(edit, id, EnumDescriptor { name: to.clone(), ..(*ty).clone() }).await
        }
        AlterType::SetSchema { to } => {
            let schema_id = super::moving::destination(edit, ty.schema_id, to)?;
            if schema_id == ty.schema_id {
                return Ok(());
            }
            check_free(edit, ty.database_id, schema_id, &ty.name)?;
            put(edit, id, EnumDescriptor { schema_id, ..(*ty).clone() }).await
        }
    }
}

/// # Errors
/// 2BP01: the type's labels are the regions of a database.
fn must_not_name_regions(edit: &Editor<'_>, id: u32, name: &str) -> SqlResult<()> {
    let is_it = |d: &DatabaseDescriptor| d.region_type_id == id && !d.regions.is_empty();
    let Some((_, database)) = edit.snapshot().databases().find(|(_, d)| is_it(d)) else { return Ok(()) };
    let text = format!("type \"{name}\" names the regions of database \"{}\"", database.name);
    Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
        .with_hint("ALTER DATABASE ... ADD REGION and DROP REGION change it."))
}

fn by_id(edit: &Editor<'_>, id: u32) -> SqlResult<EnumDescriptor> {
    let found = edit.snapshot().enum_by_id(id).map(|t| (**t).clone());
    found.ok_or_else(|| SqlError::internal(format!("no enum type {id}")))
}

/// Adds a label. No row changes: there is always a place between two others.
///
/// # Errors
/// 42710: it is there; 22023: the one that it should stand beside is not; 42602.
pub async fn add_value(edit: &mut Editor<'_>, id: u32, label: &str, place: &ValuePlace) -> SqlResult<()> {
    let mut ty = by_id(edit, id)?;
    check_length(label)?;
    if ty.members.iter().any(|m| m.label == label) {
        return Err(taken(label));
    }
    let position = |of: &str| ty.members.iter().position(|m| m.label == of).ok_or_else(|| not_a_label(of));
    let at = match place {
        ValuePlace::Last => ty.members.len(),
        ValuePlace::Before(other) => position(other)?,
        ValuePlace::After(other) => position(other)? + 1,
    };
    let low = at.checked_sub(1).map_or("", |i| ty.members[i].place.as_str());
    let place = enums::place_between(low, ty.members.get(at).map(|m| m.place.as_str())) + &ty.place_suffix;
    ty.insert_member(at, EnumMember { place, label: label.to_owned() });
    put(edit, id, ty).await
}

async fn rename_value(edit: &mut Editor<'_>, id: u32, from: &str, to: &str) -> SqlResult<()> {
    let mut ty = by_id(edit, id)?;
    let at = ty.members.iter().position(|m| m.label == from).ok_or_else(|| not_a_label(from))?;
    check_length(to)?;
    if ty.members.iter().any(|m| m.label == to) {
        return Err(taken(to));
    }
    ty.members[at].label = to.to_owned();
    put(edit, id, ty).await?;

    let renamed = Renamed { id, from, to };
    relabel_domains(edit, &renamed).await?;
    // Policies come before expressions, which are bound in a query that these may filter.
    relabel_queries(edit, &renamed).await?;
    for (table_id, mut table) in users(edit, id) {
        no_policy_knows(&table, id, from)?;
        texts::expressions_of(edit.snapshot(), &mut table, &mut |sql, place| {
            renamed.apply(edit, sql, &place)
        })?;
        edit.put_table(table_id, table).await?;
    }
    // Routines come last, because their writes are bound with the defaults and checks of tables.
    relabel_routines(edit, &renamed).await
}

/// Puts a new label into the defaults of parameters, and into bodies in the standard's forms. A quoted body keeps its text.
async fn relabel_routines(edit: &mut Editor<'_>, renamed: &Renamed<'_>) -> SqlResult<()> {
    let all = edit.snapshot().routines(edit.session.database_id);
    let holders: Vec<RoutineRef> =
        all.filter(|routine| routine.descriptor.definitions().next().is_some()).collect();
    for RoutineRef { id, descriptor: old, .. } in holders {
        let mut routine = (*old).clone();
        for default in routine.parameters.iter_mut().flat_map(|parameter| &mut parameter.default) {
            let names = default.clone();
            let refusal = |sql: &str| {
                check_query(&ViewDefinition { sql: sql.to_owned(), ..names.clone() }, &edit.catalog).err()
            };
            renamed.replace(&mut default.sql, refusal)?;
        }
        renamed.replace(&mut routine.body, |sql| check_body(&old, sql, &edit.catalog).err())?;

        if routine != *old {
            edit.cascade_to(id);
            edit.put(id, DescriptorKind::Routine(routine)).await?;
        }
    }
    Ok(())
}

/// Puts a new label into views, row-security policies and triggers. Any of them may compare a column with it without naming the type.
async fn relabel_queries(edit: &mut Editor<'_>, renamed: &Renamed<'_>) -> SqlResult<()> {
    let all = edit.snapshot().tables_and_views(edit.session.database_id);
    let holders = all.filter(|(_, table)| table.view.is_some() || table.kept_conditions().next().is_some());
    for (id, old) in holders.map(|(id, table)| (id, table.clone())).collect::<Vec<_>>() {
        let mut table = (*old).clone();
        texts::queries_of(&mut table, &mut |sql, place| renamed.apply(edit, sql, &place))?;
        if table != *old {
            edit.cascade_to(id);
            edit.put_table(id, table).await?;
        }
    }
    Ok(())
}

/// Puts a new label into the defaults and constraints of domains.
async fn relabel_domains(edit: &mut Editor<'_>, renamed: &Renamed<'_>) -> SqlResult<()> {
    let all =
        edit.snapshot().enum_descriptors(edit.session.database_id).filter(|(id, _)| TypeId(*id).is_domain());
    for (id, old) in all.map(|(id, ty)| (id, ty.clone())).collect::<Vec<_>>() {
        let mut ty = (*old).clone();
        texts::of_domain(&mut ty, &mut |sql, place| renamed.apply(edit, sql, &place))?;
        if ty != *old {
            edit.cascade_to(id);
            put(edit, id, ty).await?;
        }
    }
    Ok(())
}

/// # Errors
/// 2BP01: rows lie where a policy has put them by their label, and nobody would look for them there by another.
fn no_policy_knows(table: &TableDescriptor, id: u32, label: &str) -> SqlResult<()> {
    let is_of_type = |name: &&String| table.column_by_name(name).is_some_and(|c| c.enum_id() == Some(id));
    for used in policy::all_uses(table) {
        if let Some(column) = used.columns.iter().find(is_of_type) {
            let text = format!(
                "cannot rename label \"{label}\": a policy is asked about column \"{column}\" of table \"{}\"",
                table.name
            );
            return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text));
        }
    }
    Ok(())
}

/// A label of an enum type that has another text now.
struct Renamed<'a> {
    id: u32,
    from: &'a str,
    to: &'a str,
}

impl Renamed<'_> {
    fn apply(&self, edit: &Editor<'_>, sql: &mut String, place: &texts::Place<'_>) -> SqlResult<()> {
        self.replace(sql, |sql| place.refusal(edit, sql))
    }

    /// Puts the new label into a stored text. Which of its literals are of the type, the binder tells: it refuses them one after
    /// the other, now that the old label is gone.
    fn replace(&self, sql: &mut String, refusal: impl Fn(&str) -> Option<PlanError>) -> SqlResult<()> {
        loop {
            let Some(refused) = refusal(sql.as_str()) else { return Ok(()) };
            let PlanErrorKind::Datum(DatumError::InvalidEnumLabel { ty, label }) = refused.kind() else {
                return Ok(());
            };
            if ty.0 != self.id || label != self.from {
                return Ok(());
            }
            let changed = refused.0.position.and_then(|at| replace_label(sql, at, self.from, self.to));
            let Some(changed) = changed.filter(|c| *c != *sql) else {
                return Err(SqlError::unsupported(format!(
                    "renaming label \"{label}\", which the stored text {sql} names, is not supported"
                ))
                .with_hint("Drop what holds that text, rename the label, and create it again."));
            };
            *sql = changed;
        }
    }
}

/// Writes a type, and anew the tables that hold its members.
pub async fn put(edit: &mut Editor<'_>, id: u32, ty: EnumDescriptor) -> SqlResult<()> {
    let old = edit.snapshot().enum_by_id(id);
    let renames_label =
        old.is_some_and(|old| old.members.len() == ty.members.len() && old.members != ty.members);
    let is_redefined = old.is_some_and(|old| old.definition != ty.definition);
    edit.put(id, DescriptorKind::Enum(ty)).await?;
    for (table_id, table) in users(edit, id) {
        if renames_label || is_redefined {
            rewrite_must_rest(&table)?; // its conversion may read or write the label
        }
        edit.put_table(table_id, table).await?;
    }
    Ok(())
}
fn users(edit: &Editor<'_>, id: u32) -> Vec<(u32, TableDescriptor)> {
    edit.snapshot().tables_using_enum(id).map(|(id, table)| (id, (**table).clone())).collect()
}

pub async fn drop_all(
    edit: &mut Editor<'_>,
    names: &[ObjectName],
    if_exists: bool,
    cascade: bool,
) -> SqlResult<()> {
    let mut ids = Vec::new();
    for name in names {
        let Some((id, _)) = find(edit, name) else {
            if let Some(system) = builtin(name) {
                return Err(SqlError::new(
                    SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                    format!("cannot drop type {system} because it is required by the database system"),
                ));
            }
            if let Some(extension) = extension_of(edit, name) {
                let text = format!("cannot drop type {name} because extension {extension} requires it");
                return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
                    .with_hint(format!("You can drop extension {extension} instead.")));
            }
            if let Some((_, table)) = edit.find_relation(name).ok().flatten() {
                let (kind, name) = (table.kind_name(), &table.name);
                let text = format!("cannot drop type {name} because {kind} {name} requires it");
                return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
                    .with_hint(format!("You can drop {kind} {name} instead.")));
            }
            if let Some(planner::Relation::Virtual(_)) =
                planner::CatalogView::relation(&edit.catalog, name.schema.as_deref(), &name.name)
            {
                let text = format!("cannot drop type {name} because it is required by the database system");
                return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text));
            }
            if if_exists {
                edit.notice(format!("type \"{name}\" does not exist, skipping"));
                continue;
            }
            return Err(undefined(name));
        };
        if !ids.contains(&id) {
            ids.push(id);
        }
    }
    super::types::refuse_lone_multiranges(edit, &ids)?;
    drop_by_ids(edit, &ids, Dependents::of(cascade)).await
}

/// Drops a type, and under CASCADE what needs it.
pub async fn drop_one(edit: &mut Editor<'_>, id: u32, users: Dependents) -> SqlResult<()> {
    drop_by_ids(edit, &[id], users).await
}

async fn drop_by_ids(edit: &mut Editor<'_>, ids: &[u32], users: Dependents) -> SqlResult<()> {
    let ids = &super::types::with_partners(edit, ids);
    for id in ids {
        must_not_name_regions(edit, *id, &by_id(edit, *id)?.name)?;
    }
    super::views::release(edit, super::views::Going::Objects(ids), users).await?;
    for id in ids {
        super::table::forget(edit, *id).await?;
    }
    Ok(())
}
