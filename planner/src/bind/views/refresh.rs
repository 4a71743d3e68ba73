//! The two statements that give a materialised view its rows. Their sender has checked that the role owns it.

use crate::bind::Binder;
use crate::bind::dml::written;
use crate::error::{PlanError, Result};
use crate::parse::ast::Refill;
use crate::plan::{Column, Delete, Insert, PlanKind};
use crate::scalar::Scalar;
use kv::mvcc::LockStrength;

impl Binder<'_> {
    pub(in crate::bind) fn refill(&mut self, view_id: u32, half: Refill) -> Result<PlanKind> {
        let table = self.view.table_by_id(view_id).filter(|table| table.descriptor.view.is_some());
        let table =
            table.ok_or_else(|| PlanError::internal(format!("materialized view {view_id} is gone")))?;
        self.uses(table.id, table.version);
        let (name, all) = (table.descriptor.name.clone(), written(&table));
        let columns = all.iter().map(|column| column.id).collect();
        if half == Refill::Clear {
            let (source, _) = self.target_scan(&table, &name, &all, LockStrength::Exclusive)?;
            return Ok(PlanKind::Delete(Box::new(Delete {
                table,
                source,
                columns,
                row_checks: Vec::new(),
                returning: None,
                sources: Default::default(),
            })));
        }

        let rows = self.query_of(&table, &name)?;
        let mut values = Vec::new();
        for column in &all {
            let given =
                table.descriptor.visible_columns().zip(&rows.columns).find(|(c, _)| c.id == column.id);
            let value = match given {
                Some((_, given)) => Scalar::column(given.id, given.ty),
                None => self.default_value(column)?,
            };
            let name = column.name.as_str().into();
            values.push((Column { id: self.fresh(), name, ty: value.ty(), source: None }, value));
        }
        Ok(PlanKind::Insert(Box::new(Insert {
            source: rows.project(Vec::new(), values),
            generated: self.generated(&table, &all)?,
            checks: self.checks(&table, &all)?,
            table,
            columns,
            view_checks: None,
            row_checks: Vec::new(),
            on_conflict: None,
            returning: None,
            made_unique: Vec::new(),
            sources: Default::default(),
        })))
    }
}
