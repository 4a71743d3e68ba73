//! Finds the subtrees of a plan that cells run.

use super::gateway::Gateway;
use super::site::{Site, add_read_ctes};
use super::spread::{FAR_BYTES_MIN, Rival, Spread};
use super::stage::{Stage, Way, operator};
use super::survey::repeats_second_input;
use super::worth::{GROWTH_MAX, bytes};
use crate::plan::{Plan, Rel, RelKind};
use kv::Span;

#[derive(Clone)]
pub enum Part {
    Site(Site),
    Spread(Spread),
}

impl Part {
    /// How cells run `rel`, a part of `plan` that runs once, if that is worth it.
    pub fn of(plan: &Plan, rel: &Rel, gateway: Gateway<'_>) -> Option<Part> {
        // Nothing says where the rows come from that steps leave to one another.
        if !plan.steps.is_empty() {
            return None;
        }

        // A fragment would read all that an operator above it is meant to leave unread.
        if is_cut_short(rel) {
            return None;
        }

        let site = Site::of(plan, rel, gateway);
        let rival = if site.is_some() { Rival::Site } else { Rival::Gateway };
        match Spread::of(plan, rel, gateway, rival) {
            Some(spread) => Some(Part::Spread(spread)),
            None => site.filter(|_| !is_above_spread(plan, rel, gateway)).map(Part::Site),
        }
    }

    /// They cover all that it reads.
    pub fn spans(&self) -> &[Span] {
        match self {
            Part::Site(site) => &site.spans,
            Part::Spread(spread) => &spread.spans,
        }
    }
}

/// Whether a tree reads an index in order for a reader outside of it that takes only the first rows.
fn is_cut_short(rel: &Rel) -> bool {
    match &rel.kind {
        RelKind::Scan(scan) => scan.ordered && scan.first_rows.is_some(),
        RelKind::Limit { limit: Some(_), .. } => false,
        _ => rel.inputs().into_iter().any(is_cut_short),
    }
}

/// Whether `rel` only completes what several cells should compute, as a sort of a few groups does. Little more may cross for that.
fn is_above_spread(plan: &Plan, rel: &Rel, gateway: Gateway<'_>) -> bool {
    let bytes_max = FAR_BYTES_MIN.max(GROWTH_MAX * bytes(rel));
    let mut below = rel;
    while let [input] = below.inputs()[..] {
        let may_cross = gateway.exchanges.are_forced() || bytes(input) <= bytes_max;
        if may_cross && Spread::of(plan, input, gateway, Rival::Site).is_some() {
            return true;
        }
        below = input;
    }
    false
}

/// All of them, each with its top.
pub fn parts<'p>(plan: &'p Plan, gateway: Gateway<'_>) -> Vec<(&'p Rel, Part)> {
    let mut pending: Vec<&Rel> = plan.slots.iter().map(|slot| &slot.rel).chain(plan.kind.source()).collect();
    let (mut found, mut visited_ctes) = (Vec::new(), Vec::new());

    while let Some(rel) = pending.pop() {
        if let Some(part) = Part::of(plan, rel, gateway) {
            if let Part::Spread(spread) = &part {
                add_broadcasts(rel, &spread.stage, &mut pending);
            }
            found.push((rel, part));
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

/// The gateway computes them, and may have cells run parts of them in turn.
fn add_broadcasts<'p>(top: &'p Rel, stage: &Stage, out: &mut Vec<&'p Rel>) {
    for input in &stage.inputs {
        match &input.way {
            Way::Broadcast => out.extend(operator(top, input.top)),
            Way::Shuffle { from, .. } => add_broadcasts(top, from, out),
        }
    }
}
