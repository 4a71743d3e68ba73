//! Keys, foreign keys and policies go by the border of a super region, under both placements.

use crate::client::Client;
use crate::deferrable::at_version;
use crate::lost_home::kill_home;
use crate::world::{ONE_REGION, World, in_peace_with};
use catalog::ClusterVersion;
use std::time::Duration;
use tokio::time::sleep;

/// The routers stand in the first three.
const CELLS: &[&str] = &["de", "fr", "us", "de", "fr", "us", "de", "fr", "us"];
const WITH_THIRD_MEMBER: &[&str] = &["de", "fr", "us", "de", "fr", "us", "de", "fr", "us", "ie", "ie"];

const ADD_OUTSIDER: &str = "ALTER DATABASE app ADD REGION us";
const FRANCE_LEAVES: &str = "ALTER DATABASE app ALTER SUPER REGION eu VALUES de";
const FRANCE_JOINS: &str = "ALTER DATABASE app ALTER SUPER REGION eu VALUES de, fr";
const BY_UUID: &str =
    "CREATE TABLE t (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), v int) LOCALITY REGIONAL BY ROW";
const SAME_UUID: &str = "INSERT INTO t VALUES (md5('a')::uuid)";
const MODULE: &str = "CREATE POLICY MODULE lands FROM BUILTIN 'by-country' WITH ('de' = 'DE', stay = 'iban')";
const ACCOUNTS: &str =
    "CREATE TABLE accounts (land text, iban text) RESIDENCY lands(land) WITHIN SUPER REGION";
const READ_IBAN: &str = "SELECT iban FROM accounts WHERE land = 'DE' LIMIT 1";

/// Gives the test sessions in de, fr and us. The database has de and fr, which form the super region eu.
fn under(
    placement: &'static str,
    cells: &'static [&'static str],
    test: impl AsyncFnOnce(&World, [Client; 3]) + Send + 'static,
) {
    in_peace_with(
        cells,
        |_, options| options.small_table_rows_max = 0,
        async move |world| {
            let de = world.connect(0, "de").await;
            de.lines("ALTER DATABASE app SET PRIMARY REGION de").await;
            de.lines("ALTER DATABASE app ADD SUPER REGION eu VALUES de, fr").await;
            de.lines(&format!("ALTER DATABASE app PLACEMENT {placement}")).await;
            test(world, [de, world.connect(1, "fr").await, world.connect(2, "us").await]).await;
        },
    );
}

fn under_both(test: impl AsyncFnOnce(&World, [Client; 3]) + Copy + Send + 'static) {
    under("DEFAULT", CELLS, test);
    under("RESTRICTED", CELLS, test);
}

#[test]
fn any_key_is_allowed_until_a_border_runs_between_the_regions() {
    under_both(async |_, [de, fr, us]| {
        let create = "CREATE TABLE t (id int PRIMARY KEY) LOCALITY REGIONAL BY ROW";
        de.lines(create).await;
        de.lines("INSERT INTO t VALUES (1)").await;
        assert_eq!(fr.refusal("INSERT INTO t VALUES (1)").await, "23505");
        assert_eq!(fr.problems("t").await.unwrap(), [""; 0]);
        assert!(us.problems("t").await.unwrap().concat().contains("regions not compared"));

        assert_eq!(de.refusal(ADD_OUTSIDER).await, "42P16");
        assert_eq!(de.refusal(FRANCE_LEAVES).await, "42P16");
        de.lines("DROP TABLE t").await;
        de.lines(ADD_OUTSIDER).await;
        assert_eq!(de.refusal(create).await, "42P16");
    });
}

#[test]
fn a_supplied_key_is_checked_in_every_region() {
    under_both(async |_, [de, fr, us]| {
        for sql in [ADD_OUTSIDER, BY_UUID, SAME_UUID] {
            de.lines(sql).await;
        }
        for client in [&fr, &us] {
            assert_eq!(client.refusal(SAME_UUID).await, "23505");
            client.lines(&format!("{SAME_UUID} ON CONFLICT (id) DO NOTHING")).await;
            client.lines("INSERT INTO t (v) VALUES (1)").await;
            let update = "UPDATE t SET id = md5('a')::uuid WHERE meridian_region = gateway_region()";
            assert_eq!(client.refusal(update).await, "23505");
        }
        assert_eq!(de.lines("SELECT v FROM t WHERE id = md5('a')::uuid").await.len(), 1);
    });
}

#[test]
fn a_job_finds_conflicts_between_members_from_inside_and_outside() {
    under("RESTRICTED", CELLS, async |_, [de, fr, us]| {
        de.lines("CREATE TABLE t (id int PRIMARY KEY, v int, r int4range) LOCALITY REGIONAL BY ROW").await;
        de.lines("INSERT INTO t VALUES (2, 7, '[1,5)')").await;
        fr.lines("INSERT INTO t VALUES (3, 7, '[4,9)')").await;

        let changes = [
            ("CREATE UNIQUE INDEX ON t (v)", "23505"),
            ("ALTER TABLE t ADD EXCLUDE USING gist (r WITH &&)", "23P01"),
            ("ALTER TABLE t ALTER id TYPE bigint USING id / 2", "23505"),
        ];
        for (change, code) in changes {
            assert_eq!(fr.refusal(change).await, code, "{change}");
            assert_eq!(us.refusal(change).await, code, "{change}");
        }

        fr.lines("UPDATE t SET id = 4, v = 8, r = '[5,9)' WHERE id = 3").await;
        for (change, _) in changes {
            us.lines(change).await;
        }
    });
}

#[test]
fn a_new_exclusion_constraint_is_checked_on_both_sides_of_the_border() {
    under("DEFAULT", CELLS, async |_, [de, _, us]| {
        de.lines(ADD_OUTSIDER).await;
        de.lines("CREATE EXTENSION btree_gist").await;
        de.lines("CREATE TABLE t (r int4range) LOCALITY REGIONAL BY ROW").await;
        assert_eq!(de.refusal("ALTER TABLE t ADD EXCLUDE USING gist (r WITH &&)").await, "42P16");

        let add = "ALTER TABLE t ADD EXCLUDE USING gist (meridian_region WITH =, r WITH &&)";
        for (writer, changer) in [(&de, &us), (&us, &de)] {
            writer.lines("INSERT INTO t VALUES ('[1,5)'), ('[4,9)')").await;
            assert_eq!(changer.refusal(add).await, "23P01");
            writer.lines("DELETE FROM t").await;
        }
    });
}

#[test]
fn a_foreign_key_joins_only_tables_with_the_same_reach() {
    under_both(async |_, [de, _, us]| {
        let child = |locality: &str| {
            format!("CREATE TABLE child (p int REFERENCES parent ON DELETE CASCADE) LOCALITY {locality}")
        };
        de.lines(ADD_OUTSIDER).await;
        de.lines("CREATE TABLE parent (id int PRIMARY KEY)").await;
        for locality in ["REGIONAL BY TABLE IN us", "REGIONAL BY ROW", "GLOBAL"] {
            assert_eq!(de.refusal(&child(locality)).await, "42P16", "{locality}");
        }

        de.lines(&child("REGIONAL BY TABLE IN fr")).await;
        assert_eq!(de.refusal(FRANCE_LEAVES).await, "42P16");
        us.lines("INSERT INTO parent VALUES (1); INSERT INTO child VALUES (1)").await;
        assert_eq!(us.refusal("INSERT INTO child VALUES (2)").await, "23503");
        us.lines("DELETE FROM parent").await;
        assert_eq!(de.lines("TABLE child LIMIT 1").await, [""; 0]);
    });
}

#[test]
fn the_border_of_a_policy_follows_its_clause_and_the_members() {
    under("DEFAULT", CELLS, async |_, [de, fr, us]| {
        for sql in [MODULE, ACCOUNTS, "INSERT INTO accounts VALUES ('DE', 'DE89')"] {
            de.lines(sql).await;
        }
        assert_eq!(fr.lines(READ_IBAN).await, ["DE89"]);
        assert_eq!(us.refusal(READ_IBAN).await, "42501");

        let plain = "ALTER TABLE accounts SET RESIDENCY lands(land)";
        let within = format!("{plain} WITHIN SUPER REGION");
        for (narrow, widen) in [(plain, within.as_str()), (FRANCE_LEAVES, FRANCE_JOINS)] {
            sleep(Duration::from_secs(1)).await;
            let before = fr.lines("SELECT now()").await.concat();
            sleep(Duration::from_secs(1)).await;
            de.lines(narrow).await;

            // The router reads the past with the catalog of that time, so the cell must refuse.
            let past = format!("SELECT iban FROM accounts AS OF SYSTEM TIME '{before}' LIMIT 1");
            assert_eq!(fr.refusal(&past).await, "42501", "{narrow}");
            assert_eq!(fr.refusal(READ_IBAN).await, "42501", "{narrow}");
            de.lines(widen).await;
            assert_eq!(fr.lines(READ_IBAN).await, ["DE89"], "{widen}");
        }
    });
}

#[test]
fn a_policy_within_a_super_region_waits_at_the_version_gate() {
    at_version(ClusterVersion::V0_9, ONE_REGION, async |_, client| {
        client.lines("ALTER DATABASE app SET PRIMARY REGION eu").await;
        client.lines(&MODULE.replace("'de'", "'eu'")).await;
        let error = client.run(ACCOUNTS).await.unwrap_err();
        assert!(error.message.contains("WITHIN SUPER REGION"), "{error:?}");
    });
}

#[test]
fn a_regional_partitioned_table_waits_at_the_version_gate() {
    at_version(ClusterVersion::V0_10, ONE_REGION, async |_, client| {
        client.lines("ALTER DATABASE app SET PRIMARY REGION eu").await;
        let create = "CREATE TABLE t (year int) PARTITION BY LIST (year) LOCALITY REGIONAL BY ROW";
        assert_eq!(client.refusal(create).await, "55000");
    });
}

/// Adds a third member and the outsider, and lets the super region survive the loss of a member.
async fn survive_region(client: &Client) {
    client.lines("ALTER DATABASE app ALTER SUPER REGION eu VALUES de, fr, ie SURVIVE REGION FAILURE").await;
    client.lines(ADD_OUTSIDER).await;
}

#[test]
fn protected_columns_and_cascades_outlive_their_home_region() {
    under("RESTRICTED", WITH_THIRD_MEMBER, async |world, [_, fr, us]| {
        survive_region(&fr).await;
        for sql in [
            MODULE,
            ACCOUNTS,
            "INSERT INTO accounts VALUES ('DE', 'DE89')",
            "CREATE TABLE a (id int PRIMARY KEY)",
            "CREATE TABLE b (id int PRIMARY KEY, a int REFERENCES a ON DELETE CASCADE)",
            "CREATE TABLE c (b int REFERENCES b ON DELETE CASCADE)",
            "INSERT INTO a VALUES (1), (2), (3); INSERT INTO b VALUES (4, 1), (5, 2), (6, 3)",
            "INSERT INTO c VALUES (4), (5), (6)",
        ] {
            fr.lines(sql).await;
        }
        kill_home(world);
        sleep(Duration::from_secs(15)).await;

        assert_eq!(fr.lines(READ_IBAN).await, ["DE89"]);
        assert_eq!(us.refusal(READ_IBAN).await, "42501");
        fr.lines("DELETE FROM a WHERE id = 1").await;
        us.lines("DELETE FROM a WHERE id = 2").await;
        assert_eq!(fr.lines("TABLE c LIMIT 9").await, ["6"]);
    });
}

#[test]
fn explain_counts_trips_by_the_goal_and_the_replicas_of_each_region() {
    under("DEFAULT", WITH_THIRD_MEMBER, async |_, [de, fr, us]| {
        survive_region(&de).await;
        de.lines("CREATE TABLE inside (id int PRIMARY KEY)").await;
        de.lines("CREATE TABLE outside (id int PRIMARY KEY) LOCALITY REGIONAL BY TABLE IN us").await;

        for (client, sql, expected) in [
            (&de, "INSERT INTO inside VALUES (1)", "Serializable: 1 round trip"),
            (&us, "INSERT INTO outside VALUES (1)", "Serializable: 0 round trips"),
            (&fr, "SELECT id FROM inside WHERE id = 1", "Bounded Staleness: 0 round trips"),
            (&us, "SELECT id FROM inside WHERE id = 1", "Bounded Staleness: 1 round trip"),
        ] {
            let lines = client.lines(&format!("EXPLAIN (CONSISTENCY) {sql}")).await;
            assert!(lines.iter().any(|line| line.starts_with(expected)), "{sql}: {lines:?}");
        }
    });
}
