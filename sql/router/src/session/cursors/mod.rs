//! SQL cursors, and the snapshot that an open cursor or portal reads.

pub(super) mod cursor;
pub(super) mod position;
pub(super) mod portal_view;
pub(super) mod current_of;
pub(super) mod in_use;
pub(super) mod own_changes;
