//! Computes a new generated column for the rows that were there before it.
//!
//! From the moment that the column is write-only, every writer computes it. The keys of all rows are read at a later
//! timestamp, and each row that is still there is written anew as it is then.

use crate::jobs::pages::PageWork;
use crate::rows::stored_cluster_version;
use catalog::row::IndexCodec;
use catalog::{ClusterVersion, Descriptor, DescriptorKind, Feature, reserved};
use datum::{Datum, EvalContext};
use futures::future::BoxFuture;
use kv::reply::Row;
use kv::request::WaitPolicy;
use kv::{Bytes, Key, Span, Timestamp};
use planner::TableRef;
use std::sync::Arc;
use tables::compiled::stored::{bound_insert, contains_nulls, enums};
use tables::error::SqlResult;
use txn::{Db, Transaction, TxnError};

/// Rows that one transaction locks and writes.
const WRITTEN_TOGETHER: usize = 500;

pub struct Fill {
    pub table_id: u32,
    pub column_id: u32,
    /// The table's rows in the domicile of the pass.
    pub span: Span,
}

impl PageWork for Fill {
    fn written_spans(&self) -> &[Span] {
        std::slice::from_ref(&self.span)
    }

    fn page(self: Arc<Self>, db: Db, _: Timestamp, rows: Vec<Row>) -> BoxFuture<'static, SqlResult<()>> {
        Box::pin(async move {
            // The version only rises, so it need not be read together with the rows.
            let read = |txn| async move { stored_cluster_version(&txn).await };
            let cluster_version = db.transact(Default::default(), read).await?;

            for lot in rows.chunks(WRITTEN_TOGETHER) {
                let (me, keys) =
                    (self.clone(), Arc::new(lot.iter().map(|r| r.key.clone()).collect::<Vec<_>>()));
                let written = db.run(Default::default(), move |txn| {
                    let (me, keys) = (me.clone(), keys.clone());
                    async move { me.write(&txn, &keys, cluster_version).await }
                });
                written.await??;
            }
            Ok(())
        })
    }
}

impl Fill {
    async fn write(
        &self,
        txn: &Transaction,
        keys: &[Key],
        cluster_version: ClusterVersion,
    ) -> Result<SqlResult<()>, TxnError> {
        // The table may change meanwhile: this transaction commits before the change, or goes by it.
        let Some(table) = txn.get(reserved::descriptor_key(self.table_id)).await? else { return Ok(Ok(())) };
        let rows = txn.get_many_for_update(keys, WaitPolicy::Block).await?;
        let rows = keys.iter().zip(rows).filter_map(|(key, found)| Some((key, found.value?)));
        match self.computed(&table, rows, cluster_version) {
            Ok(rows) => {
                for (key, value) in rows {
                    txn.put(key, value).await?;
                }
                Ok(Ok(()))
            }
            Err(error) => Ok(Err(error)),
        }
    }
    /// The rows that the column changes.
    fn computed<'k>(
        &self,
        table: &Bytes,
        rows: impl Iterator<Item = (&'k Key, Bytes)>,
        cluster_version: ClusterVersion,
    ) -> SqlResult<Vec<(Key, Bytes)>> {
        let Descriptor { version, kind, .. } = Descriptor::decode_checked(self.table_id, table)?;
        let Some(DescriptorKind::Table(descriptor)) = kind else { return Ok(Vec::new()) };
        let table = TableRef { id: self.table_id, version, descriptor: Arc::new(descriptor) };
        let descriptor = &table.descriptor;
        let (insert, positions) = bound_insert(&table)?;
        let at = descriptor.columns.iter().position(|c| c.id == self.column_id);
        let Some((at, generated)) =
            at.and_then(|at| Some((at, insert.generated.iter().find(|g| positions[g.column] == at)?)))
        else {
            return Ok(Vec::new()); // dropped since
        };
        let codec = IndexCodec::new(table.id, descriptor, &descriptor.primary)?;
        let wanted = vec![true; descriptor.columns.len()];
        let mut row = vec![Datum::Null; wanted.len()];
        let ctx = EvalContext { enums: enums(descriptor), ..EvalContext::default() };
        let mut out = Vec::new();
        for (key, stored) in rows {
            codec.decode(key, &stored, &wanted, &mut row)?;
            let seen: Vec<Datum> = positions.iter().map(|p| row[*p].clone()).collect();
            row[at] = planner::eval(&generated.value, &seen, &[], &[], &ctx)?;
            if row[at].is_null() && descriptor.columns[at].not_null {
                return Err(contains_nulls(descriptor, at));
            }
            if matches!(&row[at], Datum::Array(array) if array.is_multidimensional()) {
                cluster_version.require(Feature::TimeAndBitTypes)?;
            }
            let value = codec.encode_value(&row);
            codec.check_size(key, &value)?;
            if value != stored {
                out.push((key.clone(), value));
            }
        }
        Ok(out)
    }
}
