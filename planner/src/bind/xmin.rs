//! The system column `xmin`, by which clients notice that a row has changed since they read it.
//!
//! Rows carry no transaction number, and a commit's timestamp is unknown when RETURNING is computed. So `xmin` is a digest of the
//! row's columns (`datum::functions::xmin`). Every stored row has one, and statements that do not name it pay nothing.
//!
//! A digest alone would miss a write that leaves the values as they were, such as an ORM's update of a parent row to force a conflict.
//! A write that names `xmin` therefore also stores a unique *stamp* in the row, as one more generated column, and the digest includes it.
//! Other writes do not know that column, and drop it like a column that was removed.
//!
//! ```text
//! INSERT ... 'a'                                xmin = digest('a')
//! UPDATE ... SET v = 'a' WHERE xmin = $1        xmin = digest('a', stamp 17)
//! UPDATE ... SET v = 'b'                        xmin = digest('b')
//! ```
//! A statement is bound without stamps first, and once more if it turns out to name `xmin`.

use super::Binder;
use super::scope::{ScopeColumn, ScopeTable};
use crate::error::{PlanError, Result};
use crate::scalar::Scalar;
use crate::view::{Relation, TableRef};
use catalog::routine_copies::add_once;
use catalog::row::XMIN_STAMP_ID;
use catalog::{ColumnDescriptor, TableDescriptor};
use datum::TypeId;
use datum::functions::xmin::OF_ROW;
use datum::record::RowType;
use std::sync::Arc;

/// The tables whose stamps a statement reads and writes.
#[derive(Default)]
pub(super) struct Stamps {
    table_ids: Vec<u32>,
    /// The statement has named their `xmin`, but they have no stamp in this pass.
    missed_ids: Vec<u32>,
    /// The expression at hand will be evaluated over rows without their stamps.
    pub is_refused: bool,
}

impl Stamps {
    /// `None`: the first pass has lacked nothing.
    pub fn for_second_pass(&self) -> Option<Stamps> {
        (!self.missed_ids.is_empty())
            .then(|| Stamps { table_ids: self.missed_ids.clone(), ..Stamps::default() })
    }

    /// Adds the stamp to a table whose `xmin` the statement names.
    pub fn add_to(&self, relation: Relation) -> Relation {
        match relation {
            Relation::Table(table) if self.table_ids.contains(&table.id) => Relation::Table(stamped(table)),
            other => other,
        }
    }
}

fn stamped(mut table: TableRef) -> TableRef {
    Arc::make_mut(&mut table.descriptor).columns.push(ColumnDescriptor {
        id: XMIN_STAMP_ID,
        name: "xmin stamp".to_owned(),
        type_oid: TypeId::INT8.0,
        typmod: -1,
        hidden: true,
        generated_sql: Some("pg_catalog.unique_rowid()".to_owned()),
        ..Default::default()
    });
    table
}

/// Rows that pass between a table and its partitions or children, or between the shapes of a rewrite, carry only the declared columns.
fn takes_stamps(table: &TableDescriptor) -> bool {
    !table.is_in_partition_tree() && !table.has_children() && table.rewrite.is_none() && table.view.is_none()
}

impl Binder<'_> {
    /// The `xmin` of a table in scope; `None` if it has none. It tells of all columns, so it needs SELECT on each of them.
    pub(super) fn xmin(&mut self, table: &ScopeTable, at: usize) -> Result<Option<Scalar>> {
        let Some(stored) = self.keyed_table(table) else { return Ok(None) };
        if self.stamps.is_refused {
            return Err(PlanError::not_supported(
                "system column \"xmin\" in a policy or a trigger's condition",
            )
            .at(at));
        }
        let descriptor = &*stored.descriptor;
        let id_of = |column: &ScopeColumn| {
            column.column.source.filter(|(own, _)| *own == stored.id).map(|(_, id)| id)
        };

        // A partition and its parents share the names of their visible columns, but not their order.
        let mut fields: Vec<(Arc<str>, Scalar)> = Vec::new();
        for column in &table.columns {
            let own = id_of(column).and_then(|id| descriptor.column(id));
            if let Some(own) = own.filter(|own| !(own.hidden && descriptor.is_in_partition_tree())) {
                self.need_to_read(column);
                fields.push((own.name.as_str().into(), column.scalar()));
            }
        }
        fields.sort_by(|(a, _), (b, _)| a.cmp(b));

        match table.columns.iter().find(|column| id_of(column) == Some(XMIN_STAMP_ID)) {
            Some(stamp) => fields.push(("".into(), stamp.scalar())),
            None if takes_stamps(descriptor) => add_once(&mut self.stamps.missed_ids, stored.id),
            None => {}
        }

        let (names, fields): (Vec<_>, Vec<_>) = fields.into_iter().unzip();
        let row_type = Arc::new(RowType::anonymous(names.into(), fields.iter().map(Scalar::ty).collect()));
        let row = Scalar::WholeRow { row_type, fields, witness: self.witness(table) };
        Ok(Some(Scalar::Call { function: &OF_ROW, args: vec![row], spread: false, ty: TypeId::XID.plain() }))
    }
}
