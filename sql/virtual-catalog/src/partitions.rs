//! Partitions in the catalog: pg_partitioned_table, pg_inherits, and the functions over partition trees.
//!
//! The indexes that stand for one another form a tree beside that of their tables.

use super::collations;
use super::definition::{Rows, attnum, count, int2_vector, oid_vector, row};
use super::print;
use super::print::{shown, shown_key};
use catalog::partitioning::{LEVELS_MAX, Strategy};
use catalog::{IndexColumn, TableDescriptor};
use datum::functions::partitions::SATISFIES_HASH;
use datum::operator_class::OperatorClass;
use datum::{Datum, DatumError, EvalContext, TypeId, partition_hash};
use planner::bind::Style;
use planner::bind::resolve::is_binary_coercible;
use planner::partitions::sql::{Printer, Reader};
use tables::SessionCatalog;

/// Bounds are printed in the session's time zone.
fn context(catalog: &SessionCatalog) -> EvalContext {
    let zone = (catalog.settings)().into_iter().find(|row| row.name.eq_ignore_ascii_case("timezone"));
    let plain = EvalContext::default();
    EvalContext { time_zone: zone.map_or(plain.time_zone.clone(), |row| row.value.into()), ..plain }
}

/// Bounds name their objects, because an OID means something else in the database that restores a dump.
fn object_name(catalog: &SessionCatalog) -> impl Fn(TypeId, u32) -> Option<String> + Sync {
    move |ty, oid| catalog.virtuals.reg_out(catalog, ty.0, oid)
}

/// `relpartbound`.
pub fn bound(catalog: &SessionCatalog, id: u32, table: &TableDescriptor) -> Option<String> {
    table.parent_id()?;
    Printer { view: catalog, ctx: &context(catalog), object_name: &object_name(catalog) }.bound(id, table)
}

/// `RANGE (a, lower(b))`.
fn key_definition(catalog: &SessionCatalog, table: &TableDescriptor) -> Option<String> {
    let key = |key: &IndexColumn| {
        let class = OperatorClass::by_oid(key.operator_class).map(|class| format!(" {}", class.name));
        shown_key(catalog, table, key, Style::Plain)
            + &collations::key_clause(table, key)
            + &class.unwrap_or_default()
    };
    let by = table.partitioning.as_ref()?;
    let keys: Vec<String> = by.keys.iter().map(key).collect();
    Some(catalog.qualify_functions(&format!("{} ({})", by.strategy().name().to_uppercase(), keys.join(", "))))
}

/// What follows the columns in CREATE TABLE.
pub fn clause(catalog: &SessionCatalog, table: &TableDescriptor) -> String {
    key_definition(catalog, table).map_or_else(String::new, |keys| format!(" PARTITION BY {keys}"))
}

/// The statements that make the table `name` a partition or a child.
pub fn attach_statements(catalog: &SessionCatalog, name: &str, table: &TableDescriptor) -> Vec<String> {
    let statement = |parent: &TableDescriptor| {
        let schema = match catalog.snapshot.is_temporary(parent.schema_id) {
            true => planner::parse::ddl::TEMPORARY_SCHEMA.to_owned(),
            false => catalog.snapshot.schema_name(parent.schema_id)?,
        };
        let parent = print::qualified(&schema, &parent.name);
        if table.partition_of.is_none() {
            return Some(format!("ALTER TABLE {name} INHERIT {parent}"));
        }
        let id = catalog.snapshot.relation(table.database_id, table.schema_id, &table.name)?.id;
        Some(format!("ALTER TABLE {parent} ATTACH PARTITION {name} {}", bound(catalog, id, table)?))
    };
    catalog.snapshot.parents_of(table).iter().filter_map(|parent| statement(parent)).collect()
}

/// The index or foreign key of a partition's parent for which the one with this OID stands.
pub fn parent_element(catalog: &SessionCatalog, table: &TableDescriptor, oid: u32) -> Option<u32> {
    let above = table.inherited_from(oid)?;
    let parent = catalog.snapshot.table(table.parent_id()?)?.descriptor;
    (parent.all_indexes().any(|index| index.oid == above) || parent.foreign_key(above).is_some())
        .then_some(above)
}

/// Whether a partition has an index that stands for the one with this OID.
pub fn has_attached(catalog: &SessionCatalog, table: &TableDescriptor, oid: u32) -> bool {
    let mut partitions = table.members().iter().filter_map(|member| catalog.snapshot.table(member.table_id));
    partitions.any(|own| own.descriptor.index_for(oid).is_some())
}

pub fn pg_partitioned_table(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, t) in rows.selected.tables(catalog) {
        let Some(by) = &t.partitioning else { continue };
        let class = |key: &IndexColumn| match key.operator_class {
            0 => OperatorClass::default_for(key.sql_type(t).id).map_or(0, |class| class.oid),
            named => named,
        };
        let expressions = by.keys.iter().filter_map(|key| key.expression.as_ref());
        let expressions: Vec<String> =
            expressions.map(|stored| shown(catalog, t, stored, Style::Plain)).collect();
        row!(rows, {
            partrelid: id, partstrat: by.strategy().name().as_bytes()[0], partnatts: count(by.keys.len()),
            partdefid: by.members.iter().find(|member| member.is_default()).map_or(0, |member| member.table_id),
            partattrs: int2_vector(by.keys.iter().map(|key| attnum(key.column_id))),
            partclass: oid_vector(by.keys.iter().map(class)),
            partcollation: oid_vector(by.keys.iter().map(|key| collations::of_key(catalog, t, key))),
            partexprs: (!expressions.is_empty()).then(|| expressions.join(", ")),
        });
    }
}

pub fn pg_inherits(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, t) in rows.selected.tables(catalog) {
        let indexes =
            t.all_indexes().filter_map(|index| Some((index.oid, parent_element(catalog, t, index.oid)?)));
        for (number, parent) in (1i32..).zip(t.all_parent_ids()) {
            row!(rows, { inhrelid: id, inhparent: parent, inhseqno: number });
        }
        for (own, parent) in indexes {
            row!(rows, { inhrelid: own, inhparent: parent, inhseqno: 1 });
        }
    }
}

/// A table or an index in a partition tree.
struct Node {
    oid: u32,
    parent: Option<u32>,
    /// `None`: it is a leaf.
    children: Option<Vec<u32>>,
}

fn node(catalog: &SessionCatalog, oid: u32) -> Option<Node> {
    // That is also the OID of every hidden primary index.
    if oid == 0 {
        return None;
    }

    let snapshot = &catalog.snapshot;
    let ids = |table: &TableDescriptor| {
        let mut ids: Vec<u32> = table.members().iter().map(|member| member.table_id).collect();
        ids.sort_unstable();
        table.is_partitioned().then_some(ids)
    };
    let (parent, children) = match snapshot.table(oid) {
        Some(table) => (table.descriptor.parent_id(), ids(&table.descriptor)),
        None => {
            let table = snapshot.index_by_oid(oid)?.0.descriptor;
            let of_partition = |id| Some(snapshot.table(id)?.descriptor.index_for(oid)?.oid);
            (
                parent_element(catalog, &table, oid),
                ids(&table).map(|ids| ids.into_iter().filter_map(of_partition).collect()),
            )
        }
    };
    (parent.is_some() || children.is_some()).then_some(Node { oid, parent, children })
}

/// The relation itself first.
fn ancestors(catalog: &SessionCatalog, oid: u32) -> impl Iterator<Item = u32> {
    std::iter::successors(node(catalog, oid), |own| node(catalog, own.parent?))
        .take(LEVELS_MAX + 1)
        .map(|own| own.oid)
}

/// Level by level.
fn tree(catalog: &SessionCatalog, oid: u32) -> Vec<Datum> {
    let (mut pending, mut rows) = (std::collections::VecDeque::from([(oid, 0)]), Vec::new());
    while let Some((oid, level)) = pending.pop_front() {
        let Some(Node { parent, children, .. }) = node(catalog, oid) else { continue };
        let fields = [
            Datum::Oid(oid),
            parent.map_or(Datum::Null, Datum::Oid),
            Datum::Bool(children.is_none()),
            Datum::Int4(level),
        ];
        rows.push(Datum::Record(fields.into()));
        pending.extend(children.into_iter().flatten().map(|child| (child, level + 1)));
    }
    rows
}

/// The keys of a call, with their types if the binder has packed them into a row. In a stored check it has not.
fn given_keys(args: &[Datum]) -> Vec<(Option<TypeId>, &Datum)> {
    let row = match args {
        [Datum::Record(row)] if row.type_id() == TypeId::RECORD => row,
        _ => return args.iter().map(|key| (None, key)).collect(),
    };
    match (row.names(), &row[..]) {
        (Some([name]), [Datum::Array(array)]) if &**name == "variadic" => {
            array.values.iter().map(|key| (Some(array.element), key)).collect()
        }
        _ => row.iter().enumerate().map(|(at, key)| (Some(row.field_type(at).id), key)).collect(),
    }
}

fn satisfies_hash(catalog: &SessionCatalog, oid: u32, args: &[Datum]) -> Result<Datum, DatumError> {
    let invalid = DatumError::InvalidParameterValue;
    let table = catalog
        .snapshot
        .table(oid)
        .ok_or_else(|| invalid(format!("could not open relation with OID {oid}")))?
        .descriptor;
    let [_, Datum::Int4(modulus @ 1..), Datum::Int4(remainder), keys @ ..] = args else {
        return Ok(Datum::Bool(false));
    };
    if table.partitioning.as_ref().is_none_or(|by| by.strategy() != Strategy::Hash) {
        return Err(invalid(format!("\"{}\" is not a hash partitioned table", table.name)));
    }

    let (types, keys) = (table.partition_key_types(), given_keys(keys));
    if types.len() != keys.len() {
        let (own, given) = (types.len(), keys.len());
        return Err(invalid(format!(
            "number of partitioning columns ({own}) does not match number of partition keys provided ({given})"
        )));
    }
    for (number, (ty, (declared, key))) in (1..).zip(types.iter().zip(&keys)) {
        let given = declared.unwrap_or_else(|| key.natural_type());
        let fits = match declared {
            Some(_) => {
                is_binary_coercible(given, *ty)
                    || *ty == TypeId::BPCHAR && is_binary_coercible(given, TypeId::TEXT)
            }
            None => key.is_null() || given == *ty || (given.category(), ty.category()) == ('S', 'S'),
        };
        if !fits {
            return Err(invalid(format!(
                "column {number} of the partition key has type {ty}, but supplied value is of type {given}"
            )));
        }
    }

    let compared =
        keys.iter().map(|(_, key)| *key).enumerate().map(|(at, key)| match table.partition_order(at) {
            Some(order) => order.for_hash().key(key),
            None => Ok(key.clone()),
        });
    let compared = compared.collect::<Result<Vec<_>, _>>()?;
    let hash = partition_hash::of_keys(types.into_iter().zip(&compared))?;
    Ok(Datum::Bool(hash % u64::from(modulus.unsigned_abs()) == u64::from(remainder.unsigned_abs())))
}

/// `None`: the function is not one of these. One that returns rows gives an array of records.
pub fn function(catalog: &SessionCatalog, name: &str, args: &[Datum]) -> Option<Result<Datum, DatumError>> {
    let oid = args.first().and_then(Datum::as_i64).and_then(|oid| u32::try_from(oid).ok())?;
    let text = |sql: Option<String>| sql.map_or(Datum::Null, |sql| Datum::text(catalog.name_types(&sql)));
    Some(Ok(match name {
        SATISFIES_HASH => return Some(satisfies_hash(catalog, oid, args)),
        "pg_get_partkeydef" => {
            text(catalog.snapshot.table(oid).and_then(|table| key_definition(catalog, &table.descriptor)))
        }
        "pg_get_partition_constraintdef" => {
            let printer =
                Printer { view: catalog, ctx: &context(catalog), object_name: &object_name(catalog) };
            text(
                catalog
                    .snapshot
                    .table(oid)
                    .and_then(|table| printer.constraint(&table, Reader::Client).ok()?),
            )
        }
        "pg_partition_root" => ancestors(catalog, oid).last().map_or(Datum::Null, Datum::Oid),
        "pg_partition_ancestors" => Datum::array(
            TypeId::RECORD,
            ancestors(catalog, oid).map(|oid| Datum::Record([Datum::Oid(oid)].into())).collect(),
        ),
        "pg_partition_tree" => Datum::array(TypeId::RECORD, tree(catalog, oid)),
        _ => return None,
    }))
}
