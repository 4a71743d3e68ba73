//! The options by which the rows of a table expire. They are storage parameters with the names that CockroachDB gives them.

use crate::cron::Cron;
use std::collections::BTreeMap;

/// `on` in every table whose rows expire.
pub const TTL: &str = "ttl";
pub const EXPRESSION: &str = "ttl_expiration_expression";
pub const EXPIRE_AFTER: &str = "ttl_expire_after";
pub const JOB_CRON: &str = "ttl_job_cron";
pub const PAUSE: &str = "ttl_pause";
pub const SELECT_BATCH_SIZE: &str = "ttl_select_batch_size";
pub const DELETE_BATCH_SIZE: &str = "ttl_delete_batch_size";
pub const SELECT_RATE_LIMIT: &str = "ttl_select_rate_limit";
pub const DELETE_RATE_LIMIT: &str = "ttl_delete_rate_limit";

pub const OPTIONS: [&str; 9] = [
    TTL,
    EXPRESSION,
    EXPIRE_AFTER,
    JOB_CRON,
    PAUSE,
    SELECT_BATCH_SIZE,
    DELETE_BATCH_SIZE,
    SELECT_RATE_LIMIT,
    DELETE_RATE_LIMIT,
];

/// The hidden column that `ttl_expire_after` adds. An INSERT or UPDATE that does not name it sets it to its default.
pub const COLUMN: &str = "crdb_internal_expiration";

const DEFAULT_CRON: &str = "@hourly";

#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Expiry {
    /// The options that were set, by name. They include `EXPRESSION` or `EXPIRE_AFTER`.
    #[prost(btree_map = "string, string", tag = "1")]
    pub options: BTreeMap<String, String>,
}

impl Expiry {
    pub fn get(&self, name: &str) -> Option<&str> {
        self.options.get(name).map(String::as_str)
    }

    pub fn set(&mut self, name: &str, value: &str) {
        self.options.insert(name.to_owned(), value.to_owned());
    }

    /// The SQL expression for the time at which a row expires.
    pub fn expression(&self) -> &str {
        self.get(EXPRESSION).unwrap_or(COLUMN)
    }

    pub fn has_column(&self) -> bool {
        self.get(EXPIRE_AFTER).is_some()
    }

    pub fn schedule(&self) -> &str {
        self.get(JOB_CRON).unwrap_or(DEFAULT_CRON)
    }

    pub fn cron(&self) -> Option<Cron> {
        Cron::parse(self.schedule())
    }

    pub fn is_paused(&self) -> bool {
        self.get(PAUSE) == Some("true")
    }

    /// A batch size or a rate limit, unless it is absent or 0.
    pub fn number(&self, name: &str) -> Option<usize> {
        self.get(name)?.parse().ok().filter(|number| *number > 0)
    }

    /// The options as `name=value`.
    pub fn parameters(&self) -> Vec<String> {
        self.options.iter().map(|(name, value)| format!("{name}={value}")).collect()
    }
}
