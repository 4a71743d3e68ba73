//! Foreign keys in pg_catalog and information_schema, and their SQL text.

use super::definition::{Rows, attnum, count, int2_vector, int2s, oids, row};
use super::relations::{PG_CLASS, PG_CONSTRAINT};
use super::{information_schema, names, partitions, plain_dump};
use catalog::foreign_key::{Action, Timing};
use catalog::{ForeignKey, IndexDescriptor, TableDescriptor};
use datum::functions::string_any::quote_ident;
use datum::{Datum, TypeId};
use std::sync::Arc;
use tables::SessionCatalog;

/// A foreign key with its two tables.
struct Reference<'c> {
    child_id: u32,
    child: &'c TableDescriptor,
    key: ForeignKey,
    parent: Arc<TableDescriptor>,
    /// The OID of the constraint from which it is inherited or derived.
    above: Option<u32>,
}

impl Reference<'_> {
    fn index(&self) -> Option<&IndexDescriptor> {
        self.parent.index_of_key(&self.key)
    }
}

fn references<'c>(
    rows: &Rows<'_>,
    catalog: &'c SessionCatalog,
) -> impl Iterator<Item = Reference<'c>> + use<'c> {
    rows.selected.tables(catalog).flat_map(move |(child_id, child)| of_table(catalog, child_id, child))
}

/// The foreign keys of a table, each before those that are derived from it.
fn of_table<'c>(catalog: &SessionCatalog, child_id: u32, child: &'c TableDescriptor) -> Vec<Reference<'c>> {
    let (snapshot, mut found) = (&catalog.snapshot, Vec::new());
    for declared in &child.foreign_keys {
        let Some(parent) = snapshot.table(declared.parent_id) else { continue };
        let (key, above) =
            (declared.without_derived(), partitions::parent_element(catalog, child, declared.oid));
        found.push(Reference { child_id, child, key: key.clone(), parent: parent.descriptor, above });

        for derived in &declared.derived {
            let Some(partition) = snapshot.table(derived.partition_id) else { continue };
            let Some(parent_column_ids) = snapshot.referenced_columns(declared, &partition) else { continue };
            let above = partition.descriptor.parent_id().and_then(|id| declared.derived_for(id));
            let above = Some(above.map_or(declared.oid, |above| above.oid));

            let (oid, name, parent_id) = (derived.oid, derived.name.clone(), partition.id);
            let key = ForeignKey { oid, name, parent_id, parent_column_ids, ..key.clone() };
            found.push(Reference { child_id, child, key, parent: partition.descriptor, above });
        }
    }
    found
}

/// `pg_get_constraintdef`.
pub fn definition_by_oid(catalog: &SessionCatalog, oid: u32) -> Option<String> {
    let child = catalog.snapshot.table_of_element(oid)?;
    let found = of_table(catalog, child.id, &child.descriptor).into_iter().find(|r| r.key.oid == oid)?;
    definition(catalog, &child.descriptor, &plain_dump::foreign_key(catalog, &found.key))
}

pub fn definition(catalog: &SessionCatalog, child: &TableDescriptor, key: &ForeignKey) -> Option<String> {
    let list = |table: &TableDescriptor, ids: &[u32]| {
        ids.iter().filter_map(|id| Some(quote_ident(&table.column(*id)?.name))).collect::<Vec<_>>().join(", ")
    };
    let side = |table: &TableDescriptor, ids: &[u32]| match ids.split_last() {
        Some((period, others)) if key.has_period => {
            format!("{}, PERIOD {}", list(table, others), list(table, &[*period]))
        }
        _ => list(table, ids),
    };
    let mut out = format!(
        "FOREIGN KEY ({}) REFERENCES {}({})",
        side(child, &key.column_ids),
        names::relation_name(catalog, key.parent_id)?,
        side(&catalog.snapshot.table(key.parent_id)?.descriptor, &key.parent_column_ids)
    );

    if key.match_full {
        out += " MATCH FULL";
    }
    for (event, action) in [("UPDATE", key.on_update()), ("DELETE", key.on_delete())] {
        if action != Action::NoAction {
            out += &format!(" ON {event} {}", action.sql());
        }
    }
    if !key.delete_set_column_ids.is_empty() {
        out += &format!(" ({})", list(child, &key.delete_set_column_ids));
    }
    out += match key.timing() {
        Timing::NotDeferrable => "",
        Timing::InitiallyImmediate => " DEFERRABLE",
        Timing::InitiallyDeferred => " DEFERRABLE INITIALLY DEFERRED",
    };
    out += super::print::validity(key.not_valid, key.not_enforced);
    Some(out)
}

pub fn pg_constraint(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let numbers =
        |ids: &[u32]| if ids.is_empty() { Datum::Null } else { int2s(ids.iter().map(|id| attnum(*id))) };
    let types = |table: &TableDescriptor, ids: &[u32]| -> Vec<TypeId> {
        ids.iter().filter_map(|id| Some(table.column(*id)?.sql_type().id)).collect()
    };

    for r in references(rows, catalog) {
        let (key, above) = (&r.key, r.above);
        let (own, other) = (types(r.child, &key.column_ids), types(&r.parent, &key.parent_column_ids));
        row!(rows, {
            oid: key.oid, conname: &key.name, connamespace: r.child.schema_id, contype: b'f', conenforced: !key.not_enforced,
            condeferrable: key.timing() != Timing::NotDeferrable, condeferred: key.timing() == Timing::InitiallyDeferred,
            convalidated: !key.not_valid, conrelid: r.child_id, conindid: r.index().map_or(0, |index| index.oid),
            confrelid: key.parent_id, confupdtype: letter(key.on_update()), confdeltype: letter(key.on_delete()),
            confmatchtype: if key.match_full { b'f' } else { b's' }, conislocal: above.is_none(),
            connoinherit: !r.child.is_partitioned() && above.is_none(), conparentid: above.unwrap_or(0), coninhcount: i32::from(above.is_some()),
            conkey: numbers(&key.column_ids), confkey: numbers(&key.parent_column_ids),
            conpfeqop: operators(key, &other, &own), conppeqop: operators(key, &other, &other),
            conffeqop: operators(key, &own, &own), conperiod: key.has_period, confdelsetcols: numbers(&key.delete_set_column_ids),
        });
    }
}

/// No trigger enforces a foreign key here. PostgreSQL shows a disabled key only by its triggers, so one row with the key's OID stands
/// for them on each table that has disabled it.
pub fn pg_trigger(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, table) in rows.selected.tables(catalog) {
        // The list may name keys that have been dropped since.
        for &oid in
            table.disabled_foreign_keys.iter().filter(|oid| definition_by_oid(catalog, **oid).is_some())
        {
            let name = format!("RI_ConstraintTrigger_{oid}");
            row!(rows, {
                oid: oid, tgrelid: id, tgname: &name, tgenabled: b'D', tgisinternal: true, tgconstraint: oid,
                tgattr: int2_vector(std::iter::empty::<i16>()), tgargs: Datum::Bytea(Vec::<u8>::new().into()),
            });
        }
    }
}

fn letter(action: Action) -> u8 {
    match action {
        Action::NoAction => b'a',
        Action::Restrict => b'r',
        Action::Cascade => b'c',
        Action::SetNull => b'n',
        Action::SetDefault => b'd',
    }
}

/// The operators that compare each pair of types.
fn operators(key: &ForeignKey, left: &[TypeId], right: &[TypeId]) -> Datum {
    let operand = |ty: TypeId| match ty {
        _ if ty.is_range() => TypeId::ANYRANGE,
        _ if ty.is_multirange() => TypeId::ANYMULTIRANGE,
        TypeId::VARCHAR | TypeId::CITEXT => TypeId::TEXT,
        _ if ty.element().is_some() => TypeId::ANYARRAY,
        _ if ty.is_enum() => TypeId::ANYENUM,
        _ => ty,
    };
    oids(left.iter().zip(right).enumerate().map(|(at, (l, r))| {
        let named =
            datum::operators::by_name(if key.has_period && at + 1 == left.len() { "&&" } else { "=" });
        let find = |l, r| named.iter().find(|o| o.left == Some(operand(l)) && o.right == operand(r));
        find(*l, *r).or_else(|| find(*l, *l)).map_or(0, |o| o.oid)
    }))
}

pub fn pg_depend(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for r in references(rows, catalog) {
        let own = r.key.column_ids.iter().map(|id| (r.child_id, attnum(*id), b'a'));
        let other = r.key.parent_column_ids.iter().map(|id| (r.key.parent_id, attnum(*id), b'n'));
        for (object, column, kind) in own.chain(other).chain(r.index().map(|index| (index.oid, 0, b'n'))) {
            row!(rows, {
                classid: PG_CONSTRAINT, objid: r.key.oid, refclassid: PG_CLASS, refobjid: object,
                refobjsubid: i32::from(column), deptype: kind,
            });
        }
    }
}

/// Adds what foreign keys have in the standard's view of that name.
pub fn standard(rows: &mut Rows<'_>, view: &str, catalog: &SessionCatalog) {
    let (add, table): (fn(&mut Rows<'_>, &SessionCatalog, &Reference<'_>), fn(&Reference<'_>) -> u32) =
        match view {
            "table_constraints" => (table_constraint, |r| r.child_id),
            "referential_constraints" => (referential_constraint, |r| r.child_id),
            "key_column_usage" => (key_column_usage, |r| r.child_id),
            "constraint_column_usage" => (constraint_column_usage, |r| r.key.parent_id),
            "constraint_table_usage" => (constraint_table_usage, |r| r.key.parent_id),
            _ => return,
        };
    for r in references(rows, catalog).filter(|r| information_schema::is_seen(catalog, table(r))) {
        add(rows, catalog, &r);
    }
}

fn schema(catalog: &SessionCatalog, table: &TableDescriptor) -> Option<String> {
    catalog.snapshot.schema_name(table.schema_id)
}

fn table_constraint(rows: &mut Rows<'_>, catalog: &SessionCatalog, r: &Reference<'_>) {
    use information_schema::yes;
    row!(rows, {
        constraint_catalog: &catalog.database, constraint_schema: schema(catalog, r.child), constraint_name: &r.key.name,
        table_catalog: &catalog.database, table_schema: schema(catalog, r.child), table_name: &r.child.name,
        constraint_type: "FOREIGN KEY", is_deferrable: yes(r.key.timing() != Timing::NotDeferrable),
        initially_deferred: yes(r.key.timing() == Timing::InitiallyDeferred), enforced: yes(!r.key.not_enforced),
    });
}

fn referential_constraint(rows: &mut Rows<'_>, catalog: &SessionCatalog, r: &Reference<'_>) {
    let unique = r.index().filter(|index| index.constraint);
    row!(rows, {
        constraint_catalog: &catalog.database, constraint_schema: schema(catalog, r.child), constraint_name: &r.key.name,
        unique_constraint_catalog: unique.map(|_| &catalog.database),
        unique_constraint_schema: unique.and(schema(catalog, &r.parent)),
        unique_constraint_name: unique.map(|index| &index.name),
        match_option: if r.key.match_full { "FULL" } else { "NONE" },
        update_rule: r.key.on_update().sql(), delete_rule: r.key.on_delete().sql(),
    });
}

fn key_column_usage(rows: &mut Rows<'_>, catalog: &SessionCatalog, r: &Reference<'_>) {
    for (at, (own, other)) in r.key.column_ids.iter().zip(&r.key.parent_column_ids).enumerate() {
        let in_index =
            r.index().and_then(|index| index.columns.iter().position(|c| c.declared_column_id() == *other));
        row!(rows, {
            constraint_catalog: &catalog.database, constraint_schema: schema(catalog, r.child), constraint_name: &r.key.name,
            table_catalog: &catalog.database, table_schema: schema(catalog, r.child), table_name: &r.child.name,
            column_name: r.child.column(*own).map(|c| &c.name), ordinal_position: i32::from(count(at + 1)),
            position_in_unique_constraint: in_index.map(|at| i32::from(count(at + 1))),
        });
    }
}

fn constraint_column_usage(rows: &mut Rows<'_>, catalog: &SessionCatalog, r: &Reference<'_>) {
    for column in r.key.parent_column_ids.iter().filter_map(|id| r.parent.column(*id)) {
        row!(rows, {
            table_catalog: &catalog.database, table_schema: schema(catalog, &r.parent), table_name: &r.parent.name,
            column_name: &column.name,
            constraint_catalog: &catalog.database, constraint_schema: schema(catalog, r.child), constraint_name: &r.key.name,
        });
    }
}

fn constraint_table_usage(rows: &mut Rows<'_>, catalog: &SessionCatalog, r: &Reference<'_>) {
    row!(rows, {
        table_catalog: &catalog.database, table_schema: schema(catalog, &r.parent), table_name: &r.parent.name,
        constraint_catalog: &catalog.database, constraint_schema: schema(catalog, r.child), constraint_name: &r.key.name,
    });
}
