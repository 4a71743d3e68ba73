//! The children of keys in one domicile: whether there is one, and the actions that delete or update them page by page.

use super::changes::{Changes, Event};
use super::compare;
use super::end::Search;
use super::keys::KeyValues;
use super::link::{Link, Scope, Side};
use super::rules::RowRules;
use crate::compiled::row_locks::Rekeyed;
use crate::compiled::write::MovedEntries;
use crate::error::SqlResult;
use catalog::foreign_key::Action;
use datum::Datum;
use kv::mvcc::LockStrength;
use kv::request::WaitPolicy;
use kv::{DomicileId, Key};
use std::collections::HashMap;
use txn::Values;

/// A search that gives exactly the children of some keys.
struct Children<'l> {
    link: &'l Link,
    search: Search<'l>,
    /// The number of each key, by its identity.
    numbers: HashMap<Vec<u8>, usize>,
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
        let numbers = keys.iter().enumerate().map(|(n, key)| (link.identity(side, key), n)).collect();
        Ok(Children { link, search, numbers })
    }

    /// The next children, perhaps none: the entry of each in the primary index, and the number of its key.
    async fn next(&mut self, scope: &Scope) -> SqlResult<Option<Vec<(Key, usize)>>> {
        let Some(rows) = self.search.next(&scope.txn.for_search()).await? else { return Ok(None) };
        let number = |key: &KeyValues| self.numbers.get(&self.link.identity(Side::Child, key)).copied();
        Ok(Some(rows.into_iter().filter_map(|found| Some((found.row, number(&found.key)?))).collect()))
    }
}

/// The number of a key that a child in this domicile has.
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
    let mut children = Children::of(scope, link, domicile, side, keys)?;
    while let Some(page) = children.next(scope).await? {
        if let Some(first) = page.iter().map(|(_, number)| *number).min() {
            return Ok(Some(first));
        }
    }
    Ok(None)
}

/// Runs CASCADE, SET NULL or SET DEFAULT on the children in one domicile. `keys`: a batch of `Removals`. What that does to
/// other keys is noted in `changes`, which are of the child table.
///
/// # Errors
/// A changed child violates a constraint of its table; as reads and writes of the transaction.
pub async fn act_in(
    scope: &Scope,
    link: &Link,
    domicile: DomicileId,
    event: Event,
    keys: &[KeyValues],
    changes: &mut Changes,
) -> SqlResult<()> {
    let (codec, txn) = (&link.child.codec, &scope.txn);
    let deletes = event == Event::Delete && event.action(link) == Action::Cascade;
    let rules = if deletes { None } else { Some(RowRules::of(codec)?) };
    let strength = if deletes { LockStrength::Exclusive } else { LockStrength::NoKeyUpdate };
    let all = vec![true; codec.columns_len()];

    let mut moved = MovedEntries::default();
    let mut children = Children::of(scope, link, domicile, Side::Parent, keys)?;
    while let Some(page) = children.next(scope).await? {
        let (rows, numbers): (Vec<Key>, Vec<usize>) = page.into_iter().unzip();
        let locked = txn.lock_many(&rows, Values::All, strength, WaitPolicy::Block).await?;
        txn.require_seen(&rows).await?;
        let mut rekeyed = Rekeyed::default();

        for ((row, number), stored) in rows.iter().zip(numbers).zip(locked) {
            let Some(value) = stored.value else { continue };
            let mut old = vec![Datum::Null; all.len()];
            codec.primary().decode(row, &value, &all, &mut old)?;

            if let Some(rules) = &rules {
                let new = follow(scope, link, event, rules, &keys[number], &old)?;
                codec.update_among(txn, &old, &new, &mut moved).await?;
                rekeyed.note(codec, &old, &new)?;
                codec.show_written(&new, &scope.eval);
                changes.followed(link, &old, &new)?;
            } else {
                codec.delete(txn, &old).await?;
                changes.deleted(&old)?;
            }
        }
        rekeyed.lock(txn).await?;
        changes.sift(scope).await?;
    }
    moved.write(txn).await
}

/// The row that an action makes of a child.
fn follow(
    scope: &Scope,
    link: &Link,
    event: Event,
    rules: &RowRules<'_>,
    key: &[Datum],
    old: &[Datum],
) -> SqlResult<Vec<Datum>> {
    let listed = &link.key.delete_set_column_ids;
    let mut new = old.to_vec();
    for (n, (&at, &ty)) in link.child.positions.iter().zip(&link.child.types).enumerate() {
        if event == Event::Delete && !listed.is_empty() && !listed.contains(&link.key.column_ids[n]) {
            continue;
        }
        new[at] = if event.hands_down(link) {
            let value = compare::cast(&key[link.width() + n], link.parent.types[n].id, ty.id)?;
            datum::cast::coerce_typmod(value, ty, false)?
        } else if event.action(link) == Action::SetDefault {
            rules.default_of(at, &scope.eval)?
        } else {
            Datum::Null
        };
        rules.check_domain(at, &new[at], &scope.eval)?;
    }

    rules.complete(&mut new, &scope.links.catalog, &scope.eval)?;
    Ok(new)
}
