//! Searches for nearest neighbours, `ORDER BY v <=> q LIMIT k`, which a vector index may answer approximately.
//!
//! ```text
//! Limit k                     Limit k
//!   Sort by distance    =>      Fallback
//!     rows                        Sort by distance                    ranks the candidates exactly
//!                                   Limit n
//!                                     Sort by approximate(distance)   a vector index has this order (`paths::vector_index`)
//!                                       rows
//!                                 Limit k
//!                                   Sort by distance
//!                                     rows
//! ```
//! Joins, partitions and row-level security pass the approximate order down like any other. The candidates are counted after all
//! filters, so a filter does not lower the recall. An index yields a bounded number of rows, and if too few of them pass, the
//! exact search answers instead. Once paths are chosen, `settle` removes the branch that is not needed.
//!
//! An index cuts its candidates off amid equal distances, and cannot know which of those rows a second sort key would prefer. Under
//! such a key, only the candidates that are nearer than the last one count. If these are too few, the exact search answers.
//!
//! A scan whose own filter is the only one gets a `Fallback` of its own (`NearestGoal::or_exact`). Otherwise the rows of one
//! partition could hide that the entries of another one have run out.

use super::fold::fold;
use super::goal::{Goal, count};
use super::{for_each_rel_mut, is_volatile, node_scalars_mut, used_by, wrap};
use crate::bind::Binder;
use crate::bind::resolve::operator_of_type;
use crate::bind::same::same;
use crate::partitions::{Append, AppendOrder, is_widened};
use crate::plan::*;
use crate::scalar::Scalar;
use crate::view::Methods;
use datum::extensions::Class;
use datum::functions::n;
use datum::{Datum, DatumError, EvalContext, Function, TypeId};

/// A search ranks so many candidates for each row that it returns. With four bits for each dimension, twice as many already had
/// 99% of the nearest rows on text embeddings, and four times as many also serve the L1 distance.
const CANDIDATES_PER_ROW: i64 = 4;
/// The time to read one dimension of a stored vector and to add it to a distance, and the time for the call.
const DIMENSION_NS: f64 = 2.0;
const CALL_NS: f64 = 100.0;

/// Takes a distance, the number of candidates and how many of them are enough, and returns the distance.
pub(crate) static APPROXIMATE: Function =
    n(0, "approximate", &[TypeId::FLOAT8, TypeId::INT8, TypeId::INT8], TypeId::FLOAT8, |_, args| {
        Ok(args[0].clone())
    });
/// Takes a limit, an offset, a factor and a minimum. It never fails, so a bad limit gets its usual error.
static CANDIDATES: Function = n(0, "candidates", &[TypeId::INT8; 4], TypeId::INT8, candidates);

fn candidates(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let [limit, offset, factor, least] = [0, 1, 2, 3].map(|at: usize| args[at].as_i64().unwrap_or(0).max(0));
    let rows = limit.saturating_add(offset).saturating_mul(factor).max(least);
    Ok(if args[0].is_null() { Datum::Null } else { Datum::Int8(rows) })
}

/// A multiple of the rows that a LIMIT reads, and at least `least`.
pub(super) fn multiple(limit: &Scalar, offset: Option<&Scalar>, factor: i64, least: i64) -> Scalar {
    let number = |value| Scalar::constant(Datum::Int8(value), TypeId::INT8);
    let args =
        vec![limit.clone(), offset.cloned().unwrap_or_else(|| number(0)), number(factor), number(least)];
    let mut rows = call(&CANDIDATES, args);
    fold(&mut rows);
    rows
}

pub(super) fn call(function: &'static Function, args: Vec<Scalar>) -> Scalar {
    Scalar::Call { function, args, spread: false, ty: function.result.plain() }
}

/// A goal that asks for an approximate order.
pub(super) struct NearestGoal<'g> {
    pub operator: &'static str,
    pub operands: [&'g Scalar; 2],
    /// The number of rows that will be ranked exactly.
    pub candidates: &'g Scalar,
    distance: &'g Scalar,
    /// The number of candidates below which the exact search answers.
    enough: &'g Scalar,
}

impl<'g> NearestGoal<'g> {
    pub fn of(goal: &'g Goal) -> Option<NearestGoal<'g>> {
        let Scalar::Call { function, args, .. } = &goal.order.first()?.expr else { return None };
        let [distance, candidates, enough] = &args[..] else { return None };
        let Scalar::Operator { operator, args: operands, .. } = distance else { return None };
        let [left, right] = &operands[..] else { return None };
        let found =
            NearestGoal { operator: operator.name, operands: [left, right], candidates, distance, enough };
        (std::ptr::eq(*function, &APPROXIMATE) && goal.may_stop()).then_some(found)
    }

    /// The time to read one vector and compute its distance.
    pub fn vector_ns(&self) -> f64 {
        let mut dimensions = 0;
        for operand in self.operands {
            operand.any(&mut |part| {
                dimensions = part.ty().typmod.max(dimensions);
                false
            });
        }
        CALL_NS + f64::from(dimensions) * DIMENSION_NS
    }

    pub fn expected_candidates(&self) -> f64 {
        count(Some(self.candidates)).unwrap_or(f64::INFINITY)
    }

    /// The candidates of one table: the first rows of `attempt` if it has enough, and else the nearest rows of `scan`.
    pub fn or_exact(&self, attempt: Rel, scan: Rel) -> Rel {
        let (rows, columns) = (attempt.rows.min(self.expected_candidates()), attempt.columns.clone());
        let keys = vec![SortKey { expr: self.distance.clone(), descending: false, nulls_first: false }];
        let fetch = Some(self.candidates.clone());
        let exact =
            Rel::new(RelKind::Sort { input: Box::new(scan), keys, fetch, presorted: 0 }, columns.clone());

        let attempt = attempt.limited(self.candidates.clone());
        let kind = fallback(Rel { rows, ..attempt }, Rel { rows, ..exact }, self.enough.clone());
        Rel { rows, ..Rel::new(kind, columns) }
    }
}

/// Gives each search of a tree its two branches, and says whether there is any. Runs when conditions have reached the scans.
pub(super) fn branch(rel: &mut Rel, methods: &Methods, binder: &mut Binder<'_>) -> bool {
    let mut has_search = false;
    for input in rel.inputs_mut() {
        has_search |= branch(input, methods, binder);
    }
    // A search above another one stays exact, because each level would double the plan.
    if has_search {
        return true;
    }

    let RelKind::Limit { input, limit: Some(limit), offset, ties } = &mut rel.kind else {
        return false;
    };
    let is_fixed = |rows: &Scalar| !is_volatile(rows) && used_by(rows).is_empty();
    if !methods.index_scan || !ties.is_empty() || !is_fixed(limit) || !offset.iter().all(is_fixed) {
        return false;
    }
    let sort = below_projections(input);
    let Some(distance) = searched_distance(sort) else { return false };
    let RelKind::Sort { input, keys, .. } = &sort.kind else { return false };

    // The projection gives both branches the same columns, however their joins are ordered.
    let rows = match input.kind {
        RelKind::Project { .. } => (**input).clone(),
        _ => (**input).clone().project(input.columns.clone(), Vec::new()),
    };
    let wanted = multiple(limit, offset.as_ref(), 1, 0);
    let candidates =
        multiple(limit, offset.as_ref(), CANDIDATES_PER_ROW, methods.vector_candidates_min.into());
    // The rows that a threshold on the distance rejects come last, so further candidates would not pass it either.
    let enough = if has_threshold(&rows, &distance) { wanted.clone() } else { candidates.clone() };

    let args = vec![keys[0].expr.clone(), candidates.clone(), enough.clone()];
    let approximate = SortKey { expr: call(&APPROXIMATE, args), ..keys[0] };
    let found = sorted(rows.clone(), vec![approximate]).limited(candidates);
    let (found, enough) = match &keys[..] {
        [_] => (Some(found), enough),
        _ => (before_last_distance(found, &keys[0].expr, enough, binder), wanted.clone()),
    };
    let Some(found) = found else { return false };

    let exact = sorted(rows, keys.clone()).limited(wanted);
    sort.kind = fallback(sorted(found, keys.clone()), exact, enough);
    true
}

/// The candidates that are nearer than the last one, or none if there are not `enough` candidates.
fn before_last_distance(
    candidates: Rel,
    distance: &Scalar,
    enough: Scalar,
    binder: &mut Binder<'_>,
) -> Option<Rel> {
    let last_value = datum::window::by_name("last_value").next()?;
    let count = datum::aggregates::by_name("count").iter().copied().find(|count| count.args.is_empty())?;
    let calls = [
        ("last", WindowFunction::Window(last_value), vec![distance.clone()], TypeId::FLOAT8.plain()),
        ("found", WindowFunction::Aggregate(count), Vec::new(), TypeId::INT8.plain()),
    ];

    let shown = candidates.columns.clone();
    let (mut columns, mut results) = (shown.clone(), Vec::new());
    let mut window = WindowRel {
        input: candidates,
        partition: Vec::new(),
        order: Vec::new(),
        calls: Vec::new(),
        is_sorted: false,
    };
    for (name, function, args, ty) in calls {
        let id = binder.fresh();
        columns.push(Column { id, name: name.into(), ty, source: None });
        results.push(Scalar::column(id, ty));
        window.calls.push(WindowCall {
            function,
            args,
            filter: None,
            frame: WindowFrame::whole_partition(),
            ty,
        });
    }

    let compare = |name: &str, left: Scalar, right: &Scalar| {
        let operator = operator_of_type(name, right.ty().id)?;
        Some(Scalar::Operator { operator, args: vec![left, right.clone()], ty: TypeId::BOOL.plain() })
    };
    let conditions = vec![compare("<", distance.clone(), &results[0])?, compare("<=", enough, &results[1])?];
    Some(wrap(Rel::new(RelKind::Window(Box::new(window)), columns), conditions).project(shown, Vec::new()))
}

fn below_projections(rel: &mut Rel) -> &mut Rel {
    if !matches!(rel.kind, RelKind::Project { .. }) {
        return rel;
    }
    below_projections(rel.inputs_mut().swap_remove(0))
}

fn fallback(attempt: Rel, exact: Rel, enough: Scalar) -> RelKind {
    let order = AppendOrder::Fallback(enough);
    RelKind::Append(Box::new(Append {
        inputs: vec![attempt, exact],
        pruning: None,
        operands: Vec::new(),
        order,
    }))
}

/// Whether an expression is a distance between vectors or strings of bits.
pub(super) fn is_distance(expr: &Scalar) -> bool {
    let Scalar::Operator { operator, .. } = expr else { return false };
    let has_class = |class: &Class| {
        Some(class.input) == operator.left
            && class.nearest.as_ref().is_some_and(|own| own.operator == operator.name)
    };
    datum::extensions::added().flat_map(|extension| extension.classes).any(has_class)
}

/// The distance by which `rel` sorts, if a vector index might serve it and its input may run twice.
fn searched_distance(rel: &mut Rel) -> Option<Scalar> {
    let RelKind::Sort { input, keys, .. } = &rel.kind else { return None };
    let key = keys
        .first()
        .filter(|key| !key.descending && !key.nulls_first && key.expr.ty().id == TypeId::FLOAT8)?;

    let (mut goal, mut below) = (Goal { order: vec![key.clone()], ..Goal::default() }, &**input);
    while let RelKind::Project { input, .. }
    | RelKind::Filter { input, .. }
    | RelKind::Limit { input, limit: None, offset: None, .. } = &below.kind
    {
        (goal, below) = (goal.of_input(below, 0), &**input);
    }
    let distance =
        goal.order.pop().map(|key| key.expr).filter(|expr| is_distance(expr) && may_have_index(below))?;

    let mut is_repeatable = true;
    for_each_rel_mut(rel, &mut |rel| {
        is_repeatable &= !matches!(&rel.kind, RelKind::Scan(scan) if scan.lock.is_some());
        is_repeatable &= !node_scalars_mut(rel).into_iter().any(|scalar| is_volatile(scalar));
    });
    is_repeatable.then_some(distance)
}

fn may_have_index(rel: &Rel) -> bool {
    match &rel.kind {
        RelKind::Scan(scan) => {
            let table = &scan.table.descriptor;
            is_widened(table) || table.indexes.iter().any(|index| index.is_vector())
        }
        RelKind::Limit { limit: Some(_), .. } | RelKind::Aggregate(_) => false,
        _ => rel.inputs().into_iter().any(may_have_index),
    }
}

fn has_threshold(rel: &Rel, distance: &Scalar) -> bool {
    let condition = match &rel.kind {
        RelKind::Scan(scan) => scan.filter.as_ref(),
        RelKind::Filter { predicate, .. } => Some(predicate),
        _ => None,
    };
    condition.is_some_and(|condition| condition.any(&mut |part| same(part, distance)))
        || rel.inputs().into_iter().any(|input| has_threshold(input, distance))
}

fn sorted(input: Rel, keys: Vec<SortKey>) -> Rel {
    let columns = input.columns.clone();
    Rel::new(RelKind::Sort { input: Box::new(input), keys, fetch: None, presorted: 0 }, columns)
}

/// Keeps only the exact branch of a search that uses no vector index, and only the other one if nothing can reject its candidates.
pub(super) fn settle(rel: &mut Rel) {
    rel.inputs_mut().into_iter().for_each(settle);
    let RelKind::Append(append) = &mut rel.kind else { return };
    let (AppendOrder::Fallback(enough), [attempt, exact]) = (&append.order, &mut append.inputs[..]) else {
        return;
    };
    if let RelKind::Sort { fetch, .. } = &mut attempt.kind {
        *fetch = Some(enough.clone());
    }

    let mut bounds = Vec::new();
    add_bounds(attempt, &mut bounds);
    let candidates = match &attempt.inputs()[0].kind {
        RelKind::Limit { limit, .. } => limit.as_ref(),
        _ => None,
    };
    let kept = if bounds.is_empty() {
        exact.inputs_mut().swap_remove(0)
    } else if candidates.is_some_and(|candidates| bounds.iter().all(|bound| same(bound, candidates))) {
        attempt
    } else {
        return;
    };
    *rel = std::mem::replace(kept, Rel::one_row());
}

/// Adds the number of rows that each search of a vector index yields at most.
fn add_bounds(rel: &Rel, bounds: &mut Vec<Scalar>) {
    if let RelKind::Append(append) = &rel.kind
        && matches!(append.order, AppendOrder::Fallback(_))
        && let RelKind::Limit { limit, .. } = &append.inputs[0].kind
    {
        return bounds.extend(limit.clone());
    }
    if let RelKind::Sort { input, fetch, .. } = &rel.kind
        && let RelKind::Project { input, .. } = &input.kind
        && matches!(&input.kind, RelKind::Scan(scan) if scan.reads_codes())
    {
        bounds.extend(fetch.clone());
    }
    rel.inputs().into_iter().for_each(|input| add_bounds(input, bounds));
}
