//! A catalog of tables, one computed one and an enum type.

use catalog::descriptor::*;
use datum::{EnumType, EnumTypes, TypeId};
use planner::plan::{Reach, VirtualKey};
use planner::{CatalogView, Relation, TableRef, VirtualTable};
use std::sync::Arc;

const MOOD: TypeId = TypeId(16_400);

pub struct Small {
    tables: Vec<TableRef>,
}

pub fn column(id: u32, name: &str, ty: TypeId, not_null: bool) -> ColumnDescriptor {
    ColumnDescriptor { id, name: name.into(), type_oid: ty.0, typmod: -1, not_null, ..Default::default() }
}
pub fn index(id: u32, name: &str, unique: bool, columns: &[u32]) -> IndexDescriptor {
    let columns = columns.iter().map(|c| IndexColumn { column_id: *c, ..Default::default() }).collect();
    IndexDescriptor { id, oid: 1000 + id, name: name.into(), unique, columns, ..Default::default() }
}
pub fn table(
    id: u32,
    name: &str,
    columns: Vec<ColumnDescriptor>,
    primary: &[u32],
    indexes: Vec<IndexDescriptor>,
) -> TableRef {
    let primary = IndexDescriptor { constraint: true, ..index(1, &format!("{name}_pkey"), true, primary) };
    let d =
        TableDescriptor { name: name.into(), schema_id: 2, columns, primary, indexes, ..Default::default() };
    TableRef { id, version: 1, descriptor: Arc::new(d) }
}

impl Small {
    pub fn new() -> Small {
        let mut b = column(2, "b", TypeId::TEXT, false);
        b.default_sql = Some("'x' || 'y'".into());
        let mut t = table(
            100,
            "t",
            vec![column(1, "a", TypeId::INT4, true), b, column(3, "c", TypeId::INT8, false)],
            &[1],
            vec![index(2, "t_c_idx", false, &[3]), index(3, "t_b_key", true, &[2])],
        );
        let d = Arc::make_mut(&mut t.descriptor);
        d.checks = vec![ConstraintDescriptor {
            name: "t_check".into(),
            check_sql: "a > 0".into(),
            ..Default::default()
        }];
        let u = table(
            101,
            "u",
            vec![
                column(1, "id", TypeId::INT4, true),
                column(2, "a", TypeId::INT4, false),
                column(3, "v", TypeId::NUMERIC, false),
                column(4, "d", TypeId::DATE, false),
            ],
            &[1],
            vec![index(2, "u_a_idx", false, &[2])],
        );
        let mut rowid = column(2, "rowid", TypeId::INT8, true);
        rowid.hidden = true;
        let mut h = table(102, "h", vec![column(1, "x", TypeId::INT4, false), rowid], &[2], vec![]);
        Arc::make_mut(&mut h.descriptor).primary.constraint = false;
        // A hidden generated column may be the region of a row.
        let generated = |id, name: &str, ty, sql: &str| ColumnDescriptor {
            generated_sql: Some(sql.into()),
            ..column(id, name, ty, false)
        };
        let region = generated(4, "region", TypeId::TEXT, "case when a < 10 then 'eu' else 'us' end");
        let columns = vec![
            column(1, "a", TypeId::INT4, true),
            generated(2, "twice", TypeId::INT8, "a * 2"),
            column(3, "b", TypeId::TEXT, false),
            ColumnDescriptor { hidden: true, not_null: true, ..region },
        ];
        let g = table(103, "g", columns, &[1], vec![index(2, "g_region_idx", false, &[4])]);
        // Its keys begin with a shard key, which a policy module makes of `tenant`.
        let shard = generated(3, "shard", TypeId::BYTEA, "policy_shard_key(500, tenant)");
        let columns = vec![
            column(1, "id", TypeId::INT4, true),
            column(2, "tenant", TypeId::TEXT, true),
            ColumnDescriptor { hidden: true, not_null: true, ..shard },
        ];
        let mut s = table(104, "s", columns, &[1, 2], vec![]);
        let primary = &mut Arc::make_mut(&mut s.descriptor).primary;
        (primary.shard_column_id, primary.shard_buckets, primary.shard_key_bytes) = (3, 4, 1);
        // Its rows say their region, and each index has a part for each.
        let columns = vec![
            column(1, "id", TypeId::INT4, true),
            column(2, "v", TypeId::TEXT, false),
            ColumnDescriptor { hidden: true, ..column(3, "region", TypeId::TEXT, true) },
        ];
        let indexes = vec![index(2, "r_v_idx", false, &[2]), index(3, "r_region_id_key", true, &[3, 1])];
        let mut r = table(105, "r", columns, &[1], indexes);
        part_by_region(&mut r);
        // A policy, or an expression, computes the region.
        let computed = |id, name: &str, sql: &str| {
            let columns = vec![
                column(1, "id", TypeId::INT4, true),
                column(2, "land", TypeId::TEXT, false),
                ColumnDescriptor {
                    hidden: true,
                    not_null: true,
                    ..generated(3, "region", TypeId::TEXT, sql)
                },
            ];
            let mut table =
                table(id, name, columns, &[1], vec![index(2, &format!("{name}_land_idx"), false, &[2])]);
            part_by_region(&mut table);
            table
        };
        let mut p = computed(106, "p", "policy_region(501, land)");
        Arc::make_mut(&mut p.descriptor).placed = true;
        let unsettled = computed(107, "unsettled", "policy_region(501, land)");
        let e = computed(108, "e", "case when land = 'FR' then 'eu' else 'us' end");
        Small { tables: vec![t, u, h, g, s, r, p, unsettled, e] }
    }
}

/// Lets each index have a part for each region, which the third column says.
fn part_by_region(table: &mut TableRef) {
    let d = Arc::make_mut(&mut table.descriptor);
    for index in std::iter::once(&mut d.primary).chain(&mut d.indexes) {
        index.region_column_id = 3;
        index.partitions =
            ["eu", "us"].map(|region| Partition { region: region.into(), ..Default::default() }).into();
    }
}

impl CatalogView for Small {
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
        matches!(name, "public" | "pg_catalog" | "information_schema")
    }
    fn relation(&self, schema: Option<&str>, name: &str) -> Option<Relation> {
        if schema.is_none_or(|s| s == "pg_catalog") && name == "pg_class" {
            return Some(Relation::Virtual(VirtualTable {
                schema: "pg_catalog".into(),
                name: "pg_class".into(),
                oid: 1259,
                columns: Arc::new([
                    ("oid".into(), TypeId::OID.plain()),
                    ("relname".into(), TypeId::NAME.plain()),
                    ("relkind".into(), TypeId::CHAR.plain()),
                ]),
                keys: [(0, "oid"), (1, "relname")]
                    .map(|(column, name)| VirtualKey { column, name: name.into(), reach: Reach::Object })
                    .into(),
            }));
        }
        let found = self.tables.iter().find(|t| t.descriptor.name == name);
        found.filter(|_| schema.is_none_or(|s| s == "public")).cloned().map(Relation::Table)
    }
    fn table_by_id(&self, id: u32) -> Option<TableRef> {
        self.tables.iter().find(|t| t.id == id).cloned()
    }
    fn schema_name(&self, _id: u32) -> Option<String> {
        Some("public".into())
    }
    fn role(&self, _name: &str) -> Option<Arc<RoleDescriptor>> {
        None
    }
    fn enum_named(&self, schema: Option<&str>, name: &str) -> Option<TypeId> {
        (schema.is_none_or(|s| s == "public") && name == "mood").then_some(MOOD)
    }
    fn enums(&self) -> EnumTypes {
        let mut out = EnumTypes::default();
        out.insert(EnumType::new(MOOD, [("8", "sad"), ("P", "ok")]));
        out
    }
}
