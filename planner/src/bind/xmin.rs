//! The system column `xmin`, by which clients notice that a row has changed since they read it.
//!
//! Rows carry no transaction number, and a commit's timestamp is unknown when RETURNING is computed. So `xmin` is a digest of the
//! row's columns (`datum::functions::xmin`), which every stored row has.
//!
//! The declared columns alone would miss an update that leaves them as they were, or that restores earlier values. So every update also
//! stores a new *stamp* in the row, and the digest includes it. A statement that names `xmin` sees the stamp as one more generated column,
//! so that RETURNING knows it. For other statements the row codec appends one, and their readers skip it like a dropped column.
//!
//! ```text
//! INSERT ... 'a'                                xmin = digest('a')
//! UPDATE ... SET v = 'b'                        xmin = digest('b', stamp 17)
//! UPDATE ... SET v = 'a' WHERE xmin = $1        xmin = digest('a', stamp 4)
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

    /// Whether a table has lacked its stamp since the last call.
    pub fn take_missed(&mut self) -> bool {
        !std::mem::take(&mut self.missed_ids).is_empty()
    }

    /// Adds the stamp to a table whose `xmin` the statement names.
    pub fn add_to(&self, relation: Relation) -> Relation {
        match relation {
            Relation::Table(table) if self.table_ids.contains(&table.id) => Relation::Table(stamped(table)),
            other => other,
        }
    }
}

/// Gives a partition or a child the stamp, if the statement sees its parent with one.
pub fn stamped_like(table: TableRef, parent: &TableDescriptor) -> TableRef {
    if has_stamp(parent) && takes_stamps(&table.descriptor) { stamped(table) } else { table }
}

fn has_stamp(table: &TableDescriptor) -> bool {
    table.columns.iter().any(|column| column.id == XMIN_STAMP_ID)
}

fn stamped(mut table: TableRef) -> TableRef {
    if has_stamp(&table.descriptor) {
        return table;
    }
    let stamp = ColumnDescriptor {
        id: XMIN_STAMP_ID,
        name: "xmin stamp".to_owned(),
        type_oid: TypeId::INT8.0,
        typmod: -1,
        hidden: true,
        generated_sql: Some("pg_catalog.unique_rowid()".to_owned()),
        ..Default::default()
    };

    // The columns of `partitions::widened` stay last.
    let columns = &mut Arc::make_mut(&mut table.descriptor).columns;
    let at = columns.iter().position(|column| column.id > XMIN_STAMP_ID).unwrap_or(columns.len());
    columns.insert(at, stamp);
    table
}

/// Rows that pass between the shapes of a rewrite carry only the declared columns.
fn takes_stamps(table: &TableDescriptor) -> bool {
    table.rewrite.is_none() && table.view.is_none()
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
