//! Decides which statements get a line in the audit log, and what the line says.
//!
//! Each statement of the client or of a routine has an `Entry` while it runs. Plans report to the innermost entry before their privileges
//! are checked and again before they read, so EXECUTE, FETCH, EXPLAIN ANALYZE and CREATE TABLE AS collect the plans that they run. The line
//! is written when the statement ends, with its outcome. A session that is not audited has no entries.

use crate::audit::description::Description;
use crate::audit::format::Fields;
use crate::audit::log;
use crate::audit::options::{self, Class, Options};
use crate::audit::subject::{Relation, Subject, qualified};
use crate::session::Session;
use crate::session::plans::prepared::Prepared;
use datum::Datum;
use datum::functions::string_any::quote_ident;
use kv::DomicileId;
use planner::parse::ast::StatementKind;
use planner::parse::ddl::Session as Command;
use planner::parse::ddl::backup::Scope;
use planner::{Plan, Road};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use tables::SessionCatalog;
use tables::compiled::{confined, eval::Env, modify::WriteContext};
use tables::error::{Severity, SqlError, SqlState};
use tables::snapshot::CatalogSnapshot;
use txn::{ServedDomiciles, Transaction};

/// More objects than these take further lines.
const OBJECTS_PER_LINE_MAX: usize = 32;
const CACHED_SUBJECTS_MAX: usize = 256;
const ROUTINES_PER_STATEMENT_MAX: usize = 1_000;

const IN_TRANSACTION: &str = "in transaction";

impl Description {
    fn of(prepared: &Prepared) -> Arc<Description> {
        let describe = || {
            let mut description = Description::new(&prepared.statement.text);
            // These may begin with WITH or with a bracket.
            description.command = match &prepared.statement.kind {
                StatementKind::Query(_) => "SELECT".to_owned(),
                StatementKind::Insert(_) => "INSERT".to_owned(),
                StatementKind::Update(_) => "UPDATE".to_owned(),
                StatementKind::Delete(_) => "DELETE".to_owned(),
                StatementKind::Merge(_) => "MERGE".to_owned(),
                _ => description.command,
            };
            Arc::new(description)
        };
        // Statements that differ only in their literals share a template, and so one description.
        let template = prepared.shared_template();
        template.as_deref().unwrap_or(prepared).audit_description.get_or_init(describe).clone()
    }
}

/// How a transaction has ended.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Ending {
    #[default]
    Committed,
    RolledBack,
    Prepared,
    /// The commit may or may not have happened.
    Unknown,
}

impl Ending {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Ending::Committed => "committed",
            Ending::RolledBack => "rolled back",
            Ending::Prepared => "prepared",
            Ending::Unknown => "unknown",
        }
    }
}

/// The result of a statement, or of one portion of its rows.
#[derive(Clone, Copy)]
pub(crate) enum Outcome<'e> {
    Finished {
        rows: u64,
    },
    /// More rows may be fetched later.
    Suspended {
        rows: Option<u64>,
    },
    /// A replication command has begun, which may run for days.
    Started,
    Failed(&'e SqlError),
    /// Its session was dropped while it ran.
    Abandoned,
}

/// The position of a running statement among the entries. `None`: it is not audited.
pub(crate) type Mark = Option<usize>;

enum Text {
    Statement(Arc<Prepared>),
    ReplicationCommand(Arc<Description>),
}

/// One running statement.
struct Entry {
    text: Text,
    /// The prepared statement of EXECUTE, or the query of a cursor.
    query: Option<Arc<Prepared>>,
    options: Arc<Options>,
    class: Class,
    /// It gets a line whatever its class is.
    is_forced: bool,
    /// Its position within the client's statement, from 1.
    number: u64,
    /// It names the role that has run the statement.
    catalog: Option<Arc<SessionCatalog>>,
    subjects: Vec<Arc<Subject>>,
    /// The routines that have run for it, such as those of triggers.
    routines: Vec<String>,
    /// The domiciles that its scans may have read.
    domiciles: Vec<DomicileId>,
    /// As `domiciles`, for plans whose reads all pass the session's transaction. Those that have returned no row are left out in the end.
    watched_domiciles: Vec<DomicileId>,
    lookup: Option<Lookup>,
    /// The rows of the statement that it has run within itself, as EXPLAIN ANALYZE and REFRESH do. Their own tags count none.
    inner_rows: u64,
    /// Regions that it reads as a whole.
    regions: Vec<String>,
}

/// A watched query of the client. The cells' replies usually tell its domiciles, which saves evaluating its conditions a second time.
struct Lookup {
    plan: Arc<Plan>,
    params: Arc<[Datum]>,
    subject: Arc<Subject>,
}

/// The weak pointers keep the addresses in the key from being used again.
struct CachedSubject {
    _key: (Weak<Plan>, Weak<SessionCatalog>),
    options: Arc<Options>,
    subject: Arc<Subject>,
}

/// A session's state of the audit log.
pub(crate) struct Auditor {
    pid: i32,
    log_in_user: Arc<str>,
    client: Option<String>,
    /// From the token or certificate of the login.
    identity: Option<String>,
    /// The settings as the log last knew them.
    options: Option<Arc<Options>>,
    /// The innermost statement is last. The depth of routines bounds it.
    entries: Vec<Entry>,
    statements: u64,
    substatements: u64,
    /// By the addresses of the plan and the catalog.
    subjects: BTreeMap<(usize, usize), CachedSubject>,
    /// The domiciles that have returned rows during the client's statement. Present once a plan has needed it.
    served: Option<Arc<ServedDomiciles>>,
    /// A line says "in transaction", and none has said yet how that has ended.
    has_open_lines: bool,
    /// How the last transaction within the client's statement has ended.
    ending: Ending,
    /// The fields that say who acts, and the catalog that they were made of.
    actor: (Weak<SessionCatalog>, Fields),
    /// The line that is being made.
    line: Fields,
    /// The lines that `pgaudit.log_client` sends to the client.
    notices: Vec<SqlError>,
}

/// A job that is cancelled and a router that stops drop their sessions in the middle of a statement, which may have returned rows.
impl Drop for Auditor {
    fn drop(&mut self) {
        while let Some(mut entry) = self.entries.pop() {
            let Some(catalog) = entry.catalog.clone() else { continue };
            if let Some(lookup) = entry.lookup.take() {
                add_new(&mut entry.domiciles, &lookup.subject.stored_in);
            }
            entry.settle_domiciles(None, Outcome::Abandoned);
            self.write_entry(&entry, Outcome::Abandoned, Ending::Unknown.name(), &catalog);
        }
    }
}

impl Auditor {
    pub(crate) fn new(
        pid: i32,
        log_in_user: Arc<str>,
        client: Option<String>,
        identity: Option<String>,
        options: Option<Arc<Options>>,
    ) -> Auditor {
        Auditor {
            pid,
            log_in_user,
            client,
            identity,
            options,
            entries: Vec::new(),
            statements: 0,
            substatements: 0,
            subjects: BTreeMap::new(),
            served: None,
            has_open_lines: false,
            ending: Ending::Committed,
            actor: (Weak::new(), log::new_line()),
            line: log::new_line(),
            notices: Vec::new(),
        }
    }

    /// Call it for each new transaction.
    pub(crate) fn watch(&self, txn: &Transaction) {
        self.served.iter().for_each(|served| txn.report_served(served));
    }

    fn push(&mut self, text: Text, class: Class, is_nested: bool) -> usize {
        if !is_nested {
            self.entries.clear();
            (self.statements, self.substatements, self.ending) = (self.statements + 1, 0, Ending::Committed);
            self.served.iter().for_each(|served| served.clear());
        }
        self.substatements += 1;
        self.entries.push(Entry {
            text,
            query: None,
            options: self.options.clone().unwrap_or_default(),
            class,
            is_forced: false,
            number: self.substatements,
            catalog: None,
            subjects: Vec::new(),
            routines: Vec::new(),
            domiciles: Vec::new(),
            watched_domiciles: Vec::new(),
            lookup: None,
            inner_rows: 0,
            regions: Vec::new(),
        });
        self.entries.len() - 1
    }

    /// Adds a plan to the innermost statement. `newest` gives the router's catalog.
    fn add_plan(
        &mut self,
        plan: &Arc<Plan>,
        catalog: &Arc<SessionCatalog>,
        newest: impl FnOnce() -> Option<Arc<CatalogSnapshot>>,
    ) -> Option<Arc<Subject>> {
        let entry = self.entries.last_mut()?;
        let key = (Arc::as_ptr(plan).addr(), Arc::as_ptr(catalog).addr());
        let cached = self.subjects.get(&key).filter(|cached| Arc::ptr_eq(&cached.options, &entry.options));
        let subject = match cached.map(|cached| cached.subject.clone()) {
            Some(subject) => subject,
            None => {
                if self.subjects.len() >= CACHED_SUBJECTS_MAX {
                    self.subjects.clear();
                }
                let present = catalog.snapshot.privileges_version.and_then(|_| newest());
                let subject =
                    Arc::new(Subject::of(plan, &catalog.snapshot, present.as_deref(), &entry.options));
                let (_key, options) =
                    ((Arc::downgrade(plan), Arc::downgrade(catalog)), entry.options.clone());
                self.subjects.insert(key, CachedSubject { _key, options, subject: subject.clone() });
                subject
            }
        };

        entry.catalog.get_or_insert_with(|| catalog.clone());
        if !entry.subjects.iter().any(|known| Arc::ptr_eq(known, &subject)) {
            entry.subjects.push(subject.clone());
        }
        Some(subject)
    }

    /// Adds a read without a plan to the innermost statement.
    fn add_copy(&mut self, name: String, scope: &Scope, snapshot: &CatalogSnapshot) {
        let Some(entry) = self.entries.last_mut() else { return };
        let subject = Subject::of_copy(name, !entry.options.role.is_empty());
        if !entry.relations().iter().any(|known| known.name == subject.relations[0].name) {
            entry.subjects.push(Arc::new(subject));
            entry.regions.extend(regions_of(scope, snapshot));
        }
    }

    /// `success` is the outcome that the lines show if the statement has finished.
    fn write_entry(
        &mut self,
        entry: &Entry,
        outcome: Outcome<'_>,
        success: &'static str,
        catalog: &Arc<SessionCatalog>,
    ) {
        let failure = if let Outcome::Failed(error) = outcome { Some(error.code()) } else { None };
        let lines = entry.lines(failure == Some(SqlState::INSUFFICIENT_PRIVILEGE));
        if lines.is_empty() {
            return;
        }

        let (verdict, rows) = match outcome {
            // A routine can raise any five characters, which may be a value.
            Outcome::Failed(error) => (error.code().label(), None),
            Outcome::Abandoned => (Ending::Unknown.name(), None),
            Outcome::Started => ("started", None),
            Outcome::Suspended { rows } => (IN_TRANSACTION, rows),
            Outcome::Finished { rows } => (success, Some(rows)),
        };
        self.has_open_lines |= verdict == IN_TRANSACTION;

        let regions = entry.region_names(catalog);
        let description = match &entry.text {
            Text::Statement(prepared) => Description::of(prepared),
            Text::ReplicationCommand(description) => description.clone(),
        };
        // A refused setting can be any text, and an unknown column is often a value in the wrong quotes.
        let setting = entry.kind().filter(|_| failure.is_none()).and_then(options::stored_change);
        let hides_text = entry.options.omits_statement
            || (failure == Some(SqlState::UNDEFINED_COLUMN) && entry.relations().is_empty());

        for (at, Line { kind, class, objects }) in lines.into_iter().enumerate() {
            self.begin_line(kind, catalog);
            let line = &mut self.line;
            line.number("statement", self.statements);
            if entry.number > 1 {
                line.number("substatement", entry.number);
            }
            line.text("class", class.name());
            line.text("command", &description.command);
            line.list("objects", objects);
            line.list("regions", regions.iter().copied());
            if let Some(rows) = rows {
                line.number("rows", rows);
            }
            line.text("outcome", verdict);
            line.list("settings", setting.as_deref());

            let omits_text = hides_text || (at > 0 && entry.options.logs_statement_once);
            if !omits_text {
                line.quoted("sql", &description.sql);
                if let Some(query) = &entry.query {
                    line.quoted("query", &Description::of(query).sql);
                }
            }
            self.end_line(entry.options.told_as);
        }
    }

    /// Begins a line with the fields that say who acts.
    fn begin_line(&mut self, kind: &str, catalog: &Arc<SessionCatalog>) {
        let (source, actor) = &mut self.actor;
        if !std::ptr::eq(source.as_ptr(), Arc::as_ptr(catalog)) {
            *source = Arc::downgrade(catalog);
            actor.clear();
            actor.number("pid", self.pid.unsigned_abs().into());
            actor.text("user", &self.log_in_user);
            if let Some(identity) = &self.identity {
                actor.text("identity", identity);
            }
            actor.text("role", &catalog.user);
            actor.text("database", &catalog.database);
            actor.text("client", self.client.as_deref().unwrap_or("internal"));
            if !catalog.gateway_region.is_empty() {
                actor.text("gateway", &catalog.gateway_region);
            }
        }

        self.line.clear();
        self.line.text("type", kind);
        self.line.append(actor);
    }

    /// `told_as` is the severity with which the client gets the line too.
    fn end_line(&mut self, told_as: Option<Severity>) {
        log::write(&self.line);
        if let Some(severity) = told_as {
            // The first byte is the separator of the first field.
            let notice = SqlError::notice(format!("AUDIT: {}", &self.line.as_str()[1..]));
            self.notices.push(notice.with_severity(severity));
        }
    }

    fn told_as(&self) -> Option<Severity> {
        self.options.as_ref()?.told_as
    }
}

fn regions_of(scope: &Scope, snapshot: &CatalogSnapshot) -> Vec<String> {
    let databases = snapshot.databases().map(|(_, database)| database);
    let named =
        databases.filter(|database| !matches!(scope, Scope::Database(name) if *name != database.name));
    named.flat_map(|database| database.regions.iter().map(|region| region.name.clone())).collect()
}

fn own_database(catalog: &SessionCatalog) -> Scope {
    let database = catalog.snapshot.database_by_id(catalog.database_id);
    Scope::Database(database.map_or_else(|| catalog.database.to_string(), |own| own.name.clone()))
}

fn add_new(known: &mut Vec<DomicileId>, domiciles: &[DomicileId]) {
    for domicile in domiciles {
        if !known.contains(domicile) {
            known.push(*domicile);
        }
    }
}

/// The parts in which the lines of one statement differ.
struct Line<'e> {
    kind: &'static str,
    class: Class,
    objects: Vec<&'e str>,
}

impl Entry {
    fn kind(&self) -> Option<&StatementKind> {
        match &self.text {
            Text::Statement(prepared) => Some(&prepared.statement.kind),
            Text::ReplicationCommand(_) => None,
        }
    }

    /// Its relations, each once.
    fn relations(&self) -> Vec<&Relation> {
        let mut relations: Vec<&Relation> =
            self.subjects.iter().flat_map(|subject| &subject.relations).collect();
        if self.subjects.len() > 1 {
            relations.sort_by_key(|&relation| (&relation.name, !relation.is_selected));
            relations.dedup_by(|a, b| a.name == b.name);
        }
        relations
    }

    /// The class under which `pgaudit.log` asks for it. Routines have lines of their own.
    fn logged_class(&self) -> Option<Class> {
        let any = |test: fn(&Subject) -> bool| self.subjects.iter().any(|subject| test(subject));
        if self.options.skips_catalog && any(|own| own.is_of_catalog) {
            let has_others = any(|own| !own.is_of_catalog && !own.relations.is_empty());
            if !has_others {
                return None;
            }
        }

        // EXECUTE and FETCH have the class of their query.
        let own = self.query.as_ref().map_or(self.class, |query| Class::of(&query.statement.kind));
        let (write, read) =
            (any(|own| own.writes).then_some(Class::Write), any(|own| own.reads).then_some(Class::Read));
        [Some(own), write, read, Some(self.class)]
            .into_iter()
            .flatten()
            .find(|class| *class != Class::Function && self.options.classes.has(*class))
    }

    fn lines(&self, is_refused: bool) -> Vec<Line<'_>> {
        let class_of = |relation: &Relation| if relation.is_written { Class::Write } else { Class::Read };
        let (relations, mut lines) = (self.relations(), Vec::new());
        for &relation in relations.iter().filter(|relation| relation.is_selected) {
            lines.push(Line {
                kind: "OBJECT",
                class: class_of(relation),
                objects: vec![relation.name.as_str()],
            });
        }

        let is_forced = (self.is_forced || is_refused) && lines.is_empty();
        match self.logged_class().or(is_forced.then_some(self.class)) {
            Some(Class::Read | Class::Write) if self.options.logs_each_relation && !relations.is_empty() => {
                for &relation in &relations {
                    let objects = vec![relation.name.as_str()];
                    lines.push(Line { kind: "SESSION", class: class_of(relation), objects });
                }
            }
            Some(Class::Function) | None => {}
            Some(class) if relations.is_empty() => {
                lines.push(Line { kind: "SESSION", class, objects: Vec::new() })
            }
            Some(class) => {
                for some in relations.chunks(OBJECTS_PER_LINE_MAX) {
                    let objects = some.iter().map(|&relation| relation.name.as_str()).collect();
                    lines.push(Line { kind: "SESSION", class, objects });
                }
            }
        }

        let is_call = self.class == Class::Function;
        if self.options.classes.has(Class::Function) || (is_call && is_forced) {
            let planned = self.subjects.iter().flat_map(|subject| &subject.routines);
            let mut routines: Vec<&str> = planned.chain(&self.routines).map(String::as_str).collect();
            routines.sort_unstable();
            routines.dedup();
            for some in routines.chunks(OBJECTS_PER_LINE_MAX) {
                lines.push(Line { kind: "SESSION", class: Class::Function, objects: some.to_vec() });
            }
            if is_call && routines.is_empty() {
                lines.push(Line { kind: "SESSION", class: Class::Function, objects: Vec::new() });
            }
        }
        lines
    }

    /// Whether the replies of the cells tell which of these domiciles it has read.
    fn trusts(&self, served: &ServedDomiciles, domiciles: &[DomicileId], outcome: Outcome<'_>) -> bool {
        let Outcome::Finished { rows } = outcome else { return false };
        // A cursor reads ahead of its FETCH, and a transaction answers some reads from its own memory.
        let may_be_cursor = matches!(self.kind(), Some(StatementKind::Session(command))
            if !matches!(**command, Command::Execute { .. }));
        !may_be_cursor && (rows == 0 || domiciles.iter().any(|domicile| served.contains(*domicile)))
    }

    /// Moves to `domiciles` those of the watched ones that have returned rows, or all if that is not known.
    fn settle_domiciles(&mut self, served: Option<&ServedDomiciles>, outcome: Outcome<'_>) {
        let mut watched = std::mem::take(&mut self.watched_domiciles);
        if let Some(served) = served.filter(|served| self.trusts(served, &watched, outcome)) {
            watched.retain(|domicile| served.contains(*domicile));
        }
        add_new(&mut self.domiciles, &watched);
    }

    fn region_names<'e>(&'e self, catalog: &'e SessionCatalog) -> Vec<&'e str> {
        let database =
            catalog.snapshot.database_by_id(catalog.database_id).filter(|own| !own.regions.is_empty());
        let named = self
            .domiciles
            .iter()
            .filter_map(|domicile| Some(database?.region_of(*domicile).unwrap_or("GLOBAL")));
        let mut names: Vec<&str> = named.chain(self.regions.iter().map(String::as_str)).collect();
        names.sort_unstable();
        names.dedup();
        names
    }
}

impl Session {
    /// Call it before a statement runs. `end_audit` must follow, unless that of an enclosing statement does.
    pub(crate) fn begin_audit(&mut self, prepared: &Arc<Prepared>) -> Mark {
        self.follow_audit_settings();
        let (kind, options) = (&prepared.statement.kind, self.auditor.options.as_deref());
        let is_command = matches!(kind, StatementKind::Ddl(_) | StatementKind::Session(_));
        if (options.is_none() && !is_command) || matches!(kind, StatementKind::Empty) {
            return None;
        }

        let newest =
            || self.services.catalog.current().unwrap_or_else(|| self.shared.catalog().snapshot.clone());
        let copied = options::copied_databases(kind).map(|scope| (scope, newest()));
        let is_forced = options::stored_change(kind).is_some()
            || options::restores_cluster(kind)
            || (options.is_some_and(|options| !options.role.is_empty()) && options::may_revoke(kind))
            || copied
                .as_ref()
                .is_some_and(|(scope, snapshot)| options::has_audited_database(scope, snapshot));
        if options.is_none() && !is_forced {
            return None;
        }

        let at =
            self.auditor.push(Text::Statement(prepared.clone()), Class::of(kind), self.frames.is_nested());
        self.auditor.entries[at].is_forced = is_forced;
        if let Some((scope, snapshot)) = copied {
            let name = match &scope {
                Scope::Database(name) => format!("database {}", quote_ident(name)),
                Scope::Cluster => "cluster".to_owned(),
            };
            self.auditor.add_copy(name, &scope, &snapshot);
        }
        if let StatementKind::Session(command) = kind
            && let Command::CheckTable { tables } = &**command
        {
            let catalog = self.shared.catalog();
            for table in tables {
                self.auditor.add_copy(table.quoted(), &own_database(&catalog), &catalog.snapshot);
            }
        }
        Some(at)
    }

    /// As `begin_audit`, for a command of the replication protocol.
    pub(crate) fn begin_audit_of_replication(&mut self, text: &str) -> Mark {
        self.follow_audit_settings();
        self.auditor.options.as_ref()?;
        let description = Arc::new(Description::of_replication(text));
        let is_stream = description.command == "START_REPLICATION";
        let at = self.auditor.push(Text::ReplicationCommand(description), Class::Misc, false);
        if is_stream {
            self.auditor.entries[at].class = Class::Read;
            let catalog = self.shared.catalog();
            let name = format!("database {}", quote_ident(&catalog.database));
            self.auditor.add_copy(name, &own_database(&catalog), &catalog.snapshot);
        }
        Some(at)
    }

    /// Notes a plan before its privileges are checked. `prepared` is the statement that it was made of.
    pub(crate) fn audit_plan(&mut self, prepared: &Arc<Prepared>, plan: &Arc<Plan>) {
        let Some(entry) = self.auditor.entries.last_mut() else { return };
        let runs_query = matches!(entry.kind(), Some(StatementKind::Session(command))
            if matches!(**command, Command::Execute { .. } | Command::Fetch { .. }));
        if runs_query && !matches!(prepared.statement.kind, StatementKind::Session(_)) {
            entry.query.get_or_insert_with(|| prepared.clone());
        }
        self.auditor.add_plan(plan, &self.shared.catalog(), || self.services.catalog.current());
    }

    /// Notes a plan before it reads rows.
    pub(crate) fn audit_reads(&mut self, plan: &Arc<Plan>, params: &Arc<[Datum]>) {
        if self.auditor.entries.is_empty() {
            return;
        }
        let catalog = self.shared.catalog();
        let Some(subject) = self.auditor.add_plan(plan, &catalog, || self.services.catalog.current()) else {
            return;
        };

        // Fragments and subqueries in DataFusion read in other processes, past the transaction.
        let is_watched = subject.spans_domiciles
            && plan.road == Road::Compiled
            && plan.slots.is_empty()
            && plan.steps.is_empty();
        if is_watched {
            self.auditor.served.get_or_insert_default();
            self.txn.txn.iter().for_each(|txn| self.auditor.watch(txn));
        }

        // The reads of routines and of constraints would count as its own.
        let reads_alone = plan.read_only && !plan.calls.has_routines() && !subject.shows_statistics;
        if is_watched
            && reads_alone
            && let [entry] = &mut self.auditor.entries[..]
            && entry.number == 1
            && entry.lookup.is_none()
        {
            entry.lookup = Some(Lookup { plan: plan.clone(), params: params.clone(), subject });
            return;
        }

        let computed;
        let domiciles = if subject.spans_domiciles {
            computed = self.reachable_domiciles(plan, params, &catalog);
            &computed
        } else {
            subject.domiciles.get_or_init(|| self.reachable_domiciles(plan, params, &catalog))
        };
        let Some(entry) = self.auditor.entries.last_mut() else { return };
        let known = if is_watched { &mut entry.watched_domiciles } else { &mut entry.domiciles };
        add_new(known, domiciles);
        add_new(known, &subject.cascades_into);
        if subject.shows_statistics {
            entry.regions = regions_of(&own_database(&catalog), &catalog.snapshot);
        }
    }

    /// The domiciles that the conditions of a plan do not rule out.
    fn reachable_domiciles(
        &self,
        plan: &Plan,
        params: &[Datum],
        catalog: &SessionCatalog,
    ) -> Vec<DomicileId> {
        let env = Env { ctx: &self.eval_context(), params, slots: &[] };
        confined::reads_of(plan, plan.kind.source(), catalog, env).domiciles()
    }

    /// Notes the tag of a statement that has run as a part of the present one.
    pub(crate) fn audit_inner_tag(&mut self, tag: &str) {
        if let Some(entry) = self.auditor.entries.last_mut() {
            entry.inner_rows = super::tracking::rows_of(tag);
        }
    }

    /// Notes that the statement reads the changes of a replication slot.
    pub(crate) fn audit_slot(&mut self, name: &str) {
        let catalog = self.shared.catalog();
        self.auditor.add_copy(
            format!("slot {}", quote_ident(name)),
            &own_database(&catalog),
            &catalog.snapshot,
        );
    }

    /// A write that has stored values abroad gets a line, whatever its class is.
    pub(crate) fn audit_export(&mut self, cx: &WriteContext) {
        if let Some(entry) = self.auditor.entries.last_mut() {
            entry.is_forced |= cx.guard.as_ref().is_some_and(|guard| guard.has_exported());
        }
    }

    /// Notes that a routine begins.
    pub(crate) fn audit_routine(&mut self, routine: &catalog::RoutineDescriptor) {
        let Some(entry) = self.auditor.entries.last_mut() else { return };
        if entry.options.classes.has(Class::Function) && entry.routines.len() < ROUTINES_PER_STATEMENT_MAX {
            let name = qualified(&self.shared.catalog().snapshot, routine.schema_id, &routine.name);
            if !entry.routines.contains(&name) {
                entry.routines.push(name);
            }
        }
    }

    /// Logs a statement that has failed at Parse, Bind or Describe, and so never runs.
    pub(crate) fn audit_failure(
        &mut self,
        prepared: &Arc<Prepared>,
        plan: Option<&Arc<Plan>>,
        error: &SqlError,
    ) {
        let mark = self.begin_audit(prepared);
        if let Some(plan) = plan {
            self.audit_plan(prepared, plan);
        }
        self.end_audit(mark, Outcome::Failed(error));
    }

    /// Writes the lines of a statement. Statements within it that were cut off get the same outcome.
    pub(crate) fn end_audit(&mut self, mark: Mark, outcome: Outcome<'_>) {
        // The client's statement also ends those within it that were audited while it was not.
        let kept = mark.or((!self.frames.is_nested()).then_some(0)).unwrap_or(usize::MAX);
        while self.auditor.entries.len() > kept
            && let Some(mut entry) = self.auditor.entries.pop()
        {
            let outcome = match outcome {
                Outcome::Finished { rows: 0 } => Outcome::Finished { rows: entry.inner_rows },
                other => other,
            };
            let catalog = entry.catalog.take().unwrap_or_else(|| self.shared.catalog());
            let served = self.auditor.served.as_deref();
            if let Some(Lookup { plan, params, subject }) = entry.lookup.take() {
                if served.is_some_and(|served| entry.trusts(served, &subject.stored_in, outcome)) {
                    add_new(&mut entry.watched_domiciles, &subject.stored_in);
                } else {
                    add_new(&mut entry.domiciles, &self.reachable_domiciles(&plan, &params, &catalog));
                }
            }
            entry.settle_domiciles(served, outcome);
            if let Some(outer) = self.auditor.entries.last_mut() {
                add_new(&mut outer.domiciles, &entry.domiciles);
            }

            let success = if self.in_block() { IN_TRANSACTION } else { self.auditor.ending.name() };
            self.auditor.write_entry(&entry, outcome, success, &catalog);
            self.take_audit_notices();
        }
        self.follow_audit_settings();
    }

    /// Call it when a transaction has ended.
    pub(crate) fn audit_ending(&mut self, ending: Ending) {
        self.auditor.ending = ending;
        if std::mem::take(&mut self.auditor.has_open_lines) {
            self.auditor.begin_line("TRANSACTION", &self.shared.catalog());
            self.auditor.line.text("outcome", ending.name());
            self.auditor.end_line(self.auditor.told_as());
            self.take_audit_notices();
        }
    }

    /// Logs the settings that are in force.
    pub(crate) fn audit_settings(&mut self) {
        let settings = Options::scope(self.auditor.options.as_deref());
        self.auditor.begin_line("SETTINGS", &self.shared.catalog());
        self.auditor.line.list("settings", settings.iter().map(String::as_str));
        self.auditor.end_line(self.auditor.told_as());
        self.take_audit_notices();
    }

    /// Settings change in many ways: SET, `set_config`, RESET ALL, a rollback, the SET clause of a routine. A comparison finds them all.
    fn follow_audit_settings(&mut self) {
        let settings = self.shared.settings.lock();
        let present = &settings.derived().audit;
        let is_same = match (present, &self.auditor.options) {
            (Some(present), Some(known)) => Arc::ptr_eq(present, known) || present == known,
            (present, known) => present.is_none() && known.is_none(),
        };
        if is_same {
            return;
        }

        let before = std::mem::replace(&mut self.auditor.options, present.clone());
        drop(settings);
        if Options::scope(before.as_deref()) != Options::scope(self.auditor.options.as_deref()) {
            self.audit_settings();
        }
    }

    fn take_audit_notices(&mut self) {
        for notice in std::mem::take(&mut self.auditor.notices) {
            self.notice(notice);
        }
    }
}
