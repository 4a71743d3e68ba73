//! Statements on backups. Their options are checked by whoever carries them out.

use std::time::Duration;

/// What is backed up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scope {
    Database(String),
    /// All databases, and the roles.
    Cluster,
}

/// The FOR clause, which names one site of a location.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SiteClause {
    Default,
    Region(String),
    /// `members` is empty without VALUES.
    SuperRegion {
        name: String,
        members: Vec<String>,
    },
}

/// What CREATE does if the name is taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IfTaken {
    Fail,
    Skip,
    Replace,
}

/// Names and values as written, each name once. A name without a value has the value `true`.
pub type Options = Vec<(String, String)>;

/// CREATE DATABASE with a template that names a database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CloneDatabase {
    pub name: String,
    pub if_not_exists: bool,
    pub source: String,
    pub owner: Option<String>,
    pub encoding: Option<String>,
    pub lc_collate: Option<String>,
    pub lc_ctype: Option<String>,
    pub icu_locale: Option<String>,
    pub postgres_version: Option<datum::PostgresVersion>,
    pub options: super::DatabaseOptions,
    pub with_data: bool,
    pub retention: Retention,
}

/// The options `expires` and `backup` of a clone, as far as a statement gives them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Retention {
    pub lifetime: Option<Lifetime>,
    pub is_backed_up: Option<bool>,
}

/// How long a clone is kept, counted from the statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lifetime {
    Limited(Duration),
    Unlimited,
}

impl Lifetime {
    /// Returns the value for `DatabaseDescriptor::expires_ns`.
    pub fn end_ns(self, now_ns: u64) -> Option<u64> {
        match self {
            Lifetime::Limited(duration) => Some(now_ns + duration.as_nanos() as u64),
            Lifetime::Unlimited => None,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BackupStatement {
    Clone(Box<CloneDatabase>),
    CreateLocation {
        name: String,
        site: SiteClause,
        url: String,
        options: Options,
        if_taken: IfTaken,
    },
    DropLocation {
        name: String,
        /// `None`: all its sites.
        site: Option<SiteClause>,
        if_exists: bool,
    },
    CreateSchedule {
        name: String,
        scope: Scope,
        location: String,
        options: Options,
        if_taken: IfTaken,
    },
    DropSchedule {
        name: String,
        if_exists: bool,
    },
    Backup {
        scope: Scope,
        location: String,
        options: Options,
    },
    Restore {
        scope: Scope,
        /// Each with its schema, if one is written. Empty: all.
        tables: Vec<(Option<String>, String)>,
        location: String,
        options: Options,
    },
    /// EXPLAIN of a BACKUP or a RESTORE.
    Explain(Box<BackupStatement>),
    Verify {
        scope: Scope,
        location: String,
        options: Options,
    },
    DropSeries {
        series: String,
        location: String,
        options: Options,
        if_exists: bool,
    },
    ShowEvents {
        scope: Scope,
        location: String,
        options: Options,
    },
    Show {
        location: String,
    },
}

impl BackupStatement {
    /// The command tag, by which messages call it too.
    pub fn tag(&self) -> &'static str {
        match self {
            BackupStatement::Clone(_) => "CREATE DATABASE",
            BackupStatement::CreateLocation { .. } => "CREATE BACKUP LOCATION",
            BackupStatement::DropLocation { .. } => "DROP BACKUP LOCATION",
            BackupStatement::CreateSchedule { .. } => "CREATE BACKUP SCHEDULE",
            BackupStatement::DropSchedule { .. } => "DROP BACKUP SCHEDULE",
            BackupStatement::Backup { .. } => "BACKUP",
            BackupStatement::Restore { .. } => "RESTORE",
            BackupStatement::Explain(_) => "EXPLAIN",
            BackupStatement::Verify { .. } => "VERIFY BACKUP",
            BackupStatement::DropSeries { .. } => "DROP BACKUP SERIES",
            BackupStatement::Show { .. } | BackupStatement::ShowEvents { .. } => "SHOW",
        }
    }

    /// Whether the statement changes no data, and so may run in any transaction.
    pub fn is_read_only(&self) -> bool {
        matches!(self.tag(), "SHOW" | "EXPLAIN")
    }

    /// The columns of its answer.
    pub fn columns(&self) -> &'static [(&'static str, datum::TypeId)] {
        use datum::TypeId as T;
        match self {
            BackupStatement::Backup { .. }
            | BackupStatement::Restore { .. }
            | BackupStatement::DropSeries { .. }
            | BackupStatement::Verify { .. } => &[
                ("job_id", T::INT8),
                ("state", T::TEXT),
                ("kind", T::TEXT),
                ("series", T::TEXT),
                ("moment", T::TIMESTAMPTZ),
                ("rows", T::INT8),
                ("bytes", T::INT8),
                ("detail", T::TEXT),
            ],
            BackupStatement::Show { .. } => &[
                ("database", T::TEXT),
                ("series", T::TEXT),
                ("kind", T::TEXT),
                ("first_moment", T::TIMESTAMPTZ),
                ("last_moment", T::TIMESTAMPTZ),
            ],
            BackupStatement::ShowEvents { .. } => &[
                ("moment", T::TIMESTAMPTZ),
                ("database", T::TEXT),
                ("event", T::TEXT),
                ("object", T::TEXT),
                ("rows", T::INT8),
                ("restore_to", T::TIMESTAMPTZ),
                ("series", T::TEXT),
            ],
            BackupStatement::Explain(_) => &[("QUERY PLAN", T::TEXT)],
            _ => &[],
        }
    }
}
