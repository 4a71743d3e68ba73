//! The text of inet and cidr. The standard library reads and prints IPv6; IPv4 has short forms that it does not know.

use super::Inet;
use crate::DatumError;
use core::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::fmt;

pub(crate) fn parse_inet(text: &str) -> Result<Inet, DatumError> {
    parse(text, ipv4_host).ok_or_else(|| DatumError::invalid_text("inet", text))
}

pub(crate) fn parse_cidr(text: &str) -> Result<Inet, DatumError> {
    let cidr = parse(text, ipv4_network).ok_or_else(|| DatumError::invalid_text("cidr", text))?;
    if cidr != cidr.network() {
        return Err(DatumError::CidrWithHostBits(text.into()));
    }
    Ok(cidr)
}

fn parse(text: &str, ipv4: fn(&str, Option<u8>) -> Option<Inet>) -> Option<Inet> {
    let (address, mask_len) = match text.split_once('/') {
        Some((address, len)) => (address, Some(decimal(len)?)),
        None => (text, None),
    };
    if address.contains(':') {
        Inet::new(ipv6(address)?.into(), mask_len.unwrap_or(128))
    } else {
        ipv4(address, mask_len)
    }
}

/// Reads digits without a sign.
fn decimal(text: &str) -> Option<u8> {
    text.parse().ok().filter(|_| !text.starts_with('+'))
}

fn dotted(text: &str) -> Option<Vec<u8>> {
    text.splitn(4, '.').map(decimal).collect()
}

fn padded(octets: &[u8], mask_len: u8) -> Option<Inet> {
    let mut all = [0; 4];
    all.get_mut(..octets.len())?.copy_from_slice(octets);
    Inet::new(all.into(), mask_len)
}

/// An inet may leave out the octets that its mask does not wholly cover: `10.1/16`.
fn ipv4_host(address: &str, mask_len: Option<u8>) -> Option<Inet> {
    let octets = dotted(address.strip_suffix('.').unwrap_or(address))?;
    let mask_len = mask_len.unwrap_or(32);
    padded(&octets, mask_len).filter(|_| usize::from(mask_len / 8) <= octets.len())
}

/// A cidr may be hexadecimal, and may leave out trailing octets and the mask. The mask is then that of the address's class,
/// or as long as the written octets if these are longer.
fn ipv4_network(address: &str, mask_len: Option<u8>) -> Option<Inet> {
    let octets = match address.strip_prefix("0x").or_else(|| address.strip_prefix("0X")) {
        Some(digits) => hex::decode(digits.to_owned() + &"0".repeat(digits.len() % 2)).ok()?,
        None => dotted(address)?,
    };

    let written_len = u8::try_from(octets.len() * 8).ok()?;
    let implied_len = match octets[..] {
        [] => return None,
        [224] => 4,
        [0..128 | 224..240, ..] => written_len,
        [128..192, ..] => written_len.max(16),
        [192..224, ..] => written_len.max(24),
        [240..=255, ..] => 32,
    };
    padded(&octets, mask_len.unwrap_or(implied_len))
}

/// An embedded IPv4 address may leave out trailing octets: `::ffff:1.2.3`.
fn ipv6(address: &str) -> Option<Ipv6Addr> {
    match address.matches('.').count() {
        dots @ 1..3 => (address.to_owned() + &".0".repeat(3 - dots)).parse().ok(),
        _ => address.parse().ok(),
    }
}

/// Prints as inet does, without the mask of a single host.
impl fmt::Display for Inet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.address() {
            // The standard library prints an IPv4-compatible address in hexadecimal.
            IpAddr::V6(address) if matches!(address.segments(), [0, 0, 0, 0, 0, 0, 1..=u16::MAX, _]) => {
                write!(f, "::{}", Ipv4Addr::from_bits(address.to_bits() as u32))?;
            }
            address => write!(f, "{address}")?,
        }
        if self.mask_len() < self.width() {
            write!(f, "/{}", self.mask_len())?;
        }
        Ok(())
    }
}

/// Prints as cidr and the casts to text do, always with the mask.
pub(crate) fn with_mask(inet: Inet) -> String {
    format!("{}/{}", inet.host(), inet.mask_len())
}

/// Prints only as much of a network as its mask covers: `10.1/16`.
pub(crate) fn abbreviated(cidr: Inet) -> String {
    let mask_len = usize::from(cidr.mask_len());
    let address = match cidr.address() {
        IpAddr::V4(address) => join_octets(&address.octets()[..mask_len.div_ceil(8).max(1)]),
        IpAddr::V6(address) => abbreviated_ipv6(address, mask_len),
    };
    format!("{address}/{mask_len}")
}

fn join_octets(octets: &[u8]) -> String {
    octets.iter().map(u8::to_string).collect::<Vec<_>>().join(".")
}

fn abbreviated_ipv6(address: Ipv6Addr, mask_len: usize) -> String {
    let groups = &address.segments()[..mask_len.div_ceil(16).max(2)];
    let embedded = || join_octets(&address.octets()[12..mask_len.div_ceil(8).max(14)]);
    match groups {
        [0, 0, 0, 0, 0, 0xFFFF, _, ..] => return format!("::ffff:{}", embedded()),
        [0, 0, 0, 0, 0, 0, 1..=u16::MAX, ..] => return format!("::{}", embedded()),
        _ => {}
    }

    // The first of the longest runs of zeros is left out, even if it is a single group.
    let zeros_from = |at: usize| groups[at..].iter().take_while(|group| **group == 0).count();
    let start = (0..groups.len()).rev().max_by_key(|at| zeros_from(*at)).unwrap_or(0);
    let join = |groups: &[u16]| groups.iter().map(|group| format!("{group:x}")).collect::<Vec<_>>().join(":");
    match zeros_from(start) {
        0 => join(groups),
        zeros => format!("{}::{}", join(&groups[..start]), join(&groups[start + zeros..])),
    }
}
