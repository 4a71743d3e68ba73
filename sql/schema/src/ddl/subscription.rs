//! The list of subscriptions in a database's descriptor. The replication service decides what a statement changes in it.

use crate::editor::Editor;
use catalog::rights::Need;
use catalog::subscription::Subscription;
use catalog::{DatabaseDescriptor, DescriptorKind};
use planner::parse::ddl::subscription::SubscriptionChange;
use tables::error::{SqlError, SqlResult, SqlState};

pub async fn store(edit: &mut Editor<'_>, change: &SubscriptionChange) -> SqlResult<()> {
    let mut database = (*edit.database()?).clone();
    let list = &mut database.subscriptions;
    let is_outdated = change.old.as_ref().is_some_and(|old| !list.contains(old));
    list.retain(|own| Some(own) != change.old.as_ref());
    if is_outdated || change.new.as_ref().is_some_and(|new| list.iter().any(|own| own.name == new.name)) {
        return Err(edit.txn.retry("the subscription has changed meanwhile").by_schema_change().into());
    }

    if let Some(new) = &change.new {
        if change.old.as_ref().is_none_or(|old| old.owner != new.owner) {
            check_owner(edit, new, new.owner)?;
        }
        list.push(new.clone());
        list.sort_by_key(|own| own.oid);
    }
    edit.put(edit.session.database_id, DescriptorKind::Database(database)).await
}

fn check_owner(edit: &Editor<'_>, subscription: &Subscription, owner: u32) -> SqlResult<()> {
    if edit.snapshot().may(owner, Need::Superuser).is_ok() {
        return Ok(());
    }
    let text = format!("permission denied to change owner of subscription \"{}\"", subscription.name);
    Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text)
        .with_hint("Only a superuser can own a subscription."))
}

/// Refuses a REASSIGN OWNED that would give subscriptions to a role that cannot own them.
pub fn check_heir(edit: &Editor<'_>, roles: &[u32], heir: u32) -> SqlResult<()> {
    let database = edit.database()?;
    let first = database.subscriptions.iter().find(|own| roles.contains(&own.owner));
    first.map_or(Ok(()), |own| check_owner(edit, own, heir))
}

/// Refuses to drop the subscriptions that `goes` selects along with other objects. Their slots would fill the source's disk.
pub fn refuse_implicit_drop(
    database: &DatabaseDescriptor,
    goes: impl Fn(&Subscription) -> bool,
) -> SqlResult<()> {
    let Some(own) = database.subscriptions.iter().find(|own| goes(own)) else {
        return Ok(());
    };
    let text = format!(
        "database \"{}\" is being used by logical replication subscription \"{}\"",
        database.name, own.name
    );
    Err(SqlError::new(SqlState::OBJECT_IN_USE, text)
        .with_hint("Run DROP SUBSCRIPTION in that database first."))
}
