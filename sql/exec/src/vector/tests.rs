//! Compares expressions over column blocks with the row evaluator.

use super::kernel::Kernel;
use super::random::{self, Random, operator};
use super::*;
use crate::column;
use crate::rows::Row;
use datum::{Datum, EvalContext, text_format};
use planner::eval_in;
use std::sync::atomic::{AtomicU64, Ordering};

const SEEDS: u64 = 60;
const SCALARS_OF_SEED: usize = 250;

fn env<'a>(params: &'a [Datum], ctx: &'a EvalContext) -> Env<'a> {
    Env { params, slots: &[], outer: &[], answers: None, ctx }
}

fn by_rows(scalar: &Scalar, rows: &[Row], env: &Env<'_>) -> Result<Vec<Datum>, ExecError> {
    rows.iter().map(|row| Ok(eval_in(scalar, row, env)?)).collect()
}

fn datums(array: &ArrayRef, ty: TypeId) -> Vec<Datum> {
    (0..array.len()).map(|row| column::read(array, row, ty).unwrap()).collect()
}

fn binary(name: &str, left: Scalar, right: Scalar) -> Scalar {
    let operator = operator(name, left.ty().id, right.ty().id);
    Scalar::Operator { operator, args: vec![left, right], ty: operator.result.plain() }
}

#[test]
fn lean_columns_give_the_values_and_errors_of_plain_ones() {
    let (ctx, types) = (EvalContext::default(), random::types());
    for seed in 0..SEEDS / 3 {
        // Few rows come many times, so that the dictionaries are short and some columns have one scale and no NULL.
        let mut random = Random::new(seed);
        let (distinct, params) = (random.rows(1 + seed as usize % 4), random.params());
        let rows: Vec<Row> = distinct.into_iter().cycle().take(12).collect();
        let plain = random::batch(&rows);
        let packed =
            plain.columns().iter().zip(&types).map(|(values, ty)| crate::lean::packed(values, ty.id));
        let lean = column::batch(&types, packed.collect(), rows.len()).unwrap();

        for _ in 0..SCALARS_OF_SEED {
            let ty = if random.percent(60) { TypeId::BOOL } else { random.ty() };
            let depth = 1 + random.below(3);
            let (expr, env) = (Expr::new(&random.scalar(ty, depth), &types), env(&params, &ctx));

            // The dictionaries of the last batch hold texts that its rows lack.
            for (start, len) in [(0, 12), (1, 9), (2, 1)] {
                let [got, expected] = [&lean, &plain].map(|batch| {
                    expr.evaluate(&batch.slice(start, len), &env).map(|array| datums(&array, ty))
                });
                assert_eq!(format!("{got:?}"), format!("{expected:?}"), "seed {seed}");
            }
        }
    }
}

#[test]
fn random_expressions_give_the_values_and_errors_of_the_row_evaluator() {
    let (ctx, types) = (EvalContext::default(), random::types());
    let names: Vec<String> = types.iter().enumerate().map(|(at, ty)| format!("{}_{at}", ty.id)).collect();
    let mut failures = 0;
    for seed in 0..SEEDS {
        let mut random = Random::new(seed);
        let inputs = [1, 7, 24].map(|len| {
            let rows = random.rows(len + 1);
            (random::batch(&rows).slice(1, len), rows[1..].to_vec(), random.params())
        });

        for _ in 0..SCALARS_OF_SEED {
            let ty = if random.percent(35) { TypeId::BOOL } else { random.ty() };
            let depth = 1 + random.below(4);
            let scalar = random.scalar(ty, depth);
            let expr = Expr::new(&scalar, &types);

            for (batch, rows, params) in &inputs {
                let env = env(params, &ctx);
                let case = || format!("seed {seed}: {}", planner::explain::show(&scalar, &names));
                let expected = by_rows(&scalar, rows, &env);
                failures += usize::from(expected.is_err());

                // Debug shows the scale of a numeric and the sign of a zero.
                let got = expr.evaluate(batch, &env).map(|array| datums(&array, ty));
                assert_eq!(format!("{got:?}"), format!("{expected:?}"), "{}", case());

                // The second attempt, by rows, must not hide an error in a branch that no row takes.
                let first =
                    expr.by_columns.as_ref().unwrap().evaluate(batch.columns(), &all_rows(rows.len()), &env);
                assert_eq!(first.is_err(), expected.is_err(), "{}", case());

                if let (TypeId::BOOL, Ok(expected)) = (ty, expected) {
                    let holds = |row: &u32| expected[*row as usize].as_bool() == Some(true);
                    let selected: Vec<u32> = (0..rows.len() as u32).filter(holds).collect();
                    assert_eq!(expr.select(batch, &env).unwrap(), selected, "{}", case());
                }
            }
        }
    }
    let cases = SEEDS as usize * SCALARS_OF_SEED * 3;
    assert!((cases / 100..cases / 3).contains(&failures), "{failures} of {cases} cases fail");
}

#[test]
fn ordinary_values_need_no_row_evaluator() {
    use TypeId as T;
    let ctx = EvalContext::default();
    for ((left_type, left), name, (right_type, right), expected) in [
        ((T::NUMERIC, "1"), "-", (T::NUMERIC, "0.05"), "0.95"),
        ((T::NUMERIC, "901.00"), "*", (T::NUMERIC, "0.95"), "855.9500"),
        ((T::NUMERIC, "23.00"), "<", (T::NUMERIC, "24"), "t"),
        ((T::DATE, "1998-09-02"), "<=", (T::TIMESTAMP, "1998-09-02"), "t"),
        ((T::DATE, "1998-09-02"), "-", (T::INT4, "2"), "1998-08-31"),
        ((T::BPCHAR, "MAIL      "), "=", (T::BPCHAR, "MAIL"), "t"),
        ((T::TEXT, "special packages requests"), "!~~", (T::TEXT, "%special%requests%"), "f"),
        ((T::INT4, "7"), "/", (T::INT8, "2"), "3"),
        ((T::FLOAT8, "1.5"), "*", (T::FLOAT4, "2"), "3"),
    ] {
        let types = [left_type.plain(), right_type.plain()];
        let row =
            types.iter().zip([left, right]).map(|(ty, text)| text_format::input(*ty, text, &ctx).unwrap());
        let batch = column::to_batch(&column::schema(&types), &types, &[row.collect()]).unwrap();
        let args = [0, 1].map(|at| Vector::read(batch.column(at).as_ref(), types[at].id, &[0]).unwrap());

        let scalar = binary(name, Scalar::column(0, left_type), Scalar::column(1, right_type));
        let result = Kernel::of(&scalar).unwrap().apply(&scalar, &args, &env(&[], &ctx)).unwrap();
        assert_eq!(text_format::output(&result.datum(0), scalar.ty().id, &ctx), expected);
    }
}

#[test]
fn a_constant_that_fails_is_not_evaluated_without_rows() {
    let int = |value| Scalar::constant(Datum::Int4(value), TypeId::INT4);
    let expr = Expr::new(&binary("/", int(1), int(0)), &random::types());
    let ctx = EvalContext::default();

    assert!(expr.evaluate(&random::batch(&[]), &env(&[], &ctx)).unwrap().is_empty());
    assert!(expr.evaluate(&random::batch(&Random::new(0).rows(1)), &env(&[], &ctx)).is_err());
}

#[test]
fn large_values_are_not_held_for_a_whole_batch() {
    let (ctx, types) = (EvalContext::default(), [TypeId::TEXT.plain()]);
    let rows: Vec<Row> = (0..3).map(|_| vec![Datum::text("a")]).collect();
    let batch = column::to_batch(&column::schema(&types), &types, &rows).unwrap();
    let (env, all) = (env(&[], &ctx), all_rows(rows.len()));
    let text = |value: &str| Scalar::constant(Datum::text(value), TypeId::TEXT);
    let long = binary("||", Scalar::column(0, TypeId::TEXT), text(&"b".repeat(VECTOR_BYTES_MAX)));

    let compared = Expr::new(&binary(">", long.clone(), text("a")), &types);
    assert!(compared.by_columns.as_ref().unwrap().evaluate(batch.columns(), &all, &env).is_err());
    assert_eq!(compared.select(&batch, &env).unwrap(), all);

    let argument = Expr::bounded(&long, &types);
    assert!(argument.vector(&batch, &all, &env).is_err());
    assert!(argument.vector(&batch, &all[..1], &env).is_ok());
    assert!(Expr::new(&long, &types).vector(&batch, &all, &env).is_ok());
}

#[test]
fn volatile_calls_run_in_the_order_of_rows() {
    static DRAWN: AtomicU64 = AtomicU64::new(0);
    let entropy = || DRAWN.fetch_add(1, Ordering::Relaxed).pow(2) << 40;
    let ctx = EvalContext { entropy: Some(entropy), ..EvalContext::default() };
    let function = datum::functions::by_name("random")[0];
    let draw = || Scalar::Call { function, args: Vec::new(), spread: false, ty: TypeId::FLOAT8.plain() };
    let (scalar, rows) = (binary("-", draw(), draw()), Random::new(0).rows(5));

    let expected = by_rows(&scalar, &rows, &env(&[], &ctx)).unwrap();
    DRAWN.store(0, Ordering::Relaxed);
    let got = Expr::new(&scalar, &random::types()).evaluate(&random::batch(&rows), &env(&[], &ctx)).unwrap();

    assert_eq!(format!("{:?}", datums(&got, TypeId::FLOAT8)), format!("{expected:?}"));
    assert_eq!(DRAWN.load(Ordering::Relaxed), 10);
}
