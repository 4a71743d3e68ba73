//! The function behind the system column `xmin`, which is a digest of a row. SQL cannot call it by name.

use super::f;
use crate::function::Function;
use crate::{Datum, DatumError, EvalContext, TypeId as T, binary_format, budget};
use sha2::{Digest, Sha256};

/// Takes a record with named fields. NULL fields do not count, so a new column without a default changes no result.
pub static OF_ROW: Function = f(0, "xmin", &[T::RECORD], T::XID, of_row);

/// PostgreSQL gives the lower numbers other meanings.
const FIRST_NORMAL_ID: u32 = 3;

fn of_row(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let [Datum::Record(row)] = args else { return Err(DatumError::Internal("xmin takes a row".to_owned())) };
    let (mut hasher, mut bytes) = (Sha256::new(), Vec::new());
    for (at, name) in row.names().unwrap_or_default().iter().enumerate().filter(|(at, _)| !row[*at].is_null())
    {
        bytes.clear();
        bytes.extend_from_slice(name.as_bytes());
        bytes.push(0);
        binary_format::element_into(&mut bytes, &row[at], row.field_type(at).id);
        budget::spend(bytes.len())?;
        hasher.update(&bytes);
    }

    // Some clients read it as a signed integer, so it has 31 bits.
    let digest = hasher.finalize();
    let number = u32::from_be_bytes([digest[0], digest[1], digest[2], digest[3]]) >> 1;
    Ok(Datum::Oid(number.max(FIRST_NORMAL_ID)))
}
