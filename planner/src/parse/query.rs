//! SELECT, VALUES, TABLE, WITH and the FROM clause.

use super::ast::*;
use super::lexer::Tok;
use super::parser::Parser;
use super::words;
use crate::error::{PlanError, PlanErrorKind, Result};

impl Parser<'_> {
    /// A whole query, with WITH, ORDER BY, LIMIT and locking clauses.
    pub fn query(&mut self) -> Result<Query> {
        self.queries += 1;
        let query = self.nested(|p| {
            let at = p.at();
            let with = p.with_clause()?;
            p.query_after_with(with, at)
        });
        self.queries -= 1;
        query
    }
    pub fn with_clause(&mut self) -> Result<Option<With>> {
        let at = self.at();
        if !self.eat("with") {
            return Ok(None);
        }
        let recursive = self.eat("recursive");
        let ctes = self.comma_list(|p| {
            let at = p.at();
            let name = p.name()?;
            let columns = if p.is_punct('(') { p.paren_names()? } else { vec![] };
            p.expect("as")?;
            let materialized = if p.eat("materialized") {
                Some(true)
            } else if p.eat_all(&["not", "materialized"]) {
                Some(false)
            } else {
                None
            };
            p.expect_punct('(')?;
            let query = p.query_or_write()?;
            p.expect_punct(')')?;
            let (search, cycle) = (p.search_clause()?, p.cycle_clause()?);
            Ok(CommonTable { name, columns, materialized, query, search, cycle, at })
        })?;
        Ok(Some(With { recursive, ctes, at }))
    }
    pub fn query_after_with(&mut self, with: Option<With>, at: usize) -> Result<Query> {
        let body = self.set_expr(0)?;
        let mut q = Query { with, ..Query::of(body, at) };
        if self.eat_all(&["order", "by"]) {
            q.order_by = self.order_items()?;
        }
        let mut limited = false;
        loop {
            if self.is("limit") && !limited {
                self.pos += 1;
                limited = true;
                q.limit = if self.eat("all") { None } else { Some(self.expr()?) };
                if self.is_punct(',') {
                    return Err(PlanError::new(PlanErrorKind::SyntaxError(
                        "LIMIT #,# syntax is not supported".into(),
                    ))
                    .at(self.at())
                    .with_hint("Use separate LIMIT and OFFSET clauses."));
                }
            } else if self.is("offset") && q.offset.is_none() {
                self.pos += 1;
                q.offset = Some(self.expr()?);
                if !self.eat("rows") {
                    self.eat("row");
                }
            } else if self.is("fetch") && !limited {
                self.pos += 1;
                limited = true;
                if !self.eat("first") {
                    self.expect("next")?;
                }
                q.limit = Some(if self.is_any(&["row", "rows"]) {
                    Expr::new(self.at(), ExprKind::Number("1".into()))
                } else {
                    self.restricted_expr()?
                });
                if !self.eat("rows") {
                    self.expect("row")?;
                }
                if self.eat_all(&["with", "ties"]) {
                    q.with_ties = true;
                } else {
                    self.expect("only")?;
                }
            } else if self.is("for") {
                let lock = self.lock_clause()?;
                q.locks.extend(lock);
            } else {
                let clauses = q.clause_count();
                q.move_clauses_inward();
                self.has_syntax_of_0_11 |= q.clause_count() != clauses;
                return Ok(q);
            }
        }
    }
    fn lock_clause(&mut self) -> Result<Option<LockClause>> {
        let at = self.at();
        self.expect("for")?;
        if self.eat_all(&["read", "only"]) {
            return Ok(None);
        }
        let strength = if self.eat("update") {
            LockLevel::Update
        } else if self.eat_all(&["no", "key", "update"]) {
            LockLevel::NoKeyUpdate
        } else if self.eat("share") {
            LockLevel::Share
        } else {
            self.expect_all(&["key", "share"])?;
            LockLevel::KeyShare
        };
        let of = if self.eat("of") { self.object_names()? } else { vec![] };
        let nowait = self.eat("nowait");
        let skip_locked = !nowait && self.eat_all(&["skip", "locked"]);
        Ok(Some(LockClause { strength, of, nowait, skip_locked, at }))
    }
    /// UNION and EXCEPT bind equally, INTERSECT tighter.
    fn set_expr(&mut self, min: u8) -> Result<SetExpr> {
        let mut left = self.set_primary()?;
        let mut links = 0;
        loop {
            let at = self.at();
            let (op, power) = if self.is("union") {
                (SetOperator::Union, 1)
            } else if self.is("except") {
                (SetOperator::Except, 1)
            } else if self.is("intersect") {
                (SetOperator::Intersect, 2)
            } else {
                return Ok(left);
            };
            if power <= min {
                return Ok(left);
            }
            links += 1;
            if links > super::parser::DEPTH_MAX {
                return Err(PlanError::new(PlanErrorKind::StatementTooComplex(format!(
                    "more than {links} set operations in a row"
                )))
                .at(at));
            }
            self.pos += 1;
            let all = self.eat("all");
            if !all {
                self.eat("distinct");
            }
            let right = self.nested(|p| p.set_expr(power))?;
            left = SetExpr::SetOp { op, all, left: Box::new(left), right: Box::new(right), at };
        }
    }
    fn set_primary(&mut self) -> Result<SetExpr> {
        let at = self.at();
        if self.eat_punct('(') {
            let query = self.query()?;
            self.expect_punct(')')?;
            return Ok(SetExpr::Query(Box::new(query)));
        }
        if self.eat("values") {
            let rows = self.comma_list(|p| p.paren_list(Self::expr))?;
            // Only the binder knows how many values `t.*` stands for.
            if let Some(row) = rows.iter().find(|r| r.len() != rows[0].len())
                && !rows.iter().flatten().any(|e| matches!(e.kind, ExprKind::Star(_)))
            {
                return Err(PlanError::new(PlanErrorKind::SyntaxError(
                    "VALUES lists must all be the same length".into(),
                ))
                .at(row[0].at));
            }
            return Ok(SetExpr::Values(rows));
        }
        if self.eat("table") {
            let name = self.table_name()?;
            let at = name.at;
            let items = vec![SelectItem { expr: Expr::new(at, ExprKind::Star(vec![])), alias: None }];
            let from = vec![TableExpr::Table { name, alias: None, at }];
            return Ok(SetExpr::Select(Box::new(Select { items, from, ..Select::empty(at) })));
        }
        self.expect("select")?;
        self.select(at).map(|s| SetExpr::Select(Box::new(s)))
    }
    fn select(&mut self, at: usize) -> Result<Select> {
        let mut s = Select::empty(at);
        if self.eat("distinct") {
            s.distinct =
                Some(if self.eat("on") { Distinct::On(self.paren_list(Self::expr)?) } else { Distinct::All });
        } else {
            self.eat("all");
        }
        let ends = self.is_any(&[
            "from",
            "where",
            "group",
            "having",
            "window",
            "union",
            "except",
            "intersect",
            "order",
            "limit",
            "offset",
            "fetch",
            "for",
            "into",
        ]);
        if s.distinct.is_some() || (!ends && !matches!(self.peek(), Tok::End | Tok::Punct(')' | ';'))) {
            s.items = self.select_items()?;
        }
        if self.is("into") {
            self.pos += 1;
            let is_temporary = self.is_any(&["temp", "temporary", "local", "global"])
                && !matches!(self.peek_at(1), Tok::Punct('.'));
            if self.is_any(&["local", "global"]) && is_temporary {
                self.pos += 1;
            }
            if !is_temporary {
                s.is_into_unlogged = self.eat("unlogged");
            } else if !self.eat("temp") {
                self.expect("temporary")?;
            }

            self.eat("table");
            let name = self.object_name()?;
            s.into = Some(if is_temporary { name.into_temporary()? } else { name });
        }
        if self.eat("from") {
            s.from = self.table_list()?;
            self.read_time()?;
        }
        if self.eat("where") {
            s.filter = Some(self.expr()?);
        }
        if self.eat_all(&["group", "by"]) {
            s.group_distinct = self.eat("distinct");
            if !s.group_distinct {
                self.eat("all");
            }
            s.group_by = self.comma_list(Self::group_item)?;
        }
        if self.eat("having") {
            s.having = Some(self.expr()?);
        }
        if self.eat("window") {
            s.windows = self.comma_list(|p| {
                let name = p.name()?;
                p.expect("as")?;
                let window = p.window_spec()?;
                p.has_syntax_of_0_11 |= window.base.is_some();
                Ok((name, window))
            })?;
        }
        Ok(s)
    }
    pub fn select_items(&mut self) -> Result<Vec<SelectItem>> {
        self.comma_list(|p| {
            let at = p.at();
            if p.eat_op("*") {
                return Ok(SelectItem { expr: Expr::new(at, ExprKind::Star(vec![])), alias: None });
            }
            let expr = p.expr()?;
            let alias = if p.eat("as") {
                Some(p.label()?)
            } else {
                match p.peek() {
                    Tok::Ident { name, quoted } if *quoted || words::is_bare_label(name) => Some(p.label()?),
                    _ => None,
                }
            };
            Ok(SelectItem { expr, alias })
        })
    }
    fn group_item(&mut self) -> Result<GroupItem> {
        if self.is_punct('(') && *self.peek_at(1) == Tok::Punct(')') {
            self.pos += 2;
            return Ok(GroupItem::Empty);
        }
        let opens = *self.peek_at(1) == Tok::Punct('(');
        if self.is_any(&["rollup", "cube"]) && opens {
            let rollup = self.is("rollup");
            self.pos += 1;
            let lists = self.paren_list(|p| {
                let e = p.expr()?;
                Ok(match e.kind {
                    ExprKind::Row { items, explicit: false } => items,
                    _ => vec![e],
                })
            })?;
            return Ok(if rollup { GroupItem::Rollup(lists) } else { GroupItem::Cube(lists) });
        }
        if self.is("grouping") && self.is_at(1, "sets") {
            self.pos += 2;
            return Ok(GroupItem::Sets(self.paren_list(|p| p.nested(|p| p.group_item()))?));
        }
        let e = self.expr()?;
        Ok(match e.kind {
            ExprKind::Row { items, explicit: false } => GroupItem::List(items),
            _ => GroupItem::Expr(e),
        })
    }
    pub fn table_list(&mut self) -> Result<Vec<TableExpr>> {
        self.comma_list(Self::table_expr)
    }
    pub fn table_expr(&mut self) -> Result<TableExpr> {
        let first = self.nested(|p| p.table_primary())?;
        self.joins_after(first)
    }

    fn joins_after(&mut self, mut left: TableExpr) -> Result<TableExpr> {
        let mut links = 0;
        loop {
            links += 1;
            if links > super::parser::DEPTH_MAX {
                return Err(PlanError::new(PlanErrorKind::StatementTooComplex(format!(
                    "more than {links} joins in a row"
                )))
                .at(self.at()));
            }
            let at = self.at();
            let natural = self.eat("natural");
            let kind = if self.eat_all(&["cross", "join"]) {
                let right = self.nested(|p| p.table_primary())?;
                left = TableExpr::Join {
                    left: Box::new(left),
                    right: Box::new(right),
                    kind: JoinType::Inner,
                    constraint: JoinConstraint::None,
                    alias: None,
                    at,
                };
                continue;
            } else if self.eat("join") {
                JoinType::Inner
            } else if self.is_any(&["inner", "left", "right", "full"]) {
                let kind = match self.word() {
                    Some("left") => JoinType::Left,
                    Some("right") => JoinType::Right,
                    Some("full") => JoinType::Full,
                    _ => JoinType::Inner,
                };
                self.pos += 1;
                if kind != JoinType::Inner {
                    self.eat("outer");
                }
                self.expect("join")?;
                kind
            } else if natural {
                return self.unexpected();
            } else {
                return Ok(left);
            };
            // `a JOIN b JOIN c ON .. ON ..`: the right side may be a join of its own.
            let mut right = self.nested(|p| p.table_primary())?;
            let constraint = if natural {
                JoinConstraint::Natural
            } else {
                if !self.is_any(&["on", "using"]) {
                    right = self.nested(|p| p.joins_after(right))?;
                    self.has_syntax_of_0_11 = true;
                }
                self.join_constraint()?
            };
            left = TableExpr::Join {
                left: Box::new(left),
                right: Box::new(right),
                kind,
                constraint,
                alias: None,
                at,
            };
        }
    }
    fn join_constraint(&mut self) -> Result<JoinConstraint> {
        if self.eat("on") {
            return Ok(JoinConstraint::On(self.expr()?));
        }
        self.expect("using")?;
        let columns = self.paren_names()?;
        let alias = if self.eat("as") { Some(self.name()?) } else { None };
        Ok(JoinConstraint::Using { columns, alias })
    }
    fn table_primary(&mut self) -> Result<TableExpr> {
        let at = self.at();
        let lateral = self.eat("lateral");
        if self.is_punct('(') {
            self.pos += 1;
            if self.is_query_ahead() {
                let query = Box::new(self.query()?);
                self.expect_punct(')')?;
                let alias = self.alias()?;
                return Ok(TableExpr::Subquery { query, lateral, alias, at });
            }
            let inner = self.nested(|p| p.table_expr())?;
            self.expect_punct(')')?;
            let own = self.alias()?;
            return match inner {
                TableExpr::Join { left, right, kind, constraint, at, .. } => {
                    Ok(TableExpr::Join { left, right, kind, constraint, alias: own, at })
                }
                _ => self.unexpected(),
            };
        }
        if self.is("rows") && self.is_at(1, "from") && *self.peek_at(2) == Tok::Punct('(') {
            self.pos += 2;
            let calls = self.paren_list(|p| {
                let expr = p.function_in_from()?;
                let column_types = if p.eat("as") { p.column_types()? } else { vec![] };
                Ok(FunctionItem { expr, column_types })
            })?;
            return self.function_tail(calls, lateral, at);
        }
        let save = self.pos;
        let is_value = self.is_any(&[
            "current_date",
            "current_timestamp",
            "current_user",
            "current_schema",
            "session_user",
            "user",
            "current_catalog",
            "current_role",
            "localtime",
            "localtimestamp",
            "current_time",
        ]);
        if is_value || self.are(&["collation", "for"]) || !self.is("only") && self.is_call_ahead() {
            let expr = self.function_in_from()?;
            return self.function_tail(vec![FunctionItem { expr, column_types: vec![] }], lateral, at);
        }
        self.pos = save;
        let name = self.table_name()?;
        let alias = self.alias()?;
        let table = TableExpr::Table { name, alias, at };
        if !self.eat("tablesample") {
            return Ok(table);
        }

        let (method, arguments) = (self.object_name()?, self.paren_list(Self::expr)?);
        let mut seed = None;
        if self.eat("repeatable") {
            self.expect_punct('(')?;
            seed = Some(self.expr()?);
            self.expect_punct(')')?;
        }
        Ok(TableExpr::Sampled {
            table: Box::new(table),
            sample: Box::new(Sample { method, arguments, seed }),
        })
    }
    /// `name(` or `schema.name(` ahead.
    fn is_call_ahead(&self) -> bool {
        let mut ahead = 0;
        loop {
            if !matches!(self.peek_at(ahead), Tok::Ident { .. }) {
                return false;
            }
            match self.peek_at(ahead + 1) {
                Tok::Punct('.') => ahead += 2,
                Tok::Punct('(') => return true,
                _ => return false,
            }
        }
    }
    fn function_in_from(&mut self) -> Result<Expr> {
        // an expression of the tightest kind: calls, value functions, CAST, COALESCE
        self.restricted_expr()
    }
    fn column_types(&mut self) -> Result<Vec<(String, TypeName)>> {
        self.paren_list(|p| Ok((p.name()?, p.type_name()?)))
    }
    fn function_tail(&mut self, mut calls: Vec<FunctionItem>, lateral: bool, at: usize) -> Result<TableExpr> {
        let ordinality = self.eat_all(&["with", "ordinality"]);
        // `AS (a int, ...)`, `AS t(a int, ...)` or a plain alias
        let save = self.pos;
        let with_as = self.eat("as");
        let mut alias = None;
        if with_as && self.is_punct('(') {
            calls[0].column_types = self.column_types()?;
        } else if self.is_name()
            && *self.peek_at(1) == Tok::Punct('(')
            && matches!(self.peek_at(3), Tok::Ident { .. })
        {
            let name = self.name()?;
            calls[0].column_types = self.column_types()?;
            alias =
                Some(Alias { name, columns: calls[0].column_types.iter().map(|(n, _)| n.clone()).collect() });
        } else {
            self.pos = save;
            alias = self.alias()?;
        }
        Ok(TableExpr::Function { calls, ordinality, lateral, alias, at })
    }
    pub fn alias(&mut self) -> Result<Option<Alias>> {
        let explicit = !self.is_as_of() && self.eat("as");
        if !explicit && !self.is_name() {
            return Ok(None);
        }
        let name = self.name()?;
        let columns = if self.is_punct('(') { self.paren_names()? } else { vec![] };
        Ok(Some(Alias { name, columns }))
    }
}

impl Query {
    fn clause_count(&self) -> usize {
        self.order_by.len() + self.limit.iter().chain(&self.offset).count() + self.locks.len()
    }

    fn is_limited(&self) -> bool {
        self.limit.is_some() || self.offset.is_some()
    }

    /// The query within the parentheses of the body, and within further ones that add no clause.
    fn parenthesized(body: &mut SetExpr) -> Option<&mut Query> {
        let SetExpr::Query(inner) = body else { return None };
        let is_bare = inner.order_by.is_empty() && !inner.is_limited();
        if is_bare && matches!(inner.body, SetExpr::Query(_)) {
            return Query::parenthesized(&mut inner.body);
        }
        Some(&mut **inner)
    }

    /// Parentheses make no subquery: `(SELECT ... LIMIT 1) ORDER BY a FOR UPDATE` sorts and locks before it limits.
    /// A clause that both sides have, which PostgreSQL refuses, applies to the result of the inner query.
    fn move_clauses_inward(&mut self) {
        let is_limited = self.is_limited();
        let Some(inner) = Query::parenthesized(&mut self.body) else { return };
        inner.locks.append(&mut self.locks);

        let is_repeated = (!self.order_by.is_empty() && !inner.order_by.is_empty())
            || (self.limit.is_some() && inner.limit.is_some())
            || (self.offset.is_some() && inner.offset.is_some());
        let depends_on_level = inner.is_limited()
            || (is_limited && !inner.locks.is_empty())
            || self.with_ties
            || matches!(&inner.body, SetExpr::Select(select) if select.needs_keys(&self.order_by));
        if depends_on_level && !is_repeated {
            inner.order_by.append(&mut self.order_by);
            inner.limit = inner.limit.take().or(self.limit.take());
            inner.offset = inner.offset.take().or(self.offset.take());
            inner.with_ties |= std::mem::take(&mut self.with_ties);
        }
    }
}

impl Select {
    /// Whether these sort keys mean something else over its result than as its own ORDER BY.
    ///
    /// Stored views may compute a key from an alias, or from the result of DISTINCT. PostgreSQL refuses both, and they stay outside.
    fn needs_keys(&self, keys: &[OrderItem]) -> bool {
        let is_alias = |name: &String| self.items.iter().any(|item| item.alias.as_ref() == Some(name));
        let is_listed = |name: &String| {
            self.items.iter().any(|item| match (&item.alias, &item.expr.kind) {
                (Some(alias), _) => alias == name,
                (None, ExprKind::Column(parts)) => parts.last() == Some(name),
                (None, kind) => matches!(kind, ExprKind::Star(parts) if parts.is_empty()),
            })
        };

        let mut is_needed = !keys.is_empty() && matches!(self.distinct, Some(Distinct::On(_)));
        for key in keys {
            match &key.expr.kind {
                ExprKind::Number(_) => {}
                ExprKind::Column(parts) => is_needed |= !matches!(&parts[..], [name] if is_listed(name)),
                _ => {
                    let mut reads_result = matches!(self.distinct, Some(Distinct::All));
                    key.expr.walk(&mut |part| {
                        reads_result |=
                            matches!(&part.kind, ExprKind::Column(parts) if matches!(&parts[..], [name] if is_alias(name)));
                    });
                    if reads_result {
                        return false;
                    }
                    is_needed = true;
                }
            }
        }
        is_needed
    }

    pub fn empty(at: usize) -> Select {
        Select {
            distinct: None,
            items: vec![],
            into: None,
            is_into_unlogged: false,
            from: vec![],
            filter: None,
            group_by: vec![],
            group_distinct: false,
            having: None,
            windows: vec![],
            at,
        }
    }
}
