//! A part of a plan as it travels to a cell.

use crate::plan::{Cte, Lookups, Plan, PlanKind, Rel, Road};
use datum::EvalContext;

#[derive(Clone)]
pub struct Fragment {
    /// A cell of another region does not run it.
    pub region: String,
    /// Whether the cell may write its rows to disk.
    pub may_spill: bool,
    /// Each reads only those before it.
    pub ctes: Vec<Cte>,
    pub rel: Rel,
    /// A cell gets the settings, without session and enums.
    pub settings: EvalContext,
}

impl Fragment {
    /// The query that yields its rows. It asks for no rights: the gateway has checked them.
    pub fn to_plan(&self) -> Plan {
        Plan {
            kind: PlanKind::Query(Box::new(self.rel.clone())),
            columns: self.rel.columns.clone(),
            parameters: Vec::new(),
            slots: Vec::new(),
            ctes: self.ctes.clone(),
            steps: Default::default(),
            read_only: true,
            volatile: false,
            needs_backends: false,
            lookups: Lookups::default(),
            access: Vec::new(),
            versions: Vec::new(),
            road: Road::DataFusion,
            failure: None,
        }
    }
}
