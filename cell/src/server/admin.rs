//! The Admin service over a trait of typed calls.

use super::peer::PeerInfo;
use async_trait::async_trait;
use kv::CellDescriptor;
use prost::Message;
use proto::{
    Peers,
    admin::AdminError,
    identity::Call,
    wire::{self, admin_server::Admin},
};
use std::sync::Arc;
use tonic::{Request, Response, Status};

/// What a cell does when it is started, joined and looked at. Messages carry kv's types as prost bytes.
#[async_trait]
pub trait AdminHandler: Send + Sync {
    async fn status(&self) -> Result<wire::StatusReply, AdminError>;
    async fn init(&self, request: wire::InitRequest) -> Result<wire::InitReply, AdminError>;
    async fn join(&self, request: wire::JoinRequest) -> Result<wire::JoinReply, AdminError>;
    async fn peers(&self) -> Result<wire::PeersReply, AdminError>;
    async fn create_range(&self, request: wire::CreateRangeRequest) -> Result<(), AdminError>;
    /// One without a registry cannot.
    async fn decommission(
        &self,
        _: wire::DecommissionRequest,
    ) -> Result<wire::DecommissionReply, AdminError> {
        Err(no_registry())
    }
    /// One without a registry cannot.
    async fn plan_decommission(
        &self,
        _: wire::PlanDecommissionRequest,
    ) -> Result<wire::PlanDecommissionReply, AdminError> {
        Err(no_registry())
    }
    /// One without a registry cannot.
    async fn overview(&self) -> Result<wire::OverviewReply, AdminError> {
        Err(no_registry())
    }
    /// One without a registry cannot.
    async fn configure(&self, _: wire::ConfigureRequest) -> Result<(), AdminError> {
        Err(no_registry())
    }
    /// One without a registry cannot.
    async fn set_password(&self, _: wire::SetPasswordRequest) -> Result<(), AdminError> {
        Err(no_registry())
    }
    /// Refused by a cell without a registry.
    async fn reset_access(&self) -> Result<wire::ResetAccessReply, AdminError> {
        Err(no_registry())
    }
    /// Refused by a cell without a registry.
    async fn pin_lease(&self, _: wire::PinLeaseRequest) -> Result<(), AdminError> {
        Err(no_registry())
    }
    /// Refused by a cell without a registry.
    async fn permits(&self, _: wire::PermitsRequest) -> Result<wire::PermitsReply, AdminError> {
        Err(no_registry())
    }
    /// Refused by a cell without a registry.
    async fn finish_upgrade(&self) -> Result<(), AdminError> {
        Err(no_registry())
    }
    /// Refused by a cell without a registry.
    async fn adopt_version(&self) -> Result<(), AdminError> {
        Err(no_registry())
    }
    /// Refused by a cell without a registry.
    async fn repair(&self, _: wire::RepairRequest) -> Result<wire::RepairReply, AdminError> {
        Err(no_registry())
    }
    /// Refused by a cell without a registry.
    async fn attest(&self, _: wire::AttestRequest) -> Result<wire::AttestReply, AdminError> {
        Err(no_registry())
    }
    /// Refused by a cell without a registry.
    async fn purge(&self, _: wire::PurgeRequest) -> Result<wire::PurgeReply, AdminError> {
        Err(no_registry())
    }
    /// Refused by a cell without a registry.
    async fn quarantine(&self, _: wire::QuarantineRequest) -> Result<wire::QuarantineReply, AdminError> {
        Err(no_registry())
    }
    /// Refused by a cell without a registry.
    async fn compare(&self, _: wire::CompareRequest) -> Result<wire::CompareReply, AdminError> {
        Err(no_registry())
    }
    /// Refused by a cell that allows no faults.
    async fn inject_fault(&self, _: wire::InjectFaultRequest) -> Result<(), AdminError> {
        Err(AdminError::Refused("this cell allows no faults".into()))
    }
    /// One that is part of another process cannot.
    async fn drain(&self) -> Result<(), AdminError> {
        Err(AdminError::Refused("this cell ends with its process only".into()))
    }
}

fn no_registry() -> AdminError {
    AdminError::Refused("this cell has no registry".into())
}

pub(super) struct AdminService(pub(super) Arc<dyn AdminHandler>, pub(super) Arc<Peers>);

fn status(e: AdminError) -> Status {
    match e {
        AdminError::Refused(text) => Status::failed_precondition(text),
        AdminError::Unreachable(text) => Status::unavailable(text),
        AdminError::Failed(text) => Status::internal(text),
    }
}

/// The message, if the peer may send it.
fn from<T>(request: Request<T>, call: Call) -> Result<T, Status> {
    PeerInfo::allowed(&request, call)?;
    Ok(request.into_inner())
}

#[tonic::async_trait]
impl Admin for AdminService {
    async fn status(&self, r: Request<wire::StatusRequest>) -> Result<Response<wire::StatusReply>, Status> {
        from(r, Call::Status)?;
        self.0.status().await.map(Response::new).map_err(status)
    }
    async fn init(&self, r: Request<wire::InitRequest>) -> Result<Response<wire::InitReply>, Status> {
        let request = from(r, Call::Init)?;
        self.0.init(request).await.map(Response::new).map_err(status)
    }
    async fn join(&self, r: Request<wire::JoinRequest>) -> Result<Response<wire::JoinReply>, Status> {
        let peer = PeerInfo::allowed(&r, Call::Join)?;
        let request = r.into_inner();
        let region = CellDescriptor::decode(request.cell.clone()).unwrap_or_default().region;
        peer.check(|claims| claims.may_stand_in(&region))?;
        self.0.join(request).await.map(Response::new).map_err(status)
    }
    async fn peers(&self, r: Request<wire::PeersRequest>) -> Result<Response<wire::PeersReply>, Status> {
        from(r, Call::Peers)?;
        self.0.peers().await.map(Response::new).map_err(status)
    }
    async fn create_range(
        &self,
        r: Request<wire::CreateRangeRequest>,
    ) -> Result<Response<wire::CreateRangeReply>, Status> {
        let is_waiting = self.1.cluster_id().is_empty();
        let request = from(r, if is_waiting { Call::Enlist } else { Call::CreateRange })?;
        self.0.create_range(request).await.map_err(status)?;
        Ok(Response::new(wire::CreateRangeReply {}))
    }
    async fn decommission(
        &self,
        r: Request<wire::DecommissionRequest>,
    ) -> Result<Response<wire::DecommissionReply>, Status> {
        let request = from(r, Call::Decommission)?;
        self.0.decommission(request).await.map(Response::new).map_err(status)
    }
    async fn plan_decommission(
        &self,
        r: Request<wire::PlanDecommissionRequest>,
    ) -> Result<Response<wire::PlanDecommissionReply>, Status> {
        let request = from(r, Call::Decommission)?;
        self.0.plan_decommission(request).await.map(Response::new).map_err(status)
    }
    async fn overview(
        &self,
        r: Request<wire::OverviewRequest>,
    ) -> Result<Response<wire::OverviewReply>, Status> {
        from(r, Call::Overview)?;
        self.0.overview().await.map(Response::new).map_err(status)
    }
    async fn configure(
        &self,
        r: Request<wire::ConfigureRequest>,
    ) -> Result<Response<wire::ConfigureReply>, Status> {
        let request = from(r, Call::Configure)?;
        self.0.configure(request).await.map_err(status)?;
        Ok(Response::new(wire::ConfigureReply {}))
    }
    async fn pin_lease(
        &self,
        r: Request<wire::PinLeaseRequest>,
    ) -> Result<Response<wire::PinLeaseReply>, Status> {
        let request = from(r, Call::Configure)?;
        self.0.pin_lease(request).await.map_err(status)?;
        Ok(Response::new(wire::PinLeaseReply {}))
    }
    async fn set_password(
        &self,
        r: Request<wire::SetPasswordRequest>,
    ) -> Result<Response<wire::SetPasswordReply>, Status> {
        let request = from(r, Call::SetPassword)?;
        self.0.set_password(request).await.map_err(status)?;
        Ok(Response::new(wire::SetPasswordReply {}))
    }

    async fn reset_access(
        &self,
        r: Request<wire::ResetAccessRequest>,
    ) -> Result<Response<wire::ResetAccessReply>, Status> {
        from(r, Call::ResetAccess)?;
        self.0.reset_access().await.map(Response::new).map_err(status)
    }

    async fn permits(
        &self,
        r: Request<wire::PermitsRequest>,
    ) -> Result<Response<wire::PermitsReply>, Status> {
        let request = from(r, Call::Configure)?;
        self.0.permits(request).await.map(Response::new).map_err(status)
    }

    async fn finish_upgrade(
        &self,
        r: Request<wire::FinishUpgradeRequest>,
    ) -> Result<Response<wire::FinishUpgradeReply>, Status> {
        from(r, Call::FinishUpgrade)?;
        self.0.finish_upgrade().await.map_err(status)?;
        Ok(Response::new(wire::FinishUpgradeReply {}))
    }
    async fn adopt_version(
        &self,
        r: Request<wire::AdoptVersionRequest>,
    ) -> Result<Response<wire::AdoptVersionReply>, Status> {
        from(r, Call::AdoptVersion)?;
        self.0.adopt_version().await.map_err(status)?;
        Ok(Response::new(wire::AdoptVersionReply {}))
    }
    async fn inject_fault(
        &self,
        r: Request<wire::InjectFaultRequest>,
    ) -> Result<Response<wire::InjectFaultReply>, Status> {
        let request = from(r, Call::InjectFault)?;
        self.0.inject_fault(request).await.map_err(status)?;
        Ok(Response::new(wire::InjectFaultReply {}))
    }

    async fn attest(&self, r: Request<wire::AttestRequest>) -> Result<Response<wire::AttestReply>, Status> {
        let request = from(r, Call::Attest)?;
        self.0.attest(request).await.map(Response::new).map_err(status)
    }

    async fn purge(&self, r: Request<wire::PurgeRequest>) -> Result<Response<wire::PurgeReply>, Status> {
        let request = from(r, Call::Purge)?;
        self.0.purge(request).await.map(Response::new).map_err(status)
    }

    async fn repair(&self, r: Request<wire::RepairRequest>) -> Result<Response<wire::RepairReply>, Status> {
        let request = from(r, Call::Repair)?;
        self.0.repair(request).await.map(Response::new).map_err(status)
    }

    async fn quarantine(
        &self,
        r: Request<wire::QuarantineRequest>,
    ) -> Result<Response<wire::QuarantineReply>, Status> {
        let peer = PeerInfo::allowed(&r, Call::Repair)?;
        let request = r.into_inner();
        if let Some(wire::quarantine_request::Action::Export(export)) = &request.action {
            peer.check(|claims| claims.may_stand_in(&export.region))?;
        }
        self.0.quarantine(request).await.map(Response::new).map_err(status)
    }

    async fn compare(
        &self,
        r: Request<wire::CompareRequest>,
    ) -> Result<Response<wire::CompareReply>, Status> {
        let request = from(r, Call::Repair)?;
        self.0.compare(request).await.map(Response::new).map_err(status)
    }

    async fn drain(&self, r: Request<wire::DrainRequest>) -> Result<Response<wire::DrainReply>, Status> {
        from(r, Call::Drain)?;
        self.0.drain().await.map_err(status)?;
        Ok(Response::new(wire::DrainReply {}))
    }
}
