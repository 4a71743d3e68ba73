//! The end of a statement that wrote rows: actions run breadth first until none is left, and then keys are checked.
//!
//! Each action is one pass that sees what earlier passes wrote and not its own writes, so it meets each child once. A pass
//! covers all partitions of both tables. A queue takes the place of recursion, so a chain of any depth needs no stack.

use super::changes::{Changes, Event, Removals, Suspects};
use super::deferred::Deferred;
use super::fired::Fired;
use super::keys::{KeyList, KeyValues};
use super::link::{Link, Scope, Side};
use super::parents::Batch;
use super::periods::HeldParents;
use super::recheck;
use super::regions;
use super::task::{self, Work};
use super::turns;
use super::updates::{Arrivals, Effects};
use super::verify::{Written, refuse_children, verify};
use crate::compiled::exclusion::Commit;
use crate::compiled::triggers::Firing;
use crate::error::{SqlError, SqlResult};
use crate::host::Host;
use catalog::LocalityKind;
use catalog::foreign_key::Action;
use kv::Key;
use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use txn::Hold;

/// Packed bytes of the keys of one constraint whose parents are looked for in the batch of the commit, or of the unique keys.
const REQUIRED_BYTES_MAX: usize = 1 << 10;
/// The tags of such conditions begin here; lower ones are numbers of unique indexes.
pub const REQUIRED_TAG_FIRST: u64 = 1 << 32;

/// Ends a statement of a transaction that goes on, in place of `Transaction::end_statement`.
///
/// # Errors
/// 23503, or what an action violates; as reads and writes of the transaction.
pub async fn end_statement(scope: &Scope, changes: Changes, deferred: &mut Deferred) -> SqlResult<()> {
    check_statement(scope, run_actions(scope, changes, Commit::Later).await?, deferred).await
}

/// The second half of `end_statement`.
///
/// # Errors
/// As `end_statement`.
pub async fn check_statement(scope: &Scope, acted: Acted, deferred: &mut Deferred) -> SqlResult<()> {
    let checks = Checks::new(scope.clone(), acted, deferred);
    checks.run().await?;
    checks.defer_rest(deferred)
}

/// The checks with which a statement ends in a transaction that goes on.
pub struct Checks {
    scope: Scope,
    immediate: Vec<Suspects>,
    deferred: Vec<Suspects>,
    written: Written,
    parents: Option<Vec<Key>>,
}

impl Checks {
    pub fn new(scope: Scope, Acted { suspects, written }: Acted, modes: &Deferred) -> Checks {
        let (deferred, immediate): (Vec<_>, Vec<_>) =
            suspects.into_iter().partition(|list| modes.is_deferred(&list.link.key));

        // A GLOBAL parent is read nearby, without a lock. An error comes again from `verify`, after those of unique keys.
        let parents = immediate.iter().try_fold(Vec::new(), |mut parents, list| {
            if list.link.parent.codec.descriptor().locality.kind() == LocalityKind::Global {
                return None;
            }
            parents.extend(parent_entries(&scope, list).ok()??.into_iter().map(|(_, entry)| entry));
            Some(parents)
        });
        Checks { scope, immediate, deferred, written, parents }
    }

    /// The entries whose presence under a lock satisfies all immediate foreign keys. `None`: the checks need more than that.
    pub fn parents(&self) -> Option<&[Key]> {
        self.parents.as_deref()
    }

    /// Checks the unique keys and the immediate foreign keys.
    ///
    /// # Errors
    /// As `end_statement`.
    pub async fn run(&self) -> SqlResult<()> {
        let Checks { scope, immediate, written, .. } = self;
        if let Some(parents) = self.parents().filter(|parents| !parents.is_empty())
            && scope.txn.try_end_statement_with(parents).await?
        {
            return Ok(());
        }

        // Two batches take one round trip together. As in PostgreSQL, a duplicate key is reported first.
        let unique = runtime::boxed(|| scope.txn.end_statement());
        let foreign = runtime::boxed(|| verify(scope, immediate, *written, Hold::Lock));
        let (unique, foreign) = tokio::join!(unique, foreign);
        unique?;
        foreign
    }

    /// Leaves the keys of deferred constraints to the transaction.
    ///
    /// # Errors
    /// 54000: too many keys wait.
    pub fn defer_rest(self, deferred: &mut Deferred) -> SqlResult<()> {
        self.deferred.into_iter().try_for_each(|suspects| deferred.add(&self.scope, suspects))
    }
}

/// The keys of new children, each with its parent's entry. `None` unless the list is short and each parent has only one possible place.
fn parent_entries(scope: &Scope, list: &Suspects) -> SqlResult<Option<Vec<(KeyValues, Key)>>> {
    if list.side != Side::Child || list.keys.end() > REQUIRED_BYTES_MAX {
        return Ok(None);
    }
    let mut batches = list.keys.batches();
    let batch = Batch::new(&list.link, Side::Child, batches.unpack()?.unwrap_or_default());

    let (count, mut found) = (batch.keys.len(), Vec::new());
    for part in batch.by_partition(scope)? {
        let entries = part.entries(scope)?;
        if entries.iter().any(|places| places.len() != 1) {
            return Ok(None);
        }
        found.extend(part.keys.into_iter().zip(entries.concat()));
    }
    Ok((found.len() == count && batches.tickets.is_empty()).then_some(found))
}

/// Ends a statement whose transaction commits next. A few parents are left to the commit, which saves a round trip.
/// With `Commit::Later`, its searches for children get rechecks, as in a transaction block.
///
/// # Errors
/// As `end_statement`.
pub async fn end_transaction(scope: &Scope, changes: Changes, commit: Commit) -> SqlResult<Required> {
    let Acted { suspects, written } = run_actions(scope, changes, commit).await?;

    let (mut required, mut rest) = (Required::default(), Vec::new());
    for list in suspects {
        if written == Written::MayHaveGone || !required.take_on(scope, &list).await? {
            rest.push(list);
        }
    }
    verify(scope, &rest, written, Hold::Await).await?;
    Ok(required)
}

/// The keys that are left to check when all actions have run.
pub struct Acted {
    suspects: Vec<Suspects>,
    written: Written,
}

/// Runs all actions that follow from the changes. It leaves their AFTER triggers in the queue.
///
/// # Errors
/// As `end_statement`; what a trigger raises.
pub async fn run_actions(scope: &Scope, changes: Changes, commit: Commit) -> SqlResult<Acted> {
    let mut actions = Actions::new(scope, changes, commit)?;
    while let Some((_, pass)) = actions.queue.pop_front() {
        actions.run_pass(scope, pass).await?;
    }
    actions.finish(scope)
}

/// The actions of a statement that have yet to run, and the keys that are left to check.
pub struct Actions {
    firing: Option<Arc<Firing>>,
    commit: Commit,
    /// The passes, each with its turn.
    queue: VecDeque<(u64, Vec<Removals>)>,
    /// How many of the passes that have yet to run write children.
    acting_passes: usize,
    suspects: Vec<Suspects>,
    written: Written,
}

impl Actions {
    /// # Errors
    /// A list of keys is corrupt: a bug.
    pub fn new(scope: &Scope, mut changes: Changes, commit: Commit) -> SqlResult<Actions> {
        let firing = changes.firing.take();
        let (suspects, removals) = changes.into_work();
        let mut actions = Actions {
            firing,
            commit,
            queue: VecDeque::new(),
            acting_passes: 0,
            suspects,
            written: Written::StillThere,
        };
        actions.add(scope, removals, 0)?;
        Ok(actions)
    }

    fn add(&mut self, scope: &Scope, removals: Vec<Removals>, first_turn: u64) -> SqlResult<()> {
        if removals.is_empty() {
            return Ok(());
        }
        for (turn, lists) in turns::divide(removals, first_turn)? {
            for pass in passes(scope, lists) {
                self.acting_passes += usize::from(pass[0].acts());
                self.queue.push_back((turn, pass));
            }
        }
        Ok(())
    }

    /// Runs passes until AFTER triggers are due, and returns the turn before which these fire. `None`: no pass is left.
    /// Once no pass would write, the triggers wait for the checks.
    ///
    /// # Errors
    /// As `run_actions`.
    pub async fn run_until_triggers(&mut self, scope: &Scope) -> SqlResult<Option<u64>> {
        while let Some((turn, pass)) = self.queue.pop_front() {
            if self.firing.as_ref().is_some_and(|firing| firing.is_due_before(turn)) && self.acting_passes > 0
            {
                self.queue.push_front((turn, pass));
                scope.txn.see_own_writes();
                return Ok(Some(turn));
            }
            self.run_pass(scope, pass).await?;
        }
        Ok(None)
    }

    async fn run_pass(&mut self, scope: &Scope, pass: Vec<Removals>) -> SqlResult<()> {
        self.acting_passes -= usize::from(pass[0].acts());
        for removals in &pass {
            removals.link.check_time_zone(&scope.eval)?;
            if self.commit == Commit::Later && scope.txn.is_weak() {
                recheck::prepare(scope, removals).await?;
            }
            wait_for_new_children(scope, removals).await?;
        }
        scope.txn.look_at_present().await?;
        scope.txn.see_own_writes();

        let (event, action) = (pass[0].event, pass[0].event.action(&pass[0].link));
        let turn = self.firing.as_deref().map_or(0, Firing::begin_turn);
        let (mut more_suspects, mut more_removals) = (Vec::new(), Vec::new());
        match action {
            Action::NoAction => {}
            Action::Restrict => restrict(scope, &pass).await?,
            Action::Cascade | Action::SetNull | Action::SetDefault => {
                self.written = Written::MayHaveGone;
                (more_suspects, more_removals) =
                    Box::pin(act(scope, event, &pass, self.firing.as_ref())).await?.into_work();
            }
        }

        // A default may be the very key that has gone.
        if matches!(action, Action::NoAction | Action::SetDefault) {
            pass.into_iter().try_for_each(|removals| gather(&mut self.suspects, old_keys(removals)))?;
        }
        more_suspects.into_iter().try_for_each(|more| gather(&mut self.suspects, more))?;
        self.add(scope, more_removals, turn)
    }

    /// Call it when no pass is left.
    ///
    /// # Errors
    /// As `Link::check_time_zone`.
    pub fn finish(self, scope: &Scope) -> SqlResult<Acted> {
        let Actions { commit, mut suspects, written, .. } = self;
        suspects.iter().try_for_each(|list| list.link.check_time_zone(&scope.eval))?;

        // Without a recheck, any other writer of the same parents would fail the commit.
        let has_new_periods =
            suspects.iter().any(|list| list.link.key.has_period && list.side == Side::Child);
        if has_new_periods && commit == Commit::Later && scope.txn.is_weak() {
            scope.txn.add_recheck(Arc::new(HeldParents), size_of::<Arc<HeldParents>>());
        }

        scope.txn.see_own_writes();
        suspects.sort_by_key(|list| list.side);
        Ok(Acted { suspects, written })
    }
}

/// Groups the lists by their declared constraint and their event. No group is empty.
fn passes(scope: &Scope, lists: Vec<Removals>) -> Vec<Vec<Removals>> {
    let mut ranks: BTreeMap<u32, usize> = BTreeMap::new();
    let mut groups: BTreeMap<(usize, Event), Vec<Removals>> = BTreeMap::new();
    for list in lists {
        let (_, oid) = scope.links.catalog.declaration(&list.link.child.codec.table, list.link.key.oid);
        let next = ranks.len();
        groups.entry((*ranks.entry(oid).or_insert(next), list.event)).or_default().push(list);
    }
    groups.into_values().collect()
}

/// Writers of new children hold a lock on their parent's entry. The remover has waited for those on the primary index when it
/// locked the row. Any other entry's deletion waits when it is sent, and only then does the search see these children.
async fn wait_for_new_children(scope: &Scope, removals: &Removals) -> SqlResult<()> {
    let parent = &removals.link.parent;
    if !parent.is_by_primary() || parent.codec.descriptor().is_partitioned() {
        scope.txn.flush().await?;
    }
    Ok(())
}

fn old_keys(Removals { link, keys, .. }: Removals) -> Suspects {
    Suspects { link, side: Side::Parent, keys }
}

/// Keeps one list for each side of a constraint, however many passes there are.
fn gather(lists: &mut Vec<Suspects>, more: Suspects) -> SqlResult<()> {
    match lists.iter_mut().find(|list| list.is_beside(&more)) {
        Some(list) => list.keys.append(&more.keys)?,
        None => lists.push(more),
    }
    Ok(())
}

async fn restrict(scope: &Scope, pass: &[Removals]) -> SqlResult<()> {
    for Removals { link, keys, .. } in pass {
        let mut batches = keys.batches();
        while let Some(keys) = batches.unpack()? {
            refuse_children(scope, link, &keys).await?;
        }
        task::send_parked(scope, link, Work::Restrict, Side::Parent, &batches.tickets).await?;
    }
    Ok(())
}

/// One pass over the child table, or over its partitions.
async fn act(
    scope: &Scope,
    event: Event,
    pass: &[Removals],
    firing: Option<&Arc<Firing>>,
) -> SqlResult<Changes> {
    // The statements of a trigger move the transaction's read point, and the pass must not meet its own writes.
    let fixed = firing.map(|_| Scope { txn: scope.txn.with_own_writes(), ..scope.clone() });
    let scope = fixed.as_ref().unwrap_or(scope);

    let mut children: BTreeMap<u32, Vec<&Removals>> = BTreeMap::new();
    for list in pass {
        children.entry(list.link.key.oid).or_default().push(list);
    }

    let firing = firing.map(|firing| {
        let rows =
            pass.iter().map(|list| &list.link.child.codec).map(|codec| (codec.table.id, codec.indexes[0].id));
        (firing, Arc::new(scope.txn.watch_nested(rows.collect())))
    });
    let mut changes = Changes::of_partitions(&scope.links);
    changes.firing = firing.as_ref().map(|(firing, _)| Arc::clone(*firing));
    let mut effects = Effects { changes, arrivals: Some(Arrivals::default()), fired: None };
    for lists in children.into_values() {
        let (link, keys) = (&lists[0].link, joined(&lists)?);
        scope.links.catalog.check_replica_identity(&link.child.codec.table, event.operation(link))?;

        // As in PostgreSQL, the child's BEFORE triggers, defaults and checks run as the owner of the table that declares the key.
        let owner = scope.links.catalog.declaration(&link.child.codec.table, link.key.oid).0.descriptor.owner;
        let _acting = Host::of(&scope.eval).map(|host| host.act_as(owner));
        let of_owner = evaluating_as(scope, owner);
        let scope = of_owner.as_ref().unwrap_or(scope);

        effects.changes.turn_to(&link.child.codec.table)?;
        effects.fired =
            firing.clone().map(|(firing, watch)| Fired::new(firing.clone(), watch, scope, link, event));
        if let Some(fired) = &effects.fired {
            fired.begin(scope).await?;
        }

        let mut batches = keys.batches();
        while let Some(keys) = batches.unpack()? {
            regions::act(scope, link, event, &keys, &mut effects).await?;
        }
        regions::act_on_parked(scope, link, event, &batches.tickets, &mut effects).await?;
        if let Some(fired) = &effects.fired {
            fired.end(scope).await?;
        }
    }

    if let Some(arrivals) = &mut effects.arrivals {
        arrivals.write(&scope.txn).await?;
    }
    Ok(effects.changes)
}

/// The scope with another role as `current_user`, if that makes a difference.
fn evaluating_as(scope: &Scope, role_id: u32) -> Option<Scope> {
    let session = scope.eval.session.as_ref().filter(|_| role_id != scope.role_id)?.as_role(role_id)?;
    let mut scope = scope.clone();
    scope.eval.session = Some(session);
    Some(scope)
}

/// The keys that all partitions of a parent have given up, so that a child is searched once.
fn joined<'l>(lists: &[&'l Removals]) -> SqlResult<Cow<'l, KeyList>> {
    let first: &'l Removals = lists[0];
    let mut keys = Cow::Borrowed(&first.keys);
    for list in &lists[1..] {
        keys.to_mut().append(&list.keys)?;
    }
    Ok(keys)
}

/// The keys of new children whose parents the commit requires.
#[derive(Default)]
pub struct Required(Vec<(Arc<Link>, KeyValues)>);

impl Required {
    /// Leaves a list to the commit, if it is short and each of its parents can lie in one place only; says whether it did.
    async fn take_on(&mut self, scope: &Scope, list: &Suspects) -> SqlResult<bool> {
        let Some(required) = parent_entries(scope, list)? else { return Ok(false) };
        for (key, entry) in required {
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
