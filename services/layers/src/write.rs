//! Writes a layer: buffers versions, uploads a data file whenever the buffer is full, and the manifest last.
//!
//! Nothing is queued and nothing touches a disk. A slow bucket makes `push` slow, and so the reader of changes.

use crate::data;
use crate::error::{Error, Result};
use crate::manifest::Manifest;
use crate::names::{LAYERS, LayerRef};
use crate::references::has_references;
use crate::repository::Series;
use crate::window::Window;
use futures::future::BoxFuture;
use kv::changes::Version;
use kv::{DomicileId, Key, Span};
use runtime::background::Class;

pub struct LayerWriter {
    series: Series,
    manifest: Manifest,
    buffer: Vec<Version>,
    buffered_bytes: usize,
    written_bytes: usize,
    /// A `push` has failed or was dropped, and may have lost versions.
    is_broken: bool,
}

impl LayerWriter {
    pub fn new(series: &Series, domicile: DomicileId, window: Window) -> LayerWriter {
        let id = series.entropy.below(u64::MAX);
        let layer = LayerRef { id, domicile_id: domicile.0, window, stored_bytes: 0, versions: 0 };
        LayerWriter {
            series: series.clone(),
            manifest: Manifest { layer, spans: Vec::new(), files: Vec::new() },
            buffer: Vec::new(),
            buffered_bytes: 0,
            written_bytes: 0,
            is_broken: false,
        }
    }

    /// Adds versions of the layer's domicile and window. They may come in any order, and more than once. The exception is a
    /// key whose rows have `references`: its versions must come the oldest first.
    ///
    /// # Errors
    /// After any error, the layer must be begun again with another writer.
    pub fn push(&mut self, versions: Vec<Version>) -> BoxFuture<'_, Result<()>> {
        let was_broken = std::mem::replace(&mut self.is_broken, true);
        Box::pin(async move {
            for version in versions {
                self.admit(&version)?;
                let value_bytes = version.value.as_ref().map_or(0, |value| value.len());
                self.buffered_bytes += size_of::<Version>() + version.key.len() + value_bytes;
                self.buffer.push(version);
                if self.buffered_bytes >= self.series.sizes.file_bytes {
                    self.flush().await?;
                }
            }
            self.is_broken = was_broken;
            Ok(())
        })
    }

    /// Declares that all versions that `span` has in the window are pushed before the layer is finished. A reader believes only in
    /// covered spans, so one without changes must be covered too.
    pub fn cover(&mut self, span: Span) {
        let (start, end) = (Key::copy_from_slice(&span.start), Key::copy_from_slice(&span.end_key()));
        match self.manifest.spans.last_mut() {
            Some(last) if last.end == start && start < end => last.end = end,
            _ if start < end => self.manifest.spans.push(Span { start, end }),
            _ => {}
        }
    }

    /// Whether it is time to finish this layer and begin the next, so that a crash costs little and the manifest stays small.
    pub fn is_full(&self) -> bool {
        self.written_bytes + self.buffered_bytes >= self.series.sizes.layer_bytes
    }

    /// When it returns, the layer is durable. It is garbage until a root names it.
    pub fn finish(mut self) -> BoxFuture<'static, Result<LayerRef>> {
        Box::pin(async move {
            if self.is_broken {
                return Err(Error::BadLayer { problem: "an earlier write has failed" });
            }
            self.manifest.spans = joined(std::mem::take(&mut self.manifest.spans));
            if !self.manifest.has_sound_spans() {
                return Err(Error::BadLayer { problem: "a span lies in another domicile" });
            }

            if !self.buffer.is_empty() {
                self.flush().await?;
            }
            self.manifest.write(&self.series).await?;
            Ok(self.manifest.layer)
        })
    }

    fn admit(&self, version: &Version) -> Result<()> {
        let layer = &self.manifest.layer;
        let is_too_long = version.key.len() > kv::KEY_BYTES_MAX
            || version.value.as_ref().is_some_and(|value| value.len() > kv::VALUE_BYTES_MAX);
        let problem = if !version.key.starts_with(&layer.domicile_id.to_be_bytes()) {
            "a key lies in another domicile"
        } else if !layer.window.contains(version.at) {
            "a version lies outside the window"
        } else if !layer.window.has_history && has_references(version) {
            "a row refers to a large value in a window without history"
        } else if is_too_long {
            "a key or a value is longer than the store allows"
        } else {
            return Ok(());
        };
        Err(Error::BadLayer { problem })
    }

    async fn flush(&mut self) -> Result<()> {
        let (series, domicile_id) = (self.series.clone(), self.manifest.layer.domicile_id);
        let versions = std::mem::take(&mut self.buffer);
        let (stored, file) =
            Class::Background.run(move || data::encode(&series, domicile_id, versions)).await;

        let path = self.series.path(LAYERS, &self.manifest.layer.data_file(self.manifest.files.len()));
        self.series.bucket.put(&path, stored).await?;

        self.written_bytes += std::mem::take(&mut self.buffered_bytes);
        self.manifest.layer.stored_bytes += file.stored_bytes;
        self.manifest.layer.versions += file.versions;
        self.manifest.files.push(file);
        Ok(())
    }
}

/// Sorts spans, and joins those that touch or overlap.
fn joined(mut spans: Vec<Span>) -> Vec<Span> {
    spans.sort();
    spans.dedup_by(|next, kept| {
        let touches = next.start <= kept.end;
        if touches && next.end > kept.end {
            kept.end = next.end.clone();
        }
        touches
    });
    spans
}
