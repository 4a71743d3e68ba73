//! Drops temporary schemas that have outlived their session.
//!
//! A schema says which start of which router made it. That router knows whether the session is still there. For the others
//! it changes a heartbeat row as long as it has such schemas, and they take it for dead when the row has stood still for
//! `SILENT_ROUNDS_MAX` of their own rounds. Rounds that fail do not count, so neither an outage nor a wrong clock costs a table.

use crate::change::DescriptorChange;
use crate::publish::Publisher;
use crate::{rows, unattended};
use catalog::descriptor::TemporarySession;
use catalog::names::{self, Name, NameKind};
use catalog::{ClusterVersion, Descriptor, DescriptorKind, reserved};
use futures::future::BoxFuture;
use kv::{Bytes, Key, Span};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tables::error::SqlResult;
use txn::{Db, Transaction, TxnOptions};

const ROUND: Duration = Duration::from_secs(10);
const SILENT_ROUNDS_MAX: u32 = 30;
/// An open schema change must not hold up the next heartbeat.
const LOCK_TIMEOUT_MS: u64 = 2_000;

/// The sessions of a router, as their temporary schemas name them.
pub trait TemporarySchemas: Send + Sync {
    fn session_for(&self, pid: i32) -> TemporarySession;
    /// Those that are there now.
    fn in_use(&self) -> Vec<TemporarySession>;
}

/// Looks for abandoned temporary schemas, now and then; never ends.
pub fn sweep_temporary(publisher: Publisher, sessions: Arc<dyn TemporarySchemas>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut sweeper = Sweeper::default();
        loop {
            runtime::beat::pause(ROUND).await;
            if let Err(error) = sweeper.round(&publisher, &*sessions).await {
                tracing::debug!(%error, "abandoned temporary tables are dropped later");
            }
        }
    })
}

/// One start of one router.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Start {
    router_id: u64,
    micros: i64,
}

impl Start {
    fn of(session: &TemporarySession) -> Start {
        Start { router_id: session.router_id, micros: session.started_micros }
    }

    fn heartbeat_key(self) -> Key {
        reserved::setting_key(&format!("heartbeat.pg_temp_{}_{}", self.router_id, self.micros))
    }
}

struct TemporarySchema {
    id: u32,
    database_id: u32,
    session: TemporarySession,
}

/// What was last seen of another router.
#[derive(Default)]
struct Pulse {
    heartbeat: Option<Bytes>,
    silent_rounds: u32,
}

impl Pulse {
    /// Notes this round's heartbeat, and says whether the router is dead.
    fn has_stopped(&mut self, heartbeat: Option<Bytes>) -> bool {
        self.silent_rounds = if heartbeat == self.heartbeat { self.silent_rounds + 1 } else { 0 };
        self.heartbeat = heartbeat;
        self.silent_rounds >= SILENT_ROUNDS_MAX
    }
}

#[derive(Default)]
struct Sweeper {
    catalog_version: u64,
    cluster_version: ClusterVersion,
    /// Those at that version of the catalog.
    schemas: Vec<TemporarySchema>,
    others: BTreeMap<Start, Pulse>,
    has_heartbeat: bool,
}

impl Sweeper {
    async fn round(&mut self, publisher: &Publisher, sessions: &dyn TemporarySchemas) -> SqlResult<()> {
        let (db, own) = (publisher.db(), Start::of(&sessions.session_for(0)));
        self.list_schemas(db).await?;
        self.beat(db, own).await?;

        // A session is older than its schema, so the sessions are listed after the schemas.
        let in_use: BTreeSet<i32> = sessions.in_use().iter().map(|session| session.pid).collect();
        let dead = self.dead_routers(db, own).await?;
        let is_abandoned = |schema: &&TemporarySchema| match Start::of(&schema.session) {
            start if start == own => !in_use.contains(&schema.session.pid),
            start => dead.contains(&start),
        };
        let schemas: Vec<_> = self.schemas.iter().filter(is_abandoned).collect();
        if schemas.is_empty() {
            return Ok(());
        }

        let options = TxnOptions { lock_timeout_ms: LOCK_TIMEOUT_MS, ..Default::default() };
        unattended::change(publisher, options, |txn| drop_schemas(txn, &schemas, &dead)).await?;
        tracing::info!(schemas = schemas.len(), "abandoned temporary tables are dropped");
        Ok(())
    }

    /// Reads past the cache, which is to hold only what sessions use.
    async fn list_schemas(&mut self, db: &Db) -> SqlResult<()> {
        let txn = db.begin(TxnOptions { start: Some(db.clock().now().to_timestamp()), ..Default::default() });
        let counter = txn.get(reserved::catalog_version_key()).await?;
        let version = rows::counter_value(counter.as_deref())?;
        if version == self.catalog_version {
            return Ok(());
        }

        // No other schema has a name that begins with "pg_".
        let reserved_in = |id| Span::new(Name::schema(id, "pg_").key(), Name::schema(id, "pg_~").key());
        let databases = rows::read_named(&txn, &[names::span(0, NameKind::Database, 0)]).await?;
        let spans: Vec<Span> = databases.iter().map(|database| reserved_in(database.id)).collect();

        let temporary = |descriptor: Descriptor| {
            let DescriptorKind::Schema(schema) = descriptor.kind? else { return None };
            Some(TemporarySchema {
                id: descriptor.id,
                database_id: schema.database_id,
                session: schema.temporary?,
            })
        };
        self.schemas = rows::read_named(&txn, &spans).await?.into_iter().filter_map(temporary).collect();
        self.cluster_version = rows::stored_cluster_version(&txn).await?;
        self.catalog_version = version;
        Ok(())
    }

    async fn beat(&mut self, db: &Db, own: Start) -> SqlResult<()> {
        let is_needed = self.schemas.iter().any(|schema| Start::of(&schema.session) == own);
        if is_needed {
            db.put(own.heartbeat_key(), db.entropy().below(u64::MAX).to_be_bytes().to_vec()).await?;
        } else if self.has_heartbeat {
            db.run(Default::default(), |txn| async move { txn.delete(own.heartbeat_key()).await }).await?;
        }
        self.has_heartbeat = is_needed;
        Ok(())
    }

    async fn dead_routers(&mut self, db: &Db, own: Start) -> SqlResult<BTreeSet<Start>> {
        let starts =
            self.schemas.iter().map(|schema| Start::of(&schema.session)).filter(|start| *start != own);
        let (mut dead, others): (BTreeSet<Start>, BTreeSet<Start>) =
            starts.partition(|start| start.router_id == own.router_id);
        // Routers of earlier releases have no heartbeat.
        if self.cluster_version < ClusterVersion::V0_3 {
            return Ok(dead);
        }

        self.others.retain(|start, _| others.contains(start));
        for start in others {
            let heartbeat = db.get(start.heartbeat_key()).await?;
            if self.others.entry(start).or_default().has_stopped(heartbeat) {
                dead.insert(start);
            }
        }
        Ok(dead)
    }
}

/// Drops the schemas with all that is in them. Foreign keys do not leave a temporary schema, so no other table changes.
async fn drop_schemas(
    txn: Transaction,
    schemas: &[&TemporarySchema],
    dead: &BTreeSet<Start>,
) -> SqlResult<Vec<DescriptorChange>> {
    for start in dead {
        txn.delete(start.heartbeat_key()).await?;
    }

    let mut spans = Vec::new();
    for TemporarySchema { id, database_id, session } in schemas {
        spans.push(Span::point(Name::schema(*database_id, &session.schema_name()).key()));
        spans.extend(
            [NameKind::Type, NameKind::Routine, NameKind::Relation]
                .map(|kind| names::span(*database_id, kind, *id)),
        );
    }
    spans.sort_by(|a, b| a.start.cmp(&b.start));

    let change = |before: Descriptor| DescriptorChange {
        id: before.id,
        after: dropped(&before),
        before: Some(before),
    };
    let mut going = rows::read_named(&txn, &spans).await?;
    let users = routines_needing(&txn, schemas, &going).await?;
    going.extend(users);
    let parents = without_children(&txn, &going).await?;
    Ok(going.into_iter().map(change).chain(parents).collect())
}

/// Takes temporary children off the lists of the parents that stay.
async fn without_children(txn: &Transaction, going: &[Descriptor]) -> SqlResult<Vec<DescriptorChange>> {
    let going_ids: BTreeSet<u32> = going.iter().map(|descriptor| descriptor.id).collect();
    let named: BTreeSet<u32> = going
        .iter()
        .filter_map(|own| own.table())
        .flat_map(|table| table.inherits_from.iter().copied())
        .collect();
    let parent_ids: Vec<u32> = named.difference(&going_ids).copied().collect();
    if parent_ids.is_empty() {
        return Ok(Vec::new());
    }

    let change = |before: Descriptor| {
        let mut after = Descriptor { version: before.version + 1, ..before.clone() };
        if let Some(DescriptorKind::Table(parent)) = &mut after.kind {
            parent.inherited_by.retain(|id| !going_ids.contains(id));
        }
        DescriptorChange { id: before.id, before: Some(before), after: Some(after) }
    };
    Ok(rows::read(txn, &parent_ids).await?.into_iter().flatten().map(change).collect())
}

/// The routines of other schemas with a temporary type in their signature. Nothing that stays may call them.
async fn routines_needing(
    txn: &Transaction,
    schemas: &[&TemporarySchema],
    going: &[Descriptor],
) -> SqlResult<Vec<Descriptor>> {
    let databases: BTreeSet<u32> = schemas.iter().map(|schema| schema.database_id).collect();
    let spans: Vec<Span> = databases.into_iter().map(names::routines_span).collect();
    let going: BTreeSet<u32> = going.iter().map(|descriptor| descriptor.id).collect();

    let mut routines = rows::read_named(txn, &spans).await?;
    routines.retain(|found| match &found.kind {
        Some(DescriptorKind::Routine(routine)) => {
            !going.contains(&found.id) && routine.needed_ids().any(|id| going.contains(&id))
        }
        _ => false,
    });
    Ok(routines)
}

/// What stays of an object until its rows are erased.
fn dropped(before: &Descriptor) -> Option<Descriptor> {
    let mut after = Descriptor { version: before.version + 1, ..before.clone() };
    match after.kind.as_mut()? {
        DescriptorKind::Table(table) => table.dropped = true,
        DescriptorKind::Sequence(sequence) => sequence.dropped = true,
        _ => return None,
    }
    Some(after)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_heartbeat_starts_the_count_of_silent_rounds_anew() {
        let mut pulse = Pulse::default();
        assert!((1..SILENT_ROUNDS_MAX).all(|_| !pulse.has_stopped(None)));

        let beat = || Some(Bytes::from_static(b"1"));
        assert!((0..SILENT_ROUNDS_MAX).all(|_| !pulse.has_stopped(beat())));
        assert!(pulse.has_stopped(beat()));
    }
}
