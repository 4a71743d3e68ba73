//! The shard keys of tables, by SQL. The database runs the stages of a reshard and rests before its end. The operator begins it, ends
//! it when its window is over, and cancels it if the manifest takes the change back.

mod next;

#[cfg(test)]
mod tests;

use crate::error::Problem;
use crate::gate::{Measure, Move};
use crate::places::{Places, Refusals, attempt};
use crate::sql::{Server, SqlProblem, explain, passes, quoted};
use crds::{DatabaseSpec, LogicalDatabase, ReshardStatus};
use next::{Found, Reshard, Step, Stored};
use tokio_postgres::{Client, Row, error::SqlState};

const REFUSED: &str = "ShardKeyRefused";
const TABLES: &str = "select t.schema_name, t.table_name, t.shard_by, t.group_id, t.state,
        r.reshard_id, r.old_key, r.new_key, r.stage, r.state, r.progress, r.waiting_for, r.error,
        extract(epoch from r.switched_at)::int8, extract(epoch from now())::int8
    from meridian_catalog.tables t left join meridian_catalog.reshards r on r.table_id = t.table_id
    where t.database = $1";

/// What a pass over the tables may send.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Pass {
    /// Nothing: another cluster is the steward.
    Watch,
    /// What moves open reshards on. This comes first in a look, because other changes may wait for their end.
    Steer,
    /// Also what begins one. This comes last, because a reshard holds other changes of its table up.
    Begin,
}

/// What a pass works with.
pub struct ShardKeys<'a> {
    pub server: &'a Server<'a>,
    pub admin: &'a Client,
    pub spec: &'a DatabaseSpec,
    /// What the Database's status has.
    pub listed: &'a [ReshardStatus],
}

pub fn are_said(database: &LogicalDatabase) -> bool {
    database.tables.iter().flatten().any(|table| table.shard_by.is_some())
}

impl ShardKeys<'_> {
    /// Takes the next step for each table, and says where they stand.
    ///
    /// # Errors
    /// `Busy`: to be tried again soon.
    pub async fn keep(
        &self,
        pass: Pass,
        refusals: &mut Refusals,
        places: &mut Places,
    ) -> Result<Vec<ReshardStatus>, SqlProblem> {
        let (mut statuses, mut problems) = (Vec::new(), Vec::new());
        for database in &self.spec.databases {
            let listed: Vec<ReshardStatus> =
                self.listed.iter().filter(|status| status.database == database.name).cloned().collect();
            if !are_said(database) && listed.is_empty() {
                continue;
            }

            let found = match read(self.admin, &database.name).await {
                Ok(found) => found,
                Err(error) if passes(&error) => return Err(SqlProblem::Busy(explain(&error))),
                Err(error) => {
                    let message = format!("shardBy needs release 0.9 or later: {}", explain(&error));
                    problems.push(Problem { reason: REFUSED, message });
                    statuses.extend(listed);
                    continue;
                }
            };
            let open = found.tables.iter().filter(|(_, table)| table.open().is_some());
            places.gate.resharded.retain(|(name, _)| *name != database.name);
            places.gate.resharded.extend(open.map(|(name, _)| (database.name.clone(), name.clone())));

            for (status, step) in next::next(database, &found, &listed) {
                problems.extend(self.take(pass, &status, step, refusals, places).await?);
                statuses.push(status);
            }
        }

        // The last pass of a look meets the same ones again.
        if pass != Pass::Steer {
            places.problems.append(&mut problems);
        }
        Ok(statuses)
    }

    async fn take(
        &self,
        pass: Pass,
        status: &ReshardStatus,
        step: Step,
        refusals: &mut Refusals,
        places: &mut Places,
    ) -> Result<Option<Problem>, SqlProblem> {
        let database = status.database.as_str();
        let (change, measure) = match step {
            Step::Stop(problem) => return Ok(Some(problem)),
            Step::Steer(verb) if pass != Pass::Watch => (format!("RESHARD {verb}"), None),
            Step::Begin(clause) if pass == Pass::Begin && !places.waiting.contains(database) => {
                (format!("{clause} REST BEFORE COMPLETE"), Some(Measure::Reshard))
            }
            Step::Rest | Step::Begin(_) => return Ok(None),
            Step::Wait | Step::Steer(_) => {
                places.is_moving = true;
                return Ok(None);
            }
        };

        let (schema, name) = status.table.split_once('.').unwrap_or(("public", &status.table));
        let sql = format!("ALTER TABLE {}.{} {change} DETACHED", quoted(schema), quoted(name));
        let client = self.server.connect_as_operator(database).await;
        let client = client.map_err(|error| SqlProblem::Busy(explain(&error)))?;
        if let Some(measure) = measure {
            let wanted = Move { database, table: Some(&status.table), sql: &sql, measure };
            if !places.gate.admits(&client, wanted).await? {
                return Ok(None);
            }
        }

        // One table that is busy holds up neither the others nor the rest of the look.
        let refusal = match attempt(&client, database, &sql, refusals).await {
            Err(SqlProblem::Busy(why)) if why.starts_with(SqlState::DISK_FULL.code()) => Some(why),
            Err(SqlProblem::Busy(why)) => {
                tracing::info!(database, sql, why, "it is sent again soon");
                None
            }
            other => other?,
        };
        places.is_moving |= refusal.is_none();
        Ok(refusal
            .map(|why| Problem { reason: REFUSED, message: format!("{sql} in database {database}: {why}") }))
    }
}

async fn read(admin: &Client, database: &str) -> Result<Found, tokio_postgres::Error> {
    let sql = "select name from meridian_catalog.policy_modules where database = $1";
    let modules = admin.query(sql, &[&database]).await?.iter().map(|row| row.get(0)).collect();

    let rows = admin.query(TABLES, &[&database]).await?;
    let now_s = rows.first().map_or(0, |row| row.get(14));
    Ok(Found { modules, tables: rows.iter().filter_map(stored).collect(), now_s })
}

/// With its name as the manifest has it. `None`: no manifest can name it.
fn stored(row: &Row) -> Option<(String, Stored)> {
    let name = match (row.get::<_, &str>(0), row.get::<_, &str>(1)) {
        (schema, name) if schema.contains('.') || name.contains('.') => return None,
        ("public", name) => name.to_owned(),
        (schema, name) => format!("{schema}.{name}"),
    };

    let last = row.get::<_, Option<i64>>(5).map(|id| Reshard {
        id,
        old_key: row.get(6),
        new_key: row.get(7),
        stage: row.get(8),
        state: row.get(9),
        progress: row.get(10),
        waiting_for: row.get(11),
        error: row.get(12),
        switched_s: row.get(13),
    });
    let is_changing = row.get::<_, &str>(4) == "changing";
    Some((name, Stored { key: row.get(2), group: row.get(3), is_changing, last }))
}
