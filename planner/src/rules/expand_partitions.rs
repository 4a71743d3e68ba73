//! Puts the scans of partitions or children in the place of that of their parent. It runs when conditions have reached the scans and joins are
//! ordered, so a join sees one table however many partitions there are, and each partition still gets an index of its own choice.

use super::Rules;
use super::exclude_children::Admitted;
use super::key_conditions::KeyConditions;
use crate::bind::ctid::{self, region_tag, tagged_region_column};
use crate::bind::xmin::stamped_like;
use crate::error::{PlanError, Result};
use crate::partitions::{
    Append, AppendOrder, BoundPruning, CTID_ID, OWN_COLUMNS_ID, Pruning, REGION_TAG_ID, TABLEOID_ID, Tree,
    is_widened,
};
use crate::plan::*;
use crate::scalar::Scalar;
use crate::view::TableRef;
use catalog::row::XMIN_STAMP_ID;
use datum::{Datum, TypeId};
use std::collections::HashMap;
use std::sync::Arc;

/// Whether a scan locks the row of a table without a primary key by its `tableoid`, from which the bounds tell nothing.
fn names_partition(scan: &Scan) -> bool {
    let tableoid = scan.fetch.iter().position(|id| *id == TABLEOID_ID).map(|at| scan.fetch_ids[at]);
    let is_named = |id: usize| scan.filter.iter().any(|filter| filter.reads_any(&[id]));
    scan.lock.is_some() && scan.table.descriptor.has_hidden_primary() && tableoid.is_some_and(is_named)
}

impl Rules<'_, '_> {
    pub(super) fn expand_partitions(&mut self, rel: &mut Rel) -> Result<()> {
        match &mut rel.kind {
            RelKind::Scan(scan) if is_widened(&scan.table.descriptor) => {
                *rel = self.appended(rel.clone())?;
                return Ok(());
            }
            RelKind::Join(join) if join.strategy == JoinStrategy::Lookup => {
                if matches!(&join.right.kind, RelKind::Scan(scan) if is_widened(&scan.table.descriptor)) {
                    self.look_up_in_partitions(join);
                }
            }
            _ => {}
        }
        rel.inputs_mut().into_iter().try_for_each(|input| self.expand_partitions(input))
    }

    /// The rows of the tables that a scan's filter admits.
    fn appended(&mut self, parent: Rel) -> Result<Rel> {
        let RelKind::Scan(scan) = &parent.kind else {
            return Err(PlanError::internal("partitions of no scan"));
        };
        let has_children = scan.table.descriptor.has_children();
        let Admitted { tables, operands, pruning } = if has_children || names_partition(scan) {
            self.admitted_children(scan)?
        } else {
            self.admitted_partitions(scan)?
        };

        let mut inputs = Vec::with_capacity(tables.len());
        for table in &tables {
            let mut rows = self.leaf_rows(scan, &parent.columns, table)?;
            if scan.fetch.contains(&CTID_ID) {
                self.look_up_ctids(&mut rows);
            }
            inputs.push(self.order_joins(rows).0);
        }
        let (columns, rows) = match &inputs[..] {
            [] => return Ok(Rel { rows: 1.0, ..Rel::new(RelKind::Values(Vec::new()), parent.columns) }),
            [_] => return Ok(inputs.remove(0)),
            [first, ..] => (first.columns.clone(), inputs.iter().map(|input| input.rows).sum()),
        };
        let append = Append { inputs, operands, pruning: pruning.map(Arc::new), order: AppendOrder::Forward };
        Ok(Rel { rows, ..Rel::new(RelKind::Append(Box::new(append)), columns) })
    }

    fn admitted_partitions(&mut self, scan: &Scan) -> Result<Admitted> {
        let (view, mut conditions) = (self.binder.view, Vec::new());
        let mut of_keys = KeyConditions { binder: self.binder, scan, operands: Vec::new() };
        let tree = Tree::chosen(&scan.table, view, &mut |level| {
            let condition = of_keys.of_level(level);
            let members = condition.members(&level.bounds, &[]);
            conditions.push(condition);
            members
        })?;
        let operands = of_keys.operands;
        self.binder.uses_tree(&tree);

        let tables = tree.leaves.iter().map(|leaf| leaf.table.clone()).collect();
        Ok(Admitted { tables, operands, pruning: Some(Pruning::ByBounds(BoundPruning { tree, conditions })) })
    }

    /// The rows of one leaf as `columns` of the parent, which keep their identities.
    pub(super) fn leaf_rows(&mut self, parent: &Scan, columns: &[Column], leaf: &TableRef) -> Result<Rel> {
        let leaf = &stamped_like(leaf.clone(), &parent.table.descriptor);
        let (above, own) = (&*parent.table.descriptor, &*leaf.descriptor);
        let mut fetched: Vec<(u32, Column)> = Vec::new();
        let mut fetch = |column: &catalog::ColumnDescriptor, id: usize| {
            let (name, ty, source) =
                (column.name.as_str().into(), column.sql_type(), Some((leaf.id, column.id)));
            if fetched.iter().all(|(stored, _)| *stored != column.id) {
                fetched.push((column.id, Column { id, name, ty, source }));
            }
            let found = fetched.iter().find(|(stored, _)| *stored == column.id);
            Scalar::column(found.map_or(id, |(_, first)| first.id), ty)
        };

        let identity = |column: &catalog::ColumnDescriptor| {
            let shared = above.shared_column(column).filter(|other| own.shared_column(other).is_some())?;
            parent.fetch.iter().position(|id| *id == shared.id).map(|at| parent.fetch_ids[at])
        };
        let mut values: HashMap<usize, Scalar> = HashMap::new();
        for (&column_id, &id) in parent.fetch.iter().zip(&parent.fetch_ids) {
            let value = match column_id {
                TABLEOID_ID => Scalar::constant(Datum::Oid(leaf.id), TypeId::OID),
                REGION_TAG_ID => match tagged_region_column(own).and_then(|region| own.column(region)) {
                    Some(region) => region_tag(fetch(region, self.binder.fresh())),
                    None => Scalar::null(TypeId::TID.plain()),
                },
                CTID_ID => ctid::of_row(own, |column| {
                    fetch(column, identity(column).unwrap_or_else(|| self.binder.fresh()))
                }),
                OWN_COLUMNS_ID => Scalar::Row(
                    own.columns_beyond(above).map(|column| fetch(column, self.binder.fresh())).collect(),
                ),
                // Outer joins and MERGE tell by the row id that there is a row.
                _ if Some(column_id) == above.row_id() => {
                    match own.row_id().and_then(|row_id| own.column(row_id)) {
                        Some(column) => fetch(column, id),
                        None => Scalar::constant(Datum::Int8(0), TypeId::INT8),
                    }
                }
                _ => {
                    let lacking = || {
                        PlanError::internal(format!(
                            "table {} lacks column {column_id} of its parent",
                            leaf.id
                        ))
                    };
                    let wanted = above.column(column_id).ok_or_else(lacking)?;
                    match own.shared_column(wanted) {
                        Some(column) => fetch(column, id),
                        None if column_id == XMIN_STAMP_ID => Scalar::null(wanted.sql_type()),
                        None if above.has_children() && (wanted.hidden || !wanted.is_public()) => {
                            Scalar::null(wanted.sql_type())
                        }
                        None => return Err(lacking()),
                    }
                }
            };
            values.insert(id, value);
        }

        let in_leaf = |mut expr: Scalar| {
            expr.transform(&mut |part| {
                if let Scalar::Column { index, .. } = part
                    && let Some(value) = values.get(index)
                {
                    *part = value.clone();
                }
            });
            expr
        };
        let (fetch, stored): (Vec<u32>, Vec<Column>) = fetched.into_iter().unzip();
        let scan = Scan {
            table: leaf.clone(),
            index_id: own.primary.id,
            output: (0..fetch.len()).collect(),
            fetch,
            fetch_ids: stored.iter().map(|column| column.id).collect(),
            filter: parent.filter.clone().map(in_leaf),
            ..parent.clone()
        };
        let exprs = columns.iter().map(|column| in_leaf(Scalar::column(column.id, column.ty))).collect();
        let input = Box::new(Rel::new(RelKind::Scan(Box::new(scan)), stored));
        Ok(Rel::new(RelKind::Project { input, exprs }, columns.to_vec()))
    }
}
