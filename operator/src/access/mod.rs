//! `spec.access` and DatabaseRoles: who may log in, and with which privileges.
//!
//! ```text
//! declaration   the record in the catalog of what a resource has declared for a role
//! catalog       the roles as SQL has them
//! role          the statements for a role's attributes, memberships and settings      (pure)
//! editor        runs them, with the declaration
//! passwords     tests whether a role has its password
//! grants        the statements for its privileges in one database
//! grantor       runs those
//! rules         the statements for rules, maps, token providers and clients' CAs
//! sessions      ends the sessions whose log-in was removed
//! token_keys    this Kubernetes cluster's keys for ServiceAccounts' tokens
//! credentials   a role's Secret
//! report        a role's status
//! pass          one pass over all of these
//! ```
//! All roles share one text of rules, so one pass handles a whole Database. It runs in the background, apart from `converge`, so that a
//! long script delays no revocation. A pass compares first, and writes only differences. There is no finalizer: a declaration whose
//! resource is gone tells the next pass what to undo.

mod declaration;
mod catalog;
mod role;
mod editor;
mod passwords;
mod grants;
mod grantor;
mod rules;
mod sessions;
mod token_keys;
mod credentials;
mod report;
mod pass;

pub use report::{status as role_status, write as write_role_status};
pub use token_keys::copy as copy_token_keys;

use crate::error::Problem;
use crate::names::Names;
use crate::observe::TokenKeys;
use crate::secrets::Keys;
use crate::sql::SqlProblem;
use crate::steward::Charge;
use crds::{Access, CONDITION_READY, Database, DatabaseRole};
use kube::{Api, Client, ResourceExt, api::ListParams, runtime::events::Recorder};
use parking_lot::Mutex;
use pass::{Outcome, Pass};
use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::{Duration, Instant};
use tokio::task::JoinHandle;

/// A reconciliation waits this long for a pass, which then continues without it.
const PATIENCE: Duration = Duration::from_secs(3);
/// While a role or the rules are not as their spec says.
const PENDING_AGAIN: Duration = Duration::from_secs(10);
/// Changes that somebody makes in SQL or in a Secret are noticed after this time.
const DRIFT_AGAIN: Duration = Duration::from_secs(30);
/// While neither the manifests nor the catalog declare anything.
const UNUSED_AGAIN: Duration = Duration::from_secs(600);

/// The DatabaseRoles of a Database that are not being deleted, the oldest first.
///
/// # Errors
/// Kubernetes does not answer.
pub async fn roles_of(client: &Client, names: &Names) -> kube::Result<Vec<DatabaseRole>> {
    let api = Api::<DatabaseRole>::namespaced(client.clone(), &names.namespace);
    let mut roles = match api.list(&ListParams::default()).await {
        // The definition may come later than the operator.
        Err(kube::Error::Api(status)) if status.is_not_found() => Vec::new(),
        other => other?.items,
    };
    roles.retain(|role| {
        role.spec.database_ref == names.database && role.metadata.deletion_timestamp.is_none()
    });
    roles.sort_by_key(|role| (role.creation_timestamp(), role.name_any()));
    Ok(roles)
}

pub fn needs_token_keys(roles: &[DatabaseRole]) -> bool {
    roles.iter().any(|role| role.spec.service_accounts.is_some())
}

pub struct Request<'a> {
    pub kubernetes: &'a Client,
    pub recorder: &'a Recorder,
    pub database: &'a Database,
    pub roles: Vec<DatabaseRole>,
    /// `None` while no router is ready.
    pub keys: Option<&'a Keys>,
    pub charge: &'a Charge,
    pub token_keys: TokenKeys,
}

impl Request<'_> {
    /// Changes whenever a pass may have something to do at once. Grants can be made when the Database has become ready.
    fn digest(&self) -> u64 {
        let mut conditions = self.database.status.iter().flat_map(|status| &status.conditions);
        let is_ready = conditions.any(|it| it.type_ == CONDITION_READY && it.status == "True");

        let mut hasher = DefaultHasher::new();
        (self.database.metadata.generation, is_ready, self.charge.converges(), self.token_keys)
            .hash(&mut hasher);
        for role in &self.roles {
            (role.uid(), role.metadata.generation).hash(&mut hasher);
        }
        hasher.finish()
    }
}

/// The state of `spec.access`, for the Database's status. DatabaseRoles have a status of their own.
pub struct AccessState {
    pub problems: Vec<Problem>,
    pub is_in_force: bool,
    /// It has yet to be applied or refused.
    pub is_changing: bool,
    /// A pass is running or due, so the next reconciliation should come soon.
    pub is_busy: bool,
}

/// The passes of each Database, by its uid. Losing them only costs a pass.
#[derive(Default)]
pub struct AccessPasses(Mutex<HashMap<Option<String>, Passes>>);

#[derive(Default)]
struct Passes {
    running: Option<(Subject, JoinHandle<Result<Outcome, SqlProblem>>)>,
    last: Option<(Subject, Outcome, Instant)>,
}

/// The state of the manifests for which a pass was started.
struct Subject {
    digest: u64,
    access: Option<Access>,
}

impl AccessPasses {
    pub fn forget(&self, database: &Database) {
        if let Some((_, task)) = self.0.lock().remove(&database.uid()).and_then(|passes| passes.running) {
            task.abort();
        }
    }

    /// Starts a pass if one is due, and waits a moment for it.
    pub async fn look(&self, request: Request<'_>) -> AccessState {
        let (database, digest) = (request.database, request.digest());
        let mut passes = self.0.lock().remove(&database.uid()).unwrap_or_default();
        passes.start_if_due(request);
        passes.collect().await;

        let state = passes.state(database.spec.access.as_ref(), digest);
        self.0.lock().insert(database.uid(), passes);
        state
    }
}

impl Passes {
    fn start_if_due(&mut self, request: Request<'_>) {
        let digest = request.digest();
        let is_due = self.last.as_ref().is_none_or(|(subject, outcome, ended)| {
            let pause = match (outcome.is_pending, outcome.is_used) {
                (true, _) => PENDING_AGAIN,
                (false, true) => DRIFT_AGAIN,
                (false, false) => UNUSED_AGAIN,
            };
            subject.digest != digest || ended.elapsed() >= pause
        });
        let Some(keys) = request.keys.filter(|_| is_due && self.running.is_none()) else { return };

        let pass = Pass {
            kubernetes: request.kubernetes.clone(),
            recorder: request.recorder.clone(),
            names: Names::of(request.database),
            spec: request.database.spec.clone(),
            roles: request.roles,
            tls: keys.admin.clone(),
            password: keys.password.clone(),
            server_ca: keys.certificates.ca.clone(),
            charge: request.charge.clone(),
            token_keys: request.token_keys,
        };
        let verified = self.last.as_ref().map(|(_, outcome, _)| outcome.verified.clone()).unwrap_or_default();
        let subject = Subject { digest, access: pass.spec.access.clone() };
        self.running = Some((subject, tokio::spawn(pass.run(verified))));
    }

    async fn collect(&mut self) {
        let Some((subject, mut task)) = self.running.take() else { return };
        match tokio::time::timeout(PATIENCE, &mut task).await {
            Err(_) => self.running = Some((subject, task)),
            Ok(Ok(Ok(outcome))) => self.last = Some((subject, outcome, Instant::now())),
            Ok(Ok(Err(error))) => tracing::info!(%error, "roles and rules are applied later"),
            Ok(Err(error)) => tracing::warn!(%error, "a pass over roles and rules has ended abnormally"),
        }
    }

    fn state(&self, access: Option<&Access>, digest: u64) -> AccessState {
        let current = self.last.as_ref().filter(|(subject, ..)| subject.access.as_ref() == access);
        let problems = current.map(|(_, outcome, _)| outcome.problems.clone()).unwrap_or_default();
        let is_in_force = access.is_none() || current.is_some_and(|(_, outcome, _)| outcome.is_in_force);
        let is_busy =
            self.running.is_some() || self.last.as_ref().is_none_or(|(subject, ..)| subject.digest != digest);
        AccessState { is_in_force, is_busy, is_changing: !is_in_force && problems.is_empty(), problems }
    }
}
