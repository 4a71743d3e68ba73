//! What a node answers to the calls of the Admin service.

use super::Node;
use crate::error::{ControlError, ControlResult, decode};
use crate::layout::Layout as _;
use crate::network::traffic_counts;
use crate::registry::{self, ClusterRow};
use crate::view::{Health, NEVER, View};
use crate::{decommission, domiciles, permits, pins};
use async_trait::async_trait;
use catalog::moves::Proposal;
use cell::{seam::StoreError, server::AdminHandler};
use kv::{Bytes, CellDescriptor, DomicileDescriptor, DomicileId, RangeDescriptor, RangeId, StoreId};
use proto::{admin::AdminError, wire};

#[async_trait]
impl AdminHandler for Node {
    async fn status(&self) -> Result<wire::StatusReply, AdminError> {
        let cluster = self.cluster();
        let cluster_id = self.peers.cluster_id();
        Ok(wire::StatusReply {
            initialized: !cluster_id.is_empty(),
            cluster_id,
            store_id: self.cell().map_or(0, |c| c.store_id().0),
            region: self.options.region.clone(),
            zone: self.options.zone.clone(),
            version: registry::binary_version().to_owned(),
            address: self.options.address.clone(),
            sql_address: self.options.sql_address.clone(),
            wire_version: kv::WIRE_VERSION,
            ready: self.cell().is_some() && cluster.is_some(),
            cluster_version: cluster.map(|c| c.version).unwrap_or_default(),
            max_offset_ms: self.options.max_offset_ms,
            is_witness: self.options.is_witness,
            class: self.options.class.clone(),
            router_versions: self.callers.router_versions(),
            traffic: traffic_counts(self.peers.dialer().traffic()),
        })
    }

    async fn init(&self, request: wire::InitRequest) -> Result<wire::InitReply, AdminError> {
        self.found(&request).await?;
        Ok(wire::InitReply { cluster_id: self.peers.cluster_id() })
    }

    async fn join(&self, request: wire::JoinRequest) -> Result<wire::JoinReply, AdminError> {
        Ok(self.admit(request).await?)
    }

    async fn peers(&self) -> Result<wire::PeersReply, AdminError> {
        // One that is starting answers too: others may be asking whether they may.
        if self.peers.cluster_id().is_empty() {
            return Err(ControlError::NotMember.into());
        }
        Ok(self.book())
    }

    async fn create_range(&self, request: wire::CreateRangeRequest) -> Result<(), AdminError> {
        let range: RangeDescriptor = decode(&request.range, "the descriptor of a range")?;
        if request.cluster_id.is_empty() || request.store_id == 0 {
            return Err(AdminError::Refused("a new range comes with its cluster and store".into()));
        }

        // A member that knows the root range can complete the founding, even if a crash takes its replica.
        let root_range = if range.domicile() == DomicileId::SYSTEM { request.range } else { Bytes::new() };
        let book = wire::PeersReply {
            cluster_id: request.cluster_id,
            cells: request.cells,
            root_range,
            ..Default::default()
        };
        let cell = self.become_member(StoreId(request.store_id), book).await?;
        cell.create_range(range).await.map_err(ControlError::from)?;
        Ok(self.save_book().await?)
    }

    async fn decommission(
        &self,
        request: wire::DecommissionRequest,
    ) -> Result<wire::DecommissionReply, AdminError> {
        let store = StoreId(request.store_id);
        Ok(match request.cancel {
            true => decommission::cancel(&self.db, store).await?,
            false => decommission::advance(&self.db, &*self.catalog, store).await?,
        })
    }

    async fn plan_decommission(
        &self,
        request: wire::PlanDecommissionRequest,
    ) -> Result<wire::PlanDecommissionReply, AdminError> {
        let store = StoreId(request.store_id);
        let layout = decommission::layout_with(&self.db, store).await?;
        let proposal = Proposal { leaving: [store].into(), ..Default::default() };
        let planned = tokio::task::spawn_blocking(move || layout.plan(&proposal)).await;
        let plan = planned.map_err(|error| AdminError::Failed(error.to_string()))?;
        Ok(wire::PlanDecommissionReply {
            lines: plan.lines(),
            json: plan.json(),
            is_refused: !plan.refusals.is_empty(),
        })
    }

    async fn overview(&self) -> Result<wire::OverviewReply, AdminError> {
        let view = View::read(&self.db, None, NEVER).await?;
        let cell = |c: &CellDescriptor| wire::CellOverview {
            store_id: c.store_id,
            address: c.address.clone(),
            region: c.region.clone(),
            zone: c.zone.clone(),
            version: c.version.clone(),
            state: view.state(c).to_owned(),
            replicas: view.on(StoreId(c.store_id)) as u64,
            leases: c.lease_count.into(),
            why_not_stop: view.why_not_stop(StoreId(c.store_id)).unwrap_or_default(),
            serves_sql: !c.sql_address.is_empty(),
            lease_cost_us: view.lease_cost_us(c),
        };
        let unavailable = view.count(Health::Unavailable) as u64;
        let voters = self.cluster().map_or(0, |c| c.voters);
        Ok(wire::OverviewReply {
            cluster_id: self.peers.cluster_id(),
            cells: view.descriptors.iter().map(cell).collect(),
            ranges: view.ranges.len() as u64,
            under_replicated: view.count(Health::UnderReplicated) as u64 + unavailable,
            unavailable,
            voters: if voters == 0 { domiciles::VOTERS as u32 } else { voters },
            upgrade: Some(self.catalog.upgrade_status(&self.db, &view).await?),
        })
    }

    async fn configure(&self, request: wire::ConfigureRequest) -> Result<(), AdminError> {
        Ok(self.set_voters(request.voters).await?)
    }

    async fn pin_lease(&self, request: wire::PinLeaseRequest) -> Result<(), AdminError> {
        Ok(pins::set(&self.db, RangeId(request.range_id), request.store_id.map(StoreId)).await?)
    }

    async fn permits(&self, request: wire::PermitsRequest) -> Result<wire::PermitsReply, AdminError> {
        proto::permits::check(&request)?;
        Ok(permits::claim(&self.db, &request).await?)
    }

    async fn finish_upgrade(&self) -> Result<(), AdminError> {
        self.catalog.finish_upgrade(&self.db).await
    }

    async fn adopt_version(&self) -> Result<(), AdminError> {
        self.read_cluster().await?;
        Ok(())
    }

    async fn set_password(&self, request: wire::SetPasswordRequest) -> Result<(), AdminError> {
        match self.catalog.set_password(&self.db, &request.role, &request.password).await? {
            true => Ok(()),
            false => Err(AdminError::Refused(format!("there is no role \"{}\"", request.role))),
        }
    }

    async fn reset_access(&self) -> Result<wire::ResetAccessReply, AdminError> {
        Ok(wire::ResetAccessReply { removed_rules: self.catalog.remove_login_rules(&self.db).await? })
    }

    async fn inject_fault(&self, request: wire::InjectFaultRequest) -> Result<(), AdminError> {
        self.cell().ok_or(ControlError::NotMember)?.inject_fault(request)
    }

    async fn attest(&self, request: wire::AttestRequest) -> Result<wire::AttestReply, AdminError> {
        let attester =
            self.attester.get().ok_or_else(|| AdminError::Refused("this cell signs no reports".into()))?;
        attester.attest(self.cell().ok_or(ControlError::NotMember)?, request).await
    }

    async fn purge(&self, request: wire::PurgeRequest) -> Result<wire::PurgeReply, AdminError> {
        let attester =
            self.attester.get().ok_or_else(|| AdminError::Refused("this cell signs no purges".into()))?;
        attester.purge(self.cell().ok_or(ControlError::NotMember)?, &request)
    }

    async fn repair(&self, request: wire::RepairRequest) -> Result<wire::RepairReply, AdminError> {
        self.take_repair_step(request).await
    }

    async fn quarantine(
        &self,
        request: wire::QuarantineRequest,
    ) -> Result<wire::QuarantineReply, AdminError> {
        use wire::quarantine_request::Action;
        let (cell, region) = (self.cell().ok_or(ControlError::NotMember)?, &self.options.region);
        let failed = |error: StoreError| match error {
            StoreError::Refused(text) => AdminError::Refused(text),
            other => AdminError::Failed(other.to_string()),
        };

        let mut reply = wire::QuarantineReply::default();
        match request.action {
            Some(Action::Export(export)) if export.region != *region => {
                return Err(AdminError::Refused(format!(
                    "the rows may not leave region {region}; run the command there, with --region {region}"
                )));
            }
            Some(Action::Export(export)) => {
                let (rows, cursor) =
                    cell.quarantined_rows(RangeId(export.range_id), export.cursor).await.map_err(failed)?;
                reply.rows = self.catalog.export_rows(&self.db, rows).await?;
                reply.cursor = cursor;
            }
            Some(Action::DiscardRangeId(range)) => {
                cell.discard_quarantined(RangeId(range)).await.map_err(failed)?
            }
            None => {
                let all = cell.quarantined().into_iter();
                reply.replicas = all
                    .map(|(range, reason)| wire::QuarantinedReplica { range_id: range.0, reason })
                    .collect();
            }
        }
        Ok(reply)
    }

    async fn compare(&self, request: wire::CompareRequest) -> Result<wire::CompareReply, AdminError> {
        crate::comparison::compare(&self.db, self.cell().ok_or(ControlError::NotMember)?, request).await
    }

    async fn drain(&self) -> Result<(), AdminError> {
        tracing::info!("asked to end");
        self.stop.cancel();
        Ok(())
    }
}

impl Node {
    /// Sets the number of voters for all domiciles, and for those that are made later.
    async fn set_voters(&self, voters: u32) -> ControlResult<()> {
        if !matches!(voters, 3 | 5 | 6) {
            return Err(ControlError::InvalidVoters(voters));
        }
        registry::cluster(&self.db).await?.ok_or(ControlError::InitIncomplete)?;

        let with_voters = move |row: DomicileDescriptor| async move {
            let differs = row.voters != voters && row.survival().voters().is_none();
            Ok::<_, ControlError>(differs.then_some(DomicileDescriptor { voters, ..row }))
        };
        for domicile in registry::domiciles(&self.db).await? {
            if domicile.voters != voters {
                registry::change_domicile(&self.db, domicile.id(), with_voters).await?;
            }
        }

        let row = registry::change_cluster(&self.db, |row| ClusterRow { voters, ..row }).await;
        self.set_cluster(row?);
        Ok(())
    }
}
