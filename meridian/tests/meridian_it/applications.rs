//! What applications rely on that a file of statements cannot show: parameters, plans, and the connection itself.

use super::demo::Demo;
use super::sql::{refused, rows, run};
use bytes::{Bytes, BytesMut};
use futures::SinkExt;
use std::error::Error;
use std::pin::pin;
use tokio_postgres::Client;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::{Format, IsNull, ToSql, Type, to_sql_checked};

#[tokio::test(flavor = "multi_thread")]
async fn drivers_get_what_they_expect_of_postgres() {
    let demo = Demo::start();
    let client = workload::postgres::connect(&demo.url).await.expect("a session");

    one_prepared_like_serves_every_pattern(&client).await;
    subnets_are_read_from_an_index(&client).await;
    binary_copy_needs_no_trailer(&client).await;
    parameters_resolve_and_are_checked(&client).await;
    an_argument_that_draws_from_a_sequence_keeps_earlier_writes(&client).await;
    the_session_knows_its_connection(&client).await;
}

async fn assert_plan_has(client: &Client, query: &str, part: &str) {
    let plan = rows(client, &format!("explain {query}")).await;
    assert!(plan.contains(part), "{query}:\n{plan}");
}

async fn one_prepared_like_serves_every_pattern(client: &Client) {
    let table = "create table names (id int primary key, name varchar(9), n int);
        create index names_like on names (name varchar_pattern_ops desc);
        insert into names values (1, 'ann', 1), (2, 'anna', 2), (3, 'joanna', 3), (4, null, 4)";
    run(client, table).await;
    assert!(rows(client, "show create table names").await.contains("(name varchar_pattern_ops DESC)"));

    assert_plan_has(client, "select n from names where name::text like 'an_a%'", "Index Cond: name ^@ 'an'")
        .await;
    assert_plan_has(client, "select n from names where name like (select 'a%')", "using names_like").await;
    assert_plan_has(client, "select n from names where name like '%a'", "Seq Scan").await;

    let query = client.prepare("select n from names where name::text like $1").await.expect("prepared");
    for (pattern, expected) in [(Some("ann%"), vec![1, 2]), (Some("%anna"), vec![2, 3]), (None, vec![])] {
        let found = client.query(&query, &[&pattern]).await.expect("rows");
        let mut found: Vec<i32> = found.iter().map(|row| row.get(0)).collect();
        found.sort_unstable();
        assert_eq!(found, expected, "{pattern:?}");
    }
}

async fn subnets_are_read_from_an_index(client: &Client) {
    run(client, "create table routes (net cidr primary key)").await;
    assert_plan_has(client, "select * from routes where net << '10/8'", "Index Cond: net >=").await;
    assert_plan_has(client, "select * from routes where net = '10/8'", "Index Cond: net =").await;
}

async fn binary_copy_needs_no_trailer(client: &Client) {
    run(client, "create table copied (t text)").await;
    let mut sink = pin!(client.copy_in("copy copied from stdin (format binary)").await.expect("a copy"));
    let data = Bytes::from_static(b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0\0\x01\0\0\0\x01a");
    sink.send(data).await.expect("sent");
    assert_eq!(sink.finish().await.expect("finished"), 1);
}

async fn parameters_resolve_and_are_checked(client: &Client) {
    let row = client.query_one("select trunc($1)", &[&1.5f64]).await.expect("a function of numbers");
    assert_eq!(row.get::<_, f64>(0), 1.0);

    run(client, "prepare callable (void, varchar) as select * from upper($1, $2) as result").await;
    assert_eq!(rows(client, "execute callable (null, 'abc')").await, "ABC");

    let error = client.query("select $1::text", &[&InTextFormat("a\0b")]).await.expect_err("a NUL");
    assert_eq!(error.code(), Some(&SqlState::CHARACTER_NOT_IN_REPERTOIRE));
}

async fn an_argument_that_draws_from_a_sequence_keeps_earlier_writes(client: &Client) {
    run(client, "create table drawn (n bigint primary key)").await;
    run(client, "create sequence draws").await;
    run(client, "prepare draw (bigint) as insert into drawn values ($1)").await;

    for statement in ["begin", "insert into drawn values (0)", "execute draw (nextval('draws'))", "commit"] {
        run(client, statement).await;
    }
    assert_eq!(rows(client, "select count(*) from drawn").await, "2");
}

async fn the_session_knows_its_connection(client: &Client) {
    let addresses = "select inet_server_addr(), inet_server_port() <> client_port from pg_stat_activity
        where client_addr = inet_client_addr() and client_port = inet_client_port()";
    assert_eq!(rows(client, addresses).await, "127.0.0.1|t");

    refused(client, "set client_encoding = 'JOHAB'", "0A000", "JOHAB").await;
    run(client, "set client_encoding = 'sql_ascii'").await;
    assert_eq!(rows(client, "select pg_client_encoding(), length('é')").await, "SQL_ASCII|1");
}

/// A parameter that is sent as JDBC sends strings.
#[derive(Debug)]
struct InTextFormat(&'static str);

impl ToSql for InTextFormat {
    fn to_sql(&self, ty: &Type, out: &mut BytesMut) -> Result<IsNull, Box<dyn Error + Sync + Send>> {
        self.0.to_sql(ty, out)
    }

    fn accepts(_: &Type) -> bool {
        true
    }

    fn encode_format(&self, _: &Type) -> Format {
        Format::Text
    }

    to_sql_checked!();
}
