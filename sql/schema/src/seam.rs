//! What sessions ask of the stored catalog, and what they hand down to it.

use crate::lease::{Lease, Waiter};
use crate::transaction::SchemaTransaction;
use crate::widening::Widening;
use datum::{Datum, EvalContext};
use futures::future::BoxFuture;
use planner::calls::Wait;
use planner::parse::ddl::Ddl;
use planner::parse::ddl::backup::BackupStatement;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult};
use tables::snapshot::{CatalogSnapshot, Lack};
use tokio::sync::{mpsc, oneshot};
use txn::Transaction;

/// Who asks for a change of the catalog, and from where.
#[derive(Clone)]
pub struct DdlSession {
    pub database_id: u32,
    /// Current role.
    pub role_id: u32,
    /// Existing and missing schemas of the search path, as set.
    pub search_path: Vec<String>,
    /// The statement's text: for the job's description.
    pub statement: Arc<str>,
    /// Other statements may commit together with this one.
    pub in_block: bool,
    /// An earlier attempt at the statement has met a conflict.
    pub is_repeated: bool,
    /// The session can still run the whole transaction again, as `DeferredLocks` needs.
    pub may_defer_locks: bool,
    /// `meridian.may_export` is on. Only the owner of a database can change its regions.
    pub may_export: bool,
    pub checked_by: CheckedBy,
    /// TRUNCATE keeps the indexes of these tables, and deletes their rows instead.
    pub pinned_table_ids: BTreeSet<u32>,
    pub catalog: Arc<SessionCatalog>,
    pub eval: EvalContext,
    /// Passes the wait of a suspended expression to the session, which replies when it is over. `None` if no session serves them.
    pub suspensions: Option<mpsc::Sender<(Wait, oneshot::Sender<SqlResult<()>>)>>,
    pub waiter: Waiter,
    /// Gives what is stored in the place of a password.
    pub verifier_of: fn(&str) -> String,
}

/// Who makes sure that the stored rows meet a new check.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum CheckedBy {
    Editor,
    /// It reads them before its statement ends, because the check calls a routine that needs it.
    Session,
}

/// What a schema change did inside its transaction.
#[derive(Default)]
pub struct DdlOutcome {
    /// CommandComplete's tag.
    pub tag: String,
    pub notices: Vec<SqlError>,
    /// The statement has changed a descriptor.
    pub catalog_changed: bool,
    /// Rows, for SHOW JOBS and its kin.
    pub rows: Vec<Vec<Datum>>,
}

/// What a statement would do if it ran now.
pub struct Forecast {
    /// One line for each table whose rows it touches, or that there is none.
    pub work: Vec<String>,
    pub obstacles: BTreeSet<Obstacle>,
    /// Of a statement that says where rows lie.
    pub proposal: Option<catalog::moves::Proposal>,
    pub outlook: Outlook,
}

/// How the dry run of a statement has ended.
pub enum Outlook {
    Known {
        /// They include those of the transaction's earlier statements.
        widenings: Vec<Widening>,
        /// A hash of the committed versions of the objects that the statement changes.
        basis: u64,
    },
    Refused(SqlError),
    DependsOnJob,
}

/// What a statement would wait for, in the order in which it would.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub enum Obstacle {
    /// A transaction that changes the same objects.
    Change(kv::TxnId),
    Job(u64),
    User {
        pid: i32,
    },
    SilentRouter,
    /// Until an upgrade is finished, a change waits for every older transaction.
    Upgrade,
}

/// Carries out the statements on backups. A crate above this one implements it.
pub trait Backups: Send + Sync {
    /// The caller has asked for the right. Dropping the future leaves a job running that has begun.
    ///
    /// # Errors
    /// For the client.
    fn execute<'a>(
        &'a self,
        session: &'a DdlSession,
        statement: &'a BackupStatement,
        as_of: Option<kv::Timestamp>,
    ) -> BoxFuture<'a, SqlResult<DdlOutcome>>;

    /// Checks that every backup schedule of the cluster has sites for the rows of a new database.
    ///
    /// # Errors
    /// The system domicile cannot be read. 55000: a schedule would stop, so the database must not be created.
    fn require_sites<'a>(&'a self, database: &'a catalog::DatabaseDescriptor)
    -> BoxFuture<'a, SqlResult<()>>;

    /// Warns of the effects that a schema change has on backup schedules. `before` is the catalog without that change.
    ///
    /// # Errors
    /// The system domicile cannot be read. 55000: the backup sites do not allow the change, so it must not commit.
    fn warnings<'a>(
        &'a self,
        before: &'a CatalogSnapshot,
        ddl: &'a Ddl,
    ) -> BoxFuture<'a, SqlResult<Vec<SqlError>>>;
}

/// Keeps the catalog: loads it, holds leases on it, changes it.
pub trait CatalogStore: Send + Sync {
    /// The newest known catalog if its lease is good for a while: no wait.
    fn current(&self) -> Option<Arc<CatalogSnapshot>>;
    /// A catalog that is loaded and leased now.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    fn refresh(&self) -> BoxFuture<'_, SqlResult<Arc<CatalogSnapshot>>>;
    /// As `refresh`, but the last catalog will do while the system domicile stands still: see `Lease::refresh_or_last`.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    fn refresh_or_last(&self) -> BoxFuture<'_, SqlResult<Arc<CatalogSnapshot>>> {
        match self.lease() {
            Some(lease) => Box::pin(async move { Ok(lease.refresh_or_last().await?.0) }),
            None => self.refresh(),
        }
    }

    /// The catalog by which rows are read as of `time`, with the privileges of now.
    ///
    /// # Errors
    /// The system domicile cannot be read as of that time.
    fn at<'a>(
        &'a self,
        time: kv::Timestamp,
        parts: &'a [Lack],
    ) -> BoxFuture<'a, SqlResult<Arc<CatalogSnapshot>>>;
    /// Where transactions register their uses. A catalog that never changes has none.
    fn lease(&self) -> Option<&Arc<Lease>>;
    /// Loads what snapshots lack. Without it they lack nothing.
    fn cache(&self) -> Option<&Arc<crate::cache::CatalogCache>> {
        self.lease().map(|lease| &lease.cache)
    }
    /// Carries out a schema change inside `txn`.
    ///
    /// # Errors
    /// For the client.
    fn execute_ddl<'a>(
        &'a self,
        txn: &'a Transaction,
        schema: &'a mut SchemaTransaction,
        session: &'a DdlSession,
        ddl: &'a Ddl,
    ) -> BoxFuture<'a, SqlResult<DdlOutcome>>;

    /// What a schema change would do. A store that only reads the catalog has no answer.
    ///
    /// # Errors
    /// For the client.
    fn explain_ddl<'a>(
        &'a self,
        _: &'a Transaction,
        _: &'a SchemaTransaction,
        _: &'a DdlSession,
        _: &'a Ddl,
    ) -> BoxFuture<'a, SqlResult<Forecast>> {
        Box::pin(async move { Err(SqlError::unsupported("this catalog cannot be changed")) })
    }

    /// Makes other writers of tables that `txn` has altered wait until it ends.
    ///
    /// # Errors
    /// For the client.
    fn hold_tables<'a>(
        &'a self,
        txn: &'a Transaction,
        schema: &'a mut SchemaTransaction,
        session: &'a DdlSession,
        ids: &'a [u32],
    ) -> BoxFuture<'a, SqlResult<()>>;
    /// After a change has been committed and announced: waits until its jobs are done, and
    /// until rows have no copies where they must not have any now. Dropping the future leaves the jobs running.
    /// Returns a warning if not all ranges were cut, which only costs time.
    ///
    /// # Errors
    /// A job failed or was cancelled: its error. 55000: such copies are still there.
    fn committed<'a>(
        &'a self,
        schema: &'a SchemaTransaction,
        waiter: &'a Waiter,
    ) -> BoxFuture<'a, SqlResult<Option<SqlError>>>;
    /// After a prepared transaction has ended by this verdict: frees its locks, and waits until its change is in force or taken
    /// back. It may be dropped. Returns a warning as `committed` does.
    ///
    /// # Errors
    /// The system domicile cannot be reached. Others do the rest then.
    fn ended_prepared<'a>(
        &'a self,
        _: &'a txn::PreparedTxn,
        _: txn::Verdict,
        _: &'a Waiter,
    ) -> BoxFuture<'a, SqlResult<Option<SqlError>>> {
        Box::pin(async { Ok(None) })
    }
    /// A catalog that is new enough to decide a login as this role.
    ///
    /// A change of a role is acknowledged only when every router with a lease has it. So an unknown name causes no read, whose delay would
    /// tell strangers which roles exist. Only beside release 0.9 it must, because that did not wait for a new role.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    fn for_login<'a>(&'a self, role: &'a str) -> BoxFuture<'a, SqlResult<Arc<CatalogSnapshot>>> {
        Box::pin(async move {
            let is_complete = |known: &Arc<CatalogSnapshot>| {
                known.cluster_version.allows(catalog::Feature::Of0_10("announced roles"))
                    || known.role(role).is_some()
            };
            match self.current().filter(is_complete) {
                Some(known) => Ok(known),
                None => self.refresh_or_last().await,
            }
        })
    }
    /// SHOW JOBS, PAUSE, RESUME, CANCEL JOB, SHOW RANGES: rows for the columns that the planner declares.
    ///
    /// # Errors
    /// For the client.
    fn session_command<'a>(
        &'a self,
        session: &'a DdlSession,
        command: &'a planner::parse::ddl::Session,
    ) -> BoxFuture<'a, SqlResult<DdlOutcome>>;
}
