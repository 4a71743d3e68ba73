//! A part of a plan as it travels to a cell.

use super::survey::{domiciles_of, scans};
use super::worth::RESULT_BYTES_MAX;
use crate::explain::Timing;
use crate::plan::{Cte, Lookups, Plan, PlanKind, Rel, Road};
use crate::policy::reads_by_residency_policy;
use crate::scalar::Scalar;
use datum::EvalContext;
use kv::{DomicileId, StoreId};

/// Memory of one fragment.
const MEMORY_BYTES_MAX: usize = 256 << 20;

#[derive(Clone)]
pub struct Fragment {
    /// A cell of another region does not run it, unless it stands in for a member of its super region. Empty: any cell does.
    pub region: String,
    /// Whether the cell may write its rows to disk.
    pub may_spill: bool,
    /// Each reads only those before it.
    pub ctes: Vec<Cte>,
    pub rel: Rel,
    /// A cell gets the settings, without session and enums.
    pub settings: EvalContext,
    pub delivery: Delivery,
}

/// Where the rows of a fragment come from and go to, and its bounds.
#[derive(Clone)]
pub struct Delivery {
    pub output: Output,
    /// The only region that may fetch its pages. Empty: any.
    pub destination: String,
    /// Of the page that goes with the answer, about.
    pub first_page_bytes: usize,
    pub memory_bytes: usize,
    /// `None`: its operators are not counted.
    pub timing: Option<Timing>,
    /// The rows of its first common table expressions, which shuffles have left in cells.
    pub received: Vec<Vec<Claim>>,
}

impl Default for Delivery {
    fn default() -> Delivery {
        Delivery {
            output: Output::Rows,
            destination: String::new(),
            first_page_bytes: RESULT_BYTES_MAX,
            memory_bytes: MEMORY_BYTES_MAX,
            timing: None,
            received: Vec::new(),
        }
    }
}

#[derive(Clone)]
pub enum Output {
    Rows,
    /// Its top is an aggregate, of which it sends the states.
    States,
    /// The same with one row for each group, over rows that may have to stay. The terms do not travel: the cell asks for them.
    Summary(Terms),
    /// Rows, divided by the hash of their keys.
    Shuffle {
        keys: Vec<Scalar>,
        partitions: usize,
    },
}

/// What a residency policy demands of a summary that leaves its region.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Terms {
    /// Of each group.
    pub rows_min: u32,
    /// Positions of the calls over columns that stay. In each group such a call takes that many values too, or none.
    pub guarded_calls: Vec<usize>,
}

impl Terms {
    /// For rows that may leave themselves.
    pub const FREE: Terms = Terms { rows_min: 0, guarded_calls: Vec::new() };
    /// Until the policy has been asked.
    pub const UNKNOWN: Terms = Terms { rows_min: u32::MAX, guarded_calls: Vec::new() };
}

/// The pages of one partition that wait in a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Claim {
    pub domicile: DomicileId,
    pub store: StoreId,
    pub outbox: u64,
    pub partition: usize,
    pub pages: usize,
}

impl Fragment {
    /// The domiciles whose rows it shuffles to another region. `None`: it would send rows that no shuffle may take there.
    pub fn exported(&self) -> Option<Vec<DomicileId>> {
        if !matches!(self.delivery.output, Output::Shuffle { .. }) || self.delivery.destination == self.region
        {
            return Some(Vec::new());
        }
        let scans = scans(&self.rel).filter(|_| !reads_by_residency_policy(&self.rel))?;
        Some(scans.into_iter().flat_map(domiciles_of).collect())
    }

    /// The domiciles that it reads. `None`: no other region may stand in for `region`, because a shuffle or a policy depends on it.
    pub fn movable_domiciles(&self) -> Option<Vec<DomicileId>> {
        let is_movable = matches!(self.delivery.output, Output::Rows | Output::States)
            && self.delivery.received.is_empty()
            && self.ctes.is_empty()
            && !reads_by_residency_policy(&self.rel);
        let scans = scans(&self.rel).filter(|_| is_movable)?;
        Some(scans.into_iter().flat_map(domiciles_of).collect())
    }

    /// The query that yields its rows. It asks for no rights: the gateway has checked them.
    pub fn to_plan(&self) -> Plan {
        Plan {
            kind: PlanKind::Query(Box::new(self.rel.clone())),
            columns: self.rel.columns.clone(),
            column_collations: Vec::new(),
            parameters: Vec::new(),
            slots: Vec::new(),
            ctes: self.ctes.clone(),
            steps: Default::default(),
            partitions: Vec::new(),
            read_only: true,
            volatile: false,
            fires_triggers: false,
            needs_backends: false,
            lookups: Lookups::default(),
            access: Vec::new(),
            policy_inputs: Default::default(),
            versions: Vec::new(),
            road: Road::DataFusion,
            failure: None,
            open_literals: Vec::new(),
            labels: Vec::new(),
            calls: Default::default(),
            is_cursor: false,
            cursor_keys: Default::default(),
            result_sources: Default::default(),
        }
    }
}
