//! CREATE TYPE ... AS RANGE. It makes two types, which are dropped together: the range type and its multirange type.

use super::{schema_for, shown};
use crate::ddl::enums;
use crate::editor::Editor;
use catalog::descriptor::TypeDefinition;
use catalog::{ColumnDescriptor, DescriptorKind, EnumDescriptor, Feature};
use datum::operator_class::OperatorClass;
use datum::range_types::{RANGE_IDS_END, SUBTYPES};
use datum::text_format::NAME_BYTES_MAX;
use datum::{SqlType, TypeId, collation};
use planner::CatalogView;
use planner::parse::ddl::ObjectName;
use planner::parse::range_type::CreateRange;
use tables::error::{SqlError, SqlResult, SqlState};

/// The functions of PostgreSQL that can be a `subtype_diff`, with their OIDs and the type of their arguments. Only its GiST calls one.
const DISTANCES: [(&str, u32, TypeId); 7] = [
    ("float8mi", 219, TypeId::FLOAT8),
    ("int4range_subdiff", 3922, TypeId::INT4),
    ("int8range_subdiff", 3923, TypeId::INT8),
    ("numrange_subdiff", 3924, TypeId::NUMERIC),
    ("daterange_subdiff", 3925, TypeId::DATE),
    ("tsrange_subdiff", 3929, TypeId::TIMESTAMP),
    ("tstzrange_subdiff", 3930, TypeId::TIMESTAMPTZ),
];

pub async fn create(edit: &mut Editor<'_>, statement: &CreateRange) -> SqlResult<()> {
    edit.snapshot().cluster_version.require(Feature::RangeTypes)?;
    let subtype = statement.bound.ty.id;
    check_subtype(edit, statement.bound.ty)?;
    let collation_id = check_order(edit, statement)?;
    let distance_function =
        statement.distance_function.as_ref().map_or(Ok(0), |name| distance(name, subtype))?;

    let kind = edit.new_range_type(subtype).await?.ok_or_else(|| {
        let text = format!(
            "a range type needs an object id below {RANGE_IDS_END}, and the cluster has used all of them"
        );
        SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text).with_hint("Use a built-in range type.")
    })?;
    let declared = subtype.plain().in_domain(statement.bound.ty.domain);
    let bound = ColumnDescriptor { collation_id, ..ColumnDescriptor::of_type(1, "bound", declared) };
    let definition = TypeDefinition { columns: vec![bound], distance_function, ..Default::default() };
    let schema_id = schema_for(edit, &statement.name).await?;
    put(edit, kind.range, schema_id, &statement.name.name, definition).await?;

    let (schema_id, name) = match &statement.multirange {
        Some(name) => (schema_for(edit, name).await?, name.name.clone()),
        None => (schema_id, multirange_name(&statement.name.name)),
    };
    let member = ColumnDescriptor::of_type(1, "member", kind.range.plain());
    put(
        edit,
        kind.multirange,
        schema_id,
        &name,
        TypeDefinition { columns: vec![member], ..Default::default() },
    )
    .await
}

async fn put(
    edit: &mut Editor<'_>,
    id: TypeId,
    schema_id: u32,
    name: &str,
    definition: TypeDefinition,
) -> SqlResult<()> {
    let (database_id, owner) = (edit.session.database_id, edit.session.role_id);
    enums::check_free(edit, database_id, schema_id, name)?;
    let (name, definition) = (name.to_owned(), Some(definition));
    let ty = EnumDescriptor { name, database_id, schema_id, owner, definition, ..Default::default() };
    edit.put(id.0, DescriptorKind::Enum(ty)).await
}

/// As PostgreSQL derives it.
fn multirange_name(range: &str) -> String {
    const SUFFIX: &str = "_multirange";
    let cut = |name: &str, bytes: usize| name[..name.floor_char_boundary(bytes)].to_owned();
    match range.contains("range") {
        true => cut(&range.replacen("range", "multirange", 1), NAME_BYTES_MAX),
        false => cut(range, NAME_BYTES_MAX - SUFFIX.len()) + SUFFIX,
    }
}

fn check_subtype(edit: &Editor<'_>, subtype: SqlType) -> SqlResult<()> {
    let (ty, name) = (subtype.id, shown(edit, subtype.declared().id));
    if matches!(ty.category(), 'P' | 'X') && ty.info().is_some() {
        return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, format!("range subtype cannot be {name}")));
    }
    if !ty.has_order() {
        let text = format!("data type {name} has no default operator class for access method \"btree\"");
        return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text));
    }
    if !SUBTYPES.contains(&ty) {
        let known: Vec<String> = SUBTYPES.iter().map(TypeId::to_string).collect();
        return Err(SqlError::unsupported(format!("a range type over {name} is not supported"))
            .with_hint(format!("The subtype can be {}.", known.join(", "))));
    }
    if subtype.domain.0 == 0 {
        return Ok(());
    }

    // Bounds are read by the number of the range type, which has no room for a modifier.
    if subtype.typmod >= 0 {
        let text = format!("a range type over {name}, whose base type has a modifier, is not supported");
        return Err(SqlError::unsupported(text));
    }
    Ok(edit.snapshot().cluster_version.require(Feature::RangesOverDomains)?)
}

/// Bounds compare by the default class of their type, and texts by their bytes. Returns the collation that the statement names, or 0.
fn check_order(edit: &Editor<'_>, statement: &CreateRange) -> SqlResult<u32> {
    let (subtype, named) = (statement.bound.ty.id, statement.bound.collate.id);
    if let Some(name) = &statement.operator_class
        && OperatorClass::default_for(subtype).is_none_or(|class| class.name != name.name)
    {
        return Err(SqlError::unsupported(format!(
            "a range type with operator class \"{name}\" is not supported"
        ))
        .with_hint("Leave subtype_opclass out."));
    }

    let Some(oid) = collation::of_type(subtype).map(|default| if named == 0 { default } else { named })
    else {
        return Ok(0);
    };
    let is_by_bytes = edit.catalog.collation(oid).is_some_and(|own| own.locale.is_empty());
    if !is_by_bytes || collation::predefined::by_oid(oid).is_none() {
        return Err(SqlError::unsupported("a range type with this collation is not supported")
            .with_hint("Say collation = \"C\"."));
    }
    Ok(named)
}

fn distance(name: &ObjectName, subtype: TypeId) -> SqlResult<u32> {
    let is_built_in = name.schema.as_deref().is_none_or(|schema| schema == "pg_catalog");
    let found =
        DISTANCES.into_iter().find(|(known, _, of)| is_built_in && *known == name.name && *of == subtype);
    found.map(|(_, oid, _)| oid).ok_or_else(|| {
        SqlError::new(
            SqlState::UNDEFINED_FUNCTION,
            format!("function {name}({subtype}, {subtype}) does not exist"),
        )
    })
}

/// Refuses a DROP TYPE that names a multirange type without its range type.
///
/// # Errors
/// 2BP01.
pub fn refuse_lone_multiranges(edit: &Editor<'_>, ids: &[u32]) -> SqlResult<()> {
    let mut kinds = ids.iter().filter_map(|id| TypeId(*id).range_type());
    let Some(kind) = kinds.find(|kind| !ids.contains(&kind.range.0)) else { return Ok(()) };
    let (range, multirange) = (shown(edit, kind.range), shown(edit, kind.multirange));
    let text = format!("cannot drop type {multirange} because type {range} requires it");
    Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
        .with_hint(format!("You can drop type {range} instead.")))
}

/// Types that are to be dropped, and the other halves of the range types among them.
pub fn with_partners(edit: &mut Editor<'_>, ids: &[u32]) -> Vec<u32> {
    let mut all = ids.to_vec();
    for kind in ids.iter().filter_map(|id| TypeId(*id).range_type()) {
        for partner in [kind.multirange.0, kind.range.0] {
            if !all.contains(&partner) && edit.snapshot().loaded(partner).is_some() {
                edit.cascade_to(partner);
                all.push(partner);
            }
        }
    }
    all
}
