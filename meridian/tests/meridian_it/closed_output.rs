//! The program in a pipeline whose reader ends first, as `tee` does at Ctrl-C.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

#[test]
fn the_demo_stops_in_order_when_nobody_reads_its_output() {
    let data = tempfile::tempdir().unwrap();
    let mut demo = crate::binary::command()
        .args(["demo", "--no-sample", "--listen-sql", "127.0.0.1:0", "--listen-http", "127.0.0.1:0"])
        .arg("--data-dir")
        .arg(data.path())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();

    let mut lines = BufReader::new(demo.stdout.take().unwrap()).lines().map_while(Result::ok);
    assert!(lines.any(|line| line.contains("Ctrl-C stops")));
    drop(lines);

    let signal = format!("kill -TERM {}", demo.id());
    assert!(Command::new("sh").args(["-c", &signal]).status().unwrap().success());
    assert!(demo.wait().unwrap().success());
}
