//! A small catalog with ids in many kinds of places, moved to other ids and regions.

use super::numbers::{Numbers, pair_of};
use super::{Selection, Target, Transplant, transplant};
use catalog::backup::{Destination, RestoreOptions, TableName};
use catalog::descriptor::{ElementState, Grant, TemporarySession, TypeDefinition};
use catalog::publication::{ListedTable, Publication};
use catalog::rights::defaults::{DefaultPrivileges, DefaultsFor};
use catalog::row::IndexCodec;
use catalog::row_security::{RowPolicy, RowSecurity};
use catalog::subscription::Subscription;
use catalog::together::Buckets;
use catalog::view::{Source, ViewDefinition};
use catalog::{
    ColumnDescriptor, ConstraintDescriptor, DatabaseDescriptor, DatabaseRegion, Descriptor, DescriptorKind,
    EnumDescriptor, EnumMember, ForeignKey, IndexColumn, IndexDescriptor, Locality, PolicyKind,
    PolicyModuleDescriptor, PolicySetting, RoleDescriptor, RoutineDescriptor, SchemaDescriptor,
    SequenceDescriptor, SuperRegion, TableDescriptor,
};
use datum::range_types::RangeType;
use datum::{Array, Datum, Record, TypeId, TypeKind};
use kv::DomicileId;
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};
use tables::error::{SqlResult, SqlState};

const DATABASE: u32 = 5_000_000;
const SCHEMA: u32 = 5_000_001;
const ROLE: u32 = 5_000_002;
const REGION: TypeId = TypeId(5_000_004);
const PAIR: TypeId = TypeKind::Composite.type_id(5_000_006);
const ORDERS: u32 = 5_000_011;
const CUSTOMERS: u32 = 5_000_020;
const TENANTS: u32 = 5_000_030;
const SEQUENCE: u32 = 5_000_040;
const ROUTINE: u32 = 5_000_050;
const MODULE: u32 = 5_000_060;
const TEMPORARY: u32 = 5_000_070;
const FIRST_ID: u32 = 20_000;

fn column(id: u32, name: &str, ty: TypeId) -> ColumnDescriptor {
    ColumnDescriptor::of_type(id, name, ty.plain())
}

fn index(id: u32, oid: u32, column_id: u32) -> IndexDescriptor {
    let columns = vec![IndexColumn { column_id, ..Default::default() }];
    IndexDescriptor {
        id,
        oid,
        columns,
        unique: id == 1,
        constraint: id == 1,
        domicile_id: 16,
        ..Default::default()
    }
}

fn plain_table(id: u32, name: &str) -> TableDescriptor {
    TableDescriptor {
        name: name.to_owned(),
        database_id: DATABASE,
        schema_id: SCHEMA,
        owner: ROLE,
        columns: vec![column(1, "id", TypeId::INT4)],
        primary: index(1, id + 2, 1),
        domicile_id: 16,
        ..Default::default()
    }
}

fn database() -> DatabaseDescriptor {
    let region =
        |name: &str, domicile_id| DatabaseRegion { name: name.to_owned(), domicile_id, ..Default::default() };
    DatabaseDescriptor {
        name: "shop".to_owned(),
        owner: ROLE,
        domicile_id: 16,
        global_domicile_id: 17,
        regions: vec![region("eu", 18), region("us", 19)],
        primary_region: "eu".to_owned(),
        region_type_id: REGION.0,
        default_privileges: vec![DefaultPrivileges::implied(
            ROLE,
            0,
            DefaultsFor::Tables,
            Default::default(),
        )],
        ..Default::default()
    }
}

fn types() -> [EnumDescriptor; 2] {
    let bare = EnumDescriptor { database_id: DATABASE, schema_id: SCHEMA, owner: ROLE, ..Default::default() };
    let labels = datum::enums::places(3).into_iter().zip(["eu", "us", "asia"]);
    let members = labels.map(|(place, label)| EnumMember { place, label: label.to_owned() }).collect();
    let columns = vec![column(1, "home", REGION), column(2, "of", TypeId::REGCLASS)];
    let definition = Some(TypeDefinition { columns, ..Default::default() });
    [EnumDescriptor { members, ..bare.clone() }, EnumDescriptor { definition, ..bare }]
}

fn orders() -> TableDescriptor {
    let mut table = plain_table(ORDERS, "orders");
    table.columns[0].default_sql = Some("nextval('numbers'::regclass)".to_owned());
    table.columns.extend([
        ColumnDescriptor {
            generated_sql: Some(format!("policy_region({MODULE}, office)")),
            ..column(2, "home", REGION)
        },
        column(3, "office", TypeId::TEXT),
        column(4, "visited", TypeId(REGION.0 + 1)),
        column(5, "pair", PAIR),
    ]);
    table.enums = types().iter().zip([REGION, PAIR]).map(|(ty, id)| ty.used(id.0)).collect();
    table.indexes.push(IndexDescriptor { buckets: Some(Buckets::cut(64, 1)), ..index(2, ORDERS + 3, 5) });
    table.locality = Locality::by_row(2);
    for index in std::iter::once(&mut table.primary).chain(&mut table.indexes) {
        database().place(&Locality::by_row(2), index).unwrap();
    }

    let check_sql = format!(
        "home IN ('eu', 'us') AND office <> 'eu' AND ‹routine{ROUTINE}›('eu'::{REGION}, '{ORDERS}'::regclass, '‹16390›')"
    );
    table.checks.push(ConstraintDescriptor { oid: ORDERS + 4, check_sql, ..Default::default() });
    let (column_ids, parent_column_ids) = (vec![1], vec![1]);
    let key = ForeignKey {
        oid: ORDERS + 5,
        parent_id: CUSTOMERS,
        column_ids,
        parent_column_ids,
        ..Default::default()
    };
    table.foreign_keys.push(key);

    let sources = [ORDERS, TENANTS].map(|id| Source { id, ..Default::default() }).to_vec();
    let using = Some(ViewDefinition { sources, ..Default::default() });
    let policies = vec![RowPolicy { oid: ORDERS + 6, roles: vec![ROLE], using, ..Default::default() }];
    TableDescriptor {
        row_security: Some(Box::new(RowSecurity { is_enabled: true, is_forced: false, policies })),
        grants: vec![Grant { grantee: ROLE, grantor: ROLE, privileges: 2, ..Default::default() }],
        placed: true,
        ..table
    }
}

fn catalog_with(orders: TableDescriptor) -> Vec<Descriptor> {
    use DescriptorKind as Kind;
    let (database_id, schema_id, [region, pair]) = (DATABASE, SCHEMA, types());
    let schema = SchemaDescriptor { name: "public".to_owned(), database_id, ..Default::default() };
    let temporary = SchemaDescriptor { temporary: Some(TemporarySession::default()), ..schema.clone() };
    let name = "numbers".to_owned();
    let sequence = SequenceDescriptor { name, database_id, schema_id, domicile_id: 16, ..Default::default() };
    let setting = |name: &str, value: &str| PolicySetting { name: name.to_owned(), value: value.to_owned() };
    let (kind, settings) =
        (PolicyKind::Residency as i32, vec![setting("eu", "DE, FR"), setting("otherwise", "us")]);

    let objects = [
        (DATABASE, Kind::Database(database())),
        (SCHEMA, Kind::Schema(schema)),
        (ROLE, Kind::Role(RoleDescriptor::default())),
        (REGION.0, Kind::Enum(region)),
        (PAIR.0, Kind::Enum(pair)),
        (ORDERS, Kind::Table(orders)),
        (
            CUSTOMERS,
            Kind::Table(TableDescriptor {
                referenced_by: vec![ORDERS],
                ..plain_table(CUSTOMERS, "customers")
            }),
        ),
        (TENANTS, Kind::Table(plain_table(TENANTS, "tenants"))),
        (SEQUENCE, Kind::Sequence(sequence)),
        (ROUTINE, Kind::Routine(RoutineDescriptor { database_id, schema_id, ..Default::default() })),
        (
            MODULE,
            Kind::PolicyModule(PolicyModuleDescriptor { database_id, kind, settings, ..Default::default() }),
        ),
        (TEMPORARY, Kind::Schema(temporary)),
        (
            TEMPORARY + 2,
            Kind::Table(TableDescriptor { schema_id: TEMPORARY, ..plain_table(TEMPORARY + 2, "t") }),
        ),
    ];
    objects.into_iter().map(|(id, object)| Descriptor::new(id, object)).collect()
}

fn target(regions: &[(&str, &str)]) -> Target {
    Target {
        name: "restored".to_owned(),
        first_id: FIRST_ID,
        roles: BTreeMap::from([(ROLE, 17_000)]),
        domiciles: (16..20).map(|old| (old, old + 100)).collect(),
        regions: regions.iter().map(|(old, new)| (old.to_string(), new.to_string())).collect(),
    }
}

fn select(all: &[Descriptor], source_id: u32, tables: &[(Option<String>, String)]) -> SqlResult<Selection> {
    let tables = tables.iter().cloned().map(|(schema, name)| TableName { schema, name }).collect();
    let options = RestoreOptions { tables, has_rules_of_0_10: true, ..Default::default() };
    super::select(all, &Destination { source_id, ..Default::default() }, &options)
}

fn restored(orders: TableDescriptor, regions: &[(&str, &str)]) -> Transplant {
    transplant(&select(&catalog_with(orders), DATABASE, &[]).unwrap(), &target(regions)).unwrap()
}

fn object(done: &Transplant, old: u32) -> &DescriptorKind {
    done.descriptors.iter().find(|own| Some(own.id) == done.new_id(old)).unwrap().kind.as_ref().unwrap()
}

fn table(done: &Transplant, old: u32) -> &TableDescriptor {
    let DescriptorKind::Table(table) = object(done, old) else { panic!("{old} is no table") };
    table
}

#[test]
fn numbers_keep_their_kinds_and_stay_different() {
    let numbers = Numbers { pairs: vec![20_002, 30_000], first_id: FIRST_ID, ..Default::default() };
    let forms: [fn(u32) -> u32; 6] = [
        |id| id + 1,
        |id| TypeKind::Domain.type_id(id).0,
        |id| TypeKind::Composite.type_id(id).0 + 1 + (1 << 31),
        |id| TypeKind::TableRow.type_id(id + 1).0 + 1,
        |id| RangeType::of_catalog(TypeId::DATE, id).unwrap().multirange.0,
        |id| (5 << 28) + id,
    ];
    for form in forms {
        assert_eq!(numbers.object(form(30_000)), form(20_002));
    }
    for same in [0, 23, TypeId::TEXT_ARRAY.0 + (1 << 31), 25_000] {
        assert_eq!(numbers.object(same), same);
    }

    let all: BTreeSet<u32> = (19_990..30_010).map(|id| numbers.object(id)).collect();
    assert_eq!(all.len(), 10_020);
}

#[test]
fn no_old_id_is_left_anywhere() {
    let old_ids = |descriptors: &[Descriptor]| {
        let text = format!("{descriptors:?}");
        let numbers =
            text.split(|c: char| !c.is_ascii_digit()).filter_map(|digits| pair_of(digits.parse().ok()?));
        numbers.filter(|id| (DATABASE..DATABASE + 100).contains(id)).collect::<Vec<u32>>()
    };
    assert!(old_ids(&catalog_with(orders())).len() > 50);

    let done = restored(orders(), &[]);
    assert_eq!(old_ids(&done.descriptors), Vec::<u32>::new());
    assert_eq!([ROLE, TEMPORARY, TEMPORARY + 2].map(|id| done.new_id(id)), [None; 3]);
    assert_eq!(table(&done, ORDERS).owner, 17_000);
    assert!(table(&done, ORDERS).checks[0].check_sql.ends_with("'‹16390›')"));
}

#[test]
fn rows_are_what_the_new_table_would_have_written() {
    let row = |table: &TableDescriptor, id: u32, home: &str| {
        let (types, [region, pair]) =
            (table.used_types(), [1, 4].map(|at| TypeId(table.columns[at].type_oid)));
        let home = types.get(region).unwrap().value(home).unwrap();
        let visited = Array::one_dimensional(region, vec![home.clone(), Datum::Null]).into();
        let pair = Record::typed(types.composite(pair).unwrap(), vec![home.clone(), Datum::Oid(id)]);
        [Datum::Int4(7), home, Datum::text("us"), visited, Datum::Record(pair)]
    };
    let entry = |table: &TableDescriptor, id: u32, index: &IndexDescriptor, home: &str| {
        let (codec, row) = (IndexCodec::new(id, table, index).unwrap(), row(table, id, home));
        (codec.encode_key(&row).unwrap(), codec.encode_value(&row))
    };

    let (old, done) = (orders(), restored(orders(), &[("us", "asia")]));
    let (new, new_id) = (table(&done, ORDERS), done.new_id(ORDERS).unwrap());
    for (from, to) in old.all_indexes().zip(new.all_indexes()) {
        let (key, value) = entry(&old, ORDERS, from, "us");
        assert_eq!(done.row(&key, &value).unwrap(), Some(entry(new, new_id, to, "asia")));
        assert!(done.spans(DomicileId(19)).iter().any(|span| span.contains(&key)));
    }
}

#[test]
fn a_map_of_regions_renames_regions_and_leaves_data() {
    let done = restored(orders(), &[("eu", "us"), ("us", "asia")]);
    let new = table(&done, ORDERS);
    assert!(new.checks[0].check_sql.starts_with("home IN ('us', 'asia') AND office <> 'eu' AND"));
    assert!(new.checks[0].check_sql.contains("›('us'::‹") && !new.placed);

    let labels: Vec<&str> = new.enums[0].members.iter().map(|member| member.label.as_str()).collect();
    assert_eq!(labels, ["us", "asia", "eu"]);
    let DescriptorKind::PolicyModule(module) = object(&done, MODULE) else { panic!("no module") };
    let settings: Vec<_> =
        module.settings.iter().map(|own| (own.name.as_str(), own.value.as_str())).collect();
    assert_eq!(settings, [("otherwise", "asia"), ("us", "DE, FR")]);

    let selection = select(&catalog_with(orders()), DATABASE, &[]).unwrap();
    let merged = transplant(&selection, &target(&[("eu", "us")])).err().unwrap();
    assert_eq!(merged.code(), SqlState::INVALID_PARAMETER_VALUE);
}

#[test]
fn one_table_brings_what_it_needs_and_loses_only_its_foreign_keys() {
    let all = catalog_with(orders());
    let selection = select(&all, DATABASE, &[(None, "orders".to_owned())]).unwrap();
    assert_eq!((selection.notes().len(), selection.role_ids()), (2, BTreeSet::from([ROLE])));

    let done = transplant(&selection, &target(&[])).unwrap();
    assert!([TENANTS, SEQUENCE, ROUTINE, MODULE, PAIR.0].iter().all(|id| done.new_id(*id).is_some()));
    assert_eq!(done.new_id(CUSTOMERS), None);
    assert!(table(&done, ORDERS).foreign_keys.is_empty() && table(&done, ORDERS).row_policies().len() == 1);

    let missing = select(&all, DATABASE, &[(None, "t".to_owned())]).err().unwrap();
    assert_eq!(missing.code(), SqlState::UNDEFINED_TABLE);
}

#[test]
fn unfinished_changes_are_left_out() {
    let state = ElementState::WriteOnly as i32;
    let mut changing = TableDescriptor { job_ids: vec![9], locality: Locality::global(), ..orders() };
    changing.columns.push(ColumnDescriptor { state, ..column(6, "coming", TypeId::INT4) });
    changing.indexes.push(IndexDescriptor { state, ..index(3, ORDERS + 2, 3) });
    changing.new_primary = Some(Box::new(IndexDescriptor { state, ..index(4, ORDERS + 2, 1) }));
    changing.columns[2].not_null = true;
    changing.unproven_not_null.insert(3, 9);

    let [settled, resting] =
        [changing, orders()].map(|old| table(&restored(old, &[]), ORDERS).encode_to_vec());
    assert_eq!(settled, resting);
}

#[test]
fn a_region_literal_is_mapped_wherever_it_stands_or_else_reported() {
    let mapped = |sql: &str| {
        let mut old = orders();
        old.checks[0].check_sql = sql.to_owned();
        let done = restored(old, &[("eu", "asia")]);
        (table(&done, ORDERS).checks[0].check_sql.clone(), done.notes.len())
    };
    for sql in [
        "'eu' = home",
        "office = 'é' OR ('eu'::text) <> orders.home::text",
        "'eu' IS DISTINCT FROM home AND home IS NOT DISTINCT FROM 'eu'",
        "'eu' IN (home, gateway_region())",
        "'eu' = ANY (visited) OR home = ANY ('{eu,us}') OR home = ANY (ARRAY['eu'])",
        "home BETWEEN 'eu' AND 'eu'",
        "CASE home WHEN 'us' THEN false WHEN 'eu' THEN true END",
        "coalesce('eu', home) = nullif(home, 'eu')",
        "SELECT CAST('eu' AS meridian_internal_region) WHERE EXISTS (SELECT FROM t WHERE 'eu' = t.home)",
    ] {
        assert_eq!(mapped(sql), (sql.replace("eu", "asia"), 0));
    }
    for sql in
        ["'eu' = office", "SELECT home, 'eu' FROM t", "CASE home WHEN 'us' THEN 'eu' END = office", "f('eu')"]
    {
        assert_eq!(mapped(sql), (sql.to_owned(), 1));
    }
}

#[test]
fn a_lost_primary_region_leaves_no_trace_in_the_catalog() {
    let (lost_domiciles, dropped_regions) = (vec![16, 17, 18], vec!["eu".to_owned()]);
    let destination =
        Destination { source_id: DATABASE, lost_domiciles, dropped_regions, ..Default::default() };
    let selection = super::select(&catalog_with(orders()), &destination, &RestoreOptions::default()).unwrap();
    assert_eq!(selection.database().primary_region, "us");

    let mut target = target(&[]);
    target.domiciles.remove(&18);
    let done = transplant(&selection, &target).unwrap();
    assert_eq!(table(&done, ORDERS).primary.domiciles(), [DomicileId(119)]);
    assert!(table(&done, ORDERS).foreign_keys[0].not_valid && done.spans(DomicileId(16)).is_empty());
}

#[test]
fn the_primary_region_stays_within_its_super_region_when_it_is_omitted() {
    let mut old = database();
    old.regions.push(DatabaseRegion { name: "uk".to_owned(), domicile_id: 20, ..Default::default() });
    let (regions, leaving) = (vec!["eu".to_owned(), "uk".to_owned()], vec!["us".to_owned()]);
    old.super_regions.push(SuperRegion { name: "europe".to_owned(), regions, leaving, ..Default::default() });
    old.dropped_super_regions.push(SuperRegion::default());
    let mut all = catalog_with(orders());
    all[0] = Descriptor::new(DATABASE, DescriptorKind::Database(old));

    let destination =
        Destination { source_id: DATABASE, dropped_regions: vec!["eu".to_owned()], ..Default::default() };
    let selection = super::select(&all, &destination, &RestoreOptions::default()).unwrap();
    let new = selection.database();
    assert_eq!(new.primary_region, "uk");
    assert_eq!(new.super_regions[0].regions, ["uk"]);
    assert!(new.super_regions[0].leaving.is_empty() && new.dropped_super_regions.is_empty());
}

/// The catalog with a publication and a running subscription, both in the region `eu`.
fn replicated_catalog() -> Vec<Descriptor> {
    let listed = |oid| ListedTable { oid, column_ids: vec![1], ..Default::default() };
    let publication = Publication {
        oid: DATABASE + 80,
        owner: ROLE,
        region: "eu".to_owned(),
        tables: [(ORDERS, listed(DATABASE + 82)), (CUSTOMERS, listed(DATABASE + 84))].into(),
        schemas: [(SCHEMA, DATABASE + 86)].into(),
        ..Default::default()
    };
    let subscription = Subscription {
        oid: DATABASE + 88,
        owner: ROLE,
        region: "eu".to_owned(),
        slot_name: Some("slot".to_owned()),
        job_id: 7,
        ..Default::default()
    };

    let mut all = catalog_with(orders());
    let (publications, subscriptions) = (vec![publication], vec![subscription]);
    all[0].kind =
        Some(DescriptorKind::Database(DatabaseDescriptor { publications, subscriptions, ..database() }));
    all
}

#[test]
fn publications_follow_the_restored_tables_and_subscriptions_lose_their_slots() {
    let selection = select(&replicated_catalog(), DATABASE, &[(None, "orders".to_owned())]).unwrap();
    let done = transplant(&selection, &target(&[("eu", "asia")])).unwrap();
    let DescriptorKind::Database(database) = object(&done, DATABASE) else { panic!("no database") };
    let (publication, subscription) = (&database.publications[0], &database.subscriptions[0]);

    assert!(!format!("{publication:?} {subscription:?}").contains("50000"), "an old id is left");
    assert!(publication.tables.keys().copied().eq(done.new_id(ORDERS)));
    assert_eq!((&*publication.region, &*subscription.region), ("asia", "asia"));
    assert_eq!((subscription.job_id, &subscription.slot_name), (0, &None));
}

#[test]
fn the_publication_of_an_omitted_region_is_left_out() {
    let (lost_domiciles, dropped_regions) = (vec![16, 17, 18], vec!["eu".to_owned()]);
    let destination =
        Destination { source_id: DATABASE, lost_domiciles, dropped_regions, ..Default::default() };
    let selection = super::select(&replicated_catalog(), &destination, &RestoreOptions::default()).unwrap();
    assert!(selection.database().publications.is_empty());
    assert!(selection.notes().iter().any(|note| note.contains("publications of dropped regions")));
}
