//! A client's plain or TLS stream, which a running statement shares with the notices of its waits.
//!
//! Invariant: a notice lies between two messages, however little the socket takes at once and whichever future is dropped.

use bytes::{Buf, BytesMut};
use parking_lot::Mutex;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;

/// A client's stream, before or after TLS.
pub enum Socket {
    Plain(TcpStream),
    Tls(Box<TlsStream<TcpStream>>),
    /// The simulator has no sockets.
    Memory(tokio::io::DuplexStream),
}

impl Socket {
    pub fn tcp(&self) -> Option<&TcpStream> {
        match self {
            Socket::Plain(tcp) => Some(tcp),
            Socket::Tls(tls) => Some(tls.get_ref().0),
            Socket::Memory(_) => None,
        }
    }
}

impl AsyncRead for Socket {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Socket::Plain(s) => Pin::new(s).poll_read(cx, buf),
            Socket::Memory(s) => Pin::new(s).poll_read(cx, buf),
            Socket::Tls(s) => Pin::new(s.as_mut()).poll_read(cx, buf),
        }
    }
}
impl AsyncWrite for Socket {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Socket::Plain(s) => Pin::new(s).poll_write(cx, buf),
            Socket::Memory(s) => Pin::new(s).poll_write(cx, buf),
            Socket::Tls(s) => Pin::new(s.as_mut()).poll_write(cx, buf),
        }
    }
    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Socket::Plain(s) => Pin::new(s).poll_flush(cx),
            Socket::Memory(s) => Pin::new(s).poll_flush(cx),
            Socket::Tls(s) => Pin::new(s.as_mut()).poll_flush(cx),
        }
    }
    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Socket::Plain(s) => Pin::new(s).poll_shutdown(cx),
            Socket::Memory(s) => Pin::new(s).poll_shutdown(cx),
            Socket::Tls(s) => Pin::new(s.as_mut()).poll_shutdown(cx),
        }
    }
}

/// All clones belong to one task, because the socket keeps one waker. What is offered to a write must end with a whole message.
#[derive(Clone)]
pub(super) struct Stream(Arc<Mutex<Shared>>);

struct Shared {
    socket: Socket,
    /// What the socket has not taken of a notice.
    notice: BytesMut,
    /// The socket has taken only a part of the last write.
    is_amid_output: bool,
}

impl Stream {
    pub fn new(socket: Socket) -> Stream {
        Stream(Arc::new(Mutex::new(Shared { socket, notice: BytesMut::new(), is_amid_output: false })))
    }

    pub fn with_socket<T>(&self, look: impl FnOnce(&Socket) -> T) -> T {
        look(&self.0.lock().socket)
    }

    /// `None`: there is a clone.
    pub fn into_socket(self) -> Option<Socket> {
        Arc::into_inner(self.0).map(|shared| shared.into_inner().socket)
    }

    /// Whether `put_first` would keep a notice.
    pub fn has_room(&self) -> bool {
        let shared = self.0.lock();
        !shared.is_amid_output && shared.notice.is_empty()
    }

    /// Makes `notice` the next message that a write or flush sends. It is dropped if the client is behind with its reading.
    pub fn put_first(&self, notice: BytesMut) {
        let mut shared = self.0.lock();
        if !shared.is_amid_output && shared.notice.is_empty() {
            shared.notice = notice;
        }
    }
}

impl Shared {
    fn poll_notice(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.notice.is_empty() {
            match ready!(Pin::new(&mut self.socket).poll_write(cx, &self.notice))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                sent => self.notice.advance(sent),
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncRead for Stream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.lock().socket).poll_read(cx, buf)
    }
}

impl AsyncWrite for Stream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        let mut shared = self.0.lock();
        ready!(shared.poll_notice(cx))?;

        let sent = ready!(Pin::new(&mut shared.socket).poll_write(cx, buf))?;
        shared.is_amid_output = sent < buf.len();
        Poll::Ready(Ok(sent))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut shared = self.0.lock();
        ready!(shared.poll_notice(cx))?;
        Pin::new(&mut shared.socket).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.lock().socket).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};

    /// A stream that takes four bytes at once, and its client.
    fn narrow() -> (Stream, DuplexStream) {
        let (server, client) = tokio::io::duplex(4);
        (Stream::new(Socket::Memory(server)), client)
    }

    /// All that the client gets if the stream ends with `rest`.
    async fn received(mut stream: Stream, mut client: DuplexStream, rest: &str) -> String {
        let mut text = String::new();
        let send = async move { stream.write_all(rest.as_bytes()).await.and(stream.shutdown().await) };
        tokio::try_join!(send, client.read_to_string(&mut text)).unwrap();
        text
    }

    #[tokio::test]
    async fn a_notice_that_was_cut_off_ends_before_the_next_message() {
        let (mut stream, client) = narrow();
        stream.put_first("[notice]".into());
        assert!(stream.flush().now_or_never().is_none());

        stream.put_first("[second]".into());
        assert_eq!(received(stream, client, "[row]").await, "[notice][row]");
    }

    #[tokio::test]
    async fn no_notice_splits_a_message() {
        let (mut stream, client) = narrow();
        assert_eq!(stream.write(b"[a row]").await.unwrap(), 4);

        stream.put_first("[notice]".into());
        assert_eq!(received(stream, client, "ow]").await, "[a row]");
    }
}
