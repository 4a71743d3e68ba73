//! The snapshot of a new slot, in which a consumer makes its initial copy.
//!
//! The copy must have the rows that the stream will have. PostgreSQL's subscribers apply a publication's region as a row filter, but
//! Debezium imports the snapshot and reads whole tables. A slot names no publication until it is read, so an exported snapshot is
//! limited to the slot's region or super region whenever some publication is. If the consumer then asks for other rows, its stream is refused.

use super::command::{Create, SnapshotAction};
use crate::plugin::PGOUTPUT;
use catalog::DatabaseDescriptor;
use kv::DomicileId;
use planner::parse::ddl::IsolationLevel;
use router::session::config::parameter::{ALL_REGIONS, SNAPSHOT_REGION};
use router::session::{ReplicationSession, SnapshotLimit};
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

/// The region or super region to which the initial copy of a new slot is limited. `setting` is the session's `meridian.snapshot_region`.
///
/// # Errors
/// 42704: the setting names neither.
pub(super) fn region(
    database: &DatabaseDescriptor,
    create: &Create,
    setting: &str,
    router_region: &str,
) -> SqlResult<Option<(String, SnapshotLimit)>> {
    let name = match setting {
        ALL_REGIONS => None,
        "" if create.snapshot == SnapshotAction::Export && create.plugin == PGOUTPUT => {
            let enclosing = database.super_region_of(router_region).map(|own| own.name.as_str());
            [Some(router_region), enclosing].into_iter().flatten().find(|name| {
                database.regions_named(name).iter().any(|region| region == router_region)
                    && database.publications.iter().any(|publication| publication.region == *name)
            })
        }
        "" => None,
        name => Some(name),
    };
    let Some(name) = name else { return Ok(None) };

    let member = database.region(database.home_named(name)).ok_or_else(|| {
        SqlError::new(
            SqlState::UNDEFINED_OBJECT,
            format!("region \"{name}\" of {SNAPSHOT_REGION} does not exist"),
        )
    })?;
    let limit = if member.name == name { SnapshotLimit::Region } else { SnapshotLimit::SuperRegion };
    Ok(Some((name.to_owned(), limit(DomicileId(member.domicile_id)))))
}
