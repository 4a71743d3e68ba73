//! Answers cells that ask whether rows may leave their region: what the table's policy says, by a catalog that is at least as new as
//! that of the gateway which wants them.
//!
//! A table's descriptor is read when a gateway names a newer catalog than the one by which it is known, and a module is loaded when
//! its table is first read from elsewhere. Both lie in the system domicile, of which no cell asks. The members of super
//! regions are read together with the table, and its verdicts are dropped with them.

use super::ask::may_travel;
use super::border::Border;
use super::modules::{PolicyModule, read_module};
use super::{Purpose, Reader, uses};
use catalog::{
    CatalogError, ColumnDescriptor, DatabaseDescriptor, Descriptor, DescriptorKind, PolicyModuleDescriptor,
    TableDescriptor, reserved,
    row::{self, IndexCodec},
};
use datum::DatumError;
use kv::{
    Bytes, DomicileId, KvError, Timestamp,
    error::TravelRefused,
    key::{IndexId, TableId},
    travel::{Answer, Journey, TravelPolicy},
};
use parking_lot::{Mutex, RwLock};
use planner::parse::stored::names_column;
use std::collections::HashMap;
use std::fmt::Display;
use std::sync::Arc;
use tokio::sync::Mutex as AsyncMutex;
use txn::{Db, TxnError, TxnOptions};

/// Tables that are known at once; all are forgotten when there are more.
const TABLES_MAX: usize = 10_000;
/// Verdicts of one table that are remembered; the same.
const VERDICTS_MAX: usize = 1_000;

/// The policies of all tables, as a cell asks them.
pub struct TravelPolicies {
    db: Db,
    tables: RwLock<HashMap<TableId, Known>>,
    /// Many reads may want one module at the same moment.
    loading: AsyncMutex<()>,
}

/// What the catalog says of a table; `guarded`: its rows have a policy.
#[derive(Clone)]
struct Known {
    /// It is as new as this version of the catalog.
    as_of: u64,
    guarded: Option<Arc<Guarded>>,
}

pub(super) struct Guarded {
    id: TableId,
    pub table: TableDescriptor,
    pub module: PolicyModule,
    /// Read only for a policy WITHIN SUPER REGION.
    pub database: Option<DatabaseDescriptor>,
    /// What a module that failed would have said is not among them.
    verdicts: Mutex<HashMap<Route, Result<(), TravelRefused>>>,
}

/// What a verdict is about.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Route {
    index: IndexId,
    columns: Option<Vec<u32>>,
    from: String,
    to: String,
}

/// Names of a table's columns that go along with entries, as a policy is asked about them. `carried`: by position. A generated column
/// tells of those that it is made of, and these together tell of a virtual one.
pub fn named_columns(table: &TableDescriptor, carried: impl Fn(usize) -> bool) -> Vec<String> {
    let gone: Vec<&ColumnDescriptor> = table
        .columns
        .iter()
        .enumerate()
        .filter(|(at, c)| carried(*at) && !c.hidden)
        .map(|(_, c)| c)
        .collect();
    let tells = |sql: &String, name: &str| names_column(sql, name).unwrap_or(true);
    let is_told = |c: &ColumnDescriptor| {
        gone.iter().any(|g| g.id == c.id || g.generated_sql.as_ref().is_some_and(|sql| tells(sql, &c.name)))
    };
    let is_computable = |c: &ColumnDescriptor| {
        let is_source = |own: &&ColumnDescriptor| {
            !own.hidden
                && !own.is_virtual
                && c.generated_sql.as_ref().is_some_and(|sql| tells(sql, &own.name))
        };
        let mut sources = table.columns.iter().filter(is_source).peekable();
        sources.peek().is_some() && sources.all(&is_told)
    };

    let is_named = |c: &&ColumnDescriptor| !c.hidden && (is_told(c) || c.is_virtual && is_computable(c));
    table.columns.iter().filter(is_named).map(|c| c.name.clone()).collect()
}

fn no_answer(why: impl Display, region: &str) -> TravelRefused {
    TravelRefused { text: why.to_string(), region: region.to_owned(), no_answer: true }
}
/// What cannot be read now may be read later, unless it is gone.
fn unread(e: TxnError) -> KvError {
    match e {
        TxnError::Unavailable { source } | TxnError::BelowCollection { source } => source,
        other => unasked(other),
    }
}
fn unasked(why: impl Display) -> KvError {
    KvError::unavailable(format!("a policy could not be asked: {why}"))
}

impl TravelPolicies {
    /// `db` reaches the system domicile.
    pub fn new(db: Db) -> Arc<TravelPolicies> {
        Arc::new(TravelPolicies { db, tables: RwLock::default(), loading: AsyncMutex::default() })
    }

    /// A table with its policy, by a catalog that is at least as new as `catalog_version`. `None`: it has no policy.
    pub(super) async fn guarded(
        &self,
        table: TableId,
        catalog_version: u64,
        read_ts: Timestamp,
    ) -> Result<Option<Arc<Guarded>>, KvError> {
        let known = self.tables.read().get(&table).cloned();
        let is_new = |k: &Known| catalog_version != 0 && k.as_of >= catalog_version;
        match known.filter(is_new) {
            Some(known) => Ok(known.guarded),
            None => Ok(self.load(table, catalog_version, read_ts).await?.guarded),
        }
    }

    async fn ask(&self, journey: Journey) -> Result<(), KvError> {
        let Some(guarded) = self.guarded(journey.table, journey.catalog_version, journey.read_ts).await?
        else {
            return Ok(());
        };
        let home = match guarded.region_of(journey.domicile) {
            Some(region) => region.to_owned(),
            // Rows without a region of their own do not lie where they do because the policy says so.
            None if guarded.table.domiciles().contains(&journey.domicile) => return Ok(()),
            // A region that the table has no more: some look there yet, by the catalog before or into the past.
            None => journey.home,
        };
        if home.is_empty() || journey.destination.is_empty() {
            let text = "a policy is asked, and it is not known from where to where the rows would go";
            return Err(KvError::TravelRefused(no_answer(text, &home)));
        }
        if !Border::of(&guarded.table).separates(guarded.database.as_ref(), &home, &journey.destination) {
            return Ok(());
        }
        let (from, to) = (home, journey.destination);
        let route = Route { index: journey.index, columns: journey.columns, from, to };
        let remembered = guarded.verdicts.lock().get(&route).cloned();
        let verdict = match remembered {
            Some(verdict) => verdict,
            // The module computes for up to some milliseconds.
            None => super::modules::compute(move || guarded.decide(route)).await.map_err(unasked)?,
        };
        verdict.map_err(KvError::TravelRefused)
    }

    /// Reads what the catalog says of a table now. While that stands still, its last closed state will do for rows that are no newer.
    async fn load(&self, id: TableId, as_of: u64, read_ts: Timestamp) -> Result<Known, KvError> {
        let error = match self.load_by(&Reader::Db(&self.db), id, as_of, read_ts).await {
            Err(error) => error,
            known => return known,
        };

        let (failure, spans) = (error.to_string(), [reserved::descriptor_span()]);
        let last = self.db.reader_of_standstill(&failure, &spans).await;
        match last.filter(|last| !read_ts.is_zero() && read_ts <= last.read_ts()) {
            Some(last) => Box::pin(self.load_by(&Reader::Transaction(&last), id, as_of, read_ts)).await,
            None => Err(error),
        }
    }

    async fn load_by(
        &self,
        reader: &Reader<'_>,
        id: TableId,
        as_of: u64,
        read_ts: Timestamp,
    ) -> Result<Known, KvError> {
        let (found, is_current) = self.descriptor(reader, id, read_ts).await?;
        let Some(DescriptorKind::Table(table)) = found else {
            // Only the transaction that makes it knows it.
            return Ok(Known { as_of, guarded: None });
        };
        let Some(module) = uses(&table).find(|(_, used)| used.purpose == Purpose::Region).map(|u| u.1.module)
        else {
            return Ok(self.keep(id, Known { as_of, guarded: None }, is_current));
        };
        let (found, _) = self.descriptor(reader, module, read_ts).await?;
        let Some(DescriptorKind::PolicyModule(module)) = found else {
            let text = format!("policy module {module} of table \"{}\" does not exist", table.name);
            return Err(KvError::TravelRefused(no_answer(text, "")));
        };

        let mut database = None;
        if Border::of(&table) == Border::SuperRegion
            && let (Some(DescriptorKind::Database(found)), _) =
                self.descriptor(reader, table.database_id, read_ts).await?
        {
            database = Some(found);
        }

        let _one_at_a_time = self.loading.lock().await;
        let module = match self.loaded(&module) {
            Some(module) => module,
            None => {
                let read = read_module(&module, reader).await;
                PolicyModule::loaded(module, read.map_err(unasked)?)
            }
        };
        let guarded = Guarded { id, table, module, database, verdicts: Mutex::default() };
        Ok(self.keep(id, Known { as_of, guarded: Some(Arc::new(guarded)) }, is_current))
    }
    /// A module that another table, or an older version of this one, has.
    fn loaded(&self, module: &PolicyModuleDescriptor) -> Option<PolicyModule> {
        let tables = self.tables.read();
        let mut modules = tables.values().filter_map(|known| Some(&known.guarded.as_ref()?.module));
        modules.find(|m| m.descriptor == *module && m.policy().is_ok()).cloned()
    }
    /// Remembers a table, unless what is known is newer or the table is gone.
    fn keep(&self, id: TableId, known: Known, is_current: bool) -> Known {
        let mut tables = self.tables.write();
        let is_newer = known.as_of != 0 && tables.get(&id).is_none_or(|old| old.as_of <= known.as_of);
        if is_current && is_newer {
            if tables.len() >= TABLES_MAX {
                tables.clear();
            }
            tables.insert(id, known.clone());
        }
        known
    }
    /// A descriptor, and whether it is there now. The rows of a dropped table can be read as of earlier for hours: then it is the one
    /// of that time.
    async fn descriptor(
        &self,
        reader: &Reader<'_>,
        id: u32,
        read_ts: Timestamp,
    ) -> Result<(Option<DescriptorKind>, bool), KvError> {
        let key = reserved::descriptor_key(id);
        let now = match reader {
            Reader::Db(db) => db.get(key.clone()).await.map_err(unread)?,
            Reader::Transaction(last) => last.get(key.clone()).await.map_err(unread)?,
        };
        let is_current = now.is_some() && matches!(reader, Reader::Db(_));
        let bytes = match now {
            None if !read_ts.is_zero() => {
                let name = "a dropped table's policy".to_owned();
                let options =
                    TxnOptions { name, start: Some(read_ts), follower_read: true, ..Default::default() };
                let then = self.db.begin(options);
                then.get(key).await.map_err(unread)?
            }
            now => now,
        };
        let decoded = bytes.map(|b| Descriptor::decode_checked(id, &b)).transpose();
        let decoded = decoded.map_err(|e| KvError::TravelRefused(no_answer(e, "")))?;
        Ok((decoded.and_then(|d| d.kind), is_current))
    }
}

impl TravelPolicy for TravelPolicies {
    fn check(&self, journey: Journey) -> Answer<'_> {
        Box::pin(self.ask(journey))
    }
    fn keep_columns(&self, value: &[u8], columns: &[u32]) -> Option<Bytes> {
        match kv::change_log::is_log(value) {
            true => catalog::change_log::keep_columns(value, columns),
            false => row::keep_columns(value, columns),
        }
    }
    fn large_columns(&self, value: &[u8]) -> Vec<(u32, std::ops::Range<usize>)> {
        row::large_columns(value)
    }
}

impl Guarded {
    fn region_of(&self, domicile: DomicileId) -> Option<&str> {
        let mut parts = self.table.all_indexes().flat_map(|index| &index.partitions);
        parts.find(|part| part.domicile_id == domicile.0).map(|part| &*part.region)
    }
    /// Names of the columns that go along with entries of an index. `value_ids`: those that are wanted of their values.
    fn columns(&self, index: IndexId, value_ids: Option<&[u32]>) -> Result<Vec<String>, CatalogError> {
        let Some(index) = self.table.written_indexes().find(|written| written.id == index) else {
            // One of before: it may hold any column.
            return Ok(named_columns(&self.table, |_| true));
        };
        let codec = IndexCodec::new(self.id, &self.table, index)?;
        Ok(named_columns(&self.table, |at| codec.carries(at, value_ids)))
    }
    /// Asks the module. Blocks the thread.
    fn decide(&self, route: Route) -> Result<(), TravelRefused> {
        let home = &route.from;
        let columns = self.columns(route.index, route.columns.as_deref()).map_err(|e| no_answer(e, home))?;
        let columns: Vec<&str> = columns.iter().map(String::as_str).collect();
        let verdict = match may_travel(&self.module, &columns, home, &route.to) {
            Ok(()) => Ok(()),
            Err(e @ DatumError::InsufficientPrivilege(_)) => {
                Err(TravelRefused { text: e.to_string(), region: home.clone(), no_answer: false })
            }
            // It may have one the next time.
            Err(e) => return Err(no_answer(e, home)),
        };
        let mut verdicts = self.verdicts.lock();
        if verdicts.len() >= VERDICTS_MAX {
            verdicts.clear();
        }
        verdicts.insert(route, verdict.clone());
        verdict
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_virtual_column_travels_with_all_its_sources() {
        let stored = |id, name: &str| ColumnDescriptor { id, name: name.to_owned(), ..Default::default() };
        let sum = ColumnDescriptor {
            generated_sql: Some("a + b".to_owned()),
            is_virtual: true,
            ..stored(3, "sum")
        };
        let table =
            TableDescriptor { columns: vec![stored(1, "a"), stored(2, "b"), sum], ..Default::default() };

        assert_eq!(named_columns(&table, |at| at == 0), ["a"]);
        assert_eq!(named_columns(&table, |at| at < 2), ["a", "b", "sum"]);
    }
}
