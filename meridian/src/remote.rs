//! Reaching cells of other processes: the parts that cells, routers and tools share.

use anyhow::Context;
use control::network::StreamNetwork;
use proto::{Dialer, Peers, TcpDial, TlsFiles};
use runtime::Clock;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

pub use control::network::ASK;

/// For one name. Its name server may be lost with its region, which must not hold up the start of a cell elsewhere.
const LOOKUP: Duration = Duration::from_secs(3);

/// Connections with the certificates of a directory.
///
/// # Errors
/// The certificates do not read.
pub fn dialer(certs: &Path) -> anyhow::Result<(Dialer, Arc<TlsFiles>)> {
    let tls = TlsFiles::open(certs)
        .with_context(|| format!("--certs {}: `meridian certs` makes them", certs.display()))?;
    Ok((Dialer::new(Arc::new(TcpDial), Some(tls.clone())), tls))
}

/// The first line of a file.
///
/// # Errors
/// It does not read, or the line is empty.
pub fn password(path: &Path) -> anyhow::Result<String> {
    let text = std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
    let line = text.lines().next().unwrap_or_default().to_owned();
    anyhow::ensure!(!line.is_empty(), "{} begins with an empty line", path.display());
    Ok(line)
}

/// All addresses that the names of `--join` stand for now: a Kubernetes Service without an address of its own stands for every
/// cell. A name that does not resolve is kept; whoever dials it says why.
pub async fn resolve(join: &[String]) -> Vec<String> {
    let mut out = futures::future::join_all(join.iter().cloned().map(addresses_of)).await.concat();
    let mut seen = BTreeSet::new();
    out.retain(|a| seen.insert(a.clone()));
    out
}

async fn addresses_of(name: String) -> Vec<String> {
    match tokio::time::timeout(LOOKUP, tokio::net::lookup_host(name.clone())).await {
        Ok(Ok(found)) => found.map(|address| address.to_string()).collect(),
        _ => vec![name],
    }
}

/// The way of a process to the cells, by the system's resolver.
pub fn network(peers: Arc<Peers>, region: &str, clock: Arc<Clock>) -> Arc<StreamNetwork> {
    StreamNetwork::new(peers, region, clock, |names| Box::pin(resolve(names)))
}
