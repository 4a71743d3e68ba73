//! Drops temporary schemas that have outlived their session.
//!
//! A schema's name says which start of which router made it. That router knows whether the session is still there. For the others
//! it changes a heartbeat row as long as it has such schemas, and they take it for dead when the row has stood still for
//! `SILENT_ROUNDS_MAX` of their own rounds. Rounds that fail do not count, so neither an outage nor a wrong clock costs a table.

use super::editor;
use catalog::{ClusterVersion, DescriptorKind, reserved};
use kv::{Bytes, Key, Timestamp};
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlResult, came_of};
use tables::snapshot::{CatalogSnapshot, Object};
use txn::{Db, Transaction, TxnOptions};

const ROUND: Duration = Duration::from_secs(10);
const SILENT_ROUNDS_MAX: u32 = 30;
/// An open schema change must not hold up the next heartbeat.
const LOCK_TIMEOUT_MS: u64 = 2_000;

/// The names that a router gives to the temporary schemas of its sessions.
pub trait TemporarySchemas: Send + Sync {
    fn name_for(&self, pid: i32) -> String;
    /// Those of the sessions that are there now.
    fn in_use(&self) -> BTreeSet<String>;
}

/// Looks for abandoned temporary schemas, now and then; never ends.
pub async fn sweep_temporary(db: Db, sessions: Arc<dyn TemporarySchemas>) {
    let mut sweeper = Sweeper::default();
    loop {
        tokio::time::sleep(ROUND).await;
        if let Err(error) = sweeper.round(&db, &*sessions).await {
            tracing::debug!(%error, "abandoned temporary tables are dropped later");
        }
    }
}

/// The part of a temporary schema's name that all sessions of a router share.
fn router_of(schema: &str) -> &str {
    schema.rsplit_once('_').map_or(schema, |(router, _)| router)
}

fn heartbeat_key(router: &str) -> Key {
    reserved::setting_key(&format!("heartbeat.{router}"))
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
    /// The temporary schemas at that version of the catalog, by id.
    schemas: BTreeMap<u32, String>,
    others: BTreeMap<String, Pulse>,
    has_heartbeat: bool,
}

impl Sweeper {
    async fn round(&mut self, db: &Db, sessions: &dyn TemporarySchemas) -> SqlResult<()> {
        self.read_catalog(db).await?;
        let own = sessions.name_for(0);
        let own = router_of(&own);
        self.beat(db, own).await?;

        // A session is older than its schema, so the sessions are listed after the schemas.
        let in_use = sessions.in_use();
        let dead = &self.dead_routers(db, own).await?;
        let is_abandoned = |name: &String| {
            dead.contains(router_of(name)) || (router_of(name) == own && !in_use.contains(name))
        };
        let schemas: &BTreeSet<u32> =
            &self.schemas.iter().filter(|(_, name)| is_abandoned(name)).map(|(id, _)| *id).collect();
        if schemas.is_empty() {
            return Ok(());
        }

        let options = TxnOptions { lock_timeout_ms: LOCK_TIMEOUT_MS, ..Default::default() };
        db.run(options, |txn| async move { came_of(drop_schemas(&txn, schemas, dead).await) }).await??;
        tracing::info!(schemas = schemas.len(), "abandoned temporary tables are dropped");
        Ok(())
    }

    /// Reads without a descriptor lease, which an idle router is not to hold.
    async fn read_catalog(&mut self, db: &Db) -> SqlResult<()> {
        let counter = db.get(reserved::catalog_version_key()).await?;
        if counter.map_or(Ok(0), |bytes| editor::counter_value(&bytes))? == self.catalog_version {
            return Ok(());
        }

        let options = TxnOptions { start: Some(db.clock().now().to_timestamp()), ..Default::default() };
        let (version, descriptors) = editor::load(&db.begin(options), false).await?;
        let catalog = CatalogSnapshot::new(version, Timestamp::ZERO, descriptors);
        let temporary = catalog.entries().filter_map(|entry| match &entry.object {
            Object::Schema(schema) if catalog.is_temporary(entry.id) => Some((entry.id, schema.name.clone())),
            _ => None,
        });
        self.schemas = temporary.collect();
        (self.catalog_version, self.cluster_version) = (version, catalog.cluster_version);
        Ok(())
    }

    async fn beat(&mut self, db: &Db, own: &str) -> SqlResult<()> {
        let is_needed = self.schemas.values().any(|name| router_of(name) == own);
        if is_needed {
            db.put(heartbeat_key(own), rand::random::<[u8; 8]>().to_vec()).await?;
        } else if self.has_heartbeat {
            db.run(Default::default(), |txn| async move { txn.delete(heartbeat_key(own)).await }).await?;
        }
        self.has_heartbeat = is_needed;
        Ok(())
    }

    async fn dead_routers(&mut self, db: &Db, own: &str) -> SqlResult<BTreeSet<String>> {
        let mut dead = BTreeSet::new();
        // Routers of earlier releases have no heartbeat.
        if self.cluster_version < ClusterVersion::V0_3 {
            return Ok(dead);
        }

        let routers: BTreeSet<&str> =
            self.schemas.values().map(|name| router_of(name)).filter(|r| *r != own).collect();
        self.others.retain(|router, _| routers.contains(router.as_str()));
        for router in routers {
            let heartbeat = db.get(heartbeat_key(router)).await?;
            if self.others.entry(router.to_owned()).or_default().has_stopped(heartbeat) {
                dead.insert(router.to_owned());
            }
        }
        Ok(dead)
    }
}

/// Drops the schemas with all that is in them. Foreign keys do not leave a temporary schema, so no other table changes.
async fn drop_schemas(txn: &Transaction, schemas: &BTreeSet<u32>, dead: &BTreeSet<String>) -> SqlResult<()> {
    let (version, descriptors) = editor::load(txn, true).await?;
    for mut descriptor in descriptors {
        let key = reserved::descriptor_key(descriptor.id);
        let (schema, dropped) = match &mut descriptor.kind {
            Some(DescriptorKind::Table(table)) => (table.schema_id, Some(&mut table.dropped)),
            Some(DescriptorKind::Sequence(sequence)) => (sequence.schema_id, Some(&mut sequence.dropped)),
            Some(DescriptorKind::Enum(ty)) => (ty.schema_id, None),
            Some(DescriptorKind::Schema(_)) => (descriptor.id, None),
            _ => continue,
        };
        match dropped {
            _ if !schemas.contains(&schema) => {}
            None => txn.delete(key).await?,
            Some(true) => {}
            Some(dropped) => {
                *dropped = true;
                descriptor.version += 1;
                txn.put(key, descriptor.into_stored().encode_to_vec()).await?;
            }
        }
    }

    for router in dead {
        txn.delete(heartbeat_key(router)).await?;
    }
    Ok(txn.put(reserved::catalog_version_key(), (version + 1).to_be_bytes().to_vec()).await?)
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
