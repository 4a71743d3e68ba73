//! Does harm by a seed: crashes between two steps on a disk, power loss, partitions, bad weather, slow disks, clocks that
//! jump; starts what is down; then heals all.
//!
//! The conductor stands outside of the cells: it is called whenever virtual time has passed, and says when it is due again.

use crate::{
    cluster::Cluster,
    disk::SYNC_US_MAX,
    steps::{Crash, Moment, Point, Step, Trap, points},
    wires::{FIRST_CLIENT, Host, Stage, Weather},
};
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::SliceRandom};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicU8, Ordering},
    },
    time::Duration,
};

/// Traps at one disk: what is left when one springs may hit the recovery.
const TRAPS_MAX: usize = 4;

/// What the run is about. Clones share it.
#[derive(Clone, Default)]
pub struct Act(Arc<AtomicU8>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Cells crash between the steps of making ranges.
    Boot,
    Faults,
    /// Everything runs and is connected.
    Peace,
    /// The run is over.
    End,
    /// In place of `Faults`: clients work, and the conductor only starts what is down.
    Calm,
}

impl Act {
    pub fn set(&self, phase: Phase) {
        self.0.store(phase as u8, Ordering::Relaxed);
    }
    pub fn phase(&self) -> Phase {
        match self.0.load(Ordering::Relaxed) {
            0 => Phase::Boot,
            1 => Phase::Faults,
            2 => Phase::Peace,
            3 => Phase::End,
            _ => Phase::Calm,
        }
    }
}

/// What was done.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Harm {
    /// Cells that crashed, at traps too.
    pub crashes: u32,
    pub partitions: u32,
    pub slow_disks: u32,
    pub clock_jumps: u32,
}

pub struct Conductor {
    cluster: Arc<Cluster>,
    clients: u64,
    act: Act,
    rng: StdRng,
    /// Cells that are down, and when they start.
    back: BTreeMap<Host, Duration>,
    /// Where crashes are still to hit; all points come up before one comes again.
    points: Vec<Point>,
    /// Cells that do not start, and have been buried.
    lost: BTreeSet<Host>,
    next: Duration,
    harmed: bool,
    healed: bool,
    pub harm: Harm,
}

impl Conductor {
    /// `clients`: their number; `act` is set by the scenario.
    pub fn new(cluster: Arc<Cluster>, clients: u64, act: Act, seed: u64) -> Conductor {
        let back = cluster.hosts().into_iter().map(|s| (s, Duration::ZERO)).collect();
        let rng = StdRng::seed_from_u64(seed);
        let mut new = Conductor {
            cluster,
            clients,
            act,
            rng,
            back,
            points: Vec::new(),
            lost: BTreeSet::new(),
            next: Duration::ZERO,
            harmed: false,
            healed: false,
            harm: Harm::default(),
        };
        new.trap_boot();
        new
    }
    /// Does what is due and says when to come again. Deaths are seen only here.
    pub fn turn(&mut self, stage: &mut dyn Stage) -> Duration {
        let now = self.cluster.time().elapsed();
        let phase = self.act.phase();
        self.healed &= phase != Phase::Faults;
        if phase == Phase::Peace && !std::mem::replace(&mut self.healed, true) {
            self.heal(stage);
        }
        for host in self.cluster.hosts() {
            if self.cluster.is_lost(host) {
                self.back.remove(&host);
                if self.lost.insert(host) {
                    stage.bury(host);
                }
                continue;
            }
            let is_buried = self.lost.remove(&host);
            if !self.cluster.is_up(host) && !self.back.contains_key(&host) {
                self.harm.crashes += 1;
                if !is_buried {
                    stage.bury(host);
                }
                let pause = if phase == Phase::Peace { 100 } else { self.rng.random_range(20..2_000) };
                self.back.insert(host, now + Duration::from_millis(pause));
            }
        }
        if phase == Phase::Calm {
            self.cluster.hosts().into_iter().for_each(|host| self.cluster.disk(host).traps.clear());
        }
        if phase == Phase::Faults && !std::mem::replace(&mut self.harmed, true) {
            self.trap_cut_tails();
        }
        if phase == Phase::Faults && self.next <= now {
            self.harm(stage);
            self.next = now + Duration::from_millis(self.rng.random_range(100..1_500));
        }
        let due: Vec<Host> = self.back.iter().filter(|(_, at)| **at <= now).map(|(s, _)| *s).collect();
        for host in due {
            self.back.remove(&host);
            stage.start(host);
        }
        const LOOK_EVERY: Duration = Duration::from_millis(50);
        let starts = self.back.values().min().copied();
        let harms = (phase == Phase::Faults).then_some(self.next);
        starts.into_iter().chain(harms).chain([now + LOOK_EVERY]).min().expect("never empty")
    }

    fn heal(&mut self, stage: &mut dyn Stage) {
        self.cluster.trace.event(format_args!("all heals"));
        stage.heal();
        for host in self.cluster.hosts() {
            let disk = self.cluster.disk(host);
            disk.traps.clear();
            disk.set_sync_us_max(SYNC_US_MAX);
        }
        self.back.values_mut().for_each(|at| *at = Duration::ZERO);
    }
    fn how(&mut self) -> Crash {
        match self.rng.random_range(0..4) {
            0 => Crash::Process,
            _ => {
                Crash::Power { writes: self.rng.random_range(0..4), submissions: self.rng.random_range(0..4) }
            }
        }
    }
    fn set_trap(&mut self, host: Host, point: Point, spared: u32) {
        let crash = self.how();
        self.cluster.trace.event(format_args!("trap for {host} at {point:?} after {spared}"));
        self.cluster.disk(host).traps.add(Trap { point, spared, crash });
    }
    /// Traps for cells that make their first ranges.
    fn trap_boot(&mut self) {
        for host in self.cluster.hosts() {
            if self.rng.random_range(0..3) == 0 {
                let steps = [Step::CreateRows, Step::CreateRows, Step::Persist, Step::Seed, Step::Vote];
                let among: Vec<Point> =
                    points().into_iter().filter(|(step, _)| steps.contains(step)).collect();
                let point = among[self.rng.random_range(0..among.len())];
                let spared = self.rng.random_range(0..3);
                self.set_trap(host, point, spared);
            }
        }
    }
    /// Logs conflict seldom: wherever it happens, it is taken.
    fn trap_cut_tails(&mut self) {
        for host in self.cluster.hosts() {
            let moment = [Moment::Before, Moment::Written, Moment::Synced][self.rng.random_range(0..3)];
            self.set_trap(host, (Step::CutTail, moment), 0);
        }
    }
    fn next_point(&mut self) -> Point {
        if self.points.is_empty() {
            self.points = points();
            self.points.retain(|(step, _)| !matches!(step, Step::CreateRows | Step::CutTail));
            self.points.shuffle(&mut self.rng);
        }
        self.points.pop().unwrap_or((Step::Append, Moment::Written))
    }

    /// One more bad thing, or a better time.
    fn harm(&mut self, stage: &mut dyn Stage) {
        let cluster = self.cluster.clone();
        let hosts = cluster.hosts();
        let some = hosts[self.rng.random_range(0..hosts.len())];
        match self.rng.random_range(0..20) {
            0..2 => {
                let how = self.how();
                cluster.crash(some, how);
            }
            // Several or all at once, as when the power fails.
            2 => {
                let spared = if self.rng.random_range(0..2) == 0 { Some(some) } else { None };
                for host in hosts.into_iter().filter(|s| Some(*s) != spared) {
                    let how = self.how();
                    cluster.crash(host, how);
                }
            }
            3..9 if cluster.disk(some).traps.len() < TRAPS_MAX => {
                let point = self.next_point();
                let spared = match point.0 {
                    Step::Apply | Step::Append => self.rng.random_range(0..40),
                    _ => 0,
                };
                self.set_trap(some, point, spared);
            }
            9..11 => {
                // A cell is parted from the others, in one direction or both; clients may still reach it.
                let (out, back) = [(true, true), (true, false), (false, true)][self.rng.random_range(0..3)];
                cluster.trace.event(format_args!("{some} is parted, out: {out}, in: {back}"));
                for other in hosts.into_iter().filter(|s| *s != some) {
                    if out {
                        stage.part(some.0, other.0);
                    }
                    if back {
                        stage.part(other.0, some.0);
                    }
                }
                self.harm.partitions += 1;
            }
            11 => {
                let client = FIRST_CLIENT + self.rng.random_range(0..self.clients);
                cluster.trace.event(format_args!("client {client} is parted from {some}"));
                if self.rng.random_range(0..2) == 0 {
                    stage.part(client, some.0);
                } else {
                    stage.part(some.0, client);
                }
                self.harm.partitions += 1;
            }
            12..15 => {
                cluster.trace.event(format_args!("the network heals"));
                stage.heal();
            }
            15..17 => {
                let weather = Weather {
                    delay_max_us: [3_000, 20_000, 100_000][self.rng.random_range(0..3)],
                    lost: [0, 100, 600][self.rng.random_range(0..3)],
                };
                cluster.trace.event(format_args!("{weather:?}"));
                stage.set_weather(weather);
            }
            17 => {
                let us = [SYNC_US_MAX, 200_000, 1_500_000][self.rng.random_range(0..3)];
                cluster.trace.event(format_args!("syncs of {some} take up to {us} us"));
                cluster.disk(some).set_sync_us_max(us);
                self.harm.slow_disks += u32::from(us > SYNC_US_MAX);
            }
            18 if cluster.skewed => {
                cluster.skew(some);
                self.harm.clock_jumps += 1;
            }
            _ => {}
        }
    }
}
