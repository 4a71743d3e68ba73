//! Databases that are filled from a running PostgreSQL (`migrateFrom`): their Jobs, and their stage and lag.
//!
//! A Job runs `meridian migrate start` until the first copy is complete, and the subscription then goes on in the routers. The cut-over
//! is left to a person, since applications must switch with it. Both directions of the stream need equal schemas, so the
//! database's scripts and `tables` are hidden from `converge` while it has `migrateFrom`.

use crate::apply::apply;
use crate::backup_sql::not_now;
use crate::build::migration::{COMPONENT, job};
use crate::error::{OperatorError, Problem};
use crate::names::Names;
use crate::secrets::Keys;
use crate::sql::{Server, SqlProblem, quoted};
use crate::steward::Charge;
use crate::{observe, placed};
use crds::{
    Database, DatabaseSpec, LogicalDatabase, MigrationSource, MigrationStage, MigrationStatus, SslMode,
};
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{Pod, Secret};
use kube::api::{DeleteParams, ListParams};
use kube::{Api, ResourceExt};
use proto::certs::CA_CERT;
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::time::Duration;
use tokio_postgres::{Client, Error};

const QUERY_TIMEOUT: Duration = Duration::from_secs(10);
const LOG_CHARS_MAX: usize = 600;
/// The script name under which a database records its completed copy. The record outlasts `meridian migrate cleanup`.
const RECORD: &str = "migrateFrom";

const SUBSCRIPTION: &str = "select least(100, 100 * rows_copied / greatest(rows_estimated, 1))::int4, floor(lag_seconds)::int8,
        case state when 'disabled' then 'its subscription is disabled: run ALTER SUBSCRIPTION meridian_migrate ENABLE' else error end
    from meridian_catalog.subscriptions where name = 'meridian_migrate'";

pub struct Migrations<'a> {
    pub kubernetes: &'a kube::Client,
    pub database: &'a Database,
    pub names: &'a Names,
    /// `None` while no router is ready.
    pub keys: Option<&'a Keys>,
    pub charge: &'a Charge,
    pub image: &'a str,
}

impl Migrations<'_> {
    /// Reads the status of each migration, starts the Jobs that are due, and deletes those of an earlier spec.
    ///
    /// # Errors
    /// Kubernetes does not answer.
    pub async fn reconcile(
        &self,
        problems: &mut Vec<Problem>,
    ) -> Result<Vec<MigrationStatus>, OperatorError> {
        let before =
            self.database.status.as_ref().map(|status| status.migrations.as_slice()).unwrap_or_default();
        let mut wanted = Vec::new();
        for target in &self.database.spec.databases {
            if let Some(source) = &target.migrate_from {
                wanted.push((target, source, job(self.database, &target.name, source, self.image)));
            }
        }
        if wanted.is_empty() && before.is_empty() {
            return Ok(Vec::new());
        }
        let job_names: Vec<&str> = wanted.iter().map(|(.., job)| name_of(job)).collect();
        let may_start = self.delete_jobs_except(&job_names).await? == 0 && self.charge.converges();

        let mut all = Vec::new();
        for (target, source, job) in &wanted {
            let Some(mut status) = self.ask(target).await else {
                let last =
                    before.iter().find(|status| status.database == target.name).cloned().unwrap_or_default();
                all.push(MigrationStatus { database: target.name.clone(), lag_seconds: None, ..last });
                continue;
            };
            if status.stage == MigrationStage::Copying && may_start {
                let failure = self.run(source, job).await?;
                status.error = status.error.or(failure);
            }
            all.push(status);
        }

        problems.extend(all.iter().filter_map(|status| {
            let message =
                format!("the migration of database {}: {}", status.database, status.error.as_ref()?);
            Some(Problem { reason: "MigrationFailing", message })
        }));
        Ok(all)
    }

    /// Returns how many such Jobs still exist. Each stays until its pod has ended, so that two never work on one database.
    async fn delete_jobs_except(&self, kept: &[&str]) -> kube::Result<usize> {
        let api = Api::<Job>::namespaced(self.kubernetes.clone(), &self.names.namespace);
        let mut jobs =
            api.list(&ListParams::default().labels(&self.names.selector_text(COMPONENT))).await?.items;
        jobs.retain(|job| !self.charge.converges() || !kept.contains(&job.name_any().as_str()));
        for job in &jobs {
            if job.metadata.deletion_timestamp.is_none() {
                api.delete(&job.name_any(), &DeleteParams::foreground()).await?;
            }
        }
        Ok(jobs.len())
    }

    /// Creates the Job unless it exists, and returns what keeps it from working.
    async fn run(&self, source: &MigrationSource, job: &Value) -> Result<Option<String>, OperatorError> {
        let secrets = Api::<Secret>::namespaced(self.kubernetes.clone(), &self.names.namespace);
        if let Some(flaw) = secret_flaw(source, secrets.get_opt(&source.secret_name).await?) {
            return Ok(Some(format!("Secret {} {flaw}", source.secret_name)));
        }
        if let Err(error) = apply(self.kubernetes, job).await {
            return Ok(Some(error.into_problem()?.message));
        }

        let selector = format!("batch.kubernetes.io/job-name={}", name_of(job));
        let pods = Api::<Pod>::namespaced(self.kubernetes.clone(), &self.names.namespace);
        let pods = pods.list(&ListParams::default().labels(&selector)).await?;
        Ok(pods.iter().find_map(|pod| failure(pod).or_else(|| observe::trouble(pod))))
    }

    /// Returns `None` if SQL does not answer, as before the database is created.
    async fn ask(&self, target: &LogicalDatabase) -> Option<MigrationStatus> {
        let keys = self.keys?;
        let server = Server::new(self.names, &keys.admin, &keys.password);
        let asked = tokio::time::timeout(QUERY_TIMEOUT, self.read_status(&server, target)).await.ok()?;
        asked.inspect_err(|error| tracing::info!(%error, "the stage of a migration is not known")).ok()
    }

    async fn read_status(
        &self,
        server: &Server<'_>,
        target: &LogicalDatabase,
    ) -> Result<MigrationStatus, SqlProblem> {
        let client = server.connect_as_operator(&target.name).await.map_err(not_now)?;
        let stage = self.read_stage(&client, target).await.map_err(not_now)?;

        let mut status = MigrationStatus { database: target.name.clone(), stage, ..Default::default() };
        if let Some(row) = client.query_opt(SUBSCRIPTION, &[]).await.map_err(not_now)? {
            status.percent = row.get::<_, Option<i32>>(0).filter(|_| stage == MigrationStage::Copying);
            (status.lag_seconds, status.error) = (row.get(1), row.get(2));
        } else if stage == MigrationStage::Streaming {
            status.error =
                Some("it has no subscription; if a cut-over was interrupted, run it again".to_owned());
        }
        Ok(status)
    }

    async fn read_stage(&self, client: &Client, target: &LogicalDatabase) -> Result<MigrationStage, Error> {
        // A view or a row policy of the database's owner would run the owner's code as a superuser.
        let sql = "select exists (select from pg_class c join pg_namespace n on n.oid = c.relnamespace
                where n.nspname = 'meridian_migrate' and c.relname = 'state'
                    and (select bool_and(rolsuper) from pg_roles where oid in (c.relowner, n.nspowner))),
            exists (select from meridian_catalog.scripts where database = $1 and name = $2)";
        let row = client.query_one(sql, &[&target.name, &RECORD]).await?;
        let (has_state, is_recorded): (bool, bool) = (row.get(0), row.get(1));
        let state = match has_state {
            true => client.query_opt("select role::text from meridian_migrate.state", &[]).await?,
            false => None,
        };

        let stage = match state.as_ref().and_then(|row| row.get::<_, Option<&str>>(0)) {
            None if is_recorded => MigrationStage::CutOver,
            None if !self.is_placed(client, target).await? => MigrationStage::Pending,
            None | Some("loading") => MigrationStage::Copying,
            Some("standby") => MigrationStage::Streaming,
            Some("primary" | "paused") => MigrationStage::CutOver,
            Some(_) => return Ok(MigrationStage::Returned),
        };
        if stage >= MigrationStage::Streaming && !is_recorded && self.charge.converges() {
            let (name, hash) = (quoted(&target.name), hex::encode(Sha256::digest(RECORD)));
            let record = format!("alter database {name} record script '{RECORD}' hash '{hash}'");
            client.batch_execute(&record).await?;
        }
        Ok(stage)
    }

    /// Whether rows that arrive now are stored only in the regions that the database may use.
    async fn is_placed(&self, client: &Client, target: &LogicalDatabase) -> Result<bool, Error> {
        let databases = vec![LogicalDatabase { tables: None, ..target.clone() }];
        let spec = DatabaseSpec { databases, ..self.database.spec.clone() };
        Ok(placed::first_ready_held(client, &spec, &[]).await?.is_none())
    }
}

/// Returns the Database without the scripts and tables of the databases that have `migrateFrom`.
pub fn without_deferred(database: &Database) -> Database {
    let waits = |name: &String| {
        database.spec.databases.iter().any(|one| one.name == *name && one.migrate_from.is_some())
    };
    let first = database.spec.databases.first().map(|first| &first.name);

    let mut reduced = database.clone();
    if let Some(scripts) = &mut reduced.spec.schema {
        scripts.retain(|script| !script.database.as_ref().or(first).is_some_and(waits));
    }
    for target in reduced.spec.databases.iter_mut().filter(|target| waits(&target.name)) {
        target.tables = None;
    }
    reduced
}

/// Explains why a new Database is not ready for applications yet.
pub fn awaited(migrations: &[MigrationStatus]) -> Option<String> {
    let first = migrations.iter().find(|one| one.stage < MigrationStage::Streaming)?;
    Some(format!(
        "database {} is being copied from PostgreSQL: {} %",
        first.database,
        first.percent.unwrap_or(0)
    ))
}

fn name_of(job: &Value) -> &str {
    job["metadata"]["name"].as_str().unwrap_or_default()
}

fn secret_flaw(source: &MigrationSource, secret: Option<Secret>) -> Option<String> {
    let Some(secret) = secret else { return Some("does not exist".to_owned()) };
    let data = secret.data.unwrap_or_default();
    let authority = matches!(source.ssl_mode, SslMode::VerifyCa | SslMode::VerifyFull).then_some(CA_CERT);
    let mut needed = ["host", "dbname", "user", "password"].into_iter().chain(authority);
    needed.find(|key| !data.contains_key(*key)).map(|key| format!("lacks the key {key}"))
}

/// Quotes the end of the log of a container that has failed.
fn failure(pod: &Pod) -> Option<String> {
    let status = pod.status.as_ref()?;
    status.init_container_statuses.iter().chain(&status.container_statuses).flatten().find_map(|container| {
        let ended = container.state.as_ref()?.terminated.as_ref().filter(|ended| ended.exit_code != 0)?;
        let end =
            ended.message.as_deref().and_then(quotable).or_else(|| ended.reason.clone()).unwrap_or_default();
        Some(format!(
            "its Job has failed, and will run again (`kubectl logs {} -c {}`): {end}",
            pod.name_any(),
            container.name
        ))
    })
}

/// Leaves out an error's detail, which may contain row values. A log that lacks the error's first line may be all detail.
fn quotable(log: &str) -> Option<String> {
    let log = log.split_once("DETAIL: ").map_or(log, |(before, _)| before).trim();
    let has_error =
        log.lines().any(|line| ["meridian: ", "pg_dump: "].iter().any(|start| line.starts_with(start)));
    has_error.then(|| last_lines(log.find("\nblocker").map_or(log, |at| &log[at + 1..])))
}

/// Returns the end of a log, in whole lines unless the last one is too long.
fn last_lines(log: &str) -> String {
    let excess = log.chars().count().saturating_sub(LOG_CHARS_MAX);
    let end: String = log.chars().skip(excess).collect();
    match end.split_once('\n') {
        Some((_, whole_lines)) if excess > 0 => whole_lines.to_owned(),
        _ => end,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn source() -> MigrationSource {
        serde_json::from_value(json!({ "secretName": "old", "pgDumpImage": "postgres:17" })).unwrap()
    }

    fn database() -> Database {
        let spec = json!({
            "regions": [{ "name": "eu", "cells": 3 }],
            "databases": [
                { "name": "app", "owner": "app", "tables": [], "migrateFrom": source() },
                { "name": "other", "owner": "app", "tables": [] },
            ],
            "schema": [{ "configMapName": "a" }, { "configMapName": "b", "database": "other" }],
        });
        Database::new("shop", serde_json::from_value(spec).unwrap())
    }

    fn at(stage: MigrationStage) -> [MigrationStatus; 1] {
        [MigrationStatus { database: "app".to_owned(), stage, ..Default::default() }]
    }

    #[test]
    fn scripts_and_tables_wait_for_the_migration_and_readiness_for_the_copy() {
        let spec = without_deferred(&database()).spec;
        assert_eq!(json!(spec.schema), json!([{ "configMapName": "b", "database": "other" }]));
        assert!(spec.databases[0].tables.is_none() && spec.databases[1].tables.is_some());

        assert!(awaited(&at(MigrationStage::Copying)).is_some());
        assert_eq!(awaited(&at(MigrationStage::Streaming)), None);
    }

    #[test]
    fn another_spec_gets_another_job() {
        let name = |target: &str, source: &MigrationSource| {
            name_of(&job(&database(), target, source, "m:1")).to_owned()
        };
        assert_eq!(name("app", &source()), name("app", &source()));
        assert_ne!(name("app", &source()), name("other", &source()));
        assert_ne!(
            name("app", &source()),
            name("app", &MigrationSource { replica_identity_full: true, ..source() })
        );
    }

    #[test]
    fn the_image_of_pg_dump_gets_no_credentials_of_the_database() {
        let job = job(&database(), "app", &source(), "m:1");
        let pod = &job["spec"]["template"]["spec"];
        for credential in ["shop-operator", "/certs"] {
            assert!(pod["containers"].to_string().contains(credential));
            assert!(!pod["initContainers"].to_string().contains(credential));
        }
        assert!(!pod.to_string().contains(proto::certs::NODE_KEY));
    }

    #[test]
    fn pg_dump_gives_an_unverified_source_only_scram() {
        let restrictions = |ssl_mode| {
            let job = job(&database(), "app", &MigrationSource { ssl_mode, ..source() }, "m:1");
            let dump = job["spec"]["template"]["spec"]["initContainers"].to_string();
            ["PGREQUIREAUTH", "PGCHANNELBINDING"].map(|variable| dump.contains(variable))
        };
        assert_eq!(restrictions(SslMode::Disable), [true, false]);
        assert_eq!(restrictions(SslMode::Require), [false, true]);
        assert_eq!(restrictions(SslMode::VerifyFull), [false, false]);
    }

    #[test]
    fn neither_row_values_nor_variables_reach_the_status() {
        assert_eq!(
            quotable("meridian: a key is missing\nDETAIL: (id)=(7)").as_deref(),
            Some("meridian: a key is missing")
        );
        assert_eq!(quotable("the end of a long value"), None);

        let source = MigrationSource { skip_tables: vec!["$(PGPASSWORD)".to_owned()], ..source() };
        assert!(job(&database(), "app", &source, "m:1").to_string().contains("=$$(PGPASSWORD)"));
    }

    #[test]
    fn the_job_accepts_the_listed_blockers() {
        let source = MigrationSource { accept: vec!["settings:a$b".to_owned()], ..source() };
        assert!(job(&database(), "app", &source, "m:1").to_string().contains("\"--accept=settings:a$$b\""));
    }

    #[test]
    fn a_quoted_log_starts_at_its_first_blocker_or_at_a_line() {
        let end = "blocker: no key\n  found:  t\nmeridian: blockers: 1";
        assert_eq!(quotable(&format!("warning: a role exists\n{end}")).as_deref(), Some(end));

        let long = format!("{}\nmeridian: failed", "x".repeat(LOG_CHARS_MAX));
        assert_eq!(quotable(&long).as_deref(), Some("meridian: failed"));
    }

    #[test]
    fn verification_needs_the_authority_in_the_secret() {
        let data = json!({ "host": "YQ==", "dbname": "YQ==", "user": "YQ==", "password": "YQ==" });
        let secret: Secret = serde_json::from_value(json!({ "data": data })).unwrap();
        assert_eq!(secret_flaw(&source(), Some(secret.clone())), None);

        let verifying = MigrationSource { ssl_mode: SslMode::VerifyFull, ..source() };
        assert_eq!(secret_flaw(&verifying, Some(secret)).as_deref(), Some("lacks the key ca.crt"));
    }
}
