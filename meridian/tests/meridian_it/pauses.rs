//! Jobs are paused at any moment, and resumed at once or after they have come to rest: each ends as if nobody had done so.

use super::demo::Demo;
use super::policies::becomes;
use super::sql::{rows, run};
use std::time::Duration;
use tokio_postgres::{Client, Error, error::SqlState};
use workload::postgres::connect;

/// Of each country.
const PEOPLE: u32 = 300;
const HOMES: &str = "select land, meridian_region, count(*) from people group by 1, 2 order by 1, 2";
/// A pause comes after this time, multiplied by the square of its number.
const LATER: Duration = Duration::from_millis(15);

struct Change {
    sql: &'static str,
    /// Gives true when all of it is done.
    is_done: &'static str,
    undo: &'static [&'static str],
}

const CHANGES: [Change; 5] = [
    Change {
        sql: "create unique index by_number on people (meridian_region, number)",
        is_done: "select count(*) = 1 from pg_indexes where indexname = 'by_number'",
        undo: &["drop index by_number"],
    },
    Change {
        sql: "alter table people add column twice int generated always as (number * 2) stored",
        is_done: "select count(*) = 600 from people where twice = number * 2",
        undo: &["alter table people drop column twice"],
    },
    Change {
        sql: "alter table people add constraint positive check (number > 0)",
        is_done: "select convalidated from pg_constraint where conname = 'positive'",
        undo: &["alter table people drop constraint positive"],
    },
    Change {
        sql: r#"alter database shop add region "ap-south""#,
        is_done: "select state = 'public' from meridian_catalog.regions where database = 'shop' and region = 'ap-south'",
        undo: &[r#"alter database shop drop region "ap-south""#],
    },
    Change {
        sql: "alter table people set residency by_land(land)",
        is_done: "select count(*) = 600 from people where (land = 'DE') = (meridian_region = 'us-east')",
        undo: &[
            "alter table people drop residency",
            "update people set meridian_region = 'eu-west' where land = 'DE'",
            "update people set meridian_region = 'us-east' where land = 'US'",
        ],
    },
];

#[tokio::test(flavor = "multi_thread")]
async fn jobs_go_on_whenever_they_are_paused() {
    // Without a distance between the routers, a job on few rows ends before anybody can pause it.
    let demo = Demo::start_with(&["--wan-ms", "60"]);
    let root = connect(&demo.url).await.expect("a connection");
    run(&root, r#"create database shop primary region "eu-west" regions "us-east" placement restricted"#)
        .await;
    let urls = [0, 1].map(|region| demo.urls[region].replace("/app?", "/shop?"));
    let client = connect(&urls[0]).await.expect("a connection");
    run(
        &client,
        "create policy module by_land from builtin 'by-country' with ('eu-west' = 'US', 'us-east' = 'DE')",
    )
    .await;
    let people =
        "id uuid primary key default gen_random_uuid(), land text, number int) locality regional by row";
    run(&client, &format!("create table people ({people}")).await;
    for (land, region) in [("DE", "eu-west"), ("US", "us-east")] {
        let insert = "insert into people (land, number, meridian_region) select";
        run(&client, &format!("{insert} '{land}', g, '{region}' from generate_series(1, {PEOPLE}) g")).await;
    }
    let before = rows(&client, HOMES).await;
    for Change { sql, is_done, undo } in CHANGES {
        let mut pauses = 0;
        loop {
            // From each region in turn: the worker is the router there, and whoever pauses the job speaks with the first one.
            let was_paused = pause(&client, &urls[pauses % 2], sql, pauses).await;
            assert_eq!(rows(&client, is_done).await, "t", "{sql}, after pause {pauses}");
            for undo in undo {
                run(&client, undo).await;
            }
            assert_eq!(rows(&client, HOMES).await, before, "after {undo:?}");
            if !was_paused {
                break;
            }
            pauses += 1;
        }
        assert!(pauses > 2, "{sql} was paused {pauses} times only");
    }
}

fn is_not_in_state(error: &Error) -> bool {
    error.code() == Some(&SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE)
}

/// Pauses the job of a change, later with each `turn`, and waits until it has succeeded. `false`: it was done before.
async fn pause(client: &Client, url: &str, change: &str, turn: usize) -> bool {
    let newest = "select id from meridian_catalog.jobs order by created desc limit 1";
    let last = rows(client, newest).await;
    let session = connect(url).await.expect("a connection");
    let sql = change.to_owned();
    let changing = tokio::spawn(async move { session.batch_execute(&sql).await });
    let id = loop {
        let has_ended = changing.is_finished();
        let id = rows(client, newest).await;
        if id != last {
            break id;
        }
        assert!(!has_ended, "{change} makes a job");
    };
    tokio::time::sleep(LATER * turn.pow(2) as u32).await;
    let was_paused = match client.batch_execute(&format!("pause job {id}")).await {
        Ok(()) => true,
        Err(error) if is_not_in_state(&error) => false,
        Err(error) => panic!("{error:?}"),
    };
    // Half of them are to go on before their workers have let go.
    if was_paused && turn % 4 > 1 {
        let rests = "select state in ('paused', 'succeeded') from meridian_catalog.jobs where id =";
        becomes(client, &format!("{rests} {id}"), "t").await;
    }
    if let Err(error) = client.batch_execute(&format!("resume job {id}")).await {
        assert!(is_not_in_state(&error), "{error:?}");
    }
    becomes(client, &format!("select state from meridian_catalog.jobs where id = {id}"), "succeeded").await;
    // The client hears of the pause, or of the end.
    if let Err(error) = changing.await.expect("a session ends") {
        assert!(was_paused && is_not_in_state(&error), "{change}: {error:?}");
    }
    was_paused
}
