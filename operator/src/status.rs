//! What people and programs are told: a pure function. Nothing in it moves while nothing happens.

use crate::backup_status::Backups;
use crate::cells::Cluster;
use crate::converge::Sql;
use crate::decide::Decision;
use crate::error::Problem;
use crate::names::Names;
use crate::nodes::WRONG_REGION;
use crate::observe::Observed;
use crate::zones::zones;
use crds::{
    CONDITION_DEGRADED, CONDITION_PROGRESSING, CONDITION_READY, Database, DatabaseStatus, Endpoint,
    RegionStatus,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};

/// What the status is made of.
pub struct Seen<'a> {
    pub database: &'a Database,
    pub observed: &'a Observed,
    pub cluster: &'a Cluster,
    pub decision: &'a Decision,
    pub sql: Sql,
    pub backups: &'a Backups,
    pub problems: &'a [Problem],
    /// Objects were just changed, and what Kubernetes makes of them is not seen yet.
    pub wrote: bool,
    /// A cluster of this name was made before.
    pub is_known: bool,
    pub image: &'a str,
}

/// The new status. Times of conditions that have not changed are kept.
pub fn status(seen: &Seen<'_>, now: Time) -> DatabaseStatus {
    let names = Names::of(seen.database);
    let spec = &seen.database.spec;
    let all = zones(spec);
    let ready_in = |set: &str, cells: i32| {
        let is_there =
            |p: &&crate::observe::CellPod| p.set == set && p.ordinal < cells && p.ready && !p.terminating;
        i32::try_from(seen.observed.cells.iter().filter(is_there).count()).unwrap_or(i32::MAX)
    };
    let region = |r: &crds::Region| {
        let zones = all.iter().filter(|z| z.region.name == r.name);
        RegionStatus {
            name: r.name.clone(),
            cells: zones.clone().map(|z| z.cells).sum(),
            host: Some(names.host_of(&names.routers_of(&r.name))),
            ready: zones.map(|z| ready_in(&names.cells_of(&z.name), z.cells)).sum(),
        }
    };
    let regions: Vec<RegionStatus> = spec.regions.iter().map(region).collect();
    let (ready, wanted) =
        (regions.iter().map(|r| r.ready).sum::<i32>(), regions.iter().map(|r| r.cells).sum());

    let overview = match seen.cluster {
        Cluster::Running(overview) => Some(overview),
        _ => None,
    };
    let count = |n: u64| i64::try_from(n).unwrap_or(i64::MAX);
    let mut status = DatabaseStatus {
        observed_generation: seen.database.metadata.generation,
        conditions: Vec::new(),
        endpoint: Some(Endpoint {
            host: names.host(),
            port: crate::ports::CLIENT.into(),
            secret_name: spec.databases.first().map(|d| names.database_secret(&d.name)).unwrap_or_default(),
        }),
        cells: Some(format!("{ready}/{wanted}")),
        regions,
        routers: seen.observed.routers_ready(),
        router_selector: Some(names.selector_text("router")),
        under_replicated_ranges: overview.map(|o| count(o.under_replicated)),
        unavailable_ranges: overview.map(|o| count(o.unavailable)),
        operation: seen.decision.operation.clone(),
        image: Some(seen.image.to_owned()),
        version: upgrade(seen).map(|upgrade| upgrade.version.clone()),
        pending_version: pending_version(seen).cloned(),
        cluster_id: overview.map(|o| o.cluster_id.iter().map(|b| format!("{b:02x}")).collect()),
        backups: seen.backups.restorable(seen.database),
        ..Default::default()
    };

    let old = seen.database.status.as_ref().map(|s| s.conditions.as_slice()).unwrap_or_default();
    let new = [
        (CONDITION_READY, serves(seen, ready, wanted)),
        (CONDITION_PROGRESSING, progresses(seen)),
        (CONDITION_DEGRADED, lacks(seen, ready, wanted)),
    ];
    status.conditions = new
        .into_iter()
        .map(|(kind, (is, reason, message))| (kind, (if is { "True" } else { "False" }, reason, message)))
        .chain(seen.backups.conditions())
        .map(|(kind, (value, reason, message))| {
            condition(old, kind, value, reason, message, seen.database.metadata.generation, &now)
        })
        .collect();
    status
}

/// A condition as it is now. One that has this value already, among those of before, keeps its time.
pub fn condition(
    old: &[Condition],
    kind: &str,
    value: &str,
    reason: &str,
    message: String,
    generation: Option<i64>,
    now: &Time,
) -> Condition {
    let before = old.iter().find(|c| c.type_ == kind && c.status == value);
    Condition {
        type_: kind.to_owned(),
        status: value.to_owned(),
        reason: reason.to_owned(),
        message,
        observed_generation: generation,
        last_transition_time: before.map_or(now.clone(), |c| c.last_transition_time.clone()),
    }
}

fn upgrade<'a>(seen: &Seen<'a>) -> Option<&'a proto::wire::UpgradeStatus> {
    match seen.cluster {
        Cluster::Running(overview) => overview.upgrade.as_ref(),
        _ => None,
    }
}

fn pending_version<'a>(seen: &Seen<'a>) -> Option<&'a String> {
    upgrade(seen).map(|upgrade| &upgrade.pending_version).filter(|version| !version.is_empty())
}

type Answer = (bool, &'static str, String);

fn serves(seen: &Seen<'_>, ready: i32, wanted: i32) -> Answer {
    if let Some(problem) = seen.problems.iter().find(|problem| problem.reason == WRONG_REGION) {
        return (false, problem.reason, problem.message.clone());
    }
    match (seen.cluster, &seen.sql.serves) {
        (Cluster::Running(o), _) if o.unavailable > 0 => {
            let text = format!("{} of {} ranges have no majority of live replicas", o.unavailable, o.ranges);
            (false, "RangesUnavailable", text)
        }
        (Cluster::Running(_), Ok(())) => {
            (true, "Serving", format!("SQL is served; {ready} of {wanted} cells are ready"))
        }
        (Cluster::Running(_), Err(why)) => (false, "NotServingSql", why.clone()),
        (Cluster::Stuck(why), _) => {
            (false, "NoQuorum", format!("the cells' registry does not answer: {why}"))
        }
        (Cluster::Silent, _) => (false, "CellsMissing", "no cell answers yet".to_owned()),
        (Cluster::New { waiting }, _) => {
            (false, "Initializing", format!("{} cells wait for a cluster", waiting.len()))
        }
    }
}

fn progresses(seen: &Seen<'_>) -> Answer {
    let names = Names::of(seen.database);
    let region = seen.observed.region_without_routers(&names, &seen.database.spec);
    match &seen.decision.operation {
        Some(operation) => (true, reason(&operation.kind), operation.message.clone()),
        None if seen.wrote => (true, "Applying", "objects were just changed".to_owned()),
        None if let Some(region) = region => {
            (true, "RollRouters", format!("routers of {region} start or restart"))
        }
        None if seen.sql.is_changing => (
            true,
            "ConvergeSql",
            "roles, databases, scripts and the places of rows follow the spec".to_owned(),
        ),
        None if let Some(version) = pending_version(seen) => {
            (false, "UpgradeHeld", format!("spec.holdUpgrade: the upgrade to {version} is not finished"))
        }
        None => (false, "Settled", "the database is as the spec says".to_owned()),
    }
}

/// The kinds of operations are a fixed set.
fn reason(kind: &str) -> &'static str {
    const KINDS: [&str; 9] = [
        "Initialize",
        "Start",
        "AddCells",
        "RemoveCells",
        "RemoveRouters",
        "RollCells",
        "FinishUpgrade",
        "SetReplicas",
        "Wake",
    ];
    KINDS.into_iter().find(|k| *k == kind).unwrap_or("Changing")
}

fn lacks(seen: &Seen<'_>, ready: i32, wanted: i32) -> Answer {
    if let Some(first) = seen.problems.first() {
        let all: Vec<&str> = seen.problems.iter().map(|p| p.message.as_str()).collect();
        return (true, first.reason, all.join("; "));
    }
    let o = match seen.cluster {
        Cluster::Running(o) => o,
        Cluster::Stuck(why) => {
            return (true, "NoQuorum", format!("the cells' registry does not answer: {why}"));
        }
        // Cells of a cluster that has data.
        _ if seen.is_known => {
            return (true, "CellsMissing", missing(seen.observed, ready, wanted));
        }
        _ => return (false, "Healthy", "nothing is missing".to_owned()),
    };
    if o.unavailable > 0 {
        let text = format!("{} of {} ranges have no majority of live replicas", o.unavailable, o.ranges);
        return (true, "RangesUnavailable", text);
    }
    // While something is under way a cell is missed now and then, but not for long.
    let is_calm = seen.decision.operation.is_none();
    if ready < wanted && (is_calm || o.cells.iter().any(|c| c.state == "silent")) {
        return (true, "CellsMissing", missing(seen.observed, ready, wanted));
    }
    if is_calm && o.under_replicated > 0 {
        let text = format!("{} of {} ranges lack live replicas", o.under_replicated, o.ranges);
        return (true, "UnderReplicated", text);
    }
    (false, "Healthy", "nothing is missing".to_owned())
}

/// Names the cells that do not answer. It advises abandoning them only while most cells are ready, since the others must have the data.
fn missing(observed: &Observed, ready: i32, wanted: i32) -> String {
    let one = |pod: &crate::observe::CellPod| {
        let Some(node) = &pod.node else { return format!("{} has no node", pod.name) };
        if ready * 2 <= wanted {
            return format!("{} on {node} is not ready", pod.name);
        }
        format!(
            "{} on {node} is not ready: if that node is gone for good, `kubectl delete node {node}` and `kubectl delete pvc {} --wait=false` give it up, and it comes back as a new cell",
            pod.name,
            Names::claim(&pod.name)
        )
    };
    let all: Vec<String> = observed.cells.iter().filter(|p| !p.ready || p.terminating).map(one).collect();
    format!("{ready} of {wanted} cells are ready; {}", all.join("; "))
}
