//! Walks a subtree to learn whether a cell could run it, and in which region its rows live.

use crate::plan::{ColumnConstraint, JoinStrategy, Plan, Rel, RelKind, Scan};
use crate::program::is_portable;
use crate::rules::node_scalars_mut;
use crate::scalar::Scalar;
use catalog::DatabaseDescriptor;
use datum::{SqlType, TypeId};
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
    pub reads_slots: bool,
}

impl<'p> Survey<'p> {
    /// `None`: the subtree must stay at the gateway.
    pub fn of(plan: &'p Plan, rel: &Rel, database: &'p DatabaseDescriptor) -> Option<Survey<'p>> {
        let (spans, ctes) = (Vec::new(), Vec::new());
        let mut survey = Survey { plan, database, home: None, spans, ctes, cte_scans: 0, reads_slots: false };
        survey.visit(&mut rel.clone(), 0, 0)?;
        Some(survey)
    }

    /// `outer_rows`: how many the operators above, inside the subtree, provide.
    fn visit(&mut self, rel: &mut Rel, depth: usize, outer_rows: usize) -> Option<()> {
        if depth == DEPTH_MAX || rel.columns.iter().any(|column| needs_catalog(column.ty)) {
            return None;
        }
        node_scalars_mut(rel).into_iter().try_for_each(|scalar| self.visit_scalar(scalar, outer_rows))?;

        match &rel.kind {
            RelKind::Scan(scan) => self.visit_scan(scan)?,
            RelKind::CteScan { cte, .. } => self.visit_cte(*cte, depth)?,
            RelKind::VirtualScan(_)
            | RelKind::TableFunction { .. }
            | RelKind::ProjectSet { .. }
            | RelKind::Recursive { .. }
            | RelKind::WorkingTable { .. } => return None,
            _ => {}
        }

        let repeats = repeats_second_input(rel);
        let mut inputs = rel.inputs_mut().into_iter().enumerate();
        inputs.try_for_each(|(at, input)| self.visit(input, depth + 1, outer_rows + usize::from(repeats && at == 1)))
    }

    /// Spoils the expression.
    fn visit_scalar(&mut self, scalar: &mut Scalar, outer_rows: usize) -> Option<()> {
        let mut is_correlated = false;
        scalar.transform(&mut |part| match *part {
            // It changes from row to row, as a column does.
            Scalar::Outer { level, index, ty } => {
                is_correlated |= level > outer_rows;
                *part = Scalar::Column { index, ty };
            }
            Scalar::Slot { .. } => self.reads_slots = true,
            _ => {}
        });
        (!is_correlated && !needs_catalog(scalar.ty()) && is_portable(scalar)).then_some(())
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
            self.visit(&mut self.plan.ctes.get(cte)?.rel.clone(), depth + 1, 0)?;
            self.ctes.push(cte);
        }
        Some(())
    }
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
    let (index, primary) = (scan.index()?, &scan.table.descriptor.primary);
    if scan.index_join && index.domiciles() != primary.domiciles() {
        return None;
    }
    if index.partitions.is_empty() {
        return Some(DomicileId(index.domicile_id));
    }

    let mut labels = Vec::new();
    for span in &scan.spans {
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

/// An aggregate may print such values, and without a session they would print as numbers.
fn needs_catalog(ty: SqlType) -> bool {
    let ty = ty.id.element().unwrap_or(ty.id);
    ty.is_reg() || ty == TypeId::RECORD
}
