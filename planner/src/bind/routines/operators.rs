//! The operators of CREATE OPERATOR. Each use becomes a call of its function, so it serves an index or a join only where that
//! function is inlined into built-in operators.

use super::candidates::{Calling, Candidate, NoChoice, Notation, choose};
use super::polymorphism::Implied;
use super::support::{composed, parameters};
use crate::bind::{Binder, error};
use crate::callee::RoutineRef;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::OperatorName;
use crate::pure::Body;
use crate::rules::{is_too_large_to_copy, is_volatile};
use crate::scalar::Scalar;
use catalog::built_routines::Support;
use datum::{CastContext, Datum, DatumError, EvalContext, SqlType, TypeId};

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

    /// `left IS DISTINCT FROM right`. `None`: the built-in `=` is meant.
    pub(in crate::bind) fn own_distinct(
        &mut self,
        operands: [&Scalar; 2],
        at: usize,
    ) -> Result<Option<Scalar>> {
        // As in PostgreSQL, this is a test for NULL.
        if operands.iter().any(|operand| operand.as_const().is_some_and(Datum::is_null)) {
            return Ok(None);
        }
        self.with_own_equality(operands, "IS DISTINCT FROM", at, |[left, right], equal| {
            let whens = vec![
                (Scalar::is_absent(left, false), Scalar::is_absent(right.clone(), true)),
                (Scalar::is_absent(right, false), Scalar::bool(true)),
            ];
            Scalar::Case {
                whens,
                otherwise: Box::new(Scalar::Not(Box::new(equal))),
                ty: TypeId::BOOL.plain(),
            }
        })
    }

    /// `NULLIF(left, right)`. `None`: the built-in `=` is meant.
    pub(in crate::bind) fn own_null_if(
        &mut self,
        operands: [&Scalar; 2],
        at: usize,
    ) -> Result<Option<Scalar>> {
        self.with_own_equality(operands, "NULLIF", at, |[left, right], equal| {
            let ty = left.ty();
            let has_null =
                Scalar::Or(vec![Scalar::is_absent(left.clone(), false), Scalar::is_absent(right, false)]);
            let whens = vec![(has_null, left.clone()), (equal, Scalar::null(ty))];
            Scalar::Case { whens, otherwise: Box::new(left), ty }
        })
    }

    /// Builds an expression of two operands and their equality. It may repeat the operands, which are still evaluated once.
    fn with_own_equality(
        &mut self,
        [left, right]: [&Scalar; 2],
        what: &str,
        at: usize,
        build: impl FnOnce([Scalar; 2], Scalar) -> Scalar,
    ) -> Result<Option<Scalar>> {
        const USES_MAX: usize = 4;

        let Some(own) = self.own_operator(&OperatorName::plain("="), &[left.ty(), right.ty()], at)? else {
            return Ok(None);
        };
        if own.routine.descriptor.result_type().id != TypeId::BOOL {
            return error(
                PlanErrorKind::DatatypeMismatch(format!("{what} requires = operator to yield boolean")),
                at,
            );
        }
        let mut operands = [
            self.coerce(left.clone(), own.types[0], CastContext::Implicit, at)?,
            self.coerce(right.clone(), own.types[1], CastContext::Implicit, at)?,
        ];

        let mut shared = None;
        if operands
            .iter()
            .any(|own| is_volatile(own) || own.has_subquery() || is_too_large_to_copy(own, USES_MAX))
        {
            let pair = Scalar::Row(operands.to_vec());
            let arg = Box::new(Scalar::Operand { ty: pair.ty() });
            operands =
                [0, 1].map(|index| Scalar::Field { arg: arg.clone(), index, ty: operands[index].ty() });
            shared = Some(Box::new(pair));
        }

        let equal = self.support_call(own.function()?, operands.to_vec(), at)?;
        let body = build(operands, equal);
        Ok(Some(match shared {
            Some(value) => Scalar::Let { value, body: Box::new(body) },
            None => body,
        }))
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
        let name = format!("{} {}", routine.name, if all { "ALL" } else { "ANY" });
        let fingerprint = u64::from(own.routine.id) << 1 | u64::from(all);
        let routine = composed(name, reads, fingerprint, Quantified { test, all });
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
