//! A policy module in SQL: what is there, and how it is made what the spec says.

use super::wanted::Wanted;
use crate::gate::top_node;
use crate::sql::{SqlProblem, explain, passes, quoted};
use crds::PolicyKind;
use serde_json::Value;
use tokio_postgres::types::{FromSql, ToSql, Type};
use tokio_postgres::{Client, GenericClient, Transaction, error::SqlState};

/// A module as SQL has it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// `None`: one that this operator does not know.
    pub kind: Option<PolicyKind>,
    pub bytes: i64,
    /// Of the code, in hexadecimal digits.
    pub sha256: String,
    /// `name=value`, by name.
    pub settings: Vec<String>,
    /// Tables.
    pub used_by: Vec<String>,
}

impl Found {
    /// Whether it is what the spec says.
    pub fn is(&self, wanted: &Wanted) -> bool {
        let settings = wanted.settings.iter().map(|(name, value)| format!("{name}={value}"));
        wanted.sha256() == Some(&self.sha256)
            && settings.eq(self.settings.iter().cloned())
            && wanted.takes(self.kind)
    }
}

fn refused(e: tokio_postgres::Error) -> SqlProblem {
    // Also said of new code whose shard keys the stored rows cannot get, which no waiting mends.
    let is_of_rows = e.code() == Some(&SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE);
    match passes(&e) && !is_of_rows {
        true => SqlProblem::Busy(explain(&e)),
        false => SqlProblem::Refused { reason: "ModuleRefused", message: explain(&e) },
    }
}

/// # Errors
/// `Busy`: SQL does not answer now.
pub async fn find(sql: &(impl GenericClient + Sync), name: &str) -> Result<Option<Found>, SqlProblem> {
    let text = "select kind, bytes, sha256, settings, used_by from meridian_catalog.policy_modules
        where database = current_database() and name = $1";
    let found = sql.query_opt(text, &[&name]).await.map_err(|e| SqlProblem::Busy(explain(&e)))?;
    Ok(found.map(|row| Found {
        kind: match row.get(0) {
            "residency" => Some(PolicyKind::Residency),
            "shard key" => Some(PolicyKind::ShardKey),
            _ => None,
        },
        bytes: row.get(1),
        sha256: row.get(2),
        settings: row.get(3),
        used_by: row.get(4),
    }))
}

/// What SQL says of names in the settings of a module that nothing has, or some of it: enough to see what is wrong.
///
/// # Errors
/// SQL does not answer now.
pub async fn warnings(sql: &Client, name: &str) -> Result<Vec<String>, tokio_postgres::Error> {
    let text = "select warning from meridian_catalog.policy_warnings
        where database = current_database() and policy = $1 order by warning limit 20";
    match sql.query(text, &[&name]).await {
        // A database that is not upgraded yet does not tell.
        Err(e) if e.code() == Some(&SqlState::UNDEFINED_TABLE) => Ok(Vec::new()),
        found => Ok(found?.iter().map(|row| row.get(0)).collect()),
    }
}

/// Gives SQL a module in place of `before`, if there is one. Where tables use that, this ends when their rows were looked at.
///
/// # Errors
/// `Refused`: nothing has changed. `Busy`: to be tried again soon.
pub async fn load(
    sql: &mut Client,
    name: &str,
    wanted: &Wanted,
    code: Option<&[u8]>,
    before: Option<&Found>,
) -> Result<Found, SqlProblem> {
    let statement = wanted.statement(name, before.is_some());
    let gone = || SqlProblem::Busy("somebody has just dropped the module".to_owned());
    if let Some(before) = before.filter(|b| !b.used_by.is_empty()) {
        // Whatever SQL takes here is of the kind of before.
        if !wanted.takes(before.kind) {
            return Err(other_kind(
                wanted,
                before.kind,
                &format!("tables use it: {}", before.used_by.join(", ")),
            ));
        }
        run(sql, &statement, code).await?;
        return find(sql, name).await?.ok_or_else(gone);
    }
    // Of what kind code is, SQL says when it has it: so this may have to be undone.
    let transaction = sql.transaction().await.map_err(refused)?;
    if before.is_none() {
        become_owner(&transaction).await.map_err(refused)?;
    }
    run(&transaction, &statement, code).await?;
    let found = find(&transaction, name).await?.ok_or_else(gone)?;
    if !wanted.takes(found.kind) {
        return Err(other_kind(wanted, found.kind, "so is its code"));
    }
    transaction.commit().await.map_err(refused)?;
    Ok(found)
}

/// Only SQL knows the code behind the name of a ready-made module. It tells in a transaction that is rolled back.
///
/// # Errors
/// As [`load`].
pub async fn digest_of_builtin(sql: &mut Client, wanted: &Wanted) -> Result<Option<String>, SqlProblem> {
    /// The name of no PolicyModule, since those begin with a letter.
    const PROBE: &str = "_k8s_probe";

    let transaction = sql.transaction().await.map_err(refused)?;
    run(&transaction, &wanted.statement(PROBE, false), None).await?;
    let found = find(&transaction, PROBE).await?;
    transaction.rollback().await.map_err(refused)?;
    Ok(found.map(|found| found.sha256))
}

/// The top node of EXPLAIN of a statement that replaces a module.
///
/// # Errors
/// As [`load`].
pub async fn explained(sql: &Client, statement: &str, code: Option<&[u8]>) -> Result<Value, SqlProblem> {
    let row = sql.query_one(&format!("EXPLAIN (FORMAT JSON) {statement}"), &parameters(&code)).await;
    row.and_then(|row| row.try_get(0)).map(|TopNode(node)| node).map_err(refused)
}

/// Reads the column of EXPLAIN (FORMAT JSON), whose binary form is its text.
struct TopNode(Value);

impl FromSql<'_> for TopNode {
    fn from_sql(_: &Type, raw: &[u8]) -> Result<TopNode, Box<dyn std::error::Error + Send + Sync>> {
        Ok(TopNode(top_node(std::str::from_utf8(raw)?)))
    }

    fn accepts(ty: &Type) -> bool {
        *ty == Type::JSON
    }
}

/// A new module belongs to the database's owner, who can drop it when its PolicyModule is gone.
async fn become_owner(sql: &Transaction<'_>) -> Result<(), tokio_postgres::Error> {
    let text = "select r.rolname from pg_database d join pg_roles r on r.oid = d.datdba
        where d.datname = current_database()";
    let owner = sql.query_one(text, &[]).await?;
    sql.batch_execute(&format!("set local role {}", quoted(owner.get(0)))).await
}

async fn run(
    sql: &(impl GenericClient + Sync),
    statement: &str,
    code: Option<&[u8]>,
) -> Result<(), SqlProblem> {
    sql.execute(statement, &parameters(&code)).await.map(drop).map_err(refused)
}

fn parameters<'a>(code: &'a Option<&[u8]>) -> Vec<&'a (dyn ToSql + Sync)> {
    code.iter().map(|code| code as &(dyn ToSql + Sync)).collect()
}

fn other_kind(wanted: &Wanted, kind: Option<PolicyKind>, why: &str) -> SqlProblem {
    let text = |kind: Option<PolicyKind>| kind.map_or("unknown".to_owned(), |kind| format!("{kind:?}"));
    let message =
        format!("spec.kind is {}, and the module is of kind {}: {why}", text(wanted.kind), text(kind));
    SqlProblem::Refused { reason: "OtherKind", message }
}

#[cfg(test)]
mod tests {
    use super::super::wanted::Code;
    use super::*;

    #[test]
    fn a_module_is_known_by_its_code_settings_and_kind() {
        let found = Found {
            kind: Some(PolicyKind::Residency),
            bytes: 10,
            sha256: "ab".to_owned(),
            settings: vec!["eu-west=DE".to_owned()],
            used_by: Vec::new(),
        };
        let is = |sha256: &str, value: &str, kind| {
            let settings = vec![("eu-west".to_owned(), value.to_owned())];
            found.is(&Wanted { code: Code::Given { sha256: sha256.to_owned() }, settings, kind })
        };
        assert!(is("ab", "DE", None) && is("ab", "DE", Some(PolicyKind::Residency)));
        assert!(
            !is("cd", "DE", None) && !is("ab", "FR", None) && !is("ab", "DE", Some(PolicyKind::ShardKey))
        );
    }
}
