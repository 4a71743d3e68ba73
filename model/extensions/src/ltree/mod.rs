//! The extension ltree: paths of labels in a tree, and two kinds of patterns for them.

mod label;
mod path;
mod lquery;
mod ltxtquery;
mod condition;
mod index;
mod functions;
#[cfg(test)]
mod tests;

use crate::held_text;
use datum::extensions::{
    Class, ClassOption, Codec, Extension, Inverted, Order, SIGLEN, Type, Wire, WireTexts,
};
use datum::{DatumError, TypeId, extension_type};
use lquery::{LQUERY, LQUERY_ARRAY, Lquery};
use ltxtquery::{LTXTQUERY, Ltxtquery};
use path::{LTREE, LTREE_ARRAY, Path};

/// The binary format of all three types is this byte, and then the text.
const WIRE_VERSION: u8 = 1;

fn send_text(out: &mut Vec<u8>, text: &[u8]) {
    out.push(WIRE_VERSION);
    out.extend_from_slice(text);
}

fn received_text<'a>(type_name: &str, body: &'a [u8]) -> Result<&'a str, DatumError> {
    let text = body.strip_prefix(&[WIRE_VERSION]).and_then(|text| str::from_utf8(text).ok());
    text.ok_or_else(|| DatumError::InvalidBinaryRepresentation {
        type_name: type_name.into(),
        why: format!("expected the version number {WIRE_VERSION} and text"),
    })
}

fn parse_ltree(text: &str) -> Result<Vec<u8>, DatumError> {
    path::parse(text).map(String::into_bytes)
}

fn parse_lquery(text: &str) -> Result<Vec<u8>, DatumError> {
    Ok(Lquery::parse(text)?.to_string().into_bytes())
}

fn parse_ltxtquery(text: &str) -> Result<Vec<u8>, DatumError> {
    Ok(Ltxtquery::parse(text)?.to_string().into_bytes())
}

const LTREE_CODEC: Codec = Codec {
    wire: Some(Wire {
        send: |out, held| send_text(out, Path(&String::from_utf8_lossy(held)).text().as_bytes()),
        receive: |body| parse_ltree(received_text("ltree", body)?),
        texts: WireTexts::Whole,
    }),
    order: Order::Bytes,
    hash: Some(|held, seed| Path(&String::from_utf8_lossy(held)).hash(seed)),
    ..Codec::new(parse_ltree, path::write, path::is_valid)
};

const fn pattern_codec(
    parse: fn(&str) -> Result<Vec<u8>, DatumError>,
    receive: fn(&[u8]) -> Result<Vec<u8>, DatumError>,
) -> Codec {
    Codec {
        wire: Some(Wire { send: send_text, receive, texts: WireTexts::Whole }),
        ..Codec::new(parse, held_text::write, held_text::is_valid)
    }
}

const LQUERY_CODEC: Codec = pattern_codec(parse_lquery, |body| parse_lquery(received_text("lquery", body)?));
const LTXTQUERY_CODEC: Codec =
    pattern_codec(parse_ltxtquery, |body| parse_ltxtquery(received_text("ltxtquery", body)?));

const TYPES: &[Type] = &[
    extension_type!(12902, "ltree", LTREE_CODEC),
    extension_type!(12904, "lquery", LQUERY_CODEC),
    extension_type!(12906, "ltxtquery", LTXTQUERY_CODEC),
];

/// The first five apply to arrays too.
const INDEXED_OPERATORS: &[(&str, TypeId)] = &[
    ("@>", LTREE),
    ("<@", LTREE),
    ("~", LQUERY),
    ("?", LQUERY_ARRAY),
    ("@", LTXTQUERY),
    ("=", LTREE),
    ("<", LTREE),
    ("<=", LTREE),
    (">", LTREE),
    (">=", LTREE),
];

const fn inverted(operators: &'static [(&'static str, TypeId)]) -> Option<Inverted> {
    let commutators = &[("~", "~"), ("?", "?"), ("@", "@")];
    Some(Inverted { terms: index::terms, operators, commutators, search: index::search })
}

const CLASSES: &[Class] = &[
    Class::new(15_190, "ltree_ops", "btree", LTREE),
    Class::new(15_191, "hash_ltree_ops", "hash", LTREE),
    Class {
        options: &[ClassOption { min: 4, multiple_of: 4, ..SIGLEN }],
        exclusion_operators: &["="],
        inverted: inverted(INDEXED_OPERATORS),
        ..Class::new(15_192, "gist_ltree_ops", "gist", LTREE)
    },
    Class {
        options: &[SIGLEN],
        inverted: inverted(INDEXED_OPERATORS.split_at(5).0),
        ..Class::new(15_193, "gist__ltree_ops", "gist", LTREE_ARRAY)
    },
];

pub const EXTENSION: Extension = Extension {
    types: TYPES,
    functions: functions::FUNCTIONS,
    operators: functions::OPERATORS,
    classes: CLASSES,
    ..Extension::new("ltree", "1.2", "paths of labels in a tree")
};
