//! The system column `xmin`, by which clients notice that a row has changed since they read it.
//!
//! A commit's timestamp is unknown when RETURNING is computed, so a version of a row is identified by a *stamp* that it stores. The
//! stamp names the transaction and its statement (`datum::functions::xmin`). `xmin` is its first part, and `ctid` includes all of it.
//!
//! Every update stores a stamp. An insertion saves these bytes, unless its statement names one of the two columns or its transaction
//! has freed a key. The `xmin` of a row without such a stamp is a digest of its columns.
//!
//! ```text
//! INSERT ... 'a'                                xmin = digest('a')
//! UPDATE ... SET v = 'b'                        xmin = 17
//! UPDATE ... SET v = 'a' WHERE xmin = $1        xmin = 4
//! ```
//! A statement that names `xmin` or `ctid` sees the stamp as one more generated column, so that RETURNING knows it. For other
//! statements the row codec appends one, and their readers skip it like a dropped column.
//! A statement is bound without stamps first, and once more if it turns out to need them.

use super::Binder;
use super::scope::{ScopeColumn, ScopeTable};
use crate::error::{PlanError, Result};
use crate::scalar::Scalar;
use crate::view::{Relation, TableRef};
use catalog::routine_copies::add_once;
use catalog::row::XMIN_STAMP_ID;
use catalog::{ColumnDescriptor, TableDescriptor};
use datum::functions::xmin::{NEW_STAMP, OF_ROW};
use datum::record::RowType;
use datum::{Datum, TypeId};
use std::sync::Arc;

/// The tables whose stamps a statement reads and writes.
#[derive(Default)]
pub(super) struct Stamps {
    table_ids: Vec<u32>,
    /// The statement has named their `xmin` or `ctid`, but they have no stamp in this pass.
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

    /// Adds the stamp to a table whose `xmin` or `ctid` the statement names.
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
        // `Binder::generated` takes `new_stamp` instead.
        generated_sql: Some("NULL".to_owned()),
        ..Default::default()
    };

    // The columns of `partitions::widened` stay last.
    let columns = &mut Arc::make_mut(&mut table.descriptor).columns;
    let at = columns.iter().position(|column| column.id > XMIN_STAMP_ID).unwrap_or(columns.len());
    columns.insert(at, stamp);
    table
}

/// The value of the stamp in a row that is written.
pub(super) fn new_stamp() -> Scalar {
    Scalar::Call { function: &NEW_STAMP, args: Vec::new(), spread: false, ty: TypeId::INT8.plain() }
}

/// Identifies a column in the digest, so that neither RENAME COLUMN nor ADD COLUMN changes that. NULL leaves the column out.
fn label(table: &TableDescriptor, column: &ColumnDescriptor) -> Datum {
    match &column.missing_value {
        // A partition and its parents share only the names of their visible columns.
        _ if table.is_in_partition_tree() => Datum::text(column.name.as_str()),
        Some(_) => Datum::Null,
        None => Datum::text(column.id.to_string().as_str()),
    }
}

/// Rows that pass between the shapes of a rewrite carry only the declared columns.
fn takes_stamps(table: &TableDescriptor) -> bool {
    table.rewrite.is_none() && table.view.is_none()
}

impl Binder<'_> {
    /// The stamp of a table in scope. `None`: it takes none, or gets it in the second pass.
    pub(super) fn stamp(&mut self, table: &ScopeTable, stored: &TableRef) -> Option<Scalar> {
        let found = table.columns.iter().find(|own| own.column.source == Some((stored.id, XMIN_STAMP_ID)));
        if found.is_none() && takes_stamps(&stored.descriptor) {
            add_once(&mut self.stamps.missed_ids, stored.id);
        }
        found.map(ScopeColumn::scalar)
    }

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

        let (mut names, mut labels, mut fields) = (Vec::<Arc<str>>::new(), Vec::new(), Vec::new());
        for column in &table.columns {
            let own = id_of(column).and_then(|id| descriptor.column(id));
            if let Some(own) =
                own.filter(|own| !(own.is_virtual || own.hidden && descriptor.is_in_partition_tree()))
            {
                self.need_to_read(column);
                names.push(own.name.as_str().into());
                labels.push(label(descriptor, own));
                fields.push(column.scalar());
            }
        }
        if let Some(stamp) = self.stamp(table, &stored) {
            names.push("".into());
            labels.push(Datum::text(""));
            fields.push(stamp);
        }

        self.names_xmin = true;
        let row_type = Arc::new(RowType::anonymous(names.into(), fields.iter().map(Scalar::ty).collect()));
        let row = Scalar::WholeRow { row_type, fields, witness: self.witness(table) };
        let args = vec![row, Scalar::constant(Datum::array(TypeId::TEXT, labels), TypeId::TEXT_ARRAY)];
        Ok(Some(Scalar::Call { function: &OF_ROW, args, spread: false, ty: TypeId::XID.plain() }))
    }
}
