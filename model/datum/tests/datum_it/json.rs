//! Documents as bytes (stored values, keys, entries of an inverted index), and the bounds of their functions.

use datum::jsonb::gin::{Class, KEY_BYTES_MAX, Search};
use datum::{Datum, DatumError, EvalContext, JsonPath, Jsonb, TypeId};
use datum::{compare, functions, key, operators, text_format, value_format};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

fn jsonb(text: &str) -> Datum {
    Datum::Jsonb(Jsonb::parse(text).unwrap())
}

fn path(text: &str) -> Datum {
    Datum::JsonPath(JsonPath::parse(text).unwrap())
}

fn printed(value: &Datum) -> String {
    text_format::output(value, value.natural_type(), &EvalContext::default())
}

fn stored(value: &Datum) -> Vec<u8> {
    let mut out = Vec::new();
    value_format::encode(&mut out, value);
    out
}

fn key_of(value: &Datum) -> Vec<u8> {
    let mut out = Vec::new();
    key::encode(&mut out, TypeId::JSONB, value);
    out
}

fn call(name: &str, args: &[Datum]) -> Result<Datum, DatumError> {
    (functions::by_name(name)[0].eval)(&EvalContext::default(), args)
}

fn holds(document: &Datum, operator: &str, value: &Datum) -> bool {
    let operator = operators::by_name(operator).iter().find(|o| o.left == Some(TypeId::JSONB)).unwrap();
    (operator.eval)(&EvalContext::default(), &[document.clone(), value.clone()]).unwrap().as_bool()
        == Some(true)
}

#[test]
fn stored_bytes_stay_as_they_are() {
    for (text, as_value, as_key) in [
        ("null", "21 02 01 00", "01 02"),
        ("[]", "21 03 01 1100", "01 01"),
        ("-12345678901234567890", "21 0d 01 0900092ef5e0147356ab54ff", "01 04 206bf2dcc6b0a4f2dcc6b0a4ff"),
        (
            "[true, \"é\", []]",
            "21 0c 01 1103 010406 02 03c3a9 1100",
            "01 0700000003 06 03c3a90001 0700000000",
        ),
        (
            "{\"b\": 1.50, \"aa\": false}",
            "21 0f 01 2102 01030708 62 6161 0802ac02 01",
            "01 0800000002 620001 0440811000 61610001 05",
        ),
    ] {
        let value = jsonb(text);
        assert_eq!(hex::encode(stored(&value)), as_value.replace(' ', ""), "{text}");
        assert_eq!(hex::encode(key_of(&value)), as_key.replace(' ', ""), "{text}");
        assert_eq!(printed(&value_format::decode(&mut &stored(&value)[..]).unwrap()), text);
    }
    assert_eq!(hex::encode(stored(&path("$ .a"))), "220424202e61");
}

#[test]
fn the_ends_of_a_container_are_as_wide_as_its_size_needs() {
    for (length, header) in
        [(254, "1101ff"), (255, "1201000001"), (65_534, "120100ffff"), (65_535, "140100000000000100")]
    {
        let text = format!("[\"{}\"]", "x".repeat(length));
        let bytes = stored(&jsonb(&text));
        assert!(
            hex::encode(&bytes[..bytes.len() - length - 1]).ends_with(&format!("01{header}")),
            "{length}"
        );
        assert_eq!(printed(&value_format::decode(&mut &bytes[..]).unwrap()), text);
    }
}

#[test]
fn another_version_or_a_torn_document_is_refused() {
    for bytes in ["21020200", "210101", "2105011101020a"] {
        let read = value_format::decode(&mut &hex::decode(bytes).unwrap()[..]);
        assert!(matches!(read, Err(DatumError::CorruptEncoding { .. })), "{bytes}");
    }
}

#[test]
fn index_keys_stay_as_they_are() {
    let keys = |class: Class, text: &str| {
        class.keys(&Jsonb::parse(text).unwrap()).iter().map(hex::encode).collect::<Vec<_>>()
    };
    assert_eq!(
        keys(Class::KeysAndValues, r#"{"a": ["x", 1.0, 1, null, true]}"#),
        ["0161", "0178", "02", "0301", "040140810b00"]
    );
    assert_eq!(keys(Class::KeysAndValues, &format!("\"{}\"", "x".repeat(64))), ["11b96a5acbb56db825"]);
    assert_eq!(
        keys(Class::Paths, r#"{"a": ["x", [1.0]], "b": {}}"#),
        ["a4ae6dbc5515e58b", "ac83f9820e534705"]
    );
}

#[test]
fn a_path_narrows_a_search_by_its_equalities() {
    let same = Class::Paths.search("@>", &jsonb(r#"{"a": {"b": 1, "c": "x"}}"#));
    assert!(matches!(&same, Search::All(keys) if keys.len() == 2));
    assert_eq!(Class::Paths.search("@?", &path(r#"$.a[*] ? (@.b == 1 && "x" == @.c)"#)), same);
    assert_eq!(Class::Paths.search("@@", &path(r#"$.a.b == 1.0 && exists($.a.c ? (@ == "x"))"#)), same);
    assert_eq!(Class::Paths.search("@@", &path("$.a == 1 || $.b > 2")), Search::Everything);
    assert_eq!(Class::Paths.search("@?", &path("$.a == 1")), Search::Everything);
}

#[test]
fn functions_cannot_nest_a_document_beyond_the_bound() {
    let depth = datum::json::DEPTH_MAX - 1;
    let deepest = call("jsonb_build_array", &[jsonb(&("[".repeat(depth) + &"]".repeat(depth)))]).unwrap();
    assert_eq!(call("jsonb_build_array", &[deepest]).unwrap_err().to_string(), "stack depth limit exceeded");
}

fn exceeds_limit<T>(result: Result<T, DatumError>) -> bool {
    matches!(result, Err(DatumError::ProgramLimitExceeded(_)))
}

#[test]
fn the_digits_that_a_document_prints_are_bounded() {
    let numbers = |number: &str, count: usize| format!("[{}0]", format!("{number},").repeat(count));
    for (number, count) in [("1e-16383", 2_000), ("1e131071", 4_000), ("1e-1000", 270_000)] {
        assert!(Jsonb::parse(number).is_ok());
        assert!(exceeds_limit(Jsonb::parse(&numbers(number, count))), "{number}");
    }

    let half = jsonb(&numbers("1e-16383", 200));
    assert!(exceeds_limit(call("jsonb_concat", &[half.clone(), half])));
}

#[test]
fn size_times_depth_is_bounded() {
    let nested = |inner: &str| format!("{}{inner}{}", "[".repeat(1_000), "]".repeat(1_000));
    let large = format!("\"{}\"", "x".repeat(5_000_000));
    assert!(exceeds_limit(Jsonb::parse(&nested(&large))));

    let set = |value: &str| {
        let steps = Datum::array(TypeId::TEXT, vec![Datum::text("0"); 1_000]);
        call("jsonb_set", &[jsonb(&nested("0")), steps, jsonb(value), Datum::Bool(true)])
    };
    // An unoptimised build needs more than the stack of a test for so many levels.
    std::thread::scope(|scope| {
        let checks = || {
            assert!(set("1").is_ok());
            assert!(exceeds_limit(set(&large)));
            assert_eq!(set("[]").unwrap_err().to_string(), "stack depth limit exceeded");
        };
        std::thread::Builder::new().stack_size(64 << 20).spawn_scoped(scope, checks).unwrap().join().unwrap();
    });
}

#[test]
fn the_size_and_the_work_of_a_path_are_bounded() {
    for text in ["(".repeat(101) + "1" + &")".repeat(101), "$".to_owned() + &".a".repeat(5_000)] {
        assert!(JsonPath::parse(&text).unwrap_err().to_string().starts_with("jsonpath "));
    }

    let many = format!("$[0{}]", ",0".repeat(30));
    let args = [jsonb(&format!("\"{}\"", "x".repeat(1 << 20))), path(&format!("{many} != {many}"))];
    assert!(matches!(call("jsonb_path_match_opr", &args), Err(DatumError::ProgramLimitExceeded(_))));
}

/// Few different scalars and keys, so that documents are often equal or contain each other.
fn document() -> impl Strategy<Value = String> {
    let long = format!("\"{}\"", "a".repeat(80));
    let scalars = ["null", "true", "false", "1", "1.0", "-2.5", "1e30", "\"a\"", "\"ab\"", "\"\"", &long];
    prop::sample::select(scalars.map(String::from).to_vec()).prop_recursive(3, 12, 3, |inner| {
        let member = ("a|b|ab", inner.clone()).prop_map(|(key, value)| format!("\"{key}\":{value}"));
        prop_oneof![
            prop::collection::vec(inner, 0..3).prop_map(|elements| format!("[{}]", elements.join(","))),
            prop::collection::vec(member, 0..3).prop_map(|members| format!("{{{}}}", members.join(","))),
        ]
    })
}

/// Paths that are well-formed, or nearly so.
fn path_text() -> impl Strategy<Value = String> {
    let steps = r#"(\.a|\.b|\.\*|\.\*\*|\[\*\]|\[0 to last\]|\.size\(\)|\.keyvalue\(\)|\?\(@(\.a)? (==|!=) (1|"a"|null)\)){0,3}"#;
    let side = format!(r#"(\$|\(-\$\)|\(\$ \* 2\)){steps}( (==|<|\+) (1|"a"|true))?"#);
    prop::string::string_regex(&format!(r"(strict )?{side}( (&&|\|\|) {side})?")).unwrap()
}

fn is_found(class: Class, document: &Datum, operator: &str, value: &Datum) -> bool {
    let Datum::Jsonb(document) = document else { panic!("no document") };
    let keys = class.keys(document);
    assert!(keys.iter().all(|key| key.len() <= KEY_BYTES_MAX));
    match class.search(operator, value) {
        Search::All(wanted) => wanted.iter().all(|key| keys.contains(key)),
        Search::Any(wanted) => wanted.iter().any(|key| keys.contains(key)),
        Search::Everything => true,
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn keys_sort_as_documents_do(a in document(), b in document()) {
        let (a, b) = (jsonb(&a), jsonb(&b));
        prop_assert_eq!(key_of(&a).cmp(&key_of(&b)), compare::compare(TypeId::JSONB, &a, &b));
        prop_assert!(compare::equal(TypeId::JSONB, &a, &key::decode(TypeId::JSONB, &mut &key_of(&a)[..]).unwrap()));
        prop_assert_eq!(stored(&jsonb(&printed(&a))), stored(&a));
    }

    #[test]
    fn an_index_finds_each_document_that_matches(a in document(), b in document(), text in path_text()) {
        let names = Datum::array(TypeId::TEXT, vec![Datum::text("a"), Datum::Null, Datum::text("ab")]);
        let mut conditions = vec![("@>", jsonb(&b)), ("?", Datum::text("a")), ("?|", names.clone()), ("?&", names)];
        if let Ok(parsed) = JsonPath::parse(&text) {
            conditions.extend(["@?", "@@"].map(|operator| (operator, Datum::JsonPath(parsed.clone()))));
        }

        for document in [jsonb(&a), call("jsonb_concat", &[jsonb(&a), jsonb(&b)]).unwrap()] {
            for (operator, value) in conditions.iter().filter(|(operator, value)| holds(&document, operator, value)) {
                for class in [Class::KeysAndValues, Class::Paths] {
                    prop_assert!(is_found(class, &document, operator, value), "{:?} {} {:?}", class, operator, value);
                }
            }
        }
    }

    #[test]
    fn a_printed_path_reads_back(text in prop_oneof![path_text(), r#"[$@.a1eu"\\()\[\]{}?*+<!é -]{0,8}"#]) {
        if let Ok(parsed) = JsonPath::parse(&text) {
            let once = printed(&Datum::JsonPath(parsed));
            prop_assert_eq!(printed(&path(&once)), once);
        }
    }

    #[test]
    fn what_jsonb_accepts_json_accepts_too(text in r#"([\[\]{}:,"\\ \n1e.é-]|null|\\ud83c|\\udf0d|"a"){0,8}"#) {
        let as_json = datum::json::parse(&text);
        if let Ok(document) = Jsonb::parse(&text) {
            let stripped = call("json_strip_nulls", &[as_json.unwrap()]).unwrap();
            let expected = call("jsonb_strip_nulls", &[Datum::Jsonb(document)]).unwrap();
            prop_assert_eq!(key_of(&jsonb(&printed(&stripped))), key_of(&expected));
        }
    }

    #[test]
    fn a_damaged_document_is_refused_or_prints_as_json(text in document(), at: prop::sample::Index, byte: u8) {
        let mut bytes = stored(&jsonb(&text));
        let at = 1 + at.index(bytes.len() - 1);
        bytes[at] = byte;
        if let Ok(damaged) = value_format::decode(&mut &bytes[..]) {
            prop_assert!(datum::json::parse(&printed(&damaged)).is_ok());
        }
    }
}
