//! The operators of CREATE OPERATOR. Each use becomes a call of its function, so it serves an index or a join only where that
//! function is inlined into built-in operators.

use super::candidates::{Calling, Candidate, NoChoice, Notation, choose};
use super::polymorphism::Implied;
use super::support::parameters;
use crate::bind::{Binder, error};
use crate::callee::RoutineRef;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::OperatorName;
use crate::pure::{Body, Pure, Reads};
use crate::scalar::Scalar;
use catalog::built_routines::Support;
use datum::function::Volatility;
use datum::{CastContext, Datum, DatumError, EvalContext, SqlType, TypeId};
use std::sync::Arc;

/// An operator that has been chosen for some operands.
pub(in crate::bind) struct OwnOperator {
    pub routine: RoutineRef,
    /// Of its operands. None is polymorphic.
    pub types: Vec<SqlType>,
}

impl OwnOperator {
    fn function(&self) -> Result<&Support> {
        let definition = self.routine.descriptor.operator.as_ref();
        definition
            .map(|own| &own.function)
            .ok_or_else(|| PlanError::internal("an operator without a function"))
    }
}

impl Binder<'_> {
    /// `None`: a built-in operator is meant, or none.
    ///
    /// # Errors
    /// `AmbiguousFunction`.
    pub(in crate::bind) fn own_operator(
        &mut self,
        name: &OperatorName,
        actual: &[SqlType],
        at: usize,
    ) -> Result<Option<OwnOperator>> {
        // A stored expression calls the operator's function.
        if self.binds_stored_text() {
            return Ok(None);
        }
        let view = self.view;
        if !self.views.is_inside()
            && !*self.lowering.has_operators.get_or_insert_with(|| view.has_operators())
        {
            return Ok(None);
        }
        let schema = name.schema.as_deref();
        let mut routines = self.all_routines_named(schema, &name.name, at)?;
        routines.retain(|routine| routine.descriptor.operator.is_some());
        if routines.is_empty() {
            return Ok(None);
        }

        let notation =
            Notation { names: vec![None; actual.len()], passes_array: false, calling: Calling::Function };
        let mut candidates = self.candidates(&routines, (schema, &name.name), &notation);
        if !candidates.iter().any(|candidate| candidate.takes(actual)) {
            return Ok(None);
        }
        let operands: Vec<TypeId> = actual.iter().map(|ty| ty.id).collect();
        for own in self.visible_operators(name, &operands, at)? {
            let rank = match datum::extensions::of_operator(own.oid) {
                Some(extension) => self.rank_of_extension(schema, extension),
                None => self.rank_of_built_ins(schema, &name.name),
            };
            let types = own.left.into_iter().chain([own.right]).map(TypeId::plain).collect();
            candidates.extend(rank.map(|rank| Candidate::of_types(types, rank)));
        }

        // An operand without a type is first taken to have that of the other.
        let alike = match *actual {
            [known, other] | [other, known] if other.id == TypeId::UNKNOWN && known.id != TypeId::UNKNOWN => {
                Some([known; 2])
            }
            _ => None,
        };
        let has_types = |types: &[SqlType; 2]| {
            candidates.iter().any(|own| {
                own.types.iter().map(|ty| ty.declared().id).eq(types.iter().map(|ty| ty.declared().id))
            })
        };
        let alike = alike.filter(has_types);
        let chosen = match choose(candidates, alike.as_ref().map_or(actual, |types| &types[..])) {
            Ok(chosen) => chosen,
            Err(NoChoice::Missing) => return Ok(None),
            Err(NoChoice::Ambiguous) => return Err(ambiguous(name, actual).at(at)),
        };
        let Some(routine) = chosen.routine else { return Ok(None) };

        let pairs: Vec<_> = chosen.types.iter().map(|ty| ty.id).zip(actual.iter().copied()).collect();
        let Some(implied) = Implied::of(&pairs) else { return Ok(None) };
        let types = chosen.types.iter().map(|ty| implied.concrete(*ty)).collect::<Result<_>>()?;
        self.uses(routine.id, routine.version);
        self.views.note_routine(schema, &name.name, routine.id);
        self.note_built(&routine);
        Ok(Some(OwnOperator { routine, types }))
    }

    /// `ats`: the positions of the operands.
    pub(in crate::bind) fn apply_operator(
        &mut self,
        own: &OwnOperator,
        operands: Vec<Scalar>,
        ats: [usize; 2],
        at: usize,
    ) -> Result<Scalar> {
        let mut args = Vec::with_capacity(operands.len());
        for ((operand, ty), at) in operands.into_iter().zip(&own.types).zip(ats) {
            args.push(self.coerce(operand, *ty, CastContext::Implicit, at)?);
        }
        self.support_call(own.function()?, args, at)
    }

    /// `value op ANY (array)`, or with ALL.
    pub(in crate::bind) fn quantify_operator(
        &mut self,
        own: &OwnOperator,
        all: bool,
        [value, array]: [Scalar; 2],
        at: usize,
    ) -> Result<Scalar> {
        let (routine, types) = (&own.routine.descriptor, &own.types);
        if routine.result_type().id != TypeId::BOOL {
            return error(
                PlanErrorKind::WrongObjectType(
                    "op ANY/ALL (array) requires operator to yield boolean".into(),
                ),
                at,
            );
        }
        let no_array = || {
            PlanErrorKind::UndefinedObject(format!("could not find array type for data type {}", types[1]))
        };
        let array_type = types[1].array().ok_or_else(no_array)?;
        let args = vec![
            self.coerce(value, types[0], CastContext::Implicit, at)?,
            self.coerce(array, array_type, CastContext::Implicit, at)?,
        ];

        let test = |binder: &mut Binder<'_>| {
            Ok([binder.support_call(own.function()?, parameters(types.iter().copied()), 0)?])
        };
        let ([test], reads) =
            self.pure_bodies(&format!("operator {} with ANY or ALL", routine.name), None, test)?;
        let routine = Arc::new(Pure {
            name: format!("{} {}", routine.name, if all { "ALL" } else { "ANY" }),
            volatility: if reads == Reads::Chance { Volatility::Volatile } else { Volatility::Stable },
            reads,
            is_strict: false,
            is_leakproof: false,
            cost: 100,
            fields: None,
            fingerprint: u64::from(own.routine.id) << 1 | u64::from(all),
            calls_wasm: false,
            body: Box::new(Quantified { test, all }),
        });
        Ok(Scalar::Pure { routine, args, ty: TypeId::BOOL.plain() })
    }
}

fn ambiguous(name: &OperatorName, actual: &[SqlType]) -> PlanError {
    let mut words: Vec<String> = actual.iter().map(|ty| ty.declared().id.to_string()).collect();
    words.insert(actual.len() - 1, name.to_string());
    PlanError::new(PlanErrorKind::AmbiguousFunction(format!("operator is not unique: {}", words.join(" "))))
        .with_hint("Could not choose a best candidate operator. You might need to add explicit type casts.")
}

struct Quantified {
    test: Box<dyn Body>,
    all: bool,
}

impl Body for Quantified {
    fn call(&self, args: &[Datum], ctx: &EvalContext) -> Result<Datum, DatumError> {
        let [value, Datum::Array(array)] = args else { return Ok(Datum::Null) };
        let mut undecided = Datum::Bool(self.all);
        for element in &array.values {
            match self.test.call(&[value.clone(), element.clone()], ctx)?.as_bool() {
                Some(holds) if holds != self.all => return Ok(Datum::Bool(holds)),
                Some(_) => {}
                None => undecided = Datum::Null,
            }
        }
        Ok(undecided)
    }
}
