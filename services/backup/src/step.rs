//! A step of a series: a full backup, an incremental one, or a piece of the log. All domiciles take it together.
//!
//! ```text
//! plan      which site takes which domicile
//! write     every site writes its layers          a crash leaves only files that no root names
//! commit    then every site writes its root       a crash leaves a root in some buckets, which a restore does not rely on alone
//! ```

use crate::context::Context;
use crate::events::{self, DeletionCounter};
use crate::history::domiciles_of;
use crate::order::{About, Commit, Export, Step, Task};
use crate::placement::site_for_past;
use crate::records::{self, Subject};
use crate::sites::Sites;
use catalog::Feature;
use kv::{DomicileDescriptor, DomicileId, key};
use layers::{Kind, Window};
use std::collections::BTreeMap;
use tables::crossings::{Crossing, Marks};
use tables::error::SqlResult;

/// What a step has written.
#[derive(Clone, Copy, Default)]
pub struct Taken {
    pub rows: u64,
    pub bytes: u64,
}

/// Assigns each domicile to a site, by the regions at the end of the window. `None`: the old versions are gone.
///
/// # Errors
/// 55000: a domicile has no site.
pub async fn plan(
    sites: &Sites<'_>,
    subject: Subject,
    database: &str,
    kind: Kind,
    window: Window,
) -> SqlResult<Option<Step>> {
    let (cx, Subject { origin, database_id, epoch }) = (sites.cx, subject);
    let has_erasures = crate::ledger::is_in_use(&cx.db).await?;
    let job = sites.worker.job();
    let about = About {
        origin,
        database_id,
        epoch,
        has_erasures,
        database: database.to_owned(),
        schedule: Some(records::work_of(&job)?.schedule),
        ..Default::default()
    };
    let keeps_references = schema::cluster_version(&cx.db).await?.allows(Feature::BackupReferences);
    let mut step =
        Step { kind: kind as i32, window, about, job_id: job.id, keeps_references, ..Default::default() };

    let history = match cx.histories.read(&cx.db, database_id, step.start(), window.to).await {
        Err(error) if error.is_collected() => return Ok(None),
        history => history?,
    };
    let rows: Vec<DomicileDescriptor> =
        records::scan(&cx.db, key::index_span(DomicileId::SYSTEM, key::TABLE_DOMICILE, 1)).await?;
    let rows: BTreeMap<DomicileId, DomicileDescriptor> =
        rows.into_iter().map(|row| (row.id(), row)).collect();

    let past = history.domiciles();
    for (domicile, lives) in history.lives_for(window) {
        match rows.get(&domicile).filter(|row| !row.abandoned) {
            Some(row) => {
                let site = site_for_past(&sites.all, past.get(&domicile).unwrap_or(row), row)?;
                step.about.homes.insert(domicile.0, site.id());
            }
            None if lives.is_empty() => {}
            None => return Ok(None),
        }
    }
    step.about.events = [events::drops(&history), events::truncations(&history)].concat();
    Ok(Some(step))
}

/// `None`: the old versions are gone.
pub async fn take(sites: &Sites<'_>, series: &str, step: &Step) -> SqlResult<Option<Taken>> {
    let About { origin, database_id, epoch, .. } = step.about;
    assert_eq!(
        Subject { origin, database_id, epoch }.series(),
        series,
        "a step stays in the series of its epoch"
    );

    let written = sites.ask_all(series, Task::Write(step.clone())).await?;
    if written.iter().any(|answer| answer.is_collected) {
        return Ok(None);
    }

    let mut step = step.clone();
    if written.iter().any(|answer| !answer.deletions.is_empty()) {
        let history =
            sites.cx.histories.read(&sites.cx.db, database_id, step.start(), step.window.to).await?;
        let mut deletions = DeletionCounter::default();
        written.iter().flat_map(|answer| &answer.deletions).for_each(|deletion| deletions.add(*deletion));
        step.about.events.extend(deletions.events(&history));
    }

    let rows: u64 = written.iter().map(|answer| answer.rows).sum();
    if rows > 0 {
        match Box::pin(exports(sites.cx, &step)).await {
            Err(error) if error.is_collected() => return Ok(None),
            found => step.about.exports = found?,
        }
    }

    // Without new rows no later value of a sequence matters, and reading the present would wake its range.
    let counters_until =
        if step.is_current && rows == 0 { step.window.to } else { sites.cx.now().max(step.window.to) };
    let commit = |layers| Task::Commit(Commit { step: step.clone(), layers, counters_until });
    let commits: Vec<Task> = written.into_iter().map(|answer| commit(answer.layers)).collect();

    let committed = sites.ask_each(series, commits).await?;
    let bytes = committed.iter().map(|answer| answer.bytes).sum();
    Ok(committed.iter().all(|answer| !answer.is_collected).then_some(Taken { rows, bytes }))
}

/// A restore marks these tables again, so that its residency report is not `clean` with exported values.
async fn exports(cx: &Context, step: &Step) -> SqlResult<Vec<Export>> {
    let history = cx.histories.read(&cx.db, step.about.database_id, step.start(), step.window.to).await?;
    let mut marks = Vec::new();
    for (database_id, database) in history.bordered_databases() {
        let domiciles =
            domiciles_of(database).into_iter().filter(|own| step.about.homes.contains_key(&own.0));
        marks.extend(domiciles.map(|domicile| Marks { kind: Crossing::Export, database_id, domicile }));
    }

    let (reader, mut all) = (records::reader(&cx.db, step.window.to), Vec::new());
    for own in marks {
        let ids = own.table_ids(&reader).await?;
        all.extend(ids.into_iter().map(|table_id| Export { domicile_id: own.domicile.0, table_id }));
    }
    Ok(all)
}
