//! Temporal foreign keys: finds the *gaps* of a key, the parts of its period that no parent covers.
//!
//! ```text
//! parents   [----------)[------)     [--------)
//! key            [----------------------)
//! gaps                         [-----)
//! ```
//! A new child must have no gaps. A period that a parent gives up may have some, if no child overlaps them.
//!
//! The search reads all parents that agree with a key in its other columns. The transaction then holds the index entries of those
//! that overlap the period, as it holds the one parent of an ordinary key. An entry contains its period, so any change of that
//! deletes it. These holds are the proof, and a weakly isolated commit need not prove the search.

use super::end::{ASKED_KEYS_MAX, Found};
use super::keys::KeyValues;
use super::link::{Link, Scope, Side};
use super::task;
use crate::error::{SqlError, SqlResult};
use datum::{Datum, RangeValue};
use futures::future::BoxFuture;
use kv::{DomicileId, Key};
use std::collections::HashMap;
use txn::{Hold, Recheck, Transaction};

/// How often a search begins again because another transaction has changed a parent that it found.
const SEARCHES_MAX: usize = 100;

/// The keys of one search.
struct Search<'a> {
    scope: &'a Scope,
    link: &'a Link,
    /// In the parent's types.
    keys: Vec<KeyValues>,
}

/// The gaps of keys as multiranges, by their `Link::identity`. A key that no parent can have is left out.
///
/// The parent of `link` must not be partitioned.
///
/// # Errors
/// 0A000: the parents may not be read from this region. As reads of the transaction.
pub async fn gaps(
    scope: &Scope,
    link: &Link,
    side: Side,
    keys: &[KeyValues],
    hold: Hold,
) -> SqlResult<HashMap<Vec<u8>, RangeValue>> {
    let search =
        Search { scope, link, keys: keys.iter().filter_map(|key| link.as_parent(side, key)).collect() };
    for _ in 0..SEARCHES_MAX {
        let parents = search.overlapping_parents(hold).await?;
        if search.hold(&parents, hold).await? {
            return search.subtract(&parents);
        }
    }
    Err(scope.txn.retry(format!("the parents of a period have changed {SEARCHES_MAX} times")).into())
}

impl Search<'_> {
    /// The rows whose period overlaps that of a key with the same other columns.
    async fn overlapping_parents(&self, hold: Hold) -> SqlResult<Vec<Found>> {
        let Search { scope, link, keys } = self;
        let periods = periods_by_group(link, keys.iter());
        let is_wanted = |found: &Found| {
            link.split_period(Side::Parent, &found.key).is_some_and(|(group, period)| {
                periods.get(&group).is_some_and(|wanted| wanted.overlaps(period))
            })
        };

        // While the index is being built, no entry can be held, and the commit must prove the search.
        let reader = scope.txn.with_own_writes();
        let reader = if link.has_parent_index() { reader.for_search() } else { reader };
        self.look_at_present(hold).await?;

        let mut parents = Vec::new();
        for domicile in link.parent.domiciles() {
            self.check_reach(domicile)?;
            let mut search = link.parent.search(&scope.links.catalog, domicile, keys)?;
            while let Some(rows) = search.next(&reader).await? {
                parents.extend(rows.into_iter().filter(is_wanted));
            }
        }
        Ok(parents)
    }

    /// Refuses to read periods that may not leave their region.
    fn check_reach(&self, domicile: DomicileId) -> SqlResult<()> {
        let Search { scope, link, keys } = self;
        if !task::is_needed(scope, link, domicile) || !task::is_confined(scope, link, domicile) {
            return Ok(());
        }
        for key in keys {
            if link.parent.may_lie_in(domicile, key)? {
                let text = format!(
                    "foreign key \"{}\" cannot read the periods of table \"{}\" in another region",
                    link.key.name,
                    link.parent.name()
                );
                return Err(SqlError::unsupported(text).with_hint(
                    "Run the statement in the region of the rows, and put the region column into both keys.",
                ));
            }
        }
        Ok(())
    }

    /// Holds the entries of the parents, and says whether all of them still exist.
    async fn hold(&self, parents: &[Found], hold: Hold) -> SqlResult<bool> {
        if parents.is_empty() || !self.link.has_parent_index() {
            return Ok(true);
        }

        // The search must not keep the read timestamp below a deletion for which the hold waits.
        self.look_at_present(hold).await?;
        let mut entries: Vec<Key> = parents.iter().map(|found| found.entry.clone()).collect();
        entries.sort_unstable();
        for asked in entries.chunks(ASKED_KEYS_MAX) {
            if self.scope.txn.hold_present(asked, self.link.parent.hold(hold)).await?.contains(&false) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// A validation stays at its timestamp.
    async fn look_at_present(&self, hold: Hold) -> SqlResult<()> {
        if hold != Hold::Prove {
            self.scope.txn.look_at_present().await?;
        }
        Ok(())
    }

    fn subtract(&self, parents: &[Found]) -> SqlResult<HashMap<Vec<u8>, RangeValue>> {
        let covered = periods_by_group(self.link, parents.iter().map(|found| &found.key));

        let mut gaps = HashMap::new();
        for key in &self.keys {
            let Some((group, period)) = self.link.split_period(Side::Parent, key) else { continue };
            let rest = match covered.get(&group) {
                Some(covered) => period.to_multirange().difference(covered)?,
                None => period.to_multirange(),
            };
            gaps.insert(self.link.identity(Side::Parent, key), rest);
        }
        Ok(gaps)
    }
}

/// The union of the periods of keys in the parent's types, by the identity of their other columns.
fn periods_by_group<'k>(
    link: &Link,
    keys: impl Iterator<Item = &'k KeyValues>,
) -> HashMap<Vec<u8>, RangeValue> {
    let mut groups: HashMap<Vec<u8>, Vec<&RangeValue>> = HashMap::new();
    for (group, period) in keys.filter_map(|key| link.split_period(Side::Parent, key)) {
        groups.entry(group).or_default().push(period);
    }

    let union = |periods: Vec<&RangeValue>| {
        let pieces = periods.iter().flat_map(|period| period.pieces().iter().cloned()).collect();
        RangeValue::multirange(periods[0].kind(), pieces)
    };
    groups.into_iter().map(|(group, periods)| (group, union(periods))).collect()
}

/// Whether a key with these gaps has its parents. As in PostgreSQL, an empty period has none.
pub fn is_covered(key: &[Datum], gaps: Option<&RangeValue>) -> bool {
    let has_period = matches!(key.last(), Some(Datum::Range(period)) if !period.is_empty());
    has_period && gaps.is_some_and(RangeValue::is_empty)
}

/// The recheck of a search for the parents of new children. It has nothing to do, because their entries are held.
pub struct HeldParents;

impl Recheck for HeldParents {
    fn holds(&self, _: Transaction) -> BoxFuture<'_, bool> {
        Box::pin(std::future::ready(true))
    }
}
