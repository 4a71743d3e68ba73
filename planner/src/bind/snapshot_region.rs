//! Limits scans to one region or super region, so that a consumer's initial copy agrees with the stream of a regional publication.

use super::Binder;
use super::query::filter;
use crate::error::{PlanError, Result};
use crate::parse::ast::OperatorName;
use crate::plan::Rel;
use crate::scalar::Scalar;
use crate::view::TableRef;
use catalog::publication::RegionFilter;
use datum::{Datum, TypeId};

impl Binder<'_> {
    pub(super) fn within_snapshot_region(&mut self, table: &TableRef, scan: Rel, at: usize) -> Result<Rel> {
        let limit = self.view.snapshot_region(table)?;
        if limit.is_some() && crate::partitions::spans_children(&table.descriptor) {
            let error =
                PlanError::not_supported("reading a table with its children in the snapshot of one region");
            return Err(error.with_hint("Read each table with ONLY.").at(at));
        }

        let condition = match limit {
            None | Some(RegionFilter::All) => return Ok(scan),
            Some(RegionFilter::Nothing) => Scalar::bool(false),
            Some(RegionFilter::Column(id, regions)) => {
                let column = scan.columns.iter().find(|column| column.source == Some((table.id, id)));
                let column = column.ok_or_else(|| PlanError::internal("a scan without its region column"))?;
                let mut tests = Vec::new();
                for region in regions {
                    let wanted = Scalar::constant(Datum::text(region), TypeId::TEXT);
                    let found = Some(Scalar::column(column.id, column.ty));
                    tests.push(self.operator(&OperatorName::plain("="), found, wanted, at)?);
                }
                if tests.len() == 1 { tests.remove(0) } else { Scalar::Or(tests) }
            }
        };
        Ok(filter(scan, condition))
    }
}
