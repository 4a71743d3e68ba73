//! An IPv4 or IPv6 address with the length of its network mask: order, containment, arithmetic and the wire format.
//!
//! Both inet and cidr hold an `Inet`. A cidr has no bit set to the right of its mask.

use crate::{DatumError, TypeId};
use core::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::cmp::Ordering;

/// The numbers of the address families in PostgreSQL's binary format.
const WIRE_IPV4: u8 = 2;
const WIRE_IPV6: u8 = 3;

/// An address and its mask, which is never longer than the address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Inet {
    address: IpAddr,
    mask_len: u8,
}

impl From<IpAddr> for Inet {
    fn from(address: IpAddr) -> Inet {
        Inet { address, mask_len: if address.is_ipv4() { 32 } else { 128 } }
    }
}

impl Inet {
    /// Gives `None` if the mask is longer than the address.
    pub fn new(address: IpAddr, mask_len: u8) -> Option<Inet> {
        Some(Inet { address, mask_len }).filter(|inet| mask_len <= inet.width())
    }

    /// As `new`, of 4 or 16 bytes in network order.
    pub(crate) fn from_octets(octets: &[u8], mask_len: u8) -> Option<Inet> {
        let address = match <[u8; 4]>::try_from(octets) {
            Ok(octets) => IpAddr::from(octets),
            Err(_) => IpAddr::from(<[u8; 16]>::try_from(octets).ok()?),
        };
        Inet::new(address, mask_len)
    }

    pub fn address(self) -> IpAddr {
        self.address
    }

    pub fn mask_len(self) -> u8 {
        self.mask_len
    }

    /// The bits of the address: 32 or 128.
    pub fn width(self) -> u8 {
        Inet::from(self.address).mask_len
    }

    /// Appends the number of the address's bytes, and these in network order.
    pub(crate) fn put_address(self, out: &mut Vec<u8>) {
        let len = self.width() / 8;
        out.push(len);
        out.extend_from_slice(&self.bits().to_be_bytes()[usize::from(16 - len)..]);
    }

    fn bits(self) -> u128 {
        match self.address {
            IpAddr::V4(address) => address.to_bits().into(),
            IpAddr::V6(address) => address.to_bits(),
        }
    }

    /// Keeps family and mask, and drops the bits that the family has no room for.
    fn with_bits(self, bits: u128) -> Inet {
        let address = match self.address {
            IpAddr::V4(_) => Ipv4Addr::from_bits(bits as u32).into(),
            IpAddr::V6(_) => Ipv6Addr::from_bits(bits).into(),
        };
        Inet { address, ..self }
    }

    /// Ones to the right of the mask.
    fn host_bits(self) -> u128 {
        !u128::MAX.unbounded_shl(u32::from(self.width() - self.mask_len))
    }

    /// The address alone, with the longest mask.
    pub(crate) fn host(self) -> Inet {
        self.address.into()
    }

    pub(crate) fn network(self) -> Inet {
        self.with_bits(self.bits() & !self.host_bits())
    }

    pub(crate) fn broadcast(self) -> Inet {
        self.with_bits(self.bits() | self.host_bits())
    }

    pub(crate) fn hostmask(self) -> Inet {
        self.with_bits(self.host_bits()).host()
    }

    pub(crate) fn inverted(self) -> Inet {
        self.with_bits(!self.bits())
    }

    /// A length of -1 stands for the longest mask.
    pub(crate) fn with_mask_len(self, len: i32) -> Result<Inet, DatumError> {
        if len == -1 {
            return Ok(self.host());
        }
        let changed = u8::try_from(len).ok().and_then(|len| Inet::new(self.address, len));
        changed.ok_or_else(|| DatumError::InvalidParameterValue(format!("invalid mask length: {len}")))
    }

    /// Whether the network of `other` is this one's or a part of it.
    pub fn contains(self, other: Inet) -> bool {
        self.width() == other.width()
            && self.mask_len <= other.mask_len
            && (self.bits() ^ other.bits()) & !self.host_bits() == 0
    }

    pub(crate) fn strictly_contains(self, other: Inet) -> bool {
        self.mask_len < other.mask_len && self.contains(other)
    }

    /// The smallest network that contains both.
    pub(crate) fn merge(self, other: Inet) -> Result<Inet, DatumError> {
        if self.width() != other.width() {
            let text = "cannot merge addresses from different families";
            return Err(DatumError::InvalidParameterValue(text.into()));
        }

        let common_len = (self.bits() ^ other.bits()).leading_zeros() as u8 - (128 - self.width());
        Ok(Inet { mask_len: common_len.min(self.mask_len).min(other.mask_len), ..self }.network())
    }

    pub(crate) fn and(self, other: Inet) -> Result<Inet, DatumError> {
        self.check_family(other, "AND")?;
        Ok(Inet { mask_len: self.mask_len.max(other.mask_len), ..self.with_bits(self.bits() & other.bits()) })
    }

    pub(crate) fn or(self, other: Inet) -> Result<Inet, DatumError> {
        self.check_family(other, "OR")?;
        Ok(Inet { mask_len: self.mask_len.max(other.mask_len), ..self.with_bits(self.bits() | other.bits()) })
    }

    pub(crate) fn offset(self, by: i128) -> Result<Inet, DatumError> {
        let bits = self.bits().checked_add_signed(by).ok_or_else(out_of_range)?;
        Some(self.with_bits(bits)).filter(|moved| moved.bits() == bits).ok_or_else(out_of_range)
    }

    /// The difference of IPv6 addresses wraps around at 128 bits, as in PostgreSQL.
    pub(crate) fn difference(self, other: Inet) -> Result<i64, DatumError> {
        self.check_family(other, "subtract")?;
        i64::try_from(self.bits().wrapping_sub(other.bits()) as i128).map_err(|_| out_of_range())
    }

    fn check_family(self, other: Inet, operation: &str) -> Result<(), DatumError> {
        if self.width() == other.width() {
            return Ok(());
        }
        Err(DatumError::InvalidParameterValue(format!("cannot {operation} inet values of different sizes")))
    }

    /// Appends the binary format: family, length of the mask, whether it is a cidr, length of the address, address.
    pub(crate) fn send_into(self, out: &mut Vec<u8>, ty: TypeId) {
        let family = if self.address.is_ipv4() { WIRE_IPV4 } else { WIRE_IPV6 };
        out.extend_from_slice(&[family, self.mask_len, u8::from(ty == TypeId::CIDR)]);
        self.put_address(out);
    }

    /// Reads the binary format. The type decides whether it is a cidr, not the flag.
    pub(crate) fn receive(body: &[u8], ty: TypeId) -> Result<Inet, DatumError> {
        let invalid = |why: &str| DatumError::InvalidBinaryRepresentation {
            type_name: ty.to_string(),
            why: why.into(),
        };
        let [family, mask_len, _, len, octets @ ..] = body else {
            return Err(invalid("the header has fewer than 4 bytes"));
        };
        if !matches!((*family, *len, octets.len()), (WIRE_IPV4, 4, 4) | (WIRE_IPV6, 16, 16)) {
            return Err(invalid("the address is neither 4 bytes of IPv4 nor 16 bytes of IPv6"));
        }

        match Inet::from_octets(octets, *mask_len) {
            None => Err(invalid("the mask is longer than the address")),
            Some(inet) if ty == TypeId::CIDR && inet != inet.network() => {
                Err(invalid("bits are set to the right of the mask"))
            }
            Some(inet) => Ok(inet),
        }
    }
}

fn out_of_range() -> DatumError {
    DatumError::NumericValueOutOfRange("result is out of range".into())
}

/// IPv4 comes before IPv6, and a network right before the smaller ones that it contains.
impl Ord for Inet {
    fn cmp(&self, other: &Inet) -> Ordering {
        let rank = |inet: &Inet| (inet.network().address, inet.mask_len, inet.address);
        rank(self).cmp(&rank(other))
    }
}

impl PartialOrd for Inet {
    fn partial_cmp(&self, other: &Inet) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
