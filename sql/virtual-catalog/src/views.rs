//! Views and materialised views: their rules, what these depend on, and their queries as text.

use super::built_in::PG_NAMESPACE;
use super::definition::{Rows, attnum, row, texts};
use super::information_schema::{is_seen, yes};
use super::names;
use super::relations::{PG_CLASS, PG_CONSTRAINT, shown_indexes};
use super::selection::Selection;
use catalog::TableDescriptor;
use catalog::rights::{Need, Object};
use catalog::trigger::{Moment, Operation};
use catalog::view::{CheckOption, ViewDefinition, ViewKind};
use datum::{Datum, DatumError};
use planner::bind::views::{Parentheses, column_origins, print_view, updatable_columns};
use planner::parse::stored::rename_relations;
use std::collections::BTreeSet;
use tables::SessionCatalog;

pub const PG_REWRITE: u32 = 2618;
const PG_TYPE: u32 = 1247;
const RULE_NAME: &str = "_RETURN";

type View<'c> = (u32, &'c TableDescriptor, &'c ViewDefinition);

fn all<'c>(rows: &Rows<'_>, catalog: &'c SessionCatalog) -> impl Iterator<Item = View<'c>> + use<'c> {
    rows.selected
        .tables_and_views(catalog)
        .filter_map(|(id, table)| Some((id, &**table, table.view.as_deref()?)))
}

fn of_kind<'c>(
    rows: &Rows<'_>,
    catalog: &'c SessionCatalog,
    kind: ViewKind,
) -> impl Iterator<Item = View<'c>> + use<'c> {
    all(rows, catalog).filter(move |(_, _, view)| view.kind() == kind)
}

/// `pg_class.relkind`.
pub fn relation_kind(table: &TableDescriptor) -> u8 {
    match table.view_kind() {
        None if table.is_partitioned() => b'p',
        None => b'r',
        Some(ViewKind::Plain) => b'v',
        Some(ViewKind::Materialized) => b'm',
    }
}

fn check_option(view: &ViewDefinition) -> &'static str {
    match view.options.check_option() {
        CheckOption::None => "none",
        CheckOption::Local => "local",
        CheckOption::Cascaded => "cascaded",
    }
}

/// `pg_class.reloptions`.
pub fn options(table: &TableDescriptor) -> Datum {
    let Some(view) = &table.view else { return Datum::Null };
    let options = [
        view.options.security_barrier.map(|value| format!("security_barrier={value}")),
        view.options.security_invoker.map(|value| format!("security_invoker={value}")),
        (view.options.check_option() != CheckOption::None)
            .then(|| format!("check_option={}", check_option(view))),
    ];
    let options = view.options.ordered_tags().map(|tag| options.get(tag as usize - 1).cloned().flatten());
    if options.iter().all(Option::is_none) { Datum::Null } else { texts(options.into_iter().flatten()) }
}

/// `None` for anything but a view.
///
/// # Errors
/// Its query does not bind any more.
fn definition(
    catalog: &SessionCatalog,
    id: u32,
    parentheses: Parentheses,
) -> Result<Option<String>, DatumError> {
    let Some(view) = catalog.snapshot.table(id).filter(|table| table.descriptor.view.is_some()) else {
        return Ok(None);
    };
    let sql = print_view(&view, catalog, parentheses).map_err(|error| {
        DatumError::ObjectNotInPrerequisiteState(format!(
            "cannot show view \"{}\": {error}",
            view.descriptor.name
        ))
    })?;
    Ok(Some(with_names(catalog, &sql)))
}

/// Puts names in the place of the OIDs and marks in a printed query.
pub fn with_names(catalog: &SessionCatalog, sql: &str) -> String {
    let sql = rename_relations(sql, |oid| names::relation_name(catalog, oid.parse().ok()?));
    catalog.name_types(&catalog.name_objects(&sql)).into_owned()
}

/// As a column shows it. One view that does not bind must not hide the others.
fn listed_definition(catalog: &SessionCatalog, id: u32) -> Option<String> {
    definition(catalog, id, Parentheses::Always).ok().flatten()
}

/// `pg_get_viewdef` by OID or name. A width to wrap at asks for the pretty form.
pub fn pg_get_viewdef(catalog: &SessionCatalog, args: &[Datum]) -> Result<Datum, DatumError> {
    let id = match args.first().and_then(Datum::as_str) {
        Some(name) => {
            names::find_relation(catalog, name)?.ok_or_else(|| DatumError::UndefinedTable(name.into()))?
        }
        None => args.first().and_then(Datum::as_i64).and_then(|id| u32::try_from(id).ok()).unwrap_or(0),
    };
    Ok(definition(catalog, id, asked_parentheses(args))?.map_or(Datum::Null, Datum::text))
}

pub fn asked_parentheses(args: &[Datum]) -> Parentheses {
    let is_pretty = args.get(1).is_some_and(|pretty| pretty.as_bool() != Some(false));
    if is_pretty { Parentheses::WhereNeeded } else { Parentheses::Always }
}

/// `pg_get_ruledef`. Only views have rules.
pub fn pg_get_ruledef(catalog: &SessionCatalog, oid: u32, args: &[Datum]) -> Result<Datum, DatumError> {
    let mut holders = Selection::of_part(catalog, oid).tables_and_views(catalog);
    let Some((id, table)) =
        holders.find(|(_, table)| table.view.as_ref().is_some_and(|view| view.rule_oid == oid))
    else {
        return Ok(Datum::Null);
    };
    let parentheses = asked_parentheses(args);
    let name = match parentheses {
        Parentheses::WhereNeeded => names::relation_name(catalog, id).unwrap_or_default(),
        Parentheses::Always => super::print::qualified(
            &catalog.snapshot.schema_name(table.schema_id).unwrap_or_default(),
            &table.name,
        ),
    };
    let rule =
        |query: String| format!("CREATE RULE \"{RULE_NAME}\" AS\n    ON SELECT TO {name} DO INSTEAD {query}");
    Ok(definition(catalog, id, parentheses)?.map(rule).map_or(Datum::Null, Datum::text))
}

/// The ids of the columns of a relation that a statement can assign; `None` if not even DELETE works.
pub fn assignable_columns(catalog: &SessionCatalog, id: u32) -> Option<Vec<u32>> {
    let table = catalog.snapshot.table(id)?;
    let ids = table.descriptor.visible_columns().map(|column| column.id);
    match table.descriptor.view_kind() {
        None => Some(ids.collect()),
        Some(ViewKind::Plain) => {
            Some(ids.zip(updatable_columns(&table, catalog)?).filter(|c| c.1).map(|c| c.0).collect())
        }
        Some(ViewKind::Materialized) => None,
    }
}

/// Whether INSERT and UPDATE work.
pub fn is_writable(catalog: &SessionCatalog, id: u32) -> bool {
    let is_table = catalog.snapshot.table(id).is_some_and(|table| table.descriptor.view.is_none());
    is_table || assignable_columns(catalog, id).is_some_and(|columns| !columns.is_empty())
}

/// `pg_relation_is_updatable`: bit 2 for UPDATE, 3 for INSERT and 4 for DELETE.
pub fn possible_writes(catalog: &SessionCatalog, id: u32) -> i32 {
    i32::from(is_writable(catalog, id)) * 0b1100
        + i32::from(assignable_columns(catalog, id).is_some()) * 0b1_0000
}

/// As `possible_writes`, for the INSTEAD OF triggers of a view.
pub fn writes_by_triggers(catalog: &SessionCatalog, id: u32) -> i32 {
    let Some(view) = catalog.snapshot.table(id) else { return 0 };
    let bits = [(Operation::Update, 0b100), (Operation::Insert, 0b1000), (Operation::Delete, 0b1_0000)];
    let served = bits
        .into_iter()
        .filter(|(operation, _)| view.descriptor.has_row_trigger(Moment::InsteadOf, *operation));
    served.map(|(_, bit)| bit).sum()
}

pub fn pg_views(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, table, _) in of_kind(rows, catalog, ViewKind::Plain) {
        row!(rows, {
            schemaname: catalog.snapshot.schema_name(table.schema_id), viewname: &table.name,
            viewowner: names::role_name(&catalog.snapshot, table.owner), definition: listed_definition(catalog, id),
        });
    }
}

pub fn pg_matviews(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, table, view) in of_kind(rows, catalog, ViewKind::Materialized) {
        row!(rows, {
            schemaname: catalog.snapshot.schema_name(table.schema_id), matviewname: &table.name,
            matviewowner: names::role_name(&catalog.snapshot, table.owner),
            hasindexes: shown_indexes(table).next().is_some(), ispopulated: view.is_populated,
            definition: listed_definition(catalog, id),
        });
    }
}

/// The part of PostgreSQL's query tree that tools read: the origin of each column. PostgREST finds the keys of views by it.
fn rule_action(catalog: &SessionCatalog, view_id: u32) -> String {
    let origins =
        catalog.snapshot.table(view_id).map_or_else(Vec::new, |view| column_origins(&view, catalog));
    let entry = |(number, origin): (u32, Option<(u32, u32)>)| {
        let (table, column) = origin.map_or((0, 0), |(table, column)| (table, attnum(column)));
        format!(
            "{{TARGETENTRY :expr <> :resno {number} :ressortgroupref 0 :resorigtbl {table} :resorigcol {column} :resjunk false}}"
        )
    };
    let entries: Vec<String> = (1..).zip(origins).map(entry).collect();
    let list = if entries.is_empty() { "<>".to_owned() } else { format!("({})", entries.join(" ")) };
    format!("({{QUERY :commandType 1 :querySource 0 :canSetTag true :targetList {list} :override 0}})")
}

pub fn pg_rewrite(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    // Tools take only a relation with this rule for a view. A computed view has no query, and its rule no number of its own.
    for computed in rows.computed().filter(|computed| computed.kind == b'v') {
        row!(rows, {
            oid: computed.table.oid, rulename: RULE_NAME, ev_class: computed.table.oid, ev_type: b'1', ev_enabled: b'O',
            is_instead: true, ev_qual: "<>", ev_action: "<>",
        });
    }
    for (id, _, view) in all(rows, catalog) {
        row!(rows, {
            oid: view.rule_oid, rulename: RULE_NAME, ev_class: id, ev_type: b'1', ev_enabled: b'O', is_instead: true,
            ev_qual: "<>", ev_action: rule_action(catalog, id),
        });
    }
}

/// The relations that a view names, each with the ids of the columns that it reads, or else with 0.
pub fn used_columns(view: &ViewDefinition) -> BTreeSet<(u32, u32)> {
    let mut used = BTreeSet::new();
    for source in view.sources.iter().filter(|source| !source.is_system) {
        let mut read = source.columns.iter().filter(|column| column.is_read).peekable();
        used.extend(read.peek().is_none().then_some((source.id, 0)));
        used.extend(read.map(|column| (source.id, column.id)));
    }
    used
}

pub fn pg_depend(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, table, view) in all(rows, catalog) {
        // pg_dump starts from this row when it orders the refreshes of materialised views.
        row!(rows, {
            classid: PG_CLASS, objid: id, refclassid: PG_NAMESPACE, refobjid: table.schema_id, deptype: b'n',
        });

        let mut depend = |class: u32, object: u32, column: u32, kind: u8| {
            row!(rows, {
                classid: PG_REWRITE, objid: view.rule_oid, refclassid: class, refobjid: object,
                refobjsubid: i32::from(attnum(column)), deptype: kind,
            });
        };
        depend(PG_CLASS, id, 0, b'i');
        depend(PG_CLASS, id, 0, b'n');
        used_columns(view)
            .into_iter()
            .for_each(|(relation, column)| depend(PG_CLASS, relation, column, b'n'));
        view.enum_ids().for_each(|ty| depend(PG_TYPE, ty, 0, b'n'));
        grouping_keys(catalog, view).for_each(|key| depend(PG_CONSTRAINT, key, 0, b'n'));
    }
}

/// The OIDs of the primary keys on which a query relies to select columns that it does not group by.
pub fn grouping_keys(catalog: &SessionCatalog, query: &ViewDefinition) -> impl Iterator<Item = u32> {
    query.sources.iter().filter(|source| source.needs_primary_key).filter_map(|source| {
        let table = catalog.snapshot.table(source.id)?;
        Some(super::key_oids::of_index(table.descriptor.primary_key()?.oid))
    })
}

fn owns(catalog: &SessionCatalog, table: &TableDescriptor) -> bool {
    catalog.may(Need::Own(Object::table(table))).is_ok()
}

/// information_schema.views.
pub fn views(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, table, view) in of_kind(rows, catalog, ViewKind::Plain).filter(|(id, ..)| is_seen(catalog, *id))
    {
        let is_writable = yes(is_writable(catalog, id));
        let by_trigger = |operation| yes(table.has_row_trigger(Moment::InsteadOf, operation));
        row!(rows, {
            table_catalog: &catalog.database, table_schema: catalog.snapshot.schema_name(table.schema_id),
            table_name: &table.name,
            view_definition: owns(catalog, table).then(|| listed_definition(catalog, id)).flatten(),
            check_option: check_option(view).to_uppercase(), is_updatable: is_writable, is_insertable_into: is_writable,
            is_trigger_updatable: by_trigger(Operation::Update), is_trigger_deletable: by_trigger(Operation::Delete),
            is_trigger_insertable_into: by_trigger(Operation::Insert),
        });
    }
}

pub fn view_table_usage(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (_, own, view) in of_kind(rows, catalog, ViewKind::Plain) {
        let named: BTreeSet<u32> = view.relation_ids().collect();
        let tables = named.into_iter().filter_map(|id| Some(catalog.snapshot.table(id)?.descriptor));
        for table in tables.filter(|table| owns(catalog, table)) {
            row!(rows, {
                view_catalog: &catalog.database, view_schema: catalog.snapshot.schema_name(own.schema_id),
                view_name: &own.name, table_catalog: &catalog.database,
                table_schema: catalog.snapshot.schema_name(table.schema_id), table_name: &table.name,
            });
        }
    }
}

pub fn view_column_usage(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (_, own, view) in of_kind(rows, catalog, ViewKind::Plain) {
        for (id, column_id) in used_columns(view) {
            let Some(table) = catalog.snapshot.table(id).map(|table| table.descriptor) else { continue };
            let Some(column) = table.column(column_id).filter(|_| owns(catalog, &table)) else { continue };
            row!(rows, {
                view_catalog: &catalog.database, view_schema: catalog.snapshot.schema_name(own.schema_id),
                view_name: &own.name, table_catalog: &catalog.database,
                table_schema: catalog.snapshot.schema_name(table.schema_id), table_name: &table.name,
                column_name: &column.name,
            });
        }
    }
}
