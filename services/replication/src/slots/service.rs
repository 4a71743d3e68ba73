//! Creates, drops and claims slots, and maintains their protected timestamps.

use super::active::ActiveSlot;
use super::caller::Caller;
use super::logging::{self, Logging};
use super::store::{self, Stored};
use super::{position, refusal, temporary};
use crate::changes::Source;
use crate::pgoutput::Lsn;
use crate::plugin;
use catalog::DatabaseDescriptor;
use catalog::slot::{Owner, Slot};
use kv::Timestamp;
use schema::claim::{Claimable, Claims};
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::time::{Instant, sleep};
use txn::history;

/// In the whole cluster. Concurrent creations can exceed it by their number.
const SLOTS_MAX: usize = 100;
/// A consumer that has just disconnected needs a moment to release its slot, so a busy slot is refused only after this time.
const RELEASE_WAIT: Duration = Duration::from_secs(1);
const RETRY_EVERY: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lifetime {
    Permanent,
    /// Only its session can use the slot, which ends with that session.
    Temporary,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IfActive {
    Fail,
    Wait,
}

/// One router's access to the slots of the cluster.
pub struct Slots {
    pub(super) source: Source,
    router_id: u64,
    claims: Arc<Claims>,
    logging: Logging,
}

impl Slots {
    pub fn new(source: Source, router_id: u64) -> Arc<Slots> {
        let claims = Claims::new(source.db.clone(), router_id);
        Arc::new(Slots { claims, source, router_id, logging: Logging::default() })
    }

    pub fn source(&self) -> Source {
        self.source.clone()
    }

    pub fn now(&self) -> Timestamp {
        self.source.db.clock().now().to_timestamp()
    }

    /// Returns the slot's position. Commits acknowledged before the call are below it, and those made after its return are above.
    ///
    /// # Errors
    /// 42710 if the name is taken, 53400 if there are too many slots. The name or the plug-in may be invalid.
    pub async fn create(
        &self,
        caller: &Caller,
        name: &str,
        plugin: &str,
        lifetime: Lifetime,
        snapshot_region: &str,
    ) -> SqlResult<Lsn> {
        refusal::check_name(name)?;
        plugin::check_name(plugin)?;
        self.check_room(name).await?;

        let db = &self.source.db;
        self.logging.begin(&self.source, caller.database_id, plugin).await?;
        let tick = position::present(db).await;
        let database = self.database_of(caller).await?;
        position::close(&self.source, &database, tick).await?;

        let created = self.now();
        let expiration = created.add_ns(temporary::EXPIRES_AFTER_NS);
        let owner = Owner { router_id: self.router_id, pid: caller.pid, expiration };
        let slot = Slot {
            name: name.to_owned(),
            plugin: plugin.to_owned(),
            database_id: caller.database_id,
            region: self.source.region.clone(),
            created,
            retention_ns: caller.retention_ns,
            confirmed: tick.end_lsn().0,
            needed_from: tick.end(),
            owner: (lifetime == Lifetime::Temporary).then_some(owner),
            snapshot_region: snapshot_region.to_owned(),
            ..Default::default()
        };
        let insert = |stored: &mut Stored| {
            stored.hold = store::wanted_hold(&slot, &database, None, created);
            stored.slot.replace(slot.clone()).map_or(Ok(()), |_| Err(refusal::duplicate(name)))
        };
        store::update(db, name, &insert).await?;
        if !logging::is_ready(&self.source, &slot).await? {
            store::discard(db, &slot).await?;
            return Err(refusal::logging_ended(name));
        }

        if lifetime == Lifetime::Temporary {
            tokio::spawn(temporary::keep(db.clone(), caller.clone(), slot));
        }
        Ok(tick.end_lsn())
    }

    async fn check_room(&self, name: &str) -> SqlResult<()> {
        if self.find(name).await?.is_some() {
            return Err(refusal::duplicate(name));
        }
        if schema::slots::all(&self.source.db).await?.len() >= SLOTS_MAX {
            let error =
                SqlError::new(SqlState::CONFIGURATION_LIMIT_EXCEEDED, "all replication slots are in use");
            return Err(error.with_hint(format!("A cluster can have {SLOTS_MAX}. Drop one.")));
        }
        Ok(())
    }

    /// Drops a slot of any database and region.
    ///
    /// # Errors
    /// 42704, 55006.
    pub async fn remove(&self, caller: &Caller, name: &str, if_active: IfActive) -> SqlResult<()> {
        let remove = |stored: &mut Stored| {
            let slot = std::mem::take(stored).slot.ok_or_else(|| refusal::missing(name))?;
            self.check_owner(caller, &slot)?;
            if slot.is_free(self.now()) { Ok(()) } else { Err(refusal::active(name, slot.pid)) }
        };
        retry_while_active(if_active, || store::update(&self.source.db, name, &remove)).await
    }

    /// Claims a slot for reading.
    ///
    /// # Errors
    /// 42704, 55006. 55000: it is lost, or belongs to another database, or to a region outside this super region.
    pub async fn acquire(&self, caller: &Caller, name: &str) -> SqlResult<ActiveSlot> {
        retry_while_active(IfActive::Fail, || self.try_acquire(caller, name)).await
    }

    async fn try_acquire(&self, caller: &Caller, name: &str) -> SqlResult<ActiveSlot> {
        let slot = self.find(name).await?.ok_or_else(|| refusal::missing(name))?;
        self.check_owner(caller, &slot)?;
        if slot.database_id != caller.database_id {
            return Err(refusal::other_database(name));
        }
        if let Some(reason) = slot.loss(self.now()) {
            return Err(refusal::lost(name, reason));
        }
        if !may_serve(&*self.database_of(caller).await?, &self.source.region, &slot) {
            return Err(refusal::other_region(name, &slot.region));
        }

        let (created, pid) = (slot.created, slot.pid);
        let claim = self.claims.take(Slot::key_of(name), slot, |row: &Slot| row.created == created).await?;
        let claim = claim.ok_or_else(|| refusal::active(name, pid))?;
        ActiveSlot::new(self.source.db.clone(), claim, caller.pid, &self.source.region).await
    }

    fn check_owner(&self, caller: &Caller, slot: &Slot) -> SqlResult<()> {
        let other = slot.owner.filter(|owner| (owner.router_id, owner.pid) != (self.router_id, caller.pid));
        other.map_or(Ok(()), |owner| Err(refusal::active(&slot.name, owner.pid)))
    }

    async fn find(&self, name: &str) -> SqlResult<Option<Slot>> {
        let Some(slot) = store::read(&self.source.db, name).await? else { return Ok(None) };
        Ok(self.database_or_discard(&slot).await?.map(|_| slot))
    }

    pub(super) async fn database_of(&self, caller: &Caller) -> SqlResult<Arc<DatabaseDescriptor>> {
        let database = self.source.catalog.refresh().await?.database_by_id(caller.database_id).cloned();
        database.ok_or_else(|| SqlError::new(SqlState::INVALID_CATALOG_NAME, "the database was dropped"))
    }

    /// Returns the slot's database, or removes the slot if it has outlived its database or its session.
    async fn database_or_discard(&self, slot: &Slot) -> SqlResult<Option<Arc<DatabaseDescriptor>>> {
        let catalog = &self.source.catalog;
        let mut database =
            catalog.current().and_then(|known| known.database_by_id(slot.database_id).cloned());
        if database.is_none() {
            database = catalog.refresh().await?.database_by_id(slot.database_id).cloned();
        }

        if database.is_none() || slot.is_abandoned(self.now()) {
            store::discard(&self.source.db, slot).await?;
            return Ok(None);
        }
        Ok(database)
    }

    /// Moves the protected timestamps of slots that were just read, records losses, and removes orphans. Routers may do this at once.
    ///
    /// # Errors
    /// The system domicile does not answer.
    pub async fn maintain(&self, slots: &[Slot]) -> SqlResult<()> {
        self.logging.follow(&self.source, slots);
        if slots.is_empty() {
            return Ok(());
        }

        let holds = history::all(&self.source.db).await?;
        for seen in slots {
            let Some(database) = self.database_or_discard(seen).await? else { continue };
            let (owner, now) = (store::hold_owner(&seen.name), self.now());
            let held = holds.iter().find(|hold| hold.owner == owner);
            if store::wanted_hold(seen, &database, held, now).as_ref() == held {
                continue;
            }

            let follow = |stored: &mut Stored| {
                if let Some(slot) = stored.slot.as_mut().filter(|slot| slot.created == seen.created) {
                    stored.hold = store::wanted_hold(slot, &database, stored.hold.as_ref(), now);
                    slot.recorded_loss = slot.loss(now).map(str::to_owned);
                }
                Ok(())
            };
            store::update(&self.source.db, &seen.name, &follow).await?;
            if let Some(reason) = seen.loss(now) {
                tracing::warn!(slot = seen.name, reason, "a replication slot is lost");
            }
        }
        Ok(())
    }
}

/// A slot can move between the members of a super region, also away from one that has been lost and dropped.
fn may_serve(database: &DatabaseDescriptor, region: &str, slot: &Slot) -> bool {
    slot.region == region
        || database.super_region_of(region).is_some_and(|own| {
            own.contains(&slot.region)
                || own.leaving.contains(&slot.region) && database.region(&slot.region).is_none()
        })
}

async fn retry_while_active<T, F: Future<Output = SqlResult<T>>>(
    if_active: IfActive,
    attempt: impl Fn() -> F,
) -> SqlResult<T> {
    let begun = Instant::now();
    loop {
        let may_wait = if_active == IfActive::Wait || begun.elapsed() < RELEASE_WAIT;
        match attempt().await {
            Err(error) if may_wait && error.code() == SqlState::OBJECT_IN_USE => {}
            done => return done,
        }
        sleep(RETRY_EVERY).await;
    }
}
