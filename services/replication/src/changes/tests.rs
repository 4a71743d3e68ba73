//! Plans, orders and frames windows over a store in memory.

use super::event::{Change, Event};
use super::framing::Framer;
use super::order::Orderer;
use super::plan::{Plan, ReadKind};
use super::published::{Published, Selection};
use super::tick::Tick;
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
use kv::{Bytes, DomicileId, Key, Timestamp};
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

    fn window(&self, after: u64, last: u64) -> Vec<Event> {
        let plan = Arc::new(self.plan(after, last));
        let mut orderer = Orderer::new(plan.clone(), None);
        for (index, read) in plan.reads.iter().enumerate() {
            let span = read.shape.span(HOME);
            for (key, versions) in self.rows.range(span.start..span.end).rev() {
                let as_of =
                    |at: Timestamp| versions.range(..=at).next_back().and_then(|(_, value)| value.clone());
                let mut add = |at, value, previous| {
                    orderer.add(index, Version { key: key.clone(), at, value, previous }).unwrap()
                };
                match read.kind {
                    ReadKind::RowsBefore => add(read.to, as_of(read.from), None),
                    ReadKind::RowsAfter | ReadKind::NewRows => add(read.to, as_of(read.to), None),
                    ReadKind::Versions { .. } => {
                        for at in versions.keys().filter(|at| read.from < **at && **at <= read.to) {
                            add(*at, as_of(*at), as_of(at.prev()));
                        }
                    }
                }
            }
        }
        Framer::new(plan, orderer.finish().unwrap(), Tick(last)).next_batch().unwrap()
    }

    /// Prints the whole stream, after checking that the bounds of windows affect neither its events nor their positions.
    fn stream(&self) -> String {
        let whole = Vec::from_iter(self.window(0, LAST_TICK).iter().filter_map(show));
        for end in 1..LAST_TICK {
            let halves = [self.window(0, end), self.window(end, LAST_TICK)];
            assert_eq!(Vec::from_iter(halves.iter().flatten().filter_map(show)), whole);
        }
        assert!(whole.is_sorted_by(|a, b| a.0 < b.0));
        Vec::from_iter(whole.into_iter().map(|(_, text)| text)).join(" ")
    }
}

fn show(event: &Event) -> Option<(u64, String)> {
    let text = |row: &[Datum]| {
        Vec::from_iter(row.iter().filter_map(Datum::as_i64).map(|value| value.to_string())).join(":")
    };
    Some(match event {
        Event::Begin(tick) => (tick.begin_lsn().0, "[".into()),
        Event::Commit(tick) => (tick.commit_lsn().0, "]".into()),
        Event::Truncate { lsn, .. } => (lsn.0, "truncate".into()),
        Event::Row { lsn, change: Change::Insert { new }, .. } => (lsn.0, format!("+{}", text(new))),
        Event::Row { lsn, change: Change::Update { new, .. }, .. } => (lsn.0, format!("={}", text(new))),
        Event::Row { lsn, change: Change::Delete { old }, .. } => {
            (lsn.0, format!("-{}", text(old.as_ref().unwrap())))
        }
        Event::Resolved(_) => return None,
    })
}

#[test]
fn commits_come_in_time_order_as_deletions_updates_and_insertions() {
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
fn only_an_update_that_takes_a_released_value_is_split() {
    let mut store = Store::new(table(1));
    store.write(2, 1, &[(1, Some(20)), (2, Some(10)), (3, Some(31))]);
    store.write(3, 1, &[(1, Some(31)), (3, Some(30))]);
    assert_eq!(store.stream(), "[ -1 -2 =3:31 +1:20 +2:10 ] [ -1 =3:30 +1:31 ]");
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
