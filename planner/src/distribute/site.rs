//! Finds the operators of a plan that are the tops of fragments.

use super::fragment::Fragment;
use super::survey::{Survey, has_portable_scalars, repeats_second_input};
use super::worth::is_worth_sending;
use crate::eval::Env;
use crate::plan::{Cte, Plan, Rel, RelKind, SlotKind};
use crate::program::with_values;
use crate::rules::{for_each_rel_mut, for_each_scalar_mut};
use crate::scalar::Scalar;
use catalog::DatabaseDescriptor;
use datum::{Datum, TypeId};
use kv::{DomicileId, Span};

/// Where a plan runs.
#[derive(Clone, Copy)]
pub struct Gateway<'a> {
    pub region: &'a str,
    pub database: &'a DatabaseDescriptor,
}

/// Where a subtree runs instead.
#[derive(Clone, Debug, PartialEq)]
pub struct Site {
    pub region: String,
    /// One that is at home there.
    pub domicile: DomicileId,
    /// They cover all that it reads.
    pub spans: Vec<Span>,
    /// The common table expressions that go with it, each after those that it reads.
    ctes: Vec<usize>,
    may_spill: bool,
    /// A fragment answers only when it is complete, so it must know that its reader stops there.
    wants_one_row: bool,
}

impl Site {
    /// The site of `rel`, a part of `plan` that runs once, if it is worth sending.
    pub fn of(plan: &Plan, rel: &Rel, gateway: Gateway<'_>) -> Option<Site> {
        // The gateway computes a select list row by row, and with the session's functions.
        if gateway.database.regions.is_empty() || matches!(rel.kind, RelKind::Project { .. }) {
            return None;
        }
        // Nothing says where the rows come from that steps leave to one another.
        if !plan.steps.is_empty() {
            return None;
        }
        let survey = Survey::of(plan, rel, gateway.database)?;
        let (region, domicile) = survey.home.filter(|(region, _)| *region != gateway.region)?;

        // Two evaluations of a common table expression might differ.
        let readers: usize = trees(plan).map(|tree| count_readers(tree, &survey.ctes)).sum();
        if readers != survey.cte_scans
            || !is_worth_sending(plan, rel, gateway.database)
            || plan.reads_by_residency_policy()
        {
            return None;
        }

        let mut reads_slots = false;
        for tree in survey.ctes.iter().map(|cte| &plan.ctes[*cte].rel).chain([rel]) {
            let mut tree = tree.clone();
            if !has_portable_scalars(&mut tree, 0) {
                return None;
            }
            for_each_scalar_mut(&mut tree, &mut |scalar| {
                reads_slots |= scalar.any(&mut |part| matches!(part, Scalar::Slot { .. }))
            });
        }

        // The value of a slot may come from a region whose rows no other disk may hold.
        let may_spill = !(gateway.database.restricted && reads_slots);
        Some(Site {
            region: region.to_owned(),
            domicile,
            spans: survey.spans,
            ctes: survey.ctes,
            may_spill,
            wants_one_row: decides_exists(plan, rel),
        })
    }

    /// The fragment of one execution. `plan` and `rel` are those that the site was found for.
    pub fn fragment(&self, plan: &Plan, rel: &Rel, env: &Env<'_>) -> Fragment {
        let detached = |rel: &Rel| {
            let mut rel = rel.clone();
            for_each_scalar_mut(&mut rel, &mut |scalar| fold(scalar, env));
            for_each_rel_mut(&mut rel, &mut |rel| {
                if let RelKind::CteScan { cte, .. } = &mut rel.kind {
                    *cte = self.ctes.iter().position(|sent| sent == cte).expect("the survey has met it");
                }
            });
            rel
        };

        let ctes = self.ctes.iter().map(|cte| &plan.ctes[*cte]);
        Fragment {
            region: self.region.clone(),
            may_spill: self.may_spill,
            ctes: ctes.map(|cte| Cte { name: cte.name.clone(), rel: detached(&cte.rel) }).collect(),
            rel: if self.wants_one_row { first_row(detached(rel)) } else { detached(rel) },
            settings: env.ctx.clone(),
        }
    }
}

/// The tops of all fragments of a plan.
pub fn sites<'p>(plan: &'p Plan, gateway: Gateway<'_>) -> Vec<(&'p Rel, Site)> {
    let mut pending: Vec<&Rel> = plan.slots.iter().map(|slot| &slot.rel).chain(plan.kind.source()).collect();
    let (mut found, mut visited_ctes) = (Vec::new(), Vec::new());

    while let Some(rel) = pending.pop() {
        if let Some(site) = Site::of(plan, rel, gateway) {
            found.push((rel, site));
            continue;
        }

        // What runs again and again stays here, but a common table expression that it reads is computed once.
        let (mut inputs, mut ctes) = (rel.inputs(), Vec::new());
        if let RelKind::CteScan { cte, .. } = rel.kind {
            ctes.push(cte);
        } else if repeats_second_input(rel) || matches!(rel.kind, RelKind::Recursive { .. }) {
            inputs.pop().into_iter().for_each(|repeated| add_read_ctes(repeated, &mut ctes));
        }

        for cte in ctes {
            if !visited_ctes.contains(&cte) {
                visited_ctes.push(cte);
                inputs.push(&plan.ctes[cte].rel);
            }
        }
        pending.extend(inputs.into_iter().rev());
    }
    found
}

/// Whether `rel` is the body of an uncorrelated EXISTS, but for its select list.
fn decides_exists(plan: &Plan, rel: &Rel) -> bool {
    plan.slots.iter().filter(|slot| slot.kind == SlotKind::Exists).any(|slot| {
        let mut body = &slot.rel;
        while let RelKind::Project { input, .. } = &body.kind {
            body = input;
        }
        std::ptr::eq(body, rel)
    })
}

fn first_row(rel: Rel) -> Rel {
    let (columns, limit) = (rel.columns.clone(), Some(Scalar::constant(Datum::Int8(1), TypeId::INT8)));
    Rel::new(RelKind::Limit { input: Box::new(rel), limit, offset: None, ties: Vec::new() }, columns)
}

/// Adds the numbers of the common table expressions that a tree reads, once for each reader.
fn add_read_ctes(rel: &Rel, out: &mut Vec<usize>) {
    if let RelKind::CteScan { cte, .. } = rel.kind {
        out.push(cte);
    }
    rel.inputs().into_iter().for_each(|input| add_read_ctes(input, out));
}

fn count_readers(tree: &Rel, ctes: &[usize]) -> usize {
    let mut read = Vec::new();
    add_read_ctes(tree, &mut read);
    read.iter().filter(|cte| ctes.contains(cte)).count()
}

fn trees(plan: &Plan) -> impl Iterator<Item = &Rel> {
    plan.slots
        .iter()
        .map(|slot| &slot.rel)
        .chain(plan.ctes.iter().map(|cte| &cte.rel))
        .chain(plan.kind.source())
}

/// Replaces by its value what depends neither on a row nor on an outer row.
fn fold(scalar: &mut Scalar, env: &Env<'_>) {
    if scalar.any(&mut |part| matches!(part, Scalar::Outer { .. })) {
        scalar.for_each_child_mut(&mut |child| fold(child, env));
    } else {
        with_values(scalar, env);
    }
}
