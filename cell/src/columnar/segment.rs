//! A segment with its delta, and which of their rows a read sees.

use super::file::SegmentFile;
use kv::{
    Bytes, Key, Span, Timestamp,
    changes::Version,
    program::columnar::{SegmentColumns, Stretch, Unreadable},
    reply::Row,
};
use std::{collections::BTreeMap, sync::Arc};

/// What a version takes in a delta besides its key and value, about.
const VERSION_OVERHEAD_BYTES: usize = 160;

/// All that a span holds from the time of `file` up to `through`. A clone is cheap, so a segment is replaced and never changed.
#[derive(Clone)]
pub(crate) struct Segment {
    /// That of the file, or a part of it.
    pub span: Span,
    pub file: Arc<SegmentFile>,
    pub through: Timestamp,
    /// `None`: a deletion.
    delta: imbl::OrdMap<(Key, Timestamp), Option<Bytes>>,
    delta_bytes: usize,
}

impl Segment {
    pub fn of(file: Arc<SegmentFile>) -> Segment {
        let (span, through) = (file.origin().span.clone(), file.origin().at);
        Segment { span, file, through, delta: imbl::OrdMap::new(), delta_bytes: 0 }
    }

    pub fn delta_len(&self) -> usize {
        self.delta.len()
    }

    pub fn delta_bytes(&self) -> usize {
        self.delta_bytes
    }

    pub fn bytes_of(key: &[u8], value: Option<&[u8]>) -> usize {
        key.len() + value.map_or(0, <[u8]>::len) + VERSION_OVERHEAD_BYTES
    }

    fn add(&mut self, key: Key, at: Timestamp, value: Option<Bytes>) {
        self.delta_bytes += Segment::bytes_of(&key, value.as_deref());
        self.delta.insert((key, at), value);
    }

    /// The same up to a later time. `versions` has all that lie in between, and maybe later ones.
    pub fn advanced(&self, through: Timestamp, versions: &[Version]) -> Segment {
        let mut next = Segment { through, ..self.clone() };
        for version in versions.iter().filter(|version| version.at <= through) {
            // A slice would keep a whole block of the store in memory.
            let value = version.value.as_deref().map(Bytes::copy_from_slice);
            next.add(Key::copy_from_slice(&version.key), version.at, value);
        }
        next
    }

    /// The same for a part of its span.
    pub fn clipped(&self, span: Span) -> Segment {
        let mut part = Segment { span, through: self.through, ..Segment::of(self.file.clone()) };
        for ((key, at), value) in &self.delta {
            if part.span.contains(key) {
                part.add(key.clone(), *at, value.clone());
            }
        }
        part
    }

    /// The rows of a part of its span: as they are at `at`, but for those in `newer`, where an empty value is a deletion.
    ///
    /// # Errors
    /// The keys were needed.
    pub fn pick(&self, span: &Span, at: Timestamp, newer: &[Row]) -> Result<Picked, Unreadable> {
        assert!(
            self.span.contains_span(span) && (self.file.origin().at..=self.through).contains(&at),
            "a segment is read only where and when it knows the rows"
        );
        let mut replaced: BTreeMap<&Key, Option<&Bytes>> = BTreeMap::new();
        for ((key, written), value) in &self.delta {
            if *written <= at && span.contains(key) {
                replaced.insert(key, value.as_ref());
            }
        }
        replaced
            .extend(newer.iter().map(|row| (&row.key, Some(&row.value).filter(|value| !value.is_empty()))));

        let rows = self.file.rows() as u32;
        let mut picked = Picked { file: self.file.clone(), changed: Vec::new(), picks: Vec::new() };
        if replaced.is_empty() && *span == self.file.origin().span {
            picked.picks.extend(0..rows);
            return Ok(picked);
        }

        let keys = self.file.keys()?;
        let first_from = |key: &[u8]| keys.search(key).unwrap_or_else(|after| after) as u32;
        let mut next = first_from(&span.start);
        for (key, value) in replaced {
            let found = keys.search(key);
            let place = found.unwrap_or_else(|after| after) as u32;
            picked.picks.extend(next..place);
            next = place + u32::from(found.is_ok());

            if let Some(value) = value {
                picked.picks.push(rows + picked.changed.len() as u32);
                picked.changed.push(Row { key: key.clone(), value: value.clone() });
            }
        }
        picked.picks.extend(next..first_from(&span.end));
        Ok(picked)
    }
}

/// What a [`Stretch`] borrows.
pub(crate) struct Picked {
    file: Arc<SegmentFile>,
    changed: Vec<Row>,
    picks: Vec<u32>,
}

impl Picked {
    /// Its first rows.
    pub fn stretch(&self, rows_max: usize) -> Stretch<'_> {
        let picks = &self.picks[..self.picks.len().min(rows_max)];
        let changed = match picks.len() == self.picks.len() {
            true => self.changed.len(),
            false => picks.iter().filter(|pick| **pick as usize >= self.file.rows()).count(),
        };
        Stretch { segment: &*self.file, changed: &self.changed[..changed], picks }
    }

    /// The key of the row that follows the first `taken`, if there is one.
    ///
    /// # Errors
    /// The keys were needed.
    pub fn key_after(&self, taken: usize) -> Result<Option<Key>, Unreadable> {
        let Some(pick) = self.picks.get(taken).map(|pick| *pick as usize) else { return Ok(None) };
        Ok(Some(match pick.checked_sub(self.file.rows()) {
            Some(changed) => self.changed[changed].key.clone(),
            None => self.file.keys()?.key(pick),
        }))
    }
}
