//! The keys of indexes under collations. Such a key is an expression, whose sort keys the index holds.

use super::{Derived, Purpose, indeterminate, keyed_value, sort_key};
use crate::bind::Binder;
use crate::bind::index::{Place, bind_with};
use crate::bind::literals::takes_collation;
use crate::bind::same::same;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::parse_expr;
use crate::scalar::Scalar;
use crate::view::CatalogView;
use catalog::collation::SortKeys;
use catalog::index::IndexExpression;
use catalog::{ColumnDescriptor, IndexColumn, TableDescriptor, strict};
use datum::collation::{self, KEYS_VERSION, Order};
use datum::functions::superseded;
use datum::operator_class::OperatorClass;
use datum::{DatumError, Operator, TypeId};

/// What an index is for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Serves {
    Order,
    /// It holds sort keys only where equal values can differ in their bytes.
    Equality,
}

/// The collation of a key; `None`: its type has none.
///
/// # Errors
/// `IndeterminateCollation`; `DatatypeMismatch` for a COLLATE clause on such a type.
pub fn collation_of(
    view: &dyn CatalogView,
    table: &TableDescriptor,
    key: &IndexColumn,
) -> Result<Option<u32>> {
    let key = key.declared();
    let ty = key.sql_type(table).id;
    match (collation::of_type(ty), key.collation_id, &key.expression) {
        (None, 0, _) => Ok(None),
        (None, ..) => {
            Err(PlanErrorKind::DatatypeMismatch(format!("collations are not supported by type {ty}")).into())
        }
        (_, 0, None) => Ok(table.column(key.column_id).and_then(|column| column.collation_oid())),
        (_, 0, Some(expression)) => {
            let (binder, bound, _) = bind_with(
                Binder::keeping_calls(view)
                    .with_copies(expression.routines.as_deref())
                    .for_text(&expression.sql),
                table,
                |c| IndexExpression::alias(c.id),
                &parse_expr(&expression.sql)?,
                Place::Key,
            )?;
            match binder.derive(&bound, 0)? {
                Derived::Implicit(oid) | Derived::Explicit(oid) => Ok(Some(oid)),
                _ => Err(indeterminate("could not determine which collation to use for index expression")),
            }
        }
        (_, named, _) => Ok(Some(named)),
    }
}

/// Whether a key of an earlier release may have other values than a strict one would (`catalog::strict`).
pub(crate) fn ignores_collations(table: &TableDescriptor, key: &IndexExpression) -> bool {
    if strict::is_strict(&key.sql) {
        return false;
    }

    let has_collation = |column: &ColumnDescriptor| {
        column.collation_oid().is_some_and(|oid| oid != collation::DEFAULT)
            || column.sql_type().id.is_composite()
    };
    let bodies = key.routines.iter().flat_map(|copies| &copies.routines).map(|copy| &copy.routine.body);
    let mut texts = bodies.chain([&key.sql]);
    if texts.clone().any(|sql| superseded::may_be_called_by(sql)) {
        return true;
    }

    takes_collation(&key.sql)
        && (key.column_ids.iter().filter_map(|id| table.column(*id)).any(has_collation)
            || texts.any(|sql| sql.to_ascii_lowercase().contains("collate")))
}

/// The key as the index stores it, under the types and collations that the table's columns have now.
///
/// # Errors
/// As `collation_of`; `FeatureNotSupported` for a pattern class under a nondeterministic collation.
pub fn stored(
    view: &dyn CatalogView,
    table: &TableDescriptor,
    key: &IndexColumn,
    serves: Serves,
) -> Result<IndexColumn> {
    let key = key.declared();
    let Some(collation) = collation_of(view, table, &key)?.and_then(|oid| view.collation(oid)) else {
        return Ok(key);
    };
    if let Some(class) =
        OperatorClass::by_oid(key.operator_class).filter(|class| class.name.ends_with("_pattern_ops"))
    {
        if collation.is_deterministic {
            return Ok(key);
        }
        let text =
            format!("nondeterministic collations are not supported for operator class \"{}\"", class.name);
        return Err(PlanErrorKind::FeatureNotSupported(text).into());
    }

    let ty = key.sql_type(table).id;
    let order = Order::new(&collation, ty).filter(|order| serves == Serves::Order || !order.is_exact());
    let Some(order) = order else { return Ok(key) };
    let order = order.in_database(view.collation(collation::DEFAULT).as_ref());
    let of_column = || IndexExpression {
        sql: IndexExpression::alias(key.column_id),
        column_ids: vec![key.column_id],
        name: table.column(key.column_id).map(|column| column.name.clone()).unwrap_or_default(),
        ..Default::default()
    };
    let (order, version) = (order.0.to_string(), KEYS_VERSION.to_owned());
    let expression = IndexExpression {
        type_oid: if ty.element().is_some() { TypeId::BYTEA_ARRAY.0 } else { TypeId::BYTEA.0 },
        sort_keys: Some(Box::new(SortKeys {
            order,
            version,
            type_oid: ty.0,
            is_of_column: key.expression.is_none(),
        })),
        ..key.expression.clone().unwrap_or_else(of_column)
    };
    Ok(IndexColumn { column_id: 0, expression: Some(expression), ..key })
}

/// Whether the values of a composite type compare by the sort keys of some fields.
///
/// # Errors
/// The catalog lacks the type.
pub fn has_collated_fields(view: &dyn CatalogView, ty: TypeId, serves: Serves) -> Result<bool> {
    let purpose = if serves == Serves::Order { Purpose::Compare } else { Purpose::Equate };
    let mut binder = Binder { is_stored: true, ..Binder::new(view, Vec::new()) };
    binder.meet_attributes(ty);
    Ok(binder.key_of(&Scalar::null(ty), purpose, 0)?.is_some())
}

/// What an index holds for the value of a key's expression.
///
/// # Errors
/// `ObjectNotInPrerequisiteState`: its entries were made by another collator.
pub(in crate::bind) fn held(value: Scalar, expression: &IndexExpression) -> Result<Scalar> {
    let Some(keys) = &expression.sort_keys else { return Ok(value) };
    if keys.version != KEYS_VERSION {
        let text = format!(
            "an index has sort keys of version {}, but this release makes {KEYS_VERSION}",
            keys.version
        );
        return Err(PlanError::from(DatumError::ObjectNotInPrerequisiteState(text))
            .with_hint("Drop the index and create it again."));
    }
    Ok(sort_key(value, &Order(keys.order.as_str().into())))
}

/// What is compared for the value of a partition key, folded.
///
/// # Errors
/// `ObjectNotInPrerequisiteState`: another collator has placed the rows.
pub(crate) fn with_sort_keys(value: Scalar, keys: &SortKeys) -> Result<Scalar> {
    if keys.version != KEYS_VERSION {
        let text = format!(
            "a table is partitioned by sort keys of version {}, but this release makes {KEYS_VERSION}",
            keys.version
        );
        return Err(PlanError::from(DatumError::ObjectNotInPrerequisiteState(text))
            .with_hint("Copy the rows of its partitions into a new table."));
    }
    let mut key = sort_key(value, &Order(keys.order.as_str().into()));
    crate::rules::fold(&mut key);
    Ok(key)
}

/// The value whose sort key an expression is, or else the expression.
pub fn without_sort_keys(key: &Scalar) -> &Scalar {
    keyed_value(key).map_or(key, |(value, _)| value)
}

/// Restates a test of a value for equality or NULL as the same test of its sort key, so that an index of those can answer it.
pub(crate) fn restate(condition: &mut Scalar, key: &Scalar) {
    let Some((subject, order)) = keyed_value(key) else { return };
    let is_subject = |value: &Scalar| match value {
        Scalar::Relabel { arg, .. } => same(arg, subject),
        _ => same(value, subject),
    };
    let keyed = |value: &mut Scalar| {
        *value = if is_subject(value) { key.clone() } else { sort_key(value.clone(), &order) };
        crate::rules::fold(value);
    };

    let bytes = datum::operators::by_name("=").iter().copied().find(|equal| equal.right == TypeId::BYTEA);
    let Some(bytes) = bytes else { return };
    let is_equality =
        |operator: &Operator| operator.name == "=" && order.is_exact() && key.ty().id == TypeId::BYTEA;
    match condition {
        Scalar::IsNull { arg, .. } if is_subject(arg) => **arg = key.clone(),
        Scalar::Operator { operator, args, .. } if is_equality(operator) && args.iter().any(is_subject) => {
            *operator = bytes;
            args.iter_mut().for_each(keyed);
        }
        Scalar::InList { operator, arg, list, all: false } if is_equality(operator) && is_subject(arg) => {
            *operator = bytes;
            list.iter_mut().chain([&mut **arg]).for_each(keyed);
        }
        Scalar::Quantified { operator, arg, array, all: false }
            if is_equality(operator) && is_subject(arg) =>
        {
            *operator = bytes;
            [&mut **arg, &mut **array].into_iter().for_each(keyed);
        }
        _ => {}
    }
}
