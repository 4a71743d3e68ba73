//! The types of the system catalogs' columns: `xid`, `cid`, `aclitem`, `refcursor`, and those whose values only the server makes.
//!
//! Each is held as an OID or as text, and has the operators of that type.

use crate::{Datum, DatumError, TypeId as T};
use std::fmt;

/// The letters and names of privileges, in the order of an access list.
pub const PRIVILEGES: [(char, &str); 15] = [
    ('a', "INSERT"),
    ('r', "SELECT"),
    ('w', "UPDATE"),
    ('d', "DELETE"),
    ('D', "TRUNCATE"),
    ('x', "REFERENCES"),
    ('t', "TRIGGER"),
    ('X', "EXECUTE"),
    ('U', "USAGE"),
    ('C', "CREATE"),
    ('T', "TEMPORARY"),
    ('c', "CONNECT"),
    ('s', "SET"),
    ('A', "ALTER SYSTEM"),
    ('m', "MAINTAIN"),
];

impl T {
    /// The type in whose form the values of a system type are held; `None`: it is no system type.
    pub fn held_as(self) -> Option<T> {
        match self {
            T::XID | T::CID => Some(T::OID),
            T::ACLITEM | T::REFCURSOR => Some(T::TEXT),
            T::PG_NODE_TREE | T::PG_NDISTINCT | T::PG_DEPENDENCIES | T::PG_MCV_LIST => Some(T::TEXT),
            _ => None,
        }
    }

    /// Whether it is a system type or an array of one.
    pub fn holds_system_values(self) -> bool {
        self.element().unwrap_or(self).held_as().is_some()
    }
}

/// Reads the text of a system type.
///
/// # Errors
/// For the client: the text is malformed, or only the server makes values of the type.
pub(crate) fn input(ty: T, text: &str) -> Result<Datum, DatumError> {
    match ty {
        T::XID | T::CID => {
            crate::packed::xid8::parse(text).map(|id| Datum::Oid(id as u32)).ok_or_else(|| {
                DatumError::InvalidTextRepresentation { type_name: ty.to_string(), value: text.to_owned() }
            })
        }
        T::REFCURSOR => Ok(Datum::text(text)),
        T::ACLITEM => Ok(Datum::text(AclItem::parse(text)?.to_string())),
        _ => Err(DatumError::FeatureNotSupported(format!("cannot accept a value of type {ty}"))),
    }
}

/// One entry of an access list: `grantee=privileges/grantor`. It names its roles, which need not exist.
#[derive(Debug, PartialEq, Eq)]
pub struct AclItem {
    /// Empty: PUBLIC.
    pub grantee: String,
    pub grantor: String,
    /// For each of `PRIVILEGES` that is granted, whether the grantee may pass it on.
    pub granted: [Option<bool>; PRIVILEGES.len()],
}

impl AclItem {
    /// # Errors
    /// For the client: the text is malformed.
    pub fn parse(text: &str) -> Result<AclItem, DatumError> {
        let malformed = |what: &str| DatumError::MalformedText(what.to_owned());
        let (grantee, rest) = role_name(text);
        let rest = rest.strip_prefix('=').ok_or_else(|| malformed("missing \"=\" sign"))?;
        let (letters, rest) = rest
            .split_once('/')
            .ok_or_else(|| malformed("a \"/\" sign and the grantor must follow the privileges"))?;

        let mut granted = [None; PRIVILEGES.len()];
        let mut letters = letters.chars().peekable();
        while let Some(letter) = letters.next() {
            let at = PRIVILEGES.iter().position(|(known, _)| *known == letter);
            let at =
                at.ok_or_else(|| malformed("invalid mode character: must be one of \"arwdDxtXUCTcsA\""))?;
            granted[at] = granted[at].max(Some(letters.next_if_eq(&'*').is_some()));
        }

        match role_name(rest) {
            (grantor, _) if grantor.is_empty() => Err(malformed("a name must follow the \"/\" sign")),
            (grantor, "") => Ok(AclItem { grantee, grantor, granted }),
            _ => Err(malformed("extra garbage at the end of the ACL specification")),
        }
    }

    /// Whether it grants all that `other` does, between the same roles.
    pub fn includes(&self, other: &AclItem) -> bool {
        (&self.grantee, &self.grantor) == (&other.grantee, &other.grantor)
            && self.granted.iter().zip(&other.granted).all(|(own, wanted)| own >= wanted)
    }
}

fn is_plain(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

/// The name at the start of a text, which may stand in double quotes, and what follows it.
fn role_name(text: &str) -> (String, &str) {
    let (mut name, mut is_quoted) = (String::new(), false);
    let mut rest = text.trim_start();
    while let Some(c) =
        rest.chars().next().filter(|c| is_quoted || is_plain(*c) || *c == '"' || !c.is_ascii())
    {
        rest = &rest[c.len_utf8()..];
        match rest.strip_prefix('"') {
            Some(after) if c == '"' && is_quoted => {
                name.push(c);
                rest = after;
            }
            _ if c == '"' => is_quoted = !is_quoted,
            _ => name.push(c),
        }
    }
    (name, rest.trim_start())
}

/// A role's name as an access list prints it.
pub fn quote_role(name: &str) -> String {
    if name.chars().all(is_plain) { name.to_owned() } else { format!("\"{}\"", name.replace('"', "\"\"")) }
}

impl fmt::Display for AclItem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}=", quote_role(&self.grantee))?;
        for ((letter, _), granted) in PRIVILEGES.iter().zip(self.granted) {
            if let Some(is_grantable) = granted {
                write!(f, "{letter}{}", if is_grantable { "*" } else { "" })?;
            }
        }
        write!(f, "/{}", quote_role(&self.grantor))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn an_item_reads_back_from_its_text(grantee in "[a\"=/ é]{0,5}", grantor in "[a\"=/ é]{1,5}", granted: [Option<bool>; 15]) {
            let item = AclItem { grantee, grantor, granted };
            prop_assert_eq!(AclItem::parse(&item.to_string()), Ok(item));
        }
    }
}
