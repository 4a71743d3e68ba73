//! Draws indexes and conditions from seeds, and compares the rows that a plan's spans and filter leave with those that the condition
//! itself is true of.

use super::*;
use crate::compiled::eval::passes;
use catalog::descriptor::RoleDescriptor;
use catalog::together::Buckets;
use catalog::{ColumnDescriptor, IndexColumn, IndexDescriptor, TableDescriptor};
use datum::{EvalContext, TypeId as T};
use planner::plan::{Plan, Rel, RelKind, Scan};
use planner::{CatalogView, Relation, TableRef};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::sync::Arc;

const SEEDS: u64 = 3_000;
const OPERATORS: [&str; 8] = ["=", "=", "=", "<>", "<", "<=", ">", ">="];
/// Clocks change at two in the morning, at midnight, and by a whole day.
const ZONES: [&str; 4] = ["UTC", "America/New_York", "America/Sao_Paulo", "Pacific/Apia"];
const PATTERNS: [&str; 12] = [
    "LIKE 'a%'",
    "LIKE 'ab'",
    "LIKE 'a_'",
    "LIKE '%b'",
    "ILIKE '1A%'",
    "~ '^ab'",
    "~ '^ab*'",
    "~ '^a|b'",
    "~ '^a$'",
    "~* '^1a'",
    "SIMILAR TO 'a(b|c)%'",
    "NOT LIKE 'a%'",
];

#[rustfmt::skip]
const FAMILIES: [&[(T, &[&str])]; 5] = [
    &[
        (T::INT2, &["-32768", "-1", "0", "1", "2", "255", "32767"]),
        (T::INT4, &["-2147483648", "-32769", "0", "1", "2", "32767", "32768", "2147483647"]),
        (T::INT8, &["-9223372036854775808", "-2147483649", "0", "1", "2", "2147483647", "2147483648", "9223372036854775807"]),
    ],
    &[
        (T::FLOAT4, &["-Infinity", "-3.4028235e38", "-0", "1e-45", "0.1", "0.5", "3.4028235e38", "Infinity", "NaN"]),
        (T::FLOAT8, &["-Infinity", "-1e300", "0", "1e-300", "0.1", "0.5", "1e300", "Infinity", "NaN"]),
    ],
    &[
        (T::TEXT, &["", "a", "a ", "ab", "abb", "ac", "b", "1a"]),
        (T::VARCHAR, &["", "a", "ab", "abc", "b", "1A"]),
        (T::NAME, &["", "a", "ab", "b", "1ab"]),
        (T::BPCHAR, &["", "a ", "ab", "ab  ", "b"]),
    ],
    &[
        (T::DATE, &["-infinity", "2011-12-30", "2011-12-31", "2017-10-15", "2024-03-10", "2024-11-03", "300000-01-01", "infinity"]),
        (T::TIMESTAMP, &[
            "-infinity", "2011-12-30 00:00", "2011-12-31 00:00", "2017-10-15 00:00", "2017-10-15 01:00", "2024-03-10 00:00",
            "2024-03-10 02:30", "2024-03-10 03:00", "2024-03-10 03:30", "2024-11-03 00:59", "2024-11-03 01:00", "2024-11-03 01:30",
            "infinity",
        ]),
        (T::TIMESTAMPTZ, &[
            "-infinity", "2011-12-30 10:00Z", "2011-12-30 11:00Z", "2017-10-15 03:00Z", "2024-03-10 00:00Z", "2024-03-10 05:00Z",
            "2024-03-10 07:00Z", "2024-03-10 07:15Z", "2024-03-10 07:30Z", "2024-11-03 05:30Z", "2024-11-03 06:30Z", "infinity",
        ]),
    ],
    &[(T::BOOL, &["false", "true"])],
];

struct OneTable(TableRef);

impl CatalogView for OneTable {
    fn current_database(&self) -> &str {
        "d"
    }
    fn current_user(&self) -> &str {
        "root"
    }
    fn search_path(&self) -> Vec<String> {
        vec!["pg_catalog".into(), "public".into()]
    }
    fn schema_exists(&self, _name: &str) -> bool {
        true
    }
    fn relation(&self, _schema: Option<&str>, _name: &str) -> Option<Relation> {
        Some(Relation::Table(self.0.clone()))
    }
    fn table_by_id(&self, _id: u32) -> Option<TableRef> {
        Some(self.0.clone())
    }
    fn schema_name(&self, _id: u32) -> Option<String> {
        Some("public".into())
    }
    fn role(&self, _name: &str) -> Option<Arc<RoleDescriptor>> {
        None
    }
}

/// A table of the columns `c0` and `c1`, and the parameters of a condition on it.
struct Case {
    random: StdRng,
    /// Of each column: its family, and its place there.
    columns: Vec<(usize, usize)>,
    params: Vec<(T, Datum)>,
}

fn parsed(ty: T, text: &str) -> Datum {
    datum::text_format::input(ty.plain(), text, &EvalContext::default()).unwrap()
}

impl Case {
    fn new(seed: u64) -> Case {
        let mut random = StdRng::seed_from_u64(seed);
        let mut column = |_| {
            let family = [0, 0, 1, 2, 3, 3, 4][random.random_range(0..7)];
            (family, random.random_range(0..FAMILIES[family].len()))
        };
        let columns = (0..2).map(&mut column).collect();
        Case { random, columns, params: Vec::new() }
    }

    fn pick<V: Copy>(&mut self, values: &[V]) -> V {
        values[self.random.random_range(0..values.len())]
    }

    fn table(&mut self) -> TableRef {
        let (mut columns, mut keys) = (Vec::new(), Vec::new());
        for (id, (family, at)) in (1..).zip(self.columns.clone()) {
            let (name, type_oid) = (format!("c{}", id - 1), FAMILIES[family][at].0.0);
            columns.push(ColumnDescriptor { id, name, type_oid, typmod: -1, ..Default::default() });
            let (descending, nulls_reversed) = (self.random.random_bool(0.4), self.random.random_bool(0.3));
            keys.push(IndexColumn { column_id: id, descending, nulls_reversed, ..Default::default() });
        }

        let hashed = self.pick(&[0, 0, 0, 1, 2]);
        let buckets = (hashed > 0).then_some(Buckets { count: 3, columns: hashed, ..Default::default() });
        let primary = IndexDescriptor { id: 1, unique: true, columns: keys, buckets, ..Default::default() };
        let descriptor = TableDescriptor { name: "t".into(), columns, primary, ..Default::default() };
        TableRef { id: 100, version: 1, descriptor: Arc::new(descriptor) }
    }

    fn rows(&self) -> Vec<[Datum; 2]> {
        let values = |column: usize| {
            let (ty, texts) = FAMILIES[self.columns[column].0][self.columns[column].1];
            texts.iter().map(|text| parsed(ty, text)).chain([Datum::Null]).collect::<Vec<_>>()
        };
        let (first, second) = (values(0), values(1));
        first.iter().flat_map(|a| second.iter().map(move |b| [a.clone(), b.clone()])).collect()
    }

    fn kindred(&mut self, column: usize) -> (T, &'static [&'static str]) {
        self.pick(FAMILIES[self.columns[column].0])
    }

    /// As a constant or as a parameter.
    fn written(&mut self, ty: T, text: &str) -> String {
        let text = Some(text).filter(|_| self.random.random_bool(0.95));
        if self.random.random_bool(0.5) {
            self.params.push((ty, text.map_or(Datum::Null, |text| parsed(ty, text))));
            return format!("${}", self.params.len());
        }
        let name = ty.to_string().replace("character varying", "varchar").replace("character", "bpchar");
        format!("CAST({} AS {name})", text.map_or("NULL".into(), |text| format!("'{text}'")))
    }

    fn value(&mut self, (ty, texts): (T, &[&str])) -> String {
        let text = self.pick(texts);
        self.written(ty, text)
    }

    fn pair(&mut self) -> String {
        let types = [self.kindred(0), self.kindred(1)];
        format!("({}, {})", self.value(types[0]), self.value(types[1]))
    }

    fn test(&mut self) -> String {
        let column = self.pick(&[0, 0, 1]);
        let (operator, of, count) = (self.pick(&OPERATORS), self.kindred(column), self.pick(&[0, 2, 3, 4]));
        match self.random.random_range(0..12) {
            0 => format!("c{column} IS {}NULL", self.pick(&["", "NOT "])),
            1 => format!("{} {operator} c{column}", self.value(of)),
            2 => format!("c{column} BETWEEN {} AND {}", self.value(of), self.value(of)),
            3 => {
                // IN casts its items to the column's type, which fails for a date beyond all timestamps.
                let texts: Vec<&str> =
                    of.1.iter().copied().filter(|text| !text.starts_with("300000")).collect();
                let items: Vec<String> = (0..3).map(|_| self.value((of.0, &texts))).collect();
                format!("c{column} IN ({})", items.join(", "))
            }
            4 => {
                let items: Vec<String> = (0..count).map(|_| format!("\"{}\"", self.pick(of.1))).collect();
                let text = format!("{{{}{}}}", items.join(","), if count == 4 { ",NULL" } else { "" });
                let array = self.written(of.0.array().unwrap(), &text);
                format!("c{column} {operator} {} ({array})", self.pick(&["ANY", "ANY", "ALL"]))
            }
            5 => format!("(c0, c1) {operator} {}", self.pair()),
            6 => format!("(c0, c1) IN ({}, {}, {})", self.pair(), self.pair(), self.pair()),
            7 | 8 if self.columns[column].0 == 2 => format!("c{column} {}", self.pick(&PATTERNS)),
            7 | 8 if of.0 == T::BOOL => {
                format!("c{column} {}", self.pick(&["", "IS NOT TRUE", "IS FALSE", "IS UNKNOWN"]))
            }
            7 if self.columns[column].0 == 3 => {
                format!("c{column}::timestamptz {operator} {}", self.value(of))
            }
            9 => format!("c{column} IS NOT DISTINCT FROM {}", self.value(of)),
            _ => format!("c{column} {operator} {}", self.value(of)),
        }
    }

    fn condition(&mut self, depth: usize) -> String {
        match if depth == 0 { 0 } else { self.random.random_range(0..8) } {
            0 | 1 => self.test(),
            2 => format!("NOT ({})", self.condition(depth - 1)),
            kind => {
                let word = if kind < 6 { "AND" } else { "OR" };
                format!("({}) {word} ({})", self.condition(depth - 1), self.condition(depth - 1))
            }
        }
    }

    fn plan(&self, sql: &str, view: &OneTable) -> Plan {
        let types: Vec<_> = self.params.iter().map(|(ty, _)| Some(ty.plain())).collect();
        planner::parse(sql)
            .and_then(|all| planner::bind(&all[0], view, &types))
            .unwrap_or_else(|e| panic!("{sql}: {e}"))
    }
}

/// `None`: the plan reads nothing.
fn scan_of(rel: &Rel) -> Option<&Scan> {
    match &rel.kind {
        RelKind::Scan(scan) => Some(scan),
        _ => scan_of(rel.inputs().first()?),
    }
}

fn fetched(scan: &Scan, row: &[Datum]) -> Vec<Datum> {
    scan.fetch.iter().map(|id| row[*id as usize - 1].clone()).collect()
}

/// For each row whether the one column of a query over the whole table is true. `None`: it fails for some.
fn truths(plan: &Plan, rows: &[[Datum; 2]], env: Env<'_>) -> Option<Vec<bool>> {
    let rel = plan.kind.source()?;
    let scan = scan_of(rel)?;
    let truth = |row: &[Datum; 2]| {
        let fetched = fetched(scan, row);
        let row: Vec<Datum> = scan.output.iter().map(|at| fetched[*at].clone()).collect();
        match &rel.kind {
            RelKind::Project { exprs, .. } => passes(Some(&exprs[0]), &row, env).ok(),
            _ => Some(row[0].as_bool() == Some(true)),
        }
    };
    rows.iter().map(truth).collect()
}

#[test]
fn spans_hold_every_row_of_a_condition_and_no_other_where_they_replace_it() {
    let (mut narrowed, mut exact, mut sieved) = (0, 0, 0);
    for seed in 0..SEEDS {
        let mut case = Case::new(seed);
        let (view, rows, depth) = (OneTable(case.table()), case.rows(), case.pick(&[0, 1, 2, 3]));
        let condition = case.condition(depth);
        let ctx = EvalContext { time_zone: case.pick(&ZONES).into(), ..EvalContext::default() };
        let params: Vec<Datum> = case.params.iter().map(|(_, value)| value.clone()).collect();
        let env = Env { ctx: &ctx, params: &params, slots: &[] };
        let Some(truths) = truths(&case.plan(&format!("SELECT {condition} FROM t"), &view), &rows, env)
        else {
            continue;
        };

        let plan = case.plan(&format!("SELECT c0, c1 FROM t WHERE {condition}"), &view);
        let story = format!(
            "seed {seed}: {condition} with {params:?} in {}: {:#?}",
            ctx.time_zone,
            planner::explain(&plan)
        );
        let Some(scan) = plan.kind.source().and_then(scan_of) else {
            assert!(!truths.contains(&true), "{story}");
            continue;
        };
        let codec = IndexCodec::new(100, &view.0.descriptor, &view.0.descriptor.primary).unwrap();
        let target = targets_within(case.pick(&[SPANS_MAX, 1]), &codec, true, &scan.spans, env)
            .expect(&story)
            .remove(0);
        assert!(target.keys.is_sorted_by(|a, b| a < b), "{story}");
        assert!(target.spans.is_sorted_by(|a, b| a.end <= b.start), "{story}");

        let mut read = 0;
        for (row, truth) in rows.iter().zip(truths) {
            let key = codec.encode_key(row).unwrap();
            let is_read = (target.keys.contains(&key) || target.spans.iter().any(|span| span.contains(&key)))
                && target.sieve.iter().all(|sieve| sieve.admits(&key));
            let is_yielded =
                is_read && passes(scan.filter.as_ref(), &fetched(scan, row), env).unwrap_or(truth);
            assert_eq!(is_yielded, truth, "{row:?} of {story}");
            read += usize::from(is_read);
        }
        narrowed += u64::from(read < rows.len());
        exact += u64::from(scan.filter.is_none());
        sieved += u64::from(target.sieve.is_some());
    }
    assert!(
        narrowed > SEEDS / 3 && exact > SEEDS / 5 && sieved > SEEDS / 200,
        "{narrowed}, {exact}, {sieved}"
    );
}
