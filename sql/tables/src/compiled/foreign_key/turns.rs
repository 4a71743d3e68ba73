//! Divides the keys that parents have given up by the turns of the statement's triggers (`triggers::queue`).
//!
//! Without triggers there is only one turn, so the actions of all rows run together.

use super::changes::Removals;
use super::link::Side;
use crate::error::SqlResult;
use std::collections::{BTreeMap, HashSet};
use std::ops::Range;

type Turns = BTreeMap<u64, Vec<Removals>>;

/// `first`: the turn in which the pass that made the lists has begun.
///
/// # Errors
/// As `Batches::unpack`.
pub fn divide(lists: Vec<Removals>, first: u64) -> SqlResult<Turns> {
    if lists.iter().all(|list| list.turns.0.is_empty()) {
        return Ok(Turns::from([(first, lists)]));
    }

    let mut turns = Turns::new();
    for list in &lists {
        let mut parts = parts_of(list, first);
        // Checks change no row, so those of a list run together.
        if !list.acts() {
            parts = Vec::from_iter(parts.pop().map(|(turn, last)| (turn, 0..last.end)));
        }
        for (turn, positions) in parts {
            let mut part = Removals::new(list.link.clone(), list.event);
            part.keys = list.keys.part(positions);
            turns.entry(turn).or_default().push(part);
        }
    }

    if reuses_keys(&turns)? {
        return Ok(Turns::from([(turns.into_keys().next().unwrap_or(first), lists)]));
    }
    Ok(turns)
}

/// The turns in which a list has got keys, with their positions.
fn parts_of(list: &Removals, first: u64) -> Vec<(u64, Range<usize>)> {
    let starts = std::iter::once((first, 0)).chain(list.turns.0.iter().copied());
    let ends = list.turns.0.iter().map(|(_, start)| *start).chain([list.keys.end()]);
    let parts = starts.zip(ends).map(|((turn, start), end)| (turn, start..end));
    parts.filter(|(_, positions)| positions.start < positions.end).collect()
}

/// Whether children may get a key that a later turn gives up, so that they would follow twice. PostgreSQL refuses such a statement.
fn reuses_keys(turns: &Turns) -> SqlResult<bool> {
    let mut given: HashSet<(u32, Vec<u8>)> = HashSet::new();
    for (index, lists) in turns.values().enumerate() {
        let is_last = index + 1 == turns.len();
        for Removals { link, event, keys, .. } in lists {
            let gives = event.hands_down(link) && !is_last;
            if !gives && given.is_empty() {
                continue;
            }

            let mut batches = keys.batches();
            while let Some(batch) = batches.unpack()? {
                for key in &batch {
                    let (old, new) = key.split_at(link.width());
                    if given.contains(&(link.key.oid, link.identity(Side::Parent, old))) {
                        return Ok(true);
                    }
                    given.extend(gives.then(|| (link.key.oid, link.identity(Side::Parent, new))));
                }
            }
            if !batches.tickets.is_empty() {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
