//! Decides the stage of hibernation from the spec and the pods, without I/O.

use crate::cells::Cluster;
use crate::decide::{Decision, Step};
use crate::error::Problem;
use crate::observe::Observed;
use crds::{DatabaseSpec, Operation};
use k8s_openapi::jiff::{SignedDuration, Timestamp};

/// The annotation of a sleeping StatefulSet. A waking one has the time at which it was started.
pub const ASLEEP: &str = "asleep";
/// A backup or a rolling restart that is stuck delays the sleep by this long. Both continue after waking.
const WAIT_MAX: SignedDuration = SignedDuration::from_mins(30);
/// Nodes and volumes take a while to come back. The placement driver waits equally long for a silent cell.
const PATIENCE: SignedDuration = SignedDuration::from_mins(5);

/// The state of backups and slots before the sleep.
#[derive(Debug, Default)]
pub struct Pending {
    /// The work that has yet to finish.
    pub work: Option<String>,
    /// The consequences of a long sleep.
    pub warnings: Vec<String>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Stage {
    Awake,
    /// The Database runs as usual until this has finished.
    Waits(String),
    StopRouters {
        warnings: Vec<String>,
    },
    StopCells,
    Asleep,
    StartCells,
}

impl Stage {
    /// Whether the usual reconciliation runs in this stage.
    pub fn is_running(&self) -> bool {
        matches!(self, Stage::Awake | Stage::Waits(_))
    }
}

/// Routers run the backups, so there is nothing to wait for without them.
pub fn needs_backups(spec: &DatabaseSpec, observed: &Observed) -> bool {
    spec.hibernate == Some(true)
        && observed.routers_ready() > 0
        && observed.routers.iter().all(|routers| routers.wanted > 0 || routers.ready == 0)
}

pub fn next(spec: &DatabaseSpec, observed: &Observed, pending: Pending, waited: SignedDuration) -> Stage {
    if spec.hibernate != Some(true) {
        let is_asleep = observed.hibernation.values().any(|state| state == ASLEEP);
        return if is_asleep { Stage::StartCells } else { Stage::Awake };
    }

    // Cells wake with their template. One that no cell has come up with yet might fail on all of them at once.
    let is_rolling = observed.cells.iter().any(|pod| pod.outdated);
    let Pending { work, mut warnings } = pending;
    let work = work.or_else(|| is_rolling.then(|| "the rolling restart of the cells".to_owned()));
    match work.filter(|_| needs_backups(spec, observed)) {
        Some(work) if waited < WAIT_MAX => return Stage::Waits(work),
        Some(work) => {
            warnings.push(format!("gave up waiting for {work} after {} minutes", WAIT_MAX.as_mins()))
        }
        None => {}
    }

    if observed.routers.iter().any(|routers| routers.wanted > 0) || !observed.router_pods.is_empty() {
        Stage::StopRouters { warnings }
    } else if observed.sets.values().any(|replicas| *replicas > 0) || !observed.cells.is_empty() {
        Stage::StopCells
    } else {
        Stage::Asleep
    }
}

/// How far the cells have come since they were started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Waking {
    /// Some cells are not back yet. No cell is changed, added or removed.
    Patient,
    /// The cluster is overdue. The spec applies again, since it may hold the remedy, but a new image still waits.
    Overdue,
    /// The cluster answers, or its image cannot run.
    Done,
}

impl Waking {
    /// Returns `None` unless the Database has hibernated and not finished waking.
    pub fn of(observed: &Observed, cluster: &Cluster, now: Timestamp) -> Option<Waking> {
        let started = observed.hibernation.values().map(|state| state.parse::<Timestamp>().ok()).max()?;
        let is_patient = started.is_some_and(|started| now.duration_since(started) < PATIENCE);
        let answers = matches!(cluster, Cluster::Running(_));
        // The registry takes a moment to see that a ready cell is back.
        let is_whole = matches!(cluster, Cluster::Running(overview) if overview.under_replicated == 0);
        let cannot_run = observed.cells.iter().any(|pod| pod.node.is_some() && pod.trouble.is_some());

        Some(match () {
            () if is_whole && late_cells(observed).is_empty() => Waking::Done,
            () if is_patient => Waking::Patient,
            () if answers || cannot_run => Waking::Done,
            () => Waking::Overdue,
        })
    }

    /// The image that the cells keep for now.
    pub fn image(self, observed: &Observed) -> Option<&str> {
        observed.cell_images.first().map(String::as_str).filter(|_| self != Waking::Done)
    }

    /// Replaces the decision by waiting. The problem that it returns does not advise giving a cell up, as the usual ones do.
    pub fn hold(observed: &Observed, decision: &mut Decision) -> Option<Problem> {
        let late = late_cells(observed);
        let message = match late.is_empty() {
            true => "waiting for the cells to answer".to_owned(),
            false => format!("waiting for {}", late.join(", ")),
        };
        decision.step = Step::Nothing;
        decision.operation = Some(Operation { kind: "Wake".to_owned(), message: message.clone() });
        Some(Problem { reason: "CellsMissing", message }).filter(|_| !late.is_empty())
    }
}

fn late_cells(observed: &Observed) -> Vec<String> {
    let all = observed.sets.iter().flat_map(|(set, count)| (0..*count).map(move |at| format!("{set}-{at}")));
    all.filter(|name| !observed.cells.iter().any(|pod| pod.name == *name && pod.ready && !pod.terminating))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::{CellPod, RouterPods};
    use serde_json::{from_value, json};

    fn running() -> Observed {
        let pod = |at| CellPod { name: format!("shop-eu-{at}"), ready: true, ..Default::default() };
        Observed {
            sets: [("shop-eu".to_owned(), 3)].into(),
            cells: (0..3).map(pod).collect(),
            cell_images: ["old".to_owned()].into(),
            routers: vec![RouterPods { wanted: 1, ready: 1, ..Default::default() }],
            router_pods: vec!["shop-router-eu-a".to_owned()],
            ..Default::default()
        }
    }

    fn stage(hibernate: bool, observed: &Observed, work: Option<&str>, minutes: i64) -> Stage {
        let spec = from_value(json!({ "regions": [], "hibernate": hibernate })).unwrap();
        let pending = Pending { work: work.map(str::to_owned), warnings: Vec::new() };
        next(&spec, observed, pending, SignedDuration::from_mins(minutes))
    }

    #[test]
    fn backups_finish_first_then_routers_stop_and_then_cells() {
        let mut observed = running();
        assert_eq!(stage(false, &observed, None, 0), Stage::Awake);
        assert_eq!(stage(true, &observed, Some("job 7"), 0), Stage::Waits("job 7".to_owned()));
        assert_eq!(stage(true, &observed, None, 0), Stage::StopRouters { warnings: Vec::new() });

        observed.routers[0].wanted = 0;
        assert!(matches!(stage(true, &observed, Some("job 8"), 0), Stage::StopRouters { .. }), "no way back");
        observed.router_pods.clear();
        assert_eq!(stage(true, &observed, None, 0), Stage::StopCells);

        observed.sets.insert("shop-eu".to_owned(), 0);
        observed.hibernation.insert("shop-eu".to_owned(), ASLEEP.to_owned());
        assert_eq!(stage(true, &observed, None, 0), Stage::StopCells);
        observed.cells.clear();
        assert_eq!(stage(true, &observed, None, 0), Stage::Asleep);
        assert_eq!(stage(false, &observed, None, 0), Stage::StartCells);
    }

    #[test]
    fn a_stuck_restart_delays_the_sleep_only_for_a_while() {
        let mut observed = running();
        observed.cells[0].outdated = true;
        assert!(matches!(stage(true, &observed, None, 29), Stage::Waits(_)));

        let warning = "gave up waiting for the rolling restart of the cells after 30 minutes".to_owned();
        assert_eq!(stage(true, &observed, None, 30), Stage::StopRouters { warnings: vec![warning] });
    }

    #[test]
    fn a_new_image_waits_until_the_old_one_has_come_up_or_cannot_run() {
        let mut observed = running();
        let answering = Cluster::Running(Box::default());
        let after = |observed: &Observed, cluster: &Cluster, minutes: i64| {
            Waking::of(observed, cluster, Timestamp::UNIX_EPOCH + SignedDuration::from_mins(minutes))
        };
        assert_eq!(after(&observed, &Cluster::Silent, 0), None);

        observed.hibernation.insert("shop-eu".to_owned(), Timestamp::UNIX_EPOCH.to_string());
        assert_eq!(after(&observed, &answering, 0), Some(Waking::Done));

        observed.cells[2].ready = false;
        observed.cells[2].trouble = Some("no node takes it".to_owned());
        assert_eq!(after(&observed, &answering, 4), Some(Waking::Patient));
        assert_eq!(after(&observed, &answering, 5), Some(Waking::Done));
        assert_eq!(after(&observed, &Cluster::Silent, 5), Some(Waking::Overdue));
        assert_eq!([Waking::Overdue, Waking::Done].map(|it| it.image(&observed)), [Some("old"), None]);

        observed.cells[2].node = Some("node1".to_owned());
        assert_eq!(after(&observed, &Cluster::Silent, 5), Some(Waking::Done));
    }
}
