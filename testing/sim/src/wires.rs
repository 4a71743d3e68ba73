//! What a run needs of a network, be it of function calls or of streams.

use crate::disk::Life;
use async_trait::async_trait;
use control::network::Network;
use futures::future::BoxFuture;
use kv::{Bytes, StoreId};
use proto::{Dial, Dialer, Peers, Socket, admin::AdminError, wire};
use runtime::Clock;
use std::{fmt, io, sync::Arc, time::Duration};

/// How long an administrator waits for a cell.
pub const ADMIN_TIMEOUT: Duration = Duration::from_secs(30);

/// The machine of a cell. Its store gets an id when it joins, and another one when its disk is replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Host(pub Node);

impl Host {
    pub fn at(address: &str) -> Host {
        Host(address.strip_prefix("cell-").and_then(|n| n.parse().ok()).expect("the address of a host"))
    }
}

/// Its address.
impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cell-{}", self.0)
    }
}

/// An empty address book that opens no connections.
pub fn address_book() -> Arc<Peers> {
    Peers::new(Dialer::new(Arc::new(NoSockets), None), StoreId(0), Bytes::new())
}

struct NoSockets;

impl Dial for NoSockets {
    fn dial(&self, _: &str) -> BoxFuture<'static, io::Result<Socket>> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }
}

/// A cell by its host, or a client, above [`FIRST_CLIENT`].
pub type Node = u64;
/// The first client's node.
pub const FIRST_CLIENT: Node = 100;

/// What links do.
#[derive(Clone, Copy, Debug)]
pub struct Weather {
    pub delay_max_us: u64,
    /// Of 10,000 messages, this many are lost before they arrive, and as many answers.
    pub lost: u32,
}

impl Weather {
    pub const FAIR: Weather = Weather { delay_max_us: 3_000, lost: 0 };
}

/// The network as processes use it.
#[async_trait]
pub trait Wires: Send + Sync {
    /// The way of a client process to the cells in `book`, while its life lasts.
    fn network(&self, node: Node, life: &Life, clock: &Arc<Clock>, book: Arc<Peers>) -> Arc<dyn Network>;
    /// Asks a cell to found the cluster.
    async fn init(&self, host: Host, request: wire::InitRequest) -> Result<wire::InitReply, AdminError>;
}

/// The network and its nodes as the conductor reaches them, from outside.
pub trait Stage {
    /// Starts a cell that is down.
    fn start(&mut self, host: Host);
    /// A cell's life is over: ends what is left of its process.
    fn bury(&mut self, host: Host);
    /// Messages from the first to the second are lost from now on.
    fn part(&mut self, from: Node, to: Node);
    /// No partitions, fair weather.
    fn heal(&mut self);
    fn set_weather(&mut self, weather: Weather);
}
