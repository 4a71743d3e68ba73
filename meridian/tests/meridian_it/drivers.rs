//! What an application does with tokio-postgres: every type as the binary protocol carries it, a transaction with a
//! savepoint, errors with their fields, COPY. The bytes are PostgreSQL 15's (`SELECT int4send(...)` and its kin).

use super::demo::Demo;
use std::error::Error;
use std::pin::pin;

use bytes::BytesMut;
use futures::SinkExt;
use tokio_postgres::error::SqlState;

use tokio_postgres::types::{FromSql, IsNull, ToSql, Type, to_sql_checked};
use tokio_postgres::{Client, SimpleQueryMessage};

/// A type, a value as text, the same as PostgreSQL sends it in binary.
const TYPES: &[(&str, &str, &str)] = &[
    ("bool", "t", "01"),
    ("int2", "-2", "fffe"),
    ("int4", "65536", "00010000"),
    ("int8", "-1", "ffffffffffffffff"),
    ("float4", "0.5", "3f000000"),
    ("float8", "-2.5", "c004000000000000"),
    ("numeric", "-12345.678", "0003000140000003000109291a7c"),
    ("text", "naïve 🐘", "6e61c3af766520f09f9098"),
    ("varchar(9)", "vary", "76617279"),
    ("char(5)", "ab   ", "6162202020"),
    ("bytea", "\\x00ff", "00ff"),
    ("date", "2024-02-29", "00002279"),
    ("timestamp", "1999-12-31 23:59:59.999999", "ffffffffffffffff"),
    ("timestamptz", "2038-01-19 03:14:08+00", "0004441ec4c82000"),
    ("interval", "1 year 2 mons -3 days +04:05:06.000007", "000000036c8bc087fffffffd0000000e"),
    ("time", "24:00:00", "000000141dd76000"),
    ("timetz", "01:02:03.5-04:30", "00000000ddf019e000003f48"),
    ("bit(9)", "100000001", "000000098080"),
    ("varbit", "101", "00000003a0"),
    ("money", "-$1,234.56", "fffffffffffe1dc0"),
    ("pg_lsn", "16/B374D848", "00000016b374d848"),
    ("tid", "(4294967295,2)", "ffffffff0002"),
    ("xid8", "18446744073709551614", "fffffffffffffffe"),
    ("pg_snapshot", "1:9:3", "00000001000000000000000100000000000000090000000000000003"),
    (
        "int2[]",
        "[0:1][1:1]={{1},{NULL}}",
        "00000002000000010000001500000002000000000000000100000001000000020001ffffffff",
    ),
    ("uuid", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "a0eebc999c0b4ef8bb6d6bb9bd380a11"),
    ("inet", "192.0.2.1/24", "02180004c0000201"),
    ("cidr", "2001:db8::/32", "0320011020010db8000000000000000000000000"),
    ("macaddr", "08:00:2b:01:02:03", "08002b010203"),
    ("macaddr8", "08:00:2b:01:02:03:04:05", "08002b0102030405"),
    ("jsonb", "{\"a\": 1.0}", "017b2261223a20312e307d"),
    ("jsonpath", "$.\"a\"", "01242e226122"),
    ("xml", "<a>é</a>", "3c613ec3a93c2f613e"),
    ("point", "(0.5,-2.5)", "3fe0000000000000c004000000000000"),
    ("oid", "4294967295", "ffffffff"),
    ("name", "a_name", "615f6e616d65"),
    ("\"char\"", "x", "78"),
    (
        "int4[]",
        "{1,NULL,3}",
        "00000001000000010000001700000003000000010000000400000001ffffffff0000000400000003",
    ),
    ("text[]", "{\"a,b\",\"\"}", "000000010000000000000019000000020000000100000003612c6200000000"),
];

/// A value of any type as its bytes.
#[derive(Debug, PartialEq)]
pub struct Raw(pub Vec<u8>);

impl<'a> FromSql<'a> for Raw {
    fn from_sql(_: &Type, raw: &'a [u8]) -> Result<Self, Box<dyn Error + Sync + Send>> {
        Ok(Raw(raw.to_vec()))
    }
    fn accepts(_: &Type) -> bool {
        true
    }
}
impl ToSql for Raw {
    fn to_sql(&self, _: &Type, out: &mut BytesMut) -> Result<IsNull, Box<dyn Error + Sync + Send>> {
        out.extend_from_slice(&self.0);
        Ok(IsNull::No)
    }
    fn accepts(_: &Type) -> bool {
        true
    }
    to_sql_checked!();
}

fn bytes(hex: &str) -> Vec<u8> {
    (0..hex.len()).step_by(2).map(|i| u8::from_str_radix(&hex[i..i + 2], 16).expect("two digits")).collect()
}

/// The first value of the first row, by the simple protocol.
async fn text(client: &Client, sql: &str) -> Option<String> {
    let messages = client.simple_query(sql).await.expect(sql);
    messages.iter().find_map(|m| match m {
        SimpleQueryMessage::Row(row) => row.get(0).map(str::to_owned),
        _ => None,
    })
}

async fn types(client: &Client) {
    let columns: Vec<String> = TYPES.iter().enumerate().map(|(i, t)| format!("c{i} {}", t.0)).collect();
    let create = format!("CREATE TABLE driver_types (id int PRIMARY KEY, {})", columns.join(", "));
    client.batch_execute(&create).await.expect("a table of every type");
    let places: Vec<String> = (0..TYPES.len()).map(|i| format!("${}", i + 2)).collect();
    let insert = format!("INSERT INTO driver_types VALUES ($1, {})", places.join(", "));
    let values: Vec<Raw> = TYPES.iter().map(|t| Raw(bytes(t.2))).collect();
    let mut parameters: Vec<&(dyn ToSql + Sync)> = vec![&1i32];
    parameters.extend(values.iter().map(|v| v as &(dyn ToSql + Sync)));
    client.execute(&insert, &parameters).await.expect("binary parameters of every type");
    let row = client.query_one("SELECT * FROM driver_types", &[]).await.expect("the row");
    for (i, (name, shown, _)) in TYPES.iter().enumerate() {
        assert_eq!(row.get::<_, Raw>(i + 1), values[i], "{name} in binary");
        let got = text(client, &format!("SELECT c{i} FROM driver_types")).await;
        assert_eq!(got.as_deref(), Some(*shown), "{name} as text");
    }
}

async fn transactions(client: &mut Client) {
    let create =
        "CREATE TABLE driver_rows (id serial PRIMARY KEY, v text NOT NULL CONSTRAINT driver_v UNIQUE)";
    client.batch_execute(create).await.expect("a table");
    let insert =
        client.prepare("INSERT INTO driver_rows (v) VALUES ($1) RETURNING id").await.expect("prepared");
    let mut txn = client.transaction().await.expect("a transaction");
    txn.query_one(&insert, &[&"kept"]).await.expect("a row");
    let savepoint = txn.savepoint("s").await.expect("a savepoint");
    let error = savepoint.query_one(&insert, &[&"kept"]).await.expect_err("a duplicate");
    let fields = error.as_db_error().expect("an error of the server");
    assert_eq!(fields.code(), &SqlState::UNIQUE_VIOLATION);
    assert_eq!(fields.schema(), Some("public"));
    assert_eq!(fields.table(), Some("driver_rows"));
    assert_eq!(fields.constraint(), Some("driver_v"));
    assert_eq!(fields.detail(), Some("Key (v)=(kept) already exists."));
    savepoint.rollback().await.expect("a rollback to the savepoint");
    txn.query_one(&insert, &[&"after"]).await.expect("the transaction goes on");
    txn.commit().await.expect("a commit");
    let rows = client.query("SELECT v FROM driver_rows ORDER BY id", &[]).await.expect("rows");
    assert_eq!(rows.iter().map(|r| r.get(0)).collect::<Vec<&str>>(), ["kept", "after"]);
}

async fn copy(client: &Client) {
    let sink = client.copy_in("COPY driver_rows (v) FROM STDIN").await.expect("COPY begins");
    let mut sink = pin!(sink);
    sink.send(&b"one\ntwo\n"[..]).await.expect("data is taken");
    assert_eq!(sink.finish().await.expect("COPY ends"), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn tokio_postgres_finds_what_it_expects_of_postgresql() {
    let demo = Demo::start();
    let mut client = workload::postgres::connect(&demo.url).await.expect("a connection");
    types(&client).await;
    transactions(&mut client).await;
    copy(&client).await;
}
