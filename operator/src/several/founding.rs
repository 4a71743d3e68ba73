//! Who makes the database, and when a cluster starts its first cells. Pure.
//!
//! A cluster that was lost and built again remembers nothing, so the founder does not go by its own Secret. It makes a database
//! only when *every* cell of every cluster answers that it is empty.

use super::situation::{Situation, is_silent, knows_no_permits};
use crate::cells::Cluster;
use crate::decide::Step;
use crate::secrets::Founding;
use crate::zones::COLUMNAR;
use proto::wire::{OverviewReply, StatusReply};

/// The step that makes the database, or completes it.
///
/// # Errors
/// Why this cluster does not take it now.
pub fn next(situation: &Situation<'_>) -> Result<Step, String> {
    may_found(situation)?;
    let cells = all_cells(situation)?;

    if let Some(old) = cells.iter().find(|cell| knows_no_permits(&cell.version)) {
        return Err(format!("{} runs {}, and several clusters need 0.9 or later", old.address, old.version));
    }
    if let Some(other) = cells.iter().find(|cell| cell.version != cells[0].version) {
        let (first, version) = (&cells[0].version, &other.version);
        return Err(format!(
            "{} runs {version} and others {first}: give all clusters one image",
            other.address
        ));
    }

    // Always the same cell, which runs one `init` at a time. So even two clusters that both take themselves for the founder make
    // one database.
    let voters: Vec<&StatusReply> = cells.iter().copied().filter(|cell| cell.class != COLUMNAR).collect();
    let to = match cells.iter().find(|cell| cell.initialized) {
        None => voters.iter().find(|cell| !cell.is_witness).ok_or("waiting for the first cells")?,
        Some(begun) if situation.founding == Founding::Begun => begun,
        // `init` would give empty replicas to cells that have taken the place of members.
        Some(member) => {
            return Err(format!(
                "{} belongs to a database that this cluster did not begin, so none is made; if that one never served, delete \
                 the volumes in all clusters",
                member.address
            ));
        }
    };
    let addresses = voters.iter().map(|cell| cell.address.clone()).collect();
    Ok(Step::Initialize { to: to.address.clone(), addresses })
}

fn may_found(situation: &Situation<'_>) -> Result<(), String> {
    let clusters = situation.clusters;
    let founder = clusters.all().find(|cluster| cluster.is_founder());
    let founder = founder.ok_or("no cluster is the founder, and no cell of a database answers")?;
    if founder.name != clusters.own.name {
        return Err(format!(
            "waiting for cluster {} to make the database, or for a cell that has it",
            founder.name
        ));
    }

    // Nobody can ask such a cluster whether it has the database.
    match clusters.all().find(|cluster| cluster.is_lost() || !clusters.has_regions(cluster)) {
        Some(gone) => {
            Err(format!("no database is made while cluster {} is lost or has no regions", gone.name))
        }
        None => Ok(()),
    }
}

/// What each cell says, in the order of their addresses, if all answer and none knows a complete database.
fn all_cells<'a>(situation: &Situation<'a>) -> Result<Vec<&'a StatusReply>, String> {
    let (clusters, survey) = (situation.clusters, situation.survey);
    if let Some(member) = survey.first_member() {
        return Err(format!("{} has a database already", member.address));
    }

    for cluster in clusters.all() {
        let wanted = clusters.cells_wanted(situation.names, cluster);
        let silent = wanted.iter().filter(|address| !survey.has_heard(address)).count();
        if silent > 0 {
            let (name, count) = (&cluster.name, wanted.len());
            return Err(format!(
                "waiting for {silent} of the {count} cells of cluster {name}, which may have a database"
            ));
        }
    }
    if let Some(surplus) = survey.answers().find(|answer| answer.status.is_err()) {
        return Err(format!("waiting for the cell at {}, which may have a database", surplus.address));
    }
    if survey.own_name_fault.is_some() {
        return Err(format!("waiting until the domain {} resolves in its own cluster", clusters.own.domain));
    }

    let mut cells: Vec<&StatusReply> = survey.statuses().collect();
    cells.sort_by(|a, b| a.address.cmp(&b.address));
    Ok(cells)
}

/// Why a cluster that has no cells starts none yet. A cell joins as soon as it reaches one member. If it could not reach the others,
/// it would get replicas that it cannot serve.
pub fn why_no_cells(situation: &Situation<'_>) -> Option<String> {
    let (clusters, observed) = (situation.clusters, situation.observed);
    if !observed.sets.is_empty() || !observed.volumes.is_empty() || !clusters.has_regions(clusters.own) {
        return None;
    }

    // New cells would join whichever database answers first.
    let survey = situation.survey;
    if let Some(peer) = survey.peers.iter().find(|peer| peer.statuses().any(|cell| survey.is_foreign(cell))) {
        return Some(format!(
            "the cells start when cluster {} has no cells of another database",
            peer.cluster
        ));
    }

    let why = match situation.cluster {
        Cluster::New { .. } => return None,
        Cluster::Silent if clusters.own.is_founder() => return None,
        Cluster::Silent if clusters.all().any(|cluster| cluster.is_founder()) => {
            "a cell of another cluster answers".to_owned()
        }
        Cluster::Silent => "a cell of another cluster answers, or one cluster is the founder".to_owned(),
        Cluster::Stuck(_) => "the database has a majority".to_owned(),
        Cluster::Running(overview) => why_not_join(situation, overview)?,
    };
    Some(format!("the cells start when {why}"))
}

fn why_not_join(situation: &Situation<'_>, overview: &OverviewReply) -> Option<String> {
    let has_domain =
        |address: &str| situation.names.pod_and_domain(address).is_some_and(|(_, it)| it.is_some());
    if let Some(cell) = overview.cells.iter().find(|cell| !has_domain(&cell.address)) {
        return Some(format!("{} has restarted with the domain of its cluster", cell.address));
    }
    if situation.permits.is_none() {
        return Some("the others grant permits, which needs release 0.9".to_owned());
    }
    if !situation.is_current() {
        return Some("this cluster has the same manifest as the others".to_owned());
    }
    let unheard =
        overview.cells.iter().find(|cell| !is_silent(cell) && !situation.survey.has_heard(&cell.address));
    unheard.map(|cell| format!("{} answers this cluster", cell.address))
}
