//! Writes a slot's row together with its protected timestamp, so that neither outlives the other.
//!
//! Confirmations change only the row. The protected timestamp follows in steps, which is safe because it only stays behind.

use catalog::DatabaseDescriptor;
use catalog::slot::Slot;
use kv::Timestamp;
use prost::Message;
use schema::claim::{decode, read_row};
use tables::error::SqlResult;
use txn::history::Hold;
use txn::{Db, Transaction};

/// A protected timestamp moves when it is this far behind its slot.
const STEP_NS: u64 = 30_000_000_000;
/// It lasts this much longer than the slot's retention, to make up for being behind.
const MARGIN_NS: u64 = 20 * STEP_NS;

pub fn hold_owner(name: &str) -> String {
    format!("replication slot {name}")
}

/// The protected timestamp that a slot needs, given the one that it has.
pub fn wanted_hold(
    slot: &Slot,
    database: &DatabaseDescriptor,
    held: Option<&Hold>,
    now: Timestamp,
) -> Option<Hold> {
    if slot.loss(now).is_some() {
        return None;
    }

    // A domicile that has left the database may still have changes that the slot needs.
    let mut domicile_ids: Vec<u32> = database.domiciles().into_iter().map(|id| id.0).collect();
    domicile_ids.extend(held.iter().flat_map(|hold| &hold.domicile_ids));
    domicile_ids.sort_unstable();
    domicile_ids.dedup();

    let near = held.map(|hold| hold.at).filter(|at| at.add_ns(STEP_NS) > slot.needed_from);
    Some(Hold {
        owner: hold_owner(&slot.name),
        domicile_ids,
        at: near.unwrap_or(slot.needed_from),
        age_max_ns: slot.retention_ns + MARGIN_NS,
    })
}

pub async fn read(db: &Db, name: &str) -> SqlResult<Option<Slot>> {
    read_row(db, Slot::key_of(name)).await
}

/// The rows under one slot name.
#[derive(Clone, Default)]
pub struct Stored {
    pub slot: Option<Slot>,
    pub hold: Option<Hold>,
}

/// Changes both rows in one transaction. `change` may be called several times.
pub async fn update(
    db: &Db,
    name: &str,
    change: &(dyn Fn(&mut Stored) -> SqlResult<()> + Sync),
) -> SqlResult<()> {
    let work = |txn: Transaction| async move { update_in(&txn, name, change).await };
    db.transact(Default::default(), work).await
}

async fn update_in(
    txn: &Transaction,
    name: &str,
    change: &(dyn Fn(&mut Stored) -> SqlResult<()> + Sync),
) -> SqlResult<()> {
    let keys = [Hold::key_of(&hold_owner(name)), Slot::key_of(name)];
    let old = txn.get_many(&keys).await?;
    let mut stored = Stored {
        hold: old[0].as_deref().map(decode).transpose()?,
        slot: old[1].as_deref().map(decode).transpose()?,
    };
    change(&mut stored)?;

    let new = [stored.hold.map(|hold| hold.encode_to_vec()), stored.slot.map(|slot| slot.encode_to_vec())];
    for ((key, old), new) in keys.into_iter().zip(old).zip(new) {
        if old.as_deref() == new.as_deref() {
            continue;
        }
        match new {
            Some(value) => txn.put(key, value).await?,
            None => txn.delete(key).await?,
        }
    }
    Ok(())
}

/// Removes a slot whoever has claimed it, but no later slot of the same name.
pub async fn discard(db: &Db, slot: &Slot) -> SqlResult<()> {
    let discard = |stored: &mut Stored| {
        if stored.slot.as_ref().is_some_and(|row| row.created == slot.created) {
            *stored = Stored::default();
        }
        Ok(())
    };
    update(db, &slot.name, &discard).await
}

#[cfg(test)]
mod tests {
    use super::*;

    fn time(steps: u64) -> Timestamp {
        Timestamp::new(steps * STEP_NS, 0)
    }

    fn slot(needed_from: Timestamp) -> Slot {
        Slot { needed_from, retention_ns: 100 * STEP_NS, ..Default::default() }
    }

    fn database(domicile_id: u32) -> DatabaseDescriptor {
        DatabaseDescriptor { domicile_id, ..Default::default() }
    }

    #[test]
    fn a_protected_timestamp_follows_its_slot_in_steps_and_outlasts_it() {
        let first = wanted_hold(&slot(time(1)), &database(16), None, time(1)).unwrap();
        let after =
            |needed_from| wanted_hold(&slot(needed_from), &database(16), Some(&first), time(2)).unwrap();
        assert_eq!(after(time(2).prev()), first);
        assert_eq!(after(time(2)).at, time(2));
        assert!(slot(time(2)).loss(first.expiry()).is_some());
    }

    #[test]
    fn a_protected_timestamp_covers_new_and_former_domiciles() {
        let first = wanted_hold(&slot(time(1)), &database(17), None, time(1));
        let second = wanted_hold(&slot(time(1)), &database(16), first.as_ref(), time(1)).unwrap();
        assert_eq!(second.domicile_ids, [16, 17]);
    }

    #[test]
    fn a_lost_slot_protects_nothing() {
        assert_eq!(wanted_hold(&slot(time(1)), &database(16), None, time(102)), None);
    }
}
