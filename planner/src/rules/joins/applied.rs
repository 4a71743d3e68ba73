//! Joins a leaf that cannot be looked up by running it as a subplan for each left row. That keeps the left order, and reads the left
//! side only once.
//!
//! The keys go down into the subplan if an index then serves them, as below a grouped view. Otherwise the leaf does not depend on the
//! left row, and `hold_repeated` lets it be read once.

use super::Set;
use super::flatten::equality;
use super::graph::{Graph, Link};
use super::readings::{is_plain_reading, may_ask, reads_table};
use crate::plan::*;
use crate::rules::estimate::cost::{self, Input};
use crate::rules::push_down_filter::{is_made_safely, push_down};
use crate::rules::split_or::cannot_fail;
use crate::rules::{Rules, hold_repeated, is_volatile, used_by, wrap};
use crate::scalar::Scalar;
use datum::TypeId;

/// A subplan that searches takes no more than this share of the time for the whole leaf.
const SEARCHING_SHARE_MAX: f64 = 0.5;
/// More left rows get subplans only where few of them will be taken. If they are many more than expected, each costs a round trip.
const LEFT_ROWS_MAX: f64 = 200.0;

/// What a leaf takes as a subplan.
#[derive(Clone, Copy)]
pub struct Subplan {
    /// The keys go down to an index.
    pub searches: bool,
    pub once_ns: f64,
    pub row_ns: f64,
}

impl Rules<'_, '_> {
    /// `None`: the leaf cannot run as a subplan.
    pub(super) fn subplan(&mut self, graph: &Graph, link: &Link<'_>, right: Set) -> Option<Subplan> {
        let leaf = graph.only(right)?;
        let conditions =
            link.keys.iter().flat_map(|key| [key.left, key.right]).chain(link.residual.iter().copied());
        if link.null_aware
            || link.kind == JoinKind::Full
            || !self.methods.nested_loop
            || conditions.into_iter().any(is_volatile)
            || !is_plain_reading(&leaf.rel)
        {
            return None;
        }

        let whole_ns = leaf.input.cost.total_ns;
        if !matches!(leaf.rel.kind, RelKind::Scan(_)) && !link.keys.is_empty() && self.subplans_left > 0 {
            self.subplans_left -= 1;
            let searching = self.searching(leaf.rel.clone(), link);
            let row_ns = self.input(&searching).cost.total_ns;
            if row_ns <= whole_ns * SEARCHING_SHARE_MAX {
                return Some(Subplan { searches: true, once_ns: 0.0, row_ns });
            }
        }

        let (once_ns, again_ns) =
            if hold_repeated::reads(&leaf.rel) { (whole_ns, 0.0) } else { (0.0, whole_ns) };
        Some(Subplan { searches: false, once_ns, row_ns: again_ns + cost::sifted_ns(leaf.input.rows) })
    }

    /// The cost of a subplan that searches, for a few left rows that cannot be read twice. Others ask in batches (`reduce_groups`).
    pub(super) fn applied_to_few(
        &mut self,
        graph: &Graph,
        (left, right): (Set, Set),
        outer: &Input,
    ) -> Option<Cost> {
        let leaf = graph.only(right)?;
        if outer.rows > LEFT_ROWS_MAX
            || matches!(leaf.rel.kind, RelKind::Scan(_))
            || leaf.input.cost.total_ns < outer.rows * cost::SUBPLAN_NS
            || !reads_table(&leaf.rel)
            || super::members(left).all(|at| may_ask(&graph.leaves[at].rel))
        {
            return None;
        }

        let subplan =
            self.subplan(graph, &graph.link(left, right), right).filter(|subplan| subplan.searches)?;
        let total_ns = outer.cost.total_ns + outer.rows * (cost::SUBPLAN_NS + subplan.row_ns);
        Some(Cost { total_ns, ..outer.cost })
    }

    /// The join as an `Apply` with so many rows.
    pub(super) fn apply(&mut self, left: Rel, right: Rel, link: &Link<'_>, searches: bool, rows: f64) -> Rel {
        let subplan = match searches {
            true => self.searching(right, link),
            false => {
                let keys = link.keys.iter().map(|key| equality(key.swapped().owned()));
                Rel {
                    rows: (rows / left.rows).max(1.0),
                    ..wrap(right, keys.chain(link.residual.iter().copied().cloned()).collect())
                }
            }
        };

        let mut columns = left.columns.clone();
        if !matches!(link.kind, JoinKind::Semi | JoinKind::Anti) {
            columns.extend(subplan.columns.iter().cloned());
            let kind = ApplyKind::Lateral { left: link.kind == JoinKind::Left, on: None };
            return Rel { rows, ..Rel::new(repeated(left, subplan, kind), columns) };
        }

        let found =
            Column { id: self.binder.fresh(), name: "exists".into(), ty: TypeId::BOOL.plain(), source: None };
        let is_found = Scalar::column(found.id, found.ty);
        let test = if link.kind == JoinKind::Semi { is_found } else { Scalar::Not(Box::new(is_found)) };
        self.needed.insert(found.id);
        columns.push(found);
        let tested = Rel { rows: left.rows, ..Rel::new(repeated(left, subplan, ApplyKind::Exists), columns) };
        Rel { rows, ..wrap(tested, vec![test]) }
    }

    /// A leaf with the join's conditions, of which the keys go as far down as they safely can.
    fn searching(&mut self, leaf: Rel, link: &Link<'_>) -> Rel {
        let (mut down, mut above) = (Vec::new(), Vec::new());
        for key in &link.keys {
            let is_safe =
                cannot_fail(key.right) && used_by(key.right).into_iter().all(|id| is_made_safely(&leaf, id));
            let side = if is_safe { &mut down } else { &mut above };
            side.push(equality(key.swapped().owned()));
        }
        above.extend(link.residual.iter().copied().cloned());

        let reductions = std::mem::take(&mut self.reductions_left);
        let (searching, _) = self.order_joins(wrap(push_down(leaf, down), above));
        self.reductions_left = reductions;
        searching
    }
}

fn repeated(mut input: Rel, subplan: Rel, kind: ApplyKind) -> RelKind {
    // What a subplan holds must not hang on statistics, which may be stale.
    input.rows = input.rows.max(2.0);
    RelKind::Apply(Box::new(Apply { input, subplan, kind, guard: None }))
}
