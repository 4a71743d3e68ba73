//! The frames that calls travel in, and the connections that carry them.
//!
//! ```text
//! codec      a frame as bytes
//! liveness   when to ping a peer, and when to give it up
//! socket     frames straight on TLS
//! grpc       the same frames in a gRPC stream, for releases before 0.5
//! ```
//! One task owns a connection, and both reads and writes it. A system call costs more than a point read, so the task gathers all frames
//! that are ready into one write.

mod codec;
mod liveness;
mod socket;
mod grpc;

pub use codec::{Frame, Kind};
pub use grpc::GrpcConnection;
pub use liveness::Interest;
pub use socket::{BufferedSocket, SocketConnection, buffered};

use std::{
    io,
    pin::pin,
    task::{Context, Poll, Waker},
};

/// Carries frames in order, both ways. Every error is final.
pub trait Connection: Send {
    /// The peer's next frame. The end of the connection is an error.
    fn poll_frame(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Frame>>;

    /// Whether less than `GATHER_BYTES_MAX` waits to be written. The owner takes on no new work otherwise.
    fn has_room(&self) -> bool;

    /// Adds a frame to the next write.
    fn push(&mut self, frame: Frame);

    /// Writes what was pushed.
    fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>>;

    /// Fails if the peer has fallen silent. The owner calls it in each poll, after reading and before flushing.
    fn check_peer(&mut self, cx: &mut Context<'_>, interest: Interest) -> io::Result<()>;
}

/// Wakes a task when this thread has run the other tasks that are ready, which may add to the same write. It wakes no other thread.
/// Outside a runtime it wakes the task at once. Must not be called from a waker, because the runtime may be walking its deferred wakers.
pub fn wake_last(task: &Waker) {
    let yielded = pin!(tokio::task::yield_now()).poll(&mut Context::from_waker(task));
    debug_assert!(yielded.is_pending());
}

#[cfg(test)]
mod tests;
