//! Properties of the formats, the order and the index on random cubes. `meridian/tests/sql/cube.slt` has PostgreSQL's answers.

use super::order::{from_sort_key, sort_key};
use super::search::INVERTED;
use super::*;
use datum::functions::args::IntoDatum;
use datum::terms::Group;
use datum::{Datum, EvalContext};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

fn bytes_of(sides: &[Side]) -> Vec<u8> {
    sides.iter().copied().collect::<CubeBytes>().0
}

fn text_of(bytes: &[u8]) -> String {
    let mut text = String::new();
    text::write(&mut text, bytes, &EvalContext::default());
    text
}

/// Every form of accepted bytes leads back to them.
fn check_forms(bytes: &[u8]) {
    assert_eq!(text_of(&text::parse(&text_of(bytes)).unwrap()), text_of(bytes));
    assert_eq!(value::receive(bytes).unwrap(), bytes);
    assert_eq!(sort_key(&from_sort_key(&sort_key(bytes)).unwrap()), sort_key(bytes));
}

/// Whether a search of the index finds a value.
fn is_found(value: &[u8], operator: &str, operand: &[u8]) -> bool {
    let [value, operand]: [Datum; 2] = [value, operand].map(|bytes| CubeBytes(bytes.to_vec()).into_datum());
    let terms = (INVERTED.terms)(&value).unwrap();
    let is_satisfied = |group: &Group| {
        let is_in_range =
            |term: &Vec<u8>| group.ranges.iter().any(|range| (&range.first..=&range.through).contains(&term));
        terms.iter().any(|term| group.terms.contains(term) || is_in_range(term))
    };
    (INVERTED.search)(operator, &operand).unwrap().iter().all(is_satisfied)
}

#[test]
fn the_index_leaves_out_cubes_that_are_elsewhere_on_any_axis() {
    let operand = text::parse("(10, -5, 100),(12, 5, 200)").unwrap();
    for elsewhere in ["(13, 0, 150)", "(11, -6, 150)", "(11, 0, 300),(11, 1, 400)"] {
        for operator in ["=", "&&", "@>", "<@"] {
            assert!(
                !is_found(&text::parse(elsewhere).unwrap(), operator, &operand),
                "{elsewhere} {operator}"
            );
        }
    }
}

fn sides(special: &[f64]) -> impl Strategy<Value = Vec<Side>> + use<> {
    let numbers = [&[-3.0, -1.0, -0.0, 0.0, 1.0, 1.000_000_001, 2.5, 7.0], special].concat();
    let number = || proptest::sample::select(numbers.clone());
    vec((number(), number()).prop_map(|(first, second)| Side::new(first, second)), 0..5)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, rng_seed: RngSeed::Fixed(1), ..Default::default() })]

    #[test]
    fn any_text_is_refused_or_round_trips(text in r"([-+.,,()\[\] eé]|[0-9]{1,3}|inf|nan|\(1,2\)|\(-0,3e1\),){0,6}") {
        text::parse(&text).iter().for_each(|bytes| check_forms(bytes));
    }

    #[test]
    fn damaged_bytes_are_refused_or_round_trip(sides in sides(&[f64::NAN]), at in 0..80usize, byte: u8, cut in 0..200usize) {
        let damaged = |mut bytes: Vec<u8>| {
            bytes.get_mut(at).into_iter().for_each(|own| *own = byte);
            bytes.truncate(cut);
            bytes
        };
        let bytes = bytes_of(&sides);
        check_forms(&bytes);
        from_sort_key(&damaged(sort_key(&bytes))).iter().for_each(|bytes| check_forms(bytes));
        value::receive(&damaged(bytes)).iter().for_each(|bytes| check_forms(bytes));
    }

    #[test]
    fn sort_keys_compare_as_corners_padded_with_zeros(a in sides(&[f64::INFINITY]), b in sides(&[f64::NEG_INFINITY])) {
        let corners = |sides: &[Side]| {
            let padded = || (0..5).map(|index| sides.get(index).copied().unwrap_or_default());
            (padded().map(Side::low).chain(padded().map(Side::high)).collect::<Vec<f64>>(), sides.len())
        };
        let by_keys = sort_key(&bytes_of(&a)).cmp(&sort_key(&bytes_of(&b)));
        prop_assert_eq!(Some(by_keys), corners(&a).partial_cmp(&corners(&b)));
    }

    #[test]
    fn the_index_finds_every_cube_that_meets_a_condition(
        value in sides(&[f64::NAN, f64::NEG_INFINITY]),
        operand in sides(&[f64::NAN, f64::INFINITY]),
    ) {
        let (value, operand) = (bytes_of(&value), bytes_of(&operand));
        let (a, b) = (Cube::read(&value).unwrap(), Cube::read(&operand).unwrap());

        prop_assert!(is_found(&value, "=", &from_sort_key(&sort_key(&value)).unwrap()));
        prop_assert!(is_found(&value, "&&", &operand) || !overlaps(a, b));
        prop_assert!(is_found(&value, "@>", &operand) || !contains(a, b));
        prop_assert!(is_found(&value, "<@", &operand) || !contains(b, a));
    }
}
