//! Functions over the catalog, by name (`datum::context::SessionInfo::catalog_function`).

use super::definition::{self, Rows, oid};
use super::{
    access_lists, foreign_keys, names, print, privileges, relations, routines, signatures, sizes, views,
};
use catalog::index::Method;
use datum::{Datum, DatumError, TypeId as T};
use planner::bind::Style;
use tables::SessionCatalog;

fn arg_oid(args: &[Datum], at: usize) -> u32 {
    args.get(at).map_or(0, oid)
}
fn arg_text(args: &[Datum], at: usize) -> &str {
    args.get(at).and_then(Datum::as_str).unwrap_or_default()
}
fn arg_bool(args: &[Datum], at: usize) -> bool {
    args.get(at).and_then(Datum::as_bool).unwrap_or(false)
}

fn is_operator_class(catalog: &SessionCatalog, oid: u32) -> bool {
    datum::operator_class::CLASSES.iter().any(|class| class.oid == oid)
        || super::hash_classes::contains(oid)
        || super::gist::describe_class(catalog, oid).is_some()
}
fn text(value: Option<String>) -> Datum {
    value.map_or(Datum::Null, Datum::text)
}

/// The catalogs that `obj_description` searches if the call names none. `own_routines` answers for routines.
const DESCRIBED_CLASSES: &[&str] = &[
    "pg_class",
    "pg_namespace",
    "pg_type",
    "pg_constraint",
    "pg_trigger",
    "pg_policy",
    "pg_collation",
    "pg_extension",
    "pg_statistic_ext",
    "pg_ts_config",
    "pg_ts_dict",
    "pg_publication",
];

fn is_table_or_index(catalog: &SessionCatalog, oid: u32) -> bool {
    let has_index = |table: planner::TableRef| table.descriptor.all_indexes().any(|index| index.oid == oid);
    catalog.snapshot.table(oid).is_some() || catalog.snapshot.table_of_element(oid).is_some_and(has_index)
}

/// The comment on an object of the catalog `class`.
fn description(catalog: &SessionCatalog, oid: u32, class: &str) -> Datum {
    let of_object = || super::comments::of_object(catalog, oid, class);
    text(match class {
        "pg_class" if catalog.snapshot.table(oid).is_some() => return comment(catalog, oid, 0),
        "pg_class" => relations::element_comment(catalog, relations::PG_CLASS, oid).or_else(of_object),
        "pg_collation" => catalog.collation_by_oid(oid).and_then(|own| own.comment),
        "pg_statistic_ext" => super::statistics_objects::comment(catalog, oid),
        "pg_trigger" => super::triggers::by_oid(catalog, oid).and_then(|(.., own)| own.comment.clone()),
        "pg_publication" => super::publications::by_oid(catalog, oid).and_then(|own| own.comment.clone()),
        "pg_extension" => super::extensions::comment(catalog, oid),
        "pg_constraint" => super::not_null::with(catalog, oid, |_, own| own.comment.cloned())
            .or_else(|| super::comments::of_part(catalog, relations::PG_CONSTRAINT, oid, 0))
            .or_else(|| relations::element_comment(catalog, relations::PG_CONSTRAINT, oid)),
        _ if class.starts_with("pg_ts_") => super::text_search::comment(catalog, class, oid),
        _ => of_object(),
    })
}

/// The type below all domains. An array of a domain is a type of its own.
fn base_type(catalog: &SessionCatalog, ty: T) -> Result<Datum, DatumError> {
    Ok(match names::reg_out(catalog, T::REGTYPE.0, ty.0) {
        None => Datum::Null,
        Some(_) if ty.is_domain() => Datum::Oid(planner::CatalogView::enums(catalog).sql_type(ty)?.id.0),
        Some(_) => Datum::Oid(ty.0),
    })
}

/// `VirtualCatalog::function`.
///
/// # Errors
/// For the client: unknown objects; `FeatureNotSupported` for functions that are not over the catalog.
pub fn function(catalog: &SessionCatalog, name: &str, args: &[Datum]) -> Result<Datum, DatumError> {
    if let Some(answer) = privileges::function(catalog, name, args) {
        return answer;
    }
    if let Some(answers) = tables::policy::function(&catalog.snapshot, name, &[args]) {
        return Ok(answers?.pop().unwrap_or(Datum::Null));
    }
    if let Some(stored) = super::key_oids::stored_arguments(name, args) {
        return function(catalog, name, &stored);
    }
    if matches!(args.first(), Some(Datum::Oid(oid)) if catalog.is_foreign(*oid)) {
        return Ok(Datum::Null);
    }

    if let Some(answer) = super::partitions::function(catalog, name, args) {
        return answer;
    }

    let first = arg_oid(args, 0);
    if let Some(answer) =
        super::index_upkeep::function(catalog, name, first, args.get(1).and_then(Datum::as_i64))
    {
        return answer;
    }
    Ok(match name {
        "default_to_database_primary_region" => home_region(catalog, arg_text(args, 0))?,
        "pg_reload_conf" => super::access::pg_reload_conf(catalog)?,
        "meridian_auth_query" => super::access::auth_query(catalog, arg_text(args, 0))?,
        "meridian_explain_login" => super::access::explain_login(catalog, args)?,
        "pg_get_keywords" => super::keywords::all(catalog.postgres_version()),
        "aclexplode" => access_lists::explode(catalog, args)?,
        "makeaclitem" => access_lists::make_item(catalog, args)?,
        "pg_show_all_settings" => rows_of_view(catalog, name, "pg_settings"),
        "pg_available_extensions"
        | "pg_available_extension_versions"
        | "pg_timezone_names"
        | "pg_timezone_abbrevs" => rows_of_view(catalog, name, name),
        "pg_my_temp_schema" => Datum::Oid(own_temporary_schema(catalog).unwrap_or(0)),
        "pg_is_other_temp_schema" => {
            let is_temporary = catalog.snapshot.schema_by_id(first).is_some_and(|s| s.temporary.is_some());
            Datum::Bool(is_temporary && own_temporary_schema(catalog) != Some(first))
        }
        "pg_indexam_has_property" => {
            method_property(first, arg_text(args, 1)).map_or(Datum::Null, Datum::Bool)
        }
        "pg_index_has_property" => {
            whole_index_property(catalog, first, arg_text(args, 1)).map_or(Datum::Null, Datum::Bool)
        }
        _ if name.starts_with("_pg_") => {
            let typmod =
                args.get(1).and_then(Datum::as_i64).and_then(|v| i32::try_from(v).ok()).unwrap_or(-1);
            super::information_schema::facet(name, datum::SqlType::new(T(first), typmod))
                .map_or(Datum::Null, Datum::Int4)
        }
        "pg_basetype" => base_type(catalog, T(first))?,
        "to_regtypemod" => match planner::bind::domains::type_named(catalog, arg_text(args, 0)) {
            Ok(ty) => Datum::Int4(if ty.domain.0 == 0 { ty.typmod } else { -1 }),
            Err(_) => Datum::Null,
        },
        "pg_get_userbyid" => Datum::text(names::role_name(&catalog.snapshot, first)),
        "pg_get_expr" => {
            let (text, pretty) = (arg_text(args, 0), arg_bool(args, 2));
            let table_id = arg_oid(args, 1);
            let of_index =
                pretty.then(|| relations::pretty_index_expression(catalog, table_id, text)).flatten();
            let printed =
                of_index.or_else(|| print::check_expression(catalog, table_id, text, Style::of(pretty)));
            let shown = printed.as_deref().unwrap_or_else(|| print::expression(text, pretty));
            Datum::text(catalog.qualify_functions(&catalog.name_types(shown)))
        }
        "pg_get_indexdef" => index_definition(catalog, args),
        "pg_get_constraintdef" => text(constraint_definition(catalog, first, arg_bool(args, 1))),
        "pg_get_statisticsobjdef" => text(super::statistics_objects::definition(catalog, first)),
        "pg_get_statisticsobjdef_columns" => text(super::statistics_objects::columns(catalog, first)),
        "pg_statistics_obj_is_visible" => {
            super::statistics_objects::is_visible(catalog, first).map_or(Datum::Null, Datum::Bool)
        }
        "pg_get_serial_sequence" => return serial_sequence(catalog, arg_text(args, 0), arg_text(args, 1)),
        "pg_table_is_visible" => names::is_visible(catalog, first).map_or(Datum::Null, Datum::Bool),
        "pg_type_is_visible" => names::type_is_visible(catalog, T(first)).map_or(Datum::Null, Datum::Bool),
        "pg_function_is_visible" => routines::by_oid(first).map_or(Datum::Null, |r| {
            Datum::Bool(super::extensions::is_on_path(catalog, datum::extensions::of_routine(r.oid)))
        }),
        "pg_operator_is_visible" => datum::operators::by_oid(first).map_or(Datum::Null, |own| {
            Datum::Bool(super::extensions::is_on_path(catalog, datum::extensions::of_operator(own.oid)))
        }),
        _ if name.starts_with("pg_ts_") => {
            super::text_search::is_visible(catalog, name, first).map_or(Datum::Null, Datum::Bool)
        }
        "pg_conversion_is_visible" => visible(super::conversions::exists(first)),
        "pg_collation_is_visible" => catalog
            .collation_by_oid(first)
            .map_or(Datum::Null, |own| Datum::Bool(catalog.is_collation_visible(&own))),
        "pg_collation_actual_version" => text(super::collations::version(catalog, first)),
        // No user can define an operator class, so none is incomplete.
        "amvalidate" if is_operator_class(catalog, first) => Datum::Bool(true),
        "amvalidate" => {
            return Err(DatumError::raised(
                *b"XX000",
                format!("cache lookup failed for operator class {first}"),
            ));
        }
        // Classes and families are in pg_catalog only, which every search path has.
        "pg_opclass_is_visible" | "pg_opfamily_is_visible" => Datum::Bool(true),
        "obj_description" => match args.get(1).and_then(Datum::as_str) {
            Some(class) => description(catalog, first, class),
            // An index shares its stored number with its constraint, whose comment is not the index's.
            None if is_table_or_index(catalog, first) => description(catalog, first, "pg_class"),
            None => {
                let mut comments = DESCRIBED_CLASSES.iter().map(|class| description(catalog, first, class));
                comments.find(|comment| !comment.is_null()).unwrap_or(Datum::Null)
            }
        },
        "shobj_description" => text(super::comments::of_shared(catalog, first, arg_text(args, 1))),
        "col_description" => comment(catalog, first, arg_oid(args, 1)),
        "pg_get_function_arguments"
        | "pg_get_function_identity_arguments"
        | "pg_get_function_result"
        | "pg_get_function_arg_default"
        | "pg_get_functiondef" => text(signatures::describe(catalog, name, first, arg_oid(args, 1))),
        "pg_get_viewdef" => views::pg_get_viewdef(catalog, args)?,
        "pg_get_ruledef" => views::pg_get_ruledef(catalog, first, args)?,
        "pg_get_triggerdef" => {
            let own = super::triggers::definition(catalog, first, views::asked_parentheses(args));
            text(own.or_else(|| super::foreign_keys::definition_by_oid(catalog, first)))
        }
        "pg_get_replica_identity_index" => {
            let table = catalog.snapshot.table(first);
            table
                .and_then(|table| table.descriptor.identity_index().map(|index| index.oid))
                .map_or(Datum::Null, Datum::Oid)
        }
        "pg_get_function_sqlbody"
        | "pg_relation_filepath"
        | "pg_relation_filenode"
        | "pg_stat_get_backend_pid" => Datum::Null,
        "pg_relation_size" | "pg_table_size" | "pg_indexes_size" | "pg_total_relation_size" => {
            sizes::of_relation(catalog, name, args)?
        }
        "pg_database_size" => sizes::of_database(catalog, args)?,
        "pg_stat_get_live_tuples" => sizes::live_rows(catalog, first),
        "pg_tablespace_size"
        | "pg_stat_get_dead_tuples"
        | "pg_stat_get_numscans"
        | "pg_stat_get_tuples_inserted" => Datum::Int8(0),
        "pg_tablespace_location" => Datum::text(""),
        "pg_get_publication_tables" => super::publications::tables_of(catalog, args)?,
        "pg_relation_is_publishable" => match catalog.snapshot.table(first) {
            Some(table) => Datum::Bool(catalog.snapshot.is_publishable(&table.descriptor)),
            None => names::relation_name(catalog, first).map_or(Datum::Null, |_| Datum::Bool(false)),
        },
        "pg_relation_is_updatable" => {
            let by_triggers = if arg_bool(args, 1) { views::writes_by_triggers(catalog, first) } else { 0 };
            Datum::Int4(views::possible_writes(catalog, first) | by_triggers)
        }
        "pg_column_is_updatable" => Datum::Bool(
            views::assignable_columns(catalog, first).is_some_and(|ids| ids.contains(&arg_oid(args, 1)))
                || arg_bool(args, 2) && views::writes_by_triggers(catalog, first) & 0b1_0100 == 0b1_0100,
        ),
        "pg_index_column_has_property" => index_property(catalog, first, arg_oid(args, 1), arg_text(args, 2)),
        "pg_describe_object" => {
            text(super::describe::object(catalog, first, arg_oid(args, 1), arg_oid(args, 2))?)
        }
        "pg_isolation_test_session_is_blocked" => {
            super::backends::pg_isolation_test_session_is_blocked(catalog, args)
        }
        "pg_blocking_pids" => super::backends::pg_blocking_pids(catalog, args),
        _ => return Err(DatumError::FeatureNotSupported(format!("function {name} is not supported"))),
    })
}

/// The rows of a set-returning function that shows some columns of a view, as an array of records.
fn rows_of_view(catalog: &SessionCatalog, function: &str, view: &str) -> Datum {
    let (Some(view), [function]) = (
        definition::find(catalog.postgres_version(), "pg_catalog", view),
        datum::table_functions::by_name(function),
    ) else {
        return Datum::Null;
    };
    let mut rows = Rows::new(view);
    super::pg_catalog(&mut rows, &view.table.name, catalog);

    let position = |name: &str| view.table.columns.iter().position(|(column, _)| **column == *name);
    let shown: Vec<usize> = function.columns.iter().filter_map(|(name, _)| position(name)).collect();
    let record =
        |row: &Vec<Datum>| Datum::Record(shown.iter().map(|at| row[*at].clone()).collect::<Vec<_>>().into());
    Datum::array(T::RECORD, rows.rows.iter().map(record).collect())
}

fn own_temporary_schema(catalog: &SessionCatalog) -> Option<u32> {
    names::schema_oid(catalog, catalog.temporary_schema.as_deref()?)
}

fn method_property(oid: u32, property: &str) -> Option<bool> {
    let method = Method::ALL.into_iter().find(|method| method.oid() == oid)?;
    match property {
        "can_order" | "can_unique" | "can_include" => Some(method == Method::Btree),
        "can_multi_col" => Some(method.name() != "hash"),
        "can_exclude" => Some(!matches!(method.name(), "gin" | "brin") && !method.is_vector()),
        _ => None,
    }
}

fn whole_index_property(catalog: &SessionCatalog, oid: u32, property: &str) -> Option<bool> {
    let (_, index) = catalog.snapshot.index_by_oid(oid)?;
    match property {
        "backward_scan" | "bitmap_scan" if index.is_vector() => Some(false),
        "index_scan" | "backward_scan" => Some(!index.is_inverted()),
        "clusterable" => Some(index.method() == Method::Btree),
        "bitmap_scan" => Some(true),
        _ => None,
    }
}

/// What there is, is visible: it is in pg_catalog.
fn visible(known: bool) -> Datum {
    if known { Datum::Bool(true) } else { Datum::Null }
}
fn index_definition(catalog: &SessionCatalog, args: &[Datum]) -> Datum {
    let Some((table, index)) = catalog.snapshot.index_by_oid(arg_oid(args, 0)) else { return Datum::Null };
    let (t, style) = (&table.descriptor, Style::of(arg_bool(args, 2)));
    if let Some(at) = args.get(1).and_then(Datum::as_i64).filter(|at| *at != 0) {
        return Datum::text(print::index_column(catalog, t, index, usize::try_from(at).unwrap_or(0), style));
    }
    let schema = catalog.snapshot.schema_name(t.schema_id).unwrap_or_default();
    let qualified = || print::qualified(&schema, &t.name);
    let name = match arg_bool(args, 2) {
        true => names::relation_name(catalog, table.id).unwrap_or_else(qualified),
        false => qualified(),
    };
    Datum::text(print::index_definition(catalog, &name, t, index, style))
}
fn constraint_definition(catalog: &SessionCatalog, oid: u32, pretty: bool) -> Option<String> {
    if let Some(of_not_null) = super::not_null::definition(catalog, oid) {
        return Some(of_not_null);
    }
    if let Some(of_domain) = super::user_types::constraint_definition(catalog, oid, Style::of(pretty)) {
        return Some(of_domain);
    }
    if let Some((t, index)) = catalog.snapshot.index_by_oid(oid) {
        return Some(print::key_constraint(catalog, &t.descriptor, index, Style::of(pretty)));
    }
    let table = catalog.snapshot.table_of_element(oid)?.descriptor;
    let Some(check) = table.declared_checks().find(|c| c.oid == oid) else {
        let of_trigger = super::triggers::constraint_definition(&table, oid);
        return of_trigger.or_else(|| foreign_keys::definition_by_oid(catalog, oid));
    };
    Some(print::table_check(catalog, &table, check, Style::of(pretty)))
}
fn serial_sequence(catalog: &SessionCatalog, table: &str, column: &str) -> Result<Datum, DatumError> {
    let missing = || DatumError::UndefinedTable(table.to_owned());
    let id = names::find_relation(catalog, table)?.ok_or_else(missing)?;
    let t = catalog.snapshot.table(id).ok_or_else(missing)?;
    let c = t.descriptor.column_by_name(column).ok_or_else(|| {
        DatumError::UndefinedObject(format!(
            "column \"{column}\" of relation \"{}\" does not exist",
            t.descriptor.name
        ))
    })?;
    let owned = |s: &catalog::SequenceDescriptor| s.owned_by_table == id && s.owned_by_column == c.id;
    let ids = catalog.snapshot.sequences_of(id).into_iter().chain([c.owned_sequence]);
    let mut sequences = ids.filter_map(|id| Some((id, catalog.snapshot.sequence(id)?.1)));
    let sequence = sequences.find(|(sequence, s)| *sequence == c.owned_sequence || owned(s));
    Ok(text(sequence.map(|(_, s)| {
        print::qualified(&catalog.snapshot.schema_name(s.schema_id).unwrap_or_default(), &s.name)
    })))
}
/// A comment on a table (column 0) or a column.
fn comment(catalog: &SessionCatalog, table: u32, column: u32) -> Datum {
    let Some(t) = catalog.snapshot.table(table) else {
        return text(super::comments::of_part(catalog, relations::PG_CLASS, table, column));
    };
    text(t.descriptor.comments.iter().find(|c| c.column_id == column).map(|c| c.text.clone()))
}
fn index_property(catalog: &SessionCatalog, oid: u32, column: u32, property: &str) -> Datum {
    let Some((_, index)) = catalog.snapshot.index_by_oid(oid) else { return Datum::Null };
    let Some(at) = (column as usize).checked_sub(1) else { return Datum::Null };
    let Some(c) = index.columns.get(at) else { return Datum::Null };
    match property {
        "asc" | "desc" | "nulls_first" | "nulls_last" | "orderable" | "returnable" | "search_array"
            if index.method() != Method::Btree =>
        {
            Datum::Bool(false)
        }
        "asc" => Datum::Bool(!c.descending),
        "desc" => Datum::Bool(c.descending),
        "nulls_first" => Datum::Bool(c.descending != c.nulls_reversed),
        "nulls_last" => Datum::Bool(c.descending == c.nulls_reversed),
        "orderable" | "returnable" | "search_array" | "search_nulls" => Datum::Bool(true),
        "distance_orderable" => Datum::Bool(false),
        _ => Datum::Null,
    }
}

/// Where a row lives that nobody has said a region for: in the given one if it is the database's and open, else in the primary one.
fn home_region(catalog: &SessionCatalog, gateway: &str) -> Result<Datum, DatumError> {
    let database = catalog.snapshot.database_by_id(catalog.database_id).filter(|d| !d.regions.is_empty());
    let database = database.ok_or_else(|| {
        DatumError::ObjectNotInPrerequisiteState(format!("database \"{}\" has no regions", catalog.database))
    })?;
    let is_open = database.region(gateway).is_some_and(|r| !r.closed);
    if !is_open && !gateway.is_empty() && database.has_inner_border() {
        return Err(DatumError::InsufficientPrivilege(format!(
            "database \"{}\" stores no rows in region \"{gateway}\"; name the row's region, or connect to a router in one of the database's regions",
            catalog.database
        )));
    }
    Ok(Datum::text(if is_open { gateway } else { &database.primary_region }))
}
