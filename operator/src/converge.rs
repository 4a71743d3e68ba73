//! SQL in the background: when a database's roles, scripts and places of rows are due, and what became of them. A long script or a
//! large table that moves holds up nothing else.

use crate::approval::Approvals;
use crate::backup_sql::{Presence, Session, not_now};
use crate::cells::{self, Order};
use crate::columnar;
use crate::decide::Homes;
use crate::error::{OperatorError, Problem};
use crate::first_restore;
use crate::layout;
use crate::names::Names;
use crate::placed;
use crate::places::{self, Places, Refusals};
use crate::purges::{self, Role};
use crate::residency::{self, Policies};
use crate::secrets::{self, Keys, Login};
use crate::shard_keys::{Pass, ShardKeys};
use crate::sql::{self, Server, SqlProblem, Text};
use crate::steward::Charge;
use crds::{Database, DatabaseSpec, MovePlan, PurgeStatus, ReshardStatus, SuperRegionStatus};
use kube::{Client, ResourceExt};
use parking_lot::Mutex;
use proto::{Dialer, TlsFiles, wire};
use serde_json::json;
use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::JoinHandle;

/// Everything is looked at again after so long, or when the spec or a Secret changes.
const ALL_AGAIN: Duration = Duration::from_secs(600);
/// Where rows live, if the spec says it: what somebody changes in SQL is put back within this time.
const PLACES_AGAIN: Duration = Duration::from_secs(30);
/// The same while a reshard is under way, for its progress and its next step.
const MOVING_AGAIN: Duration = Duration::from_secs(1);
/// For the one question that a reconcile waits for.
const HOMES: Duration = Duration::from_secs(10);

/// What SQL was last brought to, and what goes on, for each database by its uid. Only spares work.
#[derive(Default)]
pub struct Converging(Mutex<HashMap<Option<String>, State>>);

#[derive(Default)]
struct State {
    /// Roles and databases were there once.
    done: bool,
    /// Why applications must not begin yet: a database is to come from a backup, or a new one lacks its placement.
    awaited: Option<String>,
    /// What was last tried to its end, right or refused.
    tried: Option<u64>,
    /// What was found right as a whole, and when.
    right: Option<(u64, Instant)>,
    /// When the places of rows were looked at.
    placed: Option<Instant>,
    problems: Vec<Problem>,
    /// The digest of the spec that `problems` are about.
    problems_for: u64,
    /// For the spec with this digest.
    refusals: (u64, Refusals),
    running: Option<JoinHandle<Result<Outcome, SqlProblem>>>,
    /// What `running` works for.
    running_for: u64,
    /// `running` writes it as it goes, so a later statement that fails hides no reshard.
    moves: Arc<Mutex<Moves>>,
}

/// What the looks have found of changes that move data. `None`: none has got that far.
#[derive(Clone, Debug, Default)]
pub struct Moves {
    pub reshards: Option<Vec<ReshardStatus>>,
    pub super_regions: Option<Vec<SuperRegionStatus>>,
    pub purges: Option<Vec<PurgeStatus>>,
    /// Of the statements that wait for an approval.
    pub plans: Option<Vec<MovePlan>>,
    /// Worth another look soon.
    pub is_moving: bool,
}

/// SQL of a database, for its status.
#[derive(Debug)]
pub struct Sql {
    /// Roles and databases are there and a router answers; `Err`: why not.
    pub serves: Result<(), String>,
    /// Something of the spec was not tried to its end yet.
    pub is_changing: bool,
    /// A look goes on.
    pub is_running: bool,
    /// The problems that SQL has reported are those of an earlier spec.
    pub is_stale: bool,
}

impl Sql {
    /// Worth another look soon.
    pub fn is_busy(&self) -> bool {
        self.serves.is_err() || self.is_changing || self.is_running
    }
}

/// What is to be done, with all that it needs.
struct Work {
    charge: Charge,
    kubernetes: Client,
    names: Names,
    spec: DatabaseSpec,
    tls: Arc<TlsFiles>,
    password: String,
    logins: Vec<Login>,
    texts: Vec<Text>,
    /// Not only the places of rows.
    all: bool,
    /// The Database has been ready before.
    was_ready: bool,
    refusals: Refusals,
    /// The reshards that the status has.
    listed: Vec<ReshardStatus>,
    moves: Arc<Mutex<Moves>>,
}

struct Outcome {
    all: bool,
    problems: Vec<Problem>,
    /// A script has failed, or a database that began from a backup is gone: it is looked at again soon.
    is_incomplete: bool,
    awaited: Option<String>,
    /// Databases wait for cells or for a change that goes on.
    waits: bool,
    refusals: Refusals,
}

impl Work {
    /// Why the Database is not ready for the first time yet. One that has been does not wait for a placement again.
    async fn unplaced(&self, admin: &tokio_postgres::Client) -> Result<Option<String>, SqlProblem> {
        match self.was_ready {
            true => Ok(None),
            false => placed::first_ready_held(admin, &self.spec, &self.texts).await.map_err(not_now),
        }
    }
}

async fn work_or_follow(due: Work) -> Result<Outcome, SqlProblem> {
    let charge = due.charge.clone();
    match charge.converges() {
        true => charge.run(work(due)).await,
        false => follow(due).await,
    }
}

/// Changes nothing, and finds out how far the steward in another cluster has come.
async fn follow(work: Work) -> Result<Outcome, SqlProblem> {
    let server = Server::new(&work.names, &work.tls, &work.password);
    let admin = server.admin().await?;
    let session = Session {
        kubernetes: &work.kubernetes,
        names: &work.names,
        spec: &work.spec,
        server: &server,
        admin: &admin,
        charge: &work.charge,
    };
    for database in &work.spec.databases {
        if session.presence(&database.name).await? != Presence::Open {
            return Err(SqlProblem::Busy(format!(
                "the steward has not opened database {} yet",
                database.name
            )));
        }
    }

    let shard_keys = ShardKeys { server: &server, admin: &admin, spec: &work.spec, listed: &work.listed };
    let (mut places, mut refusals) = (Places::default(), Refusals::new());
    let reshards = shard_keys.keep(Pass::Watch, &mut refusals, &mut places).await?;
    let super_regions = Some(layout::super_regions(&admin).await.map_err(not_now)?);
    let purges = Some(purges::keep(&admin, &work.spec, Role::Follower, &mut places.problems).await?);
    *work.moves.lock() = Moves {
        reshards: Some(reshards),
        super_regions,
        purges,
        plans: Some(Vec::new()),
        is_moving: places.is_moving,
    };

    let awaited = work.unplaced(&admin).await?;
    let done = admin.query(sql::SCRIPTS_DONE, &[]).await.map_err(not_now)?;
    Ok(Outcome {
        all: work.all,
        problems: places.problems,
        is_incomplete: false,
        waits: awaited.is_some() || !work.texts.iter().all(|text| text.has_run(&done)),
        awaited,
        refusals: Refusals::new(),
    })
}

async fn work(mut work: Work) -> Result<Outcome, SqlProblem> {
    let server = Server::new(&work.names, &work.tls, &work.password);
    let admin = server.admin().await?;

    // A database that is to come from a backup is left out of all else until it is open.
    let whole = work.spec.clone();
    let session = Session {
        kubernetes: &work.kubernetes,
        names: &work.names,
        spec: &whole,
        server: &server,
        admin: &admin,
        charge: &work.charge,
    };
    let closed = first_restore::closed(&session).await?;
    work.spec.databases.retain(|d| closed.iter().all(|c| c.name != d.name));
    work.texts.retain(|t| closed.iter().all(|c| c.name != t.database));
    if work.all {
        sql::make_databases(&server, &admin, &work.spec, &work.logins).await?;
    }
    let restores = first_restore::begin(&session, &closed).await?;

    let mut places = Places::new(&work.spec);
    let shard_keys = ShardKeys { server: &server, admin: &admin, spec: &work.spec, listed: &work.listed };
    let reshards = shard_keys.keep(Pass::Steer, &mut work.refusals, &mut places).await?;
    work.moves.lock().reshards = Some(reshards);

    places::place_databases(&admin, &work.spec, &mut work.refusals, &mut places).await?;
    let (mut failed, mut scripts_wait) = (None, false);
    if work.all {
        // Scripts may name regions, and make the tables that come next.
        let mut texts = work.texts.clone();
        texts.retain(|t| !places.waiting.contains(&t.database) && !places.gate.holds(&t.database));
        let held = placed::scripts_held(&admin, &work.spec, &texts, work.was_ready).await.map_err(not_now)?;
        texts.retain(|t| !held.contains_key(&t.database));
        scripts_wait = !held.is_empty();
        // Before that, `Ready` says why.
        if work.was_ready {
            places.problems.extend(held.iter().map(|(database, why)| Problem {
                reason: "ScriptsWait",
                message: format!("the scripts of database {database} wait for its placement: {why}"),
            }));
        }
        failed = sql::run_scripts(&server, &admin, &work.logins, &texts).await?;
    }
    places::place_tables(&server, &admin, &work.spec, &mut work.refusals, &mut places).await?;
    let policies = || residency::policies(&work.kubernetes, &work.names, &work.spec);
    residency::place_by_policy(&server, &admin, policies, &work.spec, &mut work.refusals, &mut places)
        .await?;
    columnar::copy_tables(&server, &admin, &work.spec, &mut work.refusals, &mut places).await?;
    let reshards = shard_keys.keep(Pass::Begin, &mut work.refusals, &mut places).await?;
    let super_regions = Some(layout::super_regions(&admin).await.map_err(not_now)?);
    let purges = Some(purges::keep(&admin, &work.spec, Role::Steward, &mut places.problems).await?);
    *work.moves.lock() = Moves {
        reshards: Some(reshards),
        super_regions,
        purges,
        plans: Some(places.gate.plans),
        is_moving: places.is_moving,
    };
    places.problems.append(&mut places.gate.problems);

    let unplaced = work.unplaced(&admin).await?;
    // The placement may have come to hold since the scripts were left out.
    let is_behind = scripts_wait
        || work.spec.databases.iter().any(|d| places::confines(d) && places.waiting.contains(&d.name));
    let skipped = (is_behind && !work.was_ready).then(|| "a database waits for its placement".to_owned());
    let awaited = restores.awaited.or(unplaced).or(skipped);
    let is_incomplete = failed.is_some() || !closed.is_empty();
    Ok(Outcome {
        all: work.all,
        problems: restores.problems.into_iter().chain(failed).chain(places.problems).collect(),
        is_incomplete,
        waits: !places.waiting.is_empty() || scripts_wait || awaited.is_some(),
        awaited,
        refusals: work.refusals,
    })
}

/// The databases of each region; `None`: SQL does not answer in time.
pub async fn homes(names: &Names, keys: &Keys) -> Homes {
    let asked = async {
        let admin = Server::new(names, &keys.admin, &keys.password).admin().await?;
        places::homes(&admin).await.map_err(|e| SqlProblem::Busy(sql::explain(&e)))
    };
    let late = |_| Err(SqlProblem::Busy(format!("no answer within {} s", HOMES.as_secs())));
    let answer = tokio::time::timeout(HOMES, asked).await.unwrap_or_else(late);
    answer.inspect_err(|error| tracing::info!(%error, "the regions of databases are not known")).ok()
}

impl Converging {
    pub fn forget(&self, uid: &Option<String>) {
        self.0.lock().remove(uid);
    }

    pub fn moves(&self, uid: &Option<String>) -> Moves {
        self.0.lock().get(uid).map(|state| state.moves.lock().clone()).unwrap_or_default()
    }

    /// Sees what became of the last work, and begins what is due. `cells`: how to give them orders; `None`: nobody can be asked now.
    ///
    /// # Errors
    /// Kubernetes or the cells do not answer.
    pub async fn look(
        &self,
        client: &Client,
        database: &Database,
        names: &Names,
        cells: Option<(&Dialer, &[String])>,
        keys: &Keys,
        charge: &Charge,
        problems: &mut Vec<Problem>,
    ) -> Result<Sql, OperatorError> {
        let (spec, uid) = (&database.spec, database.uid());
        let before = self.0.lock().entry(uid.clone()).or_default().serves();
        let served = |why: &str| before.clone().unwrap_or_else(|| Err(why.to_owned()));
        let idle = |serves| Sql { serves, is_changing: false, is_running: false, is_stale: false };
        let logins = match secrets::logins(client, names, spec, &keys.certificates.ca).await {
            Err(OperatorError::Missing { reason, message }) => {
                let answer = served(&message);
                problems.push(Problem { reason, message });
                return Ok(idle(answer));
            }
            other => other?,
        };
        // Without its scripts a database is made all the same.
        let texts = match sql::texts(client, names, spec).await {
            Err(OperatorError::Missing { reason, message }) => {
                problems.push(Problem { reason, message });
                Vec::new()
            }
            other => other?,
        };
        let Some((dialer, addresses)) = cells else {
            return Ok(idle(Err("no router is ready yet".to_owned())));
        };
        let policies = residency::policies(client, names, spec).await?;
        let wanted = digest(spec, keys, charge, &logins, &texts, &policies);
        let ended = {
            let mut all = self.0.lock();
            let state = all.entry(uid.clone()).or_default();
            let (is_changing, is_stale) = (state.tried != Some(wanted), state.problems_for != wanted);
            match state.running.take() {
                Some(task) if task.is_finished() => (task, state.running_for),
                Some(task) => {
                    state.running = Some(task);
                    problems.extend(state.problems.clone());
                    let serves = served("roles and databases are being made");
                    return Ok(Sql { serves, is_changing, is_running: true, is_stale });
                }
                None => {
                    problems.extend(state.problems.clone());
                    let Some(all) = state.due(spec, wanted) else { return Ok(idle(Ok(()))) };
                    if state.refusals.0 != wanted {
                        state.refusals = (wanted, Refusals::new());
                    }
                    let (names, spec, refusals) = (names.clone(), spec.clone(), state.refusals.1.clone());
                    let (tls, password) = (keys.admin.clone(), keys.password.clone());
                    let (kubernetes, charge) = (client.clone(), charge.clone());
                    let task = work_or_follow(Work {
                        charge,
                        kubernetes,
                        names,
                        spec,
                        tls,
                        password,
                        logins,
                        texts,
                        all,
                        was_ready: keys.was_ready,
                        refusals,
                        listed: database
                            .status
                            .as_ref()
                            .map(|status| status.reshards.clone())
                            .unwrap_or_default(),
                        moves: state.moves.clone(),
                    });
                    (state.running, state.running_for) = (Some(tokio::spawn(task)), wanted);
                    let serves = served("roles and databases are being made");
                    return Ok(Sql { serves, is_changing, is_running: true, is_stale });
                }
            }
        };
        let (task, hash) = ended;
        let outcome = task.await.unwrap_or_else(|e| Err(SqlProblem::Busy(e.to_string())));
        if charge.converges() && matches!(outcome, Err(SqlProblem::PasswordRefused)) {
            let request =
                wire::SetPasswordRequest { role: secrets::ROLE.to_owned(), password: keys.password.clone() };
            cells::order(dialer, addresses, &Order::SetPassword(request)).await?;
            tracing::info!(database = names.database, "the operator has a new password");
        }
        let mut all = self.0.lock();
        let state = all.entry(uid).or_default();
        let serves = state.take(hash, outcome)?;
        problems.extend(state.problems.clone());
        let (is_changing, is_stale) = (state.tried != Some(wanted), state.problems_for != wanted);
        Ok(Sql { serves, is_changing, is_running: false, is_stale })
    }
}

impl State {
    /// Whether SQL is served, by the last look that came to its end; `None`: none has.
    fn serves(&self) -> Option<Result<(), String>> {
        self.done.then(|| self.awaited.clone().map_or(Ok(()), Err))
    }

    /// Whether to look at everything (true) or at the places of rows alone; `None`: nothing is due.
    fn due(&self, spec: &DatabaseSpec, wanted: u64) -> Option<bool> {
        let is_right = self.right.is_some_and(|(hash, at)| hash == wanted && at.elapsed() < ALL_AGAIN);
        let moves = self.moves.lock();
        // A manifest that was taken back may say nothing of a reshard that is still open.
        let is_kept = places::are_said(spec)
            || purges::are_wanted(spec)
            || moves.reshards.as_ref().is_some_and(|all| !all.is_empty());
        let again = if moves.is_moving { MOVING_AGAIN } else { PLACES_AGAIN };
        let is_placed = !is_kept || self.placed.is_some_and(|at| at.elapsed() < again);
        match (is_right, is_placed) {
            (false, _) => Some(true),
            (true, false) => Some(false),
            (true, true) => None,
        }
    }
    /// Keeps what came of a look for the spec with digest `hash`; says whether SQL is served.
    fn take(
        &mut self,
        hash: u64,
        outcome: Result<Outcome, SqlProblem>,
    ) -> Result<Result<(), String>, OperatorError> {
        let before = self.serves();
        let served = |why: String| before.clone().unwrap_or(Err(why));
        let outcome = match outcome {
            Ok(outcome) => outcome,
            Err(SqlProblem::NotServing(why)) => return Ok(Err(why)),
            Err(SqlProblem::Busy(why)) => {
                tracing::info!(why, "SQL is looked at again soon");
                return Ok(served(why));
            }
            Err(SqlProblem::PasswordRefused) => {
                return Ok(served("the operator logs in anew".to_owned()));
            }
            Err(SqlProblem::Refused { reason, message }) => {
                self.tried = Some(hash);
                self.right = None;
                self.problems_for = hash;
                self.problems = vec![Problem { reason, message: message.clone() }];
                return Ok(served(message));
            }
            Err(SqlProblem::Operator(error)) => return Err(error),
        };
        self.done = true;
        self.awaited = outcome.awaited;
        self.refusals = (hash, outcome.refusals);
        (self.problems, self.problems_for) = (outcome.problems, hash);
        self.placed = Some(Instant::now());
        if outcome.waits {
            // What was right may not be: scripts wait too.
            (self.tried, self.right) = (None, None);
        } else if outcome.all {
            self.tried = Some(hash);
            self.right = (!outcome.is_incomplete).then(|| (hash, Instant::now()));
        }
        Ok(self.serves().unwrap_or(Ok(())))
    }
}

/// Changes whenever there may be something to do.
fn digest(
    spec: &DatabaseSpec,
    keys: &Keys,
    charge: &Charge,
    logins: &[Login],
    texts: &[Text],
    policies: &Policies,
) -> u64 {
    let mut hasher = DefaultHasher::new();
    (charge.converges(), Approvals::of(spec)).hash(&mut hasher);
    for login in logins {
        (&login.role, &login.password).hash(&mut hasher);
    }
    for region in &spec.regions {
        (&region.name, region.cells).hash(&mut hasher);
    }
    (texts, json!(spec.databases).to_string(), &keys.password, policies).hash(&mut hasher);
    hasher.finish()
}
