//! What a statement that may move data passes before it runs. It is held while its plan is not approved, while a reshard is in its
//! way, and while an earlier statement on the same table or database is held.
//!
//! The plan is made anew right before the statement would run, so an approval counts only for the plan as it is then.

use crate::approval::{Approvals, Estimate};
use crate::error::Problem;
use crate::layout::has_tables;
use crate::sql::{SqlProblem, explain, passes};
use crate::widening::Widening;
use crds::{MoveKind, MovePlan};
use serde_json::Value;
use std::collections::BTreeSet;
use tokio_postgres::{Client, SimpleQueryMessage};

/// Statements that wait in the status. Further ones are planned when these have run.
const PLANS_MAX: usize = 32;
const EXPLAIN_TIMEOUT_MS: u32 = 35_000;

/// For one look.
#[derive(Debug, Default)]
pub struct Gate {
    approvals: Approvals,
    /// By database and table. Without a table, the whole database.
    held: BTreeSet<(String, Option<String>)>,
    /// Tables with an open reshard, by database and name.
    pub resharded: BTreeSet<(String, String)>,
    /// Those that wait for an approval.
    pub plans: Vec<MovePlan>,
    pub problems: Vec<Problem>,
}

/// A statement at the gate.
#[derive(Clone, Copy)]
pub struct Move<'a> {
    pub database: &'a str,
    /// As the manifest names it. `None`: the statement changes the database.
    pub table: Option<&'a str>,
    pub sql: &'a str,
    pub measure: Measure<'a>,
}

/// How to find out what a statement moves.
#[derive(Clone, Copy)]
pub enum Measure<'a> {
    /// It moves nothing.
    Nothing,
    Explain,
    /// It makes columnar copies of the table with this name in SQL.
    Copies(&'a str),
    /// It ends the table's policy, so that the table can get this locality.
    Before(&'a str),
    /// It consists of several statements. EXPLAIN would plan the first, and the others would run.
    Transaction,
}

impl Gate {
    pub fn new(approvals: Approvals) -> Gate {
        Gate { approvals, ..Default::default() }
    }

    /// Whether a statement on the database itself is held.
    pub fn holds(&self, database: &str) -> bool {
        self.held.contains(&(database.to_owned(), None))
    }

    /// Whether the statement may run now. Without `approval: Manual` this sends nothing.
    ///
    /// # Errors
    /// `Busy`: to be tried again soon.
    pub async fn admits(&mut self, client: &Client, wanted: Move<'_>) -> Result<bool, SqlProblem> {
        self.admits_with(client, wanted, None).await
    }

    /// As `admits`, but a statement with a `widening` always needs approval.
    ///
    /// # Errors
    /// `Busy`: to be tried again soon.
    pub async fn admits_with(
        &mut self,
        client: &Client,
        wanted: Move<'_>,
        widening: Option<&Widening>,
    ) -> Result<bool, SqlProblem> {
        let subject = (wanted.database.to_owned(), wanted.table.map(str::to_owned));
        if self.holds(wanted.database) || self.held.contains(&subject) {
            return Ok(false);
        }

        let is_admitted = match self.reshard_in_the_way(wanted) {
            Some(problem) => {
                self.problems.push(problem);
                false
            }
            None => self.is_approved(client, wanted, widening).await?,
        };
        if !is_admitted {
            self.held.insert(subject);
        }
        Ok(is_admitted)
    }

    /// SQL would refuse the statement until that reshard is over.
    fn reshard_in_the_way(&self, wanted: Move<'_>) -> Option<Problem> {
        let is_in_the_way = |(database, table): &&(String, String)| {
            *database == wanted.database
                && match (wanted.table, wanted.measure) {
                    (None, _) => wanted.sql.contains(" REGION \""),
                    (Some(_), Measure::Nothing | Measure::Copies(_)) => false,
                    (Some(name), _) => name == table.as_str(),
                }
        };
        let (database, table) = self.resharded.iter().find(is_in_the_way)?;

        let message = format!(
            "{} waits for the reshard of table {table} of database {database}: a shorter shardBy.reversibleFor ends that sooner",
            wanted.sql
        );
        Some(Problem { reason: "ReshardOpen", message })
    }

    async fn is_approved(
        &mut self,
        client: &Client,
        wanted: Move<'_>,
        widening: Option<&Widening>,
    ) -> Result<bool, SqlProblem> {
        let kind = if widening.is_some() { MoveKind::WidenBorder } else { MoveKind::Statement };
        if !self.approvals.are_needed_for(kind) {
            return Ok(true);
        }
        if self.plans.len() >= PLANS_MAX {
            return Ok(false);
        }

        let change = format!("{}: {}", wanted.database, wanted.sql);
        let estimated = estimate(client, wanted).await.map(|moves| match widening {
            Some(widening) => Some(widening.estimate(moves)),
            None => moves,
        });
        let plan = match estimated {
            Ok(None) => return Ok(true),
            // A later look plans it. An approval given now would be for something unknown.
            Ok(Some(estimate)) if estimate.depends_on_a_job() => {
                let message = format!("{change} has no plan until a job has ended: see SHOW JOBS");
                self.problems.push(Problem { reason: "NoPlan", message });
                return Ok(false);
            }
            Ok(Some(estimate)) => estimate.into_plan(kind, change),
            Err(error) if passes(&error) => return Err(SqlProblem::Busy(explain(&error))),
            Err(error) => {
                let message = format!("{change} has no plan: {}", explain(&error));
                self.problems.push(Problem { reason: "NoPlan", message });
                return Ok(false);
            }
        };

        let is_approved = self.approvals.cover(&plan);
        if is_approved {
            tracing::info!(hash = plan.hash, change = plan.change, "the plan is approved");
        } else {
            self.plans.push(plan);
        }
        Ok(is_approved)
    }
}

/// `None`: it moves nothing.
async fn estimate(client: &Client, wanted: Move<'_>) -> Result<Option<Estimate>, tokio_postgres::Error> {
    // A new database gets its regions at once: its scripts need them.
    if wanted.table.is_none() && !has_tables(client, wanted.database).await? {
        return Ok(None);
    }

    Ok(match wanted.measure {
        Measure::Nothing => None,
        Measure::Transaction => {
            Some(Estimate::uncounted("Runs as one transaction, whose moves are not estimated".to_owned()))
        }
        Measure::Explain => Estimate::of_explain(&explained(client, wanted.sql).await?),
        Measure::Copies(table) => {
            let node = explained(client, &format!("SELECT * FROM {table}")).await?;
            let rows = node["Plan Rows"].as_f64().unwrap_or_default() as u64;
            Some(Estimate::of_rows(
                vec![format!("Copies about {rows} rows for each new columnar copy")],
                rows,
            ))
        }
        Measure::Before(locality) => {
            let effect = format!(
                "Ends the table's residency policy; LOCALITY {locality} follows, with a plan of its own"
            );
            Some(Estimate::uncounted(effect))
        }
    })
}

/// The top node of a statement's plan. Null, if the answer is not understood.
async fn explained(client: &Client, sql: &str) -> Result<Value, tokio_postgres::Error> {
    client.batch_execute(&format!("set statement_timeout = {EXPLAIN_TIMEOUT_MS}")).await?;
    let answer = client.simple_query(&format!("EXPLAIN (FORMAT JSON) {sql}")).await?;

    let text = answer.iter().find_map(|message| match message {
        SimpleQueryMessage::Row(row) => row.get(0),
        _ => None,
    });
    let document: Value = text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
    Ok(document[0]["Plan"].clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reshard_holds_up_only_what_sql_would_refuse() {
        let mut gate = Gate::default();
        gate.resharded.insert(("app".to_owned(), "orders".to_owned()));
        let waits = |database: &'static str,
                     table: Option<&'static str>,
                     sql: &'static str,
                     measure: Measure<'static>| {
            gate.reshard_in_the_way(Move { database, table, sql, measure }).is_some()
        };

        assert!(waits("app", Some("orders"), "", Measure::Explain));
        assert!(waits("app", None, "ALTER DATABASE \"app\" ADD REGION \"us\"", Measure::Explain));
        assert!(!waits("app", None, "ALTER DATABASE \"app\" SURVIVE REGION FAILURE", Measure::Explain));
        assert!(!waits("app", Some("orders"), "", Measure::Copies("orders")));
        assert!(!waits("app", Some("books"), "", Measure::Explain));
        assert!(!waits("bank", Some("orders"), "", Measure::Explain));
    }
}
