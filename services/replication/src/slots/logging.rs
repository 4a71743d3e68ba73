//! Makes all tables of a database log their changes while it has a slot of `test_decoding`, which needs no publication.

use crate::changes::Source;
use crate::plugin::TEST_DECODING;
use catalog::Feature;
use catalog::slot::Slot;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::Duration;
use tables::error::SqlResult;
use tokio::time::Instant;

/// Switching alters every table, so it waits for a consumer that drops its slot and creates it again. This also separates attempts.
const SWITCH_OFF_AFTER: Duration = Duration::from_secs(60);

#[derive(Default)]
pub struct Logging(Mutex<State>);

#[derive(Default)]
struct State {
    /// The databases whose setting disagrees with their slots, each with the time of the next attempt to switch it.
    due: BTreeMap<u32, Instant>,
    /// No database had the setting or needed it. An idle router then leaves the catalog alone, so that its lease can end.
    is_idle: bool,
}

impl Logging {
    /// Prepares a database for a new slot.
    pub async fn begin(&self, source: &Source, database_id: u32, plugin: &str) -> SqlResult<()> {
        if plugin == TEST_DECODING {
            schema::set_logs_all_changes(&source.db, database_id, true).await?;
            self.0.lock().is_idle = false;
        }
        Ok(())
    }

    /// Switches in the background, because that waits for open writers. A slot of release 0.10 gets its logs in this way.
    pub fn follow(&self, source: &Source, slots: &[Slot]) {
        let (mut state, now) = (self.0.lock(), Instant::now());
        let has_readers = slots.iter().any(|slot| slot.plugin == TEST_DECODING);
        if state.is_idle && !has_readers {
            return;
        }
        let Some(catalog) = source.catalog.current() else { return };

        let earlier = std::mem::take(&mut state.due);
        for (id, database) in catalog.databases() {
            let is_wanted = slots.iter().any(|slot| slot.database_id == id && slot.plugin == TEST_DECODING);
            if database.logs_all_changes == is_wanted || !catalog.cluster_version.allows(Feature::ChangeLogs)
            {
                continue;
            }

            let mut at =
                earlier.get(&id).copied().unwrap_or(if is_wanted { now } else { now + SWITCH_OFF_AFTER });
            if at <= now {
                at = now + SWITCH_OFF_AFTER;
                let db = source.db.clone();
                tokio::spawn(tokio::time::timeout(SWITCH_OFF_AFTER, async move {
                    if let Err(error) = schema::set_logs_all_changes(&db, id, is_wanted).await {
                        tracing::warn!(
                            database_id = id,
                            code = error.code().label(),
                            "cannot switch change logs"
                        );
                    }
                }));
            }
            state.due.insert(id, at);
        }
        state.is_idle = !has_readers && state.due.is_empty();
    }
}

/// Whether the logs that a slot needs are written. Once the slot is stored, nobody switches them off.
pub async fn is_ready(source: &Source, slot: &Slot) -> SqlResult<bool> {
    if slot.plugin != TEST_DECODING {
        return Ok(true);
    }
    let catalog = source.catalog.refresh().await?;
    Ok(!catalog.cluster_version.allows(Feature::ChangeLogs)
        || catalog.database_by_id(slot.database_id).is_none_or(|database| database.logs_all_changes))
}
