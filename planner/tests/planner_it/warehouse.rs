//! A catalog with the tables of TPC-H, and with statistics like those of its scale 1.

use crate::catalog_view::{column, index, table};
use catalog::RoleDescriptor;
use datum::{Datum, EvalContext, TypeId};
use planner::explain::{Costs, Node, tree};
use planner::statistics::{ColumnStatistics, TableStatistics};
use planner::{CatalogView, Methods, Plan, Relation, TableRef};
use std::sync::Arc;

/// A table is its name, its rows, the columns of its primary key, and those of its other index. A column is its name, its type
/// and its distinct values, and may then give its least and greatest value, or its common values.
const TABLES: &str = "
region 5 r_regionkey
r_regionkey int 5 0..4; r_name char 5 AFRICA,AMERICA,ASIA,EUROPE,MIDDLE EAST; r_comment varchar 5

nation 25 n_nationkey n_regionkey
n_nationkey int 25 0..24; n_name char 25; n_regionkey int 5 0..4; n_comment varchar 25

supplier 10000 s_suppkey s_nationkey
s_suppkey int 10000 1..10000; s_name char 10000; s_address varchar 10000; s_nationkey int 25 0..24; s_phone char 10000
s_acctbal numeric 9955 -999..9999; s_comment varchar 10000

customer 150000 c_custkey c_nationkey
c_custkey int 150000 1..150000; c_name varchar 150000; c_address varchar 150000; c_nationkey int 25 0..24
c_phone char 150000; c_acctbal numeric 140000 -999..9999
c_mktsegment char 5 AUTOMOBILE,BUILDING,FURNITURE,HOUSEHOLD,MACHINERY; c_comment varchar 150000

part 200000 p_partkey
p_partkey int 200000 1..200000; p_name varchar 200000; p_mfgr char 5; p_brand char 25; p_type varchar 150
p_size int 50 1..50; p_container char 40; p_retailprice numeric 20899 901..2098; p_comment varchar 130000

partsupp 800000 ps_partkey,ps_suppkey ps_suppkey
ps_partkey int 200000 1..200000; ps_suppkey int 10000 1..10000; ps_availqty int 9999 1..9999
ps_supplycost numeric 99865 1..1000; ps_comment varchar 800000

orders 1500000 o_orderkey o_custkey
o_orderkey int 1500000 1..6000000; o_custkey int 100000 1..150000; o_orderstatus char 3 F,O
o_totalprice numeric 1460000 857..555285; o_orderdate date 2406 1992-01-01..1998-08-02; o_orderpriority char 5
o_clerk char 1000; o_shippriority int 1; o_comment varchar 1480000

lineitem 6000000 l_orderkey,l_linenumber l_partkey,l_suppkey
l_orderkey int 1500000 1..6000000; l_partkey int 200000 1..200000; l_suppkey int 10000 1..10000; l_linenumber int 7 1..7
l_quantity numeric 50 1..50; l_extendedprice numeric 933900 901..104949; l_discount numeric 11 0..0.1
l_tax numeric 9 0..0.08; l_returnflag char 3 A,N,R; l_linestatus char 2 F,O; l_shipdate date 2526 1992-01-02..1998-12-01
l_commitdate date 2466 1992-01-31..1998-10-31; l_receiptdate date 2554 1992-01-04..1998-12-31; l_shipinstruct char 4
l_shipmode char 7 AIR,FOB,MAIL,RAIL,REG AIR,SHIP,TRUCK; l_comment varchar 4500000

holiday 5 h_day
h_day date 5; h_start timestamptz 5

visit 1000000 v_start v_day
v_start timestamptz 1000000; v_day date 20000; v_minutes int 100";

const BUCKETS: i32 = 100;

pub struct Warehouse {
    tables: Vec<(TableRef, Option<Arc<TableStatistics>>)>,
    pub methods: Methods,
    /// The table that lies in another region.
    pub remote: &'static str,
}

impl Warehouse {
    pub fn new() -> Warehouse {
        let tables = TABLES.trim().split("\n\n").zip(100..).map(|(text, id)| read_table(id, text)).collect();
        Warehouse { tables, methods: Methods::default(), remote: "" }
    }

    /// Changes the statistics of every table.
    pub fn with_statistics(mut self, change: impl Fn(&str, &mut Option<TableStatistics>)) -> Warehouse {
        for (table, known) in &mut self.tables {
            let mut statistics = known.as_deref().cloned();
            change(&table.descriptor.name, &mut statistics);
            *known = statistics.map(Arc::new);
        }
        self
    }

    pub fn with_columnar_copies(mut self) -> Warehouse {
        for (table, _) in &mut self.tables {
            Arc::make_mut(&mut table.descriptor).wishes.get_or_insert_default().columnar_replicas = 1;
        }
        self
    }

    pub fn plan(&self, sql: &str) -> Plan {
        let planned = planner::parse(sql).and_then(|statements| planner::bind(&statements[0], self, &[]));
        planned.unwrap_or_else(|error| panic!("{sql}: {error}"))
    }

    pub fn nodes(&self, sql: &str) -> Node {
        tree(&self.plan(sql), Costs::Shown, &mut |_, _| {})
    }

    pub fn text(&self, sql: &str) -> String {
        planner::explain(&self.plan(sql)).join("\n")
    }
}

fn read_table(id: u32, text: &str) -> (TableRef, Option<Arc<TableStatistics>>) {
    let (head, body) = text.split_once('\n').unwrap();
    let head: Vec<&str> = head.split(' ').collect();
    let mut statistics = TableStatistics { rows: head[1].parse().unwrap(), ..Default::default() };
    let mut columns = Vec::new();
    for (text, id) in body.split([';', '\n']).zip(1..) {
        let words: Vec<&str> = text.trim().splitn(4, ' ').collect();
        let (ty, width_bytes) = match words[1] {
            "int" => (TypeId::INT4, 4.0),
            "numeric" => (TypeId::NUMERIC, 8.0),
            "date" => (TypeId::DATE, 4.0),
            "timestamptz" => (TypeId::TIMESTAMPTZ, 8.0),
            "char" => (TypeId::BPCHAR, 16.0),
            _ => (TypeId::VARCHAR, 40.0),
        };
        let mut known =
            ColumnStatistics { distinct: words[2].parse().unwrap(), width_bytes, ..Default::default() };
        if let Some((low, high)) = words.get(3).and_then(|values| values.split_once("..")) {
            known.histogram =
                (0..=BUCKETS).map(|at| between(ty, low, high, f64::from(at) / f64::from(BUCKETS))).collect();
        } else if let Some(values) = words.get(3) {
            let share = 1.0 / values.split(',').count() as f64;
            known.common = values.split(',').map(|value| (Datum::text(value), share)).collect();
        }
        statistics.columns.insert(id, known);
        columns.push(column(id, words[0], ty, true));
    }

    let ids = |names: &str| -> Vec<u32> {
        names.split(',').map(|name| columns.iter().find(|c| c.name == name).unwrap().id).collect()
    };
    let primary = ids(head[2]);
    let indexes = head.get(3).map(|names| index(2, &format!("{}_idx", head[0]), false, &ids(names)));
    (table(id, head[0], columns, &primary, indexes.into_iter().collect()), Some(Arc::new(statistics)))
}

fn between(ty: TypeId, low: &str, high: &str, share: f64) -> Datum {
    let read = |text: &str| datum::text_format::input(ty.plain(), text, &EvalContext::default()).unwrap();
    let number = |text: &str| match read(text) {
        Datum::Date(days) => f64::from(days),
        _ => text.parse().unwrap(),
    };
    let value = number(low) + share * (number(high) - number(low));
    match ty {
        TypeId::DATE => Datum::Date(value as i32),
        TypeId::INT4 => Datum::Int4(value as i32),
        _ => read(&format!("{value:.3}")),
    }
}

impl CatalogView for Warehouse {
    fn current_database(&self) -> &str {
        "d"
    }
    fn current_user(&self) -> &str {
        "root"
    }
    fn search_path(&self) -> Vec<String> {
        vec!["pg_catalog".into(), "public".into()]
    }
    fn schema_exists(&self, name: &str) -> bool {
        matches!(name, "public" | "pg_catalog")
    }
    fn relation(&self, _schema: Option<&str>, name: &str) -> Option<Relation> {
        self.tables.iter().find(|(t, _)| t.descriptor.name == name).map(|(t, _)| Relation::Table(t.clone()))
    }
    fn table_by_id(&self, id: u32) -> Option<TableRef> {
        self.tables.iter().find(|(t, _)| t.id == id).map(|(t, _)| t.clone())
    }
    fn schema_name(&self, _id: u32) -> Option<String> {
        Some("public".into())
    }
    fn role(&self, _name: &str) -> Option<Arc<RoleDescriptor>> {
        None
    }
    fn methods(&self) -> Methods {
        self.methods
    }
    fn is_remote(&self, table: &TableRef) -> bool {
        table.descriptor.name == self.remote
    }
    fn statistics(&self, id: u32) -> Option<Arc<TableStatistics>> {
        self.tables.iter().find(|(t, _)| t.id == id)?.1.clone()
    }
}
