//! Which policy says where the rows of a table live, by SQL. As with localities, what the manifest says is compared with
//! `meridian_catalog` and changed only where it differs; what it leaves out is left alone.

use crate::error::{OperatorError, Problem};
use crate::gate::{Measure, Move};
use crate::names::{Names, module_name};
use crate::places::{Places, Refusals, Sessions, attempt_if_admitted};
use crate::sql::{SqlProblem, explain, quoted};
use crds::{DatabaseSpec, LogicalDatabase, Mode, PolicyModule, Residency, Table};
use kube::Api;
use std::collections::BTreeMap;
use tokio_postgres::Client;

const WITHIN_SUPER_REGION: &str = " WITHIN SUPER REGION";

/// What PolicyModules say of modules, by database and name in SQL.
pub type Policies = BTreeMap<(String, String), Policy>;

/// A module that tables may wait for. One that is loaded anew differs from the one of before: what was refused may be taken then.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Policy {
    pub mode: Mode,
    /// Digest of its code, and the generation of the spec with its settings.
    pub loaded: (Option<String>, Option<i64>),
}

fn residencies(database: &LogicalDatabase) -> impl Iterator<Item = (&Table, &Residency)> {
    database.tables.iter().flatten().filter_map(|table| Some((table, table.residency.as_ref()?)))
}

/// Reads the PolicyModules of a Database whose tables name any.
///
/// # Errors
/// Kubernetes does not answer.
pub async fn policies(
    kubernetes: &kube::Client,
    names: &Names,
    spec: &DatabaseSpec,
) -> Result<Policies, OperatorError> {
    let names_module = |table: &Table| table.residency.is_some() || table.shard_by.is_some();
    if !spec.databases.iter().any(|d| d.tables.iter().flatten().any(names_module)) {
        return Ok(Policies::new());
    }
    let all = Api::<PolicyModule>::namespaced(kubernetes.clone(), &names.namespace);
    let all = match all.list(&Default::default()).await {
        // The definition may come later than the operator.
        Err(kube::Error::Api(status)) if status.is_not_found() => Vec::new(),
        other => other?.items,
    };
    let policy = |module: PolicyModule| {
        let key = (module.spec.database.clone(), module_name(&module));
        let status = module.status.unwrap_or_default();
        (key, Policy { mode: module.spec.mode, loaded: (status.sha256, status.observed_generation) })
    };
    Ok(all.into_iter().filter(|m| m.spec.database_ref == names.database).map(policy).collect())
}

/// Gives tables their residency policies. `read_policies` is as `policies`.
///
/// # Errors
/// `Busy`: to be tried again soon. `Operator`: Kubernetes does not answer.
pub async fn place_by_policy<F: Future<Output = Result<Policies, OperatorError>>>(
    sessions: &impl Sessions,
    admin: &Client,
    read_policies: impl Fn() -> F,
    spec: &DatabaseSpec,
    refusals: &mut Refusals,
    places: &mut Places,
) -> Result<(), SqlProblem> {
    let not_now = |e: tokio_postgres::Error| SqlProblem::Busy(explain(&e));
    for database in spec.databases.iter().filter(|d| residencies(d).next().is_some()) {
        if places.waiting.contains(&database.name) {
            continue;
        }
        let found = Found::read(admin, &database.name).await.map_err(not_now)?;
        // Read last: a module that has come to SQL from a PolicyModule is not taken for one that has none.
        let policies = read_policies().await?;
        let statements = statements(database, &found, &policies, places);
        if statements.is_empty() {
            continue;
        }
        let client = sessions.open(&database.name).await.map_err(not_now)?;
        for (table, sql) in statements {
            let step = Move {
                database: &database.name,
                table: Some(&table),
                sql: &sql,
                measure: Measure::Placement,
            };
            // Why it was refused a short while ago is known better here than from the job.
            let is_known = refusals.contains_key(&(database.name.clone(), sql.clone()));
            let refused = match job(&client, &sql).await.map_err(not_now)? {
                Some(Job::AtWork) => {
                    places.waiting.insert(database.name.clone());
                    None
                }
                Some(Job::Failed(why)) if !is_known => Some(why),
                _ => attempt_if_admitted(&client, step, &mut places.gate, refusals).await?,
            };
            if let Some(why) = refused {
                places
                    .problems
                    .push(Problem { reason: "ResidencyRefused", message: format!("{sql}: {why}") });
            }
        }
    }
    Ok(())
}

/// Whether a table of a database is on its way to the policy of the manifest, or to the locality for it.
///
/// # Errors
/// As of the queries.
pub async fn is_moving(admin: &Client, database: &LogicalDatabase) -> Result<bool, tokio_postgres::Error> {
    if residencies(database).next().is_none() {
        return Ok(false);
    }
    let found = Found::read(admin, &database.name).await?;
    let is_changing =
        |table: &Table| found.table(table).is_some_and(|row| row.get::<_, &str>(2) == "changing");
    if residencies(database).any(|(table, _)| is_changing(table)) {
        return Ok(true);
    }

    let jobs =
        admin.query("select description from meridian_catalog.jobs where finished is null", &[]).await?;
    Ok(jobs.iter().any(|row| sets_policy(row.get(0), &database.name)))
}

/// Whether a job's description is one of [`statements`].
fn sets_policy(description: &str, database: &str) -> bool {
    description.starts_with(&format!("ALTER TABLE {}.", quoted(database)))
        && description.contains(" SET RESIDENCY ")
}

/// Names a table that has yet to get its policy. None waits for a module that is not there, nor for a table that no script will make.
///
/// # Errors
/// As of the queries.
pub async fn why_unset(
    admin: &Client,
    database: &LogicalDatabase,
    has_scripts_due: bool,
) -> Result<Option<String>, tokio_postgres::Error> {
    if residencies(database).next().is_none() {
        return Ok(None);
    }
    let found = Found::read(admin, &database.name).await?;
    let unset = residencies(database).find(|(table, residency)| match found.table(table) {
        None => has_scripts_due,
        Some(row) => {
            let (in_force, watched): (Option<&str>, Option<&str>) = (row.get(3), row.get(4));
            found.modules.contains(&residency.module) && in_force.is_none() && watched.is_none()
        }
    });
    Ok(unset.map(|(table, _)| format!("table {} does not have its residency policy yet", table.name)))
}

/// A database's modules and tables as they are.
struct Found {
    modules: Vec<String>,
    tables: Vec<tokio_postgres::Row>,
}

impl Found {
    async fn read(admin: &Client, database: &str) -> Result<Found, tokio_postgres::Error> {
        let sql = "select name from meridian_catalog.policy_modules where database = $1";
        let modules = admin.query(sql, &[&database]).await?.iter().map(|row| row.get(0)).collect();
        let sql = "select schema_name, table_name, state, residency, watched_residency
            from meridian_catalog.tables where database = $1";
        Ok(Found { modules, tables: admin.query(sql, &[&database]).await? })
    }

    fn table(&self, table: &Table) -> Option<&tokio_postgres::Row> {
        let (schema, name) = table.name.split_once('.').unwrap_or(("public", &table.name));
        self.tables.iter().find(|row| row.get::<_, &str>(0) == schema && row.get::<_, &str>(1) == name)
    }
}

/// What is to be done in a database: the names of tables, with their statements.
fn statements(
    database: &LogicalDatabase,
    found: &Found,
    policies: &Policies,
    places: &mut Places,
) -> Vec<(String, String)> {
    let mut out = Vec::new();
    for (table, residency) in residencies(database) {
        let (schema, name) = table.name.split_once('.').unwrap_or(("public", &table.name));
        // Who gives tables their localities has told of one that is missing.
        let Some(row) = found.table(table) else { continue };
        if row.get::<_, &str>(2) == "changing" {
            places.waiting.insert(database.name.clone());
        } else if !found.modules.contains(&residency.module) {
            places.problems.push(missing(database, table, residency));
        } else {
            let mode = policies.get(&(database.name.clone(), residency.module.clone())).map(|p| p.mode);
            // With the database's name, so that the job's description says which one it is for.
            let name = format!("{}.{}.{}", quoted(&database.name), quoted(schema), quoted(name));
            let change = change(residency, mode, row.get(3), row.get(4));
            out.extend(change.map(|change| (table.name.clone(), format!("ALTER TABLE {name} {change}"))));
        }
    }
    out
}

fn missing(database: &LogicalDatabase, table: &Table, residency: &Residency) -> Problem {
    let message = format!(
        "policy module {} of database {} does not exist, and table {} waits for it: make a PolicyModule of that name, \
         with hyphens for underscores",
        residency.module, database.name, table.name
    );
    Problem { reason: "ModuleMissing", message }
}

/// What makes a table follow its policy, or only watch it; it goes after `ALTER TABLE name`. `None`: it does already. `mode`: of the
/// PolicyModule; `None`: there is none. `in_force`, `watched`: as `meridian_catalog.tables` has them.
fn change(
    wanted: &Residency,
    mode: Option<Mode>,
    in_force: Option<&str>,
    watched: Option<&str>,
) -> Option<String> {
    let columns: Vec<String> = wanted.columns.iter().map(|c| quoted(c)).collect();
    let call = format!("{}({})", quoted(&wanted.module), columns.join(", "));
    let scope = if wanted.within_super_region == Some(true) { WITHIN_SUPER_REGION } else { "" };
    let scope_in_force = in_force.and_then(|policy| policy.strip_prefix(&call));
    let (is_in_force, is_watched) = (scope_in_force.is_some(), watched == Some(&call));

    let watch = format!("SET RESIDENCY {call} MODE MONITOR");
    match mode {
        Some(Mode::Enforce) | None if scope_in_force == Some(scope) => None,
        // Whoever deletes a PolicyModule does not ask for its policy to be enforced.
        None if is_watched => None,
        Some(Mode::Enforce) | None => Some(format!("SET RESIDENCY {call}{scope} MODE ENFORCE")),
        Some(Mode::Monitor) if is_in_force => Some(format!("DROP RESIDENCY {call}, {watch}")),
        Some(Mode::Monitor) if is_watched => None,
        // Another policy stays in force while this one is tried out beside it.
        Some(Mode::Monitor) => Some(watch),
    }
}

/// What became of a statement that took longer than we waited for it.
enum Job {
    AtWork,
    /// A short while ago.
    Failed(String),
}

/// A job's description is the beginning of the statement that made it.
async fn job(client: &Client, sql: &str) -> Result<Option<Job>, tokio_postgres::Error> {
    let text = "select error from meridian_catalog.jobs where description = left($1, 1000)
        and (finished is null or (error is not null and finished > now() - interval '2 minutes'))
        order by finished is null desc, id desc limit 1";
    let found = client.query_opt(text, &[&sql]).await?;
    Ok(found.map(|row| row.get::<_, Option<String>>(0).map_or(Job::AtWork, Job::Failed)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_job_of_a_policy_holds_up_scripts_and_only_those_of_its_database() {
        let job = r#"ALTER TABLE "app"."public"."people" SET RESIDENCY "m"("a") MODE ENFORCE"#;
        assert!(sets_policy(job, "app"));
        assert!(!sets_policy(job, "ap"));
        assert!(!sets_policy(r#"ALTER TABLE "app"."public"."people" ADD COLUMN n int"#, "app"));
    }

    #[test]
    fn a_table_follows_the_policy_of_the_manifest() {
        let done = |mode, in_force, watched| {
            let wanted = Residency {
                module: "m".to_owned(),
                columns: vec!["a".to_owned(), "b".to_owned()],
                within_super_region: None,
            };
            change(&wanted, mode, in_force, watched).unwrap_or_default()
        };
        let (this, other) = (r#""m"("a", "b")"#, r#""n"("a")"#);
        let (follow, watch) =
            (format!("SET RESIDENCY {this} MODE ENFORCE"), format!("SET RESIDENCY {this} MODE MONITOR"));
        for mode in [Some(Mode::Enforce), None] {
            assert_eq!(done(mode, None, None), follow);
            assert_eq!(done(mode, Some(other), None), follow);
            assert_eq!(done(mode, Some(this), Some(other)), "", "what SQL watches is its own affair");
        }
        assert_eq!(done(Some(Mode::Enforce), Some(other), Some(this)), follow);
        assert_eq!(done(None, None, Some(this)), "", "without its PolicyModule a policy stays watched");
        let monitor = Some(Mode::Monitor);
        assert_eq!(done(monitor, Some(other), None), watch, "the other one stays in force");
        assert_eq!(done(monitor, Some(other), Some(this)), "");
        assert_eq!(done(monitor, Some(this), None), format!("DROP RESIDENCY {this}, {watch}"));
    }

    #[test]
    fn the_scope_of_a_policy_follows_the_manifest() {
        let done = |within_super_region: Option<bool>, mode: Mode, in_force: &str| {
            let wanted =
                Residency { module: "m".to_owned(), columns: vec!["a".to_owned()], within_super_region };
            change(&wanted, Some(mode), Some(in_force), None).unwrap_or_default()
        };
        let (narrow, wide) = (r#""m"("a")"#, r#""m"("a") WITHIN SUPER REGION"#);

        assert_eq!(done(Some(true), Mode::Enforce, wide), "");
        assert_eq!(done(Some(true), Mode::Enforce, narrow), format!("SET RESIDENCY {wide} MODE ENFORCE"));
        assert_eq!(done(None, Mode::Enforce, wide), format!("SET RESIDENCY {narrow} MODE ENFORCE"));
        assert_eq!(
            done(Some(true), Mode::Monitor, wide),
            format!("DROP RESIDENCY {narrow}, SET RESIDENCY {narrow} MODE MONITOR")
        );
    }
}
