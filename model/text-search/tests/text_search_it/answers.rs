//! Random calls give what PostgreSQL gave, down to the bits of ranks and the texts of errors.

use std::collections::BTreeMap;
use text_search::headline::{Options, headline};
use text_search::query::Operator;
use text_search::rank::{Scale, by_covers, by_frequency};
use text_search::trigram::{self, Bounds};
use text_search::{Document, Query, Result, Unlimited as HOST, Vector, parser, vector};

fn view(packed: &[u8]) -> Vector<'_> {
    Vector::new(packed).unwrap()
}

fn shown_vector(packed: &[u8]) -> String {
    let (mut text, mut sent) = (String::new(), Vec::new());
    view(packed).send(&mut sent);
    assert_eq!(vector::receive(&sent).unwrap(), packed);
    view(packed).write(&mut text);
    text
}

fn shown(query: Query) -> String {
    let (mut text, mut sent) = (String::new(), Vec::new());
    query.send(&mut sent);
    Query::unpack(&Query::receive(&sent).unwrap().pack()).unwrap().write(&mut text);
    text
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

pub fn answer(name: &str, args: &[&str]) -> Result<String> {
    let (english, mut sent) = (super::english(), Vec::new());
    let vector = |at: usize| vector::parse(args[at], &HOST);
    let query = |at: usize| Query::parse(args[at], &HOST);
    let scale = || Scale::new(None, args[2].parse().unwrap());
    let bits = |number: f32| hex(&number.to_be_bytes());

    Ok(match name {
        "tokens" => {
            let tokens = parser::tokens(args[0], &HOST)
                .map(|token| token.unwrap())
                .map(|token| format!("{}={}", token.kind as u8, token.text));
            tokens.collect::<Vec<_>>().join("|")
        }
        "vector" => shown_vector(&vector(0)?),
        "query" => shown(query(0)?),
        "send_vector" => {
            view(&vector(0)?).send(&mut sent);
            hex(&sent)
        }
        "send_query" => {
            query(0)?.send(&mut sent);
            hex(&sent)
        }
        "compare_vectors" => (vector(0)?.cmp(&vector(1)?) as i8).to_string(),
        "compare_queries" => (query(0)?.pack().cmp(&query(1)?.pack()) as i8).to_string(),
        "concat" => shown_vector(&view(&vector(0)?).followed_by(view(&vector(1)?))?),
        "to_tsvector" => {
            let mut document = Document::new(&english);
            document.add(args[0], &HOST)?;
            shown_vector(&document.finish()?)
        }
        "to_tsquery" => shown(Query::normalized(&english, args[0], &HOST)?),
        "plain" => shown(Query::of_words(&english, args[0], Operator::And, &HOST)?),
        "phrase" => shown(Query::of_words(&english, args[0], Operator::Phrase(1), &HOST)?),
        "web" => shown(Query::of_web_search(&english, args[0], &HOST)?),
        "querytree" => {
            Some(shown(query(0)?.searchable()?)).filter(|text| !text.is_empty()).unwrap_or("T".into())
        }
        "rewrite" => shown(query(0)?.rewritten(&query(1)?, &query(2)?, &HOST)?),
        "match" => text_search::matches(view(&vector(0)?), &query(1)?, &HOST)?.to_string(),
        "rank" => bits(by_frequency(view(&vector(0)?), &query(1)?, &scale()?, &HOST)?),
        "rank_cd" => bits(by_covers(view(&vector(0)?), &query(1)?, &scale()?, &HOST)?),
        "headline" => headline(&english, args[0], &query(1)?, &Options::parse(args[2])?, &HOST)?,
        "trigrams" => {
            trigram::of_text(args[0], &HOST)?.iter().map(ToString::to_string).collect::<Vec<_>>().join("|")
        }
        "similarity" => bits(trigram::similarity(args[0], args[1], &HOST)?),
        "word_similarity" => bits(trigram::word_similarity(args[0], args[1], Bounds::Anywhere, &HOST)?),
        "strict_word_similarity" => {
            bits(trigram::word_similarity(args[0], args[1], Bounds::WholeWords, &HOST)?)
        }
        "unaccent" => text_search::unaccent(args[0]).into_owned(),
        _ => panic!("there is no call {name}"),
    })
}

#[test]
fn each_call_gives_the_recorded_answer() {
    let file = std::fs::read_to_string("tests/answers.txt").unwrap();
    let mut wrong = BTreeMap::<&str, Vec<String>>::new();
    for record in super::records(&file) {
        let [name, args @ .., expected] = &record[..] else { panic!("{record:?} is too short") };
        let given = answer(name, args).unwrap_or_else(|error| format!("ERROR: {error}"));
        if given != *expected {
            wrong
                .entry(name)
                .or_default()
                .push(format!("{args:?}\n  expected {expected}\n  given    {given}\n"));
        }
    }

    let shortest = |(name, cases): (&&str, &mut Vec<String>)| {
        cases.sort_by_key(String::len);
        format!("{} of {name}:\n{}", cases.len(), cases[..cases.len().min(6)].concat())
    };
    assert!(wrong.is_empty(), "{}", wrong.iter_mut().map(shortest).collect::<String>());
}
