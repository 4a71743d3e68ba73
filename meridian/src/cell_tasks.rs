//! `meridian cell list|compare|drain|decommission|pin|unpin|password|access|purge|search|replicas|repair`: what people do to cells that run. The cells answer; the tool asks them.

use crate::progress::{self, Step};
use crate::{compare_task, purge_task, remote, repair_task};
use anstream::println;
use anyhow::Context;
use clap::{Args, Subcommand};
use parking_lot::Mutex;
use proto::{AdminClient, wire};
use std::path::PathBuf;
use std::time::Duration;

/// Between two questions how much is left.
const ASK_EVERY: Duration = Duration::from_secs(1);
/// For a cell to read registry and ranges.
const ANSWER: Duration = Duration::from_secs(35);

#[derive(Subcommand)]
pub enum AccessTask {
    /// Removes meridian.hba and prints it, so that every role logs in with its password again
    Reset {
        #[command(flatten)]
        cluster: Cluster,
    },
}

#[derive(Subcommand)]
pub enum Task {
    /// Shows the cells, how well the ranges are, and which cell may stop now
    List {
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Compares the data of each range's replicas; exits with 3 if they differ, and with 4 if some could not be compared
    Compare {
        /// Only the range with this number, as SHOW RANGES shows it
        #[arg(long)]
        range: Option<u64>,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Stops one cell as SIGTERM does: its leases go to others first
    Drain {
        /// host:port of the cell
        address: String,
        /// Directory with ca.crt, node.crt and node.key of an admin
        #[arg(long)]
        certs: PathBuf,
    },
    /// Moves all replicas of a cell to others, so that it can be stopped for good
    Decommission {
        /// The cell's number, as meridian_catalog.cells shows it
        store: u64,
        #[command(flatten)]
        cluster: Cluster,
        /// Takes it back: the cell gets replicas again
        #[arg(long)]
        cancel: bool,
        /// Says what would move, and changes nothing
        #[arg(long, conflicts_with = "cancel")]
        dry_run: bool,
        /// Prints that plan as JSON
        #[arg(long, requires = "dry_run")]
        json: bool,
    },
    /// Keeps the lease of a range in one cell, as long as that cell is a live voter in the range's home region
    Pin {
        /// The cell's number, as meridian_catalog.cells shows it
        store: u64,
        /// The range's number, as SHOW RANGES shows it
        #[arg(long)]
        range: u64,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Leaves the lease of a range to the placement driver again
    Unpin {
        /// The range's number, as SHOW RANGES shows it
        #[arg(long)]
        range: u64,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Gives a role a new password, for whoever has lost it and still has an admin's certificate
    Password {
        /// The role, such as root
        role: String,
        /// File whose first line is the new password
        #[arg(long)]
        password_file: PathBuf,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Changes the login rules without logging in
    #[command(subcommand)]
    Access(AccessTask),
    /// Has one cell replace all files of its log and store, which removes the remains of replicas that it no longer has
    Purge {
        /// host:port of the cell
        address: String,
        /// Directory with ca.crt, node.crt and node.key of an admin
        #[arg(long)]
        certs: PathBuf,
    },
    /// Lists the files of a cell that hold a text, also in compressed form; exits with 3 if there are any
    Search {
        /// The texts, each exactly as it was stored
        #[arg(value_name = "TEXT", required = true)]
        texts: Vec<String>,
        /// The cell's directory; stop the cell first, or a text that moves to a new file may be missed
        #[arg(long)]
        store: PathBuf,
    },
    /// Brings back ranges whose majority was on cells that are gone for good; shows first what it would do
    Repair(repair_task::Options),
    /// Lists, exports or discards the replicas that a cell has quarantined
    #[command(subcommand)]
    Quarantine(crate::quarantine::Task),
    /// Sets how many replicas each range has, from now on
    Replicas {
        /// 3 survive the loss of one cell, 5 of two; 6 also keep every commit when three are lost
        count: u32,
        #[command(flatten)]
        cluster: Cluster,
    },
}

/// How to reach a cluster.
#[derive(Args)]
pub struct Cluster {
    /// Addresses of some cells, separated by commas
    #[arg(long, value_delimiter = ',', required = true)]
    join: Vec<String>,
    /// Directory with ca.crt, node.crt and node.key of an admin
    #[arg(long)]
    certs: PathBuf,
}

impl Cluster {
    /// Connects to the first cell that answers.
    ///
    /// # Errors
    /// None does, or the certificates do not read.
    pub async fn connect(&self) -> anyhow::Result<AdminClient> {
        self.connect_for(ANSWER).await
    }

    async fn connect_for(&self, call_time_max: Duration) -> anyhow::Result<AdminClient> {
        let (dialer, _) = remote::dialer(&self.certs)?;
        for address in remote::resolve(&self.join).await {
            match AdminClient::connect(&dialer, &address, call_time_max).await {
                Ok(client) => return Ok(client),
                Err(error) => tracing::info!(address, %error, "the cell does not answer"),
            }
        }
        anyhow::bail!("no cell of --join {} answers", self.join.join(","))
    }
}

/// Does one task.
///
/// # Errors
/// No cell answers, or it refuses: the text says why.
pub async fn run(task: Task) -> anyhow::Result<()> {
    match task {
        Task::List { cluster } => list(&cluster).await,
        Task::Compare { range, cluster } => {
            let client = cluster.connect_for(cell::node::COMPARISON_TIME_MAX + 2 * ANSWER).await?;
            compare_task::run(client, range).await
        }
        Task::Drain { address, certs } => {
            let (dialer, _) = remote::dialer(&certs)?;
            AdminClient::connect(&dialer, &address, ANSWER).await?.drain().await?;
            println!("the cell at {address} gives its leases away and ends");
            Ok(())
        }
        Task::Decommission { store, cluster, dry_run: true, json, .. } => {
            let request = wire::PlanDecommissionRequest { store_id: store };
            let plan = cluster.connect().await?.plan_decommission(request).await?;
            println!("{}", if json { plan.json } else { plan.lines.join("\n") });
            anyhow::ensure!(!plan.is_refused, "the decommission of cell {store} would be refused");
            Ok(())
        }
        Task::Decommission { store, cluster, cancel, .. } => decommission(store, &cluster, cancel).await,
        Task::Pin { store, range, cluster } => {
            let request = wire::PinLeaseRequest { range_id: range, store_id: Some(store) };
            cluster.connect().await?.pin_lease(request).await?;
            println!("the lease of range {range} goes to cell {store} while the range is in use");
            Ok(())
        }
        Task::Unpin { range, cluster } => {
            cluster
                .connect()
                .await?
                .pin_lease(wire::PinLeaseRequest { range_id: range, store_id: None })
                .await?;
            println!("the lease of range {range} is not pinned");
            Ok(())
        }
        Task::Password { role, password_file, cluster } => {
            let password = remote::password(&password_file)?;
            let request = wire::SetPasswordRequest { role: role.clone(), password };
            cluster.connect().await?.set_password(request).await?;
            println!("{role} has a new password");
            Ok(())
        }
        Task::Access(AccessTask::Reset { cluster }) => {
            match cluster.connect().await?.reset_access().await?.removed_rules {
                Some(rules) => {
                    println!("# These rules were removed. Every role logs in with its password now.\n{rules}")
                }
                None => println!("there are no login rules"),
            }
            Ok(())
        }
        Task::Purge { address, certs } => purge_task::purge(&address, &certs).await,
        Task::Search { texts, store } => {
            tokio::task::spawn_blocking(move || purge_task::search(&store, &texts)).await?
        }
        Task::Repair(options) => repair_task::run(options).await,
        Task::Quarantine(task) => crate::quarantine::run(task).await,
        Task::Replicas { count, cluster } => {
            cluster.connect().await?.configure(wire::ConfigureRequest { voters: count }).await?;
            println!("ranges get {count} replicas each");
            Ok(())
        }
    }
}

async fn list(cluster: &Cluster) -> anyhow::Result<()> {
    let overview = cluster.connect().await?.overview().await?;
    println!(
        "{:<6} {:<15} {:>8} {:>7}  {:<15} {:<20} ADDRESS",
        "CELL", "STATE", "REPLICAS", "LEASES", "REGION", "ZONE"
    );
    for c in &overview.cells {
        let (region, zone) = (&c.region, &c.zone);
        println!(
            "{:<6} {:<15} {:>8} {:>7}  {region:<15} {zone:<20} {}",
            c.store_id, c.state, c.replicas, c.leases, c.address
        );
    }
    println!(
        "{} ranges, {} under-replicated, {} unavailable",
        overview.ranges, overview.under_replicated, overview.unavailable
    );
    for c in overview.cells.iter().filter(|c| !c.why_not_stop.is_empty()) {
        println!("cell {} may not stop now: {}", c.store_id, c.why_not_stop);
    }
    Ok(())
}

/// Waits until the cell holds nothing. Ctrl-C ends only the waiting.
async fn decommission(store_id: u64, cluster: &Cluster, cancel: bool) -> anyhow::Result<()> {
    let mut client = cluster.connect().await.context("nothing was changed")?;
    if cancel {
        client.decommission(wire::DecommissionRequest { store_id, cancel }).await?;
        println!("cell {store_id} stays");
        return Ok(());
    }

    if progress::is_drawn() {
        let shown = Mutex::new(Step { text: format!("cell {store_id}: asking"), count: None });
        let emptied = until_empty(&mut client, store_id, |step| *shown.lock() = step);
        progress::of(|| shown.lock().clone(), emptied).await?;
    } else {
        until_empty(&mut client, store_id, |step| println!("{}", step.text)).await?;
    }
    println!(
        "cell {store_id} holds nothing any more: stop it and remove its directory, unless a new cell has taken its place"
    );
    Ok(())
}

/// Decommissions a cell, and tells of each change in what is left.
async fn until_empty(client: &mut AdminClient, store_id: u64, tell: impl Fn(Step)) -> anyhow::Result<()> {
    let (mut said, mut most) = (wire::DecommissionReply::default(), 0);
    loop {
        let reply = client.decommission(wire::DecommissionRequest { store_id, cancel: false }).await?;
        let left = reply.replicas_left;
        if left == 0 {
            return Ok(());
        }

        most = left.max(most);
        if reply != said {
            let separator = if reply.progress.is_empty() { "" } else { "; " };
            let text = format!("cell {store_id}: {left} replicas to go{separator}{}", reply.progress);
            tell(Step { text, count: Some((most - left, most)) });
            said = reply;
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
}
