//! Sort keys: bytes that compare as their texts do under a collation.
//!
//! ```text
//! by bytes            text                      only for citext, whose text is in lower case here
//! deterministic       ICU's key, 0, text        equal only if the texts are
//! nondeterministic    ICU's key
//! ```
//! Indexes store these keys, so they must never change while `KEYS_VERSION` stays.

use super::Collation;
use super::locale::keywords_of;
use crate::functions::text;
use crate::{Datum, DatumError, TypeId};
use icu_collator::options::{AlternateHandling, CaseLevel, CollatorOptions, MaxVariable, Strength};
use icu_collator::{CollatorBorrowed, CollatorPreferences};
use icu_locale_core::Locale;
use std::borrow::Cow;
use std::cell::RefCell;
use std::sync::Arc;

/// Names the collator and its data. A test holds a digest of keys for it.
pub const KEYS_VERSION: &str = "icu4x-2.4";

/// Collators that a thread keeps open.
const OPEN_MAX: usize = 8;

const TRIMS: char = 't';
const FOLDS: char = 'f';
/// With `FOLDS`: only the letters of ASCII have a case.
const ASCII: char = 'a';
const NONDETERMINISTIC: char = 'n';

/// All that a sort key depends on, as text that plans and descriptors hold: flags, a colon, and the locale.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Order(pub Arc<str>);

impl Order {
    /// Of values of a type under a collation; `None`: they compare as they are.
    pub fn new(collation: &Collation, ty: TypeId) -> Option<Order> {
        let ty = ty.element().unwrap_or(ty);
        if collation.locale.is_empty() && ty != TypeId::CITEXT {
            return None;
        }
        let flags = [
            (TRIMS, ty == TypeId::BPCHAR),
            (FOLDS, ty == TypeId::CITEXT),
            (NONDETERMINISTIC, !collation.is_deterministic),
        ];
        let flags: String = flags.iter().filter(|flag| flag.1).map(|flag| flag.0).collect();
        Some(Order(format!("{flags}:{}", collation.locale).into()))
    }

    /// The order in a database whose own collation is `default`. That decides the lower case of citext, whatever a value's collation is.
    pub fn in_database(self, default: Option<&Collation>) -> Order {
        if default.is_some_and(|own| own.is_ascii) && split(&self.0).0.contains(FOLDS) {
            return Order(format!("{ASCII}{}", self.0).into());
        }
        self
    }

    /// The order of `tsquery` values, under which weights and prefixes do not count. No index has it.
    pub fn of_queries() -> Order {
        Order(format!("{NONDETERMINISTIC}:").into())
    }

    /// Whether values are equal under it just if they are equal without it.
    pub fn is_exact(&self) -> bool {
        !split(&self.0).0.contains([FOLDS, NONDETERMINISTIC])
    }

    /// The key of a text, or the array of the keys of an array. NULL stays NULL.
    ///
    /// # Errors
    /// `Internal`: the order is malformed.
    pub fn key(&self, value: &Datum) -> Result<Datum, DatumError> {
        key(&self.0, value)
    }

    /// The order whose keys a hash partition hashes. As in PostgreSQL, the locale counts only if it is nondeterministic.
    pub fn for_hash(&self) -> Order {
        match split(&self.0) {
            (flags, _) if flags.contains(NONDETERMINISTIC) => self.clone(),
            (flags, _) => Order(format!("{flags}:").into()),
        }
    }

    /// Turns one of its keys into the key of the same value under `for_hash`.
    pub fn key_for_hash(&self, key: &Datum) -> Datum {
        match key {
            Datum::Bytea(bytes) => self.text_of(bytes).map_or_else(|| key.clone(), Datum::bytea),
            Datum::Array(keys) => {
                let values = keys.values.iter().map(|key| self.key_for_hash(key)).collect();
                Datum::Array(Arc::new(keys.with_values(TypeId::BYTEA, values)))
            }
            _ => key.clone(),
        }
    }

    /// A text that has this key, if the key tells.
    pub fn text_of<'k>(&self, key: &'k [u8]) -> Option<&'k str> {
        let start = match split(&self.0) {
            (_, "") => 0,
            (flags, _) if flags.contains(NONDETERMINISTIC) => return None,
            _ => key.iter().position(|byte| *byte == 0)? + 1,
        };
        std::str::from_utf8(&key[start..]).ok()
    }
}

fn split(order: &str) -> (&str, &str) {
    order.split_once(':').unwrap_or(("", order))
}

pub(super) fn key(order: &str, value: &Datum) -> Result<Datum, DatumError> {
    match value {
        Datum::Text(text) => key_of_text(order, text).map(Datum::bytea),
        Datum::Packed(TypeId::TSQUERY, bytes) => {
            Ok(Datum::bytea(text_search::Query::unpack(bytes)?.sort_key()))
        }
        Datum::Array(array) => {
            let mut keys = (**array).clone();
            keys.element = TypeId::BYTEA;
            for value in &mut keys.values {
                *value = key(order, value)?;
            }
            Ok(Datum::Array(Arc::new(keys)))
        }
        other => Ok(other.clone()),
    }
}

fn key_of_text(order: &str, text: &str) -> Result<Vec<u8>, DatumError> {
    let (flags, locale) = split(order);
    let text = if flags.contains(TRIMS) { text.trim_end_matches(' ') } else { text };
    let text = match (flags.contains(FOLDS), flags.contains(ASCII)) {
        (true, true) => Cow::Owned(text.to_ascii_lowercase()),
        (true, false) => Cow::Owned(text::lower(text)),
        (false, _) => Cow::Borrowed(text),
    };
    if locale.is_empty() {
        return Ok(text.into_owned().into_bytes());
    }

    // A character may stand for several, each with a weight at each level.
    crate::budget::reserve(8 * text.len())?;
    let mut key = Vec::with_capacity(3 * text.len() + 8);
    with_collator(locale, |collator| {
        let Ok(()) = collator.write_sort_key_to(&text, &mut key);
    })?;
    if !flags.contains(NONDETERMINISTIC) {
        key.push(0);
        key.extend_from_slice(text.as_bytes());
    }
    Ok(key)
}

pub(super) fn with_collator(
    locale: &str,
    work: impl FnOnce(&CollatorBorrowed<'static>),
) -> Result<(), DatumError> {
    thread_local! {
        static OPEN: RefCell<Vec<(String, CollatorBorrowed<'static>)>> = const { RefCell::new(Vec::new()) };
    }
    OPEN.with_borrow_mut(|collators| {
        let mut at = collators.iter().position(|(own, _)| own == locale);
        if at.is_none() {
            collators.truncate(OPEN_MAX - 1);
            collators.insert(0, (locale.to_owned(), open(locale)?));
            at = Some(0);
        }
        work(&collators[at.unwrap_or_default()].1);
        Ok(())
    })
}

fn open(locale: &str) -> Result<CollatorBorrowed<'static>, DatumError> {
    let mut options = CollatorOptions::default();
    for keyword in keywords_of(locale.split_once("-u-").map_or("", |(_, keywords)| keywords)) {
        match keyword {
            ("ks", "level1") => options.strength = Some(Strength::Primary),
            ("ks", "level2") => options.strength = Some(Strength::Secondary),
            ("ks", "level3") => options.strength = Some(Strength::Tertiary),
            ("ks", "level4") => options.strength = Some(Strength::Quaternary),
            ("ks", _) => options.strength = Some(Strength::Identical),
            ("ka", "shifted") => options.alternate_handling = Some(AlternateHandling::Shifted),
            ("ka", _) => options.alternate_handling = Some(AlternateHandling::NonIgnorable),
            ("kc", "true") => options.case_level = Some(CaseLevel::On),
            ("kv", "space") => options.max_variable = Some(MaxVariable::Space),
            ("kv", "punct") => options.max_variable = Some(MaxVariable::Punctuation),
            ("kv", "symbol") => options.max_variable = Some(MaxVariable::Symbol),
            ("kv", _) => options.max_variable = Some(MaxVariable::Currency),
            // The library reads the others from the locale.
            _ => {}
        }
    }

    let failed = |why: String| DatumError::Internal(format!("no collator for locale \"{locale}\": {why}"));
    let parsed = Locale::try_from_str(locale).map_err(|error| failed(error.to_string()))?;
    CollatorBorrowed::try_new(CollatorPreferences::from(&parsed), options)
        .map_err(|error| failed(error.to_string()))
}
