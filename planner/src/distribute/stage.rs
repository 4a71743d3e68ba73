//! A stage: operators that run together in each slice of one cut, and the exchanges that bring them rows from elsewhere.
//!
//! Running a stage once for each slice, and taking all results together, gives the rows that one run over everything gives.

use super::cut::{Cut, Share, Slice, narrow_to_region, reads_in};
use super::site::fold;
use crate::eval::Env;
use crate::plan::{Cte, Rel, RelKind};
use crate::rules::for_each_scalar_mut;
use crate::scalar::Scalar;

/// Operators are named by `Rel::number`.
#[derive(Clone)]
pub struct Stage {
    pub cut: Cut,
    /// The scans that read one slice. All others read everything.
    pub(super) narrowed: Vec<u32>,
    pub inputs: Vec<Input>,
    /// How the rows of its joins and groups come together.
    pub methods: Vec<(u32, Method)>,
}

/// A subtree that does not run in the stage.
#[derive(Clone)]
pub struct Input {
    pub top: u32,
    pub way: Way,
}

#[derive(Clone)]
pub enum Way {
    /// The gateway computes it once, and each fragment carries all rows.
    Broadcast,
    /// Another stage computes it, and each fragment fetches the rows whose keys hash to its partition.
    Shuffle { keys: Vec<Scalar>, from: Box<Stage> },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Method {
    Colocated,
    Broadcast,
    Shuffle,
}

/// The rows of broadcasts as constants, by the top of each.
pub type Broadcasts = Vec<(u32, Vec<Vec<Scalar>>)>;

/// The operator of a tree that has this number.
pub fn operator(tree: &Rel, number: u32) -> Option<&Rel> {
    if tree.number == number {
        return Some(tree);
    }
    tree.inputs().into_iter().find_map(|input| operator(input, number))
}

impl Stage {
    pub(super) fn over(cut: Cut) -> Stage {
        Stage { cut, narrowed: Vec::new(), inputs: Vec::new(), methods: Vec::new() }
    }

    /// Takes in a stage whose cut is like its own.
    pub(super) fn absorb(&mut self, other: Stage) {
        if let (Cut::Regions(homes), Cut::Regions(others)) = (&mut self.cut, other.cut) {
            let further: Vec<_> = others.into_iter().filter(|home| !homes.contains(home)).collect();
            homes.extend(further);
        }
        self.narrowed.extend(other.narrowed);
        self.inputs.extend(other.inputs);
        self.methods.extend(other.methods);
    }

    pub(super) fn shuffles(&self) -> impl Iterator<Item = &Input> {
        self.inputs.iter().filter(|input| matches!(input.way, Way::Shuffle { .. }))
    }

    /// Whether a slice can have rows in this execution. `top` is that of the stage.
    pub fn may_have_rows(&self, top: &Rel, slice: &Slice, env: &Env<'_>) -> bool {
        let reads = |number: &u32| match operator(top, *number).map(|rel| &rel.kind) {
            Some(RelKind::Scan(scan)) => {
                scan.all_spans().any(|span| reads_in(span, &slice.home.region, env) != Some(false))
            }
            _ => true,
        };
        !matches!(slice.share, Share::Region) || self.narrowed.iter().any(reads)
    }

    /// The tree of one slice, which reads each shuffle as a common table expression. `None`: a span cannot be narrowed.
    pub fn tree(
        &self,
        top: &Rel,
        slice: &Slice,
        broadcasts: &Broadcasts,
        env: &Env<'_>,
    ) -> Option<(Vec<Cte>, Rel)> {
        let mut tree = top.clone();
        for_each_scalar_mut(&mut tree, &mut |scalar| fold(scalar, env));
        self.detach(&mut tree, slice, broadcasts, env)?;

        let received = self.shuffles().map(|input| {
            let columns = operator(top, input.top)?.columns.clone();
            Some(Cte { name: "".into(), rel: Rel::new(RelKind::Values(Vec::new()), columns) })
        });
        Some((received.collect::<Option<_>>()?, tree))
    }

    fn detach(&self, rel: &mut Rel, slice: &Slice, broadcasts: &Broadcasts, env: &Env<'_>) -> Option<()> {
        let number = rel.number;
        if self.inputs.iter().any(|input| input.top == number) {
            rel.kind = match self.shuffles().position(|input| input.top == number) {
                Some(cte) => RelKind::CteScan { cte, fetch: (0..rel.columns.len()).collect() },
                None => RelKind::Values(broadcasts.iter().find(|(top, _)| *top == number)?.1.clone()),
            };
            rel.number = 0; // it is counted where it is computed
            return Some(());
        }

        if let RelKind::Scan(scan) = &mut rel.kind
            && self.narrowed.contains(&number)
        {
            return scan.all_spans_mut().try_for_each(|span| match (&self.cut, &slice.share) {
                (Cut::Keys(_, cut), Share::Keys { low, high }) => {
                    cut.narrow(span, low.as_ref(), high.as_ref())
                }
                (Cut::Regions(_), Share::Region) => narrow_to_region(span, &slice.home.region, env),
                (Cut::Whole(_), Share::All) => Some(()),
                _ => None,
            });
        }
        rel.inputs_mut().into_iter().try_for_each(|input| self.detach(input, slice, broadcasts, env))
    }
}
