//! Regular expressions: PostgreSQL's answers for random patterns (`generate-patterns.py`), and the bounds on size and work.

use datum::DatumError;
use datum::pattern::regex::{Flags, compile, replace};

fn marked(pattern: &str, text: &str) -> Result<String, DatumError> {
    replace(&compile(pattern, Flags::default())?, text, r"<\&:\1,\2,\3,\4>", 0, None)
}

#[test]
fn matches_and_groups_are_those_of_postgresql() {
    let cases = std::fs::read_to_string("tests/oracle/patterns.txt").unwrap();
    let mut wrong = Vec::new();
    for line in cases.lines() {
        let fields: Vec<&str> = line.split('\t').collect();
        let got = marked(fields[0], fields[1]);
        if got.as_deref() != Ok(fields[2]) {
            wrong.push(format!("{line}\t{got:?}"));
        }
    }
    assert!(!cases.is_empty() && wrong.is_empty(), "{} differ:\n{}", wrong.len(), wrong.join("\n"));
}

#[test]
fn too_large_an_expression_is_refused() {
    let error = marked("((a{255}){255}){255}", "a").unwrap_err();
    assert!(error.to_string().contains("too complex"), "{error}");
}

#[test]
fn a_search_that_would_not_end_is_given_up() {
    let text = "a".repeat(201);
    let error = marked(r"^(a*)(a*)(a*)(a*)(a*)\1\2\3\4\5$", &text).unwrap_err();
    assert!(error.to_string().contains("steps"), "{error}");
}

#[test]
fn the_deepest_nesting_fits_the_stack() {
    let pattern = format!("{}a{}", "(b?".repeat(199), ")".repeat(199));
    assert_eq!(marked(&pattern, "a").unwrap(), "<a:a,a,a,a>");
}
