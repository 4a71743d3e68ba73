//! Merges layers to the rows of one moment, page by page.
//!
//! A merge with a cursor in each file would need memory for each layer, and a log that nobody has thinned has many thousands. So a
//! page is a short span of keys, whose files are read a few at a time and folded into the newest version of each key. A block that
//! reaches beyond the page is kept for the next one while the cache has room, and is otherwise fetched again.
//!
//! The files are read the newest first. A row with `references` thus meets its large values in the same pass, and the fold holds no
//! value that a row might need later.

use crate::data::Index;
use crate::entries::Entry;
use crate::error::{Flaw, Result};
use crate::references;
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

#[derive(Clone, Copy)]
enum Purpose {
    /// Yields the newest version of each key.
    Restore,
    /// Checks the references of every version, and yields nothing.
    Check,
}

pub struct Rows {
    stack: Stack,
    purpose: Purpose,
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
        let (purpose, open) = (Purpose::Restore, BTreeMap::new());
        Rows { stack: self.clone(), purpose, at, spans, open, cached_bytes: 0 }
    }

    /// Checks that every version in the chains that lead to `at` finds its large values. It skips the spans that have no such chain,
    /// and reads nothing of those whose files have no references.
    ///
    /// # Errors
    /// `MissingValue`, or a file cannot be read.
    pub fn check_references(&self, mut spans: Vec<Span>, at: Timestamp) -> BoxFuture<'_, Result<()>> {
        let mut sources = self.all_sources();
        sources.retain(|source| source.file.header().is_ok_and(|header| header.has_references()));
        spans.retain(|span| {
            let mut files = sources.iter().map(|source| &source.file.meta);
            files.any(|file| file.first < span.end && file.last >= span.start) && self.covers(span, at)
        });

        let mut rows = Rows { purpose: Purpose::Check, ..self.rows(spans, at) };
        Box::pin(
            async move { rows.next().await.map(|page| assert!(page.is_none(), "a check yields no row")) },
        )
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
        sources.reverse();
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
        let bytes_max = page_bytes + page_bytes / 2;
        let mut fold = Fold { purpose: self.purpose, packed: Vec::new(), end, bytes_max };

        for some in sources.chunks(REQUESTS_MAX) {
            let some: Vec<&Source> = some.iter().filter(|source| source.file.meta.first < fold.end).collect();
            let span = Span::new(start.clone(), fold.end.clone());
            let reads: Vec<_> = some.iter().map(|source| self.cutter(source, &span).run()).collect();
            let cuts = try_join_all(reads).await?;
            for (source, (packed, rest)) in some.iter().zip(cuts) {
                fold.packed.extend_from_slice(&packed);
                self.keep(source, rest);
            }

            if fold.packed.len() > 2 * fold.bytes_max {
                fold = Class::Background.run(move || fold.thinned()).await?;
            }
        }

        if fold.packed.is_empty() {
            return Ok(Page { rows: Vec::new(), end: fold.end });
        }
        Class::Background.run(move || fold.into_page()).await
    }

    fn cutter(&self, source: &Source, span: &Span) -> Cutter {
        let OpenFile { index, rest, .. } = &self.open[&source.file.path];
        let (source, index, rest, span) = (source.clone(), index.clone(), rest.clone(), span.clone());
        Cutter { purpose: self.purpose, source, index, rest, span }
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
    purpose: Purpose,
    source: Source,
    index: Arc<Index>,
    rest: Option<Rest>,
    span: Span,
}

impl Cutter {
    /// Returns the versions that the fold needs, packed, and the rest of the last block.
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
        let (mut rest, mut of_key) = (&entries[..], Vec::<Entry<'_>>::new());
        loop {
            let offset = entries.len() - rest.len();
            let next = Entry::take(&mut rest)?.filter(|entry| entry.key < end);
            if of_key.last().is_some_and(|last| next.is_none_or(|next| next.key != last.key)) {
                of_key.reverse();
                match self.purpose {
                    Purpose::Restore => references::append_newest(&of_key, packed),
                    Purpose::Check => of_key.iter().for_each(|entry| entry.append_to(packed)),
                }
                of_key.clear();
            }

            let Some(entry) = next else { return Ok(entries.slice(offset..)) };
            if entry.key >= start && self.source.counts.contains(entry.at) {
                of_key.push(entry);
            }
        }
    }
}

/// The versions below `end` that the files have given so far.
struct Fold {
    purpose: Purpose,
    packed: Vec<u8>,
    end: Key,
    bytes_max: usize,
}

impl Fold {
    /// Keeps one version of each key at most; a restore keeps a deletion too. If these are too many, the page ends earlier.
    fn thinned(self) -> Result<Fold> {
        let mut entries = unpack(&self.packed);
        // This sort finds the runs that the files have given, and only merges them.
        entries.sort_by(|a, b| a.key.cmp(b.key).then(b.at.cmp(&a.at)));
        entries.dedup_by_key(|entry| (entry.at, entry.key));

        let (mut packed, mut end) =
            (Vec::with_capacity(self.packed.len().min(self.bytes_max)), self.end.clone());
        for of_key in entries.chunk_by(|a, b| a.key == b.key) {
            let kept_bytes = packed.len();
            match self.purpose {
                Purpose::Restore => references::append_newest(of_key, &mut packed),
                Purpose::Check => references::check_and_append_oldest(of_key, &mut packed)?,
            }
            if kept_bytes > 0 && packed.len() > self.bytes_max {
                packed.truncate(kept_bytes);
                packed.shrink_to_fit();
                end = Key::copy_from_slice(of_key[0].key);
                break;
            }
        }
        Ok(Fold { packed, end, ..self })
    }

    fn into_page(self) -> Result<Page> {
        let Fold { packed, end, .. } = self.thinned()?;
        let packed = Bytes::from(packed);

        let mut rows = Vec::new();
        for entry in unpack(&packed) {
            references::require_whole(&entry)?;
            rows.extend(entry.value.map(|value| (packed.slice_ref(entry.key), packed.slice_ref(value))));
        }
        Ok(Page { rows, end })
    }
}

fn unpack(mut packed: &[u8]) -> Vec<Entry<'_>> {
    std::iter::from_fn(|| Entry::take(&mut packed).expect("they were packed here")).collect()
}
