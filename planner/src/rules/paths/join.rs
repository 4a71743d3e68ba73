//! The paths of a join whose method has been chosen. Look-ups keep the order of their left side, and a hash join yields rows while it
//! reads its probe side.

use super::shell::Shell;
use crate::bind::same::same;
use crate::plan::*;
use crate::rules::estimate::cost;
use crate::rules::goal::{Goal, Wanted, ordered_column};
use crate::rules::path::Path;
use crate::rules::{Rules, ids, used_by};

/// The goal for the left side of a join that keeps its order.
fn of_left(goal: &Goal, join: &Join) -> Goal {
    if !goal.may_stop() {
        return Goal::default();
    }
    let right = ids(&join.right);
    let over_left = |key: &SortKey| {
        if used_by(&key.expr).is_disjoint(&right) {
            return Some(key.clone());
        }
        let is_it = |equal: &&JoinKey| same(&equal.right, &key.expr) && ordered_column(&equal.left).is_some();
        let equal = join.on.iter().find(is_it).filter(|_| join.kind == JoinKind::Inner)?;
        Some(SortKey { expr: equal.left.clone(), ..*key })
    };
    goal.with_order(goal.order.iter().map_while(over_left).collect())
}

impl Rules<'_, '_> {
    pub(super) fn join_paths(&mut self, mut rel: Rel, goal: &Goal) -> Vec<Path> {
        let RelKind::Join(join) = &mut rel.kind else { return vec![self.plain_path(rel)] };
        let sifts = join.kind != JoinKind::Left;

        if join.strategy == JoinStrategy::Lookup {
            let below = of_left(goal, join);
            if let Some(partitions_ns) = self.choose_right(join) {
                let access = cost::lookup_access(join, &self.tables);
                let (shell, left) = Shell::open(rel, 0);
                let below = below.scaled(&shell.rel, &left);
                return shell.around_each(self.paths(left, &below), |price, rows| {
                    let joined = match &access {
                        Some(access) => price.looked_up(access, rows),
                        None => price.applied(partitions_ns, rows),
                    };
                    if sifts { joined.sifted(rows / price.rows) } else { joined }
                });
            }
        }

        let Some(probed) = join.streamed_side() else { return vec![self.plain_path(rel)] };
        let place = rel.inputs_mut().swap_remove(1 - probed);
        let Path { plan, price: build } =
            self.best_path(std::mem::replace(place, Rel::one_row()), Wanted::All);
        *place = plan;

        let (shell, probe) = Shell::open(rel, probed);
        let below = goal.with_order(Vec::new()).scaled(&shell.rel, &probe);
        shell.around_each(self.paths(probe, &below), |price, rows| {
            let joined = price.probed(&build, rows);
            if sifts { joined.sifted(rows / price.rows) } else { joined }
        })
    }

    /// Chooses the indexes of the right side of a lookup join. Returns the time for one left row if that side is no single scan.
    /// `None`: no index serves the look-ups, and the join has got another strategy.
    fn choose_right(&mut self, join: &mut Join) -> Option<f64> {
        if matches!(join.right.kind, RelKind::Scan(_)) {
            return self.choose_look_up(join).then_some(0.0);
        }

        // `expand_partitions` has given partitions the conditions of their look-ups.
        let path = self.best_path(std::mem::replace(&mut join.right, Rel::one_row()), Wanted::All);
        join.right = path.plan;
        Some(path.price.total_ns)
    }
}
