//! The parameters and the definition of a routine, as PostgreSQL's `pg_get_functiondef` and its kin print them.

use crate::views::with_names;
use catalog::RoutineDescriptor;
use catalog::descriptor::StoredSetting;
use catalog::routine::{DeclaredVolatility, Language, Mode, Parallel, Parameter, RoutineKind};
use datum::DatumError;
use datum::functions::string_any::{quote_ident, quote_literal};
use planner::PlanError;
use planner::bind::views::{print_body, print_default};
use tables::SessionCatalog;
use tables::names::{qualified, split_idents};

type Result<T> = std::result::Result<T, DatumError>;

/// The parameters whose values are lists of names.
const LISTS_OF_NAMES: [&str; 4] =
    ["search_path", "temp_tablespaces", "session_preload_libraries", "local_preload_libraries"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Listing {
    WithDefaults,
    Identity,
    /// The columns of RETURNS TABLE, which the others leave out.
    Columns,
}

fn shown(
    catalog: &SessionCatalog,
    printed: std::result::Result<Option<String>, PlanError>,
) -> Result<Option<String>> {
    let broken = |error| DatumError::ObjectNotInPrerequisiteState(format!("cannot show a routine: {error}"));
    Ok(printed.map_err(broken)?.map(|sql| with_names(catalog, &sql)))
}

pub fn default(catalog: &SessionCatalog, parameter: &Parameter) -> Result<Option<String>> {
    shown(catalog, print_default(parameter, catalog))
}

pub fn standard_body(catalog: &SessionCatalog, routine: &RoutineDescriptor) -> Result<Option<String>> {
    shown(catalog, print_body(routine, catalog))
}

pub fn parameters(catalog: &SessionCatalog, routine: &RoutineDescriptor, listing: Listing) -> Result<String> {
    let mut printed = Vec::new();
    for parameter in
        routine.parameters.iter().filter(|own| (own.mode() == Mode::Table) == (listing == Listing::Columns))
    {
        let mode = match parameter.mode() {
            // A list without modes could mean the outputs of another procedure.
            Mode::In if routine.kind() == RoutineKind::Procedure => "IN ",
            Mode::In | Mode::Table => "",
            Mode::Out => "OUT ",
            Mode::InOut => "INOUT ",
            Mode::Variadic => "VARIADIC ",
        };
        let name = if parameter.name.is_empty() { String::new() } else { quote_ident(&parameter.name) + " " };
        let value = if listing == Listing::WithDefaults { default(catalog, parameter)? } else { None };
        let value = value.map(|sql| format!(" DEFAULT {sql}")).unwrap_or_default();
        printed.push(format!("{mode}{name}{}{value}", catalog.type_list(&[parameter.ty.declared()], "")));
    }
    Ok(printed.join(", "))
}

/// `None` for a procedure.
pub fn result(catalog: &SessionCatalog, routine: &RoutineDescriptor) -> Result<Option<String>> {
    if routine.kind() == RoutineKind::Procedure {
        return Ok(None);
    }
    let (columns, ty) = (
        parameters(catalog, routine, Listing::Columns)?,
        catalog.type_list(&[routine.result.declared()], ""),
    );
    Ok(Some(match columns.is_empty() {
        true if routine.returns_set => format!("SETOF {ty}"),
        true => ty,
        false => format!("TABLE({columns})"),
    }))
}

/// The clauses that differ from what a routine has without them.
fn options(routine: &RoutineDescriptor) -> String {
    let volatility = match routine.declared_volatility() {
        DeclaredVolatility::Volatile => None,
        DeclaredVolatility::Stable => Some("STABLE"),
        DeclaredVolatility::Immutable => Some("IMMUTABLE"),
    };
    let parallel = match routine.parallel() {
        Parallel::Unsafe => None,
        Parallel::Restricted => Some("PARALLEL RESTRICTED"),
        Parallel::Safe => Some("PARALLEL SAFE"),
    };
    let words = [
        volatility,
        parallel,
        routine.is_strict.then_some("STRICT"),
        routine.is_security_definer.then_some("SECURITY DEFINER"),
        routine.is_leakproof.then_some("LEAKPROOF"),
    ];

    let mut sql: String = words.into_iter().flatten().flat_map(|word| [" ", word]).collect();
    if routine.cost != RoutineDescriptor::DEFAULT_COST {
        sql += &format!(" COST {}", routine.cost);
    }
    if routine.returns_set && routine.rows != RoutineDescriptor::DEFAULT_ROWS {
        sql += &format!(" ROWS {}", routine.rows);
    }
    if sql.is_empty() { sql } else { sql + "\n" }
}

fn setting(StoredSetting { name, value, .. }: &StoredSetting) -> String {
    let mut items =
        if LISTS_OF_NAMES.contains(&name.as_str()) { split_idents(value) } else { vec![value.clone()] };
    items.extend(items.is_empty().then(String::new));
    let items: Vec<String> = items.iter().map(|item| quote_literal(item)).collect();
    format!(" SET {} TO {}\n", quote_ident(name), items.join(", "))
}

pub fn definition(catalog: &SessionCatalog, routine: &RoutineDescriptor) -> Result<String> {
    let kind = routine.kind().name();
    if routine.kind() == RoutineKind::Aggregate {
        return Err(DatumError::WrongObjectType(format!("\"{}\" is an aggregate function", routine.name)));
    }
    let schema = match catalog.snapshot.schema_name(routine.schema_id).unwrap_or_default() {
        own if catalog.temporary_schema.as_deref() == Some(own.as_str()) => "pg_temp".to_owned(),
        other => other,
    };

    let body = standard_body(catalog, routine)?.unwrap_or_else(|| {
        if routine.language() == Language::Wasm {
            return format!("AS {}, {}", quote_literal(&routine.body), quote_literal(&routine.symbol));
        }
        let mut quote = format!("${kind}");
        while routine.body.contains(&quote) {
            quote.push('x');
        }
        format!("AS {quote}${}{quote}$", routine.body)
    });
    Ok(format!(
        "CREATE OR REPLACE {} {}({})\n{} LANGUAGE {}\n{}{}{body}\n",
        kind.to_uppercase(),
        qualified(&schema, &routine.name),
        parameters(catalog, routine, Listing::WithDefaults)?,
        result(catalog, routine)?.map(|result| format!(" RETURNS {result}\n")).unwrap_or_default(),
        routine.language().name(),
        options(routine),
        routine.settings.iter().map(setting).collect::<String>(),
    ))
}
