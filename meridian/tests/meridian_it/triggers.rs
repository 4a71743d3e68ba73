//! What the files of statements cannot show of triggers: COPY, other sessions, regions, memory, and faults.

use super::cluster::{Cluster, REGIONS};
use super::demo::Demo;
use super::sql::{refused, rows, run};
use bytes::Bytes;
use futures::SinkExt as _;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio_postgres::Client;
use workload::postgres::connect;

const THREE_REGIONS: &str = r#"primary region "eu-west" regions "us-east", "ap-south""#;
const BY_ROW: &str = "locality regional by row";

fn function(name: &str, body: &str) -> String {
    format!("create function {name}() returns trigger language plpgsql as $$ begin {body}; end $$")
}

async fn copy(client: &Client, table: &str, data: String) -> Result<u64, tokio_postgres::Error> {
    let sink = client.copy_in(&format!("copy {table} from stdin")).await?;
    futures::pin_mut!(sink);
    sink.send(Bytes::from(data)).await?;
    sink.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn triggers_fire_for_every_kind_of_writer() {
    let demo = Demo::start();
    let (here, there) = (connect(&demo.urls[0]).await.unwrap(), connect(&demo.urls[1]).await.unwrap());

    copy_fires_all_kinds(&here).await;
    prepared_statements_notice_a_new_trigger(&here, &there).await;
    a_trigger_that_stamps_rows_costs_no_request(&here).await;
    a_skipped_cascade_leaves_no_orphan(&here).await;
    deferred_triggers_run_as_the_role_that_queued_them(&here).await;
    waiting_rows_are_bounded(&here).await;
    refused(&here, "create rule r as on insert to stamped do nothing", "0A000", "CREATE RULE").await;
    let event = "create event trigger e on ddl_command_start execute function f()";
    refused(&here, event, "0A000", "CREATE EVENT TRIGGER").await;
}

async fn copy_fires_all_kinds(client: &Client) {
    let shape = "if new.n % 10 = 0 then return null; end if; new.word := upper(new.word); return new";
    let total = "insert into totals (what, n) select tg_table_name, sum(twice) from news; return null";
    let setup = format!(
        "create table totals (id serial primary key, what text, n bigint);
         create table plain (id serial, n int, word text check (word = upper(word)), twice int generated always as (2 * n) stored);
         create table parted (like plain including all) partition by hash (n);
         create table even partition of parted for values with (modulus 2, remainder 0);
         create table odd partition of parted for values with (modulus 2, remainder 1);
         create view shown as select n, word from plain; {}; {}; {};
         create trigger pass instead of insert on shown for each row execute function pass()",
        function("shape", shape),
        function("total", total),
        function("pass", "insert into plain (n, word) values (new.n, new.word); return new"),
    );
    run(client, &setup).await;

    for table in ["plain", "parted"] {
        let triggers = format!(
            "create trigger shape before insert on {table} for each row execute function shape();
             create trigger total after insert on {table} referencing new table as news execute function total()"
        );
        run(client, &triggers).await;
        let data = (1..=1_000).map(|n| format!("{n}\tw{n}\n")).collect();
        assert_eq!(copy(client, &format!("{table} (n, word)"), data).await.unwrap(), 900);
    }
    assert_eq!(copy(client, "shown", "7\tseven\n".into()).await.unwrap(), 1);
    let totals = "plain|900000\nparted|900000\nplain|14";
    assert_eq!(rows(client, "select what, n from totals order by id").await, totals);

    // A row that an INSTEAD OF trigger skips still counts, and an overlong default that no row uses is harmless.
    run(client, "create trigger skip instead of insert on shown for each row execute function shape()").await;
    assert_eq!(copy(client, "shown", "9\tnine\n10\tten\n".into()).await.unwrap(), 2);
    run(client, "create table codes (code varchar(1) default 'ab')").await;
    assert_eq!(copy(client, "codes", "a\n".into()).await.unwrap(), 1);
}

async fn prepared_statements_notice_a_new_trigger(here: &Client, there: &Client) {
    run(
        here,
        "create table stamped (id int primary key, n int, stamp text); insert into stamped values (1, 0)",
    )
    .await;
    let update = there.prepare("update stamped set n = n + 1 where id = $1 returning stamp").await.unwrap();
    let stamp = async || {
        let mut last = None::<String>;
        for _ in 0..10 {
            last = there.query_one(&update, &[&1]).await.unwrap().get(0);
        }
        last
    };
    assert_eq!(stamp().await, None);

    run(here, &function("stamp", "new.stamp := 'first ' || new.n; return new")).await;
    run(here, "create trigger stamp before update on stamped for each row execute function stamp()").await;
    assert_eq!(stamp().await.unwrap(), "first 20");
    let second = function("stamp", "new.stamp := 'second ' || new.n; return new");
    run(here, &second.replace("create", "create or replace")).await;
    assert_eq!(stamp().await.unwrap(), "second 30");

    run(there, "set session_replication_role = replica").await;
    assert_eq!(stamp().await.unwrap(), "second 30");
    run(there, "reset session_replication_role").await;
    assert_eq!(stamp().await.unwrap(), "second 50");
    run(here, "alter table stamped disable trigger stamp").await;
    assert_eq!(stamp().await.unwrap(), "second 50");
}

async fn a_trigger_that_stamps_rows_costs_no_request(client: &Client) {
    let fewest_requests = async || {
        let mut all = BTreeSet::new();
        for _ in 0..5 {
            let plan = rows(client, "explain analyze update stamped set n = n + 1 where id = 1").await;
            all.insert(plan.lines().find(|line| line.starts_with("regions: ")).expect("a line").to_owned());
        }
        all.pop_first()
    };

    let without = fewest_requests().await;
    run(client, "alter table stamped enable trigger stamp").await;
    assert_eq!(fewest_requests().await, without);
    assert_eq!(rows(client, "select stamp from stamped").await, "second 70");
}

/// PostgreSQL leaves the orphans.
async fn a_skipped_cascade_leaves_no_orphan(client: &Client) {
    let setup = format!(
        "create table parents (id int primary key); insert into parents values (1), (2);
         create table children (id int primary key, parent int references parents on delete cascade on update cascade, n int);
         create index on children (n); insert into children values (1, 1, 0), (2, 2, 0), (3, 2, 0); {};
         create trigger interfere before update or delete on children for each row when (pg_trigger_depth() = 0)
             execute function interfere()",
        function(
            "interfere",
            "if old.id = 1 then return case tg_op when 'UPDATE' then old end; end if;
             update children set n = n + 1 where id = 5 - old.id; return coalesce(new, old)"
        ),
    );
    run(client, &setup).await;

    refused(client, "delete from parents where id = 1", "23503", "children").await;
    refused(client, "update parents set id = 9 where id = 1", "23503", "children").await;
    refused(client, "delete from parents where id = 2", "27000", "already modified").await;
    assert_eq!(rows(client, "select count(*) from children where n = 0").await, "3");
}

async fn deferred_triggers_run_as_the_role_that_queued_them(client: &Client) {
    let setup = format!(
        "create role clerk; create table asked (n int); create table askers (name text);
         grant insert on asked, askers to clerk; {};
         create constraint trigger who after insert on asked initially deferred for each row execute function who()",
        function("who", "insert into askers values (current_user); return null"),
    );
    run(client, &setup).await;

    run(client, "begin; set local role clerk; insert into asked values (1); reset role; commit").await;
    run(client, "begin; insert into asked values (2); prepare transaction 'asked'").await;
    run(client, "commit prepared 'asked'").await;
    assert_eq!(
        rows(client, "select count(*), count(*) filter (where name = 'clerk') from askers").await,
        "2|1"
    );
}

async fn waiting_rows_are_bounded(client: &Client) {
    let setup = format!(
        "create table wide (body text); {};
         create constraint trigger idle after insert on wide deferrable for each row execute function idle();
         set meridian.query_memory = '1MB'",
        function("idle", "return null"),
    );
    run(client, &setup).await;

    let insert =
        |count| format!("insert into wide select repeat('x', 1000) from generate_series(1, {count})");
    refused(client, &insert(2_000), "53200", "AFTER triggers").await;
    let twice = format!("set constraints all deferred; {0}; {0}", insert(600));
    refused(client, &twice, "53200", "deferred triggers").await;
    run(client, &format!("{0}; {0}; reset meridian.query_memory", insert(600))).await;
}

/// Users with orders in two regions, and a trigger that copies each change of an order into `audit`.
async fn audited_shop(demo: &Demo, name: &str, placement: &str) -> [Client; 2] {
    let root = connect(&demo.url).await.unwrap();
    run(&root, &format!("create database {name} {THREE_REGIONS} placement {placement}")).await;
    let open = async |n: usize| connect(&demo.urls[n].replace("/app?", &format!("/{name}?"))).await.unwrap();
    let clients = [open(0).await, open(1).await];

    let setup = format!(
        "create table users (id int, primary key (meridian_region, id)) {BY_ROW};
         create table orders (owner int, item text, foreign key (meridian_region, owner) references users on delete cascade) {BY_ROW};
         create table audit (what text) {BY_ROW}; create table central (what text); {};
         create trigger audit after insert or update or delete on orders for each row execute function audit();
         insert into users (meridian_region, id) values ('eu-west', 1), ('us-east', 2), ('us-east', 3);
         insert into orders (meridian_region, owner, item) values ('eu-west', 1, 'tea'), ('us-east', 2, 'pie')",
        function("audit", "insert into audit values (tg_op || ' ' || coalesce(new.item, old.item)); return null"),
    );
    run(&clients[0], &setup).await;
    clients
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trigger_writes_in_the_region_of_its_row() {
    const AUDIT: &str = "select meridian_region, what from audit order by what";
    let demo = Demo::start();

    let [eu, _] = audited_shop(&demo, "open", "default").await;
    run(&eu, "delete from users where id = 2").await;
    assert_eq!(rows(&eu, AUDIT).await, "us-east|DELETE pie\nus-east|INSERT pie\neu-west|INSERT tea");

    a_trigger_cannot_double_a_generated_key(&eu).await;

    let [eu, us] = audited_shop(&demo, "closed", "restricted").await;
    assert_eq!(rows(&eu, AUDIT).await, "us-east|INSERT pie\neu-west|INSERT tea");
    refused(&eu, "delete from users where id = 2", "0A000", "in another region").await;
    run(&eu, "delete from users where id = 3").await;
    run(&us, "begin; delete from users where id = 2; rollback").await;

    for (body, refusal) in [
        ("insert into central values (new.item)", "outside of region \"us-east\""),
        ("update central set what = new.item", "outside of region \"us-east\""),
        ("insert into audit (meridian_region, what) values ('eu-west', new.item)", "table \"audit\""),
        ("insert into shown values (new.item)", "table \"central\""),
        ("execute format('comment on table central is %L', new.item)", "change the schema"),
    ] {
        exports_only_if_declared([&eu, &us], body, refusal).await;
    }
    transition_tables_stay_at_home(&eu).await;
}

async fn a_trigger_cannot_double_a_generated_key(eu: &Client) {
    let copy =
        "if new.n = 1 then begin insert into drawn (meridian_region, id, n) values ('us-east', new.id, 0);
        exception when division_by_zero then end; end if; return new";
    let setup = format!(
        "create table drawn (id uuid primary key default gen_random_uuid(), n int) {BY_ROW}; {};
         create trigger twice before insert on drawn for each row execute function twice()",
        function("twice", copy),
    );
    run(eu, &setup).await;
    refused(eu, "insert into drawn (n) values (1)", "23505", "drawn_pkey").await;
}

async fn exports_only_if_declared([eu, us]: [&Client; 2], body: &str, refusal: &str) {
    let setup = format!(
        "insert into central values ('none'); create view shown as select what from central; {}; {};
         create trigger pass instead of insert on shown for each row execute function pass();
         create trigger export before update on orders for each row execute function export()",
        function("pass", "insert into central values (new.what); return new"),
        function("export", &format!("{body}; return new")),
    );
    run(eu, &setup).await;

    let update = |owner| format!("update orders set item = item where owner = {owner}");
    refused(eu, &update(2), "42501", refusal).await;
    refused(us, &format!("set local meridian.may_export = on; {}", update(2)), "42501", refusal).await;
    run(eu, "alter function export() set meridian.may_export = true").await;
    run(us, &update(2)).await;
    run(eu, "drop view shown; drop function export(), pass() cascade").await;
}

async fn transition_tables_stay_at_home(eu: &Client) {
    let setup = format!(
        "drop trigger audit on orders; delete from audit; {};
         create trigger each after update on orders referencing new table as news execute function each()",
        function("each", "insert into audit select item from news; return null"),
    );
    run(eu, &setup).await;

    refused(eu, "update orders set item = item", "42501", "several regions").await;
    run(eu, "update orders set item = item where owner = 2").await;
    assert_eq!(rows(eu, "select meridian_region, what from audit").await, "us-east|pie");
}

const CLIENTS: u64 = 32;
/// Statements that succeed between two faults.
const STATEMENTS_PER_PHASE: u64 = 150;
const PHASE_MAX: Duration = Duration::from_secs(180);
const ASK_AGAIN: Duration = Duration::from_millis(100);

/// What the clients of the counted table share.
#[derive(Default)]
struct Load {
    succeeded: AtomicU64,
    is_over: AtomicBool,
}

impl Load {
    async fn goes_on(&self) {
        let goal = self.succeeded.load(Ordering::Relaxed) + STATEMENTS_PER_PHASE;
        let reached = async {
            while self.succeeded.load(Ordering::Relaxed) < goal {
                tokio::time::sleep(ASK_AGAIN).await;
            }
        };
        tokio::time::timeout(PHASE_MAX, reached).await.expect("the clients make progress");
    }

    /// Writes until the load is over, and returns the ids that it has been told are there for good.
    async fn write(&self, url: String, number: u64) -> Vec<u64> {
        let (mut client, mut kept) = (None, Vec::new());
        for id in (number * 1_000_000..).step_by(10).take_while(|_| !self.is_over.load(Ordering::Relaxed)) {
            if client.as_ref().is_none_or(Client::is_closed) {
                client = connect(&url).await.ok();
            }
            let Some(client) = &client else {
                tokio::time::sleep(ASK_AGAIN).await;
                continue;
            };

            let sql = match (id / 10 + number) % 4 {
                0 => format!("insert into items values ({id}, 1), ({id} + 1, 2)"),
                1 => format!(
                    "insert into items values ({id}, 1), ({id} - 10, 1) on conflict (id) do update set n = items.n + 1"
                ),
                2 => format!(
                    "with gone as (delete from items where id = {id} - 19) insert into items values ({id}, 3)"
                ),
                _ => format!(
                    "begin; insert into items values ({id}, 1); savepoint s; insert into items values ({id} + 1, 1); rollback to s; commit"
                ),
            };
            match client.batch_execute(&sql).await {
                Ok(()) => {
                    kept.push(id);
                    self.succeeded.fetch_add(1, Ordering::Relaxed);
                }
                Err(error) => {
                    let class = error.code().map_or("08", |code| &code.code()[..2]);
                    assert!(["08", "40", "55", "57", "58"].contains(&class), "{sql}: {error:?}");
                    drop(client.batch_execute("rollback").await);
                }
            }
        }
        kept
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_counting_trigger_stays_right_while_cells_and_routers_die() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let mut cluster = Cluster::create(dir.path(), &[]).await;
    let root = cluster.connect(REGIONS[0], "app").await;
    while rows(&root, "select count(*) from meridian_catalog.cells where state = 'live'").await != "9" {
        tokio::time::sleep(ASK_AGAIN).await;
    }
    run(&root, &format!("create database counted {THREE_REGIONS}")).await;

    // Clients of all regions share each counter. One trigger of each moment keeps its own.
    let count = "update counts set items = items + (new is not null)::int - (old is not null)::int,
            n = n + coalesce(new.n, 0) - coalesce(old.n, 0)
        where kept_by = tg_name and slot = abs(coalesce(new.id, old.id)) / 1000000 % 8; return coalesce(new, old)";
    let setup = format!(
        "create table items (id bigint primary key, n int not null) {BY_ROW};
         create table counts (kept_by text, slot int, items bigint default 0, n bigint default 0, primary key (kept_by, slot));
         insert into counts select * from unnest(array['at_once', 'at_commit']), generate_series(0, 7); {};
         create trigger at_once after insert or update or delete on items for each row execute function count_items();
         create constraint trigger at_commit after insert or update or delete on items initially deferred
             for each row execute function count_items()",
        function("count_items", count),
    );
    run(&cluster.connect(REGIONS[0], "counted").await, &setup).await;

    let load = Arc::new(Load::default());
    let start = |number: u64| {
        let (load, url) = (load.clone(), cluster.url(REGIONS[number as usize % REGIONS.len()], "counted"));
        tokio::spawn(async move { load.write(url, number).await })
    };
    let clients: Vec<_> = (1..=CLIENTS).map(start).collect();

    // The cells of the zones `a` carry the routers.
    for victim in ["eu-west-b", "us-east-a", "eu-west-a", "ap-south-c"] {
        load.goes_on().await;
        cluster.kill_cell(victim);
        load.goes_on().await;
        cluster.start_cell(victim);
    }
    load.goes_on().await;
    load.is_over.store(true, Ordering::Relaxed);
    let kept = futures::future::try_join_all(clients).await.expect("no client fails").concat();

    let client = cluster.connect(REGIONS[0], "counted").await;
    let counted =
        "select count(*) from (select kept_by, sum(items) as items, sum(n) as n from counts group by 1) c
        where (c.items, c.n) = (select count(*), sum(n) from items)";
    assert_eq!(rows(&client, counted).await, "2", "{}", rows(&client, "table counts").await);
    let present = format!("select count(*) from items where id = any (array{kept:?}::bigint[])");
    assert_eq!(rows(&client, &present).await, kept.len().to_string());
}
