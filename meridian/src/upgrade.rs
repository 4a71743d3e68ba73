//! Finishes a rolling upgrade: shuts the previous release out, and only then allows what it would misread.
//!
//! ```text
//! check   every cell runs this release, and no cell has a stream from an older router
//! decide  the cluster's row gets the new version: from here on there is no way back
//! fence   every cell marks its store, ends the streams of older binaries and refuses new ones
//! open    stored literals are settled, and the catalog gets the new version, which allows the new features
//! ```
//! The check only spares users an outage. Safety comes from the fence, which also stops a router that the check could not see. Each
//! step may be repeated, so another call completes one that was interrupted.

use crate::cluster_info::ClusterTables;
use crate::remote;
use crate::traffic::Counted;
use anyhow::Context;
use catalog::ClusterVersion;
use control::registry::{self, ClusterRow};
use control::view::{NEVER, View};
use futures::future::{join_all, try_join_all};
use kv::{CellDescriptor, StoreId};
use proto::{AdminClient, Dialer, wire};
use schema::{cluster_version, raise_cluster_version};
use std::sync::Arc;
use std::time::Duration;
use txn::Db;
use virtual_catalog::Virtuals;

/// After a cell has started, idle routers take up to this long to open a stream to it again.
const ROUTERS_RECONNECT: Duration = Duration::from_secs(7);
/// For a cell to read the cluster's row and sync its store.
const FENCE_TIMEOUT: Duration = Duration::from_secs(15);

/// The cluster's version, and what keeps it from being raised to that of this binary.
///
/// # Errors
/// The system domicile does not answer.
pub async fn status(db: &Db, dialer: &Dialer, view: &View) -> anyhow::Result<wire::UpgradeStatus> {
    let version = cluster_version(db).await?;
    let mut status = wire::UpgradeStatus { version: version.to_string(), ..Default::default() };
    if version < ClusterVersion::CURRENT {
        status.pending_version = ClusterVersion::CURRENT.to_string();
        let asked = members(view).map(|cell| obstacle(dialer, cell));
        status.obstacles = join_all(asked).await.into_iter().flatten().collect();
    }
    Ok(status)
}

/// Raises the cluster's version to that of this binary. The inner error says why nothing was changed.
///
/// # Errors
/// The system domicile or a cell stopped answering; the caller should call again.
pub async fn finish(db: &Db, dialer: &Dialer) -> anyhow::Result<Result<(), String>> {
    if cluster_version(db).await? >= ClusterVersion::CURRENT {
        return Ok(Ok(()));
    }

    let_routers_reconnect(db).await?;
    let view = View::read(db, None, NEVER).await?;
    let obstacles = status(db, dialer, &view).await?.obstacles;
    if !obstacles.is_empty() {
        return Ok(Err(format!("the upgrade cannot be finished yet: {}", obstacles.join("; "))));
    }

    let version = ClusterVersion::CURRENT;
    registry::change_cluster(db, |row| ClusterRow { version: version.to_string(), ..row }).await?;

    // A cell may have joined since the check.
    let view = View::read(db, None, NEVER).await?;
    try_join_all(members(&view).map(|cell| fence(dialer, cell))).await?;

    open_catalog(db).await?;
    tracing::info!(%version, "the upgrade is finished");
    Ok(Ok(()))
}

/// Brings the catalog to the version of this binary. The caller makes sure that no older binary can reach the cluster any more.
///
/// # Errors
/// The system domicile cannot be written; it is safe to call again.
pub async fn open_catalog(db: &Db) -> anyhow::Result<()> {
    let cluster = ClusterTables {
        db: db.clone(),
        local: None,
        traffic: Counted::Here(Default::default()),
        groups: Default::default(),
    };
    schema::settle_earlier_literals(db, Arc::new(Virtuals::new(Arc::new(cluster)))).await?;
    Ok(raise_cluster_version(db).await?)
}

async fn let_routers_reconnect(db: &Db) -> anyhow::Result<()> {
    let last_start_ms = registry::cells(db).await?.iter().map(|cell| cell.epoch).max().unwrap_or(0);
    let now = Duration::from_nanos(db.clock().now().to_timestamp().wall_ns);
    let since_last_start = now.saturating_sub(Duration::from_millis(last_start_ms));
    tokio::time::sleep(ROUTERS_RECONNECT.saturating_sub(since_last_start)).await;
    Ok(())
}

/// The cells that must take part: all but those that are out of service and known to hold nothing.
fn members(view: &View) -> impl Iterator<Item = &CellDescriptor> {
    view.descriptors.iter().filter(|cell| {
        let is_empty = view.is_empty(StoreId(cell.store_id));
        !(is_empty && view.state(cell) == "silent")
    })
}

/// Asks a cell for its version and those of its routers.
async fn obstacle(dialer: &Dialer, cell: &CellDescriptor) -> Option<String> {
    let asked = async { AdminClient::connect(dialer, &cell.address, remote::ASK).await?.status().await };
    let answer = tokio::time::timeout(remote::ASK, asked).await.ok().and_then(Result::ok);
    judge(cell, answer.as_ref())
}

fn judge(cell: &CellDescriptor, answer: Option<&wire::StatusReply>) -> Option<String> {
    let wanted = ClusterVersion::CURRENT;
    let is_old = |version: &str| ClusterVersion::parse(version).is_none_or(|version| version < wanted);
    let name = format!("cell {} at {}", cell.store_id, cell.address);

    let Some(status) = answer.filter(|status| status.store_id == cell.store_id) else {
        return Some(format!("{name} does not answer: start it with {wanted}, or decommission it"));
    };
    if is_old(&status.version) {
        return Some(format!("{name} runs {}: restart it with {wanted}", status.version));
    }

    let old = status.router_versions.iter().find(|version| is_old(version))?;
    Some(format!("a router that runs {old} is connected to {name}: restart the router with {wanted}"))
}

async fn fence(dialer: &Dialer, cell: &CellDescriptor) -> anyhow::Result<()> {
    let told =
        async { AdminClient::connect(dialer, &cell.address, FENCE_TIMEOUT).await?.adopt_version().await };
    told.await.with_context(|| {
        format!(
            "the upgrade is half finished: see that cell {} at {} runs {}, and finish it again",
            cell.store_id,
            cell.address,
            ClusterVersion::CURRENT
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_catalog_knows_the_version_of_the_binary() {
        assert_eq!(ClusterVersion::parse(registry::binary_version()), Some(ClusterVersion::CURRENT));
    }

    #[test]
    fn old_cells_old_routers_and_missing_cells_hold_the_upgrade_up() {
        let cell = CellDescriptor { store_id: 2, address: "b:1".to_owned(), ..Default::default() };
        let answer = |store_id, version: &str, router: &str| wire::StatusReply {
            store_id,
            version: version.to_owned(),
            router_versions: vec![router.to_owned()],
            ..Default::default()
        };
        let why = |answer| judge(&cell, Some(&answer)).unwrap();
        let new = registry::binary_version();

        assert_eq!(judge(&cell, Some(&answer(2, new, new))), None);
        assert!(why(answer(2, "0.1.0", new)).starts_with("cell 2 at b:1 runs 0.1.0"));
        assert!(why(answer(2, new, "0.1.0")).starts_with("a router that runs 0.1.0"));
        assert!(why(answer(7, new, new)).contains("does not answer"), "another store has its address");
        assert!(judge(&cell, None).unwrap().contains("does not answer"));
    }
}
