//! Properties of `query_int`, and with it of all boolean queries.

use super::index;
use super::query::{self, QUERY_INT};
use crate::search_check::{finds, seeded};
use datum::{Datum, DatumError, TypeId};
use proptest::prelude::*;

/// The text of a query, and its truth for each set of the integers 0 to 3, which a bit of the mask stands for.
fn queries() -> impl Strategy<Value = (String, u16)> {
    let leaf = (0..4usize).prop_map(|item| (item.to_string(), [0xaaaa_u16, 0xcccc, 0xf0f0, 0xff00][item]));
    leaf.prop_recursive(4, 16, 2, |inner| {
        (inner.clone(), inner, 0..3).prop_map(|((a, first), (b, second), connective)| match connective {
            0 => (format!("!({a})"), !first),
            1 => (format!("({a})&({b})"), first & second),
            _ => (format!("{a}|{b}"), first | second),
        })
    })
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn printing_keeps_what_the_parser_accepts(text in "[012&|!() -]{0,8}") {
        if let Ok(held) = query::parse(&text) {
            prop_assert_eq!(&query::parse(str::from_utf8(&held).unwrap()).unwrap(), &held);
        }
    }

    #[test]
    fn a_query_has_its_truth_table_and_a_search_finds_its_matches((text, truths) in queries(), set in 0..16_u32) {
        let items: Vec<i32> = (0..4).filter(|item| set & (1 << item) != 0).collect();
        let operand = Datum::Packed(QUERY_INT, query::parse(&text).unwrap().into());
        let is_match = query::of(&operand).unwrap().evaluate(|item| Ok(items.contains(item))).unwrap();
        prop_assert_eq!(is_match, truths & (1_u16 << set) != 0);

        let terms = index::terms(&Datum::array(TypeId::INT4, items.into_iter().map(Datum::Int4).collect())).unwrap();
        prop_assert!(!is_match || finds(&index::search("@@", &operand).unwrap(), &terms));
    }
}

#[test]
fn deep_queries_work_up_to_the_limit() {
    let operand = Datum::Packed(QUERY_INT, query::parse(&("!".repeat(65_534) + "1")).unwrap().into());
    assert!(query::of(&operand).unwrap().evaluate(|_| Ok(true)).unwrap());

    for opening in ["!", "(", "1|"] {
        assert!(matches!(query::parse(&opening.repeat(70_000)), Err(DatumError::ProgramLimitExceeded(_))));
    }
}
