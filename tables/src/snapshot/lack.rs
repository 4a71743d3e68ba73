//! What a snapshot was asked and could not answer, because that part of the catalog is not loaded.
//!
//! Look-ups cannot wait. They answer "none" and note the lack, and the owner of the notes throws the result away, loads, and asks again.

use crate::error::{SqlError, SqlResult, SqlState};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Single relations that are noted. Whoever lacks more lacks their database.
const SINGLES_MAX: usize = 1_000;

/// A part of the catalog that can be loaded.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lack {
    /// The schemas, types and policy modules of a database.
    Outline(u32),
    /// Everything in a database.
    Database(u32),
    /// The table, sequence or index of this name, or that there is none.
    Relation { database: u32, schema: u32, name: Arc<str> },
    /// The object with this id, or that there is none.
    Object(u32),
}

/// The lacks of one user of snapshots. Clones share them.
#[derive(Clone, Default)]
pub struct Lacks(Arc<Mutex<BTreeSet<Lack>>>);

impl Lacks {
    pub(super) fn note(&self, lack: Lack, home: Option<u32>) {
        let mut all = self.0.lock();
        let is_too_many = all.len() >= SINGLES_MAX && matches!(lack, Lack::Relation { .. } | Lack::Object(_));
        all.insert(home.filter(|_| is_too_many).map_or(lack, Lack::Database));
    }

    pub fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }

    pub fn take(&self) -> Vec<Lack> {
        std::mem::take(&mut *self.0.lock()).into_iter().collect()
    }

    /// Call it before a result takes effect.
    ///
    /// # Errors
    /// 40001: a look-up went unanswered.
    pub fn check(&self) -> SqlResult<()> {
        if self.is_empty() {
            return Ok(());
        }
        let text = "the statement needs a part of the catalog that this router had not loaded";
        Err(SqlError::new(SqlState::SERIALIZATION_FAILURE, text).with_hint("Run the transaction again."))
    }
}
