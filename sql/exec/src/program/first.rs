//! Keeps the rows that sort first. Of equal rows the earlier ones stay.

use crate::ExecError;
use crate::column;
use crate::rows::{Row, row_size};
use crate::vector::Expr;
use arrow::array::ArrayRef;
use arrow::record_batch::RecordBatch;
use datum::{SqlType, key};
use planner::Env;
use planner::plan::SortKey;
use std::collections::BTreeMap;

pub(super) struct First {
    keys: Vec<(SortKey, Expr)>,
    types: Vec<SqlType>,
    count: u64,
    /// By their keys' bytes, then by their number in the scan.
    kept: BTreeMap<(Vec<u8>, u64), Row>,
    seen: u64,
    size_bytes: usize,
}

impl First {
    pub fn new(keys: &[SortKey], count: u64, types: &[SqlType]) -> First {
        let keys = keys.iter().map(|key| (key.clone(), Expr::bounded(&key.expr, types))).collect();
        First { keys, types: types.to_vec(), count, kept: BTreeMap::new(), seen: 0, size_bytes: 0 }
    }

    pub fn size_bytes(&self) -> usize {
        self.size_bytes
    }

    pub fn add(&mut self, batch: &RecordBatch, env: &Env<'_>) -> Result<(), ExecError> {
        let columns = self.keys.iter().map(|(_, expr)| expr.evaluate(batch, env));
        let columns: Vec<ArrayRef> = match columns.collect::<Result<_, _>>() {
            Err(ExecError::MemoryExceeded { .. }) if batch.num_rows() > 1 => {
                return (0..batch.num_rows()).try_for_each(|row| self.add(&batch.slice(row, 1), env));
            }
            columns => columns?,
        };

        let mut bytes = Vec::new();
        for at in 0..batch.num_rows() {
            self.seen += 1;
            self.sort_key(&columns, at, &mut bytes)?;
            if self.kept.len() as u64 >= self.count {
                let Some(last) = self.kept.last_entry().filter(|last| bytes < last.key().0) else { continue };
                let ((key, _), row) = last.remove_entry();
                self.size_bytes -= key.len() + row_size(&row);
            }

            let values = batch.columns().iter().zip(&self.types);
            let row: Row =
                values.map(|(values, ty)| column::read(values, at, ty.id)).collect::<Result<_, _>>()?;
            self.size_bytes += bytes.len() + row_size(&row);
            self.kept.insert((bytes.clone(), self.seen), row);
        }
        Ok(())
    }

    /// The rows in the order of the scan.
    pub fn finish(self) -> Result<RecordBatch, ExecError> {
        let by_number: BTreeMap<u64, Row> =
            self.kept.into_iter().map(|((_, number), row)| (number, row)).collect();
        let rows: Vec<Row> = by_number.into_values().collect();
        column::to_batch(&column::schema(&self.types), &self.types, &rows)
    }

    fn sort_key(&self, columns: &[ArrayRef], at: usize, out: &mut Vec<u8>) -> Result<(), ExecError> {
        out.clear();
        for ((sort, _), values) in self.keys.iter().zip(columns) {
            let ty = sort.expr.ty().id;
            let value = column::read(values, at, ty)?;
            out.push(u8::from(value.is_null() != sort.nulls_first));
            if sort.descending {
                key::encode_descending(out, ty, &value);
            } else {
                key::encode(out, ty, &value);
            }
        }
        Ok(())
    }
}
