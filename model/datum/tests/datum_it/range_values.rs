//! Range values and multiranges: their algebra against sets of points, and their formats against each other.

use datum::range_types::{BUILT_IN, RangeValue};
use datum::{Datum, EvalContext, Numeric, TypeId, binary_format, compare, key, text_format, value_format};
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};
use std::sync::Arc;

/// Bounds are the even numbers below this, so the odd ones tell what lies between two bounds.
const POINTS: i64 = 16;

fn read(ty: TypeId, text: &str) -> Datum {
    text_format::input(ty.plain(), text, &EvalContext::default()).unwrap()
}

fn printed(value: &Datum) -> String {
    text_format::output(value, value.natural_type(), &EvalContext::default())
}

fn multirange(ty: TypeId, ranges: &[String]) -> Arc<RangeValue> {
    let Datum::Range(value) = read(ty, &format!("{{{}}}", ranges.join(","))) else { panic!("no multirange") };
    value
}

fn range_text() -> impl Strategy<Value = String> {
    (-1..=POINTS / 2, -1..=POINTS / 2, "[\\[(]", "[\\])]").prop_map(|(a, b, opening, closing)| {
        let bound =
            |n: i64, none: i64| if n == none { String::new() } else { (2 * n.clamp(0, 7)).to_string() };
        format!("{opening}{},{}{closing}", bound(a.min(b), -1), bound(a.max(b), POINTS / 2))
    })
}

fn range_texts() -> impl Strategy<Value = Vec<String>> {
    proptest::collection::vec(range_text(), 0..4)
}

/// One bit for each number that a value of numerics contains.
fn points(value: &RangeValue) -> u32 {
    (-1..POINTS)
        .fold(0, |bits, n| bits << 1 | u32::from(value.contains_element(&Datum::Numeric(Numeric::from(n)))))
}

fn key_of(value: &Datum) -> Vec<u8> {
    let mut out = Vec::new();
    key::encode(&mut out, value.natural_type(), value);
    out
}

proptest! {
    #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

    #[test]
    fn operators_agree_with_sets_of_points(a in range_texts(), b in range_texts()) {
        let (a, b) = (multirange(TypeId::NUMMULTIRANGE, &a), multirange(TypeId::NUMMULTIRANGE, &b));
        let (x, y) = (points(&a), points(&b));
        prop_assert_eq!(points(&a.union(&b).unwrap()), x | y);
        prop_assert_eq!(points(&a.intersection(&b)), x & y);
        prop_assert_eq!(points(&a.difference(&b).unwrap()), x & !y);
        prop_assert_eq!(a.overlaps(&b), x & y != 0);
        prop_assert_eq!(a.contains(&b), x & y == y);
        prop_assert_eq!(a.compare(&b).is_eq(), x == y);
    }

    #[test]
    fn keys_sort_as_values_do(a in range_texts(), b in range_texts()) {
        for ty in [TypeId::INT4MULTIRANGE, TypeId::NUMMULTIRANGE] {
            let (a, b) = (multirange(ty, &a), multirange(ty, &b));
            for (a, b) in [(a.hull().into(), b.hull().into()), (Datum::Range(a), Datum::Range(b))] {
                prop_assert_eq!(key_of(&a).cmp(&key_of(&b)), compare::compare(a.natural_type(), &a, &b));
            }
        }
    }

    #[test]
    fn values_come_back_from_every_format(texts in range_texts()) {
        let whole = multirange(TypeId::NUMMULTIRANGE, &texts);
        for value in [whole.hull().into(), Datum::Range(whole)] {
            let (ty, text) = (value.natural_type(), printed(&value));
            let (mut sent, mut stored) = (Vec::new(), Vec::new());
            binary_format::output_into(&mut sent, &value, ty);
            value_format::encode(&mut stored, &value);

            let received = binary_format::input(ty.plain(), &sent, &EvalContext::default()).unwrap();
            let keyed = key::decode(ty, &mut &key_of(&value)[..]).unwrap();
            for back in [read(ty, &text), received, keyed, value_format::decode(&mut &stored[..]).unwrap()] {
                prop_assert_eq!(&printed(&back), &text);
            }
            prop_assert_eq!(value_format::peek::split_first(&stored), Some((&stored[..], &[][..])));
        }
    }

    #[test]
    fn malformed_input_is_an_error(text in r#"(empty|[\[\](){}," \\é1-]){0,12}"#, bytes in proptest::collection::vec(0u8..9, 0..30)) {
        for ty in BUILT_IN.into_iter().flat_map(|kind| [kind.range, kind.multirange]) {
            if let Ok(value) = text_format::input(ty.plain(), &text, &EvalContext::default()) {
                prop_assert_eq!(key_of(&read(ty, &printed(&value))), key_of(&value));
            }
            let _ = binary_format::input(ty.plain(), &bytes, &EvalContext::default());
            let _ = key::decode(ty, &mut &bytes[..]);
        }
    }
}

#[test]
fn stored_bytes_never_change() {
    let hex = |bytes: Vec<u8>| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    let value = read(TypeId::INT4MULTIRANGE, "{(,1),[2,3]}");
    assert_eq!(hex(key_of(&value)), "0101000180000001010101800000020101800000040100");

    let mut stored = Vec::new();
    value_format::encode(&mut stored, &value);
    assert_eq!(hex(stored), "41e322020000010402010404010408");
}
