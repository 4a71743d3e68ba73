//! Finds the objects that a requirement names. A name that stands for nothing requires nothing: the statement reports it or skips it.

use crate::SessionCatalog;
use crate::error::SqlResult;
use crate::snapshot::{self, Entry};
use catalog::rights::{Dependents, Object};
use planner::CatalogView;
use planner::needs::Target;
use planner::parse::ddl::{GrantObject, ObjectName};
use std::collections::BTreeSet;

/// An object that exists.
#[derive(Clone, Copy)]
pub struct Found<'a> {
    /// For an index, its table's.
    pub id: u32,
    pub object: Object<'a>,
    pub schema_id: Option<u32>,
}

pub fn by_id(catalog: &SessionCatalog, id: u32) -> Option<Found<'_>> {
    let snapshot = &catalog.snapshot;
    Some(Found { id, object: snapshot.guarded(id)?, schema_id: snapshot.entry(id)?.schema_id() })
}

/// # Errors
/// 42501: the role may not use the schema of the name.
pub fn find<'a>(catalog: &'a SessionCatalog, target: Target<'a>) -> SqlResult<Option<Found<'a>>> {
    let id = match target {
        Target::Relation(name) => match catalog.find_relation(name)? {
            Some((_, id)) => Some(id),
            None => return find(catalog, Target::Index(name)),
        },
        Target::WithColumns(name) => match catalog.find_relation(name)? {
            Some((_, id)) => Some(id),
            None => return find(catalog, Target::Type(name)),
        },
        Target::Index(name) => {
            let table = catalog.find_index(name)?.and_then(|(id, ..)| by_id(catalog, id));
            return Ok(
                table.map(|t| Found { object: Object::owned("index", &name.name, t.object.owner), ..t })
            );
        }
        Target::Statistics(name) => {
            let table = catalog.find_statistics(name)?.and_then(|(id, _)| by_id(catalog, id));
            return Ok(table.map(|t| Found {
                object: Object::owned("statistics object", &name.name, t.object.owner),
                ..t
            }));
        }
        Target::Type(name) => {
            catalog.use_schema_of(name)?;
            catalog.enum_named(name.schema.as_deref(), &name.name).map(|ty| ty.0)
        }
        Target::Schema(name) => catalog.schema(name).ok().map(|(id, _)| id),
        Target::Database(name) => catalog.snapshot.database(name).map(|(id, _)| id),
        Target::CurrentDatabase => Some(catalog.database_id),
        Target::PolicyModule(name) => catalog.policy_module(name),
        Target::Routine(name) => catalog.find_routine(name).ok().map(|routine| routine.id),
        Target::Replaced(name, parameters) => {
            catalog.replaced_routine(name, parameters).map(|routine| routine.id)
        }
    };
    Ok(id.and_then(|id| by_id(catalog, id)))
}

/// The objects of GRANT or REVOKE.
pub fn granted<'a>(catalog: &'a SessionCatalog, on: &'a GrantObject) -> SqlResult<Vec<Found<'a>>> {
    let targets: Vec<Target<'a>> = match on {
        GrantObject::Tables(names) | GrantObject::Sequences(names) => {
            names.iter().map(Target::Relation).collect()
        }
        GrantObject::Schemas(names) => names.iter().map(|name| Target::Schema(name)).collect(),
        GrantObject::Databases(names) => names.iter().map(|name| Target::Database(name)).collect(),
        GrantObject::Types(names) | GrantObject::Domains(names) => names.iter().map(Target::Type).collect(),
        // The database's descriptor lists these grants, and the editor asks for the grant options.
        GrantObject::Languages(_) => Vec::new(),
        GrantObject::Routines(names) => names.iter().map(Target::Routine).collect(),
        GrantObject::AllRoutinesInSchemas(word, schemas) => {
            let is_meant =
                |e: &Entry| matches!(&e.object, snapshot::Object::Routine(own) if word.admits(own.kind()));
            return contents(catalog, schemas, is_meant);
        }
        GrantObject::AllTablesInSchemas(schemas) => {
            return contents(catalog, schemas, |e| matches!(e.object, snapshot::Object::Table(_)));
        }
        GrantObject::AllSequencesInSchemas(schemas) => {
            return contents(catalog, schemas, |e| matches!(e.object, snapshot::Object::Sequence(_)));
        }
    };
    targets.into_iter().filter_map(|target| find(catalog, target).transpose()).collect()
}

fn contents<'a>(
    catalog: &'a SessionCatalog,
    schemas: &[String],
    is_meant: impl Fn(&Entry) -> bool,
) -> SqlResult<Vec<Found<'a>>> {
    let mut found = Vec::new();
    for name in schemas {
        let (schema_id, _) = catalog.schema(name)?;
        catalog.use_schema(name)?;

        let inside = catalog.snapshot.in_schema(schema_id).filter(|e| is_meant(e));
        found.extend(inside.filter_map(|entry| by_id(catalog, entry.id)));
    }
    Ok(found)
}

/// The table of a name, and under CASCADE all that refer to it; without those in `seen`, which gains the others.
pub fn truncated(
    catalog: &SessionCatalog,
    name: &ObjectName,
    children: Dependents,
    seen: &mut BTreeSet<u32>,
) -> SqlResult<Vec<planner::TableRef>> {
    let mut pending: Vec<u32> = catalog.find_relation(name)?.map(|(_, id)| id).into_iter().collect();
    let mut tables = Vec::new();
    while let Some(id) = pending.pop() {
        let Some(table) = catalog.snapshot.table(id).filter(|_| seen.insert(id)) else { continue };
        // The right on a table stands for its partitions, and that on the named one for its children.
        let below = if tables.is_empty() && !name.only {
            planner::partitions::descendants(&table, catalog)
        } else {
            planner::partitions::below(&table, catalog)
        };
        let partitions: Vec<u32> = below.iter().map(|partition| partition.id).collect();
        seen.extend(&partitions);
        for id in partitions.into_iter().chain([id]).filter(|_| children == Dependents::Cascade) {
            pending.extend(catalog.snapshot.references_to_rows(id).iter().map(|(child, _)| child.id));
        }
        tables.push(table);
    }
    Ok(tables)
}

/// The existing table that a foreign key refers to; none if the name will mean the table `created`, which comes earlier in the path.
pub fn parent(
    catalog: &SessionCatalog,
    name: &ObjectName,
    created: Option<&ObjectName>,
) -> SqlResult<Option<u32>> {
    let Some((schema_id, id)) = catalog.find_relation(name)? else { return Ok(None) };
    let Some(created) = created.filter(|created| name.schema.is_none() && created.name == name.name) else {
        return Ok(Some(id));
    };

    let new_schema = match &created.schema {
        Some(schema) => catalog.real_schema(schema).to_owned(),
        None => catalog.creation_schema(created)?.1.name.clone(),
    };
    let old_schema = catalog.snapshot.schema_name(schema_id).unwrap_or_default();
    let first = catalog
        .path()
        .map(|name| catalog.real_schema(name))
        .find(|schema| *schema == new_schema || *schema == old_schema);
    Ok((first != Some(new_schema.as_str())).then_some(id))
}
