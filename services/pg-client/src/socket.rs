//! Buffers a byte stream and splits it into messages. Every call is cancel-safe, because all progress is kept in the buffers.

use crate::error::{Error, Result, malformed};
use bytes::{Buf, BytesMut};
use postgres_protocol::message::backend::{Header, Message};
use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};

const READ_BYTES: usize = 64 << 10;
/// The limit before the log-in, when the peer may be anything. The buffer of a longer message is not used again.
const SHORT_MESSAGE_BYTES_MAX: usize = 1 << 20;
/// PostgreSQL allocates at most 1 GiB for a message's body.
const MESSAGE_BYTES_MAX: usize = (1 << 30) + 5;
const COPY_BOTH_RESPONSE: u8 = b'W';

/// A byte stream to a server.
pub trait Transport: AsyncRead + AsyncWrite + Send + Sync + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin + 'static> Transport for T {}

pub(crate) enum Frame {
    Message(Message),
    /// `postgres-protocol` does not know this message.
    CopyBothResponse,
}

pub(crate) struct Socket {
    stream: Box<dyn Transport>,
    input: BytesMut,
    pub output: BytesMut,
    /// TLS may still hold bytes that have left `output`.
    needs_flush: bool,
    message_bytes_max: usize,
    pub silence_max: Option<Duration>,
}

impl Socket {
    pub fn new(stream: impl Transport) -> Socket {
        Socket {
            stream: Box::new(stream),
            input: BytesMut::new(),
            output: BytesMut::new(),
            needs_flush: false,
            message_bytes_max: SHORT_MESSAGE_BYTES_MAX,
            silence_max: None,
        }
    }

    /// Returns the stream, and the bytes that were read from it beyond the last message.
    pub fn into_parts(self) -> (Box<dyn Transport>, BytesMut) {
        (self.stream, self.input)
    }

    pub fn allow_long_messages(&mut self) {
        self.message_bytes_max = MESSAGE_BYTES_MAX;
    }

    pub fn has_output(&self) -> bool {
        self.needs_flush || !self.output.is_empty()
    }

    /// Returns the next message, and sends the output while it waits.
    pub async fn receive(&mut self) -> Result<Frame> {
        loop {
            if let Some(frame) = self.buffered()? {
                return Ok(frame);
            }
            self.exchange().await?;
        }
    }

    /// Returns the next message if all of it has arrived.
    pub fn buffered(&mut self) -> Result<Option<Frame>> {
        let Some(header) = Header::parse(&self.input).map_err(malformed)? else { return Ok(None) };
        let (length, limit) = (header.len() as usize + 1, self.message_bytes_max);
        if length > limit {
            return Err(malformed(format!(
                "a message of {length} bytes exceeds {limit}; is this a PostgreSQL port?"
            )));
        }
        if header.tag() == COPY_BOTH_RESPONSE && self.input.len() >= length {
            self.input.advance(length);
            return Ok(Some(Frame::CopyBothResponse));
        }

        let message = Message::parse(&mut self.input).map_err(malformed)?;
        if message.is_some() && length > SHORT_MESSAGE_BYTES_MAX {
            self.input = BytesMut::from(&self.input[..]);
        }
        Ok(message.map(Frame::Message))
    }

    /// Waits until bytes have moved in either direction. A server stops reading while its answers are not read.
    pub async fn exchange(&mut self) -> Result<()> {
        let silence_max = self.silence_max;
        let moved = poll_fn(|context| match (self.poll_send(context), self.poll_read(context)) {
            (sent, Poll::Pending) => sent,
            // The server's last message explains more than a failed write does.
            (_, read) => read,
        });
        within(silence_max, moved).await
    }

    /// Sends the output without reading.
    pub async fn flush(&mut self) -> Result<()> {
        while self.has_output() {
            within(self.silence_max, poll_fn(|context| self.poll_send(context))).await?;
        }
        Ok(())
    }

    /// Stays pending if there is nothing to send.
    fn poll_send(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if !self.output.is_empty() {
            match ready!(Pin::new(&mut self.stream).poll_write(context, &self.output))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written if written == self.output.len() => self.output = BytesMut::new(),
                written => self.output.advance(written),
            }
            self.needs_flush = true;
        } else if self.needs_flush {
            ready!(Pin::new(&mut self.stream).poll_flush(context))?;
            self.needs_flush = false;
        } else {
            return Poll::Pending;
        }
        Poll::Ready(Ok(()))
    }

    fn poll_read(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        // `Message::parse` has reserved the room for a longer message.
        if self.input.capacity() < READ_BYTES / 4 {
            self.input.reserve(READ_BYTES);
        }
        Poll::Ready(match ready!(pin!(self.stream.read_buf(&mut self.input)).poll(context)) {
            Ok(1..) => Ok(()),
            Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => Err(error),
            _ => Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the server closed it")),
        })
    }
}

async fn within(limit: Option<Duration>, work: impl Future<Output = io::Result<()>>) -> Result<()> {
    let done = match limit {
        Some(limit) => tokio::time::timeout(limit, work).await.map_err(|_| Error::Timeout(limit))?,
        None => work.await,
    };
    done.map_err(Error::Lost)
}
