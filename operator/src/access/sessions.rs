//! Ends the sessions whose log-in a manifest has removed. A pool would otherwise keep its access for as long as its connections live.

use super::catalog::{Roles, problem};
use super::declaration::Login;
use super::editor::Editor;
use crate::sql::SqlProblem;
use std::collections::BTreeSet;

const OF_ROLES: &str =
    "select pg_terminate_backend(pid) from pg_stat_activity where usename = any($1::text[])";
const OF_ACCOUNT: &str =
    "select pg_terminate_backend(pid) from pg_stat_activity join meridian_catalog.logins using (pid)
    where usename = $1 and auth_method = 'jwt' and identity = $2";

/// The declared ServiceAccounts: the name of a role, and the subject of a token.
pub type Accounts = BTreeSet<(String, String)>;

pub fn accounts(roles: &Roles) -> Accounts {
    let mut accounts = Accounts::new();
    for (name, declaration) in roles.declared() {
        if let Some(Login::ServiceAccounts(subjects)) = &declaration.login {
            accounts.extend(subjects.iter().map(|subject| (name.to_owned(), subject.clone())));
        }
    }
    accounts
}

/// Call it after the rules are written, so that the clients cannot come back. `before`: the accounts at the start of the pass.
pub async fn end_removed(editor: &Editor<'_>, before: &Accounts) -> Result<(), SqlProblem> {
    let Editor { admin, roles, .. } = editor;
    let closed = roles.declared().filter(|(name, it)| it.no_login_is_ours && !roles.0[*name].can_log_in);
    let closed: Vec<&str> = closed.map(|(name, _)| name).collect();
    if !closed.is_empty() && editor.charge.converges() {
        admin.execute(OF_ROLES, &[&closed]).await.map_err(problem)?;
    }
    for (role, subject) in before.difference(&accounts(roles)) {
        admin.execute(OF_ACCOUNT, &[role, subject]).await.map_err(problem)?;
    }
    Ok(())
}
