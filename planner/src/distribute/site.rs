//! A subtree whose tables all live in one other region, and which one cell there runs as a whole.

use super::cut::Home;
use super::fragment::{Delivery, Fragment};
use super::gateway::Gateway;
use super::survey::{Survey, has_portable_scalars};
use super::worth::is_worth_sending;
use crate::eval::Env;
use crate::plan::{Cte, Plan, Rel, RelKind, SlotKind};
use crate::program::with_values;
use crate::rules::{for_each_rel_mut, for_each_scalar_mut};
use crate::scalar::Scalar;
use catalog::DatabaseDescriptor;
use kv::{DomicileId, Span};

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
    pub(super) fn of(plan: &Plan, rel: &Rel, gateway: Gateway<'_>) -> Option<Site> {
        // The gateway computes a select list row by row, and with the session's functions.
        if gateway.database.regions.is_empty() || matches!(rel.kind, RelKind::Project { .. }) {
            return None;
        }
        let survey = Survey::of(plan, rel, gateway.database)?;
        let (region, domicile) = survey.home.filter(|(region, _)| *region != gateway.region)?;

        // Two evaluations of a common table expression might differ.
        let readers: usize = trees(plan).map(|tree| count_readers(tree, &survey.ctes)).sum();
        if readers != survey.cte_scans || !is_worth_sending(plan, rel, gateway.database) {
            return None;
        }

        let sent = survey.ctes.iter().map(|cte| &plan.ctes[*cte].rel).chain([rel]);
        let may_spill = Values::of(plan, sent)?.may_spill(gateway.database);
        Some(Site {
            region: region.to_owned(),
            domicile,
            spans: survey.spans,
            ctes: survey.ctes,
            may_spill,
            wants_one_row: decides_exists(plan, rel),
        })
    }

    /// For a tree that reads within `span`, and no common table expression.
    pub(super) fn at(home: &Home, span: Span, may_spill: bool) -> Site {
        let (region, domicile) = (home.region.clone(), home.domicile);
        Site { region, domicile, spans: vec![span], ctes: Vec::new(), may_spill, wants_one_row: false }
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
            rel: if self.wants_one_row { detached(rel).first_row() } else { detached(rel) },
            settings: env.ctx.clone(),
            delivery: Delivery::default(),
        }
    }
}

/// What the expressions of fragments bring along from the gateway.
pub(super) struct Values {
    reads_slots: bool,
}

impl Values {
    /// `None`: a cell cannot evaluate the trees, or a residency policy has not been asked about the way of a value.
    pub fn of<'p>(plan: &Plan, trees: impl IntoIterator<Item = &'p Rel>) -> Option<Values> {
        let mut reads_slots = false;
        for tree in trees {
            let mut tree = tree.clone();
            if !has_portable_scalars(&mut tree, 0) {
                return None;
            }
            for_each_scalar_mut(&mut tree, &mut |scalar| {
                reads_slots |= scalar.any(&mut |part| matches!(part, Scalar::Slot { .. }))
            });
        }
        (!reads_slots || !plan.reads_by_residency_policy()).then_some(Values { reads_slots })
    }

    /// The value of a slot may come from a region whose rows no other disk may hold.
    pub fn may_spill(&self, database: &DatabaseDescriptor) -> bool {
        !(database.confines_any() && self.reads_slots)
    }
}

/// Whether `rel` is the body of an uncorrelated EXISTS, but for its select list.
pub(super) fn decides_exists(plan: &Plan, rel: &Rel) -> bool {
    plan.slots.iter().filter(|slot| slot.kind == SlotKind::Exists).any(|slot| {
        let mut body = &slot.rel;
        while let RelKind::Project { input, .. } = &body.kind {
            body = input;
        }
        std::ptr::eq(body, rel)
    })
}

/// Adds the numbers of the common table expressions that a tree reads, once for each reader.
pub(super) fn add_read_ctes(rel: &Rel, out: &mut Vec<usize>) {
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
pub(super) fn fold(scalar: &mut Scalar, env: &Env<'_>) {
    if scalar.any(&mut |part| matches!(part, Scalar::Outer { .. })) {
        scalar.for_each_child_mut(&mut |child| fold(child, env));
    } else {
        with_values(scalar, env);
    }
}
