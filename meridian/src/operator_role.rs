//! `meridian operator`: reconciles Databases in a Kubernetes cluster.

use crate::health::{self, Readiness};
use clap::Args;
use prometheus::Registry;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

#[derive(Args)]
pub struct Options {
    /// Container image of databases that name none
    #[arg(long, env = "MERIDIAN_IMAGE", default_value = "")]
    image: String,
    /// The operator's own namespace, which holds its lease
    #[arg(long, env = "POD_NAMESPACE", default_value = "meridian-system")]
    namespace: String,
    /// Looks after Databases only in these namespaces, separated by commas; without it, in all
    #[arg(long, value_delimiter = ',')]
    watch_namespaces: Vec<String>,
    /// This Kubernetes cluster's name in the spec.clusters of Databases that span several
    #[arg(long, value_name = "NAME", env = "MERIDIAN_CLUSTER_NAME")]
    cluster_name: Option<String>,
    /// The operator's own pod
    #[arg(long, env = "POD_NAME", default_value = "operator")]
    pod: String,
    /// Address for /metrics, /healthz and /readyz
    #[arg(long, default_value = "0.0.0.0:8080")]
    listen_http: SocketAddr,
    /// Only looks whether an operator works, and ends
    #[arg(long)]
    check: bool,
}

/// Runs until `stop`.
///
/// # Errors
/// Kubernetes cannot be reached, or another operator has taken over.
pub async fn run(options: Options, stop: CancellationToken) -> anyhow::Result<()> {
    let watched = options.watch_namespaces.into_iter().collect();
    if options.check {
        return operator::check(&options.namespace, &watched).await;
    }
    anyhow::ensure!(!options.image.is_empty(), "--image: name the container image of this program");
    let registry = Registry::new();
    let closing = CancellationToken::new();
    let _close = closing.clone().drop_guard();
    let readiness = Readiness::new("Kubernetes has not answered yet", stop.clone());
    let shown = readiness.clone();
    let ready = Arc::new(move || shown.check());
    let bound = health::serve(options.listen_http, vec![registry.clone()], ready, closing).await?;
    tracing::info!(address = %bound, "serving metrics");
    let work = operator::Options {
        namespace: options.namespace,
        watched,
        pod: options.pod,
        image: options.image,
        cluster: options.cluster_name,
    };
    operator::run(work, &registry, &|| readiness.lasts(), stop).await
}
