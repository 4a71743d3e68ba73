//! The casts of CREATE CAST. They are looked for only where no built-in cast serves, or only one through text.
//!
//! Overloads are chosen by the built-in casts. An implicit cast of the catalog is tried when none fits without it.

use crate::bind::Binder;
use crate::bind::resolve::can_coerce;
use crate::callee::RoutineRef;
use crate::error::Result;
use crate::parse::ast::OperatorName;
use crate::scalar::Scalar;
use catalog::built_routines::CAST_NAME;
use datum::{CastContext, Datum, SqlType, TypeId};

impl Binder<'_> {
    /// Those from a type that may be used in this context.
    fn casts_from(&self, from: TypeId, context: CastContext) -> Vec<RoutineRef> {
        let mut casts = match self.views.is_inside() {
            // A stored expression calls the cast's function.
            _ if from == TypeId::UNKNOWN || self.binds_stored_text() => Vec::new(),
            true => self.all_routines_named(None, CAST_NAME, 0).unwrap_or_default(),
            false => self.view.casts(),
        };
        casts.retain(|routine| {
            let is_usable = routine.descriptor.cast.as_ref().is_some_and(|cast| cast.context() <= context);
            is_usable && routine.descriptor.signature().first() == Some(&from)
        });
        casts
    }

    fn own_cast(&self, from: TypeId, to: TypeId, context: CastContext) -> Option<RoutineRef> {
        self.casts_from(from, context).into_iter().find(|cast| cast.descriptor.result.declared() == to)
    }

    /// As `can_coerce`, with the casts of the catalog.
    pub(in crate::bind) fn can_cast(&self, from: TypeId, to: TypeId, context: CastContext) -> bool {
        can_coerce(from, to, context) || self.own_cast(from, to, context).is_some()
    }

    /// A value as one of another base type. `None`: the catalog has no such cast.
    pub(in crate::bind) fn by_own_cast(
        &mut self,
        value: &Scalar,
        to: SqlType,
        context: CastContext,
        at: usize,
    ) -> Result<Option<Scalar>> {
        let Some(routine) = self.own_cast(value.ty().id, to.id, context) else { return Ok(None) };
        let Some(cast) = &routine.descriptor.cast else { return Ok(None) };
        self.uses(routine.id, routine.version);
        self.views.note_routine(None, CAST_NAME, routine.id);
        self.note_built(&routine);

        let explicit = context == CastContext::Explicit;
        let through = |value: Scalar, ty: TypeId| match value.ty().id == ty {
            true => value,
            false => Scalar::CastViaText { arg: Box::new(value), ty: ty.plain() },
        };
        let converted = match &cast.function {
            None => through(through(value.clone(), TypeId::TEXT), to.id),
            Some(function) => {
                let all = [
                    value.clone(),
                    Scalar::constant(Datum::Int4(to.typmod), TypeId::INT4),
                    Scalar::bool(explicit),
                ];
                self.support_call(function, all.into_iter().take(cast.argument_count as usize).collect(), at)?
            }
        };
        Ok(Some(match to.typmod {
            ..0 => converted.relabeled(to),
            _ => Scalar::Typmod { arg: Box::new(converted.relabeled(to.id.plain())), ty: to, explicit },
        }))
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
