//! Rows that know their type. In storage one is a plain record of its `slots`; in memory it keeps its type.

use super::*;
use crate::Record;
use crate::record::RowType;

/// `row` has a composite type.
pub(super) fn write_stored(out: &mut Vec<u8>, row: &Record) {
    let slots = row.slots();
    out.push(RECORD);
    put_varint(out, slots.len() as u64);
    for slot in slots {
        write(out, slot.map_or(&Datum::Null, |index| &row[index]), false);
    }
}

pub(super) fn write_typed(out: &mut Vec<u8>, row_type: &RowType, row: &Record) {
    out.push(RECORD_TYPED);
    put_varint(out, u64::from(row_type.id.0));
    put_varint(out, row.len() as u64);
    for (index, value) in row.iter().enumerate() {
        let ty = row_type.types[index];
        bytes(out, row_type.names[index].as_bytes());
        for number in [row_type.numbers[index], ty.id.0, ty.typmod as u32, ty.domain.0] {
            put_varint(out, u64::from(number));
        }
        write(out, value, true);
    }
}

pub(super) fn read_typed(input: &mut &[u8], depth: u32) -> Result<Datum, DatumError> {
    let id = TypeId(take_u32(input)?);
    let (mut names, mut numbers, mut types, mut values) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    for _ in 0..take_count(input)? {
        names.push(Arc::<str>::from(take_text(input)?));
        let number = Some(take_u32(input)?).filter(|number| (1..=u32::from(u16::MAX)).contains(number));
        numbers.push(number.ok_or_else(|| corrupt("attribute number out of range"))?);
        let ty = crate::SqlType::new(TypeId(take_u32(input)?), take_u32(input)? as i32);
        types.push(ty.in_domain(TypeId(take_u32(input)?)));
        values.push(read(input, depth - 1)?);
    }
    let row_type = RowType { id, names: names.into(), types, numbers, collations: Vec::new() };
    Ok(Datum::Record(Record::typed(Arc::new(row_type), values)))
}
