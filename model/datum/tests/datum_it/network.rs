//! Network addresses as bytes: keys, stored values, and what a client may send.

use core::net::IpAddr;
use datum::{Datum, EvalContext, Inet, TypeId, binary_format, compare, key, text_format, value_format};
use proptest::prelude::*;

fn key_of(value: &Datum) -> Vec<u8> {
    let mut out = Vec::new();
    key::encode(&mut out, value.natural_type(), value);
    out
}

#[test]
fn stored_bytes_stay_as_they_are() {
    let ctx = EvalContext::default();
    for (ty, text, as_key, as_value) in [
        (TypeId::INET, "10.1.2.3/8", "01040a00000008040a010203", "1c08040a010203"),
        (TypeId::CIDR, "10.0.0.0/8", "01040a00000008040a000000", "1d08040a000000"),
        (TypeId::MACADDR, "08:00:2b:01:02:03", "0108002b010203", "1e08002b010203"),
        (TypeId::MACADDR8, "08:00:2b:01:02:03:04:05", "0108002b0102030405", "1f08002b0102030405"),
    ] {
        let value = text_format::input(ty.plain(), text, &ctx).unwrap();
        let mut stored = Vec::new();
        value_format::encode(&mut stored, &value);
        assert_eq!(hex::encode(key_of(&value)), as_key);
        assert_eq!(hex::encode(&stored), as_value);

        for read in [key::decode(ty, &mut &key_of(&value)[..]), value_format::decode(&mut &stored[..])] {
            assert_eq!(text_format::output(&read.unwrap(), ty, &ctx), text);
        }
    }
}

#[test]
fn malformed_binary_networks_are_refused() {
    for body in ["", "020801", "090801040a000000", "030801040a000000", "022101040a000000", "020801040a000001"]
    {
        let read =
            binary_format::input(TypeId::CIDR.plain(), &hex::decode(body).unwrap(), &EvalContext::default());
        assert!(read.is_err(), "{body}");
    }
}

fn inet() -> impl Strategy<Value = Datum> {
    (any::<IpAddr>(), any::<u8>()).prop_map(|(address, n)| {
        Datum::Inet(Inet::new(address, n % (Inet::from(address).width() + 1)).unwrap())
    })
}

proptest! {
    #[test]
    fn keys_sort_as_addresses_do(a in inet(), b in inet()) {
        prop_assert_eq!(key_of(&a).cmp(&key_of(&b)), compare::compare(TypeId::INET, &a, &b));
    }

    #[test]
    fn a_printed_address_reads_back(a in inet()) {
        let ctx = EvalContext::default();
        let text = text_format::output(&a, TypeId::INET, &ctx);
        prop_assert_eq!(key_of(&text_format::input(TypeId::INET.plain(), &text, &ctx).unwrap()), key_of(&a));
    }
}
