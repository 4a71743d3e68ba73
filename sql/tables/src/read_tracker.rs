//! Tracks the domiciles that a statement reads, including the statements within its functions.
//!
//! A definition cannot tell what a function reads: its body can be replaced, or use EXECUTE. So each statement reports its scans to
//! the session's `ReadTracker` before it reads a row, and the tracker passes them on to everything that may receive the values:
//!
//! ```text
//! the client's statement   later nested statements inherit its reads (`inherited_reads`)
//! a waiting query          it must not spill the result of its function abroad
//! a cursor                 a later statement may fetch its rows
//! a fill                   a materialized view refuses the read
//! ```
//! For `write_guard` it keeps a narrower set, the *values*: the reads behind the results of statements, which variables may hold.
//! Each call of a trigger has its own, because it cannot see the variables around it.
//!
//! `residency` has the rules. Reads are never taken back, because variables keep their values when a handler undoes a statement.

use crate::error::{SqlError, SqlResult, SqlState};
use crate::origin::Confinement;
use crate::reads::{Reads, Returns, SharedReads};
use crate::residency::{self, Leak, Rule};
use crate::session_catalog::SessionCatalog;
use catalog::DatabaseDescriptor;
use catalog::view::FillSources;
use parking_lot::Mutex;
use std::sync::{Arc, OnceLock, Weak};
use txn::{ReturnMark, ReturnedRows};

impl Reads {
    /// The rows that one of `rules` keeps off the disks of `region`.
    pub(crate) fn leak_of_rows(
        &self,
        catalog: &SessionCatalog,
        region: &str,
        rules: &[Rule],
    ) -> Option<Leak> {
        self.tables.iter().find_map(|((_, domicile), table)| {
            let against = |database: &Arc<DatabaseDescriptor>| {
                residency::rule_against(database, table, *domicile, region)
            };
            let own =
                catalog.snapshot.database_by_id(table.database_id).map_or(Some(Rule::Placement), against);
            let present = catalog.snapshot.superseded.databases.get(&table.database_id).and_then(against);

            let rule = own.into_iter().chain(present).find(|rule| rules.contains(rule))?;
            Some(Leak::of_table(table, region, rule))
        })
    }

    pub(crate) fn leak_of_system_views(&self, catalog: &SessionCatalog, region: &str) -> Option<Leak> {
        Leak::of_view(&catalog.snapshot, self.system_views.first()?, catalog.database_id, region)
    }

    /// Checks that `command` may make range boundaries of these values, which are stored in each of `domiciles`.
    ///
    /// # Errors
    /// 42501.
    pub fn check_boundaries(
        &self,
        catalog: &SessionCatalog,
        domiciles: &[kv::DomicileId],
        command: &str,
    ) -> SqlResult<()> {
        let Some(database) =
            catalog.snapshot.database_by_id(catalog.database_id).filter(|d| d.confines_any())
        else {
            return Ok(());
        };

        // A GLOBAL domicile has no region, and all confined rows are hidden from the empty name.
        let mut regions = domiciles.iter().map(|domicile| database.region_of(*domicile).unwrap_or_default());
        let table = regions.find_map(|region| self.leak_of_rows(catalog, region, &Rule::OF_DATABASE)?.table);
        let source = match (self.system_views.first(), table) {
            (Some(view), _) => view.to_string(),
            (None, Some(table)) => format!("table \"{table}\""),
            (None, None) => return Ok(()),
        };

        let rule = Rule::of(database);
        let text = format!("{command} could take values of {source} to another region, which {rule} forbids");
        let hint = format!("Give the values as constants, in a statement that does not read {source}.");
        Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text).with_hint(hint))
    }

    /// A materialized view is judged by whole tables and for any gateway, as in `residency::sources_of_view`.
    fn leak_into_view(&self, catalog: &SessionCatalog) -> Option<Leak> {
        let database =
            catalog.snapshot.database_by_id(catalog.database_id).filter(|d| d.regions.len() > 1)?;
        let region = &database.primary_region;
        let of_rows = self.tables.values().find_map(|table| {
            Some(Leak::of_table(table, region, residency::rule_against_table(database, table, region)?))
        });
        of_rows.or_else(|| self.leak_of_system_views(catalog, region))
    }
}

/// Collects the reads that fill a new table or a materialized view, until it is dropped.
pub struct Fill {
    /// The name of the materialized view; `None` for a table.
    view: Option<String>,
    reads: Mutex<Reads>,
    refusal: OnceLock<SqlError>,
}

impl Fill {
    /// The sources of the filled materialized view, for its descriptor.
    ///
    /// # Errors
    /// 42P16: a read was refused, and a function has caught that error.
    pub fn sources(&self, view_id: u32) -> SqlResult<FillSources> {
        if let Some(refusal) = self.refusal.get() {
            return Err(refusal.clone());
        }
        let reads = self.reads.lock();
        let mut table_ids: Vec<u32> =
            reads.tables.keys().map(|(id, _)| *id).filter(|id| *id != view_id).collect();
        table_ids.dedup();
        Ok(FillSources {
            table_ids,
            system_views: reads.system_views.iter().map(ToString::to_string).collect(),
            read_at: None,
        })
    }
}

/// Adds all reads to the set of a query or a cursor, until it is dropped.
pub struct Recipient(SharedReads);

/// The values of one call of a trigger, until it is dropped.
pub struct TriggerScope {
    number: u64,
    since: ReturnMark,
    values: Mutex<Reads>,
}

/// See the module. The lists are stacks, and are bounded by the depth of nested routines.
#[derive(Default)]
pub struct ReadTracker {
    statement: Reads,
    /// The part of `statement` that was read before a setting last got a computed value.
    settings: Reads,
    /// The statement has declared a cursor by computed text. That query starts later, outside of its EXECUTE.
    pub has_computed_cursor: bool,
    /// The client's statement is an EXECUTE, whose arguments routines may have computed.
    pub has_computed_arguments: bool,
    /// A schema change may have failed on a stored row. Its job reports no reads.
    pub has_untraced_error: bool,
    recipients: Vec<Weak<Recipient>>,
    value_recipients: Vec<Weak<Recipient>>,
    fills: Vec<Weak<Fill>>,
    /// The values outside of triggers.
    values: Reads,
    triggers: Vec<Weak<TriggerScope>>,
    /// Statements of the client and calls of triggers are numbered together.
    last_number: u64,
    statement_number: u64,
    /// The session's transactions report to it.
    pub returned: Arc<ReturnedRows>,
}

fn push<T>(stack: &mut Vec<Weak<T>>, entry: T) -> Arc<T> {
    while stack.pop_if(|top| top.strong_count() == 0).is_some() {}
    let entry = Arc::new(entry);
    stack.push(Arc::downgrade(&entry));
    entry
}

impl ReadTracker {
    /// Call it when a statement of the client begins.
    pub fn begin_statement(&mut self) {
        (self.statement, self.settings, self.has_computed_cursor, self.values) = Default::default();
        (self.has_computed_arguments, self.has_untraced_error) = (false, false);
        self.last_number += 1;
        self.statement_number = self.last_number;
        self.returned.reset();
    }

    /// `given` are the sources of the trigger's row, if no guard has checked it yet.
    pub fn begin_trigger(&mut self, given: Reads) -> Arc<TriggerScope> {
        self.returned.start();
        let since = self.returned.mark();
        given.tables.keys().for_each(|place| self.returned.note(*place));
        self.last_number += 1;
        push(&mut self.triggers, TriggerScope { number: self.last_number, since, values: Mutex::new(given) })
    }

    fn trigger(&self) -> Option<Arc<TriggerScope>> {
        self.triggers.iter().rev().find_map(Weak::upgrade)
    }

    /// Identifies the running trigger, or else the client's statement.
    pub fn scope_number(&self) -> u64 {
        self.trigger().map_or(self.statement_number, |trigger| trigger.number)
    }

    /// The rows that the running trigger has got, or else the client's statement.
    pub fn returns(&self) -> Returns {
        Returns {
            all: self.returned.clone(),
            since: self.trigger().map(|trigger| trigger.since).unwrap_or_default(),
        }
    }

    /// Call it before a statement reads rows whose values may reach variables.
    pub fn admit_values(&mut self, reads: &Reads) {
        self.returned.start();
        match self.trigger() {
            Some(trigger) => trigger.values.lock().merge(reads),
            None => self.values.merge(reads),
        }
        let recipients = self.value_recipients.iter().filter_map(Weak::upgrade);
        recipients.for_each(|recipient| recipient.0.lock().merge(reads));
    }

    /// Call it before a handler reads the text of an error. That can quote a row which a filter or a constraint has seen.
    pub fn admit_error(&mut self, catalog: &SessionCatalog) {
        let mut reads = self.statement.clone();
        if self.has_untraced_error {
            self.returned.start();
            self.returned.note_unknown();
            for table in
                catalog.snapshot.tables(catalog.database_id).filter_map(|(id, _)| catalog.snapshot.table(id))
            {
                reads.add(&table, table.descriptor.domiciles());
            }
        }
        for (id, domicile) in self.returned.places(self.returns().since) {
            catalog.snapshot.table(id).iter().for_each(|table| reads.add(table, vec![domicile]));
        }
        self.admit_values(&reads);
    }

    /// The sources of the variables of the running routines, without those that have returned no row.
    pub fn values(&self) -> Reads {
        match self.trigger() {
            Some(trigger) => self.returns().with_rows(&trigger.values.lock()),
            None => self.returns().with_rows(&self.values),
        }
    }

    /// As `of_settings`, without those that have returned no row.
    pub fn values_of_settings(&self) -> Reads {
        Returns { all: self.returned.clone(), since: ReturnMark::default() }.with_rows(&self.settings)
    }

    /// Call it after a setting has got a computed value, before the next `admit`.
    pub fn note_computed_setting(&mut self) {
        self.settings = self.statement.clone();
    }

    /// The sources of the settings that the client's statement has changed.
    pub fn of_settings(&self) -> &Reads {
        &self.settings
    }

    /// `inherited` are the earlier reads that can reach the table's rows.
    pub fn fill_table(&mut self, inherited: Reads) -> Arc<Fill> {
        push(&mut self.fills, Fill { view: None, reads: Mutex::new(inherited), refusal: OnceLock::new() })
    }

    pub fn fill_view(&mut self, name: &str) -> Arc<Fill> {
        push(
            &mut self.fills,
            Fill { view: Some(name.to_owned()), reads: Mutex::default(), refusal: OnceLock::new() },
        )
    }

    /// Whether the client's statement has reported no read yet.
    pub fn is_empty(&self) -> bool {
        self.statement.is_empty()
    }

    pub fn is_filling(&self) -> bool {
        self.fills.iter().any(|fill| fill.strong_count() > 0)
    }

    pub fn send_to(&mut self, reads: &SharedReads) -> Arc<Recipient> {
        push(&mut self.recipients, Recipient(reads.clone()))
    }

    /// As `send_to`, for the narrower set of `admit_values`.
    pub fn send_values_to(&mut self, values: &SharedReads) -> Arc<Recipient> {
        push(&mut self.value_recipients, Recipient(values.clone()))
    }

    /// The sources of the variables of the running routines. The query of a fill cannot see the variables around it.
    pub fn so_far(&self) -> Reads {
        let innermost = self.fills.iter().rev().find_map(Weak::upgrade);
        innermost.map_or_else(|| self.statement.clone(), |fill| fill.reads.lock().clone())
    }

    /// Counts the rows that a trigger gets. A deferred trigger runs in a later statement than the one that has read them.
    ///
    /// # Errors
    /// As `admit`.
    pub fn admit_trigger_rows(
        &mut self,
        table_id: u32,
        confinement: &Confinement,
        catalog: &SessionCatalog,
    ) -> SqlResult<()> {
        let Some(table) = catalog.snapshot.table(table_id) else { return Ok(()) };
        let mut reads = Reads::default();
        reads.add(
            &table,
            confinement.domicile().map_or_else(|| table.descriptor.domiciles(), |only| vec![only]),
        );
        self.admit(&reads, catalog)
    }

    /// Call it before the rows are read.
    ///
    /// # Errors
    /// 42P16: a materialized view is being filled that must not store them.
    pub fn admit(&mut self, reads: &Reads, catalog: &SessionCatalog) -> SqlResult<()> {
        for fill in self.fills.iter().filter_map(Weak::upgrade) {
            if let Some(view) = &fill.view
                && let Some(leak) = reads.leak_into_view(catalog)
            {
                return Err(fill.refusal.get_or_init(|| leak.refusal(view)).clone());
            }
            fill.reads.lock().merge(reads);
        }

        self.statement.merge(reads);
        self.recipients
            .iter()
            .filter_map(Weak::upgrade)
            .for_each(|recipient| recipient.0.lock().merge(reads));
        Ok(())
    }
}
