//! `pg_statistic_ext`, and the functions that print what CREATE STATISTICS has defined.

use super::definition::{Rows, attnum, int2_vector, row};
use super::names;
use super::print::shown_key;
use super::selection::Selection;
use catalog::statistics_object::{KINDS, StatisticsObject};
use catalog::{IndexColumn, TableDescriptor};
use datum::functions::string_any::quote_ident;
use datum::{Datum, TypeId};
use planner::bind::Style;
use planner::parse::ddl::ObjectName;
use tables::SessionCatalog;

/// The kind that every object with an expression has.
const OF_EXPRESSIONS: u8 = b'e';

const PG_STATISTIC_EXT: u32 = 3381;

/// Each with the id and the descriptor of its table.
fn all<'c>(
    selected: &Selection,
    catalog: &'c SessionCatalog,
) -> impl Iterator<Item = (u32, &'c TableDescriptor, &'c StatisticsObject)> + use<'c> {
    selected
        .tables_and_views(catalog)
        .flat_map(|(id, table)| table.statistics_objects().map(move |object| (id, &**table, object)))
}

fn find(catalog: &SessionCatalog, oid: u32) -> Option<(u32, &TableDescriptor, &StatisticsObject)> {
    all(&Selection::of_part(catalog, oid), catalog).find(|(.., object)| object.oid == oid)
}

fn shown<'k>(
    catalog: &SessionCatalog,
    table: &TableDescriptor,
    keys: impl Iterator<Item = &'k IndexColumn>,
) -> String {
    let keys: Vec<String> = keys.map(|key| shown_key(catalog, table, key, Style::Pretty)).collect();
    catalog.qualify_functions(&catalog.name_types(&keys.join(", ")))
}

pub fn pg_statistic_ext(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, table, object) in all(&rows.selected, catalog) {
        let (columns, computed) =
            object.keys.split_at(object.keys.partition_point(|key| key.expression.is_none()));
        let expressions = (!computed.is_empty()).then(|| shown(catalog, table, computed.iter()));
        let kinds = object.kinds.bytes().chain(expressions.is_some().then_some(OF_EXPRESSIONS));
        row!(rows, {
            oid: object.oid, stxrelid: id, stxname: &object.name, stxnamespace: table.schema_id, stxowner: table.owner,
            stxstattarget: Some(object.target).filter(|target| *target >= 0 || !catalog.postgres_version().is_18()),
            stxkeys: int2_vector(columns.iter().map(|key| attnum(key.column_id))),
            stxkind: Datum::array(TypeId::CHAR, kinds.map(Datum::Char).collect()), stxexprs: expressions,
        });
    }
}

pub fn pg_description(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (.., object) in all(&rows.selected, catalog).filter(|(.., object)| object.comment.is_some()) {
        row!(rows, { objoid: object.oid, classoid: PG_STATISTIC_EXT, description: object.comment.as_ref() });
    }
}

/// `obj_description`.
pub fn comment(catalog: &SessionCatalog, oid: u32) -> Option<String> {
    find(catalog, oid)?.2.comment.clone()
}

/// `pg_get_statisticsobjdef_columns`.
pub fn columns(catalog: &SessionCatalog, oid: u32) -> Option<String> {
    let (_, table, object) = find(catalog, oid)?;
    Some(shown(catalog, table, object.keys.iter()))
}

/// `pg_get_statisticsobjdef`.
pub fn definition(catalog: &SessionCatalog, oid: u32) -> Option<String> {
    let (id, table, object) = find(catalog, oid)?;
    let named: Vec<&str> = KINDS
        .into_iter()
        .filter(|(_, letter)| object.kinds.contains(*letter))
        .map(|(name, _)| name)
        .collect();
    let kinds = if (1..KINDS.len()).contains(&named.len()) {
        format!(" ({})", named.join(", "))
    } else {
        String::new()
    };
    Some(format!(
        "CREATE STATISTICS {}.{}{kinds} ON {} FROM {}",
        quote_ident(&catalog.snapshot.schema_name(table.schema_id)?),
        quote_ident(&object.name),
        shown(catalog, table, object.keys.iter()),
        names::relation_name(catalog, id)?,
    ))
}

/// `pg_statistics_obj_is_visible`.
pub fn is_visible(catalog: &SessionCatalog, oid: u32) -> Option<bool> {
    let (id, _, object) = find(catalog, oid)?;
    let name = ObjectName { database: None, schema: None, name: object.name.clone(), at: 0, only: false };
    Some(catalog.find_statistics(&name).ok()? == Some((id, oid)))
}
