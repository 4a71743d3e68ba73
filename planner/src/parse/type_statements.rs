//! CREATE, ALTER and DROP DOMAIN, composite types, and typed tables. They share their clauses with tables.

use super::ast::TypeName;
use super::ddl::{AlterTable, ColumnDef, CreateTable, Ddl, ObjectName, TableConstraint};
use super::parser::Parser;
use super::types::resolve_or_defer;
use crate::error::{PlanError, PlanErrorKind, Result};
use catalog::rights::Dependents;
use datum::SqlType;

#[derive(Clone, Debug, PartialEq)]
pub enum TypeStatement {
    CreateRange(Box<super::range_type::CreateRange>),
    CreateDomain {
        name: ObjectName,
        /// The base type, with the default and NOT NULL.
        value: Box<ColumnDef>,
        checks: Vec<TableConstraint>,
    },
    /// The action is that of a table whose one column is the value.
    AlterDomain {
        name: ObjectName,
        action: Box<AlterTable>,
    },
    DropDomain {
        names: Vec<ObjectName>,
        if_exists: bool,
        cascade: bool,
    },
    CreateComposite {
        name: ObjectName,
        attributes: Vec<ColumnDef>,
    },
    /// Each action on an attribute is that on a column, and says whether it reaches typed tables.
    AlterComposite {
        name: ObjectName,
        actions: Vec<(AlterTable, Dependents)>,
    },
    /// ALTER TABLE ... OF, or without a type NOT OF.
    SetTableType {
        table: ObjectName,
        if_exists: bool,
        ty: Option<ObjectName>,
    },
}

impl ColumnDef {
    /// A column without options.
    pub fn plain(name: &str, ty: SqlType) -> ColumnDef {
        ColumnDef {
            name: name.to_owned(),
            ty,
            type_name: None,
            collate: Default::default(),
            not_null: false,
            default_sql: None,
            serial: false,
            identity: None,
            generated: None,
            hidden: false,
            at: 0,
        }
    }
}

fn syntax_error<T>(what: impl Into<String>) -> Result<T> {
    Err(PlanError::new(PlanErrorKind::SyntaxError(what.into())))
}

fn only_check(constraint: &TableConstraint) -> Result<()> {
    let kind = match constraint {
        TableConstraint::Check { not_enforced: true, .. } => {
            let what = "the constraints of a domain are always enforced".to_owned();
            return Err(PlanError::new(PlanErrorKind::InvalidObjectDefinition(what)));
        }
        TableConstraint::Check { .. } => return Ok(()),
        TableConstraint::NotNull(_) => "column",
        TableConstraint::PrimaryKey { .. } | TableConstraint::UsingIndex { primary: true, .. } => {
            "primary key"
        }
        TableConstraint::Unique { .. } | TableConstraint::UsingIndex { .. } => "unique",
        TableConstraint::Exclude { .. } => "exclusion",
        TableConstraint::ForeignKey(_) => "foreign key",
    };
    syntax_error(format!("{kind} constraints not possible for domains"))
}

impl Parser<'_> {
    /// What follows CREATE DOMAIN.
    pub(super) fn create_domain(&mut self) -> Result<Ddl> {
        let name = self.object_name()?;
        self.eat("as");
        let base = self.type_name()?;
        if let (ty, None) = resolve_or_defer(base.clone())?
            && matches!(ty.id.category(), 'P' | 'X')
        {
            let what = format!("\"{}\" is not a valid base type for a domain", base.name);
            return Err(PlanError::new(PlanErrorKind::DatatypeMismatch(what)));
        }

        let (value, checks) = self.without_serial(name.name.clone(), base)?;
        if value.identity.is_some() || value.generated.is_some() || value.hidden {
            return syntax_error("a domain takes only a default, NULL, NOT NULL and CHECK constraints");
        }
        checks.iter().filter(|own| !matches!(own, TableConstraint::NotNull(_))).try_for_each(only_check)?;
        Ok(Ddl::Type(TypeStatement::CreateDomain { name, value: Box::new(value), checks }))
    }

    /// As `column_options`. Only the column of a table can be `serial`.
    fn without_serial(&mut self, name: String, ty: TypeName) -> Result<(ColumnDef, Vec<TableConstraint>)> {
        let (column, constraints) = self.column_options("", name, ty.clone(), ty.at)?;
        if column.serial {
            let what = format!("type \"{}\" does not exist", ty.name);
            return Err(PlanError::new(PlanErrorKind::UndefinedObject(what)).at(ty.at));
        }
        Ok((column, constraints))
    }

    /// What follows ALTER DOMAIN.
    pub(super) fn alter_domain(&mut self) -> Result<Ddl> {
        let name = self.object_name()?;
        let column = String::new();
        let action = if self.eat_all(&["set", "default"]) {
            let start = self.start();
            self.expr()?;
            AlterTable::SetDefault { column, sql: self.text_since(start) }
        } else if self.eat_all(&["drop", "default"]) {
            AlterTable::DropDefault { column }
        } else if self.are(&["add", "constraint"]) && self.is_at(3, "not") {
            self.expect_all(&["add", "constraint"])?;
            let name = Some(self.name()?);
            self.expect_all(&["not", "null"])?;
            let def = super::ddl::NotNullDef { name, column, not_valid: false, not_inherited: false };
            AlterTable::AddConstraint(TableConstraint::NotNull(def))
        } else if self.eat_all(&["set", "not", "null"]) || self.eat_all(&["add", "not", "null"]) {
            AlterTable::SetNotNull { column }
        } else if self.eat_all(&["drop", "not", "null"]) {
            AlterTable::DropNotNull { column }
        } else if self.eat("add") {
            let Some(constraint) = self.table_constraint()? else { return self.unexpected() };
            only_check(&constraint)?;
            AlterTable::AddConstraint(constraint)
        } else if self.eat_all(&["drop", "constraint"]) {
            let if_exists = self.eat_if_exists();
            AlterTable::DropConstraint { if_exists, name: self.name()?, cascade: self.cascade() }
        } else if self.eat_all(&["validate", "constraint"]) {
            AlterTable::ValidateConstraint { name: self.name()? }
        } else if self.eat_all(&["rename", "constraint"]) {
            let from = self.name()?;
            self.expect("to")?;
            AlterTable::RenameConstraint { from, to: self.name()? }
        } else if self.eat_all(&["rename", "to"]) {
            AlterTable::RenameTable { to: self.name()? }
        } else if self.eat_all(&["set", "schema"]) {
            AlterTable::SetSchema { to: self.name()? }
        } else {
            self.expect_all(&["owner", "to"])?;
            AlterTable::Owner { to: self.role()? }
        };
        Ok(Ddl::Type(TypeStatement::AlterDomain { name, action: Box::new(action) }))
    }

    /// What follows DROP DOMAIN.
    pub(super) fn drop_domain(&mut self) -> Result<Ddl> {
        let if_exists = self.eat_if_exists();
        Ok(Ddl::Type(TypeStatement::DropDomain {
            names: self.object_names()?,
            if_exists,
            cascade: self.cascade(),
        }))
    }

    /// What follows CREATE TYPE name AS, if that is a list of attributes.
    pub(super) fn create_composite(&mut self, name: ObjectName) -> Result<Ddl> {
        self.expect_punct('(')?;
        let attributes = if self.is_punct(')') { Vec::new() } else { self.comma_list(Self::attribute)? };
        self.expect_punct(')')?;
        Ok(Ddl::Type(TypeStatement::CreateComposite { name, attributes }))
    }

    fn attribute(&mut self) -> Result<ColumnDef> {
        let (name, ty) = (self.name()?, self.type_name()?);
        let options = self.pos;
        let (column, constraints) = self.without_serial(name, ty)?;
        let has_value = column.default_sql.is_some() || column.generated.is_some();
        if has_value || column.not_null || column.hidden || !constraints.is_empty() {
            return Err(self.unexpected_at(options));
        }
        Ok(column)
    }

    /// What follows ALTER TYPE name, if that concerns attributes.
    pub(super) fn alter_composite(&mut self, name: ObjectName) -> Result<Ddl> {
        let actions = if self.eat_all(&["rename", "attribute"]) {
            let from = self.name()?;
            self.expect("to")?;
            vec![(AlterTable::RenameColumn { from, to: self.name()? }, Dependents::of(self.cascade()))]
        } else {
            self.comma_list(|p| Ok((p.attribute_action()?, Dependents::of(p.cascade()))))?
        };
        Ok(Ddl::Type(TypeStatement::AlterComposite { name, actions }))
    }

    fn attribute_action(&mut self) -> Result<AlterTable> {
        if self.eat_all(&["add", "attribute"]) {
            return Ok(AlterTable::AddColumn {
                column: self.attribute()?,
                if_not_exists: false,
                constraints: Vec::new(),
            });
        }
        if self.eat_all(&["drop", "attribute"]) {
            return Ok(AlterTable::DropColumn {
                if_exists: self.eat_if_exists(),
                name: self.name()?,
                cascade: true,
            });
        }

        self.expect_all(&["alter", "attribute"])?;
        let (name, start) = (self.name()?, self.pos);
        let action = self.alter_column(name)?;
        match &action {
            AlterTable::AlterColumnType { using_sql: None, .. } => Ok(action),
            _ => Err(self.unexpected_at(start)),
        }
    }

    /// An element in the list of CREATE TABLE ... OF that is no constraint: `name [WITH OPTIONS] options`.
    pub(super) fn typed_column(&mut self, table: &mut CreateTable) -> Result<()> {
        let (at, name) = (self.at(), self.name()?);
        self.eat_all(&["with", "options"]);
        // The binder puts in the attribute's type.
        let ty = TypeName {
            schema: None,
            name: "text".into(),
            modifiers: vec![],
            interval_fields: None,
            array: false,
            at,
        };
        let (column, constraints) = self.column_options(&table.name.name, name, ty, at)?;
        if column.identity.is_some() || column.generated.is_some() {
            let kind = if column.identity.is_some() { "identity" } else { "generated" };
            let what = format!("{kind} columns are not supported on typed tables");
            return Err(PlanError::new(PlanErrorKind::FeatureNotSupported(what)));
        }
        table.columns.push(column);
        table.constraints.extend(constraints);
        Ok(())
    }

    /// What follows the name in ALTER TABLE, if that is OF or NOT OF.
    pub(super) fn set_table_type(&mut self, table: ObjectName, if_exists: bool) -> Result<Ddl> {
        let ty = if self.eat_all(&["not", "of"]) {
            None
        } else {
            Some(self.expect("of").and_then(|()| self.object_name())?)
        };
        if self.is_punct(',') {
            return Err(
                PlanError::not_supported("OF or NOT OF beside other actions of ALTER TABLE").at(self.at())
            );
        }
        Ok(Ddl::Type(TypeStatement::SetTableType { table, if_exists, ty }))
    }
}
