//! The stored form of a collation.

use datum::collation::Collation;
use prost::Message;

/// What a collation does; see `datum::collation::Collation`. It never changes.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Rules {
    #[prost(uint32, tag = "1")]
    pub oid: u32,
    #[prost(string, tag = "2")]
    pub locale: String,
    #[prost(bool, tag = "3")]
    pub is_icu: bool,
    #[prost(bool, tag = "4")]
    pub is_nondeterministic: bool,
    /// Never set in a collation or database from before 0.11, whose indexes know the case of all of Unicode.
    #[prost(bool, tag = "5")]
    pub is_ascii: bool,
}

impl Rules {
    pub fn of(collation: &Collation) -> Rules {
        let Collation { oid, locale, is_icu, is_deterministic, is_ascii } = collation;
        Rules {
            oid: *oid,
            locale: locale.to_string(),
            is_icu: *is_icu,
            is_ascii: *is_ascii,
            is_nondeterministic: !is_deterministic,
        }
    }

    pub fn collation(&self) -> Collation {
        let Rules { oid, locale, is_icu, is_nondeterministic, is_ascii } = self;
        Collation {
            oid: *oid,
            locale: locale.as_str().into(),
            is_icu: *is_icu,
            is_ascii: *is_ascii,
            is_deterministic: !is_nondeterministic,
        }
    }
}
