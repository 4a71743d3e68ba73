//! A replication connection to the source, and the worker's queries of its catalog.

use super::context::Context;
use super::table::{FIRST_LOCAL_OID, Table, field, mismatch};
use crate::client::{self, Connection, Row, identifier, literal};
use crate::pgoutput::Lsn;
use crate::subscription::source::{IS_MERIDIAN, check_has_failover};
use crate::subscription::source_log::{History, SourceLog};
use crate::subscription::state::{SourceColumn, SourceTable};
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};

/// A source that is silent for so long counts as lost.
pub const SILENCE_MAX: Duration = Duration::from_secs(60);

const UNDEFINED_FILE: &str = "58P01";

/// These override the defaults of the source's role and database.
const SETTINGS: [(&str, &str); 5] = [
    ("search_path", "pg_catalog"),
    // A policy then fails the copy, instead of hiding rows that the stream would change.
    ("row_security", "off"),
    ("statement_timeout", "0"),
    ("lock_timeout", "0"),
    ("idle_in_transaction_session_timeout", "0"),
];

/// The part of a table that the publications include.
pub struct Published {
    pub definition: SourceTable,
    /// The FROM and WHERE clauses that select its rows.
    pub selection: String,
}

pub struct Publisher {
    pub connection: Connection,
}

impl Publisher {
    /// # Errors
    /// 55000: the source's log does not continue the subscription's. 08006: the source has changed since the worker has started.
    pub async fn connect(cx: &Context) -> SqlResult<Publisher> {
        let mut config = cx
            .assignment
            .source
            .clone()
            .with("fallback_application_name", cx.name())
            .with_text_formats()
            .for_replication();
        for (name, value) in SETTINGS {
            config = config.with_setting(name, value);
        }

        let mut publisher =
            Publisher { connection: Box::pin(Connection::connect(&config)).await.map_err(from_source)? };
        publisher.connection.set_timeout(Some(SILENCE_MAX));
        if publisher.connection.major_version() >= 17 {
            publisher.rows("SET transaction_timeout = 0").await?;
        }

        let history = publisher.history().await?;
        match cx.log.get() {
            None => {
                let confirmed = publisher.slot_position(cx).await?.unwrap_or_default();
                cx.follow_log(&history, confirmed).await?;
            }
            // Another connection may be copying from the old log. The next worker compares the logs with nothing in progress.
            Some(log) if *log != history.log => return Err(lost("the source has changed its log")),
            Some(_) => {}
        }
        Ok(publisher)
    }

    async fn history(&mut self) -> SqlResult<History> {
        let is_standby = self.row("SELECT pg_is_in_recovery()").await?.is_true(0);
        let system = self.row("IDENTIFY_SYSTEM").await?;
        let log = SourceLog {
            system_id: field(&system, 0)?,
            timeline: field(&system, 1)?,
            timeline_start: 0,
            is_standby,
        };
        if log.timeline == 1 {
            return Ok(History::new(log, ""));
        }

        match self.connection.simple_one(&format!("TIMELINE_HISTORY {}", log.timeline)).await {
            Ok(row) => Ok(History::new(log, row.get(1).unwrap_or_default())),
            // A server also runs without that file. It then continues no other timeline.
            Err(error) if error.code() == UNDEFINED_FILE => Ok(History::new(log, "")),
            Err(error) => Err(from_source(error)),
        }
    }

    pub async fn rows(&mut self, sql: &str) -> SqlResult<Vec<Row>> {
        self.connection.simple(sql).await.map_err(from_source)
    }

    pub async fn row(&mut self, sql: &str) -> SqlResult<Row> {
        self.connection.simple_one(sql).await.map_err(from_source)
    }

    async fn slot_position(&mut self, cx: &Context) -> SqlResult<Option<Lsn>> {
        let sql = format!(
            "SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE slot_name = {} AND plugin = 'pgoutput'",
            literal(cx.slot_name())
        );
        self.rows(&sql).await?.first().map(|row| field(row, 0)).transpose()
    }

    /// Checks that the slot can continue at the stored position. START_REPLICATION itself would skip a gap without a word.
    /// Returns the slot's position.
    pub async fn check_slot(&mut self, cx: &Context) -> SqlResult<Lsn> {
        let Some(confirmed) = self.slot_position(cx).await? else {
            return Err(mismatch(
                format!(
                    "the source has no replication slot \"{}\" with the plug-in pgoutput",
                    cx.slot_name()
                ),
                "If the slot was dropped or lost in a failover, empty the tables and create the subscription again.",
            ));
        };
        cx.follow_slot(confirmed).await?;
        Ok(confirmed)
    }

    /// Gives the slot the subscription's option `failover`, if it has one. Meridian's slots always survive a failover.
    pub async fn set_failover(&mut self, cx: &Context) -> SqlResult<()> {
        let Some(wanted) = cx.assignment.subscription.failover else { return Ok(()) };
        if self.row(IS_MERIDIAN).await?.is_true(0) {
            return Ok(());
        }
        if let Err(error) = check_has_failover(&self.connection) {
            return if wanted { Err(error) } else { Ok(()) };
        }

        let slot = cx.slot_name();
        let sql = format!("SELECT failover FROM pg_replication_slots WHERE slot_name = {}", literal(slot));
        if self.row(&sql).await?.is_true(0) != wanted {
            self.rows(&format!("ALTER_REPLICATION_SLOT {} (FAILOVER {wanted})", identifier(slot))).await?;
        }
        Ok(())
    }

    /// Opens a transaction that sees exactly the commits below the returned position. It waits for the source's open transactions.
    pub async fn begin_snapshot(&mut self, slot: &str) -> SqlResult<Lsn> {
        self.rows("BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ").await?;
        let option = if self.connection.major_version() >= 15 { "(SNAPSHOT 'use')" } else { "USE_SNAPSHOT" };
        field(
            &self.row(&format!("CREATE_REPLICATION_SLOT {slot} TEMPORARY LOGICAL pgoutput {option}")).await?,
            1,
        )
    }

    /// Locks the table, and checks that the snapshot still sees its rows. In PostgreSQL, a table that was truncated or rewritten after
    /// a snapshot looks empty there.
    ///
    /// # Errors
    /// 40001: the copy needs a new snapshot.
    pub async fn pin_storage(&mut self, published: &Published) -> SqlResult<()> {
        if self.row(IS_MERIDIAN).await?.is_true(0) {
            return Ok(());
        }
        self.rows(&format!("SELECT {} LIMIT 0", published.selection)).await?;

        // The column is read in the snapshot, and the function in the present.
        let replaced = format!(
            "SELECT 1 FROM pg_class WHERE relfilenode <> pg_relation_filenode(oid) AND relkind = 'r' AND oid >= {FIRST_LOCAL_OID}
            AND oid IN (SELECT relation FROM pg_locks WHERE pid = pg_backend_pid())"
        );
        if self.rows(&replaced).await?.is_empty() {
            return Ok(());
        }
        Err(SqlError::new(SqlState::SERIALIZATION_FAILURE, "the source has just truncated or rewritten it"))
    }

    /// Frees the slot at once, because the next table may need its place.
    pub async fn end_snapshot(mut self, slot: &str) -> SqlResult<()> {
        self.rows("COMMIT").await?;
        self.rows(&format!("DROP_REPLICATION_SLOT {slot}")).await?;
        self.connection.close().await;
        Ok(())
    }

    /// `None`: none of the subscription's publications includes the table.
    pub async fn published(&mut self, cx: &Context, table: &Table) -> SqlResult<Option<Published>> {
        let (version, name) = (self.connection.major_version(), table.qualified());
        let publications: Vec<String> =
            cx.assignment.subscription.publications.iter().map(|name| literal(name)).collect();
        let entries = format!(
            "FROM pg_publication_tables p WHERE p.pubname IN ({}) AND p.schemaname = {} AND p.tablename = {}",
            publications.join(", "),
            literal(&table.schema),
            literal(&table.name),
        );
        let filters = self
            .rows(&format!("SELECT {} {entries}", if version >= 15 { "p.rowfilter" } else { "NULL" }))
            .await?;
        if filters.is_empty() {
            return Ok(None);
        }

        let sql = format!("SELECT oid, relkind = 'p' FROM pg_class WHERE oid = {}::regclass", literal(&name));
        let class = self.row(&sql).await?;
        let oid: u32 = field(&class, 0)?;
        let mut selection = format!("FROM {}{name}", if class.is_true(1) { "" } else { "ONLY " });
        // One publication without a filter includes all rows.
        if let Some(filters) = filters.iter().map(|row| row.get(0)).collect::<Option<Vec<_>>>() {
            selection += &format!(" WHERE ({})", filters.join(") OR ("));
        }

        let mut sql = format!(
            "SELECT attname, atttypid, atttypmod FROM pg_attribute WHERE attrelid = {oid} AND attnum > 0 AND NOT attisdropped"
        );
        // These versions never send a generated column, although `attnames` may list it.
        if (12..18).contains(&version) {
            sql += " AND attgenerated = ''";
        }
        if version >= 15 {
            sql += &format!(" AND attname IN (SELECT unnest(p.attnames) {entries})");
        }
        let mut columns = Vec::new();
        for row in &self.rows(&format!("{sql} ORDER BY attnum")).await? {
            columns.push(SourceColumn {
                name: field(row, 0)?,
                type_oid: field(row, 1)?,
                typmod: field(row, 2)?,
            });
        }
        Ok(Some(Published { definition: SourceTable { oid, columns }, selection }))
    }
}

/// Keeps the source's message and hint, unless they may quote a row.
pub fn from_source(error: client::Error) -> SqlError {
    let code = SqlState::from_code(error.code()).unwrap_or(SqlState::PROTOCOL_VIOLATION);
    let Some(server) = error.server() else { return SqlError::new(code, error.to_string()) };
    if matches!(&code.as_str()[..2], "22" | "P0") {
        return SqlError::new(code, format!("the source has failed with SQLSTATE {code}"))
            .with_hint("The source's log has the message.");
    }

    let mut own = SqlError::new(code, format!("the source reports: {}", server.message));
    own.0.hint.clone_from(&server.hint);
    if code == SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE {
        let remedy = "If the source's pg_replication_slots shows the slot as lost, empty the tables and create the subscription again.";
        own.0.hint.get_or_insert_with(|| remedy.to_owned());
    }
    own
}

pub fn lost(text: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::from_code("08006").expect("it is a valid SQLSTATE"), text)
}
