//! The keys under which an inverted index files a document, and those that a condition asks for.
//!
//! ```text
//! jsonb_ops        0x01 key or string   0x02 null   0x03 boolean   0x04 number
//!                  then the text, 0 or 1, or the number as `key` encodes it; if that is long: tag + 0x10, its hash
//! jsonb_path_ops   for each scalar, the hash of the keys that lead to it and of the scalar
//! ```
//! A hash is 64 bits of FNV-1a, big-endian. The keys are on disk: a golden test pins them. They only narrow a search, so
//! the caller tests the condition on each row that it finds.

use super::{Jsonb, Node};
use crate::json::Kind;
use crate::jsonpath::equalities::{self, Equality};
use crate::{Datum, TypeId, key};

/// Bytes of a key at most.
pub const KEY_BYTES_MAX: usize = 64;

const TEXT: u8 = 0x01;
const NULL: u8 = 0x02;
const BOOLEAN: u8 = 0x03;
const NUMBER: u8 = 0x04;
const HASHED: u8 = 0x10;

/// An operator class of GIN.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// `jsonb_ops`
    KeysAndValues,
    /// `jsonb_path_ops`
    Paths,
}

/// Where the documents are that may satisfy a condition. Keys are sorted and distinct.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Search {
    /// Each has all of these keys, of which there is at least one.
    All(Vec<Vec<u8>>),
    /// Each has one of these keys. If there is none, no document satisfies the condition.
    Any(Vec<Vec<u8>>),
    /// No key tells, and even a document without keys may satisfy the condition.
    Everything,
}

impl Class {
    /// Whether an index of this class serves `column operator value`.
    pub fn serves(self, operator: &str) -> bool {
        match operator {
            "@>" | "@?" | "@@" => true,
            "?" | "?|" | "?&" => self == Class::KeysAndValues,
            _ => false,
        }
    }

    /// The keys of a document, sorted and distinct. `{}` and `[]` have none.
    pub fn keys(self, document: &Jsonb) -> Vec<Vec<u8>> {
        let mut keys = Vec::new();
        match self {
            Class::KeysAndValues => keys_and_values(document.root(), &mut keys),
            Class::Paths => paths(document.root(), Hash::EMPTY, &mut keys),
        }
        distinct(keys)
    }

    /// What to look for to answer `column operator value`.
    pub fn search(self, operator: &str, value: &Datum) -> Search {
        let names = |texts: &[Datum]| {
            distinct(
                texts.iter().filter_map(Datum::as_str).map(|text| tagged(TEXT, text.as_bytes())).collect(),
            )
        };
        let required = match (operator, value) {
            _ if !self.serves(operator) => Vec::new(),
            (_, Datum::Null) => return Search::Any(Vec::new()),
            ("?|", Datum::Array(texts)) => return Search::Any(names(&texts.values)),
            ("?&", Datum::Array(texts)) => names(&texts.values),
            ("?", text) => names(std::slice::from_ref(text)),
            ("@>", Datum::Jsonb(part)) => self.keys(part),
            ("@?", Datum::JsonPath(path)) => self.keys_of_all(equalities::if_exists(path)),
            ("@@", Datum::JsonPath(path)) => self.keys_of_all(equalities::if_matches(path)),
            _ => Vec::new(),
        };
        if required.is_empty() { Search::Everything } else { Search::All(required) }
    }

    fn keys_of_all(self, equalities: Vec<Equality<'_>>) -> Vec<Vec<u8>> {
        let mut keys = Vec::new();
        for Equality { keys: names, value } in equalities {
            match self {
                Class::KeysAndValues => {
                    keys.extend(names.iter().map(|name| tagged(TEXT, name.as_bytes())));
                    keys.push(scalar_key(value));
                }
                Class::Paths => keys.push(names.into_iter().fold(Hash::EMPTY, Hash::step).of_scalar(value)),
            }
        }
        distinct(keys)
    }
}

fn distinct(mut keys: Vec<Vec<u8>>) -> Vec<Vec<u8>> {
    keys.sort_unstable();
    keys.dedup();
    keys
}

fn keys_and_values(value: Node<'_>, keys: &mut Vec<Vec<u8>>) {
    match value.kind() {
        Kind::Array => value.elements().for_each(|element| keys_and_values(element, keys)),
        Kind::Object => {
            for (name, member) in value.members() {
                keys.push(tagged(TEXT, name.as_bytes()));
                keys_and_values(member, keys);
            }
        }
        _ => keys.push(scalar_key(value)),
    }
}

/// Arrays are no steps of a path.
fn paths(value: Node<'_>, path: Hash, keys: &mut Vec<Vec<u8>>) {
    match value.kind() {
        Kind::Array => value.elements().for_each(|element| paths(element, path, keys)),
        Kind::Object => value.members().for_each(|(name, member)| paths(member, path.step(name), keys)),
        _ => keys.push(path.of_scalar(value)),
    }
}

fn scalar_key(scalar: Node<'_>) -> Vec<u8> {
    if let Some(text) = scalar.as_str() {
        return tagged(TEXT, text.as_bytes());
    }
    if let Some(number) = scalar.as_number() {
        let mut bytes = Vec::new();
        key::encode(&mut bytes, TypeId::NUMERIC, &Datum::Numeric(number));
        return tagged(NUMBER, &bytes);
    }
    scalar.as_bool().map_or(vec![NULL], |truth| vec![BOOLEAN, u8::from(truth)])
}

fn tagged(tag: u8, bytes: &[u8]) -> Vec<u8> {
    if bytes.len() < KEY_BYTES_MAX {
        return [&[tag], bytes].concat();
    }
    [&[tag | HASHED][..], &Hash::EMPTY.with(bytes).0.to_be_bytes()].concat()
}

#[derive(Clone, Copy)]
struct Hash(u64);

impl Hash {
    const EMPTY: Hash = Hash(0xCBF2_9CE4_8422_2325);
    const PRIME: u64 = 0x0100_0000_01B3;

    fn with(self, bytes: &[u8]) -> Hash {
        Hash(bytes.iter().fold(self.0, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(Hash::PRIME)))
    }

    /// No key holds a zero byte, so that ends it.
    fn step(self, name: &str) -> Hash {
        self.with(name.as_bytes()).with(&[0])
    }

    fn of_scalar(self, scalar: Node<'_>) -> Vec<u8> {
        self.with(&scalar_key(scalar)).0.to_be_bytes().to_vec()
    }
}
