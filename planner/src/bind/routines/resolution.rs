//! From a written call to a routine with all its arguments.

use super::candidates::{
    Calling, Candidate, NoChoice, Notation, built_in_overloads, choose, extension_overloads,
};
use super::polymorphism::Implied;
use crate::bind::resolve::Overload;
use crate::bind::{Binder, error};
use crate::callee::{Callee, RoutineRef};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Argument, Call};
use crate::parse::ddl::TEMPORARY_SCHEMA;
use crate::plan::AccessObject;
use crate::scalar::Scalar;
use catalog::descriptor::privilege::EXECUTE;
use catalog::routine::{INPUTS_MAX, RoutineKind};
use catalog::routine_copies::from_mark;
use datum::extensions::{self, Extension};
use datum::{CastContext, SqlType, TypeId};

/// A call whose routine is chosen.
pub(in crate::bind) struct BoundCall {
    pub callee: Callee,
    /// One for each input parameter.
    pub args: Vec<Scalar>,
    /// For each written argument, the position of its parameter and the type that it has got.
    pub written: Vec<(usize, SqlType)>,
}

pub(in crate::bind) enum Resolved {
    Own(BoundCall),
    /// No routine is meant. The arguments are there if the choice has needed them.
    BuiltIn(Option<Vec<Scalar>>),
}

/// `f(integer, name => text)`.
fn spelled(call: &Call, notation: &Notation<'_>, values: &[Scalar]) -> String {
    let argument = |(name, value): (&Option<&str>, &Scalar)| {
        format!("{}{}", name.map(|name| format!("{name} => ")).unwrap_or_default(), value.ty().declared().id)
    };
    let arguments: Vec<String> = notation.names.iter().zip(values).map(argument).collect();
    format!("{}({})", call.name.join("."), arguments.join(", "))
}

fn no_choice(why: NoChoice, calling: Calling, spelled: &str) -> PlanError {
    let kind = if calling == Calling::Procedure { "procedure" } else { "function" };
    let (error, reason) = match why {
        NoChoice::Missing => (
            PlanErrorKind::UndefinedFunction(format!("{kind} {spelled} does not exist")),
            format!("No {kind} matches the given name and argument types."),
        ),
        NoChoice::Ambiguous => (
            PlanErrorKind::AmbiguousFunction(format!("{kind} {spelled} is not unique")),
            format!("Could not choose a best candidate {kind}."),
        ),
    };
    PlanError::new(error).with_hint(format!("{reason} You might need to add explicit type casts."))
}

fn wrong_kind(calling: Calling, spelled: &str) -> PlanError {
    let (what, hint) = match calling {
        Calling::Function => ("is a procedure", "To call a procedure, use CALL."),
        Calling::Procedure => ("is not a procedure", "To call a function, use SELECT."),
    };
    PlanError::new(PlanErrorKind::WrongObjectType(format!("{spelled} {what}"))).with_hint(hint)
}

fn check_notation(arguments: &[&Argument], at: usize) -> Result<()> {
    if arguments.len() > INPUTS_MAX {
        let what = format!("cannot pass more than {INPUTS_MAX} arguments to a function");
        return error(PlanErrorKind::ProgramLimitExceeded(what), at);
    }
    for (position, argument) in arguments.iter().enumerate() {
        let mut earlier = arguments[..position].iter().filter_map(|earlier| earlier.name.as_ref());
        let what = match &argument.name {
            None if earlier.next().is_some() => "positional argument cannot follow named argument".to_owned(),
            Some(name) if earlier.any(|earlier| earlier == name) => {
                format!("argument name \"{name}\" used more than once")
            }
            _ => continue,
        };
        return error(PlanErrorKind::SyntaxError(what), argument.expr.location());
    }
    Ok(())
}

impl Binder<'_> {
    /// The routines that a name may mean.
    pub(super) fn routines_named(
        &self,
        schema: Option<&str>,
        name: &str,
        at: usize,
    ) -> Result<Vec<RoutineRef>> {
        let is_kept = self.binds_stored_text();
        if let Some(routine) = from_mark(name).and_then(|id| self.marked_routine(id)) {
            // Anybody can write a mark.
            let home = self.view.schema_name(routine.descriptor.schema_id).filter(|_| !is_kept);
            self.use_schema(home.as_deref(), at)?;
            return Ok(Vec::from_iter(routine.descriptor.kind().is_called().then_some(routine)));
        }
        // A stored expression must keep its meaning when an overload comes.
        let is_installed = |extension: &&Extension| self.view.extension_schema(extension.name).is_some();
        if is_kept
            && (!built_in_overloads(self.view.postgres_version(), name).is_empty()
                || extensions::called(name).iter().any(is_installed))
        {
            return Ok(Vec::new());
        }
        let mut found = self.all_routines_named(schema, name, at)?;
        found.retain(|routine| routine.descriptor.kind().is_called());
        Ok(found)
    }

    /// As `routines_named`, with operators and casts.
    pub(super) fn all_routines_named(
        &self,
        schema: Option<&str>,
        name: &str,
        at: usize,
    ) -> Result<Vec<RoutineRef>> {
        if schema == Some("pg_catalog") {
            return Ok(Vec::new());
        }
        if self.views.is_inside() {
            let ids = self.views.routines_named(schema, name);
            return Ok(ids.into_iter().filter_map(|id| self.marked_routine(id)).collect());
        }
        let found = self.view.routines(schema, name);
        if !found.is_empty() {
            self.use_schema(schema, at)?;
        }
        Ok(found)
    }

    /// Whether a call names a schema that does not exist. Every session has `pg_temp`.
    pub(in crate::bind) fn lacks_schema(&self, schema: &str) -> bool {
        schema != TEMPORARY_SCHEMA && !self.view.schema_exists(schema)
    }

    /// The position of a schema in the search path. A definition has noted only the routines that have won.
    fn rank_of(&self, schema: &str) -> Option<usize> {
        match self.views.is_inside() {
            true => Some(0),
            false => self.view.search_path().iter().position(|searched| searched == schema),
        }
    }

    pub(super) fn rank_of_built_ins(&self, schema: Option<&str>, name: &str) -> Option<usize> {
        match extensions::of_function(name) {
            Some(extension) => self.rank_of_extension(schema, extension),
            None => self.rank_of_home(schema, "pg_catalog"),
        }
    }

    pub(super) fn rank_of_extension(&self, schema: Option<&str>, extension: &Extension) -> Option<usize> {
        let rank = self.rank_of_home(schema, &self.view.extension_schema(extension.name)?);
        rank.or_else(|| (schema.is_none() && self.view.finds_all_extensions()).then_some(usize::MAX))
    }

    /// The rank of the schema `home` for a name that has the qualifier `schema`. `None`: the name does not find it.
    fn rank_of_home(&self, schema: Option<&str>, home: &str) -> Option<usize> {
        match schema {
            _ if self.views.is_inside() => (schema.is_none() || home != "pg_catalog").then_some(1),
            Some(schema) => (schema == home).then_some(0),
            None => self.rank_of(home),
        }
    }

    /// The built-in functions and those of extensions that a name finds, each with the rank of its schema.
    fn ranked_built_ins(&self, schema: Option<&str>, name: &str) -> Vec<(Overload, usize)> {
        let added = self.called_extensions(name).into_iter().map(|extension| {
            (extension_overloads(extension, name), self.rank_of_extension(schema, extension))
        });
        let mut found = Vec::new();
        for (overloads, rank) in added.chain([(
            built_in_overloads(self.view.postgres_version(), name),
            self.rank_of_built_ins(schema, name),
        )]) {
            found.extend(overloads.into_iter().filter_map(|overload| Some((overload, rank?))));
        }
        found
    }

    /// The overloads that take so many arguments, and with these names.
    pub(super) fn candidates(
        &self,
        routines: &[RoutineRef],
        (schema, name): (Option<&str>, &str),
        notation: &Notation<'_>,
    ) -> Vec<Candidate> {
        let of_routine = |routine: &RoutineRef| {
            let home = self.view.schema_name(routine.descriptor.schema_id).filter(|_| schema.is_none());
            Candidate::of_routine(routine, notation, home.and_then(|home| self.rank_of(&home)).unwrap_or(0))
        };
        let mut all: Vec<Candidate> = routines.iter().filter_map(of_routine).collect();
        if !notation.has_names() {
            let built_ins = self.ranked_built_ins(schema, name);
            all.extend(
                built_ins.iter().filter_map(|(own, rank)| Candidate::of_built_in(own, notation, *rank)),
            );
        }
        all
    }

    /// Chooses among routines and built-in functions. `place`: where the call stands, if that allows no aggregates.
    ///
    /// # Errors
    /// `UndefinedFunction`, `AmbiguousFunction`, `WrongObjectType`; those of the arguments.
    pub(in crate::bind) fn resolve_call(
        &mut self,
        call: &Call,
        calling: Calling,
        place: Option<&'static str>,
        at: usize,
    ) -> Result<Resolved> {
        let (schema, name) = match &call.name[..] {
            [name] => (None, name.as_str()),
            [schema, name] => (Some(schema.as_str()), name.as_str()),
            [database, schema, name]
                if database == self.view.current_database() || self.views.is_inside() =>
            {
                (Some(schema.as_str()), name.as_str())
            }
            _ => (Some(""), ""),
        };
        let routines = self.routines_named(schema, name, at)?;
        if routines.is_empty() && calling == Calling::Function {
            return Ok(Resolved::BuiltIn(None));
        }
        if let Some(schema) = schema.filter(|schema| routines.is_empty() && self.lacks_schema(schema)) {
            return error(PlanErrorKind::InvalidSchemaName(schema.to_owned()), at);
        }

        let arguments: Vec<&Argument> =
            call.args.iter().filter(|own| !self.is_void_parameter(&own.expr)).collect();
        check_notation(&arguments, at)?;
        let notation = Notation::of(&arguments, call.variadic, calling);
        let candidates = self.candidates(&routines, (schema, name), &notation);
        let has_built_ins = calling == Calling::Function && !self.ranked_built_ins(schema, name).is_empty();
        if has_built_ins && candidates.iter().all(|candidate| candidate.routine.is_none()) {
            return Ok(Resolved::BuiltIn(None));
        }

        let bind = |argument: &&Argument| match place {
            Some(place) => self.plain_expr(&argument.expr, place),
            None => self.expr(&argument.expr),
        };
        let mut values = arguments.iter().map(bind).collect::<Result<Vec<_>>>()?;
        let fits = |_: &Self, types: &[SqlType]| candidates.iter().any(|candidate| candidate.takes(types));
        if !fits(self, &values.iter().map(Scalar::ty).collect::<Vec<_>>()) {
            values = self.after_own_casts(&values, fits, at)?.unwrap_or(values);
        }
        let actual: Vec<SqlType> = values.iter().map(Scalar::ty).collect();

        // `name(x)` may still be a cast or a field.
        let is_of_functions = calling == Calling::Function && !notation.has_names();
        let is_of_citext = schema.is_some_and(|schema| self.may_name_citext_overload(schema, name));
        let may_be_other =
            is_of_functions && (has_built_ins || is_of_citext || schema.is_none() && values.len() == 1);
        let chosen = match choose(candidates, &actual) {
            Ok(chosen) => chosen,
            Err(NoChoice::Missing) if may_be_other => return Ok(Resolved::BuiltIn(Some(values))),
            Err(why) => return Err(no_choice(why, calling, &spelled(call, &notation, &values)).at(at)),
        };

        let is_procedure =
            chosen.routine.as_ref().is_some_and(|own| own.descriptor.kind() == RoutineKind::Procedure);
        if is_procedure != (calling == Calling::Procedure) {
            return Err(wrong_kind(calling, &spelled(call, &notation, &values)).at(at));
        }
        let Some(routine) = chosen.routine.clone() else { return Ok(Resolved::BuiltIn(Some(values))) };

        if !self.is_stored {
            self.views.note_routine(schema, name, routine.id);
        }
        let positions = arguments.iter().map(|argument| argument.expr.at);
        self.complete_call(routine, &chosen, values.into_iter().zip(positions).collect()).map(Resolved::Own)
    }

    /// Gives each input of the chosen routine its value, and notes what the statement needs to call it. Each of the `written`
    /// arguments has its position in the text.
    pub(super) fn complete_call(
        &mut self,
        routine: RoutineRef,
        chosen: &Candidate,
        written: Vec<(Scalar, usize)>,
    ) -> Result<BoundCall> {
        // Also within a view it is the current role that calls.
        self.uses(routine.id, routine.version);
        self.need_as(None, AccessObject::Routine(routine.id), EXECUTE);

        let descriptor = routine.descriptor.clone();
        let declared = chosen.places.iter().copied().zip(chosen.types.iter().copied());
        let mut given: Vec<((usize, SqlType), (Scalar, usize))> = declared.zip(written).collect();
        for (place, parameter) in descriptor.parameters.iter().enumerate() {
            if let Some(default) = parameter.default.as_ref().filter(|_| !chosen.places.contains(&place)) {
                given.push((
                    (place, parameter.sql_type()),
                    (self.default_of_parameter(routine.id, default)?, 0),
                ));
            }
        }

        let types: Vec<_> =
            given.iter().map(|((_, declared), (value, _))| (declared.id, value.ty())).collect();
        let implied = Implied::of(&types).ok_or_else(|| {
            PlanErrorKind::DatatypeMismatch("arguments of polymorphic types are not all alike".to_owned())
        })?;
        let parameter_types =
            descriptor.parameters.iter().map(|parameter| implied.concrete(parameter.sql_type()));
        let parameter_types = parameter_types.collect::<Result<Vec<_>>>()?;
        let result = implied.concrete(descriptor.result_type())?;
        parameter_types.iter().chain([&result]).for_each(|ty| self.load_row_type(ty.id));

        let (mut by_place, mut written) = (vec![Vec::new(); parameter_types.len()], Vec::new());
        for ((place, declared), (value, at)) in given {
            let ty = implied.concrete(declared)?;
            let value = if ty.id == TypeId::RECORD { self.as_record(value, at)? } else { value };
            by_place[place].push(self.coerce(value, ty, CastContext::Implicit, at)?);
            written.push((place, ty));
        }
        written.truncate(chosen.places.len());

        let collecting = chosen.places.last().copied().filter(|_| chosen.is_spread);
        let mut args = Vec::new();
        for (place, items) in by_place.into_iter().enumerate() {
            let ty = parameter_types[place];
            if collecting == Some(place) {
                args.push(Scalar::Array { element: ty.id.element().unwrap_or(ty.id), items, ty });
            } else if descriptor.parameters[place].mode().is_input() {
                args.extend(items);
            }
        }
        let callee = Callee {
            collation: self.collation_of_call(&args)?,
            ignores_collations: !self.obeys_collations(),
            ..Callee::with_types(routine, parameter_types, result)
        };
        Ok(BoundCall { callee, args, written })
    }

    /// The routine that a call means, if it means one, and the types of its written arguments.
    pub(in crate::bind) fn called_routine(
        &mut self,
        call: &Call,
        at: usize,
    ) -> Result<Option<(RoutineRef, Vec<SqlType>)>> {
        Ok(match self.resolve_call(call, Calling::Function, None, at)? {
            Resolved::Own(bound) => {
                Some((bound.callee.routine, bound.written.iter().map(|(_, ty)| *ty).collect()))
            }
            Resolved::BuiltIn(_) => None,
        })
    }
}
