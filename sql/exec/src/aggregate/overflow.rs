//! The rows of groups for which memory has no room, in files that each hold whole groups.
//!
//! Rows are written as evaluated, so no expression runs twice. Each is one string of bytes in datum's value encoding:
//!
//! ```text
//! grouping set | count, values of the group | for each call: 0 if it leaves the row out, else 1 + count, values
//! ```

use super::groups::Leftover;
use super::inputs::{CallInput, Inputs};
use super::keys::Keys;
use crate::ExecError;
use crate::spill::{Partitioner, Spilled};
use crate::vector::Vector;
use arrow::array::{ArrayRef, AsArray, BinaryBuilder};
use arrow::datatypes::SchemaRef;
use arrow::record_batch::RecordBatch;
use datafusion_common::Result as DfResult;
use datafusion_execution::TaskContext;
use datum::value_format::{decode, encode_named, put_varint, take_varint};
use datum::{Datum, TypeId};
use std::sync::Arc;

pub(super) struct Overflow {
    schema: SchemaRef,
    partitioner: Partitioner,
}

impl Overflow {
    /// `depth` is as in `Partitioner::new`.
    pub fn new(task: &Arc<TaskContext>, depth: u32) -> Overflow {
        let schema = crate::column::schema(&[TypeId::BYTEA.plain()]);
        Overflow { partitioner: Partitioner::new(task, &schema, depth), schema }
    }

    pub fn push(&mut self, inputs: &Inputs<'_>, leftovers: &[Leftover], keys: &Keys) -> DfResult<()> {
        let (mut rows, mut hashed, mut bytes) = (BinaryBuilder::new(), BinaryBuilder::new(), Vec::new());
        for leftover in leftovers {
            bytes.clear();
            put_row(&mut bytes, inputs, leftover);
            rows.append_value(&bytes);

            bytes.clear();
            keys.put_key(&mut bytes, inputs, leftover.row, leftover.set);
            hashed.append_value(&bytes);
        }

        let batch = RecordBatch::try_new(self.schema.clone(), vec![Arc::new(rows.finish())])?;
        self.partitioner.push(&batch, &[Arc::new(hashed.finish()) as ArrayRef])
    }

    pub fn finish(self) -> DfResult<Vec<Spilled>> {
        self.partitioner.finish()
    }
}

fn put_row(out: &mut Vec<u8>, inputs: &Inputs<'_>, leftover: &Leftover) {
    put_varint(out, leftover.set as u64);
    put_varint(out, inputs.keys.len() as u64);
    inputs.keys.iter().for_each(|key| encode_named(out, &key.datum(leftover.row)));

    for call in &inputs.calls {
        match call.rows.binary_search(&(leftover.row as u32)) {
            Ok(at) => {
                put_varint(out, 1 + call.values.len() as u64);
                call.values.iter().for_each(|vector| encode_named(out, &vector.datum(at)));
            }
            Err(_) => put_varint(out, 0),
        }
    }
}

/// The rows of a batch that comes back from a file.
pub(super) fn read(batch: &RecordBatch, call_count: usize) -> Result<Inputs<'static>, ExecError> {
    let (mut sets, mut keys) = (Vec::with_capacity(batch.num_rows()), Vec::new());
    let mut calls = vec![(Vec::new(), Vec::new()); call_count];
    for (row, mut bytes) in (0u32..).zip(batch.column(0).as_binary::<i32>().iter().flatten()) {
        sets.push(take_varint(&mut bytes)? as usize);
        let key_count = take_varint(&mut bytes)?;
        take_values(&mut bytes, key_count, &mut keys)?;

        for (rows, columns) in &mut calls {
            if let Some(count) = take_varint(&mut bytes)?.checked_sub(1) {
                rows.push(row);
                take_values(&mut bytes, count, columns)?;
            }
        }
    }

    let vectors = |columns: Vec<Vec<Datum>>| columns.into_iter().map(Vector::from_datums).collect();
    let calls =
        calls.into_iter().map(|(rows, columns)| CallInput { rows, values: vectors(columns) }).collect();
    Ok(Inputs { len: sets.len(), keys: vectors(keys), calls, sets: Some(sets), codes: None })
}

fn take_values(bytes: &mut &[u8], count: u64, columns: &mut Vec<Vec<Datum>>) -> Result<(), ExecError> {
    for at in 0..count as usize {
        if at == columns.len() {
            columns.push(Vec::new());
        }
        columns[at].push(decode(bytes)?);
    }
    Ok(())
}
