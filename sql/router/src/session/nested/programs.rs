//! The parsed bodies that a session keeps. Each holds the plans of its statements.

use catalog::routine::Language;
use planner::callee::Callee;
use planner::routine::{Definition, Program, Trigger};
use std::collections::HashMap;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult};

/// Of one session, and the bytes of their bodies. With more, all are forgotten.
const PROGRAMS_MAX: usize = 512;
const BODY_BYTES_MAX: usize = 2 << 20;

#[derive(Default)]
pub struct Programs {
    by_routine: HashMap<u32, Vec<Kept>>,
    count: usize,
    body_bytes: usize,
}

struct Kept {
    callee: Arc<Callee>,
    /// The id of the table and the name of the trigger that it serves.
    trigger: Option<(u32, Arc<str>)>,
    program: Arc<dyn Program>,
}

/// A version does not tell two replacements within one transaction apart.
fn is_same(a: &Callee, b: &Callee) -> bool {
    let (own, other) = (&a.routine.descriptor, &b.routine.descriptor);
    (Arc::ptr_eq(own, other) || own == other) && a.binds_like(b) && a.result == b.result
}

impl Programs {
    pub(super) fn find(&self, callee: &Callee, trigger: Option<&Trigger>) -> Option<Arc<dyn Program>> {
        let trigger = trigger.map(|trigger| (trigger.table_id, &trigger.name));
        let fits = |kept: &&Kept| {
            kept.trigger.as_ref().map(|(id, name)| (*id, name)) == trigger && is_same(&kept.callee, callee)
        };
        Some(self.by_routine.get(&callee.routine.id)?.iter().find(fits)?.program.clone())
    }

    pub(super) fn keep(
        &mut self,
        callee: &Arc<Callee>,
        trigger: Option<&Trigger>,
        program: Arc<dyn Program>,
    ) {
        if self.count >= PROGRAMS_MAX || self.body_bytes > BODY_BYTES_MAX {
            self.clear();
        }
        self.count += 1;
        self.body_bytes += callee.descriptor().body.len();

        let trigger = trigger.map(|trigger| (trigger.table_id, trigger.name.clone()));
        let all = self.by_routine.entry(callee.routine.id).or_default();
        all.retain(|kept| kept.callee.routine.version >= callee.routine.version);
        all.push(Kept { callee: callee.clone(), trigger, program });
    }

    pub fn clear(&mut self) {
        *self = Programs::default();
    }
}

/// # Errors
/// Its language has no machine.
pub(super) fn definition(callee: &Callee, catalog: &SessionCatalog) -> SqlResult<Definition> {
    match callee.descriptor().language() {
        Language::Sql | Language::Plpgsql => {
            Ok(Definition::of(callee, catalog.routine_signature(&callee.routine)))
        }
        other => Err(SqlError::internal(format!("a session runs no routine in language {}", other.name()))),
    }
}
