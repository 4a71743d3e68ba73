//! What one pass over a table, a statement's or an action's, has done to the keys of its foreign keys.

use super::end::End;
use super::keys::KeyList;
use super::link::{Link, Links, Scope, Side};
use super::parents::{self, Batch};
use crate::compiled::triggers::Firing;
use crate::compiled::unsettled::Unsettled;
use crate::error::{SqlError, SqlResult};
use catalog::foreign_key::Action;
use catalog::trigger::Operation;
use datum::{Datum, value_format};
use planner::TableRef;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use txn::Hold;

/// Packed bytes of new keys from which on a pass looks for their parents without waiting for its end.
const UNSIFTED_BYTES_MAX: usize = 64 << 10;

/// Keys that violate a constraint if a child has them and no parent.
pub struct Suspects {
    pub link: Arc<Link>,
    pub side: Side,
    pub keys: KeyList,
}

impl Suspects {
    pub fn new(link: &Arc<Link>, side: Side) -> Suspects {
        Suspects { link: link.clone(), side, keys: KeyList::new(link.width()) }
    }

    /// Whether both are of the same side of a constraint between the same two tables.
    pub fn is_beside(&self, other: &Suspects) -> bool {
        let place = |list: &Suspects| (list.link.key.oid, list.link.parent_id(), list.side);
        place(self) == place(other)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Event {
    Delete,
    Update,
}

/// Keys that parents have given up. Under ON UPDATE CASCADE the new key follows each of them.
pub struct Removals {
    pub link: Arc<Link>,
    pub event: Event,
    pub keys: KeyList,
    pub(super) turns: TurnStarts,
}

impl Removals {
    pub(super) fn new(link: Arc<Link>, event: Event) -> Removals {
        Removals { keys: KeyList::new(event.width(&link)), link, event, turns: TurnStarts::default() }
    }

    /// Whether its action writes children.
    pub(super) fn acts(&self) -> bool {
        !matches!(self.event.action(&self.link), Action::NoAction | Action::Restrict)
    }
}

/// The turns of a statement's triggers (`triggers::queue`), each with the position in a list at which its keys begin.
#[derive(Default)]
pub(super) struct TurnStarts(pub Vec<(u64, usize)>);

impl TurnStarts {
    /// Call it before a key is added.
    fn note(&mut self, firing: Option<&Firing>, keys: &KeyList) {
        let last = self.0.last().map_or(0, |(turn, _)| *turn);
        self.0.extend(firing.map(Firing::turn).filter(|turn| *turn != last).map(|turn| (turn, keys.end())));
    }
}

impl Event {
    pub fn action(self, link: &Link) -> Action {
        match self {
            Event::Delete => link.key.on_delete(),
            Event::Update => link.key.on_update(),
        }
    }

    /// The operation that the action performs on children.
    pub fn operation(self, link: &Link) -> Operation {
        if self.deletes(link) { Operation::Delete } else { Operation::Update }
    }

    /// The values of each key of `Removals`.
    pub fn width(self, link: &Link) -> usize {
        link.width() * if self.hands_down(link) { 2 } else { 1 }
    }

    /// Whether children go with their parent.
    pub fn deletes(self, link: &Link) -> bool {
        self == Event::Delete && self.action(link) == Action::Cascade
    }

    /// Whether children get their parent's new key.
    pub fn hands_down(self, link: &Link) -> bool {
        self == Event::Update && self.action(link) == Action::Cascade
    }
}

/// See the module. All rows are laid out as the table's descriptor.
#[derive(Default)]
pub struct Changes {
    /// For each foreign key of the table: the keys that rows have got, and the position up to which they were sifted.
    written: Vec<(Suspects, usize)>,
    /// For each foreign key that refers to the table, and each event.
    removed: Vec<Removals>,
    /// What a client's statement leaves to the checks of deferrable unique constraints. Its end takes it out first.
    pub unsettled: Unsettled,
    /// Present in a pass over a partitioned table. The lists above are then those of one partition.
    partitions: Option<Box<Partitions>>,
    /// How many rows of each partition were written, by its id.
    pub partition_rows: BTreeMap<u32, u64>,
    /// Present in a client's statement that may fire triggers, and in its actions.
    pub firing: Option<Arc<Firing>>,
}

struct Partitions {
    links: Arc<Links>,
    keeps_foreign_keys: bool,
    current_id: u32,
    /// The lists of the others that have foreign keys.
    parked: BTreeMap<u32, Changes>,
    /// The keys of rows that have moved within a parent, by the OID of the foreign key.
    moved: BTreeMap<u32, Removals>,
}

impl Partitions {
    /// The list for rows that move within the table `named_id`, to or above which the link's key must refer.
    fn moved_within(&mut self, link: &Arc<Link>, named_id: u32) -> SqlResult<&mut Removals> {
        let entry = match self.moved.entry(link.key.oid) {
            Entry::Occupied(entry) => return Ok(entry.into_mut()),
            Entry::Vacant(entry) => entry,
        };

        let (within, referenced_id) = (self.links.through(link, named_id)?, link.key.parent_id);
        let named = within.parent.codec.descriptor();
        if referenced_id == named_id || named.referenced_above().contains(&referenced_id) {
            return Ok(entry.insert(Removals::new(within, Event::Update)));
        }

        let referenced = self.links.through(link, referenced_id)?;
        let (ancestor, root) = (referenced.parent.name(), &named.name);
        let text = "cannot move tuple across partitions when a non-root ancestor of the source partition is directly \
                    referenced in a foreign key";
        Err(SqlError::unsupported(text)
            .with_detail(format!(
                "A foreign key points to ancestor \"{ancestor}\" but not the root ancestor \"{root}\"."
            ))
            .with_hint(format!("Consider defining the foreign key on table \"{root}\".")))
    }
}

impl Changes {
    /// # Errors
    /// A descriptor is malformed.
    pub fn of(links: &Links, table: &TableRef) -> SqlResult<Changes> {
        let mut changes = Changes::default();
        for key in table.descriptor.enforced_foreign_keys() {
            changes
                .written
                .extend(links.get(table.id, key.oid)?.map(|link| (Suspects::new(&link, Side::Child), 0)));
        }

        for link in links.referring_to(table)? {
            for event in [Event::Delete, Event::Update] {
                changes.removed.push(Removals::new(link.clone(), event));
            }
        }
        Ok(changes)
    }

    /// As `of`, without the foreign keys that are disabled for the table.
    ///
    /// # Errors
    /// A descriptor is malformed.
    pub fn of_enabled(links: &Links, table: &TableRef) -> SqlResult<Changes> {
        let is_enabled = |link: &Link| !table.descriptor.disabled_foreign_keys.contains(&link.key.oid);
        let mut changes = Changes::of(links, table)?;
        changes.written.retain(|(suspects, _)| is_enabled(&suspects.link));
        changes.removed.retain(|removals| is_enabled(&removals.link));
        Ok(changes)
    }

    /// Makes a pass over partitions keep no foreign key.
    pub fn ignore_foreign_keys(&mut self) {
        self.partitions.iter_mut().for_each(|all| all.keeps_foreign_keys = false);
    }

    /// For a pass over several partitions. `turn_to` says whose rows come next.
    pub fn of_partitions(links: &Arc<Links>) -> Changes {
        let partitions = Partitions {
            links: links.clone(),
            keeps_foreign_keys: true,
            current_id: 0,
            parked: BTreeMap::new(),
            moved: BTreeMap::new(),
        };
        Changes { partitions: Some(Box::new(partitions)), ..Changes::default() }
    }

    /// # Errors
    /// A descriptor is malformed.
    pub fn turn_to(&mut self, partition: &TableRef) -> SqlResult<()> {
        let Some(all) = self.partitions.as_mut().filter(|all| all.current_id != partition.id) else {
            return Ok(());
        };
        let mut lists = match all.parked.remove(&partition.id) {
            Some(lists) => lists,
            None if all.keeps_foreign_keys && partition.descriptor.has_references() => {
                Changes::of_enabled(&all.links, partition)?
            }
            None => Changes::default(),
        };
        std::mem::swap(&mut self.written, &mut lists.written);
        std::mem::swap(&mut self.removed, &mut lists.removed);

        let previous = std::mem::replace(&mut all.current_id, partition.id);
        if !lists.written.is_empty() || !lists.removed.is_empty() {
            all.parked.insert(previous, lists);
        }
        Ok(())
    }

    /// Counts rows of the partition at hand.
    pub fn count_rows(&mut self, rows: u64) {
        if let Some(all) = &self.partitions {
            *self.partition_rows.entry(all.current_id).or_default() += rows;
        }
    }

    fn join_partitions(&mut self) {
        let Some(all) = self.partitions.take() else { return };
        let Partitions { parked, moved, .. } = *all;
        parked.into_values().for_each(|lists| self.absorb(lists));
        self.removed.extend(moved.into_values());
    }

    /// # Errors
    /// 54000: too many keys wait.
    pub fn inserted(&mut self, row: &[Datum]) -> SqlResult<()> {
        self.note_written(row, |_| true)
    }

    /// # Errors
    /// As `inserted`.
    pub fn deleted(&mut self, row: &[Datum]) -> SqlResult<()> {
        for Removals { link, event, keys, turns } in &mut self.removed {
            if *event == Event::Delete && !link.parent.key_of(row).any(Datum::is_null) {
                turns.note(self.firing.as_deref(), keys);
                keys.push(link.parent.key_of(row))?;
            }
        }
        Ok(())
    }

    /// Notes that an update of the table `named_id` moves a row from the partition at hand to another. As in PostgreSQL, a foreign
    /// key that refers to the partition sees a deletion, and one that refers to a table above it sees an update.
    ///
    /// # Errors
    /// 0A000: a foreign key refers to a table between the two. As `inserted`.
    pub fn moved_away(
        &mut self,
        named_id: u32,
        old: &[Datum],
        (to, new): (&TableRef, &[Datum]),
    ) -> SqlResult<()> {
        let all =
            self.partitions.as_mut().ok_or_else(|| SqlError::internal("a row moves within no table"))?;
        for Removals { link, event, keys, turns } in &mut self.removed {
            if *event == Event::Update || link.parent.key_of(old).any(Datum::is_null) {
                continue;
            }
            if link.key.parent_id == link.parent_id() {
                turns.note(self.firing.as_deref(), keys);
                keys.push(link.parent.key_of(old))?;
                continue;
            }

            let links = all.links.clone();
            let moved = all.moved_within(link, named_id)?;
            let arrived = links.through(link, to.id)?;
            let handed_down = arrived.parent.key_of(new).filter(|_| Event::Update.hands_down(link));
            moved.turns.note(self.firing.as_deref(), &moved.keys);
            moved.keys.push(link.parent.key_of(old).chain(handed_down))?;
        }
        Ok(())
    }

    /// # Errors
    /// As `inserted`.
    pub fn updated(&mut self, old: &[Datum], new: &[Datum]) -> SqlResult<()> {
        for Removals { link, event, keys, turns } in &mut self.removed {
            let parent = &link.parent;
            if *event == Event::Update && !parent.key_of(old).any(Datum::is_null) && differs(parent, old, new)
            {
                let handed_down = parent.key_of(new).filter(|_| event.hands_down(link));
                turns.note(self.firing.as_deref(), keys);
                keys.push(parent.key_of(old).chain(handed_down))?;
            }
        }

        // A validation goes region by region, and would miss an orphan that moves meanwhile.
        let moves =
            |link: &Link| link.child.index().region().is_some_and(|at| old[at].label() != new[at].label());
        self.note_written(new, |link| differs(&link.child, old, new) || link.key.not_valid && moves(link))
    }

    /// As `updated`, for a row that an action of `cause` has written. It needs a parent also if its key is as it was: the default
    /// may be the old key, or the new key may round to it.
    pub(super) fn followed(&mut self, cause: &Link, old: &[Datum], new: &[Datum]) -> SqlResult<()> {
        self.updated(old, new)?;
        self.note_written(new, |link| link.key.oid == cause.key.oid && !differs(&link.child, old, new))
    }

    /// Notes that an action on the table `named_id` has moved a row from the partition at hand, which stays at hand.
    pub(super) fn followed_to(
        &mut self,
        named_id: u32,
        (from, old): (&TableRef, &[Datum]),
        (to, new): (&TableRef, &[Datum]),
    ) -> SqlResult<()> {
        self.moved_away(named_id, old, (to, new))?;
        self.turn_to(to)?;
        self.inserted(new)?;
        self.turn_to(from)
    }

    fn note_written(&mut self, row: &[Datum], concerns: impl Fn(&Link) -> bool) -> SqlResult<()> {
        for (Suspects { link, keys, .. }, _) in &mut self.written {
            if link.needs_parent(link.child.key_of(row)) && concerns(link) {
                keys.push(link.child.key_of(row))?;
            }
        }
        Ok(())
    }

    /// Forgets the keys that have a parent once there are many, so that a long pass needs little memory. Should the transaction
    /// remove such a parent later, it finds the child.
    ///
    /// # Errors
    /// As reads of the transaction.
    pub async fn sift(&mut self, scope: &Scope) -> SqlResult<()> {
        if let Some(all) = &mut self.partitions {
            for lists in all.parked.values_mut() {
                Box::pin(lists.sift_from(scope, UNSIFTED_BYTES_MAX)).await?;
            }
        }
        self.sift_from(scope, UNSIFTED_BYTES_MAX).await
    }

    /// Sifts the lists that have grown by `bytes_min` or more.
    pub(super) async fn sift_from(&mut self, scope: &Scope, bytes_min: usize) -> SqlResult<()> {
        for (Suspects { link, keys, .. }, sifted) in &mut self.written {
            if keys.end() - *sifted < bytes_min {
                continue;
            }
            link.check_time_zone(&scope.eval)?;
            let unsifted = keys.since(*sifted);
            keys.truncate(*sifted);

            let mut batches = unsifted.batches();
            while let Some(batch) = batches.unpack()? {
                let mut batch = [Batch::new(link, Side::Child, batch)];
                Box::pin(parents::retain_missing(scope, &mut batch, Hold::Lock)).await?;
                batch[0].keys.iter().try_for_each(|key| keys.push(key))?;
            }
            batches.tickets.into_iter().for_each(|ticket| keys.push_ticket(ticket));
            *sifted = keys.end();
        }
        Ok(())
    }

    /// Adds what another step of the same statement has done. No further row may be noted afterwards.
    pub fn absorb(&mut self, mut other: Changes) {
        other.join_partitions();
        let Changes { written, removed, mut unsettled, partition_rows, firing, .. } = other;
        self.firing = self.firing.take().or(firing);
        partition_rows.into_iter().for_each(|(id, rows)| *self.partition_rows.entry(id).or_default() += rows);
        self.written.extend(written);
        self.removed.extend(removed);
        self.unsettled.absorb(unsettled.take());
    }

    /// Whether no key has changed.
    pub fn is_empty(&self) -> bool {
        self.written.iter().all(|(suspects, _)| suspects.keys.is_empty())
            && self.removed.iter().all(|removals| removals.keys.is_empty())
            && self.partitions.iter().flat_map(|all| all.parked.values()).all(Changes::is_empty)
            && self.partitions.iter().all(|all| all.moved.is_empty())
    }

    /// Whether AFTER triggers wait for the end of the statement.
    pub fn has_queued(&self) -> bool {
        self.firing.as_ref().is_some_and(|firing| firing.has_queued())
    }

    /// Whether an action that follows from them may reach a table with triggers.
    pub fn may_act_on_triggers(&self, links: &Links) -> bool {
        let acts = |list: &Removals| {
            !list.keys.is_empty() && list.acts() && links.reaches_triggers(&list.link.child.codec.table)
        };
        self.removed.iter().any(acts)
            || self.partitions.as_ref().is_some_and(|all| {
                all.moved.values().any(acts)
                    || all.parked.values().any(|lists| lists.may_act_on_triggers(links))
            })
    }

    /// All its lists, in an order that depends only on the descriptors.
    pub(super) fn lists(&mut self) -> impl Iterator<Item = &mut KeyList> {
        let written = self.written.iter_mut().map(|(suspects, _)| &mut suspects.keys);
        written.chain(self.removed.iter_mut().map(|removals| &mut removals.keys))
    }

    /// What there is to check, and what to act on.
    pub(super) fn into_work(mut self) -> (Vec<Suspects>, Vec<Removals>) {
        self.join_partitions();
        // A partitioned child has no rows, and each of its partitions has a list.
        self.removed.retain(|r| !r.keys.is_empty() && !r.link.child.codec.descriptor().is_partitioned());
        let suspects = self.written.into_iter().map(|(suspects, _)| suspects);
        (suspects.filter(|suspects| !suspects.keys.is_empty()).collect(), self.removed)
    }
}

/// Whether the key is stored differently. As in PostgreSQL, a change from 1.0 to 1.00 cascades.
fn differs(end: &End, old: &[Datum], new: &[Datum]) -> bool {
    let stored = |row| {
        let mut out = Vec::new();
        end.key_of(row).for_each(|value| value_format::encode(&mut out, value));
        out
    };
    stored(old) != stored(new)
}
