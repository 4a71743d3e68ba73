//! Client encodings against PostgreSQL's tables (`tests/oracle/encodings.txt`), and against bytes that mean nothing.

use datum::encoding::{Encoding, binary};
use datum::{Datum, TypeId, binary_format};

const ORACLE: &str = include_str!("../oracle/encodings.txt");

#[test]
fn characters_are_those_of_postgres() {
    let mut wrong = Vec::new();
    for line in ORACLE.lines() {
        let words: Vec<&str> = line.split(' ').collect();
        let encoding = Encoding::named(words[1]).unwrap();
        let of_byte = |(code, byte): (&&str, u8)| {
            (vec![byte], u32::from_str_radix(code, 16).ok().and_then(char::from_u32).map(String::from))
        };
        let cases: Vec<(Vec<u8>, Option<String>)> = match words[0] {
            "bytes" => words[2..].iter().zip(0x80..=0xFF).map(of_byte).collect(),
            _ => vec![(hex::decode(words[3]).unwrap(), Some(words[2].to_owned()))],
        };

        for (bytes, text) in cases {
            let back = text.as_ref().is_none_or(|text| encoding.encode(text).as_ref() == Ok(&bytes));
            if encoding.decode(&bytes).ok() != text || !back {
                wrong.push(format!("{} {bytes:x?} {text:?}", words[1]));
            }
        }
    }
    assert_eq!(wrong, Vec::<String>::new());
}

#[test]
fn an_encoding_lacks_the_characters_of_its_kin() {
    for (name, text) in [
        ("LATIN1", "€"),
        ("LATIN5", "€"),
        ("WIN1252", "\u{81}"),
        ("EUC_CN", "丂"),
        ("EUC_KR", "똠"),
        ("KOI8U", "ў"),
    ] {
        assert!(Encoding::named(name).unwrap().encode(text).is_err(), "{text} in {name}");
    }
}

#[test]
fn any_bytes_give_a_value_or_an_error() {
    let (mut seed, mut array) = (1u64, Vec::new());
    let mut next = || {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (seed >> 40) as usize
    };
    let value = Datum::array(TypeId::TEXT, vec![Datum::text("ab"), Datum::Null, Datum::text("cd")]);
    binary_format::output_into(&mut array, &value, TypeId::TEXT_ARRAY);

    for encoding in (0..).map_while(Encoding::numbered).filter_map(|own| own.supported().ok()) {
        assert_eq!(binary::from_client(encoding, TypeId::TEXT_ARRAY, &array).as_ref(), Ok(&array));
        for _ in 0..300 {
            let mut bytes = array[..next() % array.len() + 1].to_vec();
            let at = next() % bytes.len();
            bytes[at] = next() as u8;
            for ty in [TypeId::TEXT_ARRAY, TypeId::RECORD] {
                let converted = binary::from_client(encoding, ty, &bytes);
                assert!(!bytes.is_ascii() || converted.ok().is_none_or(|converted| converted == bytes));
            }
        }
    }
}
