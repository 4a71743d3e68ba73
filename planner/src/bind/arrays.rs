//! Binds the syntax of arrays: constructors, subscripts, slices, and assignments to both.
//!
//! All but the constructor of one dimension and the single subscript become calls of `datum::functions::array_syntax`.

use super::expr::array_of;
use super::resolve::can_coerce;
use super::{Binder, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Expr, ExprKind, OperatorName};
use crate::scalar::Scalar;
use datum::functions::array_syntax::{
    ACCUMULATE, COORDINATE, ELEMENT, SET_COORDINATE, SET_ELEMENT, SET_SLICE, SLICE, STACK,
};
use datum::{CastContext, Datum, Function, SqlType, TypeId};

fn call(function: &'static Function, args: Vec<Scalar>, ty: SqlType) -> Scalar {
    Scalar::Call { function, args, spread: false, ty }
}

/// What the brackets at the end of an expression follow, and these from left to right.
fn brackets(e: &Expr) -> (&Expr, Vec<&Expr>) {
    let (mut container, mut all) = (e, Vec::new());
    while let ExprKind::Subscript { expr, .. } | ExprKind::Slice { expr, .. } = &container.kind {
        all.push(container);
        container = expr;
        if container.is_enclosed {
            break;
        }
    }
    all.reverse();
    (container, all)
}

fn has_slice(brackets: &[&Expr]) -> bool {
    brackets.iter().any(|bracket| matches!(bracket.kind, ExprKind::Slice { .. }))
}

fn element_type(array: SqlType, at: usize) -> Result<SqlType> {
    let Some(element) = array.element() else {
        let what = format!("cannot subscript type {} because it does not support subscripting", array.id);
        return error(PlanErrorKind::DatatypeMismatch(what), at);
    };
    Ok(element)
}

/// The function that assigns to the text subscript of an extension's type, such as hstore.
fn key_assignment(ty: TypeId) -> Option<&'static Function> {
    ty.codec()?.assign_subscript
}

/// Whether an array made of such values has a dimension more. int2vector and oidvector are elements instead.
pub(super) fn is_stacked(ty: TypeId) -> bool {
    ty.element().is_some() && ty.array().is_none()
}

/// Whether an array is one element of a nested array, and no dimension of it.
fn is_element(array: SqlType, element: SqlType) -> bool {
    is_stacked(element.id) && !array.id.is_nested_array()
}

pub(super) fn any_array_of(element: TypeId, at: usize) -> Result<TypeId> {
    element.nested_array().map_or_else(|| array_of(element, at), Ok)
}

/// The type itself, but `smallint[]` for int2vector and `oid[]` for oidvector: these have one dimension that begins at 0.
fn proper_array(ty: SqlType) -> SqlType {
    ty.element().and_then(SqlType::array).unwrap_or(ty.base())
}

/// The type of what is assigned to a column, or to a part of it.
pub(super) fn part_type(column: SqlType, part: Option<&Expr>) -> SqlType {
    match part {
        Some(_) if column.id == TypeId::POINT => TypeId::FLOAT8.plain(),
        Some(_) if key_assignment(column.id).is_some() => TypeId::TEXT.plain(),
        Some(part) if !has_slice(&brackets(part).1) => element_type(column, part.at).unwrap_or(column),
        _ => column,
    }
}

/// `ARRAY(query)` of arrays, from the subquery that collects them as if they were elements.
pub(super) fn accumulated(arrays: Scalar) -> Scalar {
    let ty = arrays.ty();
    call(&ACCUMULATE, vec![arrays], ty)
}

impl Binder<'_> {
    /// `ARRAY[...]`; `element` is the type that a cast around it asks for.
    pub(super) fn array(&mut self, items: &[Expr], element: Option<SqlType>, at: usize) -> Result<Scalar> {
        let mut bound = Vec::with_capacity(items.len());
        for item in items {
            bound.push(match &item.kind {
                ExprKind::Array(inner) => self.array(inner, element, item.at)?,
                _ => self.expr(item)?,
            });
        }
        let ats: Vec<usize> = items.iter().map(|i| i.location()).collect();

        let (items, item_type) = match element {
            Some(element) => {
                let has_arrays =
                    bound.iter().any(|item| is_stacked(item.ty().id) && !is_element(item.ty(), element));
                let ty = if has_arrays {
                    SqlType::new(any_array_of(element.id, at)?, element.typmod)
                } else {
                    element
                };
                let items =
                    bound.into_iter().zip(&ats).map(|(b, at)| self.coerce(b, ty, CastContext::Explicit, *at));
                (items.collect::<Result<Vec<_>>>()?, ty)
            }
            None if bound.is_empty() => {
                return Err(PlanError::new(PlanErrorKind::IndeterminateDatatype(
                    "cannot determine type of empty array".into(),
                ))
                .with_hint("Explicitly cast to the desired type, for example ARRAY[]::integer[].")
                .at(at));
            }
            None => self.unify(bound, "ARRAY", &ats)?,
        };

        // The values of a domain are elements, whatever its base type is.
        let are_elements = !is_stacked(item_type.id)
            || item_type.domain.is_domain()
            || element.is_some_and(|element| element.id == item_type.id);
        let (element, ty) = match item_type.id.element().filter(|_| !are_elements) {
            Some(element) => (element, item_type),
            None => {
                let plain = SqlType::new(any_array_of(item_type.id, at)?, item_type.typmod);
                (item_type.id, item_type.array().unwrap_or(plain))
            }
        };
        let array = Scalar::Array { element, items, ty };
        Ok(if element == item_type.id { array } else { call(&STACK, vec![array], ty) })
    }

    /// An expression that ends in subscripts or slices.
    pub(super) fn subscripted(&mut self, e: &Expr) -> Result<Scalar> {
        let array = self.expr(brackets(e).0)?;
        self.subscripted_value(array, e)
    }

    /// Applies the brackets at the end of `e` to a value.
    pub(super) fn subscripted_value(&mut self, array: Scalar, e: &Expr) -> Result<Scalar> {
        let (_, brackets) = brackets(e);
        match (array.ty().id, &brackets[..]) {
            (TypeId::JSONB, _) => {
                return brackets.iter().try_fold(array, |document, bracket| match &bracket.kind {
                    ExprKind::Subscript { index, .. } => self.jsonb_subscript(document, index),
                    _ => Err(super::json::no_slices(bracket.at)),
                });
            }
            (TypeId::NAME, [Expr { kind: ExprKind::Subscript { index, .. }, .. }]) => {
                let args = vec![array, *self.subscript_index(index)?];
                return Ok(call(&datum::functions::session::NAME_BYTE, args, TypeId::CHAR.plain()));
            }
            (TypeId::POINT, _) => {
                let args = [vec![array], self.point_subscripts(&brackets)?].concat();
                return Ok(call(&COORDINATE, args, TypeId::FLOAT8.plain()));
            }
            (ty, _) if key_assignment(ty).is_some() => {
                let key = self.key_subscript(ty, &brackets)?;
                return self.operator(&OperatorName::plain("->"), Some(array), key, e.at);
            }
            _ => {}
        }

        let ty = self.below_domains(array.ty())?;
        let (whole, element) = (proper_array(ty), element_type(ty, e.at)?);
        if let [Expr { kind: ExprKind::Subscript { index, .. }, .. }] = &brackets[..] {
            return Ok(Scalar::Subscript {
                array: Box::new(array),
                index: self.subscript_index(index)?,
                ty: element,
            });
        }
        let mut args = vec![array];
        args.extend(self.subscripts(&brackets)?);
        Ok(if has_slice(&brackets) { call(&SLICE, args, whole) } else { call(&ELEMENT, args, element) })
    }

    /// One number for each dimension, or two if any is a slice. Beside a slice, `[n]` means `[1:n]`.
    fn subscripts(&mut self, brackets: &[&Expr]) -> Result<Vec<Scalar>> {
        datum::array::check_dimension_count(brackets.len())?;

        let mut numbers = Vec::new();
        for bracket in brackets {
            if let ExprKind::Subscript { index, .. } = &bracket.kind {
                numbers.extend(has_slice(brackets).then(|| Scalar::constant(Datum::Int4(1), TypeId::INT4)));
                numbers.push(*self.subscript_index(index)?);
            } else if let ExprKind::Slice { lower, upper, .. } = &bracket.kind {
                for bound in [lower, upper] {
                    numbers.push(match bound {
                        Some(bound) => *self.subscript_index(bound)?,
                        None => Scalar::constant(Datum::Void, TypeId::VOID),
                    });
                }
            }
        }
        Ok(numbers)
    }

    fn point_subscripts(&mut self, brackets: &[&Expr]) -> Result<Vec<Scalar>> {
        if has_slice(brackets) {
            return Err(PlanErrorKind::FeatureNotSupported(
                "slices of fixed-length arrays not implemented".into(),
            )
            .into());
        }
        self.subscripts(brackets)
    }

    /// The one subscript of a type that has a `key_assignment`.
    fn key_subscript(&mut self, ty: TypeId, brackets: &[&Expr]) -> Result<Scalar> {
        let name = ty.info().map_or("", |info| info.name);
        let [Expr { kind: ExprKind::Subscript { index, .. }, .. }] = brackets else {
            let at = brackets.first().map_or(0, |first| first.at);
            return error(
                PlanErrorKind::FeatureNotSupported(format!("{name} allows only one subscript")),
                at,
            );
        };

        let key = self.expr(index)?;
        if !can_coerce(key.ty().id, TypeId::TEXT, CastContext::Assignment) {
            return error(
                PlanErrorKind::DatatypeMismatch(format!("{name} subscript must have type text")),
                index.at,
            );
        }
        self.coerce(key, TypeId::TEXT.plain(), CastContext::Assignment, index.at)
    }

    /// As `with_part`, of an array, a point or an extension's type. NULL counts as an empty array.
    pub(super) fn array_assignment(
        &mut self,
        array: Scalar,
        part: &Expr,
        new: (Scalar, usize),
        column: &str,
    ) -> Result<Scalar> {
        let (ty, (_, brackets)) = (array.ty(), brackets(part));
        if ty.id == TypeId::POINT {
            let mut args = vec![array, self.part_value(new, TypeId::FLOAT8.plain(), column)?];
            args.extend(self.point_subscripts(&brackets)?);
            return Ok(call(&SET_COORDINATE, args, ty.base()));
        }

        if let Some(function) = key_assignment(ty.id) {
            let key = self.key_subscript(ty.id, &brackets)?;
            let args = vec![array, key, self.part_value(new, TypeId::TEXT.plain(), column)?];
            return Ok(call(function, args, ty.base()));
        }

        let element = element_type(ty, part.at)?;
        let (function, wanted) =
            if has_slice(&brackets) { (&SET_SLICE, ty) } else { (&SET_ELEMENT, element) };
        let subscripts = self.subscripts(&brackets)?;

        let empty = Scalar::constant(Datum::array(element.id, Vec::new()), ty);
        let mut args =
            vec![Scalar::Coalesce { args: vec![array, empty], ty }, self.part_value(new, wanted, column)?];
        args.extend(subscripts);
        Ok(call(function, args, ty))
    }
}

type Print<'a> = &'a dyn Fn(&Scalar) -> Option<String>;

/// A call that stands for syntax of arrays, in that syntax. `container` prints what stands in front of brackets.
pub(crate) fn print(scalar: &Scalar, part: Print<'_>, container: Print<'_>) -> Option<String> {
    let Scalar::Call { function, args, .. } = scalar else { return None };
    let is = |other: &Function| std::ptr::eq(*function, other);
    let in_brackets = |numbers: &[Scalar], each: usize| -> Option<String> {
        let number = |n: &Scalar| if n.ty().id == TypeId::VOID { Some(String::new()) } else { part(n) };
        let bracket = |numbers: &[Scalar]| numbers.iter().map(number).collect::<Option<Vec<_>>>();
        numbers.chunks(each).map(|numbers| Some(format!("[{}]", bracket(numbers)?.join(":")))).collect()
    };

    let each = if is(&SLICE) || is(&SET_SLICE) { 2 } else { 1 };
    match &args[..] {
        [arrays] if is(&STACK) || is(&ACCUMULATE) => part(arrays),
        [array, numbers @ ..] if is(&ELEMENT) || is(&SLICE) || is(&COORDINATE) => {
            Some(format!("{}{}", container(array)?, in_brackets(numbers, each)?))
        }
        [array, new, numbers @ ..] if is(&SET_ELEMENT) || is(&SET_SLICE) || is(&SET_COORDINATE) => {
            Some(format!("{}{} := {}", container(array)?, in_brackets(numbers, each)?, part(new)?))
        }
        _ => None,
    }
}
