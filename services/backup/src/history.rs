//! The catalog of a subject through a window of time, and which keys belong to the subject when.
//!
//! ```text
//! an index    being built         public                          dropped
//!             ---- ingested ----|==============================|---- erased ---->
//!             not read          a copy, and then each change      not read
//! ```
//! `Ingest` writes below what a reader of changes has taken as final, but only where nobody reads: into an index that is being built,
//! and into a database that is being restored. So keys are followed from the moment at which clients can read them.
//!
//! ```text
//! new rows    being filled        on standby              public
//!             ---- ingested ----|-----------------------|==============>
//!             not read          each change             a copy, which may have been made during the standby
//! ```

use crate::life::{Life, Lives, Period};
use crate::moment;
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, IndexDescriptor, RoleDescriptor, reserved};
use kv::changes::Version;
use kv::{DomicileDescriptor, DomicileId, Span, Timestamp, key};
use layers::Window;
use parking_lot::Mutex;
use prost::Message;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use tables::error::SqlResult;
use txn::{ChangesReader, Db, ReaderOptions, TxnOptions};

/// Histories that a router remembers.
const REMEMBERED_MAX: usize = 128;

/// One version of a descriptor.
#[derive(Clone)]
struct Stage {
    at: Timestamp,
    /// `None`: it is deleted.
    descriptor: Option<Arc<Descriptor>>,
}

impl Stage {
    fn kind(&self) -> Option<&DescriptorKind> {
        self.descriptor.as_ref()?.kind.as_ref()
    }
}

/// The descriptors at `from`, and their versions up to `to`.
pub struct History {
    /// 0: the cluster.
    database_id: u32,
    pub from: Timestamp,
    pub to: Timestamp,
    /// By id, each with its oldest stage first.
    objects: BTreeMap<u32, Vec<Stage>>,
}

impl History {
    /// The descriptors at one moment.
    async fn at(db: &Db, database_id: u32, at: Timestamp) -> SqlResult<History> {
        let mut history = History { database_id, from: at, to: at, objects: BTreeMap::new() };
        history.read(db, Timestamp::ZERO, ReaderOptions { newest_only: true, ..Default::default() }).await?;
        Ok(history)
    }

    /// The window that follows this one.
    async fn until(&self, db: &Db, to: Timestamp) -> SqlResult<History> {
        let mut objects = BTreeMap::new();
        for (id, stages) in &self.objects {
            objects.extend(
                stages.last().filter(|last| last.descriptor.is_some()).map(|last| (*id, vec![last.clone()])),
            );
        }

        let mut history = History { database_id: self.database_id, from: self.to, to, objects };
        history.read(db, self.to, ReaderOptions::default()).await?;
        Ok(history)
    }

    async fn read(&mut self, db: &Db, from: Timestamp, options: ReaderOptions) -> SqlResult<()> {
        let mut reader =
            ChangesReader::new(db.clone(), vec![reserved::descriptor_span()], from, self.to, options);
        while let Some(page) = reader.next_page().await? {
            for version in page {
                let id = reserved::descriptor_id(&version.key);
                self.add(
                    id,
                    version.at,
                    version.value.map(|bytes| Descriptor::decode_checked(id, &bytes)).transpose()?,
                );
            }
        }
        Ok(())
    }

    fn add(&mut self, id: u32, at: Timestamp, stored: Option<Descriptor>) {
        let lasting = stored.filter(|stored| !self.is_surely_temporary(stored));
        let descriptor = lasting.and_then(|stored| self.own_part(stored)).map(Arc::new);
        if descriptor.is_some() || self.objects.contains_key(&id) {
            self.objects.entry(id).or_default().push(Stage { at, descriptor });
        }
    }

    /// Sessions can make temporary tables by the million, so a history does not keep them. Descriptors are read in the order of their
    /// ids, and only a schema with a lesser id is known to every reader. The other temporary objects are left out later.
    fn is_surely_temporary(&self, stored: &Descriptor) -> bool {
        let schema_id = match &stored.kind {
            Some(DescriptorKind::Table(own)) => own.schema_id,
            Some(DescriptorKind::Sequence(own)) => own.schema_id,
            _ => return false,
        };
        let schema = self.objects.get(&schema_id).and_then(|stages| stages.first()?.kind());
        schema_id < stored.id && schema.is_some_and(is_temporary)
    }

    /// What the subject's backup holds of a descriptor. That of a database knows roles by name, and has no password.
    fn own_part(&self, mut stored: Descriptor) -> Option<Descriptor> {
        if self.database_id == 0 {
            return Some(stored);
        }
        if let Some(DescriptorKind::Role(role)) = &mut stored.kind {
            *role = bare_role(role, self.database_id);
            return Some(stored);
        }
        (database_of(&stored) == Some(self.database_id)).then_some(stored)
    }

    /// Each stage that lasts into the window, with the id of its object and its time.
    fn stages(&self) -> impl Iterator<Item = (u32, &DescriptorKind, Period)> {
        self.objects.iter().flat_map(move |(id, stages)| {
            stages.iter().enumerate().filter_map(move |(position, stage)| {
                let until = stages.get(position + 1).map_or(Timestamp::MAX, |next| next.at);
                let since = stage.at.max(self.from);
                Some((*id, stage.kind()?, Period { since, until, standby_for: None }))
                    .filter(|_| since < until)
            })
        })
    }

    /// The spans of indexes and of sequences that clients could read at some time in the window, and those of rows on standby, by
    /// domicile. Every domicile of the subject is there, also if it has none.
    pub fn lives(&self) -> BTreeMap<DomicileId, Lives> {
        let mut all = BTreeMap::<DomicileId, Lives>::new();
        let (mut opened, mut filled) = (BTreeMap::<u32, Period>::new(), BTreeMap::<u32, Period>::new());
        for (id, kind, period) in self.stages() {
            let DescriptorKind::Database(database) = kind else { continue };
            if self.database_id == 0 && database.is_excluded_from_backups {
                continue;
            } else if is_open(database) {
                opened.entry(id).or_insert(Period { until: Timestamp::MAX, ..period });
            } else if let Some(job_id) = database.standby_job_id() {
                filled.entry(id).or_insert(period.on_standby_for(job_id)).until = period.until;
            } else {
                continue;
            }
            for domicile in domiciles_of(database) {
                all.entry(domicile).or_default();
            }
        }
        let temporary: BTreeSet<u32> =
            self.stages().filter(|(_, kind, _)| is_temporary(kind)).map(|(id, ..)| id).collect();

        let mut stages: Vec<_> = self.stages().collect();
        stages.sort_by_key(|(_, _, period)| period.since);
        for (id, kind, period) in stages {
            let Some((database_id, schema_id, spans)) = stored_in(id, kind) else { continue };
            if temporary.contains(&schema_id) {
                continue;
            }

            if let (DescriptorKind::Table(table), Some(filled)) = (kind, filled.get(&database_id)) {
                prolong(&mut all, spans_of(id, &table.primary), filled.within(period));
            }
            let Some(open) = opened.get(&database_id).map(|opened| opened.within(period)) else { continue };
            prolong(&mut all, spans, open);
            if let DescriptorKind::Table(table) = kind {
                for (job_id, index) in table.standby_primaries() {
                    prolong(&mut all, spans_of(id, index), open.on_standby_for(job_id));
                }
            }
        }
        all
    }

    /// The jobs that have rows on standby at the end of the window, or may have them there again.
    pub fn standby_job_ids(&self) -> BTreeSet<u64> {
        let mut ids = BTreeSet::new();
        for kind in self.objects.values().filter_map(|stages| stages.last()?.kind()) {
            match kind {
                DescriptorKind::Table(table) if !table.dropped => ids.extend(table.standby_job_ids()),
                DescriptorKind::Database(database) => ids.extend(database.standby_job_id()),
                _ => {}
            }
        }
        ids
    }

    /// The jobs whose rows go from standby to public within the window.
    pub fn switched_job_ids(&self) -> BTreeSet<u64> {
        let lives = self.lives().into_values().flat_map(BTreeMap::into_values);
        lives.flat_map(|life| life.returns).filter_map(|start| start.after_standby_for).collect()
    }

    /// As `lives`, for a backup of this window. One without history needs only what is there at its end.
    pub fn lives_for(&self, window: Window) -> BTreeMap<DomicileId, Lives> {
        let mut all = self.lives();
        for lives in all.values_mut() {
            lives.retain(|_, life| window.has_history || life.until == Timestamp::MAX);
        }
        all
    }

    /// The spans of the secondary indexes, whose entries follow from the rows of the same domicile.
    pub fn secondary_spans(&self) -> BTreeSet<Span> {
        let mut spans = BTreeSet::new();
        for (id, kind, _) in self.stages() {
            let DescriptorKind::Table(table) = kind else { continue };
            for index in table.indexes.iter().filter(|index| index.is_public()) {
                spans.extend(index.domiciles().into_iter().map(|home| key::index_span(home, id, index.id)));
            }
        }
        spans
    }

    /// The last whole microsecond before the subject loses this name, or else the end of the window.
    pub fn last_moment_named(&self, name: &str) -> Timestamp {
        let is_named = |stage: &&Stage| matches!(stage.kind(), Some(DescriptorKind::Database(own)) if is_open(own) && own.name == name);
        let stages = self.objects.get(&self.database_id).filter(|_| self.database_id != 0);
        let lost = stages.into_iter().flatten().find(|stage| !is_named(stage));
        lost.map_or(self.to, |stage| moment::rounded_down(stage.at.prev()))
    }

    /// Returns the descriptor that an object had at a time within the window.
    pub fn object_at(&self, id: u32, at: Timestamp) -> Option<&DescriptorKind> {
        self.objects.get(&id)?.iter().rfind(|stage| stage.at <= at)?.kind()
    }

    /// Lists each change of an existing object: its time, the old descriptor, and the new one unless it was deleted.
    pub fn changes(&self) -> impl Iterator<Item = (Timestamp, &DescriptorKind, Option<&DescriptorKind>)> {
        let pairs = self.objects.values().flat_map(|stages| stages.windows(2));
        pairs.filter_map(|pair| Some((pair[1].at, pair[0].kind()?, pair[1].kind())))
    }

    /// Returns the last whole microsecond before a database changes its regions or their borders, or else the end of the window.
    /// Changes within the window's first microsecond do not count.
    pub fn last_moment_in_same_regions(&self) -> Timestamp {
        let layout = |own: &DatabaseDescriptor| {
            let members: Vec<_> = own.super_regions.iter().map(|it| it.regions.clone()).collect();
            (domiciles_of(own), own.primary_region.clone(), own.is_placement_restricted, members)
        };
        let changes = self.changes().filter(|(_, old, new)| match (old, new) {
            (DescriptorKind::Database(old), Some(DescriptorKind::Database(new))) => {
                layout(old) != layout(new)
            }
            _ => false,
        });
        let ends = changes.map(|(at, ..)| moment::rounded_down(at.prev()));
        ends.filter(|end| *end > self.from).min().unwrap_or(self.to)
    }

    /// Whether any database has a super region at some time within the window.
    pub fn has_super_regions(&self) -> bool {
        self.stages().any(|(_, kind, _)| {
            matches!(kind, DescriptorKind::Database(own) if !own.dropped && !own.super_regions.is_empty())
        })
    }

    /// Returns each domicile as its database last described it within the window.
    pub fn domiciles(&self) -> BTreeMap<DomicileId, DomicileDescriptor> {
        let mut all = BTreeMap::new();
        for (_, kind, _) in self.stages() {
            let DescriptorKind::Database(database) = kind else { continue };
            let described = database.homes().into_iter().map(|home| database.domicile(home, 0));
            all.extend(described.map(|domicile| (domicile.id(), domicile)));
        }
        all
    }

    /// The databases that have a border at the end of the window, with their ids.
    pub fn bordered_databases(&self) -> impl Iterator<Item = (u32, &DatabaseDescriptor)> {
        self.objects.iter().filter_map(|(id, stages)| match stages.last()?.kind()? {
            DescriptorKind::Database(own) if is_open(own) && own.confines_any() => Some((*id, own)),
            _ => None,
        })
    }

    fn stages_after(&self, after: Timestamp) -> impl Iterator<Item = (u32, &Stage)> {
        let all = self.objects.iter().flat_map(|(id, stages)| stages.iter().map(move |stage| (*id, stage)));
        all.filter(move |(_, stage)| stage.at > after)
    }

    /// The versions of descriptors after a time; after zero, all of them.
    pub fn versions(&self, after: Timestamp) -> Vec<Version> {
        let version = |(id, stage): (u32, &Stage)| Version {
            key: reserved::descriptor_key(id),
            at: stage.at,
            value: stage.descriptor.as_ref().map(|descriptor| descriptor.encode_to_vec().into()),
            previous: None,
        };
        self.stages_after(after).map(version).collect()
    }

    /// The digests of the code that those versions need, each with the first time at which one does.
    pub fn digests(&self, after: Timestamp) -> BTreeMap<Vec<u8>, Timestamp> {
        let mut digests = BTreeMap::new();
        for (_, stage) in self.stages_after(after) {
            let Some(DescriptorKind::PolicyModule(module)) = stage.kind() else { continue };
            for sha256 in module.other.iter().map(|other| &other.sha256).chain([&module.sha256]) {
                let first = digests.entry(sha256.clone()).or_insert(stage.at);
                *first = stage.at.min(*first);
            }
        }
        digests
    }
}

/// Returns the descriptors of one database at a timestamp, and all roles by name.
pub async fn descriptors_at(db: &Db, database_id: u32, at: Timestamp) -> SqlResult<Vec<Descriptor>> {
    db.clock().reach(at).await;
    let reader = db.begin(TxnOptions { name: "clone".to_owned(), start: Some(at), ..Default::default() });

    let mut all = schema::read_database(&reader, database_id).await?;
    for descriptor in &mut all {
        if let Some(DescriptorKind::Role(role)) = &mut descriptor.kind {
            *role = bare_role(role, database_id);
        }
    }
    Ok(all)
}

fn is_temporary(kind: &DescriptorKind) -> bool {
    matches!(kind, DescriptorKind::Schema(own) if own.temporary.is_some())
}

pub fn is_open(database: &DatabaseDescriptor) -> bool {
    !database.dropped && database.restoring_job_id == 0
}

pub fn domiciles_of(database: &DatabaseDescriptor) -> Vec<DomicileId> {
    database.homes().into_iter().map(|home| database.domicile(home, 0).id()).collect()
}

pub fn counters_span(domicile: DomicileId) -> Span {
    key::index_span(domicile, key::TABLE_SEQUENCE, 1)
}

/// The database that an object lies in, or is.
pub fn database_of(descriptor: &Descriptor) -> Option<u32> {
    match descriptor.kind.as_ref()? {
        DescriptorKind::Database(_) => Some(descriptor.id),
        DescriptorKind::Schema(own) => Some(own.database_id),
        DescriptorKind::Table(own) => Some(own.database_id),
        DescriptorKind::Sequence(own) => Some(own.database_id),
        DescriptorKind::Enum(own) => Some(own.database_id),
        DescriptorKind::PolicyModule(own) => Some(own.database_id),
        DescriptorKind::Routine(own) => Some(own.database_id),
        DescriptorKind::Role(_) | DescriptorKind::Cluster(_) => None,
    }
}

/// A role that may do nothing, with its name and its settings for one database.
pub fn bare_role(role: &RoleDescriptor, database_id: u32) -> RoleDescriptor {
    let settings =
        role.settings.iter().filter(|setting| setting.database_id == database_id).cloned().collect();
    RoleDescriptor { name: role.name.clone(), connection_limit: -1, settings, ..Default::default() }
}

fn spans_of(table_id: u32, index: &IndexDescriptor) -> Vec<(DomicileId, Span)> {
    index.domiciles().into_iter().map(|home| (home, key::index_span(home, table_id, index.id))).collect()
}

/// Adds a period to the lives of spans, unless it is empty.
fn prolong(all: &mut BTreeMap<DomicileId, Lives>, spans: Vec<(DomicileId, Span)>, period: Period) {
    for (domicile, span) in spans.into_iter().filter(|_| period.since < period.until) {
        all.entry(domicile).or_default().entry(span).or_insert(Life::of(period)).prolong(period);
    }
}

/// Returns the spans in which clients find the rows of these objects, by domicile.
pub fn public_spans(descriptors: &[Descriptor]) -> BTreeMap<DomicileId, BTreeSet<Span>> {
    let stored = descriptors.iter().filter_map(|own| stored_in(own.id, own.kind.as_ref()?));
    let mut all = BTreeMap::<DomicileId, BTreeSet<Span>>::new();
    for (domicile, span) in stored.flat_map(|(_, _, spans)| spans) {
        all.entry(domicile).or_default().insert(span);
    }
    all
}

/// The database and the schema of an object that stores something, and the spans in which clients find it.
fn stored_in(id: u32, kind: &DescriptorKind) -> Option<(u32, u32, Vec<(DomicileId, Span)>)> {
    match kind {
        DescriptorKind::Table(table) if !table.dropped && !table.is_plain_view() => {
            let public =
                table.all_indexes().filter(|index| index.is_public() || index.id == table.primary.id);
            // The way back from a switch then needs no copy.
            let spans = public.chain(table.former_primary()).flat_map(|index| spans_of(id, index)).collect();
            Some((table.database_id, table.schema_id, spans))
        }
        DescriptorKind::Sequence(sequence) if !sequence.dropped => {
            let home = DomicileId(sequence.domicile_id);
            Some((sequence.database_id, sequence.schema_id, vec![(home, counters_span(home))]))
        }
        _ => None,
    }
}

/// The last windows that this router has read, so that each of the log's costs only what has changed in the catalog.
#[derive(Default)]
pub struct Histories(Mutex<VecDeque<Arc<History>>>);

impl Histories {
    /// # Errors
    /// The system domicile cannot be read, or its versions of `from` are gone.
    pub async fn read(
        &self,
        db: &Db,
        database_id: u32,
        from: Timestamp,
        to: Timestamp,
    ) -> SqlResult<Arc<History>> {
        if let Some(known) = self.find(|own| (own.database_id, own.from, own.to) == (database_id, from, to)) {
            return Ok(known);
        }
        let start = match self.find(|own| (own.database_id, own.to) == (database_id, from)) {
            Some(start) => start,
            None => Arc::new(History::at(db, database_id, from).await?),
        };
        let history = Arc::new(start.until(db, to).await?);

        let mut known = self.0.lock();
        known.retain(|own| own.database_id != database_id);
        known.truncate(REMEMBERED_MAX - 1);
        known.push_front(history.clone());
        Ok(history)
    }

    fn find(&self, is_wanted: impl Fn(&History) -> bool) -> Option<Arc<History>> {
        self.0.lock().iter().find(|own| is_wanted(own)).cloned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::life::Return;
    use catalog::descriptor::{ElementState, TemporarySession};
    use catalog::rewrite::Rewrite;
    use catalog::{SchemaDescriptor, SequenceDescriptor, TableDescriptor};

    const DATABASE: u32 = 20_000;
    const TABLE: u32 = 20_010;
    const HOME: DomicileId = DomicileId(7);
    const JOB: u64 = 5;

    fn t(micros: u64) -> Timestamp {
        Timestamp::new(micros * 1_000, 0)
    }

    fn database(name: &str, restoring_job_id: u64) -> DescriptorKind {
        let name = name.to_owned();
        DescriptorKind::Database(DatabaseDescriptor {
            name,
            domicile_id: HOME.0,
            restoring_job_id,
            ..Default::default()
        })
    }

    /// With a second index in this state.
    fn table(state: Option<ElementState>) -> DescriptorKind {
        let index = |id, state: ElementState| IndexDescriptor {
            id,
            domicile_id: HOME.0,
            state: state as i32,
            ..Default::default()
        };
        DescriptorKind::Table(TableDescriptor {
            database_id: DATABASE,
            schema_id: DATABASE + 1,
            primary: index(1, ElementState::Public),
            indexes: state.map(|state| index(2, state)).into_iter().collect(),
            ..Default::default()
        })
    }

    /// The window from 10 to 100.
    fn history(database_id: u32, versions: Vec<(u32, u64, DescriptorKind)>) -> History {
        let mut history = History { database_id, from: t(10), to: t(100), objects: BTreeMap::new() };
        for (id, at, kind) in versions {
            history.add(id, t(at), Some(Descriptor::new(id, kind)));
        }
        history
    }

    /// With the primary index `own`, and in another shape with `other`.
    fn rewritten(own: u32, other: Option<u32>, is_on_standby: bool) -> DescriptorKind {
        let shape = |id| TableDescriptor {
            primary: IndexDescriptor { id, domicile_id: HOME.0, ..Default::default() },
            ..Default::default()
        };
        let rewrite = other.map(|id| {
            let standby_job_id = if is_on_standby { JOB } else { 0 };
            Box::new(Rewrite { job_id: JOB, other: shape(id), standby_job_id, ..Default::default() })
        });
        DescriptorKind::Table(TableDescriptor { database_id: DATABASE, rewrite, ..shape(own) })
    }

    fn unbroken(since: Timestamp, until: Timestamp) -> Life {
        Life::of(Period { since, until, standby_for: None })
    }

    /// On standby from `since`, and public from `switch` on.
    fn switched(since: u64, switch: u64) -> Life {
        let returns = vec![Return { at: t(switch), after_standby_for: Some(JOB) }];
        Life { returns, begins_on_standby: true, ..unbroken(t(since), Timestamp::MAX) }
    }

    fn life_of(history: &History, index: u32) -> Option<Life> {
        history.lives().get(&HOME)?.get(&key::index_span(HOME, TABLE, index)).cloned()
    }

    #[test]
    fn an_index_is_followed_while_it_is_public() {
        let history = history(
            DATABASE,
            vec![
                (DATABASE, 1, database("shop", 0)),
                (TABLE, 2, table(Some(ElementState::WriteOnly))),
                (TABLE, 30, table(Some(ElementState::Public))),
                (TABLE, 60, table(None)),
            ],
        );
        assert_eq!(life_of(&history, 1), Some(unbroken(t(10), Timestamp::MAX)));
        assert_eq!(life_of(&history, 2), Some(unbroken(t(30), t(60))));
        assert_eq!(history.secondary_spans(), BTreeSet::from([key::index_span(HOME, TABLE, 2)]));
    }

    #[test]
    fn the_span_of_sequences_has_a_break_while_there_is_none() {
        let sequence = |dropped| {
            DescriptorKind::Sequence(SequenceDescriptor {
                database_id: DATABASE,
                domicile_id: HOME.0,
                dropped,
                ..Default::default()
            })
        };
        let mut versions = vec![(DATABASE, 1, database("shop", 0))];
        for (id, made, dropped) in [(TABLE, 60, 80), (TABLE + 1, 2, 30), (TABLE + 2, 30, 40)] {
            versions.extend([(id, made, sequence(false)), (id, dropped, sequence(true))]);
        }

        let lives = history(DATABASE, versions).lives();
        let returns = vec![Return { at: t(60), after_standby_for: None }];
        assert_eq!(lives[&HOME][&counters_span(HOME)], Life { returns, ..unbroken(t(10), t(80)) });
    }

    #[test]
    fn a_restored_database_is_followed_from_its_opening() {
        let closed = vec![(DATABASE, 1, database("shop", 5)), (TABLE, 1, table(None))];
        assert!(history(0, closed.clone()).lives().is_empty());

        let opened = history(0, [closed, vec![(DATABASE, 40, database("shop", 0))]].concat());
        assert_eq!(life_of(&opened, 1), Some(unbroken(t(40), Timestamp::MAX)));
    }

    #[test]
    fn a_new_shape_is_followed_from_its_standby_and_needs_its_copy_at_the_switch() {
        let mut versions = vec![
            (DATABASE, 1, database("shop", 0)),
            (TABLE, 2, rewritten(1, Some(2), false)),
            (TABLE, 30, rewritten(1, Some(2), true)),
        ];
        let resting = history(DATABASE, versions.clone());
        let life = life_of(&resting, 2).expect("it is followed");
        assert_eq!((life.since, life.standby_for, life.returns), (t(30), Some(JOB), Vec::new()));
        assert_eq!((resting.standby_job_ids(), resting.switched_job_ids().len()), (BTreeSet::from([JOB]), 0));

        versions.push((TABLE, 50, rewritten(2, None, false)));
        let done = history(DATABASE, versions);
        assert_eq!(life_of(&done, 1), Some(unbroken(t(10), t(50))));
        assert_eq!(life_of(&done, 2), Some(switched(30, 50)));
        assert_eq!((done.standby_job_ids().len(), done.switched_job_ids()), (0, BTreeSet::from([JOB])));
    }

    #[test]
    fn the_way_back_from_a_switch_needs_no_copy() {
        let versions = vec![
            (DATABASE, 1, database("shop", 0)),
            (TABLE, 2, rewritten(1, Some(2), true)),
            (TABLE, 40, rewritten(2, Some(1), true)),
            (TABLE, 60, rewritten(1, Some(2), true)),
        ];
        let history = history(DATABASE, versions);
        assert_eq!(life_of(&history, 1), Some(unbroken(t(10), Timestamp::MAX)));
        assert_eq!(life_of(&history, 2), Some(Life { standby_for: Some(JOB), ..switched(10, 40) }));
    }

    #[test]
    fn the_rows_of_a_restored_database_are_on_standby_until_it_opens() {
        let DescriptorKind::Database(closed) = database("shop", JOB) else { unreachable!() };
        let filled = DescriptorKind::Database(DatabaseDescriptor { is_on_standby: true, ..closed });
        let versions = vec![
            (DATABASE, 1, database("shop", JOB)),
            (DATABASE, 20, filled),
            (DATABASE, 40, database("shop", 0)),
            (TABLE, 1, table(Some(ElementState::Public))),
        ];
        let history = history(0, versions);
        assert_eq!(life_of(&history, 1), Some(switched(20, 40)));
        assert_eq!(life_of(&history, 2), Some(unbroken(t(40), Timestamp::MAX)));
    }

    #[test]
    fn temporary_tables_are_left_out() {
        let temporary = Some(TemporarySession::default());
        let schema = DescriptorKind::Schema(SchemaDescriptor {
            database_id: DATABASE,
            temporary,
            ..Default::default()
        });
        let versions =
            vec![(DATABASE, 1, database("shop", 0)), (DATABASE + 1, 20, schema), (TABLE, 20, table(None))];
        let history = history(DATABASE, versions);
        assert_eq!(life_of(&history, 1), None);
        assert!(!history.objects.contains_key(&TABLE));
    }

    #[test]
    fn a_log_segment_ends_before_a_border_changes() {
        let DescriptorKind::Database(mut confined) = database("shop", 0) else { unreachable!() };
        confined.super_regions.push(catalog::SuperRegion::default());
        let mut versions = vec![(DATABASE, 1, database("shop", 0))];
        assert!(!history(0, versions.clone()).has_super_regions());

        versions.extend([
            (DATABASE, 50, DescriptorKind::Database(confined)),
            (DATABASE, 60, database("shop", 0)),
        ]);
        let history = history(0, versions);
        assert_eq!((history.last_moment_in_same_regions(), history.has_super_regions()), (t(49), true));
    }

    #[test]
    fn a_series_ends_before_its_database_loses_the_name() {
        let renamed =
            history(DATABASE, vec![(DATABASE, 1, database("shop", 0)), (DATABASE, 50, database("old", 0))]);
        assert_eq!(renamed.last_moment_named("shop"), t(49));
    }

    #[test]
    fn only_a_clusters_backup_holds_passwords_and_other_databases() {
        let role =
            RoleDescriptor { name: "ada".into(), scram_verifier: "SECRET".into(), ..Default::default() };
        let versions = vec![(10, 1, DescriptorKind::Role(role)), (DATABASE + 50, 1, database("SECRET", 0))];
        let secrets = |database_id| {
            let values = history(database_id, versions.clone())
                .versions(Timestamp::ZERO)
                .into_iter()
                .filter_map(|v| v.value);
            values.filter(|value| value.windows(6).any(|bytes| bytes == b"SECRET")).count()
        };
        assert_eq!((secrets(0), secrets(DATABASE)), (2, 0));
    }
}
