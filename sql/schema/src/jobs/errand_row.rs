//! Files the row of an errand, or finds the one that an earlier worker has filed.

use super::claim;
use catalog::job::Errand;
use kv::Key;
use prost::Message;
use tables::error::SqlResult;
use txn::{Db, TxnError};

/// Returns the errand as it stands. It files `wanted` first, unless an earlier worker has done so in the same pass, or with the same order.
pub async fn ask(db: &Db, key: &Key, wanted: &Errand) -> SqlResult<Errand> {
    match db.cput(key.clone(), wanted.encode_to_vec(), None).await {
        Ok(()) => return Ok(wanted.clone()),
        Err(TxnError::ConditionFailed { .. }) => {}
        Err(error) => return Err(error.into()),
    }

    let replace = |errand: &mut Errand| {
        if !is_for(errand, wanted) {
            errand.clone_from(wanted);
        }
    };
    Ok(claim::change_row(db, key, None, replace).await?.unwrap_or_else(|| wanted.clone()))
}

/// As `ask`, for an errand that was asked for before.
pub async fn look(db: &Db, key: &Key, wanted: &Errand) -> SqlResult<Errand> {
    match claim::read_row(db, key.clone()).await? {
        Some(errand) if is_for(&errand, wanted) => Ok(errand),
        _ => ask(db, key, wanted).await,
    }
}

pub fn is_for(errand: &Errand, wanted: &Errand) -> bool {
    errand.read_at == wanted.read_at && errand.order == wanted.order && !errand.recalled
}
