//! The end of a statement that wrote rows: actions run breadth first until none is left, and then keys are checked.
//!
//! Each action is one pass that sees what earlier passes wrote and not its own writes, so it meets each child once. A queue takes
//! the place of recursion, so a chain of any depth needs no stack.

use super::changes::{Changes, Removals, Suspects};
use super::deferred::Deferred;
use super::keys::KeyValues;
use super::link::{Link, Scope, Side};
use super::parents::Batch;
use super::recheck;
use super::regions;
use super::task::{self, Work};
use super::verify::{Written, refuse_children, verify};
use crate::compiled::exclusion::Commit;
use crate::error::{SqlError, SqlResult};
use catalog::foreign_key::Action;
use std::collections::VecDeque;
use std::sync::Arc;
use txn::Hold;

/// Packed bytes of the keys of one constraint whose parents the commit itself looks for.
const REQUIRED_BYTES_MAX: usize = 1 << 10;
/// The tags of such conditions begin here; lower ones are numbers of unique indexes.
pub const REQUIRED_TAG_FIRST: u64 = 1 << 32;

/// Ends a statement of a transaction that goes on, in place of `Transaction::end_statement`.
///
/// # Errors
/// 23503, or what an action violates; as reads and writes of the transaction.
pub async fn end_statement(scope: &Scope, changes: Changes, deferred: &mut Deferred) -> SqlResult<()> {
    let (suspects, written) = run_actions(scope, changes, Commit::Later).await?;
    let (later, now): (Vec<_>, Vec<_>) =
        suspects.into_iter().partition(|s| deferred.is_deferred(&s.link.key));

    // Unique keys and foreign keys take one round trip together. As in PostgreSQL, a duplicate key is told first.
    let (unique, foreign) = tokio::join!(scope.txn.end_statement(), verify(scope, &now, written, Hold::Lock));
    unique?;
    foreign?;

    later.into_iter().try_for_each(|suspects| deferred.add(suspects))
}

/// Ends a statement whose transaction commits next. A few parents are left to the commit, which saves a round trip.
///
/// # Errors
/// As `end_statement`.
pub async fn end_transaction(scope: &Scope, changes: Changes) -> SqlResult<Required> {
    let (suspects, written) = run_actions(scope, changes, Commit::Next).await?;

    let (mut required, mut rest) = (Required::default(), Vec::new());
    for list in suspects {
        if written == Written::MayHaveGone || !required.take_on(scope, &list).await? {
            rest.push(list);
        }
    }
    verify(scope, &rest, written, Hold::Prove).await?;
    Ok(required)
}

/// Runs all actions that follow from the changes, and gives the keys that are left to check.
async fn run_actions(scope: &Scope, changes: Changes, commit: Commit) -> SqlResult<(Vec<Suspects>, Written)> {
    let (mut suspects, removals) = changes.into_work();
    let mut queue = VecDeque::from(removals);
    let mut written = Written::StillThere;

    while let Some(removals) = queue.pop_front() {
        if commit == Commit::Later && scope.txn.is_weak() {
            recheck::prepare(scope, &removals).await?;
        }
        wait_for_new_children(scope, &removals).await?;
        scope.txn.look_at_present().await?;
        scope.txn.see_own_writes();

        match removals.event.action(&removals.link) {
            Action::NoAction => gather(&mut suspects, old_keys(removals))?,
            Action::Restrict => restrict(scope, &removals).await?,
            action @ (Action::Cascade | Action::SetNull | Action::SetDefault) => {
                written = Written::MayHaveGone;
                let (more_suspects, more_removals) = act(scope, &removals).await?.into_work();
                if action == Action::SetDefault {
                    // The default may be the very key that has gone.
                    gather(&mut suspects, old_keys(removals))?;
                }
                more_suspects.into_iter().try_for_each(|more| gather(&mut suspects, more))?;
                queue.extend(more_removals);
            }
        }
    }

    scope.txn.see_own_writes();
    suspects.sort_by_key(|list| list.side);
    Ok((suspects, written))
}

/// Writers of new children hold a lock on their parent's entry. The remover has waited for those on the primary index when it
/// locked the row. Any other entry's deletion waits when it is sent, and only then does the search see these children.
async fn wait_for_new_children(scope: &Scope, removals: &Removals) -> SqlResult<()> {
    if !removals.link.parent.is_by_primary() {
        scope.txn.flush().await?;
    }
    Ok(())
}

fn old_keys(Removals { link, keys, .. }: Removals) -> Suspects {
    Suspects { link, side: Side::Parent, keys }
}

/// Keeps one list for each side of a constraint, however many passes there are.
fn gather(lists: &mut Vec<Suspects>, more: Suspects) -> SqlResult<()> {
    match lists.iter_mut().find(|list| (list.link.key.oid, list.side) == (more.link.key.oid, more.side)) {
        Some(list) => list.keys.append(&more.keys)?,
        None => lists.push(more),
    }
    Ok(())
}

async fn restrict(scope: &Scope, removals: &Removals) -> SqlResult<()> {
    let mut batches = removals.keys.batches();
    while let Some(keys) = batches.unpack()? {
        refuse_children(scope, &removals.link, Side::Parent, &keys).await?;
    }
    task::send_parked(scope, &removals.link, Work::Restrict, Side::Parent, &batches.tickets).await?;
    Ok(())
}

/// One pass over the child table.
async fn act(scope: &Scope, Removals { link, event, keys }: &Removals) -> SqlResult<Changes> {
    let mut changes = Changes::of(&scope.links, &link.child.codec.table)?;
    let mut batches = keys.batches();
    while let Some(keys) = batches.unpack()? {
        regions::act(scope, link, *event, &keys, &mut changes).await?;
    }
    regions::act_on_parked(scope, link, *event, &batches.tickets, &mut changes).await?;
    Ok(changes)
}

/// The keys of new children whose parents the commit requires.
#[derive(Default)]
pub struct Required(Vec<(Arc<Link>, KeyValues)>);

impl Required {
    /// Leaves a list to the commit, if it is short and each of its parents can lie in one place only; says whether it did.
    async fn take_on(&mut self, scope: &Scope, list: &Suspects) -> SqlResult<bool> {
        if list.side != Side::Child || list.keys.end() > REQUIRED_BYTES_MAX {
            return Ok(false);
        }
        let batch = Batch::new(&list.link, Side::Child, list.keys.batches().unpack()?.unwrap_or_default());
        let entries = batch.entries(scope)?;
        if entries.iter().any(|places| places.len() != 1) {
            return Ok(false);
        }

        for (key, entry) in batch.keys.into_iter().zip(entries.concat()) {
            scope.txn.require_present(entry, REQUIRED_TAG_FIRST + self.0.len() as u64).await?;
            self.0.push((list.link.clone(), key));
        }
        Ok(true)
    }

    /// 23503 for the failed condition with this tag, if it is one of these.
    pub fn violation(&self, scope: &Scope, tag: u64) -> Option<SqlError> {
        let (link, key) = self.0.get(usize::try_from(tag.checked_sub(REQUIRED_TAG_FIRST)?).ok()?)?;
        Some(link.violation(scope, Side::Child, key))
    }
}
