//! Writes values in the layout that `node` describes.

use super::Jsonb;
use super::cost::Cost;
use super::node::{ARRAY, FALSE, Node, OBJECT, STRING, TRUE, key_order};
use crate::json::error::check_size;
use crate::{Datum, DatumError, Numeric, value_format};

pub(crate) fn null() -> Jsonb {
    Node::NULL.into()
}

pub(crate) fn boolean(truth: bool) -> Jsonb {
    Jsonb([if truth { TRUE } else { FALSE }].into())
}

pub(crate) fn string(text: &str) -> Jsonb {
    Jsonb([&[STRING], text.as_bytes()].concat().into())
}

/// The number must be finite.
pub(crate) fn number(number: Numeric) -> Jsonb {
    let mut out = Vec::new();
    write_number(&mut out, number);
    Jsonb(out.into())
}

pub(crate) fn array<'a>(elements: impl IntoIterator<Item = Node<'a>>) -> Result<Jsonb, DatumError> {
    finish(unmeasured_array(elements)?)
}

/// Of members with the same key, the last one stays.
pub(crate) fn object<'a>(
    members: impl IntoIterator<Item = (&'a str, Node<'a>)>,
) -> Result<Jsonb, DatumError> {
    finish(unmeasured_object(members)?)
}

/// As `array`, for a caller that builds level by level. It calls `finish` on the whole, unless that cannot have grown.
pub(crate) fn unmeasured_array<'a>(
    elements: impl IntoIterator<Item = Node<'a>>,
) -> Result<Jsonb, DatumError> {
    let elements: Vec<&[u8]> = elements.into_iter().map(|element| element.0).collect();
    let mut out = Vec::new();
    write_array(&mut out, &elements)?;
    Ok(Jsonb(out.into()))
}

/// As `object`, on the terms of `unmeasured_array`.
pub(crate) fn unmeasured_object<'a>(
    members: impl IntoIterator<Item = (&'a str, Node<'a>)>,
) -> Result<Jsonb, DatumError> {
    let mut out = Vec::new();
    write_object(&mut out, members.into_iter().map(|(key, value)| (key.as_bytes(), value.0)).collect())?;
    Ok(Jsonb(out.into()))
}

pub(super) fn finish(document: Jsonb) -> Result<Jsonb, DatumError> {
    Cost::check(document.root())?;
    Ok(document)
}

pub(super) fn write_number(out: &mut Vec<u8>, number: Numeric) {
    debug_assert!(number.is_finite());
    value_format::encode(out, &Datum::Numeric(number));
}

pub(super) fn write_array(out: &mut Vec<u8>, elements: &[&[u8]]) -> Result<(), DatumError> {
    write_container(out, ARRAY, elements.len(), elements.iter().copied())
}

pub(super) fn write_object(out: &mut Vec<u8>, mut members: Vec<(&[u8], &[u8])>) -> Result<(), DatumError> {
    members.sort_by(|a, b| key_order(a.0, b.0));
    members.dedup_by(|later, kept| {
        let repeats = later.0 == kept.0;
        if repeats {
            kept.1 = later.1;
        }
        repeats
    });

    let keys_and_values = members.iter().map(|member| member.0).chain(members.iter().map(|member| member.1));
    write_container(out, OBJECT, members.len(), keys_and_values)
}

fn write_container<'a>(
    out: &mut Vec<u8>,
    tag: u8,
    count: usize,
    children: impl Iterator<Item = &'a [u8]> + Clone,
) -> Result<(), DatumError> {
    // Each value has at least its tag, so the count fits where the last end does.
    let body: usize = children.clone().map(<[u8]>::len).sum();
    let width = match body {
        0..=0xFF => 1,
        0x100..=0xFFFF => 2,
        _ => 4,
    };
    let size = 1 + width * (1 + children.clone().count()) + body;
    check_size(out.len() + size)?;
    out.reserve(size);

    out.push(tag | width as u8);
    out.extend_from_slice(&count.to_le_bytes()[..width]);
    let mut end = 0;
    for child in children.clone() {
        end += child.len();
        out.extend_from_slice(&end.to_le_bytes()[..width]);
    }
    children.for_each(|child| out.extend_from_slice(child));
    Ok(())
}
