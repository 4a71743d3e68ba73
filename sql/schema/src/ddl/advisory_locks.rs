//! The option by which a database stores its advisory locks in its primary region instead of the system domicile.
//!
//! Two sessions must never rely on the same lock in different places. The change therefore commits only if the old place is empty
//! at its timestamp. A session that gets a lock there afterwards finds its database fenced or already changed. It then reads the
//! catalog (`Locker::acquire`), and asks again in the new place.

use crate::editor::Editor;
use crate::lease::lock_rows;
use catalog::locks::IN_PRIMARY_REGION;
use catalog::{DatabaseDescriptor, Feature};
use tables::error::{SqlError, SqlResult, SqlState};

/// Applies the checked value of the setting to the database `id`. `None` resets it.
///
/// # Errors
/// 55006: a lock is in use; 55000 until the upgrade is finished.
pub async fn place(
    edit: &mut Editor<'_>,
    id: u32,
    database: &mut DatabaseDescriptor,
    value: Option<&str>,
) -> SqlResult<()> {
    let is_wanted = value == Some(IN_PRIMARY_REGION);
    if is_wanted == database.stores_advisory_locks {
        return Ok(());
    }
    edit.snapshot().cluster_version.require(Feature::Of0_10("advisory locks in the primary region"))?;

    edit.lock(&[id]).await?;
    if lock_rows::has_advisory(edit.txn, database.advisory_domicile_id(), id).await? {
        let text = format!("advisory locks of database \"{}\" are in use", database.name);
        return Err(SqlError::new(SqlState::OBJECT_IN_USE, text)
            .with_hint("pg_locks shows their sessions. Release the locks, and try again."));
    }
    database.stores_advisory_locks = is_wanted;
    Ok(())
}
