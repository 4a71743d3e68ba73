//! Where rows live, by SQL: regions, super regions, survival goal and placement of each database, and the localities of its tables.
//!
//! What the manifest says is compared with `meridian_catalog` and changed only where it differs, so that what somebody has changed in
//! SQL is put back. What the manifest leaves out is left alone. Nothing here loses rows: SQL refuses to drop a region that has some.

mod order;

use crate::approval::Approvals;
use crate::decide::Homes;
use crate::error::Problem;
use crate::gate::{Admission, Gate, Measure, Move};
use crate::layout::{self, Change, Layout};
use crate::sql::{Server, SqlProblem, explain, passes, quoted};
use crate::zones::COLUMNAR;
use crds::{DatabaseSpec, Locality, LogicalDatabase, Placement, Table};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use tokio_postgres::{Client, error::SqlState};

/// A refused statement is tried again after so long, or when the spec changes: DROP REGION closes the region for a moment each time.
const REFUSED_AGAIN: Duration = Duration::from_secs(120);
/// For one statement. What takes longer goes on as a job, which the next look finds, and other databases have their turn.
const STATEMENT: Duration = Duration::from_secs(30);
/// The router ends a statement this much later. Otherwise each look would leave one more session behind an open transaction.
const ENDED_LATER: Duration = Duration::from_secs(5);
/// The region column that needs no name in `REGIONAL BY ROW`, and what others call it.
const HIDDEN_COLUMNS: [&str; 2] = ["meridian_region", "crdb_region"];

/// The locality of tables whose rows a policy can place.
const BY_ROW: &str = "REGIONAL BY ROW";
const DROP_POLICY: &str = "DROP RESIDENCY";

/// What was refused, by database and statement, with the time and the reason.
pub type Refusals = BTreeMap<(String, String), (Instant, String)>;

/// Opens the operator's sessions in a database.
pub trait Sessions: Sync {
    fn open(&self, database: &str) -> impl Future<Output = Result<Client, tokio_postgres::Error>> + Send;
}

impl Sessions for Server<'_> {
    async fn open(&self, database: &str) -> Result<Client, tokio_postgres::Error> {
        self.connect_as_operator(database).await
    }
}

/// What came of a look.
#[derive(Debug, Default)]
pub struct Places {
    pub problems: Vec<Problem>,
    /// Databases whose regions wait for cells, or change now.
    pub waiting: BTreeSet<String>,
    pub gate: Gate,
    /// A reshard is under way, and worth another look soon.
    pub is_moving: bool,
}

impl Places {
    /// Starts a look with the approvals of a manifest.
    pub fn new(spec: &DatabaseSpec) -> Places {
        Places { gate: Gate::new(Approvals::of(spec)), ..Default::default() }
    }
}

/// Whether there is anything here to keep.
pub fn are_said(spec: &DatabaseSpec) -> bool {
    spec.databases.iter().any(|d| d.primary_region.is_some() || d.tables.is_some())
}

/// The databases of each region.
///
/// # Errors
/// As of the query.
pub async fn homes(admin: &Client) -> Result<BTreeMap<String, Vec<String>>, tokio_postgres::Error> {
    let sql = "select region, database from meridian_catalog.regions order by region, database";
    let mut out: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for row in admin.query(sql, &[]).await? {
        out.entry(row.get(0)).or_default().push(row.get(1));
    }
    Ok(out)
}

/// Databases that keep a region which the spec does not have, and whose regions are not the manifest's: nobody else tells of them.
pub fn strays(spec: &DatabaseSpec, homes: &Homes) -> Vec<Problem> {
    let is_ours =
        |name: &String| spec.databases.iter().any(|d| d.name == *name && d.primary_region.is_some());
    let mut out = Vec::new();
    for (region, databases) in homes.iter().flatten() {
        let gone = !spec.regions.iter().any(|r| r.name == *region);
        for name in databases.iter().filter(|name| gone && !is_ours(name)) {
            let message = format!(
                "region {region} is not in spec.regions any more, and database {name} has it: its cells stay until \
                 ALTER DATABASE {} DROP REGION {}, or until the region is back in the spec",
                quoted(name),
                quoted(region)
            );
            out.push(Problem { reason: "RegionInUse", message });
        }
    }
    out
}

/// Whether the manifest confines any rows of a database.
pub fn confines(database: &LogicalDatabase) -> bool {
    database.placement == Some(Placement::Restricted)
        || database.super_regions.iter().flatten().next().is_some()
}

/// The regions that the manifest gives a database, the primary one first.
fn wanted_regions<'a>(
    spec: &'a DatabaseSpec,
    database: &'a LogicalDatabase,
    primary: &'a str,
) -> Vec<&'a str> {
    let others: Vec<&str> = match &database.regions {
        Some(named) => named.iter().map(String::as_str).collect(),
        None => spec.regions.iter().map(|r| r.name.as_str()).collect(),
    };
    std::iter::once(primary).chain(others.into_iter().filter(|r| *r != primary)).collect()
}

/// What follows `LOCALITY`, as `meridian_catalog.tables` has it. `None`: the manifest does not say.
fn locality(table: &Table) -> Option<String> {
    Some(match table.locality? {
        Locality::Global => "GLOBAL".to_owned(),
        Locality::RegionalByTable => match &table.region {
            Some(region) => format!("REGIONAL BY TABLE IN {}", quoted(region)),
            None => "REGIONAL BY TABLE IN PRIMARY REGION".to_owned(),
        },
        Locality::RegionalByRow => match table.column.as_deref().filter(|c| !HIDDEN_COLUMNS.contains(c)) {
            Some(column) => format!("REGIONAL BY ROW AS {}", quoted(column)),
            None => BY_ROW.to_owned(),
        },
    })
}

/// What brings a table to another locality, after `ALTER TABLE name`. `has_policy`: one says where its rows live. With most localities
/// none can, and the manifest's word counts: the policy goes first, and the next look finds the table without one.
fn set_locality(wanted: &str, has_policy: bool) -> String {
    match has_policy && wanted != BY_ROW {
        true => DROP_POLICY.to_owned(),
        false => format!("SET LOCALITY {wanted}"),
    }
}

/// Runs a statement unless it was refused a short while ago; the answer is why it was not done, if a person must know.
///
/// # Errors
/// `Busy`: to be tried again soon.
pub async fn attempt(
    client: &Client,
    database: &str,
    sql: &str,
    refusals: &mut Refusals,
) -> Result<Option<String>, SqlProblem> {
    let key = (database.to_owned(), sql.to_owned());
    if let Some((_, why)) = refusals.get(&key).filter(|(at, _)| at.elapsed() < REFUSED_AGAIN) {
        return Ok(Some(why.clone()));
    }
    refusals.remove(&key);

    let limit = format!("set statement_timeout = {}", (STATEMENT + ENDED_LATER).as_millis());
    let run = async {
        client.batch_execute(&limit).await?;
        client.batch_execute(sql).await
    };
    match tokio::time::timeout(STATEMENT, run).await {
        Ok(Ok(())) => tracing::info!(database, sql, "rows have another place"),
        Ok(Err(e)) if passes(&e) => return Err(SqlProblem::Busy(explain(&e))),
        Ok(Err(e)) => {
            let why = explain(&e);
            refusals.insert(key, (Instant::now(), why.clone()));
            return Ok(Some(why));
        }
        Err(_) => return Err(SqlProblem::Busy(format!("{sql} waits, or goes on as a job"))),
    }
    Ok(None)
}

/// As `attempt`, for a statement that places rows. It does not run while the gate holds it.
///
/// # Errors
/// `Busy`: to be tried again soon.
pub async fn attempt_if_admitted(
    client: &Client,
    wanted: Move<'_>,
    gate: &mut Gate,
    refusals: &mut Refusals,
) -> Result<Option<String>, SqlProblem> {
    match gate.admit(client, wanted).await? {
        Admission::Run(sql) => attempt(client, wanted.database, &sql, refusals).await,
        Admission::Held => Ok(None),
        Admission::Refused(why) => Ok(Some(why)),
    }
}

/// Gives databases their regions, goals and placement.
///
/// # Errors
/// `Busy`: to be tried again soon.
pub async fn place_databases(
    admin: &Client,
    spec: &DatabaseSpec,
    refusals: &mut Refusals,
    out: &mut Places,
) -> Result<(), SqlProblem> {
    if spec.databases.iter().all(|d| d.primary_region.is_none()) {
        return Ok(());
    }
    let not_now = |e: tokio_postgres::Error| SqlProblem::Busy(explain(&e));
    let live = live_cells(admin).await.map_err(not_now)?;
    for database in &spec.databases {
        let Some(primary) = &database.primary_region else { continue };
        let wanted = wanted_regions(spec, database, primary);
        let found = layout::read(admin, &database.name).await.map_err(not_now)?;
        // SQL would refuse a region whose cells have not come yet.
        let is_awaited =
            |region: &&str| !found.regions.iter().any(|r| r == region) && !has_cells(spec, &live, region);
        if found.changing || wanted.iter().any(is_awaited) {
            out.waiting.insert(database.name.clone());
            continue;
        }
        let steps = order::steps(spec, database, &wanted, &found, &live);
        run_steps(admin, database, &found, &steps, refusals, out).await?;
    }
    Ok(())
}

/// Runs the steps of one database, until one is held or later ones depend on one that has failed.
async fn run_steps(
    admin: &Client,
    database: &LogicalDatabase,
    found: &Layout,
    steps: &[Vec<Change>],
    refusals: &mut Refusals,
    out: &mut Places,
) -> Result<(), SqlProblem> {
    let name = &database.name;
    let has_super_regions = database.super_regions.is_some() || !found.super_regions.is_empty();
    for step in steps {
        let statements: Vec<String> =
            step.iter().map(|change| format!("ALTER DATABASE {} {change}", quoted(name))).collect();
        let Some((last, earlier)) = statements.split_last() else { continue };
        let (sql, earlier) = (statements.join("; "), earlier.join("; "));
        let measure = match step[..] {
            [_] => Measure::Placement,
            [Change::SetFirstRegions(..), ..] => Measure::FirstRegions,
            _ => Measure::Transaction { earlier: &earlier, last },
        };
        let wanted = Move { database: name, table: None, sql: &sql, measure };

        // No region may be added that must not have replicas.
        let is_prerequisite = has_super_regions || step.contains(&Change::Restrict);
        let refused = match attempt_if_admitted(admin, wanted, &mut out.gate, refusals).await {
            Err(SqlProblem::Busy(why)) if has_super_regions => {
                postpone(name, &why, out);
                break;
            }
            // It waits for as long as a region is down, and other databases need not.
            Err(SqlProblem::Busy(why)) if is_prerequisite => {
                tracing::info!(sql, why, "the placement is looked at again soon");
                out.waiting.insert(name.clone());
                break;
            }
            other => other?,
        };
        if out.gate.holds(name) {
            break;
        }
        if let Some(why) = refused {
            out.problems.push(Problem { reason: "PlacementRefused", message: format!("{sql}: {why}") });
            if is_prerequisite {
                break;
            }
        }
    }
    Ok(())
}

/// Lets a database with super regions wait. A lack of cells or of a backup site may need a person, so the status names it.
fn postpone(database: &str, why: &str, out: &mut Places) {
    tracing::info!(database, why, "the super regions are looked at again soon");
    out.waiting.insert(database.to_owned());
    if why.starts_with(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE.code()) {
        let message = format!("the regions of database {database} cannot change yet: {why}");
        out.problems.push(Problem { reason: "PlacementWaits", message });
    }
}

/// Enough for the copies of its rows, or as many as it will ever have.
fn has_cells(spec: &DatabaseSpec, live: &BTreeMap<String, i64>, region: &str) -> bool {
    let wanted = spec.regions.iter().find(|r| r.name == region).map_or(1, |r| r.cells.min(spec.replicas));
    live.get(region).is_some_and(|count| *count >= i64::from(wanted))
}

/// The first region of the spec whose cells have not joined yet. A cell that is down has joined: a restore must not wait for it.
///
/// # Errors
/// As of the query.
pub async fn region_without_cells(
    admin: &Client,
    spec: &DatabaseSpec,
) -> Result<Option<String>, tokio_postgres::Error> {
    let sql = &voters_by_region("state <> 'decommissioned'");
    let joined: BTreeMap<String, i64> =
        admin.query(sql, &[]).await?.iter().map(|row| (row.get(0), row.get(1))).collect();
    Ok(spec.regions.iter().map(|region| region.name.clone()).find(|region| !has_cells(spec, &joined, region)))
}

/// Counts the cells that can vote. It knows columnar ones by their zone, because the routers of release 0.8 know no classes.
fn voters_by_region(condition: &str) -> String {
    format!(
        "select region, count(*) from meridian_catalog.cells
         where {condition} and zone <> region || '-{COLUMNAR}' group by region"
    )
}

async fn live_cells(admin: &Client) -> Result<BTreeMap<String, i64>, tokio_postgres::Error> {
    let sql = &voters_by_region("state = 'live'");
    Ok(admin.query(sql, &[]).await?.iter().map(|row| (row.get(0), row.get(1))).collect())
}

/// Gives tables their localities.
///
/// # Errors
/// `Busy`: to be tried again soon.
pub async fn place_tables(
    sessions: &impl Sessions,
    admin: &Client,
    spec: &DatabaseSpec,
    refusals: &mut Refusals,
    places: &mut Places,
) -> Result<(), SqlProblem> {
    let not_now = |e: tokio_postgres::Error| SqlProblem::Busy(explain(&e));
    let has_tables = |d: &&LogicalDatabase| d.tables.as_ref().is_some_and(|t| !t.is_empty());
    for database in spec.databases.iter().filter(has_tables) {
        if places.waiting.contains(&database.name) {
            continue;
        }
        let sql = "select schema_name, table_name, locality, state, residency from meridian_catalog.tables
            where database = $1";
        let found = admin.query(sql, &[&database.name]).await.map_err(not_now)?;

        let mut owner = None;
        for table in database.tables.iter().flatten() {
            let (schema, name) = table.name.split_once('.').unwrap_or(("public", &table.name));
            let row = found.iter().find(|r| r.get::<_, &str>(0) == schema && r.get::<_, &str>(1) == name);
            let Some(row) = row else {
                places.problems.push(missing(database, table));
                continue;
            };
            let Some(wanted) = locality(table) else { continue };
            if row.get::<_, &str>(3) == "changing" {
                places.waiting.insert(database.name.clone());
                continue;
            }
            if row.get::<_, Option<&str>>(2) == Some(&wanted) {
                continue;
            }

            let client = match owner.take() {
                Some(client) => client,
                None => sessions.open(&database.name).await.map_err(not_now)?,
            };
            let has_policy = row.get::<_, Option<&str>>(4).is_some();
            let change = set_locality(&wanted, has_policy);
            let sql = format!("ALTER TABLE {}.{} {change}", quoted(schema), quoted(name));
            let measure = if change == DROP_POLICY { Measure::Before(&wanted) } else { Measure::Placement };
            let step = Move { database: &database.name, table: Some(&table.name), sql: &sql, measure };
            let refused = attempt_if_admitted(&client, step, &mut places.gate, refusals).await?;
            owner = Some(client);
            if let Some(why) = refused {
                let message = format!("{sql} in database {}: {why}", database.name);
                places.problems.push(Problem { reason: "LocalityRefused", message });
            }
        }
    }
    Ok(())
}

fn missing(database: &LogicalDatabase, table: &Table) -> Problem {
    let message = format!(
        "table {} of database {} does not exist, and the manifest waits for it: create it, or take it out of \
         spec.databases[].tables",
        table.name, database.name
    );
    Problem { reason: "TableMissing", message }
}

#[cfg(test)]
mod tests;
