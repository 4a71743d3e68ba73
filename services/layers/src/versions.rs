//! Reads every version of a few keys within a short time, where `merge` gives only the newest.

use crate::entries::Entry;
use crate::error::Result;
use crate::stack::{Source, Stack};
use futures::future::BoxFuture;
use kv::changes::Version;
use kv::{Bytes, Key, Span, Timestamp};
use runtime::background::Class;

impl Stack {
    /// The versions that `span` got in `(from, to]`, by key and the oldest first. All are held in memory, so the time must be short.
    /// Rows keep their `references`.
    pub fn versions(
        &self,
        mut span: Span,
        from: Timestamp,
        to: Timestamp,
    ) -> BoxFuture<'_, Result<Vec<Version>>> {
        Box::pin(async move {
            let mut versions = Vec::new();
            while span.start < span.end {
                let stretch = self.stretch(&span, to)?;
                for source in stretch.sources {
                    if source.counts.to > from {
                        let within = Span::new(span.start.clone(), stretch.end.clone());
                        versions.extend(read(source, within, from).await?);
                    }
                }
                span.start = stretch.end;
            }
            versions.sort_by(|a: &Version, b: &Version| a.key.cmp(&b.key).then(a.at.cmp(&b.at)));
            Ok(versions)
        })
    }

    /// The versions that some sorted keys got after `from`, in any order and with empty values. Layers may overlap or have gaps.
    pub fn changes_of<'a>(&'a self, keys: &'a [Key], from: Timestamp) -> BoxFuture<'a, Result<Vec<Version>>> {
        Box::pin(async move {
            let mut changes = Vec::new();
            for source in self.all_sources() {
                let start = keys.partition_point(|key| *key < source.file.meta.first);
                let within =
                    &keys[start..keys.partition_point(|key| *key <= source.file.meta.last).max(start)];
                let Some((first, last)) = within.first().zip(within.last()) else { continue };

                for version in read(source, Span::new(first.clone(), kv::key::next(last)), from).await? {
                    if within.binary_search(&version.key).is_ok() {
                        changes.push(Version { value: version.value.map(|_| Bytes::new()), ..version });
                    }
                }
            }
            Ok(changes)
        })
    }
}

async fn read(Source { file, counts }: Source, span: Span, from: Timestamp) -> Result<Vec<Version>> {
    let index = file.clone().fetch_index().await?;
    let blocks = index.blocks_between(&span.start, &span.end);
    let stored = file.fetch_blocks(&index, blocks.clone()).await?;

    let decode = move || {
        let mut versions = Vec::new();
        let opened = file.open_blocks(&index.blocks[blocks], &stored, |_, entries| {
            let mut rest = &entries[..];
            while let Some(Entry { key, at, value }) = Entry::take(&mut rest)? {
                if at > from && counts.contains(at) && span.contains(key) {
                    let (key, value) = (Bytes::copy_from_slice(key), value.map(Bytes::copy_from_slice));
                    versions.push(Version { key, at, value, previous: None });
                }
            }
            Ok(())
        });
        opened.map(|()| versions).map_err(|flaw| file.error(flaw))
    };
    Class::Background.run(decode).await
}
