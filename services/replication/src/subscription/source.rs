//! The requests that statements make of a subscription's source: its published tables, and the creation and removal of the slot.

use super::records;
use crate::client::{self, Config, Connection, identifier, literal};
use catalog::subscription::Subscription;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use txn::Db;

pub const IS_MERIDIAN: &str = "SELECT to_regnamespace('meridian_catalog') IS NOT NULL";

pub struct Source(Connection);

/// # Errors
/// 0A000: this PostgreSQL cannot synchronize slots to its standbys.
pub fn check_has_failover(postgres: &Connection) -> SqlResult<()> {
    if postgres.major_version() >= 17 {
        return Ok(());
    }
    Err(SqlError::unsupported("failover = true needs PostgreSQL 17 or later at the source")
        .with_hint("Use failover = false."))
}

fn failed(step: &str, error: &client::Error) -> SqlError {
    let code = SqlState::from_code(error.code()).unwrap_or(SqlState::INTERNAL_ERROR);
    let mut failure = SqlError::new(code, format!("could not {step}: {error}"));
    failure.0.hint = error.server().and_then(|own| own.hint.clone());
    failure
}

impl Source {
    pub async fn connect(config: &Config, subscription: &str) -> SqlResult<Source> {
        let config = config
            .clone()
            .with("fallback_application_name", subscription)
            .with_setting("search_path", "")
            .for_replication();
        Connection::connect(&config).await.map(Source).map_err(|error| {
            // The source's own code, such as that of a wrong password, would mislead the client about its connection to us.
            let mut failure = failed("connect to the publisher", &error);
            failure.0.code = SqlState::from_code("08006").expect("the code is well formed");
            failure
        })
    }

    pub async fn close(self) {
        self.0.close().await;
    }

    /// Returns the ids of the local tables that have the names of the published ones, and an error for each missing publication.
    pub async fn tables(
        &mut self,
        catalog: &SessionCatalog,
        publications: &[String],
    ) -> SqlResult<(Vec<u32>, Vec<SqlError>)> {
        let unreadable = |error| failed("read the publications", &error);
        let names = publications.iter().map(|name| literal(name)).collect::<Vec<_>>().join(", ");
        let sql = format!("SELECT pubname FROM pg_catalog.pg_publication WHERE pubname IN ({names})");
        let found = self.0.simple(&sql).await.map_err(unreadable)?;
        let mut missing = Vec::new();
        for name in publications {
            if !found.iter().any(|row| row.get(0) == Some(name.as_str())) {
                let text = format!("publication \"{name}\" does not exist on the publisher");
                missing.push(SqlError::new(SqlState::UNDEFINED_OBJECT, text));
            }
        }

        // A partition's changes come under the name of its topmost published ancestor. Copying both would duplicate its rows.
        let mut sql = format!(
            "WITH published AS (SELECT DISTINCT c.oid, t.schemaname, t.tablename FROM pg_catalog.pg_publication_tables t \
             JOIN pg_catalog.pg_namespace n ON n.nspname = t.schemaname \
             JOIN pg_catalog.pg_class c ON c.relnamespace = n.oid AND c.relname = t.tablename WHERE t.pubname IN ({names})) \
             SELECT schemaname, tablename FROM published p"
        );
        if publications.len() > 1 && self.0.major_version() >= 13 {
            sql += " WHERE p.oid NOT IN (SELECT q.oid FROM published q, pg_catalog.pg_partition_ancestors(q.oid) a (relid) \
                    WHERE a.relid::oid <> q.oid AND a.relid::oid IN (SELECT oid FROM published))";
        }

        let mut table_ids = Vec::new();
        for row in self.0.simple(&sql).await.map_err(unreadable)? {
            table_ids.push(local_table(
                catalog,
                row.text(0).map_err(unreadable)?,
                row.text(1).map_err(unreadable)?,
            )?);
        }
        Ok((table_ids, missing))
    }

    /// Waits until the slot is inactive, and drops it. Returns false if it does not exist.
    pub async fn drop_slot(&mut self, slot: &str) -> SqlResult<bool> {
        match self.0.simple(&format!("DROP_REPLICATION_SLOT {} WAIT", identifier(slot))).await {
            Ok(_) => Ok(true),
            Err(error) if error.code() == SqlState::UNDEFINED_OBJECT.as_str() => Ok(false),
            Err(error) => Err(failed(&format!("drop replication slot \"{slot}\" on publisher"), &error)),
        }
    }

    /// Returns the command that creates a slot. Meridian's slots survive a failover without an option.
    async fn creation(&mut self, slot: &str, failover: Option<bool>) -> SqlResult<String> {
        let mut options = "NOEXPORT_SNAPSHOT";
        if failover == Some(true) {
            let kind = self.0.simple_one(IS_MERIDIAN).await;
            if !kind.map_err(|error| failed("identify the publisher", &error))?.is_true(0) {
                check_has_failover(&self.0)?;
                options = "(SNAPSHOT 'nothing', FAILOVER)";
            }
        }
        Ok(format!("CREATE_REPLICATION_SLOT {} LOGICAL pgoutput {options}", identifier(slot)))
    }

    /// Creates the slot of the subscription `new`, which is about to be committed.
    ///
    /// The source first waits for its open transactions, and would finish the slot even if we hung up. So a task keeps the connection, and
    /// drops the slot again if the statement has failed or was cancelled.
    pub async fn create_slot(
        mut self,
        db: Db,
        slot: String,
        database_id: u32,
        new: &Subscription,
    ) -> SqlResult<NewSlot> {
        let (sql, oid) = (self.creation(&slot, new.failover).await?, new.oid);
        let (report, created) = oneshot::channel::<SqlResult<()>>();
        let (keep, kept) = oneshot::channel();
        let task = tokio::spawn(async move {
            let outcome = self.0.simple(&sql).await.map(drop);
            let exists = outcome.is_ok();
            report
                .send(outcome.map_err(|error| failed(&format!("create replication slot \"{slot}\""), &error)))
                .ok();

            if exists && kept.await.is_err() {
                // A statement may also be cancelled after its commit.
                let dropped = match records::committed(&db, database_id, oid).await {
                    Ok(None) => self.drop_slot(&slot).await.map(drop),
                    other => other.map(drop),
                };
                if let Err(error) = dropped {
                    tracing::warn!(slot, code = %error.code(), "a failed CREATE SUBSCRIPTION may have left its slot at the source");
                }
            }
            self.close().await;
        });
        let hint =
            "If no other subscriber uses that slot, drop it at the source with pg_drop_replication_slot.";
        created.await.map_err(SqlError::internal)?.map_err(|error| match error.code() {
            SqlState::DUPLICATE_OBJECT => error.with_hint(hint),
            _ => error,
        })?;
        Ok(NewSlot { keep, task })
    }
}

/// A slot whose subscription is not known to be committed.
pub struct NewSlot {
    keep: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl NewSlot {
    /// After a failure this waits for the slot's removal, so that the statement can be repeated.
    pub async fn settle(self, commit: &SqlResult<()>) {
        if commit.as_ref().is_err_and(|error| error.code() != SqlState::STATEMENT_COMPLETION_UNKNOWN) {
            drop(self.keep);
            self.task.await.ok();
        } else {
            self.keep.send(()).ok();
        }
    }
}

fn local_table(catalog: &SessionCatalog, schema: &str, name: &str) -> SqlResult<u32> {
    let (snapshot, database_id) = (&catalog.snapshot, catalog.database_id);
    let found =
        snapshot.schema(database_id, schema).and_then(|(id, _)| snapshot.relation(database_id, id, name));
    let Some(entry) = found else {
        let error =
            SqlError::new(SqlState::UNDEFINED_TABLE, format!("relation \"{schema}.{name}\" does not exist"));
        return Err(error.with_hint("Create every published table here first."));
    };
    if snapshot.table(entry.id).is_none_or(|table| table.descriptor.view.is_some()) {
        let text = format!("cannot use relation \"{schema}.{name}\" as logical replication target");
        return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, text).with_hint("It must be a table."));
    }
    Ok(entry.id)
}
