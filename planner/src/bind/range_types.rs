//! What range types add to the resolution of calls and literals, and the constructors of those that users make.

use super::call::no_function;
use super::resolve::can_coerce;
use super::{Binder, error};
use crate::error::{PlanErrorKind, Result};
use crate::parse::ast::{Call, TypeName};
use crate::scalar::Scalar;
use datum::functions::range_values::{MULTIRANGE_OF_TYPE, RANGE_OF_TYPE};
use datum::range_types::RangeType;
use datum::{CastContext, RangeValue, TypeId};

/// The arguments of a call are of different range types, or of none where one is declared.
pub(super) struct Contradiction;

/// The range type for which `anyrange` and `anymultirange` stand in a call. `None`: no argument tells.
pub(super) fn implied(declared: &[TypeId], actual: &[TypeId]) -> Result<Option<RangeType>, Contradiction> {
    let mut implied = None;
    for (declared, actual) in declared.iter().zip(actual).filter(|(_, actual)| **actual != TypeId::UNKNOWN) {
        let fits = match *declared {
            TypeId::ANYRANGE => actual.is_range(),
            TypeId::ANYMULTIRANGE => actual.is_multirange(),
            _ => continue,
        };
        if !fits || implied.is_some() && implied != actual.range_type() {
            return Err(Contradiction);
        }
        implied = actual.range_type();
    }
    Ok(implied)
}

/// The bounds in the text of a range value or multirange of dates or timestamps, whose own texts have no brackets or commas.
pub(super) fn written_bounds(text: &str) -> impl Iterator<Item = &str> {
    let parts = text.split(['{', '}', '[', ']', '(', ')', ',', '"']).map(str::trim);
    parts.filter(|part| !["", "empty", "infinity", "-infinity"].contains(part))
}

/// The arguments that were written in a call of the constructor of a user's type.
pub(super) fn constructor_arguments(expr: &Scalar) -> Option<&[Scalar]> {
    let expr = match expr {
        Scalar::Checked { arg, ty, .. } if *ty == arg.ty() => &**arg,
        other => other,
    };
    let Scalar::Call { function, args, spread: false, .. } = expr else { return None };
    args.get(1..).filter(|_| [RANGE_OF_TYPE, MULTIRANGE_OF_TYPE].contains(&function.name))
}

impl Binder<'_> {
    /// The range type or multirange type of the catalog whose constructor has this name.
    pub(crate) fn constructed_type(&self, function: &[String]) -> Option<TypeId> {
        let (schema, name) = match function {
            [name] if !self.view.postgres_version().has_function(name) => (None, name.clone()),
            [schema, name] if schema != "pg_catalog" => (Some(schema.clone()), name.clone()),
            _ => return None,
        };
        let name =
            TypeName { schema, name, modifiers: Vec::new(), interval_fields: None, array: false, at: 0 };
        let found = TypeId::from_mark(&name.name).or_else(|| self.views.type_named(&name));
        found.or_else(|| self.view.enum_named(name.schema.as_deref(), &name.name))?.range_type()?;

        // This asks for the right to use the schema, and notes the type for a view that is being defined.
        self.resolve_type(&name).ok().map(|ty| ty.id).filter(|ty| ty.range_type().is_some())
    }

    /// Binds a call of the constructor of `ty`.
    pub(super) fn construct(&mut self, ty: TypeId, call: &Call, at: usize) -> Result<Scalar> {
        let name = call.name.last().map_or("", String::as_str);
        let is_plain = call.over.is_none() && call.filter.is_none() && !call.star && !call.distinct;
        if !is_plain || !call.order_by.is_empty() || !call.within_group.is_empty() {
            return error(PlanErrorKind::WrongObjectType(format!("{name} is not an aggregate function")), at);
        }

        let given = call.args.iter().map(|arg| self.expr(&arg.expr)).collect::<Result<Vec<_>>>()?;
        let actual: Vec<TypeId> = given.iter().map(|arg| arg.ty().id).collect();
        let undefined = || no_function(name, &actual, false, at);
        let kind = ty
            .range_type()
            .filter(|_| call.args.iter().all(|arg| arg.name.is_none()))
            .ok_or_else(undefined)?;
        if let [only] = &given[..]
            && !call.variadic
        {
            return self.coerce(only.clone(), ty.plain(), CastContext::Explicit, at);
        }

        let (function, empty, declared) = match (ty == kind.range, call.variadic) {
            (true, _) => {
                let declared = [kind.subtype, kind.subtype, TypeId::TEXT][..given.len().clamp(2, 3)].to_vec();
                (RANGE_OF_TYPE, RangeValue::range(kind, None), declared)
            }
            (false, true) => (
                MULTIRANGE_OF_TYPE,
                RangeValue::multirange(kind, Vec::new()),
                Vec::from_iter(kind.range.array()),
            ),
            (false, false) => {
                (MULTIRANGE_OF_TYPE, RangeValue::multirange(kind, Vec::new()), vec![kind.range; given.len()])
            }
        };
        let fits = |(from, to): (&TypeId, &TypeId)| can_coerce(*from, *to, CastContext::Implicit);
        if declared.len() != actual.len() || !actual.iter().zip(&declared).all(fits) {
            return Err(undefined());
        }

        let mut args = vec![Scalar::constant(empty.into(), ty)];
        for ((arg, to), written) in given.into_iter().zip(declared).zip(&call.args) {
            args.push(self.coerce(arg, to.plain(), CastContext::Implicit, written.expr.at)?);
        }
        let (function, spread) =
            (datum::functions::by_name(function)[0], call.variadic && ty == kind.multirange);
        self.checked(Scalar::Call { function, args, spread, ty: ty.plain() }, ty.plain())
    }
}
