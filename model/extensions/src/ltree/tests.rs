//! Properties of the parsers, the matcher and the index terms of ltree.

use super::condition::Condition;
use super::lquery::{LQUERY, Level, Lquery};
use super::ltxtquery::LTXTQUERY;
use super::path::{self, LTREE, Path};
use super::{LQUERY_CODEC, LTREE_CODEC, LTXTQUERY_CODEC, index, parse_lquery, parse_ltree, parse_ltxtquery};
use crate::search_check::{finds, seeded};
use datum::{Datum, EvalContext};
use proptest::prelude::*;

const PATH: &str = "([abA_]{1,3}(\\.[abA_-]{1,2}){0,4})?";

fn lquery() -> impl Strategy<Value = String> {
    let level = "(\\*|!?[abA_]{1,2}[%@*]{0,2}(\\|[ab]\\*?)?)(\\{[01]?,[12]?\\})?";
    prop::collection::vec(level, 1..4).prop_map(|levels| levels.join("."))
}

fn ltree(text: &str) -> Datum {
    Datum::Packed(LTREE, parse_ltree(text).unwrap().into())
}

/// Tries every length for every level.
fn matches_by_backtracking(levels: &[Level<'_>], labels: &[&str]) -> bool {
    let Some((level, rest)) = levels.split_first() else { return labels.is_empty() };
    let accepts = |label: &&str| {
        level.variants.is_empty()
            || level.variants.iter().any(|own| own.matches(label).unwrap()) != level.is_negated
    };
    let (min, max) = level.bounds();
    (min..=max.min(labels.len()))
        .any(|count| labels[..count].iter().all(accepts) && matches_by_backtracking(rest, &labels[count..]))
}

fn is_found(value: &Datum, operator: &str, operand: &Datum) -> bool {
    finds(&index::search(operator, operand).unwrap(), &index::terms(value).unwrap())
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn what_a_parser_accepts_survives_both_formats(text in "[ab1é_.*@%|!&(){}, -]{0,7}") {
        for codec in [LTREE_CODEC, LQUERY_CODEC, LTXTQUERY_CODEC] {
            let Ok(held) = (codec.parse)(&text) else { continue };
            prop_assert!((codec.is_valid)(&held));

            let (wire, mut printed, mut sent) = (codec.wire.unwrap(), String::new(), Vec::new());
            (codec.write)(&mut printed, &held, &EvalContext::default());
            (wire.send)(&mut sent, &held);
            prop_assert_eq!(&(codec.parse)(&printed).unwrap(), &held);
            prop_assert_eq!(&(wire.receive)(&sent).unwrap(), &held);
        }
    }

    #[test]
    fn binary_readers_return_only_valid_values(tail in prop::collection::vec(any::<u8>(), 0..4), version in 0u8..3) {
        for codec in [LTREE_CODEC, LQUERY_CODEC, LTXTQUERY_CODEC] {
            if let Ok(held) = (codec.wire.unwrap().receive)(&[&[version], &tail[..]].concat()) {
                prop_assert!(version == 1 && (codec.is_valid)(&held));
            }
        }
    }

    #[test]
    fn bytes_sort_as_labels_do(a in PATH, b in PATH) {
        let by_labels = a.split_terminator('.').cmp(b.split_terminator('.'));
        prop_assert_eq!(parse_ltree(&a).unwrap().cmp(&parse_ltree(&b).unwrap()), by_labels);
    }

    #[test]
    fn matching_agrees_with_backtracking(text in PATH, pattern in lquery()) {
        let (held, pattern) = (path::parse(&text).unwrap(), Lquery::parse(&pattern).unwrap());
        let labels: Vec<&str> = Path(&held).labels().collect();
        prop_assert_eq!(pattern.matches(Path(&held)).unwrap(), matches_by_backtracking(&pattern.0, &labels));
    }

    #[test]
    fn a_search_finds_every_matching_path(
        text in PATH,
        other in PATH,
        pattern in lquery(),
        query in "!?[abA_]{1,2}[%@*]{0,2}([&|]!?[abA_]{1,2}[%@*]{0,2}){0,3}",
    ) {
        let value = ltree(&text);
        let pattern = Datum::Packed(LQUERY, parse_lquery(&pattern).unwrap().into());
        let query = Datum::Packed(LTXTQUERY, parse_ltxtquery(&query).unwrap().into());
        for (operator, operand) in [("@>", ltree(&other)), ("<@", ltree(&other)), ("~", pattern), ("@", query)] {
            let is_match = Condition::of(operator, &operand).unwrap().first_match(&value).unwrap().is_some();
            prop_assert!(!is_match || is_found(&value, operator, &operand), "{}", operator);
        }

        let operator = if parse_ltree(&text).unwrap() < parse_ltree(&other).unwrap() { "<" } else { ">=" };
        prop_assert!(is_found(&value, operator, &ltree(&other)));
    }
}

#[test]
fn a_search_leaves_out_other_branches() {
    assert!(!is_found(&ltree("a.bc"), "<@", &ltree("a.b")));
    assert!(!is_found(&ltree("a.b.c"), "@>", &ltree("a.b")));
    assert!(!is_found(&ltree("a.b"), "~", &Datum::Packed(LQUERY, parse_lquery("*.c@.*").unwrap().into())));
}

#[test]
fn a_path_that_exceeds_a_term_is_found() {
    let parent = "label.".repeat(100) + "a";
    let child = ltree(&format!("{parent}.b"));
    assert!(is_found(&child, "<@", &ltree(&parent)) && is_found(&ltree(&parent), "@>", &child));
}

/// Backtracking would try more than 10^40 ways.
#[test]
fn many_stars_do_not_make_matching_exponential() {
    let (held, pattern) = (path::parse(&("a.".repeat(200) + "a")).unwrap(), "*.a.".repeat(50) + "b");
    assert!(!Lquery::parse(&pattern).unwrap().matches(Path(&held)).unwrap());
}
