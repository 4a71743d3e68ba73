//! Which operators ride in a scan, and their bytes on the wire.

use crate::catalog_view::Small;
use datum::{Datum, EvalContext};
use planner::explain::{Costs, place, show, tree};
use planner::program::{Chain, KeyFilter, Program, with_values};
use planner::{Env, Plan, PlanKind, Rel, Road, bind, parse, wire};
use std::sync::Arc;

fn plan(sql: &str) -> Plan {
    bind(&parse(sql).unwrap()[0], &Small::new(), &[]).unwrap()
}

fn topmost(rel: &Rel) -> Option<Chain<'_>> {
    Chain::ending_in(rel).or_else(|| rel.inputs().into_iter().find_map(topmost))
}

/// The program of a query whose `$1` is 7.
fn program(sql: &str) -> Option<Program> {
    let PlanKind::Query(rel) = plan(sql).kind else { panic!("no query: {sql}") };
    let ctx = EvalContext::default();
    let mut program = topmost(&rel)?.program(10, ctx.clone())?;
    let env = Env { params: &[Datum::Int4(7)], slots: &[], outer: &[], answers: None, ctx: &ctx };
    program.scalars_mut().for_each(|scalar| with_values(scalar, &env));
    Some(program)
}

fn texts(mut program: Program) -> Vec<String> {
    let names: Vec<String> = (0..10).map(|at| format!("c{at}")).collect();
    program.scalars_mut().map(|scalar| format!("{} {}", show(scalar, &names), scalar.ty())).collect()
}

fn placed(sql: &str) -> String {
    let plan = plan(sql);
    tree(&plan, Costs::Hidden, &mut |rel, node| place(plan.road, rel, node)).text().join("\n")
}

const QUERIES: [&str; 8] = [
    "select a from u where v > 1.50 and d < date '2020-01-01' or a is null",
    "select a from u where case a when 1 then v when 2 then null else -v end is distinct from $1::int",
    "select a from u where (a in (1, 2, id)) is not true and not a = any (array[id, 3]) and (array[a])[1] > 0",
    "select a from u where coalesce(nullif(a, 1), greatest(id, 2))::text like '1%' and (a, v) < (id, 2)",
    "select a from u where a::varchar(2)::int = 1 and v::numeric(5, 1) > 0 and array[a]::int8[] <> '{1}'",
    "select a from u where to_jsonb(a) @> '1.0' and (to_jsonb(v))[0] @@ '$ > 1' and (a::text::json ->> 'k') is null",
    "select v, d from u order by v desc nulls last, extract(year from d) limit 10",
    "select a % 2, count(*), sum(v * 2) filter (where id > 1), max(d) from u group by 1",
];

#[test]
fn a_program_reads_back_as_it_was_written() {
    for sql in QUERIES {
        let mut sent = program(sql).unwrap_or_else(|| panic!("no program for {sql}"));
        sent.key_filters = vec![(0, Arc::new(KeyFilter::of_hashes(&[KeyFilter::hash_integer(1)])))];
        let code = wire::encode(&sent).unwrap_or_else(|| panic!("not encoded: {sql}"));

        let received = wire::decode(&code).unwrap_or_else(|| panic!("not decoded: {sql}"));
        assert_eq!(wire::encode(&received), Some(code), "{sql}");
        assert_eq!(received.key_filters, sent.key_filters);
        assert_eq!(texts(received), texts(sent), "{sql}");
    }
}

#[test]
fn damaged_code_is_refused_or_read_but_never_panics() {
    for sql in QUERIES {
        let code = wire::encode(&program(sql).unwrap()).unwrap();
        for at in 0..code.len() {
            assert!(wire::decode(&code[..at]).is_none(), "{at} bytes of {sql}");
            for byte in [0, 1, 0x7F, 0xFF, code[at].wrapping_add(1)] {
                let mut damaged = code.clone();
                damaged[at] = byte;
                wire::decode(&damaged);
            }
        }
    }
}

#[test]
fn the_bytes_change_only_with_the_version() {
    let mut sent = program("select a, sum(v) from u where d > date '2000-01-02' group by a").unwrap();
    let hashes = [KeyFilter::hash_integer(-1), KeyFilter::hash_bytes(b"more than a word")];
    sent.key_filters = vec![(0, Arc::new(KeyFilter::of_hashes(&hashes)))];

    let hex: String = wire::encode(&sent).unwrap().iter().map(|byte| format!("{byte:02x}")).collect();
    let written = "330865122f2a060801181720012a060802181720012a07080318a40d20012a07080418ba0820013208080120\
        012a0208018a01000302030401000880014402010005000103020100ba0801020000ba080110021001013e02ba08ba08\
        0200010002010100170100010373756d01a40d010100a40d010100a40d010355544300000000020000";
    assert_eq!((wire::VERSION, hex.as_str()), (2, written));
}

#[test]
fn a_function_is_known_by_its_name_and_types() {
    for function in datum::functions::all() {
        let alike =
            datum::functions::by_name(function.name).iter().filter(|other| other.args == function.args);
        assert_eq!(alike.count(), 1, "{}{:?}", function.name, function.args);
    }
    for operator in datum::operators::all() {
        let others = datum::operators::by_name(operator.name).iter();
        let alike = others.filter(|other| (other.left, other.right) == (operator.left, operator.right));
        assert_eq!(alike.count(), 1, "{}", operator.name);
    }
    for aggregate in datum::aggregates::all().filter(|aggregate| aggregate.direct_args.is_none()) {
        let alike =
            datum::aggregates::by_name(aggregate.name).iter().filter(|other| other.args == aggregate.args);
        assert_eq!(alike.count(), 1, "{}{:?}", aggregate.name, aggregate.args);
    }
}

#[test]
fn what_needs_the_session_stays_at_the_gateway() {
    let deep = format!("{}a{} > 0", "abs(".repeat(60), ")".repeat(60));
    for condition in
        ["random() < a", "a::regclass::text = 'u'", "pg_get_userbyid(a) = 'x'", "repeat('x', a) = ''", &deep]
    {
        assert!(program(&format!("select id from u where {condition}")).is_none(), "{condition}");
    }
    assert!(program("select id from u for update").is_none());
    assert!(program("select id from u where a::text = current_setting('app.tenant')").is_some());
}

#[test]
fn a_constant_that_fails_is_left_for_the_row_that_reaches_it() {
    let sent =
        program("select id from u where case when v > 0 then 1 / ($1::int - 7) = a else true end").unwrap();
    assert!(wire::encode(&sent).is_some());
    assert!(texts(sent)[0].contains("(1 / 0)"));
}

#[test]
fn explain_says_that_look_ups_carry_no_program() {
    let plan = plan("select u.v from t join u on u.id = t.a where t.b = 'x'");
    let root = tree(&plan, Costs::Hidden, &mut |rel, node| place(Road::DataFusion, rel, node));
    let text = root.text().join("\n");
    assert!(text.contains("Lookup Join") && text.ends_with("Sent by Cells: stored rows"), "{text}");
}

#[test]
fn explain_says_who_computes_what() {
    let whole = placed("select a, count(*) from u where v > 0 group by a");
    assert!(whole.contains("Computed By: cells in parts, then gateway"), "{whole}");
    assert_eq!(whole.matches("Sent by Cells").count(), 1, "{whole}");
    assert!(whole.contains("Sent by Cells: states of groups"), "{whole}");

    let distinct = placed("select count(distinct a) from u where v > 0");
    assert!(distinct.contains("Computed By: gateway") && distinct.contains("Sent by Cells: a"), "{distinct}");
    assert!(placed("select v from u where id = 1").contains("Sent by Cells: stored rows"));
}
