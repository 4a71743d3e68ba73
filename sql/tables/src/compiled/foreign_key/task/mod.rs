//! Sends work on the rows of another region to that region, as a remote task. `serve` does it there.
//!
//! A task carries the descriptors that it needs, so it goes by the sender's catalog even if that is not committed.

mod session;
mod failure;

pub use failure::Failure;

use super::keys::{KeyList, KeyValues};
use super::link::{DetachedScope, Link, Scope, Side};
use crate::error::{SqlError, SqlResult};
use crate::policy::{self, Border, Purpose};
use crate::snapshot::{CatalogSnapshot, Object};
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, TableDescriptor};
use futures::future::BoxFuture;
use kv::DomicileId;
use prost::Message;
use session::TaskSession;
use std::collections::BTreeSet;
use std::sync::Arc;
use txn::{Isolation, Recheck, RemoteTask, Ticket, Transaction};

/// How often a check is sent again because rows have changed while it ran.
const REPEATS_MAX: usize = 100;

/// What a task does. Keys that were sent concern the task's domicile; keys that are parked there concern all domiciles.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum Work {
    /// Answers with the number of a key that a child has.
    FindChild = 0,
    /// Answers with the numbers of the keys that a parent has.
    FindParents = 1,
    /// Runs the action, and answers with the keys that it has changed in turn.
    OnDelete = 2,
    OnUpdate = 3,
    /// Fails if a child has one of the parked keys.
    Restrict = 4,
    /// Fails if a child has one of the parked keys, and no parent.
    Verify = 5,
    /// Fails if any child in the domicile lacks its parent.
    VerifyAll = 6,
    /// Fails if any child in the domicile has its parent in the order's partition.
    VerifyDetach = 7,
    /// Answers with the number of a ticket whose proofs, which an action has parked, no longer hold. Cells before 0.10 refuse this.
    VerifyProofs = 8,
}

#[derive(Clone, Message)]
pub struct Order {
    #[prost(enumeration = "Work", tag = "1")]
    pub work: i32,
    #[prost(uint32, tag = "2")]
    pub domicile_id: u32,
    #[prost(uint32, tag = "3")]
    pub child_id: u32,
    #[prost(uint32, tag = "4")]
    pub constraint_oid: u32,
    /// A packed `KeyList`: one batch of keys, or one ticket.
    #[prost(bytes = "vec", tag = "5")]
    pub keys: Vec<u8>,
    /// The keys have the child's types.
    #[prost(bool, tag = "6")]
    pub are_of_child: bool,
    /// No value may come back.
    #[prost(bool, tag = "7")]
    pub is_confined: bool,
    #[prost(message, repeated, tag = "8")]
    pub descriptors: Vec<Descriptor>,
    #[prost(message, required, tag = "9")]
    pub session: TaskSession,
    /// The partition of the parent that stands in its place; 0: none.
    #[prost(uint32, tag = "120")]
    pub partition_id: u32,
    /// The commit can recheck the task. Cells before 0.10 ignore this, and fail the commit on any change in the task's reads.
    #[prost(bool, tag = "121")]
    pub is_rechecked: bool,
}

#[derive(Clone, Message)]
pub struct Answer {
    #[prost(message, optional, tag = "1")]
    pub failure: Option<Failure>,
    #[prost(uint32, repeated, tag = "2")]
    pub numbers: Vec<u32>,
    /// Packed lists, in the order of `Changes::lists`.
    #[prost(bytes = "vec", repeated, tag = "3")]
    pub changes: Vec<Vec<u8>>,
    /// A packed list of the tickets of the task's proofs, which may be empty. Without it the task is not rechecked.
    #[prost(bytes = "vec", optional, tag = "120")]
    pub proofs: Option<Vec<u8>>,
}

/// A task for one constraint and one domicile.
pub struct Task<'a> {
    pub link: &'a Link,
    pub domicile: DomicileId,
    pub work: Work,
    /// Whose types the keys have.
    pub side: Side,
}

impl Task<'_> {
    /// Sends those of the keys that can be found in the domicile, and nothing if there are none. The numbers of the answer count
    /// all keys.
    ///
    /// # Errors
    /// As `send`.
    pub async fn send_keys(&self, scope: &Scope, keys: &[KeyValues]) -> SqlResult<Answer> {
        let end = if self.work == Work::FindParents { &self.link.parent } else { &self.link.child };
        let (mut list, mut numbers) = (KeyList::new(keys.first().map_or(0, Vec::len)), Vec::new());
        for (number, key) in (0..).zip(keys) {
            if end.may_lie_in(self.domicile, key)? {
                list.push(key)?;
                numbers.push(number);
            }
        }
        if numbers.is_empty() {
            return Ok(Answer::default());
        }

        let mut answer = self.send(scope, list).await?;
        for number in &mut answer.numbers {
            *number = *numbers
                .get(*number as usize)
                .ok_or_else(|| malformed("it names a key that was not sent"))?;
        }
        Ok(answer)
    }

    /// # Errors
    /// Why the task has failed; as writes of the transaction.
    pub async fn send(&self, scope: &Scope, keys: KeyList) -> SqlResult<Answer> {
        let keys = keys.into_packed();
        // The statement has added the recheck for keys that parents have given up, but none for the new keys of children.
        let of_children = (self.work == Work::Verify && self.side == Side::Child).then(|| keys.clone());
        let answer = self.run(scope, keys).await?;

        if let Some(proofs) = &answer.proofs {
            let (_, tickets) = KeyList::unpack_all(1, proofs)?;
            scope.txn.add_proof_tickets(&tickets);
            self.add_recheck(scope, Work::VerifyProofs, tickets);
            if let Some(keys) = of_children {
                self.add_recheck(scope, Work::Verify, KeyList::unpack_all(self.link.width(), &keys)?.1);
            }
        }
        Ok(answer)
    }

    fn add_recheck(&self, scope: &Scope, work: Work, tickets: Vec<Ticket>) {
        if tickets.is_empty() {
            return;
        }
        let bytes = size_of_val(&tickets[..]);
        let recheck = ParkedRecheck {
            work,
            tickets,
            child_id: self.link.child.codec.table.id,
            constraint_oid: self.link.key.oid,
            scope: DetachedScope::of(scope),
        };
        scope.txn.add_recheck(Arc::new(recheck), bytes);
    }

    async fn run(&self, scope: &Scope, keys: Vec<u8>) -> SqlResult<Answer> {
        let Task { link, domicile, work, side } = *self;
        let child = &link.child.codec.table;
        let order = Order {
            work: work as i32,
            domicile_id: domicile.0,
            child_id: child.id,
            constraint_oid: link.key.oid,
            keys,
            are_of_child: side == Side::Child,
            is_confined: is_confined(scope, link, domicile),
            descriptors: descriptors(&scope.links.catalog, &self.table_ids(&scope.links.catalog)),
            session: TaskSession::of(&scope.eval, &child.descriptor),
            partition_id: if link.parent_id() == link.key.parent_id { 0 } else { link.parent_id() },
            is_rechecked: scope.txn.has_rechecks()
                && !matches!(work, Work::FindParents | Work::VerifyAll | Work::VerifyDetach),
        };

        let writes = self.acts().then(|| kv::key::table_span(domicile, child.id));
        let task = RemoteTask { domicile, work: order.encode_to_vec().into(), writes };

        // A check that has waited for another transaction runs again here, because a COMMIT cannot restart as a statement can.
        let may_repeat =
            order.is_rechecked && !self.acts() && scope.txn.isolation() == Isolation::ReadCommitted;
        let mut repeats_left = if may_repeat { REPEATS_MAX } else { 0 };
        loop {
            let answer = scope.txn.run_rechecked_task(task.clone(), is_rechecked).await?;
            let mut answer = Answer::decode(answer).map_err(malformed)?;
            let Some(failure) = answer.failure.take() else { return Ok(answer) };
            match failure.restart_at {
                Some(at) if repeats_left > 0 && scope.txn.check().is_ok() => scope.txn.set_commit_from(at),
                _ => return Err(failure.into_error(&scope.txn)),
            }
            repeats_left -= 1;
        }
    }

    fn acts(&self) -> bool {
        matches!(self.work, Work::OnDelete | Work::OnUpdate)
    }

    /// The tables whose descriptors the work needs.
    fn table_ids(&self, catalog: &CatalogSnapshot) -> BTreeSet<u32> {
        let (link, child) = (self.link, &self.link.child.codec.table);
        let mut ids = BTreeSet::from([child.id, link.key.parent_id]);
        let mut parents =
            vec![if self.work == Work::VerifyDetach { link.key.parent_id } else { link.parent_id() }];
        if self.side == Side::Parent {
            ids.extend(catalog.inheritance(child, link.key.oid).iter().map(|(table, _)| table.id));
        }

        if self.acts() {
            parents.extend(child.descriptor.enforced_foreign_keys().map(|key| key.parent_id));
            ids.extend(&child.descriptor.referenced_by);
            for above in child.descriptor.referenced_above().iter().filter_map(|id| catalog.table(*id)) {
                ids.insert(above.id);
                ids.extend(&above.descriptor.referenced_by);
            }
        }
        ids.extend(parents.into_iter().flat_map(|id| catalog.subtree(id)).map(|table| table.id));
        ids
    }
}

fn is_rechecked(answer: &[u8]) -> bool {
    Answer::decode(answer).is_ok_and(|answer| answer.proofs.is_some())
}

/// Verifies at the commit what an action has parked: its proofs, or the new keys of its children.
struct ParkedRecheck {
    work: Work,
    tickets: Vec<Ticket>,
    child_id: u32,
    constraint_oid: u32,
    scope: DetachedScope,
}

impl Recheck for ParkedRecheck {
    fn holds(&self, txn: Transaction) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let scope = self.scope.attach(txn);
            let Ok(Some(link)) = scope.links.get(self.child_id, self.constraint_oid) else { return false };

            for ticket in &self.tickets {
                let task =
                    Task { link: &link, domicile: ticket.domicile, work: self.work, side: Side::Child };
                let answer = task.run(&scope, KeyList::of_tickets(&[*ticket]).into_packed()).await;
                if !answer.is_ok_and(|answer| answer.numbers.is_empty()) {
                    return false;
                }
            }
            true
        })
    }
}

/// Sends the work to each domicile in which keys of the list are parked, and gives the answers.
///
/// # Errors
/// As `Task::send`.
pub async fn send_parked(
    scope: &Scope,
    link: &Link,
    work: Work,
    side: Side,
    tickets: &[Ticket],
) -> SqlResult<Vec<Answer>> {
    let mut answers = Vec::with_capacity(tickets.len());
    for ticket in tickets {
        let list = KeyList::of_tickets(&[*ticket]);
        answers.push(Task { link, domicile: ticket.domicile, work, side }.send(scope, list).await?);
    }
    Ok(answers)
}

/// Whether a task must read the constraint's rows in this domicile, because another region is their home. Two tables that lie
/// there whole and may travel need none: the statement has just read the one from there, and can still commit in one phase.
pub fn is_needed(scope: &Scope, link: &Link, domicile: DomicileId) -> bool {
    let home = database(scope, link).and_then(|database| database.region_of(domicile));
    let lie_together = || link.child.domiciles() == [domicile] && link.parent.domiciles() == [domicile];
    home.is_some_and(|home| home != scope.txn.gateway_region())
        && (is_confined(scope, link, domicile) || !lie_together())
}

/// Whether their reach or a residency policy keeps the constraint's rows in a domicile from coming to this region.
///
/// The policy of any partition of the parent counts, whichever the link goes through: one pass carries the keys of all of them.
pub fn is_confined(scope: &Scope, link: &Link, domicile: DomicileId) -> bool {
    let (catalog, here) = (&scope.links.catalog, scope.txn.gateway_region());
    let database = database(scope, link);
    let home = database.and_then(|database| database.region_of(domicile));
    let has_policy = |table: &TableDescriptor| {
        policy::uses(table).any(|(_, used)| used.purpose == Purpose::Region)
            && home.is_none_or(|home| Border::of(table).separates(database, home, here))
    };

    database.is_some_and(|database| !database.reach(domicile).allows(here))
        || [&link.child, &link.parent].into_iter().any(|end| has_policy(end.codec.descriptor()))
        || catalog.subtree(link.key.parent_id).iter().any(|table| has_policy(&table.descriptor))
        // A partition that is not loaded may have one.
        || catalog.check_answered().is_err()
}

fn database<'s>(scope: &'s Scope, link: &Link) -> Option<&'s DatabaseDescriptor> {
    scope.links.catalog.database_by_id(link.child.codec.descriptor().database_id).map(AsRef::as_ref)
}

/// The tables with their database, enum types and policy modules.
fn descriptors(catalog: &CatalogSnapshot, tables: &BTreeSet<u32>) -> Vec<Descriptor> {
    let mut ids = tables.clone();
    for table in tables.iter().filter_map(|id| catalog.table(*id)) {
        ids.insert(table.descriptor.database_id);
        ids.extend(table.descriptor.enums.iter().map(|used| datum::TypeId(used.type_id).descriptor_id()));
        ids.extend(policy::all_uses(&table.descriptor).map(|used| used.module));
    }

    let descriptor = |id| {
        let kind = match &catalog.entry(id)?.object {
            Object::Database(database) => DescriptorKind::Database((**database).clone()),
            Object::Table(table) => DescriptorKind::Table((**table).clone()),
            Object::Enum(ty) => DescriptorKind::Enum((**ty).clone()),
            Object::PolicyModule(module) => DescriptorKind::PolicyModule(module.descriptor.clone()),
            Object::Routine(routine) => DescriptorKind::Routine((**routine).clone()),
            _ => return None,
        };
        Some(Descriptor::new(id, kind))
    };
    ids.into_iter().filter_map(descriptor).collect()
}

pub fn malformed(why: impl std::fmt::Display) -> SqlError {
    SqlError::internal(format!("a message of a remote task is malformed: {why}"))
}
