//! Keeps clients from writing to the database that is not the primary.
//!
//! `default_transaction_read_only` cannot do that, because a client may ask for READ WRITE, and connection limits exempt superusers.
//! So every table gets a statement trigger. Subscriptions fire no ordinary triggers, and queries are not affected.
//!
//! Adding a trigger locks its table, which may take long. The triggers are therefore added while writes go on, with a function that
//! does nothing. Replacing that function then closes all tables at once.

use super::error::{Error, Result, refuse_any};
use super::inventory;
use super::server::{Poll, RELEASE_WAIT_MAX, Server, Side};
use super::state::Role;
use crate::client::identifier;

/// Longer than PostgreSQL's default `deadlock_timeout`, after which autovacuum gives way.
const LOCK_TIMEOUT: &str = "1500 ms";
const LOCK_ATTEMPTS_MAX: usize = 5;
/// Tables in one transaction of Meridian. PostgreSQL gets one at a time, since holding several locks would deadlock with writers.
const TARGET_BATCH_TABLES_MAX: usize = 100;
const FENCED: &str = "(SELECT tgrelid FROM pg_trigger WHERE tgname = 'meridian_migrate')";

/// The other sessions of the database that may write. The type of a session is NULL for a role that may not see it.
const CLIENTS: &str =
    "pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid() AND usename IS NOT NULL
    AND coalesce(backend_type, '') !~ '^(walsender|autovacuum|parallel|logical replication)'";

/// Defines the triggers' function for a database of this role.
pub(super) fn function(role: Role) -> String {
    let body = match role {
        Role::Primary => "RETURN NULL",
        _ => {
            "RAISE EXCEPTION 'meridian migrate has closed this database for writes' USING ERRCODE = '25006', \
             HINT = 'Connect to the other database of the migration, or wait for the cut-over to finish.'"
        }
    };
    format!(
        "CREATE OR REPLACE FUNCTION meridian_migrate.fence() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN {body}; END$$"
    )
}

/// Adds the trigger to the tables that lack it, and enables it where it was disabled.
pub(super) async fn install(server: &mut Server) -> Result<()> {
    let lacking = format!("c.relkind IN ('r', 'p') AND c.oid NOT IN {FENCED}");
    for_tables(server, "adding the write fence to", &lacking, |table| {
        format!(
            "CREATE TRIGGER meridian_migrate BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON {table}
            FOR EACH STATEMENT EXECUTE FUNCTION meridian_migrate.fence()"
        )
    })
    .await?;

    let disabled =
        "c.oid IN (SELECT tgrelid FROM pg_trigger WHERE tgname = 'meridian_migrate' AND tgenabled <> 'O')";
    let enable = |table: &str| format!("ALTER TABLE {table} ENABLE TRIGGER meridian_migrate");
    for_tables(server, "enabling the write fence of", disabled, enable).await
}

pub(super) async fn remove(server: &mut Server) -> Result<()> {
    let statement = |table: &str| format!("DROP TRIGGER meridian_migrate ON {table}");
    for_tables(server, "removing the write fence from", &format!("c.oid IN {FENCED}"), statement).await
}

async fn for_tables(
    server: &mut Server,
    action: &str,
    condition: &str,
    statement: impl Fn(&str) -> String,
) -> Result<()> {
    let tables = inventory::names(server, condition).await?;
    if !tables.is_empty() {
        server.say(&format!("{action} {} tables", tables.len()));
    }
    for batch in tables.chunks(if server.side == Side::Target { TARGET_BATCH_TABLES_MAX } else { 1 }) {
        let statements: Vec<String> = batch.iter().map(|table| statement(&table.sql())).collect();
        alter(server, &statements.join("; "), Blockers::Spare).await?;
    }
    Ok(())
}

/// The fate of the sessions that keep a schema change from its locks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Blockers {
    Spare,
    End,
}

/// Runs a schema change on a busy database. Writers queue behind it while it waits for a lock, so it waits only briefly each time.
pub(super) async fn alter(server: &mut Server, sql: &str, blockers: Blockers) -> Result<()> {
    let poll = Poll::start();
    for _ in 0..LOCK_ATTEMPTS_MAX {
        match server.run(&format!("SET LOCAL lock_timeout = '{LOCK_TIMEOUT}'; {sql}")).await {
            Err(error) if error.has_code(&["55P03"]) => {}
            result => return result.map(drop),
        }
        if blockers == Blockers::End {
            end_sessions(server).await?;
        } else {
            poll.wait().await;
        }
    }

    let oldest = format!(
        "SELECT pid FROM pg_stat_activity WHERE datname = current_database()
        AND xact_start < now() - 2 * interval '{LOCK_TIMEOUT}' ORDER BY xact_start"
    );
    let pids = server.texts(&oldest).await?.join(", ");
    Err(Error::TimedOut(format!(
        "a table at the {} stays locked\nWait for its long transactions (process ids: {pids}) or end them, and run the command again",
        server.name()
    )))
}

/// Fails if something could write past the fence.
pub(super) async fn check_writers(server: &mut Server) -> Result<()> {
    let name = server.name();
    let prepared =
        server.texts("SELECT gid FROM pg_prepared_xacts WHERE database = current_database()").await?;
    refuse_any(&prepared, &format!("the {name} has prepared transactions"), "Commit them or roll them back")?;

    let others = "SELECT subname FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid
        WHERE datname = current_database() AND subenabled AND subname <> 'meridian_migrate'";
    refuse_any(
        &server.texts(others).await?,
        &format!("other subscriptions write to the {name}"),
        "Disable them",
    )
}

/// The statement that also stops most DDL and `nextval`, and sends clients with `target_session_attrs=read-write` on to their next host.
pub(super) fn read_only_default(server: &Server) -> String {
    format!("ALTER DATABASE {} SET default_transaction_read_only = on", identifier(&server.database))
}

/// Stores a role in which the triggers refuse writes, and ends the sessions, whose transactions may have passed the triggers.
async fn refuse_writes(server: &mut Server, role: Role) -> Result<()> {
    let read_only = read_only_default(server);
    server.say("closing the database for writes, and ending its sessions");
    alter(server, &format!("{}; {read_only}; {}", role.update(), function(role)), Blockers::End).await?;
    end_sessions(server).await
}

/// Closes a primary for good. It has no triggers yet, so the read-only default stops most clients first.
pub(super) async fn retire(server: &mut Server) -> Result<()> {
    refuse_writes(server, Role::Retired).await?;
    install(server).await?;
    await_writers(server).await
}

/// Pauses writes. On return, no client's write can commit any more.
pub(super) async fn close(server: &mut Server) -> Result<()> {
    refuse_writes(server, Role::Paused).await?;
    check_writers(server).await?;
    if server.side == Side::Target {
        await_writers(server).await?;
    }
    Ok(())
}

/// Meridian's list of sessions omits a router that does not answer. A table lock waits for that router's writers, or for its lease to end.
async fn await_writers(server: &mut Server) -> Result<()> {
    for batch in inventory::names(server, "c.relkind = 'r'").await?.chunks(TARGET_BATCH_TABLES_MAX) {
        let tables: Vec<String> = batch.iter().map(inventory::Name::sql).collect();
        for sql in ["BEGIN", &format!("LOCK TABLE {} IN SHARE MODE", tables.join(", ")), "COMMIT"] {
            server.run(sql).await?;
        }
    }
    Ok(())
}

/// Makes the database the primary.
pub(super) async fn open(server: &mut Server) -> Result<()> {
    server.say("opening the database for writes");
    let database = identifier(&server.database);
    server.run(&format!("ALTER DATABASE {database} RESET default_transaction_read_only")).await?;

    // A session keeps the default with which it began. A failure to end it must not keep all others from writing.
    if let Err(error) = end_sessions(server).await {
        server.output.line(&format!("warning: some sessions may stay read-only, because {error}"));
    }
    alter(server, &format!("{}; {}", Role::Primary.update(), function(Role::Primary)), Blockers::End).await
}

/// Ends the present sessions of clients, and waits until they are gone.
async fn end_sessions(server: &mut Server) -> Result<()> {
    let mut pids = server.texts(&format!("SELECT pid, pg_terminate_backend(pid) FROM {CLIENTS}")).await?;
    let poll = Poll::start();
    while !pids.is_empty() {
        let list = pids.join(", ");
        if poll.wait().await > RELEASE_WAIT_MAX {
            return Err(Error::TimedOut(format!("the sessions {list} at the {} do not end", server.name())));
        }
        pids = server.texts(&format!("SELECT pid FROM {CLIENTS} AND pid IN ({list})")).await?;
    }
    Ok(())
}
