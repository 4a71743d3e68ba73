//! Points each region's Service `NAME-leaseholder-REGION` at the cell that carries most of the region's load.
//!
//! The Service selects one pod by its name, and that selector is the only record of the choice. Leases follow sessions, so the choice
//! must be steady: it changes only when the cell cannot serve, or another carries nearly all load. While no cell can be chosen, the Service
//! selects the region's routers.

use crate::apply::apply;
use crate::build::leaseholder_service;
use crate::error::{OperatorError, Problem};
use crate::names::Names;
use crate::observe::Observed;
use crate::zones::has_cell_routers;
use crds::Database;
use k8s_openapi::api::core::v1::Service;
use kube::{Api, Client, api::DeleteParams};
use proto::wire::{CellOverview, OverviewReply};
use std::cmp::Reverse;

/// The Service leaves a cell that serves only for one with more than this share of the region's load. If it went to any busier cell,
/// its sessions would overload one cell after the other, and each would shed its leases.
const DOMINANT_PERCENT: u128 = 75;

/// The facts from which the cells are chosen.
#[derive(Clone, Copy)]
pub struct Leaseholders<'a> {
    pub names: &'a Names,
    pub observed: &'a Observed,
    /// `None`: the cells have not been asked yet, or do not answer.
    pub overview: Option<&'a OverviewReply>,
    /// The pod that this reconciliation is about to restart.
    pub restarting: Option<&'a str>,
}

impl Leaseholders<'_> {
    /// Writes the Services that `database` asks for, and deletes the others. Returns why any could not be written.
    ///
    /// # Errors
    /// Kubernetes does not answer.
    pub async fn direct(&self, client: &Client, database: &Database) -> Result<Vec<Problem>, OperatorError> {
        let spec = &database.spec;
        let regions: Vec<_> = spec.regions.iter().filter(|region| has_cell_routers(spec, region)).collect();

        let mut problems = Vec::new();
        for region in &regions {
            let service = leaseholder_service(database, region, self.choose(&region.name));
            match apply(client, &service).await {
                Ok(_) => {}
                Err(error) => problems.push(error.into_problem()?),
            }
        }

        let services = Api::<Service>::namespaced(client.clone(), &self.names.namespace);
        for name in self.observed.leaseholders.keys() {
            if regions.iter().all(|region| self.names.leaseholder_of(&region.name) != *name) {
                match services.delete(name, &DeleteParams::default()).await {
                    Err(kube::Error::Api(status)) if status.is_not_found() => {}
                    other => other.map(drop)?,
                }
            }
        }
        Ok(problems)
    }

    /// Whether a Service selects a pod that is gone, is terminating or is not ready.
    pub fn has_lost_pod(&self) -> bool {
        self.observed.leaseholders.values().flatten().any(|pod| !self.is_ready(pod))
    }

    /// The pod that a region's Service should select, or `None` for the routers.
    fn choose(&self, region: &str) -> Option<&str> {
        let chosen = self.observed.leaseholders.get(&self.names.leaseholder_of(region));
        let chosen = chosen.and_then(|pod| pod.as_deref());
        let Some(overview) = self.overview else { return chosen.filter(|pod| self.is_ready(pod)) };

        let able: Vec<(&str, &CellOverview)> = overview
            .cells
            .iter()
            .filter(|cell| {
                cell.region == region && cell.serves_sql && matches!(cell.state.as_str(), "live" | "full")
            })
            .filter_map(|cell| Some((self.names.pod_and_domain(&cell.address)?.0, cell)))
            .filter(|(pod, _)| self.is_ready(pod))
            .collect();
        let busiest =
            able.iter().max_by_key(|(pod, cell)| (cell.lease_cost_us, cell.leases, Reverse(*pod)))?;
        let total_us: u128 = able.iter().map(|(_, cell)| u128::from(cell.lease_cost_us)).sum();
        let is_dominant = 100 * u128::from(busiest.1.lease_cost_us) > DOMINANT_PERCENT * total_us;
        let kept = able.iter().find(|(pod, _)| Some(*pod) == chosen && !is_dominant);
        Some(kept.unwrap_or(busiest).0)
    }

    fn is_ready(&self, name: &str) -> bool {
        self.restarting != Some(name)
            && self.observed.cells.iter().any(|pod| pod.name == name && pod.ready && !pod.terminating)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::CellPod;

    /// Three cells of one region, of which the first is chosen.
    struct World {
        names: Names,
        observed: Observed,
        overview: OverviewReply,
    }

    impl World {
        fn with_costs(costs_us: [u64; 3]) -> World {
            let names = Names { database: "shop".to_owned(), namespace: "default".to_owned() };
            let (mut observed, mut overview) = (Observed::default(), OverviewReply::default());
            observed.leaseholders.insert(names.leaseholder_of("eu"), Some("shop-eu-0".to_owned()));
            for (ordinal, lease_cost_us) in costs_us.into_iter().enumerate() {
                let name = format!("shop-eu-{ordinal}");
                overview.cells.push(CellOverview {
                    address: names.cell_address(&name),
                    region: "eu".to_owned(),
                    state: "live".to_owned(),
                    serves_sql: true,
                    lease_cost_us,
                    ..Default::default()
                });
                observed.cells.push(CellPod { name, ready: true, ..Default::default() });
            }
            World { names, observed, overview }
        }

        fn facts(&self) -> Leaseholders<'_> {
            let World { names, observed, overview } = self;
            Leaseholders { names, observed, overview: Some(overview), restarting: None }
        }
    }

    #[test]
    fn the_service_moves_only_to_a_cell_with_nearly_all_load() {
        for (costs_us, pod) in [
            ([0, 0, 0], "shop-eu-0"),
            ([4_000, 6_000, 0], "shop-eu-0"),
            ([500, 3_500, 6_000], "shop-eu-0"),
            ([1_000, 1_000, 8_000], "shop-eu-2"),
            ([0, 500, 0], "shop-eu-1"),
        ] {
            assert_eq!(World::with_costs(costs_us).facts().choose("eu"), Some(pod), "{costs_us:?}");
        }
    }

    #[test]
    fn the_service_leaves_a_cell_that_cannot_serve() {
        let failures: [fn(&mut World); 7] = [
            |world| world.observed.cells[0].ready = false,
            |world| world.observed.cells[0].terminating = true,
            |world| drop(world.observed.cells.remove(0)),
            |world| world.overview.cells[0].state = "silent".to_owned(),
            |world| world.overview.cells[0].state = "leaving".to_owned(),
            |world| world.overview.cells[0].serves_sql = false,
            |world| world.overview.cells[0].region = "us".to_owned(),
        ];
        for fail in failures {
            let mut world = World::with_costs([9_000, 0, 500]);
            fail(&mut world);
            assert_eq!(world.facts().choose("eu"), Some("shop-eu-2"));
        }

        let world = World::with_costs([9_000, 0, 500]);
        assert_eq!(
            Leaseholders { restarting: Some("shop-eu-0"), ..world.facts() }.choose("eu"),
            Some("shop-eu-2")
        );
    }

    #[test]
    fn the_routers_stand_in_while_no_cell_can_be_chosen() {
        let mut world = World::with_costs([9_000, 0, 0]);
        assert!(!world.facts().has_lost_pod());
        assert_eq!(Leaseholders { overview: None, ..world.facts() }.choose("eu"), Some("shop-eu-0"));

        world.observed.cells[0].ready = false;
        assert!(world.facts().has_lost_pod());
        assert_eq!(Leaseholders { overview: None, ..world.facts() }.choose("eu"), None);

        world.overview.cells.iter_mut().for_each(|cell| cell.serves_sql = false);
        assert_eq!(
            world.facts().choose("eu"),
            None,
            "the image is older, or the cells have not restarted yet"
        );
    }
}
