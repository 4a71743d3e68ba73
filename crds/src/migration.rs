//! The migration of a database from a running PostgreSQL: its source, and its progress.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A PostgreSQL database to copy and then follow.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct MigrationSource {
    /// A Secret with the source's `host`, `dbname`, `user` and `password`, and optionally its `port`.
    #[schemars(length(min = 1, max = 253))]
    pub secret_name: String,
    /// A container image with `pg_dump` of the source's major version, such as postgres:17.
    #[schemars(length(min = 1, max = 500))]
    pub pg_dump_image: String,
    /// As libpq's `sslmode`. VerifyCa and VerifyFull read the certificate authority from the Secret's key `ca.crt`.
    #[serde(default)]
    pub ssl_mode: SslMode,
    /// Sets REPLICA IDENTITY FULL on the source's tables that have no replica identity. Otherwise such a table stops the migration.
    #[serde(default)]
    pub replica_identity_full: bool,
    /// Tables whose rows are not copied, each as schema.table.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 100), inner(length(min = 1, max = 200)))]
    pub skip_tables: Vec<String>,
    /// The source's LC_COLLATE, such as en_US.UTF-8, with which the database is created. Without it, text sorts by bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 100))]
    pub locale: Option<String>,
    /// The source's ICU_LOCALE, such as en-US, if its locale provider is ICU. It takes precedence over `locale`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 100))]
    pub icu_locale: Option<String>,
    /// Blockers despite which the migration goes on, each as NAME or NAME:SUBJECT.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 100), inner(length(min = 1, max = 200)))]
    pub accept: Vec<String>,
}

/// How the connections to the source are protected.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum SslMode {
    Disable,
    #[default]
    Require,
    VerifyCa,
    VerifyFull,
}

/// The progress of a database with `migrateFrom`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
pub struct MigrationStatus {
    /// Its name in SQL.
    pub database: String,
    /// Copying includes the schema and the indexes. Streaming allows a cut-over. Returned: the source has the writes for good.
    pub stage: MigrationStage,
    /// The estimated share of the rows that are copied, while Copying.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub percent: Option<i32>,
    /// How far the database is behind its source. Absent while that is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_seconds: Option<i64>,
    /// Why the migration does not advance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The stages of a migration, in their order.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum MigrationStage {
    #[default]
    Pending,
    Copying,
    Streaming,
    CutOver,
    Returned,
}
