//! Keeps the permits of operators in one row of the system domicile. `proto::permits` has its rules.
//!
//! Older releases never read the row, so it needs no version gate.

use crate::error::{ControlError, ControlResult};
use kv::{Key, request::WaitPolicy};
use prost::Message;
use proto::wire::{PermitsReply, PermitsRequest, PermitsRow};
use txn::{Db, TxnError};

fn key() -> Key {
    catalog::reserved::setting_key("meridian.permits")
}

/// Applies a request that `proto::permits::check` has passed.
///
/// # Errors
/// The system domicile does not answer, or the row is corrupt.
pub async fn claim(db: &Db, request: &PermitsRequest) -> ControlResult<PermitsReply> {
    let claimed = db.run(Default::default(), |txn| async move {
        let stored = txn.get_for_update(key(), WaitPolicy::Block).await?.value;
        let Ok(old) = PermitsRow::decode(stored.unwrap_or_default()) else { return Ok(None) };

        let now_ms = db.clock().now().to_timestamp().wall_ns / 1_000_000;
        let new = proto::permits::apply(old.clone(), request, now_ms);
        if new != old {
            txn.put(key(), new.encode_to_vec()).await?;
        }
        Ok::<_, TxnError>(Some(PermitsReply { row: Some(new), now_ms }))
    });
    claimed.await?.ok_or(ControlError::Corrupt("the row of permits"))
}
