//! Runs the plan of a query that reads no table, such as one over `unnest` of an argument. It is synchronous, and pushes each row to
//! its reader, who may have had enough.

use super::purity::Purity;
use crate::eval::{Env, compare_keys, eval_in, holds, window};
use crate::partitions::AppendOrder;
use crate::plan::{
    AggregateCall, AggregateFunction, AggregateRel, Apply, ApplyKind, Column, Cte, Join, JoinKind, Plan,
    ProjectItem, Rel, RelKind, SetCall, SetFunction, SetOpKind, SlotKind, SortKey, WindowFunction,
};
use crate::pure::Reads;
use crate::routine::Impure;
use crate::rules::node_scalars_mut;
use crate::scalar::Scalar;
use datum::function::Volatility;
use datum::table_functions::Rows;
use datum::{Datum, DatumError, EvalContext, SqlType, TypeId, budget};
use std::cell::OnceCell;
use std::collections::HashSet;

type Row = Vec<Datum>;
type Result<T> = std::result::Result<T, DatumError>;
/// Takes a row, and says whether it wants more.
type Sink<'s> = &'s mut dyn FnMut(Row) -> Result<bool>;
/// Types, and whether each is descending and has NULLs first.
type Order = Vec<(TypeId, bool, bool)>;

/// The context in which an operator runs, apart from its input.
#[derive(Clone, Copy)]
struct Frame<'a> {
    env: Env<'a>,
    ctes: &'a [Cte],
    /// The rows of each of `ctes`, once a scan has read all of them.
    cte_rows: &'a [OnceCell<Vec<Row>>],
    /// The last round of each enclosing recursion, by its number.
    working: &'a [(usize, &'a [Row])],
}

impl<'a> std::ops::Deref for Frame<'a> {
    type Target = Env<'a>;

    fn deref(&self) -> &Env<'a> {
        &self.env
    }
}

/// Says whether a query can run here, and adds what it reads.
pub fn check_plan(plan: &mut Plan, purity: &mut Purity) -> std::result::Result<(), Impure> {
    let Plan { kind, slots, ctes, .. } = plan;
    let held = slots.iter_mut().map(|slot| &mut slot.rel).chain(ctes.iter_mut().map(|cte| &mut cte.rel));
    held.chain(kind.source_mut()).try_for_each(|rel| check(rel, purity))
}

fn check(rel: &mut Rel, purity: &mut Purity) -> std::result::Result<(), Impure> {
    let is_plain = |call: &SetCall| match call.function {
        SetFunction::Table(function) => {
            !function.name.starts_with("pg_") && function.volatility != Volatility::Volatile
        }
        other => matches!(other, SetFunction::Scalar),
    };
    let can_run = match &rel.kind {
        RelKind::Values(_) | RelKind::Filter { .. } | RelKind::Project { .. } | RelKind::Apply(_) => true,
        RelKind::Sort { .. }
        | RelKind::Distinct { .. }
        | RelKind::DistinctOn { .. }
        | RelKind::SetOp { .. } => true,
        RelKind::TableFunction { calls, .. } => calls.iter().all(is_plain),
        RelKind::ProjectSet { exprs, .. } => set_calls(exprs).all(is_plain),
        RelKind::Limit { ties, .. } => ties.is_empty(),
        RelKind::Join(join) => join.kind != JoinKind::Full,
        RelKind::Append(append) => !matches!(append.order, AppendOrder::Merged(_)),
        RelKind::Aggregate(aggregate) => {
            for call in &aggregate.calls {
                let reads = if let AggregateFunction::Own(own) = &call.function {
                    own.reads
                } else {
                    Reads::Arguments
                };
                purity.reads = purity.reads.max(reads);
            }
            aggregate.sets.is_none()
                && !aggregate.calls.iter().any(|call| matches!(call.function, AggregateFunction::Grouping(_)))
        }
        RelKind::Window(window) => {
            for call in &window.calls {
                if let WindowFunction::Own(own) = &call.function {
                    purity.reads = purity.reads.max(own.reads);
                }
            }
            purity.is_extended
        }
        RelKind::CteScan { .. } | RelKind::Recursive { .. } | RelKind::WorkingTable { .. } => {
            purity.is_extended
        }
        RelKind::Scan(_) | RelKind::VirtualScan(_) => false,
    };
    if !can_run {
        return Err(
            "Its query has a part that only a session can run, such as a full join or grouping sets.".into(),
        );
    }

    node_scalars_mut(rel).into_iter().try_for_each(|scalar| purity.add(scalar))?;
    rel.inputs_mut().into_iter().try_for_each(|input| check(input, purity))
}

/// Gives the rows of a query to the sink, for as long as it wants more.
pub fn each_row(plan: &Plan, params: &[Datum], ctx: &EvalContext, sink: Sink<'_>) -> Result<()> {
    if let Some(failure) = &plan.failure {
        return Err(failure.clone());
    }
    let cte_rows = vec![OnceCell::new(); plan.ctes.len()];
    let env = Env { params, slots: &[], outer: &[], answers: None, ctx };
    let frame = Frame { env, ctes: &plan.ctes, cte_rows: &cte_rows, working: &[] };

    let mut slots = Vec::with_capacity(plan.slots.len());
    for slot in &plan.slots {
        let value =
            value_of(&slot.rel, slot.kind, slot.ty, &Frame { env: Env { slots: &slots, ..env }, ..frame })?;
        slots.push(value);
    }
    let rel = plan.kind.source().ok_or_else(|| internal("a body is no query"))?;
    run(rel, &Frame { env: Env { slots: &slots, ..env }, ..frame }, sink).map(drop)
}

/// The first value of the first row, or NULL.
pub fn first_value(plan: &Plan, params: &[Datum], ctx: &EvalContext) -> Result<Datum> {
    let mut first = Datum::Null;
    each_row(plan, params, ctx, &mut |mut row| {
        first = row.swap_remove(0);
        Ok(false)
    })?;
    Ok(first)
}

fn internal(what: &str) -> DatumError {
    DatumError::Internal(what.to_owned())
}

/// Returns whether the sink wants more.
fn run(rel: &Rel, env: &Frame<'_>, sink: Sink<'_>) -> Result<bool> {
    match &rel.kind {
        RelKind::Values(rows) => feed(rows.iter().map(|row| values(row, &[], env)), sink),
        RelKind::TableFunction { calls, ordinality } => {
            let mut number = 0;
            side_by_side(calls.iter(), &[], env, &mut |results| {
                let filled = |(call, row): (&SetCall, Option<Row>)| {
                    row.unwrap_or_else(|| vec![Datum::Null; call.types.len()])
                };
                number += 1;
                let ordinal = ordinality.then_some(Datum::Int8(number));
                sink(calls.iter().zip(results).flat_map(filled).chain(ordinal).collect())
            })
        }
        RelKind::Filter { input, predicate } => run(input, env, &mut |row| {
            if passes(Some(predicate), &row, env)? { sink(row) } else { Ok(true) }
        }),
        RelKind::Project { input, exprs } => run(input, env, &mut |row| sink(values(exprs, &row, env)?)),
        RelKind::ProjectSet { input, exprs } => {
            run(input, env, &mut |row| project_set(exprs, &row, env, sink))
        }
        RelKind::Join(own) => join(own, env, sink),
        RelKind::Apply(own) => run(&own.input, env, &mut |row| apply(own, &rel.columns, row, env, sink)),
        RelKind::Aggregate(own) => aggregate(own, env, sink),
        RelKind::Sort { input, keys, fetch, .. } => {
            let fetch = count(fetch.as_ref(), "LIMIT", env)?.unwrap_or(usize::MAX);
            feed(sorted(all(input, env)?, keys, env)?.into_iter().take(fetch).map(Ok), sink)
        }
        RelKind::Limit { input, limit, offset, .. } => {
            limited(input, limit.as_ref(), offset.as_ref(), env, sink)
        }
        RelKind::Distinct { input } => {
            let rows = all(input, env)?;
            feed(groups(&rows, &order_of(&rel.columns)).iter().map(|group| Ok(rows[group[0]].clone())), sink)
        }
        RelKind::DistinctOn { input, keys } => {
            let rows = all(input, env)?;
            feed(groups_by(&rows, keys, env)?.iter().map(|(_, group)| Ok(rows[group[0]].clone())), sink)
        }
        RelKind::SetOp { op: SetOpKind::Union, all: true, .. } | RelKind::Append(_) => {
            rel.inputs().into_iter().try_fold(true, |wants, input| Ok(wants && run(input, env, sink)?))
        }
        RelKind::SetOp { op, all: keeps_all, left, right } => {
            let mut rows = all(left, env)?;
            let left_len = rows.len();
            rows.extend(all(right, env)?);

            let copies = |group: Vec<usize>| {
                let left = group.iter().filter(|at| **at < left_len).count();
                let count = match (op, group.len() - left) {
                    (SetOpKind::Union, right) => left + right,
                    (SetOpKind::Intersect, right) => left.min(right),
                    (SetOpKind::Except, right) if *keeps_all => left.saturating_sub(right),
                    (SetOpKind::Except, right) => usize::from(right == 0),
                };
                std::iter::repeat_n(group[0], if *keeps_all { count } else { count.min(1) })
            };
            let kept = groups(&rows, &order_of(&rel.columns)).into_iter().flat_map(copies);
            feed(kept.map(|at| Ok(rows[at].clone())), sink)
        }
        RelKind::Window(own) => {
            feed(window::compute(own, env, &all(&own.input, env)?)?.into_iter().map(Ok), sink)
        }
        RelKind::CteScan { cte, fetch } => {
            scan_cte(*cte, env, &mut |row| sink(fetch.iter().map(|at| row[*at].clone()).collect()))
        }
        RelKind::Recursive { number, initial, step, all: keeps_all } => {
            recursive(*number, initial, step, (!keeps_all).then_some(&rel.columns[..]), env, sink)
        }
        RelKind::WorkingTable { number } => {
            let round = env.working.iter().rfind(|(own, _)| own == number);
            let (_, rows) = round.ok_or_else(|| internal("a working table outside of its recursion"))?;
            feed(rows.iter().cloned().map(Ok), sink)
        }
        RelKind::Scan(_) | RelKind::VirtualScan(_) => Err(internal("a pure body reads a table")),
    }
}

/// Computes only the rows that the sink wants, because a recursion may have no end. Later scans reuse a complete result.
fn scan_cte(cte: usize, env: &Frame<'_>, sink: Sink<'_>) -> Result<bool> {
    if let Some(rows) = env.cte_rows[cte].get() {
        return feed(rows.iter().cloned().map(Ok), sink);
    }
    let mut rows = Vec::new();
    let is_complete = run(&env.ctes[cte].rel, env, &mut |row| {
        rows.push(row.clone());
        sink(row)
    })?;
    if is_complete {
        env.cte_rows[cte].get_or_init(|| rows);
    }
    Ok(is_complete)
}

/// WITH RECURSIVE. `distinct` has the columns of a UNION without ALL.
fn recursive(
    number: usize,
    initial: &Rel,
    step: &Rel,
    distinct: Option<&[Column]>,
    env: &Frame<'_>,
    sink: Sink<'_>,
) -> Result<bool> {
    let mut seen = HashSet::new();
    let mut is_new = |row: &Row| {
        distinct.is_none_or(|columns| {
            let mut key = Vec::new();
            row.iter()
                .zip(columns)
                .for_each(|(value, column)| datum::key::encode(&mut key, column.ty.id, value));
            seen.insert(key)
        })
    };

    let (mut source, mut last) = (initial, Vec::new());
    loop {
        let (working, mut next) = ([env.working, &[(number, &last[..])]].concat(), Vec::new());
        let wants = run(source, &Frame { working: &working, ..*env }, &mut |row| {
            if !is_new(&row) {
                return Ok(true);
            }
            next.push(row.clone());
            sink(row)
        })?;
        if !wants || next.is_empty() {
            return Ok(wants);
        }
        (source, last) = (step, next);
    }
}

fn feed(rows: impl Iterator<Item = Result<Row>>, sink: Sink<'_>) -> Result<bool> {
    for row in rows {
        budget::poll()?;
        if !sink(row?)? {
            return Ok(false);
        }
    }
    Ok(true)
}

fn all(rel: &Rel, env: &Frame<'_>) -> Result<Vec<Row>> {
    let mut rows = Vec::new();
    run(rel, env, &mut |row| {
        rows.push(row);
        Ok(true)
    })?;
    Ok(rows)
}

fn values<'s>(scalars: impl IntoIterator<Item = &'s Scalar>, row: &[Datum], env: &Frame<'_>) -> Result<Row> {
    scalars.into_iter().map(|scalar| eval_in(scalar, row, env)).collect()
}

/// Unlike AND itself, a filter stops at a part that is NULL.
fn passes(condition: Option<&Scalar>, row: &[Datum], env: &Frame<'_>) -> Result<bool> {
    match condition {
        Some(Scalar::And(parts)) => {
            parts.iter().try_fold(true, |all, part| Ok(all && passes(Some(part), row, env)?))
        }
        Some(condition) => holds(condition, row, env),
        None => Ok(true),
    }
}

fn count(scalar: Option<&Scalar>, clause: &str, env: &Frame<'_>) -> Result<Option<usize>> {
    let count = scalar.map(|scalar| eval_in(scalar, &[], env)).transpose()?.and_then(|count| count.as_i64());
    let code = if clause == "LIMIT" { *b"2201W" } else { *b"2201X" };
    let negative = |_| DatumError::raised(code, format!("{clause} must not be negative"));
    count.map(|count| usize::try_from(count).map_err(negative)).transpose()
}

fn limited(
    input: &Rel,
    limit: Option<&Scalar>,
    offset: Option<&Scalar>,
    env: &Frame<'_>,
    sink: Sink<'_>,
) -> Result<bool> {
    let mut skipped = count(offset, "OFFSET", env)?.unwrap_or(0);
    let (mut left, mut wants) = (count(limit, "LIMIT", env)?.unwrap_or(usize::MAX), true);
    if left > 0 {
        run(input, env, &mut |row| {
            match skipped.checked_sub(1) {
                Some(rest) => skipped = rest,
                None => (wants, left) = (sink(row)?, left - 1),
            }
            Ok(wants && left > 0)
        })?;
    }
    Ok(wants)
}

fn set_calls(items: &[ProjectItem]) -> impl Iterator<Item = &SetCall> {
    items.iter().filter_map(|item| if let ProjectItem::Set(call) = item { Some(call) } else { None })
}

/// The rows of a call that has at most one.
struct Single(Option<Row>);

impl Rows for Single {
    fn next(&mut self) -> Result<Option<Row>> {
        Ok(self.0.take())
    }
}

fn open(call: &SetCall, row: &[Datum], env: &Frame<'_>) -> Result<Box<dyn Rows>> {
    let mut args = values(&call.args, row, env)?;
    Ok(match (call.function, call.types.len()) {
        (SetFunction::Table(function), _) if function.strict && args.iter().any(Datum::is_null) => {
            Box::new(Single(None))
        }
        (SetFunction::Table(function), _) => {
            datum::value::reserve_call(&args, &|| TypeId::RECORD)?;
            (function.open)(env.ctx, &args)?
        }
        (_, width) => {
            if let (Some(Datum::Record(fields)), true) = (args.first(), width != 1) {
                args = fields.to_vec();
            }
            args.resize(width, Datum::Null);
            Box::new(Single(Some(args)))
        }
    })
}

/// Gives the next row of each call, until all have ended.
fn side_by_side<'c>(
    calls: impl Iterator<Item = &'c SetCall>,
    row: &[Datum],
    env: &Frame<'_>,
    each: &mut dyn FnMut(Vec<Option<Row>>) -> Result<bool>,
) -> Result<bool> {
    let mut sources = calls.map(|call| open(call, row, env)).collect::<Result<Vec<_>>>()?;
    loop {
        budget::poll()?;
        let results = sources.iter_mut().map(|source| source.next()).collect::<Result<Vec<_>>>()?;
        if results.iter().all(Option::is_none) {
            return Ok(true);
        }
        for (source, _) in sources.iter_mut().zip(&results).filter(|(_, result)| result.is_none()) {
            *source = Box::new(Single(None));
        }
        if !each(results)? {
            return Ok(false);
        }
    }
}

fn project_set(items: &[ProjectItem], row: &[Datum], env: &Frame<'_>, sink: Sink<'_>) -> Result<bool> {
    side_by_side(set_calls(items), row, env, &mut |results| {
        let mut results = results.into_iter();
        let value = |item: &ProjectItem| match item {
            ProjectItem::Scalar(scalar) => eval_in(scalar, row, env),
            ProjectItem::Set(call) => {
                Ok(results.next().flatten().map_or(Datum::Null, |row| call.value_of(row)))
            }
        };
        sink(items.iter().map(value).collect::<Result<_>>()?)
    })
}

fn order_of(columns: &[Column]) -> Order {
    columns.iter().map(|column| (column.ty.id, false, false)).collect()
}

fn ascending<'s>(scalars: impl IntoIterator<Item = &'s Scalar>) -> Order {
    scalars.into_iter().map(|scalar| (scalar.ty().id, false, false)).collect()
}

fn sorted(rows: Vec<Row>, keys: &[SortKey], env: &Frame<'_>) -> Result<Vec<Row>> {
    let order: Order = keys.iter().map(|key| (key.expr.ty().id, key.descending, key.nulls_first)).collect();
    let keyed = |row: Row| Ok((values(keys.iter().map(|key| &key.expr), &row, env)?, row));
    let mut rows = rows.into_iter().map(keyed).collect::<Result<Vec<_>>>()?;
    rows.sort_by(|(a, _), (b, _)| compare_keys(&order, a, b));
    Ok(rows.into_iter().map(|(_, row)| row).collect())
}

/// The positions of equal rows. Groups come in the order of their first rows.
fn groups(rows: &[Row], order: &Order) -> Vec<Vec<usize>> {
    let compare = |a: &usize, b: &usize| compare_keys(order, &rows[*a], &rows[*b]);
    let mut positions: Vec<usize> = (0..rows.len()).collect();
    positions.sort_by(compare);

    let mut groups: Vec<_> =
        positions.chunk_by(|a, b| compare(a, b).is_eq()).map(<[usize]>::to_vec).collect();
    groups.sort_by_key(|group| group[0]);
    groups
}

/// As `groups`, by keys, and with their values.
fn groups_by(rows: &[Row], keys: &[Scalar], env: &Frame<'_>) -> Result<Vec<(Row, Vec<usize>)>> {
    let keyed = rows.iter().map(|row| values(keys, row, env)).collect::<Result<Vec<_>>>()?;
    Ok(groups(&keyed, &ascending(keys)).into_iter().map(|group| (keyed[group[0]].clone(), group)).collect())
}

fn aggregate(own: &AggregateRel, env: &Frame<'_>, sink: Sink<'_>) -> Result<bool> {
    let rows = all(&own.input, env)?;
    let groups = match own.groups.is_empty() {
        true => vec![(Vec::new(), (0..rows.len()).collect())],
        false => groups_by(&rows, &own.groups, env)?,
    };
    let finished = |(mut row, members): (Row, Vec<usize>)| {
        for call in &own.calls {
            row.push(aggregated(call, members.iter().map(|at| &rows[*at]), env)?);
        }
        Ok(row)
    };
    feed(groups.into_iter().map(finished), sink)
}

fn aggregated<'r>(
    call: &AggregateCall,
    rows: impl Iterator<Item = &'r Row>,
    env: &Frame<'_>,
) -> Result<Datum> {
    let mut taken = Vec::new();
    for row in rows {
        if passes(call.filter.as_ref(), row, env)? {
            taken.push(row.clone());
        }
    }
    let taken = sorted(taken, &call.order_by, env)?;
    let mut inputs = taken.iter().map(|row| values(&call.args, row, env)).collect::<Result<Vec<_>>>()?;
    inputs.retain(|args| !(call.function.skips_null() && args.iter().any(Datum::is_null)));

    if call.distinct {
        let order = ascending(&call.args);
        inputs = groups(&inputs, &order).iter().map(|group| inputs[group[0]].clone()).collect();
        // PostgreSQL finds distinct values by sorting them, and the result shows it.
        if call.order_by.is_empty() {
            inputs.sort_by(|a, b| compare_keys(&order, a, b));
        }
    }

    let types: Vec<TypeId> = call.args.iter().map(|arg| arg.ty().id).collect();
    let mut state = call.function.accumulator(&types);
    for args in &inputs {
        budget::poll()?;
        state.add(env.ctx, args)?;
    }
    state.result(env.ctx)
}

/// Holds one side, sorted by the keys that have one type on both sides, and searches it for each row of the other.
fn join(own: &Join, env: &Frame<'_>, sink: Sink<'_>) -> Result<bool> {
    let streams_right = own.streamed_side() == Some(1);
    let (streamed, held) = if streams_right { (&own.right, &own.left) } else { (&own.left, &own.right) };
    let searched = own.on.iter().filter(|key| !own.null_aware && key.left.ty().id == key.right.ty().id);
    let (streamed_keys, held_keys): (Vec<&Scalar>, Vec<&Scalar>) = searched
        .map(|key| if streams_right { (&key.right, &key.left) } else { (&key.left, &key.right) })
        .unzip();

    let order = ascending(held_keys.iter().copied());
    let keyed = |row: Row| Ok((values(held_keys.iter().copied(), &row, env)?, row));
    let mut held = all(held, env)?.into_iter().map(keyed).collect::<Result<Vec<_>>>()?;
    held.sort_by(|(a, _), (b, _)| compare_keys(&order, a, b));

    let output = |both: &[Datum]| -> Row {
        own.output.iter().map(|at| both.get(*at).cloned().unwrap_or(Datum::Null)).collect()
    };
    run(streamed, env, &mut |row| {
        let key = values(streamed_keys.iter().copied(), &row, env)?;
        let first = held.partition_point(|(other, _)| compare_keys(&order, other, &key).is_lt());
        let mut has_match = false;
        for (_, other) in
            held[first..].iter().take_while(|(other, _)| compare_keys(&order, other, &key).is_eq())
        {
            budget::poll()?;
            let (left, right) = if streams_right { (other, &row) } else { (&row, other) };
            let both = [left.as_slice(), right.as_slice()].concat();
            if !keys_match(own, left, right, env)? || !rest_matches(own, &both, env)? {
                continue;
            }

            has_match = true;
            if matches!(own.kind, JoinKind::Semi | JoinKind::Anti) {
                break;
            }
            if !sink(output(&both))? {
                return Ok(false);
            }
        }
        match (own.kind, has_match) {
            (JoinKind::Semi, true) | (JoinKind::Anti | JoinKind::Left, false) => sink(output(&row)),
            _ => Ok(true),
        }
    })
}

/// For NOT IN, a NULL matches everything.
fn keys_match(own: &Join, left: &[Datum], right: &[Datum], env: &Frame<'_>) -> Result<bool> {
    for key in &own.on {
        let pair = [eval_in(&key.left, left, env)?, eval_in(&key.right, right, env)?];
        let is_equal = match pair.iter().any(Datum::is_null) {
            true => own.null_aware,
            false => (key.equal.eval)(env.ctx, &pair)?.as_bool() == Some(true),
        };
        if !is_equal {
            return Ok(false);
        }
    }
    Ok(true)
}

fn rest_matches(own: &Join, both: &[Datum], env: &Frame<'_>) -> Result<bool> {
    match own.residual.as_ref().filter(|_| own.null_aware) {
        Some(residual) => Ok(eval_in(residual, both, env)?.as_bool() != Some(false)),
        None => passes(own.residual.as_ref(), both, env),
    }
}

fn apply(own: &Apply, columns: &[Column], row: Row, env: &Frame<'_>, sink: Sink<'_>) -> Result<bool> {
    let followed = |rest: &[Datum]| [row.as_slice(), rest].concat();
    let padded = || followed(&vec![Datum::Null; columns.len() - row.len()]);
    if !own.guard.as_ref().map_or(Ok(true), |guard| holds(guard, &row, env))? {
        return sink(padded());
    }

    let outer: Vec<&[Datum]> = std::iter::once(row.as_slice()).chain(env.outer.iter().copied()).collect();
    let inner = &Frame { env: Env { outer: &outer, ..env.env }, ..*env };
    let ty = columns.last().map_or(TypeId::UNKNOWN.plain(), |c| c.ty);
    let value = match &own.kind {
        ApplyKind::Lateral { left, on } => {
            let mut has_match = false;
            let wants = run(&own.subplan, inner, &mut |rest| {
                let both = followed(&rest);
                let is_match = passes(on.as_ref(), &both, env)?;
                has_match |= is_match;
                if is_match { sink(both) } else { Ok(true) }
            })?;
            return if *left && !has_match { sink(padded()) } else { Ok(wants) };
        }
        ApplyKind::Scalar | ApplyKind::Lock(_) => value_of(&own.subplan, SlotKind::Scalar, ty, inner)?,
        ApplyKind::Exists => value_of(&own.subplan, SlotKind::Exists, ty, inner)?,
        ApplyKind::Array => value_of(&own.subplan, SlotKind::Array, ty, inner)?,
        ApplyKind::Quantified { all, test } => {
            let mut value = Datum::Bool(*all);
            run(&own.subplan, inner, &mut |rest| {
                let tested = eval_in(test, &followed(&rest), env)?;
                if tested.as_bool() != Some(*all) {
                    value = tested;
                }
                Ok(value.as_bool() != Some(!*all))
            })?;
            value
        }
    };
    sink(followed(&[value]))
}

/// The value of a subquery.
fn value_of(rel: &Rel, kind: SlotKind, ty: SqlType, env: &Frame<'_>) -> Result<Datum> {
    let rows_max = match kind {
        SlotKind::Exists => 1,
        SlotKind::Scalar => 2,
        SlotKind::Array => usize::MAX,
    };
    let mut firsts = Vec::new();
    run(rel, env, &mut |row| {
        firsts.push(row.into_iter().next().unwrap_or(Datum::Null));
        Ok(firsts.len() < rows_max)
    })?;

    match kind {
        SlotKind::Exists => Ok(Datum::Bool(!firsts.is_empty())),
        SlotKind::Scalar if firsts.len() > 1 => Err(DatumError::raised(
            *b"21000",
            "more than one row returned by a subquery used as an expression",
        )),
        SlotKind::Scalar => Ok(firsts.pop().unwrap_or(Datum::Null)),
        SlotKind::Array => {
            Datum::array(ty.id.element().ok_or_else(|| internal("no array"))?, firsts).bounded()
        }
    }
}
