//! Foreign keys at run time: a statement notes the keys that it changes, and its end checks them and runs the actions.
//!
//! ```text
//! keys        lists of keys, packed
//! compare     which types a foreign key may join, and how their values meet
//! end         one table of a foreign key: where rows with a key lie
//! link        a foreign key with both of its tables, and its errors
//! task        sends work on rows of another region there
//! periods     which parts of their periods the keys of a temporal foreign key find no parent for
//! parents     which keys have no parent
//! changes     what a pass over one table has done to keys
//! turns       which actions run between which AFTER triggers
//! fired       the triggers of a child table during an action
//! rules       what a table asks of a row that an action writes
//! updates     the rows that actions make of children, and their moves to other partitions
//! children    finds, deletes and updates the children of keys
//! regions     the same in all regions
//! verify      decides whether suspect keys violate their constraint
//! detach      decides whether a partition may leave a parent
//! deferred    suspect keys that wait for COMMIT or SET CONSTRAINTS
//! recheck     below SERIALIZABLE, looks at the commit for children of removed parents again
//! statement   the end of a statement: actions breadth first, then checks
//! serve       does the work of a task, in a cell
//! ```
//!
//! Invariant: no committed child lacks its parent. The writer of a child reads that the parent is present, and the remover of a
//! parent reads the span where children would lie. Each writes what the other has read, so serializability lets at most one of
//! them commit. Locks only turn that failure into a wait. The weaker levels prove these two reads, too.

mod keys;
mod compare;
mod end;
mod link;
mod task;
mod periods;
mod parents;
mod changes;
mod turns;
mod fired;
mod rules;
mod updates;
mod children;
mod regions;
mod verify;
mod detach;
mod deferred;
mod recheck;
mod statement;
mod serve;

pub use changes::Changes;
pub use compare::{are_comparable, is_shifted};
pub use deferred::{Deferred, Due};
pub use detach::verify_detach;
pub use link::{Link, Links, Scope};
pub use serve::ForeignKeyTasks;
pub use statement::{
    Acted, Actions, Checks, REQUIRED_TAG_FIRST, Required, check_statement, end_statement, end_transaction,
    run_actions,
};
pub use verify::{count_orphans, verify_rows, verify_table};
