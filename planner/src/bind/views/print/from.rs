//! Prints FROM, and the names of its columns.

use super::layout::{Item, Joined, alias_of, is_stored};
use super::naming::Naming;
use super::query::Output;
use super::text::{Parentheses, Text, line, names, unused};
use super::{Label, Printer, QUERY_INDENT};
use crate::bind::aggregate::SelectState;
use crate::bind::scope::{Scope, system_column};
use crate::bind::sql_json::json_table_in;
use crate::error::{PlanError, Result};
use crate::parse::ast::{Expr, ExprKind, FunctionItem, JoinConstraint, JoinType, TableExpr};
use crate::parse::ddl::ObjectName;
use crate::scalar::Scalar;
use crate::view::Relation;
use datum::functions::string_any::quote_ident;
use std::collections::VecDeque;

/// The labels of the items of one FROM clause, from left to right.
pub(super) type Labels = VecDeque<String>;

/// A table, a view, a sequence or a common table expression, as it is called now.
pub(super) struct Called {
    pub name: String,
    /// With its schema, unless the name alone finds it.
    pub sql: String,
}

fn oid(relation: &Relation) -> u32 {
    match relation {
        Relation::Table(table) | Relation::View(table) => table.id,
        Relation::Virtual(table) => table.oid,
        Relation::Sequence { id, .. } => *id,
    }
}

/// Whether it is one function whose column definition list can stand in the alias. Any other list needs ROWS FROM.
fn defines_in_alias(item: &TableExpr) -> bool {
    let TableExpr::Function { calls, ordinality: false, alias, .. } = item else { return false };
    let [only] = &calls[..] else { return false };
    let renamed = alias.iter().flat_map(|alias| &alias.columns);
    !only.column_types.is_empty() && renamed.zip(&only.column_types).all(|(new, (own, _))| new == own)
}

impl Printer<'_> {
    /// Takes labels for the items of a FROM clause.
    pub(super) fn label(&mut self, item: &TableExpr, labels: &mut Labels) -> Result<()> {
        let wanted = match item {
            TableExpr::Join { left, right, alias, .. } => {
                [left, right].into_iter().try_for_each(|side| self.label(side, labels))?;
                let Some(alias) = alias else { return Ok(()) };
                alias.name.clone()
            }
            TableExpr::Sampled { table, .. } => return self.label(table, labels),
            TableExpr::Table { alias: Some(alias), .. }
            | TableExpr::Function { alias: Some(alias), .. }
            | TableExpr::Subquery { alias: Some(alias), .. } => alias.name.clone(),
            TableExpr::Table { name, .. } => self.called(name)?.name,
            TableExpr::Function { calls, .. } => crate::bind::query::column_name(&calls[0].expr).0,
            TableExpr::Subquery { .. } => "unnamed_subquery".to_owned(),
        };
        let label = unused(&wanted, &self.taken);
        self.taken.push(label.clone());
        labels.push_back(label);
        Ok(())
    }

    pub(super) fn called(&mut self, written: &ObjectName) -> Result<Called> {
        if written.schema.is_none() && self.binder.cte_names.iter().any(|(cte, _)| *cte == written.name) {
            return Ok(Called { name: written.name.clone(), sql: quote_ident(&written.name) });
        }
        let (relation, catalog) = (self.binder.relation(written)?, self.binder.view);
        let (schema, name) = match &relation {
            Relation::Table(t) | Relation::View(t) => {
                (catalog.schema_name(t.descriptor.schema_id), t.descriptor.name.clone())
            }
            Relation::Virtual(table) => (Some(table.schema.to_string()), table.name.to_string()),
            Relation::Sequence { descriptor, .. } => {
                (catalog.schema_name(descriptor.schema_id), descriptor.name.clone())
            }
        };

        let is_found = catalog.relation(None, &name).is_some_and(|found| oid(&found) == oid(&relation))
            && !self.binder.cte_names.iter().any(|(cte, _)| *cte == name);
        let schema = schema.filter(|_| !is_found).map(|schema| quote_ident(&schema) + ".");
        let only = if written.only { "ONLY " } else { "" };
        Ok(Called { sql: format!("{only}{}{}", schema.unwrap_or_default(), quote_ident(&name)), name })
    }

    /// The printed items, and the names in force behind them.
    pub(super) fn items(&mut self, items: &[TableExpr], mut labels: Labels) -> Result<(Vec<String>, Scope)> {
        let (mut laid_out, mut scope) = (Vec::new(), Scope::default());
        for written in items {
            let item = self.lay_out(written, &scope, &mut labels)?;
            scope.merge(item.scope.clone());
            laid_out.push(item);
        }

        let naming = Naming::of(&laid_out);
        laid_out.iter().for_each(|item| naming.label(item, &mut self.labels));
        let printed = laid_out.iter().map(|item| self.item(item, &naming)).collect::<Result<Vec<_>>>()?;
        Ok((printed, scope))
    }

    fn item(&mut self, item: &Item<'_>, naming: &Naming) -> Result<String> {
        let (Some(join), TableExpr::Join { kind, constraint, .. }) = (&item.join, item.written) else {
            return self.leaf(item.written, item, naming);
        };
        let sql = self.join(join, *kind, constraint, naming)?;
        Ok(match &item.label {
            Some(label) if naming.renames(item) => {
                format!("({sql}) {}({})", quote_ident(label), names(&naming.listed(item)))
            }
            Some(label) => format!("({sql}) {}", quote_ident(label)),
            None if self.parentheses == Parentheses::Always => format!("({sql})"),
            None => sql,
        })
    }

    /// `written` is the item, or the table that it samples.
    fn leaf(&mut self, written: &TableExpr, item: &Item<'_>, naming: &Naming) -> Result<String> {
        let lateral = |is_lateral: bool| if is_lateral { "LATERAL " } else { "" };
        let is_json_table =
            matches!(written, TableExpr::Function { calls, .. } if json_table_in(calls).is_some());
        let (sql, own_name) = match written {
            TableExpr::Sampled { table, sample } => {
                let mut sql = self.leaf(table, item, naming)?;
                self.binder.scopes.push(item.before.clone());
                sql +=
                    &format!(" TABLESAMPLE {} ({})", sample.method.name, self.list(&sample.arguments, None)?);
                if let Some(seed) = &sample.seed {
                    sql += &format!(" REPEATABLE ({})", self.expr(seed)?.sql);
                }
                self.binder.scopes.pop();
                return Ok(sql);
            }
            TableExpr::Table { name, .. } => {
                let Called { name, sql } = self.called(name)?;
                (sql, Some(name))
            }
            TableExpr::Subquery { query, lateral: is_lateral, .. } => {
                self.binder.scopes.push(Scope { blocked: !is_lateral, ..item.before.clone() });
                let sql = self.query(query, Output::NAMED)?;
                self.binder.scopes.pop();
                (format!("{}({sql})", lateral(*is_lateral)), None)
            }
            TableExpr::Function { calls, ordinality, lateral: is_lateral, .. } => {
                let (calls, ordinality) =
                    (self.functions(written, calls, &item.before)?, ordinality.then_some(" WITH ORDINALITY"));
                (
                    format!(
                        "{}{calls}{}",
                        lateral(*is_lateral || item.is_lateral),
                        ordinality.unwrap_or_default()
                    ),
                    is_json_table.then(|| "json_table".to_owned()),
                )
            }
            TableExpr::Join { .. } => return Err(PlanError::internal("a join without sides")),
        };

        let is_aliased = alias_of(written).is_some_and(|alias| !alias.columns.is_empty());
        let is_renamed = naming.renames(item) || is_aliased && !is_stored(&item.scope.tables[0]);
        let listed = naming.listed(item);
        let list = match written {
            TableExpr::Function { calls, .. } if defines_in_alias(written) => {
                self.column_definitions(&calls[0], &listed)?
            }
            _ if is_renamed || (matches!(written, TableExpr::Function { .. }) && !is_json_table) => {
                format!("({})", names(&listed))
            }
            _ => String::new(),
        };
        Ok(match &item.label {
            Some(label) if own_name.as_ref() != Some(label) || !list.is_empty() => {
                format!("{sql} {}{list}", quote_ident(label))
            }
            _ => sql,
        })
    }

    fn functions(&mut self, item: &TableExpr, calls: &[FunctionItem], left: &Scope) -> Result<String> {
        let is_bare = defines_in_alias(item) || matches!(calls, [only] if only.column_types.is_empty());
        self.binder.scopes.push(left.clone());
        self.binder
            .selects
            .push(SelectState { scope: self.binder.scopes.len() - 1, ..SelectState::default() });
        let mut printed = Vec::new();
        for call in calls {
            let mut sql = match &call.expr.kind {
                // Only FROM knows this form.
                ExprKind::Call(unnest)
                    if unnest.args.len() > 1 && unnest.name.last().is_some_and(|n| n == "unnest") =>
                {
                    let arrays: Vec<Expr> = unnest.args.iter().map(|arg| arg.expr.clone()).collect();
                    format!("UNNEST({})", self.list(&arrays, None)?)
                }
                // FROM takes only what looks like a call.
                ExprKind::Cast { ty, .. } => {
                    format!("CAST({} AS {})", self.expr(&call.expr)?.sql, self.binder.resolve_type(ty)?)
                }
                _ => self.expr(&call.expr)?.sql,
            };
            if !is_bare && !call.column_types.is_empty() {
                sql += &format!(" AS {}", self.column_definitions(call, &[])?);
            }
            printed.push(sql);
        }
        self.binder.selects.pop();
        self.binder.scopes.pop();
        Ok(if is_bare { printed.remove(0) } else { format!("ROWS FROM({})", printed.join(", ")) })
    }

    /// `renamed` may be empty.
    fn column_definitions(&self, call: &FunctionItem, renamed: &[String]) -> Result<String> {
        let mut columns = Vec::new();
        for (at, (own, ty)) in call.column_types.iter().enumerate() {
            columns.push(format!(
                "{} {}",
                quote_ident(renamed.get(at).unwrap_or(own)),
                self.binder.resolve_type(ty)?
            ));
        }
        Ok(format!("({})", columns.join(", ")))
    }

    fn join(
        &mut self,
        join: &Joined<'_>,
        kind: JoinType,
        constraint: &JoinConstraint,
        naming: &Naming,
    ) -> Result<String> {
        let (left, mut right) = (self.item(&join.left, naming)?, self.item(&join.right, naming)?);
        if join.right.label.is_none() && self.parentheses == Parentheses::WhereNeeded {
            right = format!("({right})");
        }

        let mut condition = match constraint {
            JoinConstraint::On(condition) => {
                self.binder.scopes.push(join.scope.clone());
                let sql = self.expr(condition)?.sql;
                self.binder.scopes.pop();
                if self.parentheses == Parentheses::Always {
                    format!(" ON ({sql})")
                } else {
                    format!(" ON {sql}")
                }
            }
            _ if !join.merged.is_empty() => format!(" USING ({})", names(&naming.using(join))),
            _ if kind == JoinType::Inner => String::new(),
            _ => " ON TRUE".to_owned(),
        };
        let alias = match (&join.using_label, constraint) {
            (Some(label), _) => Some(label),
            // No printed column needs this alias, so a table that has taken its name may keep it.
            (None, JoinConstraint::Using { alias, .. }) => {
                alias.as_ref().filter(|alias| !self.taken.contains(alias))
            }
            (None, _) => None,
        };
        if let Some(alias) = alias {
            condition += &format!(" AS {}", quote_ident(alias));
        }

        let words = match kind {
            JoinType::Inner if condition.is_empty() => "CROSS JOIN",
            JoinType::Inner => "JOIN",
            JoinType::Left => "LEFT JOIN",
            JoinType::Right => "RIGHT JOIN",
            JoinType::Full => "FULL JOIN",
        };
        Ok(format!("{left}{}     {words} {right}{condition}", line(self.indent - QUERY_INDENT)))
    }

    /// Prints a bound name: a column, a system column or a whole row.
    pub(super) fn named(&self, bound: &Scalar) -> Result<Text> {
        let unknown = || PlanError::internal("a column without a label");
        if let Some((name, [Scalar::Column { index, .. }, ..])) = system_column(bound) {
            let table = &self.labels.get(index).ok_or_else(unknown)?.table;
            let sql = if self.is_bare() { name.to_owned() } else { format!("{}.{name}", quote_ident(table)) };
            return Ok(Text::closed(sql));
        }
        Ok(Text::closed(match bound {
            Scalar::Column { index, .. } => match self.labels.get(index).ok_or_else(unknown)? {
                Label { table, column, .. } if table.is_empty() || self.is_bare() => {
                    self.note_bare_name(*index, column);
                    quote_ident(column)
                }
                Label { table, column, .. } => format!("{}.{}", quote_ident(table), quote_ident(column)),
            },
            Scalar::Param { index, .. } => {
                self.variables.get(*index).ok_or_else(unknown)?[usize::from(!self.taken.is_empty())].clone()
            }
            Scalar::WholeRow { fields, .. } => match self.table_of_row(fields) {
                Some(table) => format!("{}.*", quote_ident(table)),
                None => {
                    let fields = fields.iter().map(|field| Ok(self.named(field)?.sql));
                    format!("ROW({})", fields.collect::<Result<Vec<_>>>()?.join(", "))
                }
            },
            _ => return Err(unknown()),
        }))
    }

    /// Looks whether a query between here and that of the column `id` has a column that is printed with this name.
    fn note_bare_name(&self, id: usize, name: &str) {
        let nearer = self.binder.scopes.iter().rev().take_while(|scope| !scope.holds(id));
        let mut labels =
            nearer.flat_map(|scope| &scope.columns).filter_map(|c| self.labels.get(&c.column.id));
        if labels.any(|label| label.column == name) {
            self.has_captured_name.set(true);
        }
    }

    /// The label of the item of which these fields are the whole row.
    fn table_of_row(&self, fields: &[Scalar]) -> Option<&str> {
        let first = self.table_of(fields.first()?)?;
        fields.iter().all(|field| self.table_of(field) == Some(first)).then_some(first)
    }

    pub(super) fn table_of(&self, column: &Scalar) -> Option<&str> {
        let Scalar::Column { index, .. } = column else { return None };
        self.labels.get(index).filter(|label| !label.is_merged).map(|label| label.table.as_str())
    }

    /// The label of the table that the query calls `name`, or of its only one.
    pub(super) fn label_of(&self, name: Option<&str>) -> Result<String> {
        let table = match name {
            Some(name) => Some(self.binder.scope_table(None, name, 0)?),
            None => self.binder.scopes.iter().rev().find_map(|scope| scope.tables.first()).cloned(),
        };
        let label = table.iter().flat_map(|table| &table.columns).find_map(|c| self.table_of(&c.scalar()));
        label.map(quote_ident).ok_or_else(|| PlanError::internal("a table without a label"))
    }

    /// `tableoid`, which is bound as a constant, or as a CASE in an outer join, unless a column has that name.
    pub(super) fn table_oid(&mut self, e: &Expr, parts: &[String]) -> Result<Text> {
        let bound = self.binder.expr(e)?;
        if !matches!(bound, Scalar::Const { .. } | Scalar::Case { .. }) {
            return self.named(&bound);
        }
        Ok(Text::closed(self.label_of(parts.iter().rev().nth(1).map(String::as_str))? + ".tableoid"))
    }
}
