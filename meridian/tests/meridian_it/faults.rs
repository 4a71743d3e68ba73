//! `meridian_inject_fault` in the demo: who may call it, what it refuses, and that rows outlast a crashed zone.

use crate::cut_off::{answer, connect, run, until};
use crate::demo::Demo;

#[tokio::test(flavor = "multi_thread")]
async fn only_superusers_inject_faults_and_no_row_is_lost() {
    let demo = Demo::start();
    let root = connect(&demo.url).await;
    for (arguments, state) in [
        ("'flood', 1, '1 s'", "22023"),
        ("'crash', 1, '-1 s'", "22023"),
        ("'crash', 1, '2 hours'", "22023"),
        ("'crash', 1, '1 s', '1 s'", "22023"),
        ("'slow_disk', 1, '1 s'", "22023"),
        ("'crash', 10, '1 s'", "42704"),
        ("'crash', 'atlantis', '1 s'", "42704"),
    ] {
        assert_eq!(
            answer(&root, &format!("select meridian_inject_fault({arguments})")).await,
            state,
            "{arguments}"
        );
    }
    run(&root, "create role guest; set role guest").await;
    assert_eq!(answer(&root, "select meridian_inject_fault('crash', 1, '1 s')").await, "42501");
    run(&root, "reset role; create table t (id int primary key); insert into t values (1)").await;

    assert_eq!(answer(&root, "select meridian_inject_fault('crash', 'ap-south', '1 hour')").await, "3");
    until(&root, "insert into t values (2) on conflict do nothing; select count(*) from t", "2").await;
    let silent = "select count(*) from meridian_catalog.cells where state = 'silent'";
    until(&root, silent, "3").await;

    assert_eq!(answer(&root, "select meridian_inject_fault('crash', 'ap-south', '0')").await, "3");
    until(&root, silent, "0").await;
    // No majority is left without the cells that have just come back.
    assert_eq!(answer(&root, "select meridian_inject_fault('cut_off', 'us-east', '1 hour')").await, "3");
    until(&root, "insert into t values (3) on conflict do nothing; select count(*) from t", "3").await;
}
