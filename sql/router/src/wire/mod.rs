//! The PostgreSQL protocol, version 3: socket, TLS, messages in and out. The only place that names pgwire, whose
//! start-up messages and SCRAM we use; messages of the query phase are read and written here, straight from and to
//! the connection's buffers (pgwire's decoders of them panic on a truncated message, and allocate for each field).

pub mod backend;
pub mod encryption;
pub mod convert;
pub mod frontend;
pub mod hangup;
pub mod keepalive;
pub mod row;
pub mod scram;
mod stream;
mod kept;
pub mod socket;
mod output;
pub mod notices;
pub mod startup;

pub use frontend::{Bind, Frontend};
pub use socket::{AfterBind, Wire, WireError};
pub use stream::Socket;

/// Longest message that a client may send in the query phase, bytes.
pub const MESSAGE_BYTES_MAX: usize = 256 << 20;
/// Longest start-up packet, bytes (as PostgreSQL's).
pub const STARTUP_BYTES_MAX: usize = 10_000;
/// Longest answer to a request for authentication, bytes (as PostgreSQL's). A token with many groups needs it.
pub const AUTHENTICATION_BYTES_MAX: usize = 65_535;
/// Output is sent when it reaches this many bytes, and not before the end of the statement otherwise: until then a
/// statement can be retried without the client's knowledge.
pub const OUTPUT_BYTES_FLUSH: usize = 64 << 10;
