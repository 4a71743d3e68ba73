//! Says how far each range has the class of cells and the number of voters that it wishes for.

use crate::view::{UNKNOWN_RANGES, View};
use catalog::layout::{Fulfilment, WishState};
use cell::placement::{Advice, Budget, CellState, Standing};
use kv::{DomicileDescriptor, RangeDescriptor, Span, SurvivalGoal};

pub fn of_all(view: View) -> Vec<Fulfilment> {
    let unknown: Vec<Fulfilment> = view.unknown_spans().map(of_unknown).collect();
    of_known(view).into_iter().chain(unknown).collect()
}

fn of_unknown((domicile, span): (&DomicileDescriptor, Span)) -> Fulfilment {
    Fulfilment {
        range: RangeDescriptor { domicile_id: domicile.domicile_id, span, ..Default::default() },
        state: WishState::Unknown,
        why: UNKNOWN_RANGES.to_owned(),
    }
}

fn of_known(mut view: View) -> Vec<Fulfilment> {
    // Advice is the costly part, and only explains a lack.
    if view.ranges.iter().all(|range| lack(&view, range).is_none()) {
        let met = |range| Fulfilment { range, state: WishState::Met, why: String::new() };
        return view.ranges.into_iter().map(met).collect();
    }

    // A change that waits for its turn is advised all the same.
    view.budget = Budget::of(usize::MAX);
    let advice = view.advise();

    let judge = |(range, advice): (&RangeDescriptor, Advice)| {
        let (state, why) = match lack(&view, range) {
            None => (WishState::Met, String::new()),
            Some(_) if !advice.has_majority => (WishState::Unmet, advice.why),
            Some(_) if range.is_changing() || advice.is_change() => (WishState::Moving, advice.why),
            Some(lack) => (WishState::Unmet, lack),
        };
        Fulfilment { range: range.clone(), state, why }
    };
    view.ranges.iter().zip(advice).map(judge).collect()
}

/// What is missing, with the reason that holds once the range is at rest.
pub fn lack(view: &View, range: &RangeDescriptor) -> Option<String> {
    let (domicile, class, wished) = (view.domicile_row(range), range.class(), range.voters_wished() as usize);
    let voters = || range.replicas.iter().filter(|replica| replica.votes());
    let count = voters().count();
    let home = domicile.home().filter(|_| domicile.survival() != SurvivalGoal::Region);
    let place = match home {
        Some(home) => format!(" in {home}"),
        None if domicile.regions.is_empty() => String::new(),
        None => format!(" in {}", domicile.regions.join(" or ")),
    };

    if wished > 0 && count > wished {
        return Some(format!(
            "it has {count} copies, not {wished}: the survival goal of {} needs them",
            domicile.name
        ));
    }
    if count < wished {
        return Some(format!("it has {count} of {wished} copies: more need further cells or zones{place}"));
    }

    let is_of_class = |cell: &CellState| cell.class == class;
    let others = voters()
        .filter(|voter| !voter.is_witness && !view.cell(voter.store()).is_some_and(is_of_class))
        .count();
    if class.is_empty() || others == 0 {
        return None;
    }
    let is_permitted = |cell: &CellState| match home {
        Some(home) => cell.region == home,
        None => domicile.regions.is_empty() || domicile.regions.contains(&cell.region),
    };
    let offered = view
        .cells
        .iter()
        .filter(|cell| is_of_class(cell) && is_permitted(cell) && cell.standing == Standing::Live);
    let offered = offered.count();
    let why = if offered < count {
        format!("{offered} live cells{place} have that class")
    } else {
        format!("the survival goal of {} needs such cells in other zones or regions", domicile.name)
    };
    Some(format!("{} of {count} copies lie on cells of the class \"{class}\": {why}", count - others))
}
