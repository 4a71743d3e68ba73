//! What a snapshot was asked and could not answer, because that part of the catalog is not loaded.
//!
//! Look-ups cannot wait. They answer "none" and note the lack, and the owner of the notes throws the result away, loads, and asks again.

use super::mention::Mention;
use crate::error::{SqlError, SqlResult, SqlState};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Single relations that are noted. Whoever lacks more lacks their database.
const SINGLES_MAX: usize = 1_000;
/// A statement that needs more loads than this gets its whole database.
const SINGLE_LOADS_MAX: u32 = 16;
const LOADS_MAX: u32 = 32;

/// A part of the catalog that can be loaded.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lack {
    /// The schemas, types, routines and policy modules of a database.
    Outline(u32),
    /// Everything in a database.
    Database(u32),
    /// The table, sequence or index of this name, or that there is none.
    Relation { database: u32, schema: u32, name: Arc<str> },
    /// The object with this id, or that there is none.
    Object(u32),
    /// All objects with this mention.
    Mention(Mention),
}

/// The lacks of one user of snapshots. Clones share them.
#[derive(Clone, Default)]
pub struct Lacks(Arc<Mutex<Notes>>);

#[derive(Default)]
struct Notes {
    lacks: BTreeSet<Lack>,
    fresh_ids: BTreeSet<u32>,
}

impl Lacks {
    pub(super) fn note(&self, lack: Lack, home: Option<u32>) {
        let Notes { lacks: all, fresh_ids } = &mut *self.0.lock();
        if matches!(&lack, Lack::Object(id) if fresh_ids.contains(id)) {
            return;
        }

        let is_too_many = all.len() >= SINGLES_MAX && !matches!(lack, Lack::Outline(_) | Lack::Database(_));
        all.insert(home.filter(|_| is_too_many).map_or(lack, Lack::Database));
    }

    /// Says that an id has just been given out, so that no stored object has it.
    pub fn exempt(&self, id: u32) {
        self.0.lock().fresh_ids.insert(id);
    }

    /// Notes of their own, for a query that runs beside other statements of its session.
    pub fn apart(&self) -> Lacks {
        Lacks(Arc::new(Mutex::new(Notes {
            lacks: BTreeSet::new(),
            fresh_ids: self.0.lock().fresh_ids.clone(),
        })))
    }

    pub fn pass_to(&self, other: &Lacks) {
        self.take().into_iter().for_each(|lack| other.note(lack, None));
    }

    pub fn is_empty(&self) -> bool {
        self.0.lock().lacks.is_empty()
    }

    pub fn take(&self) -> Vec<Lack> {
        let lacks = &mut self.0.lock().lacks;
        if lacks.is_empty() { Vec::new() } else { std::mem::take(lacks).into_iter().collect() }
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

/// The parts that one statement has found lacking so far.
#[derive(Default)]
pub struct Wanted {
    pub lacks: Lacks,
    parts: Vec<Lack>,
    loads: u32,
}

impl Wanted {
    pub fn parts(&self) -> &[Lack] {
        &self.parts
    }

    /// Takes over the noted lacks, and says whether there were any. The statement works in `database`.
    ///
    /// # Errors
    /// It has asked too often.
    pub fn grow(&mut self, database: u32) -> SqlResult<bool> {
        let lacks = self.lacks.take();
        let Some(first) = lacks.first() else { return Ok(false) };
        self.loads += 1;
        if self.loads > LOADS_MAX {
            return Err(SqlError::internal(format!(
                "the statement still lacks {first:?} after {LOADS_MAX} loads"
            )));
        }

        self.parts.extend(lacks);
        self.parts.extend((self.loads == SINGLE_LOADS_MAX).then_some(Lack::Database(database)));
        Ok(true)
    }

    /// Begins a statement within this one. What is returned can take this one's place again.
    pub fn set_aside(&mut self) -> Wanted {
        Wanted {
            lacks: self.lacks.clone(),
            parts: std::mem::take(&mut self.parts),
            loads: std::mem::take(&mut self.loads),
        }
    }

    /// Begins the next statement.
    pub fn clear(&mut self) {
        self.lacks.take();
        self.parts.clear();
        self.loads = 0;
    }
}
