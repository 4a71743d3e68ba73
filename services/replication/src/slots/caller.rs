//! The session that uses a slot.

use catalog::Feature;
use catalog::rights::Need;
use router::server::Services;
use router::session::config::parameter;
use router::session::shared::SessionShared;
use std::sync::Weak;
use tables::error::{SqlError, SqlResult, SqlState};

const RETENTION: &str = "meridian.slot_retention";

/// Proof that a session may use slots.
#[derive(Clone)]
pub struct Caller {
    pub(super) pid: i32,
    pub(super) database_id: u32,
    /// For the slots that it creates.
    pub(super) retention_ns: u64,
    services: Weak<Services>,
}

impl Caller {
    /// # Errors
    /// 42501 without the attribute REPLICATION. 55000 while an upgrade is not finished.
    pub fn of(session: &SessionShared) -> SqlResult<Caller> {
        let catalog = session.catalog();
        if catalog.may(Need::Replication).is_err() {
            let text = "must be superuser or replication role to use replication slots";
            return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text));
        }
        catalog.snapshot.cluster_version.require(Feature::Of0_10("replication slots"))?;

        let definition = parameter::find(RETENTION).expect("the router defines the setting");
        let retention = session.settings.lock().get(RETENTION).unwrap_or_default();
        Ok(Caller {
            pid: session.pid,
            database_id: catalog.database_id,
            retention_ns: parameter::int_value(definition, &retention).unsigned_abs() * 1_000_000_000,
            services: session.services.clone(),
        })
    }

    pub(super) fn is_connected(&self) -> bool {
        self.services.upgrade().is_some_and(|services| services.user_of(self.pid).is_some())
    }
}
