//! SQL in the background: when a database's roles, scripts and places of rows are due, and what became of them. A long script or a
//! large table that moves holds up nothing else.

use crate::cells::{self, Order};
use crate::decide::Homes;
use crate::error::{OperatorError, Problem};
use crate::names::Names;
use crate::places::{self, Refusals};
use crate::residency::{self, Policies};
use crate::secrets::{self, Keys, Login};
use crate::sql::{self, Server, SqlProblem, Text};
use crds::{Database, DatabaseSpec};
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
/// For the one question that a reconcile waits for.
const HOMES: Duration = Duration::from_secs(10);

/// What SQL was last brought to, and what goes on, for each database by its uid. Only spares work.
#[derive(Default)]
pub struct Converging(Mutex<HashMap<Option<String>, State>>);

#[derive(Default)]
struct State {
    /// Roles and databases were there once.
    done: bool,
    /// What was last tried to its end, right or refused.
    tried: Option<u64>,
    /// What was found right as a whole, and when.
    right: Option<(u64, Instant)>,
    /// When the places of rows were looked at.
    placed: Option<Instant>,
    problems: Vec<Problem>,
    /// For the spec with this digest.
    refusals: (u64, Refusals),
    running: Option<JoinHandle<Result<Outcome, SqlProblem>>>,
    /// What `running` works for.
    running_for: u64,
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
}

impl Sql {
    /// Worth another look soon.
    pub fn is_busy(&self) -> bool {
        self.serves.is_err() || self.is_changing || self.is_running
    }
}

/// What is to be done, with all that it needs.
struct Work {
    kubernetes: Client,
    names: Names,
    spec: DatabaseSpec,
    tls: Arc<TlsFiles>,
    password: String,
    logins: Vec<Login>,
    texts: Vec<Text>,
    /// Not only the places of rows.
    all: bool,
    refusals: Refusals,
}

struct Outcome {
    all: bool,
    problems: Vec<Problem>,
    /// A script has failed: it is tried again soon.
    script_failed: bool,
    /// Databases wait for cells or for a change that goes on.
    waits: bool,
    refusals: Refusals,
}

async fn work(mut work: Work) -> Result<Outcome, SqlProblem> {
    let server = Server::new(&work.names, &work.tls, &work.password);
    let admin = server.admin().await?;
    if work.all {
        sql::make_databases(&server, &admin, &work.spec, &work.logins).await?;
    }
    let mut places = places::place_databases(&admin, &work.spec, &mut work.refusals).await?;
    let mut failed = None;
    if work.all {
        // Scripts may name regions, and make the tables that come next.
        work.texts.retain(|t| !places.waiting.contains(&t.database));
        failed = sql::run_scripts(&server, &admin, &work.logins, &work.texts).await?;
    }
    places::place_tables(&server, &admin, &work.spec, &mut work.refusals, &mut places).await?;
    residency::place_by_policy(
        &server,
        &admin,
        &work.kubernetes,
        &work.names,
        &work.spec,
        &mut work.refusals,
        &mut places,
    )
    .await?;
    let script_failed = failed.is_some();
    Ok(Outcome {
        all: work.all,
        problems: failed.into_iter().chain(places.problems).collect(),
        script_failed,
        waits: !places.waiting.is_empty(),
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
        problems: &mut Vec<Problem>,
    ) -> Result<Sql, OperatorError> {
        let (spec, uid) = (&database.spec, database.uid());
        let was_done = self.0.lock().entry(uid.clone()).or_default().done;
        let served = |why: &str| if was_done { Ok(()) } else { Err(why.to_owned()) };
        let idle = |serves| Sql { serves, is_changing: false, is_running: false };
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
        let wanted = digest(spec, keys, &logins, &texts, &policies);
        let ended = {
            let mut all = self.0.lock();
            let state = all.entry(uid.clone()).or_default();
            let is_changing = state.tried != Some(wanted);
            match state.running.take() {
                Some(task) if task.is_finished() => (task, state.running_for),
                Some(task) => {
                    state.running = Some(task);
                    problems.extend(state.problems.clone());
                    let serves = served("roles and databases are being made");
                    return Ok(Sql { serves, is_changing, is_running: true });
                }
                None => {
                    problems.extend(state.problems.clone());
                    let Some(all) = state.due(spec, wanted) else { return Ok(idle(Ok(()))) };
                    if state.refusals.0 != wanted {
                        state.refusals = (wanted, Refusals::new());
                    }
                    let (names, spec, refusals) = (names.clone(), spec.clone(), state.refusals.1.clone());
                    let (tls, password) = (keys.admin.clone(), keys.password.clone());
                    let kubernetes = client.clone();
                    let task =
                        work(Work { kubernetes, names, spec, tls, password, logins, texts, all, refusals });
                    (state.running, state.running_for) = (Some(tokio::spawn(task)), wanted);
                    let serves = served("roles and databases are being made");
                    return Ok(Sql { serves, is_changing, is_running: true });
                }
            }
        };
        let (task, hash) = ended;
        let outcome = task.await.unwrap_or_else(|e| Err(SqlProblem::Busy(e.to_string())));
        if let Err(SqlProblem::PasswordRefused) = outcome {
            let request =
                wire::SetPasswordRequest { role: secrets::ROLE.to_owned(), password: keys.password.clone() };
            cells::order(dialer, addresses, &Order::SetPassword(request)).await?;
            tracing::info!(database = names.database, "the operator has a new password");
        }
        let mut all = self.0.lock();
        let state = all.entry(uid).or_default();
        let serves = state.take(hash, outcome)?;
        problems.extend(state.problems.clone());
        Ok(Sql { serves, is_changing: state.tried != Some(wanted), is_running: false })
    }
}

impl State {
    /// Whether to look at everything (true) or at the places of rows alone; `None`: nothing is due.
    fn due(&self, spec: &DatabaseSpec, wanted: u64) -> Option<bool> {
        let is_right = self.right.is_some_and(|(hash, at)| hash == wanted && at.elapsed() < ALL_AGAIN);
        let is_placed = !places::are_said(spec) || self.placed.is_some_and(|at| at.elapsed() < PLACES_AGAIN);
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
        let served = |done: bool, why: String| if done { Ok(()) } else { Err(why) };
        let outcome = match outcome {
            Ok(outcome) => outcome,
            Err(SqlProblem::NotServing(why)) => return Ok(Err(why)),
            Err(SqlProblem::Busy(why)) => {
                tracing::info!(why, "SQL is looked at again soon");
                return Ok(served(self.done, why));
            }
            Err(SqlProblem::PasswordRefused) => {
                return Ok(served(self.done, "the operator logs in anew".to_owned()));
            }
            Err(SqlProblem::Refused { reason, message }) => {
                self.tried = Some(hash);
                self.right = None;
                self.problems = vec![Problem { reason, message: message.clone() }];
                return Ok(served(self.done, message));
            }
            Err(SqlProblem::Operator(error)) => return Err(error),
        };
        self.done = true;
        self.refusals = (hash, outcome.refusals);
        self.problems = outcome.problems;
        self.placed = Some(Instant::now());
        if outcome.waits {
            // What was right may not be: scripts wait too.
            (self.tried, self.right) = (None, None);
        } else if outcome.all {
            self.tried = Some(hash);
            self.right = (!outcome.script_failed).then(|| (hash, Instant::now()));
        }
        Ok(Ok(()))
    }
}

/// Changes whenever there may be something to do.
fn digest(spec: &DatabaseSpec, keys: &Keys, logins: &[Login], texts: &[Text], policies: &Policies) -> u64 {
    let mut hasher = DefaultHasher::new();
    for login in logins {
        (&login.role, &login.password).hash(&mut hasher);
    }
    for region in &spec.regions {
        (&region.name, region.cells).hash(&mut hasher);
    }
    (texts, json!(spec.databases).to_string(), &keys.password, policies).hash(&mut hasher);
    hasher.finish()
}
