//! Compares aggregates over column blocks, in parts and spilled, with datum's accumulators over rows.

use super::*;
use crate::key::{compare, row_key};
use crate::scope::Run;
use crate::vector::random::{self, Random};
use crate::{BoxError, ExecContext, ScanEnv, ScanSource, column};
use datafusion_execution::TaskContext;
use datafusion_execution::disk_manager::{DiskManagerBuilder, DiskManagerMode};
use datafusion_execution::runtime_env::RuntimeEnvBuilder;
use datum::{Aggregate, Datum, EvalContext, TypeId, aggregates};
use futures::stream::{self, BoxStream};
use planner::plan::{AggregateCall, AggregateFunction, Column, RelKind, Scan, SortKey, VirtualScan};
use planner::program::{Order, Piece};
use planner::{Plan, PlanKind, Road};

const SEEDS: u64 = 400;

struct NoTables;

#[async_trait::async_trait]
impl ScanSource for NoTables {
    fn scan(&self, _: Arc<Scan>, _: ScanEnv) -> BoxStream<'static, Result<Vec<Row>, BoxError>> {
        stream::empty().boxed()
    }

    fn read(&self, _: &Scan, _: ScanEnv, _: Order) -> BoxStream<'static, Result<Piece, BoxError>> {
        stream::empty().boxed()
    }

    async fn virtual_scan(&self, _: &VirtualScan) -> Result<Vec<Row>, BoxError> {
        Ok(Vec::new())
    }
}

fn scope(params: &[Datum], memory_limit_bytes: usize, disk: DiskManagerMode) -> Scope {
    let plan = Plan {
        steps: Default::default(),
        partitions: Vec::new(),
        kind: PlanKind::Empty,
        column_collations: Vec::new(),
        columns: Vec::new(),
        parameters: Vec::new(),
        slots: Vec::new(),
        ctes: Vec::new(),
        read_only: true,
        volatile: false,
        fires_triggers: false,
        needs_backends: false,
        lookups: Default::default(),
        access: Vec::new(),
        policy_inputs: Default::default(),
        versions: Vec::new(),
        road: Road::Router,
        failure: None,
        open_literals: Vec::new(),
        labels: Vec::new(),
        calls: Default::default(),
        is_cursor: false,
        cursor_keys: Default::default(),
        result_sources: Default::default(),
    };
    let ctx = ExecContext {
        params: params.into(),
        eval: EvalContext::default(),
        source: Arc::new(NoTables),
        memory_limit_bytes,
        shared_memory: crate::SharedMemory::new(usize::MAX),
        cores: 0,
        spill_directory: None,
        profile: None,
        cancel: Default::default(),
    };
    let runtime = RuntimeEnvBuilder::new()
        .with_memory_limit(memory_limit_bytes, 1.0)
        .with_disk_manager_builder(DiskManagerBuilder::default().with_mode(disk));
    let task = Arc::new(TaskContext::default().with_runtime(runtime.build_arc().unwrap()));
    let run = Run {
        plan: Arc::new(plan),
        ctx,
        slots: Arc::new([]),
        ctes: Arc::new([]),
        task,
        lower: crate::lower::lower,
        searches: Arc::default(),
    };
    Scope {
        run: Arc::new(run),
        outer: Vec::new(),
        working: Vec::new(),
        key_filters: Vec::new(),
        is_watched: false,
        rows_wanted: None,
    }
}

fn roomy(params: &[Datum]) -> Scope {
    scope(params, 1 << 30, DiskManagerMode::Disabled)
}

fn call(function: &'static Aggregate, args: Vec<Scalar>) -> AggregateCall {
    let ty = match function.result {
        TypeId::ANYARRAY => args[0].ty().id.array().unwrap(),
        TypeId::ANYELEMENT => args[args.len() - 1].ty().id,
        ty => ty,
    };
    let function = AggregateFunction::Registered(function);
    AggregateCall { function, args, distinct: false, filter: None, order_by: Vec::new(), ty: ty.plain() }
}

fn named(name: &str, args: Vec<Scalar>) -> AggregateCall {
    let types: Vec<TypeId> = args.iter().map(|arg| arg.ty().id).collect();
    call(aggregates::by_name(name).iter().find(|f| f.args == types).unwrap(), args)
}

fn is_generic(ty: TypeId) -> bool {
    matches!(ty, TypeId::ANY | TypeId::ANYELEMENT | TypeId::ANYNONARRAY)
}

fn is_float(ty: &TypeId) -> bool {
    matches!(*ty, TypeId::FLOAT4 | TypeId::FLOAT8)
}

fn random_call(random: &mut Random) -> AggregateCall {
    let name = random.pick(&["count", "sum", "sum", "avg", "min", "max", "", ""]);
    let has_types = |f: &&Aggregate| f.args.iter().all(|ty| random::has_type(*ty) || is_generic(*ty));
    let choices: Vec<_> = aggregates::all().filter(has_types).filter(|f| f.name.starts_with(name)).collect();
    let function = random.pick(&choices);

    let scalar = |random: &mut Random, ty: TypeId| {
        let (ty, depth) = (if is_generic(ty) { random.ty() } else { ty }, random.pick(&[0, 0, 1]));
        random.scalar(ty, depth)
    };
    let mut call = call(function, function.args.iter().map(|ty| scalar(random, *ty)).collect());
    call.filter = random.percent(20).then(|| random.scalar(TypeId::BOOL, 1));

    let sort_key = match function.direct_args {
        Some(_) => call.args.last().cloned(),
        None => random.percent(10).then(|| scalar(random, TypeId::ANY)),
    };
    call.distinct = sort_key.is_none() && !call.args.is_empty() && random.percent(20);
    let key = |expr| SortKey { expr, descending: random.percent(50), nulls_first: random.percent(50) };
    call.order_by = sort_key.into_iter().map(key).collect();
    call
}

fn random_aggregate(random: &mut Random) -> AggregateRel {
    let mut a = AggregateRel {
        input: Rel::one_row(),
        groups: Vec::new(),
        sets: None,
        calls: Vec::new(),
        presorted: Vec::new(),
    };
    for _ in 0..random.below(4) {
        let (ty, depth) = (random.ty(), random.pick(&[0, 0, 1]));
        a.groups.push(random.scalar(ty, depth));
    }
    a.calls = (0..1 + random.below(4)).map(|_| random_call(random)).collect();

    if random.percent(25) {
        let set = |_| (0..a.groups.len()).filter(|_| random.percent(50)).collect();
        a.sets = Some((0..3).map(set).collect());
        let function = AggregateFunction::Grouping((0..a.groups.len()).collect());
        a.calls.push(AggregateCall { function, ty: TypeId::INT4.plain(), ..named("count", Vec::new()) });
    }
    a
}

/// The sort keys and the arguments that a row gives to a call.
fn arguments(call: &AggregateCall, row: &[Datum], scope: &Scope) -> Result<Option<(Row, Row)>, ExecError> {
    let AggregateFunction::Registered(function) = call.function else { return Ok(None) };
    if let Some(filter) = &call.filter
        && scope.eval(filter, row)?.as_bool() != Some(true)
    {
        return Ok(None);
    }
    let args: Row = call.args.iter().map(|arg| scope.eval(arg, row)).collect::<Result<_, _>>()?;
    if function.skips_null && args.iter().any(Datum::is_null) {
        return Ok(None);
    }
    let keys = call.order_by.iter().map(|key| scope.eval(&key.expr, row)).collect::<Result<_, _>>()?;
    Ok(Some((if call.distinct { args.clone() } else { keys }, args)))
}

fn result(call: &AggregateCall, set: &[usize], mut rows: Vec<(Row, Row)>) -> Result<Datum, ExecError> {
    let function = match &call.function {
        AggregateFunction::Registered(function) => function,
        AggregateFunction::Own(_) => unreachable!("none is drawn"),
        AggregateFunction::Grouping(positions) => {
            return Ok(Datum::Int4(
                positions.iter().fold(0, |mask, at| mask * 2 + i32::from(!set.contains(at))),
            ));
        }
    };
    let types: Vec<TypeId> = call.args.iter().map(|arg| arg.ty().id).collect();
    let order: Vec<_> = match call.distinct {
        true => types.iter().map(|ty| (*ty, false, false)).collect(),
        false => {
            call.order_by.iter().map(|key| (key.expr.ty().id, key.descending, key.nulls_first)).collect()
        }
    };
    rows.sort_by(|a, b| compare(&order, &a.0, &b.0));
    rows.dedup_by(|a, b| call.distinct && compare(&order, &a.0, &b.0).is_eq());

    let (ctx, mut accumulator) = (EvalContext::default(), (function.create)(&types));
    rows.iter().try_for_each(|(_, args)| accumulator.add(&ctx, args))?;
    Ok(accumulator.result(&ctx)?)
}

/// The aggregate by its definition, one row after the other.
fn by_rows(a: &AggregateRel, rows: &[Row], scope: &Scope) -> Result<Vec<Row>, ExecError> {
    let sets = a.sets.clone().unwrap_or_else(|| vec![(0..a.groups.len()).collect()]);
    let types: Vec<SqlType> = a.groups.iter().map(Scalar::ty).collect();
    let mut groups: Vec<((usize, Vec<u8>), Row, Vec<Vec<Option<(Row, Row)>>>)> = Vec::new();
    for row in rows {
        let values: Row = a.groups.iter().map(|group| scope.eval(group, row)).collect::<Result<_, _>>()?;
        let args: Vec<_> =
            a.calls.iter().map(|call| arguments(call, row, scope)).collect::<Result<_, _>>()?;
        for (number, set) in sets.iter().enumerate() {
            let value = |at| if set.contains(&at) { values[at].clone() } else { Datum::Null };
            let shown: Row = (0..values.len()).map(value).collect();
            let key = (number, row_key(&shown, &types));
            match groups.iter_mut().find(|group| group.0 == key) {
                Some(group) => group.2.push(args.clone()),
                None => groups.push((key, shown, vec![args.clone()])),
            }
        }
    }
    for number in (0..sets.len()).filter(|number| rows.is_empty() && sets[*number].is_empty()) {
        groups.push(((number, Vec::new()), vec![Datum::Null; types.len()], Vec::new()));
    }

    for ((number, _), shown, rows) in &mut groups {
        for (at, call) in a.calls.iter().enumerate() {
            shown.push(result(
                call,
                &sets[*number],
                rows.iter().filter_map(|args| args[at].clone()).collect(),
            )?);
        }
    }
    Ok(groups.into_iter().map(|group| group.1).collect())
}

fn output_of(a: &AggregateRel) -> Rel {
    let types = a.groups.iter().map(Scalar::ty).chain(a.calls.iter().map(|call| call.ty));
    let columns =
        types.enumerate().map(|(id, ty)| Column { id, name: "c".into(), ty, source: None }).collect();
    Rel::new(RelKind::Aggregate(Box::new(a.clone())), columns)
}

async fn rows_of(node: &Node, rel: &Rel, scope: &Scope) -> Result<Vec<Row>, ExecError> {
    let limit_bytes = scope.run.ctx.memory_limit_bytes;
    crate::rows::execute(node, &types(rel), &scope.run.task, limit_bytes)?.try_concat().await
}

fn stream_of(rows: &[Row], batch_rows: usize) -> RowStream {
    stream::iter(rows.chunks(batch_rows).map(|rows| Ok(rows.to_vec())).collect::<Vec<_>>()).boxed()
}

async fn by_blocks(
    a: &AggregateRel,
    input: &[SqlType],
    rows: &[Row],
    scope: &Scope,
) -> Result<Vec<Row>, ExecError> {
    let (rel, rows) = (output_of(a), rows.to_vec());
    let columns = input.iter().map(|ty| Column { id: 0, name: "c".into(), ty: *ty, source: None }).collect();
    let source = Rel::new(RelKind::Values(Vec::new()), columns);
    let batch_rows = 1 + rows.len() / 40 + rows.len() % 13;
    let child = scope.node("Rows", &source, &[], move |_| stream_of(&rows, batch_rows))?;

    let input = Input::Plan(child, Arc::new(Evaluator::new(&a.groups, &a.calls, input)));
    let definition = aggregation(a, Feed::Arguments).in_lanes(lanes_of(a, 0.0, scope));
    let node = GroupExec::plan("Aggregate", definition, input, &types(&rel), scope);
    rows_of(&node, &rel, scope).await
}

/// Aggregates each part apart, sends the states through their encoding, and merges them.
async fn in_parts(
    a: &AggregateRel,
    input: &[SqlType],
    parts: &[&[Row]],
    scope: &Scope,
) -> Result<Vec<Row>, ExecError> {
    let (mut states, mut encoded): (Vec<Row>, Vec<Vec<u8>>) = (Vec::new(), Vec::new());
    for rows in parts {
        let batch = column::to_batch(&column::schema(input), input, rows)?;
        let groups = || {
            let mut groups = Groups::new(&a.groups, &a.calls, input);
            scope.with_env(|env| groups.add(&batch, env)).map(|()| groups)
        };
        states.extend(groups()?.into_states()?);
        encoded.push(groups()?.into_encoded()?);
    }
    assert_eq!(lines(decode_states(&encoded.concat())), lines(Ok(states)));

    let rel = output_of(a);
    let node = lower_final_of_encoded(&rel, a, scope, move || stream::iter(encoded.clone()).map(Ok).boxed())?;
    rows_of(&node, &rel, scope).await
}

/// Debug shows the scale of a numeric and the sign of a zero.
fn lines(rows: Result<Vec<Row>, ExecError>) -> Result<Vec<String>, String> {
    rows.map(|rows| rows.iter().map(|row| format!("{row:?}")).collect()).map_err(|e| e.to_string())
}

fn sorted(rows: Result<Vec<Row>, ExecError>) -> Vec<String> {
    let mut lines = lines(rows).unwrap();
    lines.sort();
    lines
}

#[tokio::test]
async fn random_aggregates_give_the_groups_and_errors_of_accumulators_over_rows() {
    let mut answered = 0;
    for seed in 0..SEEDS {
        let mut random = Random::new(seed);
        let (a, len) = (random_aggregate(&mut random), random.pick(&[0, 1, 9, 30, 30]));
        let (rows, scope) = ([random.rows(len), random.rows(len)].concat(), roomy(&random.params()));

        let expected = lines(by_rows(&a, &rows, &scope));
        answered += u64::from(expected.is_ok());
        assert_eq!(lines(by_blocks(&a, &random::types(), &rows, &scope).await), expected, "seed {seed}");
    }
    assert!((SEEDS / 2..SEEDS).contains(&answered), "{answered} of {SEEDS} aggregates have an answer");
}

#[tokio::test]
async fn lanes_give_the_groups_of_one_core() {
    let mut spread = 0;
    for seed in 0..SEEDS / 2 {
        let mut random = Random::new(seed);
        let (a, rows, one) = (random_aggregate(&mut random), random.rows(60), roomy(&random.params()));
        let ctx = ExecContext { cores: 3, ..one.run.ctx.clone() };
        let three = Scope { run: Arc::new(Run { ctx, ..Run::clone(&one.run) }), ..one.clone() };

        let expected = by_blocks(&a, &random::types(), &rows, &one).await;
        let got = by_blocks(&a, &random::types(), &rows, &three).await;
        assert_eq!(got.is_ok(), expected.is_ok(), "seed {seed}");
        if expected.is_ok() {
            spread += u64::from(!a.groups.is_empty() && lanes_of(&a, 0.0, &three) == 3);
            assert_eq!(sorted(got), sorted(expected), "seed {seed}");
        }
    }
    assert!(spread > SEEDS / 20, "{spread} aggregates have run in lanes");
}

#[tokio::test]
async fn partial_states_merge_to_the_whole() {
    let mut answered = 0;
    for seed in 0..SEEDS {
        let mut random = Random::new(seed);
        let (mut a, len) = (random_aggregate(&mut random), random.pick(&[0, 1, 9, 30]));
        let is_exact = |call: &AggregateCall| match call.function {
            AggregateFunction::Registered(f) => {
                matches!(f.name, "min" | "max") || !f.args.iter().any(is_float)
            }
            AggregateFunction::Grouping(_) | AggregateFunction::Own(_) => false,
        };
        a.calls.retain(|call| call.can_be_partial() && is_exact(call));
        a.sets = None;

        let (parts, scope) = ([random.rows(len), Vec::new(), random.rows(len)], roomy(&random.params()));
        let expected = lines(by_rows(&a, &parts.concat(), &scope));
        answered += u64::from(expected.is_ok());
        let got = in_parts(&a, &random::types(), &parts.each_ref().map(Vec::as_slice), &scope).await;
        assert_eq!(lines(got), expected, "seed {seed}");
    }
    assert!(answered > SEEDS / 2, "{answered} of {SEEDS} aggregates have an answer");
}

#[tokio::test]
async fn many_states_merge_in_lanes_whether_or_not_their_sums_fit_a_word() {
    let (mut rows, input, a) = (many_groups(9_000), MANY.map(|ty| ty.plain()), sums_by(0));
    for at in [100, 9_100, 26_000] {
        rows[at][2] = Datum::Numeric(datum::Numeric::new(i64::MAX, 0));
    }
    let one = roomy(&[]);
    let ctx = ExecContext { cores: 3, ..one.run.ctx.clone() };
    let three = Scope { run: Arc::new(Run { ctx, ..Run::clone(&one.run) }), ..one.clone() };

    let parts: Vec<&[Row]> = rows.chunks(20_000).collect();
    assert_eq!(
        sorted(in_parts(&a, &input, &parts, &three).await),
        sorted(by_blocks(&a, &input, &rows, &one).await)
    );
}

#[test]
fn every_accumulator_with_a_bounded_state_merges_in_any_order() {
    let (ctx, mut checked) = (EvalContext::default(), 0);
    for function in aggregates::all().filter(|function| !function.keeps_values()) {
        let (types, texts): (Vec<TypeId>, Vec<[&str; 4]>) = (function.args.iter().enumerate())
            .map(|(at, ty)| match *ty {
                TypeId::BOOL => (*ty, ["t", "f", "t", "t"]),
                TypeId::DATE | TypeId::TIMESTAMP | TypeId::TIMESTAMPTZ => {
                    (*ty, ["2001-01-01", "1990-01-01", "2020-01-01", "2005-01-01"])
                }
                TypeId::TIME | TypeId::TIMETZ => (*ty, ["03:00+01", "01:00+01", "11:00-02", "07:00+00"]),
                TypeId::BIT => (*ty, ["1101", "1001", "1011", "1111"]),
                TypeId::PG_LSN => (*ty, ["0/3", "0/1", "1/1", "0/7"]),
                TypeId::TID => (*ty, ["(0,3)", "(0,1)", "(1,1)", "(0,7)"]),
                TypeId::INET => (*ty, ["10.0.0.2", "10.0.0.1", "10.0.0.9", "10.0.0.4"]),
                TypeId::ANYRANGE => (TypeId::INT4RANGE, ["[1,9)", "[3,20)", "[2,7)", "(,8)"]),
                TypeId::ANYMULTIRANGE => {
                    (TypeId::INT4MULTIRANGE, ["{[1,9)}", "{[2,4),[6,20)}", "{[0,7)}", "{[3,8),[30,)}"])
                }
                TypeId::ANYARRAY => (TypeId::INT4_ARRAY, ["{2}", "{1}", "{9,1}", "{4}"]),
                TypeId::ANY | TypeId::ANYENUM => (TypeId::TEXT, ["b", "a", "z", "c"]),
                // `any_value` may return any of its values.
                TypeId::ANYELEMENT => (TypeId::TEXT, ["a"; 4]),
                _ => (*ty, [["3", "1", "11", "7"], ["2", "5", "6", "9"]][at]),
            })
            .unzip();
        let part = |rows: std::ops::Range<usize>| {
            let mut accumulator = (function.create)(&types);
            for row in rows {
                let value = |(ty, texts): (&TypeId, &[&str; 4])| match *ty {
                    TypeId::RECORD => Ok(Datum::Record([Datum::text(texts[row])].into())),
                    _ => datum::text_format::input(ty.plain(), texts[row], &ctx),
                };
                let args: Row = types.iter().zip(&texts).map(value).collect::<Result<_, _>>().unwrap();
                accumulator.add(&ctx, &args).unwrap();
            }
            accumulator
        };

        let whole = part(0..4).result(&ctx).unwrap();
        for parts in (0..=4).flat_map(|split| [[0..split, split..4], [split..4, 0..split]]) {
            let mut merged = part(0..0);
            for state in parts.map(|rows| part(rows).state()) {
                assert_eq!(state.len(), function.state.len(), "{}", function.name);
                merged.merge(&ctx, &state).unwrap();
            }
            match (merged.result(&ctx).unwrap(), &whole) {
                (Datum::Float8(got), Datum::Float8(whole)) => {
                    assert!((got - whole).abs() < 1e-12, "{}", function.name)
                }
                (got, whole) => assert_eq!(format!("{got:?}"), format!("{whole:?}"), "{}", function.name),
            }
        }
        checked += 1;
    }
    assert!(checked > 100);
}

#[test]
fn calls_that_keep_or_sort_their_values_cannot_be_partial() {
    let text = || Scalar::column(0, TypeId::TEXT);
    let order_by = vec![SortKey { expr: text(), descending: false, nulls_first: false }];

    assert!(named("max", vec![text()]).can_be_partial());
    assert!(!named("string_agg", vec![text(), text()]).can_be_partial());
    assert!(!AggregateCall { distinct: true, ..named("max", vec![text()]) }.can_be_partial());
    assert!(!AggregateCall { order_by, ..named("max", vec![text()]) }.can_be_partial());
}

const MANY: [TypeId; 3] = [TypeId::INT8, TypeId::TEXT, TypeId::NUMERIC];

/// Three rows for each of `group_count` numbers, far apart.
fn many_groups(group_count: i64) -> Vec<Row> {
    let row = |at: i64| {
        let amount = Datum::Numeric(datum::Numeric::new(at, (at % 3) as u16));
        let amount = if at % 11 == 0 { Datum::Null } else { amount };
        vec![Datum::Int8(at % group_count), Datum::text(format!("name {}", at % group_count)), amount]
    };
    (0..group_count * 3).map(row).collect()
}

fn sums_by(key: usize) -> AggregateRel {
    let column = |at: usize| Scalar::column(at, MANY[at]);
    let calls = vec![named("count", Vec::new()), named("sum", vec![column(2)])];
    AggregateRel {
        input: Rel::one_row(),
        groups: vec![column(key)],
        sets: None,
        calls,
        presorted: Vec::new(),
    }
}

#[tokio::test]
async fn groups_that_outgrow_memory_spill_and_give_the_same_rows() {
    const LIMIT_BYTES: usize = 64 << 10;
    let (rows, input) = (many_groups(6_000), MANY.map(|ty| ty.plain()));
    let amount = || vec![Scalar::column(2, TypeId::NUMERIC)];
    let mut with_sets = sums_by(1);
    with_sets.groups.push(Scalar::column(0, TypeId::INT8));
    with_sets.sets = Some(vec![vec![0, 1], vec![1], Vec::new()]);
    let mut with_distinct = sums_by(1);
    with_distinct.calls =
        vec![AggregateCall { distinct: true, ..named("avg", amount()) }, named("max", amount())];

    for (a, limit_bytes) in
        [(sums_by(0), LIMIT_BYTES), (with_sets, 2 * LIMIT_BYTES), (with_distinct, 8 * LIMIT_BYTES)]
    {
        let expected = sorted(by_blocks(&a, &input, &rows, &roomy(&[])).await);
        let refused = by_blocks(&a, &input, &rows, &scope(&[], limit_bytes, DiskManagerMode::Disabled)).await;
        assert!(matches!(refused, Err(ExecError::MemoryExceeded { .. })));

        let scope = scope(&[], limit_bytes, DiskManagerMode::OsTmpDirectory);
        assert_eq!(sorted(by_blocks(&a, &input, &rows, &scope).await), expected);
        assert_eq!(scope.run.task.runtime_env().memory_pool.reserved(), 0);
    }
}

#[tokio::test]
async fn partial_states_and_distinct_rows_spill_too() {
    let (rows, input) = (many_groups(3_000), MANY.map(|ty| ty.plain()));
    let tight = || scope(&[], 16 << 10, DiskManagerMode::OsTmpDirectory);

    let (a, parts): (_, Vec<&[Row]>) = (sums_by(1), rows.chunks(350).collect());
    let expected = sorted(by_blocks(&a, &input, &rows, &roomy(&[])).await);
    assert_eq!(sorted(in_parts(&a, &input, &parts, &tight()).await), expected);

    let pairs: Vec<Row> = rows.iter().map(|row| row[..2].to_vec()).collect();
    let got = distinct(tight(), stream_of(&pairs, 100), &input[..2]).try_concat().await;
    assert_eq!(sorted(got), sorted(Ok(pairs[..3_000].to_vec())));
}

#[tokio::test]
async fn distinct_yields_rows_before_its_input_ends() {
    let endless = stream_of(&[vec![Datum::Int4(1)], vec![Datum::Int4(1)]], 2).chain(stream::pending());
    let first = distinct(roomy(&[]), endless.boxed(), &[TypeId::INT4.plain()]).next().await.unwrap();
    assert_eq!(lines(first).unwrap(), ["[Int4(1)]"]);
}

#[test]
fn a_group_with_an_integer_key_a_count_and_a_sum_takes_at_most_80_bytes() {
    const GROUPS: usize = 5_000;
    let (a, input) = (sums_by(0), MANY.map(|ty| ty.plain()));
    let batch = column::to_batch(&column::schema(&input), &input, &many_groups(GROUPS as i64)).unwrap();

    let mut groups = Groups::new(&a.groups, &a.calls, &input);
    roomy(&[]).with_env(|env| groups.add(&batch, env)).unwrap();
    assert!((GROUPS * 32..=GROUPS * 80).contains(&groups.size_bytes()), "{}", groups.size_bytes());
}
