//! Prints the subject or issuer of a certificate as OpenSSL does, so that the lines of PostgreSQL's maps match here too.

use x509_parser::asn1_rs::{Tag, ToDer};
use x509_parser::x509::{AttributeTypeAndValue, X509Name};

/// Lines of an OID and its short name. Source: `openssl list -objects` of OpenSSL 3.0, for the arcs that hold attributes of names.
const ATTRIBUTE_NAMES: &str = include_str!("attribute_names.txt");

/// Returns `CN=web,O=Example`, as `openssl x509 -nameopt RFC2253` does.
pub(crate) fn rfc_2253(name: &X509Name<'_>) -> String {
    let attribute = |own: &AttributeTypeAndValue<'_>| {
        let value = match short_name(own).and(text(own)) {
            Some(text) => escape(&text),
            None => {
                let der = own.attr_value().to_der_vec().unwrap_or_else(|_| own.as_slice().to_vec());
                der.iter().fold("#".to_owned(), |digits, byte| digits + &format!("{byte:02X}"))
            }
        };
        format!("{}={value}", label(own))
    };

    let reversed =
        |parts: Vec<String>, separator: &str| parts.into_iter().rev().collect::<Vec<_>>().join(separator);
    reversed(name.iter().map(|part| reversed(part.iter().map(attribute).collect(), "+")).collect(), ",")
}

/// Returns `/O=Example/CN=web`, as `pg_stat_ssl` shows it.
pub(crate) fn with_slashes(name: &X509Name<'_>) -> String {
    name.iter_attributes()
        .map(|own| format!("/{}={}", label(own), text(own).as_deref().unwrap_or("?")))
        .collect()
}

fn short_name(attribute: &AttributeTypeAndValue<'_>) -> Option<&'static str> {
    let oid = attribute.attr_type().to_id_string();
    ATTRIBUTE_NAMES.lines().find_map(|line| line.strip_prefix(&oid)?.strip_prefix(' '))
}

fn label(attribute: &AttributeTypeAndValue<'_>) -> String {
    short_name(attribute).map_or_else(|| attribute.attr_type().to_id_string(), str::to_owned)
}

/// Returns `None` if the value is not a well-formed string.
fn text(attribute: &AttributeTypeAndValue<'_>) -> Option<String> {
    let bytes = attribute.as_slice();
    let character_bytes = match attribute.attr_value().tag() {
        Tag::Utf8String => return String::from_utf8(bytes.to_vec()).ok(),
        Tag::NumericString | Tag::PrintableString | Tag::T61String | Tag::Ia5String => 1,
        Tag::VisibleString | Tag::UtcTime | Tag::GeneralizedTime => 1,
        Tag::BmpString => 2,
        Tag::UniversalString => 4,
        _ => return None,
    };
    let character = |unit: &[u8]| {
        let code = unit.iter().fold(0, |code, byte| (code << 8) | u32::from(*byte));
        char::from_u32(code).filter(|_| unit.len() == character_bytes)
    };
    bytes.chunks(character_bytes).map(character).collect()
}

/// Source: RFC 2253, with OpenSSL's escapes for bytes outside printable ASCII.
fn escape(value: &str) -> String {
    let mut text = String::new();
    for (at, byte) in value.bytes().enumerate() {
        let is_at_edge = (at == 0 && matches!(byte, b' ' | b'#')) || (at + 1 == value.len() && byte == b' ');
        match byte {
            _ if is_at_edge || b",+\"\\<>;".contains(&byte) => text.extend(['\\', char::from(byte)]),
            b' '..=b'~' => text.push(char::from(byte)),
            _ => text.push_str(&format!("\\{byte:02X}")),
        }
    }
    text
}
