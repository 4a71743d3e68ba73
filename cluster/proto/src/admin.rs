//! Calls of the Admin service at one address.

use crate::{
    dial::{Dialer, chain},
    traffic::{Link, TrafficClass},
    wire::{self, admin_client},
};
use prost::Message;
use std::{future::Future, sync::Arc, time::Duration};
use tonic::{Response, Status, transport::Channel};

/// Why an admin call failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AdminError {
    /// Nothing was sent.
    #[error("not reachable: {0}")]
    Unreachable(String),
    /// The cell understood and refused, by name; asking again brings the same.
    #[error("{0}")]
    Refused(String),
    /// It failed, or may have been done without an answer; asking again may help.
    #[error("failed: {0}")]
    Failed(String),
}

/// A connection for a few calls.
pub struct AdminClient {
    client: admin_client::AdminClient<Channel>,
    way: Way,
}

struct Way {
    link: Arc<Link>,
    timeout: Duration,
}

impl Way {
    /// Notes a request that is about to leave.
    fn with(&self, request: &impl Message) -> &Way {
        self.link.note_request(TrafficClass::Registry, request);
        self
    }
}

async fn within<T: Message>(
    Way { link, timeout }: &Way,
    call: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, AdminError> {
    let there_and_back = async {
        link.half_way().await;
        let answer = call.await;
        link.half_way().await;
        answer
    };
    match tokio::time::timeout(*timeout, there_and_back).await {
        Ok(Ok(response)) => {
            link.note_answer(TrafficClass::Registry, response.get_ref());
            Ok(response.into_inner())
        }
        Ok(Err(status)) => {
            link.note_answer(TrafficClass::Registry, &status.message().to_owned());
            Err(match status.code() {
                tonic::Code::FailedPrecondition
                | tonic::Code::PermissionDenied
                | tonic::Code::InvalidArgument => AdminError::Refused(status.message().to_owned()),
                tonic::Code::Internal => AdminError::Failed(status.message().to_owned()),
                _ => AdminError::Failed(cause(&status)),
            })
        }
        Err(_) => Err(AdminError::Failed(format!("no answer within {timeout:?}"))),
    }
}

/// Describes a failed call for a person. The status's own text has the debug form of its causes.
fn cause(status: &Status) -> String {
    match (std::error::Error::source(status), status.message()) {
        (Some(source), _) => chain(source),
        (None, "") => status.code().to_string(),
        (None, message) => message.to_owned(),
    }
}

impl AdminClient {
    /// Each call ends after `timeout`.
    ///
    /// # Errors
    /// `Unreachable`.
    pub async fn connect(
        dialer: &Dialer,
        address: &str,
        timeout: Duration,
    ) -> Result<AdminClient, AdminError> {
        let channel = dialer.connect(address).await.map_err(AdminError::Unreachable)?;
        let way = Way { link: dialer.link(address), timeout };
        Ok(AdminClient { client: admin_client::AdminClient::new(channel), way })
    }
    pub async fn status(&mut self) -> Result<wire::StatusReply, AdminError> {
        within(self.way.with(&wire::StatusRequest {}), self.client.status(wire::StatusRequest {})).await
    }
    pub async fn init(&mut self, request: wire::InitRequest) -> Result<wire::InitReply, AdminError> {
        within(self.way.with(&request), self.client.init(request)).await
    }
    pub async fn join(&mut self, request: wire::JoinRequest) -> Result<wire::JoinReply, AdminError> {
        within(self.way.with(&request), self.client.join(request)).await
    }
    pub async fn peers(&mut self) -> Result<wire::PeersReply, AdminError> {
        within(self.way.with(&wire::PeersRequest {}), self.client.peers(wire::PeersRequest {})).await
    }
    pub async fn create_range(&mut self, request: wire::CreateRangeRequest) -> Result<(), AdminError> {
        within(self.way.with(&request), self.client.create_range(request)).await.map(|_| ())
    }
    pub async fn decommission(
        &mut self,
        request: wire::DecommissionRequest,
    ) -> Result<wire::DecommissionReply, AdminError> {
        within(self.way.with(&request), self.client.decommission(request)).await
    }
    pub async fn plan_decommission(
        &mut self,
        request: wire::PlanDecommissionRequest,
    ) -> Result<wire::PlanDecommissionReply, AdminError> {
        within(self.way.with(&request), self.client.plan_decommission(request)).await
    }
    pub async fn overview(&mut self) -> Result<wire::OverviewReply, AdminError> {
        within(self.way.with(&wire::OverviewRequest {}), self.client.overview(wire::OverviewRequest {})).await
    }
    pub async fn configure(&mut self, request: wire::ConfigureRequest) -> Result<(), AdminError> {
        within(self.way.with(&request), self.client.configure(request)).await.map(|_| ())
    }
    pub async fn pin_lease(&mut self, request: wire::PinLeaseRequest) -> Result<(), AdminError> {
        within(self.way.with(&request), self.client.pin_lease(request)).await.map(|_| ())
    }

    pub async fn quarantine(
        &mut self,
        request: wire::QuarantineRequest,
    ) -> Result<wire::QuarantineReply, AdminError> {
        /// A page has at least one row, and text is larger than the stored form.
        const PAGE_BYTES_MAX: usize = 1 << 30;
        let mut client = self.client.clone().max_decoding_message_size(PAGE_BYTES_MAX);
        within(self.way.with(&request), client.quarantine(request)).await
    }
    pub async fn set_password(&mut self, request: wire::SetPasswordRequest) -> Result<(), AdminError> {
        within(self.way.with(&request), self.client.set_password(request)).await.map(|_| ())
    }
    /// # Errors
    /// The cell does not answer, or the catalog cannot be written.
    pub async fn reset_access(&mut self) -> Result<wire::ResetAccessReply, AdminError> {
        let request = wire::ResetAccessRequest {};
        within(self.way.with(&request), self.client.reset_access(request)).await
    }

    pub async fn permits(&mut self, request: wire::PermitsRequest) -> Result<wire::PermitsReply, AdminError> {
        within(self.way.with(&request), self.client.permits(request)).await
    }

    pub async fn finish_upgrade(&mut self) -> Result<(), AdminError> {
        let request = wire::FinishUpgradeRequest {};
        within(self.way.with(&request), self.client.finish_upgrade(request)).await.map(|_| ())
    }
    pub async fn adopt_version(&mut self) -> Result<(), AdminError> {
        let request = wire::AdoptVersionRequest {};
        within(self.way.with(&request), self.client.adopt_version(request)).await.map(|_| ())
    }
    pub async fn inject_fault(&mut self, request: wire::InjectFaultRequest) -> Result<(), AdminError> {
        within(self.way.with(&request), self.client.inject_fault(request)).await.map(|_| ())
    }

    pub async fn attest(&mut self, request: wire::AttestRequest) -> Result<wire::AttestReply, AdminError> {
        within(self.way.with(&request), self.client.attest(request)).await
    }

    pub async fn purge(&mut self, request: wire::PurgeRequest) -> Result<wire::PurgeReply, AdminError> {
        within(self.way.with(&request), self.client.purge(request)).await
    }

    pub async fn repair(&mut self, request: wire::RepairRequest) -> Result<wire::RepairReply, AdminError> {
        within(self.way.with(&request), self.client.repair(request)).await
    }

    pub async fn compare(&mut self, request: wire::CompareRequest) -> Result<wire::CompareReply, AdminError> {
        within(self.way.with(&request), self.client.compare(request)).await
    }

    pub async fn drain(&mut self) -> Result<(), AdminError> {
        within(self.way.with(&wire::DrainRequest {}), self.client.drain(wire::DrainRequest {}))
            .await
            .map(|_| ())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_call_is_described_without_debug_output() {
        let broken = Status::from_error(Box::new(std::io::Error::other("keep-alive timed out")));
        assert_eq!(cause(&broken), "keep-alive timed out");
        assert_eq!(cause(&Status::unavailable("the cell stops")), "the cell stops");
        assert_eq!(cause(&Status::unimplemented("")), "Operation is not implemented or not supported");
    }
}
