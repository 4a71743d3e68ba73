//! Publications in `pg_catalog` and `meridian_catalog`.

use super::definition::{IntoDatum, Rows, attnum, int2_vector, row};
use catalog::TableDescriptor;
use catalog::publication::{ListedTable, Publication, RegionFilter};
use catalog::trigger::Operation;
use datum::functions::string_any::{quote_ident, quote_literal};
use datum::{Datum, DatumError, TypeId};
use planner::bind::Style;
use planner::bind::index::shown;
use std::collections::BTreeSet;
use tables::SessionCatalog;

pub const PG_PUBLICATION: u32 = 6104;
const PG_PUBLICATION_REL: u32 = 6106;
const PG_PUBLICATION_NAMESPACE: u32 = 6237;
const PG_CLASS: u32 = 1259;
const PG_NAMESPACE: u32 = 2615;

pub fn all(catalog: &SessionCatalog) -> &[Publication] {
    catalog.snapshot.publications(catalog.database_id)
}

pub fn by_oid(catalog: &SessionCatalog, oid: u32) -> Option<&Publication> {
    all(catalog).iter().find(|own| own.oid == oid)
}

/// `meridian_catalog.publications`.
pub fn residency(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for own in all(catalog) {
        row!(rows, { name: &own.name, region: Some(&own.region).filter(|name| !name.is_empty()), may_export: own.may_export });
    }
}

pub fn pg_publication(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for own in all(catalog) {
        row!(rows, {
            oid: own.oid, pubname: &own.name, pubowner: own.owner, puballtables: own.is_for_all_tables,
            pubinsert: own.publishes(Operation::Insert), pubupdate: own.publishes(Operation::Update),
            pubdelete: own.publishes(Operation::Delete), pubtruncate: own.publishes(Operation::Truncate),
            pubviaroot: own.is_via_root, pubgencols: b'n',
        });
    }
}

pub fn pg_publication_namespace(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for own in all(catalog) {
        for (schema_id, oid) in &own.schemas {
            row!(rows, { oid: *oid, pnpubid: own.oid, pnnspid: *schema_id });
        }
    }
}

pub fn pg_publication_rel(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for own in all(catalog) {
        for (id, listed) in &own.tables {
            let Some(table) = catalog.snapshot.table(*id) else { continue };
            row!(rows, {
                oid: listed.oid, prpubid: own.oid, prrelid: *id,
                prqual: declared_filter(catalog, &table.descriptor, listed), prattrs: column_list(listed),
            });
        }
    }
}

pub fn pg_publication_tables(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let tables = catalog.snapshot.permanent_tables(catalog.database_id);
    for own in all(catalog) {
        for (id, table) in own.named_tables(&tables) {
            let columns = shown_columns(catalog, own, id, table);
            let names: Vec<Datum> = columns.map(|column| Datum::text(&column.name)).collect();
            row!(rows, {
                pubname: &own.name, schemaname: catalog.snapshot.schema_name(table.schema_id), tablename: &table.name,
                attnames: (!names.is_empty()).then(|| Datum::array(TypeId::NAME, names)),
                rowfilter: effective_filter(catalog, own, id, table).map(|sql| catalog.name_types(&sql).into_owned()),
            });
        }
    }
}

/// The columns of a table that `pg_publication_tables` lists. PostgreSQL 15 includes generated ones, which it does not publish either.
fn shown_columns<'t>(
    catalog: &SessionCatalog,
    publication: &Publication,
    id: u32,
    table: &'t TableDescriptor,
) -> impl Iterator<Item = &'t catalog::ColumnDescriptor> + use<'t> {
    let list = publication.restriction(id, table).map(|listed| listed.column_ids.clone()).unwrap_or_default();
    let shows_generated = !catalog.postgres_version().is_18();
    let parent = table.parent_id().and_then(|id| catalog.snapshot.table(id)).map(|parent| parent.descriptor);
    let has_hidden = publication.has_hidden_columns;
    table.columns.iter().filter(|column| column.is_public()).filter(move |column| match list.is_empty() {
        true if column.hidden => {
            has_hidden && catalog::publication::is_publishable_hidden(table, parent.as_deref(), column)
        }
        true => shows_generated || column.generated_sql.is_none(),
        false => list.contains(&column.id),
    })
}

/// The rows of `pg_get_publication_tables` for the named publications, as an array of records.
pub fn tables_of(catalog: &SessionCatalog, names: &[Datum]) -> Result<Datum, DatumError> {
    let tables = catalog.snapshot.permanent_tables(catalog.database_id);
    let mut found = Vec::new();
    for name in names.iter().map(|name| name.as_str().unwrap_or_default()) {
        let missing = || DatumError::UndefinedObject(format!("publication \"{name}\" does not exist"));
        let own = all(catalog).iter().find(|own| own.name == name).ok_or_else(missing)?;
        found.extend(own.named_tables(&tables).into_iter().map(|(id, table)| (own, id, table)));
    }

    // A partition is left out if another of the publications names its changes by an ancestor.
    let listed: std::collections::BTreeSet<u32> = found.iter().map(|(_, id, _)| *id).collect();
    let parent_of = |id: &u32| catalog.snapshot.table(*id)?.descriptor.parent_id();
    found.retain(|(_, id, _)| {
        !std::iter::successors(parent_of(id), parent_of).any(|above| listed.contains(&above))
    });

    let records = found.into_iter().map(|(own, id, table)| {
        let filter = effective_filter(catalog, own, id, table).into_datum();
        let fields = if catalog.postgres_version().is_18() {
            let numbers = shown_columns(catalog, own, id, table).map(|column| attnum(column.id));
            vec![Datum::Oid(own.oid), Datum::Oid(id), int2_vector(numbers), filter]
        } else {
            vec![Datum::Oid(id), own.restriction(id, table).and_then(column_list).into_datum(), filter]
        };
        Datum::Record(fields.into())
    });
    Ok(Datum::array(TypeId::RECORD, records.collect()))
}

fn column_list(listed: &ListedTable) -> Option<Datum> {
    (!listed.column_ids.is_empty()).then(|| int2_vector(listed.column_ids.iter().copied().map(attnum)))
}

fn declared_filter(
    catalog: &SessionCatalog,
    table: &TableDescriptor,
    listed: &ListedTable,
) -> Option<String> {
    Some(shown(catalog, table, &listed.filter()?, Style::Plain))
}

/// The condition of a subscriber's initial copy. It includes the region, so that the copy agrees with the stream.
fn effective_filter(
    catalog: &SessionCatalog,
    publication: &Publication,
    id: u32,
    table: &TableDescriptor,
) -> Option<String> {
    let declared =
        publication.restriction(id, table).and_then(|listed| declared_filter(catalog, table, listed));
    let (column, regions) =
        match publication.region_filter(catalog.snapshot.database_by_id(table.database_id)?, table) {
            RegionFilter::All => return declared,
            RegionFilter::Nothing => return Some("false".to_owned()),
            RegionFilter::Column(id, regions) => (quote_ident(&table.column(id)?.name), regions),
        };

    let tests: Vec<String> =
        regions.iter().map(|region| format!("{column} = {}", quote_literal(region))).collect();
    let in_region = format!("({})", tests.join(" OR "));
    Some(match declared {
        Some(declared) => format!("({in_region} AND ({declared}))"),
        None => in_region,
    })
}

/// pg_dump orders the statements of a publication by these rows.
pub fn pg_depend(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let mut add = |(class, oid): (u32, u32), (on_class, on_oid): (u32, u32), column_id: u32| {
        row!(rows, {
            classid: class, objid: oid, refclassid: on_class, refobjid: on_oid, refobjsubid: i32::from(attnum(column_id)),
            deptype: if column_id == 0 { b'a' } else { b'n' },
        });
    };

    for own in all(catalog) {
        for (schema_id, oid) in &own.schemas {
            add((PG_PUBLICATION_NAMESPACE, *oid), (PG_PUBLICATION, own.oid), 0);
            add((PG_PUBLICATION_NAMESPACE, *oid), (PG_NAMESPACE, *schema_id), 0);
        }
        for (table_id, listed) in &own.tables {
            add((PG_PUBLICATION_REL, listed.oid), (PG_PUBLICATION, own.oid), 0);
            for column_id in listed.used_column_ids().chain([0]).collect::<BTreeSet<u32>>() {
                add((PG_PUBLICATION_REL, listed.oid), (PG_CLASS, *table_id), column_id);
            }
        }
    }
}

pub fn pg_description(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for own in all(catalog).iter().filter(|own| own.comment.is_some()) {
        row!(rows, { objoid: own.oid, classoid: PG_PUBLICATION, description: own.comment.as_ref() });
    }
}
