//! What descriptors and indexes rely on: the OIDs of predefined collations, and sort keys.

use datum::collation::{Collation, KEYS_VERSION, Order, locale, predefined};
use datum::{Datum, TypeId};
use sha2::{Digest, Sha256};

fn key(order: &Order, text: &str) -> Vec<u8> {
    let Ok(Datum::Bytea(key)) = order.key(&Datum::text(text)) else {
        panic!("{text:?} has no key under {order:?}")
    };
    key.to_vec()
}

fn order(locale: &str, ty: TypeId) -> Order {
    let collation =
        Collation { oid: 0, locale: locale.into(), is_icu: true, is_deterministic: true, is_ascii: false };
    Order::new(&collation, ty).unwrap()
}

/// If this fails after an update of ICU4X or of Rust, stored indexes no longer fit: see the ADR on collations.
#[test]
fn sort_keys_are_those_of_their_version() {
    let mut digest = Sha256::new();
    let all: Vec<char> = (1..0x2_0000).filter_map(char::from_u32).collect();
    for order in [order("und", TypeId::TEXT), order("", TypeId::CITEXT)] {
        all.chunks(256).for_each(|chunk| digest.update(key(&order, &chunk.iter().collect::<String>())));
    }

    let sample: String = all.iter().step_by(397).chain(&all[..0x180]).chain(&all[0x400..0x460]).collect();
    let sample = sample + "ch ll dž aa cs ij a9 a10";
    let keywords =
        ["de-u-co-phonebk", "es-u-co-trad", "zh-u-co-stroke", "und-u-ka-shifted-kf-upper-kn-true-ks-identic"];
    let languages = predefined::all()
        .iter()
        // It is another name for the root locale.
        .filter(|own| own.name != "unicode")
        .map(|own| &*own.collation.locale)
        .filter(|tag| !tag.is_empty() && !tag.contains('-'));
    for locale in languages.chain(keywords).chain(["fr-CA", "sr-Latn", "zh-Hant"]) {
        digest.update(key(&order(locale, TypeId::TEXT), &sample));
    }

    let recorded = std::fs::read_to_string("tests/oracle/sort_keys.txt").unwrap();
    assert_eq!(format!("{KEYS_VERSION} {}", hex::encode(digest.finalize())), recorded.trim());
}

#[test]
fn predefined_collations_keep_their_oids_and_have_collators() {
    let oid = |name| predefined::by_name(name).map(|own| own.collation.oid);
    assert_eq!(
        ["en_US.UTF-8", "zh_TW", "und-x-icu", "zu-ZA-x-icu"].map(oid),
        [14_000, 14_099, 14_500, 15_304].map(Some)
    );
    assert!(predefined::all().is_sorted_by(|a, b| a.collation.oid < b.collation.oid));

    for own in predefined::all().iter().filter(|own| !own.collation.locale.is_empty()) {
        let order = order(&own.collation.locale, TypeId::TEXT);
        assert!(key(&order, "a") < key(&order, "B"), "{}", own.name);
        assert_eq!(order.text_of(&key(&order, "Ärger")), Some("Ärger"));
    }
}

#[test]
fn locales_have_one_form() {
    for (name, form) in [
        ("", "und"),
        ("nonsense", "und"),
        ("en_US.utf8", "en-US"),
        ("en-US-u-va-posix", "en-US-posix"),
        ("de@collation=phonebook", "de-u-co-phonebk"),
        ("@colStrength=secondary;colNumeric=yes", "und-u-kn-true-ks-level2"),
        ("zh-hant-u-ks-level1-ca-buddhist-kn", "zh-Hant-u-kn-true-ks-level1"),
    ] {
        assert_eq!(locale::of_icu(name).as_deref(), Ok(form));
    }
    for name in ["und-u-co-search", "de@collation=search", "ko-u-co-searchjl"] {
        assert!(matches!(locale::of_icu(name), Err(datum::DatumError::FeatureNotSupported(_))), "{name}");
    }
    assert_eq!(
        ["C.UTF-8", "sv_SE.utf8", "sv_SE.ISO-8859-1", "xx_YY"].map(locale::of_libc),
        [Some(String::new()), Some("sv-SE".into()), None, None]
    );

    // Whatever is accepted has a collator.
    let parts = [
        "de",
        "-u",
        "-ks",
        "-co",
        "-kn",
        "-x",
        "-level2",
        "-abc",
        "-",
        "_",
        "@",
        "=",
        ";",
        ".",
        "é",
        "collation",
        "-1996",
        "-t",
    ];
    for n in 0..20_000usize {
        let name: String =
            (0..6).map(|at| parts[(n.wrapping_mul(2_654_435_761) >> (5 * at)) % parts.len()]).collect();
        if let Ok(form) = locale::of_icu(&name) {
            assert!(!key(&order(&form, TypeId::TEXT), "a").is_empty(), "{name}");
        }
    }
}
