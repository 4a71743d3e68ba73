//! A model of three operators that roll their cells while nodes are drained. It runs the real plans and the real rules of permits.
//!
//! Operators stall between the calls of a look, crash, and lose the database. Pods stop late, and the registry lags. Any two cells
//! may share a range, so never two may be down.

use super::{ALL_CELLS, CELLS, CLUSTERS, Look, cells_of, healthy, observed, pod_name};
use crate::cells::Cluster;
use crate::decide::Step;
use crate::several::situation::{ACT_WITHIN, Permits};
use proto::wire::{DisruptionClaim, OverviewReply, PermitsRequest, PermitsRow, permits_request::Claim};
use runtime::{Entropy, SeededEntropy};
use std::time::Duration;

const SEEDS: u64 = 12;
/// In seconds, as all times here. Afterwards nothing fails, and all must come to its end.
const FAULTS_UNTIL: u64 = 900;
const END: u64 = 3_000;
const HEARTBEAT_EVERY: u64 = 3;
const SILENT_AFTER: u64 = 10;
/// As `kubectl drain` tries again.
const EVICT_EVERY: u64 = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Up,
    /// Its pod is deleted, and it still sends heartbeats.
    Stopping,
    Down,
    CatchingUp,
}

#[derive(Clone, Copy)]
struct Cell {
    state: State,
    next_state_at: u64,
    is_outdated: bool,
    is_cordoned: bool,
    /// When it last sent a heartbeat, and whether it had caught up.
    heard: (u64, bool),
}

/// What an operator does next in its look.
enum Phase {
    Observe,
    Ask,
    Claim,
    Act(Step),
}

struct Operator {
    phase: Phase,
    next_at: u64,
    began: u64,
    look: Look,
    cut_off_until: u64,
    is_budget_open: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Planted {
    Nothing,
    PermitIgnored,
}

struct World {
    now: u64,
    random: SeededEntropy,
    planted: Planted,
    cells: [Cell; ALL_CELLS],
    operators: Vec<Operator>,
    row: PermitsRow,
    evictions: u32,
}

impl World {
    fn new(seed: u64, planted: Planted) -> World {
        let cell = Cell {
            state: State::Up,
            next_state_at: 0,
            is_outdated: true,
            is_cordoned: false,
            heard: (0, true),
        };
        let operator = |own| Operator {
            phase: Phase::Observe,
            next_at: 0,
            began: 0,
            look: Look::at_rest(own),
            cut_off_until: 0,
            is_budget_open: false,
        };
        World {
            now: 0,
            random: SeededEntropy::new(seed),
            planted,
            cells: [cell; ALL_CELLS],
            operators: (0..CLUSTERS.len()).map(operator).collect(),
            row: PermitsRow::default(),
            evictions: 0,
        }
    }

    /// Returns the number of evictions.
    fn run(mut self) -> Result<u32, String> {
        while self.now < END {
            self.now += 1;
            self.run_cells();
            for own in 0..CLUSTERS.len() {
                self.run_people(own);
                while self.operators[own].next_at <= self.now {
                    self.run_operator(own);
                }
            }

            let states = self.cells.map(|cell| cell.state);
            if states.iter().filter(|state| **state != State::Up).count() > 1 {
                return Err(format!("two cells are down after {} s: {states:?}", self.now));
            }
            let is_done = |cell: &Cell| cell.state == State::Up && !cell.is_outdated && !cell.is_cordoned;
            if self.now > FAULTS_UNTIL && self.cells.iter().all(is_done) && self.row.disruption.is_none() {
                return Ok(self.evictions);
            }
        }
        Err(format!("it does not come to its end: {:?}", self.row))
    }

    fn has_fault(&self, one_in: u64) -> bool {
        self.now < FAULTS_UNTIL && self.random.below(one_in) == 0
    }

    fn run_cells(&mut self) {
        for cell in &mut self.cells {
            let mut is_new = false;
            if cell.state != State::Up && cell.next_state_at <= self.now {
                let (state, lasts_max) = match cell.state {
                    State::Stopping => (State::Down, 25),
                    State::Down => (State::CatchingUp, 8),
                    _ => (State::Up, 1),
                };
                (cell.state, cell.next_state_at) = (state, self.now + 1 + self.random.below(lasts_max));
                cell.is_outdated &= state != State::Down;
                is_new = state == State::CatchingUp;
            }
            if cell.state != State::Down && (is_new || self.now.is_multiple_of(HEARTBEAT_EVERY)) {
                cell.heard = (self.now, cell.state != State::CatchingUp);
            }
        }
    }

    fn stop(&mut self, cell: usize) {
        if self.cells[cell].state != State::Down {
            (self.cells[cell].state, self.cells[cell].next_state_at) =
                (State::Stopping, self.now + self.random.below(15));
        }
    }

    /// They change the manifest, cut the network, and drain one node of a cluster at a time.
    fn run_people(&mut self, own: usize) {
        if self.has_fault(400) {
            self.cells[cells_of(own)].iter_mut().for_each(|cell| cell.is_outdated = true);
        }
        if self.has_fault(400) {
            self.operators[own].cut_off_until = self.now + self.random.below(150);
        }

        let is_open = self.operators[own].is_budget_open;
        let all_are_up = cells_of(own).all(|cell| self.cells[cell].state == State::Up);
        match cells_of(own).find(|cell| self.cells[*cell].is_cordoned) {
            Some(cell) if is_open && all_are_up && self.now.is_multiple_of(EVICT_EVERY) => {
                self.cells[cell].is_cordoned = false;
                self.evictions += 1;
                self.stop(cell);
            }
            None if !is_open && self.has_fault(300) => self.cells[own * CELLS].is_cordoned = true,
            _ => {}
        }
    }

    fn run_operator(&mut self, own: usize) {
        let next = match std::mem::replace(&mut self.operators[own].phase, Phase::Observe) {
            Phase::Observe => self.observe(own),
            Phase::Ask => self.ask(own),
            Phase::Claim => self.claim(own),
            Phase::Act(step) => self.act(own, &step),
        };

        let (phase, pause) = match next {
            _ if self.has_fault(150) => (Phase::Observe, self.random.below(200)),
            next if self.has_fault(60) => (next, self.random.below(120)),
            Phase::Observe => (Phase::Observe, 2),
            next => (next, self.random.below(2)),
        };
        (self.operators[own].phase, self.operators[own].next_at) = (phase, self.now + pause);
    }

    fn observe(&mut self, own: usize) -> Phase {
        let (operator, cells) = (&mut self.operators[own], &self.cells[cells_of(own)]);
        operator.began = self.now;
        operator.look.observed = observed(own);
        for (pod, cell) in operator.look.observed.cells.iter_mut().zip(cells) {
            pod.ready = matches!(cell.state, State::Up | State::Stopping);
            (pod.terminating, pod.outdated) = (cell.state == State::Stopping, cell.is_outdated);
        }
        operator.look.maintenance.is_budget_open = operator.is_budget_open;
        operator.look.maintenance.has_draining_node = cells.iter().any(|cell| cell.is_cordoned);
        Phase::Ask
    }

    fn ask(&mut self, own: usize) -> Phase {
        let permits = self.call(own, None);
        self.operators[own].look.cluster = match permits {
            Some(_) => Cluster::Running(Box::new(self.overview())),
            None => Cluster::Stuck("no answer".to_owned()),
        };
        self.operators[own].look.permits = permits;
        Phase::Claim
    }

    fn claim(&mut self, own: usize) -> Phase {
        let (name, mut plan) = (CLUSTERS[own], self.operators[own].look.plan());
        let seen =
            self.operators[own].look.permits.clone().filter(|seen| plan.wants_permit || seen.involves(name));
        let answer = seen.and_then(|seen| {
            let seen_until_ms = seen.row.disruption.unwrap_or_default().until_ms;
            self.call(
                own,
                Some(Claim::Disruption(DisruptionClaim { is_wanted: plan.wants_permit, seen_until_ms })),
            )
        });

        if self.planted == Planted::Nothing
            && !answer.is_some_and(|permits| permits.covers(name, self.look_took(own)))
        {
            plan.wait_for_permit(None);
        }
        self.operators[own].is_budget_open = plan.decision.may_evict;
        Phase::Act(plan.decision.step)
    }

    fn act(&mut self, own: usize, step: &Step) -> Phase {
        if let Step::Restart { pod, .. } = step
            && self.look_took(own) < ACT_WITHIN
        {
            self.stop(cells_of(own).find(|cell| pod_name(*cell) == *pod).expect("a pod of its own"));
        }
        Phase::Observe
    }

    fn look_took(&self, own: usize) -> Duration {
        Duration::from_secs(self.now - self.operators[own].began)
    }

    /// Without a claim it only reads the row.
    fn call(&mut self, own: usize, claim: Option<Claim>) -> Option<Permits> {
        if self.now < self.operators[own].cut_off_until {
            return None;
        }
        let (request, now_ms) =
            (PermitsRequest { holder: CLUSTERS[own].to_owned(), claim }, self.now * 1_000);
        self.row = proto::permits::apply(self.row.clone(), &request, now_ms);
        Some(Permits { row: self.row.clone(), now_ms, is_newest: true })
    }

    fn overview(&self) -> OverviewReply {
        let is_silent = |cell: &Cell| cell.heard.0 + SILENT_AFTER < self.now;
        let missed = self.cells.iter().position(|cell| is_silent(cell) || !cell.heard.1);

        let mut overview = OverviewReply { under_replicated: u64::from(missed.is_some()), ..healthy() };
        for (at, (row, cell)) in overview.cells.iter_mut().zip(&self.cells).enumerate() {
            if is_silent(cell) {
                row.state = "silent".to_owned();
            }
            if missed.is_some_and(|missed| missed != at) {
                row.why_not_stop = "a range would keep 1 of 3 replicas".to_owned();
            }
        }
        overview
    }
}

#[test]
fn never_two_cells_are_down_and_all_clusters_get_their_turn() {
    let run = |seed| {
        World::new(seed, Planted::Nothing).run().unwrap_or_else(|fault| panic!("seed {seed}: {fault}"))
    };
    let evictions: u32 = (0..SEEDS).map(run).sum();
    assert!(evictions > 0, "no budget has ever opened");
}

#[test]
fn the_model_finds_operators_that_do_not_wait_for_the_permit() {
    let fails =
        |seed| World::new(seed, Planted::PermitIgnored).run().is_err_and(|fault| fault.starts_with("two"));
    assert!((0..SEEDS).any(fails));
}
