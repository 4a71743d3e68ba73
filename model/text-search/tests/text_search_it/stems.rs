//! Stems are stored, so a new release of the stemmers must not change them unnoticed.

use text_search::{Dictionary, Language, Outcome};

/// Snowball has changed some algorithms since PostgreSQL 15. `stems-differing.txt` has our stems of the words that this affects.
#[test]
fn stems_are_those_of_postgresql_but_for_the_listed_ones() {
    let mut differing = String::new();
    for record in super::records(include_str!("../stems.txt")) {
        let [language, word, expected] = record[..] else { panic!("{record:?} is no stem") };
        let stem = match Dictionary::of_language(Language::named(language).unwrap()).lexize(word) {
            Outcome::Lexeme(stem) => stem,
            _ => String::new(),
        };
        if stem != expected {
            differing += &format!("{language}\t{word}\t{stem}\t.\n");
        }
    }
    assert!(differing == include_str!("../stems-differing.txt"), "these differ:\n{differing}");
}
