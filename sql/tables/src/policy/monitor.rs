//! MODE MONITOR: what a table's watched policy would have done with the rows that are written.
//!
//! Writers only hand over the values; who counts asks the module later, about the rows of many statements at once. So no write waits
//! for a module, or fails with it. Rows for which there is no room any more are counted as skipped.
//!
//! Each router adds what it has counted to the table's row in the system domicile, which holds numbers only.

use super::{place, watched};
use crate::error::SqlResult;
use crate::snapshot::CatalogSnapshot;
use catalog::{Descriptor, DescriptorKind, LocalityKind, TableDescriptor, WatchedWrites, reserved};
use datum::Datum;
use kv::request::WaitPolicy;
use parking_lot::Mutex;
use planner::policy::is_padded;
use prometheus::IntCounterVec;
use prost::Message;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::mpsc::{Receiver, Sender, channel, error::TrySendError};
use tokio::time::{Instant, sleep, timeout};
use txn::{Db, TxnError};

/// Rows that wait to be counted.
const WAITING_MAX: usize = 20_000;
/// Bytes of one row's texts at most: policies go by short ones, and those of many rows wait in memory.
const ROW_BYTES_MAX: usize = 4_096;
/// Rows that are taken from there at once.
const TAKEN_MAX: usize = 5_000;
/// How long rows of one statement wait for those of others.
const GATHER: Duration = Duration::from_millis(50);
/// How often counts are written down.
const SAVE: Duration = Duration::from_secs(2);
/// A module that has failed so often in a row is asked no more. Fewer times than a module may fail before nobody is given an answer:
/// other tables may go by it.
const FAILURES_MAX: u32 = 5;

/// What a session calls for a written row: the module's id, the table's, the region where the row is, and what the module is asked about.
pub const WRITTEN: &str = "policy_written";

/// Of a table with a watched policy: how a row becomes the arguments of [`WRITTEN`].
pub struct Watch {
    module: u32,
    table: u32,
    /// Where rows live that do not say so themselves; empty: in the primary region.
    home: String,
    region: Option<usize>,
    /// Positions, and whether the value is passed on without its padding.
    columns: Vec<(usize, bool)>,
}

impl Watch {
    /// `None`: the table watches no policy.
    pub fn of(id: u32, table: &TableDescriptor) -> Option<Watch> {
        let used = watched(table)?;
        let position = |name: &String| {
            let at = table.columns.iter().position(|c| c.name == *name)?;
            Some((at, is_padded(&table.columns[at])))
        };
        let locality = &table.locality;
        let by_row = locality.kind == LocalityKind::ByRow as i32;
        let is_region = |c: &catalog::ColumnDescriptor| by_row && c.id == locality.column_id;
        Some(Watch {
            module: used.module,
            table: id,
            home: match locality.kind == LocalityKind::Global as i32 {
                true => "global".to_owned(),
                false => locality.region.clone(),
            },
            region: table.columns.iter().position(is_region),
            columns: used.columns.iter().map(position).collect::<Option<_>>()?,
        })
    }
    /// `row`: by position in the descriptor.
    pub fn arguments(&self, row: &[Datum]) -> Vec<Datum> {
        let region = self.region.and_then(|at| row[at].label()).unwrap_or(&self.home);
        let value = |(at, is_padded): &(usize, bool)| match row[*at].as_str() {
            Some(text) if *is_padded => Datum::text(text.trim_end_matches(' ')),
            _ => row[*at].clone(),
        };
        let head = [Datum::Oid(self.module), Datum::Oid(self.table), Datum::text(region)];
        head.into_iter().chain(self.columns.iter().map(value)).collect()
    }
}

/// A written row, by the catalog of its statement.
struct Written {
    catalog: Arc<CatalogSnapshot>,
    arguments: Vec<Datum>,
}

/// Of a router.
pub struct Monitor {
    db: Db,
    /// By table, module and outcome.
    metric: IntCounterVec,
    /// Made when the first row comes. Who counts ends with it.
    queue: OnceLock<Sender<Written>>,
    skipped: Arc<Mutex<Skipped>>,
}

/// Rows for which there was no room, with a catalog that knows them.
type Skipped = BTreeMap<Subject, (Arc<CatalogSnapshot>, u64)>;

impl Monitor {
    pub fn new(db: Db, metric: IntCounterVec) -> Monitor {
        Monitor { db, metric, queue: OnceLock::new(), skipped: Arc::default() }
    }
    /// Takes what a row is asked about, or counts it as skipped. Returns at once.
    pub fn written(&self, catalog: &Arc<CatalogSnapshot>, arguments: &[Datum]) {
        let queue = self.queue.get_or_init(|| {
            let (queue, rows) = channel(WAITING_MAX);
            let count = Count {
                db: self.db.clone(),
                metric: self.metric.clone(),
                skipped: self.skipped.clone(),
                failures: HashMap::new(),
                unsaved: BTreeMap::new(),
            };
            runtime::watch::spawn("policy monitor", count.forever(rows));
            queue
        });
        let length = |value: &Datum| match value {
            Datum::Bytea(bytes) => bytes.len(),
            other => other.as_str().map_or(0, str::len),
        };
        let is_short = arguments.iter().map(length).sum::<usize>() <= ROW_BYTES_MAX;
        let row = Written { catalog: catalog.clone(), arguments: arguments.to_vec() };
        let sent = if is_short { queue.try_send(row) } else { Err(TrySendError::Full(row)) };
        if let Err(TrySendError::Full(row)) = sent
            && let Some(subject) = Subject::of(&row)
        {
            self.skipped.lock().entry(subject).or_insert((row.catalog, 0)).1 += 1;
        }
    }
}

/// What is counted: a table by a version of a module.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Subject {
    table: u32,
    module: u32,
    module_version: u64,
}

impl Subject {
    fn of(row: &Written) -> Option<Subject> {
        let id = |at: usize| u32::try_from(row.arguments.get(at)?.as_i64()?).ok();
        let (module, table) = (id(0)?, id(1)?);
        Some(Subject { table, module, module_version: row.catalog.entry(module)?.version })
    }
}

/// Rows by what the module says of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Counts {
    stays: u64,
    moves: u64,
    refused: u64,
    failed: u64,
    skipped: u64,
}

struct Count {
    db: Db,
    metric: IntCounterVec,
    skipped: Arc<Mutex<Skipped>>,
    /// In a row, by module and its version.
    failures: HashMap<(u32, u64), u32>,
    unsaved: BTreeMap<Subject, (Arc<CatalogSnapshot>, Counts)>,
}

impl Count {
    async fn forever(mut self, mut queue: Receiver<Written>) {
        let mut saved = Instant::now();
        loop {
            let mut rows = Vec::new();
            // Woken without rows, it writes down what it has.
            let ended = match self.unsaved.is_empty() {
                true => queue.recv_many(&mut rows, TAKEN_MAX).await == 0,
                false => timeout(SAVE, queue.recv_many(&mut rows, TAKEN_MAX)).await == Ok(0),
            };
            let mut by_subject: BTreeMap<Subject, Vec<Written>> = BTreeMap::new();
            for row in rows {
                if let Some(subject) = Subject::of(&row) {
                    by_subject.entry(subject).or_default().push(row);
                }
            }
            for (subject, rows) in by_subject {
                self.count(subject, rows).await;
            }
            let skipped = std::mem::take(&mut *self.skipped.lock());
            for (subject, (catalog, skipped)) in skipped {
                self.note(subject, catalog, Counts { skipped, ..Counts::default() });
            }
            if ended || saved.elapsed() >= SAVE {
                self.save().await;
                saved = Instant::now();
            }
            if ended {
                return;
            }
            sleep(GATHER).await;
        }
    }

    async fn count(&mut self, subject: Subject, rows: Vec<Written>) {
        let Some(catalog) = rows.first().map(|row| row.catalog.clone()) else { return };
        let module = (subject.module, subject.module_version);
        let before = self.failures.get(&module).copied().unwrap_or(0);
        let all = rows.len() as u64;
        let asked = tokio::task::spawn_blocking(move || ask(subject.module, &rows, before));
        let failed = Counts { failed: all, ..Counts::default() };
        let (counts, failures) = asked.await.unwrap_or((failed, before));
        self.failures.insert(module, failures);
        self.note(subject, catalog, counts);
    }

    fn note(&mut self, subject: Subject, catalog: Arc<CatalogSnapshot>, counts: Counts) {
        self.show(subject, &catalog, &counts);
        let (_, sum) = self.unsaved.entry(subject).or_insert((catalog, Counts::default()));
        sum.add(&counts);
    }

    fn show(&self, subject: Subject, catalog: &CatalogSnapshot, counts: &Counts) {
        let (Some(table), Some(module)) =
            (catalog.table(subject.table), catalog.policy_module(subject.module))
        else {
            return;
        };
        let schema = catalog.schema_name(table.descriptor.schema_id).unwrap_or_default();
        let database = catalog.database_by_id(table.descriptor.database_id).map_or("", |d| &d.name);
        let name = format!("{database}.{schema}.{}", table.descriptor.name);
        for (outcome, rows) in counts.named().into_iter().filter(|(_, rows)| *rows > 0) {
            self.metric.with_label_values(&[&*name, &*module.descriptor.name, outcome]).inc_by(rows);
        }
    }

    /// Adds what was counted since the last time; what cannot be written now is, the next time.
    async fn save(&mut self) {
        for (subject, (catalog, counts)) in std::mem::take(&mut self.unsaved) {
            if let Err(error) = add(&self.db, subject, &catalog, counts).await {
                tracing::debug!(error = %error.0.message, "writes of a watched policy are noted later");
                self.unsaved.insert(subject, (catalog, counts));
            }
        }
    }
}

/// What the module says of rows, and how often it has failed in a row by then. Blocks the thread while it computes.
fn ask(module: u32, rows: &[Written], failures: u32) -> (Counts, u32) {
    let (mut counts, mut failures) = (Counts::default(), failures);
    let mut ask = |rows: &[Written], counts: &mut Counts| -> bool {
        let Some(catalog) = rows.first().map(|row| &row.catalog) else { return true };
        // Behind the place of the module's id, which is passed over.
        let asked: Vec<&[Datum]> = rows.iter().map(|row| &row.arguments[2..]).collect();
        let answers = match catalog.policy_module(module) {
            Some(known) if failures < FAILURES_MAX => place(catalog, known, &asked),
            _ => return false,
        };
        let Ok(answers) = answers else {
            failures += 1;
            return false;
        };
        failures = 0;
        for (row, answer) in asked.iter().zip(answers) {
            match answer {
                Err(_) => counts.refused += 1,
                Ok(region) if region.label() == Some(home(catalog, module, row[0].label())) => {
                    counts.stays += 1
                }
                Ok(_) => counts.moves += 1,
            }
        }
        true
    };
    if !ask(rows, &mut counts) {
        // One of them may be at fault.
        for row in rows {
            if rows.len() == 1 || !ask(std::slice::from_ref(row), &mut counts) {
                counts.failed += 1;
            }
        }
    }
    (counts, failures)
}

/// Where a row lives that says `region`.
fn home<'r>(catalog: &'r CatalogSnapshot, module: u32, region: Option<&'r str>) -> &'r str {
    match region.unwrap_or_default() {
        "" => {
            let database = catalog.policy_module(module).map(|m| m.descriptor.database_id);
            database.and_then(|id| catalog.database_by_id(id)).map_or("", |d| &d.primary_region)
        }
        region => region,
    }
}

impl Counts {
    fn named(&self) -> [(&'static str, u64); 5] {
        [
            ("stays", self.stays),
            ("moves", self.moves),
            ("refused", self.refused),
            ("failed", self.failed),
            ("skipped", self.skipped),
        ]
    }
    fn add(&mut self, other: &Counts) {
        self.stays += other.stays;
        self.moves += other.moves;
        self.refused += other.refused;
        self.failed += other.failed;
        self.skipped += other.skipped;
    }
}

/// Adds to what all routers have counted for a table, if it still watches this policy.
async fn add(db: &Db, subject: Subject, catalog: &CatalogSnapshot, counts: Counts) -> SqlResult<()> {
    let Some(sql) = catalog.table(subject.table).and_then(|t| t.descriptor.watched_residency.clone()) else {
        return Ok(());
    };
    let (sql, now) = (Arc::new(sql), db.clock().now().to_timestamp());
    let added = db.run(Default::default(), move |txn| {
        let sql = sql.clone();
        async move {
            let (id, place) = (subject.table, reserved::watched_key(subject.table));
            let table = txn.get(reserved::descriptor_key(id)).await?;
            let table = table.and_then(|bytes| Descriptor::decode_checked(id, &bytes).ok());
            let is_watched = matches!(
                table.and_then(|d| d.kind),
                Some(DescriptorKind::Table(t)) if !t.dropped && t.watched_residency.as_ref() == Some(&*sql)
            );
            if !is_watched {
                return Ok(());
            }
            let stored = txn.get_for_update(place.clone(), WaitPolicy::Block).await?.value;
            let stored = stored.and_then(|bytes| WatchedWrites::decode(&bytes[..]).ok());
            let module_version = subject.module_version;
            let mut sum = match stored.filter(|s| s.sql == *sql) {
                Some(newer) if newer.module_version > module_version => return Ok(()),
                Some(same) if same.module_version == module_version => same,
                _ => WatchedWrites { sql: (*sql).clone(), module_version, since: now, ..Default::default() },
            };
            sum.stays += counts.stays;
            sum.moves += counts.moves;
            sum.refused += counts.refused;
            sum.failed += counts.failed;
            sum.skipped += counts.skipped;
            txn.put(place, sum.encode_to_vec()).await?;
            Ok::<_, TxnError>(())
        }
    });
    Ok(added.await?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use catalog::{ColumnDescriptor, Locality, PolicyModuleDescriptor};
    use datum::TypeId;

    #[test]
    fn a_policy_sees_a_written_row_as_if_it_were_in_force() {
        let column = |id: u32, name: &str, ty: TypeId| ColumnDescriptor {
            id,
            name: name.into(),
            type_oid: ty.0,
            typmod: -1,
            ..Default::default()
        };
        let columns = vec![column(1, "id", TypeId::INT4), column(2, "land", TypeId::BPCHAR)];
        let home = Locality { region: "here".into(), ..Default::default() };
        let mut table = TableDescriptor { columns, locality: home, ..Default::default() };
        assert!(Watch::of(9, &table).is_none());
        table.watched_residency = Some("policy_region(7, land::text)".into());
        let watch = Watch::of(9, &table).expect("the table watches a policy");
        let arguments = watch.arguments(&[Datum::Int4(1), Datum::text("DE  ")]);
        let expected = [Datum::Oid(7), Datum::Oid(9), Datum::text("here"), Datum::text("DE")];
        assert_eq!(format!("{arguments:?}"), format!("{expected:?}"));
    }

    #[test]
    fn a_module_without_an_answer_is_counted_and_then_left_alone() {
        let mut catalog = CatalogSnapshot::default();
        let module = PolicyModuleDescriptor { name: "m".into(), ..Default::default() };
        catalog.put(Descriptor::new(7, DescriptorKind::PolicyModule(module)));
        let catalog = Arc::new(catalog);
        let row = || {
            let arguments = vec![Datum::Oid(7), Datum::Oid(9), Datum::text("here"), Datum::text("DE")];
            Written { catalog: catalog.clone(), arguments }
        };
        // Nobody has loaded it.
        let (counts, failures) = ask(7, &[row(), row()], 0);
        assert_eq!((counts, failures), (Counts { failed: 2, ..Counts::default() }, 3));
        let (counts, failures) = ask(7, &[row(), row(), row(), row()], failures);
        assert_eq!((counts, failures), (Counts { failed: 4, ..Counts::default() }, FAILURES_MAX));
    }
}
