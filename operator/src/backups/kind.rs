//! What the four kinds of resource share, and what a look at one can come to.

use crate::backup_sql::{FoundJob, Session};
use crate::error::Problem;
use crate::sql::{SqlProblem, explain, passes};
use crds::{JobStatus, ReadyStatus};
use futures::future::BoxFuture;
use k8s_openapi::serde::de::DeserializeOwned;
use kube::{Resource, core::NamespaceResourceScope};
use std::fmt::Debug;

#[derive(Debug)]
pub enum Outcome {
    /// SQL has it as the spec says, and this is what it has.
    Kept(String),
    /// Its job runs, or has ended.
    Job(FoundJob),
    /// Its job will never run, for this reason.
    Failed(String),
    /// It passes by itself, or when another resource comes.
    Waits(Problem),
    /// A person must do something.
    Refused(Problem),
    /// The database cannot be asked now, for this reason.
    Silent(String),
}

impl Outcome {
    /// SQL differs from the spec, and it is for another cluster to change it.
    pub fn awaits_steward() -> Outcome {
        Outcome::Waits(Problem { reason: "StewardAwaited", message: crate::steward::awaited() })
    }

    /// Of a statement that is tried again, whatever its error.
    pub fn of_error(error: &tokio_postgres::Error) -> Outcome {
        let message = explain(error);
        match passes(error) {
            true => Outcome::Waits(Problem { reason: "Busy", message }),
            false => Outcome::Refused(Problem { reason: "SqlRefused", message }),
        }
    }
}

pub trait Kind:
    Resource<DynamicType = (), Scope = NamespaceResourceScope>
    + Clone
    + Debug
    + DeserializeOwned
    + Send
    + Sync
    + 'static
{
    /// The name of a look in traces.
    const SPAN: &'static str;

    fn database_ref(&self) -> &str;

    /// Its status. That of a location or a schedule is that of a job without `job`.
    fn said(&self) -> JobStatus;

    /// Brings SQL one step nearer to the spec.
    ///
    /// # Errors
    /// Kubernetes or SQL does not answer.
    fn keep<'a>(&'a self, session: &'a Session<'a>) -> BoxFuture<'a, Result<Outcome, SqlProblem>>;
}

pub fn without_job(status: Option<&ReadyStatus>) -> JobStatus {
    let ReadyStatus { observed_generation, conditions } = status.cloned().unwrap_or_default();
    JobStatus { observed_generation, conditions, job: None }
}
