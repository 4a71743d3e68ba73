//! `meridian upgrade status|finish`: shows how far a rolling upgrade is, and ends it.

use crate::cell_tasks::Cluster;
use crate::progress;
use anstream::println;
use catalog::ClusterVersion;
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
        progress::during("finishing the upgrade", cell.finish_upgrade()).await?;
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
    let asked = cell.status().await?;
    let is_current = ClusterVersion::parse(&asked.version) >= Some(ClusterVersion::CURRENT);
    if is_current && let Some(upgrade) = cell.overview().await?.upgrade {
        return Ok(upgrade);
    }

    // An older cell knows nothing of this release, and is an obstacle itself.
    let pending_version = ClusterVersion::CURRENT.to_string();
    let obstacle = format!(
        "cell {} at {} runs {}: restart it with {pending_version}",
        asked.store_id, asked.address, asked.version
    );
    Ok(wire::UpgradeStatus { version: asked.cluster_version, pending_version, obstacles: vec![obstacle] })
}
