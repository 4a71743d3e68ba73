//! What the planner proves of predicates holds of every row, and it proves what applications rely on.

use crate::catalog_view::{Small, column, index, table};
use catalog::IndexDescriptor;
use catalog::index::IndexExpression;
use datum::{Datum, EvalContext, TypeId};
use planner::Scalar;
use planner::bind::index::BoundIndex;
use planner::rules::implies;

/// Over the integer c1 and the boolean c2.
const ATOMS: &str = "c1 = 1; c1 <> 1; c1 < 2; c1 <= 2; 1 < c1; c1 >= 1; c1 > 2::int8; c1 = null; c1 is null; c1 is not null;
    c1 in (1, 2); c1 in (1, null); c1 not in (1, 3); c1 not in (1, null); c1 = any ('{}'::int[]); c1 <> all ('{}'::int[]);
    c1 < any ('{1,3}'); c1 = any (array[c1, 2]); c1 <> all (array_remove(array[c1], c1)); abs(c1) > 1; coalesce(c1, 1) = 1;
    c1 between 1 and 2; c2; c2 = false; c2 <> false; c2 > false; c2 is true; c2 is not true; c2 is not false; c2 is unknown;
    c2 is null; (c1 = 1) is null; (c1 = 1) is not true; c2 and c1 = 1; c2 or c1 = 1; row(c1, c2) is null; true; false";

fn bound(sql: &str) -> Scalar {
    let columns = vec![column(1, "n", TypeId::INT4, false), column(2, "done", TypeId::BOOL, false)];
    let predicate = Some(Box::new(IndexExpression { sql: sql.to_owned(), ..Default::default() }));
    let partial = IndexDescriptor { predicate, ..index(2, "partial", false, &[1]) };
    let table = table(100, "t", columns, &[1], Vec::new());
    BoundIndex::new(&Small::new(), &table.descriptor, &partial).expect(sql).predicate.expect(sql)
}

/// For each of all kinds of rows, whether it meets the condition.
fn outcomes(condition: &Scalar) -> Vec<bool> {
    let numbers = (-2..5).map(Datum::Int4).chain([Datum::Null]);
    let rows = numbers
        .flat_map(|n| [Datum::Bool(true), Datum::Bool(false), Datum::Null].map(|done| [n.clone(), done]));
    let meets = |row: [Datum; 2]| {
        planner::eval(condition, &row, &[], &[], &EvalContext::default()).unwrap().as_bool()
    };
    rows.map(|row| meets(row) == Some(true)).collect()
}

#[test]
fn no_row_meets_a_condition_and_fails_what_it_implies() {
    let texts = ATOMS.split(';').flat_map(|atom| [atom.to_owned(), format!("not ({atom})")]);
    let all: Vec<(Scalar, String)> = texts.map(|sql| (bound(&sql), sql)).collect();
    for (condition, known) in &all {
        let rows = outcomes(condition);
        for (predicate, wanted) in &all {
            if implies(std::slice::from_ref(condition), predicate) {
                let holds = rows.iter().zip(outcomes(predicate)).all(|(known, wanted)| !known || wanted);
                assert!(holds, "{known} does not imply {wanted}");
            }
        }
    }
}

#[test]
fn the_usual_implications_are_found() {
    for (condition, predicate) in [
        ("c1 = 3", "c1 > 0"),
        ("5 <= c1", "c1 > 0::int8"),
        ("c1 > 1", "c1 <> 0"),
        ("c1 in (1, 2)", "c1 = any ('{3,2,1}')"),
        ("c1 = 2", "c1 not in (1, 3)"),
        ("abs(c1) < 5", "c1 is not null"),
        ("c1 = any (array[c1, 2])", "c1 is not null"),
        ("c2 is false", "not c2"),
        ("c2 = false", "c2 is not true"),
        ("c1 = 1 and (c2 or c1 is null)", "c1 is null or c2"),
    ] {
        assert!(implies(&[bound(condition)], &bound(predicate)), "{condition} implies {predicate}");
    }
}
