//! Layers on top of each other, and which of them make up a key at a moment.
//!
//! ```text
//! time  ^   [ history ..................................... ]
//!       |   [ history ............ ]          [ copy ...... ]     an index that became public
//!       |   [ copy ....][ copy ... ]
//!       +---------------------------------------------------> keys
//! ```
//! Each stretch of keys has its own chain of layers. If it has none, that is an error: a key that no layer covers is never taken for
//! a key without a row.

use crate::data::DataFile;
use crate::error::{Error, Result};
use crate::manifest::Manifest;
use crate::names::LayerRef;
use crate::repository::{REQUESTS_MAX, Series, Sizes};
use crate::window::{self, Window};
use futures::future::{BoxFuture, try_join_all};
use kv::{Key, Span, Timestamp};
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

/// The manifests of some layers of one bucket.
#[derive(Clone)]
pub struct Stack {
    layers: Arc<Vec<Layer>>,
    pub(crate) sizes: Sizes,
}

struct Layer {
    window: Window,
    /// Shared: most layers of the log cover the same spans, and a database may have thousands.
    spans: Arc<Vec<Span>>,
    files: Vec<Arc<DataFile>>,
}

/// A data file, and those of its versions that count.
#[derive(Clone)]
pub(crate) struct Source {
    pub file: Arc<DataFile>,
    pub counts: Window,
}

/// Keys that have the same chain.
pub(crate) struct Stretch {
    pub end: Key,
    /// The oldest first: by the links of the chain, and then by the numbers of the files.
    pub sources: Vec<Source>,
}

impl Stack {
    /// Reads the manifests. A layer may be named more than once.
    pub fn load<'a>(series: &'a Series, layers: &'a [LayerRef]) -> BoxFuture<'a, Result<Stack>> {
        let mut seen = HashSet::new();
        let wanted: Vec<LayerRef> = layers.iter().copied().filter(|layer| seen.insert(*layer)).collect();
        Box::pin(async move {
            let (mut layers, mut known) = (Vec::new(), BTreeSet::<Arc<Vec<Span>>>::new());
            for some in wanted.chunks(REQUESTS_MAX) {
                let reads: Vec<_> = some.iter().map(|layer| Manifest::read(series, *layer)).collect();
                for manifest in try_join_all(reads).await? {
                    let files = manifest.data_files(series);
                    let spans =
                        known.get(&manifest.spans).cloned().unwrap_or_else(|| Arc::new(manifest.spans));
                    known.insert(spans.clone());
                    layers.push(Layer { window: manifest.layer.window, spans, files });
                }
            }
            Ok(Stack { layers: Arc::new(layers), sizes: series.sizes })
        })
    }

    /// The files of all layers, whether or not a chain leads to them.
    pub(crate) fn all_sources(&self) -> Vec<Source> {
        let mut sources = Vec::new();
        for layer in self.layers.iter() {
            sources
                .extend(layer.files.iter().map(|file| Source { file: file.clone(), counts: layer.window }));
        }
        sources
    }

    /// Keys that cut the rows of `spans` into pieces of about `piece_bytes`, in order. It judges by the copies, and reads nothing.
    ///
    /// # Errors
    /// `Gap` unless the layers lead to `at` for all of `spans`.
    pub fn cuts(&self, spans: &[Span], at: Timestamp, piece_bytes: u64) -> Result<Vec<Key>> {
        let (mut cuts, mut bytes) = (Vec::new(), 0);
        for mut span in in_order(spans.to_vec()) {
            while span.start < span.end {
                let mut stretch = self.stretch(&span, at)?;
                stretch.sources.sort_by(|a, b| a.file.meta.first.cmp(&b.file.meta.first));
                let copied = stretch.sources.iter().filter(|source| source.counts.is_copy());
                for file in copied.map(|source| &source.file.meta).filter(|file| file.first >= span.start) {
                    if bytes >= piece_bytes && cuts.last() != Some(&file.first) {
                        cuts.push(file.first.clone());
                        bytes = 0;
                    }
                    bytes += u64::from(file.plain_bytes);
                }
                span.start = stretch.end;
            }
        }
        Ok(cuts)
    }

    /// The versions and the uncompressed bytes of the files that `spans` need at `at`. It reads nothing.
    ///
    /// # Errors
    /// As `cuts`.
    pub fn size(&self, spans: &[Span], at: Timestamp) -> Result<(u64, u64)> {
        let (mut seen, mut versions, mut bytes) = (HashSet::new(), 0, 0);
        for mut span in in_order(spans.to_vec()) {
            while span.start < span.end {
                let stretch = self.stretch(&span, at)?;
                for source in stretch.sources.iter().filter(|source| seen.insert(source.file.path.clone())) {
                    versions += source.file.meta.versions;
                    bytes += u64::from(source.file.meta.plain_bytes);
                }
                span.start = stretch.end;
            }
        }
        Ok((versions, bytes))
    }

    /// Whether the layers lead to `at` for all of `span`. It reads nothing.
    pub fn covers(&self, span: &Span, at: Timestamp) -> bool {
        self.cuts(std::slice::from_ref(span), at, u64::MAX).is_ok()
    }

    /// The first stretch of `span`, which is not empty.
    pub(crate) fn stretch(&self, span: &Span, at: Timestamp) -> Result<Stretch> {
        let (mut end, mut covering) = (&span.end, Vec::new());
        for layer in self.layers.iter() {
            let Some(next) = layer.spans.get(layer.spans.partition_point(|own| own.end <= span.start)) else {
                continue;
            };
            if next.start <= span.start {
                covering.push(layer);
                end = end.min(&next.end);
            } else {
                end = end.min(&next.start);
            }
        }

        let windows: Vec<Window> = covering.iter().map(|layer| layer.window).collect();
        let gap = |_| Error::Gap { span: Span::new(span.start.clone(), end.clone()), at };
        let mut sources: Vec<Source> = Vec::new();
        for link in window::chain(&windows, at).map_err(gap)? {
            let files = covering[link.position].files.iter();
            let within = files.filter(|file| file.meta.first < *end && file.meta.last >= span.start);
            sources.extend(within.map(|file| Source { file: file.clone(), counts: link.counts }));
        }
        Ok(Stretch { end: end.clone(), sources })
    }
}

/// Sorts spans, and gives each point an end.
pub(crate) fn in_order(mut spans: Vec<Span>) -> Vec<Span> {
    for span in &mut spans {
        span.end = span.end_key();
    }
    spans.sort();
    spans
}
