//! Records in the status that the newest backups cannot be read, until a full backup replaces them or a verification clears them.

use crate::context::Context;
use crate::records;
use catalog::backup::{Damage, Status, Work};
use catalog::job::{Job, JobState};
use kv::Timestamp;
use tables::error::{SqlResult, SqlState};

/// Records that `moment` could not be read at a level of verification, unless a later full backup does not depend on it.
pub fn note(status: &mut Status, moment: Timestamp, level: i32, cause: &str) {
    if moment >= status.last_full {
        let known = status.damage.take().unwrap_or_default();
        let error = format!("a full backup is needed, because {cause}");
        status.damage =
            Some(Damage { moment: moment.max(known.moment), level: level.max(known.level), error });
    }
}

/// Records the damage that has failed a restore or a verification.
pub async fn note_failure(cx: &Context, job: &Job, work: &Work) -> SqlResult<()> {
    if job.state() != JobState::Reverting || job.error_code != SqlState::DATA_CORRUPTED.as_str() {
        return Ok(());
    }

    // A job that fails while it chooses its backup has recorded no series, but its error names one.
    let is_meant = |status: &Status| {
        !status.series.is_empty() && (status.series == work.series || job.error.contains(&status.series))
    };
    let moment = [work.moment, work.asked_moment].into_iter().find(|at| !at.is_zero());
    let cause = format!("job {} has failed: {}", job.id, job.error);
    let change = |status: &mut Status| {
        if is_meant(status) {
            let newest = status.last_restorable.max(status.last_backup);
            note(status, moment.unwrap_or(newest), work.level, &cause);
        }
    };
    let statuses = records::statuses_in(&cx.db, &work.location).await?;
    match statuses.into_iter().find(is_meant) {
        Some(status) => {
            records::update_status(&cx.db, &work.location, &status.database, change).await.map(drop)
        }
        None => Ok(()),
    }
}

/// Forgets the damage if this successful verification would have found it.
pub fn note_verified(status: &mut Status, work: &Work) {
    status.damage.take_if(|damage| damage.moment <= work.moment && damage.level <= work.level);
}
