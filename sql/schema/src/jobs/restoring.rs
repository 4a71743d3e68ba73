//! What a restore does to the catalog: it makes databases that are closed, and later opens or removes them. Tables for an existing
//! database have no descriptors until all their rows are in.
//!
//! Each change is a step of the job, so a worker that has lost the job changes nothing. Each may be repeated.

use super::context::Context;
use super::progress::{Progress, waiting};
use super::service_jobs::ServiceJobs;
use super::service_worker::ServiceWorker;
use super::step::{self, Step};
use super::worker::{LOCK_HOLDER, OLD_USERS};
use crate::change::DescriptorChange;
use crate::cuts::NewCuts;
use crate::lease::Waiter;
use crate::publish::Manner;
use crate::rows::garbage::Garbage;
use crate::rows::locks::{self, Lock};
use crate::{change_logs, domiciles, rows};
use catalog::access::AccessConfig;
use catalog::backup::Destination;
use catalog::descriptor::StoredSetting;
use catalog::job::Job;
use catalog::names::{self, Name, NameKind};
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, RoleDescriptor, reserved};
use datum::catalog_types::OBJECT_IDS_END;
use futures::future::{BoxFuture, try_join_all};
use kv::{Bytes, DomicileDescriptor, DomicileId};
use parking_lot::Mutex;
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};
use txn::Transaction;

/// The refusal of a database whose restore has not ended.
pub fn being_restored(database: &DatabaseDescriptor) -> SqlError {
    let text = format!("database \"{}\" is being restored", database.name);
    SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
        .with_hint(format!("It opens when job {} has succeeded; see SHOW JOBS.", database.restoring_job_id))
}

/// The catalog, for the worker of a job in its present state.
pub struct Restoring {
    cx: Arc<Context>,
    job: Job,
    progress: Arc<Mutex<Progress>>,
}

impl Restoring {
    pub fn new(jobs: &ServiceJobs, worker: &ServiceWorker) -> Restoring {
        let job = Job { state: worker.state as i32, ..worker.job() };
        Restoring { cx: jobs.0.clone(), job, progress: worker.progress.clone() }
    }

    /// The first of `count` consecutive ids. It is even.
    ///
    /// # Errors
    /// The counter cannot be moved, or is used up.
    pub async fn take_ids(&self, count: u32) -> SqlResult<u32> {
        let last = self.cx.db.increment(reserved::id_counter_key(), i64::from(count) + 1).await?;
        let last = u32::try_from(last).ok().filter(|last| *last < OBJECT_IDS_END).ok_or_else(|| {
            let text = format!("object id {last} exceeds {}", OBJECT_IDS_END - 1);
            SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text)
        })?;
        Ok((last - count).next_multiple_of(2))
    }

    /// Makes the `wanted` domiciles, and returns their ids by the old ones. They are removed again unless `create` follows soon,
    /// which also replaces their descriptors by those of the database.
    ///
    /// # Errors
    /// 55000: there are too few cells.
    pub fn make_domiciles<'a>(
        &'a self,
        wanted: &'a [DomicileDescriptor],
    ) -> BoxFuture<'a, SqlResult<BTreeMap<u32, u32>>> {
        Box::pin(async move {
            let mut made = Vec::new();
            for wanted in wanted {
                made.push(async move {
                    let old = wanted.domicile_id;
                    let new = self
                        .cx
                        .domiciles
                        .make(DomicileDescriptor { domicile_id: 0, ..wanted.clone() })
                        .await?;
                    Ok::<_, SqlError>((old, new.0))
                });
            }
            let made = waiting(&self.progress, "the cells that create its first ranges", try_join_all(made));
            Ok(made.await?.into_iter().collect())
        })
    }

    /// Makes those of a backup's roles whose names are free, and returns the ids here of all of them by their ids there.
    ///
    /// # Errors
    /// The system domicile cannot be written, or the job has been taken over.
    pub fn provide_roles<'a>(
        &'a self,
        roles: &'a BTreeMap<u32, RoleDescriptor>,
    ) -> BoxFuture<'a, SqlResult<BTreeMap<u32, u32>>> {
        Box::pin(step::run(&self.cx, &self.job, &[], move |step| async move {
            let mut ids = matching_roles(&step.txn, roles).await?;
            let missing: Vec<u32> = roles.keys().copied().filter(|id| !ids.contains_key(id)).collect();
            if !missing.is_empty() {
                let first_id = self.take_ids(missing.len() as u32).await?;
                ids.extend(missing.iter().copied().zip(first_id..));
            }

            let changes: Vec<_> =
                missing.iter().map(|old| made(new_role(&roles[old], ids[old], &ids))).collect();
            self.commit(&step, &changes).await?;
            Ok(ids)
        }))
    }

    fn reader(&self) -> Transaction {
        self.cx.db.begin(txn::TxnOptions { start: Some(self.cx.now()), ..Default::default() })
    }

    /// The objects in a database; for 0, the roles and the databases.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub fn objects_in(&self, database_id: u32) -> BoxFuture<'_, SqlResult<Vec<Descriptor>>> {
        Box::pin(async move {
            // This read moves the clock past every change that was acknowledged before.
            self.cx.db.get(reserved::catalog_version_key()).await?;
            rows::read_named(&self.reader(), &[names::database_span(database_id)]).await
        })
    }

    /// The database with this id, even if it is dropped.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub async fn database(&self, id: u32) -> SqlResult<Option<DatabaseDescriptor>> {
        Ok(match self.cx.object(id).await? {
            Some(DescriptorKind::Database(database)) => Some(database),
            _ => None,
        })
    }

    /// Makes a closed database with all its objects, and stores the code of its modules by digest.
    ///
    /// # Errors
    /// 42P04: the name is taken. 40001: the new domiciles are gone, or the job has been taken over.
    pub fn create<'a>(
        &'a self,
        descriptors: &'a [Descriptor],
        code: &'a BTreeMap<Vec<u8>, Bytes>,
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let (mut changes, mut found) = (Vec::new(), None);
            for mut descriptor in descriptors.iter().cloned() {
                if let Some(DescriptorKind::Database(database)) = &mut descriptor.kind {
                    database.restoring_job_id = self.job.id;
                    found = Some(database.clone());
                }
                changes.push(made(descriptor));
            }
            let database = found.ok_or_else(|| SqlError::internal("a restore without its database"))?;
            let homes: Vec<DomicileId> =
                database.homes().into_iter().map(|home| database.domicile(home, 0).id()).collect();

            let (database, voters) = (&database, self.cx.domiciles.premises().await?.voters);
            let (changes, name, homes) = (&changes[..], database.name.as_str(), &homes[..]);
            step::run(&self.cx, &self.job, &[], move |step| async move {
                if step.txn.get(Name::database(name).key()).await?.is_some() {
                    let text = format!("database \"{name}\" already exists");
                    return Err(SqlError::new(SqlState::DUPLICATE_DATABASE, text));
                }
                domiciles::claim(&step.txn, homes).await?;
                domiciles::write_domiciles(&step.txn, database, &[], voters).await?;
                for (sha256, code) in code {
                    step.txn.put(reserved::policy_code_key(sha256), code.to_vec()).await?;
                }
                self.commit(&step, changes).await
            })
            .await?;

            self.split(changes).await;
            Ok(())
        })
    }

    async fn split(&self, changes: &[DescriptorChange]) {
        let cuts = NewCuts::of(changes, &Default::default(), |_| false);
        let split = waiting(&self.progress, "the splits of its new ranges", cuts.split(&self.cx.db));
        if let Err(error) = split.await {
            tracing::warn!(job = self.job.id, %error, "restored tables are cut only as they grow");
        }
    }

    /// Adds objects to an open database in one commit. `existing` are the objects that they rely on, each with the version that was
    /// read and the content that it is to have.
    ///
    /// # Errors
    /// 40001: one of these has changed, a name has been taken, or the job has been taken over.
    pub fn publish<'a>(
        &'a self,
        new: &'a [Descriptor],
        existing: &'a [Descriptor],
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let ids: Vec<u32> = existing.iter().map(|own| own.id).collect();
            let created: Vec<_> = new.iter().cloned().map(made).collect();
            let name_keys: Vec<_> =
                created.iter().flat_map(DescriptorChange::new_names).map(|name| name.key()).collect();

            let source_locks = &source_locks(new, existing);
            let (ids, created, name_keys) = (&ids[..], &created[..], &name_keys[..]);
            step::run(&self.cx, &self.job, &[], move |step| async move {
                if !source_locks.is_empty() {
                    locks::take_all(&step.txn, source_locks).await?;
                }
                let outdated = || super::failure::try_again("the database has changed during the restore");
                if step.txn.get_many(name_keys).await?.iter().any(Option::is_some) {
                    return Err(outdated());
                }

                let (stored, mut changes) = (rows::read(&step.txn, ids).await?, created.to_vec());
                for (wanted, stored) in existing.iter().zip(stored) {
                    let before = stored.filter(|own| own.version == wanted.version).ok_or_else(outdated)?;
                    if before.kind != wanted.kind {
                        let after = Descriptor { version: wanted.version + 1, ..wanted.clone() };
                        changes.push(DescriptorChange {
                            id: wanted.id,
                            before: Some(before),
                            after: Some(after),
                        });
                    }
                }

                let database_ids: BTreeSet<u32> =
                    new.iter().filter_map(|own| Some(own.table()?.database_id)).collect();
                change_logs::complete_restore(&step.txn, &mut changes, &Vec::from_iter(database_ids)).await?;

                // The writers of a parent must know a new foreign key from its first moment.
                self.commit_as(Manner::Switch, &step, &changes).await
            })
            .await?;
            self.split(created).await;
            Ok(())
        })
    }

    /// Whether `publish` has committed, even if the tables were dropped since.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub async fn is_published(&self, destination: &Destination) -> SqlResult<bool> {
        let Some(id) = destination.table_ids.first() else { return Ok(false) };
        Ok(self.cx.object(*id).await?.is_some())
    }

    /// Has the rows erased that were meant for an open database, unless `publish` has committed.
    ///
    /// # Errors
    /// The system domicile cannot be written, or the job has been taken over.
    pub fn erase_unpublished<'a>(&'a self, destination: &'a Destination) -> BoxFuture<'a, SqlResult<()>> {
        let Destination { table_ids, sequence_ids, .. } = destination;
        Box::pin(step::run(&self.cx, &self.job, table_ids, move |step| async move {
            if !step.descriptors.0.is_empty() {
                return Ok(());
            }
            for id in table_ids.iter().chain(sequence_ids) {
                let garbage = Garbage {
                    id: *id,
                    version: 1,
                    domicile_ids: destination.domiciles.values().copied().collect(),
                    is_sequence: sequence_ids.contains(id),
                    since: self.cx.now(),
                    ..Default::default()
                };
                step.txn.put(garbage.key(), garbage.encode_to_vec()).await?;
            }
            self.commit(&step, &[]).await
        }))
    }

    /// Notes that all rows of these databases are in (`DatabaseDescriptor::standby_job_id`).
    ///
    /// # Errors
    /// The system domicile cannot be written, or the job has been taken over.
    pub fn put_on_standby<'a>(&'a self, ids: &'a [u32]) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(step::run(&self.cx, &self.job, ids, move |mut step| async move {
            for id in ids {
                if let Some(DescriptorKind::Database(database)) = step.descriptors.0.get_mut(id) {
                    database.is_on_standby = database.restoring_job_id == self.job.id;
                }
            }
            self.commit(&step, &step.changes()).await
        }))
    }

    /// Opens databases that this job has made, all at once. Each role in `settings` gets that setting.
    ///
    /// # Errors
    /// 3D000: one has been dropped.
    pub fn open<'a>(
        &'a self,
        ids: &'a [u32],
        settings: &'a [(u32, StoredSetting)],
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(step::run(&self.cx, &self.job, ids, move |mut step| async move {
            for id in ids {
                match step.descriptors.0.get_mut(id) {
                    Some(DescriptorKind::Database(database)) if !database.dropped => {
                        (database.restoring_job_id, database.is_on_standby) = (0, false)
                    }
                    _ => return Err(dropped_meanwhile()),
                }
            }

            let role_ids = Vec::from_iter(settings.iter().map(|(id, _)| *id).collect::<BTreeSet<u32>>());
            step.open(&role_ids).await?;
            for (id, setting) in settings {
                if let Some(DescriptorKind::Role(role)) = step.descriptors.0.get_mut(id) {
                    add_setting(role, setting);
                }
            }
            let mut changes = step.changes();
            change_logs::complete_restore(&step.txn, &mut changes, ids).await?;
            self.commit(&step, &changes).await
        }))
    }

    /// Stores the login rules of a backup with everything that they refer to, unless the cluster has a `meridian.hba` of its own, and
    /// those of the backup's audit settings that the cluster has not set.
    ///
    /// # Errors
    /// The system domicile cannot be written, the job has been taken over, or the version gate refuses them.
    pub fn provide_cluster_settings<'a>(
        &'a self,
        rules: Option<&'a AccessConfig>,
        audit: &'a [StoredSetting],
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(step::run(&self.cx, &self.job, &[reserved::ROOT_ROLE_ID], move |mut step| async move {
            let version = rows::stored_cluster_version(&step.txn).await?;
            if let Some(DescriptorKind::Role(root)) = step.descriptors.0.get_mut(&reserved::ROOT_ROLE_ID) {
                if let Some(rules) =
                    rules.filter(|_| root.access.as_ref().is_none_or(|own| own.hba.is_none()))
                {
                    root.access = Some(Box::new(rules.clone()));
                }
                audit.iter().for_each(|setting| add_setting(root, setting));
                version.admit(reserved::ROOT_ROLE_ID, DescriptorKind::Role(root.clone()))?;
            }
            self.commit(&step, &step.changes()).await
        }))
    }

    /// Drops a database that this job has made, unless it is open. The code of its modules stays, since others may share it.
    ///
    /// # Errors
    /// The system domicile cannot be written, or the job has been taken over.
    pub fn remove(&self, id: u32) -> BoxFuture<'_, SqlResult<()>> {
        Box::pin(step::run(&self.cx, &self.job, &[], move |step| async move {
            let is_own = |stored: &Descriptor| matches!(&stored.kind, Some(DescriptorKind::Database(own)) if own.restoring_job_id == self.job.id && !own.dropped);
            let Some(database) = rows::read(&step.txn, &[id]).await?.pop().flatten().filter(is_own) else {
                return Ok(());
            };

            let inside = rows::read_named(&step.txn, &[names::database_span(id)]).await?;
            let changes: Vec<_> = inside.into_iter().chain([database]).map(removed).collect();
            self.commit(&step, &changes).await
        }))
    }

    async fn commit(&self, step: &Step<'_>, changes: &[DescriptorChange]) -> SqlResult<()> {
        self.commit_as(Manner::Announce, step, changes).await
    }

    async fn commit_as(
        &self,
        manner: Manner,
        step: &Step<'_>,
        changes: &[DescriptorChange],
    ) -> SqlResult<()> {
        waiting(&self.progress, LOCK_HOLDER, step.secure(changes)).await?;
        let waiter = Waiter::default();
        let published = Box::pin(self.cx.publisher.publish(&step.txn, changes, manner, &waiter));
        waiting(&self.progress, OLD_USERS, published).await
    }
}

/// What a restore ends with if somebody drops its database.
pub fn dropped_meanwhile() -> SqlError {
    SqlError::new(SqlState::INVALID_CATALOG_NAME, "the new database was dropped while it was being restored")
}

/// Returns the locks that keep the sources of new materialized views in their regions, as those of REFRESH do. An open transaction that
/// moves a source has not seen these views.
fn source_locks(new: &[Descriptor], existing: &[Descriptor]) -> BTreeSet<Lock> {
    let mut views = new.iter().filter_map(|own| own.table()?.view.as_ref());
    if !views.any(|view| view.is_populated) {
        return BTreeSet::new();
    }
    existing.iter().filter(|own| own.table().is_some()).map(|own| Lock::Change(own.id)).collect()
}

/// The roles of the same names. The first superuser of a backup is this cluster's, if no other has its name.
async fn matching_roles(
    txn: &Transaction,
    roles: &BTreeMap<u32, RoleDescriptor>,
) -> SqlResult<BTreeMap<u32, u32>> {
    let mut by_name = BTreeMap::new();
    for stored in rows::read_named(txn, &[names::span(0, NameKind::Role, 0)]).await? {
        if let Some(DescriptorKind::Role(role)) = stored.kind {
            by_name.insert(role.name, stored.id);
        }
    }

    let here = |(id, role): (&u32, &RoleDescriptor)| {
        let own = by_name.get(&role.name).copied().or((*id == reserved::ROOT_ROLE_ID).then_some(*id));
        Some((*id, own?))
    };
    Ok(roles.iter().filter_map(here).collect())
}

/// Gives a role a setting, unless it has its own value for that.
fn add_setting(role: &mut RoleDescriptor, setting: &StoredSetting) {
    if !role.settings.iter().any(|own| own.database_id == setting.database_id && own.name == setting.name) {
        role.settings.push(setting.clone());
    }
}

/// Its settings for single databases come when those open.
fn new_role(old: &RoleDescriptor, id: u32, ids: &BTreeMap<u32, u32>) -> Descriptor {
    let mut role = old.clone();
    role.settings.retain(|setting| setting.database_id == 0);
    catalog::rights::renumber_memberships(&mut role, ids);
    Descriptor::new(id, DescriptorKind::Role(role))
}

fn made(descriptor: Descriptor) -> DescriptorChange {
    DescriptorChange { id: descriptor.id, before: None, after: Some(descriptor) }
}

/// Tables and sequences stay as dropped until their rows are erased, and databases for good.
fn removed(before: Descriptor) -> DescriptorChange {
    let mut after = Descriptor { version: before.version + 1, ..before.clone() };
    let dropped = match &mut after.kind {
        Some(DescriptorKind::Table(table)) => Some(&mut table.dropped),
        Some(DescriptorKind::Sequence(sequence)) => Some(&mut sequence.dropped),
        Some(DescriptorKind::Database(database)) => Some(&mut database.dropped),
        _ => None,
    };
    let stays = dropped.map(|dropped| *dropped = true).is_some();
    DescriptorChange { id: before.id, before: Some(before), after: stays.then_some(after) }
}
