//! Moves conditions towards the scans; outer joins whose padded rows a condition rejects become inner ones.

use super::conditions::{cheap_first, fails_by_row, fails_by_value};
use super::copies::{nodes, substitute};
use super::equal_keys::is_decided_by;
use super::postpone_locks::take_late;
use super::split_or::{cannot_fail, factored};
use super::{fold, ids, is_declared_volatile, is_volatile, leakproof, used_by, wrap};
use crate::eval::eval;
use crate::plan::*;
use crate::scalar::Scalar;
use datum::function::Volatility;
use datum::{Datum, EvalContext};
use std::collections::{HashMap, HashSet};

/// The nodes of all copies of the conditions that go into the branches of one set operation.
const BRANCH_NODES_MAX: usize = 100_000;
/// Conditions of so many nodes go into any number of branches.
const FEW_NODES_MAX: usize = 64;

fn and(filter: &mut Option<Scalar>, more: Vec<Scalar>) {
    let mut all = filter.take().map_or(vec![], Scalar::conjuncts);
    all.extend(more);
    *filter = Scalar::conjunction(all);
}
/// Splits by whether the condition's columns, as far as they are of `all`, are all of `side`.
fn take(predicates: &mut Vec<Scalar>, all: &HashSet<usize>, side: &HashSet<usize>) -> Vec<Scalar> {
    let (mine, rest) = std::mem::take(predicates).into_iter().partition(|p| {
        !is_declared_volatile(p) && used_by(p).iter().all(|c| side.contains(c) || !all.contains(c))
    });
    *predicates = rest;
    mine
}
/// Takes out the conditions that may move. One that can fail stays behind any that stays, which may be its guard.
fn take_if(predicates: &mut Vec<Scalar>, mut may_move: impl FnMut(&Scalar) -> bool) -> Vec<Scalar> {
    let mut is_guarded = false;
    let moving = predicates.extract_if(.., |p| {
        let stays = is_volatile(p) || is_guarded && fails_by_row(p) || !may_move(p);
        is_guarded |= stays;
        !stays
    });
    moving.collect()
}

/// Whether a column can be computed for rows that the tree would have rejected first.
pub(super) fn is_made_safely(rel: &Rel, id: usize) -> bool {
    let at = rel.columns.iter().position(|column| column.id == id);
    match (&rel.kind, at) {
        (RelKind::Project { input, exprs }, Some(at)) => {
            let is_column = matches!(exprs[at], Scalar::Column { .. });
            (is_column || cannot_fail(&exprs[at]))
                && used_by(&exprs[at]).into_iter().all(|id| is_made_safely(input, id))
        }
        (RelKind::Project { .. }, None) => true,
        (RelKind::SetOp { left, right, .. }, Some(at)) => {
            [left, right].into_iter().all(|side| is_made_safely(side, side.columns[at].id))
        }
        _ => rel.inputs().into_iter().all(|input| is_made_safely(input, id)),
    }
}

/// Whether a NULL in any of these columns makes the condition not true.
fn rejects_null(p: &Scalar, columns: &HashSet<usize>) -> bool {
    fn strict(s: &Scalar, columns: &HashSet<usize>) -> bool {
        match s {
            Scalar::Column { index, .. } => columns.contains(index),
            Scalar::Operator { operator, args, .. } => {
                operator.strict && args.iter().any(|a| strict(a, columns))
            }
            Scalar::Call { function, args, spread: false, .. } => {
                function.strict && args.iter().any(|a| strict(a, columns))
            }
            Scalar::Pure { routine, args, .. } => {
                routine.is_strict && args.iter().any(|a| strict(a, columns))
            }
            Scalar::Cast { arg, .. }
            | Scalar::Relabel { arg, .. }
            | Scalar::CastViaText { arg, .. }
            | Scalar::Typmod { arg, .. } => strict(arg, columns),
            Scalar::InList { arg, .. } => strict(arg, columns),
            // Over an empty array ANY is false and ALL is true, even for NULL.
            Scalar::Quantified { arg, array, .. } => {
                let has_elements = matches!(array.as_const(), Some(Datum::Array(a)) if !a.values.is_empty());
                strict(array, columns) || (has_elements && strict(arg, columns))
            }
            _ => false,
        }
    }
    match p {
        Scalar::IsNull { arg, negated: true } => strict(arg, columns),
        Scalar::And(args) => args.iter().any(|a| rejects_null(a, columns)),
        Scalar::Or(args) => args.iter().all(|a| rejects_null(a, columns)),
        Scalar::Quantified { all: false, arg, .. } if strict(arg, columns) => true,
        Scalar::Not(arg) => strict(arg, columns),
        p => strict(p, columns),
    }
}

/// Pushes conditions (over the tree's output) into the tree.
pub fn push_down(rel: Rel, mut predicates: Vec<Scalar>) -> Rel {
    cheap_first(&mut predicates);
    let late = take_late(&rel, &mut predicates);
    let pushed = match rel.kind {
        RelKind::SetOp { op, all, .. } => push_into_branches(rel, (op, all), predicates),
        _ => push_into(rel, predicates),
    };
    wrap(pushed, late)
}

fn push_into(mut rel: Rel, mut predicates: Vec<Scalar>) -> Rel {
    match rel.kind {
        RelKind::Filter { input, predicate } => {
            // The inner condition may be what keeps an outer one from failing.
            let at = if predicates.iter().all(leakproof::is_leakproof) { predicates.len() } else { 0 };
            predicates.splice(at..at, factored(predicate));
            push_down(*input, predicates)
        }
        RelKind::Project { input, exprs } => {
            let map: HashMap<usize, &Scalar> = rel.columns.iter().map(|c| c.id).zip(&exprs).collect();
            let (mut down, mut stay) = (vec![], vec![]);
            for mut p in predicates {
                let blocked = is_declared_volatile(&p)
                    || used_by(&p).iter().any(|c| map.get(c).is_some_and(|e| is_volatile(e)));
                if !blocked && substitute(&mut p, &map) {
                    down.push(p);
                } else {
                    stay.push(p);
                }
            }
            rel.kind = RelKind::Project { input: Box::new(push_down(*input, down)), exprs };
            wrap(rel, stay)
        }
        RelKind::Join(mut j) => {
            let (left, right) = (ids(&j.left), ids(&j.right));
            let all: HashSet<usize> = left.union(&right).copied().collect();
            if j.kind == JoinKind::Left && predicates.iter().any(|p| rejects_null(p, &right)) {
                j.kind = JoinKind::Inner;
            }
            if j.kind == JoinKind::Full {
                let (l, r) = (
                    predicates.iter().any(|p| rejects_null(p, &left)),
                    predicates.iter().any(|p| rejects_null(p, &right)),
                );
                match (l, r) {
                    (true, true) => j.kind = JoinKind::Inner,
                    (true, false) => j.kind = JoinKind::Left,
                    (false, true) => {
                        std::mem::swap(&mut j.left, &mut j.right);
                        rel.columns = j.left.columns.iter().chain(&j.right.columns).cloned().collect();
                        rel.kind = RelKind::Join(Box::new(Join { kind: JoinKind::Left, ..*j }));
                        return push_down(rel, predicates);
                    }
                    _ => {}
                }
            }
            let mut conditions = j.residual.take().map_or(vec![], factored);
            let (mut to_left, mut to_right) = (vec![], vec![]);
            let mut above = vec![];
            match j.kind {
                JoinKind::Inner => {
                    conditions.append(&mut predicates);
                    to_left = take(&mut conditions, &all, &left);
                    to_right = take(&mut conditions, &all, &right);
                }
                JoinKind::Left => {
                    to_left = take(&mut predicates, &all, &left);
                    above = predicates;
                    to_right = take(&mut conditions, &all, &right);
                }
                JoinKind::Semi => {
                    to_left = predicates;
                    to_left.extend(take(&mut conditions, &all, &left));
                    to_right = take(&mut conditions, &all, &right);
                }
                JoinKind::Anti => {
                    to_left = predicates;
                    if !j.null_aware {
                        to_right = take(&mut conditions, &all, &right);
                    }
                }
                JoinKind::Full => above = predicates,
            }
            j.left = push_down(j.left, to_left);
            j.right = push_down(j.right, to_right);
            cheap_first(&mut conditions);
            j.residual = Scalar::conjunction(conditions);
            rel.kind = RelKind::Join(j);
            wrap(rel, above)
        }
        RelKind::Apply(mut a) => {
            let input = ids(&a.input);
            let all: HashSet<usize> = rel.columns.iter().map(|c| c.id).collect();
            let down = take(&mut predicates, &all, &input);
            if matches!(a.kind, ApplyKind::Lock(_)) {
                // They must also hold for the version that is locked.
                predicates.splice(0..0, down.iter().cloned());
            }
            a.input = push_down(a.input, down);
            a.subplan = push_down(a.subplan, vec![]);
            rel.kind = RelKind::Apply(a);
            wrap(rel, predicates)
        }
        RelKind::Aggregate(mut a) => {
            let plain: HashSet<usize> = a
                .groups
                .iter()
                .zip(&rel.columns)
                .filter(|(g, c)| matches!(g, Scalar::Column { index, .. } if *index == c.id))
                .map(|(_, c)| c.id)
                .collect();
            let all: HashSet<usize> = rel.columns.iter().map(|c| c.id).collect();
            let down = if a.sets.is_none() && !a.groups.is_empty() {
                take(&mut predicates, &all, &plain)
            } else {
                vec![]
            };
            a.input = push_down(a.input, down);
            rel.kind = RelKind::Aggregate(a);
            wrap(rel, predicates)
        }
        RelKind::Sort { input, keys, fetch, presorted } if fetch.is_none() => {
            rel.kind =
                RelKind::Sort { input: Box::new(push_down(*input, predicates)), keys, fetch, presorted };
            rel
        }
        RelKind::Limit { mut input, limit: None, offset: None, ties } => {
            let (down, mut stay) = leakproof::split(predicates, &mut input);
            let mut input = Box::new(push_down(*input, down));
            leakproof::guard(&mut stay, &mut input);
            rel.kind = RelKind::Limit { input, limit: None, offset: None, ties };
            wrap(rel, stay)
        }
        RelKind::Distinct { input } => {
            let (stay, down) = predicates.into_iter().partition(is_volatile);
            rel.kind = RelKind::Distinct { input: Box::new(push_down(*input, down)) };
            wrap(rel, stay)
        }
        RelKind::Window(mut w) => {
            let own = rel.columns.iter().map(|c| c.id).collect();
            let down = take_if(&mut predicates, |p| is_decided_by(p, &w.partition, &own));
            w.input = push_down(w.input, down);
            rel.kind = RelKind::Window(w);
            wrap(rel, predicates)
        }
        RelKind::DistinctOn { input, keys } => {
            let own = ids(&input);
            let down = take_if(&mut predicates, |p| is_decided_by(p, &keys, &own));
            rel.kind = RelKind::DistinctOn { input: Box::new(push_down(*input, down)), keys };
            wrap(rel, predicates)
        }
        RelKind::ProjectSet { input, exprs } => {
            // A row whose sets are empty is not seen above.
            let passed = ids(&input);
            let made: HashSet<usize> =
                rel.columns.iter().map(|c| c.id).filter(|id| !passed.contains(id)).collect();
            let down = take_if(&mut predicates, |p| used_by(p).is_disjoint(&made) && is_harmless(p, &input));
            rel.kind = RelKind::ProjectSet { input: Box::new(push_down(*input, down)), exprs };
            wrap(rel, predicates)
        }
        RelKind::Scan(mut s) => {
            and(&mut s.filter, predicates);
            rel.kind = RelKind::Scan(s);
            rel
        }
        RelKind::VirtualScan(mut s) => {
            and(&mut s.filter, predicates);
            rel.kind = RelKind::VirtualScan(s);
            rel
        }
        _ => {
            for input in rel.inputs_mut() {
                let inner = std::mem::replace(input, Rel::one_row());
                *input = push_down(inner, vec![]);
            }
            wrap(rel, predicates)
        }
    }
}

/// Whether a condition over a tree raises no error, even for rows that it would not have seen where it stands.
pub(super) fn is_harmless(p: &Scalar, rel: &Rel) -> bool {
    !fails_by_row(p) && uses_safe_columns(p, rel)
}

fn uses_safe_columns(condition: &Scalar, rel: &Rel) -> bool {
    used_by(condition).into_iter().all(|id| is_made_safely(rel, id))
}

/// Gives a copy of each condition to both sides of a set operation.
fn push_into_branches(mut rel: Rel, (op, all): (SetOpKind, bool), mut predicates: Vec<Scalar>) -> Rel {
    let keys: Vec<Scalar> = rel.columns.iter().map(|c| Scalar::column(c.id, c.ty)).collect();
    let own = ids(&rel);
    let (mut copied, mut branches) = (0, None);
    let down = take_if(&mut predicates, |p| {
        let may_move = match op {
            SetOpKind::Union => all || is_decided_by(p, &keys, &own),
            // Each side has rows that do not come out.
            SetOpKind::Intersect | SetOpKind::Except => {
                !fails_by_value(p) && uses_safe_columns(p, &rel) && is_decided_by(p, &keys, &own)
            }
        };
        let with = copied + nodes(p);
        let fits =
            with <= FEW_NODES_MAX || with * *branches.get_or_insert_with(|| leaves(&rel)) <= BRANCH_NODES_MAX;
        if may_move && fits {
            copied = with;
        }
        may_move && fits
    });

    let columns = rel.columns.clone();
    for input in rel.inputs_mut() {
        let branch = std::mem::replace(input, Rel::one_row());
        let values: Vec<Scalar> = branch.columns.iter().map(|c| Scalar::column(c.id, c.ty)).collect();
        let renamed: HashMap<usize, &Scalar> = columns.iter().map(|c| c.id).zip(&values).collect();
        let mut conditions = down.clone();
        for p in &mut conditions {
            assert!(substitute(p, &renamed), "a column is never too large to copy");
        }

        *input = match conditions.iter().any(|p| rules_out(p, &branch)) {
            true => Rel::new(RelKind::Values(Vec::new()), branch.columns),
            false => push_down(branch, conditions),
        };
    }
    wrap(rel, predicates)
}

fn leaves(rel: &Rel) -> usize {
    rel.inputs().into_iter().map(leaves).sum::<usize>().max(1)
}

/// Whether the constants of a branch fail a condition, as `'order' AS kind` fails `kind = 'user'`.
fn rules_out(p: &Scalar, branch: &Rel) -> bool {
    let (mut verdict, mut below) = (p.clone(), branch);
    while let RelKind::Project { input, exprs } = &below.kind {
        if !substitute(&mut verdict, &below.columns.iter().map(|c| c.id).zip(exprs).collect()) {
            return false;
        }
        below = input;
    }

    fold(&mut verdict);
    !verdict.any(&mut |part| !is_same_in_all_sessions(part))
        && matches!(
            eval(&verdict, &[], &[], &[], &EvalContext::default()),
            Ok(Datum::Bool(false) | Datum::Null)
        )
}

/// Whether a node that folding has left needs nothing but its operands. What PostgreSQL calls immutable may need more: the text of a
/// float or a bytea depends on settings.
fn is_same_in_all_sessions(node: &Scalar) -> bool {
    match node {
        Scalar::Const { .. } | Scalar::And(_) | Scalar::Or(_) | Scalar::Not(_) => true,
        Scalar::IsNull { .. } | Scalar::IsBool { .. } => true,
        Scalar::InList { operator, .. }
        | Scalar::Quantified { operator, .. }
        | Scalar::IsDistinct { equal: operator, .. } => operator.volatility == Volatility::Immutable,
        _ => false,
    }
}
