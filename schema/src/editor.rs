//! Edits descriptors inside one transaction, over the catalog as that transaction sees it.

use super::jobs::CLAIM_NS;
use crate::seam::{DdlOutcome, DdlSession};
use catalog::rights::{self, Acl};
use catalog::{
    ColumnDescriptor, DatabaseDescriptor, Descriptor, DescriptorKind, SchemaDescriptor, SequenceDescriptor,
    TableDescriptor,
    descriptor::UsedEnum,
    job::{Job, JobDetails, JobState},
    reserved,
};
use datum::{TypeId, types};
use kv::{Key, Timestamp, request::WaitPolicy};
use parking_lot::Mutex;
use planner::parse::ddl::{Ddl, ObjectName};
use prost::Message;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::rights::{Allowed, Change};
use tables::snapshot::{CatalogSnapshot, Object};
use txn::{Db, ScanOptions, Transaction};

/// Rows of descriptors that one read brings.
const LOAD_PAGE_ROWS: u64 = 2_000;

/// Reads the version counter and all descriptors in one transaction: side by side if it reads at a fixed time.
///
/// # Errors
/// The system domicile cannot be read, or a descriptor is malformed or newer.
pub async fn load(txn: &Transaction, lock: bool) -> SqlResult<(u64, Vec<Descriptor>)> {
    if lock {
        return Ok((locked_version(txn).await?, descriptors(txn).await?));
    }
    let counter = async { Ok(txn.get(reserved::catalog_version_key()).await?) };
    let (counter, descriptors) = tokio::try_join!(counter, descriptors(txn))?;
    Ok((counter.map_or(Ok(0), |b| counter_value(&b))?, descriptors))
}
pub async fn locked_version(txn: &Transaction) -> SqlResult<u64> {
    let counter = txn.get_for_update(reserved::catalog_version_key(), WaitPolicy::Block).await?.value;
    counter.map_or(Ok(0), |b| counter_value(&b))
}
async fn descriptors(txn: &Transaction) -> SqlResult<Vec<Descriptor>> {
    let mut out = Vec::new();
    let mut span = Some(reserved::descriptor_span());
    while let Some(next) = span {
        let page = txn.scan(next, ScanOptions { keys_max: LOAD_PAGE_ROWS, ..Default::default() }).await?;
        for row in &page.rows {
            let id = row.key.last_chunk::<4>().map_or(0, |b| u32::from_be_bytes(*b));
            out.push(Descriptor::decode_checked(id, &row.value)?.seen_by(txn.id()));
        }
        span = page.resume;
    }
    Ok(out)
}

/// The catalog with what a transaction has changed.
///
/// # Errors
/// As reads of the transaction.
pub async fn overlay(
    txn: &Transaction,
    base: &CatalogSnapshot,
    changed: BTreeSet<u32>,
) -> SqlResult<CatalogSnapshot> {
    let mut snapshot = base.clone();
    snapshot.uncommitted = true;
    let keys: Vec<Key> = changed.iter().map(|id| reserved::descriptor_key(*id)).collect();
    for (id, found) in changed.into_iter().zip(txn.get_many(&keys).await?) {
        match found {
            Some(bytes) => snapshot.put(Descriptor::decode_checked(id, &bytes)?.seen_by(txn.id())),
            None => snapshot.remove(id),
        }
    }
    Ok(snapshot)
}

/// The value of a counter row (8 bytes, big-endian).
pub fn counter_value(bytes: &[u8]) -> SqlResult<u64> {
    let bytes: [u8; 8] = bytes.try_into().map_err(|_| SqlError::internal("a counter is not 8 bytes long"))?;
    Ok(u64::from_be_bytes(bytes))
}

/// Ids that a router takes from the cluster's counter at once: each look at it is a write in the system domicile.
const IDS_TAKEN: u32 = 32;

/// What the schema changes of a router share.
pub struct Desk {
    router_id: u64,
    /// Descriptor ids that were taken from the counter and not given out yet.
    ids: Mutex<Range<u32>>,
}

impl Desk {
    pub fn new(router_id: u64) -> Desk {
        Desk { router_id, ids: Mutex::new(0..0) }
    }
}

/// What a transaction has changed so far.
#[derive(Clone, Default)]
pub struct Edits {
    /// Tables that this transaction has made: nobody else can see them yet.
    pub created: BTreeSet<u32>,
    /// Ids that were written: other statements of the transaction read them again.
    pub touched: BTreeSet<u32>,
    /// Databases whose rows must not have copies in other regions any more when the client hears that it is done.
    pub come_home: BTreeSet<u32>,
    /// The catalog's version when it commits; 0: it has changed nothing.
    pub version: u64,
}

/// One schema change in progress. It exists only with the proof that the role may make the change.
pub struct Editor<'a> {
    pub db: &'a Db,
    desk: &'a Desk,
    pub txn: &'a Transaction,
    pub session: &'a DdlSession,
    /// With the edits so far.
    pub catalog: SessionCatalog,
    pub outcome: DdlOutcome,
    /// Tables that this transaction has made: nobody else can see them yet.
    pub created: BTreeSet<u32>,
    /// Ids that were written: other statements of the transaction read them again.
    pub touched: BTreeSet<u32>,
    /// As in `Edits`.
    pub come_home: BTreeSet<u32>,
    allowed: Allowed<Change>,
    /// Objects that this statement has made.
    made: BTreeSet<u32>,
    /// Counter value that this transaction commits.
    version: u64,
}

impl<'a> Editor<'a> {
    /// Locks the version counter, so that schema changes come one after the other. `edits`: of the transaction before this
    /// statement; `known`: the newest catalog that the router has.
    ///
    /// # Errors
    /// 42501: the role may not run `statement`. Otherwise as `load`.
    pub async fn open(
        db: &'a Db,
        desk: &'a Desk,
        txn: &'a Transaction,
        (session, statement): (&'a DdlSession, &Ddl),
        edits: Edits,
        known: Option<Arc<CatalogSnapshot>>,
    ) -> SqlResult<Editor<'a>> {
        let found = locked_version(txn).await?;
        let Edits { created, touched, come_home, version } = edits;
        let (committed, version) =
            if found == version && version > 0 { (found - 1, found) } else { (found, found + 1) };
        let mut snapshot = match known.filter(|k| k.version == committed) {
            // Whoever changes a descriptor that is in use changes the version, too: they need not be read again.
            Some(known) => overlay(txn, &known, touched.clone()).await?,
            None => CatalogSnapshot::new(found, Timestamp::ZERO, descriptors(txn).await?),
        };
        snapshot.uncommitted = true;
        let s = &session.catalog;
        let catalog = SessionCatalog {
            snapshot: Arc::new(snapshot),
            database_id: s.database_id,
            database: s.database.clone(),
            user_id: s.user_id,
            user: s.user.clone(),
            session_user: s.session_user.clone(),
            search_path: s.search_path.clone(),
            temporary_schema: s.temporary_schema.clone(),
            session: s.session.clone(),
            virtuals: s.virtuals.clone(),
            settings: s.settings.clone(),
            survey: s.survey.clone(),
        };
        Ok(Editor {
            allowed: catalog.allow_change(statement)?,
            made: BTreeSet::new(),
            db,
            desk,
            txn,
            session,
            catalog,
            outcome: DdlOutcome::default(),
            created,
            touched,
            come_home,
            version,
        })
    }
    /// What came of the statement, and all that the transaction has changed.
    pub fn close(self) -> (DdlOutcome, Edits) {
        let Editor { outcome, created, touched, come_home, version, .. } = self;
        let version = if touched.is_empty() { 0 } else { version };
        (outcome, Edits { created, touched, come_home, version })
    }
    pub fn snapshot(&self) -> &CatalogSnapshot {
        &self.catalog.snapshot
    }

    /// New descriptor ids, never given out before. Not rolled back: a gap is harmless.
    ///
    /// # Errors
    /// The counter cannot be moved, or is used up.
    pub async fn new_id(&self) -> SqlResult<u32> {
        if let Some(id) = self.desk.ids.lock().next() {
            return Ok(id);
        }
        let last = self.db.increment(reserved::id_counter_key(), i64::from(IDS_TAKEN)).await?;
        let end = u32::try_from(last).ok().and_then(|last| last.checked_add(1)).ok_or_else(|| {
            SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, format!("object id {last} exceeds {}", u32::MAX))
        })?;
        let first = end - IDS_TAKEN;
        *self.desk.ids.lock() = first + 1..end;
        Ok(first)
    }

    /// An id for an enum type; the next one is that of the type of its arrays.
    ///
    /// # Errors
    /// As `new_id`.
    pub async fn new_type_id(&self) -> SqlResult<u32> {
        // Of three numbers in a row one is even with another behind it.
        let last = self.db.increment(reserved::id_counter_key(), 3).await?;
        let first = u32::try_from(last - 2).ok().filter(|id| *id < u32::MAX - 2);
        let first = first.ok_or_else(|| {
            let text = format!("object id {last} exceeds {}", u32::MAX);
            SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text)
        })?;
        Ok(first.next_multiple_of(2))
    }

    /// Writes a new or changed descriptor; a changed one gets the next version.
    ///
    /// # Errors
    /// 55000: it uses a feature that waits for an upgrade to be finished. Otherwise as writes of the transaction.
    pub async fn put(&mut self, id: u32, kind: DescriptorKind) -> SqlResult<()> {
        if self.snapshot().entry(id).is_none() {
            self.made.insert(id);
        } else if !self.only_follows(id, &kind) {
            self.covered(id)?;
        }

        let version = self.snapshot().cluster_version;
        // The gate has no parser to look into expressions.
        if let DescriptorKind::Table(table) = &kind
            && version < catalog::ClusterVersion::CURRENT
        {
            let used = planner::parse::stored::expression_features(table);
            used.into_iter().try_for_each(|feature| version.require(feature))?;
        }

        let mut descriptor = version.admit(id, kind)?;
        if let Some(old) = self.snapshot().entry(id) {
            descriptor.version = old.version + 1;
        }
        self.txn.put(reserved::descriptor_key(id), descriptor.clone().into_stored().encode_to_vec()).await?;
        self.bump().await?;
        self.touched.insert(id);
        Arc::make_mut(&mut self.catalog.snapshot).put(descriptor);
        Ok(())
    }
    /// As `put`, with the members of the enum types that the table uses.
    ///
    /// # Errors
    /// 42704: such a type is gone.
    pub async fn put_table(&mut self, id: u32, mut table: TableDescriptor) -> SqlResult<()> {
        if !table.dropped {
            super::ddl::draft::reconcile(self, id, &mut table)?;
            table.enums = self.used_enums(&table)?;
        }
        self.put(id, DescriptorKind::Table(table)).await
    }

    /// A copy of a table's descriptor with the edits so far.
    pub fn table_to_edit(&self, id: u32) -> SqlResult<TableDescriptor> {
        let table =
            self.snapshot().table(id).ok_or_else(|| SqlError::internal(format!("table {id} is gone")))?;
        Ok((*table.descriptor).clone())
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

    fn used_enums(&self, table: &TableDescriptor) -> SqlResult<Vec<UsedEnum>> {
        let defaults = table.columns.iter().flat_map(|c| [&c.default_sql, &c.generated_sql]).flatten();
        let defaults = defaults.map(String::as_str);
        let texts = defaults.chain(table.checks.iter().map(|c| c.check_sql.as_str()));
        let mut ids: BTreeSet<u32> = texts.flat_map(types::marked).map(|t| t.0).collect();
        ids.extend(table.columns.iter().filter_map(ColumnDescriptor::enum_id));
        if let Some(rewrite) = &table.rewrite {
            ids.extend(table.enums.iter().map(|used| used.type_id));
            ids.extend(rewrite.assignments().flat_map(|a| types::marked(&a.sql)).map(|t| t.0));
        }
        let used =
            |id: u32| match self.snapshot().enum_by_id(id).filter(|t| t.database_id == table.database_id) {
                Some(t) => Ok(UsedEnum { type_id: id, members: t.members.clone() }),
                // A column that is on its way out outlives its type.
                None => table.enums.iter().find(|u| u.type_id == id).cloned().ok_or_else(|| {
                    let text = format!("type {} does not exist", TypeId(id));
                    SqlError::new(SqlState::UNDEFINED_OBJECT, text)
                }),
            };
        ids.into_iter().map(used).collect()
    }

    /// Removes a descriptor that leaves nothing to collect (schemas, roles).
    ///
    /// # Errors
    /// As writes of the transaction.
    pub async fn remove(&mut self, id: u32) -> SqlResult<()> {
        self.covered(id)?;
        self.txn.delete(reserved::descriptor_key(id)).await?;
        self.bump().await?;
        self.touched.insert(id);
        Arc::make_mut(&mut self.catalog.snapshot).remove(id);
        Ok(())
    }

    async fn bump(&mut self) -> SqlResult<()> {
        let value = self.version.to_be_bytes().to_vec();
        self.txn.put(reserved::catalog_version_key(), value).await?;
        self.outcome.catalog_changed = true;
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
        let job = Job {
            format: 1,
            id,
            // This router begins with it after the commit, and need not claim it then.
            state: JobState::Running as i32,
            claimed_by: self.desk.router_id,
            claim_expiration: now.add_ns(CLAIM_NS),
            description: self.session.statement.chars().take(1_000).collect(),
            owner_role: self.session.role_id,
            created: now,
            details: Some(details),
            ..Default::default()
        };
        self.txn.put(reserved::job_key(id), job.encode_to_vec()).await?;
        self.outcome.jobs.push(id);
        Ok(id)
    }

    pub fn notice(&mut self, text: String) {
        self.outcome.notices.push(SqlError::notice(text));
    }
    pub fn warn(&mut self, text: String, hint: &str) {
        self.outcome.notices.push(SqlError::warning(SqlState::WARNING, text).with_hint(hint));
    }

    // ---- names ----

    /// The database of the session.
    pub fn database(&self) -> SqlResult<Arc<DatabaseDescriptor>> {
        self.snapshot().database_by_id(self.session.database_id).cloned().ok_or_else(|| {
            SqlError::new(
                SqlState::INVALID_CATALOG_NAME,
                format!("database \"{}\" does not exist", self.catalog.database),
            )
        })
    }

    /// A schema of this database, by name.
    pub fn schema(&self, name: &str) -> SqlResult<(u32, Arc<SchemaDescriptor>)> {
        self.catalog.schema(name)
    }

    /// A table by name, if there is one.
    ///
    /// # Errors
    /// 42809 if the name is of something else.
    pub fn find_table(&self, name: &ObjectName) -> SqlResult<Option<(u32, Arc<TableDescriptor>)>> {
        let Some((_, id)) = self.catalog.find_relation(name)? else {
            if self.find_index(name)?.is_some() {
                return Err(wrong_kind(name, "table"));
            }
            return Ok(None);
        };
        match self.snapshot().entry(id).map(|e| &e.object) {
            Some(Object::Table(t)) => Ok(Some((id, t.clone()))),
            _ => Err(wrong_kind(name, "table")),
        }
    }
    /// A table by name that the statement may change.
    ///
    /// # Errors
    /// 42P01, 42501.
    pub fn owned_table(&self, name: &ObjectName) -> SqlResult<(u32, Arc<TableDescriptor>)> {
        let (id, table) = self.find_table(name)?.ok_or_else(|| undefined_table(name))?;
        self.covered(id)?;
        Ok((id, table))
    }
    pub fn find_sequence(&self, name: &ObjectName) -> SqlResult<Option<(u32, Arc<SequenceDescriptor>)>> {
        let Some((_, id)) = self.catalog.find_relation(name)? else { return Ok(None) };
        match self.snapshot().entry(id).map(|e| &e.object) {
            Some(Object::Sequence(s)) => Ok(Some((id, s.clone()))),
            _ => Err(wrong_kind(name, "sequence")),
        }
    }
    /// Table id, table, and the index's number within it.
    pub fn find_index(&self, name: &ObjectName) -> SqlResult<Option<(u32, Arc<TableDescriptor>, u32)>> {
        self.catalog.find_index(name)
    }

    /// Whether a relation or index of that name is in the schema.
    pub fn name_taken(&self, schema_id: u32, name: &str) -> bool {
        let database = self.session.database_id;
        let will_have = |table: &TableDescriptor| {
            table.schema_id == schema_id && !table.is_draft() && table.other_indexes().any(|i| i.name == name)
        };
        self.snapshot().relation(database, schema_id, name).is_some()
            || self.snapshot().rewritten_tables().iter().any(|table| will_have(&table.descriptor))
            || self.snapshot().index(database, schema_id, name).is_some()
    }
    /// `{table}_{columns}_{suffix}`, shortened to 63 bytes and numbered as PostgreSQL does, free in the schema and in `also`.
    pub fn choose_name(
        &self,
        schema_id: u32,
        table: &str,
        columns: &str,
        suffix: &str,
        also: &[String],
    ) -> String {
        (0u32..)
            .map(|n| {
                object_name(table, columns, &if n == 0 { suffix.to_owned() } else { format!("{suffix}{n}") })
            })
            .find(|name| !self.name_taken(schema_id, name) && !also.contains(name))
            .expect("numbers do not end before names do")
    }

    /// A role by name.
    pub fn role(&self, name: &str) -> SqlResult<(u32, Arc<catalog::RoleDescriptor>)> {
        self.catalog.role_named(name)
    }

    /// Makes sure that the statement's proof covers an object, or that the statement has made it.
    ///
    /// # Errors
    /// 42501.
    pub fn covered(&self, id: u32) -> SqlResult<()> {
        if self.made.contains(&id) { Ok(()) } else { self.allowed.covers(self.snapshot(), id) }
    }

    /// Tables and sequences outside of the proof may follow a change, as the parent of a new foreign key does. They keep their name,
    /// owner and grants, and are not dropped.
    fn only_follows(&self, id: u32, new: &DescriptorKind) -> bool {
        let new = match new {
            DescriptorKind::Table(table) if !table.dropped => rights::Object::table(table),
            DescriptorKind::Sequence(sequence) if !sequence.dropped => rights::Object::sequence(sequence),
            _ => return false,
        };
        self.snapshot().guarded(id).is_some_and(|old| old.name == new.name && Acl::of(old) == Acl::of(new))
    }
}

/// Joins the parts of a name. Of the first two the longer one is shortened until the name fits.
fn object_name(table: &str, columns: &str, suffix: &str) -> String {
    const NAME_BYTES_MAX: usize = 63;
    let room = NAME_BYTES_MAX - suffix.len() - if columns.is_empty() { 1 } else { 2 };
    let of_columns = columns.len().min(room.saturating_sub(table.len()).max(room / 2));

    let table = &table[..table.floor_char_boundary(room - of_columns)];
    let columns = &columns[..columns.floor_char_boundary(of_columns)];
    if columns.is_empty() { format!("{table}_{suffix}") } else { format!("{table}_{columns}_{suffix}") }
}

pub fn undefined_table(name: &ObjectName) -> SqlError {
    SqlError::new(SqlState::UNDEFINED_TABLE, format!("relation \"{name}\" does not exist"))
        .with_position(name.at)
}
fn wrong_kind(name: &ObjectName, kind: &str) -> SqlError {
    let article = if kind.starts_with(['a', 'e', 'i', 'o', 'u']) { "an" } else { "a" };
    SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{}\" is not {article} {kind}", name.name))
}
