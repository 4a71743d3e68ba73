//! The casts of CREATE CAST. As in PostgreSQL, they come before the conversions through text and those of arrays by their elements.
//!
//! Overloads are chosen by the built-in casts. An implicit cast of the catalog is tried when none fits without it.

use super::support::{composed, parameters};
use crate::bind::Binder;
use crate::bind::resolve::{can_coerce, is_binary_coercible};
use crate::callee::RoutineRef;
use crate::error::{PlanError, Result};
use crate::parse::ast::OperatorName;
use crate::pure::Body;
use crate::scalar::Scalar;
use catalog::built_routines::CAST_NAME;
use datum::{CastContext, Datum, DatumError, EvalContext, SqlType, TypeId};

/// The cast that the catalog has for two types, or else for their elements.
pub(in crate::bind) struct OwnCast {
    routine: RoutineRef,
    is_of_elements: bool,
}

impl OwnCast {
    /// Where it is not, the types have no cast at all.
    pub fn is_usable(&self, context: CastContext) -> bool {
        self.routine.descriptor.cast.as_ref().is_some_and(|cast| cast.context() <= context)
    }
}

/// Whether CREATE CAST may have been given these types.
fn is_definable(from: TypeId, to: TypeId) -> bool {
    !is_binary_coercible(from, to)
        && [from, to].iter().all(|ty| ty.category() != 'P')
        && !datum::cast::casts().iter().any(|cast| (cast.from, cast.to) == (from, to))
}

impl Binder<'_> {
    /// Those from a type that may be used in this context.
    fn casts_from(&self, from: TypeId, context: CastContext) -> Vec<RoutineRef> {
        let mut casts = match self.views.is_inside() {
            // A stored expression calls the cast's function.
            _ if from == TypeId::UNKNOWN || self.binds_stored_text() => Vec::new(),
            true => self.all_routines_named(None, CAST_NAME, 0).unwrap_or_default(),
            false => self.view.casts(),
        };

        // Copies list all casts, but have the functions only of those that their bodies were found to use.
        let is_there = |id: u32| !self.view.binds_copies() || self.view.routine_by_id(id).is_some();
        casts.retain(|routine| {
            let is_usable = routine.descriptor.cast.as_ref().is_some_and(|cast| cast.context() <= context);
            is_usable
                && routine.descriptor.signature().first() == Some(&from)
                && routine.descriptor.support_ids().all(is_there)
        });
        casts
    }

    pub(in crate::bind) fn own_cast(&self, from: TypeId, to: TypeId) -> Option<OwnCast> {
        let find = |from: TypeId, to: TypeId| {
            let casts = is_definable(from, to).then(|| self.casts_from(from, CastContext::Explicit))?;
            casts.into_iter().find(|cast| cast.descriptor.result.declared() == to)
        };
        match find(from, to) {
            Some(routine) => Some(OwnCast { routine, is_of_elements: false }),
            None => Some(OwnCast { routine: find(from.element()?, to.element()?)?, is_of_elements: true }),
        }
    }

    /// As `can_coerce`, with the casts of the catalog.
    pub(in crate::bind) fn can_cast(&self, from: TypeId, to: TypeId, context: CastContext) -> bool {
        self.own_cast(from, to).map_or_else(|| can_coerce(from, to, context), |own| own.is_usable(context))
    }

    /// A value as one of another base type.
    pub(in crate::bind) fn by_own_cast(
        &mut self,
        OwnCast { routine, is_of_elements }: &OwnCast,
        value: Scalar,
        to: SqlType,
        context: CastContext,
        at: usize,
    ) -> Result<Scalar> {
        self.uses(routine.id, routine.version);
        self.views.note_routine(None, CAST_NAME, routine.id);
        self.note_built(routine);

        let elements = value.ty().id.element().zip(to.id.element()).filter(|_| *is_of_elements);
        let has_function = routine.descriptor.cast.as_ref().is_some_and(|cast| cast.function.is_some());
        let Some((from, element)) = elements.filter(|_| has_function) else {
            return self.converted(routine, value, to, context, at);
        };

        let convert = |binder: &mut Binder<'_>| {
            let value = parameters([from.plain()]).remove(0);
            Ok([binder.converted(routine, value, SqlType::new(element, to.typmod), context, 0)?])
        };
        let what = format!("the cast from {from} to {element} on the elements of an array");
        let ([convert], reads) = self.pure_bodies(&what, None, convert)?;
        let fingerprint = u64::from(routine.id) << 32 | u64::from(to.typmod.cast_unsigned());
        let routine =
            composed(format!("cast to {}", to.id), reads, fingerprint, EachElement { convert, element });
        Ok(Scalar::Pure { routine, args: vec![value], ty: to })
    }

    fn converted(
        &mut self,
        routine: &RoutineRef,
        value: Scalar,
        to: SqlType,
        context: CastContext,
        at: usize,
    ) -> Result<Scalar> {
        let cast =
            routine.descriptor.cast.as_ref().ok_or_else(|| PlanError::internal("a cast without a method"))?;
        let explicit = context == CastContext::Explicit;
        let through = |value: Scalar, ty: TypeId| match value.ty().id == ty {
            true => value,
            false => Scalar::CastViaText { arg: Box::new(value), ty: ty.plain() },
        };
        let converted = match &cast.function {
            None => through(through(value, TypeId::TEXT), to.id),
            Some(function) => {
                let all =
                    [value, Scalar::constant(Datum::Int4(to.typmod), TypeId::INT4), Scalar::bool(explicit)];
                self.support_call(function, all.into_iter().take(cast.argument_count as usize).collect(), at)?
            }
        };
        Ok(match to.typmod {
            ..0 => converted.relabeled(to),
            _ => Scalar::Typmod { arg: Box::new(converted.relabeled(to.id.plain())), ty: to, explicit },
        })
    }

    /// A built-in operator that takes the operands only after implicit casts of the catalog.
    pub(in crate::bind) fn operator_after_casts(
        &mut self,
        name: &OperatorName,
        operands: Vec<Scalar>,
        at: usize,
    ) -> Result<Option<Scalar>> {
        let fits = |binder: &Self, types: &[SqlType]| match *types {
            [left, right] => binder.find_operator(name, Some(left.id), right.id, at).is_ok(),
            _ => binder.find_operator(name, None, types[0].id, at).is_ok(),
        };
        let mut operands = self.after_own_casts(&operands, fits, at)?.unwrap_or_default();
        operands.pop().map(|right| self.operator(name, operands.pop(), right, at)).transpose()
    }

    /// The arguments after implicit casts of the catalog, if their types then fit. One argument is cast, or else all that can be.
    pub(in crate::bind) fn after_own_casts(
        &mut self,
        args: &[Scalar],
        fits: impl Fn(&Self, &[SqlType]) -> bool,
        at: usize,
    ) -> Result<Option<Vec<Scalar>>> {
        let written: Vec<SqlType> = args.iter().map(Scalar::ty).collect();
        let (mut tried, mut all_cast) = (Vec::new(), written.clone());
        for (place, ty) in written.iter().enumerate() {
            for ancestor in self.ancestor_types(ty.id) {
                let mut types = written.clone();
                types[place] = ancestor.plain();
                tried.push(types);
            }
            for cast in self
                .casts_from(ty.id, CastContext::Implicit)
                .iter()
                .filter(|cast| cast.descriptor.result.declared() == cast.descriptor.result_type().id)
            {
                let mut types = written.clone();
                (types[place], all_cast[place]) =
                    (cast.descriptor.result_type(), cast.descriptor.result_type());
                tried.push(types);
            }
        }
        tried.extend((all_cast != written).then_some(all_cast));

        let Some(types) = tried.into_iter().find(|types| fits(self, types)) else { return Ok(None) };
        let cast = |(arg, ty): (&Scalar, SqlType)| match arg.ty() == ty {
            true => Ok(arg.clone()),
            false => self.coerce(arg.clone(), ty, CastContext::Implicit, at),
        };
        args.iter().zip(types).map(cast).collect::<Result<_>>().map(Some)
    }
}

struct EachElement {
    convert: Box<dyn Body>,
    element: TypeId,
}

impl Body for EachElement {
    fn call(&self, args: &[Datum], ctx: &EvalContext) -> Result<Datum, DatumError> {
        let [Datum::Array(array)] = args else { return Ok(Datum::Null) };
        let values = array.values.iter().map(|value| self.convert.call(std::slice::from_ref(value), ctx));
        Ok(array.with_values(self.element, values.collect::<Result<_, _>>()?).into())
    }
}
