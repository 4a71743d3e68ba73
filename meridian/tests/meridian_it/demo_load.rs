//! `meridian demo --load` gives every page of a console something to show.

use crate::backends::{session, until};
use crate::demo::Demo;

#[tokio::test(flavor = "multi_thread")]
async fn the_load_writes_in_all_regions_crosses_borders_and_waits_for_locks() {
    let (data, log) = (tempfile::tempdir().unwrap(), tempfile::NamedTempFile::new().unwrap());
    let demo = Demo::with_sample(data.path(), &["--load", "--no-backup"], log.reopen().unwrap().into());
    let client = session(&demo, 0, "app").await.0;

    let sessions = "from pg_stat_activity where application_name";
    until(&client, &format!("select count(*) {sessions} = 'shopper'"), "3").await;
    until(
        &client,
        &format!("select count(*) > 0 {sessions} = 'noisy-seller' and wait_event_type = 'Lock'"),
        "t",
    )
    .await;
    until(
        &client,
        "select count(distinct meridian_region) from market.baskets where book_id is not null",
        "3",
    )
    .await;
    until(&client, "select count(distinct country) from orders where id > 1000000", "3").await;
    let reports =
        "select count(distinct query) >= 2 from pg_stat_statements where query like 'SELECT%GROUP BY%'";
    until(&client, reports, "t").await;

    let said = std::fs::read_to_string(log.path()).unwrap();
    assert!(!said.contains("load is refused"), "{said}");
}
