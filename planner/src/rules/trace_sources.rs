//! Finds the `Sources` of each write of a statement, and of its result, so that the executor can refuse a copy across a border.
//!
//! It runs before the other rules, while a column still has one identity throughout the statement:
//!
//! ```text
//! INSERT INTO t SELECT lower(a.name), count(b.id) FROM a JOIN b USING (k) WHERE b.x > 0 GROUP BY 1
//!                            a.name         b.id         k and x only choose rows
//! ```

use super::{for_each_rel_mut, node_scalars_mut};
use crate::bind::Binder;
use crate::bind::steps::Part;
use crate::plan::*;
use crate::scalar::{Scalar, SubqueryKind};
use crate::view::TableRef;
use crate::{policy, pure};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// One input of a column.
#[derive(Clone, Copy)]
enum Input<'a> {
    Column(usize),
    /// An expression over identities.
    Expr(&'a Scalar),
    /// An expression over a written row, whose columns are traced separately.
    OverRow(&'a Scalar),
    Values(&'a [Vec<Scalar>], usize),
    /// A column of the common table expression with this number.
    Cte(usize, usize),
    /// A column of the recursion with this number.
    Recursion(usize, usize),
    /// A table's column, with the scan that reads it if there is one.
    Stored {
        table: &'a TableRef,
        column_id: u32,
        scan: Option<&'a Scan>,
    },
    SystemView(&'a Arc<str>),
    Settings,
}

/// One search from some columns back to their sources.
struct Trace<'a> {
    binder: &'a Binder<'a>,
    definitions: HashMap<usize, Vec<Input<'a>>>,
    recursions: HashMap<usize, &'a Rel>,
    defined: HashSet<*const Rel>,
    /// The columns of the written row itself, which are no sources.
    own_row: HashSet<usize>,
    visited: HashSet<usize>,
    /// By number and position.
    visited_ctes: HashSet<(usize, usize)>,
    pending: Vec<Input<'a>>,
    found: Sources,
    /// For each of `found.tables`, the first identity of its scan, and the scan's region column if it spans regions.
    scans: Vec<(Option<usize>, Option<Column>)>,
}

/// A call of `set_config`, or of a routine that may call it, whose value any other part of the statement may read.
struct Assignment {
    operator: Rel,
    call: Scalar,
}

fn assignments(binder: &mut Binder<'_>, kind: &mut PlanKind) -> Vec<Assignment> {
    let mut found = Vec::new();
    for root in binder.ctes.iter_mut().filter_map(|cte| cte.rel.as_mut()).chain(kind.source_mut()) {
        for_each_rel_mut(root, &mut |rel| {
            let mut calls = Vec::new();
            for scalar in node_scalars_mut(rel) {
                scalar.any(&mut |part| {
                    let is_it = matches!(part, Scalar::Routine { .. })
                        || matches!(part, Scalar::Call { function, .. } if function.name == "set_config");
                    calls.extend(is_it.then(|| part.clone()));
                    false
                });
            }
            found.extend(calls.into_iter().map(|call| Assignment { operator: rel.clone(), call }));
        });
    }
    found
}

/// Sets the sources of all writes, and returns those of the result.
pub(super) fn trace_statement(binder: &mut Binder<'_>, kind: &mut PlanKind) -> Sources {
    let assignments = assignments(binder, kind);
    let mut result = Trace::new(binder);
    match &*kind {
        PlanKind::Query(rel) => result.add_columns(rel),
        write => result.add_returned(write, binder.declared.parts.len(), None),
    }
    let (result, _) = result.finish(&assignments);

    let mut traced: Vec<_> =
        binder.declared.parts.iter().map(|part| trace_write(binder, write_of(part)?, &assignments)).collect();
    traced.push(trace_write(binder, kind, &assignments));
    let writes = binder.declared.parts.iter_mut().map(|part| match part {
        Part::Write(_, write) | Part::Action(write) => Some(write),
        Part::Query(_) | Part::Matches(_) => None,
    });
    for (write, (sources, regions)) in writes.chain([Some(kind)]).zip(traced).filter_map(|(a, b)| a.zip(b)) {
        set_sources(write, sources, regions);
    }
    result
}

fn write_of(part: &Part) -> Option<&PlanKind> {
    match part {
        Part::Write(_, write) | Part::Action(write) => Some(write),
        Part::Query(_) | Part::Matches(_) => None,
    }
}

/// Also returns the region column of each source that spans regions.
fn trace_write(
    binder: &Binder<'_>,
    write: &PlanKind,
    assignments: &[Assignment],
) -> Option<(Sources, Vec<Option<Column>>)> {
    let (table, source) = write.written_table().zip(write.source())?;
    let mut trace = Trace::new(binder);
    trace.define(source);

    // A stored row may keep its own values. The row of a view goes to a trigger.
    let row = source.columns.iter().take(written_columns(write).len()).map(|column| column.id);
    if matches!(write, PlanKind::Insert(_)) || table.descriptor.is_plain_view() {
        trace.pending.extend(row.map(Input::Column));
    } else {
        trace.own_row.extend(row);
    }
    trace.add_assigned(write, None);
    Some(trace.finish(assignments))
}

fn written_columns(write: &PlanKind) -> &[u32] {
    match write {
        PlanKind::Insert(insert) => &insert.columns,
        PlanKind::Update(update) => &update.columns,
        PlanKind::Delete(delete) => &delete.columns,
        _ => &[],
    }
}

/// Appends the regions of the sources to the write's rows where it can, so that one statement may copy within each of several regions.
fn set_sources(write: &mut PlanKind, mut sources: Sources, regions: Vec<Option<Column>>) {
    let (rel, own) = match write {
        PlanKind::Insert(insert) => (&mut insert.source, &mut insert.sources),
        PlanKind::Update(update) => (&mut update.source, &mut update.sources),
        PlanKind::Delete(delete) => (&mut delete.source, &mut delete.sources),
        _ => return,
    };

    let mut columns = rel.columns.clone();
    let width = columns.len();
    for (source, region) in sources.tables.iter_mut().zip(regions) {
        let Some(region) = region.filter(|region| carry(rel, region)) else { continue };
        let known = columns.iter().position(|column| column.id == region.id);
        source.region_position = known.or(Some(columns.len()));
        columns.extend(known.is_none().then_some(region));
    }
    if columns.len() > width || rel.columns.len() > width {
        *rel = std::mem::replace(rel, Rel::one_row()).project(columns, Vec::new());
    }
    *own = Arc::new(sources);
}

/// Passes a column of a scan up to `rel`, unless an operator in between combines the scan's rows.
fn carry(rel: &mut Rel, column: &Column) -> bool {
    let is_yielded = rel.columns.iter().any(|own| own.id == column.id);
    match &mut rel.kind {
        RelKind::Scan(_) => return is_yielded,
        RelKind::Project { input, exprs } => {
            if !carry(input, column) {
                return false;
            }
            if !is_yielded {
                exprs.push(Scalar::column(column.id, column.ty));
                rel.columns.push(column.clone());
            }
        }
        RelKind::Filter { input, .. }
        | RelKind::Sort { input, .. }
        | RelKind::Limit { input, .. }
        | RelKind::DistinctOn { input, .. } => {
            if !carry(input, column) {
                return false;
            }
            rel.columns.clone_from(&input.columns);
        }
        RelKind::Join(join) if !matches!(join.kind, JoinKind::Semi | JoinKind::Anti) => {
            if !carry(&mut join.left, column) && !carry(&mut join.right, column) {
                return false;
            }
            rel.columns = join.left.columns.iter().chain(&join.right.columns).cloned().collect();
            join.output = (0..rel.columns.len()).collect();
        }
        _ => return false,
    }
    true
}

impl<'a> Trace<'a> {
    fn new(binder: &'a Binder<'a>) -> Trace<'a> {
        Trace {
            binder,
            definitions: HashMap::new(),
            recursions: HashMap::new(),
            defined: HashSet::new(),
            own_row: HashSet::new(),
            visited: HashSet::new(),
            visited_ctes: HashSet::new(),
            pending: Vec::new(),
            found: Sources::default(),
            scans: Vec::new(),
        }
    }

    fn add_columns(&mut self, rel: &'a Rel) {
        self.define(rel);
        self.pending.extend(rel.columns.iter().map(|column| Input::Column(column.id)));
    }

    /// Adds the values that UPDATE or ON CONFLICT assigns to the column at a position, or to all.
    fn add_assigned(&mut self, write: &'a PlanKind, only: Option<usize>) {
        let (assignments, row) = match write {
            PlanKind::Update(update) => (&update.assignments, &update.source.columns[..]),
            PlanKind::Insert(insert) => {
                let Some(OnConflict { action: ConflictAction::Update { assignments, .. }, queries, .. }) =
                    &insert.on_conflict
                else {
                    return;
                };
                queries.assignments.iter().for_each(|query| self.add_cte(query.cte));
                (assignments, &[][..])
            }
            _ => return,
        };

        for (_, value) in assignments.iter().filter(|(at, _)| only.is_none_or(|only| only == *at)) {
            self.pending.push(Input::OverRow(value));
            let read = positions_in(value).into_iter().filter_map(|at| row.get(at));
            self.pending.extend(read.map(|column| Input::Column(column.id)));
        }
    }

    fn add_cte(&mut self, number: usize) {
        self.pending.extend((0..self.binder.ctes[number].columns.len()).map(|at| Input::Cte(number, at)));
    }

    /// Adds one column of RETURNING, or all. The other actions of a MERGE precede the write, which is the part at `position`.
    fn add_returned(&mut self, write: &'a PlanKind, position: usize, only: Option<usize>) {
        let earlier = self.binder.declared.parts[..position].iter().rev();
        let actions = earlier.take_while(|part| matches!(part, Part::Action(_))).filter_map(write_of);
        for write in actions.chain([write]) {
            let returning = match write {
                PlanKind::Insert(insert) => &insert.returning,
                PlanKind::Update(update) => &update.returning,
                PlanKind::Delete(delete) => &delete.returning,
                _ => continue,
            };
            let (Some(returning), Some(table), Some(source)) =
                (returning, write.written_table(), write.source())
            else {
                continue;
            };

            self.define(source);
            let ids = written_columns(write);
            let is_upsert = matches!(write, PlanKind::Insert(insert) if insert.on_conflict.is_some());
            let is_generated = |at: usize| {
                ids.get(at)
                    .and_then(|id| table.descriptor.column(*id))
                    .is_some_and(|own| own.generated_sql.is_some())
            };
            for (_, expr) in
                returning.exprs.iter().enumerate().filter(|(at, _)| only.is_none_or(|only| only == *at))
            {
                // The values of a query or of a conflict shift the positions, and a generated column depends on others.
                let mut positions = positions_in(expr);
                let is_indirect = |at: &usize| is_upsert && *at >= ids.len() || is_generated(*at);
                if returning.query.is_some() || positions.iter().any(is_indirect) {
                    positions = (0..source.columns.len()).collect();
                }

                // A trigger of the table, or of a partition, may put anything into the row.
                let stored = &table.descriptor;
                if !stored.triggers.is_empty() || stored.all_child_ids().next().is_some() {
                    let is_id = |at: &usize| ids.get(*at).is_some_and(|id| policy::is_id_column(stored, *id));
                    self.found.has_routines |=
                        policy::residency(stored).is_some() || !positions.iter().all(is_id);
                }

                for at in positions {
                    self.pending.extend(source.columns.get(at).map(|column| Input::Column(column.id)));
                    self.pending.extend(ids.get(at).map(|id| Input::Stored {
                        table,
                        column_id: *id,
                        scan: None,
                    }));
                    self.add_assigned(write, Some(at));
                }
                self.pending.push(Input::OverRow(expr));
            }
            returning.query.iter().for_each(|query| self.add_cte(query.cte));
        }
    }

    /// Notes the inputs of all columns of a tree. Subqueries and WITH are defined when a search reaches them. Their columns may
    /// share identities with those that it has visited already.
    fn define(&mut self, root: &'a Rel) {
        let mut rels = Vec::from_iter(self.defined.insert(root).then_some(root));
        while let Some(rel) = rels.pop() {
            let inputs = rel.inputs();
            if let RelKind::Recursive { number, .. } = rel.kind {
                self.recursions.insert(number, rel);
            }
            let passed: HashSet<usize> =
                inputs.iter().flat_map(|input| &input.columns).map(|it| it.id).collect();
            for (at, column) in rel.columns.iter().enumerate() {
                let own = match inputs_of(rel, at) {
                    Some(own) => own,
                    None if passed.contains(&column.id) => continue,
                    None => passed.iter().copied().map(Input::Column).collect(),
                };
                if self.visited.contains(&column.id) {
                    self.pending.extend(&own);
                }
                self.definitions.entry(column.id).or_default().extend(own);
            }
            rels.extend(inputs);
        }
    }

    fn finish(mut self, assignments: &'a [Assignment]) -> (Sources, Vec<Option<Column>>) {
        self.search();
        if self.found.has_settings {
            for Assignment { operator, call } in assignments {
                self.define(operator);
                self.pending.push(Input::Expr(call));
            }
            self.search();
        }
        (self.found, self.scans.into_iter().map(|(_, region)| region).collect())
    }

    fn search(&mut self) {
        while let Some(input) = self.pending.pop() {
            match input {
                Input::Column(id) if !self.own_row.contains(&id) && self.visited.insert(id) => {
                    self.pending.extend(self.definitions.get(&id).into_iter().flatten().copied());
                }
                Input::Column(_) => {}
                Input::Expr(Scalar::Column { index, .. }) => self.pending.push(Input::Column(*index)),
                Input::Expr(expr) => self.visit(expr, Input::Expr),
                Input::OverRow(expr) => self.visit(expr, Input::OverRow),
                Input::Values(rows, at) => {
                    self.pending.extend(rows.iter().filter_map(|row| row.get(at)).map(Input::Expr))
                }
                Input::Cte(number, at) => self.visit_cte(number, at),
                Input::Recursion(number, at) => {
                    let column = self.recursions.get(&number).and_then(|rel| rel.columns.get(at));
                    self.pending.extend(column.map(|column| Input::Column(column.id)));
                }
                Input::Stored { table, column_id, scan } => self.add_stored(table, column_id, scan),
                Input::SystemView(name) => {
                    self.found.has_settings |= matches!(&**name, "pg_settings" | "pg_stat_activity");
                    self.found.system_views.insert(name.clone());
                }
                Input::Settings => self.found.has_settings = true,
            }
        }
    }

    fn visit(&mut self, expr: &'a Scalar, child: fn(&'a Scalar) -> Input<'a>) {
        match expr {
            Scalar::Param { .. } => self.found.has_parameters = true,
            Scalar::Routine { .. } => (self.found.has_routines, self.found.has_settings) = (true, true),
            Scalar::Call { function, .. } => self.found.has_settings |= function.name == "current_setting",
            Scalar::Pure { routine, .. } => self.found.has_settings |= routine.reads > pure::Reads::Arguments,
            Scalar::Subquery(sub) if matches!(sub.kind, SubqueryKind::Scalar | SubqueryKind::Array) => {
                self.add_columns(&sub.rel);
            }
            _ => {}
        }
        expr.any_child(|part| {
            self.pending.push(child(part));
            false
        });
    }

    fn visit_cte(&mut self, number: usize, at: usize) {
        let binder = self.binder;
        let Some(rel) = &binder.ctes[number].rel else { return };
        let Some(column) = rel.columns.get(at) else { return };
        if !self.visited_ctes.insert((number, at)) {
            return;
        }
        self.define(rel);

        let filling = binder.declared.parts.iter().enumerate().find_map(|(position, part)| match part {
            Part::Write(cte, write) if *cte == number => Some((position, write)),
            _ => None,
        });
        match filling {
            Some((position, write)) => self.add_returned(write, position, Some(at)),
            // The actions of MERGE use the identities of its join, so the column may count as one of the written row.
            None => {
                let inputs = self.definitions.get(&column.id).into_iter().flatten();
                self.pending
                    .extend(inputs.filter(|input| !matches!(input, Input::Cte(own, _) if *own == number)));
            }
        }
    }

    fn add_stored(&mut self, table: &TableRef, column_id: u32, scan: Option<&Scan>) {
        let scan_id = scan.and_then(|scan| scan.fetch_ids.first().copied());
        let mut known = self.found.tables.iter().zip(&self.scans);
        let at = known.position(|(source, (id, _))| source.table.id == table.id && *id == scan_id);
        let at = at.unwrap_or_else(|| {
            let source =
                TableSource { table: table.clone(), column_ids: Default::default(), region_position: None };
            self.found.tables.push(source);
            self.scans.push((scan_id, scan.and_then(region_column)));
            self.scans.len() - 1
        });
        self.found.tables[at].column_ids.insert(column_id);
    }
}

/// The columns of a written row that an expression reads.
fn positions_in(expr: &Scalar) -> Vec<usize> {
    let mut positions = Vec::new();
    expr.any(&mut |part| {
        if let Scalar::Column { index, .. } = part {
            positions.push(*index);
        }
        false
    });
    positions
}

/// `None`: the operator passes the column on, or may compute it from any of its inputs.
fn inputs_of(rel: &Rel, at: usize) -> Option<Vec<Input<'_>>> {
    fn of_call(call: &SetCall) -> impl Iterator<Item = Input<'_>> {
        let lists_settings =
            matches!(call.function, SetFunction::Table(own) if own.name == "pg_show_all_settings");
        call.args.iter().map(Input::Expr).chain(lists_settings.then_some(Input::Settings))
    }
    let same_position = |input: &Rel| input.columns.get(at).map(|column| Input::Column(column.id));

    Some(match &rel.kind {
        RelKind::Scan(scan) => {
            let column_id =
                *scan.fetch.get(scan.fetch_ids.iter().position(|id| *id == rel.columns[at].id)?)?;
            vec![Input::Stored { table: &scan.table, column_id, scan: Some(scan) }]
        }
        RelKind::Values(rows) => vec![Input::Values(rows, at)],
        RelKind::VirtualScan(scan) => vec![Input::SystemView(&scan.name)],
        RelKind::TableFunction { calls, .. } => calls.iter().flat_map(of_call).collect(),
        RelKind::Project { exprs, .. } => vec![Input::Expr(exprs.get(at)?)],
        RelKind::ProjectSet { exprs, .. } => match exprs.get(at)? {
            ProjectItem::Scalar(expr) => vec![Input::Expr(expr)],
            ProjectItem::Set(call) => of_call(call).collect(),
        },
        RelKind::Aggregate(own) => match at.checked_sub(own.groups.len()) {
            None => vec![Input::Expr(&own.groups[at])],
            Some(call) => own.calls.get(call)?.args.iter().map(Input::Expr).collect(),
        },
        RelKind::Window(own) => {
            own.calls.get(at.checked_sub(own.input.columns.len())?)?.args.iter().map(Input::Expr).collect()
        }
        RelKind::SetOp { op: SetOpKind::Union, left, right, .. }
        | RelKind::Recursive { initial: left, step: right, .. } => {
            vec![same_position(left)?, same_position(right)?]
        }
        RelKind::SetOp { left, .. } => vec![same_position(left)?],
        RelKind::WorkingTable { number } => vec![Input::Recursion(*number, at)],
        RelKind::CteScan { cte, fetch } => vec![Input::Cte(*cte, *fetch.get(at)?)],
        RelKind::Filter { .. }
        | RelKind::Join(_)
        | RelKind::Apply(_)
        | RelKind::Append(_)
        | RelKind::Sort { .. }
        | RelKind::Limit { .. }
        | RelKind::Distinct { .. }
        | RelKind::DistinctOn { .. } => return None,
    })
}

/// The column of a scan that tells the region of each row, if there are several. Partitions and children may have their own.
fn region_column(scan: &Scan) -> Option<Column> {
    let table = &scan.table.descriptor;
    let spans_regions = table.primary.partitions.len() > 1 && table.all_child_ids().next().is_none();
    let column = table.column(table.primary.region_column_id).filter(|_| spans_regions)?;
    let id = scan.fetch_ids[scan.fetch.iter().position(|id| *id == column.id)?];
    Some(Column { id, name: column.name.as_str().into(), ty: column.sql_type(), source: None })
}
