//! Prints queries, with PostgreSQL's line breaks and indentation.

use super::call::direction;
use super::from::Labels;
use super::text::{line, names};
use super::{Label, Printer, QUERY_INDENT};
use crate::bind::aggregate::SelectState;
use crate::bind::query::{Target, named_target, output_scope};
use crate::bind::scope::system_column;
use crate::error::{PlanError, Result};
use crate::parse::ast::{
    CommonTable, Distinct, Expr, ExprKind, GroupItem, Query, Select, SelectItem, SetExpr, SetOperator,
    TableExpr, With,
};
use crate::parse::search_cycle::{Search, SearchOrder};
use crate::scalar::Scalar;
use datum::functions::string_any::quote_ident;
use datum::{SqlType, TypeId};

/// What the reader of a query expects of its columns.
#[derive(Clone, Copy)]
pub(super) struct Output<'o> {
    /// In place of their own; may be empty.
    pub names: &'o [String],
    /// For literals, which are text otherwise; may be empty.
    pub types: &'o [SqlType],
    /// The reader goes by their names.
    pub is_named: bool,
}

impl Output<'_> {
    pub const NAMED: Output<'static> = Output { names: &[], types: &[], is_named: true };
    pub const UNNAMED: Output<'static> = Output { is_named: false, ..Output::NAMED };
}

/// A select list. `written` has no expression for the columns of `*`.
#[derive(Default)]
struct Targets<'q> {
    bound: Vec<Target>,
    written: Vec<Option<&'q Expr>>,
}

fn has_clauses(query: &Query) -> bool {
    query.with.is_some()
        || !query.order_by.is_empty()
        || query.limit.is_some()
        || query.offset.is_some()
        || !query.locks.is_empty()
}

/// Without the parentheses that hold no clause.
fn unwrapped(body: &SetExpr) -> &SetExpr {
    match body {
        SetExpr::Query(inner) if !has_clauses(inner) => unwrapped(&inner.body),
        other => other,
    }
}

impl Printer<'_> {
    pub(super) fn query(&mut self, query: &Query, output: Output<'_>) -> Result<String> {
        if let SetExpr::Write(write) = &query.body {
            return self.write(write);
        }
        if let (SetExpr::Query(inner), false) = (&query.body, has_clauses(query)) {
            return self.query(inner, output);
        }
        let omits_single_label = std::mem::take(&mut self.omits_single_label);
        let (ctes, taken) = (self.binder.cte_names.len(), self.taken.len());
        self.indent += QUERY_INDENT;
        if let Some(with) = &query.with {
            self.binder.with(with)?;
        }

        // As in PostgreSQL, the query's own tables choose their labels before those in its WITH.
        let mut labels = Labels::new();
        if let SetExpr::Select(select) = &query.body {
            select.from.iter().try_for_each(|item| self.label(item, &mut labels))?;
        }
        let with = query.with.as_ref().map(|with| self.with(with, ctes)).transpose()?;
        let body = match &query.body {
            SetExpr::Select(select) => {
                if omits_single_label
                    && matches!(&select.from[..], [only] if !matches!(only, TableExpr::Join { .. }))
                {
                    self.bare_scopes = self.binder.scopes.len() + 1;
                }
                self.select(select, query, labels, output)?
            }
            other => self.compound(other, output)? + &self.order_of_result(query)? + &self.limit(query)?,
        };

        self.indent -= QUERY_INDENT;
        self.binder.cte_names.truncate(ctes);
        self.taken.truncate(taken);
        Ok(with.unwrap_or_default() + &body)
    }

    /// Begins a line of the query at hand.
    pub(super) fn clause(&self, text: &str) -> String {
        line(self.indent - QUERY_INDENT) + text
    }

    /// The binder knows all its names, from position `first` on.
    pub(super) fn with(&mut self, with: &With, first: usize) -> Result<String> {
        let (all, mut printed) = (self.binder.cte_names.clone(), Vec::new());
        for (at, cte) in with.ctes.iter().enumerate() {
            self.binder.cte_names = all[..if with.recursive { all.len() } else { first + at }].to_vec();
            let entry = all[first..].iter().find(|(name, _)| *name == cte.name);
            let entry = entry.ok_or_else(|| PlanError::internal("a WITH query without an entry"))?.1;
            let outer = self.binder.hide_added_columns(cte, entry);
            let columns =
                if cte.columns.is_empty() { String::new() } else { format!("({})", names(&cte.columns)) };
            let how =
                cte.materialized.map_or("", |is| if is { "MATERIALIZED " } else { "NOT MATERIALIZED " });
            let (query, line) = (self.query(&cte.query, Output::NAMED)?, line(self.indent));
            self.binder.unexpanded.truncate(outer);
            let clauses = self.search_and_cycle(cte)?;
            printed
                .push(format!("{}{columns} AS {how}({line}{query}{line}){clauses}", quote_ident(&cte.name)));
        }
        self.binder.cte_names = all;
        let recursive = if with.recursive { "RECURSIVE " } else { "" };
        Ok(format!(" WITH {recursive}{}{}", printed.join(", "), self.clause("")))
    }

    fn search_and_cycle(&mut self, cte: &CommonTable) -> Result<String> {
        let mut sql = String::new();
        if let Some(Search { order, columns, sequence, .. }) = &cte.search {
            let order = if *order == SearchOrder::DepthFirst { "DEPTH" } else { "BREADTH" };
            sql += &format!(" SEARCH {order} FIRST BY {} SET {}", names(columns), quote_ident(sequence));
        }
        if let Some(cycle) = &cte.cycle {
            sql += &format!(" CYCLE {} SET {}", names(&cycle.columns), quote_ident(&cycle.mark));
            if !matches!(
                (&cycle.marked.kind, &cycle.unmarked.kind),
                (ExprKind::Bool(true), ExprKind::Bool(false))
            ) {
                let ty = Some(self.binder.marks(cycle)?.0.ty().id);
                let (marked, unmarked) =
                    (self.literal_or_expr(&cycle.marked, ty)?, self.literal_or_expr(&cycle.unmarked, ty)?);
                sql += &format!(" TO {} DEFAULT {}", marked.sql, unmarked.sql);
            }
            sql += &format!(" USING {}", quote_ident(&cycle.path));
        }
        Ok(sql)
    }

    /// A body that is not a SELECT.
    fn compound(&mut self, body: &SetExpr, output: Output<'_>) -> Result<String> {
        let columns = self.binder.set_op(body)?.columns;
        let types: Vec<SqlType> = columns.iter().map(|column| column.ty).collect();
        match body {
            SetExpr::SetOp { op, all, left, right, .. } => {
                let (left, right, output) =
                    (unwrapped(left), unwrapped(right), Output { types: &types, ..output });
                let left = match left {
                    SetExpr::SetOp { op: o, all: a, .. } if (o, a) == (op, all) => {
                        self.compound(left, output)? + &self.clause("")
                    }
                    SetExpr::SetOp { .. } => self.nested(left, output)? + " ",
                    _ => self.branch(left, output)? + &self.clause(""),
                };
                let output = Output { is_named: false, ..output };
                let right = match right {
                    SetExpr::SetOp { .. } => format!(" {}", self.nested(right, output)?),
                    _ => self.clause("") + &self.branch(right, output)?,
                };
                let word = match op {
                    SetOperator::Union => "UNION",
                    SetOperator::Intersect => "INTERSECT",
                    SetOperator::Except => "EXCEPT",
                };
                Ok(format!("{left}{word}{}{right}", if *all { " ALL" } else { "" }))
            }
            SetExpr::Values(rows) => {
                let rows = rows.iter().map(|row| Ok(format!("({})", self.fields(row, &types)?.join(","))));
                let values = format!(" VALUES {}", rows.collect::<Result<Vec<_>>>()?.join(", "));
                let renamed = || columns.iter().zip(output.names);
                if !output.is_named || renamed().all(|(column, name)| *column.name == **name) {
                    return Ok(values);
                }
                let list = renamed()
                    .map(|(column, name)| format!("\"*VALUES*\".{} AS {}", column.name, quote_ident(name)));
                let list = list.collect::<Vec<_>>().join(&format!(",{}", self.clause("    ")));
                Ok(format!(" SELECT {list}{}({values}) \"*VALUES*\"", self.clause("   FROM ")))
            }
            SetExpr::Query(_) => self.branch(body, output),
            SetExpr::Select(_) | SetExpr::Write(_) => {
                Err(PlanError::internal("a query that no view can hold"))
            }
        }
    }

    /// A set operation as a side of another.
    fn nested(&mut self, side: &SetExpr, output: Output<'_>) -> Result<String> {
        self.indent += QUERY_INDENT;
        let sql = self.clause("") + &self.compound(side, output)?;
        self.indent -= QUERY_INDENT;
        Ok(format!("({sql}{}", self.clause(")")))
    }

    /// One side of a set operation.
    fn branch(&mut self, side: &SetExpr, output: Output<'_>) -> Result<String> {
        let query = match side {
            SetExpr::Query(inner) if !has_clauses(inner) => return self.branch(&inner.body, output),
            SetExpr::Query(inner) => (**inner).clone(),
            other => Query::of(other.clone(), 0),
        };
        self.indent -= QUERY_INDENT;
        let sql = self.query(&query, output)?;
        self.indent += QUERY_INDENT;
        let is_bare = matches!(side, SetExpr::Select(_) | SetExpr::Values(_));
        Ok(if is_bare { sql } else { format!("({sql})") })
    }

    /// ORDER BY behind a body that is not a SELECT.
    fn order_of_result(&mut self, query: &Query) -> Result<String> {
        if query.order_by.is_empty() {
            return Ok(String::new());
        }
        let result = self.binder.set_op(&query.body)?;
        for column in &result.columns {
            self.labels.insert(column.id, Label::new("", column.name.to_string()));
        }

        self.binder.scopes.push(output_scope(&result));
        let mut keys = Vec::new();
        for item in &query.order_by {
            let position = match &item.expr.kind {
                ExprKind::Column(parts) => result.columns.iter().position(|column| *column.name == *parts[0]),
                _ => None,
            };
            let key = position
                .map_or_else(|| self.expr(&item.expr).map(|key| key.sql), |at| Ok((at + 1).to_string()))?;
            keys.push(key + direction(item));
        }
        self.binder.scopes.pop();
        Ok(self.clause("  ORDER BY ") + &keys.join(", "))
    }

    /// PostgreSQL hides the cast to `bigint`, but keeps the parentheses around its operand.
    fn row_count(&mut self, count: &Expr) -> Result<String> {
        let text = self.expr(count)?;
        Ok(if self.binder.expr(count)?.ty().id == TypeId::INT8 { text.sql } else { text.operand() })
    }

    fn limit(&mut self, query: &Query) -> Result<String> {
        let mut sql = String::new();
        if let Some(offset) = &query.offset {
            sql += &(self.clause(" OFFSET ") + &self.row_count(offset)?);
        }
        if let Some(limit) = &query.limit {
            let count = self.row_count(limit)?;
            sql += &self.clause(&match query.with_ties {
                true => format!(" FETCH FIRST ({count}) ROWS WITH TIES"),
                false => format!(" LIMIT {count}"),
            });
        }
        Ok(sql)
    }

    fn select(
        &mut self,
        select: &Select,
        query: &Query,
        labels: Labels,
        output: Output<'_>,
    ) -> Result<String> {
        let (items, scope) = self.items(&select.from, labels)?;
        self.binder.scopes.push(scope);
        let (named_windows, scope) = (select.windows.clone(), self.binder.scopes.len() - 1);
        self.binder.selects.push(SelectState { named_windows, scope, ..SelectState::default() });

        let listed = self.with_fields(&select.items)?;
        let targets = self.targets(&listed)?;
        let mut sql = match &select.distinct {
            None => " SELECT".to_owned(),
            Some(Distinct::All) => " SELECT DISTINCT".to_owned(),
            Some(Distinct::On(keys)) => {
                let keys = keys
                    .iter()
                    .map(|key| self.order_key(key, &targets, output))
                    .collect::<Result<Vec<_>>>()?;
                format!(" SELECT DISTINCT ON ({})", keys.join(", "))
            }
        };
        sql += &self.select_list(&targets, output)?;
        if !items.is_empty() {
            sql += &(self.clause("   FROM ") + &items.join(&format!(",{}", self.clause("    "))));
        }
        sql += &self.conditions(select, &targets)?;
        sql += &self.ending(query, &targets, output)?;

        self.binder.selects.pop();
        self.binder.scopes.pop();
        Ok(sql)
    }

    fn targets<'q>(&mut self, items: &'q [SelectItem]) -> Result<Targets<'q>> {
        let mut targets = Targets::default();
        for item in items {
            targets.bound.extend(self.binder.targets(std::slice::from_ref(item), false)?);
            let written = Some(&item.expr).filter(|e| !matches!(e.kind, ExprKind::Star(_)));
            targets.written.resize(targets.bound.len(), written);
        }
        Ok(targets)
    }

    pub(super) fn returning(&mut self, items: &[SelectItem]) -> Result<String> {
        if items.is_empty() {
            return Ok(String::new());
        }
        let listed = self.with_fields(items)?;
        let targets = self.targets(&listed)?;
        Ok(self.clause("  RETURNING") + &self.select_list(&targets, Output::NAMED)?)
    }

    /// A select list with an item for each field of `(record).*`.
    fn with_fields(&mut self, items: &[SelectItem]) -> Result<Vec<SelectItem>> {
        let mut listed = Vec::new();
        for item in items {
            let at = item.expr.at;
            let (record, fields) = match (&item.expr.kind, self.binder.expanded(&item.expr)?) {
                (ExprKind::Field { expr, .. }, Some(fields)) => (expr.clone(), fields),
                (ExprKind::Star(parts), Some(fields)) => {
                    (Box::new(Expr::new(at, ExprKind::Column(parts.clone()))), fields)
                }
                _ => {
                    listed.push(item.clone());
                    continue;
                }
            };
            for (name, value) in fields {
                // The field may have been renamed.
                let today = match &value {
                    crate::Scalar::Field { arg, index, .. } => {
                        self.binder.row_type(arg).map(|row| row.names[*index].to_string())
                    }
                    _ => None,
                };
                let field =
                    ExprKind::Field { expr: record.clone(), name: today.unwrap_or_else(|| name.clone()) };
                listed.push(SelectItem { expr: Expr::new(at, field), alias: Some(name) });
            }
        }
        Ok(listed)
    }

    fn select_list(&mut self, targets: &Targets<'_>, output: Output<'_>) -> Result<String> {
        let mut list = Vec::new();
        for (at, (target, written)) in targets.bound.iter().zip(&targets.written).enumerate() {
            let ty = output.types.get(at).map_or(TypeId::TEXT, |ty| ty.id);
            let mut sql = match written {
                Some(e) => self.listed(e, Some(ty))?,
                None => self.named(&target.expr)?.sql,
            };

            let name = output.names.get(at).unwrap_or(&target.name);
            let is_column = written.is_none_or(|e| matches!(e.kind, ExprKind::Column(_)));
            let own = match &target.expr {
                Scalar::Column { index, .. } if is_column => {
                    self.labels.get(index).map(|label| label.column.as_str())
                }
                bound if is_column && system_column(bound).is_some() => {
                    system_column(bound).map(|(name, _)| name)
                }
                _ => (!output.is_named).then_some("?column?"),
            };
            if own != Some(name.as_str()) {
                sql += &format!(" AS {}", quote_ident(name));
            }
            list.push(match (sql.starts_with('\n'), at) {
                (true, _) => sql,
                (false, 0) => format!(" {sql}"),
                (false, _) => self.clause("    ") + &sql,
            });
        }
        Ok(list.join(","))
    }

    /// From WHERE to WINDOW.
    fn conditions(&mut self, select: &Select, targets: &Targets<'_>) -> Result<String> {
        let mut sql = String::new();
        if let Some(filter) = &select.filter {
            sql += &(self.clause("  WHERE ") + &self.expr(filter)?.sql);
        }
        if !select.group_by.is_empty() {
            sql += &self.clause(if select.group_distinct { "  GROUP BY DISTINCT " } else { "  GROUP BY " });
            sql += &self.groups(&select.group_by, targets)?;
        }
        if let Some(having) = &select.having {
            sql += &(self.clause(" HAVING ") + &self.expr(having)?.sql);
        }
        for (at, (name, window)) in select.windows.iter().enumerate() {
            let lead = if at == 0 { self.clause("  WINDOW ") } else { ", ".to_owned() };
            sql += &format!("{lead}{} AS {}", quote_ident(name), self.window(window)?);
        }
        Ok(sql)
    }

    /// From ORDER BY to FOR UPDATE.
    fn ending(&mut self, query: &Query, targets: &Targets<'_>, output: Output<'_>) -> Result<String> {
        let mut sql = String::new();
        for (at, item) in query.order_by.iter().enumerate() {
            let lead = if at == 0 { self.clause("  ORDER BY ") } else { ", ".to_owned() };
            sql += &format!("{lead}{}{}", self.order_key(&item.expr, targets, output)?, direction(item));
        }
        sql += &self.limit(query)?;

        for lock in &query.locks {
            sql += &self.clause(&format!(" {}", lock.strength.clause()));
            let tables =
                lock.of.iter().map(|table| self.label_of(Some(&table.name))).collect::<Result<Vec<_>>>()?;
            if !tables.is_empty() {
                sql += &format!(" OF {}", tables.join(", "));
            }
            sql += if lock.nowait {
                " NOWAIT"
            } else if lock.skip_locked {
                " SKIP LOCKED"
            } else {
                ""
            };
        }
        Ok(sql)
    }

    fn groups(&mut self, items: &[GroupItem], targets: &Targets<'_>) -> Result<String> {
        let mut printed = Vec::new();
        for item in items {
            printed.push(match item {
                GroupItem::Expr(key) => self.group_key(key, targets)?,
                GroupItem::Empty => "()".to_owned(),
                GroupItem::List(keys) => self.group_lists(std::slice::from_ref(keys), targets)?,
                GroupItem::Rollup(lists) => format!("ROLLUP({})", self.group_lists(lists, targets)?),
                GroupItem::Cube(lists) => format!("CUBE({})", self.group_lists(lists, targets)?),
                GroupItem::Sets(sets) => format!("GROUPING SETS ({})", self.groups(sets, targets)?),
            });
        }
        Ok(printed.join(", "))
    }

    fn group_lists(&mut self, lists: &[Vec<Expr>], targets: &Targets<'_>) -> Result<String> {
        let mut printed = Vec::new();
        for list in lists {
            let keys =
                list.iter().map(|key| self.group_key(key, targets)).collect::<Result<Vec<_>>>()?.join(", ");
            printed.push(if list.len() == 1 { keys } else { format!("({keys})") });
        }
        Ok(printed.join(", "))
    }

    /// In GROUP BY a name means a column of FROM first.
    fn group_key(&mut self, key: &Expr, targets: &Targets<'_>) -> Result<String> {
        let mut inputs = self.binder.scopes.last().into_iter().flat_map(|scope| &scope.columns);
        let is_input =
            matches!(&key.kind, ExprKind::Column(parts) if inputs.any(|c| *c.column.name == *parts[0]));
        if is_input { self.key(key) } else { self.target_key(key, targets) }
    }

    /// A key of ORDER BY or DISTINCT ON. A bare name there means a target first, so a column keeps its label if another has its name.
    fn order_key(&mut self, key: &Expr, targets: &Targets<'_>, output: Output<'_>) -> Result<String> {
        let sql = self.target_key(key, targets)?;
        let is_same_column = |target: &Target, written: Option<&Expr>| {
            let Scalar::Column { index, .. } = &target.expr else { return false };
            written.is_none_or(|e| matches!(e.kind, ExprKind::Column(_)))
                && self.labels.get(index).is_some_and(|label| quote_ident(&label.column) == sql)
        };
        let is_captured =
            targets.bound.iter().zip(&targets.written).enumerate().any(|(at, (target, written))| {
                quote_ident(output.names.get(at).unwrap_or(&target.name)) == sql
                    && !is_same_column(target, *written)
            });
        if !self.is_bare() || !is_captured {
            return Ok(sql);
        }

        let outer = std::mem::take(&mut self.bare_scopes);
        let labelled = self.target_key(key, targets);
        self.bare_scopes = outer;
        labelled
    }

    /// A key that may name a target. It is printed as the target's expression, unless that would be read as something else.
    fn target_key(&mut self, key: &Expr, targets: &Targets<'_>) -> Result<String> {
        let Some(at) = named_target(key, &targets.bound, "ORDER BY")? else { return self.key(key) };
        let value = &targets.bound[at].expr;
        let is_row = matches!(value, Scalar::Row(_) | Scalar::WholeRow { .. });
        match targets.written[at] {
            _ if is_row || value.as_const().is_some() || crate::rules::is_volatile(value) => {
                Ok((at + 1).to_string())
            }
            Some(written) => self.key(written),
            None => Ok(self.named(value)?.sql),
        }
    }
}
