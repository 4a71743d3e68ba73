//! Statements on the session: transactions, settings, prepared statements, cursors and jobs.

use super::backup::BackupStatement;
use super::subscription::SubscriptionStatement;
use super::{ConstraintMode, ObjectName};
use crate::parse::ast::{Call, Expr, Statement, TypeName};
use crate::parse::distribute::{CitusCall, Split};
use catalog::locks::LockMode;
use datum::SqlType;
use datum::functions::advisory::Patience;

/// The right-hand side of SET.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SetValue {
    Default,
    /// Items of a list as text; most settings have one.
    Values(Vec<String>),
    /// SET ... FROM CURRENT
    Current,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum IsolationLevel {
    #[default]
    Serializable,
    RepeatableRead,
    ReadCommitted,
    ReadUncommitted,
}

impl IsolationLevel {
    /// The hint for a name that is none of theirs.
    pub const HINT: &str =
        "Available values: serializable, repeatable read, read committed, read uncommitted.";

    /// As a setting shows it.
    pub fn name(self) -> &'static str {
        match self {
            IsolationLevel::Serializable => "serializable",
            IsolationLevel::RepeatableRead => "repeatable read",
            IsolationLevel::ReadCommitted => "read committed",
            IsolationLevel::ReadUncommitted => "read uncommitted",
        }
    }

    pub fn named(name: &str) -> Option<IsolationLevel> {
        let all = [Self::Serializable, Self::RepeatableRead, Self::ReadCommitted, Self::ReadUncommitted];
        all.into_iter().find(|level| level.name().eq_ignore_ascii_case(name.trim()))
    }
}

#[derive(Clone, Debug, PartialEq, Default)]
pub struct TransactionModes {
    pub isolation: Option<IsolationLevel>,
    pub read_only: Option<bool>,
    pub deferrable: Option<bool>,
    /// AS OF SYSTEM TIME.
    pub as_of: Option<Expr>,
    /// SET TRANSACTION SNAPSHOT, which stands alone.
    pub snapshot: Option<String>,
}

#[derive(Clone, Debug)]
pub enum Session {
    Begin(TransactionModes),
    Commit {
        chain: bool,
    },
    Rollback {
        chain: bool,
    },
    Savepoint {
        name: String,
    },
    ReleaseSavepoint {
        name: String,
    },
    RollbackToSavepoint {
        name: String,
    },
    PrepareTransaction {
        name: String,
    },
    CommitPrepared {
        name: String,
    },
    RollbackPrepared {
        name: String,
    },
    /// `None`: ALL.
    SetConstraints {
        names: Option<Vec<ObjectName>>,
        mode: ConstraintMode,
    },
    /// SET TRANSACTION.
    SetTransaction(TransactionModes),
    /// SET SESSION CHARACTERISTICS AS TRANSACTION.
    SetSessionCharacteristics(TransactionModes),
    Set {
        name: String,
        value: SetValue,
        local: bool,
    },
    /// `None`: RESET ALL.
    Reset {
        name: Option<String>,
    },
    /// `None`: SHOW ALL.
    Show {
        name: Option<String>,
    },
    /// SHOW CREATE TABLE.
    ShowCreateTable {
        table: ObjectName,
    },
    /// PREPARE name (types) AS statement. Types absent or unknown are inferred when the statement is planned.
    Prepare {
        name: String,
        types: Vec<Option<SqlType>>,
        /// As written: the binder puts them into `types`.
        type_names: Vec<Option<TypeName>>,
        statement: Box<Statement>,
        /// `pg_prepared_statements` shows it.
        has_semicolon: bool,
    },
    /// Arguments as constant expressions; the router coerces them to the statement's parameter types (assignment casts)
    /// with `bind::execute_arguments`.
    Execute {
        name: String,
        arguments: Vec<Expr>,
    },
    /// `None`: ALL.
    Deallocate {
        name: Option<String>,
    },
    Discard(Discard),
    LockTable {
        tables: Vec<ObjectName>,
        mode: LockMode,
        patience: Patience,
    },
    DeclareCursor {
        name: String,
        binary: bool,
        scroll: crate::parse::cursor::Scroll,
        hold: bool,
        /// All of the text that it came in, which `pg_cursors` shows.
        source: std::sync::Arc<str>,
        query: Box<Statement>,
    },
    Fetch {
        name: String,
        count: FetchCount,
        is_move: bool,
    },
    /// `None`: ALL.
    CloseCursor {
        name: Option<String>,
    },
    Listen {
        channel: String,
    },
    DropAbsent(Box<crate::parse::absent::DropAbsent>),
    /// `None`: `*`.
    Unlisten {
        channel: Option<String>,
    },
    Notify {
        channel: String,
        payload: Option<String>,
    },
    /// DO.
    Do {
        language: Option<String>,
        body: String,
    },
    /// CALL, with the position of the procedure's name.
    Call(Box<Call>, usize),
    CheckTable {
        tables: Vec<ObjectName>,
    },
    Split(Box<Split>),
    Citus(Box<CitusCall>),
    Checkpoint,
    Load {
        library: String,
    },
    Backup {
        statement: Box<BackupStatement>,
        /// AS OF SYSTEM TIME.
        as_of: Option<Expr>,
    },
    ShowJobs,
    PauseJob {
        id: i64,
    },
    ResumeJob {
        id: i64,
    },
    CancelJob {
        id: i64,
    },
    Subscription(Box<SubscriptionStatement>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Discard {
    All,
    Plans,
    Sequences,
    Temp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchCount {
    Forward(i64),
    Backward(i64),
    All,
    BackwardAll,
    First,
    Last,
    Absolute(i64),
    Relative(i64),
}
