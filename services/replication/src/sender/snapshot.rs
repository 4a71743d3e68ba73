//! The snapshot of a new slot, in which a consumer makes its initial copy.
//!
//! The copy must have the rows that the stream will have. PostgreSQL's subscribers apply a publication's region as a row filter, but
//! Debezium imports the snapshot and reads whole tables. A slot names no publication until it is read, so an exported snapshot is
//! limited to the slot's region whenever some publication is. If the consumer then asks for other rows, its stream is refused.

use super::command::{Create, SnapshotAction};
use crate::plugin::PGOUTPUT;
use catalog::{DatabaseDescriptor, DatabaseRegion};
use planner::parse::ddl::IsolationLevel;
use router::session::ReplicationSession;
use router::session::config::parameter::{ALL_REGIONS, SNAPSHOT_REGION};
use tables::error::{SqlError, SqlResult, SqlState};

/// # Errors
/// 25001: the session's transaction does not allow the action.
pub(super) fn check_transaction(session: &ReplicationSession<'_>, action: SnapshotAction) -> SqlResult<()> {
    let rule = match action {
        SnapshotAction::Export if session.block().is_some() => {
            "'export') must not be called inside a transaction"
        }
        SnapshotAction::Use if session.block() != Some(IsolationLevel::RepeatableRead) => {
            "'use') must be called inside a REPEATABLE READ transaction"
        }
        SnapshotAction::Use if session.has_snapshot() => "'use') must be called before any query",
        _ => return Ok(()),
    };
    Err(SqlError::new(
        SqlState::ACTIVE_SQL_TRANSACTION,
        format!("CREATE_REPLICATION_SLOT ... (SNAPSHOT {rule}"),
    ))
}

/// The region to which the initial copy of a new slot is limited. `setting` is the session's `meridian.snapshot_region`.
///
/// # Errors
/// 42704: the setting names no region of the database.
pub(super) fn region<'d>(
    database: &'d DatabaseDescriptor,
    create: &Create,
    setting: &str,
    router_region: &str,
) -> SqlResult<Option<&'d DatabaseRegion>> {
    match setting {
        ALL_REGIONS => Ok(None),
        "" => {
            let is_regional = create.snapshot == SnapshotAction::Export
                && create.plugin == PGOUTPUT
                && database.publications.iter().any(|publication| publication.region == router_region);
            Ok(database.region(router_region).filter(|_| is_regional))
        }
        name => database.region(name).map(Some).ok_or_else(|| {
            SqlError::new(
                SqlState::UNDEFINED_OBJECT,
                format!("region \"{name}\" of {SNAPSHOT_REGION} does not exist"),
            )
        }),
    }
}
