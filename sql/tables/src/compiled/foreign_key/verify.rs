//! Decides whether keys violate their constraint: a child has the key, and no parent.

use super::changes::Suspects;
use super::children;
use super::end::Found;
use super::keys::{KeyList, KeyValues};
use super::link::{Cause, Link, Scope, Side};
use super::parents::{self, Batch};
use super::regions;
use super::task::{self, Task, Work};
use crate::compiled::entries::Entry;
use crate::error::SqlResult;
use kv::DomicileId;
use std::collections::HashSet;
use std::sync::Arc;
use txn::Hold;

/// Keys of several lists that are gathered before their parents are asked for.
const GATHERED_KEYS: usize = 4_096;

/// What is known of the children that were written with suspect keys.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Written {
    StillThere,
    /// Actions or later statements may have changed them.
    MayHaveGone,
}

/// # Errors
/// 23503 for the first list that violates its constraint; as reads of the transaction.
pub async fn verify(scope: &Scope, lists: &[Suspects], written: Written, hold: Hold) -> SqlResult<()> {
    let (mut gathered, mut count) = (Vec::new(), 0);
    for suspects in lists {
        let mut batches = suspects.keys.batches();
        while let Some(keys) = batches.unpack()? {
            count += keys.len();
            gathered.push(Batch::new(&suspects.link, suspects.side, keys));
            if count >= GATHERED_KEYS {
                verify_batches(scope, std::mem::take(&mut gathered), written, hold).await?;
                count = 0;
            }
        }
        task::send_parked(scope, &suspects.link, Work::Verify, suspects.side, &batches.tickets).await?;
    }
    verify_batches(scope, gathered, written, hold).await
}

async fn verify_batches(
    scope: &Scope,
    mut batches: Vec<Batch>,
    written: Written,
    hold: Hold,
) -> SqlResult<()> {
    let is_of_periods = |batch: &mut Batch| batch.link.key.has_period && batch.side == Side::Parent;
    let of_periods: Vec<Batch> = batches.extract_if(.., is_of_periods).collect();
    for batch in &of_periods {
        Box::pin(refuse_children_in_gaps(scope, batch, hold)).await?;
    }
    parents::retain_missing(scope, &mut batches, hold).await?;

    for Batch { link, side, keys } in &batches {
        let Some(first) = keys.first() else { continue };
        if *side == Side::Child && written == Written::StillThere {
            return Err(link.violation(scope, *side, first));
        }
        if let Some(number) = regions::find(scope, link, *side, keys).await? {
            return Err(link.violation(scope, *side, &keys[number]));
        }
    }
    Ok(())
}

/// Checks periods that parents have given up: no child may overlap a part of them that no parent covers now.
async fn refuse_children_in_gaps(scope: &Scope, batch: &Batch, hold: Hold) -> SqlResult<()> {
    let (link, gaps) = (&batch.link, batch.gaps(scope, hold).await?);

    let (mut removed, mut uncovered) = (Vec::new(), Vec::new());
    for key in &batch.keys {
        let mut rest = key.clone();
        match gaps.get(&link.identity(Side::Parent, key)) {
            Some(gaps) if gaps.is_empty() => continue,
            Some(gaps) => rest[link.width() - 1] = gaps.clone().into(),
            None => {}
        }
        removed.push(key);
        uncovered.push(rest);
    }

    match regions::find(scope, link, Side::Parent, &uncovered).await? {
        Some(number) => Err(link.violation(scope, Side::Parent, removed[number])),
        None => Ok(()),
    }
}

/// Applies RESTRICT to keys that parents have given up.
///
/// # Errors
/// 23001 if a child in any region has one of them; 23503 in a database of PostgreSQL 15.
pub async fn refuse_children(scope: &Scope, link: &Link, keys: &[KeyValues]) -> SqlResult<()> {
    match regions::find(scope, link, Side::Parent, keys).await? {
        Some(number) => Err(link.still_referenced(scope, Cause::Restricted, &keys[number])),
        None => Ok(()),
    }
}

/// Verifies stored children: entries of the primary index in one domicile, perhaps read before the scope's time.
///
/// # Errors
/// 23503; as reads of the transaction.
pub async fn verify_rows(
    scope: &Scope,
    link: &Arc<Link>,
    domicile: DomicileId,
    rows: &[Entry],
) -> SqlResult<()> {
    verify_found(scope, link, domicile, link.child.decode(link.child.codec.primary(), rows)?).await
}

/// How many of these children lack their parent. Rows are laid out as the descriptor.
///
/// # Errors
/// As reads of the transaction.
pub async fn count_orphans(scope: &Scope, link: &Arc<Link>, rows: &[Vec<datum::Datum>]) -> SqlResult<usize> {
    let mut keys: Vec<KeyValues> = rows.iter().map(|row| link.child.key_of(row).cloned().collect()).collect();
    keys.retain(|key| link.needs_parent(key));
    let mut batch = [Batch::new(link, Side::Child, keys.clone())];
    parents::retain_missing(scope, &mut batch, Hold::Prove).await?;

    let missing: HashSet<_> = batch[0].keys.iter().map(|key| link.identity(Side::Child, key)).collect();
    Ok(keys.iter().filter(|key| missing.contains(&link.identity(Side::Child, key))).count())
}

/// Verifies all children that the transaction sees.
///
/// # Errors
/// As `verify_rows`.
pub async fn verify_table(scope: &Scope, link: &Arc<Link>) -> SqlResult<()> {
    for domicile in link.child.domiciles() {
        if task::is_needed(scope, link, domicile) {
            let task = Task { link, domicile, work: Work::VerifyAll, side: Side::Child };
            task.send(scope, KeyList::new(link.width())).await?;
        } else {
            verify_part(scope, link, domicile).await?;
        }
    }
    Ok(())
}

/// The same in one domicile.
///
/// # Errors
/// As `verify_rows`.
pub async fn verify_part(scope: &Scope, link: &Arc<Link>, domicile: DomicileId) -> SqlResult<()> {
    let mut search = link.child.search_all(domicile)?;
    while let Some(rows) = search.next(&scope.txn).await? {
        verify_found(scope, link, domicile, rows).await?;
    }
    Ok(())
}

async fn verify_found(
    scope: &Scope,
    link: &Arc<Link>,
    domicile: DomicileId,
    rows: Vec<Found>,
) -> SqlResult<()> {
    let keys = rows.into_iter().map(|found| found.key).filter(|key| link.needs_parent(key)).collect();
    let mut batch = [Batch::new(link, Side::Child, keys)];
    parents::retain_missing(scope, &mut batch, Hold::Prove).await?;

    let missing = &batch[0].keys;
    let Some(number) = children::find_in(scope, link, domicile, Side::Child, missing).await? else {
        return Ok(());
    };
    let mut error = link.violation(scope, Side::Child, &missing[number]);
    error.0.domicile = domicile;
    Err(error)
}
