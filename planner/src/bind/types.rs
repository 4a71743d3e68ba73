//! Types of the catalog: their names in expressions and schema statements, and the functions over them.

use super::generated::NamedColumn;
use super::scope::REGION_TYPE;
use super::{Binder, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Expr, ExprKind, TypeName};
use crate::parse::ddl::{AlterTable, ColumnDef, CreateIndex, Ddl, IndexKey, TableConstraint};
use crate::parse::statistics_object::StatisticsStatement;
use crate::parse::types;
use crate::parse::view::ViewStatement;
use crate::scalar::Scalar;
use catalog::ColumnDescriptor;
use datum::{Datum, DatumError, Function, SqlType, TypeId};

impl Binder<'_> {
    /// # Errors
    /// `UndefinedObject`, `InvalidSchemaName`; others of `parse::types::resolve_type`.
    pub(super) fn resolve_type(&self, name: &TypeName) -> Result<SqlType> {
        let ty = self.named_type(name)?;
        self.load_row_type(ty.id);
        match ty.id.catalog_type().is_some_and(TypeId::is_domain) {
            true => self.view.enums().sql_type(ty.id).map_err(|e| PlanError::from(e).at(name.at)),
            false => Ok(ty),
        }
    }

    fn named_type(&self, name: &TypeName) -> Result<SqlType> {
        if let Some(id) = self.views.type_named(name) {
            return Ok(id.plain());
        }
        let undefined = match types::resolve_type(name) {
            Err(e) if matches!(e.kind(), PlanErrorKind::UndefinedObject(_)) => e,
            known => return known,
        };
        self.use_schema(name.schema.as_deref(), name.at)?;
        if let Some(ty) = self.extension_type(name)? {
            return Ok(ty);
        }
        let Some(id) = self.view.type_named(name.schema.as_deref(), &name.name) else {
            return match &name.schema {
                Some(s) if !self.view.schema_exists(s) => {
                    error(PlanErrorKind::InvalidSchemaName(s.clone()), name.at)
                }
                _ => Err(match datum::extensions::type_named(&name.name) {
                    Some((extension, _)) => undefined.with_hint(self.extension_hint(extension)),
                    None => undefined,
                }),
            };
        };
        if !name.modifiers.is_empty() {
            let what = format!("type modifier is not allowed for type \"{}\"", name.name);
            return error(PlanErrorKind::SyntaxError(what), name.at);
        }
        self.views.note_type(name, id);
        match name.array {
            true => id.array().map(TypeId::plain).ok_or(undefined),
            false => Ok(id.plain()),
        }
    }

    /// Finds the types that the parser left to the catalog. Expressions that will be kept as text get marks for them.
    pub(super) fn resolve_ddl(&self, d: &mut Ddl) -> Result<()> {
        match d {
            Ddl::Type(statement) => self.resolve_type_statement(statement),
            Ddl::CreateTable(t) => {
                self.take_attributes(t)?;
                t.columns.iter_mut().try_for_each(|c| self.resolve_column(c))?;
                let options = t.partitioning.of.iter_mut().flat_map(|of| &mut of.options);
                options.flat_map(|c| &mut c.default_sql).try_for_each(|sql| self.mark_types(sql))?;
                for (column, _) in t.partitioning.by.iter_mut().flat_map(|by| &mut by.keys) {
                    self.resolve_collate(&mut column.collate, None)?;
                    if let IndexKey::Expression(written) = &mut column.key {
                        self.mark_types(&mut written.sql)?;
                    }
                }
                t.constraints.iter_mut().try_for_each(|c| self.mark_constraint(c))
            }
            Ddl::View(ViewStatement::Alter { as_table, .. }) => self.resolve_ddl(as_table),
            Ddl::AlterTable { actions, .. } => {
                actions.iter_mut().try_for_each(|action| self.resolve_action(action))
            }
            Ddl::CreateIndex(index) => self.mark_index(index),
            Ddl::Publication(statement) => {
                let mut filters = statement.tables_mut().iter_mut().flat_map(|table| &mut table.filter);
                filters.try_for_each(|filter| self.mark_types(&mut filter.sql))
            }
            Ddl::Statistics(StatisticsStatement::Create(create)) => {
                create.keys.iter_mut().try_for_each(|key| match key {
                    IndexKey::Expression(written) => self.mark_types(&mut written.sql),
                    IndexKey::Column(_) => Ok(()),
                })
            }
            _ => Ok(()),
        }
    }

    pub(super) fn resolve_action(&self, action: &mut AlterTable) -> Result<()> {
        match action {
            AlterTable::AddColumn { column, constraints, .. } => {
                self.resolve_column(column)?;
                constraints.iter_mut().try_for_each(|c| self.mark_constraint(c))
            }
            AlterTable::AlterColumnType { ty, type_name, collate, using_sql, .. } => {
                if let Some(name) = type_name {
                    *ty = self.resolve_type(name)?;
                }
                self.resolve_collate(collate, Some(*ty))?;
                using_sql.iter_mut().try_for_each(|sql| self.mark_types(sql))
            }
            AlterTable::SetDefault { sql, .. } => self.mark_types(sql),
            AlterTable::SetExpression { generation, .. } => self.mark_types(&mut generation.sql),
            AlterTable::AddConstraint(c) => self.mark_constraint(c),
            _ => Ok(()),
        }
    }

    pub(super) fn resolve_column(&self, c: &mut ColumnDef) -> Result<()> {
        if let Some(name) = &c.type_name {
            c.ty = self.resolve_type(name)?;
        }
        self.resolve_collate(&mut c.collate, Some(c.ty))?;
        let generated = c.generated.as_mut().map(|g| &mut g.sql);
        c.default_sql.iter_mut().chain(generated).try_for_each(|sql| self.mark_types(sql))?;
        if let Some(g) =
            c.generated.as_mut().filter(|g| self.is_region(c.ty) && !self.casts_to(&g.expr, c.ty))
        {
            g.sql = format!("({})::{}", g.sql, c.ty);
        }
        if let Some(sql) = c.default_sql.as_mut().filter(|_| self.is_region(c.ty))
            && crate::parse::parse_expr(sql).is_ok_and(|expr| matches!(expr.kind, ExprKind::Call(_)))
        {
            *sql = format!("{sql}::{}", c.ty);
        }
        Ok(())
    }
    fn casts_to(&self, expr: &Expr, to: SqlType) -> bool {
        matches!(&expr.kind, ExprKind::Cast { ty, .. } if self.resolve_type(ty).is_ok_and(|ty| ty.id == to.id))
    }
    /// Whether a type is that of the database's regions. What a generated column of it computes is cast to it: `CASE WHEN ... THEN
    /// 'eu-west' ...` is text by PostgreSQL's rules, and in CockroachDB the way to say where a row lives.
    pub(super) fn is_region(&self, ty: SqlType) -> bool {
        // `pg_catalog` finds the type under any search path, such as the empty one of pg_dump.
        let is_in = |schema| self.view.enum_named(schema, REGION_TYPE) == Some(ty.id);
        ty.id.is_enum() && (is_in(None) || is_in(Some("pg_catalog")))
    }
    fn mark_index(&self, index: &mut CreateIndex) -> Result<()> {
        index.columns.iter_mut().try_for_each(|column| self.resolve_collate(&mut column.collate, None))?;
        let keys = index.columns.iter_mut().filter_map(|column| match &mut column.key {
            IndexKey::Expression(written) => Some(written),
            IndexKey::Column(_) => None,
        });
        keys.chain(&mut index.predicate).try_for_each(|written| self.mark_types(&mut written.sql))
    }
    pub(super) fn mark_constraint(&self, c: &mut TableConstraint) -> Result<()> {
        match c {
            TableConstraint::Check { sql, .. } => self.mark_types(sql),
            TableConstraint::Exclude { index, .. } => self.mark_index(index),
            _ => Ok(()),
        }
    }
    /// In text that is kept, a type of the catalog is named by its mark: the text outlives a new name and another search path.
    /// A sequence gets its schema, for the same reason.
    fn mark_types(&self, sql: &mut String) -> Result<()> {
        let mut allowed = Ok(());
        *sql = crate::parse::stored::rename_relations(sql, |name| {
            self.view.qualify_sequence(name).unwrap_or_else(|error| {
                allowed = Err(error);
                None
            })
        });
        allowed?;
        *sql = self.mark_collations(&self.without_extension_schemas(sql)?)?;

        *sql = types::rename_calls(sql, &|name| self.constructed_type(name).map(|ty| ty.to_string()))?;
        *sql = types::rename_types(sql, &|name| {
            let plain = TypeName { array: false, ..name.clone() };
            let ty = self.named_type(&plain).ok()?.id;
            (ty.0 >= datum::types::FIRST_CATALOG_TYPE || ty.is_of_extension()).then(|| ty.to_string())
        })?;
        Ok(())
    }

    /// SET DEFAULT: the expression must give a value for the column.
    pub(super) fn check_new_default(
        &mut self,
        columns: &[NamedColumn],
        column: &str,
        sql: &str,
    ) -> Result<()> {
        // The router says what is wrong with the name.
        let Some(NamedColumn { ty, .. }) = columns.iter().rfind(|c| c.name == column) else { return Ok(()) };
        let default_sql = Some(sql.to_owned());
        let new = ColumnDescriptor {
            name: column.to_owned(),
            type_oid: ty.id.0,
            typmod: ty.typmod,
            domain_oid: ty.domain.0,
            default_sql,
            ..Default::default()
        };
        match self.default_value(&new) {
            Ok(_) => Ok(()),
            Err(mut e) => {
                e.0.position = None;
                Err(e)
            }
        }
    }

    /// `enum_first(NULL::t)` is of the type, not of the value: NULL stands for the first value, as the second argument of
    /// `enum_range` for the last one.
    pub(super) fn enum_call(
        &self,
        function: &'static Function,
        mut args: Vec<Scalar>,
        ty: SqlType,
    ) -> Result<Scalar> {
        let enums = self.view.enums();
        let of = args.first().map_or(TypeId::UNKNOWN, |a| a.ty().id);
        let members = enums.get(of)?.members();
        let (Some(first), Some(last)) = (members.first(), members.last()) else {
            if ty.id.element().is_some() {
                return Ok(Scalar::constant(Datum::array(of, vec![]), ty));
            }
            let what = format!("enum {of} contains no values");
            return Err(PlanError::from(DatumError::ObjectNotInPrerequisiteState(what)));
        };
        for (arg, end) in args.iter_mut().zip([first, last]) {
            let given = std::mem::replace(arg, Scalar::null(of));
            let end = Scalar::constant(Datum::Enum(end.clone()), of);
            *arg = Scalar::Coalesce { args: vec![given, end], ty: of.plain() };
        }
        Ok(Scalar::Call { function, args, spread: false, ty })
    }
}
