//! Fills the new shape of a resharded table, no faster than its replicas follow.
//!
//! The rows are unique in the shape in force, and both shapes have the same keys but for what stands in front. So no two entries
//! meet, and ranges take the blocks without a look.

use crate::jobs::context::Context;
use crate::jobs::pass::{self, Part};
use crate::jobs::runs::{Build, Encoded, Runs};
use catalog::LocalityKind;
use catalog::row::IndexCodec;
use datum::Datum;
use futures::future::BoxFuture;
use kv::{Timestamp, reply::Row, request::Ingest};
use planner::TableRef;
use std::sync::Arc;
use tables::compiled::rewrite::resharding::OtherShape;
use tables::error::{SqlError, SqlResult};
use txn::Db;

/// Both shapes of a table.
pub struct Shapes {
    /// The primary index in force.
    pub source: IndexCodec,
    pub other: OtherShape,
    table: TableRef,
}

impl Shapes {
    pub fn of(table: &TableRef) -> SqlResult<Shapes> {
        let other = OtherShape::of(table)?;
        let other =
            other.ok_or_else(|| SqlError::internal(format!("table {} is not being resharded", table.id)))?;
        let source = IndexCodec::new(table.id, &table.descriptor, &table.descriptor.primary)?;
        Ok(Shapes { source, other, table: table.clone() })
    }

    /// Stored rows of the shape in force, as rows of the other.
    ///
    /// # Errors
    /// 23514, 38000: the module has no key for one.
    pub fn convert(&self, stored: &[Row]) -> SqlResult<Vec<Vec<Datum>>> {
        let table = &self.table.descriptor;
        let wanted = vec![true; table.columns.len()];
        let mut rows = vec![vec![Datum::Null; wanted.len()]; stored.len()];
        for (stored, row) in stored.iter().zip(&mut rows) {
            self.source.decode(&stored.key, &stored.value, &wanted, row)?;
        }

        let rows: Vec<&[Datum]> = rows.iter().map(Vec::as_slice).collect();
        self.other.convert(&rows).map_err(|said| {
            let text =
                format!("the policy module has no shard key for a stored row of table \"{}\"", table.name);
            crate::jobs::failure::about_row(text, said)
        })
    }
}

/// Ingests the entries of one domicile's rows below whatever writers have written since.
pub async fn fill(cx: &Context, part: &Part, table: &TableRef) -> SqlResult<()> {
    let shapes = Arc::new(Shapes::of(table)?);
    Box::pin(pass::run_in(cx, part, &shapes.source, Runs::new(shapes.clone()))).await?;

    // Replicas that lack the entries may still serve the present. A write there returns when that time has passed.
    if table.descriptor.locality.kind() == LocalityKind::Global {
        pass::forget_position(&cx.db, part).await?;
    }
    Ok(())
}

impl Build for Shapes {
    fn encode(&self, rows: &[Row], _: Timestamp, out: &mut Encoded) -> SqlResult<()> {
        for row in self.convert(rows)? {
            for (target, index) in self.other.indexes().enumerate() {
                out.push(target, index, &row)?;
            }
        }
        Ok(())
    }

    fn waits_for_room(&self) -> bool {
        true
    }

    fn write(
        self: Arc<Self>,
        db: Db,
        _: usize,
        block: Ingest,
        at: Timestamp,
    ) -> BoxFuture<'static, SqlResult<()>> {
        Box::pin(async move {
            db.ingest(Ingest { is_uncontested: true, ..block }, at).await?;
            Ok(())
        })
    }
}
