//! Lets joins search computed tables by the keys that their other side brings.
//!
//! ```text
//! pg_class [relname = 't']  JOIN  pg_attribute [attrelid from the join]  JOIN  pg_type [oid from the join]
//! ```
//! The order and the methods of the joins stay as they are. At each join one side *leads*: the executor reads it first, and hands
//! its keys to the scans that wait for them in the other side, however deep they lie. If the leader turns out to have many rows, they
//! read everything. So no estimate has to be right.

use super::catalog_keys::{Searched, shown_column, unnumbered_searches};
use super::effects::has_effect;
use super::{ids, is_volatile, node_scalars_mut, used_by};
use crate::plan::*;
use crate::scalar::Scalar;
use datum::TypeId;
use std::collections::HashSet;

/// A leader with more rows than this gives no keys.
pub const LEADING_ROWS_MAX: usize = 2_048;

/// Runs when the plan has its final shape, before the parts of subplans are held.
pub(super) fn search_catalogs(rel: &mut Rel) {
    if has_keys(rel) {
        visit(rel);
    }
}

fn has_keys(rel: &Rel) -> bool {
    matches!(&rel.kind, RelKind::VirtualScan(scan) if !scan.keys.is_empty())
        || rel.inputs().into_iter().any(has_keys)
}

/// From the top down: the keys that a join gives to a scan decide which side leads in the joins below.
fn visit(rel: &mut Rel) {
    if let RelKind::Join(join) = &mut rel.kind {
        let (left, right) = (breadth(&join.left), breadth(&join.right));
        let sides = if right < left {
            [(Side::Right, right), (Side::Left, left)]
        } else {
            [(Side::Left, left), (Side::Right, right)]
        };
        for (leader, breadth) in sides {
            if breadth != Breadth::Whole && lead(join, leader) {
                break;
            }
        }
    }
    rel.inputs_mut().into_iter().for_each(visit);
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Side {
    Left,
    Right,
}

/// How much of the catalog a tree reads, the least first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Breadth {
    /// It begins with the rows of some objects.
    Objects,
    /// It begins with the rows of some schemas, or with rows that are no part of the catalog that grows.
    Other,
    Whole,
}

fn breadth(rel: &Rel) -> Breadth {
    match &rel.kind {
        RelKind::VirtualScan(scan) if scan.keys.is_empty() => Breadth::Other,
        RelKind::VirtualScan(scan) => {
            let own = scan.filter.iter().flat_map(|filter| unnumbered_searches(scan, filter));
            let reaches = own
                .map(|search| scan.reach(&search))
                .chain(scan.awaited.iter().map(|search| scan.reach(search)));
            reaches
                .map(|reach| if reach == Reach::Object { Breadth::Objects } else { Breadth::Other })
                .min()
                .unwrap_or(Breadth::Whole)
        }
        RelKind::Join(join) => {
            let (left, right) = (breadth(&join.left), breadth(&join.right));
            match join.kind {
                JoinKind::Left | JoinKind::Anti => left,
                JoinKind::Full => left.max(right),
                JoinKind::Inner | JoinKind::Semi => left.min(right),
            }
        }
        RelKind::Apply(apply) => breadth(&apply.input),
        _ => rel.inputs().into_iter().map(breadth).max().unwrap_or(Breadth::Other),
    }
}

/// Lets the scans of the other side wait for the leader's keys. Says whether any does.
fn lead(join: &mut Join, side: Side) -> bool {
    let drops_lonely_rows = match join.kind {
        JoinKind::Inner | JoinKind::Semi => true,
        JoinKind::Left | JoinKind::Anti => side == Side::Left && !join.null_aware,
        JoinKind::Full => false,
    };
    if !drops_lonely_rows || join.strategy == JoinStrategy::Lookup {
        return false;
    }

    let equality = |key: &JoinKey| Scalar::Operator {
        operator: key.equal,
        args: vec![key.left.clone(), key.right.clone()],
        ty: TypeId::BOOL.plain(),
    };
    let conditions: Vec<Scalar> = join.on.iter().map(equality).chain(join.residual.clone()).collect();
    let (leader, other) = if side == Side::Left {
        (&mut join.left, &mut join.right)
    } else {
        (&mut join.right, &mut join.left)
    };
    if !has_keys(other) || !may_read_ahead(leader) {
        return false;
    }

    let (given, own) = (ids(leader), ids(other));
    let searched = Searched { has: &|id| own.contains(&id), key: &Some };
    let mut is_awaited = false;
    for search in conditions.iter().flat_map(|condition| searched.searches(condition)) {
        let named = named_by(&search);
        if !named.is_empty() && named.is_subset(&given) {
            is_awaited |= hand_down(other, search);
        }
    }
    is_awaited
}

/// The columns that the values of a search are computed from.
pub fn named_by(search: &Search) -> HashSet<usize> {
    search.0.iter().flat_map(|probe| used_by(&probe.value)).collect()
}

/// Whether nobody notices that more of its rows are made than the join asks for. A large table is better left to the join, which may
/// send keys to its cells.
fn may_read_ahead(rel: &mut Rel) -> bool {
    let is_fit = match &rel.kind {
        RelKind::Scan(scan) => scan.lock.is_none() && rel.rows <= LEADING_ROWS_MAX as f64,
        _ => true,
    };
    is_fit
        && !node_scalars_mut(rel).into_iter().any(|scalar| has_effect(scalar))
        && rel.inputs_mut().into_iter().all(may_read_ahead)
}

/// The same search with other columns. `None`: one of them has no counterpart.
fn renamed(search: &Search, rename: impl Fn(usize) -> Option<usize>) -> Option<Search> {
    let probe = |probe: &Probe| Some(Probe { column: rename(probe.column)?, ..probe.clone() });
    search.0.iter().map(probe).collect::<Option<_>>().map(Search)
}

/// Takes a search over the columns of a tree to the scans that they come from. Says whether any has them as keys.
fn hand_down(rel: &mut Rel, search: Search) -> bool {
    if let RelKind::VirtualScan(scan) = &mut rel.kind {
        let Some(search) = renamed(&search, |id| Some(scan.key_of(id)?.column)) else { return false };
        scan.awaited.push(search);
        return true;
    }
    if node_scalars_mut(rel).into_iter().any(|scalar| is_volatile(scalar)) {
        return false;
    }

    let below: Vec<Option<Search>> =
        (0..rel.inputs().len()).map(|input| renamed(&search, |id| origin(rel, input, id))).collect();
    let mut is_awaited = false;
    for (input, search) in rel.inputs_mut().into_iter().zip(below) {
        is_awaited |= search.is_some_and(|search| hand_down(input, search));
    }
    is_awaited
}

/// The column of an input whose rows with some value are all that the operator needs for its own rows with that value.
fn origin(rel: &Rel, input: usize, id: usize) -> Option<usize> {
    let at = rel.columns.iter().position(|column| column.id == id)?;
    let below = rel.inputs()[input];
    let passed = Some(id).filter(|id| below.columns.iter().any(|column| column.id == *id));
    let is_among = |keys: &[Scalar]| keys.iter().any(|key| shown_column(key) == Some(id));

    match &rel.kind {
        RelKind::Filter { .. } | RelKind::Distinct { .. } | RelKind::Sort { fetch: None, .. } => passed,
        RelKind::ProjectSet { .. } => passed,
        RelKind::Apply(_) if input == 0 => passed,
        RelKind::Window(window) if is_among(&window.partition) => passed,
        RelKind::DistinctOn { keys, .. } if is_among(keys) => passed,
        RelKind::Project { exprs, .. } => shown_column(exprs.get(at)?),
        RelKind::Aggregate(aggregate) if aggregate.sets.is_none() => shown_column(aggregate.groups.get(at)?),
        RelKind::SetOp { .. } => Some(below.columns.get(at)?.id),
        RelKind::Join(join) if join.kind == JoinKind::Inner => passed.or_else(|| {
            join.on.iter().find_map(|key| {
                let (own, other) = if input == 0 { (&key.left, &key.right) } else { (&key.right, &key.left) };
                shown_column(own).filter(|_| shown_column(other) == Some(id) && is_exact(key))
            })
        }),
        RelKind::Join(join) if join.kind != JoinKind::Full && input == 0 => passed,
        _ => None,
    }
}

/// Whether the two sides of a key have the same bytes where they are equal.
fn is_exact(key: &JoinKey) -> bool {
    matches!(key.equal.right, TypeId::OID | TypeId::NAME | TypeId::TEXT)
}

/// Whether a scan of a tree waits for keys from a join above the tree.
pub(super) fn awaits_keys(rel: &Rel) -> bool {
    fn collect(rel: &Rel, named: &mut HashSet<usize>, made: &mut HashSet<usize>) {
        made.extend(rel.columns.iter().map(|column| column.id));
        if let RelKind::VirtualScan(scan) = &rel.kind {
            named.extend(scan.awaited.iter().flat_map(named_by));
        }
        rel.inputs().into_iter().for_each(|input| collect(input, named, made));
    }
    let (mut named, mut made) = (HashSet::new(), HashSet::new());
    collect(rel, &mut named, &mut made);
    !named.is_subset(&made)
}

/// Whether an outer row decides which objects a scan reads.
pub(super) fn is_searched_by_outer(scan: &VirtualScan) -> bool {
    let mut searches = scan.filter.iter().flat_map(|filter| unnumbered_searches(scan, filter));
    searches.any(|search| scan.reach(&search) == Reach::Object && !named_by(&search).is_empty())
}
