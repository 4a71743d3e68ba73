//! The rows of users' routines in `information_schema`.

use super::text;
use crate::definition::{Rows, row};
use crate::information_schema::{type_name, udt, yes};
use crate::names::role_name;
use catalog::descriptor::privilege::EXECUTE;
use catalog::rights::{Acl, Need, Object, PUBLIC};
use catalog::routine::{BodyForm, DeclaredVolatility, Language, Mode, RoutineKind};
use catalog::view::ViewDefinition;
use datum::TypeId;
use planner::RoutineRef;
use std::collections::BTreeSet;
use tables::SessionCatalog;
use tables::snapshot::{self, Entry};

/// A routine with the names by which these views know it.
struct Specific {
    routine: RoutineRef,
    schema: String,
    name: String,
    /// The role has the privileges of its owner.
    is_own: bool,
}

impl Specific {
    fn of(catalog: &SessionCatalog, routine: RoutineRef) -> Specific {
        Specific {
            schema: catalog.snapshot.schema_name(routine.descriptor.schema_id).unwrap_or_default(),
            name: format!("{}_{}", routine.descriptor.name, routine.id),
            is_own: catalog.may(Need::Own(Object::routine(&routine.descriptor))).is_ok(),
            routine,
        }
    }
}

/// Adds them to the rows of a view.
pub fn standard(rows: &mut Rows<'_>, view: &str, catalog: &SessionCatalog) {
    let add = match view {
        "routines" => routines,
        "parameters" => parameters,
        "routine_privileges" | "role_routine_grants" => privileges,
        "routine_routine_usage" => routine_usage,
        "routine_table_usage" => table_usage,
        "routine_sequence_usage" => sequence_usage,
        "routine_column_usage" => column_usage,
        "view_routine_usage" => return view_usage(rows, catalog),
        _ => return,
    };
    for routine in
        catalog.snapshot.routines(catalog.database_id).filter(|own| own.descriptor.kind().is_called())
    {
        let specific = Specific::of(catalog, routine);
        if specific.is_own
            || catalog.may(Need::Any(Object::routine(&specific.routine.descriptor), EXECUTE)).is_ok()
        {
            add(rows, catalog, &specific);
        }
    }
}

/// A domain is no built-in type here, as it is for a column.
fn data_type(ty: TypeId) -> String {
    if ty.is_domain() { "USER-DEFINED".to_owned() } else { type_name(ty) }
}

fn routines(rows: &mut Rows<'_>, catalog: &SessionCatalog, specific: &Specific) {
    let own = &specific.routine.descriptor;
    let result = (own.kind() != RoutineKind::Procedure).then(|| own.result.declared());
    let (udt_schema, udt_name) = result.map(|ty| udt(catalog, ty)).unwrap_or_default();
    let source = if own.body_form() == BodyForm::Quoted { own.body.as_str() } else { "" };
    row!(rows, {
        specific_catalog: &catalog.database, specific_schema: &specific.schema, specific_name: &specific.name,
        routine_catalog: &catalog.database, routine_schema: &specific.schema, routine_name: &own.name,
        routine_type: (own.kind() != RoutineKind::Aggregate).then(|| own.kind().name().to_uppercase()),
        data_type: result.map(data_type), type_udt_catalog: result.map(|_| &catalog.database), type_udt_schema: udt_schema,
        type_udt_name: udt_name, dtd_identifier: result.map(|_| "0"),
        routine_body: if own.language() == Language::Sql { "SQL" } else { "EXTERNAL" },
        routine_definition: specific.is_own.then_some(source), external_language: own.language().name().to_uppercase(),
        parameter_style: "GENERAL", is_deterministic: yes(own.declared_volatility() == DeclaredVolatility::Immutable),
        sql_data_access: "MODIFIES", is_null_call: result.map(|_| yes(own.is_strict)), schema_level_routine: "YES",
        max_dynamic_result_sets: 0i32, security_type: if own.is_security_definer { "DEFINER" } else { "INVOKER" },
        as_locator: "NO", is_udt_dependent: "NO",
    });
}

fn parameters(rows: &mut Rows<'_>, catalog: &SessionCatalog, specific: &Specific) {
    for (parameter, position) in specific.routine.descriptor.parameters.iter().zip(1i32..) {
        let mode = match parameter.mode() {
            Mode::In | Mode::Variadic => "IN",
            Mode::Out | Mode::Table => "OUT",
            Mode::InOut => "INOUT",
        };
        let (ty, name) = (parameter.ty.declared(), &parameter.name);
        let (udt_schema, udt_name) = udt(catalog, ty);
        row!(rows, {
            specific_catalog: &catalog.database, specific_schema: &specific.schema, specific_name: &specific.name,
            ordinal_position: position, parameter_mode: mode, is_result: "NO", as_locator: "NO",
            parameter_name: (!name.is_empty()).then_some(name), data_type: data_type(ty), udt_catalog: &catalog.database,
            udt_schema: udt_schema, udt_name: udt_name, dtd_identifier: position.to_string(),
            parameter_default: specific.is_own.then(|| text::default(catalog, parameter).ok().flatten()),
        });
    }
}

fn privileges(rows: &mut Rows<'_>, catalog: &SessionCatalog, specific: &Specific) {
    let own = &specific.routine.descriptor;
    let role = |id| if id == PUBLIC { "PUBLIC".to_owned() } else { role_name(&catalog.snapshot, id) };
    let is_mine = |id| id == PUBLIC || catalog.may(Need::Inherit(id)).is_ok();

    let grants = Acl::of(Object::routine(own)).into_listed(EXECUTE);
    for grant in grants.iter().filter(|grant| is_mine(grant.grantee) || is_mine(grant.grantor)) {
        row!(rows, {
            grantor: role(grant.grantor), grantee: role(grant.grantee), specific_catalog: &catalog.database,
            specific_schema: &specific.schema, specific_name: &specific.name, routine_catalog: &catalog.database,
            routine_schema: &specific.schema, routine_name: &own.name, privilege_type: "EXECUTE",
            is_grantable: yes(grant.grant_options != 0 || grant.grantee == own.owner),
        });
    }
}

/// The routines among these that the role owns, each once.
fn owned_routines(catalog: &SessionCatalog, ids: impl Iterator<Item = u32>) -> Vec<Specific> {
    let found = ids.collect::<BTreeSet<u32>>().into_iter().filter_map(|id| catalog.snapshot.routine(id));
    found.map(|routine| Specific::of(catalog, routine)).filter(|called| called.is_own).collect()
}

fn routine_usage(rows: &mut Rows<'_>, catalog: &SessionCatalog, specific: &Specific) {
    for called in owned_routines(
        catalog,
        specific.routine.descriptor.definitions().flat_map(ViewDefinition::routine_ids),
    ) {
        row!(rows, {
            specific_catalog: &catalog.database, specific_schema: &specific.schema, specific_name: &specific.name,
            routine_catalog: &catalog.database, routine_schema: &called.schema, routine_name: &called.name,
        });
    }
}

fn view_usage(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (_, table) in rows.selected.tables_and_views(catalog).filter(|(_, table)| table.is_plain_view()) {
        for called in owned_routines(catalog, table.view.iter().flat_map(|view| view.routine_ids())) {
            row!(rows, {
                table_catalog: &catalog.database, table_schema: catalog.snapshot.schema_name(table.schema_id),
                table_name: &table.name, specific_catalog: &catalog.database, specific_schema: &called.schema,
                specific_name: &called.name,
            });
        }
    }
}

/// The relations that a routine names and the role owns.
fn owned_relations<'c>(catalog: &'c SessionCatalog, specific: &Specific) -> Vec<&'c Entry> {
    let ids: BTreeSet<u32> =
        specific.routine.descriptor.definitions().flat_map(ViewDefinition::relation_ids).collect();
    let is_own =
        |id: &u32| catalog.snapshot.guarded(*id).is_some_and(|object| catalog.may(Need::Own(object)).is_ok());
    ids.into_iter().filter(is_own).filter_map(|id| catalog.snapshot.entry(id)).collect()
}

fn table_usage(rows: &mut Rows<'_>, catalog: &SessionCatalog, specific: &Specific) {
    for entry in owned_relations(catalog, specific) {
        let snapshot::Object::Table(table) = &entry.object else { continue };
        row!(rows, {
            specific_catalog: &catalog.database, specific_schema: &specific.schema, specific_name: &specific.name,
            routine_catalog: &catalog.database, routine_schema: &specific.schema, routine_name: &specific.routine.descriptor.name,
            table_catalog: &catalog.database, table_schema: catalog.snapshot.schema_name(table.schema_id), table_name: &table.name,
        });
    }
}

fn sequence_usage(rows: &mut Rows<'_>, catalog: &SessionCatalog, specific: &Specific) {
    for entry in owned_relations(catalog, specific) {
        let snapshot::Object::Sequence(sequence) = &entry.object else { continue };
        row!(rows, {
            specific_catalog: &catalog.database, specific_schema: &specific.schema, specific_name: &specific.name,
            routine_catalog: &catalog.database, routine_schema: &specific.schema, routine_name: &specific.routine.descriptor.name,
            sequence_catalog: &catalog.database, sequence_schema: catalog.snapshot.schema_name(sequence.schema_id),
            sequence_name: &sequence.name,
        });
    }
}

fn column_usage(rows: &mut Rows<'_>, catalog: &SessionCatalog, specific: &Specific) {
    let own = &specific.routine.descriptor;
    for entry in owned_relations(catalog, specific) {
        let snapshot::Object::Table(table) = &entry.object else { continue };
        for column in table
            .visible_columns()
            .filter(|column| own.definitions().any(|body| body.reads_column(entry.id, column.id)))
        {
            row!(rows, {
                specific_catalog: &catalog.database, specific_schema: &specific.schema, specific_name: &specific.name,
                routine_catalog: &catalog.database, routine_schema: &specific.schema, routine_name: &own.name,
                table_catalog: &catalog.database, table_schema: catalog.snapshot.schema_name(table.schema_id),
                table_name: &table.name, column_name: &column.name,
            });
        }
    }
}
