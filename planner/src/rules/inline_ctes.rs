//! Makes common table expressions part of their readers.
//!
//! That is done for one that is read once and was not asked to be materialised. It must be done for one that depends on an
//! outer row or on the round of a recursion, because the others are computed once for the whole statement.
//!
//! A volatile one yields the same rows whatever its reader asks for. It stands behind a fence that no condition passes, and so
//! still computes only the rows that are fetched. If its reader may run more than once, it is materialised.

use super::{
    Rules, for_each_rel_mut, free_columns, ids, is_correlated, node_scalars_mut, tree_calls_volatile,
};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::plan::{Column, JoinKind, Rel, RelKind};
use crate::scalar::{Scalar, SubqueryKind};
use datum::{Datum, TypeId};
use std::collections::HashMap;

/// Most operators in all copies of one common table expression. A chain of them can double at each step.
const COPIED_OPERATORS_MAX: usize = 2_000;
/// So many may become part of one another. The next is materialised, which keeps the plan of a long chain shallow.
const CHAINED_MAX: usize = 100;

/// A common table expression that becomes part of its readers.
pub(super) struct Inlined {
    /// Unless it is correlated, it may still read others that are inlined. So a chain is put together only once.
    rel: Rel,
    is_correlated: bool,
    is_volatile: bool,
    /// The longest chain of inlined ones that ends in it.
    chained: usize,
}

/// The common table expressions that a tree reads itself.
fn read_by(rel: &mut Rel) -> Vec<usize> {
    let mut read = Vec::new();
    for_each_rel_mut(rel, &mut |r| {
        if let RelKind::CteScan { cte, .. } = r.kind {
            read.push(cte);
        }
    });
    read
}

/// `OFFSET 0`, which no rule passes.
fn fence(rel: Rel) -> Rel {
    let (columns, offset) = (rel.columns.clone(), Some(Scalar::constant(Datum::Int8(0), TypeId::INT8)));
    Rel::new(RelKind::Limit { input: Box::new(rel), limit: None, offset, ties: Vec::new() }, columns)
}

impl Rules<'_, '_> {
    /// Decides which are inlined. Each reads only earlier ones.
    pub(super) fn choose_inlined(&mut self) -> Result<()> {
        for cte in 0..self.binder.ctes.len() {
            let Some(mut rel) = self.binder.ctes[cte].rel.take() else { continue };
            let is_volatile = tree_calls_volatile(&mut rel);
            let read = read_by(&mut rel);
            let chained =
                1 + read.iter().filter_map(|read| Some(self.inlined.get(read)?.chained)).max().unwrap_or(0);

            // The columns that a correlated one names may be this one's own.
            if self.may_be_correlated(&mut rel) {
                self.hold_volatile(&mut rel);
                self.inline_ctes(&mut rel);
            }
            let is_correlated = is_correlated(&mut rel);

            let entry = &self.binder.ctes[cte];
            let is_read_once = entry.references == 1 && entry.materialized != Some(true);
            if is_correlated || is_read_once && chained <= CHAINED_MAX {
                check_copies(&mut rel, &entry.name, entry.references)?;
                self.inlined.insert(cte, Inlined { rel, is_correlated, is_volatile, chained });
            } else {
                self.materialise(cte, rel);
            }
        }
        Ok(())
    }

    fn materialise(&mut self, cte: usize, mut rel: Rel) {
        self.inline_ctes(&mut rel);
        self.binder.ctes[cte].rel = Some(rel);
    }

    fn may_be_correlated(&self, rel: &mut Rel) -> bool {
        let is_marked = |cte: &usize| self.inlined.get(cte).is_some_and(|inlined| inlined.is_correlated);
        read_by(rel).iter().any(is_marked) || is_correlated(rel)
    }

    /// Materialises the volatile ones that a tree reads, also by way of others.
    fn hold_volatile(&mut self, rel: &mut Rel) {
        let mut pending = read_by(rel);
        while let Some(cte) = pending.pop() {
            let Some(inlined) = self.inlined.get_mut(&cte).filter(|inlined| !inlined.is_correlated) else {
                continue;
            };
            if !inlined.is_volatile {
                pending.extend(read_by(&mut inlined.rel));
            } else if let Some(inlined) = self.inlined.remove(&cte) {
                self.materialise(cte, inlined.rel);
            }
        }
    }

    /// Calls `hold_volatile` for the parts of one operator that run again for each row or round.
    fn hold_volatile_in_loops(&mut self, rel: &mut Rel) {
        match &mut rel.kind {
            RelKind::Recursive { step, .. } => self.hold_volatile(step),
            RelKind::Join(join) => {
                let is_subplan =
                    join.kind == JoinKind::Left && join.residual.iter().any(Scalar::has_subquery);
                if is_subplan || !free_columns(&join.right).is_disjoint(&ids(&join.left)) {
                    self.hold_volatile(&mut join.right);
                }
            }
            _ => {}
        }

        for scalar in node_scalars_mut(rel) {
            scalar.transform(&mut |part| {
                let Scalar::Subquery(sub) = part else { return };
                let compares_rows =
                    matches!(&sub.kind, SubqueryKind::Quantified { right, .. } if right.len() > 1);
                if compares_rows || self.may_be_correlated(&mut sub.rel) {
                    self.hold_volatile(&mut sub.rel);
                }
            });
        }
    }

    pub(super) fn inline_ctes(&mut self, rel: &mut Rel) {
        if self.inlined.is_empty() || !read_by(rel).iter().any(|cte| self.inlined.contains_key(cte)) {
            return;
        }
        for_each_rel_mut(rel, &mut |r| self.hold_volatile_in_loops(r));

        for_each_rel_mut(rel, &mut |r| {
            let RelKind::CteScan { cte, fetch } = &r.kind else { return };
            let Some(inlined) = self.inlined.get(cte) else { return };
            let mut inner =
                if inlined.is_volatile { fence(inlined.rel.clone()) } else { inlined.rel.clone() };
            self.renumber(&mut inner);
            self.inline_ctes(&mut inner);

            let shown = r.columns.iter().zip(fetch).map(|(column, i)| {
                let own = &inner.columns[*i];
                (Column { source: own.source, ..column.clone() }, Scalar::column(own.id, own.ty))
            });
            let shown = shown.collect();
            *r = inner.project(vec![], shown);
        });
    }

    /// Gives new identities to the columns and subqueries of a copied tree, so that it can stand beside the original.
    pub(super) fn renumber(&mut self, rel: &mut Rel) {
        let mut new = HashMap::new();
        for_each_rel_mut(rel, &mut |r| {
            let mut renew = |id: &mut usize| *id = *new.entry(*id).or_insert_with(|| self.binder.fresh());
            r.columns.iter_mut().for_each(|c| renew(&mut c.id));
            match &mut r.kind {
                RelKind::Scan(s) => s.fetch_ids.iter_mut().for_each(&mut renew),
                RelKind::VirtualScan(s) => s.fetch_ids.iter_mut().for_each(&mut renew),
                _ => {}
            }
            for e in node_scalars_mut(r) {
                e.transform(&mut |s| {
                    if let Scalar::Subquery(sub) = s {
                        renew(&mut sub.id);
                    }
                });
            }
        });
        rename_uses(rel, &new);
    }
}

/// Lets the expressions of a tree name other columns.
pub(super) fn rename_uses(rel: &mut Rel, new: &HashMap<usize, usize>) {
    for_each_rel_mut(rel, &mut |r| node_scalars_mut(r).into_iter().for_each(|e| rename(e, new)));
}

fn rename(e: &mut Scalar, new: &HashMap<usize, usize>) {
    e.transform(&mut |s| match s {
        Scalar::Column { index, .. } => *index = new.get(index).copied().unwrap_or(*index),
        Scalar::Subquery(sub) => {
            if let SubqueryKind::Quantified { right, .. } = &mut sub.kind {
                right.iter_mut().for_each(|e| rename(e, new));
            }
        }
        _ => {}
    });
}

/// Checks that each reader may have a copy of its own.
fn check_copies(rel: &mut Rel, name: &str, readers: usize) -> Result<()> {
    if readers < 2 {
        return Ok(());
    }
    if tree_calls_volatile(rel) {
        let what = format!("reading the correlated, volatile WITH query \"{name}\" more than once");
        return Err(
            PlanError::not_supported(what).with_hint("Compute the volatile value in the outer query.")
        );
    }

    let mut operators = 0;
    for_each_rel_mut(rel, &mut |_| operators += readers);
    if operators > COPIED_OPERATORS_MAX {
        let what = format!(
            "correlated WITH query \"{name}\" needs {operators} operators, more than {COPIED_OPERATORS_MAX}"
        );
        return Err(
            PlanError::new(PlanErrorKind::StatementTooComplex(what)).with_hint("Read it fewer times.")
        );
    }
    Ok(())
}
