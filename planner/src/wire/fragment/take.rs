//! Reads the operators of a fragment, and checks that every position in them names a column that is there.

use super::choices::{EXCLUDES, JOIN_KINDS, SET_OPS, STRATEGIES, TAGS, Tag, UNITS};
use crate::distribute::DEPTH_MAX;
use crate::plan::*;
use crate::scalar::Scalar;
use crate::view::TableRef;
use crate::wire::bytes::Reader;
use datum::Aggregate;

/// Each method gives `None` for malformed bytes. `width` counts the columns of the row that expressions or positions are over.
pub(super) struct TreeReader<'c> {
    pub input: Reader<'c>,
    pub tables: Vec<TableRef>,
    /// Those that have been read.
    pub ctes: Vec<Cte>,
    /// The widths of the outer rows, the outermost first.
    pub outer: Vec<usize>,
    pub depth: usize,
}

impl TreeReader<'_> {
    pub fn operator(&mut self) -> Option<Rel> {
        if self.depth == DEPTH_MAX {
            return None;
        }
        let (tag, number) = (self.input.choice(&TAGS)?, self.input.number()?);
        let (rows, width_bytes) = (self.input.number::<u64>()? as f64, self.input.number::<u64>()? as f64);
        let columns: Vec<Column> = self.input.list(|input| {
            Some(Column { id: input.number()?, ty: input.ty()?, name: "".into(), source: None })
        })?;

        self.depth += 1;
        let kind = match tag {
            Tag::Values | Tag::Scan | Tag::CteScan => self.leaf(tag)?,
            Tag::Join | Tag::LookupJoin | Tag::Apply | Tag::SetOp => self.binary(tag)?,
            _ => self.unary(tag)?,
        };
        self.depth -= 1;

        let cost = Cost { width_bytes, ..Cost::default() };
        yields(&kind, columns.len()).then_some(Rel { kind, columns, rows, cost, number })
    }

    fn leaf(&mut self, tag: Tag) -> Option<RelKind> {
        Some(match tag {
            Tag::Values => RelKind::Values(self.list(|reader| reader.scalars(0))?),
            Tag::Scan => RelKind::Scan(Box::new(self.scan()?)),
            _ => {
                let cte: usize = self.input.number()?;
                RelKind::CteScan { cte, fetch: self.positions(self.ctes.get(cte)?.rel.columns.len())? }
            }
        })
    }

    fn unary(&mut self, tag: Tag) -> Option<RelKind> {
        let input = Box::new(self.operator()?);
        let width = input.columns.len();
        Some(match tag {
            Tag::Filter => RelKind::Filter { input, predicate: self.scalar(width)? },
            Tag::Project => RelKind::Project { input, exprs: self.scalars(width)? },
            Tag::Aggregate => RelKind::Aggregate(Box::new(self.aggregate(*input)?)),
            Tag::Window => RelKind::Window(Box::new(WindowRel {
                input: *input,
                partition: self.scalars(width)?,
                order: self.sort_keys(width)?,
                calls: self.list(|reader| reader.window_call(width))?,
                is_sorted: false,
            })),
            Tag::Sort => RelKind::Sort {
                input,
                keys: self.sort_keys(width)?,
                fetch: self.optional_scalar(0)?,
                presorted: 0,
            },
            Tag::Limit => RelKind::Limit {
                input,
                limit: self.optional_scalar(0)?,
                offset: self.optional_scalar(0)?,
                ties: self.sort_keys(width)?,
            },
            Tag::DistinctOn => RelKind::DistinctOn { input, keys: self.scalars(width)? },
            _ => RelKind::Distinct { input },
        })
    }

    fn binary(&mut self, tag: Tag) -> Option<RelKind> {
        let left = self.operator()?;
        let outer_rows = self.outer.len();
        if matches!(tag, Tag::LookupJoin | Tag::Apply) {
            self.outer.push(left.columns.len());
        }
        let right = self.operator()?;
        self.outer.truncate(outer_rows);

        Some(match tag {
            Tag::Join => {
                let strategy = self.input.choice(&STRATEGIES)?;
                RelKind::Join(Box::new(self.join(strategy, left, right)?))
            }
            Tag::LookupJoin => RelKind::Join(Box::new(self.join(JoinStrategy::Lookup, left, right)?)),
            Tag::Apply => RelKind::Apply(Box::new(self.apply(left, right)?)),
            _ => RelKind::SetOp {
                op: self.input.choice(&SET_OPS)?,
                all: self.input.flag()?,
                left: Box::new(left),
                right: Box::new(right),
            },
        })
    }

    fn scan(&mut self) -> Option<Scan> {
        let id: u32 = self.input.number()?;
        let table = self.tables.iter().find(|table| table.id == id)?.clone();
        let (store, index_id) = match self.input.number::<u32>()? {
            0 => (Store::Columns, self.input.number()?),
            index_id => (Store::Rows, index_id),
        };
        let (index_join, reverse, ordered) = (self.input.flag()?, self.input.flag()?, self.input.flag()?);
        let fetch: Vec<u32> = self.input.list(Reader::number)?;

        let (mut spans, mut others) = (self.list(Self::span)?, Vec::new());
        if spans.is_empty() {
            others = self.list(|reader| {
                Some(IndexRead { index_id: reader.input.number()?, spans: reader.list(Self::span)? })
            })?;
            spans = self.list(Self::span)?;
        }
        let (filter, output) = (self.optional_scalar(fetch.len())?, self.positions(fetch.len())?);
        let limit = self.optional_scalar(0)?;

        let descriptor = &table.descriptor;
        let is_known = descriptor.index(index_id).is_some()
            && others.iter().all(|read| descriptor.index(read.index_id).is_some())
            && fetch.iter().all(|id| descriptor.column(*id).is_some());
        (is_known && !spans.is_empty()).then(|| Scan {
            alias: table.descriptor.name.as_str().into(),
            table,
            index_id,
            index_join,
            spans,
            others,
            reverse,
            ordered,
            fetch,
            fetch_ids: Vec::new(),
            filter,
            output,
            limit,
            first_rows: None,
            store,
            prices: None,
            carried_ids: Vec::new(),
            lock: None,
        })
    }

    fn span(&mut self) -> Option<IndexSpan> {
        let (columns, region) = (self.list(Self::constraint)?, self.optional(Self::constraint)?);
        let is_computed = self.input.flag()?;
        let buckets = self.optional(|reader| Some(reader.input.number()?..reader.input.number()?))?;
        Some(IndexSpan { columns, region, is_computed, buckets })
    }

    fn constraint(&mut self) -> Option<ColumnConstraint> {
        let tag = self.input.number()?;
        if tag != 7 {
            return self.single_constraint(tag);
        }
        let parts = self.list(|reader| {
            let tag = reader.input.number()?;
            reader.single_constraint(tag)
        })?;
        (!parts.is_empty()).then_some(ColumnConstraint::All(parts))
    }

    fn single_constraint(&mut self, tag: u8) -> Option<ColumnConstraint> {
        let bound = |reader: &mut Self| Some((reader.scalar(0)?, reader.input.flag()?));
        Some(match tag {
            0 => ColumnConstraint::Equal(self.scalar(0)?),
            1 => ColumnConstraint::In(self.scalars(0)?),
            2 => ColumnConstraint::InArray(self.scalar(0)?),
            3 => ColumnConstraint::Prefix(self.scalar(0)?),
            4 => ColumnConstraint::IsNull,
            5 => ColumnConstraint::Range { low: self.optional(bound)?, high: self.optional(bound)? },
            6 => ColumnConstraint::NotIn(self.scalars(0)?),
            _ => return None,
        })
    }

    fn join(&mut self, strategy: JoinStrategy, left: Rel, right: Rel) -> Option<Join> {
        let (left_width, right_width) = (left.columns.len(), right.columns.len());
        let kind = self.input.choice(&JOIN_KINDS)?;
        let on = self.list(|reader| {
            let (left, right) = (reader.scalar(left_width)?, reader.scalar(right_width)?);
            Some(JoinKey { left, right, equal: reader.input.operator()? })
        })?;
        let residual = self.optional_scalar(left_width + right_width)?;

        let yields_right = !matches!(kind, JoinKind::Semi | JoinKind::Anti);
        let output = self.positions(left_width + if yields_right { right_width } else { 0 })?;
        Some(Join { kind, left, right, on, residual, strategy, output, null_aware: self.input.flag()? })
    }

    fn apply(&mut self, input: Rel, subplan: Rel) -> Option<Apply> {
        let guard = self.optional_scalar(input.columns.len())?;
        let width = input.columns.len() + subplan.columns.len();
        let kind = match self.input.number::<u8>()? {
            0 => ApplyKind::Scalar,
            1 => ApplyKind::Exists,
            2 => ApplyKind::Array,
            3 => ApplyKind::Lateral { left: self.input.flag()?, on: self.optional_scalar(width)? },
            4 => ApplyKind::Quantified { all: self.input.flag()?, test: self.scalar(width)? },
            _ => return None,
        };
        Some(Apply { input, subplan, kind, guard })
    }

    fn aggregate(&mut self, input: Rel) -> Option<AggregateRel> {
        let width = input.columns.len();
        let groups = self.scalars(width)?;
        let sets = self.optional(|reader| reader.list(|reader| reader.positions(groups.len())))?;

        let calls = self.list(|reader| {
            let function = match reader.input.number::<u8>()? {
                0 => AggregateFunction::Registered(reader.registered()?),
                1 => AggregateFunction::Grouping(reader.positions(groups.len())?),
                _ => return None,
            };
            Some(AggregateCall {
                function,
                args: reader.scalars(width)?,
                distinct: reader.input.flag()?,
                filter: reader.optional_scalar(width)?,
                order_by: reader.sort_keys(width)?,
                ty: reader.input.ty()?,
            })
        })?;
        Some(AggregateRel { input, groups, sets, calls, presorted: Vec::new() })
    }

    fn registered(&mut self) -> Option<&'static Aggregate> {
        let ((name, types), oid) = (self.input.signature()?, self.input.number::<u32>()?);
        datum::aggregates::by_name(name)
            .iter()
            .copied()
            .chain(datum::collation::functions::aggregates(name))
            .chain(datum::extensions::aggregates(name))
            .find(|function| function.args == types && function.oid == oid)
    }

    fn window_call(&mut self, width: usize) -> Option<WindowCall> {
        let function = match self.input.number::<u8>()? {
            0 => WindowFunction::Aggregate(self.registered()?),
            1 => {
                let (name, types) = self.input.signature()?;
                WindowFunction::Window(datum::window::by_name(name).find(|function| function.args == types)?)
            }
            _ => return None,
        };
        let (args, filter) = (self.scalars(width)?, self.optional_scalar(width)?);

        let frame = WindowFrame {
            units: self.input.choice(&UNITS)?,
            start: self.frame_bound()?,
            end: self.frame_bound()?,
            exclude: self.input.choice(&EXCLUDES)?,
        };
        Some(WindowCall { function, args, filter, frame, ty: self.input.ty()? })
    }

    fn frame_bound(&mut self) -> Option<FrameBound> {
        Some(match self.input.number::<u8>()? {
            0 => FrameBound::UnboundedPreceding,
            1 => FrameBound::Preceding(self.scalar(0)?),
            2 => FrameBound::CurrentRow,
            3 => FrameBound::Following(self.scalar(0)?),
            4 => FrameBound::UnboundedFollowing,
            _ => return None,
        })
    }

    fn sort_keys(&mut self, width: usize) -> Option<Vec<SortKey>> {
        self.list(|reader| {
            let expr = reader.scalar(width)?;
            Some(SortKey { expr, descending: reader.input.flag()?, nulls_first: reader.input.flag()? })
        })
    }

    fn scalars(&mut self, width: usize) -> Option<Vec<Scalar>> {
        self.list(|reader| reader.scalar(width))
    }

    fn optional_scalar(&mut self, width: usize) -> Option<Option<Scalar>> {
        self.optional(|reader| reader.scalar(width))
    }

    fn scalar(&mut self, width: usize) -> Option<Scalar> {
        self.input.columns = self.outer.iter().sum::<usize>() + width;
        let mut scalar = self.input.scalar()?;

        scalar.transform(&mut |part| {
            let Scalar::Column { mut index, ty } = *part else { return };
            let mut level = self.outer.len();
            for outer_width in &self.outer {
                let Some(further) = index.checked_sub(*outer_width) else { break };
                (index, level) = (further, level - 1);
            }
            *part =
                if level == 0 { Scalar::Column { index, ty } } else { Scalar::Outer { level, index, ty } };
        });
        Some(scalar)
    }

    fn positions(&mut self, width: usize) -> Option<Vec<usize>> {
        self.input.columns = width;
        self.input.list(Reader::position)
    }

    /// Every item takes a byte at least, so a false length allocates nothing.
    fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        (0..self.input.number::<usize>()?).map(|_| item(self)).collect()
    }

    fn optional<T>(&mut self, item: impl FnOnce(&mut Self) -> Option<T>) -> Option<Option<T>> {
        if self.input.flag()? { item(self).map(Some) } else { Some(None) }
    }
}

/// Whether the rows of an operator have so many columns.
fn yields(kind: &RelKind, columns: usize) -> bool {
    match kind {
        RelKind::Values(rows) => rows.iter().all(|row| row.len() == columns),
        RelKind::Scan(scan) => scan.output.len() == columns,
        RelKind::CteScan { fetch, .. } => fetch.len() == columns,
        RelKind::Project { exprs, .. } => exprs.len() == columns,
        RelKind::Aggregate(aggregate) => aggregate.groups.len() + aggregate.calls.len() == columns,
        RelKind::Window(window) => window.input.columns.len() + window.calls.len() == columns,
        RelKind::Join(join) => join.output.len() == columns,
        RelKind::Apply(apply) => {
            let added =
                if let ApplyKind::Lateral { .. } = apply.kind { apply.subplan.columns.len() } else { 1 };
            apply.input.columns.len() + added == columns
        }
        RelKind::SetOp { left, right, .. } => left.columns.len() == columns && right.columns.len() == columns,
        RelKind::Filter { input, .. }
        | RelKind::Sort { input, .. }
        | RelKind::Limit { input, .. }
        | RelKind::Distinct { input }
        | RelKind::DistinctOn { input, .. } => input.columns.len() == columns,
        _ => false,
    }
}
