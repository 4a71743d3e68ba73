//! What a cell listens with: streams and admin calls over mutual TLS, handed to the traits of `transport`.
//!
//! ```text
//! peer        who calls, and what its certificate allows
//! accept      sockets, handshakes (bounded)
//! running     futures that share the task of their connection
//! dispatch    one connection: frames in, calls in order, answers in few writes
//! calls       how payloads become batches and Raft messages
//! callers     the versions of those who have a stream open, and which are admitted
//! relay       questions from one router to others
//! service     which stream is for whom: wire version, cluster, the certificate's name
//! admin       starting and joining
//! peers       the way out: PeerTransport over streams, or by function call within the process
//! ```

mod peer;
mod accept;
mod admin;
mod callers;
mod running;
mod dispatch;
mod calls;
mod peers;
mod relay;
mod service;

pub use accept::{Accept, ServerSocket, accept};
pub use admin::AdminHandler;
pub use callers::Callers;
pub use peer::PeerInfo;
pub use peers::StreamPeers;
pub use relay::Relay;
pub use service::CellServer;
pub use tokio_util::sync::CancellationToken;

#[cfg(test)]
mod tests;
