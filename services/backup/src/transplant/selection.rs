//! Chooses the objects that a restore makes: all of a database, or some tables with what they need.
//!
//! A table brings its partitions and sequences, and whatever its columns, expressions, triggers and row-security policies name, other
//! tables too. So do the routines that it needs, as far as their bodies spell the names out. It does not bring the parents of its
//! foreign keys. A new database also gets the other schemas, types, routines and views, unless they need a relation that is left out.

use super::lost;
use super::numbers::{self, Sort};
use super::settle::{self, Objects};
use super::text;
use super::walk::{Visitor, walk};
use crate::remarks::listing;
use catalog::ForeignKey;
use catalog::backup::{Destination, RestoreOptions};
use catalog::reserved::FIRST_USER_ID;
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, IndexDescriptor, TableDescriptor};
use datum::TypeId;
use kv::DomicileId;
use planner::parse::lexer::{Tok, tokenize};
use planner::parse::stored::rename_relations;
use std::collections::{BTreeMap, BTreeSet};
use tables::error::{SqlError, SqlResult, SqlState};
use tables::names::split_relation;

/// How deeply strings within strings are searched for names.
const QUOTE_DEPTH_MAX: usize = 2;

/// What is to be restored, still with its old ids.
pub struct Selection {
    pub(super) database_id: u32,
    pub(super) objects: Objects,
    /// The objects that these need, and that have counterparts in the existing database.
    pub(super) shared: Objects,
    /// The objects in `shared` that are more than parents of foreign keys, so that the restore fails without them.
    pub(super) required: Vec<u32>,
    /// The tables that the statement names.
    pub(super) asked: Vec<u32>,
    pub(super) counterparts: BTreeMap<u32, u32>,
    /// All sequences of the backup, by the names of schema and sequence.
    pub(super) sequence_names: BTreeMap<(String, String), u32>,
    /// The tables whose rows are all lost, and the materialized views that are left unpopulated.
    pub(super) emptied: BTreeSet<u32>,
    /// Values that are computed from OIDs are computed again (`derived`).
    pub(super) recomputes: bool,
    /// See `Numbers::pairs`.
    pub(super) pairs: Vec<u32>,
    roles: BTreeSet<u32>,
    notes: Vec<String>,
}

/// `all` are the descriptors of one moment.
///
/// # Errors
/// 3D000: there is no such database; 42P01: there is no such table, or several.
pub fn select(
    all: &[Descriptor],
    destination: &Destination,
    options: &RestoreOptions,
) -> SqlResult<Selection> {
    let (database_id, counterparts) = (destination.source_id, destination.counterparts.clone());
    let mut objects = lasting_objects(all, database_id);
    let Some(DescriptorKind::Database(database)) = objects.get(&database_id).cloned() else {
        let text = format!("the backup has no database with the id {database_id} at this moment");
        return Err(SqlError::new(SqlState::INVALID_CATALOG_NAME, text));
    };

    let (mut notes, mut shared, sequence_names) = (Vec::new(), Objects::new(), sequence_names(&objects));
    let asked = named_tables(&objects, options)?;
    if !asked.is_empty() {
        shared = narrow(&mut objects, &asked, destination, options, &mut notes);
    }
    let required = shared.keys().copied().collect();
    settle::unfinished_changes(&mut objects, &database, &mut notes);
    settle::pause_expiry(&mut objects, &mut notes);
    if options.into_database.is_empty() {
        settle::detach_subscriptions(&mut objects, database_id, &mut notes);
        settle::pause_cron_jobs(&mut objects, database_id, &mut notes);
    }

    // A copy under another name must not restrict or follow the changes of its parents.
    let is_kept =
        |key: &ForeignKey| counterparts.contains_key(&key.parent_id) && options.new_table_name.is_empty();
    let outer_keys = take_foreign_keys(&mut objects, is_kept);
    settle::loose_ends(&mut objects, &mut notes);
    for (id, key) in outer_keys {
        shared.extend(
            all.iter()
                .filter(|own| own.id == key.parent_id)
                .filter_map(|own| Some((own.id, own.kind.clone()?))),
        );
        if let Some(DescriptorKind::Table(table)) = objects.get_mut(&id) {
            table.foreign_keys.push(ForeignKey { not_valid: true, ..key });
        }
    }
    let mut emptied = lost::without_rows(&mut objects, &destination.lost_domiciles, &mut notes);
    emptied.extend(settle::unpopulate_views(&mut objects, &destination.unpopulated_view_ids, &mut notes));
    lost::drop_regions(&mut objects, database_id, &destination.dropped_regions, &mut notes);

    let (mut named, recomputes) = (Named::default(), options.has_rules_of_0_10);
    for (id, object) in objects.iter_mut().filter(|(id, _)| !counterparts.contains_key(id)) {
        if !recomputes && let DescriptorKind::Table(table) = object {
            leave_out_terms_with_ids(table, &mut notes);
        }
        named.id(Sort::Object, *id);
        walk(object, &mut named);
    }
    let is_role = |stored: &&Descriptor| matches!(stored.kind, Some(DescriptorKind::Role(_)));
    let roles =
        all.iter().filter(is_role).map(|stored| stored.id).filter(|id| named.roles.contains(id)).collect();
    let pairs = named.pairs.into_iter().collect();
    Ok(Selection {
        database_id,
        objects,
        shared,
        required,
        asked,
        counterparts,
        sequence_names,
        emptied,
        recomputes,
        pairs,
        roles,
        notes,
    })
}

/// Keeps the named tables with what they need. Returns the needed objects that the existing database has.
fn narrow(
    objects: &mut Objects,
    named: &[u32],
    destination: &Destination,
    options: &RestoreOptions,
    notes: &mut Vec<String>,
) -> Objects {
    let chosen = with_needs(objects, [named, &[destination.source_id]].concat(), destination, options);
    let exists = |id: &u32| destination.counterparts.contains_key(id);
    let is_restored = |id: &u32| chosen.contains(id) && !exists(id);

    let (mut added, mut omitted, mut keys) = (Vec::new(), Vec::new(), Vec::new());
    for (id, table) in settle::tables(objects) {
        if !is_restored(&id) {
            let incoming = table.foreign_keys.iter().filter(|key| is_restored(&key.parent_id));
            keys.extend(incoming.map(|key| format!("{}.{}", table.name, key.name)));
            if table.view.iter().flat_map(|view| view.relation_ids()).any(|id| is_restored(&id)) {
                omitted.push(table.name.as_str());
            }
        } else if !named.contains(&id) && table.parent_id().is_none() {
            added.push(table.name.as_str());
        }
    }
    for (id, object) in objects.iter() {
        if matches!(object, DescriptorKind::Schema(_) | DescriptorKind::Enum(_) | DescriptorKind::Routine(_))
        {
            match (is_restored(id), options.into_database.is_empty()) {
                (true, false) => added.push(settle::name_of(object)),
                (false, true) => omitted.push(settle::name_of(object)),
                _ => {}
            }
        }
    }
    notes.extend(listing("further objects are restored", added));
    notes.extend(listing("dependent objects are left out", omitted));
    notes.extend(listing("foreign keys from other tables are left out", keys));

    objects.retain(|id, _| chosen.contains(id));
    let shared;
    (shared, *objects) =
        std::mem::take(objects).into_iter().partition(|(id, _)| exists(id) && *id != destination.source_id);
    shared
}

pub(super) fn named_tables(objects: &Objects, options: &RestoreOptions) -> SqlResult<Vec<u32>> {
    options.tables.iter().map(|table| find(objects, table.schema.as_deref(), &table.name)).collect()
}

fn sequence_names(objects: &Objects) -> BTreeMap<(String, String), u32> {
    let named = |(id, object): (&u32, &DescriptorKind)| {
        let DescriptorKind::Sequence(own) = object else { return None };
        Some(((settle::name_of(objects.get(&own.schema_id)?).to_owned(), own.name.clone()), *id))
    };
    objects.iter().filter_map(named).collect()
}

/// Removes some foreign keys, and returns each with its table.
fn take_foreign_keys(
    objects: &mut Objects,
    is_taken: impl Fn(&ForeignKey) -> bool,
) -> Vec<(u32, ForeignKey)> {
    let mut taken = Vec::new();
    for (id, object) in objects {
        let DescriptorKind::Table(TableDescriptor { foreign_keys, columns, .. }) = object else { continue };
        let has_columns =
            |key: &ForeignKey| key.column_ids.iter().all(|id| columns.iter().any(|own| own.id == *id));
        taken.extend(
            foreign_keys.extract_if(.., |key| is_taken(key) && has_columns(key)).map(|key| (*id, key)),
        );
    }
    taken
}

impl Selection {
    /// The restored tables and views, with their old ids.
    pub fn tables(&self) -> impl Iterator<Item = (u32, &TableDescriptor)> {
        settle::tables(&self.objects)
    }

    /// The domiciles of its tables and sequences.
    pub fn domiciles(&self) -> BTreeSet<u32> {
        let of_object = |object: &DescriptorKind| match object {
            DescriptorKind::Table(own) if !own.is_plain_view() => {
                own.primary.domiciles().iter().map(|id| id.0).collect()
            }
            DescriptorKind::Sequence(own) => vec![own.domicile_id],
            _ => Vec::new(),
        };
        self.objects.values().flat_map(of_object).collect()
    }

    /// Returns one of the tables that store rows in a domicile of the backup.
    pub fn table_stored_in(&self, domicile: DomicileId) -> Option<&TableDescriptor> {
        let mut tables = settle::tables(&self.objects).map(|(_, table)| table);
        tables.find(|table| settle::has_rows(table) && table.primary.domiciles().contains(&domicile))
    }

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
pub(super) fn lasting_objects(all: &[Descriptor], database_id: u32) -> Objects {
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
fn with_needs(
    objects: &Objects,
    mut pending: Vec<u32>,
    destination: &Destination,
    options: &RestoreOptions,
) -> BTreeSet<u32> {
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
        if !needed.insert(id) || destination.counterparts.contains_key(&id) {
            continue;
        }
        pending.extend(&needs[&id]);
        if options.has_rules_of_0_10
            && let DescriptorKind::Routine(routine) = &objects[&id]
        {
            let words = words_in(&routine.body, QUOTE_DEPTH_MAX);
            pending.extend(
                objects.iter().filter(|(_, own)| words.contains(settle::name_of(own))).map(|(id, _)| *id),
            );
        }
    }
    if !options.into_database.is_empty() {
        return needed;
    }

    let is_welcome = |object: &DescriptorKind| {
        matches!(object, DescriptorKind::Schema(_) | DescriptorKind::Enum(_) | DescriptorKind::Routine(_))
            || options.has_rules_of_0_10
                && matches!(object, DescriptorKind::Table(own) if own.is_plain_view())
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

/// The names in a routine's body, and in its strings, which EXECUTE or `nextval` may take. Fields of NEW and OLD are not among them.
fn words_in(text: &str, depth: usize) -> BTreeSet<String> {
    let tokens: Vec<Tok> = tokenize(text).unwrap_or_default().into_iter().map(|token| token.tok).collect();
    let mut words = BTreeSet::new();
    for (position, token) in tokens.iter().enumerate() {
        match (&tokens[..position], token) {
            ([.., Tok::Ident { name, .. }, Tok::Punct('.')], _) if name == "new" || name == "old" => {}
            (_, Tok::Ident { name, .. }) => words.extend([name.clone()]),
            (_, Tok::String(inner)) if depth > 0 => words.extend(words_in(inner, depth - 1)),
            _ => {}
        }
    }
    words
}

/// The object without the links that `settle::loose_ends` can cut.
fn without_links(object: &DescriptorKind) -> DescriptorKind {
    let mut object = object.clone();
    match &mut object {
        DescriptorKind::Table(table) => {
            (table.foreign_keys, table.referenced_by, table.partition_of) = Default::default();
            (table.used_by_views, table.used_by_row_policies, table.used_by_triggers) = Default::default();
            table.inherits_from.clear();
            table.primary.together = None;
            table.view.iter_mut().for_each(|view| view.filled_from = None);
        }
        DescriptorKind::Sequence(sequence) => sequence.owned_by_table = 0,
        DescriptorKind::Database(database) => database.publications.clear(),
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
pub(super) fn has_ids_in_keys(table: &TableDescriptor, ty: TypeId) -> bool {
    let ty = ty.innermost();
    let definition = table.enums.iter().filter(|used| used.type_id == ty.0).flat_map(|used| &used.definition);
    let mut fields = definition.flat_map(|own| &own.columns).map(|column| TypeId(column.type_oid));
    ty.is_reg() || fields.any(|field| field.catalog_type().is_some() || field.innermost().is_reg())
}
