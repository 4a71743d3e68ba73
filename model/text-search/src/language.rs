//! The languages of Snowball that PostgreSQL 15 has, with their stop words.

use frostem::{Algorithm, Stemmer};

#[derive(Debug)]
pub struct Language {
    pub name: &'static str,
    /// `None`: English as of Snowball 2. Vectors in the dumps of PostgreSQL 15 have those stems.
    algorithm: Option<Algorithm>,
    /// One in each line; empty: the language has no list.
    pub(crate) stop_words: &'static str,
}

const fn language(name: &'static str, algorithm: Algorithm, stop_words: &'static str) -> Language {
    Language { name, algorithm: Some(algorithm), stop_words }
}

/// Those with a configuration. The OIDs of the configurations follow from this order.
pub static LANGUAGES: [Language; 28] = [
    language("arabic", Algorithm::Arabic, ""),
    language("armenian", Algorithm::Armenian, ""),
    language("basque", Algorithm::Basque, ""),
    language("catalan", Algorithm::Catalan, ""),
    language("danish", Algorithm::Danish, include_str!("../data/stop/danish.txt")),
    // Snowball now gives the name `dutch` to another algorithm than PostgreSQL 15 has.
    language("dutch", Algorithm::DutchPorter, include_str!("../data/stop/dutch.txt")),
    Language { name: "english", algorithm: None, stop_words: include_str!("../data/stop/english.txt") },
    language("finnish", Algorithm::Finnish, include_str!("../data/stop/finnish.txt")),
    language("french", Algorithm::French, include_str!("../data/stop/french.txt")),
    language("german", Algorithm::German, include_str!("../data/stop/german.txt")),
    language("greek", Algorithm::Greek, ""),
    language("hindi", Algorithm::Hindi, ""),
    language("hungarian", Algorithm::Hungarian, include_str!("../data/stop/hungarian.txt")),
    language("indonesian", Algorithm::Indonesian, ""),
    language("irish", Algorithm::Irish, ""),
    language("italian", Algorithm::Italian, include_str!("../data/stop/italian.txt")),
    language("lithuanian", Algorithm::Lithuanian, ""),
    language("nepali", Algorithm::Nepali, include_str!("../data/stop/nepali.txt")),
    language("norwegian", Algorithm::Norwegian, include_str!("../data/stop/norwegian.txt")),
    language("portuguese", Algorithm::Portuguese, include_str!("../data/stop/portuguese.txt")),
    language("romanian", Algorithm::Romanian, ""),
    language("russian", Algorithm::Russian, include_str!("../data/stop/russian.txt")),
    language("serbian", Algorithm::Serbian, ""),
    language("spanish", Algorithm::Spanish, include_str!("../data/stop/spanish.txt")),
    language("swedish", Algorithm::Swedish, include_str!("../data/stop/swedish.txt")),
    language("tamil", Algorithm::Tamil, ""),
    language("turkish", Algorithm::Turkish, include_str!("../data/stop/turkish.txt")),
    language("yiddish", Algorithm::Yiddish, ""),
];

/// The older stemmer for English.
static PORTER: Language = language("porter", Algorithm::Porter, "");

impl Language {
    pub fn named(name: &str) -> Option<&'static Language> {
        LANGUAGES.iter().chain([&PORTER]).find(|language| language.name.eq_ignore_ascii_case(name))
    }

    pub fn has_stop_words(&self) -> bool {
        !self.stop_words.is_empty()
    }

    /// `word` is in lower case.
    pub(crate) fn stem(&self, word: &str) -> String {
        match self.algorithm {
            Some(algorithm) => Stemmer::new(algorithm).stem(word).into_owned(),
            None => rust_stemmers::Stemmer::create(rust_stemmers::Algorithm::English).stem(word).into_owned(),
        }
    }
}
