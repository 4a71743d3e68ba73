//! Binds COPY.

use super::dml::written;
use super::{Binder, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{self, Expr, ExprKind, SetExpr};
use crate::parse::ddl::{CopySource, CopyStatement};
use crate::plan::*;
use crate::scalar::Scalar;
use crate::view::{Relation, TableRef};
use catalog::ColumnDescriptor;
use catalog::descriptor::privilege;
use catalog::trigger::{Moment, Operation};
use datum::{PostgresVersion, TypeId};

impl Binder<'_> {
    pub(super) fn copy(&mut self, s: &CopyStatement) -> Result<PlanKind> {
        check_forced_columns(s, self.view.postgres_version())?;
        let mut options = s.options.clone();
        if !s.from {
            let source = match &s.source {
                CopySource::Query(q) => self.query(q)?,
                CopySource::Table { name, columns } => {
                    let item = |kind, at| ast::SelectItem { expr: Expr::new(at, kind), alias: None };
                    let named = |(c, at): &(String, usize)| item(ExprKind::Column(vec![c.clone()]), *at);
                    let items: Vec<ast::SelectItem> = match self.relation(name)? {
                        Relation::Table(t) | Relation::View(t) if t.descriptor.view.is_some() => {
                            let what =
                                format!("cannot copy from {} \"{}\"", t.descriptor.kind_name(), name.name);
                            return Err(PlanError::new(PlanErrorKind::WrongObjectType(what))
                                .with_hint("Try the COPY (SELECT ...) TO variant."));
                        }
                        Relation::Table(t) if t.descriptor.is_partitioned() => {
                            let what = format!("cannot copy from partitioned table \"{}\"", name.name);
                            return Err(PlanError::new(PlanErrorKind::WrongObjectType(what))
                                .with_hint("Try the COPY (SELECT ...) TO variant."));
                        }
                        // A hidden column is generated when a policy fills it, and can be copied out all the same.
                        Relation::Table(t) if names_hidden(&t, columns) => {
                            columns.iter().map(named).collect()
                        }
                        Relation::Table(t) => {
                            columns
                                .iter()
                                .try_for_each(|(name, at)| self.writable(&t, name, *at).map(drop))?;
                            copied(&t, columns, s.at)?.iter().map(named).collect()
                        }
                        _ if columns.is_empty() => vec![item(ExprKind::Star(vec![]), s.at)],
                        _ => columns.iter().map(named).collect(),
                    };
                    if let Relation::Table(table) = self.relation(name)? {
                        self.check_copy_to(&table, columns)?;
                    }

                    let only = crate::parse::ddl::ObjectName { only: true, ..name.clone() };
                    let from = vec![ast::TableExpr::Table { name: only, alias: None, at: name.at }];
                    let select = ast::Select { items, from, ..ast::Select::empty(s.at) };
                    let q = ast::Query {
                        with: None,
                        body: SetExpr::Select(Box::new(select)),
                        order_by: vec![],
                        limit: None,
                        offset: None,
                        with_ties: false,
                        locks: vec![],
                        at: s.at,
                    };
                    self.query(&q)?
                }
            };
            let names: Vec<String> = source.columns.iter().map(|c| c.name.to_string()).collect();
            options.force_quote =
                s.force_quote.as_ref().map(|f| positions("FORCE_QUOTE", f, &names)).transpose()?;
            return Ok(PlanKind::CopyTo(Box::new(CopyTo { source, options })));
        }
        let CopySource::Table { name, columns: list } = &s.source else {
            return error(PlanErrorKind::SyntaxError("COPY FROM needs a table".into()), s.at);
        };
        let table = match self.relation(name)? {
            Relation::View(view) if view.descriptor.has_row_trigger(Moment::InsteadOf, Operation::Insert) => {
                self.write_target(name, "insert into")?.table
            }
            _ => self.target_table(name, "copy to")?,
        };
        let columns = written(&table);
        let mut input = Vec::new();
        let index = |id: u32| columns.iter().position(|c| c.id == id);
        for (name, at) in &copied(&table, list, s.at)? {
            let c = self.writable(&table, name, *at)?;
            match index(c.id) {
                Some(i) if !input.contains(&i) => input.push(i),
                _ => {
                    let what = format!("column \"{name}\" specified more than once");
                    return error(PlanErrorKind::DuplicateColumn(what), *at);
                }
            }
        }
        self.need_columns(None, &table, privilege::INSERT, input.iter().map(|at| columns[*at].id));
        self.check_copy_from(&table).map_err(|refusal| self.missing_privilege_or(refusal))?;

        let mut values = Vec::new();
        for (i, c) in columns.iter().enumerate() {
            values.push(match input.iter().position(|x| *x == i && !is_filled_by_policy(&table, c)) {
                Some(at) => self.copied_value(c, at, input.len(), &mut options)?,
                None => self.default_value(c)?,
            });
        }
        let mut forced = s.force_not_null.iter().chain(&s.force_null).flatten();
        forced.try_for_each(|name| self.writable(&table, name, 0).map(drop))?;
        let names: Vec<String> = input.iter().map(|i| columns[*i].name.clone()).collect();
        options.force_not_null =
            positions("FORCE_NOT_NULL", s.force_not_null.as_ref().unwrap_or(&names), &names)?;
        options.force_null = positions("FORCE_NULL", s.force_null.as_ref().unwrap_or(&names), &names)?;
        let generated = self.generated(&table, &columns)?;
        let checks = self.checks(&table, &columns)?;
        let filter = s.filter.as_ref().map(|e| self.copy_filter(e, &table, &columns)).transpose()?;
        let columns = columns.iter().map(|c| c.id).collect();
        let copy = CopyFrom { table, input, columns, values, filter, generated, checks, options };
        Ok(PlanKind::CopyFrom(Box::new(copy)))
    }

    /// The value of a column from the field at `at`, of `fields` in all.
    fn copied_value(
        &mut self,
        column: &ColumnDescriptor,
        at: usize,
        fields: usize,
        options: &mut CopyOptions,
    ) -> Result<Scalar> {
        let ty = column.sql_type();
        let given = self.checked(Scalar::column(at, ty), ty)?;
        if options.default_marker.is_none() {
            return Ok(given);
        }
        if column.identity == 0 && self.default_of(column)?.is_none() {
            options.without_default.push(at);
            return Ok(given);
        }

        let is_marker = Scalar::column(fields + at, TypeId::BOOL);
        Ok(Scalar::Case {
            whens: vec![(is_marker, self.default_value(column)?)],
            otherwise: Box::new(given),
            ty,
        })
    }

    fn check_copy_from(&self, table: &TableRef) -> Result<()> {
        if self.policies(table, None)?.is_none() {
            return Ok(());
        }
        let what = "COPY FROM not supported with row-level security".to_owned();
        Err(PlanError::new(PlanErrorKind::FeatureNotSupported(what))
            .with_hint("Use INSERT statements instead."))
    }

    /// Refuses a role that policies bind while `row_security` is off.
    fn check_copy_to(&mut self, table: &TableRef, given: &[(String, usize)]) -> Result<()> {
        let Err(refusal) = self.policies(table, None) else { return Ok(()) };

        let names = if given.is_empty() { copied(table, given, 0)? } else { given.to_vec() };
        let read = names.iter().filter_map(|(name, _)| table.descriptor.column_by_name(name));
        self.need_columns(None, table, privilege::SELECT, read.map(|column| column.id));
        Err(self.missing_privilege_or(refusal))
    }

    /// As in PostgreSQL, COPY reports a missing privilege before a `refusal` by row-level security.
    fn missing_privilege_or(&self, refusal: PlanError) -> PlanError {
        let denied = self.access.iter().find_map(|access| self.view.check_access(access).err());
        denied.map_or(refusal, PlanError::from)
    }
}

/// Refuses a FORCE option outside of CSV, or in the direction in which it has no effect.
fn check_forced_columns(statement: &CopyStatement, version: PostgresVersion) -> Result<()> {
    let options = [
        ("FORCE_QUOTE", &statement.force_quote, false),
        ("FORCE_NOT_NULL", &statement.force_not_null, true),
        ("FORCE_NULL", &statement.force_null, true),
    ];
    let (given, other) = if statement.from { ("FROM", "TO") } else { ("TO", "FROM") };
    for (option, columns, is_for_input) in options {
        let is_csv = statement.options.format == CopyFormat::Csv;
        if columns.as_ref().is_some_and(Vec::is_empty) || (is_csv && is_for_input == statement.from) {
            continue;
        }

        let words = option.to_lowercase().replace('_', " ");
        let what = match (version, is_csv) {
            (PostgresVersion::V15, false) => format!("COPY {words} available only in CSV mode"),
            (PostgresVersion::V15, true) => format!("COPY {words} only available using COPY {other}"),
            (PostgresVersion::V18, false) => format!("COPY {option} requires CSV mode"),
            (PostgresVersion::V18, true) => format!("COPY {option} cannot be used with COPY {given}"),
        };
        return Err(PlanError::new(if version.is_18() && is_csv && is_for_input {
            PlanErrorKind::InvalidParameterValue(what)
        } else {
            PlanErrorKind::FeatureNotSupported(what)
        }));
    }
    Ok(())
}

/// The columns that COPY reads or writes, with their places in the text: those given, or all that are not generated.
fn copied(table: &TableRef, given: &[(String, usize)], at: usize) -> Result<Vec<(String, usize)>> {
    if given.is_empty() {
        let plain = table.descriptor.visible_columns().filter(|c| c.generated_sql.is_none());
        return Ok(plain.map(|c| (c.name.clone(), at)).collect());
    }
    let is_generated = |name: &str| {
        let column = table.descriptor.column_by_name(name);
        column.is_some_and(|c| c.generated_sql.is_some() && !is_filled_by_policy(table, c))
    };
    if let Some((name, _)) = given.iter().find(|(name, _)| is_generated(name)) {
        let what = format!("column \"{name}\" is a generated column");
        return Err(PlanError::new(PlanErrorKind::InvalidColumnReference(what))
            .with_detail("Generated columns cannot be used in COPY."));
    }
    Ok(given.to_vec())
}

/// A dump can contain such a column. COPY FROM ignores its values, because the policy decides where a row is stored.
fn is_filled_by_policy(table: &TableRef, column: &ColumnDescriptor) -> bool {
    let primary = &table.descriptor.primary;
    let places_rows = [primary.region_column_id, primary.policy_column_id()].contains(&column.id);
    places_rows && column.hidden && column.generated_sql.is_some()
}

fn names_hidden(table: &TableRef, given: &[(String, usize)]) -> bool {
    given.iter().any(|(name, _)| table.descriptor.column_by_name(name).is_some_and(|c| c.hidden))
}

fn positions(option: &str, names: &[String], columns: &[String]) -> Result<Vec<usize>> {
    names
        .iter()
        .map(|n| {
            columns.iter().position(|c| c == n).ok_or_else(|| {
                let what = format!("{option} column \"{n}\" not referenced by COPY");
                PlanError::new(PlanErrorKind::InvalidColumnReference(what))
            })
        })
        .collect()
}
