//! Counts the work of everyday transactions in one range: calls to the cells, Raft commands, and plans lowered to DataFusion.
//!
//! `cases.sql` has the transactions, and `counts.txt` their counts, which may only fall. On a real clock the counts would depend on the
//! machine, because a transaction that lasts 200 ms stores its locks. In virtual time only messages and disks take time.

mod script;
mod driver;
mod meter;
mod sequences;

use crate::world::{World, simulate};
use driver::Driver;
use meter::Work;
use script::Section;
use sim::wires::Weather;
use std::time::Duration;
use tokio::time::sleep;

const CASES: &str = "tests/schema_it/work_counts/cases.sql";
const COUNTS: &str = "tests/schema_it/work_counts/counts.txt";
const LEVELS: [&str; 3] = ["read committed", "repeatable read", "serializable"];
/// The first run fills caches, and another one may meet a lease transfer or a sequence that stores its counter. The cheapest run counts.
const RUNS: u32 = 4;
/// Virtual time in which the clean-up of a transaction in one range ends.
const CLEAN_UP: Duration = Duration::from_millis(300);
/// The shortest delay that the simulated network has.
const QUICK_NETWORK: Weather = Weather { delay_max_us: 200, lost: 0 };

/// Returns the work of a case at each isolation level.
async fn measure(world: &World, driver: &mut Driver, case: &Section<'_>) -> Vec<Work> {
    let mut by_level = Vec::new();
    for (first_run, level) in (1..).step_by(RUNS as usize).zip(LEVELS) {
        driver.run(&[script::plain(format!("SET default_transaction_isolation = '{level}'"))]).await;

        let mut runs = Vec::new();
        for run in first_run..first_run + RUNS {
            let before = Work::so_far(world);
            let mut tags = Vec::new();
            for pipeline in case.pipelines(run) {
                tags.extend(driver.run(&pipeline).await);
            }
            sleep(CLEAN_UP).await;

            let work = Work::so_far(world).since(before);
            let has_found_rows = tags.iter().all(|tag| !tag.ends_with(" 0"));
            assert!(has_found_rows || work.plans > 0, "{}: a statement finds no row: {tags:?}", case.name);
            runs.push(work);
        }
        by_level.extend(runs.into_iter().reduce(Work::of_either_run));
    }
    by_level
}

/// Compares the work with the case's row of the table, and describes each difference.
fn differences(table: &str, case: &str, by_level: &[Work]) -> Vec<String> {
    let mut rows = table.lines().map(|line| line.split('|').map(str::trim).collect::<Vec<_>>());
    let row = rows.find(|row| row[0] == case).unwrap_or_else(|| panic!("add {case:?} to {COUNTS}"));
    let [_, calls, _least_calls, commands, _least_commands, plans] = row[..] else {
        panic!("the row of {case:?} must have six columns");
    };

    let compare = |column: &str, recorded: &str, count: fn(&Work) -> u64| {
        let recorded: Vec<u64> = recorded.split_whitespace().map(|n| n.parse().unwrap()).collect();
        let counted: Vec<u64> = by_level.iter().map(count).collect();
        let has_risen = counted.iter().zip(&recorded).any(|(counted, recorded)| counted > recorded);
        let remedy = if has_risen { "a count must not rise" } else { "record the lower counts" };
        (counted != recorded).then(|| format!("{case}: {column} are {counted:?}, not {recorded:?}; {remedy}"))
    };
    let found = [
        compare("calls", calls, |work| work.calls),
        compare("commands", commands, |work| work.commands),
        compare("plans", plans, |work| work.plans),
    ];
    found.into_iter().flatten().collect()
}

async fn compare_all_cases(world: &World) -> Vec<String> {
    let [text, table] = [CASES, COUNTS].map(|path| std::fs::read_to_string(path).unwrap());
    let sections = script::parse(&text);
    let (schema, cases) = sections.split_first().unwrap();

    meter::install(world);
    world.start_router(0, 1);
    let mut driver = Driver::connect(world, 0).await;
    world.network.set_weather(QUICK_NETWORK);
    for pipeline in schema.pipelines(0) {
        driver.run(&pipeline).await;
    }
    assert_eq!(Work::so_far(world).plans, 0, "the schema must load without DataFusion");

    let mut found = Vec::new();
    for case in cases {
        found.extend(differences(&table, case.name, &measure(world, &mut driver, case).await));
    }
    found
}

#[test]
fn everyday_transactions_cost_the_recorded_calls_commands_and_plans() {
    let found = simulate(1, &["eu"; 3], |world| Box::pin(async move { Ok(compare_all_cases(world).await) }));
    let found = found.unwrap();
    assert!(found.is_empty(), "the work differs from {COUNTS}:\n{}", found.join("\n"));
}
