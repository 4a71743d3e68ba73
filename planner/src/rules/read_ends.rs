//! The least and the greatest value of a column that an index begins with are its first and last entry. An aggregate that asks for
//! nothing else reads these, each as a subquery that is evaluated once, and not all rows.

use super::choose_index::{Wanted, scan_with_columns};
use super::index_candidate::{OrderKey, Subject};
use super::index_match::column_of;
use super::{Rules, used_by};
use crate::bind::resolve::is_binary_coercible;
use crate::plan::*;
use crate::scalar::Scalar;
use datum::{Datum, TypeId};

impl Rules<'_, '_> {
    /// Runs before indexes are chosen, when conditions have reached the scans.
    pub fn read_ends(&mut self, rel: &mut Rel) {
        for input in rel.inputs_mut() {
            self.read_ends(input);
        }
        let RelKind::Aggregate(a) = &mut rel.kind else { return };
        let AggregateRel { input, groups, sets, calls } = a.as_mut();
        if !groups.is_empty() || sets.is_some() || calls.is_empty() {
            return;
        }
        let Some(ends) = calls.iter().map(|call| self.end(input, call)).collect::<Option<Vec<_>>>() else {
            return;
        };
        let slot = |end| {
            self.slots.push(end);
            let index = self.slots.len() - 1;
            Scalar::Slot { index, ty: self.slots[index].ty }
        };
        let exprs = ends.into_iter().map(slot).collect();
        rel.kind = RelKind::Project { input: Box::new(Rel::one_row()), exprs };
    }

    /// The one entry that answers a call of min or max. `None`: no index gives it without a look at other rows.
    fn end(&mut self, input: &mut Rel, call: &AggregateCall) -> Option<Slot> {
        let AggregateFunction::Registered(function) = call.function else { return None };
        let descending = match function.name {
            "min" => false,
            "max" => true,
            _ => return None,
        };
        let [arg] = &call.args[..] else { return None };
        if call.filter.is_some() || !call.order_by.is_empty() {
            return None;
        }
        let (all, map) = scan_with_columns(input)?;
        if all.lock.is_some() {
            return None; // each row is to be locked
        }
        let column_id = map(column_of(arg)?)?;
        let table = all.table.descriptor.clone();
        let column = table.column(column_id).filter(|c| is_binary_coercible(c.sql_type().id, call.ty.id))?;
        let id = all.fetch_ids[all.fetch.iter().position(|c| *c == column_id)?];
        let mut scan = all.clone();
        // What other calls ask for is none of this one's business.
        let mut needed = scan.filter.as_ref().map(used_by).unwrap_or_default();
        needed.insert(id);
        let fetched = all.fetch.iter().copied().zip(all.fetch_ids.iter().copied());
        (scan.fetch, scan.fetch_ids) = fetched.filter(|(_, id)| needed.contains(id)).unzip();
        let value = Scalar::column(id, column.sql_type());
        let not_null = (!column.not_null).then(|| Scalar::IsNull { arg: Box::new(value), negated: true });
        let is_ordered = self.choose_for(
            &mut scan,
            Some(&[OrderKey { subject: Subject::Column(column_id), descending, nulls_first: false }]),
            not_null.as_slice(),
            Wanted::First,
        );
        let by_outer = |c: &ColumnConstraint| c.scalars().into_iter().any(|e| !used_by(e).is_empty());
        let names_outer = scan.spans.iter().flat_map(IndexSpan::constraints).any(by_outer);
        if !is_ordered || names_outer || scan.filter.is_some() {
            return None;
        }
        (scan.fetch, scan.fetch_ids, scan.output) = (vec![column_id], vec![id], vec![0]);
        scan.limit = Some(Scalar::constant(Datum::Int8(1), TypeId::INT8));
        let column = Column { id, name: column.name.as_str().into(), ty: call.ty, source: None };
        let mut rel = Rel { rows: 1.0, ..Rel::new(RelKind::Scan(Box::new(scan)), vec![column]) };
        super::estimate::cost::annotate(&mut rel, &self.tables);
        Some(Slot { kind: SlotKind::Scalar, rel, ty: call.ty })
    }
}
