//! Writes the operators of a fragment. `take` reads them in the same order.

use super::choices::{EXCLUDES, JOIN_KINDS, SET_OPS, STRATEGIES, TAGS, Tag, UNITS};
use crate::distribute::repeats_second_input;
use crate::plan::*;
use crate::scalar::Scalar;
use crate::wire::bytes::Writer;
use datum::{Aggregate, TypeId};

/// Each method gives `None` for what has no form on the wire.
pub(super) struct TreeWriter {
    pub out: Writer,
    /// The widths of the outer rows, the outermost first.
    pub outer: Vec<usize>,
}

impl TreeWriter {
    pub fn operator(&mut self, rel: &Rel) -> Option<()> {
        self.out.choice(&TAGS, tag(&rel.kind)?)?;
        self.out.number(rel.number.into());
        self.out.number(rel.rows.ceil() as u64);
        self.out.number(rel.cost.width_bytes.ceil() as u64);
        self.list(&rel.columns, |writer, column| {
            writer.out.number(column.id as u64);
            writer.out.ty(column.ty);
            Some(())
        })?;

        match rel.inputs()[..] {
            [first, second] if repeats_second_input(rel) => {
                self.operator(first)?;
                self.outer.push(first.columns.len());
                self.operator(second)?;
                self.outer.pop();
            }
            ref inputs => inputs.iter().try_for_each(|input| self.operator(input))?,
        }
        self.details(&rel.kind)
    }

    fn details(&mut self, kind: &RelKind) -> Option<()> {
        match kind {
            RelKind::Values(rows) => self.list(rows, |writer, row| writer.scalars(row))?,
            RelKind::Scan(scan) => self.scan(scan)?,
            RelKind::CteScan { cte, fetch } => {
                self.out.number(*cte as u64);
                self.positions(fetch);
            }
            RelKind::Filter { predicate, .. } => self.scalar(predicate)?,
            RelKind::Project { exprs, .. } | RelKind::DistinctOn { keys: exprs, .. } => {
                self.scalars(exprs)?
            }
            RelKind::Aggregate(aggregate) => self.aggregate(aggregate)?,
            RelKind::Window(window) => {
                self.scalars(&window.partition)?;
                self.sort_keys(&window.order)?;
                self.list(&window.calls, Self::window_call)?;
            }
            RelKind::Sort { keys, fetch, .. } => {
                self.sort_keys(keys)?;
                self.optional(fetch, Self::scalar)?;
            }
            RelKind::Limit { limit, offset, ties, .. } => {
                self.optional(limit, Self::scalar)?;
                self.optional(offset, Self::scalar)?;
                self.sort_keys(ties)?;
            }
            RelKind::Distinct { .. } => {}
            RelKind::Join(join) => self.join(join)?,
            RelKind::Apply(apply) => self.apply(apply)?,
            RelKind::SetOp { op, all, .. } => {
                self.out.choice(&SET_OPS, *op)?;
                self.out.flag(*all);
            }
            _ => return None,
        }
        Some(())
    }

    fn scan(&mut self, scan: &Scan) -> Option<()> {
        self.out.number(scan.table.id.into());
        // No index has the id 0, so a reader that knows no columnar copies refuses this.
        if scan.store == Store::Columns {
            self.out.number(0);
        }
        self.out.number(scan.index_id.into());
        [scan.index_join, scan.reverse, scan.ordered].into_iter().for_each(|flag| self.out.flag(flag));
        self.out.numbers(scan.fetch.iter().map(|id| u64::from(*id)));

        // A scan of several indexes says so by an empty list, which a reader that does not know them refuses.
        if !scan.others.is_empty() {
            self.out.number(0);
            self.list(&scan.others, |writer, read| {
                writer.out.number(read.index_id.into());
                writer.list(&read.spans, Self::span)
            })?;
        }
        self.list(&scan.spans, Self::span)?;
        self.optional(&scan.filter, Self::scalar)?;
        self.positions(&scan.output);
        self.optional(&scan.limit, Self::scalar)?;
        scan.lock.is_none().then_some(())
    }

    fn span(&mut self, span: &IndexSpan) -> Option<()> {
        self.list(&span.columns, Self::constraint)?;
        self.optional(&span.region, Self::constraint)?;
        self.out.flag(span.is_computed);
        self.optional(&span.buckets, |writer, buckets| {
            writer.variant(buckets.start.into()).bare_variant(buckets.end.into())
        })
    }

    fn constraint(&mut self, constraint: &ColumnConstraint) -> Option<()> {
        match constraint {
            ColumnConstraint::Equal(value) => self.variant(0).scalar(value),
            ColumnConstraint::In(values) => self.variant(1).scalars(values),
            ColumnConstraint::InArray(array) => self.variant(2).scalar(array),
            ColumnConstraint::Prefix(text) => self.variant(3).scalar(text),
            ColumnConstraint::Search { .. } => None,
            ColumnConstraint::IsNull => self.bare_variant(4),
            ColumnConstraint::NotIn(values) => self.variant(6).scalars(values),
            ColumnConstraint::All(parts) => self.variant(7).list(parts, Self::constraint),
            ColumnConstraint::Range { low, high } => {
                self.variant(5).optional(low, Self::bound)?;
                self.optional(high, Self::bound)
            }
        }
    }

    fn bound(&mut self, (value, is_inclusive): &(Scalar, bool)) -> Option<()> {
        self.scalar(value).map(|()| self.out.flag(*is_inclusive))
    }

    fn join(&mut self, join: &Join) -> Option<()> {
        if join.strategy != JoinStrategy::Lookup {
            self.out.choice(&STRATEGIES, join.strategy)?;
        }
        self.out.choice(&JOIN_KINDS, join.kind)?;
        self.list(&join.on, |writer, key| {
            writer.scalar(&key.left)?;
            writer.scalar(&key.right)?;
            let types: [TypeId; 2] = [key.equal.left?, key.equal.right];
            writer.out.signature(key.equal.name, &types);
            Some(())
        })?;
        self.optional(&join.residual, Self::scalar)?;
        self.positions(&join.output);
        self.out.flag(join.null_aware);
        Some(())
    }

    fn apply(&mut self, apply: &Apply) -> Option<()> {
        self.optional(&apply.guard, Self::scalar)?;
        match &apply.kind {
            ApplyKind::Scalar => self.bare_variant(0),
            ApplyKind::Exists => self.bare_variant(1),
            ApplyKind::Array => self.bare_variant(2),
            ApplyKind::Lock(_) => None,
            ApplyKind::Lateral { left, on } => {
                self.variant(3).out.flag(*left);
                self.optional(on, Self::scalar)
            }
            ApplyKind::Quantified { all, test } => {
                self.variant(4).out.flag(*all);
                self.scalar(test)
            }
        }
    }

    fn aggregate(&mut self, aggregate: &AggregateRel) -> Option<()> {
        self.scalars(&aggregate.groups)?;
        self.optional(&aggregate.sets, |writer, sets| {
            writer.out.number(sets.len() as u64);
            sets.iter().for_each(|set| writer.positions(set));
            Some(())
        })?;

        self.list(&aggregate.calls, |writer, call| {
            match &call.function {
                AggregateFunction::Registered(function) => writer.variant(0).registered(function)?,
                AggregateFunction::Own(_) => return None,
                AggregateFunction::Grouping(groups) => writer.variant(1).positions(groups),
            }
            writer.scalars(&call.args)?;
            writer.out.flag(call.distinct);
            writer.optional(&call.filter, Self::scalar)?;
            writer.sort_keys(&call.order_by)?;
            writer.out.ty(call.ty);
            Some(())
        })
    }

    fn registered(&mut self, function: &Aggregate) -> Option<()> {
        self.out.signature(function.name, function.args);
        self.out.number(function.oid.into());
        (!crate::eval::incomparable::is_guard(function)).then_some(())
    }

    fn window_call(&mut self, call: &WindowCall) -> Option<()> {
        match call.function {
            WindowFunction::Aggregate(function) => self.variant(0).registered(function)?,
            WindowFunction::Own(_) => return None,
            WindowFunction::Window(function) => self.variant(1).out.signature(function.name, function.args),
        }
        self.scalars(&call.args)?;
        self.optional(&call.filter, Self::scalar)?;

        self.out.choice(&UNITS, call.frame.units)?;
        self.frame_bound(&call.frame.start)?;
        self.frame_bound(&call.frame.end)?;
        self.out.choice(&EXCLUDES, call.frame.exclude)?;
        self.out.ty(call.ty);
        Some(())
    }

    fn frame_bound(&mut self, bound: &FrameBound) -> Option<()> {
        match bound {
            FrameBound::UnboundedPreceding => self.bare_variant(0),
            FrameBound::Preceding(offset) => self.variant(1).scalar(offset),
            FrameBound::CurrentRow => self.bare_variant(2),
            FrameBound::Following(offset) => self.variant(3).scalar(offset),
            FrameBound::UnboundedFollowing => self.bare_variant(4),
        }
    }

    fn sort_keys(&mut self, keys: &[SortKey]) -> Option<()> {
        self.list(keys, |writer, key| {
            writer.scalar(&key.expr)?;
            writer.out.flag(key.descending);
            writer.out.flag(key.nulls_first);
            Some(())
        })
    }

    fn scalars(&mut self, scalars: &[Scalar]) -> Option<()> {
        self.list(scalars, Self::scalar)
    }

    fn scalar(&mut self, scalar: &Scalar) -> Option<()> {
        let start = |rows: usize| self.outer[..rows].iter().sum::<usize>();
        let mut flat = scalar.clone();
        flat.transform(&mut |part| match *part {
            Scalar::Column { index, ty } => *part = Scalar::column(start(self.outer.len()) + index, ty),
            Scalar::Outer { level, index, ty } if level <= self.outer.len() => {
                *part = Scalar::column(start(self.outer.len() - level) + index, ty);
            }
            _ => {}
        });
        self.out.scalar(&flat)
    }

    fn positions(&mut self, positions: &[usize]) {
        self.out.numbers(positions.iter().map(|position| *position as u64));
    }

    fn variant(&mut self, number: u64) -> &mut TreeWriter {
        self.out.number(number);
        self
    }

    fn bare_variant(&mut self, number: u64) -> Option<()> {
        self.out.number(number);
        Some(())
    }

    fn list<T>(&mut self, items: &[T], mut put: impl FnMut(&mut Self, &T) -> Option<()>) -> Option<()> {
        self.out.number(items.len() as u64);
        items.iter().try_for_each(|item| put(self, item))
    }

    fn optional<T>(&mut self, item: &Option<T>, put: impl FnMut(&mut Self, &T) -> Option<()>) -> Option<()> {
        self.list(item.as_slice(), put)
    }
}

fn tag(kind: &RelKind) -> Option<Tag> {
    Some(match kind {
        RelKind::Values(_) => Tag::Values,
        RelKind::Scan(_) => Tag::Scan,
        RelKind::CteScan { .. } => Tag::CteScan,
        RelKind::Filter { .. } => Tag::Filter,
        RelKind::Project { .. } => Tag::Project,
        RelKind::Aggregate(_) => Tag::Aggregate,
        RelKind::Window(_) => Tag::Window,
        RelKind::Sort { .. } => Tag::Sort,
        RelKind::Limit { .. } => Tag::Limit,
        RelKind::Distinct { .. } => Tag::Distinct,
        RelKind::DistinctOn { .. } => Tag::DistinctOn,
        RelKind::Join(join) if join.strategy == JoinStrategy::Lookup => Tag::LookupJoin,
        RelKind::Join(_) => Tag::Join,
        RelKind::Apply(_) => Tag::Apply,
        RelKind::SetOp { .. } => Tag::SetOp,
        _ => return None,
    })
}
