//! One operator works, others wait: a Lease, written only over the version that was read.
//!
//! A holder that cannot renew stops before others may take over.

use crate::error::OperatorError;
use crate::names::OPERATOR_NAME;
use crate::reach::Reach;
use futures::future::BoxFuture;
use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use k8s_openapi::jiff::Timestamp;
use kube::{Api, Client, api::PostParams};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

const LASTS: Duration = Duration::from_secs(15);
const RENEW_EVERY: Duration = Duration::from_secs(3);
/// Without a renewal for so long, the holder stops.
const GIVE_UP_AFTER: Duration = Duration::from_secs(11);

pub struct Leader {
    api: Api<Lease>,
    /// Unlike any other process's.
    me: String,
    sighting: Mutex<Sighting>,
}

/// The lease as this process last saw it, and since when it has looked so. The times in a lease come from another node's clock, so
/// only their changes count. Source: client-go, package leaderelection.
#[derive(Default)]
struct Sighting(Option<(LeaseSpec, Instant)>);

impl Sighting {
    fn is_over(&mut self, spec: &LeaseSpec, now: Instant) -> bool {
        self.0.take_if(|(seen, _)| seen != spec);
        let (_, since) = self.0.get_or_insert_with(|| (spec.clone(), now));

        let lasts = Duration::from_secs(spec.lease_duration_seconds.unwrap_or(0).unsigned_abs().into());
        spec.holder_identity.as_deref().is_none_or(str::is_empty) || now - *since > lasts
    }
}

impl Leader {
    pub fn new(client: Client, namespace: &str, me: String) -> Leader {
        Leader { api: Api::namespaced(client, namespace), me, sighting: Mutex::default() }
    }
    fn spec(&self, holder: &str, since: Option<MicroTime>, changes: i32) -> LeaseSpec {
        let now = MicroTime(Timestamp::now());
        LeaseSpec {
            holder_identity: Some(holder.to_owned()),
            lease_duration_seconds: i32::try_from(LASTS.as_secs()).ok(),
            acquire_time: Some(since.unwrap_or_else(|| now.clone())),
            renew_time: Some(now),
            lease_transitions: Some(changes),
            ..Default::default()
        }
    }
    /// Takes or renews the lease; says whether this operator holds it now.
    async fn hold(&self) -> kube::Result<bool> {
        let params = PostParams::default();
        let Some(mut lease) = self.api.get_opt(OPERATOR_NAME).await? else {
            let mut lease = Lease::default();
            lease.metadata.name = Some(OPERATOR_NAME.to_owned());
            lease.spec = Some(self.spec(&self.me, None, 0));
            return match self.api.create(&params, &lease).await {
                Ok(_) => Ok(true),
                Err(kube::Error::Api(s)) if s.is_already_exists() => Ok(false),
                Err(e) => Err(e),
            };
        };
        let old = lease.spec.clone().unwrap_or_default();
        let is_mine = old.holder_identity.as_deref() == Some(&self.me);
        if !is_mine && !self.sighting.lock().is_over(&old, Instant::now()) {
            return Ok(false);
        }
        let changes = old.lease_transitions.unwrap_or(0) + i32::from(!is_mine);
        lease.spec = Some(self.spec(&self.me, old.acquire_time.filter(|_| is_mine), changes));
        // With the version that was read: another who was faster wins.
        match self.api.replace(OPERATOR_NAME, &params, &lease).await {
            Ok(_) => Ok(true),
            Err(kube::Error::Api(s)) if s.is_conflict() => Ok(false),
            Err(e) => Err(e),
        }
    }
    /// Waits until this operator holds the lease.
    pub async fn wait(&self) {
        let mut said = false;
        loop {
            match self.hold().await {
                Ok(true) => return,
                Ok(false) if !said => {
                    tracing::info!("another operator works; waiting to take over");
                    said = true;
                }
                Ok(false) => {}
                Err(error) => tracing::warn!(%error, "the lease cannot be read or written"),
            }
            tokio::time::sleep(RENEW_EVERY / 2).await;
        }
    }
    /// Renews; returns when the lease is lost.
    pub async fn keep(&self) -> OperatorError {
        let mut renewed = Instant::now();
        loop {
            let attempt = async {
                tokio::time::sleep(RENEW_EVERY).await;
                (Instant::now(), tokio::time::timeout(RENEW_EVERY, self.hold()).await)
            };
            match tokio::time::timeout_at(renewed + GIVE_UP_AFTER, attempt).await {
                Ok((asked, Ok(Ok(true)))) => renewed = asked,
                Ok((_, Ok(Ok(false)))) | Err(_) => return OperatorError::NotLeader,
                Ok((_, Ok(Err(error)))) => tracing::warn!(%error, "the lease was not renewed"),
                Ok((_, Err(_))) => tracing::warn!("the lease was not renewed in time"),
            }
        }
    }

    /// Lets others take over at once.
    pub async fn release(&self) {
        if let Ok(Some(mut lease)) = self.api.get_opt(OPERATOR_NAME).await
            && lease.spec.as_ref().is_some_and(|s| s.holder_identity.as_deref() == Some(&self.me))
        {
            let changes = lease.spec.as_ref().and_then(|s| s.lease_transitions).unwrap_or(0);
            lease.spec = Some(self.spec("", None, changes));
            drop(self.api.replace(OPERATOR_NAME, &PostParams::default(), &lease).await);
        }
    }
}

/// Whether an operator works in this namespace, and the cluster knows Databases: for `helm test`.
///
/// # Errors
/// What is missing.
pub fn check<'a>(namespace: &'a str, watched: &'a BTreeSet<String>) -> BoxFuture<'a, anyhow::Result<()>> {
    Box::pin(async move {
        let client = Client::try_default().await?;
        for reach in Reach::each(&client, watched) {
            reach.api::<crds::Database>().list(&kube::api::ListParams::default().limit(1)).await?;
        }

        let leases = Api::<Lease>::namespaced(client, namespace);
        let read = async || {
            leases.get_opt(OPERATOR_NAME).await.map(|lease| lease.and_then(|l| l.spec).unwrap_or_default())
        };
        let (first, deadline) = (read().await?, Instant::now() + LASTS * 2);
        while Instant::now() < deadline {
            tokio::time::sleep(RENEW_EVERY / 2).await;
            let spec = read().await?;
            if spec != first
                && let Some(holder) = spec.holder_identity.filter(|holder| !holder.is_empty())
            {
                println!("operator {holder} works");
                return Ok(());
            }
        }
        anyhow::bail!("no operator has renewed its lease in namespace {namespace}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_is_over_when_it_stops_changing_whatever_its_holder_s_clock_says() {
        let renewed_at = |second| LeaseSpec {
            holder_identity: Some("other".to_owned()),
            lease_duration_seconds: Some(15),
            renew_time: Some(MicroTime(Timestamp::from_second(second).unwrap())),
            ..Default::default()
        };
        let start = Instant::now();
        let after = |seconds| start + Duration::from_secs(seconds);

        for holder_clock in [0, 4_000_000_000] {
            let mut sighting = Sighting::default();
            assert!(!sighting.is_over(&renewed_at(holder_clock), start));
            assert!(!sighting.is_over(&renewed_at(holder_clock + 14), after(14)));
            assert!(!sighting.is_over(&renewed_at(holder_clock + 14), after(28)));
            assert!(sighting.is_over(&renewed_at(holder_clock + 14), after(30)));
        }
    }
}
