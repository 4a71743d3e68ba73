//! The functions behind the system column `xmin` (`planner::bind::xmin`). SQL cannot call them by name.

use super::{fs, fv};
use crate::function::Function;
use crate::{Datum, DatumError, EvalContext, TypeId as T, binary_format, budget};
use sha2::{Digest, Sha256};

/// Takes a record with the row's columns, whose field without a name is the stamp, and an array with a label for each field.
/// Fields that are NULL or have no label do not count.
pub static OF_ROW: Function = fs(0, "xmin", &[T::RECORD, T::TEXT_ARRAY], T::XID, of_row);
/// Gives `EvalContext::row_stamp`.
pub static NEW_STAMP: Function = fv(0, "row_stamp", &[], T::INT8, |ctx, _| Ok(Datum::Int8(ctx.row_stamp)));

/// PostgreSQL gives the lower numbers other meanings.
const FIRST_NORMAL_ID: u32 = 3;
/// Some clients read `xmin` as a signed integer.
const NUMBER_BITS: u32 = 31;
/// The results of `stamp_of_statement`. Other stamps count the updates of a row, or are row ids that release 0.10 has written.
const STATEMENT_STAMPS: std::ops::Range<i64> = 1 << NUMBER_BITS..1 << 56;

/// The stamp of the rows that a statement writes. It differs between the statements of a transaction, and gives them all one `xmin`.
pub fn stamp_of_statement(txn_number: u32, earlier_writes: u32) -> i64 {
    let statement = 1 + i64::from(earlier_writes % (1 << 24));
    (statement << NUMBER_BITS) | i64::from(txn_number >> 1)
}

/// Whether two stamps name the same transaction.
pub fn are_of_one_transaction(a: i64, b: i64) -> bool {
    (a ^ b).trailing_zeros() >= NUMBER_BITS
}

/// Whether the upgrade from 0.10 is finished. Until then, `xmin` and `ctid` must be the same as through a router of that release.
pub(super) fn has_version_identity(ctx: &EvalContext) -> bool {
    ctx.session.as_ref().is_none_or(|session| session.has_version_identity())
}

fn of_row(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let [Datum::Record(row), Datum::Array(labels)] = args else {
        return Err(DatumError::Internal("xmin takes a row and its labels".to_owned()));
    };
    let xid = |number: u32| Datum::Oid(number.max(FIRST_NORMAL_ID));
    let (names, is_upgraded) = (row.names().unwrap_or_default(), has_version_identity(ctx));

    let stamp = names.iter().position(|name| name.is_empty()).and_then(|at| row[at].as_i64());
    if let Some(stamp) = stamp.filter(|stamp| is_upgraded && STATEMENT_STAMPS.contains(stamp)) {
        return Ok(xid((stamp % (1 << NUMBER_BITS)) as u32));
    }

    let label = |at: usize| if is_upgraded { labels.values[at].as_str() } else { Some(&*names[at]) };
    let mut counted: Vec<(usize, &str)> =
        (0..names.len()).filter(|at| !row[*at].is_null()).filter_map(|at| Some((at, label(at)?))).collect();
    counted.sort_by_key(|(_, label)| (label.is_empty(), *label));

    let (mut hasher, mut bytes) = (Sha256::new(), Vec::new());
    for (at, label) in counted {
        bytes.clear();
        bytes.extend_from_slice(label.as_bytes());
        bytes.push(0);
        binary_format::element_into(&mut bytes, &row[at], row.field_type(at).id);
        budget::spend(bytes.len())?;
        hasher.update(&bytes);
    }

    let digest = hasher.finalize();
    Ok(xid(u32::from_be_bytes([digest[0], digest[1], digest[2], digest[3]]) >> 1))
}
