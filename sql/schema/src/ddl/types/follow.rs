//! What each statement ends with: tables hold copies of the row types that they use, and those may have changed.
//!
//! Expressions are kept as text. So a change of attributes is refused while an expression would no longer bind.

use super::domain::is_null;
use super::followers::Followers;
use super::{nesting, shown};
use crate::ddl::views;
use crate::editor::{Editor, rewrite_must_rest};
use catalog::partitioning::Strategy;
use catalog::{ColumnDescriptor, TableDescriptor};
use datum::{TypeId, TypeKind};
use planner::bind::collate::index::{Serves, has_collated_fields};
use planner::bind::domains::check_type;
use planner::bind::index::BoundIndex;
use planner::bind::views::{check_query, view_holds};
use planner::{CatalogView, PlanErrorKind, Scalar, TableRef};
use tables::SessionCatalog;
use tables::compiled::stored::bound_insert;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::Object;

/// `before`: the catalog when the statement began.
pub async fn follow(edit: &mut Editor<'_>, before: &SessionCatalog) -> SqlResult<()> {
    for id in edit.touched.clone() {
        let (own, schema_id, named): (_, _, Vec<TypeId>) =
            match edit.snapshot().loaded(id).map(|entry| &entry.object) {
                Some(Object::Table(table)) => {
                    check_keys(edit, table)?;
                    check_nested_arrays(table)?;
                    let named = table.enums.iter().map(|used| TypeId(used.type_id)).collect();
                    (TypeKind::TableRow.type_id(id), table.schema_id, named)
                }
                Some(Object::Enum(ty)) => (
                    TypeId(id),
                    ty.schema_id,
                    ty.definition.iter().flat_map(|own| own.named_types()).collect(),
                ),
                _ => continue,
            };

        if !named.is_empty() {
            nesting::check_depth(edit, own)?;
        }
        for ty in named {
            check_lifetime(edit, ty, schema_id)?;
            if let Some(table) = ty
                .table_id()
                .and_then(|id| edit.snapshot().table(id))
                .filter(|t| !t.descriptor.lends_row_type)
            {
                edit.put_table(
                    table.id,
                    TableDescriptor { lends_row_type: true, ..(*table.descriptor).clone() },
                )
                .await?;
            }
        }

        let lends = own
            .table_id()
            .and_then(|id| edit.snapshot().table(id))
            .map(|table| table.descriptor.lends_row_type);
        // Listing the users would load the whole database, which a new type needs not.
        if lends.unwrap_or(own.is_composite()) && (!edit.schema.has_made(id) || is_used(edit, own)) {
            refresh_users(edit, own).await?;
            Followers::of_rows(edit, before, own)?.put(edit).await?;
            check_expressions(edit, own)?;
        }
    }
    Ok(())
}

/// A temporary type goes with its session, and nobody asks what depends on it then.
fn check_lifetime(edit: &Editor<'_>, ty: TypeId, user_schema_id: u32) -> SqlResult<()> {
    let schema_id = edit.snapshot().loaded(ty.descriptor_id()).and_then(|entry| entry.schema_id());
    if schema_id.is_some_and(|id| id != user_schema_id && edit.snapshot().is_temporary(id)) {
        return Err(SqlError::unsupported(format!(
            "only temporary objects can use the temporary type {}",
            shown(edit, ty)
        )));
    }
    Ok(())
}

/// An array of arrays that an aggregate has made has lost its domain, and with it the only name of its type.
fn check_nested_arrays(table: &TableDescriptor) -> SqlResult<()> {
    let has_no_name =
        |column: &&ColumnDescriptor| TypeId(column.type_oid).is_nested_array() && column.domain_oid == 0;
    let Some(column) = table.columns.iter().find(has_no_name) else { return Ok(()) };
    Err(SqlError::unsupported(format!("column \"{}\" holds arrays of arrays of no domain", column.name))
        .with_hint("Cast its values to the array type of their domain."))
}

/// The types of the keys of a table's indexes.
fn key_types(table: &TableDescriptor) -> impl Iterator<Item = (&str, TypeId)> {
    table.all_indexes().flat_map(move |index| {
        index.columns.iter().map(move |key| (index.name.as_str(), key.sql_type(table).id))
    })
}

/// The key of a row consists of those of its fields.
fn check_keys(edit: &Editor<'_>, table: &TableDescriptor) -> SqlResult<()> {
    let all = key_types(table).map(|(_, ty)| ty).chain(table.partition_key_types());
    for ty in all.filter(|ty| ty.catalog_type().is_some_and(TypeId::is_composite)) {
        if let Some(field) = nesting::within(edit, ty).into_iter().find(|field| !field.has_order()) {
            let text = format!("could not identify a comparison function for type {field}");
            return Err(SqlError::new(SqlState::UNDEFINED_FUNCTION, text));
        }
    }

    check_partition_keys(edit, table)?;

    // Fields are encoded by their bytes, so equal rows could have different keys.
    for index in table.all_indexes().filter(|index| index.unique || index.is_exclusion) {
        let types = index.columns.iter().map(|key| key.sql_type(table).id);
        let mut rows = types.filter(|ty| ty.catalog_type().is_some_and(TypeId::is_composite));
        if rows.any(|ty| has_loose_text(edit, ty)) {
            let text = format!(
                "index \"{}\" cannot compare fields of citext or of a nondeterministic collation",
                index.name
            );
            return Err(SqlError::unsupported(text).with_hint("Make the fields the keys of a unique index."));
        }
    }
    Ok(())
}

/// Rows are routed by the bytes of their fields.
fn check_partition_keys(edit: &Editor<'_>, table: &TableDescriptor) -> SqlResult<()> {
    let Some(by) = &table.partitioning else { return Ok(()) };
    let serves = if by.strategy() == Strategy::Range { Serves::Order } else { Serves::Equality };
    for ty in table.partition_key_types().into_iter().filter(|ty| ty.is_composite()) {
        if has_collated_fields(&edit.catalog, ty, serves)? {
            let text = "a partition key whose fields compare under a collation is not supported";
            return Err(SqlError::unsupported(text).with_hint("Partition by its fields."));
        }
    }
    Ok(())
}

/// Whether a type holds texts that can be equal although their bytes differ.
fn has_loose_text(edit: &Editor<'_>, ty: TypeId) -> bool {
    let is_loose = |column: &ColumnDescriptor| {
        CatalogView::collation(&edit.catalog, column.collation_id)
            .is_some_and(|rules| !rules.is_deterministic)
    };
    let mut types = nesting::within(edit, ty).into_iter();
    types.any(|inner| inner == TypeId::CITEXT || nesting::columns_of(edit, inner).iter().any(is_loose))
}

/// Gives the tables that use a composite type its new attributes.
///
/// # Errors
/// 0A000: their stored values or keys would have to change.
pub async fn refresh_users(edit: &mut Editor<'_>, ty: TypeId) -> SqlResult<()> {
    nesting::check_depth(edit, ty)?;
    let new = edit.copy_of_type(ty, edit.session.database_id);
    let users: Vec<_> =
        edit.snapshot().tables_using_enum(ty.0).map(|(id, table)| (id, table.clone())).collect();
    for (id, user) in users {
        let old =
            user.enums.iter().find(|used| used.type_id == ty.0).and_then(|used| used.definition.as_ref());
        let Some(old) = old else { continue };
        if !user.is_plain_view() {
            check_values(edit, ty, &old.columns, &user)?;
        }
        if new.as_ref().is_some_and(|new| !user.enums.contains(new)) {
            if !user.is_draft() {
                rewrite_must_rest(&user)?;
            }
            edit.put_table(id, edit.table_to_edit(id)?).await?;
            nesting::check_depth(edit, TypeKind::TableRow.type_id(id))?;
            check_keys(edit, &user)?;
        }
    }
    Ok(())
}

/// Checks that the values of a type which a table stores are still values of it.
fn check_values(
    edit: &Editor<'_>,
    ty: TypeId,
    old: &[ColumnDescriptor],
    user: &TableDescriptor,
) -> SqlResult<()> {
    let table = ty.table_id().and_then(|id| edit.snapshot().table(id));
    let new = match &table {
        Some(table) => {
            table.descriptor.columns.iter().filter(|c| !c.hidden && !c.is_leaving()).cloned().collect()
        }
        None => nesting::columns_of(edit, ty),
    };
    // Only a strict expression sees the collations of a table's row type, and an older copy of the type lacks them.
    let sees_collations =
        table.is_none() || user.stored_expressions().any(|sql| catalog::strict::is_strict(sql));
    let needs_rewrite = |column: &ColumnDescriptor| match old.iter().find(|old| old.id == column.id) {
        Some(old) => {
            old.sql_type() != column.sql_type() || sees_collations && old.collation_id != column.collation_id
        }
        None => {
            column.default_sql.as_deref().is_some_and(|sql| !is_null(sql)) || column.generated_sql.is_some()
        }
    };

    let name = shown(edit, ty);
    let indexed = key_types(user).find(|(_, key)| nesting::within(edit, *key).contains(&ty));
    if new.iter().any(needs_rewrite)
        && let Some(column) = user.columns.iter().find(|column| nesting::holds(edit, column, ty))
    {
        let (kind, used) = if table.is_some() { ("table", "its row type") } else { ("type", "it") };
        let text = format!(
            "cannot alter {kind} \"{name}\" because column \"{}.{}\" uses {used}",
            user.name, column.name
        );
        return Err(SqlError::unsupported(text));
    }

    let loses_field = old.iter().any(|old| new.iter().all(|column| column.id != old.id));
    let gains_field = new.iter().any(|column| old.iter().all(|old| old.id != column.id));
    if loses_field || gains_field {
        check_bounds(edit, ty, user)?;
        let reuses_name =
            new.iter().any(|column| old.iter().any(|old| old.name == column.name && old.id != column.id));
        // A field is named in the text of an expression, and the other fields do not affect it.
        let is_affected = |reader: &Scalar| reuses_name || !matches!(reader, Scalar::Field { .. });
        if let Some(index) = index_that_reads(edit, user, ty, is_affected) {
            let text = format!(
                "cannot change the fields of type {name}, because index \"{index}\" is computed from it"
            );
            return Err(SqlError::unsupported(text)
                .with_hint("Drop the index first, and create it again afterwards."));
        }
    }

    match indexed.filter(|_| loses_field || new.iter().any(needs_rewrite)) {
        Some((index, _)) => {
            let text = format!(
                "cannot drop or change a field of type {name}, because index \"{index}\" is ordered by it"
            );
            Err(SqlError::unsupported(text)
                .with_hint("Drop the index first, and create it again afterwards."))
        }
        None => Ok(()),
    }
}

/// Refuses other fields for a type whose values stand in the bounds of a table's partitions.
fn check_bounds(edit: &Editor<'_>, ty: TypeId, table: &TableDescriptor) -> SqlResult<()> {
    let mut keys = table.partition_key_types().into_iter();
    if table.members().is_empty() || !keys.any(|key| nesting::within(edit, key).contains(&ty)) {
        return Ok(());
    }
    let text = format!(
        "cannot change the fields of type {}, because table \"{}\" is partitioned by it",
        shown(edit, ty),
        table.name
    );
    Err(SqlError::unsupported(text)
        .with_hint("Detach the partitions first, and attach them again afterwards."))
}

/// The name of an index whose keys or predicate give a value that holds `ty` to an operation that `is_affected`.
fn index_that_reads<'t>(
    edit: &Editor<'_>,
    table: &'t TableDescriptor,
    ty: TypeId,
    is_affected: impl Fn(&Scalar) -> bool,
) -> Option<&'t str> {
    let holds = |operand: &Scalar| nesting::within(edit, operand.ty().id).contains(&ty);
    let mut reads = |node: &Scalar| is_affected(node) && node.children().into_iter().any(holds);
    for index in &table.indexes {
        // `check_expressions` refuses what does not bind.
        let Ok(bound) = BoundIndex::new(&edit.catalog, table, index) else { continue };
        if bound.keys.iter().chain(&bound.predicate).any(|expression| expression.any(&mut reads)) {
            return Some(index.name.as_str());
        }
    }
    None
}

/// Checks that all that is stored as text and may name a field of the type still binds.
fn check_expressions(edit: &Editor<'_>, ty: TypeId) -> SqlResult<()> {
    let refusal = |kind: &str, name: &str| {
        let text = format!("cannot alter type {} because other objects depend on it", shown(edit, ty));
        Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
            .with_detail(format!("An expression of {kind} {name} depends on its attributes."))
            .with_hint("Drop that first, and create it again afterwards."))
    };

    for (id, domain) in edit.snapshot().enum_descriptors(edit.session.database_id) {
        match TypeId(id).is_domain().then(|| check_type(&edit.catalog, TypeId(id))) {
            Some(Err(error)) if matches!(error.kind(), PlanErrorKind::UndefinedFunction(_)) => {
                return Err(error.into());
            }
            Some(Err(_)) => return refusal("domain", &domain.name),
            _ => {}
        }
    }
    for user in edit.snapshot().tables_using_enum(ty.0).filter_map(|(id, _)| edit.snapshot().table(id)) {
        for relation in views::views_of(edit, user.id).into_iter().chain([user]) {
            if !binds(edit, &relation) {
                return refusal(relation.descriptor.kind_name(), &relation.descriptor.name);
            }
        }
    }
    Ok(())
}

/// Whether something names a type that this transaction has made. Only what the transaction has written can.
fn is_used(edit: &Editor<'_>, ty: TypeId) -> bool {
    let mut types = edit.snapshot().enum_descriptors(edit.session.database_id);
    types.any(|(_, other)| other.definition.iter().flat_map(|own| own.named_types()).any(|named| named == ty))
        || edit.snapshot().is_used_by_loaded(ty.0)
}

fn binds(edit: &Editor<'_>, relation: &TableRef) -> bool {
    let table = &relation.descriptor;
    let has_indexes = table.indexes.iter().all(|index| BoundIndex::new(&edit.catalog, table, index).is_ok());
    has_indexes
        && table.kept_conditions().all(|query| check_query(query, &edit.catalog).is_ok())
        && if table.view.is_some() {
            view_holds(relation, &edit.catalog)
        } else {
            bound_insert(relation).is_ok()
        }
}
