//! Changes: the versions of a span between two timestamps (`kv::changes`), and the rows that have changed since one.

use super::{Evaluator, Stop};
use crate::mvcc::{
    changed,
    changes::{self, Window},
    scan,
};
use kv::{Reply, Timestamp, changes::Changes, mvcc::LockStrength, reply::ScanReply, request::Scan};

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
            steps_max: changes::STEPS_MAX,
            ignores_intents: self.input.faults.changes_past_intents(),
        };
        let page = changes::changes(self.input.reader, r, &window, self.limits)
            .map_err(|e| self.stop(e, LockStrength::None))?;

        self.out.reads.push(scan::scanned_part(&r.span, page.resume.as_ref(), false));
        Ok(Reply::Changes(page))
    }

    /// See `Header::changed_since`.
    pub(super) fn scan_changed(&mut self, r: &Scan, since: Timestamp) -> Result<Reply, Stop> {
        let window = Window {
            range_id: self.input.header.range_id,
            to: self.input.read_ts.max(self.input.local_limit),
            newest: (self.input.newest)(),
            trail: self.input.trail,
            ended: &|id| self.ended(id),
            steps_max: changed::STEPS_MAX,
            ignores_intents: false,
        };
        let mut found =
            changed::changed(self.input.reader, &r.span, since, &self.read_at(false), &window, self.limits)
                .map_err(|e| self.stop(e, LockStrength::None))?;
        self.fill_page(r, &mut found)?;

        self.out.reads.push(scan::scanned_part(&r.span, found.resume.as_ref(), false));
        Ok(Reply::Scan(ScanReply { rows: found.rows, resume: found.resume, ..Default::default() }))
    }
}
