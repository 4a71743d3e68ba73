//! Proposes the command that clears a range's part of a dropped table or index.

use super::Replica;
use crate::{
    cleared,
    execute::Proposal,
    seam::{StateReader, StoreError},
};
use kv::{KvError, Lease, RangeDescriptor, Span, Timestamp, command::Change};
use runtime::background::Class;

impl Replica {
    /// Clears `part` of `range`, and refuses reads below `unused_since` from then on. The part must have no intent and no writer.
    ///
    /// # Errors
    /// The range has changed, or the command was not applied. The call can be repeated.
    pub(crate) async fn clear(
        &self,
        lease: &Lease,
        range: &RangeDescriptor,
        part: Span,
        unused_since: Timestamp,
    ) -> Result<(), KvError> {
        // Only the two ranges at the ends of a table count their rows.
        let known_bytes = (part == range.span).then(|| self.applied().bytes);
        let (state, counted) = (self.shared.state.clone(), part.clone());
        let count = move || stored_bytes(&*state.snapshot(), &counted, known_bytes);
        let bytes = self.shared.blocking.run_in_background(Class::Background, count).await;
        let Some(bytes) = bytes.map_err(|error| KvError::unavailable(error.to_string()))? else {
            return Ok(());
        };

        let _removing = self.removing.lock().await;
        // The lock keeps splits and merges out until the command is applied.
        let _one = self.describing.lock().await;
        if self.descriptor().span != range.span {
            return Err(KvError::unavailable(format!("range {} has changed meanwhile", self.range_id)));
        }
        // A repeated order may have counted the same rows.
        if cleared::remaining(&*self.shared.state, &part).is_ok_and(|rest| rest.is_empty()) {
            return Ok(());
        }

        let bytes_delta = -i64::try_from(bytes).unwrap_or(i64::MAX);
        let proposal = Proposal { bytes_delta, collect_below: Some(unused_since), ..Default::default() };
        self.propose_command(lease, proposal, Some(Change::Clear(part))).await?;
        Ok(())
    }
}

/// The size of the rows in `span` that are not cleared yet, or `None` if it has none. A `known` size saves the count.
fn stored_bytes(
    reader: &dyn StateReader,
    span: &Span,
    known: Option<u64>,
) -> Result<Option<u64>, StoreError> {
    let mut bytes = 0;
    for (keyspace, part) in cleared::rows_of(reader, span)? {
        for row in reader.range(keyspace, &part.start, &part.end, false) {
            let (key, value) = row?;
            if known.is_some() {
                return Ok(known);
            }
            bytes += (key.len() + value.len()) as u64;
        }
    }
    Ok((bytes > 0).then_some(bytes))
}
