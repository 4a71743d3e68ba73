//! What a statement that may move data passes before it runs. It is held while its plan is not approved, while a reshard is in its
//! way, and while an earlier statement on the same table or database is held.
//!
//! SQL alone says whether a statement widens a border, so every statement that places rows is explained first, whatever `approval` says.
//! The plan is made anew right before the statement would run, so an approval counts only for the plan as it is then.

use crate::approval::{Approvals, Estimate, Outcome};
use crate::error::Problem;
use crate::layout::has_tables;
use crate::sql::{SqlProblem, explain, is_fleeting, passes};
use crate::widening::{self, Record};
use crds::{MoveKind, MovePlan};
use serde_json::Value;
use std::collections::BTreeSet;
use tokio_postgres::{Client, SimpleQueryMessage, error::SqlState};

/// Statements that wait in the status. Further ones are planned when these have run.
const PLANS_MAX: usize = 32;
const EXPLAIN_TIMEOUT_MS: u32 = 35_000;
const NO_PLAN: &str = "NoPlan";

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
    /// It gives a table other shard keys, within the same regions.
    Reshard,
    /// It makes columnar copies of the table with this name in SQL.
    Copies(&'a str),
    /// It is a transaction that gives a database its first regions, so there is no border yet.
    FirstRegions,
    /// It says where rows are stored or read.
    Placement,
    /// It ends the table's policy, so that the table can get this locality.
    Before(&'a str),
    /// It is a transaction of these statements, which place rows.
    Transaction { earlier: &'a str, last: &'a str },
}

impl Move<'_> {
    fn change(&self) -> String {
        format!("{}: {}", self.database, self.sql)
    }
}

impl Measure<'_> {
    fn may_widen(self) -> bool {
        matches!(self, Measure::Placement | Measure::Before(_) | Measure::Transaction { .. })
    }
}

/// The gate's answer to a statement.
pub enum Admission {
    /// This text may run now.
    Run(String),
    Held,
    /// Its dry run has failed for this reason. It must not run, since nobody knows what it would widen if it succeeded.
    Refused(String),
}

impl Gate {
    pub fn new(approvals: Approvals) -> Gate {
        Gate { approvals, ..Default::default() }
    }

    /// Whether a statement on the database itself is held.
    pub fn holds(&self, database: &str) -> bool {
        self.held.contains(&(database.to_owned(), None))
    }

    /// Whether a statement that cannot widen a border may run now. Without `approval: Manual` this sends nothing.
    ///
    /// # Errors
    /// `Busy`: to be tried again soon.
    pub async fn admits(&mut self, client: &Client, wanted: Move<'_>) -> Result<bool, SqlProblem> {
        Ok(matches!(self.admit(client, wanted).await?, Admission::Run(_)))
    }

    /// # Errors
    /// `Busy`: to be tried again soon.
    pub async fn admit(&mut self, client: &Client, wanted: Move<'_>) -> Result<Admission, SqlProblem> {
        let subject = (wanted.database.to_owned(), wanted.table.map(str::to_owned));
        if self.holds(wanted.database) || self.held.contains(&subject) {
            return Ok(Admission::Held);
        }

        let admission = match self.reshard_in_the_way(wanted) {
            Some(Problem { reason, message }) => self.hold(reason, message),
            None => self.judge(client, wanted).await?,
        };
        if matches!(admission, Admission::Held) {
            self.held.insert(subject);
        }
        Ok(admission)
    }

    fn hold(&mut self, reason: &'static str, message: String) -> Admission {
        self.problems.push(Problem { reason, message });
        Admission::Held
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

    /// Explains the statement if it may need an approval, and stops here unless the dry run has succeeded.
    async fn judge(&mut self, client: &Client, wanted: Move<'_>) -> Result<Admission, SqlProblem> {
        let (may_widen, is_manual) = (wanted.measure.may_widen(), self.approvals.are_needed());
        if !may_widen && !is_manual {
            return Ok(Admission::Run(wanted.sql.to_owned()));
        }
        if is_manual && self.plans.len() >= PLANS_MAX {
            return Ok(Admission::Held);
        }

        let node = match previewed(client, wanted).await {
            Ok(node) => node,
            Err(error) if passes(&error) => return Err(SqlProblem::Busy(explain(&error))),
            Err(error) if may_widen => return Ok(Admission::Refused(explain(&error))),
            Err(error) => {
                return Ok(
                    self.hold(NO_PLAN, format!("{} has no plan: {}", wanted.change(), explain(&error)))
                );
            }
        };
        match Outcome::of(&node) {
            Outcome::Refused { code, why } if may_widen => match is_fleeting(&SqlState::from_code(&code)) {
                true => Err(SqlProblem::Busy(why)),
                false => Ok(Admission::Refused(why)),
            },
            // A later look plans it. An approval given now would be for something unknown.
            Outcome::DependsOnJob => {
                let message = format!("{} has no plan until a job has ended: see SHOW JOBS", wanted.change());
                if is_manual { Ok(self.hold(NO_PLAN, message)) } else { Err(SqlProblem::Busy(message)) }
            }
            _ => self.plan(client, wanted, &node).await.map_err(|error| SqlProblem::Busy(explain(&error))),
        }
    }

    /// Makes the statement's plan from its EXPLAIN, if it needs one, and looks for the approval.
    async fn plan(
        &mut self,
        client: &Client,
        wanted: Move<'_>,
        node: &Value,
    ) -> Result<Admission, tokio_postgres::Error> {
        // A new database gets its regions at once, also from routers that cannot tell what widens: its scripts need them.
        let is_new = wanted.table.is_none() && !has_tables(client, wanted.database).await?;
        let sql = wanted.sql.to_owned();

        if wanted.measure.may_widen() && !(is_new && Outcome::of(node) == Outcome::Untold) {
            let record = match wanted.table {
                None => Some(Record::read(client, wanted.database).await?),
                Some(_) => None,
            };
            if let Some(mut widening) = widening::estimate(node, record.as_ref()) {
                widening.effects.extend(remark(wanted.measure));
                let sql = record.map_or(sql, |record| record.extend(wanted.sql));
                return Ok(self.approve(widening.into_plan(MoveKind::WidenBorder, wanted.change()), sql));
            }
        }

        Ok(match moves(node, wanted.measure).filter(|_| self.approvals.are_needed() && !is_new) {
            Some(moves) => self.approve(moves.into_plan(MoveKind::Statement, wanted.change()), sql),
            None => Admission::Run(sql),
        })
    }

    fn approve(&mut self, plan: MovePlan, sql: String) -> Admission {
        if self.approvals.cover(&plan) {
            tracing::info!(hash = plan.hash, change = plan.change, "the plan is approved");
            return Admission::Run(sql);
        }
        if self.plans.len() < PLANS_MAX {
            self.plans.push(plan);
        }
        Admission::Held
    }
}

/// The top node of the EXPLAIN that measures a statement. Null, if there is none.
async fn previewed(client: &Client, wanted: Move<'_>) -> Result<Value, tokio_postgres::Error> {
    client.batch_execute(&format!("set statement_timeout = {EXPLAIN_TIMEOUT_MS}")).await?;
    match wanted.measure {
        Measure::Nothing | Measure::FirstRegions => Ok(Value::Null),
        Measure::Reshard | Measure::Placement | Measure::Before(_) => explained(client, wanted.sql).await,
        Measure::Copies(table) => explained(client, &format!("SELECT * FROM {table}")).await,
        // The widenings of the last statement include those of its transaction.
        Measure::Transaction { earlier, last } => {
            let node = async {
                client.batch_execute(&format!("BEGIN; {earlier}")).await?;
                explained(client, last).await
            };
            let node = node.await;
            client.batch_execute("ROLLBACK").await?;
            node
        }
    }
}

/// `None`: the statement moves nothing.
fn moves(node: &Value, measure: Measure<'_>) -> Option<Estimate> {
    match measure {
        Measure::Reshard | Measure::Placement => Estimate::of_explain(node),
        Measure::Copies(_) => {
            let rows = node["Plan Rows"].as_f64().unwrap_or_default() as u64;
            Some(Estimate::of_rows(
                vec![format!("Copies about {rows} rows for each new columnar copy")],
                rows,
            ))
        }
        _ => remark(measure).map(Estimate::uncounted),
    }
}

/// Describes what EXPLAIN does not show.
fn remark(measure: Measure<'_>) -> Option<String> {
    match measure {
        Measure::FirstRegions | Measure::Transaction { .. } => {
            Some("Runs as one transaction, whose moves are not estimated as a whole".to_owned())
        }
        Measure::Before(locality) => Some(format!(
            "Ends the table's residency policy; LOCALITY {locality} follows, with a plan of its own"
        )),
        Measure::Nothing | Measure::Reshard | Measure::Copies(_) | Measure::Placement => None,
    }
}

async fn explained(client: &Client, sql: &str) -> Result<Value, tokio_postgres::Error> {
    let answer = client.simple_query(&format!("EXPLAIN (FORMAT JSON) {sql}")).await?;
    let text = answer.iter().find_map(|message| match message {
        SimpleQueryMessage::Row(row) => row.get(0),
        _ => None,
    });
    Ok(top_node(text.unwrap_or_default()))
}

/// The top node of a document of EXPLAIN. Null, if the text is not understood.
pub fn top_node(document: &str) -> Value {
    serde_json::from_str::<Value>(document).unwrap_or_default()[0]["Plan"].clone()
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

        assert!(waits("app", Some("orders"), "", Measure::Placement));
        assert!(waits("app", None, "ALTER DATABASE \"app\" ADD REGION \"us\"", Measure::Placement));
        assert!(!waits("app", None, "ALTER DATABASE \"app\" SURVIVE REGION FAILURE", Measure::Placement));
        assert!(!waits("app", Some("orders"), "", Measure::Copies("orders")));
        assert!(!waits("app", Some("books"), "", Measure::Placement));
        assert!(!waits("bank", Some("orders"), "", Measure::Placement));
    }
}
