//! Replays the outcome of a log-in to another client, which then uses the session without ever seeing the password.

use crate::connection::Connection;
use crate::error::ServerError;
use crate::socket::Transport;
use bytes::{Buf, BufMut, BytesMut};
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};

/// Relays a new session to `client` until both have closed. The client must not ask for TLS, and its start-up packet is ignored.
pub async fn relay(connection: Connection, mut client: impl Transport) -> io::Result<()> {
    let packet_bytes = client.read_u32().await?.saturating_sub(4);
    tokio::io::copy(&mut (&mut client).take(packet_bytes.into()), &mut tokio::io::sink()).await?;

    let mut server = Replay { has_read: true, ..Replay::new(connection) };
    tokio::io::copy_bidirectional(&mut client, &mut server).await.map(drop)
}

/// A logged-in stream that drops one more start-up packet, and answers it itself.
pub(crate) struct Replay {
    stream: Box<dyn Transport>,
    answers: BytesMut,
    /// The first read shows that the whole start-up packet has been written.
    has_read: bool,
}

impl Replay {
    pub fn new(mut connection: Connection) -> Replay {
        let mut answers = BytesMut::new();
        let mut put = |tag: u8, body: &[u8]| {
            answers.put_u8(tag);
            answers.put_u32(body.len() as u32 + 4);
            answers.put_slice(body);
        };
        // AuthenticationOk, the reported settings, the notices of the log-in, and ReadyForQuery.
        put(b'R', &[0; 4]);
        for (name, value) in connection.parameters() {
            put(b'S', format!("{name}\0{value}\0").as_bytes());
        }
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
