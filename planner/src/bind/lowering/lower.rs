//! Decides once for each routine and its types what its calls can become.

use super::inline;
use super::machine::MachineBody;
use super::names::Copying;
use super::purity::Purity;
use super::sql::Bound;
use crate::bind::literals::is_doubtful_date;
use crate::callee::Callee;
use crate::error::Result;
use crate::plan::OpenLiteral;
use crate::pure::{Body, Pure, Reads, WasmFunction};
use crate::routine::Impure;
use crate::scalar::Scalar;
use crate::view::{CatalogView, Enclosing, RoutineRef};
use catalog::RoutineDescriptor;
use catalog::routine::Language;
use datum::SqlType;
use datum::functions::string_any::quote_ident;
use std::cell::Cell;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

/// Bodies that are bound within one another, and all that are bound for one call. Routines beyond that run in the session.
const DEPTH_MAX: usize = 16;
const BODIES_MAX: usize = 1_000;

pub struct Lowered {
    /// The body over its parameters, if it may take the place of a call.
    pub simple: Option<Scalar>,
    /// The open literals of a body in SQL.
    pub literals: Vec<OpenLiteral>,
    pub pure: Result<Arc<Pure>, Impure>,
    /// The routines, operators and casts that it uses, at any depth.
    pub used: Vec<RoutineRef>,
    /// Set if its body, or one that it calls, names an object that does not exist. The text says which.
    pub missing: Option<String>,
}

/// `view` has the names of the body. `outer`: of the body in which the call stands.
///
/// # Errors
/// A module of WebAssembly does not load. Other bodies are left to the session, which says what is wrong when they run.
pub fn lower(callee: &Callee, view: &dyn CatalogView, outer: Option<&Enclosing>) -> Result<Lowered> {
    let routine = callee.descriptor();
    if routine.language() == Language::Wasm {
        let purity = Purity { reads: Reads::Arguments, calls_wasm: true };
        let pure = pure(callee, load_wasm(callee)?, purity, &Copying::new(view, &[], Enclosing::default()));
        return Ok(Lowered {
            simple: None,
            literals: Vec::new(),
            pure: Ok(pure),
            used: Vec::new(),
            missing: None,
        });
    }

    let definer = routine.is_security_definer.then(|| view.role_name(routine.owner)).flatten();
    let prepared = enclosing(callee.routine.id, outer)
        .and_then(|own| Ok((own, search_path(routine, definer.as_deref(), view)?)));
    let (enclosing, path) = match prepared {
        Ok(prepared) => prepared,
        Err(why) => {
            return Ok(Lowered {
                simple: None,
                literals: Vec::new(),
                pure: Err(why),
                used: Vec::new(),
                missing: None,
            });
        }
    };
    let mut inner = Copying::new(view, &path, enclosing);
    (inner.definer_id, inner.set_path) = (definer.map(|_| routine.owner), set_path(routine));

    let (mut simple, mut literals) = (None, Vec::new());
    let body = match routine.language() {
        _ if routine.returns_set => Err("It returns a set.".into()),
        Language::Sql => Bound::of(callee, &inner).and_then(|(mut bound, open)| {
            if let Bound::Expression(value) = &bound {
                simple = inline::is_simple(routine, value).then(|| value.clone());
            }

            // An index or a generated column must go on computing what it has stored.
            if !view.binds_copies() {
                literals = open.into_iter().map(|literal| OpenLiteral { at: None, ..literal }).collect();
            }
            let purity = bound.purity()?;
            let checked =
                literals.iter().filter(|literal| is_doubtful_date(literal, view)).cloned().collect();
            let context = format!("SQL function \"{}\" statement 1", routine.name);
            Ok((bound.into_body(Some(context), checked), purity))
        }),
        _ => MachineBody::of(callee, signature(callee, view), &inner)
            .map(|(body, purity)| (Box::new(body) as Box<dyn Body>, purity)),
    };
    let missing = body.as_ref().err().and_then(|why| {
        let own = || {
            matches!(why, Impure::MissingObject(_))
                .then(|| format!("Function {} cannot run. {why}", routine.name))
        };
        inner.enclosing.missing.take().or_else(own)
    });
    if let Some(outer) = outer {
        outer.missing.set(outer.missing.take().or_else(|| missing.clone()));
        outer.bodies.set(inner.enclosing.bodies.get());
    }

    let pure = body.and_then(|(body, purity)| {
        let has_frame = routine.is_security_definer || !routine.settings.is_empty();
        if has_frame && purity.reads > Reads::Arguments {
            return Err("It reads the session, and has SECURITY DEFINER or SET.".into());
        }
        if routine.is_security_definer && !inner.enclosing.used.borrow().is_empty() {
            return Err("It calls other routines as their owner.".into());
        }
        Ok(pure(callee, body, purity, &inner))
    });
    Ok(Lowered { simple, literals, pure, used: inner.enclosing.used.take(), missing })
}

/// # Errors
/// For the client.
pub fn load_wasm(callee: &Callee) -> Result<Box<dyn Body>> {
    let (routine, arguments) = (callee.descriptor(), callee.input_types().collect::<Vec<SqlType>>());
    let (name, code, symbol) = (routine.name.as_str(), routine.body.as_str(), routine.symbol.as_str());
    Ok(WasmFunction { name, code, symbol, arguments: &arguments, result: callee.result }.load()?)
}

fn enclosing(id: u32, outer: Option<&Enclosing>) -> Result<Enclosing, Impure> {
    let mut routine_ids = outer.map_or_else(Vec::new, |outer| outer.routine_ids.clone());
    let bodies = outer.map_or(0, |outer| outer.bodies.get()) + 1;
    if routine_ids.contains(&id) {
        return Err("It calls itself.".into());
    }
    if routine_ids.len() >= DEPTH_MAX || bodies > BODIES_MAX {
        return Err("It is reached through too many other routines.".into());
    }
    routine_ids.push(id);
    Ok(Enclosing { routine_ids, bodies: Cell::new(bodies), ..Enclosing::default() })
}

/// The schemas of a routine's `SET search_path`.
fn set_path(routine: &RoutineDescriptor) -> Option<Vec<String>> {
    routine.settings.last().map(|setting| crate::parse::calls::split_idents(&setting.value))
}

/// The schemas in which a body finds names: those of its SET clause, which is the only one that a pure routine may have, or else
/// the caller's. `definer` is the name of the routine's owner, if the body runs as that role.
fn search_path(
    routine: &RoutineDescriptor,
    definer: Option<&str>,
    view: &dyn CatalogView,
) -> Result<Vec<String>, Impure> {
    if let Some(other) = routine.settings.iter().find(|setting| setting.name != "search_path") {
        return Err(format!("It sets {}.", other.name).into());
    }
    let mut path = match (set_path(routine), definer) {
        (Some(path), _) => path,
        (None, Some(_)) => view.unfiltered_search_path(),
        (None, None) => return Ok(view.search_path()),
    };

    // The session has replaced `$user` in its own path by the caller's name, which looks like any other schema.
    let (caller, is_inherited) = (view.current_user(), routine.settings.is_empty());
    let user = definer.unwrap_or(caller);
    let has_schema = |role: &str| !role.is_empty() && view.schema_exists(role);
    let depends_on_role = |schema: &String| match schema.as_str() {
        "$user" => has_schema(user),
        name => is_inherited && name == caller && user != caller && (has_schema(user) || has_schema(caller)),
    };
    if path.iter().any(depends_on_role) {
        return Err("Its search path depends on the role.".into());
    }

    let usage = |schema: &str| match definer {
        Some(_) => view.use_schema_as(routine.owner, schema),
        None => view.use_schema(schema),
    };
    path.retain(|schema| view.schema_exists(schema) && usage(schema).is_ok());
    if !path.iter().any(|schema| schema == "pg_catalog") {
        path.insert(0, "pg_catalog".to_owned());
    }
    Ok(path)
}

fn signature(callee: &Callee, view: &dyn CatalogView) -> String {
    let routine = callee.descriptor();
    let types: Vec<String> = routine.signature().iter().map(ToString::to_string).collect();
    let schema = view.schema_name(routine.schema_id).filter(|schema| !view.search_path().contains(schema));
    let qualifier = schema.map(|schema| format!("{}.", quote_ident(&schema))).unwrap_or_default();
    format!("{qualifier}{}({})", quote_ident(&routine.name), types.join(","))
}

fn pure(callee: &Callee, body: Box<dyn Body>, purity: Purity, view: &Copying<'_>) -> Arc<Pure> {
    let mut hasher = DefaultHasher::new();
    for routine in view.enclosing.used.borrow().iter().chain([&callee.routine]) {
        (routine.id, routine.descriptor.meaning()).hash(&mut hasher);
    }
    callee.parameter_types.iter().for_each(|ty| ty.id.0.hash(&mut hasher));
    let copies = view.copies();
    copies.types.iter().chain(&copies.search_objects).for_each(|named| named.oid.hash(&mut hasher));

    let routine = callee.descriptor();
    Arc::new(Pure {
        name: routine.name.clone(),
        volatility: purity.volatility(routine.volatility()),
        reads: purity.reads,
        is_strict: routine.is_strict,
        is_leakproof: routine.is_leakproof,
        cost: routine.cost.min(1e6) as usize,
        fields: callee.fields.clone(),
        fingerprint: hasher.finish(),
        calls_wasm: purity.calls_wasm,
        body,
    })
}
