//! A name resolves as of the last acknowledged commit, even at a router that hears of changes late. Times are virtual.

use crate::client::Client;
use crate::world::{ONE_REGION, World, in_peace_with};
use planner::routine::{Cause, Failure};
use std::time::Duration;

/// Far longer than a statement takes, and shorter than the wait before the mailbox is used.
const ANNOUNCEMENT_DELAY: Duration = Duration::from_millis(150);

const SHARED: &str = "CREATE SCHEMA shared; SET search_path = shared;
    CREATE TABLE one (id int PRIMARY KEY); INSERT INTO one VALUES (1);
    CREATE TABLE account (id int PRIMARY KEY, name text); INSERT INTO account VALUES (1, 'old');
    CREATE SEQUENCE numbers; CREATE DOMAIN label AS text;
    CREATE FUNCTION f(numeric) RETURNS text LANGUAGE sql AS $$SELECT 'old'$$;
    CREATE OPERATOR !! (RIGHTARG = numeric, FUNCTION = f);
    CREATE FUNCTION by_query() RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT name FROM account WHERE id = 1); END';
    CREATE FUNCTION by_call() RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN f(1); END';
    CREATE FUNCTION by_row() RETURNS text LANGUAGE plpgsql AS 'DECLARE r Account%ROWTYPE; BEGIN r.id := 1; RETURN r; END';
    CREATE ROLE visitor; GRANT USAGE ON SCHEMA shared TO visitor; GRANT SELECT ON account TO visitor";

const SCHEMA: &str = "CREATE SCHEMA #";
const TABLE: &str =
    "CREATE TABLE #.account (id int PRIMARY KEY, name text); INSERT INTO #.account VALUES (1, 'new')";
const OVERLOAD: &str = "CREATE FUNCTION #.f(int) RETURNS text LANGUAGE sql AS $$SELECT 'new'$$";
const COLUMN: &str = "ALTER TABLE #.account ADD extra int DEFAULT 7";
const READ: &str = "SELECT name FROM account WHERE id = 1";

/// The set-up, the change, a query, and its answer after the change. `#` is the first schema of the search path.
const CASES: &[(&[&str], &[&str], &str, &str)] = &[
    (&[], &[SCHEMA, TABLE], READ, "new"),
    (&[SCHEMA], &[TABLE], READ, "new"),
    (&[SCHEMA], &[TABLE], "UPDATE account SET name = name WHERE id = 1 RETURNING name", "new"),
    (&[SCHEMA], &[TABLE], "EXECUTE kept", "new"),
    (&[SCHEMA], &[TABLE], "SELECT by_query() FROM one WHERE id = 1", "new"),
    (&[SCHEMA, "CREATE TABLE #.other ()"], &["DROP TABLE #.other", TABLE], READ, "new"),
    (&[SCHEMA], &["CREATE VIEW #.account AS SELECT 1 AS id, 'new' AS name"], READ, "new"),
    (
        &[SCHEMA, TABLE, "ALTER TABLE #.account RENAME TO a"],
        &["ALTER TABLE #.a RENAME TO account"],
        READ,
        "new",
    ),
    (
        &[SCHEMA, TABLE, "ALTER TABLE #.account SET SCHEMA public"],
        &["ALTER TABLE public.account SET SCHEMA #"],
        READ,
        "new",
    ),
    (&[SCHEMA, TABLE, "ALTER SCHEMA # RENAME TO aside"], &["ALTER SCHEMA aside RENAME TO #"], READ, "new"),
    (&[SCHEMA, TABLE], &["DROP TABLE #.account"], READ, "old"),
    (
        &[SCHEMA, TABLE, "GRANT SELECT ON #.account TO visitor"],
        &["GRANT USAGE ON SCHEMA # TO visitor"],
        "SET LOCAL ROLE visitor; SELECT name FROM account WHERE id = 1",
        "new",
    ),
    (&[], &[SCHEMA], "SELECT current_schema() = '#' FROM one WHERE id = 1", "t"),
    (&[SCHEMA], &[OVERLOAD], "SELECT f(id) FROM one WHERE id = 1", "new"),
    (&[SCHEMA], &[OVERLOAD], "SELECT by_call() FROM one WHERE id = 1", "new"),
    (
        &[SCHEMA, OVERLOAD],
        &["CREATE OPERATOR #.!! (RIGHTARG = int, FUNCTION = #.f)"],
        "SELECT !! id FROM one WHERE id = 1",
        "new",
    ),
    (&[SCHEMA], &["CREATE DOMAIN #.label AS int"], "SELECT '07'::label FROM one WHERE id = 1", "7"),
    (
        &[SCHEMA],
        &["CREATE SEQUENCE #.numbers START 70"],
        "SELECT nextval('numbers') FROM one WHERE id = 1",
        "70",
    ),
    (
        &[SCHEMA, TABLE],
        &["DROP TABLE #.account"],
        "SELECT to_regclass('#.account') IS NULL FROM one WHERE id = 1",
        "t",
    ),
    (&[SCHEMA], &[TABLE], "PREPARE # AS SELECT name FROM #.account WHERE id = 1; EXECUTE #", "new"),
    (&[SCHEMA, TABLE], &[COLUMN], "PREPARE # AS SELECT extra FROM account WHERE id = 1; EXECUTE #", "7"),
    (
        &[SCHEMA, TABLE],
        &[COLUMN],
        "DECLARE c CURSOR WITH HOLD FOR SELECT * FROM account WHERE id = 1; FETCH c; CLOSE c",
        "1|new|7",
    ),
    (
        &[SCHEMA, TABLE],
        &[COLUMN],
        "CREATE TABLE copied AS SELECT * FROM account WHERE id = 1; SELECT * FROM copied LIMIT 1; DROP TABLE copied",
        "1|new|7",
    ),
    (&[SCHEMA, TABLE], &[COLUMN], "SELECT (NULL::account).* FROM one WHERE id = 1", "NULL|NULL|NULL"),
    (&[SCHEMA, TABLE], &[COLUMN], "SELECT by_row() FROM one WHERE id = 1", "(1,,)"),
];

/// A session at a router whose messages to other routers are late, and one at another router.
async fn changer_and_user(world: &World) -> (Client, Client) {
    let describe =
        |error| Failure { report: Box::default(), cause: Cause::Planner(error), is_catchable: true };
    planner::routine::install(Box::new(routines::Interpreter { describe }));

    world.tuning.lock().question_delay = Some(ANNOUNCEMENT_DELAY);
    world.router(0).1.end();
    world.start_router(0, 1);

    let changer = world.connect(0, "changer").await;
    changer.lines(SHARED).await;
    (changer, world.connect(1, "user").await)
}

/// A poll would hide a late announcement.
fn poll_rarely(_router: u64, options: &mut schema::CatalogOptions) {
    options.poll = Duration::from_secs(3);
}

#[test]
fn a_cached_plan_follows_a_change_that_another_router_has_acknowledged() {
    in_peace_with(ONE_REGION, poll_rarely, async |world| {
        let (changer, user) = changer_and_user(world).await;
        user.lines(&format!("SET search_path = shared; PREPARE kept AS {READ}")).await;

        let mut wrong = Vec::new();
        for (number, (set_up, change, query, wanted)) in CASES.iter().enumerate() {
            let own = |sql: &str| sql.replace('#', &format!("tenant{number}"));
            let answer = async || {
                user.run(&own(query))
                    .await
                    .map(|rows| rows.iter().map(crate::client::line).collect::<String>())
            };
            changer.lines(&own(&set_up.join(";"))).await;
            user.lines(&own("SET search_path = #, shared")).await;
            for _ in 0..2 {
                assert_ne!(answer().await.ok().as_deref(), Some(*wanted), "{query} before {change:?}");
            }

            changer.lines(&own(&change.join(";"))).await;
            let found = answer().await;
            if found.as_deref().ok() != Some(*wanted) {
                wrong.push(format!("{query} after {change:?}: {found:?}"));
            }
        }
        assert!(wrong.is_empty(), "{wrong:#?}");
    });
}

#[test]
fn the_next_holder_of_an_advisory_lock_finds_the_table_that_was_created_under_it() {
    in_peace_with(ONE_REGION, poll_rarely, async |world| {
        let (changer, user) = changer_and_user(world).await;
        let lock = "SELECT pg_advisory_xact_lock(1)";
        changer.lines(&format!("BEGIN; {lock}; {SCHEMA}; {TABLE}").replace('#', "tenant")).await;

        let read = format!("SET search_path = tenant, shared; {lock}; {READ}");
        assert_eq!(tokio::join!(user.lines(&read), changer.lines("COMMIT")).0, ["", "new"]);
    });
}

#[test]
fn a_paused_router_does_not_resolve_names_by_its_old_catalog() {
    in_peace_with(ONE_REGION, poll_rarely, async |world| {
        let (changer, user) = changer_and_user(world).await;
        assert_eq!(user.lines(&format!("SET search_path = tenant, shared; {READ}")).await, ["old"]);

        world.router(1).1.pause(Duration::from_secs(20));
        changer.lines(&format!("{SCHEMA}; {TABLE}").replace('#', "tenant")).await;
        assert_eq!(user.lines(READ).await, ["new"]);
    });
}
