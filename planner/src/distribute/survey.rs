//! Walks a subtree to learn whether a cell could run it, and in which region its rows live.

use crate::plan::{
    AggregateFunction, ColumnConstraint, JoinStrategy, Plan, Rel, RelKind, Scan, WindowFunction,
};
use crate::program::is_portable;
use crate::rules::node_scalars_mut;
use crate::scalar::Scalar;
use catalog::DatabaseDescriptor;
use datum::SqlType;
use kv::{DomicileId, Span, key};

/// How deep the operators of a fragment may nest.
pub(crate) const DEPTH_MAX: usize = 64;

/// What a subtree that a cell could run reads.
pub(super) struct Survey<'p> {
    plan: &'p Plan,
    database: &'p DatabaseDescriptor,
    /// The one region of its tables, with a domicile there. `None`: it reads GLOBAL tables at most.
    pub home: Option<(&'p str, DomicileId)>,
    /// Its tables, in the domiciles where it reads them.
    pub spans: Vec<Span>,
    /// The common table expressions that it reads, each after those that it reads itself.
    pub ctes: Vec<usize>,
    /// The readers of these that it holds.
    pub cte_scans: usize,
}

impl<'p> Survey<'p> {
    /// `None`: an operator or a table keeps the subtree at the gateway. Every query can afford it, for it copies nothing.
    pub fn of(plan: &'p Plan, rel: &Rel, database: &'p DatabaseDescriptor) -> Option<Survey<'p>> {
        let mut survey =
            Survey { plan, database, home: None, spans: Vec::new(), ctes: Vec::new(), cte_scans: 0 };
        survey.visit(rel, 0)?;
        Some(survey)
    }

    fn visit(&mut self, rel: &Rel, depth: usize) -> Option<()> {
        if !can_travel(rel, depth) {
            return None;
        }
        match &rel.kind {
            RelKind::Scan(scan) => self.visit_scan(scan),
            RelKind::CteScan { cte, .. } => self.visit_cte(*cte, depth),
            _ => rel.inputs().into_iter().try_for_each(|input| self.visit(input, depth + 1)),
        }
    }

    fn visit_scan(&mut self, scan: &Scan) -> Option<()> {
        let domicile = domicile_of(scan).filter(|_| scan.lock.is_none())?;
        if domicile.0 != self.database.global_domicile_id {
            let region = self.database.region_of(domicile)?;
            if self.home.get_or_insert((region, domicile)).0 != region {
                return None;
            }
        }

        let span = key::table_span(domicile, scan.table.id);
        if !self.spans.contains(&span) {
            self.spans.push(span);
        }
        Some(())
    }

    fn visit_cte(&mut self, cte: usize, depth: usize) -> Option<()> {
        self.cte_scans += 1;
        if !self.ctes.contains(&cte) {
            let plan = self.plan;
            self.visit(&plan.ctes.get(cte)?.rel, depth + 1)?;
            self.ctes.push(cte);
        }
        Some(())
    }
}

/// The scans of a tree that reads only tables, without locks. `None`: an operator keeps it from running in slices.
pub(super) fn scans(rel: &Rel) -> Option<Vec<&Scan>> {
    let (mut pending, mut scans) = (vec![(rel, 0)], Vec::new());
    while let Some((rel, depth)) = pending.pop() {
        if !can_travel(rel, depth) {
            return None;
        }
        match &rel.kind {
            RelKind::CteScan { .. } => return None,
            RelKind::Scan(scan) => scans.push(Some(&**scan).filter(|scan| scan.lock.is_none())?),
            _ => pending.extend(rel.inputs().into_iter().map(|input| (input, depth + 1))),
        }
    }
    Some(scans)
}

/// Of one operator, without its inputs and expressions.
fn can_travel(rel: &Rel, depth: usize) -> bool {
    let needs_gateway = matches!(
        rel.kind,
        RelKind::VirtualScan(_)
            | RelKind::Append(_)
            | RelKind::TableFunction { .. }
            | RelKind::ProjectSet { .. }
            | RelKind::Recursive { .. }
            | RelKind::WorkingTable { .. }
    );
    // The search of an inverted or vector index has no form on the wire, and neither has what an operator knows of its input's order.
    let is_search = matches!(&rel.kind, RelKind::Scan(scan) if scan.is_inverted() || scan.reads_codes());
    let has_own_aggregate = match &rel.kind {
        RelKind::Aggregate(own) => {
            own.calls.iter().any(|call| matches!(call.function, AggregateFunction::Own(_)))
        }
        RelKind::Window(own) => own.calls.iter().any(|call| matches!(call.function, WindowFunction::Own(_))),
        _ => false,
    };
    let prints_names = rel.columns.iter().any(|column| needs_catalog(column.ty));
    depth < DEPTH_MAX
        && !needs_gateway
        && !has_own_aggregate
        && !is_search
        && !rel.works_on_sorted_input()
        && !prints_names
}

/// Whether a cell can evaluate all expressions of a tree, which this spoils. `outer_rows`: those that operators of the fragment provide.
pub(super) fn has_portable_scalars(rel: &mut Rel, outer_rows: usize) -> bool {
    let is_fit = |scalar: &mut Scalar| {
        let mut is_correlated = false;
        scalar.transform(&mut |part| {
            // It changes from row to row, as a column does.
            if let Scalar::Outer { level, index, ty } = *part {
                is_correlated |= level > outer_rows;
                *part = Scalar::Column { index, ty };
            }
        });
        !is_correlated && !needs_catalog(scalar.ty()) && is_portable(scalar)
    };
    if !node_scalars_mut(rel).into_iter().all(is_fit) {
        return false;
    }

    let of_second = outer_rows + usize::from(repeats_second_input(rel));
    let mut inputs = rel.inputs_mut().into_iter().zip([outer_rows, of_second]);
    inputs.all(|(input, outer_rows)| has_portable_scalars(input, outer_rows))
}

/// Whether the second input runs for each row of the first, which it sees as its outer row.
pub(crate) fn repeats_second_input(rel: &Rel) -> bool {
    match &rel.kind {
        RelKind::Join(join) => join.strategy == JoinStrategy::Lookup,
        RelKind::Apply(_) => true,
        _ => false,
    }
}

/// The domicile in which a scan reads, if the plan alone shows that there is only one.
pub(super) fn domicile_of(scan: &Scan) -> Option<DomicileId> {
    let index = scan.index()?;
    if scan.index_join && !lies_with_its_rows(scan) {
        return None;
    }
    if index.partitions.is_empty() {
        return Some(DomicileId(index.domicile_id));
    }

    let mut labels = Vec::new();
    for span in scan.all_spans() {
        let values = match span.region.as_ref().filter(|_| !span.is_computed)? {
            ColumnConstraint::Equal(value) => std::slice::from_ref(value),
            ColumnConstraint::In(values) => &values[..],
            _ => return None,
        };
        for value in values {
            labels.push(value.as_const()?.label()?);
        }
    }
    labels.dedup();
    let [label] = labels[..] else { return None };
    index.partitions.iter().find(|part| part.region == label).map(|part| DomicileId(part.domicile_id))
}

/// Whether each index that a scan reads has its entries in the domiciles of the rows.
pub(super) fn lies_with_its_rows(scan: &Scan) -> bool {
    let table = &scan.table.descriptor;
    scan.reads()
        .all(|(id, _)| table.index(id).is_some_and(|index| index.domiciles() == table.primary.domiciles()))
}

/// All domiciles in which a scan may read.
pub fn domiciles_of(scan: &Scan) -> Vec<DomicileId> {
    domicile_of(scan).map_or_else(|| scan.table.descriptor.domiciles(), |domicile| vec![domicile])
}

/// An aggregate may print such values, and without a session they would print as numbers.
fn needs_catalog(ty: SqlType) -> bool {
    let ty = ty.id.element().unwrap_or(ty.id);
    ty.is_reg() || ty.is_row()
}
