//! Reads all files of versions now and then, slowly, so that damage is found while the other replicas are sound.
//!
//! ```text
//! a file is damaged -> the driver removes every replica in its span (`rebuild`) -> the file is dropped -> new replicas may come
//! ```
//! Dropping a file takes rows of all these ranges with it, and uncovers versions that it had deleted. So it waits for the last of
//! them, and the span is cleared afterwards. Until then they go on voting, and serve the rows that they can read (`replica::unreadable`).

use super::Inner;
use crate::{
    replica::install,
    seam::{CheckedFile, StoreError},
};
use kv::{Bytes, Span};
use runtime::background::Class;
use std::{
    sync::{Weak, atomic::Ordering},
    time::Duration,
};
use tokio::time::sleep;

/// Between two passes, unless it is set otherwise.
pub const EVERY: Duration = Duration::from_secs(24 * 3_600);
/// The first pass begins no later, or a cell that restarts daily would never make one.
const FIRST_AFTER: Duration = Duration::from_secs(600);
const BYTES_PER_SECOND: u64 = 8 << 20;
/// Above every key: a key begins with the number of its domicile.
const END_OF_KEYS: &[u8] = &[0xff; 16];

pub(super) async fn run(cell: Weak<Inner>) {
    let Some(every) = cell.upgrade().map(|inner| inner.config.scrub_every) else { return };
    let all = Span::new(Bytes::from_static(&[0]), Bytes::from_static(END_OF_KEYS));
    sleep(every.min(FIRST_AFTER)).await;
    loop {
        let mut from = 0;
        loop {
            let Some(inner) = cell.upgrade() else { return };
            let Some(file) = inner.check_file(all.clone(), from).await else { break };
            drop(inner);
            from = file.number + 1;
            sleep(Duration::from_micros(file.bytes.saturating_mul(1_000_000) / BYTES_PER_SECOND)).await;
        }
        sleep(every).await;
    }
}

impl Inner {
    /// See `StateStore::check_file`. It notes what is damaged.
    async fn check_file(&self, within: Span, from: u64) -> Option<CheckedFile> {
        let state = self.config.state.clone();
        let file = self
            .config
            .blocking
            .run_in_background(Class::Background, move || state.check_file(&within, from))
            .await?;
        self.shared.counters.bytes_scrubbed.fetch_add(file.bytes, Ordering::Relaxed);

        if let Some(why) = &file.damage
            && self.damage.files.lock().insert(file.number, (file.span.clone(), why.clone())).is_none()
        {
            self.shared.counters.files_damaged.fetch_add(1, Ordering::Relaxed);
            tracing::error!(store = %self.config.store_id, "a file is damaged, and its ranges will be copied anew: {why}");
        }
        Some(file)
    }

    /// Checks the files of the spans in which rows did not read back, without a pause.
    pub(super) async fn check_suspects(&self) {
        let suspects = std::mem::take(&mut *self.shared.unchecked_spans.lock());
        for span in suspects {
            let mut from = 0;
            while let Some(file) = self.check_file(span.clone(), from).await.filter(|_| !self.is_stopping()) {
                from = file.number + 1;
            }
        }
    }

    /// Drops the damaged files in whose spans no replica is left.
    pub(super) async fn drop_damaged_files(&self) {
        let files = self.damage.files.lock().clone();
        for (number, (span, why)) in files {
            let _no_births = self.births.lock().await;
            if self.is_stopping() || !self.ranges_within(&span).is_empty() {
                continue;
            }

            let (state, within) = (self.config.state.clone(), span.clone());
            let dropping =
                move || state.drop_files(&within).and_then(|()| install::clear_versions(&*state, &within));
            match self.config.blocking.run(dropping).await {
                Ok(()) => tracing::warn!(store = %self.config.store_id, why, "a damaged file is gone"),
                // Another file has stopped the clearing.
                Err(StoreError::Corrupt(_)) => self.shared.unchecked_spans.lock().push(span),
                Err(error) => {
                    tracing::error!(store = %self.config.store_id, %error, "a damaged file stays");
                    continue;
                }
            }
            self.damage.files.lock().remove(&number);
        }
    }
}
