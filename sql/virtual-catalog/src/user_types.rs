//! Domains, composite types and the row types of tables in pg_catalog and information_schema.

use super::definition::{Rows, attnum, row};
use super::information_schema::{facets, type_name, udt, yes};
use super::relations::{self, Attribute, PG_CLASS, PG_CONSTRAINT};
use super::{print, types};
use catalog::descriptor::TypeDefinition;
use catalog::rights::Need;
use catalog::{ColumnDescriptor, ConstraintDescriptor, EnumDescriptor};
use datum::{Datum, SqlType, TypeId as T, TypeKind};
use planner::bind::Style;
use planner::bind::domains::shown_domain_check;
use planner::bind::views::{StoredIn, print_stored};
use tables::SessionCatalog;

const PG_TYPE: u32 = 1247;
/// `domain_in` and `domain_recv`.
const DOMAIN_INPUTS: [u32; 2] = [2597, 2598];

/// A domain or a composite type.
struct Defined<'a> {
    id: T,
    descriptor: &'a EnumDescriptor,
    definition: &'a TypeDefinition,
}

fn of_kind(catalog: &SessionCatalog, kind: TypeKind) -> impl Iterator<Item = Defined<'_>> {
    let all = catalog
        .snapshot
        .enum_descriptors(catalog.database_id)
        .filter(move |(id, _)| T(*id).kind() == Some(kind));
    all.filter_map(|(id, descriptor)| {
        Some(Defined { id: T(id), descriptor, definition: descriptor.definition.as_ref()? })
    })
}

/// Each with the column that holds its base type.
fn domains(catalog: &SessionCatalog) -> impl Iterator<Item = (Defined<'_>, &ColumnDescriptor)> {
    of_kind(catalog, TypeKind::Domain)
        .filter_map(|domain| domain.definition.columns.first().map(|value| (domain, value)))
}

/// The name, schema and owner of a type of the session's database.
pub fn identity(catalog: &SessionCatalog, ty: T) -> Option<(String, u32, u32)> {
    if let Some(system) =
        ty.table_id().and_then(|oid| super::definition::by_oid(catalog.postgres_version(), oid))
    {
        let table = &system.table;
        return Some((
            table.name.to_string(),
            super::names::virtual_schema_oid(&table.schema),
            catalog::reserved::ROOT_ROLE_ID,
        ));
    }

    let (name, database_id, schema_id, owner) = match ty.table_id() {
        Some(id) => catalog
            .snapshot
            .table(id)
            .map(|t| t.descriptor)
            .map(|t| (t.name.clone(), t.database_id, t.schema_id, t.owner))?,
        None => catalog
            .snapshot
            .enum_by_id(ty.0)
            .map(|t| (t.name.clone(), t.database_id, t.schema_id, t.owner))?,
    };
    (database_id == catalog.database_id).then_some((name, schema_id, owner))
}

/// The composite type with this OID in pg_class.
pub fn of_relation(catalog: &SessionCatalog, oid: u32) -> Option<&EnumDescriptor> {
    let ty = Some(oid)
        .filter(|oid| *oid < datum::catalog_types::OBJECT_IDS_END)
        .map(|oid| TypeKind::Composite.type_id(oid))?;
    catalog.snapshot.enum_by_id(ty.0).map(|ty| &**ty).filter(|ty| ty.database_id == catalog.database_id)
}

fn shown_default(catalog: &SessionCatalog, value: &ColumnDescriptor) -> Option<String> {
    relations::shown_default(catalog, value).map(|sql| catalog.qualify_functions(&catalog.name_types(&sql)))
}

fn shown_check(
    catalog: &SessionCatalog,
    value: &ColumnDescriptor,
    check: &ConstraintDescriptor,
    style: Style,
) -> String {
    let (base, sql) = (value.sql_type(), &check.check_sql);
    let printed = print_stored(catalog, sql, StoredIn::Domain(base), style);
    let text = match printed.or_else(|| shown_domain_check(catalog, base, sql, style)) {
        Some(bound) => format!("CHECK ({bound}){}", if check.not_valid { " NOT VALID" } else { "" }),
        None => print::check_constraint(check, style == Style::Pretty),
    };
    catalog.qualify_functions(&catalog.name_types(&text))
}

/// `pg_get_constraintdef` of the constraint of a domain.
pub fn constraint_definition(catalog: &SessionCatalog, oid: u32, style: Style) -> Option<String> {
    domains(catalog).find_map(|(domain, value)| {
        let check = domain.definition.checks.iter().find(|check| check.oid == oid)?;
        Some(shown_check(catalog, value, check, style))
    })
}

pub fn pg_type(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (Defined { id, descriptor, .. }, value) in domains(catalog) {
        if !rows.selected.has_row(id.0, &descriptor.name) {
            types::array_row(rows, catalog, id, &descriptor.name, descriptor.schema_id, descriptor.owner);
            continue;
        }

        let (ty, default) = (value.sql_type(), shown_default(catalog, value));
        let (layout, [input, receive]) = (types::layout(ty.id), DOMAIN_INPUTS);
        let [_, _, output, _, send, _, _, analyze] = layout.functions;
        row!(rows, {
            oid: id, typname: &descriptor.name, typnamespace: descriptor.schema_id, typowner: descriptor.owner,
            typlen: layout.len, typbyval: layout.by_value, typtype: b'd', typcategory: ty.id.category() as u8,
            typisdefined: true, typdelim: b',', typarray: id.array(), typinput: input, typoutput: output,
            typreceive: receive, typsend: send, typanalyze: analyze, typalign: layout.align, typstorage: layout.storage,
            typnotnull: value.not_null, typbasetype: ty.declared().id, typtypmod: ty.declared().typmod,
            typndims: i32::from(ty.declared().id.element().is_some()), typcollation: value.collation_oid().unwrap_or(0),
            typdefaultbin: default.clone(), typdefault: default,
        });
        types::array_row(rows, catalog, id, &descriptor.name, descriptor.schema_id, descriptor.owner);
    }

    for Defined { id, descriptor, .. } in of_kind(catalog, TypeKind::Composite) {
        let (name, schema, owner) = (&descriptor.name, descriptor.schema_id, descriptor.owner);
        types::type_row(rows, id, &types::Named { name, schema, owner, kind: b'c' });
        types::array_row(rows, catalog, id, name, schema, owner);
    }
}

pub fn pg_class(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for Defined { id, descriptor, definition } in of_kind(catalog, TypeKind::Composite) {
        row!(rows, {
            oid: id.relation_id(), relname: &descriptor.name, relnamespace: descriptor.schema_id, reltype: id,
            relowner: descriptor.owner, reltuples: Datum::Float4(-1.0), relpersistence: b'p', relkind: b'c',
            relnatts: attnum(definition.next_column_id.saturating_sub(1)), relispopulated: true, relreplident: b'n',
        });
    }
}

pub fn pg_attribute(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for Defined { id, definition, .. } in of_kind(catalog, TypeKind::Composite) {
        let relation = id.relation_id();
        if !rows.selected.has(relation) {
            continue;
        }
        for number in 1..definition.next_column_id {
            let Some(column) = definition.columns.iter().find(|column| column.id == number) else {
                relations::dropped_attribute(rows, relation, number);
                continue;
            };
            let (name, collation) = (column.name.as_str(), column.collation_id);
            let attribute =
                Attribute { relation, name, number: attnum(number), collation, ..Attribute::default() };
            relations::attribute(rows, &attribute, column.sql_type());
        }
    }
}

pub fn pg_constraint(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for Defined { id, descriptor, definition } in of_kind(catalog, TypeKind::Domain) {
        for check in &definition.checks {
            row!(rows, {
                oid: check.oid, conname: &check.name, connamespace: descriptor.schema_id, contype: b'c',
                conenforced: true, convalidated: !check.not_valid, contypid: id, confupdtype: b' ', confdeltype: b' ', confmatchtype: b' ',
                conislocal: true, conbin: catalog::strict::without_marks(&check.check_sql),
            });
        }
    }
}

/// pg_dump orders types and tables by these rows.
pub fn pg_depend(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let tables = rows.selected.tables_and_views(catalog);
    let mut depend = |(class, object, column): (u32, u32, u32), (on_class, on): (u32, u32), kind: u8| {
        row!(rows, {
            classid: class, objid: object, objsubid: i32::from(attnum(column)), refclassid: on_class, refobjid: on,
            deptype: kind,
        });
    };
    let declared = |column: &ColumnDescriptor| {
        column.declared_type().map(|_| (PG_TYPE, column.sql_type().declared().id.0))
    };

    for (id, ty) in catalog.snapshot.enum_descriptors(catalog.database_id) {
        depend((PG_TYPE, id + 1, 0), (PG_TYPE, id), b'i');
        let Some(definition) = &ty.definition else { continue };
        if T(id).is_composite() {
            depend((PG_CLASS, T(id).relation_id(), 0), (PG_TYPE, id), b'i');
        }
        for column in &definition.columns {
            let user = if T(id).is_composite() {
                (PG_CLASS, T(id).relation_id(), column.id)
            } else {
                (PG_TYPE, id, 0)
            };
            // A multirange type is a part of its range type.
            let kind = if T(id).is_multirange() { b'i' } else { b'n' };
            let of_default = column.default_sql.iter().flat_map(|sql| datum::types::marked(sql));
            declared(column)
                .into_iter()
                .chain(of_default.map(|ty| (PG_TYPE, ty.0)))
                .for_each(|on| depend(user, on, kind));
            for relation in tables::defaults::relations(catalog, column) {
                depend(user, (PG_CLASS, relation), b'n');
            }
        }
        for check in &definition.checks {
            depend((PG_CONSTRAINT, check.oid, 0), (PG_TYPE, id), b'a');
            datum::types::marked(&check.check_sql)
                .for_each(|on| depend((PG_CONSTRAINT, check.oid, 0), (PG_TYPE, on.0), b'n'));
            for relation in tables::defaults::relations_in(catalog, ty.schema_id, &check.check_sql) {
                depend((PG_CONSTRAINT, check.oid, 0), (PG_CLASS, relation), b'n');
            }
        }
    }

    for (id, table) in tables {
        let row_type = TypeKind::TableRow.type_id(id).0;
        depend((PG_TYPE, row_type, 0), (PG_CLASS, id), b'i');
        depend((PG_TYPE, row_type + 1, 0), (PG_TYPE, row_type), b'i');
        if table.of_type != 0 {
            depend((PG_CLASS, id, 0), (PG_TYPE, table.of_type), b'n');
        }
        for column in table.visible_columns() {
            declared(column).into_iter().for_each(|on| depend((PG_CLASS, id, column.id), on, b'n'));
        }
    }
}

/// What the standard's views describe in place of a type's domain: its base type and its NOT NULL.
pub fn domain_value(catalog: &SessionCatalog, ty: SqlType) -> Option<&ColumnDescriptor> {
    catalog.snapshot.enum_by_id(ty.domain.0)?.definition.as_ref()?.columns.first()
}

/// Adds the rows of a view of information_schema that concern these types.
pub fn standard(rows: &mut Rows<'_>, view: &str, catalog: &SessionCatalog) {
    match view {
        "domains" | "domain_udt_usage" | "domain_constraints" | "check_constraints" => {
            domains(catalog).for_each(|(domain, value)| of_domain(rows, view, catalog, &domain, value));
        }
        "user_defined_types" | "attributes" => {
            of_kind(catalog, TypeKind::Composite).for_each(|ty| of_composite(rows, view, catalog, &ty));
        }
        "column_domain_usage" => column_domain_usage(rows, catalog),
        _ => {}
    }
}

fn of_domain(
    rows: &mut Rows<'_>,
    view: &str,
    catalog: &SessionCatalog,
    domain: &Defined<'_>,
    value: &ColumnDescriptor,
) {
    let (database, name, base) = (&catalog.database, &domain.descriptor.name, value.sql_type().declared());
    let (schema, (udt_schema, udt_name)) =
        (catalog.snapshot.schema_name(domain.descriptor.schema_id), udt(catalog, base.id));
    let is_own = catalog.may(Need::Inherit(domain.descriptor.owner)).is_ok();
    match view {
        "domains" => {
            let facets = facets(base);
            // Unlike the view of columns, this one names an array of a built-in type.
            let is_built_in = base.id.catalog_type().is_none() && !base.id.innermost().is_of_extension();
            let data_type = if is_built_in { base.id.to_string() } else { "USER-DEFINED".to_owned() };
            row!(rows, {
                domain_catalog: database, domain_schema: schema, domain_name: name, data_type: data_type,
                character_maximum_length: facets.characters, character_octet_length: facets.octets,
                numeric_precision: facets.precision, numeric_precision_radix: facets.radix, numeric_scale: facets.scale,
                datetime_precision: facets.datetime, domain_default: shown_default(catalog, value), udt_catalog: database,
                udt_schema: udt_schema, udt_name: udt_name, dtd_identifier: "1",
            });
        }
        "domain_udt_usage" => row!(rows, {
            udt_catalog: database, udt_schema: udt_schema, udt_name: udt_name, domain_catalog: database,
            domain_schema: schema, domain_name: name,
        }),
        "domain_constraints" => {
            for check in &domain.definition.checks {
                row!(rows, {
                    constraint_catalog: database, constraint_schema: schema.clone(), constraint_name: &check.name,
                    domain_catalog: database, domain_schema: schema.clone(), domain_name: name, is_deferrable: yes(false),
                    initially_deferred: yes(false),
                });
            }
        }
        _ => {
            for check in domain.definition.checks.iter().filter(|_| is_own) {
                row!(rows, {
                    constraint_catalog: database, constraint_schema: schema.clone(), constraint_name: &check.name,
                    check_clause: shown_check(catalog, value, check, Style::Plain).trim_start_matches("CHECK "),
                });
            }
        }
    }
}

fn of_composite(rows: &mut Rows<'_>, view: &str, catalog: &SessionCatalog, ty: &Defined<'_>) {
    let (database, name) = (&catalog.database, &ty.descriptor.name);
    let schema = catalog.snapshot.schema_name(ty.descriptor.schema_id);
    if view == "user_defined_types" {
        return row!(rows, {
            user_defined_type_catalog: database, user_defined_type_schema: schema, user_defined_type_name: name,
            user_defined_type_category: "STRUCTURED", is_instantiable: yes(true),
        });
    }

    for column in &ty.definition.columns {
        let own = column.sql_type().declared();
        let (facets, (udt_schema, udt_name)) = (facets(own), udt(catalog, own.id));
        row!(rows, {
            udt_catalog: database, udt_schema: schema.clone(), udt_name: name, attribute_name: &column.name,
            ordinal_position: i32::from(attnum(column.id)), is_nullable: yes(domain_value(catalog, column.sql_type()).is_none_or(|value| !value.not_null)),
            data_type: type_name(own.id), character_maximum_length: facets.characters,
            character_octet_length: facets.octets, numeric_precision: facets.precision,
            numeric_precision_radix: facets.radix, numeric_scale: facets.scale, datetime_precision: facets.datetime,
            attribute_udt_catalog: database, attribute_udt_schema: udt_schema, attribute_udt_name: udt_name,
            dtd_identifier: column.id.to_string(), is_derived_reference_attribute: yes(false),
        });
    }
}

fn column_domain_usage(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (_, table) in
        rows.selected.tables_and_views(catalog).filter(|(_, t)| t.view.is_none() || t.is_plain_view())
    {
        for column in table.visible_columns() {
            let Some(domain) = catalog.snapshot.enum_by_id(column.domain_oid) else { continue };
            if catalog.may(Need::Inherit(domain.owner)).is_ok() {
                row!(rows, {
                    domain_catalog: &catalog.database, domain_schema: catalog.snapshot.schema_name(domain.schema_id),
                    domain_name: &domain.name, table_catalog: &catalog.database,
                    table_schema: catalog.snapshot.schema_name(table.schema_id), table_name: &table.name,
                    column_name: &column.name,
                });
            }
        }
    }
}
