//! `meridian workload tpcc` over warehouses in two regions: it stays consistent, and its check finds what is not.

use super::binary;
use super::demo::Demo;
use super::sql::{rows, run};
use workload::postgres::connect;
use workload::tpcc::{self, Database};

/// On a busy machine a short run may end before its first order.
const RUNS_MAX: usize = 20;
/// A wrong change, what undoes it, and the conditions that it breaks.
const DAMAGES: [(&str, &str, &[usize]); 6] = [
    ("update warehouse set w_ytd = w_ytd + 1", "update warehouse set w_ytd = w_ytd - 1", &[1, 8]),
    (
        "update district set d_ytd = d_ytd + 1, d_next_o_id = d_next_o_id + 1",
        "update district set d_ytd = d_ytd - 1, d_next_o_id = d_next_o_id - 1",
        &[1, 2, 9],
    ),
    (
        "insert into new_order (no_w_id, no_d_id, no_o_id) values (1, 1, -5), (1, 1, -3)",
        "delete from new_order where no_o_id < 0",
        &[3, 5, 11],
    ),
    (
        "update orders set o_ol_cnt = o_ol_cnt + 1 where o_id = 1",
        "update orders set o_ol_cnt = o_ol_cnt - 1 where o_id = 1",
        &[4, 6],
    ),
    (
        "update order_line set ol_delivery_d = null where ol_o_id = 1",
        "update order_line set ol_delivery_d = localtimestamp where ol_o_id = 1",
        &[7],
    ),
    (
        "update customer set c_balance = c_balance + 1 where c_id = 1",
        "update customer set c_balance = c_balance - 1 where c_id = 1",
        &[10, 12],
    ),
];

/// What the command prints, or its complaint.
async fn command(database: &Database, options: &str) -> Result<String, String> {
    let mut command = binary::command();
    command.args(["workload", "tpcc", "--shrink", "100", "--regions", &database.regions.join(",")]);
    command.args(database.urls.iter().flat_map(|url| ["--url", url])).args(options.split(' '));
    let output = tokio::task::spawn_blocking(move || command.output()).await.unwrap().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
}

#[tokio::test(flavor = "multi_thread")]
async fn warehouses_in_two_regions_stay_consistent_and_damage_is_found() {
    let demo = Demo::start();
    let create = r#"create database shop primary region "eu-west" regions "us-east""#;
    run(&connect(&demo.url).await.unwrap(), create).await;
    let urls = demo.urls[..2].iter().map(|url| url.replace("/app?", "/shop?")).collect();
    let database =
        Database { urls, warehouses: 2, shrink: 100, regions: vec!["eu-west".into(), "us-east".into()] };

    assert!(command(&database, "--warehouses 2 --seconds 0").await.unwrap().starts_with("loaded in "));
    let client = connect(&database.urls[0]).await.unwrap();
    run(&client, "set search_path = tpcc").await;

    for how in ["serializable", "read-committed --values-in-text"] {
        let options = format!("--warehouses 2 --clients 4 --seconds 2 --isolation {how}");
        let before = rows(&client, "select count(*) from orders").await;
        for runs in 1.. {
            let printed = command(&database, &options).await.unwrap();
            assert!(printed.ends_with("all conditions of consistency hold\n"), "{printed}");
            if rows(&client, "select count(*) from orders").await != before {
                break;
            }
            assert!(runs < RUNS_MAX, "no order is entered: {printed}");
        }
    }
    let refusal = command(&database, "--warehouses 3").await.unwrap_err();
    assert!(refusal.contains("holds warehouses: 2"), "{refusal}");
    assert_eq!(rows(&client, "select distinct region from order_line where ol_w_id = 2").await, "us-east");

    for (damage, repair, expected) in DAMAGES {
        run(&client, damage).await;
        let broken: Vec<usize> =
            tpcc::check(&database).await.unwrap().iter().map(|found| found.number).collect();
        assert_eq!(broken, expected, "{damage}");
        run(&client, repair).await;
    }
}
