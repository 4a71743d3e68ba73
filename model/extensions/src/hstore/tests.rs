//! Properties of the formats, the sort keys and the index terms of hstore.

use super::value::{Hstore, Pair, build, encode, from_sort_key, is_well_formed, receive};
use super::{index, text};
use crate::search_check::{finds, seeded};
use datum::{Datum, EvalContext};
use proptest::prelude::*;

type Texts = Vec<(String, Option<String>)>;

fn texts() -> impl Strategy<Value = Texts> {
    prop::collection::vec(("[aé\"\\\\= ]{0,2}", prop::option::of("[a,\"]{0,2}|NULL")), 0..5)
}

fn pairs(texts: &Texts) -> impl Iterator<Item = Pair<'_>> {
    texts.iter().map(|(key, value)| (key.as_str(), value.as_deref()))
}

fn printed(held: &[u8]) -> String {
    let mut out = String::new();
    text::write(&mut out, held, &EvalContext::default());
    out
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn a_value_survives_both_formats_and_its_sort_key(texts in texts()) {
        let held = encode(pairs(&texts)).unwrap();
        prop_assert_eq!(&text::parse(&printed(&held)).unwrap(), &held);
        prop_assert_eq!(&receive(&held).unwrap(), &held);
        prop_assert_eq!(&from_sort_key(&Hstore(&held).sort_key()).unwrap(), &held);
    }

    #[test]
    fn the_parser_returns_only_valid_values(input in "(a|é|=>|=|,|\"|\\\\| |null){0,8}") {
        if let Ok(held) = text::parse(&input) {
            prop_assert!(is_well_formed(&held));
        }
    }

    #[test]
    fn damaged_bytes_are_refused_or_valid(texts in texts(), at in any::<usize>(), byte in any::<u8>()) {
        let mut held = encode(pairs(&texts)).unwrap();
        let mut key = Hstore(&held).sort_key();
        for bytes in [&mut held, &mut key] {
            let at = at % bytes.len();
            bytes[at] = byte;
        }
        for read in [receive(&held).ok(), from_sort_key(&key)].into_iter().flatten() {
            prop_assert!(is_well_formed(&read));
        }
    }

    #[test]
    fn a_search_finds_exactly_the_values_that_contain_its_operand(whole in texts(), part in texts()) {
        let (whole_bytes, part_bytes) = (encode(pairs(&whole)).unwrap(), encode(pairs(&part)).unwrap());
        let terms = index::terms(&build(pairs(&whole)).unwrap()).unwrap();

        let groups = index::search("@>", &build(pairs(&part)).unwrap()).unwrap();
        prop_assert_eq!(finds(&groups, &terms), Hstore(&whole_bytes).contains(Hstore(&part_bytes)));
        for (key, _) in &part {
            let groups = index::search("?", &Datum::text(key)).unwrap();
            prop_assert_eq!(finds(&groups, &terms), whole.iter().any(|pair| pair.0 == *key));
        }
    }
}

#[test]
fn the_hash_is_that_of_postgresql() {
    let hash = |input: &str| Hstore(&text::parse(input).unwrap()).hash(0) as i32;
    assert_eq!(["", "a=>1", "a=>1,bb=>null"].map(hash), [-1_524_351_049, 1_487_618_527, 2_010_705_438]);
}
