//! Plans, orders and frames windows over a store in memory.

use super::event::{Change, Event};
use super::framing::Framer;
use super::plan::{Plan, ReadKind};
use super::published::{Published, Selection};
use super::stream::Sorting;
use super::tick::Tick;
use crate::pgoutput::Lsn;
use catalog::change_log::{StepKind, put_descriptor, put_step};
use catalog::publication::Publication;
use catalog::rewrite::Rewrite;
use catalog::row::IndexCodec;
use catalog::scaffold::Scaffold;
use catalog::{
    ColumnDescriptor, DatabaseDescriptor, Descriptor, DescriptorKind, IndexColumn, IndexDescriptor,
    SchemaDescriptor, TableDescriptor,
};
use datum::{Datum, TypeId};
use kv::changes::Version;
use kv::{Bytes, DomicileId, Key, Timestamp, TxnId};
use std::collections::BTreeMap;
use std::sync::Arc;

const DATABASE: u32 = 20_000;
const SCHEMA: u32 = 20_001;
const TABLE: u32 = 20_010;
const HOME: DomicileId = DomicileId(16);
const LAST_TICK: u64 = 9;

/// `(id int PRIMARY KEY, code int UNIQUE)`, stored in the primary index with this id.
fn table(primary_id: u32) -> TableDescriptor {
    let column = |id, name: &str| ColumnDescriptor {
        id,
        name: name.into(),
        type_oid: TypeId::INT4.0,
        typmod: -1,
        ..Default::default()
    };
    let index = |id, column_id| IndexDescriptor {
        id,
        unique: true,
        constraint: true,
        domicile_id: HOME.0,
        columns: vec![IndexColumn { column_id, ..Default::default() }],
        ..Default::default()
    };
    TableDescriptor {
        name: "t".into(),
        database_id: DATABASE,
        schema_id: SCHEMA,
        columns: vec![column(1, "id"), column(2, "code")],
        primary: index(primary_id, 1),
        indexes: vec![index(primary_id + 100, 2)],
        ..Default::default()
    }
}

fn rewritten(from: u32, to: u32) -> TableDescriptor {
    TableDescriptor {
        rewrite: Some(Box::new(Rewrite { other: table(to).shape(), ..Default::default() })),
        ..table(from)
    }
}

fn stored(id: u32, kind: DescriptorKind) -> (u32, Option<Descriptor>) {
    (id, Some(Descriptor::new(id, kind)))
}

/// The versions of one table and of its descriptor, by tick.
#[derive(Default)]
struct Store {
    tables: BTreeMap<u64, TableDescriptor>,
    rows: BTreeMap<Key, BTreeMap<Timestamp, Option<Bytes>>>,
    logs: Vec<Version>,
}

impl Store {
    /// Starts with the rows (1, 10), (2, 20) and (3, 30) in index 1.
    fn new(table: TableDescriptor) -> Store {
        let mut store = Store { tables: BTreeMap::from([(0, table)]), ..Default::default() };
        store.write(0, 1, &[(1, Some(10)), (2, Some(20)), (3, Some(30))]);
        store
    }

    /// A row without a code is deleted.
    fn write(&mut self, tick: u64, primary_id: u32, rows: &[(i32, Option<i32>)]) {
        let table = table(primary_id);
        let codec = IndexCodec::new(TABLE, &table, &table.primary).unwrap();
        for (id, code) in rows {
            let row = [Datum::Int4(*id), Datum::Int4(code.unwrap_or(0))];
            let versions = self.rows.entry(codec.encode_key(&row).unwrap()).or_default();
            versions.insert(Tick(tick).end(), code.is_some().then(|| codec.encode_value(&row)));
        }
    }

    /// Commits a log of the transaction `txn` at the end of a tick. `steps` are (kind, number, id, code).
    fn log(
        &mut self,
        (tick, txn, clock): (u64, u8, u64),
        seen: Option<&TableDescriptor>,
        steps: &[(StepKind, u32, i32, i32)],
    ) {
        let table = seen.cloned().unwrap_or_else(|| table(1));
        let (codec, mut bytes) = (IndexCodec::new(TABLE, &table, &table.primary).unwrap(), Vec::new());
        seen.into_iter().for_each(|table| put_descriptor(&mut bytes, table));
        for (kind, number, id, code) in steps {
            let row = [Datum::Int4(*id), Datum::Int4(*code)];
            put_step(&mut bytes, *kind, *number, &codec.encode_key(&row).unwrap(), &codec.encode_value(&row));
        }

        let id = TxnId([txn; 16]);
        let value = Some(kv::change_log::encode(id, Timestamp::new(clock, 0), &bytes));
        let key = kv::change_log::log_key(HOME, TABLE, id, 0);
        self.logs.push(Version { key, at: Tick(tick).end(), value, previous: None });
    }

    fn plan(&self, after: u64, last: u64) -> Plan {
        let publication = Publication {
            name: "p".into(),
            is_for_all_tables: true,
            operations: u32::MAX,
            ..Default::default()
        };
        let database =
            DatabaseDescriptor { domicile_id: HOME.0, publications: vec![publication], ..Default::default() };
        let schema = SchemaDescriptor { database_id: DATABASE, ..Default::default() };
        let of_table = |table: &TableDescriptor| stored(TABLE, DescriptorKind::Table(table.clone()));
        let mut first = vec![
            stored(DATABASE, DescriptorKind::Database(database)),
            stored(SCHEMA, DescriptorKind::Schema(schema)),
        ];
        first.extend(self.tables.range(..=after).map(|(_, table)| of_table(table)));

        let first =
            Published::new(DATABASE, Selection::Publications(vec![("p".into(), None)]), first).unwrap();
        let commits = self
            .tables
            .range(after + 1..=last)
            .map(|(tick, table)| (Tick(*tick).end(), vec![of_table(table)]));
        Plan::new(Arc::new(first), commits.collect(), Tick(after).end(), Tick(last).end()).unwrap()
    }

    fn window(&self, from: Lsn, last: u64) -> Vec<Event> {
        let plan = Arc::new(self.plan(Tick::before(from).0, last));
        let mut page = Vec::new();
        for (index, read) in plan.reads.iter().enumerate() {
            let is_read =
                |log: &&Version| read.kind == ReadKind::Logs && read.from < log.at && log.at <= read.to;
            page.extend(self.logs.iter().filter(is_read).map(|log| (index, log.clone())));

            let span = read.shape.span(HOME);
            for (key, versions) in self.rows.range(span.start..span.end).rev() {
                let as_of =
                    |at: Timestamp| versions.range(..=at).next_back().and_then(|(_, value)| value.clone());
                let mut add = |at, value, previous| {
                    page.push((index, Version { key: key.clone(), at, value, previous }))
                };
                match read.kind {
                    ReadKind::Logs => {}
                    ReadKind::RowsBefore | ReadKind::RestoredRows => add(read.to, as_of(read.from), None),
                    ReadKind::RowsAfter | ReadKind::NewRows => add(read.to, as_of(read.to), None),
                    ReadKind::Versions { .. } => {
                        for at in versions.keys().filter(|at| read.from < **at && **at <= read.to) {
                            add(*at, as_of(*at), as_of(at.prev()));
                        }
                    }
                }
            }
        }

        let mut sorting = Sorting::new(&plan, None);
        sorting.add(page).unwrap();
        let mut framer = Framer::new(plan, sorting.finish().unwrap(), from..Lsn::MAX, Tick(last)).unwrap();
        let batch = framer.next_batch().unwrap();
        framer.frame(batch).unwrap()
    }

    /// Prints the whole stream, after checking that neither the bounds of windows nor a restart affect its events and their positions.
    fn stream(&self) -> String {
        let shown = |from: Lsn, last: u64| Vec::from_iter(self.window(from, last).iter().filter_map(show));
        let whole = shown(Tick(0).end_lsn(), LAST_TICK);
        for end in 1..LAST_TICK {
            assert_eq!(
                [shown(Tick(0).end_lsn(), end), shown(Tick(end).end_lsn(), LAST_TICK)].concat(),
                whole
            );
        }
        for (index, (end, _)) in whole.iter().enumerate().filter(|(_, (_, text))| text == "]") {
            assert_eq!(shown(Lsn(*end), LAST_TICK), whole[index + 1..]);
        }

        let (commits, others): (Vec<_>, Vec<_>) = whole.iter().partition(|(_, text)| text == "]");
        assert!([commits, others].iter().all(|events| events.is_sorted_by(|a, b| a.0 < b.0)));
        Vec::from_iter(whole.into_iter().map(|(_, text)| text)).join(" ")
    }
}

fn show(event: &Event) -> Option<(u64, String)> {
    let text = |row: &[Datum]| {
        Vec::from_iter(row.iter().filter_map(Datum::as_i64).map(|value| value.to_string())).join(":")
    };
    Some(match event {
        Event::Begin { lsn, .. } => (lsn.0, "[".into()),
        Event::Commit(commit) => (commit.end_lsn().0, "]".into()),
        Event::Truncate { lsn, .. } => (lsn.0, "truncate".into()),
        Event::Row { lsn, change: Change::Insert { new }, .. } => (lsn.0, format!("+{}", text(new))),
        Event::Row { lsn, change: Change::Update { old: Some(old), new, .. }, .. } => {
            (lsn.0, format!("{}={}", text(old), text(new)))
        }
        Event::Row { lsn, change: Change::Update { new, .. }, .. } => (lsn.0, format!("={}", text(new))),
        Event::Row { lsn, change: Change::Delete { old }, .. } => {
            (lsn.0, format!("-{}", text(old.as_ref().unwrap())))
        }
        Event::Resolved(_) => return None,
    })
}

fn logging(table: TableDescriptor) -> TableDescriptor {
    TableDescriptor { logs_changes: true, ..table }
}

#[test]
fn the_logs_of_a_transaction_merge_in_the_order_of_its_statements() {
    use StepKind::{Before, Delete, Insert, Update};
    let mut store = Store::new(logging(table(1)));
    store.log((2, 1, 5), None, &[(Delete, 2, 9, 0), (Before, 3, 1, 0), (Update, 3, 4, 10)]);
    store.log((2, 1, 4), None, &[(Insert, 0, 9, 90), (Update, 1, 2, 20)]);
    assert_eq!(store.stream(), "[ +9:90 =2:20 -9 1=4:10 ]");
}

#[test]
fn transactions_of_one_timestamp_come_separately_by_their_last_clock() {
    let mut store = Store::new(logging(table(1)));
    store.log((2, 1, 3), None, &[(StepKind::Insert, 0, 7, 70)]);
    store.log((2, 1, 8), None, &[(StepKind::Insert, 1, 6, 60)]);
    store.log((2, 2, 5), None, &[(StepKind::Insert, 0, 8, 80)]);
    assert_eq!(store.stream(), "[ +8:80 ] [ +7:70 +6:60 ]");
}

#[test]
fn a_logged_truncation_stands_between_the_writes_to_both_indexes() {
    let truncate = StepKind::Truncate { cascades: false, restarts_identity: false };
    let (mut store, after) =
        (Store::new(logging(table(1))), TableDescriptor { truncations: 1, ..logging(table(2)) });
    store.log((4, 1, 1), None, &[(StepKind::Insert, 0, 7, 70), (truncate, 1, 0, 0)]);
    store.log((4, 1, 2), Some(&after), &[(StepKind::Insert, 2, 8, 80)]);
    store.tables.insert(4, after);
    assert_eq!(store.stream(), "[ +7:70 truncate +8:80 ]");
}

#[test]
fn logs_take_over_from_versions_after_the_commit_that_starts_them() {
    let mut store = Store::new(table(1));
    store.tables.insert(4, logging(table(1)));
    (3..=5).for_each(|tick| store.write(tick, 1, &[(1, Some(tick as i32))]));
    store.log((5, 1, 1), None, &[(StepKind::Update, 0, 1, 5)]);
    assert_eq!(store.stream(), "[ =1:3 ] [ =1:4 ] [ =1:5 ]");
}

#[test]
fn commits_without_logs_come_as_deletions_updates_and_insertions() {
    let mut store = Store::new(table(1));
    store.write(2, 1, &[(0, Some(20)), (2, Some(30)), (3, None)]);
    store.write(5, 1, &[(0, None)]);
    assert_eq!(store.stream(), "[ -3 =2:30 +0:20 ] [ -0 ]");
}

#[test]
fn a_commit_without_a_net_effect_is_no_transaction() {
    let mut store = Store::new(table(1));
    store.write(2, 1, &[(1, Some(10)), (7, None)]);
    assert_eq!(store.stream(), "");
}

#[test]
fn updates_of_unique_columns_without_logs_are_split_if_they_could_collide() {
    let mut store = Store::new(table(1));
    store.write(2, 1, &[(1, Some(20)), (2, Some(10)), (3, Some(30))]);
    store.write(3, 1, &[(1, Some(31))]);
    assert_eq!(store.stream(), "[ -1 -2 +1:20 +2:10 ] [ =1:31 ]");
}

#[test]
fn a_new_table_begins_with_the_rows_that_were_ingested_for_it() {
    let mut store = Store { tables: BTreeMap::from([(4, table(2))]), ..Default::default() };
    store.write(2, 2, &[(1, Some(10)), (2, Some(20))]);
    store.write(4, 2, &[(2, Some(21))]);
    assert_eq!(store.stream(), "[ +1:10 +2:21 ]");
}

#[test]
fn a_truncation_precedes_the_rows_of_its_commit_and_hides_the_erasure() {
    let mut store = Store::new(table(1));
    store.tables.insert(4, TableDescriptor { truncations: 1, ..table(2) });
    store.write(4, 2, &[(1, Some(11))]);
    store.write(6, 1, &[(1, None), (2, None)]);
    assert_eq!(store.stream(), "[ truncate +1:11 ]");
}

#[test]
fn a_write_to_both_shapes_comes_once_around_a_switch_and_its_reversal() {
    let mut store = Store::new(rewritten(1, 2));
    store.write(1, 2, &[(1, Some(10)), (2, Some(20)), (3, Some(30))]);
    store.tables.extend([(4, rewritten(2, 1)), (6, table(1))]);
    for tick in 3..=6 {
        for primary_id in [1, 2] {
            store.write(tick, primary_id, &[(1, Some(tick as i32))]);
        }
    }
    assert_eq!(store.stream(), "[ =1:3 ] [ =1:4 ] [ =1:5 ] [ =1:6 ]");
}

#[test]
fn a_transaction_is_followed_through_each_of_its_rewrites() {
    let scaffold =
        |(from, to)| Scaffold { rewritten: Some(Box::new(rewritten(from, to))), ..Default::default() };
    let mut store =
        Store::new(TableDescriptor { scaffolds: [(1, 2), (2, 3), (2, 4)].map(scaffold).into(), ..table(1) });
    store.tables.insert(5, table(4));
    store.write(5, 1, &[(4, Some(40))]);
    store.write(2, 2, &[(4, Some(40))]);
    store.write(5, 2, &[(4, Some(41))]);
    store.write(3, 4, &[(4, Some(41))]);
    store.write(5, 4, &[(4, None)]);
    assert_eq!(store.stream(), "[ +4:40 =4:41 -4 ]");
}

#[test]
fn a_conversion_within_the_transaction_yields_only_the_difference() {
    let mut store = Store::new(table(1));
    store.tables.insert(5, table(2));
    store.write(5, 2, &[(1, Some(10)), (2, Some(21)), (4, Some(40))]);
    assert_eq!(store.stream(), "[ -2 -3 +2:21 +4:40 ]");
}
