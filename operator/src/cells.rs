//! What the cells say: they alone know whether there is a cluster, and whether one of them may stop.

use crate::error::OperatorError;
use crate::identity;
use crate::names::Names;
use crate::zones::COLUMNAR;
use futures::future::join_all;
use proto::{AdminClient, Dialer, admin::AdminError, wire};
use std::time::Duration;

/// For one that is there.
const ASK: Duration = Duration::from_secs(3);
/// For one short transaction.
const PERMIT: Duration = Duration::from_secs(5);
/// For registry and ranges to be read.
const OVERVIEW: Duration = Duration::from_secs(10);
/// For the first ranges, their leases and the catalog.
const INIT: Duration = Duration::from_secs(90);
/// For every cell and router to take up a new version.
const FINISH_UPGRADE: Duration = Duration::from_secs(35);

/// The cluster behind the pods.
#[derive(Clone, Debug)]
pub enum Cluster {
    /// No cell answers.
    Silent,
    /// Cells answer and belong to no finished cluster.
    New {
        /// Address, region, and whether an interrupted `init` began here.
        waiting: Vec<Waiting>,
    },
    /// Cells are members, and their registry does not answer.
    Stuck(String),
    Running(Box<wire::OverviewReply>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Waiting {
    pub address: String,
    pub region: String,
    pub begun: bool,
}

/// What the cell at an address says of itself.
#[derive(Clone, Debug)]
pub struct Answer {
    pub address: String,
    pub status: Result<wire::StatusReply, AdminError>,
}

/// The address and the status of each that has answered.
pub fn answered(answers: &[Answer]) -> Vec<(&str, &wire::StatusReply)> {
    answers
        .iter()
        .filter_map(|answer| Some((answer.address.as_str(), answer.status.as_ref().ok()?)))
        .collect()
}

/// Asks all cells who they are, and one of them how the cluster is. `known`: its id, if that has been learnt.
///
/// # Errors
/// `Missing`: a cell belongs to another.
pub async fn ask(
    dialer: &Dialer,
    addresses: Vec<String>,
    known: Option<&str>,
    names: &Names,
) -> Result<Cluster, OperatorError> {
    let _span = runtime::trace::span("ask cells");
    let answers = statuses(dialer, addresses).await;
    identity::check(known, &answered(&answers), names)?;
    let answers = answers.into_iter().filter_map(|it| Some((it.address, it.status.ok()?))).collect();
    Ok(judge(dialer, answers).await)
}

/// Asks them all at once.
pub async fn statuses(dialer: &Dialer, addresses: Vec<String>) -> Vec<Answer> {
    let asked = addresses.into_iter().map(|address| async move {
        let status = async { AdminClient::connect(dialer, &address, ASK).await?.status().await }.await;
        Answer { address, status }
    });
    join_all(asked).await
}

/// Asks the members among these cells, one after the other, how the cluster is.
pub async fn judge(dialer: &Dialer, answers: Vec<(String, wire::StatusReply)>) -> Cluster {
    if answers.is_empty() {
        return Cluster::Silent;
    }
    let mut why = None;
    for (address, _) in answers.iter().filter(|(_, s)| !s.cluster_version.is_empty()) {
        match async { AdminClient::connect(dialer, address, OVERVIEW).await?.overview().await }.await {
            Ok(overview) => return Cluster::Running(Box::new(overview)),
            Err(error) => why = Some(format!("{address}: {error}")),
        }
    }
    match why {
        Some(why) => Cluster::Stuck(why),
        None => {
            let waiting = |(address, s): (String, wire::StatusReply)| Waiting {
                address,
                region: s.region,
                begun: s.initialized,
            };
            // Columnar cells never vote, so they found nothing. They join afterwards.
            let voters = answers.into_iter().filter(|(_, status)| status.class != COLUMNAR);
            Cluster::New { waiting: voters.map(waiting).collect() }
        }
    }
}

/// Makes the cluster. To be called again if it was interrupted.
///
/// # Errors
/// `Refused` if there is one.
pub async fn init(
    dialer: &Dialer,
    to: &str,
    addresses: Vec<String>,
    user: &str,
    password: &str,
) -> Result<(), AdminError> {
    let request = wire::InitRequest {
        addresses,
        // The database that tools connect to; those of the spec are made by SQL.
        database: "postgres".to_owned(),
        user: user.to_owned(),
        password: password.to_owned(),
        ..Default::default()
    };
    AdminClient::connect(dialer, to, INIT).await?.init(request).await.map(drop)
}

/// What a running cluster is told; any cell takes it, and taking it twice changes nothing.
#[derive(Clone)]
pub enum Order {
    Decommission(wire::DecommissionRequest),
    Configure(wire::ConfigureRequest),
    SetPassword(wire::SetPasswordRequest),
    FinishUpgrade,
}

/// Gives the order to the first cell that carries it out.
///
/// # Errors
/// The first refusal, or what the last cell said.
pub async fn order(dialer: &Dialer, addresses: &[String], order: &Order) -> Result<(), AdminError> {
    let timeout = if matches!(order, Order::FinishUpgrade) { FINISH_UPGRADE } else { OVERVIEW };
    let mut last = AdminError::Unreachable("no cell is there".to_owned());
    for address in addresses {
        let given = async {
            let mut cell = AdminClient::connect(dialer, address, timeout).await?;
            match order.clone() {
                Order::Decommission(request) => cell.decommission(request).await.map(drop),
                Order::Configure(request) => cell.configure(request).await,
                Order::SetPassword(request) => cell.set_password(request).await,
                Order::FinishUpgrade => cell.finish_upgrade().await,
            }
        };
        match given.await {
            Err(error @ (AdminError::Unreachable(_) | AdminError::Failed(_))) => last = error,
            done_or_refused => return done_or_refused,
        }
    }
    Err(last)
}

/// Claims or returns a permit at the first cell that answers.
///
/// # Errors
/// The first refusal, or what the last cell said.
pub async fn permits(
    dialer: &Dialer,
    addresses: &[String],
    request: &wire::PermitsRequest,
) -> Result<wire::PermitsReply, AdminError> {
    let mut last = AdminError::Unreachable("no cell is there".to_owned());
    for address in addresses {
        let asked =
            async { AdminClient::connect(dialer, address, PERMIT).await?.permits(request.clone()).await };
        match asked.await {
            Err(error @ (AdminError::Unreachable(_) | AdminError::Failed(_))) => last = error,
            granted_or_refused => return granted_or_refused,
        }
    }
    Err(last)
}
