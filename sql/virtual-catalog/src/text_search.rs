//! pg_ts_config and its kin.

use super::definition::{Rows, attnum, row};
use catalog::reserved::PG_CATALOG_OID;
use catalog::search::{DictionaryOption, SearchObject};
use datum::TypeId as T;
use datum::extensions::unaccent;
use datum::functions::string_any::quote_ident;
use datum::search::{PARSER, Template, UNACCENT_DICTIONARY};
use planner::parse::literals::{quoted, search_objects_in};
use tables::SessionCatalog;
use tables::snapshot::default_oid;

const PG_PROC: u32 = 1255;
const PG_CLASS: u32 = 1259;
const PG_ATTRDEF: u32 = 2604;
const PG_CONSTRAINT: u32 = 2606;
const PG_NAMESPACE: u32 = 2615;
const PG_REWRITE: u32 = 2618;
const PG_EXTENSION: u32 = 3079;
const PG_TS_DICT: u32 = 3600;
const PG_TS_PARSER: u32 = 3601;
const PG_TS_CONFIG: u32 = 3602;
const PG_TS_TEMPLATE: u32 = 3764;

const PARSER_COMMENT: &str = "default word parser";

fn all(catalog: &SessionCatalog, kind: T) -> impl Iterator<Item = SearchObject> {
    catalog.search_objects(|_, _| true).into_iter().filter(move |own| own.reg_type() == kind)
}

fn class_of(object: &SearchObject) -> u32 {
    if object.reg_type() == T::REGCONFIG { PG_TS_CONFIG } else { PG_TS_DICT }
}

/// `None`: the database lacks its extension.
fn schema_of(catalog: &SessionCatalog, template: Template) -> Option<u32> {
    match template {
        Template::Unaccent => catalog.extension(unaccent::NAME).map(|extension| extension.schema_id),
        Template::Simple | Template::Snowball => Some(PG_CATALOG_OID),
    }
}

fn comment_of(template: Template) -> Option<&'static str> {
    match template {
        Template::Simple => Some("simple dictionary: just lower case and check for stopword"),
        Template::Snowball => Some("snowball stemmer"),
        Template::Unaccent => None,
    }
}

pub fn pg_ts_config(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for own in all(catalog, T::REGCONFIG) {
        row!(rows, { oid: own.oid, cfgname: own.name, cfgnamespace: own.schema_id, cfgowner: own.owner, cfgparser: PARSER.0 });
    }
}

pub fn pg_ts_config_map(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for own in all(catalog, T::REGCONFIG) {
        for of_type in own.mappings.chunk_by(|a, b| a.token_type == b.token_type) {
            for (mapping, number) in of_type.iter().zip(1_i32..) {
                let token_type = mapping.token_type.cast_signed();
                row!(rows, { mapcfg: own.oid, maptokentype: token_type, mapseqno: number, mapdict: mapping.dictionary });
            }
        }
    }
}

pub fn pg_ts_dict(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let written = |DictionaryOption { name, value }: &DictionaryOption| {
        let value = if value.parse::<u32>().is_ok() { value.clone() } else { quoted(value) };
        format!("{} = {value}", quote_ident(name))
    };
    for own in all(catalog, T::REGDICTIONARY) {
        let options = own.options.iter().map(written).reduce(|first, next| format!("{first}, {next}"));
        row!(rows, {
            oid: own.oid, dictname: own.name, dictnamespace: own.schema_id, dictowner: own.owner, dicttemplate: own.template,
            dictinitoption: options,
        });
    }
}

pub fn pg_ts_parser(rows: &mut Rows<'_>) {
    row!(rows, { oid: PARSER.0, prsname: PARSER.1, prsnamespace: PG_CATALOG_OID });
}

pub fn pg_ts_template(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for template in Template::ALL {
        if let Some(schema_id) = schema_of(catalog, template) {
            row!(rows, { oid: template as u32, tmplname: template.name(), tmplnamespace: schema_id });
        }
    }
}

/// `pg_ts_config_is_visible` and its kin.
pub fn is_visible(catalog: &SessionCatalog, function: &str, oid: u32) -> Option<bool> {
    match function {
        "pg_ts_parser_is_visible" => (oid == PARSER.0).then_some(true),
        "pg_ts_template_is_visible" => {
            let schema = catalog.snapshot.schema_name(schema_of(catalog, Template::by_oid(oid)?)?)?;
            Some(catalog.schemas(true).contains(&schema))
        }
        _ => catalog.search_object(oid).map(|own| catalog.is_search_object_visible(&own)),
    }
}

/// `obj_description`, for one of the catalogs of this module.
pub fn comment(catalog: &SessionCatalog, listed_in: &str, oid: u32) -> Option<String> {
    match listed_in {
        "pg_ts_parser" => (oid == PARSER.0).then(|| PARSER_COMMENT.to_owned()),
        "pg_ts_template" => comment_of(Template::by_oid(oid)?).map(str::to_owned),
        _ => catalog.search_object(oid)?.comment,
    }
}

/// `pg_describe_object`, likewise.
pub fn describe(catalog: &SessionCatalog, listed_in: &str, oid: u32) -> Option<String> {
    match listed_in {
        "pg_ts_parser" => (oid == PARSER.0).then(|| format!("text search parser \"{}\"", PARSER.1)),
        "pg_ts_template" => {
            Template::by_oid(oid).map(|template| format!("text search template {}", template.name()))
        }
        _ => catalog.search_object(oid).map(|own| catalog.describe_search_object(&own)),
    }
}

pub fn pg_description(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let selected = rows.selected.clone();
    for own in catalog
        .search_objects(|oid, name| selected.has_row(oid, name))
        .iter()
        .filter(|own| own.comment.is_some())
    {
        row!(rows, { objoid: own.oid, classoid: class_of(own), description: own.comment.as_ref() });
    }
    row!(rows, { objoid: PARSER.0, classoid: PG_TS_PARSER, description: PARSER_COMMENT });
    for template in Template::ALL.into_iter().filter(|template| comment_of(*template).is_some()) {
        row!(rows, { objoid: template as u32, classoid: PG_TS_TEMPLATE, description: comment_of(template) });
    }
}

/// By these pg_dump creates an object before what uses it, and leaves those of unaccent to that extension.
pub fn pg_depend(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    if let Some(extension) = catalog.extension(unaccent::NAME) {
        for (class, oid) in [(PG_TS_DICT, UNACCENT_DICTIONARY), (PG_TS_TEMPLATE, Template::Unaccent as u32)] {
            row!(rows, { classid: class, objid: oid, refclassid: PG_EXTENSION, refobjid: extension.oid, deptype: b'e' });
        }
    }

    let own = catalog.own_search_objects();
    let dictionaries = || own.iter().map(|own| own.oid).chain([UNACCENT_DICTIONARY]);
    for object in own {
        let asked = dictionaries().filter(|oid| object.asks(*oid)).map(|oid| (PG_TS_DICT, oid));
        let template =
            (object.template == Template::Unaccent as u32).then_some((PG_TS_TEMPLATE, object.template));
        for (class, oid) in asked.chain(template).chain([(PG_NAMESPACE, object.schema_id)]) {
            row!(rows, { classid: class_of(object), objid: object.oid, refclassid: class, refobjid: oid, deptype: b'n' });
        }
    }
    if !own.is_empty() {
        depend_tables(rows, catalog, own);
        depend_routines(rows, catalog, own);
    }
}

fn depend_routines(rows: &mut Rows<'_>, catalog: &SessionCatalog, own: &[SearchObject]) {
    for routine in catalog.snapshot.routines(catalog.database_id) {
        let named: Vec<u32> = routine.descriptor.bound_texts().flat_map(search_objects_in).collect();
        for object in own.iter().filter(|object| named.contains(&object.oid)) {
            row!(rows, { classid: PG_PROC, objid: routine.id, refclassid: class_of(object), refobjid: object.oid, deptype: b'n' });
        }
    }
}

fn depend_tables(rows: &mut Rows<'_>, catalog: &SessionCatalog, own: &[SearchObject]) {
    for (id, table) in rows.selected.tables_and_views(catalog) {
        let mut depends = |class: u32, oid: u32, column: u32, sql: &str| {
            let named = search_objects_in(sql);
            for object in own.iter().filter(|object| named.contains(&object.oid)) {
                row!(rows, {
                    classid: class, objid: oid, objsubid: i32::from(attnum(column)), refclassid: class_of(object),
                    refobjid: object.oid, deptype: b'n',
                });
            }
        };
        for column in table.visible_columns() {
            column.default_sql.iter().for_each(|sql| depends(PG_ATTRDEF, default_oid(id, column.id), 0, sql));
            column.generated_sql.iter().for_each(|sql| depends(PG_CLASS, id, column.id, sql));
        }
        table.checks.iter().for_each(|check| depends(PG_CONSTRAINT, check.oid, 0, &check.check_sql));
        for index in &table.indexes {
            index.expressions().for_each(|expression| depends(PG_CLASS, index.oid, 0, &expression.sql));
        }
        table.view.iter().for_each(|view| depends(PG_REWRITE, view.rule_oid, 0, &view.sql));
    }
}
