//! `pg_export_snapshot` and SET TRANSACTION SNAPSHOT.
//!
//! A snapshot's name is a database and a timestamp, and a transaction that imports it reads AS OF SYSTEM TIME. So nothing is stored, any
//! router can import it, and it stays valid for as long as old versions do.

use crate::session::Session;
use crate::session::config::parameter::SNAPSHOT_REGION;
use crate::session::shared::SessionShared;
use catalog::rights::Need;
use datum::{Datum, DatumError};
use kv::{DomicileId, Timestamp};
use std::fmt;
use tables::error::{Retry, SqlError, SqlResult, SqlState};
use txn::Isolation;

/// Written as groups of hexadecimal digits, as PostgreSQL's names are.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct SnapshotName {
    pub database_id: u32,
    pub at: Timestamp,
    pub region: Option<SnapshotLimit>,
}

/// The rows to which the snapshot of a replication slot is limited.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum SnapshotLimit {
    /// Those of the region with this domicile.
    Region(DomicileId),
    /// Those of that region's super region.
    SuperRegion(DomicileId),
}

impl fmt::Display for SnapshotName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:08X}-{:016X}-{:X}", self.database_id, self.at.wall_ns, self.at.logical)?;
        match self.region {
            None => Ok(()),
            Some(SnapshotLimit::Region(domicile)) => write!(f, "-{:08X}", domicile.0),
            Some(SnapshotLimit::SuperRegion(domicile)) => write!(f, "-{:08X}-1", domicile.0),
        }
    }
}

fn name_of(database_id: u32, at: Timestamp) -> String {
    SnapshotName { database_id, at, region: None }.to_string()
}

fn parse(name: &str) -> Option<SnapshotName> {
    let mut groups = name.split('-').map(|group| u64::from_str_radix(group, 16).ok());
    let database_id = u32::try_from(groups.next()??).ok()?;
    let at = Timestamp::new(groups.next()??, u32::try_from(groups.next()??).ok()?);
    let domicile = groups.next().and_then(|id| Some(DomicileId(id?.try_into().ok()?)));
    let region = domicile.map(if groups.next().is_some() {
        SnapshotLimit::SuperRegion
    } else {
        SnapshotLimit::Region
    });
    let parsed = SnapshotName { database_id, at, region };
    (at.wall_ns > 0 && parsed.to_string() == name).then_some(parsed)
}

impl SessionShared {
    /// Evaluation cannot wait, so the first call of a statement asks the session for `settle_snapshot`.
    pub(crate) fn export_snapshot(&self) -> Result<Datum, DatumError> {
        let at = self.settings.lock().exported.ok_or(DatumError::SnapshotWanted)?;
        Ok(Datum::text(name_of(self.catalog().database_id, at)))
    }
}

impl Session {
    /// Finds the timestamp that the running statement exports. It lies above every commit that was acknowledged before the snapshot was
    /// taken, which costs the maximum clock offset once.
    ///
    /// # Errors
    /// 40001, which asks for another attempt.
    pub(crate) async fn settle_snapshot(&mut self) -> SqlResult<()> {
        let snapshot = self.shared.catalog().snapshot.clone();

        // A long read keeps this catalog, and would miss a table that was made through another router a moment ago.
        let is_first = self.attempt == 1 && self.txn.statements == 0 && !self.has_savepoints();
        if is_first
            && self.is_long_read()
            && self.services.catalog.refresh().await?.version != snapshot.version
        {
            let error = SqlError::new(SqlState::SERIALIZATION_FAILURE, "the schema has changed");
            return Err(error.with_retry(Retry::NewCatalog));
        }

        self.use_catalog(&snapshot).await?;
        let reader = self.transaction().at_snapshot(self.txn.reading.since);
        let at = reader.settle_reads().await?;
        self.shared.settings.lock().exported = Some(at);
        Ok(())
    }

    /// Has the open block read what the exporter of a snapshot has seen of other transactions. It cannot write afterwards.
    ///
    /// # Errors
    /// 25001, 0A000, 22023, each where PostgreSQL has it.
    pub(crate) async fn import_snapshot(&mut self, name: &str) -> SqlResult<()> {
        if self.txn.txn.is_some() || self.txn.as_of.is_some() {
            let text = "SET TRANSACTION SNAPSHOT must be called before any query";
            return Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, text));
        }
        if self.isolation() == Isolation::ReadCommitted {
            return Err(SqlError::unsupported(
                "a snapshot-importing transaction must have isolation level SERIALIZABLE or REPEATABLE READ",
            ));
        }

        let clock = self.shared.clock.clone();
        let latest = clock.uncertainty_limit(clock.now());
        let invalid = || {
            SqlError::new(
                SqlState::INVALID_PARAMETER_VALUE,
                format!("invalid snapshot identifier: \"{name}\""),
            )
        };
        let SnapshotName { database_id, at, region } =
            parse(name).filter(|parsed| parsed.at.wall_ns <= latest.wall_ns).ok_or_else(invalid)?;
        if database_id != self.database_id {
            return Err(SqlError::unsupported("cannot import a snapshot from a different database"));
        }

        // The router's catalog stands for any later time, so it must not be older than the snapshot.
        clock.reach(at).await;
        let catalog = self.services.catalog.refresh().await?;
        if let Some(limit) = region {
            // Anybody can make up a name, and could hide rows from row-security policies and security-definer functions.
            if catalog.may(self.user_id, Need::Replication).is_err() {
                let text = "must be superuser or replication role to import the snapshot of one region";
                return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text));
            }
            let region = catalog.database_by_id(database_id).and_then(|own| match limit {
                SnapshotLimit::Region(domicile) => own.region_of(domicile),
                SnapshotLimit::SuperRegion(domicile) => {
                    Some(own.super_region_of(own.region_of(domicile)?)?.name.as_str())
                }
            });
            let region = region.ok_or_else(invalid)?.to_owned();
            self.shared.settings.lock().set_checked(SNAPSHOT_REGION, Some(region), true);
        }

        self.txn.read_only_before_import = Some(self.txn.read_only);
        self.read_at(super::as_of::ReadTime::At(at), at);
        self.set_read_only(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_exact_name_of_a_snapshot_is_read() {
        let at = Timestamp::new(1_798_686_457_123_456_789, 26);
        let name = name_of(16_384, at);
        let whole = SnapshotName { database_id: 16_384, at, region: None };
        assert_eq!(parse(&name), Some(whole));
        for limit in [SnapshotLimit::Region(DomicileId(7)), SnapshotLimit::SuperRegion(DomicileId(7))] {
            let regional = SnapshotName { region: Some(limit), ..whole };
            assert_eq!(parse(&regional.to_string()), Some(regional));
        }

        let others =
            [name.to_lowercase(), format!("{name}-1"), format!("+{name}"), name_of(1, Timestamp::ZERO)];
        for other in others.iter().map(String::as_str).chain(["", "--", "00000003-0000001B-1", &name[..25]]) {
            assert_eq!(parse(other), None, "{other}");
        }
    }
}
