//! Counts the work that a router causes in the database's domicile. Leases and heartbeats use the system domicile, and are left out.

use crate::world::World;
use async_trait::async_trait;
use kv::{BatchReply, BatchRequest, Key, KvError, Request};
use kv_client::Sender;
use planner::{Plan, Rel};
use sim::cluster::OPEN;
use std::{cell::Cell, sync::Arc};
use tables::query::{QueryContext, QueryError, QueryRunner, RowStream};
use txn::Transaction;

// A simulation has a thread of its own.
thread_local! {
    static CALLS: Cell<u64> = const { Cell::new(0) };
    static PLANS: Cell<u64> = const { Cell::new(0) };
}

#[derive(Clone, Copy)]
pub struct Work {
    pub calls: u64,
    pub commands: u64,
    pub plans: u64,
}

impl Work {
    pub fn so_far(world: &World) -> Work {
        let replicas = world.cluster.serving().into_iter().flat_map(|(_, cell)| cell.replicas());
        let replicas: Vec<_> = replicas.filter(|replica| replica.descriptor().domicile() == OPEN).collect();
        let is_one_range = replicas.iter().all(|replica| replica.range_id() == replicas[0].range_id());
        assert!(is_one_range, "the database must stay in one range");

        // Each command that writes takes the next lease index, and the extension of a lease takes none.
        let commands = replicas.iter().map(|replica| replica.applied().lease_index).max().unwrap();
        Work { calls: CALLS.get(), commands, plans: PLANS.get() }
    }

    pub fn since(self, before: Work) -> Work {
        Work {
            calls: self.calls - before.calls,
            commands: self.commands - before.commands,
            plans: self.plans - before.plans,
        }
    }

    /// Combines two runs of a case. Background work can add calls and commands, but no plans.
    pub fn of_either_run(self, other: Work) -> Work {
        Work {
            calls: self.calls.min(other.calls),
            commands: self.commands.min(other.commands),
            plans: self.plans.max(other.plans),
        }
    }
}

/// Meters the routers that start from now on.
pub fn install(world: &World) {
    let mut tuning = world.tuning.lock();
    tuning.wrap_sender = Some(|sender| Arc::new(CallCounter(sender)));
    tuning.query_runner = Some(|| Arc::new(PlanCounter));
}

struct CallCounter(Arc<dyn Sender>);

#[async_trait]
impl Sender for CallCounter {
    async fn send(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        if batch.iter().any(is_for_database) {
            CALLS.set(CALLS.get() + 1);
            tracing::debug!(requests = ?batch.iter().collect::<Vec<_>>(), "call");
        }
        self.0.send(batch).await
    }

    fn end_of_part(&self, key: &Key) -> Option<Key> {
        self.0.end_of_part(key)
    }
}

fn is_for_database(request: &Request) -> bool {
    kv::key::domicile_of(&request.span().start).is_ok_and(|domicile| domicile == OPEN)
}

/// Takes the place of DataFusion, whose threads cannot run in virtual time. A lowered plan is counted, and returns no rows.
struct PlanCounter;

#[async_trait]
impl QueryRunner for PlanCounter {
    async fn run(
        &self,
        _: &Arc<Plan>,
        _: &Rel,
        _: QueryContext,
        _: &Transaction,
    ) -> Result<RowStream, QueryError> {
        PLANS.set(PLANS.get() + 1);
        Ok(Box::pin(futures::stream::empty()))
    }
}
