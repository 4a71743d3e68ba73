//! Which parts of a plan run in the region of their rows, and their bytes on the wire.

use crate::catalog_view::Small;
use catalog::{DatabaseDescriptor, DatabaseRegion, SuperRegion};
use datum::{Datum, EvalContext};
use planner::distribute::{Delivery, Exchanges, Fragment, Gateway, Part, parts};
use planner::explain::{Costs, Fragments, place, tree};
use planner::plan::Store;
use planner::wire::fragment as wire;
use planner::{CatalogView, Env, Plan, Rel, RelKind, Relation, Scalar, TableRef, bind, parse};
use std::sync::Arc;

const PRIMARY: u32 = 20;
const EU: u32 = 21;
pub const US: u32 = 22;
const GLOBAL: u32 = 23;

/// `t` lives in the primary region eu, `u` and `s` in us, and `h` is GLOBAL.
struct Placed(Small);

impl CatalogView for Placed {
    fn current_database(&self) -> &str {
        self.0.current_database()
    }
    fn current_user(&self) -> &str {
        self.0.current_user()
    }
    fn search_path(&self) -> Vec<String> {
        self.0.search_path()
    }
    fn schema_exists(&self, name: &str) -> bool {
        self.0.schema_exists(name)
    }
    fn relation(&self, schema: Option<&str>, name: &str) -> Option<Relation> {
        let mut relation = self.0.relation(schema, name)?;
        if let Relation::Table(table) = &mut relation {
            let table = Arc::make_mut(&mut table.descriptor);
            for index in std::iter::once(&mut table.primary).chain(&mut table.indexes) {
                index.domicile_id = match name {
                    "t" => PRIMARY,
                    "h" => GLOBAL,
                    _ => US,
                };
                index.partitions.iter_mut().zip([EU, US]).for_each(|(part, id)| part.domicile_id = id);
            }
        }
        Some(relation)
    }
    fn table_by_id(&self, id: u32) -> Option<TableRef> {
        self.0.table_by_id(id)
    }
    fn schema_name(&self, id: u32) -> Option<String> {
        self.0.schema_name(id)
    }
    fn role(&self, name: &str) -> Option<Arc<catalog::RoleDescriptor>> {
        self.0.role(name)
    }
}

pub fn database() -> DatabaseDescriptor {
    let region =
        |name: &str, domicile_id| DatabaseRegion { name: name.into(), domicile_id, ..Default::default() };
    DatabaseDescriptor {
        domicile_id: PRIMARY,
        global_domicile_id: GLOBAL,
        primary_region: "eu".into(),
        regions: vec![region("eu", EU), region("us", US)],
        ..Default::default()
    }
}

/// The database with one super region, under each placement.
pub fn with_super_region(members: &[&str]) -> [DatabaseDescriptor; 2] {
    [false, true].map(|is_placement_restricted| {
        let regions = members.iter().map(ToString::to_string).collect();
        let super_regions = vec![SuperRegion { name: "west".into(), regions, ..Default::default() }];
        DatabaseDescriptor { is_placement_restricted, super_regions, ..database() }
    })
}

pub fn gateway<'a>(region: &'a str, database: &'a DatabaseDescriptor) -> Gateway<'a> {
    Gateway { region, database, exchanges: Exchanges::ByCost, memory_bytes: 256 << 20 }
}

pub fn plan(sql: &str) -> Plan {
    bind(&parse(sql).unwrap()[0], &Placed(Small::new()), &[]).unwrap_or_else(|error| panic!("{sql}: {error}"))
}

/// The fragments of a query whose parameters and slots are 7.
fn fragments(sql: &str, region: &str, database: &DatabaseDescriptor) -> Vec<Fragment> {
    let (plan, ctx, values) = (plan(sql), EvalContext::default(), [Datum::Int4(7), Datum::Int4(7)]);
    let env = Env { params: &values, slots: &values, outer: &[], answers: None, ctx: &ctx };
    let fragment = |(rel, part)| match part {
        Part::Site(site) => site.fragment(&plan, rel, &env),
        Part::Spread(_) => panic!("small tables are cut into slices: {sql}"),
    };
    parts(&plan, gateway(region, database)).into_iter().map(fragment).collect()
}

fn regions(sql: &str, gateway: &str) -> String {
    let regions: Vec<String> =
        fragments(sql, gateway, &database()).into_iter().map(|fragment| fragment.region).collect();
    regions.join(" ")
}

/// The tree as EXPLAIN shows it, without the names that do not travel.
fn text(fragment: &Fragment) -> String {
    let mut fragment = fragment.clone();
    for tree in fragment.ctes.iter_mut().map(|cte| &mut cte.rel).chain([&mut fragment.rel]) {
        planner::rules::for_each_rel_mut(tree, &mut |rel| {
            rel.columns.iter_mut().for_each(|column| column.name = format!("c{}", column.id).into());
            if let RelKind::Scan(scan) = &mut rel.kind {
                scan.alias = "a".into();
            }
        });
    }
    fragment.ctes.iter_mut().for_each(|cte| cte.name = "cte".into());
    planner::explain(&fragment.to_plan()).join("\n")
}

const JOIN: &str = "select count(*) from u x join u y on x.v = y.v";
/// Each is one fragment in us.
const QUERIES: [&str; 10] = [
    JOIN,
    "select sum(y.v) from u x join u y on y.id = x.a where x.id in (1, $1)",
    "select x.a, count(distinct y.d) from u x left join u y on x.v < y.v where x.a between 1 and 9 group by 1 order by 2 limit 3",
    "select a, grouping(a), string_agg(v::text, ',' order by d) filter (where id > 0) from u group by rollup (a) limit 2 offset 1",
    "select max(s) from (select sum(v) over (partition by a order by d rows 2 preceding) + rank() over () s from u) w",
    "select sum((select y.v from u y where y.a < x.a and exists (select from u z where z.v > x.v + y.v offset 1) limit 1)) from u x",
    "select count(*) from (select distinct on (a) v from u order by a, d) x where v not in (select v from u)",
    "select count(*) from (select distinct a from u except all select x from h union all values (1), (2)) x",
    "with c as materialized (select a, max(v) m from u group by a) select count(*) from c x join c y on x.m = y.a",
    "select count(*) from u x, lateral (select y.v from u y where y.a = x.a order by y.d limit 1) l where l.v > (select max(a) from t)",
];

#[test]
fn a_subtree_goes_to_the_one_other_region_of_its_tables() {
    for (sql, from_eu, from_us) in [
        (JOIN, "us", ""),
        ("select count(*) from t x join t y on x.c = y.c", "", "eu"),
        ("select count(*) from u join h on u.v = h.x", "us", ""),
        ("select count(*) from h a join h b on a.x = b.x", "", ""),
        ("select count(*) from t join u on t.c = u.v", "", ""),
        (&format!("{JOIN} union all select count(distinct c) from t"), "us", "eu"),
        (&format!("select ({JOIN}) + random()"), "us", ""),
        (&format!("insert into t (a) {JOIN}"), "us", ""),
        ("select count(distinct v) from r", "", ""),
    ] {
        assert_eq!((regions(sql, "eu").as_str(), regions(sql, "us").as_str()), (from_eu, from_us), "{sql}");
    }
    assert!(fragments(JOIN, "eu", &DatabaseDescriptor::default()).is_empty());
}

#[test]
fn some_subtrees_stay_at_the_gateway() {
    for (why, sql) in [
        ("a program does it", "select a, sum(v) from u group by a order by 2 limit 3"),
        ("it grows", "select * from u x, u y"),
        ("it locks", "select x.id from u x join u y on x.v = y.v for update"),
        ("it is volatile", "select count(*) from u x join u y on x.v = y.v + random()::numeric"),
        ("it prints names", "select array_agg(distinct a::regclass) from u"),
        ("it reads the catalog", "select count(*) from u join pg_class on relname = v::text"),
        (
            "it is correlated",
            "select (select count(distinct v) from u where u.a < t.a and u.id <> t.c) from t",
        ),
        ("a policy has a say", &format!("{JOIN} where x.d::text > (select max(land) from p)")),
    ] {
        assert_eq!(regions(sql, "eu"), "", "{why}");
    }
}

#[test]
fn a_common_table_expression_with_a_reader_at_the_gateway_is_computed_once() {
    let sql = "with c as (select a, count(distinct v) n from u group by a)
        select count(*) from c join u on c.n = u.v union all select count(*) from c join t on c.n = t.c";
    let [only] = &fragments(sql, "eu", &database())[..] else { panic!("not one fragment") };
    assert!(only.ctes.is_empty() && only.rel.columns.len() == 2, "{}", text(only));
}

#[test]
fn the_fragment_of_an_exists_ends_at_its_first_row() {
    for (subquery, is_limited) in [("exists", true), ("array", false)] {
        let sql = format!("select {subquery} (select x.a from u x join u y on x.a = y.id)");
        let [only] = &fragments(&sql, "eu", &database())[..] else { panic!("{sql}: not one fragment") };
        let arrived = wire::decode(&wire::encode(only).unwrap()).unwrap();
        assert_eq!(matches!(arrived.rel.kind, RelKind::Limit { .. }), is_limited, "{sql}");
    }
}

#[test]
fn values_of_other_restricted_regions_reach_no_disk() {
    let restricted = DatabaseDescriptor { is_placement_restricted: true, ..database() };
    let with_slot = format!("{JOIN} where x.a > (select max(a) from t)");
    let may_spill = |sql: &str, database: &DatabaseDescriptor| fragments(sql, "eu", database)[0].may_spill;
    assert!(
        may_spill(JOIN, &restricted)
            && may_spill(&with_slot, &database())
            && !may_spill(&with_slot, &restricted)
    );
    for database in with_super_region(&["eu"]) {
        assert!(may_spill(JOIN, &database) && !may_spill(&with_slot, &database));
    }
}

#[test]
fn a_fragment_reads_back_as_it_was_written() {
    for sql in QUERIES {
        let [sent] = &fragments(sql, "eu", &database())[..] else { panic!("not one fragment: {sql}") };
        let code = wire::encode(sent).unwrap_or_else(|| panic!("not encoded: {sql}"));

        let received = wire::decode(&code).unwrap_or_else(|| panic!("not decoded: {sql}"));
        assert_eq!(wire::encode(&received), Some(code), "{sql}");
        assert_eq!(text(&received), text(sent), "{sql}");
    }
}

#[test]
fn a_fragment_says_which_scans_read_a_columnar_copy() {
    let mut sent = fragments(JOIN, "eu", &database()).remove(0);
    let mut store = Store::Columns;
    planner::rules::for_each_rel_mut(&mut sent.rel, &mut |rel| {
        if let RelKind::Scan(scan) = &mut rel.kind {
            scan.store = std::mem::replace(&mut store, Store::Rows);
        }
    });

    let received = text(&wire::decode(&wire::encode(&sent).unwrap()).unwrap());
    assert_eq!(received, text(&sent));
    assert_eq!(received.matches("Columnar Scan").count(), 1, "{received}");
}

#[test]
fn damaged_code_is_refused_or_read_but_never_panics() {
    for sql in QUERIES {
        let code = wire::encode(&fragments(sql, "eu", &database())[0]).unwrap();
        for at in 0..code.len() {
            assert!(wire::decode(&code[..at]).is_none(), "{at} bytes of {sql}");
            for byte in [0, 0xFF, code[at].wrapping_add(1)] {
                let mut damaged = code.clone();
                damaged[at] = byte;
                assert!(wire::decode(&damaged).is_none() || at > 0, "another version");
            }
        }
    }
}

/// Made by hand, so that no choice of the planner changes it.
fn nested(filters: usize) -> Fragment {
    let filter = |input, _| {
        Rel::new(RelKind::Filter { input: Box::new(input), predicate: Scalar::bool(true) }, Vec::new())
    };
    let rel = (0..filters).fold(Rel::one_row(), filter);
    let (settings, delivery) = (EvalContext::default(), Delivery::default());
    Fragment { region: "us".into(), may_spill: true, ctes: Vec::new(), rel, settings, delivery }
}

#[test]
fn operators_nest_only_so_deep() {
    let is_read = |filters| wire::decode(&wire::encode(&nested(filters)).unwrap()).is_some();
    assert!(is_read(63) && !is_read(64));
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The file holds fragments as this version first wrote them, whatever the planner makes of the queries today. A new version gets a
/// new file from `UPDATE_GOLDEN=1`.
#[test]
fn the_bytes_change_only_with_the_version() {
    let path = format!("tests/planner_it/golden/fragments-{}.txt", wire::VERSION);
    if std::env::var_os("UPDATE_GOLDEN").is_some() && !std::path::Path::new(&path).exists() {
        let line = |sql: &&str| hex(&wire::encode(&fragments(sql, "eu", &database())[0]).unwrap()) + "\n";
        std::fs::write(&path, QUERIES.iter().map(line).collect::<String>()).unwrap();
    }

    let golden = std::fs::read_to_string(path).unwrap();
    assert!(golden.lines().count() > 0);
    for line in golden.lines() {
        let byte = |at: usize| u8::from_str_radix(&line[at..at + 2], 16).unwrap();
        let code: Vec<u8> = (0..line.len()).step_by(2).map(byte).collect();
        let fragment = wire::decode(&code).expect("a fragment of this version");
        assert_eq!(hex(&wire::encode(&fragment).unwrap()), line);
    }
}

#[test]
fn a_row_of_a_result_reads_back() {
    let mut result = Vec::new();
    wire::put_row(&mut result, &[Datum::Int4(7), Datum::Null]);
    assert_eq!(hex(&result), "01040e00");
    assert!(matches!(wire::take_row(&mut &result[..], 2).unwrap()[..], [Datum::Int4(7), Datum::Null]));
    assert!(wire::take_row(&mut &result[..], 3).is_none());
}

#[test]
fn explain_names_the_region_and_what_crosses() {
    let (plan, database) = (plan(&format!("{JOIN} union all select count(c) from t")), database());
    let fragments = Fragments::of(&plan, gateway("eu", &database));
    let root = tree(&plan, Costs::Hidden, &mut |rel, node| {
        place(plan.road, rel, node);
        fragments.place(rel, node);
    });

    let text = root.text().join("\n");
    assert_eq!(text.matches("Crosses: ").count(), 1, "{text}");
    for line in ["Crosses: from us to eu: aggregate", "Computed By: fragment in us", "Computed By: gateway"] {
        assert!(text.contains(line), "{text}");
    }
}
