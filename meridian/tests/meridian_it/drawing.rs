//! `meridian explain --svg` draws who computes what, and keeps the statement's text as text.

use super::demo::Demo;
use super::sql::{rows, run};
use workload::postgres::connect;

/// The picture, or what the command has said instead.
fn draw(url: &str, arguments: &[&str]) -> Result<String, String> {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let svg = dir.path().join("plan.svg");
    let mut command = crate::binary::command();
    command.args(["explain", "--url", url, "--svg"]).arg(&svg).args(arguments);

    let done = command.output().expect("the binary starts");
    assert_eq!(done.status.success(), svg.exists());
    std::fs::read_to_string(svg).map_err(|_| String::from_utf8_lossy(&done.stderr).into_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_picture_shows_operators_regions_and_borders() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.expect("a connection");
    run(&client, r#"create database atlas primary region "eu-west" regions "us-east""#).await;
    let url = demo.url.replace("/app?", "/atlas?");
    let client = connect(&url).await.expect("a connection");
    run(
        &client,
        r#"create table "<far>" (id int primary key, k int, note text) locality regional by table in "us-east";
           insert into "<far>" select i, i % 7, 'n' from generate_series(1, 70) i"#,
    )
    .await;

    let query =
        r#"select count(*) from "<far>" a join "<far>" b on a.k = b.k where a.note <> e'<script>&\x01'"#;
    let planned = draw(&url, &[query]).expect("a picture");
    for text in
        ["Hash Join", "&lt;far&gt;", "fragment in us-east", "crosses from us-east to eu-west", "about 1 row"]
    {
        assert!(planned.contains(text), "no {text:?} in\n{planned}");
    }
    assert!(planned.contains("&lt;script&gt;&amp;\u{fffd}") && !planned.contains("<script"), "{planned}");
    assert!(draw(&url, &["--analyze", query]).expect("a picture").contains("1 row, 1 planned"));

    let saved = tempfile::NamedTempFile::new().expect("a file");
    let document = rows(&client, &format!("explain (distsql, format json) {query}")).await;
    std::fs::write(&saved, format!("\u{feff}{}", document.replace('\n', "\r\n"))).expect("room for it");
    let path = saved.path().to_str().expect("a plain path");
    assert!(draw("nowhere", &["--plan", path]).expect("a picture").contains("fragment in us-east"));

    assert!(draw(&url, &["select * from missing"]).unwrap_err().contains(r#""missing" does not exist"#));
    assert!(draw(&url, &[r#"select 1; delete from "<far>""#]).unwrap_err().contains("multiple commands"));
    assert_eq!(rows(&client, r#"select count(*) from "<far>""#).await, "70");
}
