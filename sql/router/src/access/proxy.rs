//! Reads the header of HAProxy's PROXY protocol, version 1 or 2, in which a load balancer names its client's address.
//!
//! A port either demands the header or never accepts it, and only listed senders are believed. Otherwise a client could choose the address
//! that login rules see. The header is read exactly, because the next byte may begin a TLS handshake.

use catalog::access::hba::Network;
use ppp::{v1, v2};
use std::net::{IpAddr, SocketAddr};
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::net::TcpStream;

const V1_PREFIX: &[u8] = b"PROXY ";
const V1_BYTES_MAX: usize = 107;
/// The signature, the version, the protocol, and the length of the rest.
const V2_FIXED_BYTES: usize = 16;

/// The two ends of a client's connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Endpoints {
    pub client: SocketAddr,
    pub server: SocketAddr,
}

impl Endpoints {
    pub fn of(stream: &TcpStream) -> Option<Endpoints> {
        Some(Endpoints { client: stream.peer_addr().ok()?, server: stream.local_addr().ok()? })
    }
}

/// The networks of the load balancers.
pub struct Proxies(pub Vec<Network>);

#[derive(Debug, thiserror::Error)]
enum HeaderError {
    #[error(transparent)]
    Closed(#[from] std::io::Error),
    #[error("it does not begin with a PROXY header of version 1 or 2")]
    Malformed,
}

impl Proxies {
    /// Takes the header from a new connection. Returns `None` if the connection must be closed. The caller bounds the time.
    pub async fn accept(&self, stream: &mut TcpStream) -> Option<Endpoints> {
        let own = Endpoints::of(stream)?;
        let refuse = |why: &str| {
            tracing::warn!(sender = %own.client, why, "a connection to a proxied port was refused");
            None
        };

        match read_header(stream).await {
            // A health check may only open the connection.
            Err(HeaderError::Closed(_)) => None,
            _ if !self.0.iter().any(|network| network.contains(own.client.ip())) => {
                refuse("the sender is not in --proxies")
            }
            Err(malformed) => refuse(&malformed.to_string()),
            Ok(named) => Some(named.unwrap_or(own)),
        }
    }
}

/// Returns `None` if the sender speaks for itself, as it does in a health check.
async fn read_header(stream: &mut (impl AsyncRead + Unpin)) -> Result<Option<Endpoints>, HeaderError> {
    let mut header = vec![0; V1_PREFIX.len()];
    stream.read_exact(&mut header).await?;

    if header == V1_PREFIX {
        while !header.ends_with(b"\r\n") && header.len() < V1_BYTES_MAX {
            header.push(stream.read_u8().await?);
        }
        return Ok(
            match v1::Header::try_from(header.as_slice()).map_err(|_| HeaderError::Malformed)?.addresses {
                v1::Addresses::Tcp4(ends) => Some(of_ipv4(ends)),
                v1::Addresses::Tcp6(ends) => Some(of_ipv6(ends)),
                v1::Addresses::Unknown => None,
            },
        );
    }
    if !v2::PROTOCOL_PREFIX.starts_with(&header) {
        return Err(HeaderError::Malformed);
    }

    header.resize(V2_FIXED_BYTES, 0);
    stream.read_exact(&mut header[V1_PREFIX.len()..]).await?;
    let rest = u16::from_be_bytes([header[V2_FIXED_BYTES - 2], header[V2_FIXED_BYTES - 1]]);
    header.resize(V2_FIXED_BYTES + usize::from(rest), 0);
    stream.read_exact(&mut header[V2_FIXED_BYTES..]).await?;

    let parsed = v2::Header::try_from(header.as_slice()).map_err(|_| HeaderError::Malformed)?;
    Ok(match (parsed.command, parsed.addresses) {
        (v2::Command::Proxy, v2::Addresses::IPv4(ends)) => Some(of_ipv4(ends)),
        (v2::Command::Proxy, v2::Addresses::IPv6(ends)) => Some(of_ipv6(ends)),
        _ => None,
    })
}

fn of_ipv4(ends: v1::IPv4) -> Endpoints {
    Endpoints {
        client: (IpAddr::V4(ends.source_address), ends.source_port).into(),
        server: (IpAddr::V4(ends.destination_address), ends.destination_port).into(),
    }
}

fn of_ipv6(ends: v1::IPv6) -> Endpoints {
    Endpoints {
        client: (IpAddr::V6(ends.source_address), ends.source_port).into(),
        server: (IpAddr::V6(ends.destination_address), ends.destination_port).into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn client_in(header: &[u8]) -> Result<Option<String>, HeaderError> {
        let stream = [header, b"\x16next"].concat();
        let mut rest = stream.as_slice();
        let named = read_header(&mut rest).await?;
        assert_eq!(rest, b"\x16next");
        Ok(named.map(|ends| ends.client.to_string()))
    }

    #[tokio::test]
    async fn exactly_the_header_is_read() {
        let v2 = |rest: &[u8]| [v2::PROTOCOL_PREFIX, rest].concat();
        for (header, client) in [
            (b"PROXY TCP4 10.1.2.3 10.0.0.1 4000 5432\r\n".to_vec(), Some("10.1.2.3:4000")),
            (b"PROXY TCP6 fd00::1 fd00::2 4000 5432\r\n".to_vec(), Some("[fd00::1]:4000")),
            (b"PROXY UNKNOWN\r\n".to_vec(), None),
            (
                v2(b"\x21\x11\0\x10\x0a\x01\x02\x03\x0a\0\0\x01\x0f\xa0\x15\x38\x04\0\x01\0"),
                Some("10.1.2.3:4000"),
            ),
            (v2(b"\x20\0\0\0"), None),
        ] {
            assert_eq!(client_in(&header).await.unwrap().as_deref(), client);
        }
    }

    #[tokio::test]
    async fn other_beginnings_are_refused() {
        let endless = [V1_PREFIX, &[b'x'; 500]].concat();
        for header in [
            b"\0\0\0\x08\x04\xd2\x16\x2f".as_slice(),
            b"PROXY TCP4 10.1.2.3\r\n",
            b"PROXY \xff\r\n",
            &endless,
        ] {
            assert!(matches!(client_in(header).await, Err(HeaderError::Malformed)), "{header:?}");
        }
    }
}
