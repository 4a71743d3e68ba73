//! Clusters that are lost, or were taken out of the manifest with their cells. Pure.

use super::situation::{Situation, is_silent};
use crate::cells::Cluster;
use crate::error::Problem;
use proto::wire::{CellOverview, OverviewReply};

/// The cells of the clusters that are marked as lost. A cluster that still sends heartbeats is a problem instead.
pub fn given_up<'o>(
    situation: &Situation<'_>,
    overview: &'o OverviewReply,
    problems: &mut Vec<Problem>,
) -> Vec<&'o CellOverview> {
    let (clusters, mut out) = (situation.clusters, Vec::new());
    for lost in clusters.all().filter(|cluster| cluster.is_lost()) {
        let is_its = |cell: &&CellOverview| clusters.of_cell(situation.names, cell) == Some(lost);
        let cells: Vec<&CellOverview> = overview.cells.iter().filter(is_its).collect();
        match cells.iter().find(|cell| !is_silent(cell) && cell.state != "decommissioned") {
            None => out.extend(cells.iter().copied().filter(|cell| is_silent(cell))),
            Some(live) => {
                let message = format!(
                    "cluster {} is marked as lost, and {} answers: switch it off, or take `lost` back to drain it",
                    lost.name, live.address
                );
                problems.push(Problem { reason: "LostClusterAnswers", message });
            }
        }
    }
    out
}

/// A cell of a cluster that the manifest does not list.
pub fn unlisted(situation: &Situation<'_>, overview: &OverviewReply) -> Option<Problem> {
    let (clusters, names) = (situation.clusters, situation.names);
    let strangers = overview.cells.iter().filter(|cell| cell.state != "decommissioned");
    let mut strangers = strangers.filter(|cell| clusters.of_cell(names, cell).is_none());
    let domain = strangers.find_map(|cell| names.pod_and_domain(&cell.address)?.1)?;

    let message = format!(
        "the database has cells in {domain}, which is not in spec.clusters: list that cluster without regions until they are \
         gone, with `lost: true` if it is gone for good"
    );
    Some(Problem { reason: "ClusterNotListed", message })
}

/// Whether the cells may refuse the addresses that the manifest does not give a living cluster. Otherwise a wrong `lost` would silence
/// a cluster, which would then be given up. And while a range has no majority, the lost cluster may be its only way back.
pub fn may_shut_out(situation: &Situation<'_>, overview: &OverviewReply) -> bool {
    let mut answering = Vec::new();
    given_up(situation, overview, &mut answering);
    situation.is_current()
        && overview.unavailable == 0
        && answering.is_empty()
        && unlisted(situation, overview).is_none()
}

/// Names the repair where ranges have no majority. No operator runs it: on both sides of a partition it would make two databases.
pub fn repair(cluster: &Cluster) -> Option<Problem> {
    let (what, stores) = match cluster {
        Cluster::Stuck(_) => ("the cells' registry has no majority here".to_owned(), "CELLS".to_owned()),
        Cluster::Running(overview) if overview.unavailable > 0 && overview.cells.iter().any(is_silent) => {
            let silent = overview.cells.iter().filter(|cell| is_silent(cell));
            let stores: Vec<String> = silent.map(|cell| cell.store_id.to_string()).collect();
            (format!("{} ranges have no majority", overview.unavailable), stores.join(","))
        }
        _ => return None,
    };
    let message = format!(
        "{what}: bring the missing cells or the network back; only if they are gone for good, run `meridian cell repair --lost {stores}`"
    );
    Some(Problem { reason: "MajorityMissing", message })
}
