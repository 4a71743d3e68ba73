//! Connects the workloads and tests to a complete URL. The environment is not read, so a user's `PG*` variables cannot disturb them.

use pg_client::{Config, Result, typed};
use tokio_postgres::{AsyncMessage, Client, error::DbError};

/// # Errors
/// The URL is invalid, or the log-in fails.
pub async fn connect(url: &str) -> Result<Client> {
    connect_and_hear(url, |_| ()).await
}

/// As `connect`, and passes notices and warnings to `hear`. Those of a statement come before its end.
///
/// # Errors
/// As `connect`.
pub async fn connect_and_hear(url: &str, hear: impl Fn(DbError) + Send + 'static) -> Result<Client> {
    let listener = move |message| {
        if let AsyncMessage::Notice(notice) = message {
            hear(notice);
        }
    };
    typed::connect(&Config::parse(url)?, Box::new(listener)).await
}
