//! The jobs of a service. They change no descriptor through the framework, and take no steps.

use crate::jobs::kind::{JobKind, RowWork, TakenBack};
use crate::jobs::service_worker::ServiceWorker;
use crate::jobs::step::Descriptors;
use crate::jobs::worker::Worker;
use crate::jobs::{errand, failure};
use catalog::job::ServiceJob;
use futures::future::BoxFuture;
use tables::error::SqlResult;

impl JobKind for ServiceJob {
    fn objects(&self) -> Vec<u32> {
        Vec::new()
    }

    fn row_work(&self) -> RowWork {
        RowWork::None
    }

    fn prepare<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let serving = for_service(worker)?;
            serving.service.run(&serving).await?;
            errand::recall(&worker.cx, worker.job.id).await
        })
    }

    fn last_step(&self, _job_id: u64, _descriptors: &mut Descriptors) {}

    fn take_back<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<TakenBack>> {
        Box::pin(async move {
            let serving = for_service(worker)?;
            serving.service.take_back(&serving).await?;
            errand::recall(&worker.cx, worker.job.id).await?;
            Ok(TakenBack::Yes)
        })
    }
}

fn for_service(worker: &Worker) -> SqlResult<ServiceWorker> {
    let Worker { cx, job, claim, progress, .. } = worker;
    let service = job.service_kind().and_then(|kind| cx.service(kind));
    let service =
        service.ok_or_else(|| failure::try_again(format!("this router cannot do job {}", job.id)))?;
    Ok(ServiceWorker {
        db: cx.db.clone(),
        service,
        router_id: cx.options.router_id,
        region: cx.options.region.clone(),
        stopped: cx.stopped.clone(),
        claim: claim.clone(),
        progress: progress.clone(),
        state: job.state(),
    })
}
