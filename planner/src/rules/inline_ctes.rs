//! Makes common table expressions part of their readers.
//!
//! That is done for one that is read once and was not asked to be materialised. It must be done for one that depends on an
//! outer row or on the round of a recursion, because the others are computed once for the whole statement.

use super::{Rules, for_each_rel_mut, is_correlated, node_scalars_mut, tree_calls_volatile};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::plan::{Column, Rel, RelKind};
use crate::scalar::{Scalar, SubqueryKind};
use std::collections::HashMap;

/// Most operators in all copies of one common table expression. A chain of them can double at each step.
const COPIED_OPERATORS_MAX: usize = 2_000;

impl Rules<'_, '_> {
    /// Decides which are inlined. Each reads only earlier ones.
    pub(super) fn choose_inlined(&mut self) -> Result<()> {
        for cte in 0..self.binder.ctes.len() {
            let Some(mut rel) = self.binder.ctes[cte].rel.take() else { continue };
            self.inline_ctes(&mut rel);

            let entry = &mut self.binder.ctes[cte];
            if (entry.references == 1 && entry.materialized != Some(true)) || is_correlated(&mut rel) {
                check_copies(&mut rel, &entry.name, entry.references)?;
                self.inlined.insert(cte, rel);
            } else {
                entry.rel = Some(rel);
            }
        }
        Ok(())
    }

    pub(super) fn inline_ctes(&mut self, rel: &mut Rel) {
        for_each_rel_mut(rel, &mut |r| {
            let RelKind::CteScan { cte, fetch } = &r.kind else { return };
            let Some(mut inner) = self.inlined.get(cte).cloned() else { return };
            self.renumber(&mut inner);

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
        for_each_rel_mut(rel, &mut |r| node_scalars_mut(r).into_iter().for_each(|e| rename(e, &new)));
    }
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
