//! The keys of GIN, GiST and SP-GiST indexes, and the operators of exclusion constraints.

use crate::editor::Editor;
use catalog::exclusion::Comparison;
use catalog::index::Method;
use catalog::{Feature, IndexColumn, TableDescriptor};
use datum::operator_class::OperatorClass;
use datum::operator_class::gist::is_inverting;
use planner::bind::resolve::operator_of_type;
use planner::parse::ast::OperatorName;
use tables::error::{SqlError, SqlResult, SqlState};

/// Operators that commute, and that no operator class has.
const COMMUTATIVE_ARITHMETIC: [&str; 5] = ["+", "*", "&", "|", "#"];

/// Sees that the class of a new key exists in this database, and forgets it if it is the default one.
///
/// # Errors
/// 42704; 0A000 during an upgrade.
pub fn settle_class(
    edit: &Editor<'_>,
    table: &TableDescriptor,
    key: &mut IndexColumn,
    method: Method,
) -> SqlResult<()> {
    let Some(class) = key.listed_class(table, method) else { return Ok(()) };
    if method != Method::Gin {
        edit.snapshot().cluster_version.require(Feature::RangeTypes)?;
    }
    require_extension(edit, table, key, method)?;

    if is_inverting(class.oid) {
        key.operator_class = class.oid;
    } else if class.is_default && class.is_native_to(key.sql_type(table).id) {
        key.operator_class = 0;
    }
    Ok(())
}

/// Gives a key that has the default class of its old type the default class of its new one. The index must be rebuilt.
///
/// # Errors
/// As `settle_class`.
pub fn follow_type(
    edit: &Editor<'_>,
    table: &TableDescriptor,
    key: &mut IndexColumn,
    method: Method,
) -> SqlResult<()> {
    let is_default = OperatorClass::by_oid(key.operator_class).is_some_and(|class| class.is_default);
    if is_default && is_inverting(key.operator_class) {
        key.operator_class = 0;
    }
    settle_class(edit, table, key, method)
}

/// # Errors
/// 42704: the class of a key is of an extension that the database lacks.
pub fn require_extension(
    edit: &Editor<'_>,
    table: &TableDescriptor,
    key: &IndexColumn,
    method: Method,
) -> SqlResult<()> {
    let Some(class) = key.listed_class(table, method) else { return Ok(()) };
    let Some(extension) = class.extension().filter(|name| edit.catalog.extension(name).is_none()) else {
        return Ok(());
    };
    let text = match key.operator_class {
        0 => format!("data type {} has no default operator class", key.sql_type(table).id),
        _ => format!("operator class \"{}\" does not exist", class.name),
    };
    Err(SqlError::new(SqlState::UNDEFINED_OBJECT, format!("{text} for access method \"{}\"", method.name()))
        .with_hint(format!("Run CREATE EXTENSION {extension} first.")))
}

/// # Errors
/// 0A000 in a database of PostgreSQL 15.
pub fn allow_partitioned_exclusion(edit: &Editor<'_>) -> SqlResult<()> {
    if edit.catalog.postgres_version().is_18() {
        return Ok(());
    }
    Err(SqlError::unsupported("exclusion constraints are not supported on partitioned tables"))
}

/// What a key of an exclusion constraint stores of its operator.
///
/// # Errors
/// 42883: the key's type has no such operator; 42809: it does not commute, or the key's class lacks it.
pub fn comparison(
    table: &TableDescriptor,
    key: &IndexColumn,
    method: Method,
    name: &OperatorName,
) -> SqlResult<Comparison> {
    let ty = key.declared().sql_type(table).id;
    let is_built_in = name.schema.as_deref().is_none_or(|schema| schema == "pg_catalog");
    let Some(operator) = operator_of_type(&name.name, ty).filter(|_| is_built_in) else {
        let text = format!("operator does not exist: {ty} {name} {ty}");
        return Err(SqlError::new(SqlState::UNDEFINED_FUNCTION, text));
    };

    let refuse = |what: &str, detail: &str| {
        let text = format!("operator {0}({1},{1}) is {what}", operator.name, operator.right);
        SqlError::new(SqlState::WRONG_OBJECT_TYPE, text).with_detail(detail)
    };
    let known = Comparison::ALL.into_iter().find(|known| known.operator() == operator.name);
    if known.is_none() && !COMMUTATIVE_ARITHMETIC.contains(&operator.name) {
        return Err(refuse(
            "not commutative",
            "Only commutative operators can be used in exclusion constraints.",
        ));
    }

    let (family, members) = match key.tree_class(table, method) {
        Some(class) => (class.tree_family(), class.exclusion_operators()),
        None => (OperatorClass::default_for(ty).map_or("", OperatorClass::family_name), &["="][..]),
    };
    known.filter(|_| members.contains(&operator.name)).ok_or_else(|| {
        refuse(
            &format!("not a member of operator family \"{family}\""),
            "The exclusion operator must be related to the index operator class for the constraint.",
        )
    })
}

/// Checks the operator of a stored key against the type that the key has now.
///
/// # Errors
/// As `comparison`.
pub fn check_comparison(table: &TableDescriptor, key: &IndexColumn, method: Method) -> SqlResult<()> {
    match key.comparison() {
        Comparison::Equal => Ok(()),
        other => comparison(table, key, method, &OperatorName::plain(other.operator())).map(drop),
    }
}
