//! Connections with `replication=database`, which take the commands of the replication protocol besides SQL.
//!
//! A service implements the commands. The router lends it the socket and the session, and interrupts it on request.

use crate::session::Session;
use crate::session::config::settings::BackendType;
use crate::session::execution::run::failed_block;
use crate::session::shared::SessionShared;
use crate::session::transactions::exported_snapshot::{SnapshotLimit, SnapshotName};
use crate::session::transactions::transaction::Block;
use crate::signals::Demand;
use crate::wire::Wire;
use async_trait::async_trait;
use datum::error::Raised;
use datum::{Datum, DatumError, EvalContext};
use kv::Timestamp;
use planner::parse::ddl::IsolationLevel;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::{SqlResult, cancelled};

#[async_trait]
pub trait ReplicationCommands: Send + Sync {
    /// Whether a simple query is a replication command. All others are SQL.
    fn is_command(&self, text: &str) -> bool;

    /// Runs a command, and writes its results up to the last CommandComplete. The router may drop the future.
    ///
    /// # Errors
    /// For the client.
    async fn run(&self, session: ReplicationSession<'_>, wire: &mut Wire, text: &str) -> SqlResult<()>;

    /// Checks that the rows of a publication may be copied to this router's region.
    ///
    /// # Errors
    /// 42501: the publication's stream would be refused here.
    fn check_initial_copy(&self, catalog: &SessionCatalog, publication: &str) -> SqlResult<()>;
}

impl SessionShared {
    /// Runs before `pg_get_publication_tables`. A subscriber calls that on its replication connection before it copies a table, and
    /// nothing else tells for which publication it copies. It then looks for the table's columns in `pg_attribute`.
    pub(in crate::session) fn check_initial_copy(&self, args: &[Datum]) -> Result<(), DatumError> {
        let is_sender = self.settings.lock().backend_type == BackendType::Sender;
        let commands = self.services.upgrade().and_then(|services| services.options.replication.clone());
        let (true, Some(commands)) = (is_sender, commands) else { return Ok(()) };

        let (catalog, mut publications) = (self.catalog(), args.iter().filter_map(Datum::as_str));
        let all = catalog.snapshot.publications(catalog.database_id);
        if publications.clone().any(|name| all.iter().any(|own| own.name == name && own.has_hidden_columns)) {
            for setting in virtual_catalog::plain_dump::SETTINGS {
                self.settings.lock().set_checked(setting, Some("on".to_owned()), false);
            }
        }

        publications.try_for_each(|name| commands.check_initial_copy(&catalog, name)).map_err(|error| {
            let (message, detail, hint) = (error.0.message, error.0.detail, error.0.hint);
            DatumError::Raised(Box::new(Raised {
                code: *b"42501",
                message,
                detail,
                hint,
                ..Raised::default()
            }))
        })
    }
}

/// The part of a session that a replication command may use.
pub struct ReplicationSession<'s>(&'s mut Session);

impl ReplicationSession<'_> {
    pub fn shared(&self) -> Arc<SessionShared> {
        self.0.shared.clone()
    }

    pub fn eval_context(&self) -> EvalContext {
        self.0.eval_context()
    }

    /// The isolation level of the open transaction block, if there is one.
    pub fn block(&self) -> Option<IsolationLevel> {
        (self.0.txn.block != Block::None).then(|| self.0.shared.settings.lock().isolation())
    }

    /// Whether the open block has its snapshot already.
    pub fn has_snapshot(&self) -> bool {
        self.0.txn.txn.is_some() || self.0.txn.as_of.is_some()
    }

    /// The name for SET TRANSACTION SNAPSHOT. With a `region`, importers see only its rows.
    pub fn snapshot_name(&self, at: Timestamp, region: Option<SnapshotLimit>) -> String {
        SnapshotName { database_id: self.0.database_id, at, region }.to_string()
    }

    /// Makes the open block read as of `at`.
    ///
    /// # Errors
    /// As SET TRANSACTION SNAPSHOT.
    pub async fn use_snapshot(&mut self, at: Timestamp) -> SqlResult<()> {
        let name = self.snapshot_name(at, None);
        self.0.import_snapshot(&name).await
    }

    /// Runs a command until it ends, is cancelled, or the router stops. As in PostgreSQL, `statement_timeout` does not apply.
    pub(super) async fn run(
        session: &mut Session,
        commands: Arc<dyn ReplicationCommands>,
        wire: &mut Wire,
        text: &str,
    ) -> SqlResult<()> {
        if session.txn.failed {
            return Err(failed_block());
        }

        // A stream runs for days, and bounds its own memory.
        session.shield.exempt();
        *session.shared.deadline.lock() = None;
        {
            let mut activity = session.shared.activity.lock();
            activity.run(&Arc::from(text), session.now_micros(), None);
            activity.transaction_start = session.in_block().then_some(session.txn.start_micros);
        }

        let signals = session.handle.signals.clone();
        let ends = [Demand::Terminate, Demand::Drain, Demand::Cancel];
        let command = async move {
            session.load_catalog(None).await?;
            commands.run(ReplicationSession(session), wire, text).await
        };
        tokio::select! {
            biased;
            demand = signals.any(&ends) => {
                if demand == Demand::Drain {
                    signals.raise(Demand::Terminate);
                }
                Err(cancelled())
            }
            done = command => done,
        }
    }
}
