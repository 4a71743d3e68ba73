//! MAC addresses of six bytes (macaddr) and of eight (macaddr8): their text, and how one becomes the other.

use crate::DatumError;
use std::fmt::Write;

const SEPARATORS: [char; 3] = [':', '-', '.'];

/// Splits an address at the first kind of separator in it; another kind stays in the groups.
fn groups(text: &str) -> (Option<char>, std::str::Split<'_, char>) {
    let separator = text.chars().find(|c| SEPARATORS.contains(c));
    (separator, text.trim_ascii().split(separator.unwrap_or(':')))
}

/// Reads `08:00:2b:01:02:03`, `08002b:010203`, `0800.2b01.0203`, each of these with dashes, and `08002b010203`.
pub(crate) fn parse_macaddr(text: &str) -> Result<[u8; 6], DatumError> {
    let invalid = || DatumError::invalid_text("macaddr", text);
    let (separator, groups) = groups(text);
    let octets_per_group = match (separator, groups.clone().count()) {
        (Some(':' | '-'), 6) => 1,
        (Some('.' | '-'), 3) => 2,
        (Some(':' | '-'), 2) => 3,
        (None, _) => 6,
        _ => return Err(invalid()),
    };

    let mut address = [0; 6];
    for (octets, group) in address.chunks_mut(octets_per_group).zip(groups) {
        if octets_per_group > 1 {
            hex::decode_to_slice(group, octets).map_err(|_| invalid())?;
            continue;
        }

        // An octet that stands alone may have any number of digits.
        let number = u64::from_str_radix(group, 16).map_err(|_| invalid())?;
        octets[0] = u8::try_from(number).map_err(|_| {
            DatumError::NumericValueOutOfRange(format!(
                "invalid octet value in \"macaddr\" value: \"{text}\""
            ))
        })?;
    }
    Ok(address)
}

/// Reads six or eight pairs of digits, with one kind of separator between any of them.
pub(crate) fn parse_macaddr8(text: &str) -> Result<[u8; 8], DatumError> {
    let invalid = || DatumError::invalid_text("macaddr8", text);
    let mut octets = Vec::new();
    for group in groups(text).1 {
        octets.extend(hex::decode(group).ok().filter(|group| !group.is_empty()).ok_or_else(invalid)?);
    }
    octets[..].try_into().or_else(|_| octets[..].try_into().map(widen)).map_err(|_| invalid())
}

pub(crate) fn write(out: &mut String, address: &[u8]) {
    for (at, octet) in address.iter().enumerate() {
        // Writing to a String does not fail.
        let _ = write!(out, "{}{octet:02x}", if at == 0 { "" } else { ":" });
    }
}

/// Turns an EUI-48 into an EUI-64.
pub(crate) fn widen([a, b, c, d, e, f]: [u8; 6]) -> [u8; 8] {
    [a, b, c, 0xFF, 0xFE, d, e, f]
}

/// Undoes `widen`.
pub(crate) fn narrow(address: [u8; 8]) -> Result<[u8; 6], DatumError> {
    match address {
        [a, b, c, 0xFF, 0xFE, d, e, f] => Ok([a, b, c, d, e, f]),
        _ => Err(DatumError::MacaddrOutOfRange),
    }
}
