//! All segments of a cell, by their spans. Only the upkeep adds any.

use super::{
    file::{CachedFiles, SegmentFile},
    files::SegmentFiles,
    segment::Segment,
};
use crate::execute::RangeReplica;
use kv::{
    Key, RangeDescriptor, Span, Timestamp,
    command::Repair,
    program::columnar::{SEGMENT_ROWS_MAX, SegmentColumns, SegmentEncoder},
    report::{CopyObstacle, CopyReport},
};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    ops::Bound,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

/// Only a whole copy is reported as complete, for the size of a range is an estimate.
const INCOMPLETE_MILLIONTHS_MAX: u64 = 990_000;

/// What a cell needs to keep columnar copies.
#[derive(Clone)]
pub struct ColumnarConfig {
    pub files: Arc<dyn SegmentFiles>,
    pub encoder: Arc<dyn SegmentEncoder>,
    /// At the start.
    pub limits: ColumnarLimits,
}

/// What the columnar copies of a cell may take.
#[derive(Clone, Copy, Debug)]
pub struct ColumnarLimits {
    /// From 4 to `SEGMENT_ROWS_MAX`.
    pub segment_rows: usize,
    /// Of the keys and values of one segment. Building it takes about three times as much memory.
    pub segment_bytes: u64,
    /// Memory for columns that were read.
    pub cache_bytes: u64,
    /// Memory for all deltas.
    pub delta_bytes: usize,
    /// No segment is begun while the files take so much.
    pub disk_bytes: u64,
}

impl ColumnarLimits {
    /// The limits of copies that may take so much memory and disk.
    pub fn within(memory_bytes: u64, disk_bytes: u64) -> ColumnarLimits {
        ColumnarLimits {
            segment_rows: SEGMENT_ROWS_MAX,
            segment_bytes: (memory_bytes / 12).min(16 << 20),
            cache_bytes: memory_bytes / 2,
            delta_bytes: usize::try_from(memory_bytes / 4).unwrap_or(usize::MAX),
            disk_bytes,
        }
    }
}

/// A range of which this cell keeps a copy.
pub(crate) struct Kept {
    pub replica: Arc<dyn RangeReplica>,
    /// By a descriptor from before anything else was read of the replica.
    pub span: Span,
    /// How many repairs the range has had, as far as its generation tells.
    pub repairs: u64,
    /// When this process first saw the wish. A new segment has at least what was committed by then.
    pub wished_at: Timestamp,
    /// Segments that reach it need no look at the store: it is the newest version, or what has been collected.
    pub needed_to: Timestamp,
}

impl Kept {
    pub fn repairs_of(range: &RangeDescriptor) -> u64 {
        range.generation / Repair::LEAP
    }
}

pub(crate) struct Copies {
    pub(super) config: ColumnarConfig,
    limits: Mutex<ColumnarLimits>,
    pub(super) home: Arc<CachedFiles>,
    next_number: AtomicU64,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// By the starts of their spans, which do not overlap.
    segments: BTreeMap<Key, Arc<Segment>>,
    /// All that lie on the disk, by number. Those of no segment go at the next sweep.
    files: BTreeMap<u64, Arc<SegmentFile>>,
}

impl State {
    fn overlapping<'a>(&'a self, span: &'a Span) -> impl Iterator<Item = &'a Arc<Segment>> {
        let before =
            self.segments.range::<Key, _>((Bound::Unbounded, Bound::Excluded(&span.start))).next_back();
        let from = self.segments.range::<Key, _>((Bound::Included(&span.start), Bound::Unbounded));
        let before = before.filter(move |(_, segment)| segment.span.end > span.start);
        before
            .into_iter()
            .chain(from.take_while(move |(start, _)| **start < span.end))
            .map(|(_, segment)| segment)
    }

    fn put(&mut self, segment: Arc<Segment>) {
        self.segments.insert(segment.span.start.clone(), segment);
    }
}

impl Copies {
    pub fn new(config: ColumnarConfig) -> Copies {
        let home = Arc::new(CachedFiles::new(config.files.clone(), config.limits.cache_bytes));
        let limits = Mutex::new(config.limits);
        Copies { config, limits, home, next_number: AtomicU64::new(1), state: Mutex::default() }
    }

    pub(super) fn limits(&self) -> ColumnarLimits {
        *self.limits.lock()
    }

    /// The cache follows at once, and the deltas as their segments are built anew.
    pub fn set_limits(&self, limits: ColumnarLimits) {
        *self.limits.lock() = limits;
        self.home.resize(limits.cache_bytes);
    }

    /// Takes up the files of an earlier process, and removes those that are of no use. Before all other upkeep.
    pub fn load(&self) {
        let mut numbers = self.home.files.list().unwrap_or_else(|error| {
            tracing::warn!(%error, "the files of columnar copies cannot be listed, and are built anew");
            Vec::new()
        });
        // A crash may have left a file beside the one that has replaced it.
        numbers.sort_unstable_by(|a, b| b.cmp(a));
        self.next_number
            .fetch_max(numbers.first().map_or(0, |last| last.saturating_add(1)), Ordering::Relaxed);

        for number in numbers {
            let usable = SegmentFile::open(&self.home, number).ok().filter(|file| {
                file.origin().version == self.config.encoder.version()
                    && self.within(&file.origin().span).is_empty()
            });
            match usable {
                Some(file) => self.add(file),
                None => self.discard(number),
            }
        }
    }

    pub(super) fn take_number(&self) -> u64 {
        self.next_number.fetch_add(1, Ordering::Relaxed)
    }

    /// Removes a file that no segment has ever had.
    pub(super) fn discard(&self, number: u64) {
        if let Err(error) = self.home.files.remove(number) {
            tracing::warn!(file = number, %error, "a file of a columnar copy cannot be removed");
        }
    }

    /// The segments that overlap a span, in order.
    pub(super) fn within(&self, span: &Span) -> Vec<Arc<Segment>> {
        self.state.lock().overlapping(span).cloned().collect()
    }

    /// The first segments of a span, as far as they leave no gap and can be read at `at`.
    pub fn readable(&self, span: &Span, repairs: u64, at: Timestamp, count_max: usize) -> Vec<Arc<Segment>> {
        let (mut found, mut reached) = (Vec::new(), span.start.clone());
        for segment in self.state.lock().overlapping(span).take(count_max) {
            let origin = segment.file.origin();
            if segment.span.start > reached
                || origin.at > at
                || origin.repairs != repairs
                || segment.file.is_damaged()
            {
                break;
            }
            reached = segment.span.end.clone();
            found.push(segment.clone());
        }
        found
    }

    /// Puts a new file in the place of whatever covers its span.
    pub(super) fn add(&self, file: SegmentFile) {
        let (file, mut state) = (Arc::new(file), self.state.lock());
        let span = &file.origin().span;
        let replaced: Vec<Arc<Segment>> = state.overlapping(span).cloned().collect();
        for old in replaced {
            state.segments.remove(&old.span.start);
            for (start, end) in [(&old.span.start, &span.start), (&span.end, &old.span.end)] {
                if start < end {
                    state.put(Arc::new(old.clipped(Span::new(start.clone(), end.clone()))));
                }
            }
        }

        state.put(Arc::new(Segment::of(file.clone())));
        state.files.insert(file.number, file);
    }

    /// Replaces a segment by one of the same span, or leaves a gap. Nothing happens if it has been dropped meanwhile.
    pub(super) fn replace(&self, old: &Arc<Segment>, new: Option<Segment>) {
        let mut state = self.state.lock();
        if state.segments.get(&old.span.start).is_some_and(|own| Arc::ptr_eq(own, old)) {
            state.segments.remove(&old.span.start);
            new.into_iter().for_each(|new| state.put(Arc::new(new)));
        }
    }

    /// Drops all segments but the sound ones of these ranges, and cuts those at the borders of the ranges. Returns how many were
    /// damaged.
    pub fn keep_only(&self, ranges: &[Arc<Kept>]) -> u64 {
        let mut state = self.state.lock();
        let damaged = state.segments.values().filter(|segment| segment.file.is_damaged()).count();

        // A split that is applied between two looks at descriptors lets their spans overlap.
        let mut kept = State::default();
        for range in ranges {
            for segment in state.overlapping(&range.span) {
                let is_sound = !segment.file.is_damaged() && segment.file.origin().repairs == range.repairs;
                let part = segment.span.intersect(&range.span);
                match part.filter(|part| is_sound && kept.overlapping(part).next().is_none()) {
                    Some(part) if part == segment.span => kept.put(segment.clone()),
                    Some(part) => kept.put(Arc::new(segment.clipped(part))),
                    None => {}
                }
            }
        }

        state.segments = kept.segments;
        drop(state);
        self.sweep();
        damaged as u64
    }

    /// Gives up everything, to make room on the disk.
    pub fn drop_all(&self) {
        self.state.lock().segments.clear();
        self.sweep();
    }

    /// Removes all files with rows of these spans. Newer ones go too, because the bounds of a file may be the keys of deleted rows.
    ///
    /// # Errors
    /// A file is left.
    pub fn purge(&self, spans: &[Span]) -> io::Result<()> {
        let is_purged = |span: &Span| spans.iter().any(|purged| purged.overlaps(span));
        self.state.lock().segments.retain(|_, segment| !is_purged(&segment.span));
        self.sweep();

        // A sweep forgets the files that it fails to remove.
        let used = self.file_numbers();
        let mut unused = self.home.files.list()?.into_iter().filter(|number| !used.contains(number));
        unused.try_for_each(|number| self.home.files.remove(number))
    }

    /// Removes the files that no segment needs.
    pub(super) fn sweep(&self) {
        let unused: Vec<Arc<SegmentFile>> = {
            let state = self.state.lock();
            let used: BTreeSet<u64> = state.segments.values().map(|segment| segment.file.number).collect();
            state.files.values().filter(|file| !used.contains(&file.number)).cloned().collect()
        };

        for file in unused {
            if let Err(error) = file.remove() {
                tracing::warn!(file = file.number, %error, "a file of a columnar copy cannot be removed");
            }
            self.state.lock().files.remove(&file.number);
        }
    }

    pub fn file_numbers(&self) -> BTreeSet<u64> {
        self.state.lock().files.keys().copied().collect()
    }

    pub fn is_empty(&self) -> bool {
        self.state.lock().files.is_empty()
    }

    pub fn disk_bytes(&self) -> u64 {
        self.state.lock().files.values().map(|file| file.bytes()).sum()
    }

    /// The bytes of all deltas, and the number of those that are not empty.
    pub(super) fn delta_bytes(&self) -> (usize, usize) {
        let state = self.state.lock();
        let each = || state.segments.values().map(|segment| segment.delta_bytes());
        (each().sum(), each().filter(|bytes| *bytes > 0).count())
    }

    /// How far the copy of a span is, whose range has `range_bytes`.
    pub fn report(&self, span: &Span, range_bytes: u64, obstacle: CopyObstacle) -> CopyReport {
        let segments = self.within(span);
        let sum = |of: fn(&SegmentFile) -> u64| segments.iter().map(|segment| of(&segment.file)).sum::<u64>();

        let share = sum(SegmentFile::row_bytes).saturating_mul(1_000_000) / range_bytes.max(1);
        let is_whole = gaps(span, &segments).is_empty();
        CopyReport {
            millionths: if is_whole { 1_000_000 } else { share.min(INCOMPLETE_MILLIONTHS_MAX) as u32 },
            rows: sum(|file| file.rows() as u64),
            file_bytes: sum(SegmentFile::bytes),
            obstacle: (if is_whole { CopyObstacle::Nothing } else { obstacle }) as i32,
        }
    }
}

/// The parts of a span that none of its `segments` covers.
pub(super) fn gaps(span: &Span, segments: &[Arc<Segment>]) -> Vec<Span> {
    let starts = [&span.start].into_iter().chain(segments.iter().map(|segment| &segment.span.end));
    let ends = segments.iter().map(|segment| &segment.span.start).chain([&span.end]);
    let between = starts.zip(ends).filter(|(start, end)| start < end);
    between.map(|(start, end)| Span::new(start.clone(), end.clone())).collect()
}
