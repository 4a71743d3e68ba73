//! pg_class and what hangs on it: columns, indexes, constraints, defaults, sequences, dependencies, comments.

use super::definition::{Rows, attnum, count, int2_vector, int2s, oid_vector, row};
use super::print::shown;
use super::statistics::Shown;
use super::{defaults, hash_classes, inheritance, key_oids, names, partitions, print, storage, types, views};
use catalog::descriptor::ElementState;
use catalog::foreign_key::Timing;
use catalog::inheritance::Part;
use catalog::rights;
use catalog::storage::{COMPRESSIONS, ColumnStorage, STRATEGIES, letter};
use catalog::{ColumnDescriptor, IndexDescriptor, SequenceDescriptor, TableDescriptor, reserved};
use datum::operator_class::OperatorClass;
use datum::{Datum, SqlType, TypeId as T};
use planner::bind::Style;
use planner::bind::views::{StoredIn, print_stored};
use std::collections::BTreeSet;
use tables::SessionCatalog;
use tables::snapshot::default_oid;

pub const PG_CLASS: u32 = 1259;
pub const PG_CONSTRAINT: u32 = 2606;
pub const PG_ATTRDEF: u32 = 2604;
const AM_HEAP: u32 = 2;

/// Indexes that the catalog shows: not the one over hidden row ids, and not a primary index in the making.
pub fn shown_indexes(table: &TableDescriptor) -> impl Iterator<Item = &IndexDescriptor> {
    let primary = (!table.has_hidden_primary()).then_some(&table.primary);
    primary.into_iter().chain(table.indexes.iter())
}

pub fn pg_class(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    super::user_types::pg_class(rows, catalog);
    let snapshot = &catalog.snapshot;
    for d in rows.computed() {
        row!(rows, {
            oid: d.table.oid, relname: &d.table.name, relnamespace: names::virtual_schema_oid(&d.table.schema),
            relowner: reserved::ROOT_ROLE_ID, relam: if d.kind == b'r' { AM_HEAP } else { 0 }, relfilenode: 0u32,
            reltype: d.table.row_type_id(), reltuples: Datum::Float4(-1.0), relpersistence: b'p', relkind: d.kind,
            relnatts: count(d.table.columns.len()), relhasrules: d.kind == b'v', relispopulated: true, relreplident: b'n',
        });
    }
    let statistics = Shown(rows.statistics.clone());
    let persistence = |is_temporary, is_unlogged| match (is_temporary, is_unlogged) {
        (true, _) => b't',
        (false, true) => b'u',
        (false, false) => b'p',
    };
    for (id, t) in rows.selected.tables_and_views(catalog) {
        let has_rows = !t.is_plain_view() && !t.is_partitioned();
        let (tuples, pages) = statistics.size(id, t);
        let temporary = snapshot.schema_by_id(t.schema_id).is_some_and(|s| s.temporary.is_some());
        row!(rows, {
            oid: id, relname: &t.name, relnamespace: t.schema_id, relowner: t.owner,
            reltype: datum::TypeKind::TableRow.type_id(id), reloftype: t.of_type,
            relam: if has_rows { AM_HEAP } else { 0 }, relfilenode: if has_rows { id } else { 0 },
            relispartition: t.partition_of.is_some(), relpartbound: partitions::bound(catalog, id, t),
            relhassubclass: t.all_child_ids().next().is_some(),

            relpages: pages, reltuples: tuples.clone(), relhasindex: shown_indexes(t).next().is_some(),
            relpersistence: persistence(temporary, t.is_unlogged()),
            relkind: views::relation_kind(t),
            relnatts: attnum(last_column_number(t)), relchecks: count(t.declared_checks().count()),

            relispopulated: t.view.as_ref().is_none_or(|view| view.is_populated || t.is_plain_view()),
            relreplident: storage::replica_identity(t),
            relhasrules: t.view.is_some(), reloptions: storage::table_options(t), relrowsecurity: t.secures_rows(), relforcerowsecurity: t.forces_row_security(),
            relhastriggers: t.has_references() || !t.triggers.is_empty(),
            relacl: print::access_list(snapshot, rights::Object::table(t).in_version(catalog.postgres_version())),
        });
        for index in shown_indexes(t) {
            row!(rows, {
                oid: index.oid, relname: &index.name, relnamespace: t.schema_id, relowner: t.owner, relam: index.method().oid(),
                relfilenode: if has_rows { index.oid } else { 0 }, reltuples: tuples.clone(), relpersistence: persistence(temporary, t.is_unlogged()),
                relkind: if has_rows { b'i' } else { b'I' }, relhassubclass: partitions::has_attached(catalog, t, index.oid),
                relispartition: partitions::parent_element(catalog, t, index.oid).is_some(),
                relnatts: count(index.columns.len() + index.stored_column_ids.len()), relispopulated: true,
                relreplident: b'n', reloptions: storage::options(&index.parameters),
            });
        }
    }
    for (id, s) in rows.selected.sequences(catalog) {
        let is_unlogged = s.owned_by_table != 0
            && snapshot.table(s.owned_by_table).is_some_and(|owner| owner.descriptor.is_unlogged());
        row!(rows, {
            oid: id, relname: &s.name, relnamespace: s.schema_id, relowner: s.owner, relfilenode: id,
            reltuples: Datum::Float4(1.0), relpersistence: persistence(snapshot.is_temporary(s.schema_id), is_unlogged),
            relkind: b'S', relnatts: 3i16, relispopulated: true,
            relreplident: b'n', relacl: print::access_list(snapshot, rights::Object::sequence(s)),
        });
    }
}

/// Dropped columns count, as in PostgreSQL. Hidden ones count only as gaps before others.
fn last_column_number(table: &TableDescriptor) -> u32 {
    (1..table.next_column_id).rfind(|id| table.column(*id).is_none_or(|column| !column.hidden)).unwrap_or(0)
}

/// What one row of pg_attribute tells beyond its type.
#[derive(Default)]
pub struct Attribute<'a> {
    pub relation: u32,
    pub name: &'a str,
    pub number: i16,
    pub not_null: bool,
    pub has_default: bool,
    pub identity: u8,
    pub generated: u8,
    pub origin: inheritance::Origin,
    /// 0: that of its type.
    pub collation: u32,
    pub access_list: Option<Datum>,
    pub storage: ColumnStorage,
}
pub fn attribute(rows: &mut Rows<'_>, a: &Attribute<'_>, ty: SqlType) {
    let (layout, ty) = (types::layout(ty.id), ty.declared());
    // PostgreSQL 18 shows the default target as NULL, also for system columns.
    let statistics_target = match rows.version().is_18() {
        true => a.storage.statistics_target.filter(|_| a.number > 0),
        false => a.storage.statistics_target.or(Some(-1)),
    };
    row!(rows, {
        attrelid: a.relation, attname: a.name, atttypid: ty.id, attstattarget: statistics_target,
        attlen: layout.len, attnum: a.number,
        attndims: i32::from(ty.id.element().is_some()), attcacheoff: -1, atttypmod: ty.typmod, attbyval: layout.by_value,
        attalign: layout.align, attstorage: letter(&STRATEGIES, &a.storage.strategy).unwrap_or(layout.storage),
        attcompression: letter(&COMPRESSIONS, &a.storage.compression).unwrap_or(0), attnotnull: a.not_null, atthasdef: a.has_default,
        attidentity: a.identity, attgenerated: a.generated, attislocal: !a.origin.is_only_inherited, attinhcount: a.origin.count,
        attcollation: if a.collation == 0 { layout.collation } else { a.collation }, attacl: a.access_list.clone(),
        attoptions: storage::options(&a.storage.parameters),
    });
}

/// Fills the number of a dropped or hidden column: clients rely on numbers without gaps.
pub fn dropped_attribute(rows: &mut Rows<'_>, relation: u32, number: u32) {
    row!(rows, {
        attrelid: relation, attname: format!("........pg.dropped.{number}........"), attlen: -1i16, attnum: attnum(number),
        attcacheoff: -1, atttypmod: -1, attalign: b'i', attstorage: b'p', attisdropped: true, attislocal: true,
    });
}

/// `pg_attribute.attidentity`.
pub fn identity(catalog: &SessionCatalog, table: &TableDescriptor, column: &ColumnDescriptor) -> u8 {
    let shared = planner::bind::partitions::shared_identity(catalog, table, column);
    match shared.map_or(column.identity, |(_, declared)| declared.identity) {
        1 => b'a',
        2 => b'd',
        _ => 0,
    }
}

/// `pg_attribute.attgenerated`.
fn generated(catalog: &SessionCatalog, table: &TableDescriptor, column: &ColumnDescriptor) -> u8 {
    match column.generated_sql {
        None => 0,
        Some(_) if shows_as_virtual(table, column) && catalog.postgres_version().is_18() => b'v',
        Some(_) => b's',
    }
}

/// Release 0.10 put no restrictions on virtual columns. One that breaks them shows as STORED, so that its dump loads.
pub(super) fn shows_as_virtual(table: &TableDescriptor, column: &ColumnDescriptor) -> bool {
    let Some(sql) = column.generated_sql.as_ref().filter(|_| column.was_declared_virtual) else {
        return column.is_virtual;
    };
    let is_key = table.all_indexes().any(|index| index.holds_column(column.id))
        || table.foreign_keys.iter().any(|key| key.column_ids.contains(&column.id));
    let uses_own_objects = column.domain_oid != 0
        || column.type_oid >= reserved::USER_OID_MIN
        || datum::types::marked(sql).next().is_some()
        || catalog::routine_copies::marked(sql).next().is_some();
    !is_key && !uses_own_objects
}

/// As in PostgreSQL, an identity column shows no default, and DEFAULT NULL is none unless the type has a modifier.
fn has_default(column: &ColumnDescriptor) -> bool {
    let is_kept =
        |sql: &String| !sql.eq_ignore_ascii_case("null") || column.typmod >= 0 || column.domain_oid != 0;
    column.identity == 0 && column.default_sql.as_ref().is_some_and(is_kept)
}

pub fn shown_default(catalog: &SessionCatalog, column: &ColumnDescriptor) -> Option<String> {
    let written = defaults::shown(catalog, column).filter(|_| has_default(column))?;
    let printed = print_stored(catalog, &written, StoredIn::Default, Style::Plain);
    Some(
        printed
            .or_else(|| planner::bind::shown_default(&written, column.sql_type(), catalog))
            .unwrap_or(written),
    )
}
/// `pg_attrdef.adbin`: of a default, or of a generated column.
fn shown_expression(
    catalog: &SessionCatalog,
    table: &TableDescriptor,
    column: &ColumnDescriptor,
) -> Option<String> {
    shown_default(catalog, column)
        .or_else(|| print::row_expression(catalog, table, column.generated_sql.as_ref()?))
}

pub fn pg_attribute(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    super::user_types::pg_attribute(rows, catalog);
    for d in rows.computed() {
        if d.kind == b'r' {
            system_attributes(rows, d.table.oid, None, |_| false);
        }
        for (i, (name, ty)) in d.table.columns.iter().enumerate() {
            let (relation, not_null) = (d.table.oid, d.not_null[i]);
            attribute(
                rows,
                &Attribute { relation, name, number: count(i + 1), not_null, ..Attribute::default() },
                *ty,
            );
        }
    }
    for (id, t) in rows.selected.tables_and_views(catalog) {
        let mut next = 1;
        for c in t.visible_columns() {
            (next..c.id).for_each(|number| dropped_attribute(rows, id, number));
            next = c.id + 1;
            let a = Attribute {
                relation: id,
                name: &c.name,
                number: attnum(c.id),
                not_null: t.refuses_null(c),
                has_default: has_default(c) || c.generated_sql.is_some(),
                origin: inheritance::origin(catalog, t, Part::Column(&c.name)),
                identity: identity(catalog, t, c),
                generated: generated(catalog, t, c),
                collation: c.collation_id,
                access_list: print::column_access_list(&catalog.snapshot, t, c.id),
                storage: t.column_storage(c.id).cloned().unwrap_or_default(),
            };
            attribute(rows, &a, c.sql_type());
        }
        if !t.is_plain_view() {
            let access_list =
                print::column_access_list(&catalog.snapshot, t, planner::partitions::TABLEOID_ID);
            system_attributes(rows, id, access_list, |name| {
                t.visible_columns().any(|column| column.name == name)
            });
        }
        for index in shown_indexes(t) {
            for (i, id) in index_columns(index).enumerate() {
                let key = index.columns.get(i).map(catalog::IndexColumn::declared);
                let collation = key.as_ref().map_or(0, |key| super::collations::of_key(catalog, t, key));
                let (name, ty) = match (t.column(id), key.as_ref().and_then(|key| key.expression.as_ref())) {
                    (Some(column), _) => (&column.name, column.sql_type()),
                    (None, Some(expression)) => (&expression.name, T(expression.type_oid).plain()),
                    (None, None) => continue,
                };
                let statistics_target = index.statistics_targets.get(&(i as u32 + 1)).copied();
                let a = Attribute {
                    relation: index.oid,
                    name,
                    number: count(i + 1),
                    collation,
                    storage: ColumnStorage { statistics_target, ..Default::default() },
                    ..Attribute::default()
                };
                // A GIN index holds the elements of an array, and a B-tree a name without its padding.
                let is_name =
                    ty.id == T::NAME && key.is_some() && index.method() == catalog::index::Method::Btree;
                let ty = if is_name { T::CSTRING.plain() } else { ty };
                attribute(rows, &a, ty.element().filter(|_| index.is_inverted()).unwrap_or(ty));
            }
        }
    }
    for (id, _) in rows.selected.sequences(catalog) {
        system_attributes(rows, id, None, |_| false);
        for (i, (name, ty)) in planner::view::VirtualTable::SEQUENCE_COLUMNS.into_iter().enumerate() {
            let a = Attribute {
                relation: id,
                name,
                number: count(i + 1),
                not_null: true,
                ..Attribute::default()
            };
            attribute(rows, &a, SqlType::new(ty, -1));
        }
    }
}

/// Lists those for which `is_hidden` is false. A grant on `tableoid` shows in `access_list`.
fn system_attributes(
    rows: &mut Rows<'_>,
    relation: u32,
    access_list: Option<Datum>,
    is_hidden: impl Fn(&str) -> bool,
) {
    const COLUMNS: [(&str, T); 6] = [
        ("tableoid", T::OID),
        ("cmax", T::CID),
        ("xmax", T::XID),
        ("cmin", T::CID),
        ("xmin", T::XID),
        ("ctid", T::TID),
    ];

    for (number, (name, ty)) in (-6i16..).zip(COLUMNS).filter(|(_, (name, _))| !is_hidden(name)) {
        let a = Attribute {
            relation,
            name,
            number,
            not_null: true,
            access_list: access_list.clone().filter(|_| name == "tableoid"),
            storage: ColumnStorage { statistics_target: Some(0), ..Default::default() },
            ..Attribute::default()
        };
        attribute(rows, &a, ty.plain());
    }
}

/// Key columns, then stored ones; 0 stands for an expression.
fn index_columns(index: &IndexDescriptor) -> impl Iterator<Item = u32> {
    index.columns.iter().map(|c| c.declared_column_id()).chain(index.stored_column_ids.iter().copied())
}

/// `indexprs` and `indpred`, which hold SQL text.
fn index_expressions(
    catalog: &SessionCatalog,
    table: &TableDescriptor,
    index: &IndexDescriptor,
    style: Style,
) -> [Option<String>; 2] {
    let text = |expression| shown(catalog, table, expression, style);
    let keys: Vec<String> = index
        .columns
        .iter()
        .filter(|key| key.declared_column_id() == 0)
        .filter_map(|key| key.expression.as_ref())
        .map(text)
        .collect();
    [(!keys.is_empty()).then(|| keys.join(", ")), index.predicate.as_deref().map(text)]
}

/// The pretty form of `indexprs` or `indpred` of one of a table's indexes; `None`: the text is neither.
pub fn pretty_index_expression(catalog: &SessionCatalog, table_id: u32, text: &str) -> Option<String> {
    let table = catalog.snapshot.table(table_id)?.descriptor;
    table.indexes.iter().find_map(|index| {
        let plain = index_expressions(catalog, &table, index, Style::Plain);
        let at = plain.iter().position(|plain| plain.as_deref() == Some(text))?;
        index_expressions(catalog, &table, index, Style::Pretty)[at].take()
    })
}

pub fn pg_index(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, t) in rows.selected.tables(catalog) {
        for index in shown_indexes(t) {
            let key_types = || index.columns.iter().map(|key| key.declared().sql_type(t).id);
            let [indexprs, indpred] = index_expressions(catalog, t, index, Style::Plain);
            let class = |(c, ty): (&catalog::IndexColumn, T)| match c.operator_class {
                0 if index.is_inverted() || !index.method().tree_classes().is_empty() => {
                    let of_leading_key = || OperatorClass::default_for(ty).filter(|_| index.is_vector());
                    c.listed_class(t, index.method()).or_else(of_leading_key).map_or(0, |class| class.oid)
                }
                0 => OperatorClass::default_for(ty).map_or(0, |class| class.oid),
                named => named,
            };
            // Bit 0: descending; bit 1: NULLs first.
            let option = |c: &catalog::IndexColumn| {
                i16::from(c.descending) | i16::from(c.descending != c.nulls_reversed) << 1
            };
            let primary = t.is_primary_key(index);
            row!(rows, {
                indexrelid: index.oid, indrelid: id, indnatts: count(index_columns(index).count()),
                indnkeyatts: count(index.columns.len()), indisunique: index.is_declared_unique() || primary,
                indisprimary: primary, indisexclusion: index.is_exclusion,
                indisclustered: storage::is_clustered(t, index), indisreplident: storage::is_identity(t, index),
                indnullsnotdistinct: index.nulls_not_distinct, indexprs: indexprs, indpred: indpred,
                indimmediate: !index.is_deferrable(), indisvalid: index.is_public() && !index.is_invalid()
                    && catalog.snapshot.is_on_all_partitions(t, index),
                indisready: index.element_state() != ElementState::DeleteOnly, indislive: true,
                indkey: int2_vector(index_columns(index).map(attnum)),
                indcollation: oid_vector(index.columns.iter().map(|key| super::collations::of_key(catalog, t, key))),
                indclass: oid_vector(index.columns.iter().zip(key_types()).map(class).map(|oid| hash_classes::in_method(index.method(), oid))),
                indoption: int2_vector(index.columns.iter().map(option)),
            });
        }
    }
}

/// Primary keys, unique and exclusion constraints of a table.
pub fn key_constraints(table: &TableDescriptor) -> impl Iterator<Item = &IndexDescriptor> {
    shown_indexes(table).filter(|i| i.constraint || i.id == table.primary.id)
}
/// Columns that a check or a generated column names, found by their names in its text.
pub fn check_columns<'a>(table: &'a TableDescriptor, sql: &str) -> Vec<&'a ColumnDescriptor> {
    let names = names::identifiers(sql);
    table.visible_columns().filter(|c| names.contains(&c.name)).collect()
}

pub fn pg_constraint(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    super::user_types::pg_constraint(rows, catalog);
    for (id, t) in rows.selected.tables(catalog) {
        for index in key_constraints(t) {
            let kind = match index.is_declared_exclusion() {
                true => b'x',
                false if t.is_primary_key(index) => b'p',
                false => b'u',
            };
            let is_constraint =
                |oid: &u32| catalog.snapshot.index_by_oid(*oid).is_some_and(|(_, above)| above.constraint);
            let parent = partitions::parent_element(catalog, t, index.oid).filter(is_constraint);
            row!(rows, {
                oid: key_oids::of_index(index.oid), conname: &index.name, connamespace: t.schema_id,
                contype: kind, conenforced: true, convalidated: true, conrelid: id,
                condeferrable: index.is_deferrable(), condeferred: index.timing() == Timing::InitiallyDeferred,
                conindid: index.oid, confupdtype: b' ', confdeltype: b' ', confmatchtype: b' ', conislocal: parent.is_none(),
                conparentid: parent.map_or(0, key_oids::of_index), coninhcount: i32::from(parent.is_some()),
                connoinherit: parent.is_none() || t.partition_of.iter().any(|of| of.adopted.contains(&index.oid)),
                conkey: int2s(index.columns.iter().map(|c| attnum(c.declared_column_id()))),
                conexclop: super::gist::exclusion_operators(t, index), conperiod: index.without_overlaps,
            });
        }
        for check in t.declared_checks() {
            let origin = inheritance::origin(catalog, t, Part::Check(&check.name));
            let columns = check_columns(t, &check.check_sql);
            row!(rows, {
                oid: check.oid, conname: &check.name, connamespace: t.schema_id, contype: b'c',
                conenforced: !check.not_enforced, convalidated: !check.not_valid, conrelid: id, confupdtype: b' ', confdeltype: b' ',
                confmatchtype: b' ', conislocal: !origin.is_only_inherited, coninhcount: origin.count,
                conkey: int2s(columns.iter().map(|c| attnum(c.id))),
                connoinherit: check.not_inherited, conbin: print::listed_check(check),
            });
        }
    }
}

pub fn pg_attrdef(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, t) in rows.selected.tables_and_views(catalog) {
        for c in t.visible_columns() {
            if let Some(sql) = shown_expression(catalog, t, c) {
                row!(rows, { oid: default_oid(id, c.id), adrelid: id, adnum: attnum(c.id), adbin: sql });
            }
        }
    }
}

pub fn pg_sequence(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, s) in rows.selected.sequences(catalog) {
        row!(rows, {
            seqrelid: id, seqtypid: sequence_type(s), seqstart: s.start, seqincrement: s.increment, seqmax: s.max,
            seqmin: s.min, seqcache: s.cache, seqcycle: s.cycle,
        });
    }
}
pub fn sequence_type(s: &SequenceDescriptor) -> T {
    if s.type_oid == 0 { T::INT8 } else { T(s.type_oid) }
}

pub fn pg_depend(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    super::user_types::pg_depend(rows, catalog);
    super::built_in::pg_depend(rows);
    super::collations::pg_depend(rows, catalog);
    super::text_search::pg_depend(rows, catalog);
    for (id, s) in rows.selected.sequences(catalog) {
        let Some(t) = catalog.snapshot.table(s.owned_by_table) else { continue };
        let identity = t.descriptor.column(s.owned_by_column).is_some_and(|c| c.identity != 0);
        row!(rows, {
            classid: PG_CLASS, objid: id, refclassid: PG_CLASS, refobjid: s.owned_by_table,
            refobjsubid: i32::from(attnum(s.owned_by_column)), deptype: if identity { b'i' } else { b'a' },
        });
    }
    for (id, t) in rows.selected.tables_and_views(catalog) {
        if let Some(parent_id) = t.parent_id() {
            row!(rows, { classid: PG_CLASS, objid: id, refclassid: PG_CLASS, refobjid: parent_id, deptype: b'a' });
        }
        for &parent_id in &t.inherits_from {
            row!(rows, { classid: PG_CLASS, objid: id, refclassid: PG_CLASS, refobjid: parent_id, deptype: b'n' });
        }
        for column in t.visible_columns().filter(|column| t.is_partitioned_by(column.id)) {
            row!(rows, {
                classid: PG_CLASS, objid: id, objsubid: i32::from(attnum(column.id)), refclassid: PG_CLASS, refobjid: id,
                deptype: b'i',
            });
        }
        shown_indexes(t).for_each(|index| index_dependencies(rows, catalog, (id, &**t), index));
        for check in t.declared_checks() {
            for relation in tables::defaults::relations_in(catalog, t.schema_id, &check.check_sql) {
                row!(rows, { classid: PG_CONSTRAINT, objid: check.oid, refclassid: PG_CLASS, refobjid: relation, deptype: b'n' });
            }
        }
        for c in t.visible_columns().filter(|c| has_default(c) || c.generated_sql.is_some()) {
            let generated = c.generated_sql.as_deref();
            row!(rows, {
                classid: PG_ATTRDEF, objid: default_oid(id, c.id), refclassid: PG_CLASS, refobjid: id,
                refobjsubid: i32::from(attnum(c.id)), deptype: if generated.is_some() { b'i' } else { b'a' },
            });
            for relation in tables::defaults::relations(catalog, c) {
                row!(rows, {
                    classid: PG_ATTRDEF, objid: default_oid(id, c.id), refclassid: PG_CLASS, refobjid: relation, deptype: b'n',
                });
            }
            for read in generated.map_or_else(Vec::new, |sql| check_columns(t, sql)) {
                row!(rows, {
                    classid: PG_ATTRDEF, objid: default_oid(id, c.id), refclassid: PG_CLASS, refobjid: id,
                    refobjsubid: i32::from(attnum(read.id)), deptype: b'n',
                });
            }
        }
    }
}

/// The rows of `pg_depend` for an index, and for the constraint that it belongs to.
fn index_dependencies(
    rows: &mut Rows<'_>,
    catalog: &SessionCatalog,
    (id, table): (u32, &TableDescriptor),
    index: &IndexDescriptor,
) {
    let is_constraint = key_constraints(table).any(|key| key.oid == index.oid);
    if is_constraint {
        row!(rows, { classid: PG_CLASS, objid: index.oid, refclassid: PG_CONSTRAINT, refobjid: key_oids::of_index(index.oid), deptype: b'i' });
    }

    // An index that has only expressions also depends on the whole table, which is column 0.
    let mut columns: BTreeSet<u32> = index_columns(index).filter(|id| *id != 0).collect();
    if columns.is_empty() {
        columns.insert(0);
    }
    columns.extend(index.expressions().flat_map(|expression| expression.column_ids.iter().copied()));
    let (class, object) =
        if is_constraint { (PG_CONSTRAINT, key_oids::of_index(index.oid)) } else { (PG_CLASS, index.oid) };
    for column in columns {
        row!(rows, {
            classid: class, objid: object, refclassid: PG_CLASS, refobjid: id,
            refobjsubid: i32::from(attnum(column)), deptype: b'a',
        });
    }

    if let Some(parent) = partitions::parent_element(catalog, table, index.oid) {
        row!(rows, { classid: PG_CLASS, objid: index.oid, refclassid: PG_CLASS, refobjid: parent, deptype: b'P' });
        row!(rows, { classid: PG_CLASS, objid: index.oid, refclassid: PG_CLASS, refobjid: id, deptype: b'S' });

        // pg_dump orders constraints by these rows, and not by those of their indexes.
        if is_constraint && catalog.snapshot.index_by_oid(parent).is_some_and(|(_, above)| above.constraint) {
            row!(rows, { classid: class, objid: object, refclassid: class, refobjid: key_oids::of_index(parent), deptype: b'P' });
            row!(rows, { classid: class, objid: object, refclassid: PG_CLASS, refobjid: id, deptype: b'S' });
        }
    }
}

/// The comments on a table's indexes and constraints, each with the OIDs of its catalog and of its object.
fn element_comments(table: &TableDescriptor) -> impl Iterator<Item = (u32, u32, &String)> {
    let indexes =
        shown_indexes(table).filter_map(|i| Some((PG_CLASS, i.oid, table.index_comments.get(&i.oid)?)));
    let on_constraint = |(_, oid)| Some((PG_CONSTRAINT, oid, table.constraint_comments.get(&oid)?));
    indexes.chain(table.constraints().filter_map(on_constraint))
}

/// The comment on an index or a constraint.
pub fn element_comment(catalog: &SessionCatalog, class: u32, oid: u32) -> Option<String> {
    let table = catalog.snapshot.table_of_element(oid)?.descriptor;
    let mut all = element_comments(&table);
    all.find(|comment| (comment.0, comment.1) == (class, oid)).map(|(_, _, text)| text.clone())
}

pub fn pg_description(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    super::comments::pg_description(rows, catalog);
    super::extensions::pg_description(rows, catalog);
    super::statistics_objects::pg_description(rows, catalog);
    super::collations::pg_description(rows, catalog);
    super::text_search::pg_description(rows, catalog);
    for (id, t) in rows.selected.tables_and_views(catalog) {
        for (class, oid, text) in element_comments(t) {
            let oid = if class == PG_CONSTRAINT { key_oids::shown(t, oid) } else { oid };
            row!(rows, { objoid: oid, classoid: class, objsubid: 0, description: text });
        }
        let is_shown = |id: u32| id == 0 || t.visible_columns().any(|c| c.id == id);
        for c in t.comments.iter().filter(|c| is_shown(c.column_id)) {
            row!(rows, {
                objoid: id, classoid: PG_CLASS, objsubid: i32::from(attnum(c.column_id)), description: &c.text,
            });
        }
    }
}

pub fn pg_tables(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for d in rows.computed().filter(|d| d.kind == b'r') {
        row!(rows, {
            schemaname: &d.table.schema, tablename: &d.table.name, tableowner: owner(catalog, reserved::ROOT_ROLE_ID),
            hasindexes: false, hasrules: false, hastriggers: false, rowsecurity: false,
        });
    }
    for (_, t) in rows.selected.tables(catalog).filter(|(_, t)| t.view.is_none()) {
        row!(rows, {
            schemaname: catalog.snapshot.schema_name(t.schema_id), tablename: &t.name, tableowner: owner(catalog, t.owner),
            hasindexes: shown_indexes(t).next().is_some(), hasrules: false, hastriggers: t.has_references() || !t.triggers.is_empty(),
            rowsecurity: t.secures_rows(),
        });
    }
}
fn owner(catalog: &SessionCatalog, id: u32) -> String {
    names::role_name(&catalog.snapshot, id)
}

pub fn pg_indexes(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (_, t) in rows.selected.tables(catalog) {
        let schema = catalog.snapshot.schema_name(t.schema_id).unwrap_or_default();
        for index in shown_indexes(t) {
            row!(rows, {
                schemaname: &schema, tablename: &t.name, indexname: &index.name,
                indexdef: print::index_definition(catalog, &print::qualified(&schema, &t.name), t, index, Style::Plain),
            });
        }
    }
}

/// Names only: no blocks are counted.
pub fn pg_statio_tables(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, t) in rows.selected.tables(catalog).filter(|(_, t)| !t.is_partitioned()) {
        row!(rows, { relid: id, schemaname: catalog.snapshot.schema_name(t.schema_id), relname: &t.name });
    }
}
/// As `pg_statio_tables`, for indexes.
pub fn pg_stat_indexes(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, t) in rows.selected.tables(catalog).filter(|(_, t)| !t.is_partitioned()) {
        for index in shown_indexes(t) {
            row!(rows, {
                relid: id, indexrelid: index.oid, schemaname: catalog.snapshot.schema_name(t.schema_id),
                relname: &t.name, indexrelname: &index.name,
            });
        }
    }
}
