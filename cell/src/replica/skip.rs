//! Finds and skips committed commands that fail the checks of apply.
//!
//! Apply is deterministic, so such a command stops every replica of its range, and does so again after each restart.
//! `meridian cell repair --skip-failed-commands` verifies that no replica has applied it, and has every cell record it. All replicas
//! then apply a blank entry in its place, and thus stay identical. The log itself is not changed.

use super::{
    apply::{Applying, Decoded},
    repair::position,
    state::LocalState,
};
use crate::{
    panics,
    raft::{Entry, EntryPayload, codec},
    seam::LogStore,
};
use kv::RangeId;
use proto::wire::FailedCommand;

/// Bytes of log that a dry run holds at once.
const READ_BYTES_MAX: usize = 1 << 20;
/// Failed commands that a dry run reports for one range. Another repair finds the rest.
const FAILED_MAX: usize = 64;

/// The commands that this cell's replicas skip.
#[derive(Default)]
pub(crate) struct SkippedCommands(pub Vec<FailedCommand>);

impl SkippedCommands {
    /// Replaces the skipped commands among a range's entries by blank ones.
    pub(super) fn blank(&self, range: RangeId, entries: &mut [Entry]) {
        for skipped in self.0.iter().filter(|skipped| skipped.range_id == range.0) {
            for entry in entries.iter_mut().filter(|entry| skipped.position == Some(position(entry.log_id))) {
                entry.payload = EntryPayload::Blank;
            }
        }
    }

    /// Judges a replica's unapplied entries without writing anything, and returns the further commands that it would have to skip.
    /// It stops where the log is damaged, since skipping does not help there.
    pub(crate) fn dry_run(&self, local: &LocalState, log: &dyn LogStore) -> Vec<FailedCommand> {
        let (range, domicile_id) = (local.range_id(), local.descriptor.domicile_id);
        let (mut state, mut failed) = (Applying::of(local), Vec::new());
        let (mut next, last) = (state.applied.log_id().index + 1, log.last_index(range).unwrap_or(0));

        while next <= last {
            let page = log.read(range, next, last + 1, READ_BYTES_MAX).unwrap_or_default();
            next = page.last().map_or(last, |stored| stored.index) + 1;

            for stored in page {
                let Ok(mut entry) = codec::decode_entry(&stored.data) else { return failed };
                self.blank(range, std::slice::from_mut(&mut entry));
                if let Some(after) = state_after(&state, &entry) {
                    state = after;
                    continue;
                }

                let is_command = matches!(entry.payload, EntryPayload::Normal(_));
                entry.payload = EntryPayload::Blank;
                match state_after(&state, &entry) {
                    Some(after) if is_command && failed.len() < FAILED_MAX => state = after,
                    _ => return failed,
                }
                failed.push(FailedCommand {
                    range_id: range.0,
                    domicile_id,
                    position: Some(position(entry.log_id)),
                });
            }
        }
        failed
    }
}

/// `None`: the entry fails a check.
fn state_after(state: &Applying, entry: &Entry) -> Option<Applying> {
    let (after, run) = panics::catch(|| state.judge(vec![Decoded::new(entry.clone())])).ok()?.ok()?;
    run.blocks.iter().all(|(block, span)| block.check(span, || ()).is_ok()).then_some(after)
}
