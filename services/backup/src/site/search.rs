//! Searches the rows of a backup or of a clone's source for those that erasures concern. Only hashes and counts leave the region.

use super::eraser::{Eraser, Outcome, has_random_key};
use super::origin::{Medium, Origin};
use super::stored::Stored;
use crate::context::Context;
use crate::history;
use crate::order::{Answer, Erased, Erasures, Order, Part, Reference};
use crate::remarks::listing;
use catalog::Descriptor;
use kv::changes::Version;
use kv::{DomicileId, Key, Span, Timestamp, key};
use runtime::background::Class;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::error::{SqlError, SqlResult};
use txn::{ChangesReader, ReaderOptions};

/// The times of the later versions of some keys, each with whether it is a deletion.
type LaterVersions = BTreeMap<Key, BTreeSet<(Timestamp, bool)>>;

async fn open(cx: &Context, order: &Order, part: &Part) -> SqlResult<(Vec<Descriptor>, Origin)> {
    let (domicile, moment) = (DomicileId(part.domicile_id), part.moment);
    if order.series.is_empty() {
        let descriptors = history::descriptors_at(&cx.db, part.destination.source_id, moment).await?;
        return Ok((descriptors, Origin { domicile, moment, medium: Medium::Database(cx.db.clone()) }));
    }

    let stored = Stored::open(cx, order, moment).await?;
    let (descriptors, stack) = (stored.descriptors().await?, Box::new(stored.stack(domicile).await?));
    Ok((descriptors, Origin { domicile, moment, medium: Medium::Backup { stack, stored: Box::new(stored) } }))
}

fn no_erasures() -> SqlError {
    SqlError::internal("a search for erased rows has no hashes")
}

/// Answers with the entries that match a row.
///
/// A key may have been deleted without a mark and then given to somebody else. Later entries for that key are not about the restored row,
/// so they are left out as far as the log or the old versions show the reuse. A random key that returns is the same row again.
pub async fn find_erased(cx: &Context, order: &Order, part: &Part) -> SqlResult<Answer> {
    let _turn = cx.turn_at(&order.site).await;
    let erasures = part.erasures.as_deref().ok_or_else(no_erasures)?;
    let (descriptors, origin) = open(cx, order, part).await?;
    let eraser = Arc::new(Eraser::new(part, erasures, &descriptors)?);

    let mut matched = BTreeMap::<Key, Vec<Erased>>::new();
    let mut rows = origin.read(eraser.spans(origin.domicile));
    while let Some((batch, _)) = rows.next_batch().await? {
        let eraser = eraser.clone();
        let find = move || -> SqlResult<Vec<(Key, Vec<Erased>)>> {
            let mut found = Vec::new();
            for row in batch {
                let entries: Vec<Erased> = eraser.entries_for(&row)?.into_iter().cloned().collect();
                if !entries.is_empty() {
                    found.push((row.0, entries));
                }
                runtime::background::step();
            }
            Ok(found)
        };
        matched.extend(Class::Background.run(find).await?);
    }

    let newest = matched.values().flatten().map(|entry| entry.at).max().unwrap_or_default();
    let (keys, mut remarks) = (matched.keys().cloned().collect(), Vec::new());
    let later = later_versions(cx, part, &origin, keys, newest, &mut remarks).await?;

    let random: BTreeSet<u32> =
        descriptors.iter().filter(|own| own.table().is_some_and(has_random_key)).map(|own| own.id).collect();
    let (mut found, mut reused_ids) = (Erasures::default(), BTreeSet::new());
    for (key, entries) in matched {
        let reused_at = later.get(&key).and_then(first_reuse).unwrap_or(Timestamp::MAX);
        let (own, others): (Vec<Erased>, Vec<Erased>) =
            entries.into_iter().partition(|entry| entry.at < reused_at || random.contains(&entry.table_id));
        if !own.iter().any(Erased::is_deletion) {
            reused_ids.extend(others.iter().map(|entry| entry.table_id));
        }
        let is_here = |entry: Erased| Erased { found_in: Some(part.domicile_id), ..entry };
        found.rows.extend(own.into_iter().map(is_here));
    }

    let moved =
        found.rows.iter().filter(|entry| !entry.is_deletion() && entry.domicile_id != part.domicile_id);
    let moved_ids: BTreeSet<u32> = moved.map(|entry| entry.table_id).collect();
    for (what, ids) in [
        ("some rows were erased in another region, so their erased columns are blank in", moved_ids),
        (
            "some erased keys had been deleted and used again, so check their earlier rows, which are back in",
            reused_ids,
        ),
    ] {
        let tables = descriptors.iter().filter(|own| ids.contains(&own.id)).filter_map(Descriptor::table);
        remarks.extend(listing(what, tables.map(|table| &table.name)));
    }
    Ok(Answer { erasures: Some(Box::new(found)), remarks, ..Default::default() })
}

/// Reads the versions that some sorted keys got between the restored moment and `until`, as far as the later backups and the original
/// database have them.
async fn later_versions(
    cx: &Context,
    part: &Part,
    origin: &Origin,
    keys: Vec<Key>,
    until: Timestamp,
    remarks: &mut Vec<String>,
) -> SqlResult<LaterVersions> {
    let mut later: LaterVersions = keys.iter().map(|key| (key.clone(), BTreeSet::new())).collect();
    if keys.is_empty() {
        return Ok(later);
    }

    if let Medium::Backup { stored, .. } = &origin.medium {
        match stored.later_versions(origin.domicile, &keys, until).await {
            Ok(versions) => note(&mut later, versions),
            Err(error) if error.is_transient() => return Err(error),
            Err(_) => {
                remarks.push("later backups cannot be read, so erasures are matched by keys alone".to_owned())
            }
        }
    }
    if is_live(part) {
        read_live(cx, &mut later, part.moment, until).await?;
    }
    Ok(later)
}

/// Whether this cluster still has the original domicile.
fn is_live(part: &Part) -> bool {
    part.erasures.as_ref().is_some_and(|erasures| erasures.live_domicile_ids.contains(&part.domicile_id))
}

fn note(later: &mut LaterVersions, versions: Vec<Version>) {
    for version in versions {
        if let Some(times) = later.get_mut(&version.key) {
            times.insert((version.at, version.value.is_none()));
        }
    }
}

/// Adds the versions that the original database still has.
async fn read_live(cx: &Context, later: &mut LaterVersions, from: Timestamp, to: Timestamp) -> SqlResult<()> {
    let spans = later.keys().map(|key| Span::new(key.clone(), key::next(key))).collect();
    let mut reader = ChangesReader::new(cx.db.clone(), spans, from, to, ReaderOptions::default());
    loop {
        match reader.next_page().await.map_err(SqlError::from) {
            Ok(Some(page)) => note(later, page),
            Err(error) if !error.is_collected() => return Err(error),
            _ => return Ok(()),
        }
    }
}

/// Looks up the keys of which no later version is known any more. If the original database still has such a row, it counts as updated.
async fn read_present(cx: &Context, later: &mut LaterVersions, moment: Timestamp) -> SqlResult<()> {
    let mut spans = Vec::new();
    for (key, versions) in later.iter() {
        if versions.is_empty() {
            spans.push(Span::new(key.clone(), key::next(key)));
        }
    }

    let options = ReaderOptions { newest_only: true, ..Default::default() };
    let mut reader = ChangesReader::new(cx.db.clone(), spans, Timestamp::ZERO, cx.now(), options);
    while let Some(page) = reader.next_page().await? {
        note(later, page.into_iter().map(|version| Version { at: moment, ..version }).collect());
    }
    Ok(())
}

/// Returns when a key first got a row again after a deletion.
fn first_reuse(versions: &BTreeSet<(Timestamp, bool)>) -> Option<Timestamp> {
    let mut since_deletion = versions.iter().skip_while(|(_, is_deletion)| !is_deletion);
    since_deletion.find(|(_, is_deletion)| !is_deletion).map(|(at, _)| *at)
}

/// Whether a row was updated, and never deleted, up to an erasure.
fn has_outlived(versions: &BTreeSet<(Timestamp, bool)>, erased_at: Timestamp) -> bool {
    let mut before = versions.iter().filter(|(at, _)| *at <= erased_at).peekable();
    before.peek().is_some() && before.all(|(_, is_deletion)| !is_deletion)
}

/// Answers with the keys by which others may refer to the deleted rows, and counts the rows that refer to one themselves.
///
/// Such a row may have got another parent before the erasure. It was not erased then, and is named as a survivor.
pub async fn find_references(cx: &Context, order: &Order, part: &Part) -> SqlResult<Answer> {
    let _turn = cx.turn_at(&order.site).await;
    let (descriptors, origin) = open(cx, order, part).await?;
    let eraser = Eraser::with_values(cx, order, part, &descriptors).await?.ok_or_else(no_erasures)?;

    let (mut found, mut orphans) = (Erasures::default(), BTreeMap::<Key, (Erased, Vec<Reference>)>::new());
    let mut rows = origin.read(eraser.spans(origin.domicile));
    while let Some((batch, _)) = rows.next_batch().await? {
        let eraser = eraser.clone();
        let find = move || -> SqlResult<Vec<(Key, Outcome)>> {
            let mut outcomes = Vec::new();
            for row in batch {
                outcomes.extend(eraser.outcome(&row)?.map(|outcome| (row.0, outcome)));
                runtime::background::step();
            }
            Ok(outcomes)
        };

        for (key, outcome) in Class::Background.run(find).await? {
            if outcome.is_dependent {
                let table_id = key::split_prefix(&key).map_or(0, |(_, table_id, _, _)| table_id);
                *found.dependent_rows.entry(table_id).or_default() += 1;
            }
            if let Some(orphan) = outcome.orphan {
                orphans.insert(key, (orphan, outcome.references));
            } else {
                found.references.extend(outcome.references);
            }
        }
        if found.references.len() + orphans.len() > super::ledger::REFERENCES_MAX {
            return Err(super::ledger::too_many());
        }
    }

    let newest = orphans.values().map(|(orphan, _)| orphan.at).max().unwrap_or_default();
    let (keys, mut remarks) = (orphans.keys().cloned().collect(), Vec::new());
    let mut later = later_versions(cx, part, &origin, keys, newest, &mut remarks).await?;
    if is_live(part) {
        read_present(cx, &mut later, part.moment).await?;
    }
    for (key, (orphan, references)) in orphans {
        if later.get(&key).is_some_and(|versions| has_outlived(versions, orphan.at)) {
            found.survivors.push(Erased { found_in: Some(part.domicile_id), ..orphan });
        } else {
            found.references.extend(references);
        }
    }
    Ok(Answer { erasures: Some(Box::new(found)), remarks, ..Default::default() })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `w` is a write and `d` a deletion, at the times from 1 on.
    fn versions(history: &str) -> BTreeSet<(Timestamp, bool)> {
        (1..).zip(history.chars()).map(|(at, kind)| (Timestamp::new(at, 0), kind == 'd')).collect()
    }

    #[test]
    fn a_row_outlives_an_erasure_only_if_its_versions_show_that() {
        let outlived = ["", "w", "wwd", "wd", "dw"]
            .map(|history| has_outlived(&versions(history), Timestamp::new(2, 0)));
        assert_eq!(outlived, [false, true, true, false, false]);
    }

    #[test]
    fn a_key_is_reused_by_the_first_row_after_a_deletion() {
        let reuse = |history: &str| first_reuse(&versions(history)).map(|at| at.wall_ns);
        assert_eq!([reuse(""), reuse("ww"), reuse("wd"), reuse("dd")], [None; 4]);
        assert_eq!([reuse("dw"), reuse("wddwdw")], [Some(2), Some(4)]);
    }
}
