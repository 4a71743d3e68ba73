//! Applies the grants of roles, database by database. Each database's statements are one transaction with the declaration.

use super::catalog::{Roles, problem};
use super::editor::{Editor, STATEMENT_TIMEOUT};
use super::grants::Inventory;
use crate::sql::{Server, SqlProblem};
use crds::{DatabaseRole, Grant};
use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};
use tokio_postgres::{Client, error::SqlState};

pub struct Grantor<'a> {
    server: &'a Server<'a>,
    resources: &'a [DatabaseRole],
    /// Each database is read once, for all roles. `None`: it does not exist.
    databases: BTreeMap<String, Option<(Client, Inventory)>>,
}

impl<'a> Grantor<'a> {
    pub fn new(server: &'a Server<'a>, resources: &'a [DatabaseRole]) -> Grantor<'a> {
        Grantor { server, resources, databases: BTreeMap::new() }
    }

    /// Brings each database's grants to `wanted`, and then reports the first that had to be left out.
    pub async fn grant(
        &mut self,
        editor: &mut Editor<'_>,
        name: &str,
        wanted: &[Grant],
    ) -> Result<(), SqlProblem> {
        let declared = editor.found(name)?.declaration.iter().flat_map(|it| &it.grants);
        let databases: BTreeSet<String> =
            declared.chain(wanted).map(|grant| grant.database.clone()).collect();
        let mut first = Ok(());
        for database in databases {
            first = first.and(self.grant_in(editor, &database, name, wanted).await);
        }
        first
    }

    async fn grant_in(
        &mut self,
        editor: &mut Editor<'_>,
        database: &str,
        name: &str,
        wanted: &[Grant],
    ) -> Result<(), SqlProblem> {
        self.open(&editor.roles, database).await?;
        let before = editor.found(name)?.declaration.clone().unwrap_or_default();
        let own: Vec<Grant> = wanted.iter().filter(|grant| grant.database == database).cloned().collect();
        let mut after = before.clone();
        after.grants.retain(|grant| grant.database != database);
        after.grants.extend(own.clone());
        after.grants.sort_by(|a, b| a.database.cmp(&b.database));

        let (sql, mut statements, missing) = match &self.databases[database] {
            Some((sql, inventory)) => (
                sql,
                inventory.statements(name, &before.grants, &own),
                inventory.missing(&own).map(|it| ("TableMissing", it)),
            ),
            None => (
                &editor.admin,
                Vec::new(),
                (!own.is_empty()).then(|| ("DatabaseMissing", format!("database {database}"))),
            ),
        };
        statements.extend((after != before).then(|| after.statement(name)));
        if !statements.is_empty() {
            // The statements of one message are one transaction.
            editor.may_write()?;
            sql.batch_execute(&statements.join("; ")).await.map_err(problem)?;
            tracing::info!(database = editor.database, role = name, "grants");
            editor.roles.0.entry(name.to_owned()).and_modify(|role| role.declaration = Some(after));
        }
        missing.map_or(Ok(()), |(reason, what)| {
            Err(SqlProblem::Refused { reason, message: format!("{what} does not exist yet") })
        })
    }

    async fn open(&mut self, roles: &Roles, database: &str) -> Result<(), SqlProblem> {
        let Entry::Vacant(entry) = self.databases.entry(database.to_owned()) else { return Ok(()) };
        let sql = match self.server.connect_as_operator(database).await {
            Err(error) if error.code() == Some(&SqlState::INVALID_CATALOG_NAME) => {
                entry.insert(None);
                return Ok(());
            }
            other => other.map_err(problem)?,
        };
        sql.batch_execute(STATEMENT_TIMEOUT).await.map_err(problem)?;

        let declared = roles.declared().flat_map(|(_, declaration)| &declaration.grants);
        let all = declared.chain(self.resources.iter().flat_map(|resource| &resource.spec.grants));
        let schemas: BTreeSet<_> =
            all.filter(|it| it.database == database).map(|it| it.schema.clone()).collect();
        let inventory = Inventory::read(&sql, database, &Vec::from_iter(schemas)).await.map_err(problem)?;
        entry.insert(Some((sql, inventory)));
        Ok(())
    }
}
