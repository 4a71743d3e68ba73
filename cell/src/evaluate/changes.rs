//! Changes: the versions of a span between two timestamps (`kv::changes`).

use super::{Evaluator, Stop};
use crate::mvcc::{
    changes::{self, Window},
    scan,
};
use kv::{Reply, changes::Changes, mvcc::LockStrength};

impl Evaluator<'_> {
    pub(super) fn changes(&mut self, r: &Changes) -> Result<Reply, Stop> {
        let trail = self.input.trail.filter(|_| r.is_followed);
        if let Some(trail) = trail {
            trail.keep();
        }

        let window = Window {
            range_id: self.input.header.range_id,
            to: self.input.read_ts,
            newest: (self.input.newest)(),
            trail,
            ended: &|id| self.ended(id),
            ignores_intents: self.input.faults.changes_past_intents(),
        };
        let page = changes::changes(self.input.reader, r, &window, self.limits)
            .map_err(|e| self.stop(e, LockStrength::None))?;

        self.out.reads.push(scan::scanned_part(&r.span, page.resume.as_ref(), false));
        Ok(Reply::Changes(page))
    }
}
