//! Hands an open session to `tokio-postgres`, for callers that want typed rows and concurrent statements.
//!
//! That library gives the password to whichever server asks for it, and cannot adopt a session. So [`Connection`] logs in, and the
//! library then starts up against a replay of the outcome. It never sees the connection string, and cannot send cancel requests.

use crate::config::Config;
use crate::connection::Connection;
use crate::error::Result;
use crate::replay::Replay;
use futures::future::BoxFuture;
use std::future::poll_fn;
use tokio_postgres::config::SslMode;
use tokio_postgres::{AsyncMessage, Client, NoTls};

/// Receives notices and notifications. Those of a statement arrive before its result.
pub type Listener = Box<dyn Fn(AsyncMessage) + Send>;

/// Connects as [`Connection::connect`] does. A task drives the connection until the client is dropped.
pub fn connect(config: &Config, listener: Listener) -> BoxFuture<'_, Result<Client>> {
    Box::pin(async move {
        let stream = Replay::new(Connection::connect(config).await?);
        let mut start_up = tokio_postgres::Config::new();
        start_up.user(config.user()).ssl_mode(SslMode::Disable);
        let (client, mut connection) = start_up.connect_raw(stream, NoTls).await?;

        tokio::spawn(async move {
            // After an error, the client's next call fails.
            while let Some(Ok(message)) = poll_fn(|context| connection.poll_message(context)).await {
                listener(message);
            }
        });
        Ok(client)
    })
}
