//! Builds segments and brings their deltas up to date, from what is closed in the cell's own replica. It takes no latch and sends
//! no message.
//!
//! ```text
//! a span is built     it is a gap
//!                     its delta has a tenth of its rows, is old, or is among the larger ones while memory is short
//!                     its file has rows of another span too, after a split
//!                     it has several small segments
//! a segment is dropped   more has changed than a delta may hold, or what has changed is no longer known
//! ```

use super::{
    copies::{Copies, Kept, gaps},
    file::{Origin, SegmentFile},
    segment::Segment,
};
use crate::{
    mvcc::{
        MvccError,
        changes::{self, Window},
        scan::Limits,
    },
    seam::StateReader,
};
use kv::{
    Span, Timestamp,
    changes::{Changes, ChangesReply},
    program::columnar::SegmentColumns,
    reply::Row,
    report::CopyObstacle,
};
use std::sync::Arc;

/// A segment is built anew when its delta has this part of its rows, and at least the second part of the most that it may have.
const DELTA_DIVISOR: usize = 10;
const DELTA_MIN_DIVISOR: usize = 64;
/// Versions that one request steps over. No latch is held.
const STEPS_MAX: usize = 4_000_000;
/// Requests that bring one delta up to date. Only very many intents need more, and those hold it back anyway.
const PAGES_MAX: usize = 64;
/// Spans that one call tries to build.
const TRIES_MAX: usize = 4;

/// What the upkeep goes by, as of one moment.
#[derive(Clone, Copy)]
pub(crate) struct Outlook {
    pub now: Timestamp,
    /// For how long the cell keeps old versions.
    pub history_ns: u64,
    /// Whether the disk can spare a further segment.
    pub has_room: bool,
    /// See `Copies::delta_bytes_max`.
    pub delta_bytes_max: usize,
    /// A planted fault.
    pub ignores_intents: bool,
}

/// The rows of a replica up to its closed timestamp.
struct Closed<'a> {
    range: &'a Kept,
    snapshot: Box<dyn StateReader>,
    to: Timestamp,
    newest: Timestamp,
    collected_below: Timestamp,
    ignores_intents: bool,
}

impl<'a> Closed<'a> {
    /// `None`: the rows are being replaced, or the range has been cut.
    fn of(range: &'a Kept, outlook: Outlook) -> Option<Closed<'a>> {
        // As for a follower's read, the snapshot comes after the closed timestamp and before the checks. A GLOBAL range closes the
        // future, at which nobody reads yet.
        let replica = &range.replica;
        let to = replica.closed().min(outlook.now);
        let snapshot = replica.snapshot()?;
        let descriptor = replica.descriptor();
        if !descriptor.span.contains_span(&range.span) || Kept::repairs_of(&descriptor) != range.repairs {
            return None;
        }

        let (newest, collected_below) = (replica.newest_version(&*snapshot), replica.collected_below());
        Some(Closed {
            range,
            snapshot,
            to,
            newest,
            collected_below,
            ignores_intents: outlook.ignores_intents,
        })
    }

    fn page(&self, ask: &Changes, limits: Limits) -> Result<ChangesReply, MvccError> {
        let window = Window {
            range_id: 0,
            to: self.to,
            newest: self.newest,
            trail: self.range.replica.trail(),
            ended: &|_| None,
            steps_max: STEPS_MAX,
            ignores_intents: self.ignores_intents,
        };
        changes::changes(&*self.snapshot, ask, &window, limits)
    }
}

/// What has become of a segment.
enum Advance {
    Stays,
    To(Segment),
    Dropped,
}

/// Why a span is built.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cause {
    Gap,
    Renewal,
}

fn failure(what: &str, error: impl std::fmt::Display) -> CopyObstacle {
    tracing::warn!(%error, "a columnar copy cannot be {what}");
    CopyObstacle::Failure
}

impl Copies {
    /// Brings the deltas of a range up to its closed timestamp.
    ///
    /// # Errors
    /// The store has failed.
    pub fn advance(&self, range: &Kept, outlook: Outlook) -> Result<(), CopyObstacle> {
        // Where nothing is written, a segment moves only so that a read from there is not refused.
        let needed_to = range.needed_to.min(range.replica.closed());
        let mut segments = self.within(&range.span);
        segments.retain(|segment| segment.through < needed_to && range.span.contains_span(&segment.span));
        if segments.is_empty() {
            return Ok(());
        }
        let Some(closed) = Closed::of(range, outlook) else { return Ok(()) };
        segments.retain(|segment| segment.through < closed.to);

        let mut room = self.limits().delta_bytes.saturating_sub(self.delta_bytes().0);
        for old in segments {
            match self.advance_one(&closed, &old, room).map_err(|error| failure("read", error))? {
                Advance::Stays => {}
                Advance::To(new) => {
                    room = room.saturating_sub(new.delta_bytes() - old.delta_bytes());
                    self.replace(&old, Some(new));
                }
                Advance::Dropped => self.replace(&old, None),
            }
        }
        Ok(())
    }

    fn advance_one(&self, closed: &Closed<'_>, old: &Segment, room: usize) -> Result<Advance, MvccError> {
        if old.through < closed.collected_below && old.through < closed.newest {
            return Ok(Advance::Dropped);
        }

        let limits = self.limits();
        let versions_max = (limits.segment_rows / 2).saturating_sub(old.delta_len());
        let (mut versions, mut bytes, mut through) = (Vec::new(), 0, closed.to);
        let mut ask = Changes { span: old.span.clone(), from: old.through, ..Default::default() };
        for _ in 0..PAGES_MAX {
            let page = closed.page(&ask, Limits::new(versions_max as u64 + 1, limits.segment_bytes))?;
            through = through.min(page.resolved);
            bytes +=
                page.versions.iter().map(|v| Segment::bytes_of(&v.key, v.value.as_deref())).sum::<usize>();
            versions.extend(page.versions);
            if versions.len() > versions_max || bytes > room {
                return Ok(Advance::Dropped);
            }

            match page.resume {
                _ if through <= old.through => break,
                Some(rest) => ask.span = rest,
                None => return Ok(Advance::To(old.advanced(through, &versions))),
            }
        }
        Ok(Advance::Stays)
    }

    /// Whether `build_next` has anything to do. It looks only into memory.
    pub fn has_due(&self, range: &Kept, outlook: Outlook) -> bool {
        !self.due(range, &self.within(&range.span), outlook).is_empty()
    }

    /// The first spans that should be built.
    fn due(&self, range: &Kept, segments: &[Arc<Segment>], outlook: Outlook) -> Vec<(Span, Cause)> {
        let outdated = segments.iter().filter(|segment| self.is_outdated(segment, outlook));
        let renewals = outdated.map(|old| old.span.clone()).chain(self.scattered(segments, outlook));
        let renewals = renewals.filter_map(|span| Some((span.intersect(&range.span)?, Cause::Renewal)));
        let gaps = gaps(&range.span, segments).into_iter().map(|span| (span, Cause::Gap));
        gaps.chain(renewals).take(TRIES_MAX).collect()
    }

    /// Builds one segment of a range, and says whether one was due.
    ///
    /// # Errors
    /// One is due, and cannot be built now.
    pub fn build_next(&self, range: &Kept, outlook: Outlook) -> Result<bool, CopyObstacle> {
        let segments = self.within(&range.span);
        let due = self.due(range, &segments, outlook);
        if due.is_empty() {
            return Ok(false);
        }

        if !outlook.has_room || self.disk_bytes() >= self.limits().disk_bytes {
            // It would otherwise keep deleted rows, and grow ever slower to read.
            if let Some(old) = segments.iter().find(|segment| self.is_outdated(segment, outlook)) {
                self.replace(old, None);
                self.sweep();
            }
            return Err(CopyObstacle::Room);
        }

        let closed = Closed::of(range, outlook).ok_or(CopyObstacle::Replica)?;
        if closed.to < closed.newest.min(range.wished_at) || closed.to.is_zero() {
            return Err(CopyObstacle::Replica);
        }
        for (span, cause) in due {
            match self.build(&closed, span, cause) {
                Err(CopyObstacle::Transaction) => {}
                built => return built.map(|()| true),
            }
        }
        Err(CopyObstacle::Transaction)
    }

    fn is_outdated(&self, segment: &Segment, outlook: Outlook) -> bool {
        let (limits, origin, versions) = (self.limits(), segment.file.origin(), segment.delta_len());
        let versions_max = (segment.file.rows() / DELTA_DIVISOR).max(limits.segment_rows / DELTA_MIN_DIVISOR);
        // A deleted row leaves the file no later than it leaves the store, and a restart can still fetch the delta. `through` stands
        // still once nothing is written, so it cannot tell the age.
        let is_old = origin.at.add_ns(outlook.history_ns / 4) < outlook.now;

        segment.span != origin.span
            || versions > versions_max
            || versions > 0 && is_old
            || segment.delta_bytes() > outlook.delta_bytes_max
    }

    /// The size beyond which a delta is worked in: half a segment, or the average while memory is short.
    pub fn delta_bytes_max(&self) -> usize {
        let (limits, (bytes, count)) = (self.limits(), self.delta_bytes());
        let usual = usize::try_from(limits.segment_bytes / 2).unwrap_or(usize::MAX);
        if bytes > limits.delta_bytes / 2 { usual.min((bytes - 1) / count) } else { usual }
    }

    /// The first span of several neighbours that would together fill half a segment at most.
    fn scattered(&self, segments: &[Arc<Segment>], outlook: Outlook) -> Option<Span> {
        let limits = self.limits();
        (0..segments.len()).find_map(|first| {
            // The deletions that have cut it short lie in the store for so long.
            let origin = segments[first].file.origin();
            if origin.is_cut_short && outlook.now < origin.at.add_ns(outlook.history_ns.saturating_mul(2)) {
                return None;
            }

            let (mut rows, mut bytes, mut end) = (0, 0, &segments[first].span.start);
            for segment in &segments[first..] {
                (rows, bytes) = (rows + segment.file.rows(), bytes + segment.file.row_bytes());
                if segment.span.start != *end
                    || rows > limits.segment_rows / 2
                    || bytes > limits.segment_bytes / 2
                {
                    break;
                }
                end = &segment.span.end;
            }
            (*end > segments[first].span.end)
                .then(|| Span::new(segments[first].span.start.clone(), end.clone()))
        })
    }

    /// Builds a segment from the start of a span.
    fn build(&self, closed: &Closed<'_>, mut span: Span, cause: Cause) -> Result<(), CopyObstacle> {
        let limits = self.limits();
        let ask = Changes { span: span.clone(), newest_only: true, ..Default::default() };
        let page = closed.page(&ask, Limits::new(limits.segment_rows as u64, limits.segment_bytes));
        let ChangesReply { versions, resume, resolved, undecided, .. } =
            page.map_err(|e| failure("read", e))?;

        // The intents of a large write would cut the span into many empty segments.
        let is_sparse = resume.is_some() && !undecided.is_empty() && versions.len() < limits.segment_rows / 4;
        let is_full =
            versions.iter().map(|v| v.value.as_ref().map_or(0, |value| value.len() as u64)).sum::<u64>()
                > limits.segment_bytes / 4;
        if is_sparse && !is_full || resolved < closed.collected_below || resolved.is_zero() {
            return Err(CopyObstacle::Transaction);
        }

        let mut rows: Vec<Row> =
            versions.into_iter().filter_map(|v| Some(Row { key: v.key, value: v.value? })).collect();
        if let Some(rest) = &resume {
            span.end = rest.start.clone();
        }
        if resume.is_some() && cause == Cause::Renewal && rows.len() >= 4 {
            // A segment that has grown too large would do so again at once if it stayed full.
            let kept = rows.len() / 4 * 3;
            span.end = rows[kept].key.clone();
            rows.truncate(kept);
        }

        let columns =
            self.config.encoder.encode(&rows).ok_or_else(|| failure("made", "a value is no row"))?;
        let origin = Origin {
            span: Span::new(span.start.to_vec(), span.end.to_vec()),
            at: resolved,
            repairs: closed.range.repairs,
            version: self.config.encoder.version(),
            is_cut_short: resume.is_some(),
        };
        let number = self.take_number();
        let written = SegmentFile::write(&self.home, number, origin, &rows, columns);
        self.add(written.inspect_err(|_| self.discard(number)).map_err(|error| failure("written", error))?);
        self.sweep();
        Ok(())
    }
}
