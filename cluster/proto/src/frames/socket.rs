//! Frames straight on a socket: one write, and so one TLS record, for all small frames that were pushed.

use super::{
    Connection,
    codec::{Decoder, Encoder, Frame, Kind},
    liveness::{Interest, Liveness},
    wake_last,
};
use crate::{FRAME_BYTES_MAX, GATHER_BYTES_MAX, KEEP_ALIVE_INTERVAL};
use std::{
    future::poll_fn,
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};
use tokio::{
    io::{AsyncBufRead, AsyncRead, AsyncWrite, BufReader},
    time::Instant,
};

const READ_BYTES_MAX: usize = 64 << 10;
/// After so many bytes of one long read or write, the thread runs its other tasks. Nobody may be watching their sockets meanwhile.
pub(super) const TURN_BYTES_MAX: usize = 256 << 10;
/// The first frame comes from a peer that has not been admitted yet.
const FIRST_FRAME_BYTES_MAX: usize = 16 << 10;

/// A connected byte stream that lends out what it has read.
pub trait BufferedIo: AsyncBufRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncBufRead + AsyncWrite + Send + Unpin> BufferedIo for T {}

pub type BufferedSocket = Box<dyn BufferedIo>;

/// Gives a socket a read buffer. It belongs below TLS, because rustls asks for only 4 KiB at a time.
pub fn buffered<S: AsyncRead>(socket: S) -> BufReader<S> {
    BufReader::with_capacity(READ_BYTES_MAX, socket)
}

/// A connection between two processes of release 0.5 or later. It answers pings by itself.
pub struct SocketConnection {
    socket: BufferedSocket,
    decoder: Decoder,
    encoder: Encoder,
    liveness: Liveness,
    last_pong: Instant,
    /// The last flush had to wait for the peer.
    is_blocked: bool,
    /// A call was abandoned since the peer was last heard. The wait goes on, or impatient callers would hide a dead peer.
    is_unconfirmed: bool,
}

impl SocketConnection {
    pub fn new(socket: BufferedSocket) -> SocketConnection {
        SocketConnection {
            socket,
            decoder: Decoder::default(),
            encoder: Encoder::default(),
            liveness: Liveness::new(),
            last_pong: Instant::now(),
            is_blocked: false,
            is_unconfirmed: false,
        }
    }

    /// Waits for the hello, or for its answer.
    pub async fn first_frame(&mut self) -> io::Result<Frame> {
        poll_fn(|cx| self.poll_decode(cx, FIRST_FRAME_BYTES_MAX)).await
    }

    /// Writes one frame.
    pub async fn send(&mut self, frame: Frame) -> io::Result<()> {
        self.push(frame);
        poll_fn(|cx| self.poll_flush(cx)).await
    }

    fn poll_decode(&mut self, cx: &mut Context<'_>, bytes_max: usize) -> Poll<io::Result<Frame>> {
        let mut turn_bytes = 0;
        while turn_bytes < TURN_BYTES_MAX {
            let mut input = ready!(Pin::new(&mut self.socket).poll_fill_buf(cx))?;
            let available = input.len();
            if available == 0 {
                return Poll::Ready(Err(io::Error::new(io::ErrorKind::UnexpectedEof, "closed by the peer")));
            }
            self.liveness.note_heard();
            self.is_unconfirmed = false;

            let frame = self.decoder.decode(&mut input, bytes_max)?;
            let used = available - input.len();
            Pin::new(&mut self.socket).consume(used);
            if let Some(frame) = frame {
                return Poll::Ready(Ok(frame));
            }
            turn_bytes += used;
        }

        wake_last(cx.waker());
        Poll::Pending
    }

    /// Shows the peer that this end lives. Bytes that already wait do that too, which bounds the pongs.
    fn pong(&mut self) {
        self.last_pong = Instant::now();
        if self.encoder.bytes() == 0 {
            self.encoder.push(Frame::empty(Kind::Pong, 0));
        }
    }

    /// Writes all that waits, or as much as one turn may. It is pending only while the peer holds it up.
    fn poll_write_turn(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut turn_bytes = 0;
        while self.encoder.bytes() > 0 && turn_bytes < TURN_BYTES_MAX {
            let chunk = self.encoder.chunk();
            let chunk = &chunk[..chunk.len().min(TURN_BYTES_MAX)];
            let written = ready!(Pin::new(&mut self.socket).poll_write(cx, chunk))?;
            if written == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }

            // A server without room does not read, so only this tells it that the peer lives.
            if self.is_blocked && !self.has_room() {
                self.liveness.note_heard();
            }
            self.encoder.advance(written);
            turn_bytes += written;
        }
        Pin::new(&mut self.socket).poll_flush(cx)
    }
}

impl Connection for SocketConnection {
    fn poll_frame(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Frame>> {
        while let Poll::Ready(frame) = self.poll_decode(cx, FRAME_BYTES_MAX)? {
            match frame.kind {
                Kind::Ping => self.pong(),
                Kind::Pong => {}
                _ => return Poll::Ready(Ok(frame)),
            }
        }

        // On a slow link the peer's ping may be stuck behind a long frame.
        if self.decoder.is_within_frame() && self.last_pong.elapsed() >= KEEP_ALIVE_INTERVAL {
            self.pong();
        }
        Poll::Pending
    }

    fn has_room(&self) -> bool {
        self.encoder.bytes() < GATHER_BYTES_MAX
    }

    fn push(&mut self, frame: Frame) {
        self.is_unconfirmed |= frame.kind == Kind::Abandon;
        self.encoder.push(frame);
    }

    fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.encoder.bytes() == 0 && !self.is_blocked {
            return Poll::Ready(Ok(()));
        }

        let flushed = self.poll_write_turn(cx);
        self.is_blocked = flushed.is_pending();
        ready!(flushed)?;

        if self.encoder.bytes() == 0 {
            return Poll::Ready(Ok(()));
        }
        wake_last(cx.waker());
        Poll::Pending
    }

    fn check_peer(&mut self, cx: &mut Context<'_>, interest: Interest) -> io::Result<()> {
        let interest = if self.is_unconfirmed { Interest::Waiting } else { interest };
        if self.liveness.needs_ping(cx, interest)? {
            self.encoder.push(Frame::empty(Kind::Ping, 0));
        }
        Ok(())
    }
}
