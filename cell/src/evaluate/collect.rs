//! Collect: removes old versions of a span, and refuses reads below the threshold from then on.

use super::{Evaluator, Stop};
use crate::mvcc::collect::garbage;
use kv::{KvError, Reply, mvcc::LockStrength, reply::DoneReply, request::Collect};

/// Versions that one command removes; the sender comes again for the rest.
pub const DELETES_MAX: usize = 2_000;

impl Evaluator<'_> {
    pub(super) fn collect(&mut self, r: &Collect) -> Result<Reply, Stop> {
        if r.below >= self.input.now {
            let text = format!("versions below {} cannot be collected at {}", r.below, self.input.now);
            return Err(KvError::invalid(text).into());
        }
        let found = garbage(&self.workspace, &r.span, r.below, DELETES_MAX, usize::MAX)
            .map_err(|e| self.stop(e, LockStrength::None))?;
        self.workspace.remove(&found.deletes, found.bytes);
        self.out.collect_below = Some(r.below);
        Ok(Reply::Done(DoneReply::default()))
    }
}
