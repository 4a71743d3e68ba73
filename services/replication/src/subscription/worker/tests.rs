//! Tests of the worker's pure parts. `scripts/replication/apply.py` runs all of it against PostgreSQL.

use super::apply::{Batch, Recovery};
use super::fold::{Change, Fold, Kind, Step};
use super::statement;
use super::table::{Column, Lookup, Mapping, Order};
use super::target::{Joins, without_values};
use crate::pgoutput::{Lsn, Tuple, Value};
use std::collections::HashMap;
use std::sync::Arc;
use tables::error::{MessageSource, SqlError, SqlState};

fn mapping(table_id: u32, lookup: Lookup, order: Order) -> Arc<Mapping> {
    let column = |name: &str| Column { name: name.into(), base_type: "text".into(), ..Default::default() };
    let columns = ["k", "a", "b"].map(column).to_vec();
    Arc::new(Mapping {
        table_id,
        name: "x".into(),
        own_rows: "x".into(),
        columns,
        key: vec![0],
        lookup,
        order,
        own_columns: Vec::new(),
        keyless_partitions: None,
    })
}

/// `-` is NULL, and `=` an unchanged value.
fn tuple(text: &str) -> Tuple {
    let value = |word: &str| match word {
        "-" => Value::Null,
        "=" => Value::Unchanged,
        _ => Value::Text(word.to_owned().into()),
    };
    text.split(' ').map(value).collect()
}

fn change(table: &Mapping, kind: Kind, text: &str) -> Change {
    let (old, new) = if kind == Kind::Delete { (Some(tuple(text)), None) } else { (None, Some(tuple(text))) };
    Change::new(table, kind, old, new).unwrap()
}

fn folded(table: &Arc<Mapping>, changes: &[(Kind, &str)]) -> Vec<Step> {
    let mut fold = Fold::default();
    changes.iter().for_each(|(kind, text)| fold.push(table, change(table, *kind, text)));
    fold.take()
}

fn outline(steps: &[Step]) -> Vec<(Kind, usize)> {
    steps.iter().map(|step| (step.changes[0].kind, step.changes.len())).collect()
}

/// Applies a change to a model of the table, and panics at a conflict. `first` decides which columns are written, as in a statement.
fn replay(rows: &mut HashMap<Tuple, Tuple>, change: &Change, first: &Change) {
    let mut row = if first.kind == Kind::Insert { tuple("- - -") } else { rows.remove(&change.key).unwrap() };
    if first.kind != Kind::Delete {
        for (at, value) in change.row.iter().enumerate() {
            if first.row[at] != Value::Unchanged {
                row[at] = value.clone();
            }
        }
        assert!(rows.insert(row[..1].to_vec(), row).is_none());
    }
}

#[test]
fn folded_steps_have_the_effect_of_their_changes() {
    for seed in 0..200u64 {
        let mut state = seed;
        let mut below = |bound: usize| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) as usize % bound
        };
        let order = [Order::Folded, Order::Folded, Order::WithinTable][below(3)];
        let table = mapping(1, [Lookup::SourceKey, Lookup::LocalKey][below(2)], order);
        let (mut source, mut target, mut fold) = (HashMap::new(), HashMap::new(), Fold::default());

        for n in 0..100 {
            let (key, other, large) = (below(6), below(6), ["=", "-", "p", "q"][below(4)]);
            let exists = |key: usize| source.contains_key(&tuple(&key.to_string()));
            let old = format!("{key} - -");
            let next = match below(4) {
                _ if !exists(key) => change(&table, Kind::Insert, &format!("{key} {n} {n}")),
                0 => change(&table, Kind::Delete, &old),
                1 if !exists(other) => Change::new(
                    &table,
                    Kind::Update,
                    Some(tuple(&old)),
                    Some(tuple(&format!("{other} {n} {large}"))),
                )
                .unwrap(),
                _ => change(&table, Kind::Update, &format!("{key} {n} {large}")),
            };
            replay(&mut source, &next, &next);
            fold.push(&table, next);

            if n % 20 == 19 {
                for step in fold.take() {
                    step.changes
                        .iter()
                        .rev()
                        .for_each(|change| replay(&mut target, change, &step.changes[0]));
                }
                assert_eq!(source, target, "seed {seed}");
            }
        }
    }
}

#[test]
fn a_table_needs_one_statement_for_each_kind() {
    use Kind::{Delete, Insert, Update};
    let changes = [
        (Update, "1 a a"),
        (Insert, "2 a a"),
        (Update, "1 b ="),
        (Delete, "3 - -"),
        (Update, "2 b ="),
        (Insert, "3 a a"),
    ];
    let steps = folded(&mapping(1, Lookup::SourceKey, Order::Folded), &changes);
    assert_eq!(outline(&steps), [(Delete, 1), (Update, 1), (Insert, 2)]);
    assert_eq!(steps[1].changes[0].row, tuple("1 b a"));
}

#[test]
fn folding_hides_no_duplicate_of_a_source_without_a_key() {
    let steps = folded(
        &mapping(1, Lookup::LocalKey, Order::Folded),
        &[(Kind::Insert, "1 new a"), (Kind::Delete, "1 old a")],
    );
    assert_eq!(outline(&steps), [(Kind::Insert, 1), (Kind::Delete, 1)]);
}

#[test]
fn no_change_passes_one_that_fires_a_trigger() {
    let (plain, fired) =
        (mapping(1, Lookup::SourceKey, Order::Folded), mapping(2, Lookup::SourceKey, Order::Strict));
    let mut fold = Fold::default();
    for table in [&plain, &fired, &fired, &plain] {
        fold.push(table, change(table, Kind::Update, "1 a a"));
    }
    assert_eq!(fold.take().iter().map(|step| step.table.table_id).collect::<Vec<_>>(), [1, 2, 2, 1]);
}

#[test]
fn incomplete_rows_are_refused() {
    let table = mapping(1, Lookup::SourceKey, Order::Folded);
    for (kind, text) in [(Kind::Insert, "1 a"), (Kind::Insert, "1 a ="), (Kind::Update, "= a a")] {
        assert!(Change::new(&table, kind, None, Some(tuple(text))).is_err(), "{text}");
    }
}

#[test]
fn values_are_escaped_and_unchanged_columns_are_not_set() {
    let table = mapping(1, Lookup::SourceKey, Order::Folded);
    let steps = folded(
        &table,
        &[(Kind::Update, "NULL \"\\ ="), (Kind::Update, "2 - ="), (Kind::Insert, "\\. \t\n\r -")],
    );
    let (sql, parameters) = statement::modify(&steps[0], Joins::Any, None);
    assert_eq!(
        sql,
        r#"UPDATE x t SET "a" = v.c2::cstring::text FROM unnest($1::cstring::text[], $2::cstring::text[]) v (c1, c2) WHERE t."k" = v.c1::cstring::text"#
    );
    assert_eq!(parameters.into_iter().flatten().collect::<Vec<_>>(), [r#"{"NULL","2"}"#, r#"{"\"\\",NULL}"#]);
    assert_eq!(statement::copy_data(&steps[1].changes), b"\\\\.\t\\t\\n\\r\t\\N\n");
}

#[test]
fn keys_are_listed_unless_their_combinations_are_many() {
    let single = Arc::into_inner(mapping(1, Lookup::SourceKey, Order::Folded)).unwrap();
    let table = Arc::new(Mapping { key: vec![0, 1], ..single });
    for (tenants, joins) in [(2, Joins::Hash), (50, Joins::Any)] {
        let changes =
            (0..100).map(|id| change(&table, Kind::Delete, &format!("{} {id} -", id % tenants))).collect();
        assert_eq!(statement::joins_for(&Step { table: table.clone(), changes }), joins);
    }
}

#[test]
fn a_conflict_is_narrowed_down_to_one_transaction() {
    let (mut recovery, mut sizes) = (Recovery::default(), Vec::new());
    let error = loop {
        let transactions = recovery.transactions_max(Lsn(1)).min(1_000);
        sizes.push(transactions);
        let batch =
            Batch { transactions, last_commit: Lsn(9), failed_table: Some("x".into()), is_full: false };
        if let Err(error) =
            recovery.prepare_retry(SqlError::new(SqlState::UNIQUE_VIOLATION, "duplicate"), Lsn(1), &batch)
        {
            break error;
        }
    };
    assert_eq!(sizes, [1_000, 1_000, 63, 4, 1]);
    assert_eq!(error.0.message, "could not apply the transaction at 0/9 to table x: duplicate");
    assert_eq!(recovery.transactions_max(Lsn(10)), usize::MAX);
}

#[test]
fn errors_lose_the_values_of_rows() {
    for error in [
        SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, "invalid input: Ada"),
        SqlError::new(SqlState::UNIQUE_VIOLATION, "duplicate key").with_detail("Ada").with_context("Ada"),
        SqlError::new(SqlState::UNIQUE_VIOLATION, "Ada")
            .with_hint("Ada")
            .with_source(MessageSource::Expression),
    ] {
        assert!(!format!("{:?}", without_values(&error)).contains("Ada"));
    }
}
