//! Asks the nearest replica of each range for its bytes. That wakes no range.

use crate::error::ControlResult;
use crate::registry;
use crate::view::View;
use futures::StreamExt as _;
use kv::{RangeDescriptor, RangeId, StoreId};
use std::collections::BTreeMap;
use txn::Db;

const ASKED_AT_ONCE: usize = 64;

#[derive(Clone, Copy, Debug, Default)]
pub struct Size {
    /// With old versions, as a snapshot has them.
    pub bytes: u64,
    /// The last one, if the range sleeps.
    pub holder: Option<StoreId>,
}

/// A range that has not answered is missing.
pub type Sizes = BTreeMap<RangeId, Size>;

pub async fn read(db: &Db, view: &View) -> Sizes {
    let may_answer = |range: &&RangeDescriptor| {
        !view.silent.contains(&range.domicile())
            && range.replicas.iter().any(|replica| view.is_up(replica.store()))
    };
    let asked: Vec<_> = view.ranges.iter().filter(may_answer).map(|range| ask(db, range)).collect();
    let answers: Vec<_> = futures::stream::iter(asked).buffer_unordered(ASKED_AT_ONCE).collect().await;

    let (mut sizes, mut errors) = (Sizes::new(), Vec::new());
    for answer in answers {
        match answer {
            Ok(size) => sizes.extend(size),
            Err(error) => errors.push(error),
        }
    }
    if let Some(error) = errors.first() {
        tracing::info!(ranges = errors.len(), %error, "ranges have not told their sizes");
    }
    sizes
}

async fn ask(db: &Db, range: &RangeDescriptor) -> ControlResult<Option<(RangeId, Size)>> {
    let info = registry::peek_at_range(db, range.span.start.clone()).await?;
    // After a merge that the view has missed, the bytes would count twice.
    let size = Size { bytes: info.bytes, holder: info.lease.map(|lease| lease.store()) };
    Ok((info.range.id() == range.id()).then_some((range.id(), size)))
}
