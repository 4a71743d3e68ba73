//! The SQL standard's views of the catalog. They show what the current role owns or has a privilege on.

use super::definition::{self, Definition, Rows, count, row};
use super::{names, print, privileges, relations, roles, user_types, views};
use catalog::descriptor::privilege;
use catalog::foreign_key::Timing;
use catalog::rights::{self, Need};
use catalog::{ColumnDescriptor, TableDescriptor};
use datum::{SqlType, TypeId as T};
use tables::SessionCatalog;

const YES: &str = "YES";
const NO: &str = "NO";
/// Bytes of a value of a type without a limit.
const OCTETS_MAX: i32 = 1 << 30;
/// Bytes of the longest character of UTF-8.
const OCTETS_OF_CHARACTER: i32 = 4;
/// What the header of a varying value adds to its length in a modifier.
const MODIFIER_HEADER: i32 = 4;

pub fn yes(b: bool) -> &'static str {
    if b { YES } else { NO }
}
/// Whether the role may see a table.
pub fn is_seen(catalog: &SessionCatalog, id: u32) -> bool {
    privileges::on_column(catalog, catalog.user_id, id, rights::ANY_COLUMN, (privilege::TABLE_ALL, false))
        == Some(true)
}

fn is_column_seen(catalog: &SessionCatalog, table: &TableDescriptor, column_id: u32) -> bool {
    let table = rights::Object::table(table);
    catalog.may(Need::Own(table)).is_ok()
        || catalog.may(Need::Any(table.column(column_id), privilege::COLUMN_ALL)).is_ok()
}
/// Tables and views that the role may see, with the name of their schema. The standard knows no materialised views.
pub fn seen_tables<'c>(
    rows: &Rows<'_>,
    catalog: &'c SessionCatalog,
) -> impl Iterator<Item = (String, &'c TableDescriptor)> + use<'c> {
    seen_with_ids(rows, catalog).map(|(_, schema, t)| (schema, t))
}
fn seen_with_ids<'c>(
    rows: &Rows<'_>,
    catalog: &'c SessionCatalog,
) -> impl Iterator<Item = (u32, String, &'c TableDescriptor)> + use<'c> {
    rows.selected.tables_and_views(catalog).filter(|(_, t)| t.view.is_none() || t.is_plain_view()).filter_map(
        |(id, t)| {
            let schema = catalog.snapshot.schema_name(t.schema_id)?;
            is_seen(catalog, id).then_some((id, schema, &**t))
        },
    )
}

pub fn tables(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for d in rows.computed() {
        row!(rows, {
            table_catalog: &catalog.database, table_schema: &d.table.schema, table_name: &d.table.name,
            table_type: if d.kind == b'r' { "BASE TABLE" } else { "VIEW" }, is_insertable_into: NO, is_typed: NO,
        });
    }
    for (id, schema, t) in seen_with_ids(rows, catalog) {
        let (type_schema, type_name) = udt(catalog, T(t.of_type));
        row!(rows, {
            table_catalog: &catalog.database, table_schema: schema, table_name: &t.name, table_type: if t.view.is_some() { "VIEW" } else { "BASE TABLE" },
            is_insertable_into: yes(views::is_writable(catalog, id)), is_typed: yes(t.of_type != 0),
            user_defined_type_catalog: (t.of_type != 0).then_some(&catalog.database),
            user_defined_type_schema: type_schema, user_defined_type_name: type_name,
        });
    }
}

/// What the standard tells of a type.
#[derive(Default)]
pub struct Facets {
    pub characters: Option<i32>,
    pub octets: Option<i32>,
    pub precision: Option<i32>,
    pub radix: Option<i32>,
    pub scale: Option<i32>,
    pub datetime: Option<i32>,
}
pub fn facets(ty: SqlType) -> Facets {
    let number = |precision, radix, scale| Facets {
        precision: Some(precision),
        radix: Some(radix),
        scale,
        ..Facets::default()
    };
    let time = |default| Facets { datetime: Some(default), ..Facets::default() };
    match ty.id {
        T::INT2 => number(16, 2, Some(0)),
        T::INT4 => number(32, 2, Some(0)),
        T::INT8 => number(64, 2, Some(0)),
        T::FLOAT4 => number(24, 2, None),
        T::FLOAT8 => number(53, 2, None),
        T::NUMERIC if ty.typmod >= MODIFIER_HEADER => {
            let modifier = ty.typmod - MODIFIER_HEADER;
            number((modifier >> 16) & 0xFFFF, 10, Some(modifier & 0x7FF))
        }
        T::NUMERIC => Facets { radix: Some(10), ..Facets::default() },
        T::VARCHAR | T::BPCHAR if ty.typmod >= MODIFIER_HEADER => {
            let characters = ty.typmod - MODIFIER_HEADER;
            let octets = characters.checked_mul(OCTETS_OF_CHARACTER);
            Facets { characters: Some(characters), octets, ..Facets::default() }
        }
        T::TEXT | T::VARCHAR => Facets { octets: Some(OCTETS_MAX), ..Facets::default() },
        T::DATE => time(0),
        T::BIT | T::VARBIT if ty.typmod >= 0 => Facets { characters: Some(ty.typmod), ..Facets::default() },
        T::TIME | T::TIMETZ | T::TIMESTAMP | T::TIMESTAMPTZ => {
            time(if ty.typmod >= 0 { ty.typmod } else { 6 })
        }
        T::INTERVAL => {
            time(if ty.typmod >= 0 && ty.typmod & 0xFFFF != 0xFFFF { ty.typmod & 0xFFFF } else { 6 })
        }
        _ => Facets::default(),
    }
}

/// The functions by which PostgreSQL's views compute facets; `None`: the name is none of theirs, or the type lacks the facet.
pub fn facet(function: &str, ty: SqlType) -> Option<i32> {
    let all = facets(ty);
    match function {
        "_pg_char_max_length" => all.characters,
        "_pg_char_octet_length" => all.octets,
        "_pg_numeric_precision" => all.precision,
        "_pg_numeric_precision_radix" => all.radix,
        "_pg_numeric_scale" => all.scale,
        "_pg_datetime_precision" => all.datetime,
        _ => None,
    }
}

pub fn type_name(ty: T) -> String {
    if ty.element().is_some() && ty != T::INT2VECTOR && ty != T::OIDVECTOR {
        return "ARRAY".to_owned();
    }
    if ty.kind().is_some() || ty.is_of_extension() {
        return "USER-DEFINED".to_owned();
    }
    ty.to_string()
}
/// Schema and name in pg_type.
pub fn udt(catalog: &SessionCatalog, ty: T) -> (Option<String>, Option<String>) {
    if let Some(info) = ty.info() {
        let of_extension =
            ty.extension().and_then(|own| planner::CatalogView::extension_schema(catalog, own.name));
        return (of_extension.or(Some("pg_catalog".to_owned())), Some(info.name.to_owned()));
    }
    let Some((name, schema_id, _)) = user_types::identity(catalog, ty.element().unwrap_or(ty)) else {
        return (None, None);
    };
    (
        catalog.snapshot.schema_name(schema_id),
        Some(ty.element().map(|_| super::types::array_name(catalog, &name, schema_id)).unwrap_or(name)),
    )
}

/// Of the owned sequence of an identity column: start, increment, maximum, minimum, cycle.
fn identity(
    catalog: &SessionCatalog,
    c: &ColumnDescriptor,
) -> Option<(String, String, String, String, bool)> {
    let (_, s) = catalog.snapshot.sequence(c.owned_sequence).filter(|_| c.identity != 0)?;
    Some((s.start.to_string(), s.increment.to_string(), s.max.to_string(), s.min.to_string(), s.cycle))
}
pub fn columns(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for d in rows.computed() {
        system_columns(rows, catalog, d);
    }
    for (id, schema, t) in seen_with_ids(rows, catalog) {
        let assignable = views::assignable_columns(catalog, id).unwrap_or_default();
        // PostgreSQL tells attnum, with holes where columns were dropped.
        for c in t.visible_columns().filter(|c| is_column_seen(catalog, t, c.id)) {
            let value = user_types::domain_value(catalog, c.sql_type());
            let ty = value.unwrap_or(c).sql_type().declared();
            let (f, (domain_schema, domain_name)) =
                (facets(ty), value.map(|_| udt(catalog, T(c.domain_oid))).unwrap_or_default());
            let (sequence, kind) = (identity(catalog, c), relations::identity(catalog, t, c));
            let s = sequence.as_ref();
            let (udt_schema, udt_name) = udt(catalog, ty.id);
            let collation = catalog.collation_by_oid(
                c.collation_oid().filter(|oid| *oid != datum::collation::DEFAULT).unwrap_or(0),
            );
            let default = relations::shown_default(catalog, c)
                .map(|sql| catalog.qualify_functions(&catalog.name_types(&sql)));
            row!(rows, {
                table_catalog: &catalog.database, table_schema: &schema, table_name: &t.name, column_name: &c.name,
                ordinal_position: i32::from(definition::attnum(c.id)), column_default: default,
                is_nullable: yes(!t.refuses_null(c) && value.is_none_or(|value| !value.not_null)), data_type: type_name(ty.id),
                domain_catalog: value.map(|_| &catalog.database), domain_schema: domain_schema, domain_name: domain_name, character_maximum_length: f.characters,
                character_octet_length: f.octets, numeric_precision: f.precision, numeric_precision_radix: f.radix,
                numeric_scale: f.scale, datetime_precision: f.datetime, udt_catalog: &catalog.database,
                collation_catalog: collation.as_ref().map(|_| &catalog.database),
                collation_schema: collation.as_ref().map(|own| catalog.schema_of_collation(own)),
                collation_name: collation.map(|own| own.name),
                udt_schema: udt_schema, udt_name: udt_name, dtd_identifier: c.id.to_string(),
                is_self_referencing: NO, is_identity: yes(kind != 0),
                identity_generation: match kind { b'a' => Some("ALWAYS"), b'd' => Some("BY DEFAULT"), _ => None },
                identity_start: s.map(|s| &s.0), identity_increment: s.map(|s| &s.1), identity_maximum: s.map(|s| &s.2),
                identity_minimum: s.map(|s| &s.3), identity_cycle: yes(s.is_some_and(|s| s.4)),
                is_generated: if c.generated_sql.is_some() { "ALWAYS" } else { "NEVER" },
                generation_expression: print::generation(c), is_updatable: yes(assignable.contains(&c.id)),
            });
        }
    }
}
fn system_columns(rows: &mut Rows<'_>, catalog: &SessionCatalog, d: &Definition) {
    for (i, (name, ty)) in d.table.columns.iter().enumerate() {
        let f = facets(*ty);
        row!(rows, {
            table_catalog: &catalog.database, table_schema: &d.table.schema, table_name: &d.table.name,
            column_name: name, ordinal_position: i32::from(count(i + 1)), is_nullable: yes(!d.not_null[i]),
            data_type: type_name(ty.id), character_octet_length: f.octets, numeric_precision: f.precision,
            numeric_precision_radix: f.radix, numeric_scale: f.scale, datetime_precision: f.datetime,
            udt_catalog: &catalog.database, udt_schema: "pg_catalog", udt_name: ty.id.info().map(|i| i.name),
            dtd_identifier: (i + 1).to_string(), is_self_referencing: NO, is_identity: NO, identity_cycle: NO,
            is_generated: "NEVER", is_updatable: NO,
        });
    }
}

/// Which columns generated columns are computed from.
pub fn column_column_usage(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (schema, t) in seen_tables(rows, catalog) {
        for c in t.visible_columns() {
            let read = c.generated_sql.as_ref().map_or_else(Vec::new, |sql| relations::check_columns(t, sql));
            for column in read {
                row!(rows, {
                    table_catalog: &catalog.database, table_schema: &schema, table_name: &t.name,
                    column_name: &column.name, dependent_column: &c.name,
                });
            }
        }
    }
}

pub fn schemata(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (_, name, owner, _) in roles::schemas(catalog) {
        row!(rows, {
            catalog_name: &catalog.database, schema_name: name,
            schema_owner: names::role_name(&catalog.snapshot, owner),
        });
    }
}
pub fn sequences(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, s) in rows.selected.sequences(catalog) {
        let seen = privileges::on_relation(catalog, catalog.user_id, id, (privilege::SEQUENCE_ALL, false));
        // Those of identity columns are not shown, as in PostgreSQL.
        let table = catalog.snapshot.table(s.owned_by_table);
        let of_identity =
            table.is_some_and(|t| t.descriptor.column(s.owned_by_column).is_some_and(|c| c.identity != 0));
        if seen != Some(true) || of_identity {
            continue;
        }
        let ty = relations::sequence_type(s);
        row!(rows, {
            sequence_catalog: &catalog.database, sequence_schema: catalog.snapshot.schema_name(s.schema_id),
            sequence_name: &s.name, data_type: type_name(ty), numeric_precision: facets(SqlType::new(ty, -1)).precision,
            numeric_precision_radix: 2, numeric_scale: 0, start_value: s.start.to_string(),
            minimum_value: s.min.to_string(), maximum_value: s.max.to_string(), increment: s.increment.to_string(),
            cycle_option: yes(s.cycle),
        });
    }
}

/// The NOT NULL constraints of a table with their columns. PostgreSQL 15 makes up their names.
fn not_nulls<'t>(catalog: &SessionCatalog, t: &'t TableDescriptor) -> Vec<(String, &'t ColumnDescriptor)> {
    if catalog.postgres_version().is_18() {
        return super::not_null::of_table(catalog, t).into_iter().map(|own| (own.name, own.column)).collect();
    }
    let id = catalog.snapshot.relation(t.database_id, t.schema_id, &t.name).map_or(0, |e| e.id);
    let columns = t.visible_columns().filter(|c| c.not_null);
    columns.map(|c| (format!("{}_{id}_{}_not_null", t.schema_id, c.id), c)).collect()
}
/// The standard knows no exclusion constraints.
fn standard_keys(table: &TableDescriptor) -> impl Iterator<Item = &catalog::IndexDescriptor> {
    relations::key_constraints(table).filter(|index| !index.is_declared_exclusion())
}
pub fn table_constraints(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let said = |holds: bool| if holds { YES } else { NO };
    for (schema, t) in seen_tables(rows, catalog) {
        let keys = standard_keys(t).map(|i| match t.is_primary_key(i) {
            true => (i.name.clone(), "PRIMARY KEY", None, i.timing()),
            false => (i.name.clone(), "UNIQUE", Some(said(!i.nulls_not_distinct)), i.timing()),
        });
        let checks = t.declared_checks().map(|c| (c.name.clone(), "CHECK", None, Timing::NotDeferrable));
        let not_null =
            not_nulls(catalog, t).into_iter().map(|(name, _)| (name, "CHECK", None, Timing::NotDeferrable));
        for (name, kind, nulls_distinct, timing) in keys.chain(checks).chain(not_null) {
            let is_enforced = !t.checks.iter().any(|check| check.not_enforced && check.name == name);
            row!(rows, {
                constraint_catalog: &catalog.database, constraint_schema: &schema, constraint_name: name,
                table_catalog: &catalog.database, table_schema: &schema, table_name: &t.name, constraint_type: kind,
                is_deferrable: said(timing != Timing::NotDeferrable), enforced: said(is_enforced),
                initially_deferred: said(timing == Timing::InitiallyDeferred), nulls_distinct: nulls_distinct,
            });
        }
    }
}
pub fn check_constraints(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (schema, t) in seen_tables(rows, catalog) {
        let checks = t.declared_checks().map(|c| {
            let text = print::table_check(catalog, t, c, planner::bind::Style::Plain);
            let clause = text
                .trim_start_matches("CHECK ")
                .trim_end_matches(print::validity(c.not_valid, c.not_enforced))
                .to_owned();
            (c.name.clone(), clause)
        });
        let not_null =
            not_nulls(catalog, t).into_iter().map(|(name, c)| (name, format!("{} IS NOT NULL", c.name)));
        for (name, clause) in checks.chain(not_null) {
            row!(rows, {
                constraint_catalog: &catalog.database, constraint_schema: &schema, constraint_name: name,
                check_clause: clause,
            });
        }
    }
}
pub fn key_column_usage(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (schema, t) in seen_tables(rows, catalog) {
        for index in standard_keys(t) {
            for (i, c) in
                index.columns.iter().enumerate().filter(|(_, c)| is_column_seen(catalog, t, c.column_id))
            {
                row!(rows, {
                    constraint_catalog: &catalog.database, constraint_schema: &schema, constraint_name: &index.name,
                    table_catalog: &catalog.database, table_schema: &schema, table_name: &t.name,
                    column_name: t.column(c.declared_column_id()).map(|c| &c.name), ordinal_position: i32::from(count(i + 1)),
                });
            }
        }
    }
}
pub fn constraint_column_usage(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (schema, t) in seen_tables(rows, catalog) {
        let keys = standard_keys(t).map(|i| {
            (&i.name, i.columns.iter().filter_map(|c| t.column(c.declared_column_id())).collect::<Vec<_>>())
        });
        let checks = t.declared_checks().map(|c| (&c.name, relations::check_columns(t, &c.check_sql)));
        let not_null = super::not_null::of_table(catalog, t);
        for (name, columns) in
            keys.chain(checks).chain(not_null.iter().map(|own| (&own.name, vec![own.column])))
        {
            for c in columns {
                row!(rows, {
                    table_catalog: &catalog.database, table_schema: &schema, table_name: &t.name, column_name: &c.name,
                    constraint_catalog: &catalog.database, constraint_schema: &schema, constraint_name: name,
                });
            }
        }
    }
}
pub fn constraint_table_usage(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (schema, t) in seen_tables(rows, catalog) {
        for name in standard_keys(t).map(|i| &i.name) {
            row!(rows, {
                table_catalog: &catalog.database, table_schema: &schema, table_name: &t.name,
                constraint_catalog: &catalog.database, constraint_schema: &schema, constraint_name: name,
            });
        }
    }
}
/// table_privileges and role_table_grants: one row for each privilege that somebody was granted.
pub fn table_privileges(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (schema, t) in seen_tables(rows, catalog) {
        for g in rights::Acl::of(rights::Object::table(t)).into_listed(privilege::TABLE_ALL) {
            let grantee = match g.grantee {
                0 => "PUBLIC".to_owned(),
                id => names::role_name(&catalog.snapshot, id),
            };
            for (bit, _, name) in
                print::PRIVILEGES.iter().filter(|p| g.privileges & privilege::TABLE_ALL & p.0 != 0)
            {
                row!(rows, {
                    grantor: names::role_name(&catalog.snapshot, g.grantor), grantee: &grantee,
                    table_catalog: &catalog.database, table_schema: &schema, table_name: &t.name, privilege_type: *name,
                    is_grantable: yes(g.grant_options & bit != 0 || g.grantee == t.owner),
                    with_hierarchy: yes(*bit == privilege::SELECT),
                });
            }
        }
    }
}

/// column_privileges and role_column_grants: a privilege on a table holds for each of its columns.
pub fn column_privileges(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let role = |id| if id == 0 { "PUBLIC".to_owned() } else { names::role_name(&catalog.snapshot, id) };
    let is_mine = |id| id == 0 || catalog.may(Need::Inherit(id)).is_ok();

    for (schema, t) in seen_tables(rows, catalog) {
        let acl = rights::Acl::of(rights::Object::table(t));
        let grants =
            [acl.clone().into_listed(privilege::TABLE_ALL), acl.on_columns().cloned().collect()].concat();
        let mut listed = std::collections::BTreeSet::new();
        for g in grants.iter().filter(|g| is_mine(g.grantee) || is_mine(g.grantor)) {
            let granted =
                print::PRIVILEGES.iter().filter(|p| g.privileges & privilege::COLUMN_ALL & p.0 != 0);
            let columns = || t.visible_columns().filter(|c| [0, c.id].contains(&g.column_id));
            for ((bit, _, name), column) in granted.flat_map(|p| columns().map(move |c| (p, c))) {
                if !listed.insert((g.grantor, g.grantee, column.id, *bit, g.grant_options & bit)) {
                    continue;
                }
                row!(rows, {
                    grantor: role(g.grantor), grantee: role(g.grantee), table_catalog: &catalog.database,
                    table_schema: &schema, table_name: &t.name, column_name: &column.name, privilege_type: *name,
                    is_grantable: yes(g.grant_options & bit != 0 || g.grantee == t.owner),
                });
            }
        }
    }
}

pub fn routines(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (r, schema_id) in super::extensions::routines(catalog) {
        let schema = &super::signatures::schema_name(catalog, schema_id);
        let (udt_schema, udt_name) = udt(catalog, r.result);
        row!(rows, {
            specific_catalog: &catalog.database, specific_schema: schema, specific_name: format!("{}_{}", r.name, r.oid),
            routine_catalog: &catalog.database, routine_schema: schema, routine_name: r.name,
            routine_type: (r.kind == b'f').then_some("FUNCTION"), data_type: type_name(r.result),
            type_udt_catalog: &catalog.database, type_udt_schema: udt_schema, type_udt_name: udt_name,
            routine_body: "EXTERNAL", external_language: "INTERNAL", parameter_style: "GENERAL",
            is_deterministic: yes(r.volatility == datum::function::Volatility::Immutable), is_null_call: yes(r.strict),
            security_type: "INVOKER",
        });
    }
}

pub fn catalog_name(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    row!(rows, { catalog_name: &catalog.database });
}
pub fn enabled_roles(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (_, r) in roles::listed(catalog).filter(|(id, _)| catalog.may(Need::Inherit(*id)).is_ok()) {
        row!(rows, { role_name: &r.name });
    }
}
pub fn character_sets(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    row!(rows, {
        character_set_name: "UTF8", character_repertoire: "UCS", form_of_use: "UTF8",
        default_collate_catalog: &catalog.database, default_collate_schema: "pg_catalog", default_collate_name: "C",
    });
}
