//! LISTEN and NOTIFY over all routers. Rows carry the notifications, and the relay only wakes their readers.
//!
//! ```text
//! lane      where notifications lie, and their stored form
//! pending   what a transaction has asked for so far
//! inbox     what waits for one listening session
//! hub       who listens at this router, and what its sessions have committed
//! listening the channels of one session
//! ```
//! A notification commits with its transaction, so it exists once or not at all, whatever becomes of a router. A reader knows for each
//! lane up to which timestamp it has read. Its read keeps later commits above that, so it misses none and doubles none.
//!
//! See docs/internals/transactions.md.

pub(crate) mod lane;
pub(crate) mod pending;
pub(crate) mod inbox;
pub(crate) mod hub;
pub(crate) mod listening;
