//! A parsed statement, and the choice of the plan that runs it.

use super::planned::Planned;
use super::plans::{Plans, Room};
use crate::audit::description::Description;
use datum::{Datum, EvalContext, SqlType};
use parking_lot::Mutex;
use planner::Plan;
use planner::parse::Statement;
use planner::parse::ast::StatementKind;
use planner::plan::FixedLiteral;
use planner::values::{BindAs, Known, Request};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, OnceLock, Weak};
use tables::SessionCatalog;
use tables::activity::listing::{Listed, StatementRow};
use tables::compiled::Compiled;
use tables::error::SqlResult;

/// The values of `plan_cache_mode`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PlanCacheMode {
    #[default]
    Auto,
    Generic,
    Custom,
}

impl PlanCacheMode {
    pub fn named(name: &str) -> PlanCacheMode {
        match name {
            "force_generic_plan" => PlanCacheMode::Generic,
            "force_custom_plan" => PlanCacheMode::Custom,
            _ => PlanCacheMode::Auto,
        }
    }
}

/// What the choice of a plan needs of the session.
pub struct Choosing {
    pub mode: PlanCacheMode,
    pub room: Room,
    /// Reads the constants of a statement that has a template. Without it the statement gets a plan of its own.
    pub eval: Option<EvalContext>,
}

/// The plan for one execution.
pub struct Choice {
    pub planned: Arc<Planned>,
    /// If it is a template's plan: the parameters that it runs with.
    pub constants: Option<Arc<[Datum]>>,
    /// Nothing had to be planned.
    pub was_at_hand: bool,
}

/// The template of a statement, and the constants that are its parameters.
pub struct Alike {
    pub template: Weak<Prepared>,
    pub constants: Vec<Datum>,
}

/// A parsed statement, with its plans once it was planned.
pub struct Prepared {
    pub statement: Arc<Statement>,
    /// As declared by Parse or PREPARE; `None`: to be inferred.
    pub declared: Vec<Option<SqlType>>,
    bind_as: BindAs,
    /// Empty if the session's cache shares the statement.
    literals: Vec<FixedLiteral>,
    plans: Mutex<Option<Plans>>,
    alike: Option<Alike>,
    /// Of a template: it has failed where one of its statements has not.
    is_refused: AtomicBool,
    /// The row of `pg_prepared_statements` that has counted the next execution.
    pub counted_in: Mutex<Weak<Listed<StatementRow>>>,
    /// Filled by its first line in the audit log.
    pub audit_description: OnceLock<Arc<Description>>,
}

impl Prepared {
    pub fn new(statement: Arc<Statement>, declared: Vec<Option<SqlType>>) -> Arc<Prepared> {
        Arc::new(Prepared::of(statement, declared, BindAs::Statement))
    }

    /// As `new`, for the query of DECLARE.
    pub fn of_cursor(statement: Arc<Statement>, declared: Vec<Option<SqlType>>) -> Arc<Prepared> {
        Arc::new(Prepared::of(statement, declared, BindAs::Cursor))
    }

    /// The same statement with plans of its own, in which these literals are constants.
    pub fn with_literals(&self, literals: Vec<FixedLiteral>) -> Arc<Prepared> {
        Arc::new(Prepared {
            literals,
            ..Prepared::of(self.statement.clone(), self.declared.clone(), self.bind_as)
        })
    }

    pub fn is_of_cursor(&self) -> bool {
        matches!(self.bind_as, BindAs::Cursor)
    }

    pub fn of_template(statement: Statement, types: Vec<Option<SqlType>>) -> Arc<Prepared> {
        Arc::new(Prepared::of(Arc::new(statement), types, BindAs::Template))
    }

    /// A statement without parameters, which may have a template.
    pub fn of_text(statement: Statement, alike: Option<Alike>) -> Arc<Prepared> {
        Arc::new(Prepared { alike, ..Prepared::of(Arc::new(statement), Vec::new(), BindAs::Statement) })
    }

    fn of(statement: Arc<Statement>, declared: Vec<Option<SqlType>>, bind_as: BindAs) -> Prepared {
        let (plans, is_refused, counted_in, audit_description) = Default::default();
        Prepared {
            statement,
            declared,
            bind_as,
            literals: Vec::new(),
            plans,
            alike: None,
            is_refused,
            counted_in,
            audit_description,
        }
    }

    /// The template that it shares with the statements that differ only in their constants.
    pub fn shared_template(&self) -> Option<Arc<Prepared>> {
        self.alike.as_ref()?.template.upgrade()
    }

    pub fn has_template(&self) -> bool {
        self.alike.is_some()
    }

    /// The plan for any values, if the statement has made one of its own.
    pub fn generic_plan(&self) -> Option<Arc<Plan>> {
        self.plans.lock().as_ref().map(|plans| plans.generic.compiled.plan.clone())
    }

    /// Of the generic plan; `None` if the statement has none of its own.
    pub fn plan_bytes(&self) -> Option<usize> {
        self.plans.lock().as_ref().map(|plans| plans.generic.size_bytes)
    }

    /// The types of the parameters that the client gives, by any plan that was chosen for the statement.
    pub fn parameters<'p>(&self, plan: &'p Plan) -> &'p [SqlType] {
        if self.has_template() { &[] } else { &plan.parameters }
    }

    /// The statement's own generic plan for this catalog; made anew if the one at hand is stale.
    ///
    /// # Errors
    /// For the client; or the catalog lacks something that the plan needs.
    pub fn plan(&self, catalog: &Arc<SessionCatalog>) -> SqlResult<Arc<Compiled>> {
        Ok(self.current(&mut self.plans.lock(), catalog)?.0.generic.compiled.clone())
    }

    /// The plan for these values, or for any while they are not known. It is made if none at hand holds in the catalog.
    ///
    /// # Errors
    /// As `plan`.
    pub fn choose(
        &self,
        catalog: &Arc<SessionCatalog>,
        values: Option<&[Datum]>,
        how: &Choosing,
    ) -> SqlResult<Choice> {
        let Some((template, constants, eval)) = self.template(how) else {
            return self.choose_own(catalog, values, how);
        };
        match template.choose_shared(catalog, constants, eval, &how.room) {
            Ok(Some(choice)) => Ok(choice),
            Ok(None) => self.choose_own(catalog, values, how),
            // Only the statement's own text gives an error its words and its position.
            Err(_) => {
                catalog.snapshot.check_answered()?;
                self.choose_own(catalog, values, how).inspect(|_| template.is_refused.store(true, Relaxed))
            }
        }
    }

    /// As `choose`, if that would neither plan nor ask the catalog whether a plan holds.
    pub fn at_hand(
        &self,
        catalog: &Arc<SessionCatalog>,
        values: Option<&[Datum]>,
        how: &Choosing,
    ) -> Option<Choice> {
        let template = self.template(how);
        let mut kept = template.as_ref().map_or(self, |(template, ..)| template).plans.lock();
        let plans = kept.as_mut().filter(|plans| plans.generic.is_confirmed(catalog))?;

        let (planned, constants) = match (&template, self.mode(values, how)) {
            (Some((_, constants, eval)), _) => {
                let values = plans.recipes.values(constants, &**catalog, eval)?;
                (plans.find(&values)?, Some(values.into()))
            }
            (None, PlanCacheMode::Generic) => (plans.generic.clone(), None),
            (None, PlanCacheMode::Auto) => (plans.find(values?)?, None),
            (None, PlanCacheMode::Custom) => return None,
        };
        planned.is_confirmed(catalog).then_some(Choice { planned, constants, was_at_hand: true })
    }

    /// `None`: the statement goes by plans of its own.
    fn template<'a>(&'a self, how: &'a Choosing) -> Option<(Arc<Prepared>, &'a [Datum], &'a EvalContext)> {
        let (alike, eval) = (self.alike.as_ref()?, how.eval.as_ref()?);
        let template = alike.template.upgrade()?;
        let is_usable = how.mode != PlanCacheMode::Custom
            && !template.is_refused.load(Relaxed)
            && self.plans.lock().is_none();
        is_usable.then_some((template, &alike.constants[..], eval))
    }

    /// The session's mode, if there is a choice.
    fn mode(&self, values: Option<&[Datum]>, how: &Choosing) -> PlanCacheMode {
        use StatementKind::{Delete, Insert, Merge, Query, Update};
        let has_choice = values.is_some_and(|values| !values.is_empty())
            && matches!(self.statement.kind, Query(_) | Insert(_) | Update(_) | Delete(_) | Merge(_));
        if has_choice { how.mode } else { PlanCacheMode::Generic }
    }

    fn choose_own(
        &self,
        catalog: &Arc<SessionCatalog>,
        values: Option<&[Datum]>,
        how: &Choosing,
    ) -> SqlResult<Choice> {
        let mut kept = self.plans.lock();
        let (plans, had_generic) = self.current(&mut kept, catalog)?;
        let (mode, values) = (self.mode(values, how), values.unwrap_or_default());
        let (planned, was_at_hand) = match mode {
            PlanCacheMode::Generic => (plans.generic.clone(), true),
            PlanCacheMode::Auto => self.for_values(plans, catalog, values, &how.room)?,
            PlanCacheMode::Custom => {
                let known: Vec<Known> = values.iter().cloned().map(Known::Value).collect();
                (plans.tailored(self.request(), catalog, &known)?, false)
            }
        };
        planned.confirm(catalog)?;
        Ok(Choice { planned, constants: None, was_at_hand: had_generic && was_at_hand })
    }

    /// For a template. `None`: these constants need a plan of their own.
    fn choose_shared(
        &self,
        catalog: &Arc<SessionCatalog>,
        constants: &[Datum],
        eval: &EvalContext,
        room: &Room,
    ) -> SqlResult<Option<Choice>> {
        let mut kept = self.plans.lock();
        let (plans, had_generic) = self.current(&mut kept, catalog)?;
        let Some(values) = plans.recipes.values(constants, &**catalog, eval) else { return Ok(None) };
        let (planned, was_at_hand) = self.for_values(plans, catalog, &values, room)?;
        planned.confirm(catalog)?;
        Ok(Some(Choice { planned, constants: Some(values.into()), was_at_hand: had_generic && was_at_hand }))
    }

    fn for_values(
        &self,
        plans: &mut Plans,
        catalog: &Arc<SessionCatalog>,
        values: &[Datum],
        room: &Room,
    ) -> SqlResult<(Arc<Planned>, bool)> {
        match plans.find(values).filter(|planned| planned.holds_in(catalog)) {
            Some(planned) => Ok((planned, true)),
            None => Ok((plans.add(self.request(), catalog, values, room)?, false)),
        }
    }

    /// Plans whose generic one holds in the catalog, and whether they were at hand.
    fn current<'k>(
        &self,
        kept: &'k mut Option<Plans>,
        catalog: &Arc<SessionCatalog>,
    ) -> SqlResult<(&'k mut Plans, bool)> {
        let was_at_hand = kept.as_ref().is_some_and(|plans| plans.generic.holds_in(catalog));
        let plans = match (kept, was_at_hand) {
            (Some(plans), true) => plans,
            (stale, _) => stale.insert(Plans::new(self.request(), catalog)?),
        };
        plans.generic.confirm(catalog)?;
        Ok((plans, was_at_hand))
    }

    fn request(&self) -> Request<'_> {
        Request {
            statement: &self.statement,
            types: &self.declared,
            bind_as: self.bind_as,
            literals: &self.literals,
        }
    }
}
