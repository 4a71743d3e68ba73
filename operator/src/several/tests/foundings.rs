//! A model of three operators that make a database, with the real plans.
//!
//! Cells stop, clusters are cut off, `init` is interrupted or comes late, and the founder's cluster is lost with all that it has and
//! is built again. The disks must never hold two databases, and no `init` may give empty replicas to a complete one.

use super::{ALL_CELLS, CELLS, CLUSTERS, Look, address, cells_of, empty, observed, survey};
use crate::cells::Cluster;
use crate::decide::Step;
use crate::observe::Observed;
use crate::secrets::Founding;
use proto::wire::StatusReply;
use runtime::{Entropy, SeededEntropy};
use std::collections::BTreeSet;

const SEEDS: u64 = 40;
const EVENTS: u32 = 600;
const FOUNDER: usize = 0;

#[derive(Clone, Copy, Default)]
struct Cell {
    is_stopped: bool,
    /// Its place in `World::databases`.
    database: Option<usize>,
    /// It has read the row that `init` writes last.
    knows_it_is_complete: bool,
}

struct Database {
    /// The cells of its first range.
    members: [usize; 3],
    is_complete: bool,
}

struct Site {
    look: Look,
    has_cells: bool,
    is_cut_off: bool,
    /// The cell to which an `init` is on its way.
    init: Option<usize>,
}

struct World {
    random: SeededEntropy,
    sites: Vec<Site>,
    cells: [Cell; ALL_CELLS],
    databases: Vec<Database>,
    /// Looks of a founder that was built again, and had cells, while others had a complete database.
    temptations: u32,
}

impl World {
    fn new(seed: u64) -> World {
        let site = |own| Site { look: Look::at_first(own), has_cells: false, is_cut_off: false, init: None };
        World {
            random: SeededEntropy::new(seed),
            sites: (0..CLUSTERS.len()).map(site).collect(),
            cells: [Cell::default(); ALL_CELLS],
            databases: Vec::new(),
            temptations: 0,
        }
    }

    fn pick(&self, count: usize) -> usize {
        self.random.below(count as u64) as usize
    }

    fn answers(&self, from: usize, cell: usize) -> bool {
        let (to, sites) = (cell / CELLS, &self.sites);
        let has_route = to == from || !(sites[from].is_cut_off || sites[to].is_cut_off);
        has_route && sites[to].has_cells && !self.cells[cell].is_stopped
    }

    /// The complete database of which a cluster reaches a majority.
    fn running(&self, from: usize) -> Option<usize> {
        (0..self.databases.len()).find(|id| {
            let Database { members, is_complete } = &self.databases[*id];
            let votes =
                |cell: &&usize| self.answers(from, **cell) && self.cells[**cell].database == Some(*id);
            *is_complete && members.iter().filter(votes).count() >= 2
        })
    }

    /// Anything but a loss.
    fn step(&mut self) {
        let (own, cell, is_fault) = (self.pick(CLUSTERS.len()), self.pick(ALL_CELLS), self.pick(8) == 0);
        match self.pick(8) {
            0 => self.sites[own].is_cut_off = is_fault,
            1 => self.cells[cell].is_stopped = is_fault,
            2 => self.join(cell),
            3 | 4 => {
                if let Some(to) = self.sites[own].init.take().filter(|to| self.answers(own, *to)) {
                    self.init(to);
                }
            }
            _ if self.sites[own].init.is_none() => self.look(own),
            _ => {}
        }

        let on_disks: BTreeSet<usize> = self.cells.iter().filter_map(|cell| cell.database).collect();
        assert!(on_disks.len() <= 1, "the disks hold two databases");
    }

    fn lose_founder(&mut self) {
        self.sites[FOUNDER] =
            Site { look: Look::at_first(FOUNDER), has_cells: false, is_cut_off: true, init: None };
        self.cells[cells_of(FOUNDER)].fill(Cell::default());
    }

    fn join(&mut self, cell: usize) {
        let own = cell / CELLS;
        if let Some(id) = self.running(own).filter(|_| self.answers(own, cell)) {
            let cell = &mut self.cells[cell];
            cell.knows_it_is_complete = cell.database.replace(id).is_some();
        }
    }

    fn look(&mut self, own: usize) {
        let status = |cell: usize| {
            let Cell { database, knows_it_is_complete, .. } = self.cells[cell];
            let cluster_version = if knows_it_is_complete { "0.9" } else { "" }.to_owned();
            self.answers(own, cell).then(|| StatusReply {
                initialized: database.is_some(),
                cluster_version,
                ..empty(cell)
            })
        };
        let survey = survey(own, status);
        let (is_running, has_member) = (self.running(own).is_some(), survey.first_member().is_some());
        let is_complete =
            self.cells.iter().any(|cell| cell.database.is_some_and(|id| self.databases[id].is_complete));

        let site = &mut self.sites[own];
        if has_member && is_running {
            (site.look.founding, site.has_cells) = (Founding::Done, true);
            return;
        }
        site.look.cluster = match survey.statuses().count() {
            0 => Cluster::Silent,
            _ if has_member => Cluster::Stuck("no majority".to_owned()),
            _ => Cluster::New { waiting: Vec::new() },
        };
        site.look.survey = survey;
        site.look.observed = if site.has_cells { observed(own) } else { Observed::default() };
        let is_rebuilt = own == FOUNDER && site.has_cells && site.look.founding == Founding::NotBegun;
        self.temptations += u32::from(is_rebuilt && is_complete);

        let plan = site.look.plan();
        site.has_cells |= plan.starts_cells;
        if let Step::Initialize { to, .. } = plan.decision.step {
            site.look.founding = Founding::Begun;
            site.init = (0..ALL_CELLS).find(|cell| address(*cell) == to);
        }
    }

    /// As a cell does it, except that it does not ask the others again whether they are empty.
    fn init(&mut self, to: usize) {
        if self.cells[to].knows_it_is_complete {
            return;
        }
        if self.cells[to].database.is_none() {
            let members = [to, (to + CELLS) % ALL_CELLS, (to + 1 + self.pick(2) * 2 * CELLS) % ALL_CELLS];
            self.cells[to].database = Some(self.databases.len());
            self.databases.push(Database { members, is_complete: false });
        }

        let id = self.cells[to].database.expect("it has just got one");
        for member in self.databases[id].members {
            if !self.answers(to / CELLS, member) || self.pick(6) == 0 {
                return;
            }
            let is_empty = self.cells[member].database.is_none();
            assert!(
                !(is_empty && self.databases[id].is_complete),
                "a complete database gets an empty replica"
            );
            self.cells[member].database.get_or_insert(id);
        }
        self.databases[id].is_complete = true;
        self.cells[to].knows_it_is_complete = self.pick(2) == 0;
    }
}

#[test]
fn a_founder_that_is_lost_and_built_again_makes_no_second_database() {
    let mut temptations = 0;
    for seed in 0..SEEDS {
        println!("seed {seed}");
        let mut world = World::new(seed);
        for _ in 0..EVENTS {
            if world.pick(200) == 0 {
                world.lose_founder();
            }
            world.step();
        }
        temptations += world.temptations;
    }
    assert!(temptations > 0, "no founder was lost after a founding");
}

#[test]
fn clusters_that_all_take_themselves_for_the_founder_make_one_database() {
    let mut complete = 0;
    for seed in 0..SEEDS / 2 {
        println!("seed {seed}");
        let mut world = World::new(seed);
        for (own, site) in world.sites.iter_mut().enumerate() {
            for (at, cluster) in site.look.spec.clusters.iter_mut().flatten().enumerate() {
                cluster.founder = Some(at == own);
            }
        }

        (0..EVENTS / 2).for_each(|_| world.step());
        complete += world.databases.iter().filter(|database| database.is_complete).count();
    }
    assert!(complete > 0, "no database was made");
}
