//! What a machine asks of its host, and in which order.

use crate::host::{Fake, start};

fn log_of(mut host: Fake, body: &str, result: Result<&str, &str>) -> Vec<String> {
    let outcome = host.run(start(body)).map_err(|report| report.message);
    assert_eq!(outcome.as_deref().map_err(String::as_str), result, "{:?}", host.log);
    host.log
}

fn failing(text: &'static str, code: &'static [u8; 5]) -> Fake {
    Fake { fails: Some((text, code)), ..Fake::default() }
}

const NESTED: &str = "begin
    begin delete from a; exception when others then null; end;
    begin delete from b; exception when division_by_zero then return 'inner'; end;
    return 'none';
    exception when unique_violation then return 'outer'; end";

#[test]
fn checkpoints_are_set_at_the_first_statement_and_released_on_return() {
    let both = ["checkpoint", "checkpoint", "delete from a []", "release", "checkpoint", "delete from b []"];
    assert_eq!(log_of(Fake::default(), NESTED, Ok("none")), [&both[..], &["release", "release"]].concat());
    assert_eq!(
        log_of(failing("from b", b"22012"), NESTED, Ok("inner")),
        [&both[..], &["undo 1", "release"]].concat()
    );
    assert_eq!(log_of(failing("from b", b"23505"), NESTED, Ok("outer")), [&both[..], &["undo 0"]].concat());
}

#[test]
fn no_handler_sees_a_retry_or_an_error_from_before_its_block() {
    let body = "begin delete from a; return 1; exception when others then return 2; end";
    assert_eq!(log_of(failing("from a", b"40001"), body, Err("from a")), ["checkpoint", "delete from a []"]);
    assert_eq!(log_of(failing("checkpoint", b"23505"), body, Err("checkpoint")), ["checkpoint"]);
}

#[test]
fn an_endless_loop_pauses() {
    let host = Fake { pauses_max: Some(3), ..Fake::default() };
    log_of(
        host,
        "begin loop begin loop end loop; exception when others then null; end; end loop; end",
        Err("canceled"),
    );
}

#[test]
fn variables_and_fields_are_parameters() {
    let body = "declare r record; begin select a into r from t; delete from t where a in (r.a, n, $1); return 1; end";
    let log = log_of(Fake::default(), body, Ok("1"));
    assert_eq!(log[1], "delete from t where a in (r.a, n, $1) [Int4(1), Int4(3)]");
}

#[test]
fn a_loop_reads_ahead_and_closes_its_cursor() {
    let body = |last| {
        format!(
            "declare i int; begin for i in select 1 from t loop exit when i = {last}; end loop; return i; end"
        )
    };
    assert_eq!(log_of(Fake::default(), &body(2), Ok("2")), ["open", "fetch Forward(10)", "close"]);
    assert_eq!(
        log_of(Fake::default(), &body(0), Ok("25")),
        ["open", "fetch Forward(10)", "fetch Forward(50)", "close"]
    );
}

#[test]
fn a_copy_taken_at_a_commit_needs_no_cursor() {
    let body = "declare i int; s int := 0; begin
        for i in select 1 from t loop s := s + i; if i = 2 then commit; end if; end loop; return s; end";
    let mut host = Fake::default();
    assert_eq!(host.run(start(body)).as_deref(), Ok("325"));
    assert_eq!(host.log, ["open", "fetch Forward(10)", "fetch All", "close", "commit"]);

    let mut again = Fake::default();
    assert_eq!(again.run(host.forked.unwrap()).as_deref(), Ok("325"));
    assert_eq!(again.log, [""; 0]);
}

#[test]
fn nothing_is_bound_with_a_catalog_that_lacks_something() {
    let host = Fake { lacks: true.into(), ..Fake::default() };
    assert_eq!(log_of(host, "begin raise notice '%', n; return n; end", Ok("3")), ["load", "notice 3"]);
}

#[test]
fn execute_runs_each_of_its_statements() {
    let body = "begin execute 'delete from a; delete from b where x = $1' using n; return found; end";
    let log = log_of(Fake::default(), body, Ok("false"));
    assert_eq!(log, ["delete from a [Int4(3)]", "delete from b where x = $1 [Int4(3)]"]);
    let refusal = "EXECUTE of transaction commands is not implemented";
    log_of(Fake::default(), "begin execute 'commit'; end", Err(refusal));
}
