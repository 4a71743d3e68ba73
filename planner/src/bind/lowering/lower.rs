//! Decides once for each routine and its types what its calls can become.

use super::inline;
use super::machine::MachineBody;
use super::names::Copying;
use super::purity::Purity;
use super::recursion::RecursiveCall;
use super::sql::Bound;
use crate::bind::literals::is_doubtful_date;
use crate::callee::Callee;
use crate::error::Result;
use crate::plan::OpenLiteral;
use crate::pure::{Body, OpenRoutine, Pure, Reads, WasmFunction};
use crate::routine::Impure;
use crate::scalar::Scalar;
use crate::view::{CatalogView, Enclosing, RoutineRef};
use catalog::RoutineDescriptor;
use catalog::routine::Language;
use datum::SqlType;
use datum::functions::string_any::quote_ident;
use std::cell::Cell;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, OnceLock};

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
    pub evaluator: Evaluator,
}

/// See the parent module.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Evaluator {
    Basic,
    Extended,
}

impl Lowered {
    /// For a routine whose body has not been bound.
    fn without_body(pure: Result<Arc<Pure>, Impure>, evaluator: Evaluator) -> Lowered {
        Lowered { simple: None, literals: Vec::new(), pure, used: Vec::new(), missing: None, evaluator }
    }
}

/// `view` has the names of the body. `outer`: of the body in which the call stands.
///
/// # Errors
/// A module of WebAssembly does not load. Other bodies are left to the session, which says what is wrong when they run.
pub fn lower(
    callee: &Callee,
    view: &dyn CatalogView,
    outer: Option<&Enclosing>,
    evaluator: Evaluator,
) -> Result<Lowered> {
    let routine = callee.descriptor();
    let without_body = |body: Box<dyn Body>, purity: Purity| {
        let pure = pure(callee, body, purity, &Copying::new(view, &[], Enclosing::default()));
        Lowered::without_body(Ok(pure), evaluator)
    };
    if routine.language() == Language::Wasm {
        return Ok(without_body(load_wasm(callee)?, Purity { calls_wasm: true, ..Purity::OF_ARGUMENTS }));
    }

    // The enclosing call adds up what all bodies of the recursion read.
    let mut open = outer.iter().flat_map(|outer| &outer.open);
    if let Some(open) =
        open.find(|own| own.callee.routine.id == callee.routine.id && own.callee.binds_like(callee))
    {
        return Ok(without_body(Box::new(RecursiveCall(open.clone())), Purity::OF_ARGUMENTS));
    }

    let definer = routine.is_security_definer.then(|| view.role_name(routine.owner)).flatten();
    let prepared = enclosing(callee, outer, evaluator)
        .and_then(|own| Ok((own, search_path(routine, definer.as_deref(), view)?)));
    let (enclosing, path) = match prepared {
        Ok(prepared) => prepared,
        Err(why) => return Ok(Lowered::without_body(Err(why), evaluator)),
    };
    let mut inner = Copying::new(view, &path, enclosing);
    (inner.definer_id, inner.set_path) = (definer.map(|_| routine.owner), set_path(routine));
    inner.runs_as = routine.is_security_definer.then_some(routine.owner);

    let (mut simple, mut literals) = (None, Vec::new());
    let body = match routine.language() {
        _ if routine.returns_set => Err("It returns a set.".into()),
        Language::Sql => Bound::of(callee, &inner).and_then(|(mut bound, open)| {
            // An extended body must keep its routine, which has its settings and is the target of its recursive calls.
            if let (Bound::Expression(value), Evaluator::Basic) = (&bound, evaluator) {
                simple = inline::is_simple(routine, value).then(|| value.clone());
            }

            // An index or a generated column must go on computing what it has stored.
            if !view.binds_copies() {
                literals = open.into_iter().map(|literal| OpenLiteral { at: None, ..literal }).collect();
            }
            let purity = bound.purity(&inner)?;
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
    if let (Some(open), Ok(pure)) = (inner.enclosing.open.last(), &pure) {
        open.finished.get_or_init(|| Arc::downgrade(pure));
    }
    Ok(Lowered { simple, literals, pure, used: inner.enclosing.used.take(), missing, evaluator })
}

/// # Errors
/// For the client.
pub fn load_wasm(callee: &Callee) -> Result<Box<dyn Body>> {
    let (routine, arguments) = (callee.descriptor(), callee.input_types().collect::<Vec<SqlType>>());
    let (name, code, symbol) = (routine.name.as_str(), routine.body.as_str(), routine.symbol.as_str());
    Ok(WasmFunction { name, code, symbol, arguments: &arguments, result: callee.result }.load()?)
}

fn enclosing(callee: &Callee, outer: Option<&Enclosing>, evaluator: Evaluator) -> Result<Enclosing, Impure> {
    let id = callee.routine.id;
    let mut routine_ids = outer.map_or_else(Vec::new, |outer| outer.routine_ids.clone());
    let bodies = outer.map_or(0, |outer| outer.bodies.get()) + 1;
    if routine_ids.contains(&id) {
        return Err("It calls itself.".into());
    }
    if routine_ids.len() >= DEPTH_MAX || bodies > BODIES_MAX {
        return Err("It is reached through too many other routines.".into());
    }
    routine_ids.push(id);

    let is_extended = evaluator == Evaluator::Extended;
    let mut open = outer.map_or_else(Vec::new, |outer| outer.open.clone());
    if is_extended {
        open.push(Arc::new(OpenRoutine { callee: callee.clone(), finished: OnceLock::new() }));
    }
    let (bodies, ignores_collations) = (Cell::new(bodies), callee.ignores_collations);
    Ok(Enclosing { routine_ids, bodies, is_extended, ignores_collations, open, ..Enclosing::default() })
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
    callee.collation.hash(&mut hasher);
    let copies = view.copies();
    copies.types.iter().chain(&copies.search_objects).for_each(|named| named.oid.hash(&mut hasher));

    let routine = callee.descriptor();
    Arc::new(Pure {
        name: routine.name.clone(),
        volatility: purity.volatility(routine.volatility()),
        reads: purity.reads,
        reads_time_zone: purity.reads_time_zone,
        is_strict: routine.is_strict,
        is_leakproof: routine.is_leakproof,
        cost: routine.cost.min(1e6) as usize,
        fields: callee.fields.clone(),
        fingerprint: hasher.finish(),
        calls_wasm: purity.calls_wasm,
        fails_in_jobs: purity.fails_in_jobs,
        body,
    })
}
