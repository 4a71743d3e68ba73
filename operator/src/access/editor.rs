//! Changes roles in SQL, and keeps a pass's view of them current. Only the steward's editor writes.

use super::catalog::{self, Roles, problem};
use super::role::Change;
use crate::sql::SqlProblem;
use crate::steward::{self, Charge};
use tokio_postgres::Client;

/// A statement that waits for somebody's long transaction must not hold up the other roles.
pub const STATEMENT_TIMEOUT: &str = "SET statement_timeout = '20s'";
pub const STEWARD_AWAITED: &str = "StewardAwaited";

pub struct Editor<'a> {
    pub admin: Client,
    /// Read again after each change, because a refusal depends on the memberships of other roles.
    pub roles: Roles,
    pub charge: &'a Charge,
    /// The Database's name, for the log.
    pub database: &'a str,
}

impl Editor<'_> {
    pub fn found(&self, name: &str) -> Result<&catalog::Role, SqlProblem> {
        self.roles
            .0
            .get(name)
            .ok_or_else(|| SqlProblem::Busy(format!("somebody has just dropped role {name}")))
    }

    pub fn may_write(&self) -> Result<(), SqlProblem> {
        match self.charge.converges() {
            true => Ok(()),
            false => Err(SqlProblem::Refused { reason: STEWARD_AWAITED, message: steward::awaited() }),
        }
    }

    /// Runs the statements and records the declaration, in one transaction. It writes nothing if nothing differs.
    pub async fn commit(&mut self, name: &str, change: Change) -> Result<(), SqlProblem> {
        let Change { statements, mut declaration } = change;
        let before = self.roles.0.get(name).and_then(|role| role.declaration.as_ref());
        if statements.is_empty() && before == Some(&declaration) {
            return Ok(());
        }

        self.may_write()?;
        let transaction = self.admin.transaction().await.map_err(problem)?;
        transaction.batch_execute(&statements.join("; ")).await.map_err(problem)?;
        let mut stored = catalog::settings_of(&transaction, name).await.map_err(problem)?;
        for (parameter, setting) in declaration.settings.iter_mut().filter(|(_, it)| it.stored.is_none()) {
            setting.stored = stored.remove(parameter);
        }
        transaction.batch_execute(&declaration.statement(name)).await.map_err(problem)?;
        transaction.commit().await.map_err(problem)?;

        tracing::info!(database = self.database, role = name, "role");
        self.read_roles().await
    }

    pub async fn execute(&mut self, sql: &str) -> Result<(), SqlProblem> {
        self.may_write()?;
        self.admin.batch_execute(sql).await.map_err(problem)?;
        tracing::info!(database = self.database, sql, "role");
        self.read_roles().await
    }

    async fn read_roles(&mut self) -> Result<(), SqlProblem> {
        self.roles =
            Roles::read(&self.admin).await.map_err(problem)?.expect("this connection has read them before");
        Ok(())
    }
}
