//! Collations: how text sorts, and which texts are equal.
//!
//! No value carries a collation, and `compare` and `key` go by bytes. Whoever compares under a collation compares the values'
//! sort keys instead (`order`), which are bytes again.
//!
//! ```text
//! locale       the names of locales, in ICU's spellings and in libc's
//! predefined   the collations of `pg_catalog`
//! order        sort keys
//! functions    what the binder puts in the place of collated operations
//! ```

pub mod locale;
pub mod predefined;
mod order;
mod like;
pub mod functions;

pub use order::{KEYS_VERSION, Order};

use crate::TypeId;
use crate::functions::string_any::quote_ident;
use std::borrow::Cow;
use std::sync::Arc;

/// The OID of the database's own collation.
pub const DEFAULT: u32 = 100;
pub const C: u32 = 950;

/// What a collation does. Its name is the catalog's business.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Collation {
    pub oid: u32,
    /// As `locale` normalises it; empty: text sorts by bytes.
    pub locale: Arc<str>,
    /// Its provider is ICU, so `upper` and its kin follow the language.
    pub is_icu: bool,
    /// Only texts with the same bytes are equal.
    pub is_deterministic: bool,
    /// Its LC_CTYPE is C, so only the letters of ASCII have a case.
    pub is_ascii: bool,
}

impl Collation {
    pub fn by_bytes(oid: u32) -> Collation {
        Collation { oid, locale: "".into(), is_icu: false, is_deterministic: true, is_ascii: false }
    }
}

/// The collation of a type's values where nothing names another; `None`: the type has no collations.
pub fn of_type(ty: TypeId) -> Option<u32> {
    match ty.element().unwrap_or(ty) {
        TypeId::TEXT | TypeId::VARCHAR | TypeId::BPCHAR | TypeId::CITEXT => Some(DEFAULT),
        TypeId::NAME => Some(C),
        _ => None,
    }
}

/// SQL text that is kept names a collation of CREATE COLLATION by its OID between these, and so outlives a new name.
const MARK: &str = "‹collation";
const MARK_END: char = '›';

/// How kept SQL text and messages name a collation.
pub fn written(oid: u32) -> String {
    predefined::by_oid(oid).map_or_else(|| format!("{MARK}{oid}{MARK_END}"), |own| quote_ident(&own.name))
}

pub fn from_mark(mark: &str) -> Option<u32> {
    mark.strip_prefix(MARK)?.strip_suffix(MARK_END)?.parse().ok()
}

/// The collations that have a mark in a text.
pub fn marked(text: &str) -> impl Iterator<Item = u32> + '_ {
    text.split(MARK).skip(1).filter_map(|rest| rest.split_once(MARK_END)?.0.parse().ok())
}

/// Puts names in the place of marks.
pub fn name_marked(text: Cow<'_, str>, name: impl Fn(u32) -> Option<String>) -> Cow<'_, str> {
    let oids: Vec<u32> = marked(&text).collect();
    oids.into_iter().fold(text, |text, oid| match name(oid) {
        Some(name) => Cow::Owned(text.replace(&format!("{MARK}{oid}{MARK_END}"), &name)),
        None => text,
    })
}
