//! Merges layers to the rows of one moment, page by page.
//!
//! A merge with a cursor in each file would need memory for each layer, and a log that nobody has thinned has many thousands. So a
//! page is a short span of keys, whose files are read a few at a time and folded into the newest version of each key. A block that
//! reaches beyond the page is kept for the next one while the cache has room, and is otherwise fetched again.

use crate::data::Index;
use crate::entries::{self, Entries, Entry};
use crate::error::{Flaw, Result};
use crate::repository::REQUESTS_MAX;
use crate::stack::{self, Source, Stack, Stretch};
use futures::future::{BoxFuture, try_join_all};
use kv::{Bytes, Key, Span, Timestamp};
use runtime::background::Class;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// Rows of one of the spans that were asked for.
#[derive(Clone, Debug)]
pub struct Page {
    /// At least one, by key. They share one buffer.
    pub rows: Vec<(Key, Bytes)>,
    /// All rows below this key have been returned. Another merge can go on from here.
    pub end: Key,
}

pub struct Rows {
    stack: Stack,
    at: Timestamp,
    /// What is left.
    spans: VecDeque<Span>,
    /// The files that have been begun and reach further, by path.
    open: BTreeMap<String, OpenFile>,
    cached_bytes: usize,
}

struct OpenFile {
    last: Key,
    index: Arc<Index>,
    rest: Option<Rest>,
}

impl OpenFile {
    /// A rest keeps its whole block in memory.
    fn cached_bytes(&self) -> usize {
        self.rest.as_ref().map_or(0, |rest| self.index.blocks[rest.block].plain_bytes as usize)
    }
}

/// The entries of a block from a key on.
#[derive(Clone)]
struct Rest {
    block: usize,
    from: Key,
    entries: Bytes,
}

impl Stack {
    /// The rows that `spans`, which do not overlap, had at `at`.
    pub fn rows(&self, spans: Vec<Span>, at: Timestamp) -> Rows {
        let spans = stack::in_order(spans).into_iter().filter(|span| span.start < span.end).collect();
        Rows { stack: self.clone(), at, spans, open: BTreeMap::new(), cached_bytes: 0 }
    }
}

impl Rows {
    /// `None` at the end. After an error it may be called again, and goes on at the same key.
    #[allow(clippy::should_implement_trait)]
    pub fn next(&mut self) -> BoxFuture<'_, Result<Option<Page>>> {
        Box::pin(async move {
            while let Some(span) = self.spans.front().cloned() {
                let page = self.first_page(&span).await?;
                if page.end < span.end {
                    self.spans[0].start = page.end.clone();
                } else {
                    self.spans.pop_front();
                }
                if !page.rows.is_empty() {
                    return Ok(Some(page));
                }
            }
            Ok(None)
        })
    }

    async fn first_page(&mut self, span: &Span) -> Result<Page> {
        self.open.retain(|_, file| file.last >= span.start);
        self.cached_bytes = self.open.values().map(OpenFile::cached_bytes).sum();

        // Whole files bound the page first, so that only the indexes of the next few are read.
        let Stretch { end, mut sources } = self.stack.stretch(span, self.at)?;
        let files = sources.iter().map(|source| (&source.file.meta.first, source.file.meta.plain_bytes));
        let end = self.page_end(&span.start, end, files.collect());
        sources.retain(|source| source.file.meta.first < end);
        self.open_files(&sources).await?;

        let blocks = sources.iter().flat_map(|source| &self.open[&source.file.path].index.blocks);
        let end =
            self.page_end(&span.start, end, blocks.map(|block| (&block.first, block.plain_bytes)).collect());
        self.fold(&sources, &span.start, end).await
    }

    /// The key at which the pieces that begin after `start` fill a page, or else `end`. A piece is its first key and its bytes.
    fn page_end(&self, start: &Key, end: Key, mut pieces: Vec<(&Key, u32)>) -> Key {
        pieces.retain(|(first, _)| *first > start && **first < end);
        pieces.sort();

        let mut bytes = 0;
        for (first, piece_bytes) in pieces {
            if bytes >= self.stack.sizes.page_bytes {
                return first.clone();
            }
            bytes += piece_bytes as usize;
        }
        end
    }

    async fn open_files(&mut self, sources: &[Source]) -> Result<()> {
        let mut closed = sources.to_vec();
        closed.retain(|source| !self.open.contains_key(&source.file.path));

        for some in closed.chunks(REQUESTS_MAX) {
            let reads: Vec<_> = some.iter().map(|source| source.file.clone().fetch_index()).collect();
            let indexes = try_join_all(reads).await?;
            for (Source { file, .. }, index) in some.iter().zip(indexes) {
                let open = OpenFile { last: file.meta.last.clone(), index: Arc::new(index), rest: None };
                self.open.insert(file.path.clone(), open);
            }
        }
        Ok(())
    }

    async fn fold(&mut self, sources: &[Source], start: &Key, end: Key) -> Result<Page> {
        let page_bytes = self.stack.sizes.page_bytes;
        let mut fold = Fold { packed: Vec::new(), end, bytes_max: page_bytes + page_bytes / 2 };

        for some in sources.chunks(REQUESTS_MAX) {
            // The sources are in order, and the end only falls.
            let some = &some[..some.partition_point(|source| source.file.meta.first < fold.end)];
            let span = Span::new(start.clone(), fold.end.clone());
            let reads: Vec<_> = some.iter().map(|source| self.cutter(source, &span).run()).collect();
            let cuts = try_join_all(reads).await?;
            for (source, (packed, rest)) in some.iter().zip(cuts) {
                fold.packed.extend_from_slice(&packed);
                self.keep(source, rest);
            }

            if fold.packed.len() > 2 * fold.bytes_max {
                fold = Class::Background.run(move || fold.thinned()).await;
            }
        }

        if fold.packed.is_empty() {
            return Ok(Page { rows: Vec::new(), end: fold.end });
        }
        Ok(Class::Background.run(move || fold.into_page()).await)
    }

    fn cutter(&self, source: &Source, span: &Span) -> Cutter {
        let OpenFile { index, rest, .. } = &self.open[&source.file.path];
        Cutter { source: source.clone(), index: index.clone(), rest: rest.clone(), span: span.clone() }
    }

    fn keep(&mut self, source: &Source, rest: Rest) {
        let file = self.open.get_mut(&source.file.path).expect("a page opens its files first");
        self.cached_bytes -= file.cached_bytes();
        file.rest = Some(rest);
        if self.cached_bytes + file.cached_bytes() > self.stack.sizes.cache_bytes {
            file.rest = None;
        }
        self.cached_bytes += file.cached_bytes();
    }
}

/// Cuts the versions of a span out of one file, whose first key lies below the span's end.
struct Cutter {
    source: Source,
    index: Arc<Index>,
    rest: Option<Rest>,
    span: Span,
}

impl Cutter {
    /// Returns the newest version that counts of each key, packed, and the rest of the last block.
    async fn run(self) -> Result<(Vec<u8>, Rest)> {
        let file = self.source.file.clone();
        let mut blocks = self.index.blocks_between(&self.span.start, &self.span.end);
        let mut rest = Rest { block: blocks.end - 1, from: self.span.end.clone(), entries: Bytes::new() };
        let mut packed = Vec::new();

        let cached =
            self.rest.as_ref().filter(|rest| rest.block == blocks.start && rest.from <= self.span.start);
        if let Some(cached) = cached {
            rest.entries = self.cut(&cached.entries, &mut packed).map_err(|flaw| file.error(flaw))?;
            blocks.start += 1;
        }
        if blocks.is_empty() {
            return Ok((packed, rest));
        }

        let stored = file.fetch_blocks(&self.index, blocks.clone()).await?;
        let cut_all = move || {
            let opened = file.open_blocks(&self.index.blocks[blocks], &stored, |_, entries| {
                rest.entries = self.cut(&entries, &mut packed)?;
                Ok(())
            });
            opened.map(|()| (packed, rest)).map_err(|flaw| file.error(flaw))
        };
        Class::Background.run(cut_all).await
    }

    /// Appends what counts of one block to `packed`, and returns the entries beyond the span.
    fn cut(&self, entries: &Bytes, packed: &mut Vec<u8>) -> Result<Bytes, Flaw> {
        let (start, end) = (&self.span.start[..], &self.span.end[..]);
        let (mut rest, mut newest) = (Entries::new(entries), None::<Entry<'_>>);
        loop {
            let offset = entries.len() - rest.unread_bytes();
            let next = rest.take()?.filter(|entry| entry.key < end);
            if let Some(done) = newest.take_if(|newest| next.is_none_or(|next| next.key != newest.key)) {
                let value = done.whole_value()?;
                Entry { value: value.as_deref(), base: None, ..done }.append_to(packed);
            }

            let Some(entry) = next else { return Ok(entries.slice(offset..)) };
            if entry.key >= start && self.source.counts.contains(entry.at) {
                newest = Some(entry);
            }
        }
    }
}

/// The versions below `end` that the files have given so far.
struct Fold {
    packed: Vec<u8>,
    end: Key,
    bytes_max: usize,
}

impl Fold {
    /// Keeps the newest version of each key, also if it is a deletion. If these are too many, the page ends earlier.
    fn thinned(self) -> Fold {
        let mut entries = entries::unpack(&self.packed);
        // This sort finds the runs that the files have given, and only merges them.
        entries.sort_by(|a, b| a.key.cmp(b.key).then(b.at.cmp(&a.at)));
        entries.dedup_by(|older, newest| older.key == newest.key);

        let (mut packed, mut end) =
            (Vec::with_capacity(self.packed.len().min(self.bytes_max)), self.end.clone());
        for entry in entries {
            if !packed.is_empty() && packed.len() + entry.bytes() > self.bytes_max {
                end = Key::copy_from_slice(entry.key);
                break;
            }
            entry.append_to(&mut packed);
        }
        Fold { packed, end, bytes_max: self.bytes_max }
    }

    fn into_page(self) -> Page {
        let Fold { packed, end, .. } = self.thinned();
        let packed = Bytes::from(packed);

        let row = |entry: Entry<'_>| Some((packed.slice_ref(entry.key), packed.slice_ref(entry.value?)));
        let rows = entries::unpack(&packed).into_iter().filter_map(row).collect();
        Page { rows, end }
    }
}
