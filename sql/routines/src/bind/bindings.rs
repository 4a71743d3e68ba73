//! What a program keeps between its runs.
//!
//! Statements outlive an epoch of the catalog, because the host keeps their plans and checks these itself. Expressions that the
//! machine evaluates are bound anew in each epoch.

use super::chain::Chain;
use super::conversions::{Conversion, PartAssignment};
use super::dynamic::Script;
use super::layout::{Layout, Shape};
use super::simple::Evaluation;
use super::sites::{Surroundings, Typed};
use crate::code::{Code, SiteId};
use crate::error::Result;
use planner::routine::{Definition, Trigger};
use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A session changes among a few epochs, such as those of callers and of a SECURITY DEFINER.
const EPOCHS_MAX: usize = 4;
/// Texts of EXECUTE that are kept with their plans, and how long each may be.
const SCRIPTS_MAX: usize = 8;
const SCRIPT_BYTES_MAX: usize = 4 << 10;

/// A layout with the statements that follow from it.
struct Statements {
    layout: Layout,
    of_sites: Vec<Chain<Arc<Typed>>>,
}

/// For one layout, in one epoch.
pub struct Bindings {
    pub epoch: u64,
    statements: Arc<Statements>,
    pub of_sites: Vec<Chain<Bound>>,
    pub conversions: Chain<Conversion>,
    pub parts: Chain<PartAssignment>,
}

/// A site that is ready to run.
pub struct Bound {
    pub typed: Arc<Typed>,
    pub evaluation: Evaluation,
}

impl Bindings {
    fn new(epoch: u64, statements: Arc<Statements>) -> Bindings {
        let of_sites = statements.of_sites.iter().map(|_| Chain::default()).collect();
        Bindings { epoch, statements, of_sites, conversions: Chain::default(), parts: Chain::default() }
    }

    pub fn layout(&self) -> &Layout {
        &self.statements.layout
    }

    pub fn typed(&self, code: &Code, site: SiteId, around: Surroundings<'_>) -> Arc<Typed> {
        let make =
            || Ok::<_, Infallible>(Arc::new(Typed::of_site(&code.sites[site], code, self.layout(), around)));
        let Ok(typed) = self.statements.of_sites[site].find_or_add(|typed| typed.fits(around), make);
        Arc::clone(&typed)
    }
}

/// Both lists have the newest last.
#[derive(Default)]
pub struct Cache {
    /// Only those whose layout was resolved in their own epoch.
    bindings: Mutex<Vec<Arc<Bindings>>>,
    scripts: Mutex<Vec<Arc<Script>>>,
}

/// The lists are whole after any step, also if a panic has followed.
fn locked<T>(list: &Mutex<T>) -> MutexGuard<'_, T> {
    list.lock().unwrap_or_else(PoisonError::into_inner)
}

fn push_bounded<T>(list: &mut Vec<T>, item: T, length_max: usize) {
    if list.len() == length_max {
        list.remove(0);
    }
    list.push(item);
}

impl Cache {
    pub fn find(&self, epoch: u64) -> Option<Arc<Bindings>> {
        locked(&self.bindings).iter().rfind(|bindings| bindings.epoch == epoch).cloned()
    }

    pub fn add(&self, epoch: u64, layout: Layout, code: &Code) -> Arc<Bindings> {
        let mut all = locked(&self.bindings);
        let statements = match all.iter().rfind(|bindings| *bindings.layout() == layout) {
            Some(alike) => alike.statements.clone(),
            None => Arc::new(Statements {
                layout,
                of_sites: code.sites.iter().map(|_| Chain::default()).collect(),
            }),
        };
        let bindings = Arc::new(Bindings::new(epoch, statements));
        push_bounded(&mut all, bindings.clone(), EPOCHS_MAX);
        bindings
    }

    /// For a machine whose catalog changes while it runs. Its variables keep their types.
    pub fn moved_to(&self, epoch: u64, earlier: &Bindings) -> Arc<Bindings> {
        let kept = self.find(epoch).filter(|bindings| Arc::ptr_eq(&bindings.statements, &earlier.statements));
        kept.unwrap_or_else(|| Arc::new(Bindings::new(epoch, earlier.statements.clone())))
    }

    /// # Errors
    /// Those of parsing.
    pub fn script(
        &self,
        text: Arc<str>,
        shapes: Vec<Shape>,
        trigger: Option<&Arc<Trigger>>,
        routine: &Definition,
    ) -> Result<Arc<Script>> {
        if let Some(script) =
            locked(&self.scripts).iter().rfind(|script| script.fits(&text, &shapes, trigger))
        {
            return Ok(script.clone());
        }
        let script = Arc::new(Script::parse(text, shapes, trigger, routine)?);
        if script.text.len() <= SCRIPT_BYTES_MAX {
            push_bounded(&mut locked(&self.scripts), script.clone(), SCRIPTS_MAX);
        }
        Ok(script)
    }
}
