//! What a machine computes by itself.

use crate::host::{Empty, Fake, compile, function, start};

#[test]
fn bodies_without_statements_want_nothing() {
    for (body, expected) in [
        (
            "declare s int := 0; begin for i in reverse 10..1 by n loop s := s + i; end loop; return s; end",
            "22",
        ),
        (
            "declare s int8 := 0; begin for i in 2147483646..2147483647 loop s := s + i; end loop; return s; end",
            "4294967293",
        ),
        (
            "<<o>> declare n int := 1; begin declare n int := 2; begin return f.n || ',' || o.n || n || $1; end; end",
            "3,123",
        ),
        ("begin case n when 1, 2 then return 'low'; when 3 then return 'three'; end case; end", "three"),
        (
            "declare a int[]; begin a[n] := 1; a[1] := 2; a := a || 5; a[1:2] := '{7,8}'; return a; end",
            "{7,8,1,5}",
        ),
        (
            "declare a int[] := '{1}'; b int[] := a; begin a[1] := 2; b := b || 3; return a::text || b::text; end",
            "{2}{1,3}",
        ),
        (
            "declare r int[]; t text := ''; begin foreach r slice 1 in array '{{1,2},{3,4}}'::int[] loop t := t || r::text; end loop; return t; end",
            "{1,2}{3,4}",
        ),
        ("declare r record; begin select n as a, 'x' as b into r; r.a := r.a + 1; return r; end", "(4,x)"),
        ("declare j jsonb := '{}'; begin j['a']['b'] := '1'; return j; end", r#"{"a": {"b": 1}}"#),
        (
            "begin <<l>> for i in 1..n loop loop continue l when i < 2; exit l; end loop; end loop; return found; end",
            "true",
        ),
        (
            "begin n := n / 0; exception when data_exception then return sqlstate || sqlerrm; end",
            "22012division by zero",
        ),
        (
            "declare d text; begin raise 'a%%%', n using detail = 'b'; exception when others then get stacked diagnostics d = pg_exception_detail; return sqlerrm || d; end",
            "a%3b",
        ),
    ] {
        let mut host = Fake::default();
        assert_eq!(host.run(start(body)).as_deref(), Ok(expected), "{body}");
        assert_eq!(host.log, [""; 0], "{body}");
    }
}

#[test]
fn errors_say_where_they_were_raised() {
    for (body, message, context) in [
        ("begin\n\nn := n / 0; end", "division by zero", "line 3 at assignment"),
        ("begin raise 'x';\nexception when others then raise; end", "x", "line 1 at RAISE"),
        (
            "begin assert n < 0; exception when others then return 1; end",
            "assertion failed",
            "line 1 at ASSERT",
        ),
        ("begin case n when 1 then null; end case; end", "case not found", "line 1 at CASE"),
    ] {
        let error = Fake::default().run(start(body)).unwrap_err();
        assert_eq!(error.message, message);
        assert_eq!(error.context, Some(format!("PL/pgSQL function f(integer) {context}")));
    }
}

/// A copy of the array in each round would take hours.
#[test]
fn an_array_is_filled_in_linear_time() {
    let body = "declare a int[]; b int[]; begin
        for i in 1..200000 loop a[i] := i; b := array_append(b, a[i]); end loop;
        return cardinality(a) + b[200000]; end";
    assert_eq!(Fake::default().run(start(body)).as_deref(), Ok("400000"));
}

#[test]
fn an_array_cannot_outgrow_the_limit_by_sharing_one_value() {
    let body = "declare a text[]; t text := repeat('x', 1000000); begin for i in 1..300 loop a[i] := t; end loop; end";
    assert!(Fake::default().run(start(body)).unwrap_err().message.contains("exceeds the limit"));
}

#[test]
fn a_body_says_why_it_needs_a_session() {
    let expressions = |body: &str| {
        compile(function(body)).expressions(&Empty).map(|all| all.len()).map_err(|why| why.to_string())
    };
    assert_eq!(expressions("begin case n when 1 then raise 'no'; else return n + 1; end case; end"), Ok(3));
    assert_eq!(expressions("begin raise notice 'x'; end"), Err("Its body sends a notice.".to_owned()));
    assert_eq!(
        expressions("begin execute 'select 1'; end"),
        Err("Its body runs a statement by EXECUTE.".to_owned())
    );
    assert_eq!(
        expressions("begin delete from t; end"),
        Err("Its body needs a session for \"delete from t\".".to_owned())
    );
    assert!(expressions("begin return lastval(); end").is_err());
}
