//! Hands an open session to `tokio-postgres`, for callers that want typed rows and concurrent statements.
//!
//! That library gives the password to whichever server asks for it, and cannot adopt a session. So [`Connection`] logs in, and the
//! library then starts up against a replay of the outcome. It never sees the connection string, and cannot send cancel requests.

use crate::config::Config;
use crate::connection::Connection;
use crate::error::{Result, ServerError};
use crate::socket::Transport;
use bytes::{Buf, BufMut, BytesMut};
use futures::future::BoxFuture;
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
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

/// A logged-in stream that drops one more start-up packet, and answers it itself.
struct Replay {
    stream: Box<dyn Transport>,
    answers: BytesMut,
    /// The first read shows that the whole start-up packet has been written.
    has_read: bool,
}

impl Replay {
    fn new(mut connection: Connection) -> Replay {
        let mut answers = BytesMut::new();
        let mut put = |tag: u8, body: &[u8]| {
            answers.put_u8(tag);
            answers.put_u32(body.len() as u32 + 4);
            answers.put_slice(body);
        };
        // AuthenticationOk, the notices of the log-in, and ReadyForQuery.
        put(b'R', &[0; 4]);
        for notice in connection.take_notices() {
            put(b'N', notice_body(&notice).as_bytes());
        }
        put(b'Z', b"I");

        let (stream, unread) = connection.into_socket().into_parts();
        answers.put(unread);
        Replay { stream, answers, has_read: false }
    }
}

fn notice_body(notice: &ServerError) -> String {
    let required = [('S', &notice.severity), ('C', &notice.code), ('M', &notice.message)];
    let optional = [('D', &notice.detail), ('H', &notice.hint)];
    let present = optional.into_iter().filter_map(|(tag, text)| Some((tag, text.as_ref()?)));
    required.into_iter().chain(present).map(|(tag, text)| format!("{tag}{text}\0")).collect::<String>() + "\0"
}

impl AsyncRead for Replay {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.has_read = true;
        if self.answers.is_empty() {
            return Pin::new(&mut self.stream).poll_read(context, buffer);
        }
        let length = self.answers.len().min(buffer.remaining());
        buffer.put_slice(&self.answers[..length]);
        self.answers.advance(length);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Replay {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        match self.has_read {
            true => Pin::new(&mut self.stream).poll_write(context, bytes),
            false => Poll::Ready(Ok(bytes.len())),
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
