//! The stack of routines that run in a session.

use crate::session::cursors::portal_view::PortalView;
use crate::session::execution::attempt::Attempt;
use crate::session::explaining::auto_explain::Watch;
use crate::session::plans::prepared::Suspended;
use crate::wire::Wire;
use datum::Datum;
use datum::record::RowType;
use planner::Plan;
use planner::explain::Profile;
use planner::parse::ddl::IsolationLevel;
use planner::routine::Machine;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use tables::SessionCatalog;
use tables::snapshot::Wanted;
use txn::{AsideSnapshot, Transaction};

#[derive(Default)]
pub struct Frames {
    /// The innermost last.
    pub(super) stack: Vec<Frame>,
    /// Present from the first routine or checkpoint of the client's statement on.
    pub(super) history: Option<Box<History>>,
    /// Outputs for nested statements that are not in use.
    pub(super) outputs: Vec<Wire>,
    /// Numbers the cursors without a name.
    pub(super) cursors: u64,
}

/// One run of a routine.
pub(super) struct Frame {
    /// Absent during its step.
    pub machine: Option<Box<dyn Machine>>,
    pub manner: Manner,
    /// The positions of its machine's checkpoints among the transaction's savepoints.
    pub checkpoints: Vec<usize>,
    pub loops: Vec<Loop>,
    /// The CALL or DO that it runs may end the transaction.
    pub lends_commit: bool,
    /// It reads all rows of a statement in a block with handlers, as RETURN QUERY does.
    pub keeps_partial_rows: bool,
    pub outer: Outer,
}

/// How a routine has been called.
#[derive(Clone, Default)]
pub(super) struct Manner {
    /// It is declared STABLE or IMMUTABLE.
    pub is_stable: bool,
    pub is_trigger: bool,
    pub may_commit: bool,
    /// Of the statement that has called it, and is not complete.
    pub caller_plan: Option<Arc<Plan>>,
    /// The handle with which that statement reads.
    pub caller_reading: Option<Transaction>,
    /// The columns of the row that a CALL of it gives.
    pub outputs: Option<Arc<RowType>>,
}

/// What a session has only once, as the caller has left it.
pub(super) struct Outer {
    pub catalog: Arc<SessionCatalog>,
    pub wanted: Wanted,
    pub is_repeatable: bool,
    pub watch: Option<Box<Watch>>,
    pub profile: Weak<Profile>,
    pub opening: Option<PortalView>,
    pub locks_first: bool,
    pub snapshot: Option<AsideSnapshot>,
    /// How many routines had settings of their own.
    pub settings_depth: usize,
    /// `History::endings`.
    pub endings: u64,
}

/// The query of a FOR loop.
pub(super) struct Loop {
    pub name: Arc<str>,
    /// How many checkpoints its machine had before.
    pub checkpoints: usize,
    pub columns: Arc<RowType>,
    pub rows: Remaining,
}

/// The rows of a nested statement that have not been taken.
#[derive(Default)]
pub(super) struct Remaining {
    pub at_hand: std::vec::IntoIter<Vec<Datum>>,
    pub source: Option<Box<Suspended>>,
}

/// What routines have done during one attempt at the client's statement.
#[derive(Default)]
pub(super) struct History {
    /// How often a procedure has ended its transaction, or has tried to.
    pub endings: u64,
    /// Counts what no checkpoint undoes: cursors that were moved, and statements that were prepared.
    pub lasting: u64,
    /// Some of that concerns what was there before, so the client's statement cannot run again.
    pub is_final: bool,
    pub opened_cursors: BTreeSet<Arc<str>>,
    pub has_changed_schema: bool,
    /// Nested statements that have written rows.
    pub writes: u64,
    /// Some have left their unique keys unchecked.
    pub has_open_conditions: bool,
    /// The catalog by which such a statement went, by the id of its table.
    pub writers: BTreeMap<u32, Arc<SessionCatalog>>,
    pub resumption: Option<Arc<Resumption>>,
}

/// The procedures that ran at the last COMMIT or ROLLBACK, the outermost first. Another attempt goes on from there.
pub(super) struct Resumption {
    pub machines: Vec<(Box<dyn Machine>, Manner)>,
    /// The level and READ ONLY that AND CHAIN passes on.
    pub chained: Option<(IsolationLevel, bool)>,
    pub attempt: Attempt,
}

impl Frames {
    /// Whether a routine runs.
    pub fn is_nested(&self) -> bool {
        !self.stack.is_empty()
    }

    /// Whether the running statement, or one around it, has a text that a routine has computed.
    pub fn run_computed_text(&self) -> bool {
        self.stack.iter().flat_map(|frame| &frame.machine).any(|machine| machine.runs_computed_text())
    }

    pub fn depth(&self) -> usize {
        self.stack.len()
    }

    /// Whether the client's statement must end by `end_attempt` or `abandon_routines`.
    pub fn are_used(&self) -> bool {
        self.history.is_some()
    }

    /// Whether the routines of the client's statement have done nothing that forbids another attempt from its beginning.
    pub fn can_be_undone(&self) -> bool {
        self.history.as_ref().is_none_or(|history| !history.is_final && history.endings == 0)
    }

    /// Whether a procedure has ended a transaction, so that another attempt would go on from there.
    pub fn have_committed(&self) -> bool {
        self.history.as_ref().is_some_and(|history| history.resumption.is_some())
    }

    /// Keeps the enclosing statements from running again by themselves. Only a resumption takes the lock again.
    pub fn note_released_lock(&mut self) {
        self.history().lasting += 1;
    }

    pub(super) fn history(&mut self) -> &mut History {
        self.history.get_or_insert_default()
    }

    pub(super) fn innermost(&mut self) -> &mut Frame {
        self.stack.last_mut().expect("only a running routine asks for something")
    }

    pub(super) fn has_handlers(&self) -> bool {
        self.stack.iter().any(|frame| !frame.checkpoints.is_empty())
    }

    /// The lines of CONTEXT of each machine that waits, the innermost first.
    pub(super) fn context(&self) -> Vec<String> {
        self.stack.iter().rev().filter_map(|frame| Some(frame.machine.as_ref()?.context())).collect()
    }

    /// The handle whose view a statement of a STABLE routine shares. That view would lack the entries of a newer index.
    pub fn shared_reading(&self) -> Option<&Transaction> {
        let manner = &self.stack.last()?.manner;
        let is_usable =
            manner.is_stable && self.history.as_ref().is_none_or(|history| !history.has_changed_schema);
        manner.caller_reading.as_ref().filter(|_| is_usable)
    }

    /// The catalog of the nested statement that has left a table's unique keys unchecked.
    pub fn writer_of(&self, table_id: u32) -> Option<Arc<SessionCatalog>> {
        self.history.as_ref()?.writers.get(&table_id).cloned()
    }
}
