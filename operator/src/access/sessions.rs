//! Ends the sessions whose log-in a manifest has removed. A pool would otherwise keep its access for as long as its connections live.

use super::catalog::problem;
use super::editor::Editor;
use super::role::Change;
use crate::sql::SqlProblem;

const OF_ROLES: &str =
    "select pg_terminate_backend(pid) from pg_stat_activity where usename = any($1::text[])";
const OF_ACCOUNTS: &str =
    "select pg_terminate_backend(pid) from pg_stat_activity join meridian_catalog.logins using (pid)
    where usename = $1 and auth_method = 'jwt' and identity = any($2::text[])";

/// Call it after the rules are written, so that the clients cannot come back. Every pass repeats it until [`forget_removed`] has run.
pub async fn end_removed(editor: &Editor<'_>) -> Result<(), SqlProblem> {
    let Editor { admin, roles, .. } = editor;
    if !editor.charge.converges() {
        return Ok(());
    }

    let closed = roles.declared().filter(|(name, it)| it.no_login_is_ours && !roles.0[*name].can_log_in);
    let closed: Vec<&str> = closed.map(|(name, _)| name).collect();
    if !closed.is_empty() {
        admin.execute(OF_ROLES, &[&closed]).await.map_err(problem)?;
    }
    for (role, declaration) in roles.declared().filter(|(_, it)| !it.removed_accounts.is_empty()) {
        let subjects = Vec::from_iter(&declaration.removed_accounts);
        admin.execute(OF_ACCOUNTS, &[&role, &subjects]).await.map_err(problem)?;
    }
    Ok(())
}

/// Records that the removed ServiceAccounts have no sessions left. Call it only if both the rules and [`end_removed`] have succeeded.
pub async fn forget_removed(editor: &mut Editor<'_>) -> Result<(), SqlProblem> {
    let pending = editor.roles.declared().filter(|(_, it)| !it.removed_accounts.is_empty());
    let pending: Vec<_> = pending.map(|(role, it)| (role.to_owned(), it.clone())).collect();
    for (role, mut declaration) in pending {
        declaration.removed_accounts.clear();
        editor.commit(&role, Change { statements: Vec::new(), declaration }).await?;
    }
    Ok(())
}
