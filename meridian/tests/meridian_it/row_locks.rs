//! Row locks conflict as in PostgreSQL: each way to lock or write a row against each other.

use crate::demo::Demo;
use tokio_postgres::{Client, error::SqlState};

/// A strength is a position in this list.
const CLAUSES: [&str; 4] = ["for key share", "for share", "for no key update", "for update"];
/// Source: PostgreSQL's manual, "Conflicting Row-Level Locks".
const CONFLICTS: [[bool; 4]; 4] = [
    [false, false, false, true],
    [false, false, true, true],
    [false, true, true, true],
    [true, true, true, true],
];
/// Statements about row `#`, and the strength with which they lock it. EXPLAIN ANALYZE turns the earlier writes into intents.
const WRITERS: [(&str, usize); 13] = [
    ("update t set v = 1 where id = #", 2),
    ("update t set id = #, u = #, v = 1 where id = #", 2),
    ("update t set v = 1 where id = #; explain analyze select 1", 2),
    // PostgreSQL locks this one FOR UPDATE: in ON CONFLICT it goes by the assigned columns, not by their values.
    ("insert into t values (#, #, 1) on conflict (u) do update set id = excluded.id, v = 1", 2),
    ("insert into t values (#, #, 1) on conflict (id) do update set u = -#", 3),
    ("update t set id = -# where id = #", 3),
    ("update t set u = -# where id = #", 3),
    ("update t set u = -# where id = #; explain analyze select 1", 3),
    ("update t set v = 1 where id = #; select * from t where id = # for update", 3),
    ("update t set v = 1 where id = #; select * from t where id >= # and id < # + 1 for update", 3),
    ("delete from t where id = #", 3),
    ("delete from t where id = #; explain analyze select 1", 3),
    ("select * from t where id = # for update for key share", 3),
];

/// Two sessions. Each case has a row of its own, because locks are released in the background.
struct Sessions {
    holder: Client,
    asker: Client,
    row: usize,
}

impl Sessions {
    /// Whether `asked` does not get its row while the transaction of `held` is open.
    async fn conflict(&mut self, held: &str, asked: &str) -> bool {
        self.row += 1;
        let about_row = |sql: &str| format!("begin; {}", sql.replace('#', &self.row.to_string()));
        self.holder.batch_execute(&about_row(held)).await.expect(held);

        let is_refused = match self.asker.simple_query(&about_row(asked)).await {
            Ok(messages) => {
                let is_empty =
                    matches!(messages.last(), Some(tokio_postgres::SimpleQueryMessage::CommandComplete(0)));
                asked.ends_with("skip locked") && is_empty
            }
            Err(error)
                if error.code() == Some(&SqlState::LOCK_NOT_AVAILABLE) && !asked.ends_with("skip locked") =>
            {
                true
            }
            Err(error) => panic!("{asked}: {error:?}"),
        };

        for session in [&self.asker, &self.holder] {
            session.batch_execute("rollback").await.unwrap();
        }
        is_refused
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn row_locks_conflict_as_in_postgresql() {
    let demo = Demo::start();
    let connect = async || workload::postgres::connect(&demo.url).await.unwrap();
    let mut sessions = Sessions { holder: connect().await, asker: connect().await, row: 0 };
    for sql in [
        "create table t (id int primary key, u int unique, v int)",
        "insert into t select i, i, 0 from generate_series(1, 300) i",
    ] {
        sessions.holder.batch_execute(sql).await.unwrap();
    }

    let lockers = CLAUSES.map(|clause| format!("select * from t where id = # {clause}"));
    let holders = lockers.iter().map(String::as_str).zip(0..).chain(WRITERS);
    for (held, strength) in holders {
        for (clause, conflicts) in CLAUSES.iter().zip(CONFLICTS[strength]) {
            for asked in [
                format!("select * from t where id = # {clause} nowait"),
                format!("select * from t where u = # {clause} skip locked"),
                format!("select * from t where id >= # and id < # + 1 {clause} skip locked"),
            ] {
                assert_eq!(sessions.conflict(held, &asked).await, conflicts, "{held} | {asked}");
            }
        }
    }

    sessions.asker.batch_execute("set lock_timeout = '10ms'").await.unwrap();
    for (asked, strength) in WRITERS {
        for (held, conflicts) in lockers.iter().zip(CONFLICTS[strength]) {
            assert_eq!(sessions.conflict(held, asked).await, conflicts, "{held} | {asked}");
        }
    }
}
