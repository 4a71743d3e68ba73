//! The overloads that a call may mean, and the choice of one.
//!
//! Source: PostgreSQL's manual, 4.3 and 10.3.

use super::polymorphism::Implied;
use crate::bind::resolve::{Overload, best_candidate, can_coerce};
use crate::callee::RoutineRef;
use crate::parse::ast::Argument;
use catalog::routine::Mode;
use datum::extensions::Extension;
use datum::{CastContext, Function, SqlType, TypeId};
use std::cmp::Ordering;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::bind) enum Calling {
    Function,
    /// CALL, which has an argument for each output parameter too.
    Procedure,
}

/// How the arguments of a call are written.
pub(in crate::bind) struct Notation<'c> {
    /// Of each argument. Those with a name come last.
    pub names: Vec<Option<&'c str>>,
    /// VARIADIC stands before the last one.
    pub passes_array: bool,
    pub calling: Calling,
}

/// An overload that takes the arguments of a call, whatever their types are.
pub(in crate::bind) struct Candidate {
    /// `None`: it is built in.
    pub routine: Option<RoutineRef>,
    /// The declared type of each argument.
    pub types: Vec<SqlType>,
    /// The position of each argument's parameter.
    pub places: Vec<usize>,
    /// The last arguments are the elements of a variadic parameter.
    pub is_spread: bool,
    /// The position of its schema in the search path.
    rank: usize,
    /// Another one is as good for every call.
    has_twin: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::bind) enum NoChoice {
    Missing,
    Ambiguous,
}

impl<'c> Notation<'c> {
    pub fn of(arguments: &[&'c Argument], passes_array: bool, calling: Calling) -> Notation<'c> {
        Notation {
            names: arguments.iter().map(|argument| argument.name.as_deref()).collect(),
            passes_array,
            calling,
        }
    }

    pub fn has_names(&self) -> bool {
        self.names.iter().any(Option::is_some)
    }
}

fn fixed(args: &'static [TypeId], optional: u8, result: TypeId) -> Overload {
    Overload { args, variadic: false, optional, result }
}

fn of_scalar(function: &Function) -> Overload {
    Overload { variadic: function.variadic, ..fixed(function.args, function.optional, function.result) }
}

/// The built-in functions of all kinds that have this name.
pub(super) fn built_in_overloads(version: datum::PostgresVersion, name: &str) -> Vec<Overload> {
    let scalar = version.functions(name).into_iter().map(of_scalar);
    scalar
        .chain(version.aggregates(name).into_iter().map(|f| fixed(f.args, 0, f.result)))
        .chain(version.table_functions(name).into_iter().map(|f| fixed(f.args, f.optional, f.result)))
        .chain(datum::window::by_name(name).map(|f| fixed(f.args, 0, f.result)))
        .collect()
}

/// The same of an added extension.
pub(super) fn extension_overloads(extension: &Extension, name: &str) -> Vec<Overload> {
    let scalar = extension.functions.iter().filter(|f| f.name == name).map(of_scalar);
    let aggregates = extension.aggregates.iter().filter(|f| f.name == name);
    let sets = extension.table_functions.iter().filter(|f| f.name == name);
    scalar
        .chain(aggregates.map(|f| fixed(f.args, 0, f.result)))
        .chain(sets.map(|f| fixed(f.args, f.optional, f.result)))
        .collect()
}

impl Candidate {
    pub fn of_routine(routine: &RoutineRef, notation: &Notation<'_>, rank: usize) -> Option<Candidate> {
        let parameters = &routine.descriptor.parameters;
        let is_listed =
            |at: &usize| notation.calling == Calling::Procedure || parameters[*at].mode().is_input();
        let listed: Vec<usize> = (0..parameters.len()).filter(is_listed).collect();
        let (count, last) = (notation.names.len(), listed.last().copied());

        let collects =
            !notation.passes_array && last.is_some_and(|at| parameters[at].mode() == Mode::Variadic);
        if collects && notation.has_names() {
            return None;
        }
        let is_spread = collects && count >= listed.len();

        let mut places = Vec::with_capacity(count);
        for name in &notation.names {
            let place = match name {
                Some(name) => {
                    listed.iter().copied().find(|at| parameters[*at].name == *name && !places.contains(at))
                }
                None => listed.get(places.len()).copied().or(last.filter(|_| is_spread)),
            };
            places.push(place?);
        }
        let lacks_value = listed.iter().any(|at| !places.contains(at) && parameters[*at].default.is_none());
        if lacks_value || notation.passes_array && places.last() != listed.get(count.saturating_sub(1)) {
            return None;
        }

        let type_of = |at: &usize| match is_spread && Some(*at) == last {
            true => parameters[*at].collected_type(),
            false => parameters[*at].sql_type(),
        };
        let types = places.iter().map(type_of).collect();
        Some(Candidate { routine: Some(routine.clone()), types, places, is_spread, rank, has_twin: false })
    }

    pub fn of_built_in(overload: &Overload, notation: &Notation<'_>, rank: usize) -> Option<Candidate> {
        let types = overload.expand(notation.names.len(), notation.passes_array)?;
        Some(Candidate {
            routine: None,
            types: types.into_iter().map(TypeId::plain).collect(),
            places: Vec::new(),
            is_spread: overload.variadic && !notation.passes_array,
            rank,
            has_twin: false,
        })
    }

    /// A built-in operator.
    pub fn of_types(types: Vec<SqlType>, rank: usize) -> Candidate {
        Candidate { routine: None, types, places: Vec::new(), is_spread: false, rank, has_twin: false }
    }

    pub fn takes(&self, actual: &[SqlType]) -> bool {
        let pairs: Vec<(TypeId, SqlType)> =
            self.types.iter().map(|ty| ty.id).zip(actual.iter().copied()).collect();
        pairs.iter().all(|(declared, actual)| can_coerce(actual.id, *declared, CastContext::Implicit))
            && Implied::of(&pairs).is_some()
    }

    fn has_domain(&self) -> bool {
        self.types.iter().any(|ty| ty.domain.0 != 0)
    }
}

/// Of those that declare the same types, the first in the search path stays, and there the one that collects no arguments.
fn without_hidden(all: Vec<Candidate>) -> Vec<Candidate> {
    let mut kept: Vec<Candidate> = Vec::new();
    for candidate in all {
        let Some(twin) = kept.iter_mut().find(|earlier| earlier.types == candidate.types) else {
            kept.push(candidate);
            continue;
        };
        match (candidate.rank, candidate.is_spread).cmp(&(twin.rank, twin.is_spread)) {
            Ordering::Less => *twin = candidate,
            Ordering::Equal => twin.has_twin |= candidate.routine.is_some() || twin.routine.is_some(),
            Ordering::Greater => {}
        }
    }
    kept
}

pub(in crate::bind) fn choose(all: Vec<Candidate>, actual: &[SqlType]) -> Result<Candidate, NoChoice> {
    let mut all = without_hidden(all);
    let declared = |types: &[SqlType]| types.iter().map(|ty| ty.declared().id).collect::<Vec<_>>();
    let written = declared(actual);

    let position = match all.iter().position(|candidate| declared(&candidate.types) == written) {
        Some(exact) => exact,
        None => {
            // From here on an argument counts as a value of its base type, which is a better match than any domain.
            let bases = |types: &[SqlType]| types.iter().map(|ty| ty.id).collect::<Vec<_>>();
            let types: Vec<Vec<TypeId>> = all.iter().map(|candidate| bases(&candidate.types)).collect();
            let yields = |at: usize| {
                all[at].has_domain()
                    && (0..all.len()).any(|other| !all[other].has_domain() && types[other] == types[at])
            };
            let left = (0..all.len()).filter(|at| all[*at].takes(actual) && !yields(*at)).collect();
            best_candidate(left, &types, &bases(actual))
                .map_err(|is_ambiguous| if is_ambiguous { NoChoice::Ambiguous } else { NoChoice::Missing })?
        }
    };
    Some(all.swap_remove(position)).filter(|chosen| !chosen.has_twin).ok_or(NoChoice::Ambiguous)
}
