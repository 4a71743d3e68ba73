//! Functions and operators of network addresses (manual 9.12). Their comparisons stand with those of the other types.

use super::args::{eval, pure};
use super::f;
use crate::function::{Function, Operator};
use crate::network::inet_text;
use crate::operators::op;
use crate::{Datum, Inet, TypeId as T};
use std::array;

type Mac = [u8; 6];
type Mac8 = [u8; 8];

/// The bytes of a MAC address that name its manufacturer.
const MANUFACTURER_BYTES: usize = 3;
/// The bit that marks a modified EUI-64, as IPv6 uses it.
const SEVENTH_BIT: Mac8 = [0x02, 0, 0, 0, 0, 0, 0, 0];

fn manufacturer<const N: usize>(mut address: [u8; N]) -> [u8; N] {
    address[MANUFACTURER_BYTES..].fill(0);
    address
}

fn and<const N: usize>(a: [u8; N], b: [u8; N]) -> [u8; N] {
    array::from_fn(|at| a[at] & b[at])
}

fn or<const N: usize>(a: [u8; N], b: [u8; N]) -> [u8; N] {
    array::from_fn(|at| a[at] | b[at])
}

fn cidr(inet: Inet) -> Datum {
    Datum::Cidr(inet.network())
}

/// `text(inet)` is absent because the binder takes a call of a type's name for the cast.
pub static FUNCTIONS: &[Function] = &[
    f(598, "abbrev", &[T::INET], T::TEXT, pure!(|a: Inet| a.to_string())),
    f(599, "abbrev", &[T::CIDR], T::TEXT, pure!(|a: Inet| inet_text::abbreviated(a))),
    f(698, "broadcast", &[T::INET], T::INET, pure!(|a: Inet| a.broadcast())),
    f(711, "family", &[T::INET], T::INT4, pure!(|a: Inet| if a.address().is_ipv4() { 4 } else { 6 })),
    f(699, "host", &[T::INET], T::TEXT, pure!(|a: Inet| a.host().to_string())),
    f(1362, "hostmask", &[T::INET], T::INET, pure!(|a: Inet| a.hostmask())),
    f(4063, "inet_merge", &[T::INET, T::INET], T::CIDR, eval!(|a: Inet, b: Inet| a.merge(b).map(cidr))),
    f(
        4071,
        "inet_same_family",
        &[T::INET, T::INET],
        T::BOOL,
        pure!(|a: Inet, b: Inet| a.width() == b.width()),
    ),
    f(697, "masklen", &[T::INET], T::INT4, pure!(|a: Inet| i32::from(a.mask_len()))),
    f(696, "netmask", &[T::INET], T::INET, pure!(|a: Inet| a.hostmask().inverted())),
    f(683, "network", &[T::INET], T::CIDR, pure!(|a: Inet| cidr(a))),
    f(605, "set_masklen", &[T::INET, T::INT4], T::INET, eval!(|a: Inet, n: i32| a.with_mask_len(n))),
    f(
        635,
        "set_masklen",
        &[T::CIDR, T::INT4],
        T::CIDR,
        eval!(|a: Inet, n: i32| a.with_mask_len(n).map(cidr)),
    ),
    f(753, "trunc", &[T::MACADDR], T::MACADDR, pure!(|a: Mac| manufacturer(a))),
    f(4112, "trunc", &[T::MACADDR8], T::MACADDR8, pure!(|a: Mac8| manufacturer(a))),
    f(4125, "macaddr8_set7bit", &[T::MACADDR8], T::MACADDR8, pure!(|a: Mac8| or(a, SEVENTH_BIT))),
];

pub static OPERATORS: &[Operator] = &[
    op(931, "<<", Some(T::INET), T::INET, T::BOOL, pure!(|a: Inet, b: Inet| b.strictly_contains(a))),
    op(932, "<<=", Some(T::INET), T::INET, T::BOOL, pure!(|a: Inet, b: Inet| b.contains(a))),
    op(933, ">>", Some(T::INET), T::INET, T::BOOL, pure!(|a: Inet, b: Inet| a.strictly_contains(b))),
    op(934, ">>=", Some(T::INET), T::INET, T::BOOL, pure!(|a: Inet, b: Inet| a.contains(b))),
    op(3552, "&&", Some(T::INET), T::INET, T::BOOL, pure!(|a: Inet, b: Inet| a.contains(b) || b.contains(a))),
    op(2634, "~", None, T::INET, T::INET, pure!(|a: Inet| a.inverted())),
    op(2635, "&", Some(T::INET), T::INET, T::INET, eval!(|a: Inet, b: Inet| a.and(b))),
    op(2636, "|", Some(T::INET), T::INET, T::INET, eval!(|a: Inet, b: Inet| a.or(b))),
    op(2637, "+", Some(T::INET), T::INT8, T::INET, eval!(|a: Inet, n: i64| a.offset(n.into()))),
    op(2638, "+", Some(T::INT8), T::INET, T::INET, eval!(|n: i64, a: Inet| a.offset(n.into()))),
    op(2639, "-", Some(T::INET), T::INT8, T::INET, eval!(|a: Inet, n: i64| a.offset(-i128::from(n)))),
    op(2640, "-", Some(T::INET), T::INET, T::INT8, eval!(|a: Inet, b: Inet| a.difference(b))),
    op(3147, "~", None, T::MACADDR, T::MACADDR, pure!(|a: Mac| a.map(|octet| !octet))),
    op(3148, "&", Some(T::MACADDR), T::MACADDR, T::MACADDR, pure!(|a: Mac, b: Mac| and(a, b))),
    op(3149, "|", Some(T::MACADDR), T::MACADDR, T::MACADDR, pure!(|a: Mac, b: Mac| or(a, b))),
    op(3368, "~", None, T::MACADDR8, T::MACADDR8, pure!(|a: Mac8| a.map(|octet| !octet))),
    op(3369, "&", Some(T::MACADDR8), T::MACADDR8, T::MACADDR8, pure!(|a: Mac8, b: Mac8| and(a, b))),
    op(3370, "|", Some(T::MACADDR8), T::MACADDR8, T::MACADDR8, pure!(|a: Mac8, b: Mac8| or(a, b))),
];
