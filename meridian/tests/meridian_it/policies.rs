//! Policies in WebAssembly, by SQL and by the program's own subcommand: modules are tested before they are there, say in which region a
//! row lives, and where in its table it lies.

use super::demo::Demo;
use super::sql::{confine_to_own_regions, refused, rows, run, table};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Receiver;
use std::time::Duration;
use tokio_postgres::Client;
use tokio_postgres::error::{DbError, SqlState};
use workload::postgres::{connect, connect_and_hear};

/// A shard key written in C, of four bytes.
pub const PREFIX: &str = "../wasm-policies/c/prefix.wasm";
/// Until routers have written down what they count.
const WAIT: Duration = Duration::from_secs(60);

pub async fn becomes(client: &Client, sql: &str, expected: &str) {
    let asked = async {
        while rows(client, sql).await != expected {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    };
    if tokio::time::timeout(WAIT, asked).await.is_err() {
        panic!("{sql}: {} is not {expected}", rows(client, sql).await);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn policies_decide_where_rows_are() {
    let demo = Demo::start();
    let root = connect(&demo.url).await.expect("a connection");
    run(&root, r#"create database shop primary region "eu-west" regions "eu-west", "us-east""#).await;
    confine_to_own_regions(&root, "shop").await;
    let shop = |url: &str| url.replace("/app?", "/shop?");
    let here = connect(&shop(&demo.urls[0])).await.expect("a connection in eu-west");
    let there = connect(&shop(&demo.urls[1])).await.expect("a connection in us-east");
    modules_are_tested_before_they_are_there(&here).await;
    the_program_sends_a_module(&shop(&demo.url), &here).await;
    a_module_says_where_rows_live(&here, &there).await;
    slips_in_settings_are_told(&shop(&demo.urls[0])).await;
    a_filled_table_gets_a_policy(&here, &there).await;
    a_module_in_use_is_kept(&here, &there).await;
    a_module_makes_shard_keys(&here).await;
    a_looping_module_fails_only_its_statement(
        &here,
        &connect(&shop(&demo.urls[0])).await.expect("a connection"),
    )
    .await;

    // Rows that may not leave their region are read and compared by the routers there.
    run(
        &root,
        r#"create database vault primary region "eu-west" regions "us-east", "ap-south" placement restricted"#,
    )
    .await;
    let mut vault = Vec::new();
    for url in &demo.urls {
        vault.push(connect(&url.replace("/app?", "/vault?")).await.expect("a connection"));
    }
    rows_of_three_regions_move_while_others_write(&demo, &vault).await;
    a_key_in_the_way_of_a_policy_is_told(&demo.url.replace("/app?", "/vault?")).await;
    shard_keys_are_compared_in_all_regions(&vault).await;
}

async fn modules_are_tested_before_they_are_there(client: &Client) {
    let settings = "with ('eu-west' = 'DE FR', \"us-east\" = 'US', stay = 'iban')";
    run(client, &format!("create policy module by_country from builtin 'by-country' {settings}")).await;
    let shown = rows(client, "show policy modules").await;
    assert!(
        shown.starts_with("by_country|residency|meridian|")
            || shown.starts_with("by_country|residency|root|"),
        "{shown}"
    );
    assert!(shown.ends_with("|{\"eu-west=DE FR\",stay=iban,us-east=US}|{}"), "{shown}");

    let refuse = |sql: &'static str, code, text: &'static str| refused(client, sql, code, text);
    refuse("create policy module by_country from builtin 'hash'", "42710", "already exists").await;
    refuse("create policy module m from builtin 'sha'", "42704", "no ready-made policy module 'sha'").await;
    refuse("create policy module m from builtin 'hash' with (byte = 4)", "22023", "unknown setting 'byte'")
        .await;
    refuse(
        "create policy module m from '\\x00'",
        "42P17",
        "policy module m is not a valid WebAssembly module",
    )
    .await;
    refuse(
        "create policy module m from builtin 'hash' with (bytes = 4, bytes = 5)",
        "42601",
        "more than once",
    )
    .await;
    refuse("drop policy module m", "42704", "policy module \"m\" does not exist").await;
    run(client, "drop policy module if exists m").await;

    // What a transaction has made is there for its own statements, and goes with it.
    run(client, "begin; create policy module spread from builtin 'hash'").await;
    assert_eq!(
        rows(client, "select name from meridian_catalog.policy_modules order by 1").await,
        "by_country\nspread"
    );
    run(client, "rollback").await;
    assert_eq!(rows(client, "select name from meridian_catalog.policy_modules").await, "by_country");
}

async fn the_program_sends_a_module(url: &str, client: &Client) {
    let load = |arguments: &[&str]| {
        let run = crate::binary::command()
            .args(["policy", "load", PREFIX, "--url", url])
            .args(arguments)
            .output()
            .expect("the program runs");
        (run.status.success(), String::from_utf8_lossy(&[run.stdout, run.stderr].concat()).into_owned())
    };
    let (done, said) = load(&["--name", "by prefix"]);
    assert!(done && said.contains("policy module \"by prefix\" is loaded: shard key, 1201 bytes"), "{said}");
    let (done, said) = load(&["--name", "by prefix"]);
    assert!(!done && said.contains("already exists (SQLSTATE 42710)\nhint: --replace puts"), "{said}");
    let (done, said) = load(&["--name", "by prefix", "--replace"]);
    assert!(done, "{said}");
    let (done, said) = load(&["--set", "a=b"]);
    assert!(!done && said.contains("SQLSTATE 22023"), "{said}");
    assert_eq!(
        rows(client, "select name, bytes from meridian_catalog.policy_modules where kind = 'shard key'")
            .await,
        "by prefix|1201"
    );
}

async fn a_module_says_where_rows_live(here: &Client, there: &Client) {
    run(here, "create table banked (iban text)").await;
    run(
        here,
        "create table customers (id int primary key, country text, name text) residency by_country(country)",
    )
    .await;
    let insert = "insert into customers values (1, 'DE', 'ann'), (2, 'US', 'bob'), (3, 'FR', 'cem')";
    run(there, insert).await;
    let all = "select id, meridian_region from customers order by id";
    assert_eq!(rows(here, all).await, "1|eu-west\n2|us-east\n3|eu-west");
    assert_eq!(rows(here, "select * from customers where id = 2").await, "2|US|bob");

    // A row moves when the module says so, and no statement can say otherwise.
    run(here, "update customers set country = 'US' where id = 1").await;
    assert_eq!(rows(there, all).await, "1|us-east\n2|us-east\n3|eu-west");
    let refuse = |sql: &'static str, code, text: &'static str| refused(here, sql, code, text);
    refuse(
        "insert into customers (id, country, meridian_region) values (4, 'DE', 'us-east')",
        "428C9",
        "cannot insert a non-DEFAULT value into column \"meridian_region\"",
    )
    .await;
    refuse("update customers set meridian_region = 'eu-west'", "428C9", "can only be updated to DEFAULT")
        .await;
    refuse(
        "insert into customers values (4, 'DE', 'x'), (5, 'JP', 'y')",
        "23514",
        "policy by_country refuses the row",
    )
    .await;
    refuse("insert into customers values (4, null, 'x')", "23514", "policy by_country refuses the row").await;
    assert_eq!(
        rows(here, "select count(*) from customers").await,
        "3",
        "nothing of a refused statement is there"
    );

    let definition = rows(here, "show create table customers").await;
    assert!(definition.ends_with("LOCALITY REGIONAL BY ROW RESIDENCY by_country(country);"), "{definition}");
    let (_, statement) = definition.split_once('|').expect("two columns");
    run(here, &format!("drop table customers; {statement}")).await;
    assert_eq!(rows(here, "show create table customers").await, definition);
    run(there, insert).await;

    refuse(
        "create table t (a int primary key) residency by_country(a)",
        "42804",
        "does not take these columns",
    )
    .await;
    refuse(
        "create table t (a interval) residency by_country(a)",
        "42804",
        "is of type interval, which no policy takes",
    )
    .await;
    refuse("create table t (a text) residency nobody(a)", "42704", "policy module \"nobody\" does not exist")
        .await;
    refuse("create table t (a text) residency \"by prefix\"(a)", "42809", "is not for residency").await;
    refuse(
        "create table t (a text) locality global residency by_country(a)",
        "42P16",
        "needs the region column",
    )
    .await;
}

/// A connection, and what the database says beside its answers.
async fn listen(url: &str) -> (Client, Receiver<String>) {
    let (heard, warnings) = std::sync::mpsc::channel();
    let hear = move |notice: DbError| {
        drop(heard.send(format!("{} {}", notice.severity(), notice.message())));
    };
    (connect_and_hear(url, hear).await.expect("a connection"), warnings)
}

/// Under PLACEMENT RESTRICTED a key can forbid a policy that takes all rows.
async fn a_key_in_the_way_of_a_policy_is_told(url: &str) {
    let (client, warnings) = listen(url).await;
    run(&client, "create table counted (id int primary key, land text)").await;
    run(&client, "explain residency for by_land(land) on counted").await;
    let said: Vec<String> = warnings.try_iter().collect();
    assert!(said.len() == 1 && said[0].contains("unique (id) of REGIONAL BY ROW table"), "{said:?}");
    refused(&client, "alter table counted set residency by_land(land)", "42P16", "unique (id)").await;
    run(&client, "drop table counted").await;
}

/// A setting that names what is not there protects nothing.
async fn slips_in_settings_are_told(url: &str) {
    let (client, warnings) = listen(url).await;
    let told = async |sql: &str| {
        run(&client, sql).await;
        warnings.try_iter().collect::<Vec<_>>()
    };
    let warning = |table: &str, what: &str| {
        let whose = if what.starts_with("region") { "database" } else { "table" };
        format!("WARNING policy \"slip\" of table \"{table}\" names {what}, which the {whose} does not have")
    };
    let settings = "with ('eu-wset' = 'DE', 'us-east' = 'US', stay = 'IBAN')";
    run(&client, &format!("create policy module slip from builtin 'by-country' {settings}")).await;
    let both = |table| vec![warning(table, "column \"IBAN\""), warning(table, "region \"eu-wset\"")];
    let create = "create table a (land text, iban text) residency slip(land)";
    refused(&client, create, "42704", "column \"IBAN\"").await;
    run(&client, "set check_function_bodies = off").await;
    assert_eq!(told(create).await, both("a"));

    // A module that is in use goes on working.
    run(&client, "reset check_function_bodies").await;
    run(&client, "create table b (land text, iban text)").await;
    assert_eq!(told("alter table b set residency slip(land) mode monitor").await, both("b"));
    assert_eq!(told("alter table b set residency slip(land)").await, both("b"));

    let replace = async |settings: &str| {
        told(&format!("alter policy module slip replace from builtin 'by-country' with ({settings})")).await
    };
    let misspelt =
        "alter policy module slip replace from builtin 'by-country' with (stay = 'ibna', 'eu-west' = 'DE')";
    refused(&client, misspelt, "42704", "column \"ibna\"").await;
    assert_eq!(replace("'eu-west' = 'DE', stay = 'iban'").await, Vec::<String>::new());
    run(&client, "drop table a, b; drop policy module slip").await;
}

async fn a_module_in_use_is_kept(here: &Client, there: &Client) {
    refused(here, "drop policy module by_country", "2BP01", "because tables use it").await;
    refused(
        here,
        "alter policy module by_country replace from builtin 'hash' with ()",
        "2BP01",
        "is not for residency",
    )
    .await;
    refused(here, "alter table customers drop column country", "2BP01", "").await;
    // Every router goes by the new settings before the statement ends.
    let settings = "with ('eu-west' = 'DE FR JP', 'us-east' = 'US')";
    run(here, &format!("alter policy module by_country replace from builtin 'by-country' {settings}")).await;
    run(there, "insert into customers values (4, 'JP', 'dai')").await;
    assert_eq!(rows(here, "select meridian_region from customers where id = 4").await, "eu-west");
    run(here, "alter table customers rename column country to land").await;
    run(there, "insert into customers (id, land) values (5, 'US')").await;
    assert_eq!(rows(here, "select meridian_region from customers where id = 5").await, "us-east");
    run(here, "drop table customers; drop policy module by_country").await;
}

async fn a_filled_table_gets_a_policy(here: &Client, there: &Client) {
    run(here, "create table people (id int primary key, land text, iban text)").await;
    run(here, "insert into people values (1, 'DE', 'i1'), (2, 'US', 'i2'), (3, 'JP', 'i3')").await;

    // Watched, a policy changes nothing, and says what it would do.
    run(here, "alter table people set residency by_country(land) mode monitor").await;
    assert_eq!(
        rows(here, "explain residency for by_country on people").await,
        "eu-west|stays|eu-west|1|NULL\n\
         eu-west|refused|NULL|1|no region is named for country 'JP'\n\
         eu-west|moves|us-east|1|NULL"
    );
    run(here, "insert into people values (4, 'US', 'i4'), (5, 'JP', 'i5'), (6, 'FR', 'i6')").await;
    run(there, "update people set land = 'DE' where id = 4; delete from people where id > 3").await;
    let counted =
        "select policy, stays, moves, refused, failed, skipped from meridian_catalog.watched_policies";
    becomes(there, counted, "by_country(land)|2|1|1|0|0").await;
    refused(here, "explain residency for by_country on nothing", "42P01", "").await;
    refused(
        here,
        "explain residency for nobody on people",
        "42704",
        "policy module \"nobody\" does not exist",
    )
    .await;

    // One row that it refuses is in its way; without it, rows move.
    let set = "alter table people set residency by_country(land)";
    refused(here, set, "23514", "the policy refuses 1 of 3 rows of table \"people\"").await;
    run(here, "delete from people where id = 3").await;
    run(here, set).await;
    assert_eq!(rows(there, "select id, iban from people where meridian_region = 'us-east'").await, "2|i2");
    refused(here, "insert into people values (3, 'JP', 'i3')", "23514", "refuses the row").await;

    // The module's setting `stay` keeps a column where it is.
    let others = "select id, land from people order by id";
    assert_eq!(rows(here, others).await, "1|DE\n2|US", "what is not asked for stays where it is");
    for all in ["select * from people", "delete from people where iban = 'i2'"] {
        refused(here, all, "42501", "column iban does not leave us-east").await;
    }
    // Neither another name nor a copy lets it out.
    refused(here, "alter table people rename column iban to code", "2BP01", "keeps column \"iban\"").await;
    run(here, "alter table people add column code text generated always as (upper(iban)) stored").await;
    refused(here, "select code from people", "42501", "column iban does not leave us-east").await;
    run(here, "alter table people drop column code").await;
    assert_eq!(rows(here, "select iban from people where id = 1").await, "i1", "what is near asks nobody");

    // Whether a key is taken says nothing of the row that has it.
    refused(here, "insert into people values (2, 'DE', 'x')", "23505", "duplicate key value").await;
    refused(here, "insert into people values (2, 'US', 'x')", "23505", "duplicate key value").await;
    let upsert = "on conflict (id) do update set iban = excluded.iban || people.iban";
    run(here, &format!("insert into people values (4, 'US', 'i4') {upsert}")).await;
    run(here, "insert into people values (2, 'US', 'x') on conflict do nothing").await;
    let taken = format!("insert into people values (2, 'US', 'x') {upsert}");
    refused(here, &taken, "42501", "column iban does not leave us-east").await;
    let ibans = "select iban from people where meridian_region = 'us-east' order by id";
    assert_eq!(rows(there, ibans).await, "i2\ni4");
    run(here, "begin; truncate people; rollback").await;

    run(here, "alter table people drop residency by_country(land)").await;
    run(here, "insert into people values (3, 'JP', 'i3')").await;
    assert_eq!(rows(here, "select meridian_region from people where id = 3").await, "eu-west");
    run(here, "drop table people").await;
}

async fn a_module_makes_shard_keys(client: &Client) {
    run(client, "create policy module spread from builtin 'hash-buckets' with (buckets = 4)").await;
    run(client, "create table events (id bigint primary key, v text) shard by spread(id)").await;
    run(client, "insert into events select g, 'v' || g from generate_series(1, 1000) g").await;
    run(client, "create index on events (v)").await;
    let plan = async |condition: &str| {
        rows(client, &format!("explain select * from events where {condition}")).await
    };
    for (condition, shards, found) in [
        ("id = 77", "Shards: one", "77"),
        ("id in (1, 2)", "Shards: 2 at most", "1\n2"),
        ("id > 998", "Shards: 4 at most", "999\n1000"),
        ("v || '' = 'v5'", "Shards: all", "5"),
    ] {
        assert!(plan(condition).await.contains(shards), "{condition}: {}", plan(condition).await);
        assert_eq!(
            rows(client, &format!("select id from events where {condition} order by id")).await,
            found
        );
    }
    assert_eq!(rows(client, "select id from events where v = 'v8'").await, "8");
    run(client, "update events set id = 5000 where id = 1; delete from events where id = 2").await;
    assert_eq!(rows(client, "select count(*), max(id) from events").await, "999|5000");
    let refuse = |sql: &'static str, code, text: &'static str| refused(client, sql, code, text);
    refuse("insert into events values (5000, 'x')", "23505", "duplicate key value").await;
    run(client, "alter policy module spread replace from builtin 'hash' with ()").await;
    assert!(plan("id > 998").await.contains("Shards: all"), "the keys are too many to list now");
    assert_eq!(rows(client, "select v from events where id = 77").await, "v77");
    refuse("create table t (a int primary key, b int) shard by spread(b)", "42P16", "in the primary key")
        .await;
    refuse("drop policy module spread", "2BP01", "because tables use it").await;
    run(client, "drop table events; drop policy module spread").await;
}

/// Countries, and where the policy wants their rows.
const HOMES: [(&str, &str); 3] = [("DE", "eu-west"), ("US", "us-east"), ("JP", "ap-south")];

/// Inserts rows, and moves its own ones to other countries, until told to stop. What it knows of them: id -> country.
async fn write_people(client: Client, stop: Arc<AtomicBool>) -> BTreeMap<String, &'static str> {
    let mut known = BTreeMap::new();
    for n in 0.. {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        let (land, other) = (HOMES[n % 3].0, HOMES[(n / 3) % 3].0);
        let id = rows(&client, &format!("insert into people (land) values ('{land}') returning id")).await;
        if n % 2 == 0 {
            run(&client, &format!("update people set land = '{other}' where id = '{id}'")).await;
        }
        known.insert(id, if n % 2 == 0 { other } else { land });
    }
    known
}

async fn rows_of_three_regions_move_while_others_write(demo: &Demo, vault: &[Client]) {
    let settings = HOMES.map(|(land, region)| format!("'{region}' = '{land}'")).join(", ");
    run(&vault[0], &format!("create policy module by_land from builtin 'by-country' with ({settings})"))
        .await;
    run(
        &vault[0],
        "create table people (id uuid primary key default gen_random_uuid(), land text) locality regional by row",
    )
    .await;
    let mut known = BTreeMap::new();
    for client in vault {
        let insert =
            "insert into people (land) select case g % 3 when 0 then 'DE' when 1 then 'US' else 'JP' end
            from generate_series(1, 100) g returning id, land";
        for row in table(client, insert).await {
            let land = HOMES.iter().find(|(land, _)| *land == row[1]).expect("one of the three").0;
            known.insert(row[0].clone(), land);
        }
    }
    let stop = Arc::new(AtomicBool::new(false));
    let mut writers = Vec::new();
    for url in &demo.urls {
        let client = connect(&url.replace("/app?", "/vault?")).await.expect("a connection");
        writers.push(tokio::spawn(write_people(client, stop.clone())));
    }
    run(&vault[0], "alter table people set residency by_land(land)").await;
    stop.store(true, Ordering::Relaxed);
    for writer in writers {
        known.extend(writer.await.expect("a writer ends"));
    }
    let home = |land: &str| HOMES.iter().find(|h| h.0 == land).expect("one of the three").1.to_owned();
    let expected: Vec<Vec<String>> =
        known.iter().map(|(id, land)| vec![id.clone(), (*land).to_owned(), home(land)]).collect();
    let mut stored = table(&vault[2], "select id, land, meridian_region from people").await;
    stored.sort();
    assert!(stored == expected, "each row is there once, in the region of its country");
}

async fn shard_keys_are_compared_in_all_regions(vault: &[Client]) {
    run(&vault[0], "create policy module near from builtin 'tenant'").await;
    run(
        &vault[0],
        "create table docs (tenant text, id uuid default gen_random_uuid(), primary key (tenant, id))
            locality regional by row shard by near(tenant)",
    )
    .await;
    for client in vault {
        run(client, "insert into docs (tenant) select 't' || g % 5 from generate_series(1, 50) g").await;
    }
    let replace =
        |with: &str| format!("alter policy module near replace from builtin 'tenant' with ({with})");
    run(&vault[0], &replace("t1 = 't2'")).await;
    let settings = "select settings from meridian_catalog.policy_modules where name = 'near'";
    assert_eq!(rows(&vault[0], settings).await, "{t1=t2}");
    let resharded = "select stage, new_rows from meridian_catalog.reshards where table_name = 'docs'";
    assert_eq!(rows(&vault[0], resharded).await, "complete|150");

    // While somebody writes rows whose keys differ, they may be refused for a moment; no row is lost.
    let new = replace("t9 = 't1'");
    let mut written = 0;
    let mut replaced = std::pin::pin!(vault[0].batch_execute(&new));
    let outcome = loop {
        let insert = vault[1].batch_execute("insert into docs (tenant) values ('t9')");
        tokio::select! {
            outcome = &mut replaced => break outcome,
            done = insert => match done {
                Ok(()) => written += 1,
                Err(e) => assert_eq!(e.code(), Some(&SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE), "{e:?}"),
            },
        }
    };
    outcome.expect("the new version is put in force");
    for client in vault {
        let found = rows(client, "select count(*) from docs where tenant = 't9'").await;
        // The last one may have been written though nobody waited for the answer.
        assert!(found == written.to_string() || found == (written + 1).to_string(), "{found} of {written}");
    }

    run(&vault[0], "delete from docs where tenant = 't9'").await;
    assert_eq!(rows(&vault[2], settings).await, "{t9=t1}");
    for client in vault {
        run(client, "insert into docs (tenant) values ('t9')").await;
        assert_eq!(rows(client, "select count(*) from docs where tenant = 't1'").await, "30");
    }
    assert_eq!(rows(&vault[0], "select count(*) from docs where tenant = 't9'").await, "3");
}

/// Both sessions are at the same router.
async fn a_looping_module_fails_only_its_statement(client: &Client, neighbour: &Client) {
    const ROUNDS: usize = 10;
    // The module loops for only one value, so it passes the tests of CREATE POLICY MODULE.
    let looping = "(loop $ever (br_if $ever (i64.eq (local.get $n) (i64.const 424242)))) (local.set $region";
    let code = wat::parse_str(include_str!("by_number.wat").replace("(local.set $region", looping))
        .expect("a module");
    let code: String = code.iter().map(|byte| format!("{byte:02x}")).collect();
    run(client, &format!("create policy module looping from '\\x{code}'")).await;
    let tables =
        "create table stuck (n int) residency looping(n); create table sibling (n int) residency looping(n);
        create table unrelated (n int)";
    run(client, tables).await;

    for n in 0..ROUNDS {
        let writes = format!("insert into sibling values ({n}); insert into unrelated values ({n})");
        tokio::join!(
            refused(client, "insert into stuck values (1), (424242)", "38000", "looping"),
            run(neighbour, &writes)
        );
    }
    run(client, "insert into stuck values (2)").await;
    assert_eq!(rows(client, "select n from stuck").await, "2");
    assert_eq!(
        rows(client, "select count(*) from sibling join unrelated using (n)").await,
        ROUNDS.to_string()
    );
}
