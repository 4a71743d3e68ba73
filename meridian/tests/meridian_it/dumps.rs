//! What dumps and files bring, and `dumps.slt` cannot show: COPY's data, hints and notices, and the syntax of later PostgreSQLs.

use super::demo::Demo;
use super::sql::{refused, rows, run};
use std::io::Write;
use std::process::{Command, Stdio};
use tokio_postgres::Client;
use workload::postgres::connect;

/// Options of COPY, data that PostgreSQL refuses too, and a part of the hint.
#[rustfmt::skip]
const REFUSED: &[(&str, &[u8], &str)] = &[
    ("csv header", b"id;name;born;pay\n1;Ada;1815-12-10;1,5\n", "semicolons. Use DELIMITER ';'."),
    ("csv", b"1\tAda, Countess\t1815-12-10\t1.5\n", "tabs. Use DELIMITER E'\\t'."),
    ("", b"1,Ada,1815-12-10,1.5\n", "commas. Use FORMAT csv, DELIMITER ','."),
    ("csv", b"\xef\xbb\xbf1,Ada,1815-12-10,1.5\n", "byte order mark"),
    ("(format csv, header match)", b"\xef\xbb\xbfid,name,born,pay\n", "byte order mark"),
    ("csv header", b"\xff\xfei\0d\0\r\0\n\x001\0\r\0\n\0", "UTF-16"),
    ("csv", b"1,Ren\xe9,1596-03-31,1.5\n", "ENCODING 'WIN1252'"),
    ("csv", b"ID,Name,Born,Pay\n1,Ada,1815-12-10,1.5\n", "Line 1 names the columns. Use HEADER"),
    ("csv", b"Nr,Wer,Wann,Lohn\n1,Ada,1815-12-10,1.5\n", "If line 1 is a heading, use HEADER"),
    ("csv header", b"Staff\n\nid,name,born,pay\n1,Ada,1815-12-10,1.5\n", "begin at line 3, below a title"),
    ("csv header", b"Staff,,,\nNr,Wer,Wann,Lohn\n1,Ada,1815-12-10,1.5\n", "begin at line 2, below a title"),
    ("csv header", b"sep=;\nid;name;born;pay\n", "tail -n +2 does. The fields seem to be separated by semicolons"),
    ("csv", b"1,Ada,1815-12-10,1.5\r\n\r\n", "Line 2 is empty"),
    ("csv", b"1,Ada,1815-12-10,1.5\n,,,\n", "Line 2 is empty"),
    ("csv header", b"name,id,pay,born\nAda,1,1.5,1815-12-10\n", "another order. List them behind the table's name: (name, id, pay, born)."),
    ("csv header", b"id,name\n1,Ada\n", "only some of the columns"),
    ("csv header", b"id,name,born,pay,note\n1,Ada,1815-12-10,1.5,x\n", "a column \"note\""),
    ("csv", b"Ada,1,1815-12-10,1.5\n", "another order than (id, name, born, pay)"),
    ("csv delimiter ';'", b"1;Ada;1815-12-10;1.234,5\n", "decimal comma"),
    ("csv", b"1,Ada,1815-12-10,1,5\n", "1,5 may be one number with a decimal comma"),
    ("csv", b"1,Ada,1815-12-10,\"1,234.5\"\n", "separators between its thousands"),
    ("csv", b"1,Ada,1815-12-10,1.5,\n", "ends with a delimiter"),
    ("csv", b"1.0,Ada,1815-12-10,1.5\n", "without a point: 1."),
    ("csv", b"1,Ada,27.11.1852,1.5\n", "SET DateStyle = 'ISO, DMY'"),
    ("csv", b"1,Ada,1815-12-10,N/A\n", "NULL 'N/A'"),
    ("csv", b"1,Ada,\"\",1.5\n", "FORCE_NULL (born)"),
    ("csv", b"1,\"Ada,1815-12-10,1.5\n2,Bob,,\n", "from line 1 on is not closed"),
];

/// What psql prints for a statement that gets `input`, with errors and notices.
fn psql(demo: &Demo, statement: &str, input: &[u8]) -> String {
    let mut child = Command::new("sh")
        .args(["-c", r#"psql "$0" -Xc "$1" 2>&1"#, &demo.url, statement])
        .env("LC_ALL", "C.UTF-8")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("a shell starts");
    child.stdin.take().expect("stdin is piped").write_all(input).expect("psql reads its input");
    String::from_utf8_lossy(&child.wait_with_output().expect("psql ends").stdout).into_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn dumps_and_files_load_or_are_told_why_not() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.expect("a connection");
    run(&client, "create table staff (id int primary key, name text, born date, pay numeric)").await;

    refused_files_get_hints(&demo);
    doubtful_files_get_one_notice(&demo);
    copy_gives_what_writes_return(&demo, &client).await;
    later_releases_of_postgres_are_understood(&client).await;
    xmloption_decides_what_is_well_formed(&client).await;
}

fn refused_files_get_hints(demo: &Demo) {
    for (options, data, hint) in REFUSED {
        let said = psql(demo, &format!("copy staff from stdin {options}"), data);
        let is_hinted = said.lines().any(|line| line.starts_with("HINT:") && line.contains(hint));
        assert!(said.starts_with("ERROR:") && is_hinted, "{}: {said}", data.escape_ascii());
    }

    let said = psql(demo, "copy staff from stdin csv", b"1,Ada,1815-12-10,1.5\n2,Bob,1900-01-01,much\n");
    assert!(said.starts_with("ERROR:") && !said.contains("HINT:"), "no cause is likely: {said}");
}

fn doubtful_files_get_one_notice(demo: &Demo) {
    let load = |data: &[u8]| psql(demo, "copy staff from stdin csv header", data);
    assert_eq!(
        load(b"id,name,born,pay\n1,Ada,12/27/1815,1\n2,Bob,1900-01-02,2\n3,Cy,5/5/1950,3\n"),
        "COPY 3\n"
    );

    let said = load(b"id,name,born,pay\n4,Di,10/12/1815,4\n5,\xc5\x81ucja,1.2.1900,5\n");
    assert!(
        said.contains("\"10/12/1815\" in line 2 is read with the month first, because DateStyle says MDY"),
        "{said}"
    );
    assert!(said.matches("NOTICE:").count() == 1 && said.ends_with("COPY 2\n"), "{said}");

    let said = load(b"pay,name,born,id\n6,Flo,,6\n");
    assert!(said.starts_with("NOTICE:") && said.contains("(pay, name, born, id)"), "{said}");
}

async fn copy_gives_what_writes_return(demo: &Demo, client: &Client) {
    let copy = |query: &str, options: &str| psql(demo, &format!("copy ({query}) to stdout {options}"), b"");
    let before = rows(client, "select clock_timestamp()").await;

    assert_eq!(
        copy("delete from staff where id = 1 returning id, name, id", "csv header"),
        "id,name,id\n1,Ada,1\n"
    );
    assert_eq!(
        copy("with n as (select 7 as id) insert into staff select id from n returning id, name", ""),
        "7\t\\N\n"
    );
    assert_eq!(copy("update staff set pay = pay * 2 where id = 2 returning pay", ""), "4\n");
    assert_eq!(
        copy("with d as (delete from staff where id > 5 returning id) select sum(id) from d", ""),
        "13\n"
    );
    assert_eq!(
        copy(&format!("select name from staff as of system time '{before}' where id = 1"), ""),
        "Ada\n"
    );

    // Rows that cannot be sent are not deleted.
    assert!(copy("delete from staff returning name", "(encoding 'LATIN1')").contains("no equivalent"));
    refused(client, "begin read only; copy (delete from staff returning id) to stdout", "25006", "read-only")
        .await;
    run(client, "rollback").await;
    assert_eq!(rows(client, "select id from staff order by id").await, "2\n3\n4\n5");
}

/// The statements are as pg_dump 9.6 and 18 write them.
async fn later_releases_of_postgres_are_understood(client: &Client) {
    run(client, "set transaction_timeout = 0; drop extension if exists plpgsql; create role reader; create role staffer").await;
    run(client, "create table seats (a integer constraint given not null no inherit, b integer, c integer)")
        .await;
    run(client, "insert into seats values (1, null, 1)").await;
    run(client, "alter table seats add constraint named not null b not valid, add not null c").await;
    refused(client, "insert into seats values (2, null, 2)", "23514", "named").await;
    refused(client, "insert into seats values (2, 2, null)", "23502", "\"c\"").await;
    run(client, "alter table seats add check (a < 0) not enforced; insert into seats values (3, 3, 3)").await;
    refused(client, "alter table seats add unique (a, b without overlaps)", "0A000", "WITHOUT OVERLAPS")
        .await;

    run(
        client,
        "grant select,maintain,update on table seats to reader; grant maintain on table staff to reader",
    )
    .await;
    run(client, "grant reader to staffer with admin option, inherit true granted by root").await;
    let rights = "select has_table_privilege('staffer', 'seats', 'update'), has_table_privilege('staffer', 'staff', 'select, update')";
    assert_eq!(rows(client, rights).await, "t|f");
    run(client, "grant reader to staffer with inherit false").await;
    assert_eq!(rows(client, rights).await, "f|f");

    run(client, "alter role reader set transaction_timeout = '1h'; set transaction_timeout = '1h'").await;
    assert_eq!(rows(client, "reset all; show transaction_timeout").await, "0");
}

async fn xmloption_decides_what_is_well_formed(client: &Client) {
    let fragments = ["select 'a<b/>'::xml", "select name::xml from staff where id = 2"];
    for fragment in fragments {
        run(client, fragment).await;
    }

    run(client, "create table notes (body xml default 'a<b/>'); set xml option document").await;
    assert_eq!(rows(client, "insert into notes default values returning body").await, "a<b/>");
    for fragment in fragments {
        refused(client, fragment, "2200M", "invalid XML document").await;
    }
    assert_eq!(rows(client, "select '<b/>'::xml").await, "<b/>");
}
