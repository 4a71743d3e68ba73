//! Plans for the values of a statement: one for any values, one for those at hand, or one for some of them.
//!
//! ```text
//! text with constants --Pattern--> template --plan--> generic plan, recipes, probes
//! constants --recipes--> values --probes--> situation
//! statement or template, what is known of the values --plan--> tailored plan
//! ```
//! A statement is always bound with symbolic parameters, so names, types and errors never depend on values. What is known of them
//! is put in between the binder and the rules. A tailored plan still gets all values when it runs.

mod walk;
mod known;
mod places;
mod pattern;
mod template;
mod form;
mod hidden;

pub use crate::bind::BindAs;
pub use crate::rules::Probes;
pub use form::Form;
pub use hidden::without_values;
pub use known::Known;
pub use pattern::Pattern;
pub use template::Recipes;

use crate::bind::{finished, unfinished};
use crate::budget::bounded;
use crate::error::Result;
use crate::parse::Statement;
use crate::plan::{FixedLiteral, Plan};
use crate::view::CatalogView;
use datum::SqlType;

/// A statement with what it takes to bind it.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    pub statement: &'a Statement,
    /// As in `bind`; of a template, as its pattern says.
    pub types: &'a [Option<SqlType>],
    pub bind_as: BindAs,
    /// As `FixedLiteral::all_of` has returned them.
    pub literals: &'a [FixedLiteral],
}

/// The plan for any values.
pub struct Generic {
    pub plan: Plan,
    pub probes: Probes,
    /// Empty unless it is of a template.
    pub recipes: Recipes,
}

/// # Errors
/// As `bind`. For a template also `FeatureNotSupported`, where statements could tell its plan from their own.
pub fn generic(request: Request<'_>, view: &dyn CatalogView) -> Result<Generic> {
    let mut probes = Probes::default();
    let (plan, recipes) = bounded(|| plan(request, view, &[], Some(&mut probes)))?;
    if request.bind_as == BindAs::Template {
        template::check_plan(&plan)?;
    }
    Ok(Generic { plan, probes, recipes })
}

/// A plan that is right for all values that `known` admits, by the positions of the generic plan's parameters.
///
/// # Errors
/// As `generic`.
pub fn tailored(request: Request<'_>, view: &dyn CatalogView, known: &[Known]) -> Result<Plan> {
    Ok(bounded(|| plan(request, view, known, None))?.0)
}

fn plan(
    Request { statement, types, bind_as, literals }: Request<'_>,
    view: &dyn CatalogView,
    known: &[Known],
    probes: Option<&mut Probes>,
) -> Result<(Plan, Recipes)> {
    let (mut binder, mut kind) = unfinished(statement, view, types, bind_as, literals)?;
    let recipes = match bind_as {
        BindAs::Template => template::recipes(&mut binder, &mut kind)?,
        BindAs::Statement | BindAs::Cursor => Recipes::default(),
    };
    if !known.is_empty() {
        walk::in_bound(&mut binder, &mut kind, &mut |scalar, _| known::put_in(scalar, known));
    }

    let probes = probes.filter(|_| !binder.parameters.is_empty());
    Ok((finished(binder, kind, probes)?, recipes))
}
