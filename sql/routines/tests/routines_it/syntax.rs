//! Bodies that are wrong.

use crate::host::{Empty, Fake, LANGUAGES, function};
use datum::Datum;
use planner::routine::{Invocation, Languages};

/// The message, and the text from the error's position on.
fn refusal(body: &str) -> (String, String) {
    let report = LANGUAGES.check(&function(body), &Empty, &|_| None).unwrap_err().report;
    (report.message, body.chars().skip(report.position.unwrap() - 1).collect())
}

#[test]
fn errors_point_into_the_body() {
    for (body, message, rest) in [
        ("begin n := 'é' +; end", "syntax error at end of input", "; end"),
        ("begin x := 1; end", "\"x\" is not a known variable", "x := 1; end"),
        ("begin select 1 into n from from; end", "syntax error at or near \"from\"", "from; end"),
        ("begin perform 1 1; end", "syntax error at or near \"1\"", "1; end"),
        ("begin if n; end", "missing \"THEN\" at end of SQL expression", "; end"),
        ("declare x nothing; begin end", "type \"nothing\" does not exist", "nothing; begin end"),
        (
            "declare x constant int := 1; begin x := 2; end",
            "variable \"x\" is declared CONSTANT",
            "x := 2; end",
        ),
        ("begin continue; end", "CONTINUE cannot be used outside a loop", "continue; end"),
        ("begin close n; end", "variable \"n\" must be of type cursor or refcursor", "n; end"),
    ] {
        assert_eq!(refusal(body), (message.to_owned(), rest.to_owned()), "{body}");
    }
}

#[test]
fn a_position_moves_into_the_statement_that_has_the_body() {
    let body = "begin n := 'a' 'b'; end";
    for statement in ["do $x$begin n := 'a' 'b'; end$x$", "do 'begin n := ''a'' ''b''; end'"] {
        let mut report = LANGUAGES.check(&function(body), &Empty, &|_| None).unwrap_err().report;
        report.place_in(statement);
        assert_eq!(report.query, None);
        assert!(
            statement[report.position.unwrap() - 1..].trim_start_matches('\'').starts_with('b'),
            "{statement}"
        );
    }
}

#[test]
fn deep_nesting_is_refused() {
    let check = || refusal(&"begin ".repeat(100_000)).0;
    let message = std::thread::Builder::new().stack_size(16 << 20).spawn(check).unwrap().join().unwrap();
    assert_eq!(message, "statements nest deeper than 500 levels");
}

const SAMPLE: &str = "<< b >> declare a int [ ] := '{1,2}' ; r record ; t n %type ; k refcursor ; w text ; m alias for $1 ;
    c scroll cursor ( p int ) for select p from x ; begin
    << l >> for i in reverse 3 .. 1 by 1 loop continue l when i = 2 ; a [ i ] := i ; end loop l ;
    for r in c ( p := 1 ) loop exit ; end loop ; foreach t in array a loop null ; end loop ;
    for r in execute 'select 1' using n loop r . a := 1 ; exit when found ; end loop ;
    open k for select 1 from x ; fetch next from k into t ; move forward 2 in k ; close k ;
    case t when 1 , 2 then perform 1 ; else assert t > 0 , 'no' ; end case ;
    begin select 1 into strict t from x ; exception when others or sqlstate '22012' then
    get stacked diagnostics w = returned_sqlstate ; raise notice '%' , t using hint = 'h' ; end ;
    while n > 0 loop n := n - 1 ; end loop ; if m = 0 then commit ; elsif false then raise ; end if ; return a [ 1 : 2 ] ; end b";

/// Words of a body are dropped, doubled and exchanged. What still parses is run.
#[test]
fn no_mutation_of_a_body_panics() {
    let mut seed = 0x9E37_79B9_7F4A_7C15_u64;
    let mut below = |bound: usize| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (seed >> 33) as usize % bound
    };

    let mut finished = 0;
    for _ in 0..3_000 {
        let mut words: Vec<&str> = SAMPLE.split_whitespace().collect();
        for _ in 0..=below(2) {
            let (at, other) = (below(words.len()), words[below(words.len())]);
            match below(4) {
                0 => words[at] = "",
                1 => words[at] = other,
                2 => words.insert(at, other),
                _ => words.truncate(at + 1),
            }
        }

        let Ok(program) = LANGUAGES.compile(function(&words.join(" ")), &|_| None) else { continue };
        let call = Invocation { arguments: vec![Datum::Int4(3)], may_commit: true, ..Invocation::default() };
        finished +=
            usize::from(Fake { pauses_max: Some(2), ..Fake::default() }.run(program.start(call)).is_ok());
    }
    assert!(finished > 20, "only {finished} bodies ran to their end");
}
