//! One pass over a Database's roles and rules.
//!
//! Log-ins are removed before anything is added, and the rules follow the roles before any grant can hold them up. The failure of one
//! role affects no other. In a cluster that is not the steward, the same pass only compares.

use super::catalog::{self, Roles, problem};
use super::credentials::Credentials;
use super::declaration::{Declaration, Login};
use super::editor::{Editor, STATEMENT_TIMEOUT, STEWARD_AWAITED};
use super::grantor::Grantor;
use super::passwords::Verified;
use super::report::{self, BUSY};
use super::role;
use super::rules::{PasswordRules, Rules};
use super::sessions;
use crate::error::{OperatorError, Problem};
use crate::events::{event, publish};
use crate::health::is_failure;
use crate::names::{Names, role_name};
use crate::observe::TokenKeys;
use crate::sql::{Server, SqlProblem, quoted};
use crate::steward::Charge;
use crds::{DatabaseRole, DatabaseSpec, ReclaimPolicy};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::runtime::events::{EventType, Recorder};
use kube::{Resource, ResourceExt};
use proto::TlsFiles;
use std::sync::Arc;
use std::time::Duration;

const PASS_MAX: Duration = Duration::from_secs(600);

pub struct Pass {
    pub kubernetes: kube::Client,
    pub recorder: Recorder,
    pub names: Names,
    pub spec: DatabaseSpec,
    pub roles: Vec<DatabaseRole>,
    pub tls: Arc<TlsFiles>,
    pub password: String,
    pub server_ca: String,
    pub charge: Charge,
    pub token_keys: TokenKeys,
}

#[derive(Default)]
pub struct Outcome {
    /// For the Database's status.
    pub problems: Vec<Problem>,
    /// The rules are those of `spec.access`.
    pub is_in_force: bool,
    /// Something is not as its spec says.
    pub is_pending: bool,
    /// There is something to keep from drifting.
    pub is_used: bool,
    pub verified: Verified,
}

/// For each DatabaseRole, the message of its condition `Ready`, or its problem.
type Verdicts = Vec<Result<String, Problem>>;

impl Pass {
    /// # Errors
    /// SQL or Kubernetes does not answer.
    pub async fn run(self, verified: Verified) -> Result<Outcome, SqlProblem> {
        let late = |_| Err(SqlProblem::Busy(format!("it took more than {} s", PASS_MAX.as_secs())));
        let work = tokio::time::timeout(PASS_MAX, self.charge.run(self.work(verified)));
        let (mut outcome, verdicts) = work.await.unwrap_or_else(late)?;
        outcome.is_used = self.spec.access.is_some() || !self.roles.is_empty();
        outcome.is_pending |= verdicts.iter().any(Result::is_err) || !outcome.problems.is_empty();

        for (role, verdict) in self.roles.iter().zip(verdicts) {
            let failure = verdict.as_ref().err().filter(|problem| is_failure(problem.reason));
            let warning = failure.map(|problem| event(EventType::Warning, problem.reason, &problem.message));
            let status = report::status(role, verdict, &Time(Timestamp::now()));
            if report::write(&self.kubernetes, role, &status).await.map_err(OperatorError::from)? {
                publish(&self.recorder, &role.object_ref(&()), warning).await;
            }
        }
        Ok(outcome)
    }

    async fn work(&self, verified: Verified) -> Result<(Outcome, Verdicts), SqlProblem> {
        let server = Server::new(&self.names, &self.tls, &self.password);
        let admin = server.admin().await?;
        admin.batch_execute(STATEMENT_TIMEOUT).await.map_err(problem)?;
        let Some(roles) = Roles::read(&admin).await.map_err(problem)? else {
            let message =
                "spec.access and DatabaseRoles need release 0.10: upgrade the Database's image".to_owned();
            let old = Problem { reason: "AccessWaits", message };
            let problems = self.spec.access.iter().map(|_| old.clone()).collect();
            return Ok((Outcome { problems, ..Default::default() }, vec![Err(old); self.roles.len()]));
        };

        let credentials = Credentials {
            client: &self.kubernetes,
            names: &self.names,
            spec: &self.spec,
            server_ca: &self.server_ca,
        };
        let outcome = Outcome { verified, ..Default::default() };
        let editor = Editor { admin, roles, charge: &self.charge, database: &self.names.database };
        let grantor = Grantor::new(&server, &self.roles);
        Work { pass: self, server: &server, credentials, editor, grantor, outcome }.run().await
    }
}

struct Work<'a> {
    pass: &'a Pass,
    server: &'a Server<'a>,
    credentials: Credentials<'a>,
    editor: Editor<'a>,
    grantor: Grantor<'a>,
    outcome: Outcome,
}

impl Work<'_> {
    async fn run(mut self) -> Result<(Outcome, Verdicts), SqlProblem> {
        let resources = &self.pass.roles;
        let orphans = self.orphans();
        for name in &orphans {
            let retired = self.retire(name).await;
            self.note(
                retired,
                "RoleNotRemoved",
                &format!("the DatabaseRole of role {name} is gone, but its log-in stays"),
            );
        }

        let mut steps = Vec::new();
        for resource in resources {
            steps.push(self.create(resource).await.map_err(describe));
        }
        for (resource, step) in resources.iter().zip(&mut steps).filter(|(_, step)| step.is_ok()) {
            *step = self.update(resource).await.map_err(describe);
        }
        let rules = self.write_rules().await;
        let mut ended = sessions::end_removed(&self.editor).await;
        if ended.is_ok() && rules.is_ok() {
            ended = sessions::forget_removed(&mut self.editor).await;
        }
        let have_sessions_ended = ended.is_ok();
        self.note(ended, "RoleNotRemoved", "a log-in was removed, but its open sessions stay");

        // The grants follow the spec even if the role's Secret or a setting has failed, so that no revocation waits for those.
        for (resource, step) in resources.iter().zip(&mut steps) {
            if self.manages(resource) {
                let (name, grants) = (role_name(resource), &resource.spec.grants);
                let granted = self.grantor.grant(&mut self.editor, &name, grants).await.map_err(describe);
                *step = step.clone().and(granted);
            }
        }
        let passwords = PasswordRules::read(&self.editor.admin).await.map_err(problem)?;
        let verdict = |(resource, step): (_, Result<(), Problem>)| {
            step.and_then(|()| self.verdict(resource, rules.as_ref().err(), &passwords))
        };
        let verdicts = resources.iter().zip(steps).map(verdict).collect();

        // No later pass would end the sessions of a role that has been dropped or released.
        for name in orphans.iter().filter(|_| have_sessions_ended) {
            if role::is_inline(&self.pass.spec, name) {
                let released = self.release(name).await;
                self.note(released, "RoleNotRemoved", &format!("the Database cannot take over role {name}"));
                continue;
            }
            let dropped = self.drop_if_asked(name).await;
            self.note(
                dropped,
                "RoleNotRemoved",
                &format!("role {name} has reclaimPolicy Delete, but cannot be dropped"),
            );
        }

        self.outcome.verified.retain(|name| resources.iter().any(|resource| role_name(resource) == name));
        Ok((self.outcome, verdicts))
    }

    /// The declared roles whose resource is gone, or which the Database's own spec has taken over.
    fn orphans(&self) -> Vec<String> {
        let is_claimed = |name: &str, declaration: &Declaration| {
            let mut claims = self.pass.roles.iter().filter(|resource| role_name(resource) == name);
            claims.any(|resource| resource.name_any() == declaration.resource || self.check(resource).is_ok())
        };
        let orphans = self
            .editor
            .roles
            .declared()
            .filter(|(name, it)| role::is_inline(&self.pass.spec, name) || !is_claimed(name, it));
        orphans.map(|(name, _)| name.to_owned()).collect()
    }

    /// Reports a failure in the Database's status. One that passes by itself only brings the next pass forward.
    fn note(&mut self, done: Result<(), SqlProblem>, reason: &'static str, what: &str) {
        let Err(found) = done.map_err(describe) else { return };
        self.outcome.is_pending = true;
        if ![BUSY, STEWARD_AWAITED].contains(&found.reason) {
            let reason = if is_failure(found.reason) { reason } else { found.reason };
            self.outcome.problems.push(Problem { reason, message: format!("{what}: {}", found.message) });
        }
    }

    fn check(&self, resource: &DatabaseRole) -> Result<(), SqlProblem> {
        match role::refusal(resource, &self.pass.roles, &self.pass.spec, &self.editor.roles) {
            Some(Problem { reason, message }) => Err(SqlProblem::Refused { reason, message }),
            None => Ok(()),
        }
    }

    fn manages(&self, resource: &DatabaseRole) -> bool {
        let declaration =
            self.editor.roles.0.get(&role_name(resource)).and_then(|it| it.declaration.as_ref());
        declaration.is_some_and(|it| it.resource == resource.name_any()) && self.check(resource).is_ok()
    }

    async fn create(&mut self, resource: &DatabaseRole) -> Result<(), SqlProblem> {
        let name = role_name(resource);
        if self.editor.roles.0.contains_key(&name) {
            return Ok(());
        }
        self.check(resource)?;
        self.editor.commit(&name, role::create(resource)).await
    }

    async fn update(&mut self, resource: &DatabaseRole) -> Result<(), SqlProblem> {
        self.check(resource)?;
        let name = role_name(resource);
        let (password, published) = match self.credentials.publish(resource).await {
            Ok(password) => (password, Ok(())),
            Err(error) => (None, Err(error.into())),
        };
        let verifier = match &password {
            // Other sessions can see the statement, so it holds only the verifier.
            Some(password)
                if !self.outcome.verified.has(self.server, &self.editor, &name, password).await? =>
            {
                Some(postgres_protocol::password::scram_sha_256(password.as_bytes()))
            }
            _ => None,
        };

        let mut change =
            role::update(resource, self.editor.found(&name)?, &self.editor.roles, verifier.as_deref());
        let has_certificate = change.declaration.login == Some(Login::Certificate);
        change.declaration.certificate_uri =
            has_certificate.then(|| self.credentials.certificate_uri(resource));
        self.editor.commit(&name, change).await?;
        if let (Some(password), Some(_)) = (password, verifier) {
            self.outcome.verified.note(&name, &password);
        }
        published.and(self.configure(resource).await)
    }

    async fn configure(&mut self, resource: &DatabaseRole) -> Result<(), SqlProblem> {
        let name = role_name(resource);
        let change = role::configure(resource, self.editor.found(&name)?);
        if !change.statements.is_empty() {
            let privileged = catalog::privileged_settings(&self.editor.admin).await.map_err(problem)?;
            if let Some(Problem { reason, message }) = role::settings_refusal(resource, &privileged) {
                return Err(SqlProblem::Refused { reason, message });
            }
        }
        let done = self.editor.commit(&name, change).await;
        done.map_err(|error| reword(error, |message| format!("spec.settings: {message}")))
    }

    async fn retire(&mut self, name: &str) -> Result<(), SqlProblem> {
        let found = self.editor.found(name)?;
        match &found.declaration {
            Some(declaration) if role::is_inline(&self.pass.spec, name) => {
                let mut declaration = declaration.clone();
                declaration.set_login(None);
                self.editor.commit(name, role::Change { statements: Vec::new(), declaration }).await
            }
            Some(declaration) if !declaration.is_retired => {
                let change = role::retire(name, found);
                self.editor.commit(name, change).await
            }
            _ => Ok(()),
        }
    }

    /// Hands a retired role over to the Database's own spec, once its declaration lists no account whose sessions must still end.
    async fn release(&mut self, name: &str) -> Result<(), SqlProblem> {
        let declaration = self.editor.found(name)?.declaration.as_ref();
        let is_done = |it: &&Declaration| it.login.is_none() && it.removed_accounts.is_empty();
        let Some(declaration) = declaration.filter(is_done) else { return Ok(()) };
        let statements = role::release(name, declaration);
        self.editor.execute(&statements.join("; ")).await
    }

    async fn drop_if_asked(&mut self, name: &str) -> Result<(), SqlProblem> {
        let declaration = self.editor.found(name)?.declaration.as_ref();
        let is_asked =
            declaration.is_some_and(|it| it.is_retired && it.reclaim_policy == ReclaimPolicy::Delete);
        if !is_asked || self.editor.roles.superuser_behind(name).is_some() {
            return Ok(());
        }
        self.grantor.grant(&mut self.editor, name, &[]).await?;
        let role = quoted(name);
        let remedy = format!(
            "in each such database, run REASSIGN OWNED BY {role} TO another role, and DROP OWNED BY {role}"
        );
        let dropped = self.editor.execute(&format!("DROP ROLE {role}")).await;
        dropped.map_err(|error| reword(error, |message| format!("{message}; {remedy}")))
    }

    /// Returns whether the rules of the DatabaseRoles are in force.
    async fn write_rules(&mut self) -> Result<(), Problem> {
        let has_certificates =
            self.editor.roles.declared().any(|(_, it)| it.login == Some(Login::Certificate));
        let ca = match has_certificates {
            true => match self.credentials.client_ca().await {
                Ok(ca) => Some(ca.cert),
                // The roles report it. It must not hold up the other rules.
                Err(OperatorError::Missing { .. }) => None,
                Err(error) => return Err(describe(error.into())),
            },
            false => None,
        };

        if let Some(access) = &self.pass.spec.access {
            let written = match Rules::of_spec(&self.pass.kubernetes, &self.pass.names, access).await {
                Ok(rules) => self.replace_rules(Some(rules), ca.as_deref()).await,
                Err(error) => Err(error.into()),
            };
            self.outcome.is_in_force = written.is_ok();
            self.note(written, "AccessRefused", "spec.access is not in force");
        }
        // While `spec.access` is refused, the roles' lines still change within the previous texts.
        if self.outcome.is_in_force {
            return Ok(());
        }
        let written = self.replace_rules(None, ca.as_deref()).await.map_err(describe);
        self.outcome.is_pending |= written.is_err();
        written
    }

    /// `authored`: the rules of `spec.access`. Without them, those in SQL stay.
    async fn replace_rules(&self, authored: Option<Rules>, ca: Option<&str>) -> Result<(), SqlProblem> {
        let found = Rules::read(&self.editor.admin).await.map_err(problem)?;
        let wanted =
            authored.unwrap_or_else(|| found.clone()).with_roles(&self.editor.roles, &self.pass.names, ca);
        let statements = wanted.statements(&found);
        if statements.is_empty() {
            return Ok(());
        }

        // Routers ask for the admin certificate only once there are rules, so this session may seem to shut itself out.
        self.editor.may_write()?;
        self.editor.admin.batch_execute("SET meridian.force_access_rules = on").await.map_err(problem)?;
        // The statements of one message are one transaction, so a refused line leaves the maps and providers unchanged too.
        let written = self.editor.admin.batch_execute(&statements.join("; ")).await;
        written.map_err(|error| {
            let remedy = |text: &str| {
                text.replace("run CREATE TOKEN PROVIDER first", "add it to spec.access.tokenProviders")
            };
            reword(problem(error), |message| remedy(&wanted.quote_line(message)))
        })?;
        tracing::info!(database = self.pass.names.database, "access rules");
        Ok(())
    }

    /// The verdict on a role whose own statements have all succeeded.
    fn verdict(
        &self,
        resource: &DatabaseRole,
        rules: Option<&Problem>,
        passwords: &PasswordRules,
    ) -> Result<String, Problem> {
        let (name, login) = (role_name(resource), Login::of(resource));
        if let Some(group) =
            resource.spec.in_roles.iter().find(|group| !self.editor.roles.0.contains_key(*group))
        {
            let meant = self.pass.roles.iter().find(|it| it.name_any() == *group).map(role_name);
            let hint = meant
                .filter(|meant| meant != group)
                .map(|meant| format!(": that DatabaseRole is {meant} in SQL"));
            let message = format!("role {group} does not exist yet{}", hint.unwrap_or_default());
            return Err(Problem { reason: "RoleMissing", message });
        }
        match (&login, rules) {
            (Some(Login::Certificate | Login::ServiceAccounts(_)), Some(problem)) => Err(problem.clone()),
            (Some(Login::ServiceAccounts(_)), None) if self.pass.token_keys != TokenKeys::Mounted => {
                Err(Problem {
                    reason: "RollRouters",
                    message: "the routers do not have the keys for tokens yet".to_owned(),
                })
            }
            (Some(Login::Password), _) if !passwords.may_admit(&name, &self.editor.roles) => Err(Problem {
                reason: "RuleMissing",
                message: format!(
                    "role {name} exists, but no access rule admits its password: add one such as `hostssl all {} 10.0.0.0/8 scram-sha-256`",
                    quoted(&name)
                ),
            }),
            (Some(_), _) if self.editor.roles.0.get(&name).is_some_and(|role| !role.can_log_in) => {
                Ok(format!("role {name}; it has NOLOGIN from an administrator, which only ALTER ROLE undoes"))
            }
            _ => Ok(format!("role {name}")),
        }
    }
}

/// Changes the message of a refusal that lasts until somebody acts.
fn reword(error: SqlProblem, change: impl FnOnce(&str) -> String) -> SqlProblem {
    match error {
        SqlProblem::Refused { reason, message } if is_failure(reason) => {
            SqlProblem::Refused { reason, message: change(&message) }
        }
        other => other,
    }
}

fn describe(error: SqlProblem) -> Problem {
    match error {
        SqlProblem::Refused { reason, message } => Problem { reason, message },
        SqlProblem::Operator(error) => {
            error.into_problem().unwrap_or_else(|error| Problem { reason: BUSY, message: error.to_string() })
        }
        other => Problem { reason: BUSY, message: other.to_string() },
    }
}
