//! The last part of a purge: deletes what belongs to no replica, and replaces every file that can hold rows.

use super::step::{PurgeStep, Task};
use crate::{
    cleared,
    node::Inner,
    seam::{StateFiles, StoreError},
};
use kv::{Span, key};
use tokio_util::sync::CancellationToken;

/// The padding of the journal, and the journal after it.
const JOURNAL_ROOM_BYTES: u64 = 128 << 20;
/// Sizes in a message are rounded up to this, so that it does not change with every write.
const SHOWN_MIB: u64 = 256;

/// The old files stay until the new ones are complete, and the disk's reserve must stay free, or the cell would refuse writes.
pub(super) fn lack_of_room(cell: &Inner) -> Option<String> {
    let disk = cell.disk();
    let needed =
        disk.used_bytes.saturating_add(JOURNAL_ROOM_BYTES).saturating_add(cell.config.disk_reserve_bytes);

    let needed_mib = needed.div_ceil(1 << 20).next_multiple_of(SHOWN_MIB);
    (disk.free_bytes < needed).then(|| {
        format!("it needs {needed_mib} MiB of free disk space to rewrite its files; enlarge its disk")
    })
}

/// `announce` is told of each step as it begins. Dropping the future cancels a compaction.
///
/// # Errors
/// Old files may be left.
pub(super) async fn replace_all(
    cell: &Inner,
    task: &Task,
    announce: impl Fn(PurgeStep) + Send + Sync,
) -> Result<(), StoreError> {
    let (config, cancelled) = (&cell.config, CancellationToken::new());
    let _on_drop = cancelled.clone().drop_guard();
    let begins = |step: PurgeStep| {
        if task.runs(step) {
            step.log(config.store_id);
            announce(step);
        }
        task.runs(step)
    };

    if task.runs(PurgeStep::Collect) {
        reclaim_cleared_spans(cell).await?;
    }
    cell.discard_abandoned_snapshots().await?;
    if begins(PurgeStep::Columns) {
        let spans: Vec<Span> = task.domiciles.iter().copied().map(key::domicile_span).collect();
        cell.purge_columnar_files(spans).await?;
    }

    if begins(PurgeStep::RewriteLog) {
        let log = config.log.clone();
        config.blocking.run(move || log.rewrite_files()).await?;
    }

    for (step, files) in
        [(PurgeStep::Journals, StateFiles::Journals), (PurgeStep::Tables, StateFiles::Tables)]
    {
        if begins(step) {
            let (state, cancelled) = (config.state.clone(), cancelled.clone());
            config
                .blocking
                .run(move || state.persist().and_then(|()| state.rewrite_files(files, &cancelled)))
                .await?;
        }
    }
    Ok(())
}

/// Deletes the rows of dropped tables and indexes.
async fn reclaim_cleared_spans(cell: &Inner) -> Result<(), StoreError> {
    let before = cleared_spans(cell).await?;
    if before.is_empty() {
        return Ok(());
    }

    cell.reclaim_all().await?;
    let after = cleared_spans(cell).await?;
    if after.iter().any(|left| before.iter().any(|span| span.overlaps(left))) {
        return Err(StoreError::Refused("the rows of a dropped table are in a damaged file".to_owned()));
    }
    Ok(())
}

async fn cleared_spans(cell: &Inner) -> Result<Vec<Span>, StoreError> {
    let state = cell.config.state.clone();
    cell.config.blocking.run(move || cleared::list(&*state)).await
}
