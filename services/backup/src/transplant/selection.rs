//! Chooses the objects that a restore makes: all of a database, or some tables with what they need.
//!
//! A table brings its partitions and sequences, and whatever its columns, expressions, triggers and row-security policies name, other
//! tables too. It does not bring the parents of its foreign keys. Schemas, types and routines come along unless they need a relation
//! that does not, because nobody knows what a quoted body will call.

use super::numbers::{self, Sort};
use super::settle::{self, Objects};
use super::text;
use super::walk::{Visitor, walk};
use catalog::reserved::FIRST_USER_ID;
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, IndexDescriptor, TableDescriptor};
use datum::TypeId;
use planner::parse::stored::rename_relations;
use std::collections::{BTreeMap, BTreeSet};
use tables::error::{SqlError, SqlResult, SqlState};
use tables::names::split_relation;

/// What is to be restored, still with its old ids.
pub struct Selection {
    pub(super) database_id: u32,
    pub(super) objects: Objects,
    /// See `Numbers::pairs`.
    pub(super) pairs: Vec<u32>,
    roles: BTreeSet<u32>,
    notes: Vec<String>,
}

/// `all` are the descriptors of one moment. `tables` are names with or without their schemas; none stands for the whole database.
///
/// # Errors
/// 3D000: there is no such database; 42P01: there is no such table, or several.
pub fn select(
    all: &[Descriptor],
    database_id: u32,
    tables: &[(Option<String>, String)],
) -> SqlResult<Selection> {
    let mut objects = lasting_objects(all, database_id);
    let Some(DescriptorKind::Database(database)) = objects.get(&database_id).cloned() else {
        let text = format!("the backup has no database with the id {database_id} at this moment");
        return Err(SqlError::new(SqlState::INVALID_CATALOG_NAME, text));
    };

    let mut notes = Vec::new();
    if !tables.is_empty() {
        let named = tables.iter().map(|(schema, name)| find(&objects, schema.as_deref(), name));
        let chosen = with_needs(&objects, named.chain([Ok(database_id)]).collect::<SqlResult<_>>()?);
        objects.retain(|id, _| chosen.contains(id));
    }
    settle::unfinished_changes(&mut objects, &database, &mut notes);
    settle::loose_ends(&mut objects, &mut notes);

    let mut named = Named::default();
    for (id, object) in &mut objects {
        if let DescriptorKind::Table(table) = object {
            leave_out_terms_with_ids(table, &mut notes);
        }
        named.id(Sort::Object, *id);
        walk(object, &mut named);
    }
    let is_role = |stored: &&Descriptor| matches!(stored.kind, Some(DescriptorKind::Role(_)));
    let roles =
        all.iter().filter(is_role).map(|stored| stored.id).filter(|id| named.roles.contains(id)).collect();
    Ok(Selection { database_id, objects, pairs: named.pairs.into_iter().collect(), roles, notes })
}

impl Selection {
    pub fn ids_needed(&self) -> u32 {
        2 * self.pairs.len() as u32
    }

    /// The roles that it names, but for those that every cluster has.
    pub fn role_ids(&self) -> BTreeSet<u32> {
        self.roles.clone()
    }

    pub fn database(&self) -> &DatabaseDescriptor {
        match &self.objects[&self.database_id] {
            DescriptorKind::Database(database) => database,
            _ => unreachable!("`select` has found the database"),
        }
    }

    /// Of the code that its policy modules need, each once.
    pub fn module_digests(&self) -> Vec<Vec<u8>> {
        let digests = self.objects.values().filter_map(|object| match object {
            DescriptorKind::PolicyModule(module) => Some(module.sha256.clone()),
            _ => None,
        });
        digests.collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// A sentence for each thing that is left out, for whoever restores.
    pub fn notes(&self) -> &[String] {
        &self.notes
    }
}

/// Those of a database that are neither dropped nor temporary.
fn lasting_objects(all: &[Descriptor], database_id: u32) -> Objects {
    let is_temporary = |stored: &&Descriptor| matches!(&stored.kind, Some(DescriptorKind::Schema(own)) if own.temporary.is_some());
    let temporary: BTreeSet<u32> = all.iter().filter(is_temporary).map(|stored| stored.id).collect();

    let lasting = |stored: &Descriptor| {
        let object = stored.kind.as_ref()?;
        let (database, schema, is_dropped) = match object {
            DescriptorKind::Database(own) => (stored.id, 0, own.dropped),
            DescriptorKind::Schema(own) => (own.database_id, stored.id, false),
            DescriptorKind::Table(own) => (own.database_id, own.schema_id, own.dropped),
            DescriptorKind::Sequence(own) => (own.database_id, own.schema_id, own.dropped),
            DescriptorKind::Enum(own) => (own.database_id, own.schema_id, false),
            DescriptorKind::Routine(own) => (own.database_id, own.schema_id, false),
            DescriptorKind::PolicyModule(own) => (own.database_id, 0, false),
            DescriptorKind::Role(_) | DescriptorKind::Cluster(_) => return None,
        };
        (database == database_id && !is_dropped && !temporary.contains(&schema))
            .then(|| (stored.id, object.clone()))
    };
    all.iter().filter_map(lasting).collect()
}

fn is_in_schema(objects: &Objects, schema_id: u32, name: &str) -> bool {
    matches!(objects.get(&schema_id), Some(DescriptorKind::Schema(schema)) if schema.name == name)
}

/// A name without a schema means the table in `public`, or else the only one of that name.
fn find(objects: &Objects, schema: Option<&str>, name: &str) -> SqlResult<u32> {
    let found: Vec<_> = settle::tables(objects).filter(|(_, table)| table.name == name).collect();
    let exact =
        found.iter().find(|(_, table)| is_in_schema(objects, table.schema_id, schema.unwrap_or("public")));
    let text = match (exact, schema, &found[..]) {
        (Some((id, _)), ..) | (None, None, [(id, _)]) => return Ok(*id),
        (None, None, [_, _, ..]) => format!("the backup has several tables \"{name}\"; name the schema too"),
        (None, None, []) => format!("the backup has no table \"{name}\" at this moment"),
        (None, Some(schema), _) => format!("the backup has no table \"{schema}.{name}\" at this moment"),
    };
    Err(SqlError::new(SqlState::UNDEFINED_TABLE, text))
}

/// See the module.
fn with_needs(objects: &Objects, mut pending: Vec<u32>) -> BTreeSet<u32> {
    let mut sequences = Sequences::new();
    let mut needs: BTreeMap<u32, BTreeSet<u32>> = BTreeMap::new();
    for (id, object) in objects {
        if let DescriptorKind::Sequence(sequence) = object {
            sequences.entry(&sequence.name).or_default().push((*id, sequence.schema_id));
            needs.entry(sequence.owned_by_table).or_default().insert(*id);
        }
    }
    for (id, object) in objects {
        let mut own = Needs { objects, sequences: &sequences, found: BTreeSet::new() };
        walk(&mut without_links(object), &mut own);
        own.found.extend(TypeId(*id).range_type().map(|kind| kind.multirange.0));
        needs.entry(*id).or_default().extend(own.found.into_iter().filter(|id| objects.contains_key(id)));
    }

    let mut needed = BTreeSet::new();
    while let Some(id) = pending.pop() {
        if needed.insert(id) {
            pending.extend(&needs[&id]);
        }
    }

    let is_welcome = |object: &DescriptorKind| {
        matches!(object, DescriptorKind::Schema(_) | DescriptorKind::Enum(_) | DescriptorKind::Routine(_))
    };
    let mut chosen = needed;
    chosen.extend(objects.iter().filter(|(_, object)| is_welcome(object)).map(|(id, _)| *id));
    loop {
        let whole: BTreeSet<u32> = chosen.iter().copied().filter(|id| needs[id].is_subset(&chosen)).collect();
        if whole.len() == chosen.len() {
            return whole;
        }
        chosen = whole;
    }
}

/// The object without the links that `settle::loose_ends` can cut.
fn without_links(object: &DescriptorKind) -> DescriptorKind {
    let mut object = object.clone();
    match &mut object {
        DescriptorKind::Table(table) => {
            (table.foreign_keys, table.referenced_by, table.partition_of) = Default::default();
            (table.used_by_views, table.used_by_row_policies, table.used_by_triggers) = Default::default();
            table.primary.together = None;
            table.view.iter_mut().for_each(|view| view.filled_from = None);
        }
        DescriptorKind::Sequence(sequence) => sequence.owned_by_table = 0,
        _ => {}
    }
    object
}

/// The id and the schema of each, by name.
type Sequences<'o> = BTreeMap<&'o str, Vec<(u32, u32)>>;

struct Needs<'o> {
    objects: &'o Objects,
    sequences: &'o Sequences<'o>,
    found: BTreeSet<u32>,
}

impl Visitor for Needs<'_> {
    fn id(&mut self, sort: Sort, id: u32) -> u32 {
        if matches!(sort, Sort::Object | Sort::Value) {
            // An odd number is an object, or else the type of some type's arrays.
            let of_type = TypeId(id).catalog_type().filter(|_| !self.objects.contains_key(&id));
            let is_type = |ty: &TypeId| {
                ty.table_id().is_some() || matches!(self.objects.get(&ty.0), Some(DescriptorKind::Enum(_)))
            };
            let needed = of_type.filter(is_type).map_or(id, TypeId::descriptor_id);
            self.found.insert(needed);
        }
        id
    }

    fn text(&mut self, sql: &mut String, _: Option<u32>) {
        text::with_ids(sql, &mut |sort, id| self.id(sort, id));

        // A default names its sequences, and leaves out `public` (`tables::defaults`).
        rename_relations(sql, |written| {
            let (schema, name) = split_relation(written)?;
            let all = self.sequences.get(name.as_str())?;
            let schema = schema.as_deref().unwrap_or("public");
            let exact = all.iter().find(|(_, schema_id)| is_in_schema(self.objects, *schema_id, schema));
            self.found.extend(exact.or(all.first()).map(|(id, _)| *id));
            None
        });
    }
}

/// All that a selection names.
#[derive(Default)]
struct Named {
    pairs: BTreeSet<u32>,
    roles: BTreeSet<u32>,
}

impl Visitor for Named {
    fn id(&mut self, sort: Sort, id: u32) -> u32 {
        match sort {
            Sort::Object | Sort::Group => self.pairs.extend(numbers::pair_of(id)),
            Sort::Role => self.roles.extend((id >= FIRST_USER_ID).then_some(id)),
            Sort::Value | Sort::Domicile => {}
        }
        id
    }
}

/// The terms of an inverted index are opaque bytes, in which no id can be replaced. No constraint rests on such an index.
fn leave_out_terms_with_ids(table: &mut TableDescriptor, notes: &mut Vec<String>) {
    let has_ids = |index: &&IndexDescriptor| {
        index.is_inverted() && index.columns.iter().any(|key| has_ids_in_keys(table, key.sql_type(table).id))
    };
    let gone: Vec<IndexDescriptor> = table.indexes.iter().filter(has_ids).cloned().collect();
    for index in gone {
        notes.push(format!("index \"{}\" holds OIDs and is left out; create it again", index.name));
        table.indexes.retain(|own| own.id != index.id);
    }
}

/// The key of a row has the types of its fields.
fn has_ids_in_keys(table: &TableDescriptor, ty: TypeId) -> bool {
    let ty = ty.innermost();
    let definition = table.enums.iter().filter(|used| used.type_id == ty.0).flat_map(|used| &used.definition);
    let mut fields = definition.flat_map(|own| &own.columns).map(|column| TypeId(column.type_oid));
    ty.is_reg() || fields.any(|field| field.catalog_type().is_some() || field.innermost().is_reg())
}
