//! The children of keys in one domicile: whether there is one, and the actions that delete or update them page by page.

use super::changes::{Changes, Event};
use super::end::Search;
use super::fired::Fired;
use super::keys::KeyValues;
use super::link::{Link, Scope, Side};
use super::updates::{Arrivals, Effects, Updates, may_move};
use crate::compiled::erasure::{Recorder, refuse_move};
use crate::compiled::row_locks::Rekeyed;
use crate::compiled::table::TableCodec;
use crate::compiled::triggers::differ;
use crate::compiled::write::MovedEntries;
use crate::error::SqlResult;
use crate::reads::SharedRowSources;
use catalog::DatabaseDescriptor;
use datum::{Datum, RangeValue};
use kv::mvcc::LockStrength;
use kv::request::WaitPolicy;
use kv::{DomicileId, Key};
use std::collections::HashMap;
use std::sync::Arc;
use txn::Values;

/// How often a search starts again because another transaction has deleted the child that it found. The next child then counts.
const SEARCHES_MAX: usize = 1_000;

/// A search that gives exactly the children of some keys.
struct Children<'l> {
    link: &'l Link,
    search: Search<'l>,
    numbers: Numbers,
}

/// Tells the number of the key that a child has.
enum Numbers {
    /// By the key's identity.
    Equal(HashMap<Vec<u8>, usize>),
    /// For periods that parents have given up: by the identity of the other columns, with the period that a child must overlap.
    Overlapping(HashMap<Vec<u8>, Vec<(usize, RangeValue)>>),
}

impl Numbers {
    fn new(link: &Link, side: Side, keys: &[KeyValues]) -> Numbers {
        if !link.key.has_period || side == Side::Child {
            return Numbers::Equal(
                keys.iter().enumerate().map(|(n, key)| (link.identity(side, key), n)).collect(),
            );
        }

        let mut groups: HashMap<_, Vec<_>> = HashMap::new();
        for (number, key) in keys.iter().enumerate() {
            if let Some((group, period)) = link.split_period(side, key) {
                groups.entry(group).or_default().push((number, period.clone()));
            }
        }
        Numbers::Overlapping(groups)
    }

    fn of_child(&self, link: &Link, key: &[Datum]) -> Option<usize> {
        match self {
            Numbers::Equal(numbers) => numbers.get(&link.identity(Side::Child, key)).copied(),
            Numbers::Overlapping(groups) => {
                let (group, period) = link.split_period(Side::Child, key)?;
                groups.get(&group)?.iter().find(|(_, gone)| gone.overlaps(period)).map(|(number, _)| *number)
            }
        }
    }
}

impl<'l> Children<'l> {
    /// Values behind the constraint's columns do not count.
    fn of(
        scope: &Scope,
        link: &'l Link,
        domicile: DomicileId,
        side: Side,
        keys: &[KeyValues],
    ) -> SqlResult<Children<'l>> {
        let searched: Vec<KeyValues> = keys.iter().filter_map(|key| link.as_child(side, key)).collect();
        let search = link.child.search(&scope.links.catalog, domicile, &searched)?;
        Ok(Children { link, search, numbers: Numbers::new(link, side, keys) })
    }

    /// The child with the lowest key number in the first page that has any.
    async fn first(mut self, scope: &Scope) -> SqlResult<Option<(Key, usize)>> {
        while let Some(page) = self.next(scope).await? {
            if let Some(first) = page.into_iter().min_by_key(|(_, number)| *number) {
                return Ok(Some(first));
            }
        }
        Ok(None)
    }

    /// The next children, perhaps none: the entry of each in the primary index, and the number of its key.
    async fn next(&mut self, scope: &Scope) -> SqlResult<Option<Vec<(Key, usize)>>> {
        let Some(rows) = self.search.next(&scope.txn.for_search()).await? else { return Ok(None) };
        let number = |key: &KeyValues| self.numbers.of_child(self.link, key);
        Ok(Some(rows.into_iter().filter_map(|found| Some((found.row, number(&found.key)?))).collect()))
    }
}

/// The number of a key that a child in this domicile has. As in PostgreSQL, the remover of a parent waits for an open deletion of
/// that child.
///
/// # Errors
/// As reads of the transaction.
pub async fn find_in(
    scope: &Scope,
    link: &Link,
    domicile: DomicileId,
    side: Side,
    keys: &[KeyValues],
) -> SqlResult<Option<usize>> {
    let mut searches = 0;
    while let Some((row, number)) = Children::of(scope, link, domicile, side, keys)?.first(scope).await? {
        searches += 1;
        if side == Side::Child || searches > SEARCHES_MAX || scope.txn.outlasts_deleters(&row).await? {
            return Ok(Some(number));
        }
    }
    Ok(None)
}

/// Runs CASCADE, SET NULL or SET DEFAULT on the children in one domicile. `keys`: a batch of `Removals`. What that does to
/// other keys is noted in the changes of `effects`, which must be turned to the child table.
///
/// # Errors
/// A changed child violates a constraint of its table; as reads and writes of the transaction.
pub async fn act_in(
    scope: &Scope,
    link: &Link,
    domicile: DomicileId,
    event: Event,
    keys: &[KeyValues],
    effects: &mut Effects,
) -> SqlResult<()> {
    let (codec, txn, Effects { changes, arrivals, fired }) = (&link.child.codec, &scope.txn, effects);
    let mut updates = if event.deletes(link) { None } else { Some(Updates::of(scope, link, event)?) };
    let is_preceded = fired.as_ref().is_some_and(Fired::comes_before_rows);
    let is_rerouted =
        is_preceded && updates.as_ref().is_some_and(|own| own.declared.descriptor.is_partitioned());
    let mut arrivals = arrivals.as_mut().filter(|_| is_rerouted || may_move(scope, link, event));
    let strength = if event.deletes(link) { LockStrength::Exclusive } else { LockStrength::NoKeyUpdate };
    let (all, erasure) = (vec![true; codec.columns_len()], Recorder::of(&scope.eval));

    let mut moved = MovedEntries::default();
    let mut children = Children::of(scope, link, domicile, Side::Parent, keys)?;
    while let Some(page) = children.next(scope).await? {
        let (rows, numbers): (Vec<Key>, Vec<usize>) = page.into_iter().unzip();
        let locked = txn.lock_many(&rows, Values::All, strength, WaitPolicy::Block).await?;
        txn.require_seen(&rows).await?;
        let mut rekeyed = Rekeyed::default();

        for ((row, number), stored) in rows.iter().zip(numbers).zip(locked) {
            fired.iter().try_for_each(|fired| fired.check_unchanged(row))?;
            let Some(value) = stored.value else { continue };
            let mut old = vec![Datum::Null; all.len()];
            codec.primary().decode(row, &value, &all, &mut old)?;
            let mut new = match &mut updates {
                Some(updates) => Some(updates.follow(&keys[number], &old).await?),
                None => None,
            };

            let mut sources = fired.as_ref().and_then(|fired| fired.sources(scope));
            if let Some(fired) = fired.as_ref().filter(|_| is_preceded) {
                moved.write(txn).await?;
                let (proposed, given) = (new.clone(), sources.clone());
                if !Box::pin(fired.before(scope, &old, new.as_deref_mut(), given)).await? {
                    // The child stays, and must have a parent.
                    changes.followed(link, &old, &old)?;
                    continue;
                }
                fired.check_unchanged(row)?;
                if proposed.zip(new.as_ref()).is_some_and(|(proposed, new)| !differ(&proposed, new)) {
                    sources = fired.sources(scope);
                }
            }

            if let Some((updates, new)) = updates.as_mut().zip(new.as_mut()) {
                let destination = if arrivals.is_some() { updates.moved(new)? } else { None };
                if let Some((to, arrivals)) = destination.zip(arrivals.as_deref_mut()) {
                    if erasure.is_some() {
                        return Err(refuse_move(codec));
                    }
                    let leaving = Move { scope, link, fired: fired.as_ref(), row, old: &old, sources };
                    Box::pin(leaving.run(to, updates, changes, arrivals)).await?;
                    rekeyed.note_gone(row.clone());
                    continue;
                }
                if updates.own.calls_routines() {
                    moved.write(txn).await?;
                    Box::pin(updates.own.complete_hosted(new, &scope.links.catalog, &scope.eval)).await?;
                    fired.iter().try_for_each(|fired| fired.check_unchanged(row))?;
                } else {
                    updates.own.complete(new, &scope.links.catalog, &scope.eval)?;
                }
                if let Some(fired) = fired {
                    Box::pin(fired.check_sources(scope, sources, (codec, new))).await?;
                }
                if let Some(erasure) = &erasure {
                    erasure.updated(txn, codec, (&old[..], &new[..]), Vec::new()).await?;
                }
                codec.mark_move(txn, scope.database_of(codec), &old, (codec, new)).await?;
                codec.update_among(txn, &old, new, &mut moved).await?;
                rekeyed.note(codec, &old, new)?;
                codec.show_written(new, &scope.eval);
                changes.followed(link, &old, new)?;
            } else {
                if let Some(erasure) = &erasure {
                    erasure.deleted(txn, codec, &old).await?;
                }
                codec.delete(txn, &old).await?;
                changes.deleted(&old)?;
            }
            if let Some(fired) = fired {
                if fired.calls_after()? {
                    moved.write(txn).await?;
                }
                Box::pin(fired.after(scope, &old, new.as_deref())).await?;
            }
        }
        rekeyed.lock(txn).await?;
        changes.sift(scope).await?;
        if txn.has_many_proofs() {
            txn.park_proofs().await?;
        }
    }
    moved.write(txn).await
}

/// A child that an action takes out of its partition.
struct Move<'a> {
    scope: &'a Scope,
    link: &'a Link,
    fired: Option<&'a Fired>,
    row: &'a Key,
    old: &'a [Datum],
    sources: Option<SharedRowSources>,
}

impl Scope {
    fn database_of(&self, table: &TableCodec) -> Option<&DatabaseDescriptor> {
        self.links.catalog.database_by_id(table.descriptor().database_id).map(Arc::as_ref)
    }
}

impl Move<'_> {
    /// `to` and `new`: as `Updates::moved` gives them.
    async fn run(
        self,
        (to, mut new): (Arc<TableCodec>, Vec<Datum>),
        updates: &mut Updates<'_>,
        changes: &mut Changes,
        arrivals: &mut Arrivals,
    ) -> SqlResult<()> {
        let Move { scope, link, fired, row, old, sources } = self;
        let (from, txn) = (&link.child.codec, &scope.txn);
        if let Some(fired) = fired {
            if !fired.before_leaving(scope, old).await? {
                return changes.followed(link, old, old);
            }
            fired.check_unchanged(row)?;
        }
        from.delete(txn, old).await?;

        if let Some(fired) = fired
            && !fired.before_arriving(scope, &to, &mut new, sources.clone()).await?
        {
            changes.deleted(old)?;
            return fired.after_move(scope, old, None).await;
        }
        updates.rules_of(&to.table)?.complete(&mut new, &scope.links.catalog, &scope.eval)?;
        if let Some(fired) = fired {
            fired.check_sources(scope, sources, (&to, &new)).await?;
        }
        from.mark_move(txn, scope.database_of(from), old, (&to, &new)).await?;
        to.show_written(&new, &scope.eval);
        changes.followed_to(updates.declared.id, (&from.table, old), (&to.table, &new))?;

        let Some(fired) = fired else { return arrivals.push(txn, to, new).await };
        // The conditions of its own triggers must find the row, and so must the triggers of the next one.
        let is_awaited =
            fired.comes_before_rows() || fired.calls_after()? || !to.descriptor().triggers.is_empty();
        arrivals.push(txn, to.clone(), new.clone()).await?;
        if is_awaited {
            arrivals.write(txn).await?;
        }
        fired.after_move(scope, old, Some((&to.table, &new))).await
    }
}
