//! The root of a backup. A backup exists from the moment at which its root does.

use crate::error::{Error, Flaw, Result};
use crate::names::{Kind, LayerRef, ROOTS, RootName};
use crate::object::Content;
use crate::repository::{REQUESTS_MAX, Series};
use crate::window::Window;
use futures::future::{BoxFuture, try_join_all};
use kv::{Bytes, DomicileId};
use prost::Message;

/// It holds no row data, so it may lie in the bucket of any region.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Root {
    #[prost(message, required, tag = "1")]
    pub window: Window,
    #[prost(enumeration = "Kind", tag = "2")]
    pub kind: i32,
    /// Together they cover the window. They may reach beyond it, and other roots may name them too.
    #[prost(message, repeated, tag = "3")]
    pub layers: Vec<LayerRef>,
    /// What its writer says about the database. This crate does not read it.
    #[prost(bytes = "bytes", tag = "4")]
    pub about: Bytes,
}

impl Root {
    pub fn new(name: RootName, layers: Vec<LayerRef>, about: Bytes) -> Root {
        Root { window: name.window, kind: name.kind.into(), layers, about }
    }

    pub fn name(&self) -> RootName {
        RootName { window: self.window, kind: self.kind() }
    }

    pub fn layers_of(&self, domicile: DomicileId) -> Vec<LayerRef> {
        self.layers.iter().copied().filter(|layer| layer.domicile() == domicile).collect()
    }
}

impl Series {
    /// Writes a root, whose layers are all finished, unless there is one of its name. Returns the root that stands.
    pub fn commit<'a>(&'a self, root: &'a Root) -> BoxFuture<'a, Result<Root>> {
        Box::pin(async move {
            let stored = self.pack(Content::Root, DomicileId::SYSTEM.0, root.encode_to_vec()).await?;
            if self.bucket.create(&self.root_path(root.name()), stored).await? {
                return Ok(root.clone());
            }

            match self.root(root.name()).await {
                // S3 also reports a conflict with a write that is still under way, and may yet fail.
                Err(Error::Missing { url }) => {
                    Err(Error::Unavailable { url, cause: "another write of it is under way".to_string() })
                }
                standing => standing,
            }
        })
    }

    pub fn root(&self, name: RootName) -> BoxFuture<'_, Result<Root>> {
        Box::pin(async move {
            let path = self.root_path(name);
            let root: Root = self.read(&path, Content::Root).await?;
            if root.name() != name {
                return Err(Flaw::Damaged("it is the root of another backup").at(self.bucket.url(&path)));
            }
            Ok(root)
        })
    }

    /// In the order of `names`.
    pub fn roots<'a>(&'a self, names: &'a [RootName]) -> BoxFuture<'a, Result<Vec<Root>>> {
        Box::pin(async move {
            let mut roots = Vec::new();
            for some in names.chunks(REQUESTS_MAX) {
                let reads: Vec<_> = some.iter().map(|name| self.root(*name)).collect();
                roots.extend(try_join_all(reads).await?);
            }
            Ok(roots)
        })
    }

    pub(crate) fn root_path(&self, name: RootName) -> String {
        self.path(ROOTS, &name.to_string())
    }
}
