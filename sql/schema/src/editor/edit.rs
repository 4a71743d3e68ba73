//! The editor: it changes private descriptors, and notes the locks that this needs.

use super::ids::IdAllocator;
use crate::jobs;
use crate::options::DomicileMaker;
use crate::rows::locks::{self, Lock};
use crate::seam::{CatalogStore, DdlOutcome, DdlSession};
use crate::transaction::SchemaTransaction;
use catalog::job::JobDetails;
use catalog::rights::{self, Acl};
use catalog::{Descriptor, DescriptorKind};
use kv::Timestamp;
use planner::parse::ddl::Ddl;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::policy::PolicyModules;
use tables::rights::{Allowed, Change};
use tables::snapshot::{CatalogSnapshot, Entry, Object};
use txn::{Db, Transaction};

/// What the schema changes of a router share.
#[derive(Clone, Copy)]
pub struct Desk<'a> {
    pub db: &'a Db,
    pub router_id: u64,
    pub jobs: &'a crate::jobs::Jobs,
    pub small_table_rows_max: u64,
    pub ids: &'a IdAllocator,
    pub store: &'a dyn CatalogStore,
    pub domiciles: &'a dyn DomicileMaker,
    pub policies: &'a PolicyModules,
}

/// What one run of a statement hands to the next.
pub struct Run {
    /// The newest known catalog, without the edits.
    pub committed: Arc<CatalogSnapshot>,
    /// It was the newest one at this time; zero: the statement has not asked yet.
    pub current_at: Timestamp,
    /// The locks that the statement has taken.
    pub locks: BTreeSet<Lock>,
    /// Those of objects that were read beside their lock, and not after it.
    pub unconfirmed: BTreeSet<Lock>,
    /// Jobs of others that must end before the next run, and those that have.
    pub jobs_ahead: Vec<u64>,
    pub jobs_ended: Vec<u64>,
    /// A lock was refused, so no other run follows.
    pub has_failed: bool,
    /// A lone statement has filled or converted a small table. Its next attempt leaves that to a job, which needs the same keys.
    pub has_written_rows: bool,
    /// The statement is an ALTER TABLE with a list of actions, which succeed or fail together.
    pub has_several_actions: bool,
    /// The statement is only explained.
    pub is_dry: bool,
    /// What a dry run would have done to the rows of tables in its own transaction.
    pub skipped_work: Vec<(u32, crate::jobs::RowWork)>,
    /// The parts of the catalog that earlier runs have lacked.
    pub loads: tables::snapshot::Wanted,
}

impl Run {
    pub fn on(committed: Arc<CatalogSnapshot>) -> Run {
        Run {
            committed,
            current_at: Timestamp::ZERO,
            locks: BTreeSet::new(),
            unconfirmed: BTreeSet::new(),
            jobs_ahead: Vec::new(),
            jobs_ended: Vec::new(),
            has_failed: false,
            has_written_rows: false,
            has_several_actions: false,
            is_dry: false,
            skipped_work: Vec::new(),
            loads: Default::default(),
        }
    }
}

/// One run of a schema change. It edits only with the proof that the role may make the change.
pub struct Editor<'a> {
    pub db: &'a Db,
    pub desk: Desk<'a>,
    pub txn: &'a Transaction,
    pub session: &'a DdlSession,
    /// With the edits so far.
    pub catalog: SessionCatalog,
    /// A copy that replaces the session's if the run succeeds.
    pub schema: SchemaTransaction,
    pub outcome: DdlOutcome,
    /// Objects that this statement has made, changed or removed.
    pub touched: BTreeSet<u32>,
    /// Locks that the edits need, and that the transaction does not hold yet.
    pub wanted: BTreeSet<Lock>,
    /// What the statement still needs of stored rows, by table.
    pub declared: BTreeMap<u32, catalog::job::FitRows>,
    pub run: Run,
    allowed: Option<Allowed<Change>>,
    /// Objects that this statement has made, or that go with one which it may drop.
    made: BTreeSet<u32>,
}

impl<'a> Editor<'a> {
    pub fn open(
        desk: Desk<'a>,
        txn: &'a Transaction,
        session: &'a DdlSession,
        mut schema: SchemaTransaction,
        run: Run,
    ) -> Editor<'a> {
        let mut catalog = (*session.catalog).clone();
        catalog.snapshot =
            Arc::new(schema.view(&run.committed).within(session.database_id).noting(&run.loads.lacks));
        Arc::make_mut(&mut catalog.snapshot).uncommitted = true;

        Editor {
            db: desk.db,
            desk,
            txn,
            session,
            catalog,
            schema,
            outcome: DdlOutcome::default(),
            touched: BTreeSet::new(),
            wanted: BTreeSet::new(),
            declared: BTreeMap::new(),
            run,
            allowed: None,
            made: BTreeSet::new(),
        }
    }

    /// Gets the proof for the edits of a statement.
    ///
    /// # Errors
    /// 42501.
    pub fn allow(&mut self, statement: &Ddl) -> SqlResult<()> {
        self.allowed = Some(self.catalog.allow_change(statement)?);
        Ok(())
    }

    fn proof(&self) -> SqlResult<&Allowed<Change>> {
        self.allowed
            .as_ref()
            .ok_or_else(|| SqlError::internal("a schema change has not asked for its rights"))
    }

    /// The transaction after the statement, and what the client is told.
    pub fn close(self) -> (SchemaTransaction, DdlOutcome) {
        let Editor { mut schema, outcome, catalog, run, .. } = self;
        schema.held.extend(run.locks);
        schema.set_view(run.committed, catalog.snapshot);
        (schema, outcome)
    }

    pub fn snapshot(&self) -> &CatalogSnapshot {
        &self.catalog.snapshot
    }

    /// Whether the statement is only explained: it must have no effect outside of `txn` then.
    pub fn is_dry_run(&self) -> bool {
        self.run.is_dry
    }

    /// Whether to leave out some work on the rows of a table. A dry run does, and notes it for EXPLAIN.
    pub fn skips(&mut self, table_id: u32, work: crate::jobs::RowWork) -> bool {
        if self.run.is_dry {
            self.run.skipped_work.push((table_id, work));
        }
        self.run.is_dry
    }

    /// Notes a lock that the statement needs. `put` and `remove` note those that follow from descriptors.
    pub fn require(&mut self, lock: Lock) {
        let is_held = self.schema.held.contains(&lock) || self.run.locks.contains(&lock);
        if !is_held && !self.schema.has_made(lock.object()) {
            self.wanted.insert(lock);
        }
    }

    /// An id that was never given out before. A rollback leaves a gap.
    pub async fn new_id(&self) -> SqlResult<u32> {
        self.desk.ids.take(self.db, 1).await.inspect(|id| self.run.loads.lacks.exempt(*id))
    }

    /// An id for a type; the next one is that of the type of its arrays.
    pub async fn new_type_id(&self, kind: datum::TypeKind) -> SqlResult<u32> {
        self.desk
            .ids
            .take(self.db, 2)
            .await
            .map(|id| kind.type_id(id).0)
            .inspect(|id| self.run.loads.lacks.exempt(*id))
    }

    /// The ids for a range type and its multirange type. `None`: see `RangeType::of_catalog`.
    pub async fn new_range_type(
        &self,
        subtype: datum::TypeId,
    ) -> SqlResult<Option<datum::range_types::RangeType>> {
        let kind = datum::range_types::RangeType::of_catalog(subtype, self.desk.ids.take(self.db, 2).await?);
        for ty in kind.iter().flat_map(|kind| [kind.range, kind.multirange]) {
            self.run.loads.lacks.exempt(ty.0);
        }
        Ok(kind)
    }

    /// Writes a new or changed descriptor; a changed one gets the next version.
    ///
    /// # Errors
    /// 55000: it uses a feature that waits for an upgrade to be finished. Otherwise as writes of the transaction.
    pub async fn put(&mut self, id: u32, mut kind: DescriptorKind) -> SqlResult<()> {
        self.proof()?;
        if let DescriptorKind::Database(database) = &kind
            && database.restoring_job_id != 0
            && !database.dropped
        {
            return Err(jobs::restoring::being_restored(database));
        }
        if self.snapshot().entry(id).is_none() && !self.schema.has_changed(id) {
            self.made.insert(id);
            self.schema.created.insert(id);
            if let Some(database) = self.snapshot().database_by_id(self.session.database_id) {
                rights::defaults::apply(self.session.database_id, database, &mut kind);
            }
        } else if !self.only_follows(id, &kind) {
            self.covered(id)?;
        }
        super::type_usage::require(&self.catalog, id, &kind)?;

        let version = self.snapshot().cluster_version;
        // The gate has no parser to look into expressions.
        if version < catalog::ClusterVersion::CURRENT {
            let before = self.snapshot().entry(id).and_then(|entry| descriptor_of(entry).kind);
            let used = planner::parse::stored::expression_features(&kind, before.as_ref());
            used.into_iter().try_for_each(|feature| version.require(feature))?;
        }

        let mut descriptor = version.admit(id, kind)?;
        if let Some(old) = self.snapshot().entry(id) {
            descriptor.version = old.version + 1;
        }
        self.replace(id, Some(descriptor));
        Ok(())
    }

    pub(super) fn replace(&mut self, id: u32, descriptor: Option<Descriptor>) {
        if descriptor.as_ref().is_some_and(|own| own.table().is_some()) {
            self.txn.note_altered(id);
        }
        if let Some(entry) = self.catalog.snapshot.entry(id).filter(|_| !self.schema.has_changed(id)) {
            self.schema.move_base(descriptor_of(entry));
        }
        self.schema.edit(id, descriptor.clone());
        self.touched.insert(id);
        self.outcome.catalog_changed = true;

        let snapshot = Arc::make_mut(&mut self.catalog.snapshot);
        match descriptor {
            Some(descriptor) => snapshot.put(descriptor),
            None => snapshot.remove(id),
        }
        self.schema.change(id).iter().flat_map(locks::needed_for).for_each(|lock| self.require(lock));
    }

    /// Reads the present beside the transaction, which then need not prove at its commit that the rows are unchanged.
    pub fn outside_reader(&self) -> Transaction {
        self.db.begin(txn::TxnOptions {
            name: "stored rows".to_owned(),
            start: Some(self.db.clock().now().to_timestamp()),
            principal: self.session.catalog.user.to_string(),
            catalog_version: self.session.catalog.snapshot.version,
            ..Default::default()
        })
    }

    /// Removes a descriptor that leaves nothing to collect (schemas, roles).
    ///
    /// # Errors
    /// As writes of the transaction.
    pub async fn remove(&mut self, id: u32) -> SqlResult<()> {
        self.covered(id)?;
        self.replace(id, None);
        Ok(())
    }

    /// Files a job that begins when this transaction commits.
    ///
    /// # Errors
    /// As `put`.
    pub async fn add_job(&mut self, details: JobDetails) -> SqlResult<u64> {
        if let Some(feature) = catalog::version::job_feature(&details) {
            self.snapshot().cluster_version.require(feature)?;
        }

        let id = u64::from(self.new_id().await?);
        let now = self.db.clock().now().to_timestamp();
        let (statement, role_id) = (&self.session.statement, self.session.role_id);
        let job = jobs::new_job(id, details, statement, role_id, self.desk.router_id, now);
        self.schema.jobs.insert(id, Arc::new(job));
        Ok(id)
    }

    pub fn notice(&mut self, text: String) {
        self.outcome.notices.push(SqlError::notice(text));
    }

    /// For IF NOT EXISTS. `code`: of the error that would have come without it.
    pub fn notice_exists(&mut self, code: SqlState, what: &str) {
        let notice = SqlError::new(code, format!("{what} already exists, skipping"));
        self.outcome.notices.push(notice.with_severity(tables::error::Severity::Notice));
    }

    /// Tells the client of the objects that a DROP takes along.
    pub fn notice_cascade(&mut self, objects: &[String]) {
        let lines: Vec<String> = objects.iter().map(|what| format!("drop cascades to {what}")).collect();
        self.outcome.notices.extend(match &lines[..] {
            [] => None,
            [line] => Some(SqlError::notice(line)),
            _ => Some(
                SqlError::notice(format!("drop cascades to {} other objects", lines.len()))
                    .with_detail(lines.join("\n")),
            ),
        });
    }

    pub fn warn(&mut self, text: String, hint: &str) {
        self.outcome.notices.push(SqlError::warning(SqlState::WARNING, text).with_hint(hint));
    }

    /// Lets the statement drop an object under CASCADE, whoever owns it.
    pub fn cascade_to(&mut self, id: u32) {
        self.made.insert(id);
    }

    /// Makes sure that the statement's proof covers an object, or that the statement has made it.
    ///
    /// # Errors
    /// 42501.
    pub fn covered(&self, id: u32) -> SqlResult<()> {
        if self.made.contains(&id) { Ok(()) } else { self.proof()?.covers(self.snapshot(), id) }
    }

    /// Tables and sequences outside of the proof may follow a change, as the parent of a new foreign key does. They keep their name,
    /// owner and grants, and are not dropped. So may the lists of a database, whose entries have rights of their own.
    fn only_follows(&self, id: u32, new: &DescriptorKind) -> bool {
        let new = match new {
            DescriptorKind::Database(new) => {
                let old = self.snapshot().database_by_id(id).filter(|_| id == self.session.database_id);
                return old.is_some_and(|old| old.without_listed() == new.without_listed());
            }
            DescriptorKind::Table(table) if !table.dropped => rights::Object::table(table),
            DescriptorKind::Sequence(sequence) if !sequence.dropped => rights::Object::sequence(sequence),
            _ => return false,
        };
        self.snapshot().guarded(id).is_some_and(|old| old.name == new.name && Acl::of(old) == Acl::of(new))
    }
}

pub fn descriptor_of(entry: &Entry) -> Descriptor {
    let kind = match &entry.object {
        Object::Database(d) => DescriptorKind::Database((**d).clone()),
        Object::Schema(d) => DescriptorKind::Schema((**d).clone()),
        Object::Table(d) => DescriptorKind::Table((**d).clone()),
        Object::Sequence(d) => DescriptorKind::Sequence((**d).clone()),
        Object::Role(d) => DescriptorKind::Role((**d).clone()),
        Object::Enum(d) => DescriptorKind::Enum((**d).clone()),
        Object::PolicyModule(m) => DescriptorKind::PolicyModule(m.descriptor.clone()),
        Object::Routine(d) => DescriptorKind::Routine((**d).clone()),
    };
    Descriptor { version: entry.version, ..Descriptor::new(entry.id, kind) }
}
