//! Domains in expressions. A value has the base type of its domain, and gets checked wherever it is cast or assigned to that.

use super::Binder;
use super::deparse::{Style, deparse};
use super::generated::NamedColumn;
use crate::checked::Rules;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::rules::number_scalar;
use crate::scalar::Scalar;
use crate::view::CatalogView;
use catalog::ColumnDescriptor;
use datum::range_types::RangeType;
use datum::{CastContext, SqlType, TypeId};
use std::collections::HashMap;
use std::sync::Arc;

/// What the constraints of a domain call its value.
pub const VALUE: &str = "value";
/// How many types may lie within one another: as base type, as attribute, or named by a constraint.
pub const TYPE_DEPTH_MAX: usize = 24;

/// The rules that a statement has bound, by declared type. `None`: the type has none.
#[derive(Default)]
pub(super) struct BoundRules {
    known: HashMap<TypeId, Option<Arc<Rules>>>,
    depth: usize,
}

/// Binds all constraints that the values of a type must meet.
///
/// # Errors
/// One does not bind, or names the type itself.
pub fn check_type(view: &dyn CatalogView, ty: TypeId) -> Result<()> {
    Binder::new(view, Vec::new()).rules_of(view.enums().sql_type(ty)?).map(drop)
}

/// Finds the type that a text such as `varchar(5)[]` names.
///
/// # Errors
/// The text is no type name, or there is no such type.
pub fn type_named(view: &dyn CatalogView, text: &str) -> Result<SqlType> {
    Binder::new(view, Vec::new()).resolve_type(&crate::parse::parse_type_name(text)?)
}

/// Over a row that holds only a value of the base type of `ty`: that value, checked.
///
/// # Errors
/// As `check_type`.
pub fn checked_value(view: &dyn CatalogView, ty: SqlType) -> Result<Scalar> {
    Binder::new(view, Vec::new()).checked(Scalar::column(0, ty.base()), ty)
}

/// A condition of a domain as PostgreSQL prints it; `None` if it is to be shown as written.
pub fn shown_domain_check(view: &dyn CatalogView, base: SqlType, sql: &str, style: Style) -> Option<String> {
    let bound = Binder::keeping_calls(view).domain_check(base, &catalog::strict::without_marks(sql)).ok()?;
    deparse(&bound, &[VALUE.to_uppercase()], style)
}

/// The text of the value that a column gets if none is given: its own default, or that of its domain. A NULL is spelled out for a
/// domain, which may refuse it.
///
/// # Errors
/// The domain is gone.
pub fn default_sql(view: &dyn CatalogView, ty: SqlType, own: Option<&String>) -> Result<Option<String>> {
    if own.is_some() || !ty.domain.is_domain() {
        return Ok(own.cloned());
    }
    Ok(Some(view.enums().domain(ty.domain)?.default_sql.clone().unwrap_or_else(|| "NULL".to_owned())))
}

/// Whether its values, or their elements, have fields or bounds, which may belong to a domain.
fn has_parts(ty: SqlType) -> bool {
    ty.id.catalog_type().is_some_and(|own| own.is_composite() || own.range_type().is_some())
}

impl Binder<'_> {
    /// Gives an expression a type. `at`: where to point in errors.
    ///
    /// # Errors
    /// As `coerce_base`.
    pub fn coerce(&mut self, expr: Scalar, to: SqlType, context: CastContext, at: usize) -> Result<Scalar> {
        self.meet_domain(to);
        self.meet_domain(expr.ty());
        let from = expr.ty();
        if from.id.is_composite() && to.id == TypeId::RECORD {
            return Ok(expr);
        }
        if to.domain.0 == 0 && !has_parts(to) {
            let value = self.coerce_base(expr, to, context, at)?;
            let leaves_domain = context == CastContext::Explicit && value.ty().domain.0 != 0;
            return Ok(if leaves_domain { value.relabeled(to) } else { value });
        }
        if from == to && matches!(expr, Scalar::Checked { .. } | Scalar::Column { .. }) {
            return Ok(expr);
        }

        // Text is read by the types that the catalog has at hand.
        self.load_row_type(to.id);
        let parameter = if let Scalar::Param { index, .. } = expr { Some(index) } else { None };
        let value = match from.id == TypeId::RECORD && to.id.is_composite() {
            true => self.cast_row(expr, to.id, context, at)?,
            false if self.is_typed_by(from.id, to.id) => self.cast_typed_row(expr, to.id)?,
            false => self.coerce_base(expr, to.base(), context, at)?,
        };
        if let Some(index) = parameter.filter(|_| from.id == TypeId::UNKNOWN && self.strings.is_none()) {
            self.parameters[index] = Some(SqlType { typmod: -1, ..to });
        }

        let has_checked_fields = from.id == to.id || from.id == TypeId::RECORD;
        if to.domain.0 == 0 && has_checked_fields { Ok(value.relabeled(to)) } else { self.checked(value, to) }
    }

    /// A value of the base type of `ty` that nobody has checked yet, as one of `ty`.
    pub(super) fn checked(&mut self, value: Scalar, ty: SqlType) -> Result<Scalar> {
        Ok(match self.rules_of(ty)? {
            Some(rules) => Scalar::Checked { arg: Box::new(value), rules, ty },
            None => value.relabeled(ty),
        })
    }

    /// The first type below a domain that is none itself. Of an array it still tells the domain of the elements.
    pub(super) fn below_domains(&self, mut ty: SqlType) -> Result<SqlType> {
        while ty.domain.is_domain() {
            ty = self.view.enums().domain(ty.domain)?.base;
        }
        Ok(ty)
    }

    /// Gives a nested array that an operation has made the domain of its operands, without which no client could name its type.
    pub(super) fn in_domain_of_operands(&mut self, value: Scalar) -> Result<Scalar> {
        let id = value.ty().id;
        if !id.is_nested_array() {
            return Ok(value);
        }
        let ty = super::resolve::named_among(id, value.children().into_iter().map(Scalar::ty));
        self.checked(value, ty)
    }

    /// The default of a column that a statement does not give, if it has one or its domain does.
    pub(super) fn default_of(&self, column: &ColumnDescriptor) -> Result<Option<String>> {
        if column.generated_sql.is_some() || !column.is_public() {
            return Ok(column.default_sql.clone());
        }
        default_sql(self.view, column.sql_type(), column.default_sql.as_ref())
    }

    fn rules_of(&mut self, ty: SqlType) -> Result<Option<Arc<Rules>>> {
        if ty.domain.0 == 0 && !has_parts(ty) {
            return Ok(None);
        }
        let declared = ty.declared().id;
        if let Some(known) = self.rules.known.get(&declared) {
            return Ok(known.clone());
        }
        // An array adds a level here, but no type.
        if self.rules.depth > 2 * TYPE_DEPTH_MAX {
            let what =
                format!("type {ty} contains itself, or more than {TYPE_DEPTH_MAX} levels of other types");
            return Err(PlanError::new(PlanErrorKind::StatementTooComplex(what)));
        }

        self.rules.depth += 1;
        let rules = match (ty.element(), ty.id.range_type()) {
            _ if ty.domain.is_domain() => self.rules_of_domain(ty.domain),
            (Some(element), _) => self.rules_of(element).map(|rules| rules.map(Rules::Elements)),
            (None, Some(kind)) => self.rules_of_bounds(kind),
            (None, None) => self.rules_of_fields(ty.id),
        };
        self.rules.depth -= 1;

        let rules = rules?.map(Arc::new);
        self.rules.known.insert(declared, rules.clone());
        Ok(rules)
    }

    fn rules_of_domain(&mut self, id: TypeId) -> Result<Option<Rules>> {
        let domain = self.view.enums().domain(id)?;
        let below = self.rules_of(domain.base)?;
        let (parts, not_null, mut checks) = match below.as_deref() {
            Some(Rules::Domain { parts, not_null, checks, .. }) => (parts.clone(), *not_null, checks.clone()),
            _ => (below.clone(), false, Vec::new()),
        };
        for (name, sql) in &domain.checks {
            checks.push((name.clone(), self.domain_check(domain.base, sql)?));
        }

        let not_null = not_null || domain.not_null;
        let has_rules = not_null || parts.is_some() || !checks.is_empty();
        Ok(has_rules.then_some(Rules::Domain { id, parts, not_null, checks }))
    }

    fn rules_of_bounds(&mut self, kind: RangeType) -> Result<Option<Rules>> {
        let subtype = self.view.enums().subtype(kind)?;
        Ok(self.rules_of(subtype)?.map(Rules::Bounds))
    }

    fn rules_of_fields(&mut self, id: TypeId) -> Result<Option<Rules>> {
        let mut fields = Vec::new();
        for (at, ty) in self.composite(id)?.types.iter().enumerate() {
            fields.extend(self.rules_of(*ty)?.map(|rules| (at, rules)));
        }
        Ok((!fields.is_empty()).then_some(Rules::Fields(fields)))
    }

    /// Binds a condition over a row that holds only the value. It sees no name of the statement, nor of a view.
    fn domain_check(&mut self, base: SqlType, sql: &str) -> Result<Scalar> {
        let (rules, lowering) = (std::mem::take(&mut self.rules), self.lowering.for_domain());
        let mut binder = Binder { rules, lowering, ..Binder::new(self.view, Vec::new()) };
        // As in PostgreSQL, the value has the collation of the base type.
        let collation_id = self.collation_of_domain(base).unwrap_or(0);
        let value =
            NamedColumn { collation_id, ..NamedColumn::from(&ColumnDescriptor::of_type(1, VALUE, base)) };
        let (scope, ids) = binder.definition_scope("", &[value]);
        binder.scopes.push(scope);
        let bound = binder.stored_sql(sql, "check constraints");
        self.rules = binder.rules;
        self.access.extend(binder.access);
        binder.versions.into_iter().for_each(|(id, version)| self.uses(id, version));

        let without_position = |mut error: PlanError| {
            error.0.position = None;
            error
        };
        let mut condition = self.coerce_bool(bound.map_err(without_position)?, "CHECK", 0)?;
        number_scalar(&mut condition, &ids)?;
        Ok(condition)
    }
}
