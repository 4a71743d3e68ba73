//! Tells the placement driver which tables belong together. It reads the descriptors again only when the catalog has changed.

use crate::error::ControlResult;
use crate::view::View;
use catalog::group::Group;
use catalog::{Descriptor, DescriptorKind, reserved};
use cell::placement::matching_ranges;
use kv::{Bytes, DomicileId, RangeDescriptor, Span, key};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, timeout};
use txn::{Db, ScanOptions};

/// Between two looks at the catalog at least, and how long one may hold up the driver.
const LOOK_EVERY: Duration = Duration::from_secs(10);
const LOOK_WAIT: Duration = Duration::from_secs(3);
const PAGE_ROWS: u64 = 2_000;

#[derive(Default)]
pub struct Groups {
    looked: Option<Instant>,
    /// Of the catalog that `spans` come from.
    version: Option<Bytes>,
    /// For each group and each of its domiciles, the spans of the primary indexes.
    spans: Vec<Vec<Span>>,
}

impl Groups {
    /// Says in a view which of its ranges match. If the catalog does not answer, the groups are those of before.
    pub async fn match_ranges(&mut self, db: &Db, view: &mut View) {
        // A domicile that has been cut once has only set its addressing rows apart.
        let is_cut = |ranges: &[RangeDescriptor]| ranges[0].domicile() == ranges[2].domicile();
        if !view.ranges.windows(3).any(is_cut) {
            return;
        }
        if self.looked.is_none_or(|at| at.elapsed() >= LOOK_EVERY) {
            self.look(db).await;
        }
        view.matching = matching_ranges(&view.ranges, &self.spans);
    }

    /// Whether a view's ranges match as the catalog says now. A merge by older groups could undo the cut that a new one needs.
    pub(crate) async fn confirm(&mut self, db: &Db, view: &View) -> bool {
        self.look(db).await && matching_ranges(&view.ranges, &self.spans) == view.matching
    }

    /// Says whether the catalog has answered.
    async fn look(&mut self, db: &Db) -> bool {
        let has_answered = matches!(timeout(LOOK_WAIT, self.refresh(db)).await, Ok(Ok(())));
        if !has_answered {
            tracing::info!("the catalog has not said which tables belong together");
        }
        self.looked = Some(Instant::now());
        has_answered
    }

    async fn refresh(&mut self, db: &Db) -> ControlResult<()> {
        let version = db.get(reserved::catalog_version_key()).await?;
        if version != self.version {
            (self.spans, self.version) = (read(db).await?, version);
        }
        Ok(())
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
