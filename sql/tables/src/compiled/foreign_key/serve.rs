//! Does the work of a remote task, in a cell of the region where the rows live.
//!
//! An action is one pass over one table, as at the gateway. The keys that it changes in turn are parked in the region, and the
//! gateway queues their tickets in their place. So actions and checks, deferred ones too, have the same order wherever rows lie.

use super::changes::{Changes, Event, Suspects};
use super::keys::{KeyList, KeyValues};
use super::link::{Link, Links, Scope, Side};
use super::task::{Answer, Failure, Order, Work, malformed};
use super::updates::Effects;
use super::verify::{Written, refuse_children, verify, verify_part};
use super::{children, detach, parents, regions};
use crate::compiled::exclusion;
use crate::compiled::table::TableCodec;
use crate::error::{SqlError, SqlResult};
use crate::policy::{PolicyModules, Reader};
use crate::snapshot::CatalogSnapshot;
use futures::future::BoxFuture;
use kv::{Bytes, DomicileId};
use prost::Message;
use std::sync::Arc;
use txn::{Hold, TaskRunner, Transaction, TxnError};

/// Packed bytes of a list that goes back with the answer if its keys may travel. A longer one is parked.
const ANSWERED_BYTES_MAX: usize = 64 << 10;
/// Policy modules that a cell keeps loaded for tasks.
const MODULES_MAX: usize = 64;
/// No role has this id, so the errors of a task show only keys that everybody may read.
const NOBODY: u32 = 0;

/// Runs the tasks that foreign keys send to a cell.
#[derive(Default)]
pub struct ForeignKeyTasks {
    modules: PolicyModules,
}

impl TaskRunner for ForeignKeyTasks {
    fn run<'a>(&'a self, txn: &'a Transaction, work: Bytes) -> BoxFuture<'a, Bytes> {
        Box::pin(async move {
            let answer = match Order::decode(work) {
                Ok(order) => self.serve(txn, &order).await.map_err(|error| match order.is_confined {
                    true => Failure::without_values(error, txn.gateway_region()),
                    false => Failure::of(error),
                }),
                Err(error) => Err(Failure::of(malformed(error))),
            };
            let mut answer =
                answer.unwrap_or_else(|failure| Answer { failure: Some(failure), ..Default::default() });
            answer.proofs = txn.proof_tickets().map(|tickets| KeyList::of_tickets(&tickets).into_packed());
            answer.encode_to_vec().into()
        })
    }
}

impl ForeignKeyTasks {
    async fn serve(&self, txn: &Transaction, order: &Order) -> SqlResult<Answer> {
        let catalog = CatalogSnapshot::new(0, order.descriptors.clone());
        self.modules.provide(&catalog, Reader::Transaction(txn)).await?;
        if self.modules.count() > MODULES_MAX {
            self.modules.retain(&catalog);
        }
        if order.is_rechecked {
            txn.collect_proofs(DomicileId(order.domicile_id));
        }

        let eval = order.session.clone().into_context(catalog.enums());
        let scope = Scope { links: Links::new(Arc::new(catalog)), txn: txn.clone(), eval, role_id: NOBODY };
        let link = scope.links.get(order.child_id, order.constraint_oid)?;
        let mut link = link.ok_or_else(|| malformed("it lacks its constraint"))?;
        if order.partition_id != 0 {
            link = scope.links.through(&link, order.partition_id)?;
        }

        let serving = Serving { scope: &scope, link: &link, order, domicile: DomicileId(order.domicile_id) };
        serving.work().await.map_err(|error| name_conflict(error, &link.child.codec, &scope))
    }
}

/// A task writes to one table, so a failed condition is that of one of its unique indexes.
fn name_conflict(error: SqlError, written: &TableCodec, scope: &Scope) -> SqlError {
    match &error.0.txn {
        Some(TxnError::ConditionFailed { tag, key }) => written.unique_violation(*tag, key, &scope.eval),
        _ => error,
    }
}

struct Serving<'a> {
    scope: &'a Scope,
    link: &'a Arc<Link>,
    order: &'a Order,
    domicile: DomicileId,
}

/// The keys of an order; one of the two is empty.
struct Keys {
    sent: Vec<KeyValues>,
    parked: Vec<KeyValues>,
}

impl Serving<'_> {
    async fn work(&self) -> SqlResult<Answer> {
        let Serving { scope, link, order, domicile } = *self;
        let side = if order.are_of_child { Side::Child } else { Side::Parent };
        let keys = || self.keys(link.width());

        let (mut numbers, mut changes) = (Vec::new(), Vec::new());
        match Work::try_from(order.work).map_err(malformed)? {
            Work::FindChild => {
                numbers.extend(children::find_in(scope, link, domicile, side, &keys().await?.sent).await?)
            }
            Work::FindParents => {
                numbers = parents::find_in(scope, link, domicile, &keys().await?.sent).await?
            }
            Work::OnDelete => changes = self.act(Event::Delete).await?,
            Work::OnUpdate => changes = self.act(Event::Update).await?,
            Work::Restrict => refuse_children(scope, link, &keys().await?.parked).await?,
            Work::Verify => {
                let mut suspects = Suspects::new(link, side);
                keys().await?.parked.iter().try_for_each(|key| suspects.keys.push(key))?;
                verify(scope, &[suspects], Written::MayHaveGone, Hold::Await).await?;
            }
            Work::VerifyAll => verify_part(scope, link, domicile).await?,
            Work::VerifyDetach => detach::verify_in(scope, link, domicile).await?,
            Work::VerifyProofs => numbers.extend(Box::pin(self.first_failed_proof()).await?),
        }
        Ok(Answer { numbers: numbers.into_iter().map(|n| n as u32).collect(), changes, ..Default::default() })
    }

    /// The number of the first ticket whose proofs no longer hold.
    async fn first_failed_proof(&self) -> SqlResult<Option<usize>> {
        let (txn, (_, tickets)) = (&self.scope.txn, KeyList::unpack_all(1, &self.order.keys)?);
        for (number, ticket) in tickets.into_iter().enumerate() {
            let Some(entries) = txn.verify_proofs(ticket).await? else { return Ok(Some(number)) };
            if exclusion::have_rival(&self.link.child.codec, txn, entries).await? {
                return Ok(Some(number));
            }
        }
        Ok(None)
    }

    async fn keys(&self, width: usize) -> SqlResult<Keys> {
        let (sent, tickets) = KeyList::unpack_all(width, &self.order.keys)?;
        let mut parked = Vec::new();
        for ticket in tickets {
            parked.extend(KeyList::unpack_all(width, &self.scope.txn.parked(ticket).await?)?.0);
        }
        Ok(Keys { sent, parked })
    }

    /// Runs the action, and gives its changes as an answer has them.
    async fn act(&self, event: Event) -> SqlResult<Vec<Vec<u8>>> {
        let Serving { scope, link, order, domicile } = *self;
        let keys = self.keys(event.width(link)).await?;
        let changes = Changes::of_enabled(&scope.links, &link.child.codec.table)?;
        let mut effects = Effects { changes, arrivals: None, fired: None };
        // The child may have no part in the domicile where its parent's keys are parked.
        if link.child.domiciles().contains(&domicile) {
            children::act_in(scope, link, domicile, event, &keys.sent, &mut effects).await?;
        }
        regions::act(scope, link, event, &keys.parked, &mut effects).await?;
        let mut changes = effects.changes;

        // Most new keys have a parent, and then they need no second task.
        changes.sift_from(scope, 1).await?;
        let lists: Vec<&mut KeyList> = changes.lists().collect();
        let mut packed = Vec::with_capacity(lists.len());
        for list in lists {
            let stays = order.is_confined || list.end() > ANSWERED_BYTES_MAX;
            let answered = if stays { list.park(&scope.txn, domicile).await? } else { list.clone() };
            packed.push(answered.into_packed());
        }

        scope.txn.park_proofs().await?;
        scope.txn.flush().await?;
        scope.txn.end_statement().await?;

        // The end of the statement adds proofs only for keys that are unique across regions.
        scope.txn.park_proofs().await?;
        scope.txn.flush().await?;
        Ok(packed)
    }
}
