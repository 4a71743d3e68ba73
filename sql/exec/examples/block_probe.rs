//! Compares row values with column blocks for what a program does: decode stored rows, filter them, and sum.
//!
//! `cargo run --release -p exec --example block_probe`. Both ways take turns on the same entries in memory, and must give the same sum.

use catalog::row::{IndexCodec, Layout};
use catalog::{ColumnDescriptor, IndexColumn, IndexDescriptor, TableDescriptor};
use datum::{Datum, EvalContext, TypeId, text_format, value_format};
use exec::program::{Prepared, Run};
use planner::plan::{AggregateCall, AggregateFunction};
use planner::program::{End, Entry, Program};
use planner::{Env, Scalar, eval_in};
use std::sync::Arc;
use std::time::Instant;

const TABLE_ID: u32 = 100;
const ROWS: usize = 1_000_000;
const ROUNDS: usize = 5;
/// As a line of an order: key, quantity, price, discount, day, and what no query here reads.
const TYPES: [TypeId; 10] = [
    TypeId::INT8,
    TypeId::INT4,
    TypeId::NUMERIC,
    TypeId::NUMERIC,
    TypeId::DATE,
    TypeId::DATE,
    TypeId::INT4,
    TypeId::TEXT,
    TypeId::TEXT,
    TypeId::TEXT,
];
const QUANTITY: usize = 1;
const PRICE: usize = 2;
const DISCOUNT: usize = 3;

fn table() -> TableDescriptor {
    let column =
        |(ty, id): (&TypeId, u32)| ColumnDescriptor { id, type_oid: ty.0, typmod: -1, ..Default::default() };
    let key = IndexColumn { column_id: 1, ..Default::default() };
    TableDescriptor {
        columns: TYPES.iter().zip(1..).map(column).collect(),
        primary: IndexDescriptor { id: 1, unique: true, columns: vec![key], ..Default::default() },
        ..Default::default()
    }
}

fn entry(codec: &IndexCodec, n: usize, ctx: &EvalContext) -> Entry {
    let mixed = n.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
    let day = format!("199{}-{:02}-{:02}", mixed % 7, 1 + mixed % 12, 1 + mixed % 28);
    let texts = [
        n.to_string(),
        (mixed % 100).to_string(),
        format!("{}.{:02}", mixed % 90_001, mixed % 97),
        format!("0.{:02}", mixed % 11),
        day.clone(),
        day,
        (mixed % 200_000).to_string(),
        "DELIVER IN PERSON".to_owned(),
        "TRUCK".to_owned(),
        format!("a remark of some length, number {mixed}"),
    ];
    let value = |(ty, text): (&TypeId, String)| text_format::input(ty.plain(), &text, ctx).expect("a value");
    let row: Vec<Datum> = TYPES.iter().zip(texts).map(value).collect();
    Entry { key: codec.encode_key(&row).expect("a key"), value: codec.encode_value(&row) }
}

fn apply(left: Scalar, name: &str, right: Scalar) -> Scalar {
    let fits = |o: &&&datum::Operator| o.left == Some(left.ty().id) && o.right == right.ty().id;
    let operator = *datum::operators::by_name(name).iter().find(fits).expect("an operator");
    Scalar::Operator { operator, args: vec![left, right], ty: operator.result.plain() }
}

fn column(at: usize) -> Scalar {
    Scalar::column(at, TYPES[at])
}

/// `sum(summed) where quantity < percent`, over the columns up to the discount.
struct Query {
    filter: Scalar,
    summed: Scalar,
    sum: &'static datum::Aggregate,
}

impl Query {
    fn new(percent: i32, summed: Scalar) -> Query {
        let filter = apply(column(QUANTITY), "<", Scalar::constant(Datum::Int4(percent), TypeId::INT4));
        let sum = datum::aggregates::by_name("sum").iter().find(|sum| sum.args == [summed.ty().id]);
        Query { filter, sum: sum.expect("a sum of this type"), summed }
    }

    /// Whether the filter or the sum reads a column.
    fn reads(&self, at: usize) -> bool {
        let mut is_it = |scalar: &Scalar| matches!(scalar, Scalar::Column { index, .. } if *index == at);
        self.filter.any(&mut is_it) || self.summed.any(&mut is_it)
    }

    /// The state of the sum, encoded.
    fn by_rows(&self, codec: &IndexCodec, entries: &[Entry], ctx: &EvalContext) -> Vec<Vec<u8>> {
        let env = Env { params: &[], slots: &[], outer: &[], answers: None, ctx };
        let wanted: Vec<bool> = (0..TYPES.len()).map(|at| self.reads(at)).collect();
        let (mut row, mut sum) = (vec![Datum::Null; TYPES.len()], (self.sum.create)(self.sum.args));
        for entry in entries {
            codec.decode(&entry.key, &entry.value, &wanted, &mut row).expect("a row");
            if eval_in(&self.filter, &row, &env).expect("a verdict").as_bool() == Some(true) {
                sum.add(ctx, &[eval_in(&self.summed, &row, &env).expect("a value")]).expect("a sum");
            }
        }

        let encoded = |datum: &Datum| {
            let mut bytes = Vec::new();
            value_format::encode_named(&mut bytes, datum);
            bytes
        };
        sum.state().iter().map(encoded).collect()
    }

    /// The output that a cell would send.
    fn by_blocks(&self, table: &TableDescriptor, entries: &[Entry], ctx: &EvalContext) -> Vec<u8> {
        let read: Vec<usize> = (0..TYPES.len()).filter(|at| self.reads(*at)).collect();
        let over_fetched = |scalar: &Scalar| {
            let mut scalar = scalar.clone();
            scalar.transform(&mut |scalar| {
                if let Scalar::Column { index, .. } = scalar {
                    *index = read.partition_point(|at| at < index);
                }
            });
            scalar
        };
        let call = AggregateCall {
            function: AggregateFunction::Registered(self.sum),
            args: vec![over_fetched(&self.summed)],
            distinct: false,
            filter: None,
            order_by: Vec::new(),
            ty: self.sum.result.plain(),
        };
        let fetch: Vec<u32> = read.iter().map(|at| table.columns[*at].id).collect();
        let program = Program {
            layout: Layout::new(TABLE_ID, table, &table.primary, &fetch),
            output: (0..fetch.len()).collect(),
            fetch,
            key_filters: Vec::new(),
            filter: Some(over_fetched(&self.filter)),
            projections: Vec::new(),
            end: End::Groups { groups: Vec::new(), calls: vec![call] },
            settings: ctx.clone(),
        };

        let mut run = Run::new(Arc::new(Prepared::new(program).expect("a program")));
        run.feed(entries).expect("no error in a row");
        run.finish().and_then(|output| output.encode()).expect("an output")
    }
}

/// The result, and the nanoseconds for each row.
fn timed<T>(work: impl FnOnce() -> T) -> (T, f64) {
    let began = Instant::now();
    (work(), began.elapsed().as_secs_f64() * 1e9 / ROWS as f64)
}

fn main() {
    let (table, ctx) = (table(), EvalContext::default());
    let codec = IndexCodec::new(TABLE_ID, &table, &table.primary).expect("a codec");
    let entries: Vec<Entry> = (0..ROWS).map(|n| entry(&codec, n, &ctx)).collect();

    println!(
        "| sum of | rows that pass | row values, ns | column blocks, ns | ratio |\n|---|---|---|---|---|"
    );
    let product = apply(column(PRICE), "*", column(DISCOUNT));
    for (name, summed) in [("integers", column(QUANTITY)), ("products of numerics", product)] {
        for percent in [2, 100] {
            let query = Query::new(percent, summed.clone());
            let (mut rows_ns, mut blocks_ns) = (f64::MAX, f64::MAX);
            for _ in 0..ROUNDS {
                let (state, by_rows) = timed(|| query.by_rows(&codec, &entries, &ctx));
                let (output, by_blocks) = timed(|| query.by_blocks(&table, &entries, &ctx));
                let is_sent = |value: &Vec<u8>| output.windows(value.len()).any(|bytes| bytes == value);
                assert!(state.iter().all(is_sent), "the two ways differ in the sum of {name}");
                (rows_ns, blocks_ns) = (rows_ns.min(by_rows), blocks_ns.min(by_blocks));
            }
            let ratio = rows_ns / blocks_ns;
            println!("| {name} | {percent} % | {rows_ns:.0} | {blocks_ns:.0} | {ratio:.1} |");
        }
    }
}
