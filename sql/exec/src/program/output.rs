//! What one run of a program has made, and its bytes.
//!
//! ```text
//! entries that were scanned, rows that passed the filters (varints), 2 if a columnar copy gave them, then one of:
//! 0, nothing or batches as an Arrow IPC stream
//! 1, for each group: the number of its values (varint), and these
//! ```

use crate::ExecError;
use crate::aggregate::decode_states;
use arrow::ipc::MetadataVersion;
use arrow::ipc::reader::StreamReader;
use arrow::ipc::writer::{IpcWriteOptions, StreamWriter};
use arrow::record_batch::RecordBatch;
use datum::value_format::{put_varint, take_varint};

const BATCHES: u8 = 0;
const STATES: u8 = 1;
/// Only a gateway that has asked for a copy gets it, so none of release 0.8 does.
const FROM_COPY: u8 = 2;
/// The least that the format allows, since most outputs are small.
const ALIGNMENT: usize = 8;

pub struct Output {
    pub(crate) scanned: u64,
    pub(crate) passed: u64,
    pub(crate) is_from_copy: bool,
    pub(crate) body: Body,
}

pub(crate) enum Body {
    Batches(Vec<RecordBatch>),
    /// Of `Groups::into_encoded`.
    States(Vec<u8>),
}

impl Output {
    /// Adds the output of the same program for the next stretch of the scan. The gateway applies a limit, and merges groups.
    ///
    /// # Panics
    /// `later` is of a program with another end.
    pub fn append(&mut self, later: Output) {
        self.scanned += later.scanned;
        self.passed += later.passed;
        match (&mut self.body, later.body) {
            (Body::Batches(batches), Body::Batches(later)) => batches.extend(later),
            (Body::States(groups), Body::States(later)) => groups.extend(later),
            _ => panic!("the outputs of one program are of one kind"),
        }
    }

    /// Never empty.
    ///
    /// # Errors
    /// A fault in this program.
    pub fn encode(&self) -> Result<Vec<u8>, ExecError> {
        let mut out = Vec::new();
        put_varint(&mut out, self.scanned);
        put_varint(&mut out, self.passed);
        out.extend(self.is_from_copy.then_some(FROM_COPY));
        match &self.body {
            Body::Batches(batches) => {
                out.push(BATCHES);
                put_batches(&mut out, batches)?;
            }
            Body::States(groups) => {
                out.push(STATES);
                out.extend_from_slice(groups);
            }
        }
        Ok(out)
    }

    /// The rows or groups in an encoded output. That of a program which has failed holds none.
    pub fn rows_in(bytes: &[u8]) -> u64 {
        match Output::decode(bytes).map(|output| output.body) {
            Ok(Body::Batches(batches)) => batches.iter().map(|batch| batch.num_rows() as u64).sum(),
            Ok(Body::States(groups)) => decode_states(&groups).map_or(0, |groups| groups.len() as u64),
            Err(_) => 0,
        }
    }

    /// The entries that were scanned to make an encoded output, and whether a columnar copy gave them. That of a program which has
    /// failed does not say.
    pub fn scanned_for(mut bytes: &[u8]) -> (u64, bool) {
        let scanned = take_varint(&mut bytes).unwrap_or(0);
        (scanned, take_varint(&mut bytes).is_ok() && bytes.first() == Some(&FROM_COPY))
    }

    pub(crate) fn decode(mut bytes: &[u8]) -> Result<Output, ExecError> {
        let (scanned, passed) = (take_varint(&mut bytes)?, take_varint(&mut bytes)?);
        let is_from_copy = bytes.first() == Some(&FROM_COPY);
        let body = match &bytes[usize::from(is_from_copy)..] {
            [BATCHES] => Body::Batches(Vec::new()),
            [BATCHES, stream @ ..] => {
                Body::Batches(StreamReader::try_new(stream, None)?.collect::<Result<_, _>>()?)
            }
            [STATES, states @ ..] => Body::States(states.to_vec()),
            _ => {
                return Err(ExecError::Internal("a cell has answered with an unknown kind of output".into()));
            }
        };
        Ok(Output { scanned, passed, is_from_copy, body })
    }
}

fn put_batches(out: &mut Vec<u8>, batches: &[RecordBatch]) -> Result<(), ExecError> {
    let Some(first) = batches.first() else { return Ok(()) };
    out.reserve(batches.iter().map(RecordBatch::get_array_memory_size).sum());

    let options = IpcWriteOptions::try_new(ALIGNMENT, false, MetadataVersion::V5)?;
    let mut writer = StreamWriter::try_new_with_options(out, first.schema_ref(), options)?;
    batches.iter().try_for_each(|batch| writer.write(batch))?;
    Ok(writer.finish()?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use arrow::array::{ArrayRef, Int32Array};
    use datum::{Datum, value_format};
    use std::sync::Arc;

    /// Groups of one value each.
    fn states(values: &[i32]) -> Body {
        let mut bytes = Vec::new();
        for value in values {
            put_varint(&mut bytes, 1);
            value_format::encode(&mut bytes, &Datum::Int4(*value));
        }
        Body::States(bytes)
    }

    #[test]
    fn an_output_counts_as_the_rows_that_it_holds_and_not_as_those_that_passed() {
        let rows_in = |body| {
            Output::rows_in(
                &Output { scanned: 200, passed: 100, is_from_copy: false, body }.encode().unwrap(),
            )
        };
        let column: ArrayRef = Arc::new(Int32Array::from(vec![1, 2, 3]));
        let batch = RecordBatch::try_from_iter([("n", column)]).unwrap();

        assert_eq!(rows_in(Body::Batches(vec![batch.clone(), batch])), 6);
        assert_eq!(rows_in(states(&[1, 2])), 2);
        assert_eq!(Output::rows_in(planner::wire::FAILED), 0);
    }

    #[test]
    fn an_output_says_whether_a_copy_gave_it() {
        for is_from_copy in [false, true] {
            let body = states(&[1]);
            let bytes = Output { scanned: 200, passed: 2, is_from_copy, body }.encode().unwrap();
            assert_eq!((Output::scanned_for(&bytes), Output::rows_in(&bytes)), ((200, is_from_copy), 1));
        }
        assert_eq!(Output::scanned_for(planner::wire::FAILED), (0, false));
    }
}
