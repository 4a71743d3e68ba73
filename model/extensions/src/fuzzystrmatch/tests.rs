//! Properties of the codes and distances on random texts. `meridian/tests/sql/fuzzystrmatch.slt` has PostgreSQL's answers.

use super::*;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

/// The definition of the distance, in exponential time.
fn edit_cost(a: &[char], b: &[char], costs @ [insertion, deletion, substitution]: [i32; 3]) -> i32 {
    let ([first, a_rest @ ..], [other, b_rest @ ..]) = (a, b) else {
        return a.len() as i32 * deletion + b.len() as i32 * insertion;
    };
    let substituted = edit_cost(a_rest, b_rest, costs) + i32::from(first != other) * substitution;
    substituted.min(edit_cost(a, b_rest, costs) + insertion).min(edit_cost(a_rest, b, costs) + deletion)
}

#[test]
fn a_distance_beyond_the_integers_is_an_error() {
    let costs = Costs::new(i32::MAX, i32::MAX, i32::MAX);
    assert_eq!(levenshtein("a", "b", costs, Some(i32::MAX)), Ok(i32::MAX));
    assert_eq!(levenshtein("aa", "bb", costs, Some(10)), Ok(11));
    assert_eq!(levenshtein("aa", "bb", costs, None), Err(DatumError::out_of_range("levenshtein distance")));
}

#[test]
fn older_indexes_keep_the_order_of_their_codes() {
    assert_eq!(daitch_mokotoff("szjc").unwrap(), ["450000", "400000", "440000"]);
    assert_eq!(super::codes_of_0_10("szjc").unwrap(), ["450000", "440000", "400000"]);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_000, rng_seed: RngSeed::Fixed(1), ..Default::default() })]

    #[test]
    fn codes_are_bounded_and_ignore_case(text in "[a-zA-Z 1ñр]{0,12}", length in 1..6) {
        let (upper, codes) = (text.to_ascii_uppercase(), double_metaphone(&text));
        prop_assert!(codes.primary.len() <= 4 && codes.alternate.len() <= 4);
        prop_assert_eq!(codes.primary, double_metaphone(&upper).primary);

        prop_assert!(matches!(soundex(&text).len(), 0 | 4));
        prop_assert!(daitch_mokotoff(&text).unwrap().iter().all(|code| code.len() == 6));
        prop_assert_eq!(daitch_mokotoff(&text), daitch_mokotoff(&upper));
        prop_assert_eq!(difference(&text, &upper), 4);

        let (short, long) = (checked_metaphone(&text, length).unwrap(), checked_metaphone(&upper, 255).unwrap());
        prop_assert_eq!(&short, &long[..long.len().min(length as usize)]);
    }

    #[test]
    fn a_distance_is_exact_up_to_its_bound(
        a in "[abé]{1,5}",
        b in "[abé]{1,5}",
        costs in [0..4, 0..4, 0..4],
        bound in 0..9,
    ) {
        let [source, target] = [&a, &b].map(|text| text.chars().collect::<Vec<char>>());
        let expected = edit_cost(&source, &target, costs);
        let costs = Costs::new(costs[0], costs[1], costs[2]);
        prop_assert_eq!(levenshtein(&a, &b, costs, None), Ok(expected));
        prop_assert_eq!(levenshtein(&a, &b, costs, Some(bound)), Ok(expected.min(bound + 1)));
    }
}
