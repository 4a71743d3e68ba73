//! Prints FROM, and the names of its columns.
//!
//! The alias of a join is left out: its columns are printed as those of the tables within.

use super::query::Output;
use super::text::{Parentheses, Text, line, names, unused};
use super::{Label, Printer, QUERY_INDENT};
use crate::bind::aggregate::SelectState;
use crate::bind::from::rename;
use crate::bind::scope::{Scope, ScopeColumn, ScopeTable};
use crate::bind::whole_row::stands_for_value;
use crate::error::{PlanError, Result};
use crate::parse::ast::{Expr, ExprKind, FunctionItem, JoinConstraint, JoinType, TableExpr};
use crate::parse::ddl::ObjectName;
use crate::plan::Rel;
use crate::scalar::Scalar;
use crate::view::Relation;
use datum::functions::string_any::quote_ident;
use std::collections::VecDeque;

/// The labels of the items of one FROM clause, from left to right.
pub(super) type Labels = VecDeque<String>;

/// A printed item of FROM.
struct Item {
    sql: String,
    scope: Scope,
    /// What the printed text calls its columns.
    names: Vec<String>,
}

/// A table, a view, a sequence or a common table expression, as it is called now.
struct Called {
    name: String,
    /// With its schema, unless the name alone finds it.
    sql: String,
}

fn oid(relation: &Relation) -> u32 {
    match relation {
        Relation::Table(table) | Relation::View(table) => table.id,
        Relation::Virtual(table) => table.oid,
        Relation::Sequence { id, .. } => *id,
    }
}

/// Whether it has a descriptor, which says what its columns are called now.
fn is_stored(table: &ScopeTable) -> bool {
    table.columns.iter().any(|column| column.column.source.is_some_and(|(id, _)| id == table.oid))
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
            TableExpr::Join { left, right, .. } => {
                return [left, right].into_iter().try_for_each(|side| self.label(side, labels));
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

    fn called(&mut self, written: &ObjectName) -> Result<Called> {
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
        let (mut printed, mut scope) = (Vec::new(), Scope::default());
        for item in items {
            let item = self.item(item, &scope, &mut labels)?;
            printed.push(item.sql);
            scope.merge(item.scope);
        }
        Ok((printed, scope))
    }

    /// `left` is what LATERAL may see.
    fn item(&mut self, item: &TableExpr, left: &Scope, labels: &mut Labels) -> Result<Item> {
        let (sql, own_name, alias) = match item {
            TableExpr::Join { left: l, right: r, kind, constraint, alias, .. } => {
                let l = self.item(l, left, labels)?;
                let mut visible = left.clone();
                visible.merge(l.scope.clone());
                let mut right = self.item(r, &visible, labels)?;
                if matches!(**r, TableExpr::Join { .. }) && self.parentheses == Parentheses::WhereNeeded {
                    right.sql = format!("({})", right.sql);
                }

                let mut joined = self.join(l, right, *kind, constraint)?;
                if alias.is_some() {
                    joined.scope = rename(joined.scope.columns, alias.as_ref(), "", 0, 0)?;
                }
                return Ok(joined);
            }
            TableExpr::Sampled { table, sample } => {
                let mut item = self.item(table, left, labels)?;
                self.binder.scopes.push(left.clone());
                item.sql +=
                    &format!(" TABLESAMPLE {} ({})", sample.method.name, self.list(&sample.arguments, None)?);
                if let Some(seed) = &sample.seed {
                    item.sql += &format!(" REPEATABLE ({})", self.expr(seed)?.sql);
                }
                self.binder.scopes.pop();
                return Ok(item);
            }
            TableExpr::Table { name, alias, .. } => {
                let Called { name, sql } = self.called(name)?;
                (sql, Some(name), alias)
            }
            TableExpr::Subquery { query, lateral, alias, .. } => {
                self.binder.scopes.push(Scope { blocked: !lateral, ..left.clone() });
                let sql = self.query(query, Output::NAMED)?;
                self.binder.scopes.pop();
                (format!("{}({sql})", if *lateral { "LATERAL " } else { "" }), None, alias)
            }
            TableExpr::Function { calls, ordinality, lateral, alias, .. } => {
                let (lateral, ordinality) =
                    (lateral.then_some("LATERAL "), ordinality.then_some(" WITH ORDINALITY"));
                let calls = self.functions(item, calls, left)?;
                (
                    format!("{}{calls}{}", lateral.unwrap_or_default(), ordinality.unwrap_or_default()),
                    None,
                    alias,
                )
            }
        };

        let (_, scope) = self.binder.table_expr(item, left)?;
        let label =
            labels.pop_front().ok_or_else(|| PlanError::internal("an item of FROM without a label"))?;
        let (columns, is_renamed) = self.label_columns(&scope.tables[0], &label);
        let is_aliased = alias.as_ref().is_some_and(|alias| !alias.columns.is_empty());
        let list = match item {
            TableExpr::Function { calls, .. } if defines_in_alias(item) => {
                self.column_definitions(&calls[0])?
            }
            TableExpr::Function { .. } => format!("({})", names(&columns)),
            _ if is_renamed || is_aliased && !is_stored(&scope.tables[0]) => format!("({})", names(&columns)),
            _ => String::new(),
        };
        let is_labelled = own_name.as_ref() != Some(&label) || !list.is_empty();
        let sql = if is_labelled { format!("{sql} {}{list}", quote_ident(&label)) } else { sql };
        Ok(Item { sql, scope, names: columns })
    }

    /// Gives the names of the columns, and whether one had to be numbered because another has its name.
    fn label_columns(&mut self, table: &ScopeTable, label: &str) -> (Vec<String>, bool) {
        let stored = is_stored(table).then(|| self.binder.view.table_by_id(table.oid)).flatten();
        let (mut columns, mut is_renamed) = (Vec::new(), false);
        for ScopeColumn { column, .. } in
            table.columns.iter().filter(|c| c.expr.is_none() && !stands_for_value(c))
        {
            let own =
                stored.as_ref().zip(column.source).and_then(|(table, (_, id))| table.descriptor.column(id));
            let wanted = own.map_or(&*column.name, |own| own.name.as_str());
            let name = unused(wanted, &columns);
            is_renamed |= name != wanted;
            self.labels.insert(column.id, Label { table: label.to_owned(), column: name.clone() });
            columns.push(name);
        }
        (columns, is_renamed)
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
                _ => self.expr(&call.expr)?.sql,
            };
            if !is_bare && !call.column_types.is_empty() {
                sql += &format!(" AS {}", self.column_definitions(call)?);
            }
            printed.push(sql);
        }
        self.binder.selects.pop();
        self.binder.scopes.pop();
        Ok(if is_bare { printed.remove(0) } else { format!("ROWS FROM({})", printed.join(", ")) })
    }

    fn column_definitions(&self, call: &FunctionItem) -> Result<String> {
        let columns = call.column_types.iter();
        let columns =
            columns.map(|(name, ty)| Ok(format!("{} {}", quote_ident(name), self.binder.resolve_type(ty)?)));
        Ok(format!("({})", columns.collect::<Result<Vec<_>>>()?.join(", ")))
    }

    fn join(&mut self, left: Item, right: Item, kind: JoinType, constraint: &JoinConstraint) -> Result<Item> {
        let side = |item: &Item| (Rel::one_row(), item.scope.clone());
        let (_, scope) = self.binder.join_tables(side(&left), side(&right), kind, constraint, 0)?;
        let mut all = [left.names.clone(), right.names.clone()].concat();

        let condition = match constraint {
            JoinConstraint::None => String::new(),
            JoinConstraint::On(condition) => {
                self.binder.scopes.push(scope.clone());
                let sql = self.expr(condition)?.sql;
                self.binder.scopes.pop();
                if self.parentheses == Parentheses::Always {
                    format!(" ON ({sql})")
                } else {
                    format!(" ON {sql}")
                }
            }
            JoinConstraint::Using { columns, .. } => self.using(&left, &right, columns, &mut all)?,
            JoinConstraint::Natural => {
                let shown = |item: &Item| -> Vec<String> {
                    item.scope
                        .columns
                        .iter()
                        .filter(|c| !c.hidden)
                        .map(|c| c.column.name.to_string())
                        .collect()
                };
                let (mut common, of_right) = (shown(&left), shown(&right));
                common.retain(|name| of_right.contains(name));
                self.using(&left, &right, &common, &mut all)?
            }
        };

        let words = match kind {
            JoinType::Inner if condition.is_empty() => "CROSS JOIN",
            JoinType::Inner => "JOIN",
            JoinType::Left => "LEFT JOIN",
            JoinType::Right => "RIGHT JOIN",
            JoinType::Full => "FULL JOIN",
        };
        let sql =
            format!("{}{}     {words} {}{condition}", left.sql, line(self.indent - QUERY_INDENT), right.sql);
        let sql = if self.parentheses == Parentheses::Always { format!("({sql})") } else { sql };
        Ok(Item { sql, scope, names: all })
    }

    /// USING, unless renames have made the names of a pair different or ambiguous. `all` loses the names that it merges.
    fn using(
        &mut self,
        left: &Item,
        right: &Item,
        columns: &[String],
        all: &mut Vec<String>,
    ) -> Result<String> {
        let (mut shared, mut pairs) = (Vec::new(), Vec::new());
        for name in columns {
            let side = |item: &Item| -> Result<(Option<String>, String)> {
                let column = item.scope.columns.iter().find(|c| *c.column.name == **name);
                let column = column.ok_or_else(|| PlanError::internal("USING names no column"))?;
                let now = self.labels.get(&column.column.id).map(|label| label.column.clone());
                let is_unique = |now: &String| item.names.iter().filter(|other| *other == now).count() == 1;
                Ok((now.filter(is_unique), self.named(&column.scalar())?.sql))
            };
            let ((l, left_sql), (r, right_sql)) = (side(left)?, side(right)?);
            shared.extend(l.filter(|l| Some(l) == r.as_ref()));
            pairs.push(format!("({left_sql} = {right_sql})"));
        }

        if pairs.is_empty() {
            return Ok(" ON TRUE".into());
        }
        if shared.len() < pairs.len() {
            return Ok(format!(" ON ({})", pairs.join(" AND ")));
        }
        all.retain(|name| !shared.contains(name));
        all.extend(shared.iter().cloned());
        Ok(format!(" USING ({})", names(&shared)))
    }

    /// What the binder has made of a name: a column, a column that USING has merged, or a whole row.
    pub(super) fn named(&self, bound: &Scalar) -> Result<Text> {
        let unknown = || PlanError::internal("a column without a label");
        let list =
            |parts: &[Scalar]| parts.iter().map(|part| Ok(self.named(part)?.sql)).collect::<Result<Vec<_>>>();
        Ok(Text::closed(match (bound, &bound.children()[..]) {
            (Scalar::Column { index, .. }, _) => match self.labels.get(index).ok_or_else(unknown)? {
                Label { table, column } if table.is_empty() || self.is_bare() => quote_ident(column),
                Label { table, column } => format!("{}.{}", quote_ident(table), quote_ident(column)),
            },
            (Scalar::WholeRow { fields, .. }, _) => match self.table_of_row(bound) {
                Some(table) => table,
                None => format!("ROW({})", list(fields)?.join(", ")),
            },
            (Scalar::Coalesce { args, .. }, _) => format!("COALESCE({})", list(args)?.join(", ")),
            (cast, [arg]) => return Ok(self.parentheses.cast(self.named(arg)?, cast.ty())),
            _ => return Err(unknown()),
        }))
    }

    /// The quoted label of the item of which this is the whole row.
    pub(super) fn table_of_row(&self, bound: &Scalar) -> Option<String> {
        let Scalar::WholeRow { fields, .. } = bound else { return None };
        let first = self.table_of(fields.first()?)?;
        fields.iter().all(|field| self.table_of(field) == Some(first)).then(|| quote_ident(first))
    }

    pub(super) fn table_of(&self, column: &Scalar) -> Option<&str> {
        let Scalar::Column { index, .. } = column else { return None };
        Some(&self.labels.get(index)?.table)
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

    /// `tableoid`, which is bound as a constant unless a column has that name.
    pub(super) fn table_oid(&mut self, e: &Expr, parts: &[String]) -> Result<Text> {
        let bound = self.binder.expr(e)?;
        if bound.as_const().is_none() {
            return self.named(&bound);
        }
        Ok(Text::closed(self.label_of(parts.iter().rev().nth(1).map(String::as_str))? + ".tableoid"))
    }
}
