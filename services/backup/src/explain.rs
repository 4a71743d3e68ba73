//! The job of EXPLAIN RESTORE. It plans the restore, and has each site read its manifests. It creates nothing.

use crate::context::Context;
use crate::history::domiciles_of;
use crate::order::Task;
use crate::placement::site_name;
use crate::restore::Restore;
use crate::sites::{Asker, Sites};
use crate::source::with_remedy;
use crate::{moment, records, transplant};
use catalog::backup::{Destination, Work};
use kv::DomicileDescriptor;
use schema::{Restoring, ServiceWorker};
use std::collections::BTreeMap;
use tables::error::{SqlResult, SqlState};

/// Leaves the lines of the answer in `Work::remarks`.
pub async fn run(cx: &Context, worker: &ServiceWorker, work: Work) -> SqlResult<()> {
    if work.is_checked {
        return Ok(());
    }
    let sites = Sites::read(cx, worker, &work.location, Asker::Job).await?;
    let mut restore = Restore::begin(&sites, work).await?;
    let mut lines = vec![format!(
        "Restore series {} as of {}",
        restore.source.series,
        moment::text(restore.source.moment)
    )];

    for mut destination in restore.plan().await? {
        let selection = transplant::select(&restore.source.descriptors, &destination, &restore.work.restore)?;
        restore.work.roles = selection.role_ids().into_iter().map(|id| (id, id)).collect();

        if restore.work.restore.into_database.is_empty() {
            destination.first_id = catalog::reserved::FIRST_USER_ID;
            destination.domiciles =
                domiciles_of(selection.database()).iter().map(|id| (id.0, id.0)).collect();
            let goal = restore.first_goal(selection.database());
            restore.note_goal(&destination, selection.database(), goal);
            lines.push(format!("Creates database \"{}\"", destination.name));
            let wanted = restore.first_ranges(selection.database(), &destination, goal).await?;
            lines.extend(lack_of_cells(cx, &wanted).await?);
        } else {
            // These ids must differ from those of the existing objects.
            destination.first_id = Restoring::new(&cx.jobs, worker).take_ids(selection.ids_needed()).await?;
            let graft = restore.graft(&destination).await?;
            restore.note(&destination, graft.map(|own| own.notes).unwrap_or_default());
            lines.push(format!("Adds tables to database \"{}\"", destination.name));
        }
        restore.note_differences(&destination)?;
        lines.extend(sizes(&sites, &restore, &destination).await?);
    }

    lines.extend(restore.work.remarks.drain(..).map(|remark| format!("Differs: {remark}")));
    lines.push("Differs: objects get new OIDs, and statistics and manual splits are not restored".to_owned());
    records::save(worker, &Work { is_checked: true, remarks: lines, ..restore.work }).await
}

/// Returns a warning if the restore would find too few cells for the database.
async fn lack_of_cells(cx: &Context, wanted: &[DomicileDescriptor]) -> SqlResult<Option<String>> {
    for domicile in wanted {
        match cx.domiciles.check_cells(domicile).await {
            Err(error) if error.code() == SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE => {
                return Ok(Some(format!(
                    "Would fail: {}; or lower the goal with the option survive",
                    error.0.message
                )));
            }
            checked => checked?,
        }
    }
    Ok(None)
}

/// A line for each site that is read. Files count in full, with the older versions and the other tables in them.
async fn sizes(
    sites: &Sites<'_>,
    restore: &Restore<'_>,
    destination: &Destination,
) -> SqlResult<Vec<String>> {
    let mut sums = BTreeMap::<String, (u64, u64)>::new();
    for (site, part) in restore.parts(destination)? {
        let answer = sites.ask(&site, &restore.source.series, Task::Measure(part)).await;
        let answer = answer.map_err(|error| with_remedy(error, &sites.all, &site, &restore.work.restore))?;
        let (entries, bytes) = sums.entry(site_name(&site)).or_default();
        (*entries, *bytes) = (*entries + answer.rows, *bytes + answer.bytes);
    }

    let line = |(site, (entries, bytes)): (String, (u64, u64))| {
        format!(
            "  Reads {site}: up to {entries} rows and index entries, {} MiB for each replica",
            bytes.div_ceil(1 << 20)
        )
    };
    Ok(sums.into_iter().map(line).collect())
}
