//! The process at the other end of a connection, and what its certificate allows (`proto::identity`).

use kv::{Header, KvError};
use proto::identity::{Call, Claims, Identity, Refusal};
use tonic::{Request, Status};

/// Who is on the other side.
#[derive(Clone, Debug)]
pub enum PeerInfo {
    /// No TLS: one process on loopback, or the simulator. Every call is allowed.
    Plain,
    Member(Claims),
    /// The CA is ours, the cluster is not. Every call is answered with the reason.
    Stranger(Refusal),
}

impl PeerInfo {
    /// The sender of a request, if it may make the call.
    pub(super) fn allowed<T>(request: &Request<T>, call: Call) -> Result<PeerInfo, Status> {
        let peer = request.extensions().get::<PeerInfo>();
        let peer = peer.ok_or_else(|| Status::internal("the connection has no peer"))?;
        peer.check(|claims| claims.may_call(call))?;
        Ok(peer.clone())
    }

    pub(super) fn check(&self, rule: impl FnOnce(&Claims) -> Result<(), Refusal>) -> Result<(), Status> {
        let verdict = match self {
            PeerInfo::Plain => Ok(()),
            PeerInfo::Member(claims) => rule(claims),
            PeerInfo::Stranger(refusal) => Err(refusal.clone()),
        };
        verdict.map_err(|refusal| Status::permission_denied(refusal.to_string()))
    }

    /// Holds a router's batch to the region of its certificate, because residency policies go by that region. Cells are exempt:
    /// they forward batches from gateways in other regions.
    pub(super) fn certify_region(&self, header: &mut Header) -> Result<(), KvError> {
        let PeerInfo::Member(claims @ Claims { role: Some(Identity::Router), .. }) = self else {
            return Ok(());
        };
        if header.gateway_region.is_empty() {
            header.gateway_region = claims.region().unwrap_or_default().to_owned();
        }
        claims.may_stand_in(&header.gateway_region).map_err(|refusal| KvError::invalid(refusal.to_string()))
    }
}
