//! All that one look has found out, as the pure decisions take it.

use super::maintenance::Maintenance;
use super::survey::Survey;
use crate::cell_moves::Held;
use crate::cells::Cluster;
use crate::clusters::Clusters;
use crate::decide::Homes;
use crate::names::Names;
use crate::observe::Observed;
use crate::secrets::Founding;
use proto::permits::DISRUPTION_LASTS;
use proto::wire::{CellOverview, OverviewReply, PermitsRow};
use std::time::Duration;

/// A look takes no step later than this after its beginning. The rest of the permit is for the pod to stop, and for the registry to
/// show that.
pub const ACT_WITHIN: Duration = Duration::from_secs(DISRUPTION_LASTS.as_secs() / 3);

pub struct Situation<'a> {
    pub clusters: Clusters<'a>,
    pub names: &'a Names,
    pub observed: &'a Observed,
    pub maintenance: Maintenance,
    pub survey: &'a Survey,
    pub cluster: &'a Cluster,
    pub homes: &'a Homes,
    pub founding: Founding,
    /// `None`: the cells have not answered the claim.
    pub permits: Option<&'a Permits>,
    pub is_steward: bool,
    /// Changes of cells that wait for an approval.
    pub held: Option<&'a Held>,
}

impl Situation<'_> {
    /// Whether this cluster is known to have the newest manifest.
    pub fn is_current(&self) -> bool {
        self.is_steward || self.permits.is_some_and(|permits| permits.is_newest)
    }
}

/// The row of permits, as a cell has just answered.
#[derive(Clone, Debug, Default)]
pub struct Permits {
    pub row: PermitsRow,
    pub now_ms: u64,
    /// The row's manifest is this cluster's.
    pub is_newest: bool,
}

impl Permits {
    /// Who may take a cell down.
    pub fn holder(&self) -> Option<&str> {
        self.row.disruption.as_ref().map(|permit| permit.holder.as_str())
    }

    /// For how long a cluster has held that permit without a break.
    pub fn held_for(&self, cluster: &str) -> Option<Duration> {
        let permit = self.row.disruption.as_ref().filter(|permit| permit.holder == cluster)?;
        Some(Duration::from_millis(self.now_ms.saturating_sub(permit.since_ms)))
    }

    /// Whether it has the permit or a place in the queue, either of which it must give back.
    pub fn involves(&self, cluster: &str) -> bool {
        self.holder() == Some(cluster) || self.row.queue.iter().any(|place| place.holder == cluster)
    }

    /// Whether a look may act. The permit must be older than the look: otherwise another cluster may have taken a cell down since
    /// the look saw them all up.
    pub fn covers(&self, cluster: &str, look_took: Duration) -> bool {
        look_took < ACT_WITHIN && self.held_for(cluster).is_some_and(|held| held > look_took)
    }
}

pub fn is_silent(cell: &CellOverview) -> bool {
    cell.state == "silent"
}

/// Major and minor of a binary's version.
pub fn release(version: &str) -> Option<(u32, u32)> {
    let mut numbers = version.split('.').map(|number| number.parse::<u32>().ok());
    Some((numbers.next()??, numbers.next()??))
}

pub fn knows_no_permits(version: &str) -> bool {
    release(version).is_some_and(|release| release < (0, 9))
}

/// Whether all cells are this cluster's, and some cannot grant permits. Its operator then works without any, or it could never
/// upgrade them. No other cluster starts a cell meanwhile.
pub fn is_alone(names: &Names, observed: &Observed, overview: &OverviewReply) -> bool {
    let is_own = |cell: &CellOverview| {
        let set = names.pod_and_domain(&cell.address).and_then(|(pod, _)| pod.rsplit_once('-'));
        set.is_some_and(|(set, _)| observed.sets.contains_key(set))
    };
    overview.cells.iter().any(|cell| knows_no_permits(&cell.version)) && overview.cells.iter().all(is_own)
}
