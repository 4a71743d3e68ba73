//! Checks which tables, columns and rows a publication takes.

use super::*;
use crate::partitioning::PartitionOf;
use crate::trigger::Operation;
use crate::{ClusterVersion, ColumnDescriptor, DatabaseRegion, DescriptorKind, IndexColumn, Partition};

const ROOT: u32 = 100;
const LEAF: u32 = 101;
const SCHEMA: u32 = 7;

/// A table whose primary key is the column `id`.
fn table(names: &[&str]) -> TableDescriptor {
    let mut table = TableDescriptor { schema_id: SCHEMA, ..Default::default() };
    for (id, name) in (1..).zip(names) {
        table.columns.push(ColumnDescriptor { id, name: (*name).to_owned(), ..Default::default() });
        if *name == "id" {
            table.primary.columns.push(IndexColumn { column_id: id, ..Default::default() });
        }
    }
    table
}

fn listing(table_id: u32, listed: ListedTable) -> Publication {
    Publication {
        operations: Publication::ALL_OPERATIONS,
        tables: [(table_id, listed)].into(),
        ..Default::default()
    }
}

fn filtered() -> ListedTable {
    ListedTable { filter_sql: Some("c1 > 0".to_owned()), filter_column_ids: vec![1], ..Default::default() }
}

/// Routes the only partition of a table. Its columns have another order than its parent's.
fn route(publications: &[&Publication]) -> Result<PublishedTable, DifferentColumns> {
    let root = TableDescriptor { partitioning: Some(Box::default()), ..table(&["id", "note"]) };
    let partition_of = Some(Box::new(PartitionOf { parent_id: ROOT, ..Default::default() }));
    let leaf = TableDescriptor { partition_of, ..table(&["note", "id"]) };

    let mut found = published_tables(publications, &[(ROOT, &root), (LEAF, &leaf)].into())?;
    assert_eq!(found.len(), 1);
    Ok(found.remove(0))
}

#[test]
fn a_partition_is_published_under_its_own_name_or_in_the_shape_of_its_root() {
    let plain = listing(ROOT, ListedTable::default());
    assert_eq!(route(&[&plain]).unwrap().root_id, LEAF);

    let found = route(&[&Publication { is_via_root: true, ..plain }]).unwrap();
    let columns: Vec<_> = found.columns.iter().map(|own| (own.id, own.root_id, own.is_key)).collect();
    assert_eq!((found.table_id, found.root_id, columns), (LEAF, ROOT, vec![(2, 1, true), (1, 2, false)]));
}

#[test]
fn the_topmost_publication_filters_and_lower_ones_add_operations() {
    let inserts =
        Publication { is_via_root: true, operations: Operation::Insert as u32, ..listing(ROOT, filtered()) };
    let rules = route(&[&listing(LEAF, filtered()), &inserts]).unwrap().rules;
    let traits =
        |rule: &Rule| (rule.takes(Operation::Insert), rule.takes(Operation::Delete), rule.filter.is_some());
    assert_eq!(rules.iter().map(traits).collect::<Vec<_>>(), [(true, false, true), (false, true, false)]);
}

#[test]
fn a_published_schema_overrides_the_filter() {
    let both = Publication { schemas: [(SCHEMA, 1)].into(), ..listing(LEAF, filtered()) };
    assert_eq!(route(&[&both]).unwrap().rules[0].filter, None);
}

#[test]
fn column_lists_must_agree_and_a_complete_list_equals_none() {
    let [all, complete, part] = [vec![], vec![1, 2], vec![2]]
        .map(|column_ids| listing(LEAF, ListedTable { column_ids, ..Default::default() }));
    assert!(route(&[&all, &complete]).is_ok());
    assert!(route(&[&all, &part]).is_err());
}

#[test]
fn a_key_with_the_hidden_region_identifies_rows_only_within_a_region() {
    let mut table = table(&["id", "region"]);
    table.columns[1].hidden = true;
    table.primary.columns.push(IndexColumn { column_id: 2, ..Default::default() });
    table.primary.region_column_id = 2;

    let fault = |region: &str| {
        let publication = Publication { region: region.to_owned(), ..listing(LEAF, ListedTable::default()) };
        let database = DatabaseDescriptor {
            regions: vec![DatabaseRegion { name: "eu".to_owned(), ..Default::default() }],
            publications: vec![publication],
            ..Default::default()
        };
        identity_fault(&database, &[(LEAF, &table)], Operation::Update)
    };
    let hidden = Some(IdentityFault::HiddenColumn);
    assert_eq!(["", "a super region", "eu"].map(fault), [hidden, hidden, None]);
}

#[test]
fn each_domicile_belongs_to_the_publication_of_exactly_one_region() {
    let region =
        |name: &str, domicile_id| DatabaseRegion { name: name.to_owned(), domicile_id, ..Default::default() };
    let database = DatabaseDescriptor {
        domicile_id: 1,
        global_domicile_id: 2,
        regions: vec![region("us", 3), region("eu", 4)],
        primary_region: "us".to_owned(),
        ..Default::default()
    };
    assert_eq!([1, 2, 3, 4].map(|id| database.publishing_region(DomicileId(id))), ["us", "us", "us", "eu"]);

    let (publication, mut table) =
        (Publication { region: "eu".to_owned(), ..Default::default() }, table(&["id"]));
    for (domicile_id, expected) in [(2, RegionFilter::Nothing), (4, RegionFilter::All)] {
        table.primary.domicile_id = domicile_id;
        assert_eq!(publication.region_filter(&database, &table), expected);
    }
    (table.primary.partitions, table.primary.region_column_id) = (vec![Partition::default()], 9);
    assert_eq!(publication.region_filter(&database, &table), RegionFilter::Column(9, vec!["eu".to_owned()]));
}

#[test]
fn publications_wait_for_the_upgrade() {
    let database = DatabaseDescriptor { publications: vec![Publication::default()], ..Default::default() };
    let admits =
        |version: ClusterVersion| version.admit(100, DescriptorKind::Database(database.clone())).is_ok();
    assert!(!admits(ClusterVersion::V0_9) && admits(ClusterVersion::CURRENT));
}
