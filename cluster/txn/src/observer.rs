//! Looks at a transaction from outside, without keeping it alive.

use crate::{coordinator::Coordinator, state::Phase};
use kv::{
    TxnId,
    key::{self, TableId},
};
use std::{collections::BTreeSet, sync::Weak};

/// A weak handle of a transaction. The default one observes none.
#[derive(Clone, Debug, Default)]
pub struct Observer(pub(crate) Weak<Coordinator>);

/// An open transaction, and the tables in which it has asked for locks.
pub struct Observed {
    pub id: TxnId,
    /// Once writes have been sent to a domicile, all tables that are locked there count as written.
    pub written: BTreeSet<TableId>,
    /// Those that are not among `written`.
    pub locked: BTreeSet<TableId>,
}

impl Observer {
    /// `None` once the transaction has ended.
    pub fn look(&self) -> Option<Observed> {
        let coordinator = self.0.upgrade()?;
        let state = coordinator.state.lock();
        if matches!(state.phase, Phase::Ended) {
            return None;
        }

        let table = |key: &[u8]| key::split_prefix(key).ok().map(|(_, table, ..)| table);
        let mut written: BTreeSet<_> = state.buffer.sample_keys().filter_map(table).collect();
        let mut locked = BTreeSet::new();
        for domicile in state.footprint.domiciles.values() {
            let tables = if domicile.has_intents { &mut written } else { &mut locked };
            tables.extend(domicile.locks.iter().filter_map(|span| table(&span.start)));
        }

        locked.retain(|table| !written.contains(table));
        Some(Observed { id: coordinator.id, written, locked })
    }
}
