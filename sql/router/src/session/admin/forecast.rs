//! EXPLAIN of a schema change: the borders that it widens, its work on rows, what it would move, and what it would wait for.

use super::context::AdminContext;
use super::layouts;
use crate::backends::{Survey, ask};
use catalog::moves::{MovePlan, array, object};
use datum::json::quoted;
use planner::explain::Value;
use planner::parse::ddl::Ddl;
use schema::widening::Widening;
use schema::{DdlSession, ONLY_THE_CATALOG, Obstacle, Outlook};
use tables::SqlResult;
use txn::Transaction;

/// The answer of EXPLAIN to a schema change.
pub(crate) struct Preview {
    effects: Vec<String>,
    waits: Vec<String>,
    /// Only a statement that says where rows are stored has one.
    plan: Option<MovePlan>,
    outlook: Outlook,
}

impl Preview {
    pub(crate) fn lines(&self) -> Vec<String> {
        [&self.effects[..], &self.waits[..]].concat()
    }

    /// The keys of the top node with FORMAT JSON.
    pub(crate) fn properties(self) -> Vec<(&'static str, Value)> {
        let mut properties =
            vec![("Forecast", Value::List(self.lines())), ("Effects", Value::List(self.effects))];
        properties.extend(self.plan.map(|plan| ("Moves", Value::Json(plan.json()))));

        let outcome = match self.outlook {
            Outlook::Known { widenings, basis } => {
                properties.push(("Widenings", Value::Json(array(widenings.iter().map(Widening::json)))));
                properties.push(("Basis", Value::Text(format!("{basis:016x}"))));
                "known"
            }
            Outlook::Refused(error) => {
                let error = object([
                    ("Code", quoted(error.code().as_str())),
                    ("Message", quoted(&error.0.message)),
                    ("Hint", error.0.hint.as_deref().map_or_else(|| "null".to_owned(), quoted)),
                ]);
                properties.push(("Error", Value::Json(error)));
                "refused"
            }
            Outlook::DependsOnJob => "depends on a job",
        };
        properties.push(("Outcome", Value::Text(outcome.to_owned())));
        properties
    }
}

/// # Errors
/// The statement's own errors, except those that depend on rows.
pub(crate) async fn forecast(
    admin: &AdminContext<'_>,
    txn: &Transaction,
    session: &DdlSession,
    ddl: &Ddl,
) -> SqlResult<Preview> {
    let forecast = admin.services.catalog.explain_ddl(txn, &admin.txn.schema, session, ddl).await?;

    let survey = match forecast.obstacles.first() {
        Some(Obstacle::Change(_)) => Some(ask::survey(admin.services).await),
        _ => None,
    };
    let plan = match &forecast.proposal {
        Some(proposal) => Box::pin(layouts::plan_of(admin, proposal)).await?,
        None => None,
    };

    let outlook = forecast.outlook;
    let mut effects = match &outlook {
        Outlook::Known { widenings, .. } => {
            widenings.iter().map(|it| format!("Widens a border: {it}")).collect()
        }
        Outlook::Refused(_) | Outlook::DependsOnJob => Vec::new(),
    };
    if let Some(refused) = plan.as_ref().filter(|plan| !plan.refusals.is_empty()) {
        return Ok(Preview {
            effects: [refused.lines(), effects].concat(),
            waits: Vec::new(),
            plan,
            outlook,
        });
    }

    effects.extend(forecast.work);
    if let Some(plan) = &plan {
        effects.retain(|line| !plan.moves_data() || line != ONLY_THE_CATALOG);
        effects.extend(plan.lines());
    }
    if let Some(backups) = &admin.services.options.backups {
        let warnings = backups.warnings(&session.catalog.snapshot, ddl).await?;
        effects.extend(warnings.iter().map(|warning| format!("Warning: {}", warning.0.message)));
    }

    let mut waits: Vec<String> = forecast
        .obstacles
        .iter()
        .map(|obstacle| format!("Waits for {}", name(obstacle, survey.as_ref())))
        .collect();
    if waits.is_empty() {
        waits.push("Waits for nobody".to_owned());
    }
    Ok(Preview { effects, waits, plan, outlook })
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
