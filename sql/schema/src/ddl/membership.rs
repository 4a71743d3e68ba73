//! GRANT and REVOKE of membership in roles.

use crate::editor::Editor;
use crate::rows::locks::{Fact, Lock};
use catalog::DescriptorKind;
use catalog::rights::{self, MembershipOptions, predefined};
use tables::error::{SqlError, SqlResult, SqlState};

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Change {
    Grant(MembershipOptions),
    /// Turns an option off, or else ends the membership.
    Revoke(Option<MembershipOptions>),
}

/// Changes the membership of each of `members` in each of `roles`.
pub async fn change(
    edit: &mut Editor<'_>,
    roles: &[String],
    members: &[String],
    change: Change,
) -> SqlResult<()> {
    for role in roles {
        let (id, _) = edit.role(role)?;
        for member in members {
            let is_grant = matches!(change, Change::Grant(_));
            if is_grant && id == predefined::DATABASE_OWNER {
                let text = format!("role \"{role}\" cannot have explicit members");
                return Err(SqlError::new(SqlState::INVALID_GRANT_OPERATION, text));
            }
            if is_grant && edit.role(member)?.0 == predefined::DATABASE_OWNER {
                let text = format!("role \"{member}\" cannot be a member of any role");
                return Err(SqlError::new(SqlState::INVALID_GRANT_OPERATION, text));
            }
            if predefined::contains(edit.role(member)?.0) {
                let text = format!("the memberships of predefined role \"{member}\" cannot be changed");
                return Err(SqlError::unsupported(text));
            }
            match change {
                Change::Grant(options) => grant(edit, (id, role), member, options).await?,
                Change::Revoke(option) => revoke(edit, (id, role), member, option).await?,
            }
        }
    }
    Ok(())
}

async fn grant(
    edit: &mut Editor<'_>,
    (role_id, role): (u32, &str),
    member: &str,
    options: MembershipOptions,
) -> SqlResult<()> {
    let (id, old) = edit.role(member)?;
    let above = rights::memberships(edit.snapshot(), role_id);
    if above.contains(&id) {
        let text = format!("role \"{role}\" is a member of role \"{}\"", old.name);
        return Err(SqlError::new(SqlState::INVALID_GRANT_OPERATION, text));
    }

    let mut new = (*old).clone();
    if !new.member_of.contains(&role_id) {
        new.member_of.push(role_id);

        // Two grants must not close a cycle together.
        edit.require(Lock::Withdraw(Fact::Memberships(id)));
        above.into_iter().for_each(|role| edit.require(Lock::Rely(Fact::Memberships(role))));
    }
    new.change_membership(role_id, options);

    if new == *old {
        edit.notice(format!("role \"{}\" is already a member of role \"{role}\"", old.name));
        return Ok(());
    }
    edit.put(id, DescriptorKind::Role(new)).await
}

async fn revoke(
    edit: &mut Editor<'_>,
    (role_id, role): (u32, &str),
    member: &str,
    option: Option<MembershipOptions>,
) -> SqlResult<()> {
    let (id, old) = edit.role(member)?;
    if !old.member_of.contains(&role_id) {
        let text = format!("role \"{}\" is not a member of role \"{role}\"", old.name);
        edit.outcome.notices.push(SqlError::warning(SqlState::WARNING, text));
        return Ok(());
    }

    let mut new = (*old).clone();
    match option {
        Some(option) => new.change_membership(role_id, option),
        None => new.end_membership(role_id),
    }
    edit.put(id, DescriptorKind::Role(new)).await
}
