//! A serializable transaction fails only if another one changes a column that it has used, or the existence of a row.

mod histories;

use crate::client::Client;
use crate::world::{ONE_REGION, World, in_peace};
use async_trait::async_trait;
use kv::{BatchReply, BatchRequest, Key, KvError, Request, request::Refresh};
use kv_client::Sender;
use std::sync::Arc;

const SCHEMA: &str = "
    CREATE TABLE warehouse (id int PRIMARY KEY, code int UNIQUE, tax numeric, ytd int, note text,
        doubled int GENERATED ALWAYS AS (ytd * 2) STORED);
    CREATE TABLE district (id int PRIMARY KEY, warehouse int, next_order int);
    INSERT INTO district VALUES (1, 1, 0), (2, 1, 0);
    CREATE ROLE clerk; GRANT SELECT ON warehouse TO clerk;
    ALTER TABLE warehouse ENABLE ROW LEVEL SECURITY; CREATE POLICY small ON warehouse USING (ytd < 5)";
const RESET: &str = "DELETE FROM warehouse WHERE id < 9; INSERT INTO warehouse VALUES (1, 7, 0.1, 0)";
const NEW_ORDER: &str = "UPDATE district SET next_order = next_order + 1 WHERE id = 1";
/// EXPLAIN ANALYZE turns the buffered writes into intents.
const FLUSH: &str = "EXPLAIN ANALYZE SELECT id FROM warehouse WHERE id < 9 LIMIT 9";

const READ_TAX: &str = "SELECT tax FROM warehouse WHERE id = 1";
const SCAN_TAX: &str = "SELECT tax FROM warehouse WHERE id < 9 LIMIT 9";
const JOIN_TAX: &str = "SELECT tax FROM district d JOIN warehouse w ON w.id = d.warehouse WHERE d.id = 2";
const PAYMENT: &str = "UPDATE warehouse SET ytd = ytd + 10 WHERE id = 1";
const RAISE_TAX: &str = "UPDATE warehouse SET tax = 0.2 WHERE id = 1";

/// Pairs of a read and a rival's write.
const HARMLESS: &[(&str, &str)] = &[
    (READ_TAX, PAYMENT),
    (SCAN_TAX, PAYMENT),
    (JOIN_TAX, PAYMENT),
    ("SELECT tax FROM warehouse WHERE code = 7", PAYMENT),
    ("SELECT id, note FROM warehouse WHERE id = 1", RAISE_TAX),
];
const CONFLICTING: &[(&str, &str)] = &[
    (READ_TAX, RAISE_TAX),
    (SCAN_TAX, RAISE_TAX),
    (JOIN_TAX, RAISE_TAX),
    (READ_TAX, "UPDATE warehouse SET tax = 0.10 WHERE id = 1"),
    ("SELECT note FROM warehouse WHERE id = 1", "UPDATE warehouse SET note = '' WHERE id = 1"),
    ("SELECT note FROM warehouse WHERE id = 1", "DELETE FROM warehouse WHERE id = 1"),
    (SCAN_TAX, "INSERT INTO warehouse VALUES (2)"),
    ("SELECT id FROM warehouse WHERE code = 7", "UPDATE warehouse SET id = 2 WHERE id = 1"),
    ("SELECT tax FROM warehouse WHERE id < 9 AND ytd > 5 LIMIT 9", PAYMENT),
    ("SELECT w::text FROM warehouse w WHERE id = 1", PAYMENT),
    ("SELECT doubled FROM warehouse WHERE id = 1", PAYMENT),
    ("SELECT ytd FROM warehouse WHERE id = 1; SELECT tax FROM warehouse WHERE id = 1", PAYMENT),
    ("SET ROLE clerk; SELECT tax FROM warehouse WHERE id = 1; RESET ROLE", PAYMENT),
];

/// Changes every refresh that a router sends.
struct EditRefreshes(Arc<dyn Sender>, fn(&mut Refresh));

#[async_trait]
impl Sender for EditRefreshes {
    async fn send(&self, mut batch: BatchRequest) -> Result<BatchReply, KvError> {
        for union in &mut batch.requests {
            if let Some(Request::Refresh(refresh)) = &mut union.request {
                self.1(refresh);
            }
        }
        self.0.send(batch).await
    }

    fn end_of_part(&self, key: &Key) -> Option<Key> {
        self.0.end_of_part(key)
    }
}

/// The event that moves the reader above the rival's write.
#[derive(Clone, Copy, Debug)]
enum Cause {
    /// The router sends the refresh.
    NewerRow,
    /// The refresh travels with the commit.
    PushedCommit,
    /// As `NewerRow`, while the rival's write is still an intent.
    OpenRival,
}

struct Sessions {
    reader: Client,
    rival: Client,
    third: Client,
}

impl Sessions {
    async fn start(world: &World) -> Sessions {
        let reader = world.connect(0, "reader").await;
        reader.lines(SCHEMA).await;
        Sessions { reader, rival: world.connect(1, "rival").await, third: world.connect(1, "third").await }
    }

    async fn reader_commits(&self, (read, write): (&str, &str), cause: Cause) -> bool {
        let Sessions { reader, rival, third } = self;
        reader.lines(RESET).await;
        reader.lines(&format!("BEGIN; {read}")).await;
        match cause {
            Cause::NewerRow => rival.lines(&format!("{write}; {NEW_ORDER}")).await,
            Cause::PushedCommit => {
                rival.lines(&format!("{write}; SELECT * FROM district WHERE id = 1")).await
            }
            Cause::OpenRival => {
                rival.lines(&format!("BEGIN; {write}; {FLUSH}")).await;
                third.lines(NEW_ORDER).await
            }
        };

        let outcome = reader.run(&format!("{NEW_ORDER}; COMMIT")).await;
        reader.lines("ROLLBACK").await;
        rival.lines("COMMIT").await;
        outcome.inspect_err(|error| assert_eq!(error.code, "40001", "{error:?}")).is_ok()
    }

    /// The reader has committed above the rival's intent, so the rival's next write must not stay below it.
    async fn a_passed_intent_allows_no_write_skew(&self) {
        let Sessions { reader, rival, third } = self;
        reader.lines(RESET).await;
        reader.lines(&format!("BEGIN; {READ_TAX}")).await;
        rival
            .lines(&format!("BEGIN; SELECT next_order FROM district WHERE id = 2; {PAYMENT}; {FLUSH}"))
            .await;
        third.lines(NEW_ORDER).await;
        reader.lines(&format!("{NEW_ORDER}; UPDATE district SET next_order = 9 WHERE id = 2; COMMIT")).await;
        assert_eq!(rival.refusal(&format!("{RAISE_TAX}; COMMIT")).await, "40001");
        rival.lines("ROLLBACK").await;
    }

    async fn an_update_keeps_the_rivals_columns(&self) {
        let Sessions { reader, rival, .. } = self;
        reader.lines(&format!("BEGIN; {READ_TAX}")).await;
        rival.lines(PAYMENT).await;
        reader.lines(&format!("{RAISE_TAX}; COMMIT")).await;
        assert_eq!(rival.lines("SELECT tax, ytd FROM warehouse WHERE id = 1").await, ["0.2|10"]);
    }
}

#[test]
fn a_read_conflicts_only_with_changes_of_its_columns() {
    in_peace(ONE_REGION, async |world| {
        let mut sessions = Sessions::start(world).await;
        for cause in [Cause::NewerRow, Cause::PushedCommit, Cause::OpenRival] {
            for case in HARMLESS {
                assert!(sessions.reader_commits(*case, cause).await, "{case:?}, {cause:?}");
            }
            for case in CONFLICTING {
                assert!(!sessions.reader_commits(*case, cause).await, "{case:?}, {cause:?}");
            }
        }

        // The rival can still roll back to the higher tax.
        let undone = format!("{RAISE_TAX}; SAVEPOINT s; UPDATE warehouse SET tax = 0.1 WHERE id = 1");
        assert!(!sessions.reader_commits((READ_TAX, &undone), Cause::OpenRival).await);
        sessions.a_passed_intent_allows_no_write_skew().await;
        sessions.an_update_keeps_the_rivals_columns().await;

        // A cell of 0.9 drops the columns when it decodes the request.
        world.tuning.lock().wrap_sender =
            Some(|sender| Arc::new(EditRefreshes(sender, |refresh| refresh.columns = None)));
        world.start_router(3, 99);
        sessions.reader = world.connect(3, "reader").await;
        assert!(!sessions.reader_commits((READ_TAX, PAYMENT), Cause::NewerRow).await);
    });
}
