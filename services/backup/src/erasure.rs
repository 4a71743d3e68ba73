//! Decides which rows a restore, or a clone of the past, must leave out or change because they were erased since its moment.
//!
//! ```text
//! read      the hashes of the ledger's younger entries, from all sites and from the original database
//! match     each region scans the tables that they name, and answers with the entries that fit a row
//! follow    each region names the keys of deleted rows, and the next round finds the rows that refer to them
//! ```
//! The result goes with the orders to fill the domiciles, so an erased row is never stored in the new database, not even as an old
//! version. The secondary indexes of the changed tables are built from the remaining rows. A worker that takes over repeats the search.
//!
//! Nothing ties the rows of a materialized view to their sources. So a view that may hold erased values is left unpopulated, which is
//! decided before the new database gets its catalog.

use crate::failure::not_now;
use crate::order::{Answer, Erased, Erasures, Order, Part, Reference, Task};
use crate::remarks::listing;
use crate::site::{ENTRIES_MAX, REFERENCES_MAX, child_keys, too_many};
use crate::sites::Sites;
use crate::source::Source;
use crate::{history, layout, ledger, moment, records, remarks, transplant};
use catalog::backup::{Destination, RestoreOptions, Site, Work};
use catalog::{DatabaseDescriptor, Descriptor, TableDescriptor};
use futures::future::try_join_all;
use kv::DomicileId;
use std::collections::{BTreeMap, BTreeSet};
use tables::error::{SqlError, SqlResult, SqlState};

/// Each round follows foreign keys one step further from the erased rows.
const ROUNDS_MAX: usize = 1_000;

/// The erasures to repeat, if any row is concerned, and remarks on them.
pub type Repeated = (Option<Box<Erasures>>, Vec<String>);

/// The search for the erased rows of one new database.
pub struct Search<'a> {
    pub sites: &'a Sites<'a>,
    pub work: &'a Work,
    pub destination: &'a Destination,
    /// The database that gets the rows.
    pub database: &'a DatabaseDescriptor,
    /// The domiciles that are read, by their old ids, each with its site.
    pub domiciles: Vec<(Site, u32)>,
}

/// Searches the source of a clone, and adds the remarks to its job. A clone of the present has nothing to repeat.
pub async fn of_clone(
    sites: &Sites<'_>,
    work: &mut Work,
    destination: &Destination,
    database: &DatabaseDescriptor,
) -> SqlResult<Option<Box<Erasures>>> {
    if work.asked_moment.is_zero() {
        return Ok(None);
    }
    let mut all = Erasures::default();
    ledger::read_domiciles(sites, destination.source_id, work.moment, &work.restore, &mut all).await?;
    if all.rows.is_empty() {
        return Ok(None);
    }

    let descriptors = history::descriptors_at(&sites.cx.db, destination.source_id, work.moment).await?;
    let domiciles = destination.domiciles.keys().map(|id| (Site::default(), *id)).collect();
    let search = Search { sites, work: &*work, destination, database, domiciles };
    let (erasures, notes) = search.run(all, &descriptors).await?;
    remarks::add(&mut work.remarks, notes);
    Ok(erasures)
}

/// Lists the materialized views that a clone leaves unpopulated.
pub async fn views_of_clone(
    sites: &Sites<'_>,
    work: &Work,
    descriptors: &[Descriptor],
    database_id: u32,
) -> SqlResult<Vec<u32>> {
    let (tables, mut all) = (with_populated_views(descriptors, database_id), Erasures::default());
    if !tables.is_empty() && !work.asked_moment.is_zero() {
        ledger::read_domiciles(sites, database_id, work.moment, &work.restore, &mut all).await?;
    }
    Ok(concerned_views(&all.rows, &tables))
}

/// Lists the materialized views that a restore leaves unpopulated.
///
/// # Errors
/// 55000: the ledger cannot be read.
pub async fn views_of_restore(
    sites: &Sites<'_>,
    source: &Source,
    options: &RestoreOptions,
    database_id: u32,
) -> SqlResult<Vec<u32>> {
    let tables = with_populated_views(&source.descriptors, database_id);
    if tables.is_empty() || options.keeps_erased || !options.has_rules_of_0_10 {
        return Ok(Vec::new());
    }
    let all = read_ledger(sites, source, options, database_id).await.map_err(with_override)?;
    Ok(concerned_views(&all.rows, &tables))
}

async fn read_ledger(
    sites: &Sites<'_>,
    source: &Source,
    options: &RestoreOptions,
    database_id: u32,
) -> SqlResult<Erasures> {
    let mut all = ledger::read_buckets(sites, source, options, database_id).await?;
    if source.about.origin == records::origin(&sites.cx.db).await? {
        ledger::refuse_erasures_of_successor(sites.cx, source, database_id).await?;
        ledger::read_domiciles(sites, database_id, source.moment, options, &mut all).await?;
    }
    Ok(all)
}

impl Search<'_> {
    /// Searches a backup.
    ///
    /// # Errors
    /// 55000: the ledger cannot be read.
    pub async fn of_restore(&self, source: &Source) -> SqlResult<Repeated> {
        let options = &self.work.restore;
        if options.keeps_erased {
            let job = self.sites.worker.job();
            let (role_id, database) = (job.owner_role, self.destination.name.as_str());
            tracing::warn!(
                job = job.id,
                role_id,
                database,
                "a restore with keep_erased brings erased rows back"
            );
            return Ok((
                None,
                vec!["keep_erased: rows that were erased after that time are back".to_owned()],
            ));
        }
        if !options.has_rules_of_0_10 {
            if source.about.has_erasures {
                return Err(with_override(not_now(
                    "the erasure ledger is read only after the upgrade to 0.10 is finished",
                )));
            }
            return Ok((None, Vec::new()));
        }

        let all = read_ledger(self.sites, source, options, self.destination.source_id)
            .await
            .map_err(with_override)?;
        let is_partial =
            !options.without_regions.is_empty() && (source.about.has_erasures || !all.rows.is_empty());
        let (erasures, mut notes) = self.run(all, &source.descriptors).await?;
        if is_partial {
            notes.push(
                "erasures in the omitted regions are not repeated on rows that were elsewhere at that time"
                    .to_owned(),
            );
        }
        Ok((erasures, notes))
    }

    async fn run(&self, mut all: Erasures, descriptors: &[Descriptor]) -> SqlResult<Repeated> {
        if all.rows.is_empty() {
            return Ok((None, Vec::new()));
        }
        let selection = transplant::select(descriptors, self.destination, &self.work.restore)?;
        let tables: BTreeMap<u32, &TableDescriptor> = selection.tables().collect();
        if !self.work.restore.tables.is_empty() {
            all.rows.retain(|row| tables.contains_key(&row.table_id));
        }
        if all.rows.len() > ENTRIES_MAX {
            return Err(too_many());
        }

        let (entries, mut notes) = (all.rows.len(), Vec::new());
        let named: BTreeSet<u32> =
            all.rows.iter().map(|row| row.table_id).filter(|id| tables.contains_key(id)).collect();
        all.table_ids = named.into_iter().collect();
        let answers = self.ask(&all, &tables, Task::FindErased).await?;
        all.rows.clear();
        for answer in answers {
            all.rows.extend(answer.erasures.unwrap_or_default().rows);
            notes.extend(answer.remarks);
        }

        let ambiguous = keep_unambiguous(&mut all.rows);
        let unmatched = entries.saturating_sub(all.rows.len() + ambiguous.len());
        notes.push(format!("erasures: {} repeated, {unmatched} matched no row", all.rows.len()));
        notes.extend(listing(
            "some erased keys match rows of several regions, so check these rows, which are back in",
            ambiguous.iter().map(|entry| &tables[&entry.table_id].name),
        ));
        if all.rows.is_empty() {
            return Ok((None, if entries == 0 { Vec::new() } else { notes }));
        }

        let dependents = self.follow(&mut all, &tables, &mut notes).await?;
        let changed: BTreeSet<u32> =
            all.rows.iter().map(|row| row.table_id).chain(dependents.keys().copied()).collect();
        all.table_ids = changed.into_iter().collect();
        for (id, rows) in dependents {
            let name = &tables[&id].name;
            notes.push(format!(
                "rows of \"{name}\" that referred to erased rows, and were deleted or unlinked: {rows}"
            ));
        }
        notes.extend(listing(
            "rows that had another parent by the time of the erasure are kept without one in",
            all.survivors.iter().map(|row| &tables[&row.table_id].name),
        ));

        // A hash cannot tell whether two periods overlap.
        let temporal = all.table_ids.iter().flat_map(|id| child_keys(*id, &tables)).filter_map(|child| {
            let table = tables[&child.table_id];
            table.foreign_key(child.key_oid)?.has_period.then_some(&table.name)
        });
        notes
            .extend(listing("rows may refer to a part of an erased period, so run CHECK TABLE on", temporal));

        // These views are concerned only by erasures that have come since the job began.
        notes.extend(listing(
            "materialized views may hold erased rows until they are refreshed",
            concerned_views(&all.rows, &tables).iter().map(|id| &tables[id].name),
        ));
        Ok((Some(Box::new(all)), notes))
    }

    /// Collects the keys of all deleted rows in `all.references`. Returns how many rows of each table refer to one.
    async fn follow(
        &self,
        all: &mut Erasures,
        tables: &BTreeMap<u32, &TableDescriptor>,
        notes: &mut Vec<String>,
    ) -> SqlResult<BTreeMap<u32, u64>> {
        let mut pending: BTreeSet<u32> =
            all.rows.iter().filter(|row| row.is_deletion()).map(|row| row.table_id).collect();
        pending.retain(|id| !child_keys(*id, tables).is_empty());

        let (mut known, mut dependents) = (BTreeSet::<Reference>::new(), BTreeMap::<u32, u64>::new());
        for _ in 0..ROUNDS_MAX {
            if pending.is_empty() {
                return Ok(dependents);
            }
            dependents.retain(|id, _| !pending.contains(id));
            all.table_ids = std::mem::take(&mut pending).into_iter().collect();

            let answers = self.ask(all, tables, Task::FindReferences).await?;
            for answer in answers {
                let Erasures { references, dependent_rows, survivors, .. } =
                    *answer.erasures.unwrap_or_default();
                notes.extend(answer.remarks);
                all.survivors.extend(survivors);
                for (id, rows) in dependent_rows {
                    *dependents.entry(id).or_default() += rows;
                }
                for reference in references {
                    let table_id = reference.table_id;
                    if known.insert(reference) {
                        pending.insert(table_id);
                    }
                }
            }
            if known.len() + all.survivors.len() > REFERENCES_MAX {
                return Err(too_many());
            }
            all.references = known.iter().cloned().collect();
        }
        let text = format!(
            "foreign keys lead more than {ROUNDS_MAX} steps from an erased row; choose a time after the erasure"
        );
        Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text))
    }

    /// Sends a task to each domicile that has rows of `erasures.table_ids`.
    async fn ask(
        &self,
        erasures: &Erasures,
        tables: &BTreeMap<u32, &TableDescriptor>,
        task: fn(Part) -> Task,
    ) -> SqlResult<Vec<Answer>> {
        let (sites, work) = (self.sites, self.work);
        let homes: BTreeSet<DomicileId> =
            erasures.table_ids.iter().flat_map(|id| tables[id].primary.domiciles()).collect();

        let mut asked = Vec::new();
        for (site, old) in &self.domiciles {
            if !homes.contains(&DomicileId(*old)) {
                continue;
            }
            let new = self.destination.domiciles[old];
            let regions = layout::restoring_regions(self.database, DomicileId(new), site)?;
            let part = Part {
                moment: work.moment,
                options: work.restore.clone(),
                destination: self.destination.clone(),
                domicile_id: *old,
                erasures: Some(Box::new(erasures.clone())),
                ..Default::default()
            };
            let order = Order { site: site.clone(), series: work.series.clone(), task: Some(task(part)) };
            asked.push(async move { sites.ask_in(&regions, new, order).await });
        }

        let answers = try_join_all(asked).await?;
        if answers.iter().any(|answer| answer.is_collected) {
            let at = moment::text(work.moment);
            let text = format!("garbage collection has removed the rows of {at}; choose a later time");
            return Err(SqlError::new(SqlState::SNAPSHOT_TOO_OLD, text));
        }
        Ok(answers)
    }
}

/// An entry means one row. If clients have given rows of several regions the same id, it is the one in the entry's own region.
/// Returns the entries that match several rows, and none of them there.
fn keep_unambiguous(matches: &mut Vec<Erased>) -> BTreeSet<Erased> {
    let mut counts = BTreeMap::<Erased, usize>::new();
    let entry_of = |found: &Erased| Erased { found_in: None, ..found.clone() };
    for found in matches.iter() {
        *counts.entry(entry_of(found)).or_default() += 1;
    }
    matches.retain(|found| found.found_in == Some(found.domicile_id) || counts[&entry_of(found)] == 1);

    for found in matches.iter() {
        counts.remove(&entry_of(found));
    }
    counts.into_keys().collect()
}

/// Lists the populated materialized views that may hold values of the erased rows, or of the rows that refer to them.
fn concerned_views(erased: &[Erased], tables: &BTreeMap<u32, &TableDescriptor>) -> Vec<u32> {
    if erased.is_empty() {
        return Vec::new();
    }
    let mut pending: Vec<u32> =
        erased.iter().filter(|row| row.is_deletion()).map(|row| row.table_id).collect();
    let mut changed = BTreeSet::new();
    while let Some(id) = pending.pop() {
        if changed.insert(id) {
            pending.extend(child_keys(id, tables).iter().map(|key| key.table_id));
        }
    }
    changed.extend(erased.iter().map(|row| row.table_id));

    loop {
        let known = changed.len();
        for (id, table) in tables {
            if changed.contains(id) {
                changed.extend(table.parent_id().into_iter().chain(table.inherits_from.iter().copied()));
            } else if may_read(table, &changed) {
                changed.insert(*id);
            }
        }
        if changed.len() == known {
            break;
        }
    }
    changed.into_iter().filter(|id| tables.get(id).copied().is_some_and(is_populated)).collect()
}

/// Whether a view may show values of one of these relations. Only a record of its last refresh tells what its routines have read.
fn may_read(table: &TableDescriptor, ids: &BTreeSet<u32>) -> bool {
    let Some(view) = &table.view else { return false };
    match view.filled_from.as_deref() {
        Some(read) if !read.system_views.is_empty() || read.table_ids.iter().any(|id| ids.contains(id)) => {
            true
        }
        None if !view.routines.is_empty() => true,
        _ => view.relation_ids().any(|id| ids.contains(&id)),
    }
}

fn is_populated(table: &TableDescriptor) -> bool {
    !table.is_plain_view() && table.view.as_ref().is_some_and(|view| view.is_populated)
}

/// The tables and views of a database, or none unless one of them is a populated materialized view.
fn with_populated_views(descriptors: &[Descriptor], database_id: u32) -> BTreeMap<u32, &TableDescriptor> {
    let mut tables: BTreeMap<u32, &TableDescriptor> =
        descriptors.iter().filter_map(|own| Some((own.id, own.table()?))).collect();
    tables.retain(|_, table| table.database_id == database_id && !table.dropped);
    if tables.values().copied().any(is_populated) { tables } else { BTreeMap::new() }
}

/// The backups themselves may be whole, so the error does not keep a code that would mark them as damaged.
fn with_override(error: SqlError) -> SqlError {
    if error.is_transient() {
        return error;
    }
    not_now(format!(
        "{}; the option keep_erased restores without the erasure ledger, and brings erased rows back",
        error.0.message
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_that_matches_only_rows_of_several_other_regions_is_ambiguous() {
        let found = |sequence: u32, found_in: u32| Erased {
            sequence,
            domicile_id: 16,
            found_in: Some(found_in),
            ..Default::default()
        };
        let mut matches = vec![found(1, 16), found(1, 17), found(2, 17), found(3, 17), found(3, 18)];
        let ambiguous = keep_unambiguous(&mut matches);
        assert_eq!(matches, [found(1, 16), found(2, 17)]);
        assert_eq!(Vec::from_iter(ambiguous.iter().map(|entry| entry.sequence)), [3]);
    }
}
