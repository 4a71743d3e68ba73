//! `spec.hibernate`: stops a Database's pods, keeps its volumes, and starts the pods again.
//!
//! ```text
//! awake -> wait for backups -> stop routers -> stop cells -> asleep -> start cells -> waking -> awake
//! ```
//! Hibernation only scales the StatefulSets and leaves their templates alone, so the cells wake as they fell asleep. Changes of the
//! spec follow afterwards, by the usual steps. An annotation of each StatefulSet records the state, since the status may be lost.

mod stage;
mod backups;
mod report;

pub use report::{is_hibernated, note_wait, status};
pub use stage::{Stage, Waking};

use crate::apply::apply;
use crate::build;
use crate::error::OperatorError;
use crate::names::{ANNOTATION_HIBERNATION, Names, OPERATOR_NAME};
use crate::observe::Observed;
use crate::secrets::Keys;
use crds::Database;
use k8s_openapi::api::apps::v1::{Deployment, StatefulSet};
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::jiff::Timestamp;
use kube::api::{DeleteParams, Patch, PatchParams};
use kube::{Api, Client};
use serde_json::{Value, json};
use stage::ASLEEP;

/// Enough for open transactions to end. `routers.lingerSeconds` does not apply, because clients have no other router to go to.
const ROUTER_GRACE_SECONDS: u32 = 30;
/// Cells do not get the time to hand over their leases, because no cell is left to take them.
const CELL_GRACE_SECONDS: u32 = 5;

pub struct Hibernation<'a> {
    pub client: &'a Client,
    pub database: &'a Database,
    pub names: &'a Names,
    pub observed: &'a Observed,
    pub keys: &'a Keys,
}

impl Hibernation<'_> {
    /// Whether the Database is to sleep, and its routers still answer.
    pub fn can_ask(&self) -> bool {
        stage::needs_backups(&self.database.spec, self.observed)
    }

    /// Decides the stage, and asks SQL about backups if that matters.
    pub async fn stage(&self, now: Timestamp) -> Stage {
        let since = report::requested_at(self.database).unwrap_or(now);
        let mut pending = stage::Pending::default();
        if self.can_ask() {
            pending = backups::ask(self.names, self.keys, since).await;
        }
        stage::next(&self.database.spec, self.observed, pending, now.duration_since(since))
    }

    /// Takes the step of a stage that replaces the usual reconciliation.
    ///
    /// # Errors
    /// Kubernetes does not answer.
    pub async fn act(&self, stage: &Stage, now: Timestamp) -> Result<(), OperatorError> {
        // Certificates are renewed during the sleep, and before the cells start.
        for secret in build::tls_secrets(self.database, &self.keys.certificates) {
            apply(self.client, &secret).await?;
        }

        match stage {
            Stage::StopRouters { .. } => self.stop_routers().await?,
            Stage::StopCells => self.stop_cells().await?,
            Stage::StartCells => self.start_cells(now).await?,
            Stage::Awake | Stage::Waits(_) | Stage::Asleep => {}
        }
        Ok(())
    }

    /// Records that the Database has woken.
    ///
    /// # Errors
    /// Kubernetes does not answer.
    pub async fn finish_waking(&self) -> kube::Result<()> {
        for set in self.observed.hibernation.keys() {
            self.patch_set(set, None, json!({})).await?;
        }
        Ok(())
    }

    /// Pods are deleted before their owner is scaled down, because a kubelet keeps the grace period of the first deletion.
    async fn stop_routers(&self) -> kube::Result<()> {
        self.delete_pods(self.observed.router_pods.iter().collect(), ROUTER_GRACE_SECONDS).await?;

        let deployments = Api::<Deployment>::namespaced(self.client.clone(), &self.names.namespace);
        for routers in self.observed.routers.iter().filter(|routers| routers.wanted > 0) {
            deployments
                .patch(&routers.name, &params(), &Patch::Merge(json!({ "spec": { "replicas": 0 } })))
                .await?;
        }
        Ok(())
    }

    async fn stop_cells(&self) -> kube::Result<()> {
        self.delete_pods(self.observed.cells.iter().map(|pod| &pod.name).collect(), CELL_GRACE_SECONDS)
            .await?;

        // Cells that have never formed a cluster have nothing to wake up to, and start as new ones do.
        let has_data = self.keys.is_known || !self.observed.hibernation.is_empty();
        for (set, _) in self.observed.sets.iter().filter(|(_, replicas)| **replicas > 0) {
            self.patch_set(set, has_data.then_some(ASLEEP), json!({ "replicas": 0 })).await?;
        }
        Ok(())
    }

    /// Starts a cell for every volume, also in zones that have left the spec: their replicas have yet to move.
    async fn start_cells(&self, now: Timestamp) -> kube::Result<()> {
        for (set, _) in self.observed.hibernation.iter().filter(|(_, state)| *state == ASLEEP) {
            let replicas = self.observed.volumes.get(set).copied().unwrap_or(0);
            self.patch_set(set, Some(&now.to_string()), json!({ "replicas": replicas })).await?;
        }
        Ok(())
    }

    async fn patch_set(&self, name: &str, state: Option<&str>, spec: Value) -> kube::Result<()> {
        let sets = Api::<StatefulSet>::namespaced(self.client.clone(), &self.names.namespace);
        let patch = json!({ "metadata": { "annotations": { ANNOTATION_HIBERNATION: state } }, "spec": spec });
        sets.patch(name, &params(), &Patch::Merge(patch)).await.map(drop)
    }

    async fn delete_pods(&self, names: Vec<&String>, grace_seconds: u32) -> kube::Result<()> {
        let pods = Api::<Pod>::namespaced(self.client.clone(), &self.names.namespace);
        for name in names {
            match pods.delete(name, &DeleteParams::default().grace_period(grace_seconds)).await {
                Err(kube::Error::Api(status)) if status.is_not_found() => {}
                other => drop(other?),
            }
        }
        Ok(())
    }
}

fn params() -> PatchParams {
    PatchParams { field_manager: Some(OPERATOR_NAME.to_owned()), ..Default::default() }
}
