//! Summaries: aggregates that may leave a region although a residency policy keeps their rows there.
//!
//! ```text
//! each region   scan -> conditions -> groups, complete for the region -> are all of them large enough? -> states
//! gateway       merges the states
//! ```
//! A summary reads one table. A join could repeat one row until its group seems large enough. Gateway and cell each derive the
//! [`Summary`] from the operators, so the cell relies on no claim of the gateway.

use super::cut::{Home, narrow_to_region, reads_in};
use super::fragment::{Delivery, Fragment, Output, Terms};
use super::gateway::Gateway;
use super::part::Part;
use super::site::{Site, Values};
use super::survey::{lies_with_its_rows, scans};
use crate::eval::Env;
use crate::plan::{AggregateCall, ColumnConstraint, IndexSpan, Plan, Rel, RelKind, Scan};
use crate::policy::reads_by_residency_policy;
use crate::scalar::Scalar;
use crate::view::TableRef;
use datum::TypeId;
use kv::{DomicileId, key};
use std::collections::BTreeSet;

/// What an aggregate tells of the rows of a table. Columns are named by their ids.
#[derive(Clone)]
pub struct Summary {
    pub table: TableRef,
    /// They choose the rows or form the groups.
    pub keys: BTreeSet<u32>,
    /// What the arguments of each call are made of, with the name of its function.
    pub calls: Vec<(&'static str, Lineage)>,
    /// These would leave the region if the gateway read the rows.
    pub carried: BTreeSet<u32>,
}

/// The columns of a table from which a value is computed.
#[derive(Clone, Debug)]
pub struct Lineage {
    pub column_ids: BTreeSet<u32>,
    /// It is made of sums and products in which each column occurs once. A condition could pick one row out of a group, and
    /// powers of a column would tell its values.
    pub is_arithmetic: bool,
}

/// What one region computes of a summary, for one table or partition.
pub struct Portion {
    pub home: Home,
    pub part: Part,
    pub fragment: Fragment,
    pub summary: Summary,
}

impl Lineage {
    fn of_column(id: u32) -> Lineage {
        Lineage { column_ids: [id].into(), is_arithmetic: true }
    }

    /// `row` describes the columns that the scalar is over.
    fn of(scalar: &Scalar, row: &[Lineage]) -> Lineage {
        if let Scalar::Column { index, .. } = scalar {
            return row[*index].clone();
        }

        let mut all = Lineage::of_all(scalar.children(), row);
        all.is_arithmetic = all.column_ids.is_empty() || all.is_arithmetic && is_arithmetic(scalar);
        all
    }

    fn of_all<'s>(scalars: impl IntoIterator<Item = &'s Scalar>, row: &[Lineage]) -> Lineage {
        let mut all = Lineage { column_ids: BTreeSet::new(), is_arithmetic: true };
        for scalar in scalars {
            let own = Lineage::of(scalar, row);
            all.is_arithmetic &= own.is_arithmetic && all.column_ids.is_disjoint(&own.column_ids);
            all.column_ids.extend(own.column_ids);
        }
        all
    }

    fn of_call(call: &AggregateCall, row: &[Lineage]) -> Lineage {
        let mut all = Lineage::of_all(call.scalars(), row);
        all.is_arithmetic &= call.filter.is_none();
        all
    }
}

/// Of one node, without its operands. What rounds is left out, because it compares.
fn is_arithmetic(scalar: &Scalar) -> bool {
    use TypeId as T;
    let is_number =
        |ty: TypeId| matches!(ty, T::INT2 | T::INT4 | T::INT8 | T::FLOAT4 | T::FLOAT8 | T::NUMERIC);
    match scalar {
        Scalar::Relabel { .. } => true,
        Scalar::Cast { cast, ty, .. } => {
            let widens = matches!((cast.from, cast.to), (T::INT2, T::INT4) | (T::INT2 | T::INT4, T::INT8));
            widens || is_number(cast.from) && matches!(cast.to, T::NUMERIC | T::FLOAT8) && ty.typmod < 0
        }
        Scalar::Operator { operator, args, ty } if args.iter().all(|arg| is_number(arg.ty().id)) => {
            match (operator.name, &args[..]) {
                ("+" | "-" | "*", _) => true,
                ("/", [_, divisor]) => {
                    divisor.as_const().is_some() && matches!(ty.id, T::NUMERIC | T::FLOAT8)
                }
                _ => false,
            }
        }
        _ => false,
    }
}

impl Summary {
    /// `None`: `rel` is no aggregate over the rows of one scan, or cannot be computed in parts.
    pub fn of(rel: &Rel) -> Option<Summary> {
        let RelKind::Aggregate(aggregate) = &rel.kind else { return None };
        if aggregate.sets.is_some() || !aggregate.calls.iter().all(AggregateCall::can_be_partial) {
            return None;
        }

        let mut keys = BTreeSet::new();
        let (scan, row) = trace(&aggregate.input, &mut keys)?;
        keys.extend(Lineage::of_all(&aggregate.groups, &row).column_ids);

        let call =
            |call: &AggregateCall| Some((call.function.registered()?.name, Lineage::of_call(call, &row)));
        let calls = aggregate.calls.iter().map(call).collect::<Option<_>>()?;

        let table = &scan.table.descriptor;
        let mut carried: BTreeSet<u32> = scan.fetch.iter().chain(&keys).copied().collect();
        for index in scan.reads().filter_map(|(id, _)| table.index(id)).chain([&table.primary]) {
            carried.extend(index.key_columns().map(|key| key.column_id).chain(index.input_column_ids()));
        }
        carried.remove(&0);
        Some(Summary { table: scan.table.clone(), keys, calls, carried })
    }
}

/// Follows the columns of `rel` down to its one scan, and adds to `keys` those that decide which rows it yields.
fn trace<'r>(rel: &'r Rel, keys: &mut BTreeSet<u32>) -> Option<(&'r Scan, Vec<Lineage>)> {
    match &rel.kind {
        RelKind::Scan(scan) if scan.limit.is_none() && scan.lock.is_none() => {
            for (id, spans) in scan.reads() {
                let index = scan.table.descriptor.index(id)?;
                let constrained = spans.iter().map(|span| span.columns.len()).max().unwrap_or(0);
                keys.extend(
                    index.key_columns().take(constrained).map(|key| key.column_id).filter(|id| *id != 0),
                );
                keys.extend(index.input_column_ids());
            }

            let fetched: Vec<Lineage> = scan.fetch.iter().copied().map(Lineage::of_column).collect();
            keys.extend(Lineage::of_all(&scan.filter, &fetched).column_ids);
            Some((&**scan, scan.output.iter().map(|at| fetched[*at].clone()).collect()))
        }
        RelKind::Filter { input, predicate } => {
            let (scan, row) = trace(input, keys)?;
            keys.extend(Lineage::of(predicate, &row).column_ids);
            Some((scan, row))
        }
        RelKind::Project { input, exprs } => {
            let (scan, row) = trace(input, keys)?;
            Some((scan, exprs.iter().map(|expr| Lineage::of(expr, &row)).collect()))
        }
        // A barrier of row-level security.
        RelKind::Limit { input, limit: None, offset: None, .. } => trace(input, keys),
        _ => None,
    }
}

/// The scans below an aggregate that could be a summary: that of its table, or those of the table's partitions.
pub fn summarised_scans(rel: &Rel) -> Option<Vec<&Scan>> {
    let RelKind::Aggregate(aggregate) = &rel.kind else { return None };
    let (mut pending, mut found) = (vec![&aggregate.input], Vec::new());
    while let Some(rel) = pending.pop() {
        match &rel.kind {
            RelKind::Scan(scan) => found.push(&**scan),
            RelKind::Append(_)
            | RelKind::Filter { .. }
            | RelKind::Project { .. }
            | RelKind::Limit { limit: None, offset: None, .. } => pending.extend(rel.inputs()),
            _ => return None,
        }
    }
    reads_by_residency_policy(rel).then_some(found)
}

/// A copy of a tree for each of its scans. It has only operators that `summarised_scans` accepts.
fn branches(rel: &Rel) -> Vec<Rel> {
    match &rel.kind {
        RelKind::Append(append) => append.inputs.iter().flat_map(branches).collect(),
        RelKind::Scan(scan) if scan.is_inverted() => {
            vec![Rel { kind: RelKind::Scan(Box::new(scan.over_primary())), ..rel.clone() }]
        }
        _ => {
            let [input] = rel.inputs()[..] else { return vec![rel.clone()] };
            let mut shell = rel.clone();
            *shell.inputs_mut().swap_remove(0) = Rel::one_row();
            let around = |input: Rel| {
                let mut rel = shell.clone();
                *rel.inputs_mut().swap_remove(0) = input;
                rel
            };
            branches(input).into_iter().map(around).collect()
        }
    }
}

fn scan_below(rel: &mut Rel) -> Option<&mut Scan> {
    if !matches!(rel.kind, RelKind::Scan(_)) {
        return scan_below(rel.inputs_mut().pop()?);
    }
    if let RelKind::Scan(scan) = &mut rel.kind { Some(&mut **scan) } else { None }
}

/// How the regions would compute `rel`, a part of `plan`, as a summary in one execution. `None`: they cannot.
pub fn portions(plan: &Plan, rel: &Rel, gateway: Gateway<'_>, env: &Env<'_>) -> Option<Vec<Portion>> {
    if summarised_scans(rel).is_none() || rel.works_on_sorted_input() {
        return None;
    }

    let mut portions = Vec::new();
    for branch in branches(rel) {
        let [scan] = scans(&branch)?[..] else { return None };
        let index = scan.index().filter(|index| !index.partitions.is_empty() && lies_with_its_rows(scan))?;
        let may_spill = Values::of(plan, [&branch])?.may_spill(gateway.database);

        for part in &index.partitions {
            if scan.all_spans().all(|span| reads_in(span, &part.region, env) == Some(false)) {
                continue;
            }

            let mut tree = branch.clone();
            for span in scan_below(&mut tree)?.all_spans_mut() {
                narrow_to_region(span, &part.region, env)?;
            }

            let home = Home { region: part.region.clone(), domicile: DomicileId(part.domicile_id) };
            let site = Site::at(&home, key::table_span(home.domicile, scan.table.id), may_spill);
            let mut delivery = Delivery { destination: gateway.region.to_owned(), ..Delivery::default() };
            delivery.output = Output::Summary(Terms::UNKNOWN);
            delivery.memory_bytes = delivery.memory_bytes.min(gateway.memory_bytes);

            let fragment = Fragment { delivery, ..site.fragment(plan, &tree, env) };
            let summary = Summary::of(&fragment.rel)?;
            portions.push(Portion { home, part: Part::Site(site), fragment, summary });
        }
    }
    Some(portions)
}

impl Fragment {
    /// What it tells of the rows of its region. `None`: it does anything else, or reads elsewhere too.
    pub fn summary(&self) -> Option<Summary> {
        let is_confined = |span: &IndexSpan| match &span.region {
            _ if span.is_computed => false,
            Some(ColumnConstraint::Equal(region)) => {
                region.as_const().and_then(|region| region.label()) == Some(self.region.as_str())
            }
            Some(ColumnConstraint::IsNull) => true,
            _ => false,
        };

        let [scan] = scans(&self.rel)?[..] else { return None };
        let has_parts = scan.index().is_some_and(|index| !index.partitions.is_empty());
        let stays_here = has_parts && lies_with_its_rows(scan) && scan.all_spans().all(is_confined);
        Summary::of(&self.rel).filter(|_| stays_here)
    }
}
