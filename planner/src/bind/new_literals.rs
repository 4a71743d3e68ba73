//! Finds the texts that a schema statement brings, and settles their literals (`literals`) before the statement runs.
//!
//! The keys of indexes, partitions and statistics objects are settled by `index::define`, and queries when they are described.

use super::Binder;
use super::literals::{Settler, Site};
use crate::error::Result;
use crate::parse::ddl::{AlterTable, ColumnDef, CreateTable, Ddl, ObjectName, TableConstraint};
use crate::parse::type_statements::TypeStatement;
use crate::parse::view::ViewStatement;
use crate::view::Relation;
use catalog::ColumnDescriptor;
use datum::SqlType;
use std::borrow::Cow;

/// What the constraints of a domain call its value.
const VALUE: &str = "value";

fn column(name: &str, ty: SqlType) -> ColumnDescriptor {
    ColumnDescriptor::of_type(0, name, ty)
}

impl Settler<'_> {
    /// The statement with the literals of its defaults, generated columns, checks and conversions settled.
    ///
    /// # Errors
    /// As `settle`.
    pub fn statement<'d>(&mut self, ddl: &'d Ddl) -> Result<Cow<'d, Ddl>> {
        let has_texts = matches!(
            ddl,
            Ddl::CreateTable(_)
                | Ddl::AlterTable { .. }
                | Ddl::Type(_)
                | Ddl::View(ViewStatement::Alter { .. })
        );
        if !has_texts {
            return Ok(Cow::Borrowed(ddl));
        }
        let mut ddl = ddl.clone();
        self.texts_of(&mut ddl)?;
        Ok(Cow::Owned(ddl))
    }

    fn texts_of(&mut self, ddl: &mut Ddl) -> Result<()> {
        match ddl {
            Ddl::CreateTable(create) => self.new_table(create),
            Ddl::AlterTable { name, actions, .. } => {
                let columns = self.columns_of(name);
                self.actions(&name.name, &columns, actions)
            }
            Ddl::View(ViewStatement::Alter { as_table, .. }) => self.texts_of(as_table),
            Ddl::Type(TypeStatement::CreateDomain { value, checks, .. }) => {
                self.new_column("", &[], value)?;
                self.checks("", &[column(VALUE, value.ty)], checks)
            }
            Ddl::Type(TypeStatement::AlterDomain { name, action }) => {
                let found = self.view.enum_named(name.schema.as_deref(), &name.name);
                // The schema change says what is wrong with the name.
                let Some(id) = found.filter(|ty| ty.is_domain()) else { return Ok(()) };
                let value = column(VALUE, self.view.enums().domain(id)?.base);
                match &mut **action {
                    AlterTable::SetDefault { sql, .. } => self.settle_new(sql, Site::Default(&value)),
                    other => self.actions("", &[value], std::slice::from_mut(other)),
                }
            }
            _ => Ok(()),
        }
    }

    fn columns_of(&self, name: &ObjectName) -> Vec<ColumnDescriptor> {
        match self.view.relation(name.schema.as_deref(), &name.name) {
            Some(Relation::Table(table) | Relation::View(table)) => {
                table.descriptor.columns.iter().filter(|column| !column.is_leaving()).cloned().collect()
            }
            _ => Vec::new(),
        }
    }

    fn new_table(&mut self, create: &mut CreateTable) -> Result<()> {
        let binder = Binder::new(self.view, Vec::new());
        let copied = create.likes.iter().flat_map(|like| binder.columns_like(like));
        let mut columns: Vec<ColumnDescriptor> =
            create.columns.iter().map(|own| column(&own.name, own.ty)).collect();
        columns.extend(copied.map(|copy| column(&copy.name, copy.ty)));
        let mut inherited = super::partitions::inherited_columns(self.view, create);
        inherited.retain(|above| columns.iter().all(|own| own.name != above.name));
        columns.extend(inherited.iter().map(|above| column(&above.name, above.sql_type())));

        for def in &mut create.columns {
            self.new_column(&create.name.name, &columns, def)?;
        }
        for option in create.partitioning.of.iter_mut().flat_map(|of| &mut of.options) {
            let inherited = columns.iter().find(|column| column.name == option.name);
            if let Some((sql, column)) = option.default_sql.as_mut().zip(inherited) {
                self.settle_new(sql, Site::Default(column))?;
            }
        }
        self.checks(&create.name.name, &columns, &mut create.constraints)
    }

    fn new_column(&mut self, table: &str, columns: &[ColumnDescriptor], def: &mut ColumnDef) -> Result<()> {
        if let Some(sql) = &mut def.default_sql {
            self.settle_new(sql, Site::Default(&column(&def.name, def.ty)))?;
        }
        match &mut def.generated {
            Some(generation) => {
                self.settle_new(&mut generation.sql, Site::Row { table, columns, ty: Some(def.ty) })
            }
            None => Ok(()),
        }
    }

    fn checks(
        &mut self,
        table: &str,
        columns: &[ColumnDescriptor],
        constraints: &mut [TableConstraint],
    ) -> Result<()> {
        for constraint in constraints {
            if let TableConstraint::Check { sql, .. } = constraint {
                self.settle_new(sql, Site::Row { table, columns, ty: None })?;
            }
        }
        Ok(())
    }

    /// USING reads the columns as they were `before`. All else sees the new types and columns of the whole statement.
    fn actions(
        &mut self,
        table: &str,
        before: &[ColumnDescriptor],
        actions: &mut [AlterTable],
    ) -> Result<()> {
        let mut columns = before.to_vec();
        for action in actions.iter() {
            let new = match action {
                AlterTable::AlterColumnType { name, ty, .. } => column(name, *ty),
                AlterTable::AddColumn { column: def, .. } => column(&def.name, def.ty),
                _ => continue,
            };
            columns.retain(|old| old.name != new.name);
            columns.push(new);
        }

        for action in actions {
            match action {
                AlterTable::AddColumn { column, constraints, .. } => {
                    self.new_column(table, &columns, column)?;
                    self.checks(table, &columns, constraints)?;
                }
                AlterTable::AddConstraint(constraint) => {
                    self.checks(table, &columns, std::slice::from_mut(constraint))?
                }
                AlterTable::SetDefault { column, sql } => {
                    if let Some(column) = columns.iter().find(|own| own.name == *column) {
                        self.settle_new(sql, Site::Default(column))?;
                    }
                }
                AlterTable::SetExpression { column, generation } => {
                    let ty = columns.iter().find(|own| own.name == *column).map(ColumnDescriptor::sql_type);
                    self.settle_new(&mut generation.sql, Site::Row { table, columns: &columns, ty })?;
                }
                AlterTable::AlterColumnType { ty, using_sql: Some(sql), .. } => {
                    self.settle_new(sql, Site::Row { table, columns: before, ty: Some(*ty) })?;
                }
                _ => {}
            }
        }
        Ok(())
    }
}
