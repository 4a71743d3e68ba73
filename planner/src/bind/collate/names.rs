//! What the name of a collation means, in a statement, in a view and in SQL text that is kept.

use super::{Derived, collate_clause, indeterminate, with_collate};
use crate::bind::{Binder, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Expr, Statement, StatementKind};
use crate::parse::collation::{Collate, rename_collations};
use crate::parse::ddl::ObjectName;
use crate::plan::Column;
use crate::scalar::Scalar;
use crate::view::CatalogView;
use datum::collation::{self, predefined};
use datum::{CastContext, Datum, SqlType, TypeId, TypeKind};

/// The OID of a collation. Without a schema the search path decides.
///
/// # Errors
/// `UndefinedObject`, `InvalidSchemaName`.
pub fn find_collation(view: &dyn CatalogView, name: &ObjectName) -> Result<u32> {
    let in_schema = |schema: &str| match schema {
        "pg_catalog" => predefined::by_name(&name.name)
            .map(|own| own.collation.oid)
            .filter(|oid| view.postgres_version().has_collation(*oid)),
        _ => view.collation_named(schema, &name.name),
    };
    let found = match &name.schema {
        Some(schema) if !view.schema_exists(schema) && schema != "pg_catalog" => {
            return error(PlanErrorKind::InvalidSchemaName(schema.clone()), name.at);
        }
        Some(schema) => {
            view.use_schema(schema)?;
            in_schema(schema)
        }
        None => {
            view.search_path().iter().find_map(|schema| in_schema(schema)).or_else(|| in_schema("pg_catalog"))
        }
    };

    found.ok_or_else(|| {
        let text = format!("collation \"{name}\" for encoding \"UTF8\" does not exist");
        PlanError::new(PlanErrorKind::UndefinedObject(text)).at(name.at)
    })
}

/// What `ColumnDescriptor::collation_id` is for each column of a table that is made from a query.
///
/// # Errors
/// `IndeterminateCollation`; those of the query.
pub fn column_collations(source: &Statement, types: &[SqlType], view: &dyn CatalogView) -> Result<Vec<u32>> {
    let StatementKind::Query(query) = &source.kind else {
        return Err(PlanError::internal("a table made from no query"));
    };
    let mut binder = Binder::new(view, types.iter().copied().map(Some).collect());
    binder.variables = source.variables.clone();
    binder.declared = crate::bind::steps::Declared::of(&source.kind);
    let columns = binder.query(query)?.columns;
    binder.stored_collations(&columns, "column")
}

fn not_collatable<T>(ty: TypeId, at: usize) -> Result<T> {
    error(PlanErrorKind::DatatypeMismatch(format!("collations are not supported by type {ty}")), at)
}

impl Binder<'_> {
    pub(in crate::bind) fn find_collation(&self, name: &ObjectName) -> Result<u32> {
        if let Some(oid) = self.views.collation_named(name) {
            return Ok(oid);
        }
        if let Some(oid) = collation::from_mark(&name.name) {
            return self.collation(oid).map(|found| found.oid);
        }

        // Kept text has marks for all others, whatever the search path is.
        let is_kept = (self.is_stored || self.views.is_inside()) && name.schema.is_none();
        let own = predefined::by_name(&name.name).filter(|_| is_kept).map(|own| own.collation.oid);
        let oid = own.map_or_else(|| find_collation(self.view, name), Ok)?;
        self.views.note_collation(name, oid);
        Ok(oid)
    }

    /// `expr COLLATE name`
    pub(in crate::bind) fn collate(&mut self, expr: &Expr, name: &[String], at: usize) -> Result<Scalar> {
        let value = self.expr(expr)?;
        let ty = value.ty().id;
        if collation::of_type(ty).is_none() && ty != TypeId::UNKNOWN {
            return not_collatable(ty, at);
        }

        let oid = self.find_collation(&Collate::name_of(name, at))?;
        self.collations.is_used = true;
        Ok(with_collate(value, oid))
    }

    /// Gives a literal or parameter under a COLLATE clause its type; `None`: the expression is something else.
    pub(in crate::bind) fn coerce_under_collate(
        &mut self,
        expr: &Scalar,
        to: SqlType,
        context: CastContext,
        at: usize,
    ) -> Option<Result<Scalar>> {
        let (value, oid) = collate_clause(expr)?;
        let keep = |value| if collation::of_type(to.id).is_some() { with_collate(value, oid) } else { value };
        Some(self.coerce(value.clone(), to, context, at).map(keep))
    }

    /// `COLLATION FOR (value)`
    pub(in crate::bind) fn name_of_collation(&self, value: &Scalar, at: usize) -> Result<Scalar> {
        let oid = match self.derive(value, at)? {
            Derived::Implicit(oid) | Derived::Explicit(oid) => oid,
            Derived::None if value.ty().id != TypeId::UNKNOWN => return not_collatable(value.ty().id, 0),
            Derived::None | Derived::Conflict(..) => return Ok(Scalar::null(TypeId::TEXT)),
        };
        let name = self.view.collation_name(oid).unwrap_or_else(|| collation::written(oid));
        Ok(Scalar::constant(Datum::text(name), TypeId::TEXT))
    }

    /// Finds the collation that a definition names. `ty`: of its column, if that is known here.
    pub(in crate::bind) fn resolve_collate(&self, clause: &mut Collate, ty: Option<SqlType>) -> Result<()> {
        let Some(name) = &clause.name else {
            if clause.id == 0 {
                clause.id = ty.and_then(|ty| self.collation_of_domain(ty)).unwrap_or(0);
            }
            return Ok(());
        };
        let oid = self.find_collation(name)?;
        clause.id = match ty.map(|ty| (ty.id, collation::of_type(ty.id))) {
            Some((ty, None)) => return not_collatable(ty, name.at),
            Some((_, Some(of_type)))
                if of_type == oid && ty.and_then(|ty| self.collation_of_domain(ty)).is_none() =>
            {
                0
            }
            _ => oid,
        };
        Ok(())
    }

    /// The collation that a domain gives to its values, or to the elements of an array of it.
    pub(in crate::bind) fn collation_of_domain(&self, ty: SqlType) -> Option<u32> {
        let domain = ty.domain.catalog_type().filter(|_| collation::of_type(ty.id).is_some())?;
        Some(self.view.enums().domain(domain).ok()?.collation_id).filter(|oid| *oid != 0)
    }

    /// The collation of a field whose attribute declares one.
    pub(super) fn collation_of_attribute(&self, value: &Scalar) -> Option<u32> {
        let Scalar::Field { arg, index, .. } = value else { return None };
        let ty = Some(arg.ty().id).filter(|ty| self.has_attribute_collations(*ty))?;
        self.composite(ty).ok()?.collation(*index)
    }

    pub(super) fn has_collated_attribute(&self, ty: TypeId) -> bool {
        self.has_attribute_collations(ty)
            && self.composite(ty).is_ok_and(|row| row.collations.iter().any(|oid| *oid != 0))
    }

    /// Before 0.11 the row type of a table lacked the collations of its columns.
    fn has_attribute_collations(&self, ty: TypeId) -> bool {
        ty.kind() == Some(TypeKind::Composite)
            || ty.kind() == Some(TypeKind::TableRow) && self.obeys_collations()
    }

    /// Notes that the statement reads fields of a value of this type.
    pub(in crate::bind) fn meet_attributes(&mut self, ty: TypeId) {
        self.collations.is_used |= self.has_collated_attribute(ty);
    }

    /// Notes that the statement has a value of this type.
    pub(in crate::bind) fn meet_domain(&mut self, ty: SqlType) {
        self.collations.is_used |= self.collation_of_domain(ty).is_some();
    }

    /// The text to keep for an expression that a statement has written.
    pub(in crate::bind) fn mark_collations(&self, sql: &str) -> Result<String> {
        rename_collations(sql, |name| self.find_collation(name).map(collation::written))
    }

    /// `Plan::column_collations`.
    pub(crate) fn result_collations(&self, columns: &[Column]) -> Vec<u32> {
        if !self.collations.is_used {
            return Vec::new();
        }
        let own =
            |column: &Column| self.stored_collations(std::slice::from_ref(column), "column").ok()?.pop();
        columns.iter().map(|column| own(column).unwrap_or(0)).collect()
    }

    /// See `column_collations`. `what`: what an error calls a column.
    pub(in crate::bind) fn stored_collations(&self, columns: &[Column], what: &str) -> Result<Vec<u32>> {
        let stored = |column: &Column| match self.derive(&Scalar::column(column.id, column.ty), 0)? {
            Derived::Conflict(..) if what == "column" => Err(indeterminate(&format!(
                "no collation was derived for column \"{}\" with collatable type {}",
                column.name, column.ty.id
            ))),
            Derived::Conflict(..) => Err(indeterminate(&format!(
                "could not determine which collation to use for {what} \"{}\"",
                column.name
            ))),
            Derived::Implicit(oid) | Derived::Explicit(oid)
                if Some(oid) != collation::of_type(column.ty.id) =>
            {
                Ok(oid)
            }
            _ => Ok(0),
        };
        columns.iter().map(stored).collect()
    }
}
