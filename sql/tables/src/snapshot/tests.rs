//! Snapshots under changes, loads and eviction.

use super::*;
use catalog::{DatabaseDescriptor, RoleDescriptor, SchemaDescriptor, TableDescriptor};

const DATABASE: u32 = 20_000;
const SCHEMA: u32 = 20_001;

fn table(id: u32, name: &str) -> Descriptor {
    let table =
        TableDescriptor { name: name.into(), database_id: DATABASE, schema_id: SCHEMA, ..Default::default() };
    Descriptor::new(id, DescriptorKind::Table(table))
}

/// A whole database with the tables `t30000`, `t30001`, ...
fn with_tables(count: u32) -> CatalogSnapshot {
    let mut snapshot = CatalogSnapshot::default();
    snapshot.put(Descriptor::new(DATABASE, DescriptorKind::Database(DatabaseDescriptor::default())));
    let schema = SchemaDescriptor { database_id: DATABASE, ..Default::default() };
    snapshot.put(Descriptor::new(SCHEMA, DescriptorKind::Schema(schema)));
    snapshot.add_loaded((30_000..30_000 + count).map(|id| table(id, &format!("t{id}"))));
    snapshot
}

/// The id that a name stands for, or what must be loaded to tell.
fn look_up(snapshot: &CatalogSnapshot, name: &str) -> Result<Option<u32>, Vec<Lack>> {
    let lacks = Lacks::default();
    let found = snapshot.noting(&lacks).relation(DATABASE, SCHEMA, name).map(|entry| entry.id);
    if lacks.is_empty() { Ok(found) } else { Err(lacks.take()) }
}

fn role(id: u32, name: &str, member_of: Vec<u32>) -> Descriptor {
    Descriptor::new(
        id,
        DescriptorKind::Role(RoleDescriptor { name: name.into(), member_of, ..Default::default() }),
    )
}

#[test]
fn a_renamed_object_is_found_by_its_new_name_only() {
    let mut s = CatalogSnapshot::new(1, [role(10, "root", vec![])]);
    s.put(role(10, "admin", vec![]));
    assert!(s.role("root").is_none());
    assert_eq!(s.role("admin").unwrap().0, 10);
    s.remove(10);
    assert!(s.role("admin").is_none());
}

#[test]
fn membership_is_followed_through_circles() {
    let s = CatalogSnapshot::new(1, [role(1, "a", vec![2]), role(2, "b", vec![3]), role(3, "c", vec![1])]);
    assert_eq!(rights::memberships(&s, 1), [1, 2, 3]);
}

#[test]
fn two_tables_swap_their_names() {
    let mut snapshot = with_tables(2);
    snapshot.put(table(30_000, "t30001"));
    snapshot.put(table(30_001, "t30000"));
    assert_eq!(look_up(&snapshot, "t30000"), Ok(Some(30_001)));
    assert_eq!(look_up(&snapshot, "t30001"), Ok(Some(30_000)));
}

#[test]
fn an_evicted_table_is_lacking_and_not_absent() {
    let mut snapshot = with_tables(3);
    assert_eq!(look_up(&snapshot, "t30000"), Ok(Some(30_000)));
    snapshot.evict(0);
    assert_eq!(look_up(&snapshot, "t30000"), Ok(Some(30_000)));
    assert!(look_up(&snapshot, "t30001").is_err());

    // A name is found absent, and then somebody creates it.
    snapshot.mark_loaded(look_up(&snapshot, "late").unwrap_err().remove(0));
    assert_eq!(look_up(&snapshot, "late"), Ok(None));
    snapshot.apply(40_000, Some(table(40_000, "late")), Timestamp::ZERO);
    snapshot.evict(0);
    assert!(look_up(&snapshot, "late").is_err());

    snapshot.evict(0);
    assert_eq!(snapshot.all_loaded().len(), 1, "nobody has used the database");
}

#[test]
fn a_database_stays_whole_while_it_is_listed() {
    let mut snapshot = with_tables(3);
    assert_eq!(snapshot.tables(DATABASE).count(), 3);
    snapshot.evict(0);
    assert!(snapshot.covers(&Lack::Database(DATABASE)));
    snapshot.evict(0);
    assert!(!snapshot.covers(&Lack::Outline(DATABASE)));
}

#[test]
fn a_derived_snapshot_follows_its_base_and_keeps_its_own_edits() {
    let mut base = with_tables(500);
    let mut view = base.clone();
    view.remove(30_007);

    for step in 0..400 {
        let old = base.clone();
        base.put(table(30_000 + step * 7 % 900, &format!("n{step}")));
        base.remove(30_000 + step * 13 % 900);
        view.follow(&old, &base, |id| id == 30_007);
        assert!(view.all_loaded().eq(base.all_loaded().filter(|entry| entry.id != 30_007)), "step {step}");
    }
    assert_eq!(view.tables(DATABASE).count(), view.all_loaded().len() - 2);
}
