//! Gives the calls of one statement their forms.

use super::inline::inlined;
use super::lower::{Evaluator, Lowered, lower};
use super::names::Copied;
use super::purity::Purity;
use super::sql::Bound;
use super::unresolved::placeholder;
use crate::bind::Binder;
use crate::bind::collate::index::ignores_collations;
use crate::callee::Callee;
use crate::error::{PlanError, Result};
use crate::plan::AccessObject;
use crate::pure::{Body, Pure, Reads};
use crate::scalar::Scalar;
use crate::view::{CatalogView, RoutineRef};
use catalog::TableDescriptor;
use catalog::descriptor::privilege::EXECUTE;
use catalog::routine::RoutineKind;
use catalog::routine_copies::{RoutineCopies, add_once, marked};
use datum::function::Volatility;
use datum::{Datum, DatumError, EvalContext};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

/// What the binder knows about the calls of a statement.
#[derive(Default)]
pub struct Lowering {
    /// Only names and types are wanted, so every call stays a `Scalar::Routine`.
    keeps_calls: bool,
    /// The stored expression at hand is new, so it names routines and operators as any statement does.
    pub takes_names: bool,
    /// The expression at hand is that of a new generated column, whose functions may name objects that do not exist yet.
    pub allows_unresolved: bool,
    /// The immutable functions that name such objects.
    pub(super) unresolved_ids: Vec<u32>,
    /// The expression at hand cannot run in a session, so its functions may take the extended evaluator.
    must_be_pure: bool,
    /// One of them has taken it.
    pub(super) is_extended: bool,
    /// The routines that the statement's indexes run by the extended evaluator, each with the copies of its index.
    indexed: Vec<(u32, Arc<RoutineCopies>)>,
    /// Those of the index or the generated column at hand.
    copies: Option<Arc<RoutineCopies>>,
    known: Vec<(Callee, Arc<Lowered>)>,
    /// The stored expression at hand has the mark of `catalog::strict`.
    pub is_strict: bool,
    /// That mark asks for the results of version 18.
    pub is_of_18: bool,
    /// The statement names a table with an index that ignores collations.
    pub has_ignoring_index: bool,
    /// The expression at hand computes a generated column, which must not take `'today'` for a fixed day.
    pub refuses_clock: bool,
    /// That column is computed under the settings and by the clock of its writer, if that has a session.
    pub follows_writer: bool,
    /// While calls are kept: the position of each, and its routine.
    pub(super) calls: Vec<(usize, RoutineRef)>,
    /// The positions of the operators of extensions that hide built-in ones, each with the name of its extension.
    pub hiding_operators: Vec<(usize, &'static str)>,
    /// An operator or a cast of the catalog was used.
    pub(super) has_built: bool,
    /// What the catalog has answered, if it was asked.
    pub has_operators: Option<bool>,
    /// A routine is called in FROM.
    pub has_sets: bool,
    /// The ids of the routines that run in the session, each with the reason.
    reasons: Vec<(u32, String)>,
}

impl Lowering {
    pub(super) fn for_pure() -> Lowering {
        Lowering { must_be_pure: true, ..Lowering::default() }
    }

    pub(super) fn has_hosted_calls(&self) -> bool {
        !self.reasons.is_empty() || self.has_sets
    }

    /// Lets the statement evaluate functions as the indexes of its table do, so that its expressions match their keys.
    pub fn note_indexes(&mut self, table: &TableDescriptor) {
        for key in
            table.indexes.iter().filter(|index| !index.is_invalid()).flat_map(|index| index.expressions())
        {
            self.has_ignoring_index |= ignores_collations(table, key);
            if let Some(copies) = key.routines.as_deref().filter(|copies| copies.is_extended) {
                let copies = Arc::new(copies.clone());
                self.indexed.extend(marked(&key.sql).map(|id| (id, copies.clone())));
            }
        }
    }

    fn copies_of_index(&self, routine_id: u32) -> Option<&Arc<RoutineCopies>> {
        self.indexed.iter().find(|(id, _)| *id == routine_id).map(|(_, copies)| copies)
    }

    fn may_extend(&self, callee: &Callee) -> bool {
        let needs_pure = self.must_be_pure || self.allows_unresolved || self.copies.is_some();
        callee.descriptor().volatility() == Volatility::Immutable
            && (needs_pure || self.copies_of_index(callee.routine.id).is_some())
    }

    /// For the binder of a domain's constraint.
    pub fn for_domain(&self) -> Lowering {
        Lowering { keeps_calls: self.keeps_calls, copies: self.copies.clone(), ..Lowering::default() }
    }
}

impl<'a> Binder<'a> {
    /// A binder for names and types.
    pub(in crate::bind) fn keeping_calls(view: &'a dyn CatalogView) -> Binder<'a> {
        Binder {
            lowering: Lowering { keeps_calls: true, ..Lowering::default() },
            ..Binder::new(view, Vec::new())
        }
    }

    pub(in crate::bind) fn taking_names(mut self) -> Binder<'a> {
        self.lowering.takes_names = true;
        self
    }

    pub(in crate::bind) fn with_copies(mut self, copies: Option<&RoutineCopies>) -> Binder<'a> {
        self.lowering.copies = copies.cloned().map(Arc::new);
        self
    }

    /// A binder for one stored text, by the rules that its mark asks for.
    pub(in crate::bind) fn for_text(mut self, sql: &str) -> Binder<'a> {
        self.lowering.is_strict = catalog::strict::is_strict(sql);
        self.lowering.is_of_18 = catalog::strict::is_of_18(sql);
        self
    }

    /// Binds a part of a statement by a table's copies. The statement needs no right for these, and follows the table alone.
    pub(in crate::bind) fn by_copies<T>(
        &mut self,
        copies: Option<&RoutineCopies>,
        bind: impl FnOnce(&mut Self) -> T,
    ) -> T {
        let Some(copies) = copies else { return bind(self) };
        let inner = Lowering { copies: Some(Arc::new(copies.clone())), ..self.lowering.for_domain() };
        let outer =
            (std::mem::replace(&mut self.lowering, inner), self.access.clone(), self.versions.clone());
        let bound = bind(self);
        (self.lowering, self.access, self.versions) = outer;
        bound
    }

    /// The copies that hold a routine, if calls of it go by copies.
    fn copies_of(&self, id: u32) -> Option<Copied> {
        let own = self.lowering.copies.clone().filter(|copies| copies.routine(id).is_some());
        let copies = own.or_else(|| self.view.routine_copies().cloned().map(Arc::new))?;
        Some(Copied { copies, enums: self.view.enums() })
    }

    /// The routine that a mark stands for.
    pub(in crate::bind) fn marked_routine(&self, id: u32) -> Option<RoutineRef> {
        match self.copies_of(id) {
            Some(copied) => copied.routine_by_id(id),
            None => self.view.routine_by_id(id),
        }
    }

    /// Notes that the expression at hand names an operator or a cast of the catalog.
    pub(in crate::bind) fn note_built(&mut self, routine: &RoutineRef) {
        self.lowering.has_built |= !self.views.is_inside();
        self.note_used(routine);
    }

    /// Binds expressions over parameters, and makes bodies of them. `role`: who executes what they call; `None`: the current one.
    ///
    /// # Errors
    /// `FeatureNotSupported`: they need the session. `what` is the use that the message names.
    pub(in crate::bind) fn pure_bodies<const N: usize>(
        &mut self,
        what: &str,
        role: Option<u32>,
        bind: impl FnOnce(&mut Binder<'_>) -> Result<[Scalar; N]>,
    ) -> Result<([Box<dyn Body>; N], Reads)> {
        let keeps_calls = self.lowering.keeps_calls || self.views.is_describing();
        let lowering = Lowering { keeps_calls, must_be_pure: true, ..self.lowering.for_domain() };
        let mut binder = Binder { lowering, ..Binder::new(self.view, Vec::new()) };
        let values = bind(&mut binder)?;

        let mut purity = Purity::OF_ARGUMENTS;
        if let (Err(why), false) = (values.iter().try_for_each(|value| purity.add(value)), keeps_calls) {
            let refusal = PlanError::not_supported(format!("{what}, whose function needs the session,"));
            return Err(refusal.with_detail(
                binder.lowering.reasons.into_iter().next().map_or(why.to_string(), |(_, reason)| reason),
            ));
        }
        for access in binder.access {
            self.need_as(role, access.object, access.privileges);
        }
        binder.versions.into_iter().for_each(|(id, version)| self.uses(id, version));
        Ok((values.map(|value| Bound::Expression(value).into_body(None, Vec::new())), purity.reads))
    }

    /// A call in the quickest form that its routine allows. `at`: its position in the text.
    ///
    /// # Errors
    /// As `lower`.
    pub(in crate::bind) fn lowered(
        &mut self,
        callee: Arc<Callee>,
        args: Vec<Scalar>,
        at: usize,
    ) -> Result<Scalar> {
        let ty = callee.result;
        if self.lowering.keeps_calls || self.views.is_describing() {
            // The default of a parameter is another text.
            self.lowering.calls.extend((!self.views.is_inside()).then(|| (at, callee.routine.clone())));
            return Ok(Scalar::Routine { callee, args, ty });
        }

        self.note_used(&callee.routine);
        let lowered = self.lower_once(&callee)?;
        let (id, name) = (callee.routine.id, &callee.descriptor().name);
        let reason = lowered.missing.clone().or_else(|| {
            let why = lowered.pure.as_ref().err()?;
            Some(format!("Function {name} can only run in a session. {why}"))
        });

        let is_unresolved =
            lowered.missing.is_some() && callee.descriptor().volatility() == Volatility::Immutable;
        self.lowering.unresolved_ids.extend(is_unresolved.then_some(id));
        let copies = self.lowering.copies.as_deref().or_else(|| self.view.routine_copies());
        if is_unresolved && self.lowering.allows_unresolved
            || copies.is_some_and(|copies| copies.unresolved_ids().contains(&id))
        {
            return Ok(Scalar::Pure { routine: placeholder(&callee, reason), args, ty });
        }

        let simple = lowered.simple.as_ref().and_then(|body| inlined(callee.descriptor(), body, &args));
        let value = match (simple, &lowered.pure) {
            (Some(value), _) => {
                // PostgreSQL does not read the body of a strict function whose argument is a constant NULL.
                let is_skipped = callee.descriptor().is_strict
                    && args.iter().any(|arg| arg.as_const().is_some_and(Datum::is_null));
                if !self.is_stored && !is_skipped {
                    self.inlined_literals.extend_from_slice(&lowered.literals);
                }
                value.relabeled(ty)
            }
            (None, Ok(routine)) => {
                Scalar::Pure { routine: self.as_stored(id, routine, lowered.evaluator), args, ty }
            }
            (None, Err(_)) => {
                add_once(&mut self.lowering.reasons, (id, reason.unwrap_or_default()));
                return Ok(Scalar::Routine { callee, args, ty });
            }
        };

        for used in &lowered.used {
            self.uses(used.id, used.version);
            self.note_used(used);
            if matches!(used.descriptor.kind(), RoutineKind::Function | RoutineKind::Aggregate) {
                self.need_as(None, AccessObject::Routine(used.id), EXECUTE);
            }
        }
        Ok(value)
    }

    /// Checks EXECUTE on the routines that were bound so far, for an expression that is evaluated outside of a plan.
    pub(in crate::bind) fn check_calls(&self) -> Result<()> {
        let mut calls = self.access.iter().filter(|access| access.object.is_called());
        Ok(calls.try_for_each(|access| self.view.check_access(access))?)
    }

    pub(in crate::bind) fn note_used(&self, routine: &RoutineRef) {
        let Some(enclosing) = self.view.enclosing() else { return };
        let mut used = enclosing.used.borrow_mut();
        if used.iter().all(|other| other.id != routine.id) {
            used.push(routine.clone());
        }
    }

    fn lower_once(&mut self, callee: &Callee) -> Result<Arc<Lowered>> {
        let id = callee.routine.id;
        let mut known = self.lowering.known.iter();
        if let Some((_, known)) = known.find(|(own, _)| own.routine.id == id && own.binds_like(callee)) {
            return Ok(known.clone());
        }

        let (copied, outer) = (self.copies_of(id), self.view.enclosing());
        let view: &dyn CatalogView = match &copied {
            Some(copied) => copied,
            None => self.view,
        };
        let is_inherited = outer.is_some_and(|outer| outer.is_extended);
        let mut lowered =
            lower(callee, view, outer, if is_inherited { Evaluator::Extended } else { Evaluator::Basic })?;

        // The basic evaluator comes first, so that the keys of earlier releases keep their form.
        let needs_session = lowered.pure.is_err() && lowered.simple.is_none() && lowered.missing.is_none();
        if needs_session && !is_inherited && self.lowering.may_extend(callee) {
            lowered = lower(callee, view, outer, Evaluator::Extended)?;
            self.lowering.is_extended |= lowered.pure.is_ok() || lowered.missing.is_some();
        }

        let lowered = Arc::new(lowered);
        self.lowering.known.push((callee.clone(), lowered.clone()));
        Ok(lowered)
    }

    /// The value that an index stores must not depend on the settings of its writer. A query takes the styles and the configuration
    /// of an index with the extended evaluator, and so gets the same rows with and without that index.
    fn as_stored(&self, id: u32, routine: &Arc<Pure>, evaluator: Evaluator) -> Arc<Pure> {
        let is_extended = evaluator == Evaluator::Extended;
        let copies =
            self.lowering.copies.as_ref().or(self.lowering.copies_of_index(id).filter(|_| is_extended));
        let Some(copies) = copies.filter(|_| routine.reads == Reads::Arguments && !routine.body.is_batched())
        else {
            return routine.clone();
        };
        let refuses_clock = self.lowering.refuses_clock || self.lowering.is_strict;
        let ctx = EvalContext {
            time_zone: copies.time_zone.as_str().into(),
            search_configuration: copies.default_configuration(),
            statement_micros: if refuses_clock { EvalContext::NO_CLOCK } else { 0 },
            ..EvalContext::default()
        };

        let mut fingerprint = routine.fingerprint;
        if is_extended {
            let mut hasher = DefaultHasher::new();
            (fingerprint, &ctx.time_zone, ctx.search_configuration).hash(&mut hasher);
            fingerprint = hasher.finish();
        }
        let from_session = match self.lowering.copies {
            None => FromSession::Time,
            Some(_) if self.lowering.follows_writer => FromSession::Everything,
            Some(_) => FromSession::Nothing,
        };
        let body = Box::new(Settled { routine: routine.clone(), ctx, from_session });
        Arc::new(Pure {
            name: routine.name.clone(),
            fields: routine.fields.clone(),
            fingerprint,
            body,
            ..**routine
        })
    }

    /// Adds to the refusal of an expression which of its routines is at fault, and why.
    pub(in crate::bind) fn with_reason(&self, refusal: PlanError, expression: &Scalar) -> PlanError {
        let mut reason = None;
        expression.any(&mut |part| {
            reason = match part {
                Scalar::Routine { callee, .. }
                    if callee.descriptor().volatility() == Volatility::Immutable =>
                {
                    let own = self.lowering.reasons.iter().find(|(id, _)| *id == callee.routine.id);
                    own.map(|(_, reason)| reason.clone())
                }
                Scalar::Pure { routine, .. } if routine.reads > Reads::Arguments => {
                    Some(format!("Function {} reads the session, the time or random numbers.", routine.name))
                }
                _ => None,
            };
            reason.is_some()
        });
        reason.into_iter().fold(refusal, PlanError::with_detail)
    }
}

/// The fixed settings that give way to those of a caller with a session.
#[derive(Clone, Copy)]
enum FromSession {
    Nothing,
    /// The time zone and the clock.
    Time,
    Everything,
}

/// A routine under fixed settings.
struct Settled {
    routine: Arc<Pure>,
    ctx: EvalContext,
    from_session: FromSession,
}

impl Body for Settled {
    fn call(&self, args: &[Datum], ctx: &EvalContext) -> Result<Datum, DatumError> {
        let fixed = || EvalContext { enums: ctx.enums.clone(), ..self.ctx.clone() };
        let own = match (self.from_session, &ctx.session) {
            (FromSession::Everything, Some(_)) => return self.routine.body.call(args, ctx),
            (FromSession::Time, Some(_)) => EvalContext {
                time_zone: ctx.time_zone.clone(),
                transaction_micros: ctx.transaction_micros,
                statement_micros: ctx.statement_micros,
                ..fixed()
            },
            _ => fixed(),
        };
        self.routine.body.call(args, &own)
    }
}
