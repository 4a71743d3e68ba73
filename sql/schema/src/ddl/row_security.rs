//! Row-security policies, and the switches of row-level security.

use super::{grant, views};
use crate::editor::{Editor, undefined_table};
use catalog::rights::PUBLIC;
use catalog::row_security::{Command, RowPolicy, RowSecurity};
use catalog::view::ViewDefinition;
use catalog::{Feature, TableDescriptor};
use planner::bind::views::{describe_policy, policy_query};
use planner::parse::ddl::{ObjectName, WrittenExpr};
use planner::parse::row_security::{Clauses, RowPolicyAction, RowPolicyStatement, RowSecuritySwitch};
use std::collections::BTreeSet;
use tables::error::{SqlError, SqlResult, SqlState};

fn edit_security(table: &mut TableDescriptor, change: impl FnOnce(&mut RowSecurity)) {
    let mut security = table.row_security.take().unwrap_or_default();
    change(&mut security);
    security.policies.sort_by(|a, b| a.name.cmp(&b.name));
    table.row_security = (*security != RowSecurity::default()).then_some(security);
}

pub fn switch(table: &mut TableDescriptor, switch: RowSecuritySwitch) {
    edit_security(table, |security| match switch {
        RowSecuritySwitch::Enable => security.is_enabled = true,
        RowSecuritySwitch::Disable => security.is_enabled = false,
        RowSecuritySwitch::Force => security.is_forced = true,
        RowSecuritySwitch::NoForce => security.is_forced = false,
    });
}

/// Returns the command's tag.
pub async fn execute(edit: &mut Editor<'_>, statement: &RowPolicyStatement) -> SqlResult<&'static str> {
    let RowPolicyStatement { name, table: table_name, action } = statement;
    let may_be_absent = matches!(action, RowPolicyAction::Drop { if_exists: true });
    let Some((id, table)) = views::find(edit, table_name, None)? else {
        if !may_be_absent {
            return Err(undefined_table(table_name));
        }
        edit.notice(format!("relation \"{table_name}\" does not exist, skipping"));
        return Ok("DROP POLICY");
    };
    edit.covered(id)?;

    match action {
        RowPolicyAction::Create { command, is_restrictive, clauses } => {
            edit.snapshot().cluster_version.require(Feature::RowSecurity)?;
            must_be_free(&table, name)?;
            let new = RowPolicy {
                oid: edit.new_id().await?,
                name: name.clone(),
                command: *command as i32,
                is_restrictive: *is_restrictive,
                roles: vec![PUBLIC],
                ..RowPolicy::default()
            };
            let new = with_clauses(edit, new, table_name, clauses)?;
            put(edit, id, new).await.map(|()| "CREATE POLICY")
        }
        RowPolicyAction::Alter(clauses) => {
            let new = with_clauses(edit, named(&table, name)?, table_name, clauses)?;
            put(edit, id, new).await.map(|()| "ALTER POLICY")
        }
        RowPolicyAction::Rename { to } => {
            must_be_free(&table, to)?;
            put(edit, id, RowPolicy { name: to.clone(), ..named(&table, name)? })
                .await
                .map(|()| "ALTER POLICY")
        }
        RowPolicyAction::Drop { .. } => {
            match named(&table, name) {
                Ok(policy) => remove(edit, id, policy.oid).await?,
                Err(_) if may_be_absent => edit.notice(format!(
                    "policy \"{name}\" for relation \"{table_name}\" does not exist, skipping"
                )),
                Err(missing) => return Err(missing),
            }
            Ok("DROP POLICY")
        }
    }
}

pub fn named(table: &TableDescriptor, name: &str) -> SqlResult<RowPolicy> {
    table.row_policies().iter().find(|policy| policy.name == name).cloned().ok_or_else(|| {
        let text = format!("policy \"{name}\" for table \"{}\" does not exist", table.name);
        SqlError::new(SqlState::UNDEFINED_OBJECT, text)
    })
}

fn must_be_free(table: &TableDescriptor, name: &str) -> SqlResult<()> {
    if table.row_policies().iter().all(|policy| policy.name != name) {
        return Ok(());
    }
    let text = format!("policy \"{name}\" for table \"{}\" already exists", table.name);
    Err(SqlError::new(SqlState::DUPLICATE_OBJECT, text))
}

fn with_clauses(
    edit: &mut Editor<'_>,
    mut policy: RowPolicy,
    table: &ObjectName,
    clauses: &Clauses,
) -> SqlResult<RowPolicy> {
    let misplaced = match policy.command() {
        Command::Select | Command::Delete if clauses.check.is_some() => {
            Some("WITH CHECK cannot be applied to SELECT or DELETE")
        }
        Command::Insert if clauses.using.is_some() => Some("only WITH CHECK expression allowed for INSERT"),
        _ => None,
    };
    if let Some(text) = misplaced {
        return Err(SqlError::new(SqlState::SYNTAX_ERROR, text));
    }

    if !clauses.roles.is_empty() {
        policy.roles = grant::grantees(edit, &clauses.roles)?;
    }
    if policy.roles.len() > 1 && policy.roles.contains(&PUBLIC) {
        let warning = SqlError::warning(
            SqlState::INVALID_PARAMETER_VALUE,
            "ignoring specified roles other than PUBLIC",
        );
        edit.outcome.notices.push(warning.with_hint("All roles are members of the PUBLIC role."));
        policy.roles = vec![PUBLIC];
    }

    for (stored, written) in [(&mut policy.using, &clauses.using), (&mut policy.check, &clauses.check)] {
        if let Some(written) = written {
            *stored = Some(expression(edit, table, written)?);
        }
    }
    Ok(policy)
}

fn expression(edit: &Editor<'_>, table: &ObjectName, written: &WrittenExpr) -> SqlResult<ViewDefinition> {
    let described = describe_policy(table, &written.expr, &edit.catalog)?;
    let definition = views::definition_of(edit, &policy_query(table, &written.sql), described)?;

    // A temporary relation goes with its session, and a policy that went with it would change who sees what.
    let schemas: Vec<u32> =
        definition.relation_ids().filter_map(|id| edit.snapshot().entry(id)?.schema_id()).collect();
    if schemas.iter().any(|schema| edit.snapshot().is_temporary(*schema) && *schema != schemas[0]) {
        return Err(SqlError::unsupported(
            "a row-security policy of a permanent table cannot use temporary relations",
        ));
    }
    Ok(definition)
}

/// Writes a new or changed policy, and lists its table with the other relations that it names.
pub async fn put(edit: &mut Editor<'_>, id: u32, policy: RowPolicy) -> SqlResult<()> {
    let named: BTreeSet<u32> = policy.other_relation_ids().collect();
    let mut table = edit.table_to_edit(id)?;
    edit_security(&mut table, |security| {
        security.policies.retain(|other| other.oid != policy.oid);
        security.policies.push(policy);
    });
    edit.put_table(id, table).await?;

    for source_id in named {
        let Some(source) = edit.snapshot().table(source_id) else { continue };
        let mut source = (*source.descriptor).clone();
        source.used_by_row_policies.retain(|user| *user != id && edit.snapshot().table(*user).is_some());
        source.used_by_row_policies.push(id);
        edit.put_table(source_id, source).await?;
    }
    Ok(())
}

pub async fn remove(edit: &mut Editor<'_>, id: u32, oid: u32) -> SqlResult<()> {
    let mut table = edit.table_to_edit(id)?;
    edit_security(&mut table, |security| security.policies.retain(|policy| policy.oid != oid));
    edit.put_table(id, table).await
}

/// DROP OWNED: takes a role out of the policies in the database. One that names no other role goes.
pub async fn forget_role(edit: &mut Editor<'_>, role: u32) -> SqlResult<()> {
    for (id, mut table) in naming_role(edit, role) {
        edit_security(&mut table, |security| {
            security.policies.iter_mut().for_each(|policy| policy.roles.retain(|named| *named != role));
            security.policies.retain(|policy| !policy.roles.is_empty());
        });
        edit.put_table(id, table).await?;
    }
    Ok(())
}

fn naming_role(edit: &Editor<'_>, role: u32) -> Vec<(u32, TableDescriptor)> {
    let tables = edit.snapshot().tables(edit.session.database_id);
    let naming =
        tables.filter(|(_, table)| table.row_policies().iter().any(|policy| policy.roles.contains(&role)));
    naming.map(|(id, table)| (id, (**table).clone())).collect()
}
