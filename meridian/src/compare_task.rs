//! `meridian cell compare`: has the replicas of all ranges compared, and reports the result in its exit status.

use anstream::{eprintln, println};
use cell::node::describe_comparison;
use proto::{AdminClient, wire};

/// Status 1 is any other error, and 2 a wrong command line.
const EXIT_DIFFERENT: i32 = 3;
const EXIT_INCOMPLETE: i32 = 4;

#[derive(Default)]
struct Tally {
    equal: usize,
    different: usize,
    incomplete: usize,
    silent_domiciles: Vec<String>,
}

/// Ends the process unless all replicas agree.
///
/// # Errors
/// The cell does not answer, or the range does not exist.
pub async fn run(client: AdminClient, range_id: Option<u64>) -> anyhow::Result<()> {
    let mut tally = Tally::default();
    match compare_all(client, range_id, &mut tally).await {
        // A later error must not hide a difference.
        Err(error) if tally.different > 0 => eprintln!("meridian: {error:#}"),
        other => other?,
    }

    let Tally { equal, different, incomplete, silent_domiciles } = tally;
    for name in &silent_domiciles {
        println!("the ranges of {name} were not compared: no cell that knows them answers");
    }
    println!("ranges: {equal} agree, {different} differ, {incomplete} not fully compared");
    if different > 0 {
        eprintln!(
            "meridian: replicas differ; see \"Replicas that differ\" in docs/operations/troubleshooting.md"
        );
        std::process::exit(EXIT_DIFFERENT);
    }
    if incomplete > 0 || !silent_domiciles.is_empty() {
        eprintln!("meridian: the comparison is incomplete; repeat it when all cells are ready");
        std::process::exit(EXIT_INCOMPLETE);
    }
    Ok(())
}

async fn compare_all(
    mut client: AdminClient,
    range_id: Option<u64>,
    tally: &mut Tally,
) -> anyhow::Result<()> {
    let mut request = wire::CompareRequest { range_id, done_range_ids: Vec::new() };
    loop {
        let reply = client.compare(request.clone()).await?;
        for result in &reply.ranges {
            request.done_range_ids.push(result.range_id);
            if result.groups.len() > 1 {
                tally.different += 1;
            } else if result.omissions.is_empty() {
                tally.equal += 1;
                continue;
            } else {
                tally.incomplete += 1;
            }
            println!("{}", describe_comparison(result));
        }

        tally.silent_domiciles = reply.silent_domiciles;
        if reply.ranges_left == 0 {
            anyhow::ensure!(!request.done_range_ids.is_empty(), "no such range was found; see SHOW RANGES");
            return Ok(());
        }
        eprintln!("{} ranges done, {} to go", request.done_range_ids.len(), reply.ranges_left);
    }
}
