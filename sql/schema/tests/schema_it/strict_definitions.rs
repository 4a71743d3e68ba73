//! Definitions from before the upgrade to 0.11 keep the rules of 0.10, and later ones get PostgreSQL's.

use crate::deferrable::at_version;
use crate::world::ONE_REGION;
use catalog::ClusterVersion;

#[test]
fn a_check_keeps_the_case_rules_under_which_it_was_defined() {
    at_version(ClusterVersion::V0_10, ONE_REGION, async |world, client| {
        let create =
            |name: &str| format!("CREATE TABLE {name} (code text COLLATE \"C\" CHECK (lower(code) = 'é'))");
        client.lines(&create("earlier")).await;

        schema::raise_cluster_version(&world.db).await.unwrap();
        client.lines("ALTER TABLE earlier ADD n int").await;
        client.lines(&create("later")).await;

        client.lines("INSERT INTO earlier VALUES ('É')").await;
        assert_eq!(client.refusal("INSERT INTO later VALUES ('É')").await, "23514");
    });
}

#[test]
fn unlogged_waits_at_the_version_gate_only_if_the_table_would_be_published() {
    at_version(ClusterVersion::V0_10, ONE_REGION, async |_, client| {
        client.lines("CREATE UNLOGGED TABLE scratch (id int PRIMARY KEY)").await;
        client.lines("CREATE PUBLICATION everything FOR ALL TABLES").await;

        assert_eq!(client.refusal("CREATE UNLOGGED TABLE staging (id int PRIMARY KEY)").await, "55000");
        assert_eq!(client.refusal("ALTER TABLE scratch SET UNLOGGED").await, "55000");
    });
}
