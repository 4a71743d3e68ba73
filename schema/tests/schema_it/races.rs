//! Races that seeds have found, played step by step, because a seed takes another course when the product changes.

use crate::world::{ONE_REGION, in_peace};
use std::time::Duration;
use tokio::time::sleep;

const TABLE: &str = "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 5), (2, 6)";
/// Virtual time in which a statement gets as far as it can.
const SETTLE: Duration = Duration::from_secs(1);

#[test]
fn an_index_does_not_inherit_the_entries_of_one_that_was_rolled_back() {
    in_peace(ONE_REGION, async |world| {
        world.connect(0, "setup").await.lines(TABLE).await;
        let (first, second) = (world.connect(0, "first").await, world.connect(1, "second").await);

        for sql in [
            "BEGIN; CREATE INDEX ON t (v); COMMIT",
            "CREATE INDEX ON t (v)",
            "ALTER TABLE t ADD UNIQUE (v), ADD x int",
        ] {
            first.lines("BEGIN; ALTER TABLE t ADD w int").await;
            tokio::join!(second.lines(sql), async {
                sleep(SETTLE).await;
                first.lines("CREATE INDEX ON t (id, v); ROLLBACK").await;
            });
            assert_eq!(second.problems("t").await.unwrap(), [""; 0], "{sql}");
        }
    });
}

#[test]
fn a_change_gives_its_lock_back_to_a_job_that_was_declared_while_it_waited() {
    in_peace(ONE_REGION, async |world| {
        world.connect(0, "setup").await.lines(TABLE).await;
        let (first, second) = (world.connect(0, "first").await, world.connect(1, "second").await);

        for ms in 0..16 {
            tokio::join!(first.lines("CREATE INDEX CONCURRENTLY ON t (v)"), async {
                sleep(Duration::from_millis(ms)).await;
                second.lines(&format!("ALTER TABLE t ADD c{ms} int")).await;
            });
        }
        assert_eq!(second.problems("t").await.unwrap(), [""; 0]);
    });
}
