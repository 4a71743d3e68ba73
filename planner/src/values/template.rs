//! Makes the plan of a template do what the plans of its statements would.
//!
//! The binder reads a string by the type of its place, and the rules fold what is computed from constants alone. Here each such
//! result is a further parameter, with a *recipe*. So the rules find a parameter just where they would have found a constant. A
//! statement for which a recipe fails is planned by itself, and gets its own error with its own position.

use super::form::names_regions;
use super::walk::{self, Use};
use crate::bind::Binder;
use crate::error::{PlanError, Result};
use crate::eval::eval;
use crate::plan::{Plan, PlanKind, RelKind};
use crate::rules::{fails_by_row, fold, is_foldable};
use crate::scalar::Scalar;
use crate::view::CatalogView;
use datum::{Datum, EvalContext, SqlType, TypeId};

/// How the parameters of a template's plan follow from the constants of a statement, which are the first of them.
#[derive(Default)]
pub struct Recipes(Vec<Recipe>);

enum Recipe {
    /// The string at this position, as a value of this type.
    Read(usize, SqlType),
    /// An expression over earlier parameters.
    Computed(Scalar),
}

impl Recipes {
    /// The values of all parameters. `None`: the statement needs a plan of its own.
    pub fn values(
        &self,
        constants: &[Datum],
        view: &dyn CatalogView,
        session: &EvalContext,
    ) -> Option<Vec<Datum>> {
        let mut values = Vec::with_capacity(constants.len() + self.0.len());
        values.extend_from_slice(constants);

        // Folding knows no session either.
        let mut timeless = None;
        for recipe in &self.0 {
            let value = match recipe {
                Recipe::Read(at, ty) => read(constants[*at].as_str()?, *ty, view, session)?,
                Recipe::Computed(scalar) => {
                    eval(scalar, &[], &values, &[], timeless.get_or_insert_with(EvalContext::default)).ok()?
                }
            };
            values.push(value);
        }
        Some(values)
    }
}

fn read(text: &str, ty: SqlType, view: &dyn CatalogView, session: &EvalContext) -> Option<Datum> {
    if ty.id.innermost().category() == 'D' && datum::datetime::has_clock_word(text) {
        return None;
    }
    if ty.id.catalog_type().is_some() {
        let ctx = EvalContext { enums: view.enums(), ..session.clone() };
        return datum::text_format::input(ty, text, &ctx).ok();
    }
    datum::text_format::input(ty, text, session).ok()
}

/// Whether the text of a value names nothing in the catalog but a member of an enum.
fn is_readable(ty: TypeId) -> bool {
    let ty = ty.innermost();
    !ty.is_reg() && !matches!(ty, TypeId::XML | TypeId::ACLITEM) && !matches!(ty.category(), 'C' | 'P' | 'X')
}

fn refused<T>(what: &str) -> Result<T> {
    Err(PlanError::not_supported(format!("a shared plan with {what}")))
}

/// Adds the parameters that are computed to a template that has just been bound.
///
/// # Errors
/// Its statements cannot share a plan.
pub fn recipes(binder: &mut Binder<'_>, kind: &mut PlanKind) -> Result<Recipes> {
    // Their inputs are numbered behind the parameters that the binder knew of.
    if binder.declared.has_row_queries {
        return refused("a query for each written row");
    }
    let read = binder.strings.take().unwrap_or_default().read;
    if !read.iter().all(|(_, ty)| is_readable(ty.id)) {
        return refused("a constant that names an object");
    }

    let (first, mut computed) = (binder.parameters.len(), Vec::new());
    let (mut has_pattern, mut may_fail) = (false, false);
    walk::in_bound(binder, kind, &mut |scalar, used_as| {
        fold(scalar);
        if hoist_within(scalar, first, &mut computed) {
            hoist(scalar, first, &mut computed);
        }
        if used_as == Use::Condition {
            has_pattern |= scalar.any(&mut is_like_parameter);
            may_fail |= fails_beside_patterns(scalar);
        }
    });
    // LIKE with a constant is tried before a condition that can fail, and may keep it from failing. With a parameter it is not.
    if has_pattern && may_fail {
        return refused("a pattern beside a condition that can fail");
    }

    binder.parameters.extend(computed.iter().map(|scalar| Some(scalar.ty())));
    let read = read.into_iter().map(|(at, ty)| Recipe::Read(at, ty));
    Ok(Recipes(read.chain(computed.into_iter().map(Recipe::Computed)).collect()))
}

/// Says whether the rules would fold the whole expression if its parameters were constants. If not, hoists the largest parts
/// that they would.
fn hoist_within(scalar: &mut Scalar, first: usize, computed: &mut Vec<Scalar>) -> bool {
    if matches!(scalar, Scalar::Const { .. } | Scalar::Param { .. }) {
        return true;
    }
    let mut are_constant = Vec::new();
    scalar.for_each_child_mut(&mut |child| are_constant.push(hoist_within(child, first, computed)));
    if is_foldable(scalar) && !are_constant.contains(&false) {
        return true;
    }

    let mut are_constant = are_constant.into_iter();
    scalar.for_each_child_mut(&mut |child| {
        if are_constant.next() == Some(true) {
            hoist(child, first, computed);
        }
    });
    false
}

fn hoist(scalar: &mut Scalar, first: usize, computed: &mut Vec<Scalar>) {
    if !matches!(scalar, Scalar::Const { .. } | Scalar::Param { .. }) {
        let parameter = Scalar::Param { index: first + computed.len(), ty: scalar.ty() };
        computed.push(std::mem::replace(scalar, parameter));
    }
}

fn is_like_parameter(scalar: &Scalar) -> bool {
    matches!(scalar, Scalar::Operator { operator, args, .. }
        if matches!(operator.name, "~~" | "!~~") && matches!(args[1], Scalar::Param { .. }))
}

fn fails_beside_patterns(condition: &Scalar) -> bool {
    match condition {
        Scalar::And(_) | Scalar::Or(_) | Scalar::Not(_) => {
            condition.children().into_iter().any(fails_beside_patterns)
        }
        _ if is_like_parameter(condition) => condition.children().into_iter().any(fails_by_row),
        _ => fails_by_row(condition),
    }
}

/// # Errors
/// Constants would have told which partitions, regions or parts of the catalog the plan uses, and so what it locks, sends and loads.
pub fn check_plan(plan: &Plan) -> Result<()> {
    let prunes = |kind: &RelKind| matches!(kind, RelKind::Append(append) if !append.operands.is_empty());
    if walk::operators(plan).any(|rel| prunes(&rel.kind)) {
        return refused("partitions that a constant chooses");
    }
    if names_regions(plan) {
        return refused("regions that a constant chooses");
    }
    if !plan.lookups.views.is_empty() || plan.lookups.by_rows {
        return refused("look-ups in the catalog");
    }
    Ok(())
}
