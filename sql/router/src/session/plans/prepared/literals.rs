//! Keeps the values that the literals of a prepared statement had at first.
//!
//! The statement shares its plans with the session's cache for as long as its texts still mean these values. PostgreSQL reads words
//! such as `'today'` and names of objects again when a table, its statistics or the search path has changed, and so does this.

use datum::EvalContext;
use planner::Plan;
use planner::plan::FixedLiteral;
use std::sync::Arc;
use tables::SessionCatalog;

#[derive(Default)]
pub struct KeptLiterals {
    all: Vec<FixedLiteral>,
    /// The statement has plans of its own, in which they are constants.
    are_constants: bool,
    /// Set if one of them reads the clock or names an object.
    basis: Option<Basis>,
}

/// The state of the catalog in which the clock and the names were read.
#[derive(PartialEq)]
struct Basis {
    search_path: Arc<[String]>,
    /// The id and the version of each object, and the address of its statistics.
    objects: Vec<(u32, Option<u64>, Option<usize>)>,
    /// Set if a literal names an object.
    schemas: Option<Schemas>,
}

#[derive(PartialEq)]
struct Schemas {
    searched: Vec<String>,
    /// The id and the version of each schema of the database.
    all: Vec<(u32, Option<u64>)>,
}

impl Basis {
    fn of(ids: impl Iterator<Item = u32>, has_names: bool, catalog: &SessionCatalog) -> Basis {
        let version = |id: u32| catalog.snapshot.loaded(id).map(|entry| entry.version);
        let object = |id: u32| {
            (id, version(id), (catalog.analysis)(id).map(|statistics| Arc::as_ptr(&statistics).addr()))
        };
        let schemas = has_names.then(|| Schemas {
            searched: catalog.schemas(true),
            all: catalog.snapshot.schemas(catalog.database_id).map(|(id, _)| (id, version(id))).collect(),
        });
        Basis { search_path: catalog.search_path.clone(), objects: ids.map(object).collect(), schemas }
    }
}

impl KeptLiterals {
    pub fn of(plan: &Plan, ctx: &EvalContext, catalog: &SessionCatalog) -> KeptLiterals {
        let lacks = catalog.snapshot.lacks();
        let was_answered = lacks.is_empty();
        let mut all = FixedLiteral::all_of(plan, ctx);
        // Parse cannot load what the names in an array need, so they stay open then.
        if !was_answered || !lacks.take().is_empty() {
            all.retain(|literal| !literal.names_object());
        }

        let has_names = all.iter().any(FixedLiteral::names_object);
        let ids = plan.versions.iter().map(|(id, _)| *id);
        let basis = (has_names || all.iter().any(FixedLiteral::reads_clock))
            .then(|| Basis::of(ids, has_names, catalog));
        KeptLiterals { all, are_constants: false, basis }
    }

    /// Whether `changed` may return anything.
    pub fn may_change(&self) -> bool {
        self.basis.is_some() || !self.are_constants && !self.all.is_empty()
    }

    /// The constants for new plans, if the present plans would give a literal another value than it must have.
    pub fn changed(&mut self, ctx: &EvalContext, catalog: &SessionCatalog) -> Option<Vec<FixedLiteral>> {
        let basis = self
            .basis
            .as_ref()
            .map(|old| Basis::of(old.objects.iter().map(|object| object.0), old.schemas.is_some(), catalog));
        let is_read_again = basis != self.basis;
        if is_read_again {
            let renewed = |old: FixedLiteral| {
                if old.reads_clock() || old.names_object() {
                    FixedLiteral::read(&old.text, old.ty, ctx)
                } else {
                    Some(old)
                }
            };
            self.all = std::mem::take(&mut self.all).into_iter().filter_map(renewed).collect();
            self.basis = basis;
        }

        let is_changed = if self.are_constants {
            is_read_again
        } else {
            !self.all.iter().all(|literal| literal.holds_in(ctx))
        };
        self.are_constants |= is_changed;
        is_changed.then(|| self.all.clone())
    }
}
