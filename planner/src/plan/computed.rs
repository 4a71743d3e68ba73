//! The leaves of a plan that read computed tables, and their searches by keys.

use crate::pins::{Key, Pinned, Reach};
use crate::scalar::Scalar;
use std::sync::Arc;

/// Rows of a computed table.
#[derive(Clone)]
pub struct VirtualScan {
    pub schema: Arc<str>,
    pub name: Arc<str>,
    pub alias: Arc<str>,
    pub keys: Arc<[Key]>,
    /// Positions in the table's own columns.
    pub fetch: Vec<usize>,
    /// Their identities, of use to the planner only.
    pub fetch_ids: Vec<usize>,
    /// Over `fetch`.
    pub filter: Option<Scalar>,
    /// Positions in `fetch`.
    pub output: Vec<usize>,
    /// What joins above ask for. The values name columns of a join's other side by `Column::id`, in a finished plan too.
    pub awaited: Vec<Search>,
    /// The executor fills it in, from `filter` and `awaited`.
    pub pinned: Pinned,
}

impl VirtualScan {
    /// The key at a position in the table.
    pub fn key(&self, column: usize) -> Option<&Key> {
        self.keys.iter().find(|key| key.column == column)
    }

    /// The key with one of `fetch_ids`.
    pub fn key_of(&self, id: usize) -> Option<&Key> {
        self.key(self.fetch[self.fetch_ids.iter().position(|own| *own == id)?])
    }

    pub fn reach(&self, search: &Search) -> Reach {
        let is_narrow = |probe: &Probe| self.key(probe.column).is_some_and(|key| key.reach == Reach::Object);
        if search.0.iter().all(is_narrow) { Reach::Object } else { Reach::Group }
    }
}

/// Each row that a condition passes meets one of these probes.
#[derive(Clone)]
pub struct Search(pub Vec<Probe>);

impl Search {
    pub fn has_parameters(&self) -> bool {
        self.0.iter().any(|probe| probe.value.any(&mut |part| matches!(part, Scalar::Param { .. })))
    }
}

/// Compares a key with a value, or with each element of an array.
#[derive(Clone)]
pub struct Probe {
    /// A position in the table.
    pub column: usize,
    pub kind: ProbeKind,
    pub value: Scalar,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeKind {
    Equal,
    Like,
    Regex,
}
