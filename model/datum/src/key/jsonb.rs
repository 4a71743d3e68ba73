//! The key of a `jsonb` document.
//!
//! ```text
//! the document []   0x01
//! any other value   0x02 null | 0x03 string as text | 0x04 number as numeric | 0x05 false | 0x06 true
//!                   | 0x07 count, elements | 0x08 count, each key as text and its value        count: u32 big-endian
//! ```

use super::{Reader, corrupt, put_bytes, put_numeric, read_numeric};
use crate::DatumError;
use crate::json::{DEPTH_MAX, Kind};
use crate::jsonb::compare::is_empty_array;
use crate::jsonb::{Jsonb, Node, build};

const EMPTY_ARRAY: u8 = 0x01;
const NULL: u8 = 0x02;
const STRING: u8 = 0x03;
const NUMBER: u8 = 0x04;
const FALSE: u8 = 0x05;
const TRUE: u8 = 0x06;
const ARRAY: u8 = 0x07;
const OBJECT: u8 = 0x08;

pub(super) fn put(out: &mut Vec<u8>, document: &Jsonb) {
    if is_empty_array(document.root()) { out.push(EMPTY_ARRAY) } else { put_value(out, document.root()) }
}

fn put_value(out: &mut Vec<u8>, value: Node<'_>) {
    let count = (value.count() as u32).to_be_bytes();
    match value.kind() {
        Kind::Null => out.push(NULL),
        Kind::Boolean => out.push(if value.as_bool() == Some(true) { TRUE } else { FALSE }),
        Kind::String => {
            out.push(STRING);
            put_bytes(out, value.as_str().unwrap_or_default().as_bytes());
        }
        Kind::Number => match value.as_number() {
            Some(number) => {
                out.push(NUMBER);
                put_numeric(out, &number);
            }
            None => out.push(NULL),
        },
        Kind::Array => {
            out.push(ARRAY);
            out.extend_from_slice(&count);
            value.elements().for_each(|element| put_value(out, element));
        }
        Kind::Object => {
            out.push(OBJECT);
            out.extend_from_slice(&count);
            for (key, member) in value.members() {
                put_bytes(out, key.as_bytes());
                put_value(out, member);
            }
        }
    }
}

pub(super) fn read(r: &mut Reader<'_, '_>) -> Result<Jsonb, DatumError> {
    read_value(r, DEPTH_MAX)
}

fn read_value(r: &mut Reader<'_, '_>, depth: usize) -> Result<Jsonb, DatumError> {
    match r.byte()? {
        EMPTY_ARRAY => Ok(Node::EMPTY_ARRAY.into()),
        NULL => Ok(build::null()),
        STRING => Ok(build::string(&read_text(r)?)),
        NUMBER => match read_numeric(r)? {
            number if number.is_finite() => Ok(build::number(number)),
            _ => Err(corrupt("number of jsonb is not finite")),
        },
        tag @ (FALSE | TRUE) => Ok(build::boolean(tag == TRUE)),
        ARRAY | OBJECT if depth == 0 => Err(corrupt("jsonb is nested too deep")),
        tag @ (ARRAY | OBJECT) => {
            let (mut keys, mut values) = (Vec::new(), Vec::new());
            for _ in 0..u32::from_be_bytes(r.array()?) {
                if tag == OBJECT {
                    keys.push(read_text(r)?);
                }
                values.push(read_value(r, depth - 1)?);
            }

            let values = values.iter().map(Jsonb::root);
            if tag == ARRAY {
                build::unmeasured_array(values)
            } else {
                build::unmeasured_object(keys.iter().map(String::as_str).zip(values))
            }
        }
        _ => Err(corrupt("unknown tag in jsonb")),
    }
}

fn read_text(r: &mut Reader<'_, '_>) -> Result<String, DatumError> {
    String::from_utf8(r.bytes()?).map_err(|_| corrupt("text is not UTF-8"))
}
