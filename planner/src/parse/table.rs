//! What a table is made of: CREATE TABLE, its columns and its constraints.

use super::ast::*;
use super::ddl::*;
use super::layout::{KeyLayout, TableLayout};
use super::lexer::Tok;
use super::parser::Parser;
use super::storage::Parameters;
use super::stored::{column_names, rename_columns};
use super::types::resolve_or_defer;
use crate::error::{PlanError, PlanErrorKind, Result};
use catalog::foreign_key::Timing;
use datum::TypeId;

pub(super) fn temporary_elsewhere() -> PlanError {
    PlanErrorKind::InvalidTableDefinition("cannot create temporary relation in non-temporary schema".into())
        .into()
}

impl ObjectName {
    /// The name of a relation that CREATE TEMPORARY makes.
    pub(super) fn into_temporary(mut self) -> Result<ObjectName> {
        if *self.schema.get_or_insert_with(|| TEMPORARY_SCHEMA.into()) != TEMPORARY_SCHEMA {
            return Err(temporary_elsewhere().at(self.at));
        }
        Ok(self)
    }
}

/// What CREATE says before TABLE.
#[derive(Clone, Copy)]
pub(super) enum Persistence {
    Unsaid,
    Temporary,
    Unlogged,
}

impl Parser<'_> {
    pub(super) fn create_table(&mut self, persistence: Persistence) -> Result<Ddl> {
        let if_not_exists = self.eat_if_not_exists();
        let name = self.object_name()?;
        let name = match persistence {
            Persistence::Temporary => name.into_temporary()?,
            Persistence::Unsaid | Persistence::Unlogged => name,
        };
        if ["using", "with", "without", "on", "tablespace", "as"].into_iter().any(|word| self.is(word)) {
            return self.create_table_as(name, if_not_exists, persistence, vec![]);
        }
        let of_type = if self.eat("of") { Some(self.object_name()?) } else { None };
        let is_partition = of_type.is_none() && self.eat_all(&["partition", "of"]);
        let has_list = !is_partition && (of_type.is_none() || self.is_punct('('));
        if has_list {
            self.expect_punct('(')?;
        }
        // `CREATE TABLE t (a, b) AS`: names only
        let may_be_names = has_list && of_type.is_none();
        if may_be_names && self.is_name() && matches!(self.peek_at(1), Tok::Punct(',' | ')')) {
            let column_names = self.name_list()?;
            self.expect_punct(')')?;
            return self.create_table_as(name, if_not_exists, persistence, column_names);
        }
        let mut table = CreateTable {
            name,
            if_not_exists,
            is_unlogged: matches!(persistence, Persistence::Unlogged),
            columns: vec![],
            likes: vec![],
            inherits: vec![],
            of_type,
            constraints: vec![],
            storage_parameters: vec![],
            on_commit: OnCommit::PreserveRows,
            locality: None,
            residency: None,
            shard_by: None,
            layout: TableLayout::default(),
            partitioning: Default::default(),
        };
        if is_partition {
            self.partition_of(&mut table)?;
        } else if has_list && !self.is_punct(')') {
            loop {
                match self.table_constraint()? {
                    Some(constraint) => table.constraints.push(constraint),
                    None if table.of_type.is_some() => self.typed_column(&mut table)?,
                    None if self.eat("like") => table.likes.push(self.like_clause(table.columns.len())?),
                    None => {
                        let (column, constraints) = self.column_def(&table.name.name)?;
                        table.columns.push(column);
                        table.constraints.extend(constraints);
                    }
                }
                if !self.eat_punct(',') {
                    break;
                }
            }
        }
        if has_list {
            self.expect_punct(')')?;
        }
        if !is_partition {
            self.trailing_primary_key(&mut table)?;
        }
        super::redundant_keys::merge(&mut table.constraints);
        if !is_partition && table.of_type.is_none() && self.eat("inherits") {
            self.expect_punct('(')?;
            table.inherits.push(self.object_name()?);
            while self.eat_punct(',') {
                table.inherits.push(self.object_name()?);
            }
            self.expect_punct(')')?;
        }
        table.partitioning.by = self.partition_by()?;
        (table.storage_parameters, table.on_commit) = self.storage_clauses(&table.name)?;
        loop {
            if table.shard_by.is_none() && self.eat_all(&["shard", "by"]) {
                table.shard_by = Some(self.policy_call()?);
            } else if table.locality.is_none() && self.eat("locality") {
                table.locality = Some(self.locality()?);
            } else if table.residency.is_none() && self.eat("residency") {
                table.residency = Some(self.residency_call()?);
            } else if !self.table_layout(&mut table.layout)? {
                break;
            }
        }
        if self.is("as") {
            return self.unexpected();
        }
        Ok(Ddl::CreateTable(table))
    }

    /// USING, WITH, ON COMMIT and TABLESPACE of a new table.
    fn storage_clauses(&mut self, name: &ObjectName) -> Result<(Parameters, OnCommit)> {
        if self.is("using") && !self.eat_all(&["using", "heap"]) {
            return Err(PlanError::not_supported("CREATE TABLE ... USING").at(self.at()));
        }
        let parameters = self.storage_parameters()?;
        if self.is("with") {
            return Err(self.unexpected_at(self.pos + 1));
        }
        self.eat_all(&["without", "oids"]);

        let on_commit = self.on_commit(name)?;
        if self.eat("tablespace") {
            self.tablespace()?;
        }
        Ok((parameters, on_commit))
    }

    fn on_commit(&mut self, name: &ObjectName) -> Result<OnCommit> {
        let at = self.at();
        if !self.eat_all(&["on", "commit"]) {
            return Ok(OnCommit::PreserveRows);
        }
        if name.schema.as_deref() != Some(TEMPORARY_SCHEMA) {
            let what = "ON COMMIT can only be used on temporary tables".to_string();
            return Err(PlanError::new(PlanErrorKind::InvalidTableDefinition(what)).at(at));
        }

        if self.eat("drop") {
            Ok(OnCommit::Drop)
        } else if self.eat_all(&["delete", "rows"]) {
            Ok(OnCommit::DeleteRows)
        } else {
            self.expect_all(&["preserve", "rows"])?;
            Ok(OnCommit::PreserveRows)
        }
    }

    fn create_table_as(
        &mut self,
        name: ObjectName,
        if_not_exists: bool,
        persistence: Persistence,
        column_names: Vec<String>,
    ) -> Result<Ddl> {
        let (storage_parameters, on_commit) = self.storage_clauses(&name)?;
        self.expect("as")?;

        let is_execute = self.is("execute");
        let query = self.inner_statement()?;
        query.refuse_as_of("CREATE TABLE AS")?;
        if !is_execute && !matches!(query.kind, StatementKind::Query(_)) {
            return self.unexpected();
        }
        let with_data = !self.eat_all(&["with", "no", "data"]);
        if with_data {
            self.eat_all(&["with", "data"]);
        }
        let query = Box::new(query);
        Ok(Ddl::CreateTableAs(CreateTableAs {
            name,
            if_not_exists,
            is_unlogged: matches!(persistence, Persistence::Unlogged),
            column_names,
            storage_parameters,
            on_commit,
            query,
            with_data,
        }))
    }
    pub(super) fn table_constraint(&mut self) -> Result<Option<TableConstraint>> {
        let named = self.is("constraint");
        let starts = ["primary", "unique", "check", "foreign", "exclude"];
        if !named
            && !self.are(&["not", "null"])
            && !(self.is_any(&starts)
                && (!self.is("exclude") || self.is_at(1, "using") || *self.peek_at(1) == Tok::Punct('(')))
        {
            return Ok(None);
        }
        let name = if self.eat("constraint") { Some(self.name()?) } else { None };
        self.constraint_body(name).map(Some)
    }
    fn constraint_body(&mut self, name: Option<String>) -> Result<TableConstraint> {
        let constraint = if self.eat_all(&["primary", "key"]) || self.is("unique") {
            let primary = !self.eat("unique");
            let timing = Timing::NotDeferrable;
            let nulls_not_distinct = !primary && self.nulls_not_distinct();
            if !nulls_not_distinct && self.eat_all(&["using", "index"]) {
                TableConstraint::UsingIndex { name, primary, index: self.name()?, timing }
            } else {
                let mut layout = KeyLayout::default();
                let columns = self.constraint_columns(&mut layout)?;
                let include = if self.eat("include") { self.paren_names()? } else { vec![] };
                self.key_parameters(&mut layout)?;
                if self.eat_all(&["using", "index", "tablespace"]) {
                    self.tablespace()?;
                }
                if primary {
                    TableConstraint::PrimaryKey { name, columns, layout, include, timing }
                } else {
                    TableConstraint::Unique { name, columns, layout, include, nulls_not_distinct, timing }
                }
            }
        } else if self.eat("check") {
            self.check(name)?
        } else if self.eat_all(&["not", "null"]) {
            TableConstraint::NotNull(NotNullDef {
                name,
                column: self.name()?,
                not_valid: false,
                not_inherited: false,
            })
        } else if self.eat_all(&["foreign", "key"]) {
            let columns = self.foreign_key_columns()?;
            self.references(name, columns)?
        } else if self.eat("exclude") {
            TableConstraint::Exclude { index: Box::new(self.exclusion(name)?), timing: Timing::NotDeferrable }
        } else {
            return self.unexpected();
        };
        self.constraint_attributes(constraint)
    }
    fn check(&mut self, name: Option<String>) -> Result<TableConstraint> {
        self.expect_punct('(')?;
        let start = self.start();
        let expr = self.expr()?;
        let sql = rename_columns(&self.text_since(start), |_| None)?;
        self.expect_punct(')')?;
        let not_inherited = self.eat_all(&["no", "inherit"]);
        let columns = column_names(&expr);
        Ok(TableConstraint::Check {
            name,
            sql,
            expr: Box::new(expr),
            not_valid: false,
            not_enforced: false,
            not_inherited,
            columns,
        })
    }

    pub(super) fn column_def(&mut self, table: &str) -> Result<(ColumnDef, Vec<TableConstraint>)> {
        self.column_typed_by(table, Self::type_name)
    }
    pub(super) fn column_typed_by(
        &mut self,
        table: &str,
        read_type: fn(&mut Self) -> Result<TypeName>,
    ) -> Result<(ColumnDef, Vec<TableConstraint>)> {
        let at = self.at();
        let name = self.name()?;
        let ty_name = read_type(self)?;
        self.column_options(table, name, ty_name, at)
    }

    /// What follows the type of a column.
    pub(super) fn column_options(
        &mut self,
        table: &str,
        name: String,
        ty_name: TypeName,
        at: usize,
    ) -> Result<(ColumnDef, Vec<TableConstraint>)> {
        let serial = match (ty_name.schema.as_deref(), ty_name.name.as_str()) {
            (None, "smallserial" | "serial2") => Some(TypeId::INT2),
            (None, "serial" | "serial4") => Some(TypeId::INT4),
            (None, "bigserial" | "serial8") => Some(TypeId::INT8),
            _ => None,
        };
        let (ty, type_name) = match serial {
            Some(id) if !ty_name.array => (id.plain(), None),
            _ => resolve_or_defer(ty_name)?,
        };
        if type_name.is_none() && matches!(ty.id.category(), 'P' | 'X') {
            return Err(PlanError::new(PlanErrorKind::InvalidTableDefinition(format!(
                "column \"{name}\" has pseudo-type {}",
                ty.id
            ))));
        }
        let mut column = ColumnDef {
            name: name.clone(),
            ty,
            type_name,
            collate: Default::default(),
            not_null: serial.is_some(),
            default_sql: None,
            serial: serial.is_some(),
            identity: None,
            generated: None,
            hidden: false,
            at,
        };
        let mut constraints = Vec::new();
        loop {
            let constraint_name = if self.eat("constraint") { Some(self.name()?) } else { None };
            let at = self.at();
            if self.eat_all(&["not", "null"]) {
                let not_inherited = self.eat_all(&["no", "inherit"]);
                column.not_null = true;
                if constraint_name.is_some() || not_inherited {
                    let def = NotNullDef {
                        name: constraint_name,
                        column: name.clone(),
                        not_valid: false,
                        not_inherited,
                    };
                    constraints.push(TableConstraint::NotNull(def));
                }
            } else if self.eat_all(&["not", "visible"]) {
                column.hidden = true;
            } else if self.eat("null") {
                if column.not_null && serial.is_none() {
                    return Err(PlanError::new(PlanErrorKind::SyntaxError(format!(
                        "conflicting NULL/NOT NULL declarations for column \"{name}\""
                    )))
                    .at(at));
                }
            } else if self.eat("default") {
                let start = self.start();
                self.default_expr()?;
                if column.default_sql.is_some() || column.serial {
                    return Err(PlanError::new(PlanErrorKind::SyntaxError(format!(
                        "multiple default values specified for column \"{name}\""
                    )))
                    .at(at));
                }
                column.default_sql = Some(self.text_since(start));
            } else if self.eat_all(&["primary", "key"]) {
                let layout = self.column_key_layout()?;
                let c = TableConstraint::PrimaryKey {
                    name: constraint_name,
                    columns: vec![name.clone()],
                    layout,
                    include: vec![],
                    timing: Timing::NotDeferrable,
                };
                constraints.push(self.constraint_attributes(c)?);
            } else if self.eat("unique") {
                let nulls_not_distinct = self.nulls_not_distinct();
                let layout = self.column_key_layout()?;
                let c = TableConstraint::Unique {
                    nulls_not_distinct,
                    name: constraint_name,
                    columns: vec![name.clone()],
                    layout,
                    include: vec![],
                    timing: Timing::NotDeferrable,
                };
                constraints.push(self.constraint_attributes(c)?);
            } else if self.eat("check") {
                let c = self.check(constraint_name)?;
                constraints.push(self.constraint_attributes(c)?);
            } else if self.is("references") {
                let c = self.references(constraint_name, (vec![name.clone()], false))?;
                constraints.push(self.constraint_attributes(c)?);
            } else if self.is("as") || self.are(&["generated", "always", "as"]) && !self.is_at(3, "identity")
            {
                self.generation(&mut column, table)?;
            } else if self.eat("generated") {
                let always = self.eat("always");
                let when = self.at();
                if !always {
                    self.expect_all(&["by", "default"])?;
                }
                self.expect("as")?;
                if self.is_punct('(') {
                    let what = "for a generated column, GENERATED ALWAYS must be specified";
                    return Err(PlanError::new(PlanErrorKind::SyntaxError(what.into())).at(when));
                }
                self.expect("identity")?;
                let options = if self.eat_punct('(') {
                    let o = self.sequence_options()?;
                    self.expect_punct(')')?;
                    o
                } else {
                    SequenceOptions::default()
                };
                if column.identity.replace(Identity { always, options }).is_some() {
                    let what = format!(
                        "multiple identity specifications for column \"{name}\" of table \"{table}\""
                    );
                    return Err(PlanError::new(PlanErrorKind::SyntaxError(what)).at(at));
                }
                column.not_null = true;
            } else if self.eat("collate") {
                if column.collate.name.is_some() {
                    let what = "multiple COLLATE clauses not allowed".to_owned();
                    return Err(PlanError::new(PlanErrorKind::SyntaxError(what)).at(self.at()));
                }
                column.collate = self.collation()?;
            } else if self.eat("storage") || self.eat("compression") {
                self.label()?;
            } else if constraint_name.is_some() {
                return self.unexpected();
            } else {
                break;
            }
            check_one_source(&column, table, at)?;
        }
        Ok((column, constraints))
    }

    /// `(expression)` of a generated column.
    pub(super) fn generation_expression(&mut self) -> Result<Generation> {
        self.expect_punct('(')?;
        let start = self.start();
        let expr = Box::new(self.expr()?);
        let sql = rename_columns(&self.text_since(start), |_| None)?;
        self.expect_punct(')')?;
        Ok(Generation { sql, expr, is_virtual: false })
    }

    /// `[GENERATED ALWAYS] AS (expression) [STORED | VIRTUAL]`; CockroachDB's users leave the first two words out.
    fn generation(&mut self, column: &mut ColumnDef, table: &str) -> Result<()> {
        let at = self.at();
        self.eat_all(&["generated", "always"]);
        self.expect("as")?;
        let generation = self.generation_expression()?;
        let is_virtual = self.eat("virtual") || !self.eat("stored");
        if column.generated.replace(Generation { is_virtual, ..generation }).is_some() {
            return Err(PlanError::new(PlanErrorKind::SyntaxError(format!(
                "multiple generation clauses specified for column \"{}\" of table \"{table}\"",
                column.name
            )))
            .at(at));
        }
        Ok(())
    }
}

/// A column gets its omitted values from a default, an identity or a generation expression, but not from two of them.
fn check_one_source(column: &ColumnDef, table: &str, at: usize) -> Result<()> {
    let sources = [
        (column.default_sql.is_some() || column.serial, "default"),
        (column.identity.is_some(), "identity"),
        (column.generated.is_some(), "generation expression"),
    ];
    let mut given = sources.into_iter().filter_map(|(is_given, source)| is_given.then_some(source));
    let (Some(first), Some(second)) = (given.next(), given.next()) else { return Ok(()) };

    let name = &column.name;
    let what = format!("both {first} and {second} specified for column \"{name}\" of table \"{table}\"");
    Err(PlanError::new(PlanErrorKind::SyntaxError(what)).at(at))
}
