//! Exclusion constraints hold against writers who race in two regions, at every isolation level, and while they are added.

use crate::cut_off::{answer, connect, run, until};
use crate::demo::Demo;
use crate::sql::{refused, rows};
use futures::future::join_all;
use std::cell::Cell;
use tokio_postgres::Client;

const LEVELS: [&str; 3] = ["read committed", "repeatable read", "serializable"];
const ROUNDS: usize = 6;
const APART: &str = "constraint apart exclude using gist (room with =, during with &&)";
const OVERLAPS: &str =
    "select count(*) from stays a join stays b on a.room = b.room and a.id < b.id and a.during && b.during";

/// Two sessions in each of two regions.
async fn sessions(demo: &Demo, database: &str) -> Vec<Client> {
    let urls = [0, 1, 0, 1].map(|region| demo.urls[region].replace("/app?", &format!("/{database}?")));
    join_all(urls.iter().map(|url| connect(url))).await
}

/// Says whether the statements have succeeded. They may lose against another writer.
async fn attempt(client: &Client, sql: &str) -> bool {
    let Err(error) = client.batch_execute(sql).await else { return true };
    assert!(
        error.code().is_some_and(|code| ["23P01", "40001", "40P01"].contains(&code.code())),
        "{sql}: {error:?}"
    );
    run(client, "rollback").await;
    false
}

#[tokio::test(flavor = "multi_thread")]
async fn no_two_rows_conflict_whoever_writes_them() {
    let demo = Demo::start();
    let root = connect(&demo.url).await;
    run(&root, r#"create database hotel primary region "eu-west" regions "us-east""#).await;
    let writers = sessions(&demo, "hotel").await;
    run(&writers[0], "create extension btree_gist").await;
    let columns = "id int primary key, room int, during int4range";
    run(&writers[0], &format!("create table stays ({columns}, {APART}) locality regional by row")).await;

    for (number, level) in LEVELS.into_iter().enumerate() {
        at_most_one_of_racing_writers_wins(&writers, level, number * ROUNDS).await;
    }
    read_committed_blocks_wait_for_simultaneous_rivals(&writers).await;
    no_kind_of_rival_fails_a_read_committed_block(&writers).await;
    two_waiters_do_not_fail_a_serializable_commit(&writers).await;
    a_check_of_two_rows_waits_for_an_open_rival(&writers).await;
    a_rival_behind_many_uncommitted_rows_is_waited_for(&writers).await;
    simultaneous_cascades_wait_for_each_other(&writers).await;
    neighbours_do_not_fail_a_pushed_commit(&writers).await;
    the_error_names_both_rows(&writers).await;
    a_constraint_that_is_added_beside_writers_holds(&writers).await;
    restricted_tables_compare_within_regions(&demo, &root).await;
}

/// In each round all want a room of its own for times that overlap and start differently, so that no lock orders them.
async fn at_most_one_of_racing_writers_wins(writers: &[Client], level: &str, first_room: usize) {
    let setting = format!("set default_transaction_isolation = '{level}'");
    join_all(writers.iter().map(|client| run(client, &setting))).await;

    for room in first_room..first_room + ROUNDS {
        let write = |number: usize| {
            let (id, during) = (room * 10 + number, format!("int4range({number}, 10)"));
            let insert = |during: &str| format!("insert into stays values ({id}, {room}, {during})");
            match (room + number) % 4 {
                0 => insert(&during),
                1 => format!("begin; {}; commit", insert(&during)),
                2 => format!("begin; {} on conflict do nothing; commit", insert(&during)),
                _ => format!(
                    "begin; {}; update stays set during = {during} where id = {id}; commit",
                    insert("null")
                ),
            }
        };
        let statements: Vec<String> = (0..writers.len()).map(write).collect();
        join_all(writers.iter().zip(&statements).map(|(client, sql)| attempt(client, sql))).await;

        // All may have lost. Then this one wins.
        let last =
            format!("insert into stays values ({}, {room}, '[9,10)') on conflict do nothing", room * 10 + 9);
        while !attempt(&writers[0], &last).await {}
        assert_eq!(
            answer(&writers[0], &format!("select count(*) from stays where room = {room}")).await,
            "1",
            "{level}"
        );
    }
}

async fn read_committed_blocks_wait_for_simultaneous_rivals(writers: &[Client]) {
    run(&writers[0], "create table slots (id int primary key, during int4range, exclude using gist (during with &&) deferrable)").await;
    for round in 0..ROUNDS {
        let mode = ["immediate", "deferred"][round % 2];
        let write = async |(number, client): (usize, &Client)| {
            let (start, end) = (round * 10 + number, round * 10 + 9);
            run(client, &format!("begin isolation level read committed; set constraints all {mode}")).await;
            let insert = format!("insert into slots values ({start}, '[{start},{end})'); commit");
            if let Err(error) = client.batch_execute(&insert).await {
                assert!(["23P01", "40P01"].contains(&error.code().unwrap().code()), "{mode}: {error:?}");
                run(client, "rollback").await;
            }
        };
        join_all(writers[..3].iter().enumerate().map(write)).await;
        assert_eq!(answer(&writers[0], "select count(*) from slots").await, (round + 1).to_string());
    }

    // The entries are sent in the middle of the search, and that can fail too.
    let duplicate =
        "begin isolation level read committed; insert into slots values (-1, '[-9,-8)'), (-1, '[-5,-4)')";
    refused(&writers[0], duplicate, "23505", "slots_pkey").await;
    run(&writers[0], "rollback").await;
}

async fn no_kind_of_rival_fails_a_read_committed_block(writers: &[Client]) {
    for round in ROUNDS..ROUNDS * 3 {
        let insert = |start: usize| format!("insert into slots values ({start}, '[{start},{})')", start + 5);
        let rival = insert(round * 10);
        let rival = if round % 2 == 0 {
            rival
        } else {
            format!("begin isolation level serializable; {rival}; commit")
        };

        // The block commits only after its rival has ended or waits for it.
        let (block, has_ended) = (&writers[0], Cell::new(false));
        run(block, "begin isolation level read committed").await;
        let writing = async {
            let inserted = answer(block, &insert(round * 10 + 1)).await;
            assert!(["", "23P01", "40P01"].contains(&&*inserted), "{inserted}");
            let waits = "select count(*) from pg_locks where not granted";
            while inserted.is_empty() && !has_ended.get() && answer(&writers[1], waits).await == "0" {}
            run(block, "commit").await;
        };
        let racing = async {
            attempt(&writers[2], &rival).await;
            has_ended.set(true);
        };
        tokio::join!(writing, racing);
    }
}

async fn two_waiters_do_not_fail_a_serializable_commit(writers: &[Client]) {
    let (holder, watcher) = (&writers[0], &writers[3]);
    let waits = "select count(*) from pg_locks where locktype = 'tuple' and mode = 'RowShareLock'";
    run(holder, "delete from slots").await;
    run(holder, "begin isolation level serializable; insert into slots values (1, '[10,20)')").await;

    // The second waiter pushes the holder above anything that the first has written.
    let first = answer(&writers[1], "insert into slots values (2, '[15,25)')");
    let second = async {
        until(watcher, waits, "1").await;
        answer(&writers[2], "insert into slots values (3, '[5,11)')").await
    };
    let committing = async {
        until(watcher, waits, "2").await;
        run(holder, "commit").await;
    };
    let (first, second, ()) = tokio::join!(first, second, committing);
    assert_eq!([first, second], ["23P01", "23P01"]);
}

async fn a_check_of_two_rows_waits_for_an_open_rival(writers: &[Client]) {
    let (waiter, rival) = (&writers[2], &writers[0]);
    let waits = "select count(*) from pg_locks where locktype = 'tuple' and mode = 'RowShareLock'";
    let insert = |id: i32| format!("insert into slots values ({id}, '[0,3)'), (-{id}, '[4,6)')");

    for (rival_id, end, outcome) in [(1, "commit", "23P01"), (3, "commit", "23P01"), (1, "rollback", "")] {
        run(rival, "delete from slots").await;
        run(waiter, "begin isolation level read committed; set constraints all deferred").await;
        run(waiter, &insert(2)).await;
        run(rival, "begin isolation level read committed").await;
        run(rival, &insert(rival_id)).await;

        let ending = async {
            until(rival, waits, "1").await;
            run(rival, end).await;
        };
        let (answered, ()) = tokio::join!(answer(waiter, "commit"), ending);
        assert_eq!(answered, outcome, "{end} of rival {rival_id}");
    }
}

async fn a_rival_behind_many_uncommitted_rows_is_waited_for(writers: &[Client]) {
    let (rival, waiter) = (&writers[0], &writers[2]);
    // The larger count exceeds the number of requests that one search may send.
    for (count, end, outcome) in [(20, "rollback", ""), (1_100, "commit", "23P01")] {
        let insert = |at: i32| format!("insert into slots values (-{at}, int4range({at}, {at} + 1))");
        run(rival, "delete from slots").await;
        run(rival, "begin isolation level read committed").await;
        run(
            rival,
            &format!(
                "insert into slots select n, int4range(2 * n, 2 * n + 2) from generate_series(1, {count}) n"
            ),
        )
        .await;

        // A row without a conflict waits for nobody.
        run(waiter, &format!("begin isolation level read committed; {}", insert(2 * count + 2))).await;
        let ending = async {
            until(&writers[1], "select count(*) from pg_locks where not granted", "1").await;
            run(rival, end).await;
        };
        let overlap = insert(2 * count + 1);
        assert_eq!(tokio::join!(answer(waiter, &overlap), ending).0, outcome);
        run(waiter, "commit").await;
    }
}

async fn simultaneous_cascades_wait_for_each_other(writers: &[Client]) {
    let tables = "create table terms (id int primary key, during int4range unique);
        create table leases (id int primary key, during int4range unique references terms (during) on update cascade,
            exclude using gist (during with &&));
        insert into terms values (0, '[0,1)'), (2, '[2,3)'); insert into leases table terms";
    run(&writers[0], tables).await;

    for start in (1..=ROUNDS).map(|round| round * 10) {
        let write = async |id: usize| {
            let update =
                format!("update terms set during = int4range({start} + {id}, {start} + 9) where id = {id}");
            run(&writers[id], "begin isolation level read committed").await;
            let updated = answer(&writers[id], &update).await;
            assert!(["", "23P01", "40P01"].contains(&&*updated), "{updated}");
            run(&writers[id], "commit").await;
        };
        tokio::join!(write(0), write(2));
        let winners = format!("select count(*) from leases where lower(during) >= {start}");
        assert_eq!(answer(&writers[0], &winners).await, "1");
    }
}

/// One neighbour makes the commit repeat its search. A reader then pushes the commit above a second neighbour.
async fn neighbours_do_not_fail_a_pushed_commit(writers: &[Client]) {
    let (writer, blocker, neighbour) = (&writers[0], &writers[1], &writers[2]);
    run(writer, "create table desks (id int primary key); insert into desks values (1)").await;
    let columns = "desk int references desks initially deferred, during int4range";
    run(writer, &format!("create table shifts ({columns}, exclude using gist (during with &&))")).await;

    for level in ["read committed", "repeatable read"] {
        run(writer, &format!("begin isolation level {level}; insert into shifts values (1, '[5,6)')")).await;
        run(neighbour, "insert into shifts values (null, '[1,2)')").await;

        // The deferred foreign key check waits for this deletion, after COMMIT has chosen its timestamp.
        run(blocker, "begin isolation level read committed; delete from desks").await;
        let pushing = async {
            until(neighbour, "select count(*) from pg_locks where not granted", "1").await;
            run(neighbour, "insert into shifts values (null, '[3,4)')").await;
            assert_eq!(answer(neighbour, "select count(*) from shifts").await, "2");
            run(blocker, "rollback").await;
        };
        tokio::join!(run(writer, "commit"), pushing);
        run(writer, "delete from shifts").await;
    }
}

async fn the_error_names_both_rows(writers: &[Client]) {
    run(&writers[0], "insert into stays values (1000, 100, '[1,5)')").await;
    let error = writers[1].batch_execute("insert into stays values (1001, 100, '[4,9)')").await.unwrap_err();
    let said = error.as_db_error().unwrap();
    assert_eq!(said.message(), "conflicting key value violates exclusion constraint \"apart\"");
    assert_eq!(said.constraint(), Some("apart"));

    let error = writers[0].batch_execute("insert into stays values (1001, 100, '[4,9)')").await.unwrap_err();
    let detail = "Key (room, during)=(100, [4,9)) conflicts with existing key (room, during)=(100, [1,5)).";
    assert_eq!(error.as_db_error().unwrap().detail(), Some(detail));
}

/// A writer in another region keeps trying to overlap a stored row, and takes its row away again until the constraint is there.
async fn a_constraint_that_is_added_beside_writers_holds(writers: &[Client]) {
    let (owner, rival, add) = (&writers[0], &writers[1], format!("alter table stays add {APART}"));
    let (overlap, mend) =
        ("insert into stays values (1001, 100, '[4,9)')", "delete from stays where id = 1001");
    run(owner, "alter table stays drop constraint apart").await;
    run(rival, overlap).await;
    refused(owner, &add, "23P01", "could not create exclusion constraint \"apart\"").await;
    refused(owner, &format!("begin; {add}"), "23P01", "could not create exclusion constraint").await;
    run(owner, "rollback").await;
    until(owner, "select count(*) from pg_class where relname = 'apart'", "0").await;

    let has_ended = Cell::new(false);
    let adding = async {
        let is_added = attempt(owner, &add).await;
        has_ended.set(true);
        is_added
    };
    let writing = async {
        while !has_ended.get() {
            if attempt(rival, mend).await {
                attempt(rival, overlap).await;
            }
        }
    };
    if !tokio::join!(adding, writing).0 {
        run(rival, mend).await;
        run(owner, &add).await;
    }

    assert_eq!(answer(owner, OVERLAPS).await, "0");
    refused(rival, overlap, "23P01", "apart").await;
    let checked = format!("stays|apart|exclusion|{}|0|", LEVELS.len() * ROUNDS + 1);
    let findings = rows(owner, "check table stays").await;
    assert!(findings.lines().any(|line| line == checked), "{findings}");
}

async fn restricted_tables_compare_within_regions(demo: &Demo, root: &Client) {
    run(root, r#"create database vault primary region "eu-west" regions "us-east" placement restricted"#)
        .await;
    let writers = sessions(demo, "vault").await;
    let (here, there) = (&writers[0], &writers[1]);
    run(here, "create extension btree_gist").await;
    run(here, "create table stays (during int4range) locality regional by row").await;
    run(here, "insert into stays values ('[1,5)')").await;
    run(there, "insert into stays values ('[1,5)'), ('[4,9)')").await;

    refused(here, "alter table stays add exclude using gist (during with &&)", "42P16", "other regions")
        .await;
    let add = "alter table stays add exclude using gist (meridian_region with =, during with &&)";
    refused(here, add, "23P01", "").await;
    run(there, "delete from stays where during = '[4,9)' and meridian_region = 'us-east'").await;
    run(here, add).await;
    refused(there, "insert into stays values ('[4,9)')", "23P01", "violates exclusion constraint").await;
}
