//! Turns the values that a scan wants of its keys into the objects whose rows are made.
//!
//! The tables of relations are searched in a database that is loaded whole. Drivers ask `pg_type` for a few types when they connect,
//! which must not load every table of a large database. So its searches load single tables, and the session does them once before the
//! statement runs.

use super::definition::{self, Definition};
use super::keys::{self, Lead};
use super::selection::Selection;
use super::{key_oids, names};
use datum::TypeId;
use datum::array_names::stems;
use planner::plan::{Pin, Sought};
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::snapshot::{Lack, Name};

type Ids = BTreeSet<u32>;

/// The snapshot notes what it lacks for the answer.
pub fn select(catalog: &SessionCatalog, definition: &Definition, pins: &[Pin]) -> Selection {
    if pins.is_empty() {
        return Selection::default();
    }
    let database = Lack::Database(catalog.database_id);
    let needs_all = match &*definition.table.name {
        "pg_collation" | "pg_proc" => false,
        "pg_type" => types_may_name_relations(catalog),
        _ => true,
    };
    if needs_all {
        catalog.snapshot.need(database.clone());
    }

    // What is known only now could lead to a table that nobody has loaded.
    let search = Search { catalog, definition, is_loaded: catalog.snapshot.covers(&database) };
    let usable: Vec<&Pin> = pins.iter().filter(|pin| search.is_loaded || pin.is_early).collect();
    let oid = |value: &Sought| if let Sought::Oid(oid) = value { Some(*oid) } else { None };
    let name = |value: &Sought| if let Sought::Name(name) = value { Some(name.clone()) } else { None };
    Selection {
        holders: search.holders(&usable).map(Arc::new),
        oids: search.values_of(pins, &["oid"], oid),
        names: search.values_of(pins, &["collname", "proname", "typname"], name),
    }
}

/// Whether the row of another type may show a relation: as its base type, or in its default.
fn types_may_name_relations(catalog: &SessionCatalog) -> bool {
    let mut defined =
        catalog.snapshot.enum_descriptors(catalog.database_id).flat_map(|(_, ty)| &ty.definition);
    defined.any(|definition| {
        definition.columns.iter().any(|column| column.default_sql.is_some())
            || definition.named_types().any(|ty| ty.catalog_type().and_then(TypeId::table_id).is_some())
    })
}

struct Search<'a> {
    catalog: &'a SessionCatalog,
    definition: &'a Definition,
    is_loaded: bool,
}

impl Search<'_> {
    fn column_name(&self, column: usize) -> &str {
        &self.definition.table.columns[column].0
    }

    fn lead(&self, column: usize) -> Option<Lead> {
        let (table, name) = (&self.definition.table, self.column_name(column));
        keys::of(&table.schema, &table.name).iter().find(|(key, _)| *key == name).map(|(_, lead)| *lead)
    }

    /// The values of the first pin that is all about one of these columns.
    fn values_of<V: Ord>(
        &self,
        pins: &[Pin],
        columns: &[&str],
        plain: impl Fn(&Sought) -> Option<V>,
    ) -> Option<Arc<BTreeSet<V>>> {
        let own = |(column, value): &(usize, Sought)| {
            plain(value).filter(|_| columns.contains(&self.column_name(*column)))
        };
        pins.iter().find_map(|pin| pin.values.iter().map(own).collect::<Option<_>>()).map(Arc::new)
    }

    /// `None`: the pins rule out none.
    fn holders(&self, pins: &[&Pin]) -> Option<Ids> {
        let is_of_schemas =
            |pin: &&Pin| pin.values.iter().all(|(column, _)| self.lead(*column) == Some(Lead::Schema));
        let (of_schemas, of_objects): (Vec<&Pin>, Vec<&Pin>) = pins.iter().copied().partition(is_of_schemas);
        let common = |a: Ids, b: Ids| &a & &b;
        let schemas_of =
            |pin: &Pin| pin.values.iter().flat_map(|(_, value)| self.schemas(value)).collect::<Ids>();
        let schemas = of_schemas.into_iter().map(schemas_of).reduce(common);

        // A schema may be large, so it is listed only if nothing else is known.
        let Some(mut ids) = of_objects.into_iter().filter_map(|pin| self.of_pin(pin)).reduce(common) else {
            return Some(schemas?.into_iter().flat_map(|schema| self.in_schema(schema)).collect());
        };
        if let Some(schemas) = schemas {
            ids.retain(|id| self.schema_of(*id).is_some_and(|schema| schemas.contains(&schema)));
        }
        Some(ids)
    }

    fn of_pin(&self, pin: &Pin) -> Option<Ids> {
        let mut ids = Ids::new();
        for (column, value) in &pin.values {
            if *value == Sought::Oid(0) && keys::WITH_ZERO.contains(&self.column_name(*column)) {
                return None;
            }
            // No index has the OIDs and the default names of NOT NULL constraints.
            let may_name_them = self.definition.version.is_18()
                && matches!(self.column_name(*column), "conname" | "constraint_name");
            match value {
                Sought::Oid(oid) => {
                    ids.extend(super::not_null::table_of(self.catalog, *oid).map(|table| table.id))
                }
                Sought::Name(name) if may_name_them && name.contains(catalog::not_null::SUFFIX) => {
                    return None;
                }
                Sought::Prefix(_) if may_name_them => return None,
                _ => {}
            }
            ids.extend(self.of_value(self.lead(*column)?, value)?);
        }
        Some(ids)
    }

    fn of_value(&self, lead: Lead, value: &Sought) -> Option<Vec<u32>> {
        let name = match value {
            Sought::Name(name) => Some(Name::Whole(name)),
            Sought::Prefix(prefix) => Some(Name::Prefix(prefix)),
            Sought::Oid(_) | Sought::Letter(_) => None,
        };
        Some(match (lead, value) {
            (Lead::Holder, Sought::Oid(oid)) => vec![*oid],
            (Lead::Type, Sought::Oid(oid)) => Vec::from_iter(table_of_type(*oid)),
            (Lead::Part, Sought::Oid(oid)) => self.with_part(*oid),
            (Lead::NamedOrOther, Sought::Oid(oid)) if !self.is_of_relation(*oid) => return None,
            (Lead::Named | Lead::NamedOrOther, Sought::Oid(oid)) => self.with_users(self.with_part(*oid)),
            (Lead::Name, _) => self.called(name?),
            (Lead::NamedName, _) => self.with_users(self.called(name?)),
            (Lead::ConstraintName, Sought::Name(own)) => {
                self.called(name?).into_iter().chain(table_of_not_null(own)).collect()
            }
            (Lead::TypeName, _) => self.of_type_name(name?)?,
            // The row type of a table is composite, and its array type a base type.
            (Lead::TypeKind, Sought::Letter(kind)) if !b"bc".contains(kind) => Vec::new(),
            (Lead::Schema, _) => self.schemas(value).into_iter().flat_map(|id| self.in_schema(id)).collect(),
            _ => return None,
        })
    }

    fn with_part(&self, oid: u32) -> Vec<u32> {
        let (snapshot, database) = (&self.catalog.snapshot, self.catalog.database_id);
        let of_parts = [Some(oid), key_oids::index_of(oid)]
            .into_iter()
            .flatten()
            .flat_map(|oid| snapshot.tables_with_part(database, oid));
        of_parts.chain([oid]).chain(table_of_type(oid)).collect()
    }

    /// Whether an OID is that of a stored relation, or of one of its indexes or constraints.
    fn is_of_relation(&self, oid: u32) -> bool {
        let snapshot = &self.catalog.snapshot;
        snapshot.loaded(oid).is_some_and(|entry| entry.is_relation())
            || snapshot.table_of_element(key_oids::index_of(oid).unwrap_or(oid)).is_some()
    }

    fn with_users(&self, ids: Vec<u32>) -> Vec<u32> {
        ids.into_iter()
            .flat_map(|id| self.catalog.snapshot.relations_using(id).into_iter().chain([id]))
            .collect()
    }

    fn called(&self, name: Name<'_>) -> Vec<u32> {
        let computed = definition::all(self.catalog.postgres_version())
            .iter()
            .filter(|own| name.admits(&own.table.name))
            .map(|own| own.table.oid);
        computed.chain(self.catalog.snapshot.relations_called(self.catalog.database_id, name)).collect()
    }

    /// The array type of a table has its name behind underscores.
    fn of_type_name(&self, name: Name<'_>) -> Option<Vec<u32>> {
        let (snapshot, database) = (&self.catalog.snapshot, self.catalog.database_id);
        match name {
            Name::Prefix(own) if own.bytes().all(|byte| byte == b'_') => None,
            Name::Prefix(own) => Some(stems(own).flat_map(|own| self.called(Name::Prefix(own))).collect()),
            Name::Whole(own) if self.is_loaded => {
                Some(stems(own).flat_map(|own| self.called(Name::Whole(own))).collect())
            }
            Name::Whole(own) => {
                let in_schema = |schema| {
                    stems(own).filter_map(move |own| Some(snapshot.relation(database, schema, own)?.id))
                };
                Some(snapshot.schemas(database).map(|(id, _)| id).flat_map(in_schema).collect())
            }
        }
    }

    fn schemas(&self, value: &Sought) -> Vec<u32> {
        match value {
            Sought::Oid(oid) => vec![*oid],
            Sought::Name(name) => Vec::from_iter(names::schema_oid(self.catalog, name)),
            Sought::Prefix(prefix) => {
                let stored = self
                    .catalog
                    .snapshot
                    .schemas(self.catalog.database_id)
                    .map(|(id, schema)| (id, schema.name.as_str()));
                stored
                    .chain(names::VIRTUAL_SCHEMAS)
                    .filter(|(_, name)| name.starts_with(&**prefix))
                    .map(|(id, _)| id)
                    .collect()
            }
            Sought::Letter(_) => Vec::new(),
        }
    }

    fn in_schema(&self, id: u32) -> Vec<u32> {
        let snapshot = &self.catalog.snapshot;
        if snapshot.schema_by_id(id).is_some_and(|schema| schema.database_id == self.catalog.database_id) {
            return snapshot.in_schema(id).map(|entry| entry.id).collect();
        }
        let computed = definition::all(self.catalog.postgres_version())
            .iter()
            .filter(|own| names::virtual_schema_oid(&own.table.schema) == id);
        computed.map(|own| own.table.oid).collect()
    }

    fn schema_of(&self, id: u32) -> Option<u32> {
        match definition::by_oid(self.catalog.postgres_version(), id) {
            Some(computed) => Some(names::virtual_schema_oid(&computed.table.schema)),
            None => self.catalog.snapshot.entry(id)?.schema_id(),
        }
    }
}

/// The table whose row type, or its array type, has this OID.
fn table_of_type(oid: u32) -> Option<u32> {
    TypeId(oid).catalog_type()?.table_id()
}

/// The name of such a constraint holds the ids of the schema, the table and the column.
fn table_of_not_null(name: &str) -> Option<u32> {
    name.strip_suffix("_not_null")?.split('_').nth(1)?.parse().ok()
}
