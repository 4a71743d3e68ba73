//! Changes a view as if a proposal were in force, and no replica had moved yet.

use super::sizes::{Size, Sizes};
use crate::domiciles::first_range;
use crate::system_goal;
use crate::view::View;
use catalog::moves::{Proposal, SpanWish};
use cell::placement::place;
use kv::{DomicileDescriptor, DomicileId, RangeDescriptor, RangeId, StoreId};
use std::collections::BTreeMap;

/// Returns why new domiciles could not be made.
pub fn in_force(view: &mut View, sizes: &mut Sizes, proposal: &Proposal) -> Vec<String> {
    let mut refusals = Vec::new();
    for row in &proposal.domiciles {
        if !view.domicile_rows().contains_key(&row.id()) {
            refusals.extend(add_domicile(view, sizes, row).err());
        }
    }
    for wish in &proposal.wishes {
        add_wish(view, sizes, wish);
    }
    view.ranges.sort_by_key(RangeDescriptor::domicile);

    view.suppose_domiciles(&proposal.domiciles);
    let system = view.domicile_rows().get(&DomicileId::SYSTEM).cloned();
    if let Some((row, goal)) = system.zip(system_goal::new_goal(view))
        && let Some(voters) = goal.voters()
    {
        view.suppose_domiciles(&[DomicileDescriptor { voters, survival: goal as i32, ..row }]);
    }
    for store in &proposal.leaving {
        view.suppose_leaving(*store);
    }
    refusals
}

fn unused_id(view: &View) -> u64 {
    view.ranges.iter().map(|range| range.range_id).max().unwrap_or(0) + 1
}

fn add_domicile(view: &mut View, sizes: &mut Sizes, row: &DomicileDescriptor) -> Result<(), String> {
    let held: BTreeMap<StoreId, usize> =
        view.descriptors.iter().map(|cell| (StoreId(cell.store_id), cell.replica_count as usize)).collect();
    let mut range = first_range(unused_id(view), row.id(), &place(&view.cells, held, row)?);
    for replica in &mut range.replicas {
        replica.is_witness = view.cell(replica.store()).is_some_and(|cell| cell.is_witness);
    }

    sizes.insert(range.id(), Size::default());
    view.ranges.push(range);
    Ok(())
}

/// A range that reaches beyond the span would be cut. Its piece gets a share of the bytes that the whole ranges leave.
fn add_wish(view: &mut View, sizes: &mut Sizes, wanted: &SpanWish) {
    let grant = |range: &mut RangeDescriptor| {
        range.edit_wishes(|wishes| {
            (wishes.class, wishes.voters) = (wanted.wish.cell_class.clone(), wanted.wish.copies)
        });
    };
    let (mut rest, mut pieces) = (wanted.bytes, Vec::new());
    for range in &mut view.ranges {
        let span = range.known_span();
        if wanted.span.contains_span(&span) {
            rest = rest.saturating_sub(sizes.get(&range.id()).map_or(0, |size| size.bytes));
            grant(range);
        } else if let Some(span) = span.intersect(&wanted.span) {
            pieces.push(RangeDescriptor { span, ..range.clone() });
        }
    }

    let share = rest / pieces.len().max(1) as u64;
    for mut piece in pieces {
        let id = unused_id(view);
        if let Some(whole) = sizes.get_mut(&piece.id()) {
            let size = Size { bytes: share.min(whole.bytes), ..*whole };
            whole.bytes -= size.bytes;
            sizes.insert(RangeId(id), size);
        }
        piece.range_id = id;
        grant(&mut piece);
        view.ranges.push(piece);
    }
}
