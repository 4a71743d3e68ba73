//! The option `--url` of commands. As in libpq, the environment and the home directory supply what the URL leaves out.

use anyhow::Context;
use pg_client::typed::{self, Listener};
use pg_client::{Config, Error};
use tokio_postgres::Client;

fn config(url: &str) -> anyhow::Result<Config> {
    Config::parse(url).and_then(Config::with_environment).context("--url")
}

/// Returns a connection string that no longer depends on the environment.
pub fn complete(url: &str) -> anyhow::Result<String> {
    Ok(config(url)?.to_string_with_password())
}

pub async fn connect(url: &str) -> anyhow::Result<Client> {
    connect_with_listener(url, Box::new(drop)).await
}

pub async fn connect_with_listener(url: &str, listener: Listener) -> anyhow::Result<Client> {
    let explain = |error: Error| match error.server().and_then(|refusal| refusal.hint.as_ref()) {
        Some(hint) => anyhow::anyhow!("{error}\nhint: {hint}"),
        None => anyhow::Error::from(error),
    };
    typed::connect(&config(url)?, listener).await.map_err(explain).context("cannot connect to the database")
}
