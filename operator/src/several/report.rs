//! What the status says of the other clusters: `PeersReachable`, `ManifestCurrent`, their cells and the steward. Pure.

use super::situation::{Situation, is_silent};
use super::survey::Peer;
use crate::backup_status::Verdict;
use crate::cells::Cluster;
use crate::ports;
use crate::status::condition;
use crds::{
    CONDITION_MANIFEST_CURRENT, CONDITION_PEERS_REACHABLE, CONDITION_READY, ClusterStatus, Database,
    DatabaseStatus, KubernetesCluster,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use proto::wire::CellOverview;

/// A reason for programs, and a message with the remedy.
type Fault = (&'static str, String);

/// Completes the status that `status` has made of this cluster's own regions.
pub fn add_to(status: &mut DatabaseStatus, situation: &Situation<'_>, database: &Database, now: &Time) {
    let clusters = situation.clusters;
    let count = |cells: usize| i32::try_from(cells).unwrap_or(i32::MAX);
    let of_cluster = |cluster: &KubernetesCluster| ClusterStatus {
        name: cluster.name.clone(),
        cells: count(clusters.cells_wanted(situation.names, cluster).len()),
        live: count(live_cells(situation, cluster).len()),
    };
    if matches!(situation.cluster, Cluster::Running(_)) {
        status.clusters = clusters.all().map(of_cluster).collect();
    }
    status.steward = situation.permits.and_then(|permits| Some(permits.row.steward.as_ref()?.holder.clone()));

    let old = database.status.as_ref().map(|status| status.conditions.as_slice()).unwrap_or_default();
    for (kind, (value, reason, message)) in
        [(CONDITION_PEERS_REACHABLE, peers(situation)), (CONDITION_MANIFEST_CURRENT, manifest(situation))]
    {
        status.conditions.push(condition(
            old,
            kind,
            value,
            reason,
            message,
            database.metadata.generation,
            now,
        ));
    }

    let observed = situation.observed;
    let is_drained =
        !clusters.has_regions(clusters.own) && observed.sets.is_empty() && observed.routers.is_empty();
    if is_drained && let Some(ready) = status.conditions.iter_mut().find(|it| it.type_ == CONDITION_READY) {
        ready.reason = "Drained".to_owned();
        ready.message =
            "this cluster has no cells and no routers: it can be taken out of spec.clusters".to_owned();
    }
}

fn live_cells<'a>(situation: &Situation<'a>, cluster: &KubernetesCluster) -> Vec<&'a CellOverview> {
    let Cluster::Running(overview) = situation.cluster else { return Vec::new() };
    let live = overview.cells.iter().filter(|cell| !is_silent(cell) && cell.state != "decommissioned");
    live.filter(|cell| situation.clusters.of_cell(situation.names, cell) == Some(cluster)).collect()
}

pub(super) fn peers(situation: &Situation<'_>) -> Verdict {
    let mut faults: Vec<Fault> = own_name_fault(situation).into_iter().collect();
    for cluster in situation.clusters.peers() {
        let has_cells = situation.clusters.has_regions(cluster) || !live_cells(situation, cluster).is_empty();
        let peer = situation.survey.peers.iter().find(|peer| has_cells && peer.cluster == cluster.name);
        let fault = peer.and_then(|peer| peer_fault(situation, cluster, peer));
        faults.extend(fault.map(|(reason, text)| (reason, format!("cluster {}: {text}", cluster.name))));
    }

    match faults.first() {
        None => ("True", "Reachable", "the cells of all other clusters answer".to_owned()),
        Some((reason, _)) => {
            ("False", *reason, faults.iter().map(|(_, text)| text.as_str()).collect::<Vec<_>>().join("; "))
        }
    }
}

/// The name has no address until a cell runs.
fn own_name_fault(situation: &Situation<'_>) -> Option<Fault> {
    let (survey, domain) = (situation.survey, &situation.clusters.own.domain);
    let why = survey.own_name_fault.as_ref().filter(|_| survey.own.iter().any(|it| it.status.is_ok()))?;
    let name = situation.names.join_in(domain);
    Some(("NameUnknown", format!("{name} does not resolve ({why}): let this cluster's DNS serve {domain}")))
}

fn peer_fault(situation: &Situation<'_>, cluster: &KubernetesCluster, peer: &Peer) -> Option<Fault> {
    let answers = match &peer.answers {
        Ok(answers) => answers,
        Err(why) => {
            let (name, domain) = (situation.names.join_in(&cluster.domain), &cluster.domain);
            let text = format!(
                "{name} does not resolve ({why}): forward {domain} to its DNS, and apply the manifest there"
            );
            return Some(("NameUnknown", text));
        }
    };
    if peer.statuses().next().is_none() {
        let error = answers.iter().find_map(|answer| answer.status.as_ref().err());
        return Some(no_answer(&error.map(ToString::to_string).unwrap_or_default()));
    }

    let ours = situation.survey.first_member().map(|member| &member.cluster_id);
    let other = peer.statuses().find(|status| {
        situation.survey.is_foreign(status)
            || (status.initialized && ours.is_some_and(|id| *id != status.cluster_id))
    });
    if let Some(other) = other {
        let text = format!(
            "its cells belong to another database, {}, and two cannot be joined: correct its domain, or delete the Database, its volumes \
             and Secret {} in the cluster whose database is not wanted",
            hex::encode(&other.cluster_id),
            situation.names.operator_secret()
        );
        return Some((crate::identity::OTHER_DATABASE, text));
    }

    // The registry takes a cell for live for some seconds after its operator has stopped it.
    let is_restarting =
        situation.permits.is_some_and(|permits| permits.holder() == Some(cluster.name.as_str()));
    let live = live_cells(situation, cluster);
    let unheard = live.iter().find(|cell| !is_restarting && !situation.survey.has_heard(&cell.address))?;
    Some((
        "NoAnswer",
        format!("{} runs, and does not answer this cluster: check the route to its node", unheard.address),
    ))
}

fn no_answer(error: &str) -> Fault {
    // In the words of TLS, at either end.
    if error.contains("certificate") || error.contains("alert") {
        let remedy = "all clusters need the same CA, and the same name and namespace for the Database";
        return ("CertificateRefused", format!("{error}: {remedy}"));
    }
    let remedy = "route the addresses of pods, and apply a manifest there that has this cluster's cidrs; \
                  a Cilium Cluster Mesh ignores cidrs, and needs a CiliumNetworkPolicy";
    ("NoAnswer", format!("no cell answers on port {} ({error}): {remedy}", ports::CELL))
}

pub(super) fn manifest(situation: &Situation<'_>) -> Verdict {
    let Some(permits) = situation.permits else {
        return ("Unknown", "DatabaseSilent", "the cells do not say which manifest is the newest".to_owned());
    };
    let (own, newest, author) = (
        situation.clusters.spec.revision.unwrap_or(0).unsigned_abs(),
        permits.row.revision,
        &permits.row.author,
    );
    match () {
        () if permits.is_newest => ("True", "Current", format!("revision {own} is the newest")),
        () if own < newest => (
            "False",
            "Behind",
            format!("this is revision {own}, and cluster {author} has had {newest}: apply that here"),
        ),
        () if own > newest => {
            ("False", "Ahead", format!("no cluster that has cells has revision {own} yet: apply it there"))
        }
        () => {
            let text = format!(
                "revision {own} of cluster {author} has another spec, or other Secrets, ConfigMaps or resources: apply the same \
                 in both, or raise spec.revision where it is right"
            );
            ("False", "Differs", text)
        }
    }
}
