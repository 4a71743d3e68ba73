//! The connection's bytes: its stream, a read buffer, and an output buffer that is sent in large pieces.
//!
//! Invariant: `out` always holds whole messages behind what was already sent, also when a future that was flushing is
//! dropped (a cancel), because the buffer moves on only by what the socket took.

use super::hangup::Hangup;
use super::keepalive::Keepalive;
use super::stream::{Socket, Stream};
use super::{Frontend, MESSAGE_BYTES_MAX};
use bytes::{Buf, Bytes, BytesMut};
use tables::activity::Encryption;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// Bytes of buffer that a connection keeps between statements; what a big message needed beyond is given back.
const BUFFER_BYTES_KEPT: usize = 256 << 10;
const SYNC: &[u8] = b"S\0\0\0\x04";
const FLUSH: &[u8] = b"H\0\0\0\x04";
const DESCRIBE_UNNAMED_PORTAL: &[u8] = b"D\0\0\0\x06P\0";
const EXECUTE_ALL_OF_UNNAMED_PORTAL: &[u8] = b"E\0\0\0\x09\0\0\0\0\0";

/// How most drivers go on after a Bind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AfterBind {
    Execute,
    DescribeAndExecute,
}

/// Why the connection cannot go on.
#[derive(Debug, thiserror::Error)]
pub enum WireError {
    #[error("connection failed: {0}")]
    Io(#[from] std::io::Error),
    /// The client broke the protocol in a way after which its stream cannot be read on.
    #[error("{0}")]
    Protocol(String),
    #[error("client closed the connection")]
    Closed,
}

/// One connection, ready for messages.
pub struct Wire {
    pub(super) stream: Stream,
    read: BytesMut,
    /// Whole messages that wait to be sent.
    pub out: BytesMut,
    /// The output reports statements that may still fail, so `flush` sends nothing.
    pub is_held: bool,
    /// The encoding that the client was last told of, unless it needs no conversion.
    pub encoding: Option<datum::encoding::Encoding>,
    /// Present in the output of a statement within a routine, which reaches no client.
    pub(super) kept: Option<super::kept::Kept>,
    /// How often output has left for the client.
    sendings: u64,
    mark: Mark,
    keepalive: Option<Keepalive>,
    /// A message for which the process has no room: how many of its bytes are still to be dropped, and what stands for it.
    refused: Option<(usize, Frontend)>,
}

/// A place in the output: what comes after it can be taken back until some of it is sent.
#[derive(Clone, Copy, Debug, Default)]
pub struct Mark {
    at: usize,
    sendings: u64,
}

impl Wire {
    pub fn new(socket: Socket) -> Wire {
        Wire::with_buffers(socket, || BytesMut::with_capacity(8 << 10))
    }

    pub(super) fn with_buffers(socket: Socket, buffer: fn() -> BytesMut) -> Wire {
        Wire {
            stream: Stream::new(socket),
            read: buffer(),
            out: buffer(),
            is_held: false,
            encoding: None,
            kept: None,
            sendings: 0,
            mark: Mark::default(),
            keepalive: None,
            refused: None,
        }
    }

    /// Checks at intervals whether the client has gone.
    pub fn hangup(&self, every: std::time::Duration) -> Hangup {
        self.stream.with_socket(|socket| socket.tcp().map(|tcp| Hangup::new(tcp, every))).unwrap_or_default()
    }

    /// Applies the settings to the socket if they have changed.
    pub fn keep_alive(&mut self, wanted: Keepalive) {
        if self.keepalive.replace(wanted) == Some(wanted) {
            return;
        }
        if let Some(Err(error)) = self.stream.with_socket(|socket| socket.tcp().map(|tcp| wanted.apply(tcp)))
        {
            tracing::warn!(%error, "TCP keep-alives could not be set");
        }
    }

    /// The verified certificates that the client has shown.
    pub fn client_chain(&self) -> Option<proto::clients::ClientChain> {
        self.stream.with_socket(|socket| match socket {
            Socket::Plain(_) | Socket::Memory(_) => None,
            Socket::Tls(stream) => proto::clients::ClientChain::of(stream.get_ref().1),
        })
    }

    /// Gives the stream back for a TLS handshake.
    ///
    /// # Errors
    /// `Protocol` if the client sent more before the handshake: it might have been injected.
    pub fn into_socket(self) -> Result<Socket, WireError> {
        if self.read.has_remaining() {
            return Err(WireError::Protocol("received unencrypted data after SSL request".to_owned()));
        }
        Ok(self.stream.into_socket().expect("no statement runs before the handshake"))
    }
    /// The next message of the query phase. Cancel-safe.
    ///
    /// # Errors
    /// `Closed` when the client has gone, `Protocol` when the stream cannot be read on.
    pub async fn next(&mut self) -> Result<Frontend, WireError> {
        loop {
            if let Some(message) = self.buffered()? {
                return Ok(message);
            }
            self.fill().await?;
        }
    }

    /// The next message, if it is in the buffer already: the client pipelines.
    ///
    /// # Errors
    /// As `next`.
    pub fn buffered(&mut self) -> Result<Option<Frontend>, WireError> {
        self.refuse_without_room();
        if let Some((left, _)) = &mut self.refused {
            let dropped = self.read.len().min(*left);
            self.read.advance(dropped);
            *left -= dropped;
            return Ok(self.refused.take_if(|(left, _)| *left == 0).map(|(_, message)| message));
        }

        if self.next_is_sync() {
            self.read.advance(SYNC.len());
            return Ok(Some(Frontend::Sync));
        }
        self.take_frame(MESSAGE_BYTES_MAX)?
            .map(|(kind, frame)| Frontend::decode_in(self.encoding, kind, frame))
            .transpose()
    }

    /// Gives up a long message that is arriving, unless the process has room for the rest of it and for one copy.
    fn refuse_without_room(&mut self) {
        let (None, &[kind, a, b, c, d, ..]) = (&self.refused, &self.read[..]) else { return };
        let len = u32::from_be_bytes([a, b, c, d]) as usize;
        if self.read.len() > len || len > MESSAGE_BYTES_MAX {
            return;
        }

        if let Err(error) = tables::budget::check_process(2 * len - self.read.len().min(len)) {
            let message = match kind {
                b'Q' => Frontend::Query(Err(error)),
                b'd' => Frontend::CopyRefused(error),
                _ => Frontend::Refused(error),
            };
            self.refused = Some((1 + len - std::mem::take(&mut self.read).len(), message));
        }
    }

    /// Takes the next messages out of the buffer if they ask for all rows of the unnamed portal.
    pub fn take_execution(&mut self) -> Option<AfterBind> {
        let (after, rest) = match self.read.strip_prefix(DESCRIBE_UNNAMED_PORTAL) {
            Some(rest) => (AfterBind::DescribeAndExecute, rest),
            None => (AfterBind::Execute, &self.read[..]),
        };
        let taken = self.read.len() - rest.strip_prefix(EXECUTE_ALL_OF_UNNAMED_PORTAL)?.len();
        self.read.advance(taken);
        Some(after)
    }

    /// Whether the next message is a Sync that is in the buffer already.
    pub fn next_is_sync(&self) -> bool {
        self.read.starts_with(SYNC)
    }

    /// Whether the next message is a Sync or a Flush that is in the buffer already.
    pub fn next_asks_for_output(&self) -> bool {
        self.next_is_sync() || self.read.starts_with(FLUSH)
    }

    fn take_frame(&mut self, bytes_max: usize) -> Result<Option<(u8, Bytes)>, WireError> {
        if self.read.len() < 5 {
            return Ok(None);
        }
        let kind = self.read[0];
        let len = u32::from_be_bytes([self.read[1], self.read[2], self.read[3], self.read[4]]) as usize;
        if len < 4 || len > bytes_max {
            return Err(WireError::Protocol(format!(
                "invalid message length {len} exceeds {bytes_max} or is below 4"
            )));
        }
        if self.read.len() < 1 + len {
            // Reserve what is coming, but only in steps: a length alone must not make us allocate.
            self.read.reserve((1 + len - self.read.len()).min(1 << 20));
            return Ok(None);
        }
        let mut frame = self.read.split_to(1 + len);
        frame.advance(5);
        if len > BUFFER_BYTES_KEPT {
            // The rest would keep the memory of the whole message.
            self.read = BytesMut::from(&self.read[..]);
        }
        Ok(Some((kind, frame.freeze())))
    }
    /// A message of the start-up phase, which has no type: its body after the length.
    ///
    /// # Errors
    /// As `next`.
    pub async fn next_startup(&mut self) -> Result<Bytes, WireError> {
        loop {
            if self.read.len() >= 4 {
                let len =
                    u32::from_be_bytes([self.read[0], self.read[1], self.read[2], self.read[3]]) as usize;
                if !(8..=super::STARTUP_BYTES_MAX).contains(&len) {
                    return Err(WireError::Protocol(format!("invalid length of startup packet: {len}")));
                }
                if self.read.len() >= len {
                    let mut frame = self.read.split_to(len);
                    frame.advance(4);
                    return Ok(frame.freeze());
                }
            }
            self.fill().await?;
        }
    }
    /// A message of the authentication phase: bounded more tightly.
    ///
    /// # Errors
    /// As `next`.
    pub async fn next_auth(&mut self) -> Result<Frontend, WireError> {
        loop {
            if let Some(frame) = self.take_frame(super::AUTHENTICATION_BYTES_MAX)? {
                return Frontend::decode(frame.0, frame.1);
            }
            self.fill().await?;
        }
    }
    async fn fill(&mut self) -> Result<(), WireError> {
        if self.read.is_empty() && self.read.capacity() > BUFFER_BYTES_KEPT {
            self.read = BytesMut::new();
        }
        self.read.reserve(8 << 10);
        if self.stream.read_buf(&mut self.read).await? == 0 {
            return Err(WireError::Closed);
        }
        Ok(())
    }
    /// Sends all output, unless it is held. Cancel-safe.
    ///
    /// # Errors
    /// The client has gone.
    pub async fn flush(&mut self) -> Result<(), WireError> {
        if self.out.has_remaining() && !self.is_held {
            self.sendings += 1;
            // What has been sent no longer shows in the capacity, although its memory is still held.
            let is_large = self.out.capacity() > BUFFER_BYTES_KEPT;
            while self.out.has_remaining() {
                match self.stream.write(&self.out).await? {
                    0 => return Err(WireError::Closed),
                    // Unlike `advance`, this lets the next answer use the same cache lines.
                    sent if sent == self.out.len() => self.out.clear(),
                    sent => self.out.advance(sent),
                }
            }
            if is_large {
                self.out = BytesMut::with_capacity(8 << 10);
            }
        }
        self.stream.flush().await?;
        Ok(())
    }
    /// Begins a statement: output from here on can be taken back until some of it is sent.
    pub fn set_mark(&mut self) {
        self.mark = self.mark();
    }
    /// Whether the client may have seen output of the statement.
    pub fn sent_since_mark(&self) -> bool {
        self.sendings != self.mark.sendings
    }
    /// Takes back the statement's output, if none was sent; says whether it did.
    pub fn reset_to_mark(&mut self) -> bool {
        self.take_back(self.mark)
    }
    /// The end of the output as it is now.
    pub fn mark(&self) -> Mark {
        Mark { at: self.out.len(), sendings: self.sendings }
    }
    /// Takes back what came after `mark`, if none was sent; says whether it did.
    pub fn take_back(&mut self, mark: Mark) -> bool {
        let unseen = self.sendings == mark.sendings;
        if unseen {
            self.out.truncate(mark.at);
        }
        unseen
    }

    /// `None` for a connection without TLS.
    pub fn encryption(&self) -> Option<Encryption> {
        self.stream.with_socket(|socket| match socket {
            Socket::Plain(_) | Socket::Memory(_) => None,
            Socket::Tls(stream) => super::encryption::of(stream.get_ref().1),
        })
    }

    /// Closes the stream in order (TLS close_notify).
    pub async fn shutdown(&mut self) {
        let _ = self.stream.shutdown().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn take(buffered: &[u8]) -> (Option<AfterBind>, usize) {
        let mut wire = Wire::new(Socket::Memory(tokio::io::duplex(1).0));
        wire.read.extend_from_slice(buffered);
        (wire.take_execution(), wire.read.len())
    }

    #[test]
    fn a_connection_does_not_keep_the_memory_of_a_long_message() {
        let mut wire = Wire::new(Socket::Memory(tokio::io::duplex(1).0));
        let body = vec![0; BUFFER_BYTES_KEPT];
        let len = (body.len() as u32 + 4).to_be_bytes();
        wire.read.extend_from_slice(&[&b"d"[..], &len[..], &body[..], SYNC].concat());

        let (_, frame) = wire.take_frame(MESSAGE_BYTES_MAX).ok().flatten().unwrap();
        assert!(frame.is_unique() && wire.next_is_sync());
    }

    #[test]
    fn only_a_whole_execution_of_all_rows_is_taken() {
        let both = [DESCRIBE_UNNAMED_PORTAL, EXECUTE_ALL_OF_UNNAMED_PORTAL].concat();
        assert_eq!(take(&[&both, SYNC].concat()), (Some(AfterBind::DescribeAndExecute), SYNC.len()));
        assert_eq!(take(EXECUTE_ALL_OF_UNNAMED_PORTAL), (Some(AfterBind::Execute), 0));

        (0..both.len()).for_each(|cut| assert_eq!(take(&both[..cut]), (None, cut)));
        assert_eq!(take(b"E\0\0\0\x09\0\0\0\0\x01"), (None, 10), "one row");
    }
}
