//! Asks the cells of all clusters who they are, by DNS and the cells' port alone. No other cluster's API is needed.

use crate::cells::{self, Answer};
use crate::clusters::Clusters;
use crate::identity::is_foreign;
use crate::names::Names;
use futures::future::join_all;
use proto::{Dialer, wire::StatusReply};
use std::collections::BTreeSet;
use std::time::Duration;

/// For one name.
const LOOKUP: Duration = Duration::from_secs(3);
/// Members that are asked for the registry, one after the other: of this cluster, and in all.
const OWN_ASKED_MAX: usize = 2;
const ASKED_MAX: usize = 4;

/// Who has answered.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// By the names of their pods.
    pub own: Vec<Answer>,
    /// Why the name by which the others find this cluster does not resolve here.
    pub own_name_fault: Option<String>,
    pub peers: Vec<Peer>,
    /// The database's id, if it has been learnt. Cells of another count as silent.
    pub known_id: Option<String>,
}

/// Another cluster.
#[derive(Clone, Debug)]
pub struct Peer {
    pub cluster: String,
    /// Of every pod behind its Service. `Err`: why the Service's name does not resolve.
    pub answers: Result<Vec<Answer>, String>,
}

impl Peer {
    pub fn statuses(&self) -> impl Iterator<Item = &StatusReply> {
        self.answers.iter().flatten().filter_map(|answer| answer.status.as_ref().ok())
    }
}

impl Survey {
    /// This cluster's first.
    pub fn answers(&self) -> impl Iterator<Item = &Answer> {
        self.own.iter().chain(self.peers.iter().flat_map(|peer| peer.answers.iter().flatten()))
    }

    pub fn statuses(&self) -> impl Iterator<Item = &StatusReply> {
        self.answers()
            .filter_map(|answer| answer.status.as_ref().ok())
            .filter(|status| !self.is_foreign(status))
    }

    pub fn is_foreign(&self, status: &StatusReply) -> bool {
        is_foreign(self.known_id.as_deref(), status)
    }

    /// Whether the cell that is registered with this address has answered.
    pub fn has_heard(&self, address: &str) -> bool {
        self.statuses().any(|status| status.address == address)
    }

    /// The first member of a complete database. This cluster goes by that database.
    pub fn first_member(&self) -> Option<&StatusReply> {
        self.statuses().find(|status| !status.cluster_version.is_empty())
    }

    /// A few members from several clusters, so that a look ends soon without a majority. If there is no member, all who answer.
    pub fn to_ask(&self) -> Vec<(String, StatusReply)> {
        let answered = |answer: &Answer| {
            let status = answer.status.clone().ok().filter(|status| !self.is_foreign(status))?;
            Some((answer.address.clone(), status))
        };
        let Some(first) = self.first_member() else { return self.answers().filter_map(answered).collect() };

        let is_member = |answer: &&Answer| {
            answer
                .status
                .as_ref()
                .is_ok_and(|it| it.cluster_id == first.cluster_id && !it.cluster_version.is_empty())
        };
        let own = self.own.iter().filter(is_member).take(OWN_ASKED_MAX);
        let others = self.peers.iter().filter_map(|peer| peer.answers.iter().flatten().find(is_member));
        own.chain(others).take(ASKED_MAX).filter_map(answered).collect()
    }
}

/// `own`: the addresses of this cluster's pods.
pub async fn survey(
    clusters: Clusters<'_>,
    names: &Names,
    dialer: &Dialer,
    own: Vec<String>,
    known_id: Option<&str>,
) -> Survey {
    let mut peers = Vec::new();
    for peer in clusters.peers() {
        peers.push(ask_peer(dialer, peer.name.clone(), names.join_in(&peer.domain)));
    }

    let own_name = resolve(names.join_in(&clusters.own.domain));
    let (own, own_name, peers) = futures::join!(cells::statuses(dialer, own), own_name, join_all(peers));
    Survey { own, own_name_fault: own_name.err(), peers, known_id: known_id.map(str::to_owned) }
}

async fn ask_peer(dialer: &Dialer, cluster: String, service: String) -> Peer {
    let answers = match resolve(service).await {
        Ok(addresses) => Ok(cells::statuses(dialer, addresses).await),
        Err(why) => Err(why),
    };
    Peer { cluster, answers }
}

/// Sorted, so that the status does not change with the order of a name server's answer.
async fn resolve(name: String) -> Result<Vec<String>, String> {
    match tokio::time::timeout(LOOKUP, tokio::net::lookup_host(name)).await {
        Ok(Ok(found)) => Ok(found.map(|it| it.to_string()).collect::<BTreeSet<_>>().into_iter().collect()),
        Ok(Err(error)) => Err(error.to_string()),
        Err(_) => Err(format!("no answer within {} s", LOOKUP.as_secs())),
    }
}
