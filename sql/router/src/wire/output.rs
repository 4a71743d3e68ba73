//! Where the rows of a statement go: to the client, or to the routine that runs it.

use super::kept::Kept;
use super::row::RowWriter;
use super::socket::Wire;
use super::stream::Socket;
use bytes::BytesMut;
use datum::{Datum, EvalContext};
use tables::compiled::Field;
use tables::error::SqlResult;
use tables::query::RowBatch;

impl Wire {
    /// It keeps rows as values, and none of its messages reaches a client.
    pub fn for_routine() -> Wire {
        let mut wire = Wire::with_buffers(Socket::Memory(tokio::io::duplex(1).0), BytesMut::new);
        wire.kept = Some(Kept::default());
        wire
    }

    pub fn is_for_routine(&self) -> bool {
        self.kept.is_some()
    }

    /// Says that rows follow. A client learns that by `row_description`.
    pub fn keep_fields(&mut self, fields: &[Field]) {
        if let Some(kept) = &mut self.kept {
            kept.fields = Some(fields.to_vec());
        }
    }

    /// Writes a row for the client, or keeps it for the routine.
    ///
    /// # Errors
    /// It cannot be encoded, or there are too many.
    pub fn row(&mut self, writer: &mut RowWriter, ctx: &EvalContext, row: &[Datum]) -> SqlResult<()> {
        match &mut self.kept {
            Some(kept) => kept.push(row),
            None => Ok(writer.write(&mut self.out, ctx, row)?),
        }
    }

    pub fn take_kept(&mut self) -> Option<(Vec<Field>, RowBatch)> {
        let Kept { fields, rows, .. } = std::mem::take(self.kept.as_mut()?);
        Some((fields?, rows))
    }
}
