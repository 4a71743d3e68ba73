//! Plans the steps of a statement that writes more than once (`crate::steps`).
//!
//! Each step is a run of its own, and would compute anew the common table expressions that it reads. So one with several readers
//! becomes a step too: it may be volatile, or skip locked rows.

use super::estimate::Profile;
use super::lock_recheck::add_step_above;
use super::{Rules, run_kind, tree_calls_volatile};
use crate::bind::CteEntry;
use crate::bind::steps::{Declared, Part, placeholder};
use crate::error::Result;
use crate::plan::PlanKind;
use crate::scalar::Scalar;
use crate::steps::{Step, Steps};

fn is_volatile(cte: &CteEntry) -> bool {
    cte.rel.clone().is_some_and(|mut rel| tree_calls_volatile(&mut rel))
}

impl Rules<'_, '_> {
    /// Keeps from being inlined the rows of writes, the join of MERGE, and a volatile query that might run for each written row.
    /// Call it before `choose_inlined`.
    pub(super) fn hold_steps(&mut self) {
        let Declared { parts, has_row_queries, .. } = &self.binder.declared;
        for part in parts {
            let cte = match part {
                Part::Write(cte, _) | Part::Matches(cte) => *cte,
                Part::Query(cte) if *has_row_queries && is_volatile(&self.binder.ctes[*cte]) => *cte,
                Part::Query(_) | Part::Action(_) => continue,
            };
            self.binder.ctes[cte].materialized = Some(true);
        }
    }

    /// `Step::cte` still has the binder's numbers afterwards.
    pub(super) fn run_steps(&mut self) -> Result<Steps> {
        let (parts, mut steps) = (std::mem::take(&mut self.binder.declared.parts), Steps::default());
        if !self.binder.declared.has_row_queries && parts.iter().all(|part| matches!(part, Part::Query(_))) {
            return Ok(steps);
        }

        for part in parts {
            match part {
                Part::Query(cte) => steps.before.extend(self.held_query(cte)?),
                Part::Matches(cte) => {
                    self.binder.ctes[cte].rel.iter_mut().for_each(add_step_above);
                    steps.before.extend(self.held_query(cte)?);
                    steps.first_action = Some(steps.before.len());
                }
                Part::Action(write) => steps.before.push(self.step("action", write)?),
                // The last action of a MERGE in WITH stays behind the others, even if nobody reads it.
                Part::Write(cte, write)
                    if self.binder.ctes[cte].references > 0 || steps.first_action.is_some() =>
                {
                    let step = match self.binder.ctes[cte].references {
                        0 => self.step("action", write)?,
                        _ => self.filling(cte, write)?,
                    };
                    steps.before.push(step);
                    steps.merges.extend(steps.first_action.take().map(|first| first..steps.before.len()));
                }
                Part::Write(cte, write) => {
                    let name = self.binder.ctes[cte].name.clone();
                    steps.after.insert(0, self.step(&name, write)?);
                }
            }
        }
        Ok(steps)
    }

    /// No step is needed for a query that is inlined or unread.
    fn held_query(&mut self, cte: usize) -> Result<Option<Step>> {
        let entry = &mut self.binder.ctes[cte];
        let is_read = entry.references > 0;
        let query = entry.rel.take().filter(|_| is_read);
        query.map(|rel| self.filling(cte, PlanKind::Query(Box::new(rel)))).transpose()
    }

    fn filling(&mut self, cte: usize, kind: PlanKind) -> Result<Step> {
        let (name, columns) = (self.binder.ctes[cte].name.clone(), self.binder.ctes[cte].columns.clone());
        let step = self.step(&name, kind)?;

        let rows = step.kind.source().map_or(1.0, |source| source.rows.max(1.0));
        let own = columns.iter().map(|column| Scalar::column(column.id, column.ty)).collect();
        let profile = Profile::unknown(rows, columns.iter().map(|column| (column.id, column.ty.id)));
        self.cte_profiles.insert(cte, (own, profile));
        let entry = &mut self.binder.ctes[cte];
        (entry.rel, entry.planned) = (Some(placeholder(columns)), true);
        Ok(Step { cte: Some(cte), ..step })
    }

    fn step(&mut self, name: &str, mut kind: PlanKind) -> Result<Step> {
        let first_slot = self.slots.len();
        run_kind(self, &mut kind)?;
        Ok(Step { name: name.into(), kind, cte: None, slots: first_slot..self.slots.len() })
    }
}
