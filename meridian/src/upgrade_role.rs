//! `meridian upgrade status|finish`: shows how far a rolling upgrade is, and ends it.

use crate::cell_tasks::Cluster;
use clap::{Args, Subcommand};
use proto::{AdminClient, wire};

#[derive(Args)]
pub struct Options {
    #[command(subcommand)]
    task: Task,
}

#[derive(Subcommand)]
enum Task {
    /// Shows the cluster's version, and what keeps an upgrade from being finished
    Status(Cluster),
    /// Allows the new release's features. Afterwards the previous release cannot run in this cluster any more
    Finish(Cluster),
}

/// Does one task.
///
/// # Errors
/// No cell answers, or the upgrade cannot be finished yet: the text says why.
pub async fn run(options: Options) -> anyhow::Result<()> {
    let (Task::Status(cluster) | Task::Finish(cluster)) = &options.task;
    let mut cell = cluster.connect().await?;
    let mut upgrade = status(&mut cell).await?;

    if matches!(options.task, Task::Finish(_)) {
        let obstacles = upgrade.obstacles.join("; ");
        anyhow::ensure!(obstacles.is_empty(), "the upgrade cannot be finished yet: {obstacles}");
        cell.finish_upgrade().await?;
        upgrade = status(&mut cell).await?;
    }

    println!("the cluster is at version {}", upgrade.version);
    for obstacle in &upgrade.obstacles {
        println!("{obstacle}");
    }
    if upgrade.obstacles.is_empty() && !upgrade.pending_version.is_empty() {
        println!("`meridian upgrade finish` raises it to {}", upgrade.pending_version);
    }
    Ok(())
}

async fn status(cell: &mut AdminClient) -> anyhow::Result<wire::UpgradeStatus> {
    if let Some(upgrade) = cell.overview().await?.upgrade {
        return Ok(upgrade);
    }

    // A cell of 0.1 reports nothing about upgrades, and is an obstacle itself.
    let old = cell.status().await?;
    let pending_version = catalog::ClusterVersion::CURRENT.to_string();
    let obstacle = format!(
        "cell {} at {} runs {}: restart it with {pending_version}",
        old.store_id, old.address, old.version
    );
    Ok(wire::UpgradeStatus { version: old.cluster_version, pending_version, obstacles: vec![obstacle] })
}
