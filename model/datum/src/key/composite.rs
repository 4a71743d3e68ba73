//! The key of a value of a composite type.
//!
//! ```text
//! for each of `Record::slots`:  0x02 (NULL) | 0x01, the field's type (u32), its body;   then 0x03
//! ```
//! The end sorts as NULLs would, so an added attribute changes no key. The types let a key be read without the catalog.

use super::*;
use crate::Record;
use crate::record::RowType;

const ROW_END: u8 = 0x03;
/// How deep rows may nest in stored bytes.
const DEPTH_MAX: u8 = 64;

pub(super) fn put(out: &mut Vec<u8>, row: &Record) {
    for slot in row.slots() {
        let Some(index) = slot else {
            out.push(NULL);
            continue;
        };
        let ty = row.field_type(index).id;
        out.push(VALUE);
        out.extend_from_slice(&ty.0.to_be_bytes());
        encode_body(out, ty, &row[index]);
    }
    out.push(ROW_END);
}

/// Gives the slots, of which `EnumTypes::restore` makes the row.
pub(super) fn read(r: &mut Reader<'_, '_>) -> Result<Datum, DatumError> {
    if r.depth == DEPTH_MAX {
        return Err(corrupt("nested too deep"));
    }
    r.depth += 1;

    let (mut types, mut values) = (Vec::new(), Vec::new());
    loop {
        let (ty, value) = match r.byte()? {
            ROW_END => break,
            NULL => (TypeId::UNKNOWN, Datum::Null),
            VALUE => {
                let ty = TypeId(u32::from_be_bytes(r.array()?));
                (ty, read_body(ty, r)?)
            }
            _ => return Err(corrupt("unknown tag in row")),
        };
        types.push(ty.plain());
        values.push(value);
    }

    r.depth -= 1;
    Ok(Datum::Record(Record::typed(Arc::new(RowType::unnamed(types)), values)))
}
