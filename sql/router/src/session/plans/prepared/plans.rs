//! The plans of one statement, and which of them runs for given values.
//!
//! There is always the generic plan. If it has probes, values are in a *situation* (`planner::values`), and the first values in each
//! are planned for. What is kept of that is a *variant*:
//!
//! ```text
//! the plan has the generic plan's form   the generic plan, for all values in the situation
//! it has another                         that plan, for these values
//! later values get that form again       a plan that knows only what they have in common, if it has that form too
//! ```
//! The situation only says where to look. A variant runs only with values that it was made for.

use super::planned::{MadeFor, Planned};
use datum::Datum;
use planner::values::{self, Form, Known, Probes, Recipes, Request};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use tables::SessionCatalog;
use tables::error::SqlResult;

/// Of one statement. Those go first that have not run for the longest time.
const VARIANTS_MAX: usize = 32;
/// Of one situation, in which each value may need its own.
const SITUATION_VARIANTS_MAX: usize = 4;
/// How often a plan that knows less may turn out another, before a situation is planned only for its values.
const FAILED_WIDENINGS_MAX: u8 = 2;
/// What the variants of all statements of a session may hold together, and what one may.
const SESSION_BYTES_MAX: usize = 16 << 20;
const VARIANT_BYTES_MAX: usize = 1 << 20;

/// The memory that the variants of a session hold.
#[derive(Clone, Default)]
pub struct Room(Arc<AtomicUsize>);

/// A part of it, which is given back when this is dropped.
struct Share(Room, usize);

impl Room {
    fn take(&self, bytes: usize) -> Option<Share> {
        let fits = bytes <= VARIANT_BYTES_MAX && self.0.load(Relaxed) + bytes <= SESSION_BYTES_MAX;
        fits.then(|| {
            self.0.fetch_add(bytes, Relaxed);
            Share(self.clone(), bytes)
        })
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.0.0.fetch_sub(self.1, Relaxed);
    }
}

struct Variant {
    situation: Option<u64>,
    /// By parameter. Empty for the generic plan.
    known: Vec<Known>,
    planned: Arc<Planned>,
    form: Form,
    failed_widenings: u8,
    _share: Share,
}

/// See the module.
pub struct Plans {
    pub generic: Arc<Planned>,
    pub recipes: Recipes,
    probes: Probes,
    /// The one that ran last comes first.
    variants: Vec<Variant>,
}

impl Plans {
    /// # Errors
    /// For the client; or the catalog lacks something that the plan needs.
    pub fn new(request: Request<'_>, catalog: &Arc<SessionCatalog>) -> SqlResult<Plans> {
        let (generic, (probes, recipes)) = Planned::new(catalog, MadeFor::AnyValues, |view| {
            let types = crate::session::plans::planning::known_types(request.types, view)?;
            let made = values::generic(Request { types: &types, ..request }, view)?;
            Ok((made.plan, (made.probes, made.recipes)))
        })?;
        Ok(Plans { generic, recipes, probes, variants: Vec::new() })
    }

    /// The plan for these values, if there is one already. It may be stale.
    pub fn find(&mut self, values: &[Datum]) -> Option<Arc<Planned>> {
        if self.probes.is_empty() {
            return Some(self.generic.clone());
        }

        let situation = self.probes.situation(values);
        let fits = |variant: &Variant| {
            variant.situation == situation
                && variant.known.iter().zip(values).all(|(known, value)| known.admits(value))
        };
        let at = self.variants.iter().position(fits)?;
        self.variants[..=at].rotate_right(1);
        Some(self.variants[0].planned.clone())
    }

    /// Plans for values for which `find` has nothing that holds.
    ///
    /// # Errors
    /// As `new`.
    pub fn add(
        &mut self,
        request: Request<'_>,
        catalog: &Arc<SessionCatalog>,
        values: &[Datum],
        room: &Room,
    ) -> SqlResult<Arc<Planned>> {
        self.variants.retain(|variant| variant.planned.holds_in(catalog));
        let situation = self.probes.situation(values);
        let of_value = |(at, value): (usize, &Datum)| match self.probes.depend_on(at) {
            true => Known::Value(value.clone()),
            false => Known::Nothing,
        };
        let mut known: Vec<Known> = values.iter().enumerate().map(of_value).collect();
        let mut planned = self.tailored(request, catalog, &known)?;
        let form = Form::of(&planned.compiled.plan);

        let earlier = self.variants.iter().find(|variant| variant.situation == situation);
        let mut failed_widenings = earlier.map_or(0, |earlier| earlier.failed_widenings);
        let may_widen = |earlier: &&Variant| {
            situation.is_some()
                && earlier.form.stands_in_for(form)
                && earlier.failed_widenings < FAILED_WIDENINGS_MAX
        };
        if situation.is_some() && Form::of(&self.generic.compiled.plan).stands_in_for(form) {
            (known, planned) = (Vec::new(), self.generic.clone());
        } else if let Some(earlier) = earlier.filter(may_widen) {
            let common: Vec<Known> =
                earlier.known.iter().zip(values).map(|(known, value)| known.widened(value)).collect();
            let wider = self.tailored(request, catalog, &common)?;
            if Form::of(&wider.compiled.plan).stands_in_for(form) {
                (known, planned) = (common, wider);
            } else {
                failed_widenings += 1;
            }
        }

        self.make_way(situation);
        if let Some(_share) = room.take(held_bytes(&planned, &known)) {
            let planned = planned.clone();
            self.variants.insert(0, Variant { situation, known, planned, form, failed_widenings, _share });
        }
        Ok(planned)
    }

    /// A plan that is not kept.
    ///
    /// # Errors
    /// As `new`.
    pub fn tailored(
        &self,
        request: Request<'_>,
        catalog: &Arc<SessionCatalog>,
        known: &[Known],
    ) -> SqlResult<Arc<Planned>> {
        let (planned, ()) = Planned::new(catalog, MadeFor::SomeValues, |view| {
            let types = crate::session::plans::planning::known_types(request.types, view)?;
            let mut plan = values::tailored(Request { types: &types, ..request }, view, known)?;
            // Whether `1 / $1` fails for no row must not depend on the plan that runs.
            plan.failure = self.generic.compiled.plan.failure.clone();
            Ok((plan, ()))
        })?;
        Ok(planned)
    }

    fn make_way(&mut self, situation: Option<u64>) {
        let mut count = 0;
        self.variants.retain(|variant| {
            count += usize::from(variant.situation == situation);
            variant.situation != situation || count < SITUATION_VARIANTS_MAX
        });
        self.variants.truncate(VARIANTS_MAX - 1);
    }
}

fn held_bytes(planned: &Planned, known: &[Known]) -> usize {
    let of_value = |known: &Known| match known {
        Known::Value(value) => datum::value::Extent::of(std::slice::from_ref(value)).memory_bytes(),
        Known::Nothing | Known::NotNull => 0,
    };
    let of_plan = if planned.made_for == MadeFor::AnyValues { 0 } else { planned.size_bytes };
    of_plan + size_of_val(known) + known.iter().map(of_value).sum::<usize>()
}
