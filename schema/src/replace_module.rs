//! Puts another version of a module in force: only if all rows have the shard keys that it makes, and it refuses none.
//!
//! ```text
//! ask      the new version is asked about every stored row, and by nobody else
//! agree    each new row must do for both versions; what was written before everybody did so is asked about now
//! switch   the new version is in force; who still goes by the old one finds every row, since both agree on all there are
//! move     rows go to where a residency policy wants them now
//! forget   the old version is asked no more
//! ```
//! After each the job waits until no router is at an older catalog. Without the second look a row could get its old key, or be one that the
//! new version refuses, after the first one has passed; without `agree` after the switch, a new row could lie where a router before it does
//! not look, and a job that is taken back while rows move could leave some that the old version refuses.

use super::jobs::{self, locked};
use super::pass::{self, PageWork, Part};
use super::place_rows::{self, Candidate};
use super::steps;
use super::store::KvCatalogStore;
use crate::seam::CatalogStore;
use catalog::job::{Job, ReplaceModule};
use catalog::{
    Descriptor, DescriptorKind, PolicyKind, PolicyModuleDescriptor, PolicyVersion, ResidencyStage,
    TableDescriptor, reserved, row::IndexCodec,
};
use datum::{Datum, EvalContext};
use futures::future::BoxFuture;
use kv::{DomicileId, Timestamp, reply::Row};
use planner::TableRef;
use planner::plan::Generated;
use prost::Message;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::compiled::eval::Env;
use tables::compiled::generate::compute_by;
use tables::compiled::stored::{bound_insert, enums};
use tables::error::{SqlError, SqlResult, SqlState};
use tables::policy::{self, PolicyModule};
use tables::snapshot::CatalogSnapshot;
use txn::{Db, ScanOptions, Transaction, TxnError};

/// # Errors
/// 55000: rows would get other keys, and the old version stays in force, or another job has changed the module; 23514: the new one
/// refuses rows; 38000: it has no answer for one.
pub async fn replace(store: &Arc<KvCatalogStore>, job: &Job, replace: &ReplaceModule) -> SqlResult<()> {
    let (id, Some(new)) = (replace.module_id, &replace.new) else { return Ok(()) };
    let Some(module) = module(&store.db, id).await? else { return Ok(()) }; // dropped, with all its tables
    if module.version() != *new {
        // A worker that was cut off may wake when another job has the module: it changes nothing of that one's.
        let is_next = {
            let new = new.clone();
            move |m: &PolicyModuleDescriptor| m.other.as_ref() == Some(&new)
        };
        if !module.must_agree {
            look(store, job, id).await?;
            let is_next = is_next.clone();
            let agrees = move |m: &mut PolicyModuleDescriptor| {
                is_next(m) && !std::mem::replace(&mut m.must_agree, true)
            };
            step(store, &[id], agrees, |_| false).await?;
        }
        look(store, job, id).await?;
        let next = [ResidencyStage::Ask, ResidencyStage::Move];
        let (all, job) = (with_tables(store, id, job).await?, job.id);
        let switches = move |m: &mut PolicyModuleDescriptor| is_next(m) && m.must_agree && m.switch();
        step(store, &all, switches, move |t| place_rows::advance(t, job, next)).await?;
        if self::module(&store.db, id).await?.is_some_and(|m| m.version() != *new) {
            let text = format!("policy module \"{}\" was changed by another job", module.name);
            return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
        }
    }
    if module.policy_kind() == Some(PolicyKind::Residency) {
        look(store, job, id).await?;
    }
    forget_other(store, job, replace, Some(ResidencyStage::Move)).await
}

/// Puts the old version in force again, and moves rows back. `false`: it is too late. (Of shard keys it is when the new version is in force:
/// all rows have its keys.)
///
/// # Errors
/// The system domicile cannot be read or written.
pub async fn revert(store: &Arc<KvCatalogStore>, job: &Job, replace: &ReplaceModule) -> SqlResult<bool> {
    let (id, Some(old), Some(new)) = (replace.module_id, &replace.old, &replace.new) else { return Ok(true) };
    // The worker may have been stopped while others took up its last step.
    step(store, &[id], |_| false, |_| false).await?;
    let Some(module) = module(&store.db, id).await? else { return Ok(true) };
    let is_residency = module.policy_kind() == Some(PolicyKind::Residency);
    let is_done = module.version() == *new && !(is_residency && module.other.is_some());
    let mut placed = None;
    if is_residency && !is_done && module.other.as_ref() != Some(new) {
        let (before, after) = (old.clone(), new.clone());
        let returns = move |m: &mut PolicyModuleDescriptor| {
            let is_ours = m.version() == after && m.other.as_ref() == Some(&before);
            if is_ours {
                *m = m.with(before.clone());
            }
            is_ours
        };
        let back = [ResidencyStage::Move, ResidencyStage::Return];
        let (all, this) = (with_tables(store, id, job).await?, job.id);
        step(store, &all, returns, move |t| place_rows::advance(t, this, back)).await?;
        let snapshot = store.refresh().await?;
        let are_back = place_rows::move_back(store, job, homes(&snapshot, id)).await?;
        placed = are_back.then_some(ResidencyStage::Return);
    }
    forget_other(store, job, replace, placed).await?;
    Ok(!is_done)
}

async fn module(db: &Db, id: u32) -> SqlResult<Option<PolicyModuleDescriptor>> {
    let Some(bytes) = db.get(reserved::descriptor_key(id)).await? else { return Ok(None) };
    Ok(match Descriptor::decode_checked(id, &bytes)?.kind {
        Some(DescriptorKind::PolicyModule(module)) => Some(module),
        _ => None,
    })
}

/// The module, and the tables whose rows its job may move.
async fn with_tables(store: &Arc<KvCatalogStore>, id: u32, job: &Job) -> SqlResult<Vec<u32>> {
    let snapshot = store.refresh().await?;
    let tables = place_rows::tables_of(&snapshot, job.id);
    Ok(std::iter::once(id).chain(tables.into_iter().map(|t| t.id)).collect())
}

/// As `steps::step`, for a module and tables.
async fn step(
    store: &Arc<KvCatalogStore>,
    ids: &[u32],
    of_module: impl Fn(&mut PolicyModuleDescriptor) -> bool + Send + Sync + Clone + 'static,
    of_table: impl Fn(&mut TableDescriptor) -> bool + Send + Sync + Clone + 'static,
) -> SqlResult<()> {
    steps::step_on(store, ids, move |kind| match kind {
        DescriptorKind::PolicyModule(module) => of_module(module),
        DescriptorKind::Table(table) => of_table(table),
        _ => false,
    })
    .await
}

/// Takes away the version that is not in force, with its code if no other module has the same. `placed`: as `place_rows::settle`.
async fn forget_other(
    store: &Arc<KvCatalogStore>,
    job: &Job,
    replace: &ReplaceModule,
    placed: Option<ResidencyStage>,
) -> SqlResult<()> {
    let ours: Vec<PolicyVersion> = replace.old.iter().chain(&replace.new).cloned().collect();
    let forgets = move |m: &mut PolicyModuleDescriptor| {
        let is_ours = m.other.as_ref().is_some_and(|other| ours.contains(other));
        if is_ours {
            (m.other, m.must_agree) = (None, false);
        }
        is_ours
    };
    let all = with_tables(store, replace.module_id, job).await?;
    step(store, &all, forgets, place_rows::settle(job.id, placed)).await?;
    for version in replace.old.iter().chain(&replace.new) {
        let sha256 = version.sha256.clone();
        let forgotten = store.db.run(Default::default(), move |txn| {
            let sha256 = sha256.clone();
            async move {
                // With the counter's lock, so that no statement makes a module of this code meanwhile.
                locked(&txn, reserved::catalog_version_key()).await?;
                if !is_used(&txn, &sha256).await? {
                    txn.delete(reserved::policy_code_key(&sha256)).await?;
                }
                Ok::<_, TxnError>(())
            }
        });
        forgotten.await?;
    }
    Ok(())
}

/// Whether a module is of the code with this digest.
async fn is_used(txn: &Transaction, sha256: &[u8]) -> Result<bool, TxnError> {
    let page = txn.scan(reserved::descriptor_span(), ScanOptions::default()).await?;
    Ok(page.rows.iter().any(|row| {
        let kind = Descriptor::decode(&row.value[..]).ok().and_then(|d| d.kind);
        matches!(kind, Some(DescriptorKind::PolicyModule(m)) if m.needs_code(sha256))
    }))
}

/// Tables that go by a module.
fn users(snapshot: &CatalogSnapshot, module: u32) -> impl Iterator<Item = TableRef> {
    let database = snapshot.policy_module(module).map_or(0, |m| m.descriptor.database_id);
    let tables = snapshot
        .tables(database)
        .filter(move |(_, table)| policy::uses(table).any(|(_, used)| used.module == module));
    tables.filter_map(move |(id, _)| snapshot.table(id))
}

/// Where their rows are.
fn homes(snapshot: &CatalogSnapshot, module: u32) -> Vec<DomicileId> {
    let homes = users(snapshot, module).flat_map(|table| table.descriptor.primary.domiciles());
    homes.collect::<BTreeSet<_>>().into_iter().collect()
}

async fn look(store: &Arc<KvCatalogStore>, job: &Job, module: u32) -> SqlResult<()> {
    let snapshot = store.refresh().await?;
    place_rows::ask_everywhere(store, job, homes(&snapshot, module)).await.map_err(|error| {
        match error.code() {
            SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE => error.with_hint(policy::OTHER_KEYS_HINT),
            _ => error,
        }
    })
}

/// Does what the job is at with the rows of one domicile, of all tables that go by the module.
///
/// # Errors
/// As `replace`.
pub async fn look_in(store: &KvCatalogStore, part: Part, replace: &ReplaceModule) -> SqlResult<()> {
    let snapshot = store.refresh().await?;
    let Some(module) = snapshot.policy_module(replace.module_id) else { return Ok(()) };
    let new = module.other.clone().filter(|new| replace.new.as_ref() == Some(&new.descriptor.version()));
    for table in users(&snapshot, replace.module_id).collect::<Vec<_>>() {
        if module.descriptor.policy_kind() == Some(PolicyKind::Residency) {
            let new = new.clone().map(Candidate::Version);
            place_rows::run_in(store, part, snapshot.clone(), &table, new).await?;
        } else if let Some(new) = &new {
            let work = Compare::new(snapshot.clone(), new.clone(), table)?;
            let source = work.source.clone();
            pass::run_in(&store.db, part, &source, Arc::new(work)).await?;
        }
    }
    Ok(())
}

struct Compare {
    snapshot: Arc<CatalogSnapshot>,
    new: Arc<PolicyModule>,
    table: TableRef,
    source: IndexCodec,
    /// The shard key's column, over the row of `positions`.
    generated: Generated,
    /// Where in the descriptor the columns of that row are.
    positions: Vec<usize>,
}

impl PageWork for Compare {
    fn page(self: Arc<Self>, _: Db, _: Timestamp, rows: Vec<Row>) -> BoxFuture<'static, SqlResult<()>> {
        Box::pin(async move { self.compare(&rows) })
    }
}

impl Compare {
    fn new(snapshot: Arc<CatalogSnapshot>, new: Arc<PolicyModule>, table: TableRef) -> SqlResult<Compare> {
        let descriptor = &table.descriptor;
        let (insert, positions) = bound_insert(&table)?;
        let column = descriptor.columns.iter().position(|c| c.id == descriptor.primary.shard_column_id);
        let generated = insert.generated.into_iter().find(|g| Some(positions[g.column]) == column);
        let generated = generated.ok_or_else(|| SqlError::internal("a shard key was not bound"))?;
        let source = IndexCodec::new(table.id, descriptor, &descriptor.primary)?;
        Ok(Compare { snapshot, new, table, source, generated, positions })
    }
    fn compare(&self, rows: &[Row]) -> SqlResult<()> {
        if rows.is_empty() {
            return Ok(());
        }
        let (descriptor, column) = (&self.table.descriptor, self.generated.column);
        let wanted = vec![true; descriptor.columns.len()];
        let mut row = vec![Datum::Null; wanted.len()];
        let (mut seen, mut keys) = (Vec::with_capacity(rows.len()), Vec::with_capacity(rows.len()));
        for stored in rows {
            self.source.decode(&stored.key, &stored.value, &wanted, &mut row)?;
            seen.push(self.positions.iter().map(|p| row[*p].clone()).collect::<Vec<_>>());
            keys.push(row[self.positions[column]].clone());
        }
        let ask = |_: &str, asked: &[&[Datum]]| policy::shard_keys(&self.snapshot, &self.new, asked);
        let ctx = EvalContext { enums: enums(descriptor), ..EvalContext::default() };
        let env = Env { ctx: &ctx, params: &[], slots: &[] };
        compute_by(std::slice::from_ref(&self.generated), &mut seen, env, &ask).map_err(|error| {
            let text = format!(
                "the new version of policy module \"{}\" has no shard key for a stored row of table \"{}\"",
                self.new.descriptor.name, descriptor.name
            );
            jobs::about_row(text, error)
        })?;
        let others =
            seen.iter().zip(&keys).filter(|(row, key)| !policy::is_same_key(&row[column], key)).count();
        if others == 0 {
            return Ok(());
        }
        let text = format!(
            "the new version of policy module \"{}\" makes other shard keys for {others} of {} rows of table \"{}\" that were compared",
            self.new.descriptor.name,
            rows.len(),
            descriptor.name
        );
        Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text))
    }
}
