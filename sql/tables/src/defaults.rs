//! The relations that stored defaults name, and those that checks and statistics objects name.
//!
//! A default is stored as text, but it means one sequence whoever inserts: neither the search path nor the USAGE of a schema has a
//! say. So the text names the sequence with its schema, except that SERIAL leaves `public` out. Release 0.1 stored names as they
//! were written; those are looked up along the search path, and then in the whole database if only one has the name.
//!
//! Other relations, and the sequences of other expressions, stand there by their OIDs (`planner::bind::literals`).

use crate::SessionCatalog;
use crate::names;
use catalog::{ColumnDescriptor, Feature};
use planner::parse::stored::rename_relations;

/// Release 0.8 would show and dump them as numbers.
pub const OIDS_IN_TEXT: Feature = Feature::Of0_9("OIDs in stored expressions");

/// The sequence that `text` means in the default of `column`.
pub fn sequence(catalog: &SessionCatalog, column: &ColumnDescriptor, text: &str) -> Option<u32> {
    let snapshot = &catalog.snapshot;
    let (schema, name) = names::split_relation(text).filter(|_| text.parse::<u32>().is_err())?;

    let owned = snapshot
        .sequence(column.owned_sequence)
        .filter(|(_, s)| s.name == name)
        .map(|_| column.owned_sequence);
    let in_schema = |schema: &String| {
        let (schema_id, _) = snapshot.schema(catalog.database_id, schema)?;
        let id = snapshot.relation(catalog.database_id, schema_id, &name)?.id;
        snapshot.sequence(id).map(|_| id)
    };
    let anywhere = || {
        // The search needs the whole database, and what is still to be loaded may make it needless.
        snapshot.check_answered().ok()?;
        let mut found = catalog.sequences().filter(|(_, s)| s.name == name).map(|(id, _)| id);
        found.next().filter(|_| found.next().is_none())
    };
    match &schema {
        Some(schema) => in_schema(schema).or(owned),
        None => owned.or_else(|| catalog.schemas(true).iter().find_map(in_schema)).or_else(anywhere),
    }
}

/// The tables, views and sequences that a text names by their OIDs.
fn by_oid(catalog: &SessionCatalog, sql: &str) -> Vec<u32> {
    let is_relation = |id: &u32| catalog.snapshot.entry(*id).is_some_and(|entry| entry.is_relation());
    let mut ids = Vec::new();
    rename_relations(sql, |text| {
        ids.extend(text.parse::<u32>().ok().filter(is_relation));
        None
    });
    ids
}

/// All relations that the default of a column names.
pub fn relations(catalog: &SessionCatalog, column: &ColumnDescriptor) -> Vec<u32> {
    let mut ids = by_oid(catalog, column.default_sql.as_deref().unwrap_or_default());
    renamed(catalog, column, |id| {
        ids.push(id);
        None
    });
    ids
}

/// The default of a column with other names for its sequences.
pub fn renamed(
    catalog: &SessionCatalog,
    column: &ColumnDescriptor,
    mut name: impl FnMut(u32) -> Option<String>,
) -> Option<String> {
    Some(rename_relations(column.default_sql.as_ref()?, |text| name(sequence(catalog, column, text)?)))
}

/// As `relations`, for another expression of a table or a domain that lies in the schema `home`.
pub fn relations_in(catalog: &SessionCatalog, home: u32, sql: &str) -> Vec<u32> {
    let mut ids = by_oid(catalog, sql);
    renamed_in(catalog, home, sql, |id| {
        ids.push(id);
        None
    });
    ids
}

/// As `renamed`, for such an expression. A sequence has no schema there only if the same statement has made it, in `home`.
pub fn renamed_in(
    catalog: &SessionCatalog,
    home: u32,
    sql: &str,
    mut new_name: impl FnMut(u32) -> Option<String>,
) -> String {
    let snapshot = &catalog.snapshot;
    rename_relations(sql, |text| {
        let (schema, name) = names::split_relation(text).filter(|_| text.parse::<u32>().is_err())?;
        let schema_id = match schema {
            Some(schema) => snapshot.schema(catalog.database_id, &schema)?.0,
            None => home,
        };

        let id = snapshot.relation(catalog.database_id, schema_id, &name)?.id;
        snapshot.sequence(id).and_then(|_| new_name(id))
    })
}

/// `schema.name` of a sequence.
pub fn qualified(catalog: &SessionCatalog, id: u32) -> Option<String> {
    let (_, sequence) = catalog.snapshot.sequence(id)?;
    Some(names::qualified(&catalog.snapshot.schema_name(sequence.schema_id)?, &sequence.name))
}
