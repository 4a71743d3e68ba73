//! The rows of users' routines in `pg_catalog`.

use super::built::{self, PG_PROC, class_by_id, class_of};
use super::text;
use crate::built_in::PG_NAMESPACE;
use crate::definition::{Rows, attnum, count, oid_vector, oids, row, texts};
use crate::relations::{PG_ATTRDEF, PG_CLASS, PG_CONSTRAINT, shown_indexes};
use crate::row_security::{self, PG_POLICY};
use crate::usage_grants::{LANGUAGE_PLPGSQL, access_list, language_oid};
use crate::views::{PG_REWRITE, grouping_keys, used_columns};
use catalog::descriptor::privilege::EXECUTE;
use catalog::rights::{Acl, Object};
use catalog::routine::{BodyForm, DeclaredVolatility, Language, Mode, Parallel, Parameter, RoutineKind};
use catalog::routine_copies::marked;
use datum::{Datum, TypeId};
use planner::RoutineRef;
use std::collections::BTreeSet;
use tables::SessionCatalog;
use tables::snapshot::default_oid;

const PG_TYPE: u32 = 1247;
const PG_LANGUAGE: u32 = 2612;
const PG_EXTENSION: u32 = 3079;
const PG_COLLATION: u32 = 3456;

/// Adds them to the rows of a table.
pub fn pg_catalog(rows: &mut Rows<'_>, table: &str, catalog: &SessionCatalog) {
    let add = match table {
        "pg_proc" => pg_proc,
        "pg_aggregate" => built::pg_aggregate,
        "pg_operator" => built::pg_operator,
        "pg_cast" => built::pg_cast,
        "pg_description" => pg_description,
        "pg_depend" => {
            callers(rows, catalog);
            pg_depend
        }
        _ => return,
    };
    catalog.snapshot.routines(catalog.database_id).for_each(|routine| add(rows, catalog, &routine));
}

fn mode(parameter: &Parameter) -> Datum {
    Datum::Char(match parameter.mode() {
        Mode::In => b'i',
        Mode::Out => b'o',
        Mode::InOut => b'b',
        Mode::Variadic => b'v',
        Mode::Table => b't',
    })
}

fn pg_proc(rows: &mut Rows<'_>, catalog: &SessionCatalog, routine: &RoutineRef) {
    let (own, all) = (&*routine.descriptor, &routine.descriptor.parameters);
    if !rows.selected.has_row(routine.id, &own.name) {
        return;
    }

    let kind = match own.kind() {
        RoutineKind::Function => b'f',
        RoutineKind::Procedure => b'p',
        RoutineKind::Aggregate => b'a',
        RoutineKind::Operator | RoutineKind::Cast => return,
    };
    let volatility = match own.declared_volatility() {
        DeclaredVolatility::Volatile => b'v',
        DeclaredVolatility::Stable => b's',
        DeclaredVolatility::Immutable => b'i',
    };
    let parallel = match own.parallel() {
        Parallel::Unsafe => b'u',
        Parallel::Restricted => b'r',
        Parallel::Safe => b's',
    };
    let variadic = all.iter().find(|parameter| parameter.mode() == Mode::Variadic);
    let variadic = variadic.map_or(0, |parameter| parameter.collected_type().declared().id.0);

    let has_modes = all.iter().any(|parameter| parameter.mode() != Mode::In);
    let defaults = all.iter().filter(|parameter| parameter.default.is_some());
    let defaults: Vec<String> = defaults
        .map(|parameter| text::default(catalog, parameter).ok().flatten().unwrap_or_default())
        .collect();
    let is_quoted = own.body_form() == BodyForm::Quoted;
    let source = match own.language() {
        Language::Wasm => own.symbol.as_str(),
        Language::Internal => "aggregate_dummy",
        _ if is_quoted => own.body.as_str(),
        _ => "",
    };
    let settings = own.settings.iter().map(|setting| format!("{}={}", setting.name, setting.value));
    let has_grants = Acl::of(Object::routine(own)) != Acl::initial(own.owner, EXECUTE);

    row!(rows, {
        oid: routine.id, proname: &own.name, pronamespace: own.schema_id, proowner: own.owner,
        prolang: language_oid(own.language()), procost: Datum::Float4(own.cost), prorows: Datum::Float4(own.rows),
        provariadic: variadic, prokind: kind, prosecdef: own.is_security_definer, proleakproof: own.is_leakproof,
        proisstrict: own.is_strict, proretset: own.returns_set, provolatile: volatility, proparallel: parallel,
        pronargs: count(own.inputs().count()), pronargdefaults: count(defaults.len()), prorettype: own.result.declared(),
        proargtypes: oid_vector(own.signature().iter().map(|ty| ty.0)),
        proallargtypes: has_modes.then(|| oids(all.iter().map(|parameter| parameter.ty.declared().0))),
        proargmodes: has_modes.then(|| Datum::array(TypeId::CHAR, all.iter().map(mode).collect())),
        proargnames: all.iter().any(|own| !own.name.is_empty()).then(|| texts(all.iter().map(|own| own.name.clone()))),
        proargdefaults: (!defaults.is_empty()).then(|| defaults.join(", ")),
        prosrc: source, probin: (own.language() == Language::Wasm).then_some(&own.body), prosqlbody: (!is_quoted).then_some(&own.body),
        proconfig: (!own.settings.is_empty()).then(|| texts(settings)),
        proacl: has_grants.then(|| access_list(catalog, Object::routine(own))),
    });
}

fn pg_description(rows: &mut Rows<'_>, _: &SessionCatalog, routine: &RoutineRef) {
    if let Some(comment) = &routine.descriptor.comment {
        row!(rows, { objoid: routine.id, classoid: class_of(&routine.descriptor).0, description: comment });
    }
}

/// pg_dump orders its statements by these rows.
fn pg_depend(rows: &mut Rows<'_>, catalog: &SessionCatalog, routine: &RoutineRef) {
    let own = &routine.descriptor;
    let mut needed: BTreeSet<(u32, u32, u32)> = own.support_ids().map(|id| (PG_PROC, id, 0)).collect();
    needed.extend(own.cast.is_none().then_some((PG_NAMESPACE, own.schema_id, 0)));
    needed.extend((own.language() == Language::Plpgsql).then_some((PG_LANGUAGE, LANGUAGE_PLPGSQL, 0)));
    needed.extend(own.named_types().map(|ty| (PG_TYPE, ty.0, 0)));
    for definition in own.definitions() {
        needed.extend(
            used_columns(definition).into_iter().map(|(relation, column)| (PG_CLASS, relation, column)),
        );
        needed.extend(grouping_keys(catalog, definition).map(|key| (PG_CONSTRAINT, key, 0)));
        needed.extend(definition.routine_ids().map(|id| (class_by_id(catalog, id), id, 0)));
        let collations = definition.collations.iter().map(|collation| collation.oid);
        needed.extend(
            collations
                .filter(|oid| *oid >= catalog::reserved::FIRST_USER_ID)
                .map(|oid| (PG_COLLATION, oid, 0)),
        );
    }
    let extensions = catalog
        .snapshot
        .database_by_id(own.database_id)
        .into_iter()
        .flat_map(|database| &database.extensions);
    needed.extend(
        extensions.filter(|other| own.needs_extension(&other.name)).map(|other| (PG_EXTENSION, other.oid, 0)),
    );

    for (class, id, column) in needed {
        row!(rows, {
            classid: class_of(own).0, objid: routine.id, refclassid: class, refobjid: id, refobjsubid: i32::from(attnum(column)),
            deptype: b'n',
        });
    }
}

/// The views, row-security policies and stored expressions that call routines.
fn callers(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let mut calls = BTreeSet::new();
    for view in rows.selected.tables_and_views(catalog).flat_map(|(_, table)| &table.view) {
        calls.extend(view.routine_ids().map(|id| (PG_REWRITE, view.rule_oid, id)));
    }
    for (_, _, policy) in row_security::all(&rows.selected, catalog) {
        calls.extend(
            policy.expressions().flat_map(|query| query.routine_ids()).map(|id| (PG_POLICY, policy.oid, id)),
        );
    }

    let mut add =
        |class: u32, caller: u32, sql: &String| calls.extend(marked(sql).map(|id| (class, caller, id)));
    for (id, table) in rows.selected.tables_and_views(catalog) {
        for column in table.visible_columns() {
            let texts = column.default_sql.iter().chain(&column.generated_sql);
            texts.for_each(|sql| add(PG_ATTRDEF, default_oid(id, column.id), sql));
        }
        table.declared_checks().for_each(|check| add(PG_CONSTRAINT, check.oid, &check.check_sql));
        table
            .partition_keys()
            .iter()
            .flat_map(|key| &key.expression)
            .for_each(|key| add(PG_CLASS, id, &key.sql));
        for index in shown_indexes(table) {
            index.expressions().for_each(|key| add(PG_CLASS, index.oid, &key.sql));
        }
    }
    for (id, domain) in catalog.snapshot.enum_descriptors(catalog.database_id) {
        let Some(definition) = &domain.definition else { continue };
        definition.columns.iter().flat_map(|value| &value.default_sql).for_each(|sql| add(PG_TYPE, id, sql));
        definition.checks.iter().for_each(|check| add(PG_CONSTRAINT, check.oid, &check.check_sql));
    }

    for (class, caller, id) in calls {
        row!(rows, { classid: class, objid: caller, refclassid: class_by_id(catalog, id), refobjid: id, deptype: b'n' });
    }
}
