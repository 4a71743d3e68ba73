//! How processes speak to each other: envelopes and streams, TLS, certificates. Contents are `kv`'s.
//!
//! ```text
//! wire     generated: envelopes, services
//! certs    makes a CA and certificates
//! identity what a certificate says, and which calls that allows
//! tls      mutual TLS from a directory, read again when its files change; a peer is its certificate's name
//! signature of a message by a certificate, to be checked without a connection
//! frames   what calls travel in: straight on TLS, or in a gRPC stream for older releases
//! dial     sockets: TCP in the product, simulated in the simulator
//! traffic  what goes from region to region: counted, delayed, recorded
//! borders  which tables and ranges those bytes were about
//! stream   one connection to a peer for a class of traffic: many calls, few writes
//! peers    the address book, and a connection for each peer and class
//! admin    clients of the Admin service
//! permits  the rules by which operators take turns
//! ```
//! Invariant: a call that fails says whether the request had certainly not been sent.

pub mod wire {
    //! Generated from `proto/cell.proto`.
    #![allow(missing_docs, clippy::all)]
    tonic::include_proto!("meridian.cell.v1");
}
pub mod admin;
pub mod borders;
pub mod certs;
pub mod dial;
pub mod frames;
pub mod identity;
pub mod peers;
pub mod permits;
pub mod signature;
pub mod stream;
mod possession;
pub mod tls;
mod distinguished_name;
pub mod clients;
pub mod authority_check;
pub mod revocation;
pub mod traffic;

pub use admin::AdminClient;
pub use dial::{Dial, Dialer, Socket, TcpDial};
pub use identity::Identity;
pub use peers::Peers;
pub use stream::{Class, Reply, StreamClient};
pub use tls::{TlsError, TlsFiles};
pub use traffic::{CallError, Link, Traffic, TrafficClass};

use std::time::Duration;

/// Largest frame that is accepted: a value of `kv::VALUE_BYTES_MAX`, its batch, and what was queued before it.
pub const FRAME_BYTES_MAX: usize = 192 << 20;
/// A connection that does not answer a ping within the time-out is closed.
pub const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(1);
pub const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(2);
/// HTTP/2 windows: large enough that a big frame does not wait for window updates on a local network.
pub const STREAM_WINDOW_BYTES: u32 = 4 << 20;
pub const CONNECTION_WINDOW_BYTES: u32 = 8 << 20;
/// Bytes that one write gathers from a queue; it may pass them by one frame.
pub const GATHER_BYTES_MAX: usize = 1 << 20;
/// How long a cell's relay waits for a question to a router, or for its answer.
pub const RELAY_WAIT: Duration = Duration::from_secs(2);
