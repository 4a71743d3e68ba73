//! No text and no bytes cause a panic, and long work can be ended.

use super::answers::answer;
use std::cell::Cell;
use text_search::headline::{Options, headline};
use text_search::parser::{Kind, tokens};
use text_search::rank::{Scale, by_covers, by_frequency};
use text_search::trigram::{self, Bounds};
use text_search::{Dictionary, Error, Host, LANGUAGES, Notice, Query, Unlimited, Vector, vector};

struct Random(u64);

impl Random {
    fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % end
    }

    fn text(&mut self, alphabet: &str, length_max: usize) -> String {
        let alphabet: Vec<char> = alphabet.chars().collect();
        (0..self.below(length_max + 1)).map(|_| alphabet[self.below(alphabet.len())]).collect()
    }
}

const ALPHABET: &str = "aabbe1  ..--_@/:~+&;#<>'\"\\!|()*,=AİéЖ\u{301}𝒜";

#[test]
fn tokens_cover_their_text() {
    let mut random = Random(1);
    for _ in 0..20_000 {
        let text = random.text(ALPHABET, 24);
        let is_whole =
            |kind| matches!(kind, Kind::Url | Kind::Compound | Kind::AsciiCompound | Kind::NumCompound);
        let parts: String = tokens(&text, &Unlimited)
            .map(Result::unwrap)
            .filter(|token| !is_whole(token.kind))
            .map(|token| token.text)
            .collect();
        assert_eq!(parts, text);
    }
}

#[test]
fn what_is_read_prints_as_a_text_that_reads_the_same() {
    let mut random = Random(2);
    for _ in 0..5_000 {
        let text = random.text(ALPHABET, 10);
        for (call, ty) in
            [("vector", "vector"), ("to_tsvector", "vector"), ("query", "query"), ("web", "query")]
        {
            match answer(call, &[&text]) {
                Ok(printed) => assert_eq!(answer(ty, &[&printed]), Ok(printed), "{call} of {text:?}"),
                Err(error) => assert!(call == ty, "{call} of {text:?}: {error}"),
            }
        }
        Options::parse(&text).ok();
    }
}

#[test]
fn damaged_bytes_cause_no_panic() {
    let (mut random, query) = (Random(3), Query::parse("(a:* <-> !b) | c:A", &Unlimited).unwrap());
    let packed = vector::parse("a:1,2A ab b:3 c:4B", &Unlimited).unwrap();
    let (mut sent_vector, mut sent_query) = (Vec::new(), Vec::new());
    Vector::new(&packed).unwrap().send(&mut sent_vector);
    query.send(&mut sent_query);

    let (originals, scale) = ([packed, query.pack(), sent_vector, sent_query], Scale::new(None, 63).unwrap());
    for _ in 0..20_000 {
        let mut bytes = originals[random.below(originals.len())].clone();
        let at = random.below(bytes.len());
        bytes[at] = [0, 1, 2, 255, random.below(256) as u8][random.below(5)];
        bytes.truncate(bytes.len() - random.below(4) / 3);

        _ = (vector::receive(&bytes), Query::receive(&bytes), Query::unpack(&bytes));
        if let Some(vector) = Vector::new(&bytes) {
            vector.write(&mut String::new());
            text_search::matches(vector, &query, &Unlimited).unwrap();
            by_frequency(vector, &query, &scale, &Unlimited).unwrap();
            by_covers(vector, &query, &scale, &Unlimited).unwrap();
        }
    }
}

#[test]
fn no_stemmer_panics_on_any_script() {
    let mut random = Random(4);
    for alphabet in [
        "aeinsgtdäéçıüő'",
        "αεισζωμντάς",
        "аеиновстьяё",
        "الةونيهمت",
        "ािेोंकरनत्",
        "கள்ுமதிைன",
        "אעןגטיװ",
        "աերնու",
    ] {
        for language in &LANGUAGES {
            let dictionary = Dictionary::of_language(language);
            (0..300).for_each(|_| drop(dictionary.lexize(&random.text(alphabet, 9))));
        }
    }
}

/// It would take hours if each token read the rest of the text again.
#[test]
fn the_parser_takes_linear_time() {
    for piece in ["a_", "1-", "/.", "~/", "<!--", "a@", "a.bc@", "<a '", "1_1.", "é1/./"] {
        assert!(tokens(&piece.repeat(200_000), &Unlimited).count() > 0);
    }
}

#[test]
fn a_query_is_refused_before_it_exhausts_the_stack() {
    let deep = || {
        assert_eq!(Query::parse(&("a&".repeat(9_000) + "a"), &Unlimited).unwrap().node_count(), 18_001);
        for piece in ["(", "!", "a&", "a<->("] {
            assert!(matches!(
                Query::parse(&(piece.repeat(100_000) + "a"), &Unlimited),
                Err(Error::TooLarge(_))
            ));
        }
        let negations = [vec![0, 1, 0, 0], [2, 1].repeat(100_000)].concat();
        assert!(matches!(Query::receive(&negations), Err(Error::TooLarge(_))));
    };
    std::thread::Builder::new().stack_size(16 << 20).spawn(deep).unwrap().join().unwrap();
}

/// Allows so many steps.
struct Impatient(Cell<usize>);

impl Host for Impatient {
    fn spend(&self, steps: usize) -> Result<(), Error> {
        self.0.set(self.0.get().saturating_sub(steps));
        if self.0.get() == 0 { Err(Error::Interrupted) } else { Ok(()) }
    }

    fn notice(&self, _: Notice) {}
}

#[test]
fn the_host_can_interrupt_one_long_token() {
    let plain = ["a", "é", "a-", "é-", "1", "1.", "a.", "/a", " "].map(|piece| ("", piece));
    for (start, piece) in
        plain.into_iter().chain([("<a ", "b "), ("<a '", "\\x"), ("&", "a"), ("a.bc/", "d")])
    {
        let (text, host) = (start.to_owned() + &piece.repeat(200_000), Impatient(Cell::new(50_000)));
        assert!(tokens(&text, &host).eq([Err(Error::Interrupted)]), "{start}{piece}");
    }
}

#[test]
fn quadratic_work_asks_its_host() {
    let host = || Impatient(Cell::new(3_000_000));
    let (text, query) = ("cat ".repeat(20_000), Query::parse("cat & dog", &Unlimited).unwrap());
    let options = Options::parse("MaxWords=100000").unwrap();
    assert_eq!(headline(&super::english(), &text, &query, &options, &host()), Err(Error::Interrupted));
    assert_eq!(trigram::word_similarity("cat", &text, Bounds::Anywhere, &host()), Err(Error::Interrupted));
}

#[test]
fn a_text_has_the_trigrams_of_each_pattern_that_it_matches() {
    let mut random = Random(5);
    for _ in 0..20_000 {
        let text = random.text("abAé -%_\\", 10);
        let piece = |c: char| match random.below(8) {
            0 => "%".to_owned(),
            1 => "_".to_owned(),
            2 => format!("%\\{c}"),
            _ => format!("\\{}", c.to_uppercase()),
        };
        let pattern: String = text.chars().map(piece).collect();
        let own = trigram::of_text(&text, &Unlimited).unwrap();
        assert!(
            trigram::of_like_pattern(&pattern).iter().all(|one| own.contains(one)),
            "{text:?} LIKE {pattern:?}"
        );
    }
}
