//! Views in the binder.
//!
//! ```text
//! names      what the names in a view's query mean, and how that is noted when the view is made
//! opened_rows the columns of a table's rows that the query gets from a function or a value
//! read       a view in FROM becomes its query
//! write      a write to a view becomes one to its table
//! row_policy the expression of a row-security policy, which is kept like a view
//! routine    the defaults of a routine's parameters and its body in the standard's form, which are kept so too
//! trigger    the condition of a trigger, which is kept so too
//! refresh    the statements that fill a materialised view
//! lock       what LOCK TABLE of a view locks
//! print      a view's query as SQL, with the names of today
//! ```

mod names;
mod opened_rows;
mod read;
mod write;
mod row_policy;
mod routine;
mod trigger;
mod refresh;
mod lock;
mod print;

pub use lock::locked_below;
pub use names::{Described, check_query, column_origins, describe_policy, describe_view, view_holds};
pub(super) use opened_rows::forget_dropped;
pub use print::{
    Parentheses, StoredIn, print_body, print_condition, print_default, print_policy, print_stored,
    print_view, spelled_out_body, with_old_casts,
};
pub use routine::{check_body, check_definitions, describe_body};
pub use row_policy::policy_query;
pub use trigger::{BoundCondition, bind_condition, condition_query, describe_condition};
pub(super) use write::WriteTarget;
pub use write::{updatable_columns, why_not_updatable};

use super::Binder;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::view::TableRef;
use catalog::view::ViewDefinition;
use std::collections::HashMap;
use std::sync::Arc;

/// Views that are read by one another.
const NESTED_MAX: usize = 32;
/// Views in one statement. Each level of nesting can multiply them.
const EXPANDED_MAX: usize = 2_000;

/// What the binder knows about the views of a statement.
#[derive(Default)]
pub(super) struct Views {
    /// The views whose queries are being bound, the outermost first.
    frames: Vec<Frame>,
    /// The first frame is no view, but says what the names in the body of a routine mean.
    has_body: bool,
    /// The number of frames around the query that a function runs, with its caller's privileges even within a view.
    invoker_depth: Option<usize>,
    expanded: usize,
    /// Only names and types are wanted, so views in FROM stay closed.
    is_describing: bool,
    /// Set while the query of a new view is bound.
    notes: Option<names::Notes>,
    /// The views through which a scan is read, by the identity of its first column.
    origins: HashMap<usize, Vec<Frame>>,
    /// The alias of the outermost subquery in FROM around a scan, by the same identity and the number of views around the subquery.
    subquery_aliases: HashMap<(usize, usize), std::sync::Arc<str>>,
}

#[derive(Clone)]
struct Frame {
    view: TableRef,
    /// What its reader calls it.
    alias: Arc<str>,
}

/// The role whose rights count for what a view names; `None`: the current one.
fn role_of(view: &TableRef) -> Option<u32> {
    let view = &view.descriptor;
    view.view.as_ref().filter(|view| !view.options.security_invoker()).map(|_| view.owner)
}

impl Views {
    pub fn is_inside(&self) -> bool {
        !self.frames.is_empty()
    }

    /// Whether the text at hand is the statement's own.
    pub fn is_in_statement(&self) -> bool {
        self.frames.len() == usize::from(self.has_body)
    }

    pub fn depth(&self) -> usize {
        self.frames.len()
    }

    pub fn is_describing(&self) -> bool {
        self.is_describing
    }

    /// As `role_of`, for the query at hand.
    pub fn role(&self) -> Option<u32> {
        role_of(&self.frames.last()?.view).filter(|_| self.invoker_depth != Some(self.frames.len()))
    }

    /// `ViewDefinition::binds_strictly` of the query at hand.
    pub fn binds_strictly(&self) -> bool {
        self.definition().is_some_and(|own| own.binds_strictly)
    }

    fn definition(&self) -> Option<&ViewDefinition> {
        self.frames.last()?.view.descriptor.view.as_deref()
    }
}

fn definition(view: &TableRef) -> Result<&ViewDefinition> {
    view.descriptor.view.as_deref().ok_or_else(|| PlanError::internal("a view without a query"))
}

/// Checks that a view may be opened inside of these.
fn check_nesting<'v>(view: &TableRef, mut outer: impl ExactSizeIterator<Item = &'v TableRef>) -> Result<()> {
    let (name, depth) = (&view.descriptor.name, outer.len());
    if outer.any(|outer| outer.id == view.id) {
        let what = format!("infinite recursion detected in rules for relation \"{name}\"");
        return Err(PlanErrorKind::InvalidObjectDefinition(what).into());
    }
    if depth >= NESTED_MAX {
        let what = format!("view \"{name}\" lies below more than {NESTED_MAX} other views");
        return Err(PlanError::new(PlanErrorKind::StatementTooComplex(what))
            .with_hint("Materialize one of them, or let it read the tables itself."));
    }
    Ok(())
}

impl Binder<'_> {
    fn check_unrestricted(&self, view: &TableRef) -> Result<()> {
        if self.views.is_describing || !self.view.restricts_views() {
            return Ok(());
        }
        let what = format!("access to non-system view \"{}\" is restricted", view.descriptor.name);
        Err(datum::DatumError::ObjectNotInPrerequisiteState(what).into())
    }

    /// Binds a query that reads with the current role's privileges, whichever view contains it.
    pub(super) fn with_invoker_privileges<T>(&mut self, bind: impl FnOnce(&mut Self) -> T) -> T {
        let outer = self.views.invoker_depth.replace(self.views.frames.len());
        let bound = bind(self);
        self.views.invoker_depth = outer;
        bound
    }

    /// Binds a part of a view's query, which sees no name of the statement around it.
    fn in_view<T>(
        &mut self,
        view: &TableRef,
        alias: &str,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        check_nesting(view, self.views.frames.iter().map(|frame| &frame.view))?;
        self.views.expanded += 1;
        if self.views.expanded > EXPANDED_MAX {
            let what = format!("statement reads more than {EXPANDED_MAX} views");
            return Err(PlanError::new(PlanErrorKind::StatementTooComplex(what))
                .with_hint("Materialize the views that are read most often."));
        }

        use std::mem::take;
        let outer = (
            take(&mut self.scopes),
            take(&mut self.selects),
            take(&mut self.cte_names),
            take(&mut self.untyped),
        );
        self.views.frames.push(Frame { view: view.clone(), alias: alias.into() });
        let bound = bind(self);
        self.views.frames.pop();
        (self.scopes, self.selects, self.cte_names, self.untyped) = outer;

        // The position is one in the view's text.
        bound.map_err(|mut error| {
            error.0.position = None;
            error
        })
    }
}
