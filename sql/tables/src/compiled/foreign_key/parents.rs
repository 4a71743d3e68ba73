//! Finds the keys that have no parent. The keys of all constraints go out together: first to the nearest place where each parent
//! may lie, then those that were not there to all other regions.

use super::end::ASKED_KEYS_MAX;
use super::keys::KeyValues;
use super::link::{Link, Scope, Side};
use super::periods;
use super::task::{self, Task, Work};
use crate::compiled::levels::Routed;
use crate::error::SqlResult;
use catalog::ColumnDescriptor;
use datum::RangeValue;
use kv::{DomicileId, Key};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use txn::{Hold, Transaction};

/// Distinct keys of one side of a constraint.
#[derive(Clone)]
pub struct Batch {
    pub link: Arc<Link>,
    pub side: Side,
    pub keys: Vec<KeyValues>,
}

impl Batch {
    pub fn new(link: &Arc<Link>, side: Side, mut keys: Vec<KeyValues>) -> Batch {
        // The keys of a cascading update are followed by their new values.
        keys.iter_mut().for_each(|key| key.truncate(link.width()));
        if keys.len() > 1 {
            let mut seen = HashSet::new();
            keys.retain(|key| seen.insert(link.identity(side, key)));
        }
        Batch { link: link.clone(), side, keys }
    }

    /// One batch for each table that holds rows of the parent. Keys that no partition takes are left out.
    ///
    /// # Errors
    /// A partition is not loaded.
    pub fn by_partition(self, scope: &Scope) -> SqlResult<Vec<Batch>> {
        if !self.link.parent.codec.descriptor().is_partitioned() {
            return Ok(vec![self]);
        }
        let (Batch { link, side, keys }, links) = (self, &scope.links);
        let (parent, columns) = (&link.parent, &link.parent.codec.descriptor().columns);

        let mut leaves: BTreeMap<u32, Vec<KeyValues>> = BTreeMap::new();
        for key in keys {
            let Some(values) = link.as_parent(side, &key) else { continue };
            let value_of = |column: &ColumnDescriptor| {
                let number = parent.positions.iter().position(|at| columns[*at].name == column.name)?;
                Some(values[number].clone())
            };
            let routed = links.levels.route(&links.catalog, &parent.codec.table, &value_of, &scope.eval)?;
            if let Routed::Leaf(leaf) = routed {
                leaves.entry(leaf.id).or_default().push(key);
            }
        }

        let mut batches = Vec::with_capacity(leaves.len());
        for (id, keys) in leaves {
            batches.push(Batch { link: links.through(&link, id)?, side, keys });
        }
        Ok(batches)
    }

    /// For each key the entries of which its parent has one, the gateway's region first. None while the index is being built.
    ///
    /// # Errors
    /// 38000: the policy that makes the parent's shard keys fails.
    pub fn entries(&self, scope: &Scope) -> SqlResult<Vec<Vec<Key>>> {
        let parent = &self.link.parent;
        let mut entries = vec![Vec::new(); self.keys.len()];
        if !parent.is_point() {
            return Ok(entries);
        }

        let mut parts: Vec<_> = parent.index().parts().iter().collect();
        parts.sort_by_key(|part| part.region.label() != Some(scope.txn.gateway_region()));
        let (numbers, keys) = self.as_parents();
        for (n, place) in numbers.into_iter().zip(parent.places(&scope.links.catalog, &keys)?) {
            entries[n] = parts.iter().filter_map(|part| place.as_ref()?.in_part(part)).collect();
        }
        Ok(entries)
    }

    /// As `periods::gaps`, in all partitions of the parent.
    ///
    /// # Errors
    /// As `periods::gaps`.
    pub async fn gaps(&self, scope: &Scope, hold: Hold) -> SqlResult<HashMap<Vec<u8>, RangeValue>> {
        let mut gaps = HashMap::new();
        for Batch { link, side, keys } in self.clone().by_partition(scope)? {
            gaps.extend(periods::gaps(scope, &link, side, &keys, hold).await?);
        }
        Ok(gaps)
    }

    /// The keys that a parent can have: their numbers, and their values in its types.
    fn as_parents(&self) -> (Vec<usize>, Vec<KeyValues>) {
        self.keys
            .iter()
            .enumerate()
            .filter_map(|(n, key)| Some((n, self.link.as_parent(self.side, key)?)))
            .unzip()
    }
}

/// Leaves in the batches the keys without a parent. The other parents stay present until the transaction ends, or it fails.
///
/// # Errors
/// As reads of the transaction.
pub async fn retain_missing(scope: &Scope, batches: &mut [Batch], hold: Hold) -> SqlResult<()> {
    if !batches.iter().any(|batch| batch.link.parent.codec.descriptor().is_partitioned()) {
        return retain_missing_in_tables(scope, batches, hold).await;
    }

    // The parts of all batches ask together, each with the number of its batch.
    let (mut numbers, mut parts) = (Vec::new(), Vec::new());
    for (number, batch) in batches.iter().enumerate() {
        parts.extend(batch.clone().by_partition(scope)?);
        numbers.resize(parts.len(), number);
    }
    let asked = identities(batches, &numbers, &parts);
    Box::pin(retain_missing_in_tables(scope, &mut parts, hold)).await?;
    let missing = identities(batches, &numbers, &parts);

    for (number, Batch { link, side, keys }) in batches.iter_mut().enumerate() {
        keys.retain(|key| {
            let key = (number, link.identity(*side, key));
            missing.contains(&key) || !asked.contains(&key)
        });
    }
    Ok(())
}

/// The keys of `parts`, each with the number of the batch that it came from.
fn identities(batches: &[Batch], numbers: &[usize], parts: &[Batch]) -> HashSet<(usize, Vec<u8>)> {
    let mut found = HashSet::new();
    for (&number, part) in numbers.iter().zip(parts) {
        found.extend(part.keys.iter().map(|key| (number, batches[number].link.identity(part.side, key))));
    }
    found
}

/// As `retain_missing`, for parents that are not partitioned.
async fn retain_missing_in_tables(scope: &Scope, batches: &mut [Batch], hold: Hold) -> SqlResult<()> {
    let entries = batches.iter().map(|batch| batch.entries(scope)).collect::<SqlResult<Vec<_>>>()?;

    let mut present = HashSet::new();
    for (skipped, taken) in [(0, 1), (1, usize::MAX)] {
        let (mut held, mut global) = (Vec::new(), Vec::new());
        for (batch, entries) in batches.iter().zip(&entries) {
            let asked = if batch.link.parent.hold(hold) == hold { &mut held } else { &mut global };
            for places in entries.iter().filter(|places| !places.iter().any(|key| present.contains(key))) {
                asked.extend(places.iter().skip(skipped).take(taken).cloned());
            }
        }
        let (held, global) =
            tokio::try_join!(ask(&scope.txn, held, hold), ask(&scope.txn, global, Hold::Await))?;
        present.extend(held.into_iter().chain(global));
    }

    for (batch, entries) in batches.iter_mut().zip(entries) {
        let mut entries = entries.into_iter();
        batch.keys.retain(|_| !entries.next().unwrap_or_default().iter().any(|key| present.contains(key)));
        if batch.link.key.has_period {
            let gaps = Box::pin(batch.gaps(scope, hold)).await?;
            let Batch { link, side, keys } = batch;
            keys.retain(|key| !periods::is_covered(key, gaps.get(&link.identity(*side, key))));
        } else if !batch.link.parent.is_point() {
            search(scope, batch).await?;
        }
    }
    Ok(())
}

/// The entries that are present.
async fn ask(txn: &Transaction, mut entries: Vec<Key>, hold: Hold) -> SqlResult<Vec<Key>> {
    entries.sort_unstable();
    entries.dedup();

    let mut present = Vec::new();
    for asked in entries.chunks(ASKED_KEYS_MAX) {
        let answers = txn.hold_present(asked, hold).await?;
        present
            .extend(asked.iter().zip(answers).filter(|(_, is_there)| *is_there).map(|(key, _)| key.clone()));
    }
    Ok(present)
}

/// Reads the parent's rows instead: one transaction may add a unique constraint and a foreign key that refers to it.
async fn search(scope: &Scope, batch: &mut Batch) -> SqlResult<()> {
    let link = batch.link.clone();
    for domicile in link.parent.domiciles() {
        let (numbers, keys) = batch.as_parents();
        let found = if task::is_needed(scope, &link, domicile) {
            let task = Task { link: &link, domicile, work: Work::FindParents, side: Side::Parent };
            task.send_keys(scope, &keys).await?.numbers.into_iter().map(|n| n as usize).collect()
        } else {
            find_in(scope, &link, domicile, &keys).await?
        };

        let found: HashSet<usize> = found.into_iter().map(|n| numbers[n]).collect();
        let all = std::mem::take(&mut batch.keys).into_iter().enumerate();
        batch.keys = all.filter(|(n, _)| !found.contains(n)).map(|(_, key)| key).collect();
    }
    Ok(())
}

/// The numbers of the distinct keys, in the parent's types, that a parent in this domicile has.
///
/// # Errors
/// As reads of the transaction.
pub async fn find_in(
    scope: &Scope,
    link: &Link,
    domicile: DomicileId,
    keys: &[KeyValues],
) -> SqlResult<Vec<usize>> {
    let mut missing: HashMap<Vec<u8>, usize> =
        keys.iter().enumerate().map(|(n, key)| (link.identity(Side::Parent, key), n)).collect();

    let mut found = Vec::new();
    let mut search = link.parent.search(&scope.links.catalog, domicile, keys)?;
    while !missing.is_empty()
        && let Some(rows) = search.next(&scope.txn).await?
    {
        found.extend(rows.iter().filter_map(|row| missing.remove(&link.identity(Side::Parent, &row.key))));
    }
    Ok(found)
}
