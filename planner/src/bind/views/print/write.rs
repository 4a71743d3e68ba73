//! Prints INSERT, UPDATE and DELETE, which only the body of a routine holds.

use super::from::Labels;
use super::query::Output;
use super::{Label, Printer, QUERY_INDENT};
use crate::bind::aggregate::SelectState;
use crate::bind::scope::Scope;
use crate::error::{PlanError, Result};
use crate::parse::ast::{
    Alias, Assignment, ConflictClause, ConflictTarget, Expr, ExprKind, Insert, RowNames, SelectItem, SetExpr,
    TableExpr, Write,
};
use crate::parse::ddl::ObjectName;
use crate::view::Relation;
use datum::SqlType;
use datum::functions::string_any::quote_ident;

/// The names and types of the columns that a target shows.
type Columns = Vec<(String, SqlType)>;

fn item(name: &ObjectName, alias: Option<&str>) -> TableExpr {
    let alias = alias.map(|name| Alias { name: name.to_owned(), columns: Vec::new() });
    TableExpr::Table { name: name.clone(), alias, at: name.at }
}

fn type_of(columns: &Columns, name: &str) -> Option<SqlType> {
    columns.iter().find(|(own, _)| own == name).map(|(_, ty)| *ty)
}

impl Printer<'_> {
    pub(super) fn write(&mut self, write: &Write) -> Result<String> {
        let (with, table, alias, others, returning) = match write {
            Write::Insert(own) => {
                (&own.with, &own.table, &own.alias, &[][..], (&own.returning[..], &own.row_names))
            }
            Write::Update(own) if own.current_of.is_none() => {
                (&own.with, &own.table, &own.alias, &own.from[..], (&own.returning[..], &own.row_names))
            }
            Write::Delete(own) if own.current_of.is_none() => {
                (&own.with, &own.table, &own.alias, &own.using[..], (&own.returning[..], &own.row_names))
            }
            _ => return Err(PlanError::not_supported("WHERE CURRENT OF in an unquoted SQL function body")),
        };
        let (ctes, taken) = (self.binder.cte_names.len(), self.taken.len());
        self.indent += QUERY_INDENT;

        // No common table expression hides the target.
        let (target, mut labels) = ([item(table, alias.as_deref())], Labels::new());
        let outer = std::mem::take(&mut self.binder.cte_names);
        self.label(&target[0], &mut labels)?;
        let (called, label) = (self.called(table)?, labels[0].clone());
        let (_, mut scope) = self.items(&target, labels)?;
        self.binder.cte_names = outer;
        let separator = if matches!(write, Write::Insert(_)) { " AS " } else { " " };
        let head = if label == called.name {
            called.sql
        } else {
            format!("{}{separator}{}", called.sql, quote_ident(&label))
        };

        with.iter().try_for_each(|with| self.binder.with(with))?;
        let mut labels = Labels::new();
        others.iter().try_for_each(|other| self.label(other, &mut labels))?;
        let mut sql = with.as_ref().map(|with| self.with(with, ctes)).transpose()?.unwrap_or_default();
        let (others, of_others) = self.items(others, labels)?;
        scope.merge(of_others);

        let columns = self.columns_of(table)?;
        if let Write::Insert(insert) = write {
            sql += &format!(" INSERT INTO {head}{}", self.inserted(insert, &columns)?);
        }
        self.binder.scopes.push(scope);
        self.binder
            .selects
            .push(SelectState { scope: self.binder.scopes.len() - 1, ..SelectState::default() });
        sql += &match write {
            Write::Insert(insert) => self.on_conflict(insert, &columns)?,
            Write::Update(update) => {
                let set = self.assignments(&update.assignments, &columns)?;
                format!(
                    " UPDATE {head} SET {set}{}{}",
                    self.listed_after("   FROM ", &others),
                    self.filter(update.filter.as_ref())?
                )
            }
            Write::Delete(delete) => {
                format!(
                    " DELETE FROM {head}{}{}",
                    self.listed_after("   USING ", &others),
                    self.filter(delete.filter.as_ref())?
                )
            }
            Write::Merge(_) => return Err(PlanError::internal("MERGE in a stored statement")),
        };
        sql += &self.returning_with_rows(returning)?;

        self.binder.selects.pop();
        self.binder.scopes.pop();
        self.indent -= QUERY_INDENT;
        self.binder.cte_names.truncate(ctes);
        self.taken.truncate(taken);
        Ok(sql)
    }

    /// Prints RETURNING, in which the old and the new row have the columns of the target.
    fn returning_with_rows(&mut self, (items, names): (&[SelectItem], &RowNames)) -> Result<String> {
        let depth = self.binder.scopes.len() - 1;
        let (mut rows, mut options) = (Scope::default(), Vec::new());
        for (word, name) in [("OLD", &names.old), ("NEW", &names.new)] {
            let Some(name) = name else { continue };
            let mut row = self.binder.scopes[depth].tables[0].clone();
            row.alias = name.name.as_str().into();
            for own in &mut row.columns {
                let target_id = std::mem::replace(&mut own.column.id, self.binder.fresh());
                let label =
                    self.labels.get(&target_id).map(|label| Label::new(&name.name, label.column.clone()));
                self.labels.extend(label.map(|label| (own.column.id, label)));
            }
            rows.tables.push(row);
            options.extend(name.is_explicit.then(|| format!("{word} AS {}", quote_ident(&name.name))));
        }

        self.binder.scopes.insert(depth, rows);
        let sql = self.returning(items);
        self.binder.scopes.remove(depth);
        if options.is_empty() {
            return sql;
        }
        Ok(sql?.replacen("RETURNING", &format!("RETURNING WITH ({})", options.join(", ")), 1))
    }

    fn columns_of(&mut self, table: &ObjectName) -> Result<Columns> {
        let (Relation::Table(table) | Relation::View(table)) = self.binder.relation(table)? else {
            return Ok(Vec::new());
        };
        Ok(table
            .descriptor
            .visible_columns()
            .map(|column| (column.name.clone(), column.sql_type()))
            .collect())
    }

    fn listed_after(&self, word: &str, items: &[String]) -> String {
        if items.is_empty() {
            String::new()
        } else {
            self.clause(word) + &items.join(&format!(",{}", self.clause("    ")))
        }
    }

    fn filter(&mut self, condition: Option<&Expr>) -> Result<String> {
        let Some(condition) = condition else { return Ok(String::new()) };
        Ok(self.clause("  WHERE ") + &self.expr(condition)?.sql)
    }

    /// The list of columns, and their values.
    fn inserted(&mut self, insert: &Insert, columns: &Columns) -> Result<String> {
        let Some(source) = &insert.source else { return Ok(" DEFAULT VALUES".to_owned()) };
        let rows = match &source.body {
            SetExpr::Values(rows) if source.with.is_none() && source.order_by.is_empty() => {
                Some(rows).filter(|_| source.limit.is_none() && source.offset.is_none())
            }
            _ => None,
        };

        let (mut names, mut types) = (Vec::new(), Vec::new());
        for (place, (name, _)) in insert.columns.iter().enumerate() {
            names.push(self.assigned(name, insert.part(place))?);
            types.push(type_of(columns, name).filter(|_| insert.part(place).is_none()));
        }
        if insert.columns.is_empty() {
            let width = match rows {
                Some(rows) => self.fields(&rows[0], &[])?.len(),
                None => self.binder.query(source)?.columns.len(),
            };
            (names, types) =
                columns.iter().take(width).map(|(name, ty)| (quote_ident(name), Some(*ty))).unzip();
        }
        let types: Vec<SqlType> =
            types.into_iter().map(|ty| ty.unwrap_or(datum::TypeId::UNKNOWN.plain())).collect();

        let overriding = insert
            .overriding
            .map_or("", |is| if is { " OVERRIDING SYSTEM VALUE" } else { " OVERRIDING USER VALUE" });
        let values = match rows {
            Some(rows) => {
                let separator = if rows.len() == 1 { ", " } else { "," };
                let rows =
                    rows.iter().map(|row| Ok(format!("({})", self.fields(row, &types)?.join(separator))));
                let rows = rows.collect::<Result<Vec<_>>>()?;
                self.clause("  VALUES ") + &rows.join(", ")
            }
            None => format!(" {}", self.query(source, Output { types: &types, ..Output::UNNAMED })?),
        };
        Ok(format!(" ({}){overriding}{values}", names.join(", ")))
    }

    /// A column, or the part of it that is assigned.
    fn assigned(&mut self, column: &str, part: Option<&Expr>) -> Result<String> {
        let mut bound = |e: Option<&Expr>| e.map_or(Ok(String::new()), |e| self.expr(e).map(|text| text.sql));
        let (whole, step) = match part.map(|part| &part.kind) {
            Some(ExprKind::Field { expr, name }) => (expr, format!(".{}", quote_ident(name))),
            Some(ExprKind::Subscript { expr, index }) => (expr, format!("[{}]", bound(Some(&**index))?)),
            Some(ExprKind::Slice { expr, lower, upper }) => {
                (expr, format!("[{}:{}]", bound(lower.as_deref())?, bound(upper.as_deref())?))
            }
            _ => return Ok(quote_ident(column)),
        };
        Ok(self.assigned(column, Some(&**whole))? + &step)
    }

    fn assignments(&mut self, all: &[Assignment], columns: &Columns) -> Result<String> {
        let mut printed = Vec::new();
        for assignment in all {
            let (mut names, mut types) = (Vec::new(), Vec::new());
            for (place, (name, _)) in assignment.columns.iter().enumerate() {
                let part = assignment.parts.get(place).and_then(Option::as_ref);
                names.push(self.assigned(name, part)?);
                types.push(
                    type_of(columns, name)
                        .filter(|_| part.is_none())
                        .unwrap_or(datum::TypeId::UNKNOWN.plain()),
                );
            }

            match &assignment.value.kind {
                ExprKind::Row { items, .. } if assignment.is_list => {
                    let values = self.fields(items, &types)?;
                    printed.extend(names.iter().zip(values).map(|(name, value)| format!("{name} = {value}")));
                }
                _ if assignment.is_list => {
                    printed.push(format!("({}) = {}", names.join(", "), self.expr(&assignment.value)?.sql));
                }
                _ => {
                    let value = self.listed(&assignment.value, types.first().map(|ty| ty.id))?;
                    printed.push(format!("{} = {value}", names.join(", ")));
                }
            }
        }
        Ok(printed.join(", "))
    }

    fn on_conflict(&mut self, insert: &Insert, columns: &Columns) -> Result<String> {
        let Some(ConflictClause { target, update, .. }) = &insert.on_conflict else {
            return Ok(String::new());
        };
        let mut sql = " ON CONFLICT".to_owned();
        match target {
            ConflictTarget::None => {}
            ConflictTarget::Constraint(name) => sql += &format!(" ON CONSTRAINT {}", quote_ident(name)),
            ConflictTarget::Keys(keys, predicate) => {
                let outer = std::mem::replace(&mut self.bare_scopes, self.binder.scopes.len());
                let mut printed = Vec::new();
                for (key, class) in keys {
                    let is_column = matches!(key.kind, ExprKind::Column(_));
                    let (key, class) = (self.expr(key)?.sql, class.map(|class| format!(" {}", class.name)));
                    printed
                        .push(if is_column { key } else { format!("({key})") } + &class.unwrap_or_default());
                }
                sql += &format!("({}){}", printed.join(", "), self.filter(predicate.as_deref())?);
                self.bare_scopes = outer;
            }
        }

        let Some((assignments, condition)) = update else { return Ok(sql + " DO NOTHING") };
        let outer = std::mem::take(&mut self.binder.cte_names);
        let (_, excluded) =
            self.items(&[item(&insert.table, Some("excluded"))], Labels::from(["excluded".to_owned()]))?;
        self.binder.cte_names = outer;
        let mut both: Scope = self.binder.scopes.last().cloned().unwrap_or_default();
        both.merge(excluded);

        self.binder.scopes.push(both);
        sql += &format!(
            " DO UPDATE SET {}{}",
            self.assignments(assignments, columns)?,
            self.filter(condition.as_ref())?
        );
        self.binder.scopes.pop();
        Ok(sql)
    }
}
