//! Tells the placement driver which tables belong together. It reads the descriptors again only when the catalog has changed.

use crate::error::ControlResult;
use catalog::group::Group;
use catalog::{Descriptor, DescriptorKind, reserved};
use kv::{Bytes, DomicileId, Span, key};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;
use txn::{Db, ScanOptions};

/// Between two reads of all descriptors at least.
const READ_EVERY: Duration = Duration::from_secs(30);
const PAGE_ROWS: u64 = 2_000;

#[derive(Default)]
pub(crate) struct Groups {
    /// The catalog's version at the last read, and its time.
    read: Option<(Bytes, Instant)>,
    spans: Vec<Vec<Span>>,
}

impl Groups {
    /// For each group and each of its domiciles, the spans of the primary indexes.
    ///
    /// # Errors
    /// The system domicile does not answer.
    pub(crate) async fn spans(&mut self, db: &Db) -> ControlResult<&[Vec<Span>]> {
        if self.read.as_ref().is_none_or(|(_, at)| at.elapsed() >= READ_EVERY)
            && let Some(version) = db.get(reserved::catalog_version_key()).await?
            && self.read.as_ref().is_none_or(|(known, _)| *known != version)
        {
            self.spans = read(db).await?;
            self.read = Some((version, Instant::now()));
        }
        Ok(&self.spans)
    }
}

async fn read(db: &Db) -> ControlResult<Vec<Vec<Span>>> {
    let mut groups: BTreeMap<(Group, DomicileId), Vec<Span>> = BTreeMap::new();
    let mut rest = Some(reserved::descriptor_span());
    while let Some(span) = rest {
        let page = db.scan(span, ScanOptions { keys_max: PAGE_ROWS, ..Default::default() }).await?;
        for row in page.rows {
            // A descriptor that does not decode is for routers to report.
            let id = row.key.last_chunk::<4>().map_or(0, |bytes| u32::from_be_bytes(*bytes));
            let kind = Descriptor::decode_checked(id, &row.value).ok().and_then(|descriptor| descriptor.kind);
            let Some(DescriptorKind::Table(table)) = kind else { continue };
            let Some(group) = table.group() else { continue };
            for domicile in table.primary.domiciles() {
                let span = key::index_span(domicile, id, table.primary.id);
                groups.entry((group.clone(), domicile)).or_default().push(span);
            }
        }
        rest = page.resume;
    }
    Ok(groups.into_values().filter(|spans| spans.len() > 1).collect())
}
