//! The disk reserve: first an alarm, then writes are refused, by every leaseholder whose range has a replica on the store.
//!
//! The log is kept until every replica has it, and a store whose disk is full is lost for good, so it must never come to
//! that. What is left below the reserve is for what goes on: reads and their leases, the ends of transactions, deletions,
//! and the system domicile.
//!
//! A task of its own asks the stores, off the runtime: their answers wait for a sync. Everybody else reads its last look.

use super::{DISK_RESERVE_BYTES, Inner, quiet};
use crate::seam::{Room, StoreError};
use kv::StoreId;
use std::{
    collections::BTreeMap,
    sync::{Weak, atomic::Ordering},
    time::Duration,
};

/// Time between two looks at free room and backlog.
const EVERY: Duration = Duration::from_millis(250);
/// Looks between two counts of the bytes in use.
const USED_EVERY: u32 = 20;
/// The alarm comes at this many times the reserve.
const ALARM_TIMES: u64 = 2;
/// Writes come back when there is this part more than the reserve, so that they do not come and go.
const BACK_PART: u64 = 8;

/// How a store's disk stands.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DiskLevel {
    #[default]
    Plenty,
    /// Writes go on, and somebody should make room.
    Alarm,
    /// Writes are refused.
    Full,
}

/// A store's disk, for metrics and the registry.
#[derive(Clone, Copy, Debug)]
pub struct DiskStatus {
    pub level: DiskLevel,
    /// What the file system has left.
    pub free_bytes: u64,
    /// Of the state and the log.
    pub used_bytes: u64,
}

fn level(before: DiskLevel, free: u64, reserve: u64) -> DiskLevel {
    let back = if before == DiskLevel::Full { reserve / BACK_PART } else { 0 };
    match free {
        _ if free < reserve.saturating_add(back) => DiskLevel::Full,
        _ if free < reserve.saturating_mul(ALARM_TIMES) => DiskLevel::Alarm,
        _ => DiskLevel::Plenty,
    }
}

/// The reserve for a disk of `total_bytes`, if nobody chose one.
pub fn on_disk_of(total_bytes: u64) -> u64 {
    DISK_RESERVE_BYTES.min(total_bytes / 4)
}

pub(super) async fn run(cell: Weak<Inner>) {
    for look in (0..USED_EVERY).cycle() {
        let Some(inner) = cell.upgrade() else { return };
        let (state, blocking) = (inner.config.state.clone(), inner.config.blocking);
        let (mut room, backlog) = blocking.run(move || (state.room(), state.backlog())).await;

        // Columnar copies go before anybody is alarmed or refused.
        let alarm_bytes = inner.config.disk_reserve_bytes.saturating_mul(ALARM_TIMES);
        if room.as_ref().is_ok_and(|room| room.free_bytes < alarm_bytes) && inner.drop_columnar_copies().await
        {
            let state = inner.config.state.clone();
            room = blocking.run(move || state.room()).await;
        }
        inner.note_room(room);
        *inner.shared.backlog.write() = backlog;

        if look == 0 {
            let (state, log) = (inner.config.state.clone(), inner.config.log.clone());
            let used = blocking.run(move || state.used_bytes() + log.used_bytes()).await;
            inner.disk_used_bytes.store(used, Ordering::Relaxed);
        }

        drop(inner);
        quiet::pause(&cell, EVERY).await;
    }
}

impl Inner {
    /// Whether this store has raised its alarm, or any store refuses writes.
    pub(super) fn is_short_of_room(&self) -> bool {
        self.disk().level != DiskLevel::Plenty || !self.shared.full.read().is_empty()
    }

    /// What the disk takes before writes are refused.
    pub(super) fn room_bytes(&self) -> u64 {
        self.disk().free_bytes.saturating_sub(self.config.disk_reserve_bytes)
    }

    fn note_room(&self, room: Result<Room, StoreError>) {
        let (store, reserve) = (self.config.store_id, self.config.disk_reserve_bytes);
        let free = match room {
            Ok(room) => room.free_bytes,
            Err(e) => {
                tracing::warn!(%store, "the room on the disk is not known: {e}");
                return;
            }
        };
        self.disk_free_bytes.store(free, Ordering::Relaxed);
        let mut shown = self.disk_level.lock();
        let new = level(*shown, free, reserve);
        if new == *shown {
            return;
        }
        let text =
            format!("{store} has {} MiB of disk left, and its reserve is {} MiB", free >> 20, reserve >> 20);
        match new {
            DiskLevel::Full => tracing::error!("writes are refused: {text}"),
            DiskLevel::Alarm => tracing::error!("make room, or writes will be refused: {text}"),
            DiskLevel::Plenty => tracing::info!("there is room again: {text}"),
        }
        *shown = new;
        self.disk_level_changed.notify_one();
        let mut full = self.shared.full.write();
        if new == DiskLevel::Full {
            full.insert(store, text);
        } else {
            full.remove(&store);
        }
    }
    pub(super) fn disk(&self) -> DiskStatus {
        DiskStatus {
            level: *self.disk_level.lock(),
            free_bytes: self.disk_free_bytes.load(Ordering::Relaxed),
            used_bytes: self.disk_used_bytes.load(Ordering::Relaxed),
        }
    }
    /// Takes over which other stores refuse writes.
    pub(super) fn note_full(&self, others: BTreeMap<StoreId, String>) {
        let mut full = self.shared.full.write();
        let mine = full.remove(&self.config.store_id);
        *full = others;
        full.remove(&self.config.store_id);
        full.extend(mine.map(|text| (self.config.store_id, text)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_alarm_comes_first_and_writes_come_back_with_some_room() {
        let mut now = DiskLevel::Plenty;
        let mut at = |free| {
            now = level(now, free, 800);
            now
        };
        assert_eq!(at(1600), DiskLevel::Plenty);
        assert_eq!(at(1599), DiskLevel::Alarm);
        assert_eq!(at(799), DiskLevel::Full);
        assert_eq!(at(850), DiskLevel::Full);
        assert_eq!(at(900), DiskLevel::Alarm);
        assert_eq!(at(u64::MAX), DiskLevel::Plenty);
    }
}
