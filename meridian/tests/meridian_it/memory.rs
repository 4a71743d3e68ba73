//! No statement takes the process's memory or holds one of its threads: it ends with its answer, a limit's error, or its timeout.

use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use futures::future::join_all;
use tokio_postgres::Client;
use workload::postgres::connect;

const LIMIT_BYTES: usize = 768 << 20;
/// Its elements share one string, and its text would have 10 GB.
const SHARED: &str = "array_fill(repeat('x', 1000000), array[10000])";

fn nested(levels: usize, innermost: &str, wrap: impl Fn(&str) -> String) -> String {
    (0..levels).fold(innermost.to_owned(), |inner, _| wrap(&inner))
}

/// The SQLSTATE with which a statement fails.
async fn failure(client: &Client, sql: &str) -> String {
    let error = client.batch_execute(sql).await.expect_err(sql);
    error.code().unwrap_or_else(|| panic!("{sql}: {error:?}")).code().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn large_values_are_refused_and_the_process_stays_within_its_limit() {
    let demo = Demo::start_with(&["--memory", &LIMIT_BYTES.to_string()]);
    let client = connect(&demo.url).await.unwrap();
    run(&client, "create table kept (id int primary key, a text[])").await;
    run(&client, "create extension hstore; create extension pg_cron").await;

    let doubled = |step: &str, first: &str| {
        nested(40, &format!("select {first} x"), |inner| format!("select {step} x from ({inner} offset 0) q"))
    };
    let too_large = [
        format!("select {SHARED}"),
        format!("select {SHARED}::text"),
        format!("insert into kept values (1, {SHARED})"),
        format!("select distinct {SHARED} from generate_series(1, 2)"),
        doubled("x || x", "repeat('x', 3000000)"),
        doubled("x || x", "array[repeat('x', 3000000)]"),
        "select replace(repeat('x', 1000), 'x', repeat('y', 1000000))".to_owned(),
        "select regexp_replace(repeat('x', 1000), 'x', repeat('y', 1000000), 'g')".to_owned(),
        "select array_fill(''::text, array[1000])::char(1000000)[]".to_owned(),
        "select string_to_array(repeat('x', 30000000), null)".to_owned(),
        "select ('{' || repeat('1,', 30000000) || '1}')::int[]".to_owned(),
        "select repeat('1 ', 20000000)::oidvector".to_owned(),
        "select to_json(repeat(chr(1), 50000000))".to_owned(),
        "select hstore_to_json(hstore('k', repeat(chr(1), 100000000)))".to_owned(),
        "select hstore_to_jsonb_loose(hstore(repeat(chr(1), 50000000), 't'))".to_owned(),
        "select cron.schedule(repeat('* ', 10000000), 'select 1')".to_owned(),
        format!(
            "create table due (at timestamptz) with (ttl_expiration_expression = 'at', ttl_job_cron = '{}1 * * * *')",
            "1,".repeat(500)
        ),
        "select 'x' ~ repeat('(a|b)', 2000000)".to_owned(),
        "select to_char(now(), repeat('Month', 1000000))".to_owned(),
    ];
    for sql in &too_large {
        let code = failure(&client, sql).await;
        assert!(["54000", "53200"].contains(&code.as_str()), "{sql}: {code}");
    }

    // Each level doubles the quotes. The row that cannot be sent is found before its write commits.
    let quoted = nested(2, "repeat('\"', 70000000)", |inner| format!("row({inner})"));
    let code = failure(&client, &format!("insert into kept values (1) returning {quoted}")).await;
    assert!(["54000", "53200"].contains(&code.as_str()), "{code}");
    assert_eq!(rows(&client, "select count(*) from kept").await, "0");

    // A job computes these, and no piece of them is large.
    run(&client, "create table source as select 'x'::text v from generate_series(1, 5000)").await;
    let padded = "cardinality(array_fill(v, array[100000])::char(100000)[])";
    for sql in [
        format!("create index on source (({padded}))"),
        format!("alter table source add check ({padded} > 0)"),
    ] {
        assert_eq!(failure(&client, &sql).await, "54000", "{sql}");
    }

    deep_stacks_are_given_back(&demo, &client).await;

    let wide = "select repeat(md5(g::text), 32000) x from generate_series(1, 1000) g offset 0";
    assert_eq!(rows(&client, &format!("select sum(octet_length(x)) from ({wide}) q")).await, "1024000000");

    greedy_sessions_leave_room_for_others(&demo, &client).await;
    assert!(demo.peak_bytes() < LIMIT_BYTES + demo.mapped_bytes(), "{} bytes at the peak", demo.peak_bytes());
}

async fn deep_stacks_are_given_back(demo: &Demo, client: &Client) {
    let deep = nested(190, "id", |inner| format!("({inner}{})", " + id".repeat(700)));
    assert_eq!(failure(client, &format!("select {deep} from kept")).await, "54001");
    assert!(demo.deepest_stack_bytes() < 16 << 20, "a stack of {} bytes stays", demo.deepest_stack_bytes());
}

/// Each statement would keep 10 GB, and none of its values is too large.
async fn greedy_sessions_leave_room_for_others(demo: &Demo, other: &Client) {
    let greedy = |_| async {
        let client = connect(&demo.url).await.unwrap();
        let sql = "select max(length(x)) from (select string_agg(repeat('x', 1000), '') over (order by g) x
            from generate_series(1, 4500) g) q";
        assert_eq!(failure(&client, sql).await, "53200");
        assert_eq!(rows(&client, "select 1").await, "1");
    };
    let modest = async {
        for id in 0..20 {
            run(other, &format!("insert into kept values ({id})")).await;
        }
    };
    tokio::join!(join_all((0..4).map(greedy)), modest);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_type_that_names_another_several_times_at_each_level_is_quick() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.unwrap();
    run(&client, "set statement_timeout = '60s'; create type t0 as (a int, b int, c int)").await;
    for level in 1..20 {
        run(&client, &format!("create type t{level} as (a t{0}, b t{0}, c t{0})", level - 1)).await;
    }

    run(&client, "create table nest (x t19)").await;
    run(&client, "insert into nest values (null), (row(null, null, null))").await;
    assert_eq!(rows(&client, "select * from nest order by 1").await, "(,,)\nNULL");
}

#[tokio::test(flavor = "multi_thread")]
async fn one_long_call_ends_at_the_timeout_or_on_request() {
    let demo = Demo::start();
    let (client, other) = (connect(&demo.url).await.unwrap(), connect(&demo.url).await.unwrap());
    run(&client, "create extension pgcrypto; create table one as select 3000000 n").await;

    // Each would take minutes or hours: while it is planned, in either executor, or in a cell.
    let like = |n: &str| format!("repeat('a', {n}) like '%' || repeat('a', {n} / 2) || 'b'");
    let endless = [
        format!("select {}", like("3000000")),
        format!("select {} from one", like("n")),
        format!("select {} from generate_series(3000000, 3000001) n order by 1", like("n")),
        format!("select count(*) from one where {}", like("n")),
        // Only the back references refute this, for each way to divide the odd number of letters.
        "select repeat('a', 3000001) ~ '^(a*)(a*)\\1\\2$'".to_owned(),
        "select count(crypt(g::text, gen_salt('bf', 15))) from generate_series(1, 1000) g".to_owned(),
        "select count(factorial(32000 + g % 100)) from generate_series(1, 100000) g".to_owned(),
        "select array_fill(1, array[1000000]) && array_fill(2, array[1000000])".to_owned(),
        "select sum(g) over (rows between current row and unbounded following) from generate_series(1, 300000) g".to_owned(),
    ];
    run(&client, "set statement_timeout = '200ms'").await;
    for sql in &endless {
        refused(&client, sql, "57014", "statement timeout").await;
    }

    run(&client, "reset statement_timeout").await;
    let cancel = format!("select pg_cancel_backend({})", rows(&client, "select pg_backend_pid()").await);
    let cancelling = async {
        loop {
            run(&other, &cancel).await;
        }
    };
    tokio::select! {
        () = refused(&client, &endless[0], "57014", "user request") => {}
        () = cancelling => {}
    }
}
