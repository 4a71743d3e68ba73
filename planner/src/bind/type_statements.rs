//! Finds the types that statements about domains, composite types and typed tables name, and checks their expressions.

use super::domains::VALUE;
use super::generated::NamedColumn;
use super::{Binder, error};
use crate::error::{PlanErrorKind, Result};
use crate::parse::ddl::{AlterTable, ColumnDef, CreateTable};
use crate::parse::type_statements::TypeStatement;
use catalog::ColumnDescriptor;
use datum::{SqlType, TypeId, TypeKind};

fn value_of(base: SqlType) -> [NamedColumn; 1] {
    [NamedColumn::from(&ColumnDescriptor::of_type(1, VALUE, base))]
}

impl Binder<'_> {
    pub(super) fn resolve_type_statement(&self, statement: &mut TypeStatement) -> Result<()> {
        match statement {
            TypeStatement::CreateDomain { value, checks, .. } => {
                self.resolve_column(value)?;
                checks.iter_mut().try_for_each(|check| self.mark_constraint(check))
            }
            TypeStatement::CreateRange(create) => self.resolve_column(&mut create.bound),
            TypeStatement::AlterDomain { action, .. } => self.resolve_action(action),
            TypeStatement::CreateComposite { attributes, .. } => {
                attributes.iter_mut().try_for_each(|attribute| self.resolve_column(attribute))
            }
            TypeStatement::AlterComposite { actions, .. } => {
                actions.iter_mut().try_for_each(|(action, _)| self.resolve_action(action))
            }
            TypeStatement::DropDomain { .. } | TypeStatement::SetTableType { .. } => Ok(()),
        }
    }

    pub(super) fn check_type_statement(&mut self, statement: &TypeStatement) -> Result<()> {
        let (name, action) = match statement {
            TypeStatement::CreateDomain { value, checks, .. } => {
                self.check_column("", &[], value)?;
                return self.check_constraints("", &value_of(value.ty), checks);
            }
            TypeStatement::AlterDomain { name, action } => (name, &**action),
            _ => return Ok(()),
        };
        // The schema change says what is wrong with the name.
        let found = self.view.enum_named(name.schema.as_deref(), &name.name).filter(|ty| ty.is_domain());
        let Some(id) = found else { return Ok(()) };

        let base = self.view.enums().domain(id)?.base;
        match action {
            AlterTable::AddConstraint(check) => {
                self.check_constraints("", &value_of(base), std::slice::from_ref(check))
            }
            AlterTable::SetDefault { sql, .. } => {
                let value =
                    ColumnDef { default_sql: Some(sql.clone()), ..ColumnDef::plain(&name.name, base) };
                self.check_column("", &[], &value)
            }
            _ => Ok(()),
        }
    }

    /// CREATE TABLE ... OF: makes columns of the type's attributes, with the options that the statement gives them.
    pub(super) fn take_attributes(&self, table: &mut CreateTable) -> Result<()> {
        let Some(name) = &table.of_type else { return Ok(()) };
        self.use_schema(name.schema.as_deref(), name.at)?;
        let Some(id) = self.view.type_named(name.schema.as_deref(), &name.name) else {
            return error(PlanErrorKind::UndefinedObject(format!("type \"{name}\" does not exist")), name.at);
        };
        if id.kind() != Some(TypeKind::Composite) {
            return error(PlanErrorKind::WrongObjectType(format!("type {id} is not a composite type")), 0);
        }

        let row_type = self.composite(id)?;
        let mut columns: Vec<ColumnDef> =
            row_type.names.iter().map(|name| ColumnDef::plain(name, TypeId::UNKNOWN.plain())).collect();
        for options in std::mem::take(&mut table.columns) {
            let Some(at) = row_type.position(&options.name) else {
                return error(
                    PlanErrorKind::UndefinedColumn(format!("column \"{}\" does not exist", options.name)),
                    0,
                );
            };
            if columns[at].ty.id != TypeId::UNKNOWN {
                let what = format!("column \"{}\" specified more than once", options.name);
                return error(PlanErrorKind::DuplicateColumn(what), 0);
            }
            columns[at] = options;
        }
        for (index, column) in columns.iter_mut().enumerate() {
            column.ty = row_type.types[index];
            self.resolve_collate(&mut column.collate, Some(column.ty))?;
            column.collate.id = row_type.collation(index).unwrap_or(column.collate.id);
        }
        table.columns = columns;
        Ok(())
    }
}
