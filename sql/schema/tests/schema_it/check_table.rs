//! CHECK TABLE finds damage that is planted through key-value requests.

use crate::world::{ONE_REGION, THREE_REGIONS, World, in_peace};
use catalog::row::IndexCodec;
use datum::Datum;
use kv::{Bytes, Key};

/// The codecs of a table's indexes, the primary one first.
pub async fn codecs(world: &World, name: &str) -> Vec<IndexCodec> {
    let (id, table) = world.tables().await.into_iter().find(|(_, table)| table.name == name).unwrap();
    table.all_indexes().map(|index| IndexCodec::new(id, &table, index).unwrap()).collect()
}

/// Writes values and deletes keys; gives the writes that undo it.
pub async fn plant(world: &World, writes: Vec<(Key, Option<Bytes>)>) -> Vec<(Key, Option<Bytes>)> {
    let (txn, mut undo) = (world.db.begin(Default::default()), Vec::new());
    for (key, value) in writes {
        undo.push((key.clone(), txn.get(key.clone()).await.unwrap()));
        match value {
            Some(value) => txn.put(key, value).await.unwrap(),
            None => txn.delete(key).await.unwrap(),
        }
    }
    txn.commit().await.unwrap();
    undo
}

#[test]
fn each_kind_of_damage_is_found() {
    in_peace(ONE_REGION, async |world| {
        let client = world.connect(0, "owner").await;
        let rows: Vec<String> = (1..=2_500).map(|n| format!("({n}, {n}, {n}, 1, 1)")).collect();
        client.lines("CREATE TABLE parents (id int PRIMARY KEY); INSERT INTO parents VALUES (1)").await;
        client.lines("CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE, v int, c int NOT NULL CHECK (c > 0), p int REFERENCES parents)").await;
        client.lines("CREATE INDEX by_v ON t (v) INCLUDE (u)").await;
        for rows in rows.chunks(100) {
            client.lines(&format!("INSERT INTO t VALUES {}", rows.join(", "))).await;
        }
        client.lines("ALTER TABLE t ADD CHECK (v < 0) NOT VALID").await;
        let clean = [
            "t_pkey|primary key",
            "t_u_key|unique index",
            "by_v|index",
            "id|not null",
            "c|not null",
            "t_c_check|check",
            "t_p_fkey|foreign key",
        ];
        assert_eq!(client.lines("CHECK TABLE t").await, clean.map(|what| format!("t|{what}|2500|0|")));

        let [primary, by_u, by_v]: [IndexCodec; 3] = codecs(world, "t").await.try_into().unwrap();
        let put = |index: &IndexCodec, row: [i32; 5]| {
            let row = row.map(|value| if value == 0 { Datum::Null } else { Datum::Int4(value) });
            (index.encode_key(&row).unwrap(), Some(index.encode_value(&row)))
        };
        let (last, twin) = ([2_500, 2_500, 2_500, 1, 1], [9_000, 7, 7, 1, 1]);
        let garbage = Some(Bytes::from_static(b"?"));
        let cases = [
            (vec![(put(&by_v, last).0, None)], "by_v|index|2500|1|1 missing"),
            (vec![put(&by_v, twin)], "by_v|index|2500|1|1 dangling"),
            (vec![(put(&by_v, last).0, None), put(&by_v, twin)], "by_v|index|2500|2|1 missing, 1 dangling"),
            (vec![put(&by_v, [7, 8, 7, 1, 1])], "by_v|index|2500|1|1 wrong"),
            (vec![put(&by_u, [8, 7, 7, 1, 1])], "t_u_key|unique index|2500|1|1 wrong"),
            (vec![(put(&by_u, last).0, garbage.clone())], "t_u_key|unique index|2500|1|1 wrong"),
            (vec![put(&primary, twin), put(&by_v, twin)], "t_u_key|unique index|2501|1|1 duplicate"),
            (vec![(put(&primary, twin).0, garbage)], "t_pkey|primary key|2501|1|1 wrong"),
            (vec![put(&primary, [7, 7, 7, 0, 0])], "c|not null|2500|1|1 violating"),
            (vec![put(&primary, [7, 7, 7, -1, 1])], "t_c_check|check|2500|1|1 violating"),
            (
                vec![put(&primary, [7, 7, 7, 1, 2]), put(&primary, [8, 8, 8, 1, 2])],
                "t_p_fkey|foreign key|2500|2|2 violating",
            ),
        ];
        for (damage, found) in cases {
            let undo = plant(world, damage).await;
            assert_eq!(client.problems("parents, t").await.unwrap(), [format!("t|{found}")]);
            plant(world, undo).await;
        }
    });
}

#[test]
fn only_the_owner_checks_and_only_what_is_committed() {
    in_peace(ONE_REGION, async |world| {
        let client = world.connect(0, "owner").await;
        client
            .lines("CREATE TABLE t (v int); CREATE SEQUENCE s; CREATE ROLE ann; GRANT ALL ON t TO ann")
            .await;
        assert_eq!(client.refusal("CHECK TABLE nothing").await, "42P01");
        assert_eq!(client.refusal("CHECK TABLE s").await, "42809");

        for change in ["INSERT INTO t VALUES (1)", "ALTER TABLE t ADD w int"] {
            assert_eq!(client.lines("BEGIN; CHECK TABLE t").await, ["t|t|rows|0|0|"]);
            client.lines(change).await;
            assert_eq!(client.refusal("CHECK TABLE t").await, "25001");
            client.lines("ROLLBACK").await;
        }

        assert_eq!(client.refusal("SET statement_timeout = 1; CHECK TABLE t").await, "57014");
        assert_eq!(client.refusal("SET ROLE ann; CHECK TABLE t").await, "42501");
    });
}

#[test]
fn regions_are_compared_unless_a_policy_keeps_the_keys_at_home() {
    in_peace(THREE_REGIONS, async |world| {
        let client = world.connect(0, "owner").await;
        for sql in [
            "ALTER DATABASE app SET PRIMARY REGION eu",
            "ALTER DATABASE app ADD SUPER REGION world VALUES eu, us",
            "CREATE POLICY MODULE lands FROM BUILTIN 'by-country' WITH ('eu' = 'DE', 'us' = 'US')",
            "CREATE TABLE t (id int PRIMARY KEY, iban text UNIQUE, land text) RESIDENCY lands(land)",
            "INSERT INTO t VALUES (1, 'a', 'DE'), (2, NULL, 'DE'), (3, NULL, 'US')",
        ] {
            client.lines(sql).await;
        }
        assert_eq!(client.problems("t").await.unwrap(), [""; 0]);

        // Both rows of the first region get a twin in the second.
        for index in codecs(world, "t").await {
            let entries = world.scan(index.spans().next().unwrap()).await.into_iter();
            plant(
                world,
                entries
                    .map(|entry| (index.elsewhere(&entry.key).next().unwrap(), Some(entry.value)))
                    .collect(),
            )
            .await;
        }
        let of_key = "t|t_pkey|primary key|5|2|2 duplicate";
        assert_eq!(
            client.problems("t").await.unwrap(),
            [of_key, "t|t_iban_key|unique index|5|1|1 duplicate"]
        );

        client.lines("DROP TABLE t").await;
        client.lines("ALTER POLICY MODULE lands REPLACE FROM BUILTIN 'by-country' WITH ('eu' = 'DE', 'us' = 'US', stay = 'iban')").await;
        client
            .lines("CREATE TABLE t (id int PRIMARY KEY, iban text UNIQUE, land text) RESIDENCY lands(land)")
            .await;
        let gap = "t|t_iban_key|unique index|0|NULL|regions not compared: the keys may not leave them";
        assert_eq!(client.problems("t").await.unwrap(), [gap]);
    });
}
