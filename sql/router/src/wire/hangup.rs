//! Notices that a client has closed its connection while its statement runs (`client_connection_check_interval`).

use std::{io, os::fd::AsFd, time::Duration};
use tokio::{io::Interest, net::TcpStream};

/// A second handle of a client's socket, which reads nothing from it. The default never notices anything.
#[derive(Default)]
pub struct Hangup(Option<(std::net::TcpStream, Duration)>);

impl Hangup {
    pub(super) fn new(socket: &TcpStream, every: Duration) -> Hangup {
        // Without a free descriptor the statement runs unwatched.
        Hangup(socket.as_fd().try_clone_to_owned().ok().map(|copy| (copy.into(), every)))
    }

    /// Ends when the client has closed its end, whatever it has sent before.
    pub async fn noticed(self) {
        if let Some((socket, every)) = self.0 {
            match closed(socket, every).await {
                Ok(()) => return,
                Err(error) => tracing::debug!(%error, "a client's connection cannot be checked"),
            }
        }
        std::future::pending().await
    }
}

async fn closed(socket: std::net::TcpStream, every: Duration) -> io::Result<()> {
    tokio::time::sleep(every).await;
    let socket = TcpStream::from_std(socket)?;
    while !socket.ready(Interest::READABLE).await?.is_read_closed() {
        tokio::time::sleep(every).await;
    }
    Ok(())
}
