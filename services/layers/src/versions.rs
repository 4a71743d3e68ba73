//! Reads every version of a few keys within a short time, where `merge` gives only the newest.

use crate::entries::Entries;
use crate::error::Result;
use crate::stack::{Source, Stack};
use futures::future::BoxFuture;
use kv::changes::Version;
use kv::{Bytes, Key, Span, Timestamp};
use runtime::background::Class;

/// Whether a read returns the values. Patches can expand to many times the size of their file.
#[derive(Clone, Copy)]
enum Values {
    Whole,
    Empty,
}

impl Stack {
    /// The versions that `span` got in `(from, to]`, by key and the oldest first. All are held in memory, so the time must be short.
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
                        versions.extend(read(source, within, from, Values::Whole).await?);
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

                let span = Span::new(first.clone(), kv::key::next(last));
                let versions = read(source, span, from, Values::Empty).await?;
                changes.extend(
                    versions.into_iter().filter(|version| within.binary_search(&version.key).is_ok()),
                );
            }
            Ok(changes)
        })
    }
}

async fn read(
    Source { file, counts }: Source,
    span: Span,
    from: Timestamp,
    values: Values,
) -> Result<Vec<Version>> {
    let index = file.clone().fetch_index().await?;
    let blocks = index.blocks_between(&span.start, &span.end);
    let stored = file.fetch_blocks(&index, blocks.clone()).await?;

    let decode = move || {
        let mut versions = Vec::new();
        let opened = file.open_blocks(&index.blocks[blocks], &stored, |_, entries| {
            let mut rest = Entries::new(&entries);
            while let Some(entry) = rest.take()? {
                if entry.at > from && counts.contains(entry.at) && span.contains(entry.key) {
                    let value = match values {
                        Values::Whole => entry.whole_value()?.map(|value| Bytes::from(value.into_owned())),
                        Values::Empty => entry.value.map(|_| Bytes::new()),
                    };
                    let key = Bytes::copy_from_slice(entry.key);
                    versions.push(Version { key, at: entry.at, value, previous: None });
                }
            }
            Ok(())
        });
        opened.map(|()| versions).map_err(|flaw| file.error(flaw))
    };
    Class::Background.run(decode).await
}
