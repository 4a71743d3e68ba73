//! Window functions: partitions are sorted, each frame is found row by row as PostgreSQL defines it, and datum's
//! accumulators run over it.
//!
//! A frame that only grows (from UNBOUNDED PRECEDING, the default) adds each row once; any other is computed anew for each
//! row.

use super::{Env, compare_keys, eval_in, sort_by};
use crate::plan::{
    AggregateFunction, FrameBound, FrameExclude, FrameUnits, WindowCall, WindowFunction, WindowRel,
};
use crate::scalar::Scalar;
use datum::function::Accumulator;
use datum::window::WindowKind;
use datum::{Datum, DatumError, TypeId, budget};
use std::cmp::Ordering;
use std::ops::Range;

type Row = Vec<Datum>;
type Order = Vec<(TypeId, bool, bool)>;

/// A row with the values by which it is sorted.
struct Sorted<'a> {
    row: &'a Row,
    partition: Row,
    order: Row,
}

/// Appends the values of the calls to each row. The result is sorted by partition and order.
///
/// # Errors
/// For the client.
pub fn compute(w: &WindowRel, env: &Env<'_>, rows: &[Row]) -> Result<Vec<Row>, DatumError> {
    let by_partition: Order = w.partition.iter().map(|p| (p.ty().id, false, false)).collect();
    let by_order: Order = w.order.iter().map(|k| (k.expr.ty().id, k.descending, k.nulls_first)).collect();
    let mut sorted = Vec::with_capacity(rows.len());
    for row in rows {
        budget::poll()?;
        let partition = w.partition.iter().map(|p| eval_in(p, row, env)).collect::<Result<Row, _>>()?;
        let order = w.order.iter().map(|k| eval_in(&k.expr, row, env)).collect::<Result<Row, _>>()?;
        sorted.push(Sorted { row, partition, order });
    }
    if !w.is_sorted {
        sort_by(&mut sorted, |a, b| {
            compare_keys(&by_partition, &a.partition, &b.partition)
                .then_with(|| compare_keys(&by_order, &a.order, &b.order))
        })?;
    }
    let mut out = Vec::with_capacity(rows.len());
    let mut at = 0;
    while at < sorted.len() {
        let same =
            |s: &Sorted| compare_keys(&by_partition, &sorted[at].partition, &s.partition) == Ordering::Equal;
        let end = at + sorted[at..].partition_point(same);
        let partition = Partition::new(env, &sorted[at..end], &by_order);
        let columns = w.calls.iter().map(|c| partition.call(c)).collect::<Result<Vec<_>, _>>()?;
        for (i, s) in sorted[at..end].iter().enumerate() {
            budget::poll()?;
            let mut row = s.row.clone();
            row.extend(columns.iter().map(|c| c[i].clone()));
            out.push(row);
        }
        at = end;
    }
    Ok(out)
}

/// One partition in order, with its peer groups.
struct Partition<'a> {
    env: &'a Env<'a>,
    rows: &'a [Sorted<'a>],
    /// The number of each row's peer group.
    group: Vec<usize>,
    /// First row of each peer group, and the end of the last.
    starts: Vec<usize>,
    /// Whether the first sort key descends.
    descending: bool,
}

impl<'a> Partition<'a> {
    fn new(env: &'a Env<'a>, rows: &'a [Sorted<'a>], order: &Order) -> Partition<'a> {
        let mut group = Vec::with_capacity(rows.len());
        let mut starts = Vec::new();
        for (i, row) in rows.iter().enumerate() {
            // Without ORDER BY all rows are peers.
            if i == 0 || compare_keys(order, &rows[i - 1].order, &row.order) != Ordering::Equal {
                starts.push(i);
            }
            group.push(starts.len() - 1);
        }
        starts.push(rows.len());
        let descending = order.first().is_some_and(|(_, descending, _)| *descending);
        Partition { env, rows, group, starts, descending }
    }
    fn peers(&self, row: usize) -> Range<usize> {
        let g = self.group[row];
        self.starts[g]..self.starts[g + 1]
    }
    fn eval(&self, scalar: &Scalar, row: usize) -> Result<Datum, DatumError> {
        eval_in(scalar, self.rows[row].row, self.env)
    }
    fn arg(&self, call: &WindowCall, n: usize, row: usize) -> Result<Option<Datum>, DatumError> {
        call.args.get(n).map(|a| self.eval(a, row)).transpose()
    }

    /// The value of a call for each row.
    fn call(&self, call: &WindowCall) -> Result<Vec<Datum>, DatumError> {
        let n = self.rows.len();
        let each =
            |f: &dyn Fn(usize) -> Result<Datum, DatumError>| (0..n).map(f).collect::<Result<Vec<_>, _>>();
        let kind = match &call.function {
            WindowFunction::Aggregate(own) => {
                return self.aggregate(call, &AggregateFunction::Registered(own));
            }
            WindowFunction::Own(own) => return self.aggregate(call, &AggregateFunction::Own(own.clone())),
            WindowFunction::Window(function) => function.kind,
        };
        match kind {
            WindowKind::RowNumber => each(&|i| Ok(Datum::Int8(i as i64 + 1))),
            WindowKind::Rank => each(&|i| Ok(Datum::Int8(self.peers(i).start as i64 + 1))),
            WindowKind::DenseRank => each(&|i| Ok(Datum::Int8(self.group[i] as i64 + 1))),
            WindowKind::PercentRank => each(&|i| {
                Ok(Datum::Float8(if n <= 1 { 0.0 } else { self.peers(i).start as f64 / (n - 1) as f64 }))
            }),
            WindowKind::CumeDist => each(&|i| Ok(Datum::Float8(self.peers(i).end as f64 / n as f64))),
            WindowKind::Ntile => self.ntile(call),
            WindowKind::Lag => self.shifted(call, -1),
            WindowKind::Lead => self.shifted(call, 1),
            WindowKind::FirstValue => each(&|i| self.nth(call, i, |f| f.first().copied())),
            WindowKind::LastValue => each(&|i| self.nth(call, i, |f| f.last().copied())),
            WindowKind::NthValue => each(&|i| {
                let Some(Datum::Int4(which)) = self.arg(call, 1, i)? else { return Ok(Datum::Null) };
                let which = usize::try_from(which).ok().filter(|w| *w > 0).ok_or_else(|| {
                    let text = "argument of nth_value must be greater than zero";
                    DatumError::InvalidArgumentForNthValue(text.into())
                })?;
                self.nth(call, i, |f| f.get(which - 1).copied())
            }),
        }
    }

    fn ntile(&self, call: &WindowCall) -> Result<Vec<Datum>, DatumError> {
        let n = self.rows.len();
        // The count comes from the first row that has one. The rows before it get NULL.
        let mut out = Vec::with_capacity(n);
        let count = loop {
            if out.len() == n {
                return Ok(out);
            }
            match self.arg(call, 0, out.len())?.and_then(|d| d.as_i64()) {
                Some(count) => break count,
                None => out.push(Datum::Null),
            }
        };
        let buckets = usize::try_from(count).ok().filter(|b| *b > 0).ok_or_else(|| {
            DatumError::InvalidArgumentForNtile("argument of ntile must be greater than zero".into())
        })?;

        let (size, larger) = (n / buckets, n % buckets);
        let bucket = |i: usize| {
            let in_larger = larger * (size + 1);
            if i < in_larger { i / (size + 1) } else { larger + (i - in_larger) / size.max(1) }
        };
        let rest = 0..n - out.len();
        out.extend(rest.map(|i| Datum::Int4(i32::try_from(bucket(i) + 1).unwrap_or(i32::MAX))));
        Ok(out)
    }

    /// lag and lead: value, offset (1), default (NULL).
    fn shifted(&self, call: &WindowCall, sign: i64) -> Result<Vec<Datum>, DatumError> {
        let mut out = Vec::with_capacity(self.rows.len());
        for i in 0..self.rows.len() {
            let offset = match self.arg(call, 1, i)? {
                None => Some(1),
                Some(d) => d.as_i64(),
            };
            let Some(offset) = offset else {
                out.push(Datum::Null);
                continue;
            };
            let target = i64::try_from(i).ok().and_then(|i| i.checked_add(sign.checked_mul(offset)?));
            let target = target.and_then(|t| usize::try_from(t).ok()).filter(|t| *t < self.rows.len());
            out.push(match target {
                Some(t) => self.arg(call, 0, t)?.unwrap_or(Datum::Null),
                None => self.arg(call, 2, i)?.unwrap_or(Datum::Null),
            });
        }
        Ok(out)
    }

    fn nth(
        &self,
        call: &WindowCall,
        row: usize,
        pick: impl Fn(&[usize]) -> Option<usize>,
    ) -> Result<Datum, DatumError> {
        let frame = self.frame(call, row)?;
        match pick(&self.without_excluded(call, row, frame)) {
            Some(i) => Ok(self.arg(call, 0, i)?.unwrap_or(Datum::Null)),
            None => Ok(Datum::Null),
        }
    }

    fn aggregate(&self, call: &WindowCall, aggregate: &AggregateFunction) -> Result<Vec<Datum>, DatumError> {
        let types: Vec<TypeId> = call.args.iter().map(|a| a.ty().id).collect();
        let ctx = self.env.ctx;
        let grows = matches!(call.frame.start, FrameBound::UnboundedPreceding)
            && call.frame.exclude == FrameExclude::NoOthers;
        let mut out = Vec::with_capacity(self.rows.len());
        let mut running = aggregate.accumulator(&types);
        let mut taken = 0;
        for i in 0..self.rows.len() {
            let frame = self.frame(call, i)?;
            if !grows {
                running = aggregate.accumulator(&types);
                for row in self.without_excluded(call, i, frame) {
                    self.take(call, aggregate, &mut *running, row)?;
                }
            } else if frame.end >= taken {
                for row in taken..frame.end {
                    self.take(call, aggregate, &mut *running, row)?;
                }
                taken = frame.end;
            }
            out.push(running.result(ctx)?);
        }
        Ok(out)
    }

    fn take(
        &self,
        call: &WindowCall,
        aggregate: &AggregateFunction,
        state: &mut dyn Accumulator,
        row: usize,
    ) -> Result<(), DatumError> {
        budget::poll()?;
        if let Some(filter) = &call.filter
            && !matches!(self.eval(filter, row)?, Datum::Bool(true))
        {
            return Ok(());
        }
        let args = call.args.iter().map(|a| self.eval(a, row)).collect::<Result<Row, _>>()?;
        if aggregate.skips_null() && args.iter().any(Datum::is_null) {
            return Ok(());
        }
        state.add(self.env.ctx, &args)
    }

    /// The frame of a row, before exclusion.
    fn frame(&self, call: &WindowCall, row: usize) -> Result<Range<usize>, DatumError> {
        let start = self.bound(call, &call.frame.start, row, true)?;
        let end = self.bound(call, &call.frame.end, row, false)?;
        // Most callers go through the whole frame.
        budget::spend(end.saturating_sub(start) + 1)?;
        Ok(start..end.max(start))
    }

    /// The first row of the frame, or the row after its last.
    fn bound(
        &self,
        call: &WindowCall,
        bound: &FrameBound,
        row: usize,
        start: bool,
    ) -> Result<usize, DatumError> {
        let n = self.rows.len();
        let value = |s: &Scalar| -> Result<Datum, DatumError> {
            let value = self.eval(s, row)?;
            if value.is_null() {
                let which = if start { "starting" } else { "ending" };
                let text = format!("frame {which} offset must not be null");
                return Err(DatumError::NullValueNotAllowed(text));
            }
            Ok(value)
        };
        let offset = |s: &Scalar| -> Result<usize, DatumError> {
            value(s)?.as_i64().and_then(|v| usize::try_from(v).ok()).ok_or_else(|| {
                let which = if start { "starting" } else { "ending" };
                let text = format!("frame {which} offset must not be negative");
                DatumError::InvalidPrecedingOrFollowingSize(text)
            })
        };

        Ok(match (bound, call.frame.units) {
            (FrameBound::Preceding(s), FrameUnits::Range) => self.within(row, &value(s)?, true, start)?,
            (FrameBound::Following(s), FrameUnits::Range) => self.within(row, &value(s)?, false, start)?,
            (FrameBound::UnboundedPreceding, _) => 0,
            (FrameBound::UnboundedFollowing, _) => n,
            (FrameBound::CurrentRow, FrameUnits::Rows) => row + usize::from(!start),
            (FrameBound::CurrentRow, _) => {
                let peers = self.peers(row);
                if start { peers.start } else { peers.end }
            }
            (FrameBound::Preceding(s), FrameUnits::Rows) => {
                (row + usize::from(!start)).saturating_sub(offset(s)?)
            }
            (FrameBound::Following(s), FrameUnits::Rows) => {
                row.saturating_add(offset(s)?).saturating_add(usize::from(!start)).min(n)
            }
            (FrameBound::Preceding(s), _) => match (self.group[row].checked_sub(offset(s)?), start) {
                (Some(g), true) => self.starts[g],
                (Some(g), false) => self.starts[g + 1],
                (None, _) => 0,
            },
            (FrameBound::Following(s), _) => {
                let g = self.group[row].saturating_add(offset(s)?);
                let last = self.starts.len() - 1;
                if start { self.starts[g.min(last)] } else { self.starts[g.saturating_add(1).min(last)] }
            }
        })
    }

    /// The end of a frame that RANGE with an offset gives: rows whose sort key is no further away than that.
    fn within(&self, row: usize, offset: &Datum, preceding: bool, start: bool) -> Result<usize, DatumError> {
        let key = |i: usize| self.rows[i].order.first().unwrap_or(&Datum::Null);
        if key(row).is_null() {
            // NULLs are near to each other only.
            let peers = self.peers(row);
            return Ok(if start { peers.start } else { peers.end });
        }
        // NULLs stand together at one end, outside of every such frame.
        let (first, last) = (key(0).is_null(), self.rows.len() - 1);
        let from = if first { self.peers(0).end } else { 0 };
        let to = if key(last).is_null() { self.peers(last).start } else { self.rows.len() };
        let (subtract, less) = (preceding != self.descending, start == self.descending);
        let ctx = self.env.ctx;
        let (mut low, mut high) = (from, to);
        while low < high {
            let middle = low + (high - low) / 2;
            let inside = datum::in_range::in_range(ctx, key(middle), key(row), offset, subtract, less)?;
            // Before a start lie the rows outside, before an end those inside.
            if inside == start {
                high = middle;
            } else {
                low = middle + 1;
            }
        }
        Ok(low)
    }

    fn without_excluded(&self, call: &WindowCall, row: usize, frame: Range<usize>) -> Vec<usize> {
        let peers = self.peers(row);
        frame
            .filter(|i| match call.frame.exclude {
                FrameExclude::NoOthers => true,
                FrameExclude::CurrentRow => *i != row,
                FrameExclude::Group => !peers.contains(i),
                FrameExclude::Ties => *i == row || !peers.contains(i),
            })
            .collect()
    }
}
