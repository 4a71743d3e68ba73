//! The crate against answers that `record.py` has taken from PostgreSQL 15, and against hostile texts.

mod answers;
mod hostile;
mod stems;

use text_search::parser::Kind;
use text_search::{Configuration, Dictionary, Language};

/// As PostgreSQL's configuration of that name.
fn english() -> Configuration {
    let (mut english, stemmer) =
        (Configuration::default(), Dictionary::of_language(Language::named("english").unwrap()));
    for kind in Kind::ALL {
        match kind {
            Kind::Blank | Kind::Tag | Kind::Protocol | Kind::Entity => {}
            Kind::AsciiWord
            | Kind::Word
            | Kind::AsciiPart
            | Kind::Part
            | Kind::AsciiCompound
            | Kind::Compound => {
                english.map(kind, stemmer);
            }
            _ => english.map(kind, Dictionary::SIMPLE),
        }
    }
    english
}

/// The fields of each line. A dot ends it, so that no editor takes spaces from the last field.
fn records(file: &str) -> impl Iterator<Item = Vec<&str>> {
    file.lines().map(|line| line.strip_suffix("\t.").unwrap().split('\t').collect())
}
