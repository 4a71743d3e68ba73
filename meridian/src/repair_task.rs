//! `meridian cell repair`: shows what `control::repair` would do, and does it if told so.

use crate::{progress, remote};
use anstream::println;
use anyhow::Context;
use async_trait::async_trait;
use clap::Args;
use control::repair::{Cells, Loss, Plan, RangeRepair, Remedies, Repair, Verdict};
use kv::{DomicileId, RangeId, StoreId};
use proto::{AdminClient, Dialer, admin::AdminError, wire};
use std::path::PathBuf;
use std::time::Duration;

/// For a cell to survey or revive all its ranges.
const ANSWER: Duration = Duration::from_secs(120);
/// A cell that is only busy must not pass for one that is gone.
const DIALS_MAX: u32 = 4;
/// Ranges that are shown one by one.
const SHOWN_MAX: usize = 50;

#[derive(Args)]
pub struct Options {
    /// The numbers of the cells that are gone for good, separated by commas; they can never come back
    #[arg(long, value_delimiter = ',')]
    lost: Vec<u64>,
    /// Carries the repair out; without it, it is only shown
    #[arg(long)]
    yes: bool,
    /// Also if acknowledged commits may be lost
    #[arg(long)]
    accept_loss: bool,
    /// Skips the commands that stop every replica of their range; their writes are lost
    #[arg(long)]
    skip_failed_commands: bool,
    /// Replaces the ranges that have no replica left by empty ones
    #[arg(long)]
    recreate_ranges: bool,
    /// Deletes the stopped and quarantined replicas of these ranges, separated by commas, unless the range has a majority
    #[arg(long, value_delimiter = ',', value_name = "RANGES")]
    discard_stopped: Vec<u64>,
    /// Addresses of some surviving cells, separated by commas
    #[arg(long, value_delimiter = ',', required = true)]
    join: Vec<String>,
    /// Directory with ca.crt, node.crt and node.key of an admin
    #[arg(long)]
    certs: PathBuf,
}

struct Dialed(Dialer);

#[async_trait]
impl Cells for Dialed {
    async fn ask(
        &self,
        address: &str,
        request: wire::RepairRequest,
    ) -> Result<wire::RepairReply, AdminError> {
        let mut connected = AdminClient::connect(&self.0, address, ANSWER).await;
        for _ in 1..DIALS_MAX {
            if connected.is_err() {
                connected = AdminClient::connect(&self.0, address, ANSWER).await;
            }
        }
        connected?.repair(request).await
    }
}

/// # Errors
/// The repair is refused or was interrupted; the text says which.
pub async fn run(options: Options) -> anyhow::Result<()> {
    let cells = Dialed(remote::dialer(&options.certs)?.0);
    let (join, lost) =
        (remote::resolve(&options.join).await, options.lost.iter().copied().map(StoreId).collect());
    let repair = progress::during("looking for the surviving cells", Repair::find(&cells, &join, lost)).await;
    let repair = repair.context("nothing was changed")?.with_remedies(Remedies {
        skip_failed_commands: options.skip_failed_commands,
        recreate_ranges: options.recreate_ranges,
        discard_stopped: options.discard_stopped.iter().copied().map(RangeId).collect(),
    });
    let plan = progress::during("asking them about their ranges", repair.plan())
        .await
        .context("nothing was changed")?;
    show(&plan);

    if !options.yes {
        let flags = if plan.may_lose_commits() { "--yes --accept-loss" } else { "--yes" };
        println!("nothing was changed; {flags} carries this out, and refuses the lost cells for good");
        return Ok(());
    }
    let loss = if options.accept_loss { Loss::Accepted } else { Loss::Refused };
    plan.check(loss).context("nothing was changed")?;

    let left = progress::during("repairing the ranges", repair.carry_out(&plan, loss)).await;
    let left = left.context("the repair is not complete, and must be run again")?;
    for range in &left {
        println!("{}", describe(&plan, range));
    }
    anyhow::ensure!(
        left.is_empty(),
        "{} ranges have no majority yet; run it again when those replicas run",
        left.len()
    );

    if options.recreate_ranges || !plan.failed_commands.is_empty() {
        let rest = Repair::find(&cells, &join, Default::default()).await?.plan().await?;
        show_unavailable(&rest);
        anyhow::ensure!(
            rest.failed_commands.is_empty(),
            "failed commands remain; run it with --skip-failed-commands"
        );
        anyhow::ensure!(
            !options.recreate_ranges || rest.uncovered.is_empty(),
            "some ranges were not recreated; discard their stopped replicas, or start a cell in a region that may store them"
        );
    }
    println!(
        "repaired: the lost cells are refused for good, and the ranges get new replicas where there are cells for them"
    );
    Ok(())
}

fn show(plan: &Plan) {
    println!("{} ranges have no majority", plan.ranges.len());
    for range in plan.ranges.iter().take(SHOWN_MAX) {
        println!("  {}", describe(plan, range));
    }
    if plan.ranges.len() > SHOWN_MAX {
        println!("  and {} more", plan.ranges.len() - SHOWN_MAX);
    }

    for range in &plan.remedies.discard_stopped {
        println!("range {}: ITS STOPPED AND QUARANTINED REPLICAS ARE DELETED", range.0);
    }
    show_unavailable(plan);

    let mut at_risk = plan.at_risk();
    at_risk.extend(&plan.interrupted);
    for domicile in &at_risk {
        println!("{}: ACKNOWLEDGED COMMITS MAY BE LOST, also a part of a transaction", plan.name(*domicile));
    }
    if !plan.interrupted.is_empty() {
        println!("an earlier repair was interrupted, and no SQL is served until this one has finished");
    } else if !at_risk.is_empty() {
        println!("all cells and routers restart themselves, and serve no SQL until the repair has finished");
    }
    if !at_risk.is_empty() {
        println!("unfinished schema changes and restores are paused; SHOW JOBS lists them afterwards");
    }
    if !plan.may_lose_commits() {
        println!("no acknowledged commit is lost");
    }
}

/// Shows the ranges that new members alone do not bring back, each with its remedy.
fn show_unavailable(plan: &Plan) {
    let remedies = &plan.remedies;
    for command in plan.failed_commands.iter().take(SHOWN_MAX) {
        let (name, index) =
            (plan.name(DomicileId(command.domicile_id)), command.position.unwrap_or_default().index);
        let fate =
            if remedies.skip_failed_commands { "IT IS SKIPPED" } else { "--skip-failed-commands skips it" };
        println!(
            "range {} of {name}: the command at index {index} fails on every replica; {fate}",
            command.range_id
        );
    }

    for RangeId(range) in plan.stalled.iter().take(SHOWN_MAX) {
        println!(
            "range {range} has stopped or quarantined replicas; if restarting their cells does not help, --discard-stopped {range} deletes them"
        );
    }

    for domicile in &plan.uncovered {
        let fate = match remedies.recreate_ranges {
            true => "their ranges are recreated empty",
            false => "stay unavailable; --recreate-ranges replaces their ranges by empty ones",
        };
        println!("{}: SOME OR ALL ROWS HAVE NO COPY LEFT, and {fate}", plan.name(*domicile));
    }
}

fn describe(plan: &Plan, repair: &RangeRepair) -> String {
    let list = |stores: Vec<u64>| stores.iter().map(u64::to_string).collect::<Vec<_>>().join(",");
    let what = match &repair.verdict {
        Verdict::Revive { store, revival, .. } => {
            let voters = revival.members.iter().filter(|member| member.votes).map(|member| member.store_id);
            format!(
                "goes on from the log of cell {}, with voters in cells {}",
                store.0,
                list(voters.collect())
            )
        }
        Verdict::Leave { waits_for } => {
            let stores = list(waits_for.iter().map(|store| store.0).collect());
            format!(
                "is left as it is: its replicas in cells {stores} do not run, and may again; restart these cells"
            )
        }
    };
    format!("range {} of {} {what}", repair.range.0, plan.name(repair.domicile))
}
