//! Reads the stored replication slots, and invalidates them after a repair. The crate `replication` does everything else.

use crate::jobs::claim::{self, Claimable};
use catalog::slot::Slot;
use kv::Timestamp;
use tables::error::SqlResult;
use txn::{Db, ScanOptions};

/// All slots by name, including abandoned ones and those of dropped databases.
///
/// # Errors
/// The system domicile cannot be read.
pub async fn all(db: &Db) -> SqlResult<Vec<Slot>> {
    let page = db.scan(Slot::span(), ScanOptions::default()).await?;
    page.rows.iter().map(|row| claim::decode(&row.value)).collect()
}

/// A consumer may have received commits that the repair has lost, and no later change would retract them.
pub(crate) async fn invalidate_after_repair(db: &Db) -> SqlResult<()> {
    let invalidate = |slot: &mut Slot| {
        slot.recorded_loss.get_or_insert_with(|| "a repair may have lost commits".to_owned());
        slot.set_holder(0, Timestamp::ZERO);
    };
    for slot in all(db).await? {
        claim::change_row(db, &Slot::key_of(&slot.name), None, invalidate).await?;
        tracing::warn!(slot = slot.name, "a repair has invalidated a replication slot");
    }
    Ok(())
}
