//! The story of one seed: clients write, change the schema, steer jobs and check tables under faults; then all heals and is judged.

use crate::changer::Changer;
use crate::client::Client;
use crate::script::{Script, TABLES};
use crate::verdict;
use crate::world::{ONE_REGION, ROUTERS, THREE_REGIONS, Tuning, World, simulate, think};
use crate::writer::Writer;
use catalog::{ClusterVersion, reserved};
use futures::FutureExt;
use futures::future::{LocalBoxFuture, join_all};
use prost::Message;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use sim::{conductor::Phase, story::Failure, tally::Counts, trace::Events};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

const FAULTS_FOR: Duration = Duration::from_secs(30);
/// How long a healthy cluster may take to finish statements and jobs.
const PATIENCE: Duration = Duration::from_secs(90);
const LOOK_EVERY: Duration = Duration::from_secs(1);
const CHANGERS: u32 = 2;

/// Which sections of `changes.txt` a seed uses. Some begin at an earlier version of the cluster.
const THEMES: [(&str, ClusterVersion); 5] = [
    ("restricted", ClusterVersion::CURRENT),
    ("plain", ClusterVersion::CURRENT),
    ("regions", ClusterVersion::CURRENT),
    ("plain", ClusterVersion::V0_8),
    ("upgrade", ClusterVersion::V0_3),
];

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Victims {
    Nobody,
    Routers,
    Cells,
    All,
}

pub struct Plot {
    pub seed: u64,
    pub theme: &'static str,
    pub begins_at: ClusterVersion,
    pub victims: Victims,
    pub script: Script,
    pub planted: Option<crate::seams::Tamper>,
}

pub struct Report {
    pub trace: Events,
    pub counts: Counts,
}

impl Plot {
    /// Twenty seeds in a row pair each theme with each kind of victim.
    pub fn of(seed: u64) -> Plot {
        let (theme, begins_at) = THEMES[seed as usize % THEMES.len()];
        let victims = [Victims::All, Victims::Routers, Victims::Nobody, Victims::Cells][seed as usize % 4];
        let mut script = Script::of(theme);
        if theme == "upgrade" {
            // Until the upgrade is finished, jobs run after the commit, so a block is not atomic.
            script.block.clear();
        }
        Plot { seed, theme, begins_at, victims, script, planted: None }
    }

    pub fn run(self) -> Result<Report, Failure> {
        let regions =
            if ["regions", "restricted"].contains(&self.theme) { THREE_REGIONS } else { ONE_REGION };
        simulate(self.seed, regions, move |world| Box::pin(async move { self.tell(world).await }))
    }

    async fn tell(&self, world: &World) -> Result<Report, Failure> {
        let mut rng = StdRng::seed_from_u64(!self.seed);
        let mut fork = || StdRng::seed_from_u64(rng.random());
        self.set_up(world).await;

        let mut changers: Vec<Changer> =
            (1..=CHANGERS).map(|n| Changer::new(n, self.script.clone())).collect();
        let mut writers: Vec<Writer> = (1..=ROUTERS as u32).map(|n| Writer::new(CHANGERS + n)).collect();
        let committing = changers[0].committing.clone();
        let mut roles: Vec<Role<'_>> = writers.iter_mut().map(Role::Writer).collect();
        roles.extend(changers.iter_mut().map(Role::Changer).chain([Role::Operator, Role::Checker]));
        let mut actors: Vec<LocalBoxFuture<'_, ()>> = (self.seed..)
            .zip(roles)
            .map(|(n, role)| {
                // The last router's region may be outside the border, where CHECK TABLE cannot compare the keys of regions.
                let routers = if matches!(role, Role::Checker) { ROUTERS - 1 } else { ROUTERS };
                role.play(world, n % routers, fork()).boxed_local()
            })
            .collect();
        actors.push(self.do_harm(world, &committing, fork()).boxed_local());
        if self.begins_at < ClusterVersion::CURRENT {
            actors.push(finish_upgrade(world, fork()).boxed_local());
        }

        if timeout(FAULTS_FOR + PATIENCE, join_all(actors)).await.is_err() {
            return Err(Failure::Stuck(format!(
                "a statement does not end; {:?}",
                verdict::unfinished(world).await
            )));
        }
        come_to_rest(world).await?;
        judge(world, &changers, &writers).await.map_err(Failure::Wrong)?;

        verdict::count_jobs(world).await;
        Ok(Report { trace: world.cluster.trace.take(), counts: world.cluster.tally.counts() })
    }

    async fn set_up(&self, world: &World) {
        if self.begins_at < ClusterVersion::CURRENT {
            let old = self.begins_at.descriptor().encode_to_vec();
            world.db.put(reserved::descriptor_key(reserved::CLUSTER_ID), old).await.unwrap();
        }
        *world.tuning.lock() =
            Tuning { options: Some(scale_down), tamper: self.planted, ..Default::default() };
        world.start_routers();

        let client = world.connect(0, "setup").await;
        for sql in &self.script.setup {
            client.lines(sql).await;
        }

        // With several ranges, commits of rows and of descriptors need intents.
        if self.seed.is_multiple_of(3) {
            let (id, table) = world.tables().await.pop().unwrap();
            let rows = kv::key::index_span(table.primary.domiciles()[0], id, table.primary.id + 1);
            for key in [rows.start, reserved::descriptor_key(id)] {
                let split = kv::Request::AdminSplit(kv::request::AdminSplit { key });
                world.cluster.tally.count(if world.db.send(vec![split], 0).await.is_ok() {
                    "splits"
                } else {
                    "refused splits"
                });
            }
        }
    }

    /// Races are in the few milliseconds of a commit, so most harm to routers is aimed at those of the first changer.
    async fn do_harm(&self, world: &World, committing: &tokio::sync::Notify, mut rng: StdRng) {
        let until = Instant::now() + FAULTS_FOR;
        while Instant::now() < until && world.cluster.failure().is_none() {
            think(&mut rng, 4_000).await;
            if matches!(self.victims, Victims::Cells | Victims::All) {
                world.act.set(Phase::Faults);
            }
            if matches!(self.victims, Victims::Routers | Victims::All) {
                let _ = timeout(2 * LOOK_EVERY, committing.notified()).await;
                let ms_max = if rng.random() { 20 } else { 200 };
                think(&mut rng, ms_max).await;
                let victim = if rng.random() { self.seed % ROUTERS } else { rng.random_range(0..ROUTERS) };
                world.harm_router(victim, &mut rng).await;
            }
        }
        world.act.set(Phase::Peace);
    }
}

/// Makes a few dozen rows a big table, except at one router.
pub fn scale_down(router: u64, options: &mut schema::CatalogOptions) {
    (options.page_rows, options.cell_page_rows, options.erase_after) = (4, 4, Duration::from_secs(5));
    if router > 0 {
        options.small_table_rows_max = 0;
    }
}

async fn finish_upgrade(world: &World, mut rng: StdRng) {
    think(&mut rng, FAULTS_FOR.as_millis() as u64).await;
    world.cluster.trace.event(format_args!("the upgrade is to be finished"));
    while schema::raise_cluster_version(&world.db).await.is_err() {
        sleep(LOOK_EVERY).await;
    }
    world.cluster.trace.event(format_args!("the upgrade is finished"));
}

enum Role<'a> {
    Writer(&'a mut Writer),
    Changer(&'a mut Changer),
    Operator,
    /// A damaged index may be dropped before the end.
    Checker,
}

impl Role<'_> {
    async fn play(mut self, world: &World, router: u64, mut rng: StdRng) {
        let (name, pause_ms_max) = match self {
            Role::Writer(_) => ("writer", 300),
            Role::Changer(_) => ("changer", 600),
            Role::Operator => ("operator", 2_000),
            Role::Checker => ("checker", 1_000),
        };

        let mut client = world.connect(router, name).await;
        while world.act.phase() != Phase::Peace {
            think(&mut rng, pause_ms_max).await;
            if client.is_closed() {
                client = world.connect(router, name).await;
            }
            match &mut self {
                Role::Writer(writer) => writer.step(world, &client, &mut rng).await,
                Role::Changer(changer) => changer.step(world, &client, &mut rng).await,
                Role::Operator => steer_jobs(world, &client, &mut rng).await,
                Role::Checker => {
                    let problems = client.problems(&TABLES.join(", ")).await.unwrap_or_default();
                    problems.iter().for_each(|problem| world.cluster.fail(format!("CHECK TABLE: {problem}")));
                }
            }
        }

        if matches!(self, Role::Operator) {
            steer_jobs(world, &world.connect(router, name).await, &mut rng).await;
        }
    }
}

/// Resumes the paused jobs. Until the healing it also pauses and cancels some.
pub async fn steer_jobs(world: &World, client: &Client, rng: &mut StdRng) {
    for job in client.run("SHOW JOBS").await.unwrap_or_default() {
        let verb = match (job.get("status"), rng.random_range(0..6)) {
            (Some("running" | "paused"), 0) if world.act.phase() != Phase::Peace => "CANCEL",
            (Some("running"), 1..3) if world.act.phase() != Phase::Peace => "PAUSE",
            (Some("paused" | "pause-requested"), _) => "RESUME",
            _ => continue,
        };
        if client.run(&format!("{verb} JOB {}", job.get("job_id").unwrap())).await.is_ok() {
            world.cluster.tally.count(verb);
        }
    }
}

async fn come_to_rest(world: &World) -> Result<(), Failure> {
    let (until, client) = (Instant::now() + PATIENCE, world.connect(0, "judge").await);
    loop {
        let unfinished = verdict::unfinished(world).await;
        if unfinished.is_empty() {
            return Ok(());
        }
        if Instant::now() > until {
            return Err(Failure::Stuck(unfinished.join("; ")));
        }
        steer_jobs(world, &client, &mut StdRng::seed_from_u64(0)).await;
        // Whoever cancels the rebuild of a deferrable key must do it by hand.
        let has_old_key = unfinished.iter().any(|what| what.ends_with(verdict::OLD_KEY));
        if has_old_key && verdict::has_cancelled_rebuild(world).await {
            drop(client.run("REINDEX INDEX t1_n_key").await);
        }
        sleep(LOOK_EVERY).await;
    }
}

async fn judge(world: &World, changers: &[Changer], writers: &[Writer]) -> Result<(), String> {
    // Every router must have caught up with the catalog.
    for (number, writer) in (0..).zip(writers.iter().chain(changers.iter().map(|changer| &changer.writer))) {
        let client = world.connect(number % ROUTERS, "judge").await;
        let until = Instant::now() + PATIENCE;
        while let Err(error) = writer.verify_all(world, &client).await {
            if Instant::now() > until {
                return Err(format!("rows cannot be read: {error:?}"));
            }
            sleep(LOOK_EVERY).await;
        }
    }

    let client = world.connect(0, "judge").await;
    let mut names: BTreeSet<String> =
        client.lines("SELECT id FROM receipts WHERE id > 0").await.into_iter().collect();
    let mut problems = schema::check_catalog(&world.db).await.unwrap();
    for (_, table) in world.tables().await.iter().filter(|(_, table)| !table.name.starts_with("temp")) {
        names.extend(verdict::names(table));
        problems
            .extend(client.problems(&table.name).await.unwrap().iter().map(|p| format!("CHECK TABLE: {p}")));
    }

    problems.extend(changers.iter().filter_map(|changer| changer.judge(&names).err()));
    if problems.is_empty() { Ok(()) } else { Err(problems.join("; ")) }
}
