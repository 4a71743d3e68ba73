//! Each strategy and kind of join yields the rows of a plain nested loop, on seeded inputs with NULLs and duplicates.

use super::plans::{columns, compare, context, operator, run, values};
use datum::{Datum, SqlType, TypeId};
use exec::{ExecError, SharedMemory};
use planner::explain::{Profile, Timing};
use planner::plan::{Join, JoinKey, JoinKind, JoinStrategy};
use planner::{Rel, RelKind, Scalar};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use std::sync::atomic::Ordering::Relaxed;

const KINDS: [JoinKind; 5] =
    [JoinKind::Inner, JoinKind::Left, JoinKind::Full, JoinKind::Semi, JoinKind::Anti];
const HASH: [JoinStrategy; 2] =
    [JoinStrategy::Hash { build_left: true }, JoinStrategy::Hash { build_left: false }];
/// Of the left and the right values.
const TYPES: [[TypeId; 2]; 7] = [
    [TypeId::INT4, TypeId::INT4],
    [TypeId::INT4, TypeId::INT8],
    [TypeId::INT8, TypeId::INT2],
    [TypeId::FLOAT4, TypeId::FLOAT8],
    [TypeId::NUMERIC, TypeId::NUMERIC],
    [TypeId::TEXT, TypeId::TEXT],
    [TypeId::DATE, TypeId::TIMESTAMP],
];
/// Columns of an input: three values, the row's number, and padding.
const WIDTH: usize = 5;
const NUMBER: usize = 3;
const MEGABYTE: usize = 1 << 20;

type Values = [Option<i16>; 3];
/// The numbers of a left row and of a right one.
type Pair = (Option<i64>, Option<i64>);

#[derive(Clone, Debug)]
struct Case {
    /// Left and right.
    rows: [Vec<Values>; 2],
    types: [TypeId; 2],
    /// So many values at the front are equal keys.
    keys: usize,
    /// A left value, an operator and a right value each.
    residual: Vec<(usize, &'static str, usize)>,
    batch_rows: usize,
    padding_bytes: usize,
}

/// Keeps the order of the numbers.
fn datum(value: Option<i16>, ty: TypeId) -> Datum {
    let Some(value) = value else { return Datum::Null };
    match ty {
        TypeId::TEXT => Datum::text(format!("{:05}", value + 100)),
        TypeId::DATE => Datum::Date(value.into()),
        TypeId::TIMESTAMP => Datum::Timestamp(i64::from(value) * 86_400_000_000),
        _ => {
            datum::text_format::input(ty.plain(), &value.to_string(), &Default::default()).expect("a number")
        }
    }
}

fn random_rows(random: &mut StdRng, count: usize, distinct: [i16; 3]) -> Vec<Values> {
    let mut value = |distinct: i16| random.random_ratio(9, 10).then(|| random.random_range(0..distinct) - 2);
    (0..count).map(|_| distinct.map(&mut value)).collect()
}

impl Case {
    fn random(seed: u64) -> Case {
        let random = &mut StdRng::seed_from_u64(seed);
        let distinct = [[1, 4, 40][random.random_range(0..3)], 3, 30];
        let rows = [(); 2].map(|()| {
            let count = [0, 1, 9, 60, 130][random.random_range(0..5)];
            random_rows(random, count, distinct)
        });
        let (keys, comparisons) = (random.random_range(0..3), random.random_range(0..4));
        let mut comparison = || {
            let name = ["<", "<=", ">", ">=", "<>"][random.random_range(0..5)];
            (random.random_range(0..3), name, random.random_range(0..3))
        };
        let residual = (0..comparisons).map(|_| comparison()).collect();
        let batch_rows = [3, 17, 200][random.random_range(0..3)];
        Case { rows, types: TYPES[seed as usize % TYPES.len()], keys, residual, batch_rows, padding_bytes: 0 }
    }

    /// About 2 kB for a row.
    fn wide(count: usize, distinct_keys: i16) -> Case {
        let random = &mut StdRng::seed_from_u64(count as u64);
        let rows = [count, count + 7].map(|count| random_rows(random, count, [distinct_keys, 500, 500]));
        let residual = if distinct_keys == 1 { vec![(1, "=", 2)] } else { vec![(1, "<", 2)] };
        Case { rows, types: TYPES[1], keys: 1, residual, batch_rows: 64, padding_bytes: 2_000 }
    }

    /// Sorts both sides by the keys, the left one with NULLs last and the right one with NULLs first.
    fn sorted(mut self) -> Case {
        self.rows[0].sort_by_key(|row| row.map(|value| (value.is_none(), value)));
        self.rows[1].sort();
        self
    }

    fn matches(&self, left: &Values, right: &Values) -> bool {
        let holds = |(l, name, r): &(usize, &str, usize)| match (left[*l], *name, right[*r]) {
            (Some(l), "=", Some(r)) => l == r,
            (Some(l), "<>", Some(r)) => l != r,
            (Some(l), "<", Some(r)) => l < r,
            (Some(l), "<=", Some(r)) => l <= r,
            (Some(l), ">", Some(r)) => l > r,
            (Some(l), ">=", Some(r)) => l >= r,
            _ => false,
        };
        (0..self.keys).all(|at| left[at].is_some() && left[at] == right[at])
            && self.residual.iter().all(holds)
    }

    fn nested_loop(&self) -> Vec<Pair> {
        let mut pairs = Vec::new();
        for (l, left) in (0..).zip(&self.rows[0]) {
            let matching = (0..).zip(&self.rows[1]).filter(|(_, right)| self.matches(left, right));
            pairs.extend(matching.map(|(r, _)| (Some(l), Some(r))));
        }
        pairs
    }

    /// What a join of that kind makes of the matching pairs, sorted.
    fn expected(&self, kind: JoinKind, pairs: &[Pair]) -> Vec<Pair> {
        let (lefts, rights): (std::collections::HashSet<_>, std::collections::HashSet<_>) =
            pairs.iter().copied().unzip();
        let numbers = |side: usize| (0..self.rows[side].len() as i64).map(Some);
        let left_alone = numbers(0).filter(|l| !lefts.contains(l)).map(|l| (l, None));
        let right_alone = numbers(1).filter(|r| !rights.contains(r)).map(|r| (None, r));
        let mut rows: Vec<Pair> = match kind {
            JoinKind::Inner => pairs.to_vec(),
            JoinKind::Left => left_alone.chain(pairs.to_vec()).collect(),
            JoinKind::Full => left_alone.chain(right_alone).chain(pairs.to_vec()).collect(),
            JoinKind::Semi => lefts.iter().map(|l| (*l, None)).collect(),
            JoinKind::Anti => left_alone.collect(),
        };
        rows.sort_unstable();
        rows
    }

    fn input(&self, side: usize) -> Rel {
        let (ty, padding) = (self.types[side], Datum::text("x".repeat(self.padding_bytes)));
        let row = |(number, row): (i32, &Values)| {
            row.iter().map(|value| datum(*value, ty)).chain([Datum::Int4(number), padding.clone()]).collect()
        };
        let rows: Vec<Vec<Datum>> = (0..).zip(&self.rows[side]).map(row).collect();
        values(&rows, &[ty, ty, ty, TypeId::INT4, TypeId::TEXT].map(TypeId::plain), self.batch_rows)
    }

    fn plan(&self, kind: JoinKind, strategy: JoinStrategy) -> Rel {
        let [left, right] = self.types;
        let key = |at| JoinKey {
            left: Scalar::column(at, left),
            right: Scalar::column(at, right),
            equal: operator("=", left, right),
        };
        let residual = self.residual.iter();
        let residual = residual
            .map(|(l, name, r)| compare(Scalar::column(*l, left), name, Scalar::column(WIDTH + r, right)));
        let output = match kind {
            JoinKind::Semi | JoinKind::Anti => vec![NUMBER],
            _ => vec![NUMBER, WIDTH + NUMBER],
        };
        let types: Vec<SqlType> = output.iter().map(|_| TypeId::INT4.plain()).collect();
        let join = Join {
            kind,
            left: self.input(0),
            right: self.input(1),
            on: (0..self.keys).map(key).collect(),
            residual: Scalar::conjunction(residual.collect()),
            strategy,
            output,
            null_aware: false,
        };
        Rel { number: 1, ..Rel::new(RelKind::Join(Box::new(join)), columns(&types)) }
    }
}

fn pairs_of(rows: Vec<Vec<Datum>>) -> Vec<Pair> {
    rows.iter().map(|row| (row[0].as_i64(), row.get(1).and_then(Datum::as_i64))).collect()
}

async fn agrees_with_a_nested_loop(case: &Case, strategy: JoinStrategy) {
    let matching = case.nested_loop();
    for kind in KINDS {
        let mut rows =
            pairs_of(run(&case.plan(kind, strategy), context(64 * MEGABYTE, None)).await.expect("rows"));
        rows.sort_unstable();
        assert_eq!(rows, case.expected(kind, &matching), "{kind:?} {strategy:?} {case:?}");
    }
}

#[tokio::test]
async fn hash_and_nested_joins_agree_with_a_nested_loop() {
    for seed in 0..70 {
        for strategy in HASH.into_iter().chain([JoinStrategy::Nested]) {
            agrees_with_a_nested_loop(&Case::random(seed), strategy).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn hash_joins_on_several_cores_agree_with_a_nested_loop() {
    let directory = tempfile::tempdir().expect("a directory");
    let small = (0..25).map(|seed| (Case::random(seed), 64 * MEGABYTE));
    // The cores share one table of integers, and each has its own of other keys.
    let spilled = [TYPES[1], TYPES[5]].map(|types| (Case { types, ..Case::wide(600, 400) }, MEGABYTE / 2));
    for (case, memory_bytes) in small.chain(spilled) {
        let matching = case.nested_loop();
        for (kind, strategy) in KINDS.into_iter().flat_map(|kind| HASH.map(|strategy| (kind, strategy))) {
            let ctx = exec::ExecContext { cores: 3, ..context(memory_bytes, Some(directory.path())) };
            let shared = ctx.shared_memory.clone();

            let mut rows = pairs_of(run(&case.plan(kind, strategy), ctx).await.expect("rows"));
            rows.sort_unstable();
            assert!(rows == case.expected(kind, &matching), "{kind:?} {strategy:?} {case:?}");
            assert_eq!(shared.used_bytes(), 0);
        }
    }
}

#[tokio::test]
async fn merge_joins_agree_with_a_nested_loop() {
    for seed in 100..300 {
        let case = Case::random(seed);
        agrees_with_a_nested_loop(&Case { keys: case.keys.max(1), ..case }.sorted(), JoinStrategy::Merge)
            .await;
    }
}

#[tokio::test]
async fn interval_joins_agree_with_a_nested_loop() {
    for seed in 300..500 {
        let mut case = Case::random(seed);
        case.residual.extend([(2, "<=", 2), (2, ">", 0)].into_iter().skip(seed as usize % 3));
        agrees_with_a_nested_loop(&case, JoinStrategy::Interval).await;
    }
}

#[tokio::test]
async fn rows_with_more_matches_than_a_batch_keep_the_left_order() {
    let random = &mut StdRng::seed_from_u64(1);
    let rows = [12, 6_000].map(|count| random_rows(random, count, [1, 3, 3_000]));
    let residual = vec![(1, "<=", 2), (2, "<>", 2)];
    let case = Case { rows, types: TYPES[0], keys: 1, residual, batch_rows: 500, padding_bytes: 0 }.sorted();
    for strategy in [JoinStrategy::Merge, JoinStrategy::Interval] {
        agrees_with_a_nested_loop(&case, strategy).await;
        let rows = run(&case.plan(JoinKind::Left, strategy), context(64 * MEGABYTE, None)).await;
        assert!(pairs_of(rows.expect("rows")).is_sorted_by_key(|pair| pair.0), "{strategy:?}");
    }
}

#[tokio::test]
async fn a_merge_join_holds_few_rows_and_refuses_inputs_out_of_order() {
    let case = Case::wide(2_000, 1_000);
    let unsorted = run(&case.plan(JoinKind::Inner, JoinStrategy::Merge), context(MEGABYTE, None)).await;
    assert!(matches!(unsorted, Err(ExecError::Internal(text)) if text.contains("not sorted")));

    let case = case.sorted();
    let rows = run(&case.plan(JoinKind::Inner, JoinStrategy::Merge), context(MEGABYTE / 8, None)).await;
    assert_eq!(pairs_of(rows.expect("rows")), case.nested_loop());
}

/// Returns the most bytes that a join has spilled.
async fn spills_and_agrees(case: &Case, memory_bytes: usize) -> usize {
    let (directory, matching) = (tempfile::tempdir().expect("a directory"), case.nested_loop());
    let mut most = 0;
    for (kind, strategy) in KINDS.into_iter().flat_map(|kind| HASH.map(|strategy| (kind, strategy))) {
        let (plan, profile) = (case.plan(kind, strategy), Profile::new(Timing::Off));
        let mut ctx = context(memory_bytes, Some(directory.path()));
        ctx.profile = Some(profile.clone());
        let shared = ctx.shared_memory.clone();

        let mut rows = pairs_of(run(&plan, ctx).await.expect("rows"));
        rows.sort_unstable();
        assert!(rows == case.expected(kind, &matching), "{kind:?} {strategy:?}");

        let counters = profile.counters(&plan);
        assert_eq!(counters.rows.load(Relaxed), rows.len() as u64);
        assert!((1..=memory_bytes as u64).contains(&counters.peak_bytes.load(Relaxed)));
        assert_eq!((shared.used_bytes(), directory.path().read_dir().expect("entries").count()), (0, 0));
        most = most.max(counters.spilled_bytes.load(Relaxed) as usize);
    }
    most
}

#[tokio::test]
async fn a_hash_join_spills_only_what_does_not_fit() {
    let (case, bytes) = (Case::wide(1_000, 700), 2 * 1_000 * 2_000);
    assert_eq!(spills_and_agrees(&case, 16 * MEGABYTE).await, 0);
    assert!((bytes..bytes * 3 / 2).contains(&spills_and_agrees(&case, MEGABYTE).await));
}

#[tokio::test]
async fn partitions_that_do_not_fit_are_split_again() {
    let bytes = 2 * 3_000 * 2_000;
    assert!(spills_and_agrees(&Case::wide(3_000, 2_000), MEGABYTE / 4).await > bytes * 3 / 2);
}

#[tokio::test]
async fn one_key_with_more_rows_than_fit_is_joined_piece_by_piece() {
    assert!(spills_and_agrees(&Case::wide(400, 1), MEGABYTE / 4).await > 0);
}

#[tokio::test]
async fn without_a_disk_the_error_names_the_bound_that_was_met() {
    for strategy in [HASH[0], JoinStrategy::Interval] {
        let plan = Case::wide(1_000, 700).plan(JoinKind::Inner, strategy);
        let error = run(&plan, context(MEGABYTE, None)).await.expect_err("too much");
        assert!(matches!(error, ExecError::MemoryExceeded { limit_bytes: MEGABYTE }), "{error}");

        let mut ctx = context(64 * MEGABYTE, None);
        ctx.shared_memory = SharedMemory::new(MEGABYTE);
        let error = run(&plan, ctx).await.expect_err("too much");
        assert!(matches!(error, ExecError::SharedMemoryExceeded { limit_bytes: MEGABYTE }), "{error}");
    }
}
