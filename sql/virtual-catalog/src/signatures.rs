//! The parameters of routines: `pg_proc`, `information_schema.parameters`, and `pg_get_function_*`.

use super::definition::{Rows, count, oid_vector, oids, row, texts};
use super::routines::{self, Routine};
use super::{extensions, information_schema, names, print};
use catalog::descriptor::privilege::EXECUTE;
use catalog::reserved::ROOT_ROLE_ID;
use catalog::rights::Acl;
use datum::function::Volatility;
use datum::functions::string_any::{quote_ident, quote_literal};
use datum::{Datum, TypeId as T, functions};
use tables::SessionCatalog;

pub const LANGUAGE_INTERNAL: u32 = 12;

struct Parameter {
    /// As in `proargmodes`: `i`, `v` or `o`.
    mode: u8,
    /// Empty: it has none.
    name: &'static str,
    ty: T,
    /// As SQL.
    default: Option<String>,
}

fn parameters(routine: &Routine) -> Vec<Parameter> {
    let named = functions::parameters(routine.name);
    let first_optional = routine.args.len().saturating_sub(routine.optional.into());
    let inputs = routine.args.iter().enumerate().map(|(at, &ty)| {
        let (name, default) = named.get(at).copied().unwrap_or(("", None));
        let default = default.filter(|_| at >= first_optional).map(|text| match ty.category() {
            _ if text == functions::NULL_DEFAULT => format!("NULL::{ty}"),
            'B' | 'N' => text.to_owned(),
            _ => format!("{}::{ty}", quote_literal(text)),
        });
        Parameter {
            mode: if routine.variadic && at + 1 == routine.args.len() { b'v' } else { b'i' },
            name,
            ty,
            default,
        }
    });

    let set = routine.set.then(|| routines::set_functions().find(|own| own.oid == routine.oid)).flatten();
    let columns = set.map_or(&[][..], |f| f.columns);
    inputs
        .chain(columns.iter().map(|&(name, ty)| Parameter { mode: b'o', name, ty, default: None }))
        .collect()
}

impl Parameter {
    fn declaration(&self) -> String {
        let mode = match self.mode {
            b'v' => "VARIADIC ",
            b'o' => "OUT ",
            _ => "",
        };
        let name = if self.name.is_empty() { String::new() } else { quote_ident(self.name) + " " };
        format!("{mode}{name}{}", self.ty)
    }

    fn with_default(&self) -> String {
        self.declaration()
            + &self.default.as_ref().map_or_else(String::new, |default| format!(" DEFAULT {default}"))
    }
}

fn arguments(routine: &Routine, print: fn(&Parameter) -> String) -> String {
    let mut all: Vec<String> = parameters(routine).iter().map(print).collect();
    let aggregate =
        (routine.kind == b'a').then(|| datum::aggregates::all().find(|a| a.oid == routine.oid)).flatten();
    let Some(direct) = aggregate.and_then(|aggregate| aggregate.direct_args) else { return all.join(", ") };

    let ordered = all.split_off(usize::from(direct).min(all.len()));
    format!("{} ORDER BY {}", all.join(", "), ordered.join(", ")).trim_start().to_owned()
}

fn result(routine: &Routine) -> String {
    format!("{}{}", if routine.set { "SETOF " } else { "" }, routine.result)
}

/// The letter in `provolatile`, and the word in a definition.
fn volatility(routine: &Routine) -> (u8, &'static str) {
    match routine.volatility {
        Volatility::Immutable => (b'i', " IMMUTABLE"),
        Volatility::Stable => (b's', " STABLE"),
        Volatility::Volatile => (b'v', ""),
    }
}

fn definition(catalog: &SessionCatalog, routine: &Routine) -> Option<String> {
    let schema = schema_name(catalog, extensions::schema_of(catalog, routine)?);
    Some(format!(
        "CREATE OR REPLACE FUNCTION {}({})\n RETURNS {}\n LANGUAGE internal\n{}{} PARALLEL SAFE{}\nAS $function${}$function$\n",
        print::qualified(&schema, routine.name),
        arguments(routine, Parameter::with_default),
        result(routine),
        if routine.kind == b'w' { " WINDOW" } else { "" },
        volatility(routine).1,
        if routine.strict { " STRICT" } else { "" },
        routine.name,
    ))
}

pub fn schema_name(catalog: &SessionCatalog, id: u32) -> String {
    let built_in =
        names::VIRTUAL_SCHEMAS.iter().find(|(oid, _)| *oid == id).map(|(_, name)| (*name).to_owned());
    built_in.or_else(|| catalog.snapshot.schema_name(id)).unwrap_or_default()
}

/// `pg_get_functiondef` and `pg_get_function_*`; `None` where there is no such routine or part.
pub fn describe(catalog: &SessionCatalog, function: &str, oid: u32, position: u32) -> Option<String> {
    let routine = routines::by_oid(oid)?;
    let named = |sql: String| Some(catalog.name_types(&sql).into_owned());
    match function {
        "pg_get_function_arguments" => named(arguments(routine, Parameter::with_default)),
        "pg_get_function_identity_arguments" => named(arguments(routine, Parameter::declaration)),
        "pg_get_function_result" => named(result(routine)),
        "pg_get_function_arg_default" => {
            parameters(routine).into_iter().nth((position as usize).checked_sub(1)?)?.default
        }
        "pg_get_functiondef" if routine.kind != b'a' => named(definition(catalog, routine)?),
        _ => None,
    }
}

pub fn pg_proc(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (r, schema_id) in extensions::routines(catalog) {
        if !rows.selected.has_row(r.oid, r.name) {
            continue;
        }

        let all = parameters(r);
        let has_modes = all.iter().any(|p| p.mode != b'i');
        let defaults: Vec<&str> = all.iter().filter_map(|p| p.default.as_deref()).collect();
        let variadic = r.args.last().filter(|_| r.variadic).map_or(0, |t| t.element().unwrap_or(*t).0);
        let granted =
            catalog.extension_function(r.oid).filter(|own| Acl::of(*own) != Acl::initial(own.owner, EXECUTE));
        row!(rows, {
            proacl: granted.map(|own| super::usage_grants::access_list(catalog, own)),
            oid: r.oid, proname: r.name, pronamespace: schema_id, proowner: ROOT_ROLE_ID,
            prolang: LANGUAGE_INTERNAL, procost: Datum::Float4(1.0),
            prorows: Datum::Float4(if r.set { 1000.0 } else { 0.0 }), provariadic: variadic, prokind: r.kind,
            proisstrict: r.strict, proretset: r.set, provolatile: volatility(r).0, proparallel: b's',
            pronargs: count(r.args.len()), pronargdefaults: i16::from(r.optional), prorettype: r.result,
            proargtypes: oid_vector(r.args.iter().map(|t| t.0)),
            proallargtypes: has_modes.then(|| oids(all.iter().map(|p| p.ty.0))),
            proargmodes: has_modes.then(|| Datum::array(T::CHAR, all.iter().map(|p| Datum::Char(p.mode)).collect())),
            proargnames: all.iter().any(|p| !p.name.is_empty()).then(|| texts(all.iter().map(|p| p.name.to_owned()))),
            proargdefaults: (!defaults.is_empty()).then(|| defaults.join(", ")), prosrc: r.name,
        });
    }
}

/// `information_schema.parameters`.
pub fn standard_parameters(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (routine, schema_id) in extensions::routines(catalog) {
        let schema = schema_name(catalog, schema_id);
        for (p, position) in parameters(routine).into_iter().zip(1i32..) {
            let (udt_schema, udt_name) = information_schema::udt(catalog, p.ty);
            row!(rows, {
                specific_catalog: &catalog.database, specific_schema: &schema,
                specific_name: format!("{}_{}", routine.name, routine.oid), ordinal_position: position,
                parameter_mode: if p.mode == b'o' { "OUT" } else { "IN" }, is_result: "NO", as_locator: "NO",
                parameter_name: (!p.name.is_empty()).then_some(p.name), data_type: information_schema::type_name(p.ty),
                udt_catalog: &catalog.database, udt_schema: udt_schema, udt_name: udt_name,
                dtd_identifier: position.to_string(), parameter_default: p.default,
            });
        }
    }
}
