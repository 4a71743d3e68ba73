//! Set-returning functions in FROM and in a select list. Their rows are made a batch at a time, as they are read.

use crate::ExecError;
use crate::rows::{Filling, Row, RowStream, each, rows_then};
use crate::scope::Scope;
use datum::Datum;
use futures::{StreamExt, TryStreamExt, stream};
use planner::Scalar;
use planner::plan::{ProjectItem, SetCall, SetFunction};
use std::sync::Arc;

/// One call of a set-returning function that is being read.
pub(crate) struct Opened {
    rows: Option<Box<dyn datum::table_functions::Rows>>,
    /// Rows that are known at once.
    known: std::vec::IntoIter<Row>,
    width: usize,
}

impl Opened {
    pub fn new(call: &SetCall, scope: &Scope, row: &[Datum]) -> Result<Opened, ExecError> {
        let args = call.args.iter().map(|a| scope.eval(a, row)).collect::<Result<Row, _>>()?;
        Opened::with_arguments(call, scope, args)
    }

    pub fn with_arguments(call: &SetCall, scope: &Scope, args: Row) -> Result<Opened, ExecError> {
        let mut open = Opened { rows: None, known: Default::default(), width: call.types.len() };
        match call.function {
            SetFunction::Table(f) => {
                if !(f.strict && args.iter().any(Datum::is_null)) {
                    datum::value::reserve_call(&args, &|| datum::TypeId::RECORD)?;
                    open.rows = Some((f.open)(&scope.run.ctx.eval, &args)?);
                }
            }
            SetFunction::Scalar => {
                let only = match (args.into_iter().next(), open.width) {
                    (Some(Datum::Record(r)), width) if width == r.len() && width != 1 => r.to_vec(),
                    (value, width) => {
                        let mut row = vec![Datum::Null; width];
                        row.iter_mut().zip(value).for_each(|(slot, v)| *slot = v);
                        row
                    }
                };
                open.known = vec![only].into_iter();
            }
            SetFunction::Routine => open.known = rows_of_routine(call, args).into_iter(),
        }
        Ok(open)
    }

    pub fn next(&mut self) -> Result<Option<Row>, ExecError> {
        if let Some(row) = self.known.next() {
            return Ok(Some(row));
        }
        let next = match &mut self.rows {
            Some(rows) => rows.next()?,
            None => None,
        };
        if next.is_none() {
            self.rows = None;
        }
        Ok(next)
    }
}

/// `args` holds what the routine has returned.
fn rows_of_routine(call: &SetCall, args: Row) -> Vec<Row> {
    let [Scalar::Routine { callee, ty, .. }] = &call.args[..] else { return Vec::new() };
    let members = match (callee.descriptor().returns_set, args.first()) {
        (false, _) => args,
        (true, Some(Datum::Record(set))) => set.to_vec(),
        (true, _) => Vec::new(),
    };

    let is_whole = matches!(call.types[..], [only] if only.id == ty.id);
    let spread = |member| match member {
        value if is_whole => vec![value],
        Datum::Record(fields) if fields.len() == call.types.len() => fields.to_vec(),
        _ => vec![Datum::Null; call.types.len()],
    };
    members.into_iter().map(spread).collect()
}

/// Rows of several calls side by side; shorter ones end in NULLs.
pub(crate) fn set_rows(mut open: Vec<Opened>, ordinality: bool, batch_bytes: usize) -> RowStream {
    let mut number = 0;
    let mut batch = move || -> Result<Vec<Row>, ExecError> {
        let mut out = Filling::new(batch_bytes);
        while !out.is_full() {
            let (mut row, mut any) = (Vec::new(), false);
            for o in &mut open {
                let next = o.next()?;
                any |= next.is_some();
                row.extend(next.unwrap_or_else(|| vec![Datum::Null; o.width]));
            }
            if !any {
                break;
            }
            number += 1;
            if ordinality {
                row.push(Datum::Int8(number));
            }
            out.push(row);
        }
        Ok(out.rows)
    };
    let batches = std::iter::from_fn(move || match batch() {
        Ok(b) => (!b.is_empty()).then_some(Ok(b)),
        Err(e) => Some(Err(e)),
    });
    stream::iter(batches).boxed()
}

/// For each input row, as many rows as its longest set has.
pub(crate) fn project_set(scope: Scope, items: Arc<[ProjectItem]>, input: RowStream) -> RowStream {
    let expanded = input.map_ok(move |batch| {
        let mut expansion = Expansion {
            scope: scope.clone(),
            items: items.clone(),
            rest: batch.into_iter(),
            row: Vec::new(),
            open: Vec::new(),
        };
        stream::iter(std::iter::from_fn(move || expansion.next_batch())).flatten()
    });
    // `each` lets a cancellation through between batches.
    each(expanded.try_flatten().boxed(), Ok)
}

/// The rows that one batch of input expands to.
struct Expansion {
    scope: Scope,
    items: Arc<[ProjectItem]>,
    rest: std::vec::IntoIter<Row>,
    /// The input row at hand, and its calls in the order of `items`.
    row: Row,
    open: Vec<Opened>,
}

impl Expansion {
    fn next_batch(&mut self) -> Option<RowStream> {
        let mut out = Filling::new(self.scope.batch_bytes());
        let filled = self.fill(&mut out);
        (filled.is_err() || !out.rows.is_empty()).then(|| rows_then(out.rows, filled))
    }

    fn fill(&mut self, out: &mut Filling) -> Result<(), ExecError> {
        while !out.is_full() {
            datum::budget::poll()?;
            if let Some(row) = self.next_row()? {
                out.push(row);
                continue;
            }

            let Some(row) = self.rest.next() else { break };
            self.open.clear();
            for item in self.items.iter() {
                if let ProjectItem::Set(call) = item {
                    self.open.push(Opened::new(call, &self.scope, &row)?);
                }
            }
            self.row = row;
        }
        Ok(())
    }

    fn next_row(&mut self) -> Result<Option<Row>, ExecError> {
        let results = self.open.iter_mut().map(Opened::next).collect::<Result<Vec<_>, _>>()?;
        if results.iter().all(Option::is_none) {
            return Ok(None);
        }

        let mut results = results.into_iter();
        let values = self.items.iter().map(|item| match item {
            ProjectItem::Scalar(e) => self.scope.eval(e, &self.row),
            ProjectItem::Set(call) => {
                Ok(results.next().flatten().map_or(Datum::Null, |row| call.value_of(row)))
            }
        });
        values.collect::<Result<_, _>>().map(Some)
    }
}
