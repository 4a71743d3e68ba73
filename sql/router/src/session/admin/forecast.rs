//! EXPLAIN of a schema change: its work on rows, what it would move, and the sessions and jobs that it would wait for.

use super::context::AdminContext;
use super::layouts;
use crate::backends::{Survey, ask};
use catalog::moves::MovePlan;
use planner::parse::ddl::Ddl;
use schema::{DdlSession, ONLY_THE_CATALOG, Obstacle};
use tables::SqlResult;
use txn::Transaction;

/// The lines, and for a statement that says where rows lie also its plan.
///
/// # Errors
/// The statement's own errors, except those that depend on rows.
pub(crate) async fn forecast(
    admin: &AdminContext<'_>,
    txn: &Transaction,
    session: &DdlSession,
    ddl: &Ddl,
) -> SqlResult<(Vec<String>, Option<MovePlan>)> {
    let forecast = admin.services.catalog.explain_ddl(txn, &admin.txn.schema, session, ddl).await?;

    let survey = match forecast.obstacles.first() {
        Some(Obstacle::Change(_)) => Some(ask::survey(admin.services).await),
        _ => None,
    };
    let plan = match &forecast.proposal {
        Some(proposal) => Box::pin(layouts::plan_of(admin, proposal)).await?,
        None => None,
    };

    let mut lines = forecast.work;
    if let Some(plan) = &plan {
        if !plan.refusals.is_empty() {
            return Ok((plan.lines(), Some(plan.clone())));
        }
        lines.retain(|line| !plan.moves_data() || line != ONLY_THE_CATALOG);
        lines.extend(plan.lines());
    }
    if let Some(backups) = &admin.services.options.backups {
        let warnings = backups.warnings(&session.catalog.snapshot, ddl).await?;
        lines.extend(warnings.iter().map(|warning| format!("Warning: {}", warning.0.message)));
    }
    lines.extend(
        forecast.obstacles.iter().map(|obstacle| format!("Waits for {}", name(obstacle, survey.as_ref()))),
    );
    if forecast.obstacles.is_empty() {
        lines.push("Waits for nobody".to_owned());
    }
    Ok((lines, plan))
}

fn name(obstacle: &Obstacle, survey: Option<&Survey>) -> String {
    match obstacle {
        Obstacle::Change(txn) => {
            match survey.into_iter().flat_map(Survey::backends).find(|backend| backend.txn_id[..] == txn.0) {
                Some(backend) => format!("the schema change of process {}", backend.pid),
                None => "another schema change".to_owned(),
            }
        }
        Obstacle::Job(id) => format!("job {id}"),
        Obstacle::User { pid: 0 } => "a commit whose outcome is unknown".to_owned(),
        Obstacle::User { pid } => format!("the transaction of process {pid}"),
        Obstacle::SilentRouter => "a router that does not answer, until its lease ends".to_owned(),
        Obstacle::Upgrade => "all open transactions, because the upgrade is not finished".to_owned(),
    }
}
