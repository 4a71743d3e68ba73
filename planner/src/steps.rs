//! The steps of a statement that writes more than once: the writes in its WITH, and the actions of MERGE.
//!
//! Steps run one after the other, each once and to its end, and all read the rows as they were before the statement. A step whose
//! rows are read leaves them in a common table expression, which is a `Values` without rows until then.

use crate::plan::{PlanKind, Rel};
use crate::view::TableRef;
use std::ops::Range;
use std::sync::Arc;

/// Empty for all other statements.
#[derive(Clone, Default)]
pub struct Steps {
    /// Those that run before the statement's own part, in order.
    pub before: Vec<Step>,
    /// The writes that nobody reads. As in PostgreSQL they come last, in reverse order.
    pub after: Vec<Step>,
    /// The slots of the statement's own part.
    pub own_slots: Range<usize>,
    /// Of MERGE: the steps from this one on, and the statement's own part, are its actions.
    pub first_action: Option<usize>,
    /// The actions of each MERGE in WITH, as positions in `before`. The last one gets the rows of all.
    pub merges: Vec<Range<usize>>,
}

#[derive(Clone)]
pub struct Step {
    pub name: Arc<str>,
    /// A write, or a query that must run only once for several readers.
    pub kind: PlanKind,
    /// The position in `Plan::ctes` that gets its rows.
    pub cte: Option<usize>,
    /// The slots that it needs.
    pub slots: Range<usize>,
}

impl Steps {
    pub fn is_empty(&self) -> bool {
        self.before.is_empty() && self.after.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = &Step> {
        self.before.iter().chain(&self.after)
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut Step> {
        self.before.iter_mut().chain(&mut self.after)
    }

    /// The actions of each MERGE, as positions in `before`, behind which the statement's own part counts. Its join precedes them.
    pub fn all_merges(&self) -> impl Iterator<Item = Range<usize>> {
        self.merges.iter().cloned().chain(self.first_action.map(|first| first..self.before.len() + 1))
    }

    pub fn kinds(&self) -> impl Iterator<Item = &PlanKind> {
        self.iter().map(|step| &step.kind)
    }

    pub fn sources_mut(&mut self) -> impl Iterator<Item = &mut Rel> {
        self.iter_mut().filter_map(|step| step.kind.source_mut())
    }
}

impl PlanKind {
    /// The table of an INSERT, UPDATE or DELETE.
    pub fn written_table(&self) -> Option<&TableRef> {
        match self {
            PlanKind::Insert(insert) => Some(&insert.table),
            PlanKind::Update(update) => Some(&update.table),
            PlanKind::Delete(delete) => Some(&delete.table),
            _ => None,
        }
    }
}
