//! `meridian cell purge` has one cell replace its files, and `meridian cell search` looks for values in a cell's directory.

use crate::remote;
use anstream::{eprintln, println};
use anyhow::Context;
use evidence::printable;
use proto::AdminClient;
use proto::wire::{PurgeOrders, PurgeRequest};
use runtime::{PhysicalClock, SystemClock};
use std::path::Path;
use std::time::Duration;

const ASK_EVERY: Duration = Duration::from_millis(250);
const ANSWER_WAIT: Duration = Duration::from_secs(10);
/// Status 1 is any other error, and 2 a wrong command line.
const EXIT_FOUND: i32 = 3;
/// Every cell's directory has these.
const STORE_FOLDERS: [&str; 2] = ["state", "log"];

/// Waits until the cell has replaced its files. Ctrl-C ends only the waiting.
///
/// # Errors
/// The cell does not answer, or names an obstacle.
pub async fn purge(address: &str, certs: &Path) -> anyhow::Result<()> {
    let (dialer, _) = remote::dialer(certs)?;
    let mut client = AdminClient::connect(&dialer, address, ANSWER_WAIT).await?;
    let store_id = client.status().await?.store_id;
    let request = PurgeRequest {
        store_id,
        // Without domiciles the horizon only tells this purge from earlier ones.
        horizon_ns: SystemClock.wall_ns(),
        orders: Some(PurgeOrders { may_clean: true, ..Default::default() }),
        ..Default::default()
    };

    let mut shown = Vec::new();
    loop {
        let reply =
            client.purge(request.clone()).await.context("the purge has not finished; run it again")?;
        if reply.cleaned_at_ns > 0 {
            println!("cell {store_id} has replaced its files");
            return Ok(());
        }
        anyhow::ensure!(
            reply.obstacles.is_empty(),
            "cell {store_id}: {}",
            printable(&reply.obstacles.join("; "))
        );

        if reply.waiting_for != shown {
            shown = reply.waiting_for;
            shown.iter().for_each(|wait| eprintln!("cell {store_id}: waiting for {}", printable(wait)));
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
}

/// Prints each text with each file that holds it, and ends the process if there is one.
///
/// # Errors
/// The directory holds no store, or a file cannot be read.
pub fn search(store: &Path, texts: &[String]) -> anyhow::Result<()> {
    // A wrong path, or a volume that is not mounted, must not pass for a clean cell.
    anyhow::ensure!(
        STORE_FOLDERS.iter().all(|folder| store.join(folder).is_dir()),
        "{} holds no store; give the directory that the cell has as --store",
        store.display()
    );

    let needles: Vec<&[u8]> = texts.iter().map(String::as_bytes).collect();
    let found = cell::audit::search_bytes(store, &needles).context("the search has not finished")?;
    for (needle, path) in &found {
        println!("{}\t{}", printable(&texts[*needle]), printable(&path.display().to_string()));
    }

    if !found.is_empty() {
        std::process::exit(EXIT_FOUND);
    }
    eprintln!("no file holds any of the texts");
    Ok(())
}
