//! The manifest of a layer: which spans it covers, and its data files.
//!
//! It names keys, so it is row data and lies beside the files, in the bucket of the layer's region.

use crate::data::{DataFile, FileRef};
use crate::error::{Flaw, Result, demand};
use crate::names::{LAYERS, LayerRef};
use crate::object::Content;
use crate::repository::Series;
use kv::{Span, key};
use prost::Message;
use std::sync::Arc;

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Manifest {
    #[prost(message, required, tag = "1")]
    pub layer: LayerRef,
    /// The files have all versions that these have in the layer's window. They ascend, and do not touch.
    #[prost(message, repeated, tag = "2")]
    pub spans: Vec<Span>,
    /// The position of a file is the number in its name.
    #[prost(message, repeated, tag = "3")]
    pub files: Vec<FileRef>,
}

impl Manifest {
    pub(crate) async fn write(&self, series: &Series) -> Result<()> {
        let stored = series.pack(Content::Manifest, self.layer.domicile_id, self.encode_to_vec()).await?;
        series.bucket.put(&series.path(LAYERS, &self.layer.manifest_file()), stored).await
    }

    pub(crate) async fn read(series: &Series, layer: LayerRef) -> Result<Manifest> {
        let path = series.path(LAYERS, &layer.manifest_file());
        let manifest: Manifest = series.read(&path, Content::Manifest).await?;
        manifest.check(&layer).map_err(|flaw| flaw.at(series.bucket.url(&path)))?;
        Ok(manifest)
    }

    fn check(&self, layer: &LayerRef) -> Result<(), Flaw> {
        demand(self.layer == *layer, "it belongs to another layer")?;
        demand(self.has_sound_spans(), "its spans are out of order or leave their domicile")?;
        demand(self.files.iter().all(FileRef::is_plausible), "it describes a file that cannot be")
    }

    pub(crate) fn has_sound_spans(&self) -> bool {
        let domicile = key::domicile_span(self.layer.domicile());
        self.spans.iter().all(|span| span.start < span.end && domicile.contains_span(span))
            && self.spans.windows(2).all(|pair| pair[0].end < pair[1].start)
    }

    pub(crate) fn data_files(&self, series: &Series) -> Vec<Arc<DataFile>> {
        let file = |(number, meta): (usize, &FileRef)| {
            let path = series.path(LAYERS, &self.layer.data_file(number));
            Arc::new(DataFile { series: series.clone(), path, meta: meta.clone() })
        };
        self.files.iter().enumerate().map(file).collect()
    }
}
