//! What the reader of an operator wants of it: an order, and perhaps only the first rows.
//!
//! A goal starts at a limit, a sort, an EXISTS or a cursor, and goes down through the operators that can pass it on. It is a wish:
//! `joins` and `paths` weigh it against the cost, and a sort stays wherever its order does not come about.

use super::copies::substitute;
use super::split_or::widens;
use super::{ids, is_volatile, used_by};
use crate::bind::same::same;
use crate::plan::*;
use crate::scalar::Scalar;
use datum::{Datum, TypeId};
use std::collections::HashMap;

/// What a LIMIT or an OFFSET is taken for whose value is not known yet: a page of an application.
const UNKNOWN_COUNT: f64 = 25.0;
/// The rows that an operator is taken to read for each that it yields, while it has no estimate.
const UNKNOWN_INTAKE: f64 = 4.0;

/// How many rows a reader is expected to take.
#[derive(Clone, Copy, Default, PartialEq)]
pub(super) enum Wanted {
    #[default]
    All,
    Rows(f64),
    /// All rows of so many values of the goal's order.
    Runs(f64),
    Share(f64),
}

impl Wanted {
    /// A cursor's first rows should come soon, but not by a plan that takes fifty times as long for all of them.
    pub const OF_CURSOR: Wanted = Wanted::Share(0.02);

    /// `runs`: the distinct values of the goal's order among the rows.
    pub fn share(self, rows: f64, runs: f64) -> f64 {
        match self {
            Wanted::All => 1.0,
            Wanted::Rows(count) => count / rows,
            // Only the next run shows that one has ended.
            Wanted::Runs(count) => (count + 1.0) / runs,
            Wanted::Share(share) => share,
        }
        .min(1.0)
    }
}

#[derive(Clone, Default)]
pub(super) struct Goal {
    /// Over the operator's output. A path that has only the first keys is still of use.
    pub order: Vec<SortKey>,
    pub wanted: Wanted,
    /// Nobody looks at more than so many of the rows that come first in `order`. Unlike `wanted`, this is certain.
    pub cut: Option<Scalar>,
}

/// The order in which an aggregate would like its input.
pub(super) struct Grouping {
    /// Positions in its groups, one for each key of `order`.
    pub positions: Vec<usize>,
    pub order: Vec<SortKey>,
    /// So many keys of `order` are also the first of the goal above.
    pub served: usize,
}

impl Goal {
    pub fn of(wanted: Wanted) -> Goal {
        Goal { wanted, ..Goal::default() }
    }

    pub fn may_stop(&self) -> bool {
        self.wanted != Wanted::All
    }

    /// The goal for one input of `rel`, by its position. Joins have their own rules.
    pub fn of_input(&self, rel: &Rel, at: usize) -> Goal {
        match &rel.kind {
            RelKind::Project { exprs, .. } => self.through(&rel.columns, exprs),
            RelKind::Apply(apply) if at == 1 => match apply.kind {
                ApplyKind::Exists => Goal::of(Wanted::Rows(1.0)),
                _ => Goal::default(),
            },
            RelKind::Apply(apply) => self.passed_on(rel, &apply.input),
            RelKind::ProjectSet { input, .. } => self.passed_on(rel, input),
            RelKind::Filter { input, .. } => self.passed_on(rel, input).scaled(rel, input),
            RelKind::Sort { keys, .. } => {
                let is_of_use = self.order.is_empty() || common_keys(&self.order, keys) > 0;
                let wanted = if is_of_use { self.wanted } else { Wanted::All };
                Goal { order: keys.clone(), wanted, cut: self.cut.clone().filter(|_| self.order.is_empty()) }
            }
            RelKind::Limit { limit: None, offset: None, .. } => self.clone(),
            RelKind::Limit { limit, offset, ties, .. } => {
                let cut = cut(limit.as_ref(), offset.as_ref()).filter(|_| ties.is_empty());
                Goal { cut, ..Goal::of(self.limited(rel, count(limit.as_ref()), count(offset.as_ref()))) }
            }
            RelKind::DistinctOn { input, .. } => Goal::of(self.wanted_as_is(rel)).scaled(rel, input),
            RelKind::Distinct { input } if self.order.is_empty() => Goal::of(self.wanted).scaled(rel, input),
            RelKind::Distinct { .. } | RelKind::Aggregate(_) => match (self.grouping(rel), self.wanted) {
                (Some(Grouping { order, .. }), Wanted::Rows(count)) => {
                    Goal { order, ..Goal::of(Wanted::Runs(count)) }
                }
                (Some(Grouping { order, .. }), wanted) => Goal { order, ..Goal::of(wanted) },
                (None, _) => Goal::default(),
            },
            RelKind::Window(window) => match self.window_order(window) {
                Some(order) => Goal { order, ..Goal::of(self.wanted) },
                None => Goal::default(),
            },
            RelKind::SetOp { op: SetOpKind::Union, all: true, left, right } => {
                self.of_branch(&rel.columns, if at == 0 { left } else { right })
            }
            _ => Goal::default(),
        }
    }

    /// The goal for a branch of a UNION ALL with these columns.
    pub fn of_branch(&self, columns: &[Column], branch: &Rel) -> Goal {
        if self.may_stop() { self.through(columns, &values(&branch.columns)) } else { Goal::default() }
    }

    /// The same goal with the first keys of its order, which these stand for. Rows in no order are of no use to one who must sort them.
    pub fn with_order(&self, order: Vec<SortKey>) -> Goal {
        if order.is_empty() && !self.order.is_empty() {
            return Goal::default();
        }
        let cut = self.cut.clone().filter(|_| order.len() == self.order.len());
        Goal { order, wanted: self.wanted, cut }
    }

    /// For the input of an operator that yields `rel` of it.
    pub fn scaled(self, rel: &Rel, input: &Rel) -> Goal {
        let intake = if rel.rows > 0.0 && input.rows > 0.0 { input.rows / rel.rows } else { UNKNOWN_INTAKE };
        match self.wanted {
            Wanted::Rows(count) => Goal { wanted: Wanted::Rows(count * intake), cut: None, ..self },
            _ => Goal { cut: None, ..self },
        }
    }

    fn through(&self, columns: &[Column], exprs: &[Scalar]) -> Goal {
        self.with_order(restated(&self.order, columns, exprs))
    }

    /// For an operator that keeps the order of its input, and may add columns.
    fn passed_on(&self, rel: &Rel, input: &Rel) -> Goal {
        if self.order.is_empty() {
            return Goal::of(self.wanted);
        }
        let added = &ids(rel) - &ids(input);
        let known = self.order.iter().take_while(|key| used_by(&key.expr).is_disjoint(&added));
        Goal { cut: None, ..self.with_order(known.cloned().collect()) }
    }

    /// What is wanted of an operator whose order cannot be chosen.
    fn wanted_as_is(&self, rel: &Rel) -> Wanted {
        let is_served = known_order(rel, &self.order) == self.order.len();
        if is_served && !matches!(self.wanted, Wanted::Runs(_)) { self.wanted } else { Wanted::All }
    }

    fn limited(&self, rel: &Rel, limit: Option<f64>, offset: Option<f64>) -> Wanted {
        let skipped = offset.unwrap_or(0.0);
        match (self.wanted_as_is(rel), limit) {
            (Wanted::Rows(count), _) => Wanted::Rows(limit.map_or(count, |limit| limit.min(count)) + skipped),
            (_, Some(limit)) => Wanted::Rows(limit + skipped),
            (wanted, None) => wanted,
        }
    }

    /// Of an aggregate or a DISTINCT. `None`: no order of its input would bring the wanted groups sooner.
    pub fn grouping(&self, rel: &Rel) -> Option<Grouping> {
        let groups = match &rel.kind {
            _ if !self.may_stop() => return None,
            RelKind::Aggregate(aggregate) if aggregate.sets.is_none() => aggregate.groups.clone(),
            RelKind::Distinct { .. } => values(&rel.columns),
            _ => return None,
        };

        let (mut positions, mut order) = (Vec::new(), Vec::new());
        for key in &self.order {
            let is_it = |at: &usize| ordered_column(&key.expr) == Some(rel.columns[*at].id);
            let Some(at) = (0..groups.len()).find(is_it) else { break };
            positions.push(at);
            order.push(SortKey { expr: groups[at].clone(), ..*key });
        }
        let served = order.len();
        if served == 0 && !self.order.is_empty() || groups.is_empty() || groups.iter().any(is_volatile) {
            return None;
        }

        // An index is read in one direction.
        let descending = order.last().is_some_and(|key| key.descending);
        for (at, expr) in groups.into_iter().enumerate() {
            if !positions[..served].contains(&at) {
                positions.push(at);
                order.push(SortKey { expr, descending, nulls_first: descending });
            }
        }
        Some(Grouping { positions, order, served })
    }

    /// The order of the input in which a window yields the wanted rows before it has read all. `None`: there is none.
    pub fn window_order(&self, window: &WindowRel) -> Option<Vec<SortKey>> {
        if !self.may_stop() || window.partition.is_empty() && window.lookahead().is_none() {
            return None;
        }

        // Partitions may come in either direction.
        let of_partition = window.partition.iter().enumerate().map(|(at, expr)| {
            let asked = self.order.get(at).filter(|key| same(&key.expr, expr)).cloned();
            asked.unwrap_or_else(|| SortKey { expr: expr.clone(), descending: false, nulls_first: false })
        });
        let order: Vec<SortKey> = of_partition.chain(window.order.iter().cloned()).collect();
        let is_of_use = self.order.is_empty() || common_keys(&self.order, &order) > 0;
        (is_of_use && !order.iter().any(|key| is_volatile(&key.expr))).then_some(order)
    }
}

pub(super) fn values(columns: &[Column]) -> Vec<Scalar> {
    columns.iter().map(|column| Scalar::column(column.id, column.ty)).collect()
}

/// The first keys of an order over `columns`, as keys over what these are computed from.
fn restated(order: &[SortKey], columns: &[Column], exprs: &[Scalar]) -> Vec<SortKey> {
    if order.is_empty() {
        return Vec::new();
    }
    let computed: HashMap<usize, &Scalar> = columns.iter().map(|column| column.id).zip(exprs).collect();
    let below = order.iter().cloned().map_while(|mut key| {
        (substitute(&mut key.expr, &computed) && !is_volatile(&key.expr)).then_some(key)
    });
    below.collect()
}

/// How many keys two orders begin with alike.
pub(super) fn common_keys(a: &[SortKey], b: &[SortKey]) -> usize {
    let are_alike = |(a, b): &(&SortKey, &SortKey)| {
        (a.descending, a.nulls_first) == (b.descending, b.nulls_first)
            && same(&a.expr, &b.expr)
            && !is_volatile(&a.expr)
    };
    a.iter().zip(b).take_while(are_alike).count()
}

/// How many keys of an order the rows of a tree have because it sorts them. Call it before the tree's paths are chosen.
pub(super) fn known_order(rel: &Rel, order: &[SortKey]) -> usize {
    match &rel.kind {
        _ if order.is_empty() => 0,
        RelKind::Sort { keys, .. } => common_keys(order, keys),
        RelKind::Project { input, exprs } => known_order(input, &restated(order, &rel.columns, exprs)),
        RelKind::Filter { input, .. } | RelKind::Limit { input, .. } | RelKind::DistinctOn { input, .. } => {
            known_order(input, order)
        }
        _ => 0,
    }
}

pub(super) fn is_integer(ty: TypeId) -> bool {
    matches!(ty, TypeId::INT2 | TypeId::INT4 | TypeId::INT8)
}

/// The column that has the same order and the same equality as an expression.
pub(super) fn ordered_column(expr: &Scalar) -> Option<usize> {
    match expr {
        Scalar::Column { index, .. } => Some(*index),
        // Trailing spaces count for nothing in a `character`, and an OID has no sign.
        Scalar::Relabel { arg, ty } => {
            let (from, to) = (arg.ty().id, ty.id);
            let is_kept = from == to || to != TypeId::BPCHAR && is_integer(from) == is_integer(to);
            ordered_column(arg).filter(|_| is_kept)
        }
        Scalar::Cast { cast, arg, .. } => {
            let is_wider = is_integer(cast.to) && widens(cast.from, cast.to);
            ordered_column(arg).filter(|_| is_wider || (cast.from, cast.to) == (TypeId::CIDR, TypeId::INET))
        }
        _ => None,
    }
}

/// The value of a LIMIT or an OFFSET, or a guess. `None`: there is none.
pub(super) fn count(count: Option<&Scalar>) -> Option<f64> {
    match count?.as_const() {
        Some(value) => Some(value.as_i64()?.max(0) as f64),
        None => Some(UNKNOWN_COUNT),
    }
}

/// How many rows a limit reads at most, if an operator below it can compute that too.
fn cut(limit: Option<&Scalar>, offset: Option<&Scalar>) -> Option<Scalar> {
    let limit = limit.filter(|limit| !is_volatile(limit) && used_by(limit).is_empty())?;
    let Some(offset) = offset else { return Some(limit.clone()) };
    let known = |count: &Scalar| count.as_const()?.as_i64().filter(|count| *count >= 0);
    Some(Scalar::constant(Datum::Int8(known(limit)?.checked_add(known(offset)?)?), TypeId::INT8))
}
