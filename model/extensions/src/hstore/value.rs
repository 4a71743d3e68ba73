//! The values of `hstore`: sets of text keys, each with a text or NULL.
//!
//! A value holds PostgreSQL's binary format: the number of pairs, and then each key and value after its length, which is -1 for NULL.
//! Numbers are big-endian and have four bytes. Keys are distinct, and sorted by length and then by bytes, so equal values have equal bytes.

use datum::functions::args::FromDatum;
use datum::partition_hash::with_seed;
use datum::{Datum, DatumError, TypeId, budget};

pub const HSTORE: TypeId = TypeId(12_910);
const NULL_LENGTH: i32 = -1;

pub type Pair<'a> = (&'a str, Option<&'a str>);

#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Hstore<'a>(pub &'a [u8]);

impl<'a> FromDatum<'a> for Hstore<'a> {
    fn from_datum(datum: &'a Datum) -> Option<Self> {
        match datum {
            Datum::Packed(HSTORE, bytes) => Some(Hstore(bytes)),
            _ => None,
        }
    }
}

fn key_order(key: &str) -> (usize, &str) {
    (key.len(), key)
}

fn take_number(rest: &mut &[u8]) -> Option<i32> {
    let (number, after) = rest.split_first_chunk::<4>()?;
    *rest = after;
    Some(i32::from_be_bytes(*number))
}

/// Takes a text or NULL. `None`: the bytes have ended, or are malformed.
fn take_text<'a>(rest: &mut &'a [u8]) -> Option<Option<&'a str>> {
    let length = take_number(rest)?;
    if length == NULL_LENGTH {
        return Some(None);
    }
    let (text, after) = rest.split_at_checked(usize::try_from(length).ok()?)?;
    *rest = after;
    str::from_utf8(text).ok().map(Some)
}

fn take_pair<'a>(rest: &mut &'a [u8]) -> Option<Pair<'a>> {
    Some((take_text(rest)??, take_text(rest)?))
}

/// Whether the bytes have the binary format, with keys in any order.
pub fn is_well_formed(mut bytes: &[u8]) -> bool {
    let Some(count) = take_number(&mut bytes) else { return false };
    let has_no_nul =
        |(key, value): Pair<'_>| !key.contains('\0') && !value.unwrap_or_default().contains('\0');
    count >= 0 && (0..count).all(|_| take_pair(&mut bytes).is_some_and(has_no_nul)) && bytes.is_empty()
}

fn write_pairs(pairs: &[Pair<'_>]) -> Vec<u8> {
    let mut bytes = (pairs.len() as i32).to_be_bytes().to_vec();
    for text in pairs.iter().flat_map(|(key, value)| [Some(*key), *value]) {
        bytes.extend(text.map_or(NULL_LENGTH, |text| text.len() as i32).to_be_bytes());
        bytes.extend(text.unwrap_or_default().as_bytes());
    }
    bytes
}

/// The bytes of a value. Of pairs with the same key, the first counts.
pub fn encode<'a>(pairs: impl IntoIterator<Item = Pair<'a>>) -> Result<Vec<u8>, DatumError> {
    let mut pairs: Vec<Pair<'a>> = pairs.into_iter().collect();
    pairs.sort_by_key(|pair| key_order(pair.0));
    pairs.dedup_by_key(|pair| pair.0);

    budget::reserve_value(pairs.iter().map(|(key, value)| 8 + key.len() + value.map_or(0, str::len)).sum())?;
    Ok(write_pairs(&pairs))
}

/// As `encode`.
pub fn build<'a>(pairs: impl IntoIterator<Item = Pair<'a>>) -> Result<Datum, DatumError> {
    Ok(Datum::Packed(HSTORE, encode(pairs)?.into()))
}

pub fn receive(body: &[u8]) -> Result<Vec<u8>, DatumError> {
    if !is_well_formed(body) {
        let why = "expected the number of pairs, and then each key and value after its length".into();
        return Err(DatumError::InvalidBinaryRepresentation { type_name: "hstore".into(), why });
    }
    encode(Hstore(body).pairs())
}

/// The pairs of a value, for many searches by key.
pub struct Lookup<'a>(Vec<Pair<'a>>);

impl<'a> Lookup<'a> {
    pub fn position(&self, key: &str) -> Option<usize> {
        self.0.binary_search_by(|pair| key_order(pair.0).cmp(&key_order(key))).ok()
    }

    pub fn get(&self, key: &str) -> Option<Pair<'a>> {
        self.position(key).map(|at| self.0[at])
    }
}

impl<'a> Hstore<'a> {
    pub fn pairs(self) -> impl Iterator<Item = Pair<'a>> {
        let mut rest = self.0.get(4..).unwrap_or_default();
        std::iter::from_fn(move || take_pair(&mut rest))
    }

    pub fn lookup(self) -> Lookup<'a> {
        Lookup(self.pairs().collect())
    }

    pub fn contains(self, part: Hstore<'_>) -> bool {
        // Both have their keys in the same order.
        let mut own = self.pairs();
        part.pairs().all(|pair| own.any(|other| other == pair))
    }

    /// All keys and values as one string, and for each of them where it ends and whether it is NULL.
    /// PostgreSQL defines its order and its hash on this form.
    fn concatenated(self) -> (Vec<u8>, Vec<(u32, bool)>) {
        let (mut texts, mut ends) = (Vec::new(), Vec::new());
        for text in self.pairs().flat_map(|(key, value)| [Some(key), value]) {
            texts.extend_from_slice(text.unwrap_or_default().as_bytes());
            ends.push((texts.len() as u32, text.is_none()));
        }
        (texts, ends)
    }

    /// The concatenated texts, a zero byte, the number of texts, and five bytes for the end of each.
    pub fn sort_key(self) -> Vec<u8> {
        let (mut key, ends) = self.concatenated();
        key.push(0);
        key.extend((ends.len() as u32).to_be_bytes());
        for (end, is_null) in ends {
            key.extend(end.to_be_bytes());
            key.push(u8::from(is_null));
        }
        key
    }

    /// PostgreSQL's hash. With the seed 0, its low half is the hash of 32 bits.
    pub fn hash(self, seed: u64) -> u64 {
        const FIRST: u32 = 1 << 31;
        const NULL: u32 = 1 << 30;

        let (texts, ends) = self.concatenated();
        let mut bytes = ((ends.len() as u32 / 2) | FIRST).to_le_bytes().to_vec();
        for (at, (end, is_null)) in ends.into_iter().enumerate() {
            bytes.extend((end | (u32::from(at == 0) * FIRST) | (u32::from(is_null) * NULL)).to_le_bytes());
        }
        bytes.extend(texts);
        with_seed(&bytes, seed)
    }
}

/// Reverses `Hstore::sort_key`. `None`: the key is damaged.
pub fn from_sort_key(key: &[u8]) -> Option<Vec<u8>> {
    let (texts, rest) = key.split_at(key.iter().position(|byte| *byte == 0)?);
    let texts = str::from_utf8(texts).ok()?;

    let (mut start, mut parts) = (0, Vec::new());
    for [end @ .., is_null] in rest.get(5..)?.as_chunks::<5>().0 {
        let end = u32::from_be_bytes(*end) as usize;
        parts.push(Some(texts.get(start..end)?).filter(|_| *is_null == 0));
        start = end;
    }
    let pairs: Option<Vec<Pair<'_>>> =
        parts.as_chunks::<2>().0.iter().map(|[key, value]| Some(((*key)?, *value))).collect();
    Some(write_pairs(&pairs?))
}
