//! A subtree that runs as a fragment for each slice of its rows, and what the gateway does with their results.

use super::cut::Cut;
use super::gateway::{Exchanges, Gateway};
use super::site::{Values, decides_exists};
use super::slicing::{Slicing, grouping, has_order};
use super::stage::{Method, Stage, Way, operator};
use super::survey::{domiciles_of, repeats_second_input, scans};
use super::worth::{GROWTH_MAX, RESULT_BYTES_MAX, bytes, exceeds_programs, pulled_bytes};
use crate::plan::{Plan, Rel, RelKind};
use crate::scalar::Scalar;
use datum::{Datum, TypeId};
use kv::{Span, key};

/// The gateway pulls so few bytes faster than it sets up fragments, from another region and from its own.
pub(super) const FAR_BYTES_MIN: f64 = (256 << 10) as f64;
const NEAR_BYTES_MIN: f64 = (2 << 20) as f64;
/// Within a region, slices must send less than this share of what the gateway would pull.
const NEAR_SHARE_MAX: f64 = 0.125;
/// The slices that a cut by keys is taken to have.
const KEY_SLICES: f64 = 4.0;

#[derive(Clone)]
pub struct Spread {
    pub stage: Stage,
    pub finish: Finish,
    /// They cover all that it reads.
    pub spans: Vec<Span>,
    pub may_spill: bool,
    wants_one_row: bool,
}

/// How the gateway completes the top operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Finish {
    Union,
    /// Each slice is sorted.
    Merge,
    Limit,
    Distinct,
    /// The slices send the states of groups.
    Aggregate,
}

/// What runs a subtree if it is not spread.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Rival {
    Gateway,
    /// One fragment in the region of its rows.
    Site,
}

impl Spread {
    pub(super) fn of(plan: &Plan, rel: &Rel, gateway: Gateway<'_>, rival: Rival) -> Option<Spread> {
        if gateway.exchanges == Exchanges::Off
            || rel.number == 0
            || matches!(rel.kind, RelKind::Project { .. })
        {
            return None;
        }
        let scans = scans(rel)?;
        let (is_forced, pulled_bytes) =
            (gateway.exchanges.are_forced(), pulled_bytes(plan, rel, gateway.database));
        if !is_forced && pulled_bytes < FAR_BYTES_MIN || !exceeds_programs(plan, rel) {
            return None;
        }

        let (stage, finish) = sliced(rel, Slicing(gateway))?;
        let mut spread = Spread { stage, finish, spans: Vec::new(), may_spill: true, wants_one_row: false };
        if !is_forced && !spread.pays(rel, pulled_bytes, gateway, rival) {
            return None;
        }

        spread.may_spill = Values::of(plan, [rel])?.may_spill(gateway.database);
        spread.wants_one_row = finish == Finish::Union && decides_exists(plan, rel);
        for scan in scans {
            let of_table =
                domiciles_of(scan).into_iter().map(|domicile| key::table_span(domicile, scan.table.id));
            let further: Vec<Span> = of_table.filter(|span| !spread.spans.contains(span)).collect();
            spread.spans.extend(further);
        }
        Some(spread)
    }

    fn pays(&self, rel: &Rel, pulled_bytes: f64, gateway: Gateway<'_>, rival: Rival) -> bool {
        let Stage { cut, inputs, methods, .. } = &self.stage;
        let slices = if let Cut::Keys(..) = cut { KEY_SLICES } else { cut.homes().len() as f64 };
        let result_bytes = bytes(rel) * if self.finish == Finish::Union { 1.0 } else { slices };

        // The gateway would have to spill.
        if let Cut::Hash(_) = cut {
            return bytes(rel) <= GROWTH_MAX * pulled_bytes;
        }

        // Slices run to their end even if the reader stops early, and pages that wait in a cell are lost with it.
        if self.finish != Finish::Aggregate && bytes(rel) > RESULT_BYTES_MAX as f64 {
            return false;
        }

        let broadcasts = inputs.iter().filter(|input| matches!(input.way, Way::Broadcast));
        let broadcast_bytes: f64 = broadcasts.filter_map(|input| operator(rel, input.top)).map(bytes).sum();
        let sent_bytes = result_bytes + broadcast_bytes * (slices + 1.0);
        if rival == Rival::Gateway && !cut.is_within(gateway.region) && !cut.is_within("") {
            return sent_bytes <= pulled_bytes;
        }

        // Near by, look-ups and filters of keys serve the gateway as well as a broadcast would. A join above may have such a
        // filter for a bare join, and it would not reach the slices.
        let joins_slices = |(number, method): &(u32, Method)| {
            let is_join = |rel: &Rel| matches!(rel.kind, RelKind::Join(_)) && !repeats_second_input(rel);
            *method == Method::Colocated && operator(rel, *number).is_some_and(is_join)
        };
        matches!(cut, Cut::Keys(..))
            && !matches!(rel.kind, RelKind::Join(_) | RelKind::Filter { .. })
            && inputs.is_empty()
            && methods.iter().any(joins_slices)
            && pulled_bytes >= NEAR_BYTES_MIN
            && sent_bytes <= NEAR_SHARE_MAX * pulled_bytes
    }

    /// What a slice runs of `tree`, the stage's own. `None`: its limit or offset is not a count.
    pub fn in_slice(&self, mut tree: Rel) -> Option<Rel> {
        if let RelKind::Limit { limit, offset, .. } = &mut tree.kind {
            let count = |count: &Scalar| count.as_const()?.as_i64().filter(|count| *count >= 0);
            let rows = count(limit.as_ref()?)?.saturating_add(offset.take().as_ref().map_or(Some(0), count)?);
            *limit = Some(Scalar::constant(Datum::Int8(rows), TypeId::INT8));
        }
        Some(if self.wants_one_row { tree.first_row() } else { tree })
    }
}

fn sliced(rel: &Rel, slicing: Slicing<'_>) -> Option<(Stage, Finish)> {
    let (sliced, finish) = match &rel.kind {
        RelKind::Sort { input, .. } => (slicing.of(input)?, Finish::Merge),
        _ if has_order(rel) => return None,
        RelKind::Limit { input, limit: Some(_), ties, .. } if ties.is_empty() => {
            (slicing.of(input)?, Finish::Limit)
        }
        RelKind::Aggregate(_) | RelKind::Distinct { .. } => {
            let (input, keys) = grouping(rel)?;
            match (slicing.grouped(rel, slicing.of(input)?, &keys), &rel.kind) {
                (Ok(whole), _) => (whole, Finish::Union),
                (Err(parts), RelKind::Aggregate(aggregate)) => aggregate
                    .calls
                    .iter()
                    .all(|call| call.can_be_partial())
                    .then_some((parts, Finish::Aggregate))?,
                (Err(parts), _) => (parts, Finish::Distinct),
            }
        }
        _ => (slicing.of(rel)?, Finish::Union),
    };
    Some((sliced.stage, finish))
}
