//! Backups and Restores. Each starts one job, whose label is the resource's uid.
//!
//! Several clusters have a resource each, with different uids. There the label comes from the name and the spec, so all share one job.

use super::kind::{Kind, Outcome};
use crate::backup_sql::{self, Session};
use crate::sql::SqlProblem;
use crds::{Backup, JobStatus, Restore};
use futures::future::BoxFuture;
use kube::ResourceExt;
use sha2::{Digest, Sha256};

impl Kind for Backup {
    const SPAN: &'static str = "reconcile Backup";

    fn database_ref(&self) -> &str {
        &self.spec.database_ref
    }

    fn said(&self) -> JobStatus {
        self.status.clone().unwrap_or_default()
    }

    fn keep<'a>(&'a self, session: &'a Session<'a>) -> BoxFuture<'a, Result<Outcome, SqlProblem>> {
        Box::pin(async move {
            let (spec, uid, name) = (&self.spec, self.uid(), self.name_any());
            let label = label(uid, &name, &backup_sql::backup(spec, ""), session).await?;
            if let Some(outcome) = begun(&self.said(), session, &label).await? {
                return Ok(outcome);
            }
            if let Some(problem) = session.backup_hindrance(spec.database.as_deref(), &spec.location).await? {
                return Ok(Outcome::Waits(problem));
            }
            start(session, &backup_sql::backup(spec, &label), &label).await
        })
    }
}

impl Kind for Restore {
    const SPAN: &'static str = "reconcile Restore";

    fn database_ref(&self) -> &str {
        &self.spec.database_ref
    }

    fn said(&self) -> JobStatus {
        self.status.clone().unwrap_or_default()
    }

    fn keep<'a>(&'a self, session: &'a Session<'a>) -> BoxFuture<'a, Result<Outcome, SqlProblem>> {
        Box::pin(async move {
            let (spec, uid, name) = (&self.spec, self.uid(), self.name_any());
            let label = label(uid, &name, &backup_sql::restore(spec, ""), session).await?;
            if let Some(outcome) = begun(&self.said(), session, &label).await? {
                return Ok(outcome);
            }
            if let Some(problem) = session.restore_hindrance(&spec.from.location).await? {
                return Ok(Outcome::Waits(problem));
            }
            start(session, &backup_sql::restore(spec, &label), &label).await
        })
    }
}

async fn label(
    uid: Option<String>,
    name: &str,
    statement: &str,
    session: &Session<'_>,
) -> Result<String, SqlProblem> {
    let own = format!("kubernetes/{}", uid.as_deref().unwrap_or(name));
    // A job may have begun before the Database had several clusters.
    if !session.charge.is_shared() || !session.jobs(&own).await?.is_empty() {
        return Ok(own);
    }
    Ok(format!("kubernetes/shared/{}", hex::encode(Sha256::digest(format!("{name} {statement}")))))
}

/// What has become of the resource's job; `None`: it has had none.
async fn begun(said: &JobStatus, session: &Session<'_>, label: &str) -> Result<Option<Outcome>, SqlProblem> {
    Ok(match (session.jobs(label).await?.pop(), &said.job) {
        (Some(found), _) => Some(Outcome::Job(found)),
        // The cluster is another, or the job has ended more than a week ago. A second one was not asked for.
        (None, Some(job)) => Some(Outcome::Failed(format!("the database no longer knows job {}", job.id))),
        (None, None) => None,
    })
}

async fn start(session: &Session<'_>, sql: &str, label: &str) -> Result<Outcome, SqlProblem> {
    if let Err(error) = session.admin.batch_execute(sql).await {
        return Ok(match Outcome::of_error(&error) {
            Outcome::Refused(problem) => Outcome::Failed(problem.message),
            other => other,
        });
    }
    tracing::info!(database = session.names.database, sql, "a job has begun");

    let found = session.jobs(label).await?.pop();
    Ok(found.map_or_else(|| Outcome::Silent("its job is not listed yet".to_owned()), Outcome::Job))
}
