//! Finds what a move endangers, on its way and at its end. Each domicile has one risk of a kind at most.

use super::fulfilment;
use crate::view::View;
use catalog::moves::{Proposal, Risk, RiskKind, counted};
use cell::placement::{Forecast, Survival, survives};
use kv::{DomicileId, RangeDescriptor};
use std::collections::BTreeMap;

/// `view` has the proposal in force, and `end` begins with its ranges.
pub fn of(view: &View, end: &Forecast, proposal: &Proposal) -> impl Iterator<Item = Risk> + use<> {
    let mut found: BTreeMap<(RiskKind, DomicileId), String> = BTreeMap::new();
    for (position, before) in view.ranges.iter().enumerate() {
        let (after, advice, domicile) =
            (&end.ranges[position], &end.advice[position], view.domicile_row(before));
        let mut add = |kind: RiskKind, text: String| {
            found.entry((kind, before.domicile())).or_insert_with(|| format!("{} {text}", domicile.name));
        };

        if let Some(weakest) = end.weakest.get(&position) {
            let (first, last) = (survives(&view.cells, before), survives(&view.cells, after));
            if let Some(what) = first_lack(*weakest, last) {
                add(
                    RiskKind::WeakerMeanwhile,
                    format!("does not survive the loss of {what} until its ranges have moved"),
                );
            }
            if let Some(what) = first_lack(last, first) {
                add(RiskKind::WeakerAfterwards, format!("will no longer survive the loss of {what}"));
            }
        }

        let has_new_wish = proposal.wishes.iter().any(|wish| wish.span.contains_span(&before.known_span()));
        if !has_new_wish && !is_concerned(before, proposal) {
            continue;
        }
        let mut regions =
            before.replicas.iter().filter_map(|replica| Some(&view.cell(replica.store())?.region));
        if regions.any(|region| domicile.is_hidden_from(region)) {
            add(
                RiskKind::CopiesAbroad,
                format!("keeps copies outside of {} until they are removed", domicile.regions.join(", ")),
            );
        }
        if !advice.has_majority {
            add(RiskKind::NoMajority, format!("cannot move: {}", advice.why));
        } else if advice.has_no_place {
            add(RiskKind::NoPlace, format!("will not lie as it should: {}", advice.why));
        } else if let Some(lack) = fulfilment::lack(view, after).filter(|_| has_new_wish) {
            add(RiskKind::NoPlace, format!("will not lie as wished: {lack}"));
        }
    }
    found.into_iter().map(|((kind, _), text)| Risk { kind, text })
}

fn is_concerned(range: &RangeDescriptor, proposal: &Proposal) -> bool {
    let own = range.domicile();
    proposal.domiciles.iter().any(|row| row.id() == own)
        || proposal.copyings.iter().any(|copying| copying.from == own || copying.to == own)
        || range.replicas.iter().any(|replica| proposal.leaving.contains(&replica.store()))
}

/// The largest thing that `strong` survives and `weak` does not.
fn first_lack(weak: Survival, strong: Survival) -> Option<String> {
    match () {
        () if strong.a_region && !weak.a_region => Some("a region".to_owned()),
        () if strong.a_zone && !weak.a_zone => Some("a zone".to_owned()),
        () => (strong.cells > weak.cells).then(|| counted(strong.cells as u64, "cell")),
    }
}
