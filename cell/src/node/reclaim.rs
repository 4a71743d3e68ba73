//! Frees the disk space of cleared spans (`cleared`). Each cell does that by itself, without Raft.
//!
//! ```text
//! join adjacent spans -> sync -> drop the files within -> delete the versions in the files at both ends -> remove the records
//! ```
//! Dropping a file is durable at once and can uncover deleted versions. The record of its span is therefore synced first and removed
//! last, and after a crash all steps are repeated.

use super::Inner;
use crate::{
    cleared,
    replica::install,
    seam::{StateStore, StoreError},
};
use kv::{
    Span,
    command::{Keyspace, WriteBatch},
    key::INDEX_PREFIX_LEN,
};
use runtime::background::Class;
use std::{sync::Weak, time::Duration};
use tokio::time::sleep;

/// A file often holds rows of several ranges, so the other ranges of a table get this long to be cleared too.
const GATHER_FOR: Duration = Duration::from_secs(10);

pub(super) async fn run(cell: Weak<Inner>) {
    loop {
        let Some(every) = cell.upgrade().map(|inner| inner.config.collect_every) else { return };
        sleep(every).await;
        let Some(inner) = cell.upgrade() else { return };
        if let Err(error) = inner.reclaim_all().await {
            tracing::warn!(%error, "the space of dropped tables is freed later");
        }
    }
}

impl Inner {
    pub(super) async fn reclaim_all(&self) -> Result<(), StoreError> {
        let _only_one = self.reclaiming.lock().await;
        let (state, blocking) = (self.config.state.clone(), self.config.blocking);
        if blocking.run(move || cleared::list(&*state)).await?.is_empty() {
            return Ok(());
        }
        sleep(GATHER_FOR).await;

        let gaps = if self.arrivals.lock().is_empty() { Gaps::JoinEmpty } else { Gaps::Keep };
        let state = self.config.state.clone();
        let mut spans = blocking.run(move || join_records(&*state, gaps)).await?;
        for keyspace in cleared::KEYSPACES {
            spans = self.reclaim_keyspace(keyspace, spans).await?;
        }

        let (state, mut batch) = (self.config.state.clone(), WriteBatch::default());
        spans.iter().for_each(|span| cleared::forget(&mut batch, span));
        blocking.run(move || state.write(&[&batch]).and_then(|()| state.persist())).await?;
        tracing::info!(store = %self.config.store_id, spans = spans.len(), "cleared spans are removed from the store");
        Ok(())
    }

    /// Returns the spans that are empty now. The others have a damaged file, which is left to the scrubber.
    async fn reclaim_keyspace(&self, keyspace: Keyspace, spans: Vec<Span>) -> Result<Vec<Span>, StoreError> {
        let (mut emptied, mut deleted_bytes) = (Vec::new(), 0);
        for span in spans {
            match self.reclaim_span(keyspace, &span).await {
                Ok(bytes) => {
                    deleted_bytes += bytes;
                    emptied.push(span);
                }
                Err(StoreError::Corrupt(_)) => self.shared.unchecked_spans.lock().push(span),
                Err(error) => return Err(error),
            }
        }

        let state = self.config.state.clone();
        let compact = move || state.persist().and_then(|()| state.compact_deleted(keyspace, deleted_bytes));
        self.config.blocking.run(compact).await?;
        Ok(emptied)
    }

    /// Returns the size of the rows that had to be deleted one by one.
    async fn reclaim_span(&self, keyspace: Keyspace, span: &Span) -> Result<u64, StoreError> {
        let (state, blocking, within) = (self.config.state.clone(), self.config.blocking, span.clone());
        blocking.run(move || state.drop_cleared(keyspace, &within)).await?;

        let (mut from, mut deleted_bytes) = (span.start.clone(), 0);
        loop {
            let (state, end) = (self.config.state.clone(), span.end.clone());
            let delete = move || install::delete_page(&*state, keyspace, &from, &end);
            let Some((next, bytes)) = blocking.run_in_background(Class::Background, delete).await? else {
                return Ok(deleted_bytes);
            };
            (from, deleted_bytes) = (next, deleted_bytes + bytes);
        }
    }
}

/// In a large cluster a store has only some ranges of an index, and its files reach across the others.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Gaps {
    /// Ranges are cleared in ascending order, so the range in a gap has committed its own command already.
    JoinEmpty,
    /// A Raft snapshot from before that command may be about to fill a gap.
    Keep,
}

/// Durably replaces the records by as few as possible, and returns their spans.
fn join_records(state: &dyn StateStore, gaps: Gaps) -> Result<Vec<Span>, StoreError> {
    let adjoins = |left: &Span, right: &Span| -> Result<bool, StoreError> {
        if right.start <= left.end {
            return Ok(true);
        }
        let is_one_index =
            right.start.get(..INDEX_PREFIX_LEN).is_some_and(|index| left.end.starts_with(index));
        Ok(gaps == Gaps::JoinEmpty
            && is_one_index
            && state.first(Keyspace::Versions, &left.end, &right.start)?.is_none())
    };

    let (mut recorded, mut joined) = (cleared::list(state)?, Vec::<Span>::new());
    recorded.sort();
    for span in &recorded {
        match joined.last_mut() {
            Some(last) if adjoins(last, span)? => last.end = last.end.clone().max(span.end.clone()),
            _ => joined.push(span.clone()),
        }
    }

    let mut batch = WriteBatch::default();
    for replaced in recorded.iter().filter(|span| joined.binary_search(span).is_err()) {
        cleared::forget(&mut batch, replaced);
    }
    joined.iter().for_each(|span| batch.append(&cleared::record(span)));
    state.write(&[&batch])?;
    state.persist()?;
    Ok(joined)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::memory::MemoryStore;
    use kv::{DomicileId, key};

    #[test]
    fn spans_are_joined_only_across_empty_parts_of_one_index() {
        let at = |index, row: u8| [key::index_prefix(DomicileId(16), 100, index), vec![row]].concat();
        let part = |(index, start, end)| Span::new(at(index, start), at(index, end));
        let (state, mut rows) = (MemoryStore::default(), WriteBatch::default());
        for span in [(1, 0, 3), (1, 1, 2), (1, 4, 5), (1, 7, 8), (3, 0, 1)].map(part) {
            rows.append(&cleared::record(&span));
        }
        rows.put(Keyspace::Versions, &at(1, 6), b"of a replica that is behind");
        state.write(&[&rows]).unwrap();

        assert_eq!(join_records(&state, Gaps::Keep).unwrap().len(), 4);
        let joined = [(1, 0, 5), (1, 7, 8), (3, 0, 1)].map(part);
        assert_eq!(join_records(&state, Gaps::JoinEmpty).unwrap(), joined);
        state.crash();
        assert_eq!(cleared::list(&state).unwrap(), joined);
    }
}
